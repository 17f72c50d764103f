//! The brokers, as the active controller hears them. Sessions are only in memory, and each new leader begins them afresh.

use std::collections::{BTreeMap, BTreeSet};

use super::limits::SESSION_GRACE_MS_MAX;
use super::office::Office;
use crate::base::{MonoMs, NodeId, Offset};
use crate::limits::CONTROLLER_SILENCE_MS_MAX;
use crate::log::Durability;
use crate::metadata::controller::cluster::{check_heartbeat, cordon, registered};
use crate::metadata::{ClusterImage, is_own_incarnation, is_quick};
use crate::protocol::ErrorCode;
use crate::protocol::messages::metadata_records::RegisterBrokerRecord;
use crate::protocol::messages::{
    BrokerHeartbeatRequest, BrokerHeartbeatResponse, BrokerRegistrationRequest,
    BrokerRegistrationResponse,
};

#[derive(Clone, Copy, Debug)]
struct Session {
    heard: MonoMs,
    length_ms: i64,
    /// The time that the controller itself has lost since then.
    grace_ms: i64,
    /// The connection of the last heartbeat, while it is open.
    connection: Option<u64>,
    /// The offset of the last record that the broker has applied.
    offset: i64,
    /// In a controlled shutdown: the end of the records that have moved its leaders.
    relieved: Option<Offset>,
    /// True once the broker's port has accepted a connection of the controller. Only then a refusal means something.
    is_reachable: bool,
    /// True once the broker, or a new process of it, has called this controller.
    has_called: bool,
}

impl Session {
    fn new(image: &ClusterImage, broker: &RegisterBrokerRecord, heard: MonoMs) -> Session {
        Session {
            heard,
            length_ms: image.settings().session_ms(is_quick(broker.incarnation_id)),
            grace_ms: 0,
            connection: None,
            offset: -1,
            relieved: None,
            is_reachable: false,
            has_called: false,
        }
    }

    fn renew(&mut self, now: MonoMs) {
        (self.heard, self.grace_ms, self.has_called) = (now, 0, true);
    }

    fn end(&self) -> MonoMs {
        self.heard.plus_ms(self.length_ms + self.grace_ms)
    }
}

#[derive(Default)]
pub(super) struct Sessions {
    all: BTreeMap<NodeId, Session>,
    /// The brokers that were unfenced, until the caller takes them.
    pub arrived: Vec<NodeId>,
}

impl Sessions {
    /// Gives each broker that is not fenced a session. `heard` says since when. Only a voter knows the new leader at once.
    pub(super) fn begin(
        image: &ClusterImage,
        heard: impl Fn(NodeId) -> MonoMs,
        is_voter: impl Fn(NodeId) -> bool,
    ) -> Sessions {
        let running = image.registrations().filter(|it| !it.fenced);
        let all = running.map(|it| {
            let node = NodeId(it.broker_id);
            let mut session = Session::new(image, it, heard(node));
            if !is_voter(node) {
                session.grace_ms = CONTROLLER_SILENCE_MS_MAX.cast_signed();
            }
            (node, session)
        });
        let all = BTreeMap::from_iter(all);
        Sessions {
            arrived: all.keys().copied().collect(),
            all,
        }
    }

    pub(super) fn register(
        &mut self,
        office: &mut Office,
        asked: &BrokerRegistrationRequest<'_>,
    ) -> Result<BrokerRegistrationResponse, String> {
        let node = NodeId(asked.broker_id);
        let refusal = |code: ErrorCode| {
            Ok(BrokerRegistrationResponse {
                error_code: code.code(),
                ..Default::default()
            })
        };
        let (broker_epoch, records) = match office.decider().register(asked) {
            Ok(decided) => decided,
            Err(error) => {
                tracing::warn!(target: "ringlog::control::voter", broker = node.get(), why = error.message, "refused a broker");
                return refusal(error.code);
            }
        };
        if let Some(old) = office
            .head
            .registration(node)
            .filter(|it| it.incarnation_id != asked.incarnation_id)
        {
            if !self.make_way(office, old, asked) {
                return refusal(ErrorCode::DuplicateBrokerRegistration);
            }
            self.all.remove(&node);
        }
        office.change(records)?;
        Ok(BrokerRegistrationResponse {
            broker_epoch,
            ..Default::default()
        })
    }

