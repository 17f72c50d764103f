//! `ringlog cluster elect`.

use std::process::ExitCode;

use clap::Args;

use super::unclean;
use crate::cluster::nodes::{Cluster, Partition, Place};
use crate::cluster::routes::by_topic;
use crate::cluster::table::{Cell, Table};
use crate::cluster::topic::narrow;
use crate::cluster::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::io::terminal;
use crate::net::client::{ClientError, check_with};
use crate::protocol::messages::elect_leaders::TopicPartitions;
use crate::protocol::messages::{ElectLeadersRequest, ElectLeadersResponse};
use crate::protocol::{ApiKey, ErrorCode};

/// Kafka's controller refuses a request that needs more than 10,000 records.
pub(super) const PARTITIONS_PER_REQUEST: usize = 1000;

#[derive(Clone, Debug, Args)]
pub(super) struct ElectArgs {
    /// Only this topic.
    topic: Option<String>,
    /// Only these partitions of it.
    #[arg(
        short,
        long,
        value_name = "N,…",
        value_delimiter = ',',
        requires = "topic"
    )]
    partition: Vec<i32>,
    /// Instead, give partitions without a leader the most complete replica that runs. The records that it lacks are lost.
    #[arg(long)]
    unclean: bool,
    /// Make the change. Without this, the command only shows its plan.
    #[arg(long)]
    yes: bool,
}

/// True if the preferred leader could lead, but does not.
pub(super) fn has_other_leader(partition: &Partition) -> bool {
    let preferred = partition.replicas.first();
    preferred.is_some_and(|it| {
        partition.leader >= 0 && *it != partition.leader && partition.isr.contains(it)
    })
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
    let (mut places, mut rows) = (Vec::new(), Vec::new());
    for topic in &topics {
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
    server.show(&Table {
        columns: &["topic", "partition", "leader", "new_leader"],
        rows,
    })?;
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

/// Holds all elections, even if one fails.
pub(super) fn elect(
    cluster: &mut Cluster,
    places: &[Place],
    is_unclean: bool,
) -> Result<(), ClientError> {
    let mut places = Vec::from_iter(places.iter().map(|it| (it.0.as_str(), it.1)));
    places.sort_unstable();
    let mut result = Ok(());
    for places in places.chunks(PARTITIONS_PER_REQUEST) {
        let request = ElectLeadersRequest {
            election_type: is_unclean.into(),
            topic_partitions: Some(
                by_topic(places)
                    .map(|(topic, partitions)| TopicPartitions { topic, partitions })
                    .collect(),
            ),
            timeout_ms: cluster.timeout_ms(),
        };
        let answer = cluster.ask(ApiKey::ElectLeaders, &request)?;
        let response: ElectLeadersResponse<'_> = answer.read()?;
        check_with(response.error_code, None, || "electing leaders".to_owned())?;
        for topic in &response.replica_election_results {
            for it in topic
                .partition_result
                .iter()
                .filter(|it| it.error_code != ErrorCode::ElectionNotNeeded.code())
            {
                let what = || format!("electing a leader for {}-{}", topic.topic, it.partition_id);
                result = result.and(check_with(it.error_code, it.error_message, what));
            }
        }
    }
    result
}
