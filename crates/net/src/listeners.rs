//! The certificates of listeners with TLS. While the broker runs, changed files and settings are read again.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};

use ringlog_security::tls::{
    Expiry, TlsConfigError, build_server_config, expiry, listener_warnings, load_client_config,
    peer_warnings, read_own_certificate, shake_hands,
};
use rustls::ServerConfig;
use thiserror::Error;

use crate::base::lock;
use crate::certificates::{MappingRuleError, Rules, alternative_names, subject};
use crate::expiry::{record, record_outgoing};
use crate::io::clock;
use crate::metadata::config::{BrokerConfig, PeerTls, Tls};
use crate::stamps::{Stamp, stamps};
pub use compat::{check_renewal, load};

/// The settings for connections to other nodes and the state of their files, when [`reload_outgoing`] last read them.
static OUTGOING: Mutex<Vec<(PeerTls, Vec<Stamp>)>> = Mutex::new(Vec::new());

/// The listeners with TLS, by name.
pub type Certificates = BTreeMap<String, Loaded>;

/// The certificates of one listener, ready for use.
#[derive(Clone)]
pub struct Loaded {
    pub config: Arc<ServerConfig>,
    /// The users of client certificates.
    pub rules: Arc<Rules>,
    certificate: Arc<[u8]>,
    expiry: Expiry,
    /// The settings of the last attempt to load them.
    settings: Arc<Tls>,
    stamps: Vec<Stamp>,
    /// True if that attempt could not read a file. The cause, such as a lack of file descriptors, may pass while the file stays
    /// the same.
    was_unreadable: bool,
}

/// The reasons why a node cannot start with its TLS settings.
#[doc(hidden)]
#[derive(Debug, Error)]
pub enum NodeTlsError {
    /// `others` is "brokers" or "controllers".
    #[error("cannot connect to {others} with TLS: {why}")]
    Outgoing {
        others: &'static str,
        why: TlsConfigError,
    },
    #[error("cannot open the listener {name} with TLS: {why}")]
    Listener { name: String, why: ListenerTlsError },
}

/// The reasons why one listener cannot use its TLS settings.
#[doc(hidden)]
#[derive(Debug, Error)]
pub enum ListenerTlsError {
    #[error(transparent)]
    Config(#[from] TlsConfigError),
    #[error("ssl.principal.mapping.rules: {0}")]
    MappingRules(MappingRuleError),
}

/// The reasons why a running broker rejects new TLS settings.
#[doc(hidden)]
#[derive(Debug, Error)]
pub enum RenewalError {
    #[error(transparent)]
    Unusable(#[from] ListenerTlsError),
    #[error("the new certificate is for {new_name}, not for {old_name}: see ssl.allow.dn.changes")]
    SubjectChanged { old_name: String, new_name: String },
    #[error(
        "the new certificate does not include all host names of the old certificate: see ssl.allow.san.changes"
    )]
    HostsRemoved,
    #[error(
        "a broker with the new keystore and truststore cannot connect to a broker with the old ones, or vice versa: {0}"
    )]
    Handshake(io::Error),
}

/// Loads the certificates of all listeners, and checks those for connections to other nodes.
#[doc(hidden)]
pub fn load_certificates(config: &BrokerConfig) -> Result<Certificates, NodeTlsError> {
    let peers = config.peers();
    for (others, security) in [
        ("brokers", &peers.brokers),
        ("controllers", &peers.controllers),
    ] {
        let checked = security.tls.as_ref().map(load_client_config).transpose();
        checked.map_err(|why| NodeTlsError::Outgoing { others, why })?;
    }
    // Connections to brokers have the settings of a listener here, which has its own warnings.
    for why in peers.controllers.tls.iter().flat_map(peer_warnings) {
        tracing::warn!(target: "ringlog::shard::clients::certificates", "connections to controllers: {why}");
    }
    record_outgoing(config);
    let listeners = config.all_listeners();
    let with_tls = listeners.filter_map(|listener| {
        let tls = tls_of(config, &listener.name)?;
        Some((listener.name.clone(), tls))
    });
    let loaded = with_tls.map(|(name, tls)| {
        let loaded = Loaded::new(tls.clone()).map_err(|why| NodeTlsError::Listener {
            name: name.clone(),
            why,
        })?;
        warn_of(&name, tls, loaded.expiry);
        record(&name, loaded.expiry);
        Ok((name, loaded))
    });
    loaded.collect()
}

