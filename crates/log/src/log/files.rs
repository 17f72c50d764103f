//! The names of a log's files and directories, and its small text files, in Kafka's formats.

#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;
mod names;
mod texts;

use std::str::FromStr;

pub use names::{
    ABORT_CHECKSUMS, CHECKPOINTED_TOPICS, CLEAN_SHUTDOWN, CLEANED_SUFFIX, CLEANER_OFFSETS, DAMAGED,
    DELETED_DIRECTORY_SUFFIX, DELETED_SUFFIX, FRESH_SUFFIX, FileKind, FileName, GROUPS_LEFT,
    GROUPS_PLACED, HIGH_WATERMARKS, LEADER_EPOCHS, LOCK, LOG_START_OFFSETS, META_PROPERTIES, MOVED,
    PARTITION_METADATA, RECOVERY_POINT, RECOVERY_POINTS, REMOVED_SUFFIX, SWAP_SUFFIX, cut_file,
    cut_offset, deleted_directory, future_directory, has_future_directory, is_cut_file,
    is_deleted_directory, is_passing_file, is_topic_name, parse_deleted_directory,
    parse_future_directory, parse_partition_directory, partition_directory, stray_directory,
};
#[doc(hidden)]
pub use names::{JOURNAL_FOLDER, JOURNAL_SUFFIX, REBUILD_SUFFIX, WAYPOINTS};
#[doc(hidden)]
pub use texts::JOURNAL_MARK_COMMENT;
pub use texts::{
    MetaProperties, OffsetCheckpoint, TextError, format_clean_shutdown, format_damage,
    format_leader_epochs, format_offset_checkpoints, format_partition_metadata,
    format_recovery_point, format_topic_ids, parse_damage, parse_leader_epochs,
    parse_offset_checkpoints, parse_partition_metadata, parse_recovery_point, parse_topic_ids,
    parse_uuid,
};

/// A number of digits only: no sign, no space.
fn plain_number<N: FromStr>(text: &str) -> Option<N> {
    let plain = text.bytes().all(|byte| byte.is_ascii_digit());
    plain.then(|| text.parse().ok())?
}

#[cfg(test)]
mod tests;
