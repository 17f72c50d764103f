//! `/api/cluster/elect`.

use ringlog_client::Cluster;
use ringlog_client::leaders::Topic;
use ringlog_client::values::some;
use serde::Deserialize;

use super::plan::{Plan, Request, nothing_to_do, require_on_cluster};
use crate::access::Operation;
use crate::http::Body;
use crate::protocol::ApiKey;
use crate::tools::commands::changes::{self, UncleanPlan, preferred_elections};
use crate::workers::{Brokers, Outcome, Reply};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Election {
    /// Without a topic, the election covers all topics.
    topic: Option<String>,
    #[serde(default)]
    unclean: bool,
}

pub(super) async fn elect(brokers: Brokers, Body(request): Body<Request<Election>>) -> Reply {
    require_on_cluster(&brokers, ApiKey::ElectLeaders, Operation::Alter)?;
    let Request { change, confirm } = request;
    let work = move |cluster: &mut Cluster| {
        let topics = match &change.topic {
            Some(name) => vec![cluster.topic(name)?],
            None => cluster.topics()?,
        };
        match change.unclean {
            true => unclean(cluster, &topics, confirm.as_deref()),
            false => preferred(cluster, &topics, confirm.as_deref()),
        }
    };
    brokers.ask(work).await
}

fn preferred(cluster: &mut Cluster, topics: &[Topic], confirm: Option<&str>) -> Outcome {
    let (places, table) = preferred_elections(cluster, topics);
    if places.is_empty() {
        let reason =
            "No partition has an in-sync preferred replica that is not already its leader.";
        return nothing_to_do(reason, confirm);
    }
    let partitions = some(places.len(), "partition");
    let summary = format!("This elects the preferred leader of {partitions}. No records are lost.");
    Plan::new(summary, Some(table))
        .show_or_apply(confirm, || Ok(changes::elect(cluster, &places, false)?))
}

fn unclean(cluster: &mut Cluster, topics: &[Topic], confirm: Option<&str>) -> Outcome {
    let elections = UncleanPlan::new(cluster, topics)?;
    let table = elections.table(true);
    if table.rows.is_empty() {
        return nothing_to_do(
            "No offline partition has a running replica that could lead.",
            confirm,
        );
    }
    let partitions = some(table.rows.len(), "offline partition");
    let summary = format!("This elects the most complete running replica of {partitions}.");
    let mut plan = Plan::new(summary, Some(table));
    plan.warnings
        .extend(elections.warnings().into_iter().map(str::to_owned));
    plan.show_or_apply(confirm, || Ok(elections.apply(cluster)?))
}
