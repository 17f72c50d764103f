//! The checks of AddRaftVoter, RemoveRaftVoter and UnregisterController that need no quorum. The messages are Kafka's.

use super::cluster::unregister_controller;
use super::{ApiError, invalid_request};
use crate::base::TopicId;
use crate::kraft::Record;
use crate::metadata::image::ClusterImage;
use crate::protocol::ErrorCode;
use crate::protocol::messages::{AddRaftVoterRequest, RemoveRaftVoterRequest};

/// A request to add or to remove a voter.
#[doc(hidden)]
pub struct VoterChange<'a> {
    is_addition: bool,
    cluster_id: Option<&'a str>,
    node: i32,
    directory: TopicId,
}

impl<'a> VoterChange<'a> {
    pub fn addition(asked: &AddRaftVoterRequest<'a>) -> VoterChange<'a> {
        VoterChange {
            is_addition: true,
            cluster_id: asked.cluster_id,
            node: asked.voter_id,
            directory: asked.voter_directory_id,
        }
    }

    pub fn removal(asked: &RemoveRaftVoterRequest<'a>) -> VoterChange<'a> {
        VoterChange {
            is_addition: false,
            cluster_id: asked.cluster_id,
            node: asked.voter_id,
            directory: asked.voter_directory_id,
        }
    }

    /// Checks that the request names this cluster and a voter, and that the metadata log names the voters.
    pub fn check(&self, image: &ClusterImage) -> Result<(), ApiError> {
        let (verb, doing) = match self.is_addition {
            true => ("Add", "adding"),
            false => ("Remove", "removing"),
        };
        let own = image.cluster_id();
        if let Some(given) = self.cluster_id.filter(|it| *it != own) {
            // The message must fit into the response.
            let given = String::from_iter(given.chars().take(4 * own.len()));
            let why = format!("The given id \"{given}\" doesn't match the cluster id \"{own}\"");
            return Err(ApiError::new(ErrorCode::InconsistentClusterId, why));
        }
        if self.node < 0 || self.directory.is_zero() {
            return invalid_request(format!("{verb} voter request didn't include a valid voter"));
        }
        if image.kraft_version() == 0 {
            let why = format!(
                "Cluster doesn't support {doing} voter because the kraft.version feature is 0"
            );
            return Err(ApiError::new(ErrorCode::UnsupportedVersion, why));
        }
        Ok(())
    }

    /// The answer of a single node, which is its only voter for good.
    pub fn refusal_of_single_node(&self, image: &ClusterImage) -> ApiError {
        let (node, is_own) = (self.node, self.node == image.settings().node_id.get());
        let (code, why) = match (self.check(image), self.is_addition, is_own) {
            (Err(error), ..) => return error,
            (_, true, true) => (ErrorCode::DuplicateVoter, format!("Node {node} is already a voter.")),
            (_, true, false) => (
                ErrorCode::InvalidRequest,
                "This is a single node: restart it with several controllers in controller.quorum.bootstrap.servers.".to_owned(),
            ),
            (_, false, _) => (ErrorCode::VoterNotFound, "A single node has no voter that can be removed.".to_owned()),
        };
        ApiError::new(code, why)
    }
}

/// Removes the registration of another controller than this one, which is active.
#[doc(hidden)]
pub fn unregister_other_controller(
    image: &ClusterImage,
    controller: i32,
) -> Result<Vec<Record>, ApiError> {
    match controller == image.settings().node_id.get() {
        true => invalid_request("Controller cannot unregister itself while it is active."),
        false => unregister_controller(image, controller),
    }
}
