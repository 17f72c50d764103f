//! The errors of reading and writing the metadata log.

use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

use crate::base::Offset;
use crate::kraft::{ChangeError, METADATA_VERSIONS, QuorumError, RecordError};
use crate::log::files::RECOVERY_POINT;
use crate::metadata::ApplyError;
use crate::metadata::upgrade::UpgradeError;

/// What going back to an older log costs.
const RESTORE_WARNING: &str = "Back up the data directories first: the broker will no longer know topics that were created later, although their files and remote objects are kept, and older settings will apply again, including a shorter retention";

#[derive(Debug, Error)]
pub enum MetadataLogError {
    /// The disk's error.
    #[error("the metadata log {}: {why}", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        why: io::Error,
    },
    /// Batches are damaged, not just incomplete at the end.
    #[error("the metadata log {} is damaged at byte {position} ({reason}): restore it from a copy. {RESTORE_WARNING}", path.display())]
    Damaged {
        path: PathBuf,
        position: u64,
        reason: String,
    },
    /// Synced changes are missing.
    #[error(
        "the metadata log {} ends at offset {end}, but changes up to {synced} were synced: restore it from a \
         copy, or accept the loss by removing the file {RECOVERY_POINT} in it. {RESTORE_WARNING}",
        path.display()
    )]
    Missing {
        path: PathBuf,
        /// The end of the log.
        end: Offset,
        /// The offset up to which the log was synced, at least.
        synced: Offset,
    },
    /// Batches are missing between two files.
    #[error("the metadata log {} begins at offset {found}, but the previous file ends at {expected}: restore the missing files", path.display())]
    Gap {
        path: PathBuf,
        /// The end of the previous file.
        expected: Offset,
        /// The first offset of the file.
        found: Offset,
    },
    /// A record cannot be decoded.
    #[error("the metadata log {}: {why}", path.display())]
    Record { path: PathBuf, why: RecordError },
    /// A record of an earlier release is damaged.
    #[error("the metadata log {}: {why}: restore it from a copy. {RESTORE_WARNING}", path.display())]
    Earlier { path: PathBuf, why: UpgradeError },
    /// Records do not fit the state before them.
    #[error("the metadata log {}: {why}", path.display())]
    Apply { path: PathBuf, why: ApplyError },
    /// This node may not write the log.
    #[error("the metadata log {}: {why}", path.display())]
    Quorum { path: PathBuf, why: QuorumError },
    /// The cluster has a `metadata.version` that this release does not support.
    #[error(
        "the cluster has metadata.version {0}, but Ringlog supports {first} to {last}: start the newer release of Kafka or \
         Ringlog that raised it",
        first = METADATA_VERSIONS.start(),
        last = METADATA_VERSIONS.end()
    )]
    MetadataVersion(i16),
    /// Kafka does not run with such a feature either.
    #[error(
        "the cluster has {name} at level {level}, which Ringlog does not support: start the newer release of Kafka or Ringlog \
         that raised it"
    )]
    Feature { name: String, level: i16 },
    /// Other brokers have replicas. They would need a controller.
    #[error(
        "partition {partition} of topic {topic} has replicas on the nodes {replicas}, but the settings are those of a single \
         node: set ringlog.quorum.enable=true, or first move all partitions to this node with `ringlog cluster replicas` and `drain`"
    )]
    Cluster {
        topic: String,
        partition: i32,
        replicas: String,
    },
    /// Ringlog would serve the topic without the records that are only in remote storage.
    #[error(
        "topic {topic} has tiered storage (remote.storage.enable), but this broker has no remote storage configured: set Kafka's \
         settings remote.log.storage.* and rsm.config.*, or ringlog.remote.url"
    )]
    Tiered { topic: String },
    /// A change is too large for a batch.
    #[error("a metadata change cannot be written: {0}")]
    Change(#[from] ChangeError),
    /// The disk has no space for the change. The log is unchanged, and accepts changes again once space is free.
    #[error("disk full: cannot write the metadata log {}: {why}: free disk space, or delete topics if the broker is running", path.display())]
    Full {
        path: PathBuf,
        /// The error of the disk.
        why: io::Error,
    },
    /// Another process has written to the log. Kafka does so before it notices that the directory is locked.
    #[error("another broker has written to the metadata log {}: stop it, then restart this one", path.display())]
    Taken { path: PathBuf },
    /// An earlier write failed, so the contents of the file are unknown.
    #[error("the metadata log is read-only after a failed write: restart the broker")]
    Poisoned,
}

/// Names the file or the directory in an I/O error.
pub(super) fn io_error(path: &Path) -> impl Fn(io::Error) -> MetadataLogError + Copy {
    move |why| MetadataLogError::Io {
        path: path.to_owned(),
        why,
    }
}

/// Names the file or the directory whose records do not fit the state before them.
pub(super) fn apply_error(path: &Path) -> impl Fn(ApplyError) -> MetadataLogError {
    move |why| MetadataLogError::Apply {
        path: path.to_owned(),
        why,
    }
}
