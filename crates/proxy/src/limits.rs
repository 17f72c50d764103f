//! The bounds of the proxy, each with its reason. Those of its HTTP server are in [`ringlog_registry::limits`].

use std::time::Duration;

/// The body of a request, or one record of a stream. A record of 1 MiB has a third more in base64.
pub(crate) const BODY_BYTES_MAX: usize = 8 << 20;

/// The memory for each byte of a body: the body itself, its records, their batches, and the produce request.
pub(crate) const BODY_WEIGHT: usize = 4;

/// The records of one request, and the partitions or topics that one request names.
pub(crate) const ITEMS_MAX: usize = 100_000;

/// The requests that talk to the brokers at the same time, each on a thread. Records wait for a leader or a quota without one.
pub(crate) const THREADS: usize = 32;

/// The keys and values that are converted by a schema at the same time. That can take thirty times their size in memory.
pub(crate) const CONVERSIONS_MAX: usize = 2;

/// How long the proxy waits for a broker, and repeats a request while leaders change. Kafka's controllers need about 12 seconds.
pub(crate) const BROKER_ANSWER_MAX: Duration = Duration::from_secs(15);

/// How long a login at the brokers is kept for the caller's next request.
pub(crate) const CLIENT_IDLE_MAX: Duration = Duration::from_secs(60);

/// The batches that the proxy makes, unless the topic takes only smaller ones.
pub(crate) const BATCH_BYTES: usize = 512 << 10;

/// One write to a leader has about so many bytes at most.
pub(crate) const WRITE_BYTES: usize = 4 << 20;

/// The times that one request writes again without refused records. Each time finds at least ten of a batch, if it has so many.
pub(crate) const SEARCH_WRITES_MAX: usize = 200;

/// How long a write waits for a silent leader, before it looks for another one and is repeated. That broker may be frozen.
pub(crate) const LEADER_SILENCE_MAX: Duration = Duration::from_secs(3);

/// How long records wait for their caller's quota. Few clients of HTTP wait longer for an answer.
pub(crate) const QUOTA_WAIT_MAX: Duration = Duration::from_secs(60);

/// The memory of all requests that wait for a leader or a quota, and what a record's result counts in it. They get at most
/// half of the proxy's budget.
pub(crate) const WAITING_BYTES_MAX: usize = 256 << 20;
pub(crate) const RESULT_BYTES: usize = 1 << 10;

/// The steps of all conversions of a request, so that it frees its thread. Each byte that they make is a step, too.
pub(crate) const REQUEST_STEPS_MAX: usize = 100_000_000;

/// What a schema counts in them, and one that must be parsed again because the registry's cache cannot hold all of the request's.
pub(crate) const SCHEMA_STEPS: usize = REQUEST_STEPS_MAX / 1000;
pub(crate) const REPARSING_STEPS: usize = REQUEST_STEPS_MAX / 20;

/// How long records wait for a topic that the brokers create for them.
pub(crate) const CREATION_WAIT: Duration = Duration::from_secs(5);

/// The consumers of a node. Each has a thread, and a connection to each broker that it reads from.
pub(crate) const CONSUMERS_MAX: usize = 1000;
pub(crate) const DESCRIPTORS_PER_CONSUMER: usize = 4;

/// The name of a group or of a consumer.
pub(crate) const NAME_BYTES_MAX: usize = 255;

/// The requests that wait for one consumer. It serves one at a time.
pub(crate) const COMMANDS_MAX: usize = 8;

/// How long a request for records waits by default, and at most.
pub(crate) const POLL_WAIT: Duration = Duration::from_secs(1);
pub(crate) const POLL_WAIT_MAX: Duration = Duration::from_secs(60);

/// The bytes of keys and values in one answer, unless its first record has more, and that record as JSON.
pub(crate) const POLL_BYTES_MAX: usize = 4 << 20;
pub(crate) const RECORD_JSON_BYTES_MAX: usize = 32 << 20;

/// A poll reserves memory for at least one batch of the default maximum size, because a fetch returns whole batches.
pub(crate) const POLL_BYTES_MIN: usize = 1 << 20;

/// The JSON for each reserved byte of records, and all memory for that byte: the fetched and decompressed copies count, too.
pub(crate) const POLL_JSON_WEIGHT: usize = 4;
pub(crate) const POLL_WEIGHT: usize = POLL_JSON_WEIGHT + 2;

/// One poll may reserve this part of the free budget. Responses shrink as the budget fills, so many consumers fit.
pub(crate) const POLL_SHARE_DIVISOR: usize = 4;

/// A batch after decompression.
pub(crate) const INFLATED_BYTES_MAX: usize = 128 << 20;

/// A consumer's heartbeats, and the silence after which its group goes on without it, as after a crash of this node.
pub(crate) const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
pub(crate) const SESSION_TIMEOUT: Duration = Duration::from_secs(30);

/// How long after its last records a client may hold up a rebalance. If it commits them in time, no other member repeats them.
pub(crate) const HANDOVER_MAX: Duration = Duration::from_secs(10);
const _: () = assert!(HANDOVER_MAX.as_secs() < BROKER_ANSWER_MAX.as_secs());

/// How long a consumer waits at first for another node's answer to a fetch, a heartbeat or a commit. Its other partitions wait, too.
pub(crate) const PROMPT_ANSWER_MAX: Duration = Duration::from_secs(2);

/// How long a request waits for the answer before it to arrive. After that, a poll returns the same records again.
pub(crate) const SENDING_WAIT: Duration = Duration::from_secs(1);

/// The answers in a row whose records are repeated because a reset followed them. Some load balancers end every connection with a
/// reset, and a consumer behind them would never advance.
pub(crate) const RESETS_REPEATED_MAX: usize = 3;

/// How long the stop of a node waits for its consumers to leave their groups.
pub(crate) const LEAVING_MAX: Duration = Duration::from_secs(2);

/// A consumer asks for its topics at least this often. A new ACL can show it one that has not changed.
pub(crate) const TOPICS_AGE_MAX: Duration = Duration::from_secs(30);
