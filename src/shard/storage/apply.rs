//! Turns the effects of partitions into I/O, and completed I/O into events. No other module does either.

use std::cell::RefCell;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::FxHashMap;

use crate::base::defects::{Defect, has};
use crate::base::{Offset, TopicId};
use crate::io::clock::mono_us;
use crate::io::disk::{Completion, OpId};
use crate::io::files::{is_shortage, is_write_without_space};
use crate::io::segment_file::SegmentFile;
use crate::io::timer::sleep;
use crate::io::{blocking, files};
use crate::log::write_plan::{IoFailed, ReserveError, ReserveOp, WriteOp};
use crate::partition::Partition;
use crate::partition::{Effect, Effects, Seal};
use crate::shard::calls::spawn;
use crate::shard::hosted::{Hosted, retention_time};
use crate::shard::storage::Storage;
use crate::shard::storage::files::{create_segment, cut, write_indexes, write_snapshot};
use crate::shard::storage::journal::{self, EntriesKept};
use crate::shard::storage::write_backs::{has_buffer_room, needs_write_back};
use crate::shard::storage::{reservations, spare};

/// Operators set levels by this released name.
const LOGGER: &str = "ringlog::shard::partitions::apply";

mod dating;
mod deletion;
mod full_disk;

/// The pause before the next attempt, if the disk is full or no descriptor is free.
pub(crate) const SPACE_RETRY: Duration = Duration::from_secs(1);

/// The disk operations in flight.
#[derive(Default)]
pub(crate) struct DiskOps {
    open: RefCell<FxHashMap<OpId, Begun>>,
}

struct Begun {
    hosted: Rc<Hosted>,
    op: DiskOp,
    at_us: u64,
}

/// The disk operations of a partition.
#[derive(Clone, Copy)]
pub(crate) enum DiskOp {
    Write,
    DurableWrite,
    Sync {
        /// The directory whose round it belongs to. A write-back belongs to none.
        round: Option<TopicId>,
    },
}

impl DiskOps {
    pub(super) fn in_flight(&self) -> usize {
        self.open.borrow().len()
    }

    /// Remembers the partition of an operation.
    pub(crate) fn open(&self, id: OpId, hosted: &Rc<Hosted>, op: DiskOp) {
        let mut open = self.open.borrow_mut();
        let (hosted, at_us) = (hosted.clone(), mono_us());
        open.insert(id, Begun { hosted, op, at_us });
    }
}

impl Storage {
    /// Lets jobs and I/O begin again after a [change of place](Hosted::begin_change_of_place).
    pub(crate) fn release(self: &Rc<Self>, hosted: &Rc<Hosted>) {
        let mut effects = Effects::new();
        hosted.end_change_of_place(&mut effects);
        self.apply(hosted, &mut effects);
        self.recovery_point_moved(hosted);
    }

    /// Passes an event to a partition, and carries out its effects.
    pub fn change<T>(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        event: impl FnOnce(&mut Partition, &mut Effects) -> T,
    ) -> T {
        let mut effects = Effects::new();
        let result = event(&mut hosted.state.borrow_mut(), &mut effects);
        self.apply(hosted, &mut effects);
        result
    }

    /// Carries out the effects of a partition, whose state must not be borrowed.
    pub fn apply(self: &Rc<Self>, hosted: &Rc<Hosted>, effects: &mut Effects) {
        for effect in effects.drain() {
            match effect {
                Effect::Reserve(op) if op.to < op.from => self.release_space(hosted, op),
                Effect::Reserve(op) => self.reserve(hosted, op),
                Effect::Write(op) => self.write(hosted, op),
                Effect::Journal => self.journal(hosted),
                Effect::Sync(op) if needs_write_back(hosted) => self.begin_sync(hosted, op, None),
                Effect::Sync(op) => self.sync(hosted, op),
                Effect::Seal(seal) => self.seal(hosted, *seal),
                Effect::Delete(segment) => self.delete(hosted, segment),
                Effect::Date(dating) => self.date(hosted, *dating),
                Effect::Truncate(truncate) => self.truncate(hosted, *truncate),
                Effect::WriteEpochs => self.write_epochs(hosted),
                Effect::Ack { token, result } => self.acks.answer(token, result),
                Effect::Wake { token } => self.watchers.wake(token),
            }
        }
        hosted.tell_changes(|waiter| self.watchers.wake_soon(waiter));
        hosted.progress.notify();
    }

