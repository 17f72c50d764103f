//! Reads and writes `__remote_log_metadata`, on this broker or on another one.
//!
//! Nobody follows the topic. Before a shard decides anything about a partition, it reads that partition's part up to the end.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::Mutex;

use super::state::{Step, Tiering, Trouble};
use crate::base::{NodeId, Offset, PartitionIndex, TopicPartition};
use crate::io::blocking;
use crate::io::timer::sleep;
use crate::limits::{
    REMOTE_LEDGER_ATTEMPTS, REMOTE_LEDGER_PAUSE_MS, REMOTE_PAGE_BYTES, REMOTE_WRITE_MS_MAX,
};
use crate::metadata::Topic;
use crate::metadata::topic_name::REMOTE_LOG_METADATA;
use crate::node::calls::shard::{EARLIEST_TIMESTAMP, FetchJob, LATEST_TIMESTAMP, OffsetQuery};
use crate::partition::Isolation;
use crate::protocol::ErrorCode;
use crate::protocol::messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use crate::protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic,
};
use crate::protocol::records::BatchBuilder;
use crate::shard::hub::creation::Creator;
use crate::shard::hub::produce::{Naming, Produce, error_of};
use crate::shard::partitions::pieces::in_memory;
use crate::tier::catalog::Ledger;
use crate::tier::event::{Page, State, encode, ledger_partition};
use crate::tier::segment::RemoteSegment;

/// Every Kafka that has tiered storage knows these.
const FETCH_VERSION: i16 = 12;
const LIST_OFFSETS_VERSION: i16 = 6;

pub(super) fn failed(why: impl ToString) -> Trouble {
    Trouble::Ledger(why.to_string())
}

fn check(error: ErrorCode) -> Step {
    match error {
        ErrorCode::None => Ok(()),
        ErrorCode::TopicAuthorizationFailed => {
            Err(failed("allow the brokers' user to read and write it"))
        }
        _ => Err(failed(error)),
    }
}

impl Tiering {
    fn topic(&self) -> Step<Arc<Topic>> {
        let topic = self.hub.image().topic(REMOTE_LOG_METADATA).cloned();
        topic.ok_or_else(|| {
            failed(
                "it cannot be created. It needs as many brokers as rlmm.config.remote.log.metadata.topic.replication.factor. \
                 With access control, the brokers' user needs Create on it",
            )
        })
    }

    pub(super) fn has_index(&self) -> bool {
        self.hub.image().topic(REMOTE_LOG_METADATA).is_some()
    }

    /// Brings the catalog up to date for a partition.
    pub(super) async fn catch_up(&self, partition: TopicPartition) -> Step {
        if !self.has_index() {
            let create = async || {
                if !self.has_index() {
                    let creator = Creator::broker(&self.hub, "remote");
                    creator.ensure(&self.hub, REMOTE_LOG_METADATA).await;
                }
                self.topic().map(drop)
            };
            // No partition has this index, so all who need the topic share one attempt.
            self.shared(PartitionIndex(-1), create).await?;
        }
        self.catch_up_with(self.ledger_of(partition)?).await
    }

    /// The partition of the topic for new records about a partition.
    pub(super) fn ledger_of(&self, partition: TopicPartition) -> Step<PartitionIndex> {
        Ok(ledger_partition(partition, self.topic()?.partitions.len()))
    }

    /// The same for all partitions, if the topic exists.
    pub(super) async fn catch_up_with_all(&self) -> Step {
        let all = (0..).take(self.topic()?.partitions.len());
        let reads = all.map(|index| self.catch_up_with(PartitionIndex(index)));
        join_all(reads).await.into_iter().collect()
    }

    pub(super) async fn catch_up_with(&self, index: PartitionIndex) -> Step {
        self.shared(index, async || self.read_to_end(index).await)
            .await
    }

    /// Returns the result of a step that has begun after this call. All callers that wait meanwhile share the next one.
    async fn shared(&self, index: PartitionIndex, step: impl AsyncFn() -> Step) -> Step {
        let asked = self.hub.number();
        let new = || Rc::new(Mutex::new((0, Ok(()))));
        let last = Rc::clone(self.reads.borrow_mut().entry(index).or_insert_with(new));
        let mut last = last.lock().await;
        if last.0 < asked {
            *last = (self.hub.number(), self.repeated(step).await);
        }
        last.1.clone()
    }

