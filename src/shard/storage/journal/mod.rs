//! The journal of a shard in one data directory. One write makes the small appends of all its partitions durable.
//!
//! | to see | look at |
//! | --- | --- |
//! | how entries are written | [`rounds`] |
//! | when they are written | [`pace`] |
//! | how segments get the records, and files become free | [`checkpoints`] |
//! | the states of its files, and how they are made | [`files`] |
//! | how old records leave its files | [`erasure`] |
//! | when it returns its disk space | [`space`] |
//! | which appends become entries | [`write_plan`](crate::log::write_plan) |
//! | what changes when many shards share a slow disk | [`contention`] |
//! | how checkpoints are staggered across shards | [`stagger`] |
//! | how close it is to its highest throughput | [`utilization`] |
//! | the format, and the next start | [`journal`](crate::log::journal), [`replay`](crate::boot::replay) |
//!
//! An entry names a place in a segment's file. So a replay is right for as long as the bytes of that place do not change. Whatever
//! could change them [waits](Journal::forget) until the journal has no entry of the partition.

mod checkpoints;
mod contention;
mod erasure;
mod files;
mod pace;
mod rounds;
pub(super) mod space;
mod stagger;
#[cfg(all(test, not(feature = "sim")))]
mod tests;
mod utilization;

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use thiserror::Error;

use crate::base::{MonoMs, ShardId, TopicPartition};
use crate::io::blocking;
use crate::io::clock::mono_us;
use crate::io::condition::Condition;
use crate::io::files::is_write_without_space;
use crate::io::timer::TaskBell;
use crate::limits::{JOURNAL_ENTRY_BYTES_MAX, JOURNAL_FILE_BYTES, JOURNAL_FREE_BYTES_MIN};
use crate::node::log_dirs::LogDir;
use crate::partition::Partition;
use crate::protocol::ErrorCode;
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::start::ShardStart;
use crate::shard::storage::Storage;
use crate::shard::storage::journaled_tail::JournaledTail;
use files::{Files, State};
use utilization::WriteClock;

/// The disk that has failed may be another one than the partition's own.
#[derive(Debug, Error)]
#[error(
    "the journal in {} keeps the records of an offline partition after a disk error: repair that disk and restart the broker, or \
     discard the records by deleting the topic that `ringlog status` shows as offline",
    .0.display()
)]
pub(in crate::shard) struct EntriesKept(PathBuf);

impl EntriesKept {
    pub(in crate::shard) fn is_cause_of(error: &io::Error) -> bool {
        error.get_ref().is_some_and(|it| it.is::<EntriesKept>())
    }
}

pub(crate) struct Journal {
    pub(super) log_dir: Arc<LogDir>,
    shard: ShardId,
    shards: usize,
    files_max: usize,
    /// A file is closed when it is filled this far.
    lap_bytes: u32,
    interval_us: u64,
    files: RefCell<Files>,
    /// The partitions that wait for the next block.
    waiting: RefCell<VecDeque<Rc<Hosted>>>,
    round_bell: TaskBell,
    checkpoint_bell: TaskBell,
    /// Notified when a file is created, and after each checkpoint.
    progress: Condition,
    /// The laps that began before this one have to end without delay. They are counted from 0.
    must_end_below: Cell<u64>,
    /// It takes no more entries, and its files are removed: it has failed, or the shard ends.
    is_ending: Cell<bool>,
    /// It is ending only because the disk was full, and starts again once its files are removed.
    is_suspended: Cell<bool>,
    /// The small pieces that found no room.
    misses: Cell<u32>,
    /// The bytes of small durable writes to segments while bulk loads may bypass the journal.
    bypassed_bytes: Cell<u64>,
    /// No file is created before this time.
    next_growth: Cell<MonoMs>,
    /// No file is created with less free disk space.
    free_bytes_min: Cell<u64>,
    /// The start of the write that is in flight.
    busy_since_us: Cell<Option<u64>>,
    write_clock: Cell<WriteClock>,
    /// True after a disk error other than a full disk.
    has_failed: Cell<bool>,
}

impl Journal {
    /// The number of files of each of a shard's journals. It is 0 if the settings or the limit of open files allow none.
    pub(super) fn files_max(start: &ShardStart) -> usize {
        let bytes = start.image.settings().journal_bytes();
        let directories = start.log_dirs.iter().count();
        let wanted = bytes.div_ceil(JOURNAL_FILE_BYTES.into()) as usize / directories;
        // One file takes entries while the other has its checkpoint.
        let files = wanted
            .max(2)
            .min(start.descriptors.segment_files / 4 / directories);
        if bytes == 0 || files < 2 { 0 } else { files }
    }

