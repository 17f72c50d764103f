//! The contents of a keystore, whatever its format is.

use super::authority::is_authority;
use super::ec;
use super::error::KeystoreError;
use super::key::PrivateKey;
use super::x509::Certificate;
use crate::limits::{CHAIN_CERTIFICATES_MAX, KEYSTORE_KEYS_MAX};

/// The contents of a keystore.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Store {
    /// The first private key. The certificates of its chain come first, beginning with its own.
    pub key: Option<PrivateKey>,
    /// The certificates, in DER.
    pub certificates: Vec<Vec<u8>>,
}

/// A file in both its roles.
#[derive(Default)]
pub(super) struct Contents {
    /// Empty for a truststore.
    pub keys: Vec<KeyEntry>,
    pub certificates: Vec<Vec<u8>>,
    pub trusted: Vec<Vec<u8>>,
}

pub(super) struct KeyEntry {
    /// The key, or the reason why it cannot be decrypted.
    pub key: Result<PrivateKey, KeystoreError>,
    /// Its own certificate, and as much of its chain as the file ties to it.
    pub chain: Vec<Vec<u8>>,
}

/// Fails if a store has more keys than a limit allows.
pub(super) fn count_keys(keys: usize) -> Result<(), KeystoreError> {
    match keys > KEYSTORE_KEYS_MAX {
        true => Err(KeystoreError::TooManyKeys),
        false => Ok(()),
    }
}

impl Contents {
    /// The keys with their chains. A key with another password is an error only if no key is left.
    pub(super) fn identities(&self) -> Result<Vec<Store>, KeystoreError> {
        if let Some(KeyEntry { key: Err(why), .. }) = self.keys.first()
            && self.keys.iter().all(|it| it.key.is_err())
        {
            return Err(why.clone());
        }
        let signers = self.certificates.iter().filter(|it| is_authority(it));
        let signers = signers.filter_map(|it| Some((Certificate::parse(it)?.subject(), it)));
        let signers: Vec<_> = signers.collect();
        let identity = |entry: &KeyEntry| {
            let key = entry.key.as_ref().ok()?;
            let completed = entry.chain.first().and_then(|own| ec::completed(key, own));
            Some(Store {
                key: Some(completed.unwrap_or_else(|| key.clone())),
                certificates: with_signers(entry.chain.clone(), &signers),
            })
        };
        Ok(self.keys.iter().filter_map(identity).collect())
    }
}

/// Adds the issuers of a chain, then their issuers, and so on. `signers` has each certificate behind its subject.
fn with_signers(mut chain: Vec<Vec<u8>>, signers: &[(&[u8], &Vec<u8>)]) -> Vec<Vec<u8>> {
    let mut next = 0;
    while let Some(certificate) = chain.get(next).cloned() {
        let issuer = Certificate::parse(&certificate).map(|it| it.issuer());
        for (_, signer) in signers.iter().filter(|it| Some(it.0) == issuer) {
            if chain.len() < CHAIN_CERTIFICATES_MAX && !chain.contains(signer) {
                chain.push(signer.to_vec());
            }
        }
        next += 1;
    }
    chain
}
