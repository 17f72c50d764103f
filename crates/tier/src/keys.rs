//! The names of a segment's objects, and the plugin's fields in its records.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::base::{NodeId, Offset, PartitionIndex, TimestampMs, TopicId, TopicPartition};
use crate::error::{Result, SegmentError};
use crate::log::LeaderEpochs;
use crate::log::files::parse_uuid;
use crate::protocol::{Reader, Writer};
use crate::segment::{RemoteSegment, SegmentId};
use crate::settings::RemoteSettings;

const SIZE_TAG: u32 = 0;
const PREFIX_TAG: u32 = 1;
const NAME_TAG: u32 = 2;

const SUFFIXES: [&str; 3] = ["log", "indexes", "rsm-manifest"];

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Keys {
    pub log: String,
    pub indexes: String,
    /// It is written last, and deleted first.
    pub manifest: String,
}

impl Keys {
    /// The fields of the segment's record replace the prefix of the settings, and the usual name.
    #[doc(hidden)]
    pub fn for_segment(segment: &RemoteSegment, prefix: &str) -> Result<Keys> {
        let usual = name(segment);
        let (mut prefix, mut name) = (prefix, &*usual);
        if let Some(custom) = segment.custom.as_deref().filter(|it| !it.is_empty()) {
            let read = Reader::new(custom).tagged_fields(|tag, field| {
                match tag {
                    PREFIX_TAG => prefix = field.string(true)?,
                    NAME_TAG => name = field.string(true)?,
                    _ => return Ok(false),
                }
                Ok(true)
            });
            read.map_err(SegmentError::CustomFields)?;
        }
        let [log, indexes, manifest] = SUFFIXES.map(|suffix| format!("{prefix}{name}.{suffix}"));
        Ok(Keys {
            log,
            indexes,
            manifest,
        })
    }
}

pub fn topic_folder(topic: &str, id: TopicId) -> String {
    format!("{topic}-{id}")
}

pub fn partition_folder(topic: &str, id: TopicPartition) -> String {
    format!("{}/{}", topic_folder(topic, id.topic), id.partition)
}

fn name(segment: &RemoteSegment) -> String {
    let folder = partition_folder(&segment.topic, segment.partition);
    format!("{folder}/{:020}-{}", segment.start.get(), segment.id.0)
}

/// The name of a topic's folder, or of a segment, without its id; and that id. An id may have dashes, too.
pub fn split_id(name: &str) -> Option<(&str, TopicId)> {
    const ID_CHARS: usize = 22;
    let (rest, id) = name.split_at_checked(name.len().checked_sub(ID_CHARS)?)?;
    Some((rest.strip_suffix('-')?, parse_uuid(id)?))
}

/// A segment that has objects in the store.
#[derive(Clone, Debug)]
pub struct Listed {
    /// It has only what the keys say: its ids and its start.
    pub segment: Arc<RemoteSegment>,
    /// True if it has its records and its manifest.
    pub is_finished: bool,
    pub has_records: bool,
}

/// The segments of these keys, which lack their prefix. Keys of any other form are somebody else's.
pub fn listed<'a>(keys: impl IntoIterator<Item = &'a str>) -> Vec<Listed> {
    let mut stems = BTreeMap::new();
    for (stem, suffix) in keys.into_iter().filter_map(|it| it.rsplit_once('.')) {
        if let Some(at) = SUFFIXES.iter().position(|it| *it == suffix) {
            stems.entry(stem).or_insert([false; 3])[at] = true;
        }
    }
    let one = |(stem, [has_log, _, has_manifest]): (&str, [bool; 3])| {
        let segment = Arc::new(named(stem).filter(|it| name(it) == stem)?);
        Some(Listed {
            segment,
            is_finished: has_log && has_manifest,
            has_records: has_log,
        })
    };
    stems.into_iter().filter_map(one).collect()
}

fn named(stem: &str) -> Option<RemoteSegment> {
    let mut parts = stem.split('/');
    let (topic, topic_id) = split_id(parts.next()?)?;
    let partition = PartitionIndex(parts.next()?.parse().ok().filter(|it| *it >= 0)?);
    let (start, id) = split_id(parts.next()?)?;
    let start = Offset(start.parse().ok().filter(|it| *it >= 0)?);
    Some(RemoteSegment {
        id: SegmentId(id),
        topic: topic.into(),
        partition: TopicPartition {
            topic: topic_id,
            partition,
        },
        start,
        end: start,
        max_timestamp: TimestampMs(0),
        broker: NodeId(-1),
        begun: TimestampMs(0),
        epochs: LeaderEpochs::default(),
        size_bytes: 0,
        has_no_aborts: false,
        custom: None,
    })
}

/// The fields that the settings ask for. `stored_bytes` is the size of all three objects.
pub fn custom_fields(
    segment: &RemoteSegment,
    settings: &RemoteSettings,
    stored_bytes: u64,
) -> Option<Box<[u8]>> {
    let text = |text: &str| {
        let mut writer = Writer::new();
        writer.uvarint(text.len() as u32 + 1);
        writer.raw(text.as_bytes());
        writer.into_bytes()
    };
    // A zigzag varlong, which has more bits than the writer's varints.
    let (mut size, mut rest) = (Vec::new(), stored_bytes << 1);
    while rest >= 0x80 {
        size.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    size.push(rest as u8);
    let all = [
        (SIZE_TAG, size),
        (PREFIX_TAG, text(&settings.prefix)),
        (NAME_TAG, text(&name(segment))),
    ];
    let wanted = Vec::from_iter(all.iter().filter(|it| settings.recorded[it.0 as usize]));
    let mut writer = Writer::new();
    writer.uvarint(wanted.len() as u32);
    for (tag, value) in &wanted {
        writer.uvarint(*tag);
        writer.uvarint(value.len() as u32);
        writer.raw(value);
    }
    (!wanted.is_empty()).then(|| writer.into_bytes().into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::Compression;
    use crate::testing::{segment, settings};

    #[test]
    fn only_the_keys_of_segments_are_listed() {
        let [whole, begun] =
            [1, 2].map(|id| Keys::for_segment(&segment(id, 12..20, &[]), "").unwrap());
        let strangers = [
            whole.log.replace(".log", ".txt"),
            whole.log.replace("/000", "/"),
            whole.log.replace("/3/", "/+3/"),
            whole.log.replace("/3/", "/3/4/"),
            "é".repeat(20) + ".log",
        ];
        let own = [&whole.manifest, &whole.log, &begun.log, &begun.indexes];
        let found = listed(own.into_iter().chain(&strangers).map(String::as_str));
        let found = found
            .iter()
            .map(|it| (Keys::for_segment(&it.segment, "").unwrap(), it.is_finished));
        assert_eq!(Vec::from_iter(found), [(whole, true), (begun, false)]);
    }

    #[test]
    fn a_recorded_prefix_outlives_the_setting() {
        const NAME: &str =
            "t-CQkJCQkJCQkJCQkJCQkJCQ/3/00000000000000000012-AQEBAQEBAQEBAQEBAQEBAQ.log";
        let (mut segment, mut settings) = (segment(1, 12..20, &[]), settings(Compression::Never));
        for (recorded, prefix) in [
            ([false; 3], "new/"),
            ([true, false, true], "new/"),
            ([true; 3], "old/"),
        ] {
            settings.recorded = recorded;
            segment.custom = custom_fields(&segment, &settings, 1 << 33);
            let keys = Keys::for_segment(&segment, "new/").unwrap();
            assert_eq!(keys.log, format!("{prefix}{NAME}"));
        }
    }
}
