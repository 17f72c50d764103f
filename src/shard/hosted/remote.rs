//! What a shard keeps about the remote segments of a replica. Nothing of it must survive a handover.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;

use crate::base::{LeaderEpoch, MonoMs, Offset};
use crate::tier::segment::SegmentId;

#[derive(Default)]
pub(crate) struct RemoteState {
    /// True once the catalog has all its segments. Before that, an offset without a segment is not out of range.
    pub is_known: Cell<bool>,
    /// True if the catalog was complete for the previous shard. All shards share it.
    pub inherits_sizes: Cell<bool>,
    /// True while the log start stays, although the catalog has no segment for it. The store may have one.
    pub doubts_start: Cell<bool>,
    /// Counts the local segments that were deleted.
    pub moved: Cell<u32>,
    /// Counts the rounds that have read the list of its segments.
    pub readings: Cell<u64>,
    /// The loads that have not ended, and the watches that wait for one.
    pub loads: Cell<usize>,
    pub watchers: RefCell<Vec<u64>>,
    /// True while its readers wait for the memory to copy records.
    pub lacks_memory: Cell<bool>,
    /// The readers that follow its records, the latest last.
    pub streaks: RefCell<VecDeque<Streak>>,
    pub round: Cell<Round>,
    pub is_troubled: Cell<bool>,
    /// True if the last verification has found a copy missing or damaged.
    pub has_lost_copy: Cell<bool>,
    /// The last upload if it has failed, and the [fingerprint](crate::tier::packer::Sources::fingerprint) of its contents.
    pub failed_upload: Cell<Option<(SegmentId, u64)>>,
    /// When the leader of this epoch next looks for objects without a record.
    pub next_sweep: Cell<Option<(LeaderEpoch, MonoMs)>>,
    /// The incomplete uploads without a record that it has reported, and when each may be deleted.
    pub reported_strays: RefCell<BTreeMap<SegmentId, MonoMs>>,
    /// True while its aborted transactions are known to include those that began in remote storage.
    pub knows_aborts: Cell<bool>,
    /// True while it loads the state with which it follows its leader.
    pub is_joining: Cell<bool>,
}

/// The reads of one reader in a row.
pub(crate) struct Streak {
    /// From the start of its last read to the end. A response that is full drops a read, which then comes again.
    pub last: RangeInclusive<Offset>,
    pub bytes: u64,
    pub window: (SegmentId, usize),
}

/// The state of the task that copies, verifies and deletes its segments.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Round {
    #[default]
    Idle,
    Running,
    /// It runs, and another one follows at once.
    Again,
}

impl RemoteState {
    /// True if the catalog gives the size of all its segments.
    pub(crate) fn has_sizes(&self) -> bool {
        self.is_known.get() || self.inherits_sizes.get()
    }

    /// True if a reader that has found nothing will hear of a change.
    pub(crate) fn is_loading(&self) -> bool {
        self.loads.get() > 0
            || self.lacks_memory.get()
            || !self.is_known.get()
            || !self.knows_aborts.get()
            || self.doubts_start.get()
    }
}
