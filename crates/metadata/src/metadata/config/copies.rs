//! The limits for copying partitions.

use super::broker::BrokerConfig;
use crate::quota::Copies;

impl BrokerConfig {
    /// The limit for these copies in bytes per second, if one is set.
    pub fn copies_per_second(&self, copies: Copies) -> Option<f64> {
        let name = match copies {
            Copies::ToFollowers => "leader.replication.throttled.rate",
            Copies::FromLeaders => "follower.replication.throttled.rate",
            Copies::BetweenDirectories => "replica.alter.log.dirs.io.max.bytes.per.second",
        };
        let dynamic = self.dynamic();
        let text = dynamic.own.get(name).or_else(|| dynamic.of_all.get(name));
        text?.trim().parse().ok()
    }

    /// How long these copies can save up their limit.
    pub fn copies_burst_seconds(&self, copies: Copies) -> f64 {
        let prefix = match copies {
            Copies::ToFollowers | Copies::FromLeaders => "replication",
            Copies::BetweenDirectories => "alter.log.dirs.replication",
        };
        let number = |name| {
            self.number(&format!("{prefix}.quota.window.{name}"))
                .unwrap_or(1) as f64
        };
        (number("num") - 1.0).max(1.0) * number("size.seconds")
    }
}