fn warn_of(listener: &str, settings: &Tls, expiry: Expiry) {
    let now_seconds = u64::try_from(clock::now().wall.0 / 1000).unwrap_or_default();
    if expiry.certificate.is_some_and(|it| it < now_seconds) {
        tracing::warn!(
            target: "ringlog::shard::clients::certificates", listener,
            "the listener's certificate has expired, so clients and other nodes reject it: renew it, or correct the clock"
        );
    }
    for why in listener_warnings(settings) {
        tracing::warn!(target: "ringlog::shard::clients::certificates", listener, "{why}");
    }
}

impl Loaded {
    fn new(settings: Tls) -> Result<Loaded, ListenerTlsError> {
        // The stamps come first. So a change during the reading is noticed later.
        let stamps = listener_stamps(&settings);
        let rules = settings.rules.parse::<Rules>();
        Ok(Loaded {
            config: Arc::new(build_server_config(&settings)?),
            rules: Arc::new(rules.map_err(ListenerTlsError::MappingRules)?),
            certificate: read_own_certificate(&settings.identity)?.into(),
            expiry: expiry(&settings.identity, settings.authorities.as_ref())?,
            settings: Arc::new(settings),
            stamps,
            was_unreadable: false,
        })
    }
}

fn listener_stamps(settings: &Tls) -> Vec<Stamp> {
    stamps(settings.authorities.iter().chain([&settings.identity]))
}

/// Loads what has changed. After a failure, the old certificate stays in use. Unreadable files are retried at each call, and invalid
/// files after their next change. Of the threads that load the same files, only one `logs` the result and updates the metrics.
pub fn reload(mut all: Certificates, config: &BrokerConfig, logs: bool) -> Certificates {
    if logs {
        record_outgoing(config);
        reload_outgoing(config);
    }
    for (listener, old) in &mut all {
        let Some(settings) = tls_of(config, listener) else {
            continue;
        };
        let stamps = listener_stamps(settings);
        let is_unchanged = stamps == old.stamps && *settings == *old.settings;
        if is_unchanged && !old.was_unreadable {
            continue;
        }
        (old.stamps, old.settings) = (stamps, Arc::new(settings.clone()));
        let result = Loaded::new(settings.clone()).map(|new| *old = new);
        old.was_unreadable = matches!(
            result,
            Err(ListenerTlsError::Config(TlsConfigError::Unreadable { .. }))
        );
        match result {
            _ if !logs || is_unchanged && old.was_unreadable => {}
            Ok(()) => {
                warn_of(listener, settings, old.expiry);
                record(listener, old.expiry);
                tracing::info!(
                    target: "ringlog::shard::clients::certificates", listener,
                    "new connections get the changed certificate"
                )
            }
            Err(why) => tracing::warn!(
                target: "ringlog::shard::clients::certificates",
                listener,
                "cannot read the changed certificate, so clients still get the old one: {why}"
            ),
        }
    }
    all
}

/// Makes the current files those that connections to other nodes fall back on in the middle of the next renewal. They need
/// not be the files of a listener, so this looks for changes itself.
fn reload_outgoing(config: &BrokerConfig) {
    let peers = config.peers();
    let all = peers.brokers.tls.iter().chain(&peers.controllers.tls);
    let state = Vec::from_iter(all.map(|it| {
        let keystores = it.identity.iter().chain(&it.own);
        (it.clone(), stamps(keystores.chain([&it.authorities])))
    }));
    if std::mem::replace(&mut *lock(&OUTGOING), state.clone()) == state {
        return;
    }
    for (settings, _) in &state {
        // The next connection logs a failure.
        let _ = load_client_config(settings);
    }
}

fn tls_of<'a>(config: &'a BrokerConfig, listener: &str) -> Option<&'a Tls> {
    config.security(listener)?.tls.as_ref()
}

