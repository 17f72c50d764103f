//! The bounds of this crate, and those of the crates that it uses. Each has its reason, and relations between them are checked at compile time.

pub use ringlog_config::limits::*;

/// Producer ids in one block of the metadata log. A restart loses the rest of a block.
pub const PRODUCER_ID_BLOCK: i64 = 1000;

/// Producer ids that are ahead of the clock follow it modulo this number. That is 12 days, and allows millions of skips.
pub(crate) const PRODUCER_ID_CYCLE: i64 = 1 << 40;

/// The range of the clock that producer ids follow, in milliseconds: 278 years. These ids stay below 2^53, so JSON keeps them exact.
pub(crate) const PRODUCER_ID_CLOCK_MS: i64 = 1 << 43;

/// How long the use of a quota is remembered after a client has left. Kafka remembers it as long.
pub const QUOTA_BUCKET_IDLE_MS: u64 = 3_600_000;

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

/// The states of all patterns in the allowlist of Strimzi's metrics reporter. About 500 whole names of metrics fit.
pub(crate) const ALLOWLIST_SIZE_MAX: usize = 65_536;

/// The default memory for one shard's fetch sessions: over 200,000 partitions. A client without a session names its partitions
/// in each request.
pub const FETCH_SESSIONS_BYTES_MAX: usize = 64 << 20;

/// The interval at which a shard checks its connections and partitions.
pub const UPKEEP_INTERVAL_MS: u64 = 1000;

/// Records in a batch of a metadata snapshot. Kafka reads batches of up to 8 MiB, and a string has up to 32 KiB.
pub const SNAPSHOT_BATCH_RECORDS_MAX: usize = 200;

/// ACLs that one DeleteAcls request may compare with its filters, which takes the control thread some 50 ms. The filters of a
/// large request could otherwise keep it busy for minutes, and its answer would repeat the same ACLs for each of them.
pub const COMPARED_ACLS_MAX: usize = 1_000_000;

/// The bytes of one class of events that wait for the audit file or topic. Requested changes have another limit.
pub const AUDIT_BACKLOG_BYTES_MAX: usize = 4 << 20;

/// The changes that one request may name: as many as Kafka's controller makes at once.
pub const AUDIT_CHANGES_MAX: usize = 10_000;

/// The changes of one principal that are in progress or not written yet. A client may send a large request while the last one is written.
pub const AUDIT_UNWRITTEN_CHANGES_MAX: usize = 3 * AUDIT_CHANGES_MAX;

/// The settings in one event: more than a topic has. Further ones get further events.
/// And the characters of each text: more than a topic's name has.
pub const AUDIT_SETTINGS_MAX: usize = 64;
pub const AUDIT_TEXT_CHARS_MAX: usize = 256;

/// A connection that keeps reading or writing a topic gets an event this often. It remembers so many topics.
pub const AUDIT_REPEAT_MS: i64 = 60_000;
pub const AUDIT_RECENT_MAX: usize = 10_000;

/// A budget keeps this part of its core's share, whatever the others use. Otherwise a start with too many transactional ids
/// would leave no room for any member of a group.
pub(crate) const BUDGET_FLOOR_DIVISOR: usize = 20;

/// Transactional ids: about five million. They stay for a week, and Flink takes one for each subtask and checkpoint.
#[doc(hidden)]
pub const TRANSACTIONAL_IDS_BUDGET_BYTES: usize = 2 << 30;

/// The members of groups: hundreds of thousands of ordinary size.
#[doc(hidden)]
pub const GROUP_MEMBERS_BUDGET_BYTES: usize = 1 << 30;

/// Committed offsets: more than ten million.
#[doc(hidden)]
pub const GROUP_OFFSETS_BUDGET_BYTES: usize = 2 << 30;

/// The share-partitions of share coordinators, without their batches: about four million.
#[doc(hidden)]
pub const SHARE_PARTITIONS_BUDGET_BYTES: usize = 1 << 30;

