//! Applies records to a cluster image.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use super::config::{DynamicConfigs, InvalidValue, TopicConfig, topic_config_def};
use super::image::ClusterImage;
use super::registry::VALIDATED;
use super::resource;
use super::topic::{PartitionInfo, Topic};
use super::topic_name;
use crate::base::{NodeId, Offset, PartitionIndex, ProducerId, TopicId, TopicPartition};
use crate::kraft::Record;
use crate::protocol::messages::metadata_records::{ConfigRecord, PartitionChangeRecord};

/// The reasons why records do not fit the image. The log is damaged, or the records were made for another image.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ApplyError {
    /// A record names an unknown topic.
    #[error("the metadata log refers to topic {0}, which does not exist")]
    NoTopic(TopicId),
    /// A record creates a topic whose id or name already exists.
    #[error("the metadata log creates topic {name} ({id}) twice")]
    TopicExists { id: TopicId, name: String },
    /// A record changes an unknown partition, or a partition before it is missing.
    #[error(
        "the metadata log refers to partition {1} of topic {0}, but that partition or an earlier one is missing"
    )]
    NoPartition(TopicId, PartitionIndex),
    /// A topic's setting has an invalid value.
    #[error("the metadata log has an invalid setting for topic {topic}: {why}")]
    Config { topic: String, why: InvalidValue },
}

impl ClusterImage {
    /// Returns the image after these records. After an error, none of them is applied.
    pub fn apply<'r>(
        &self,
        records: impl IntoIterator<Item = &'r Record>,
    ) -> Result<ClusterImage, ApplyError> {
        let mut next = Draft {
            image: self.clone(),
            changed: HashMap::new(),
            names: HashMap::new(),
            is_reconfigured: false,
            is_resubscribed: false,
        };
        next.image.deleted_topics.forget_oldest();
        for record in records {
            next.apply(record)?;
            next.image.version += 1;
        }
        next.finish()
    }

    /// The same for the records of the metadata log up to `end`, or of a snapshot that ends there. They may be far fewer than
    /// the offsets.
    pub fn apply_until<'r>(
        &self,
        records: impl IntoIterator<Item = &'r Record>,
        end: Offset,
    ) -> Result<ClusterImage, ApplyError> {
        let mut next = self.apply(records)?.at_version(end.get());
        if next.newest_topic != self.newest_topic {
            next.newest_topic = end.get();
        }
        Ok(next)
    }

    /// The same state with another version: the offset in the metadata log.
    pub fn at_version(mut self, version: i64) -> ClusterImage {
        self.version = version;
        self
    }
}

/// An image under construction. It takes out the topics that change, and puts them back at the end. So a batch of many
/// partitions needs only one copy of its topic.
struct Draft {
    image: ClusterImage,
    changed: HashMap<TopicId, DraftTopic>,
    /// The changed topics by name. The image no longer has them.
    names: HashMap<Arc<str>, TopicId>,
    /// True if settings of brokers have changed.
    is_reconfigured: bool,
    /// True if client metrics subscriptions have changed.
    is_resubscribed: bool,
}

struct DraftTopic {
    name: Arc<str>,
    partitions: Vec<PartitionInfo>,
    /// Partitions whose predecessors have not come yet.
    ahead: BTreeMap<usize, PartitionInfo>,
    /// The number of partitions on each shard.
    spread: Vec<usize>,
    overrides: BTreeMap<String, String>,
    /// The settings, until an override changes them.
    config: Option<TopicConfig>,
}

