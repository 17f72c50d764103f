//! Elections that compare the logs of Ringlog's brokers.

use super::*;
use crate::base::MonoMs;
use crate::limits::{ABSENT_REPLICA_WAIT_MS, LOG_END_WAIT_MS, REPORTED_EPOCHS_MAX};
use crate::metadata::own_incarnation;
use crate::protocol::messages::RinglogLogEndsRequest;
use crate::protocol::messages::ringlog_log_ends::{ReplicaEpoch, ReplicaLogEnd};

const NEW_DISK: TopicId = TopicId([0xee; 16]);
const DAY_MS: i64 = 86_400_000;

/// A partition on the Ringlog brokers 1 to 3, led by the first.
struct Scene {
    cluster: Cluster,
    elections: Elections,
    now: MonoMs,
}

impl Scene {
    fn new(configs: &[(&str, &str)]) -> Scene {
        let mut scene = Scene {
            cluster: Cluster::of(&[]),
            elections: Elections::default(),
            now: MonoMs(0),
        };
        (1..=3).for_each(|broker| scene.register(broker, directory(broker)));
        (1..=3).for_each(|broker| scene.cluster.unfence(broker));
        let assignment = ReplicaAssignment {
            partition: 0,
            brokers: [1, 2, 3].map(NodeId).into(),
        };
        let created = scene.cluster.create(-1, -1, vec![assignment], configs);
        created.unwrap();
        scene
    }

    fn register(&mut self, broker: i32, disk: TopicId) {
        let mut asked = registration(broker, self.cluster.image.version(), None);
        asked.incarnation_id = own_incarnation(asked.incarnation_id);
        asked.log_dirs = vec![disk];
        self.cluster.decide(|it| it.register(&asked).unwrap().1);
    }

    fn fence_all(&mut self) {
        let brokers = [1, 2, 3].map(|it| self.cluster.broker(it));
        (self.cluster).decide(|it| it.fence_together(&brokers.each_ref()));
    }

    /// Starts a broker after a crash, with a log that ends at this offset.
    fn restart(&mut self, broker: i32, end_offset: i64) {
        self.restart_with(broker, directory(broker), |it| it.end_offset = end_offset);
    }

    fn restart_with(&mut self, broker: i32, disk: TopicId, change: impl Fn(&mut ReplicaLogEnd)) {
        self.register(broker, disk);
        let mut replica = ReplicaLogEnd {
            topic_id: TOPIC,
            leader_epoch: self.cluster.info().leader_epoch.get(),
            directory: disk,
            is_synced: true,
            ..ReplicaLogEnd::default()
        };
        change(&mut replica);
        let report = RinglogLogEndsRequest {
            broker_id: broker,
            broker_epoch: self.cluster.broker(broker).broker_epoch,
            replicas: vec![replica],
        };
        let image = &self.cluster.image;
        for is_new in [true, false] {
            assert_eq!(
                self.elections.take_report(image, report.clone()),
                Ok(is_new)
            );
        }
        self.cluster.unfence(broker);
    }

    /// The leader after the automatic elections, now and after this time.
    fn leader_after(&mut self, ms: i64) -> i32 {
        for now in [self.now, self.now.plus_ms(ms)] {
            self.now = now;
            (self.cluster).decide(|it| self.elections.hold(it, now, |_| false));
        }
        self.cluster.state().0
    }

    fn force(&mut self) -> Option<i32> {
        let decider = self.cluster.decider();
        let record = self.elections.force(decider, self.now, "t", 0).ok()?;
        self.cluster.decide(|_| vec![record]);
        Some(self.cluster.state().0)
    }
}

#[test]
fn after_a_crash_of_all_the_most_complete_replica_is_elected_cleanly() {
    for min_in_sync in ["1", "2"] {
        let mut scene = Scene::new(&[("min.insync.replicas", min_in_sync)]);
        scene.fence_all();
        // The disks of the last leader and of a follower were rolled back.
        scene.restart(1, 10);
        scene.restart(2, 10);
        assert_eq!(scene.leader_after(DAY_MS), -1);
        scene.restart(3, 100);
        assert_eq!(scene.leader_after(0), 3);
        assert_eq!(scene.cluster.state(), (3, vec![3], vec![]));
        assert!(!scene.cluster.is_recovering());
    }
}

