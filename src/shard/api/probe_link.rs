//! RinglogProbeLink (key 30021), version 0.
//!
//! - Connects to a source, and returns what a cluster link with the given settings would do now. It changes nothing.
//! - Needs Alter on the cluster, like the creation of a link, because the broker uses the link's credentials.
//! - Invalid settings get INVALID_CONFIG, and a source that takes longer than the request's timeout gets REQUEST_TIMED_OUT.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::mpsc::{Receiver, TryRecvError};
use std::time::Duration;

use ringlog_metadata::links::status::Probe;

use crate::access::Operation;
use crate::io::timer::{in_time, sleep};
use crate::limits::{LINK_PROBE_MS_MAX, LINK_PROBE_POLL_MS};
use crate::metadata::controller::ApiError;
use crate::metadata::controller::links::check_link;
use crate::protocol::ErrorCode;
use crate::protocol::messages::{RinglogProbeLinkRequest, RinglogProbeLinkResponse};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: RinglogProbeLinkRequest<'_> = request.decode()?;
    let probed = probe(&shard, &request, &asked).await;
    let response = match &probed {
        Ok(probe) => probe.to_wire(),
        Err(error) => RinglogProbeLinkResponse {
            error_code: error.code.code(),
            error_message: error.message.as_deref(),
            ..Default::default()
        },
    };
    Ok(Response::encode(&request.header, &response))
}

async fn probe(
    shard: &Shard,
    request: &Request,
    asked: &RinglogProbeLinkRequest<'_>,
) -> Result<Probe, ApiError> {
    let denied = |code| {
        ApiError::new(
            code,
            "Checking a link requires the Alter permission on the cluster.",
        )
    };
    request.access.cluster(Operation::Alter).map_err(denied)?;
    let settings = asked.settings.iter();
    let settings = BTreeMap::from_iter(settings.map(|it| (it.key.to_owned(), it.value.to_owned())));
    let link = check_link(asked.name, &settings)?;
    let servers = link.servers();
    let Some(result) = shard.partitions.link_board.probe(link) else {
        let message = "This broker does not run cluster links.";
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    };
    let wait_ms = u64::try_from(asked.timeout_ms).unwrap_or(0);
    let wait_ms = wait_ms.min(LINK_PROBE_MS_MAX);
    let probed = in_time(wait_ms, receive(result)).await;
    probed.unwrap_or_else(|| {
        let message = format!(
            "The source {servers} has not answered within {wait_ms} ms: check that the brokers can reach it, or raise the timeout."
        );
        Err(ApiError::new(ErrorCode::RequestTimedOut, message))
    })
}

/// Polls, because the probe's thread cannot wake a shard.
async fn receive(result: Receiver<Result<Probe, ApiError>>) -> Result<Probe, ApiError> {
    loop {
        match result.try_recv() {
            Ok(probed) => return probed,
            Err(TryRecvError::Empty) => sleep(Duration::from_millis(LINK_PROBE_POLL_MS)).await,
            Err(TryRecvError::Disconnected) => {
                let message = "The check ended without a result: see the broker's log.";
                return Err(ApiError::new(ErrorCode::UnknownServerError, message));
            }
        }
    }
}
