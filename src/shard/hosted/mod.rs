//! A partition on the shard that owns it: the pure state machine, the tail of its log in memory, and its files.

pub(crate) mod aborts;
mod buffered;
pub(super) mod damages;
pub(super) mod health;
pub(super) mod load;
pub(super) mod moving;
mod parcel;
pub(super) mod remote;
pub(super) mod subscribers;
pub(crate) mod tails;

use std::cell::{Cell, Ref, RefCell, RefMut};
use std::cmp::Ordering;
use std::collections::VecDeque;
use std::future::Future;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use crate::base::defects::{Defect, has};
use crate::base::{MonoMs, Now, Offset, PartitionIndex, TimestampMs, TopicPartition};
use crate::io::chunk::ChunkPool;
use crate::io::condition::Condition;
use crate::io::segment_file::SegmentFile;
use crate::io::{blocking, clock};
use crate::limits::WRITE_BYTES_MAX;
use crate::log::compaction::Compacted;
use crate::log::files::{format_leader_epochs, partition_directory};
use crate::log::journal::{Lap, NameHash};
use crate::log::scrub::Progress;
use crate::log::verified::Verified;
use crate::metadata::Topic;
use crate::node::checkpoints::PartitionCheckpoint;
use crate::node::log_dirs::LogDir;
use crate::partition::{Effects, Partition};
use crate::protocol::ErrorCode;
use crate::shard::hosted::damages::{Damages, Suspects};
use crate::shard::hosted::health::Health;
use crate::shard::hosted::load::Load;
use crate::shard::hosted::moving::{CopyLock, Move};
use crate::shard::hosted::remote::RemoteState;
use crate::shard::hosted::subscribers::Subscribers;
use crate::shard::hosted::tails::Tail;
use crate::shard::metrics::Meter;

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
    pub(crate) copies: CopyLock,
    residence: Cell<Residence>,
    /// Notified when storage has carried out its effects, and when a job ends. Other changes of `state` need a job.
    pub progress: Condition,
    /// The tails of the segments that are not sealed, oldest first.
    tails: RefCell<VecDeque<Tail>>,
    pool: Arc<ChunkPool>,
    /// The remaining passes of upkeep for which it counts as having readers.
    reader_passes: Cell<u16>,
    /// True if it is queued for the next pump of the shard.
    pub dirty: Cell<bool>,
    /// True once its directory exists.
    pub has_directory: Cell<bool>,
    /// The bytes that are only in memory, as last reported to the shard.
    pub unwritten_bytes: Cell<u64>,
    /// The index of the data directory for which those bytes count.
    pub(crate) unwritten_directory: Cell<usize>,
    /// The lap of the journal that has its last entry.
    pub(crate) lap: Cell<Lap>,
    pub(crate) name_hash: NameHash,
    /// The time of the last append.
    pub last_append: Cell<MonoMs>,
    /// The bytes that were appended since the last upkeep.
    pub new_bytes: Cell<usize>,
    pub epoch_file: Cell<EpochFile>,
    /// True if the recovery point is queued for writing.
    pub point_moved: Cell<bool>,
    /// True while a write-back of its pages is queued or running.
    pub(crate) awaits_write_back: Cell<bool>,
    buffered: RefCell<Option<buffered::BufferedCharge>>,
    /// True while a job appends to the index files of the active segment.
    pub(crate) is_appending_index: Cell<bool>,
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
    pub compaction: Cell<Compaction>,
    pub damages: Damages,
    pub(crate) suspects: Suspects,
    /// The progress of the scrub, and the count of [replacements](Self::replacements) at which its place was valid.
    scrub: Cell<(Progress, u32)>,
    /// The same for the ranges that consumers may get from files.
    verified: RefCell<(Verified, u32)>,
    /// Held while a range is verified, so that its other readers wait for the result.
    pub(crate) verifying: tokio::sync::Mutex<()>,
    pub health: Health,
    pub meter: Meter,
    pub(crate) load: Load,
    /// The timestamp of the first record in the last batch. It shows how long that has lingered in its client.
    pub(crate) batch_began: Cell<TimestampMs>,
    pub(crate) tenure: Cell<Tenure>,
    subscribers: Subscribers,
    /// The deleted segments whose files still have their names, oldest first.
    pub(crate) to_delete: RefCell<Vec<Offset>>,
    /// Held while such files are renamed.
    pub(crate) deleting: tokio::sync::Mutex<()>,
    /// Its directory may have segments that a truncation has kept.
    pub may_have_removed: Cell<bool>,
    /// It was removed without proof of a deletion, so its directory is set aside.
    pub(crate) is_stray: Cell<bool>,
    /// It was removed while its directory still belonged to an earlier, stray replica. It was offline, and has no files.
    pub(crate) is_behind_stray: Cell<bool>,
    pub(crate) remote: RemoteState,
}

