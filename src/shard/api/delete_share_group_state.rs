//! DeleteShareGroupState (key 86), version 0.
//!
//! - A group coordinator deletes share-partitions (KIP-932). One that does not exist is no error.

use std::rc::Rc;

use crate::access::Operation::ClusterAction;
use crate::protocol::messages::delete_share_group_state::{
    DeleteShareGroupStateRequest, DeleteShareGroupStateResponse, DeleteStateResult, PartitionData,
    PartitionResult,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::api::share_states::{Served, serve};
use crate::share_state::Operation;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: DeleteShareGroupStateRequest<'_> = request.decode()?;
    let topics = asked.topics.iter();
    let topics = topics.map(|it| (it.topic_id, it.partitions.iter().map(operation).collect()));
    let access = request.access.cluster(ClusterAction);
    let served = serve(&shard, &request, access, asked.group_id, topics.collect()).await?;
    let results = served
        .iter()
        .map(|(topic_id, partitions)| DeleteStateResult {
            topic_id: *topic_id,
            partitions: partitions.iter().map(result).collect(),
        });
    let results = results.collect();
    let response = DeleteShareGroupStateResponse { results };
    Ok(Response::encode(&request.header, &response))
}

fn operation(it: &PartitionData) -> (i32, Operation) {
    (it.partition, Operation::Delete)
}

fn result(served: &Served) -> PartitionResult<'_> {
    PartitionResult {
        partition: served.partition,
        error_code: served.error_code(),
        error_message: served.error_message(),
    }
}