    async fn repeated(&self, step: impl AsyncFn() -> Step) -> Step {
        for _ in 1..REMOTE_LEDGER_ATTEMPTS {
            match step().await {
                Err(_) if !self.hub.draining.get() => {}
                done => return done,
            }
            sleep(Duration::from_millis(REMOTE_LEDGER_PAUSE_MS)).await;
        }
        step().await
    }

    async fn read_to_end(&self, partition: PartitionIndex) -> Step {
        let topic = self.topic()?;
        let ledger = Ledger {
            topic: topic.id,
            partition,
        };
        let before = self.remote.catalog().position(ledger);
        // The high watermark in the answer to a fetch may be old after an election. This request then fails.
        let end = self.offset(&topic, partition, LATEST_TIMESTAMP).await?;
        if end < before {
            self.remote.catalog().continue_at(ledger, Offset::ZERO);
        }
        let next = || self.remote.catalog().next_to_read(ledger, end);
        while let Some(from) = next() {
            let Some(records) = self.fetch(&topic, partition, from).await? else {
                let start = self.offset(&topic, partition, EARLIEST_TIMESTAMP).await?;
                if start <= from {
                    return Err(failed(ErrorCode::OffsetOutOfRange));
                }
                // The leader restates all segments before it removes their records, so this end is after both.
                let end = self.offset(&topic, partition, LATEST_TIMESTAMP).await?;
                self.remote.catalog().reload(ledger, start..end);
                continue;
            };
            let page = blocking::read(move || Ok(Page::decode(from, &records))).await;
            let page = page.map_err(failed)?.map_err(failed)?;
            if page.end == from {
                return Err(failed(format!(
                    "partition {partition} returns no records at offset {from}"
                )));
            }
            if let Some((offset, why)) = self.remote.catalog().apply(ledger, page) {
                tracing::error!(
                    target: "ringlog::remote", %partition, %offset, why,
                    "skipped a record of {REMOTE_LOG_METADATA} that cannot be read: if a broker wrote it, its segment is not served"
                );
            }
        }
        Ok(())
    }

    fn leader(topic: &Topic, partition: PartitionIndex) -> Step<NodeId> {
        let leader = topic.partition(partition).map(|it| it.leader);
        let leader = leader.filter(|it| it.get() >= 0);
        leader.ok_or_else(|| failed(format!("partition {partition} has no leader")))
    }

    async fn offset(
        &self,
        topic: &Topic,
        partition: PartitionIndex,
        timestamp: i64,
    ) -> Step<Offset> {
        let (image, leader) = (self.hub.image(), Tiering::leader(topic, partition)?);
        let (error, offset) = if let Ok(route) = image.route(topic, partition) {
            let query = OffsetQuery {
                partition: route.partition,
                timestamp,
                current_leader_epoch: -1,
                isolation: Isolation::ReadUncommitted,
            };
            let answer = self
                .hub
                .ask(self.hub.present_owner(route), vec![query])
                .await;
            let answer = answer.and_then(|mut it| it.pop());
            answer.map_or((ErrorCode::NotLeaderOrFollower, -1), |it| {
                (it.error, it.offset)
            })
        } else {
            self.ask_for_offset(leader, partition, timestamp).await?
        };
        check(error).map(|()| Offset(offset))
    }

    /// Sends ListOffsets for the topic to another broker.
    pub(super) async fn ask_for_offset(
        &self,
        node: NodeId,
        partition: PartitionIndex,
        timestamp: i64,
    ) -> Step<(ErrorCode, i64)> {
        let image = self.hub.image();
        let partitions = vec![ListOffsetsPartition {
            partition_index: partition.get(),
            timestamp,
            ..ListOffsetsPartition::default()
        }];
        let name = REMOTE_LOG_METADATA;
        let request = ListOffsetsRequest {
            replica_id: -1,
            topics: vec![ListOffsetsTopic { name, partitions }],
            ..ListOffsetsRequest::default()
        };
        let answer = self
            .links
            .call(&image, node, LIST_OFFSETS_VERSION, &request);
        let answer = answer.await.map_err(failed)?;
        let response: ListOffsetsResponse<'_> = answer.read().map_err(failed)?;
        let found = response.topics.iter().flat_map(|it| &it.partitions).next();
        Ok((
            error_of(found.map(|it| it.error_code)),
            found.map_or(-1, |it| it.offset),
        ))
    }

