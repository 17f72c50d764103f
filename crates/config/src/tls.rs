//! How the connections of a listener are encrypted: the settings `ssl.*`.

use crate::sasl::Secret;

/// The settings for TLS of one listener.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Tls {
    /// The broker's certificate and its private key.
    pub identity: Keystore,
    /// The truststore that verifies clients.
    pub authorities: Option<Keystore>,
    pub client_certificates: ClientCertificates,
    /// `ssl.principal.mapping.rules`.
    pub rules: String,
    /// The allowed versions, such as `TLSv1.3`.
    pub versions: Vec<String>,
    /// The allowed cipher suites. Empty for all.
    pub suites: Vec<String>,
    /// True if the kernel may encrypt responses.
    pub allows_kernel: bool,
}

/// The settings for TLS of connections to other nodes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PeerTls {
    /// The certificate for nodes that ask for one, and its private key.
    pub identity: Option<Keystore>,
    /// The truststore that verifies other nodes.
    pub authorities: Keystore,
    /// A keystore of this node. Its certificate and the authorities in its chain are trusted, too.
    pub own: Option<Keystore>,
    /// True if a certificate must name its host (`ssl.endpoint.identification.algorithm`).
    pub checks_host: bool,
    pub versions: Vec<String>,
    pub suites: Vec<String>,
}

/// The values of `ssl.client.auth`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ClientCertificates {
    Ignored,
    Requested,
    Required,
}

/// A keystore, and its passwords.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Keystore {
    pub place: Place,
    pub password: Secret,
    /// The password of the private key, if it has one of its own.
    pub key_password: Option<Secret>,
}

/// Where a keystore is.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Place {
    File(String),
    /// PEM in the settings themselves.
    Text(Secret),
}
