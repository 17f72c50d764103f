//! Keeps the connections of an HTTP caller for its next request, because authentication is slow.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use ringlog_http::route::ProxyRoute;

use crate::base::lock;
use crate::writer::Writer;
use crate::{ClientError, Cluster};

/// The connections of one caller, and its producer.
pub struct PooledClient {
    route: ProxyRoute,
    pub cluster: Cluster,
    pub writer: Writer,
    /// The age of the client counts from this time, and it is not reused earlier.
    pub since: Instant,
}

impl PooledClient {
    pub fn open(
        route: ProxyRoute,
        id: &'static str,
        limit: Duration,
    ) -> Result<PooledClient, ClientError> {
        Ok(PooledClient {
            cluster: Cluster::via_proxy(route.clone(), id, limit)?,
            route,
            writer: Writer::default(),
            since: Instant::now(),
        })
    }
}

/// At most `MAX` clients that no request uses. The most recently used client is the last.
#[derive(Default)]
pub struct IdleClients<const MAX: usize>(Mutex<Vec<PooledClient>>);

impl<const MAX: usize> IdleClients<MAX> {
    /// A route has the caller's credentials, so no caller gets another's client.
    pub fn take(&self, route: &ProxyRoute) -> Option<PooledClient> {
        let (mut idle, now) = (lock(&self.0), Instant::now());
        let fits = |it: &PooledClient| it.route == *route && it.since <= now;
        let at = idle.iter().rposition(fits)?;
        Some(idle.remove(at))
    }

    /// Closes the client instead if a request has failed on its first connection. The cluster replaces its other connections itself.
    pub fn keep(&self, client: PooledClient) {
        if !client.cluster.is_cut_off() {
            let mut idle = lock(&self.0);
            idle.push(client);
            if idle.len() > MAX {
                idle.remove(0);
            }
        }
    }

    pub fn expire(&self, age_max: Duration) {
        lock(&self.0).retain(|it| it.since.elapsed() < age_max);
    }
}

#[cfg(test)]
mod tests;
