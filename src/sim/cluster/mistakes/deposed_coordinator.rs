//! A coordinator is cut off from all nodes, but not from its clients. It must not serve an offset that its successor has replaced.

use std::time::Duration;

use super::episode::Episode;
use super::records::{Topic, call};
use super::waits::retry;
use crate::io::alarm::sleep;
use crate::io::clock;
use crate::protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
    OffsetCommitResponse,
};
use crate::protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestTopic, OffsetFetchResponse,
};
use crate::sim::cluster::network::cut;
use crate::sim::cluster::operator::{any_broker, beginning_with, creation};
use crate::sim::cluster::{BROKERS, port_of};
use crate::sim::world::SECOND_US;

const GROUP: &str = "group";
const TOPIC: &str = "replicated";

/// An election fits into this time, even with long sessions.
const CUT_US: u64 = 40 * SECOND_US;

impl Episode {
    /// With `is_alone`, the followers have left the ISR before, and an eligible leader replica succeeds the coordinator.
    pub(super) async fn cut_off_coordinator(&self, is_alone: bool) {
        let settings = [("cleanup.policy", "compact")];
        let request = creation(
            "__consumer_offsets",
            beginning_with(any_broker()),
            &settings,
        );
        let offsets = self.create_unchecked(&request).await;
        let deposed = self.commit(&offsets, 1).await;
        let followers = Vec::from_iter((1..=BROKERS).filter(|it| is_alone && *it != deposed));
        for host in &followers {
            self.hosts.stop(*host).await;
        }
        sleep(Duration::from_secs(2)).await;
        let end_us = clock::mono_us() + CUT_US;
        let others = self.plan.mix.hosts().into_iter();
        (others.filter(|it| *it != deposed)).for_each(|it| cut(deposed, it, CUT_US));
        followers.iter().for_each(|it| self.hosts.start(*it));
        self.await_broker(deposed, false).await;
        self.commit(&offsets, 2).await;
        assert!(
            stable_offset(deposed).await != Some(1),
            "broker {deposed} serves an offset that its successor has replaced"
        );
        let left_us = end_us.saturating_sub(clock::mono_us());
        sleep(Duration::from_micros(left_us)).await;
    }

    /// Returns the broker that has stored the offset.
    async fn commit(&self, offsets: &Topic, committed_offset: i64) -> u32 {
        let request = OffsetCommitRequest {
            group_id: GROUP,
            generation_id_or_member_epoch: -1,
            topics: vec![OffsetCommitRequestTopic {
                name: TOPIC,
                partitions: vec![OffsetCommitRequestPartition {
                    committed_offset,
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        };
        retry("the commit of an offset", async || {
            let host = self.current_leader(offsets).await?;
            let answer = call(port_of(host), 8, &request).await?;
            let response: OffsetCommitResponse<'_> = answer.read();
            (response.topics[0].partitions[0].error_code == 0).then_some(host)
        })
        .await
    }
}

async fn stable_offset(host: u32) -> Option<i64> {
    let request = OffsetFetchRequest {
        group_id: GROUP,
        topics: Some(vec![OffsetFetchRequestTopic {
            name: TOPIC,
            partition_indexes: vec![0],
        }]),
        require_stable: true,
        ..Default::default()
    };
    let answer = call(port_of(host), 7, &request).await?;
    let response: OffsetFetchResponse<'_> = answer.read();
    let found = response.topics.first()?.partitions.first()?;
    (response.error_code == 0 && found.error_code == 0).then_some(found.committed_offset)
}
