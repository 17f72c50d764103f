//! ListGroups (key 16), versions 0 to 5.
//!
//! - Filters by state from version 4 (KIP-518), and by type from version 5 (KIP-848). Unknown names in a filter match
//!   nothing.
//! - A core's own port returns only the groups of that core. Clients ask every node and combine the responses.
//! - If a coordinator is still loading, the whole response is COORDINATOR_LOAD_IN_PROGRESS. A closed coordinator lists
//!   no groups.

use std::rc::Rc;

use crate::access::{CLUSTER, Operation, ResourceType};
use crate::base::PartitionIndex;
use crate::group::{ListGroups, ListedGroup as Listed};
use crate::metadata::topic_name::CONSUMER_OFFSETS;
use crate::protocol::ErrorCode;
use crate::protocol::messages::list_groups::{ListGroupsRequest, ListGroupsResponse, ListedGroup};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::calls::oneshot::join_all;
use crate::shard::coordinators::route::ask_at;
use crate::shard::peers::peer::Port;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let filter = {
        let asked: ListGroupsRequest<'_> = request.decode()?;
        ListGroups::new(&asked.states_filter, &asked.types_filter)
    };
    let of_this_core = request.peer.port == Port::OfThisCore;
    let answers = ask_all(&shard, of_this_core, &filter).await;
    let error = answers
        .iter()
        .find_map(|answer| answer.as_ref().err())
        .copied();
    let listed: Vec<Listed> = match error {
        Some(_) => Vec::new(),
        None => answers.into_iter().flatten().flatten().collect(),
    };
    let shows = |resource, name| request.access.shows(Operation::Describe, resource, name);
    let shows_all = shows(ResourceType::Cluster, CLUSTER);
    let visible = listed
        .iter()
        .filter(|it| shows_all || shows(ResourceType::Group, &it.group_id));
    let response = ListGroupsResponse {
        error_code: error.unwrap_or(ErrorCode::None).code(),
        groups: visible.map(encode).collect(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

async fn ask_all(
    shard: &Rc<Shard>,
    of_this_core: bool,
    filter: &ListGroups,
) -> Vec<Result<Vec<Listed>, ErrorCode>> {
    let image = shard.image();
    let Some(topic) = image.topic(CONSUMER_OFFSETS) else {
        return Vec::new();
    };
    let partitions = (0..).map(PartitionIndex).take(topic.partitions.len());
    let routes = partitions.filter_map(|partition| image.route(topic, partition).ok());
    let meant = routes.filter(|route| !of_this_core || route.owner == shard.id);
    let calls = meant.map(|coordinator| {
        let filter = filter.clone();
        async move {
            match ask_at(shard, coordinator, filter).await {
                Err(ErrorCode::NotCoordinator) => Ok(Vec::new()),
                listed => listed,
            }
        }
    });
    join_all(calls).await
}

fn encode(group: &Listed) -> ListedGroup<'_> {
    ListedGroup {
        group_id: &group.group_id,
        protocol_type: &group.protocol_type,
        group_state: group.state,
        group_type: group.group_type,
    }
}