    /// Starts the I/O of every partition that has some, with one system call for all.
    pub fn pump(self: &Rc<Self>) {
        let (mut dirty, mut effects) = self.pump_buffers.take();
        dirty.append(&mut self.dirty.borrow_mut());
        for hosted in dirty.drain(..) {
            hosted.dirty.set(false);
            if hosted.is_closed() {
                continue; // Another topic may already have its directory.
            }
            hosted.state.borrow_mut().pump(&mut effects);
            self.apply(&hosted, &mut effects);
            if cfg!(feature = "sim") {
                hosted.state.borrow().invariants();
            }
        }
        self.pump_buffers.set((dirty, effects));
    }

    /// Runs for as long as the shard does.
    pub async fn pump_when_dirty(self: Rc<Self>) {
        loop {
            self.dirty_bell.rung().await;
            self.pump();
        }
    }

    /// Runs for as long as the shard does: completions of the disk ring become events.
    pub async fn complete_disk_ops(self: Rc<Self>) {
        let mut completions = Vec::new();
        let mut effects = Effects::new();
        loop {
            self.disk.completions(&mut completions).await;
            self.queue.announce_completions().await;
            let now_us = mono_us();
            for completion in completions.drain(..) {
                self.complete(completion, now_us, &mut effects);
            }
        }
    }

    /// True if a produce is waiting, and the disk or a journal has work pending.
    pub(crate) fn awaits_disk(&self) -> bool {
        let is_busy = self.disk_ops.in_flight() > 0 || self.journals.iter().any(|it| it.is_busy());
        is_busy && !self.acks.is_empty()
    }

    /// The age of the oldest write or sync in flight.
    pub fn disk_wait_us(&self) -> u64 {
        let open = self.disk_ops.open.borrow();
        let journals = self.journals.iter().filter_map(|it| it.busy_since_us());
        let oldest_us = open.values().map(|it| it.at_us).chain(journals).min();
        oldest_us.map_or(0, |at_us| mono_us() - at_us)
    }

    /// The same in the data directory of one partition.
    pub(crate) fn disk_wait_us_of(&self, hosted: &Hosted) -> u64 {
        let directory = self.directory_of(hosted);
        let open = self.disk_ops.open.borrow();
        let own = open
            .values()
            .filter(|it| self.directory_of(&it.hosted) == directory);
        let journal = self.journals[directory].busy_since_us();
        let oldest_us = own.map(|it| it.at_us).chain(journal).min();
        oldest_us.map_or(0, |at_us| mono_us() - at_us)
    }

    /// The time of a recent write or sync in the data directory of a partition.
    pub(crate) fn latency_us_of(&self, hosted: &Hosted) -> u64 {
        self.queue.latency_us_in(self.directory_of(hosted))
    }

    /// The index of a partition's data directory.
    pub(crate) fn directory_of(&self, hosted: &Hosted) -> usize {
        self.directory_index(&hosted.borrow_log_dir())
    }

    fn complete(self: &Rc<Self>, completion: Completion, now_us: u64, effects: &mut Effects) {
        let begun = self.disk_ops.open.borrow_mut().remove(&completion.op);
        let Some(Begun { hosted, op, at_us }) = begun else {
            return;
        };
        let us = now_us.saturating_sub(at_us);
        let directory = self.directory_index(&hosted.borrow_log_dir());
        self.queue.observe(directory, us);
        if matches!(op, DiskOp::Write | DiskOp::DurableWrite) {
            self.metrics.disk_write_time.observe(us);
        }
        if matches!(op, DiskOp::Sync { .. } | DiskOp::DurableWrite) {
            self.metrics.disk_sync_time.observe(us);
        }
        // A failed sync is never repeated, whatever its error is: the kernel may have dropped the data.
        let is_write = !matches!(op, DiskOp::Sync { .. });
        let result = match completion.result {
            Err(error) if is_write && is_write_without_space(&error) => {
                return self.write_found_no_space(hosted, error);
            }
            result => result,
        };
        let result = result.map(|_| ()).map_err(|error| {
            tracing::error!(
                target: LOGGER, partition = %hosted.name(), %error,
                "disk I/O failed: the partition is offline until the broker restarts"
            );
            IoFailed
        });
        self.ended(&hosted, op, result, effects);
        hosted.release(|| self.unread_tails.target_bytes(self.pool.held_bytes()));
    }

