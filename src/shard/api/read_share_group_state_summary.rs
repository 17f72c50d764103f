//! ReadShareGroupStateSummary (key 87), versions 0 and 1.
//!
//! - A group coordinator reads the start offsets of share-partitions (KIP-932). One that does not exist has the offset -1.
//! - Version 1 has the number of completed records, for the lag (KIP-1226).

use std::rc::Rc;

use crate::access::Operation::ClusterAction;
use crate::protocol::messages::read_share_group_state_summary::{
    PartitionData, PartitionResult, ReadShareGroupStateSummaryRequest,
    ReadShareGroupStateSummaryResponse, ReadStateSummaryResult,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::api::share_states::{Served, serve};
use crate::share_state::Operation;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: ReadShareGroupStateSummaryRequest<'_> = request.decode()?;
    let topics = asked.topics.iter();
    let topics = topics.map(|it| (it.topic_id, it.partitions.iter().map(operation).collect()));
    let access = request.access.cluster(ClusterAction);
    let served = serve(&shard, &request, access, asked.group_id, topics.collect()).await?;
    let results = served
        .iter()
        .map(|(topic_id, partitions)| ReadStateSummaryResult {
            topic_id: *topic_id,
            partitions: partitions.iter().map(result).collect(),
        });
    let results = results.collect();
    let response = ReadShareGroupStateSummaryResponse { results };
    Ok(Response::encode(&request.header, &response))
}

fn operation(it: &PartitionData) -> (i32, Operation) {
    (it.partition, Operation::Summary)
}

fn result(served: &Served) -> PartitionResult<'_> {
    let state = served.state();
    PartitionResult {
        partition: served.partition,
        error_code: served.error_code(),
        error_message: served.error_message(),
        state_epoch: state.map_or(0, |it| it.state_epoch),
        leader_epoch: state.map_or(0, |it| it.leader_epoch.get()),
        start_offset: state.map_or(0, |it| it.start_offset.get()),
        delivery_complete_count: state.map_or(-1, |it| it.delivery_complete_count),
    }
}
