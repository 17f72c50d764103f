//! The parts that ShareFetch and ShareAcknowledge have in common: the first checks, acknowledgements, and leader hints.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use crate::access::{Access, Operation};
use crate::base::{NodeId, PartitionIndex, TopicId, TopicPartition};
use crate::metadata::{ClusterImage, Node, Topic};
use crate::node::calls::share::{Acknowledge, Member};
use crate::protocol::ErrorCode;
use crate::shard::Shard;
use crate::shard::hub::scatter::Scatter;
use crate::shard::peers::share_sessions::SessionKey;
use crate::share_partition::{Acknowledgement, check_acknowledgements};
use crate::share_state::StateError;

/// The length of a UUID, which is Kafka's limit.
const MEMBER_ID_CHARS_MAX: usize = 36;

/// The partitions that a request names, with their acknowledgements.
pub(crate) type Named = BTreeMap<TopicPartition, Vec<Acknowledgement>>;

/// The result of the acknowledgements of each partition.
pub(crate) type Acknowledged = Vec<(TopicPartition, Result<(), StateError>)>;

pub(crate) fn partition(topic: TopicId, index: i32) -> TopicPartition {
    TopicPartition {
        topic,
        partition: PartitionIndex(index),
    }
}

/// Checks who asks.
pub(crate) fn session_key(
    shard: &Shard,
    access: &Access,
    group: Option<&str>,
    member: Option<&str>,
) -> Result<SessionKey, ErrorCode> {
    if shard.image().share_version() < 1 {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let group = group.ok_or(ErrorCode::InvalidRequest)?;
    access.group(Operation::Read, group)?;
    let member = member.filter(|id| (1..=MEMBER_ID_CHARS_MAX).contains(&id.chars().count()));
    let member = member.ok_or(ErrorCode::InvalidRequest)?;
    Ok((group.into(), member.into()))
}

/// Finds the topics that a client may read. A request mostly names many partitions of one topic in a row.
pub(crate) struct Topics<'a> {
    image: &'a ClusterImage,
    access: &'a Access,
    last: Option<(TopicId, Result<&'a Topic, ErrorCode>)>,
}

impl<'a> Topics<'a> {
    pub(crate) fn new(image: &'a ClusterImage, access: &'a Access) -> Topics<'a> {
        Topics {
            image,
            access,
            last: None,
        }
    }

    pub(crate) fn readable(&mut self, id: TopicId) -> Result<&'a Topic, ErrorCode> {
        if let Some((_, found)) = self.last.filter(|(last, _)| *last == id) {
            return found;
        }
        let topic = self.image.topic_by_id(id).ok_or(ErrorCode::UnknownTopicId);
        let found = topic.and_then(|topic| {
            self.access.topic(Operation::Read, &topic.name)?;
            Ok(&**topic)
        });
        self.last = Some((id, found));
        found
    }
}

/// Passes acknowledgements to the owners of their partitions, and waits until they are durable. `is_renewal` is true if
/// the request announces renewals.
pub(crate) async fn acknowledge(
    shard: &Rc<Shard>,
    access: &Access,
    member: &Arc<Member>,
    named: Named,
    is_renewal: bool,
) -> Acknowledged {
    let image = shard.image();
    let mut topics = Topics::new(&image, access);
    let (mut scatter, mut asked, mut empty) = (Scatter::default(), Vec::new(), Vec::new());
    let mut has_work = false;
    for (partition, acknowledgements) in named {
        let topic = topics.readable(partition.topic);
        let form = match topic {
            Err(ErrorCode::UnknownTopicId) => Ok(()),
            _ => check_acknowledgements(&acknowledgements, is_renewal),
        };
        let owner = form.and(topic).and_then(|topic| {
            let info = topic.partition(partition.partition);
            info.map(|it| it.shard)
                .ok_or(ErrorCode::UnknownTopicOrPartition)
        });
        if owner.is_ok() && acknowledgements.is_empty() {
            empty.push((partition, Ok(())));
            continue;
        }
        has_work |= owner.is_ok();
        let job = Acknowledge {
            member: member.clone(),
            partition,
            acknowledgements,
        };
        scatter.push(owner.map(|owner| (owner, job)));
        asked.push(partition);
    }
    let results = scatter.gather(shard, |error| Err(error.into())).await;
    // As in Kafka, partitions without acknowledgements are answered only beside others.
    let empty = empty.into_iter().filter(|_| has_work);
    asked.into_iter().zip(results).chain(empty).collect()
}

/// The leaders that a response names to a client that has asked the wrong broker (KIP-951).
pub(crate) struct Hints<'a> {
    image: &'a ClusterImage,
    leaders: Vec<NodeId>,
}

impl<'a> Hints<'a> {
    pub(crate) fn new(image: &'a ClusterImage) -> Hints<'a> {
        Hints {
            image,
            leaders: Vec::new(),
        }
    }

    /// The id and the epoch of a partition's leader. Both are 0 if the error has another cause, as in Kafka.
    pub(crate) fn leader(&mut self, of: TopicPartition, error: ErrorCode) -> (i32, i32) {
        if !matches!(
            error,
            ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch
        ) {
            return (0, 0);
        }
        let Some(info) = self.image.partition(of.topic, of.partition) else {
            return (-1, -1);
        };
        let leader = self.image.leader_node(info);
        if !self.leaders.contains(&leader) {
            self.leaders.push(leader);
        }
        (leader.get(), info.leader_epoch.get())
    }

    /// The addresses of the named leaders.
    pub(crate) fn nodes(&self, listener: &str) -> Vec<Node<'a>> {
        if self.leaders.is_empty() {
            return Vec::new();
        }
        let nodes = self.image.nodes(listener);
        nodes.filter(|it| self.leaders.contains(&it.id)).collect()
    }
}
