//! Overwrites the records of earlier laps, so that deleted records do not stay on the disk.
//!
//! The journal does not track deletions, retention or compaction. Instead, no record stays for more than a few minutes. A busy journal
//! overwrites its files anyway, so zeros are needed only in a file that stays free, and after the end of a lap that was shorter than an
//! earlier one.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use super::Journal;
use super::files::{Files, Free, Residue};
use crate::base::MonoMs;
use crate::io::chunk::ChunkPool;
use crate::io::clock;
use crate::io::disk::DiskRing;
use crate::io::segment_file::SegmentFile;
use crate::limits::{JOURNAL_ERASE_DELAY_MS, JOURNAL_ERASE_STEP_BYTES, PAGE_BYTES};
use crate::shard::storage::Storage;

impl Files {
    pub(super) fn has_records(&self) -> bool {
        !self.used.is_empty() || self.free.iter().any(|it| it.residue.is_some())
    }

    /// Takes out a file that has been free for a while, with its residue.
    fn begin_erasure(&mut self, now: MonoMs) -> Option<(Free, Residue)> {
        let is_due = |it: &Residue| it.freed.plus_ms(JOURNAL_ERASE_DELAY_MS) <= now;
        let mut free = self.free.iter().enumerate();
        let (at, residue) = free.find_map(|(at, it)| Some((at, it.residue.filter(is_due)?)))?;
        self.is_erasing = true;
        Some((self.free.remove(at), residue))
    }
}

impl Journal {
    /// Erases the files that stay free. It stops for a checkpoint, because a truncation or a shutdown may be waiting for that.
    pub(super) async fn erase_free(&self, storage: &Storage, disk: &DiskRing) {
        let has_time = || !self.is_ending.get() && self.next_checkpoint().is_none();
        while has_time() {
            let due = self.files.borrow_mut().begin_erasure(clock::mono());
            let Some((mut free, residue)) = due else {
                return;
            };
            let blocks = PAGE_BYTES as u32..residue.end;
            match erase(disk, &free.file, &storage.pool, blocks, has_time).await {
                Ok(end) => free.residue = end.map(|end| Residue { end, ..residue }),
                Err(error) => self.fail(&error),
            }
            let is_unfinished = free.residue.is_some();
            {
                let mut files = self.files.borrow_mut();
                files.is_erasing = false;
                files.free.insert(0, free);
            }
            self.progress.notify();
            // Taking out the last free file can itself make a checkpoint due. Another attempt would stop too, without ever yielding.
            if is_unfinished {
                return;
            }
        }
    }
}

/// Writes zeros to whole pages, from the last one back, while it `has_time`. Returns the end of the rest, if there is one.
pub(super) async fn erase(
    disk: &DiskRing,
    file: &Arc<SegmentFile>,
    pool: &Arc<ChunkPool>,
    range: Range<u32>,
    has_time: impl Fn() -> bool,
) -> io::Result<Option<u32>> {
    let mut end = range.end;
    while end > range.start && has_time() {
        let len = JOURNAL_ERASE_STEP_BYTES.min(end - range.start);
        end -= len;
        disk.submit_write(file, pool.pages_of(&vec![0; len as usize]), end.into());
        disk.completion().await?;
    }
    // Otherwise the next durable block would have to wait for these pages.
    if end < range.end {
        disk.submit_fdatasync(file);
        disk.completion().await?;
    }
    Ok((end > range.start).then_some(end))
}
