//! `ringlog tune` on a simulated host: a directory in place of `/`, with its own `ethtool` and `mount`.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;

use crate::common::broker::ringlog_binary;

/// A file with its first text, and the step that changes it with the new text.
const FILES: &str = "\
sys/devices/system/cpu/online | 0-3
sys/devices/system/cpu/cpu0/cpufreq/scaling_governor | schedutil
sys/devices/system/cpu/cpu2/cpufreq/scaling_governor | schedutil | frequency | performance
sys/devices/system/cpu/cpu2/cpuidle/state0/latency | 0
sys/devices/system/cpu/cpu2/cpuidle/state0/disable | 0
sys/devices/system/cpu/cpu2/cpuidle/state2/latency | 133
sys/devices/system/cpu/cpu2/cpuidle/state2/disable | 0 | idle-states | 1
sys/devices/system/cpu/cpuidle/current_governor | haltpoll
sys/module/haltpoll/parameters/guest_halt_poll_ns | 200000 | halt-poll | 2000000
sys/devices/system/node/node0/cpu2/online | 1
sys/devices/system/node/node1/cpu3/online | 1
sys/class/net/eth0/device/numa_node | 0
sys/class/net/eth0/device/msi_irqs/40 | msix
sys/class/net/eth0/device/msi_irqs/41 | msix
sys/class/net/eth0/queues/rx-0/rps_cpus | 0 | steering | 3
sys/class/net/eth0/queues/tx-0/xps_cpus | 0 | steering | 5
sys/class/net/eth0/queues/tx-1/xps_cpus | 0000,0000000a
sys/block/sda/sda1/partition | 1
sys/block/sda/queue/rotational | 0
sys/block/sda/queue/scheduler | none [mq-deadline] kyber | scheduler | none
sys/block/sda/queue/rq_affinity | 1 | completions | 2
sys/block/sda/queue/write_cache | write back | write-cache | write through
sys/kernel/mm/transparent_hugepage/enabled | [always] madvise never | transparent-huge-pages | madvise
sys/kernel/mm/transparent_hugepage/defrag | always madvise [never]
proc/irq/40/smp_affinity_list | 0-3 | interrupts | 0
proc/irq/41/smp_affinity_list | 2 | interrupts | 1
proc/net/route | eth0 00000000 0100A8C0
proc/meminfo | HugePages_Total: 8 HugePages_Free: 5 HugePages_Rsvd: 2
proc/sys/net/core/somaxconn | 128 | backlog | 4096
proc/sys/net/core/wmem_max | 33554432
proc/sys/net/ipv4/tcp_rmem | 4096 131072 6291456 | buffers | 4096 131072 16777216
proc/sys/net/ipv4/tcp_slow_start_after_idle | 1 | slow-start | 0
proc/sys/kernel/io_uring_disabled | 2 | io-uring | 0
proc/sys/kernel/numa_balancing | 1 | numa | 0
proc/sys/fs/file-max | 65536 | open-files | 1048576
proc/sys/vm/nr_hugepages | 8 | huge-pages | 5
mount/atime | relatime | noatime | noatime
mount/discard | discard | discard | nodiscard
ethtool/rx | 512 | rings | 2048
ethtool/tx | 8192
ethtool/adaptive-rx | off | coalescing | on";

const SAFE: &str = "halt-poll frequency idle-states scheduler backlog transparent-huge-pages numa buffers slow-start \
                    completions open-files noatime";
const RISKY: &str = "discard io-uring write-cache interrupts steering rings coalescing huge-pages";

/// With the file `kill`, it kills the command after its change. With `ignore`, it changes nothing.
const ETHTOOL: &str = r#"#!/bin/sh
cd "${0%/*}/../ethtool" || exit
case $1 in
    -g) printf 'Pre-set maximums:\nRX: 2048\nTX: 8192\nCurrent hardware settings:\nRX: %s\nTX: %s\n' $(cat rx tx) ;;
    -c) echo "Adaptive RX: $(cat adaptive-rx)  TX: n/a" ;;
    *) [ -e ignore ] || echo "$4" > "$3"; if [ -e kill ]; then rm kill; kill -9 $PPID; fi ;;
esac"#;

/// Like the real one, it leaves `noatime` only with `atime`.
const MOUNT: &str = r#"#!/bin/sh
cd "${0%/*}/../mount" && [ "$1 $4" = "--options-source=mtab /" ] || exit
case $3 in *discard) echo "${3##*,}" > discard ;; *,atime,* | *,noatime) echo "${3##*,}" > atime ;; esac
echo "1 1 8:1 / / rw,$(cat atime) - ext4 /dev/sda1 rw,$(cat discard)" > ../proc/self/mountinfo"#;

