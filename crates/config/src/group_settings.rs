//! The settings of groups with the consumer and the streams protocol. A group's own settings override the broker's.

use std::collections::BTreeMap;

use super::broker::BrokerConfig;
use super::def::Value;
use super::setting::Setting;
use super::table::group::{
    CONSUMER_BROKER, CONSUMER_GROUP, STREAMS_BROKER, STREAMS_GROUP, with_consumer_fields,
    with_streams_fields,
};
use super::values::Values;
use crate::protocol::records::Codec;
use crate::topic_name::{CONSUMER_OFFSETS, SHARE_GROUP_STATE};

with_consumer_fields!({
    /// The settings of a group with the consumer protocol (KIP-848).
    #[derive(Clone, PartialEq, Eq, Debug)]
    pub struct ConsumerGroupSettings {
        /// True if a classic group becomes a consumer group when a member with the new protocol joins.
        pub may_upgrade: bool = migrates(values, "UPGRADE"),
        /// True if a consumer group becomes a classic group when its last member with the new protocol leaves.
        pub may_downgrade: bool = migrates(values, "DOWNGRADE"),
    }

    fn new(values: &Values);
});

with_streams_fields!({
    /// The settings of a group with the streams protocol (KIP-1071).
    #[derive(Clone, PartialEq, Eq, Debug)]
    pub struct StreamsGroupSettings {}

    fn new(values: &Values);
});

impl BrokerConfig {
    /// The settings of a consumer group with these overrides.
    pub fn consumer_group(&self, own: &BTreeMap<String, String>) -> ConsumerGroupSettings {
        let values = self.group_values(own, CONSUMER_GROUP, CONSUMER_BROKER);
        let mut settings = ConsumerGroupSettings::new(&values);
        // Kafka also accepts the classes of its assignors, but members ask for them by their short names.
        for name in &mut settings.assignors {
            match name.strip_prefix("org.apache.kafka.coordinator.group.assignor.") {
                Some("RangeAssignor") => "range".clone_into(name),
                Some("UniformAssignor") => "uniform".clone_into(name),
                _ => {}
            }
        }
        settings
    }

    /// The settings of a streams group with these overrides.
    pub fn streams_group(&self, own: &BTreeMap<String, String>) -> StreamsGroupSettings {
        StreamsGroupSettings::new(&self.group_values(own, STREAMS_GROUP, STREAMS_BROKER))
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

    /// The broker's lower and upper bound for a setting of groups.
    #[doc(hidden)]
    pub fn group_bounds(&self, name: &str) -> (Option<i64>, Option<i64>) {
        let (protocol, rest) = name.split_once('.').unwrap_or_default();
        let rest = rest.trim_start_matches("num.");
        let bound = |end: &str| self.number(&format!("group.{protocol}.{end}.{rest}"));
        (bound("min"), bound("max"))
    }

    /// The broker's bounds may have changed since a group got its settings. As in Kafka, the nearest allowed value applies.
    fn within_bounds(&self, name: &str, value: Value) -> Value {
        let Value::Number(number) = value else {
            return value;
        };
        let (least, most) = self.group_bounds(name);
        let raised = least.map_or(number, |least| number.max(least));
        Value::Number(most.map_or(raised, |most| raised.min(most)))
    }

    /// The values of the two tables of a protocol. The controller has checked the overrides.
    pub(super) fn group_values(
        &self,
        own: &BTreeMap<String, String>,
        of_group: &[Setting],
        of_broker: &[Setting],
    ) -> Values {
        let of_group = of_group.iter().map(|setting| {
            let def = &setting.def;
            let own = own.get(def.name).and_then(|it| def.read(it.trim()).ok());
            let own = own.map(|it| self.within_bounds(def.name, it));
            (def.name, own.or_else(|| self.values.default_of(setting)))
        });
        let of_broker = of_broker.iter().map(|setting| {
            let name = setting.def.name;
            (name, self.values.get(name).cloned())
        });
        Values::new(of_group.chain(of_broker))
    }
}

fn migrates(values: &Values, direction: &str) -> bool {
    let policy: String = values.read("group.consumer.migration.policy");
    policy.eq_ignore_ascii_case(direction) || policy.eq_ignore_ascii_case("BIDIRECTIONAL")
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

    #[test]
    fn a_groups_own_settings_stay_within_the_brokers_bounds() {
        let given = [
            ("group.consumer.max.heartbeat.interval.ms", "6000"),
            ("group.streams.max.standby.replicas", "1"),
        ];
        let (broker, _) = BrokerConfig::parse(&given).unwrap();
        let own = [
            ("consumer.heartbeat.interval.ms", "15000"),
            ("consumer.session.timeout.ms", "7000"),
            ("streams.num.standby.replicas", "2"),
        ];
        let own = own.map(|(name, value)| (name.into(), value.into())).into();
        let consumer = broker.consumer_group(&own);
        assert_eq!(consumer.heartbeat_interval_ms, 6_000);
        assert_eq!(consumer.session_timeout_ms, 45_000);
        assert_eq!(broker.streams_group(&own).standby_replicas, 1);
    }

    #[test]
    fn the_classes_of_kafkas_assignors_stand_for_their_names() {
        let classes = "org.apache.kafka.coordinator.group.assignor.RangeAssignor, \
                       org.apache.kafka.coordinator.group.assignor.UniformAssignor";
        let (broker, _) = BrokerConfig::parse(&[("group.consumer.assignors", classes)]).unwrap();
        let settings = broker.consumer_group(&BTreeMap::new());
        assert_eq!(settings.assignors, ["range", "uniform"]);
    }
}
