//! The bounds of replication, and of requests to other nodes.

use super::FOLLOWER_WAIT_MS_MAX;

/// The time between two writes of the checkpoint files that Kafka reads, as in Kafka. After a kill, Kafka reads the records of
/// about this time again.
pub const CHECKPOINT_INTERVAL_MS: i64 = 60_000;

/// How long a request for the latest records waits until they are synced. A working disk is always faster, and clients
/// time out later (30 s).
pub const READABLE_WAIT_MS_MAX: i64 = 5_000;

/// How long a connection to another broker may take. It is tried again.
pub const PEER_CONNECT_MS_MAX: u64 = 5_000;

/// How soon a coordinator asks a silent follower again for its leader epoch, and notices that the follower has left the ISR.
pub const WITNESS_PAUSE_MS: u64 = 50;

/// The single requests of a shard that are in flight to one other broker, each on a connection of its own. Further ones wait.
pub const BUSY_LINKS_MAX: usize = 128;

/// The connections to another broker that a shard keeps for its next single requests. More are opened when many
/// transactions end at the same time, and closed afterwards.
pub const IDLE_LINKS_MAX: usize = 32;

/// How long a client in a cluster waits for a new topic or a producer id. Its later requests wait behind that one, and it asks
/// again anyway.
pub const CONTROLLER_WAIT_MS_MAX: u64 = 500;

/// A response of another broker. A fetch may exceed [`FOLLOWER_FETCH_BYTES_MAX`](super::FOLLOWER_FETCH_BYTES_MAX) by one batch of any size.
pub const PEER_RESPONSE_BYTES_MAX: usize = 1 << 30;

/// How long Metadata waits for the election after a leader's death, and how often it looks. If that leader was also the active
/// controller, two elections are needed, and the first one may have to be repeated after 300 ms.
pub(crate) const ELECTION_PATIENCE_MS: i64 = 600;
pub(crate) const ELECTION_LOOK_MS: u64 = 5;

/// How much later than a client a broker may notice that another one has died.
pub(crate) const NOTICE_MS: u64 = 5;

/// Metadata requests of a connection with a shorter pause between them are one burst.
pub(crate) const NOTICE_REST_MS: i64 = 50;

/// The pause after a fetch that the leader has refused. After an election, the leader may need a moment.
pub const FOLLOWER_RETRY_MS: u64 = 100;

/// The time between two looks of a follower at all its partitions. In between, it looks only at those that may have changed.
pub(crate) const FOLLOWER_SURVEY_MS: i64 = 500;

/// The partitions in streams that such a look includes. Beyond that they take turns, because their stream checks them, too.
pub(crate) const SURVEYED_SEATS_MAX: usize = 1_000;

/// How long a fetcher keeps a connection that it does not need. A firewall may forget a silent one, and the next fetch would hang.
pub(crate) const FOLLOWER_IDLE_MS_MAX: i64 = 2_000;

/// The least that a push counts in the window. That bounds the number of those that wait.
pub(crate) const STREAM_PUSH_BYTES_MIN: usize = 2 << 10;

/// The pushed bytes that may wait for a follower's disk, unless memory is short. The stream then stands still.
pub(crate) const STREAM_WINDOW_BYTES: usize = 8 << 20;

/// A leader reads no reports while this much waits for its follower's socket. One push is mostly far smaller.
pub(crate) const STREAM_UNSENT_BYTES_MAX: u64 = 4 << 20;

/// A frame with a follower's reports. It has at most [`COPIED_PARTITIONS_PER_TURN`] of them.
pub(crate) const STREAM_REPORTS_BYTES_MAX: usize = 16 << 10;

/// How long a new high watermark waits for records to travel with. Consumers that read from the follower wait that much longer.
pub(crate) const STREAM_OFFSETS_MS: u64 = 10;

/// Streams may take this part of the descriptors that a core has for connections. Further followers fetch.
pub(crate) const STREAM_DESCRIPTORS_DIVISOR: usize = 4;

/// The pause after a stream has ended. Its partitions are fetched meanwhile.
pub(crate) const STREAM_RETRY_MS: i64 = 2_000;

/// The partitions, and the bytes, that a follower copies before other tasks of the core get their turn. Each takes about 0.2 ms.
pub(crate) const COPIED_PARTITIONS_PER_TURN: usize = 128;
pub(crate) const COPIED_BYTES_PER_TURN: usize = 512 << 10;

/// The time between two looks at replicas whose disk is full or damaged. It is longer than the fetches that their leader may
/// still have of them.
pub const ASIDE_CHECK_MS: u64 = 750;

const _: () = assert!(ASIDE_CHECK_MS > FOLLOWER_WAIT_MS_MAX as u64);

/// The pause between two checks of a log that failures have asked for. A failure that no damage explains may repeat with each
/// request.
pub(crate) const SUSPICION_PAUSE_MS: u64 = 2_000;

/// A follower that gets the same records for longer cannot take them. It is longer than a fetch waits by default, because a fetch
/// may read them again while it waits for more.
pub(crate) const FOLLOWER_STUCK_MS: i64 = 1_000;

/// The replicas of a shard that read from their leaders for a repair at once. Each has a connection of its own.
pub(crate) const REPAIRS_MAX: usize = 4;

/// The largest damaged part that is replaced in its file. It is in memory until it has proved to fit.
pub(crate) const PATCH_BYTES_MAX: u32 = 16 << 20;

/// How long a repair asks its leader for a damaged batch. The leader then checks its own copy.
pub(crate) const REPAIR_STUCK_MS: i64 = 3 * FOLLOWER_STUCK_MS;

/// The shortest pause after a failed repair, unless another broker leads.
pub(crate) const REPAIR_PAUSE_MS_MIN: i64 = 5_000;

/// The pause is also this many times as long as the attempt, which may have read a large log.
pub(crate) const REPAIR_PAUSE_FACTOR: i64 = 4;

/// The free part of a disk from which on its replicas return. With less, they would soon fill it again, and each return is a
/// change of the cluster's metadata.
pub const ROOM_TO_RETURN_SHARE: u64 = 20;

/// The same in bytes, for large disks.
pub const ROOM_TO_RETURN_BYTES: u64 = 1 << 30;

/// How long a follower waits for its disk before it fetches other partitions. A working disk is always faster.
pub const FOLLOWER_SAFE_MS_MAX: u64 = 100;

/// How long a follower keeps a response while its empty log moves to the first batch. That takes several syncs.
pub const FOLLOWER_RESTART_MS_MAX: u64 = 5_000;

/// The changes of the ISR in one request. A controller decides them in one piece, and sends no heartbeat meanwhile.
pub(crate) const ISR_CHANGES_PER_REQUEST_MAX: usize = 10_000;

/// The pause before a change of the ISR is sent again.
pub const ISR_RETRY_MS: u64 = 50;