    /// Opens a segment's file, and waits for a free descriptor if necessary.
    pub(crate) async fn file_in_the_end(
        &self,
        hosted: &Hosted,
        segment: Offset,
    ) -> io::Result<Arc<SegmentFile>> {
        loop {
            match self.file(hosted, segment).await {
                Err(error) if is_shortage(&error) && !hosted.is_closed() => {
                    sleep(SPACE_RETRY).await;
                }
                opened => return opened,
            }
        }
    }

    /// Reports that an operation has failed because its file could not be opened. Otherwise the partition would wait
    /// for it.
    pub(crate) fn not_begun(self: &Rc<Self>, hosted: &Rc<Hosted>, op: DiskOp, error: &io::Error) {
        tracing::error!(
            target: LOGGER, partition = %hosted.name(), %error,
            "cannot open a segment: the partition is offline until the broker restarts"
        );
        self.ended(hosted, op, Err(IoFailed), &mut Effects::new());
    }

    fn ended(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        op: DiskOp,
        result: Result<(), IoFailed>,
        effects: &mut Effects,
    ) {
        if result.is_err() {
            hosted.log_dir().note_failure();
        }
        match op {
            DiskOp::Write | DiskOp::DurableWrite => {
                hosted.state.borrow_mut().on_written(result, effects);
                self.count_unwritten(hosted);
            }
            DiskOp::Sync { round } => {
                self.sync_ended(round);
                hosted.state.borrow_mut().on_synced(result, effects);
            }
        }
        if !matches!(op, DiskOp::Write) {
            self.recovery_point_moved(hosted);
        }
        if hosted.count_buffered() {
            self.apply(hosted, effects);
            return self.write_back_if_due(hosted);
        }
        // Also after a sync, because a burst may have ended during it.
        if self.recovery_points.lacks_sync(&hosted.state.borrow()) {
            hosted.state.borrow_mut().sync_for_waypoint(effects);
        }
        self.apply(hosted, effects);
    }

    fn write(self: &Rc<Self>, hosted: &Rc<Hosted>, op: WriteOp) {
        let mut is_buffered = hosted.state.borrow().writes().is_write_buffered();
        let lacks_room = is_buffered && !has_buffer_room(hosted);
        match self.files.get((hosted.id, op.segment)) {
            Some(file) if !lacks_room => self.submit_write(hosted, &file, op, is_buffered),
            _ => {
                let (storage, hosted) = (self.clone(), hosted.clone());
                spawn(async move {
                    if lacks_room {
                        is_buffered = storage.await_buffer_room(&hosted).await;
                    }
                    match storage.file_in_the_end(&hosted, op.segment).await {
                        Ok(file) => storage.submit_write(&hosted, &file, op, is_buffered),
                        Err(error) => storage.not_begun(&hosted, DiskOp::Write, &error),
                    }
                });
            }
        }
    }

    fn submit_write(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        file: &Arc<SegmentFile>,
        op: WriteOp,
        is_buffered: bool,
    ) {
        let Some(pages) = hosted.pages(&op) else {
            unreachable!("what is not written yet is in memory");
        };
        self.metrics.disk_writes.increment();
        self.metrics.disk_write_bytes.add(op.file_to - op.file_from);
        let (id, kind) = if hosted.state.borrow().writes().is_write_durable() {
            self.metrics.disk_syncs.increment();
            let id = self.disk.submit_durable_write(file, pages, op.file_from);
            (id, DiskOp::DurableWrite)
        } else if is_buffered {
            let id = self.disk.submit_buffered_write(file, pages, op.file_from);
            (id, DiskOp::Write)
        } else {
            let id = self.disk.submit_write(file, pages, op.file_from);
            (id, DiskOp::Write)
        };
        self.disk_ops.open(id, hosted, kind);
        self.decide_bypass(hosted, op);
    }

