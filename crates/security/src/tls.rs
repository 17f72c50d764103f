//! Turns the settings `ssl.*` into those of rustls, for listeners and for connections to other nodes. This reads files.
//!
//! | to see | look at |
//! | --- | --- |
//! | where keystores and truststores are | [`stores`] |
//! | which key a handshake uses | [`identities`] |
//! | whom a truststore lets in, and what a refusal says | [`trust`], [`refusal`] |
//! | when the certificates expire | [`expiry`](mod@expiry) |
//! | the certificates that a running node uses | [`in_use`], [`node`] |
//! | which changes of them it rejects | [`renewal`], [`lockout`], [`peers`] |
//! | what connections to other clusters use during a renewal | [`fallback`] |
//! | versions, cipher suites and signatures | [`offer`], [`secp521r1`] |

mod compat;
mod error;
mod expiry;
mod fallback;
mod identities;
pub mod in_use;
mod lockout;
mod node;
mod offer;
mod peers;
mod refusal;
mod renewal;
mod secp521r1;
mod stores;
mod trust;

use std::io;
use std::sync::Arc;

use rustls::pki_types::ServerName;
use rustls::server::NoServerSessionStorage;
use rustls::{ClientConfig, ClientConnection, Connection, ServerConfig, ServerConnection};

use crate::io::kernel_tls;
use crate::io::tls::faults::Fault;
use crate::metadata::config::{ClientCertificates, Keystore, PeerTls, Tls};
pub use compat::{client_config, own_certificate, server_config};
#[doc(hidden)]
pub use error::{IdentityError, Lockout, NodeTlsError, RenewalError, TlsConfigError};
#[doc(hidden)]
pub use expiry::{Expiry, expiry};
use identities::Identities;
use offer::Offer;
use stores::Stores;
use trust::{Clients, Servers, Trust};

#[doc(hidden)]
pub fn build_server_config(settings: &Tls) -> Result<ServerConfig, TlsConfigError> {
    server_config_from(&in_use::stores(), settings)
}

fn server_config_from(stores: &Stores, settings: &Tls) -> Result<ServerConfig, TlsConfigError> {
    let identities = Identities::read(stores, &settings.identity)?;
    let offer = Offer::new(&settings.versions, &settings.suites)?;
    let builder = ServerConfig::builder_with_provider(offer.provider.clone());
    let builder = builder.with_protocol_versions(&offer.versions);
    let builder = builder.map_err(|why| TlsConfigError::Incompatible(Fault(why)))?;
    let builder = match verifying(settings) {
        None => builder.with_no_client_auth(),
        Some(store) => {
            stores::check_chosen(store)?;
            builder.with_client_cert_verifier(Arc::new(Clients {
                trust: Trust::new(stores.trusted(store)?)?,
                is_required: settings.client_certificates == ClientCertificates::Required,
            }))
        }
    };
    let mut config = builder.with_cert_resolver(Arc::new(identities.of_server(offer.provider)));
    // Clients stay connected, so a short second handshake is not worth a table that all cores share.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    config.enable_secret_extraction = settings.allows_kernel && kernel_tls::is_usable();
    Ok(config)
}

/// The truststore of a listener, if it asks for certificates.
fn verifying(settings: &Tls) -> Option<&Keystore> {
    let is_wanted = settings.client_certificates != ClientCertificates::Ignored;
    settings.authorities.as_ref().filter(|_| is_wanted)
}

/// The points in which a listener does something else than its settings seem to say.
fn listener_warnings(settings: &Tls) -> Vec<String> {
    let offer = Offer::new(&settings.versions, &settings.suites);
    offer.map(|it| it.warnings).unwrap_or_default()
}

/// The same for connections to other nodes.
fn peer_warnings(settings: &PeerTls) -> Vec<String> {
    let offer = Offer::new(&settings.versions, &settings.suites);
    offer.map(|it| it.warnings).unwrap_or_default()
}

