//! `ringlog txn`.

mod requests;
mod search;

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Subcommand};
use ringlog_client::leaders::{LATEST, Topic};
use ringlog_client::values::{self, now_ms};
use ringlog_client::{ClientError, Cluster};

use super::table::{Cell, Table};
use super::topic::narrow;
use super::{CommandError, NOT_CONFIRMED, ServerArgs, name_before_command};
use crate::io::terminal;
use crate::metadata::topic_name::TRANSACTION_STATE;
pub use requests::Listed;
use requests::{Transaction, Unended};

#[derive(Clone, Debug, Args)]
pub struct TxnArgs {
    #[command(flatten)]
    server: ServerArgs,
    /// Describe this transactional ID instead of listing all IDs.
    name: Option<String>,
    #[command(subcommand)]
    command: Option<TxnCommand>,
}

#[derive(Clone, Debug, Subcommand)]
enum TxnCommand {
    /// List all transactional IDs (the default).
    List {
        /// List only the IDs that have an open transaction.
        #[arg(long)]
        open: bool,
    },
    /// Describe a transactional ID. Same as `ringlog txn NAME`.
    Describe {
        /// The transactional ID.
        name: String,
    },
    /// Find hanging transactions.
    ///
    /// A hanging transaction is open in a partition, but no coordinator will commit or abort it. It blocks consumers
    /// that use read_committed.
    Hanging {
        /// Search only this topic.
        #[arg(long)]
        topic: Option<String>,
        /// List only the transactions whose last record is older than this [default: transaction.max.timeout.ms].
        #[arg(long, value_name = "TIME", value_parser = values::span)]
        older_than: Option<Duration>,
    },
    /// Abort a transaction.
    ///
    /// With a transactional ID, the command aborts its open transaction and fences its producer. With --topic, it
    /// aborts a hanging transaction in one partition.
    Abort {
        /// The transactional ID.
        #[arg(required_unless_present = "topic", conflicts_with = "topic")]
        name: Option<String>,
        /// The topic of the hanging transaction.
        #[arg(long, requires_all = ["partition", "offset"])]
        topic: Option<String>,
        /// The partition of the hanging transaction.
        #[arg(short, long, requires = "topic")]
        partition: Option<i32>,
        /// The first offset of the hanging transaction in that partition.
        #[arg(long, visible_alias = "start-offset", requires = "topic")]
        offset: Option<i64>,
        /// Abort the transaction only if its last record is older than this [default: transaction.max.timeout.ms].
        #[arg(long, value_name = "TIME", value_parser = values::span, requires = "topic")]
        older_than: Option<Duration>,
        /// Apply the change. Without --yes, the command only prints its plan.
        #[arg(long)]
        yes: bool,
    },
}

pub(super) fn run(args: &TxnArgs) -> Result<ExitCode, CommandError> {
    let server = &args.server;
    server.on_cluster(|cluster| match (&args.command, &args.name) {
        (Some(_), Some(name)) => Err(name_before_command(name)),
        (None, None) => show_all(server, cluster, false),
        (Some(TxnCommand::List { open }), None) => show_all(server, cluster, *open),
        (None, Some(name)) | (Some(TxnCommand::Describe { name }), None) => {
            server.show(&listed(&[requests::one(cluster, name)?]))
        }
        (Some(TxnCommand::Hanging { topic, older_than }), None) => {
            let topics = match topic {
                Some(name) => vec![cluster.topic(name)?],
                None => cluster.topics()?,
            };
            let found = hanging(cluster, &topics, *older_than)?;
            server.show(&listed_hanging(cluster, &topics, &found)?)
        }
        (
            Some(TxnCommand::Abort {
                name: Some(name),
                yes,
                ..
            }),
            None,
        ) => abort(server, cluster, name, *yes),
        (
            Some(TxnCommand::Abort {
                topic,
                partition,
                offset,
                older_than,
                yes,
                ..
            }),
            None,
        ) => {
            let topic = cluster.topic(topic.as_deref().unwrap_or_default())?;
            abort_hanging(
                server,
                cluster,
                narrow(topic, partition.as_slice())?,
                (offset.unwrap_or(-1), *older_than),
                *yes,
            )
        }
    })
}

fn show_all(
    server: &ServerArgs,
    cluster: &mut Cluster,
    only_open: bool,
) -> Result<ExitCode, CommandError> {
    let is_wanted = |it: &Listed| !only_open || it.is_open;
    let all = chosen(cluster, &mut |all| {
        all.into_iter().filter(is_wanted).collect()
    })?;
    let states = cluster
        .topics()?
        .into_iter()
        .filter(|it| it.name == TRANSACTION_STATE);
    if states.flat_map(|it| it.partitions).any(|it| it.leader < 0) {
        terminal::note("Some coordinators are offline, so their transactions are missing.");
    }
    server.show(&all)
}

