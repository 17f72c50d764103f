//! The bounds of groups, their members and their offsets.

use super::{GROUP_MEMBER_RECORD_BYTES_MAX, STREAMS_TASK_RECORD_BYTES};

/// The tasks of a Streams application, with the default `max.message.bytes`. To assign 20,000 takes the core about 50 ms.
pub const STREAMS_TASKS_MAX: i64 =
    (GROUP_MEMBER_RECORD_BYTES_MAX / STREAMS_TASK_RECORD_BYTES) as i64;

/// If the task for the timers of groups wakes up this late, the core was blocked.
pub const GROUP_TIMERS_LATE_MS: i64 = 100;

/// After such a delay, the time for which requests are served before members expire. All cores need this time to read
/// the requests in their sockets. It is short compared to a session.
pub const GROUP_CATCH_UP_MS: u64 = 200;

/// Partitions that one OffsetFetch names. Consumers name their own, and tools name none to get all. Each needs memory and time on
/// the core even if it does not exist.
pub const OFFSETS_PER_FETCH_MAX: usize = 500_000;

/// The states of share-partitions in one response to another broker. Brokers ask for a few at a time.
pub const GROUP_ANSWER_BYTES_MAX: usize = 128 << 20;

/// The encoded description of a streams group's topology: about ten thousand processors. It stays while the group is empty. The
/// bound grows with `ringlog.request.decoded.max.bytes`.
pub const TOPOLOGY_DESCRIPTION_BYTES_MAX: usize = 1 << 20;
