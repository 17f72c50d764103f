//! The errors of TLS settings and of the stores that they name.

use std::io;

use thiserror::Error;

use crate::base::text::NotText;
use crate::certificates::KeystoreError;
use crate::io::tls::faults::Fault;

pub(super) const KINDS_OF_KEYS: &str =
    "RSA with 2048 to 4096 bits, EC with P-256, P-384 or P-521, or Ed25519";

/// The reasons why TLS settings cannot be used. `store` names the files of a store, or the settings that contain its PEM.
#[derive(Debug, Error)]
pub enum TlsConfigError {
    #[error("cannot read {path}: {why}; check the path and the file permissions")]
    Unreadable { path: String, why: io::Error },
    #[error("{path}: {why}")]
    NotText { path: String, why: NotText },
    #[error("{store}: {why}")]
    InvalidStore { store: String, why: KeystoreError },
    #[error("{store}: {why}")]
    NoIdentity { store: String, why: IdentityError },
    #[error("{store}: it has no certificate: add the certificate of your CA")]
    EmptyTruststore { store: String },
    #[error("{store}: certificate number {number} is malformed: remove it, or copy it again")]
    MalformedTrustEntry { store: String, number: usize },
    #[error("this host has no CA certificates: install them, or set ssl.truststore.location")]
    NoSystemAuthorities,
    #[error("ssl.enabled.protocols has {name}: choose from TLSv1.2 and TLSv1.3")]
    UnknownVersion { name: String },
    #[error("ssl.cipher.suites contains no valid Java cipher suite name: choose from {}", supported.join(", "))]
    UnknownSuites { supported: Vec<String> },
    /// rustls rejects the combination of versions and cipher suites.
    #[error(transparent)]
    Incompatible(Fault),
}

/// The reasons why a keystore has no usable pair of a private key and a certificate.
#[derive(Debug, Error)]
pub enum IdentityError {
    #[error(
        "it has no private key: add the key, or specify the keystore instead of the truststore"
    )]
    NoKey,
    #[error("its private key has no certificate: add the certificate and its chain")]
    NoCertificate,
    #[error("the certificate for its private key is malformed: copy it again")]
    MalformedCertificate,
    #[error(
        "the private key must belong to the first certificate, and be {KINDS_OF_KEYS}; that certificate is for {subject}, \
         and its key is {key_kind}: specify the matching key, or generate a new key"
    )]
    UnusableKey { subject: String, key_kind: String },
}
