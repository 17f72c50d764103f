//! The memory in which partitions without readers keep their written records.
//!
//! Each shard may use an equal part of one budget. The shards that need more claim it, and divide the whole budget among them.
//! This is a target: a shard frees memory only after its own writes, or when a partition becomes quiet.

#[cfg(all(test, not(feature = "sim")))]
mod tests;

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use crate::limits::{UNREAD_TAILS_BYTES_MAX, UNREAD_TAILS_CLAIM_SECONDS};
use crate::shard::memory::Memory;

pub(crate) struct UnreadTails {
    shared: Arc<Memory>,
    /// What this shard may use without a claim.
    equal_bytes: usize,
    /// The limit of this shard, however few others have a claim.
    shard_bytes_max: usize,
    claim_seconds_left: Cell<u8>,
}

impl UnreadTails {
    pub(super) fn new(shared: Arc<Memory>, shards: usize, shard_bytes_max: usize) -> UnreadTails {
        UnreadTails {
            shared,
            equal_bytes: (UNREAD_TAILS_BYTES_MAX / shards).min(shard_bytes_max),
            shard_bytes_max,
            claim_seconds_left: Cell::new(0),
        }
    }

    /// How much this shard may keep. If it holds more than an equal part, this makes or renews its claim.
    pub(super) fn target_bytes(&self, held_bytes: usize) -> usize {
        if held_bytes <= self.equal_bytes {
            return self.equal_bytes;
        }
        let claims = &self.shared.unread_tail_claims;
        if self.claim_seconds_left.replace(UNREAD_TAILS_CLAIM_SECONDS) == 0 {
            claims.fetch_add(1, Relaxed);
        }
        (UNREAD_TAILS_BYTES_MAX / claims.load(Relaxed)).min(self.shard_bytes_max)
    }

    /// Gives up a claim that was not renewed. Call this once a second.
    pub(crate) fn expire(&self) {
        let before = self.claim_seconds_left.get();
        self.claim_seconds_left.set(before.saturating_sub(1));
        if before == 1 {
            self.shared.unread_tail_claims.fetch_sub(1, Relaxed);
        }
    }
}
