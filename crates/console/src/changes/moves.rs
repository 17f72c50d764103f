//! `/api/cluster/reassign`, `/api/cluster/cancel` and `/api/cluster/unthrottle`. A request only starts reassignments. The
//! controller completes them.

use std::collections::BTreeSet;
use std::num::NonZeroU16;

use axum::http::StatusCode;
use ringlog_client::Cluster;
use ringlog_client::admin::health::are_down;
use ringlog_client::admin::reassignments::{Moving, under_way};
use ringlog_client::leaders::{Place, Topic};
use ringlog_client::values::{self, some};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::plan::{
    Plan, Request, confirmed_steps, fingerprint, nothing_to_do, outdated, require_on_cluster,
};
use crate::access::Operation;
use crate::base::TopicId;
use crate::http::{Body, Failure};
use crate::limits::CONSOLE_ROWS_MAX;
use crate::protocol::ApiKey;
use crate::tools::commands::changes::{self, Goal, Layout, Targets, Throttles};
use crate::tools::commands::views::{Cell, Table};
use crate::workers::{Brokers, Outcome, Reply};

/// At a lower rate in bytes per second, a reassignment practically never ends. The unit was probably forgotten.
const PLAUSIBLE_THROTTLE_MIN: i64 = 100_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Reassignment {
    goal: Wanted,
    /// Bytes per second, such as `50MB`.
    throttle: Option<String>,
}

/// The commands of `ringlog cluster` with these names.
#[derive(Deserialize)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
enum Wanted {
    Balance,
    Drain(i32),
    Move {
        topic: String,
        #[serde(default)]
        partitions: Vec<i32>,
        to: Vec<i32>,
    },
    Replicas {
        topic: String,
        count: NonZeroU16,
    },
}

impl Wanted {
    fn goal(&self) -> Outcome<Goal<'_>> {
        Ok(match self {
            Wanted::Balance => Goal::Balance,
            Wanted::Drain(broker) => Goal::Drain(*broker),
            Wanted::Move { to, .. }
                if to.is_empty() || BTreeSet::from_iter(to).len() < to.len() =>
            {
                return Err(Failure::wrong(
                    "Name at least one target broker, and each broker only once.",
                ));
            }
            Wanted::Move {
                topic,
                partitions,
                to,
            } => Goal::Place {
                topic,
                partitions,
                brokers: to,
            },
            Wanted::Replicas { topic, count } => Goal::Replicas {
                topic,
                count: count.get().into(),
            },
        })
    }
}

/// What the user has confirmed.
#[derive(Deserialize, Serialize)]
struct Steps {
    /// The [`purpose`] of the plan, so that its confirmation starts no other change.
    purpose: String,
    moves: Vec<Step>,
}

/// Everything in a plan except its moves.
fn purpose(layout: &Layout, goal: Goal<'_>, rate: Option<i64>) -> String {
    let cordoned = changes::broker_to_cordon(layout, goal);
    let covered = covered_partitions(&layout.topics, goal);
    fingerprint(&format!("{goal:?} {rate:?} {cordoned:?} {covered:?}"))
}

/// The partitions of a goal that is about a whole topic or broker. If there are new ones, an older plan misses the goal.
fn covered_partitions(topics: &[Topic], goal: Goal<'_>) -> Vec<(TopicId, i32)> {
    let mut covered = Vec::new();
    for topic in topics {
        let partitions = topic.partitions.iter().filter(|it| match goal {
            Goal::Drain(broker) => it.replicas.contains(&broker),
            Goal::Place {
                topic: name,
                partitions: [],
                ..
            }
            | Goal::Replicas { topic: name, .. } => topic.name == name,
            Goal::Place { .. } | Goal::Balance => false,
        });
        covered.extend(partitions.map(|it| (topic.id, it.index)));
    }
    covered
}

/// One move of a confirmed plan. The planner weighs sizes, so it may choose other moves a moment later.
#[derive(Deserialize, Serialize)]
struct Step {
    place: Place,
    topic_id: String,
    from: Vec<i32>,
    to: Vec<i32>,
}

impl Step {
    /// The move of a partition from its current replicas. `None` if the partition does not exist.
    fn new(layout: &Layout, place: &Place, to: &[i32]) -> Option<Step> {
        let topic = layout.topic(&place.0).ok()?;
        Some(Step {
            place: place.clone(),
            topic_id: topic.id.to_string(),
            from: topic.partition(place.1)?.replicas.clone(),
            to: to.to_vec(),
        })
    }

