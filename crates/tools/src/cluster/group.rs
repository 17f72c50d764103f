//! `ringlog group`.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use clap::{Args, Subcommand};

use super::config::{Resource, alter};
use super::consume::time_of_record;
use super::groups::Group;
use super::members::members;
use super::nodes::{Cluster, LATEST, Place, Topic};
use super::table::{Cell, Table};
use super::topic::positions;
use super::values::{self, Position};
use super::{CommandError, NOT_CONFIRMED, ServerArgs, name_before_command};
use crate::base::text::count;
use crate::io::terminal;
use crate::net::client::check;
use crate::protocol::ApiKey;
use crate::protocol::messages::offset_commit::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use crate::protocol::messages::{OffsetCommitRequest, OffsetCommitResponse};

/// The newest version that names topics, and does not need their ids.
const OFFSET_COMMIT_BY_NAME: i16 = 9;

#[derive(Clone, Debug, Args)]
pub struct GroupArgs {
    #[command(flatten)]
    server: ServerArgs,
    /// Show the partitions of this group instead of all groups.
    name: Option<String>,
    #[command(subcommand)]
    command: Option<GroupCommand>,
}

#[derive(Clone, Debug, Subcommand)]
enum GroupCommand {
    /// Change settings of a group, which need not exist yet. NAME= returns to the default.
    Set {
        name: String,
        #[arg(value_name = "NAME=VALUE", required = true)]
        settings: Vec<String>,
    },
    /// Move the offsets of a group, which must have no members then.
    Reset {
        name: String,
        /// Only this topic [default: all topics that the group has read].
        #[arg(long)]
        topic: Option<String>,
        /// The new position: earliest, latest, an offset, or a time such as 2h-ago.
        #[arg(long, value_parser = Position::parse)]
        to: Position,
        /// Make the change. Without this, the command only shows its plan.
        #[arg(long)]
        yes: bool,
    },
    /// Delete a group with its offsets.
    Delete {
        name: String,
        /// Make the change. Without this, the command only shows its plan.
        #[arg(long)]
        yes: bool,
    },
}

pub fn run(args: &GroupArgs) -> Result<ExitCode, CommandError> {
    let server = &args.server;
    let mut cluster = server.connect()?;
    match (&args.command, &args.name) {
        (None, None) => server.show(&all(&mut cluster)?),
        (None, Some(name)) => one(server, &mut cluster, name),
        (Some(_), Some(name)) => Err(name_before_command(name)),
        (
            Some(GroupCommand::Reset {
                name,
                topic,
                to,
                yes,
            }),
            None,
        ) => reset(server, &mut cluster, name, topic.as_deref(), *to, *yes),
        (Some(GroupCommand::Set { name, settings }), None) => {
            server.show(&alter(&mut cluster, Resource::Group(name), settings)?)
        }
        (Some(GroupCommand::Delete { name, yes }), None) => {
            delete(server, &mut cluster, name, *yes)
        }
    }
}

fn all(cluster: &mut Cluster) -> Result<Table, CommandError> {
    let groups = cluster.groups()?;
    let committed = cluster.visible_committed(&groups)?;
    let mut topics = read_topics(cluster, committed.values().flat_map(BTreeMap::keys))?;
    let ends = cluster.ends(&mut topics)?;
    let row = |group: &Group| {
        let offsets = committed.get(&group.name);
        let lags = offsets
            .map(|it| cluster.lags(group, it, &ends))
            .transpose()?;
        Ok(vec![
            Cell::text(&group.name),
            Cell::text(group.state.to_lowercase()),
            Cell::text(group.kind.to_lowercase()),
            offsets.map_or(Cell::None, |offsets| Cell::Count(offsets.len() as i64)),
            lags.map_or(Cell::None, |lags| Cell::Count(lags.values().sum())),
        ])
    };
    Ok(Table {
        columns: &["group", "state", "kind", "partitions", "lag"],
        rows: groups
            .iter()
            .map(row)
            .collect::<Result<_, CommandError>>()?,
    })
}

/// The topics with these partitions that still exist.
pub fn read_topics<'a>(
    cluster: &mut Cluster,
    places: impl Iterator<Item = &'a Place>,
) -> Result<Vec<Topic>, CommandError> {
    let mut topics = cluster.topics()?;
    let read: BTreeSet<&str> = places.map(|(name, _)| name.as_str()).collect();
    topics.retain(|topic| read.contains(&*topic.name));
    Ok(topics)
}

