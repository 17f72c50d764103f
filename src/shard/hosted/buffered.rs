//! Counts a partition's unsynced bytes in the page cache towards the limit of its data directory.

#[cfg(all(test, not(feature = "sim")))]
mod tests;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use crate::limits::WRITE_BACK_BYTES_MIN;
use crate::node::log_dirs::LogDir;
use crate::shard::hosted::Hosted;

/// Bytes that count until this is dropped.
pub(super) struct BufferedCharge {
    log_dir: Arc<LogDir>,
    bytes: u32,
}

impl Drop for BufferedCharge {
    fn drop(&mut self) {
        self.log_dir
            .buffered_bytes
            .fetch_sub(self.bytes.into(), Relaxed);
    }
}

impl Hosted {
    /// Updates the count in coarse steps, because all cores share it. Returns true if a sync would have many pages to write back.
    pub(crate) fn count_buffered(&self) -> bool {
        let exact = self.state.borrow().writes().buffered_bytes();
        let bytes = if self.is_closed() {
            0
        } else {
            exact - exact % WRITE_BACK_BYTES_MIN
        };
        let mut charge = self.buffered.borrow_mut();
        if bytes != charge.as_ref().map_or(0, |it| it.bytes) {
            let log_dir = self.log_dir();
            log_dir.buffered_bytes.fetch_add(bytes.into(), Relaxed);
            *charge = Some(BufferedCharge { log_dir, bytes });
        }
        bytes > 0
    }

    /// The count of its whole data directory.
    pub(crate) fn buffered_in_directory(&self) -> u64 {
        self.borrow_log_dir().buffered_bytes.load(Relaxed)
    }
}