/// One response about groups, offsets or transactions: the largest group with topic names of 60 characters, or five million
/// transactional ids of 80. Without a limit, a tiny request could return the data of all coordinators.
#[doc(hidden)]
pub const RESPONSE_BYTES_DEFAULT: usize = 512 << 20;

/// A principal must leave this part of what the others have left. It is small, because all clients of a broker without logins
/// are one principal.
pub(crate) const BUDGET_RESERVE_DIVISOR: usize = 10;

/// Loaded state leaves a reserve however large it is, so each restart can add a tenth of a budget. That ends at this multiple.
pub(crate) const BUDGET_OVERDRAFT_FACTOR: usize = 2;

/// Kafka does not start with less memory for the keys of each thread that compacts.
pub const CLEANER_BUFFER_BYTES_MIN: i64 = 1 << 20;

/// Topics on the metrics page, with five series each. Beyond that, it shows the largest ones.
pub const METRICS_TOPICS_MAX: usize = 2_000;

/// Groups on the page, with three series each. Beyond that, it shows those with the most members.
pub const METRICS_GROUPS_MAX: usize = 2_000;

/// Pairs of a group and a topic on the page, with three series each. Beyond that, it shows those that lag most.
pub const METRICS_LAGS_MAX: usize = 5_000;

/// Linked topics on the page, with two series each. Beyond that, it shows those that lag most.
#[doc(hidden)]
pub const METRICS_LINK_LAGS_MAX: usize = 2_000;

/// Client libraries on the page. Clients choose the names. Beyond that, it shows those with the most connections.
pub const METRICS_LIBRARIES_MAX: usize = 100;

/// Throttled clients that a shard remembers, and that the page shows. Clients choose their ids. The most recent ones stay.
#[doc(hidden)]
pub const METRICS_THROTTLED_MAX: usize = 200;

/// Replicas on the page under Kafka's names, with eight series each. Beyond that, it shows those in trouble, then the largest.
#[doc(hidden)]
pub const METRICS_REPLICAS_MAX: usize = 5_000;

/// Spans of time in which a partition remembers when its records arrived. Each needs 24 bytes. With 32, a span is
/// shorter than its age, even after a month.
pub const TIMELINE_SPANS_MAX: usize = 32;

/// Different refusals that a shard remembers. Each needs at most a few KiB, and a new one is compared with all of them.
pub const REFUSALS_KEPT_MAX: usize = 256;

/// The default of `ringlog.delegation.tokens.max`. Every user may create tokens, and each change copies their index.
pub const DELEGATION_TOKENS_MAX: usize = 100_000;

/// The tokens of one owner that earlier releases allowed. Owners share the tokens like any other budget.
pub const OWNER_TOKENS_MAX: usize = 4_000;

/// The renewers of one token. Tools name one or two. This bound and the next grow with `ringlog.request.decoded.max.bytes`.
pub const TOKEN_RENEWERS_MAX: usize = 32;

/// The bytes of all names in one token: owner, requester and renewers.
pub const TOKEN_NAMES_BYTES_MAX: usize = 4096;
/// The expired tokens that one batch of the metadata log removes, as in Kafka.
pub const TOKENS_REMOVED_TOGETHER_MAX: usize = 1000;

/// A line of `ringlog produce`. It is larger than a whole request, also as UTF-16.
#[doc(hidden)]
pub const INPUT_LINE_BYTES_MAX: usize = 512 << 20;

/// If so many bytes of its input have no line feed, CR ends its lines. By default, a broker takes a quarter of it as a record.
#[doc(hidden)]
pub const INPUT_WITHOUT_LINE_FEED_BYTES_MAX: usize = 4 << 20;

/// The different remarks about its input. Each line could have fields with new names.
#[doc(hidden)]
pub const INPUT_NOTES_MAX: usize = 100;

/// The references to `config.providers` in one file, and the bytes of all their values. Real files have one for each password or
/// certificate. Each reference may read a file.
#[doc(hidden)]
pub const PROVIDED_REFERENCES_MAX: usize = 10_000;
#[doc(hidden)]
pub const PROVIDED_BYTES_MAX: usize = 64 << 20;

