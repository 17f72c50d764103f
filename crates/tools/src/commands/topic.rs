//! `ringlog topic`.

mod create;
mod delete;
mod outcome;

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;
use std::slice;

use clap::{Args, Subcommand};
use ringlog_client::Cluster;
use ringlog_client::admin::lags::{self, Readers};
use ringlog_client::admin::settings::{Resource, Setting, describe_visible, overrides};
use ringlog_client::admin::sizes::{SizeScope, total_size};
use ringlog_client::admin::tiers::{ENABLE, is_tiered};
use ringlog_client::fetch::known_high_watermark;
use ringlog_client::leaders::{EARLIEST, LATEST, Place, Topic};
use ringlog_client::offsets::{Offsets, places, total_records, unknown_ends};
use ringlog_client::topics::{delete_before, grow};
use ringlog_client::total::Total;
use ringlog_client::values::Position;

use super::table::{Cell, Table};
use super::{CommandError, NOT_CONFIRMED, ServerArgs, expiry, link, name_before_command};
use crate::io::terminal;

#[derive(Clone, Debug, Args)]
pub struct TopicArgs {
    #[command(flatten)]
    server: ServerArgs,
    /// Describe this topic instead of listing all topics.
    name: Option<String>,
    #[command(subcommand)]
    command: Option<TopicCommand>,
}

#[derive(Clone, Debug, Subcommand)]
enum TopicCommand {
    /// List all topics (the default).
    List,
    /// Describe a topic. Same as `ringlog topic NAME`.
    Describe {
        /// The topic name.
        name: String,
    },
    /// Create one or more topics.
    Create(create::CreateArgs),
    /// Change the settings of a topic. NAME= restores the default.
    Set {
        /// The topic name.
        name: String,
        /// The settings to change, such as retention=7d.
        #[arg(value_name = "NAME=VALUE", required = true)]
        settings: Vec<String>,
        /// Do not ask for confirmation before a change that deletes records. The command asks only in a terminal.
        #[arg(long)]
        yes: bool,
    },
    /// Increase the number of partitions of a topic to the given total.
    Grow {
        /// The topic name.
        name: String,
        /// The new total number of partitions.
        partitions: i32,
    },
    /// Delete the oldest records of a topic.
    Trim(Trim),
    /// Delete topics and their records.
    Delete(delete::DeleteArgs),
}

#[derive(Clone, Debug, Args)]
struct Trim {
    /// The topic name.
    name: String,
    /// Trim only these partitions.
    #[arg(short, long, value_name = "N,…", value_delimiter = ',')]
    partition: Vec<i32>,
    /// Delete the records before this offset or time, such as 2h-ago or latest.
    #[arg(long, allow_hyphen_values = true, required_unless_present = "by")]
    before: Option<Position>,
    /// Advance the start of each partition by this number of offsets.
    #[arg(long, visible_alias = "shift-by", value_name = "N", value_parser = clap::value_parser!(i64).range(0..), conflicts_with = "before")]
    by: Option<i64>,
    /// Apply the change. Without --yes, the command only prints its plan.
    #[arg(long)]
    yes: bool,
}

pub fn run(args: &TopicArgs) -> Result<ExitCode, CommandError> {
    let server = &args.server;
    server.on_cluster(|cluster| match (&args.command, &args.name) {
        (None, None) => all(server, cluster),
        (None, Some(name)) => one(server, cluster, name),
        (Some(command), None) => perform(server, cluster, command),
        (Some(_), Some(name)) => Err(name_before_command(name)),
    })
}

fn perform(
    server: &ServerArgs,
    cluster: &mut Cluster,
    command: &TopicCommand,
) -> Result<ExitCode, CommandError> {
    let name = match command {
        TopicCommand::List => return all(server, cluster),
        TopicCommand::Describe { name } => name,
        TopicCommand::Create(args) => return create::run(server, cluster, args),
        TopicCommand::Set {
            name,
            settings,
            yes,
        } => {
            return expiry::set(server, cluster, Resource::Topic(name), settings, *yes);
        }
        TopicCommand::Grow { name, partitions } => {
            grow(cluster, name, *partitions)?;
            cluster.await_partitions(name, *partitions)?;
            name
        }
        TopicCommand::Trim(asked) => return trim(server, cluster, asked),
        TopicCommand::Delete(args) => return delete::run(server, cluster, args),
    };
    one(server, cluster, name)
}

/// They come last, so that the tables of topics without tiers lack them.
const REMOTE_COLUMNS: [&str; 2] = ["remote_size", "copy_lag"];

fn cells(bytes: [Option<u64>; 2]) -> [Cell; 2] {
    bytes.map(|it| it.map_or(Cell::None, Cell::Bytes))
}

