//! The image of a node in a cluster. A quorum of controllers writes the metadata log, and other brokers have replicas.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use super::directories::{INCOMPLETE, LOST, Places, is_named};
use super::image::{ApiRanges, Broker, ClusterImage, Endpoint};
use super::resource;
use super::topic::{PartitionInfo, Topic};
use crate::base::{NodeId, PartitionIndex, ShardId, TopicId, TopicPartition};
use crate::kraft::Record;
use crate::protocol::Message;
use crate::protocol::messages::metadata_records::{RegisterBrokerRecord, RegisterControllerRecord};
use crate::protocol::messages::{RinglogLogEndsRequest, RinglogQuorumRequest};

/// The start of each incarnation id of Ringlog. Kafka's are UUIDs of version 4, whose seventh byte is never a `g`.
const OWN_INCARNATIONS: &[u8] = b"ringlog";

/// The longer start of those that serve streams of records. Without it, the rest of the id is random.
const STREAMING_INCARNATIONS: &[u8] = b"ringlog+1";

/// The mark of processes that record their starts in their data directories, and its position after the longest start.
const HISTORY_MARK: &[u8] = b"#h";
const HISTORY_MARK_AT: usize = QUICK_INCARNATIONS.len();

/// The id with which this process registers. It shows other brokers that this one is Ringlog.
pub fn own_incarnation(mut random: TopicId) -> TopicId {
    random.0[..STREAMING_INCARNATIONS.len()].copy_from_slice(STREAMING_INCARNATIONS);
    random.0[HISTORY_MARK_AT..][..HISTORY_MARK.len()].copy_from_slice(HISTORY_MARK);
    random
}

/// The still longer start of those that send their heartbeats often to Ringlog's controllers.
const QUICK_INCARNATIONS: &[u8] = b"ringlog+1!q";

/// The same for a process that accepts a short session.
pub fn quick_incarnation(random: TopicId) -> TopicId {
    let mut incarnation = own_incarnation(random);
    incarnation.0[..QUICK_INCARNATIONS.len()].copy_from_slice(QUICK_INCARNATIONS);
    incarnation
}

/// True if the process with this id has recorded its start. Earlier releases and Kafka do not.
#[doc(hidden)]
pub fn records_starts(incarnation: TopicId) -> bool {
    is_own_incarnation(incarnation) && incarnation.0[HISTORY_MARK_AT..].starts_with(HISTORY_MARK)
}

/// True if the process with this id is Ringlog.
#[doc(hidden)]
pub fn is_own_incarnation(incarnation: TopicId) -> bool {
    incarnation.0.starts_with(OWN_INCARNATIONS)
}

pub fn is_quick(incarnation: TopicId) -> bool {
    incarnation.0.starts_with(QUICK_INCARNATIONS)
}

/// True if a controller with these versions of APIs is Ringlog.
pub fn is_ringlog(versions: &BTreeMap<i16, (i16, i16)>) -> bool {
    RinglogQuorumRequest::API_KEY.is_some_and(|key| versions.contains_key(&key))
}

/// True if a controller with these versions of APIs elects the replica with the most complete log.
pub fn compares_logs(versions: &BTreeMap<i16, (i16, i16)>) -> bool {
    RinglogLogEndsRequest::API_KEY.is_some_and(|key| versions.contains_key(&key))
}

impl ClusterImage {
    /// True if this node is the only broker and the only controller.
    pub fn is_alone(&self) -> bool {
        self.static_settings.is_alone()
    }

    /// The same state for a controller of a cluster. It decides for all brokers, and has no replicas.
    #[doc(hidden)]
    pub fn of_controller(mut self, cluster_id: &str) -> ClusterImage {
        (self.cluster_id, self.is_of_controller) = (cluster_id.into(), true);
        self
    }

    /// The last registration of a broker, which may be fenced.
    #[doc(hidden)]
    pub fn registration(&self, node: NodeId) -> Option<&RegisterBrokerRecord> {
        self.carried.registration(node)
    }

    #[doc(hidden)]
    pub fn registrations(&self) -> impl Iterator<Item = &RegisterBrokerRecord> {
        self.carried.records().map_while(|record| match record {
            Record::RegisterBroker(it) => Some(it),
            _ => None,
        })
    }

    #[doc(hidden)]
    pub fn registered_controllers(&self) -> impl Iterator<Item = &RegisterControllerRecord> {
        let records = self.carried.records().skip(self.registrations().count());
        records.map_while(|record| match record {
            Record::RegisterController(it) => Some(it),
            _ => None,
        })
    }

