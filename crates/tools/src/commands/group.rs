//! `ringlog group`.

mod delete_offsets;

use std::collections::BTreeMap;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use ringlog_client::Cluster;
use ringlog_client::admin::group_kinds::KnownOffsets;
use ringlog_client::admin::groups::{Group, read_topics};
use ringlog_client::admin::lags::Lags;
use ringlog_client::admin::members::{Member, members};
use ringlog_client::admin::settings::{Resource, describe, overrides};
use ringlog_client::fetch::time_of_record;
use ringlog_client::leaders::{EARLIEST, LATEST, Place, Topic};
use ringlog_client::offsets::{Offsets, unknown_ends};
use ringlog_client::total::Total;
use ringlog_client::values::{self, Position};

use super::table::{Cell, Table};
use super::topic::{check_led, narrow};
use super::{CommandError, NOT_CONFIRMED, ServerArgs, name_before_command};
use crate::commands::setting_tables::{alter, listed};
use crate::io::terminal;
use crate::metadata::topic_name::SHARE_GROUP_STATE;

#[derive(Clone, Debug, Args)]
pub struct GroupArgs {
    #[command(flatten)]
    server: ServerArgs,
    /// Describe this group instead of listing all groups.
    name: Option<String>,
    #[command(flatten)]
    view: View,
    #[command(subcommand)]
    command: Option<GroupCommand>,
}

/// What to show of a group instead of its partitions.
#[derive(Clone, Copy, Debug, Args)]
struct View {
    /// Show the members of the group, with their partitions.
    #[arg(long, requires = "name", conflicts_with = "settings")]
    members: bool,
    /// Show all settings of the group.
    #[arg(long, requires = "name")]
    settings: bool,
}

#[derive(Clone, Debug, Args)]
struct Reset {
    /// The group ID.
    name: String,
    /// Reset only this topic [default: all topics that the group has read].
    #[arg(long)]
    topic: Option<String>,
    /// Reset only these partitions of the topic.
    #[arg(
        short,
        long,
        value_name = "N,…",
        value_delimiter = ',',
        requires = "topic"
    )]
    partition: Vec<i32>,
    /// The new position: earliest, latest, an offset, or a time such as 2h-ago.
    #[arg(long, allow_hyphen_values = true, required_unless_present = "by")]
    to: Option<Position>,
    /// Shift each offset by this number: -100 rereads 100 records, and 100 skips 100 records.
    #[arg(
        long,
        visible_alias = "shift-by",
        value_name = "N",
        value_parser = values::integer,
        allow_hyphen_values = true,
        conflicts_with = "to"
    )]
    by: Option<i64>,
    /// Apply the change. Without --yes, the command only prints its plan.
    #[arg(long)]
    yes: bool,
}

#[derive(Clone, Debug, Subcommand)]
enum GroupCommand {
    /// List all groups (the default).
    List,
    /// Describe a group. Same as `ringlog group NAME`.
    Describe {
        /// The group ID.
        name: String,
        #[command(flatten)]
        view: View,
    },
    /// Change the settings of a group. NAME= restores the default.
    ///
    /// The group does not have to exist yet.
    Set {
        /// The group ID.
        name: String,
        /// The settings to change, such as share.record.lock.duration.ms=45s.
        #[arg(value_name = "NAME=VALUE", required = true)]
        settings: Vec<String>,
    },
    /// Reset the offsets of a group. The group must have no members.
    Reset(Reset),
    /// Delete a group and its offsets, or only its offsets for one topic.
    Delete {
        /// The group ID.
        name: String,
        #[command(flatten)]
        offsets: delete_offsets::OffsetSelection,
        /// Apply the change. Without --yes, the command only prints its plan.
        #[arg(long)]
        yes: bool,
    },
}

pub fn run(args: &GroupArgs) -> Result<ExitCode, CommandError> {
    let server = &args.server;
    server.on_cluster(|cluster| match (&args.command, &args.name) {
        (Some(_), Some(name)) => Err(name_before_command(name)),
        (None | Some(GroupCommand::List), None) => server.show(&all(cluster)?),
        (None, Some(name)) => show(server, cluster, name, args.view),
        (Some(GroupCommand::Describe { name, view }), None) => show(server, cluster, name, *view),
        (Some(GroupCommand::Reset(asked)), None) => reset(server, cluster, asked),
        (Some(GroupCommand::Set { name, settings }), None) => {
            server.show(&alter(cluster, Resource::Group(name), settings)?)
        }
        (Some(GroupCommand::Delete { name, offsets, yes }), None) => match &offsets.topic {
            Some(topic) => {
                delete_offsets::run(server, cluster, name, (topic, &offsets.partition), *yes)
            }
            None => delete(server, cluster, name, *yes),
        },
    })
}

fn show(
    server: &ServerArgs,
    cluster: &mut Cluster,
    name: &str,
    view: View,
) -> Result<ExitCode, CommandError> {
    if view.settings {
        return server.show(&listed(
            &describe(cluster, &[Resource::Group(name)], None)?.remove(0),
        ));
    }
    let group = cluster.group(name)?;
    match view.members {
        true => server.show(&members_table(&members(cluster, &group)?)),
        false => one(server, cluster, &group),
    }
}

