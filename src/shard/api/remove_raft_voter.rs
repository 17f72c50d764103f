//! RemoveRaftVoter (key 81), version 0 (KIP-853).
//!
//! - In a cluster, the active controller decides.
//! - A single node cannot lose its only voter: VOTER_NOT_FOUND.

use std::rc::Rc;

use crate::access::{Operation, ResourceType};
use crate::metadata::controller::{ApiError, VoterChange};
use crate::protocol::messages::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: RemoveRaftVoterRequest<'_> = request.decode()?;
    let refusal = match request.access.cluster(Operation::Alter) {
        Ok(()) => VoterChange::removal(&asked).refusal_of_single_node(&shard.image()),
        Err(code) => ApiError::new(code, ResourceType::Cluster.refusal_text()),
    };
    let response = RemoveRaftVoterResponse {
        error_code: refusal.code.code(),
        error_message: refusal.message.as_deref(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}
