//! Moves consumer groups to the partitions of `__consumer_offsets` where Kafka looks for them.
//!
//! Early releases of Ringlog chose another partition for about half of all group ids. The first start on their data
//! moves the records of these groups: it writes copies, then tombstones, and finally a mark that everything is
//! complete. After a crash in between, the next start continues, and may write the same copies again.

use std::collections::{BTreeMap, HashMap};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::partition::{self, Found};
use super::{Job, Recovery};
use crate::base::{LeaderEpoch, Offset, PartitionIndex, TimestampMs};
use crate::group::partition_for;
use crate::group::records::RecordKey;
use crate::io::files::{is_full, remove_file, replace};
use crate::io::fs::WriteFile;
use crate::log::files::{FileKind, FileName, GROUPS_LEFT, GROUPS_PLACED};
use crate::log::{LeaderEpochs, Log};
use crate::metadata::Topic;
use crate::metadata::topic_name::CONSUMER_OFFSETS;
use crate::node::log_dirs::LogDirs;
use crate::protocol::records::{BatchBuilder, Batches};
use crate::shard::storage::files::{Site, found};

/// The size of a batch of moved records, unless one record is larger.
const BATCH_BYTES: usize = 256 << 10;

/// The largest decompressed size of a batch. Coordinators write their batches uncompressed.
const INFLATED_BYTES_MAX: usize = 64 << 20;

/// The value for each key. `None` is a tombstone.
type Records = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

/// The latest record of a key in one partition.
struct Latest {
    written: TimestampMs,
    partition: PartitionIndex,
    value: Option<Vec<u8>>,
}

/// Notes that no group is in the wrong partition.
pub fn note_placed(log_dirs: &LogDirs) -> io::Result<()> {
    let first = log_dirs.iter().next().expect("there is a data directory");
    let text = b"Groups are in the partitions where Kafka looks for them.\n";
    match replace(&first.path.join(GROUPS_PLACED), text) {
        Err(why) if is_full(&why) => Ok(()), // The next start looks again.
        noted => noted,
    }
}

/// Moves the groups of this node once. The mark is in one of the data directories.
///
/// Groups in a damaged partition cannot be moved until it is repaired. All others are served. Returns the partitions
/// that must stay offline until then, because they would answer that these groups have committed nothing.
pub fn place(recovery: &Recovery<'_>) -> io::Result<Vec<PartitionIndex>> {
    let marks = recovery
        .log_dirs
        .iter()
        .map(|log_dir| log_dir.path.join(GROUPS_PLACED));
    let marks: Vec<PathBuf> = marks.collect();
    if marks.iter().any(|mark| mark.exists()) {
        return Ok(Vec::new());
    }
    let left = marks[0].with_file_name(GROUPS_LEFT);
    if let Some(topic) = recovery.image.topic(CONSUMER_OFFSETS) {
        let damaged = move_groups(recovery, topic, &left)?;
        if !damaged.is_empty() {
            // No group is misplaced, so the data is from Kafka, and nothing has to wait.
            let count = topic.partitions.len() as i32;
            let waiting = damaged.iter().filter(|_| left.exists());
            return Ok(waiting.map(|it| counterpart(*it, count)).collect());
        }
    }
    note_placed(recovery.log_dirs)?;
    remove_file(&left).map(|()| Vec::new())
}

/// The right partition for the misplaced groups in `early`. Early releases used the lower 31 bits of the hash, and
/// Kafka uses its absolute value.
fn counterpart(early: PartitionIndex, partitions: i32) -> PartitionIndex {
    let distance = (1 << 31) - i64::from(early.get());
    PartitionIndex(distance.rem_euclid(i64::from(partitions)) as i32)
}

/// Moves the groups of all partitions that can be read. Returns the damaged partitions.
fn move_groups(
    recovery: &Recovery<'_>,
    topic: &Topic,
    left: &Path,
) -> io::Result<Vec<PartitionIndex>> {
    let count = topic.partitions.len() as i32;
    let mut found = Groups::default();
    for index in (0..count).map(PartitionIndex) {
        found.add_partition(recovery, index, count)?;
    }
    let Groups {
        mut ends,
        mut misplaced,
        latest,
        damaged,
    } = found;
    if !damaged.is_empty() && misplaced.iter().any(|(_, records)| !records.is_empty()) {
        replace(
            left,
            b"Groups of a damaged partition are still to be moved.\n",
        )?;
    }
    let can_move = |key: &[u8]| home(key, count).is_some_and(|home| !damaged.contains(&home));
    for (_, records) in &mut misplaced {
        records.retain(|key, _| can_move(key));
    }
    let mut arriving: BTreeMap<PartitionIndex, Records> = BTreeMap::new();
    for (key, record) in latest {
        if record.value.is_some()
            && let Some(home) = home(&key, count)
            && home != record.partition
            && !damaged.contains(&home)
        {
            let records = arriving.entry(home).or_default();
            records.insert(key, record.value);
        }
    }
    let moved: usize = arriving.values().map(BTreeMap::len).sum();
    let steps = arriving.into_iter().chain(misplaced);
    for (index, records) in steps.filter(|(_, records)| !records.is_empty()) {
        let end = match ends.remove(&index) {
            Some(end) => end,
            None => LogEnd::new(recovery, topic, index)?,
        };
        ends.insert(index, end.append(&records, recovery.now.wall)?);
    }
    if moved > 0 {
        tracing::info!(
            records = moved,
            "moved consumer groups to the partitions where Kafka looks for them"
        );
    }
    Ok(damaged)
}

