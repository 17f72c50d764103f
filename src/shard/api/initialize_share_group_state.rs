//! InitializeShareGroupState (key 83), version 0.
//!
//! - A group coordinator creates share-partitions, or gives them a new start (KIP-932).
//! - An older state epoch is FENCED_STATE_EPOCH.

use std::rc::Rc;

use crate::access::Operation::ClusterAction;
use crate::base::Offset;
use crate::protocol::messages::initialize_share_group_state::{
    InitializeShareGroupStateRequest, InitializeShareGroupStateResponse, InitializeStateResult,
    PartitionData, PartitionResult,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::api::share_states::{Served, serve};
use crate::share_state::Operation;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: InitializeShareGroupStateRequest<'_> = request.decode()?;
    let topics = asked.topics.iter();
    let topics = topics.map(|it| (it.topic_id, it.partitions.iter().map(operation).collect()));
    let access = request.access.cluster(ClusterAction);
    let served = serve(&shard, &request, access, asked.group_id, topics.collect()).await?;
    let results = served
        .iter()
        .map(|(topic_id, partitions)| InitializeStateResult {
            topic_id: *topic_id,
            partitions: partitions.iter().map(result).collect(),
        });
    let results = results.collect();
    let response = InitializeShareGroupStateResponse { results };
    Ok(Response::encode(&request.header, &response))
}

fn operation(it: &PartitionData) -> (i32, Operation) {
    let operation = Operation::Initialize {
        state_epoch: it.state_epoch,
        start_offset: Offset(it.start_offset),
    };
    (it.partition, operation)
}

fn result(served: &Served) -> PartitionResult<'_> {
    PartitionResult {
        partition: served.partition,
        error_code: served.error_code(),
        error_message: served.error_message(),
    }
}
