//! The bounds of groups, their members and their offsets.

use super::{GROUP_MEMBERS_BUDGET_BYTES, GROUP_OFFSETS_BUDGET_BYTES, RESPONSE_BYTES_DEFAULT};

/// The member ids that nobody has joined with yet, which earlier releases allowed in one group. They count as memory of its
/// members now.
pub const GROUP_PENDING_JOINS_MAX: usize = 100_000;

/// The memory limit for one group member: names, metadata for each protocol, and its assignment. The metadata of all
/// members must fit in one batch of the log (1 MiB by default), so this is far more than any client needs. It grows with
/// `ringlog.group.members.max.bytes`.
pub const GROUP_MEMBER_BYTES_MAX: usize = 8 << 20;

/// The value of a record of a consumer, streams or share group, with the default `max.message.bytes`. The rest of the batch is
/// for the key, which has two ids of up to 32 KiB.
pub const GROUP_MEMBER_RECORD_BYTES_MAX: usize = 960 << 10;

/// Bytes of records in one append of such a group. Only a record that is larger itself goes beyond it.
pub const GROUP_RECORDS_BYTES_PER_APPEND: usize = 512 << 10;

/// The memory limit for the members of one group: 2,500 that each name 3,000 topics. The core is busy while it describes a
/// group. The limit grows with `ringlog.group.members.max.bytes`.
pub const GROUP_MEMBERS_BYTES_MAX: usize = 128 << 20;

/// The default memory limit for the members of all groups of a shard.
pub const SHARD_MEMBERS_BYTES_MAX: usize = GROUP_MEMBERS_BUDGET_BYTES;

/// The default memory limit for the committed offsets of a shard. Beyond it, groups may commit only for partitions that already
/// have an offset. Offsets stay for days and are loaded again after a restart, so full memory would prevent a start.
pub const SHARD_OFFSETS_BYTES_MAX: usize = GROUP_OFFSETS_BUDGET_BYTES;

/// Members up to this size may use all memory that their principal may have. Larger ones must leave a reserve, so they do
/// not keep others out on a broker without logins.
pub const GROUP_MEMBER_ORDINARY_BYTES: usize = 64 << 10;

/// That reserve is this part of what the principal has. It is small enough for the warning to come before a refusal.
pub(crate) const GROUP_ORDINARY_RESERVE_DIVISOR: usize = 10;

const _: () = assert!(GROUP_MEMBER_BYTES_MAX <= GROUP_MEMBERS_BYTES_MAX);
const _: () = assert!(GROUP_MEMBERS_BYTES_MAX <= SHARD_MEMBERS_BYTES_MAX / 2);
const _: () = assert!(4 * GROUP_MEMBERS_BYTES_MAX <= RESPONSE_BYTES_DEFAULT);

/// Tombstones in one append of a clean-up. With keys of ordinary size, the batch is well below the default limit of 1
/// MiB.
pub const GROUP_TOMBSTONES_PER_APPEND: usize = 1_000;

/// Bytes of keys in one append of a clean-up. Group ids may have 32 KiB, and the batch must still be below a topic's
/// default limit.
pub const GROUP_TOMBSTONE_BYTES_PER_APPEND: usize = 512 << 10;

/// Bytes of offsets or tombstones in one append, unless `max.message.bytes` or compression allows more. The log checks its
/// limit, too, but only after the batch was built.
pub const GROUP_APPEND_BYTES_MAX: usize = 8 << 20;

/// More than any codec achieves with real offsets.
pub(crate) const GROUP_COMPRESSION_RATIO_MAX: usize = 32;

/// The uncompressed size of a coordinator's batch. A load must be able to hold it, and the core is busy while it is built.
pub(crate) const COORDINATOR_BATCH_BYTES_MAX: usize = 64 << 20;

/// Groups and offsets that one step of a clean-up visits. This takes about a millisecond, and heartbeats wait for it.
pub const GROUP_CLEANUP_STEP: usize = 5_000;

/// The shortest time between the clean-ups that follow deletions of topics, so that many deletions share one.
pub const GROUP_CLEANUP_INTERVAL_MS: i64 = 1_000;

/// The topics and subtopologies of a Streams application: more than its record holds. Large ones have some hundreds.
pub const STREAMS_TOPICS_MAX: usize = 100_000;

/// A task with its epoch in the record of a member.
pub(crate) const STREAMS_TASK_RECORD_BYTES: usize = 8;

/// The tasks of a Streams application, with the default `max.message.bytes`. To assign 20,000 takes the core about 50 ms.
pub const STREAMS_TASKS_MAX: i64 =
    (GROUP_MEMBER_RECORD_BYTES_MAX / STREAMS_TASK_RECORD_BYTES) as i64;

/// Timers of members and rebalances that a coordinator handles before requests get their turn.
pub const GROUP_TIMERS_PER_STEP: usize = 1_000;

/// If the task for the timers of groups wakes up this late, the core was blocked.
pub const GROUP_TIMERS_LATE_MS: i64 = 100;

/// After such a delay, the time for which requests are served before members expire. All cores need this time to read
/// the requests in their sockets. It is short compared to a session.
pub const GROUP_CATCH_UP_MS: u64 = 200;

/// How long a group waits for a client that may have given up its member id, if the session is longer. Such a client
/// has not joined yet with the id that it was given, or its last heartbeat arrived after the end of its session.
/// Clients send a heartbeat every 3 s by default.
pub const GROUP_DOUBT_MS: i32 = 10_000;

/// The heartbeat intervals in which a consumer may report its new partitions, before it gets them again. An ordinary one needs
/// less than one.
pub const ASSIGNMENT_REPEAT_HEARTBEATS: i64 = 2;

/// Partitions that one OffsetFetch names. Consumers name their own, and tools name none to get all. Each needs memory and time on
/// the core even if it does not exist.
pub const OFFSETS_PER_FETCH_MAX: usize = 500_000;

/// The states of share-partitions in one response to another broker. Brokers ask for a few at a time.
pub const GROUP_ANSWER_BYTES_MAX: usize = 128 << 20;

/// The encoded description of a streams group's topology: about ten thousand processors. It stays while the group is empty. The
/// bound grows with `ringlog.request.decoded.max.bytes`.
pub const TOPOLOGY_DESCRIPTION_BYTES_MAX: usize = 1 << 20;
/// The time for a member to send that description, before another one is asked. It is the clients' timeout for requests.
pub const TOPOLOGY_DESCRIPTION_RETRY_MS: i64 = 30_000;
