//! The bounds of this crate, and those of the crates that it uses. Each has its reason, and relations between them are checked at compile time.

pub use ringlog_metadata::limits::*;

/// The memory for the latest record of each key while a coordinator loads: about 40,000 offsets. 50 coordinators may load at
/// the same time.
pub const LOAD_KEYS_BYTES_MAX: usize = 4 << 20;

/// The places of the table that may be full of other keys before the coordinator takes all records from it. A table that is
/// half full almost never has so many in a row.
pub const LOAD_PROBES_MAX: usize = 64;

/// Characters of the reason in such a line. It can contain names that the client chose.
pub const FAULT_LOG_CHARS_MAX: usize = 500;

/// The assignments of one classic group that a scrape decodes without a pause. They normally fit in one batch of the log, 1 MiB.
pub(crate) const SURVEYED_ASSIGNMENT_BYTES_MAX: usize = 1 << 20;

/// Smaller groups are far from their limit, and are not worth the work of finding the largest.
pub(crate) const GROUP_WATCHED_BYTES_MIN: usize = 1 << 20;

/// The runs of waiting and finished records that a share-partition treats as one. Each job visits all such packs, and a record
/// that is due opens its own. This is about the square root of the most runs.
pub(crate) const DELAYS_PACKED_RUNS_MAX: usize = 128;

/// The member ids that nobody has joined with yet, which earlier releases allowed in one group. They count as memory of its
/// members.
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
#[doc(hidden)]
pub const COORDINATOR_BATCH_BYTES_MAX: usize = 64 << 20;

/// Groups and offsets that one step of a clean-up visits. This takes about a millisecond, and heartbeats wait for it.
pub const GROUP_CLEANUP_STEP: usize = 5_000;

/// The shortest time between the clean-ups that follow deletions of topics, so that many deletions share one.
pub const GROUP_CLEANUP_INTERVAL_MS: i64 = 1_000;

/// The topics and subtopologies of a Streams application: more than its record holds. Large ones have some hundreds.
pub const STREAMS_TOPICS_MAX: usize = 100_000;

/// A task with its epoch in the record of a member.
#[doc(hidden)]
pub const STREAMS_TASK_RECORD_BYTES: usize = 8;

/// Timers of members and rebalances that a coordinator handles before requests get their turn.
pub const GROUP_TIMERS_PER_STEP: usize = 1_000;

/// How long a group waits for a client that may have given up its member id, if the session is longer. Such a client
/// has not joined yet with the id that it was given, or its last heartbeat arrived after the end of its session.
/// Clients send a heartbeat every 3 s by default.
pub const GROUP_DOUBT_MS: i32 = 10_000;

/// The heartbeat intervals in which a consumer may report its new partitions, before it gets them again. An ordinary one needs
/// less than one.
pub const ASSIGNMENT_REPEAT_HEARTBEATS: i64 = 2;

/// The time for a member to send that description, before another one is asked. It is the clients' timeout for requests.
pub const TOPOLOGY_DESCRIPTION_RETRY_MS: i64 = 30_000;

/// The time in which the following numbers of log lines are counted.
pub const STORY_WINDOW_MS: u64 = 10_000;

/// Log lines about rebalances, of one coordinator. A deployment may replace all members of a group at once.
pub const REBALANCE_LOG_LINES_MAX: u32 = 30;

/// The records by which an acquisition may exceed its limits, to end with a batch. A batch can have millions of records,
/// and a member can give each its own state. With those in flight, they must fit in [`SHARE_STATE_BATCHES_MAX`].
pub const SHARE_BATCH_EXCESS_MAX: i64 = 20_000;

/// The unfinished records of a share-partition with delayed delivery, including those that wait. Each may need a batch of the
/// state, and another one for the finished records after it. This many are allowed for each MiB of `max.message.bytes` of
/// `__share_group_state`.
pub const SHARE_UNFINISHED_MAX: i64 = 10_000;

/// The MiB that count for it. The share coordinator copies the state with each write.
pub(crate) const SHARE_STATE_MIBS_MAX: i64 = 10;
const _: () =
    assert!(2 * SHARE_UNFINISHED_MAX + SHARE_BATCH_EXCESS_MAX <= SHARE_STATE_BATCHES_MAX as i64);

/// The decompressed bytes after which one search for delayed records begins no further batch.
pub const DELAY_SCAN_BYTES_MAX: usize = 16 << 20;

/// The ranges of a consumer group's overdue records after which one search begins no further batch. Their letters fill more
/// than one batch of the usual size.
pub const OVERDUE_RUNS_MAX: usize = 10_000;

/// The batches in the state of a share-partition. Its snapshot has 20 bytes for each, and must fit in one batch of the log
/// (1 MiB by default). A leader has at most 10,000 records in flight, and [`SHARE_BATCH_EXCESS_MAX`] more. The limit grows with
/// that of the unfinished records.
pub const SHARE_STATE_BATCHES_MAX: usize = 40_000;

/// The state that one step of a share coordinator's clean-up or pruning visits: a few hundred share-partitions.
pub const SHARE_STATE_STEP_BYTES: usize = 64 << 10;

/// The number of transactional ids in one partition of `__transaction_state` that earlier releases allowed, and their length.
/// [`TRANSACTIONAL_IDS_BUDGET_BYTES`] has replaced both.
pub const TRANSACTIONAL_IDS_MAX: usize = 100_000;
pub const TRANSACTIONAL_IDS_BYTES_MAX: usize = 16 << 20;

/// Transactional ids that one step of the search for unused ones visits. It takes less than a millisecond.
pub const TRANSACTIONAL_IDS_PER_STEP: usize = 5_000;

/// How long a transaction waits for the markers of the one before: the default of `add.partitions.to.txn.retry.backoff.max.ms`.
pub const TRANSACTION_WAIT_MS_MAX: i64 = 100;

/// Transactions that a coordinator aborts before requests get their turn.
pub const TRANSACTION_TIMERS_PER_STEP: usize = 1_000;
