//! The requests to compare, with one module for each group of APIs. Each scenario has its own topics and groups, and
//! lists are compared without those of earlier scenarios. No timer may fire: wait for an event, never for a time.

use crate::oracle::pair::Pair;

mod access;
mod alter_configs;
mod api_versions;
mod cluster;
mod cluster_admin;
mod configs;
mod consumer_group;
mod fetch;
mod fetch_session;
mod find_coordinator;
mod group_admin;
mod group_membership;
mod group_offsets;
mod group_static;
mod hostile;
mod idempotence;
mod log_admin;
mod metadata;
mod offsets;
mod partitions;
mod produce;
mod quotas;
mod settle;
mod share_fetch;
mod share_group;
mod share_state;
mod streams_group;
mod telemetry;
mod tokens;
mod topics;
mod transactions;
mod users;

/// The name and the function of a scenario.
pub type Scenario = (&'static str, fn(&mut Pair));

/// All scenarios in the order of execution. Metadata of all topics comes first, while there are only a few.
pub const ALL: &[Scenario] = &[
    ("api versions", api_versions::run),
    ("metadata", metadata::run),
    ("topics", topics::run),
    ("partitions", partitions::run),
    ("configs", configs::run),
    ("alter configs", alter_configs::run),
    ("cluster", cluster::run),
    ("cluster admin", cluster_admin::run),
    ("log admin", log_admin::run),
    ("client quotas", quotas::run),
    ("telemetry", telemetry::run),
    ("produce", produce::run),
    ("idempotence", idempotence::run),
    ("transactions", transactions::run),
    ("fetch", fetch::run),
    ("fetch session", fetch_session::run),
    ("share fetch", share_fetch::run),
    ("offsets", offsets::run),
    ("find coordinator", find_coordinator::run),
    ("group membership", group_membership::run),
    ("group static", group_static::run),
    ("group offsets", group_offsets::run),
    ("group admin", group_admin::run),
    ("consumer group", consumer_group::run),
    ("users", users::run),
    ("streams group", streams_group::run),
    ("share state", share_state::run),
    ("share group", share_group::run),
    ("hostile", hostile::run),
];

/// The scenarios for brokers with an authorizer.
pub const CONTROLLED: &[Scenario] = &[("access", access::run)];

/// The scenarios for brokers with an authorizer, whose clients log in.
pub const WITH_LOGINS: &[Scenario] = &[("delegation tokens", tokens::run)];

pub use tokens::options as with_logins;
