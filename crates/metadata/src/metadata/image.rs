//! The cluster image: the metadata at one offset of the metadata log. It is immutable, and all shards share it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use super::carried::Carried;
use super::config::{
    BrokerConfig, ConsumerGroupSettings, InvalidValue, ShareGroupSettings, StreamsGroupSettings,
    TopicConfig,
};
use super::deleted_topics::DeletedTopics;
use super::handovers::HandoverHistory;
use super::resource;
use super::spread::{Spread, spread};
use super::tokens::Tokens;
use super::topic::{PartitionInfo, Topic};
use super::topics::Topics;
use crate::access::Acls;
use crate::base::{CollectMap, LeaderEpoch, NodeId, PartitionIndex, ProducerId, TopicId};
use crate::kraft::{
    ELIGIBLE_LEADERS, GROUP_VERSION, METADATA_VERSION, METADATA_VERSIONS, SHARE_VERSION,
    STREAMS_VERSION, TRANSACTION_VERSION,
};
use crate::protocol::messages::metadata_records::{ConfigRecord, UserScramCredentialRecord};
use crate::quota::ClientQuotas;
use crate::telemetry::Subscriptions;

/// A node of the cluster, and where clients reach it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Broker {
    pub id: NodeId,
    /// The addresses for clients, one for each listener.
    pub endpoints: Vec<Endpoint>,
    pub rack: Option<String>,
}

/// The address of a broker for the clients of one listener.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Endpoint {
    /// The listener's name, in capitals.
    pub listener: String,
    /// Kafka's number of the security protocol.
    pub security_protocol: i16,
    /// The host that clients connect to.
    pub host: String,
    /// The port that clients connect to.
    pub port: u16,
    /// The port of each core, by shard, if cores are advertised as nodes. Otherwise empty.
    pub core_ports: Vec<u16>,
}

/// The number of the security protocol PLAINTEXT.
pub const PLAINTEXT: i16 = 0;

impl Endpoint {
    /// An endpoint of the listener PLAINTEXT, the only one that most brokers have.
    pub fn plaintext(host: &str, port: u16) -> Endpoint {
        Endpoint {
            listener: "PLAINTEXT".to_owned(),
            security_protocol: PLAINTEXT,
            host: host.to_owned(),
            port,
            core_ports: Vec::new(),
        }
    }
}

/// The lowest and the highest version of each API, by its key.
pub type ApiRanges = Arc<BTreeMap<i16, (i16, i16)>>;

/// The cluster's state after all records of the metadata log up to one offset.
///
/// Every change makes a new image, which shares all topics that did not change.
#[derive(Clone)]
pub struct ClusterImage {
    pub(super) version: i64,
    /// No topic is newer than this version.
    pub(super) newest_topic: i64,
    pub(super) cluster_id: Arc<str>,
    pub(super) is_of_controller: bool,
    pub(super) brokers: BTreeMap<NodeId, Broker>,
    /// The data directories of these brokers that have not failed, in a cluster.
    pub(super) online_directories: BTreeMap<NodeId, Vec<TopicId>>,
    /// The registered brokers that are not Ringlog, also those that are fenced.
    pub(super) kafka_brokers: BTreeSet<NodeId>,
    /// The versions of the cluster's active controller.
    pub(super) controller_versions: ApiRanges,
    pub(super) topics: Topics,
    pub(super) deleted_topics: DeletedTopics,
    pub(super) features: BTreeMap<String, i16>,
    pub(super) next_producer_id: ProducerId,
    pub(super) quotas: ClientQuotas,
    pub(super) acls: Acls,
    pub(super) tokens: Tokens,
    pub(super) subscriptions: Subscriptions,
    pub(super) carried: Carried,
    /// The settings of brokers that were changed at run time: of one broker, or of all brokers (`None`).
    pub(super) broker_configs: BTreeMap<Option<NodeId>, BTreeMap<String, String>>,
    /// The topics that the settings of all brokers name as validated. Each produce request looks here.
    pub(super) validated: Arc<BTreeSet<Box<str>>>,
    /// The settings that this broker was started with.
    pub(super) static_settings: Arc<BrokerConfig>,
    /// The settings in effect on this broker.
    pub(super) settings: Arc<BrokerConfig>,
    /// The id of the data directory with the metadata log.
    pub(super) directory: TopicId,
    /// The ids of this node's data directories.
    pub(super) log_dirs: Vec<TopicId>,
    /// Those of them that get no new partitions, because they have failed or are cordoned. Never all.
    pub(super) avoided_log_dirs: Vec<TopicId>,
    /// The epoch in which this node leads the metadata log.
    pub(super) epoch: LeaderEpoch,
    /// The id of its data directory as a voter, if the metadata log names it.
    pub(super) voter_directory: TopicId,
    pub(super) spread: Spread,
    pub(super) handovers: HandoverHistory,
}

