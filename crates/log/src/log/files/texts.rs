//! The text files of a log. A file is used only if all of it is well formed.

use std::fmt::{self, Write as _};

use thiserror::Error;

use super::{is_topic_name, plain_number};
use crate::base::{LeaderEpoch, NodeId, Offset, PartitionIndex, TopicId};
use crate::log::EpochEntry;
use crate::log::scrub::{Damage, Place};

/// The errors in a file's text. Lines count from 1.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum TextError {
    /// An unknown version.
    #[error("version {0} is not supported")]
    Version(i32),
    /// An invalid line.
    #[error("line {0} is malformed")]
    Line(usize),
    /// The number of entries differs from the count in the file.
    #[error("the file should have {announced} entries, but has {found}")]
    Count {
        /// The count in the second line.
        announced: usize,
        found: usize,
    },
    /// A required property is missing.
    #[error("the property {0} is missing")]
    Missing(&'static str),
    /// A property has an invalid value.
    #[error("the property {0} has an invalid value")]
    Value(&'static str),
}

/// One line of an offset checkpoint: a partition and its offset.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OffsetCheckpoint {
    pub topic: String,
    pub partition: PartitionIndex,
    pub offset: Offset,
}

/// Writes a file such as [`RECOVERY_POINTS`](super::RECOVERY_POINTS).
pub fn format_offset_checkpoints(entries: &[OffsetCheckpoint]) -> String {
    format_checkpoint(entries, |entry, out| {
        write!(out, "{} {} {}", entry.topic, entry.partition, entry.offset)
    })
}

/// Reads a file such as [`RECOVERY_POINTS`](super::RECOVERY_POINTS).
pub fn parse_offset_checkpoints(text: &str) -> Result<Vec<OffsetCheckpoint>, TextError> {
    parse_checkpoint(text, |[topic, partition, offset]| {
        Some(OffsetCheckpoint {
            topic: is_topic_name(topic).then(|| topic.to_string())?,
            partition: PartitionIndex(plain_number(partition)?),
            offset: Offset(plain_number(offset)?),
        })
    })
}

/// Writes [`CHECKPOINTED_TOPICS`](super::CHECKPOINTED_TOPICS): the name and the id of each topic.
pub fn format_topic_ids(topics: &[(String, TopicId)]) -> String {
    format_checkpoint(topics, |(name, id), out| write!(out, "{name} {id}"))
}

/// Reads [`CHECKPOINTED_TOPICS`](super::CHECKPOINTED_TOPICS).
pub fn parse_topic_ids(text: &str) -> Result<Vec<(String, TopicId)>, TextError> {
    parse_checkpoint(text, |[name, id]| {
        let name = is_topic_name(name).then(|| name.to_string())?;
        Some((name, parse_uuid(id)?))
    })
}

/// Writes [`LEADER_EPOCHS`](super::LEADER_EPOCHS).
pub fn format_leader_epochs(entries: &[EpochEntry]) -> String {
    format_checkpoint(entries, |entry, out| {
        write!(out, "{} {}", entry.epoch, entry.start_offset)
    })
}

/// Reads [`LEADER_EPOCHS`](super::LEADER_EPOCHS).
pub fn parse_leader_epochs(text: &str) -> Result<Vec<EpochEntry>, TextError> {
    parse_checkpoint(text, |[epoch, start_offset]| {
        Some(EpochEntry {
            epoch: LeaderEpoch(plain_number(epoch)?),
            start_offset: Offset(plain_number(start_offset)?),
        })
    })
}

/// Writes [`RECOVERY_POINT`](super::RECOVERY_POINT): its length never changes, so it can be overwritten in place.
pub fn format_recovery_point(offset: Offset) -> String {
    format!("{:020}\n", offset.0)
}

/// Reads [`RECOVERY_POINT`](super::RECOVERY_POINT); `None` if the file is incomplete after a crash.
pub fn parse_recovery_point(text: &str) -> Option<Offset> {
    let digits = text.strip_suffix('\n').filter(|text| text.len() == 20)?;
    Some(Offset(plain_number(digits)?))
}

