//! DescribeProducers (key 61), version 0.
//!
//! - Returns the idempotent producers that a partition remembers (KIP-664).
//! - The errors for topics have messages, those for partitions have none, as in Kafka.
//! - A duplicate partition is answered once. Otherwise, a short request could cause a response larger than the memory.

use std::collections::HashSet;
use std::rc::Rc;

use crate::access::{Access, Operation, ResourceType};
use crate::base::PartitionIndex;
use crate::metadata::{ClusterImage, topic_name};
use crate::node::calls::shard::ProducersQuery;
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_producers::{
    DescribeProducersRequest, DescribeProducersResponse, PartitionResponse, TopicResponse,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::hub::scatter::Scatter;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let mut asked: DescribeProducersRequest<'_> = request.decode()?;
    let topics = asked.topics.iter();
    request.check_named(topics.map(|it| (it.name, it.partition_indexes.len())))?;
    let mut seen = HashSet::new();
    for topic in &mut asked.topics {
        let name = topic.name;
        let indexes = &mut topic.partition_indexes;
        indexes.retain(|index| seen.insert((name, *index)));
    }
    let image = shard.image();
    let mut scatter = Scatter::default();
    for topic in &asked.topics {
        let access = request.access.topic(Operation::Read, topic.name);
        for index in &topic.partition_indexes {
            let route = || shard.partitions.route(topic.name, PartitionIndex(*index));
            let route = access.and_then(|()| route());
            scatter.push(route.map(|route| (route.owner, ProducersQuery(route.partition))));
        }
    }
    let mut answers = scatter.gather(&shard, Err).await.into_iter();
    let refusals: Vec<_> = asked
        .topics
        .iter()
        .map(|topic| refusal(&image, &request.access, topic.name))
        .collect();
    let mut topics = Vec::with_capacity(asked.topics.len());
    for (topic, refusal) in asked.topics.iter().zip(&refusals) {
        let answered = topic.partition_indexes.iter().zip(answers.by_ref());
        let partitions = answered.map(|(index, answer)| {
            let error = answer.as_ref().err().copied().unwrap_or(ErrorCode::None);
            let (error, message) = match refusal {
                Some((error, message)) => (*error, Some(message.as_str())),
                None => (error, None),
            };
            PartitionResponse {
                partition_index: *index,
                error_code: error.code(),
                error_message: message,
                active_producers: answer.unwrap_or_default(),
            }
        });
        topics.push(TopicResponse {
            name: topic.name,
            partitions: partitions.collect(),
        });
    }
    let response = DescribeProducersResponse {
        topics,
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

/// The error for all partitions of a topic that does not exist, or which the client may not read.
fn refusal(image: &ClusterImage, access: &Access, topic: &str) -> Option<(ErrorCode, String)> {
    if let Err(why) = topic_name::validate(topic) {
        return Some((ErrorCode::InvalidTopicException, why.to_string()));
    }
    if !access.shows(Operation::Read, ResourceType::Topic, topic) {
        let text = ResourceType::Topic.refusal_text();
        return Some((ErrorCode::TopicAuthorizationFailed, text.to_owned()));
    }
    let message = "This server does not host this topic-partition.";
    let is_unknown = image.topic(topic).is_none();
    is_unknown.then(|| (ErrorCode::UnknownTopicOrPartition, message.to_owned()))
}
