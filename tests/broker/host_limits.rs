//! Resource limits of the host: too low to start, too low for all clients, and just enough.

use std::net::SocketAddr;
use std::process::Command;
use std::time::{Duration, Instant};

use kafka_protocol::messages::ApiVersionsRequest;

use crate::common::broker::ringlog_command;
use crate::common::refusal::{assert_nothing_created, finish, one_line_and_exit_one};
use crate::common::wire::{Connection, Heard, LATEST, batch, produce_to_all};
use crate::common::{Broker, Options, PATIENCE, announce, is_ringlog, proc, wait_until};

#[test]
fn what_the_host_refuses_is_said_with_what_to_do() {
    if !is_ringlog() {
        return;
    }
    let table: [(&[&str], &[&str]); 3] = [
        (
            &["prlimit", "--nofile=16"],
            &["open files is 16", "ulimit -n"],
        ),
        (
            &["prlimit", "--nofile=150"],
            &["open files is 150", "--cores"],
        ),
        (
            &["prlimit", "--fsize=1048576"],
            &["file size limit is 1048576", "ulimit -f"],
        ),
    ];
    for (starter, expected) in table {
        let home = tempfile::tempdir().expect("a temporary directory");
        let options = Options::default().started_by(starter);
        let any = SocketAddr::from(([127, 0, 0, 1], 0));
        let output = finish(&mut ringlog_command(home.path(), any, &options));
        let said = one_line_and_exit_one(&output);
        for part in expected {
            assert!(said.contains(part), "no {part:?} in: {said}");
        }
        assert_nothing_created(home.path());
    }
}

#[test]
fn soft_limits_are_raised_to_the_hard_ones() {
    if !is_ringlog() {
        return;
    }
    for limit in [
        "--nofile=32:512",
        "--memlock=4096:524288",
        "--fsize=4096:unlimited",
    ] {
        let broker = Broker::start(Options::default().started_by(&["prlimit", limit]));
        broker.connect().create_topic("served", 2, &[]);
    }
}

#[test]
fn out_of_descriptors_those_that_are_there_are_served_and_others_wait() {
    if !is_ringlog() {
        return;
    }
    let mut broker = Broker::start(Options::default().two_shards());
    let mut inside = broker.connect();
    inside.create_topic("served", 1, &[]);
    assert_eq!(inside.produce("served", 0, batch(&[b"before"])), (0, 0));
    limit_open_files(&broker, proc::open_files(broker.pid()));

    let mut outside: Vec<Connection> = (0..20).map(|_| broker.connect()).collect();
    broker.await_log(&["cannot accept"]);
    let (cpu_ms, watched) = (proc::cpu_ms(broker.pid()), Instant::now());
    for offset in 1..21 {
        let answer = inside.produce("served", 0, batch(&[b"meanwhile"]));
        assert_eq!(answer, (0, offset));
        std::thread::sleep(Duration::from_millis(100));
    }
    let cpu_ms = proc::cpu_ms(broker.pid()) - cpu_ms;
    let percent = u128::from(cpu_ms) * 100 / watched.elapsed().as_millis();
    announce(&format!("out of descriptors: {percent}% of a core"));
    assert!(
        percent < 50,
        "{percent}% of a core while nobody can be let in"
    );
    // Each of the two shards may log this line from time to time.
    let complaints = broker.log().matches("cannot accept").count();
    assert!(complaints <= 4, "{complaints} lines\n{}", broker.log());

    limit_open_files(&broker, 1024);
    for connection in &mut outside {
        assert_eq!(connection.metadata("served").topics[0].error_code, 0);
    }
    broker.assert_alive();
}

/// Sets the soft limit of a running broker.
fn limit_open_files(broker: &Broker, limit: usize) {
    let (pid, limit) = (broker.pid().to_string(), format!("--nofile={limit}:"));
    let set = Command::new("prlimit")
        .args(["--pid", &pid, &limit])
        .status();
    assert!(set.is_ok_and(|status| status.success()), "prlimit failed");
}

/// An open segment needs two descriptors, and all partitions are used at the same time.
#[test]
fn more_partitions_than_descriptors_are_served_and_recovered() {
    if !is_ringlog() {
        return;
    }
    const PARTITIONS: i32 = 800;
    let mut broker = Broker::start(Options::default().started_by(&["prlimit", "--nofile=1024"]));
    let mut connection = broker.connect();
    connection.create_topic("wide", PARTITIONS, &[]);
    let request = produce_to_all("wide", PARTITIONS, -1, batch(&[b"one"]));
    for round in 0..2 {
        let answer = connection.call(7, &request);
        let answers = &answer.responses[0].partition_responses;
        assert_eq!(answers.len(), PARTITIONS as usize);
        for answer in answers {
            let stored = (answer.error_code, answer.base_offset);
            assert_eq!(stored, (0, round), "partition {}", answer.index);
        }
        let open = proc::open_files(broker.pid());
        announce(&format!(
            "{PARTITIONS} partitions take {open} of 1024 descriptors"
        ));
        assert!(open < 1024);
        broker.kill_and_restart();
        connection = broker.connect();
        for partition in 0..PARTITIONS {
            let end = connection.list_offset("wide", partition, LATEST);
            assert_eq!(end, round + 1, "partition {partition}");
        }
    }
    assert!(!broker.log().contains("ERROR"), "{}", broker.log());
}

#[test]
fn connections_leave_the_partitions_their_descriptors() {
    if !is_ringlog() {
        return;
    }
    let mut broker = Broker::start(Options::default().started_by(&["prlimit", "--nofile=300"]));
    let mut inside = broker.connect();
    inside.create_topic("served", 16, &[]);
    let crowd: Vec<Connection> = (0..300).map(|_| broker.connect()).collect();
    for partition in 0..16 {
        let answer = inside.produce("served", partition, batch(&[b"meanwhile"]));
        assert_eq!(answer, (0, 0), "partition {partition}\n{}", broker.log());
    }
    drop(crowd);
    wait_until("a place for another connection", PATIENCE, || {
        let mut connection = broker.connect();
        let request = ApiVersionsRequest::default();
        connection.send(0, &request);
        matches!(connection.hear(PATIENCE), Heard::Frame(_))
    });
    broker.assert_alive();
}
