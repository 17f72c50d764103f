//! The checkpoint files of a data directory. Kafka reads and writes the same files.
//!
//! Recovery points and high watermarks are written periodically, because older ones are also correct. A file with the ids
//! of their topics shows whether a topic has been deleted and created again since. Log start offsets
//! and the cleaner's offsets are stored until their partition is deleted. They must be removed before a partition with
//! the same name is created, because Kafka deletes a log that ends before its start offset.

use std::collections::{BTreeMap, HashSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::base::{Offset, PartitionIndex, ShardId, TopicId};
use crate::io::files::{remove_directory, replace};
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
    recovery_points: Offsets,
    high_watermarks: Offsets,
    /// The topics that these offsets belong to, if that is in doubt.
    topics: BTreeMap<String, TopicId>,
    kept: Mutex<Kept>,
    /// The last report of each shard.
    reported: Mutex<BTreeMap<ShardId, Vec<PartitionCheckpoint>>>,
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
        let topics = match was_clean {
            true => Vec::new(),
            false => read_entries(&data_dir.join(CHECKPOINTED_TOPICS), parse_topic_ids),
        };
        let read = |name| read(&data_dir.join(name));
        Checkpoints {
            data_dir: data_dir.to_owned(),
            recovery_points: read(RECOVERY_POINTS),
            high_watermarks: read(HIGH_WATERMARKS),
            topics: topics.into_iter().collect(),
            kept: Mutex::new(Kept {
                log_starts: read(LOG_START_OFFSETS),
                cleaner: read(CLEANER_OFFSETS),
            }),
            reported: Mutex::default(),
            outdated: Mutex::default(),
            writing: Mutex::default(),
        }
    }

    /// The recovery point of a partition at the last shutdown, or a short time before it, if the file has one.
    pub fn recovery_point(&self, topic: &Topic, partition: PartitionIndex) -> Option<Offset> {
        self.find(&self.recovery_points, topic, partition)
    }

    /// The high watermark of a partition at the last shutdown, or a short time before it, if the file has one.
    pub fn high_watermark(&self, topic: &Topic, partition: PartitionIndex) -> Option<Offset> {
        self.find(&self.high_watermarks, topic, partition)
    }

    /// The offset of a partition, unless it belongs to an earlier topic with the same name.
    fn find(&self, offsets: &Offsets, topic: &Topic, partition: PartitionIndex) -> Option<Offset> {
        let known = self.topics.get(&*topic.name);
        let is_same = known.is_none_or(|known| *known == topic.id);
        let key = (topic.name.to_string(), partition);
        offsets.get(&key).copied().filter(|_| is_same)
    }

    /// The log start offset of a partition, if its first segment begins before it.
    pub fn log_start(&self, topic: &str, partition: PartitionIndex) -> Option<Offset> {
        let key = (topic.to_owned(), partition);
        lock(&self.kept).log_starts.get(&key).copied()
    }

    /// Moves log start offsets forward, durably.
    pub fn advance_log_starts(&self, starts: Vec<OffsetCheckpoint>) -> io::Result<()> {
        let mut kept = lock(&self.kept);
        let mut advanced = kept.log_starts.clone();
        for start in starts {
            let known = advanced
                .entry((start.topic, start.partition))
                .or_insert(Offset::ZERO);
            *known = start.offset.max(*known);
        }
        if advanced != kept.log_starts {
            self.write(LOG_START_OFFSETS, &advanced)?;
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
        let mut kept = lock(&self.kept);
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
    pub(crate) fn expect(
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
        let reported = lock(&self.reported);
        let files = std::mem::take(&mut *lock(&self.outdated));
        // Shards need the lock for their next reports.
        let all: Vec<_> = reported.values().flatten().cloned().collect();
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

/// Reads the offsets of a file. An unreadable file counts as a missing one. The worst effect is that deleted records
/// return.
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

/// Ignores poisoning: the offsets are always consistent, even if a thread has panicked.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn partition(topic: &str, log_start: Option<i64>) -> PartitionCheckpoint {
        PartitionCheckpoint {
            topic: topic.into(),
            topic_id: TopicId([1; 16]),
            partition: PartitionIndex(0),
            log_dir: TopicId::ZERO,
            recovery_point: Offset(20),
            high_watermark: Offset(10),
            log_start: log_start.map(Offset),
        }
    }

    #[test]
    fn a_partition_is_forgotten_before_its_name_is_free() {
        let directory = tempfile::tempdir().unwrap();
        let file = |name: &str| fs::read_to_string(directory.path().join(name)).unwrap();
        fs::write(
            directory.path().join(LOG_START_OFFSETS),
            "0\n2\na 0 5\nb 0 7\n",
        )
        .unwrap();
        fs::write(directory.path().join(CLEANER_OFFSETS), "").unwrap();
        let checkpoints = Checkpoints::read(directory.path(), false);
        let index = PartitionIndex(0);
        assert_eq!(checkpoints.log_start("a", index), Some(Offset(5)));
        checkpoints.forget("a", index).unwrap();
        assert_eq!(file(LOG_START_OFFSETS), "0\n1\nb 0 7\n");
        assert_eq!(checkpoints.log_start("a", index), None);
        checkpoints.retain(|topic, _| topic == "a").unwrap();
        assert_eq!(file(LOG_START_OFFSETS), "0\n0\n");
        assert_eq!(file(CLEANER_OFFSETS), "");
    }

    #[test]
    fn nothing_that_was_not_closed_is_left_under_the_mark() {
        let directory = tempfile::tempdir().unwrap();
        let deleted = directory.path().join(format!("a-0.{:032x}-delete", 5));
        fs::create_dir(&deleted).unwrap();
        fs::write(deleted.join("00000000000000000000.log"), [0; 4096]).unwrap();
        let checkpoints = Checkpoints::read(directory.path(), false);
        let open = directory.path().join("b-0");
        fs::create_dir(&open).unwrap();
        assert!(!checkpoints.mark_clean(3).unwrap());
        assert!(!directory.path().join(CLEAN_SHUTDOWN).exists());
        checkpoints.report(ShardId(0), vec![partition("b", None)]);
        assert!(checkpoints.mark_clean(3).unwrap());
        fs::remove_dir(open).unwrap();
        let left: Vec<_> = fs::read_dir(directory.path()).unwrap().collect();
        assert_eq!(left.len(), 1);
        let mark = fs::read_to_string(directory.path().join(CLEAN_SHUTDOWN)).unwrap();
        assert!(mark.contains(r#""brokerEpoch":3"#), "{mark}");
    }

    #[test]
    fn reports_in_between_write_only_what_has_changed() {
        let directory = tempfile::tempdir().unwrap();
        let checkpoints = Checkpoints::read(directory.path(), false);
        let at = |topic, high_watermark| PartitionCheckpoint {
            topic_id: TopicId([topic; 16]),
            high_watermark: Offset(high_watermark),
            ..partition("a", None)
        };
        for (partition, expected) in [
            (at(1, 10), [true, true, true]),
            (at(1, 10), [false, false, false]),
            (at(1, 11), [true, false, false]),
            // The topic was created again.
            (at(2, 11), [true, true, true]),
        ] {
            checkpoints.report_high_watermarks(ShardId(0), vec![partition]);
            assert_eq!(checkpoints.is_outdated(), expected[0]);
            checkpoints.write_reported().unwrap();
            let files = [HIGH_WATERMARKS, RECOVERY_POINTS, CHECKPOINTED_TOPICS];
            let written = files.map(|name| fs::remove_file(directory.path().join(name)).is_ok());
            assert_eq!(written, expected);
        }
        checkpoints.report_high_watermarks(ShardId(0), vec![at(2, 12)]);
        fs::remove_dir(directory.path()).unwrap();
        assert!(checkpoints.write_reported().is_err());
        fs::create_dir(directory.path()).unwrap();
        checkpoints.write_reported().unwrap();
        let text = fs::read_to_string(directory.path().join(HIGH_WATERMARKS)).unwrap();
        assert_eq!(text, "0\n1\na 0 12\n");
    }

    #[test]
    fn log_starts_only_move_forward() {
        let directory = tempfile::tempdir().unwrap();
        let checkpoints = Checkpoints::read(directory.path(), false);
        let start = |offset| OffsetCheckpoint {
            topic: "a".to_owned(),
            partition: PartitionIndex(0),
            offset: Offset(offset),
        };
        for (offset, expected) in [(5, 5), (3, 5), (8, 8)] {
            checkpoints.advance_log_starts(vec![start(offset)]).unwrap();
            let restarted = Checkpoints::read(directory.path(), false);
            let known = restarted.log_start("a", PartitionIndex(0));
            assert_eq!(known, Some(Offset(expected)));
        }
    }

    #[test]
    fn partitions_that_were_not_closed_keep_their_start() {
        let directory = tempfile::tempdir().unwrap();
        let file = |name: &str| fs::read_to_string(directory.path().join(name)).unwrap();
        fs::write(
            directory.path().join(LOG_START_OFFSETS),
            "0\n2\na 0 5\nb 0 7\n",
        )
        .unwrap();
        let checkpoints = Checkpoints::read(directory.path(), false);
        checkpoints.report(ShardId(0), vec![partition("b", None)]);
        checkpoints.report(ShardId(1), vec![partition("c", Some(9))]);
        checkpoints.close().unwrap();
        assert_eq!(file(LOG_START_OFFSETS), "0\n2\na 0 5\nc 0 9\n");
        assert_eq!(file(RECOVERY_POINTS), "0\n2\nb 0 20\nc 0 20\n");
        assert_eq!(file(HIGH_WATERMARKS), "0\n2\nb 0 10\nc 0 10\n");
    }

    #[test]
    fn a_deleted_topic_does_not_share_the_files_with_its_successor() {
        let directory = tempfile::tempdir().unwrap();
        let checkpoints = Checkpoints::read(directory.path(), false);
        let successor = PartitionCheckpoint {
            topic_id: TopicId([2; 16]),
            partition: PartitionIndex(1),
            ..partition("a", None)
        };
        checkpoints.report(ShardId(0), vec![partition("a", None)]);
        checkpoints.report(ShardId(1), vec![successor]);
        checkpoints.write_reported().unwrap();
        let written = fs::read_to_string(directory.path().join(HIGH_WATERMARKS));
        assert_eq!(written.unwrap(), "0\n1\na 1 10\n");
    }

    #[test]
    fn a_move_sets_both_offsets_unless_the_name_is_taken() {
        let (directory, index) = (tempfile::tempdir().unwrap(), PartitionIndex(0));
        let checkpoints = Checkpoints::read(directory.path(), false);
        let stored = || {
            let restarted = Checkpoints::read(directory.path(), false);
            (
                restarted.log_start("a", index),
                restarted.compacted("a", index),
            )
        };
        for (start, compacted) in [(Some(Offset(9)), Some(Offset(5))), (Some(Offset(3)), None)] {
            checkpoints.expect("a", index, start, compacted).unwrap();
            assert_eq!(stored(), (start, compacted));
        }
        fs::create_dir(directory.path().join("a-0")).unwrap();
        checkpoints.forget("a", index).unwrap();
        assert!(
            checkpoints
                .expect("a", index, Some(Offset(9)), None)
                .is_err()
        );
        assert_eq!(stored(), (None, None));
    }
}
