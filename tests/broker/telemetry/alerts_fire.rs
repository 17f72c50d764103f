//! Real faults of a single node, and the alerts that fire on its pages. Other alerts are tested beside their faults.

use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::process::Command;
use std::time::{Duration, SystemTime};

use kafka_protocol::messages::ProduceRequest;

use super::{LIMIT, come_and_go, ringlog, wait_for_value};
use crate::common::alerts::{assert_fire, assert_firing};
use crate::common::broker::{Kind, ringlog_binary};
use crate::common::client::Program;
use crate::common::codes::KAFKA_STORAGE_ERROR;
use crate::common::groups::await_coordinator;
use crate::common::metrics::{get, value};
use crate::common::mount::{self, broker_on};
use crate::common::transactions::begin_transaction;
use crate::common::wire::{batch, produce_request};
use crate::common::{Broker, Options, announce, deps, proc, wait_until};

const DISK_MIB: u32 = 64;

/// Stops one thread with PTRACE_SEIZE and PTRACE_INTERRUPT, until its own input ends.
const HOLD_THREAD: &str = "\
import ctypes, sys
trace = lambda request: ctypes.CDLL(None).ptrace(request, int(sys.argv[1]), None, None)
print(trace(0x4206) or trace(0x4207), flush=True)
sys.stdin.read()
";

/// The first page on which a series has changed.
fn next_page(broker: &Broker, last: &str, series: &str) -> String {
    wait_for_value(broker, series, |it| it != value(last, series))
}

/// The last write to a segment dates the records from before a start.
fn restart_an_hour_later(broker: &mut Broker, topic: &str) {
    broker.terminate("TERM");
    let segment = broker
        .data_dir()
        .join(format!("{topic}-0/00000000000000000000.log"));
    let earlier = SystemTime::now() - Duration::from_secs(3600);
    let dated = File::open(segment).and_then(|it| it.set_modified(earlier));
    dated.expect("a segment");
    broker.restart();
}

#[test]
fn each_alert_has_a_test() {
    let rules = Command::new(ringlog_binary())
        .args(["generate", "alerts"])
        .output();
    let rules = String::from_utf8(rules.expect("ringlog starts").stdout).expect("text");
    let names = Vec::from_iter(
        rules
            .lines()
            .filter_map(|it| it.trim().strip_prefix("- alert: ")),
    );
    assert!(names.len() > 20, "{rules}");
    for name in names {
        let mut search = Command::new("grep");
        search.args(["-rqF", "--include=*.rs", &format!("\"{name}\"")]);
        let found = search.arg(deps::root().join("tests")).status();
        assert!(found.expect("grep starts").success(), "{name}");
    }
}

#[test]
fn a_disk_fills_up() {
    let disk = mount::Kind::Ext4(DISK_MIB);
    let Some((broker, _mount)) = broker_on("a_disk_fills_up", disk, Options::default()) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[]);
    let free = format!(
        r#"ringlog_disk_free_bytes{{directory="{}"}}"#,
        broker.data_dir().display()
    );
    let mut pages = vec![broker.page()];
    let mut stranger = File::create(broker.data_dir().join("stranger")).expect("a file");
    for _ in 0..10 {
        let written = stranger
            .write_all(&vec![1; 2 << 20])
            .and_then(|()| stranger.sync_all());
        written.expect("room");
        pages.push(next_page(&broker, &pages[pages.len() - 1], &free));
    }
    assert_fire(&pages, 4, &["RinglogDiskFillsUp"]);

    pages.truncate(1);
    assert_eq!(connection.produce("t", 0, batch(&[b"before"])).0, 0);
    mount::fill(&broker.data_dir());
    for _ in 0..10 {
        wait_until("a refusal", LIMIT, || {
            connection.produce("t", 0, batch(&[&[7; 500_000]])).0 == KAFKA_STORAGE_ERROR
        });
        pages.push(wait_for_value(
            &broker,
            "ringlog_partitions_out_of_space",
            |it| it > Some(0.0),
        ));
    }
    assert_fire(
        &pages,
        1,
        &[
            "RinglogDiskNearlyFull",
            "RinglogDiskFull",
            "RinglogRequestsFail",
        ],
    );
    let status = broker.command(["status"]).output().expect("ringlog starts");
    let told = String::from_utf8_lossy(&status.stdout);
    assert!(
        !status.status.success() && told.contains("of node 1 is full"),
        "{told}"
    );
}

