//! Lets the broker itself write to any partition: on this shard, on another one, or on another broker, Kafka or Ringlog.

use std::io;
use std::rc::Rc;

use crate::base::{PartitionIndex, TopicId};
use crate::metadata::Topic;
use crate::node::calls::shard::{ProduceItem, ProduceJob};
use crate::protocol::messages::produce::{
    PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData,
};
use crate::protocol::{ErrorCode, Records};
use crate::shard::calls::links::Links;
use crate::shard::hub::Hub;

/// How a request to another broker names the topic.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Naming {
    /// Every Kafka since 2.8 understands that.
    ByName,
    /// A batch then never reaches a later topic with the same name. It needs Kafka 4.1.
    ById,
}

/// A batch for a partition, which is appended with `acks=all`.
pub(crate) struct Produce<'a> {
    pub topic: &'a Topic,
    pub partition: PartitionIndex,
    pub batch: Vec<u8>,
    pub timeout_ms: u64,
    pub naming: Naming,
    /// The connections to use if another broker leads.
    pub links: &'a Links,
}

pub(crate) struct Produced {
    pub error: ErrorCode,
    /// The time in the response, or -1.
    pub log_append_time_ms: i64,
}

impl Produce<'_> {
    /// Makes one attempt. After an error of the connection, the batch may have been appended.
    pub(crate) async fn send(self, hub: &Rc<Hub>) -> io::Result<Produced> {
        let Ok(route) = hub.image().route(self.topic, self.partition) else {
            return self.send_to_peer(hub).await;
        };
        let job = ProduceJob {
            version: self.version(),
            acks: -1,
            timeout_ms: self.timeout_ms,
            internal_allowed: false,
            items: vec![ProduceItem {
                partition: route.partition,
                records: self.batch.into(),
                checked: None,
            }],
        };
        let results = hub
            .ask(hub.present_owner(route), job)
            .await
            .unwrap_or_default();
        // A shard that is stopping gives no result.
        Ok(Produced {
            error: (results.first()).map_or(ErrorCode::NotLeaderOrFollower, |it| it.error),
            log_append_time_ms: results.first().map_or(-1, |it| it.log_append_time_ms),
        })
    }

    async fn send_to_peer(&self, hub: &Hub) -> io::Result<Produced> {
        let leader = self.topic.partition(self.partition).map(|it| it.leader);
        let Some(leader) = leader.filter(|it| it.get() >= 0) else {
            return Err(io::Error::other(ErrorCode::LeaderNotAvailable.name()));
        };
        let (name, topic_id) = match self.naming {
            Naming::ByName => (&*self.topic.name, TopicId::ZERO),
            Naming::ById => ("", self.topic.id),
        };
        let request = ProduceRequest {
            transactional_id: None,
            acks: -1,
            timeout_ms: i32::try_from(self.timeout_ms).unwrap_or(i32::MAX),
            topic_data: vec![TopicProduceData {
                name,
                topic_id,
                partition_data: vec![PartitionProduceData {
                    index: self.partition.get(),
                    records: Some(Records::Inline(&self.batch)),
                }],
            }],
        };
        let (links, image) = (self.links, hub.image());
        let answer = links.call(&image, leader, self.version(), &request).await?;
        let response: ProduceResponse<'_> = answer.read()?;
        let topics = response.responses.iter();
        let result = topics.flat_map(|it| &it.partition_responses).next();
        Ok(Produced {
            error: error_of(result.map(|it| it.error_code)),
            log_append_time_ms: result.map_or(-1, |it| it.log_append_time_ms),
        })
    }

    fn version(&self) -> i16 {
        match self.naming {
            Naming::ByName => 9,
            Naming::ById => 13,
        }
    }
}

/// The error of another broker's response, which may lack the part that was asked for.
pub(crate) fn error_of(code: Option<i16>) -> ErrorCode {
    code.and_then(ErrorCode::from_code)
        .unwrap_or(ErrorCode::UnknownServerError)
}
