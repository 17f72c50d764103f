//! Writes files that contain secrets. Other users can never read such a file, not even while it is being written.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use super::ClusterError;

pub(super) struct File {
    /// Relative to the output directory.
    path: PathBuf,
    text: String,
    mode: u32,
}

impl File {
    pub(super) fn public(path: PathBuf, text: &str) -> File {
        File {
            path,
            text: text.to_owned(),
            mode: 0o644,
        }
    }

    pub(super) fn secret(path: PathBuf, text: &str) -> File {
        File {
            mode: 0o600,
            ..File::public(path, text)
        }
    }

    fn write_to(&self, path: &Path) -> io::Result<()> {
        if let Some(parent) = path.parent() {
            let mut builder = DirBuilder::new();
            builder.recursive(true).mode(0o700).create(parent)?;
        }
        let mut options = OpenOptions::new();
        options.write(true).create_new(true).mode(self.mode);
        let mut file = options.open(path)?;
        file.write_all(self.text.as_bytes())?;
        file.sync_all()
    }
}

/// Fills a new or empty directory. Any other directory may have the only copy of a CA's key.
pub(super) fn create(directory: &Path, files: &[File]) -> Result<(), ClusterError> {
    if fs::read_dir(directory).is_ok_and(|mut entries| entries.next().is_some()) {
        return Err(ClusterError::NotEmpty(directory.to_owned()));
    }
    files.iter().try_for_each(|file| {
        let path = directory.join(&file.path);
        (file.write_to(&path)).map_err(|why| ClusterError::Unwritable { path, why })
    })
}

/// Replaces files only after all new contents are written, so that a full disk leaves a matching key and certificate.
pub(super) fn replace(directory: &Path, files: &[File]) -> Result<(), ClusterError> {
    let each = |step: fn(&File, &Path, &Path) -> io::Result<()>| {
        files.iter().try_for_each(|file| {
            let path = directory.join(&file.path);
            let draft = path.with_added_extension("new");
            step(file, &draft, &path).map_err(|why| ClusterError::Unwritable { path, why })
        })
    };
    each(|file, draft, _| {
        // An interrupted run may have left a draft. If it cannot be removed, creating it reports the error.
        let _ = fs::remove_file(draft);
        file.write_to(draft)
    })?;
    each(|_, draft, path| fs::rename(draft, path))
}
