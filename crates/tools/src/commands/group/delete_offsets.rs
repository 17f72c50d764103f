//! `ringlog group delete NAME --topic TOPIC`: deletes the offsets of one topic, and keeps the rest of the group.

use std::collections::BTreeSet;
use std::process::ExitCode;

use clap::Args;
use ringlog_client::admin::groups::Group;
use ringlog_client::{ClientError, Cluster, check, check_with};

use crate::commands::table::{Cell, Table};
use crate::commands::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::io::terminal;
use crate::protocol::ErrorCode;
use crate::protocol::messages::delete_share_group_offsets::DeleteShareGroupOffsetsRequestTopic;
use crate::protocol::messages::offset_delete::{
    OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use crate::protocol::messages::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse, OffsetDeleteRequest,
    OffsetDeleteResponse,
};

#[derive(Clone, Debug, Args)]
pub(super) struct OffsetSelection {
    /// Delete only the offsets of this topic, and keep the group. TOPIC:0,1 selects partitions.
    #[arg(short, long, value_name = "TOPIC")]
    pub topic: Option<String>,
    /// Delete only the offsets of these partitions of the topic.
    #[arg(
        short,
        long,
        value_name = "N,…",
        value_delimiter = ',',
        requires = "topic"
    )]
    pub partition: Vec<i32>,
}

pub(super) fn run(
    server: &ServerArgs,
    cluster: &mut Cluster,
    name: &str,
    (topic, partitions): (&str, &[i32]),
    yes: bool,
) -> Result<ExitCode, CommandError> {
    let (topic, wanted) = split_partitions(topic, partitions)?;
    let group = cluster.group(name)?;
    if group.is_share() && !wanted.is_empty() {
        return Err(CommandError::Usage(format!(
            "{name} is a share group, whose offsets can be deleted only for a whole topic: omit the partitions"
        )));
    }
    let known = cluster.known_offsets(&group)?;
    let mut places = BTreeSet::from_iter(known.places());
    places.retain(|it| it.0 == topic && (wanted.is_empty() || wanted.contains(&it.1)));
    let partitions = Vec::from_iter(places.iter().map(|it| it.1));
    let missing = match wanted.iter().find(|it| !partitions.contains(it)) {
        Some(index) => Some(format!("{topic}-{index}")),
        None => partitions.is_empty().then(|| topic.to_owned()),
    };
    if let Some(missing) = missing {
        return Err(CommandError::Usage(format!(
            "the group {name} has no offset for {missing}: `ringlog group {name}` lists its offsets"
        )));
    }
    let rows = places.into_iter().map(|place| {
        let offset = known.offsets.get(place);
        vec![
            Cell::text(topic),
            Cell::Count(place.1.into()),
            offset.map_or(Cell::Unknown, |it| Cell::Count(*it)),
        ]
    });
    let plan = Table {
        columns: &["topic", "partition", "deleted_offset"],
        rows: rows.collect(),
    };
    let advice = match group.is_share() {
        true => "its members".to_owned(),
        false => format!("the members that subscribe to {topic}"),
    };
    if !server.is_confirmed(yes, &plan)? {
        if group.has_members() {
            terminal::note(format!(
                "The group {name} has members: stop {advice} first."
            ));
        }
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    let deleted = match group.is_share() {
        true => delete_share_offsets(cluster, &group, topic),
        false => delete_committed_offsets(cluster, &group, topic, &partitions),
    };
    match deleted {
        Ok(()) => Ok(ExitCode::SUCCESS),
        Err(error)
            if error.is_any(&[ErrorCode::GroupSubscribedToTopic, ErrorCode::NonEmptyGroup]) =>
        {
            Err(CommandError::Usage(format!(
                "{}. Stop {advice} first",
                error.to_string().trim_end_matches('.')
            )))
        }
        Err(error) => Err(error.into()),
    }
}

/// Reads `orders:0,1`, as rpk and kafka-consumer-groups.sh write it. No topic name contains a colon.
fn split_partitions<'a>(text: &'a str, given: &[i32]) -> Result<(&'a str, Vec<i32>), CommandError> {
    let Some((topic, list)) = text.split_once(':') else {
        return Ok((text, given.to_vec()));
    };
    match list.split(',').map(str::parse).collect() {
        Ok(partitions) if given.is_empty() => Ok((topic, partitions)),
        _ => Err(CommandError::Usage(format!(
            "--topic {text}: give the partitions either as in {topic}:0,1 or with --partition"
        ))),
    }
}

fn describe_deletion(group: &Group, topic: &str) -> String {
    format!(
        "deleting the offsets of the group {} for {topic}",
        group.name
    )
}

fn delete_committed_offsets(
    cluster: &mut Cluster,
    group: &Group,
    topic: &str,
    partitions: &[i32],
) -> Result<(), ClientError> {
    let partition = |&partition_index| OffsetDeleteRequestPartition { partition_index };
    let request = OffsetDeleteRequest {
        group_id: &group.name,
        topics: vec![OffsetDeleteRequestTopic {
            name: topic,
            partitions: partitions.iter().map(partition).collect(),
        }],
    };
    let what = || describe_deletion(group, topic);
    cluster.at_group(group, |client| {
        let answer = client.send(&request)?;
        let response: OffsetDeleteResponse<'_> = answer.read()?;
        check(response.error_code, what)?;
        let mut results = response.topics.iter().flat_map(|it| &it.partitions);
        results.try_for_each(|it| check(it.error_code, what))
    })
}

fn delete_share_offsets(
    cluster: &mut Cluster,
    group: &Group,
    topic: &str,
) -> Result<(), ClientError> {
    let request = DeleteShareGroupOffsetsRequest {
        group_id: &group.name,
        topics: vec![DeleteShareGroupOffsetsRequestTopic { topic_name: topic }],
    };
    let what = || describe_deletion(group, topic);
    let mut is_repeated = false;
    cluster.at_group(group, |client| {
        let may_be_done = std::mem::replace(&mut is_repeated, true);
        let answer = client.send(&request)?;
        let response: DeleteShareGroupOffsetsResponse<'_> = answer.read()?;
        check_with(response.error_code, response.error_message, what)?;
        let mut results = response.responses.iter();
        match results.try_for_each(|it| check_with(it.error_code, it.error_message, what)) {
            Err(error) if may_be_done && error.is(ErrorCode::UnknownTopicOrPartition) => Ok(()),
            deleted => deleted,
        }
    })
}
