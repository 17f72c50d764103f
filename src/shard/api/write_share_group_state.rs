//! WriteShareGroupState (key 85), versions 0 and 1.
//!
//! - The leader of a partition stores changes of share-partitions (KIP-932). The response waits until they are durable.
//! - Older epochs are FENCED_LEADER_EPOCH and FENCED_STATE_EPOCH.
//! - Version 1 has the number of completed records, for the lag (KIP-1226).

use std::rc::Rc;

use crate::access::Operation::ClusterAction;
use crate::base::{LeaderEpoch, Offset};
use crate::protocol::messages::write_share_group_state::{
    PartitionData, PartitionResult, WriteShareGroupStateRequest, WriteShareGroupStateResponse,
    WriteStateResult,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::api::share_states::{Served, serve};
use crate::share_state::{Operation, ShareState};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: WriteShareGroupStateRequest<'_> = request.decode()?;
    let topics = asked.topics.iter();
    let topics = topics.map(|it| (it.topic_id, it.partitions.iter().map(operation).collect()));
    let access = request.access.cluster(ClusterAction);
    let served = serve(&shard, &request, access, asked.group_id, topics.collect()).await?;
    let results = served
        .iter()
        .map(|(topic_id, partitions)| WriteStateResult {
            topic_id: *topic_id,
            partitions: partitions.iter().map(result).collect(),
        });
    let results = results.collect();
    let response = WriteShareGroupStateResponse { results };
    Ok(Response::encode(&request.header, &response))
}

fn operation(it: &PartitionData) -> (i32, Operation) {
    let change = ShareState {
        state_epoch: it.state_epoch,
        leader_epoch: LeaderEpoch(it.leader_epoch),
        start_offset: Offset(it.start_offset),
        delivery_complete_count: it.delivery_complete_count,
        batches: it.state_batches.iter().map(Into::into).collect(),
    };
    (it.partition, Operation::Write(change))
}

fn result(served: &Served) -> PartitionResult<'_> {
    PartitionResult {
        partition: served.partition,
        error_code: served.error_code(),
        error_message: served.error_message(),
    }
}
