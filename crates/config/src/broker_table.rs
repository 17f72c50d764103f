//! The broker settings that Ringlog supports. Their names, types, defaults and bounds are Kafka's. Only `listeners`,
//! `log.dir` and `node.id` have other defaults, so that Ringlog starts without a file.

use super::def::*;
use crate::limits::{DEFAULT_PARTITIONS_MAX, MOVES_MAX};

/// Settings in effect, by name.
pub(super) const IN_EFFECT: &[ConfigDef] = defs! {
    list "advertised.listeners", distinct,
        in_effect("The addresses that clients connect to. Default: the addresses in listeners.");
    int "alter.log.dirs.replication.quota.window.num" = "11", at_least(1),
        in_effect("The number of windows over which the rate of moves between data directories is measured.");
    int "alter.log.dirs.replication.quota.window.size.seconds" = "1", at_least(1),
        in_effect("The length of each window over which the rate of moves between data directories is measured.");
    string "authorizer.class.name" = "",
        in_effect("The authorizer that enforces ACLs. Ringlog supports Kafka's StandardAuthorizer. Without an authorizer, every user can do everything.");
    boolean "auto.create.topics.enable" = "true",
        in_effect("Creates a topic when a client first asks for its metadata.");
    boolean "auto.leader.rebalance.enable" = "true",
        in_effect("In a cluster, moves leadership back to the preferred replica 30 seconds after that replica is in sync.");
    int "broker.heartbeat.interval.ms" = "2000",
        in_effect("The interval between heartbeats to the controller.");
    int "broker.id" = "-1",
        in_effect("The older name of node.id. If both are set, they must be equal.");
    string "broker.rack",
        in_effect("The rack of this node. Clients use it to fetch from the closest replica.");
    int "broker.session.timeout.ms" = "9000",
        in_effect("How long a controller waits for a broker's heartbeat. If neither this setting nor broker.heartbeat.interval.ms is set, the timeout for Ringlog brokers is 2 seconds.");
    int "compression.gzip.level" = "-1", check(Check::Level(1, 9)), dynamic,
        in_effect("The gzip level for batches that the broker recompresses.");
    string "compression.type" = "producer", one_of(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]), dynamic,
        in_effect("The compression codec of stored batches; 'producer' keeps the producer's codec.");
    int "compression.zstd.level" = "3", between(-131_072, 22), dynamic,
        in_effect("The zstd level for batches that the broker recompresses.");
    list "config.providers" = "", distinct, dynamic,
        in_effect("The config providers, which supply values from environment variables and other files. The values are read at startup.");
    int "connection.failed.authentication.delay.ms" = "100", at_least(0),
        in_effect("How long the broker delays its response after authentication has failed.");
    long "connections.max.idle.ms" = "600000",
        in_effect("Closes connections that are idle for longer than this. A negative value disables the timeout.");
    long "connections.max.reauth.ms" = "0",
        in_effect("The time after which a client must re-authenticate. 0 disables re-authentication.");
    list "controller.listener.names", distinct,
        in_effect("The listeners that only controllers use. A single node opens the first listener in this list, unless ringlog.quorum.enable is false.");
    boolean "controller.quorum.auto.join.enable" = "false",
        in_effect("Lets a controller add itself to the voters. If unset, a controller that started with an empty directory does so once.");
    list "controller.quorum.bootstrap.servers" = "",
        in_effect("The addresses that a broker uses to discover the cluster's controllers, as host:port.");
    int "controller.quorum.election.timeout.ms" = "1000", at_least(0),
        in_effect("How long an election may take before a new election starts. If unset, Ringlog uses 300 ms. Slow disk syncs extend the timeout.");
    int "controller.quorum.fetch.timeout.ms" = "2000", at_least(0),
        in_effect("How long the active controller may be unresponsive before it is replaced. If unset, Ringlog uses 1 second. Slow disk syncs extend the timeout.");
    int "controller.quorum.request.timeout.ms" = "2000", at_least(0),
        in_effect("How long a controller waits for another controller to accept its messages. Slow disk syncs extend the timeout.");
    list "controller.quorum.voters" = "",
        in_effect("The cluster's controllers, as id@host:port. Nodes connect to these addresses if controller.quorum.bootstrap.servers is empty.");
    int "controller.quota.window.num" = "11", at_least(1),
        in_effect("The number of windows over which a client's controller_mutation_rate is measured.");
    int "controller.quota.window.size.seconds" = "1", at_least(1),
        in_effect("The length of each window over which a client's controller_mutation_rate is measured.");
    list "cordoned.log.dirs" = "", distinct, dynamic,
        in_effect("The data directories that receive no new partitions, or * for all directories.");
    int "default.replication.factor" = "1", at_least(1),
        in_effect("The default replication factor of a new topic.");
    long "delegation.token.expiry.check.interval.ms" = "3600000", at_least(1),
        in_effect("The interval at which expired delegation tokens are removed.");
    long "delegation.token.expiry.time.ms" = "86400000", at_least(1),
        in_effect("How long a delegation token is valid after its creation or renewal.");
    long "delegation.token.max.lifetime.ms" = "604800000", at_least(1),
        in_effect("The maximum lifetime of a delegation token, after which it cannot be renewed.");
    password "delegation.token.secret.key",
        in_effect("The key from which the passwords of delegation tokens are derived. If unset, delegation tokens are disabled.");
    boolean "delete.topic.enable" = "true",
        in_effect("Allows clients to delete topics.");
    boolean "errors.deadletterqueue.auto.create.topics.enable" = "false", dynamic,
        in_effect("Creates the dead-letter topic of a share group if it is missing.");
    string "errors.deadletterqueue.topic.name.prefix" = "dlq.", dynamic,
        in_effect("The required prefix of dead-letter topic names.");
    int "fetch.max.bytes" = "57671680", at_least(1024),
        in_effect("The maximum number of bytes of records in one fetch response.");
    int "group.consumer.assignment.interval.ms" = "1000", at_least(0), dynamic,
        in_effect("The minimum interval between assignments of a group that uses the consumer protocol.");
    list "group.consumer.assignors" = "uniform,range", distinct,
        in_effect("The assignors for groups that use the consumer protocol. The first assignor is the default.");
    int "group.consumer.heartbeat.interval.ms" = "5000", at_least(1),
        in_effect("The heartbeat interval for members that use the consumer protocol.");
    int "group.consumer.max.assignment.interval.ms" = "15000", at_least(0),
        in_effect("The maximum value of the group setting consumer.assignment.interval.ms.");
    int "group.consumer.max.heartbeat.interval.ms" = "15000", at_least(1),
        in_effect("The maximum value of the group setting consumer.heartbeat.interval.ms.");
    int "group.consumer.max.session.timeout.ms" = "60000", at_least(1),
        in_effect("The maximum value of the group setting consumer.session.timeout.ms.");
    int "group.consumer.max.size" = "2147483647", at_least(1),
        in_effect("The maximum number of members of a group that uses the consumer protocol.");
    string "group.consumer.migration.policy" = "bidirectional", check(Check::OneOfAnyCase(&["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"])),
        in_effect("The directions in which a non-empty group may migrate between the classic protocol and the consumer protocol.");
    int "group.consumer.min.assignment.interval.ms" = "0", at_least(0),
        in_effect("The minimum value of the group setting consumer.assignment.interval.ms.");
    int "group.consumer.min.heartbeat.interval.ms" = "5000", at_least(1),
        in_effect("The minimum value of the group setting consumer.heartbeat.interval.ms.");
    int "group.consumer.min.session.timeout.ms" = "45000", at_least(1),
        in_effect("The minimum value of the group setting consumer.session.timeout.ms.");
    int "group.consumer.regex.refresh.interval.ms" = "600000", at_least(10_000), internal,
        in_effect("The time after which the patterns of a group are compared with all topics again.");
    int "group.consumer.session.timeout.ms" = "45000", at_least(1),
        in_effect("The session timeout for members that use the consumer protocol.");
    int "group.initial.rebalance.delay.ms" = "3000",
        in_effect("How long the first rebalance of an empty group waits for more members.");
    int "group.max.session.timeout.ms" = "1800000",
        in_effect("The maximum session timeout that a member may request.");
    int "group.max.size" = "2147483647", at_least(1),
        in_effect("The maximum number of members of a group.");
    int "group.min.session.timeout.ms" = "6000",
        in_effect("The minimum session timeout that a member may request.");
    int "group.share.assignment.interval.ms" = "1000", at_least(0), dynamic,
        in_effect("The minimum interval between assignments of a share group.");
    int "group.share.delivery.count.limit" = "5", between(2, 10),
        in_effect("The maximum number of times that a record is delivered to a share group.");
    int "group.share.heartbeat.interval.ms" = "5000", at_least(1),
        in_effect("The heartbeat interval for members of a share group.");
    int "group.share.initialize.retry.interval.ms" = "30000", at_least(1), internal,
        in_effect("The time after which an unfinished initialization of a share-partition is repeated.");
    int "group.share.max.assignment.interval.ms" = "15000", at_least(0),
        in_effect("The maximum value of the group setting share.assignment.interval.ms.");
    int "group.share.max.delivery.count.limit" = "10", between(5, 25),
        in_effect("The maximum value of the group setting share.delivery.count.limit.");
    int "group.share.max.heartbeat.interval.ms" = "15000", at_least(1),
        in_effect("The maximum value of the group setting share.heartbeat.interval.ms.");
    int "group.share.max.partition.max.record.locks" = "4000", between(2000, 10_000),
        in_effect("The maximum value of the group setting share.partition.max.record.locks.");
    int "group.share.max.record.lock.duration.ms" = "60000", between(30_000, 3_600_000),
        in_effect("The maximum value of the group setting share.record.lock.duration.ms.");
    int "group.share.max.session.timeout.ms" = "60000", at_least(1),
        in_effect("The maximum value of the group setting share.session.timeout.ms.");
    int "group.share.max.share.sessions" = "2000", at_least(1),
        in_effect("The maximum number of share sessions that the broker keeps.");
    int "group.share.max.size" = "200", between(1, 1000),
        in_effect("The maximum number of members of a share group.");
    int "group.share.min.assignment.interval.ms" = "0", at_least(0),
        in_effect("The minimum value of the group setting share.assignment.interval.ms.");
    int "group.share.min.delivery.count.limit" = "2", between(2, 5),
        in_effect("The minimum value of the group setting share.delivery.count.limit.");
    int "group.share.min.heartbeat.interval.ms" = "5000", at_least(1),
        in_effect("The minimum value of the group setting share.heartbeat.interval.ms.");
    int "group.share.min.partition.max.record.locks" = "100", between(100, 2000),
        in_effect("The minimum value of the group setting share.partition.max.record.locks.");
    int "group.share.min.record.lock.duration.ms" = "15000", between(1000, 30_000),
        in_effect("The minimum value of the group setting share.record.lock.duration.ms.");
    int "group.share.min.session.timeout.ms" = "45000", at_least(1),
        in_effect("The minimum value of the group setting share.session.timeout.ms.");
    int "group.share.partition.max.record.locks" = "2000", between(100, 10_000),
        in_effect("The maximum number of in-flight records per partition for a share group.");
    int "group.share.record.lock.duration.ms" = "30000", between(1000, 3_600_000),
        in_effect("How long a member of a share group holds the lock on an acquired record.");
    int "group.share.session.timeout.ms" = "45000", at_least(1),
        in_effect("The session timeout for members of a share group.");
    long "group.streams.acceptable.recovery.lag" = "10000", at_least(0), internal,
        in_effect("The maximum number of records that a restored task may lack before it counts as warm.");
    int "group.streams.assignment.interval.ms" = "1000", at_least(0), dynamic,
        in_effect("The minimum interval between assignments of a group that uses the streams protocol.");
    int "group.streams.heartbeat.interval.ms" = "5000", at_least(1),
        in_effect("The heartbeat interval for members that use the streams protocol.");
    int "group.streams.initial.rebalance.delay.ms" = "3000", at_least(0),
        in_effect("How long the first assignment of an empty streams group waits for more members.");
    int "group.streams.max.assignment.interval.ms" = "15000", at_least(0),
        in_effect("The maximum value of the group setting streams.assignment.interval.ms.");
    int "group.streams.max.heartbeat.interval.ms" = "15000", at_least(1),
        in_effect("The maximum value of the group setting streams.heartbeat.interval.ms.");
    int "group.streams.max.session.timeout.ms" = "60000", at_least(1),
        in_effect("The maximum value of the group setting streams.session.timeout.ms.");
    int "group.streams.max.size" = "2147483647", at_least(1),
        in_effect("The maximum number of members of a group that uses the streams protocol.");
    int "group.streams.max.standby.replicas" = "2", at_least(0),
        in_effect("The maximum value of the group setting streams.num.standby.replicas.");
    int "group.streams.min.assignment.interval.ms" = "0", at_least(0),
        in_effect("The minimum value of the group setting streams.assignment.interval.ms.");
    int "group.streams.min.heartbeat.interval.ms" = "5000", at_least(1),
        in_effect("The minimum value of the group setting streams.heartbeat.interval.ms.");
    int "group.streams.min.session.timeout.ms" = "45000", at_least(1),
        in_effect("The minimum value of the group setting streams.session.timeout.ms.");
    int "group.streams.min.task.offset.interval.ms" = "15000", at_least(1), internal,
        in_effect("The minimum value of the group setting streams.task.offset.interval.ms.");
    int "group.streams.num.standby.replicas" = "0", at_least(0),
        in_effect("The number of standby replicas of each state store.");
    int "group.streams.session.timeout.ms" = "45000", at_least(1),
        in_effect("The session timeout for members that use the streams protocol.");
    int "group.streams.task.offset.interval.ms" = "60000", at_least(1), internal,
        in_effect("How often members with the streams protocol report the offsets of their state stores.");
    string "inter.broker.listener.name",
        in_effect("The listener for connections between brokers. It must be one of listeners.");
    long "leader.imbalance.check.interval.seconds" = "300", at_least(1),
        in_effect("The maximum interval between checks for partitions that should return to their preferred leader.");
    string "listener.security.protocol.map" = "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT", dynamic,
        in_effect("The security protocol of each listener name.");
    list "listeners" = "PLAINTEXT://127.0.0.1:9092", distinct_some, dynamic,
        in_effect("The addresses to listen on, as NAME://host:port.");
    long "log.cleaner.backoff.ms" = "15000", at_least(0), dynamic,
        in_effect("The interval between checks for logs to compact.");
    long "log.cleaner.dedupe.buffer.size" = "134217728", dynamic,
        in_effect("The memory limit for the keys of a log during compaction.");
    long "log.cleaner.delete.retention.ms" = "86400000", at_least(0), dynamic,
        in_effect("How long compaction keeps the tombstone of a deleted key.");
    boolean "log.cleaner.enable" = "true",
        in_effect("Compacts topics with cleanup.policy=compact.");
    double "log.cleaner.io.max.bytes.per.second" = "1.7976931348623157E308", dynamic,
        in_effect("The maximum number of bytes per second that compaction reads and writes.");
    long "log.cleaner.max.compaction.lag.ms" = "9223372036854775807", at_least(1), dynamic,
        in_effect("The age after which a record must be compacted.");
    double "log.cleaner.min.cleanable.ratio" = "0.5", check(Check::Fraction(0.0, 1.0)), dynamic,
        in_effect("The fraction of a log that must be dirty before the log is compacted.");
    long "log.cleaner.min.compaction.lag.ms" = "0", at_least(0), dynamic,
        in_effect("The age before which a record is not compacted.");
    list "log.cleanup.policy" = "delete", check(Check::Distinct { of: &["compact", "delete"], empty: true }), dynamic,
        in_effect("How old records are removed: delete, compact or both.");
    list "log.dir" = "./ringlog-data", distinct_some,
        in_effect("The data directories, when log.dirs is not set.");
    list "log.dirs", distinct,
        in_effect("The data directories. A new partition is placed in the directory with the fewest partitions.");
    long "log.flush.interval.messages" = "9223372036854775807", at_least(1), dynamic,
        in_effect("Flushes a partition after this many records.");
    long "log.flush.interval.ms", dynamic,
        in_effect("Flushes a partition after this time.");
    int "log.index.interval.bytes" = "4096", at_least(0), dynamic,
        in_effect("The number of record bytes between entries in a segment's offset index.");
    int "log.index.size.max.bytes" = "10485760", at_least(4), dynamic,
        in_effect("The maximum size of a segment's index. The segment rolls when its index is full.");
    long "log.initial.task.delay.ms" = "30000", at_least(0), internal,
        in_effect("The delay between the start and the first retention check.");
    long "log.message.timestamp.after.max.ms" = "3600000", at_least(0), dynamic,
        in_effect("How far ahead of the broker's clock a record's timestamp may be.");
    long "log.message.timestamp.before.max.ms" = "9223372036854775807", at_least(0), dynamic,
        in_effect("How far behind the broker's clock a record's timestamp may be.");
    string "log.message.timestamp.type" = "CreateTime", one_of(&["CreateTime", "LogAppendTime"]), dynamic,
        in_effect("The clock for record timestamps: the producer's (CreateTime) or the broker's (LogAppendTime).");
    long "log.retention.bytes" = "-1", dynamic,
        in_effect("The maximum size of a partition, above which the oldest segments are deleted. A negative value means no limit.");
    long "log.retention.check.interval.ms" = "300000", at_least(1),
        in_effect("The interval between checks for segments to delete.");
    int "log.retention.hours" = "168",
        in_effect("How long records are kept, in hours. log.retention.minutes and log.retention.ms override it.");
    int "log.retention.minutes",
        in_effect("How long records are kept, in minutes. log.retention.ms overrides it.");
    long "log.retention.ms", dynamic,
        in_effect("How long records are kept, in milliseconds. -1 keeps them forever.");
    int "log.roll.hours" = "168", at_least(1),
        in_effect("The age in hours at which a segment rolls. log.roll.ms overrides it.");
    int "log.roll.jitter.hours" = "0", at_least(0),
        in_effect("The maximum random jitter, in hours, that is subtracted from a segment's age limit. log.roll.jitter.ms overrides it.");
    long "log.roll.jitter.ms", dynamic,
        in_effect("The maximum random jitter, in milliseconds, that is subtracted from a segment's age limit.");
    long "log.roll.ms", dynamic,
        in_effect("The age in milliseconds at which a segment rolls.");
    int "log.segment.bytes" = "1073741824", at_least(1_048_576), dynamic,
        in_effect("The maximum size of a segment.");
    long "log.segment.delete.delay.ms" = "60000", at_least(0), dynamic,
        in_effect("How long a deleted segment's files stay before they are unlinked.");
    int "max.connection.creation.rate" = "2147483647", at_least(0), dynamic,
        in_effect("The maximum number of new connections per second. Further connections wait.");
    int "max.connections" = "2147483647", at_least(0), dynamic,
        in_effect("The maximum number of open connections on the broker.");
    int "max.connections.per.ip" = "2147483647", at_least(0), dynamic,
        in_effect("The maximum number of connections from one IP address.");
    string "max.connections.per.ip.overrides" = "", dynamic,
        in_effect("Overrides max.connections.per.ip for individual addresses or hosts, as a list of address:count.");
    int "max.decompressed.message.bytes" = "2147483639", between(1, 2_147_483_639), dynamic,
        in_effect("The maximum size of a record inside a compressed batch, after decompression.");
    int "max.incremental.fetch.session.cache.slots" = "1000", at_least(0),
        in_effect("The maximum number of incremental fetch sessions that the broker keeps.");
    int "max.request.partition.size.limit" = "2000", at_least(1),
        in_effect("The maximum number of partitions in one DescribeTopicPartitions response.");
    int "message.max.bytes" = "1048588", at_least(0), dynamic,
        in_effect("The maximum size of a record batch that topics accept.");
    string "metadata.log.dir",
        in_effect("The directory of the metadata log. Default: the first data directory.");
    long "metadata.log.max.record.bytes.between.snapshots" = "20971520", at_least(1),
        in_effect("The number of bytes of metadata log between snapshots. If unset, Ringlog uses twice the size of a snapshot, and at least 4 MiB.");
    int "metadata.max.idle.interval.ms" = "500", at_least(0),
        in_effect("While the cluster has Kafka brokers, a record is written to the metadata log at least this often. 0 disables these records.");
    int "min.insync.replicas" = "1", at_least(1), dynamic,
        in_effect("The minimum number of in-sync replicas that a write with acks=all requires.");
    int "node.id" = "1", at_least(0),
        in_effect("The ID of this node.");
    int "num.partitions" = "1", between(1, DEFAULT_PARTITIONS_MAX as i64),
        in_effect("The default number of partitions of a new topic.");
    int "offset.metadata.max.bytes" = "4096",
        in_effect("The maximum size of the metadata in an offset commit.");
    int "offsets.commit.timeout.ms" = "5000", at_least(1),
        in_effect("How long a request to a coordinator waits for other replicas.");
    long "offsets.retention.check.interval.ms" = "600000", at_least(1),
        in_effect("The interval between checks for expired offsets.");
    int "offsets.retention.minutes" = "10080", at_least(1),
        in_effect("How long the offsets of an empty group are kept.");
    int "offsets.topic.compression.codec" = "0", between(0, 4),
        in_effect("The compression codec of __consumer_offsets: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd.");
    int "offsets.topic.num.partitions" = "50", between(1, DEFAULT_PARTITIONS_MAX as i64),
        in_effect("The number of partitions of __consumer_offsets when it is created.");
    short "offsets.topic.replication.factor" = "3", at_least(1),
        in_effect("The replication factor of __consumer_offsets, in a cluster.");
    int "offsets.topic.segment.bytes" = "104857600", at_least(1),
        in_effect("The segment size of __consumer_offsets.");
    list "process.roles" = "broker,controller", check(Check::Distinct { of: &["broker", "controller"], empty: false }),
        in_effect("The roles of this node. A broker stores partitions. A controller manages the cluster metadata, alone or with the controllers in controller.quorum.* settings.");
    int "producer.id.expiration.check.interval.ms" = "600000", at_least(1), internal,
        in_effect("The interval between checks for idle producers.");
    int "producer.id.expiration.ms" = "86400000", at_least(1), dynamic,
        in_effect("How long a partition keeps the state of an idle producer.");
    int "quota.window.num" = "11", at_least(1),
        in_effect("The number of windows over which quotas are measured. A client can burst with the unused quota of all but one of these windows.");
    int "quota.window.size.seconds" = "1", at_least(1),
        in_effect("The length of each quota window. A new client can use the quota of one window in a burst.");
    int "replica.fetch.max.bytes" = "1048576", at_least(0),
        in_effect("The maximum number of bytes per partition in a follower's fetch. It is capped at 64 MiB.");
    int "replica.fetch.response.max.bytes" = "10485760", at_least(0),
        in_effect("The maximum total number of bytes in a follower's fetch. It is capped at 64 MiB.");
    int "replica.fetch.wait.max.ms" = "500",
        in_effect("How long a follower's fetch waits for new records. It is capped at 500 ms.");
    long "replica.high.watermark.checkpoint.interval.ms" = "5000",
        in_effect("In a cluster, the interval at which changed high watermarks are written to disk. It is limited to between one second and one minute.");
    long "replica.lag.time.max.ms" = "30000",
        in_effect("A follower that lags for longer than this is removed from the ISR.");
    string "replica.selector.class", one_of(&["org.apache.kafka.common.replica.RackAwareReplicaSelector"]),
        in_effect("Directs consumers that set client.rack to a replica in their rack.");
    int "replication.quota.window.num" = "11", at_least(1),
        in_effect("The number of windows over which the rate of throttled replication is measured.");
    int "replication.quota.window.size.seconds" = "1", at_least(1),
        in_effect("The length of each window over which the rate of throttled replication is measured.");
    list "sasl.enabled.mechanisms" = "GSSAPI", distinct, dynamic,
        in_effect("The SASL mechanisms with which clients may authenticate: GSSAPI, PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER.");
    password "sasl.jaas.config", dynamic,
        in_effect("The users of the PLAIN mechanism, as user_NAME=PASSWORD. Use the prefix listener.name.NAME.plain. before the setting's name.");
    list "sasl.kerberos.principal.to.local.rules" = "DEFAULT", distinct, dynamic,
        in_effect("The rules that map a Kerberos principal to a user name.");
    string "sasl.kerberos.service.name", dynamic,
        in_effect("The Kerberos service name of the other nodes, which this node uses to authenticate to them with GSSAPI.");
    class "sasl.login.callback.handler.class",
        in_effect("For OAUTHBEARER: Kafka's OAuthBearerLoginCallbackHandler, or none.");
    int "sasl.login.connect.timeout.ms",
        in_effect("The timeout for connecting to the identity provider. Default: 10 seconds.");
    int "sasl.login.read.timeout.ms",
        in_effect("The timeout for a response from the identity provider. Default: 10 seconds.");
    double "sasl.login.refresh.window.factor" = "0.8", dynamic,
        in_effect("The fraction of its token's lifetime after which this broker requests a new token.");
    long "sasl.login.retry.backoff.max.ms" = "10000",
        in_effect("The maximum backoff between failed requests for this broker's token.");
    long "sasl.login.retry.backoff.ms" = "100",
        in_effect("The initial backoff after a failed request for this broker's token.");
    string "sasl.mechanism.controller.protocol" = "GSSAPI",
        in_effect("The SASL mechanism with which this broker authenticates to controllers: GSSAPI, PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER.");
    string "sasl.mechanism.inter.broker.protocol" = "GSSAPI", dynamic,
        in_effect("The SASL mechanism with which this broker authenticates to other brokers: GSSAPI, PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER.");
    boolean "sasl.oauthbearer.allow.unverified.audience" = "false",
        in_effect("Accepts tokens for any audience if sasl.oauthbearer.expected.audience is empty.");
    boolean "sasl.oauthbearer.allow.unverified.issuer" = "false",
        in_effect("Accepts tokens from any issuer if sasl.oauthbearer.expected.issuer is not set.");
    string "sasl.oauthbearer.client.credentials.client.id",
        in_effect("This broker's client ID at the identity provider.");
    password "sasl.oauthbearer.client.credentials.client.secret",
        in_effect("This broker's client secret at the identity provider.");
    int "sasl.oauthbearer.clock.skew.seconds" = "30",
        in_effect("The maximum allowed difference between the clocks of the identity provider and the broker.");
    list "sasl.oauthbearer.expected.audience" = "", distinct,
        in_effect("The accepted audiences. A token's aud claim must contain one of them.");
    string "sasl.oauthbearer.expected.issuer",
        in_effect("The required value of a token's iss claim.");
    long "sasl.oauthbearer.jwks.endpoint.refresh.ms" = "3600000",
        in_effect("The interval at which the keys that verify tokens (JWKS) are refreshed.");
    long "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms" = "10000",
        in_effect("The maximum backoff between failed requests to the JWKS endpoint.");
    long "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms" = "100",
        in_effect("The initial backoff after a failed request to the JWKS endpoint.");
    string "sasl.oauthbearer.jwks.endpoint.url",
        in_effect("The https, http or file URL of the keys that verify tokens (JWKS).");
    class "sasl.oauthbearer.jwt.retriever.class" = "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever",
        in_effect("Kafka's DefaultJwtRetriever, ClientCredentialsJwtRetriever or FileJwtRetriever.");
    class "sasl.oauthbearer.jwt.validator.class" = "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
        in_effect("Kafka's DefaultJwtValidator or BrokerJwtValidator.");
    string "sasl.oauthbearer.scope",
        in_effect("The scope that this broker requests for its token.");
    string "sasl.oauthbearer.scope.claim.name" = "scope",
        in_effect("The token claim that lists the scopes.");
    string "sasl.oauthbearer.sub.claim.name" = "sub",
        in_effect("The token claim that contains the user name.");
    string "sasl.oauthbearer.token.endpoint.url",
        in_effect("The https, http or file URL from which this broker gets its token to authenticate to other nodes.");
    class "sasl.server.callback.handler.class",
        in_effect("Only Kafka's built-in handler is supported. Use the listener and mechanism prefixes before the setting's name.");
    int "sasl.server.max.receive.size" = "524288",
        in_effect("The maximum size of a request before the client has authenticated.");
    string "security.inter.broker.protocol" = "PLAINTEXT", one_of(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]),
        in_effect("The security protocol for connections between brokers, unless inter.broker.listener.name is set.");
    int "share.coordinator.snapshot.update.records.per.snapshot" = "500", between(0, 500),
        in_effect("The maximum number of updates of a share-partition between snapshots.");
    int "share.coordinator.state.topic.compression.codec" = "0", between(0, 4),
        in_effect("The compression codec of __share_group_state: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd.");
    short "share.coordinator.state.topic.min.isr" = "2", at_least(1),
        in_effect("min.insync.replicas of __share_group_state, in a cluster.");
    int "share.coordinator.state.topic.num.partitions" = "50", between(1, DEFAULT_PARTITIONS_MAX as i64),
        in_effect("The number of partitions of __share_group_state when it is created.");
    int "share.coordinator.state.topic.prune.interval.ms" = "300000", at_least(1), internal,
        in_effect("The interval between deletions of old records of __share_group_state.");
    short "share.coordinator.state.topic.replication.factor" = "3", at_least(1),
        in_effect("The replication factor of __share_group_state, in a cluster.");
    int "share.coordinator.state.topic.segment.bytes" = "104857600", at_least(1),
        in_effect("The segment size of __share_group_state.");
    int "socket.listen.backlog.size" = "50", at_least(1),
        in_effect("The maximum number of connections that wait to be accepted.");
    int "socket.receive.buffer.bytes" = "102400",
        in_effect("The receive buffer of a connection's socket; -1 for the system's default.");
    int "socket.request.max.bytes" = "104857600", at_least(1),
        in_effect("The maximum size of a request. The broker closes a connection that sends a larger request.");
    int "socket.send.buffer.bytes" = "102400",
        in_effect("The send buffer of a connection's socket; -1 for the system's default.");
    boolean "ssl.allow.dn.changes" = "false",
        in_effect("Allows a keystore that is set at run time to have a different subject (DN).");
    boolean "ssl.allow.san.changes" = "false",
        in_effect("Allows a keystore that is set at run time to omit host names (SANs) that the old certificate has.");
    list "ssl.cipher.suites" = "", distinct, dynamic,
        in_effect("The cipher suites that clients may use. Default: all suites that Ringlog supports.");
    string "ssl.client.auth" = "none", one_of(&["required", "requested", "none"]), dynamic,
        in_effect("Whether clients must present a certificate (mTLS): none, requested or required.");
    list "ssl.enabled.protocols" = "TLSv1.2,TLSv1.3", distinct, dynamic,
        in_effect("The TLS versions that clients may use. Versions before 1.2 are not supported.");
    string "ssl.endpoint.identification.algorithm" = "https", dynamic,
        in_effect("An empty value disables host name verification for the certificates of other nodes.");
    password "ssl.key.password", dynamic,
        in_effect("The password of the private key. Default: the keystore password.");
    password "ssl.keystore.certificate.chain", dynamic,
        in_effect("The broker's certificate chain, in PEM format.");
    password "ssl.keystore.key", dynamic,
        in_effect("The private key of the broker's certificate, in PEM format.");
    string "ssl.keystore.location", dynamic,
        in_effect("The file with the broker's certificate and its private key.");
    password "ssl.keystore.password", dynamic,
        in_effect("The password of the keystore.");
    string "ssl.keystore.type" = "JKS", dynamic,
        in_effect("The format of the keystore. Ringlog detects PEM, PKCS12, JKS and JCEKS automatically.");
    string "ssl.principal.mapping.rules" = "DEFAULT",
        in_effect("The rules that map the subject of a client certificate to a user name.");
    password "ssl.truststore.certificates", dynamic,
        in_effect("The CA certificates that verify clients, in PEM format.");
    string "ssl.truststore.location", dynamic,
        in_effect("The file with the CA certificates that verify clients. Default: the system's CA certificates.");
    password "ssl.truststore.password", dynamic,
        in_effect("The password of the truststore.");
    string "ssl.truststore.type" = "JKS", dynamic,
        in_effect("The format of the truststore. Ringlog detects PEM, PKCS12, JKS and JCEKS automatically.");
    int "telemetry.max.bytes" = "1048576", at_least(1),
        in_effect("The maximum number of bytes of metrics that a client may push at once.");
    int "transaction.abort.timed.out.transaction.cleanup.interval.ms" = "10000", at_least(1),
        in_effect("The interval between checks for transactions that have timed out.");
    int "transaction.max.timeout.ms" = "900000", at_least(1),
        in_effect("The maximum transaction timeout that a producer may request.");
    boolean "transaction.partition.verification.enable" = "true", dynamic,
        in_effect("Checks that a partition belongs to a transaction before its first records are appended.");
    int "transaction.remove.expired.transaction.cleanup.interval.ms" = "3600000", at_least(1),
        in_effect("The interval between checks for unused transactional IDs.");
    int "transaction.state.log.min.isr" = "2", at_least(1),
        in_effect("min.insync.replicas of __transaction_state, in a cluster.");
    int "transaction.state.log.num.partitions" = "50", between(1, DEFAULT_PARTITIONS_MAX as i64),
        in_effect("The number of partitions of __transaction_state when it is created.");
    short "transaction.state.log.replication.factor" = "3", at_least(1),
        in_effect("The replication factor of __transaction_state, in a cluster.");
    int "transaction.state.log.segment.bytes" = "104857600", at_least(1),
        in_effect("The segment size of __transaction_state.");
    boolean "transaction.two.phase.commit.enable" = "false",
        in_effect("Allows producers to use two-phase commit. Such transactions never time out.");
    int "transactional.id.expiration.ms" = "604800000", at_least(1),
        in_effect("How long an unused transactional ID is kept.");
    boolean "unclean.leader.election.enable" = "false", dynamic,
        in_effect("In a cluster, allows an out-of-sync replica to become leader if no other replica can. This can lose records.");
    boolean "unstable.api.versions.enable" = "false", internal,
        in_effect("Enables API versions that Kafka may still change: InitProducerId version 6.");
    string "fetch.zero.copy" = "auto", one_of(&["auto", "always", "never"]),
        in_effect("Whether records are sent from files to sockets with sendfile. With auto, sendfile is used only for records that are not in memory.");
    string "ringlog.durability" = "fsync", one_of(&["fsync", "write"]),
        in_effect("Whether acks=all waits for fsync (records survive a power failure) or only for the write (records survive a process crash).");
    string "ringlog.io" = "auto", one_of(&["auto", "io_uring", "epoll"]),
        in_effect("The I/O backend for sockets and disks. With auto, the broker uses io_uring if the host allows it, and otherwise epoll.");
    string "ringlog.admin.listener.name",
        in_effect("The listener whose TLS and authentication settings apply to the admin port. By default, the port requires no authentication.");
    string "ringlog.advertise" = "broker", one_of(&["broker", "per-core"]),
        in_effect("Whether clients see the broker as one node, or each core as a separate node with its own port.");
    list "ringlog.group.overrides" = "", distinct, dynamic,
        in_effect("Ringlog-specific group settings, as GROUP:NAME:VALUE. Use this with Kafka controllers, which reject these settings on the group itself.");
    string "ringlog.oauthbearer.groups.claim.name",
        in_effect("The token claim that lists the user's groups. ACLs and super.users refer to a group as Group:NAME.");
    string "ringlog.oauthbearer.roles.claim.name",
        in_effect("The token claim that lists the user's roles. ACLs and super.users refer to a role as Role:NAME.");
    list "ringlog.audit.events" = "login,denial,change", distinct,
        in_effect("The event types to write to the audit log: login, denial, change, read and write.");
    string "ringlog.audit.file",
        in_effect("The audit log file, which has one line of JSON per event.");
    long "ringlog.audit.file.max.bytes" = "1073741824", at_least(1),
        in_effect("The size at which the audit log file is rotated. The old file is renamed with the suffix .1.");
    string "ringlog.audit.topic",
        in_effect("The topic for the audit log. The broker creates it if it is missing.");
    list "ringlog.registry.listeners" = "", distinct,
        in_effect("Enables the schema registry at these addresses: http://HOST:PORT or https://HOST:PORT.");
    string "ringlog.registry.listener.name",
        in_effect("The listener whose TLS and authentication settings apply to the schema registry. The default is the admin port's listener, or else the strictest listener.");
    string "ringlog.registry.topic" = "_schemas",
        in_effect("The topic in which the registry stores its schemas. It is created on the first write.");
    string "ringlog.registry.group.id" = "schema-registry",
        in_effect("The group that other schema registry implementations use for the same topic. While that group has a writer, changes are forwarded to it.");
    string "ringlog.registry.compatibility.level" = "BACKWARD", check(Check::OneOfAnyCase(COMPATIBILITY_LEVELS)),
        in_effect("The compatibility level of subjects for which no level is set in the registry.");
    list "ringlog.proxy.listeners" = "", distinct,
        in_effect("Enables the HTTP proxy at these addresses: http://HOST:PORT or https://HOST:PORT.");
    string "ringlog.proxy.listener.name",
        in_effect("The listener whose TLS and authentication settings apply to the HTTP proxy. The default is the admin port's listener, or else the strictest listener.");
    string "ringlog.proxy.advertised.url",
        in_effect("The URL at which clients reach their consumers on this node's HTTP proxy. The default is the URL that the client used.");
    long "ringlog.proxy.consumer.idle.ms" = "300000", at_least(1),
        in_effect("The HTTP proxy closes a consumer that receives no request for this long.");
    string "ringlog.cluster.id",
        in_effect("The ID of a new cluster, as for kafka-storage.sh. Existing data directories keep their cluster ID.");
    boolean "ringlog.quorum.enable" = "false",
        in_effect("Whether a single controller accepts other nodes. If true, it accepts them from startup. If false, it never does. If unset, it does once another node connects.");
    string "ringlog.reassign.mode" = "none", one_of(&["none", "drain", "balance"]), dynamic,
        in_effect("With drain, Ringlog controllers move all replicas off cordoned brokers. With balance, they also balance replicas and leaders.");
    short "ringlog.reassign.min.replicas" = "1", at_least(1), dynamic,
        in_effect("Ringlog controllers add replicas to every partition that has fewer than this number, including partitions of internal topics.");
    long "ringlog.reassign.bytes.per.second" = "52428800", at_least(1024), dynamic,
        in_effect("The maximum number of bytes per second that a broker sends, and receives, for automatic reassignments.");
    int "ringlog.reassign.max.partitions" = "10", between(1, MOVES_MAX), dynamic,
        in_effect("The maximum number of partitions that automatic reassignments copy at a time.");
    string "ringlog.metrics.names" = "ringlog", one_of(&["ringlog", "strimzi", "confluent"]), dynamic,
        in_effect("With strimzi or confluent, /metrics also exposes Kafka's metrics, under the names that the JMX exporter rules of that vendor produce.");
    boolean "ringlog.core.dumps.enable" = "false",
        in_effect("Allows core dumps and debuggers even if the broker holds keys or passwords in memory.");
    boolean "ringlog.ssl.kernel.enable" = "true",
        in_effect("Uses kernel TLS (kTLS) to encrypt TLS 1.3 responses, if the kernel supports it.");
    long "ringlog.journal.bytes" = "67108864", between(0, 268435456),
        in_effect("The disk space, and the memory, for the journals of each core. At least 16 MiB is used per data directory. 0 disables the journals.");
    long "ringlog.journal.interval.us" = "1000", between(0, 10000),
        in_effect("The maximum time that a small batch waits to share a write with other batches, if it has already lingered in its client. 0 disables the wait.");
    long "ringlog.balance.bytes.per.second" = "33554432", at_least(0),
        in_effect("The difference in load between two cores at which partitions move to another core. Each batch counts as 4 KiB more than its size. 0 disables these moves.");
    string "ringlog.placement" = "adaptive", one_of(&["even", "adaptive"]),
        in_effect("With even, partitions and connections are always spread across all cores. With adaptive, a light load is concentrated on a few cores. The default is even if ringlog.balance.bytes.per.second is 0.");
    long "ringlog.scrub.interval.ms" = "2419200000",
        in_effect("The period in which every segment is checked for corruption once. With 0 or less, segments are checked only after failures.");
    long "ringlog.scrub.max.bytes.per.second" = "2097152", at_least(1),
        in_effect("The maximum number of bytes per second that each core checks for corruption.");
    boolean "ringlog.validate.compressed" = "true",
        in_effect("Validates the records inside compressed batches before storing them. If false, they are validated only if the batch header is implausible.");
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
        in_effect("The maximum number of bytes per second that this broker fetches for follower.replication.throttled.replicas.");
    long "leader.replication.throttled.rate" = "9223372036854775807", at_least(0),
        in_effect("The maximum number of bytes per second that this broker sends for leader.replication.throttled.replicas.");
    long "replica.alter.log.dirs.io.max.bytes.per.second" = "9223372036854775807", at_least(0),
        in_effect("The maximum number of bytes per second that this broker copies between its data directories.");
};

/// The setting with this name, if it is accepted only at run time.
pub fn run_time_config_def(name: &str) -> Option<&'static ConfigDef> {
    RUN_TIME_ONLY.iter().find(|def| def.name == name)
}
