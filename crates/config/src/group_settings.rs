//! The settings of groups with the consumer and the streams protocol. A group's own settings override the broker's.

use std::collections::BTreeMap;

use super::BrokerConfig;
use crate::protocol::records::Codec;
use crate::topic_name::{CONSUMER_OFFSETS, SHARE_GROUP_STATE};

/// The settings of a group with the consumer protocol (KIP-848).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConsumerGroupSettings {
    pub session_timeout_ms: i32,
    pub heartbeat_interval_ms: i32,
    /// The shortest time between two computations of the assignment.
    pub assignment_interval_ms: i32,
    pub members_max: usize,
    /// The names of the assignors that members may choose. The first one is the default.
    pub assignors: Vec<String>,
    /// True if a classic group becomes a consumer group when a member with the new protocol joins.
    pub may_upgrade: bool,
    /// True if a consumer group becomes a classic group when its last member with the new protocol leaves.
    pub may_downgrade: bool,
    /// The time after which patterns are compared with all topics again.
    pub pattern_refresh_ms: i32,
}

/// The settings of a group with the streams protocol (KIP-1071).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StreamsGroupSettings {
    pub session_timeout_ms: i32,
    pub heartbeat_interval_ms: i32,
    /// The shortest time between two computations of the assignment.
    pub assignment_interval_ms: i32,
    /// How long the first assignment of an empty group waits for more members.
    pub initial_rebalance_delay_ms: i32,
    pub task_offset_interval_ms: i32,
    pub acceptable_recovery_lag: i64,
    pub members_max: usize,
    /// The number of copies of each state store.
    pub standby_replicas: usize,
}

impl BrokerConfig {
    /// The settings of a group with these own ones.
    pub fn consumer_group(&self, own: &BTreeMap<String, String>) -> ConsumerGroupSettings {
        let number = |name: &str| self.group_number(own, name);
        let policy = self.text("group.consumer.migration.policy");
        let policy = policy.to_ascii_uppercase();
        ConsumerGroupSettings {
            session_timeout_ms: number("consumer.session.timeout.ms"),
            heartbeat_interval_ms: number("consumer.heartbeat.interval.ms"),
            assignment_interval_ms: number("consumer.assignment.interval.ms"),
            members_max: usize::try_from(number("consumer.max.size")).unwrap_or(0),
            assignors: self.values.items("group.consumer.assignors").to_vec(),
            may_upgrade: ["UPGRADE", "BIDIRECTIONAL"].contains(&&*policy),
            may_downgrade: ["DOWNGRADE", "BIDIRECTIONAL"].contains(&&*policy),
            pattern_refresh_ms: number("consumer.regex.refresh.interval.ms"),
        }
    }

    /// The settings of a streams group with these own ones.
    pub fn streams_group(&self, own: &BTreeMap<String, String>) -> StreamsGroupSettings {
        let number = |name: &str| self.group_number(own, name);
        let size = |name: &str| usize::try_from(number(name)).unwrap_or(0);
        StreamsGroupSettings {
            session_timeout_ms: number("streams.session.timeout.ms"),
            heartbeat_interval_ms: number("streams.heartbeat.interval.ms"),
            assignment_interval_ms: number("streams.assignment.interval.ms"),
            initial_rebalance_delay_ms: number("streams.initial.rebalance.delay.ms"),
            task_offset_interval_ms: number("streams.task.offset.interval.ms"),
            acceptable_recovery_lag: number("streams.acceptable.recovery.lag").into(),
            members_max: size("streams.max.size"),
            standby_replicas: size("streams.num.standby.replicas"),
        }
    }

    /// The name of the setting that compresses the batches of an internal topic.
    #[doc(hidden)]
    pub fn codec_setting(topic: &str) -> Option<&'static str> {
        match topic {
            CONSUMER_OFFSETS => Some("offsets.topic.compression.codec"),
            SHARE_GROUP_STATE => Some("share.coordinator.state.topic.compression.codec"),
            _ => None,
        }
    }

    /// The codec with which coordinators write to an internal topic.
    #[doc(hidden)]
    pub fn coordinator_codec(&self, topic: &str) -> Codec {
        let id = BrokerConfig::codec_setting(topic).and_then(|name| self.number(name));
        let codec = id.and_then(|id| Codec::from_id(id.try_into().ok()?));
        codec.unwrap_or_default()
    }

    /// A group's own setting, or the broker's setting with `group.` before the name.
    fn group_number(&self, own: &BTreeMap<String, String>, name: &str) -> i32 {
        let own = own.get(name).and_then(|text| text.trim().parse().ok());
        let value = own.or_else(|| self.number(&format!("group.{name}")));
        i32::try_from(value.unwrap_or(0)).unwrap_or(i32::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_groups_own_settings_come_first() {
        let given = [
            ("group.consumer.session.timeout.ms", "50000"),
            ("group.consumer.assignors", "range"),
            ("group.consumer.migration.policy", "upgrade"),
        ];
        let (broker, _) = BrokerConfig::parse(&given).unwrap();
        let own = BTreeMap::from([("consumer.session.timeout.ms".into(), "46000".into())]);
        let expected = ConsumerGroupSettings {
            session_timeout_ms: 46_000,
            heartbeat_interval_ms: 5_000,
            assignment_interval_ms: 1_000,
            members_max: i32::MAX as usize,
            assignors: vec!["range".to_owned()],
            may_upgrade: true,
            may_downgrade: false,
            pattern_refresh_ms: 600_000,
        };
        assert_eq!(broker.consumer_group(&own), expected);
        let without = broker.consumer_group(&BTreeMap::new());
        assert_eq!(without.session_timeout_ms, 50_000);
    }
}
