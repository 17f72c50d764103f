//! The broker's general settings. Kafka's have Kafka's names, types, defaults and bounds. Only `listeners`, `log.dir` and
//! `node.id` have other defaults, so that Ringlog starts without a file.

use crate::def::Check;
use crate::limits::*;
use crate::setting::table;

table! {
    macro with_broker_fields;

    const KAFKA = {
        /// The addresses that clients connect to. Default: the addresses in listeners.
        list "advertised.listeners", distinct;
        /// The number of windows over which the rate of moves between data directories is measured.
        int "alter.log.dirs.replication.quota.window.num" = "11", at_least(1);
        /// The length of each window over which the rate of moves between data directories is measured.
        int "alter.log.dirs.replication.quota.window.size.seconds" = "1", at_least(1);
        /// The authorizer that enforces ACLs. Ringlog supports Kafka's StandardAuthorizer. Without an authorizer, every user can do everything.
        string "authorizer.class.name" = "";
        /// Creates a topic when a client first asks for its metadata.
        boolean "auto.create.topics.enable" = "true" => auto_create_topics_enable: bool;
        /// In a cluster, moves leadership back to the preferred replica 30 seconds after that replica is in sync.
        boolean "auto.leader.rebalance.enable" = "true";
        /// The interval between heartbeats to the controller.
        int "broker.heartbeat.interval.ms" = "2000";
        /// The older name of node.id. If both are set, they must be equal.
        int "broker.id" = "-1";
        /// The rack of this node. Clients use it to fetch from the closest replica.
        string "broker.rack" => broker_rack: Option<String>;
        /// How long a controller waits for a broker's heartbeat. If neither this setting nor broker.heartbeat.interval.ms is set, the timeout for Ringlog brokers is 2 seconds.
        int "broker.session.timeout.ms" = "9000";
        /// The config providers, which supply values from environment variables, other files and Kubernetes. The values are read at startup.
        list "config.providers" = "", distinct, dynamic;
        /// How long the broker delays its response after authentication has failed.
        int "connection.failed.authentication.delay.ms" = "100", at_least(0) => connection_failed_authentication_delay_ms: i64;
        /// Closes connections that are idle for longer than this. A negative value disables the timeout.
        long "connections.max.idle.ms" = "600000" => connections_max_idle_ms: Option<i64> as non_negative;
        /// The time after which a client must re-authenticate. 0 disables re-authentication.
        long "connections.max.reauth.ms" = "0";
        /// The listeners that only controllers use. A single node opens the first listener in this list, unless ringlog.quorum.enable is false.
        list "controller.listener.names", distinct;
        /// Lets a controller add itself to the voters. If unset, a controller that started with an empty directory does so once.
        boolean "controller.quorum.auto.join.enable" = "false";
        /// The addresses that a broker uses to discover the cluster's controllers, as host:port.
        list "controller.quorum.bootstrap.servers" = "";
        /// How long an election may take before a new election starts. If unset, Ringlog uses 300 ms. Slow disk syncs extend the timeout.
        int "controller.quorum.election.timeout.ms" = "1000", at_least(0);
        /// How long the active controller may be unresponsive before it is replaced. If unset, Ringlog uses 1 second. Slow disk syncs extend the timeout.
        int "controller.quorum.fetch.timeout.ms" = "2000", at_least(0);
        /// How long a controller waits for another controller to accept its messages. Slow disk syncs extend the timeout.
        int "controller.quorum.request.timeout.ms" = "2000", at_least(0);
        /// The cluster's controllers, as id@host:port. Nodes connect to these addresses if controller.quorum.bootstrap.servers is empty.
        list "controller.quorum.voters" = "";
        /// The number of windows over which a client's controller_mutation_rate is measured.
        int "controller.quota.window.num" = "11", at_least(1) => controller_quota_window_num: i32;
        /// The length of each window over which a client's controller_mutation_rate is measured.
        int "controller.quota.window.size.seconds" = "1", at_least(1) => controller_quota_window_size_seconds: i32;
        /// The data directories that receive no new partitions, or * for all directories.
        list "cordoned.log.dirs" = "", distinct, dynamic;
        /// The default replication factor of a new topic.
        int "default.replication.factor" = "1", at_least(1), single_node("topics get 1 replica, and requests for more are rejected")
            => default_replication_factor: i32;
        /// The interval at which expired delegation tokens are removed.
        long "delegation.token.expiry.check.interval.ms" = "3600000", at_least(1);
        /// How long a delegation token is valid after its creation or renewal.
        long "delegation.token.expiry.time.ms" = "86400000", at_least(1);
        /// The maximum lifetime of a delegation token, after which it cannot be renewed.
        long "delegation.token.max.lifetime.ms" = "604800000", at_least(1);
        /// The key from which the passwords of delegation tokens are derived. If unset, delegation tokens are disabled.
        password "delegation.token.secret.key";
        /// Allows clients to delete topics.
        boolean "delete.topic.enable" = "true" => delete_topic_enable: bool;
        /// Creates the dead-letter topic of a share group if it is missing.
        boolean "errors.deadletterqueue.auto.create.topics.enable" = "false", dynamic;
        /// The required prefix of dead-letter topic names.
        string "errors.deadletterqueue.topic.name.prefix" = "dlq.", dynamic;
        /// The maximum number of bytes of records in one fetch response.
        int "fetch.max.bytes" = "57671680", at_least(1024) => fetch_max_bytes: i32;
        /// The maximum number of bytes per second that this broker fetches for follower.replication.throttled.replicas.
        long "follower.replication.throttled.rate" = "9223372036854775807", at_least(0), run_time_only;
        /// How long the first rebalance of an empty group waits for more members.
        int "group.initial.rebalance.delay.ms" = "3000" => group_initial_rebalance_delay_ms: i32;
        /// The maximum session timeout that a member may request.
        int "group.max.session.timeout.ms" = "1800000" => group_max_session_timeout_ms: i32;
        /// The maximum number of members of a group.
        int "group.max.size" = "2147483647", at_least(1) => group_max_size: i32;
        /// The minimum session timeout that a member may request.
        int "group.min.session.timeout.ms" = "6000" => group_min_session_timeout_ms: i32;
        /// The listener for connections between brokers. It must be one of listeners.
        string "inter.broker.listener.name";
        /// Accepts the Yammer class of Strimzi's metrics reporter, whose metrics are always on that reporter's port. Other classes have no effect.
        list "kafka.metrics.reporters" = "", distinct;
        /// The maximum interval between checks for partitions that should return to their preferred leader.
        long "leader.imbalance.check.interval.seconds" = "300", at_least(1);
        /// The maximum number of bytes per second that this broker sends for leader.replication.throttled.replicas.
        long "leader.replication.throttled.rate" = "9223372036854775807", at_least(0), run_time_only;
        /// The security protocol of each listener name.
        string "listener.security.protocol.map" = "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT", dynamic;
        /// The addresses to listen on, as NAME://host:port.
        list "listeners" = "PLAINTEXT://127.0.0.1:9092", distinct_some, dynamic;
        /// The interval between checks for logs to compact.
        long "log.cleaner.backoff.ms" = "15000", at_least(0), dynamic => log_cleaner_backoff_ms: i64;
        /// The memory limit for the keys of a log during compaction.
        long "log.cleaner.dedupe.buffer.size" = "134217728", dynamic => log_cleaner_dedupe_buffer_size: i64;
        /// Compacts topics with cleanup.policy=compact.
        boolean "log.cleaner.enable" = "true" => log_cleaner_enable: bool;
        /// The maximum number of bytes per second that compaction reads and writes.
        double "log.cleaner.io.max.bytes.per.second" = "1.7976931348623157E308", dynamic => log_cleaner_io_max_bytes_per_second: f64;
        /// The data directories, when log.dirs is not set.
        list "log.dir" = "./ringlog-data", distinct_some;
        /// The data directories. A new partition is placed in the directory with the fewest partitions.
        list "log.dirs", distinct;
        /// The delay between the start and the first retention check.
        long "log.initial.task.delay.ms" = "30000", at_least(0), internal => log_initial_task_delay_ms: i64;
        /// The interval between checks for segments to delete.
        long "log.retention.check.interval.ms" = "300000", at_least(1) => log_retention_check_interval_ms: i64;
        /// The maximum number of new connections per second. Further connections wait.
        int "max.connection.creation.rate" = "2147483647", at_least(0), dynamic;
        /// The maximum number of open connections on the broker.
        int "max.connections" = "2147483647", at_least(0), dynamic;
        /// The maximum number of connections from one IP address.
        int "max.connections.per.ip" = "2147483647", at_least(0), dynamic;
        /// Overrides max.connections.per.ip for individual addresses or hosts, as a list of address:count.
        string "max.connections.per.ip.overrides" = "", dynamic;
        /// The maximum number of incremental fetch sessions that the broker keeps.
        int "max.incremental.fetch.session.cache.slots" = "1000", at_least(0) => max_incremental_fetch_session_cache_slots: i32;
        /// The maximum number of partitions in one DescribeTopicPartitions response.
        int "max.request.partition.size.limit" = "2000", at_least(1) => max_request_partition_size_limit: i32;
        /// The directory of the metadata log. Default: the first data directory.
        string "metadata.log.dir" => metadata_log_dir: Option<String> as non_empty;
        /// The number of bytes of metadata log between snapshots. If unset, Ringlog uses twice the size of a snapshot, and at least 4 MiB.
        long "metadata.log.max.record.bytes.between.snapshots" = "20971520", at_least(1);
        /// While the cluster has Kafka brokers, a record is written to the metadata log at least this often. 0 disables these records.
        int "metadata.max.idle.interval.ms" = "500", at_least(0);
        /// Turns on the built-in replacements for the reporters of Cruise Control and Strimzi. Other classes, and changes at run time, have no effect.
        list "metric.reporters" = "org.apache.kafka.common.metrics.JmxReporter", distinct, dynamic;
        /// The ID of this node.
        int "node.id" = "1", at_least(0);
        /// The default number of partitions of a new topic.
        int "num.partitions" = "1", between(1, DEFAULT_PARTITIONS_MAX as i64) => num_partitions: i32;
        /// The maximum size of the metadata in an offset commit.
        int "offset.metadata.max.bytes" = "4096" => offset_metadata_max_bytes: i32;
        /// How long a request to a coordinator waits for other replicas.
        int "offsets.commit.timeout.ms" = "5000", at_least(1);
        /// The interval between checks for expired offsets.
        long "offsets.retention.check.interval.ms" = "600000", at_least(1) => offsets_retention_check_interval_ms: i64;
        /// How long the offsets of an empty group are kept.
        int "offsets.retention.minutes" = "10080", at_least(1) => offsets_retention_ms: i64 as minutes_to_ms;
        /// The compression codec of __consumer_offsets: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd.
        int "offsets.topic.compression.codec" = "0", between(0, 4);
        /// The number of partitions of __consumer_offsets when it is created.
        int "offsets.topic.num.partitions" = "50", between(1, DEFAULT_PARTITIONS_MAX as i64) => offsets_topic_num_partitions: i32;
        /// The replication factor of __consumer_offsets, in a cluster.
        short "offsets.topic.replication.factor" = "3", at_least(1), single_node("__consumer_offsets gets 1 replica")
            => offsets_topic_replication_factor: i16;
        /// The segment size of __consumer_offsets.
        int "offsets.topic.segment.bytes" = "104857600", at_least(1) => offsets_topic_segment_bytes: i32;
        /// The roles of this node. A broker stores partitions. A controller manages the cluster metadata, alone or with the controllers in controller.quorum.* settings.
        list "process.roles" = "broker,controller", check(Check::Distinct { of: &["broker", "controller"], empty: false });
        /// The interval between checks for idle producers.
        int "producer.id.expiration.check.interval.ms" = "600000", at_least(1), internal => producer_id_expiration_check_interval_ms: i64;
        /// How long a partition keeps the state of an idle producer.
        int "producer.id.expiration.ms" = "86400000", at_least(1), dynamic => producer_id_expiration_ms: i64;
        /// The number of windows over which quotas are measured. A client can burst with the unused quota of all but one of these windows.
        int "quota.window.num" = "11", at_least(1) => quota_window_num: i32;
        /// The length of each quota window. A new client can use the quota of one window in a burst.
        int "quota.window.size.seconds" = "1", at_least(1) => quota_window_size_seconds: i32;
        /// The maximum number of bytes per second that this broker copies between its data directories.
        long "replica.alter.log.dirs.io.max.bytes.per.second" = "9223372036854775807", at_least(0), run_time_only;
        /// The maximum number of bytes per partition in a follower's fetch. It is capped at 64 MiB.
        int "replica.fetch.max.bytes" = "1048576", at_least(0);
        /// The maximum total number of bytes in a follower's fetch. It is capped at 64 MiB.
        int "replica.fetch.response.max.bytes" = "10485760", at_least(0);
        /// How long a follower's fetch waits for new records. It is capped at 500 ms.
        int "replica.fetch.wait.max.ms" = "500";
        /// In a cluster, the interval at which changed high watermarks are written to disk. It is limited to between one second and one minute.
        long "replica.high.watermark.checkpoint.interval.ms" = "5000";
        /// A follower that lags for longer than this is removed from the ISR.
        long "replica.lag.time.max.ms" = "30000" => replica_lag_time_max_ms: i64;
        /// Directs consumers that set client.rack to a replica in their rack.
        string "replica.selector.class", one_of(&["org.apache.kafka.common.replica.RackAwareReplicaSelector"]);
        /// The number of windows over which the rate of throttled replication is measured.
        int "replication.quota.window.num" = "11", at_least(1);
        /// The length of each window over which the rate of throttled replication is measured.
        int "replication.quota.window.size.seconds" = "1", at_least(1);
        /// The security protocol for connections between brokers, unless inter.broker.listener.name is set.
        string "security.inter.broker.protocol" = "PLAINTEXT", one_of(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]);
        /// The maximum number of connections that wait to be accepted.
        int "socket.listen.backlog.size" = "50", at_least(1) => socket_listen_backlog_size: i32;
        /// The receive buffer of a connection's socket; -1 for the system's default.
        int "socket.receive.buffer.bytes" = "102400" => socket_receive_buffer_bytes: Option<i32> as positive;
        /// The maximum size of a request. The broker closes a connection that sends a larger request.
        int "socket.request.max.bytes" = "104857600", at_least(1) => socket_request_max_bytes: i32;
        /// The send buffer of a connection's socket; -1 for the system's default.
        int "socket.send.buffer.bytes" = "102400" => socket_send_buffer_bytes: Option<i32> as positive;
        /// The maximum number of bytes of metrics that a client may push at once.
        int "telemetry.max.bytes" = "1048576", at_least(1) => telemetry_max_bytes: i32;
        /// The interval between checks for transactions that have timed out.
        int "transaction.abort.timed.out.transaction.cleanup.interval.ms" = "10000", at_least(1)
            => transaction_abort_check_interval_ms: i64;
        /// The maximum transaction timeout that a producer may request.
        int "transaction.max.timeout.ms" = "900000", at_least(1) => transaction_max_timeout_ms: i32;
        /// Checks that a partition belongs to a transaction before its first records are appended.
        boolean "transaction.partition.verification.enable" = "true", dynamic => transaction_partition_verification_enable: bool;
        /// The interval between checks for unused transactional IDs.
        int "transaction.remove.expired.transaction.cleanup.interval.ms" = "3600000", at_least(1)
            => transaction_expiry_check_interval_ms: i64;
        /// min.insync.replicas of __transaction_state, in a cluster.
        int "transaction.state.log.min.isr" = "2", at_least(1) => transaction_state_log_min_isr: i32;
        /// The number of partitions of __transaction_state when it is created.
        int "transaction.state.log.num.partitions" = "50", between(1, DEFAULT_PARTITIONS_MAX as i64)
            => transaction_state_log_num_partitions: i32;
        /// The replication factor of __transaction_state, in a cluster.
        short "transaction.state.log.replication.factor" = "3", at_least(1), single_node("__transaction_state gets 1 replica")
            => transaction_state_log_replication_factor: i16;
        /// The segment size of __transaction_state.
        int "transaction.state.log.segment.bytes" = "104857600", at_least(1) => transaction_state_log_segment_bytes: i32;
        /// Allows producers to use two-phase commit. Such transactions never time out.
        boolean "transaction.two.phase.commit.enable" = "false" => transaction_two_phase_commit_enable: bool;
        /// How long an unused transactional ID is kept.
        int "transactional.id.expiration.ms" = "604800000", at_least(1) => transactional_id_expiration_ms: i64;
        /// Enables API versions that Kafka may still change: InitProducerId version 6.
        boolean "unstable.api.versions.enable" = "false", internal => unstable_api_versions_enable: bool;
    }

    const RINGLOG = {
        /// Whether records are sent from files to sockets with sendfile. With auto, sendfile is used only for records that are not in memory.
        string "fetch.zero.copy" = "auto", one_of(&["auto", "always", "never"]) => fetch_zero_copy: FetchZeroCopy as zero_copy;
        /// The metrics that the port of Strimzi's metrics reporter serves, as regular expressions that must match the whole name.
        list "prometheus.metrics.reporter.allowlist" = ".*", internal, dynamic;
        /// Serves Kafka's metrics without authentication at this http://HOST:PORT, if metric.reporters has the class of Strimzi's metrics reporter.
        string "prometheus.metrics.reporter.listener" = "http://:8080", internal;
        /// Whether the port of Strimzi's metrics reporter is opened: true or false. With any other value, the port stays closed and the node logs a warning.
        string "prometheus.metrics.reporter.listener.enable" = "true", internal;
        /// The listener whose TLS and authentication settings apply to the admin port. By default, it is the strictest listener that authenticates clients.
        string "ringlog.admin.listener.name";
        /// Serves /metrics on the admin port to everyone, without TLS, authentication or ACLs. The metrics contain the names of topics, groups and users.
        boolean "ringlog.admin.metrics.public" = "false";
        /// Whether clients see the broker as one node, or each core as a separate node with its own port.
        string "ringlog.advertise" = "broker", one_of(&["broker", "per-core"]);
        /// The event types to write to the audit log: login, denial, change, read and write.
        list "ringlog.audit.events" = "login,denial,change", distinct;
        /// The audit log file, which has one line of JSON per event.
        string "ringlog.audit.file";
        /// The size at which the audit log file is rotated. The old file is renamed with the suffix .1.
        long "ringlog.audit.file.max.bytes" = "1073741824", at_least(1);
        /// The topic for the audit log. The broker creates it if it is missing.
        string "ringlog.audit.topic";
        /// The difference in load between two cores at which partitions move to another core. Each batch counts as 4 KiB more than its size. 0 disables these moves.
        long "ringlog.balance.bytes.per.second" = "33554432", at_least(0);
        /// The maximum decompressed size of a batch that the broker validates.
        int "ringlog.batch.decompressed.max.bytes" = "134217728", between(INFLATED_ON_CORE_BYTES_MAX as i64, STORED_INFLATED_BYTES_MAX as i64), dynamic;
        /// The maximum number of client metrics subscriptions on a single node.
        int "ringlog.client.metrics.subscriptions.max" = "1000", at_least(0), dynamic;
        /// The ID of a new cluster, as for kafka-storage.sh. Existing data directories keep their cluster ID.
        string "ringlog.cluster.id";
        /// The metadata.version of a new cluster, such as 4.2 or 4.2-IV1, which also selects its other feature levels. If unset, it is the newest version. Existing clusters keep their version.
        string "ringlog.cluster.metadata.version";
        /// Allows core dumps and debuggers even if the broker holds keys or passwords in memory.
        boolean "ringlog.core.dumps.enable" = "false";
        /// The maximum number of delegation tokens on a single node.
        int "ringlog.delegation.tokens.max" = "100000", at_least(0), dynamic;
        /// The memory limit per core for fetch sessions.
        long "ringlog.fetch.sessions.max.bytes" = "67108864", at_least(0), dynamic;
        /// The memory limit per core for group members.
        long "ringlog.group.members.max.bytes" = "1073741824", at_least(0), dynamic;
        /// The memory limit per core for committed offsets.
        long "ringlog.group.offsets.max.bytes" = "2147483648", at_least(0), dynamic;
        /// Ringlog-specific group settings, as GROUP:NAME:VALUE. Use this with Kafka controllers, which reject these settings on the group itself.
        list "ringlog.group.overrides" = "", distinct, dynamic;
        /// Allows clients to delete the topics of the coordinators and __remote_log_metadata, and with them all offsets, transactions or the index of remote records.
        boolean "ringlog.internal.topics.delete.enable" = "false", dynamic;
        /// The I/O backend for sockets and disks. With auto, the broker uses io_uring if the host allows it, and otherwise epoll.
        string "ringlog.io" = "auto", one_of(&["auto", "io_uring", "epoll"]);
        /// The JMX exporter's configuration file, in JSON. Ringlog does not apply its rules, but logs a warning if they produce other names than Strimzi's example rules.
        string "ringlog.jmx.exporter.config";
        /// Serves Kafka's metrics without authentication at this HOST:PORT, as the JMX exporter does with Strimzi's example rules.
        string "ringlog.jmx.exporter.listener";
        /// The disk space, and the memory, for the journals of each core. At least 16 MiB is used per data directory. 0 disables the journals.
        long "ringlog.journal.bytes" = "67108864", between(0, 268435456);
        /// The maximum time that a small batch waits to share a write with other batches, if it has already lingered in its client. 0 disables the wait.
        long "ringlog.journal.interval.us" = "1000", between(0, 10000);
        /// The directory with the client configuration files of cluster links, which have the settings for TLS and SASL at their sources.
        string "ringlog.links.directory" => #[doc(hidden)] links_directory: Option<String>;
        /// With strimzi or confluent, /metrics also exposes Kafka's metrics, under the names that the JMX exporter rules of that vendor produce.
        string "ringlog.metrics.names" = "ringlog", one_of(&["ringlog", "strimzi", "confluent"]), dynamic;
        /// The min.insync.replicas that the nodes' settings had when an operator stored a lower value for the cluster. The controllers manage it.
        int "ringlog.min.insync.replicas.overridden", at_least(1), internal, dynamic;
        /// The token claim that lists the user's groups. ACLs and super.users refer to a group as Group:NAME.
        string "ringlog.oauthbearer.groups.claim.name";
        /// The token claim that lists the user's roles. ACLs and super.users refer to a role as Role:NAME.
        string "ringlog.oauthbearer.roles.claim.name";
        /// The maximum number of idempotent producers that a partition tracks.
        int "ringlog.partition.producers.max" = "1000000", between(1, PARTITION_PRODUCERS_MAX as i64), dynamic;
        /// With even, partitions and connections are always spread across all cores. With adaptive, a light load is concentrated on a few cores. The default is even if ringlog.balance.bytes.per.second is 0.
        string "ringlog.placement" = "adaptive", one_of(&["even", "adaptive"]);
        /// The memory limit for the idempotent producer state of all partitions. The default is a third of the memory of the host or container.
        long "ringlog.producers.max.bytes", at_least(1), dynamic;
        /// The URL at which clients reach their consumers on this node's HTTP proxy. The default is the URL that the client used.
        string "ringlog.proxy.advertised.url";
        /// The HTTP proxy closes a consumer that receives no request for this long.
        long "ringlog.proxy.consumer.idle.ms" = "300000", at_least(1);
        /// The isolation level of the HTTP proxy's consumers, unless a consumer is created with its own isolation.level.
        string "ringlog.proxy.consumer.isolation.level" = "read_uncommitted", one_of(&["read_uncommitted", "read_committed"]);
        /// The origins of the web pages that may use the HTTP proxy, such as https://app.example.org, or * for all pages.
        list "ringlog.proxy.cors.origins" = "", distinct;
        /// The listener whose TLS and authentication settings apply to the HTTP proxy. The default is the admin port's listener, or else the strictest listener.
        string "ringlog.proxy.listener.name";
        /// Enables the HTTP proxy at these addresses: http://HOST:PORT or https://HOST:PORT.
        list "ringlog.proxy.listeners" = "", distinct;
        /// The principals of the brokers' certificates, separated by semicolons. They may act as any user, so that the HTTP proxy can serve callers with client certificates.
        string "ringlog.proxy.principals";
        /// Whether a single controller accepts other nodes. If true, it accepts them from startup. If false, it never does. If unset, it does once another node connects, or if its settings describe a cluster.
        boolean "ringlog.quorum.enable";
        /// The maximum number of bytes per second that a broker sends, and receives, for automatic reassignments.
        long "ringlog.reassign.bytes.per.second" = "52428800", at_least(1024), dynamic;
        /// The maximum number of partitions that automatic reassignments copy at a time.
        int "ringlog.reassign.max.partitions" = "10", between(1, MOVES_MAX), dynamic;
        /// Ringlog controllers add replicas to every partition that has fewer than this number, including partitions of internal topics.
        short "ringlog.reassign.min.replicas" = "1", at_least(1), dynamic;
        /// With drain, Ringlog controllers move all replicas off cordoned brokers. With balance, they also balance replicas and leaders.
        string "ringlog.reassign.mode" = "none", one_of(&["none", "drain", "balance"]), dynamic;
        /// The compatibility level of subjects for which no level is set in the registry.
        string "ringlog.registry.compatibility.level" = "BACKWARD", check(Check::OneOfAnyCase(COMPATIBILITY_LEVELS));
        /// The origins of the web pages that may use the schema registry, such as https://app.example.org, or * for all pages.
        list "ringlog.registry.cors.origins" = "", distinct;
        /// The group in which other schema registries elect the writer of the same topic. Changes are forwarded to that writer. If this is not set, changes fail while the group schema-registry has a writer.
        string "ringlog.registry.group.id";
        /// The listener whose TLS and authentication settings apply to the schema registry. The default is the admin port's listener, or else the strictest listener.
        string "ringlog.registry.listener.name";
        /// Enables the schema registry at these addresses: http://HOST:PORT or https://HOST:PORT.
        list "ringlog.registry.listeners" = "", distinct;
        /// The topic in which the registry stores its schemas. It is created on the first write.
        string "ringlog.registry.topic" = "_schemas";
        /// The memory limit for the decoded fields of one request. The other limits on a request's content scale with this setting.
        int "ringlog.request.decoded.max.bytes" = "8388608", between(REQUEST_DECODED_BYTES_MAX as i64, REQUEST_DECODED_BYTES_SETTING_MAX as i64), dynamic;
        /// The maximum size of a response about groups, offsets or transactions.
        int "ringlog.response.max.bytes" = "536870912", between(0, RESPONSE_BYTES_MAX as i64), dynamic;
        /// The SCRAM users of a new cluster, as the password hashes that `ringlog user hash` prints. An existing cluster keeps its users.
        password "ringlog.scram.initial.users";
        /// The period in which every segment is checked for corruption once. With 0 or less, segments are checked only after failures.
        long "ringlog.scrub.interval.ms" = "2419200000" => scrub_interval_ms: i64;
        /// The maximum number of bytes per second that each core checks for corruption.
        long "ringlog.scrub.max.bytes.per.second" = "2097152", at_least(1) => scrub_max_bytes_per_second: i64;
        /// The memory limit per core for the share-partition state of share coordinators.
        long "ringlog.share.partitions.max.bytes" = "1073741824", at_least(0), dynamic;
        /// Uses kernel TLS (kTLS) to encrypt TLS 1.3 responses, if the kernel supports it.
        boolean "ringlog.ssl.kernel.enable" = "true";
        /// The memory limit for client state, across all cores. The default is half of the memory of the host or container.
        long "ringlog.state.max.bytes", at_least(0), dynamic;
        /// The path of Strimzi's agent.config file. If set, the node reports its state to Strimzi's operator, as Strimzi's Kafka agent does.
        string "ringlog.strimzi.agent.config";
        /// The two addresses of the Strimzi agent, as IP:PORT. The first is for the operator, and the second is for the readiness probe.
        string "ringlog.strimzi.agent.listeners" = "0.0.0.0:8443,127.0.0.1:8080";
        /// The memory limit per core for transactional IDs.
        long "ringlog.transactional.ids.max.bytes" = "2147483648", at_least(0), dynamic;
        /// The maximum number of connections per core that have not completed their TLS handshake or authentication.
        int "ringlog.unfinished.logins.max" = "1000", at_least(1), dynamic;
    }
}

const COMPATIBILITY_LEVELS: &[&str] = &[
    "NONE",
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
];
