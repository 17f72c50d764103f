//! The broker's settings. They are parsed once at start, from server.properties and flags.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use super::authorizer::{self, OF_AUTHORIZER};
use super::connections::{self, ConnectionLimits};
use super::cruise_control::ReporterSettings;
use super::def::{ConfigDef, ConfigProblem, Status, Value};
use super::dynamic::DynamicConfigs;
use super::error::BrokerSettingsError;
use super::guards;
use super::listener::{self, Listener};
use super::near_misses;
use super::node::NodeSettings;
use super::peers::{self, Peers};
use super::protections::Protections;
use super::remote::{MetadataTopic, RemoteSettings};
use super::security::{self, ListenerSecurity, OF_LISTENER};
use super::setting::Unit;
use super::table::broker::with_broker_fields;
use super::table::{broker_config_def, broker_setting};
use super::unknown::{self, setting_def};
use super::values::{Values, non_empty, non_negative};
use super::voter::VoterConfig;
use crate::access::Authorizer;
use crate::base::{CollectMap, NodeId};
use crate::limits::CORE_NODE_ID_STEP;

/// The way in which records reach the socket (`fetch.zero.copy`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FetchZeroCopy {
    /// From memory if the records are there, else by sendfile.
    Auto,
    /// By sendfile whenever the range is in a file.
    Always,
    /// Always from memory.
    Never,
}

/// A setting that is accepted, but has no effect or a different one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConfigWarning {
    /// The index of the given pair.
    pub pair: usize,
    /// The effect of the setting in Ringlog, or `None` if it has none.
    pub instead: Option<String>,
}

with_broker_fields!({
    /// The broker's settings that take effect, with their types. Times are in milliseconds and sizes in bytes, as the names
    /// say. A timeout of `None` never expires, and a buffer size of `None` is the system's default.
    #[derive(Clone)]
    pub struct BrokerConfig {
        pub node_id: NodeId = node.id,
        is_controller: bool = values.has_role("controller"),
        pub(super) voter: Option<VoterConfig> = node.voter,
        /// The addresses to listen on, without those of controllers.
        pub listeners: Vec<Listener> = node.listeners,
        /// The addresses for clients, of listeners with a different advertised address.
        pub advertised_listeners: Vec<Listener> = node.advertised_listeners,
        /// The controllers that `controller.quorum.voters` names.
        pub controllers: Vec<NodeId> = node.controllers,
        /// The address of this node's controller. A single node does not listen there.
        pub controller_listener: Listener = node.controller_listener,
        /// The addresses at which this broker asks for the cluster's controllers, as `host:port`.
        pub bootstrap_controllers: Vec<String> =
            listener::bootstrap(values.items("controller.quorum.bootstrap.servers"), values.items("controller.quorum.voters")),
        /// The listener for connections between brokers.
        pub inter_broker_listener: String = values.inter_broker_listener(),
        /// The data directories (`log.dirs`, else `log.dir`).
        pub log_dirs: Vec<String> = values.log_dirs(),
        /// True if consumers read from a replica in their rack (`replica.selector.class`).
        pub reads_from_closest: bool = values.get("replica.selector.class").is_some(),
        /// True if clients see each core as a node (`ringlog.advertise`).
        pub advertise_per_core: bool = values.is("ringlog.advertise", "per-core"),
        /// The settings given at the start as text, by name. DescribeConfigs returns them with the source "static broker".
        pub(super) given: BTreeMap<&'static str, String> = given,
        /// The names in `given` whose values Ringlog has chosen. DescribeConfigs returns them with the source "default".
        pub(super) own_defaults: Vec<&'static str> = Vec::new(),
        /// The value of every setting, given or default.
        pub(super) values: Values = values.clone(),
        /// The values for topics without an override.
        pub(super) topic_defaults: Values = values.topic_defaults(),
        /// The settings changed at run time. They are in effect if Ringlog supports them.
        pub(super) dynamic: DynamicConfigs = DynamicConfigs::default(),

        // `parse` sets the rest, because it also depends on names with a prefix, which have no rows.
        /// The security settings of each listener, by its name.
        security: BTreeMap<String, Arc<ListenerSecurity>> = BTreeMap::new(),
        peers: Peers = Peers::default(),
        /// The settings of the start for single listeners, as text.
        pub(super) of_listeners: BTreeMap<String, String> = BTreeMap::new(),
        pub connection_limits: ConnectionLimits = ConnectionLimits::default(),
        /// The settings of access control, if `authorizer.class.name` is set.
        pub authorizer: Option<Arc<Authorizer>> = None,
        /// Set on a broker with tiered storage.
        pub(super) remote: Option<Arc<RemoteSettings>> = None,
        pub(super) remote_topic: Option<MetadataTopic> = None,
        pub(super) cruise_control: Option<Arc<ReporterSettings>> = None,
    }

    fn new(values: &Values, node: NodeSettings, given: BTreeMap<&'static str, String>);
});

impl fmt::Debug for BrokerConfig {
    /// Some settings are secrets, so this shows none.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the settings of node {}", self.node_id)
    }
}

