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
    let empty = ClusterImage::empty(Arc::new(BrokerConfig::default()));
    empty.on_node("cluster", broker("localhost"), TopicId([0xd1; 16]), shards)
}

/// The access of a request on a broker without an authorizer.
pub fn free_access() -> Access {
    Access::new(None, ApiKey::DeleteTopics)
}

/// Broker 1 of a cluster, with these data directories.
pub fn member_image(log_dirs: &[TopicId]) -> ClusterImage {
    let config = [
        ("process.roles", "broker"),
        ("node.id", "1"),
        ("controller.quorum.bootstrap.servers", "localhost:9093"),
        ("controller.listener.names", "CONTROLLER"),
    ];
    let (config, _) = BrokerConfig::parse(&config).expect("valid settings");
    let empty = ClusterImage::empty(Arc::new(config));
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
