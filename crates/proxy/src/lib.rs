//! The HTTP proxy: Confluent's REST interface v2, and the produce of v3. docs/internals/registry.md has the decisions.
//!
//! | to see | look at |
//! | --- | --- |
//! | the routes | [`routes`] |
//! | how it asks the brokers as its caller | [`clients`] |
//! | keys and values as JSON, in five formats | [`formats`] |
//! | topics, records, consumers | [`topics`], [`produce`], [`consumer`] |
//!
//! It has no rights of its own, and nothing here runs on a shard.
#![forbid(unsafe_code)]

mod clients;
mod codes;
mod consumer;
mod formats;
mod limits;
mod produce;
mod routes;
mod scratch;
mod topics;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use tokio::sync::{Semaphore, watch};

use ringlog_auth::access;
use ringlog_metadata::{metadata, pattern};
use ringlog_registry::{self as registry, fault};
use {ringlog_base as base, ringlog_node as node};
use {ringlog_protocol as protocol, ringlog_schemas as schemas};

use crate::limits::{CONVERSIONS_MAX, DESCRIPTORS_PER_CONSUMER, THREADS};
use crate::metadata::ClusterImage;
use crate::node::services::{Figure, Service, Stopping};
use crate::registry::Registry;
use ringlog_http::rest::pool::Pool;
use ringlog_http::rest::{Budget, Port, Server};

pub struct Proxy {
    server: Arc<Server>,
    budget: Arc<Budget>,
    /// The name and the socket of each listener. It logs in as its callers at the one whose users they are.
    listeners: Vec<(String, SocketAddr)>,
    image: watch::Receiver<Arc<ClusterImage>>,
    /// Formats with a schema need the registry of this node.
    registry: Option<Arc<Registry>>,
    threads: Pool,
    clients: clients::Clients,
    consumers: consumer::Consumers,
    conversions: Semaphore,
    /// Counts the requests with records, so that those without keys take turns among the partitions.
    turn: AtomicUsize,
}

impl Proxy {
    pub fn start(
        port: Port,
        listeners: Vec<(String, SocketAddr)>,
        image: watch::Receiver<Arc<ClusterImage>>,
        registry: Option<Arc<Registry>>,
    ) -> io::Result<Arc<Proxy>> {
        let budget = Budget::new(Budget::share_bytes());
        let server = Server::start_within("proxy", budget.clone())?;
        let connections_max = port.connections_max.min(Budget::connections_max());
        let proxy = Arc::new(Proxy {
            server: server.clone(),
            budget,
            listeners,
            image,
            registry,
            threads: Pool::new("proxy-work", THREADS)?,
            clients: clients::Clients::default(),
            consumers: consumer::Consumers::new(connections_max / DESCRIPTORS_PER_CONSUMER),
            conversions: Semaphore::new(CONVERSIONS_MAX),
            turn: AtomicUsize::new(0),
        });
        server.spawn(Box::pin(proxy.clone().close_idle_clients()));
        server.open(port, proxy.clone()).map(|()| proxy)
    }

    fn image(&self) -> Arc<ClusterImage> {
        self.image.borrow().clone()
    }
}

impl Service for Proxy {
    fn figures(&self) -> Vec<Figure> {
        let consumers = Figure::gauge(
            "ringlog_proxy_consumers".to_owned(),
            "Proxy consumers on this node",
            self.consumers.count(),
        );
        [consumers]
            .into_iter()
            .chain(self.server.figures())
            .collect()
    }

    fn stop(&self) -> Stopping<'_> {
        Box::pin(self.consumers.stop())
    }
}
