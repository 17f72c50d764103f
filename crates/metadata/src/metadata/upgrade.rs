//! Reads the metadata log of the first releases of Ringlog, which had their own record format, and converts its state
//! to Kafka's records.
//!
//! A record is `kind: uvarint`, `version: uvarint`, the fields of its kind, and tagged fields. Numbers are zigzag varints.
//! Lists and strings begin with their length.

use std::collections::BTreeMap;

use thiserror::Error;

use super::controller::first_settings;
use super::image::ClusterImage;
use super::snapshot::topic_config;
use super::topic::PartitionInfo;
use crate::base::{LeaderEpoch, PartitionIndex, ProducerId, TopicId};
use crate::kraft::{Record, new_cluster};
use crate::protocol::messages::metadata_records::TopicRecord;
use crate::telemetry::protobuf::Input;

/// The bytes are not a record of an earlier release.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error("a record of an earlier release of Ringlog is damaged")]
pub struct UpgradeError;

/// The state after the records so far.
#[derive(Clone, Debug, Default)]
pub struct EarlierState {
    /// The cluster's id. It is empty if the log ends before it.
    pub cluster_id: String,
    topics: BTreeMap<TopicId, EarlierTopic>,
    next_producer_id: i64,
}

#[derive(Clone, Debug, Default)]
struct EarlierTopic {
    name: String,
    overrides: BTreeMap<String, String>,
    partitions: Vec<Epochs>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Epochs {
    leader: i32,
    partition: i32,
}

impl EarlierState {
    /// Applies the next record.
    pub fn apply(&mut self, record: &[u8]) -> Result<(), UpgradeError> {
        self.read(&mut Input(record)).ok_or(UpgradeError)
    }

    fn read(&mut self, fields: &mut Input<'_>) -> Option<()> {
        let (kind, version) = (fields.varint()?, fields.varint()?);
        match (kind, version) {
            (1, 0) => self.cluster_id = read_text(fields)?,
            // Each start determines the node, its features, and the shards of partitions, so skip them.
            (2 | 3 | 7, 0) => {}
            (4, 0) => {
                let (id, name) = (TopicId(fields.array()?), read_text(fields)?);
                let topic = EarlierTopic {
                    name,
                    ..EarlierTopic::default()
                };
                self.topics.insert(id, topic);
            }
            (5, 0) => self.set(fields)?,
            (6, 0) => self.put_partition(fields)?,
            (8, 0) => drop(self.topics.remove(&TopicId(fields.array()?))),
            (9, 0) => self.next_producer_id = fields.signed()?,
            (10, 0) => self.raise_epochs(),
            _ => return None,
        }
        Some(())
    }

    fn set(&mut self, fields: &mut Input<'_>) -> Option<()> {
        let (id, name) = (TopicId(fields.array()?), read_text(fields)?);
        // A missing value is 0. Otherwise this is the length plus one.
        let len = fields.varint()?;
        let overrides = &mut self.topics.get_mut(&id)?.overrides;
        match len.checked_sub(1) {
            Some(len) => overrides.insert(name, read_utf8(fields, len)?),
            None => overrides.remove(&name),
        };
        Some(())
    }

    fn put_partition(&mut self, fields: &mut Input<'_>) -> Option<()> {
        let (id, index) = (TopicId(fields.array()?), read_number(fields)?);
        let _leader = fields.signed()?;
        let epochs = Epochs {
            leader: read_number(fields)?,
            partition: read_number(fields)?,
        };
        let partitions = &mut self.topics.get_mut(&id)?.partitions;
        let index = usize::try_from(index).ok()?;
        if index == partitions.len() {
            partitions.push(epochs);
        }
        *partitions.get_mut(index)? = epochs;
        Some(())
    }

    /// At each start, the node led all partitions in a new epoch.
    fn raise_epochs(&mut self) {
        let topics = self.topics.values_mut();
        for epochs in topics.flat_map(|topic| &mut topic.partitions) {
            epochs.leader = epochs.leader.saturating_add(1);
            epochs.partition = epochs.partition.saturating_add(1);
        }
    }

    /// The state in Kafka's records, with the features of a new cluster. `empty` is the image of this node without topics.
    pub fn image(&self, empty: &ClusterImage) -> Result<ClusterImage, super::ApplyError> {
        let features = new_cluster();
        let settings = first_settings(empty.settings(), &features);
        let image = empty.apply(&features)?;
        let mut records = Vec::from_iter(settings);
        for (id, topic) in &self.topics {
            records.push(Record::Topic(TopicRecord {
                name: topic.name.clone(),
                topic_id: *id,
            }));
            let overrides = topic.overrides.iter();
            records.extend(
                overrides.map(|(name, value)| topic_config(&topic.name, name, Some(value))),
            );
            for (index, epochs) in (0..).zip(&topic.partitions) {
                let me = empty.settings().node_id;
                let info = PartitionInfo {
                    leader_epoch: LeaderEpoch(epochs.leader),
                    partition_epoch: epochs.partition,
                    ..PartitionInfo::new(vec![me], empty.directory)
                };
                records.push(image.partition_record(*id, PartitionIndex(index), &info));
            }
        }
        records.push(image.producer_ids(ProducerId(self.next_producer_id)));
        image.apply(&records)
    }
}

fn read_number(fields: &mut Input<'_>) -> Option<i32> {
    i32::try_from(fields.signed()?).ok()
}

fn read_text(fields: &mut Input<'_>) -> Option<String> {
    let len = fields.varint()?;
    read_utf8(fields, len)
}

fn read_utf8(fields: &mut Input<'_>, len: u64) -> Option<String> {
    Some(str::from_utf8(fields.take(len)?).ok()?.to_owned())
}
