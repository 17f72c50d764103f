//! Groups with the streams protocol: StreamsGroupHeartbeat, StreamsGroupDescribe, and the APIs that all groups share.

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::streams_group_heartbeat::{
    Endpoint, KeyValue, Subtopology, TaskIds, TaskOffset, TopicInfo, Topology,
};
use ringlog::protocol::messages::streams_group_topology_description_update as update;
use ringlog::protocol::messages::{StreamsGroupDescribeRequest, StreamsGroupHeartbeatRequest};

use super::find_coordinator::settle_coordinators;
use super::group_admin::{delete_request, describe_request, list_request};
use super::settle::{configure_group, settle_metadata};
use crate::oracle::client::request;
use crate::oracle::pair::{NEVER_MS, Pair};

/// The time for which the first assignment of a group waits for more members.
const DELAY: &str = "streams.initial.rebalance.delay.ms";

type Heartbeat<'a> = StreamsGroupHeartbeatRequest<'a>;

/// Subtopology 0 splits lines into words, and 1 counts them.
fn word_count<'a>(source: &'a str, words: &'a str, counts: &'a str) -> Topology<'a> {
    let internal = |name: &'a str| TopicInfo {
        name,
        ..Default::default()
    };
    let split = Subtopology {
        subtopology_id: "0",
        source_topics: vec![source],
        repartition_sink_topics: vec![words],
        ..Default::default()
    };
    let count = Subtopology {
        subtopology_id: "1",
        repartition_source_topics: vec![internal(words)],
        state_changelog_topics: vec![internal(counts)],
        ..Default::default()
    };
    Topology {
        epoch: 0,
        subtopologies: vec![split, count],
    }
}

/// A topology without internal topics.
fn split_only() -> Topology<'static> {
    let mut topology = word_count("sg", "", "");
    topology.subtopologies.truncate(1);
    topology.subtopologies[0].repartition_sink_topics.clear();
    topology
}

fn steady<'a>(group_id: &'a str, member_id: &'a str, member_epoch: i32) -> Heartbeat<'a> {
    Heartbeat {
        group_id,
        member_id,
        member_epoch,
        ..Default::default()
    }
}

fn joining<'a>(group_id: &'a str, member_id: &'a str, topology: Topology<'a>) -> Heartbeat<'a> {
    Heartbeat {
        rebalance_timeout_ms: NEVER_MS,
        topology: Some(topology),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        process_id: Some(member_id),
        client_tags: Some(Vec::new()),
        ..steady(group_id, member_id, 0)
    }
}

