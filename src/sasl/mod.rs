//! SASL: how a client proves who it is. This is the server's side of the mechanisms, from the client's bytes to a user's
//! name.
//!
//! No answer says whether a user exists, and secrets are compared in constant time.

pub mod client;
pub mod fuzz;
pub mod jaas;
mod plain;
pub mod salt;
pub mod scram;

use std::collections::BTreeMap;
use std::fmt;

use crate::protocol::messages::metadata_records::UserScramCredentialRecord;
use scram::{Exchange, Hash};

/// A SASL mechanism that Ringlog supports.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Mechanism {
    /// A name and a password, which the broker reads from its settings (RFC 4616).
    Plain,
    /// A proof of the password, with credentials in the cluster's metadata (RFC 5802).
    Scram(Hash),
}

impl Mechanism {
    pub const ALL: [Mechanism; 3] = [
        Mechanism::Plain,
        Mechanism::Scram(Hash::Sha256),
        Mechanism::Scram(Hash::Sha512),
    ];

    /// The registered name.
    pub const fn name(self) -> &'static str {
        match self {
            Mechanism::Plain => "PLAIN",
            Mechanism::Scram(Hash::Sha256) => "SCRAM-SHA-256",
            Mechanism::Scram(Hash::Sha512) => "SCRAM-SHA-512",
        }
    }

    pub fn by_name(name: &str) -> Option<Mechanism> {
        Mechanism::ALL.into_iter().find(|it| it.name() == name)
    }
}

impl fmt::Display for Mechanism {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A text that no log and no debug output may show.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Secret(pub String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

/// The users of the mechanism PLAIN, with their passwords. Its debug output hides these.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Passwords(pub BTreeMap<String, String>);

impl fmt::Debug for Passwords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} users", self.0.len())
    }
}

/// The users that may log in.
pub trait Users {
    /// The users of the mechanism PLAIN.
    fn passwords(&self) -> &Passwords;

    /// The SCRAM credential of a user.
    fn credential(&self, hash: Hash, name: &str) -> Option<&UserScramCredentialRecord>;

    /// Any SCRAM credential with this hash. An unknown user gets an answer that looks like the one for this.
    fn any_credential(&self, hash: Hash) -> Option<&UserScramCredentialRecord>;
}

/// The reason why a login fails.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Refusal {
    /// The message for the client, or `None` for the one that never says more.
    pub told: Option<&'static str>,
    /// The reason for the log.
    pub reason: String,
}

impl Refusal {
    fn told(message: &'static str) -> Refusal {
        Refusal {
            told: Some(message),
            reason: message.to_owned(),
        }
    }

    fn untold(reason: impl Into<String>) -> Refusal {
        Refusal {
            told: None,
            reason: reason.into(),
        }
    }
}

/// The outcome of one message of the client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Step {
    /// Send this, and wait for the next message.
    Challenge(Vec<u8>),
    /// The client is this user. Send these last bytes, which may be none.
    Done { user: String, last: Vec<u8> },
}

/// A login in progress.
#[derive(Debug)]
pub enum Login {
    Plain,
    Scram(Box<Exchange>),
}

impl Login {
    /// Begins a login. `nonce` is random text of the server, which only SCRAM uses.
    pub fn new(mechanism: Mechanism, nonce: String) -> Login {
        match mechanism {
            Mechanism::Plain => Login::Plain,
            Mechanism::Scram(hash) => Login::Scram(Box::new(Exchange::new(hash, nonce))),
        }
    }

    /// Handles the client's next message.
    pub fn step(&mut self, message: &[u8], users: &impl Users) -> Result<Step, Refusal> {
        match self {
            Login::Plain => {
                let user = plain::check(message, users.passwords())?;
                let last = Vec::new();
                Ok(Step::Done { user, last })
            }
            Login::Scram(exchange) => exchange.step(message, users),
        }
    }
}

/// True if both texts are equal. The time that this takes does not depend on where they differ.
fn is_equal_secret(one: &[u8], other: &[u8]) -> bool {
    // The digests have the same length, even if the texts do not.
    let key = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, b"ringlog");
    let tag = ring::hmac::sign(&key, one);
    ring::hmac::verify(&key, other, tag.as_ref()).is_ok()
}
