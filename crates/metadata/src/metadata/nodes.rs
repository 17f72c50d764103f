//! The nodes that clients see. By default these are the brokers. With `ringlog.advertise=per-core`, every core of a
//! broker is a node. A client that connects to a partition's leader then connects to the core that owns the partition.
//!
//! This changes only the view of clients. Replicas belong to brokers: two cores never count as two hosts.

use super::image::{Broker, ClusterImage};
use super::topic::PartitionInfo;
use crate::base::{NodeId, ShardId};
use crate::limits::CORE_NODE_ID_STEP;

/// A node, as clients see it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Node<'a> {
    pub id: NodeId,
    pub host: &'a str,
    /// The port for clients.
    pub port: u16,
    /// Its broker's rack.
    pub rack: Option<&'a str>,
}

/// The broker or core with a node id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Place {
    pub broker: NodeId,
    /// The core, if cores are advertised as nodes.
    pub shard: Option<ShardId>,
}

impl Broker {
    /// The node for the partitions and groups of this shard, with the address for clients of `listener`. `None` if the
    /// broker does not have that listener.
    pub fn node_of(&self, shard: ShardId, listener: &str) -> Option<Node<'_>> {
        let mut endpoints = self.endpoints.iter();
        let endpoint = endpoints.find(|endpoint| endpoint.listener == listener)?;
        let core_port = endpoint.core_ports.get(shard.index());
        Some(Node {
            id: self.id_of(shard),
            host: &endpoint.host,
            port: *core_port.unwrap_or(&endpoint.port),
            rack: self.rack.as_deref(),
        })
    }

    /// The number of cores that are nodes to clients; 0 if the broker is one node.
    pub fn cores(&self) -> usize {
        let first = self.endpoints.first();
        first.map_or(0, |endpoint| endpoint.core_ports.len())
    }

    /// One shard for each node that clients see: all cores, or only the first one.
    fn shards(&self) -> impl Iterator<Item = ShardId> + use<> {
        (0..self.cores().max(1)).map(|shard| ShardId(shard as u16))
    }

    /// The id of the node for the partitions and groups of this shard.
    fn id_of(&self, shard: ShardId) -> NodeId {
        match shard.index() < self.cores() {
            true => core_id(self.id, shard.index()),
            false => self.id,
        }
    }

    fn place_of(&self, node: NodeId) -> Option<Place> {
        let shard = self.shards().find(|shard| self.id_of(*shard) == node)?;
        Some(Place {
            broker: self.id,
            shard: (self.cores() > 0).then_some(shard),
        })
    }
}

/// The node id of a core. The first core has the broker's own id.
fn core_id(broker: NodeId, index: usize) -> NodeId {
    let offset = i32::try_from(index).unwrap_or(0) * CORE_NODE_ID_STEP;
    NodeId(broker.get().saturating_add(offset))
}

