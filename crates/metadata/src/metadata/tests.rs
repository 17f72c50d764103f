//! Random sequences of decisions. Each one is applied, replayed, and written as a snapshot.

use std::collections::HashMap;
use std::sync::Arc;

use proptest::prelude::*;

use super::config::TopicConfig;
use super::controller::*;
use super::snapshot::{broker_config, topic_config};
use super::*;
use crate::base::{LeaderEpoch, NodeId, PartitionIndex, ShardId, TopicId, TopicPartition};
use crate::kraft::{Record, new_cluster};
use crate::metadata::testing::{free_access, image_with, on_shards};
use crate::protocol::messages::metadata_records::{ClientQuotaRecord, PartitionChangeRecord};

/// The most shards of a node.
const SHARDS_MAX: u16 = 4;

#[derive(Clone, Debug)]
enum Op {
    Create {
        name: u8,
        partitions: i32,
        retention: Option<i64>,
    },
    Delete {
        name: u8,
        by_id: bool,
    },
    Grow {
        name: u8,
        count: i32,
    },
    AutoCreate {
        name: u8,
    },
    ProducerIds,
    Quota {
        value: i64,
    },
    Restart {
        clean: bool,
        shards: u16,
    },
}

fn op() -> impl Strategy<Value = Op> {
    let name = || 0..6_u8;
    prop_oneof![
        (name(), -2..6_i32, prop::option::of(-3..100_i64)).prop_map(
            |(name, partitions, retention)| Op::Create {
                name,
                partitions,
                retention
            }
        ),
        (name(), any::<bool>()).prop_map(|(name, by_id)| Op::Delete { name, by_id }),
        (name(), -1..12_i32).prop_map(|(name, count)| Op::Grow { name, count }),
        name().prop_map(|name| Op::AutoCreate { name }),
        Just(Op::ProducerIds),
        (0..3_i64).prop_map(|value| Op::Quota { value }),
        (any::<bool>(), 1..=SHARDS_MAX).prop_map(|(clean, shards)| Op::Restart { clean, shards }),
    ]
}

fn topic_name(n: u8) -> String {
    ["a.b", "a_b", "c", "d", "__consumer_offsets", "bad name"][usize::from(n)].to_owned()
}

/// A node whose number of shards may change, and all records that it has written.
struct Node {
    image: ClusterImage,
    shards: u16,
    written: Vec<Vec<u8>>,
    ids: u128,
}

/// Compares the changes with a complete comparison of all topics.
fn check_changes(old: &ClusterImage, new: &ClusterImage) {
    let ids = |topics: &mut dyn Iterator<Item = &Arc<Topic>>| -> Vec<TopicId> {
        topics.map(|topic| topic.id).collect()
    };
    let is_new = |topic: &&Arc<Topic>| old.topic_by_id(topic.id).is_none();
    let is_gone = |topic: &&Arc<Topic>| new.topic_by_id(topic.id).is_none();
    let is_other = |topic: &&Arc<Topic>| {
        old.topic_by_id(topic.id).is_some_and(|known| {
            known.partitions != topic.partitions || known.overrides != topic.overrides
        })
    };
    let changes = ImageUpdate::between(old, Arc::new(new.clone())).changes;
    assert_eq!(
        ids(&mut changes.created.iter()),
        ids(&mut new.topics().filter(is_new))
    );
    assert_eq!(
        ids(&mut changes.changed.iter()),
        ids(&mut new.topics().filter(is_other))
    );
    assert_eq!(
        ids(&mut changes.removed.iter()),
        ids(&mut old.topics().filter(is_gone))
    );
    assert_eq!(changes.brokers, !old.brokers().eq(new.brokers()));
}

