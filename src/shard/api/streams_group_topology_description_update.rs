//! StreamsGroupTopologyDescriptionUpdate (key 93), version 0.
//!
//! - A member sends the processors and stores of its application, after a heartbeat's response has asked for them (KIP-1331).
//!   StreamsGroupDescribe shows them.
//! - The coordinator keeps the description in memory. Kafka needs a plugin for that.
//! - A description that is too large for its request or for the memory of members is STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED.

use std::rc::Rc;

use bytes::Bytes;

use crate::access::Operation;
use crate::coordinator::Paid;
use crate::group::{Refusal, StoreDescription};
use crate::limits::TOPOLOGY_DESCRIPTION_BYTES_MAX;
use crate::protocol::messages::streams_group_topology_description_update as wire;
use crate::protocol::{ErrorCode, Message, Reader};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::coordinators::route::ask;

type Update<'a> = wire::StreamsGroupTopologyDescriptionUpdateRequest<'a>;

/// A description is kept as a request of this version, because its many short names need the least memory that way.
const STORED_VERSION: i16 = 0;

const SOURCE: i8 = 1;
const PROCESSOR: i8 = 2;
const SINK: i8 = 3;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: Update<'_> = request.decode()?;
    let (error, message) = match store(&shard, &request, &asked).await {
        Ok(Ok(())) => (ErrorCode::None, None),
        Ok(Err(Refusal { error, message })) => (error, Some(message)),
        Err(error) => (error, None),
    };
    let response = wire::StreamsGroupTopologyDescriptionUpdateResponse {
        error_code: error.code(),
        error_message: message.as_deref(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

/// Decodes a description that a coordinator has kept.
pub(crate) fn stored(bytes: &[u8]) -> Option<wire::TopologyDescription<'_>> {
    let update =
        Update::decode(&mut Reader::with_budget(bytes, usize::MAX), STORED_VERSION).ok()?;
    Some(update.topology_description)
}

async fn store(
    shard: &Rc<Shard>,
    request: &Request,
    asked: &Update<'_>,
) -> Result<Result<(), Refusal>, ErrorCode> {
    if !shard.image().has_streams_groups() {
        return Err(ErrorCode::UnsupportedVersion);
    }
    request.access.group(Operation::Read, asked.group_id)?;
    if let Some(message) = fault(asked) {
        return Ok(Err(Refusal::new(ErrorCode::InvalidRequest, message)));
    }
    let encoded = asked
        .to_bytes(STORED_VERSION)
        .map_err(|_| ErrorCode::InvalidRequest)?;
    if !request.may_have(encoded.len(), TOPOLOGY_DESCRIPTION_BYTES_MAX) {
        let failed = ErrorCode::StreamsTopologyDescriptionUpdateFailed;
        let message = "The description is too large: raise ringlog.request.decoded.max.bytes.";
        return Ok(Err(Refusal::new(failed, message)));
    }
    let store = StoreDescription {
        group_id: asked.group_id.to_owned(),
        member_id: asked.member_id.to_owned(),
        topology_epoch: asked.topology_epoch,
        encoded: Bytes::from(encoded.into_boxed_slice()),
    };
    let store = Paid(request.peer.principal().into(), store);
    ask(shard, asked.group_id, store).await
}

/// Checks what does not depend on the group. Tools could not read a description with such a fault.
fn fault(asked: &Update<'_>) -> Option<&'static str> {
    let description = &asked.topology_description;
    let mut nodes = description.subtopologies.iter().flat_map(|it| &it.nodes);
    let mut stores = description.global_stores.iter();
    if asked.member_id.trim().is_empty() {
        Some("The member id is empty.")
    } else if asked.group_id.trim().is_empty() {
        Some("The group id is empty.")
    } else if nodes.any(|it| ![SOURCE, PROCESSOR, SINK].contains(&it.node_type)) {
        Some("Each node must be a source, a processor or a sink.")
    } else if stores.any(|it| it.source.node_type != SOURCE || it.processor.node_type != PROCESSOR)
    {
        Some("Each global store needs a source and a processor.")
    } else {
        None
    }
}
