//! The topic settings, in the order in which Kafka checks them. Each names the broker setting that is its default.

use super::def::*;

const CODECS: &[&str] = &["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"];

/// Every setting of a topic: Kafka 4.4's, then Ringlog's own.
pub const TOPIC_CONFIGS: &[ConfigDef] = defs! {
    int "segment.bytes" = "1073741824", at_least(1_048_576),
        in_effect("The maximum size of a segment.");
    long "segment.ms" = "604800000", at_least(1),
        in_effect("The age at which a segment rolls even when it is not full.");
    long "segment.jitter.ms" = "0", at_least(0),
        in_effect("The maximum random jitter that is subtracted from segment.ms, so that segments do not all roll at the same time.");
    int "segment.index.bytes" = "10485760", at_least(4),
        in_effect("The maximum size of a segment's index. The segment rolls when its index is full.");
    long "flush.messages" = "9223372036854775807", at_least(1),
        in_effect("Flushes a partition after this many records; see ringlog.durability.");
    long "flush.ms" = "9223372036854775807", at_least(0),
        in_effect("Flushes a partition after this time; see ringlog.durability.");
    long "retention.bytes" = "-1",
        in_effect("The maximum size of a partition, above which the oldest segments are deleted. A negative value means no limit.");
    long "retention.ms" = "604800000", at_least(-1),
        in_effect("How long records are kept. -1 keeps them forever.");
    int "max.message.bytes" = "1048588", at_least(0),
        in_effect("The maximum size of a record batch that the topic accepts.");
    int "max.decompressed.message.bytes" = "2147483639", between(1, 2_147_483_639),
        in_effect("The maximum size of a record inside a compressed batch, after decompression.");
    int "index.interval.bytes" = "4096", at_least(0),
        in_effect("The number of record bytes between entries in a segment's offset index.");
    long "delete.retention.ms" = "86400000", at_least(0),
        in_effect("How long compaction keeps the tombstone of a deleted key.");
    long "min.compaction.lag.ms" = "0", at_least(0),
        in_effect("The age before which a record is not compacted.");
    long "max.compaction.lag.ms" = "9223372036854775807", at_least(1),
        in_effect("The age after which a record must be compacted.");
    long "file.delete.delay.ms" = "60000", at_least(0),
        in_effect("How long a deleted segment's files stay before they are unlinked.");
    double "min.cleanable.dirty.ratio" = "0.5", check(Check::Fraction(0.0, 1.0)),
        in_effect("The fraction of a log that must be dirty before the log is compacted.");
    list "cleanup.policy" = "delete", check(Check::Distinct { of: &["compact", "delete"], empty: true }),
        in_effect("How old records are removed: delete, compact or both.");
    boolean "unclean.leader.election.enable" = "false",
        in_effect("In a cluster, allows an out-of-sync replica to become leader if no other replica can. This can lose records.");
    int "min.insync.replicas" = "1", at_least(1),
        in_effect("The minimum number of in-sync replicas that a write with acks=all requires.");
    string "compression.type" = "producer", one_of(CODECS),
        in_effect("The compression codec of stored batches; 'producer' keeps the producer's codec.");
    int "compression.gzip.level" = "-1", check(Check::Level(1, 9)),
        in_effect("The gzip level for batches that the broker recompresses.");
    int "compression.lz4.level" = "9", between(1, 17),
        not_yet("The lz4 level for batches that the broker recompresses.");
    int "compression.zstd.level" = "3", between(-131_072, 22),
        in_effect("The zstd level for batches that the broker recompresses.");
    boolean "preallocate" = "false",
        not_yet("Kafka creates sparse segments of their full length. Ringlog always reserves space in steps.");
    string "message.timestamp.type" = "CreateTime", one_of(&["CreateTime", "LogAppendTime"]),
        in_effect("The clock for record timestamps: the producer's (CreateTime) or the broker's (LogAppendTime).");
    long "message.timestamp.before.max.ms" = "9223372036854775807", at_least(0),
        in_effect("How far behind the broker's clock a record's timestamp may be.");
    long "message.timestamp.after.max.ms" = "3600000", at_least(0),
        in_effect("How far ahead of the broker's clock a record's timestamp may be.");
    list "leader.replication.throttled.replicas" = "", check(Check::ThrottledReplicas),
        in_effect("The leaders whose replication to followers outside the ISR is throttled, as partition:broker, or * for all.");
    list "follower.replication.throttled.replicas" = "", check(Check::ThrottledReplicas),
        in_effect("The followers whose replication is throttled while they are not in the ISR, as partition:broker, or * for all.");
    boolean "remote.storage.enable" = "false",
        in_effect("Copies closed segments to remote storage, so that they need not stay on the brokers.");
    long "local.retention.ms" = "-2", at_least(-2),
        in_effect("How long records are kept locally if remote storage is enabled. -2 uses retention.ms.");
    long "local.retention.bytes" = "-2", at_least(-2),
        in_effect("The maximum size that is kept locally if remote storage is enabled. -2 uses retention.bytes.");
    boolean "remote.log.copy.disable" = "false",
        in_effect("Stops copying segments to remote storage. Segments that were already copied remain readable.");
    boolean "remote.log.delete.on.disable" = "false",
        in_effect("Deletes remote segments when remote storage is turned off.");
    int "internal.segment.bytes", internal,
        in_effect("Like segment.bytes, without its lower bound: for tests.");
    long "remote.copy.lag.ms" = "0", at_least(-1),
        in_effect("A closed segment is copied to remote storage once its records reach this age. -1 uses local.retention.ms.");
    long "remote.copy.lag.bytes" = "-1", at_least(-1),
        in_effect("A closed segment is also copied once this many bytes follow it. -1 uses local.retention.bytes.");
    boolean "errors.deadletterqueue.group.enable" = "false",
        in_effect("Allows share groups to use the topic as a dead-letter topic for records that they cannot process.");
    string "ringlog.durability" = "fsync", one_of(&["fsync", "write"]),
        in_effect("Whether acks=all waits for fsync (records survive a power failure) or only for the write (records survive a process crash).");
    boolean "ringlog.validate.compressed" = "true",
        in_effect("Validates the records inside compressed batches before storing them. If false, they are validated only if the batch header is implausible.");
};

