//! The data directories that hold partitions. All threads share them.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf, absolute};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use tokio::sync::Semaphore;

use super::checkpoints::{Checkpoints, PartitionCheckpoint};
use super::journal_folder::{self, JournalFolder};
use super::leaderless::LeaderlessReplicas;
use super::skipped_damage;
use super::start_history::StartHistory;
use super::turns::{Inflows, Turns};
use crate::base::{MonoMs, ShardId, TopicId, TopicPartition, lock};
use crate::io::files::is_shortage;
use crate::io::spare_space;
use crate::limits::SHARED_WRITE_BACKS;
use crate::log::files::{LOG_START_OFFSETS, META_PROPERTIES, future_directory};
use crate::metadata::{ClusterImage, INCOMPLETE, LOST, is_named};

/// A data directory with its checkpoint files.
#[derive(Debug)]
pub struct LogDir {
    /// Its id (KIP-858).
    pub id: TopicId,
    pub path: PathBuf,
    /// True if the last shutdown was clean.
    pub was_clean: bool,
    pub checkpoints: Checkpoints,
    #[doc(hidden)]
    pub journal_folder: JournalFolder,
    /// The records of all shards that may be only in the page cache.
    #[doc(hidden)]
    pub buffered_bytes: AtomicU64,
    /// The turns to write these records back that any shard may take.
    #[doc(hidden)]
    pub shared_write_backs: Arc<Semaphore>,
    /// The monotonic time until which those turns are not used.
    #[doc(hidden)]
    pub shared_write_backs_pause_end_ms: AtomicU64,
    unreplayed: Mutex<BTreeSet<TopicPartition>>,
    leftovers: Mutex<Vec<PathBuf>>,
    spare_turn: Mutex<Option<(TopicPartition, MonoMs)>>,
    has_failed: AtomicBool,
    is_gone: AtomicBool,
    is_left_open: AtomicBool,
    is_rolled_back: AtomicBool,
    /// The history that the next checkpoints write.
    unwritten_history: Mutex<Option<StartHistory>>,
}

impl LogDir {
    /// Reads the checkpoint files of a directory.
    pub fn read(id: TopicId, path: &Path, was_clean: bool) -> LogDir {
        // A clean shutdown writes it, also if it has no entries.
        if was_clean && !path.join(LOG_START_OFFSETS).exists() {
            tracing::warn!(
                target: "ringlog::control::log_dirs",
                directory = %path.display(),
                "the file {LOG_START_OFFSETS} is missing, so deleted records may be readable again if Kafka or an earlier release has \
                 deleted them: delete them again, or stop the broker and restore the file"
            );
        }
        LogDir {
            id,
            path: path.to_owned(),
            was_clean,
            checkpoints: Checkpoints::read(path, was_clean),
            unreplayed: Mutex::new(journal_folder::left(path)),
            journal_folder: JournalFolder::of(path),
            buffered_bytes: AtomicU64::default(),
            shared_write_backs: Arc::new(Semaphore::new(SHARED_WRITE_BACKS)),
            shared_write_backs_pause_end_ms: AtomicU64::default(),
            leftovers: Mutex::default(),
            spare_turn: Mutex::default(),
            has_failed: AtomicBool::new(false),
            is_gone: AtomicBool::new(false),
            is_left_open: AtomicBool::new(false),
            is_rolled_back: AtomicBool::new(false),
            unwritten_history: Mutex::default(),
        }
    }