fn members_table(members: &[Member]) -> Table {
    let row = |member: &Member| {
        let mut places = Vec::from_iter(&member.partitions);
        places.sort_unstable();
        let of_topic = |places: &[&Place]| {
            let indexes = Vec::from_iter(places.iter().map(|it| it.1.to_string()));
            format!("{}:{}", places[0].0, indexes.join(","))
        };
        let assigned = Vec::from_iter(places.chunk_by(|a, b| a.0 == b.0).map(of_topic));
        vec![
            Cell::text(&member.id),
            Cell::text(&member.client_id),
            Cell::text(&member.host),
            Cell::Count(places.len() as i64),
            Cell::Text(assigned.join(" ")),
        ]
    };
    Table {
        columns: &["member", "client", "host", "partitions", "assignment"],
        rows: members.iter().map(row).collect(),
    }
}

fn all(cluster: &mut Cluster) -> Result<Table, CommandError> {
    let topics = cluster.topics()?;
    let list = cluster.survey_groups(&topics)?;
    let lags = Lags::read(cluster, &list.groups)?;
    list.gap.iter().for_each(|it| terminal::note(it.sentence()));
    note_unknown_lags(&lags, &list.groups);
    let states = topics.iter().find(|it| it.name == SHARE_GROUP_STATE);
    // Without the right to describe that topic, its leaders are unknown.
    let has_share_coordinators =
        states.is_some_and(|topic| topic.partitions.iter().all(|it| cluster.is_up(it.leader)));
    let row = |group: &Group| {
        let committed = lags.of(group).filter(|it| it.1.offset.is_some()).count();
        // A broker reports no start offset for a partition whose share coordinator is offline.
        let may_lack_offsets =
            group.is_share() && !has_share_coordinators && committed < lags.of(group).count();
        let is_read = lags.groups.contains_key(&group.name) && !may_lack_offsets;
        vec![
            Cell::text(&group.name),
            Cell::text(group.state.to_lowercase()),
            Cell::text(group.kind.to_lowercase()),
            Cell::count(Total::new(committed as u64, is_read)),
            Cell::count(lags.total(group)),
        ]
    };
    Ok(Table {
        columns: &["group", "state", "kind", "partitions", "lag"],
        rows: list.groups.iter().map(row).collect(),
    })
}

/// Explains why the lag of some partitions is unknown.
fn note_unknown_lags(lags: &Lags, groups: &[Group]) {
    unknown_ends(&lags.topics, &lags.ends)
        .into_iter()
        .for_each(terminal::note);
    let lacks_offset = |group: &&Group| {
        lags.of(group).any(|(place, it)| {
            it.lag.is_none() && it.offset.is_none() && lags.ends.contains_key(place)
        })
    };
    let (shares, others): (Vec<&Group>, Vec<&Group>) = groups
        .iter()
        .filter(lacks_offset)
        .partition(|it| it.is_share());
    if !others.is_empty() {
        terminal::note(
            "The lag is unknown in partitions that have records but no committed offset.",
        );
    }
    if !shares.is_empty() {
        terminal::note(
            "The lag of a share group is unknown in partitions that have no start offset yet, or whose share coordinator is offline.",
        );
    }
}

fn one(
    server: &ServerArgs,
    cluster: &mut Cluster,
    group: &Group,
) -> Result<ExitCode, CommandError> {
    let (name, lags) = (&group.name, Lags::read_one(cluster, group)?);
    note_unknown_lags(&lags, std::slice::from_ref(group));
    let members = match group.has_members() {
        true => members(cluster, group)?,
        false => Vec::new(),
    };
    // Members of a share group have a partition together.
    let mut owners = BTreeMap::<&Place, Vec<String>>::new();
    for member in &members {
        for place in &member.partitions {
            owners
                .entry(place)
                .or_default()
                .push(format!("{}@{}", member.client_id, member.host));
        }
    }
    let (mut rows, mut oldest) = (Vec::new(), None);
    for (place, progress) in lags.of(group) {
        let since = match (progress.lag, progress.offset, lags.topic(&place.0)) {
            (Some(1..), Some(offset), Some(topic)) => {
                time_of_record(cluster, topic, place.1, offset)?
            }
            _ => None,
        };
        // A record without a timestamp has -1.
        let age = since
            .filter(|ms| *ms >= 0)
            .map(|ms| (values::now_ms() - ms).max(0));
        oldest = oldest.max(age);
        rows.push(vec![
            Cell::text(&place.0),
            Cell::Count(place.1.into()),
            progress.offset.map_or(Cell::None, Cell::Count),
            lags.ends
                .get(place)
                .map_or(Cell::Unknown, |it| Cell::Count(*it)),
            Cell::count(Total::of([progress.lag])),
            age.map_or(Cell::None, Cell::Duration),
            owners
                .get(place)
                .map_or(Cell::None, |it| Cell::Text(it.join(" "))),
        ]);
    }
    if !server.json {
        let state = group.state.to_lowercase();
        let members = values::some(members.len(), "member");
        let behind = lags
            .total(group)
            .text(|it| values::some(it as usize, "record") + " behind");
        let behind = behind.unwrap_or_else(|| "lag unknown".to_owned());
        let age = oldest.map_or_else(String::new, |ms| format!(" ({})", values::duration(ms)));
        terminal::print_line(format!("{name}: {state}, {members}, {behind}{age}"))?;
        // Brokers before Kafka 4.0 have no settings for groups.
        for setting in overrides(cluster, Resource::Group(name)).unwrap_or_default() {
            terminal::print_line(setting.line())?;
        }
    }
    let table = Table {
        columns: &[
            "topic",
            "partition",
            "offset",
            "end",
            "lag",
            "oldest_unread",
            "owner",
        ],
        rows,
    };
    server.show(&server.sparse(table, &["owner"]))
}

