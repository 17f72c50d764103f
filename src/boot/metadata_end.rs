//! Keeps a single node from starting with a metadata log that is older than its partitions, whose retention and ACLs would be outdated.
//!
//! Each data directory records the end of the log. The files are written after the log is synced, and are not synced themselves: an
//! older offset only proves less.

use std::fs;
use std::path::PathBuf;

use super::BootError;
use super::data_dirs::DataDirs;
use crate::base::Offset;
use crate::log::files::parse_recovery_point;

/// Kafka ignores the file. It is not hidden, so that `rm -r *` removes it with the cluster that it describes.
const FILE: &str = "ringlog-metadata-end";

pub(super) fn files(data_dirs: &DataDirs) -> Vec<PathBuf> {
    data_dirs.iter().map(|it| it.path.join(FILE)).collect()
}

/// Fails if a data directory has been used with a longer log than the one that ends here.
pub(super) fn check(data_dirs: &DataDirs, end: Offset) -> Result<(), BootError> {
    let read = |path: &PathBuf| parse_recovery_point(&fs::read_to_string(path).ok()?);
    let mut newer = files(data_dirs);
    newer.retain(|it| read(it) > Some(end));
    let Some(known) = newer.iter().filter_map(read).max() else {
        return Ok(());
    };
    let files = Vec::from_iter(newer.iter().map(|it| it.display().to_string())).join(" and ");
    Err(BootError::OldMetadata { end, known, files })
}
