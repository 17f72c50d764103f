//! Requests to the leader of a dead-letter partition: on this shard, on another one, or on another broker, Kafka or Ringlog.

use std::io;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::{LeaderEpoch, NodeId, Offset, PartitionIndex, ProducerId, TopicPartition};
use crate::io::blocking;
use crate::limits::{DEAD_LETTER_READ_BYTES_MAX, DEAD_LETTER_WRITE_MS_MAX};
use crate::metadata::{Route, Topic};
use crate::node::calls::shard::{FetchItem, FetchJob, OffsetQuery, ProducersQuery};
use crate::partition::Isolation;
use crate::protocol::messages::describe_producers::{
    DescribeProducersRequest, DescribeProducersResponse, ProducerState, TopicRequest,
};
use crate::protocol::messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use crate::protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic,
};
use crate::protocol::{ErrorCode, Records};
use crate::shard::hub::Hub;
use crate::shard::hub::produce::{Naming, Produce, Produced, error_of};
use crate::shard::shares::pieces;

/// The versions of requests to other brokers. All brokers with dead-letter queues have them.
const LIST_OFFSETS_VERSION: i16 = 6;
const FETCH_VERSION: i16 = 13;

/// A dead-letter partition in one leader epoch. Lookups and reads fail in a later one, whose log may differ.
pub(crate) struct Destination {
    pub topic: Arc<Topic>,
    pub partition: PartitionIndex,
    leader: Leader,
    leader_epoch: LeaderEpoch,
}

#[derive(Clone, Copy)]
enum Leader {
    Here(Route),
    Peer(NodeId),
}

impl Destination {
    /// The partition of a topic for the letters of a partition with this index. Kafka chooses the same.
    pub(crate) fn of(hub: &Hub, topic: Arc<Topic>, origin: PartitionIndex) -> Option<Destination> {
        let partition = PartitionIndex(origin.get().checked_rem(topic.partitions.len() as i32)?);
        let info = topic.partition(partition)?;
        let leader = match info.leader == hub.image().settings().node_id {
            true => Leader::Here(Route {
                owner: info.shard,
                partition: TopicPartition {
                    topic: topic.id,
                    partition,
                },
            }),
            false => Leader::Peer(info.leader),
        };
        Some(Destination {
            leader,
            leader_epoch: info.leader_epoch,
            partition,
            topic,
        })
    }

    pub(crate) fn id(&self) -> TopicPartition {
        let (topic, partition) = (self.topic.id, self.partition);
        TopicPartition { topic, partition }
    }

    /// The most bytes of a batch. It must also fit in a segment.
    pub(crate) fn bytes_max(&self) -> usize {
        let config = &self.topic.config;
        let of_messages = usize::try_from(config.max_message_bytes).unwrap_or(0);
        of_messages.min(config.segment_bytes as usize)
    }

    pub(crate) async fn produce(&self, hub: &Rc<Hub>, batch: Vec<u8>) -> io::Result<Produced> {
        let produce = Produce {
            topic: &self.topic,
            partition: self.partition,
            batch,
            timeout_ms: DEAD_LETTER_WRITE_MS_MAX,
            naming: Naming::ById,
            links: &hub.links,
        };
        produce.send(hub).await
    }

    /// The state of a producer, if the partition remembers it.
    pub(crate) async fn producer(
        &self,
        hub: &Rc<Hub>,
        id: ProducerId,
    ) -> io::Result<Option<ProducerState>> {
        let all = match self.leader {
            Leader::Here(route) => {
                let owner = hub.present_owner(route);
                let answers = hub.ask(owner, vec![ProducersQuery(self.id())]).await;
                let answer = self.only(answers.unwrap_or_default())?;
                answer.map_err(|error| self.failed(error))?
            }
            Leader::Peer(node) => {
                let topics = vec![TopicRequest {
                    name: &self.topic.name,
                    partition_indexes: vec![self.partition.get()],
                }];
                let request = DescribeProducersRequest { topics };
                let answer = hub.links.call(&hub.image(), node, 0, &request).await?;
                let response: DescribeProducersResponse<'_> = answer.read()?;
                let found = self.only(response.topics.into_iter().flat_map(|it| it.partitions))?;
                self.check(found.error_code)?;
                found.active_producers
            }
        };
        Ok(all.into_iter().find(|it| it.producer_id == id.get()))
    }

