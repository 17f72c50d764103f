//! Renames the directories of partitions whose topic does not exist, as Kafka does.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use crate::base::PartitionIndex;
use crate::io::files::rename;
use crate::io::fs::WriteFile;
use crate::io::segment_file::SegmentFile;
use crate::log::files::{partition_directory, stray_directory};
use crate::log::locate::{Extent, ReadAt, Scan};
use crate::node::ids::fresh_id;

/// The size of a read.
const STEP_BYTES: usize = 64 << 10;

/// Renames a partition's directory, and returns its new name.
pub(super) fn set_aside(
    data_dir: &Path,
    topic: &str,
    index: PartitionIndex,
) -> io::Result<PathBuf> {
    let directory = data_dir.join(partition_directory(topic, index));
    rename_to_stray(&directory, topic, index)
}

/// The same for a directory with any name.
pub(super) fn rename_to_stray(
    directory: &Path,
    topic: &str,
    index: PartitionIndex,
) -> io::Result<PathBuf> {
    let unique = u128::from_be_bytes(fresh_id().0);
    let aside = directory.with_file_name(stray_directory(topic, index, unique));
    rename(directory, &aside)?;
    for entry in fs::read_dir(&aside)? {
        let path = entry?.path();
        if path.extension().is_some_and(|ending| ending == "log") {
            free_reserved(&path)?;
        }
    }
    Ok(aside)
}

/// Cuts the reserved space off a log. Kafka loads such directories, too. After a clean shutdown, it does not start if
/// one of them has zeros after its records.
fn free_reserved(log: &Path) -> io::Result<()> {
    let file = SegmentFile::open(log)?;
    let len = file.len_bytes()?;
    let mut scan = Scan::new(&file, Extent { from: 0, end: len });
    let mut end = 0;
    while let Ok(Some(batch)) = scan.next() {
        end = batch.end();
    }
    let (mut position, mut bytes) = (end, vec![0; STEP_BYTES]);
    while position < len {
        let read = file.read_at(&mut bytes, position)?;
        if read == 0 || bytes.iter().take(read).any(|byte| *byte != 0) {
            return Ok(()); // Keep damaged records. Somebody may need them.
        }
        position += read as u64;
    }
    match end < len {
        true => WriteFile::open(log)?.set_len(end),
        false => Ok(()),
    }
}
