//! The broker's settings. They are parsed once at start, from server.properties and flags.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use super::authorizer::{self, OF_AUTHORIZER};
use super::connections::{self, ConnectionLimits};
use super::def::{ConfigDef, ConfigProblem, Status, Value};
use super::dynamic::DynamicConfigs;
use super::guards;
use super::listener::{self, Listener};
use super::near_misses;
use super::peers::{self, Peers};
use super::remote::{MetadataTopic, RemoteSettings};
use super::security::OF_LISTENER;
use super::security::{self, ListenerSecurity};
use super::topic_table::{TOPIC_CONFIGS, Unit};
use super::unknown::{self, setting_def};
use super::values::{Values, all_defs};
use super::voter::VoterConfig;
use crate::access::Authorizer;
use crate::base::{CollectMap, NodeId};
use crate::limits::CORE_NODE_ID_STEP;

/// Settings that ask for more than one replica, and their effect on a single node.
const REPLICAS: [(&str, &str); 5] = [
    (
        "default.replication.factor",
        "topics get 1 replica, and requests for more are rejected",
    ),
    (
        "offsets.topic.replication.factor",
        "__consumer_offsets gets 1 replica",
    ),
    (
        "transaction.state.log.replication.factor",
        "__transaction_state gets 1 replica",
    ),
    (
        "share.coordinator.state.topic.replication.factor",
        "__share_group_state gets 1 replica",
    ),
    (
        "min.insync.replicas",
        "acks=all waits only for this node's disk",
    ),
];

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

/// The broker's settings that take effect, with their types. Times are in milliseconds and sizes in bytes, as the names
/// say.
#[derive(Clone)]
pub struct BrokerConfig {
    pub node_id: NodeId,
    is_controller: bool,
    pub(super) voter: Option<VoterConfig>,
    pub broker_rack: Option<String>,
    /// The addresses to listen on, without those of controllers.
    pub listeners: Vec<Listener>,
    /// The addresses for clients, of listeners with a different advertised address.
    pub advertised_listeners: Vec<Listener>,
    /// The protection of each listener, by its name.
    security: BTreeMap<String, Arc<ListenerSecurity>>,
    peers: Peers,
    /// The settings of the start for single listeners, as text.
    pub(super) of_listeners: BTreeMap<String, String>,
    /// The controllers that `controller.quorum.voters` names.
    pub controllers: Vec<NodeId>,
    /// The addresses at which this broker asks for the cluster's controllers, as `host:port`.
    pub bootstrap_controllers: Vec<String>,
    /// The listener for connections between brokers.
    pub inter_broker_listener: String,
    /// The address of this node's controller. A single node does not listen there.
    pub controller_listener: Listener,
    /// The data directories (`log.dirs`, else `log.dir`).
    pub log_dirs: Vec<String>,
    /// The directory of the metadata log, unless that is the first of `log_dirs`.
    pub metadata_log_dir: Option<String>,
    pub num_partitions: i32,
    pub default_replication_factor: i32,
    pub auto_create_topics_enable: bool,
    pub delete_topic_enable: bool,
    pub log_retention_check_interval_ms: i64,
    pub log_initial_task_delay_ms: i64,
    pub log_cleaner_enable: bool,
    pub log_cleaner_backoff_ms: i64,
    pub log_cleaner_dedupe_buffer_size: i64,
    pub log_cleaner_io_max_bytes_per_second: f64,
    pub group_initial_rebalance_delay_ms: i32,
    pub group_min_session_timeout_ms: i32,
    pub group_max_session_timeout_ms: i32,
    pub group_max_size: i32,
    pub offset_metadata_max_bytes: i32,
    pub offsets_retention_ms: i64,
    pub offsets_retention_check_interval_ms: i64,
    pub offsets_topic_num_partitions: i32,
    pub offsets_topic_replication_factor: i16,
    pub offsets_topic_segment_bytes: i32,
    pub transaction_state_log_num_partitions: i32,
    pub transaction_state_log_replication_factor: i16,
    pub transaction_state_log_min_isr: i32,
    pub transaction_state_log_segment_bytes: i32,
    pub transaction_max_timeout_ms: i32,
    pub transaction_two_phase_commit_enable: bool,
    pub unstable_api_versions_enable: bool,
    pub transaction_partition_verification_enable: bool,
    pub transaction_abort_check_interval_ms: i64,
    pub transaction_expiry_check_interval_ms: i64,
    pub transactional_id_expiration_ms: i64,
    pub connection_failed_authentication_delay_ms: i64,
    /// `None` if idle connections stay open.
    pub connections_max_idle_ms: Option<i64>,
    pub connection_limits: ConnectionLimits,
    pub socket_request_max_bytes: i32,
    /// None for the system's default.
    pub socket_send_buffer_bytes: Option<i32>,
    /// None for the system's default.
    pub socket_receive_buffer_bytes: Option<i32>,
    pub socket_listen_backlog_size: i32,
    pub fetch_max_bytes: i32,
    pub max_incremental_fetch_session_cache_slots: i32,
    pub max_request_partition_size_limit: i32,
    pub producer_id_expiration_check_interval_ms: i64,
    pub producer_id_expiration_ms: i64,
    pub replica_lag_time_max_ms: i64,
    /// True if consumers read from a replica in their rack (`replica.selector.class`).
    pub reads_from_closest: bool,
    pub quota_window_num: i32,
    pub quota_window_size_seconds: i32,
    pub controller_quota_window_num: i32,
    pub controller_quota_window_size_seconds: i32,
    pub telemetry_max_bytes: i32,
    /// The settings of access control, if `authorizer.class.name` is set.
    pub authorizer: Option<Arc<Authorizer>>,
    /// True if clients see each core as a node (`ringlog.advertise`).
    pub advertise_per_core: bool,
    pub fetch_zero_copy: FetchZeroCopy,
    pub scrub_interval_ms: i64,
    pub scrub_max_bytes_per_second: i64,
    /// Set on a broker with tiered storage.
    pub(super) remote: Option<Arc<RemoteSettings>>,
    pub(super) remote_topic: Option<MetadataTopic>,
    /// The settings given at the start as text, by name. DescribeConfigs returns them with the source "static broker".
    pub(super) given: BTreeMap<&'static str, String>,
    /// The settings changed at run time. They are in effect if Ringlog supports them.
    pub(super) dynamic: DynamicConfigs,
    /// The value of every setting, given or default. `None` if it is unset.
    pub(super) values: Values,
    /// The values for topics without an override, in the order of [`TOPIC_CONFIGS`].
    pub(super) topic_defaults: Vec<Option<Value>>,
}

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

