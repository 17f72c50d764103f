//! Finds the partitions of a fetch that the client may read.

use std::sync::Arc;

use crate::access::{Access, Operation};
use crate::base::PartitionIndex;
use crate::fetch_session::{TopicKey, Wanted};
use crate::metadata::{ClusterImage, Route};
use crate::protocol::ErrorCode;

/// The permissions of one fetch. A session can have thousands of partitions, mostly many of one topic.
pub(crate) struct Readable<'a> {
    access: &'a Access,
    /// The answer for all topics, if a broker asks.
    to_broker: Option<Result<(), ErrorCode>>,
    /// The answer for the last topic.
    last: Option<(Arc<str>, Result<(), ErrorCode>)>,
}

impl Readable<'_> {
    pub(crate) fn new(access: &Access, is_follower: bool) -> Readable<'_> {
        let to_broker = is_follower.then(|| {
            let action = access.cluster(Operation::ClusterAction);
            action.map_err(|_| ErrorCode::TopicAuthorizationFailed)
        });
        Readable {
            access,
            to_broker,
            last: None,
        }
    }

    /// Finds the owner of a partition. A session remembers the name of a topic whose id no longer exists, as in Kafka.
    pub(crate) fn locate(
        &mut self,
        image: &ClusterImage,
        wanted: &mut Wanted,
        may_follow: bool,
    ) -> Result<Route, ErrorCode> {
        let (key, partition) = &wanted.key;
        let topic = match key {
            TopicKey::Id(id) => match image.topic_by_id(*id) {
                Some(topic) => {
                    wanted.name.get_or_insert_with(|| topic.name.clone());
                    topic
                }
                None => {
                    self.to_broker.unwrap_or(Ok(()))?;
                    wanted.name.as_ref().map_or(Ok(()), |it| self.check(it))?;
                    return Err(of_no_topic(image, wanted.name.as_deref()));
                }
            },
            TopicKey::Name(name) => match image.topic(name) {
                Some(topic) => topic,
                None => {
                    self.check(name)?;
                    return Err(ErrorCode::UnknownTopicOrPartition);
                }
            },
        };
        self.check(&topic.name)?;
        let partition = PartitionIndex(*partition);
        Ok(match may_follow {
            true => image.read_route(topic, partition)?,
            false => image.route(topic, partition)?,
        })
    }

    /// # Errors
    /// Kafka's error for a topic that the client may not read.
    fn check(&mut self, topic: &Arc<str>) -> Result<(), ErrorCode> {
        if !self.access.is_controlled() {
            return Ok(());
        }
        if let Some(answer) = self.to_broker {
            return answer;
        }
        match &self.last {
            Some((name, answer)) if name == topic => *answer,
            _ => {
                let answer = self.access.topic(Operation::Read, topic);
                self.last = Some((topic.clone(), answer));
                answer
            }
        }
    }
}

/// The error for a topic id that does not exist. `name` is its former name, if the session knows it.
fn of_no_topic(image: &ClusterImage, name: Option<&str>) -> ErrorCode {
    match name {
        None => ErrorCode::UnknownTopicId,
        Some(name) if image.topic(name).is_some() => ErrorCode::InconsistentTopicId,
        Some(_) => ErrorCode::UnknownTopicOrPartition,
    }
}
