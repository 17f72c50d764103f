//! A node's TLS settings, together with the contents of the stores that they name.

use std::sync::Arc;

use rustls::{ClientConfig, ServerConfig};

use super::error::TlsConfigError;
use super::expiry::{self, Expiry};
use super::identities::Identities;
use super::stores::{Content, Stores, is_default};
use super::{client_config_from, server_config_from, verifying};
use crate::access::Principal;
use crate::certificates::{Rules, subject};
use crate::metadata::ClusterImage;
use crate::metadata::config::{BrokerConfig, Keystore, PeerTls, Tls};

#[derive(Clone)]
pub(super) struct NodeTls {
    pub config: Arc<BrokerConfig>,
    pub stores: Stores,
}

/// One listener of a node. It has at least one of the two sides.
pub(super) struct ListenerTls<'a> {
    pub node: &'a NodeTls,
    pub name: String,
    /// `None` if only other nodes have this listener, such as the controller listener for a node that is only a broker.
    pub server: Option<&'a Tls>,
    /// `None` unless the node connects to this listener on other nodes.
    pub client: Option<&'a PeerTls>,
}

/// A listener before and after a change of its stores.
pub(super) struct Change<'a> {
    pub old: ListenerTls<'a>,
    pub new: ListenerTls<'a>,
    pub image: &'a ClusterImage,
}

/// The listeners whose stores differ.
pub(super) fn changes<'a>(
    before: &'a NodeTls,
    after: &'a NodeTls,
    image: &'a ClusterImage,
) -> impl Iterator<Item = Change<'a>> {
    let both = before.listeners().into_iter().zip(after.listeners());
    let changed = both.filter(|(old, new)| old.contents() != new.contents());
    changed.map(move |(old, new)| Change { old, new, image })
}

impl NodeTls {
    /// An unreadable store is left out, because it is an error only for a listener that needs it.
    pub(super) fn read(config: Arc<BrokerConfig>) -> NodeTls {
        let stores = Stores::default();
        let (named, mut stores) = (NodeTls { config, stores }, Stores::default());
        for listener in named.listeners() {
            for store in listener.stores().into_iter().flatten() {
                if let Ok(content) = Content::read(store) {
                    stores.hold(store, content);
                }
            }
        }
        NodeTls { stores, ..named }
    }

    /// Switches to other settings. A store that they name for the first time begins with the content of the store that it replaces.
    /// Its own content then counts as a change, and gets the same checks as a renewed file.
    pub(super) fn with_settings(&self, config: Arc<BrokerConfig>) -> NodeTls {
        let stores = Stores::default();
        let (named, mut stores) = (NodeTls { config, stores }, Stores::default());
        let default = PeerTls::of_system().authorities;
        for (old, new) in self.listeners().iter().zip(named.listeners()) {
            for (old, new) in old.stores().into_iter().zip(new.stores()) {
                let Some(new) = new else { continue };
                if self.stores.holds(new) {
                    stores.hold(new, self.stores.content(new));
                } else if old != Some(new) {
                    stores.hold(new, self.stores.content(old.unwrap_or(&default)));
                }
            }
        }
        NodeTls { stores, ..named }
    }

    pub(super) fn with_contents(&self, changes: &[(Keystore, Content)]) -> NodeTls {
        let mut node = self.clone();
        for (store, content) in changes {
            node.stores.hold(store, content.clone());
        }
        node
    }

    /// The listeners with TLS, sorted by name. No change at run time adds or removes one.
    pub(super) fn listeners(&self) -> Vec<ListenerTls<'_>> {
        let (config, peers) = (&self.config, self.config.peers());
        let of_controllers = config.first_controller_listener();
        let names = config.all_listeners().map(|it| it.name.clone());
        let names = names.chain([config.inter_broker_listener.clone()]);
        let mut names = Vec::from_iter(names.chain(of_controllers.clone()));
        names.sort();
        names.dedup();
        let listener = |name: String| {
            let is_open = config.all_listeners().any(|it| it.name == name);
            let security = config.security(&name).filter(|_| is_open);
            let server = security.and_then(|it| it.tls.as_ref());
            let client = if Some(&name) == of_controllers.as_ref() {
                peers.controllers.tls.as_ref()
            } else {
                let is_of_brokers = name == config.inter_broker_listener;
                peers.brokers.tls.as_ref().filter(|_| is_of_brokers)
            };
            (server.is_some() || client.is_some()).then_some(ListenerTls {
                node: self,
                name,
                server,
                client,
            })
        };
        names.into_iter().filter_map(listener).collect()
    }
}

impl<'a> ListenerTls<'a> {
    pub(super) fn keystore(&self) -> Option<&'a Keystore> {
        let of_client = self.client.and_then(|it| it.identity.as_ref());
        self.server.map(|it| &it.identity).or(of_client)
    }

    /// `None` for the default truststore, which belongs to the host.
    pub(super) fn truststore(&self) -> Option<&'a Keystore> {
        let of_server = self.server.and_then(|it| it.authorities.as_ref());
        let store = of_server.or(self.client.map(|it| &it.authorities));
        store.filter(|it| !is_default(it))
    }

    pub(super) fn stores(&self) -> [Option<&'a Keystore>; 2] {
        [self.keystore(), self.truststore()]
    }

    pub(super) fn contents(&self) -> [Option<Content>; 2] {
        let content = |store: &Keystore| self.node.stores.content(store);
        self.stores().map(|it| it.map(content))
    }

    /// The settings for connections to other nodes, unless this node is alone.
    pub(super) fn to_peers(&self) -> Option<&'a PeerTls> {
        self.client.filter(|_| !self.node.config.is_alone())
    }

    pub(super) fn server_config(&self) -> Result<Option<ServerConfig>, TlsConfigError> {
        let build = |settings| server_config_from(&self.node.stores, settings);
        self.server.map(build).transpose()
    }

    pub(super) fn client_config(&self) -> Result<Option<ClientConfig>, TlsConfigError> {
        let build = |settings| client_config_from(&self.node.stores, settings);
        self.client.map(build).transpose()
    }

    pub(super) fn identities(&self) -> Result<Option<Identities>, TlsConfigError> {
        let read = |store| Identities::read(&self.node.stores, store);
        self.keystore().map(read).transpose()
    }

    /// The principal that this listener would give to the node itself, without SASL. `None` if it would reject the node.
    pub(super) fn own_principal(&self) -> Option<Principal> {
        let settings = self.server?;
        if verifying(settings).is_none() {
            return Some(Principal::anonymous());
        }
        let user = settings
            .rules
            .parse::<Rules>()
            .ok()?
            .user(&self.subject()?)?;
        Some(Principal::user(&user))
    }

    pub(super) fn subject(&self) -> Option<String> {
        subject(&self.identities().ok()??.first_certificate())
    }

    pub(super) fn expiry(&self) -> Result<Option<Expiry>, TlsConfigError> {
        let read = |store| expiry::read(&self.node.stores, store, self.truststore());
        self.keystore().map(read).transpose()
    }
}
