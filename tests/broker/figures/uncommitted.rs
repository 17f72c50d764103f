//! Consumers that have partitions, but have not committed an offset for all of them.

use bytes::Bytes;
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::{GroupId, SyncGroupRequest};
use serde_json::{Value, json};

use super::{columns, emptying_warnings, eventually, fields, has_words, reported_lags};
use crate::common::alerts::assert_fire;
use crate::common::broker::{Broker, Kind, Options};
use crate::common::groups::{
    await_commit, await_coordinator, classic_join, commit_request, consumer_join,
};
use crate::common::http::Http;
use crate::common::metrics::get;
use crate::common::wire::{Connection, batch, text};
use crate::common::{PATIENCE, wait_for, wait_until};

const SESSION_MS: i32 = 600_000;

/// Two partitions with 1,500 records each, and an empty one. The groups `classic` and `modern` have never committed, `partly` has an
/// offset for partition 0, and `manual` has the same offset, but no subscription.
fn broker_with_groups() -> Broker {
    let options = Options::quick_groups()
        .set("group.consumer.max.session.timeout.ms", SESSION_MS)
        .set("group.consumer.session.timeout.ms", SESSION_MS);
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let mut connection = broker.connect();
    connection.create_topic("orders", 3, &[]);
    for partition in 0..2 {
        let records = batch(&[&b"record"[..]; 1500]);
        assert_eq!(connection.produce("orders", partition, records), (0, 0));
    }
    await_coordinator(&mut connection, "classic", 0);
    for group in ["partly", "manual"] {
        await_commit(
            &mut connection,
            7,
            &commit_request(group, "orders", 500, ""),
        );
    }
    join_classic(&mut connection, "classic");
    join_classic(&mut connection, "partly");
    wait_until("an assignment", PATIENCE, || {
        let answer = connection.call(1, &consumer_join("modern", "member", "orders"));
        answer
            .assignment
            .is_some_and(|it| !it.topic_partitions.is_empty())
    });
    broker
}

/// Joins as the only member, and assigns itself all partitions.
fn join_classic(connection: &mut Connection, group: &str) {
    let joined = wait_for("a join", PATIENCE, || {
        Some(connection.call(3, &classic_join(group, SESSION_MS))).filter(|it| it.error_code == 0)
    });
    // The version, one topic, its three partitions, and no user data.
    let mut assignment = b"\0\0\0\0\0\x01\0\x06orders".to_vec();
    assignment.extend([3, 0, 1, 2, -1].into_iter().flat_map(i32::to_be_bytes));
    let assignment = SyncGroupRequestAssignment::default()
        .with_member_id(joined.member_id.clone())
        .with_assignment(Bytes::from(assignment));
    let request = SyncGroupRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_generation_id(joined.generation_id)
        .with_member_id(joined.member_id)
        .with_assignments(vec![assignment]);
    assert_eq!(connection.call(2, &request).error_code, 0);
}