    /// True if a broker of Kafka is registered.
    #[doc(hidden)]
    pub fn has_kafka_brokers(&self) -> bool {
        !self.kafka_brokers.is_empty()
    }

    /// True if a partition has a replica on this node. In a cluster, it may have moved away while the node was stopped.
    pub fn is_here(&self, info: &PartitionInfo) -> bool {
        self.is_alone() || info.replicas.contains(&self.settings.node_id)
    }

    /// The epoch of a broker's registration. `None` while the broker is fenced or shuts down.
    pub fn active_epoch(&self, node: NodeId) -> Option<i64> {
        let registration = self.carried.registration(node)?;
        let is_active = !registration.fenced && !registration.in_controlled_shutdown;
        is_active.then_some(registration.broker_epoch)
    }

    /// The epoch with which a broker's replica may be in the ISR. `None` also if its data directory is offline: the controller
    /// would accept it there, but never elect it. An incomplete replica may join, because that is how it becomes complete.
    #[doc(hidden)]
    pub fn joining_epoch(&self, info: &PartitionInfo, node: NodeId) -> Option<i64> {
        let is_offline = |directory| directory != INCOMPLETE && self.has_failed(node, directory);
        let is_offline = info.reported_directory(node).is_some_and(is_offline);
        self.active_epoch(node).filter(|_| !is_offline)
    }

    /// The process that is registered with this node's id. `None` if the id is not registered.
    pub fn incarnation(&self) -> Option<TopicId> {
        let registration = self.carried.registration(self.settings.node_id);
        registration.map(|registration| registration.incarnation_id)
    }

    /// True if a broker serves streams of records to its followers.
    #[doc(hidden)]
    pub fn serves_streams(&self, node: NodeId) -> bool {
        let registration = self.carried.registration(node);
        registration.is_some_and(|it| it.incarnation_id.0.starts_with(STREAMING_INCARNATIONS))
    }

    /// True if a broker of Kafka has a replica of the partition.
    pub fn has_kafka_replica(&self, id: TopicPartition) -> bool {
        let is_kafka = |node: &NodeId| self.kafka_brokers.contains(node);
        let info = || self.partition(id.topic, id.partition);
        !self.kafka_brokers.is_empty() && info().is_some_and(|it| it.replicas.iter().any(is_kafka))
    }

    /// The registrations that followers need to join the ISR.
    pub(super) fn active_epochs(&self) -> Vec<Option<i64>> {
        let brokers = self.brokers.keys();
        brokers.map(|node| self.active_epoch(*node)).collect()
    }

    /// Takes over the registration of a broker. Clients see the brokers that are not fenced.
    pub(super) fn renew_broker(&mut self, node: NodeId) {
        if self.is_alone() {
            return;
        }
        let registration = self.carried.registration(node);
        match registration.is_some_and(|it| !is_own_incarnation(it.incarnation_id)) {
            true => self.kafka_brokers.insert(node),
            false => self.kafka_brokers.remove(&node),
        };
        match registration {
            Some(registration) if !registration.fenced => {
                self.brokers.insert(node, Broker::registered(registration));
                self.online_directories
                    .insert(node, registration.log_dirs.clone());
            }
            _ => {
                self.brokers.remove(&node);
                self.online_directories.remove(&node);
            }
        }
    }

    /// True if this data directory of a broker that runs has failed. Old brokers name no directories.
    pub(super) fn has_failed(&self, node: NodeId, directory: TopicId) -> bool {
        let online = self
            .online_directories
            .get(&node)
            .filter(|it| !it.is_empty());
        directory == LOST
            || is_named(directory) && online.is_some_and(|it| !it.contains(&directory))
    }

    /// The brokers that are registered, but do not run.
    pub fn fenced_brokers(&self) -> Vec<Broker> {
        let fenced = self
            .registrations()
            .filter(|it| it.fenced && !self.is_alone());
        fenced.map(Broker::registered).collect()
    }

    /// True if a broker with this node's id runs with other data directories.
    pub fn has_namesake(&self) -> bool {
        let theirs = self.online_directories.get(&self.settings.node_id);
        theirs.is_some_and(|it| !it.is_empty() && !it.iter().any(|id| self.log_dirs.contains(id)))
    }