/// Carries out the plans of all shards, and compares their partitions with the new image.
fn check_plans(old: &ClusterImage, new: &ClusterImage) {
    let update = ImageUpdate::between(old, Arc::new(new.clone()));
    let mut all = hosted(old);
    for shard in (0..SHARDS_MAX).map(ShardId) {
        for step in plan(shard, old, &update) {
            let id = step.id();
            let epoch_now = || {
                new.partition(id.topic, id.partition)
                    .map(|p| p.leader_epoch)
            };
            let now = match step.change {
                Change::Create { epoch } => Some((shard, epoch)),
                Change::Lead { epoch } | Change::Follow { epoch, .. } => Some((shard, epoch)),
                Change::Configure => all.get(&id).copied(),
                Change::HandOver { to } => epoch_now().map(|epoch| (to, epoch)),
                Change::Remove => None,
            };
            let before = match now {
                Some(now) => all.insert(id, now),
                None => all.remove(&id),
            };
            let is_new = matches!(step.change, Change::Create { .. });
            assert_eq!(before.map(|(owner, _)| owner), (!is_new).then_some(shard));
        }
    }
    assert_eq!(all, hosted(new));
}

/// The shard and the leader epoch of each partition.
fn hosted(image: &ClusterImage) -> HashMap<TopicPartition, (ShardId, LeaderEpoch)> {
    let all = image.topics().flat_map(|topic| topic.partitions_with_ids());
    all.map(|(id, info)| (id, (info.shard, info.leader_epoch)))
        .collect()
}

impl Node {
    fn new() -> Node {
        let mut node = Node {
            image: testing::empty_image(2),
            shards: 2,
            written: Vec::new(),
            ids: 0,
        };
        node.write(&new_cluster());
        node.write(&start(&node.image, true, TopicId::ZERO));
        node
    }

    fn write(&mut self, records: &[Record]) {
        let next = self.image.apply(records);
        let next = next.expect("records made from this image");
        check_changes(&self.image, &next);
        check_plans(&self.image, &next);
        self.image = next;
        let encode = |record: &Record| record.encode(33).expect("a record");
        self.written.extend(records.iter().map(encode));
    }

    fn fresh_id(&mut self) -> TopicId {
        self.ids += 1;
        TopicId(self.ids.to_be_bytes())
    }

    fn run(&mut self, op: Op) {
        let (id, unlimited) = (self.fresh_id(), &mut Mutations::unlimited());
        let records = match op {
            Op::Create {
                name,
                partitions,
                retention,
            } => {
                let retention =
                    retention.map(|ms| ("retention.ms".to_owned(), Some(ms.to_string())));
                let topic = CreateTopic {
                    name: topic_name(name),
                    num_partitions: partitions,
                    replication_factor: -1,
                    assignments: Vec::new(),
                    configs: retention.into_iter().collect(),
                };
                create_topics(&self.image, &[topic], false, &[id], unlimited).records
            }
            Op::Delete { name, by_id } => {
                let name = topic_name(name);
                let id = self
                    .image
                    .topic(&name)
                    .map(|topic| topic.id)
                    .filter(|_| by_id);
                let topic = match id {
                    Some(id) => DeleteTopic { name: None, id },
                    None => DeleteTopic {
                        name: Some(name),
                        id: TopicId::ZERO,
                    },
                };
                delete_topics(&self.image, &free_access(), &[topic], 6, unlimited).records
            }
            Op::Grow { name, count } => {
                let topic = CreatePartitions {
                    topic: topic_name(name),
                    count,
                    assignments: None,
                };
                create_partitions(&self.image, &[topic], false, unlimited).records
            }
            Op::AutoCreate { name } => {
                auto_create(&self.image, &[&topic_name(name)], &[id]).records
            }
            Op::ProducerIds => {
                allocate_producer_ids(&self.image)
                    .expect("ids are left")
                    .records
            }
            Op::Quota { value } => vec![Record::ClientQuota(ClientQuotaRecord {
                key: "producer_byte_rate".to_owned(),
                value,
                remove: value == 0,
                ..ClientQuotaRecord::default()
            })],
            Op::Restart { clean, shards } => {
                self.shards = shards;
                self.image = on_shards(self.image.clone(), shards);
                start(&self.image, clean, id)
            }
        };
        self.write(&records);
    }

