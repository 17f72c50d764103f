//! Recovers a quorum that has lost most of its voters, by making one surviving controller the only voter.
//!
//! The recovery only appends to the log: a new epoch, the changes of the voters, and unused producer ids. Each controller then
//! learns that epoch from the others, and stores it. A controller whose log lacks it gives up its vote, so the old voters cannot
//! elect a second leader.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use thiserror::Error;

use super::links::{Errand, Links};
use super::machine::Machine;
use super::shared::endpoint;
use super::state::{State, VoterError};
use super::voters::voter;
use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, NodeId, Offset, TopicId};
use crate::control::member::link::{log_in, versions_request};
use crate::control::member::probe::probe;
use crate::control::metadata_log::replicated::{Found, ReplicatedLog};
use crate::io::clock;
use crate::kraft::{Ballot, Batch, BatchPosition, Quorum, SnapshotName, Stamp, leader_change};
use crate::metadata::ClusterImage;
use crate::metadata::config::{BrokerConfig, Listener};
use crate::metadata::controller::{NAMED_VOTERS_SINCE, skip_producer_ids};
use crate::protocol::messages::ApiVersionsResponse;
use crate::protocol::messages::quorum_records::QuorumVoter;
use crate::quorum::limits::RECOVERY_EPOCH_LEAP;
use crate::quorum::log::Stored;

/// The reasons why a node cannot be the source of a recovery.
#[derive(Debug, Error)]
pub enum SurvivorError {
    #[error(transparent)]
    Unreadable(#[from] VoterError),
    #[error("{} contains no cluster metadata: run the command on a controller that has kept its disk", .0.display())]
    Empty(PathBuf),
    #[error("node {0} is already the only voter: start it")]
    OnlyVoter(NodeId),
    #[error(
        "before metadata.version 3.9, the voters can be changed only in the settings: leave only node {0} in \
         controller.quorum.voters, and run the command again"
    )]
    StaticVoters(NodeId),
}

/// What another controller has, compared with the survivor.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PeerMetadata {
    OtherCluster,
    /// It knows an active controller.
    Led(NodeId),
    /// Its log ends at this offset.
    Newer(Offset),
    NotNewer(Offset),
}

/// The metadata log of the controller from which the quorum is recovered.
pub struct Survivor {
    config: Arc<BrokerConfig>,
    folder: PathBuf,
    found: Found,
    /// The state after the whole log.
    pub image: Arc<ClusterImage>,
}

impl Survivor {
    /// Reads the folder, and changes nothing.
    pub fn read(
        config: &BrokerConfig,
        folder: &Path,
        cluster_id: &str,
    ) -> Result<Survivor, SurvivorError> {
        let config = Arc::new(config.clone());
        let found = Found::read(folder).map_err(VoterError::Log)?;
        let found = found.ok_or_else(|| VoterError::Early(folder.to_owned()))?;
        let log = &found.kept.log;
        let mut state = State::empty(&config, cluster_id);
        state
            .advance(log, log.end(), folder)
            .map_err(VoterError::Log)?;
        if state.image.features().is_empty() {
            return Err(SurvivorError::Empty(folder.to_owned()));
        }
        let survivor = Survivor {
            config,
            folder: folder.to_owned(),
            found,
            image: state.image,
        };
        let node = survivor.config.node_id;
        if survivor.voters() == [node] && !survivor.found.kept.has_guest_mark {
            return Err(SurvivorError::OnlyVoter(node));
        }
        if !survivor.can_name_voters() && survivor.config.controllers != [node] {
            return Err(SurvivorError::StaticVoters(node));
        }
        Ok(survivor)
    }

    /// The voters that the node would wait for at its next start, in ascending order.
    pub fn voters(&self) -> Vec<NodeId> {
        let kept = &self.found.kept;
        let committed = kept.committed.max(kept.log.assured());
        let mut voters = kept.log.quorum_at(committed).named(&self.found.settled);
        voters.sort_unstable();
        voters
    }

    pub fn log_end(&self) -> SnapshotName {
        let log = &self.found.kept.log;
        SnapshotName {
            end: log.end(),
            epoch: log.last_epoch(),
        }
    }