    /// True if a new process may replace the registered one now.
    fn make_way(
        &mut self,
        office: &Office,
        old: &RegisterBrokerRecord,
        asked: &BrokerRegistrationRequest<'_>,
    ) -> bool {
        let Some(session) = self.all.get_mut(&NodeId(old.broker_id)) else {
            return true;
        };
        // A data directory has a lock, so the process that has the old one's directory and address has outlived it. A copy of
        // the directory has another address.
        let (known, told) = (old.end_points.iter(), asked.listeners.iter());
        let is_heir = old.log_dirs.iter().any(|it| asked.log_dirs.contains(it))
            && BTreeSet::from_iter(known.map(|it| (&*it.host, it.port)))
                == BTreeSet::from_iter(told.map(|it| (it.host, it.port)));
        if !is_heir || session.connection.is_some() {
            return false;
        }
        session.renew(office.now.mono);
        // After all nodes have crashed, those that return leave the ISRs. One that stays away must have left before them, or the
        // partitions would wait for it. But it may have more than brokers that do not sync.
        let has_crashed = old.broker_epoch != asked.previous_broker_epoch;
        let syncs = || {
            let mut topics = office.head.topics();
            is_own_incarnation(asked.incarnation_id)
                && topics.all(|it| it.config.durability == Durability::Fsync)
        };
        !has_crashed || self.all.values().all(|it| it.has_called) || !syncs()
    }

    pub(super) fn heartbeat(
        &mut self,
        office: &mut Office,
        asked: &BrokerHeartbeatRequest,
        connection: u64,
    ) -> Result<BrokerHeartbeatResponse, String> {
        let (image, node) = (office.head.clone(), NodeId(asked.broker_id));
        let known = registered(&image, asked.broker_id, asked.broker_epoch);
        let broker = match check_heartbeat(asked).and(known) {
            Ok(broker) => broker,
            Err(code) => {
                return Ok(BrokerHeartbeatResponse {
                    error_code: code.code(),
                    ..Default::default()
                });
            }
        };
        let mut session =
            self.all
                .remove(&node)
                .unwrap_or(Session::new(&image, broker, office.now.mono));
        session.renew(office.now.mono);
        (session.connection, session.offset) = (Some(connection), asked.current_metadata_offset);
        let is_caught_up = session.offset >= broker.broker_epoch;
        let leads = || {
            image
                .topics()
                .flat_map(|it| &it.partitions)
                .any(|it| it.leader == node)
        };
        // Until all brokers have read who leads instead, they send clients to this one.
        let have_all_read = |end: Offset| {
            let mut others = self
                .all
                .iter()
                .filter(|it| image.active_epoch(*it.0).is_some());
            others.all(|it| it.1.offset + 1 >= end.get())
        };
        let should_shut_down = match session.relieved {
            Some(end) => have_all_read(end),
            None => asked.want_shut_down && (broker.fenced || asked.want_fence || !leads()),
        };
        let is_fenced = should_shut_down
            || session.relieved.is_none() && (asked.want_fence || broker.fenced && !is_caught_up);
        // This comes first, so that a broker that returns is not elected for the replicas that it has lost.
        let failed = &asked.offline_log_dirs;
        office.change(office.decider().lose_directories(broker, failed))?;
        let decider = office.decider();
        match (broker.fenced, is_fenced) {
            (false, true) => office.change(decider.fence(broker))?,
            (true, false) => {
                office.change(decider.unfence(broker))?;
                self.arrived.push(node);
            }
            (false, false) if asked.want_shut_down && session.relieved.is_none() => {
                office.change(decider.relieve(broker))?;
                session.relieved = Some(office.end());
            }
            _ => {}
        }
        if !should_shut_down {
            self.all.insert(node, session);
        }
        if let Some(cordoned) = &asked.cordoned_log_dirs {
            office.change(cordon(&image, broker, cordoned))?;
        }
        Ok(BrokerHeartbeatResponse {
            is_caught_up,
            is_fenced,
            should_shut_down,
            ..Default::default()
        })
    }

