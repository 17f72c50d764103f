//! The user's own certificates. They are tried in a handshake here, so that a mistake does not show as a cluster that never forms.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ringlog_auth::certificates::{self, subject};
use ringlog_security::tls::{build_server_config, expiry, read_own_certificate, shake_hands};

use super::error::InputError;
use super::hosts::Node;
use super::{ClusterError, Identity};
use crate::metadata::config::{ClientCertificates, Keystore, PeerTls, Place, Tls};
use crate::net::settings::read_text;
use crate::sasl::Secret;

/// The names of a host's certificate chain and key, as OpenSSL's users, mkcert or cfssl, cert-manager and Certbot write them.
const NAMES: [[&str; 2]; 5] = [
    ["HOST.crt", "HOST.key"],
    ["HOST.pem", "HOST.key"],
    ["HOST.pem", "HOST-key.pem"],
    ["HOST/tls.crt", "HOST/tls.key"],
    ["HOST/fullchain.pem", "HOST/privkey.pem"],
];

/// Returns the certificate of the CA, and the identity of each node.
pub(super) fn read(
    directory: &Path,
    ca_path: &Path,
    nodes: &[Node],
) -> Result<(String, Vec<Identity>), ClusterError> {
    let ca = read_certificates(ca_path)?;
    let identity = |node: &Node| {
        let [chain_path, key_path] = find(directory, &node.host)?;
        let (chain, key) = (read_certificates(&chain_path)?, read_pem(&key_path)?);
        if key.contains("ENCRYPTED") {
            return Err(InputError::EncryptedKey.at(&key_path));
        }
        let subject = verify(&node.host, [&key_path, &chain_path], ca_path);
        let subject = subject.map_err(|why| why.at(&chain_path))?;
        Ok(Identity {
            key,
            chain,
            subject,
        })
    };
    let identities = nodes.iter().map(identity);
    Ok((ca, identities.collect::<Result<_, ClusterError>>()?))
}

/// Reads a PEM file in any text encoding.
pub(super) fn read_pem(path: &Path) -> Result<String, ClusterError> {
    let read = read_text(path).map_err(|why| ClusterError::Unreadable {
        path: path.to_owned(),
        why,
    })?;
    Ok(read.text)
}

/// Returns only the certificates of a file, so that a private key beside them never reaches a public file.
fn read_certificates(path: &Path) -> Result<String, ClusterError> {
    let all = certificates::read_trusted(read_pem(path)?.as_bytes(), "");
    let all = all.map_err(|why| InputError::InvalidPem(why).at(path))?;
    if all.is_empty() {
        return Err(InputError::NoCertificate.at(path));
    }
    let blocks = Vec::from_iter(all.into_iter().map(|der| pem::Pem::new("CERTIFICATE", der)));
    let config = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
    Ok(pem::encode_many_config(&blocks, config))
}

fn find(directory: &Path, host: &str) -> Result<[PathBuf; 2], ClusterError> {
    let paths = |names: &[&str; 2]| names.map(|it| directory.join(it.replace("HOST", host)));
    let mut candidates = NAMES.iter().map(paths);
    let found = candidates.find(|pair| pair.iter().all(|it| it.exists()));
    found.ok_or_else(|| InputError::MissingFiles { host: host.into() }.at(directory))
}

/// Connects the node to itself with mTLS, and returns its subject.
fn verify(host: &str, key_and_chain: [&Path; 2], ca: &Path) -> Result<String, InputError> {
    let store = |place| Keystore {
        place,
        password: Secret::default(),
        key_password: None,
    };
    let [key, chain] = key_and_chain.map(Place::reference);
    let identity = store(Place::Text(Secret(format!("{key}\n{chain}"))));
    let authorities = store(Place::File(ca.display().to_string()));
    let own = read_own_certificate(&identity).map_err(InputError::InvalidIdentity)?;
    let client = PeerTls {
        identity: Some(identity.clone()),
        authorities: authorities.clone(),
        ..PeerTls::of_system()
    };
    let connect = |client_certificates| {
        let server = build_server_config(&Tls {
            identity: identity.clone(),
            authorities: Some(authorities.clone()),
            client_certificates,
            rules: String::new(),
            versions: Vec::new(),
            suites: Vec::new(),
            allows_kernel: false,
        });
        shake_hands(&client, host, Arc::new(server.map_err(io::Error::other)?))
    };
    connect(ClientCertificates::Ignored).map_err(|why| InputError::RejectedAsServer {
        host: host.into(),
        why,
    })?;
    connect(ClientCertificates::Required).map_err(InputError::RejectedAsClient)?;
    // Handshakes ignore the dates of a trusted root, as Java does. But clients with OpenSSL check them.
    let times = expiry(&identity, Some(&authorities)).map_err(InputError::InvalidIdentity)?;
    if times.has_issuer_expired() {
        return Err(InputError::ExpiredCa {
            path: ca.to_owned(),
        });
    }
    let subject = subject(&own).filter(|it| !it.is_empty() && !it.contains(';'));
    subject.ok_or(InputError::InvalidSubject)
}
