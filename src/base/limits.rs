//! Every bound of the broker, with its reason. Relations between them are checked at compile time.

mod audit;
mod batches;
mod budgets;
mod cleaning;
mod cluster;
mod console;
mod groups;
mod logins;
mod metrics;
mod node;
mod shares;
mod supervisor;
mod tokens;
mod transactions;

pub use audit::*;
pub use batches::*;
pub(crate) use budgets::*;
pub use cleaning::*;
pub use cluster::*;
pub use console::*;
pub use groups::*;
pub use logins::*;
pub use metrics::*;
pub use node::*;
pub use shares::*;
pub use supervisor::*;
pub use tokens::*;
pub use transactions::*;

/// The unit of direct I/O: every write begins and ends on a multiple of it. 4 KiB suits all current disks.
pub const PAGE_BYTES: u64 = 4096;

/// Shards of one process. The mesh needs memory for the queues between each pair of them.
pub const SHARDS_MAX: usize = 256;

/// The distance between the node ids of two cores of a broker, if cores are advertised as nodes. The broker's own id
/// must be below it, so that cores of different brokers never share an id.
pub const CORE_NODE_ID_STEP: i32 = 10_000;

const _: () = assert!((SHARDS_MAX as i64) * (CORE_NODE_ID_STEP as i64) < i32::MAX as i64);

/// The most bytes that one search by time reads and decompresses: a few large batches. One is enough unless a producer
/// wrote a wrong maximum timestamp. A search may also decompress the largest batch that the broker accepts.
pub const SEARCH_BYTES_MAX: usize = 32 << 20;

/// The bytes that recovery reads at a time after the end of the valid batches, to distinguish an incomplete write from damage.
/// It needs no more memory than a large batch.
pub const RECOVERY_LOOKAHEAD_BYTES: usize = 4 << 20;

/// Bytes of a string on the wire: Kafka's own limit, which the old 16-bit lengths set.
pub const STRING_BYTES_MAX: usize = i16::MAX as usize;

/// Memory for the arrays of one decoded message. Record bytes are not copied and do not count.
pub const DECODED_BYTES_MAX: usize = 32 << 20;

/// The same for a client's request, since its size determines the work on the core. A metadata request for 100,000
/// topics needs 3 MiB, and a fetch of as many partitions 6 MiB. It is the default of `ringlog.request.decoded.max.bytes`, with
/// which the other bounds on the content of one request grow.
pub const REQUEST_DECODED_BYTES_MAX: usize = 8 << 20;

/// The highest value of that setting. The response to such a request still fits into a frame.
pub(crate) const REQUEST_DECODED_BYTES_SETTING_MAX: usize = 16 * REQUEST_DECODED_BYTES_MAX;

/// A request below this part of a bound is far from it, and is not worth the work of watching.
pub(crate) const REQUEST_WATCHED_DIVISOR: usize = 8;

/// The default of `socket.request.max.bytes`, as in Kafka.
pub const REQUEST_BYTES_MAX_DEFAULT: usize = 100 << 20;

/// Characters of a topic name. With a partition number after it, it must fit in a directory name.
pub const TOPIC_NAME_CHARS_MAX: usize = 249;

/// Partitions that one request may create. A larger request is refused as a whole, before any partition is placed.
pub const PARTITIONS_PER_REQUEST_MAX: usize = 10_000;

/// Bytes of the partitions that a request names, each with the name of its topic and an error message. 100,000 partitions
/// of topics with the longest names fit. Beyond that, the connection is closed. A topic that does not exist may have a
/// name of 32 KiB. Repeated for each partition, it would cause a response of several GiB.
pub const NAMED_BYTES_MAX: usize = 32 << 20;

const _: () = assert!(NAMED_BYTES_MAX >= 100_000 * (TOPIC_NAME_CHARS_MAX + 64));

/// The highest default number of partitions. One topic with its settings must fit in one metadata change.
pub const DEFAULT_PARTITIONS_MAX: usize = PARTITIONS_PER_REQUEST_MAX - 100;

/// Settings of groups, brokers and client metrics in one response: those of 5,000 groups, or of every core of a large
/// host. Each needs about 100 bytes.
pub const DESCRIBED_SETTINGS_MAX: usize = 100_000;

/// Producer ids in one block of the metadata log. A restart loses the rest of a block.
pub const PRODUCER_ID_BLOCK: i64 = 1000;

/// Batches of one partition whose exact positions are kept in memory (32 bytes each); reads before them scan.
pub const RECENT_BATCHES_MAX: usize = 2048;

