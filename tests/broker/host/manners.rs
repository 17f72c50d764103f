//! Cores, threads and files on a host that the broker shares.

use std::fs;
use std::process::Command;
use std::time::Duration;

use kafka_protocol::messages::{ProduceRequest, ProduceResponse};
use kafka_protocol::records::Compression;
use serde_json::{Value, json};

use super::{keeps_records, skips};
use crate::common::broker::{ringlog_binary, send_signal};
use crate::common::mount::{in_control_group, may_mount};
use crate::common::refusal::finish;
use crate::common::wire::{Heard, batch, compressed_batch, produce_request, produce_to_all};
use crate::common::{Broker, Options, PATIENCE, proc};

fn allowed_cores() -> Vec<usize> {
    ringlog::io::executor::allowed_cores().expect("the cores")
}

#[test]
fn the_number_of_shards_follows_the_control_group() {
    if !may_mount("the_number_of_shards_follows_the_control_group") || allowed_cores().len() < 2 {
        return;
    }
    for (quota, memory, of_hidden_parent, shards) in [
        ("50000", "max", "max", 1),
        ("150000", "max", "max", 2),
        ("max", "100000000", "max", 1),
        ("max", "max", "100000000", 1),
    ] {
        let inherit = format!(
            r#"echo hierarchical_memory_limit {of_hidden_parent} |
            tee /sys/fs/cgroup/memory.stat > /sys/fs/cgroup/memory/memory.stat && exec "$@""#
        );
        let home = tempfile::tempdir().expect("a temporary directory");
        let mut command = Command::new("env");
        command
            .args(in_control_group(quota, memory))
            .args(["sh", "-c", &inherit, "sh"])
            .arg(ringlog_binary())
            .current_dir(home.path());
        let output = finish(command.args([
            "check",
            "--json",
            "--listen=127.0.0.1:0",
            "--admin=127.0.0.1:0",
        ]));
        let report: Value =
            serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
        assert_eq!(
            [&report["shards"], &report["pinned"]],
            [&json!(shards), &json!(false)],
            "{quota} {memory} {of_hidden_parent}"
        );
    }
}

fn all_pass(answer: ProduceResponse) -> bool {
    let mut partitions = answer.responses[0].partition_responses.iter();
    partitions.all(|it| it.error_code == 0)
}

fn with_little_memory(test: &str) -> Option<Broker> {
    let mut options = Options::default().one_shard();
    options.starter = in_control_group("max", &(128 << 20).to_string());
    (!skips(test) && may_mount(test)).then(|| Broker::start(options))
}

#[test]
fn with_little_memory_clients_that_wait_for_their_answers_are_never_refused() {
    let Some(broker) = with_little_memory(
        "with_little_memory_clients_that_wait_for_their_answers_are_never_refused",
    ) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("t", 100, &[]);
    // Small batches fill the journal, whose records stay in memory.
    let request = produce_to_all("t", 100, -1, batch(&[&[7; 4000]]));
    assert!((0..100).all(|_| all_pass(connection.call(7, &request))));
    assert!(broker.metric("ringlog_journal_written_bytes_total") > 8 << 20);

    // Each connection may send a small request, whatever the others have in flight.
    let mut crowd = Vec::from_iter((0..600).map(|_| broker.connect()));
    let request = produce_request("t", 0, -1, batch(&[&[7; 60_000]]));
    send_signal(broker.pid(), "STOP");
    crowd.iter_mut().for_each(|it| it.send(7, &request));
    send_signal(broker.pid(), "CONT");
    assert!(
        crowd
            .iter_mut()
            .all(|it| all_pass(it.answer::<ProduceRequest>(7, PATIENCE)))
    );
}

#[test]
fn with_little_memory_no_single_request_may_fill_it() {
    let Some(broker) = with_little_memory("with_little_memory_no_single_request_may_fill_it")
    else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[]);
    let mut produce = |mib: usize| {
        connection
            .produce(
                "t",
                0,
                compressed_batch(&[&vec![0; mib << 20]], Compression::Gzip),
            )
            .0
    };
    assert_eq!([produce(15), produce(17)], [0, 87]);
    connection.send_raw(&(17_u32 << 20).to_be_bytes());
    assert_eq!(connection.hear(PATIENCE), Heard::Closed);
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
    assert_eq!(
        cores_of_first_shard(Options::default().set("node.id", 2)),
        cores[1].to_string(),
        "two nodes on a host gather their loads on different cores"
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
fn further_threads_take_only_a_quarter_of_the_limit() {
    if skips("further_threads_take_only_a_quarter_of_the_limit") {
        return;
    }
    // The kernel does not hold root to this limit, and counts all processes of another user. So only root can try a low one.
    if !may_mount("further_threads_take_only_a_quarter_of_the_limit") {
        return;
    }
    let extras = |limit: &str| {
        let options = Options::default()
            .one_shard()
            .set("ringlog.io", "epoll")
            .set("ringlog.journal.bytes", 0);
        let broker = Broker::start(options.started_by(&["prlimit", limit]));
        let mut connection = broker.connect();
        connection.create_topic("t", 100, &[]);
        for _ in 0..3 {
            connection.call(7, &produce_to_all("t", 100, -1, batch(&[b"small"])));
        }
        let threads = |kind| proc::threads(broker.pid(), &format!("shard-0-{kind}"));
        let extras = ["io", "write", "sync"].map(|it| threads(it).saturating_sub(1));
        extras.iter().sum::<usize>()
    };
    assert!(extras("--nproc=12") <= 3);
    assert!(extras("--nproc=1000") > 3);
}

#[test]
fn writes_outlast_a_time_without_threads() {
    if skips("writes_outlast_a_time_without_threads")
        || !may_mount("writes_outlast_a_time_without_threads")
    {
        return;
    }
    // The limit does not hold for root. The capability lets another user write to the test's directory.
    let starter = [
        "setpriv",
        "--reuid=65534",
        "--inh-caps=+dac_override",
        "--ambient-caps=+dac_override",
    ];
    let broker = Broker::start(Options::default().one_shard().started_by(&starter));
    let limit = |soft: &str| {
        let mut command = Command::new("setpriv");
        command.args([
            "--reuid=65534",
            "prlimit",
            "--pid",
            &broker.pid().to_string(),
            soft,
        ]);
        assert!(finish(&mut command).status.success());
    };
    let mut connection = broker.connect();
    connection.create_topic("t", 20, &[]);
    limit("--nproc=1:");
    // The ring needs a worker only for the sync after a write that is not durable by itself.
    let mut request = produce_to_all("t", 20, 1, batch(&[&[7; 140_000]]));
    connection.send(7, &request);
    request.acks = -1;
    connection.send(7, &request);
    broker.await_log(&["cannot start a thread"]);
    // The kernel tries several times before it gives up.
    std::thread::sleep(Duration::from_millis(1500));
    limit("--nproc=1000:");
    assert!((0..2).all(|_| all_pass(connection.answer::<ProduceRequest>(7, PATIENCE))));
    assert_eq!(connection.produce("t", 0, batch(&[b"next"])), (0, 2));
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