    /// The partitions whose entries the start has left in the folder of the journals, until these are removed.
    #[doc(hidden)]
    pub fn unreplayed(&self) -> MutexGuard<'_, BTreeSet<TopicPartition>> {
        lock(&self.unreplayed)
    }

    /// Removes such entries for good. This blocks.
    #[doc(hidden)]
    pub fn forget_unreplayed(&self, id: TopicPartition) -> io::Result<()> {
        let file = journal_folder::left_file(&self.path, id);
        self.journal_folder.remove(&file)?;
        self.unreplayed().remove(&id);
        Ok(())
    }

    /// The directories of deleted topics that the start has found, until a shard removes them.
    #[doc(hidden)]
    pub fn leftovers(&self) -> MutexGuard<'_, Vec<PathBuf>> {
        lock(&self.leftovers)
    }

    /// The partition that uses spare space to finish an expired segment, and the end of its turn.
    #[doc(hidden)]
    pub fn spare_turn(&self) -> MutexGuard<'_, Option<(TopicPartition, MonoMs)>> {
        lock(&self.spare_turn)
    }

    /// Remembers that the directory is older than the broker's last start.
    #[doc(hidden)]
    pub fn note_rolled_back(&self) {
        self.is_rolled_back.store(true, Ordering::Relaxed);
    }

    #[doc(hidden)]
    pub fn is_rolled_back(&self) -> bool {
        self.is_rolled_back.load(Ordering::Relaxed)
    }

    /// Writes the history of starts. This blocks. The old history is the only proof of a rollback until the controller knows of
    /// the loss, so such a directory gets the new one with its next checkpoints.
    #[doc(hidden)]
    pub fn write_history(&self, history: StartHistory) -> io::Result<()> {
        if !self.is_rolled_back() {
            return history.write(&self.path);
        }
        *self.unwritten_history() = Some(history);
        Ok(())
    }

    fn unwritten_history(&self) -> MutexGuard<'_, Option<StartHistory>> {
        lock(&self.unwritten_history)
    }

    /// Its path for clients.
    pub fn absolute_path(&self) -> PathBuf {
        absolute(&self.path).unwrap_or_else(|_| self.path.clone())
    }

    /// The directory for the copy of a partition that moves here. It exists as soon as the move is accepted, so that the
    /// next start continues the move.
    pub fn future_directory(&self, topic: &str, id: TopicPartition) -> PathBuf {
        let unique = u128::from_be_bytes(id.topic.0);
        self.path
            .join(future_directory(topic, id.partition, unique))
    }

    /// True if it gets no new partitions (KIP-1066).
    pub fn is_cordoned(&self, image: &ClusterImage) -> bool {
        image.settings().cordons(&self.path)
    }

    /// Remembers a failed write or sync. New partitions then go to other directories.
    pub fn note_failure(&self) {
        self.has_failed.store(true, Ordering::Relaxed);
    }

    /// True after such a failure.
    pub fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Relaxed)
    }

    /// True if it has failed in a cluster, whose controller then takes all its replicas offline. A single node goes on with
    /// the partitions that have not failed themselves, unless the directory is gone: they would write to files without a name.
    ///
    /// Its checkpoints then stay as they are. New ones would lack the offline replicas, and so the proof that they had records.
    pub fn is_abandoned(&self, image: &ClusterImage) -> bool {
        match image.is_alone() {
            true => self.is_gone.load(Ordering::Relaxed),
            false => self.has_failed() && image.names_directories(),
        }
    }

    /// Writes the periodic checkpoints. As in Kafka, an error fails the directory. If it is deleted, emptied or unmounted, nothing else
    /// shows that before a segment is full, because writes to open files still succeed.
    #[doc(hidden)]
    pub fn write_checkpoints(&self) -> io::Result<()> {
        let is_ours = std::fs::metadata(self.path.join(META_PROPERTIES));
        if is_ours.is_ok() {
            let _ = spare_space::refill(&self.path); // The next checkpoint tries again.
        }
        let history = self.unwritten_history().take();
        let written = is_ours.and_then(|_| history.map_or(Ok(()), |it| it.write(&self.path)));
        let written = written.and_then(|()| skipped_damage::unmark(&self.path));
        written.and_then(|()| self.checkpoints.write_reported()).inspect_err(|error| {
            if error.kind() == io::ErrorKind::NotFound {
                self.is_gone.store(true, Ordering::Relaxed);
            }
            if !is_shortage(error) && !self.has_failed() {
                self.note_failure();
                tracing::error!(
                    target: "ringlog::control::log_dirs",
                    directory = %self.path.display(), %error,
                    "cannot write the checkpoints, so the data directory counts as failed: check its disk, and restart the broker"
                );
            }
        })
    }

    /// Remembers that a partition could not be closed. The shutdown is then not clean for this directory.
    pub fn leave_open(&self) {
        self.is_left_open.store(true, Ordering::Release);
    }

    /// Writes the checkpoints of a shutdown, and the mark of a clean one if all partitions are closed.
    fn close(&self, image: &ClusterImage) -> io::Result<()> {
        match self.is_abandoned(image) {
            true => self.leave_open(),
            false => {
                skipped_damage::unmark(&self.path)?;
                self.checkpoints.close()?;
            }
        }
        if !journal_folder::remove_if_empty(&self.path).unwrap_or(false) {
            self.leave_open();
        }
        // Kafka does not start if it finds a mark although a log was not closed.
        let is_left_open = self.is_left_open.load(Ordering::Acquire);
        if is_left_open || !self.checkpoints.mark_clean(image.broker_epoch())? {
            tracing::warn!(
                target: "ringlog::control::log_dirs",
                directory = %self.path.display(),
                "not all partitions could be closed: the next start recovers all partitions in this directory"
            );
        }
        Ok(())
    }
}