/// Whether jobs and I/O may use a partition's directory.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Residence {
    #[default]
    InPlace,
    /// The files are changing their place at this moment.
    Changing,
    /// The directory has been given up: its name may be another topic's by now.
    Left,
}

/// Whether a partition belongs to this shard.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Tenure {
    #[default]
    Own,
    /// It is held still for a handover.
    Offered,
    /// Another shard has the replica, and this is only its closed predecessor.
    HandedOver,
}

/// The state of the file with a partition's leader epochs.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub enum EpochFile {
    #[default]
    Current,
    Stale,
    /// It is stale, and waits for its write.
    Queued,
}

#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub enum Compaction {
    #[default]
    Idle,
    /// As in Kafka, retention leaves the log alone. A compaction that loses a segment has to begin again, so a long one
    /// would never end.
    Running,
    /// A segment is damaged.
    Uncleanable,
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

/// The time by which retention judges the local segments of a replica.
pub(crate) fn retention_time(state: &Partition) -> Now {
    clock::for_expiry(state.log().local_retention_ms().unwrap_or(0))
}

/// A job that changes files in a partition's directory by their names. The directory stays until it has ended.
pub struct FileJob(Rc<Hosted>);

impl FileJob {
    pub(crate) fn hosted(&self) -> &Rc<Hosted> {
        &self.0
    }
}

impl Drop for FileJob {
    fn drop(&mut self) {
        self.0.jobs.set(self.0.jobs.get() - 1);
        self.0.progress.notify();
    }
}

impl Hosted {
    /// Hosts a replica. `tail_page` is the partial last page of its active segment.
    pub fn new(
        id: TopicPartition,
        topic: Arc<Topic>,
        log_dir: &Arc<LogDir>,
        state: Partition,
        pool: &Arc<ChunkPool>,
        tail_page: &[u8],
    ) -> Rc<Hosted> {
        let tail = Tail::resume(pool, &state.log().active().segment, tail_page);
        Hosted::with_tails(id, topic, log_dir, state, pool, VecDeque::from([tail]))
    }

