//! One replica of a partition: its [`Log`], its writes, its high watermark, and the requests that wait for it.
//!
//! This state machine does no I/O. An append gives the batch its offsets and parks the produce request.
//! [`Partition::pump`] returns the next writes, reservations, syncs and seals. Their completions advance the high
//! watermark, complete produce requests and wake fetches.
//!
//! Three offsets say how safe a record is:
//! - below **written**, records are in their segment or in the journal, and `acks=1` is answered;
//! - below **durable**, they are synced in one of the two, so a power cut cannot take them;
//! - below **committed**, the high watermark, all in-sync replicas have them. Then consumers read them, and `acks=all` is
//!   answered.
//!
//! [`replication`](crate::replication) decides what is committed. A single replica commits what is durable, or what is
//! written with `ringlog.durability=write`. So a consumer never reads a record that a power cut could still take. A fetch
//! that waits for more triggers a sync. A leader with followers always syncs, because consumers may wait at those.
//!
//! The driver copies an appended batch into its tail buffer before it calls `pump`.

mod aborts;
mod append;
mod compaction;
mod completion;
mod effects;
mod full_disks;
mod fuzz;
mod handover;
mod idle_producers;
mod journaling;
mod link_status;
mod linking;
mod maintenance;
mod offsets;
mod parked;
mod postponed;
mod replicate;
mod roles;
mod tier;
mod truncate;
mod waypoints;

use std::collections::VecDeque;
use std::sync::Arc;

pub use append::{Acks, AppendError, Appended};
pub use effects::{Effect, Effects, Seal, Truncate};
pub use fuzz::fuzz_partition;
#[doc(hidden)]
pub use link_status::{AbortedByPromotion, LinkedStatus};
#[doc(hidden)]
pub use linking::GapStep;
pub use offsets::{EpochCheck, Isolation, Offsets};
pub use postponed::Sender;

use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, MonoMs, Now, Offset};
use crate::log::evicted_aborts::EvictedAborts;
use crate::log::transactions::Transactions;
use crate::log::write_plan::WriteQueue;
use crate::log::{Durability, Log, LogConfig, SealedSegment, SegmentToDelete, SparseIndex};
use crate::protocol::ErrorCode;
use crate::replication::{Leader, Replicas};
use idle_producers::IdleMarks;
use parked::{ParkedAcks, Watchers};
use postponed::Postponed;
use roles::Role;
use truncate::Truncating;

/// One replica of one partition.
#[derive(Clone, Debug)]
pub struct Partition {
    log: Log,
    writes: WriteQueue,
    write_bytes_max: u64,
    /// The largest entry of the journal. 0 without one.
    entry_bytes_max: u32,
    leader_epoch: LeaderEpoch,
    leader_epoch_start: Offset,
    role: Role,
    /// False if remote storage may have records after the end of this log. See [`doubts_end`](Self::doubts_end).
    knows_end: bool,
    /// The partition's replicas on other nodes.
    replicas: Replicas,
    high_watermark: Offset,
    /// The high watermark before the last start, until the other replicas are known.
    earlier_high_watermark: Option<Offset>,
    /// The place of the high watermark: a segment, and a position in its file. `None` if a search has to find it.
    high_watermark_place: Option<(Offset, u32)>,
    transactions: Transactions,
    evicted_aborts: EvictedAborts,
    idle_marks: IdleMarks,
    postponed: Postponed,
    wait_written: ParkedAcks,
    wait_committed: ParkedAcks,
    /// A follower waits here until its new records are safe.
    wait_safe: ParkedAcks,
    watchers: Watchers,
    /// The fetches of followers that wait for new records.
    waiting_followers: Watchers,
    /// Consumers wait for the next records without being among the watchers.
    is_awaited: bool,
    /// Rolled segments that are not sealed, oldest first: their indexes are in memory only.
    to_seal: VecDeque<Arc<SealedSegment>>,
    /// Segments that retention has deleted before their seal completed.
    doomed: Vec<SegmentToDelete>,
    /// The expired segment that the last retention pass had to keep, because it could not be finished on a full disk.
    expired: Option<Offset>,
    truncating: Option<Truncating>,
    /// A compacted segment whose files do not have their names yet, and its index.
    replacing: Option<(Offset, SparseIndex)>,
    last_flush: MonoMs,
    /// No I/O may begin, because the files are being moved.
    is_held: bool,
    has_durable_writes: bool,
    closed: Option<ErrorCode>,
    /// Set if a cluster link copies the partition, or once did.
    link: Option<Box<linking::Linked>>,
}

