//! Finds the buckets that count the use of clients' quotas.

use std::sync::Arc;

use crate::io::clock::mono_us;
use crate::metadata::config::BrokerConfig;
use crate::quota::{Bucket, Quota, Rate};
use crate::shard::hub::Hub;

impl Hub {
    /// The bucket of a client, if it has this quota.
    pub(crate) fn bucket(&self, quota: Quota, user: &str, client_id: &str) -> Option<Arc<Bucket>> {
        let image = self.image();
        let (key, limit) = image.quotas().of_client(quota, user, client_id)?;
        let rate = rate(quota, limit, &self.config());
        Some(self.partitions.quota_buckets.get(key, rate, mono_us()))
    }
}

/// The rate of a quota's bucket. Kafka averages over all windows but the current one, so a client can save up as much. A new
/// client begins with one window: Kafka lets it use all at once, and then hardly anything until the windows have passed.
pub(crate) fn rate(quota: Quota, limit: f64, config: &BrokerConfig) -> Rate {
    let window = f64::from(config.quota_window_size_seconds);
    let saved = window * f64::from((config.quota_window_num - 1).max(1));
    let controller = f64::from(config.controller_quota_window_num)
        * f64::from(config.controller_quota_window_size_seconds);
    let (burst_seconds, initial_seconds) = match quota {
        Quota::Produce | Quota::Fetch | Quota::RequestTime => (saved, window),
        Quota::Connections => (saved, saved),
        Quota::Mutations => (controller, controller),
    };
    Rate {
        per_second: limit,
        burst_seconds,
        initial_seconds,
    }
}