    fn with_tails(
        id: TopicPartition,
        topic: Arc<Topic>,
        log_dir: &Arc<LogDir>,
        mut state: Partition,
        pool: &Arc<ChunkPool>,
        tails: VecDeque<Tail>,
    ) -> Rc<Hosted> {
        state.set_write_bytes_max(WRITE_BYTES_MAX);
        let active = state.log().active().segment;
        Rc::new(Hosted {
            id,
            place: RefCell::new(Place::new(log_dir, &topic, id.partition)),
            name_hash: NameHash::of(&topic.name),
            moving: RefCell::default(),
            copies: CopyLock::default(),
            residence: Cell::default(),
            progress: Condition::default(),
            topic: RefCell::new(topic),
            state: RefCell::new(state),
            tails: RefCell::new(tails),
            pool: pool.clone(),
            reader_passes: Cell::default(),
            dirty: Cell::new(false),
            has_directory: Cell::new(active.size_bytes > 0),
            unwritten_bytes: Cell::default(),
            unwritten_directory: Cell::default(),
            lap: Cell::default(),
            last_append: Cell::default(),
            epoch_file: Cell::default(),
            point_moved: Cell::default(),
            awaits_write_back: Cell::default(),
            buffered: RefCell::default(),
            is_appending_index: Cell::default(),
            closed_at: Cell::default(),
            jobs: Cell::default(),
            changes: Cell::default(),
            fresh: RefCell::default(),
            compacted: Cell::default(),
            new_bytes: Cell::default(),
            compaction: Cell::default(),
            damages: Damages::default(),
            scrub: Cell::default(),
            verified: RefCell::default(),
            verifying: Default::default(),
            suspects: Suspects::default(),
            health: Health::default(),
            meter: Meter::default(),
            load: Load::default(),
            batch_began: Cell::new(TimestampMs(-1)),
            tenure: Cell::default(),
            subscribers: Subscribers::default(),
            to_delete: RefCell::default(),
            deleting: Default::default(),
            may_have_removed: Cell::default(),
            is_stray: Cell::default(),
            is_behind_stray: Cell::default(),
            remote: RemoteState::default(),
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

    /// The same, if the file lacks some of it.
    pub fn unwritten_epochs(&self) -> Option<String> {
        (self.epoch_file.get() != EpochFile::Current).then(|| self.epochs_text())
    }

    /// The newest segment, and the end of the log.
    pub fn end(&self) -> (Offset, Offset) {
        let state = self.state.borrow();
        let log = state.log();
        (log.active().segment.base_offset, log.log_end_offset())
    }

    /// True if nothing has changed since the last shutdown, which has completed all files.
    pub fn is_as_closed(&self) -> bool {
        let is_changed = self.epoch_file.get() != EpochFile::Current || self.changes() > 0;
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
            recovery_point: state.writes().durable_offset(),
            high_watermark: state.high_watermark(),
            log_start: (first < Some(start) || log.tier().is_some()).then_some(start),
        }
    }

    /// The data directory with its files. It may be another one after a wait.
    pub fn log_dir(&self) -> Arc<LogDir> {
        self.place.borrow().log_dir.clone()
    }

    /// The same without touching a reference count that all cores share. Do not keep this while you wait.
    pub(crate) fn borrow_log_dir(&self) -> Ref<'_, Arc<LogDir>> {
        Ref::map(self.place.borrow(), |place| &place.log_dir)
    }

    /// The directory of its files. Do not keep this while you wait.
    pub fn directory(&self) -> Ref<'_, Path> {
        Ref::map(self.place.borrow(), |place| &*place.directory)
    }

    /// True if the partition was removed or is offline. Its files must not be used any more.
    pub fn is_closed(&self) -> bool {
        self.state.borrow().unavailable().is_some()
    }

    /// Begins a job that changes files in the directory. `None` once the partition has left the directory, and while
    /// it changes its place.
    pub fn begin_job(self: &Rc<Self>) -> Option<FileJob> {
        if !self.is_in_place() {
            return None;
        }
        self.jobs.set(self.jobs.get() + 1);
        Some(FileJob(self.clone()))
    }

    /// Waits before the index files are completed, because a late append would cut them short.
    pub(crate) async fn await_index_append(&self) {
        self.progress.until(|| !self.is_appending_index.get()).await;
    }

    /// Begins such a job as soon as the partition does not change its place. `None` once it has left its directory.
    pub fn job(self: &Rc<Self>) -> impl Future<Output = Option<FileJob>> + use<> {
        let (hosted, job) = (self.clone(), self.begin_job());
        async move {
            if job.is_some() {
                return job;
            }
            let has_place = || hosted.residence.get() != Residence::Changing;
            hosted.progress.until(has_place).await;
            hosted.begin_job()
        }
    }

