//! The settings of a broker in a cluster.

use std::time::Duration;

use super::broker::BrokerConfig;
use super::error::BrokerSettingsError;
use super::listener::Listener;
use super::security::SecurityProtocol;
use crate::limits::{FOLLOWER_FETCH_BYTES_MAX, FOLLOWER_WAIT_MS_MAX, HEARTBEAT_MS_IN_CHANGE};

/// The limits in the fetch of a follower.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchLimits {
    pub bytes_max: i32,
    pub partition_bytes_max: i32,
    pub wait_ms_max: i32,
}

/// A usual set of rules for Prometheus's JMX exporter.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[doc(hidden)]
pub enum JmxNaming {
    Strimzi,
    Confluent,
}

impl BrokerConfig {
    /// The time between two heartbeats to the controller.
    pub fn heartbeat_interval(&self) -> Duration {
        let ms = self.within("broker.heartbeat.interval.ms", i32::MAX);
        Duration::from_millis(HEARTBEAT_MS_IN_CHANGE.max(ms as u64))
    }

    /// The rules by which the metrics page also names its figures.
    #[doc(hidden)]
    pub fn jmx_naming(&self) -> Option<JmxNaming> {
        match self.values.text("ringlog.metrics.names").as_deref() {
            Some("strimzi") => Some(JmxNaming::Strimzi),
            Some("confluent") => Some(JmxNaming::Confluent),
            _ => None,
        }
    }

    /// True unless the settings choose the time between heartbeats. Ringlog's controllers then get them often.
    #[doc(hidden)]
    pub fn beats_quickly(&self) -> bool {
        !self.is_given("broker.heartbeat.interval.ms")
    }

    /// How long a request to a coordinator waits for other replicas. A single node waits only for its disk.
    pub fn commit_timeout_ms(&self) -> Option<u64> {
        (!self.is_alone()).then(|| self.within("offsets.commit.timeout.ms", i32::MAX) as u64)
    }

    /// The time between two writes of high watermarks that have moved. A single node commits all its records at a start.
    #[doc(hidden)]
    pub fn high_watermark_interval_ms(&self) -> Option<i64> {
        let name = "replica.high.watermark.checkpoint.interval.ms";
        (!self.is_alone()).then(|| self.within(name, i32::MAX).into())
    }

    pub fn follower_limits(&self) -> FetchLimits {
        FetchLimits {
            bytes_max: self.within("replica.fetch.response.max.bytes", FOLLOWER_FETCH_BYTES_MAX),
            partition_bytes_max: self.within("replica.fetch.max.bytes", FOLLOWER_FETCH_BYTES_MAX),
            wait_ms_max: self.within("replica.fetch.wait.max.ms", FOLLOWER_WAIT_MS_MAX),
        }
    }

    /// The value of a setting, but from 1 to `max`.
    fn within(&self, name: &str, max: i32) -> i32 {
        self.number(name)
            .map_or(max, |it| it.clamp(1, max.into()) as i32)
    }

    /// The protocol of the controllers' listener if the map lacks it. As in Kafka, only a node without that setting, and without a
    /// protected listener, has one: a forgotten entry must not turn a protection off.
    pub(super) fn unmapped_protocol(&self) -> Option<SecurityProtocol> {
        let own = self.listeners.iter().map(|it| &it.name);
        let names = own.chain(self.values.items("controller.listener.names"));
        let mut protocols =
            names.filter_map(|it| SecurityProtocol::by_name(&it.to_ascii_uppercase()));
        let is_plain = protocols.all(|it| it == SecurityProtocol::Plaintext);
        (is_plain && !self.is_given("listener.security.protocol.map"))
            .then_some(SecurityProtocol::Plaintext)
    }

    /// All listeners, each with the protocol that it has if the map lacks it.
    pub(super) fn with_unmapped(
        &self,
    ) -> impl Iterator<Item = (&Listener, Option<SecurityProtocol>)> {
        let unmapped = |it| {
            self.unmapped_protocol()
                .filter(|_| !self.listeners.contains(it))
        };
        self.all_listeners().map(move |it| (it, unmapped(it)))
    }

    /// The names of the listeners at which this node calls brokers and controllers. A mere controller calls no broker.
    pub(super) fn peer_listeners(&self) -> [Option<&str>; 2] {
        let own = self.voter().map(|it| &it.listeners[0]);
        let brokers = (!self.listeners.is_empty()).then_some(&*self.inter_broker_listener);
        [
            brokers,
            Some(&own.unwrap_or(&self.controller_listener).name),
        ]
    }

    /// Checks that the settings of a single node name no other one as its controller.
    fn check_only_controller(&self) -> Result<(), BrokerSettingsError> {
        match self.controllers[..] {
            [other] if other != self.node_id => Err(BrokerSettingsError::OtherController {
                controller: other,
                node: self.node_id,
            }),
            _ => Ok(()),
        }
    }

