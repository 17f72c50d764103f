//! Recovers the partitions of all data directories at start, several at a time.
//!
//! After a clean shutdown, recovery loads the newest segment from its indexes. Otherwise it checks every batch of all
//! segments that were not sealed, and cuts off an incomplete end. If no crash explains the damage of a partition, its
//! records stay unchanged. That partition is offline, and all others work.
//!
//! **Never cut: records that were synced.** A log was durable at least up to the largest of these offsets:
//! - the recovery point, which the broker writes after its syncs;
//! - the start of the newest segment and of the newest snapshot, which are created after a sync;
//! - the checkpoint of a clean shutdown.
//!
//! If the log is not intact up to that offset, the partition stays offline.
//!
//! **May be cut: everything after that.** Writes are sent in order, one at a time, but many may complete before the
//! next sync. A kill interrupts only the last write. A power cut may lose any sectors that were not synced, which then
//! hold zeros, and keep later ones. So intact batches after a range of zeros do not indicate damage. Intact batches
//! after other invalid bytes do, and the partition stays offline. A file beside the log keeps the bytes that were cut
//! off.
//!
//! Recovery treats everything that it has found as durable. But after a crash, these bytes may be only in the page
//! cache. So all segments that were read are synced before the broker serves clients. After a clean shutdown the file system is,
//! because the directory may have just been copied.

mod aside;
mod compaction;
mod directory;
mod epochs;
mod expected;
mod gaps;
pub mod groups;
mod history;
mod leftovers;
pub(crate) mod lost;
pub(crate) mod nameless;
mod old_format;
mod partition;
pub mod places;
mod producer_room;
mod refusal;
mod restore;
mod segment;
pub(crate) mod suspects;
#[cfg(test)]
mod tests;
mod unreplayed;

#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub use old_format::fuzz;

use std::collections::{HashMap, HashSet};
use std::fs;
use std::io;
use std::mem;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, Now, Offset, PartitionIndex, ShardId, TopicId, TopicPartition};
use crate::boot::parallel;
use crate::io::files::{SINGLE_SYNCS_MAX, create_directory, is_shortage, sync_file_system};
use crate::io::fs::sync;
use crate::io::volume::volume_of;
use crate::limits::{JOURNAL_FREE_BYTES_MIN, RECOVERY_THREADS_PER_SHARD};
use crate::log::Tier;
use crate::log::files::{
    OffsetCheckpoint, PARTITION_METADATA, is_deleted_directory, parse_future_directory,
    parse_partition_directory, partition_directory,
};
use crate::log::{Log, LogConfig};
use crate::metadata::topic_name::CONSUMER_OFFSETS;
use crate::metadata::{ClusterImage, PartitionInfo};
use crate::node::broker_state::Backlog;
use crate::node::log_dirs::{LogDir, LogDirs};
use crate::partition::{Effects, Partition};
use crate::shard::partitions::settings::log_config;
use crate::shard::start::RecoveredPartition;
use crate::shard::storage::files::owner;
use crate::shard::storage::stray::{StrayReason, rename_to_stray};
use leftovers::{has_moved, remove_deleted};
use partition::Found;
use producer_room::ProducerRoom;
use refusal::Refusal;

/// The directory of the metadata log. It is not a partition of a topic.
pub const METADATA_DIRECTORY: &str = "__cluster_metadata-0";

/// The input of recovery.
#[derive(Clone, Copy, Debug)]
pub struct Recovery<'a> {
    /// The data directories.
    pub log_dirs: &'a LogDirs,
    /// The cluster's state. It says which directory has a partition.
    pub image: &'a ClusterImage,
    /// The number of shards. Recovery has a few threads for each.
    pub shards: usize,
    pub now: Now,
}

/// A partition's directory, with information from other files.
#[derive(Clone, Debug)]
struct Job {
    id: TopicPartition,
    topic: Arc<str>,
    shard: ShardId,
    leader_epoch: LeaderEpoch,
    directory: PathBuf,
    config: LogConfig,
    tier: Option<Tier>,
    /// The end of the log at the last shutdown, if that was clean.
    clean_end: Option<Offset>,
    /// The recovery point in the checkpoint of the data directory.
    recovery_point: Offset,
    /// True if that checkpoint names the id of the topic, so that it is not that of an earlier one.
    is_checkpointed: bool,
    log_start: Offset,
    /// The end of the last compaction, also if the topic has another `cleanup.policy` by now.
    compacted: Option<Offset>,
    /// The data directory that the partition was moving to.
    moves_to: Option<TopicId>,
    /// The partition has replicas on other brokers.
    has_others: bool,
    /// One of them is the leader.
    follows: bool,
    /// Remote storage may have its oldest records. Restored metadata may lack the tier of a single node's topic.
    may_be_tiered: bool,
    producer_room: ProducerRoom,
}

