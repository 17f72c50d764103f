//! Carries out the effects of a shard's partitions. It owns their open files, the memory of their tails, the writes and the rounds
//! of syncs, and answers those who wait for them. It knows nothing of the cluster.
//!
//! | to see | look at |
//! | --- | --- |
//! | how effects become I/O | [`apply`], [`syncs`], [`truncation`] |
//! | how small appends become durable together | [`journal`] |
//! | who waits for them | [`acks`], [`watchers`] |
//! | a partition's first and last files | [`founding`], [`removal`], [`stray`] |
//! | the small files beside a log | [`epochs`], [`recovery_points`] |
//! | which writes continue on a full disk | [`spare`], [`remote_reserve`] |
//! | how reads continue on a full disk | [`journaled_tail`] |
//! | how damage is found | [`checks`], [`txn_indexes`] |

pub(crate) mod acks;
pub(crate) mod active_index;
pub(crate) mod apply;
pub(crate) mod checks;
mod epochs;
pub(crate) mod files;
mod founding;
pub(super) mod journal;
pub(crate) mod journaled_tail;
pub(crate) mod open_files;
pub(crate) mod producers;
mod queue;
mod recovery_points;
pub(crate) mod remote_reserve;
pub(crate) mod removal;
pub(crate) mod reservations;
mod spare;
pub(crate) mod stray;
mod syncs;
mod truncation;
pub(crate) mod txn_indexes;
mod unread_tails;
mod unwritten;
pub(crate) mod watchers;
pub(crate) mod write_backs;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::{Offset, TopicPartition};
use crate::io::chunk::ChunkPool;
use crate::io::disk::DiskRing;
use crate::io::segment_file::SegmentFile;
use crate::io::timer::TaskBell;
use crate::limits::{DISK_RING_ENTRIES, JOURNAL_FILE_BYTES};
use crate::node::log_dirs::{LogDir, LogDirs};
use crate::partition::Effects;
use crate::shard::buffers::Buffers;
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::metrics::Metrics;
use crate::shard::start::ShardStart;

pub struct Storage {
    metrics: Metrics,
    log_dirs: Arc<LogDirs>,
    /// The partitions with I/O to start.
    dirty: RefCell<Vec<Rc<Hosted>>>,
    dirty_bell: TaskBell,
    /// Empty lists that each pump reuses.
    pump_buffers: Cell<(Vec<Rc<Hosted>>, Effects)>,
    pub files: open_files::OpenFiles,
    /// The memory of tails.
    pub pool: Arc<ChunkPool>,
    pub(crate) unread_tails: unread_tails::UnreadTails,
    disk: DiskRing,
    pub(crate) queue: queue::DiskQueue,
    disk_ops: apply::DiskOps,
    syncs: syncs::SyncRounds,
    write_backs: write_backs::WriteBacks,
    /// One for each data directory, so that none has to wait for another disk.
    founding: Vec<Rc<founding::Founding>>,
    journals: Vec<Rc<journal::Journal>>,
    pub leaving: removal::Leaving,
    epoch_files: epochs::EpochFiles,
    recovery_points: recovery_points::RecoveryPoints,
    pub(crate) reservations: reservations::Reservations,
    unwritten: unwritten::Unwritten,
    pub(crate) buffers: Buffers,
    pub acks: acks::WaitingProduces,
    pub watchers: watchers::Watchers,
    /// The replicas with a full disk or damaged records, until replication takes them.
    pub unfit: RefCell<BTreeMap<TopicPartition, Rc<Hosted>>>,
    pub unfit_bell: TaskBell,
}