    pub(super) fn new(start: &ShardStart, log_dir: &Arc<LogDir>) -> Rc<Journal> {
        Rc::new(Journal {
            log_dir: log_dir.clone(),
            shard: start.id,
            shards: start.shards,
            files_max: Journal::files_max(start),
            lap_bytes: stagger::lap_bytes(start.id, start.shards),
            interval_us: start.image.settings().journal_interval_us(),
            files: RefCell::default(),
            waiting: RefCell::default(),
            round_bell: TaskBell::default(),
            checkpoint_bell: TaskBell::default(),
            progress: Condition::default(),
            must_end_below: Cell::default(),
            is_ending: Cell::default(),
            is_suspended: Cell::default(),
            misses: Cell::default(),
            bypassed_bytes: Cell::default(),
            next_growth: Cell::default(),
            free_bytes_min: JOURNAL_FREE_BYTES_MIN.into(),
            busy_since_us: Cell::default(),
            write_clock: Cell::default(),
            has_failed: Cell::default(),
        })
    }

    /// Starts its tasks. They run until the shard ends.
    pub(super) fn start(self: &Rc<Self>, storage: &Rc<Storage>) {
        spawn(self.clone().run_rounds(storage.clone()));
        spawn(self.clone().run_checkpoints(storage.clone()));
    }

    pub(super) fn busy_since_us(&self) -> Option<u64> {
        self.busy_since_us.get()
    }

    /// True if a block is being written, or entries wait for one.
    pub(super) fn is_busy(&self) -> bool {
        self.busy_since_us.get().is_some() || !self.waiting.borrow().is_empty()
    }

    /// True if it takes no entries until the next start.
    fn has_ended(&self) -> bool {
        self.is_ending.get() && !self.is_suspended.get()
    }

    /// Waits until no replay can find an entry of the partition. It must get no new ones meanwhile.
    ///
    /// # Errors
    /// If the entries have to stay, because they share a file with those of a partition whose disk has failed. If that partition
    /// only lacks disk space or its first files, the error is a shortage, and a later attempt may succeed.
    async fn forget(&self, id: TopicPartition) -> io::Result<()> {
        if self.log_dir.unreplayed().contains(&id) {
            // That replica was offline, so it is deleted, or this is another one.
            let log_dir = self.log_dir.clone();
            blocking::run(move || log_dir.forget_unreplayed(id)).await?;
        }
        let Some(last) = self.files.borrow().last_lap_with(id) else {
            return Ok(());
        };
        self.end_laps_below(last + 1);
        let is_over = || !self.files.borrow().is_ending_laps_below(last + 1);
        self.progress.until(is_over).await;
        let files = self.files.borrow();
        let mut kept = files.used.iter().filter(|it| it.members.contains_key(&id));
        let has_ended = self.has_ended();
        match files.last_lap_with(id) {
            None => Ok(()),
            Some(_) if kept.all(|it| it.may_become_free(has_ended)) => Err(io::Error::new(
                io::ErrorKind::StorageFull,
                "the journal keeps its entries until another partition has its files and disk space",
            )),
            Some(_) => Err(io::Error::other(EntriesKept(self.log_dir.path.clone()))),
        }
    }

    /// Removes all files, except those with records that no segment has.
    async fn close(&self) {
        self.end();
        self.progress
            .until(|| self.files.borrow().is_closed())
            .await;
    }

    fn end(&self) {
        self.is_ending.set(true);
        self.is_suspended.set(false);
        self.end_laps_below(u64::MAX);
    }

    fn end_laps_below(&self, number: u64) {
        self.must_end_below.update(|before| before.max(number));
        // The failed partition may be deleted by now.
        for used in &mut self.files.borrow_mut().used {
            if used.number < number && used.state == State::Kept {
                used.state = State::Closed;
            }
        }
        self.round_bell.ring();
        self.checkpoint_bell.ring();
    }

    /// Gives the journal up after a failed write. Its records are still in memory, so the segments can take them.
    fn fail(&self, error: &io::Error) {
        let has_ended = self.has_ended();
        let is_full = is_write_without_space(error);
        if is_full && !self.is_ending.get() {
            tracing::warn!(
                directory = %self.log_dir.path.display(), %error,
                "out of disk space for the journal: each partition syncs its own segment until space is free"
            );
        } else if !is_full && !has_ended {
            tracing::error!(
                directory = %self.log_dir.path.display(), %error,
                "cannot write the journal, so each partition syncs its own segment: check the disk, and restart the broker"
            );
        }
        self.end();
        self.is_suspended.set(is_full && !has_ended);
        self.has_failed.update(|it| it || !is_full);
    }

    /// Lets a suspended journal create new files. The segments have synced all its entries by then, so nothing depends on the failed
    /// write or sync.
    fn resume_if_empty(&self) {
        let mut files = self.files.borrow_mut();
        if self.is_suspended.get() && files.used.is_empty() && files.is_closed() {
            files.created = 0;
            self.must_end_below.set(0);
            self.is_suspended.set(false);
            self.is_ending.set(false);
        }
    }
}

impl Storage {
    /// Lets a partition send its small appends to the journal of its data directory.
    pub(crate) fn admit(&self, hosted: &Hosted) {
        if self.journal_in(&hosted.log_dir()).files_max > 0 {
            let mut state = hosted.state.borrow_mut();
            state.use_journal(JOURNAL_ENTRY_BYTES_MAX);
        }
    }