impl Default for BrokerConfig {
    fn default() -> BrokerConfig {
        let (config, _) = BrokerConfig::parse(&[]).expect("the defaults are valid");
        config
    }
}

impl BrokerConfig {
    /// Parses settings in their written order. If a name is written twice, the last value counts.
    ///
    /// Returns a warning for each setting without effect, or else all errors at once.
    pub fn parse(
        pairs: &[(&str, &str)],
    ) -> Result<(BrokerConfig, Vec<ConfigWarning>), Vec<ConfigProblem>> {
        let mut given = Given::read(pairs);
        let authorizer = authorizer::read(pairs);
        given.problems.extend(authorizer.as_ref().err().cloned());
        if !given.problems.is_empty() {
            return Err(given.problems);
        }
        let problem = |message| {
            vec![ConfigProblem {
                pair: None,
                message,
            }]
        };
        let values = Values::of_broker(given.values);
        let node = NodeSettings::read(&values).map_err(|why| problem(why.to_string()))?;
        let mut config = BrokerConfig::new(&values, node, given.texts);
        config.authorizer = authorizer.unwrap_or_default();
        let protocols = config.text("listener.security.protocol.map").to_owned();
        let security = security::of_listeners(config.with_unmapped(), &protocols, pairs);
        config.security = security.map_err(|problem| vec![problem])?;
        let for_brokers = &config.inter_broker_listener;
        let limits = connections::read(&config.values, &config.listeners, for_brokers, pairs);
        config.connection_limits = limits.map_err(|problem| vec![problem])?;
        if !config.is_alone() {
            let names = config.peer_listeners();
            let peers = peers::read(names, &protocols, config.unmapped_protocol(), pairs);
            config.peers = peers.map_err(|problem| vec![problem])?;
        }
        let of_listeners = pairs
            .iter()
            .filter(|(name, _)| name.starts_with(OF_LISTENER));
        config.of_listeners = of_listeners
            .map(|(name, text)| ((*name).to_owned(), (*text).to_owned()))
            .collect_map();
        let listeners = config.all_listeners().chain(
            config
                .voter
                .is_none()
                .then_some(&config.controller_listener),
        );
        let idle = security::of_missing_listeners(listeners, pairs).into_iter();
        let idle = idle.chain(security::misleading(&config.security, pairs));
        let idle = idle.chain(config.other_controller(pairs));
        given.warnings.extend(idle.map(|(pair, why)| ConfigWarning {
            pair,
            instead: Some(why),
        }));
        config
            .check_together()
            .map_err(|why| problem(why.to_string()))?;
        config.read_reporters(pairs, &mut given.warnings);
        let used = config.read_tiers(pairs).map_err(|problem| vec![problem])?;
        given.warnings.retain(|it| !used.contains(&it.pair));
        if !config.is_alone() {
            // In a cluster, topics have their replicas.
            given
                .warnings
                .retain(|it| on_single_node(pairs[it.pair].0).is_none());
        }
        Ok((config, given.warnings))
    }

    /// The value in effect of a setting that is a number.
    #[doc(hidden)]
    pub fn number(&self, name: &str) -> Option<i64> {
        match self.values.get(name)? {
            Value::Number(number) => Some(*number),
            _ => None,
        }
    }

