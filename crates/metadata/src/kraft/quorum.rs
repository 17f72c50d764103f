//! The voters of the metadata log, and the file `quorum-state`.
//!
//! With `kraft.version` 0, the settings name the voters (`controller.quorum.voters`). With 1, the log names them
//! (KIP-853).

use serde_json::Value;
use thiserror::Error;

use super::{Ballot, ControlRecord};
use crate::base::{LeaderEpoch, NodeId, TopicId};
use crate::protocol::messages::quorum_records::{
    KRaftVersionFeature, KRaftVersionRecord, LeaderChangeMessage, QuorumVoter, Voter,
    VoterEndpoint, VotersRecord,
};

/// The highest `kraft.version`.
pub(super) const KRAFT_VERSION_MAX: i16 = 1;

/// The reasons why this node may not write the metadata log.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum QuorumError {
    #[error(
        "the cluster has several controllers (nodes {0}), but the settings are those of a single node: name them in \
         controller.quorum.voters or controller.quorum.bootstrap.servers, or set ringlog.quorum.enable=true"
    )]
    Several(String),
    #[error(
        "node {0} is the cluster's controller, not this node: start Ringlog on that node's directory"
    )]
    Other(NodeId),
    /// Kafka identifies a voter by its directory, too, and would wait for it forever.
    #[error(
        "meta.properties has a different directory.id than the metadata log: restore the line directory.id={0}"
    )]
    Directory(TopicId),
    #[error(
        "kraft.version {0} is unknown: start the newer release of Kafka or Ringlog that wrote it"
    )]
    Version(i16),
    /// It would be a second cluster with the id of the first.
    #[error(
        "the directory was formatted without initial controllers, to join those in controller.quorum.bootstrap.servers, but \
         the settings are those of a single node: set ringlog.quorum.enable=true, or format it with --standalone"
    )]
    Joining,
}

/// The voters that the log names.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Quorum {
    pub(super) version: i16,
    voters: Vec<QuorumVoter>,
}

impl Quorum {
    /// A quorum with one voter, which the log names. Other nodes would reach it at `host` and `port`.
    pub fn of_one(
        node: NodeId,
        directory: TopicId,
        listener: &str,
        host: &str,
        port: u16,
    ) -> Quorum {
        let voter = QuorumVoter {
            voter_id: node.get(),
            voter_directory_id: directory,
            endpoints: vec![VoterEndpoint {
                name: listener.to_owned(),
                host: host.to_owned(),
                port,
            }],
            kraft_version_feature: KRaftVersionFeature {
                min_supported_version: 0,
                max_supported_version: KRAFT_VERSION_MAX,
            },
        };
        Quorum::of(vec![voter])
    }

    /// A quorum whose voters the log names.
    #[doc(hidden)]
    pub fn of(voters: Vec<QuorumVoter>) -> Quorum {
        Quorum {
            version: KRAFT_VERSION_MAX,
            voters,
        }
    }

    /// The voters that the log names. With `kraft.version` 0, there are none.
    #[doc(hidden)]
    pub fn voters(&self) -> &[QuorumVoter] {
        match self.version {
            0 => &[],
            _ => &self.voters,
        }
    }

    /// The data directory of the only voter, if the log names it.
    pub fn directory(&self) -> TopicId {
        let voter = self.voters.first();
        voter.map_or(TopicId::ZERO, |voter| voter.voter_directory_id)
    }

    /// Takes over what a control record says.
    #[doc(hidden)]
    pub fn note(&mut self, record: ControlRecord) {
        match record {
            ControlRecord::KRaftVersion(record) => self.version = record.kraft_version,
            ControlRecord::Voters(record) => self.voters = record.voters,
            _ => {}
        }
    }

    /// Checks that this node is the only voter. `settled` are the voters from the settings or from an earlier leader.
    /// They count if the log names none.
    pub fn check(
        &self,
        node: NodeId,
        directory: TopicId,
        settled: &[NodeId],
    ) -> Result<(), QuorumError> {
        if !(0..=KRAFT_VERSION_MAX).contains(&self.version) {
            return Err(QuorumError::Version(self.version));
        }
        match self.named(settled).as_slice() {
            [] => Ok(()),
            [only] if *only != node => Err(QuorumError::Other(*only)),
            [_] => match self.voters.first().map(|voter| voter.voter_directory_id) {
                Some(known) if self.version > 0 && known != directory => {
                    Err(QuorumError::Directory(known))
                }
                _ => Ok(()),
            },
            several => {
                let names: Vec<String> = several.iter().map(NodeId::to_string).collect();
                Err(QuorumError::Several(names.join(", ")))
            }
        }
    }

    /// All voters. `settled` are as in [`Quorum::check`].
    pub fn named(&self, settled: &[NodeId]) -> Vec<NodeId> {
        let voters = self.voters.iter().map(|voter| NodeId(voter.voter_id));
        match self.version {
            0 => settled.to_vec(),
            _ => voters.collect(),
        }
    }

    /// The records that name the voters. They follow the header of a snapshot, and are at the beginning of the log.
    pub fn records(&self) -> Vec<ControlRecord> {
        if self.version == 0 {
            return Vec::new();
        }
        let version = KRaftVersionRecord {
            message_version: 0,
            kraft_version: self.version,
        };
        let voters = VotersRecord {
            message_version: 0,
            voters: self.voters.clone(),
        };
        vec![
            ControlRecord::KRaftVersion(version),
            ControlRecord::Voters(voters),
        ]
    }

    /// The text of `quorum-state` while `node` leads.
    pub fn state_of_leader(&self, node: NodeId, epoch: LeaderEpoch) -> String {
        let ballot = Ballot {
            epoch,
            voted: None,
            leader: Some(node),
        };
        ballot.format(self, &[node])
    }
}

/// The first record of an epoch whose leader is `node`, which elected itself.
pub fn leader_change(node: NodeId) -> ControlRecord {
    let me = Voter {
        voter_id: node.get(),
        ..Voter::default()
    };
    ControlRecord::LeaderChange(LeaderChangeMessage {
        message_version: 0,
        leader_id: node.get(),
        voters: vec![me.clone()],
        granting_voters: vec![me],
    })
}

/// The relevant fields of the file `quorum-state`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QuorumState {
    /// The last epoch that this node knows.
    pub epoch: LeaderEpoch,
    /// The voters, if the log does not name them.
    pub voters: Vec<NodeId>,
}

impl QuorumState {
    /// Reads the file. `None` if it is damaged.
    pub fn parse(text: &str) -> Option<QuorumState> {
        let state: Value = serde_json::from_str(text).ok()?;
        let number = |value: &Value| i32::try_from(value.as_i64()?).ok();
        let voters = state.get("currentVoters").and_then(Value::as_array);
        let ids = voters.into_iter().flatten();
        Some(QuorumState {
            epoch: LeaderEpoch(number(state.get("leaderEpoch")?)?),
            voters: ids
                .map(|voter| number(voter.get("voterId")?).map(NodeId))
                .collect::<Option<_>>()?,
        })
    }
}
