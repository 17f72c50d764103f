//! Keeps the connections of an HTTP caller for its next request, because authentication is slow.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use ringlog_http::route::ProxyRoute;

use crate::base::lock;
use crate::writer::Writer;
use crate::{ClientError, Cluster};

/// The connections of one caller, and its producer.
pub struct Link {
    route: ProxyRoute,
    pub cluster: Cluster,
    pub writer: Writer,
    /// The age of the link counts from this time, and it is not reused earlier.
    pub since: Instant,
}

impl Link {
    pub fn open(route: ProxyRoute, id: &'static str, limit: Duration) -> Result<Link, ClientError> {
        Ok(Link {
            cluster: Cluster::via_proxy(route.clone(), id, limit)?,
            route,
            writer: Writer::default(),
            since: Instant::now(),
        })
    }
}

/// At most `MAX` links that no request uses. The most recently used link is the last.
#[derive(Default)]
pub struct IdleLinks<const MAX: usize>(Mutex<Vec<Link>>);

impl<const MAX: usize> IdleLinks<MAX> {
    /// A route has the caller's credentials, so no caller gets another's link.
    pub fn take(&self, route: &ProxyRoute) -> Option<Link> {
        let (mut idle, now) = (lock(&self.0), Instant::now());
        let fits = |it: &Link| it.route == *route && it.since <= now;
        let at = idle.iter().rposition(fits)?;
        Some(idle.remove(at))
    }

    /// Closes the link instead if a request has failed on its first connection. The cluster replaces its other connections itself.
    pub fn keep(&self, link: Link) {
        if !link.cluster.is_cut_off() {
            let mut idle = lock(&self.0);
            idle.push(link);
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
