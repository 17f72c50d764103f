//! The mechanisms SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802, RFC 7677): the client proves that it knows a password, and
//! the server proves that it knows the user's credential. The password itself is never sent.

use std::num::NonZeroU32;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ring::{digest, hmac, pbkdf2};

use super::{Proof, Refusal, Step, Users, quoted};
use crate::base::TimestampMs;
use crate::limits::{LOGIN_REQUEST_BYTES_MAX, SCRAM_ITERATIONS_MAX, SCRAM_ITERATIONS_MIN};
use crate::protocol::messages::metadata_records::UserScramCredentialRecord;

/// The hash function of a SCRAM mechanism.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Hash {
    Sha256,
    Sha512,
}

impl Hash {
    /// The mechanism with this number in records and requests.
    pub const fn by_code(code: i8) -> Option<Hash> {
        match code {
            1 => Some(Hash::Sha256),
            2 => Some(Hash::Sha512),
            _ => None,
        }
    }

    /// The mechanism's number in records and requests.
    pub const fn code(self) -> i8 {
        match self {
            Hash::Sha256 => 1,
            Hash::Sha512 => 2,
        }
    }

    pub(super) fn hmac(self, key: &[u8], text: &[u8]) -> Vec<u8> {
        let algorithm = match self {
            Hash::Sha256 => hmac::HMAC_SHA256,
            Hash::Sha512 => hmac::HMAC_SHA512,
        };
        let key = hmac::Key::new(algorithm, key);
        hmac::sign(&key, text).as_ref().to_vec()
    }

    fn digest(self, text: &[u8]) -> Vec<u8> {
        let algorithm = match self {
            Hash::Sha256 => &digest::SHA256,
            Hash::Sha512 => &digest::SHA512,
        };
        digest::digest(algorithm, text).as_ref().to_vec()
    }

    /// Derives a key from a password. This is slow on purpose, so no core of the broker may run it.
    pub fn salted_password(self, password: &str, salt: &[u8], iterations: NonZeroU32) -> Vec<u8> {
        let (algorithm, len) = match self {
            Hash::Sha256 => (pbkdf2::PBKDF2_HMAC_SHA256, digest::SHA256_OUTPUT_LEN),
            Hash::Sha512 => (pbkdf2::PBKDF2_HMAC_SHA512, digest::SHA512_OUTPUT_LEN),
        };
        let mut key = vec![0; len];
        pbkdf2::derive(algorithm, iterations, salt, password.as_bytes(), &mut key);
        key
    }

    /// The credential of a user with this salted password.
    pub fn credential(
        self,
        name: &str,
        salt: &[u8],
        iterations: i32,
        salted_password: &[u8],
    ) -> UserScramCredentialRecord {
        let client_key = self.hmac(salted_password, b"Client Key");
        UserScramCredentialRecord {
            name: name.to_owned(),
            mechanism: self.code(),
            salt: salt.to_vec(),
            stored_key: self.digest(&client_key),
            server_key: self.hmac(salted_password, b"Server Key"),
            iterations,
        }
    }
}

/// True if Kafka and Ringlog accept a credential with this number of iterations.
pub fn is_legal(iterations: i32) -> bool {
    (SCRAM_ITERATIONS_MIN..=SCRAM_ITERATIONS_MAX).contains(&iterations)
}

/// The server's side of one login.
#[derive(Debug)]
pub struct Exchange {
    hash: Hash,
    nonce: String,
    proven: Option<Challenge>,
    /// The expiry of the client's delegation token, if it has named one instead of a user.
    pub(super) delegation_expiry: Option<TimestampMs>,
    pub(super) proof: Option<Proof>,
}

/// The server's state between the client's two messages.
struct Challenge {
    user: String,
    /// `None` for an unknown user, whose login always fails.
    credential: Option<UserScramCredentialRecord>,
    /// The nonces of both sides.
    nonce: String,
    /// The first messages of both sides, which are signed.
    signed: String,
}

impl std::fmt::Debug for Challenge {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Challenge({})", self.user)
    }
}

impl Exchange {
    pub(super) fn new(hash: Hash, nonce: String) -> Exchange {
        Exchange {
            hash,
            nonce,
            proven: None,
            delegation_expiry: None,
            proof: None,
        }
    }

    pub(super) fn step(&mut self, message: &[u8], users: &impl Users) -> Result<Step, Refusal> {
        // The exchange keeps the client's nonce several times, and returns it.
        if message.len() > LOGIN_REQUEST_BYTES_MAX {
            return Err(Refusal::untold("a SCRAM message is too long"));
        }
        let text = std::str::from_utf8(message)
            .map_err(|_| Refusal::untold("a SCRAM message is not UTF-8"))?;
        match self.proven.take() {
            None => self.first(text, users),
            Some(challenge) => self.last(text, &challenge),
        }
    }

