//! Sets the directories of partitions aside, with the suffix `-stray` as in Kafka. Only an operator deletes them.
//!
//! The checkpoint files of a data directory drop such a partition, so a file in its directory keeps its offsets.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::files::owner;
use crate::base::{PartitionIndex, TopicPartition};
use crate::io::files::{rename, replace};
use crate::io::fs::WriteFile;
use crate::io::segment_file::SegmentFile;
use crate::log::files::{
    OffsetCheckpoint, format_offset_checkpoints, parse_offset_checkpoints,
    parse_partition_directory, partition_directory, stray_directory,
};
use crate::log::locate::{Extent, ReadAt, Scan};
use crate::node::checkpoints::strays::SavedOffsets;
use crate::node::ids::fresh_id;
use crate::node::log_dirs::LogDir;

/// The size of a read.
const STEP_BYTES: usize = 64 << 10;

/// The file with the offsets, in the format of a checkpoint file. Recovery removes it like all temporary files, once the directory
/// is restored.
const SAVED_OFFSETS: &str = "stray-offsets.tmp";

/// The names of its entries.
const LOG_START: &str = "log-start";
const COMPACTED: &str = "compacted";
const HIGH_WATERMARK: &str = "high-watermark";

/// Why a directory is set aside. The number in its name shows that, because a damaged or full disk may take no new file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum StrayReason {
    /// The metadata lacks the replica. The directory is restored if other metadata has it.
    Unknown,
    /// The log is damaged or incomplete, and is never restored. The first half of its number is zero.
    Unusable,
}

/// Renames a directory of a partition, and returns its new name.
pub(crate) fn rename_to_stray(
    directory: &Path,
    topic: &str,
    index: PartitionIndex,
    reason: StrayReason,
) -> io::Result<PathBuf> {
    let random = u128::from_be_bytes(fresh_id().0);
    let unique = match reason {
        StrayReason::Unknown => random | (1 << 64),
        StrayReason::Unusable => random >> 64,
    };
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

/// The partition of a stray directory that may be restored. Kafka and earlier releases give all of them a random number.
pub(crate) fn restorable_partition(directory: &Path) -> Option<TopicPartition> {
    let name = directory.file_name()?.to_str()?.strip_suffix("-stray")?;
    let (name, unique) = name.rsplit_once('.')?;
    // The topic's name may be shortened.
    let (_, partition) = parse_partition_directory(name)?;
    if u128::from_str_radix(unique, 16).ok()? >> 64 == 0 {
        return None;
    }
    let topic = owner(directory).ok()??;
    Some(TopicPartition { topic, partition })
}

/// Saves the offsets that the start has found in the checkpoints, for the directory that has this name. Returns its partition.
pub(crate) fn save_checkpointed(
    log_dir: &LogDir,
    topic: &str,
    partition: PartitionIndex,
) -> Option<TopicPartition> {
    let directory = log_dir.path.join(partition_directory(topic, partition));
    let id = TopicPartition {
        topic: owner(&directory).ok()??,
        partition,
    };
    // An interrupted start may have saved them, and changed the checkpoints since.
    if !directory.join(SAVED_OFFSETS).exists() {
        let offsets = log_dir.checkpoints.saved_offsets(topic, id);
        save_offsets(&directory, partition, offsets);
    }
    Some(id)
}

/// Saves the offsets of a directory that is about to be set aside. A failure loses no record, so it only logs.
pub(crate) fn save_offsets(directory: &Path, partition: PartitionIndex, offsets: SavedOffsets) {
    let named = [
        (LOG_START, offsets.log_start),
        (COMPACTED, offsets.compacted),
        (HIGH_WATERMARK, offsets.high_watermark),
    ];
    let entries = named.into_iter().filter_map(|(name, offset)| {
        Some(OffsetCheckpoint {
            topic: name.to_owned(),
            partition,
            offset: offset?,
        })
    });
    let text = format_offset_checkpoints(&entries.collect::<Vec<_>>());
    if let Err(why) = replace(&directory.join(SAVED_OFFSETS), text.as_bytes()) {
        tracing::warn!(
            directory = %directory.display(), %why, ?offsets,
            "cannot save the offsets of a stray partition: if it is restored, delete its records below the log start offset again"
        );
    }
}

/// The offsets of a stray directory. Kafka and earlier releases save none.
pub(crate) fn saved_offsets(directory: &Path) -> SavedOffsets {
    let text = fs::read_to_string(directory.join(SAVED_OFFSETS)).unwrap_or_default();
    let entries = parse_offset_checkpoints(&text).unwrap_or_default();
    let find = |name: &str| Some(entries.iter().find(|it| it.topic == name)?.offset);
    SavedOffsets {
        log_start: find(LOG_START),
        compacted: find(COMPACTED),
        high_watermark: find(HIGH_WATERMARK),
    }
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
