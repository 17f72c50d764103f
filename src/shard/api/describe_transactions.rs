//! DescribeTransactions (key 65), version 0.
//!
//! - Returns the state of transactional ids whose coordinator is this broker (KIP-664). An unknown id is
//!   TRANSACTIONAL_ID_NOT_FOUND, and an empty one INVALID_REQUEST.
//! - A duplicate id is answered once.

use std::rc::Rc;

use crate::access::{Access, Operation, ResourceType};
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_transactions::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, TopicData, TransactionState,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::calls::oneshot::join_in_steps;
use crate::shard::coordinators::route::ask_transaction;
use crate::shard::coordinators::spread::once_each;
use crate::transaction::{DescribeTransaction, Described};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: DescribeTransactionsRequest<'_> = request.decode()?;
    let ids = once_each(&asked.transactional_ids);
    let described = join_in_steps(ids.iter().map(|id| describe(&shard, &request.access, id))).await;
    let states = ids.iter().zip(&described);
    let response = DescribeTransactionsResponse {
        transaction_states: states
            .map(|(id, described)| encode(id, described))
            .collect(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

async fn describe(shard: &Rc<Shard>, access: &Access, id: &str) -> Result<Described, ErrorCode> {
    access.transactional_id(Operation::Describe, id)?;
    if id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    let transactional_id = id.to_owned();
    let asked = DescribeTransaction { transactional_id };
    let mut described = ask_transaction(shard, id, asked).await?;
    let shows = |name: &str| access.shows(Operation::Describe, ResourceType::Topic, name);
    described.partitions.retain(|(topic, _)| shows(topic));
    Ok(described)
}

fn encode<'a>(id: &'a str, described: &'a Result<Described, ErrorCode>) -> TransactionState<'a> {
    let it = match described {
        Ok(it) => it,
        Err(error) => {
            return TransactionState {
                error_code: error.code(),
                transactional_id: id,
                ..Default::default()
            };
        }
    };
    let mut topics: Vec<TopicData<'_>> = Vec::new();
    for (topic, partition) in &it.partitions {
        match topics.last_mut() {
            Some(last) if *last.topic == **topic => last.partitions.push(partition.get()),
            _ => topics.push(TopicData {
                topic,
                partitions: vec![partition.get()],
            }),
        }
    }
    TransactionState {
        error_code: ErrorCode::None.code(),
        transactional_id: id,
        transaction_state: it.state.name(),
        transaction_timeout_ms: it.timeout_ms,
        transaction_start_time_ms: it.started.0,
        producer_id: it.producer_id.get(),
        producer_epoch: it.epoch.get(),
        topics,
    }
}
