//! How the connections of a listener are encrypted: the settings `ssl.*`.

use std::path::Path;

use crate::sasl::Secret;

/// A node describes this name to a client that asks for it, while it rejects a changed keystore or truststore.
pub const REJECTED_CERTIFICATE: &str = "ringlog.rejected.certificate";

/// A broker describes this name in the same way for the nodes that are only controllers, which clients usually cannot reach. The value
/// has a line for each, with its id, a blank and the reason.
pub const REJECTED_BY_CONTROLLERS: &str = "ringlog.rejected.certificate.controllers";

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
    /// PEM in the settings themselves. A line `file:PATH` stands for the current content of that file.
    Text(Secret),
}

const FILE_PREFIX: &str = "file:";

impl Place {
    /// The line that stands for the content of a PEM file.
    #[doc(hidden)]
    pub fn reference(path: &Path) -> String {
        format!("{FILE_PREFIX}{}", path.display())
    }

    /// The file that a line of PEM text stands for.
    #[doc(hidden)]
    pub fn referenced_file(line: &str) -> Option<&str> {
        let path = line.trim().strip_prefix(FILE_PREFIX)?;
        Some(path.strip_prefix("//").unwrap_or(path))
    }

    /// The files from which the store is read.
    #[doc(hidden)]
    pub fn files(&self) -> Vec<&str> {
        match self {
            Place::File(path) => vec![path],
            Place::Text(text) => text.0.lines().filter_map(Place::referenced_file).collect(),
        }
    }
}
