//! Small images and records for tests.

use std::sync::Arc;

use super::config::BrokerConfig;
use super::{Broker, ClusterImage, Endpoint};
use crate::access::Access;
use crate::base::{NodeId, TopicId};
use crate::kraft::Record;
use crate::protocol::ApiKey;
use crate::protocol::messages::metadata_records::{
    PartitionRecord, RemoveTopicRecord, TopicRecord,
};

/// The settings that make a node a broker of a cluster.
pub(crate) const MEMBER: [(&str, &str); 3] = [
    ("process.roles", "broker"),
    ("controller.quorum.bootstrap.servers", "localhost:9093"),
    ("controller.listener.names", "CONTROLLER"),
];

/// Node 1 with its address for clients.
pub fn broker(host: &str) -> Broker {
    Broker {
        id: NodeId(1),
        endpoints: vec![Endpoint::plaintext(host, 9092)],
        rack: None,
    }
}

/// Node 1 without topics, with the default settings and this number of shards.
pub fn empty_image(shards: u16) -> ClusterImage {
    on_shards(image_with(&[]), shards)
}

/// An image with these settings, and not yet on a node.
pub(crate) fn image_with(pairs: &[(&str, &str)]) -> ClusterImage {
    let (settings, _) = BrokerConfig::parse(pairs).expect("valid settings");
    ClusterImage::empty(Arc::new(settings))
}

/// The same image on node 1, with its partitions distributed over these shards as at a start.
pub(crate) fn on_shards(image: ClusterImage, shards: u16) -> ClusterImage {
    image.on_node("cluster", broker("localhost"), TopicId([0xd1; 16]), shards)
}

/// The access of a request on a broker without an authorizer.
pub fn free_access() -> Access {
    Access::new(None, ApiKey::DeleteTopics)
}

/// Broker 1 of a cluster, with these data directories.
pub fn member_image(log_dirs: &[TopicId]) -> ClusterImage {
    let empty = image_with(&[&MEMBER[..], &[("node.id", "1")]].concat());
    let image = empty.on_node("cluster", broker("localhost"), log_dirs[0], 1);
    image.with_log_dirs(log_dirs.to_vec())
}

pub fn topic(topic_id: TopicId, name: &str) -> Record {
    let name = name.to_owned();
    Record::Topic(TopicRecord { name, topic_id })
}

/// A partition of node 1 on a shard.
pub fn partition(topic_id: TopicId, partition_id: i32, shard: i32) -> Record {
    Record::Partition(PartitionRecord {
        partition_id,
        topic_id,
        replicas: vec![1],
        isr: vec![1],
        leader: 1,
        leader_epoch: 0,
        partition_epoch: 0,
        directories: vec![TopicId::ZERO],
        shard,
        ..PartitionRecord::default()
    })
}

pub fn remove_topic(topic_id: TopicId) -> Record {
    Record::RemoveTopic(RemoveTopicRecord { topic_id })
}

#[cfg(test)]
pub(crate) fn overrides(pairs: &[(&str, &str)]) -> std::collections::BTreeMap<String, String> {
    let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    pairs.iter().map(owned).collect()
}
