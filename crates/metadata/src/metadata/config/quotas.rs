//! The windows of client quotas.

use super::broker::BrokerConfig;
use crate::quota::{Quota, Rate};

impl BrokerConfig {
    /// The rate of a quota's bucket. Kafka averages over all windows but the current one, so a client can save up as much. A new
    /// client begins with one window: Kafka lets it use all at once, and then hardly anything until the windows have passed.
    #[doc(hidden)]
    pub fn quota_rate(&self, quota: Quota, limit: f64) -> Rate {
        let window = f64::from(self.quota_window_size_seconds);
        let saved = window * f64::from((self.quota_window_num - 1).max(1));
        let controller = f64::from(self.controller_quota_window_num)
            * f64::from(self.controller_quota_window_size_seconds);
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
}
