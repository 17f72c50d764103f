//! The settings of groups and client metrics subscriptions. DescribeConfigs returns them.

use super::def::*;

/// Every setting of a group, in the order in which Kafka checks them. The default of most is the broker's setting with
/// `group.` before the name; the others have one here.
#[doc(hidden)]
pub const GROUP_CONFIGS: &[ConfigDef] = defs! {
    int "consumer.heartbeat.interval.ms", at_least(1);
    int "consumer.session.timeout.ms", at_least(1);
    int "consumer.assignment.interval.ms", at_least(0);
    boolean "consumer.assignor.offload.enable", internal;
    int "share.heartbeat.interval.ms", at_least(1);
    int "share.session.timeout.ms", at_least(1);
    int "share.record.lock.duration.ms", at_least(1000);
    int "share.delivery.count.limit", at_least(2);
    int "share.partition.max.record.locks", at_least(100);
    string "share.auto.offset.reset" = "latest";
    string "share.isolation.level" = "read_uncommitted", one_of(&["read_committed", "read_uncommitted"]);
    boolean "share.renew.acknowledge.enable" = "true";
    int "share.assignment.interval.ms", at_least(0);
    boolean "share.assignor.offload.enable", internal;
    int "streams.heartbeat.interval.ms", at_least(1);
    int "streams.session.timeout.ms", at_least(1);
    int "streams.num.standby.replicas", at_least(0);
    int "streams.initial.rebalance.delay.ms", at_least(0);
    int "streams.assignment.interval.ms", at_least(0);
    boolean "streams.assignor.offload.enable", internal;
    int "streams.task.offset.interval.ms", at_least(1), internal;
    int "streams.num.warmup.replicas", at_least(0), internal;
    list "streams.rack.aware.assignment.tags", distinct;
    long "streams.acceptable.recovery.lag", at_least(0), internal;
    string "streams.assignor.name";
    string "errors.deadletterqueue.topic.name" = "";
    boolean "errors.deadletterqueue.copy.record.enable" = "false";
    long "ringlog.deadletterqueue.after.ms", at_least(1000), internal;
    boolean "ringlog.deadletterqueue.skip.enable", internal;
    long "ringlog.delivery.delay.max.ms", at_least(0), internal;
};

/// Every setting of a client metrics subscription.
#[doc(hidden)]
pub const CLIENT_METRICS_CONFIGS: &[ConfigDef] = defs! {
    list "metrics" = "", distinct;
    int "interval.ms" = "300000";
    list "match" = "", distinct;
};
