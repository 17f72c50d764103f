//! The client's side: how this broker logs in at other nodes of its cluster.

use std::num::NonZeroU32;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use thiserror::Error;

use super::kerberos::{self, Caller, Initiator, NegotiationError};
use super::scram::{Hash, is_legal};
use super::{Mechanism, Secret};
use crate::limits::LOGIN_INTERVAL_MS_MIN;

/// The user as whom the broker logs in.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Account {
    pub mechanism: Mechanism,
    pub user: String,
    /// With OAUTHBEARER, the message with the newest token. The driver fills it in before each login.
    pub password: Secret,
    /// With GSSAPI, this replaces the user and the password.
    pub kerberos: Option<Caller>,
}

/// The time after which the broker logs in again on a connection, if the other node has limited the login (KIP-368).
pub fn renewal_ms(lifetime_ms: i64) -> Option<i64> {
    (lifetime_ms > 0).then(|| (lifetime_ms / 10 * 9).max(LOGIN_INTERVAL_MS_MIN))
}

/// The reasons why the client's side of a login fails.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum VisitError {
    #[error("the server rejected the OAUTHBEARER token: see the server's log for the reason")]
    TokenRejected,
    #[error("the server's SCRAM message is malformed")]
    MalformedChallenge,
    #[error(
        "the server's SCRAM signature is invalid, so the server did not prove that it knows the password"
    )]
    WrongServerProof,
    #[error(transparent)]
    Kerberos(#[from] NegotiationError),
}

/// A login at another node.
pub struct Visit {
    account: Account,
    state: State,
}

enum State {
    /// Nothing is sent yet. `nonce` is random text.
    New { nonce: String },
    /// The first SCRAM message is sent.
    Asked { nonce: String, bare: String },
    /// The password is sent, or proven. The server's last message must be this, if it has to prove something, too.
    Proven { expected: Option<String> },
    /// Kerberos has states of its own.
    Kerberos(kerberos::Visit),
}

impl Visit {
    pub fn new(account: &Account, nonce: String) -> Visit {
        Visit {
            account: account.clone(),
            state: State::New { nonce },
        }
    }

    /// A login with GSSAPI, whose tokens come from this context.
    pub fn with_kerberos(account: &Account, context: Box<dyn Initiator>) -> Visit {
        Visit {
            account: account.clone(),
            state: State::Kerberos(kerberos::Visit::new(context)),
        }
    }

    /// Returns the next message after the server's answer, which is empty at first. `None` when the login is complete.
    ///
    /// With SCRAM, the second call derives a key from the password, which takes milliseconds. With GSSAPI, the first call
    /// may wait for the KDC.
    #[doc(hidden)]
    pub fn advance(&mut self, heard: &[u8]) -> Result<Option<Vec<u8>>, VisitError> {
        if let State::Kerberos(visit) = &mut self.state {
            return Ok(visit.step(heard)?);
        }
        let (state, message) = match (&self.state, self.account.mechanism) {
            (State::New { .. }, Mechanism::Plain) => {
                let (user, password) = (&self.account.user, &self.account.password.0);
                let message = format!("\0{user}\0{password}");
                (State::Proven { expected: None }, message)
            }
            (State::New { .. }, Mechanism::OAuthBearer) => {
                let message = self.account.password.0.clone();
                (State::Proven { expected: None }, message)
            }
            (State::Proven { .. }, Mechanism::OAuthBearer) if !heard.is_empty() => {
                return Err(VisitError::TokenRejected);
            }
            (State::New { nonce }, Mechanism::Scram(_)) => {
                let user = self.account.user.replace('=', "=3D").replace(',', "=2C");
                let bare = format!("n={user},r={nonce}");
                let (nonce, message) = (nonce.clone(), format!("n,,{bare}"));
                (State::Asked { nonce, bare }, message)
            }
            (State::Asked { nonce, bare }, Mechanism::Scram(hash)) => {
                let challenge = std::str::from_utf8(heard).ok();
                let proven = challenge.and_then(|it| self.prove(hash, nonce, bare, it));
                let (message, expected) = proven.ok_or(VisitError::MalformedChallenge)?;
                let expected = Some(expected);
                (State::Proven { expected }, message)
            }
            (
                State::Proven {
                    expected: Some(expected),
                },
                _,
            ) if heard != expected.as_bytes() => {
                return Err(VisitError::WrongServerProof);
            }
            _ => return Ok(None),
        };
        self.state = state;
        Ok(Some(message.into_bytes()))
    }

    /// The proof of the password, and the server's proof that has to follow.
    fn prove(
        &self,
        hash: Hash,
        nonce: &str,
        bare: &str,
        challenge: &str,
    ) -> Option<(String, String)> {
        let mut fields = challenge.split(',');
        let both = fields.next()?.strip_prefix("r=")?;
        let salt = BASE64_STANDARD
            .decode(fields.next()?.strip_prefix("s=")?)
            .ok()?;
        let iterations: i32 = fields.next()?.strip_prefix("i=")?.parse().ok()?;
        if !both.starts_with(nonce) || both.len() == nonce.len() || !is_legal(iterations) {
            return None;
        }
        let rounds = NonZeroU32::new(iterations.unsigned_abs())?;
        let salted = hash.salted_password(&self.account.password.0, &salt, rounds);
        let credential = hash.credential(&self.account.user, &salt, iterations, &salted);
        let unsigned = format!("c=biws,r={both}");
        let signed = format!("{bare},{challenge},{unsigned}");
        let key = hash.hmac(&salted, b"Client Key");
        let signature = hash.hmac(&credential.stored_key, signed.as_bytes());
        let proof: Vec<u8> = key.iter().zip(signature).map(|(a, b)| a ^ b).collect();
        let expected = hash.hmac(&credential.server_key, signed.as_bytes());
        Some((
            format!("{unsigned},p={}", BASE64_STANDARD.encode(proof)),
            format!("v={}", BASE64_STANDARD.encode(expected)),
        ))
    }
}

/// Released signatures, whose errors are text.
mod compat {
    use super::Visit;

    impl Visit {
        /// Returns the next message after the server's answer, which is empty at first. `None` when the login is complete.
        pub fn step(&mut self, heard: &[u8]) -> Result<Option<Vec<u8>>, String> {
            self.advance(heard).map_err(|why| why.to_string())
        }
    }
}
