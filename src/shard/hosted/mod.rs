//! A partition on the shard that owns it: the pure state machine, the tail of its log in memory, and its files.

pub mod damages;

use std::cell::{Cell, Ref, RefCell};
use std::cmp::Ordering;
use std::collections::VecDeque;
use std::future::Future;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use crate::base::{MonoMs, Offset, PartitionIndex, TopicPartition};
use crate::io::chunk::{ChunkPool, ChunkSlice, WritePiece};
use crate::io::segment_file::SegmentFile;
use crate::io::tail_buffer::TailBuffer;
use crate::io::timer::sleep;
use crate::limits::{QUIET_MS, WRITE_BYTES_MAX};
use crate::log::Segment;
use crate::log::compaction::Compacted;
use crate::log::files::{format_leader_epochs, partition_directory};
use crate::log::transactions::Fate;
use crate::log::write_plan::WriteOp;
use crate::metadata::Topic;
use crate::node::checkpoints::PartitionCheckpoint;
use crate::node::log_dirs::LogDir;
use crate::partition::{Effects, Partition};
use crate::protocol::ErrorCode;
use crate::protocol::records::BatchHeader;
use crate::shard::hosted::damages::{Damages, Suspects};
use crate::shard::maintenance::moves::Move;
use crate::shard::maintenance::moves::copy::Written;
use crate::shard::metrics::Meter;
use crate::shard::partitions::Partitions;
use crate::shard::replicas::repair::Repair;

/// The interval at which a job checks if the files have changed their place.
const PLACE_POLL: Duration = Duration::from_millis(1);

/// A partition on the shard that owns it.
pub struct Hosted {
    pub id: TopicPartition,
    /// The topic, from the current image.
    pub topic: RefCell<Arc<Topic>>,
    /// The replica's state.
    pub state: RefCell<Partition>,
    place: RefCell<Place>,
    /// The data directory that it moves to.
    pub(crate) moving: RefCell<Option<Rc<Move>>>,
    /// Its files are changing their place at this moment.
    is_changing_place: Cell<bool>,
    /// The tails of the segments that are not sealed, oldest first.
    tails: RefCell<VecDeque<Tail>>,
    pool: Arc<ChunkPool>,
    /// True if it is queued for the next pump of the shard.
    pub dirty: Cell<bool>,
    /// True once its directory exists.
    pub has_directory: Cell<bool>,
    /// The bytes that are only in memory, as last reported to the shard.
    unwritten_bytes: Cell<u64>,
    /// The time of the last append.
    pub last_append: Cell<MonoMs>,
    /// The bytes that were appended since the last upkeep.
    pub new_bytes: Cell<usize>,
    /// True if the leader epochs have changed since they were last written.
    pub epochs_stale: Cell<bool>,
    /// True if the leader epochs are queued for writing.
    pub epochs_queued: Cell<bool>,
    /// True if the recovery point is queued for writing.
    pub point_moved: Cell<bool>,
    /// The end of the log for which all files are complete, if the last shutdown was clean.
    pub closed_at: Cell<Option<(Offset, Offset)>>,
    /// Jobs that change files in the directory, without the I/O of the state machine.
    jobs: Cell<usize>,
    /// Counts truncations and compactions, which replace and remove files.
    changes: Cell<u32>,
    /// A compacted segment whose file does not have its name yet.
    fresh: RefCell<Option<(Offset, Arc<SegmentFile>)>>,
    /// The end of the last compaction.
    pub compacted: Cell<Option<Offset>>,
    /// Its log cannot be compacted, because a segment is damaged.
    pub is_uncleanable: Cell<bool>,
    pub damages: Damages,
    pub(crate) suspects: Suspects,
    pub repair: Repair,
    pub meter: Meter,
    /// It copies nothing from its leader, because its disk is full or damaged.
    pub is_resting: Cell<bool>,
    /// It has removed damaged records, and has not reached the high watermark of a leader since.
    pub is_refilling: Cell<bool>,
    /// The deleted segments whose files still have their names, oldest first.
    pub(crate) to_delete: RefCell<Vec<Offset>>,
    /// Held while such files are renamed.
    pub(crate) deleting: tokio::sync::Mutex<()>,
    /// The controller knows that, so the other replicas do without this one.
    pub is_aside: Cell<bool>,
    /// Its directory may have segments that a truncation has kept.
    pub may_have_removed: Cell<bool>,
    /// The directory has been given up: its name may be another topic's by now.
    has_left: Cell<bool>,
}

