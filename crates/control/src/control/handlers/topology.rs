//! The decisions that depend on whether the cluster has other nodes.

use std::net::IpAddr;
use std::sync::Arc;

use ringlog_auth::sasl::scram::Hash;

use crate::access::Principal;
use crate::base::{NodeId, PartitionIndex};
use crate::kraft::Record;
use crate::metadata::ClusterImage;
use crate::metadata::controller::cluster::{Election, Reassignment};
use crate::metadata::controller::{
    ApiError, VoterChange, elect_leader, reassign_partition, unregister_other_controller,
};
use crate::protocol::ErrorCode;
use crate::protocol::messages::{AddRaftVoterRequest, RemoveRaftVoterRequest};

/// A node's open connection to this controller.
#[derive(Clone)]
pub(in crate::control) struct NodeLogin {
    pub principal: Arc<Principal>,
    pub host: IpAddr,
    /// Only for a login with a SCRAM password.
    pub hash: Option<Hash>,
}

/// What only the active controller knows about a request.
pub(in crate::control) struct Surroundings {
    pub nodes: Vec<NodeLogin>,
    /// The broker that has passed the request on. `None` if the client has sent it to the controller.
    pub forwarder: Option<Arc<Principal>>,
}

/// Decides changes of leaders, replicas and nodes for one request. The handler adds the returned records to its draft.
pub(in crate::control) trait Topology {
    fn elect(&mut self, topic: &str, index: i32, election: Election) -> Result<Record, ApiError>;

    /// Returns `None` if the partition already has these replicas.
    fn reassign(&mut self, wanted: Reassignment<'_>) -> Result<Option<Record>, ApiError>;

    fn unregister_broker(&mut self, id: i32) -> Result<Vec<Record>, ApiError>;

    fn unregister_controller(&mut self, id: i32) -> Result<Vec<Record>, ApiError>;

    /// The voters are in control batches, which a draft cannot hold. So the implementation writes the change itself.
    fn add_voter(&mut self, request: &AddRaftVoterRequest<'_>) -> Result<(), ApiError>;

    fn remove_voter(&mut self, request: &RemoveRaftVoterRequest<'_>) -> Result<(), ApiError>;

    /// `None` unless this is the active controller of a quorum.
    fn surroundings(&self) -> Option<Surroundings> {
        None
    }
}

/// A node that is the only replica and the only voter. Its decisions never change anything.
pub(super) struct SingleNode {
    pub image: Arc<ClusterImage>,
}

impl Topology for SingleNode {
    fn elect(&mut self, topic: &str, index: i32, _: Election) -> Result<Record, ApiError> {
        Err(elect_leader(&self.image, topic, PartitionIndex(index)))
    }

    fn reassign(&mut self, wanted: Reassignment<'_>) -> Result<Option<Record>, ApiError> {
        let nodes = wanted
            .replicas
            .map(|ids| Vec::from_iter(ids.iter().copied().map(NodeId)));
        let index = PartitionIndex(wanted.partition);
        reassign_partition(&self.image, wanted.topic, index, nodes.as_deref())?;
        Ok(None)
    }

    fn unregister_broker(&mut self, id: i32) -> Result<Vec<Record>, ApiError> {
        let (code, why) = match self.image.place_of(NodeId(id)) {
            None => (
                ErrorCode::BrokerIdNotRegistered,
                "is not currently registered",
            ),
            Some(_) => (
                ErrorCode::InvalidRequest,
                "is running and cannot be unregistered",
            ),
        };
        Err(ApiError::new(code, format!("Broker ID {id} {why}")))
    }

    fn unregister_controller(&mut self, id: i32) -> Result<Vec<Record>, ApiError> {
        unregister_other_controller(&self.image, id)?;
        // The metadata log may have come from a cluster, with the registrations of its controllers.
        let why =
            "A single node cannot unregister earlier controllers: it keeps their registrations.";
        Err(ApiError::new(ErrorCode::InvalidRequest, why))
    }

    fn add_voter(&mut self, request: &AddRaftVoterRequest<'_>) -> Result<(), ApiError> {
        Err(VoterChange::addition(request).refusal_of_single_node(&self.image))
    }

    fn remove_voter(&mut self, request: &RemoveRaftVoterRequest<'_>) -> Result<(), ApiError> {
        Err(VoterChange::removal(request).refusal_of_single_node(&self.image))
    }
}
