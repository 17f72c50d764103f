//! Groups whose records fit into a batch only if they are compressed, and groups that use up their memory.

use std::collections::BTreeSet;

use bytes::Bytes;
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::{DescribeGroupsRequest, JoinGroupResponse};
use ringlog::protocol::records::{Batches, Codec};

use super::*;
use crate::common::groups::share_join;

const MEMBERS: usize = 30;
const UNKNOWN_SERVER_ERROR: i16 = -1;
const MEMBER_ID_REQUIRED: i16 = 79;

/// The metadata of a consumer of 1,000 topics.
fn subscription() -> Bytes {
    let mut bytes = vec![0, 0];
    bytes.extend(1_000i32.to_be_bytes());
    for topic in 0..1_000 {
        bytes.extend(40i16.to_be_bytes());
        bytes.extend(format!("{topic:0>40}").bytes());
    }
    bytes.extend((-1i32).to_be_bytes());
    bytes.into()
}

/// All members join, and the leader sends the assignments. Returns its error code.
fn rebalance(broker: &Broker) -> i16 {
    let mut connections: Vec<_> = (0..MEMBERS).map(|_| broker.connect()).collect();
    find_coordinator(&mut connections[0]);
    let small = classic_join("sink", 600_000);
    let mut join = small.clone();
    join.protocols[0].metadata = subscription();
    let promise = |connection: &mut Connection| {
        wait_for("a member id", LIMIT, || {
            let answer = connection.call(5, &join);
            (answer.error_code == MEMBER_ID_REQUIRED).then_some(answer.member_id)
        })
    };
    let ids: Vec<StrBytes> = connections.iter_mut().map(promise).collect();
    // Only a later rebalance waits for all members that have got an id. The first one ends with its delay.
    let alone = connections[0].call(5, &small.with_member_id(ids[0].clone()));
    assert_eq!((alone.error_code, alone.generation_id), (0, 1));
    for (connection, id) in connections.iter_mut().zip(&ids) {
        connection.send(5, &join.clone().with_member_id(id.clone()));
    }
    let hear = |connection: &mut Connection| connection.answer::<JoinGroupRequest>(5, LIMIT);
    let joined: Vec<JoinGroupResponse> = connections.iter_mut().map(hear).collect();
    assert!(
        joined
            .iter()
            .all(|it| (it.error_code, it.generation_id) == (0, 2))
    );
    let assignment = |id: &StrBytes| {
        SyncGroupRequestAssignment::default()
            .with_member_id(id.clone())
            .with_assignment(Bytes::from_static(&[0, 0, 0, 0, 0, 0, 255, 255, 255, 255]))
    };
    let sync = |id: &StrBytes| {
        SyncGroupRequest::default()
            .with_group_id(group_id("sink"))
            .with_generation_id(2)
            .with_member_id(id.clone())
    };
    let all = sync(&joined[0].leader).with_assignments(ids.iter().map(assignment).collect());
    connections[0].call(3, &all).error_code
}

/// The state of the group, and the number of its members.
fn described(broker: &Broker) -> (String, usize) {
    let mut connection = broker.connect();
    let question = DescribeGroupsRequest::default().with_groups(vec![group_id("sink")]);
    wait_for("the loaded group", 4 * LIMIT, || {
        let group = connection.call(4, &question).groups.remove(0);
        (group.error_code == 0).then(|| (group.group_state.to_string(), group.members.len()))
    })
}

fn options() -> Options {
    Options::quick_groups().set("offsets.topic.num.partitions", 1)
}

/// The codecs in the first partition of an internal topic, after a clean shutdown.
fn codecs(broker: &Broker, topic: &str) -> BTreeSet<i16> {
    let segment = broker.data_dir().join(format!("{topic}-0/{:020}.log", 0));
    let bytes = std::fs::read(segment).expect("a segment");
    let batches = Batches::new(&bytes).map(|batch| batch.expect("a batch"));
    let codecs = batches.filter_map(|batch| batch.header().attributes.codec());
    codecs.map(Codec::id).collect()
}

#[test]
fn the_log_says_why_a_large_group_does_not_become_stable() {
    let broker = Broker::start(options());
    assert_eq!(rebalance(&broker), UNKNOWN_SERVER_ERROR);
    broker.await_log(&["set offsets.topic.compression.codec"]);
}

#[test]
fn a_large_group_becomes_stable_with_each_codec_and_loads_again() {
    let stable = ("Stable".to_owned(), MEMBERS);
    for codec in 1..=4 {
        let mut broker = Broker::start(options().set("offsets.topic.compression.codec", codec));
        assert_eq!(rebalance(&broker), 0);
        broker.kill_and_restart();
        assert_eq!(described(&broker), stable);
        broker.terminate("TERM");
        assert_eq!(codecs(&broker, "__consumer_offsets"), [codec].into());
    }
}

#[test]
fn kafka_loads_a_large_compressed_group() {
    if deps::skips_without_kafka("groups::kafka_loads_a_large_compressed_group") {
        return;
    }
    let mut broker = Broker::start_formatted(options().set("offsets.topic.compression.codec", 3));
    assert_eq!(rebalance(&broker), 0);
    broker.terminate("TERM");
    broker.restart_as(Kind::Kafka);
    assert_eq!(described(&broker), ("Stable".to_owned(), MEMBERS));
}

#[test]
fn the_share_coordinator_has_a_codec_of_its_own() {
    let options = options()
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("share.coordinator.state.topic.compression.codec", 4);
    let mut broker = Broker::start(options);
    let mut connection = broker.connect();
    find_coordinator(&mut connection);
    connection.create_topic("jobs", 1, &[]);
    let joining = share_join("workers", "first", "jobs");
    wait_for("an initialized share-partition", LIMIT, || {
        let assignment = connection.call(1, &joining).assignment?;
        (!assignment.topic_partitions.is_empty()).then_some(())
    });
    broker.terminate("TERM");
    assert_eq!(codecs(&broker, "__share_group_state"), [4].into());
    assert_eq!(codecs(&broker, "__consumer_offsets"), [0].into());
}

#[test]
fn the_memory_of_members_and_offsets_counts_for_the_client() {
    const INVALID_COMMIT_OFFSET_SIZE: i16 = 28;
    const COORDINATOR_NOT_AVAILABLE: i16 = 15;
    let options = options()
        .set("ringlog.group.members.max.bytes", 20_000)
        .set("ringlog.group.offsets.max.bytes", 20_000);
    let broker = Broker::start(options);
    let mut connection = broker.connect();
    find_coordinator(&mut connection);
    connection.create_topic("jobs", 1, &[]);
    let mut groups = (0..1_000).map(|it| it.to_string());
    await_offset(&mut connection, "any", "jobs");
    let mut commits = groups
        .clone()
        .map(|group| commit(&mut connection, &group, "jobs", 1, ""));
    assert_eq!(
        commits.find(|error| *error != 0),
        Some(INVALID_COMMIT_OFFSET_SIZE)
    );
    let refusal = groups.find_map(|group| {
        let joining = consumer_join(&group, "first", "jobs");
        Some(connection.call(1, &joining).error_code).filter(|error| *error != 0)
    });
    assert_eq!(refusal, Some(COORDINATOR_NOT_AVAILABLE));
    for limit in ["group_members", "group_offsets"] {
        broker.await_log(&[limit, "is reached", "User:ANONYMOUS"]);
    }
}
