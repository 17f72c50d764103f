//! Refuses the data directory of a single node on which Kafka has share groups.
//!
//! Neither `share.version` nor the topic `__share_group_state` shows that: the first is on by default, and the second stays
//! when the last group is deleted. So the records of `__consumer_offsets` decide. A broker of a cluster does not check this,
//! because other brokers may serve the groups.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use super::BootError;
use super::data_dirs::DataPaths;
use super::recover::METADATA_DIRECTORY;
use crate::base::limits::{INFLATED_BATCH_BYTES_MAX, SHARE_GROUPS_NAMED_MAX};
use crate::base::{Offset, PartitionIndex};
use crate::control::metadata_log::MetadataLog;
use crate::group::records::RecordKey;
use crate::io::segment_file::SegmentFile;
use crate::log::files::{FileKind, FileName, SWAP_SUFFIX, partition_directory};
use crate::log::locate::{Extent, Scan};
use crate::metadata::ClusterImage;
use crate::metadata::topic_name::{CONSUMER_OFFSETS, SHARE_GROUP_STATE};

/// The offset of the latest record of each share group. The flag is false if it is a tombstone.
type Latest = BTreeMap<String, (Offset, bool)>;

/// Fails if the node has share groups. It changes no file, and Kafka may be running.
pub fn check(image: &ClusterImage) -> Result<(), BootError> {
    let paths = DataPaths::of(image.settings());
    let metadata = paths.metadata().join(METADATA_DIRECTORY);
    // Only Kafka creates share groups, so only the first start after Kafka has to read the records.
    if image.topic(SHARE_GROUP_STATE).is_none() || MetadataLog::is_last_writer(&metadata, image) {
        return Ok(());
    }
    let offsets = image.topic(CONSUMER_OFFSETS);
    let mut groups = Vec::new();
    for index in (0..).take(offsets.map_or(0, |topic| topic.partitions.len())) {
        let name = partition_directory(CONSUMER_OFFSETS, PartitionIndex(index));
        let directories = paths.log_dirs().iter().map(|path| path.join(&name));
        groups.extend(groups_in(directories));
    }
    match groups.is_empty() {
        true => Ok(()),
        false => Err(BootError::ShareGroups(list(groups))),
    }
}

/// The share groups of a partition, which is in one of these directories.
fn groups_in(directories: impl Iterator<Item = PathBuf>) -> impl Iterator<Item = String> {
    let mut latest = Latest::new();
    let entries = directories.flat_map(fs::read_dir).flatten().flatten();
    for entry in entries.filter(|entry| entry.file_name().to_str().is_some_and(is_segment)) {
        read(&entry.path(), &mut latest);
    }
    let live = latest.into_iter().filter(|(_, (_, exists))| *exists);
    live.map(|(group, _)| group)
}

/// True for a log file. After a crash during a compaction, some records are only in `.swap` files.
fn is_segment(name: &str) -> bool {
    let file = FileName::parse(name.strip_suffix(SWAP_SUFFIX).unwrap_or(name));
    file.is_some_and(|file| file.kind == FileKind::Log && !file.deleted)
}

/// Reads a segment as far as it is intact. Recovery deals with the rest.
fn read(path: &Path, latest: &mut Latest) -> Option<()> {
    let file = SegmentFile::open(path).ok()?;
    let end = file.len_bytes().ok()?;
    let mut scan = Scan::new(&file, Extent { from: 0, end });
    while let Some(batch) = scan.next_whole().ok()? {
        let inflated = batch.inflate(INFLATED_BATCH_BYTES_MAX).ok()?;
        for record in batch.records(&inflated).map_while(Result::ok) {
            if let Some(Ok(RecordKey::ShareGroup { group })) = record.key.map(RecordKey::decode) {
                let found = (batch.offset_of(&record), record.value.is_some());
                let known = latest.entry(group.to_owned()).or_insert(found);
                *known = found.max(*known);
            }
        }
    }
    Some(())
}

