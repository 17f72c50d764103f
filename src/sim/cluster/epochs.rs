//! Asks each new leader where the epochs before its own have ended, as consumers and followers do (KIP-101, KIP-320).
//!
//! The leader must know that at once, also for epochs without records (KAFKA-7415). Its answer must agree with the records
//! that consumers have read.

use std::ops::Range;
use std::rc::Rc;

use super::port_of;
use super::run::Cluster;
use crate::base::TopicId;
use crate::protocol::messages::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, OffsetForLeaderPartition,
    OffsetForLeaderTopic,
};
use crate::sim::client::{Client, has_succeeded, pause};
use crate::sim::history::Place;

const OFFSET_FOR_LEADER_EPOCH: i16 = 4;
/// The number of earlier epochs that a leader is asked for.
const ASKED: i32 = 4;

impl Cluster {
    /// Checks the leaders of a topic, until the world ends.
    pub async fn audit_epochs(self: Rc<Self>, name: &'static str, topic: TopicId) {
        let place = (topic, 0);
        let current = || {
            let witness = self.witness.borrow();
            Some((
                witness.leader_of(place)?,
                witness.partition(place).leader_epoch.get(),
            ))
        };
        let mut audited = 0;
        while !self.world.is_ending() {
            pause(100).await;
            let Some((leader, epoch)) = current().filter(|(_, epoch)| *epoch > audited) else {
                continue;
            };
            let earlier = (epoch - ASKED).max(0)..epoch;
            let ends = ask(leader, name, earlier.clone()).await;
            // A former leader may have records that its successor has replaced.
            if let Some(ends) = ends.filter(|_| current() == Some((leader, epoch))) {
                for (asked, end) in earlier.zip(ends) {
                    self.check_end(place, asked, end);
                }
                audited = epoch;
            }
        }
    }

    fn check_end(&self, place: Place, epoch: i32, end: i64) {
        assert!(
            end >= 0,
            "the leader of {place:?} does not know where epoch {epoch} has ended"
        );
        let history = self.world.history.borrow();
        let [before, after] = [end - 1, end].map(|offset| history.epoch_at(place, offset));
        assert!(
            before.is_none_or(|it| it <= epoch) && after.is_none_or(|it| it > epoch),
            "epoch {epoch} of {place:?} ends at offset {end}, between records of epochs {before:?} and {after:?}"
        );
    }
}

/// The end offsets of these epochs, from the leader of the next one. `None` if that broker does not lead yet.
async fn ask(leader: u32, topic: &str, epochs: Range<i32>) -> Option<Vec<i64>> {
    let current_leader_epoch = epochs.end;
    let partitions = epochs.map(|leader_epoch| OffsetForLeaderPartition {
        partition: 0,
        current_leader_epoch,
        leader_epoch,
    });
    let request = OffsetForLeaderEpochRequest {
        topics: vec![OffsetForLeaderTopic {
            topic,
            partitions: partitions.collect(),
        }],
        ..OffsetForLeaderEpochRequest::default()
    };
    let mut client = Client::connect_to(port_of(leader)).await?;
    let answer = client.call(OFFSET_FOR_LEADER_EPOCH, &request).await.ok()?;
    let response: OffsetForLeaderEpochResponse<'_> = answer.read();
    let ends = response.topics[0].partitions.iter();
    ends.map(|it| has_succeeded(it.error_code).then_some(it.end_offset))
        .collect()
}
