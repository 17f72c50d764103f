//! The mounted file systems, as `/proc/self/mountinfo` lists them.

use std::path::Path;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Mount {
    /// The major and minor number, with a colon between them.
    pub device: String,
    pub point: String,
    pub kind: String,
    options: Vec<String>,
}

impl Mount {
    pub fn all(mountinfo: &str) -> impl Iterator<Item = Mount> {
        mountinfo.lines().filter_map(Mount::parse)
    }

    /// The file system of an absolute path.
    pub fn of(mountinfo: &str, path: &Path) -> Option<Mount> {
        let above = Mount::all(mountinfo).filter(|mount| path.starts_with(&mount.point));
        // If two are mounted at the same place, the later one hides the earlier.
        above.max_by_key(|mount| mount.point.len())
    }

    pub fn has(&self, option: &str) -> bool {
        self.options.iter().any(|had| had == option)
    }

    fn parse(line: &str) -> Option<Mount> {
        let (left, right) = line.split_once(" - ")?;
        let left: Vec<&str> = left.split(' ').collect();
        let right: Vec<&str> = right.split(' ').collect();
        let options = left.get(5)?.split(',').chain(right.get(2)?.split(','));
        Some(Mount {
            device: (*left.get(2)?).to_owned(),
            point: left.get(4)?.replace("\\040", " "),
            kind: (*right.first()?).to_owned(),
            options: options.map(str::to_owned).collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_is_on_the_nearest_mount_above_it() {
        let mounts = "29 1 259:1 / / rw,relatime shared:1 - ext4 /dev/vda1 rw,discard\n\
                      41 29 8:3 / /srv/my\\040data rw,noatime - xfs /dev/sda3 rw\n\
                      42 29 0:9 / /srv rw,noatime - tmpfs none rw";
        for (path, point, kind) in [
            ("/srv/my data/logs", "/srv/my data", "xfs"),
            ("/srv/my data", "/srv/my data", "xfs"),
            ("/srv/my database", "/srv", "tmpfs"),
            ("/srvx", "/", "ext4"),
        ] {
            let mount = Mount::of(mounts, Path::new(path)).unwrap();
            assert_eq!((mount.point.as_str(), mount.kind.as_str()), (point, kind));
        }
        assert_eq!(Mount::of("", Path::new("/")), None);
    }
}