/// Writes [`DAMAGED`](super::DAMAGED): for each place the segment, the position and the offset.
pub fn format_damage(damages: &[Damage]) -> String {
    format_checkpoint(damages, |it, out| {
        let from = it.from;
        write!(out, "{} {} {}", it.segment, from.position, from.offset)
    })
}

/// Reads [`DAMAGED`](super::DAMAGED).
pub fn parse_damage(text: &str) -> Result<Vec<(Offset, Place)>, TextError> {
    parse_checkpoint(text, |[segment, position, offset]| {
        let place = Place {
            position: plain_number(position)?,
            offset: Offset(plain_number(offset)?),
        };
        Some((Offset(plain_number(segment)?), place))
    })
}

/// Writes [`CLEAN_SHUTDOWN`](super::CLEAN_SHUTDOWN). The epoch is that of the broker's last registration.
pub fn format_clean_shutdown(broker_epoch: i64) -> String {
    format!(r#"{{"version":0,"brokerEpoch":{broker_epoch}}}"#)
}

fn format_checkpoint<T>(
    entries: &[T],
    write_entry: impl Fn(&T, &mut String) -> fmt::Result,
) -> String {
    let mut out = format!("0\n{}\n", entries.len());
    for entry in entries {
        // Writing to a string cannot fail.
        let _ = write_entry(entry, &mut out);
        out.push('\n');
    }
    out
}

/// Parses a version, a count, and the lines with `N` fields each. An empty file has no entries: Kafka creates such
/// files.
fn parse_checkpoint<T, const N: usize>(
    text: &str,
    entry: impl Fn([&str; N]) -> Option<T>,
) -> Result<Vec<T>, TextError> {
    if text.is_empty() {
        return Ok(Vec::new());
    }
    let mut lines = text.lines();
    check_version(lines.next().unwrap_or_default(), 0)?;
    let announced = lines.next().and_then(plain_number);
    let announced: usize = announced.ok_or(TextError::Line(2))?;
    let mut entries = Vec::new();
    for (number, line) in (3..).zip(lines) {
        let mut fields = line.split_ascii_whitespace();
        let array = [(); N].map(|()| fields.next().unwrap_or_default());
        let parsed = match fields.next() {
            None => entry(array),
            Some(_) => None,
        };
        entries.push(parsed.ok_or(TextError::Line(number))?);
    }
    if entries.len() != announced {
        return Err(TextError::Count {
            announced,
            found: entries.len(),
        });
    }
    Ok(entries)
}

fn check_version(line: &str, expected: i32) -> Result<(), TextError> {
    match plain_number(line) {
        Some(version) if version == expected => Ok(()),
        Some(version) => Err(TextError::Version(version)),
        None => Err(TextError::Line(1)),
    }
}

/// Writes [`PARTITION_METADATA`](super::PARTITION_METADATA).
pub fn format_partition_metadata(topic: TopicId) -> String {
    format!("version: 0\ntopic_id: {topic}")
}

/// Reads [`PARTITION_METADATA`](super::PARTITION_METADATA).
pub fn parse_partition_metadata(text: &str) -> Result<TopicId, TextError> {
    let mut lines = text.lines();
    let version = lines.next().and_then(|line| line.strip_prefix("version: "));
    check_version(version.unwrap_or_default(), 0)?;
    let id = lines
        .next()
        .and_then(|line| line.strip_prefix("topic_id: "));
    let id = id.and_then(parse_uuid).ok_or(TextError::Line(2))?;
    match lines.next() {
        None if !id.is_zero() => Ok(id),
        None => Err(TextError::Line(2)),
        Some(_) => Err(TextError::Line(3)),
    }
}

/// The contents of [`META_PROPERTIES`](super::META_PROPERTIES): whose data directory this is.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MetaProperties {
    pub node_id: NodeId,
    pub cluster_id: String,
    /// The id of this directory (KIP-858).
    pub directory_id: Option<TopicId>,
}