/// Producers that are about to begin a transaction in one partition. Beyond that, they have to ask again.
pub const PRODUCERS_MAX: usize = 65_536;

/// The first reservation of a new segment. It is small, so that a thousand idle partitions do not fill a disk.
pub const RESERVE_STEP_MIN_BYTES: u64 = 64 << 10;

/// The largest single reservation, and so the most disk space that a partition holds without using it.
pub const RESERVE_STEP_MAX_BYTES: u64 = 64 << 20;

/// Acknowledgements that wait for one partition, and the same number of watchers. Its connections cannot have more in
/// flight.
pub const PARKED_MAX: usize = 65_536;

const _: () = assert!(SHARD_ARRIVING_BYTES_MAX >= REQUEST_BYTES_MAX_DEFAULT);
const _: () = assert!(RESERVE_STEP_MIN_BYTES.is_multiple_of(PAGE_BYTES));
const _: () = assert!(RESERVE_STEP_MAX_BYTES.is_multiple_of(PAGE_BYTES));

/// Blocking jobs in flight on one shard: enough to hide a disk's latency, and few enough to wait for.
pub const BLOCKING_JOBS_MAX: usize = 256;

/// A coordinator's active segment is closed at this size, so that compaction can remove old records. At a start, the
/// coordinators of 50 partitions read this much of each, besides what is compacted: 200 MB, with two million commits.
pub const COORDINATOR_ACTIVE_BYTES_MAX: u32 = 4 << 20;

/// The memory for the latest record of each key while a coordinator loads: about 40,000 offsets. 50 coordinators may load at
/// the same time.
pub const LOAD_KEYS_BYTES_MAX: usize = 4 << 20;

/// The places of the table that may be full of other keys before the coordinator takes all records from it. A table that is
/// half full almost never has so many in a row.
pub const LOAD_PROBES_MAX: usize = 64;

/// The bytes that a move between data directories copies in one step, before others may read from the disk.
pub const MOVE_STEP_BYTES: u64 = 4 << 20;

/// The longest pause of a move that exceeds its quota, before it looks at the quota again.
pub const MOVE_REST_MS_MAX: u64 = 500;

/// Requests of one connection in flight. Clients keep about five, and responses leave in order anyway.
pub const CONNECTION_IN_FLIGHT_MAX: usize = 64;

/// Bytes of one connection's requests in flight. A larger request is accepted alone.
pub const CONNECTION_IN_FLIGHT_BYTES_MAX: usize = 8 << 20;

/// Bytes of responses that wait for one connection's socket. Beyond that, the connection starts no further request.
pub const CONNECTION_UNSENT_BYTES_MAX: u64 = 1 << 20;

/// Steps of a connection before other tasks on its core get their turn.
pub const CONNECTION_TURNS_PER_POLL: usize = 32;

/// The time limit for these steps together. A connection with endless requests adds this much to the latency of others.
pub const CONNECTION_TURN_US_MAX: u64 = 250;

/// Bytes of one shard's requests in flight. Two of the largest requests fit.
pub const SHARD_IN_FLIGHT_BYTES_MAX: usize = 256 << 20;

/// The limit for record bytes of one shard that are not on disk yet. Beyond it, a partition refuses a batch while an
/// earlier one is only in memory. Beyond twice the limit, all partitions refuse batches. Clients that wait for their
/// responses do not reach it. Clients that reconnect again and again while a disk hangs can reach it.
pub const SHARD_UNWRITTEN_BYTES_MAX: u64 = 512 << 20;

const _: () = assert!(SHARD_UNWRITTEN_BYTES_MAX >= 2 * SHARD_IN_FLIGHT_BYTES_MAX as u64);

/// The size of ordinary requests. Clients send batches of up to about 1 MiB.
pub const ORDINARY_REQUEST_BYTES_MAX: usize = 2 << 20;
/// Memory for one shard's partly received requests: this much for ordinary ones, and the same for larger ones. Beyond
/// it, they are read one at a time. The largest request fits.
pub const SHARD_ARRIVING_BYTES_MAX: usize = 128 << 20;
/// The memory that every connection may use for a partly received request: the bytes of one receive.
pub const ARRIVAL_FREE_BYTES: usize = 64 << 10;
/// How long a large request may make no progress while others need its memory: many round trips of any network.
pub const ARRIVAL_STALL_MS: i64 = 5_000;
/// How long a large request may be read alone: enough for 100 MiB on a network of 100 Mbit/s.
pub const ARRIVAL_TURN_MS_MAX: i64 = 10_000;
/// How long the use of a quota is remembered after a client has left. Kafka remembers it as long.
pub const QUOTA_BUCKET_IDLE_MS: u64 = 3_600_000;
/// The time between two clean-ups of what clients have used.
pub const QUOTA_CLEANUP_INTERVAL_MS: i64 = 60_000;
/// The memory for counters of quotas that no connection uses: ten thousand with short names. Those of connections come on
/// top. Without this limit, a client with a new id in each request could use any amount of memory.
pub const QUOTA_BUCKETS_UNUSED_BYTES_MAX: usize = 2 << 20;

