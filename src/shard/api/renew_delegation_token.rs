//! RenewDelegationToken (key 39), versions 1 and 2 (KIP-48).
//!
//! - The owner and the renewers of a token make it valid for longer, up to its maximum lifetime. An expired token cannot be
//!   renewed.
//! - The controller decides: see `metadata::controller::renew_token`.

use std::rc::Rc;

use crate::protocol::messages::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::api::to_control;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    request.decode::<RenewDelegationTokenRequest<'_>>()?;
    let Err(error) = request.peer.check_token_requests() else {
        return Ok(to_control::handle(shard, request).await);
    };
    let response = RenewDelegationTokenResponse {
        error_code: error.code(),
        expiry_timestamp_ms: -1,
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}
