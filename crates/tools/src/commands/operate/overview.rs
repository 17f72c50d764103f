//! The table of all nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use ringlog_client::admin::health::Health;
use ringlog_client::admin::roster::Quorum;
use ringlog_client::admin::sizes::Disk;
use ringlog_client::total::Total;
use ringlog_client::{ClientError, Cluster};

use super::versions;
use crate::commands::table::{Cell, Table};
use crate::commands::{CommandError, ServerArgs};
use crate::io::terminal;
use crate::protocol::ErrorCode;

pub(super) fn show(server: &ServerArgs, cluster: &mut Cluster) -> Result<ExitCode, CommandError> {
    let health = Health::survey(cluster)?;
    let shown = server.show(&server.sparse(
        nodes(cluster, &health, Versions::OfAll)?,
        &["commit", "rack"],
    ));
    health
        .failures()
        .iter()
        .for_each(|it| terminal::note(format!("Warning: {it}.")));
    shown
}

/// The nodes that are asked for their versions. That needs DescribeConfigs on the cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Versions {
    OfNone,
    OfBrokers,
    /// This also connects to the controllers that are no brokers.
    OfAll,
}

pub fn nodes(
    cluster: &mut Cluster,
    health: &Health,
    asked: Versions,
) -> Result<Table, ClientError> {
    let mut versions = BTreeMap::new();
    if asked != Versions::OfNone {
        versions = versions::of_brokers(cluster)?;
    }
    if asked == Versions::OfAll {
        versions.extend(versions::of_controllers(cluster, health));
    }
    let disks = match cluster.sizes() {
        Err(error) if error.is(ErrorCode::ClusterAuthorizationFailed) => Vec::new(),
        sizes => sizes?.1,
    };
    let mut loads = BTreeMap::<i32, [i64; 2]>::new();
    for (_, partition) in health.partitions() {
        partition
            .replicas
            .iter()
            .for_each(|it| loads.entry(*it).or_default()[0] += 1);
        loads.entry(partition.leader).or_default()[1] += 1;
    }
    let quorum = health.control.quorum();
    let followers = quorum.iter().flat_map(|it| {
        it.voters
            .iter()
            .chain(it.observers.iter().filter(|node| !it.is_silent(node)))
    });
    let ids = BTreeSet::from_iter(
        health
            .brokers
            .keys()
            .copied()
            .chain(followers.map(|it| it.id).filter(|it| *it >= 0)),
    );
    let rows = ids.into_iter().map(|id| {
        let (broker, own) = (
            health.brokers.get(&id),
            Vec::from_iter(disks.iter().filter(|it| it.node == id)),
        );
        let of_controller = quorum.and_then(|it| it.listeners.get(&id)).map(|it| &it.1);
        let text = |text: Option<&String>| text.map_or(Cell::None, Cell::text);
        // A failed directory reports neither its replicas nor its space.
        let bytes = |of: fn(&Disk) -> Option<u64>| match (&own[..], broker) {
            ([], None) => Cell::None,
            ([], Some(_)) => Cell::Unknown,
            _ => Cell::bytes(Total::of(
                own.iter().map(|it| of(it).filter(|_| !it.has_failed)),
            )),
        };
        let mut row = vec![
            Cell::Id(id.into()),
            Cell::text(roles(health, id)),
            Cell::text(state(health, cluster, id, &own)),
            text(broker.and_then(|it| it.address.as_ref()).or(of_controller)),
        ];
        row.extend(versions.remove(&id).unwrap_or([const { Cell::None }; 4]));
        row.extend(
            loads
                .get(&id)
                .copied()
                .unwrap_or_default()
                .map(|it| broker.map_or(Cell::None, |_| Cell::Count(it))),
        );
        row.extend([
            bytes(|it| Some(it.replica_bytes)),
            bytes(|it| it.usable_bytes),
        ]);
        row.extend(part_in(quorum, id));
        row.push(text(broker.and_then(|it| it.rack.as_ref())));
        row
    });
    Ok(Table {
        columns: &[
            "node", "roles", "state", "address", "software", "version", "commit", "protocol",
            "replicas", "leaders", "size", "free", "quorum", "lag", "rack",
        ],
        rows: rows.collect(),
    })
}

fn roles(health: &Health, id: i32) -> &'static str {
    let is_voter = health
        .control
        .quorum()
        .is_some_and(|it| it.voter(id).is_some());
    match (health.brokers.contains_key(&id), is_voter) {
        (true, true) => "broker,controller",
        (true, false) => "broker",
        (false, _) => "controller",
    }
}

fn state(health: &Health, cluster: &Cluster, id: i32, disks: &[&Disk]) -> &'static str {
    let is_silent = health
        .control
        .quorum()
        .is_some_and(|it| it.silent_voters().contains(&id));
    match health.brokers.contains_key(&id) {
        true if health.down.contains(&id) || cluster.absences().contains_key(&id) => "down",
        false if is_silent => "down",
        _ if disks.iter().any(|it| it.has_failed) => "disk failed",
        _ if disks.iter().any(|it| it.is_full()) => "disk full",
        _ if !disks.is_empty() && disks.iter().all(|it| it.is_cordoned) => "cordoned",
        _ => "up",
    }
}

/// The node's part in the quorum, and the records of the metadata log that it lacks.
fn part_in(quorum: Option<&Quorum>, id: i32) -> [Cell; 2] {
    let part = quorum.and_then(|quorum| {
        let observer = || {
            quorum
                .observers
                .iter()
                .filter(|it| it.id == id)
                .max_by_key(|it| it.heard_ms)
        };
        Some(match quorum.voter(id) {
            Some(voter) if id == quorum.leader => ("leader", voter.lag),
            Some(voter) if quorum.is_silent(voter) => ("silent voter", voter.lag),
            Some(voter) => ("voter", voter.lag),
            None => ("observer", observer()?.lag),
        })
    });
    part.map_or([Cell::None, Cell::None], |(part, lag)| {
        [Cell::text(part), lag.map_or(Cell::None, Cell::Count)]
    })
}
