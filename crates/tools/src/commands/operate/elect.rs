//! `ringlog cluster elect`.

use std::process::ExitCode;

use clap::Args;
use ringlog_client::Cluster;
use ringlog_client::leaders::{Place, Topic};

use super::leadership::{elect, has_other_leader};
use super::unclean;
use crate::commands::table::{Cell, Table};
use crate::commands::topic::narrow;
use crate::commands::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::io::terminal;

#[derive(Clone, Debug, Args)]
pub(super) struct ElectArgs {
    /// Elect leaders only for this topic.
    topic: Option<String>,
    /// Elect leaders only for these partitions of the topic.
    #[arg(
        short,
        long,
        value_name = "N,…",
        value_delimiter = ',',
        requires = "topic"
    )]
    partition: Vec<i32>,
    /// Run an unclean election instead: for each partition without a leader, elect the most complete running replica.
    /// Records that this replica lacks are lost.
    #[arg(long)]
    unclean: bool,
    /// Apply the change. Without --yes, the command only prints its plan.
    #[arg(long)]
    yes: bool,
}

pub(super) fn run(
    server: &ServerArgs,
    cluster: &mut Cluster,
    asked: &ElectArgs,
) -> Result<ExitCode, CommandError> {
    let topics = match &asked.topic {
        Some(name) => vec![narrow(cluster.topic(name)?, &asked.partition)?],
        None => cluster.topics()?,
    };
    if asked.unclean {
        return unclean::run(server, cluster, &topics, asked.yes);
    }
    let (places, plan) = preferred_elections(cluster, &topics);
    server.show(&plan)?;
    if places.is_empty() {
        terminal::note("No partition needs an election that could succeed.");
        return Ok(ExitCode::SUCCESS);
    }
    if !server.confirms(asked.yes) {
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    elect(cluster, &places, false)?;
    Ok(ExitCode::SUCCESS)
}

/// The partitions whose preferred leader could take over, and the plan for them.
pub fn preferred_elections(cluster: &Cluster, topics: &[Topic]) -> (Vec<Place>, Table) {
    let (mut places, mut rows) = (Vec::new(), Vec::new());
    for topic in topics {
        for it in topic.partitions.iter().filter(|it| has_other_leader(it)) {
            if let Some(next) = it.replicas.first().filter(|id| cluster.is_up(**id)) {
                rows.push(vec![
                    Cell::text(&topic.name),
                    Cell::Count(it.index.into()),
                    Cell::Id(it.leader.into()),
                    Cell::Id((*next).into()),
                ]);
                places.push((topic.name.clone(), it.index));
            }
        }
    }
    let columns = &["topic", "partition", "leader", "new_leader"];
    (places, Table { columns, rows })
}
