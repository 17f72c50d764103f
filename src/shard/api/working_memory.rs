//! Limits the memory that handlers hold while they wait for other shards. Responses count only once they are encoded.

use std::rc::Rc;

use crate::io::timer::in_time;
use crate::limits::{CROWDED_FREE_BYTES, GATHER_TURN_MS, LIST_MEMORY_FACTOR};
use crate::protocol::ApiKey;
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::{Answer, audited};

/// Calls the handler of a request within these limits.
#[inline]
pub(super) fn answer(shard: &Rc<Shard>, mut request: Request) -> Answer {
    let (api, len) = (request.header.api, request.frame.len());
    if len > CROWDED_FREE_BYTES && (gathers(api) || lists_partitions(api)) {
        request.held.change(len * LIST_MEMORY_FACTOR);
    }
    let answer = audited::answer(shard.clone(), request);
    if gathers(api) {
        in_turn(shard.clone(), api, answer)
    } else {
        answer
    }
}

fn in_turn(shard: Rc<Shard>, api: ApiKey, mut answer: Answer) -> Answer {
    Box::pin(async move {
        let turns = match api {
            ApiKey::OffsetFetch => &shard.clients.responses.offset_fetches,
            _ => &shard.clients.responses.gathers,
        };
        let turn = turns.acquire().await;
        if let Some(response) = in_time(GATHER_TURN_MS, &mut answer).await {
            return response;
        }
        drop(turn);
        answer.await
    })
}

/// True if a small request can collect a large result from the shards.
fn gathers(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::OffsetFetch
            | ApiKey::ConsumerGroupDescribe
            | ApiKey::ShareGroupDescribe
            | ApiKey::StreamsGroupDescribe
            | ApiKey::DescribeGroups
            | ApiKey::DescribeLogDirs
            | ApiKey::DescribeProducers
            | ApiKey::DescribeShareGroupOffsets
            | ApiKey::DescribeTransactions
            | ApiKey::ListGroups
            | ApiKey::ListTransactions
    )
}

/// Fetches have their own budget.
fn lists_partitions(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::ListOffsets
            | ApiKey::OffsetCommit
            | ApiKey::TxnOffsetCommit
            | ApiKey::OffsetForLeaderEpoch
            | ApiKey::DeleteRecords
    )
}
