//! The balancer on an office, with surveys on the same thread and without brokers.

mod rounds;

use std::cell::Cell;
use std::sync::mpsc::channel;

use super::balancer::Balancer;
use super::limits::{SIZES_IDLE_MS_MAX, STEP_MS, TARGET_DOWN_MS_MAX};
use crate::base::{LeaderEpoch, MonoMs, NodeId, Now, TimestampMs, TopicId};
use crate::control::voter::office::Office;
use crate::control::voter::sessions::Sessions;
use crate::io::worker::block_on;
use crate::kraft::{Record, new_cluster};
use crate::metadata::balance::Goal;
use crate::metadata::controller::cluster::Reassignment;
use crate::metadata::controller::cluster::steering::{Sizes, plan};
use crate::metadata::{ClusterImage, PartitionInfo, testing};
use crate::protocol::messages::describe_log_dirs::{
    DescribeLogDirsPartition, DescribeLogDirsResponse, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use crate::protocol::messages::metadata_records::{
    ConfigRecord, NoOpRecord, PartitionChangeRecord, PartitionRecord, RegisterBrokerRecord,
};

const MODE: &str = "ringlog.reassign.mode";
const LEADERS: &str = "leader.replication.throttled.replicas";
const FOLLOWERS: &str = "follower.replication.throttled.replicas";
const RATE: &str = "leader.replication.throttled.rate";
const TOPIC: TopicId = TopicId([7; 16]);

thread_local! {
    /// The surveys, and those of them that have asked for sizes.
    static WORK: Cell<(usize, usize)> = const { Cell::new((0, 0)) };
}

fn inline() -> Balancer {
    Balancer::with_scout(|survey| {
        let (sender, report) = channel();
        WORK.set((WORK.get().0 + 1, WORK.get().1));
        let _ = sender.send(block_on(survey.run(async |_: &ClusterImage, _| {
            WORK.set((WORK.get().0, WORK.get().1 + 1));
            Default::default()
        })));
        Ok(report)
    })
}

fn registration(broker_id: i32) -> Record {
    Record::RegisterBroker(RegisterBrokerRecord {
        broker_id,
        fenced: false,
        ..Default::default()
    })
}

struct Cluster {
    office: Office,
    sessions: Sessions,
    balancer: Balancer,
    topic: &'static str,
}

impl Cluster {
    /// Four brokers, and a topic with partitions on these.
    fn new(topic: &'static str, partitions: &[&[i32]]) -> Cluster {
        let empty = testing::member_image(&[TopicId::ZERO]).emptied();
        let image = empty
            .of_controller("cluster")
            .apply(&new_cluster())
            .unwrap();
        let now = Now {
            mono: MonoMs(0),
            wall: TimestampMs(0),
        };
        let mut office = Office::new(LeaderEpoch(1), image.into(), now);
        let mut records = vec![testing::topic(TOPIC, topic)];
        records.extend((1..=4).map(registration));
        records.extend((0..).zip(partitions).map(|(partition_id, replicas)| {
            Record::Partition(PartitionRecord {
                partition_id,
                topic_id: TOPIC,
                replicas: replicas.to_vec(),
                isr: replicas.to_vec(),
                leader: replicas[0],
                directories: vec![TopicId::ZERO; replicas.len()],
                ..Default::default()
            })
        }));
        office.change(records).unwrap();
        Cluster {
            office,
            sessions: Sessions::default(),
            balancer: inline(),
            topic,
        }
    }

    /// The resource is the topic, a broker, or "" for all brokers.
    fn set(&mut self, resource: &str, name: &str, value: &str) {
        let record = Record::Config(ConfigRecord {
            resource_type: if resource == self.topic { 2 } else { 4 },
            resource_name: resource.to_owned(),
            name: name.to_owned(),
            value: Some(value.to_owned()),
        });
        self.office.change(vec![record]).unwrap();
    }

    fn drain(&mut self, broker: &str) {
        self.set("", MODE, "drain");
        self.set(broker, "cordoned.log.dirs", "*");
    }

    fn pass(&mut self, ms: i64) {
        for _ in 0..ms / STEP_MS {
            self.office.now.mono = self.office.now.mono.plus_ms(STEP_MS);
            self.balancer.run(&mut self.office, &self.sessions).unwrap();
        }
    }

    fn fence(&mut self, broker: i32) {
        let known = self.office.head.registration(NodeId(broker)).unwrap();
        let records = self.office.decider().fence(known);
        self.office.change(records).unwrap();
    }

    fn reassign(&mut self, partition: i32, replicas: &[i32]) {
        let record = self.office.decider().reassign(Reassignment {
            topic: self.topic,
            partition,
            replicas: Some(replicas),
            may_change_factor: true,
        });
        self.office.change(Vec::from_iter(record.unwrap())).unwrap();
    }

    /// Ends all reassignments, as if their new replicas had caught up.
    fn catch_up(&mut self) {
        for (partition_id, info) in (0..).zip(self.partitions()) {
            let removing = &info.standing.as_ref().unwrap().removing;
            let replicas = info.replicas.iter().map(|it| it.get());
            let replicas = Vec::from_iter(replicas.filter(|it| !removing.contains(it)));
            let record = Record::PartitionChange(PartitionChangeRecord {
                partition_id,
                topic_id: TOPIC,
                leader: replicas[0],
                isr: Some(replicas.clone()),
                directories: Some(vec![TopicId::ZERO; replicas.len()]),
                replicas: Some(replicas),
                adding_replicas: Some(Vec::new()),
                removing_replicas: Some(Vec::new()),
                ..Default::default()
            });
            self.office.change(vec![record]).unwrap();
        }
    }

    fn partitions(&self) -> Vec<PartitionInfo> {
        self.office
            .head
            .topic_by_id(TOPIC)
            .unwrap()
            .partitions
            .clone()
    }

    fn replicas(&self, partition: usize) -> Vec<i32> {
        Vec::from_iter(
            self.partitions()[partition]
                .replicas
                .iter()
                .map(|it| it.get()),
        )
    }

    fn of_topic(&self, name: &str) -> Option<&str> {
        Some(self.office.head.topic_by_id(TOPIC)?.overrides.get(name)?)
    }

    fn rate(&self, broker: i32) -> Option<&str> {
        Some(
            self.office
                .head
                .broker_configs(Some(NodeId(broker)))?
                .get(RATE)?,
        )
    }

    fn is_registered(&self, broker: i32) -> bool {
        self.office.head.registration(NodeId(broker)).is_some()
    }
}

#[test]
fn nothing_happens_unless_it_is_asked_for() {
    let mut it = Cluster::new("t", &[&[1], &[1], &[1], &[4]]);
    it.set("4", "cordoned.log.dirs", "*");
    let end = it.office.end();
    it.pass(2 * SIZES_IDLE_MS_MAX);
    assert_eq!((it.office.end(), WORK.get()), (end, (0, 0)));
}

#[test]
fn a_cluster_at_rest_is_surveyed_only_for_its_disks() {
    for (mode, expected) in [("drain", (1, 0)), ("balance", (3, 3))] {
        let mut it = Cluster::new("t", &[&[1], &[2], &[3], &[4]]);
        WORK.set((0, 0));
        it.set("", MODE, mode);
        for _ in 0..SIZES_IDLE_MS_MAX / 200 {
            it.office.change(vec![Record::NoOp(NoOpRecord {})]).unwrap();
            it.pass(500);
        }
        assert_eq!(WORK.get(), expected, "{mode}");
    }
}

#[test]
fn a_new_broker_is_asked_for_its_disks_before_it_gets_replicas() {
    let mut it = Cluster::new("t", &[&[1], &[2], &[3], &[4]]);
    it.set("", MODE, "balance");
    it.pass(3_000);
    it.office.change(vec![registration(5)]).unwrap();
    it.pass(3_000);
    assert_eq!(WORK.get(), (2, 2));
}

#[test]
fn the_next_controller_removes_only_the_throttles_of_its_predecessor() {
    let mut it = Cluster::new("t", &[&[4, 1], &[2, 1]]);
    it.set("t", LEADERS, "0:4,1:2");
    it.set("2", RATE, "1000");
    it.drain("4");
    it.pass(3_000);
    assert_eq!(it.replicas(0), [3, 1, 4]);
    assert_eq!(it.of_topic(LEADERS), Some("0:4,1:2,00:4,00:1"));
    assert_eq!(it.of_topic(FOLLOWERS), Some("00:3"));
    assert_eq!((it.rate(1), it.rate(2)), (Some("052428800"), Some("1000")));
    assert_eq!(
        it.office
            .head
            .settings()
            .copies_per_second(ringlog_metadata::quota::Copies::ToFollowers),
        Some(52428800.0)
    );

    it.balancer = inline();
    it.set("", MODE, "none");
    it.set("", "ringlog.reassign.bytes.per.second", "2048");
    it.pass(3_000);
    assert_eq!(
        (it.rate(1), it.of_topic(FOLLOWERS)),
        (Some("02048"), Some("00:3"))
    );
    it.catch_up();
    it.pass(300);
    assert_eq!(
        (it.of_topic(LEADERS), it.of_topic(FOLLOWERS)),
        (Some("0:4,1:2"), None)
    );
    assert_eq!((it.rate(1), it.rate(2)), (None, Some("1000")));
}

#[test]
fn throttles_of_a_user_for_everything_stay_as_they_are() {
    let mut it = Cluster::new("t", &[&[4, 1]]);
    it.set("t", FOLLOWERS, "*");
    it.set("", RATE, "1000");
    it.drain("4");
    it.pass(3_000);
    assert_eq!(
        (it.of_topic(LEADERS), it.rate(1)),
        (Some("00:4,00:1"), None)
    );
    it.catch_up();
    it.pass(300);
    assert_eq!(
        (it.of_topic(LEADERS), it.of_topic(FOLLOWERS)),
        (None, Some("*"))
    );
}

#[test]
fn reassignments_of_a_user_are_awaited_and_never_cancelled() {
    let mut it = Cluster::new("t", &[&[4], &[4]]);
    it.set("", "ringlog.reassign.max.partitions", "1");
    it.drain("4");
    it.pass(3_000);
    assert_eq!((it.replicas(0), it.replicas(1)), (vec![1, 4], vec![4]));
    it.reassign(0, &[3]);
    it.fence(3);
    it.pass(2 * TARGET_DOWN_MS_MAX);
    assert_eq!((it.replicas(0), it.replicas(1)), (vec![3, 1, 4], vec![4]));
    assert_eq!((it.of_topic(LEADERS), it.rate(1)), (None, None));
}

#[test]
fn a_plan_is_dropped_if_the_cluster_has_changed_meanwhile() {
    let changes: [fn(&mut Cluster); 3] = [
        |it| it.reassign(1, &[3]),
        |it| it.fence(1),
        |it| it.set("", "ringlog.reassign.min.replicas", "2"),
    ];
    for change in changes {
        let mut it = Cluster::new("t", &[&[4], &[2]]);
        WORK.set((0, 0));
        it.drain("4");
        while WORK.get().0 == 0 {
            it.pass(STEP_MS);
        }
        change(&mut it);
        it.pass(STEP_MS);
        assert_eq!(it.replicas(0), [4]);
    }
}

#[test]
fn a_move_to_a_broker_that_stays_down_gets_another_target() {
    let mut it = Cluster::new("t", &[&[4, 1]]);
    it.drain("4");
    it.pass(3_000);
    it.fence(2);
    it.pass(TARGET_DOWN_MS_MAX - 1_000);
    assert_eq!(it.replicas(0), [2, 1, 4]);
    it.pass(2_000);
    assert_eq!(it.replicas(0), [1, 3, 4]);
    assert_eq!(it.of_topic(FOLLOWERS), Some("00:3"));
}

#[test]
fn a_drained_broker_is_unregistered_once_it_is_empty_and_silent() {
    let mut it = Cluster::new("t", &[&[1, 4]]);
    it.drain("4");
    it.fence(4);
    it.pass(30_000);
    assert!(it.is_registered(4) && it.replicas(0) == [1, 2, 4]);
    it.catch_up();
    it.set("3", "cordoned.log.dirs", "*");
    it.sessions = Sessions::begin(&it.office.head, |_| MonoMs(0), |_| true);
    // Broker 3 is fenced, but sends heartbeats.
    it.fence(3);
    it.pass(30_000);
    assert!(!it.is_registered(4) && it.is_registered(3));
    it.sessions.forget(NodeId(3));
    it.pass(8_000);
    assert!(it.is_registered(3));
    it.pass(2_000);
    assert!(!it.is_registered(3));
}

#[test]
fn sizes_from_the_brokers_decide_and_outlast_a_missing_answer() {
    const GIB: i64 = 1 << 30;
    let mut it = Cluster::new("t", &[&[1], &[1], &[2], &[3], &[4]]);
    it.set("", MODE, "balance");
    let (image, mut sizes) = (&it.office.head, Sizes::default());
    for (broker, held, bytes, free) in [
        (1, 0..2, 40, 20),
        (2, 2..3, 30, 70),
        (3, 3..4, 30, 70),
        (4, 4..5, 0, 200),
    ] {
        let partitions = held.map(|partition_index| DescribeLogDirsPartition {
            partition_index,
            partition_size: bytes * GIB,
            ..Default::default()
        });
        let directory = DescribeLogDirsResult {
            topics: vec![DescribeLogDirsTopic {
                name: "t",
                partitions: partitions.collect(),
            }],
            usable_bytes: free * GIB,
            ..Default::default()
        };
        let answer = DescribeLogDirsResponse {
            results: vec![directory],
            ..Default::default()
        };
        sizes.note(image, NodeId(broker), &answer);
    }
    let wishes = image.settings().reassign_wishes().unwrap();
    assert_eq!(plan(image, &Sizes::default(), wishes).moves, []);
    let moves = plan(image, &Sizes::default().or_older(sizes, image), wishes).moves;
    assert_eq!(
        (moves[0].goal, &*moves[0].replicas),
        (Goal::Disks, &[NodeId(4)][..])
    );
}

#[test]
fn the_state_of_transactions_needs_two_replicas_once_it_has_three() {
    let mut it = Cluster::new("__transaction_state", &[&[1], &[1]]);
    it.set(it.topic, "min.insync.replicas", "1");
    it.set("", "ringlog.reassign.min.replicas", "3");
    it.pass(10_000);
    assert_eq!(
        (it.replicas(0).len(), it.of_topic("min.insync.replicas")),
        (3, Some("1"))
    );
    it.catch_up();
    it.pass(1_000);
    assert_eq!(it.of_topic("min.insync.replicas"), Some("2"));
}