/// Client instances that send telemetry requests and are remembered. Kafka remembers as many.
pub const CLIENT_INSTANCES_MAX: usize = 16_384;
/// How long a client instance is remembered after its last request, if its push interval is short.
pub const CLIENT_INSTANCE_IDLE_MS: i64 = 60_000;
/// Bytes of pushed metrics that wait to be read: thousands of ordinary pushes.
pub const CLIENT_PUSHES_BYTES_MAX: usize = 64 << 20;
/// Metrics of one client that are shown. A Java client has a few hundred, and more for each partition.
pub const CLIENT_SERIES_MAX: usize = 2_000;
/// Metrics of all clients that are shown. With ordinary labels, they take about 20 MB, and so does the metrics page.
pub const CLIENTS_SERIES_MAX: usize = 50_000;
/// Labels of a client's metric. Kafka's clients use up to four.
pub const CLIENT_LABELS_MAX: usize = 10;
/// Bytes of a name or a label that comes from a client.
pub const CLIENT_TEXT_BYTES_MAX: usize = 200;
/// Bytes of all labels of a client's metric. With it, the largest metrics page has about 50 MB.
pub const CLIENT_LABELS_BYTES_MAX: usize = 600;
/// The default limit for client metrics subscriptions. The patterns of all of them are checked for each new client.
pub const SUBSCRIPTIONS_MAX: usize = 1_000;
/// The states of a subscription's pattern. These patterns stay in memory, with up to 32 KiB each.
pub const SUBSCRIPTION_PATTERN_SIZE_MAX: usize = 1_024;

/// The bytes of a pattern: as many as Kafka's records can store. A list of a thousand topics fits.
pub(crate) const PATTERN_BYTES_MAX: usize = STRING_BYTES_MAX;
/// The states of a pattern that a match may visit at each position of a name. The names in a list do not count.
pub const PATTERN_SIZE_MAX: usize = 4_096;
/// The work for one name, or for all patterns that select a client. The largest pattern needs it for the longest name of a
/// topic. A step takes about 10 ns in the worst case, and ordinary patterns skip most of their steps.
pub const PATTERN_STEPS_MAX: usize = 256 * PATTERN_SIZE_MAX;
/// The work for many names after which the core does other work: about a millisecond in the worst case.
pub const PATTERN_STEPS_PER_TURN: usize = 100_000;
/// Levels of a pattern. Each one needs some stack, and a repeated group with alternatives has four.
pub const PATTERN_DEPTH_MAX: u32 = 64;

/// How long a connection beyond `connection_creation_rate` stays open without being read.
pub const REFUSED_CONNECTION_MS_MAX: i32 = 1_000;
/// How long a connection beyond `max.connection.creation.rate` takes at most to notice a changed limit.
pub const DELAYED_CONNECTION_CHECK_MS: u64 = 500;

/// Log lines per second of one shard about faulty connections.
pub const FAULT_LOG_LINES_PER_SECOND: u32 = 5;

/// Characters of the reason in such a line. It can contain names that the client chose.
pub const FAULT_LOG_CHARS_MAX: usize = 500;

/// Characters of a client's id, and of its library's name and version, that the log shows.
pub const CLIENT_NAME_CHARS_MAX: usize = 64;

/// The default memory for one shard's fetch sessions: over 200,000 partitions. A client without a session names its partitions
/// in each request.
pub const FETCH_SESSIONS_BYTES_MAX: usize = 64 << 20;

/// Bytes of one write. One such write at a time reaches the disk's full bandwidth.
pub const WRITE_BYTES_MAX: u64 = 4 << 20;

/// Memory for the written tails of a shard's partitions, for readers. Bytes that are not written yet always stay in
/// memory.
pub const TAIL_POOL_BYTES_MAX: usize = 32 << 20;

/// Operations of a shard's disk ring that the kernel processes at a time.
pub const DISK_RING_ENTRIES: u32 = 256;

/// Segment files that a shard keeps open; each takes two descriptors.
pub const OPEN_FILES_PER_SHARD_MAX: usize = 1024;

/// How long opening a segment waits if the limit of open files is reached and all are in use by slow readers.
pub const OPEN_FILES_WAIT_MS_MAX: i64 = 1000;

