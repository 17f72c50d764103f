//! DeleteRecords (key 21), versions 0 to 2.
//!
//! - Moves the log start offset forward, at most to the high watermark. Offset -1 is the high watermark (KIP-107).
//! - The response comes when the new start is durable, and known to all replicas in sync. The next retention pass deletes
//!   the segments before it.
//! - An offset beyond the high watermark is OFFSET_OUT_OF_RANGE. A topic that is only compacted is POLICY_VIOLATION, and
//!   an internal one or the index of remote segments INVALID_TOPIC_EXCEPTION.
//! - A duplicate partition is answered once, for its last offset.

use std::collections::BTreeMap;
use std::rc::Rc;

use crate::access::Operation;
use crate::base::{Offset, PartitionIndex};
use crate::metadata::topic_name::is_vital;
use crate::node::calls::shard::DeleteRecords;
use crate::protocol::ErrorCode;
use crate::protocol::messages::delete_records::{
    DeleteRecordsPartitionResult, DeleteRecordsRequest, DeleteRecordsResponse,
    DeleteRecordsTopicResult,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::hub::scatter::Scatter;

/// The offset that means the high watermark.
const HIGH_WATERMARK: i64 = -1;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: DeleteRecordsRequest<'_> = request.decode()?;
    let topics = asked.topics.iter();
    request.check_named(topics.map(|it| (it.name, it.partitions.len())))?;
    let mut offsets: BTreeMap<&str, BTreeMap<i32, i64>> = BTreeMap::new();
    for topic in &asked.topics {
        for partition in &topic.partitions {
            let of_topic = offsets.entry(topic.name).or_default();
            of_topic.insert(partition.partition_index, partition.offset);
        }
    }
    let deadline = shard.now().mono.plus_ms(asked.timeout_ms.into());
    let mut scatter = Scatter::default();
    for (topic, partitions) in &offsets {
        let access = request.access.topic(Operation::Delete, topic);
        for (index, offset) in partitions {
            let route = || shard.partitions.route(topic, PartitionIndex(*index));
            let route = access.and_then(|()| route());
            let question = route.and_then(|route| match is_vital(topic) {
                true => Err(ErrorCode::InvalidTopicException),
                false => Ok((
                    route.owner,
                    DeleteRecords {
                        partition: route.partition,
                        deadline,
                        before: (*offset != HIGH_WATERMARK).then_some(Offset(*offset)),
                    },
                )),
            });
            scatter.push(question);
        }
    }
    let error = |start: &Result<Offset, ErrorCode>| start.err().unwrap_or(ErrorCode::None);
    let starts = scatter.gather_after_handovers(&shard, Err, |it| it.partition, error);
    let mut starts = starts.await.into_iter();
    let result = |(index, start): (&i32, Result<Offset, ErrorCode>)| DeleteRecordsPartitionResult {
        partition_index: *index,
        low_watermark: start.map_or(-1, Offset::get),
        error_code: error(&start).code(),
    };
    let topics = offsets.iter().map(|(name, partitions)| {
        let partitions = partitions.keys().zip(starts.by_ref());
        DeleteRecordsTopicResult {
            name,
            partitions: partitions.map(result).collect(),
        }
    });
    let response = DeleteRecordsResponse {
        topics: topics.collect(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}
