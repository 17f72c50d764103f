//! `ringlog dlq`. It prints the results of [`letters`] and [`redrive()`].

pub(crate) mod args;

use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::{Args, Subcommand};
use ringlog_client::admin::letters::{self, Letter, Queue, Selection};
use ringlog_client::admin::redrive::{Order, Progress, redrive};
use ringlog_client::{Cluster, values};

use super::table::{Cell, Table};
use super::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::io::terminal;
use args::{RedriveArgs, SelectionArgs};

/// The time between two lines about the progress of a redrive.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Clone, Debug, Args)]
pub struct DlqArgs {
    #[command(flatten)]
    server: ServerArgs,
    #[command(subcommand)]
    command: Option<DlqCommand>,
}

#[derive(Clone, Debug, Subcommand)]
enum DlqCommand {
    /// List the dead-letter topics and their groups (the default).
    List,
    /// Show the records in a dead-letter topic.
    Show {
        /// The dead-letter topic.
        topic: String,
        #[command(flatten)]
        selection: SelectionArgs,
        /// Stop after this number of dead-letter records.
        #[arg(short = 'n', long, value_name = "N", default_value_t = 100)]
        count: usize,
    },
    /// Write dead-letter records back to their original topics.
    ///
    /// The command resumes where the previous redrive stopped.
    Redrive(RedriveArgs),
    /// Delete all records in a dead-letter topic.
    Purge {
        /// The dead-letter topic.
        topic: String,
        /// Apply the change. Without --yes, the command only prints its plan.
        #[arg(long)]
        yes: bool,
    },
}

pub(crate) fn run(args: &DlqArgs) -> Result<ExitCode, CommandError> {
    let (server, cluster) = (&args.server, &mut args.server.connect()?);
    match &args.command {
        None | Some(DlqCommand::List) => list(server, cluster),
        Some(DlqCommand::Show {
            topic,
            selection,
            count,
        }) => show(server, cluster, topic, &selection.clone().into(), *count),
        Some(DlqCommand::Redrive(order)) => put_back(server, cluster, &order.clone().into()),
        Some(DlqCommand::Purge { topic, yes }) => purge(server, cluster, topic, *yes),
    }
}

fn list(server: &ServerArgs, cluster: &mut Cluster) -> Result<ExitCode, CommandError> {
    let queues = letters::list(cluster)?;
    let row = |queue: &Queue| {
        let count = queue.letters.as_ref().map(|it| Cell::count(it.total()));
        let groups = (!queue.groups.is_empty()).then(|| Cell::Text(queue.groups.join(",")));
        let cells = [Some(Cell::text(&queue.topic)), count, groups];
        cells.map(|it| it.unwrap_or(Cell::None)).to_vec()
    };
    server.show(&Table {
        columns: &["topic", "letters", "groups"],
        rows: queues.iter().map(row).collect(),
    })?;
    let mut offline = Vec::new();
    for Queue { topic, letters, .. } in &queues {
        match letters {
            Some(letters) => offline.extend(leaderless(topic, &letters.offline)),
            None => terminal::note(format!(
                "{topic} cannot receive dead-letter records: it must exist, with errors.deadletterqueue.group.enable=true"
            )),
        }
    }
    complete_but_for(&offline)
}

fn show(
    server: &ServerArgs,
    cluster: &mut Cluster,
    topic: &str,
    selection: &Selection,
    count: usize,
) -> Result<ExitCode, CommandError> {
    let (mut rows, mut offline, mut next) = (Vec::new(), Vec::new(), Some((0, 0)));
    while let Some(from) = next.filter(|_| rows.len() < count) {
        let page = letters::show(cluster, topic, selection, from, count - rows.len())?;
        rows.extend(page.letters.iter().map(row));
        (offline, next) = (page.offline, page.next);
    }
    let columns = &[
        "letter",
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
    server.show(&Table { columns, rows })?;
    complete_but_for(&leaderless(topic, &offline))
}

fn row(letter: &Letter) -> Vec<Cell> {
    let text = |bytes: &Option<Vec<u8>>| {
        let text = bytes.as_deref().map(String::from_utf8_lossy);
        text.map_or(Cell::None, Cell::text)
    };
    let record = &letter.record;
    vec![
        Cell::Text(format!("{}:{}", record.partition, record.offset)),
        Cell::text(values::date(record.time)),
        Cell::text(&letter.group),
        Cell::text(&letter.topic),
        Cell::Count(letter.partition.into()),
        Cell::Count(letter.offset),
        letter.deliveries.map_or(Cell::None, Cell::Count),
        letter.cause.as_ref().map_or(Cell::None, Cell::text),
        text(&record.key),
        text(&record.value),
    ]
}

fn put_back(
    server: &ServerArgs,
    cluster: &mut Cluster,
    order: &Order,
) -> Result<ExitCode, CommandError> {
    let mut last_line = Instant::now();
    let report = redrive(cluster, order, &mut |progress| match progress {
        Progress::Skipped((partition, offset), why) => {
            terminal::note(format!(
                "skipping the dead-letter record {partition}:{offset}: {why}"
            ));
        }
        Progress::Step(report) if order.yes && last_line.elapsed() >= PROGRESS_INTERVAL => {
            terminal::note(format!(
                "{} redriven, {} left",
                report.redriven, report.left
            ));
            last_line = Instant::now();
        }
        Progress::Step(_) => {}
    })?;
    let counts = [
        report.redriven,
        report.too_often,
        report.gone,
        report.refused,
        report.left,
    ];
    let table = Table {
        columns: &["redriven", "too_often", "record_is_gone", "refused", "left"],
        rows: vec![counts.map(|count| Cell::Count(count as i64)).to_vec()],
    };
    let is_confirmed = server.is_confirmed(order.yes, &table)?;
    let stuck = report.stuck.iter();
    let stuck = stuck.map(|(partition, why)| format!("{}-{partition}: {why}", order.topic));
    let success = complete_but_for(&stuck.collect::<Vec<_>>())?;
    Ok(match is_confirmed {
        true => success,
        false => ExitCode::from(NOT_CONFIRMED),
    })
}

fn purge(
    server: &ServerArgs,
    cluster: &mut Cluster,
    topic: &str,
    yes: bool,
) -> Result<ExitCode, CommandError> {
    let plan = letters::plan_purge(cluster, topic)?;
    let rows = plan.offsets.iter().map(|(partition, offsets)| {
        let counts = [(*partition).into(), offsets.end - offsets.start];
        counts.map(Cell::Count).to_vec()
    });
    let table = Table {
        columns: &["partition", "deleted_letters"],
        rows: rows.collect(),
    };
    if !server.is_confirmed(yes, &table)? {
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    letters::purge(cluster, topic, &plan)?;
    complete_but_for(&leaderless(topic, &plan.offline))
}

fn leaderless(topic: &str, partitions: &[i32]) -> Vec<String> {
    let named = |partition| format!("{topic}-{partition}: it has no leader");
    partitions.iter().map(named).collect()
}

/// Fails if a command has left partitions out. Each text names one, with the reason.
fn complete_but_for(partitions: &[String]) -> Result<ExitCode, CommandError> {
    match partitions {
        [] => Ok(ExitCode::SUCCESS),
        _ => Err(CommandError::Usage(format!(
            "dead-letter records were left out, so run the command again later. {}",
            partitions.join("; ")
        ))),
    }
}
