//! How controllers become voters, and cease to be (KIP-853).

use super::error::ProposalError;
use super::limits::{CONTACT_CURRENT_MS, REPLACEMENT_MS};
use super::links::Errand;
use super::machine::{Contact, Machine};
use super::office::Office;
use super::shared::{Asked, Frame, endpoint};
use crate::base::{LeaderEpoch, NodeId, TopicId};
use crate::kraft::Quorum;
use crate::metadata::config::Listener;
use crate::metadata::controller::cluster::register_controller;
use crate::metadata::controller::{ApiError, VoterChange};
use crate::protocol::ErrorCode;
use crate::protocol::messages::quorum_records::{KRaftVersionFeature, QuorumVoter, VoterEndpoint};
use crate::protocol::messages::update_raft_voter::{
    CurrentLeader, UpdateRaftVoterRequest, UpdateRaftVoterResponse,
};
use crate::protocol::messages::{AddRaftVoterRequest, RemoveRaftVoterRequest};
use crate::quorum::limits::VOTERS_MAX;
use crate::quorum::message::Peer;

pub(super) fn voter(node: NodeId, directory: TopicId, endpoints: &[Listener]) -> QuorumVoter {
    let endpoints = endpoints.iter().map(|it| VoterEndpoint {
        name: it.name.clone(),
        host: it.host.clone(),
        port: it.port,
    });
    QuorumVoter {
        voter_id: node.get(),
        voter_directory_id: directory,
        endpoints: endpoints.collect(),
        kraft_version_feature: KRaftVersionFeature {
            min_supported_version: 0,
            max_supported_version: 1,
        },
    }
}

/// Kafka writes the endpoints of a voter in any order.
fn have_same_endpoints(one: &QuorumVoter, other: &QuorumVoter) -> bool {
    one.endpoints.len() == other.endpoints.len()
        && one.endpoints.iter().all(|it| other.endpoints.contains(it))
}

/// A voter whose own entry in its settings is not the address that the others dial. `given` has the settings of the leader,
/// whose own entry nobody can confirm: it is suspect if it is the only one on the loopback interface.
fn misnamed(voters: &[QuorumVoter], given: &[(NodeId, Listener)]) -> Option<(NodeId, String)> {
    let are_all_local = given.iter().all(|it| it.1.is_loopback());
    voters.iter().find_map(|voter| {
        let (node, dialled) = given.iter().find(|it| it.0.get() == voter.voter_id)?;
        let own = voter.endpoints.iter().find(|it| it.name == dialled.name)?;
        let own = endpoint(&own.name, &own.host, own.port);
        (own != *dialled || own.is_loopback() && !are_all_local).then(|| (*node, own.address()))
    })
}

impl Machine {
    pub(super) fn is_voter(&self, node: NodeId) -> bool {
        self.replica.voters().iter().any(|it| it.node == node)
    }

    pub(super) fn as_voter(&self) -> QuorumVoter {
        voter(
            self.shared.node(),
            self.home.directory,
            &self.shared.endpoints,
        )
    }

    /// Registers this process, until the log has it.
    pub(super) fn register(&mut self) -> Result<(), ProposalError> {
        let image = self
            .active
            .as_ref()
            .map_or(&self.state.image, |it| &it.office.head);
        let records = register_controller(image, &self.shared.registration()).unwrap_or_default();
        let is_ringlog = |node: &NodeId| self.contacts.get(node).is_some_and(|it| it.is_ringlog);
        match (self.replica.leader().filter(is_ringlog), &mut self.active) {
            (_, Some(active)) => active.office.change(records)?,
            (Some(leader), None) if !records.is_empty() => self.send(leader, Errand::Register),
            _ => {}
        }
        Ok(())
    }

    /// The voters, if they may change now.
    fn changeable(&self, office: &Office) -> Result<Vec<QuorumVoter>, ApiError> {
        let voters = self.replica.log().quorum().voters();
        if voters.is_empty() {
            let why = "The voters are fixed by controller.quorum.voters (kraft.version 0), and cannot change.";
            return Err(ApiError::new(ErrorCode::UnsupportedVersion, why));
        }
        match self.replica.may_change_voters() && office.voters_end <= self.state.end() {
            true => Ok(voters.to_vec()),
            false => Err(ApiError::new(
                ErrorCode::RequestTimedOut,
                "Another change of the voters is not committed yet.",
            )),
        }
    }