impl ClusterImage {
    /// All nodes that clients of this listener see.
    pub fn nodes<'a, 'l>(
        &'a self,
        listener: &'l str,
    ) -> impl Iterator<Item = Node<'a>> + use<'a, 'l> {
        self.brokers().flat_map(move |broker| {
            let shards = broker.shards();
            shards.filter_map(move |shard| broker.node_of(shard, listener))
        })
    }

    /// The node that clients should contact for a partition.
    #[inline]
    pub fn leader_node(&self, partition: &PartitionInfo) -> NodeId {
        self.told(partition, partition.leader)
    }

    /// The node ids of a partition's replicas, as clients see them. This node's replica has the id of its core.
    #[inline]
    pub fn replica_nodes(&self, partition: &PartitionInfo, replicas: &[NodeId]) -> Vec<i32> {
        let told = replicas.iter().map(|id| self.told(partition, *id).get());
        told.collect()
    }

    /// The replicas on brokers that do not run, or in data directories that have failed.
    #[inline]
    pub fn offline_replicas(&self, partition: &PartitionInfo) -> Vec<i32> {
        if self.is_alone() {
            return Vec::new(); // Then only this node has replicas.
        }
        let offline = partition.replicas.iter().filter(|id| {
            let directory = partition.reported_directory(**id);
            self.broker(**id).is_none() || directory.is_some_and(|it| self.has_failed(**id, it))
        });
        offline.map(|id| id.get()).collect()
    }

    /// The broker or core with this node id, if it exists.
    pub fn place_of(&self, node: NodeId) -> Option<Place> {
        self.brokers().find_map(|broker| broker.place_of(node))
    }

    fn told(&self, partition: &PartitionInfo, replica: NodeId) -> NodeId {
        match self.broker(replica) {
            Some(broker) if replica == self.settings().node_id => broker.id_of(partition.shard),
            _ => replica,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::TopicId;
    use crate::metadata::Endpoint;
    use crate::metadata::testing::empty_image;

    fn image(core_ports: &[u16]) -> ClusterImage {
        let broker = Broker {
            id: NodeId(1),
            endpoints: vec![
                Endpoint {
                    core_ports: core_ports.to_vec(),
                    ..Endpoint::plaintext("box", 9092)
                },
                Endpoint {
                    listener: "OTHER".to_owned(),
                    core_ports: core_ports.iter().map(|port| port + 1000).collect(),
                    ..Endpoint::plaintext("other", 10_092)
                },
            ],
            rack: None,
        };
        empty_image(1).on_node("cluster", broker, TopicId::ZERO, 2)
    }

    fn on(shard: u16) -> PartitionInfo {
        PartitionInfo {
            isr: vec![NodeId(1)],
            shard: ShardId(shard),
            ..PartitionInfo::new(vec![NodeId(1), NodeId(8)], TopicId::ZERO)
        }
    }

    #[test]
    fn a_broker_is_one_node_or_a_node_a_core() {
        let told = |image: &ClusterImage, listener| -> Vec<(i32, u16)> {
            let nodes = image.nodes(listener);
            nodes.map(|node| (node.id.get(), node.port)).collect()
        };
        let (one, cores) = (image(&[]), image(&[9093, 9094]));
        assert_eq!(told(&one, "PLAINTEXT"), [(1, 9092)]);
        assert_eq!(told(&one, "OTHER"), [(1, 10_092)]);
        assert_eq!(told(&cores, "PLAINTEXT"), [(1, 9093), (10_001, 9094)]);
        assert_eq!(told(&cores, "OTHER"), [(1, 10_093), (10_001, 10_094)]);
        assert_eq!(told(&cores, "NONE"), []);
    }

    #[test]
    fn a_partition_is_led_by_the_core_that_owns_it() {
        for (ports, shard, leader) in [
            (&[][..], 1, 1),
            (&[1, 2], 0, 1),
            (&[1, 2], 1, 10_001),
            (&[1, 2], 9, 1),
        ] {
            let (image, info) = (image(ports), on(shard));
            assert_eq!(image.leader_node(&info).get(), leader, "{ports:?} {shard}");
            assert_eq!(image.replica_nodes(&info, &info.replicas), [leader, 8]);
            assert_eq!(image.replica_nodes(&info, &info.isr), [leader]);
            let elsewhere = PartitionInfo {
                leader: NodeId(8),
                ..info
            };
            assert_eq!(image.leader_node(&elsewhere).get(), 8);
        }
    }

    #[test]
    fn ids_lead_back_to_their_places() {
        let place = |shard| {
            Some(Place {
                broker: NodeId(1),
                shard,
            })
        };
        let (one, cores) = (image(&[]), image(&[1, 2]));
        for (image, id, expected) in [
            (&one, 1, place(None)),
            (&one, 10_001, None),
            (&cores, 1, place(Some(ShardId(0)))),
            (&cores, 10_001, place(Some(ShardId(1)))),
            (&cores, 20_001, None),
            (&cores, 8, None),
        ] {
            assert_eq!(image.place_of(NodeId(id)), expected, "{id}");
        }
    }
}
