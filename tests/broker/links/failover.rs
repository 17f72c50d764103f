//! A failover needs no source, and a link in the other direction fails back.

use std::collections::BTreeMap;

use ringlog::protocol::records::BatchBuilder;
use serde_json::{Value, json};

use super::events::await_removed_file;
use super::offsets::await_start_offset;
use super::relay::Relay;
use super::{POLICY_VIOLATION, await_metric, link, pair, try_write};
use crate::common::broker::{Kind, send_signal};
use crate::common::groups::{
    await_commit, await_coordinator, await_offset, commit_request, reset_share_group,
};
use crate::common::links::logs::{await_copy, read_committed, values};
use crate::common::links::source::{Transaction, create_with, idempotent_batch, write};
use crate::common::links::{Link, partition_of};
use crate::common::transactions::new_producer;
use crate::common::{Options, PATIENCE, client, deps};

/// The offsets that a failover skips by default, after the source's last known end.
const GAP: i64 = 1_000_000;
const NOT_ENOUGH_REPLICAS: i16 = 19;

#[test]
fn a_failover_from_a_frozen_source_aborts_transactions_and_reuses_no_offset() {
    let (source, mut target) = pair(Options::default());
    let (from, to) = (source.address(), target.address());
    let mut connection = source.connect();
    connection.create_topic("t", 1, &[]);
    let producer = new_producer(&mut connection, None);
    let numbered = |sequence: i32, value: &str| {
        idempotent_batch(BatchBuilder::new(), &producer, sequence, value)
    };
    assert_eq!(connection.produce("t", 0, numbered(0, "first")).0, 0);
    let open = ["open", "open too"].map(|id| Transaction::begin(from, "t", id));
    write(from, "t", &["behind the transactions"]);
    let large = "x".repeat(100_000);
    for sequence in 1..=20 {
        let written = connection.produce("t", 0, numbered(sequence, &large));
        assert_eq!(written.0, 0);
    }
    let source_end: i64 = 24;
    // At this rate, the copy takes half an hour.
    let link = link("main", &source, &target, "--topics t --rate 1000");
    link.await_partition("t", "a lag", |it| {
        it["high_watermark"].as_i64() >= Some(4) && it["lag_records"].as_i64() > Some(0)
    });
    let labels = [("link", "main"), ("topic", "t")];
    await_metric(&target, "ringlog_link_lag_records", &labels, |it| it > 0.0);

    send_signal(source.pid(), "STOP");
    link.assert_exit("failover", 2);
    assert_eq!(try_write(&target, "t"), POLICY_VIOLATION);
    let status = link.apply("failover");
    let partition = partition_of(&status, "t");
    let copy_end = partition["copy_end"].as_i64().expect("an offset");
    assert!((4..source_end).contains(&copy_end), "{partition}");
    assert_eq!(partition["lag_records"], source_end - copy_end);
    assert_eq!(partition["is_writable"], true);
    let aborted = json!([
        {"producer_id": open[0].producer_id(), "first_offset": 1},
        {"producer_id": open[1].producer_id(), "first_offset": 2},
    ]);
    assert_eq!(partition["aborted"], aborted);

    // A producer of the source continues, although the copy lacks its last sequence numbers.
    let mut moved = target.connect();
    let [first, (error, offset)] = [(); 2].map(|()| moved.produce("t", 0, numbered(21, "moved")));
    assert_eq!(first.0, NOT_ENOUGH_REPLICAS);
    assert_eq!((error, offset), (0, source_end + GAP));
    let mut expected = vec![
        (0, "first".to_owned()),
        (3, "behind the transactions".to_owned()),
    ];
    expected.extend((4..copy_end).map(|it| (it, large.clone())));
    expected.push((offset, "moved".to_owned()));
    assert!(read_committed(to, "t") == expected);

    // The source's return changes nothing.
    send_signal(source.pid(), "CONT");
    for transaction in open {
        transaction.end(true);
    }
    target.kill_and_restart();
    assert_eq!(write(to, "t", &["restarted"]), offset + 1);
    expected.push((offset + 1, "restarted".to_owned()));
    assert!(read_committed(to, "t") == expected);
}

