//! Puts a compacted segment in the place of the segments that it was made of.

use crate::base::Offset;
use crate::log::transactions::AbortedTxn;
use crate::log::{Log, Segment, SparseIndex};

/// A compacted segment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Compacted {
    pub segment: Segment,
    pub index: SparseIndex,
    /// The aborted transactions that end in it, by the offset of their marker.
    pub aborted: Vec<AbortedTxn>,
    /// The segments that it replaces, oldest first. It has the base offset of the first one.
    pub replaces: Vec<Offset>,
    /// The base offset of the segment after it.
    pub end: Offset,
}

impl Log {
    /// Takes a compacted segment. False if the segments that it was made of are no longer part of the log.
    pub fn replace(&mut self, new: &Compacted) -> bool {
        let base = new.segment.base_offset;
        let from = self.closed.partition_point(|it| it.base_offset < base);
        let to = from + new.replaces.len();
        let old = self.closed.iter().map(|it| it.base_offset);
        let is_known = old
            .skip(from)
            .take(to - from)
            .eq(new.replaces.iter().copied());
        if is_known {
            self.closed.drain(from..to);
            self.closed.insert(from, new.segment);
            self.recent.evict_while(|batch| batch.base_offset < new.end);
        }
        is_known
    }
}
