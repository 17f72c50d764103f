//! PushTelemetry (key 72), version 0.
//!
//! - A client pushes its metrics in the format of OpenTelemetry (KIP-714). The metrics page shows them.
//! - Only one push is accepted in each interval, except for the last one of a client that ends.
//! - The response comes before the metrics are read. Clients send their records over the same connection, and these must not
//!   wait. Metrics that cannot be read are counted as dropped.

use std::rc::Rc;

use crate::io::blocking;
use crate::protocol::ErrorCode;
use crate::protocol::messages::{PushTelemetryRequest, PushTelemetryResponse};
use crate::protocol::records::Codec;
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::telemetry::{Push, Pushed};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: PushTelemetryRequest<'_> = request.decode()?;
    let result = accept(&shard, &request, &asked);
    let response = PushTelemetryResponse {
        error_code: result.as_ref().err().map_or(0, |error| error.code()),
        ..Default::default()
    };
    let response = Response::encode(&request.header, &response);
    let telemetry = &shard.clients.telemetry;
    if let Ok(pushed) = result
        && telemetry.admit(&pushed)
    {
        let (telemetry, now) = (telemetry.clone(), shard.now().mono);
        shard.spawn(async move {
            let keep = move || {
                telemetry.keep(&pushed, now);
                Ok(())
            };
            // An error means that the shard has ended.
            let _ = blocking::read(keep).await;
        });
    }
    Ok(response)
}

fn accept(
    shard: &Shard,
    request: &Request,
    asked: &PushTelemetryRequest<'_>,
) -> Result<Pushed, ErrorCode> {
    let client = request.telemetry_client(asked.client_instance_id);
    let max_bytes = shard.config().telemetry_max_bytes.unsigned_abs() as usize;
    let push = Push {
        subscription_id: asked.subscription_id,
        is_terminating: asked.terminating,
        compression_type: asked.compression_type,
        len_bytes: asked.metrics.len(),
        max_bytes,
    };
    let mut instances = shard.clients.telemetry.instances();
    let interval_ms = instances.push(&client, &push, shard.now().mono)?;
    let codec = Codec::from_id(asked.compression_type.into());
    Ok(Pushed {
        client,
        codec: codec.ok_or(ErrorCode::UnsupportedCompressionType)?,
        metrics: request.slice(asked.metrics),
        max_bytes,
        interval_ms,
    })
}