impl ClusterImage {
    /// The image of an empty log, on a broker with these settings.
    pub fn empty(settings: Arc<BrokerConfig>) -> ClusterImage {
        ClusterImage {
            version: 0,
            newest_topic: 0,
            cluster_id: "".into(),
            is_of_controller: false,
            brokers: BTreeMap::new(),
            online_directories: BTreeMap::new(),
            kafka_brokers: BTreeSet::new(),
            controller_versions: ApiRanges::default(),
            topics: Topics::default(),
            deleted_topics: DeletedTopics::default(),
            features: BTreeMap::new(),
            next_producer_id: ProducerId(0),
            quotas: ClientQuotas::default(),
            acls: Acls::default(),
            tokens: Tokens::default(),
            subscriptions: Subscriptions::default(),
            carried: Carried::default(),
            broker_configs: BTreeMap::new(),
            validated: Arc::default(),
            static_settings: settings.clone(),
            settings,
            directory: TopicId::ZERO,
            log_dirs: vec![TopicId::ZERO],
            avoided_log_dirs: Vec::new(),
            epoch: LeaderEpoch(0),
            voter_directory: TopicId::ZERO,
            spread: Spread::over(None, 1),
            handovers: HandoverHistory::default(),
        }
    }

    /// The same state on a node, with facts that are not in the metadata log: the cluster's id, the node's address and
    /// data directory, and the number of its shards.
    pub fn on_node(
        mut self,
        cluster_id: &str,
        broker: Broker,
        directory: TopicId,
        shards: u16,
    ) -> ClusterImage {
        self.cluster_id = cluster_id.into();
        self.brokers.insert(broker.id, broker);
        self.directory = directory;
        self.log_dirs = vec![directory];
        self.spread_over(shards);
        self
    }

    /// The same state with other data directories.
    pub fn with_log_dirs(mut self, log_dirs: Vec<TopicId>) -> ClusterImage {
        self.log_dirs = log_dirs;
        self
    }

    /// The same state after this node has begun to lead the metadata log.
    pub fn led_in(mut self, epoch: LeaderEpoch, voter_directory: TopicId) -> ClusterImage {
        self.epoch = epoch;
        self.voter_directory = voter_directory;
        self
    }

    /// The epoch in which this node leads the metadata log.
    pub fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    /// The id of this node's data directory as a voter, if the metadata log names it.
    pub fn voter_directory(&self) -> TopicId {
        self.voter_directory
    }

    /// The number of this node's shards.
    pub fn shard_count(&self) -> u16 {
        self.spread.shards()
    }

    /// The same state with all partitions spread anew over the shards. For the start only: files stay where they are, so it
    /// costs nothing then.
    pub fn spread_anew(mut self) -> ClusterImage {
        self.spread_over(self.spread.shards());
        self
    }

    pub(super) fn spread_over(&mut self, shards: u16) {
        let node = (!self.is_alone()).then_some(self.settings.node_id);
        self.spread = spread(&mut self.topics, node, shards);
    }

    /// The id of the data directory with the metadata log.
    pub fn directory(&self) -> TopicId {
        self.directory
    }

    /// The offset in the metadata log after the last record of this image.
    pub fn version(&self) -> i64 {
        self.version
    }

    /// No topic is newer than this version.
    pub fn newest_topic(&self) -> i64 {
        self.newest_topic
    }

    pub fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    /// The settings in effect on this broker. They are the defaults of topics.
    pub fn settings(&self) -> &Arc<BrokerConfig> {
        &self.settings
    }

    /// The settings of the start, without those that were changed at run time.
    pub fn static_settings(&self) -> &Arc<BrokerConfig> {
        &self.static_settings
    }

    /// The settings that were changed at run time for one broker, or for all brokers (`None`).
    pub fn broker_configs(&self, broker: Option<NodeId>) -> Option<&BTreeMap<String, String>> {
        self.broker_configs.get(&broker)
    }

    /// The nodes, by id.
    pub fn brokers(&self) -> impl ExactSizeIterator<Item = &Broker> {
        self.brokers.values()
    }

    /// The node with this id.
    pub fn broker(&self, id: NodeId) -> Option<&Broker> {
        self.brokers.get(&id)
    }

    /// The node that answers for the cluster: the one with the lowest id.
    pub fn controller(&self) -> Option<&Broker> {
        self.brokers.values().next()
    }

    /// The topics, by name.
    pub fn topics(&self) -> impl ExactSizeIterator<Item = &Arc<Topic>> {
        self.topics.iter()
    }