/// Descriptors that belong to no shard: the admin server's connections, the metadata log and the lock file.
pub const PROCESS_DESCRIPTORS: usize = ADMIN_CONNECTIONS_MAX + 32;

/// Descriptors that a shard needs for itself: rings, timers, bells, its listener, and files that are being replaced.
pub const SHARD_DESCRIPTORS: usize = 48;

/// The fewest descriptors of a shard: its own, and some for segments and connections.
pub const SHARD_DESCRIPTORS_MIN: usize = SHARD_DESCRIPTORS + 32;

/// The interval at which a shard checks its connections and partitions.
pub const UPKEEP_INTERVAL_MS: u64 = 1000;

/// The pause between two rounds of writing recovery points. After a kill, the stored points are at most this old.
pub const RECOVERY_POINT_PAUSE_MS: u64 = 100;

/// Recovery points in one round. Each takes about 10 us of a blocking thread, so they use less than 1% of it.
pub const RECOVERY_POINTS_PER_ROUND: usize = 64;

/// How long a partition must be idle before its tail shrinks to one page.
pub const QUIET_MS: i64 = 5000;

/// How long a shutdown waits for requests in flight.
pub const DRAIN_GRACE_MS: i64 = 2_000;

/// How long a shutdown waits for a client to close its connection after the last answer. Most do it at once.
pub const FAREWELL_MS_MAX: u64 = 250;

/// How long a shutdown waits for requests and disks before it leaves the rest to recovery.
pub const DRAIN_MS_MAX: i64 = 20_000;

/// The smallest length of the metadata log for a snapshot. A start reads this much at once.
pub const METADATA_LOG_BYTES_MAX: u64 = 4 << 20;

/// Space after the end of the metadata log that is reserved for a full disk. The deletion of a topic needs a few
/// hundred bytes.
pub const METADATA_RESERVE_BYTES: u64 = 64 << 10;

/// Records in a batch of a metadata snapshot. Kafka reads batches of up to 8 MiB, and a string has up to 32 KiB.
pub const SNAPSHOT_BATCH_RECORDS_MAX: usize = 200;

/// Topics that one log line names. One request or one changed default may affect thousands.
pub const TOPICS_NAMED_MAX: usize = 10;

/// Connections of the admin server. A further one replaces the oldest.
pub const ADMIN_CONNECTIONS_MAX: usize = 64;

/// The longest duration of an admin connection. Any scrape is faster.
pub const ADMIN_CONNECTION_MS_MAX: u64 = 60_000;

/// How long a shutdown waits for the shards, which have [`DRAIN_MS_MAX`] for their own work.
pub const STOP_MS_MAX: u64 = 25_000;

const _: () = assert!(STOP_MS_MAX > DRAIN_MS_MAX as u64);

/// How long the first produce requests of a partition wait while its files cannot be created, mostly because a deleted
/// topic still uses the directory. Then they are refused, well before clients time out (30 s), and the broker keeps
/// trying.
pub const DIRECTORY_WAIT_MS_MAX: i64 = 5_000;

/// New partitions whose first files one blocking job creates. Many share its syncs, but the first ones must not wait
/// for too long.
pub const FOUNDED_TOGETHER_MAX: usize = 256;

/// How long a metadata change waits until deleted partitions have left their directories. A working disk is always
/// faster, and clients time out later (30 s).
pub const RETIRE_WAIT_MS_MAX: i64 = 5_000;

/// How long a fetch waits before it checks again, if its partition has too many watchers, or if memory is short for
/// its many partitions while it waits.
pub const CROWDED_WATCH_MS: u64 = 1000;

/// Batches of messages from other cores that a shard handles before its own work gets a turn.
pub const MESH_TURNS: u32 = 4;

/// The requests that wait for one coordinator while its replicas commit nothing. Clients then give up, and add their retries.
pub const COORDINATOR_WAITING_MAX: usize = 50_000;

/// The largest gap between two batches that a follower accepts: a year of a million records a second. It needs a segment for
/// every two billion offsets.
pub const OFFSET_GAP_MAX: i64 = 1 << 45;

/// Refusals of one request in the audit log. A request can name thousands of resources, and the log must stay readable.
pub const AUDITED_REFUSALS_MAX: usize = 100;

/// ACLs that one DeleteAcls request may compare with its filters, which takes the control thread some 50 ms. The filters of a
/// large request could otherwise keep it busy for minutes, and its answer would repeat the same ACLs for each of them.
pub const COMPARED_ACLS_MAX: usize = 1_000_000;