    /// The same state with a controller that has these versions. `None` if that is no change.
    pub fn with_controller_versions(&self, controller_versions: ApiRanges) -> Option<ClusterImage> {
        (controller_versions != self.controller_versions).then(|| ClusterImage {
            controller_versions,
            ..self.clone()
        })
    }

    pub fn controller_versions(&self) -> &ApiRanges {
        &self.controller_versions
    }

    /// The topics and the groups that have one of Ringlog's own settings.
    #[doc(hidden)]
    pub fn with_own_settings(&self) -> BTreeSet<&str> {
        let is_own = |name: &String| name.starts_with("ringlog.");
        let topics = self.topics().filter(|it| it.overrides.keys().any(is_own));
        let groups = self.carried.configs(resource::GROUP, None);
        let groups = groups.filter(|it| is_own(&it.name) && it.value.is_some());
        topics
            .map(|it| &*it.name)
            .chain(groups.map(|it| &*it.resource_name))
            .collect()
    }

    /// The image of this node before any record.
    pub fn emptied(&self) -> ClusterImage {
        let empty = ClusterImage::empty(self.static_settings.clone());
        ClusterImage {
            cluster_id: self.cluster_id.clone(),
            deleted_topics: self.deleted_topics.clone(),
            is_of_controller: self.is_of_controller,
            directory: self.directory,
            log_dirs: self.log_dirs.clone(),
            avoided_log_dirs: self.avoided_log_dirs.clone(),
            spread: self.spread.emptied(),
            handovers: self.handovers.clone(),
            ..empty
        }
    }

    /// The same state with the replicas of this node in the directories where their files are.
    pub fn with_places(mut self, places: &Places) -> ClusterImage {
        self.change_partitions(|id, info| {
            if let Some(place) = places.get(&id) {
                info.directory = *place;
            }
        });
        self
    }

    /// The same state with the replicas of this node where an earlier image has them. A snapshot of the metadata log does
    /// not name their shards.
    pub fn placed_like(mut self, earlier: &ClusterImage) -> ClusterImage {
        let known = |id: TopicPartition| earlier.partition(id.topic, id.partition);
        let placed = |id| known(id).filter(|it| earlier.spread.is_placed(id, it));
        self.change_partitions(|id, info| {
            if let Some(known) = known(id) {
                info.directory = known.directory;
            }
            if let Some(placed) = placed(id) {
                (info.shard, info.is_pinned) = (earlier.spread.home(id, placed), true);
            }
        });
        self.spread_over(earlier.spread.shards());
        let mut spread = self.spread.clone();
        self.change_partitions(|id, info| {
            if let Some(placed) = placed(id) {
                (info.shard, info.is_pinned) = (placed.shard, placed.is_pinned);
                if !spread.is_local(info) {
                    spread.keep_shard(id);
                }
            }
        });
        self.spread = spread;
        for (&id, &home) in earlier.spread.homes.iter() {
            if let Some(owner) = self.partition(id.topic, id.partition).map(|it| it.shard) {
                self.spread.lend(id, home, owner);
            }
        }
        self
    }

    /// The same state with some partitions on another shard. `None` if one of them, or the shard, does not exist.
    #[doc(hidden)]
    pub fn with_owner(&self, ids: &[TopicPartition], owner: ShardId) -> Option<ClusterImage> {
        let mut image = self.clone();
        for of_topic in ids.chunk_by(|a, b| a.topic == b.topic) {
            let mut topic = Topic::clone(image.topic_by_id(of_topic[0].topic)?);
            for id in of_topic {
                let index = usize::try_from(id.partition.get()).ok()?;
                let before = std::mem::replace(&mut topic.partitions.get_mut(index)?.shard, owner);
                match self.settings().has_adaptive_placement() {
                    true => image.spread.lend(*id, before, owner)?,
                    false => image.spread.hand_over(before, owner)?,
                }
            }
            image.topics.remove(topic.id);
            image.topics.insert(Arc::new(topic));
        }
        image.handovers.add(ids, &self.topics);
        Some(image)
    }

    /// The home shard of a partition that adaptive placement has moved elsewhere.
    #[doc(hidden)]
    pub fn home_shard(&self, id: TopicPartition) -> Option<ShardId> {
        self.spread.homes.get(&id).copied()
    }

    /// The number of handovers between shards since the start of this node.
    #[doc(hidden)]
    #[inline]
    pub fn handover_count(&self) -> u64 {
        self.handovers.count
    }

