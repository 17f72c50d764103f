//! What the controller of a cluster asks of a node's settings.

use core::net::IpAddr;

use super::broker::BrokerConfig;
use super::listener::Listener;
use super::voter::{JOINS, VOTERS, VoterConfig};
use crate::limits::QUICK_SESSION_MS;

/// A broker describes this name to a client that asks for it, while its controller addresses lead to different clusters.
pub const SPLIT_CLUSTER: &str = "ringlog.split.cluster";

impl BrokerConfig {
    /// True if this node is the only broker and the only controller of its cluster.
    #[doc(hidden)]
    #[inline]
    pub fn is_alone(&self) -> bool {
        self.is_controller() && self.voter.is_none()
    }

    /// The part of this node in a quorum, if it has one.
    #[doc(hidden)]
    pub fn voter(&self) -> Option<&VoterConfig> {
        self.voter.as_ref()
    }

    /// True if the settings of a single node name a listener at which other nodes may call its controller.
    #[doc(hidden)]
    pub fn offers_controller(&self) -> bool {
        let mut listeners = self.written_listeners("listeners");
        self.may_leave_single_mode()
            && listeners.any(|it| it.name == self.controller_listener.name && it.port != 0)
    }

    /// The only bootstrap address of a single node, unless the settings show that it is the node's own address.
    #[doc(hidden)]
    pub fn uncertain_controller(&self) -> Option<&str> {
        let [address] = &self.bootstrap_controllers[..] else {
            return None;
        };
        let named = Listener::parse(&format!("CONTROLLER://{address}")).ok()?;
        let advertised = || self.written_listeners("advertised.listeners");
        let has_host = |it: Listener| it.host.eq_ignore_ascii_case(&named.host);
        let bound = &self.controller_listener;
        // Nodes on one host may have a loopback address each.
        let is_neighbor = matches!(
            [&named.host, &bound.host].map(|it| it.parse::<IpAddr>()),
            [Ok(theirs), Ok(own)] if own.is_loopback() && theirs != own
        );
        let mut own = self.written_listeners("listeners").chain(advertised());
        let is_own =
            named.port == bound.port && !is_neighbor && (named.is_loopback() || own.any(has_host))
                || advertised().any(|it| it.port == named.port && has_host(it));
        let is_voter = !self.values.items(VOTERS).is_empty();
        (self.may_leave_single_mode() && !is_own && !is_voter).then_some(address)
    }

    /// The items of `listeners` or `advertised.listeners`, including those for controllers.
    pub fn written_listeners(&self, setting: &'static str) -> impl Iterator<Item = Listener> {
        let texts = self.values.items(setting).iter();
        texts.filter_map(|text| Listener::parse(text).ok())
    }

    /// True for a single node, unless the operator has chosen that it stays one.
    pub fn may_leave_single_mode(&self) -> bool {
        self.is_alone() && !self.is_given("ringlog.quorum.enable")
    }

    /// The value of one of the settings `controller.quorum.*.timeout.ms`, if it is set.
    #[doc(hidden)]
    pub fn quorum_timeout_ms(&self, name: &str) -> Option<u64> {
        self.is_given(name).then(|| self.values.read(name))
    }

    /// The listeners for clients and for controllers.
    #[doc(hidden)]
    pub fn all_listeners(&self) -> impl Iterator<Item = &Listener> {
        let of_voter = self.voter.iter().flat_map(|it| &it.listeners);
        self.listeners.iter().chain(of_voter)
    }

    /// The listener whose settings apply to this node's connections to the controllers.
    #[doc(hidden)]
    pub fn first_controller_listener(&self) -> Option<String> {
        let names = self.values.items("controller.listener.names");
        names.first().map(|name| name.to_ascii_uppercase())
    }

    /// How long a controller waits for the heartbeat of a broker, which may have promised to send them often.
    #[doc(hidden)]
    pub fn session_ms(&self, is_quick: bool) -> i64 {
        const NAME: &str = "broker.session.timeout.ms";
        match is_quick && !self.is_given(NAME) {
            true => QUICK_SESSION_MS,
            false => self.values.number(NAME),
        }
    }

    /// The longest time between two checks for leaders that should return. `None` if they never do.
    #[doc(hidden)]
    pub fn leader_check_ms(&self) -> Option<i64> {
        let seconds = self
            .values
            .number("leader.imbalance.check.interval.seconds");
        self.values
            .flag("auto.leader.rebalance.enable")
            .then(|| seconds.saturating_mul(1000))
    }

