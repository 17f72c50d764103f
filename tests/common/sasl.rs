//! Logins with SASL on a raw connection.

use kafka_protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};

use super::Broker;
use super::wire::{Connection, text};

/// The request that begins a login.
pub fn choose(mechanism: &str) -> SaslHandshakeRequest {
    SaslHandshakeRequest::default().with_mechanism(text(mechanism))
}

/// The request that ends a login with PLAIN.
pub fn plain(user: &str, password: &str) -> SaslAuthenticateRequest {
    let message = format!("\0{user}\0{password}");
    SaslAuthenticateRequest::default().with_auth_bytes(message.into())
}

/// Logs in with PLAIN, which must succeed.
pub fn authenticate(connection: &mut Connection, user: &str, password: &str) {
    assert_eq!(connection.call(1, &choose("PLAIN")).error_code, 0);
    assert_eq!(connection.call(1, &plain(user, password)).error_code, 0);
}

/// A new connection of a user whose password is `secret`.
pub fn log_in(broker: &Broker, user: &str) -> Connection {
    let mut connection = broker.connect();
    authenticate(&mut connection, user, "secret");
    connection
}
