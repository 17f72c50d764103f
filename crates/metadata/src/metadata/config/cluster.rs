//! The settings of a broker in a cluster.

use std::time::Duration;

use super::broker::BrokerConfig;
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

impl BrokerConfig {
    /// The time between two heartbeats to the controller.
    pub fn heartbeat_interval(&self) -> Duration {
        let ms = self.within("broker.heartbeat.interval.ms", i32::MAX);
        Duration::from_millis(HEARTBEAT_MS_IN_CHANGE.max(ms as u64))
    }

    /// How long a request to a coordinator waits for other replicas. A single node waits only for its disk.
    pub fn commit_timeout_ms(&self) -> Option<u64> {
        (!self.is_controller()).then(|| self.within("offsets.commit.timeout.ms", i32::MAX) as u64)
    }

    /// The time between two writes of high watermarks that have moved. A single node commits all its records at a start.
    #[doc(hidden)]
    pub fn high_watermark_interval_ms(&self) -> Option<i64> {
        let name = "replica.high.watermark.checkpoint.interval.ms";
        (!self.is_controller()).then(|| self.within(name, i32::MAX).into())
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

    /// Checks that a controller is the only one. Ringlog has no quorum, so each node would lead a cluster of its own.
    fn check_only_controller(&self) -> Result<(), String> {
        const ADVICE: &str =
            "use process.roles=broker with Kafka's controllers, or name only this node";
        let several = |name: &str| {
            Err(format!(
                "{name} names several controllers, but Ringlog can be the controller of one node only: {ADVICE}"
            ))
        };
        match self.controllers[..] {
            [_, _, ..] => several("controller.quorum.voters"),
            [other] if other != self.node_id => Err(format!(
                "node {other} is the cluster's controller in controller.quorum.voters, but this is node {}: {ADVICE}",
                self.node_id
            )),
            // The only voter needs no other addresses, and Kafka ignores them.
            [] if self.bootstrap_controllers.len() > 1 => {
                several("controller.quorum.bootstrap.servers")
            }
            _ => Ok(()),
        }
    }

    /// Finds the address of one controller that seems to be another node's: in Kafka, this node would join that one. It is no
    /// error, because a node can have other names, and Kafka's only controller needs no right address. Returns its index, and a text.
    pub(super) fn other_controller(&self, pairs: &[(&str, &str)]) -> Option<(usize, String)> {
        const NAME: &str = "controller.quorum.bootstrap.servers";
        let pair = pairs.iter().rposition(|(name, _)| *name == NAME)?;
        let address = pairs[pair].1.trim();
        let named = Listener::parse(&format!("CONTROLLER://{address}")).ok()?;
        let of_listeners = pairs.iter().filter(|(name, _)| name.ends_with("listeners"));
        let texts = of_listeners.flat_map(|(_, text)| text.split(','));
        let mut own = texts.filter_map(|text| Listener::parse(text.trim()).ok());
        let is_own_host = ["localhost", "127.0.0.1", "::1"].contains(&named.host.as_str())
            || own.any(|it| it.host.eq_ignore_ascii_case(&named.host));
        let is_own = is_own_host && named.port == self.controller_listener.port;
        (self.is_controller() && !is_own).then(|| {
            let why = format!(
                "{NAME} is {address}, which seems to be another node, but this one is a cluster of its own: to join Kafka's \
                 controllers, use process.roles=broker"
            );
            (pair, why)
        })
    }

    /// Checks what a broker needs that joins a cluster.
    pub(super) fn check_cluster(&self) -> Result<(), String> {
        if self.is_controller() {
            return self.check_only_controller();
        }
        if self.bootstrap_controllers.is_empty() {
            return Err("process.roles=broker needs the addresses of the cluster's controllers: set \
                 controller.quorum.bootstrap.servers, or add the role controller for a cluster of one node"
                .to_owned());
        }
        if self.controllers.contains(&self.node_id) {
            let id = self.node_id;
            return Err(format!(
                "controller.quorum.voters has a controller with the id {id}: choose another node.id for the broker"
            ));
        }
        let name = &self.inter_broker_listener;
        if self.listeners.iter().all(|it| it.name != *name) {
            return Err(format!(
                "other brokers need the listener {name}, which is missing: set inter.broker.listener.name to one of listeners"
            ));
        }
        if self.advertise_per_core {
            return Err("ringlog.advertise=per-core works only without a cluster".to_owned());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_controller_that_is_no_broker_is_refused() {
        let problems = BrokerConfig::parse(&[
            ("process.roles", "controller"),
            ("listeners", "CONTROLLER://:9093"),
            ("controller.listener.names", "CONTROLLER"),
        ])
        .err();
        assert!(problems.unwrap()[0].message.contains("always a broker"));
    }

    #[test]
    fn a_controller_must_be_the_only_one() {
        const VOTERS: &str = "controller.quorum.voters";
        const SERVERS: &str = "controller.quorum.bootstrap.servers";
        for (name, text, is_accepted) in [
            (VOTERS, "1@a:9093", true),
            (VOTERS, "1@a:9093,2@b:9093,3@c:9093", false),
            (VOTERS, "7@a:9093", false),
            (SERVERS, "a:9093", true),
            (SERVERS, "a:9093,b:9093", false),
        ] {
            let error =
                BrokerConfig::parse(&[("process.roles", "broker,controller"), (name, text)]).err();
            assert_eq!(error.is_none(), is_accepted, "{text}");
            assert!(
                error.is_none_or(|it| it[0].message.contains(name)),
                "{text}"
            );
        }
    }

    #[test]
    fn the_only_voter_ignores_other_addresses() {
        let voter = ("controller.quorum.voters", "1@a:9093");
        let servers = ("controller.quorum.bootstrap.servers", "a:9093,b:9093");
        assert!(BrokerConfig::parse(&[voter, servers]).is_ok());
    }

    #[test]
    fn a_controller_says_that_it_joins_no_other_one() {
        for (roles, address, is_warned) in [
            ("broker,controller", "localhost:9093", false),
            ("broker,controller", "kafka-2:9093", false),
            ("broker,controller", "", false),
            ("broker,controller", "kafka-1:9093", true),
            ("broker,controller", "localhost:19093", true),
            ("broker", "kafka-1:9093", false),
        ] {
            let (_, warnings) = BrokerConfig::parse(&[
                ("controller.quorum.bootstrap.servers", address),
                ("process.roles", roles),
                ("controller.listener.names", "CONTROLLER"),
                ("advertised.listeners", "PLAINTEXT://kafka-2:9092"),
            ])
            .unwrap();
            let found = warnings.iter().any(|it| it.pair == 0);
            assert_eq!(found, is_warned, "{roles} {address}");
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
