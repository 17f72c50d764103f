//! Creates, grows and deletes topics.

use crate::leaders::{self, Topic};
use crate::protocol::messages::create_partitions::CreatePartitionsTopic;
use crate::protocol::messages::create_topics::{CreatableTopic, CreatableTopicConfig};
use crate::protocol::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsTopic};
use crate::protocol::messages::delete_topics::DeleteTopicState;
use crate::protocol::messages::metadata::MetadataRequestTopic;
use crate::protocol::messages::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreateTopicsRequest, CreateTopicsResponse,
    DeleteRecordsRequest, DeleteRecordsResponse, DeleteTopicsRequest, DeleteTopicsResponse,
    MetadataRequest, MetadataResponse,
};
use crate::protocol::{ApiKey, ErrorCode};
use crate::{Client, ClientError, Cluster, check_with, values};

/// Creates a topic. The settings have the form `name=value`, as on the command line.
pub fn create(
    cluster: &mut Cluster,
    name: &str,
    partitions: i32,
    replicas: i16,
    settings: &[String],
) -> Result<(), ClientError> {
    let settings: Result<Vec<_>, _> = settings.iter().map(|text| values::setting(text)).collect();
    submit_creation(cluster, name, (partitions, replicas), &settings?, false)
}

/// Creates a topic with settings as Kafka names them, or only lets the controller check that.
pub fn submit_creation(
    cluster: &mut Cluster,
    name: &str,
    (partitions, replicas): (i32, i16),
    settings: &[(String, String)],
    validate_only: bool,
) -> Result<(), ClientError> {
    let settings = Vec::from_iter(settings.iter().map(|it| (it.0.as_str(), it.1.as_str())));
    let topic = new_topic(name, partitions, replicas, &settings);
    let timeout_ms = cluster.timeout_ms();
    let is_new = !validate_only && is_free(cluster, name)?;
    cluster.change(is_new.then_some(ErrorCode::TopicAlreadyExists), |client| {
        client.create_topic(topic.clone(), timeout_ms, validate_only)
    })
}

/// True if a broker reports that it has no topic with this name. A dry run at the controller would use up the quota for partition
/// mutations that the creation needs.
fn is_free(cluster: &mut Cluster, name: &str) -> Result<bool, ClientError> {
    cluster.retry(|it| match leaders::describe(it.any()?, Some(&[name])) {
        Err(ClientError::Unknown { .. }) => Ok(true),
        // The controller's answer to the creation has the reason for an error of this topic.
        Err(error) if error.code().is_none() => Err(error),
        _ => Ok(false),
    })
}

/// The number of partitions of a topic, if a broker shows it. Otherwise, the controller's answer to the change has the reason.
fn partition_count(cluster: &mut Cluster, name: &str) -> Result<Option<usize>, ClientError> {
    match cluster.topic(name) {
        Err(error) if error.is_transient() => Err(error),
        topic => Ok(topic.ok().map(|it| it.partitions.len())),
    }
}

/// Asks for a topic as a producer does, so that the brokers create it with their defaults if `auto.create.topics.enable` allows that.
/// Returns false if the ACLs forbid it.
pub fn ask_for_creation(cluster: &mut Cluster, name: &str) -> Result<bool, ClientError> {
    let answer = cluster.ask(&MetadataRequest {
        topics: Some(vec![MetadataRequestTopic {
            name: Some(name),
            ..MetadataRequestTopic::default()
        }]),
        allow_auto_topic_creation: true,
        ..MetadataRequest::default()
    })?;
    let response: MetadataResponse<'_> = answer.read()?;
    let denied = ErrorCode::TopicAuthorizationFailed.code();
    Ok(response.topics.iter().all(|it| it.error_code != denied))
}

/// A topic for [`Client::create_topic`], whose replicas the controller places.
pub fn new_topic<'a>(
    name: &'a str,
    partitions: i32,
    replicas: i16,
    settings: &[(&'a str, &'a str)],
) -> CreatableTopic<'a> {
    let config = |&(name, value)| CreatableTopicConfig {
        name,
        value: Some(value),
    };
    CreatableTopic {
        name,
        num_partitions: partitions,
        replication_factor: replicas,
        assignments: Vec::new(),
        configs: settings.iter().map(config).collect(),
    }
}

pub fn grow(cluster: &mut Cluster, name: &str, partitions: i32) -> Result<(), ClientError> {
    let request = CreatePartitionsRequest {
        topics: vec![CreatePartitionsTopic {
            name,
            count: partitions,
            assignments: None,
        }],
        timeout_ms: cluster.timeout_ms(),
        validate_only: false,
    };
    let wanted = usize::try_from(partitions).unwrap_or(0);
    let has_fewer = partition_count(cluster, name)?.is_some_and(|it| it < wanted);
    cluster.change(
        has_fewer.then_some(ErrorCode::InvalidPartitions),
        |client| {
            let answer = client.send(&request)?;
            let what = || format!("adding partitions to {name}");
            let mut topics = answer
                .read::<CreatePartitionsResponse<'_>>()?
                .results
                .into_iter();
            topics.try_for_each(|it| check_with(it.error_code, it.error_message, what))
        },
    )
}