#[test]
fn a_replica_that_was_out_of_sync_wins_only_if_it_continues_the_trusted_log() {
    // The offsets at which its epochs begin, from epoch 0 on. The trusted log has 6 records of epoch 0.
    for (starts, end_offset, expected) in [
        (&[0, 1][..], 2, 3),
        (&[0, 5], 50, 3),
        (&[0, 6], 50, 1),
        (&[0], 50, 1),
        (&[0], 5, 3),
    ] {
        for durability in ["fsync", "write"] {
            let mut scene = Scene::new(&[TWO_IN_SYNC, ("ringlog.durability", durability)]);
            scene.cluster.fence(&[1, 2, 3]);
            scene.restart_with(1, directory(1), |it| {
                let epochs = (0..).zip(starts.iter().copied());
                it.epochs = Vec::from_iter(epochs.map(|(epoch, start_offset)| ReplicaEpoch {
                    epoch,
                    start_offset,
                }));
                (it.last_epoch, it.end_offset) = (starts.len() as i32 - 1, end_offset);
            });
            scene.restart(2, 4);
            scene.restart(3, 6);
            assert_eq!(scene.leader_after(0), expected, "{starts:?} {durability}");
        }
    }
}

#[test]
fn committed_records_of_a_later_epoch_beat_the_diverged_end_of_a_snapshot() {
    for (high_watermark, expected) in [(5, 3), (6, 1)] {
        let mut scene = Scene::new(&[TWO_IN_SYNC]);
        scene.cluster.fence(&[1, 2, 3]);
        scene.restart_with(1, directory(1), |it| {
            let epochs = [(0, 0), (1, 5)].map(|(epoch, start_offset)| ReplicaEpoch {
                epoch,
                start_offset,
            });
            (it.epochs, it.high_watermark) = (epochs.into(), high_watermark);
            (it.last_epoch, it.end_offset) = (1, 50);
        });
        scene.restart(2, 4);
        scene.restart(3, 6);
        assert_eq!(scene.leader_after(0), expected, "{high_watermark}");
    }
}

#[test]
fn a_replica_that_is_too_far_ahead_to_compare_is_not_truncated() {
    let mut scene = Scene::new(&[]);
    scene.cluster.fence(&[1, 2, 3]);
    scene.restart_with(1, directory(1), |it| {
        let epochs = (5..).take(REPORTED_EPOCHS_MAX).map(|epoch| ReplicaEpoch {
            epoch,
            start_offset: epoch.into(),
        });
        it.epochs = epochs.collect();
        (it.last_epoch, it.end_offset) = (4 + REPORTED_EPOCHS_MAX as i32, 100);
    });
    scene.restart(2, 3);
    scene.restart(3, 3);
    assert_eq!(scene.leader_after(DAY_MS), -1);
    assert_eq!(scene.force(), Some(1));
}

#[test]
fn only_news_of_the_absent_replica_or_an_operator_end_the_wait() {
    type Ending = fn(&mut Scene);
    let endings: [(Ending, i32); 5] = [
        (|it| it.restart(1, 100), 1),
        (|it| it.restart(1, 5), 3),
        (|it| it.restart_with(1, NEW_DISK, |_| {}), 3),
        (|it| it.cluster.decide(|it| it.unregister(1).unwrap()), 3),
        (|it| assert_eq!(it.force(), Some(3)), 3),
    ];
    for (number, (end, expected)) in endings.into_iter().enumerate() {
        for min_in_sync in ["1", "2"] {
            let mut scene = Scene::new(&[("min.insync.replicas", min_in_sync)]);
            // The absent replica is not even eligible.
            scene.cluster.fence(&[1, 2, 3]);
            scene.restart(2, 9);
            scene.restart(3, 10);
            assert_eq!(scene.leader_after(DAY_MS), -1);
            end(&mut scene);
            assert_eq!(scene.leader_after(0), expected, "{number} {min_in_sync}");
        }
    }
}

