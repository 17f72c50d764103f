//! The answers of a shard to the console's questions about its clients and its partitions.

use std::sync::Arc;

use super::{Identity, Refusal, Repeats};
use crate::base::{MonoMs, PartitionIndex};

#[derive(Debug, Default)]
pub struct ClientCensus {
    /// The newest connections, up to a limit.
    pub connections: Vec<OpenConnection>,
    /// The number of all connections.
    pub open: usize,
    pub refusals: Vec<(Refusal, Repeats)>,
}

#[derive(Debug)]
pub struct OpenConnection {
    /// No other connection of the shard ever has this number.
    pub number: u64,
    pub client: Identity,
    pub port: u16,
    pub opened: MonoMs,
    pub last_active: MonoMs,
}

#[derive(Debug, Default)]
pub struct PartitionCensus {
    /// The CPU time that the shard's thread has used since its start.
    pub cpu_us: u64,
    /// The time of that reading.
    pub at_us: u64,
    pub leaders: u64,
    pub followers: u64,
    pub size_bytes: u64,
    /// The largest come first.
    pub biggest: Vec<PartitionSize>,
}

#[derive(Debug)]
pub struct PartitionSize {
    pub topic: Arc<str>,
    pub partition: PartitionIndex,
    pub size_bytes: u64,
    pub leads: bool,
}