    /// False if the log lacks this batch. A batch that a snapshot has replaced counts as present.
    pub fn has_batch(&self, position: BatchPosition) -> bool {
        let log = &self.found.kept.log;
        position.end <= log.start() || log.position_before(position.end) == Some(position)
    }

    /// The addresses of all other controllers that the settings or the log name.
    pub fn other_controllers(&self) -> Vec<String> {
        let listener = self.listeners()[0].name.as_str();
        let named = self.found.kept.log.quorum().voters().iter();
        let named = named.flat_map(|it| &it.endpoints);
        let registered = self.image.registered_controllers();
        let registered = registered.flat_map(|it| &it.end_points);
        let given = self.config.voter().into_iter().flat_map(|it| &it.voters);
        let known = named
            .map(|it| endpoint(&it.name, &it.host, it.port))
            .chain(registered.map(|it| endpoint(&it.name, &it.host, it.port)))
            .chain(given.map(|it| it.1.clone()))
            .filter(|it| it.name == listener);
        let mut addresses = self.config.bootstrap_controllers.clone();
        addresses.extend(known.map(|it| it.address()));
        addresses.sort_unstable();
        addresses.dedup();
        let own = self.listeners()[0].address();
        addresses.retain(|it| *it != own);
        addresses
    }

    /// Asks another controller what it has. Logs are compared as in an election: by their last epoch, then by their length.
    pub async fn compare_with(&self, address: &str) -> io::Result<PeerMetadata> {
        let name = format!("controller-{}", self.config.node_id);
        let mut connection = log_in(address, &name, &self.config).await?;
        let status = probe(&mut connection, self.image.cluster_id(), true).await?;
        if status.has_other_cluster_id {
            return Ok(PeerMetadata::OtherCluster);
        }
        if let Some((leader, _)) = status.leader {
            return Ok(PeerMetadata::Led(leader));
        }
        let own = self.log_end();
        let theirs = match status.log_end {
            Some(end) => end,
            None => {
                let answer = connection.call(&versions_request()).await?;
                let response: ApiVersionsResponse<'_> = answer.read()?;
                SnapshotName {
                    end: Offset(response.finalized_features_epoch.max(0)),
                    ..own
                }
            }
        };
        if (theirs.epoch, theirs.end) > (own.epoch, own.end) {
            return Ok(PeerMetadata::Newer(theirs.end));
        }
        Ok(PeerMetadata::NotNewer(theirs.end))
    }

    /// Makes this node the only voter, and returns the new epoch. The caller must have locked the data directory with this id.
    /// The last write commits the change, so an interrupted recovery can be repeated.
    pub fn recover(&self, directory: TopicId) -> Result<LeaderEpoch, SurvivorError> {
        let ballot_epoch = self.found.kept.ballot.map(|it| it.epoch);
        let known = self
            .log_end()
            .epoch
            .max(ballot_epoch.unwrap_or(LeaderEpoch(0)));
        let epoch = LeaderEpoch(known.get().saturating_add(RECOVERY_EPOCH_LEAP));
        self.write(directory, epoch).map_err(|why| {
            let path = self.folder.clone();
            VoterError::Write { path, why }
        })?;
        Ok(epoch)
    }

    fn write(&self, directory: TopicId, epoch: LeaderEpoch) -> io::Result<()> {
        let node = self.config.node_id;
        let mut quorum = self.found.kept.log.quorum().clone();
        let mut batches = vec![Batch::Control(vec![leader_change(node)])];
        if self.can_name_voters() {
            let own = voter(node, directory, self.listeners());
            for voters in steps_to_only_voter(quorum.voters().to_vec(), own) {
                // Only the first voters of a log come with the record that sets `kraft.version`.
                let skipped = usize::from(!quorum.voters().is_empty());
                quorum = Quorum::of(voters);
                batches.push(Batch::Control(quorum.records().split_off(skipped)));
            }
        }
        if !has(Defect::RecoveryReusesProducerIds) {
            let skip = skip_producer_ids(&self.image, clock::now().wall);
            batches.push(Batch::Records(vec![skip]));
        }
        let mut stamp = Stamp {
            base: self.log_end().end,
            epoch,
            time: clock::now().wall,
        };
        let mut stored = Vec::new();
        for batch in &batches {
            let encoded = Stored::encode(batch, stamp, self.image.metadata_version())
                .map_err(io::Error::other)?;
            stamp.base = encoded.end;
            stored.push(encoded);
        }
        let ballot = Ballot {
            epoch,
            voted: None,
            leader: Some(node),
        };
        let mut files = ReplicatedLog::open(&self.folder, &self.found)?;
        files.write_state(&ballot.format(self.found.kept.log.quorum(), &self.found.settled))?;
        files.write(&stored)?;
        files.sync()?;
        files.write_recovery_epoch(epoch)?;
        files.write_committed(stamp.base)?;
        files.mark_guest(false)?;
        files.write_state(&ballot.format(&quorum, &[node]))
    }