    /// `None` if the partition does not have the offset.
    async fn fetch(
        &self,
        topic: &Topic,
        partition: PartitionIndex,
        from: Offset,
    ) -> Step<Option<Vec<u8>>> {
        let (error, records) = match self.hub.image().route(topic, partition) {
            Ok(route) => {
                let job = FetchJob::of_one(route.partition, from, REMOTE_PAGE_BYTES, false);
                let result = self.hub.ask(self.hub.present_owner(route), job).await;
                let part = result.and_then(|mut it| it.parts.pop());
                let part = part.ok_or_else(|| failed(ErrorCode::NotLeaderOrFollower))?;
                (part.error, in_memory(part.pieces).await.map_err(failed)?)
            }
            Err(_) => self.fetch_from_peer(topic, partition, from).await?,
        };
        match error {
            ErrorCode::OffsetOutOfRange => Ok(None),
            error => check(error).map(|()| Some(records)),
        }
    }

    async fn fetch_from_peer(
        &self,
        topic: &Topic,
        partition: PartitionIndex,
        from: Offset,
    ) -> Step<(ErrorCode, Vec<u8>)> {
        let partitions = vec![FetchPartition {
            partition: partition.get(),
            fetch_offset: from.get(),
            partition_max_bytes: REMOTE_PAGE_BYTES as i32,
            ..FetchPartition::default()
        }];
        let request = FetchRequest {
            topics: vec![FetchTopic {
                topic: REMOTE_LOG_METADATA,
                partitions,
                ..FetchTopic::default()
            }],
            ..FetchRequest::default()
        };
        let (image, leader) = (self.hub.image(), Tiering::leader(topic, partition)?);
        let answer = self.links.call(&image, leader, FETCH_VERSION, &request);
        let answer = answer.await.map_err(failed)?;
        let response: FetchResponse<'_> = answer.read().map_err(failed)?;
        let data = response
            .responses
            .iter()
            .flat_map(|it| &it.partitions)
            .next();
        let records = data
            .and_then(|it| it.records)
            .map(|it| it.inline().to_vec());
        Ok((
            error_of(data.map(|it| it.error_code)),
            records.unwrap_or_default(),
        ))
    }

    /// Records the next state of some segments of one partition, and reads that back. After an error, it may still be recorded.
    pub(super) async fn record(&self, segments: &[Arc<RemoteSegment>], state: State) -> Step {
        match segments.first() {
            Some(first) => {
                self.record_in(self.ledger_of(first.partition)?, segments, state)
                    .await
            }
            None => Ok(()),
        }
    }

    /// The same in this partition of the topic. That may grow during a copy, whose records must still be read in their order.
    pub(super) async fn record_in(
        &self,
        partition: PartitionIndex,
        segments: &[Arc<RemoteSegment>],
        state: State,
    ) -> Step {
        let (me, now) = (self.hub.config().node_id, self.hub.now().wall);
        let mut batch = BatchBuilder::new();
        for segment in segments {
            let value = encode(segment, state, (me, now)).map_err(failed)?;
            batch.push(now, None, Some(&value), &[]);
        }
        let batch = batch.build().map_err(failed)?;
        // Kafka and Ringlog both ignore a record that comes twice.
        let write = async || {
            let topic = self.topic()?;
            let produce = Produce {
                topic: &topic,
                partition,
                batch: batch.clone(),
                timeout_ms: REMOTE_WRITE_MS_MAX,
                naming: Naming::ByName,
                links: &self.links,
            };
            check(produce.send(&self.hub).await.map_err(failed)?.error)
        };
        self.repeated(write).await?;
        self.catch_up_with(partition).await
    }
}
