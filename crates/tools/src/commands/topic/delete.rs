//! `ringlog topic delete`.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use clap::Args;
use ringlog_client::leaders::Topic;
use ringlog_client::offsets::{Offsets, places};
use ringlog_client::topics::remove_described;
use ringlog_client::{ClientError, Cluster};

use super::outcome::{self, Outcome, apply_to_each, exit_code};
use crate::commands::table::{Cell, Table};
use crate::commands::topic_patterns::{TopicPatterns, distinct_names, nothing_selected};
use crate::commands::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::io::terminal;
use crate::metadata::topic_name::REMOTE_LOG_METADATA;
use crate::protocol::ErrorCode;

/// The columns of the plan, and then those of the result.
const COLUMNS: [&str; 6] = [
    "topic",
    "partitions",
    "deleted_records",
    "read_by_groups",
    "result",
    "error",
];
const PLAN_COLUMNS: usize = 4;

const ABSENT: &str = "absent";

#[derive(Clone, Debug, Args)]
pub(super) struct DeleteArgs {
    /// The topics to delete.
    #[arg(value_name = "NAME", required = true)]
    names: Vec<String>,
    /// Treat each name as a regular expression that must match a whole topic name. Internal topics, and topics that
    /// begin with _, are never selected.
    #[arg(short, long)]
    regex: bool,
    /// Succeed if a topic does not exist, or if no topic matches.
    #[arg(long)]
    if_exists: bool,
    /// Apply the change. Without --yes, the command only prints its plan.
    #[arg(long)]
    yes: bool,
}

/// What became of each topic, by name. A topic that is only planned has no entry.
type Outcomes = BTreeMap<String, Outcome>;

pub(super) fn run(
    server: &ServerArgs,
    cluster: &mut Cluster,
    args: &DeleteArgs,
) -> Result<ExitCode, CommandError> {
    if args.regex {
        let topics = TopicPatterns::new(cluster, &args.names)?.select(cluster)?;
        if topics.is_empty() && !args.if_exists {
            return Err(nothing_selected());
        }
        return delete_several(server, cluster, args, topics, Outcomes::new());
    }
    let names = distinct_names(&args.names)?;
    if args.names.len() == 1 {
        return delete_one(server, cluster, args, names[0]);
    }
    let (mut topics, mut outcomes) = (Vec::new(), Outcomes::new());
    for name in names {
        let outcome = match cluster.topic(name) {
            Ok(topic) => {
                topics.push(topic);
                continue;
            }
            Err(error) if args.tolerates(&error) => Outcome::Done(ABSENT),
            Err(error) if error.is_transient() => return Err(error.into()),
            Err(error) => Outcome::Failed(error),
        };
        outcomes.insert(name.to_owned(), outcome);
    }
    topics.sort_unstable_by(|a, b| a.name.cmp(&b.name));
    delete_several(server, cluster, args, topics, outcomes)
}

impl DeleteArgs {
    fn tolerates(&self, error: &ClientError) -> bool {
        self.if_exists
            && (matches!(error, ClientError::Unknown { .. })
                || error.is(ErrorCode::UnknownTopicOrPartition))
    }

    /// Returns the word for the column `result`.
    fn delete(&self, cluster: &mut Cluster, topic: &Topic) -> Result<&'static str, ClientError> {
        match remove_described(cluster, topic) {
            Err(error) if self.tolerates(&error) => Ok(ABSENT),
            removed => removed.map(|()| "deleted"),
        }
    }
}

