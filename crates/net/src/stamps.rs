//! Detects changes to the files of key stores, without reading them.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::time::SystemTime;

use crate::metadata::config::Keystore;

/// Shows whether a file has changed: its modification time, length and inode. `None` if it cannot be read.
pub(crate) type Stamp = Option<(SystemTime, u64, u64)>;

pub(crate) fn stamps<'a>(stores: impl IntoIterator<Item = &'a Keystore>) -> Vec<Stamp> {
    let stamp = |path: &str| {
        let metadata = fs::metadata(path).ok()?;
        Some((metadata.modified().ok()?, metadata.len(), metadata.ino()))
    };
    let files = stores.into_iter().flat_map(|store| store.place.files());
    files.map(stamp).collect()
}
