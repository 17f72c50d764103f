//! The errors of TLS settings and of the stores that they name.

use std::io;

use thiserror::Error;

use crate::base::text::NotText;
use crate::certificates::{KeystoreError, MappingRuleError};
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
    #[error(
        "ssl.client.auth needs the CA certificates that verify clients: set ssl.truststore.location or \
         ssl.truststore.certificates"
    )]
    NoClientAuthorities,
    #[error("{store}: certificate number {number} is malformed: remove it, or copy it again")]
    MalformedTrustEntry { store: String, number: usize },
    #[error(
        "this host has no CA certificates: install the package ca-certificates, or set SSL_CERT_FILE"
    )]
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

/// The reasons why a node cannot start with its TLS settings.
#[derive(Debug, Error)]
pub enum NodeTlsError {
    /// `others` is "brokers" or "controllers".
    #[error("cannot connect to {others} with TLS: {why}")]
    Outgoing {
        others: &'static str,
        why: TlsConfigError,
    },
    #[error("cannot open the listener {name} with TLS: {why}")]
    Listener { name: String, why: TlsConfigError },
    #[error("cannot open the listener {name} with TLS: ssl.principal.mapping.rules: {why}")]
    MappingRules { name: String, why: MappingRuleError },
    #[error("cannot start the thread that renews certificates: {0}")]
    Thread(#[from] io::Error),
}

/// The reasons why a running node rejects a changed store.
#[derive(Debug, Error)]
pub enum RenewalError {
    #[error(transparent)]
    Unusable(#[from] TlsConfigError),
    #[error("the new certificate is for {new_name}, not for {old_name}: see ssl.allow.dn.changes")]
    SubjectChanged { old_name: String, new_name: String },
    #[error(
        "the new certificate does not include all host names of the old certificate: see ssl.allow.san.changes"
    )]
    HostsRemoved,
    #[error("on the listener {listener}, {why}")]
    Lockout { listener: String, why: Lockout },
}

/// The ways in which changed stores would lock out the users of a listener.
#[derive(Debug, Error)]
pub enum Lockout {
    #[error("a store is unusable: {0}")]
    Unusable(#[from] TlsConfigError),
    #[error(
        "the new certificate is valid only from {first} to {last}: renew it, or correct the clock"
    )]
    OutOfDate { first: String, last: String },
    #[error(
        "a CA certificate in the node's chain would be expired: use the CA's current certificate"
    )]
    IssuerExpired,
    #[error(
        "the new certificate is not valid for the advertised host {host}: install this node's certificate"
    )]
    OtherHost { host: String },
    #[error(
        "clients may not trust the new certificate, because nothing links its issuer {issuer} to the current CA: add any missing \
         intermediate certificates, or add the new CA to the clients and then to this listener's truststore"
    )]
    OtherIssuer { issuer: String },
    #[error("clients could not connect: {0}")]
    Clients(io::Error),
    #[error(
        "the new truststore has none of the current CAs, so it would reject all clients: add the new CA first, and remove the old \
         CA later"
    )]
    NoClientAuthority,
    #[error("the nodes could not connect to each other: {0}")]
    Nodes(io::Error),
    #[error(
        "the principal of the new subject {subject} would lack ClusterAction: keep the subject, or first give its principal the \
         permissions of a node"
    )]
    Principal { subject: String },
    #[error(
        "this node could no longer connect to {host}:{port}: {why}. To replace a CA, first add it on all nodes, then renew all \
         certificates, and then remove the old CA"
    )]
    Peer {
        host: String,
        port: u16,
        why: io::Error,
    },
}
