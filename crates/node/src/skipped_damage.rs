//! The marker file of a data directory whose journal has lost records in `log replay --skip-damage`.
//!
//! Its logs then look intact, but may end before records that the broker has acknowledged. The marker stays until the
//! controller knows that it must not elect these replicas.

use std::io;
use std::path::Path;

use crate::io::files::{remove_file, sync_parent};
use crate::io::fs::create_new;

/// The file is empty, so that it needs no data block on a full disk. Kafka ignores it.
const FILE: &str = ".ringlog-skipped-damage";

/// Creates the marker durably.
pub fn mark(data_dir: &Path) -> io::Result<()> {
    let file = data_dir.join(FILE);
    if !file.exists() {
        create_new(&file)?;
    }
    sync_parent(&file)
}

pub fn is_marked(data_dir: &Path) -> bool {
    data_dir.join(FILE).exists()
}

pub(crate) fn unmark(data_dir: &Path) -> io::Result<()> {
    if is_marked(data_dir) {
        remove_file(&data_dir.join(FILE))?;
    }
    Ok(())
}
