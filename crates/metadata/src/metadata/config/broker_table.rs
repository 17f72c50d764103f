//! The broker settings that Ringlog supports. Their names, types, defaults and bounds are Kafka's. Only `listeners`,
//! `log.dir` and `node.id` have other defaults, so that Ringlog starts without a file.

use super::def::*;
use crate::limits::{DEFAULT_PARTITIONS_MAX, MOVES_MAX};

/// Settings in effect, by name.
pub(super) const IN_EFFECT: &[ConfigDef] = defs! {
    list "advertised.listeners", distinct,
        in_effect("The addresses that clients connect to. Default: the addresses in listeners.");
    int "alter.log.dirs.replication.quota.window.num" = "11", at_least(1),
        in_effect("With alter.log.dirs.replication.quota.window.size.seconds: how long moves between data directories can save up their rate.");
    int "alter.log.dirs.replication.quota.window.size.seconds" = "1", at_least(1),
        in_effect("With alter.log.dirs.replication.quota.window.num: how long moves between data directories can save up their rate.");
    string "authorizer.class.name" = "",
        in_effect("Decides who may do what. Ringlog has Kafka's StandardAuthorizer. Without it, everyone may do everything.");
    boolean "auto.create.topics.enable" = "true",
        in_effect("Creates a topic when a client first asks for its metadata.");
    boolean "auto.leader.rebalance.enable" = "true",
        in_effect("In a cluster, leaders return to their preferred replicas 30 seconds after these are in sync.");
    int "broker.heartbeat.interval.ms" = "2000",
        in_effect("The time between two heartbeats to the controller.");
    int "broker.id" = "-1",
        in_effect("The older name of node.id. If both are set, they must be equal.");
    string "broker.rack",
        in_effect("The rack of this node. Clients use it to fetch from the closest replica.");
    int "broker.session.timeout.ms" = "9000",
        in_effect("How long a controller waits for a broker's heartbeat. Unless this or the interval is set, Ringlog's brokers get 2 seconds.");
    int "compression.gzip.level" = "-1", check(Check::Level(1, 9)), dynamic,
        in_effect("The gzip level for batches that the broker recompresses.");
    string "compression.type" = "producer", one_of(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]), dynamic,
        in_effect("The codec of stored batches; 'producer' keeps the producer's codec.");
    int "compression.zstd.level" = "3", between(-131_072, 22), dynamic,
        in_effect("The zstd level for batches that the broker recompresses.");
    list "config.providers" = "", distinct, dynamic,
        in_effect("The providers of values from variables and other files. They are read at the start.");
    int "connection.failed.authentication.delay.ms" = "100", at_least(0),
        in_effect("How long a client waits for the answer to a failed login.");
    long "connections.max.idle.ms" = "600000",
        in_effect("Closes connections that are idle for longer. Negative: never.");
    long "connections.max.reauth.ms" = "0",
        in_effect("The time after which a client must log in again. 0: never.");
    list "controller.listener.names", distinct,
        in_effect("Listeners for controllers only. A single node opens the first one, unless ringlog.quorum.enable is false.");
    boolean "controller.quorum.auto.join.enable" = "false",
        in_effect("Lets a controller become a voter by itself. Unless this is set, one that began with an empty directory does so once.");
    list "controller.quorum.bootstrap.servers" = "",
        in_effect("The addresses at which a broker asks for the cluster's controllers, as host:port.");
    int "controller.quorum.election.timeout.ms" = "1000", at_least(0),
        in_effect("How long an election may take before the next one begins. Unless this is set: 300 ms. Slow syncs extend it.");
    int "controller.quorum.fetch.timeout.ms" = "2000", at_least(0),
        in_effect("How long the active controller may be silent before it is replaced. Unless this is set: 1 s. Slow syncs extend it.");
    int "controller.quorum.request.timeout.ms" = "2000", at_least(0),
        in_effect("How long a controller waits for another one to accept its messages. Slow syncs extend it.");
    list "controller.quorum.voters" = "",
        in_effect("The cluster's controllers, as id@host:port. They are asked if controller.quorum.bootstrap.servers is empty.");
    int "controller.quota.window.num" = "11", at_least(1),
        in_effect("With controller.quota.window.size.seconds: how long a client can save up its controller_mutation_rate.");
    int "controller.quota.window.size.seconds" = "1", at_least(1),
        in_effect("With controller.quota.window.num: how long a client can save up its controller_mutation_rate.");
    list "cordoned.log.dirs" = "", distinct, dynamic,
        in_effect("The data directories that get no new partitions, or * for all.");
    int "default.replication.factor" = "1", at_least(1),
        in_effect("The default number of replicas of a new topic.");
    long "delegation.token.expiry.check.interval.ms" = "3600000", at_least(1),
        in_effect("The time between two removals of expired delegation tokens.");
    long "delegation.token.expiry.time.ms" = "86400000", at_least(1),
        in_effect("How long a delegation token is valid after its creation or renewal.");
    long "delegation.token.max.lifetime.ms" = "604800000", at_least(1),
        in_effect("The time after its creation at which a delegation token expires despite renewals.");
    password "delegation.token.secret.key",
        in_effect("The key from which the passwords of delegation tokens derive. Without it, tokens are off.");
    boolean "delete.topic.enable" = "true",
        in_effect("Allows clients to delete topics.");
    boolean "errors.deadletterqueue.auto.create.topics.enable" = "false", dynamic,
        in_effect("Creates the dead-letter topic of a share group if it is missing.");
    string "errors.deadletterqueue.topic.name.prefix" = "dlq.", dynamic,
        in_effect("The beginning of the names of all dead-letter topics.");
    int "fetch.max.bytes" = "57671680", at_least(1024),
        in_effect("The most bytes of records in one fetch response.");
    int "group.consumer.assignment.interval.ms" = "1000", at_least(0), dynamic,
        in_effect("The shortest time between two assignments of a group with the consumer protocol.");
    list "group.consumer.assignors" = "uniform,range", distinct,
        in_effect("The assignors for groups with the consumer protocol. The first one is the default.");
    int "group.consumer.heartbeat.interval.ms" = "5000", at_least(1),
        in_effect("The time between two heartbeats of a member with the consumer protocol.");
    int "group.consumer.max.assignment.interval.ms" = "15000", at_least(0),
        in_effect("The longest consumer.assignment.interval.ms of a group.");
    int "group.consumer.max.heartbeat.interval.ms" = "15000", at_least(1),
        in_effect("The longest consumer.heartbeat.interval.ms of a group.");
    int "group.consumer.max.session.timeout.ms" = "60000", at_least(1),
        in_effect("The longest consumer.session.timeout.ms of a group.");
    int "group.consumer.max.size" = "2147483647", at_least(1),
        in_effect("The most members of a group with the consumer protocol.");
    string "group.consumer.migration.policy" = "bidirectional", check(Check::OneOfAnyCase(&["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"])),
        in_effect("The directions in which groups with members may change between the classic and the consumer protocol.");
    int "group.consumer.min.assignment.interval.ms" = "0", at_least(0),
        in_effect("The shortest consumer.assignment.interval.ms of a group.");
    int "group.consumer.min.heartbeat.interval.ms" = "5000", at_least(1),
        in_effect("The shortest consumer.heartbeat.interval.ms of a group.");
    int "group.consumer.min.session.timeout.ms" = "45000", at_least(1),
        in_effect("The shortest consumer.session.timeout.ms of a group.");
    int "group.consumer.regex.refresh.interval.ms" = "600000", at_least(10_000), internal,
        in_effect("The time after which the patterns of a group are compared with all topics again.");
    int "group.consumer.session.timeout.ms" = "45000", at_least(1),
        in_effect("How long a member with the consumer protocol may be silent.");
    int "group.initial.rebalance.delay.ms" = "3000",
        in_effect("How long the first rebalance of an empty group waits for more members.");
    int "group.max.session.timeout.ms" = "1800000",
        in_effect("The longest session timeout that a member may ask for.");
    int "group.max.size" = "2147483647", at_least(1),
        in_effect("The most members of a group.");
    int "group.min.session.timeout.ms" = "6000",
        in_effect("The shortest session timeout that a member may ask for.");
    int "group.share.assignment.interval.ms" = "1000", at_least(0), dynamic,
        in_effect("The shortest time between two assignments of a share group.");
    int "group.share.delivery.count.limit" = "5", between(2, 10),
        in_effect("How often a share group gets a record at most.");
    int "group.share.heartbeat.interval.ms" = "5000", at_least(1),
        in_effect("The time between two heartbeats of a member of a share group.");
    int "group.share.initialize.retry.interval.ms" = "30000", at_least(1), internal,
        in_effect("The time after which an unfinished initialization of a share-partition is repeated.");
    int "group.share.max.assignment.interval.ms" = "15000", at_least(0),
        in_effect("The longest share.assignment.interval.ms of a group.");
    int "group.share.max.delivery.count.limit" = "10", between(5, 25),
        in_effect("The highest share.delivery.count.limit of a group.");
    int "group.share.max.heartbeat.interval.ms" = "15000", at_least(1),
        in_effect("The longest share.heartbeat.interval.ms of a group.");
    int "group.share.max.partition.max.record.locks" = "4000", between(2000, 10_000),
        in_effect("The highest share.partition.max.record.locks of a group.");
    int "group.share.max.record.lock.duration.ms" = "60000", between(30_000, 3_600_000),
        in_effect("The longest share.record.lock.duration.ms of a group.");
    int "group.share.max.session.timeout.ms" = "60000", at_least(1),
        in_effect("The longest share.session.timeout.ms of a group.");
    int "group.share.max.share.sessions" = "2000", at_least(1),
        in_effect("The most share sessions that the broker keeps.");
    int "group.share.max.size" = "200", between(1, 1000),
        in_effect("The most members of a share group.");
    int "group.share.min.assignment.interval.ms" = "0", at_least(0),
        in_effect("The shortest share.assignment.interval.ms of a group.");
    int "group.share.min.delivery.count.limit" = "2", between(2, 5),
        in_effect("The lowest share.delivery.count.limit of a group.");
    int "group.share.min.heartbeat.interval.ms" = "5000", at_least(1),
        in_effect("The shortest share.heartbeat.interval.ms of a group.");
    int "group.share.min.partition.max.record.locks" = "100", between(100, 2000),
        in_effect("The lowest share.partition.max.record.locks of a group.");
    int "group.share.min.record.lock.duration.ms" = "15000", between(1000, 30_000),
        in_effect("The shortest share.record.lock.duration.ms of a group.");
    int "group.share.min.session.timeout.ms" = "45000", at_least(1),
        in_effect("The shortest share.session.timeout.ms of a group.");
    int "group.share.partition.max.record.locks" = "2000", between(100, 10_000),
        in_effect("The most records of a partition that a share group has in flight.");
    int "group.share.record.lock.duration.ms" = "30000", between(1000, 3_600_000),
        in_effect("How long a member of a share group has a record for itself.");
    int "group.share.session.timeout.ms" = "45000", at_least(1),
        in_effect("How long a member of a share group may be silent.");
    long "group.streams.acceptable.recovery.lag" = "10000", at_least(0), internal,
        in_effect("The most records that a restored task may lack before it counts as warm.");
    int "group.streams.assignment.interval.ms" = "1000", at_least(0), dynamic,
        in_effect("The shortest time between two assignments of a group with the streams protocol.");
    int "group.streams.heartbeat.interval.ms" = "5000", at_least(1),
        in_effect("The time between two heartbeats of a member with the streams protocol.");
    int "group.streams.initial.rebalance.delay.ms" = "3000", at_least(0),
        in_effect("How long the first assignment of an empty streams group waits for more members.");
    int "group.streams.max.assignment.interval.ms" = "15000", at_least(0),
        in_effect("The longest streams.assignment.interval.ms of a group.");
    int "group.streams.max.heartbeat.interval.ms" = "15000", at_least(1),
        in_effect("The longest streams.heartbeat.interval.ms of a group.");
    int "group.streams.max.session.timeout.ms" = "60000", at_least(1),
        in_effect("The longest streams.session.timeout.ms of a group.");
    int "group.streams.max.size" = "2147483647", at_least(1),
        in_effect("The most members of a group with the streams protocol.");
    int "group.streams.max.standby.replicas" = "2", at_least(0),
        in_effect("The most streams.num.standby.replicas of a group.");
    int "group.streams.min.assignment.interval.ms" = "0", at_least(0),
        in_effect("The shortest streams.assignment.interval.ms of a group.");
    int "group.streams.min.heartbeat.interval.ms" = "5000", at_least(1),
        in_effect("The shortest streams.heartbeat.interval.ms of a group.");
    int "group.streams.min.session.timeout.ms" = "45000", at_least(1),
        in_effect("The shortest streams.session.timeout.ms of a group.");
    int "group.streams.min.task.offset.interval.ms" = "15000", at_least(1), internal,
        in_effect("The shortest streams.task.offset.interval.ms of a group.");
    int "group.streams.num.standby.replicas" = "0", at_least(0),
        in_effect("The number of copies of each state store.");
    int "group.streams.session.timeout.ms" = "45000", at_least(1),
        in_effect("How long a member with the streams protocol may be silent.");
    int "group.streams.task.offset.interval.ms" = "60000", at_least(1), internal,
        in_effect("How often members with the streams protocol report the offsets of their state stores.");
    string "inter.broker.listener.name",
        in_effect("The listener for connections between brokers. It must be one of listeners.");
    long "leader.imbalance.check.interval.seconds" = "300", at_least(1),
        in_effect("The longest time between two checks for leaders that should return to their preferred replicas.");
    string "listener.security.protocol.map" = "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT", dynamic,
        in_effect("The security protocol of each listener name.");
    list "listeners" = "PLAINTEXT://127.0.0.1:9092", distinct_some, dynamic,
        in_effect("The addresses to listen on, as NAME://host:port.");
    long "log.cleaner.backoff.ms" = "15000", at_least(0), dynamic,
        in_effect("The pause between two searches for logs to compact.");
    long "log.cleaner.dedupe.buffer.size" = "134217728", dynamic,
        in_effect("The most memory for the keys of a log while it is compacted.");
    long "log.cleaner.delete.retention.ms" = "86400000", at_least(0), dynamic,
        in_effect("How long compaction keeps the tombstone of a deleted key.");
    boolean "log.cleaner.enable" = "true",
        in_effect("Compacts topics with cleanup.policy=compact.");
    double "log.cleaner.io.max.bytes.per.second" = "1.7976931348623157E308", dynamic,
        in_effect("The most bytes that compaction reads and writes in a second.");
    long "log.cleaner.max.compaction.lag.ms" = "9223372036854775807", at_least(1), dynamic,
        in_effect("The age after which a record must be compacted.");
    double "log.cleaner.min.cleanable.ratio" = "0.5", check(Check::Fraction(0.0, 1.0)), dynamic,
        in_effect("The share of a log that must be dirty before it is compacted.");
    long "log.cleaner.min.compaction.lag.ms" = "0", at_least(0), dynamic,
        in_effect("The age before which a record is not compacted.");
    list "log.cleanup.policy" = "delete", check(Check::Distinct { of: &["compact", "delete"], empty: true }), dynamic,
        in_effect("The treatment of old records: delete, compact or both.");
    list "log.dir" = "./ringlog-data", distinct_some,
        in_effect("The data directories, when log.dirs is not set.");
    list "log.dirs", distinct,
        in_effect("The data directories. New partitions go to the one with the fewest.");
    long "log.flush.interval.messages" = "9223372036854775807", at_least(1), dynamic,
        in_effect("Flushes a partition after this many records.");
    long "log.flush.interval.ms", dynamic,
        in_effect("Flushes a partition after this time.");
    int "log.index.interval.bytes" = "4096", at_least(0), dynamic,
        in_effect("Record bytes between two entries of a segment's offset index.");
    int "log.index.size.max.bytes" = "10485760", at_least(4), dynamic,
        in_effect("The most bytes of a segment's index, at which the segment rolls.");
    long "log.initial.task.delay.ms" = "30000", at_least(0), internal,
        in_effect("The delay between the start and the first retention check.");
    long "log.message.timestamp.after.max.ms" = "3600000", at_least(0), dynamic,
        in_effect("How far ahead of the broker's clock a record's timestamp may be.");
    long "log.message.timestamp.before.max.ms" = "9223372036854775807", at_least(0), dynamic,
        in_effect("How far behind the broker's clock a record's timestamp may be.");
    string "log.message.timestamp.type" = "CreateTime", one_of(&["CreateTime", "LogAppendTime"]), dynamic,
        in_effect("The clock for record timestamps: the producer's (CreateTime) or the broker's (LogAppendTime).");
    long "log.retention.bytes" = "-1", dynamic,
        in_effect("The most bytes of a partition; older segments are deleted. Negative: no limit.");
    long "log.retention.check.interval.ms" = "300000", at_least(1),
        in_effect("The time between two checks for segments to delete.");
    int "log.retention.hours" = "168",
        in_effect("How long records are kept, in hours. log.retention.minutes and log.retention.ms override it.");
    int "log.retention.minutes",
        in_effect("How long records are kept, in minutes. log.retention.ms overrides it.");
    long "log.retention.ms", dynamic,
        in_effect("How long records are kept, in milliseconds; -1 for ever.");
    int "log.roll.hours" = "168", at_least(1),
        in_effect("The age in hours at which a segment rolls. log.roll.ms overrides it.");
    int "log.roll.jitter.hours" = "0", at_least(0),
        in_effect("The most hours taken at random from a segment's age limit. log.roll.jitter.ms overrides it.");
    long "log.roll.jitter.ms", dynamic,
        in_effect("The most milliseconds taken at random from a segment's age limit.");
    long "log.roll.ms", dynamic,
        in_effect("The age in milliseconds at which a segment rolls.");
    int "log.segment.bytes" = "1073741824", at_least(1_048_576), dynamic,
        in_effect("The most bytes of one segment.");
    long "log.segment.delete.delay.ms" = "60000", at_least(0), dynamic,
        in_effect("How long a deleted segment's files stay before they are unlinked.");
    int "max.connection.creation.rate" = "2147483647", at_least(0), dynamic,
        in_effect("The most new connections in a second. Further ones wait.");
    int "max.connections" = "2147483647", at_least(0), dynamic,
        in_effect("The most connections that the broker keeps at once.");
    int "max.connections.per.ip" = "2147483647", at_least(0), dynamic,
        in_effect("The most connections from one address.");
    string "max.connections.per.ip.overrides" = "", dynamic,
        in_effect("Other limits for single addresses or hosts, as a list of address:count.");
    int "max.decompressed.message.bytes" = "2147483639", between(1, 2_147_483_639), dynamic,
        in_effect("The largest record inside a compressed batch, after decompression.");
    int "max.incremental.fetch.session.cache.slots" = "1000", at_least(0),
        in_effect("The most incremental fetch sessions that the broker keeps.");
    int "max.request.partition.size.limit" = "2000", at_least(1),
        in_effect("The most partitions in one DescribeTopicPartitions response.");
    int "message.max.bytes" = "1048588", at_least(0), dynamic,
        in_effect("The largest batch of records that topics accept.");
    string "metadata.log.dir",
        in_effect("The directory of the metadata log. Default: the first data directory.");
    long "metadata.log.max.record.bytes.between.snapshots" = "20971520", at_least(1),
        in_effect("The distance between the snapshots of a quorum's log. Unless this is set, it is twice a snapshot, and at least 4 MiB.");
    int "metadata.max.idle.interval.ms" = "500", at_least(0),
        in_effect("While a cluster has Kafka's brokers, its metadata log gets a record at least this often. 0: never.");
    int "min.insync.replicas" = "1", at_least(1), dynamic,
        in_effect("The in-sync replicas that acks=all needs.");
    int "node.id" = "1", at_least(0),
        in_effect("This node's id.");
    int "num.partitions" = "1", between(1, DEFAULT_PARTITIONS_MAX as i64),
        in_effect("The default number of partitions of a new topic.");
    int "offset.metadata.max.bytes" = "4096",
        in_effect("The most bytes of metadata beside a committed offset.");
    int "offsets.commit.timeout.ms" = "5000", at_least(1),
        in_effect("How long a request to a coordinator waits for other replicas.");
    long "offsets.retention.check.interval.ms" = "600000", at_least(1),
        in_effect("The time between two checks for expired offsets.");
    int "offsets.retention.minutes" = "10080", at_least(1),
        in_effect("How long the offsets of an empty group are kept.");
    int "offsets.topic.compression.codec" = "0", between(0, 4),
        in_effect("The codec of __consumer_offsets: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd.");
    int "offsets.topic.num.partitions" = "50", between(1, DEFAULT_PARTITIONS_MAX as i64),
        in_effect("The partitions of __consumer_offsets when it is created.");
    short "offsets.topic.replication.factor" = "3", at_least(1),
        in_effect("The replicas of __consumer_offsets, in a cluster.");
    int "offsets.topic.segment.bytes" = "104857600", at_least(1),
        in_effect("The segment size of __consumer_offsets.");
    list "process.roles" = "broker,controller", check(Check::Distinct { of: &["broker", "controller"], empty: false }),
        in_effect("A broker has partitions. A controller decides the cluster's metadata, alone or with those that controller.quorum.* names.");
    int "producer.id.expiration.check.interval.ms" = "600000", at_least(1), internal,
        in_effect("The time between two checks for idle producers.");
    int "producer.id.expiration.ms" = "86400000", at_least(1), dynamic,
        in_effect("How long a partition remembers an idle producer.");
    int "quota.window.num" = "11", at_least(1),
        in_effect("The windows of quotas: a client can save up what it did not use in all but one of them.");
    int "quota.window.size.seconds" = "1", at_least(1),
        in_effect("The length of a quota's window: a new client can use its quota for so long at once.");
    int "replica.fetch.max.bytes" = "1048576", at_least(0),
        in_effect("The most bytes of one partition that a follower fetches at once, at most 64 MiB.");
    int "replica.fetch.response.max.bytes" = "10485760", at_least(0),
        in_effect("The most bytes of all partitions that a follower fetches at once, at most 64 MiB.");
    int "replica.fetch.wait.max.ms" = "500",
        in_effect("How long the fetch of a follower waits for new records, at most 500.");
    long "replica.high.watermark.checkpoint.interval.ms" = "5000",
        in_effect("In a cluster: the time between two writes of high watermarks that have moved, from one second to one minute.");
    long "replica.lag.time.max.ms" = "30000",
        in_effect("A follower that lags behind for longer leaves the ISR.");
    string "replica.selector.class", one_of(&["org.apache.kafka.common.replica.RackAwareReplicaSelector"]),
        in_effect("Sends consumers with a client.rack to a replica in their rack.");
    int "replication.quota.window.num" = "11", at_least(1),
        in_effect("With replication.quota.window.size.seconds: how long replication can save up its throttled rate.");
    int "replication.quota.window.size.seconds" = "1", at_least(1),
        in_effect("With replication.quota.window.num: how long replication can save up its throttled rate.");
    list "sasl.enabled.mechanisms" = "GSSAPI", distinct, dynamic,
        in_effect("How clients may log in: GSSAPI, PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER.");
    password "sasl.jaas.config", dynamic,
        in_effect("With the prefix listener.name.NAME.plain.: the users of PLAIN, as user_NAME=PASSWORD.");
    list "sasl.kerberos.principal.to.local.rules" = "DEFAULT", distinct, dynamic,
        in_effect("The rules that turn a principal of Kerberos into a user's name.");
    string "sasl.kerberos.service.name", dynamic,
        in_effect("The first part of the principals of other nodes, for logins there with GSSAPI.");
    class "sasl.login.callback.handler.class",
        in_effect("For OAUTHBEARER: Kafka's OAuthBearerLoginCallbackHandler, or none.");
    int "sasl.login.connect.timeout.ms",
        in_effect("The time limit for a connection to the identity provider. Default: 10 seconds.");
    int "sasl.login.read.timeout.ms",
        in_effect("The time limit for an answer of the identity provider. Default: 10 seconds.");
    double "sasl.login.refresh.window.factor" = "0.8", dynamic,
        in_effect("The part of its token's life after which this broker gets a new one.");
    long "sasl.login.retry.backoff.max.ms" = "10000",
        in_effect("The longest pause between failed requests for this broker's token.");
    long "sasl.login.retry.backoff.ms" = "100",
        in_effect("The first pause after a failed request for this broker's token.");
    string "sasl.mechanism.controller.protocol" = "GSSAPI",
        in_effect("How this broker logs in at controllers: GSSAPI, PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER.");
    string "sasl.mechanism.inter.broker.protocol" = "GSSAPI", dynamic,
        in_effect("How this broker logs in at other brokers: GSSAPI, PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER.");
    boolean "sasl.oauthbearer.allow.unverified.audience" = "false",
        in_effect("Accepts tokens for any audience if sasl.oauthbearer.expected.audience is empty.");
    boolean "sasl.oauthbearer.allow.unverified.issuer" = "false",
        in_effect("Accepts tokens of any issuer if sasl.oauthbearer.expected.issuer is not set.");
    string "sasl.oauthbearer.client.credentials.client.id",
        in_effect("The name of this broker at the identity provider.");
    password "sasl.oauthbearer.client.credentials.client.secret",
        in_effect("The secret of this broker at the identity provider.");
    int "sasl.oauthbearer.clock.skew.seconds" = "30",
        in_effect("The most that the identity provider's clock may differ from the broker's.");
    list "sasl.oauthbearer.expected.audience" = "", distinct,
        in_effect("A token must name one of these in its claim aud.");
    string "sasl.oauthbearer.expected.issuer",
        in_effect("A token must have this in its claim iss.");
    long "sasl.oauthbearer.jwks.endpoint.refresh.ms" = "3600000",
        in_effect("The time between two requests for the keys that verify tokens.");
    long "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms" = "10000",
        in_effect("The longest pause between failed requests for these keys.");
    long "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms" = "100",
        in_effect("The first pause after a failed request for these keys.");
    string "sasl.oauthbearer.jwks.endpoint.url",
        in_effect("The keys that verify tokens: a URL with https, http or file.");
    class "sasl.oauthbearer.jwt.retriever.class" = "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever",
        in_effect("Kafka's DefaultJwtRetriever, ClientCredentialsJwtRetriever or FileJwtRetriever.");
    class "sasl.oauthbearer.jwt.validator.class" = "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
        in_effect("Kafka's DefaultJwtValidator or BrokerJwtValidator.");
    string "sasl.oauthbearer.scope",
        in_effect("The scope that this broker asks for in its token.");
    string "sasl.oauthbearer.scope.claim.name" = "scope",
        in_effect("The claim with the scopes of a token.");
    string "sasl.oauthbearer.sub.claim.name" = "sub",
        in_effect("The claim with the user's name.");
    string "sasl.oauthbearer.token.endpoint.url",
        in_effect("The source of this broker's token for other nodes: a URL with https, http or file.");
    class "sasl.server.callback.handler.class",
        in_effect("With the prefixes of listener and mechanism: Kafka's own handler, or none.");
    int "sasl.server.max.receive.size" = "524288",
        in_effect("The largest request before the login.");
    string "security.inter.broker.protocol" = "PLAINTEXT", one_of(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]),
        in_effect("The listener for connections between brokers, unless inter.broker.listener.name is set.");
    int "share.coordinator.snapshot.update.records.per.snapshot" = "500", between(0, 500),
        in_effect("The most updates of a share-partition between two snapshots.");
    int "share.coordinator.state.topic.compression.codec" = "0", between(0, 4),
        in_effect("The codec of __share_group_state: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd.");
    short "share.coordinator.state.topic.min.isr" = "2", at_least(1),
        in_effect("min.insync.replicas of __share_group_state, in a cluster.");
    int "share.coordinator.state.topic.num.partitions" = "50", between(1, DEFAULT_PARTITIONS_MAX as i64),
        in_effect("The partitions of __share_group_state when it is created.");
    int "share.coordinator.state.topic.prune.interval.ms" = "300000", at_least(1), internal,
        in_effect("The time between two deletions of old records of __share_group_state.");
    short "share.coordinator.state.topic.replication.factor" = "3", at_least(1),
        in_effect("The replicas of __share_group_state, in a cluster.");
    int "share.coordinator.state.topic.segment.bytes" = "104857600", at_least(1),
        in_effect("The segment size of __share_group_state.");
    int "socket.listen.backlog.size" = "50", at_least(1),
        in_effect("Connections that may wait to be accepted.");
    int "socket.receive.buffer.bytes" = "102400",
        in_effect("The receive buffer of a connection's socket; -1 for the system's default.");
    int "socket.request.max.bytes" = "104857600", at_least(1),
        in_effect("The largest request; a larger one closes its connection.");
    int "socket.send.buffer.bytes" = "102400",
        in_effect("The send buffer of a connection's socket; -1 for the system's default.");
    boolean "ssl.allow.dn.changes" = "false",
        in_effect("A keystore that is set at run time may have another subject.");
    boolean "ssl.allow.san.changes" = "false",
        in_effect("A keystore that is set at run time may lack hosts of the old one.");
    list "ssl.cipher.suites" = "", distinct, dynamic,
        in_effect("The cipher suites that clients may use. Default: all that Ringlog has.");
    string "ssl.client.auth" = "none", one_of(&["required", "requested", "none"]), dynamic,
        in_effect("The use of client certificates: none, requested or required.");
    list "ssl.enabled.protocols" = "TLSv1.2,TLSv1.3", distinct, dynamic,
        in_effect("The versions of TLS that clients may use. Those before 1.2 are never spoken.");
    string "ssl.endpoint.identification.algorithm" = "https", dynamic,
        in_effect("Empty: the certificates of other nodes need not name their hosts.");
    password "ssl.key.password", dynamic,
        in_effect("The password of the private key. Default: that of the keystore.");
    password "ssl.keystore.certificate.chain", dynamic,
        in_effect("The broker's certificate and those that signed it, as PEM.");
    password "ssl.keystore.key", dynamic,
        in_effect("The private key of the broker's certificate, as PEM.");
    string "ssl.keystore.location", dynamic,
        in_effect("The file with the broker's certificate and its private key.");
    password "ssl.keystore.password", dynamic,
        in_effect("The password of that file.");
    string "ssl.keystore.type" = "JKS", dynamic,
        in_effect("The format of that file. Ringlog recognizes PEM, PKCS12, JKS and JCEKS by itself.");
    string "ssl.principal.mapping.rules" = "DEFAULT",
        in_effect("Which user the subject of a client's certificate stands for.");
    password "ssl.truststore.certificates", dynamic,
        in_effect("The CA certificates that verify clients, as PEM.");
    string "ssl.truststore.location", dynamic,
        in_effect("The file with the CA certificates that verify clients. Default: those of the host.");
    password "ssl.truststore.password", dynamic,
        in_effect("The password of that file.");
    string "ssl.truststore.type" = "JKS", dynamic,
        in_effect("The format of that file. Ringlog recognizes PEM, PKCS12, JKS and JCEKS by itself.");
    int "telemetry.max.bytes" = "1048576", at_least(1),
        in_effect("The most bytes of metrics that a client may push at once.");
    int "transaction.abort.timed.out.transaction.cleanup.interval.ms" = "10000", at_least(1),
        in_effect("The time between two searches for transactions that have timed out.");
    int "transaction.max.timeout.ms" = "900000", at_least(1),
        in_effect("The longest transaction timeout that a producer may ask for.");
    boolean "transaction.partition.verification.enable" = "true", dynamic,
        in_effect("Checks that a partition belongs to a transaction before its first records are appended.");
    int "transaction.remove.expired.transaction.cleanup.interval.ms" = "3600000", at_least(1),
        in_effect("The time between two searches for unused transactional ids.");
    int "transaction.state.log.min.isr" = "2", at_least(1),
        in_effect("min.insync.replicas of __transaction_state, in a cluster.");
    int "transaction.state.log.num.partitions" = "50", between(1, DEFAULT_PARTITIONS_MAX as i64),
        in_effect("The partitions of __transaction_state when it is created.");
    short "transaction.state.log.replication.factor" = "3", at_least(1),
        in_effect("The replicas of __transaction_state, in a cluster.");
    int "transaction.state.log.segment.bytes" = "104857600", at_least(1),
        in_effect("The segment size of __transaction_state.");
    boolean "transaction.two.phase.commit.enable" = "false",
        in_effect("Lets producers ask for transactions in two phases, which never time out.");
    int "transactional.id.expiration.ms" = "604800000", at_least(1),
        in_effect("How long an unused transactional id is kept.");
    boolean "unclean.leader.election.enable" = "false", dynamic,
        in_effect("In a cluster, a replica that lacks records may lead if no other is left. That loses records.");
    boolean "unstable.api.versions.enable" = "false", internal,
        in_effect("Serves versions of APIs that Kafka may still change: InitProducerId 6.");
    string "fetch.zero.copy" = "auto", one_of(&["auto", "always", "never"]),
        in_effect("Sends records from file to socket with sendfile. auto: only if they are not in memory.");
    string "ringlog.durability" = "fsync", one_of(&["fsync", "write"]),
        in_effect("acks=all waits for fsync (records survive a power cut) or write (records survive a crash of the process).");
    string "ringlog.io" = "auto", one_of(&["auto", "io_uring", "epoll"]),
        in_effect("How the broker waits for sockets and disks. auto: io_uring if the host allows it, otherwise epoll.");
    string "ringlog.admin.listener.name",
        in_effect("The listener whose certificate and users protect the admin port. Default: the port is open.");
    string "ringlog.advertise" = "broker", one_of(&["broker", "per-core"]),
        in_effect("Clients see the broker as one node, or each core as a node with its own port.");
    list "ringlog.group.overrides" = "", distinct, dynamic,
        in_effect("Ringlog's own settings of groups, as GROUP:NAME:VALUE. Kafka's controllers refuse them in a group itself.");
    string "ringlog.oauthbearer.groups.claim.name",
        in_effect("The claim with the groups of a token. ACLs and super.users name them as Group:NAME.");
    string "ringlog.oauthbearer.roles.claim.name",
        in_effect("The claim with the roles of a token. ACLs and super.users name them as Role:NAME.");
    list "ringlog.audit.events" = "login,denial,change", distinct,
        in_effect("The events in the audit log: login, denial, change, read and write.");
    string "ringlog.audit.file",
        in_effect("The file for the audit log, with one line of JSON for each event.");
    long "ringlog.audit.file.max.bytes" = "1073741824", at_least(1),
        in_effect("At this size, the audit file gets the suffix .1, and a new one begins.");
    string "ringlog.audit.topic",
        in_effect("The topic for the audit log. The broker creates it if it is missing.");
    list "ringlog.registry.listeners" = "", distinct,
        in_effect("Turns the schema registry on, at these addresses: http://HOST:PORT or https://HOST:PORT.");
    string "ringlog.registry.listener.name",
        in_effect("The listener whose certificate and users protect the registry. Default: that of the admin port, or the strictest.");
    string "ringlog.registry.topic" = "_schemas",
        in_effect("The topic in which the registry keeps its schemas. It is created at the first change.");
    string "ringlog.registry.group.id" = "schema-registry",
        in_effect("The group of registries of other makes on that topic. While it has a writer, changes are forwarded there.");
    string "ringlog.registry.compatibility.level" = "BACKWARD", check(Check::OneOfAnyCase(COMPATIBILITY_LEVELS)),
        in_effect("The level of subjects for which the registry has no other.");
    list "ringlog.proxy.listeners" = "", distinct,
        in_effect("Turns the HTTP proxy on, at these addresses: http://HOST:PORT or https://HOST:PORT.");
    string "ringlog.proxy.listener.name",
        in_effect("The listener whose certificate and users protect the proxy. Default: that of the admin port, or the strictest.");
    string "ringlog.proxy.advertised.url",
        in_effect("The URL at which clients reach this node's proxy, for their consumers. Default: the one that they have used.");
    long "ringlog.proxy.consumer.idle.ms" = "300000", at_least(1),
        in_effect("The proxy closes a consumer that gets no request for this long.");
    string "ringlog.cluster.id",
        in_effect("The id of a new cluster, as for kafka-storage.sh. Data directories that exist keep theirs.");
    boolean "ringlog.quorum.enable" = "false",
        in_effect("true: the only controller accepts other nodes from the start. false: it never does. Unset: it does once a node calls.");
    string "ringlog.reassign.mode" = "none", one_of(&["none", "drain", "balance"]), dynamic,
        in_effect("drain: Ringlog's controllers move all replicas off cordoned brokers. balance: they also spread replicas and leaders.");
    short "ringlog.reassign.min.replicas" = "1", at_least(1), dynamic,
        in_effect("Ringlog's controllers add replicas to each partition that has fewer, also in internal topics.");
    long "ringlog.reassign.bytes.per.second" = "52428800", at_least(1024), dynamic,
        in_effect("The most bytes that a broker sends, and that it copies, in a second for automatic reassignments.");
    int "ringlog.reassign.max.partitions" = "10", between(1, MOVES_MAX), dynamic,
        in_effect("The most partitions that automatic reassignments copy at a time.");
    string "ringlog.metrics.names" = "ringlog", one_of(&["ringlog", "strimzi", "confluent"]), dynamic,
        in_effect("strimzi or confluent: /metrics also has the names that their rules for the JMX exporter give Kafka's metrics.");
    boolean "ringlog.core.dumps.enable" = "false",
        in_effect("Allows core dumps and debuggers although the broker has keys or passwords.");
    boolean "ringlog.ssl.kernel.enable" = "true",
        in_effect("Lets the kernel encrypt responses with TLS 1.3, if it can.");
    long "ringlog.journal.bytes" = "67108864", between(0, 268435456),
        in_effect("The disk space, and memory, for the journals of each core. At least 16 MiB for each data directory. 0: no journals.");
    long "ringlog.journal.interval.us" = "1000", between(0, 10000),
        in_effect("Small batches that have lingered in their client wait at most this long to share a write with others. 0: never.");
    long "ringlog.balance.bytes.per.second" = "33554432", at_least(0),
        in_effect("Partitions move to another core if the loads of two cores differ by this much. A batch counts 4 KiB more. 0: never.");
    string "ringlog.placement" = "adaptive", one_of(&["even", "adaptive"]),
        in_effect("even: partitions and connections are always spread over all cores. adaptive: a light load gathers on few cores. The default is even if ringlog.balance.bytes.per.second is 0.");
    long "ringlog.scrub.interval.ms" = "2419200000",
        in_effect("The time in which all segments are checked for damage once. 0 or less: only after failures.");
    long "ringlog.scrub.max.bytes.per.second" = "2097152", at_least(1),
        in_effect("The most bytes that each core checks for damage in a second.");
    boolean "ringlog.validate.compressed" = "true",
        in_effect("Checks the records inside compressed batches before storing them. false: only if the header is implausible.");
};

const COMPATIBILITY_LEVELS: &[&str] = &[
    "NONE",
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
];

/// Settings that Kafka accepts only at run time, not from a file.
pub(super) const RUN_TIME_ONLY: &[ConfigDef] = defs! {
    long "follower.replication.throttled.rate" = "9223372036854775807", at_least(0),
        in_effect("The most bytes that this broker copies in a second for follower.replication.throttled.replicas.");
    long "leader.replication.throttled.rate" = "9223372036854775807", at_least(0),
        in_effect("The most bytes that this broker sends in a second for leader.replication.throttled.replicas.");
    long "replica.alter.log.dirs.io.max.bytes.per.second" = "9223372036854775807", at_least(0),
        in_effect("The most bytes that this broker copies in a second between its data directories.");
};

/// The setting with this name, if it is accepted only at run time.
pub fn run_time_config_def(name: &str) -> Option<&'static ConfigDef> {
    RUN_TIME_ONLY.iter().find(|def| def.name == name)
}