    /// Keeps all jobs and all I/O from beginning, unless a job runs. Returns false in that case.
    pub fn begin_change_of_place(&self) -> bool {
        let may_begin = self.jobs.get() == 0 && self.residence.get() != Residence::Left;
        if may_begin {
            self.residence.set(Residence::Changing);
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
        self.residence.set(Residence::InPlace);
        self.state.borrow_mut().resume(effects);
    }

    /// True while such a job runs.
    pub fn has_jobs(&self) -> bool {
        self.jobs.get() > 0
    }

    /// Leaves the directory for good, as soon as no job or I/O changes files in it.
    pub async fn leave_directory(&self) {
        self.progress.until(|| self.is_directory_idle()).await;
        self.residence.set(Residence::Left);
    }

    /// True if no job, move or I/O changes files in the directory.
    pub(crate) fn is_directory_idle(&self) -> bool {
        let is_idle = self.jobs.get() == 0 && self.residence.get() != Residence::Changing;
        is_idle && self.state.borrow().is_settled()
    }

    /// Fails once the partition has left its directory. A file that was opened there by name may then belong to another
    /// topic.
    pub fn check_directory(&self) -> io::Result<()> {
        if self.residence.get() == Residence::Left {
            return Err(io::Error::new(
                io::ErrorKind::NotFound,
                "the partition was deleted",
            ));
        }
        Ok(())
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

    /// True while segments that have left the log would return after a crash.
    pub(crate) fn is_deleting(&self) -> bool {
        !self.to_delete.borrow().is_empty() || self.deleting.try_lock().is_err()
    }

    /// True if there are such segments, but no task is renaming them.
    pub(crate) fn has_failed_deletions(&self) -> bool {
        !self.to_delete.borrow().is_empty() && self.deleting.try_lock().is_ok() && !self.is_closed()
    }

    /// Local segments are gone, while their records stay in the log. Reads that have begun must look for them again.
    pub(crate) fn note_moved_to_remote(&self) {
        self.remote.moved.update(|it| it + 1);
        self.changes.set(self.changes.get() + 1);
    }

    /// False while it changes its shard or its data directory.
    pub(crate) fn is_in_place(&self) -> bool {
        self.residence.get() == Residence::InPlace
    }

    pub(crate) fn scrub_progress(&self) -> Progress {
        let (mut progress, replacements) = self.scrub.get();
        if let Some(pass) = &mut progress.pass
            && replacements != self.replacements()
        {
            pass.is_position_stale = true;
        }
        progress
    }

    pub(crate) fn set_scrub_progress(&self, progress: Progress) {
        self.scrub.set((progress, self.replacements()));
    }

    /// The verified ranges of the present files. Do not keep this while you wait.
    pub(crate) fn verified(&self) -> RefMut<'_, Verified> {
        let mut verified = self.verified.borrow_mut();
        if verified.1 != self.replacements() {
            *verified = (Verified::default(), self.replacements());
        }
        RefMut::map(verified, |it| &mut it.0)
    }

    /// A number that changes when segments are replaced. A search that ran during a change may be wrong: repeat it.
    pub fn changes(&self) -> u32 {
        self.changes.get()
    }

    /// The same for a copy of its files, which minds no deleted segment.
    pub(crate) fn replacements(&self) -> u32 {
        self.changes() - self.remote.moved.get()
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

    /// The error for a request if the files could not be read.
    pub fn read_failed(&self, error: &io::Error) -> ErrorCode {
        let ended = self.state.borrow().refusal();
        ended.unwrap_or_else(|| {
            tracing::error!(
                target: "ringlog::shard::partitions::hosted",
                partition = %self.name(), %error,
                "cannot read the log: the request was answered with KAFKA_STORAGE_ERROR"
            );
            ErrorCode::KafkaStorageError
        })
    }

    /// The file of a compacted segment that does not have its name yet.
    pub fn fresh_file(&self, segment: Offset) -> Option<Arc<SegmentFile>> {
        let fresh = self.fresh.borrow();
        fresh
            .as_ref()
            .filter(|it| it.0 == segment)
            .map(|it| it.1.clone())
    }

    /// Notes, and writes down, the end of its last compaction.
    pub async fn note_compacted(&self, end: Offset) -> io::Result<()> {
        self.compacted.set(Some(end));
        let (log_dir, topic) = (self.log_dir(), self.topic.borrow().name.clone());
        let partition = self.id.partition;
        blocking::run(move || log_dir.checkpoints.note_compacted(&topic, partition, end)).await
    }

    /// A copy of a whole compacted log continues after a pause of this length, so its leader keeps deletions for it that long.
    pub(crate) fn copy_pause_ms_max(&self) -> i64 {
        let retention_ms = self.topic.borrow().config.delete_retention_ms;
        retention_ms.max(self.state.borrow().log().config().replica_lag_ms_max)
    }

    pub fn is_compacting(&self) -> bool {
        self.compaction.get() == Compaction::Running
    }

    /// Records that may have stopped its compaction are repaired or gone.
    pub fn compact_again(&self) {
        if !self.is_compacting() && !has(Defect::RepairedStaysUncleanable) {
            self.compaction.set(Compaction::Idle);
        }
    }
}
