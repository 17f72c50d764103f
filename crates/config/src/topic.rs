//! The typed settings of a topic, for its log and for produce.

pub(super) mod tiered;

use std::collections::BTreeMap;

use super::broker::BrokerConfig;
use super::def::{ConfigDef, InvalidValue, Value};
use super::topic_table::{TOPIC_CONFIGS, topic_config_def};
use crate::base::{NodeId, PartitionIndex};
use crate::limits::STORED_INFLATED_BYTES_MAX;
use crate::log::Durability;
use crate::protocol::records::{Codec, TimestampType, TopicCompression};

/// The replicas of a topic for which copying is limited (`leader.replication.throttled.replicas`).
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub enum ThrottledReplicas {
    #[default]
    None,
    All,
    /// These replicas, by partition and broker.
    These(Vec<(PartitionIndex, NodeId)>),
}

impl ThrottledReplicas {
    fn parse(items: &[String]) -> ThrottledReplicas {
        if items.concat() == "*" {
            return ThrottledReplicas::All;
        }
        let pair = |item: &String| {
            let (partition, broker) = item.split_once(':')?;
            Some((
                PartitionIndex(partition.parse().ok()?),
                NodeId(broker.parse().ok()?),
            ))
        };
        match items.iter().filter_map(pair).collect::<Vec<_>>() {
            none if none.is_empty() => ThrottledReplicas::None,
            these => ThrottledReplicas::These(these),
        }
    }

    /// True if the replica on a broker is one of them.
    pub fn has(&self, partition: PartitionIndex, broker: NodeId) -> bool {
        match self {
            ThrottledReplicas::None => false,
            ThrottledReplicas::All => true,
            ThrottledReplicas::These(these) => these.contains(&(partition, broker)),
        }
    }
}

/// A topic's settings, parsed and checked.
#[derive(Clone, PartialEq, Debug)]
pub struct TopicConfig {
    /// `segment.bytes`, or `internal.segment.bytes` if a test has set it.
    pub segment_bytes: u32,
    pub segment_ms: i64,
    pub segment_jitter_ms: i64,
    pub segment_index_bytes: u32,
    pub index_interval_bytes: u32,
    /// `retention.ms`. `None` means no limit.
    pub retention_ms: Option<i64>,
    /// `retention.bytes`. `None` means no limit.
    pub retention_bytes: Option<u64>,
    pub file_delete_delay_ms: i64,
    /// True if `cleanup.policy` has `delete`.
    pub cleanup_delete: bool,
    /// True if `cleanup.policy` has `compact`.
    pub cleanup_compact: bool,
    pub delete_retention_ms: i64,
    pub min_compaction_lag_ms: i64,
    pub max_compaction_lag_ms: i64,
    pub min_cleanable_dirty_ratio: f64,
    /// `max.message.bytes`: the limit for a whole batch, after compression.
    pub max_message_bytes: u32,
    /// `max.decompressed.message.bytes`: the limit for one record of a compressed batch.
    pub max_decompressed_message_bytes: usize,
    pub compression: TopicCompression,
    /// The level of the codec, if it has levels.
    pub compression_level: Option<i32>,
    pub message_timestamp_type: TimestampType,
    pub message_timestamp_before_max_ms: i64,
    pub message_timestamp_after_max_ms: i64,
    pub min_insync_replicas: u32,
    pub flush_messages: i64,
    pub flush_ms: i64,
    pub preallocate: bool,
    /// `ringlog.durability`.
    pub durability: Durability,
    /// `ringlog.validate.compressed`, or a limit that only the records of a batch can show.
    pub validate_compressed: bool,
    /// Leaders send records to the others at a limited rate, if these brokers lead.
    pub leader_throttled: ThrottledReplicas,
    /// These brokers copy records from the leader at a limited rate.
    pub follower_throttled: ThrottledReplicas,
    /// True if share groups may use the topic for dead letters (`errors.deadletterqueue.group.enable`).
    pub accepts_dead_letters: bool,
}

impl TopicConfig {
    #[doc(hidden)]
    pub fn has_throttles(&self) -> bool {
        self.leader_throttled != ThrottledReplicas::None
            || self.follower_throttled != ThrottledReplicas::None
    }

