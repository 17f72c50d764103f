//! `ringlog dlq`.

use std::process::ExitCode;

use clap::{Args, Subcommand};

use super::config::{Resource, describe};
use super::letters::{Letter, Selection, read};
use super::nodes::{Cluster, EARLIEST, LATEST};
use super::redrive::{RedriveArgs, redrive};
use super::table::{Cell, Table};
use super::topic::trim;
use super::values::{self, Position};
use super::{CommandError, ServerArgs};

/// The setting that makes a topic a dead-letter topic.
const ENABLE: &str = "errors.deadletterqueue.group.enable";

#[derive(Clone, Debug, Args)]
pub struct DlqArgs {
    #[command(flatten)]
    server: ServerArgs,
    #[command(subcommand)]
    command: Option<DlqCommand>,
}

#[derive(Clone, Debug, Subcommand)]
enum DlqCommand {
    /// Show all dead-letter topics (the default).
    List,
    /// Show the dead letters of a topic.
    Show {
        topic: String,
        #[command(flatten)]
        selection: Selection,
        /// Stop after this number of letters.
        #[arg(short = 'n', long, value_name = "N", default_value_t = 100)]
        count: usize,
    },
    /// Write the records of dead letters to their topics again. Continues where the last run has ended.
    Redrive(RedriveArgs),
    /// Delete all dead letters of a topic.
    Purge {
        topic: String,
        /// Make the change. Without this, the command only shows its plan.
        #[arg(long)]
        yes: bool,
    },
}

pub fn run(args: &DlqArgs) -> Result<ExitCode, CommandError> {
    let (server, cluster) = (&args.server, &mut args.server.connect()?);
    match &args.command {
        None | Some(DlqCommand::List) => server.show(&list(cluster)?),
        Some(DlqCommand::Show {
            topic,
            selection,
            count,
        }) => server.show(&show(cluster, topic, selection, *count)?),
        Some(DlqCommand::Redrive(args)) => redrive(server, cluster, args),
        Some(DlqCommand::Purge { topic, yes }) => {
            cluster.topic(topic)?;
            if take_letters(cluster, &[topic])? != [true] {
                return Err(CommandError::Usage(format!(
                    "{topic} is no dead-letter topic: `ringlog topic trim` deletes the records of any topic"
                )));
            }
            trim(server, cluster, topic, Position::Latest, *yes)
        }
    }
}

/// For each topic, true if it is a dead-letter topic.
fn take_letters(cluster: &mut Cluster, topics: &[&str]) -> Result<Vec<bool>, CommandError> {
    let resources: Vec<_> = topics.iter().map(|name| Resource::Topic(name)).collect();
    let described = describe(cluster, &resources, Some(&[ENABLE]))?;
    let values = described.iter().map(|it| it.first()?.value.as_deref());
    Ok(values.map(|value| value == Some("true")).collect())
}

fn list(cluster: &mut Cluster) -> Result<Table, CommandError> {
    let topics = cluster.topics()?;
    let names: Vec<&str> = topics.iter().map(|topic| &*topic.name).collect();
    let mut rows = Vec::new();
    for (topic, _) in topics
        .iter()
        .zip(take_letters(cluster, &names)?)
        .filter(|it| it.1)
    {
        let start: i64 = cluster.offsets([topic], EARLIEST)?.values().sum();
        let end: i64 = cluster.offsets([topic], LATEST)?.values().sum();
        rows.push(vec![Cell::text(&topic.name), Cell::Count(end - start)]);
    }
    let columns = &["topic", "letters"];
    Ok(Table { columns, rows })
}

fn show(
    cluster: &mut Cluster,
    name: &str,
    selection: &Selection,
    count: usize,
) -> Result<Table, CommandError> {
    let topic = cluster.topic(name)?;
    let mut rows = Vec::new();
    for ((_, partition), mut next) in cluster.offsets([&topic], EARLIEST)? {
        while rows.len() < count
            && let Some((records, end)) = read(cluster, &topic, partition, next)?
        {
            let letters = records.iter().filter_map(Letter::of);
            let letters = letters.filter(|letter| selection.has(letter));
            rows.extend(letters.take(count - rows.len()).map(|it| row(&it)));
            next = end;
        }
    }
    let columns = &[
        "time",
        "group",
        "topic",
        "partition",
        "offset",
        "deliveries",
        "cause",
        "key",
        "value",
    ];
    Ok(Table { columns, rows })
}

fn row(letter: &Letter<'_>) -> Vec<Cell> {
    let text = |bytes: &Option<Vec<u8>>| {
        let text = bytes.as_deref().map(String::from_utf8_lossy);
        text.map_or(Cell::None, Cell::text)
    };
    vec![
        Cell::text(values::date(letter.record.time)),
        Cell::text(letter.group),
        Cell::text(letter.topic),
        Cell::Count(letter.partition.into()),
        Cell::Count(letter.offset),
        letter.deliveries.map_or(Cell::None, Cell::Count),
        letter.cause.map_or(Cell::None, Cell::text),
        text(&letter.record.key),
        text(&letter.record.value),
    ]
}
