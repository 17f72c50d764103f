//! The other controllers: where they are, and what they send.

use std::collections::BTreeSet;

use super::apis::Api;
use super::inquiry::Inquiry;
use super::limits::{CONTACT_CURRENT_MS, CONTACTS_MAX, REPLACEMENT_MS};
use super::links::Errand;
use super::machine::{Contact, Machine};
use super::shared::{Asked, Frame, endpoint};
use crate::base::defects::{Defect, has};
use crate::base::{NodeId, TopicId};
use crate::metadata::config::Listener;
use crate::protocol::ErrorCode;
use crate::protocol::messages::RinglogQuorumRequest;
use crate::quorum::message::{Kind, Message, Peer, SenderState};

impl Machine {
    pub(super) fn take_messages(&mut self, asked: &Asked, connection: u64) -> Frame {
        let request: RinglogQuorumRequest<'_> = asked.decode()?;
        if self.is_other_cluster(Some(request.cluster_id)) {
            return Api::Quorum.bare(asked, ErrorCode::InconsistentClusterId);
        }
        let mut messages = Vec::from_iter(request.messages.iter().filter_map(Message::from_wire));
        let state = messages.iter().find_map(SenderState::of);
        let state = state.unwrap_or(SenderState::UNREPORTED);
        // The message with the state has no directory, so it does not identify its sender.
        let sender = messages.last().map(|it| it.from);
        let sender = sender.filter(|it| !it.directory.is_zero());
        messages.retain(|it| it.kind != Kind::State);
        let named = request.listeners.iter();
        let endpoints = Vec::from_iter(named.map(|it| endpoint(it.name, it.host, it.port)));
        if !self.take_recovery_epoch(state.recovery_epoch, &endpoints) {
            return Api::Quorum.bare(asked, ErrorCode::None);
        }
        if let Some(sender) = sender {
            if let Some(first) = self.twin_of(sender, &endpoints) {
                // A voter that has moved is refused for a moment, too.
                let contact = self.contacts.get(&sender.node);
                let has_left = contact.is_some_and(|it| it.connection.is_none());
                if !has_left && self.twin_warnings.admit(self.now.mono).is_some() {
                    let (node, second) =
                        (sender.node.get(), endpoints.first().map(Listener::address));
                    tracing::warn!(
                        target: "ringlog::control::voter", node, first, second,
                        "two controllers have the same node.id: give each controller a unique node.id"
                    );
                }
                return Api::Quorum.bare(asked, ErrorCode::DuplicateVoter);
            }
            if sender.node != self.shared.node()
                && let Some(contact) =
                    self.note_contact(sender.node, sender.directory, endpoints, connection)
            {
                contact.wants_to_vote = request.wants_to_vote;
                contact.sync_ms = state.sync_ms;
                if messages.iter().any(Message::is_response) {
                    contact.answered = Some(contact.heard);
                }
            }
        }
        for message in messages
            .into_iter()
            .filter(|it| it.from.node != self.shared.node())
        {
            // A leader that asks for the log has restarted, before anyone has found its port closed. But while the leader's own
            // connection is open, the caller is a clone: with static voters, both advertise the same address.
            let may_be_leader = self.leader_connection.is_none_or(|it| it == connection);
            if message.kind == Kind::Join && (may_be_leader || has(Defect::ClonesDeposeLeaders)) {
                self.replica.suspect(message.from.node);
            } else if message.is_from_leader() && message.epoch >= self.replica.epoch() {
                self.leader_connection = Some(connection);
            }
            self.replica.step(message);
        }
        Api::Quorum.bare(asked, ErrorCode::None)
    }

    /// The address of another living process with the sender's node id. The one at the address of the log, or of the settings,
    /// is the voter. Otherwise the first one stays.
    fn twin_of(&self, sender: Peer, endpoints: &[Listener]) -> Option<String> {
        let own = endpoints.first()?;
        let is_stated = |endpoint: &Listener| {
            let mut stated = self.stated_endpoints(sender.node);
            stated.any(|it| it == *endpoint)
        };
        let other = match sender.node == self.shared.node() {
            true => self.shared.endpoints.first(),
            false if is_stated(own) => None,
            false => self
                .contacts
                .get(&sender.node)
                .filter(|it| it.is_ringlog && self.now.mono < it.heard.plus_ms(REPLACEMENT_MS))
                // A connection may end although its process lives.
                .filter(|it| it.connection.is_some() || it.endpoints.iter().any(is_stated))
                .and_then(|it| it.endpoints.first()),
        };
        other.filter(|it| *it != own).map(Listener::address)
    }

    /// The addresses that the log has of a voter, or else the settings.
    fn stated_endpoints(&self, node: NodeId) -> impl Iterator<Item = Listener> {
        let named = self.replica.log().quorum().voters();
        let given = self
            .shared
            .config
            .voter()
            .into_iter()
            .flat_map(|it| &it.voters);
        let given = given.filter(move |it| it.0 == node && named.is_empty());
        let logged = named.iter().filter(move |it| it.voter_id == node.get());
        let logged = logged.flat_map(|it| &it.endpoints);
        let logged = logged.map(|it| endpoint(&it.name, &it.host, it.port));
        given.map(|it| it.1.clone()).chain(logged)
    }

    /// Notes the end of a connection. Returns the controller whose messages came over it.
    pub(super) fn close_contact(&mut self, connection: u64) -> Option<NodeId> {
        self.leader_connection.take_if(|it| *it == connection);
        let mut all = self.contacts.iter_mut();
        let (node, contact) = all.find(|it| it.1.connection == Some(connection))?;
        contact.connection = None;
        Some(*node)
    }

