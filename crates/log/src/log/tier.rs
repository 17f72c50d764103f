//! A log whose oldest records are only in remote storage (KIP-405). It has two starts: the log start offset, and its first segment.

use super::{EpochEntry, LeaderEpochs, Log, Producers};
use crate::base::Offset;

/// The settings of a topic with `remote.storage.enable`. `None` means no limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Tier {
    /// False with `remote.log.copy.disable`. The topic's whole retention then applies to local segments.
    pub copies: bool,
    pub local_retention_ms: Option<i64>,
    pub local_retention_bytes: Option<u64>,
    /// A closed segment is copied once it has this age, or once this many bytes follow it.
    pub copy_lag_ms: Option<i64>,
    pub copy_lag_bytes: Option<u64>,
}

/// What the records in remote storage leave to a follower that begins after them.
#[derive(Clone, Debug)]
pub struct Inheritance {
    pub log_start: Offset,
    pub epochs: LeaderEpochs,
    pub producers: Producers,
}

#[doc(hidden)]
impl Log {
    #[inline]
    pub fn tier(&self) -> Option<&Tier> {
        self.tier.as_ref()
    }

    /// Returns true if the log start has moved, because the remote records no longer count.
    pub(crate) fn set_tier(&mut self, tier: Option<Tier>) -> bool {
        self.tier = tier;
        if tier.is_some() {
            // After a restore of old metadata, the topic may have remote records. Nobody has asked to delete them.
            if let Some(stored) = self.stored_start.take() {
                self.log_start_offset = self.log_start_offset.min(stored);
            }
            return false;
        }
        self.copied_end = Offset::ZERO;
        self.raise_start(self.first_base())
    }

    /// The first offset that may be read from this node's disk.
    pub fn local_start(&self) -> Offset {
        self.log_start_offset.max(self.first_base())
    }

    /// False if all segments on this node's disk are empty.
    pub fn has_local_records(&self) -> bool {
        self.first_base() < self.log_end_offset
    }

    /// True if the offset is part of the log, but only remote storage has it.
    pub fn is_remote(&self, offset: Offset) -> bool {
        (self.log_start_offset..self.first_base()).contains(&offset)
    }

    /// True if recovery has found signs of records that only remote storage has.
    pub fn had_remote_records(&self) -> bool {
        self.had_remote_records
    }

    /// Remote storage has verified copies of the local records below this offset.
    pub fn copied_end(&self) -> Offset {
        self.copied_end.max(self.local_start())
    }

    pub(crate) fn set_copied_end(&mut self, end: Offset) {
        if self.tier.is_some() {
            self.copied_end = end;
        }
    }

    /// The end of the oldest local segment, if retention waits for a check of its copy.
    pub fn next_due_end(&self) -> Option<Offset> {
        self.base_after(0).filter(|end| *end <= self.due_end)
    }

    /// Completes the history with epochs that began before it.
    pub(crate) fn prepend_epochs(&mut self, earlier: &[EpochEntry]) {
        self.epochs = LeaderEpochs::from_entries([earlier, self.epochs.entries()].concat());
        self.epochs.truncate_from_start(self.log_start_offset);
    }

    /// True for an empty log that knows nothing of the records before it.
    pub fn is_rootless(&self) -> bool {
        let before = self.first_base().plus(-1);
        !self.has_local_records() && self.epochs.epoch_for(before).is_none()
    }

    /// The log has just begun anew, at the end of a remote segment.
    pub(crate) fn inherit(&mut self, inheritance: Inheritance) {
        if self.tier.is_some() {
            self.log_start_offset = inheritance.log_start;
        }
        self.epochs = inheritance.epochs;
        self.epochs.truncate_from_start(self.log_start_offset);
        self.producers = inheritance.producers;
    }
}
