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
        let mut fields = Fields(record);
        let (kind, version) = (fields.unsigned()?, fields.unsigned()?);
        match (kind, version) {
            (1, 0) => self.cluster_id = fields.text()?,
            // Each start determines the node, its features, and the shards of partitions, so skip them.
            (2 | 3 | 7, 0) => {}
            (4, 0) => {
                let (id, name) = (fields.id()?, fields.text()?);
                let topic = EarlierTopic {
                    name,
                    ..EarlierTopic::default()
                };
                self.topics.insert(id, topic);
            }
            (5, 0) => self.set(&mut fields)?,
            (6, 0) => self.put_partition(&mut fields)?,
            (8, 0) => drop(self.topics.remove(&fields.id()?)),
            (9, 0) => self.next_producer_id = fields.signed()?,
            (10, 0) => self.raise_epochs(),
            _ => return Err(UpgradeError),
        }
        Ok(())
    }

    fn topic(&mut self, id: TopicId) -> Result<&mut EarlierTopic, UpgradeError> {
        self.topics.get_mut(&id).ok_or(UpgradeError)
    }

    fn set(&mut self, fields: &mut Fields<'_>) -> Result<(), UpgradeError> {
        let (id, name) = (fields.id()?, fields.text()?);
        // A missing value is 0. Otherwise this is the length plus one.
        let len = fields.unsigned()?;
        let overrides = &mut self.topic(id)?.overrides;
        match len.checked_sub(1) {
            Some(len) => overrides.insert(name, fields.utf8(len)?),
            None => overrides.remove(&name),
        };
        Ok(())
    }

    fn put_partition(&mut self, fields: &mut Fields<'_>) -> Result<(), UpgradeError> {
        let (id, index) = (fields.id()?, fields.number()?);
        let _leader = fields.signed()?;
        let epochs = Epochs {
            leader: fields.number()?,
            partition: fields.number()?,
        };
        let partitions = &mut self.topic(id)?.partitions;
        let index = usize::try_from(index).map_err(|_| UpgradeError)?;
        if index == partitions.len() {
            partitions.push(epochs);
        }
        *partitions.get_mut(index).ok_or(UpgradeError)? = epochs;
        Ok(())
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

/// Reads fields from bytes. It checks every length against the remaining bytes.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn take(&mut self, len: u64) -> Result<&'a [u8], UpgradeError> {
        let len = usize::try_from(len).map_err(|_| UpgradeError)?;
        let (taken, rest) = self.0.split_at_checked(len).ok_or(UpgradeError)?;
        self.0 = rest;
        Ok(taken)
    }

    fn unsigned(&mut self) -> Result<u64, UpgradeError> {
        let mut n: u64 = 0;
        for shift in (0..64).step_by(7) {
            let [byte] = *self.take(1)? else {
                return Err(UpgradeError);
            };
            n |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Ok(n);
            }
        }
        Err(UpgradeError)
    }

    fn signed(&mut self) -> Result<i64, UpgradeError> {
        let n = self.unsigned()?;
        Ok(((n >> 1) as i64) ^ -((n & 1) as i64))
    }

    fn number(&mut self) -> Result<i32, UpgradeError> {
        i32::try_from(self.signed()?).map_err(|_| UpgradeError)
    }

    fn text(&mut self) -> Result<String, UpgradeError> {
        let len = self.unsigned()?;
        self.utf8(len)
    }

    fn utf8(&mut self, len: u64) -> Result<String, UpgradeError> {
        let text = std::str::from_utf8(self.take(len)?).map_err(|_| UpgradeError)?;
        Ok(text.to_owned())
    }

    fn id(&mut self) -> Result<TopicId, UpgradeError> {
        let bytes = self.take(16)?.try_into().map_err(|_| UpgradeError)?;
        Ok(TopicId(bytes))
    }
}
