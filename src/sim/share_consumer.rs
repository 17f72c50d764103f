//! The only consumer of a share group on a single node. It must keep its locks while partitions move between shards, and must never
//! get a record again that it has accepted.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::rc::Rc;

use crate::base::TopicId;
use crate::io::{clock, random};
use crate::protocol::ErrorCode;
use crate::protocol::messages::share_fetch::{
    AcknowledgementBatch, FetchPartition, FetchTopic, PartitionData, ShareFetchRequest,
    ShareFetchResponse,
};
use crate::protocol::messages::share_group_heartbeat::{
    ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
};
use crate::sim::client::{Client, Lost, pause};
use crate::sim::world::{SECOND_US, World};

const GROUP: &str = "queue";
const ACCEPT: i8 = 1;
/// No lock expires within this time.
const LOCK_US_MIN: u64 = 25 * SECOND_US;
/// The errors of an acknowledgement whose locks the broker has lost.
const LOST_LOCKS: [ErrorCode; 2] = [
    ErrorCode::InvalidRecordState,
    ErrorCode::UnknownTopicOrPartition,
];

pub(super) struct ShareConsumer {
    world: Rc<World>,
    topic: TopicId,
    partitions: Vec<Deliveries>,
}

#[derive(Default)]
struct Deliveries {
    /// The offsets of the last response. The next request accepts them.
    acquired: Vec<RangeInclusive<i64>>,
    accepted: BTreeSet<i64>,
}

impl ShareConsumer {
    pub(super) fn new(world: Rc<World>, topic: TopicId, partitions: usize) -> ShareConsumer {
        ShareConsumer {
            world,
            topic,
            partitions: (0..partitions).map(|_| Deliveries::default()).collect(),
        }
    }

    /// Consumes until the world ends.
    pub(super) async fn run(mut self, topic_name: &str) {
        while !matches!(join(topic_name).await, Ok(true)) {
            pause(2000).await;
        }
        while !self.world.is_ending() {
            let _lost = self.run_session().await;
            pause(1000).await;
        }
    }

    async fn run_session(&mut self) -> Result<(), Lost> {
        let mut client = Client::connect().await;
        self.partitions
            .iter_mut()
            .for_each(|it| it.acquired.clear());
        let (mut epoch, mut acquired_us) = (0, 0);
        while !self.world.is_ending() {
            let (sent_us, has_disk_errors) = (clock::mono_us(), self.world.has_disk_errors.get());
            let answer = client.call(1, &self.request(epoch)).await?;
            let response: ShareFetchResponse<'_> = answer.read();
            assert_eq!(response.error_code, 0, "the share session goes on");
            let must_have_locks = clock::mono_us() < acquired_us + LOCK_US_MIN && !has_disk_errors;
            for data in response.responses.iter().flat_map(|it| &it.partitions) {
                self.partitions[data.partition_index as usize].take_in(data, must_have_locks);
            }
            (epoch, acquired_us) = (epoch + 1, sent_us);
            pause(self.world.think_ms().min(500)).await;
        }
        Ok(())
    }

    fn request(&self, epoch: i32) -> ShareFetchRequest<'static> {
        let accept = |offsets: &RangeInclusive<i64>| AcknowledgementBatch {
            first_offset: *offsets.start(),
            last_offset: *offsets.end(),
            acknowledge_types: vec![ACCEPT],
        };
        let partitions = (0..)
            .zip(&self.partitions)
            .map(|(index, it)| FetchPartition {
                partition_index: index,
                acknowledgement_batches: it.acquired.iter().map(accept).collect(),
            });
        ShareFetchRequest {
            group_id: Some(GROUP),
            member_id: Some("only"),
            share_session_epoch: epoch,
            max_wait_ms: random::below(2000) as i32,
            min_bytes: 1,
            max_bytes: 1 << 20,
            max_records: random::between(1, 20) as i32,
            batch_size: 10,
            topics: vec![FetchTopic {
                topic_id: self.topic,
                partitions: partitions.collect(),
            }],
            ..ShareFetchRequest::default()
        }
    }
}

impl Deliveries {
    fn take_in(&mut self, data: &PartitionData<'_>, must_have_locks: bool) {
        let (index, acknowledged) = (data.partition_index, std::mem::take(&mut self.acquired));
        let error = ErrorCode::from_code(data.acknowledge_error_code).expect("a known error");
        assert!(
            !(must_have_locks && LOST_LOCKS.contains(&error)),
            "the share consumer has lost its locks on {acknowledged:?} of partition {index}: {error}"
        );
        if error.is_none() {
            self.accepted.extend(acknowledged.into_iter().flatten());
        }
        for it in &data.acquired_records {
            let offsets = it.first_offset..=it.last_offset;
            if let Some(offset) = self.accepted.range(offsets.clone()).next() {
                panic!("the accepted offset {offset} of partition {index} is delivered again");
            }
            self.acquired.push(offsets);
        }
    }
}

/// True once the group has its share-partitions. A leader serves them without further heartbeats.
async fn join(topic_name: &str) -> Result<bool, Lost> {
    let request = ShareGroupHeartbeatRequest {
        group_id: GROUP,
        member_id: "only",
        subscribed_topic_names: Some(vec![topic_name]),
        ..ShareGroupHeartbeatRequest::default()
    };
    let answer = Client::connect().await.call(1, &request).await?;
    let response: ShareGroupHeartbeatResponse<'_> = answer.read();
    Ok((response.assignment).is_some_and(|it| !it.topic_partitions.is_empty()))
}
