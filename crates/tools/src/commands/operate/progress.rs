//! The reassignments that are under way, and how far they have come.

use std::collections::{BTreeMap, BTreeSet};

use ringlog_client::admin::reassignments::{Moving, under_way};
use ringlog_client::leaders::{Partition, Place, Topic};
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
        let at = topics.binary_search_by(|it| it.name.cmp(&place.0)).ok()?;
        let (partition, sizes) = (topics[at].partition(place.1)?, sizes.get(place)?);
        let copy = copy_of(partition, &it.adding, sizes, |id| cluster.is_up(id))?;
        Some((place.clone(), copy))
    };
    Ok(moves.iter().filter_map(of_move).collect())
}

/// The bytes that the replicas `adding` have copied, and all that they must copy. `None` if the leader's size is unknown.
fn copy_of(
    partition: &Partition,
    adding: &[i32],
    sizes: &BTreeMap<i32, u64>,
    is_up: impl Fn(i32) -> bool,
) -> Option<(Total, u64)> {
    let whole = *sizes.get(&partition.leader)?;
    // After an unclean election, a new replica may lead with only a part of the records. It copies nothing more.
    let followers = Vec::from_iter(adding.iter().copied().filter(|id| *id != partition.leader));
    let copied = followers.iter().map(|id| {
        // A broker that is up and does not report the replica has not created it yet.
        let size = sizes.get(id).copied().or(is_up(*id).then_some(0))?;
        // A larger replica that is not in sync has records that the leader lacks, so its size says nothing about its progress.
        (size <= whole || partition.isr.contains(id)).then_some(size.min(whole))
    });
    let all = whole.saturating_mul(followers.len() as u64);
    Some((Total::of(copied), all))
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

#[test]
fn only_copied_bytes_count_as_progress() {
    for (leader, isr, size, expected) in [
        (1, vec![1], 40, (Total::Exact(40), 100)),
        (1, vec![1, 2], 120, (Total::Exact(100), 100)),
        (1, vec![1], 120, (Total::Unknown, 100)),
        (2, vec![2], 40, (Total::Exact(0), 0)),
    ] {
        let partition = Partition {
            index: 0,
            leader,
            replicas: vec![2, 1],
            isr,
        };
        let sizes = BTreeMap::from([(1, 100), (2, size)]);
        assert_eq!(copy_of(&partition, &[2], &sizes, |_| true), Some(expected));
    }
}
