//! The settings of groups and of client metrics subscriptions.
//!
//! Each protocol has two tables. The first has the settings that a group can set, in the order in which Kafka checks them. The
//! second has the broker's settings for all such groups. Those with `min` or `max` after the protocol bound the values of groups.

use crate::def::Check;
use crate::limits::DEFAULT_PARTITIONS_MAX;
use crate::setting::{Setting, rows, table};

table! {
    macro with_consumer_fields;

    const CONSUMER_GROUP = {
        /// The heartbeat interval for members that use the consumer protocol.
        int "consumer.heartbeat.interval.ms" = "5000", at_least(1) => heartbeat_interval_ms: i32
            { same "group.consumer.heartbeat.interval.ms"; };
        /// The session timeout for members that use the consumer protocol.
        int "consumer.session.timeout.ms" = "45000", at_least(1) => session_timeout_ms: i32 { same "group.consumer.session.timeout.ms"; };
        /// The minimum interval between assignments of a group that uses the consumer protocol.
        int "consumer.assignment.interval.ms" = "1000", at_least(0) => assignment_interval_ms: i32
            { same "group.consumer.assignment.interval.ms", dynamic; };
        boolean "consumer.assignor.offload.enable" = "true", internal { same "group.consumer.assignor.offload.enable"; };
    }

    const CONSUMER_BROKER = {
        /// The assignors for groups that use the consumer protocol. The first assignor is the default.
        list "group.consumer.assignors" = "uniform,range", distinct => assignors: Vec<String>;
        /// The maximum value of the group setting consumer.assignment.interval.ms.
        int "group.consumer.max.assignment.interval.ms" = "15000", at_least(0);
        /// The maximum value of the group setting consumer.heartbeat.interval.ms.
        int "group.consumer.max.heartbeat.interval.ms" = "15000", at_least(1);
        /// The maximum value of the group setting consumer.session.timeout.ms.
        int "group.consumer.max.session.timeout.ms" = "60000", at_least(1);
        /// The maximum number of members of a group that uses the consumer protocol.
        int "group.consumer.max.size" = "2147483647", at_least(1) => members_max: usize;
        /// The directions in which a non-empty group may migrate between the classic protocol and the consumer protocol.
        string "group.consumer.migration.policy" = "bidirectional", check(Check::OneOfAnyCase(&["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"]));
        /// The minimum value of the group setting consumer.assignment.interval.ms.
        int "group.consumer.min.assignment.interval.ms" = "0", at_least(0);
        /// The minimum value of the group setting consumer.heartbeat.interval.ms.
        int "group.consumer.min.heartbeat.interval.ms" = "5000", at_least(1);
        /// The minimum value of the group setting consumer.session.timeout.ms.
        int "group.consumer.min.session.timeout.ms" = "45000", at_least(1);
        /// The time after which the patterns of a group are compared with all topics again.
        int "group.consumer.regex.refresh.interval.ms" = "600000", at_least(10_000), internal => pattern_refresh_ms: i32;
    }
}

