//! The files of data directories.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::os::unix::fs::FileExt;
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

/// The end of the compacted part of partition 0.
pub fn compacted(data_dir: &Path, topic: &str) -> Option<i64> {
    let text = fs::read_to_string(data_dir.join("cleaner-offset-checkpoint")).ok()?;
    let mut lines = text.lines();
    let line = lines.find_map(|line| line.strip_prefix(&format!("{topic} 0 ")))?;
    Some(line.parse().expect("an offset"))
}

/// Writes bytes into a file that exists, and keeps its other bytes.
pub fn overwrite(path: &Path, position: u64, bytes: &[u8]) {
    let file = fs::File::options().write(true).open(path);
    let written = file.and_then(|file| file.write_all_at(bytes, position));
    written.expect("a writable file");
}

/// All files below a directory, each with what `read` finds in it.
pub fn all_below<T>(directory: &Path, read: fn(&Path) -> io::Result<T>) -> BTreeMap<PathBuf, T> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(directory).expect("a directory") {
        let path = entry.expect("an entry").path();
        match path.is_dir() {
            true => found.extend(all_below(&path, read)),
            false => drop(found.insert(path.clone(), read(&path).expect("a file"))),
        }
    }
    found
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
