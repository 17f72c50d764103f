//! Requests to the share coordinators of other brokers.

use std::collections::HashMap;
use std::io;

use crate::base::{LeaderEpoch, NodeId, Offset, PartitionIndex, TopicPartition};
use crate::kraft::share_state_version;
use crate::protocol::ErrorCode;
use crate::protocol::messages::{
    delete_share_group_state as delete, initialize_share_group_state as initialize,
    read_share_group_state as read, read_share_group_state_summary as summary,
    write_share_group_state as write,
};
use crate::shard::hub::Hub;
use crate::share_state::{Operation, Outcome, ShareState, StateError};

type Answered = HashMap<TopicPartition, Outcome>;

/// The outcomes in a response. The five responses have the same shape, but no common type.
macro_rules! answered {
    ($answer:expr, $response:ty, $state:expr) => {{
        let response: $response = $answer.read()?;
        let mut answered = Answered::new();
        for topic in &response.results {
            for it in &topic.partitions {
                let partition = TopicPartition {
                    topic: topic.topic_id,
                    partition: PartitionIndex(it.partition),
                };
                let checked = check(it.error_code, it.error_message);
                answered.insert(partition, checked.map(|()| it).map($state));
            }
        }
        Ok(answered)
    }};
}

/// The five requests. Only the one for the kind of the operations has topics.
#[derive(Default)]
struct Topics {
    initialize: Vec<initialize::InitializeStateData>,
    read: Vec<read::ReadStateData>,
    write: Vec<write::WriteStateData>,
    delete: Vec<delete::DeleteStateData>,
    summary: Vec<summary::ReadStateSummaryData>,
}

/// Sends operations of one kind to another broker, in one request.
pub(super) async fn ask_peer(
    hub: &Hub,
    node: NodeId,
    group_id: &str,
    operations: &[&(TopicPartition, Operation)],
) -> io::Result<Answered> {
    let mut all = Topics::default();
    for (partition, operation) in operations {
        all.push(*partition, operation);
    }
    let (links, image) = (&hub.links, hub.image());
    let version = share_state_version(image.metadata_version());
    match operations.first().map(|(_, operation)| operation) {
        None => Ok(Answered::new()),
        Some(Operation::Initialize { .. }) => {
            let topics = all.initialize;
            let request = initialize::InitializeShareGroupStateRequest { group_id, topics };
            let answer = links.call(&image, node, 0, &request).await?;
            answered!(
                answer,
                initialize::InitializeShareGroupStateResponse<'_>,
                nothing
            )
        }
        Some(Operation::Read(_)) => {
            let topics = all.read;
            let request = read::ReadShareGroupStateRequest { group_id, topics };
            let answer = links.call(&image, node, 0, &request).await?;
            answered!(answer, read::ReadShareGroupStateResponse<'_>, state_of)
        }
        Some(Operation::Write(_)) => {
            let topics = all.write;
            let request = write::WriteShareGroupStateRequest { group_id, topics };
            let answer = links.call(&image, node, version, &request).await?;
            answered!(answer, write::WriteShareGroupStateResponse<'_>, nothing)
        }
        Some(Operation::Delete) => {
            let topics = all.delete;
            let request = delete::DeleteShareGroupStateRequest { group_id, topics };
            let answer = links.call(&image, node, 0, &request).await?;
            answered!(answer, delete::DeleteShareGroupStateResponse<'_>, nothing)
        }
        Some(Operation::Summary) => {
            let topics = all.summary;
            let request = summary::ReadShareGroupStateSummaryRequest { group_id, topics };
            let answer = links.call(&image, node, version, &request).await?;
            answered!(
                answer,
                summary::ReadShareGroupStateSummaryResponse<'_>,
                summary_of
            )
        }
    }
}

impl Topics {
    /// Adds an operation. A request may name a topic several times.
    fn push(&mut self, partition: TopicPartition, operation: &Operation) {
        let (topic_id, partition) = (partition.topic, partition.partition.get());
        match operation {
            Operation::Initialize {
                state_epoch,
                start_offset,
            } => self.initialize.push(initialize::InitializeStateData {
                topic_id,
                partitions: vec![initialize::PartitionData {
                    partition,
                    state_epoch: *state_epoch,
                    start_offset: start_offset.get(),
                }],
            }),
            Operation::Read(leader_epoch) => self.read.push(read::ReadStateData {
                topic_id,
                partitions: vec![read::PartitionData {
                    partition,
                    leader_epoch: leader_epoch.get(),
                }],
            }),
            Operation::Write(change) => self.write.push(write::WriteStateData {
                topic_id,
                partitions: vec![write::PartitionData {
                    partition,
                    state_epoch: change.state_epoch,
                    leader_epoch: change.leader_epoch.get(),
                    start_offset: change.start_offset.get(),
                    delivery_complete_count: change.delivery_complete_count,
                    state_batches: change.batches.iter().map(Into::into).collect(),
                }],
            }),
            Operation::Delete => self.delete.push(delete::DeleteStateData {
                topic_id,
                partitions: vec![delete::PartitionData { partition }],
            }),
            Operation::Summary => self.summary.push(summary::ReadStateSummaryData {
                topic_id,
                partitions: vec![summary::PartitionData {
                    partition,
                    leader_epoch: 0,
                }],
            }),
        }
    }
}

fn check(error_code: i16, message: Option<&str>) -> Result<(), StateError> {
    match ErrorCode::from_code(error_code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(()),
        code => Err(StateError {
            code,
            message: message.unwrap_or(code.name()).to_owned().into(),
        }),
    }
}

fn nothing<T>(_: T) -> ShareState {
    ShareState::NONE
}

fn state_of(it: &read::PartitionResult<'_>) -> ShareState {
    ShareState {
        state_epoch: it.state_epoch,
        start_offset: Offset(it.start_offset),
        batches: it.state_batches.iter().map(Into::into).collect(),
        ..ShareState::NONE
    }
}

fn summary_of(it: &summary::PartitionResult<'_>) -> ShareState {
    ShareState {
        state_epoch: it.state_epoch,
        leader_epoch: LeaderEpoch(it.leader_epoch),
        start_offset: Offset(it.start_offset),
        delivery_complete_count: it.delivery_complete_count,
        batches: Vec::new(),
    }
}
