//! Returns the disk space of large journals when records need it. With 32 shards, journals can take a tenth of a 20 GB disk.

use std::sync::atomic::Ordering::Relaxed;

use super::Journal;
use crate::io::volume::Volume;
use crate::limits::{JOURNAL_FREE_BYTES_MIN, JOURNALS_KEPT_BYTES_MIN, JOURNALS_KEPT_DISK_DIVISOR};
use crate::node::log_dirs::LogDir;
use crate::shard::storage::Storage;

/// Tells all shards whether to remove their journals from this data directory. Idle shards do not measure the disk themselves.
pub(in crate::shard::storage) fn note_volume(log_dir: &LogDir, volume: Volume) {
    let folder = &log_dir.journal_folder;
    let bytes = folder.bytes.load(Relaxed);
    let kept = (volume.total_bytes / JOURNALS_KEPT_DISK_DIVISOR).max(JOURNALS_KEPT_BYTES_MIN);
    let is_needed = volume.usable_bytes < JOURNAL_FREE_BYTES_MIN && bytes > kept;
    (folder.reclaimed_bytes).store(if is_needed { bytes } else { 0 }, Relaxed);
}

impl Storage {
    /// Suspends the journals whose space is needed. Call this once a second.
    pub(crate) fn reclaim_journals(&self) {
        self.journals
            .iter()
            .for_each(|it| it.suspend_if_reclaimed());
    }
}

impl Journal {
    fn suspend_if_reclaimed(&self) {
        let bytes = self.log_dir.journal_folder.reclaimed_bytes.load(Relaxed);
        if bytes == 0 || self.is_ending.get() || self.files.borrow().created == 0 {
            return;
        }
        tracing::warn!(
            target: "ringlog::shard::storage::journal", directory = %self.log_dir.path.display(),
            "the disk is nearly full, so the journal is removed: small appends are slower until you free or add space"
        );
        // The space that the journals return must not let them grow again.
        self.free_bytes_min.set(bytes + 2 * JOURNAL_FREE_BYTES_MIN);
        self.end();
        self.is_suspended.set(true);
    }
}