    fn is_current(&self, layout: &Layout) -> bool {
        let now = Step::new(layout, &self.place, &self.to);
        now.is_some_and(|now| now.topic_id == self.topic_id && now.from == self.from)
    }
}

pub(super) async fn reassign(
    brokers: Brokers,
    Body(request): Body<Request<Reassignment>>,
) -> Reply {
    let Request { change, confirm } = request;
    require_on_cluster(
        &brokers,
        ApiKey::AlterPartitionReassignments,
        Operation::Alter,
    )?;
    if change.throttle.is_some() || matches!(change.goal, Wanted::Drain(_)) {
        require_on_cluster(
            &brokers,
            ApiKey::IncrementalAlterConfigs,
            Operation::AlterConfigs,
        )?;
    }
    let rate = change.throttle.as_deref().map(parse_throttle).transpose()?;
    let work = move |cluster: &mut Cluster| {
        let goal = change.goal.goal()?;
        if let Some((topic, partition)) = changes::blocking_move(cluster, goal)? {
            let why = format!(
                "{topic}-{partition} is being reassigned. Wait for that reassignment, or cancel it first."
            );
            return Err(Failure::new(StatusCode::CONFLICT, why));
        }
        let layout = Layout::read(cluster)?;
        match &confirm {
            None => plan(cluster, &layout, goal, rate),
            Some(confirm) => start(cluster, &layout, goal, rate, confirmed_steps(confirm)?),
        }
    };
    brokers.ask(work).await
}

fn parse_throttle(text: &str) -> Outcome<i64> {
    let wrong = |why: &str| Failure::wrong(format!("The throttle is invalid: {why}."));
    match values::bytes(text) {
        Ok(rate @ 1..) => Ok(rate),
        Ok(_) => Err(wrong("give a rate above 0")),
        Err(why) => Err(wrong(&why.to_string())),
    }
}

fn plan(cluster: &mut Cluster, layout: &Layout, goal: Goal<'_>, rate: Option<i64>) -> Outcome {
    let all = layout.targets(goal)?;
    changes::check_stays_reduced(cluster, layout, &all)?;
    let cordoned = changes::broker_to_cordon(layout, goal);
    if all.is_empty() && cordoned.is_none() {
        return nothing_to_do("Nothing needs to move.", None);
    }
    let postponed = all.len().saturating_sub(CONSOLE_ROWS_MAX);
    let targets = Targets::from_iter(all.into_iter().take(CONSOLE_ROWS_MAX));
    let mut table = changes::move_table(layout, &targets);
    let copies = table
        .rows
        .iter()
        .any(|row| !matches!(row.last(), Some(Cell::Bytes(0))));
    // The page would round the sizes differently than the summary does.
    for cell in table.rows.iter_mut().flatten() {
        if let Cell::Bytes(bytes) = *cell {
            *cell = Cell::Text(values::size(bytes));
        }
    }
    let mut plan = Plan::new(changes::move_summary(layout, &targets), Some(table));
    plan.warnings = changes::move_warnings(layout, &targets);
    if postponed > 0 {
        plan.warnings.push(format!(
            "The console starts at most {CONSOLE_ROWS_MAX} reassignments at a time. When they have finished, repeat this for the remaining {}.",
            some(postponed, "partition")
        ));
    }
    if let Some(broker) = cordoned {
        plan.warnings.push(format!(
            "Broker {broker} will be cordoned. It gets no new replicas until you restore the default of its setting cordoned.log.dirs."
        ));
    }
    plan.warnings.extend(copies.then(|| throttle_warning(rate)));
    let steps = targets
        .iter()
        .filter_map(|(place, to)| Step::new(layout, place, to));
    plan.show_with_steps(&Steps {
        purpose: purpose(layout, goal, rate),
        moves: steps.collect(),
    })
}

fn throttle_warning(rate: Option<i64>) -> String {
    let Some(rate) = rate else {
        return "All partitions are copied at once and without a throttle, which can slow down clients.".to_owned();
    };
    let is_low = rate < PLAUSIBLE_THROTTLE_MIN;
    format!(
        "Each broker copies at most {}/s{}. The throttle stays after the reassignments have finished: select Remove throttles then.",
        values::size(rate.unsigned_abs()),
        if is_low {
            ", so the reassignments may never finish"
        } else {
            ""
        }
    )
}

