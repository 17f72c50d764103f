//! `/api/topic/empty`: deletes the records that a topic has at the time of the plan.

use std::collections::BTreeMap;
use std::ops::Range;

use ringlog_client::admin::groups::GroupList;
use ringlog_client::admin::letters::Extent;
use ringlog_client::admin::settings::{Resource, describe_visible};
use ringlog_client::leaders::{self, Topic};
use ringlog_client::topics::delete_before;
use ringlog_client::values::some;
use ringlog_client::{ClientError, Cluster};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::plan::{Plan, Request, confirmed_steps, nothing_to_do, outdated, require};
use crate::access::{Operation, ResourceType};
use crate::gaps;
use crate::http::{Body, Failure};
use crate::limits::{CONSOLE_EMPTIED_PARTITIONS_MAX, CONSOLE_GROUPS_MAX, CONSOLE_GROUPS_PER_STEP};
use crate::metadata::ClusterImage;
use crate::protocol::ApiKey;
use crate::protocol::messages::MetadataResponse;
use crate::tools::commands::views::{Cell, Table};
use crate::topics::protect_own_topic;
use crate::workers::{Brokers, Outcome, Reply};

/// The groups that a warning names.
const NAMED_GROUPS_MAX: usize = 5;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Emptying {
    name: String,
}

/// The offsets of the plan, so that records which arrive after it are kept.
#[derive(Deserialize, Serialize)]
struct Steps {
    topic_id: String,
    ends: BTreeMap<i32, i64>,
    /// A new leader may have truncated its partition, and written new records below the planned end.
    leader_epochs: BTreeMap<i32, i32>,
}

pub(super) async fn empty(brokers: Brokers, Body(request): Body<Request<Emptying>>) -> Reply {
    let (name, confirm) = (request.change.name, request.confirm);
    require(
        &brokers,
        ApiKey::DeleteRecords,
        Operation::Delete,
        (ResourceType::Topic, &name),
    )?;
    protect_own_topic(&brokers, &name, "empty")?;
    let image = brokers.visitor.caller.image.clone();
    let work = move |cluster: &mut Cluster| {
        let topic = cluster.topic(&name)?;
        let Some(confirm) = &confirm else {
            return plan(cluster, &image, &topic);
        };
        let steps: Steps = confirmed_steps(confirm)?;
        // The offset -1 would mean the current end.
        let is_valid = |(index, end): (&i32, &i64)| topic.partition(*index).is_some() && *end >= 0;
        if steps.topic_id != topic.id.to_string()
            || !steps.ends.iter().all(is_valid)
            || steps.leader_epochs
                != leader_epochs(cluster, &name, |it| steps.ends.contains_key(&it))?
        {
            return Err(outdated());
        }
        for (done, (partition, end)) in steps.ends.into_iter().enumerate() {
            delete_before(cluster, &topic, partition, end).map_err(|error| {
                let mut failure = Failure::from(error);
                if done > 0 {
                    failure.why += &format!(
                        " The records of {} were already deleted.",
                        some(done, "partition")
                    );
                }
                failure
            })?;
        }
        Ok(json!({}))
    };
    brokers.ask(work).await
}

fn plan(cluster: &mut Cluster, image: &ClusterImage, topic: &Topic) -> Outcome {
    let name = &topic.name;
    if topic.partitions.len() > CONSOLE_EMPTIED_PARTITIONS_MAX {
        return Err(Failure::wrong(format!(
            "The console empties only topics with up to {CONSOLE_EMPTIED_PARTITIONS_MAX} partitions. Use `ringlog topic trim` instead."
        )));
    }
    check_cleanup_policy(cluster, name)?;
    // The epochs are read first, so that an election between the two requests also outdates the plan.
    let mut epochs = leader_epochs(cluster, name, |_| true)?;
    let mut extent = Extent::read(cluster, topic)?;
    extent.offsets.retain(|_, offsets| !offsets.is_empty());
    epochs.retain(|index, _| extent.offsets.contains_key(index));
    let offline = (!extent.offline.is_empty()).then(|| {
        format!(
            "The records of {} cannot be deleted.",
            some(extent.offline.len(), "offline partition")
        )
    });
    if extent.offsets.is_empty() {
        return nothing_to_do(offline.unwrap_or(format!("{name} has no records.")), None);
    }
    let row = |(index, it): (&i32, &Range<i64>)| {
        Vec::from([i64::from(*index), it.start, it.end, it.end - it.start].map(Cell::Count))
    };
    let table = Table {
        columns: &["partition", "start", "new_start", "deleted_records"],
        rows: extent.offsets.iter().map(row).collect(),
    };
    // The count comes from offsets, so it includes transaction markers and compacted records.
    let summary = format!(
        "This deletes up to {} from {}, and cannot be undone. Records that arrive after this preview are kept.",
        some(usize::try_from(extent.count()).unwrap_or(0), "record"),
        some(extent.offsets.len(), "partition")
    );
    let mut plan = Plan::new(summary, Some(table));
    plan.warnings.extend(offline);
    plan.warnings.extend(
        unread_warnings(cluster, image, topic, &extent).unwrap_or_else(|why| {
            vec![format!(
                "It is unknown whether all groups have read these records: {}.",
                why.without_option_hint()
            )]
        }),
    );
    plan.show_with_steps(&Steps {
        topic_id: topic.id.to_string(),
        ends: extent
            .offsets
            .iter()
            .map(|(index, it)| (*index, it.end))
            .collect(),
        leader_epochs: epochs,
    })
}

