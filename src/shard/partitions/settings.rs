//! Converts the settings of topics and the broker into those of logs and coordinators.

use std::hash::{DefaultHasher, Hash, Hasher};

use crate::base::TopicPartition;
use crate::group::GroupConfig;
use crate::limits::COORDINATOR_ACTIVE_BYTES_MAX;
use crate::log::{Durability, LogConfig};
use crate::metadata::config::{BrokerConfig, TopicConfig};
use crate::metadata::topic_name::{CONSUMER_OFFSETS, REMOTE_LOG_METADATA, TRANSACTION_STATE};
use crate::transaction::TransactionConfig;

/// The settings of a partition's log.
pub(crate) fn log_config(
    partition: TopicPartition,
    topic_name: &str,
    topic: &TopicConfig,
    broker: &BrokerConfig,
) -> LogConfig {
    // Only closed segments are compacted.
    let segment_ms_max = match topic.cleanup_compact {
        true => topic.max_compaction_lag_ms,
        false => i64::MAX,
    };
    // A coordinator reads everything that is not compacted when it loads.
    let active_bytes_max = match topic_name {
        CONSUMER_OFFSETS | TRANSACTION_STATE if topic.cleanup_compact => {
            COORDINATOR_ACTIVE_BYTES_MAX
        }
        // Trimming frees only whole segments.
        REMOTE_LOG_METADATA => COORDINATOR_ACTIVE_BYTES_MAX,
        _ => u32::MAX,
    };
    // A local segment goes for a record of this topic. So no default of the brokers may cost it one, whoever has created it.
    let list = broker
        .remote()
        .filter(|_| topic_name == REMOTE_LOG_METADATA);
    LogConfig {
        segment_bytes: topic.segment_bytes,
        active_bytes_max,
        segment_ms: topic.segment_ms.min(segment_ms_max),
        segment_jitter_ms: jitter_ms(partition, topic),
        index_interval_bytes: topic.index_interval_bytes,
        segment_index_bytes: topic.segment_index_bytes,
        retention_ms: topic.retention_ms,
        retention_bytes: topic.retention_bytes,
        cleanup_delete: topic.cleanup_delete && list.is_none_or(|it| it.topic.retention_ms >= 0),
        cleanup_compact: topic.cleanup_compact,
        max_message_bytes: topic.max_message_bytes,
        // In Kafka, the topic's setting takes no disk space. Whole segments would fill a disk that has worked with it.
        preallocate: false,
        file_delete_delay_ms: topic.file_delete_delay_ms,
        timestamp_type: topic.message_timestamp_type,
        producer_id_expiration_ms: broker.producer_id_expiration_ms,
        flush_messages: topic.flush_messages,
        flush_ms: topic.flush_ms,
        durability: list.map_or(topic.durability, |_| Durability::Fsync),
        min_insync_replicas: topic.min_insync_replicas as usize,
        replica_lag_ms_max: broker.replica_lag_time_max_ms,
    }
}

/// The time by which a partition closes its segments earlier, so that not all partitions do it together. It is below
/// `segment.jitter.ms` and `segment.ms`, and constant for each partition.
fn jitter_ms(partition: TopicPartition, topic: &TopicConfig) -> i64 {
    let bound = topic.segment_jitter_ms.min(topic.segment_ms);
    let mut hasher = DefaultHasher::new();
    partition.hash(&mut hasher);
    let drawn = i64::try_from(hasher.finish() >> 1).unwrap_or(0);
    drawn.checked_rem(bound).unwrap_or(0)
}

/// The settings of a group coordinator.
pub(crate) fn group_config(broker: &BrokerConfig) -> GroupConfig {
    GroupConfig {
        session_timeout_ms_min: broker.group_min_session_timeout_ms,
        session_timeout_ms_max: broker.group_max_session_timeout_ms,
        initial_rebalance_delay_ms: broker.group_initial_rebalance_delay_ms,
        members_max: usize::try_from(broker.group_max_size).unwrap_or(0),
        offset_metadata_units_max: usize::try_from(broker.offset_metadata_max_bytes).unwrap_or(0),
        offsets_retention_ms: broker.offsets_retention_ms,
        offsets_retention_check_interval_ms: broker.offsets_retention_check_interval_ms,
    }
}

/// The settings of a transaction coordinator.
pub(crate) fn transaction_config(broker: &BrokerConfig) -> TransactionConfig {
    TransactionConfig {
        abort_check_interval_ms: broker.transaction_abort_check_interval_ms,
        expiry_check_interval_ms: broker.transaction_expiry_check_interval_ms,
        id_expiration_ms: broker.transactional_id_expiration_ms,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::{PartitionIndex, TopicId};

    #[test]
    fn partitions_roll_at_different_times() {
        let drawn = |jitter_ms: &str, index: i32| {
            let given = [("log.roll.ms", "1000"), ("log.roll.jitter.ms", jitter_ms)];
            let broker = BrokerConfig::parse(&given).unwrap().0;
            let partition = TopicPartition {
                topic: TopicId([7; 16]),
                partition: PartitionIndex(index),
            };
            log_config(partition, "t", &TopicConfig::defaults(&broker), &broker).segment_jitter_ms
        };
        for (jitter_ms, below) in [("0", 1), ("100", 100), ("1000", 1000), ("5000", 1000)] {
            let all: Vec<i64> = (0..100).map(|index| drawn(jitter_ms, index)).collect();
            assert!(
                all.iter().all(|drawn| (0..below).contains(drawn)),
                "{all:?}"
            );
            assert!(below == 1 || all.iter().any(|drawn| *drawn != all[0]));
            assert_eq!(drawn(jitter_ms, 3), all[3]);
        }
    }
}
