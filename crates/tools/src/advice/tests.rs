use std::os::unix::fs::symlink;

use super::*;

#[test]
fn values_are_compared_as_the_kernel_shows_them() {
    let is = |value: &str| Value::Is(value.to_owned());
    for (value, text, expected) in [
        (is("none"), "none [mq-deadline] kyber", Some("none")),
        (is("none"), "[none] mq-deadline", None),
        (is("none"), "[mq-deadline] kyber", None),
        (is("0"), "1", Some("0")),
        (is("0"), "0", None),
        (Value::Replace("a", "b"), "[a] b c", Some("b")),
        (Value::Replace("a", "b"), "a b [c]", None),
        (Value::AtLeast(vec![4096]), "128", Some("4096")),
        (Value::AtLeast(vec![4096]), "8192", None),
        (Value::AtLeast(vec![4, 80, 16]), "4 131 6", Some("4 131 16")),
        (Value::AtLeast(vec![4, 80, 16]), "4 80 16", None),
    ] {
        let should_be = value.instead_of(text);
        assert_eq!(should_be.as_deref(), expected, "{value:?} of {text:?}");
    }
}

#[test]
fn file_systems_are_judged() {
    for (line, expected) in [
        ("1 1 8:1 / / rw,noatime - xfs /dev/a rw", &[][..]),
        ("1 1 8:1 / / rw - ext4 /dev/a rw", &[Cost::Low]),
        (
            "1 1 8:1 / / rw,noatime - ext4 /dev/a rw,discard,data=journal",
            &[Cost::High, Cost::Medium],
        ),
        ("1 1 8:1 / / rw,noatime - zfs a rw", &[Cost::High]),
        (
            "1 1 8:1 / / rw,noatime - ext4 /dev/a rw,nobarrier",
            &[Cost::High],
        ),
    ] {
        let (_folder, host) = host(&[("proc/self/mountinfo", line)]);
        let findings = advise(&host, &[], &["/".into()]);
        let costs: Vec<Cost> = findings.iter().map(|finding| finding.cost).collect();
        assert_eq!(costs, expected, "{line}");
    }
}

/// A host with these files.
fn host(files: &[(&str, &str)]) -> (tempfile::TempDir, Host) {
    let folder = tempfile::tempdir().unwrap();
    for (path, text) in files {
        let path = folder.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, format!("{text}\n")).unwrap();
    }
    let host = Host {
        root: folder.path().to_owned(),
    };
    (folder, host)
}

#[test]
fn findings_come_in_the_order_of_their_cost() {
    let (folder, host) = host(&[
        ("proc/sys/net/core/somaxconn", "128"),
        ("proc/sys/net/ipv4/tcp_slow_start_after_idle", "1"),
        ("sys/devices/system/cpu/cpu1/cpuidle/state1/latency", "2"),
        ("sys/devices/system/cpu/cpu1/cpuidle/state1/disable", "0"),
        ("sys/devices/system/cpu/cpu1/cpuidle/state2/latency", "133"),
        ("sys/devices/system/cpu/cpu1/cpuidle/state2/disable", "0"),
        (
            "sys/devices/system/cpu/cpu2/cpufreq/scaling_governor",
            "powersave",
        ),
        (
            "proc/self/mountinfo",
            "1 1 8:1 / / rw,noatime - btrfs /dev/a rw",
        ),
        ("sys/block/sda/queue/rotational", "0"),
        ("sys/block/sda/queue/scheduler", "none [bfq]"),
        ("sys/block/sda/sda1/partition", "1"),
        ("proc/5/comm", "irqbalance"),
        ("proc/sys/kernel/numa_balancing", "1"),
    ]);
    let link = folder.path().join("sys/dev/block/8:1");
    fs::create_dir_all(link.parent().unwrap()).unwrap();
    symlink("../../block/sda/sda1", link).unwrap();
    let findings = advise(&host, &[1], &["/var/lib/ringlog".into()]);
    let shown: Vec<(Cost, &str)> = findings
        .iter()
        .map(|finding| (finding.cost, finding.is.as_str()))
        .collect();
    assert_eq!(
        shown,
        [
            (Cost::High, "/ is btrfs"),
            (
                Cost::Medium,
                "/sys/devices/system/cpu/cpu1/cpuidle/state2/disable is 0"
            ),
            (Cost::Medium, "/sys/block/sda/queue/scheduler is bfq"),
            (Cost::Medium, "/proc/sys/net/core/somaxconn is 128"),
            (Cost::Low, "irqbalance runs"),
            (
                Cost::Low,
                "/proc/sys/net/ipv4/tcp_slow_start_after_idle is 1"
            ),
        ]
    );
}

#[test]
fn an_idle_core_waits_where_the_system_can_have_it_wait() {
    for (governor, poll_ns, expected) in [
        ("haltpoll", "0", 1),
        ("haltpoll", "200000", 1),
        ("haltpoll", "2000000", 0),
        ("menu", "0", 0),
    ] {
        let (_folder, host) = host(&[
            ("sys/devices/system/cpu/cpuidle/current_governor", governor),
            ("sys/module/haltpoll/parameters/guest_halt_poll_ns", poll_ns),
        ]);
        let findings = advise(&host, &[0], &["/".into()]);
        assert_eq!(findings.len(), expected, "{governor} {poll_ns}");
    }
}

#[test]
fn nodes_are_counted_before_they_are_balanced() {
    for (nodes, expected) in [(1, 0), (2, 1)] {
        let (folder, host) = host(&[
            ("proc/sys/kernel/numa_balancing", "1"),
            ("sys/devices/system/node/possible", "0-1"),
        ]);
        for node in 0..nodes {
            fs::create_dir(
                folder
                    .path()
                    .join(format!("sys/devices/system/node/node{node}")),
            )
            .unwrap();
        }
        assert_eq!(advise(&host, &[0], &["/".into()]).len(), expected);
    }
}