fn one(server: &ServerArgs, cluster: &mut Cluster, name: &str) -> Result<ExitCode, CommandError> {
    let group = cluster.group(name)?;
    let offsets = cluster.committed_by(&group)?;
    let topics = read_topics(cluster, offsets.keys())?;
    let ends = cluster.offsets(&topics, LATEST)?;
    let by_name: BTreeMap<&str, &Topic> = topics.iter().map(|it| (&*it.name, it)).collect();
    let lags = cluster.lags(&group, &offsets, &ends)?;
    let (mut rows, mut oldest) = (Vec::new(), None);
    for ((topic, partition), offset) in &offsets {
        let end = ends.get(&(topic.clone(), *partition)).copied();
        let behind = lags.get(&(topic.clone(), *partition)).copied();
        let since = match behind {
            Some(1..) => time_of_record(cluster, by_name[topic.as_str()], *partition, *offset)?,
            _ => None,
        };
        let age = since.map(|ms| (values::now_ms() - ms).max(0));
        oldest = oldest.max(age);
        rows.push(vec![
            Cell::text(topic),
            Cell::Count((*partition).into()),
            Cell::Count(*offset),
            end.map_or(Cell::None, Cell::Count),
            behind.map_or(Cell::None, Cell::Count),
            age.map_or(Cell::None, Cell::Duration),
        ]);
    }
    if !server.json {
        let state = group.state.to_lowercase();
        let members = members(cluster, &group)?.len();
        let plural = if members == 1 { "" } else { "s" };
        let behind = count(lags.values().sum::<i64>().unsigned_abs());
        let age = oldest.map_or_else(String::new, |ms| format!(" ({})", values::duration(ms)));
        terminal::print_line(format!(
            "{name}: {state}, {members} member{plural}, {behind} records behind{age}"
        ))?;
    }
    server.show(&Table {
        columns: &[
            "topic",
            "partition",
            "offset",
            "end",
            "lag",
            "oldest_unread",
        ],
        rows,
    })
}

fn reset(
    server: &ServerArgs,
    cluster: &mut Cluster,
    name: &str,
    topic: Option<&str>,
    to: Position,
    yes: bool,
) -> Result<ExitCode, CommandError> {
    // A new group may begin at a chosen position, too.
    let groups = cluster.groups()?;
    let group = groups.into_iter().find(|group| group.name == name);
    let before = match &group {
        Some(group) => cluster.committed_by(group)?,
        None => BTreeMap::new(),
    };
    let topics = match topic {
        Some(topic) => vec![cluster.topic(topic)?],
        None => read_topics(cluster, before.keys())?,
    };
    if topics.is_empty() {
        let why = format!("the group {name} has no offsets: name a topic with --topic");
        return Err(CommandError::Usage(why));
    }
    let mut after = BTreeMap::new();
    for topic in &topics {
        after.extend(positions(cluster, topic, to)?);
    }
    let row = |(place, offset): (&Place, &i64)| {
        let old = before.get(place);
        vec![
            Cell::text(&place.0),
            Cell::Count(place.1.into()),
            old.map_or(Cell::None, |old| Cell::Count(*old)),
            Cell::Count(*offset),
            old.map_or(Cell::None, |old| Cell::Count((old - offset).max(0))),
        ]
    };
    let plan = Table {
        columns: &["topic", "partition", "offset", "new_offset", "read_again"],
        rows: after.iter().map(row).collect(),
    };
    let active = group.as_ref().filter(|group| group.has_members());
    if let Some(group) = active.filter(|_| yes) {
        let state = group.state.to_lowercase();
        let why = format!("the group {name} is {state}: stop its members first");
        return Err(CommandError::Usage(why));
    }
    if !server.is_confirmed(yes, &plan)? {
        if active.is_some() {
            terminal::note(format!("The group {name} has members: stop them first."));
        }
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    match group.filter(Group::is_share) {
        Some(group) => cluster.move_shares(&group, &after)?,
        None => commit(cluster, name, &after)?,
    }
    Ok(ExitCode::SUCCESS)
}

pub fn commit(
    cluster: &mut Cluster,
    group: &str,
    offsets: &BTreeMap<Place, i64>,
) -> Result<(), CommandError> {
    let mut topics: Vec<OffsetCommitRequestTopic<'_>> = Vec::new();
    for ((topic, partition), offset) in offsets {
        if topics.last().is_none_or(|last| last.name != topic) {
            topics.push(OffsetCommitRequestTopic {
                name: topic,
                ..OffsetCommitRequestTopic::default()
            });
        }
        let last = topics.last_mut().expect("just added");
        last.partitions.push(OffsetCommitRequestPartition {
            partition_index: *partition,
            committed_offset: *offset,
            committed_leader_epoch: -1,
            committed_metadata: Some(""),
        });
    }
    let request = OffsetCommitRequest {
        group_id: group,
        generation_id_or_member_epoch: -1,
        retention_time_ms: -1,
        topics,
        ..OffsetCommitRequest::default()
    };
    let coordinator = cluster.coordinator(group)?;
    cluster.patiently(|cluster| {
        let client = cluster.node(coordinator)?;
        let answer = client.call_up_to(ApiKey::OffsetCommit, OFFSET_COMMIT_BY_NAME, &request)?;
        let response: OffsetCommitResponse<'_> = answer.read()?;
        for topic in &response.topics {
            for partition in &topic.partitions {
                let index = partition.partition_index;
                let what = || format!("committing the offset of {}-{index}", topic.name);
                check(partition.error_code, what)?;
            }
        }
        Ok(())
    })?;
    Ok(())
}

fn delete(
    server: &ServerArgs,
    cluster: &mut Cluster,
    name: &str,
    yes: bool,
) -> Result<ExitCode, CommandError> {
    let group = cluster.group(name)?;
    let offsets = cluster.committed_by(&group)?.len();
    let plan = Table {
        columns: &["group", "state", "deleted_offsets"],
        rows: vec![vec![
            Cell::text(name),
            Cell::text(group.state.to_lowercase()),
            Cell::Count(offsets as i64),
        ]],
    };
    if !server.is_confirmed(yes, &plan)? {
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    cluster.delete_group(&group)?;
    Ok(ExitCode::SUCCESS)
}
