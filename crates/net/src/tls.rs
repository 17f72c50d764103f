//! Turns the settings `ssl.*` into those of rustls, for listeners and for connections to other nodes. This reads files.

mod trust;

use std::sync::Arc;
use std::{fs, io};

use rustls::crypto::CryptoProvider;
use rustls::pki_types::{
    CertificateDer, PrivateKeyDer, PrivatePkcs1KeyDer, PrivatePkcs8KeyDer, PrivateSec1KeyDer,
    ServerName,
};
use rustls::server::NoServerSessionStorage;
use rustls::{
    ClientConfig, ClientConnection, Connection, ServerConfig, ServerConnection,
    SupportedProtocolVersion,
};

use crate::certificates::{self, KeyFormat, PrivateKey, Store};
use crate::io::kernel_tls;
use crate::metadata::config::{ClientCertificates, Keystore, PeerTls, Place, Tls};
use trust::{Clients, Servers, Trust};

pub fn server_config(settings: &Tls) -> Result<ServerConfig, String> {
    let (chain, key) = identity(&settings.identity)?;
    let provider = provider(&settings.suites);
    let builder = ServerConfig::builder_with_provider(provider.clone());
    let builder = builder.with_protocol_versions(&versions(&settings.versions)?);
    let builder = builder.map_err(nothing_left)?;
    let is_wanted = settings.client_certificates != ClientCertificates::Ignored;
    let builder = match settings.authorities.as_ref().filter(|_| is_wanted) {
        None => builder.with_no_client_auth(),
        Some(store) => {
            let trust = Trust::new(read_trusted(store)?, &provider)?;
            let is_required = settings.client_certificates == ClientCertificates::Required;
            builder.with_client_cert_verifier(Arc::new(Clients::new(trust, is_required, provider)?))
        }
    };
    let config = builder.with_single_cert(chain, key);
    let mut config = config.map_err(unusable)?;
    // Clients stay connected, so a short second handshake is not worth a table that all cores share.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    config.enable_secret_extraction = settings.allows_kernel && kernel_tls::is_usable();
    Ok(config)
}

/// A session with another node. Such connections are few and last long, so each one reads the newest files.
pub fn client_session(settings: &PeerTls, host: &str) -> io::Result<ClientConnection> {
    let config = client_config(settings).map_err(io::Error::other)?;
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
    let name = name.map_err(io::Error::other)?;
    ClientConnection::new(Arc::new(config), name).map_err(io::Error::other)
}

pub fn client_config(settings: &PeerTls) -> Result<ClientConfig, String> {
    let provider = provider(&settings.suites);
    let builder = ClientConfig::builder_with_provider(provider.clone());
    let builder = builder.with_protocol_versions(&versions(&settings.versions)?);
    let builder = builder.map_err(nothing_left)?;
    let own = settings.own.as_ref().map(read).transpose()?;
    let own = own.map_or_else(Vec::new, |store| store.certificates);
    let trusted = [read_trusted(&settings.authorities)?, own.clone()].concat();
    let verifier = Arc::new(Servers {
        trust: Trust::new(trusted, &provider)?,
        own: own.into_iter().next(),
        checks_host: settings.checks_host,
    });
    let builder = builder
        .dangerous()
        .with_custom_certificate_verifier(verifier);
    let Some(store) = &settings.identity else {
        return Ok(builder.with_no_client_auth());
    };
    let (chain, key) = identity(store)?;
    let config = builder.with_client_auth_cert(chain, key);
    config.map_err(unusable)
}

/// Tries in memory whether a node with these settings could connect to a listener on this host.
pub fn shake_hands(client: &PeerTls, host: &str, server: Arc<ServerConfig>) -> io::Result<()> {
    exchange(client_session(client, host)?, server)
}

