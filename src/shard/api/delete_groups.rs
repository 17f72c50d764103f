//! DeleteGroups (key 42), versions 0 to 3.
//!
//! - Deletes only empty groups. Other errors: NON_EMPTY_GROUP and GROUP_ID_NOT_FOUND.
//! - The share-partitions of a share group are deleted first.

use std::rc::Rc;

use crate::access::Operation;
use crate::group::{DeleteGroups, HAS_SHARE_PARTITIONS, ShareChange};
use crate::protocol::ErrorCode;
use crate::protocol::messages::delete_groups::{
    DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse,
};
use crate::quota::budget::Payer;
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::calls::oneshot::join_all;
use crate::shard::coordinators::route::{ask, ask_at};
use crate::shard::coordinators::share_groups::change;
use crate::shard::coordinators::spread::{by_coordinator, once_each};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let group_ids = once_each(&request.decode::<DeleteGroupsRequest<'_>>()?.groups_names);
    let (spread, mut results) = by_coordinator(&shard, group_ids, |id| {
        request.access.group(Operation::Delete, id)
    });
    let calls = spread.into_iter().map(|(coordinator, ids)| {
        let shard = &shard;
        async move {
            let delete = DeleteGroups(ids.clone());
            match ask_at(shard, coordinator, delete).await {
                Ok(results) => delete_share_groups(shard, results).await,
                Err(error) => ids.into_iter().map(|id| (id, error)).collect(),
            }
        }
    });
    results.extend(join_all(calls).await.into_iter().flatten());
    let encoded = results
        .iter()
        .map(|(group_id, error)| DeletableGroupResult {
            group_id,
            error_code: error.code(),
            ..Default::default()
        })
        .collect();
    let response = DeleteGroupsResponse {
        results: encoded,
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

/// Takes the further steps for share groups that still have share-partitions.
async fn delete_share_groups(
    shard: &Rc<Shard>,
    mut results: Vec<(String, ErrorCode)>,
) -> Vec<(String, ErrorCode)> {
    for (id, error) in &mut results {
        if *error == HAS_SHARE_PARTITIONS {
            *error = delete_share_group(shard, id)
                .await
                .unwrap_or_else(|error| error);
        }
    }
    results
}

async fn delete_share_group(shard: &Rc<Shard>, id: &str) -> Result<ErrorCode, ErrorCode> {
    let outcomes = change(shard, &Payer::UNKNOWN, id, ShareChange::DeleteAll).await;
    let mut outcomes = outcomes.map_err(|error| error.code)?.into_values();
    outcomes.try_for_each(|outcome| outcome.map(drop).map_err(|error| error.code))?;
    let deleted = ask(shard, id, DeleteGroups(vec![id.to_owned()]))
        .await?
        .pop();
    deleted
        .map(|(_, error)| error)
        .ok_or(ErrorCode::UnknownServerError)
}