    /// The shard to ask again after `asked` has refused a partition. `None` unless a handover explains the refusal.
    /// `since` is the [count](Self::handover_count) from before the call.
    #[doc(hidden)]
    pub fn owner_after_handover(
        &self,
        id: TopicPartition,
        asked: ShardId,
        since: u64,
    ) -> Option<ShardId> {
        let owner = self.partition(id.topic, id.partition)?.shard;
        (owner != asked || self.handovers.has_moved_since(id, since)).then_some(owner)
    }

    fn change_partitions(&mut self, mut change: impl FnMut(TopicPartition, &mut PartitionInfo)) {
        let all: Vec<Arc<Topic>> = self.topics.iter().cloned().collect();
        for topic in all {
            let mut topic = Topic::clone(&topic);
            for (partition, info) in (0..).map(PartitionIndex).zip(&mut topic.partitions) {
                let topic = topic.id;
                change(TopicPartition { topic, partition }, info);
            }
            self.topics.remove(topic.id);
            self.topics.insert(Arc::new(topic));
        }
    }

    /// Chooses the data directory of a replica on this node, if the metadata log names none of them.
    pub(super) fn choose_directory(&self, id: TopicPartition, info: &mut PartitionInfo) {
        let is_here = info.replicas.contains(&self.settings.node_id);
        if self.is_alone() || !is_here || self.log_dirs.contains(&info.directory) {
            return;
        }
        // The same choice each time, because a snapshot does not contain the last one.
        let number = u128::from_be_bytes(id.topic.0) as usize;
        let turn = number.wrapping_add(id.partition.get() as usize);
        let open: Vec<TopicId> = self.open_log_dirs().collect();
        info.directory = open[turn % open.len()];
    }

    /// The replicas of this node by data directory, for the controller. Those of the earlier image are left out.
    pub fn replicas_by_directory<'a>(
        &self,
        topics: impl Iterator<Item = &'a Arc<Topic>>,
        earlier: Option<&ClusterImage>,
    ) -> HashMap<TopicId, Vec<TopicPartition>> {
        let me = self.settings.node_id;
        let is_known = |id: TopicPartition| {
            let info = earlier.and_then(|image| image.partition(id.topic, id.partition));
            info.is_some_and(|info| info.replicas.contains(&me))
        };
        let mut replicas: HashMap<TopicId, Vec<TopicPartition>> = HashMap::new();
        for (id, info) in topics.flat_map(|topic| topic.partitions_with_ids()) {
            if info.replicas.contains(&me) && !is_known(id) {
                replicas.entry(info.directory).or_default().push(id);
            }
        }
        replicas
    }
}

