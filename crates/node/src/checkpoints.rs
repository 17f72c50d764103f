//! The checkpoint files of a data directory. Kafka reads and writes the same files.
//!
//! Recovery points and high watermarks are written periodically, because older ones are also correct. A file with the ids
//! of their topics shows whether a topic has been deleted and created again since. Log start offsets
//! and the cleaner's offsets are stored until their partition is deleted. They must be removed before a partition with
//! the same name is created, because Kafka deletes a log that ends before its start offset.

#[doc(hidden)]
pub mod strays;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use super::log_start;
use crate::base::{Offset, PartitionIndex, ShardId, TopicId, TopicPartition, lock};
use crate::io::files::{remove_directory, replace};
use crate::io::spare_space::{SpareShare, with_spare};
use crate::log::files::{
    CHECKPOINTED_TOPICS, CLEAN_SHUTDOWN, CLEANER_OFFSETS, HIGH_WATERMARKS, LOG_START_OFFSETS,
    OffsetCheckpoint, RECOVERY_POINTS, TextError, format_clean_shutdown, format_offset_checkpoints,
    format_topic_ids, is_deleted_directory, parse_offset_checkpoints, parse_partition_directory,
    parse_topic_ids, partition_directory,
};
use crate::metadata::Topic;
use crate::metadata::topic_name::CLUSTER_METADATA;

/// The state of a partition for the checkpoints.
#[derive(Clone, Debug)]
pub struct PartitionCheckpoint {
    /// The name of its topic.
    pub topic: Arc<str>,
    pub topic_id: TopicId,
    pub partition: PartitionIndex,
    /// The id of its data directory.
    pub log_dir: TopicId,
    /// All records below it are synced.
    pub recovery_point: Offset,
    pub high_watermark: Offset,
    /// The first offset that may be read, if the first segment begins before it.
    pub log_start: Option<Offset>,
}

/// Offsets by topic and partition.
type Offsets = BTreeMap<(String, PartitionIndex), Offset>;

/// The checkpoint files of a data directory.
#[derive(Debug)]
pub struct Checkpoints {
    data_dir: PathBuf,
    recovery_points: Mutex<Offsets>,
    high_watermarks: Mutex<Offsets>,
    /// The topics that Ringlog has last written such offsets for.
    topics: BTreeMap<String, TopicId>,
    /// If true, the offsets belong to the topics that have the names, and Kafka may have written them.
    was_clean: bool,
    kept: Mutex<Kept>,
    /// Locked while log start offsets change, before `kept`. New partitions need only that one, and so do not wait for many syncs.
    starting: Mutex<()>,
    /// The last report of each shard.
    reported: Mutex<BTreeMap<ShardId, Vec<PartitionCheckpoint>>>,
    /// The partitions that no shard reports: those that were offline from the start, and incomplete stray ones.
    offline: Mutex<Vec<PartitionCheckpoint>>,
    /// The files that are older than these reports. Lock `reported` first.
    outdated: Mutex<Outdated>,
    /// Locked while the files are written, so that older values never replace newer ones.
    writing: Mutex<()>,
}

/// The periodic files that have to be written.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
enum Outdated {
    #[default]
    None,
    HighWatermarks,
    All,
}

/// The offsets that are valid until their partition is deleted.
#[derive(Debug)]
struct Kept {
    log_starts: Offsets,
    /// Where the records begin that were never compacted.
    cleaner: Offsets,
}

impl Checkpoints {
    /// Reads the files of a data directory. After a clean shutdown, their topics all exist. Kafka may have written them, without
    /// the ids.
    pub fn read(data_dir: &Path, was_clean: bool) -> Checkpoints {
        let topics = read_entries(&data_dir.join(CHECKPOINTED_TOPICS), parse_topic_ids);
        let read = |name| read(&data_dir.join(name));
        Checkpoints {
            data_dir: data_dir.to_owned(),
            recovery_points: Mutex::new(read(RECOVERY_POINTS)),
            high_watermarks: Mutex::new(read(HIGH_WATERMARKS)),
            topics: topics.into_iter().collect(),
            was_clean,
            kept: Mutex::new(Kept {
                log_starts: read(LOG_START_OFFSETS),
                cleaner: read(CLEANER_OFFSETS),
            }),
            starting: Mutex::default(),
            reported: Mutex::default(),
            offline: Mutex::default(),
            outdated: Mutex::default(),
            writing: Mutex::default(),
        }
    }

    /// The recovery point of a partition at the last shutdown, or a short time before it, if the file has one.
    pub fn recovery_point(&self, topic: &Topic, partition: PartitionIndex) -> Option<Offset> {
        self.find(&lock(&self.recovery_points), topic, partition)
    }

