//! Names of files and directories.

use std::fmt::{self, Display};

use super::plain_number;
use crate::base::{Offset, PartitionIndex, TimestampMs};
use crate::limits::TOPIC_NAME_CHARS_MAX;

/// One file for the recovery points of all partitions of a data directory.
pub const RECOVERY_POINTS: &str = "recovery-point-offset-checkpoint";

/// One file for the log start offsets of all partitions of a data directory.
pub const LOG_START_OFFSETS: &str = "log-start-offset-checkpoint";

/// One file for the high watermarks of all partitions of a data directory.
pub const HIGH_WATERMARKS: &str = "replication-offset-checkpoint";

/// The ids of the topics in [`RECOVERY_POINTS`] and [`HIGH_WATERMARKS`], which have only names. Kafka ignores the file.
pub const CHECKPOINTED_TOPICS: &str = ".ringlog-checkpointed-topics";

/// One file for the offsets from which on the partitions of a data directory are not compacted.
pub const CLEANER_OFFSETS: &str = "cleaner-offset-checkpoint";

/// A partition's leader epochs.
pub const LEADER_EPOCHS: &str = "leader-epoch-checkpoint";

/// A partition's topic id.
pub const PARTITION_METADATA: &str = "partition.metadata";

/// The recovery point of a partition: all records below this offset are synced. Kafka ignores the file.
pub const RECOVERY_POINT: &str = "recovery-point";

/// A partition's [waypoints](crate::log::waypoints). Kafka ignores the file.
#[doc(hidden)]
pub const WAYPOINTS: &str = "waypoints";

/// The [checksums](crate::log::abort_checksums) of a partition's `.txnindex` files. Kafka ignores the file.
pub const ABORT_CHECKSUMS: &str = "abort-checksums";

/// Releases without those checksums mark a damaged `.txnindex` by an empty file with this suffix after its name.
pub const REBUILD_SUFFIX: &str = ".rebuild";

/// The places in a partition's log where damage was found. Kafka ignores the file.
pub const DAMAGED: &str = "damaged";

/// Exists once all consumer groups are in the partitions where Kafka looks for them. Kafka ignores the file.
pub const GROUPS_PLACED: &str = ".ringlog-groups-placed";

/// Exists while some groups could not be moved there, because their partition is damaged. Kafka ignores the file.
pub const GROUPS_LEFT: &str = ".ringlog-groups-left";

/// The suffix of segments with committed records that a follower had to remove. Kafka ignores them.
pub const REMOVED_SUFFIX: &str = ".removed";

/// The suffix of files with bytes that recovery has cut off a log. Kafka ignores them.
const CUT_SUFFIX: &str = ".cut";

/// The ids of the data directory's cluster, node and directory.
pub const META_PROPERTIES: &str = "meta.properties";

/// Exists after a clean shutdown.
pub const CLEAN_SHUTDOWN: &str = ".kafka_cleanshutdown";

/// Locked while a broker uses the data directory.
pub const LOCK: &str = ".lock";

/// In a data directory: the folder of the journals. Kafka does not start with a folder that is not a partition, and prints its name.
#[doc(hidden)]
pub const JOURNAL_FOLDER: &str = "journal.run-ringlog-log-replay-before-kafka";

/// The end of the names of their files.
#[doc(hidden)]
pub const JOURNAL_SUFFIX: &str = ".journal";

/// The suffix of files that will be deleted.
pub const DELETED_SUFFIX: &str = ".deleted";

/// Exists in a partition's directory while a newer copy in another data directory takes its place. Recovery removes it,
/// like all temporary files, if no such copy exists.
pub const MOVED: &str = "moved.tmp";

/// The suffix of files that a compaction writes.
pub const CLEANED_SUFFIX: &str = ".cleaned";

/// The suffix of complete files of a compaction, which replace older ones.
pub const SWAP_SUFFIX: &str = ".swap";

/// The suffix of a partition's copy that will replace it, in another data directory.
const FUTURE_DIRECTORY_SUFFIX: &str = "-future";

/// The suffix of new files that will replace others.
pub const FRESH_SUFFIX: &str = ".tmp";

/// The suffix of directories of deleted partitions. They will be removed.
pub const DELETED_DIRECTORY_SUFFIX: &str = "-delete";

/// The suffix of partition directories without a topic. They stay until the operator removes them.
const STRAY_DIRECTORY_SUFFIX: &str = "-stray";

/// The kinds of files that are named after an offset.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum FileKind {
    Log,
    /// The sparse offset index.
    Index,
    /// The sparse time index.
    TimeIndex,
    /// The aborted transactions of a segment.
    TxnIndex,
    /// The state of all producers at an offset.
    Snapshot,
}

impl FileKind {
    const ALL: [FileKind; 5] = [
        FileKind::Log,
        FileKind::Index,
        FileKind::TimeIndex,
        FileKind::TxnIndex,
        FileKind::Snapshot,
    ];

    /// The end of the file's name, with the dot.
    pub const fn suffix(self) -> &'static str {
        match self {
            FileKind::Log => ".log",
            FileKind::Index => ".index",
            FileKind::TimeIndex => ".timeindex",
            FileKind::TxnIndex => ".txnindex",
            FileKind::Snapshot => ".snapshot",
        }
    }
}

/// A file that is named after an offset. The offset has twenty digits, so the names sort by offset.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct FileName {
    /// The base offset of a segment, or the offset of a snapshot.
    pub offset: Offset,
    pub kind: FileKind,
    /// True if the file is marked for deletion.
    pub deleted: bool,
}

impl FileName {
    /// The name of a file in use.
    pub const fn new(offset: Offset, kind: FileKind) -> FileName {
        FileName {
            offset,
            kind,
            deleted: false,
        }
    }

