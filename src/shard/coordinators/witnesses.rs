//! Confirms that a coordinator has no successor, for the answers that write nothing.
//!
//! A broker that was frozen or cut off does not know of an election, and would answer from its old state. So it asks the in-sync
//! followers of the coordinator's partition, because a successor would be one of them. That needs no controller and no disk. Only if a
//! replica outside the ISR is eligible, it also asks the controller.

use std::time::Duration;

use futures_lite::future::or;

use super::host::Host;
use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, NodeId};
use crate::coordinator::Machine;
use crate::io::timer::{in_time, sleep};
use crate::limits::WITNESS_PAUSE_MS;
use crate::node::calls::control::IsrChange;
use crate::protocol::ErrorCode;
use crate::protocol::messages::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, OffsetForLeaderPartition,
    OffsetForLeaderTopic,
};
use crate::shard::calls::oneshot::join_all;
use crate::shard::hub::Hub;

/// The version of OffsetForLeaderEpoch.
const VERSION: i16 = 4;

const PAUSE: Duration = Duration::from_millis(WITNESS_PAUSE_MS);

impl<M: Machine> Host<M> {
    /// Succeeds if no other broker had taken over when this was called.
    pub(super) async fn confirm(&self, hub: &Hub) -> Result<(), ErrorCode> {
        let Some(timeout_ms) = hub.config().commit_timeout_ms() else {
            return Ok(());
        };
        let (rounds, earlier) = (&self.rounds, self.rounds.begun.get());
        let confirmed = in_time(timeout_ms, async {
            let mut confirmed = rounds.confirmed.lock().await;
            if *confirmed <= earlier {
                rounds.begun.set(rounds.begun.get() + 1);
                let (epoch, mut witnesses) = self.witnesses()?;
                witnesses.retain(|_| !has(Defect::CoordinatorsAskNoFollower));
                let answers = witnesses.into_iter().map(|it| self.hear(hub, it, epoch));
                let answers = join_all(answers).await;
                answers.into_iter().all(|it| it).then_some(())?;
                self.rule_out_eligible(hub, epoch).await?;
                *confirmed = rounds.begun.get();
            }
            Some(())
        });
        confirmed.await.flatten().ok_or(ErrorCode::NotCoordinator)
    }

    /// The leader epoch, and the followers that could be elected. `None` if this coordinator has ended.
    fn witnesses(&self) -> Option<(LeaderEpoch, Vec<NodeId>)> {
        let state = self.is_open().then(|| self.partition.state.borrow())?;
        Some((
            state.leader_epoch(),
            state.as_leader()?.electable().collect(),
        ))
    }

    /// An eligible leader replica (KIP-966) is usually down, so the controller answers for it.
    async fn rule_out_eligible(&self, hub: &Hub, epoch: LeaderEpoch) -> Option<()> {
        let (image, id) = (hub.image(), self.partition.id);
        let standing = image.partition(id.topic, id.partition)?.standing.as_deref();
        if standing.is_none_or(|it| it.eligible.is_empty())
            || has(Defect::CoordinatorsIgnoreEligible)
        {
            return Some(());
        }
        let probe = vec![IsrChange::leadership_probe(id, epoch)];
        let answer = hub.ask_control(probe).await?;
        (answer.unsent.is_empty() && answer.refused.is_empty()).then_some(())
    }

    /// True if a follower knows no later epoch, or leaves the ISR while this broker leads.
    async fn hear(&self, hub: &Hub, node: NodeId, epoch: LeaderEpoch) -> bool {
        let answer = async {
            loop {
                match self.ask_witness(hub, node, epoch).await {
                    Some(code) => return code != ErrorCode::FencedLeaderEpoch.code(),
                    None => sleep(PAUSE).await,
                }
            }
        };
        let departure = async {
            loop {
                sleep(PAUSE).await;
                match self.witnesses() {
                    Some((_, witnesses)) if witnesses.contains(&node) => {}
                    left => return left.is_some(),
                }
            }
        };
        or(answer, departure).await
    }

    /// The error code of a follower. Kafka and Ringlog followers both check the epoch before they reject the request.
    async fn ask_witness(&self, hub: &Hub, node: NodeId, epoch: LeaderEpoch) -> Option<i16> {
        let (image, topic) = (hub.image(), self.partition.topic.borrow().name.clone());
        let request = OffsetForLeaderEpochRequest {
            topics: vec![OffsetForLeaderTopic {
                topic: &topic,
                partitions: vec![OffsetForLeaderPartition {
                    partition: self.partition.id.partition.get(),
                    current_leader_epoch: epoch.get(),
                    leader_epoch: epoch.get(),
                }],
            }],
            ..Default::default()
        };
        let answer = hub.links.call(&image, node, VERSION, &request).await.ok()?;
        let response: OffsetForLeaderEpochResponse<'_> = answer.read().ok()?;
        Some(response.topics.first()?.partitions.first()?.error_code)
    }
}