#[test]
fn a_disk_is_slow_and_hangs_and_fails() {
    const WAIT: &str = "ringlog_disk_waiting_seconds";
    let (test, disk) = (
        "a_disk_is_slow_and_hangs_and_fails",
        mount::Kind::Ext4(DISK_MIB),
    );
    let Some((broker, mount)) = broker_on(test, disk, Options::default()) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[]);
    assert_eq!(connection.produce("t", 0, batch(&[b"before"])).0, 0);
    let mut pages = vec![broker.page()];
    for seconds in [1.5, 1.5, 1.5, 10.0] {
        let frozen = mount.freeze();
        connection.send(7, &produce_request("t", 0, -1, batch(&[b"slow"])));
        pages.push(wait_for_value(&broker, WAIT, |it| it > Some(seconds)));
        if seconds == 10.0 {
            assert!(get(broker.admin(), "/api/overview").contains("1 disk of this broker hangs"));
        }
        drop(frozen);
        connection.answer::<ProduceRequest>(7, LIMIT);
        pages.push(wait_for_value(&broker, WAIT, |it| it < Some(1.0)));
    }
    assert_fire(&pages, 2, &["RinglogProduceSlow", "RinglogDiskHangs"]);

    mount.cut_power();
    assert_eq!(
        connection.produce("t", 0, batch(&[b"lost"])).0,
        KAFKA_STORAGE_ERROR
    );
    wait_until("an offline partition", LIMIT, || {
        broker.metric("ringlog_partitions_offline") == 1
    });
    assert_fire(
        &[pages.remove(0), broker.page()],
        0,
        &["RinglogPartitionsOffline"],
    );
}

#[test]
fn a_core_hangs() {
    const RESPONDS: &str = r#"ringlog_shard_responsive{shard="0"}"#;
    let broker = Broker::start_kind(Kind::Ringlog, Options::default());
    let before = wait_for_value(&broker, RESPONDS, |it| it == Some(1.0));
    let thread = proc::thread_ids(broker.pid(), "shard-0").into_iter().min();
    let mut python = Command::new("python3");
    python.args(["-c", HOLD_THREAD, &thread.expect("a shard").to_string()]);
    let mut holder = Program::start(&mut python, "");
    let said = BufReader::new(holder.0.stdout.take().expect("a pipe"))
        .lines()
        .next();
    if said.expect("a line").expect("text") != "0" {
        return announce("SKIPPED a_core_hangs: ptrace is refused");
    }
    let after = wait_for_value(&broker, RESPONDS, |it| it == Some(0.0));
    assert_fire(&[before, after], 0, &["RinglogCoreHangs"]);
}

#[test]
fn a_group_lags() {
    const SECONDS: &str = r#"ringlog_group_lag_seconds{group="shop",topic="orders"}"#;
    let mut broker = Broker::start_kind(Kind::Ringlog, Options::quick_groups());
    let mut connection = broker.connect();
    connection.create_topic("orders", 1, &[]);
    assert_eq!(
        connection.produce("orders", 0, batch(&[&b"a"[..]; 101])).0,
        0
    );
    ringlog(
        &broker,
        "group reset shop --topic orders --to earliest --yes",
    );
    let young = wait_for_value(&broker, SECONDS, |it| it.is_some());
    restart_an_hour_later(&mut broker, "orders");
    let old = wait_for_value(&broker, SECONDS, |it| it > Some(3000.0));
    assert_fire(&[young, old], 0, &["RinglogGroupLags"]);
}

#[test]
fn a_group_rebalances_often() {
    const COUNT: &str = r#"ringlog_group_rebalances_total{group="old"}"#;
    let broker = Broker::start_kind(Kind::Ringlog, Options::quick_groups());
    let (mut connection, mut pages) = (broker.connect(), vec![broker.page()]);
    await_coordinator(&mut connection, "old", 0);
    for _ in 0..16 {
        come_and_go(&mut connection);
        pages.push(next_page(&broker, &pages[pages.len() - 1], COUNT));
    }
    assert_fire(&pages, 2, &["RinglogGroupRebalancesOften"]);
}

#[test]
fn a_broker_crashes_often() {
    const START: &str = "process_start_time_seconds";
    let mut broker = Broker::start_kind(Kind::Ringlog, Options::default());
    let mut pages = vec![broker.page()];
    wait_until("three crashes", LIMIT, || {
        broker.kill_and_restart();
        pages.push(broker.page());
        pages.dedup_by_key(|it| value(it, START));
        pages.len() == 4
    });
    assert_fire(&pages, 1, &["RinglogRestartsOften"]);
}

#[test]
fn a_transaction_hangs() {
    let options = Options::quick_groups().set("transaction.partition.verification.enable", false);
    let mut broker = Broker::start_kind(Kind::Ringlog, options);
    broker.connect().create_topic("ledger", 1, &[]);
    begin_transaction(&broker, "ledger", "lost", false);
    let young = wait_for_value(&broker, "ringlog_oldest_transaction_seconds", |it| {
        it > Some(0.0)
    });
    assert_firing(&[[&young, &young]], &[]);
    restart_an_hour_later(&mut broker, "ledger");
    let old = wait_for_value(&broker, "ringlog_oldest_transaction_seconds", |it| {
        it > Some(3600.0)
    });
    assert_firing(&[[&young, &old]], &["RinglogTransactionHangs"]);
    ringlog(
        &broker,
        "txn abort --topic ledger -p 0 --offset 0 --older-than 0s --yes",
    );
    wait_for_value(&broker, "ringlog_late_transaction_partitions", |it| {
        it == Some(0.0)
    });
}