#[test]
fn a_partition_without_a_commit_has_an_unknown_lag_unless_it_is_empty() {
    let broker = broker_with_groups();
    check_commands(&broker);
    check_console(&Http::at(broker.admin()));
    for (group, records, unknown) in [
        ("classic", None, 2.0),
        ("modern", None, 2.0),
        ("partly", Some(1000.0), 1.0),
        ("manual", Some(1000.0), 0.0),
    ] {
        let read = || reported_lags(&[broker.admin()], group, "orders");
        eventually(vec![(records, unknown)], read);
    }
    // The group `manual` has no unknown partitions, so its series must not make the alert pending.
    let page = get(broker.admin(), "/metrics");
    let manual = page.lines().filter(|it| it.contains(r#"group="manual""#));
    let pages = [Vec::from_iter(manual).join("\n"), page.clone()];
    assert_fire(&pages, 0, &["RinglogGroupLagUnknown"]);
}

#[test]
fn the_plan_to_delete_a_topic_names_consumers_that_have_never_committed() {
    let broker = broker_with_groups();
    let mut command = broker.command(["topic", "delete", "orders", "--json"]);
    let output = command.output().expect("a command");
    let plan: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    let expected = json!([["classic, manual, modern, partly"]]);
    assert_eq!(columns(&plan, "read_by_groups"), expected);
}

#[test]
fn the_plan_to_empty_a_topic_names_consumers_that_have_never_committed() {
    let broker = broker_with_groups();
    let expected = json!([
        "Some of these records have not been read by 2 groups: manual, partly.",
        "Without committed offsets, it is unknown whether these records have been read by 2 groups: classic, modern."
    ]);
    assert_eq!(emptying_warnings(broker.admin(), "orders"), expected);
}

#[test]
fn the_page_of_a_small_topic_reads_no_other_offsets_and_describes_no_idle_group() {
    const GROUPS: usize = 20;
    const METADATA_BYTES: usize = 4000;
    let broker = Broker::start_kind(Kind::Ringlog, Options::quick_groups());
    let mut connection = broker.connect();
    connection.create_topic("orders", 1, &[]);
    connection.create_topic("other", 1, &[]);
    await_coordinator(&mut connection, "reader", 0);
    let request = commit_request("reader", "orders", 0, "");
    await_commit(&mut connection, 7, &request);
    let metadata = "x".repeat(METADATA_BYTES);
    for number in 0..GROUPS {
        let request = commit_request(&format!("idle-{number}"), "other", 0, &metadata);
        await_commit(&mut connection, 7, &request);
    }

    let sent = || broker.metric("ringlog_sent_bytes_total");
    let (console, before) = (Http::at(broker.admin()), sent());
    eventually(json!([["reader", 0]]), || {
        columns(&console.get("/api/topic?name=orders")["groups"], "name lag")
    });
    eventually(true, || broker.page().contains(r#"api="OffsetFetch""#));
    assert!(!broker.page().contains(r#"api="DescribeGroups""#));
    let bytes = sent() - before;
    assert!(bytes < (GROUPS * METADATA_BYTES) as u64, "{bytes} bytes");
}

fn check_commands(broker: &Broker) {
    let run = |line: &str| {
        let output = broker.command(line.split(' ')).output().expect("a command");
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).expect("text")
    };
    let top = format!("top --interval 1 --admin {}", broker.admin());
    for (line, expected) in [
        (
            "group classic",
            &[
                "1 member, lag unknown",
                "orders 0 - 1,500 unknown",
                "orders 2 - 0 0",
            ][..],
        ),
        (
            "group modern",
            &["1 member, lag unknown", "orders 1 - 1,500 unknown"],
        ),
        ("group partly", &["1 member, at least 1,000 records behind"]),
        ("group manual", &["0 members, 1,000 records behind"]),
        (
            "group",
            &[
                "classic 0 unknown",
                "consumer 0 unknown",
                "classic 1 at least 1,000",
            ],
        ),
        (
            "topic",
            &["partly (at least 1000), manual (1000), modern (unknown), and 1 more"],
        ),
        (
            &top,
            &[
                "classic orders stable - unknown - no commits",
                "partly orders stable - at least 1,000",
            ],
        ),
    ] {
        let said = run(line);
        for words in expected {
            assert!(has_words(&said, words), "{line} lacks {words:?}:\n{said}");
        }
    }
    let groups: Value = serde_json::from_str(&run("group --json")).expect("JSON");
    let expected = json!([
        ["classic", null],
        ["manual", 1000],
        ["modern", null],
        ["partly", null]
    ]);
    assert_eq!(columns(&groups, "group lag"), expected);
}

fn check_console(console: &Http) {
    let expected = json!([
        ["classic", null, true],
        ["manual", 1000, false],
        ["modern", null, true],
        ["partly", 1000, true]
    ]);
    let groups = &console.get("/api/groups")["groups"];
    assert_eq!(columns(groups, "name lag is_partial"), expected);
    let readers = &console.get("/api/topic?name=orders")["groups"];
    let by_lag = json!([expected[3], expected[1], expected[2], expected[0]]);
    assert_eq!(columns(readers, "name lag is_partial"), by_lag);
    let reset = console.get("/api/group/reset?name=manual&to=latest");
    assert_eq!(fields(&reset, "skipped is_partial"), json!([1000, true]));
    let partly = console.get("/api/group?name=partly");
    assert_eq!(fields(&partly, "total committed"), json!([3, 1]));
    let group = console.get("/api/group?name=classic");
    assert_eq!(fields(&group, "lag lag_ms"), json!([null, null]));
    assert_eq!(
        columns(&group["members"], "partitions lag"),
        json!([[3, null]])
    );
    let rows = json!([[1500, null], [1500, null], [0, 0]]);
    assert_eq!(columns(&group["rows"], "end lag"), rows);
}
