//! The certificates that this process uses on all its ports and for its connections to other nodes.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use rustls::ServerConfig;

use super::error::{NodeTlsError, RenewalError};
use super::expiry::Expiry;
use super::node::{ListenerTls, NodeTls};
use super::renewal::{self, Rejection};
use super::stores::Stores;
use super::{listener_warnings, peer_warnings};
use crate::access::Principal;
use crate::base::lock;
use crate::certificates::Rules;
use crate::metadata::ClusterImage;
use crate::metadata::config::BrokerConfig;

const LOGGER: &str = "ringlog::shard::clients::certificates";

/// `None` unless this process is a node with TLS. It is never locked while a file is read.
static IN_USE: Mutex<Option<Arc<InUse>>> = Mutex::new(None);

#[derive(Clone)]
struct InUse {
    node: NodeTls,
    servers: BTreeMap<String, ServerTls>,
    states: BTreeMap<String, CertificateState>,
}

/// What a listener needs to accept a connection.
#[derive(Clone)]
pub struct ServerTls {
    pub config: Arc<ServerConfig>,
    /// The users of client certificates.
    pub rules: Arc<Rules>,
}

/// The facts about a listener's certificates.
#[derive(Clone, Debug)]
pub struct CertificateState {
    pub expiry: Expiry,
    /// The principal of the node's own certificate on this listener.
    pub principal: Option<Principal>,
    /// The reason why the listener does not use what its files or settings now contain.
    pub rejection: Option<String>,
}

/// Checks that a node could start with these settings.
pub fn check(config: &BrokerConfig) -> Result<(), NodeTlsError> {
    read(Arc::new(config.clone())).map(drop)
}

/// Puts the node's certificates into use. Returns false if the node has no TLS.
pub fn load(config: Arc<BrokerConfig>) -> Result<bool, NodeTlsError> {
    let in_use = read(config)?;
    let has_tls = !in_use.states.is_empty();
    *lock(&IN_USE) = has_tls.then(|| Arc::new(in_use));
    Ok(has_tls)
}

/// `None` if the listener has no TLS.
pub fn server(listener: &str) -> Option<ServerTls> {
    lock(&IN_USE).as_ref()?.servers.get(listener).cloned()
}

/// By listener name. This includes the listeners of other nodes to which this node connects.
pub fn states() -> BTreeMap<String, CertificateState> {
    current().map(|it| it.states.clone()).unwrap_or_default()
}

/// The reason why a listener does not use what its files or settings contain, if one does not.
pub fn rejection() -> Option<String> {
    current()?
        .states
        .values()
        .find_map(|it| it.rejection.clone())
}

/// Checks that the node could change to these settings without locking anyone out. This reads files, and connects to other nodes.
pub fn validate(
    image: &ClusterImage,
    config: BrokerConfig,
    values: &[String],
) -> Result<(), RenewalError> {
    current().map_or(Ok(()), |it| {
        renewal::validate(&it.node, Arc::new(config), image, values)
    })
}

pub(super) fn stores() -> Stores {
    let in_use = current();
    in_use.map(|it| it.node.stores.clone()).unwrap_or_default()
}

fn current() -> Option<Arc<InUse>> {
    lock(&IN_USE).clone()
}

fn read(config: Arc<BrokerConfig>) -> Result<InUse, NodeTlsError> {
    let in_use = InUse::new(NodeTls::read(config.clone()))?;
    // Connections to brokers have the settings of a listener here, which has its own warnings.
    for why in config
        .peers()
        .controllers
        .tls
        .iter()
        .flat_map(peer_warnings)
    {
        tracing::warn!(target: LOGGER, "connections to controllers: {why}");
    }
    for listener in in_use.node.listeners() {
        in_use.warn_of(&listener);
    }
    Ok(in_use)
}

pub fn has_new_settings(image: &ClusterImage) -> bool {
    current().is_some_and(|it| !Arc::ptr_eq(&it.node.config, image.settings()))
}

