//! Share groups: their members, their offsets, and the APIs that all groups share.

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use ringlog::protocol::messages::delete_share_group_offsets::DeleteShareGroupOffsetsRequestTopic;
use ringlog::protocol::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsRequestTopic,
};
use ringlog::protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig,
};
use ringlog::protocol::messages::offset_commit::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use ringlog::protocol::messages::*;

use super::find_coordinator::settle_coordinators;
use super::group_membership::Join;
use super::share_state::settle_share_coordinators;
use crate::client::{Request, request};
use crate::pair::Pair;

/// The type of the settings of groups.
const GROUP_RESOURCE: i8 = 32;

type Heartbeat<'a> = ShareGroupHeartbeatRequest<'a>;

pub fn run(pair: &mut Pair) {
    settings(pair);
    settle_coordinators(pair);
    pair.create_topic("sg", 2, &[]);
    pair.create_topic("sg-other", 1, &[]);
    settle_share_coordinators(pair, "sg");
    refusals(pair);
    members(pair);
    other_protocols(pair);
    offsets(pair);
}

fn steady<'a>(group_id: &'a str, member_id: &'a str, member_epoch: i32) -> Heartbeat<'a> {
    Heartbeat {
        group_id,
        member_id,
        member_epoch,
        ..Default::default()
    }
}

pub fn joining<'a>(group_id: &'a str, member_id: &'a str, topics: &[&'a str]) -> Heartbeat<'a> {
    Heartbeat {
        subscribed_topic_names: Some(topics.to_vec()),
        ..steady(group_id, member_id, 0)
    }
}

fn beat(pair: &mut Pair, what: &str, beat: &Heartbeat<'_>) {
    pair.ask(what, |_| request(1, beat));
}

pub fn describe(pair: &mut Pair, what: &str, groups: &[&str]) {
    let asked = ShareGroupDescribeRequest {
        group_ids: groups.to_vec(),
        include_authorized_operations: true,
    };
    pair.ask(what, |_| request(1, &asked));
}

/// Asks for these topics, or for all that the group has. Kafka retries a partition that does not exist for a long time.
pub fn offsets_of(version: i16, group_id: &str, topics: Option<&[&str]>) -> Request {
    let topic = |topic_name| DescribeShareGroupOffsetsRequestTopic {
        topic_name,
        partitions: (0..=i32::from(topic_name == "sg")).collect(),
    };
    let topics = topics.map(|names| names.iter().copied().map(topic).collect());
    let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id, topics }];
    request(version, &DescribeShareGroupOffsetsRequest { groups })
}

pub fn alter(group_id: &str, starts: &[(&str, i32, i64)]) -> Request {
    let topics = starts
        .iter()
        .map(|&(topic_name, partition_index, start_offset)| {
            let partitions = vec![AlterShareGroupOffsetsRequestPartition {
                partition_index,
                start_offset,
            }];
            AlterShareGroupOffsetsRequestTopic {
                topic_name,
                partitions,
            }
        });
    let topics = topics.collect();
    request(0, &AlterShareGroupOffsetsRequest { group_id, topics })
}

pub fn delete(group_id: &str, topics: &[&str]) -> Request {
    let topics = topics
        .iter()
        .map(|topic_name| DeleteShareGroupOffsetsRequestTopic { topic_name });
    let topics = topics.collect();
    request(0, &DeleteShareGroupOffsetsRequest { group_id, topics })
}

/// Waits until the group has stored that it has this number of share-partitions.
fn await_initialized(pair: &mut Pair, group: &str, partitions: usize) {
    pair.until(
        "initialize share-partitions",
        |_| offsets_of(1, group, None),
        |answer| {
            let answer: DescribeShareGroupOffsetsResponse<'_> = answer.decode();
            let topics = answer.groups.iter().flat_map(|it| &it.topics);
            topics.map(|it| it.partitions.len()).sum::<usize>() == partitions
        },
    );
}

fn settings(pair: &mut Pair) {
    for (name, value) in [
        ("share.assignment.interval.ms", "0"),
        ("share.auto.offset.reset", "by_duration:PT1H"),
        ("share.auto.offset.reset", "by_duration:P1M"),
        ("share.auto.offset.reset", "none"),
        ("share.delivery.count.limit", "11"),
        ("errors.deadletterqueue.topic.name", "__dead"),
    ] {
        let config = AlterableConfig {
            name,
            config_operation: 0,
            value: Some(value),
        };
        let asked = IncrementalAlterConfigsRequest {
            resources: vec![AlterConfigsResource {
                resource_type: GROUP_RESOURCE,
                resource_name: "sg",
                configs: vec![config],
            }],
            validate_only: false,
        };
        pair.ask(value, |_| request(1, &asked));
    }
}

fn refusals(pair: &mut Pair) {
    let long = "m".repeat(37);
    let in_no_rack = Heartbeat {
        rack_id: Some(" "),
        ..joining("sg-refused", "a", &["sg"])
    };
    for (what, asked) in [
        ("no group", joining("", "a", &["sg"])),
        ("no member", joining("sg-refused", "", &["sg"])),
        ("a blank member", joining("sg-refused", " ", &["sg"])),
        ("a long member", joining("sg-refused", &long, &["sg"])),
        ("no topics", joining("sg-refused", "a", &[])),
        ("no subscription", steady("sg-refused", "a", 0)),
        ("an empty rack", in_no_rack),
        ("an epoch below all", steady("sg-refused", "a", -2)),
        ("an unknown group", steady("sg-refused", "a", 1)),
        ("leaving an unknown group", steady("sg-refused", "a", -1)),
    ] {
        beat(pair, what, &asked);
    }
    describe(pair, "no such groups", &["sg-refused", ""]);
}

