//! The reassignments that are under way, and how far they have come.

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::nodes::{Cluster, Place};
use crate::cluster::table::{Cell, Table};
use crate::net::client::{ClientError, check_with};
use crate::protocol::messages::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
};
use crate::protocol::{ApiKey, ErrorCode};

pub(super) struct Moving {
    /// The old replicas and the new ones.
    replicas: Vec<i32>,
    pub adding: Vec<i32>,
    removing: Vec<i32>,
}

impl Moving {
    fn without(&self, others: &[i32]) -> Vec<i32> {
        let replicas = self.replicas.iter().copied();
        replicas.filter(|id| !others.contains(id)).collect()
    }
}

pub(super) fn under_way(cluster: &mut Cluster) -> Result<BTreeMap<Place, Moving>, ClientError> {
    let request = ListPartitionReassignmentsRequest {
        timeout_ms: cluster.timeout_ms(),
        topics: None,
    };
    cluster.patiently(|cluster| {
        let answer = cluster
            .any()?
            .call(ApiKey::ListPartitionReassignments, &request)?;
        let response: ListPartitionReassignmentsResponse<'_> = answer.read()?;
        check_with(response.error_code, response.error_message, || {
            "listing the moves".to_owned()
        })?;
        let moves = response.topics.into_iter().flat_map(|topic| {
            topic.partitions.into_iter().map(move |it| {
                let moving = Moving {
                    replicas: it.replicas,
                    adding: it.adding_replicas,
                    removing: it.removing_replicas,
                };
                ((topic.name.to_owned(), it.partition_index), moving)
            })
        });
        Ok(moves.collect())
    })
}

pub fn all(cluster: &mut Cluster) -> Result<Table, ClientError> {
    let moves = under_way(cluster)?;
    of(cluster, &moves)
}

pub(super) fn of(
    cluster: &mut Cluster,
    moves: &BTreeMap<Place, Moving>,
) -> Result<Table, ClientError> {
    let sizes = sizes(cluster, moves)?;
    let row = |(place, it): (&Place, &Moving)| {
        let sizes = sizes.get(place);
        let whole = sizes.and_then(|it| it.values().max());
        let added = it.adding.iter().filter_map(|id| sizes?.get(id).copied());
        let copied = added.fold(0, u64::saturating_add);
        let to_copy = whole.map(|whole| whole.saturating_mul(it.adding.len() as u64));
        let down = it.adding.iter().copied().filter(|id| !cluster.is_up(*id));
        vec![
            Cell::text(&place.0),
            Cell::Count(place.1.into()),
            Cell::Nodes(it.without(&it.adding)),
            Cell::Nodes(it.without(&it.removing)),
            to_copy.map_or(Cell::None, Cell::Bytes),
            to_copy.map_or(Cell::None, |_| Cell::Bytes(copied)),
            Cell::Nodes(down.collect()),
        ]
    };
    Ok(Table {
        columns: &[
            "topic",
            "partition",
            "replicas",
            "new_replicas",
            "to_copy",
            "copied",
            "waits_for",
        ],
        rows: moves.iter().map(row).collect(),
    })
}

/// The size of each replica, by its node. None for a user who may not describe the cluster.
fn sizes(
    cluster: &mut Cluster,
    moves: &BTreeMap<Place, Moving>,
) -> Result<BTreeMap<Place, BTreeMap<i32, u64>>, ClientError> {
    let mut sizes = BTreeMap::<_, BTreeMap<_, _>>::new();
    if moves.is_empty() {
        return Ok(sizes);
    }
    // A request by names would fail for a topic that has just been deleted.
    let mut topics = cluster.topics()?;
    let names = BTreeSet::from_iter(moves.keys().map(|it| &it.0));
    topics.retain(|it| names.contains(&it.name));
    let read = cluster.each_size(Some(&topics), &mut |node, place, bytes| {
        sizes.entry(place).or_default().insert(node, bytes);
    });
    match read {
        Err(error) if !error.is(ErrorCode::ClusterAuthorizationFailed) => Err(error),
        _ => Ok(sizes),
    }
}
