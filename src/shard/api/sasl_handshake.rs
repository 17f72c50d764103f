//! SaslHandshake (key 17), versions 0 and 1.
//!
//! - The client chooses how it logs in. For a mechanism that its listener does not offer, the answer is
//!   UNSUPPORTED_SASL_MECHANISM with those that it does, and the connection is closed.
//! - After version 0, the messages of the login come without requests around them.
//! - A client that has logged in must do so again before its login expires (KIP-368), at most once in a second. Other
//!   clients get ILLEGAL_SASL_STATE.

use std::rc::Rc;

use crate::protocol::ErrorCode;
use crate::protocol::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::api::sasl_authenticate::after_delay;
use crate::shard::peers::session::Form;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: SaslHandshakeRequest<'_> = request.decode()?;
    let (session, now) = (&request.peer.session, shard.now().mono);
    let Some(logins) = session.logins().filter(|_| session.may_begin(now)) else {
        let response = SaslHandshakeResponse {
            error_code: ErrorCode::IllegalSaslState.code(),
            ..Default::default()
        };
        return Ok(Response::encode(&request.header, &response));
    };
    let form = match request.header.api_version {
        0 => Form::Bare,
        _ => Form::Requests,
    };
    let has_begun = session.begin(asked.mechanism, form, now);
    let error = match has_begun {
        true => ErrorCode::None,
        false => ErrorCode::UnsupportedSaslMechanism,
    };
    let offered = logins.mechanisms.iter();
    let response = SaslHandshakeResponse {
        error_code: error.code(),
        mechanisms: offered.map(|(mechanism, _)| mechanism.name()).collect(),
    };
    let response = Response::encode(&request.header, &response);
    Ok(match has_begun {
        true => response,
        false => {
            let reason = "it asked for a SASL mechanism that its listener does not offer";
            request.peer.audit_login(asked.mechanism, Some(reason));
            after_delay(&shard, response, reason).await
        }
    })
}