/// Where the files of a partition are.
struct Place {
    log_dir: Arc<LogDir>,
    directory: PathBuf,
}

impl Place {
    fn new(log_dir: &Arc<LogDir>, topic: &Topic, partition: PartitionIndex) -> Place {
        let name = partition_directory(&topic.name, partition);
        Place {
            directory: log_dir.path.join(name),
            log_dir: log_dir.clone(),
        }
    }
}

/// A job that changes files in a partition's directory by their names. The directory stays until it has ended.
pub struct FileJob(Rc<Hosted>);

impl Drop for FileJob {
    fn drop(&mut self) {
        self.0.jobs.set(self.0.jobs.get() - 1);
    }
}

struct Tail {
    segment: Offset,
    buffer: TailBuffer,
}

impl Hosted {
    /// Hosts a replica. `tail_page` is the partial last page of its active segment.
    pub fn new(
        id: TopicPartition,
        topic: Arc<Topic>,
        log_dir: &Arc<LogDir>,
        mut state: Partition,
        pool: &Arc<ChunkPool>,
        tail_page: &[u8],
    ) -> Rc<Hosted> {
        state.set_write_bytes_max(WRITE_BYTES_MAX);
        let active = state.log().active().segment;
        let buffer = TailBuffer::resume(pool, u64::from(active.size_bytes), tail_page);
        let tails = VecDeque::from([Tail {
            segment: active.base_offset,
            buffer,
        }]);
        Rc::new(Hosted {
            id,
            place: RefCell::new(Place::new(log_dir, &topic, id.partition)),
            moving: RefCell::default(),
            is_changing_place: Cell::default(),
            topic: RefCell::new(topic),
            state: RefCell::new(state),
            tails: RefCell::new(tails),
            pool: pool.clone(),
            dirty: Cell::new(false),
            has_directory: Cell::new(active.size_bytes > 0),
            unwritten_bytes: Cell::default(),
            last_append: Cell::default(),
            epochs_stale: Cell::default(),
            epochs_queued: Cell::default(),
            point_moved: Cell::default(),
            closed_at: Cell::default(),
            jobs: Cell::default(),
            changes: Cell::default(),
            fresh: RefCell::default(),
            compacted: Cell::default(),
            new_bytes: Cell::default(),
            is_uncleanable: Cell::default(),
            damages: Damages::default(),
            suspects: Suspects::default(),
            repair: Repair::default(),
            meter: Meter::default(),
            is_resting: Cell::default(),
            is_refilling: Cell::default(),
            to_delete: RefCell::default(),
            deleting: Default::default(),
            is_aside: Cell::default(),
            may_have_removed: Cell::default(),
            has_left: Cell::default(),
        })
    }

    /// The partition's name in tools and logs, such as `orders-3`.
    pub fn name(&self) -> String {
        partition_directory(&self.topic.borrow().name, self.id.partition)
    }

    /// The log start offset, for responses.
    pub fn log_start(&self) -> i64 {
        self.state.borrow().log().log_start_offset().get()
    }

    /// The contents of its leader epoch file.
    pub fn epochs_text(&self) -> String {
        format_leader_epochs(self.state.borrow().log().epochs().entries())
    }

    /// The outcome of a batch's transaction.
    pub fn fate(&self, batch: &BatchHeader) -> Fate {
        let state = self.state.borrow();
        state.transactions().fate(batch, state.log())
    }

    /// The newest segment, and the end of the log.
    pub fn end(&self) -> (Offset, Offset) {
        let state = self.state.borrow();
        let log = state.log();
        (log.active().segment.base_offset, log.log_end_offset())
    }