impl Draft {
    fn apply(&mut self, record: &Record) -> Result<(), ApplyError> {
        let me = self.image.settings.node_id;
        match record {
            Record::FeatureLevel(it) if it.feature_level == 0 => {
                self.image.features.remove(&it.name);
            }
            Record::FeatureLevel(it) => {
                let name = it.name.clone();
                self.image.features.insert(name, it.feature_level);
            }
            Record::Topic(it) => self.make_topic(it.topic_id, &it.name)?,
            Record::RemoveTopic(it) => self.remove_topic(it.topic_id)?,
            Record::Config(it) => self.configure(it)?,
            Record::Partition(it) => {
                let info = PartitionInfo::from_record(it, me, self.image.is_alone());
                let wrong = ApplyError::NoPartition(it.topic_id, PartitionIndex(it.partition_id));
                let index = usize::try_from(it.partition_id).map_err(|_| wrong)?;
                self.put(it.topic_id, index, info)?;
            }
            Record::PartitionChange(it) => self.change(it)?,
            Record::ClearElr(it) => self.clear_eligible(&it.topic_name)?,
            Record::ProducerIds(it) => {
                self.image.next_producer_id = ProducerId(it.next_producer_id);
            }
            Record::ClientQuota(it) => self.image.quotas.apply(it),
            Record::AccessControlEntry(it) => self.image.acls.add(it),
            Record::RemoveAccessControlEntry(it) => self.image.acls.remove(it),
            Record::DelegationToken(it) => self.image.tokens.put(it, &self.image.settings),
            Record::RemoveDelegationToken(it) => self.image.tokens.remove(&it.token_id),
            other => {
                self.image.carried.apply(other);
                if let Some(node) = broker_of(other) {
                    self.image.renew_broker(node);
                }
            }
        }
        Ok(())
    }

    fn configure_broker(&mut self, broker: Option<NodeId>, name: &str, value: Option<&str>) {
        let configs = self.image.broker_configs.entry(broker).or_default();
        match value {
            Some(value) => configs.insert(name.to_owned(), value.to_owned()),
            None => configs.remove(name),
        };
        if configs.is_empty() {
            self.image.broker_configs.remove(&broker);
        }
        let subject = name.strip_prefix(VALIDATED);
        if let Some((topic, _)) = subject.and_then(|it| it.rsplit_once('-')) {
            let has_rule = self.image.validated_subjects(topic).next().is_some();
            let validated = Arc::make_mut(&mut self.image.validated);
            match has_rule {
                true => validated.insert(topic.into()),
                false => validated.remove(topic),
            };
        }
        self.is_reconfigured = true;
    }

    /// Applies the settings of this broker, also to topics that use them as defaults.
    fn renew_settings(&mut self) -> Result<(), ApplyError> {
        let image = &mut self.image;
        let changed = |broker| image.broker_configs.get(&broker).cloned();
        let dynamic = DynamicConfigs {
            own: changed(Some(image.settings.node_id)).unwrap_or_default(),
            of_all: changed(None).unwrap_or_default(),
        };
        if dynamic == *image.settings.dynamic() {
            return Ok(());
        }
        // Throttles come and go with reassignments. Only the topics that name replicas for them need to notice.
        let is_for_all = !dynamic.differs_only_in_throttles(image.settings.dynamic());
        let (settings, wrong) = image.static_settings.with_stored(dynamic);
        image.settings = Arc::new(settings);
        for (name, why) in wrong {
            tracing::error!(target: "ringlog::metadata::apply", name, %why, "a setting that was changed at run time is ignored: correct it with kafka-configs.sh");
        }
        let is_affected = |topic: &&Arc<Topic>| is_for_all || topic.config.has_throttles();
        let affected = self.image.topics().filter(is_affected);
        for id in Vec::from_iter(affected.map(|topic| topic.id)) {
            self.topic(id)?;
        }
        for topic in self.changed.values_mut() {
            topic.config = None;
        }
        Ok(())
    }

    fn renew_subscriptions(&mut self) {
        let image = &self.image;
        let names = image.configured_resources(resource::CLIENT_METRICS);
        let configs = |name: &str| image.resource_configs(resource::CLIENT_METRICS, name);
        let subscriptions = image.subscriptions.replaced(names.into_iter().map(configs));
        self.image.subscriptions = subscriptions;
    }

    fn make_topic(&mut self, id: TopicId, name: &str) -> Result<(), ApplyError> {
        let name_taken = self.image.topic(name).is_some() || self.names.contains_key(name);
        if name_taken || self.image.topic_by_id(id).is_some() || self.changed.contains_key(&id) {
            return Err(ApplyError::TopicExists {
                id,
                name: name.to_owned(),
            });
        }
        let name: Arc<str> = name.into();
        self.names.insert(Arc::clone(&name), id);
        let topic = DraftTopic {
            name,
            partitions: Vec::new(),
            ahead: BTreeMap::new(),
            spread: self.image.spread.of_topic(id, &[]),
            overrides: BTreeMap::new(),
            config: None,
        };
        self.changed.insert(id, topic);
        self.image.newest_topic = self.image.version + 1;
        Ok(())
    }

