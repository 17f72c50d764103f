//! UnregisterController (key 94), version 0.
//!
//! - In a cluster, the active controller decides.
//! - A single node is the only controller. Its own id is INVALID_REQUEST, and any other CONTROLLER_ID_NOT_REGISTERED.

use std::rc::Rc;

use crate::access::{Operation, ResourceType};
use crate::metadata::controller::{ApiError, unregister_other_controller};
use crate::protocol::ErrorCode;
use crate::protocol::messages::{UnregisterControllerRequest, UnregisterControllerResponse};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: UnregisterControllerRequest = request.decode()?;
    // The metadata log may have come from a cluster, with the registrations of its controllers.
    let kept = |_| {
        ApiError::new(
            ErrorCode::InvalidRequest,
            "A single node keeps the registrations of earlier controllers.",
        )
    };
    let refusal = match request.access.cluster(Operation::Alter) {
        Ok(()) => unregister_other_controller(&shard.image(), asked.controller_id)
            .map_or_else(|error| error, kept),
        Err(code) => ApiError::new(code, ResourceType::Cluster.refusal_text()),
    };
    let response = UnregisterControllerResponse {
        error_code: refusal.code.code(),
        error_message: refusal.message.as_deref(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}
