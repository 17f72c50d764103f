//! The bounds and times of a quorum, each with its reason.

pub use ringlog_metadata::limits::VOTERS_MAX;

/// The unit of all times. After a leader's death, the others stand for election one tick apart.
pub const TICK_MS: u64 = 50;

/// The time between two heartbeats of a leader.
pub const HEARTBEAT_TICKS: usize = 4;

/// The default silence after which a leader is replaced, or resigns. A silent host must be replaced within three seconds, and
/// its brokers have to find the successor within their session.
pub const ELECTION_TICKS: usize = 20;

/// How long a controller that knows of no leader stands for election more often than that.
pub const URGE_TICKS: usize = 60;

/// How long such a controller leaves to an election that has begun, if the disks are fast.
pub const VOTING_TICKS: usize = 6;

/// The same as a number of syncs. The candidate, a voter and the winner each replace `quorum-state`, which takes two.
#[doc(hidden)]
pub const VOTING_SYNCS: u64 = 6;

/// The leader's timeout as a number of syncs. A new follower needs up to five before its first response.
#[doc(hidden)]
pub const LEADER_TIMEOUT_SYNCS: u64 = 8;

/// The shortest timeout of a leader that the settings can ask for. It must outlast one late heartbeat.
#[doc(hidden)]
pub const LEADER_TIMEOUT_MS_MIN: u64 = 500;

/// The slowest sync to which the timeouts adapt. A disk that is slower hangs, and its node should be replaced.
#[doc(hidden)]
pub const SYNC_MS_MAX: u64 = 5_000;

/// The latest syncs whose median counts. An election has enough syncs to replace most of them.
#[doc(hidden)]
pub const SYNC_SAMPLES: usize = 3;

/// How long a voter remembers that another voter has committed records that it lacks. That voter repeats it in each election.
#[doc(hidden)]
pub const REPORTED_COMMIT_TICKS: usize = 100;

/// The epochs that a recovery skips. The lost voters may have used later epochs than the surviving node knows.
#[doc(hidden)]
pub const RECOVERY_EPOCH_LEAP: i32 = 1_000;

/// Batches in one message. A larger batch travels alone.
pub const MESSAGE_BYTES_MAX: usize = 1 << 20;

/// Messages with batches that a follower has not confirmed.
pub const IN_FLIGHT_MESSAGES_MAX: usize = 32;

/// Controllers that follow a leader without a vote, and the silence after which it forgets one.
pub const VISITORS_MAX: usize = 2 * VOTERS_MAX;
pub const VISITOR_TICKS: usize = 100;

/// The highest epoch that a controller takes over from another. A stray request must not use up all epochs.
pub const EPOCH_MAX: i32 = i32::MAX / 2;

/// The highest one that it takes from a request of Kafka. That leaves room for elections.
pub const FOREIGN_EPOCH_MAX: i32 = EPOCH_MAX / 2;

/// Beyond that, the most by which one message raises the epoch. At [`EPOCH_MAX`], no election would be possible.
pub const EPOCH_LEAP_MAX: i32 = 1 << 16;
