//! The kinds of quotas, and the rates that follow from the settings.

use super::broker::BrokerConfig;

/// The quantity that a quota limits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Quota {
    /// Bytes of Produce requests.
    Produce,
    /// Bytes of Fetch responses.
    Fetch,
    /// The time that cores work for requests (KIP-124).
    RequestTime,
    /// Partitions created and deleted (KIP-599).
    Mutations,
    /// New connections (KIP-612).
    Connections,
}

impl Quota {
    /// All of them.
    pub const ALL: [Quota; 5] = [
        Quota::Produce,
        Quota::Fetch,
        Quota::RequestTime,
        Quota::Mutations,
        Quota::Connections,
    ];

    /// The name in Kafka's tools.
    pub fn name(self) -> &'static str {
        match self {
            Quota::Produce => "producer_byte_rate",
            Quota::Fetch => "consumer_byte_rate",
            Quota::RequestTime => "request_percentage",
            Quota::Mutations => "controller_mutation_rate",
            Quota::Connections => "connection_creation_rate",
        }
    }
}

/// How fast a bucket fills, and how much it holds.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Rate {
    /// Tokens per second: bytes, percent of a core, partitions or connections.
    pub per_second: f64,
    /// The capacity of the bucket, as the time in which it fills.
    pub burst_seconds: f64,
    /// The content of a new bucket, in the same unit.
    pub initial_seconds: f64,
}

/// The ways in which a broker copies partitions. Each has a limit of its own.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Copies {
    ToFollowers,
    FromLeaders,
    BetweenDirectories,
}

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
