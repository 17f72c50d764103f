//! Keeps the records from other accounts on the host. The group keeps its rights: Kubernetes grants access to volumes through it, and
//! Kafka may run as another user of the group.
//!
//! The umask covers new files. This module covers those that Kafka, earlier releases and commands have left.

use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use crate::io::files::{close_to_others, effective_user};
use crate::log::files::{
    JOURNAL_FOLDER, JOURNAL_SUFFIX, META_PROPERTIES, parse_partition_directory,
};

/// Closes a directory to others. Returns false if it is meant for everyone, like `/tmp`, or if another user owns it or runs its broker.
pub(super) fn close_if_own(directory: &Path) -> bool {
    const STICKY: u32 = 0o1000;
    let mode = directory.metadata().map(|it| it.permissions().mode());
    let is_foreign = |path: &Path| path.metadata().is_ok_and(|it| it.uid() != effective_user());
    mode.is_ok_and(|it| it & STICKY == 0)
        && !is_foreign(directory)
        && !is_foreign(&directory.join(META_PROPERTIES))
        && close_to_others(directory).is_ok()
}

/// Closes a data directory, or else its entries with records. A failure does not stop the broker: the file system may have no permissions.
pub(super) fn close_data_dir(data_dir: &Path) {
    if !close_if_own(data_dir)
        && let Err(why) = close_entries(data_dir)
    {
        tracing::warn!(
            target: "ringlog::boot", directory = %data_dir.display(), %why,
            "other users may be able to read the records: run chmod o= on the data directory as its owner"
        );
    }
}

fn close_entries(data_dir: &Path) -> io::Result<()> {
    let mut outcome = Ok(());
    for entry in fs::read_dir(data_dir)? {
        let entry = entry?;
        // In a shared directory, anybody can place a link.
        if may_have_records(&entry.file_name().to_string_lossy()) && !entry.path().is_symlink() {
            outcome = outcome.and(close_to_others(&entry.path()));
        }
    }
    outcome
}

fn may_have_records(name: &str) -> bool {
    // Stray, deleted and future directories have a suffix after the name of their partition.
    let stem = name.rsplit_once('.').map_or(name, |it| it.0);
    let is_partition = |it| parse_partition_directory(it).is_some();
    is_partition(name)
        || is_partition(stem)
        || name == JOURNAL_FOLDER
        || name.ends_with(JOURNAL_SUFFIX)
}