    /// True if nothing has changed since the last shutdown, which has completed all files.
    pub fn is_as_closed(&self) -> bool {
        let is_changed = self.epochs_stale.get() || self.changes() > 0;
        !is_changed && self.closed_at.get() == Some(self.end())
    }

    /// Its entry for the checkpoint files.
    pub fn checkpoint(&self, state: &Partition) -> PartitionCheckpoint {
        let log = state.log();
        let first = log.segments().next().map(|segment| segment.base_offset);
        let start = log.log_start_offset();
        PartitionCheckpoint {
            topic: self.topic.borrow().name.clone(),
            topic_id: self.id.topic,
            partition: self.id.partition,
            log_dir: self.log_dir().id,
            recovery_point: state.writes().synced_offset(),
            high_watermark: state.high_watermark(),
            log_start: (first < Some(start)).then_some(start),
        }
    }

    /// The data directory with its files. It may be another one after a wait.
    pub fn log_dir(&self) -> Arc<LogDir> {
        self.place.borrow().log_dir.clone()
    }

    /// The directory of its files. Do not keep this while you wait.
    pub fn directory(&self) -> Ref<'_, Path> {
        Ref::map(self.place.borrow(), |place| &*place.directory)
    }

    /// True if the partition was removed or is offline. Its files must not be used any more.
    pub fn is_closed(&self) -> bool {
        self.state.borrow().unavailable().is_some()
    }

    /// True if it moves to this data directory.
    pub(crate) fn is_moving_to(&self, to: &Arc<LogDir>) -> bool {
        let moving = self.moving.borrow();
        moving.as_ref().is_some_and(|it| Arc::ptr_eq(&it.to, to))
    }

    /// Begins a job that changes files in the directory. `None` once the partition has left the directory, and while
    /// it changes its place.
    pub fn begin_job(self: &Rc<Self>) -> Option<FileJob> {
        if self.has_left.get() || self.is_changing_place.get() {
            return None;
        }
        self.jobs.set(self.jobs.get() + 1);
        Some(FileJob(self.clone()))
    }

    /// Begins such a job as soon as the partition does not change its place. `None` once it has left its directory.
    pub fn job(self: &Rc<Self>) -> impl Future<Output = Option<FileJob>> + use<> {
        let (hosted, mut job) = (self.clone(), self.begin_job());
        async move {
            while job.is_none() && hosted.is_changing_place.get() {
                sleep(PLACE_POLL).await;
                job = hosted.begin_job();
            }
            job
        }
    }

    /// Keeps all jobs and all I/O from beginning, unless a job runs. Returns false in that case.
    pub fn begin_change_of_place(&self) -> bool {
        let may_begin = self.jobs.get() == 0 && !self.has_left.get();
        if may_begin {
            self.is_changing_place.set(true);
            self.state.borrow_mut().hold();
        }
        may_begin
    }

    /// The files are in another data directory from now on.
    pub fn take_place(&self, log_dir: &Arc<LogDir>) {
        let place = Place::new(log_dir, &self.topic.borrow(), self.id.partition);
        self.place.replace(place);
        self.changes.set(self.changes.get() + 1);
    }

    /// Jobs and I/O may begin again.
    pub fn end_change_of_place(&self, effects: &mut Effects) {
        self.is_changing_place.set(false);
        self.state.borrow_mut().resume(effects);
    }

    /// True while such a job runs.
    pub fn has_jobs(&self) -> bool {
        self.jobs.get() > 0
    }

    /// Leaves the directory for good, if no job or I/O changes files in it. Returns false otherwise.
    pub fn leave_directory(&self) -> bool {
        let is_idle = self.jobs.get() == 0 && !self.is_changing_place.get();
        let at_rest = is_idle && self.state.borrow().is_settled();
        self.has_left.set(at_rest);
        at_rest
    }

    /// Fails once the partition has left its directory. A file that was opened there by name may then belong to another
    /// topic.
    pub fn check_directory(&self) -> io::Result<()> {
        match self.has_left.get() {
            true => Err(io::Error::new(
                io::ErrorKind::NotFound,
                "the partition was deleted",
            )),
            false => Ok(()),
        }
    }

    /// Copies an appended batch to its place in the tail.
    pub fn copy_in(&self, segment: Offset, position: u32, pieces: &[&[u8]]) {
        let mut tails = self.tails.borrow_mut();
        if tails.back().is_none_or(|tail| tail.segment != segment) {
            tails.push_back(Tail {
                segment,
                buffer: TailBuffer::empty(&self.pool),
            });
        }
        let Some(tail) = tails.back_mut() else {
            unreachable!("a tail was just added")
        };
        let at = tail.buffer.append(pieces);
        assert_eq!(at, u64::from(position), "the tail mirrors the segment");
        let bytes: usize = pieces.iter().map(|piece| piece.len()).sum();
        self.new_bytes.update(|before| before + bytes);
    }

    /// The pages to write.
    pub fn pages(&self, op: &WriteOp) -> Option<Vec<WritePiece>> {
        let tails = self.tails.borrow();
        let tail = tails.iter().find(|tail| tail.segment == op.segment)?;
        tail.buffer.pages(op.file_from, op.file_to)
    }

    /// Bytes of a segment from memory, or `None` if some of them are no longer there.
    pub fn slices(&self, segment: Offset, from: u64, to: u64) -> Option<Vec<ChunkSlice>> {
        let tails = self.tails.borrow();
        let tail = tails.iter().find(|tail| tail.segment == segment)?;
        tail.buffer.slices(from, to)
    }

    /// Frees written chunks, oldest first, while the shard uses too much memory.
    pub fn release(&self) {
        if !self.pool.is_over() {
            return;
        }
        let mut state = self.state.borrow_mut();
        let (segment, written) = state.writes().position();
        let mut tails = self.tails.borrow_mut();
        let Some(tail) = tails.iter_mut().find(|tail| tail.segment == segment) else {
            return;
        };
        tail.buffer.release_below(u64::from(written));
        let start = u32::try_from(tail.buffer.start()).unwrap_or(u32::MAX);
        state.evict_recent(segment, start);
    }

    /// True if no batch was appended for a while.
    pub fn is_quiet(&self, now: MonoMs) -> bool {
        now >= self.last_append.get().plus_ms(QUIET_MS)
    }

    /// Frees everything but the last page of an idle partition.
    pub fn shrink(&self) {
        let mut state = self.state.borrow_mut();
        if state.writes().unwritten_bytes() > 0 || !state.writes().is_idle() {
            return;
        }
        let mut tails = self.tails.borrow_mut();
        let Some(tail) = tails.back_mut() else { return };
        tail.buffer.shrink_to_tail_page();
        let start = u32::try_from(tail.buffer.start()).unwrap_or(u32::MAX);
        state.evict_recent(tail.segment, start);
    }

    /// Reports the number of bytes that are only in memory to the shard. A closed partition without I/O has none.
    pub fn count_unwritten(&self, partitions: &Partitions) {
        let now = match self.has_ended() {
            true => 0,
            false => self.state.borrow().writes().unwritten_bytes(),
        };
        let before = self.unwritten_bytes.replace(now);
        partitions.unwritten.count(before, now);
    }

    /// True if too many bytes are only in memory. The next batch then waits until more is written.
    pub fn is_behind(&self, partitions: &Partitions) -> bool {
        partitions.unwritten.is_behind(self.unwritten_bytes.get())
    }

    /// Frees the memory of a partition that has ended.
    pub fn free_if_ended(&self) {
        if self.has_ended() {
            self.tails.borrow_mut().clear();
        }
    }

    fn has_ended(&self) -> bool {
        self.is_closed() && self.state.borrow().writes().is_idle()
    }

    /// The memory of all tails.
    pub fn tail_bytes(&self) -> usize {
        self.tails
            .borrow()
            .iter()
            .map(|tail| tail.buffer.held_bytes())
            .sum()
    }

    /// Frees the tail of a sealed segment. Readers can still use their slices.
    pub fn drop_tail(&self, segment: Offset) {
        let active = self.state.borrow().log().active().segment.base_offset;
        let mut tails = self.tails.borrow_mut();
        tails.retain(|tail| tail.segment != segment);
        if tails.is_empty() {
            // Retention has closed the segment, and no batch was appended since.
            tails.push_back(Tail {
                segment: active,
                buffer: TailBuffer::empty(&self.pool),
            });
        }
        drop(tails);
        let mut state = self.state.borrow_mut();
        let oldest = self
            .tails
            .borrow()
            .front()
            .map(|tail| (tail.segment, tail.buffer.start()));
        if let Some((segment, start)) = oldest {
            state.evict_recent(segment, u32::try_from(start).unwrap_or(u32::MAX));
        }
    }

    /// The log was truncated and continues in this segment. `tail_page` is its last, partial page. Readers can still
    /// use slices of the old tails.
    pub fn restart_tail(&self, active: &Segment, tail_page: &[u8]) {
        let end = u64::from(active.size_bytes);
        let tail = Tail {
            segment: active.base_offset,
            buffer: TailBuffer::resume(&self.pool, end, tail_page),
        };
        *self.tails.borrow_mut() = VecDeque::from([tail]);
        self.changes.set(self.changes.get() + 1);
    }

    /// Makes a compacted segment part of the log. From now on it is read from `file`, and the segments that it replaces are not
    /// read any more. False if the log has changed since they were read.
    pub fn begin_swap(&self, new: &Compacted, file: SegmentFile) -> bool {
        let is_taken = self.state.borrow_mut().replace_segments(new);
        if is_taken {
            let fresh = (new.segment.base_offset, Arc::new(file));
            self.fresh.replace(Some(fresh));
            self.changes.set(self.changes.get() + 1);
        }
        is_taken
    }

    /// The files of the compacted segment have their names.
    pub fn end_swap(&self) {
        self.state.borrow_mut().segments_replaced();
        self.fresh.take();
        self.changes.set(self.changes.get() + 1);
    }

    /// True while the files of a compacted segment do not have their names yet.
    pub fn is_swapping(&self) -> bool {
        self.fresh.borrow().is_some()
    }

    /// A number that changes when segments are replaced. A search that ran during a change may be wrong: repeat it.
    pub fn changes(&self) -> u32 {
        self.changes.get()
    }

    /// The position up to which a segment's file may be read, at most `end`. Records that are not written yet are after
    /// it.
    pub fn written_end(&self, segment: Offset, end: u32) -> u32 {
        let (writing, written) = self.state.borrow().writes().position();
        match segment.cmp(&writing) {
            Ordering::Less => end,
            Ordering::Equal => end.min(written),
            Ordering::Greater => 0,
        }
    }

    /// The segments with their written bytes.
    pub fn written(&self) -> Vec<Written> {
        let state = self.state.borrow();
        let segments = state.log().segments();
        let written = segments.map(|segment| Written {
            base: segment.base_offset,
            bytes: self
                .written_end(segment.base_offset, segment.size_bytes)
                .into(),
            is_sealed: !state.writes().is_unsealed(segment.base_offset),
            last_modified: segment.last_modified,
        });
        written.collect()
    }

    /// The error for a request if the files could not be read.
    pub fn read_failed(&self, error: &io::Error) -> ErrorCode {
        let ended = self.state.borrow().refusal();
        ended.unwrap_or_else(|| {
            tracing::error!(
                partition = %self.name(), %error,
                "cannot read the log: the request was answered with KAFKA_STORAGE_ERROR"
            );
            ErrorCode::KafkaStorageError
        })
    }

    /// Returns a segment's file. If it is not open, a blocking thread opens it.
    pub async fn file(
        &self,
        partitions: &Partitions,
        segment: Offset,
    ) -> io::Result<Arc<SegmentFile>> {
        let key = (self.id, segment);
        loop {
            if let Some((_, file)) = self.fresh.borrow().as_ref().filter(|it| it.0 == segment) {
                return Ok(file.clone());
            }
            let changes = self.changes();
            let directory = self.directory().to_owned();
            let file = partitions.files.open(key, &directory).await;
            if let Err(left) = self.check_directory() {
                partitions.files.forget(key);
                return Err(left);
            }
            if self.changes() == changes {
                return file;
            }
            partitions.files.forget(key); // It may be the file from before the change.
        }
    }
}