    #[doc(hidden)]
    pub fn flag(&self, name: &str) -> bool {
        self.values.flag(name)
    }

    /// The value in effect of a setting that is text, or an empty one.
    #[doc(hidden)]
    pub fn text(&self, name: &str) -> &str {
        match self.values.get(name) {
            Some(Value::Text(text)) => text,
            _ => "",
        }
    }

    /// How the broker protects its connections to other nodes.
    pub fn peers(&self) -> &Peers {
        &self.peers
    }

    /// The protection of the listener with this name, in capitals.
    pub fn security(&self, listener: &str) -> Option<&Arc<ListenerSecurity>> {
        self.security.get(listener)
    }

    /// True if the setting was given, and is not the default.
    pub fn is_given(&self, name: &str) -> bool {
        self.given.contains_key(name)
    }

    /// Marks given settings as defaults that Ringlog has chosen for this host. Strimzi tries to remove any non-default setting
    /// that is not in its file, and keeps restarting the broker if that setting is read-only.
    #[doc(hidden)]
    pub fn mark_as_defaults(&mut self, names: Vec<&'static str>) {
        self.own_defaults = names;
    }

    /// True if the node has the role of a controller, alone or in a quorum.
    #[inline]
    pub fn is_controller(&self) -> bool {
        self.is_controller
    }

    /// The size of all journals of a core.
    #[doc(hidden)]
    pub fn journal_bytes(&self) -> u64 {
        self.values.read("ringlog.journal.bytes")
    }

    /// The time from the start of a journal's write until which lingering records may wait for others.
    #[doc(hidden)]
    pub fn journal_interval_us(&self) -> u64 {
        self.values.read("ringlog.journal.interval.us")
    }

    /// The difference in load from which partitions move between cores. 0 if they never do.
    #[doc(hidden)]
    pub fn balance_bytes_per_second(&self) -> u64 {
        self.values.read("ringlog.balance.bytes.per.second")
    }

    /// Checks the rules for several settings together (`KafkaConfig.validateValues`).
    fn check_together(&self) -> Result<(), BrokerSettingsError> {
        self.check_cluster()?;
        self.check_cordoned()?;
        self.check_admin()?;
        self.exporter_port()?;
        self.check_services()?;
        self.check_cluster_id()?;
        self.check_new_metadata_version()?;
        self.check_initial_users()?;
        self.check_share_groups()?;
        // Kafka 3 then kept all records of compacted topics.
        if self.log_cleaner_enable && self.number("log.cleaner.threads") == Some(0) {
            return Err(BrokerSettingsError::NoCleanerThreads);
        }
        let topic_ms = |name| self.topic_defaults.number(name);
        if topic_ms("segment.ms") < 1 {
            return Err(BrokerSettingsError::RollTooShort);
        }
        if topic_ms("segment.jitter.ms") < 0 {
            return Err(BrokerSettingsError::NegativeRollJitter);
        }
        if topic_ms("retention.ms") == 0 {
            return Err(BrokerSettingsError::ZeroRetention);
        }
        let (min, max) = (
            topic_ms("min.compaction.lag.ms"),
            topic_ms("max.compaction.lag.ms"),
        );
        if min > max {
            return Err(BrokerSettingsError::CompactionLagBounds { min, max });
        }
        let (min, max) = (
            self.group_min_session_timeout_ms,
            self.group_max_session_timeout_ms,
        );
        if min > max {
            return Err(BrokerSettingsError::SessionTimeoutBounds { min, max });
        }
        self.check_core_ids()
    }

    /// Checks the ids of the cores, which are derived from the broker's id.
    fn check_core_ids(&self) -> Result<(), BrokerSettingsError> {
        match self.advertise_per_core && self.node_id.get() >= CORE_NODE_ID_STEP {
            true => Err(BrokerSettingsError::IdTooHighForCores),
            false => Ok(()),
        }
    }

    /// The value of `name` for a topic without an override.
    pub fn topic_default(&self, name: &str) -> Option<&Value> {
        self.topic_defaults.get(name)
    }
}