    /// Waits until no replay can write to a partition, whose files are about to be cut or created.
    pub(super) async fn forget_entries(&self, id: TopicPartition) -> io::Result<()> {
        // A replay looks for the partition in all data directories.
        let mut result = Ok(());
        for journal in &self.journals {
            result = result.and(journal.forget(id).await);
        }
        result
    }

    /// True if a replay could write to the partition.
    pub(crate) fn has_entries(&self, hosted: &Hosted) -> bool {
        let mut files = self.journals.iter().map(|it| it.files.borrow());
        self.is_unreplayed(hosted.id) || files.any(|it| it.last_lap_with(hosted.id).is_some())
    }

    /// True if the start has left entries of the partition for the next replay.
    pub(crate) fn is_unreplayed(&self, id: TopicPartition) -> bool {
        let mut log_dirs = self.journals.iter().map(|it| &it.log_dir);
        log_dirs.any(|it| it.unreplayed().contains(&id))
    }

    /// True if the partition's journal takes entries, and no journal has any of an earlier replica.
    pub(super) fn is_new_to_journal(&self, hosted: &Hosted) -> bool {
        let own = self.journal_in(&hosted.log_dir());
        own.files_max > 0 && !own.is_ending.get() && !self.has_entries(hosted)
    }

    /// Has the segments take all records of a partition that is about to move, until it is [admitted](Self::admit) again.
    ///
    /// Returns the reason if entries of it have to stay. The segment has their records nevertheless, so the partition can still leave a
    /// disk that fails.
    pub(crate) async fn leave_journal(self: &Rc<Self>, hosted: &Rc<Hosted>) -> Option<io::Error> {
        self.change(hosted, |state, effects| {
            state.use_journal(0);
            state.sync_journaled(effects);
        });
        self.forget_entries(hosted.id).await.err()
    }

    /// True if a journal was given up after a disk error.
    pub(crate) fn has_failed_journal(&self) -> bool {
        self.journals.iter().any(|it| it.has_failed.get())
    }

    /// The total time of the journals' writes, [weighted](utilization) by the sizes of their blocks.
    pub(crate) fn journal_write_time(&self) -> Duration {
        let now_us = mono_us();
        let clocks = self.journals.iter().map(|it| it.write_clock.get());
        Duration::from_micros(clocks.map(|it| it.weighted_us(now_us)).sum())
    }

    /// Takes a partition offline although its disk works. Its segment first gets what the journal has.
    pub(crate) fn stop(self: &Rc<Self>, hosted: &Rc<Hosted>) {
        // One without files cannot write its segment, so its records stay for the next start.
        let lacks_files = hosted.state.borrow().writes().is_ahead_of_files();
        if lacks_files || !hosted.needs_journal() && hosted.state.borrow().is_still() {
            return self.change(hosted, Partition::poison);
        }
        self.change(hosted, |state, effects| {
            state.flush(effects);
            state.close(ErrorCode::KafkaStorageError, effects);
        });
        let (storage, hosted) = (self.clone(), hosted.clone());
        spawn(async move {
            hosted
                .progress
                .until(|| hosted.state.borrow().is_still())
                .await;
            storage.change(&hosted, Partition::poison);
        });
    }

    /// The time for which records that have lingered may wait for others. It is 0 without journals.
    pub(crate) fn journal_interval_us(&self) -> u64 {
        let journal = self.journals.first().filter(|it| it.files_max > 0);
        journal.map_or(0, |it| it.interval_us)
    }

    fn journal_in(&self, log_dir: &Arc<LogDir>) -> &Journal {
        &self.journals[self.directory_index(log_dir)]
    }

    /// Gives a partition a place in the next block.
    pub(super) fn journal(&self, hosted: &Rc<Hosted>) {
        let journal = self.journal_in(&hosted.borrow_log_dir());
        journal.waiting.borrow_mut().push_back(hosted.clone());
        journal.round_bell.ring();
    }

    /// Waits until the segment has the records that so far only the journal has. If the disk is too full for them, returns them
    /// from memory.
    pub(crate) async fn write_journaled(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
    ) -> io::Result<Option<JournaledTail>> {
        if !hosted.state.borrow().has_deferred() {
            return Ok(None);
        }
        let journaled = hosted.state.borrow().writes().journaled_offset();
        let is_complete = || {
            let state = hosted.state.borrow();
            !state.has_deferred() || journaled <= state.writes().written_offset()
        };
        self.change(hosted, Partition::write_journaled);
        let is_stuck = || hosted.state.borrow().writes().waits_for_space();
        let is_stalled = || hosted.state.borrow().writes().is_write_stalled();
        let is_over = || is_complete() || hosted.is_closed() || is_stuck() || is_stalled();
        hosted.progress.until(is_over).await;
        match is_complete() {
            true => Ok(None),
            false if is_stalled() && !hosted.is_closed() => Ok(JournaledTail::of(hosted)),
            false if is_stuck() => Err(io::Error::other("its files cannot be created yet")),
            false => Err(io::Error::other("the partition was closed")),
        }
    }

    /// Ends the journals at a shutdown.
    pub(crate) async fn close_journals(&self) {
        self.journals.iter().for_each(|journal| journal.end());
        for journal in &self.journals {
            journal.close().await;
        }
    }
}