    /// The name while the file waits for its removal.
    pub const fn deleted(self) -> FileName {
        FileName {
            deleted: true,
            ..self
        }
    }

    /// Reads a name; `None` for a file that is not named after an offset.
    pub fn parse(name: &str) -> Option<FileName> {
        let (name, deleted) = match name.strip_suffix(DELETED_SUFFIX) {
            Some(name) => (name, true),
            None => (name, false),
        };
        let (digits, _) = name.split_once('.')?;
        let suffix = name.get(digits.len()..)?;
        let kind = FileKind::ALL
            .into_iter()
            .find(|kind| kind.suffix() == suffix)?;
        if digits.len() != 20 {
            return None;
        }
        let offset = Offset(plain_number(digits)?);
        Some(FileName {
            offset,
            kind,
            deleted,
        })
    }
}

impl Display for FileName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let deleted = if self.deleted { DELETED_SUFFIX } else { "" };
        write!(f, "{:020}{}{deleted}", self.offset.0, self.kind.suffix())
    }
}

/// The name of a file for bytes that were cut off a log at an offset. Such names sort by time.
pub fn cut_file(at: TimestampMs, offset: Offset) -> String {
    format!("{:013}-{:020}{CUT_SUFFIX}", at.0, offset.0)
}

/// The offset in the name of such a file.
#[doc(hidden)]
pub fn cut_offset(name: &str) -> Option<Offset> {
    let (_, offset) = name.strip_suffix(CUT_SUFFIX)?.split_once('-')?;
    offset.parse().ok().map(Offset)
}

/// True if the file holds bytes that recovery cut off a log.
pub fn is_cut_file(name: &str) -> bool {
    name.ends_with(CUT_SUFFIX)
}

/// The name of a partition's directory.
pub fn partition_directory(topic: &str, partition: PartitionIndex) -> String {
    format!("{topic}-{partition}")
}

/// The topic and the partition in a directory's name: the parts before and after the last dash.
pub fn parse_partition_directory(name: &str) -> Option<(&str, PartitionIndex)> {
    let (topic, partition) = name.rsplit_once('-')?;
    let partition = plain_number(partition)?;
    is_topic_name(topic).then_some((topic, PartitionIndex(partition)))
}

/// The name of a removed partition's directory. `unique` distinguishes it from earlier ones of the same partition. It
/// is never longer than a file name may be.
pub fn deleted_directory(topic: &str, partition: PartitionIndex, unique: u128) -> String {
    capped_directory(topic, partition, unique, DELETED_DIRECTORY_SUFFIX)
}

/// The name of a directory whose topic is unknown, in the same form.
pub fn stray_directory(topic: &str, partition: PartitionIndex, unique: u128) -> String {
    capped_directory(topic, partition, unique, STRAY_DIRECTORY_SUFFIX)
}

/// Shortens the topic's name if necessary, but not the suffix (`UnifiedLog.logDirNameWithSuffixCappedLength`).
fn capped_directory(topic: &str, partition: PartitionIndex, unique: u128, suffix: &str) -> String {
    let tail = format!("-{partition}.{unique:032x}{suffix}");
    let room = FILE_NAME_BYTES_MAX.saturating_sub(tail.len());
    // Topic names are ASCII. Any other name is cut between two characters.
    let kept = topic.floor_char_boundary(room);
    format!("{}{tail}", topic.get(..kept).unwrap_or_default())
}

/// The name of a partition's copy in the data directory that it moves to.
pub fn future_directory(topic: &str, partition: PartitionIndex, unique: u128) -> String {
    format!("{topic}-{partition}.{unique:032x}{FUTURE_DIRECTORY_SUFFIX}")
}

/// False if that name would be too long, so that the partition cannot move.
pub fn has_future_directory(topic: &str, partition: PartitionIndex) -> bool {
    future_directory(topic, partition, 0).len() <= FILE_NAME_BYTES_MAX
}

/// The partition whose copy has this name.
pub fn parse_future_directory(name: &str) -> Option<(&str, PartitionIndex)> {
    parse_unique_directory(name, FUTURE_DIRECTORY_SUFFIX)
}

/// True if the directory is marked for deletion.
pub fn is_deleted_directory(name: &str) -> bool {
    parse_deleted_directory(name).is_some()
}

/// The partition of such a directory. The topic's name may be shortened.
#[doc(hidden)]
pub fn parse_deleted_directory(name: &str) -> Option<(&str, PartitionIndex)> {
    parse_unique_directory(name, DELETED_DIRECTORY_SUFFIX)
}

fn parse_unique_directory<'n>(name: &'n str, suffix: &str) -> Option<(&'n str, PartitionIndex)> {
    let (partition, unique) = name.strip_suffix(suffix)?.rsplit_once('.')?;
    let is_unique = unique.len() == 32 && unique.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_unique.then(|| parse_partition_directory(partition))?
}

/// True for a file that is not part of a partition: a deleted one, or one that is not complete.
pub fn is_passing_file(name: &str) -> bool {
    let suffixes = [DELETED_SUFFIX, CLEANED_SUFFIX, SWAP_SUFFIX, FRESH_SUFFIX];
    suffixes.iter().any(|suffix| name.ends_with(suffix))
}

/// The longest name of a file that Linux's filesystems allow.
const FILE_NAME_BYTES_MAX: usize = 255;

/// The names that Kafka allows for topics (`org.apache.kafka.common.internals.Topic`). None of them is a path to
/// another directory.
pub fn is_topic_name(name: &str) -> bool {
    let legal = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
    !matches!(name, "" | "." | "..")
        && name.len() <= TOPIC_NAME_CHARS_MAX
        && name.bytes().all(legal)
}
