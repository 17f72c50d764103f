//! The reassignments that are under way, and how far they have come.

use std::collections::{BTreeMap, BTreeSet};

use ringlog_client::admin::reassignments::{Moving, under_way};
use ringlog_client::leaders::{Place, Topic};
use ringlog_client::total::Total;
use ringlog_client::{ClientError, Cluster};

use crate::commands::table::{Cell, Table};
use crate::protocol::ErrorCode;

pub fn all(cluster: &mut Cluster) -> Result<Table, ClientError> {
    let moves = under_way(cluster)?;
    of(cluster, &moves)
}

pub(super) fn of(
    cluster: &mut Cluster,
    moves: &BTreeMap<Place, Moving>,
) -> Result<Table, ClientError> {
    let copies = copies(cluster, moves)?;
    let row = |(place, it): (&Place, &Moving)| {
        let copy = copies.get(place);
        let copied = copy.map_or(Cell::Unknown, |it| Cell::bytes(it.0));
        let to_copy = copy.map_or(Cell::Unknown, |it| Cell::Bytes(it.1));
        vec![
            Cell::text(&place.0),
            Cell::Count(place.1.into()),
            Cell::Nodes(it.without(&it.adding)),
            Cell::Nodes(it.without(&it.removing)),
            to_copy,
            copied,
            Cell::Nodes(it.waits_for(cluster)),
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

/// The part of each move that is copied, from 0 to 1, where that is known.
pub(super) fn shares(
    cluster: &mut Cluster,
    moves: &BTreeMap<Place, Moving>,
) -> Result<BTreeMap<Place, f64>, ClientError> {
    let copies = copies(cluster, moves)?.into_iter();
    Ok(copies
        .filter_map(|(place, (copied, all))| {
            Some((place, copied.exact()? as f64 / all.max(1) as f64))
        })
        .collect())
}

/// The bytes that each move has copied, and all that it must copy. Only the leader certainly has all records.
fn copies(
    cluster: &mut Cluster,
    moves: &BTreeMap<Place, Moving>,
) -> Result<BTreeMap<Place, (Total, u64)>, ClientError> {
    let names = BTreeSet::from_iter(moves.keys().map(|it| it.0.as_str()));
    let topics = cluster.existing(&names)?;
    let sizes = sizes(cluster, &topics)?;
    let of_move = |(place, it): (&Place, &Moving)| {
        let size_on = |id: i32| sizes.get(place)?.get(&id).copied();
        let at = topics.binary_search_by(|it| it.name.cmp(&place.0)).ok()?;
        let whole = size_on(topics[at].partition(place.1)?.leader)?;
        // A broker that is up and does not report the replica has not created it yet.
        let added = it.adding.iter().map(|id| {
            let size = size_on(*id).or(cluster.is_up(*id).then_some(0));
            Some(size?.min(whole))
        });
        let all = whole.saturating_mul(it.adding.len() as u64);
        Some((place.clone(), (Total::of(added), all)))
    };
    Ok(moves.iter().filter_map(of_move).collect())
}

/// The size of each replica, by its node. None for a user who may not describe the cluster.
fn sizes(
    cluster: &mut Cluster,
    topics: &[Topic],
) -> Result<BTreeMap<Place, BTreeMap<i32, u64>>, ClientError> {
    let mut sizes = BTreeMap::<_, BTreeMap<_, _>>::new();
    if topics.is_empty() {
        return Ok(sizes);
    }
    let read = cluster.each_size(Some(topics), &mut |node, place, bytes| {
        sizes.entry(place).or_default().insert(node, bytes);
    });
    match read {
        Err(error) if !error.is(ErrorCode::ClusterAuthorizationFailed) => Err(error),
        _ => Ok(sizes),
    }
}
