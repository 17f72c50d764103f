//! Connections to the brokers with a caller's own login. So its ACLs, quotas and audit events are the brokers' work.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ringlog_client::idle::{IdleClients, PooledClient};
use ringlog_client::{ClientError, Cluster};
use ringlog_http::gate::Caller;
use ringlog_http::rest::Budget;
use ringlog_http::route::{ProxyRoute, Unfit};
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::Proxy;
use crate::base::lock;
use crate::codes::of_client;
use crate::fault::{self, Fault, Result};
use crate::limits::{BROKER_ANSWER_MAX, CLIENT_IDLE_MAX, THREADS, WAITING_BYTES_MAX};

const CLIENT_ID: &str = "ringlog-proxy";

type Work = Box<dyn FnOnce(&Proxy, &Caller, &mut PooledClient) -> Result<String> + Send>;

pub(crate) struct Clients {
    idle: IdleClients<THREADS>,
    /// By principal, the time at which its quota lets it write again.
    throttled: Mutex<HashMap<String, Instant>>,
    /// A permit for each byte of the requests that wait without a client.
    waiting: Semaphore,
}

pub(crate) fn waiting_bytes_max() -> usize {
    WAITING_BYTES_MAX.min(Budget::share_bytes() / 2)
}

impl Default for Clients {
    fn default() -> Clients {
        Clients {
            idle: IdleClients::default(),
            throttled: Mutex::default(),
            waiting: Semaphore::new(waiting_bytes_max()),
        }
    }
}

impl Clients {
    pub(crate) fn waiting_room(&self, bytes: usize) -> Option<SemaphorePermit<'_>> {
        self.waiting.try_acquire_many(bytes.try_into().ok()?).ok()
    }

    /// The broker only mutes the connection. So the proxy holds back the caller's writes, or new connections would evade the quota.
    pub(crate) fn throttle(&self, caller: &Caller, client: &mut PooledClient, time: Duration) {
        if !time.is_zero() {
            let (until, mut all) = (Instant::now() + time, lock(&self.throttled));
            let end = all.entry(caller.principal.to_string()).or_insert(until);
            (*end, client.since) = (until.max(*end), until);
        }
    }

    pub(crate) fn throttled_until(&self, caller: &Caller) -> Option<Instant> {
        let end = lock(&self.throttled)
            .get(&caller.principal.to_string())
            .copied();
        end.filter(|it| *it > Instant::now())
    }

    /// Keeps a client for the next request of its caller.
    pub(crate) fn keep(&self, mut client: PooledClient) {
        client.since = client.since.max(Instant::now());
        self.idle.keep(client);
    }
}

pub(crate) fn connect(route: &ProxyRoute) -> Result<Cluster, ClientError> {
    Cluster::via_proxy(route.clone(), CLIENT_ID, BROKER_ANSWER_MAX)
}

impl Proxy {
    pub(crate) fn route(&self, caller: &Caller) -> Result<ProxyRoute> {
        let mut listeners = self.listeners.iter();
        let own = listeners.find(|it| Some(it.0.as_str()) == caller.listener());
        let (listener, address) =
            own.ok_or_else(|| Fault::new(fault::FORBIDDEN, "The proxy has no listener"))?;
        let route = ProxyRoute::of(caller, listener, *address);
        route.map_err(|unfit| {
            let why = match unfit {
                Unfit::Certificate => "The proxy serves callers with client certificates only if ringlog.proxy.principals names the principals of the brokers' own certificates".to_owned(),
                Unfit::Hosts(_) => unfit.explain("proxy", "ringlog.proxy.listener.name", "Use a Kafka client."),
            };
            Fault::new(fault::FORBIDDEN, why)
        })
    }

    /// Does blocking work with the caller's client.
    pub(crate) async fn ask(self: &Arc<Self>, caller: Caller, work: Work) -> Result<String> {
        let (route, proxy) = (self.route(&caller)?, self.clone());
        let job = move || {
            let mut client = proxy.client(route).map_err(of_client)?;
            let done = work(&proxy, &caller, &mut client);
            if done.as_ref().err().is_none_or(|it| it.status() < 500) {
                proxy.clients.keep(client);
            }
            done
        };
        self.threads.run(job).await
    }

    pub(crate) fn client(&self, route: ProxyRoute) -> Result<PooledClient, ClientError> {
        // The broker may have closed it, and other brokers may have come.
        if let Some(mut client) = self.clients.idle.take(&route)
            && client.cluster.renew(BROKER_ANSWER_MAX).is_ok()
        {
            return Ok(client);
        }
        PooledClient::open(route, CLIENT_ID, BROKER_ANSWER_MAX)
    }

    pub(crate) async fn close_idle_clients(self: Arc<Self>) {
        loop {
            tokio::time::sleep(CLIENT_IDLE_MAX / 2).await;
            self.clients.idle.expire(CLIENT_IDLE_MAX);
            lock(&self.clients.throttled).retain(|_, end| *end > Instant::now());
        }
    }
}
