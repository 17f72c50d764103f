//! SASL: how a client proves who it is. This is the server's side of the mechanisms, from the client's bytes to a user's
//! name.
//!
//! No answer says whether a user exists, and secrets are compared in constant time.

pub mod client;
pub mod decoy;
pub mod fuzz;
pub mod http;
#[doc(hidden)]
pub mod impersonation;
pub mod jaas;
pub mod kerberos;
pub mod oauth;
mod plain;
pub mod salt;
pub mod scram;
#[doc(hidden)]
pub mod verifier;

use std::collections::BTreeMap;
use std::fmt;

use crate::base::TimestampMs;
use crate::base::gss::LoginResult;
use crate::protocol::messages::metadata_records::UserScramCredentialRecord;
use oauth::token::Identity;
use scram::{Exchange, Hash};

/// A stranger's text for the log: short, and without control characters.
#[doc(hidden)]
pub fn quoted(text: &str) -> String {
    format!("{:?}", text.chars().take(100).collect::<String>())
}

/// A SASL mechanism that Ringlog supports.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Mechanism {
    /// A name and a password, which the broker reads from its settings (RFC 4616).
    Plain,
    /// A proof of the password, with credentials in the cluster's metadata (RFC 5802).
    Scram(Hash),
    /// A ticket of Kerberos (RFC 4752).
    Gssapi,
    /// A token that an identity provider has signed (RFC 7628).
    OAuthBearer,
}

impl Mechanism {
    pub const ALL: [Mechanism; 5] = [
        Mechanism::Plain,
        Mechanism::Scram(Hash::Sha256),
        Mechanism::Scram(Hash::Sha512),
        Mechanism::Gssapi,
        Mechanism::OAuthBearer,
    ];

    /// The registered name.
    pub const fn name(self) -> &'static str {
        match self {
            Mechanism::Plain => "PLAIN",
            Mechanism::Scram(Hash::Sha256) => "SCRAM-SHA-256",
            Mechanism::Scram(Hash::Sha512) => "SCRAM-SHA-512",
            Mechanism::Gssapi => "GSSAPI",
            Mechanism::OAuthBearer => "OAUTHBEARER",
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

    /// The client that a token of OAUTHBEARER stands for, or the reason why it is not valid.
    fn bearer(&self, _token: &str) -> LoginResult<Identity> {
        Err("no tokens are accepted".to_owned())
    }

    /// The SCRAM credential of a user.
    fn credential(&self, hash: Hash, name: &str) -> Option<&UserScramCredentialRecord>;

    /// The credential that a client sees if this user does not exist.
    fn decoy(&self, hash: Hash, name: &str) -> UserScramCredentialRecord {
        decoy::decoy(&[], hash, name, &[])
    }

    /// The delegation token with this id, if it is valid now.
    fn delegation(&self, _id: &str) -> Option<Delegation<'_>> {
        None
    }

    /// Verifies a client's first token of Kerberos. An error is the reason for the log.
    fn accept_ticket(&self, _token: &[u8]) -> LoginResult<kerberos::Accepted> {
        Err("the listener has no keytab".to_owned())
    }
}

/// A delegation token, with which a client logs in as its owner.
pub struct Delegation<'a> {
    /// The user's name.
    pub owner: &'a str,
    pub hmac: &'a [u8],
    pub expires: TimestampMs,
}

/// The stored secret that a client has proven with SCRAM. The cluster can change it while the connection is open.
#[derive(Clone)]
pub enum Proof {
    Password { hash: Hash, stored_key: Vec<u8> },
    Token { id: String },
}

impl fmt::Debug for Proof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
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

    /// A refusal whose reason only the log gets.
    pub fn untold(reason: impl Into<String>) -> Refusal {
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
    Gssapi(Box<kerberos::Exchange>),
    Bearer(oauth::exchange::Exchange),
}

impl Login {
    /// Begins a login. `nonce` is random text of the server, which only SCRAM uses.
    pub fn new(mechanism: Mechanism, nonce: String) -> Login {
        match mechanism {
            Mechanism::Plain => Login::Plain,
            Mechanism::Scram(hash) => Login::Scram(Box::new(Exchange::new(hash, nonce))),
            Mechanism::OAuthBearer => Login::Bearer(Default::default()),
            Mechanism::Gssapi => Login::Gssapi(Box::default()),
        }
    }

    /// True if [`step`](Self::step) takes too long for a core of the broker with this message.
    pub fn is_slow(&self, message: &[u8]) -> bool {
        match self {
            Login::Scram(_) => message.split(|it| *it == b',').any(scram::names_token),
            Login::Bearer(_) | Login::Gssapi(_) => true,
            Login::Plain => false,
        }
    }

    /// The expiry of the delegation token with which the client logs in, if it uses one.
    pub fn delegation_expiry(&self) -> Option<TimestampMs> {
        match self {
            Login::Scram(exchange) => exchange.delegation_expiry,
            _ => None,
        }
    }

    /// The secret with which the client has logged in, if the cluster's metadata has it.
    pub fn proof(&self) -> Option<&Proof> {
        match self {
            Login::Scram(exchange) => exchange.proof.as_ref(),
            _ => None,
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
            Login::Gssapi(exchange) => exchange.step(message, users),
            Login::Bearer(exchange) => exchange.respond(message, |token| users.bearer(token)),
        }
    }

    /// The client's description in its token, after a login with OAUTHBEARER.
    pub fn identity(&self) -> Option<&Identity> {
        match self {
            Login::Bearer(oauth::exchange::Exchange::Accepted(identity)) => Some(identity),
            _ => None,
        }
    }

    /// The reason why the login will fail, if the client has got an error that it still has to confirm.
    pub fn pending_refusal(&self) -> Option<&str> {
        match self {
            Login::Bearer(oauth::exchange::Exchange::Refused(reason)) => Some(reason),
            _ => None,
        }
    }
}

/// True if both texts are equal. The time that this takes does not depend on where they differ.
pub fn is_equal_secret(one: &[u8], other: &[u8]) -> bool {
    // The digests have the same length, even if the texts do not.
    let key = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, b"ringlog");
    let tag = ring::hmac::sign(&key, one);
    ring::hmac::verify(&key, other, tag.as_ref()).is_ok()
}