    fn can_name_voters(&self) -> bool {
        self.image.metadata_version() >= NAMED_VOTERS_SINCE
    }

    /// The leader corrects its addresses in the log, if they turn out to differ.
    fn listeners(&self) -> &[Listener] {
        let voter = self.config.voter();
        &voter.expect("the survivor is a controller").advertised
    }
}

/// Kafka reads a log only if each set of voters differs from the previous set in one voter.
fn steps_to_only_voter(mut voters: Vec<QuorumVoter>, own: QuorumVoter) -> Vec<Vec<QuorumVoter>> {
    voters.retain(|it| it.voter_id != own.voter_id);
    voters.insert(0, own);
    let lengths = (1..=voters.len()).rev();
    lengths.map(|len| voters[..len].to_vec()).collect()
}

impl Machine {
    /// Takes the recovery epoch of a controller that calls. Returns false if its messages are from before the last recovery.
    pub(super) fn take_recovery_epoch(&mut self, theirs: LeaderEpoch, sender: &[Listener]) -> bool {
        if has(Defect::RecoveryDoesNotFence) {
            return true;
        }
        if theirs < self.recovery_epoch {
            if let Some(listener) = sender.first() {
                self.links.send(listener.address(), Errand::Greet);
            }
            return false;
        }
        if theirs > self.recovery_epoch {
            self.recovery_epoch = theirs;
            // A voter that was restored from an old disk may be a guest already.
            let mut voters = self.replica.voters().into_iter();
            let was_voter = voters.any(|it| it.node == self.shared.node());
            if self.replica.hear_of_recovery(theirs) && was_voter {
                tracing::warn!(
                    target: "ringlog::control::voter",
                    epoch = theirs.get(),
                    "the quorum was recovered without this controller: it votes again once it has the recovered metadata log"
                );
                let rejoins = self.shared.config.joins_quorum().unwrap_or(true);
                self.shared.wants_to_vote.store(rejoins, Ordering::Relaxed);
            }
        }
        true
    }

    /// Stores a new recovery epoch, after the guest mark. The messages that are still queued keep the old epoch.
    pub(super) fn store_recovery_epoch(&mut self) -> io::Result<()> {
        if self.recovery_epoch == self.links.recovery_epoch() {
            return Ok(());
        }
        if self.replica.is_guest() && self.shared.wants_to_vote.load(Ordering::Relaxed) {
            self.files.mark_newcomer(true)?;
        }
        self.files.write_recovery_epoch(self.recovery_epoch)?;
        self.links = Links::new(self.shared.clone(), self.recovery_epoch);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_voters_change_one_at_a_time() {
        let of = |node| voter(NodeId(node), TopicId::ZERO, &[]);
        let steps = |before: &[i32]| {
            let steps = steps_to_only_voter(before.iter().copied().map(of).collect(), of(3));
            let ids = |step: &Vec<QuorumVoter>| Vec::from_iter(step.iter().map(|it| it.voter_id));
            Vec::from_iter(steps.iter().map(ids))
        };
        assert_eq!(steps(&[1, 2, 3]), [&[3, 1, 2][..], &[3, 1], &[3]]);
        assert_eq!(steps(&[1]), [&[3, 1][..], &[3]]);
        assert_eq!(steps(&[]), [[3]]);
    }
}