/// The Secrets and ConfigMaps that one file refers to. Each costs a request, and up to 1 MiB until all references have their
/// values. Strimzi's files refer to two.
#[doc(hidden)]
pub const PROVIDED_OBJECTS_MAX: usize = 100;

/// The accounts for which a process remembers that their password needs its other reading. A broker has two, and the console one
/// for each visitor with such a password.
#[doc(hidden)]
pub const REREAD_ACCOUNTS_MAX: usize = 256;

/// The listeners, the features and the data directories of one node's registration, each. Decisions compare them in pairs.
pub(crate) const REGISTERED_ITEMS_MAX: usize = 1_000;

/// How long an election after a crash waits for a replica whose broker is down, if the topic allows unclean elections. That is
/// enough for nodes that start together, and adds little to an outage if one stays away.
pub(crate) const ABSENT_REPLICA_WAIT_MS: i64 = 5_000;

/// The same for a broker that is starting. It is known to come, but may have much to recover.
pub(crate) const STARTING_REPLICA_WAIT_MS: i64 = 30_000;

/// How long it waits for the report of an active broker, which normally precedes the next heartbeat. Earlier releases send none.
pub(crate) const LOG_END_WAIT_MS: i64 = 10_000;

/// The leader epochs of a replica in such a report. A replica that is further ahead cannot show that it continues another log.
#[doc(hidden)]
pub const REPORTED_EPOCHS_MAX: usize = 8;

/// The time between two checks for such elections, unless a broker or a report arrives. Each looks at all partitions.
pub(crate) const ELECTION_CHECK_MS: i64 = 250;

/// The share of a disk that automatic moves may fill. The rest is for the growth of its partitions.
pub(crate) const DISK_SHARE_MAX: f64 = 0.9;

/// A disk takes replicas up to one such step above the cluster's mean, and gives some away above two. Retention changes sizes by
/// less than that.
pub(crate) const DISK_SHARE_STEP: f64 = 0.05;

/// The least number of deleted topics that an image remembers. Shards, coordinators and tiered storage need an id only until they
/// have acted on the deletion.
pub(crate) const DELETED_TOPICS_REMEMBERED: usize = 1 << 14;

/// A starting broker looks for missed topic deletions from this many records before its stored position. It may have received
/// the last records of its previous run without acting on them.
pub(crate) const MISSED_DELETIONS_MARGIN_RECORDS: i64 = 4_096;

/// A smaller partition frees too little of a disk to be worth a move.
pub(crate) const DISK_MOVE_BYTES_MIN: u64 = 1 << 20;

/// Brokers may differ by one replica or leader, and by this part of the mean. So a new topic seldom causes a move.
pub(crate) const COUNT_TOLERANCE_DIVISOR: usize = 20;

/// A new preferred leader needs no copy, so this many count as one move.
pub(crate) const LEADERS_PER_MOVE: usize = 10;

/// The length of the cluster id of a link's source, which every copy stores. Kafka's ids have 22 characters, and Redpanda's have 45.
pub(crate) const SOURCE_CLUSTER_ID_BYTES_MAX: usize = 255;

/// The brokers of a link's source. A link may keep a connection to each of them.
pub(crate) const SOURCE_BROKERS_MAX: usize = 2_000;

/// The range from which a cluster with links picks its next producer id. No cluster counts or skips up to it, two clusters practically
/// never pick neighbors, and it is far below the bit that marks copied ids. It begins above the schema registry's fixed id, after which a
/// single node of an earlier release may have continued.
#[doc(hidden)]
pub const LINKED_PRODUCER_IDS: std::ops::Range<i64> = 1 << 55..1 << 59;

/// The default for the offsets that a failover skips beyond the source's last known end. The source may have assigned them to records
/// that the link never saw.
#[doc(hidden)]
pub const FAILOVER_GAP_DEFAULT: i64 = 1_000_000;
