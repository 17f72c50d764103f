//! Splits a request that names several groups by coordinator.

use std::collections::{HashMap, HashSet};
use std::rc::Rc;

use crate::access::{Access, Operation};
use crate::group::{Descriptions, GroupRequest};
use crate::metadata::Route;
use crate::protocol::ErrorCode;
use crate::shard::calls::oneshot::join_all;
use crate::shard::coordinators::route::{ask_at, coordinator_of};
use crate::shard::hub::Hub;

/// The message for a group with topics that the client may not see.
pub(crate) const HIDDEN_TOPICS: &str =
    "The group has described topic(s) that the client is not authorized to describe.";

/// A described group, or the error with its message.
pub(crate) type Described<G> = Result<G, (ErrorCode, Option<String>)>;

/// The groups of each coordinator, with its location.
pub(crate) type Spread = Vec<(Route, Vec<String>)>;

/// Sorts groups by coordinator. Groups without a coordinator, and those that the client may not use, are returned with the
/// error.
pub(crate) fn by_coordinator(
    hub: &Hub,
    group_ids: Vec<String>,
    access: impl Fn(&str) -> Result<(), ErrorCode>,
) -> (Spread, Vec<(String, ErrorCode)>) {
    let (mut spread, mut lost): (Spread, _) = (Vec::new(), Vec::new());
    let mut places = HashMap::new();
    for id in group_ids {
        match access(&id).and_then(|()| coordinator_of(hub, &id)) {
            Err(error) => lost.push((id, error)),
            Ok(coordinator) => {
                let partition = coordinator.partition;
                let place = *places.entry(partition).or_insert(spread.len());
                if place == spread.len() {
                    spread.push((coordinator, Vec::new()));
                }
                spread[place].1.push(id);
            }
        }
    }
    (spread, lost)
}

/// Asks the coordinators to describe groups with the consumer or the streams protocol.
pub(crate) async fn describe<R, G>(
    hub: &Rc<Hub>,
    access: &Access,
    mut group_ids: Vec<String>,
    request: fn(Vec<String>) -> R,
) -> Vec<(String, Described<G>)>
where
    R: GroupRequest<Response = Descriptions<G>>,
{
    let empty = group_ids.extract_if(.., |id| id.is_empty());
    let invalid = |id| (id, Err((ErrorCode::InvalidGroupId, None)));
    let mut described: Vec<_> = empty.map(invalid).collect();
    let describes = |id: &str| access.group(Operation::Describe, id);
    let (spread, lost) = by_coordinator(hub, group_ids, describes);
    described.extend(lost.into_iter().map(|(id, error)| (id, Err((error, None)))));
    let calls = spread.into_iter().map(|(coordinator, ids)| async move {
        let not_found = |message| (ErrorCode::GroupIdNotFound, Some(message));
        match ask_at(hub, coordinator, request(ids.clone())).await {
            Ok(groups) => {
                let groups = groups.into_iter();
                groups
                    .map(|(id, group)| (id, group.map_err(not_found)))
                    .collect()
            }
            Err(error) => ids.into_iter().map(|id| (id, Err((error, None)))).collect(),
        }
    });
    let answers: Vec<Vec<_>> = join_all(calls).await;
    described.extend(answers.into_iter().flatten());
    described
}

/// The groups of a request, without duplicates and in their order.
pub(crate) fn once_each(group_ids: &[&str]) -> Vec<String> {
    let mut seen = HashSet::with_capacity(group_ids.len());
    let firsts = group_ids.iter().filter(|id| seen.insert(**id));
    firsts.map(|id| id.to_string()).collect()
}
