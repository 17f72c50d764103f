//! The certificates of listeners with TLS. While the broker runs, changed files are read again.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use rustls::ServerConfig;

use crate::base::limits::CERTIFICATE_CHECK_MS;
use crate::certificates::Rules;
use crate::control::tls::{client_config, server_config};
use crate::io::blocking;
use crate::metadata::config::{BrokerConfig, Keystore, Place, Tls};
use crate::shard::Shard;
use crate::shard::timer::sleep;

/// The listeners with TLS, by name.
pub type Certificates = BTreeMap<String, Loaded>;

/// The certificates of one listener, ready for use.
#[derive(Clone)]
pub struct Loaded {
    pub config: Arc<ServerConfig>,
    /// The users of client certificates.
    pub rules: Arc<Rules>,
    settings: Tls,
    stamps: Vec<Stamp>,
}

/// Shows whether a file has changed. `None` if it cannot be read.
type Stamp = Option<(SystemTime, u64)>;

/// Loads the certificates of all listeners, and checks those for connections to other nodes.
pub fn load(config: &BrokerConfig) -> Result<Certificates, String> {
    let peers = config.peers();
    for (others, security) in [
        ("brokers", &peers.brokers),
        ("controllers", &peers.controllers),
    ] {
        let checked = security.tls.as_ref().map(client_config).transpose();
        checked.map_err(|why| format!("cannot connect to {others} with TLS: {why}"))?;
    }
    let listeners = config.listeners.iter();
    let with_tls = listeners.filter_map(|listener| {
        let tls = config.security(&listener.name)?.tls.as_ref()?;
        Some((listener.name.clone(), tls))
    });
    let loaded = with_tls.map(|(name, tls)| {
        let loaded = Loaded::new(tls.clone());
        let loaded =
            loaded.map_err(|why| format!("cannot open the listener {name} with TLS: {why}"));
        Ok((name, loaded?))
    });
    loaded.collect()
}

impl Loaded {
    fn new(settings: Tls) -> Result<Loaded, String> {
        // The stamps come first. So a change during the reading is noticed later.
        let stamps = stamps(&settings);
        let rules = Rules::parse(&settings.rules);
        Ok(Loaded {
            config: Arc::new(server_config(&settings)?),
            rules: Arc::new(rules.map_err(|why| format!("ssl.principal.mapping.rules: {why}"))?),
            settings,
            stamps,
        })
    }
}

fn stamps(settings: &Tls) -> Vec<Stamp> {
    let stores = [Some(&settings.identity), settings.authorities.as_ref()];
    let stamp = |store: &Keystore| match &store.place {
        Place::File(path) => {
            let metadata = fs::metadata(path).ok()?;
            Some((metadata.modified().ok()?, metadata.len()))
        }
        Place::Text(_) => None,
    };
    stores.into_iter().flatten().map(stamp).collect()
}

/// Reads changed files again. Connections that are open keep the old certificate.
pub async fn run_reload(shard: Rc<Shard>) {
    let certificates: &RefCell<Certificates> = &shard.clients.certificates;
    if certificates.borrow().is_empty() {
        return;
    }
    loop {
        sleep(Duration::from_millis(CERTIFICATE_CHECK_MS)).await;
        let before = certificates.borrow().clone();
        let Ok(changed) = blocking::run(move || Ok(reload(before))).await else {
            continue;
        };
        for (name, (loaded, outcome)) in changed {
            // Every core reads the files, but one line in the log is enough.
            match outcome {
                _ if shard.id.index() > 0 => {}
                Ok(()) => tracing::info!(
                    listener = name,
                    "new connections get the changed certificate"
                ),
                Err(why) => tracing::warn!(
                    listener = name,
                    "cannot read the changed certificate, so clients still get the old one: {why}"
                ),
            }
            certificates.borrow_mut().insert(name, loaded);
        }
    }
}

/// The listeners whose files have changed. After a failure, the old certificate stays until the next change.
fn reload(before: Certificates) -> BTreeMap<String, (Loaded, Result<(), String>)> {
    let changed = before.into_iter().filter_map(|(name, old)| {
        let stamps = stamps(&old.settings);
        if stamps == old.stamps {
            return None;
        }
        Some((
            name,
            match Loaded::new(old.settings.clone()) {
                Ok(loaded) => (loaded, Ok(())),
                Err(why) => (Loaded { stamps, ..old }, Err(why)),
            },
        ))
    });
    changed.collect()
}
