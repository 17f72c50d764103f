//! The bounds of the crates `node`, `control` and `console`, each with its reason. They have a crate of their own because
//! `ringlog::base::limits` offers them without the feature `broker`, too.
#![forbid(unsafe_code)]

mod console;
mod control;

pub use console::*;
pub use control::*;
pub use ringlog_coordinator::limits::*;

/// Settings of groups, brokers and client metrics in one response: those of 5,000 groups, or of every core of a large
/// host. Each needs about 100 bytes.
pub const DESCRIBED_SETTINGS_MAX: usize = 100_000;

/// The time in which a new client must log in. Clients with slow cores need a second for a SCRAM password. Without this
/// limit, strangers could hold connections until they count as idle.
pub const LOGIN_MS_MAX: u64 = 20_000;

/// Log lines of one shard, or of a controller, about requests that it answered with an error.
pub const REFUSAL_LOG_LINES_MAX: u32 = 20;

/// The write-backs that the shards of a data directory share, in addition to their own, while its disk is behind. A single active shard
/// then has twelve. Fewer leave a cloud volume idle between commits. More would lengthen its queue for all other writes.
#[doc(hidden)]
pub const SHARED_WRITE_BACKS: usize = 9;
