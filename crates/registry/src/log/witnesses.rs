//! A node that was frozen or cut off does not know that the topic has a new leader. The former one still answers with its own
//! end, so the node would call a confirmed schema "not found".

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ringlog_client::ClientError;
use ringlog_client::leaders;

use super::brokers::{Brokers, not_yet};
use crate::base::{NodeId, PartitionIndex, TopicId};
use crate::limits::{WITNESS_INTERVAL, WITNESS_REST};
use crate::metadata::{PartitionInfo, Topic};
use crate::protocol::messages::MetadataResponse;

/// The other followers of the topic.
pub(super) struct Witnesses {
    brokers: Brokers,
    next: Instant,
    /// When each silent one was asked.
    silent: BTreeMap<NodeId, Instant>,
    /// The latest epoch in which one has named another leader.
    objection: Option<(TopicId, i32)>,
}

impl Witnesses {
    pub(super) fn new(brokers: Brokers, answer_max: Duration) -> Witnesses {
        Witnesses {
            brokers: brokers.answering_within(answer_max),
            next: Instant::now(),
            silent: BTreeMap::new(),
            objection: None,
        }
    }

    /// Fails while this node lacks an election that one of them knows. Silence is no objection, or a lost host could stop all reads.
    pub(super) fn confirm(&mut self, topic: &Topic) -> Result<(), ClientError> {
        let Some(partition) = topic.partition(PartitionIndex(0)) else {
            return Ok(());
        };
        // This node may have been frozen while it asked.
        for _ in 0..2 {
            if Instant::now() >= self.next {
                self.ask(topic, partition);
            }
        }
        let is_later = |(id, epoch)| id == topic.id && epoch > partition.leader_epoch.get();
        match self.objection.is_some_and(is_later) {
            true => Err(not_yet(
                "this node has not learned of its new leader yet".to_owned(),
            )),
            false => Ok(()),
        }
    }

    /// Asks all that may have become the leader, and fails unless each of them names the leader that this node knows.
    pub(super) fn confirm_unanimously(&mut self, topic: &Topic) -> Result<(), ClientError> {
        let (image, Some(partition)) = (self.brokers.image(), topic.partition(PartitionIndex(0)))
        else {
            return Ok(());
        };
        let broker_of = |leader| image.place_of(leader).map_or(leader, |it| it.broker);
        for &node in &partition.replicas {
            let may_lead = partition.isr.contains(&node) || image.broker(node).is_some();
            if !may_lead || [image.settings().node_id, partition.leader].contains(&node) {
                continue;
            }
            let view = self.view_of(node, topic)?;
            if view.is_some_and(|it| broker_of(it.0) != partition.leader) {
                return Err(not_yet(format!("broker {node} knows another leader")));
            }
        }
        Ok(())
    }

    /// Asks all, because one may be as far behind as this node.
    fn ask(&mut self, topic: &Topic, partition: &PartitionInfo) {
        let image = self.brokers.image();
        self.next = Instant::now() + WITNESS_INTERVAL;
        self.silent.retain(|_, it| it.elapsed() < WITNESS_REST);
        self.objection.take_if(|it| it.0 != topic.id);
        for &node in &partition.replicas {
            if [image.settings().node_id, partition.leader].contains(&node)
                || self.silent.contains_key(&node)
            {
                continue;
            }
            let asked = Instant::now();
            let view = match self.view_of(node, topic) {
                // The connection may have been closed while it was idle.
                Err(ClientError::Lost { .. }) => self.view_of(node, topic),
                view => view,
            };
            let broker_of = |leader| image.place_of(leader).map_or(leader, |it| it.broker);
            match view {
                Ok(Some((leader, epoch))) if broker_of(leader) != partition.leader => {
                    let latest = self.objection.map_or(epoch, |it| it.1.max(epoch));
                    self.objection = Some((topic.id, latest));
                }
                Ok(_) => {}
                Err(_) => {
                    self.silent.insert(node, asked);
                }
            }
        }
    }

    /// The leader and its epoch, as a node knows them.
    fn view_of(
        &mut self,
        node: NodeId,
        topic: &Topic,
    ) -> Result<Option<(NodeId, i32)>, ClientError> {
        let answer = leaders::ask(self.brokers.node(node)?, Some(&[&topic.name]))?;
        let response: MetadataResponse<'_> = answer.read()?;
        let same = response.topics.iter().filter(|it| it.topic_id == topic.id);
        let first = same
            .flat_map(|it| &it.partitions)
            .find(|it| it.partition_index == 0);
        Ok(first.map(|it| (NodeId(it.leader_id), it.leader_epoch)))
    }
}