impl Partition {
    /// A new, empty replica, which is the leader in `leader_epoch`.
    pub fn new(now: Now, config: LogConfig, leader_epoch: LeaderEpoch) -> Self {
        let log = Log::new(now, config, Offset::ZERO);
        Self::recovered(now, log, leader_epoch, 0)
    }

    /// A replica from what recovery found: all of the log is durable, and `reserved` bytes of the active segment's file
    /// are allocated. The driver holds the active segment's last, partial page in its tail buffer. The replica leads, and
    /// it is the only one until [`set_replicas`](Self::set_replicas).
    pub fn recovered(now: Now, log: Log, leader_epoch: LeaderEpoch, reserved: u64) -> Self {
        let end = log.log_end_offset();
        let active = log.active().segment;
        let replicas = Replicas::default();
        let leader = Leader::new(now.mono, end, &replicas, roles::limits(log.config()));
        let mut partition = Partition {
            writes: WriteQueue::new(active.base_offset, active.size_bytes, end, reserved),
            knows_end: log.has_local_records(),
            log,
            write_bytes_max: u64::MAX,
            entry_bytes_max: 0,
            leader_epoch,
            leader_epoch_start: end,
            role: Role::Leader(leader),
            replicas,
            high_watermark: end,
            earlier_high_watermark: None,
            high_watermark_place: Some((active.base_offset, active.size_bytes)),
            transactions: Transactions::default(),
            evicted_aborts: EvictedAborts::default(),
            idle_marks: IdleMarks::default(),
            postponed: Postponed::default(),
            wait_written: ParkedAcks::default(),
            wait_committed: ParkedAcks::default(),
            wait_safe: ParkedAcks::default(),
            watchers: Watchers::default(),
            waiting_followers: Watchers::default(),
            is_awaited: false,
            to_seal: VecDeque::new(),
            doomed: Vec::new(),
            expired: None,
            truncating: None,
            replacing: None,
            last_flush: now.mono,
            is_held: false,
            has_durable_writes: false,
            closed: None,
            link: None,
        };
        partition.apply_config();
        partition
    }

    /// Takes the high watermark that was written down before the start.
    pub fn set_earlier_high_watermark(&mut self, offset: Offset) {
        self.earlier_high_watermark = Some(offset);
    }

    /// Takes the transactions that recovery found in the log.
    pub fn set_transactions(&mut self, transactions: Transactions) {
        self.transactions = transactions;
    }

    pub fn transactions(&self) -> &Transactions {
        &self.transactions
    }

    /// Limits the size of one write. By default it has no limit.
    pub fn set_write_bytes_max(&mut self, bytes: u64) {
        self.write_bytes_max = bytes;
    }

    /// Takes the topic's new settings.
    pub fn set_config(&mut self, config: LogConfig, out: &mut Effects) {
        let has_new_durability = config.durability != self.log.config().durability;
        self.log.set_config(config);
        self.apply_config();
        // Waiting requests may now need a sync, and so do the records that consumers could read without one.
        if has_new_durability || self.wait_committed.len() > 0 || self.has_readers() {
            self.make_readable();
        }
        self.progress(out); // With another durability, more may be readable.
    }

    fn apply_config(&mut self) {
        let config = self.log.config();
        self.writes
            .set_segment_size(config.segment_bytes, config.preallocate);
        self.writes
            .allow_buffered_writes(config.durability == Durability::Write);
        self.role.set_limits(roles::limits(config));
        self.admit_to_journal();
    }

    pub fn log(&self) -> &Log {
        &self.log
    }

    pub fn writes(&self) -> &WriteQueue {
        &self.writes
    }

    /// The error for all requests, if the partition is closed or offline.
    pub fn unavailable(&self) -> Option<ErrorCode> {
        let poisoned = self
            .writes
            .is_poisoned()
            .then_some(ErrorCode::KafkaStorageError);
        self.closed.or(poisoned)
    }

    /// The error for requests that only a leader answers.
    pub fn refusal(&self) -> Option<ErrorCode> {
        let serves = self.leads() && !self.doubts_end();
        let not_leader = (!serves).then_some(ErrorCode::NotLeaderOrFollower);
        self.unavailable().or(not_leader)
    }

    /// Forgets the exact positions of batches whose bytes have left memory; see [`Log::evict_recent`].
    pub fn evict_recent(&mut self, segment: Offset, below_position: u32) {
        self.log.evict_recent(segment, below_position);
        self.writes.evicted((segment, below_position));
    }

