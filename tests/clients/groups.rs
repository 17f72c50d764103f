//! Groups and their offsets in unusual situations: topics that are created again, a paused process, an unreadable log.

mod large;
mod queues;

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest, FindCoordinatorRequest, GroupId,
    HeartbeatRequest, JoinGroupRequest, SyncGroupRequest, TopicName,
};
use kafka_protocol::protocol::StrBytes;
use ringlog::protocol::messages::streams_group_heartbeat as streams;

use crate::common::alerts::assert_fire;
use crate::common::broker::{Kind, send_signal};
use crate::common::codes::NOT_COORDINATOR;
use crate::common::files::segments;
use crate::common::groups::{
    await_coordinator, await_offset, classic_join, commit, consumer_join, offset, offsets_request,
    streams_join,
};
use crate::common::wire::{Connection, decode_own, text};
use crate::common::{
    Broker, Options, announce, client, deps, is_ringlog, kafka, topics, wait_for, wait_until,
};

const LIMIT: Duration = Duration::from_secs(30);

fn group_id(id: &str) -> GroupId {
    GroupId(text(id))
}

/// Lets the broker create `__consumer_offsets`, and waits until all its coordinators have loaded.
fn find_coordinator(connection: &mut Connection) {
    await_coordinator(connection, "any", 0);
    // The hashes of these ids are consecutive, so each of the 50 partitions has one.
    for group in ('A'..).take(50).map(String::from) {
        await_offset(connection, &group, "any");
    }
}

#[test]
fn a_topic_created_again_has_no_offsets() {
    const ROUNDS: i64 = 20;
    let mut broker = Broker::start(Options::default());
    let mut connection = broker.connect();
    find_coordinator(&mut connection);
    for round in 0..ROUNDS {
        connection.create_topic("again", 1, &[]);
        assert_eq!(
            offset(&mut connection, "reader", "again"),
            Ok(-1),
            "{round}"
        );
        assert_eq!(
            commit(&mut connection, "reader", "again", 100 + round, ""),
            0
        );
        let found = offset(&mut connection, "reader", "again");
        assert_eq!(found, Ok(100 + round));
        if round + 1 < ROUNDS {
            assert_eq!(topics::delete(&mut connection, "again"), 0);
        }
    }
    assert_eq!(topics::delete(&mut connection, "again"), 0);
    connection.create_topic("again", 1, &[]);
    // The old offsets still exist at this time.
    broker.kill_and_restart();
    let mut connection = broker.connect();
    let found = await_offset(&mut connection, "reader", "again");
    assert_eq!(found, -1);
}

/// If the answer repeated the metadata for each repetition of the partition, it would have 400 MB.
#[test]
fn a_partition_that_is_named_often_is_answered_once() {
    let broker = Broker::start(Options::default());
    let mut connection = broker.connect();
    find_coordinator(&mut connection);
    connection.create_topic("named", 1, &[]);
    let metadata = "m".repeat(4_000);
    assert_eq!(commit(&mut connection, "reader", "named", 5, &metadata), 0);
    let answer = connection.call(5, &offsets_request("reader", "named", vec![0; 100_000]));
    let partitions = &answer.topics[0].partitions;
    assert_eq!((partitions.len(), partitions[0].committed_offset), (1, 5));
    let keys = vec![StrBytes::from_static_str("reader"); 100_000];
    let question = FindCoordinatorRequest::default().with_coordinator_keys(keys);
    assert_eq!(connection.call(4, &question).coordinators.len(), 1);
}

/// The process is paused for longer than the sessions. Members whose heartbeats wait in their sockets must stay.
#[test]
fn members_whose_heartbeats_have_arrived_do_not_expire() {
    const MEMBERS: usize = 24;
    let options = Options::quick_groups().set("group.min.session.timeout.ms", 100);
    let broker = Broker::start(options);
    find_coordinator(&mut broker.connect());
    let mut session = Duration::from_millis(1_500);
    let mut members = loop {
        let begun = Instant::now();
        let members = Vec::from_iter((0..MEMBERS).map(|at| {
            let mut connection = broker.connect();
            let group = format!("group-{session:?}-{at}");
            let heartbeat = enter(&mut connection, &group, session);
            (connection, heartbeat)
        }));
        send_signal(broker.pid(), "STOP");
        if begun.elapsed() < session {
            break members;
        }
        // The machine is slow, and the first sessions may have ended before the pause.
        send_signal(broker.pid(), "CONT");
        session *= 2;
    };
    for (connection, heartbeat) in &mut members {
        connection.send(3, heartbeat);
    }
    std::thread::sleep(session + Duration::from_millis(500));
    send_signal(broker.pid(), "CONT");
    for (at, (connection, _)) in members.iter_mut().enumerate() {
        let answer = connection.answer::<HeartbeatRequest>(3, LIMIT);
        assert_eq!(answer.error_code, 0, "member {at} has been expelled");
    }
}