    /// Whether a controller asks to become a voter, if the settings say so.
    #[doc(hidden)]
    pub fn joins_quorum(&self) -> Option<bool> {
        self.is_given(JOINS).then(|| self.values.flag(JOINS))
    }

    /// The bytes of the metadata log between two snapshots, if the settings name them.
    #[doc(hidden)]
    pub fn snapshot_distance_bytes(&self) -> Option<u64> {
        const NAME: &str = "metadata.log.max.record.bytes.between.snapshots";
        self.is_given(NAME).then(|| self.values.read(NAME))
    }

    /// The longest time without a record in the metadata log of a cluster with Kafka's brokers. `None` for no limit.
    #[doc(hidden)]
    pub fn metadata_idle_ms(&self) -> Option<i64> {
        Some(self.values.number("metadata.max.idle.interval.ms")).filter(|it| *it > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const THREE: (&str, &str) = (VOTERS, "1@a:19093,2@b:9093,3@[::1]:9093");
    const SERVERS: (&str, &str) = ("controller.quorum.bootstrap.servers", "a:9093,b:9093");

    fn read(pairs: &[(&str, &str)]) -> Result<Option<[String; 2]>, String> {
        let (config, _) = BrokerConfig::parse(pairs).map_err(|it| it[0].message.clone())?;
        assert_eq!(config.is_alone(), config.voter().is_none());
        Ok(config
            .voter()
            .map(|it| [it.listeners[0].to_string(), it.advertised[0].to_string()]))
    }

    #[test]
    fn a_voter_finds_its_listener() {
        let everywhere = ("listeners", "PLAINTEXT://:9092");
        let told = ("advertised.listeners", "PLAINTEXT://me:9092");
        let only = [
            ("process.roles", "controller"),
            ("listeners", "C://me:1"),
            ("controller.listener.names", "C"),
        ];
        for (pairs, expected) in [
            (
                &[THREE, everywhere][..],
                ["CONTROLLER://:19093", "CONTROLLER://a:19093"],
            ),
            (
                &[SERVERS, everywhere, told, (JOINS, "true")],
                ["CONTROLLER://:9093", "CONTROLLER://me:9093"],
            ),
            (
                &[("ringlog.quorum.enable", "true"), everywhere],
                ["CONTROLLER://:9093"; 2],
            ),
            (&only, ["C://me:1"; 2]),
            (
                &[(SERVERS.0, "a:7,b:7"), everywhere],
                ["CONTROLLER://:7"; 2],
            ),
            (
                &[
                    SERVERS,
                    everywhere,
                    ("advertised.listeners", "PLAINTEXT://localhost:9092"),
                ],
                ["CONTROLLER://:9093"; 2],
            ),
            (
                &[
                    SERVERS,
                    ("listeners", "HOST://:1,PLAINTEXT://:2"),
                    ("advertised.listeners", "HOST://[::1]:1,PLAINTEXT://me:2"),
                    (
                        "listener.security.protocol.map",
                        "HOST:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
                    ),
                ],
                ["CONTROLLER://:9093", "CONTROLLER://me:9093"],
            ),
        ] {
            assert_eq!(
                read(pairs),
                Ok(Some(expected.map(str::to_owned))),
                "{pairs:?}"
            );
        }
        assert_eq!(read(&[(VOTERS, "1@a:9093"), SERVERS]), Ok(None));
    }

    #[test]
    fn wrong_voters_are_refused() {
        for (pairs, expected) in [
            (&[THREE, ("node.id", "4")][..], "does not include node 4"),
            (&[(VOTERS, "1@a:1,2@a:1")], "twice"),
            (&[(SERVERS.0, "1@a:1,2@b:1")], "without the node's id"),
            (
                &[SERVERS, ("listeners", "PLAINTEXT://a:9093")],
                "address for clients",
            ),
            (&[(JOINS, "true")], "form its own cluster"),
            (&[(VOTERS, "1@a:1,2@b")], "id@host:port"),
            (
                &[
                    THREE,
                    ("listeners", "SASL_PLAINTEXT://:9092"),
                    ("sasl.enabled.mechanisms", "SCRAM-SHA-256"),
                ],
                "CONTROLLER",
            ),
        ] {
            let error = read(pairs).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
