//! The files of data directories.

use std::fs;
use std::path::{Path, PathBuf};

/// The files of a directory with this extension, in the order of their names.
pub fn with_extension(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).expect("a directory");
    let mut paths: Vec<_> = entries.map(|it| it.expect("an entry").path()).collect();
    paths.retain(|path| path.extension().is_some_and(|it| it == extension));
    paths.sort();
    paths
}

/// The segments of a partition. The oldest is first.
pub fn segments(partition: &Path) -> Vec<PathBuf> {
    with_extension(partition, "log")
}

/// The size of a partition's segments. The broker may delete some of them meanwhile.
pub fn log_bytes(partition: &Path) -> u64 {
    let files = segments(partition).into_iter().flat_map(fs::metadata);
    files.map(|file| file.len()).sum()
}

/// Copies a directory with everything in it.
pub fn copy_dir(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("a writable directory");
    for entry in fs::read_dir(from).expect("a directory") {
        let path = entry.expect("an entry").path();
        let target = to.join(path.file_name().expect("a name"));
        match path.is_dir() {
            true => copy_dir(&path, &target),
            false => drop(fs::copy(&path, target).expect("a readable file")),
        }
    }
}
