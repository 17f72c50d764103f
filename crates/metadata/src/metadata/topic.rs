//! A topic of the cluster image, and the place of each of its partitions.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::config::{BrokerConfig, TopicConfig};
use crate::base::{LeaderEpoch, NodeId, PartitionIndex, ShardId, TopicId, TopicPartition};
use crate::protocol::ErrorCode;

/// The place and the leader of a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionInfo {
    pub leader: NodeId,
    /// The number of elections so far.
    pub leader_epoch: LeaderEpoch,
    /// The number of changes so far.
    pub partition_epoch: i32,
    /// The nodes with a replica, the preferred leader first.
    pub replicas: Vec<NodeId>,
    /// The replicas that are in sync.
    pub isr: Vec<NodeId>,
    /// The id of the data directory that holds this node's replica.
    pub directory: TopicId,
    /// The shard with this node's replica.
    pub shard: ShardId,
    /// True if a request has chosen the shard.
    pub is_pinned: bool,
    /// `None` on a single node.
    pub standing: Option<Arc<Standing>>,
}

/// The state of a partition's replicas, as the controllers of a cluster store it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Standing {
    /// The replicas outside of the ISR that have all committed records (KIP-966).
    pub eligible: Vec<i32>,
    /// The last leader of a partition that has none, followed by the replicas of Ringlog that had them before a crash.
    pub last_known_eligible: Vec<i32>,
    /// The data directory of each replica.
    pub directories: Vec<TopicId>,
    /// The replicas that a reassignment adds, and those that it removes.
    #[doc(hidden)]
    pub adding: Vec<i32>,
    #[doc(hidden)]
    pub removing: Vec<i32>,
    /// True from an unclean election until the leader has reported (KIP-704).
    #[doc(hidden)]
    pub is_recovering: bool,
}

impl PartitionInfo {
    /// The data directory of a replica, as the controllers of a cluster know it.
    pub fn reported_directory(&self, node: NodeId) -> Option<TopicId> {
        let place = self.replicas.iter().position(|it| *it == node)?;
        self.standing.as_ref()?.directories.get(place).copied()
    }

    /// The number of replicas without those that a reassignment adds.
    #[doc(hidden)]
    pub fn settled_replicas(&self) -> usize {
        let adding = self.standing.as_ref().map_or(0, |it| it.adding.len());
        self.replicas.len().saturating_sub(adding)
    }

    /// A new replica that is still being copied is no loss (KIP-352).
    #[doc(hidden)]
    pub fn lacks_replica(&self) -> bool {
        self.isr.len() < self.settled_replicas()
    }

    /// True if the partition has a leader, and it is not this node.
    pub fn is_led_by_another(&self, node: NodeId) -> bool {
        self.leader.get() >= 0 && self.leader != node
    }

    /// The error that clients get for the partition while it has no leader.
    pub fn error(&self) -> ErrorCode {
        match self.leader.get() < 0 {
            true => ErrorCode::LeaderNotAvailable,
            false => ErrorCode::None,
        }
    }
}

/// A topic: shared by the images in which it did not change.
#[derive(Clone, Debug)]
pub struct Topic {
    /// The id. No other topic ever has the same one.
    pub id: TopicId,
    pub name: Arc<str>,
    /// Its partitions, by index.
    pub partitions: Vec<PartitionInfo>,
    /// The topic's own settings, as text.
    pub overrides: BTreeMap<String, String>,
    /// The settings in effect.
    pub config: TopicConfig,
    /// True for an internal topic.
    pub internal: bool,
}

impl Topic {
    /// True if `min.insync.replicas` of the topic is more than its one replica. The broker's own default causes a
    /// warning at start instead.
    pub fn lacks_replicas(&self) -> bool {
        self.overrides.contains_key("min.insync.replicas") && self.config.min_insync_replicas > 1
    }

    /// True if it has `remote.storage.enable`.
    #[doc(hidden)]
    pub fn is_tiered(&self) -> bool {
        self.has_flag("remote.storage.enable")
    }

    /// True if its settings ask for the deletion of all its remote segments.
    #[doc(hidden)]
    pub fn discards_remote_segments(&self) -> bool {
        !self.is_tiered() && self.has_flag("remote.log.delete.on.disable")
    }

    fn has_flag(&self, name: &str) -> bool {
        let value = self.overrides.get(name);
        value.is_some_and(|it| it.trim().eq_ignore_ascii_case("true"))
    }

    /// True if its oldest records may be in remote storage, which this broker does not have.
    #[doc(hidden)]
    pub fn lacks_store(&self, settings: &BrokerConfig) -> bool {
        self.is_tiered() && settings.remote().is_none()
    }

    /// Set if this broker copies its segments to remote storage, or reads them there. As in Kafka, its own logs stay local.
    #[doc(hidden)]
    pub fn tier(&self, settings: &BrokerConfig) -> Option<crate::log::Tier> {
        let stays = self.internal || *self.name == *super::topic_name::REMOTE_LOG_METADATA;
        let has_tier = self.is_tiered() && !stays && settings.remote().is_some();
        has_tier.then(|| super::config::tier_of(&self.overrides, settings))
    }

    pub(super) fn allows_unclean_election(&self, settings: &BrokerConfig) -> bool {
        const NAME: &str = "unclean.leader.election.enable";
        match self.overrides.get(NAME) {
            Some(own) => own.trim().eq_ignore_ascii_case("true"),
            None => settings.flag(NAME),
        }
    }

    /// The partition with this index.
    pub fn partition(&self, index: PartitionIndex) -> Option<&PartitionInfo> {
        self.partitions.get(usize::try_from(index.get()).ok()?)
    }

    pub(super) fn partitions_with_ids(
        &self,
    ) -> impl Iterator<Item = (TopicPartition, &PartitionInfo)> {
        let topic = self.id;
        let id = move |partition| TopicPartition { topic, partition };
        (0..).map(PartitionIndex).map(id).zip(&self.partitions)
    }
}