/// Passes the messages of a handshake back and forth.
fn exchange(client: ClientConnection, server: Arc<ServerConfig>) -> io::Result<()> {
    let mut from = Connection::from(client);
    let mut to = Connection::from(ServerConnection::new(server).map_err(io::Error::other)?);
    while from.wants_write() || to.wants_write() {
        let mut bytes = Vec::new();
        while from.wants_write() {
            from.write_tls(&mut bytes)?;
        }
        let mut rest = &bytes[..];
        while !rest.is_empty() && to.read_tls(&mut rest)? > 0 {
            to.process_new_packets().map_err(io::Error::other)?;
        }
        std::mem::swap(&mut from, &mut to);
    }
    Ok(())
}

/// The certificate that belongs to the key of a keystore.
pub fn own_certificate(store: &Keystore) -> Result<Vec<u8>, String> {
    let first = read(store)?.certificates.into_iter().next();
    first.ok_or_else(|| "ssl.keystore has no certificate".to_owned())
}

fn read(store: &Keystore) -> Result<Store, String> {
    let key_password = store.key_password.as_ref().map(|it| it.0.as_str());
    open(store, |bytes| {
        certificates::read(bytes, &store.password.0, key_password)
    })
}

fn read_trusted(store: &Keystore) -> Result<Vec<Vec<u8>>, String> {
    open(store, |bytes| {
        certificates::read_trusted(bytes, &store.password.0)
    })
}

fn open<T>(store: &Keystore, read: impl Fn(&[u8]) -> Result<T, String>) -> Result<T, String> {
    match &store.place {
        Place::File(path) => {
            let bytes = fs::read(path).map_err(|why| format!("cannot read {path}: {why}"))?;
            read(&bytes).map_err(|why| format!("{path}: {why}"))
        }
        Place::Text(text) => {
            read(text.0.as_bytes()).map_err(|why| format!("the PEM in the settings: {why}"))
        }
    }
}

fn identity(
    store: &Keystore,
) -> Result<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>), String> {
    let identity = read(store)?;
    let key = identity.key.ok_or("ssl.keystore has no private key")?;
    let chain = identity.certificates.into_iter().map(CertificateDer::from);
    Ok((chain.collect(), private_key(key)))
}

/// Explains why rustls refuses a key or its certificate.
fn unusable(why: rustls::Error) -> String {
    let advice = match why {
        rustls::Error::InvalidCertificate(_) => {
            "the certificate needs X.509 version 3, so sign it with an extension such as subjectAltName"
        }
        _ => {
            "the private key must belong to the first certificate, and be RSA with 2048 to 4096 bits, EC with P-256 or P-384, \
             or Ed25519"
        }
    };
    format!("ssl.keystore: {advice} ({why})")
}

fn nothing_left(why: rustls::Error) -> String {
    format!("no cipher suite of ssl.cipher.suites works with ssl.enabled.protocols: {why}")
}

#[allow(
    deprecated,
    reason = "ring has no post-quantum algorithms, but the alternatives take minutes to build"
)]
fn provider(suites: &[String]) -> Arc<CryptoProvider> {
    let mut provider = rustls::crypto::ring::default_provider();
    provider.cipher_suites.retain(|suite| {
        // Java's names are the registered ones.
        let name = format!("{:?}", suite.suite()).replace("TLS13_", "TLS_");
        suites.is_empty() || suites.contains(&name)
    });
    Arc::new(provider)
}

fn versions(names: &[String]) -> Result<Vec<&'static SupportedProtocolVersion>, String> {
    let version = |name: &String| match name.as_str() {
        "TLSv1.2" => Ok(&rustls::version::TLS12),
        "TLSv1.3" => Ok(&rustls::version::TLS13),
        other => Err(format!(
            "ssl.enabled.protocols has {other}: choose from TLSv1.2 and TLSv1.3"
        )),
    };
    names.iter().map(version).collect()
}

fn private_key(key: PrivateKey) -> PrivateKeyDer<'static> {
    match key.format {
        KeyFormat::Pkcs8 => PrivatePkcs8KeyDer::from(key.der).into(),
        KeyFormat::Pkcs1 => PrivatePkcs1KeyDer::from(key.der).into(),
        KeyFormat::Sec1 => PrivateSec1KeyDer::from(key.der).into(),
    }
}

#[cfg(test)]
mod tests;
