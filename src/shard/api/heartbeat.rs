//! Heartbeat (key 12), versions 0 to 4.

use std::rc::Rc;

use crate::access::Operation;
use crate::base::GenerationId;
use crate::group::Heartbeat;
use crate::protocol::ErrorCode;
use crate::protocol::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::coordinators::route::{ask, owned};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: HeartbeatRequest<'_> = request.decode()?;
    let beat = Heartbeat {
        group_id: asked.group_id.to_owned(),
        generation_id: GenerationId(asked.generation_id),
        member_id: asked.member_id.to_owned(),
        group_instance_id: owned(asked.group_instance_id),
    };
    let group_id = beat.group_id.clone();
    let access = request.access.group(Operation::Read, &group_id);
    let answer = match access {
        Ok(()) => ask(&shard, &group_id, beat).await,
        Err(error) => Err(error),
    };
    let error = match answer {
        // A coordinator that is still loading keeps all members, so the client continues (as in Kafka).
        Err(ErrorCode::CoordinatorLoadInProgress) => ErrorCode::None,
        Ok(error) | Err(error) => error,
    };
    let response = HeartbeatResponse {
        error_code: error.code(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}
