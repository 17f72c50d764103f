//! Closes the active segment and opens the next one.

use super::Log;
use super::segments::{ActiveSegment, Segment};
use super::sparse_index::SparseIndex;
use super::transactions::AbortedTxn;
use crate::base::{Offset, TimestampMs};

/// A closed segment, with the contents of its missing files.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SealedSegment {
    /// The segment. Its log file must be truncated to its size.
    pub segment: Segment,
    /// The entries of its index files.
    pub index: SparseIndex,
    /// The producers' state at the segment's end, in the form of Kafka's `.snapshot` file.
    pub producer_snapshot: Vec<u8>,
    /// The offset in the snapshot's file name: the end of the log at that time.
    pub snapshot_offset: Offset,
    /// The aborted transactions whose markers are in the segment.
    pub aborted: Vec<AbortedTxn>,
    /// True if a producer in the snapshot has ended a transaction.
    pub has_markers: bool,
}

/// A closed segment, and the start of the next one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RollPlan {
    pub sealed: SealedSegment,
    /// The new segment's base offset.
    pub new_base: Offset,
}

impl Log {
    /// The active segment as if it were sealed now. A clean shutdown writes its index files from this.
    pub fn sealed_view(&self) -> SealedSegment {
        let mut index = self.active.index.clone();
        index.finish(self.active.segment.max_time_entry());
        SealedSegment {
            segment: self.active.segment,
            index,
            producer_snapshot: self.producers.encode_snapshot(),
            snapshot_offset: self.log_end_offset,
            aborted: Vec::new(),
            has_markers: self.producers.has_markers(),
        }
    }

    /// Closes the active segment and opens a new one at the end of the log.
    pub(crate) fn roll_to_new(&mut self, now: TimestampMs) -> RollPlan {
        let new_base = self.log_end_offset;
        let ended = std::mem::replace(&mut self.active, ActiveSegment::empty(new_base, now));
        let mut index = ended.index;
        index.finish(ended.segment.max_time_entry());
        self.closed.push_back(ended.segment);
        RollPlan {
            sealed: SealedSegment {
                segment: ended.segment,
                index,
                producer_snapshot: self.producers.encode_snapshot(),
                snapshot_offset: new_base,
                aborted: Vec::new(),
                has_markers: self.producers.has_markers(),
            },
            new_base,
        }
    }
}