    /// Handles `n,,n=user,r=nonce`.
    fn first(&mut self, text: &str, users: &impl Users) -> Result<Step, Refusal> {
        let wrong = || Refusal::untold("the first SCRAM message is malformed");
        let (binding, rest) = text.split_once(',').ok_or_else(wrong)?;
        let (wanted, bare) = rest.split_once(',').ok_or_else(wrong)?;
        if !["n", "y"].contains(&binding) {
            return Err(Refusal::untold("channel binding is not supported"));
        }
        let mut fields = bare.split(',');
        let name = fields.next().and_then(|field| field.strip_prefix("n="));
        let nonce = fields.next().and_then(|field| field.strip_prefix("r="));
        let user = unescape(name.ok_or_else(wrong)?).ok_or_else(wrong)?;
        let nonce = nonce.filter(|nonce| !nonce.is_empty()).ok_or_else(wrong)?;
        let is_token = fields.any(|field| names_token(field.as_bytes()));
        let wanted = match wanted.strip_prefix("a=") {
            Some(wanted) => unescape(wanted).ok_or_else(wrong)?,
            None if wanted.is_empty() => user.clone(),
            None => return Err(wrong()),
        };
        if wanted != user {
            return Err(Refusal::told(
                "Authentication failed: Client requested an authorization id that is different from username",
            ));
        }
        let (user, credential) = match is_token {
            true => self.delegate(&user, users)?,
            false => (user.clone(), users.credential(self.hash, &user).cloned()),
        };
        self.proof = credential.as_ref().map(|it| match is_token {
            true => Proof::Token {
                id: it.name.clone(),
            },
            false => Proof::Password {
                hash: self.hash,
                stored_key: it.stored_key.clone(),
            },
        });
        // A known user takes as long as an unknown one.
        let decoy = std::hint::black_box(users.decoy(self.hash, &user));
        let shown = credential.as_ref().unwrap_or(&decoy);
        let nonce = format!("{nonce}{}", self.nonce);
        let (salt, iterations) = (BASE64_STANDARD.encode(&shown.salt), shown.iterations);
        let challenge = format!("r={nonce},s={salt},i={iterations}");
        self.proven = Some(Challenge {
            user,
            credential,
            nonce,
            signed: format!("{bare},{challenge}"),
        });
        Ok(Step::Challenge(challenge.into_bytes()))
    }

    /// The owner of a delegation token, and a credential for the token's password. An unknown token is refused at once: ids
    /// cannot be guessed, and so strangers cannot have keys derived.
    fn delegate(
        &mut self,
        id: &str,
        users: &impl Users,
    ) -> Result<(String, Option<UserScramCredentialRecord>), Refusal> {
        const ROUNDS: NonZeroU32 = NonZeroU32::new(SCRAM_ITERATIONS_MIN.unsigned_abs()).unwrap();
        let unknown = || Refusal::untold("its delegation token is unknown or has expired");
        let token = users.delegation(id).ok_or_else(unknown)?;
        let (hash, salt) = (self.hash, self.nonce.as_bytes());
        let salted = hash.salted_password(&BASE64_STANDARD.encode(token.hmac), salt, ROUNDS);
        let credential = hash.credential(id, salt, SCRAM_ITERATIONS_MIN, &salted);
        self.delegation_expiry = Some(token.expires);
        Ok((token.owner.to_owned(), Some(credential)))
    }

    /// Handles `c=biws,r=nonces,p=proof`.
    fn last(&self, text: &str, challenge: &Challenge) -> Result<Step, Refusal> {
        let wrong = || Refusal::untold("the last SCRAM message is malformed");
        let (unsigned, proof) = text.rsplit_once(",p=").ok_or_else(wrong)?;
        let mut fields = unsigned.split(',');
        fields
            .next()
            .and_then(|field| field.strip_prefix("c="))
            .ok_or_else(wrong)?;
        let nonce = fields.next().and_then(|field| field.strip_prefix("r="));
        if nonce.ok_or_else(wrong)? != challenge.nonce {
            return Err(Refusal::untold(
                "the nonce of the last SCRAM message is wrong: librdkafka clients need version 2.6.1 or later",
            ));
        }
        let proof = BASE64_STANDARD.decode(proof).map_err(|_| wrong())?;
        let signed = format!("{},{unsigned}", challenge.signed);
        // The proof of an unknown user is checked, too, so that the time tells nothing.
        let credential = challenge.credential.as_ref();
        let stored_key = credential.map_or(&[][..], |it| &it.stored_key);
        let signature = self.hash.hmac(stored_key, signed.as_bytes());
        let client_key: Vec<u8> = signature.iter().zip(&proof).map(|(a, b)| a ^ b).collect();
        let is_right = super::is_equal_secret(&self.hash.digest(&client_key), stored_key);
        let Some(credential) = credential else {
            return Err(Refusal::untold(format!(
                "no user {}",
                quoted(&challenge.user)
            )));
        };
        if !is_right || signature.len() != proof.len() {
            return Err(Refusal::untold(format!(
                "user {:?}: wrong password",
                challenge.user
            )));
        }
        let signature = self.hash.hmac(&credential.server_key, signed.as_bytes());
        Ok(Step::Done {
            user: challenge.user.clone(),
            last: format!("v={}", BASE64_STANDARD.encode(signature)).into_bytes(),
        })
    }
}

/// True for the extension which says that the name in the first message is the id of a delegation token (KIP-48).
pub(super) fn names_token(field: &[u8]) -> bool {
    let value = field.strip_prefix(b"tokenauth=");
    value.is_some_and(|value| value.eq_ignore_ascii_case(b"true"))
}

/// A name in a SCRAM message has `=2C` for a comma and `=3D` for an equals sign.
fn unescape(name: &str) -> Option<String> {
    let mut parts = name.split('=');
    let mut text = parts.next()?.to_owned();
    for part in parts {
        let (letter, rest) = match (part.strip_prefix("2C"), part.strip_prefix("3D")) {
            (Some(rest), _) => (',', rest),
            (_, Some(rest)) => ('=', rest),
            _ => return None,
        };
        text.push(letter);
        text.push_str(rest);
    }
    (!text.is_empty()).then_some(text)
}

#[cfg(test)]
mod tests;