fn all(server: &ServerArgs, cluster: &mut Cluster) -> Result<ExitCode, CommandError> {
    let mut topics = cluster.topics()?;
    let list = cluster.survey_groups(&topics)?;
    topics.retain(|it| !it.is_internal);
    let (mut progress, unreadable) = cluster.survey_progress(&list.groups, &topics)?;
    let has_all_groups = list.gap.is_none() && unreadable == 0;
    let [starts, ends] = cluster.extents(&mut topics)?;
    lags::measure(&mut progress, &starts, &ends);
    let mut readers = Readers::default();
    readers.add(&progress);
    let notes = list.gap.map(|it| it.sentence().to_owned()).into_iter();
    notes
        .chain(lags::unreadable_groups(unreadable))
        .chain(unknown_ends(&topics, &ends))
        .for_each(terminal::note);
    let sizes = cluster.visible_in_sync_sizes(&topics, SizeScope::All)?;
    let settings = shown_settings(cluster, &topics)?;
    let is_tiered = |topic: &&Topic| settings.get(&topic.name).is_some_and(|it| is_tiered(it));
    let remote = cluster.remote_sizes(topics.iter().filter(is_tiered))?;
    let row = |topic: &Topic| {
        let [remote_size, copy_lag] = remote.of_topic(topic).map(|it| match is_tiered(&topic) {
            true => Cell::bytes(it),
            false => Cell::None,
        });
        vec![
            Cell::text(&topic.name),
            Cell::Count(topic.partitions.len() as i64),
            Cell::count(total_records(topic, &starts, &ends)),
            Cell::bytes(total_size([topic], &sizes)),
            (settings.get(&topic.name).and_then(|it| kept_for(it))).unwrap_or(Cell::None),
            worst_lags(server, &readers.of(&topic.name), has_all_groups),
            remote_size,
            copy_lag,
        ]
    };
    let rows = topics.iter().map(row).collect();
    let table = Table {
        columns: &[
            "topic",
            "partitions",
            "records",
            "size",
            "kept_for",
            "group_lags",
            REMOTE_COLUMNS[0],
            REMOTE_COLUMNS[1],
        ],
        rows,
    };
    server.show(&server.sparse(table, &REMOTE_COLUMNS))
}

/// The groups of a topic that are furthest behind, with their lag.
fn worst_lags(server: &ServerArgs, readers: &[(Total, &str)], has_all_groups: bool) -> Cell {
    const SHOWN: usize = 3;
    let worst = readers.iter().take(SHOWN).map(|(lag, group)| {
        let lag = lag.text(|it| it.to_string());
        format!("{group} ({})", lag.as_deref().unwrap_or("unknown"))
    });
    let more = readers.len().saturating_sub(SHOWN);
    // Programs split this field at its commas.
    let more = (more > 0 && !server.json).then(|| format!("and {more} more"));
    match readers {
        [] if has_all_groups => Cell::None,
        [] => Cell::Unknown,
        _ => Cell::Text(Vec::from_iter(worst.chain(more)).join(", ")),
    }
}

/// The settings that say how long and where each topic keeps its records.
fn shown_settings(
    cluster: &mut Cluster,
    topics: &[Topic],
) -> Result<BTreeMap<String, Vec<Setting>>, CommandError> {
    let resources: Vec<_> = topics.iter().map(|it| Resource::Topic(&it.name)).collect();
    let described = describe_visible(
        cluster,
        &resources,
        Some(&["retention.ms", "cleanup.policy", ENABLE]),
    )?;
    let values = topics.iter().zip(described);
    Ok(values
        .filter_map(|(topic, settings)| Some((topic.name.clone(), settings?)))
        .collect())
}

fn kept_for(settings: &[Setting]) -> Option<Cell> {
    let value = |name: &str| settings.iter().find(|it| it.name == name)?.value.clone();
    if value("cleanup.policy").as_deref() == Some("compact") {
        return Some(Cell::text("compacted"));
    }
    Some(match value("retention.ms")?.parse::<i64>().ok()? {
        -1 => Cell::text("forever"),
        ms => Cell::Duration(ms),
    })
}