#[test]
fn running_clients_continue_when_the_address_moves() {
    let Some(program) = deps::python_client("confluent_kafka", "failover.py") else {
        return deps::skip(
            "running_clients_continue_when_the_address_moves",
            "confluent-kafka",
        );
    };
    let (source, target) = pair(Options::quick_groups());
    let (from, to) = (source.address(), target.address());
    source.connect().create_topic("t", 1, &[]);
    let link = link("main", &source, &target, "--topics t");
    let relay = Relay::to(from);
    let mut is_paused = false;
    let verdict = client::run_with(&relay.address.to_string(), program, PATIENCE, || {
        if std::mem::replace(&mut is_paused, true) {
            send_signal(source.pid(), "STOP");
            link.apply("failover");
            relay.move_to(to);
        } else {
            await_copy(from, to, "t");
            link.apply("pause");
            link.await_status("the pause", |it| it["state"] == "paused");
        }
    });

    let named = |name: &'static str| (0..5).map(move |it| format!("{name} {it}"));
    let stored = Vec::from_iter(named("copied").chain(named("moved")));
    assert_eq!(values(to, "t"), stored);
    let mut verdict: Value = serde_json::from_str(&verdict).expect("JSON");
    let read: Vec<(i64, String)> = serde_json::from_value(verdict["read"].take()).expect("records");
    let mut by_offset = BTreeMap::new();
    for (offset, value) in read.iter().chain(&read_committed(to, "t")) {
        let first = by_offset.entry(*offset).or_insert_with(|| value.clone());
        assert_eq!(*first, *value, "offset {offset} names two records");
    }
    let seen = named("copied").chain(named("lost")).chain(named("moved"));
    let read = read.into_iter().map(|(_, value)| value);
    assert_eq!(Vec::from_iter(read), Vec::from_iter(seen));
}

#[test]
fn a_failback_makes_the_logs_equal_and_keeps_the_records_that_it_cuts() {
    let (mut old, standby) = pair(Options::default());
    let (first, second) = (old.address(), standby.address());
    create_with(first, "t", &["copied"]);
    Transaction::begin(first, "t", "committed").end(true);
    assert_eq!(values(first, "t"), ["copied", "committed"]);
    let _open = Transaction::begin(first, "t", "open");
    let forth = link("forth", &old, &standby, "--topics t");
    await_copy(first, second, "t");

    if old.kind() == Kind::Kafka {
        old.terminate("TERM");
        old.restart_as(Kind::Ringlog);
    }
    // A topic must not become a copy of its own copy. The next write shows that it has not.
    let circle = Link::at(first, "circle");
    circle.run(&format!(
        "create --source {second} --topics t --adopt --yes"
    ));
    circle.run("delete --yes");
    forth.apply("failover");
    let cut = write(first, "t", &["never copied"]);
    write(second, "t", &["written at the standby"]);
    // At the old primary, the groups have passed the record that the failback removes.
    for (broker, offset) in [(&old, cut + 1), (&standby, 1)] {
        let mut connection = broker.connect();
        for group in ["app", "workers"] {
            await_coordinator(&mut connection, group, 0);
        }
        await_commit(&mut connection, 7, &commit_request("app", "t", offset, ""));
        reset_share_group(&mut connection, "workers", "t", offset);
    }

    let back = link("back", &standby, &old, "--topics t --adopt");
    // The plan waits for the fault. Without one, there would be nothing to confirm.
    back.assert_exit("truncate", 2);
    assert_eq!(back.await_fault("t", "diverged")["cut_offset"], cut);
    assert_eq!(try_write(&old, "t"), POLICY_VIOLATION);
    back.apply("truncate");
    await_copy(second, first, "t");
    await_removed_file(&old, "t", "never copied");

    let last = write(second, "t", &["last at the standby"]);
    back.apply("promote");
    assert_eq!(await_offset(&mut old.connect(), "app", "t"), 1);
    await_start_offset(&mut old.connect(), 1);
    await_copy(second, first, "t");
    assert_eq!(write(first, "t", &["back"]), last + 1);
    let expected = [
        "copied",
        "committed",
        "written at the standby",
        "last at the standby",
        "back",
    ];
    assert_eq!(values(first, "t"), expected);
}