    /// Takes a partition offline, because its files cannot be used.
    pub(crate) fn io_failed(self: &Rc<Self>, hosted: &Rc<Hosted>, what: &str, error: &io::Error) {
        tracing::error!(
            target: LOGGER, partition = %hosted.name(), %error,
            "cannot {what}: the partition is offline until the broker restarts"
        );
        hosted.log_dir().note_failure();
        self.change(hosted, Partition::poison);
    }

    fn reserve(self: &Rc<Self>, hosted: &Rc<Hosted>, op: ReserveOp) {
        let (storage, hosted) = (self.clone(), hosted.clone());
        spawn(async move {
            let mut shortage = None;
            let reserve = async || storage.reserved(&hosted, op).await;
            let result = spare::draw_on(&hosted, op.to - op.from, reserve).await;
            let result = result.map_err(|error| {
                // Before a partition's first write, nothing can be lost, so every failure may be retried.
                let is_new = op.from == 0 && !hosted.has_directory.get();
                if is_new || is_shortage(&error) {
                    shortage = Some(error);
                    return ReserveError::NoSpace;
                }
                tracing::error!(
                    target: LOGGER, partition = %hosted.name(), %error,
                    "cannot reserve disk space: the partition is offline until the broker restarts"
                );
                hosted.log_dir().note_failure();
                ReserveError::Failed
            });
            let was_full = hosted.state.borrow().writes().is_out_of_space();
            let mut effects = Effects::new();
            hosted.state.borrow_mut().on_reserved(result, &mut effects);
            storage.look_for_space(&hosted, was_full, shortage.as_ref());
            storage.apply(&hosted, &mut effects);
        });
    }

    async fn reserved(self: &Rc<Self>, hosted: &Rc<Hosted>, op: ReserveOp) -> io::Result<()> {
        let file = match op.from {
            0 if !hosted.has_directory.get() => self.first_files(hosted, op).await?,
            0 => self.create_segment(hosted, op.segment).await?,
            _ => self.file(hosted, op.segment).await?,
        };
        let log_dir = hosted.log_dir();
        let (allocated, volume) = blocking::run(move || {
            let allocated = file.allocate(op.from, op.to - op.from);
            if allocated.is_err() {
                // Frees unused reserved space, because other partitions need it on a full disk.
                file.set_len(op.from)?;
            }
            let volume = reservations::measure(file.path());
            if let Some(volume) = volume {
                journal::space::note_volume(&log_dir, volume);
                if allocated.is_ok() {
                    spare::refill_if_low(&log_dir.path, volume);
                }
            }
            Ok((allocated, volume))
        })
        .await?;
        if let Some(volume) = volume {
            self.reservations.note_volume(hosted.log_dir().id, volume);
        }
        allocated
    }

    fn release_space(self: &Rc<Self>, hosted: &Rc<Hosted>, op: ReserveOp) {
        let (storage, hosted) = (self.clone(), hosted.clone());
        spawn(async move {
            let released = async {
                let file = storage.file(&hosted, op.segment).await?;
                blocking::run(move || file.set_len(op.to)).await
            };
            if let Err(error) = released.await {
                tracing::debug!(
                    target: LOGGER, partition = %hosted.name(), %error,
                    "cannot release unused disk space: it stays until the segment is full"
                );
            }
            storage.change(&hosted, |state, effects| state.on_reserved(Ok(()), effects));
        });
    }

    async fn create_segment(
        &self,
        hosted: &Rc<Hosted>,
        segment: Offset,
    ) -> io::Result<Arc<SegmentFile>> {
        let _opening = self.files.room().await;
        let directory = hosted.directory().to_owned();
        let file = blocking::run(move || {
            let file = create_segment(&directory, segment)?;
            if !has(Defect::NewSegmentIsNotSynced) {
                files::sync_directory(&directory)?;
            }
            Ok(file)
        })
        .await?;
        Ok(self.files.insert((hosted.id, segment), Arc::new(file)))
    }