/// For a single name, the output is the plan, and a failure is the error of the command.
fn delete_one(
    server: &ServerArgs,
    cluster: &mut Cluster,
    args: &DeleteArgs,
    name: &str,
) -> Result<ExitCode, CommandError> {
    let topic = match cluster.topic(name) {
        Err(error) if args.tolerates(&error) => {
            terminal::note(format!("The topic {name} does not exist."));
            return server.show(&plan(cluster, &mut [])?);
        }
        topic => topic?,
    };
    let mut topics = [topic];
    if !server.is_confirmed(args.yes, &plan(cluster, &mut topics)?)? {
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    args.delete(cluster, &topics[0])?;
    Ok(ExitCode::SUCCESS)
}

/// `outcomes` has the names that were not found. People see the plan before the first deletion, and programs get one JSON document.
fn delete_several(
    server: &ServerArgs,
    cluster: &mut Cluster,
    args: &DeleteArgs,
    mut topics: Vec<Topic>,
    mut outcomes: Outcomes,
) -> Result<ExitCode, CommandError> {
    let plan = plan(cluster, &mut topics)?;
    if !server.json && !topics.is_empty() {
        server.show(&plan)?;
    }
    let names = topics.iter().map(|it| it.name.as_str());
    if args.yes {
        let by_name = BTreeMap::from_iter(names.clone().zip(&topics));
        let applied = apply_to_each(names.clone(), |name| args.delete(cluster, by_name[name]));
        outcomes.extend(names.clone().map(str::to_owned).zip(applied));
    }
    if server.json {
        server.show(&with_outcomes(names.zip(plan.rows).collect(), &outcomes))?;
    } else if !outcomes.is_empty() {
        terminal::print(if topics.is_empty() { "" } else { "\n" })?;
        let results = outcome::table(outcomes.iter().map(|(name, it)| (&**name, it)));
        server.show(&results.without_blank(&["error"]))?;
    }
    let code = exit_code(outcomes.values());
    // A plan that cannot succeed is a failure, so that a script notices a misspelled name before it adds --yes.
    match topics.is_empty() || server.confirms(args.yes) || code != ExitCode::SUCCESS {
        true => Ok(code),
        false => Ok(ExitCode::from(NOT_CONFIRMED)),
    }
}

/// One row for each topic that has a row in the plan, an outcome, or both.
fn with_outcomes<'a>(mut planned: BTreeMap<&'a str, Vec<Cell>>, outcomes: &'a Outcomes) -> Table {
    for (name, outcome) in outcomes {
        let row = planned
            .entry(name)
            .or_insert_with(|| vec![Cell::text(name)]);
        row.resize(PLAN_COLUMNS, Cell::None);
        row.extend(outcome.cells());
    }
    let mut rows = Vec::from_iter(planned.into_values());
    rows.iter_mut()
        .for_each(|it| it.resize(COLUMNS.len(), Cell::None));
    Table {
        columns: &COLUMNS,
        rows,
    }
}

/// What the deletion of each topic would destroy. Also prints the warnings. The topics must be sorted by name.
fn plan(cluster: &mut Cluster, topics: &mut [Topic]) -> Result<Table, CommandError> {
    let [starts, ends] = cluster.extents(topics)?;
    let all_topics = cluster.topics()?;
    let list = cluster.survey_groups(&all_topics)?;
    let progress = cluster.progress(&list.groups, topics)?;
    let has_all_groups = list.gap.is_none() && progress.len() == list.groups.len();
    if !has_all_groups && !topics.is_empty() {
        terminal::note("Warning: some groups could not be checked, so the plan may omit readers.");
    }
    let mut readers = BTreeMap::<&str, BTreeSet<&str>>::new();
    for (group, partitions) in &progress {
        for (topic, _) in partitions.keys() {
            readers.entry(topic).or_default().insert(group);
        }
    }
    let row = |topic: &Topic| {
        let groups = readers.remove(&*topic.name).unwrap_or_default();
        vec![
            Cell::text(&topic.name),
            Cell::Count(topic.partitions.len() as i64),
            count_records(topic, &starts, &ends).map_or(Cell::Unknown, Cell::Count),
            match groups.is_empty() && !has_all_groups {
                true => Cell::Unknown,
                false => Cell::Text(Vec::from_iter(groups).join(", ")),
            },
        ]
    };
    let rows = topics.iter().map(row).collect();
    if topics.iter().any(|it| it.name == REMOTE_LOG_METADATA) {
        let topic = if topics.len() == 1 {
            "this topic"
        } else {
            REMOTE_LOG_METADATA
        };
        terminal::note(format!(
            "Warning: without {topic}, the brokers cannot find the records of any topic in remote storage."
        ));
    }
    Ok(Table {
        columns: &COLUMNS[..PLAN_COLUMNS],
        rows,
    })
}

/// Prints a warning and returns `None` if a partition cannot be counted.
fn count_records(topic: &Topic, starts: &Offsets, ends: &Offsets) -> Option<i64> {
    places(topic).try_fold(0, |sum, place| {
        let Some((start, end)) = starts.get(&place).zip(ends.get(&place)) else {
            let (name, index) = place;
            terminal::note(format!(
                "Warning: {name}-{index} has no leader that answers. Its records cannot be counted, but they are deleted, too."
            ));
            return None;
        };
        Some(sum + (end - start).max(0))
    })
}
