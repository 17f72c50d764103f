//! The limits that control groups set for this process, in version 1 or 2.

use std::fs;
use std::path::{Path, PathBuf};

/// The CPU time that the process may use, in cores. `None` if it has no quota.
pub(super) fn cpu_quota(root: &Path) -> Option<f64> {
    let quota = |group: PathBuf| {
        let (quota, period) = match read(&group, "cpu.max") {
            Some(both) => both.split_once(' ').map(|(a, b)| (a.into(), b.into()))?,
            None => (
                read(&group, "cpu.cfs_quota_us")?,
                read(&group, "cpu.cfs_period_us")?,
            ),
        };
        // No quota is `max` or -1.
        let (quota, period): (u64, u64) = (quota.parse().ok()?, period.parse().ok()?);
        (period > 0).then(|| quota as f64 / period as f64)
    };
    let quotas = groups(root, "cpu").into_iter().filter_map(quota);
    quotas.reduce(f64::min)
}

/// The memory beyond which the kernel kills the process, or slows it down. `None` if it has no limit.
pub(super) fn memory_bytes(root: &Path) -> Option<u64> {
    let limits = |group: PathBuf| {
        let files = ["memory.max", "memory.high", "memory.limit_in_bytes"];
        let own = files.map(|file| read(&group, file)?.parse().ok());
        own.into_iter().chain([inherited_memory_bytes(&group)])
    };
    let groups = groups(root, "memory").into_iter();
    groups.flat_map(limits).flatten().min()
}

/// In version 1, the lowest limit of a group and its parents. A container may not see those, as on Amazon ECS.
fn inherited_memory_bytes(group: &Path) -> Option<u64> {
    let statistics = read(group, "memory.stat")?;
    let mut lines = statistics.lines();
    let limit = lines.find_map(|it| it.strip_prefix("hierarchical_memory_limit "))?;
    limit.parse().ok()
}

/// The threads that the process may still start. `None` if it has no limit.
#[cfg(not(feature = "sim"))]
pub(super) fn threads_left(root: &Path) -> Option<u64> {
    let left = |group: PathBuf| {
        let [max, used] =
            ["pids.max", "pids.current"].map(|it| read(&group, it)?.parse::<u64>().ok());
        Some(max?.saturating_sub(used?))
    };
    groups(root, "pids").into_iter().filter_map(left).min()
}

/// The folders of the groups whose limits hold for the process.
fn groups(root: &Path, controller: &str) -> Vec<PathBuf> {
    let mount = root.join("sys/fs/cgroup");
    let lines = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    let mut folders = Vec::new();
    for line in lines.lines() {
        let (mount, group) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", group] => (mount.clone(), group),
            // Controllers that share a folder, such as `cpu,cpuacct`, each have a link to it.
            [_, names, group] if names.split(',').any(|it| it == controller) => {
                (mount.join(controller), group)
            }
            _ => continue,
        };
        // A container may see only its own group in the place of the root, but the whole path here.
        let parts = Vec::from_iter(group.split('/').filter(|it| !it.is_empty()));
        let mut endings = (0..=parts.len()).map(|from| PathBuf::from_iter(&parts[from..]));
        let own = endings
            .find(|it| mount.join(it).is_dir())
            .unwrap_or_default();
        // The limits of parents hold, too.
        folders.extend(own.ancestors().map(|group| mount.join(group)));
    }
    folders
}

fn read(group: &Path, file: &str) -> Option<String> {
    let text = fs::read_to_string(group.join(file)).ok()?;
    Some(text.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    const V1: &str = "5:cpuset:/x\n4:memory:/docker/a\n3:cpu,cpuacct:/docker/a\n0::/\n";
    const V2: &str = "0::/a/b\n";

    fn host(groups: &str, files: &[(&str, &str)]) -> tempfile::TempDir {
        let root = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, format!("{text}\n")).unwrap();
        };
        write("proc/self/cgroup", groups);
        write("sys/fs/cgroup/a/b/cgroup.procs", "");
        for (file, text) in files {
            write(&format!("sys/fs/cgroup/{file}"), text);
        }
        root
    }

    #[test]
    fn the_lowest_memory_limit_of_the_groups_counts() {
        for (groups, files, expected) in [
            (V2, &[("a/b/memory.max", "max")][..], None),
            (V2, &[("a/b/memory.max", "1000")], Some(1000)),
            (
                V2,
                &[("a/b/memory.max", "9"), ("a/memory.max", "2")],
                Some(2),
            ),
            (
                V2,
                &[("a/memory.max", "9"), ("a/memory.high", "7")],
                Some(7),
            ),
            (V2, &[("c/memory.max", "2000")], None),
            (V1, &[("memory/a/memory.limit_in_bytes", "50")], Some(50)),
            ("0::/", &[("memory.max", "3000")], Some(3000)),
            (
                V1,
                &[
                    ("memory/memory.limit_in_bytes", "9223372036854771712"),
                    ("memory/memory.stat", "rss 1\nhierarchical_memory_limit 70"),
                ],
                Some(70),
            ),
            (V1, &[("memory/memory.limit_in_bytes", "4000")], Some(4000)),
        ] {
            let root = host(groups, files);
            assert_eq!(memory_bytes(root.path()), expected, "{files:?}");
        }
    }

    #[test]
    fn the_lowest_quota_of_the_groups_counts() {
        let period = ("cpu/cpu.cfs_period_us", "100000");
        for (groups, files, expected) in [
            (V2, &[("a/b/cpu.max", "max 100000")][..], None),
            (V2, &[("a/b/cpu.max", "150000 100000")], Some(1.5)),
            (
                V2,
                &[("a/b/cpu.max", "8 2"), ("a/cpu.max", "1 2")],
                Some(0.5),
            ),
            (V2, &[("a/b/cpu.max", "1 0"), ("a/cpu.max", "")], None),
            ("0::/", &[("cpu.max", "200000 100000")], Some(2.0)),
            (V1, &[("cpu/cpu.cfs_quota_us", "250000"), period], Some(2.5)),
            (V1, &[("cpu/cpu.cfs_quota_us", "-1"), period], None),
        ] {
            let root = host(groups, files);
            assert_eq!(cpu_quota(root.path()), expected, "{files:?}");
        }
    }
}