/// The leader epochs of the selected partitions of a topic.
fn leader_epochs(
    cluster: &mut Cluster,
    name: &str,
    is_selected: impl Fn(i32) -> bool,
) -> Result<BTreeMap<i32, i32>, ClientError> {
    let answer = cluster.retry(|cluster| leaders::ask(cluster.any()?, Some(&[name])))?;
    let response: MetadataResponse<'_> = answer.read()?;
    let partitions = response.topics.iter().flat_map(|it| &it.partitions);
    Ok(partitions
        .filter(|it| is_selected(it.partition_index))
        .map(|it| (it.partition_index, it.leader_epoch))
        .collect())
}

/// The brokers would reject the deletion only after the user has confirmed it.
fn check_cleanup_policy(cluster: &mut Cluster, name: &str) -> Outcome<()> {
    let settings = describe_visible(cluster, &[Resource::Topic(name)], Some(&["cleanup.policy"]))?;
    let mut policies = settings
        .iter()
        .flatten()
        .flatten()
        .filter_map(|it| it.value.as_deref());
    match policies.any(|it| it == "compact") {
        true => Err(Failure::wrong(format!(
            "The records of {name} cannot be deleted, because its cleanup.policy is compact. Set it to compact,delete first."
        ))),
        false => Ok(()),
    }
}

/// Names the groups whose committed offsets are before the new start, and those that read a partition without a committed offset.
fn unread_warnings(
    cluster: &mut Cluster,
    image: &ClusterImage,
    topic: &Topic,
    extent: &Extent,
) -> Result<Vec<String>, ClientError> {
    let GroupList { mut groups, gap } = cluster.survey_coordinators(&[])?;
    let mut has_all_groups =
        groups.len() <= CONSOLE_GROUPS_MAX && gaps::with_groups(cluster, image, gap).is_empty();
    groups.truncate(CONSOLE_GROUPS_MAX);
    let (mut behind, mut uncommitted) = (Vec::new(), Vec::new());
    for step in groups.chunks(CONSOLE_GROUPS_PER_STEP) {
        let progress = cluster.progress(step, std::slice::from_ref(topic))?;
        has_all_groups &= progress.len() == step.len();
        for (group, partitions) in progress {
            let (mut is_behind, mut lacks_offset) = (false, false);
            for ((_, index), it) in partitions {
                if let Some(deleted) = extent.offsets.get(&index) {
                    is_behind |= it.offset.is_some_and(|offset| offset < deleted.end);
                    lacks_offset |= it.offset.is_none();
                }
            }
            if is_behind {
                behind.push(group);
            } else if lacks_offset {
                uncommitted.push(group);
            }
        }
    }
    let warnings = [
        count_and_names(&behind).map(|it| format!("Some of these records have not been read by {it}.")),
        count_and_names(&uncommitted).map(|it| {
            format!("Without committed offsets, it is unknown whether these records have been read by {it}.")
        }),
        (!has_all_groups).then(|| "Some groups could not be checked for unread records.".to_owned()),
    ];
    Ok(warnings.into_iter().flatten().collect())
}

/// For example "2 groups: audit, billing". `None` if there are no groups.
fn count_and_names(groups: &[String]) -> Option<String> {
    let (named, others) = groups.split_at(groups.len().min(NAMED_GROUPS_MAX));
    let more = if others.is_empty() { "" } else { ", …" };
    let count = some(groups.len(), "group");
    (!groups.is_empty()).then(|| format!("{count}: {}{more}", named.join(", ")))
}