/// The first groups by name, and the number of the others.
fn list(mut groups: Vec<String>) -> String {
    groups.sort_unstable();
    let first = groups.iter().take(SHARE_GROUPS_NAMED_MAX);
    let named: Vec<String> = first.map(|group| format!("{group:?}")).collect();
    match groups.len() - named.len() {
        0 => named.join(", "),
        others => format!("{} and {others} more", named.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::base::{TimestampMs, TopicId};
    use crate::log::files::{RECOVERY_POINT, format_recovery_point};
    use crate::metadata::config::BrokerConfig;
    use crate::metadata::testing;
    use crate::protocol::records::BatchBuilder;

    /// The types of records: a classic group, a share group, and the partitions of a share group.
    const CLASSIC: u8 = 2;
    const SHARE: u8 = 11;
    const PARTITIONS: u8 = 15;

    fn image(data_dir: &Path, topics: &[&str]) -> ClusterImage {
        let data_dir = data_dir.display().to_string();
        let (settings, _) = BrokerConfig::parse(&[("log.dirs", &*data_dir)]).unwrap();
        let mut records = Vec::new();
        for (number, name) in (1..).zip(topics) {
            let id = TopicId([number; 16]);
            records.extend([testing::topic(id, name), testing::partition(id, 0, 0)]);
        }
        let empty = ClusterImage::empty(Arc::new(settings));
        empty.apply(&records).unwrap()
    }

    /// Writes a segment with reserved space. A record has a type, a group, and a flag that is false for a tombstone.
    fn write(data_dir: &Path, base: i64, suffix: &str, records: &[(u8, u8, bool)]) {
        let mut batch = BatchBuilder::new().base_offset(Offset(base));
        for (kind, group, exists) in records {
            let (key, value) = ([0, *kind, 0, 1, *group], exists.then_some(&[0_u8; 2][..]));
            batch.push(TimestampMs(0), Some(&key), value, &[]);
        }
        let bytes = [batch.build().unwrap(), vec![0; 4096]].concat();
        let directory = data_dir.join(format!("{CONSUMER_OFFSETS}-0"));
        fs::create_dir_all(&directory).unwrap();
        fs::write(directory.join(format!("{base:020}.log{suffix}")), bytes).unwrap();
    }

    #[test]
    fn share_groups_stop_the_start_until_they_are_deleted() {
        let root = tempfile::tempdir().unwrap();
        let data_dir = root.path();
        let image = image(data_dir, &[CONSUMER_OFFSETS, SHARE_GROUP_STATE]);
        let refused = || match check(&image) {
            Err(BootError::ShareGroups(groups)) => groups,
            checked => checked.map(|()| String::new()).unwrap(),
        };
        assert_eq!(refused(), "");
        write(
            data_dir,
            0,
            "",
            &[(SHARE, b'a', true), (CLASSIC, b'c', true)],
        );
        write(data_dir, 10, SWAP_SUFFIX, &[(PARTITIONS, b'b', true)]);
        assert_eq!(refused(), r#""a", "b""#);
        write(data_dir, 20, "", &[(SHARE, b'a', false)]);
        assert_eq!(refused(), r#""b""#);
        let deletion = [(PARTITIONS, b'b', false), (SHARE, b'b', false)];
        write(data_dir, 30, "", &deletion);
        assert_eq!(refused(), "");
        let many: Vec<_> = (b'a'..=b'l').map(|group| (SHARE, group, true)).collect();
        write(data_dir, 40, "", &many);
        assert!(refused().ends_with(r#""i", "j" and 2 more"#));
    }

    #[test]
    fn the_records_are_read_only_after_kafka_has_served_share_groups() {
        let root = tempfile::tempdir().unwrap();
        let data_dir = root.path();
        write(data_dir, 0, "", &[(SHARE, b'a', true)]);
        assert!(check(&image(data_dir, &[CONSUMER_OFFSETS])).is_ok());
        let image = image(data_dir, &[CONSUMER_OFFSETS, SHARE_GROUP_STATE]);
        let metadata = data_dir.join(METADATA_DIRECTORY);
        fs::create_dir(&metadata).unwrap();
        let point = format_recovery_point(Offset(7));
        fs::write(metadata.join(RECOVERY_POINT), point).unwrap();
        assert!(check(&image.clone().at_version(7)).is_ok());
        assert!(check(&image.at_version(8)).is_err());
    }
}
