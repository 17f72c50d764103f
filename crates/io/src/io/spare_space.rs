//! Spare disk space for the writes that a broker needs to start, to serve consumer groups and to delete records on a full disk.
//!
//! A data directory has a file without data, which shrinks when such a write fails. The functions that take a path block.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Mutex;

use super::files::{file_system_type, is_full};
use super::fs::WriteFile;
use super::volume::{Volume, volume_of};

use crate::base::lock;

/// The spare space of a data directory is this part of its disk, within these bounds. The largest size lets a replay rewrite the last
/// page of 10,000 segments.
const SPARE_DISK_DIVISOR: u64 = 256;
const SPARE_BYTES_MIN: u64 = 4 << 20;
const SPARE_BYTES_MAX: u64 = 64 << 20;

/// The spare space that is freed at a time. Producers take what the write leaves over. XFS allocates 128 KiB for a copy on write.
const SPARE_STEP_BYTES: u64 = 256 << 10;

const SPARE_FILE: &str = ".ringlog-spare-space";

/// The magic numbers of btrfs and XFS in statfs(2).
const COPY_ON_WRITE_FILE_SYSTEMS: [u32; 2] = [0x9123_683e, 0x5846_5342];
const EXT4: u32 = 0xef53;

/// With more free space, ext4 gets no spare space. ext4 overwrites files in place, so a start usually needs none.
const LOW_FREE_BYTES: u64 = 4 << 30;

/// Two threads that shrink the file together could make it longer again.
static SHRINKING: Mutex<()> = Mutex::new(());

/// How much of the spare space a write may use.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SpareShare {
    /// For writes that free space, or that a start needs.
    All,
    ThreeQuarters,
    FirstHalf,
    FirstQuarter,
}

/// Repeats an operation on a file of a data directory while it finds the disk full and spare space is left. The operation may sync
/// only what it writes again, because a repeated sync may succeed although the data is lost.
pub fn with_spare<T>(
    file: &Path,
    share: SpareShare,
    operation: impl Fn() -> io::Result<T>,
) -> io::Result<T> {
    loop {
        let result = operation();
        // The file is in the data directory, or in a partition's directory.
        let mut directories = file.ancestors().skip(1).take(2);
        if !result.as_ref().is_err_and(is_full) || !directories.any(|it| release(it, share)) {
            return result;
        }
    }
}

/// Frees one step of a data directory's spare space. Returns false if that is not possible.
pub fn release(data_dir: &Path, share: SpareShare) -> bool {
    shrink(&data_dir.join(SPARE_FILE), share).unwrap_or(false)
}

fn shrink(path: &Path, share: SpareShare) -> io::Result<bool> {
    let _alone = lock(&SHRINKING);
    let len = path.metadata()?.len();
    let kept_quarters = match share {
        SpareShare::All => 0,
        SpareShare::ThreeQuarters => 1,
        SpareShare::FirstHalf => 2,
        SpareShare::FirstQuarter => 3,
    };
    let kept = full_size(volume_of(path)?) / 4 * kept_quarters;
    if len <= kept {
        return Ok(false);
    }
    let file = WriteFile::open(path)?;
    file.set_len(len.saturating_sub(SPARE_STEP_BYTES))?;
    // Freed blocks become available with a commit.
    file.sync_all().map(|()| true)
}

/// Creates or refills the spare space of a data directory, unless its disk is nearly full.
pub fn refill(data_dir: &Path) -> io::Result<()> {
    #[cfg(feature = "sim")]
    if !super::fs::has_capacity() {
        return Ok(());
    }
    let (path, volume) = (data_dir.join(SPARE_FILE), volume_of(data_dir)?);
    let size = full_size(volume);
    let is_needed = match file_system_type(&File::open(data_dir)?)? {
        _ if cfg!(feature = "sim") => true,
        // A new file must not take much of the last free space.
        EXT4 => path.exists() || is_low(volume) && volume.usable_bytes >= 4 * size,
        other => COPY_ON_WRITE_FILE_SYSTEMS.contains(&other),
    };
    if !is_needed {
        return Ok(());
    }
    // A copy of the file may be sparse.
    let allocated = path.metadata().map_or(0, |it| match cfg!(feature = "sim") {
        true => it.len(),
        false => it.blocks() * 512,
    });
    if allocated >= size || volume.usable_bytes < 2 * (size - allocated) {
        return Ok(());
    }
    // btrfs frees only whole extents, so each step is allocated separately.
    let file = WriteFile::open(&path)?;
    (0..size / SPARE_STEP_BYTES)
        .try_for_each(|step| file.allocate(step * SPARE_STEP_BYTES, SPARE_STEP_BYTES))
}

/// True if producers can fill the disk within seconds.
pub fn is_low(volume: Volume) -> bool {
    volume.usable_bytes < LOW_FREE_BYTES
}

fn full_size(volume: Volume) -> u64 {
    let bytes = (volume.total_bytes / SPARE_DISK_DIVISOR).clamp(SPARE_BYTES_MIN, SPARE_BYTES_MAX);
    bytes.next_multiple_of(SPARE_STEP_BYTES)
}