/// Creates a group with one member, and returns its heartbeat request.
fn enter(connection: &mut Connection, group: &str, session: Duration) -> HeartbeatRequest {
    let join = classic_join(group, 600_000).with_session_timeout_ms(session.as_millis() as i32);
    let joined = connection.call(3, &join);
    assert_eq!(joined.error_code, 0);
    let member_id: StrBytes = joined.member_id;
    let sync = SyncGroupRequest::default()
        .with_group_id(group_id(group))
        .with_generation_id(joined.generation_id)
        .with_member_id(member_id.clone());
    assert_eq!(connection.call(3, &sync).error_code, 0);
    HeartbeatRequest::default()
        .with_group_id(group_id(group))
        .with_generation_id(joined.generation_id)
        .with_member_id(member_id)
}

#[test]
fn a_coordinator_that_cannot_read_its_log_tries_again() {
    check_retry(
        |log| set_immutable(log, true),
        |log| set_immutable(log, false),
    );
}

/// Without the check of the checksum, the damaged metadata would be returned.
#[test]
fn a_coordinator_with_a_damaged_log_serves_no_half_of_it() {
    check_retry(flip_a_bit, flip_a_bit);
}

/// Damages the oldest segment of the group log with `spoil`. Its groups must be unavailable until `mend` repairs it.
/// `spoil` returns false if it lacks the permission.
fn check_retry(spoil: fn(&Path) -> bool, mend: fn(&Path) -> bool) {
    const COMMITS: i64 = 300;
    if !is_ringlog() {
        return;
    }
    // A compaction could replace the segment first. If that fails, the partition is offline.
    let options = Options::default()
        .set("log.cleaner.enable", false)
        .set("offsets.topic.num.partitions", 1)
        .set("offsets.topic.segment.bytes", 1 << 20);
    let mut broker = Broker::start(options);
    let mut connection = broker.connect();
    find_coordinator(&mut connection);
    connection.create_topic("read", 1, &[]);
    for offset in 0..COMMITS {
        let metadata = "m".repeat(4_000);
        assert_eq!(
            commit(&mut connection, "reader", "read", offset, &metadata),
            0
        );
    }
    let before = broker.page();
    broker.terminate("TERM");
    let segments = segments(&broker.data_dir().join("__consumer_offsets-0"));
    assert!(segments.len() > 1, "the test needs a sealed segment");
    let oldest = &segments[0];
    if !spoil(oldest) {
        return announce("SKIPPED a test of the group log: chattr is refused");
    }
    broker.restart();
    let mut connection = broker.connect();
    await_unreadable(&broker, 1);
    let refused = offset(&mut connection, "reader", "read");
    let unreadable = broker.page();
    assert!(mend(oldest));
    assert_fire(&[before, unreadable], 0, &["RinglogGroupsUnavailable"]);
    assert_eq!(refused, Err(NOT_COORDINATOR));
    let said = "consumer groups of this partition are unavailable";
    broker.await_log(&[said]);
    let found = await_offset(&mut connection, "reader", "read");
    assert_eq!(found, COMMITS - 1);
    await_unreadable(&broker, 0);
}

fn await_unreadable(broker: &Broker, count: u64) {
    wait_until(&format!("{count} unreadable coordinators"), LIMIT, || {
        broker.metric("ringlog_unreadable_coordinators") == count
    });
}

/// Makes a file immutable, or reverts that. Not even root can open an immutable file for writing.
fn set_immutable(file: &Path, is_immutable: bool) -> bool {
    let flag = if is_immutable { "+i" } else { "-i" };
    let changed = Command::new("chattr").arg(flag).arg(file).status();
    changed.is_ok_and(|status| status.success())
}

/// Changes a byte in the middle of a file. A second call restores it.
fn flip_a_bit(path: &Path) -> bool {
    let file = File::options().read(true).write(true).open(path);
    let file = file.expect("a segment");
    let middle = file.metadata().expect("its size").len() / 2;
    let mut byte = [0];
    file.read_exact_at(&mut byte, middle).expect("a byte");
    byte[0] ^= 1;
    file.write_all_at(&byte, middle).is_ok()
}

