//! Disk space that only `__remote_log_metadata` may use.
//!
//! A full disk drains by copying segments to remote storage, but each copy must first append a record to that topic. So each data
//! directory has a file that holds some space, and that shrinks when a partition of the topic finds the disk full.

use std::io;
use std::path::Path;
use std::sync::Mutex;

use crate::base::lock;
use crate::io::fs::WriteFile;
use crate::io::volume::volume_of;
use crate::limits::{REMOTE_RESERVE_BYTES, REMOTE_RESERVE_DISK_DIVISOR, REMOTE_RESERVE_STEP_BYTES};
use crate::log::files::META_PROPERTIES;

const RESERVE_FILE: &str = ".remote-storage-reserve";

/// Two shards that shrink the file together could make it longer again.
static SHRINKING: Mutex<()> = Mutex::new(());

/// Frees one step. Returns false if nothing is left. This blocks.
pub(super) fn release(data_dir: &Path) -> bool {
    shrink(&data_dir.join(RESERVE_FILE)).unwrap_or(false)
}

fn shrink(file: &Path) -> io::Result<bool> {
    let _alone = lock(&SHRINKING);
    let len = file.metadata()?.len();
    let file = WriteFile::open(file)?;
    file.set_len(len.saturating_sub(REMOTE_RESERVE_STEP_BYTES))?;
    // A file system with a journal hands out freed blocks only after a commit.
    file.sync_all()?;
    Ok(len > 0)
}

/// Creates or refills the reserve of a data directory, unless its disk is nearly full. This blocks.
pub(crate) fn refill(data_dir: &Path) -> io::Result<()> {
    let file = data_dir.join(RESERVE_FILE);
    let volume = volume_of(data_dir)?;
    let share = volume.total_bytes / REMOTE_RESERVE_DISK_DIVISOR;
    let wanted = std::cmp::min(REMOTE_RESERVE_BYTES, share);
    let len = file.metadata().map_or(0, |it| it.len());
    let is_mounted = data_dir.join(META_PROPERTIES).exists();
    if len >= wanted || volume.usable_bytes < 2 * wanted || !is_mounted {
        return Ok(());
    }
    WriteFile::open(&file)?.allocate(0, wanted)
}
