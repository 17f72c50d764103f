//! The user's own certificates. They are tried in a handshake here, so that a mistake does not show as a cluster that never forms.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use ringlog_auth::certificates::{self, subject};
use ringlog_security::tls::{own_certificate, server_config, shake_hands};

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
            let why = "the key is encrypted, but no node stores a password: decrypt it with `openssl pkey`";
            return Err(ClusterError::Unusable {
                path: key_path,
                why: why.to_owned(),
            });
        }
        let subject = verify(&node.host, [&key_path, &chain_path], ca_path);
        let subject = subject.map_err(|why| ClusterError::Unusable {
            path: chain_path,
            why,
        })?;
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
    let unusable = |why: String| ClusterError::Unusable {
        path: path.to_owned(),
        why,
    };
    let all = certificates::read_trusted(read_pem(path)?.as_bytes(), "").map_err(unusable)?;
    if all.is_empty() {
        return Err(unusable("it contains no certificate".to_owned()));
    }
    let blocks = Vec::from_iter(all.into_iter().map(|der| pem::Pem::new("CERTIFICATE", der)));
    let config = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
    Ok(pem::encode_many_config(&blocks, config))
}

fn find(directory: &Path, host: &str) -> Result<[PathBuf; 2], ClusterError> {
    let paths = |names: &[&str; 2]| names.map(|it| directory.join(it.replace("HOST", host)));
    let mut candidates = NAMES.iter().map(paths);
    let found = candidates.find(|pair| pair.iter().all(|it| it.exists()));
    found.ok_or_else(|| ClusterError::Unusable {
        path: directory.to_owned(),
        why: format!("it needs the files {host}.crt and {host}.key"),
    })
}

/// Connects the node to itself with mTLS, and returns its subject.
fn verify(host: &str, key_and_chain: [&Path; 2], ca: &Path) -> Result<String, String> {
    let store = |place| Keystore {
        place,
        password: Secret::default(),
        key_password: None,
    };
    let [key, chain] = key_and_chain.map(Place::reference);
    let identity = store(Place::Text(Secret(format!("{key}\n{chain}"))));
    let authorities = store(Place::File(ca.display().to_string()));
    let own = own_certificate(&identity)?;
    let client = PeerTls {
        identity: Some(identity.clone()),
        authorities: authorities.clone(),
        ..PeerTls::of_system()
    };
    let connect = |client_certificates| {
        let server = server_config(&Tls {
            identity: identity.clone(),
            authorities: Some(authorities.clone()),
            client_certificates,
            rules: String::new(),
            versions: Vec::new(),
            suites: Vec::new(),
            allows_kernel: false,
        })?;
        shake_hands(&client, host, Arc::new(server)).map_err(|why| why.to_string())
    };
    connect(ClientCertificates::Ignored)
        .map_err(|why| format!("a client of {host} would reject it: {why}"))?;
    connect(ClientCertificates::Required).map_err(|why| {
        format!(
            "the nodes also use it as a client certificate, and would reject it: {why}. \
             To use it only for clients, see docs/reference/generated-cluster.md"
        )
    })?;
    let subject = subject(&own).filter(|it| !it.is_empty() && !it.contains(';'));
    subject.ok_or_else(|| {
        "super.users must name its subject, which is empty or contains a semicolon: issue it with a common name".to_owned()
    })
}
