//! Starts the threads of cluster links, and the registry, the proxy and Cruise Control's reporter if the settings turn them on.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use ringlog_control::cruise_control;
use ringlog_http::gate::Gate;
use ringlog_http::rest::Port;
use ringlog_proxy::Proxy;
use ringlog_registry::Registry;
use ringlog_registry::limits::{DESCRIPTORS_MAX, DESCRIPTORS_SHARE};
use ringlog_security::audit::Audit;
use tokio::sync::watch;

use super::BootError;
use super::address::Addresses;
use crate::metadata::ClusterImage;
use crate::metadata::config::{BrokerConfig, Listener};
use crate::node::links::LinkBoard;
use crate::node::metrics::ShardMetrics;
use crate::node::services::{Door, Inbox, Service};
use crate::shard::run::ServiceInbox;

const NAMES: [&str; 2] = ["registry", "proxy"];

/// The sockets of the services that are on.
pub(super) struct Bound(Vec<Sockets>);

struct Sockets {
    name: &'static str,
    /// The listener whose protection they have.
    listener: String,
    /// Each with its address, and whether it has TLS.
    all: Vec<(TcpListener, SocketAddr, bool)>,
}

#[derive(Default)]
pub(super) struct Started {
    pub services: Vec<Arc<dyn Service>>,
    /// By shard. Without the registry, only the first shard has an inbox.
    pub inboxes: Vec<ServiceInbox>,
}

/// The open files that the services may use, of the process's limit.
pub(super) fn descriptors(config: &BrokerConfig, nofile: u64) -> u64 {
    let on = NAMES
        .iter()
        .filter(|it| matches!(config.service_port(it), Ok(Some(_))));
    on.count() as u64 * descriptors_of_one(nofile)
}

fn descriptors_of_one(nofile: u64) -> u64 {
    (nofile / DESCRIPTORS_SHARE).min(DESCRIPTORS_MAX)
}

impl Bound {
    pub(super) fn of(config: &BrokerConfig, addresses: &Addresses) -> Result<Bound, BootError> {
        let mut bound = Vec::new();
        for name in NAMES {
            let port = config.service_port(name);
            let Some(port) = port.map_err(|why| BootError::Service(why.to_string()))? else {
                continue;
            };
            let bind = |it: &Listener| {
                let failed = |why| BootError::BindService {
                    name,
                    address: it.address(),
                    why,
                };
                addresses
                    .bind_service(it)
                    .map(|(socket, address)| (socket, address, it.name == "HTTPS"))
                    .map_err(failed)
            };
            let all = port.addresses.iter().map(bind).collect::<Result<_, _>>()?;
            bound.push(Sockets {
                name,
                listener: port.listener,
                all,
            });
        }
        Ok(Bound(bound))
    }

    /// Their part of the ready line.
    pub(super) fn addresses(&self) -> String {
        let of_one = |it: &Sockets| {
            format!(
                " {}={}",
                it.name,
                Vec::from_iter(it.all.iter().map(|it| it.1.to_string())).join(",")
            )
        };
        self.0.iter().map(of_one).collect()
    }