#[test]
fn risky_steps_need_their_names_and_undo_restores_all() {
    let host = Host::new();
    let plan = host.tune("", 2);
    assert!(
        plan.contains("plan:  /proc/sys/net/core/somaxconn: 128 -> 4096\n"),
        "{plan}"
    );
    assert!(
        plan.contains("by hand: the shard on core 3 is not on NUMA node 0 with eth0"),
        "{plan}"
    );
    host.tune(RISKY, 2);
    host.assert_applied("");
    assert!(!host.path("run").exists());

    host.tune("backlog --yes", 0);
    host.assert_applied("backlog");
    // The journal keeps the first value.
    host.write("proc/sys/net/core/somaxconn", "256");
    host.tune("--yes", 0);
    host.assert_applied(SAFE);
    host.tune(&format!("{RISKY} --yes"), 0);
    host.assert_applied(&format!("{SAFE} {RISKY}"));
    let plan: Value = serde_json::from_str(&host.tune("--json", 0)).expect("JSON");
    assert_eq!(plan["changes"], Value::Array(Vec::new()));

    host.tune("undo", 0);
    host.assert_applied("");
    assert_eq!(host.tune("undo", 0), "Nothing to undo.\n");
}

#[test]
fn undo_works_after_a_kill_between_two_changes() {
    let host = Host::new();
    host.write("ethtool/kill", "");
    host.tune("backlog rings huge-pages --yes", -1);
    host.assert_applied("backlog rings");
    host.tune("undo", 0);
    host.assert_applied("");
}

#[test]
fn nothing_changes_without_a_journal() {
    let host = Host::new();
    host.write("run/ringlog-tune/journal.json", "damaged");
    assert!(host.tune("--yes", 1).contains("cannot use the journal"));
    host.assert_applied("");
}

#[test]
fn a_failure_stops_no_other_change_and_undo_tries_again() {
    let host = Host::new();
    host.write("ethtool/ignore", "");
    let said = host.tune("rings huge-pages --yes", 1);
    assert!(
        said.contains("FAILED the RX ring of eth0: 512 -> 2048: the value is 512 afterwards"),
        "{said}"
    );
    host.assert_applied("huge-pages");
    fs::remove_file(host.path("ethtool/ignore")).expect("our file");
    host.tune("coalescing --yes", 0);

    host.write("ethtool/ignore", "");
    for _ in 0..2 {
        assert!(host.tune("undo", 1).contains("FAILED adaptive-rx of eth0"));
        host.assert_applied("coalescing");
    }
    // A device that was removed has nothing to restore.
    fs::remove_dir_all(host.path("sys/class/net/eth0")).expect("our folder");
    host.tune("undo", 0);
}

struct Host(tempfile::TempDir);

fn files() -> impl Iterator<Item = Vec<&'static str>> {
    FILES.lines().map(|line| line.split(" | ").collect())
}

/// The selected value of a choice, or the whole text.
fn chosen(text: &str) -> &str {
    text.split(['[', ']']).nth(1).unwrap_or(text).trim()
}

impl Host {
    fn new() -> Host {
        let host = Host(tempfile::tempdir().expect("a temporary directory"));
        files().for_each(|file| host.write(file[0], file[1]));
        host.write(
            "proc/self/mountinfo",
            "1 1 8:1 / / rw,relatime - ext4 /dev/sda1 rw,discard",
        );
        fs::create_dir_all(host.path("sys/dev/block")).expect("a writable directory");
        symlink("../../block/sda/sda1", host.path("sys/dev/block/8:1")).expect("a link");
        for (path, text) in [("bin/ethtool", ETHTOOL), ("bin/mount", MOUNT)] {
            host.write(path, text);
            fs::set_permissions(host.path(path), fs::Permissions::from_mode(0o755))
                .expect("our file");
        }
        host
    }

    fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.path(path);
        fs::create_dir_all(path.parent().expect("a folder")).expect("a writable directory");
        fs::write(path, format!("{text}\n")).expect("a writable directory");
    }

    /// Runs the command, and checks its exit code. A kill has the code -1.
    fn tune(&self, line: &str, code: i32) -> String {
        let mut command = Command::new(ringlog_binary());
        command
            .args(["tune", "--cores", "2-3", "--root"])
            .arg(self.0.path());
        command.args(line.split_whitespace());
        let (output, said) = crate::check::run(command);
        assert_eq!(output.status.code().unwrap_or(-1), code, "{line}: {said}");
        said
    }

    /// Checks that exactly these steps have changed their files.
    fn assert_applied(&self, steps: &str) {
        for file in files() {
            let expected = match file[..] {
                [_, _, step, after] if steps.split(' ').any(|it| it == step) => after,
                _ => file[1],
            };
            let text = fs::read_to_string(self.path(file[0])).expect("our file");
            assert_eq!(chosen(&text), chosen(expected), "{}", file[0]);
        }
    }
}