/// The broker's setting with this name.
pub fn broker_config_def(name: &str) -> Option<&'static ConfigDef> {
    all_defs().find(|def| def.name == name)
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
        if let Err((pair, message)) = &authorizer {
            given
                .problems
                .push(ConfigProblem::at(*pair, message.clone()));
        }
        if !given.problems.is_empty() {
            return Err(given.problems);
        }
        let problem = |message| {
            vec![ConfigProblem {
                pair: None,
                message,
            }]
        };
        let mut config =
            BrokerConfig::typed(Values::new(given.values), given.texts).map_err(problem)?;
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
        config.check_together().map_err(problem)?;
        let used = config.read_tiers(pairs).map_err(|problem| vec![problem])?;
        given.warnings.retain(|it| !used.contains(&it.pair));
        if !config.is_alone() {
            // In a cluster, topics have their replicas.
            let is_met = |warning: &ConfigWarning| {
                let name = pairs[warning.pair].0;
                REPLICAS.iter().any(|(known, _)| *known == name)
            };
            given.warnings.retain(|warning| !is_met(warning));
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

    /// True if the node has the role of a controller, alone or in a quorum.
    pub fn is_controller(&self) -> bool {
        self.is_controller
    }

    fn typed(v: Values, given: BTreeMap<&'static str, String>) -> Result<BrokerConfig, String> {
        let (listeners, advertised_listeners) = v.listeners()?;
        Ok(BrokerConfig {
            node_id: v.node_id()?,
            is_controller: v.has_role("controller"),
            voter: VoterConfig::read(&v)?,
            broker_rack: v.text("broker.rack"),
            listeners,
            advertised_listeners,
            security: BTreeMap::new(),
            peers: Peers::default(),
            of_listeners: BTreeMap::new(),
            controllers: listener::voters(v.items("controller.quorum.voters"))?,
            bootstrap_controllers: listener::bootstrap(
                v.items("controller.quorum.bootstrap.servers"),
                v.items("controller.quorum.voters"),
            ),
            inter_broker_listener: v
                .text("inter.broker.listener.name")
                .or_else(|| v.text("security.inter.broker.protocol"))
                .unwrap_or_else(|| "PLAINTEXT".to_owned())
                .to_ascii_uppercase(),
            controller_listener: listener::of_controller(
                v.items("listeners"),
                v.items("controller.listener.names"),
            )?,
            log_dirs: v.log_dirs(),
            metadata_log_dir: v.text("metadata.log.dir").filter(|dir| !dir.is_empty()),
            num_partitions: v.int("num.partitions"),
            default_replication_factor: v.int("default.replication.factor"),
            auto_create_topics_enable: v.flag("auto.create.topics.enable"),
            delete_topic_enable: v.flag("delete.topic.enable"),
            log_retention_check_interval_ms: v.number("log.retention.check.interval.ms"),
            log_initial_task_delay_ms: v.number("log.initial.task.delay.ms"),
            log_cleaner_enable: v.flag("log.cleaner.enable"),
            log_cleaner_backoff_ms: v.number("log.cleaner.backoff.ms"),
            log_cleaner_dedupe_buffer_size: v.number("log.cleaner.dedupe.buffer.size"),
            log_cleaner_io_max_bytes_per_second: v.double("log.cleaner.io.max.bytes.per.second"),
            group_initial_rebalance_delay_ms: v.int("group.initial.rebalance.delay.ms"),
            group_min_session_timeout_ms: v.int("group.min.session.timeout.ms"),
            group_max_session_timeout_ms: v.int("group.max.session.timeout.ms"),
            group_max_size: v.int("group.max.size"),
            offset_metadata_max_bytes: v.int("offset.metadata.max.bytes"),
            offsets_retention_ms: Unit::Minutes.to_ms(v.number("offsets.retention.minutes")),
            offsets_retention_check_interval_ms: v.number("offsets.retention.check.interval.ms"),
            offsets_topic_num_partitions: v.int("offsets.topic.num.partitions"),
            offsets_topic_replication_factor: v.short("offsets.topic.replication.factor"),
            offsets_topic_segment_bytes: v.int("offsets.topic.segment.bytes"),
            transaction_state_log_num_partitions: v.int("transaction.state.log.num.partitions"),
            transaction_state_log_replication_factor: v
                .short("transaction.state.log.replication.factor"),
            transaction_state_log_min_isr: v.int("transaction.state.log.min.isr"),
            transaction_state_log_segment_bytes: v.int("transaction.state.log.segment.bytes"),
            transaction_max_timeout_ms: v.int("transaction.max.timeout.ms"),
            transaction_two_phase_commit_enable: v.flag("transaction.two.phase.commit.enable"),
            unstable_api_versions_enable: v.flag("unstable.api.versions.enable"),
            transaction_partition_verification_enable: v
                .flag("transaction.partition.verification.enable"),
            transaction_abort_check_interval_ms: v
                .number("transaction.abort.timed.out.transaction.cleanup.interval.ms"),
            transaction_expiry_check_interval_ms: v
                .number("transaction.remove.expired.transaction.cleanup.interval.ms"),
            transactional_id_expiration_ms: v.number("transactional.id.expiration.ms"),
            connection_failed_authentication_delay_ms: v
                .number("connection.failed.authentication.delay.ms"),
            connections_max_idle_ms: v.not_negative("connections.max.idle.ms"),
            connection_limits: ConnectionLimits::default(),
            socket_request_max_bytes: v.int("socket.request.max.bytes"),
            socket_send_buffer_bytes: v.buffer_bytes("socket.send.buffer.bytes"),
            socket_receive_buffer_bytes: v.buffer_bytes("socket.receive.buffer.bytes"),
            socket_listen_backlog_size: v.int("socket.listen.backlog.size"),
            fetch_max_bytes: v.int("fetch.max.bytes"),
            max_incremental_fetch_session_cache_slots: v
                .int("max.incremental.fetch.session.cache.slots"),
            max_request_partition_size_limit: v.int("max.request.partition.size.limit"),
            producer_id_expiration_check_interval_ms: v
                .number("producer.id.expiration.check.interval.ms"),
            producer_id_expiration_ms: v.number("producer.id.expiration.ms"),
            replica_lag_time_max_ms: v.number("replica.lag.time.max.ms"),
            reads_from_closest: v.text("replica.selector.class").is_some(),
            quota_window_num: v.int("quota.window.num"),
            quota_window_size_seconds: v.int("quota.window.size.seconds"),
            controller_quota_window_num: v.int("controller.quota.window.num"),
            controller_quota_window_size_seconds: v.int("controller.quota.window.size.seconds"),
            telemetry_max_bytes: v.int("telemetry.max.bytes"),
            authorizer: None,
            advertise_per_core: v.text("ringlog.advertise").as_deref() == Some("per-core"),
            scrub_interval_ms: v.number("ringlog.scrub.interval.ms"),
            scrub_max_bytes_per_second: v.number("ringlog.scrub.max.bytes.per.second"),
            fetch_zero_copy: match v.text("fetch.zero.copy").as_deref() {
                Some("always") => FetchZeroCopy::Always,
                Some("never") => FetchZeroCopy::Never,
                _ => FetchZeroCopy::Auto,
            },
            remote: None,
            remote_topic: None,
            topic_defaults: v.topic_defaults(),
            values: v,
            given,
            dynamic: DynamicConfigs::default(),
        })
    }

    /// The size of all journals of a core.
    #[doc(hidden)]
    pub fn journal_bytes(&self) -> u64 {
        self.values.number("ringlog.journal.bytes").unsigned_abs()
    }

    /// The time from the start of a journal's write until which lingering records may wait for others.
    #[doc(hidden)]
    pub fn journal_interval_us(&self) -> u64 {
        let us = self.values.number("ringlog.journal.interval.us");
        us.unsigned_abs()
    }

    /// The difference in load from which partitions move between cores. 0 if they never do.
    #[doc(hidden)]
    pub fn balance_bytes_per_second(&self) -> u64 {
        let bytes = self.values.number("ringlog.balance.bytes.per.second");
        bytes.unsigned_abs()
    }

    /// Checks the rules for several settings together (`KafkaConfig.validateValues`).
    fn check_together(&self) -> Result<(), String> {
        self.check_cluster()?;
        self.check_cordoned()?;
        self.check_admin()?;
        self.check_services()?;
        self.check_cluster_id()?;
        self.check_share_groups()?;
        // Kafka 3 then kept all records of compacted topics.
        if self.log_cleaner_enable && self.number("log.cleaner.threads") == Some(0) {
            return Err("log.cleaner.threads must be at least 1.".to_owned());
        }
        let topic_ms = |name| match self.topic_default(name) {
            Some(Value::Number(n)) => *n,
            other => unreachable!("{name} is a number, not {other:?}"),
        };
        if topic_ms("segment.ms") < 1 {
            return Err("log.roll.ms must be greater than or equal to 1".to_owned());
        }
        if topic_ms("segment.jitter.ms") < 0 {
            return Err("log.roll.jitter.ms must be greater than or equal to 0".to_owned());
        }
        if topic_ms("retention.ms") == 0 {
            let why = "log.retention.ms must be unlimited (-1) or, greater than or equal to 1";
            return Err(why.to_owned());
        }
        let (min, max) = (
            topic_ms("min.compaction.lag.ms"),
            topic_ms("max.compaction.lag.ms"),
        );
        if min > max {
            return Err(format!(
                "log.cleaner.min.compaction.lag.ms ({min}) must not exceed \
                 log.cleaner.max.compaction.lag.ms ({max})"
            ));
        }
        let (min, max) = (
            self.group_min_session_timeout_ms,
            self.group_max_session_timeout_ms,
        );
        if min > max {
            return Err(format!(
                "group.min.session.timeout.ms ({min}) must not exceed \
                 group.max.session.timeout.ms ({max})"
            ));
        }
        self.check_core_ids()
    }

    /// Checks the ids of the cores, which are derived from the broker's id.
    fn check_core_ids(&self) -> Result<(), String> {
        match self.advertise_per_core && self.node_id.get() >= CORE_NODE_ID_STEP {
            true => Err(format!(
                "node.id must be below {CORE_NODE_ID_STEP} where ringlog.advertise is per-core: a core's id is \
                 node.id + {CORE_NODE_ID_STEP} x its number"
            )),
            false => Ok(()),
        }
    }

    /// The value of `name` for a topic without an override.
    pub fn topic_default(&self, name: &str) -> Option<&Value> {
        let at = TOPIC_CONFIGS.iter().position(|def| def.name == name)?;
        self.topic_defaults[at].as_ref()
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
        // As in Java, a later line replaces an earlier one before anything checks it.
        for (pair, (name, text)) in pairs.iter().enumerate() {
            if last[name] != pair && !near_misses::is_leader(name) {
                continue;
            }
            let missed = near_misses::of_line(name, text, &value);
            let told = missed.map(Err).or_else(|| unknown::judge(name, text));
            match (broker_config_def(name), told) {
                (Some(def), _) => given.known(pair, def, text),
                (None, Some(Ok(warning))) => given.warn(pair, Some(warning)),
                (None, Some(Err(why))) => given.problems.push(ConfigProblem::at(pair, why)),
                (None, None) if has_effect(name) => {}
                (None, None) => given.warn(pair, None),
            }
            if let Some(why) = guards::refusal(name, text) {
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
        let known = REPLICAS.iter().find(|(known, _)| *known == name);
        if let (Some((_, instead)), Value::Number(2..)) = (known, value) {
            let instead = format!("{name} is {value}, but there is one node: {instead}");
            self.warn(pair, Some(instead));
        }
    }

    fn warn(&mut self, pair: usize, instead: Option<String>) {
        self.warnings.push(ConfigWarning { pair, instead });
    }
}

/// True for the names outside of the table that have an effect.
fn has_effect(name: &str) -> bool {
    setting_def(name).is_some_and(|def| def.status == Status::InEffect)
        || OF_AUTHORIZER.contains(&name)
        || name.starts_with("config.providers.")
}