impl Broker {
    fn registered(registration: &RegisterBrokerRecord) -> Broker {
        let endpoints = registration.end_points.iter().map(|endpoint| Endpoint {
            listener: endpoint.name.clone(),
            security_protocol: endpoint.security_protocol,
            host: endpoint.host.clone(),
            port: endpoint.port,
            core_ports: Vec::new(),
        });
        Broker {
            id: NodeId(registration.broker_id),
            endpoints: endpoints.collect(),
            rack: registration.rack.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kraft::Record;
    use crate::metadata::config::{BrokerConfig, TopicConfig};
    use crate::metadata::controller::missing_topics;
    use crate::metadata::directories::UNASSIGNED;
    use crate::metadata::testing;
    use crate::protocol::messages::metadata_records::{
        ConfigRecord, PartitionChangeRecord, PartitionRecord,
    };

    const TOPIC: TopicId = TopicId([7; 16]);
    const IDS: [TopicId; 2] = [TopicId([0xa1; 16]), TopicId([0xa2; 16])];
    const OTHER: TopicId = TopicId([0xb1; 16]);

    fn on_broker_2(partition_id: i32) -> Record {
        Record::Partition(PartitionRecord {
            partition_id,
            topic_id: TOPIC,
            replicas: vec![2],
            isr: vec![2],
            leader: 2,
            directories: vec![OTHER],
            ..PartitionRecord::default()
        })
    }

    fn reassigned(partition_id: i32, replicas: Option<Vec<i32>>) -> Record {
        Record::PartitionChange(PartitionChangeRecord {
            partition_id,
            topic_id: TOPIC,
            replicas,
            directories: Some(vec![OTHER, UNASSIGNED]),
            ..PartitionChangeRecord::default()
        })
    }

    /// Kafka 3 takes smaller segments than Kafka 4. One such topic must not stop all brokers.
    #[test]
    fn a_value_that_only_the_controllers_accept_has_no_effect() {
        let small = Record::Config(ConfigRecord {
            resource_type: 2,
            resource_name: "t".to_owned(),
            name: "segment.bytes".to_owned(),
            value: Some("65536".to_owned()),
        });
        let image = testing::member_image(&IDS).apply(&[testing::topic(TOPIC, "t"), small]);
        let image = image.unwrap();
        let topic = image.topic("t").unwrap();
        assert_eq!(topic.config, TopicConfig::defaults(image.settings()));
        assert_eq!(topic.overrides["segment.bytes"], "65536");
    }

    #[test]
    fn topics_on_first_use_get_their_replicas_although_brokers_are_missing() {
        let mut image = testing::member_image(&IDS);
        let given = [("num.partitions", "6"), ("default.replication.factor", "2")];
        image.settings = Arc::new(BrokerConfig::parse(&given).unwrap().0);
        let names = ["t", "__consumer_offsets", "__transaction_state"];
        let topics = missing_topics(&image, names.into_iter());
        let sizes = topics
            .iter()
            .map(|it| (it.num_partitions, it.replication_factor));
        assert!(sizes.eq([(6, 2), (50, 3)]));
    }

    #[test]
    fn the_last_registration_says_whether_a_replica_is_kafkas() {
        let created = [testing::topic(TOPIC, "t"), on_broker_2(0)];
        let mut image = testing::member_image(&IDS).apply(&created).unwrap();
        let id = TopicPartition {
            topic: TOPIC,
            partition: PartitionIndex(0),
        };
        for (broker_id, incarnation_id, expected) in [
            (3, OTHER, false),
            (2, OTHER, true),
            (2, own_incarnation(OTHER), false),
        ] {
            let registration = RegisterBrokerRecord {
                broker_id,
                incarnation_id,
                fenced: true,
                ..RegisterBrokerRecord::default()
            };
            image = image
                .apply(&[Record::RegisterBroker(registration)])
                .unwrap();
            assert_eq!(image.has_kafka_replica(id), expected, "{broker_id}");
        }
    }

    #[test]
    fn a_replica_in_an_offline_directory_may_not_join_the_isr() {
        let registration = Record::RegisterBroker(RegisterBrokerRecord {
            broker_id: 2,
            broker_epoch: 5,
            fenced: false,
            log_dirs: vec![OTHER],
            ..RegisterBrokerRecord::default()
        });
        let created = [registration, testing::topic(TOPIC, "t"), on_broker_2(0)];
        let image = testing::member_image(&IDS).apply(&created).unwrap();
        for (directory, expected) in [
            (OTHER, Some(5)),
            (UNASSIGNED, Some(5)),
            (INCOMPLETE, Some(5)),
            (LOST, None),
            (TopicId([0xb2; 16]), None),
        ] {
            let moved = Record::PartitionChange(PartitionChangeRecord {
                topic_id: TOPIC,
                partition_id: 0,
                directories: Some(vec![directory]),
                ..PartitionChangeRecord::default()
            });
            let image = image.apply(&[moved]).unwrap();
            let info = image.partition(TOPIC, PartitionIndex(0)).unwrap();
            let epoch = image.joining_epoch(info, NodeId(2));
            assert_eq!(epoch, expected, "{directory:?}");
        }
    }

    #[test]
    fn a_replica_that_arrives_gets_a_directory_and_keeps_it() {
        let created = [
            testing::topic(TOPIC, "t"),
            on_broker_2(0),
            on_broker_2(1),
            on_broker_2(2),
        ];
        let before = testing::member_image(&IDS).apply(&created).unwrap();
        let arrivals = [
            reassigned(0, Some(vec![2, 1])),
            reassigned(1, Some(vec![2, 1])),
        ];
        let after = before.apply(&arrivals).unwrap();
        let place = |image: &ClusterImage, index| {
            let info = image.partition(TOPIC, PartitionIndex(index));
            info.unwrap().directory
        };
        let places = [place(&after, 0), place(&after, 1)];
        assert!(IDS.iter().all(|id| places.contains(id)), "{places:?}");

        let unchanged = after.apply(&[reassigned(0, None)]).unwrap();
        assert_eq!(place(&unchanged, 0), places[0]);

        let new = |earlier| {
            let by_directory = after.replicas_by_directory(after.topics(), earlier);
            by_directory.values().map(Vec::len).sum::<usize>()
        };
        assert_eq!(
            (new(Some(&before)), new(Some(&after)), new(None)),
            (2, 0, 2)
        );
    }
}
