//! The errors in a broker's settings that the check of a single value cannot find.

use thiserror::Error;

use super::def::InvalidValue;
use super::listener::{Listener, ListenerError, USUAL_CONTROLLER_PORT};
use crate::base::NodeId;
use crate::limits::{CORE_NODE_ID_STEP, VOTERS_MAX};
use crate::sasl::verifier::VerifierError;
use crate::topic_name::TopicNameError;

/// The ID, the roles and the addresses of a node contradict each other.
#[derive(Debug, Error)]
pub(super) enum NodeSettingsError {
    #[error("You must set `node.id` to the same value as `broker.id`.")]
    DifferentIds,
    #[error("{setting}: {why}")]
    InvalidListeners {
        setting: &'static str,
        why: ListenerError,
    },
    #[error(transparent)]
    ControllerAddress(#[from] ListenerError),
    #[error("listeners: all listeners are controller listeners: add a listener for clients")]
    NoClientListener,
    #[error(
        "advertised.listeners cannot use the nonroutable meta-address 0.0.0.0. Use a routable IP address."
    )]
    AdvertisesWildcard,
    #[error("advertised.listeners: {0} is not one of listeners")]
    AdvertisesUnknown(Listener),
    #[error(
        "inter.broker.listener.name must be a listener name defined in advertised.listeners. The valid options based \
         on currently configured listeners are {}",
        known.join(",")
    )]
    UnknownInterBrokerListener { known: Vec<String> },
    #[error(
        "controller.quorum.auto.join.enable is true, but the node would form its own cluster: list all controllers in \
         controller.quorum.bootstrap.servers, or remove the setting"
    )]
    NothingToJoin,
    #[error(
        "controller.quorum.voters does not include node {0}, which has the controller role: add it, correct node.id, or \
         use process.roles=broker"
    )]
    NotAmongVoters(NodeId),
    #[error(
        "controller.quorum.bootstrap.servers has {address}, which is this node's address for clients: use the controllers' \
         ports, usually {USUAL_CONTROLLER_PORT}"
    )]
    BootstrapsAtClientListener { address: String },
    #[error(
        "listeners has {0}, but process.roles=controller serves no clients: remove it, or add the broker role"
    )]
    ClientListenerOnController(Listener),
    #[error("controller.quorum.voters has {voter}, but each entry must have the form id@host:port")]
    InvalidVoter { voter: String },
    #[error("controller.quorum.voters has the id or the address of {voter} twice")]
    DuplicateVoter { voter: String },
    #[error(
        "controller.quorum.voters has more than {VOTERS_MAX} controllers: most clusters use three or five"
    )]
    TooManyVoters,
}

/// A `metadata.version` that is unknown, too old or too new.
#[derive(PartialEq, Eq, Debug, Error)]
#[error(
    "Ringlog does not support metadata.version {name:?}: choose a version from {lowest} to {highest}"
)]
pub struct UnknownMetadataVersion {
    pub(super) name: String,
    pub(super) lowest: &'static str,
    pub(super) highest: &'static str,
}

