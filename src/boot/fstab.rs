//! Tells a new data directory from one whose disk is not mounted. Both are empty.

use std::fs;
use std::path::{Path, PathBuf, absolute};

use crate::base::mounts::Mount;

/// A mount point at or above a directory that `/etc/fstab` lists, and where nothing is mounted.
pub(super) fn unmounted_above(directory: &Path) -> Option<PathBuf> {
    let table = fs::read_to_string("/etc/fstab").ok()?;
    let mounted = fs::read_to_string("/proc/self/mountinfo").ok()?;
    let directory = resolved(&absolute(directory).ok()?);
    let entries = table.lines().filter(|it| !it.trim_start().starts_with('#'));
    let points = entries.filter_map(|it| it.split_whitespace().nth(1));
    // The root of a chroot is not listed as mounted.
    let points = points.filter(|it| it.starts_with('/') && *it != "/");
    let points = points.map(|it| PathBuf::from(it.replace("\\040", " ")));
    // Mounted ones are not resolved, because a network file system may hang.
    let is_mounted = |point: &Path| Mount::all(&mounted).any(|it| Path::new(&it.point) == point);
    points.filter(|it| !is_mounted(it)).find(|point| {
        let point = resolved(point);
        directory.starts_with(&point) && !is_mounted(&point)
    })
}

/// An absolute path without symbolic links. It need not exist.
fn resolved(path: &Path) -> PathBuf {
    let known = path.ancestors().find_map(|above| {
        Some(
            above
                .canonicalize()
                .ok()?
                .join(path.strip_prefix(above).ok()?),
        )
    });
    known.unwrap_or_else(|| path.to_owned())
}