/// Which member keeps which partition depends on the order of a hash map in Kafka. So members share one partition.
fn members(pair: &mut Pair) {
    beat(
        pair,
        "the first member",
        &joining("sg", "a", &["sg-other", "sg-none"]),
    );
    await_initialized(pair, "sg", 1);
    let more = Heartbeat {
        member_epoch: 3,
        rack_id: Some("north"),
        ..joining("sg", "a", &["sg-other", "sg"])
    };
    beat(pair, "its partition", &steady("sg", "a", 2));
    beat(pair, "no change", &steady("sg", "a", 3));
    beat(pair, "a missed response", &steady("sg", "a", 2));
    beat(pair, "a second member", &joining("sg", "b", &["sg-other"]));
    describe(pair, "one is behind", &["sg"]);
    beat(pair, "another topic", &more);
    await_initialized(pair, "sg", 3);
    for (what, asked) in [
        ("the other topic", steady("sg", "a", 5)),
        ("a new epoch alone", steady("sg", "b", 4)),
        ("an old epoch", steady("sg", "a", 2)),
        ("a later epoch", steady("sg", "a", 9)),
        ("an unknown member", steady("sg", "c", 6)),
        ("an unknown member leaves", steady("sg", "c", -1)),
        ("joining again", joining("sg", "b", &["sg-other"])),
        ("one leaves", steady("sg", "b", -1)),
        ("the other stays", steady("sg", "a", 6)),
    ] {
        beat(pair, what, &asked);
    }
    describe(pair, "one member", &["sg"]);
    list(pair, "a stable group");
    pair.ask("altering with members", |_| alter("sg", &[("sg", 0, 0)]));
    pair.ask("deleting with members", |_| delete("sg", &["sg"]));
    delete_group(pair, "a group with members", "sg");
    beat(pair, "the last one leaves", &steady("sg", "a", -1));
    describe(pair, "no member", &["sg"]);
}

fn list(pair: &mut Pair, what: &str) {
    let asked = ListGroupsRequest {
        types_filter: vec!["Share"],
        ..Default::default()
    };
    pair.ask(what, |_| request(5, &asked));
}

fn delete_group(pair: &mut Pair, what: &str, group: &str) {
    let groups_names = vec![group];
    let asked = DeleteGroupsRequest { groups_names };
    pair.ask(what, |_| request(2, &asked));
}

fn commit(group_id: &str) -> Request {
    let asked = OffsetCommitRequest {
        group_id,
        topics: vec![OffsetCommitRequestTopic {
            name: "sg",
            partitions: vec![OffsetCommitRequestPartition::default()],
            ..Default::default()
        }],
        ..Default::default()
    };
    request(9, &asked)
}

fn other_protocols(pair: &mut Pair) {
    let consumer = ConsumerGroupHeartbeatRequest {
        group_id: "sg",
        member_id: "c",
        rebalance_timeout_ms: 60_000,
        subscribed_topic_names: Some(vec!["sg"]),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    let classic = DescribeGroupsRequest {
        groups: vec!["sg"],
        ..Default::default()
    };
    let fetch = OffsetFetchRequest {
        group_id: "sg",
        topics: None,
        ..Default::default()
    };
    let delete_offsets = OffsetDeleteRequest {
        group_id: "sg",
        topics: Vec::new(),
    };
    pair.ask("a consumer joins", |_| request(1, &consumer));
    pair.ask("a classic member joins", |_| Join::new("sg").request(5));
    pair.ask("as a classic group", |_| request(6, &classic));
    pair.ask("a commit", |_| commit("sg"));
    pair.ask("its committed offsets", |_| request(7, &fetch));
    pair.ask("deleting committed offsets", |_| {
        request(0, &delete_offsets)
    });
    pair.ask("a simple consumer", |_| commit("sg-simple"));
    beat(
        pair,
        "joining another type",
        &joining("sg-simple", "a", &["sg"]),
    );
    describe(pair, "another type", &["sg-simple"]);
    pair.ask("altering another type", |_| {
        alter("sg-simple", &[("sg", 0, 0)])
    });
    pair.ask("deleting of another type", |_| delete("sg-simple", &["sg"]));
}

fn show_offsets(pair: &mut Pair, what: &str, group: &str) {
    for version in pair.versions(ApiKey::DescribeShareGroupOffsets) {
        for topics in [None, Some(&[][..]), Some(&["sg", "sg-none"][..])] {
            pair.ask(what, |_| offsets_of(version, group, topics));
        }
    }
}

fn offsets(pair: &mut Pair) {
    show_offsets(pair, "before the first fetch", "sg");
    let starts = [("sg", 1, 7), ("sg-other", 5, 0), ("sg-none", 0, 0)];
    for group in ["sg", "sg-new"] {
        pair.ask("new offsets", |_| alter(group, &starts));
        show_offsets(pair, "altered", group);
        describe(pair, "altered", &[group]);
        for _ in 0..2 {
            pair.ask("deleting offsets", |_| delete(group, &["sg", "sg-none"]));
        }
        show_offsets(pair, "deleted", group);
        delete_group(pair, "an empty group", group);
        pair.ask("after the group", |_| {
            offsets_of(1, group, Some(&["sg-other"]))
        });
    }
    for group in ["", "sg"] {
        pair.ask("altering nothing", |_| alter(group, &[]));
        pair.ask("deleting of no group", |_| delete(group, &["sg"]));
    }
    list(pair, "no group is left");
}