table! {
    macro with_share_fields;

    const SHARE_GROUP = {
        /// The heartbeat interval for members of a share group.
        int "share.heartbeat.interval.ms" = "5000", at_least(1) => heartbeat_interval_ms: i32
            { same "group.share.heartbeat.interval.ms"; };
        /// The session timeout for members of a share group.
        int "share.session.timeout.ms" = "45000", at_least(1) => session_timeout_ms: i32 { same "group.share.session.timeout.ms"; };
        /// How long a member of a share group holds the lock on an acquired record.
        int "share.record.lock.duration.ms" = "30000", at_least(1000) => record_lock_duration_ms: i32
            { same "group.share.record.lock.duration.ms", between(1000, 3_600_000); };
        /// The maximum number of times that a record is delivered to a share group.
        int "share.delivery.count.limit" = "5", at_least(2) => delivery_count_limit: i16
            { same "group.share.delivery.count.limit", between(2, 10); };
        /// The maximum number of in-flight records per partition for a share group.
        int "share.partition.max.record.locks" = "2000", at_least(100) => record_locks_max: usize
            { same "group.share.partition.max.record.locks", between(100, 10_000); };
        /// Where a new share group starts: latest, earliest, or an age such as by_duration:PT2H.
        string "share.auto.offset.reset" = "latest" => offset_reset: ShareOffsetReset as offset_reset;
        /// With read_committed, a share group skips the records of aborted transactions.
        string "share.isolation.level" = "read_uncommitted", one_of(&["read_committed", "read_uncommitted"]);
        /// Allows the members of a share group to renew the locks on their records.
        boolean "share.renew.acknowledge.enable" = "true" => may_renew: bool;
        /// The minimum interval between assignments of a share group.
        int "share.assignment.interval.ms" = "1000", at_least(0) => assignment_interval_ms: i32
            { same "group.share.assignment.interval.ms", dynamic; };
        boolean "share.assignor.offload.enable" = "true", internal { same "group.share.assignor.offload.enable"; };
        /// The group's dead-letter topic.
        string "errors.deadletterqueue.topic.name" = "" => dead_letter_topic: Option<String> as non_empty;
        /// Copies the original key and value into the dead-letter record, if they fit.
        boolean "errors.deadletterqueue.copy.record.enable" = "false" => dead_letter_copies_record: bool;
        /// The age at which an unfinished record moves to the dead-letter topic.
        long "ringlog.deadletterqueue.after.ms", at_least(1000), internal => dead_letter_after_ms: Option<i64>;
        /// Moves a consumer group's offsets past the records that have moved to the dead-letter topic because of their age.
        boolean "ringlog.deadletterqueue.skip.enable", internal => skips_overdue: bool as Option::unwrap_or_default;
        /// The maximum time for which the header ringlog.not.before.ms delays a record. If unset, the header is ignored.
        long "ringlog.delivery.delay.max.ms", at_least(0), internal => delay_ms_max: i64 as Option::unwrap_or_default;
    }

    const SHARE_BROKER = {
        /// The time after which an unfinished initialization of a share-partition is repeated.
        int "group.share.initialize.retry.interval.ms" = "30000", at_least(1), internal => initialize_retry_ms: i32;
        /// The maximum value of the group setting share.assignment.interval.ms.
        int "group.share.max.assignment.interval.ms" = "15000", at_least(0);
        /// The maximum value of the group setting share.delivery.count.limit.
        int "group.share.max.delivery.count.limit" = "10", between(5, 25);
        /// The maximum value of the group setting share.heartbeat.interval.ms.
        int "group.share.max.heartbeat.interval.ms" = "15000", at_least(1);
        /// The maximum value of the group setting share.partition.max.record.locks.
        int "group.share.max.partition.max.record.locks" = "4000", between(2000, 10_000);
        /// The maximum value of the group setting share.record.lock.duration.ms.
        int "group.share.max.record.lock.duration.ms" = "60000", between(30_000, 3_600_000);
        /// The maximum value of the group setting share.session.timeout.ms.
        int "group.share.max.session.timeout.ms" = "60000", at_least(1);
        /// The maximum number of share sessions that the broker keeps.
        int "group.share.max.share.sessions" = "2000", at_least(1);
        /// The maximum number of members of a share group.
        int "group.share.max.size" = "200", between(1, 1000) => members_max: usize;
        /// The minimum value of the group setting share.assignment.interval.ms.
        int "group.share.min.assignment.interval.ms" = "0", at_least(0);
        /// The minimum value of the group setting share.delivery.count.limit.
        int "group.share.min.delivery.count.limit" = "2", between(2, 5);
        /// The minimum value of the group setting share.heartbeat.interval.ms.
        int "group.share.min.heartbeat.interval.ms" = "5000", at_least(1);
        /// The minimum value of the group setting share.partition.max.record.locks.
        int "group.share.min.partition.max.record.locks" = "100", between(100, 2000);
        /// The minimum value of the group setting share.record.lock.duration.ms.
        int "group.share.min.record.lock.duration.ms" = "15000", between(1000, 30_000);
        /// The minimum value of the group setting share.session.timeout.ms.
        int "group.share.min.session.timeout.ms" = "45000", at_least(1);
    }
}