    /// The voters of the settings, as the log must name them from `kraft.version` 1 on. Only they know their directories.
    pub(super) fn settled_voters(&self) -> Result<Vec<QuorumVoter>, ApiError> {
        let named = |node: &NodeId| match self.contacts.get(node) {
            _ if *node == self.shared.node() => Ok(self.as_voter()),
            Some(it) if self.is_usable(it) && self.now.mono < it.heard.plus_ms(REPLACEMENT_MS) => {
                Ok(voter(*node, it.directory, &it.endpoints))
            }
            _ => Err(ApiError::new(
                ErrorCode::InvalidUpdateVersion,
                format!(
                    "The upgrade of kraft.version needs all voters, but node {node} does not answer, or runs Kafka."
                ),
            )),
        };
        let voters: Vec<_> = self.settled.iter().map(named).collect::<Result<_, _>>()?;
        let given = self.shared.config.voter().map_or(&[][..], |it| &it.voters);
        match misnamed(&voters, given) {
            None => Ok(voters),
            Some((node, address)) => Err(ApiError::new(
                ErrorCode::InvalidUpdateVersion,
                format!(
                    "The metadata log would record {address} as the address of node {node}, which the other voters may be unable to \
                     reach: set the same controller.quorum.voters on all voters first."
                ),
            )),
        }
    }

    /// True if a controller can be a voter beside this one.
    fn is_usable(&self, contact: &Contact) -> bool {
        let listener = &self.shared.endpoints[0].name;
        contact.is_ringlog && contact.endpoints.iter().any(|it| it.name == *listener)
    }

    fn write_voters(office: &mut Office, voters: Vec<QuorumVoter>) -> Result<(), ProposalError> {
        let nodes = Vec::from_iter(voters.iter().map(|it| it.voter_id));
        tracing::info!(target: "ringlog::control::voter", ?nodes, "changing the voters, or their addresses");
        office.name_voters(&Quorum::of(voters), false)
    }

    /// True if a process of Ringlog follows this leader, and has all committed records.
    fn has_caught_up(&self, peer: Peer) -> bool {
        self.replica
            .followers()
            .iter()
            .any(|it| it.0 == peer && it.1 >= self.state.end())
    }

    pub(super) fn add_voter(
        &self,
        office: &mut Office,
        request: &AddRaftVoterRequest<'_>,
    ) -> Result<(), ApiError> {
        VoterChange::addition(request).check(&office.head)?;
        let (mut voters, node) = (self.changeable(office)?, NodeId(request.voter_id));
        let endpoints = Vec::from_iter(
            request
                .listeners
                .iter()
                .map(|it| endpoint(it.name, it.host, it.port)),
        );
        let listener = &self.shared.endpoints[0].name;
        let (code, why) = if voters.iter().any(|it| it.voter_id == node.get()) {
            (
                ErrorCode::DuplicateVoter,
                format!("Node {node} is already a voter."),
            )
        } else if voters.len() >= VOTERS_MAX {
            (
                ErrorCode::InvalidRequest,
                format!("A quorum has at most {VOTERS_MAX} voters."),
            )
        } else if endpoints.iter().all(|it| it.name != *listener) {
            (
                ErrorCode::InvalidRequest,
                format!("The voter needs an address for the listener {listener}."),
            )
        } else if !self.has_caught_up(Peer::voter(node, request.voter_directory_id)) {
            let why = format!(
                "Node {node} with this directory id has not caught up with the metadata log, or runs Kafka, whose votes Ringlog does \
                 not count."
            );
            (ErrorCode::RequestTimedOut, why)
        } else {
            voters.push(voter(node, request.voter_directory_id, &endpoints));
            return Ok(Machine::write_voters(office, voters)?);
        };
        Err(ApiError::new(code, why))
    }

    pub(super) fn remove_voter(
        &self,
        office: &mut Office,
        request: &RemoveRaftVoterRequest<'_>,
    ) -> Result<(), ApiError> {
        VoterChange::removal(request).check(&office.head)?;
        let mut voters = self.changeable(office)?;
        let is_meant = |it: &QuorumVoter| {
            (it.voter_id, it.voter_directory_id) == (request.voter_id, request.voter_directory_id)
        };
        match voters
            .iter()
            .position(is_meant)
            .filter(|_| voters.len() > 1)
        {
            Some(place) => drop(voters.remove(place)),
            None => {
                return Err(ApiError::new(
                    ErrorCode::VoterNotFound,
                    "Cannot remove the voter: check its node id and its directory id.",
                ));
            }
        }
        Ok(Machine::write_voters(office, voters)?)
    }

