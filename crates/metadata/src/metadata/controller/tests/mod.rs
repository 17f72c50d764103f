//! Tables of requests with the answers of Kafka 4.4. The messages come from a running broker.

mod acls;
mod configs;
mod creation;
mod deletion;
mod growth;
mod linking;
mod quotas;
mod replicas;
mod tokens;

use std::sync::Arc;

use super::*;
use crate::base::{NodeId, ProducerId, ShardId, TopicId};

use crate::metadata::image::ClusterImage;
use crate::metadata::testing::{self, broker, free_access, on_shards};
use crate::metadata::topic_name;
use crate::protocol::messages::metadata_records::UnfenceBrokerRecord;

const SHARDS: u16 = 4;

fn id(n: u8) -> TopicId {
    TopicId([n; 16])
}

fn ids(n: usize) -> Vec<TopicId> {
    (0..n)
        .map(|i| TopicId((i as u128 + 1000).to_be_bytes()))
        .collect()
}

/// One node, number 1, with these settings.
fn image_with(settings: &[(&str, &str)]) -> ClusterImage {
    on_shards(testing::image_with(settings), SHARDS)
}

fn topic(name: &str) -> CreateTopic {
    CreateTopic {
        name: name.to_owned(),
        num_partitions: 1,
        replication_factor: 1,
        assignments: Vec::new(),
        configs: Vec::new(),
    }
}

fn manual(assignments: &[(i32, &[i32])]) -> CreateTopic {
    let assignment = |(partition, brokers): &(i32, &[i32])| ReplicaAssignment {
        partition: *partition,
        brokers: brokers.iter().copied().map(NodeId).collect(),
    };
    CreateTopic {
        num_partitions: -1,
        replication_factor: -1,
        assignments: assignments.iter().map(assignment).collect(),
        ..topic("manual")
    }
}

/// The image with these topics, `t` (3 partitions) and `a.b` among them.
fn image() -> ClusterImage {
    let topics = [
        CreateTopic {
            num_partitions: 3,
            ..topic("t")
        },
        topic("a.b"),
    ];
    with_topics(&image_with(&[]), &topics, &[id(1), id(2)])
}

fn applied(image: &ClusterImage, records: &[Record]) -> ClusterImage {
    image.apply(records).expect("records of this image")
}

fn with_topics(image: &ClusterImage, topics: &[CreateTopic], ids: &[TopicId]) -> ClusterImage {
    let created = create_topics(image, topics, false, ids, &mut Mutations::unlimited());
    applied(image, &created.records)
}

fn create_one(image: &ClusterImage, topic: CreateTopic) -> Result<CreatedTopic, ApiError> {
    let unlimited = &mut Mutations::unlimited();
    let outcome = create_topics(image, &[topic], false, &[id(9)], unlimited);
    let [(_, result)] = <[_; 1]>::try_from(outcome.result).expect("one result");
    assert_eq!(result.is_ok(), !outcome.records.is_empty());
    result
}

#[test]
fn topics_are_made_on_the_way() {
    let image = image();
    let names = ["t", "new", "sp ace", topic_name::CONSUMER_OFFSETS];
    let outcome = auto_create(&image, &names, &ids(4));
    let codes: Vec<_> = outcome
        .result
        .iter()
        .map(|(name, result)| (name.as_str(), result.as_ref().err().map(|error| error.code)))
        .collect();
    assert_eq!(
        codes,
        [
            ("t", None),
            ("new", None),
            ("sp ace", Some(ErrorCode::InvalidTopicException)),
            (topic_name::CONSUMER_OFFSETS, None),
        ]
    );
    let after = applied(&image, &outcome.records);
    let offsets = after
        .topic(topic_name::CONSUMER_OFFSETS)
        .expect("it is there");
    assert!(offsets.internal && offsets.config.cleanup_compact);
    assert_eq!(offsets.config.segment_bytes, 104_857_600);
    assert_eq!(offsets.partitions.len(), 50);
    assert!(!after.topic("new").expect("it is there").internal);
}

#[test]
fn logs_of_coordinators_are_not_made_on_the_way() {
    let names = [
        topic_name::TRANSACTION_STATE,
        topic_name::SHARE_GROUP_STATE,
        topic_name::CLUSTER_METADATA,
    ];
    let outcome = auto_create(&image(), &names, &ids(3));
    assert_eq!(outcome.result.len(), names.len());
    assert!(outcome.result.iter().all(|(_, result)| result.is_err()));
    assert!(outcome.records.is_empty());
}