#[test]
fn a_streams_application_learns_why_its_topic_is_missing() {
    let broker = Broker::start(Options::default());
    let mut connection = broker.connect();
    find_coordinator(&mut connection);
    connection.create_topic("lines", 1, &[]);
    let subtopology = streams::Subtopology {
        subtopology_id: "0",
        source_topics: vec!["lines"],
        state_changelog_topics: vec![streams::TopicInfo {
            name: "counts",
            replication_factor: 3,
            ..Default::default()
        }],
        ..Default::default()
    };
    let joining = streams_join("counters", subtopology);
    wait_for("the reason in the status", LIMIT, || {
        let frame = connection.call_own(0, &joining);
        let heard: streams::StreamsGroupHeartbeatResponse<'_> = decode_own(0, &frame);
        let mut details = heard.status?.into_iter().map(|it| it.status_detail);
        let is_reason =
            |it: &str| it.contains("Creation failed: counts (") && it.contains("factor");
        details.any(is_reason).then_some(())
    });
}

/// Runs a group whose members come and go, with these protocols in turns.
fn run_group(test: &str, protocols: &str) {
    let Some(mut command) = deps::python_client("confluent_kafka", "consumer_group.py") else {
        return deps::skip(test, "Python with confluent-kafka");
    };
    command.arg(protocols);
    if let Some(franz_go) = deps::installed("bin/franz-go") {
        command.env("FRANZ_GO", franz_go);
    }
    if deps::kafka_class_path().is_some() {
        let java = kafka::java();
        command.arg(java.get_program()).args(java.get_args());
        command.arg(deps::root().join("tests/clients/java/Member.java"));
    }
    let mut broker = Broker::start(
        Options::quick_groups()
            .set("group.min.session.timeout.ms", 3_000)
            .set("group.consumer.min.session.timeout.ms", 3_000)
            .set("group.consumer.session.timeout.ms", 6_000)
            .set("group.consumer.min.heartbeat.interval.ms", 200)
            .set("group.consumer.heartbeat.interval.ms", 500),
    );
    broker.connect().create_topic("jobs", 12, &[]);
    let verdict = client::run(&mut broker, command, 6 * LIMIT);
    assert_eq!(verdict, r#"{"read": 1440}"#);
}

#[test]
fn members_come_and_go_with_the_consumer_protocol() {
    run_group(
        "groups::members_come_and_go_with_the_consumer_protocol",
        "consumer",
    );
}

#[test]
fn members_with_both_protocols_share_a_group() {
    run_group(
        "groups::members_with_both_protocols_share_a_group",
        "classic,consumer",
    );
}

/// Kafka and Ringlog take turns with a data directory. The members of a group do not notice.
#[test]
fn members_keep_their_partitions_after_a_change_of_the_broker() {
    let test = "groups::members_keep_their_partitions_after_a_change_of_the_broker";
    if deps::skips_without_kafka(test) {
        return;
    }
    let steady = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(group_id("workers"))
        .with_member_id(text("first"))
        .with_rebalance_timeout_ms(-1);
    let joining = consumer_join("workers", "first", "jobs");
    let question =
        ConsumerGroupDescribeRequest::default().with_group_ids(vec![group_id("workers")]);
    for (first, next) in [(Kind::Kafka, Kind::Ringlog), (Kind::Ringlog, Kind::Kafka)] {
        let mut broker = Broker::start_kind(first, Options::quick_groups());
        let mut connection = broker.connect();
        connection.create_topic("jobs", 4, &[]);
        find_coordinator(&mut connection);
        let mut epoch = wait_for("the coordinator", LIMIT, || {
            let heard = connection.call(1, &joining);
            (heard.error_code == 0).then_some(heard.member_epoch)
        });
        let before = wait_for("a stable group", LIMIT, || {
            let beat = steady.clone().with_member_epoch(epoch);
            epoch = connection.call(1, &beat).member_epoch;
            let group = connection.call(1, &question).groups.remove(0);
            let member = group.members.first()?;
            let has_all = member.assignment.topic_partitions.first()?.partitions.len() == 4;
            (has_all && group.group_state == text("Stable")).then_some(group)
        });
        broker.terminate("TERM");
        broker.restart_as(next);
        let mut connection = broker.connect();
        let heard = wait_for("the coordinator", LIMIT, || {
            let heard = connection.call(1, &steady.clone().with_member_epoch(epoch));
            (heard.error_code == 0).then_some(heard)
        });
        assert_eq!((heard.member_epoch, heard.assignment), (epoch, None));
        assert_eq!(connection.call(1, &question).groups, [before]);
    }
}
