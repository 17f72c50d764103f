//! Share groups: their members, their offsets, and the APIs that all groups share.

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use ringlog::protocol::messages::delete_share_group_offsets::DeleteShareGroupOffsetsRequestTopic;
use ringlog::protocol::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsRequestTopic,
};
use ringlog::protocol::messages::*;

use super::alter_configs::set_of_group;
use super::find_coordinator::settle_coordinators;
use super::group_admin::{delete_request, describe_request, list_request};
use super::group_membership::Join;
use super::group_offsets;
use super::share_state::settle_share_coordinators;
use crate::oracle::client::{Request, request};
use crate::oracle::pair::{Pair, Side};

type Heartbeat<'a> = ShareGroupHeartbeatRequest<'a>;

pub fn run(pair: &mut Pair) {
    settings(pair);
    settle_coordinators(pair);
    pair.create_topic("shared", 2, &[]);
    pair.create_topic("shared-other", 1, &[]);
    super::settle::settle_metadata(pair);
    settle_share_coordinators(pair, "shared");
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
        partitions: (0..=i32::from(topic_name == "shared")).collect(),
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
        pair.ask(value, |_| set_of_group("shared", &[(name, value)]));
    }
}

fn refusals(pair: &mut Pair) {
    let long = "m".repeat(37);
    let in_no_rack = Heartbeat {
        rack_id: Some(" "),
        ..joining("shared-refused", "a", &["shared"])
    };
    for (what, asked) in [
        ("no group", joining("", "a", &["shared"])),
        ("no member", joining("shared-refused", "", &["shared"])),
        (
            "a blank member",
            joining("shared-refused", " ", &["shared"]),
        ),
        (
            "a long member",
            joining("shared-refused", &long, &["shared"]),
        ),
        ("no topics", joining("shared-refused", "a", &[])),
        ("no subscription", steady("shared-refused", "a", 0)),
        ("an empty rack", in_no_rack),
        ("an epoch below all", steady("shared-refused", "a", -2)),
        ("an unknown group", steady("shared-refused", "a", 1)),
        (
            "leaving an unknown group",
            steady("shared-refused", "a", -1),
        ),
    ] {
        beat(pair, what, &asked);
    }
    describe(pair, "no such groups", &["shared-refused", ""]);
}

/// Which member keeps which partition depends on the order of a hash map in Kafka. So members share one partition.
fn members(pair: &mut Pair) {
    beat(
        pair,
        "the first member",
        &joining("shared", "a", &["shared-other", "shared-none"]),
    );
    await_initialized(pair, "shared", 1);
    let more = Heartbeat {
        member_epoch: 3,
        rack_id: Some("north"),
        ..joining("shared", "a", &["shared-other", "shared"])
    };
    beat(pair, "its partition", &steady("shared", "a", 2));
    beat(pair, "no change", &steady("shared", "a", 3));
    beat(pair, "a missed response", &steady("shared", "a", 2));
    beat(
        pair,
        "a second member",
        &joining("shared", "b", &["shared-other"]),
    );
    describe(pair, "one is behind", &["shared"]);
    beat(pair, "another topic", &more);
    await_initialized(pair, "shared", 3);
    for (what, asked) in [
        ("the other topic", steady("shared", "a", 5)),
        ("a new epoch alone", steady("shared", "b", 4)),
        ("an old epoch", steady("shared", "a", 2)),
        ("a later epoch", steady("shared", "a", 9)),
        ("an unknown member", steady("shared", "c", 6)),
        ("an unknown member leaves", steady("shared", "c", -1)),
        ("joining again", joining("shared", "b", &["shared-other"])),
        ("one leaves", steady("shared", "b", -1)),
        ("the other stays", steady("shared", "a", 6)),
    ] {
        beat(pair, what, &asked);
    }
    describe(pair, "one member", &["shared"]);
    pair.ask("a stable group", |_| list_request(5, &[], &["Share"]));
    pair.ask("altering with members", |_| {
        alter("shared", &[("shared", 0, 0)])
    });
    pair.ask("deleting with members", |_| delete("shared", &["shared"]));
    pair.ask("a group with members", |_| delete_request(2, &["shared"]));
    beat(pair, "the last one leaves", &steady("shared", "a", -1));
    describe(pair, "no member", &["shared"]);
}

fn other_protocols(pair: &mut Pair) {
    let consumer = ConsumerGroupHeartbeatRequest {
        group_id: "shared",
        member_id: "c",
        rebalance_timeout_ms: 60_000,
        subscribed_topic_names: Some(vec!["shared"]),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    let commit = |side: &Side, group| {
        let commits = [("shared", 0, 0, -1, Some(""))];
        group_offsets::commit(side, 9, (group, -1, ""), &commits)
    };
    pair.ask("a consumer joins", |_| request(1, &consumer));
    pair.ask("a classic member joins", |_| Join::new("shared").request(5));
    pair.ask("as a classic group", |_| describe_request(6, &["shared"]));
    pair.ask("a commit", |side| commit(side, "shared"));
    pair.ask("its committed offsets", |side| {
        group_offsets::fetch(side, 7, "shared", None)
    });
    pair.ask("deleting committed offsets", |_| {
        group_offsets::delete(0, "shared", &[])
    });
    pair.ask("a simple consumer", |side| commit(side, "shared-simple"));
    beat(
        pair,
        "joining another type",
        &joining("shared-simple", "a", &["shared"]),
    );
    describe(pair, "another type", &["shared-simple"]);
    pair.ask("altering another type", |_| {
        alter("shared-simple", &[("shared", 0, 0)])
    });
    pair.ask("deleting of another type", |_| {
        delete("shared-simple", &["shared"])
    });
}

fn show_offsets(pair: &mut Pair, what: &str, group: &str) {
    for version in pair.versions(ApiKey::DescribeShareGroupOffsets) {
        for topics in [None, Some(&[][..]), Some(&["shared", "shared-none"][..])] {
            pair.ask(what, |_| offsets_of(version, group, topics));
        }
    }
}

fn offsets(pair: &mut Pair) {
    show_offsets(pair, "before the first fetch", "shared");
    let starts = [
        ("shared", 1, 7),
        ("shared-other", 5, 0),
        ("shared-none", 0, 0),
    ];
    for group in ["shared", "shared-new"] {
        pair.ask("new offsets", |_| alter(group, &starts));
        show_offsets(pair, "altered", group);
        describe(pair, "altered", &[group]);
        for _ in 0..2 {
            pair.ask("deleting offsets", |_| {
                delete(group, &["shared", "shared-none"])
            });
        }
        show_offsets(pair, "deleted", group);
        pair.ask("an empty group", |_| delete_request(2, &[group]));
        pair.ask("after the group", |_| {
            offsets_of(1, group, Some(&["shared-other"]))
        });
    }
    for group in ["", "shared"] {
        pair.ask("altering nothing", |_| alter(group, &[]));
        pair.ask("deleting of no group", |_| delete(group, &["shared"]));
    }
    pair.ask("no group is left", |_| list_request(5, &[], &["Share"]));
}