/// A heartbeat with the active tasks that the member has.
fn having<'a>(beat: Heartbeat<'a>, tasks: &[(&'a str, &[i32])]) -> Heartbeat<'a> {
    let tasks = tasks.iter().map(|(subtopology_id, partitions)| TaskIds {
        subtopology_id,
        partitions: partitions.to_vec(),
    });
    Heartbeat {
        active_tasks: Some(tasks.collect()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..beat
    }
}

fn ask(pair: &mut Pair, version: i16, what: &str, beat: &Heartbeat<'_>) {
    pair.ask(what, |_| request(version, beat));
}

fn describe(pair: &mut Pair, what: &str, groups: &[&str]) {
    for version in pair.versions(ApiKey::StreamsGroupDescribe) {
        let asked = StreamsGroupDescribeRequest {
            group_ids: groups.to_vec(),
            include_topology_description: version >= 1,
            ..Default::default()
        };
        pair.ask(what, |_| request(version, &asked));
    }
}

pub fn run(pair: &mut Pair) {
    settle_coordinators(pair);
    pair.create_topic("sg", 2, &[]);
    hurry(pair, "sg-described");
    configure_group(pair, "sg-missing", DELAY, &NEVER_MS.to_string());
    for version in pair.versions(ApiKey::StreamsGroupHeartbeat) {
        refusals(pair, version);
        members(pair, version);
        static_members(pair, version);
    }
    administration(pair);
    descriptions(pair);
}

fn descriptions(pair: &mut Pair) {
    type Update = update::StreamsGroupTopologyDescriptionUpdateRequest<'static>;
    let group_id = "sg-described";
    ask(
        pair,
        1,
        "a member that is asked",
        &joining(group_id, "m1", split_only()),
    );
    let node = |name, node_type| update::TopologyDescriptionNode {
        name,
        node_type,
        ..Default::default()
    };
    let (mut source, mut processor, mut sink) =
        (node("read", 1), node("count", 2), node("write", 3));
    (source.source_topics, source.successors) = (vec!["sg"], vec!["count"]);
    (processor.stores, sink.sink_topic) = (vec!["counts"], Some("out"));
    let nodes = vec![source.clone(), processor.clone(), sink];
    let topology_description = update::TopologyDescription {
        subtopologies: vec![update::TopologyDescriptionSubtopology {
            subtopology_id: "0",
            nodes,
        }],
        global_stores: vec![update::TopologyDescriptionGlobalStore { source, processor }],
    };
    let sound = Update {
        group_id,
        member_id: "m1",
        topology_epoch: 0,
        topology_description,
    };
    let mut send = |what, change: fn(&mut Update)| {
        let mut asked = sound.clone();
        change(&mut asked);
        pair.ask(what, |_| request(0, &asked));
    };
    send("no group", |it| it.group_id = "");
    send("no member", |it| it.member_id = "");
    send("an unknown group", |it| it.group_id = "sg-unknown");
    send("an unknown member", |it| it.member_id = "m2");
    send("another epoch", |it| it.topology_epoch = 1);
    send("an unknown node", |it| {
        it.topology_description.subtopologies[0].nodes[0].node_type = 4
    });
    send("a store without a source", |it| {
        it.topology_description.global_stores[0].source.node_type = 3
    });
    send("a description", |_| ());
    describe(pair, "a group with a description", &[group_id]);
}

/// The first assignment of the group does not wait for more members.
fn hurry(pair: &mut Pair, group: &str) {
    configure_group(pair, group, DELAY, "0");
}

fn refusals(pair: &mut Pair, version: i16) {
    let join = || joining("sg-refused", "m1", word_count("sg", "sg-w", "sg-c"));
    let changed = |change: fn(&mut Heartbeat<'static>)| {
        let mut beat = join();
        change(&mut beat);
        beat
    };
    let cases = [
        ("no group", changed(|it| it.group_id = "")),
        ("no member", changed(|it| it.member_id = "")),
        (
            "no rebalance timeout",
            changed(|it| it.rebalance_timeout_ms = -1),
        ),
        ("no active tasks", changed(|it| it.active_tasks = None)),
        ("no standby tasks", changed(|it| it.standby_tasks = None)),
        ("no topology", changed(|it| it.topology = None)),
        (
            "an empty instance id",
            changed(|it| it.instance_id = Some("")),
        ),
        ("an empty rack", changed(|it| it.rack_id = Some(" "))),
        ("an epoch below all", changed(|it| it.member_epoch = -3)),
        (
            "no instance that leaves",
            changed(|it| it.member_epoch = -2),
        ),
        ("a topology too late", changed(|it| it.member_epoch = 1)),
        (
            "a changelog with partitions",
            changed(|it| {
                let topology = it.topology.as_mut().expect("a topology");
                topology.subtopologies[1].state_changelog_topics[0].partitions = 3;
            }),
        ),
        ("an unknown group", steady("sg-refused", "m1", 1)),
        ("leaving an unknown group", steady("sg-refused", "m1", -1)),
    ];
    for (what, beat) in &cases {
        ask(pair, version, what, beat);
    }
}

fn members(pair: &mut Pair, version: i16) {
    let group = &*format!("sg-members-{version}");
    let (words, counts) = (format!("{group}-words"), format!("{group}-counts"));
    let topology = || word_count("sg", &words, &counts);
    let join = |id| joining(group, id, topology());
    let member = |id, epoch| steady(group, id, epoch);
    hurry(pair, group);
    ask(pair, version, "the first member", &join("m1"));
    pair.await_leaders(&words, 2);
    pair.await_leaders(&counts, 2);
    settle_metadata(pair);
    ask(pair, version, "the topics exist", &member("m1", 2));
    describe(pair, "one member", &[group]);
    let mut second = join("m2");
    second.user_endpoint = Some(Endpoint {
        host: "here",
        port: 8080,
    });
    second.client_tags = Some(vec![KeyValue {
        key: "zone",
        value: "a",
    }]);
    ask(pair, version, "the second member", &second);
    ask(pair, version, "the first member hears", &member("m1", 3));
    describe(pair, "while tasks move", &[group]);
    let released = having(member("m1", 3), &[("0", &[0]), ("1", &[0])]);
    ask(pair, version, "the first one releases", &released);
    ask(pair, version, "the second one gets them", &member("m2", 4));
    let offsets = |partitions: &[i32]| {
        let offsets = partitions.iter().map(|partition| TaskOffset {
            subtopology_id: "1",
            partition: *partition,
            offset: 40 + i64::from(*partition),
        });
        Some(offsets.collect())
    };
    for (what, task_offsets, task_end_offsets) in [
        ("offsets of tasks", offsets(&[1, 0]), offsets(&[0])),
        ("only end offsets", None, offsets(&[1])),
        ("a task twice", offsets(&[0, 0]), None),
    ] {
        let beat = Heartbeat {
            task_offsets,
            task_end_offsets,
            ..member("m1", 4)
        };
        ask(pair, version, what, &beat);
    }
    describe(pair, "a stable group", &[group]);
    let foreign = having(member("m1", 4), &[("7", &[0])]);
    ask(pair, version, "a foreign subtopology", &foreign);
    let foreign = having(member("m1", 4), &[("0", &[5])]);
    ask(pair, version, "a foreign task", &foreign);
    ask(pair, version, "an epoch of the future", &member("m1", 9));
    ask(pair, version, "an epoch of the past", &member("m1", 1));
    ask(pair, version, "an unknown member", &member("m3", 3));
    let newer = Topology {
        epoch: 1,
        ..topology()
    };
    ask(
        pair,
        version,
        "a newer topology",
        &joining(group, "m4", newer),
    );
    ask(pair, version, "a member leaves", &member("m1", -1));
    ask(pair, version, "an unknown member leaves", &member("m3", -1));
    ask(pair, version, "the last member leaves", &member("m2", -1));
    describe(pair, "an empty group", &[group]);
    let missing = joining("sg-missing", "m1", word_count("sg-none", &words, &counts));
    ask(pair, version, "no source topic", &missing);
    describe(pair, "no source topic", &["sg-missing"]);
    ask(
        pair,
        version,
        "the member without a topic leaves",
        &steady("sg-missing", "m1", -1),
    );
}

fn static_members(pair: &mut Pair, version: i16) {
    let group = &*format!("sg-static-{version}");
    let of_instance = |beat| Heartbeat {
        instance_id: Some("i"),
        ..beat
    };
    let split = |member| of_instance(joining(group, member, split_only()));
    hurry(pair, group);
    ask(pair, version, "a static member", &split("m1"));
    ask(pair, version, "another one in its place", &split("m2"));
    let leaving = of_instance(steady(group, "m1", -2));
    ask(pair, version, "it leaves for a moment", &leaving);
    describe(pair, "a static member is away", &[group]);
    ask(pair, version, "its successor", &split("m2"));
    let fenced = of_instance(steady(group, "m1", 2));
    ask(pair, version, "the former one", &fenced);
    ask(
        pair,
        version,
        "it leaves for good",
        &of_instance(steady(group, "m2", -1)),
    );
}

fn administration(pair: &mut Pair) {
    let groups = ["sg-members-1", "sg-static-1", "sg-unknown"];
    pair.ask("described as classic groups", |_| {
        describe_request(6, &groups)
    });
    describe(pair, "several groups", &groups);
    pair.ask("streams groups", |_| list_request(5, &[], &["streams"]));
    pair.ask("deleted", |_| delete_request(2, &groups));
}