/// The values of the given settings.
#[derive(Default)]
struct Given {
    values: BTreeMap<&'static str, Value>,
    texts: BTreeMap<&'static str, String>,
    problems: Vec<ConfigProblem>,
    warnings: Vec<ConfigWarning>,
}

impl Given {
    fn read(pairs: &[(&str, &str)]) -> Given {
        let mut given = Given::default();
        let last: BTreeMap<&str, usize> = pairs.iter().map(|it| it.0).zip(0..).collect();
        let value = |name: &str| Some(pairs[*last.get(name)?].1);
        let protections = Protections::of(pairs);
        // As in Java, a later line replaces an earlier one before anything checks it.
        for (pair, (name, text)) in pairs.iter().enumerate() {
            if last[name] != pair && !near_misses::is_leader(name) {
                continue;
            }
            let missed = near_misses::of_line(name, text, &value);
            let judged = || Some(unknown::judge(name, text)?.map_err(|it| it.to_string()));
            let told = missed.map(Err).or_else(judged);
            match (broker_config_def(name), told) {
                (Some(def), _) => given.known(pair, def, text),
                (None, Some(Ok(warning))) => given.warn(pair, Some(warning)),
                (None, Some(Err(why))) => given.problems.push(ConfigProblem::at(pair, why)),
                (None, None) if has_effect(name) => {}
                (None, None) => given.warn(pair, None),
            }
            if let Some(why) = guards::refusal(name, text)
                && !protections.leave_unused(name)
            {
                let message = format!("{why}. Remove the setting, or keep Kafka on this node");
                given.problems.push(ConfigProblem::at(pair, message));
            }
        }
        given.copy_if_alone("broker.id", "node.id");
        given.copy_if_alone("node.id", "broker.id");
        given
    }

    /// Copies a given setting to its other name, unless that one is given, too. In files of Kafka 3, a `broker.id` of
    /// -1 means any id.
    fn copy_if_alone(&mut self, from: &str, to: &'static str) {
        let Some(value @ Value::Number(0..)) = self.values.get(from) else {
            return;
        };
        if !self.values.contains_key(to) {
            self.values.insert(to, value.clone());
        }
        if let (Some(text), None) = (self.texts.get(from), self.texts.get(to)) {
            self.texts.insert(to, text.clone());
        }
    }

    fn known(&mut self, pair: usize, def: &'static ConfigDef, text: &str) {
        match def.parse(text) {
            Ok(value) => {
                self.warn_of_replicas(pair, def.name, &value);
                self.values.insert(def.name, value);
                self.texts.insert(def.name, text.to_owned());
            }
            Err(invalid) => {
                let message = invalid.to_string();
                self.problems.push(ConfigProblem::at(pair, message));
            }
        }
        if def.status == Status::NotYet {
            self.warn(pair, None);
        }
    }

    /// Warns about settings that ask for replicas. Files for a cluster have them, and must still work for a single
    /// node.
    fn warn_of_replicas(&mut self, pair: usize, name: &str, value: &Value) {
        if let (Some(instead), Value::Number(2..)) = (on_single_node(name), value) {
            let instead =
                format!("{name} is {value}, but the cluster has only one node: {instead}");
            self.warn(pair, Some(instead));
        }
    }

    fn warn(&mut self, pair: usize, instead: Option<String>) {
        self.warnings.push(ConfigWarning { pair, instead });
    }
}

fn on_single_node(name: &str) -> Option<&'static str> {
    broker_setting(name)?.on_single_node
}

/// True for the names outside of the table that have an effect.
fn has_effect(name: &str) -> bool {
    setting_def(name).is_some_and(|def| def.status == Status::InEffect)
        || OF_AUTHORIZER.contains(&name)
        || name.starts_with("config.providers.")
}

fn minutes_to_ms(minutes: i64) -> i64 {
    Unit::Minutes.to_ms(minutes)
}

fn positive(bytes: i32) -> Option<i32> {
    (bytes > 0).then_some(bytes)
}

fn zero_copy(text: String) -> FetchZeroCopy {
    match &*text {
        "always" => FetchZeroCopy::Always,
        "never" => FetchZeroCopy::Never,
        _ => FetchZeroCopy::Auto,
    }
}