#[test]
fn producer_ids_come_in_blocks() {
    let image = image();
    let first = allocate_producer_ids(&image).expect("there are ids");
    assert_eq!((first.result.first.get(), first.result.len), (0, 1000));
    let image = applied(&image, &first.records);
    let second = allocate_producer_ids(&image).expect("there are ids");
    assert_eq!(second.result.first.get(), 1000);
    let last = [image.producer_ids(ProducerId(i64::MAX - 999))];
    let used_up = applied(&image, &last);
    assert!(allocate_producer_ids(&used_up).is_none());
}

#[test]
fn later_starts_from_the_same_metadata_take_distant_producer_ids() {
    const NOW_MS: i64 = 1_800_000_000_000;
    for next in [0, NOW_MS * 1000, (1 << 57) + 12_345] {
        let image = image();
        let image = applied(&image, &[image.producer_ids(ProducerId(next))]);
        let [first, second] = [NOW_MS, NOW_MS + 1000].map(|ms| {
            let skip = skip_producer_ids(&image, crate::base::TimestampMs(ms));
            applied(&image, &[skip]).next_producer_id().get()
        });
        assert!(first > next && second > next);
        assert!(first.abs_diff(second) >= 1_000_000, "{first} {second}");
    }
}

#[test]
fn the_first_start_registers_the_broker_as_fenced() {
    let image = image();
    let records = start(&image, true, id(0x1c));
    let [Record::RegisterBroker(registration)] = records.as_slice() else {
        panic!("one registration, not {records:?}");
    };
    assert!(registration.fenced && registration.log_dirs == [id(0xd1)]);
    assert_eq!(registration.broker_epoch, image.version());
    assert_eq!(image.broker_epoch(), -1);
    let image = applied(&image, &records);
    assert_eq!(image.broker_epoch(), registration.broker_epoch);
    assert_eq!(start(&image, true, id(0x1c)), []);

    // The state after Kafka was killed.
    let unfenced = Record::UnfenceBroker(UnfenceBrokerRecord { id: 1, epoch: 1 });
    let killed = image.apply(&[unfenced]).expect("a registered broker");
    let records = start(&killed, true, id(0x1c));
    assert!(matches!(records[..], [Record::BrokerRegistrationChange(_)]));
    let image = applied(&killed, &records);
    assert_eq!(start(&image, true, id(0x1c)), []);
}

#[test]
fn a_start_after_a_crash_leads_every_partition_in_a_new_epoch() {
    let image = image();
    let records = start(&image, false, id(0x1c));
    let after = applied(&image, &records);
    assert_eq!(after.partition_count(), 4);
    for partition in after.topics().flat_map(|topic| &topic.partitions) {
        assert_eq!(partition.leader_epoch.get(), 1);
        assert_eq!(partition.partition_epoch, 1);
        assert_eq!(
            (partition.leader, &*partition.isr),
            (NodeId(1), &[NodeId(1)][..])
        );
    }
}

#[test]
fn new_partitions_are_spread_over_the_shards() {
    let mut image = image_with(&[]);
    for n in 0..8 {
        let topics = [topic(&format!("single-{n}"))];
        image = with_topics(&image, &topics, &[id(n + 1)]);
    }
    let wide = CreateTopic {
        num_partitions: 10,
        ..topic("wide")
    };
    image = with_topics(&image, &[wide], &[id(50)]);
    let owners: Vec<u16> = image
        .topics()
        .flat_map(|topic| &topic.partitions)
        .map(|p| p.shard.get())
        .collect();
    let count = |shard: u16| owners.iter().filter(|owner| **owner == shard).count();
    assert_eq!([count(0), count(1), count(2), count(3)], [5, 5, 4, 4]);
}

#[test]
fn partitions_follow_the_number_of_shards() {
    for shards in [1, 2, 3, 7] {
        let image = on_shards(image(), shards);
        let all = || image.topics().flat_map(|topic| &topic.partitions);
        let on = |shard| all().filter(|it| it.shard == ShardId(shard)).count();
        let counts: Vec<usize> = (0..shards).map(on).collect();
        assert_eq!(counts.iter().sum::<usize>(), 4);
        assert!(counts.iter().max() <= counts.iter().min().map(|min| min + 1).as_ref());
    }
}

fn of_cores(image: ClusterImage, cores: u16) -> ClusterImage {
    let mut broker = broker("localhost");
    broker.endpoints[0].core_ports = (9093..).take(cores.into()).collect();
    image.on_node("cluster", broker, id(0xd1), cores)
}