table! {
    macro with_streams_fields;

    const STREAMS_GROUP = {
        /// The heartbeat interval for members that use the streams protocol.
        int "streams.heartbeat.interval.ms" = "5000", at_least(1) => heartbeat_interval_ms: i32
            { same "group.streams.heartbeat.interval.ms"; };
        /// The session timeout for members that use the streams protocol.
        int "streams.session.timeout.ms" = "45000", at_least(1) => session_timeout_ms: i32 { same "group.streams.session.timeout.ms"; };
        /// The number of standby replicas of each state store.
        int "streams.num.standby.replicas" = "0", at_least(0) => standby_replicas: usize { same "group.streams.num.standby.replicas"; };
        /// How long the first assignment of an empty streams group waits for more members.
        int "streams.initial.rebalance.delay.ms" = "3000", at_least(0) => initial_rebalance_delay_ms: i32
            { same "group.streams.initial.rebalance.delay.ms"; };
        /// The minimum interval between assignments of a group that uses the streams protocol.
        int "streams.assignment.interval.ms" = "1000", at_least(0) => assignment_interval_ms: i32
            { same "group.streams.assignment.interval.ms", dynamic; };
        boolean "streams.assignor.offload.enable" = "true", internal { same "group.streams.assignor.offload.enable"; };
        /// How often members with the streams protocol report the offsets of their state stores.
        int "streams.task.offset.interval.ms" = "60000", at_least(1), internal => task_offset_interval_ms: i32
            { same "group.streams.task.offset.interval.ms"; };
        int "streams.num.warmup.replicas" = "2", at_least(0), internal { same "group.streams.num.warmup.replicas"; };
        list "streams.rack.aware.assignment.tags" = "", distinct { same "group.streams.rack.aware.assignment.tags"; };
        /// The maximum number of records that a restored task may lack before it counts as warm.
        long "streams.acceptable.recovery.lag" = "10000", at_least(0), internal => acceptable_recovery_lag: i64
            { same "group.streams.acceptable.recovery.lag"; };
        string "streams.assignor.name" { list "group.streams.assignors" = "sticky", distinct; };
    }

    const STREAMS_BROKER = {
        /// The maximum value of the group setting streams.assignment.interval.ms.
        int "group.streams.max.assignment.interval.ms" = "15000", at_least(0);
        /// The maximum value of the group setting streams.heartbeat.interval.ms.
        int "group.streams.max.heartbeat.interval.ms" = "15000", at_least(1);
        /// The maximum value of the group setting streams.session.timeout.ms.
        int "group.streams.max.session.timeout.ms" = "60000", at_least(1);
        /// The maximum number of members of a group that uses the streams protocol.
        int "group.streams.max.size" = "2147483647", at_least(1) => members_max: usize;
        /// The maximum value of the group setting streams.num.standby.replicas.
        int "group.streams.max.standby.replicas" = "2", at_least(0);
        /// The minimum value of the group setting streams.assignment.interval.ms.
        int "group.streams.min.assignment.interval.ms" = "0", at_least(0);
        /// The minimum value of the group setting streams.heartbeat.interval.ms.
        int "group.streams.min.heartbeat.interval.ms" = "5000", at_least(1);
        /// The minimum value of the group setting streams.session.timeout.ms.
        int "group.streams.min.session.timeout.ms" = "45000", at_least(1);
        /// The minimum value of the group setting streams.task.offset.interval.ms.
        int "group.streams.min.task.offset.interval.ms" = "15000", at_least(1), internal;
    }
}

table! {
    macro with_share_state_fields;

    const SHARE_COORDINATOR = {
        /// The maximum number of updates of a share-partition between snapshots.
        int "share.coordinator.snapshot.update.records.per.snapshot" = "500", between(0, 500) => updates_per_snapshot: i32;
        /// The compression codec of __share_group_state: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd.
        int "share.coordinator.state.topic.compression.codec" = "0", between(0, 4);
        /// min.insync.replicas of __share_group_state, in a cluster.
        short "share.coordinator.state.topic.min.isr" = "2", at_least(1) => min_insync_replicas: i32;
        /// The number of partitions of __share_group_state when it is created.
        int "share.coordinator.state.topic.num.partitions" = "50", between(1, DEFAULT_PARTITIONS_MAX as i64) => partitions: i32;
        /// The interval between deletions of old records of __share_group_state.
        int "share.coordinator.state.topic.prune.interval.ms" = "300000", at_least(1), internal => prune_interval_ms: i32;
        /// The replication factor of __share_group_state, in a cluster.
        short "share.coordinator.state.topic.replication.factor" = "3", at_least(1), single_node("__share_group_state gets 1 replica")
            => replicas: i16;
        /// The segment size of __share_group_state.
        int "share.coordinator.state.topic.segment.bytes" = "104857600", at_least(1) => segment_bytes: i32;
    }
}

/// The settings of a client metrics subscription (KIP-714).
pub(super) const CLIENT_METRICS: &[Setting] = rows! {
    /// The prefixes of the metric names that clients push, or * for all metrics.
    list "metrics" = "", distinct;
    /// The interval at which clients push their metrics.
    int "interval.ms" = "300000";
    /// The clients that the subscription applies to, as ATTRIBUTE=PATTERN. If empty, it applies to all clients.
    list "match" = "", distinct;
};