    /// The settings of a new topic with these overrides on this broker. Errors have Kafka's text.
    pub fn resolve(
        overrides: &BTreeMap<String, String>,
        broker: &BrokerConfig,
    ) -> Result<TopicConfig, InvalidValue> {
        check_names(overrides)?;
        let values = Values::of(overrides, broker, ConfigDef::parse)?;
        let config = values.typed();
        check_together(&config)?;
        tiered::check(&values, broker)?;
        Ok(config)
    }

    /// The settings of a topic that exists. They were checked together when the topic was created. If the broker's
    /// settings have changed since, the topic must still work. So, as in Kafka, each setting keeps its value.
    pub fn of_existing(
        overrides: &BTreeMap<String, String>,
        broker: &BrokerConfig,
    ) -> Result<TopicConfig, InvalidValue> {
        Ok(Values::of(overrides, broker, ConfigDef::parse_existing)?.typed())
    }

    /// The settings of a topic without overrides.
    pub fn defaults(broker: &BrokerConfig) -> TopicConfig {
        let values = Values::of(&BTreeMap::new(), broker, ConfigDef::parse);
        let values = values.expect("a broker's settings are checked");
        values.typed()
    }
}

fn check_names(overrides: &BTreeMap<String, String>) -> Result<(), InvalidValue> {
    match overrides
        .keys()
        .find(|name| topic_config_def(name).is_none())
    {
        Some(name) => Err(InvalidValue(format!("Unknown topic config name: {name}"))),
        None => Ok(()),
    }
}

/// Checks the rules for several settings together (`LogConfig.validateTopicLogConfigValues`).
fn check_together(config: &TopicConfig) -> Result<(), InvalidValue> {
    let (min, max) = (config.min_compaction_lag_ms, config.max_compaction_lag_ms);
    if min > max {
        return Err(InvalidValue(format!(
            "conflict topic config setting min.compaction.lag.ms ({min}) > max.compaction.lag.ms ({max})"
        )));
    }
    Ok(())
}

/// The effective value of every setting, in the order of the table.
struct Values(Vec<Option<Value>>);

impl Values {
    fn of(
        overrides: &BTreeMap<String, String>,
        broker: &BrokerConfig,
        parse: fn(&ConfigDef, &str) -> Result<Value, InvalidValue>,
    ) -> Result<Values, InvalidValue> {
        let effective =
            TOPIC_CONFIGS
                .iter()
                .enumerate()
                .map(|(i, def)| match overrides.get(def.name) {
                    Some(text) => parse(def, text).map(Some),
                    None => Ok(broker.topic_defaults[i].clone()),
                });
        Ok(Values(effective.collect::<Result<_, _>>()?))
    }

    fn get(&self, name: &str) -> Option<&Value> {
        let at = TOPIC_CONFIGS.iter().position(|def| def.name == name);
        self.0[at.expect("the name is in the table")].as_ref()
    }

    fn number(&self, name: &str) -> i64 {
        match self.get(name) {
            Some(Value::Number(n)) => *n,
            other => unreachable!("{name} is a number with a default, not {other:?}"),
        }
    }

    /// A number that is never negative, because its check forbids that.
    fn size(&self, name: &str) -> u32 {
        u32::try_from(self.number(name)).expect("an INT that is not negative")
    }

    fn level(&self, name: &str) -> i32 {
        i32::try_from(self.number(name)).expect("an INT")
    }

    fn ratio(&self, name: &str) -> f64 {
        match self.get(name) {
            Some(Value::Double(n)) => *n,
            other => unreachable!("{name} is a double with a default, not {other:?}"),
        }
    }

    fn flag(&self, name: &str) -> bool {
        self.get(name) == Some(&Value::Boolean(true))
    }

    fn is(&self, name: &str, text: &str) -> bool {
        matches!(self.get(name), Some(Value::Text(value)) if value == text)
    }

    fn has(&self, name: &str, item: &str) -> bool {
        matches!(self.get(name), Some(Value::List(items)) if items.iter().any(|i| i == item))
    }