    /// Notes the end of a connection. Returns the broker whose heartbeats came over it.
    pub(super) fn close(&mut self, connection: u64) -> Option<NodeId> {
        let (node, session) = self
            .all
            .iter_mut()
            .find(|it| it.1.connection == Some(connection))?;
        session.connection = None;
        Some(*node)
    }

    pub(super) fn note_reachable(&mut self, node: NodeId) {
        self.all.entry(node).and_modify(|it| it.is_reachable = true);
    }

    pub(super) fn is_reachable(&self, node: NodeId) -> bool {
        self.all.get(&node).is_some_and(|it| it.is_reachable)
    }

    /// Fences a broker whose port has refused a connection, unless its heartbeats go on.
    pub(super) fn convict(
        &mut self,
        office: &mut Office,
        node: NodeId,
        probed: MonoMs,
    ) -> Result<(), String> {
        let Some(session) = self
            .all
            .get(&node)
            .filter(|it| it.connection.is_none() && it.heard <= probed)
        else {
            return Ok(());
        };
        office.doubt_ends = office.doubt_ends.max(session.end());
        self.fence(office, node, "its port refuses connections")
    }

    /// Fences the brokers whose sessions have ended. `lost_ms` is a time in which the controller has kept them waiting.
    pub(super) fn expire(&mut self, office: &mut Office, lost_ms: i64) -> Result<(), String> {
        for session in self.all.values_mut() {
            session.grace_ms = (session.grace_ms + lost_ms).min(SESSION_GRACE_MS_MAX);
        }
        let expired = self.all.iter().filter(|it| it.1.end() < office.now.mono);
        for node in Vec::from_iter(expired.map(|it| *it.0)) {
            self.fence(office, node, "its heartbeats have stopped")?;
        }
        Ok(())
    }

    fn fence(&mut self, office: &mut Office, node: NodeId, why: &str) -> Result<(), String> {
        self.all.remove(&node);
        let Some(broker) = office.head.registration(node).filter(|it| !it.fenced) else {
            return Ok(());
        };
        tracing::warn!(target: "ringlog::control::voter", broker = node.get(), why, "fenced a broker: others take over its partitions");
        office.change(office.decider().fence(broker))
    }

    /// True while a broker sends heartbeats, even if it is fenced.
    pub(super) fn has(&self, node: NodeId) -> bool {
        self.all.contains_key(&node)
    }

    pub(super) fn forget(&mut self, node: NodeId) {
        self.all.remove(&node);
    }
}

#[cfg(test)]
mod tests {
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
    fn after_a_crash_of_all_the_broker_that_stays_away_is_fenced_first() {
        let mut it = Controller::new();
        it.1 = Sessions::begin(&it.0.head, |_| MonoMs(0), |_| true);
        it.0.now.mono = MonoMs(1000);
        assert_eq!(it.register(1, 9, 1), ErrorCode::DuplicateBrokerRegistration);
        it.0.now.mono = MonoMs(2001);
        it.1.expire(&mut it.0, 0).unwrap();
        assert!(!it.is_fenced() && !it.1.has(NodeId(2)));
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
        let may_stop =
            |it: &mut Controller| it.beat(1, |it| it.want_shut_down = true).should_shut_down;
        assert!(!may_stop(&mut it) && !may_stop(&mut it) && !it.is_fenced());
        it.beat(2, |_| {});
        assert!(may_stop(&mut it) && it.is_fenced());
    }
}
