use super::*;
use crate::base::{LeaderEpoch, Now, TimestampMs, TopicId};
use crate::kraft::{Record, new_cluster, supported_features};
use crate::metadata::{own_incarnation, quick_incarnation, testing};
use crate::protocol::messages::broker_registration::SupportedFeature;

const BROKER: NodeId = NodeId(1);

struct Controller(Office, Sessions);

impl Controller {
    /// Brokers 1 and 2 run. The first one leads a partition, and its heartbeats come over connection 1.
    fn new() -> Controller {
        let image = testing::member_image(&[TopicId::ZERO])
            .emptied()
            .apply(&new_cluster())
            .unwrap();
        let now = Now {
            mono: MonoMs(0),
            wall: TimestampMs(0),
        };
        let mut it = Controller(
            Office::new(LeaderEpoch(1), image.into(), now),
            Sessions::default(),
        );
        for broker in [1, 2] {
            assert_eq!(it.register(broker, 0, broker as u8), ErrorCode::None);
            assert!(
                it.beat(broker, |it| it.current_metadata_offset = 0)
                    .is_fenced
            );
            assert!(!it.beat(broker, |_| {}).is_fenced);
        }
        let topic = TopicId([7; 16]);
        let records: Vec<Record> =
            vec![testing::topic(topic, "t"), testing::partition(topic, 0, -1)];
        it.0.change(records).unwrap();
        it
    }

    fn register(&mut self, broker_id: i32, process: u8, directory: u8) -> ErrorCode {
        let features = supported_features().map(|(name, levels)| SupportedFeature {
            name,
            min_supported_version: *levels.start(),
            max_supported_version: *levels.end(),
        });
        let asked = BrokerRegistrationRequest {
            broker_id,
            cluster_id: "cluster",
            // Later processes have their own interval between heartbeats.
            incarnation_id: match process {
                0 => quick_incarnation(TopicId([process; 16])),
                _ => own_incarnation(TopicId([process; 16])),
            },
            features: features.collect(),
            log_dirs: vec![TopicId([directory; 16])],
            ..Default::default()
        };
        ErrorCode::from_code(self.1.register(&mut self.0, &asked).unwrap().error_code).unwrap()
    }

    fn beat(
        &mut self,
        broker_id: i32,
        wish: fn(&mut BrokerHeartbeatRequest),
    ) -> BrokerHeartbeatResponse {
        let mut asked = BrokerHeartbeatRequest {
            broker_id,
            broker_epoch: self
                .0
                .head
                .registration(NodeId(broker_id))
                .unwrap()
                .broker_epoch,
            current_metadata_offset: self.0.end().get() - 1,
            ..Default::default()
        };
        wish(&mut asked);
        self.1
            .heartbeat(&mut self.0, &asked, broker_id as u64)
            .unwrap()
    }

    fn is_fenced(&self) -> bool {
        self.0.head.registration(BROKER).unwrap().fenced
    }
}

#[test]
fn a_session_ends_late_if_the_controller_was_late() {
    let mut it = Controller::new();
    for (now, lost_ms, expected) in [(2000, 0, false), (2900, 900, false), (2901, 0, true)] {
        it.0.now.mono = MonoMs(now);
        it.1.expire(&mut it.0, lost_ms).unwrap();
        assert_eq!(it.is_fenced(), expected, "{now}");
    }
}

#[test]
fn a_refused_port_fences_only_after_the_heartbeats_have_ended() {
    let mut it = Controller::new();
    it.1.convict(&mut it.0, BROKER, MonoMs(0)).unwrap();
    assert!(!it.is_fenced() && it.0.decider().may_be_unclean);
    assert_eq!(it.1.close(1), Some(BROKER));
    it.1.convict(&mut it.0, BROKER, MonoMs(0)).unwrap();
    assert!(it.is_fenced() && !it.0.decider().may_be_unclean);
    assert!(
        !it.beat(1, |_| {}).is_fenced,
        "a wrong suspicion ends with the next heartbeat"
    );
}

#[test]
fn brokers_that_die_together_are_fenced_together() {
    for is_second_dead in [true, false] {
        let mut it = Controller::new();
        it.1.close(1);
        it.1.close(2);
        it.1.convict(&mut it.0, BROKER, MonoMs(0)).unwrap();
        assert!(!it.is_fenced());
        if is_second_dead {
            it.1.convict(&mut it.0, NodeId(2), MonoMs(0)).unwrap();
        } else {
            it.0.now.mono = MonoMs(0).plus_ms(JOINT_FENCE_MS_MAX);
            it.1.expire(&mut it.0, 0).unwrap();
        }
        assert!(it.is_fenced() && it.1.has(NodeId(2)) != is_second_dead);
    }
}

