//! Client telemetry (KIP-714): clients push their own metrics to the broker, which shows them to Prometheus.
//!
//! Administrators say with [`Subscriptions`] which clients push which metrics. [`Instances`] decide which requests are
//! accepted, with the rules of Kafka's `ClientMetricsManager`. [`ClientMetrics`] keep what clients have pushed.

#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;
mod instances;
mod otlp;
#[doc(hidden)]
pub mod protobuf;
mod series;
mod subscriptions;

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard};

use crate::base::{TopicId, lock};

pub use instances::{Instances, Push};
pub use series::{ClientMetrics, Family, Pushed, Series};
pub use subscriptions::{Client, Subscription, Subscriptions, Wanted};

/// The id of a client instance. It is a UUID, like a topic's id.
pub type InstanceId = TopicId;

/// The telemetry of the whole broker. A client may send its requests to any core.
#[derive(Debug, Default)]
pub struct Telemetry {
    instances: Mutex<Instances>,
    metrics: Mutex<ClientMetrics>,
    /// The bytes of accepted pushes that are not read yet.
    unread_bytes: AtomicUsize,
    /// The number of pushes, and of single metrics, that were not kept.
    dropped: AtomicU64,
}

impl Telemetry {
    /// The known client instances. Every use is short, so cores may wait for it.
    pub fn instances(&self) -> MutexGuard<'_, Instances> {
        lock(&self.instances)
    }

    /// The metrics that clients have pushed. Some uses are long, so cores may not wait for it.
    pub fn metrics(&self) -> MutexGuard<'_, ClientMetrics> {
        lock(&self.metrics)
    }

    /// The number of pushes, and of single metrics, that were not kept.
    pub fn dropped(&self) -> u64 {
        self.dropped.load(Relaxed)
    }

    fn count_dropped(&self, n: u64) {
        self.dropped.fetch_add(n, Relaxed);
    }
}
