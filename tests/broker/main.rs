//! Tests of the binary over raw connections and with its own commands. The few that compare with Kafka are skipped without it.
#![cfg(feature = "broker")]
#![expect(unreachable_pub, reason = "a test binary exports nothing")]

#[path = "../common/mod.rs"]
mod common;

mod active_indexes;
mod answers;
mod balance;
mod bench;
mod check;
mod checksums;
mod clock_jumps;
mod closed_connections;
mod command_line;
mod compaction;
mod copies;
mod counters;
mod cruise_control;
mod deletion;
mod deposed_coordinators;
mod disk;
mod durability;
mod elections;
mod evicted_aborts;
mod fetch_sessions;
mod figures;
mod host;
mod host_limits;
mod hostile;
mod idempotence;
mod journal;
mod lifecycle;
mod links;
mod log_dirs;
mod memory;
mod neighbours;
mod packaging;
mod per_core;
mod placement;
mod power_cut;
mod proxy;
mod quorum;
mod quotas;
mod registry;
mod released;
mod retention;
mod security;
mod setups;
mod share_sessions;
mod spread;
mod strimzi_agent;
mod telemetry;
mod tiered;
mod zero_copy;
