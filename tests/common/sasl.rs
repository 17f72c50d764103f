//! Logins with SASL on a raw connection.

use std::num::NonZeroU32;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use kafka_protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest,
};
use ring::{digest, hmac};
use ringlog::sasl::scram::Hash;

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

/// A login with SCRAM-SHA-256, between its two messages. Errors are Kafka's codes.
pub struct Scram {
    pub salt: Vec<u8>,
    pub iterations: NonZeroU32,
    nonce: String,
    signed: String,
}

impl Scram {
    /// `name` is a user, or the id of a delegation token.
    pub fn begin(connection: &mut Connection, name: &str, is_token: bool) -> Result<Scram, i16> {
        assert_eq!(connection.call(1, &choose("SCRAM-SHA-256")).error_code, 0);
        let extension = if is_token { ",tokenauth=true" } else { "" };
        let bare = format!("n={name},r=client{extension}");
        let challenge = say(connection, format!("n,,{bare}"))?.auth_bytes;
        let challenge = std::str::from_utf8(&challenge).expect("text");
        let fields: Vec<&str> = challenge.split(',').map(|field| &field[2..]).collect();
        Ok(Scram {
            salt: BASE64_STANDARD.decode(fields[1]).expect("a salt"),
            iterations: fields[2].parse().expect("a number"),
            nonce: fields[0].to_owned(),
            signed: format!("{bare},{challenge}"),
        })
    }

    /// Returns the lifetime of the login.
    pub fn finish(self, connection: &mut Connection, password: &str) -> Result<i64, i16> {
        let salted = Hash::Sha256.salted_password(password, &self.salt, self.iterations);
        let sign = |key: &[u8], text: &str| {
            hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes())
        };
        let key = sign(&salted, "Client Key");
        let unsigned = format!("c=biws,r={}", self.nonce);
        let stored = digest::digest(&digest::SHA256, key.as_ref());
        let signature = sign(stored.as_ref(), &format!("{},{unsigned}", self.signed));
        let pairs = key.as_ref().iter().zip(signature.as_ref());
        let proof = BASE64_STANDARD.encode(pairs.map(|(a, b)| a ^ b).collect::<Vec<u8>>());
        Ok(say(connection, format!("{unsigned},p={proof}"))?.session_lifetime_ms)
    }
}

fn say(connection: &mut Connection, message: String) -> Result<SaslAuthenticateResponse, i16> {
    let asked = SaslAuthenticateRequest::default().with_auth_bytes(message.into());
    let answer = connection.call(2, &asked);
    match answer.error_code {
        0 => Ok(answer),
        error => Err(error),
    }
}
