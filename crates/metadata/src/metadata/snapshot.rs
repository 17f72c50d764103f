//! Turns an image into the records of a snapshot.

use super::image::ClusterImage;
use super::resource;
use super::topic::Topic;
use crate::base::{NodeId, PartitionIndex, ProducerId};
use crate::kraft::{METADATA_VERSION, Record, feature};
use crate::protocol::messages::metadata_records::{ConfigRecord, ProducerIdsRecord, TopicRecord};

impl ClusterImage {
    /// The records that create this image from an empty one, except for its version. `metadata.version` comes first,
    /// because it decides how to read the others.
    pub fn snapshot(&self) -> Vec<Record> {
        let mut features: Vec<(&String, &i16)> = self.features().iter().collect();
        features.sort_by_key(|(name, _)| *name != METADATA_VERSION);
        let feature = |(name, level): (&String, &i16)| feature(name, *level);
        let mut records: Vec<Record> = features.into_iter().map(feature).collect();
        records.extend(self.carried.records().cloned());
        records.extend(self.quotas().records());
        records.extend(self.acls().records().map(Record::AccessControlEntry));
        records.extend(self.tokens().records());
        for (broker, configs) in &self.broker_configs {
            let configs = configs.iter();
            records.extend(configs.map(|(name, value)| broker_config(*broker, name, Some(value))));
        }
        for topic in self.topics() {
            self.snapshot_topic(topic, &mut records);
        }
        if self.next_producer_id().get() != 0 {
            records.push(self.producer_ids(self.next_producer_id()));
        }
        records
    }

    fn snapshot_topic(&self, topic: &Topic, records: &mut Vec<Record>) {
        records.push(Record::Topic(TopicRecord {
            name: topic.name.to_string(),
            topic_id: topic.id,
        }));
        for (name, value) in &topic.overrides {
            records.push(topic_config(&topic.name, name, Some(value)));
        }
        for (index, info) in (0..).zip(&topic.partitions) {
            records.push(self.partition_record(topic.id, PartitionIndex(index), info));
        }
    }

    /// The record that sets the next free producer id.
    pub(super) fn producer_ids(&self, next: ProducerId) -> Record {
        let me = self.settings().node_id;
        Record::ProducerIds(ProducerIdsRecord {
            broker_id: me.get(),
            broker_epoch: self.broker_epoch(),
            next_producer_id: next.get(),
        })
    }
}

/// The record that sets an override of a topic or, without a value, removes it.
pub(super) fn topic_config(topic: &str, name: &str, value: Option<&str>) -> Record {
    config(resource::TOPIC, topic.to_owned(), name, value)
}

/// The record that sets a setting of one broker, or of all brokers (`None`). Without a value, it removes the setting.
pub(super) fn broker_config(broker: Option<NodeId>, name: &str, value: Option<&str>) -> Record {
    let resource = broker.map(|broker| broker.to_string());
    config(resource::BROKER, resource.unwrap_or_default(), name, value)
}

/// The record that sets a setting of a resource or, without a value, removes it.
pub(super) fn config(
    resource_type: i8,
    resource_name: String,
    name: &str,
    value: Option<&str>,
) -> Record {
    Record::Config(ConfigRecord {
        resource_type,
        resource_name,
        name: name.to_owned(),
        value: value.map(str::to_owned),
    })
}
