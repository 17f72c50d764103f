//! The bounds of the control plane and the admin port.

use super::LOGIN_REQUEST_BYTES_MAX;

/// The smallest length of the metadata log for a snapshot. A start reads this much at once.
pub const METADATA_LOG_BYTES_MAX: u64 = 4 << 20;

/// Space after the end of the metadata log that is reserved for a full disk. The deletion of a topic needs a few
/// hundred bytes.
pub const METADATA_RESERVE_BYTES: u64 = 64 << 10;

/// Topics that one log line names. One request or one changed default may affect thousands.
pub const TOPICS_NAMED_MAX: usize = 10;

/// The longest duration of an admin connection. Any scrape is faster.
pub const ADMIN_CONNECTION_MS_MAX: u64 = 60_000;

/// How long a shutdown waits for the shards, which have `DRAIN_MS_MAX` for their own work.
pub const STOP_MS_MAX: u64 = 25_000;

/// How long another broker may take for a response: Kafka's default of `replica.socket.timeout.ms`.
pub const PEER_RESPONSE_MS_MAX: u64 = 30_000;

/// The pause before another attempt to reach the active controller.
pub const CONTROLLER_RETRY_MS: u64 = 100;

/// How long a controller may take to accept a connection, or to answer a fetch of the metadata log: Kafka's default of
/// `controller.quorum.request.timeout.ms`. If it is frozen or cut off, the broker must find its successor before its own session
/// of 9 s ends.
pub const CONTROLLER_SILENCE_MS_MAX: u64 = 2_000;

/// How long a broker believes that the session with its id is that of its own last process. Kafka's default is 9 s.
#[doc(hidden)]
pub const PREVIOUS_SESSION_MS_MAX: i64 = 12_000;

/// How long a controller may take for a heartbeat or a change of the ISR: half of a session, as in Kafka. The broker then sends
/// it again on a new connection. After a cut, the old one may need much longer to recover.
pub const CONTROLLER_DECISION_MS_MAX: u64 = 4_500;

/// How long a client's request may wait for the active controller. Clients give up after 30 s.
pub const CONTROLLER_ANSWER_MS_MAX: u64 = 25_000;

/// A snapshot of the cluster's metadata, which is in memory while it arrives. 100,000 partitions have 20 MB.
pub const METADATA_SNAPSHOT_BYTES_MAX: usize = 1 << 30;

/// How long a shutdown waits until other brokers lead the partitions of this one.
pub const LEAVE_MS_MAX: u64 = 20_000;

/// The most bytes of an admin request's head: an ordinary token, and as much again. Proxies allow less.
pub const ADMIN_HEAD_BYTES_MAX: usize = 2 * LOGIN_REQUEST_BYTES_MAX;

/// The connections of a metrics port. A new connection replaces the least recently used connection. A few Prometheus servers need
/// one each, and each may hold a page of several megabytes for a client that has not authenticated.
#[doc(hidden)]
pub const METRICS_PORT_CONNECTIONS_MAX: usize = 16;

/// The connections of the port with the console's key. A browser needs one, for a moment.
pub const CONSOLE_KEY_CONNECTIONS_MAX: usize = 8;

/// The file descriptors of a metrics port: its connections, its socket, and its runtime's file descriptors.
#[doc(hidden)]
pub const METRICS_PORT_DESCRIPTORS: u64 = METRICS_PORT_CONNECTIONS_MAX as u64 + 8;

/// The size of the JMX exporter's configuration file. A ConfigMap of Kubernetes cannot be larger.
#[doc(hidden)]
pub const JMX_EXPORTER_CONFIG_BYTES_MAX: u64 = 1 << 20;

/// How long Cruise Control's reporter waits for the shards, or for a broker. The default interval leaves time for several such waits.
#[doc(hidden)]
pub const REPORTER_WAIT_MS_MAX: u64 = 10_000;

/// The shortest interval of that reporter, whatever its setting is. Each report visits all replicas of the broker.
#[doc(hidden)]
pub const REPORTER_INTERVAL_MS_MIN: u64 = 100;

/// The pause between the reporter's attempts to create its topic before the first report. Cruise Control waits only about a minute
/// for that topic.
#[doc(hidden)]
pub const REPORTER_START_RETRY_MS: u64 = 5_000;

/// How long the reporter waits for a broker to learn of the new topic. A broker usually needs a few milliseconds.
#[doc(hidden)]
pub const REPORTER_NEW_TOPIC_MS_MAX: u64 = 2_000;

/// How long a scrape waits for the shards, twice. Prometheus gives up after 10 s by default.
pub const SURVEY_WAIT_MS_MAX: u64 = 3_000;

/// Scrapes reuse a survey for this multiple of the time that it took. So a flood of them costs a shard at most 5%.
pub const SURVEY_REST_FACTOR: u32 = 20;

/// The longest time for which they do that, so that a shard that was slow once does not freeze the page.
pub const SURVEY_REST_MS_MAX: u64 = 5_000;

/// Log lines about topics and brokers. One request may create thousands of topics.
pub const CHANGE_LOG_LINES_MAX: u32 = 200;

/// How long a node that is a controller, too, tries to hand over its partitions without a quorum. An election takes half of it.
#[doc(hidden)]
pub const LEAVE_WITHOUT_QUORUM_MS_MAX: u64 = 3_000;

/// A broker repeats the report about its leaderless replicas this often, because a new active controller has none. An election
/// waits five times as long for it.
#[doc(hidden)]
pub const LOG_END_REPEAT_MS: i64 = 2_000;

/// The starts that a data directory remembers. Only a registration that arrives after this many further starts is mistaken for a
/// rollback of the directory.
#[doc(hidden)]
pub const STARTS_REMEMBERED_MAX: usize = 32;

/// The pause after a broker has stored its metadata position. It bounds the syncs that a burst of metadata changes causes.
#[doc(hidden)]
pub const POSITION_PAUSE_MS: u64 = 1_000;

/// A broker stops after this many responses that prove that the controllers have lost metadata, unless a controller with its
/// metadata answers in between. A single stray controller therefore stops no broker.
#[doc(hidden)]
pub const DIVERGED_RESPONSES_MAX: u32 = 20;

/// The same for responses of a leader whose epoch has ended. A deposed leader of Kafka gives them too, until its fetch timeout ends.
#[doc(hidden)]
pub const OUTDATED_RESPONSES_MAX: u32 = 100;

/// The pause between two checks that all controller addresses lead to one cluster.
#[doc(hidden)]
pub const SPLIT_CHECK_MS: u64 = 1_000;

/// The checks that must find the same two leaders of different epochs. A deposed leader resigns sooner.
#[doc(hidden)]
pub const SPLIT_CHECKS_MIN: u64 = 5;