/// The groups of all partitions.
#[derive(Default)]
struct Groups {
    ends: HashMap<PartitionIndex, LogEnd>,
    /// Tombstones for the records that another partition should have.
    misplaced: Vec<(PartitionIndex, Records)>,
    latest: BTreeMap<Vec<u8>, Latest>,
    /// The partitions that cannot be read. Recovery logs the reason.
    damaged: Vec<PartitionIndex>,
}

impl Groups {
    fn add_partition(
        &mut self,
        recovery: &Recovery<'_>,
        index: PartitionIndex,
        count: i32,
    ) -> io::Result<()> {
        let job = recovery.job(CONSUMER_OFFSETS, index);
        let Some(job) = job.filter(|job| job.directory.exists()) else {
            return Ok(());
        };
        let log = match partition::recover(&job, recovery.now) {
            Ok(Found::Partition(log, _)) => log,
            Ok(Found::Nothing) => return Ok(()),
            Ok(Found::OtherTopic) => {
                return recovery.set_aside(recovery.log_dir(job.id), CONSUMER_OFFSETS, index);
            }
            Err(_) => {
                self.damaged.push(index);
                return Ok(());
            }
        };
        let Ok(records) = read(&job, &log) else {
            self.damaged.push(index);
            return Ok(());
        };
        let mut leaving = Records::new();
        for (key, record) in records {
            if record.value.is_some() && home(&key, count).is_some_and(|home| home != index) {
                leaving.insert(key.clone(), None);
            }
            // A group has records in several partitions if their number has changed.
            let known = self.latest.get(&key);
            if known.is_none_or(|known| known.written <= record.written) {
                self.latest.insert(key, record);
            }
        }
        self.misplaced.push((index, leaving));
        self.ends.insert(index, LogEnd::of(&job, &log));
        Ok(())
    }
}

/// The partition that a record belongs to, if it is one of a group.
fn home(key: &[u8], partitions: i32) -> Option<PartitionIndex> {
    match RecordKey::decode(key).ok()? {
        RecordKey::OffsetCommit { group, .. } | RecordKey::GroupMetadata { group } => {
            Some(partition_for(group, partitions))
        }
        RecordKey::Other(_) => None,
    }
}

/// The latest record for each key of a log.
fn read(job: &Job, log: &Log) -> io::Result<BTreeMap<Vec<u8>, Latest>> {
    let mut records = BTreeMap::new();
    for segment in log.segments() {
        let bytes = fs::read(log_path(job, segment.base_offset))?;
        let whole = bytes.get(..segment.size_bytes as usize).unwrap_or(&bytes);
        for batch in Batches::new(whole) {
            let batch = batch.map_err(io::Error::other)?;
            let inflated = batch.inflate(INFLATED_BYTES_MAX);
            for record in batch.records(&inflated.map_err(io::Error::other)?) {
                let record = record.map_err(io::Error::other)?;
                let latest = Latest {
                    written: batch.timestamp_of(&record),
                    partition: job.id.partition,
                    value: record.value.map(<[u8]>::to_vec),
                };
                records.extend(record.key.map(|key| (key.to_vec(), latest)));
            }
        }
    }
    Ok(records)
}

fn log_path(job: &Job, base: Offset) -> PathBuf {
    let name = FileName::new(base, FileKind::Log);
    job.directory.join(name.to_string())
}

/// The position of a log's next batch.
struct LogEnd {
    file: PathBuf,
    position: u64,
    offset: Offset,
    leader_epoch: LeaderEpoch,
}

impl LogEnd {
    fn of(job: &Job, log: &Log) -> LogEnd {
        let active = log.active().segment;
        LogEnd {
            file: log_path(job, active.base_offset),
            position: u64::from(active.size_bytes),
            offset: log.log_end_offset(),
            leader_epoch: job.leader_epoch,
        }
    }

    /// The start of a partition that has had no records.
    fn new(recovery: &Recovery<'_>, topic: &Topic, index: PartitionIndex) -> io::Result<LogEnd> {
        let job = recovery.job(&topic.name, index);
        let job = job.ok_or_else(|| io::Error::other("the partition does not exist"))?;
        let site = Site {
            directory: job.directory.clone(),
            topic: topic.id,
            epochs: crate::log::files::format_leader_epochs(LeaderEpochs::default().entries()),
            segment: Offset::ZERO,
        };
        for founded in found(recovery.log_dir(job.id), &[site]) {
            founded?;
        }
        Ok(LogEnd {
            file: log_path(&job, Offset::ZERO),
            position: 0,
            offset: Offset::ZERO,
            leader_epoch: job.leader_epoch,
        })
    }

    /// Appends records, durably. Recovery then finds them like those of a crash.
    fn append(mut self, records: &Records, now: TimestampMs) -> io::Result<LogEnd> {
        let file = WriteFile::open(&self.file)?;
        file.set_len(self.position)?;
        let mut records = records.iter().peekable();
        while records.peek().is_some() {
            let mut batch = BatchBuilder::new()
                .base_offset(self.offset)
                .leader_epoch(self.leader_epoch);
            while batch.len_bytes() < BATCH_BYTES
                && let Some((key, value)) = records.next()
            {
                batch.push(now, Some(key), value.as_deref(), &[]);
            }
            let bytes = batch.build().map_err(io::Error::other)?;
            file.write_all_at(&bytes, self.position)?;
            self.position += bytes.len() as u64;
            self.offset = self.offset.plus(batch.record_count() as i64);
        }
        file.sync_all()?;
        Ok(self)
    }
}