    /// Returns the topic, and takes it out of the image if necessary.
    fn topic(&mut self, id: TopicId) -> Result<&mut DraftTopic, ApplyError> {
        if let Some(topic) = self.image.topics.remove(id) {
            let draft = DraftTopic {
                name: Arc::clone(&topic.name),
                partitions: topic.partitions.clone(),
                ahead: BTreeMap::new(),
                spread: self.image.spread.of_topic(id, &topic.partitions),
                overrides: topic.overrides.clone(),
                config: Some(topic.config.clone()),
            };
            self.names.insert(Arc::clone(&draft.name), id);
            self.changed.insert(id, draft);
        }
        self.changed.get_mut(&id).ok_or(ApplyError::NoTopic(id))
    }

    fn configure(&mut self, record: &ConfigRecord) -> Result<(), ApplyError> {
        let (resource, value) = (&*record.resource_name, record.value.as_deref());
        let unchanged = self.image.topic(resource).map(|topic| topic.id);
        let topic = unchanged.or_else(|| self.names.get(resource).copied());
        match (record.resource_type, topic, resource.parse()) {
            (resource::TOPIC, Some(id), _) => self.topic(id)?.set(&record.name, value),
            (resource::BROKER, _, Ok(id)) => {
                self.configure_broker(Some(NodeId(id)), &record.name, value);
            }
            (resource::BROKER, ..) if resource.is_empty() => {
                self.configure_broker(None, &record.name, value);
            }
            (kind, ..) => {
                self.is_resubscribed |= kind == resource::CLIENT_METRICS;
                self.image.carried.apply(&Record::Config(record.clone()));
            }
        }
        Ok(())
    }

    /// Replaces a partition, or adds it. Those of a new topic may come in any order.
    fn put(
        &mut self,
        id: TopicId,
        index: usize,
        mut info: PartitionInfo,
    ) -> Result<(), ApplyError> {
        self.topic(id)?;
        let partition = PartitionIndex(i32::try_from(index).unwrap_or(i32::MAX));
        let replica = TopicPartition {
            topic: id,
            partition,
        };
        let me = self.image.settings.node_id;
        let known = self
            .changed
            .get(&id)
            .and_then(|it| it.partitions.get(index));
        match known.filter(|it| it.replicas.contains(&me) && !self.image.is_alone()) {
            // The controller may not know yet where the files are.
            Some(known) if !self.image.log_dirs.contains(&info.directory) => {
                info.directory = known.directory;
            }
            _ => self.image.choose_directory(replica, &mut info),
        }
        let spread = &mut self.image.spread;
        let topic = self.changed.get_mut(&id).ok_or(ApplyError::NoTopic(id))?;
        if let Some(known) = topic.partitions.get_mut(index) {
            let was_local = spread.is_local(known);
            *known = PartitionInfo {
                shard: known.shard,
                is_pinned: known.is_pinned,
                ..info
            };
            spread.reassign(replica, was_local, known, &mut topic.spread);
            return Ok(());
        }
        topic.ahead.insert(index, info);
        while let Some(mut next) = topic.ahead.remove(&topic.partitions.len()) {
            spread.place(&mut next, &mut topic.spread);
            topic.partitions.push(next);
        }
        Ok(())
    }

    fn change(&mut self, record: &PartitionChangeRecord) -> Result<(), ApplyError> {
        let partition = PartitionIndex(record.partition_id);
        let topic = record.topic_id;
        let id = TopicPartition { topic, partition };
        let index = usize::try_from(record.partition_id).unwrap_or(usize::MAX);
        let (me, is_alone) = (self.image.settings.node_id, self.image.is_alone());
        let partitions = &self.topic(topic)?.partitions;
        let known = partitions.get(index);
        let known = known.ok_or(ApplyError::NoPartition(topic, partition))?;
        let known_place = known.replicas.contains(&me).then_some(known.directory);
        let mut info = known.clone();
        info.change(record, me, is_alone);
        if !is_alone && !self.image.log_dirs.contains(&info.directory) {
            // The controller may not know yet where the files are.
            match known_place {
                Some(place) => info.directory = place,
                None => self.image.choose_directory(id, &mut info),
            }
        }
        let spread = &mut self.image.spread;
        let draft = (self.changed.get_mut(&topic)).ok_or(ApplyError::NoTopic(topic))?;
        let was_local = spread.is_local(&draft.partitions[index]);
        spread.reassign(id, was_local, &mut info, &mut draft.spread);
        draft.partitions[index] = info;
        Ok(())
    }

