//! Sets the directories of partitions aside, with the suffix `-stray` as in Kafka. Only an operator deletes them.
//!
//! The checkpoint files of a data directory drop such a partition, so a file in its directory keeps its offsets.
//!
//! A directory that has the latest state of its replica gets a [name that says so](restorable_path). It [loses that name](supersede)
//! when the replica continues without it. A start restores no other stray directory.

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
    /// The replica continues without this directory, which is never restored. Its number is random, as in Kafka.
    Superseded,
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
    let numbered = |unique| directory.with_file_name(stray_directory(topic, index, unique));
    let aside = match (reason, owner(directory), directory.parent()) {
        (StrayReason::Unknown, Ok(Some(topic_id)), Some(data_dir)) => {
            let id = TopicPartition {
                topic: topic_id,
                partition: index,
            };
            supersede(data_dir, topic, id)?;
            restorable_path(data_dir, topic, id)
        }
        (StrayReason::Unknown | StrayReason::Superseded, ..) => numbered(random | (1 << 64)),
        (StrayReason::Unusable, ..) => numbered(random >> 64),
    };
    rename(directory, &aside)?;
    for entry in fs::read_dir(&aside)? {
        let path = entry?.path();
        if path.extension().is_some_and(|ending| ending == "log") {
            free_reserved(&path)?;
        }
    }
    Ok(aside)
}

/// The path of the stray directory with the latest state of a replica.
fn restorable_path(data_dir: &Path, topic: &str, id: TopicPartition) -> PathBuf {
    data_dir.join(stray_directory(topic, id.partition, restorable_number(id)))
}

/// The inverted topic id. The id itself is the number of a new directory whose name was taken during a replay.
fn restorable_number(id: TopicPartition) -> u128 {
    !u128::from_be_bytes(id.topic.0)
}

/// Durably renames a replica's restorable stray directory, if there is one, so that no start restores it.
pub(crate) fn supersede(data_dir: &Path, topic: &str, id: TopicPartition) -> io::Result<()> {
    let path = restorable_path(data_dir, topic, id);
    if !path.try_exists()? {
        return Ok(());
    }
    rename_to_stray(&path, topic, id.partition, StrayReason::Superseded).map(drop)
}

pub(crate) struct StrayDirectory {
    pub id: TopicPartition,
    /// False if it was superseded, or if Kafka or an earlier release has set it aside. They do not record what happened later.
    pub is_restorable: bool,
}

/// `None` unless this is a stray directory with a usable log.
pub(crate) fn identify(directory: &Path) -> Option<StrayDirectory> {
    let name = directory.file_name()?.to_str()?.strip_suffix("-stray")?;
    let (name, unique) = name.rsplit_once('.')?;
    // The topic's name may be shortened.
    let (_, partition) = parse_partition_directory(name)?;
    let unique = u128::from_str_radix(unique, 16).ok()?;
    let topic = owner(directory).ok()??;
    let id = TopicPartition { topic, partition };
    let is_restorable = [restorable_number(id), u128::from_be_bytes(topic.0)].contains(&unique);
    (is_restorable || unique >> 64 != 0).then_some(StrayDirectory { id, is_restorable })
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
