//! With this message, the HTTP proxy asks a broker to let its connection act as another user. The proxy cannot pass on a
//! caller's certificate, because it lacks the private key.
//!
//! The message travels in a SaslAuthenticate request on a connection without SASL, which Kafka rejects with ILLEGAL_SASL_STATE.

const PREFIX: &str = "ringlog-impersonate\0";

pub fn message(user: &str) -> Vec<u8> {
    [PREFIX, user].concat().into_bytes()
}

/// `None` for any other message.
pub fn user_of(message: &[u8]) -> Option<&str> {
    let user = str::from_utf8(message).ok()?.strip_prefix(PREFIX)?;
    Some(user).filter(|it| !it.is_empty())
}