    /// The high watermark of a partition at the last shutdown, or a short time before it, if the file has one.
    pub fn high_watermark(&self, topic: &Topic, partition: PartitionIndex) -> Option<Offset> {
        self.find(&lock(&self.high_watermarks), topic, partition)
    }

    /// True if the files are known to be about this very topic.
    #[doc(hidden)]
    pub fn names(&self, topic: &Topic) -> bool {
        !self.was_clean && self.last_topic(&topic.name) == Some(topic.id)
    }

    /// The topic that had this name in the last checkpoints before the start.
    pub fn last_topic(&self, name: &str) -> Option<TopicId> {
        self.topics.get(name).copied()
    }

    /// Keeps the offsets of a partition that stays offline. The next start needs them to tell its loss from that of a crash.
    #[doc(hidden)]
    pub fn carry_over(&self, topic: &Topic, partition: PartitionIndex) {
        let Some(recovery_point) = self.recovery_point(topic, partition) else {
            return;
        };
        let high_watermark = self.high_watermark(topic, partition);
        lock(&self.offline).push(PartitionCheckpoint {
            topic: topic.name.clone(),
            topic_id: topic.id,
            partition,
            log_dir: TopicId::ZERO,
            recovery_point,
            high_watermark: high_watermark.unwrap_or(Offset::ZERO),
            log_start: None,
        });
    }

    /// The offset of a partition, unless it belongs to an earlier topic with the same name.
    fn find(&self, offsets: &Offsets, topic: &Topic, partition: PartitionIndex) -> Option<Offset> {
        let is_same = self.may_be_about(&topic.name, topic.id);
        let key = (topic.name.to_string(), partition);
        offsets.get(&key).copied().filter(|_| is_same)
    }

    /// The log start offset of a partition, if its first segment begins before it.
    pub fn log_start(&self, topic: &str, partition: PartitionIndex) -> Option<Offset> {
        let key = (topic.to_owned(), partition);
        lock(&self.kept).log_starts.get(&key).copied()
    }

    /// Moves log start offsets forward, durably: in the [directories](log_start) of the partitions, and then in Kafka's file.
    pub fn advance_log_starts(&self, starts: Vec<OffsetCheckpoint>) -> io::Result<()> {
        let _starting = lock(&self.starting);
        let mut raised = Offsets::new();
        for start in starts {
            let stored = self.log_start(&start.topic, start.partition);
            let known = raised.entry((start.topic, start.partition));
            let known = known.or_insert(stored.unwrap_or(Offset::ZERO));
            *known = start.offset.max(*known);
        }
        let directory =
            |(topic, index): &(String, _)| self.data_dir.join(partition_directory(topic, *index));
        let by_directory = BTreeMap::from_iter(raised.iter().map(|it| (directory(it.0), *it.1)));
        log_start::store(&self.data_dir, by_directory.into_iter())?;
        let mut kept = lock(&self.kept);
        let mut advanced = kept.log_starts.clone();
        advanced.extend(raised);
        if advanced != kept.log_starts {
            // This frees space. Kafka Streams deletes records all the time, so it must not use up the share of retention.
            let path = self.data_dir.join(LOG_START_OFFSETS);
            let write = || self.write(LOG_START_OFFSETS, &advanced);
            with_spare(&path, SpareShare::FirstQuarter, write)?;
            kept.log_starts = advanced;
        }
        Ok(())
    }

    /// Forgets a log start offset above this one, durably. Otherwise it would hide the records that follow a truncation.
    pub fn lower_log_start(
        &self,
        topic: &str,
        partition: PartitionIndex,
        to: Offset,
    ) -> io::Result<()> {
        let _starting = lock(&self.starting);
        let mut kept = lock(&self.kept);
        let name = partition_directory(topic, partition);
        log_start::forget_above(&self.data_dir.join(name), to)?;
        let key = (topic.to_owned(), partition);
        if kept.log_starts.get(&key) <= Some(&to) {
            return Ok(());
        }
        let mut lowered = kept.log_starts.clone();
        lowered.insert(key, to);
        self.write(LOG_START_OFFSETS, &lowered)?;
        kept.log_starts = lowered;
        Ok(())
    }

    /// The end of the last compaction of a partition.
    pub fn compacted(&self, topic: &str, partition: PartitionIndex) -> Option<Offset> {
        let key = (topic.to_owned(), partition);
        lock(&self.kept).cleaner.get(&key).copied()
    }

    /// Writes down the end of a compaction.
    pub fn note_compacted(
        &self,
        topic: &str,
        partition: PartitionIndex,
        end: Offset,
    ) -> io::Result<()> {
        let mut kept = lock(&self.kept);
        kept.cleaner.insert((topic.to_owned(), partition), end);
        self.write(CLEANER_OFFSETS, &kept.cleaner)
    }

