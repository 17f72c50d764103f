//! ExpireDelegationToken (key 40), versions 1 and 2 (KIP-48).
//!
//! - The owner and the renewers of a token set how long it stays valid. A negative period removes it.
//! - Connections that have logged in with the token stay until they must log in again.
//! - The controller decides: see `metadata::controller::expire_token`.

use std::rc::Rc;

use crate::protocol::messages::{ExpireDelegationTokenRequest, ExpireDelegationTokenResponse};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::api::to_control;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    request.decode::<ExpireDelegationTokenRequest<'_>>()?;
    let Err(error) = request.peer.check_token_requests() else {
        return Ok(to_control::handle(shard, request).await);
    };
    let response = ExpireDelegationTokenResponse {
        error_code: error.code(),
        expiry_timestamp_ms: -1,
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}