fn one(server: &ServerArgs, cluster: &mut Cluster, name: &str) -> Result<ExitCode, CommandError> {
    let mut topic = cluster.topic(name)?;
    let [starts, ends] = cluster.extents(std::slice::from_mut(&mut topic))?;
    let only = std::slice::from_ref(&topic);
    unknown_ends(only, &ends)
        .into_iter()
        .for_each(terminal::note);
    let sizes = cluster.visible_in_sync_sizes(only, SizeScope::Given)?;
    let settings = shown_settings(cluster, only)?;
    let remote =
        cluster.remote_sizes(settings.values().filter(|it| is_tiered(it)).map(|_| &topic))?;
    let offset = |offsets: &BTreeMap<Place, i64>, place: &Place| {
        offsets
            .get(place)
            .map_or(Cell::Unknown, |offset| Cell::Count(*offset))
    };
    let rows = topic.partitions.iter().map(|partition| {
        let place = (name.to_owned(), partition.index);
        let [remote_size, copy_lag] = cells(remote.of(&place));
        vec![
            Cell::Count(partition.index.into()),
            match partition.leader {
                -1 => Cell::text("none: offline"),
                leader => Cell::Count(leader.into()),
            },
            Cell::list(&partition.replicas),
            Cell::list(&partition.isr),
            offset(&starts, &place),
            offset(&ends, &place),
            sizes
                .get(&place)
                .map_or(Cell::Unknown, |bytes| Cell::Bytes(*bytes)),
            Cell::Nodes(
                partition
                    .replicas
                    .iter()
                    .copied()
                    .filter(|it| !cluster.is_up(*it))
                    .collect(),
            ),
            remote_size,
            copy_lag,
        ]
    });
    let table = Table {
        columns: &[
            "partition",
            "leader",
            "replicas",
            "in_sync",
            "start",
            "end",
            "size",
            "down",
            REMOTE_COLUMNS[0],
            REMOTE_COLUMNS[1],
        ],
        rows: rows.collect(),
    };
    if !server.json {
        let settings = overrides(cluster, Resource::Topic(name))?;
        if let Some(notice) = link::read_only_notice(name, &settings) {
            terminal::note(notice);
        }
        for setting in settings {
            terminal::print_line(setting.line())?;
        }
    }
    server.show(&server.sparse(server.sparse(table, &REMOTE_COLUMNS), &["down"]))
}

/// A topic with only these partitions, or with all if none is named.
pub(super) fn narrow(mut topic: Topic, partitions: &[i32]) -> Result<Topic, CommandError> {
    if let Some(index) = partitions.iter().find(|it| topic.partition(**it).is_none()) {
        let (name, last) = (&topic.name, topic.partitions.len().saturating_sub(1));
        return Err(CommandError::Usage(format!(
            "{name} has no partition {index}: its highest partition is {last}"
        )));
    }
    topic
        .partitions
        .retain(|it| partitions.is_empty() || partitions.contains(&it.index));
    Ok(topic)
}

/// Fails unless these offsets have all partitions of a topic.
pub(super) fn check_led(topic: &Topic, offsets: &Offsets) -> Result<(), CommandError> {
    match places(topic).find(|it| !offsets.contains_key(it)) {
        Some((name, index)) => Err(CommandError::Usage(format!(
            "{name}-{index} has no leader: wait for one, or name the other partitions with --partition"
        ))),
        None => Ok(()),
    }
}

fn trim(
    server: &ServerArgs,
    cluster: &mut Cluster,
    asked: &Trim,
) -> Result<ExitCode, CommandError> {
    let (name, yes) = (&asked.name, asked.yes);
    let topic = narrow(cluster.topic(name)?, &asked.partition)?;
    let starts = cluster.offsets([&topic], EARLIEST)?;
    check_led(&topic, &starts)?;
    // With full disks, a new leader may learn its end only after a trim has made room for its followers.
    let mut ends = cluster.survey_offsets(slice::from_ref(&topic), LATEST, &mut BTreeSet::new())?;
    let mut lower_bounds = Offsets::new();
    for (place, start) in starts.iter().filter(|it| !ends.contains_key(it.0)) {
        let end = known_high_watermark(cluster, &topic, place.1, *start)?;
        lower_bounds.insert(place.clone(), end);
    }
    ends.extend(lower_bounds.clone());
    let before = asked.before.unwrap_or(Position::Latest);
    let mut wanted = cluster.positions_up_to(&topic, before, ends)?;
    check_led(&topic, &wanted)?;
    for (place, offset) in &mut wanted {
        let shifted = asked.by.map(|by| starts[place].saturating_add(by));
        *offset = shifted.unwrap_or(*offset).min(*offset).max(starts[place]);
    }
    let rows = wanted.iter().map(|(place, offset)| {
        let start = starts[place];
        [place.1.into(), start, *offset, offset - start]
            .map(Cell::Count)
            .into()
    });
    let plan = Table {
        columns: &["partition", "start", "new_start", "deleted_records"],
        rows: rows.collect(),
    };
    if !server.is_confirmed(yes, &plan)? {
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    for ((_, index), offset) in &wanted {
        delete_before(cluster, &topic, *index, *offset)?;
    }
    match lower_bounds.iter().find(|it| wanted[it.0] == *it.1) {
        Some(((name, index), end)) => Err(CommandError::Usage(format!(
            "deleted the records of {name}-{index} before offset {end}, but it may have later ones, because too few replicas are in \
             sync: run this command again when they have returned"
        ))),
        None => Ok(ExitCode::SUCCESS),
    }
}