    /// The number of waiting produce requests.
    pub fn parked_acks(&self) -> usize {
        self.wait_written.len() + self.wait_committed.len() + self.wait_safe.len()
    }

    /// The number of waiting fetches.
    pub fn watchers(&self) -> usize {
        self.watchers.len() + self.waiting_followers.len()
    }

    /// Wakes `token` once the high watermark is beyond `offset` or the partition closes. Returns false if that is
    /// already so, or if too many wait: the caller must then check again itself. The driver has to call
    /// [`pump`](Self::pump) afterwards if [`has_unreadable`](Self::has_unreadable).
    pub fn watch(&mut self, token: u64, offset: Offset) -> bool {
        if self.unavailable().is_some() || self.high_watermark > offset {
            return false;
        }
        self.make_readable();
        self.watchers.watch(token, offset)
    }

    /// Says if consumers wait for the next records, whom the driver wakes itself. It has to call [`pump`](Self::pump) as
    /// after [`watch`](Self::watch).
    #[doc(hidden)]
    #[inline]
    pub fn set_awaited(&mut self, is_awaited: bool) {
        self.is_awaited = is_awaited;
        if is_awaited {
            self.make_readable();
        }
    }

    /// True if the log has records that consumers may not read yet.
    pub fn has_unreadable(&self) -> bool {
        self.high_watermark < self.log.log_end_offset()
    }

    /// The end of what a sync will make readable. Records do not count that wait for other replicas, or for space on a full disk.
    pub fn readable_soon(&self) -> Option<Offset> {
        let end = match self.writes.is_out_of_space() {
            true => self.writes.reserved_offset(),
            false => self.log.log_end_offset(),
        };
        let end = self.role.committed(end)?;
        (end > self.high_watermark && self.refusal().is_none()).then_some(end)
    }

    /// True if consumers may be waiting for the next records. Those of a follower never ask the leader.
    fn has_readers(&self) -> bool {
        self.is_awaited || self.watchers.len() > 0 || !self.replicas.others.is_empty()
    }

    /// A consumer waits for appended records. If they are only unreadable because they are not synced, this starts a
    /// sync.
    fn make_readable(&mut self) {
        if self.log.config().durability == Durability::Fsync {
            self.writes.want_sync(self.log.log_end_offset());
        }
    }

    /// The end of the records that are as durable as the topic requires for readers, and its place in the log.
    fn safe_end(&self) -> (Offset, (Offset, u32)) {
        match self.log.config().durability {
            Durability::Fsync if !has(Defect::ReadBeforeSync) => self.writes.durable_end(),
            _ => self.writes.kept(),
        }
    }

    /// Raises the high watermark to what is committed.
    fn commit(&mut self) {
        let (own_end, place) = self.safe_end();
        let Some(committed) = self.role.committed(own_end) else {
            return;
        };
        if committed > self.high_watermark {
            self.high_watermark = committed;
            self.high_watermark_place = match committed == own_end {
                true => Some(place),
                false => self.log.place_of(committed),
            };
        }
    }

    /// Removes a watcher. Returns false if it does not exist.
    pub fn unwatch(&mut self, token: u64) -> bool {
        self.watchers.unwatch(token) || self.waiting_followers.unwatch(token)
    }

    /// Asserts what must hold between events.
    pub fn invariants(&self) {
        self.log.invariants();
        self.writes.invariants();
        assert!(self.log.log_start_offset() <= self.high_watermark);
        assert!(self.high_watermark <= self.log.log_end_offset());
        let committed = self.role.committed(self.safe_end().0);
        // After a disk error, the high watermark stands still, whatever the role is.
        let is_raised = committed.is_none_or(|committed| committed <= self.high_watermark);
        assert!(is_raised || self.unavailable().is_some());
        assert!(self.high_watermark <= self.writes.kept().0);
        assert!(self.last_stable_offset() <= self.high_watermark);
        self.wait_written.invariants(self.writes.kept().0);
        self.wait_committed.invariants(self.high_watermark);
        self.wait_safe.invariants(self.safe_end().0);
        self.watchers.invariants(self.high_watermark);
        let end = self.log.log_end_offset();
        self.waiting_followers.invariants(end);
        if self.unavailable().is_some() {
            assert_eq!(self.parked_acks() + self.watchers(), 0);
        }
        assert!(
            self.doomed
                .iter()
                .all(|d| self.writes.is_unsealed(d.segment))
        );
    }
}

#[cfg(test)]
mod tests;
