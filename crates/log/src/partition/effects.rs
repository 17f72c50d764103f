//! The effects of a partition: the work that it requests from its driver.

use std::sync::Arc;

use crate::base::free_lists;
use crate::base::recycle::Lease;
use crate::log::write_plan::{ReserveOp, SealOp, SyncOp, WriteOp};
use crate::log::{Dating, SealedSegment, SegmentToDelete, Truncation};
use crate::protocol::ErrorCode;

/// One thing to do. The driver reports the end of an I/O operation to the `on_` function of the same name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Allocate space for a segment's file, and create the file if it is missing.
    Reserve(ReserveOp),
    /// Write a range of pages from the tail buffer.
    Write(WriteOp),
    /// Give the partition a place in the journal's next block.
    #[doc(hidden)]
    Journal,
    /// Fdatasync a segment's file.
    Sync(SyncOp),
    /// Finish a segment's files.
    Seal(Box<Seal>),
    /// Delete a segment's files after `file.delete.delay.ms`. Its completion is not reported.
    Delete(SegmentToDelete),
    /// Read the timestamps of a segment's records, because retention waits for them.
    #[doc(hidden)]
    Date(Box<Dating>),
    /// Remove the end of the log, from the files and from memory.
    Truncate(Box<Truncate>),
    /// Write the leader epoch checkpoint. Its completion is not reported.
    WriteEpochs,
    /// Answer a parked produce.
    Ack {
        token: u64,
        /// Ok if the requested acknowledgement is reached, else the error code of the answer.
        result: Result<(), ErrorCode>,
    },
    /// Wake a watcher: the high watermark has passed its offset, or the partition is closed.
    Wake { token: u64 },
}

/// A segment to finish.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Seal {
    pub op: SealOp,
    /// The contents of the files to write. The partition reads from it until they exist.
    pub sealed: Arc<SealedSegment>,
    /// The segment will be deleted at once. Only its producer snapshot is needed, if the disk has space for it.
    pub condemned: bool,
}

/// A truncation: the end of the log to remove.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Truncate {
    pub op: Truncation,
    /// True if committed records are removed, after an unclean election. Consumers may still be reading them, so their
    /// bytes must not change.
    pub is_committed: bool,
}

/// The effects of one event, in order. One buffer serves many events.
#[derive(Debug)]
pub struct Effects {
    list: Lease<Vec<Effect>>,
}

free_lists! {
    static EFFECTS: Vec<Effect>;
}

impl Default for Effects {
    #[inline]
    fn default() -> Effects {
        let list = Lease::new(&EFFECTS, Vec::new());
        Effects { list }
    }
}

impl Effects {
    pub fn new() -> Self {
        Self::default()
    }

    /// Takes the effects out, oldest first.
    #[inline]
    pub fn drain(&mut self) -> impl Iterator<Item = Effect> {
        self.list.drain(..)
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    /// The effects, oldest first.
    pub fn as_slice(&self) -> &[Effect] {
        &self.list
    }

    #[inline(always)]
    pub(super) fn push(&mut self, effect: Effect) {
        self.list.push(effect);
    }

    pub(super) fn ack(&mut self, token: u64, result: Result<(), ErrorCode>) {
        self.push(Effect::Ack { token, result });
    }
}