/// In `meta.properties`, while its directory has a journal: the comment before a second `version=1`. Releases without a journal
/// refuse a file that repeats a property.
#[doc(hidden)]
pub const JOURNAL_MARK_COMMENT: &str = "# The next line keeps out releases of Ringlog that would lose the records in the journal. To remove it, run `ringlog log replay`.";

impl MetaProperties {
    pub fn format(&self) -> String {
        let mut out = String::from("#\n");
        let _ = writeln!(out, "cluster.id={}", self.cluster_id);
        if let Some(id) = self.directory_id {
            let _ = writeln!(out, "directory.id={id}");
        }
        let _ = writeln!(out, "node.id={}\nversion=1", self.node_id);
        out
    }

    /// Reads the file, in version 1 only. Ignores unknown properties, as Kafka does.
    pub fn parse(text: &str) -> Result<MetaProperties, TextError> {
        let mut found = [None; 4];
        let names = ["version", "node.id", "cluster.id", "directory.id"];
        for (number, line) in (1..).zip(text.lines()) {
            let line = line.trim();
            if line.is_empty() || line.starts_with(['#', '!']) {
                continue;
            }
            let (name, value) = line.split_once('=').ok_or(TextError::Line(number))?;
            let known = names
                .iter()
                .zip(&mut found)
                .find(|(known, _)| **known == name.trim());
            match known {
                Some((&"version", Some(_))) if text.contains(JOURNAL_MARK_COMMENT) => {}
                Some((_, Some(_))) => return Err(TextError::Line(number)),
                Some((_, slot)) => *slot = Some(value.trim()),
                None => {}
            }
        }
        let [version, node_id, cluster_id, directory_id] = found;
        Self::from_values(version, node_id, cluster_id, directory_id)
    }

    fn from_values(
        version: Option<&str>,
        node_id: Option<&str>,
        cluster_id: Option<&str>,
        directory_id: Option<&str>,
    ) -> Result<MetaProperties, TextError> {
        let version = version.ok_or(TextError::Missing("version"))?;
        match plain_number(version) {
            Some(1) => {}
            Some(other) => return Err(TextError::Version(other)),
            None => return Err(TextError::Value("version")),
        }
        let node_id = node_id.ok_or(TextError::Missing("node.id"))?;
        let cluster_id = cluster_id.ok_or(TextError::Missing("cluster.id"))?;
        if cluster_id.is_empty() {
            return Err(TextError::Value("cluster.id"));
        }
        let directory_id = directory_id
            .map(|id| parse_uuid(id).ok_or(TextError::Value("directory.id")))
            .transpose()?;
        Ok(MetaProperties {
            node_id: NodeId(plain_number(node_id).ok_or(TextError::Value("node.id"))?),
            cluster_id: cluster_id.to_string(),
            directory_id,
        })
    }
}

/// Parses an id in the form that Kafka's tools use: 22 characters of URL-safe base64.
pub fn parse_uuid(text: &str) -> Option<TopicId> {
    if text.len() != 22 {
        return None;
    }
    let (value, last) = text.bytes().try_fold((0u128, 0), |(value, _), byte| {
        let six = base64_value(byte)?;
        Some(((value << 6) | u128::from(six), six))
    })?;
    // 22 characters have 132 bits. The last four are padding and must be zero. The first four have been shifted out of
    // the integer.
    let first = base64_value(*text.as_bytes().first()?)?;
    let id = (value >> 4) | (u128::from(first >> 2) << 124);
    (last & 0xf == 0).then_some(TopicId(id.to_be_bytes()))
}

fn base64_value(byte: u8) -> Option<u8> {
    match byte {
        b'A'..=b'Z' => Some(byte - b'A'),
        b'a'..=b'z' => Some(byte - b'a' + 26),
        b'0'..=b'9' => Some(byte - b'0' + 52),
        b'-' => Some(62),
        b'_' => Some(63),
        _ => None,
    }
}
