//! SaslAuthenticate (key 36), versions 0 to 2.
//!
//! - Each request has one message of the client's login, and its answer the server's next one (KIP-152).
//! - The answer to a failed login is SASL_AUTHENTICATION_FAILED. It comes after a delay, and the connection is closed. The
//!   message does not say whether the user exists.
//! - A token of OAUTHBEARER that is not valid first gets an answer with an error in its message (RFC 7628, KIP-255).
//! - From version 1, the last answer says when the client must log in again (KIP-368).
//! - On a listener without SASL, the certificates in `ringlog.proxy.principals` may ask to act as another user.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::access::Principal;
use crate::io::timer::sleep;
use crate::protocol::ErrorCode;
use crate::protocol::messages::sasl_authenticate::{
    SaslAuthenticateRequest, SaslAuthenticateResponse,
};
use crate::sasl::impersonation;
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Frame, Handled, Response};
use crate::shard::peers::peer::Peer;
use crate::shard::peers::session::{Progress, Refused};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: SaslAuthenticateRequest<'_> = request.decode()?;
    let has_sasl = request.peer.session.logins().is_some();
    if let Some(user) = impersonation::user_of(asked.auth_bytes).filter(|_| !has_sasl) {
        return Ok(impersonate(&shard, &request, user).await);
    }
    if request.peer.session.is_open() {
        let response = SaslAuthenticateResponse {
            error_code: ErrorCode::IllegalSaslState.code(),
            error_message: Some(
                "SaslAuthenticate request received after successful authentication",
            ),
            ..Default::default()
        };
        return Ok(Response::encode(&request.header, &response));
    }
    let response = match log_in(&shard, &request.peer, asked.auth_bytes).await {
        Ok(progress) => {
            let response = SaslAuthenticateResponse {
                auth_bytes: &progress.message,
                session_lifetime_ms: progress.lifetime_ms,
                ..Default::default()
            };
            Response::encode(&request.header, &response)
        }
        Err(refused) => {
            let response = SaslAuthenticateResponse {
                error_code: ErrorCode::SaslAuthenticationFailed.code(),
                error_message: Some(&refused.told),
                ..Default::default()
            };
            let response = Response::encode(&request.header, &response);
            after_delay(&shard, response, &refused.reason).await
        }
    };
    Ok(response)
}

/// From now on, the connection has only the user's permissions and quotas. A refused connection is closed, so that it cannot
/// go on with its own permissions.
async fn impersonate(shard: &Shard, request: &Request, user: &str) -> Response {
    const MECHANISM: &str = "IMPERSONATION";
    let (peer, proxy) = (&request.peer, request.peer.principal());
    let name = proxy.to_string();
    // Without SASL, only a certificate gives a connection a name.
    let is_allowed =
        !proxy.is_anonymous() && shard.config().proxy_principals().any(|it| it == name);
    if is_allowed {
        peer.principal.replace(Arc::new(Principal::user(user)));
        peer.audit_login(MECHANISM, None);
        return Response::encode(&request.header, &SaslAuthenticateResponse::default());
    }
    let reason = format!("{name} is not in ringlog.proxy.principals");
    peer.audit_login(MECHANISM, Some(&reason));
    let response = SaslAuthenticateResponse {
        error_code: ErrorCode::SaslAuthenticationFailed.code(),
        error_message: Some(&reason),
        ..Default::default()
    };
    after_delay(shard, Response::encode(&request.header, &response), &reason).await
}

/// Handles a message of the login that has no request around it.
pub(crate) async fn handle_bare(shard: Rc<Shard>, peer: Rc<Peer>, message: Bytes) -> Response {
    match log_in(&shard, &peer, &message).await {
        Ok(progress) => Response::Send(Frame::bare(&progress.message)),
        Err(refused) => after_delay(&shard, Response::Nothing, &refused.reason).await,
    }
}

async fn log_in(shard: &Shard, peer: &Peer, message: &[u8]) -> Result<Progress, Refused> {
    peer.session.await_key(message).await;
    let mechanism = peer.session.mechanism();
    let is_audited = peer.session.pending_refusal().is_some();
    let progress = peer
        .session
        .log_in(message, shard.image(), shard.now())
        .await;
    // A refused token is audited at once, because its client may leave without another message.
    let failure = match &progress {
        Ok(_) => peer.session.pending_refusal(),
        Err(refused) => Some(refused.reason.clone()),
    };
    if let Some(reason) = failure.filter(|_| !is_audited) {
        peer.audit_login(mechanism, Some(&reason));
    }
    let progress = progress?;
    if let Some(user) = &progress.user {
        let principal = Principal::user(user).in_groups(progress.groups.clone());
        peer.principal.replace(Arc::new(principal));
        peer.audit_login(mechanism, None);
        // The credential may have changed during the login. Clients retry after a closed connection, but not after a refusal.
        peer.session.review(&shard.image(), shard.now());
    }
    Ok(progress)
}

/// The last response of a connection after a failed login. The delay slows down those who try out passwords.
pub(crate) async fn after_delay(shard: &Shard, response: Response, reason: &str) -> Response {
    let delay_ms = shard.config().connection_failed_authentication_delay_ms;
    sleep(Duration::from_millis(delay_ms.max(0).unsigned_abs())).await;
    let reason = format!("authentication failed: {reason}");
    match response {
        Response::Send(frame) => Response::Last(frame, reason),
        _ => Response::Close(reason),
    }
}
