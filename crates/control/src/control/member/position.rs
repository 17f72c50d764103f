//! Stores the newest metadata batch that a broker has applied, so that its next start can tell whether the controllers still
//! have the cluster's history. An older position is safe: it only proves less.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::sync::watch;

use crate::io::files::replace;
use crate::io::worker::sleep;
use crate::kraft::BatchPosition;
use crate::limits::POSITION_PAUSE_MS;
use crate::log::files::META_PROPERTIES;

pub const FILE_NAME: &str = "ringlog-metadata-position";

/// The file of a broker, and the position in it.
#[derive(Clone, Debug)]
pub struct PositionFile {
    pub path: PathBuf,
    pub position: Option<BatchPosition>,
}

impl PositionFile {
    /// Finds the file in any of the data directories, whose order may have changed. A new one goes into the first directory.
    pub fn find(data_dirs: &[PathBuf]) -> PositionFile {
        let files = data_dirs.iter().map(|it| PositionFile::read(it));
        // Of equal files, the last one is chosen.
        let newest = files
            .rev()
            .max_by_key(|file| file.position.map(|it| (it.epoch, it.end)));
        newest.expect("a broker has a data directory")
    }

    fn read(data_dir: &Path) -> PositionFile {
        let path = data_dir.join(FILE_NAME);
        let text = fs::read_to_string(&path);
        let position = text.as_deref().ok().and_then(BatchPosition::parse);
        let is_missing = text.is_err_and(|it| it.kind() == io::ErrorKind::NotFound);
        if position.is_none() && !is_missing {
            tracing::warn!(
                target: "ringlog::control::member",
                file = %path.display(),
                "cannot read the broker's last metadata position, so this start cannot check that the controllers still have it"
            );
        }
        PositionFile { path, position }
    }
}

/// Writes each new position. This has its own thread, so that a slow disk does not delay the metadata.
pub(super) async fn keep(path: PathBuf, mut positions: watch::Receiver<Option<BatchPosition>>) {
    loop {
        let position = *positions.borrow_and_update();
        // If the disk was unmounted, a file in the mount point would keep the next start from recognizing an empty directory.
        if let Some(position) = position
            && path.with_file_name(META_PROPERTIES).exists()
            && let Err(why) = replace(&path, position.format().as_bytes())
        {
            tracing::debug!(target: "ringlog::control::member", %why, "cannot store the metadata position");
        }
        sleep(Duration::from_millis(POSITION_PAUSE_MS)).await;
        if positions.changed().await.is_err() {
            return;
        }
    }
}