/// A session with another node. It uses the node's stores as they are [in use](in_use), and reads any other files. While those are
/// unusable, it has the last ones that worked.
pub fn client_session(settings: &PeerTls, host: &str) -> io::Result<ClientConnection> {
    let config =
        load_client_config(settings).or_else(|why| fallback::recall(settings, &why).ok_or(why));
    start_session(config.map_err(io::Error::other)?, host)
}

/// Reads the files, and keeps the result for [`client_session`].
#[doc(hidden)]
pub fn load_client_config(settings: &PeerTls) -> Result<ClientConfig, TlsConfigError> {
    let config = build_client_config(settings)?;
    fallback::remember(settings, config.clone());
    Ok(config)
}

fn start_session(config: ClientConfig, host: &str) -> io::Result<ClientConnection> {
    Ok(ClientConnection::new(Arc::new(config), server_name(host)?).map_err(Fault)?)
}

/// The name that the server's certificate must have.
#[doc(hidden)]
pub fn server_name(host: &str) -> io::Result<ServerName<'static>> {
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
    name.map_err(|_| {
        io::Error::other(format!(
            "TLS needs a host name or an IP address, not {host}"
        ))
    })
}

#[doc(hidden)]
pub fn build_client_config(settings: &PeerTls) -> Result<ClientConfig, TlsConfigError> {
    client_config_from(&in_use::stores(), settings)
}

fn client_config_from(stores: &Stores, settings: &PeerTls) -> Result<ClientConfig, TlsConfigError> {
    let offer = Offer::new(&settings.versions, &settings.suites)?;
    let builder = ClientConfig::builder_with_provider(offer.provider);
    let builder = builder.with_protocol_versions(&offer.versions);
    let builder = builder.map_err(|why| TlsConfigError::Incompatible(Fault(why)))?;
    let own = settings
        .own
        .as_ref()
        .map(|it| stores.certificates(it))
        .transpose()?;
    let own = own.unwrap_or_default();
    let mut trusted = stores.trusted(&settings.authorities)?;
    // A connection without a keystore may have no `ssl.*` settings at all, such as one to an object store.
    trusted.needs_setting &= settings.identity.is_some();
    trusted.entries.extend(own.iter().cloned());
    if trusted.entries.is_empty() {
        return Err(TlsConfigError::NoSystemAuthorities);
    }
    let verifier = Arc::new(Servers {
        trust: Trust::new(trusted)?,
        own: own.into_iter().next(),
        checks_host: settings.checks_host,
    });
    let builder = builder
        .dangerous()
        .with_custom_certificate_verifier(verifier);
    Ok(match &settings.identity {
        Some(store) => {
            builder.with_client_cert_resolver(Arc::new(Identities::read(stores, store)?))
        }
        None => builder.with_no_client_auth(),
    })
}

/// Tries in memory whether a node with these settings could connect to a listener on this host.
pub fn shake_hands(client: &PeerTls, host: &str, server: Arc<ServerConfig>) -> io::Result<()> {
    let config = build_client_config(client).map_err(io::Error::other)?;
    exchange(start_session(config, host)?, server)
}

/// Passes the messages of a handshake back and forth.
fn exchange(client: ClientConnection, server: Arc<ServerConfig>) -> io::Result<()> {
    let mut from = Connection::from(client);
    let mut to = Connection::from(ServerConnection::new(server).map_err(Fault)?);
    while from.wants_write() || to.wants_write() {
        let mut bytes = Vec::new();
        while from.wants_write() {
            from.write_tls(&mut bytes)?;
        }
        let mut rest = &bytes[..];
        while !rest.is_empty() && to.read_tls(&mut rest)? > 0 {
            to.process_new_packets().map_err(Fault)?;
        }
        std::mem::swap(&mut from, &mut to);
    }
    Ok(())
}

/// The certificate that belongs to the first usable key of a keystore.
#[doc(hidden)]
pub fn read_own_certificate(store: &Keystore) -> Result<Vec<u8>, TlsConfigError> {
    Ok(Identities::read(&in_use::stores(), store)?.first_certificate())
}

#[cfg(test)]
mod tests;