    /// True if most voters have just answered this node. A deposed leader cannot hear them without learning of its successor.
    pub(super) fn hears_majority(&self) -> bool {
        let has_answered = |voter: &&Peer| {
            let answered = self.contacts.get(&voter.node).and_then(|it| it.answered);
            voter.node == self.shared.node()
                || answered.is_some_and(|it| self.now.mono < it.plus_ms(CONTACT_CURRENT_MS))
        };
        let voters = self.replica.voters();
        2 * voters.iter().filter(has_answered).count() > voters.len()
    }

    pub(super) fn note_contact(
        &mut self,
        node: NodeId,
        directory: TopicId,
        endpoints: Vec<Listener>,
        connection: u64,
    ) -> Option<&mut Contact> {
        let (known, now) = (self.contacts.remove(&node), self.now.mono);
        if self.contacts.len() >= CONTACTS_MAX {
            return None;
        }
        let known = known.filter(|it| it.directory == directory && it.endpoints == endpoints);
        Some(self.contacts.entry(node).or_insert(Contact {
            since: known.as_ref().map_or(now, |it| it.since),
            answered: known.and_then(|it| it.answered),
            sync_ms: 0,
            directory,
            endpoints,
            connection: Some(connection),
            heard: now,
            is_ringlog: !directory.is_zero(),
            wants_to_vote: false,
        }))
    }

    /// The addresses of a controller, the most trusted ones first. A voter may have moved since the log has named it.
    pub(super) fn endpoints_of(&self, node: NodeId) -> Vec<Listener> {
        let mut all = Vec::new();
        if self.replica.log().quorum().voters().is_empty() {
            all.extend(self.stated_endpoints(node));
        }
        if node == self.shared.node() {
            all.extend(self.shared.endpoints.iter().cloned());
        }
        all.extend(
            self.contacts
                .get(&node)
                .into_iter()
                .flat_map(|it| it.endpoints.iter().cloned()),
        );
        all.extend(self.stated_endpoints(node));
        let mut names = BTreeSet::new();
        all.retain(|it| names.insert(it.name.clone()));
        all
    }

    /// The address of a controller for the clients of a listener.
    pub(super) fn endpoint_of(&self, node: NodeId, listener: &str) -> Option<Listener> {
        self.endpoints_of(node)
            .into_iter()
            .min_by_key(|it| it.name != listener)
    }

    pub(super) fn address_of(&self, node: NodeId) -> Option<String> {
        Some(
            self.endpoint_of(node, &self.shared.endpoints[0].name)?
                .address(),
        )
    }

    /// Asks the leader for the log, or all controllers if none is known.
    pub(super) fn ask_to_join(&mut self) {
        let Some(join) = self.replica.join() else {
            return;
        };
        let addresses = match self.replica.leader() {
            Some(leader) => self.address_of(leader).into_iter().collect(),
            None => self.addresses_to_ask(),
        };
        for address in addresses {
            self.links.send(address, Errand::Message(join.clone()));
        }
    }

    /// Followers have nothing else to say to each other. Without this, one of them would take a clone of another for the voter, and
    /// could be elected with its vote.
    pub(super) fn greet_followers(&mut self) {
        let (Some(greeting), Some(leader)) = (self.replica.greeting(), self.replica.leader())
        else {
            return;
        };
        if !self.contacts.get(&leader).is_some_and(|it| it.is_ringlog) {
            return;
        }
        let others = self.replica.voters().into_iter().map(|it| it.node);
        for node in others.filter(|it| ![leader, self.shared.node()].contains(it)) {
            let listener = &self.shared.endpoints[0].name;
            let stated = self.stated_endpoints(node);
            if let Some(endpoint) = stated.min_by_key(|it| it.name != *listener) {
                let errand = Errand::Message(greeting.clone());
                self.links.send(endpoint.address(), errand);
            }
        }
    }

    /// Asks who leads, or whether a leader of Kafka has committed the last voters.
    pub(super) fn inquire(&mut self) {
        let (epoch, doubt) = (self.replica.epoch(), self.replica.doubtful_voters());
        let is_kafka = |node: &_| self.contacts.get(node).is_some_and(|it| !it.is_ringlog);
        let addresses = match self.replica.leader() {
            None => self.addresses_to_ask(),
            leader => {
                let leader = leader.filter(is_kafka).filter(|_| doubt.is_some());
                leader
                    .and_then(|it| self.address_of(it))
                    .into_iter()
                    .collect()
            }
        };
        for address in addresses {
            self.links
                .send(address, Errand::Inquire(Inquiry { epoch, doubt }));
        }
    }

    /// All other controllers that may lead, or know who does.
    fn addresses_to_ask(&self) -> BTreeSet<String> {
        let voters = self.replica.voters().into_iter();
        let mut addresses = BTreeSet::from_iter(voters.filter_map(|it| self.address_of(it.node)));
        let given = self.shared.config.bootstrap_controllers.iter();
        addresses.extend(given.chain(&self.rumour).cloned());
        // An empty node's settings may name only controllers that are empty, too.
        if self.replica.is_guest() {
            let callers = self.contacts.keys();
            addresses.extend(callers.filter_map(|it| self.address_of(*it)));
        }
        addresses.remove(&self.shared.endpoints[0].address());
        addresses
    }
}