/// A partition after its recovery.
struct Done {
    shard: ShardId,
    partition: RecoveredPartition,
    /// Its segments that may be only in the page cache.
    unsynced: Vec<PathBuf>,
}

impl Done {
    /// True if the partition's directory is a link, which may lead to another file system.
    fn is_linked(&self) -> bool {
        let directory = self.unsynced.first().and_then(|segment| segment.parent());
        directory.is_some_and(Path::is_symlink)
    }
}

impl Recovery<'_> {
    /// Recovers all partitions. Returns a list for each shard, by index. The `waiting` partitions of `__consumer_offsets`
    /// stay offline.
    ///
    /// # Errors
    /// If a data directory cannot be read. An error of one partition only takes that partition offline.
    pub fn run(&self, waiting: &[PartitionIndex]) -> io::Result<Vec<Vec<RecoveredPartition>>> {
        let mut jobs = self.plan()?;
        let room = ProducerRoom::of_broker(self.image.settings(), jobs.len());
        for job in &mut jobs {
            job.producer_room = room.clone();
        }
        let is_waiting =
            |job: &Job| *job.topic == *CONSUMER_OFFSETS && waiting.contains(&job.id.partition);
        let (waiting, jobs): (Vec<_>, Vec<_>) = jobs.into_iter().partition(is_waiting);
        let mut all = self.work_off(&jobs);
        let waiting = waiting.iter();
        all.extend(waiting.map(|job| self.refuse(job, &Refusal::GroupsLeft)));
        for log_dir in self.log_dirs.iter() {
            self.sync(log_dir, &mut all);
            let here = jobs
                .iter()
                .filter(|it| self.log_dir(it.id).id == log_dir.id);
            sync_copies(&log_dir.path, here.map(|job| &*job.directory));
            self.forget_others(log_dir, &all);
            self.store_starts(log_dir, &all);
        }
        let mut recovered: Vec<Vec<RecoveredPartition>> = Vec::new();
        recovered.resize_with(self.shards, Vec::new);
        for done in all {
            if let Some(of_shard) = recovered.get_mut(done.shard.index()) {
                of_shard.push(done.partition);
            }
        }
        Ok(recovered)
    }

    /// Removes checkpoints that do not fit their partitions. A partition that begins empty must not have the log start
    /// offset of an earlier one. And Kafka deletes a log that ends before its log start offset.
    fn forget_others(&self, log_dir: &LogDir, all: &[Done]) {
        let partitions = all.iter().map(|done| &done.partition);
        let fitting = partitions.filter(|it| {
            self.log_dir(it.id).id == log_dir.id
                && (it.state.unavailable().is_some() || self.starts_right(it))
        });
        let mut known: HashSet<_> = fitting.map(|partition| partition.id).collect();
        // Their directories may be put back.
        known.extend(log_dir.unreplayed().iter());
        let is_known = |topic: &str, partition| {
            let topic = self.image.topic(topic).map(|topic| topic.id);
            topic.is_some_and(|topic| known.contains(&TopicPartition { topic, partition }))
        };
        if let Err(why) = log_dir.checkpoints.retain(is_known) {
            tracing::error!(
                directory = %log_dir.path.display(), %why,
                "cannot remove the log start offsets of deleted partitions: free space and restart the broker"
            );
        }
    }

    /// Writes the log start offsets to the files that were outvoted or missing, so that the next fault is the only one again.
    fn store_starts(&self, log_dir: &LogDir, all: &[Done]) {
        let partitions = all.iter().map(|done| &done.partition);
        let here = partitions.filter(|it| self.log_dir(it.id).id == log_dir.id);
        let starts = here.filter_map(|it| {
            let (log, topic) = (it.state.log(), self.image.topic_by_id(it.id.topic)?);
            let offset = log.log_start_offset();
            let is_needed = offset > log.first_base() || log.tier().is_some();
            (is_needed && offset > Offset::ZERO).then(|| OffsetCheckpoint {
                topic: topic.name.to_string(),
                partition: it.id.partition,
                offset,
            })
        });
        if let Err(why) = log_dir.checkpoints.advance_log_starts(starts.collect()) {
            tracing::warn!(
                directory = %log_dir.path.display(), %why,
                "cannot store the log start offsets: check the disk and its free space"
            );
        }
    }

    /// True if the partition begins where its checkpoint says, or later.
    fn starts_right(&self, partition: &RecoveredPartition) -> bool {
        let TopicPartition {
            topic,
            partition: index,
        } = partition.id;
        let checkpoints = &self.log_dir(partition.id).checkpoints;
        let topic = self.image.topic_by_id(topic);
        let noted = topic.and_then(|topic| checkpoints.log_start(&topic.name, index));
        noted <= Some(partition.state.log().log_start_offset())
    }

    /// Syncs everything that recovery has read or cut in a data directory. For many partitions, this is one sync of the
    /// file system. A file whose sync has failed is never synced again, since the second attempt would succeed.
    fn sync(&self, log_dir: &LogDir, all: &mut [Done]) {
        if has(Defect::RecoveredIsNotSynced) {
            return;
        }
        let unsynced = all.iter_mut().filter(|done| {
            !done.unsynced.is_empty() && self.log_dir(done.partition.id).id == log_dir.id
        });
        let mut unsynced: Vec<_> = unsynced.collect();
        if unsynced.len() > SINGLE_SYNCS_MAX && sync_file_system(&log_dir.path).is_ok() {
            // XFS does not flush the disk's cache in this case if its journal is empty. The sync of a file does.
            let mut flushes = true;
            unsynced.retain(|done| mem::take(&mut flushes) || done.is_linked());
        }
        for done in unsynced {
            let mut segments = done.unsynced.iter();
            if let Err(why) = segments.try_for_each(|path| sync(path)) {
                tracing::error!(
                    segments = ?done.unsynced, %why,
                    "fsync failed: the partition is offline until the broker restarts"
                );
                done.partition.state.poison(&mut Effects::new());
                done.partition.was_scanned = false; // Its recovery point does not change.
            }
        }
    }

    /// Visits every name in the data directories. Partitions become jobs, and deleted ones are removed. As in Kafka,
    /// directories of unknown topics are renamed.
    ///
    /// A known partition becomes a job even if its entry is a link to a disk that is not mounted. If it were skipped,
    /// it would start empty and overwrite its own records. For the same reason, an unreadable data directory stops the
    /// start.
    fn plan(&self) -> io::Result<Vec<Job>> {
        let (mut jobs, mut moves) = (Vec::new(), HashMap::new());
        for log_dir in self.log_dirs.iter() {
            let planned = self.plan_directory(log_dir, &mut jobs, &mut moves);
            planned.map_err(|why| {
                let message = format!("{}: {why}", log_dir.path.display());
                io::Error::new(why.kind(), message)
            })?;
        }
        jobs.extend(self.plan_unreplayed());
        jobs.extend(self.plan_missing(&jobs));
        for job in &mut jobs {
            let place = self.log_dir(job.id).id;
            job.moves_to = moves.remove(&job.id).filter(|to| *to != place);
            if let Some(to) = job.moves_to {
                // If this start is interrupted, the next one continues the move. Without space, the move fails later.
                let copy = self.log_dirs.get(to).future_directory(&job.topic, job.id);
                let _ = create_directory(&copy);
            }
        }
        Ok(jobs)
    }

    fn plan_directory(
        &self,
        log_dir: &LogDir,
        jobs: &mut Vec<Job>,
        moves: &mut HashMap<TopicPartition, TopicId>,
    ) -> io::Result<()> {
        let has_room =
            volume_of(&log_dir.path).is_ok_and(|it| it.usable_bytes >= JOURNAL_FREE_BYTES_MIN);
        for entry in fs::read_dir(&log_dir.path)? {
            let entry = entry?;
            let Ok(name) = entry.file_name().into_string() else {
                continue;
            };
            if is_deleted_directory(&name) {
                // Thousands would hold up the start. But a replica that may return must not find that of an earlier one.
                match owner(&entry.path()) {
                    Ok(Some(topic)) if has_room && self.image.topic_by_id(topic).is_none() => {
                        log_dir.leftovers().push(entry.path());
                    }
                    _ => remove_deleted(&entry.path()),
                }
                continue;
            }
            if let Some((topic, index)) = parse_future_directory(&name) {
                let job = self.job(topic, index);
                self.clear_copy(&entry.path(), topic, index, job.as_ref())?;
                // The move begins again.
                moves.extend(job.map(|job| (job.id, log_dir.id)));
            }
            let Some((topic, index)) = parse_partition_directory(&name) else {
                continue;
            };
            // Ignore other spellings of a partition's number, such as topic-007.
            if name == METADATA_DIRECTORY || name != partition_directory(topic, index) {
                continue;
            }
            // If a topic was deleted and created again, another directory may have the new partition.
            match self.job(topic, index) {
                Some(job) if job.directory == entry.path() => jobs.push(job),
                Some(job) if has_moved(&entry.path(), &job) => remove_deleted(&entry.path()),
                _ if entry.path().is_dir() => self.pass_over(log_dir, topic, index),
                _ => {}
            }
        }
        Ok(())
    }

    /// The data directory of a partition.
    fn log_dir(&self, id: TopicPartition) -> &Arc<LogDir> {
        let info = self.image.partition(id.topic, id.partition);
        let directory = info.map_or(TopicId::ZERO, |info| info.directory);
        self.log_dirs.get(directory)
    }

    fn job(&self, topic: &str, index: PartitionIndex) -> Option<Job> {
        let topic = self.image.topic(topic)?;
        let info = topic.partition(index)?;
        if !self.image.is_here(info) || self.log_dirs.lacks(info.directory) {
            return None;
        }
        let id = TopicPartition {
            topic: topic.id,
            partition: index,
        };
        let log_dir = self.log_dir(id);
        let recovery_point = log_dir.checkpoints.recovery_point(topic, index);
        let log_start = log_dir.checkpoints.log_start(&topic.name, index);
        Some(Job {
            producer_room: ProducerRoom::default(),
            id,
            topic: topic.name.clone(),
            shard: info.shard,
            leader_epoch: info.leader_epoch,
            directory: log_dir.path.join(partition_directory(&topic.name, index)),
            config: log_config(id, &topic.name, &topic.config, self.image.settings()),
            tier: topic.tier(self.image.settings()),
            clean_end: recovery_point.filter(|_| log_dir.was_clean),
            recovery_point: recovery_point.unwrap_or(Offset::ZERO),
            is_checkpointed: log_dir.checkpoints.names(topic),
            log_start: log_start.unwrap_or(Offset::ZERO),
            compacted: log_dir.checkpoints.compacted(&topic.name, index),
            moves_to: None,
            has_others: info.replicas.len() > 1,
            follows: info.is_led_by_another(self.image.settings().node_id),
            may_be_tiered: topic.tier(self.image.settings()).is_some()
                || self.image.is_alone() && self.image.settings().remote().is_some(),
        })
    }

    fn work_off(&self, jobs: &[Job]) -> Vec<Done> {
        let threads = self.shards * RECOVERY_THREADS_PER_SHARD;
        let backlog = Backlog::of_logs(jobs.len());
        let done = parallel::map(jobs, threads, |job| {
            let done = self.recover(job);
            backlog.finish_one();
            done
        });
        done.into_iter().flatten().collect()
    }

    /// Recovers one partition. `None` if it has no files yet, or if its directory belongs to another topic.
    fn recover(&self, job: &Job) -> Option<Done> {
        let topic = self.image.topic_by_id(job.id.topic);
        if topic.is_some_and(|topic| topic.lacks_store(self.image.settings())) {
            return Some(self.offline(job)); // Its files stay as Kafka has left them. Its shard logs why.
        }
        let found = match self.log_dirs.with_unreplayed(job.id) {
            Some(log_dir) => Err(Refusal::Unreplayed(log_dir.path.display().to_string())),
            None => partition::recover(job, self.now),
        };
        let refusal = match found {
            Ok(Found::Partition(log, tail)) => {
                let mut state =
                    Partition::recovered(self.now, *log, job.leader_epoch, tail.reserved);
                state.set_transactions(tail.transactions);
                state.set_evicted_aborts(tail.evicted_aborts);
                if !tail.damages.is_empty() {
                    self.withhold(job);
                }
                let checkpoints = &self.log_dir(job.id).checkpoints;
                let committed =
                    topic.and_then(|it| checkpoints.high_watermark(it, job.id.partition));
                if committed > Some(state.log().log_end_offset()) {
                    // Large batches bypass the journal, so its entries may fit an older backup.
                    self.log_dirs.restored().remove(&job.id);
                }
                let partition = RecoveredPartition {
                    id: job.id,
                    state,
                    tail_page: tail.page,
                    is_closed: tail.is_closed,
                    was_scanned: !tail.unsynced.is_empty(),
                    moves_to: job.moves_to,
                    damages: tail.damages,
                    lost_markers: tail.lost_markers,
                };
                return Some(Done {
                    shard: job.shard,
                    partition,
                    unsynced: tail.unsynced,
                });
            }
            Ok(Found::Nothing) => {
                let needs_election = job.has_others || !self.image.is_alone();
                if job.recovery_point > Offset::ZERO
                    && needs_election
                    && self.image.names_directories()
                {
                    self.log_dirs.incomplete().insert(job.id); // Only the directory is left.
                }
                return None;
            }
            Ok(Found::OtherTopic) => {
                match self.clear_name(self.log_dir(job.id), &job.topic, job.id.partition) {
                    Ok(()) => return None,
                    Err(why) => Refusal::io(&job.directory, why),
                }
            }
            Err(refusal) => {
                directory::keep_clean_end(job);
                refusal
            }
        };
        (!self.gives_up(job, &refusal)).then(|| self.refuse(job, &refusal))
    }

    /// Leaves a partition to its other replicas. Returns true if one of them leads it now, and this one can begin empty.
    fn gives_up(&self, job: &Job, refusal: &Refusal) -> bool {
        if matches!(refusal, Refusal::Io { why, .. } if is_shortage(why)) {
            return false; // The records are intact.
        }
        let (info, me) = (self.note_incomplete(job), self.image.settings().node_id);
        if !info.is_some_and(|info| info.is_led_by_another(me)) {
            return false;
        }
        let (index, reason) = (job.id.partition, StrayReason::Unusable);
        let aside = rename_to_stray(&job.directory, &job.topic, index, reason);
        aside.is_ok_and(|aside| {
            tracing::error!(
                kept_as = %aside.display(), %refusal,
                "recovery failed, so the partition is copied from its leader: delete the old files once it is in sync"
            );
            true
        })
    }

    /// Keeps a replica without one of its segments from being elected. If no other replica can lead, this one has to: it may have
    /// the only copy of the newest records.
    fn withhold(&self, job: &Job) {
        let me = self.image.settings().node_id;
        let info = self.image.partition(job.id.topic, job.id.partition);
        if info.is_some_and(|it| it.may_another_lead(me)) && self.image.names_directories() {
            self.log_dirs.withheld().insert(job.id);
        }
    }

    /// Keeps a replica from being elected before it has copied the records. `None` if the partition has no other replica.
    fn note_incomplete(&self, job: &Job) -> Option<&PartitionInfo> {
        let info = self.image.partition(job.id.topic, job.id.partition);
        let info = info.filter(|it| it.replicas.len() > 1 && self.image.names_directories())?;
        self.log_dirs.incomplete().insert(job.id);
        Some(info)
    }

    fn refuse(&self, job: &Job, refusal: &Refusal) -> Done {
        tracing::error!(
            directory = %job.directory.display(), %refusal,
            "recovery failed: the partition is offline until its files are repaired and the broker restarts"
        );
        self.offline(job)
    }

    /// An offline partition. It answers all requests with KAFKA_STORAGE_ERROR, and its files stay unchanged.
    fn offline(&self, job: &Job) -> Done {
        if let Some(topic) = self.image.topic_by_id(job.id.topic) {
            let checkpoints = &self.log_dir(job.id).checkpoints;
            checkpoints.carry_over(topic, job.id.partition);
        }
        let log = Log::new(self.now, job.config.clone(), Offset::ZERO);
        let mut state = Partition::recovered(self.now, log, job.leader_epoch, 0);
        state.poison(&mut Effects::new());
        let partition = RecoveredPartition {
            id: job.id,
            state,
            tail_page: Vec::new(),
            is_closed: false,
            was_scanned: false,
            moves_to: None,
            damages: Vec::new(),
            lost_markers: Vec::new(),
        };
        Done {
            shard: job.shard,
            partition,
            unsynced: Vec::new(),
        }
    }
}

/// Syncs the file systems of these partitions. Neither the journal nor a durable write syncs the earlier pages of a segment, which a
/// copy or a restore leaves in the page cache.
fn sync_copies<'a>(data_dir: &Path, partitions: impl Iterator<Item = &'a Path>) {
    let mut devices = HashSet::new();
    let one_of_each =
        partitions.filter(|it| it.metadata().is_ok_and(|it| devices.insert(it.dev())));
    for directory in one_of_each.filter(|_| !has(Defect::RecoveredIsNotSynced)) {
        // XFS may not have flushed the disk's cache, which the sync of any file does.
        let flush = || sync(&directory.join(PARTITION_METADATA));
        match sync_file_system(directory).and_then(|()| flush()) {
            Err(why) if why.kind() != io::ErrorKind::NotFound => tracing::warn!(
                directory = %data_dir.display(), %why,
                "cannot sync the file system, so a power cut may damage files that were just copied there: check the disk"
            ),
            _ => {}
        }
    }
}
