//! `ringlog status`.

use std::process::ExitCode;

use clap::Args;
use ringlog_client::admin::health::{Health, State, hides_topics};
use ringlog_client::{ClientError, Cluster};
use serde_json::Value;

use super::table::{Cell, Table};
use super::{CommandError, ServerArgs};
use crate::io::terminal;

/// A disk with less free space needs attention.
const FREE_PERCENT_MIN: u64 = 15;

#[derive(Clone, Debug, Args)]
pub struct StatusArgs {
    #[command(flatten)]
    server: ServerArgs,
}

pub fn is_nearly_full(free: u64, total: u64) -> bool {
    free < total / 100 * FREE_PERCENT_MIN
}

pub fn run(args: &StatusArgs) -> Result<ExitCode, CommandError> {
    args.server
        .on_cluster(|cluster| show(&args.server, cluster))
}

fn show(server: &ServerArgs, cluster: &mut Cluster) -> Result<ExitCode, CommandError> {
    // This may wait, so it comes before the readings that would be outdated by then.
    let groups = match cluster.groups() {
        Err(ClientError::NotYet { .. }) => None,
        groups => Some(groups?.len()),
    };
    let health = Health::survey(cluster)?;
    let (sizes, disks) = cluster.sizes()?;
    let full = disks.iter().filter(|it| !it.is_full()).filter(|disk| {
        let free = disk.usable_bytes.zip(disk.total_bytes);
        free.is_some_and(|(free, total)| is_nearly_full(free, total))
    });
    let full: Vec<_> = full
        .map(|disk| format!("{} of node {}", disk.directory, disk.node))
        .collect();
    let mut failures = super::split::failures(cluster, &server.address()?);
    failures.extend(health.failures());
    let mut troubles = [failures.clone(), health.warnings()].concat();
    troubles.extend(
        groups
            .is_none()
            .then(|| "a coordinator is loading its groups".to_owned()),
    );
    troubles.extend(
        (!full.is_empty())
            .then(|| format!("less than {FREE_PERCENT_MIN}% free: {}", full.join(", "))),
    );
    troubles.extend(super::tiers::trouble(cluster, &health.topics));
    if hides_topics(cluster, &health.topics, &sizes) {
        troubles.push("this user may not describe all topics, so others may be offline".to_owned());
    }
    let free = disks.iter().filter_map(|disk| disk.usable_bytes).min();
    let count = |count: usize| Cell::Count(count as i64);
    let quorum = health.control.quorum();
    let always = [
        (
            "health",
            Cell::Text(if troubles.is_empty() {
                "healthy".to_owned()
            } else {
                troubles.join("; ")
            }),
        ),
        ("brokers", count(health.brokers.len() - health.down.len())),
        ("topics", count(health.topics.len())),
        ("partitions", count(health.partitions().count())),
        ("offline partitions", count(health.count(State::Offline))),
        ("groups", groups.map_or(Cell::None, count)),
        ("size without replicas", Cell::Bytes(sizes.values().sum())),
        (
            "free on the fullest disk",
            free.map_or(Cell::None, Cell::Bytes),
        ),
    ];
    let of_clusters = [
        ("brokers down", Cell::Nodes(health.down.clone())),
        (
            "controllers",
            quorum.map_or(Cell::None, |it| {
                Cell::Nodes(it.voters.iter().map(|it| it.id).collect())
            }),
        ),
        (
            "controllers down",
            quorum.map_or(Cell::None, |it| Cell::Nodes(it.silent_voters())),
        ),
        (
            "active controller",
            quorum.map_or(Cell::None, |it| Cell::Id(it.leader.into())),
        ),
        (
            "partitions that refuse writes",
            count(health.count(State::RefusesWrites)),
        ),
    ];
    // A dash would also stand for "none".
    let of_clusters = of_clusters.map(|(name, value)| match value {
        Cell::None if !server.json => (name, Cell::text("unknown")),
        value => (name, value),
    });
    let is_alone = cluster.is_one_host()
        && health.down.is_empty()
        && quorum.is_some_and(|it| health.brokers.contains_key(&it.leader) && it.voters.len() == 1);
    let fields = always
        .into_iter()
        .chain(of_clusters.into_iter().filter(|_| server.json || !is_alone));
    if server.json {
        let field = |(name, value): (&str, Cell)| (name.replace(' ', "_"), value.json());
        terminal::print_json(fields.map(field).collect::<Value>())?;
    } else {
        server.show(&Table {
            columns: &["cluster", "value"],
            rows: fields
                .map(|(name, value)| vec![Cell::text(name), value])
                .collect(),
        })?;
    }
    Ok(ExitCode::from(u8::from(!failures.is_empty())))
}