    fn create(&mut self, name: u8, partitions: i32) {
        self.run(Op::Create {
            name,
            partitions,
            retention: None,
        });
    }

    fn invariants(&self) {
        let image = &self.image;
        for topic in image.topics() {
            assert!(topic_name::validate(&topic.name).is_ok());
            assert!(!topic.partitions.is_empty());
            let found = image
                .topic_by_id(topic.id)
                .expect("both maps hold the same topics");
            assert!(Arc::ptr_eq(found, topic));
            let config = TopicConfig::resolve(&topic.overrides, image.settings());
            assert_eq!(config.as_ref(), Ok(&topic.config));
            for partition in &topic.partitions {
                assert!(partition.shard.get() < self.shards);
                assert!(partition.isr.contains(&partition.leader));
                assert!(image.broker(partition.leader).is_some());
            }
        }
        assert_eq!(image.version(), self.written.len() as i64);
    }

    fn replayed(&self, batch: usize) -> ClusterImage {
        let records: Vec<Record> = self
            .written
            .iter()
            .map(|bytes| Record::decode(bytes).expect("bytes of a record"))
            .collect();
        let replayed = records
            .chunks(batch)
            .fold(testing::empty_image(1), |image, batch| {
                image.apply(batch).expect("records that were applied")
            });
        on_shards(replayed, self.shards)
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn replay_and_snapshot_make_the_same_image(
        ops in prop::collection::vec(op(), 1..40),
        batch in 1..20_usize,
    ) {
        let mut node = Node::new();
        for op in ops {
            node.run(op);
            node.invariants();
        }
        let image = on_shards(node.image.clone(), node.shards);
        let expected = format!("{image:?}");
        prop_assert_eq!(format!("{:?}", node.replayed(batch)), expected.clone());
        let restored = testing::empty_image(1).apply(&image.snapshot()).expect("a snapshot");
        let restored = on_shards(restored, node.shards).at_version(image.version());
        prop_assert_eq!(format!("{restored:?}"), expected);
    }
}

#[test]
fn records_that_do_not_fit_are_refused_and_change_nothing() {
    let mut node = Node::new();
    node.create(2, 2);
    let image = &node.image;
    let topic = image.topic("c").expect("it is there");
    let (id, unknown) = (topic.id, TopicId([9; 16]));
    let check = |records: &[Record], expected: ApplyError| {
        assert_eq!(image.apply(records).err(), Some(expected));
    };
    let missing = ApplyError::NoPartition(id, PartitionIndex(3));
    check(
        &[testing::remove_topic(unknown)],
        ApplyError::NoTopic(unknown),
    );
    check(&[testing::partition(id, 3, 0)], missing.clone());
    let change = Record::PartitionChange(PartitionChangeRecord {
        partition_id: 3,
        topic_id: id,
        ..PartitionChangeRecord::default()
    });
    check(&[change], missing);
    for (made, name) in [(unknown, "c"), (id, "other")] {
        let exists = ApplyError::TopicExists {
            id: made,
            name: name.to_owned(),
        };
        check(&[testing::topic(made, name)], exists);
    }
    let wrong = topic_config("c", "retention.ms", Some("x"));
    assert!(matches!(
        image.apply(&[wrong]),
        Err(ApplyError::Config { .. })
    ));
}

#[test]
fn partitions_may_come_in_any_order() {
    let id = TopicId([7; 16]);
    let mut records = vec![testing::topic(id, "t")];
    records.extend([2, 0, 1].map(|index| testing::partition(id, index, index)));
    let image = testing::empty_image(3)
        .apply(&records)
        .expect("a whole topic");
    let owners = image.topic("t").expect("it is there").partitions.iter();
    assert!(owners.map(|it| it.shard.get()).eq([0, 1, 2]));
}

/// Checks the records of a partition that only this node has.
#[test]
fn the_log_says_that_the_node_is_stopped() {
    let id = TopicId([7; 16]);
    let records = [testing::topic(id, "t"), testing::partition(id, 0, -1)];
    for (features, isr, eligible) in [
        (vec![], vec![1], None),
        (new_cluster(), vec![], Some(vec![1])),
    ] {
        let image = testing::empty_image(1).apply(&features).expect("features");
        let image = image.apply(&records).expect("a whole topic");
        let snapshot = image.snapshot();
        let Some(Record::Partition(partition)) = snapshot.last() else {
            panic!("a partition comes last in {snapshot:?}");
        };
        assert_eq!((partition.leader, &partition.isr), (-1, &isr));
        assert_eq!(partition.eligible_leader_replicas, eligible);
        assert_eq!(partition.last_known_elr, eligible);
        let restored = testing::empty_image(1)
            .apply(&snapshot)
            .expect("a snapshot");
        let info = restored
            .partition(id, PartitionIndex(0))
            .expect("it is there");
        assert_eq!((info.leader, &*info.isr), (NodeId(1), &[NodeId(1)][..]));
    }
}

#[test]
fn a_changed_default_takes_no_topic_away() {
    let topic = TopicId([7; 16]);
    let records = [
        testing::topic(topic, "kept"),
        topic_config("kept", "min.compaction.lag.ms", Some("10")),
    ];
    let before = image_with(&[]).apply(&records).expect("the topic fits");
    assert_eq!(before.misfits().count(), 0);

    let changed = image_with(&[("log.cleaner.max.compaction.lag.ms", "5")]);
    let after = changed.apply(&records).expect("the topic works on");
    let config = &after.topic("kept").expect("it is there").config;
    let lags = (config.min_compaction_lag_ms, config.max_compaction_lag_ms);
    assert_eq!(lags, (10, 5));
    let misfits: Vec<_> = after.misfits().collect();
    let [(misfit, why)] = misfits.as_slice() else {
        panic!("one misfit, not {misfits:?}");
    };
    assert!(&*misfit.name == "kept" && why.0.contains("max.compaction.lag.ms (5)"));
}

#[test]
fn settings_of_later_releases_are_kept_and_change_nothing() {
    let mut node = Node::new();
    node.create(2, 1);
    node.write(&[topic_config("c", "from.the.future", Some("1"))]);
    let kept = &node.image.topic("c").expect("it is there").overrides;
    assert_eq!(kept.get("from.the.future").map(String::as_str), Some("1"));
}

#[test]
fn topics_come_by_name_from_anywhere() {
    let mut node = Node::new();
    for name in [3, 2, 0] {
        node.create(name, 1);
    }
    let from = |name: &str| -> Vec<String> {
        node.image
            .topics_from(name)
            .map(|topic| topic.name.to_string())
            .collect()
    };
    assert_eq!(from(""), ["a.b", "c", "d"]);
    assert_eq!(from("c"), ["c", "d"]);
    assert_eq!(from("ca"), ["d"]);
}

#[test]
fn a_new_throttle_rate_changes_only_the_topics_with_throttled_replicas() {
    let topics = [
        super::testing::topic(TopicId([1; 16]), "free"),
        super::testing::topic(TopicId([2; 16]), "slow"),
        topic_config("slow", "leader.replication.throttled.replicas", Some("*")),
    ];
    let before = super::testing::empty_image(1).apply(&topics).unwrap();
    for (name, expected) in [
        ("leader.replication.throttled.rate", 1),
        ("log.retention.ms", 2),
    ] {
        let after = before
            .apply(&[broker_config(None, name, Some("1000"))])
            .unwrap();
        assert_eq!(after.settings().dynamic().of_all[name], "1000");
        let update = super::ImageUpdate::between(&before, after.into());
        assert_eq!(update.changes.changed.len(), expected, "{name}");
    }
}
