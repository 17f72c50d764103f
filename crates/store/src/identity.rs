//! Tells a directory from a copy of it, and from the empty mount point that an unmounted volume leaves.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;
use std::{fs, io};

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DirectoryIdentity {
    /// Without symbolic links.
    pub path: PathBuf,
    /// The time at which the directory was created, or its inode number if the file system lacks that time. `mv` keeps both,
    /// and no tool that copies files does.
    pub birth: String,
    /// It may change with a reboot.
    pub device: u64,
    pub mount_point: PathBuf,
}

impl DirectoryIdentity {
    /// This blocks.
    pub fn of(path: &Path) -> io::Result<DirectoryIdentity> {
        let path = fs::canonicalize(path)?;
        let metadata = fs::metadata(&path)?;
        if !metadata.is_dir() {
            return Err(io::ErrorKind::NotADirectory.into());
        }
        let created = metadata.created().ok();
        let created = created.and_then(|it| it.duration_since(UNIX_EPOCH).ok());
        let birth = match created.filter(|it| !it.is_zero()) {
            Some(time) => format!("time {}", time.as_nanos()),
            None => format!("inode {}", metadata.ino()),
        };
        let mounts = fs::read("/proc/self/mountinfo").unwrap_or_default();
        Ok(DirectoryIdentity {
            birth,
            device: metadata.dev(),
            mount_point: mount_point(&String::from_utf8_lossy(&mounts), &path),
            path,
        })
    }
}

/// The deepest mount point above a path.
fn mount_point(mounts: &str, path: &Path) -> PathBuf {
    let points = mounts.lines().filter_map(|line| line.split(' ').nth(4));
    let points = points.map(|it| PathBuf::from(it.replace("\\040", " ")));
    let above = points.filter(|it| path.starts_with(it));
    above.max().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_deepest_mount_point_counts() {
        let mounts = "1 0 8:1 / / rw\n2 1 8:2 / /mnt/a\\040b rw\n3 1 8:3 / /mnt rw\n";
        for (path, expected) in [
            ("/mnt/a b/c", "/mnt/a b"),
            ("/mnt/a", "/mnt"),
            ("/mntx", "/"),
        ] {
            assert_eq!(mount_point(mounts, Path::new(path)), Path::new(expected));
        }
    }
}