fn start(
    cluster: &mut Cluster,
    layout: &Layout,
    goal: Goal<'_>,
    rate: Option<i64>,
    steps: Steps,
) -> Outcome {
    if steps.purpose != purpose(layout, goal, rate)
        || steps.moves.len() > CONSOLE_ROWS_MAX
        || !steps.moves.iter().all(|it| it.is_current(layout))
    {
        return Err(outdated());
    }
    let targets = Targets::from_iter(steps.moves.into_iter().map(|it| (it.place, it.to)));
    let cordoned = changes::broker_to_cordon(layout, goal);
    if let Some(broker) = cordoned {
        changes::cordon(cluster, broker)?;
    }
    // The cordon is not undone, because some of the reassignments may have started.
    start_moves(cluster, layout, &targets, rate).map_err(|mut failure| {
        if let Some(broker) = cordoned {
            failure.why = format!(
                "{} Broker {broker} stays cordoned: drain it again, or restore the default of its setting cordoned.log.dirs.",
                failure.why
            );
        }
        failure
    })
}

fn start_moves(
    cluster: &mut Cluster,
    layout: &Layout,
    targets: &Targets,
    rate: Option<i64>,
) -> Outcome {
    let throttle = rate.map(|rate| changes::throttle(cluster, layout, targets, rate));
    let is_throttled = throttle.transpose()?.is_some();
    let moves = Vec::from_iter(targets.iter().map(|(place, to)| (place, Some(to))));
    changes::reassign(cluster, &moves).map_err(|error| {
        let mut failure = Failure::from(error);
        // Some of the reassignments may have started, and those need the throttle.
        if is_throttled {
            failure.why +=
                " The throttle is set: select Remove throttles if no reassignment needs it.";
        }
        failure
    })?;
    Ok(json!({}))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Cancellation {
    /// A topic and a partition. Without it, all reassignments are canceled.
    only: Option<Place>,
}

pub(super) async fn cancel(brokers: Brokers, Body(request): Body<Request<Cancellation>>) -> Reply {
    require_on_cluster(
        &brokers,
        ApiKey::AlterPartitionReassignments,
        Operation::Alter,
    )?;
    let Request { change, confirm } = request;
    let work = move |cluster: &mut Cluster| {
        let mut moves = under_way(cluster)?;
        moves.retain(|place, _| change.only.as_ref().is_none_or(|only| only == place));
        if moves.is_empty() {
            return nothing_to_do("There is no reassignment to cancel.", confirm.as_deref());
        }
        let row = |(place, it): (&Place, &Moving)| {
            vec![
                Cell::text(&place.0),
                Cell::Count(place.1.into()),
                Cell::Nodes(it.without(&it.removing)),
                Cell::Nodes(it.without(&it.adding)),
            ]
        };
        let table = Table {
            columns: &["topic", "partition", "target", "new_replicas"],
            rows: moves.iter().map(row).collect(),
        };
        let summary = format!(
            "This cancels {}, and deletes the incomplete copies. Throttles stay until you remove them.",
            some(moves.len(), "reassignment")
        );
        let canceled = Vec::from_iter(moves.keys().map(|place| (place, None)));
        Plan::new(summary, Some(table)).show_or_apply(confirm.as_deref(), || {
            Ok(changes::reassign(cluster, &canceled)?)
        })
    };
    brokers.ask(work).await
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct AllThrottles {}

pub(super) async fn unthrottle(
    brokers: Brokers,
    Body(request): Body<Request<AllThrottles>>,
) -> Reply {
    require_on_cluster(
        &brokers,
        ApiKey::IncrementalAlterConfigs,
        Operation::AlterConfigs,
    )?;
    let work = move |cluster: &mut Cluster| {
        let (confirm, topics) = (request.confirm.as_deref(), cluster.topics()?);
        let Throttles {
            plan: table,
            undo,
            down,
        } = Throttles::find(cluster, &topics)?;
        let unknown = are_down("broker", &down)
            .map(|why| format!("A throttled rate may remain, because {why}."));
        if table.rows.is_empty() {
            let reason = format!("No throttle was found. {}", unknown.unwrap_or_default());
            return nothing_to_do(reason.trim_end(), confirm);
        }
        let summary = format!(
            "This removes {}.",
            some(table.rows.len(), "throttle setting")
        );
        let mut plan = Plan::new(summary, Some(table));
        if !under_way(cluster)?.is_empty() {
            let why = "Reassignments are still in progress. They will copy at full speed.";
            plan.warnings.push(why.to_owned());
        }
        plan.warnings.extend(unknown);
        plan.show_or_apply(confirm, || Ok(undo.undo(cluster)?))
    };
    brokers.ask(work).await
}
