//! The bounds that several crates share, and those of the crates that do I/O. Each has its reason.

/// The unit of direct I/O: every write begins and ends on a multiple of it. 4 KiB suits all current disks.
pub const PAGE_BYTES: u64 = 4096;

/// Shards of one process. The mesh needs memory for the queues between each pair of them.
pub const SHARDS_MAX: usize = 256;

/// The memory for which the broker starts one shard by default. With less, its buffers would hold only a few requests.
#[doc(hidden)]
pub const SHARD_MEMORY_BYTES_MIN: u64 = 128 << 20;

/// The memory in the free lists of one shard. It must cover all requests that one journal write completes at once.
#[doc(hidden)]
pub const RECYCLED_BYTES_MAX: usize = 4 << 20;

/// The largest capacity of a recycled value. Clients send requests of at most a megabyte by default.
#[doc(hidden)]
pub const RECYCLED_CAPACITY_MAX: usize = 1 << 20;

/// Without io_uring: the writes that a shard makes side by side in one data directory, and as many syncs. A file system commits
/// syncs together only if they overlap. Threads start with the need.
#[doc(hidden)]
pub const DISK_THREADS_MAX: usize = 16;

/// The default of `socket.request.max.bytes`, as in Kafka.
pub const REQUEST_BYTES_MAX_DEFAULT: usize = 100 << 20;

/// Blocking jobs in flight on one shard: enough to hide a disk's latency, and few enough to wait for.
pub const BLOCKING_JOBS_MAX: usize = 256;

/// Descriptors that belong to no shard: the admin server's connections, the metadata log and the lock file.
pub const PROCESS_DESCRIPTORS: usize = ADMIN_CONNECTIONS_MAX + 32;

/// Descriptors that a shard needs for itself: rings, timers, bells, its listener, and files that are being replaced.
pub const SHARD_DESCRIPTORS: usize = 48;

/// The fewest descriptors of a shard: its own, and some for segments and connections.
pub const SHARD_DESCRIPTORS_MIN: usize = SHARD_DESCRIPTORS + 32;

/// Connections of the admin server. A further one replaces the one whose last request is the oldest.
pub const ADMIN_CONNECTIONS_MAX: usize = 64;

/// The assigned partitions that are read for all members of a group. Each has a copy of its topic's name, and the
/// members choose names and numbers.
pub const ASSIGNED_PARTITIONS_SHOWN_MAX: usize = 200_000;

/// The partitions that a search for the readers of topics names in OffsetFetch. The response has 20 bytes for each of them, even for a
/// group that does not read them. With more partitions, the search asks for all offsets of each group.
#[doc(hidden)]
pub const OFFSET_FETCH_NAMED_PARTITIONS_MAX: usize = 16;

/// The default limit for the connections of a shard in their TLS handshake or login. Each may hold 128 KiB, and wait for a
/// millisecond of CPU time.
pub const STRANGERS_MAX: usize = 1000;

/// The shortest pause between requests to the provider, whatever the settings say.
pub const PROVIDER_PAUSE_MS_MIN: u64 = 100;

/// The shortest pause before a refresh that an unknown key id causes. Strangers can invent ids without end.
pub const PROVIDER_ASKED_MS_MIN: u64 = 3000;

/// The longest time for which a login waits for that refresh, and the time between its checks.
pub const PROVIDER_KEY_WAIT_MS_MAX: u64 = 2 * PROVIDER_ASKED_MS_MIN;
pub const PROVIDER_KEY_POLL_MS: u64 = 50;

/// The time between two readings of a file with keys or a token, and between requests for a token of unknown lifetime.
pub const PROVIDER_FILE_CHECK_MS: u64 = 10_000;

/// The shortest time between two requests for the broker's own token, even if it expires sooner.
pub const PROVIDER_TOKEN_MS_MIN: u64 = 1000;

/// The different sources of keys, or of tokens. Each has a thread. A broker needs at most one for each listener.
pub const PROVIDER_SOURCES_MAX: usize = 64;

/// The longest wait for room in systemd's socket. It is full only while systemd itself hangs.
pub const NOTIFY_MS_MAX: u64 = 5_000;

/// The time that a starting broker asks systemd for, again and again. A process that is frozen for longer fails to start.
pub const START_EXTENSION_MS: u64 = 60_000;

/// How often a thread that waits for another node checks its patience, such as whether another controller has taken over.
pub const CONTROLLER_CHECK_MS: u64 = 200;

/// A text that a person hands in as a whole. The largest real ones, bundles of certificates, have some hundred KiB.
#[doc(hidden)]
pub const TEXT_BYTES_MAX: usize = 16 << 20;

/// A smaller step of the wall clock is no jump. The two clocks are read one after the other, so their difference varies a little.
pub const CLOCK_JUMP_MS_MIN: i64 = 1_000;

/// Forward jumps of the wall clock that are remembered. Each suspension of the machine is one. Older jumps count as right.
pub const CLOCK_JUMPS_MAX: usize = 1024;
