//! Rounds in which brokers fail, or meet the throttles of a user.

use super::*;
use crate::base::PartitionIndex;
use crate::control::voter::balance::round::Round;
use crate::metadata::LOST;
use crate::metadata::balance::{Move, Place};
use crate::metadata::controller::cluster::steering::wishes;
use crate::metadata::controller::cluster::throttles::adding;

impl Cluster {
    fn unregister(&mut self, broker: i32) {
        let records = self.office.decider().unregister(broker).unwrap();
        self.office.change(records).unwrap();
    }

    /// Changes the first partition.
    fn amend(&mut self, amend: impl FnOnce(&mut PartitionChangeRecord)) {
        let mut record = PartitionChangeRecord {
            topic_id: TOPIC,
            partition_id: 0,
            ..Default::default()
        };
        amend(&mut record);
        let records = vec![Record::PartitionChange(record)];
        self.office.change(records).unwrap();
    }

    fn adding(&self, partition: usize) -> Vec<i32> {
        adding(&self.partitions()[partition]).to_vec()
    }
}

#[test]
fn a_move_may_keep_an_unregistered_broker_for_which_there_is_no_other() {
    let mut it = Cluster::new("t", &[&[1, 3, 4], &[1, 4]]);
    it.unregister(3);
    it.unregister(4);
    it.set("", MODE, "drain");
    it.pass(3_000);
    assert_eq!((it.adding(0), it.adding(1)), (vec![2], vec![2]));
}

#[test]
fn a_refused_move_leaves_the_others_of_its_round() {
    let mut it = Cluster::new("t", &[&[1], &[1]]);
    let mut moves = Vec::from([(0, 9), (1, 2)].map(|(partition, broker)| Move {
        place: Place {
            topic: "t".to_owned(),
            partition: PartitionIndex(partition),
        },
        replicas: vec![NodeId(broker)],
        goal: Goal::Drain,
    }));
    let mut round = Round::found_in(&it.office.head, MonoMs(0));
    round.begin(&mut it.office, &mut moves).unwrap();
    assert_eq!((it.replicas(0), it.replicas(1)), (vec![1], vec![2, 1]));
    assert_eq!((moves.len(), it.of_topic(FOLLOWERS)), (1, Some("01:2")));
}

#[test]
fn a_move_that_loses_a_target_keeps_its_finished_copy() {
    let mut it = Cluster::new("t", &[&[4]]);
    it.set("", "ringlog.reassign.min.replicas", "3");
    it.pass(3_000);
    assert_eq!(it.replicas(0), [4, 1, 2]);
    it.amend(|it| it.isr = Some(vec![4, 1]));
    it.unregister(4);
    it.unregister(2);
    it.pass(STEP_MS);
    assert_eq!((it.replicas(0), it.adding(0)), (vec![4, 1], vec![]));
    it.set("", MODE, "drain");
    it.pass(5_000);
    assert_eq!(it.adding(0), [3]);
}

#[test]
fn a_drain_that_loses_a_target_keeps_the_replication_factor() {
    let mut it = Cluster::new("t", &[&[3, 4]]);
    it.drain("3");
    it.drain("4");
    it.pass(3_000);
    assert_eq!(it.adding(0), [1, 2]);
    it.amend(|it| it.isr = Some(vec![3, 1]));
    it.unregister(2);
    it.pass(STEP_MS);
    assert_eq!((it.replicas(0), it.adding(0)), (vec![1, 3], vec![]));
}

#[test]
fn a_move_to_a_failed_directory_is_cancelled() {
    let mut it = Cluster::new("t", &[&[4]]);
    it.drain("4");
    it.pass(3_000);
    it.set("", MODE, "none");
    it.amend(|it| it.directories = Some(vec![LOST, TopicId::ZERO]));
    it.pass(TARGET_DOWN_MS_MAX - 1_000);
    assert_eq!(it.replicas(0), [1, 4]);
    it.pass(2_000);
    assert_eq!(it.replicas(0), [4]);
}

#[test]
fn the_lowest_rate_in_effect_limits_a_pause_of_writes() {
    let mut it = Cluster::new("t", &[&[4]]);
    let budget = |it: &Cluster| wishes(&it.office.head).unwrap().pausing_bytes_max;
    it.drain("4");
    it.pass(3_000);
    assert_eq!(budget(&it), 50 << 20);
    it.set("", RATE, "2000");
    assert_eq!(budget(&it), 2000);
    it.set("2", "follower.replication.throttled.rate", "1000");
    assert_eq!(budget(&it), 1000);
}

/// A drain from broker 4 to broker 1, of a topic whose replicas a user throttles.
fn with_all_throttled() -> Cluster {
    let mut it = Cluster::new("t", &[&[4]]);
    it.set("t", LEADERS, "*");
    it.set("t", FOLLOWERS, "*");
    it.drain("4");
    it.pass(10_000);
    it
}

#[test]
fn a_move_is_tended_although_no_list_can_name_it() {
    let mut it = with_all_throttled();
    assert_eq!((it.adding(0), it.rate(1)), (vec![1], Some("052428800")));
    it.unregister(1);
    it.pass(5_000);
    assert_eq!(it.replicas(0), [2, 4]);
    it.catch_up();
    it.pass(5_000);
    assert_eq!((it.of_topic(LEADERS), it.rate(2)), (Some("*"), None));
}

#[test]
fn the_next_controller_keeps_the_rates_of_a_move_that_no_list_names() {
    let mut it = with_all_throttled();
    it.balancer = inline();
    it.pass(10_000);
    assert_eq!(it.rate(1), Some("052428800"));
    it.catch_up();
    it.pass(5_000);
    assert_eq!(it.rate(1), None);
}