    /// Takes the addresses of a voter that runs Kafka.
    pub(super) fn update_voter(&mut self, asked: &Asked) -> Frame {
        let request: UpdateRaftVoterRequest<'_> = asked.decode()?;
        let endpoints = Vec::from_iter(
            request
                .listeners
                .iter()
                .map(|it| endpoint(it.name, it.host, it.port)),
        );
        let wanted = voter(
            NodeId(request.voter_id),
            request.voter_directory_id,
            &endpoints,
        );
        let mut result = match self.is_other_cluster(request.cluster_id) {
            true => Err(ErrorCode::InconsistentClusterId),
            false => self.check_leads(LeaderEpoch(request.current_leader_epoch)),
        };
        let has_address = endpoints
            .iter()
            .any(|it| it.name == self.shared.endpoints[0].name);
        let has_moved =
            moved(self.replica.log().quorum().voters(), &wanted).filter(|_| has_address);
        if let Some(voters) = has_moved.filter(|_| result.is_ok()) {
            let mut active = self.active.take();
            let office = active
                .as_mut()
                .map(|it| &mut it.office)
                .filter(|it| self.changeable(it).is_ok());
            let written = office.and_then(|it| Machine::write_voters(it, voters).ok());
            (result, self.active) = (written.ok_or(ErrorCode::RequestTimedOut), active);
        }
        let leader = self.leader_for(NodeId(request.voter_id), &asked.caller.listener);
        let (host, port) = leader
            .endpoint
            .as_ref()
            .map_or(("", 0), |it| (&it.host, it.port.into()));
        asked.frame(&UpdateRaftVoterResponse {
            throttle_time_ms: 0,
            error_code: result.err().map_or(0, ErrorCode::code),
            current_leader: CurrentLeader {
                leader_id: leader.id,
                leader_epoch: leader.epoch,
                host,
                port,
            },
        })
    }

    /// Makes the next change of the voters that nobody has to ask for.
    pub(super) fn tend_voters(&mut self) -> Result<(), ProposalError> {
        let Some(mut active) = self.active.take() else {
            return Ok(());
        };
        let office = &mut active.office;
        let may_grow =
            self.shared.config.controllers.is_empty() && self.settled == [self.shared.node()];
        let tended = match self
            .changeable(office)
            .map(|voters| self.next_voters(voters))
        {
            Ok(Some(voters)) => Machine::write_voters(office, voters),
            Err(_) if may_grow && office.head.kraft_version() == 0 => {
                office.name_voters(&Quorum::of(vec![self.as_voter()]), true)
            }
            _ => Ok(()),
        };
        self.active = Some(active);
        tended
    }

    fn next_voters(&self, mut voters: Vec<QuorumVoter>) -> Option<Vec<QuorumVoter>> {
        // A follower hears other followers only in elections. What it has heard then may be of a disk that is long gone.
        let is_current = |it: &Contact| self.now.mono < it.heard.plus_ms(CONTACT_CURRENT_MS);
        let contacts = || {
            self.contacts
                .iter()
                .filter(|it| self.is_usable(it.1) && is_current(it.1))
        };
        // A new address is stored once it is proven: by a response that cannot be to a message sent to the old address.
        let is_reached = |it: &Contact| it.answered > Some(it.since.plus_ms(REPLACEMENT_MS));
        let mut heard = contacts()
            .filter(|it| is_reached(it.1))
            .map(|(node, it)| voter(*node, it.directory, &it.endpoints))
            .chain([self.as_voter()]);
        if let Some(voters) = heard.find_map(|it| moved(&voters, &it)) {
            return Some(voters);
        }
        for (node, contact) in contacts().filter(|it| it.1.wants_to_vote) {
            match voters.iter().position(|it| it.voter_id == node.get()) {
                None if voters.len() < VOTERS_MAX
                    && self.has_caught_up(Peer::voter(*node, contact.directory)) =>
                {
                    voters.push(voter(*node, contact.directory, &contact.endpoints));
                }
                // The node has a new disk. It is added again with the next change. If that process has ended, the old disk may be back.
                Some(old)
                    if voters[old].voter_directory_id != contact.directory
                        && contact.connection.is_some()
                        && contact.heard > contact.since.plus_ms(REPLACEMENT_MS) =>
                {
                    voters.remove(old);
                }
                _ => continue,
            }
            return Some(voters);
        }
        None
    }
}

/// The voters with the new addresses of one. `None` if it has no new ones, or is no voter.
fn moved(voters: &[QuorumVoter], now: &QuorumVoter) -> Option<Vec<QuorumVoter>> {
    let is_it = |it: &QuorumVoter| {
        (it.voter_id, it.voter_directory_id) == (now.voter_id, now.voter_directory_id)
    };
    let place = voters
        .iter()
        .position(|it| is_it(it) && !have_same_endpoints(it, now))?;
    let mut voters = voters.to_vec();
    voters[place] = now.clone();
    Some(voters)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_names_only_addresses_that_the_others_dial() {
        let wrong = |own: [&str; 2], dialled: [&str; 2]| {
            let at = |hosts: [&str; 2]| {
                [0, 1].map(|it| (NodeId(it as i32), endpoint("C", hosts[it], 1)))
            };
            let voters = at(own).map(|(node, it)| voter(node, TopicId::ZERO, &[it]));
            misnamed(&voters, &at(dialled)).map(|it| it.1)
        };
        assert_eq!(wrong(["a", "b"], ["a", "b"]), None);
        assert_eq!(wrong(["localhost", "::1"], ["localhost", "::1"]), None);
        assert_eq!(wrong(["a", "c"], ["a", "b"]).as_deref(), Some("c:1"));
        assert_eq!(
            wrong(["localhost", "b"], ["localhost", "b"]).as_deref(),
            Some("localhost:1")
        );
    }
}