/// The data directories of `log.dirs`, in their order. Never empty.
#[derive(Debug)]
pub struct LogDirs {
    all: Vec<Arc<LogDir>>,
    /// The cores that wait to compact a log.
    pub compactions: Turns,
    pub inflows: Inflows,
    #[doc(hidden)]
    pub leaderless: LeaderlessReplicas,
    incomplete: Mutex<BTreeSet<TopicPartition>>,
    withheld: Mutex<BTreeSet<TopicPartition>>,
    restored: Mutex<BTreeSet<TopicPartition>>,
    restorable_strays: Mutex<BTreeSet<TopicPartition>>,
    incomplete_strays: Mutex<BTreeSet<TopicPartition>>,
    unknown_strays: Mutex<BTreeSet<TopicPartition>>,
    /// The shards that have reported their partitions in this round of checkpoints.
    round: Mutex<BTreeSet<ShardId>>,
}

impl LogDirs {
    pub fn new(directories: Vec<LogDir>) -> LogDirs {
        assert!(!directories.is_empty(), "a broker has a data directory");
        LogDirs {
            all: directories.into_iter().map(Arc::new).collect(),
            compactions: Turns::default(),
            inflows: Inflows::default(),
            leaderless: LeaderlessReplicas::default(),
            incomplete: Mutex::default(),
            withheld: Mutex::default(),
            restored: Mutex::default(),
            restorable_strays: Mutex::default(),
            incomplete_strays: Mutex::default(),
            unknown_strays: Mutex::default(),
            round: Mutex::default(),
        }
    }

    /// A single directory.
    #[cfg(any(test, feature = "testing"))]
    pub fn one(path: &Path, was_clean: bool) -> LogDirs {
        LogDirs::new(vec![LogDir::read(TopicId::ZERO, path, was_clean)])
    }

    pub fn iter(&self) -> impl Iterator<Item = &Arc<LogDir>> {
        self.all.iter()
    }

    /// The directory in which the start has left entries of a partition for the next replay, if any.
    #[doc(hidden)]
    pub fn with_unreplayed(&self, id: TopicPartition) -> Option<&Arc<LogDir>> {
        self.iter().find(|it| it.unreplayed().contains(&id))
    }

