//! `ringlog status`.

use std::process::ExitCode;

use clap::Args;
use serde_json::Value;

use super::table::{Cell, Table};
use super::{CommandError, ServerArgs};
use crate::io::terminal;
use crate::limits::CORE_NODE_ID_STEP;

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
    let mut cluster = args.server.connect()?;
    // This may wait, so it comes before the readings that would be outdated by then.
    let groups = cluster.groups()?;
    let mut topics = cluster.topics()?;
    // In a cluster, the controller takes the leader from an offline partition. The cores of one host may appear as nodes.
    let nodes = cluster.nodes();
    if (nodes.iter()).all(|it| (it - nodes[0]) % CORE_NODE_ID_STEP == 0) {
        cluster.ends(&mut topics)?;
    }
    let partitions: Vec<_> = topics.iter().flat_map(|topic| &topic.partitions).collect();
    let offline = partitions.iter().filter(|it| it.leader < 0).count();
    let behind = partitions
        .iter()
        .filter(|it| it.isr.len() < it.replicas.len())
        .count();
    let (sizes, disks) = cluster.sizes()?;
    let full = disks.iter().filter(|disk| {
        let free = disk.usable_bytes.zip(disk.total_bytes);
        free.is_some_and(|(free, total)| is_nearly_full(free, total))
    });
    let full: Vec<_> = full
        .map(|disk| format!("{} of node {}", disk.directory, disk.node))
        .collect();
    let health = match (offline, behind, full.is_empty()) {
        (0, 0, true) => "healthy".to_owned(),
        (0, 0, false) => format!("less than {FREE_PERCENT_MIN}% free: {}", full.join(", ")),
        (0, _, _) => format!("{behind} partitions lack a replica"),
        _ => format!("{offline} partitions are offline"),
    };
    let free = disks.iter().filter_map(|disk| disk.usable_bytes).min();
    let fields: [(&str, Cell); 8] = [
        ("health", Cell::Text(health)),
        ("brokers", Cell::Count(cluster.nodes().len() as i64)),
        ("topics", Cell::Count(topics.len() as i64)),
        ("partitions", Cell::Count(partitions.len() as i64)),
        ("offline partitions", Cell::Count(offline as i64)),
        ("groups", Cell::Count(groups.len() as i64)),
        ("size without replicas", Cell::Bytes(sizes.values().sum())),
        (
            "free on the fullest disk",
            free.map_or(Cell::None, Cell::Bytes),
        ),
    ];
    if args.server.json {
        let field = |(name, value): &(&str, Cell)| (name.replace(' ', "_"), value.json());
        terminal::print_json(fields.iter().map(field).collect::<Value>())?;
    } else {
        let rows = fields.map(|(name, value)| vec![Cell::text(name), value]);
        args.server.show(&Table {
            columns: &["cluster", "value"],
            rows: rows.into(),
        })?;
    }
    Ok(match offline {
        0 => ExitCode::SUCCESS,
        _ => ExitCode::FAILURE,
    })
}