/// Node 1 with two cores, which clients see as nodes.
fn image_of_cores() -> ClusterImage {
    of_cores(image_with(&[]), 2)
}

#[test]
fn partitions_go_to_the_cores_that_are_named() {
    let image = image_of_cores();
    let wanted = manual(&[(0, &[10_001]), (1, &[10_001]), (2, &[10_001]), (3, &[1])]);
    let image = with_topics(&image, &[wanted], &[id(1)]);
    let owners = |image: &ClusterImage| -> Vec<u16> {
        let topic = image.topic("manual").expect("it was made");
        assert!(topic.partitions.iter().all(|p| p.replicas == [NodeId(1)]));
        topic.partitions.iter().map(|p| p.shard.get()).collect()
    };
    assert_eq!(owners(&image), [1, 1, 1, 0]);
    let more = CreatePartitions {
        topic: "manual".to_owned(),
        count: 6,
        assignments: Some(vec![vec![NodeId(10_001)], vec![NodeId(1)]]),
    };
    let grown = create_partitions(&image, &[more], false, &mut Mutations::unlimited());
    let image = image.apply(&grown.records).expect("more partitions");
    assert_eq!(owners(&image), [1, 1, 1, 0, 1, 0]);

    // A restart, with the state from a snapshot.
    let restarted = of_cores(image_with(&[]), 2).apply(&image.snapshot());
    let restarted = of_cores(restarted.expect("a snapshot"), 2);
    assert_eq!(owners(&restarted), [1, 1, 1, 0, 1, 0]);
    assert_eq!(owners(&of_cores(restarted, 1)), [0; 6]);
}

#[test]
fn two_cores_are_never_two_hosts() {
    let image = image_of_cores();
    for (assignment, message) in [
        (&[1, 10_001][..], "the broker 1 more than once."),
        (&[20_001], "broker 20001, but no such broker is registered."),
    ] {
        let created = create_one(&image, manual(&[(0, assignment)]));
        let refused = ApiError::new(
            ErrorCode::InvalidReplicaAssignment,
            format!("The manual partition assignment includes {message}"),
        );
        assert_eq!(created, Err(refused));
    }
    let twice = CreateTopic {
        replication_factor: 2,
        ..topic("twice")
    };
    let refused = create_one(&image, twice).expect_err("one host");
    assert_eq!(refused.code, ErrorCode::InvalidReplicationFactor);
}

#[test]
fn the_settings_of_a_core_are_those_of_its_broker() {
    let image = image_of_cores();
    for (name, known) in [("1", true), ("10001", true), ("20001", false), ("2", false)] {
        let found = describe_configs(&image, NodeId(1), 4, name, None);
        assert_eq!(found.is_ok(), known, "{name}");
    }
}

#[test]
fn resources_are_described() {
    let image = image();
    let check = |kind: i8, name: &str, expected: Result<bool, (ErrorCode, Option<&str>)>| {
        let found = describe_configs(&image, NodeId(1), kind, name, None);
        let expected = expected.map_err(|(code, message)| ApiError {
            code,
            message: message.map(str::to_owned),
        });
        assert_eq!(
            found.map(|entries| !entries.is_empty()),
            expected,
            "{kind} {name}"
        );
    };
    use ErrorCode as E;
    check(2, "t", Ok(true));
    check(2, "nope", Err((E::UnknownTopicOrPartition, None)));
    let dot = "Topic name is invalid: '.' is not allowed";
    check(2, ".", Err((E::InvalidTopicException, Some(dot))));
    check(4, "1", Ok(true));
    check(4, "", Ok(false));
    let invalid = |message| Err((E::InvalidRequest, Some(message)));
    check(
        4,
        "x",
        invalid("Broker id must be an integer, but it is: x"),
    );
    check(
        4,
        "2",
        invalid("Unexpected broker id, expected 1 or empty string, but received 2"),
    );
    check(8, "1", Ok(false));
    check(8, "", invalid("Broker id must not be empty"));
    check(
        8,
        "2",
        invalid("Unexpected broker id, expected 1 but received 2"),
    );
    check(16, "m", Ok(true));
    check(
        16,
        "",
        invalid("Client metrics subscription name must not be empty"),
    );
    check(32, "g", Ok(true));
    check(32, "", invalid("Group name must not be empty"));
    check(
        99,
        "g",
        invalid("Unexpected resource type UNKNOWN for resource g"),
    );
}