pub fn remove(cluster: &mut Cluster, name: &str) -> Result<(), ClientError> {
    let timeout_ms = cluster.timeout_ms();
    let exists = partition_count(cluster, name)?.is_some();
    cluster.change(
        exists.then_some(ErrorCode::UnknownTopicOrPartition),
        |client| client.delete_topics(&[name], timeout_ms),
    )
}

/// Deletes a topic that the caller has described. If the brokers support topic ids, a newer topic with the same name is kept.
#[doc(hidden)]
pub fn remove_described(cluster: &mut Cluster, topic: &Topic) -> Result<(), ClientError> {
    let timeout_ms = cluster.timeout_ms();
    cluster.change(ErrorCode::UnknownTopicOrPartition, |client| {
        client.delete_described(topic, timeout_ms)
    })
}

/// Deletes the records of a partition before an offset.
pub fn delete_before(
    cluster: &mut Cluster,
    topic: &Topic,
    partition_index: i32,
    offset: i64,
) -> Result<(), ClientError> {
    let name = &topic.name;
    let request = DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic {
            name,
            partitions: vec![DeleteRecordsPartition {
                partition_index,
                offset,
            }],
        }],
        timeout_ms: cluster.timeout_ms(),
    };
    cluster.at_leader(topic, partition_index, |leader| {
        let answer = leader.send(&request)?;
        let response: DeleteRecordsResponse<'_> = answer.read()?;
        let what = || format!("deleting records of {name}-{partition_index}");
        let mut parts = response.topics.iter().flat_map(|topic| &topic.partitions);
        parts.try_for_each(|it| check_with(it.error_code, None, what))
    })
}

impl Cluster {
    /// Waits until a new or grown topic has this number of partitions on each broker. They learn of a change after its answer,
    /// and the next command may ask any of them.
    pub fn await_partitions(&mut self, name: &str, count: i32) -> Result<(), ClientError> {
        // Less than one is the broker's default.
        let count = usize::try_from(count).unwrap_or(1);
        let check = |client: &mut Client| match leaders::describe(client, Some(&[name])) {
            Ok(known) if known.topics.iter().any(|it| it.partitions.len() >= count) => Ok(()),
            Ok(_) | Err(ClientError::Unknown { .. }) => Err(ClientError::not_yet(
                format!("showing the topic {name}"),
                format!(
                    "the change is made, but {} does not know of it",
                    client.address()
                ),
            )),
            Err(error) => Err(error),
        };
        self.retry(|cluster| check(cluster.any()?))?;
        match self.is_one_host() {
            true => Ok(()),
            false => self.retry(|cluster| cluster.at_each_node(|_, client| check(client))),
        }
    }
}

#[doc(hidden)]
impl Client {
    pub fn create_topic(
        &mut self,
        topic: CreatableTopic<'_>,
        timeout_ms: i32,
        validate_only: bool,
    ) -> Result<(), ClientError> {
        let name = topic.name;
        let request = CreateTopicsRequest {
            topics: vec![topic],
            timeout_ms,
            validate_only,
        };
        let answer = self.send(&request)?;
        let response: CreateTopicsResponse<'_> = answer.read()?;
        let what = || format!("creating the topic {name}");
        let mut results = response.topics.iter();
        results.try_for_each(|it| check_with(it.error_code, it.error_message, what))
    }

    /// Deletes by id if possible (KIP-516). The error codes are the same as for a deletion by name.
    fn delete_described(&mut self, topic: &Topic, timeout_ms: i32) -> Result<(), ClientError> {
        if topic.id.is_zero() || self.newest_version(ApiKey::DeleteTopics)? < 6 {
            return self.delete_topics(&[&topic.name], timeout_ms);
        }
        let request = DeleteTopicsRequest {
            topics: vec![DeleteTopicState {
                name: None,
                topic_id: topic.id,
            }],
            timeout_ms,
            ..DeleteTopicsRequest::default()
        };
        let answer = self.send(&request)?;
        let response: DeleteTopicsResponse<'_> = answer.read()?;
        let what = || format!("deleting the topic {}", topic.name);
        response.responses.iter().try_for_each(|it| {
            if it.error_code == ErrorCode::UnknownTopicId.code() {
                let why =
                    "the topic was already deleted, and a newer topic with the same name is kept";
                return check_with(ErrorCode::UnknownTopicOrPartition.code(), Some(why), what);
            }
            check_with(it.error_code, it.error_message, what)
        })
    }

    pub fn delete_topics(&mut self, names: &[&str], timeout_ms: i32) -> Result<(), ClientError> {
        let mut request = DeleteTopicsRequest {
            timeout_ms,
            ..DeleteTopicsRequest::default()
        };
        // Version 6 has the names in another field.
        if self.newest_version(ApiKey::DeleteTopics)? >= 6 {
            let state = |name| DeleteTopicState {
                name: Some(name),
                ..DeleteTopicState::default()
            };
            request.topics = names.iter().copied().map(state).collect();
        } else {
            request.topic_names = names.to_vec();
        }
        let answer = self.send(&request)?;
        let response: DeleteTopicsResponse<'_> = answer.read()?;
        response.responses.iter().try_for_each(|it| {
            let what = || format!("deleting the topic {}", it.name.unwrap_or_default());
            check_with(it.error_code, it.error_message, what)
        })
    }
}

#[cfg(test)]
mod tests;
