//! Forwards administrative requests to the control thread. Requests and responses stay encoded.

use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;

use crate::io::timer::sleep;
use crate::node::admin_apis;
pub use crate::node::calls::admin::FORWARDED;
use crate::node::calls::control::{ForwardError, ForwardedRequest, ForwardedResponse};
use crate::protocol::{ApiKey, DecodeError, messages};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Frame, Response};

/// The controller answers before the brokers have its change. So a lockout counts only if the broker still sees it after this time:
/// the client's previous request may have prevented it.
const METADATA_DELAY: Duration = Duration::from_secs(1);

macro_rules! define_check_decodes {
    ($($api:ident($Request:ident) => $handler:path,)*) => {
        /// Kafka's controllers decode larger requests than this broker. They must not carry out one that the audit log
        /// cannot read.
        fn check_decodes(request: &Request) -> Result<(), DecodeError> {
            match request.header.api {
                $(ApiKey::$api => request.decode::<messages::$Request>().map(drop),)*
                other => unreachable!("{other:?} is not in FORWARDED"),
            }
        }
    };
}

admin_apis!(define_check_decodes);

/// Rejects a malformed request, and on a single node one that names too many partitions. The check is here because only shards count
/// requests against the limits.
fn check(shard: &Shard, request: &Request) -> Result<(), Response> {
    match request.header.api {
        ApiKey::ElectLeaders if shard.image().is_alone() => {
            let asked: messages::ElectLeadersRequest<'_> = request.decode()?;
            let topics = asked.topic_partitions.iter().flatten();
            request.check_named(topics.map(|it| (it.topic, it.partitions.len())))
        }
        ApiKey::AlterPartitionReassignments if shard.image().is_alone() => {
            let asked: messages::AlterPartitionReassignmentsRequest<'_> = request.decode()?;
            let topics = asked.topics.iter();
            request.check_named(topics.map(|it| (it.name, it.partitions.len())))
        }
        _ => Ok(check_decodes(request)?),
    }
}

pub async fn handle(shard: Rc<Shard>, request: Request) -> Response {
    if let Err(close) = check(&shard, &request) {
        return close;
    }
    match forward(&shard, &request, request.frame.slice(request.body_at..)).await {
        Ok(answer) => {
            let mut response = Frame::from(answer.frame);
            response.raise_throttle_time(shard.count_mutations(&request.peer, &answer.mutations));
            Response::Send(response)
        }
        Err(close) => close,
    }
}

/// Forwards a request with this body, which the caller has decoded.
pub async fn forward(
    shard: &Rc<Shard>,
    request: &Request,
    body: Bytes,
) -> Result<ForwardedResponse, Response> {
    let forwarded = ForwardedRequest {
        api: request.header.api,
        version: request.header.api_version,
        correlation_id: request.header.correlation_id,
        client_id: request.header.client_id.as_deref().map(str::to_owned),
        body,
        principal: request.peer.principal(),
        host: request.peer.address(),
        access: request.access.clone(),
        mutations: shard.mutations(&request.peer, &request.header),
    };
    let mut result = shard.ask_control(forwarded.clone()).await;
    if let Some(Err(ForwardError::Lockout(_))) = result {
        sleep(METADATA_DELAY).await;
        result = shard.ask_control(forwarded).await;
    }
    match result {
        Some(Ok(answer) | Err(ForwardError::Lockout(answer))) => Ok(answer),
        Some(Err(ForwardError::Malformed(error))) => Err(Response::malformed(error)),
        Some(Err(ForwardError::Failed(error))) => Err(Response::close(format!(
            "no controller has processed the request: {error}"
        ))),
        None => Err(Response::close("the broker is shutting down".to_owned())),
    }
}
