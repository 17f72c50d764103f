//! Delegation tokens (KIP-48): passwords for a limited time, with which a program logs in as the token's owner.
//!
//! The metadata log has no secrets of tokens. The password is the HMAC of the token's id, which every node computes with
//! `delegation.token.secret.key`.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use ring::{digest, hmac};

use super::config::BrokerConfig;
use crate::base::TimestampMs;
use crate::kraft::Record;
use crate::protocol::messages::metadata_records::DelegationTokenRecord;

/// A token. Its principals are text, such as `User:alice`.
pub struct Token {
    pub record: DelegationTokenRecord,
    /// The password. Empty if tokens are off.
    pub hmac: Vec<u8>,
}

impl Token {
    pub(super) fn new(record: DelegationTokenRecord, settings: &BrokerConfig) -> Token {
        let hmac = settings.tokens().map(|settings| {
            let key = hmac::Key::new(hmac::HMAC_SHA512, settings.secret_key.as_bytes());
            let tag = hmac::sign(&key, record.token_id.as_bytes());
            tag.as_ref().to_vec()
        });
        Token {
            record,
            hmac: hmac.unwrap_or_default(),
        }
    }

    /// The last moment at which the token is valid, unless it is renewed.
    pub fn expires(&self) -> TimestampMs {
        let record = &self.record;
        TimestampMs(record.expiration_timestamp.min(record.max_timestamp))
    }

    /// The owner, the requester and the renewers. They all may see the token.
    pub fn principals(&self) -> impl Iterator<Item = &str> {
        let record = &self.record;
        let both = [&record.owner, &record.requester].into_iter();
        both.chain(&record.renewers).map(String::as_str)
    }

    /// True if the principal may renew and expire the token. As in Kafka, the requester may not.
    pub(super) fn is_renewed_by(&self, principal: &str) -> bool {
        self.record.owner == principal || self.record.renewers.iter().any(|it| it == principal)
    }
}

impl fmt::Debug for Token {
    /// Hides the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.record.fmt(f)
    }
}

/// The type and the name of a principal such as `User:alice`.
pub fn split_principal(principal: &str) -> (&str, &str) {
    principal.split_once(':').unwrap_or(("", principal))
}

/// The hash of a password. The time that a search for it takes says nothing about the passwords in the index.
type Fingerprint = [u8; digest::SHA256_OUTPUT_LEN];

/// All tokens, including expired ones that have not been removed yet. Images share them.
#[derive(Clone, Default)]
pub struct Tokens(Arc<Index>);

#[derive(Clone, Default)]
struct Index {
    by_id: BTreeMap<Arc<str>, Arc<Token>>,
    by_hmac: BTreeMap<Fingerprint, Arc<Token>>,
}

impl Tokens {
    /// Adds a token, or replaces the one with its id.
    pub(super) fn put(&mut self, record: &DelegationTokenRecord, settings: &BrokerConfig) {
        let token = Arc::new(Token::new(record.clone(), settings));
        let index = Arc::make_mut(&mut self.0);
        if !token.hmac.is_empty() {
            index
                .by_hmac
                .insert(fingerprint(&token.hmac), token.clone());
        }
        index.by_id.insert(record.token_id.as_str().into(), token);
    }

    pub(super) fn remove(&mut self, id: &str) {
        let index = Arc::make_mut(&mut self.0);
        if let Some(token) = index.by_id.remove(id) {
            index.by_hmac.remove(&fingerprint(&token.hmac));
        }
    }

    pub(super) fn is_same(&self, other: &Tokens) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    pub fn by_id(&self, id: &str) -> Option<&Token> {
        self.0.by_id.get(id).map(Arc::as_ref)
    }

    pub fn by_hmac(&self, hmac: &[u8]) -> Option<&Token> {
        self.0.by_hmac.get(&fingerprint(hmac)).map(Arc::as_ref)
    }

    /// The tokens, by id.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Token> {
        self.0.by_id.values().map(Arc::as_ref)
    }

    /// The records of a snapshot.
    pub(super) fn records(&self) -> impl Iterator<Item = Record> {
        let tokens = self.iter();
        tokens.map(|token| Record::DelegationToken(token.record.clone()))
    }
}

impl fmt::Debug for Tokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

fn fingerprint(hmac: &[u8]) -> Fingerprint {
    let mut fingerprint = Fingerprint::default();
    fingerprint.copy_from_slice(digest::digest(&digest::SHA256, hmac).as_ref());
    fingerprint
}