#[test]
fn the_next_controller_also_waits_before_an_unclean_election() {
    let mut it = Controller::new();
    it.1.close(1);
    it.1.convict(&mut it.0, BROKER, MonoMs(0)).unwrap();
    let mut next = Office::new(LeaderEpoch(2), it.0.head.clone(), it.0.now);
    for (now, expected) in [(1999, false), (2000, true)] {
        next.now.mono = MonoMs(now);
        assert_eq!(next.decider().may_be_unclean, expected, "{now}");
    }
}

#[test]
fn a_new_process_registers_at_once_only_with_the_old_directory() {
    let mut it = Controller::new();
    assert_eq!(it.register(1, 9, 1), ErrorCode::DuplicateBrokerRegistration);
    it.1.close(1);
    assert_eq!(it.register(1, 9, 5), ErrorCode::DuplicateBrokerRegistration);
    assert_eq!(it.register(1, 9, 1), ErrorCode::None);
    assert!(it.is_fenced());
}

#[test]
fn a_copy_of_the_directory_does_not_replace_a_broker() {
    let mut it = Controller::new();
    let mut elsewhere = it.0.head.registration(BROKER).unwrap().clone();
    elsewhere.end_points.push(Default::default());
    it.0.change(vec![elsewhere.into()]).unwrap();
    it.1.close(1);
    assert_eq!(it.register(1, 9, 1), ErrorCode::DuplicateBrokerRegistration);
}

#[test]
fn a_broker_on_a_new_address_is_fenced_after_those_that_stay_away() {
    let mut it = Controller::new();
    let mut elsewhere = it.0.head.registration(BROKER).unwrap().clone();
    elsewhere.end_points.push(Default::default());
    it.0.change(vec![elsewhere.into()]).unwrap();
    it.1 = Sessions::begin(&it.0.head, |_| MonoMs(0), |node| node == BROKER);
    assert_eq!(it.register(1, 9, 1), ErrorCode::DuplicateBrokerRegistration);
    for (now, expected) in [(2001, false), (60_000, false), (60_001, true)] {
        it.0.now.mono = MonoMs(now);
        it.1.expire(&mut it.0, 0).unwrap();
        assert_eq!(it.is_fenced(), expected, "{now}");
    }
}

#[test]
fn after_a_crash_of_all_the_broker_that_stays_away_is_fenced_first() {
    let mut it = Controller::new();
    it.1 = Sessions::begin(&it.0.head, |_| MonoMs(0), |_| true);
    it.0.now.mono = MonoMs(1000);
    assert_eq!(it.register(1, 9, 1), ErrorCode::DuplicateBrokerRegistration);
    it.0.now.mono = MonoMs(2001);
    it.1.expire(&mut it.0, 0).unwrap();
    assert!(it.1.has(BROKER) && !it.1.has(NodeId(2)));
    assert_eq!(it.register(1, 9, 1), ErrorCode::None);
}

#[test]
fn a_broker_that_returns_is_not_elected_in_a_failed_directory() {
    const FAILED: TopicId = TopicId([1; 16]);
    let (mut it, topic) = (Controller::new(), TopicId([7; 16]));
    let mut broker = it.0.head.registration(BROKER).unwrap().clone();
    broker.log_dirs.push(TopicId([9; 16]));
    let mut partition = testing::partition(topic, 1, -1);
    if let Record::Partition(it) = &mut partition {
        it.directories = vec![FAILED];
    }
    it.0.change(vec![broker.into(), partition]).unwrap();
    it.beat(1, |it| it.want_fence = true);
    let state = |it: &Controller| {
        let info = &it.0.head.topic("t").unwrap().partitions[1];
        (info.leader, info.leader_epoch)
    };
    let before = state(&it);
    assert!(
        !it.beat(1, |it| it.offline_log_dirs = vec![FAILED])
            .is_fenced
    );
    assert_eq!(state(&it), before);
}

#[test]
fn a_leader_may_stop_once_the_others_know() {
    let mut it = Controller::new();
    let may_stop = |it: &mut Controller| it.beat(1, |it| it.want_shut_down = true).should_shut_down;
    assert!(!may_stop(&mut it) && !may_stop(&mut it) && !it.is_fenced());
    it.beat(2, |_| {});
    assert!(may_stop(&mut it) && it.is_fenced());
}