    /// The topics in the order of names, beginning with this name.
    pub fn topics_from<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a Arc<Topic>> + use<'a> {
        self.topics.from(name)
    }

    /// The topics with settings that are refused for new topics, by name, with the error. The broker's settings or its
    /// release have changed since. The topics still work.
    pub fn misfits(&self) -> impl Iterator<Item = (&Topic, InvalidValue)> {
        let with_overrides = self.topics().filter(|topic| !topic.overrides.is_empty());
        with_overrides.filter_map(|topic| {
            let why = TopicConfig::resolve(&topic.overrides, &self.settings).err()?;
            Some((&**topic, why))
        })
    }

    pub fn topic(&self, name: &str) -> Option<&Arc<Topic>> {
        self.topics.by_name(name)
    }

    pub fn topic_by_id(&self, id: TopicId) -> Option<&Arc<Topic>> {
        self.topics.by_id(id)
    }

    /// The latest topics that a record has deleted.
    #[doc(hidden)]
    pub fn deleted_topics(&self) -> impl Iterator<Item = TopicId> {
        self.deleted_topics.iter()
    }

    /// True if the metadata log has recorded the deletion of this topic. False for a deletion that is long past.
    #[doc(hidden)]
    pub fn was_deleted(&self, id: TopicId) -> bool {
        self.deleted_topics.contains(id)
    }

    /// Adds deletions that were recorded before the snapshot from which this image was made.
    #[doc(hidden)]
    pub fn with_deletions(mut self, ids: impl IntoIterator<Item = TopicId>) -> ClusterImage {
        for id in ids {
            if self.topic_by_id(id).is_none() {
                self.deleted_topics.insert(id);
            }
        }
        self
    }

    /// True if a replica that this image lacks was removed on purpose: its topic was deleted, or a later state of the partition
    /// has other replicas. `earlier` is the topic in the last image that had the replica.
    #[doc(hidden)]
    pub fn proves_removal(&self, earlier: &Topic, index: PartitionIndex) -> bool {
        match (earlier.partition(index), self.partition(earlier.id, index)) {
            (Some(old), Some(new)) => new.partition_epoch > old.partition_epoch,
            _ => self.was_deleted(earlier.id),
        }
    }

    /// A partition, by its topic's id.
    pub fn partition(&self, id: TopicId, index: PartitionIndex) -> Option<&PartitionInfo> {
        self.topic_by_id(id)?.partition(index)
    }

    /// The number of partitions of all topics.
    pub fn partition_count(&self) -> usize {
        self.topics().map(|topic| topic.partitions.len()).sum()
    }

    /// The level of `metadata.version`, which determines the versions of records.
    pub fn metadata_version(&self) -> i16 {
        let level = self.features.get(METADATA_VERSION);
        level.copied().unwrap_or(*METADATA_VERSIONS.end())
    }

    /// The level of a feature, which is 0 until it is finalized.
    fn level(&self, feature: &str) -> i16 {
        self.features.get(feature).copied().unwrap_or(0)
    }

    /// The level of `transaction.version`. From 2, each transaction has an epoch of its own (KIP-890).
    pub fn transaction_version(&self) -> i16 {
        self.level(TRANSACTION_VERSION)
    }

    /// True if groups may use the consumer protocol (KIP-848).
    pub fn has_consumer_groups(&self) -> bool {
        self.level(GROUP_VERSION) > 0
    }

    /// True if groups may use the streams protocol (KIP-1071).
    pub fn has_streams_groups(&self) -> bool {
        self.level(STREAMS_VERSION) > 0
    }

    /// The level of `share.version`. Share groups need 1, and their dead-letter queues 2.
    pub fn share_version(&self) -> i16 {
        self.level(SHARE_VERSION)
    }

    /// True if partitions have eligible leaders besides the replicas in sync (KIP-966).
    #[doc(hidden)]
    pub fn has_eligible_leaders(&self) -> bool {
        self.level(ELIGIBLE_LEADERS) > 0
    }

    /// The epoch of this node's last registration as a broker, or -1.
    pub fn broker_epoch(&self) -> i64 {
        let registration = self.carried.registration(self.settings.node_id);
        registration.map_or(-1, |registration| registration.broker_epoch)
    }

    /// The settings of a group or a client metrics subscription.
    pub fn resource_configs(&self, kind: i8, name: &str) -> BTreeMap<String, String> {
        let records = self.carried.configs(kind, Some(name));
        let value = |it: &ConfigRecord| Some((it.name.clone(), it.value.clone()?));
        records.filter_map(value).collect_map()
    }

    /// The settings of a group with the consumer protocol.
    pub fn consumer_group(&self, group_id: &str) -> ConsumerGroupSettings {
        let own = self.resource_configs(resource::GROUP, group_id);
        self.settings.consumer_group(&own)
    }

    /// The settings of a group with the streams protocol.
    pub fn streams_group(&self, group_id: &str) -> StreamsGroupSettings {
        let own = self.resource_configs(resource::GROUP, group_id);
        self.settings.streams_group(&own)
    }

    pub fn share_group(&self, group_id: &str) -> ShareGroupSettings {
        let mut own = self.resource_configs(resource::GROUP, group_id);
        let given = self.settings.group_overrides();
        for (_, name, value) in given.filter(|(group, ..)| *group == group_id) {
            own.entry(name.into()).or_insert_with(|| value.into());
        }
        self.settings.share_group(&own)
    }

    /// The names of the groups or client metrics subscriptions that have settings.
    pub fn configured_resources(&self, kind: i8) -> BTreeSet<&str> {
        let records = self.carried.configs(kind, None);
        records.map(|it| &*it.resource_name).collect()
    }

    /// The groups that have a value for a setting: their own, or from `ringlog.group.overrides`. A group may come twice.
    pub fn groups_with_setting<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let records = self.carried.configs(resource::GROUP, None);
        let records = records.filter(move |it| it.name == name && it.value.is_some());
        let given = self.settings.group_overrides();
        let given = given.filter_map(move |(group, it, _)| (it == name).then_some(group));
        records.map(|it| &*it.resource_name).chain(given)
    }

    /// The SCRAM credential of a user.
    pub fn credential(&self, mechanism: i8, user: &str) -> Option<&UserScramCredentialRecord> {
        self.carried.credential(mechanism, user)
    }

    /// False if the SCRAM credentials or the delegation tokens of the two images may differ.
    pub fn has_same_logins(&self, other: &ClusterImage) -> bool {
        self.carried.is_same(&other.carried) && self.tokens.is_same(&other.tokens)
    }

    /// The SCRAM credentials of all users, by mechanism and name.
    pub fn credentials(&self) -> impl Iterator<Item = &UserScramCredentialRecord> {
        self.carried.credentials()
    }

    /// The level of `kraft.version`: with 1, the metadata log names the voters.
    pub fn kraft_version(&self) -> i16 {
        i16::from(self.voter_directory != TopicId::ZERO)
    }

    /// The levels at which features are finalized.
    pub fn features(&self) -> &BTreeMap<String, i16> {
        &self.features
    }

    /// The quotas of clients.
    pub fn quotas(&self) -> &ClientQuotas {
        &self.quotas
    }

    /// Who may do what. The rules apply if `authorizer.class.name` is set.
    pub fn acls(&self) -> &Acls {
        &self.acls
    }

    /// The delegation tokens. They count if `delegation.token.secret.key` is set.
    pub fn tokens(&self) -> &Tokens {
        &self.tokens
    }

    /// The metrics that clients should push.
    pub fn subscriptions(&self) -> &Subscriptions {
        &self.subscriptions
    }

    /// The first producer id that no block has taken.
    pub fn next_producer_id(&self) -> ProducerId {
        self.next_producer_id
    }
}