    fn throttled(&self, name: &str) -> ThrottledReplicas {
        match self.get(name) {
            Some(Value::List(items)) => ThrottledReplicas::parse(items),
            _ => ThrottledReplicas::None,
        }
    }

    fn segment_bytes(&self) -> u32 {
        match self.get("internal.segment.bytes") {
            // Kafka's tests may set any value here. But a segment needs room for a batch header.
            Some(Value::Number(n)) => u32::try_from(*n).unwrap_or(0).max(1),
            _ => self.size("segment.bytes"),
        }
    }

    /// `compression.type`, and the level of its codec.
    fn compression(&self) -> (TopicCompression, Option<i32>) {
        let Some(Value::Text(text)) = self.get("compression.type") else {
            unreachable!("compression.type has a default");
        };
        let (codec, level) = match text.as_str() {
            "producer" => return (TopicCompression::Producer, None),
            "uncompressed" => (Codec::None, None),
            "gzip" => (Codec::Gzip, Some("compression.gzip.level")),
            "snappy" => (Codec::Snappy, None),
            "lz4" => (Codec::Lz4, Some("compression.lz4.level")),
            "zstd" => (Codec::Zstd, Some("compression.zstd.level")),
            other => unreachable!("the check of compression.type let {other} pass"),
        };
        let level = level.map(|setting| self.level(setting));
        (TopicCompression::Always(codec), level)
    }

    fn typed(&self) -> TopicConfig {
        let retention_ms = self.number("retention.ms");
        let log_append_time = self.is("message.timestamp.type", "LogAppendTime");
        let write_is_enough = self.is("ringlog.durability", "write");
        let (compression, compression_level) = self.compression();
        let record_bytes_max = self.size("max.decompressed.message.bytes") as usize;
        let before_max_ms = self.number("message.timestamp.before.max.ms");
        // The header of a batch has neither the sizes of its records nor the oldest of their times.
        let limits_records = record_bytes_max < STORED_INFLATED_BYTES_MAX
            || (before_max_ms < i64::MAX && !log_append_time);
        TopicConfig {
            segment_bytes: self.segment_bytes(),
            segment_ms: self.number("segment.ms"),
            segment_jitter_ms: self.number("segment.jitter.ms"),
            segment_index_bytes: self.size("segment.index.bytes"),
            index_interval_bytes: self.size("index.interval.bytes"),
            retention_ms: (retention_ms >= 0).then_some(retention_ms),
            retention_bytes: u64::try_from(self.number("retention.bytes")).ok(),
            file_delete_delay_ms: self.number("file.delete.delay.ms"),
            cleanup_delete: self.has("cleanup.policy", "delete"),
            cleanup_compact: self.has("cleanup.policy", "compact"),
            delete_retention_ms: self.number("delete.retention.ms"),
            min_compaction_lag_ms: self.number("min.compaction.lag.ms"),
            max_compaction_lag_ms: self.number("max.compaction.lag.ms"),
            min_cleanable_dirty_ratio: self.ratio("min.cleanable.dirty.ratio"),
            max_message_bytes: self.size("max.message.bytes"),
            max_decompressed_message_bytes: record_bytes_max,
            compression,
            compression_level,
            message_timestamp_type: match log_append_time {
                true => TimestampType::LogAppendTime,
                false => TimestampType::CreateTime,
            },
            message_timestamp_before_max_ms: before_max_ms,
            message_timestamp_after_max_ms: self.number("message.timestamp.after.max.ms"),
            min_insync_replicas: self.size("min.insync.replicas"),
            flush_messages: self.number("flush.messages"),
            flush_ms: self.number("flush.ms"),
            preallocate: self.flag("preallocate"),
            durability: match write_is_enough {
                true => Durability::Write,
                false => Durability::Fsync,
            },
            validate_compressed: limits_records || self.flag("ringlog.validate.compressed"),
            leader_throttled: self.throttled("leader.replication.throttled.replicas"),
            follower_throttled: self.throttled("follower.replication.throttled.replicas"),
            accepts_dead_letters: self.flag("errors.deadletterqueue.group.enable"),
        }
    }
}
