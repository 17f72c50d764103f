//! Groups with the consumer protocol: ConsumerGroupHeartbeat, ConsumerGroupDescribe, and the APIs that all groups share.

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::consumer_group_heartbeat::TopicPartitions;
use ringlog::protocol::messages::offset_fetch::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use ringlog::protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, ConsumerGroupHeartbeatRequest,
    OffsetFetchRequest,
};

use super::find_coordinator::settle_coordinators;
use super::group_admin::{delete_request, describe_request, list_request};
use super::group_membership::Join;
use super::group_offsets::commit;
use super::settle::configure_group;
use crate::oracle::client::{Request, request};
use crate::oracle::pair::{NEVER_MS, Pair, Side};

/// The time between two assignments of a group. The brokers have none.
const INTERVAL: &str = "consumer.assignment.interval.ms";

/// A heartbeat with the partitions of the topic `cg` that the member has.
struct Beat<'a> {
    message: ConsumerGroupHeartbeatRequest<'a>,
    owned: Option<&'a [i32]>,
}

impl<'a> Beat<'a> {
    fn steady(group: &'a str, member: &'a str, member_epoch: i32) -> Beat<'a> {
        Beat {
            message: ConsumerGroupHeartbeatRequest {
                group_id: group,
                member_id: member,
                member_epoch,
                ..Default::default()
            },
            owned: None,
        }
    }

    fn joining(group: &'a str, member: &'a str, topics: &[&'a str]) -> Beat<'a> {
        let mut beat = Beat::steady(group, member, 0);
        beat.message.rebalance_timeout_ms = NEVER_MS;
        beat.message.subscribed_topic_names = Some(topics.to_vec());
        beat.owned = Some(&[]);
        beat
    }

    fn having(mut self, partitions: &'a [i32]) -> Beat<'a> {
        self.owned = Some(partitions);
        self
    }

    fn of_instance(mut self, instance: &'a str) -> Beat<'a> {
        self.message.instance_id = Some(instance);
        self
    }

    fn request(&self, side: &Side, version: i16) -> Request {
        let mut message = self.message.clone();
        message.topic_partitions = self.owned.map(|partitions| match partitions {
            [] => Vec::new(),
            _ => vec![TopicPartitions {
                topic_id: side.topic_id("cg"),
                partitions: partitions.to_vec(),
            }],
        });
        request(version, &message)
    }
}

fn ask(pair: &mut Pair, version: i16, what: &str, beat: &Beat<'_>) {
    pair.ask(what, |side| beat.request(side, version));
}

pub fn run(pair: &mut Pair) {
    settle_coordinators(pair);
    pair.create_topic("cg", 4, &[]);
    for version in pair.versions(ApiKey::ConsumerGroupHeartbeat) {
        refusals(pair, version);
        members(pair, version);
        static_members(pair, version);
    }
    patterns(pair);
    administration(pair);
}

fn refusals(pair: &mut Pair, version: i16) {
    let join = || Beat::joining("cg-refused", "m1", &["cg"]);
    let changed = |change: fn(&mut Beat<'static>)| {
        let mut beat = join();
        change(&mut beat);
        beat
    };
    let cases = [
        ("no group", changed(|it| it.message.group_id = "")),
        (
            "no rebalance timeout",
            changed(|it| it.message.rebalance_timeout_ms = -1),
        ),
        ("no partitions field", changed(|it| it.owned = None)),
        (
            "partitions when joining",
            changed(|it| it.owned = Some(&[0])),
        ),
        (
            "no subscription",
            changed(|it| it.message.subscribed_topic_names = None),
        ),
        (
            "an empty instance id",
            changed(|it| it.message.instance_id = Some("")),
        ),
        (
            "an empty rack",
            changed(|it| it.message.rack_id = Some(" ")),
        ),
        (
            "an unknown assignor",
            changed(|it| it.message.server_assignor = Some("magic")),
        ),
        (
            "an epoch below all",
            changed(|it| it.message.member_epoch = -3),
        ),
        (
            "no instance that leaves",
            changed(|it| it.message.member_epoch = -2),
        ),
        ("an unknown group", Beat::steady("cg-refused", "m1", 1)),
        (
            "leaving an unknown group",
            Beat::steady("cg-refused", "m1", -1),
        ),
    ];
    for (what, beat) in &cases {
        ask(pair, version, what, beat);
    }
    if version >= 1 {
        ask(
            pair,
            version,
            "no member id",
            &Beat::joining("cg-refused", "", &["cg"]),
        );
    }
}

fn members(pair: &mut Pair, version: i16) {
    let group = &*format!("cg-members-{version}");
    let join = |member| Beat::joining(group, member, &["cg"]);
    let steady = |member, epoch| Beat::steady(group, member, epoch);
    configure_group(pair, group, INTERVAL, &NEVER_MS.to_string());
    ask(pair, version, "the first member", &join("m1"));
    ask(pair, version, "the same again", &join("m1"));
    ask(pair, version, "a heartbeat", &steady("m1", 2));
    ask(pair, version, "the second member", &join("m2"));
    describe(pair, "before the assignment", &[group]);
    configure_group(pair, group, INTERVAL, "0");
    ask(pair, version, "the new assignment", &steady("m2", 2));
    ask(pair, version, "the first member hears", &steady("m1", 2));
    describe(pair, "while partitions move", &[group]);
    ask(pair, version, "the second one waits", &steady("m2", 3));
    let released = steady("m1", 2).having(&[0, 1]);
    ask(pair, version, "the first one releases", &released);
    ask(pair, version, "its response was lost", &released);
    ask(pair, version, "the second one gets them", &steady("m2", 3));
    describe(pair, "a stable group", &[group]);
    ask(pair, version, "an epoch of the future", &steady("m1", 9));
    ask(pair, version, "an epoch of the past", &steady("m1", 1));
    ask(pair, version, "an unknown member", &steady("m3", 3));
    offsets(pair, group);
    ask(pair, version, "an unknown member leaves", &steady("m3", -1));
    ask(pair, version, "a member leaves", &steady("m1", -1));
    ask(pair, version, "the last member leaves", &steady("m2", -1));
    describe(pair, "an empty group", &[group]);
}

fn static_members(pair: &mut Pair, version: i16) {
    let group = &*format!("cg-static-{version}");
    let join = |member| Beat::joining(group, member, &["cg"]).of_instance("i");
    let steady = |member, epoch, instance| Beat::steady(group, member, epoch).of_instance(instance);
    ask(pair, version, "a static member", &join("m1"));
    ask(pair, version, "another one in its place", &join("m2"));
    ask(pair, version, "a fenced one", &steady("m2", 2, "i"));
    ask(pair, version, "an unknown instance", &steady("m1", 2, "j"));
    ask(
        pair,
        version,
        "it leaves for a moment",
        &steady("m1", -2, "i"),
    );
    ask(pair, version, "its successor", &join("m2"));
    ask(pair, version, "it leaves for good", &steady("m2", -1, "i"));
}

fn patterns(pair: &mut Pair) {
    let mut join = Beat::joining("cg-pattern", "m1", &[]);
    join.message.subscribed_topic_names = None;
    join.message.subscribed_topic_regex = Some("(");
    ask(pair, 1, "a malformed pattern", &join);
    join.message.subscribed_topic_regex = Some(r"(?i)\QC\E(?P<last>[[:alpha:]])\b");
    ask(pair, 1, "a pattern", &join);
    let described = ConsumerGroupDescribeRequest {
        group_ids: vec!["cg-pattern"],
        ..Default::default()
    };
    pair.until(
        "the pattern is resolved",
        |_| request(0, &described),
        |answer| {
            let answer: ConsumerGroupDescribeResponse<'_> = answer.decode();
            answer.groups.iter().all(|group| group.group_epoch > 1)
        },
    );
    ask(pair, 1, "its topics", &Beat::steady("cg-pattern", "m1", 1));
    describe(pair, "a group with a pattern", &["cg-pattern"]);
}

fn describe(pair: &mut Pair, what: &str, groups: &[&str]) {
    for version in pair.versions(ApiKey::ConsumerGroupDescribe) {
        for include_authorized_operations in [false, true] {
            let asked = ConsumerGroupDescribeRequest {
                group_ids: groups.to_vec(),
                include_authorized_operations,
            };
            pair.ask(what, |_| request(version, &asked));
        }
    }
}

fn offsets(pair: &mut Pair, group: &str) {
    let cases = [
        ("a member commits", 9, "m1", 3, 0),
        ("with an older epoch", 9, "m1", 2, 0),
        ("with an epoch of the future", 9, "m1", 4, 0),
        ("for a partition of another member", 9, "m1", 2, 3),
        ("in an old version", 8, "m1", 3, 0),
        ("an unknown member commits", 9, "m9", 3, 0),
        ("somebody else commits", 9, "", -1, 0),
    ];
    for (what, version, member_id, epoch, partition_index) in cases {
        let commits = [("cg", partition_index, 5, -1, Some(""))];
        pair.ask(what, |side| {
            commit(side, version, (group, epoch, member_id), &commits)
        });
    }
    let cases = [
        ("a member fetches", Some("m1"), 3),
        ("it fetches with an older epoch", Some("m1"), 2),
        ("an unknown member fetches", Some("m9"), 3),
        ("nobody fetches with an epoch", None, 3),
        ("somebody else fetches", None, -1),
    ];
    for (what, member_id, member_epoch) in cases {
        let topic = OffsetFetchRequestTopics {
            name: "cg",
            partition_indexes: vec![0, 1],
            ..Default::default()
        };
        let fetch = OffsetFetchRequest {
            groups: vec![OffsetFetchRequestGroup {
                group_id: group,
                member_id,
                member_epoch,
                topics: Some(vec![topic]),
            }],
            ..Default::default()
        };
        pair.ask(what, |_| request(9, &fetch));
    }
}

fn administration(pair: &mut Pair) {
    let groups = ["cg-members-1", "cg-pattern", "cg-unknown", ""];
    for version in [5, 6] {
        pair.ask("described as classic groups", |_| {
            describe_request(version, &groups[..3])
        });
    }
    describe(pair, "several groups", &groups);
    for states in [&[][..], &["stable"], &["Empty"]] {
        pair.ask("consumer groups", |_| {
            list_request(5, states, &["consumer"])
        });
    }
    pair.ask("an empty group and another one", |_| {
        delete_request(2, &["cg-members-1", "cg-pattern"])
    });
    describe(pair, "a deleted group", &["cg-members-1"]);
    pair.ask("a classic member joins an empty group", |_| {
        Join::new("cg-members-0").request(3)
    });
}
