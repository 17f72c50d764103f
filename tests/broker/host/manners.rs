//! Cores, threads and files on a host that the broker shares.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use super::{keeps_records, skips};
use crate::common::broker::ringlog_binary;
use crate::common::mount::may_mount;
use crate::common::refusal::finish;
use crate::common::wire::batch;
use crate::common::{Broker, Options, proc};

fn allowed_cores() -> Vec<usize> {
    ringlog::io::executor::allowed_cores().expect("the cores")
}

/// The script stands in for the control groups, in a mount namespace of its own.
#[test]
fn the_number_of_shards_follows_the_control_group() {
    if !may_mount("the_number_of_shards_follows_the_control_group") || allowed_cores().len() < 2 {
        return;
    }
    let script = r#"mount -t tmpfs none /sys/fs/cgroup && cd /sys/fs/cgroup && mkdir cpu memory &&
        echo "$1 100000" | tee cpu.max > cpu/cpu.max && echo "$2" | tee memory.max > memory/memory.max &&
        cd "$3" && exec "$4" check --json --listen=127.0.0.1:0 --admin=127.0.0.1:0"#;
    for (quota, memory, shards) in [
        ("50000", "max", 1),
        ("150000", "max", 2),
        ("max", "100000000", 1),
    ] {
        let home = tempfile::tempdir().expect("a temporary directory");
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", &script, "sh", quota, memory]);
        let output = finish(command.arg(home.path()).arg(ringlog_binary()));
        let report: Value =
            serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
        assert_eq!(
            [&report["shards"], &report["pinned"]],
            [&json!(shards), &json!(false)],
            "{quota} {memory}"
        );
    }
}

#[test]
fn shards_are_pinned_only_if_they_have_all_cores() {
    let cores = allowed_cores();
    if skips("shards_are_pinned_only_if_they_have_all_cores") || cores.len() < 2 {
        return;
    }
    let two = format!("{},{}", cores[0], cores[1]);
    let cores_of_first_shard = |options: Options| {
        let broker = Broker::start(options.started_by(&["taskset", "--cpu-list", &two]));
        let first = proc::thread_ids(broker.pid(), "shard-0").into_iter().min();
        let status = format!(
            "/proc/{}/task/{}/status",
            broker.pid(),
            first.expect("a shard")
        );
        let status = fs::read_to_string(status).expect("it runs");
        let cores = status
            .lines()
            .find_map(|it| it.strip_prefix("Cpus_allowed_list:"));
        cores.expect("a line of the kernel").trim().to_owned()
    };
    assert_eq!(
        cores_of_first_shard(Options::default()),
        cores[0].to_string()
    );
    assert!(cores_of_first_shard(Options::default().one_shard()).contains(['-', ',']));
}

#[test]
fn a_broker_at_rest_has_started_no_threads_for_clients() {
    if skips("a_broker_at_rest_has_started_no_threads_for_clients") {
        return;
    }
    let broker = Broker::start(Options::default());
    for kind in [
        "read", "find", "open", "tls", "auth", "dns", "write", "sync",
    ] {
        assert_eq!(
            proc::threads(broker.pid(), &format!("shard-0-{kind}")),
            0,
            "{kind}"
        );
    }
    broker.connect().create_topic("t", 2, &[]);
    broker.connect().produce("t", 0, batch(&[b"first"]));
    assert!((0..2).any(|it| proc::threads(broker.pid(), &format!("shard-{it}-io")) > 0));
}

#[test]
fn a_file_system_needs_no_hard_links() {
    if skips("a_file_system_needs_no_hard_links") {
        return;
    }
    let calls = [
        libc::SYS_linkat,
        #[cfg(target_arch = "x86_64")]
        libc::SYS_link,
    ];
    keeps_records(&mut Broker::start(
        Options::default().refusing(&calls, libc::EPERM),
    ));
}