/// Checks that the listeners could change to these settings without locking anyone out, by Kafka's rules. This reads files.
#[doc(hidden)]
pub fn validate_renewal(
    all: &Certificates,
    before: &BrokerConfig,
    after: &BrokerConfig,
) -> Result<(), RenewalError> {
    let (allows_subject, allows_hosts) = after.allowed_renewals();
    let name = |it: &Loaded| subject(&it.certificate).unwrap_or_default();
    for (listener, old) in all {
        let Some(settings) = tls_of(after, listener).filter(|it| **it != *old.settings) else {
            continue;
        };
        let new = Loaded::new(settings.clone())?;
        let (old_name, new_name) = (name(old), name(&new));
        if !allows_subject && !old_name.eq_ignore_ascii_case(&new_name) {
            return Err(RenewalError::SubjectChanged { old_name, new_name });
        }
        let [old_hosts, hosts] = [old, &new].map(|it| alternative_names(&it.certificate));
        if !allows_hosts && !old_hosts.iter().all(|host| hosts.contains(host)) {
            return Err(RenewalError::HostsRemoved);
        }
        // Brokers change one after the other, so old and new ones must accept each other.
        let both_ways = [(before, &new), (after, old)].into_iter();
        for (client, server) in both_ways.filter(|_| *listener == after.inter_broker_listener) {
            let Some(client) = client.peers().brokers.tls.clone() else {
                continue;
            };
            let client = PeerTls {
                checks_host: false,
                ..client
            };
            shake_hands(&client, "localhost", server.config.clone())
                .map_err(RenewalError::Handshake)?;
        }
    }
    Ok(())
}

/// Released functions whose errors are text.
mod compat {
    use super::{Certificates, load_certificates, validate_renewal};
    use crate::metadata::config::BrokerConfig;

    /// Loads the certificates of all listeners, and checks those for connections to other nodes.
    pub fn load(config: &BrokerConfig) -> Result<Certificates, String> {
        load_certificates(config).map_err(|why| why.to_string())
    }

    /// Checks that the listeners could change to these settings without locking anyone out. This reads files.
    pub fn check_renewal(
        all: &Certificates,
        before: &BrokerConfig,
        after: &BrokerConfig,
    ) -> Result<(), String> {
        validate_renewal(all, before, after).map_err(|why| why.to_string())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use ringlog_security::tls::client_session;

    use super::*;

    #[test]
    fn an_unreadable_keystore_is_retried_although_it_has_not_changed() {
        let folder = tempfile::tempdir().unwrap();
        let keystore = folder.path().join("own.pem").display().to_string();
        let install = |name: &str| {
            let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
            fs::copy(format!("{root}/tests/certificates/{name}"), &keystore).unwrap();
        };
        let (config, _) = BrokerConfig::parse(&[
            ("listeners", "SSL://localhost:9092"),
            ("ssl.keystore.location", &keystore),
        ])
        .unwrap();
        let settings = tls_of(&config, "SSL").unwrap();
        install("broker.pem");
        let old = Loaded::new(settings.clone()).unwrap();
        fs::remove_file(&keystore).unwrap();
        let all = Certificates::from([("SSL".to_owned(), old.clone())]);
        let mut all = reload(all, &config, false);
        assert_eq!(all["SSL"].certificate, old.certificate);

        install("client.pem");
        // As if the failed attempt had seen this file, but could not open it.
        all.get_mut("SSL").unwrap().stamps = listener_stamps(settings);
        let all = reload(all, &config, false);
        assert_ne!(all["SSL"].certificate, old.certificate);
    }

    #[test]
    fn the_fallback_follows_a_truststore_that_no_listener_uses() {
        let folder = tempfile::tempdir().unwrap();
        let truststore = folder.path().join("ca.pem").display().to_string();
        let (config, _) = BrokerConfig::parse(&[
            ("process.roles", "broker"),
            ("listeners", "PLAINTEXT://localhost:9092"),
            (
                "listener.security.protocol.map",
                "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL",
            ),
            ("controller.listener.names", "CONTROLLER"),
            ("controller.quorum.voters", "2@localhost:9093"),
            ("ssl.truststore.type", "PEM"),
            ("ssl.truststore.location", &truststore),
        ])
        .unwrap();
        let settings = config.peers().controllers.tls.as_ref().unwrap();
        reload(Certificates::new(), &config, true);
        assert!(client_session(settings, "localhost").is_err());

        let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
        let authority = format!("{root}/tests/certificates/trust/root.pem");
        fs::copy(authority, &truststore).unwrap();
        reload(Certificates::new(), &config, true);
        fs::remove_file(&truststore).unwrap();
        client_session(settings, "localhost").unwrap();
    }
}