/// The conversion from the value of a broker setting to that of a topic setting.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Unit {
    Same,
    /// From minutes to milliseconds.
    Minutes,
    /// From hours to milliseconds.
    Hours,
}

impl Unit {
    pub(super) const fn to_ms(self, n: i64) -> i64 {
        match self {
            Unit::Same => n,
            Unit::Minutes => n.saturating_mul(60_000),
            Unit::Hours => n.saturating_mul(3_600_000),
        }
    }
}

/// The broker's settings that are the default of a topic's setting, the strongest first (Kafka's
/// `ServerTopicConfigSynonyms`).
pub(super) fn synonyms(topic_config: &str) -> &'static [(&'static str, Unit)] {
    use Unit::{Hours, Minutes, Same};
    match topic_config {
        "segment.bytes" => &[("log.segment.bytes", Same)],
        "segment.ms" => &[("log.roll.ms", Same), ("log.roll.hours", Hours)],
        "segment.jitter.ms" => &[
            ("log.roll.jitter.ms", Same),
            ("log.roll.jitter.hours", Hours),
        ],
        "segment.index.bytes" => &[("log.index.size.max.bytes", Same)],
        "flush.messages" => &[("log.flush.interval.messages", Same)],
        "flush.ms" => &[
            ("log.flush.interval.ms", Same),
            ("log.flush.scheduler.interval.ms", Same),
        ],
        "retention.bytes" => &[("log.retention.bytes", Same)],
        "retention.ms" => &[
            ("log.retention.ms", Same),
            ("log.retention.minutes", Minutes),
            ("log.retention.hours", Hours),
        ],
        "max.message.bytes" => &[("message.max.bytes", Same)],
        "max.decompressed.message.bytes" => &[("max.decompressed.message.bytes", Same)],
        "index.interval.bytes" => &[("log.index.interval.bytes", Same)],
        "delete.retention.ms" => &[("log.cleaner.delete.retention.ms", Same)],
        "min.compaction.lag.ms" => &[("log.cleaner.min.compaction.lag.ms", Same)],
        "max.compaction.lag.ms" => &[("log.cleaner.max.compaction.lag.ms", Same)],
        "file.delete.delay.ms" => &[("log.segment.delete.delay.ms", Same)],
        "min.cleanable.dirty.ratio" => &[("log.cleaner.min.cleanable.ratio", Same)],
        "cleanup.policy" => &[("log.cleanup.policy", Same)],
        "unclean.leader.election.enable" => &[("unclean.leader.election.enable", Same)],
        "min.insync.replicas" => &[("min.insync.replicas", Same)],
        "compression.type" => &[("compression.type", Same)],
        "compression.gzip.level" => &[("compression.gzip.level", Same)],
        "compression.lz4.level" => &[("compression.lz4.level", Same)],
        "compression.zstd.level" => &[("compression.zstd.level", Same)],
        "preallocate" => &[("log.preallocate", Same)],
        "message.timestamp.type" => &[("log.message.timestamp.type", Same)],
        "message.timestamp.before.max.ms" => &[("log.message.timestamp.before.max.ms", Same)],
        "message.timestamp.after.max.ms" => &[("log.message.timestamp.after.max.ms", Same)],
        "local.retention.ms" => &[("log.local.retention.ms", Same)],
        "local.retention.bytes" => &[("log.local.retention.bytes", Same)],
        "remote.copy.lag.ms" => &[("log.remote.copy.lag.ms", Same)],
        "remote.copy.lag.bytes" => &[("log.remote.copy.lag.bytes", Same)],
        "ringlog.durability" => &[("ringlog.durability", Same)],
        "ringlog.validate.compressed" => &[("ringlog.validate.compressed", Same)],
        _ => &[],
    }
}

/// The setting of a topic with this name.
pub fn topic_config_def(name: &str) -> Option<&'static ConfigDef> {
    TOPIC_CONFIGS.iter().find(|def| def.name == name)
}
