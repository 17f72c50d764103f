//! The settings of brokers, topics and groups, without I/O.
//!
//! Each setting is one row in [`table`]. The row gives its definition, its synonyms, its typed field and its entry in the manual.
//! A value comes from the first of three sources: the topic's or group's own setting, the broker's settings, or the default.
//!
//! | to see | look at |
//! | --- | --- |
//! | the format of a row | [`setting`] |
//! | how a text becomes a value | [`ConfigDef`] |
//! | the broker's settings at startup, and after a change | [`BrokerConfig::parse`], [`BrokerConfig::with_dynamic`] |
//! | a topic's settings | [`TopicConfig::resolve`] |
//! | the settings of cluster links | [`link`] |
//! | DescribeConfigs | [`describe_broker_config`], [`describe_topic_config`] |
//! | unknown and misspelled names, and settings that must not be ignored | [`unknown`], [`near_misses`], [`guards`], [`protections`] |
//!
//! The tables follow Kafka's `LogConfig`, `GroupConfig` and `AbstractKafkaConfig`, but the descriptions are Ringlog's own.
#![doc(hidden)]
#![forbid(unsafe_code)]

mod admin;
mod audit;
mod authorizer;
mod broker;
mod changed;
mod client;
mod cluster;
mod compat;
#[doc(hidden)]
pub mod connections;
mod cordon;
#[doc(hidden)]
pub mod cruise_control;
mod def;
mod describe;
mod dynamic;
mod encryption;
mod error;
#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;
mod group_settings;
#[doc(hidden)]
pub mod guards;
mod host;
mod identity;
mod initial_users;
#[doc(hidden)]
pub mod java;
mod kerberos;
#[doc(hidden)]
pub mod librdkafka;
#[doc(hidden)]
pub mod limit;
#[doc(hidden)]
pub mod limits;
#[doc(hidden)]
pub mod link;
mod listener;
mod metrics_ports;
#[doc(hidden)]
pub mod near_misses;
mod node;
mod oauth;
mod peers;
#[doc(hidden)]
pub mod properties;
#[doc(hidden)]
pub mod protections;
pub mod provider;
mod quorum;
#[doc(hidden)]
pub mod quota;
#[doc(hidden)]
pub mod reassign;
#[doc(hidden)]
pub mod references;
mod releases;
#[doc(hidden)]
pub mod remote;
mod reporters;
mod secrets;
mod security;
mod services;
#[doc(hidden)]
pub mod setting;
mod share_settings;
#[doc(hidden)]
pub mod table;
mod tiers;
mod tls;
mod tokens;
mod topic;
#[doc(hidden)]
pub mod topic_name;
#[doc(hidden)]
pub mod unknown;
mod values;
mod voter;

#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;

#[doc(hidden)]
pub use audit::AuditSettingsError;
pub use audit::{AuditKind, AuditSettings, is_public};
#[doc(hidden)]
pub use authorizer::OF_AUTHORIZER;
#[doc(hidden)]
pub use authorizer::{AUTHORIZER, STANDARD as STANDARD_AUTHORIZER};
pub use broker::{BrokerConfig, ConfigWarning, FetchZeroCopy};
#[doc(hidden)]
pub use changed::StoredSettingsError;
pub use changed::{READ_AT_START, is_of_authentication, is_of_store, store_def};
#[doc(hidden)]
pub use client::{ClientSecurityError, read_client_security};
pub use cluster::FetchLimits;
#[doc(hidden)]
pub use cluster::JmxNaming;
pub use compat::client_security;
pub use connections::{listener_limit_def, may_block_addresses};
pub use def::{Check, ConfigDef, ConfigProblem, ConfigType, InvalidValue, Status, Value};
#[doc(hidden)]
pub use describe::describe_created_topic;
pub use describe::{
    ConfigEntry, ConfigSource, ConfigSynonym, describe_broker_config, describe_broker_defaults,
    describe_client_metrics_config, describe_group_config, describe_topic_config,
};
pub use dynamic::DynamicConfigs;
#[doc(hidden)]
pub use dynamic::THROTTLED_RATES;
#[doc(hidden)]
pub use error::{ServiceSettingsError, UnknownMetadataVersion};
pub use group_settings::{ConsumerGroupSettings, StreamsGroupSettings};
#[doc(hidden)]
pub use identity::{CLUSTER_ID, is_cluster_id};
#[doc(hidden)]
pub use initial_users::INITIAL_USERS;
#[doc(hidden)]
pub use listener::listener_names;
pub use listener::{Listener, security_protocol};
#[doc(hidden)]
pub use metrics_ports::{MetricsPort, MetricsPortKind, REPORTER_ALLOWLIST};
#[doc(hidden)]
pub use peers::MissingOption;
pub use peers::{PeerSecurity, Peers};
#[doc(hidden)]
pub use quorum::SPLIT_CLUSTER;
#[doc(hidden)]
pub use releases::{NEW_METADATA_VERSION, SCRAM_SINCE, metadata_version_named};
pub use security::{ENABLED_MECHANISMS, ListenerSecurity, Logins, SecurityProtocol};
pub use share_settings::{
    DEAD_LETTER_AFTER_MS, DEAD_LETTER_SKIP, ShareGroupSettings, ShareOffsetReset,
    ShareStateSettings,
};
#[doc(hidden)]
pub use table::{CLIENT_METRICS_CONFIGS, GROUP_CONFIGS};
pub use table::{TOPIC_CONFIGS, broker_config_def, run_time_config_def, topic_config_def};
#[doc(hidden)]
pub use tiers::RemoteLimits;
pub use tls::{
    ClientCertificates, Keystore, PeerTls, Place, REJECTED_BY_CONTROLLERS, REJECTED_CERTIFICATE,
    Tls,
};
pub use tokens::TokenSettings;
#[doc(hidden)]
pub use topic::tiered::{check_still_tiered, tier_of};
pub use topic::{ThrottledReplicas, TopicConfig};
pub use unknown::unknown_setting;
#[doc(hidden)]
pub use voter::VoterConfig;

use ringlog_auth::{access, sasl};
use ringlog_base as base;
use ringlog_log::log;
use ringlog_protocol as protocol;