    /// An empty name stands for all topics.
    fn clear_eligible(&mut self, name: &str) -> Result<(), ApplyError> {
        let has_eligible = |topic: &&Arc<Topic>| {
            let mut all = topic.partitions.iter().flat_map(|it| &it.standing);
            all.any(|it| it.has_eligible())
        };
        let named = self
            .image
            .topics_from(name)
            .take_while(|it| name.is_empty() || *it.name == *name);
        for id in Vec::from_iter(named.filter(has_eligible).map(|it| it.id)) {
            self.topic(id)?;
        }
        for topic in self
            .changed
            .values_mut()
            .filter(|it| name.is_empty() || *it.name == *name)
        {
            topic
                .partitions
                .iter_mut()
                .for_each(PartitionInfo::clear_eligible);
        }
        Ok(())
    }

    fn remove_topic(&mut self, id: TopicId) -> Result<(), ApplyError> {
        self.image.deleted_topics.insert(id);
        if let Some(topic) = self.image.topics.remove(id) {
            self.image.spread.remove(id, &topic.partitions);
            return Ok(());
        }
        let draft = self.changed.remove(&id).ok_or(ApplyError::NoTopic(id))?;
        self.image.spread.remove(id, &draft.partitions);
        self.names.remove(&draft.name);
        Ok(())
    }

    fn finish(mut self) -> Result<ClusterImage, ApplyError> {
        if self.is_reconfigured {
            self.renew_settings()?;
        }
        if self.is_resubscribed {
            self.renew_subscriptions();
        }
        let Draft {
            mut image, changed, ..
        } = self;
        for (id, draft) in changed {
            let topic = Arc::new(draft.finish(id, &image)?);
            image.topics.insert(topic);
        }
        Ok(image)
    }
}

/// The broker that a record is about, if any.
fn broker_of(record: &Record) -> Option<NodeId> {
    let id = match record {
        Record::RegisterBroker(it) => it.broker_id,
        Record::UnregisterBroker(it) => it.broker_id,
        Record::BrokerRegistrationChange(it) => it.broker_id,
        Record::FenceBroker(it) => it.id,
        Record::UnfenceBroker(it) => it.id,
        _ => return None,
    };
    Some(NodeId(id))
}

impl DraftTopic {
    fn set(&mut self, name: &str, value: Option<&str>) {
        match value {
            Some(value) => self.overrides.insert(name.to_owned(), value.to_owned()),
            None => self.overrides.remove(name),
        };
        self.config = None;
    }

    fn finish(self, id: TopicId, image: &ClusterImage) -> Result<Topic, ApplyError> {
        if let Some(index) = self.ahead.keys().next() {
            let index = i32::try_from(*index).unwrap_or(i32::MAX);
            return Err(ApplyError::NoPartition(id, PartitionIndex(index)));
        }
        let config = match self.config {
            Some(config) => config,
            None => self.resolve(image)?,
        };
        Ok(Topic {
            id,
            internal: topic_name::is_internal(&self.name),
            name: self.name,
            partitions: self.partitions,
            overrides: self.overrides,
            config,
        })
    }

    /// The settings in effect. An override that this release does not know has no effect. It stays in the image,
    /// because a later release may know it. The same holds for a value that only the cluster's controllers accept.
    fn resolve(&self, image: &ClusterImage) -> Result<TopicConfig, ApplyError> {
        let mut known = self.overrides.clone();
        known.retain(|name, value| match topic_config_def(name) {
            Some(def) if !image.is_alone() => {
                let parsed = def.parse(value);
                if let Err(why) = &parsed {
                    tracing::warn!(target: "ringlog::metadata::apply", topic = %self.name, %why, "a setting of a topic has no effect on this broker");
                }
                parsed.is_ok()
            }
            def => def.is_some(),
        });
        TopicConfig::of_existing(&known, &image.settings).map_err(|why| ApplyError::Config {
            topic: self.name.to_string(),
            why,
        })
    }
}