    /// The answer of ListOffsets. It is -1 if no record is as young as the timestamp.
    pub(crate) async fn offset(
        &self,
        hub: &Rc<Hub>,
        timestamp: i64,
        isolation: Isolation,
    ) -> io::Result<Offset> {
        let (image, current_leader_epoch) = (hub.image(), self.leader_epoch.get());
        let (error, offset) = match self.leader {
            Leader::Here(route) => {
                let owner = hub.present_owner(route);
                let query = OffsetQuery {
                    partition: self.id(),
                    timestamp,
                    current_leader_epoch,
                    isolation,
                };
                let answer = self.only(hub.ask(owner, vec![query]).await.unwrap_or_default())?;
                (answer.error.code(), answer.offset)
            }
            Leader::Peer(node) => {
                let request = ListOffsetsRequest {
                    replica_id: match isolation {
                        Isolation::Everything => image.settings().node_id.get(),
                        Isolation::ReadUncommitted | Isolation::ReadCommitted => -1,
                    },
                    isolation_level: (isolation == Isolation::ReadCommitted).into(),
                    topics: vec![ListOffsetsTopic {
                        name: &self.topic.name,
                        partitions: vec![ListOffsetsPartition {
                            partition_index: self.partition.get(),
                            current_leader_epoch,
                            timestamp,
                        }],
                    }],
                    ..Default::default()
                };
                let (links, version) = (&hub.links, LIST_OFFSETS_VERSION);
                let answer = links.call(&image, node, version, &request).await?;
                let response: ListOffsetsResponse<'_> = answer.read()?;
                let found = self.only(response.topics.iter().flat_map(|it| &it.partitions))?;
                (found.error_code, found.offset)
            }
        };
        self.check(error).map(|()| Offset(offset))
    }

    /// Some batches, from the one with this offset on.
    pub(crate) async fn read(&self, hub: &Rc<Hub>, offset: Offset) -> io::Result<Vec<u8>> {
        let owner = match self.leader {
            Leader::Here(route) => hub.present_owner(route),
            Leader::Peer(node) => return self.read_at_peer(hub, node, offset).await,
        };
        let job = FetchJob {
            items: vec![FetchItem {
                partition: self.id(),
                offset,
                max_bytes: DEAD_LETTER_READ_BYTES_MAX,
                current_leader_epoch: self.leader_epoch.get(),
                last_fetched_epoch: -1,
                log_start: Offset(-1),
            }],
            max_bytes: DEAD_LETTER_READ_BYTES_MAX,
            min_bytes: 0,
            deadline: None,
            read_committed: false,
            is_impatient: false,
            follower: None,
            rack: None,
        };
        let result = hub.ask(owner, job).await;
        let part = self.only(result.into_iter().flat_map(|it| it.parts))?;
        self.check(part.error.code())?;
        let found = part.pieces;
        blocking::read(move || pieces::bytes(&found)).await
    }

    async fn read_at_peer(&self, hub: &Hub, node: NodeId, offset: Offset) -> io::Result<Vec<u8>> {
        let request = FetchRequest {
            topics: vec![FetchTopic {
                topic: "",
                topic_id: self.topic.id,
                partitions: vec![FetchPartition {
                    partition: self.partition.get(),
                    current_leader_epoch: self.leader_epoch.get(),
                    fetch_offset: offset.get(),
                    partition_max_bytes: DEAD_LETTER_READ_BYTES_MAX as i32,
                    ..Default::default()
                }],
            }],
            ..Default::default()
        };
        let (links, image) = (&hub.links, hub.image());
        let answer = links.call(&image, node, FETCH_VERSION, &request).await?;
        let response: FetchResponse<'_> = answer.read()?;
        self.check(response.error_code)?;
        let found = self.only(response.responses.iter().flat_map(|it| &it.partitions))?;
        self.check(found.error_code)?;
        Ok(match found.records {
            Some(Records::Inline(bytes)) => bytes.to_vec(),
            Some(Records::External { .. }) | None => Vec::new(),
        })
    }

    pub(crate) fn failed(&self, error: ErrorCode) -> io::Error {
        let (topic, partition, error) = (&self.topic.name, self.partition, error.name());
        io::Error::other(format!(
            "the search for earlier dead-letter records in {topic}-{partition} has failed with {error}"
        ))
    }

    fn check(&self, code: i16) -> io::Result<()> {
        match error_of(Some(code)) {
            ErrorCode::None => Ok(()),
            error => Err(self.failed(error)),
        }
    }

    /// The answer for the partition. A shard that is stopping gives none.
    fn only<T>(&self, answers: impl IntoIterator<Item = T>) -> io::Result<T> {
        let answer = answers.into_iter().next();
        answer.ok_or_else(|| self.failed(ErrorCode::NotLeaderOrFollower))
    }
}