    /// `listeners` has the name and the socket of each of the broker's listeners.
    pub(super) fn start(
        self,
        image: &watch::Receiver<Arc<ClusterImage>>,
        audit: &Option<Arc<Audit>>,
        listeners: &[(String, SocketAddr)],
        (shards, nofile): (usize, u64),
    ) -> Result<Started, BootError> {
        let (mut started, mut registry) = (Started::default(), None);
        let settings = image.borrow().settings().clone();
        for sockets in self.0 {
            sockets.announce(&settings);
            let Sockets {
                name,
                listener,
                all,
            } = sockets;
            let failed =
                |why: io::Error| BootError::Service(format!("cannot start the {name}: {why}"));
            let descriptors = descriptors_of_one(nofile) as usize;
            let port = Port {
                sockets: all
                    .into_iter()
                    .map(|(socket, _, has_tls)| (socket, has_tls))
                    .collect(),
                gate: Gate::of_service(name, image.clone(), audit.clone()),
                connections_max: descriptors / 2,
            };
            if name == "registry" {
                let inboxes = (0..shards)
                    .map(|_| Inbox::new().map(Arc::new))
                    .collect::<io::Result<Vec<_>>>()
                    .map_err(failed)?;
                let door = door_to(&inboxes[0], &settings, listeners, &listener);
                let new = Registry::start(port, image.clone(), door, shards).map_err(failed)?;
                started.inboxes = inboxes
                    .into_iter()
                    .map(|inbox| ServiceInbox {
                        inbox,
                        validator: Some(new.validator()),
                    })
                    .collect();
                started.services.push(new.clone());
                registry = Some(new);
            } else {
                started.services.push(
                    Proxy::start(port, listeners.to_vec(), image.clone(), registry.clone())
                        .map_err(failed)?,
                );
            }
        }
        Ok(started)
    }
}

/// The way to the shard with this inbox. Responses name the other brokers by the inter-broker listener, if this node has it.
fn door_to(
    inbox: &Arc<Inbox>,
    settings: &BrokerConfig,
    listeners: &[(String, SocketAddr)],
    other_listener: &str,
) -> Door {
    let mut names = listeners.iter().map(|it| &it.0);
    let of_brokers = names.find(|it| **it == settings.inter_broker_listener);
    Door {
        inbox: inbox.clone(),
        listener: of_brokers.map_or(other_listener, String::as_str).into(),
    }
}

impl Started {
    /// Starts the thread that waits for cluster links. Call this before the shards start, because it may add an inbox.
    pub(super) fn add_links(
        &mut self,
        images: watch::Receiver<Arc<ClusterImage>>,
        board: &Arc<LinkBoard>,
        listeners: &[(String, SocketAddr)],
    ) -> Result<(), BootError> {
        let failed = |why: io::Error| {
            BootError::Service(format!("cannot start the thread of cluster links: {why}"))
        };
        if self.inboxes.is_empty() {
            self.inboxes.push(ServiceInbox {
                inbox: Arc::new(Inbox::new().map_err(failed)?),
                validator: None,
            });
        }
        let settings = images.borrow().settings().clone();
        let first = listeners.first().map_or("", |it| it.0.as_str());
        let door = door_to(&self.inboxes[0].inbox, &settings, listeners, first);
        let links = ringlog_links::start(images, board.clone(), door).map_err(failed)?;
        self.services.push(links);
        Ok(())
    }

    /// Starts Cruise Control's reporter, if the settings name it.
    pub(super) fn add_reporter(
        &mut self,
        images: watch::Receiver<Arc<ClusterImage>>,
        shards: Arc<[ShardMetrics]>,
        listeners: &[(String, SocketAddr)],
    ) -> Result<(), BootError> {
        let reporter = cruise_control::start(images, shards, listeners).map_err(|why| {
            BootError::Service(format!("cannot start Cruise Control's reporter: {why}"))
        })?;
        self.services.extend(reporter);
        Ok(())
    }
}

impl Sockets {
    fn announce(&self, config: &BrokerConfig) {
        let (name, listener) = (self.name, &self.listener);
        let security = config.security(listener);
        let has_logins = security.is_some_and(|it| it.logins.is_some());
        for (_, address, has_tls) in &self.all {
            tracing::info!(
                listener,
                "the {name} is at {}://{address}, with the users of this listener",
                if *has_tls { "https" } else { "http" }
            );
            if has_logins && !has_tls && !address.ip().to_canonical().is_loopback() {
                tracing::warn!(
                    "the {name} at {address} has no TLS, so anyone on the network can read the passwords and tokens that are sent to it: use https in ringlog.{name}.listeners"
                );
            }
        }
    }
}