    /// Forgets a partition, durably, before another one can take its name.
    pub fn forget(&self, topic: &str, partition: PartitionIndex) -> io::Result<()> {
        self.set(&mut lock(&self.kept), topic, partition, [None, None])
    }

    /// Sets the log start and the end of the last compaction for a partition that is about to move here.
    ///
    /// # Errors
    /// If its name has a directory here. A newer topic has taken it then, and these offsets would hide its records. That topic
    /// calls [`forget`](Self::forget) after it has made the directory, so the lock decides the order.
    #[doc(hidden)]
    pub fn expect(
        &self,
        topic: &str,
        partition: PartitionIndex,
        log_start: Option<Offset>,
        compacted: Option<Offset>,
    ) -> io::Result<()> {
        let mut kept = lock(&self.kept);
        if fs::exists(self.data_dir.join(partition_directory(topic, partition)))? {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        self.set(&mut kept, topic, partition, [log_start, compacted])
    }

    fn set(
        &self,
        kept: &mut Kept,
        topic: &str,
        partition: PartitionIndex,
        [log_start, compacted]: [Option<Offset>; 2],
    ) -> io::Result<()> {
        lock(&self.offline).retain(|it| (&*it.topic, it.partition) != (topic, partition));
        let key = (topic.to_owned(), partition);
        for (name, offsets, offset) in [
            (LOG_START_OFFSETS, &mut kept.log_starts, log_start),
            (CLEANER_OFFSETS, &mut kept.cleaner, compacted),
        ] {
            if offsets.get(&key).copied() == offset {
                continue;
            }
            let mut changed = offsets.clone();
            match offset {
                Some(offset) => changed.insert(key.clone(), offset),
                None => changed.remove(&key),
            };
            self.write(name, &changed)?;
            *offsets = changed;
        }
        Ok(())
    }

    /// Removes all partitions durably, except for these.
    pub fn retain(&self, is_kept: impl Fn(&str, PartitionIndex) -> bool) -> io::Result<()> {
        let mut kept = lock(&self.kept);
        let Kept {
            log_starts,
            cleaner,
        } = &mut *kept;
        for (name, offsets) in [(LOG_START_OFFSETS, log_starts), (CLEANER_OFFSETS, cleaner)] {
            if offsets.keys().all(|(topic, index)| is_kept(topic, *index)) {
                continue;
            }
            let mut left = offsets.clone();
            left.retain(|(topic, index), _| is_kept(topic, *index));
            self.write(name, &left)?;
            *offsets = left;
        }
        Ok(())
    }

    /// Takes the report of a shard about its partitions.
    pub fn report(&self, shard: ShardId, partitions: Vec<PartitionCheckpoint>) {
        let mut reported = lock(&self.reported);
        reported.insert(shard, partitions);
        self.outdate(Outdated::All);
    }

    /// Takes a report in between. It leads to a write only if a high watermark has moved, or if the partitions are other ones.
    /// Then all files are written, because they share the ids of their topics.
    pub fn report_high_watermarks(&self, shard: ShardId, partitions: Vec<PartitionCheckpoint>) {
        let mut reported = lock(&self.reported);
        let known = reported.entry(shard).or_default();
        let changes = known.iter().zip(&partitions).map(|(old, new)| {
            let is_same = (old.topic_id, old.partition) == (new.topic_id, new.partition);
            match (is_same, old.high_watermark == new.high_watermark) {
                (true, true) => Outdated::None,
                (true, false) => Outdated::HighWatermarks,
                (false, _) => Outdated::All,
            }
        });
        self.outdate(match known.len() == partitions.len() {
            true => changes.max().unwrap_or_default(),
            false => Outdated::All,
        });
        *known = partitions;
    }

    /// Moves partitions to the report of their next shard, so that they are in the files whichever of the two reports first.
    #[doc(hidden)]
    pub fn hand_over(&self, from: ShardId, to: ShardId, ids: &BTreeSet<TopicPartition>) {
        let mut reported = lock(&self.reported);
        let moves = |it: &mut PartitionCheckpoint| {
            let (topic, partition) = (it.topic_id, it.partition);
            ids.contains(&TopicPartition { topic, partition })
        };
        let moved = Vec::from_iter(reported.entry(from).or_default().extract_if(.., moves));
        reported.entry(to).or_default().extend(moved);
    }

    fn outdate(&self, files: Outdated) {
        let mut outdated = lock(&self.outdated);
        *outdated = files.max(*outdated);
    }

    /// True if [`write_reported`](Self::write_reported) has work.
    pub fn is_outdated(&self) -> bool {
        *lock(&self.outdated) != Outdated::None
    }

    /// Writes the recovery points and high watermarks that the shards have reported, as far as their files are outdated.
    pub fn write_reported(&self) -> io::Result<()> {
        let _writing = lock(&self.writing);
        let mut all = lock(&self.offline).clone();
        let reported = lock(&self.reported);
        let files = std::mem::take(&mut *lock(&self.outdated));
        // Shards need the lock for their next reports.
        all.extend(reported.values().flatten().cloned());
        drop(reported);
        let written = self.write_files(files, &all);
        written.inspect_err(|_| self.outdate(files))
    }

    fn write_files(&self, files: Outdated, all: &[PartitionCheckpoint]) -> io::Result<()> {
        // Shards report at different times, so a deleted topic can meet its successor here. Only one of them gets the name.
        let topics = all.iter().map(|it| (it.topic.to_string(), it.topic_id));
        let topics: BTreeMap<_, _> = topics.collect();
        let write = |name, offset: fn(&PartitionCheckpoint) -> Offset| {
            let entries = all.iter().filter(|it| topics[&*it.topic] == it.topic_id);
            let entries = entries.map(|it| ((it.topic.to_string(), it.partition), offset(it)));
            self.write(name, &entries.collect())
        };
        match files {
            Outdated::None => Ok(()),
            Outdated::HighWatermarks => write(HIGH_WATERMARKS, |it| it.high_watermark),
            Outdated::All => {
                write(RECOVERY_POINTS, |it| it.recovery_point)?;
                write(HIGH_WATERMARKS, |it| it.high_watermark)?;
                let text = format_topic_ids(&topics.into_iter().collect::<Vec<_>>());
                replace(&self.data_dir.join(CHECKPOINTED_TOPICS), text.as_bytes())
            }
        }
    }

    /// Writes the checkpoints of a clean shutdown, each durably. The shards have reported their closed partitions.
    pub fn close(&self) -> io::Result<()> {
        self.outdate(Outdated::All);
        self.write_reported()?;
        let reported = lock(&self.reported);
        let mut kept = lock(&self.kept);
        for it in reported.values().flatten() {
            let key = (it.topic.to_string(), it.partition);
            match it.log_start {
                Some(start) => kept.log_starts.insert(key, start),
                None => kept.log_starts.remove(&key),
            };
        }
        self.write(LOG_START_OFFSETS, &kept.log_starts)
    }

    /// Marks the shutdown as clean. Kafka and Ringlog then trust all other files in the directory. Before that, this
    /// removes deleted partitions, because their logs were not closed and Kafka loads them, too. Returns false without
    /// a mark if another log was not closed, because its topic was created or deleted during the shutdown.
    pub fn mark_clean(&self, broker_epoch: i64) -> io::Result<bool> {
        let reported = lock(&self.reported);
        let closed = reported.values().flatten();
        let closed: HashSet<_> = closed.map(|it| (&*it.topic, it.partition)).collect();
        let is_closed = |name: &str| {
            let partition = parse_partition_directory(name);
            partition.is_none_or(|it| it.0 == CLUSTER_METADATA || closed.contains(&it))
        };
        for entry in fs::read_dir(&self.data_dir)? {
            let entry = entry?;
            let Ok(name) = entry.file_name().into_string() else {
                continue;
            };
            if is_deleted_directory(&name) {
                remove_directory(&entry.path())?;
            } else if entry.path().is_dir() && !is_closed(&name) {
                return Ok(false);
            }
        }
        let mark = format_clean_shutdown(broker_epoch);
        replace(&self.data_dir.join(CLEAN_SHUTDOWN), mark.as_bytes()).map(|()| true)
    }

    fn write(&self, name: &str, offsets: &Offsets) -> io::Result<()> {
        let entry = |((topic, partition), offset): (&(String, _), &Offset)| OffsetCheckpoint {
            topic: topic.clone(),
            partition: *partition,
            offset: *offset,
        };
        let entries: Vec<_> = offsets.iter().map(entry).collect();
        let text = format_offset_checkpoints(&entries);
        replace(&self.data_dir.join(name), text.as_bytes())
    }
}

/// Reads the offsets of a file. An unreadable file counts as a missing one.
fn read(path: &Path) -> Offsets {
    let entries = read_entries(path, parse_offset_checkpoints).into_iter();
    let by_partition = entries.map(|entry| ((entry.topic, entry.partition), entry.offset));
    by_partition.collect()
}

fn read_entries<T>(path: &Path, parse: fn(&str) -> Result<Vec<T>, TextError>) -> Vec<T> {
    let entries = match fs::read(path) {
        Ok(bytes) => parse(&String::from_utf8_lossy(&bytes)).map_err(|why| why.to_string()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error.to_string()),
    };
    entries.unwrap_or_else(|why| {
        tracing::warn!(
            target: "ringlog::control::checkpoints",
            file = %path.display(), %why,
            "ignored an unreadable checkpoint: recovery reads more of the logs instead"
        );
        Vec::new()
    })
}

#[cfg(test)]
mod tests;
