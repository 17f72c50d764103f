//! GetTelemetrySubscriptions (key 71), version 0.
//!
//! - A client asks which of its metrics it should push (KIP-714). Clients ask when they start, and then every five
//!   minutes while no subscription selects them.
//! - A client without an instance id gets a new one.
//! - Counters are pushed as deltas.

use std::rc::Rc;

use crate::node::ids::fresh_id;
use crate::protocol::messages::{
    GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse,
};
use crate::protocol::records::Codec;
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};

/// The compression types that a push may have. Clients use the first one that they know.
const ACCEPTED: [Codec; 4] = [Codec::Zstd, Codec::Lz4, Codec::Gzip, Codec::Snappy];

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: GetTelemetrySubscriptionsRequest = request.decode()?;
    let id = match asked.client_instance_id {
        id if id.is_zero() => fresh_id(),
        id => id,
    };
    let client = request.telemetry_client(id);
    let wanted = shard
        .clients
        .telemetry
        .instances()
        .get(&client, shard.now().mono);
    let wanted = match wanted {
        Ok(wanted) => wanted,
        Err(error) => {
            let refusal = GetTelemetrySubscriptionsResponse {
                error_code: error.code(),
                ..Default::default()
            };
            return Ok(Response::encode(&request.header, &refusal));
        }
    };
    let response = GetTelemetrySubscriptionsResponse {
        client_instance_id: id,
        subscription_id: wanted.subscription_id,
        accepted_compression_types: ACCEPTED.iter().map(|codec| codec.id() as i8).collect(),
        push_interval_ms: wanted.interval_ms,
        telemetry_max_bytes: shard.config().telemetry_max_bytes,
        delta_temporality: true,
        requested_metrics: wanted.metrics.iter().map(String::as_str).collect(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}