#[test]
fn a_running_broker_is_awaited_until_it_reports() {
    let mut scene = Scene::new(&[]);
    scene.cluster.fence(&[1, 2, 3]);
    scene.cluster.unfence(1);
    scene.restart(2, 10);
    scene.restart(3, 10);
    assert_eq!(scene.leader_after(DAY_MS), -1);
}

#[test]
fn a_topic_that_allows_unclean_elections_waits_only_briefly() {
    let mut scene = Scene::new(&[("unclean.leader.election.enable", "true")]);
    scene.fence_all();
    scene.restart(2, 10);
    assert_eq!(scene.leader_after(ABSENT_REPLICA_WAIT_MS - 1), -1);
    assert_eq!(scene.leader_after(1), 2);
}

#[test]
fn a_crashed_replica_needs_synced_and_intact_records_on_its_own_disk() {
    type Case = (&'static str, TopicId, fn(&mut ReplicaLogEnd));
    let cases: [Case; 5] = [
        ("write", directory(2), |_| {}),
        ("fsync", directory(2), |it| it.is_synced = false),
        ("fsync", directory(2), |it| it.is_damaged = true),
        ("fsync", directory(2), |it| it.end_offset = -1),
        ("fsync", NEW_DISK, |_| {}),
    ];
    for (number, (durability, disk, change)) in cases.into_iter().enumerate() {
        let mut scene = Scene::new(&[TWO_IN_SYNC, ("ringlog.durability", durability)]);
        scene.cluster.fence(&[1, 2, 3]);
        scene.restart(1, 0);
        scene.restart_with(2, disk, change);
        scene.restart_with(3, TopicId([0xef; 16]), |_| {});
        assert_eq!(scene.leader_after(LOG_END_WAIT_MS), -1, "{number}");
        scene.restart(3, 100);
        assert_eq!(scene.leader_after(LOG_END_WAIT_MS), 3, "{number}");
    }
}

#[test]
fn a_crashed_replica_is_outdated_once_the_others_can_commit() {
    for (isr, expected) in [(&[1][..], 2), (&[1, 3], -1)] {
        let mut scene = Scene::new(&[TWO_IN_SYNC]);
        scene.cluster.alter(&[1, 2], |_| {});
        scene.register(2, directory(2));
        scene.cluster.alter(isr, |_| {});
        scene.cluster.fence(&[3, 1]);
        scene.restart_with(1, NEW_DISK, |_| {});
        scene.restart_with(3, TopicId([0xef; 16]), |_| {});
        scene.restart(2, 100);
        assert_eq!(scene.leader_after(LOG_END_WAIT_MS), expected, "{isr:?}");
    }
}

#[test]
fn only_an_operator_elects_a_replica_whose_disk_is_missing() {
    let mut scene = Scene::new(&[("unclean.leader.election.enable", "true")]);
    scene.fence_all();
    scene.restart_with(1, NEW_DISK, |_| {});
    assert_eq!(scene.leader_after(LOG_END_WAIT_MS), -1);
    assert_eq!(scene.force(), Some(1));
    let directory = scene.cluster.info().reported_directory(NodeId(1));
    assert_eq!(directory, Some(NEW_DISK));
}

#[test]
fn an_unclean_election_waits_for_the_reports_but_not_for_ever() {
    let mut scene = Scene::new(&[]);
    scene.cluster.fence(&[1, 2, 3]);
    scene.cluster.unfence(1);
    scene.restart(2, 100);
    assert_eq!(scene.force(), None);
    scene.now = scene.now.plus_ms(LOG_END_WAIT_MS);
    assert_eq!(scene.force(), Some(1));
}

/// Broker 2 has joined the ISR of broker 1, and has not cleared its mark yet.
fn with_marked_follower(eligible_leaders: i16, configs: &[(&str, &str)]) -> Scene {
    let mut scene = Scene::new(configs);
    let cluster = &mut scene.cluster;
    cluster.decide(|_| vec![feature(ELIGIBLE_LEADERS, eligible_leaders)]);
    cluster.fence(&[3]);
    cluster.report_directory(2, INCOMPLETE);
    cluster.alter(&[1, 2], |_| {});
    scene
}

#[test]
fn the_last_leader_returns_if_a_follower_has_crashed_before_it_cleared_its_mark() {
    for eligible_leaders in [0, 1] {
        for order in [[1, 2], [2, 1]] {
            let mut scene = with_marked_follower(eligible_leaders, &[]);
            scene.cluster.fence(&[1, 2]);
            for broker in order {
                scene.restart(broker, 10);
            }
            scene.restart(3, 0);
            assert_eq!(scene.leader_after(LOG_END_WAIT_MS), 1);
            assert_eq!(scene.cluster.state(), (1, vec![1], vec![]));
            assert!(!scene.cluster.is_recovering());
        }
    }
}

#[test]
fn a_follower_that_clears_its_mark_leads_without_the_failed_leader() {
    let mut cluster = with_marked_follower(0, &[]).cluster;
    cluster.fence(&[1, 2]);
    cluster.unfence(2);
    // As with Kafka's controller, only the second report causes the election.
    cluster.report_directory(2, directory(2));
    cluster.report_directory(2, directory(2));
    assert_eq!(cluster.state(), (2, vec![2], vec![]));
}

#[test]
fn a_crashed_follower_stays_in_a_leaderless_isr_only_if_it_has_cleared_its_mark() {
    for (has_cleared, isr) in [(true, vec![1, 2]), (false, vec![1])] {
        let mut scene = with_marked_follower(0, &[]);
        scene.cluster.fence(&[1]);
        if has_cleared {
            scene.cluster.report_directory(2, directory(2));
        }
        scene.cluster.fence(&[2]);
        scene.restart(2, 10);
        assert_eq!(scene.cluster.state(), (-1, isr, vec![]));
    }
}

#[test]
fn a_last_leader_that_may_have_lost_records_does_not_stay_beside_a_marked_follower() {
    let mut unsynced = with_marked_follower(0, &[("ringlog.durability", "write")]);
    unsynced.cluster.fence(&[1]);
    unsynced.restart(1, 5);
    assert_eq!(unsynced.cluster.state(), (-1, vec![2], vec![]));

    let mut rolled_back = with_marked_follower(0, &[]);
    rolled_back.register(1, directory(1));
    rolled_back.cluster.report_directory(1, INCOMPLETE);
    rolled_back.cluster.unfence(1);
    assert_eq!(rolled_back.cluster.state(), (-1, vec![2], vec![]));
}

#[test]
fn a_reassignment_does_not_end_with_only_a_marked_replica() {
    let mut cluster = with_marked_follower(1, &[]).cluster;
    cluster.reassign(Some(&[2])).unwrap();
    assert_eq!(cluster.state(), (1, vec![1, 2], vec![]));
    cluster.report_directory(2, directory(2));
    cluster.report_directory(2, directory(2));
    assert_eq!(cluster.state(), (2, vec![2], vec![]));
    assert_eq!(cluster.info().replicas, [NodeId(2)]);
}

#[test]
fn a_reassignment_is_not_cancelled_with_only_a_marked_replica() {
    let mut cluster = Scene::new(&[]).cluster;
    cluster.reassign(Some(&[2])).unwrap();
    cluster.reassign(Some(&[1, 2, 3])).unwrap();
    cluster.alter(&[2, 1], |_| {});
    cluster.report_directory(2, INCOMPLETE);
    cluster.alter(&[1, 2], |_| {});
    assert_eq!(cluster.state(), (1, vec![1, 2], vec![]));
    assert!(cluster.reassign(None).is_err());
    cluster.report_directory(2, directory(2));
    cluster.reassign(None).unwrap();
    assert_eq!(cluster.state(), (2, vec![2], vec![]));
}