/// Takes the changes of files and settings that lock nobody out. Connections that are open keep the old certificate. Calls must not
/// overlap. `is_caught_up` is false if the settings may have been stored long ago, so that the current stores are no measure for them.
pub fn renew(image: &ClusterImage, is_caught_up: bool) {
    let Some(old) = current() else { return };
    let (node, rejections) =
        renewal::renew(&old.node, image.settings().clone(), image, is_caught_up);
    let is_same = Arc::ptr_eq(&node.config, &old.node.config) && node.stores == old.node.stores;
    let kept = || InUse {
        node: old.node.with_settings(image.settings().clone()),
        ..InUse::clone(&old)
    };
    let mut new = match is_same {
        true => kept(),
        false => InUse::new(node).unwrap_or_else(|why| {
            tracing::warn!(target: LOGGER, "the changed TLS settings are ignored: {why}");
            kept()
        }),
    };
    new.note(&rejections);
    let new = Arc::new(new);
    *lock(&IN_USE) = Some(new.clone());
    new.log_changes(&old);
}

impl InUse {
    fn new(node: NodeTls) -> Result<InUse, NodeTlsError> {
        let (mut servers, mut states) = (BTreeMap::new(), BTreeMap::new());
        for listener in node.listeners() {
            let name = &listener.name;
            let others = match *name == node.config.inter_broker_listener {
                true => "brokers",
                false => "controllers",
            };
            let outgoing = listener.client_config();
            outgoing.map_err(|why| NodeTlsError::Outgoing { others, why })?;
            let unusable = |why| NodeTlsError::Listener {
                name: name.clone(),
                why,
            };
            let config = listener.server_config().map_err(unusable)?;
            if let Some((config, settings)) = config.zip(listener.server) {
                let rules = settings.rules.parse::<Rules>();
                let rules = rules.map_err(|why| NodeTlsError::MappingRules {
                    name: name.clone(),
                    why,
                })?;
                let (config, rules) = (Arc::new(config), Arc::new(rules));
                servers.insert(name.clone(), ServerTls { config, rules });
            }
            let state = CertificateState {
                expiry: listener.expiry().map_err(unusable)?.unwrap_or_default(),
                principal: listener.own_principal(),
                rejection: None,
            };
            states.insert(name.clone(), state);
        }
        Ok(InUse {
            node,
            servers,
            states,
        })
    }

    fn note(&mut self, rejections: &[Rejection]) {
        for listener in self.node.listeners() {
            let is_own = |it: &&Rejection| listener.stores().contains(&Some(&it.store));
            if let Some(state) = self.states.get_mut(&listener.name) {
                state.rejection = rejections.iter().find(is_own).map(ToString::to_string);
            }
        }
    }

    fn log_changes(&self, old: &InUse) {
        for (before, now) in old.node.listeners().iter().zip(self.node.listeners()) {
            let listener = &*now.name;
            if before.contents() != now.contents() {
                self.warn_of(&now);
                tracing::info!(target: LOGGER, listener, "new connections use the changed TLS files");
            }
            let [logged, rejection] = [old, self].map(|it| &it.states[listener].rejection);
            if let Some(why) = rejection.as_ref().filter(|_| rejection != logged) {
                tracing::warn!(target: LOGGER, listener, "rejected a change of the TLS files, and keeps the old ones: {why}");
            }
        }
    }

    fn warn_of(&self, tls: &ListenerTls<'_>) {
        let (listener, Some(settings)) = (&*tls.name, tls.server) else {
            return;
        };
        if self.states[listener].expiry.has_certificate_expired() {
            tracing::warn!(
                target: LOGGER, listener,
                "the listener's certificate has expired, so clients and other nodes reject it: renew it, or correct the clock"
            );
        }
        for why in listener_warnings(settings) {
            tracing::warn!(target: LOGGER, listener, "{why}");
        }
    }
}
