//! The brokers, as the active controller hears them. Sessions are only in memory, and each new leader begins them afresh.

use std::collections::{BTreeMap, BTreeSet};

use super::error::ProposalError;
use super::limits::{JOINT_FENCE_MS_MAX, SESSION_GRACE_MS_MAX};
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
    BrokerRegistrationResponse, RinglogLogEndsRequest, RinglogLogEndsResponse,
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
    /// True if a new process has taken over the directory and address of the crashed broker, and waits to be registered.
    is_replaced: bool,
    /// True if a new process with the broker's directory has called from another address. It may be a copy.
    has_moved: bool,
    /// True from the end of its connection until its next heartbeat.
    has_disconnected: bool,
    /// The time at which its port has refused a connection, until it is fenced.
    refused: Option<MonoMs>,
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
            is_replaced: false,
            has_moved: false,
            has_disconnected: false,
            refused: None,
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
    ) -> Result<BrokerRegistrationResponse, ProposalError> {
        let node = NodeId(asked.broker_id);
        let refusal = |code: ErrorCode| {
            Ok(BrokerRegistrationResponse {
                error_code: code.code(),
                ..Default::default()
            })
        };
        let mut decided = match office.decider().register(asked) {
            Ok(decided) => decided,
            Err(error) => {
                tracing::warn!(target: "ringlog::control::voter", broker = node.get(), why = error.message, "rejected a broker");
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
            if self.replaced().len() > 1 {
                self.fence(office, &[], "a new process has replaced it")?;
                let again = office.decider().register(asked);
                decided = again.map_err(ProposalError::Registration)?;
            }
            self.all.remove(&node);
        }
        let (broker_epoch, records) = decided;
        office.change(records)?;
        office.raise_min_insync()?;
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
        let has_directory = old.log_dirs.iter().any(|it| asked.log_dirs.contains(it));
        let has_address = BTreeSet::from_iter(known.map(|it| (&*it.host, it.port)))
            == BTreeSet::from_iter(told.map(|it| (it.host, it.port)));
        session.has_moved |= has_directory && !has_address;
        if !has_directory || !has_address || session.connection.is_some() {
            return false;
        }
        session.renew(office.now.mono);
        // After a clean shutdown, a broker must outlast the crashed ones in the ISRs, because its replicas need no comparison.
        let has_crashed = old.broker_epoch != asked.previous_broker_epoch;
        session.is_replaced = has_crashed;
        // Brokers that return without having been fenced leave the ISRs. One that stays away must have left before them, or the
        // partitions would wait for it. But it may have more than crashed brokers that do not sync.
        let syncs = || {
            let mut topics = office.head.topics();
            is_own_incarnation(asked.incarnation_id)
                && topics.all(|it| it.config.durability == Durability::Fsync)
        };
        self.all.values().all(|it| it.has_called) || has_crashed && !syncs()
    }

    pub(super) fn heartbeat(
        &mut self,
        office: &mut Office,
        asked: &BrokerHeartbeatRequest,
        connection: u64,
    ) -> Result<BrokerHeartbeatResponse, ProposalError> {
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
        session.is_replaced = false;
        session.has_disconnected = false;
        session.refused = None;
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
        if broker.fenced != is_fenced {
            office.hold_elections(|node| self.has(node))?;
        }
        Ok(BrokerHeartbeatResponse {
            is_caught_up,
            is_fenced,
            should_shut_down,
            ..Default::default()
        })
    }

    /// Takes a broker's report about its replicas of partitions without a leader.
    pub(super) fn take_log_ends(
        &self,
        office: &mut Office,
        report: RinglogLogEndsRequest,
    ) -> Result<RinglogLogEndsResponse, ProposalError> {
        let is_new = office.elections.take_report(&office.head, report);
        if is_new == Ok(true) {
            office.hold_elections(|node| self.has(node))?;
        }
        let error_code = is_new.err().map_or(0, ErrorCode::code);
        Ok(RinglogLogEndsResponse { error_code })
    }

    /// Notes the end of a connection. Returns the broker whose heartbeats came over it.
    pub(super) fn close(&mut self, connection: u64) -> Option<NodeId> {
        let (node, session) = self
            .all
            .iter_mut()
            .find(|it| it.1.connection == Some(connection))?;
        session.connection = None;
        session.has_disconnected = true;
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
    ) -> Result<(), ProposalError> {
        let Some(session) = self
            .all
            .get_mut(&node)
            .filter(|it| it.connection.is_none() && it.heard <= probed)
        else {
            return Ok(());
        };
        office.doubt_ends = office.doubt_ends.max(session.end());
        session.refused.get_or_insert(office.now.mono);
        self.fence_refusing(office)
    }

    /// Fences the brokers whose ports have refused. If others have disconnected, too, this waits briefly to fence all together.
    fn fence_refusing(&mut self, office: &mut Office) -> Result<(), ProposalError> {
        let Some(first) = self.all.values().filter_map(|it| it.refused).min() else {
            return Ok(());
        };
        let is_undecided = |it: &Session| it.has_disconnected && it.refused.is_none();
        if self.all.values().any(is_undecided)
            && office.now.mono < first.plus_ms(JOINT_FENCE_MS_MAX)
        {
            return Ok(());
        }
        let refusing = self.all.iter().filter(|it| it.1.refused.is_some());
        let refusing = Vec::from_iter(refusing.map(|it| *it.0));
        self.fence(office, &refusing, "its port refuses connections")
    }

    /// Fences the brokers whose sessions have ended. `lost_ms` is a time in which the controller has kept them waiting.
    pub(super) fn expire(
        &mut self,
        office: &mut Office,
        lost_ms: i64,
    ) -> Result<(), ProposalError> {
        for session in self.all.values_mut() {
            session.grace_ms = (session.grace_ms + lost_ms).min(SESSION_GRACE_MS_MAX);
        }
        self.fence_refusing(office)?;
        // A broker that returns on another address must leave the ISRs after those that stay away.
        let is_any_away = self.all.values().any(|it| !it.has_called && !it.has_moved);
        let has_expired = |it: &Session| {
            it.end() < office.now.mono && !(it.has_moved && !it.has_called && is_any_away)
        };
        let expired = self.all.iter().filter(|it| has_expired(it.1));
        let expired = Vec::from_iter(expired.map(|it| *it.0));
        if expired.is_empty() {
            return Ok(());
        }
        self.fence(office, &expired, "its heartbeats have stopped")
    }

    /// The brokers whose processes were replaced. None while a broker has not called, because it must be fenced no later than they.
    fn replaced(&self) -> Vec<NodeId> {
        if self.all.values().any(|it| !it.has_called) {
            return Vec::new();
        }
        let replaced = self.all.iter().filter(|it| it.1.is_replaced);
        replaced.map(|it| *it.0).collect()
    }

    /// Fences these brokers. Ringlog's are fenced in one step, together with those whose processes were replaced.
    fn fence(
        &mut self,
        office: &mut Office,
        nodes: &[NodeId],
        why: &str,
    ) -> Result<(), ProposalError> {
        let image = office.head.clone();
        let unfenced = |node: &NodeId| image.registration(*node).filter(|it| !it.fenced);
        let may_join = |broker: &&RegisterBrokerRecord| {
            image.has_eligible_leaders() && is_own_incarnation(broker.incarnation_id)
        };
        self.all.retain(|node, _| !nodes.contains(node));
        let mut together = Vec::new();
        for broker in nodes.iter().filter_map(unfenced) {
            tracing::warn!(target: "ringlog::control::voter", broker = broker.broker_id, why, "fenced a broker: others take over its partitions");
            if may_join(&broker) {
                together.push(broker);
            } else {
                office.change(office.decider().fence(broker))?;
            }
        }
        together.extend(self.replaced().iter().filter_map(unfenced).filter(may_join));
        if !together.is_empty() {
            office.change(office.decider().fence_together(&together))?;
        }
        office.hold_elections(|node| self.has(node))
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
mod tests;