/// The transactional ids that `choose` returns. It gets all, by name.
pub fn chosen(
    cluster: &mut Cluster,
    choose: &mut dyn FnMut(Vec<Listed>) -> Vec<Listed>,
) -> Result<Table, ClientError> {
    Ok(listed(&requests::list_some(cluster, &[], choose)?))
}

/// The transactions that hang in any topic, and what the search could not cover.
pub fn all_hanging(cluster: &mut Cluster) -> Result<(Table, Option<String>), CommandError> {
    let topics = cluster.topics()?;
    let found = search::find(cluster, &topics, None)?;
    Ok((
        listed_hanging(cluster, &topics, &found.hanging)?,
        found.gap(),
    ))
}

fn listed(transactions: &[Transaction]) -> Table {
    let row = |it: &Transaction| {
        let places = Vec::from_iter(
            it.places
                .iter()
                .map(|(topic, index)| format!("{topic}-{index}")),
        );
        vec![
            Cell::text(&it.id),
            Cell::text(&it.state),
            Cell::Id(it.producer),
            Cell::Id(it.epoch.into()),
            Cell::Id(it.coordinator.into()),
            if it.is_open() {
                age(it.began_ms)
            } else {
                Cell::None
            },
            Cell::Duration(it.timeout_ms.into()),
            if places.is_empty() {
                Cell::None
            } else {
                Cell::Text(places.join(" "))
            },
        ]
    };
    Table {
        columns: &[
            "transaction",
            "state",
            "producer",
            "epoch",
            "coordinator",
            "open_for",
            "timeout",
            "partitions",
        ],
        rows: transactions.iter().map(row).collect(),
    }
}

fn age(since_ms: i64) -> Cell {
    match since_ms {
        ..0 => Cell::None,
        _ => Cell::Duration(now_ms().saturating_sub(since_ms).max(0)),
    }
}

fn hanging(
    cluster: &mut Cluster,
    topics: &[Topic],
    older_than: Option<Duration>,
) -> Result<Vec<Unended>, CommandError> {
    let found = search::find(cluster, topics, older_than)?;
    found.gap().into_iter().for_each(terminal::note);
    if found.young > 0 {
        terminal::note(format!(
            "Left out: {} with a record in the last {}, which no coordinator lists for this user. Add --older-than 0s to include them.",
            values::some(found.young, "transaction"),
            values::duration(found.idle_ms)
        ));
    }
    Ok(found.hanging)
}

fn listed_hanging(
    cluster: &mut Cluster,
    topics: &[Topic],
    found: &[Unended],
) -> Result<Table, CommandError> {
    let names = BTreeSet::from_iter(found.iter().map(|it| &it.place.0));
    let ends = cluster.offsets(topics.iter().filter(|it| names.contains(&it.name)), LATEST)?;
    let row = |it: &Unended| {
        vec![
            Cell::text(&it.place.0),
            Cell::Count(it.place.1.into()),
            Cell::Id(it.first_offset),
            Cell::Id(it.producer),
            Cell::Id(it.epoch.into()),
            age(it.written_ms),
            ends.get(&it.place).map_or(Cell::None, |end| {
                Cell::Count((end - it.first_offset).max(0))
            }),
        ]
    };
    Ok(Table {
        columns: &[
            "topic",
            "partition",
            "offset",
            "producer",
            "epoch",
            "idle_for",
            "held_back",
        ],
        rows: found.iter().map(row).collect(),
    })
}

fn abort(
    server: &ServerArgs,
    cluster: &mut Cluster,
    name: &str,
    yes: bool,
) -> Result<ExitCode, CommandError> {
    let transaction = requests::one(cluster, name)?;
    if transaction.state != "Ongoing" {
        let why = format!(
            "{name} has no transaction to abort: its state is {}",
            transaction.state
        );
        return Err(CommandError::Usage(why));
    }
    terminal::note("This fences its producer, which must then be started again.");
    if !server.is_confirmed(yes, &listed(std::slice::from_ref(&transaction)))? {
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    requests::fence(cluster, &transaction)?;
    Ok(ExitCode::SUCCESS)
}

/// `topic` has only the partition that is meant.
fn abort_hanging(
    server: &ServerArgs,
    cluster: &mut Cluster,
    topic: Topic,
    (offset, older_than): (i64, Option<Duration>),
    yes: bool,
) -> Result<ExitCode, CommandError> {
    let topics = [topic];
    let mut found = hanging(cluster, &topics, older_than)?;
    found.retain(|it| it.first_offset == offset);
    let Some(transaction) = found.first() else {
        return Err(CommandError::Usage(format!(
            "no hanging transaction starts at offset {offset} of this partition: `ringlog txn hanging` lists the hanging transactions, and `ringlog txn abort NAME` \
             aborts a transaction that its coordinator still knows"
        )));
    };
    terminal::note(
        "If an ACL hides its id from this user, the transaction may still be running. The abort then discards its records in this partition.",
    );
    if !server.is_confirmed(yes, &listed_hanging(cluster, &topics, &found)?)? {
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    requests::write_abort(cluster, &topics[0], transaction)?;
    Ok(ExitCode::SUCCESS)
}