    /// The replicas that lack records which they once had. They must not be elected before they have copied them again.
    pub fn incomplete(&self) -> MutexGuard<'_, BTreeSet<TopicPartition>> {
        lock(&self.incomplete)
    }

    /// The replicas that began without one of their segments, and leave the election to an intact one. Their files show that at
    /// each start, so the cluster need not remember it.
    #[doc(hidden)]
    pub fn withheld(&self) -> MutexGuard<'_, BTreeSet<TopicPartition>> {
        lock(&self.withheld)
    }

    /// The replicas whose files were missing at an earlier start, and have taken the journal's records at this one.
    #[doc(hidden)]
    pub fn restored(&self) -> MutexGuard<'_, BTreeSet<TopicPartition>> {
        lock(&self.restored)
    }

    /// The partitions that may have a stray directory which a later start would restore.
    #[doc(hidden)]
    pub fn restorable_strays(&self) -> MutexGuard<'_, BTreeSet<TopicPartition>> {
        lock(&self.restorable_strays)
    }

    /// The partitions that have a stray directory, and that the metadata does not know. If one of them appears, other metadata
    /// has returned, and the partition must not begin empty.
    #[doc(hidden)]
    pub fn unknown_strays(&self) -> MutexGuard<'_, BTreeSet<TopicPartition>> {
        lock(&self.unknown_strays)
    }

    /// The stray partitions whose directories are not renamed yet, and may still get journaled records. A replica that returns
    /// meanwhile, on any shard, must neither write to such a directory nor set it aside.
    #[doc(hidden)]
    pub fn incomplete_strays(&self) -> MutexGuard<'_, BTreeSet<TopicPartition>> {
        lock(&self.incomplete_strays)
    }

    /// True if a replica must not report its real directory yet.
    #[doc(hidden)]
    pub fn must_not_lead(&self, id: &TopicPartition) -> bool {
        self.incomplete().contains(id) || self.withheld().contains(id)
    }

    /// True once the controller knows all replicas that it must not elect. The shards report them. Until then, only the old
    /// checkpoints show that these replicas had records, so they must not be replaced.
    pub fn are_losses_reported(&self, image: &ClusterImage) -> bool {
        let (incomplete, me) = (self.incomplete(), image.settings().node_id);
        let reported = |id: &TopicPartition| {
            let info = image.partition(id.topic, id.partition)?;
            info.reported_directory(me)
        };
        let is_aside = |directory| matches!(directory, LOST | INCOMPLETE);
        let mut marks = incomplete.iter().filter_map(reported);
        // No broker has the directory of an incomplete replica, and the controller does not elect in a missing one either.
        marks.all(|directory| self.lacks(directory))
            && self.withheld().iter().filter_map(reported).all(is_aside)
    }

    /// The directory with this id. Old metadata logs do not name directories. Their partitions are in the first one.
    pub fn get(&self, id: TopicId) -> &Arc<LogDir> {
        let found = self.all.iter().find(|log_dir| log_dir.id == id);
        found.unwrap_or(&self.all[0])
    }

    /// The directory with this path, as DescribeLogDirs returns it.
    pub fn at(&self, path: &str) -> Option<&Arc<LogDir>> {
        let is_there = |it: &&Arc<LogDir>| it.absolute_path() == Path::new(path);
        self.all.iter().find(is_there)
    }

    /// True if a partition's directory is not in `log.dirs`.
    pub fn lacks(&self, id: TopicId) -> bool {
        is_named(id) && self.all.iter().all(|log_dir| log_dir.id != id)
    }

    /// The ids of the directories that get no new partitions: those that have failed or are cordoned, as long as one is left.
    pub fn avoided(&self, image: &ClusterImage) -> Vec<TopicId> {
        let unwanted = self
            .all
            .iter()
            .filter(|it| it.has_failed() || it.is_cordoned(image));
        let mut choices = [unwanted.map(|it| it.id).collect(), self.failed()].into_iter();
        choices
            .find(|ids| ids.len() < self.all.len())
            .unwrap_or_default()
    }

    pub fn cordoned(&self, image: &ClusterImage) -> Vec<TopicId> {
        let cordoned = self.all.iter().filter(|it| it.is_cordoned(image));
        cordoned.map(|log_dir| log_dir.id).collect()
    }

    /// The ids of the directories with a failure.
    pub fn failed(&self) -> Vec<TopicId> {
        let failed = self.all.iter().filter(|it| it.has_failed());
        failed.map(|log_dir| log_dir.id).collect()
    }

    /// Takes the report of a shard about its partitions.
    pub fn report(&self, shard: ShardId, partitions: &[PartitionCheckpoint]) {
        for log_dir in &self.all {
            let own = partitions.iter().filter(|it| it.log_dir == log_dir.id);
            log_dir.checkpoints.report(shard, own.cloned().collect());
        }
    }

    /// Takes a report for the sake of its high watermarks; see [`Checkpoints::report_high_watermarks`].
    pub fn report_high_watermarks(&self, shard: ShardId, partitions: &[PartitionCheckpoint]) {
        for log_dir in &self.all {
            let own = partitions.iter().filter(|it| it.log_dir == log_dir.id);
            let checkpoints = &log_dir.checkpoints;
            checkpoints.report_high_watermarks(shard, own.cloned().collect());
        }
    }

    /// True if the report of this shard was the last one of a round. Earlier checkpoints would lack partitions.
    pub fn ends_round(&self, shard: ShardId, shards: u16) -> bool {
        let mut round = lock(&self.round);
        round.insert(shard);
        let is_complete = round.len() >= usize::from(shards);
        if is_complete {
            round.clear();
        }
        is_complete
    }

    /// Ends a shutdown in every directory, even if another one fails. Each one gets its own mark of a clean shutdown.
    pub fn close(&self, image: &ClusterImage) -> io::Result<()> {
        if !self.are_losses_reported(image) {
            tracing::warn!(
                target: "ringlog::control::log_dirs",
                "the controller does not know yet that some replicas lack records: the next start recovers all partitions"
            );
            for log_dir in &self.all {
                // A folder that stays is replayed by the next start.
                let _ = journal_folder::remove_if_empty(&log_dir.path);
            }
            return Ok(());
        }
        let closed = self.all.iter().map(|log_dir| {
            let named = |why: io::Error| {
                io::Error::new(why.kind(), format!("{}: {why}", log_dir.path.display()))
            };
            log_dir.close(image).map_err(named)
        });
        let closed: Vec<_> = closed.collect();
        closed.into_iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::PartitionIndex;
    use crate::log::files::{CLEAN_SHUTDOWN, RECOVERY_POINTS};
    use crate::metadata::testing;
    use crate::protocol::messages::metadata_records::PartitionRecord;

    const IDS: [TopicId; 3] = [TopicId([1; 16]), TopicId([2; 16]), TopicId([3; 16])];

    #[test]
    fn a_single_node_abandons_only_a_directory_that_has_lost_its_files() {
        let (root, image) = (tempfile::tempdir().unwrap(), testing::empty_image(1));
        let log_dir = LogDir::read(IDS[0], root.path(), false);
        log_dir.note_failure();
        assert!(!log_dir.is_abandoned(&image));
        log_dir.checkpoints.report(ShardId(0), Vec::new());
        assert!(log_dir.write_checkpoints().is_err());
        assert!(log_dir.is_abandoned(&image));
    }

    /// Otherwise the next start takes the empty replica for a new one, and it is elected.
    #[test]
    fn a_shutdown_keeps_the_proof_of_a_loss_until_the_controller_knows_of_it() {
        let id = TopicPartition {
            topic: TopicId([7; 16]),
            partition: PartitionIndex(0),
        };
        for (reported, is_kept) in [(IDS[0], true), (INCOMPLETE, false), (IDS[2], false)] {
            let root = tempfile::tempdir().unwrap();
            let (file, points) = (root.path().join(RECOVERY_POINTS), "0\n1\nt 0 9\n");
            std::fs::write(&file, points).unwrap();
            let partition = PartitionRecord {
                topic_id: id.topic,
                partition_id: 0,
                replicas: vec![1, 2],
                directories: vec![reported, IDS[1]],
                ..PartitionRecord::default()
            };
            let records = [testing::topic(id.topic, "t"), partition.into()];
            let image = testing::member_image(&IDS[..1]).apply(&records).unwrap();
            let log_dirs = LogDirs::new(vec![LogDir::read(IDS[0], root.path(), true)]);
            log_dirs.incomplete().insert(id);
            log_dirs.close(&image).unwrap();
            assert_eq!(std::fs::read_to_string(file).unwrap() == points, is_kept);
            assert_eq!(root.path().join(CLEAN_SHUTDOWN).exists(), !is_kept);
        }
    }

    #[test]
    fn checkpoints_wait_for_the_reports_of_all_shards() {
        let root = tempfile::tempdir().unwrap();
        let log_dirs = LogDirs::one(root.path(), true);
        let ends = [0, 0, 1, 1, 0].map(|shard| log_dirs.ends_round(ShardId(shard), 2));
        assert_eq!(ends, [false, false, true, false, true]);
    }

    #[test]
    fn a_directory_that_has_vanished_fails_at_its_next_checkpoint() {
        let root = tempfile::tempdir().unwrap();
        std::fs::write(root.path().join(META_PROPERTIES), "").unwrap();
        let log_dirs = LogDirs::one(root.path(), true);
        let log_dir = log_dirs.get(TopicId::ZERO);
        let outcome = || {
            log_dirs.report(ShardId(0), &[]);
            (log_dir.write_checkpoints().is_ok(), log_dir.has_failed())
        };
        assert_eq!(outcome(), (true, false));
        root.close().unwrap();
        assert_eq!(outcome(), (false, true));
    }

    #[test]
    fn a_directory_that_fails_leaves_the_others_alone() {
        let root = tempfile::tempdir().unwrap();
        let paths = ["a", "b", "c"].map(|name| root.path().join(name));
        paths
            .iter()
            .for_each(|path| std::fs::create_dir(path).unwrap());
        let all = IDS.iter().zip(&paths);
        let log_dirs = LogDirs::new(
            all.map(|(id, path)| LogDir::read(*id, path, true))
                .collect(),
        );
        let image = testing::empty_image(1);
        assert_eq!(log_dirs.avoided(&image), []);
        log_dirs.get(IDS[1]).note_failure();
        assert_eq!(log_dirs.avoided(&image), [IDS[1]]);
        assert_eq!(log_dirs.failed(), [IDS[1]]);

        log_dirs.get(IDS[1]).leave_open();
        std::fs::remove_dir(&paths[0]).unwrap();
        let error = log_dirs.close(&image).unwrap_err().to_string();
        assert!(error.starts_with(&*paths[0].to_string_lossy()), "{error}");
        let is_clean = |path: &PathBuf| path.join(CLEAN_SHUTDOWN).exists();
        assert_eq!(paths.each_ref().map(is_clean), [false, false, true]);

        IDS.iter().for_each(|id| log_dirs.get(*id).note_failure());
        assert_eq!(log_dirs.avoided(&image), []);
    }
}
