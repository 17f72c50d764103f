//! Compares the source's topics with the topics of this cluster, and plans the requests that make the copies follow.

use ring::digest::{SHA256, digest};
use thiserror::Error;

use super::Changes;
use super::settings::{SettingError, SourceSettings};
use super::source::SourceTopic;
use crate::base::LeaderEpoch;
use crate::limits::{LINK_EPOCH_LEAD, LINKED_PARTITIONS_MAX};
use crate::links::status::Verdict;
use crate::metadata::config::link::{LinkSettings, TopicLink, TopicState, names};
use crate::metadata::controller::CreateTopic;
use crate::metadata::{ClusterImage, Topic};
use crate::protocol::ErrorCode;

/// What this cluster has under the name of a source's topic.
#[derive(Clone, Copy, Debug)]
pub enum Relation<'a> {
    Missing,
    /// The link copies the topic.
    Copying(&'a Topic, &'a TopicLink),
    /// The link's copy is paused, or is being promoted.
    Stopped,
    /// The link's copy is of a former topic with this name. Its partitions report that as a fault.
    Replaced,
    /// The link has promoted its copy.
    Promoted(&'a Topic),
    /// The topic does not belong to the link, or is the promoted copy of another topic with this name.
    Taken(&'a Topic),
}

/// Why a topic is not copied, or why its copy does not follow the source.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Obstacle {
    #[error("the source responded with {0} for this topic")]
    Refused(ErrorCode),
    #[error("the source does not list all partitions of this topic")]
    Incomplete,
    #[error(
        "the topic has {0} partitions, and a linked topic can have at most {LINKED_PARTITIONS_MAX}"
    )]
    TooLarge(usize),
    #[error("the link would have more than {0} partitions: raise its setting partitions.max")]
    LinkIsFull(usize),
    #[error("the leader epoch {0} is too high, because a copy needs higher epochs")]
    EpochTooHigh(LeaderEpoch),
    #[error("the source's topic is an unpromoted copy from this cluster: promote it first")]
    Cycle,
    #[error(
        "this cluster already has a topic with this name, which the link does not copy: exclude it from the link, or delete it"
    )]
    Exists,
    /// The same before the histories are compared. In a failback, the topic may have the only copy of some records.
    #[error(
        "this cluster already has a topic with this name, which the link does not copy: to fail back, run `ringlog link alter NAME --adopt`, and otherwise exclude it from the link"
    )]
    NotAdopted,
    #[error(
        "this cluster's copy was made from a different topic with the same name: delete the copy, or keep it with `ringlog link \
         failover NAME --topic TOPIC`"
    )]
    Replaced,
    #[error(
        "this cluster's topic has {here} partitions, but the source's topic has only {there}: add partitions at the source"
    )]
    FewerPartitions { here: usize, there: usize },
    #[error(transparent)]
    Setting(#[from] SettingError),
}

/// The decisions of one link on one image.
pub struct Planner<'a> {
    image: &'a ClusterImage,
    link: &'a LinkSettings,
    source_cluster: &'a str,
    /// The partitions that `partitions.max` still allows. Each plan takes its share.
    room: usize,
}