fn reset(
    server: &ServerArgs,
    cluster: &mut Cluster,
    asked: &Reset,
) -> Result<ExitCode, CommandError> {
    let (name, yes) = (&asked.name, asked.yes);
    // A new group may begin at a chosen position, too.
    let group = cluster.find_group(name)?;
    let known = match &group {
        Some(group) => cluster.known_offsets(group)?,
        None => KnownOffsets::default(),
    };
    let before = &known.offsets;
    let topics = match &asked.topic {
        Some(topic) => vec![narrow(cluster.topic(topic)?, &asked.partition)?],
        None => read_topics(cluster, known.places())?,
    };
    if topics.is_empty() {
        let why = format!("the group {name} has no offsets: name a topic with --topic");
        return Err(CommandError::Usage(why));
    }
    let mut after = BTreeMap::new();
    for topic in &topics {
        after.extend(new_offsets(cluster, topic, asked, before)?);
    }
    known.require(&topics)?;
    if after.is_empty() {
        let why = format!(
            "the group {name} has no committed offsets in the selected partitions, so --by has nothing to shift: use --to instead"
        );
        return Err(CommandError::Usage(why));
    }
    let row = |(place, offset): (&Place, &i64)| {
        let old = before.get(place);
        vec![
            Cell::text(&place.0),
            Cell::Count(place.1.into()),
            old.map_or(Cell::None, |old| Cell::Count(*old)),
            Cell::Count(*offset),
            old.map_or(Cell::None, |old| Cell::Count((old - offset).max(0))),
            old.map_or(Cell::None, |old| Cell::Count((offset - old).max(0))),
        ]
    };
    let plan = Table {
        columns: &[
            "topic",
            "partition",
            "offset",
            "new_offset",
            "read_again",
            "skipped",
        ],
        rows: after.iter().map(row).collect(),
    };
    let active = group.as_ref().filter(|group| group.has_members());
    if let Some(group) = active.filter(|_| yes) {
        let state = group.state.to_lowercase();
        let why = format!("the group {name} is {state}: stop its members first");
        return Err(CommandError::Usage(why));
    }
    if !server.is_confirmed(yes, &server.sparse(plan, &["skipped"]))? {
        if active.is_some() {
            terminal::note(format!("The group {name} has members: stop them first."));
        }
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    match group.filter(Group::is_share) {
        Some(group) => cluster.move_shares(&group, &after)?,
        None => cluster.commit(name, &after)?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Fails if a partition has no leader: a group that is moved only in part would look as if it were moved.
fn new_offsets(
    cluster: &mut Cluster,
    topic: &Topic,
    asked: &Reset,
    before: &Offsets,
) -> Result<Offsets, CommandError> {
    let Some(by) = asked.by else {
        let offsets = cluster.positions(topic, asked.to.unwrap_or(Position::Latest))?;
        check_led(topic, &offsets)?;
        return Ok(offsets);
    };
    let (starts, ends) = (
        cluster.offsets([topic], EARLIEST)?,
        cluster.offsets([topic], LATEST)?,
    );
    check_led(topic, &starts).and(check_led(topic, &ends))?;
    let shifted = |(place, start): (Place, i64)| {
        let offset = before
            .get(&place)?
            .saturating_add(by)
            .max(start)
            .min(ends[&place]);
        Some((place, offset))
    };
    Ok(starts.into_iter().filter_map(shifted).collect())
}

fn delete(
    server: &ServerArgs,
    cluster: &mut Cluster,
    name: &str,
    yes: bool,
) -> Result<ExitCode, CommandError> {
    let group = cluster.group(name)?;
    let known = cluster.known_offsets(&group)?;
    let offsets = Total::new(known.offsets.len() as u64, known.withheld.is_empty());
    let plan = Table {
        columns: &["group", "state", "deleted_offsets"],
        rows: vec![vec![
            Cell::text(name),
            Cell::text(group.state.to_lowercase()),
            Cell::count(offsets),
        ]],
    };
    if !server.is_confirmed(yes, &plan)? {
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    cluster.delete_group(&group)?;
    Ok(ExitCode::SUCCESS)
}