/// A rule for several settings together is broken (Kafka's `KafkaConfig.validateValues`).
#[derive(Debug, Error)]
pub(super) enum BrokerSettingsError {
    #[error(
        "node {controller} is the cluster's controller in controller.quorum.voters, but this is node {node}: use \
         process.roles=broker, or list this node in controller.quorum.voters"
    )]
    OtherController { controller: NodeId, node: NodeId },
    #[error(
        "controller.quorum.bootstrap.servers has {server}: write host:port, without the node's id"
    )]
    IdInBootstrapServer { server: String },
    #[error(
        "process.roles=broker needs the addresses of the cluster's controllers: set controller.quorum.bootstrap.servers, \
         or add the controller role for a single-node cluster"
    )]
    NoControllers,
    #[error(
        "controller.quorum.voters has a controller with the id {0}: choose another node.id for the broker"
    )]
    IdOfController(NodeId),
    #[error(
        "other brokers need the listener {name}, which is missing: set inter.broker.listener.name to one of listeners"
    )]
    NoInterBrokerListener { name: String },
    #[error("ringlog.advertise=per-core works only on a single node, not in a multi-node cluster")]
    PerCoreInCluster,
    #[error(
        "node.id must be below {CORE_NODE_ID_STEP} where ringlog.advertise is per-core: a core's id is \
         node.id + {CORE_NODE_ID_STEP} x its number"
    )]
    IdTooHighForCores,
    #[error(
        "cordoned.log.dirs: {directory} is not in log.dirs: list directories from log.dirs, or use * alone for all of them"
    )]
    UnknownCordonedDirectory { directory: String },
    #[error("ringlog.admin.listener.name: {name} is not one of listeners")]
    UnknownAdminListener { name: String },
    #[error("{setting} is {address}: write {scheme}HOST:PORT")]
    InvalidMetricsAddress {
        setting: &'static str,
        address: String,
        scheme: &'static str,
    },
    #[error(transparent)]
    Service(#[from] ServiceSettingsError),
    #[error("ringlog.cluster.id: use at most 255 letters, digits, dots, - and _")]
    InvalidClusterId,
    #[error("ringlog.cluster.metadata.version: {0}")]
    NewMetadataVersion(#[from] UnknownMetadataVersion),
    #[error(
        "ringlog.cluster.metadata.version is below 3.9, which has only static quorums: set controller.quorum.voters"
    )]
    TooOldForDynamicQuorum,
    #[error(
        "ringlog.cluster.metadata.version is below 3.5-IV2, which introduced SCRAM: raise it, or remove ringlog.scram.initial.users"
    )]
    TooOldForScram,
    #[error("ringlog.scram.initial.users: {0}: use the output of `ringlog user hash NAME`")]
    InvalidInitialUsers(VerifierError),
    #[error(
        "group.share.{name} ({value}) must be from group.share.min.{name} ({least}) to \
         group.share.max.{name} ({most})"
    )]
    ShareDefaultOutOfBounds {
        name: &'static str,
        value: i64,
        least: i64,
        most: i64,
    },
    #[error("ringlog.group.overrides has {entry:?}: write GROUP:NAME:VALUE")]
    MalformedOverride { entry: String },
    #[error(
        "ringlog.group.overrides has {entry:?}: {name} is not one of Ringlog's own group settings"
    )]
    UnknownOverride { entry: String, name: String },
    #[error("ringlog.group.overrides has {entry:?}: {why}")]
    InvalidOverride { entry: String, why: InvalidValue },
    #[error("log.cleaner.threads must be at least 1.")]
    NoCleanerThreads,
    #[error("log.roll.ms must be greater than or equal to 1")]
    RollTooShort,
    #[error("log.roll.jitter.ms must be greater than or equal to 0")]
    NegativeRollJitter,
    #[error("log.retention.ms must be unlimited (-1) or, greater than or equal to 1")]
    ZeroRetention,
    #[error(
        "log.cleaner.min.compaction.lag.ms ({min}) must not exceed log.cleaner.max.compaction.lag.ms ({max})"
    )]
    CompactionLagBounds { min: i64, max: i64 },
    #[error(
        "group.min.session.timeout.ms ({min}) must not exceed group.max.session.timeout.ms ({max})"
    )]
    SessionTimeoutBounds { min: i32, max: i32 },
}

/// A setting of the registry or of the proxy is wrong. `service` is `registry` or `proxy`.
#[derive(Debug, Error)]
pub enum ServiceSettingsError {
    #[error(
        "ringlog.{service}.listeners has {address}: write http://HOST:PORT or https://HOST:PORT"
    )]
    InvalidAddress { service: String, address: String },
    #[error("ringlog.{service}.listener.name: {listener} is not one of listeners")]
    UnknownListener { service: String, listener: String },
    #[error(
        "ringlog.{service}.listeners has https, but the listener {listener} has no certificate: set \
         ringlog.{service}.listener.name to a listener with TLS"
    )]
    NoCertificate { service: String, listener: String },
    #[error(
        "ringlog.{service}.listeners has http, but the listener {listener} requires client certificates (mTLS): use https, \
         or set ringlog.{service}.listener.name"
    )]
    NeedsHttps { service: String, listener: String },
    #[error(
        "ringlog.{service}.listeners needs passwords or tokens, but the listener {listener} has only GSSAPI: set \
         ringlog.{service}.listener.name to a different listener"
    )]
    OnlyKerberos { service: String, listener: String },
    #[error(
        "ringlog.{service}.cors.origins has {origin}: write SCHEME://HOST or SCHEME://HOST:PORT without a path or a wildcard, \
         or only *"
    )]
    InvalidOrigin { service: String, origin: String },
    #[error(
        "ringlog.proxy.principals has {principal}: write User:NAME, and separate users with a semicolon"
    )]
    InvalidPrincipal { principal: String },
    #[error("ringlog.proxy.advertised.url is {url}: write http://HOST:PORT or https://HOST:PORT")]
    InvalidAdvertisedUrl { url: String },
    #[error("ringlog.registry.topic: {0}")]
    InvalidTopic(TopicNameError),
    #[error("ringlog.registry.topic: {topic} is an internal topic")]
    InternalTopic { topic: String },
    #[error("ringlog.audit.topic: {topic} is the schema registry's topic")]
    SharesAuditTopic { topic: String },
}