    /// Finds bootstrap addresses that the only static voter ignores, as in Kafka. Returns the index of the setting, and a warning.
    pub(super) fn other_controller(&self, pairs: &[(&str, &str)]) -> Option<(usize, String)> {
        const NAME: &str = "controller.quorum.bootstrap.servers";
        let pair = pairs.iter().rposition(|(name, _)| *name == NAME)?;
        let why = format!(
            "{NAME} lists several controllers, but controller.quorum.voters makes this node a single-node cluster: \
             remove controller.quorum.voters so that other controllers can join"
        );
        (self.is_alone() && self.bootstrap_controllers.len() > 1).then_some((pair, why))
    }

    /// Checks what a broker needs that joins a cluster.
    pub(super) fn check_cluster(&self) -> Result<(), BrokerSettingsError> {
        if self.is_alone() {
            return self.check_only_controller();
        }
        if let Some(wrong) = self
            .bootstrap_controllers
            .iter()
            .find(|it| it.contains('@') && self.controllers.is_empty())
        {
            return Err(BrokerSettingsError::IdInBootstrapServer {
                server: wrong.clone(),
            });
        }
        if self.voter().is_some_and(|it| !it.is_broker) {
            return Ok(());
        }
        if self.bootstrap_controllers.is_empty() && !self.is_controller() {
            return Err(BrokerSettingsError::NoControllers);
        }
        if self.controllers.contains(&self.node_id) && !self.is_controller() {
            return Err(BrokerSettingsError::IdOfController(self.node_id));
        }
        let name = &self.inter_broker_listener;
        if self.listeners.iter().all(|it| it.name != *name) {
            return Err(BrokerSettingsError::NoInterBrokerListener { name: name.clone() });
        }
        if self.advertise_per_core {
            return Err(BrokerSettingsError::PerCoreInCluster);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_single_node_must_be_its_own_controller() {
        let parse = |voters| BrokerConfig::parse(&[("controller.quorum.voters", voters)]);
        assert!(parse("1@a:9093").is_ok());
        assert!(parse("7@a:9093").unwrap_err()[0].message.contains("node 7"));
    }

    #[test]
    fn the_only_voter_ignores_other_addresses() {
        let voter = ("controller.quorum.voters", "1@a:9093");
        let servers = ("controller.quorum.bootstrap.servers", "a:9093,b:9093");
        assert!(BrokerConfig::parse(&[voter, servers]).is_ok());
    }

    #[test]
    fn a_bootstrap_address_may_be_that_of_another_node() {
        for (roles, address, is_uncertain) in [
            ("broker,controller", "localhost:9093", false),
            ("broker,controller", "kafka-2:9093", false),
            ("broker,controller", "", false),
            ("broker,controller", "kafka-1:9093", true),
            ("broker,controller", "localhost:19093", true),
            ("broker", "kafka-1:9093", false),
        ] {
            let (config, _) = BrokerConfig::parse(&[
                ("controller.quorum.bootstrap.servers", address),
                ("process.roles", roles),
                ("controller.listener.names", "CONTROLLER"),
                ("advertised.listeners", "PLAINTEXT://kafka-2:9092"),
            ])
            .unwrap();
            let found = config.uncertain_controller().is_some();
            assert_eq!(found, is_uncertain, "{roles} {address}");
        }
    }

    #[test]
    fn a_broker_with_the_id_of_a_controller_is_refused() {
        let parse = |id| {
            BrokerConfig::parse(&[
                ("process.roles", "broker"),
                ("node.id", id),
                ("controller.quorum.voters", "7@localhost:9093"),
                ("controller.listener.names", "CONTROLLER"),
            ])
        };
        assert!(parse("1").is_ok());
        let problems = parse("7").unwrap_err();
        assert!(problems[0].message.contains("choose another node.id"));
    }

    #[test]
    fn followers_and_heartbeats_follow_their_settings_within_bounds() {
        let (config, warnings) = BrokerConfig::parse(&[
            ("broker.heartbeat.interval.ms", "500"),
            ("replica.fetch.max.bytes", "5000000"),
            ("replica.fetch.response.max.bytes", "2000000000"),
            ("replica.fetch.wait.max.ms", "0"),
        ])
        .unwrap();
        assert_eq!(warnings, []);
        assert_eq!(config.heartbeat_interval(), Duration::from_millis(500));
        let expected = FetchLimits {
            bytes_max: FOLLOWER_FETCH_BYTES_MAX,
            partition_bytes_max: 5_000_000,
            wait_ms_max: 1,
        };
        assert_eq!(config.follower_limits(), expected);
    }
}
