//! Disk space that only `__remote_log_metadata` may use.
//!
//! A full disk drains by copying segments to remote storage, but each copy must first append a record to that topic. So each data
//! directory has a file that holds some space, and that shrinks when a partition of the topic finds the disk full.

use std::io;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use crate::io::blocking;
use crate::io::files::is_full;
use crate::io::fs::WriteFile;
use crate::io::spare_space::{self, SpareShare};
use crate::io::volume::volume_of;
use crate::limits::{REMOTE_RESERVE_BYTES, REMOTE_RESERVE_DISK_DIVISOR, REMOTE_RESERVE_STEP_BYTES};
use crate::log::files::META_PROPERTIES;
use crate::metadata::topic_name::REMOTE_LOG_METADATA;
use crate::shard::hosted::Hosted;

const RESERVE_FILE: &str = ".remote-storage-reserve";

/// Two shards that shrink the file together could make it longer again.
static SHRINKING: Mutex<()> = Mutex::new(());

/// Repeats an operation that needs about `bytes` of disk space, for as long as the reserve has some to give to this partition.
pub(super) async fn draw_on<T>(
    hosted: &Hosted,
    bytes: u64,
    operation: impl AsyncFn() -> io::Result<T>,
) -> io::Result<T> {
    loop {
        let result = operation().await;
        // A larger reservation is repeated with a smaller step.
        let is_needed = result.as_ref().is_err_and(is_full) && bytes <= REMOTE_RESERVE_STEP_BYTES;
        if !(is_needed && may_draw(hosted) && draw(hosted).await) {
            return result;
        }
    }
}

pub(super) fn may_draw(hosted: &Hosted) -> bool {
    *hosted.topic.borrow().name == *REMOTE_LOG_METADATA
}

/// Frees some space. btrfs frees the reserve only as a whole, so the spare space follows it. Returns false if nothing is left.
pub(super) async fn draw(hosted: &Hosted) -> bool {
    let data_dir = hosted.log_dir().path.clone();
    let free = move || {
        let has_freed = shrink(&data_dir.join(RESERVE_FILE)).unwrap_or(false);
        Ok(has_freed || spare_space::release(&data_dir, SpareShare::FirstHalf))
    };
    blocking::run(free).await.unwrap_or(false)
}

/// False if nothing is left.
fn shrink(file: &Path) -> io::Result<bool> {
    let _alone = SHRINKING.lock().unwrap_or_else(PoisonError::into_inner);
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