impl<'a> Planner<'a> {
    pub fn new(
        image: &'a ClusterImage,
        link: &'a LinkSettings,
        source_cluster: &'a str,
    ) -> Planner<'a> {
        let topics = image.topics_of_link(&link.name);
        let unpromoted = topics.filter(|(_, it)| it.state != TopicState::Promoted);
        let used: usize = unpromoted.map(|(it, _)| it.partitions.len()).sum();
        Planner {
            image,
            link,
            source_cluster,
            room: link.partitions_max.saturating_sub(used),
        }
    }

    pub fn relation(&self, source: &SourceTopic) -> Relation<'a> {
        let image: &'a ClusterImage = self.image;
        let Some(topic) = image.topic(&source.name) else {
            return Relation::Missing;
        };
        let topic: &'a Topic = topic;
        let link = topic.config.link.as_deref();
        let Some(link) = link.filter(|it| it.link == self.link.name) else {
            return Relation::Taken(topic);
        };
        match link.state {
            TopicState::Promoted if self.is_source_of(link, source) => Relation::Promoted(topic),
            TopicState::Promoted => Relation::Taken(topic),
            _ if !self.is_source_of(link, source) => Relation::Replaced,
            TopicState::Copying => Relation::Copying(topic, link),
            TopicState::Paused | TopicState::Promoting => Relation::Stopped,
        }
    }

    /// True if a topic with these link settings was copied from this topic of the source.
    pub fn is_source_of(&self, link: &TopicLink, source: &SourceTopic) -> bool {
        link.source_cluster == self.source_cluster && link.is_copy_of(source.id)
    }

    /// The checks of a new copy that need no settings. Returns its first leader epoch.
    pub fn admit(&self, source: &SourceTopic) -> Result<LeaderEpoch, Obstacle> {
        self.check_room(partition_count(source)?)?;
        self.epoch_above(source.highest_epoch)
    }

    /// The copy needs further epochs for its own elections.
    fn epoch_above(&self, highest: LeaderEpoch) -> Result<LeaderEpoch, Obstacle> {
        match highest.get().checked_add(2 * LINK_EPOCH_LEAD) {
            Some(_) => Ok(LeaderEpoch(
                highest.get() + epoch_lead(self.image.cluster_id()),
            )),
            None => Err(Obstacle::EpochTooHigh(highest)),
        }
    }

    fn check_room(&self, partitions: usize) -> Result<(), Obstacle> {
        match partitions <= self.room {
            true => Ok(()),
            false => Err(Obstacle::LinkIsFull(self.link.partitions_max)),
        }
    }

    /// The request for a new copy, and the errors of the settings that it lacks.
    pub fn create(
        &mut self,
        source: &SourceTopic,
        settings: &SourceSettings,
    ) -> Result<(CreateTopic, Vec<SettingError>), Obstacle> {
        let first_epoch = self.admit(source)?;
        self.check_cycle(settings)?;
        let (copied, errors) = settings.of_new_copy(self.link)?;
        let mut configs = self.link_settings(source, first_epoch);
        configs.extend(copied.into_iter().map(|(name, value)| (name, Some(value))));
        self.room -= source.leaders.len();
        let topic = CreateTopic {
            name: source.name.clone(),
            num_partitions: source.leaders.len() as i32,
            replication_factor: self.link.replication_factor.unwrap_or(-1),
            assignments: Vec::new(),
            configs,
        };
        Ok((topic, errors))
    }

    /// Neither of two topics that copy each other would ever accept writes.
    fn check_cycle(&self, settings: &SourceSettings) -> Result<(), Obstacle> {
        match settings.is_unpromoted_copy_from(self.image.cluster_id()) {
            true => Err(Obstacle::Cycle),
            false => Ok(()),
        }
    }

    fn link_settings(&self, source: &SourceTopic, first_epoch: LeaderEpoch) -> Changes {
        let original = (self.source_cluster, source.id);
        let settings = TopicLink::settings(&self.link.name, original, first_epoch).into_iter();
        settings.map(|it| (it.0.to_owned(), Some(it.1))).collect()
    }

    /// The changes that add a copy's missing partitions, and keep its epochs above the source's. One can succeed without the other.
    pub fn follow(
        &mut self,
        source: &SourceTopic,
        topic: &Topic,
        link: &TopicLink,
    ) -> (Changes, Option<Obstacle>) {
        let count = self.grow(source, topic);
        let lead = link
            .first_epoch
            .get()
            .saturating_sub(source.highest_epoch.get());
        let epoch = (lead <= LINK_EPOCH_LEAD / 2).then(|| self.epoch_above(source.highest_epoch));
        let epoch = epoch.transpose();
        let mut changes = Changes::new();
        if let Ok(Some(count)) = &count {
            changes.push((names::PARTITIONS.to_owned(), Some(count.to_string())));
        }
        if let Ok(Some(epoch)) = &epoch {
            changes.push((names::FIRST_EPOCH.to_owned(), Some(epoch.to_string())));
        }
        (changes, count.err().or(epoch.err()))
    }

    fn grow(&mut self, source: &SourceTopic, topic: &Topic) -> Result<Option<usize>, Obstacle> {
        let count = partition_count(source)?;
        let added = count.saturating_sub(topic.partitions.len());
        self.check_room(added)?;
        self.room -= added;
        Ok((added > 0).then_some(count))
    }

    /// True if [`verdict`](Self::verdict) depends on the settings of this topic.
    pub fn needs_settings(&self, source: &SourceTopic) -> bool {
        matches!(
            self.relation(source),
            Relation::Missing | Relation::Promoted(_) | Relation::Taken(_)
        )
    }

    /// What the link would do with a topic of the source.
    pub fn verdict(&mut self, source: &SourceTopic, settings: &SourceSettings) -> Verdict {
        let verdict = match self.relation(source) {
            Relation::Missing => self.create(source, settings).map(|_| Verdict::Create),
            Relation::Copying(..) | Relation::Stopped => Ok(Verdict::Linked),
            Relation::Replaced => Err(Obstacle::Replaced),
            Relation::Promoted(topic) | Relation::Taken(topic) => {
                self.adopt(source, settings, topic).map(Verdict::Adopt)
            }
        };
        verdict.unwrap_or_else(|why| Verdict::Skip(why.to_string()))
    }

    /// The changes that turn an existing topic into a copy. Only the ids in the link settings prove a common history.
    fn adopt(
        &mut self,
        source: &SourceTopic,
        settings: &SourceSettings,
        topic: &Topic,
    ) -> Result<Changes, Obstacle> {
        self.check_cycle(settings)?;
        let (link, id) = (topic.config.link.as_deref(), topic.id.to_string());
        let is_failback = settings.is_copy_from(self.image.cluster_id())
            && settings.original_topic() == Some(id.as_str());
        let is_former_copy = link.is_some_and(|it| self.is_source_of(it, source));
        let is_linked = link.is_some_and(|it| it.state != TopicState::Promoted);
        if is_linked || !(is_failback || is_former_copy) {
            return Err(Obstacle::Exists);
        }
        let (here, there) = (topic.partitions.len(), partition_count(source)?);
        if here > there {
            return Err(Obstacle::FewerPartitions { here, there });
        }
        self.check_room(there)?;
        let epochs = topic.partitions.iter().map(|it| it.leader_epoch);
        let first_epoch = self.epoch_above(epochs.fold(source.highest_epoch, Ord::max))?;
        self.room -= there;
        let mut changes = self.link_settings(source, first_epoch);
        changes.push((names::ADOPTED.to_owned(), Some(true.to_string())));
        for name in names::ALL {
            if changes.iter().all(|it| it.0 != name) {
                changes.push((name.to_owned(), None));
            }
        }
        Ok(changes)
    }
}

fn partition_count(source: &SourceTopic) -> Result<usize, Obstacle> {
    match (source.error, source.leaders.len()) {
        (Some(error), _) => Err(Obstacle::Refused(error)),
        (None, 0) => Err(Obstacle::Incomplete),
        (None, count) if count > LINKED_PARTITIONS_MAX => Err(Obstacle::TooLarge(count)),
        (None, count) => Ok(count),
    }
}

/// The distance between the source's epochs and those of a copy in this cluster. It depends on the cluster, because two promoted
/// copies of one topic would otherwise write different records in the same epoch, and no comparison would find where they diverge.
pub(super) fn epoch_lead(cluster_id: &str) -> i32 {
    let hash = digest(&SHA256, cluster_id.as_bytes());
    let bytes = hash.as_ref();
    let number = i32::from_be_bytes([0, bytes[0], bytes[1], bytes[2]]);
    LINK_EPOCH_LEAD + number % (LINK_EPOCH_LEAD / 2)
}
