//! How far the readers of stored batches decompress them.
//!
//! They must read whatever was accepted, but a batch that was stored without a check must not take more memory than the
//! operator has allowed. Memory belongs to the process, so this bound does, too.

use std::sync::atomic::{AtomicUsize, Ordering};

use crate::limits::INFLATED_BATCH_BYTES_MAX;

static INFLATED_BYTES_MAX: AtomicUsize = AtomicUsize::new(INFLATED_BATCH_BYTES_MAX);

/// The highest value of `ringlog.batch.decompressed.max.bytes` since the start, and at least its default.
pub(super) fn stored_bytes_max() -> usize {
    INFLATED_BYTES_MAX.load(Ordering::Relaxed)
}

/// Notes a value of that setting.
pub fn allow_stored_bytes(bytes: usize) {
    INFLATED_BYTES_MAX.fetch_max(bytes, Ordering::Relaxed);
}
