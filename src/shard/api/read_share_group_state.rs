//! ReadShareGroupState (key 84), version 0.
//!
//! - The leader of a partition reads the state of share-partitions (KIP-932).
//! - Its epoch is stored, and earlier leaders get FENCED_LEADER_EPOCH from then on.

use std::rc::Rc;

use crate::access::Operation::ClusterAction;
use crate::base::LeaderEpoch;
use crate::protocol::messages::read_share_group_state::{
    PartitionData, PartitionResult, ReadShareGroupStateRequest, ReadShareGroupStateResponse,
    ReadStateResult,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::api::share_states::{Served, serve};
use crate::share_state::Operation;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: ReadShareGroupStateRequest<'_> = request.decode()?;
    let topics = asked.topics.iter();
    let topics = topics.map(|it| (it.topic_id, it.partitions.iter().map(operation).collect()));
    let access = request.access.cluster(ClusterAction);
    let served = serve(&shard, &request, access, asked.group_id, topics.collect()).await?;
    let results = served.iter().map(|(topic_id, partitions)| ReadStateResult {
        topic_id: *topic_id,
        partitions: partitions.iter().map(result).collect(),
    });
    let results = results.collect();
    let response = ReadShareGroupStateResponse { results };
    Ok(Response::encode(&request.header, &response))
}

fn operation(it: &PartitionData) -> (i32, Operation) {
    (it.partition, Operation::Read(LeaderEpoch(it.leader_epoch)))
}

fn result(served: &Served) -> PartitionResult<'_> {
    let state = served.state();
    let batches = state.into_iter().flat_map(|it| &it.batches);
    PartitionResult {
        partition: served.partition,
        error_code: served.error_code(),
        error_message: served.error_message(),
        state_epoch: state.map_or(0, |it| it.state_epoch),
        start_offset: state.map_or(0, |it| it.start_offset.get()),
        state_batches: batches.map(Into::into).collect(),
    }
}