    /// Retries the operation later if the disk is full, and logs the first failure.
    fn look_for_space(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        was_full: bool,
        shortage: Option<&io::Error>,
    ) {
        if hosted.is_closed() || !hosted.state.borrow().writes().is_out_of_space() {
            return;
        }
        match shortage.filter(|_| !was_full) {
            Some(error) if EntriesKept::is_cause_of(error) => tracing::error!(
                target: LOGGER, partition = %hosted.name(), %error,
                "cannot create a new replica of the partition"
            ),
            Some(error) if !files::is_shortage(error) => tracing::warn!(
                target: LOGGER, partition = %hosted.name(), %error,
                "cannot create the partition's files: produce is rejected until a retry succeeds"
            ),
            Some(error) => tracing::warn!(
                target: LOGGER, partition = %hosted.name(), %error,
                "out of disk space or file descriptors: produce is rejected when the reserved space is used, until a retry succeeds"
            ),
            None => {}
        }
        self.note_unfit(hosted);
        let (storage, hosted) = (self.clone(), hosted.clone());
        spawn(async move {
            sleep(SPACE_RETRY).await;
            while spare::must_wait(&hosted) {
                sleep(SPACE_RETRY).await;
            }
            if hosted.is_closed() {
                return;
            }
            storage.change(&hosted, Partition::retry_reserve);
        });
    }

    fn seal(self: &Rc<Self>, hosted: &Rc<Hosted>, seal: Seal) {
        let (storage, hosted) = (self.clone(), hosted.clone());
        spawn(async move {
            let result = storage.sealed(&hosted, &seal).await;
            spare::end_turn(&hosted);
            let was_full = hosted.state.borrow().writes().is_out_of_space();
            let mut effects = Effects::new();
            let mut state = hosted.state.borrow_mut();
            let is_expired = !seal.condemned && state.has_unsealed_expired_segment();
            match &result {
                Ok(None) => state.on_sealed(Ok(()), &mut effects),
                Ok(Some(_)) => state.on_seal_without_space(&mut effects),
                Err(error) => {
                    tracing::error!(
                        target: LOGGER, partition = %hosted.name(), %error,
                        "cannot finish a full segment: the partition is offline until the broker restarts"
                    );
                    hosted.log_dir().note_failure();
                    state.on_sealed(Err(IoFailed), &mut effects);
                }
            }
            drop(state);
            if matches!(result, Ok(None)) && !seal.condemned {
                hosted.on_aborts_stored(seal.op.segment, &seal.sealed.aborted);
            }
            if let Ok(Some(shortage)) = &result {
                storage.look_for_space(&hosted, was_full, Some(shortage));
            }
            hosted.drop_tail(seal.op.segment);
            storage.recovery_point_moved(&hosted);
            storage.apply(&hosted, &mut effects);
            // The disk is full, and the next regular check may be minutes away.
            if is_expired && matches!(result, Ok(None)) && !hosted.is_compacting() {
                storage.change(&hosted, |state, out| {
                    state.retention(retention_time(state), out)
                });
            }
        });
    }

    /// Finishes a segment's files. Returns the error if the disk has no space for that. The records are then synced.
    async fn sealed(&self, hosted: &Rc<Hosted>, seal: &Seal) -> io::Result<Option<io::Error>> {
        let file = self.file_in_the_end(hosted, seal.op.segment).await?;
        let size_bytes = u64::from(seal.op.size_bytes);
        let cut_file = async || {
            let file = file.clone();
            blocking::run(move || cut(&file, size_bytes)).await
        };
        match spare::draw_on(hosted, 0, cut_file).await {
            Err(error) if files::is_full(&error) => return Ok(Some(error)),
            result => result?,
        }
        let write = async || self.write_beside(hosted, seal).await;
        match spare::draw_on(hosted, 0, write).await {
            Err(error) if is_shortage(&error) => Ok(Some(error)),
            written => written.map(|()| None),
        }
    }

    async fn write_beside(&self, hosted: &Rc<Hosted>, seal: &Seal) -> io::Result<()> {
        hosted.await_index_append().await;
        let (directory, sealed) = (hosted.directory().to_owned(), seal.sealed.clone());
        let condemned = seal.condemned;
        let epochs = hosted.unwritten_epochs();
        blocking::run(move || match condemned {
            true => write_snapshot(&directory, &sealed),
            false => write_indexes(&directory, &sealed, epochs),
        })
        .await?;
        // If all other segments are deleted, the name of the next segment still shows the end of the log.
        let next_base = seal.sealed.snapshot_offset;
        self.create_segment(hosted, next_base).await.map(drop)
    }
}