impl fmt::Debug for ClusterImage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterImage")
            .field("version", &self.version)
            .field("cluster_id", &self.cluster_id)
            .field("brokers", &self.brokers)
            .field("topics", &self.topics)
            .field("features", &self.features)
            .field("next_producer_id", &self.next_producer_id)
            .field("quotas", &self.quotas)
            .field("tokens", &self.tokens)
            .field("carried", &self.carried)
            .finish_non_exhaustive()
    }
}

/// A feature in ApiVersions responses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Feature {
    pub name: &'static str,
    /// The lowest level that this release can run at.
    pub min_level: i16,
    pub max_level: i16,
}

/// The supported features.
///
/// Clients rely on these. With transaction.version 2 they use the newer transaction protocol, and with group.version 1
/// they may use KIP-848 groups. So this list has only features that Ringlog supports, even if the cluster has finalized
/// others.
pub const FEATURES: &[Feature] = &[
    Feature {
        name: METADATA_VERSION,
        min_level: *METADATA_VERSIONS.start(),
        max_level: *METADATA_VERSIONS.end(),
    },
    Feature {
        name: GROUP_VERSION,
        min_level: 0,
        max_level: 1,
    },
    Feature {
        name: SHARE_VERSION,
        min_level: 0,
        max_level: 2,
    },
    Feature {
        name: STREAMS_VERSION,
        min_level: 0,
        max_level: 1,
    },
    Feature {
        name: TRANSACTION_VERSION,
        min_level: 0,
        max_level: 2,
    },
];
