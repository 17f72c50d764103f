//! What a shard knows of its clients.

pub mod admission;
pub mod allowance;
pub mod arrivals;
pub mod peer;
pub mod pressure;
pub mod registry;
pub mod session;
pub mod share_sessions;