impl Storage {
    pub fn new(start: &ShardStart, metrics: Metrics) -> Rc<Storage> {
        let journals = start
            .log_dirs
            .iter()
            .map(|it| journal::Journal::new(start, it));
        let journals: Vec<_> = journals.collect();
        let journal_files = journal::Journal::files_max(start) * journals.len();
        let journal_bytes = journal_files as u64 * u64::from(JOURNAL_FILE_BYTES);
        let buffers = Buffers::of_shard(start.shards);
        let unwritten =
            unwritten::Unwritten::new(buffers.abandoned_bytes, journal_bytes, journals.len());
        Rc::new(Storage {
            metrics,
            log_dirs: start.log_dirs.clone(),
            dirty: RefCell::default(),
            dirty_bell: TaskBell::default(),
            pump_buffers: Cell::default(),
            files: open_files::OpenFiles::new(start.descriptors.segment_files - journal_files),
            pool: ChunkPool::new(buffers.tail_pool_bytes),
            unread_tails: unread_tails::UnreadTails::new(
                start.memory.clone(),
                start.shards,
                buffers.unread_tail_bytes,
            ),
            disk: DiskRing::new(DISK_RING_ENTRIES),
            queue: queue::DiskQueue::new(journals.len()),
            disk_ops: Default::default(),
            syncs: Default::default(),
            write_backs: write_backs::WriteBacks::of_this_shard(start.shards),
            founding: start
                .log_dirs
                .iter()
                .map(|it| founding::Founding::of(start, it))
                .collect(),
            journals,
            leaving: Default::default(),
            epoch_files: Default::default(),
            recovery_points: Default::default(),
            reservations: reservations::Reservations::new(start.shards),
            unwritten,
            buffers,
            acks: Default::default(),
            watchers: Default::default(),
            unfit: RefCell::default(),
            unfit_bell: TaskBell::default(),
        })
    }

    /// Starts the tasks for I/O. They run until the shard ends.
    pub fn start(self: &Rc<Self>) {
        spawn(self.clone().pump_when_dirty());
        spawn(self.clone().run_sync_rounds());
        spawn(self.clone().run_epoch_writes());
        spawn(self.clone().run_recovery_point_rounds());
        for founding in &self.founding {
            spawn(founding.clone().run_rounds());
        }
        for journal in &self.journals {
            journal.start(self);
            spawn(removal::remove_leftovers(journal.log_dir.clone()));
        }
        spawn(self.clone().complete_disk_ops());
    }

    /// Marks a partition with I/O to start. The I/O of all marked partitions starts together, after the tasks that are
    /// ready now.
    pub fn mark_dirty(&self, hosted: &Rc<Hosted>) {
        if !hosted.dirty.replace(true) {
            self.dirty.borrow_mut().push(hosted.clone());
            self.dirty_bell.ring();
        }
    }

    /// The disk is full or has damaged records of a partition. If other replicas can do without this one, it steps aside.
    pub fn note_unfit(&self, hosted: &Rc<Hosted>) {
        self.unfit.borrow_mut().insert(hosted.id, hosted.clone());
        self.unfit_bell.ring();
    }

    /// Counts the bytes that a partition has only in memory. A closed partition without I/O has none.
    pub fn count_unwritten(&self, hosted: &Hosted) {
        let unwritten = || hosted.state.borrow().writes().unwritten_bytes();
        let now = if hosted.has_ended() { 0 } else { unwritten() };
        let before = hosted.unwritten_bytes.replace(now);
        if before == 0 && now > 0 && self.journals.len() > 1 {
            hosted
                .unwritten_directory
                .set(self.directory_index(&hosted.borrow_log_dir()));
        }
        self.unwritten
            .count(hosted.unwritten_directory.get(), before, now);
    }

    fn directory_index(&self, log_dir: &Arc<LogDir>) -> usize {
        let index = self
            .journals
            .iter()
            .position(|it| Arc::ptr_eq(&it.log_dir, log_dir));
        index.expect("each data directory has its journal")
    }

    /// True if too many bytes are only in memory. The partition's next batch then waits until more is written.
    pub fn is_behind(&self, hosted: &Hosted) -> bool {
        let shards = self.metrics.of_all_shards();
        let in_flight = || shards.iter().map(|it| it.in_flight_bytes.get()).sum();
        let directory = || self.directory_index(&hosted.log_dir());
        self.unwritten
            .is_behind(hosted.unwritten_bytes.get(), directory, in_flight)
    }

    /// Returns a segment's file. If it is not open, a blocking thread opens it.
    pub async fn file(&self, hosted: &Hosted, segment: Offset) -> io::Result<Arc<SegmentFile>> {
        let key = (hosted.id, segment);
        loop {
            if let Some(file) = hosted.fresh_file(segment) {
                return Ok(file);
            }
            let changes = hosted.changes();
            let directory = hosted.directory().to_owned();
            let file = self.files.open(key, &directory).await;
            if let Err(left) = hosted.check_directory() {
                self.files.forget(key);
                return Err(left);
            }
            if hosted.changes() == changes {
                return file;
            }
            self.files.forget(key); // It may be the file from before the change.
        }
    }
}
