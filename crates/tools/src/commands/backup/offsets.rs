//! Reads the offsets of all groups for a backup.

use std::collections::BTreeMap;

use ringlog_client::admin::groups::{Committed, Group};
use ringlog_client::leaders::Topic;
use ringlog_client::routes::leaderless;
use ringlog_client::{ClientError, Cluster};

use super::gaps::note_outage;
use super::manifest::SavedGroup;
use crate::commands::CommandError;
use crate::metadata::topic_name::CONSUMER_OFFSETS;
use crate::protocol::ErrorCode;

/// A broker returns one of these instead of a share group's offset if the partition's leader does not report its end.
const LEADER_ERRORS: [ErrorCode; 3] = [
    ErrorCode::NotLeaderOrFollower,
    ErrorCode::LeaderNotAvailable,
    ErrorCode::OffsetNotAvailable,
];

pub(super) struct GroupOffsets {
    pub by_topic: BTreeMap<String, BTreeMap<String, SavedGroup>>,
    /// The topics whose offsets are incomplete, each with the reason.
    pub incomplete: BTreeMap<String, ClientError>,
}

/// The offsets of all groups in the `wanted` topics, by topic. Fails if a coordinator is missing, because its groups would be left
/// out unnoticed.
pub(super) fn of_groups(
    cluster: &mut Cluster,
    topics: &[Topic],
    wanted: &[&Topic],
) -> Result<GroupOffsets, CommandError> {
    let offsets = topics.iter().find(|it| it.name == CONSUMER_OFFSETS);
    let groups = cluster.retry(|cluster| {
        cluster.forget_absences();
        cluster.refresh(offsets.as_slice())?;
        let groups = cluster.list_groups()?;
        if cluster.may_hide_offline_coordinator(topics)? {
            return list_with_probes(cluster);
        }
        let is_led = |topic, index| {
            cluster
                .leader(topic, index)
                .is_some_and(|it| cluster.is_up(it))
        };
        match offsets.and_then(|topic| topic.partitions.iter().find(|it| !is_led(topic, it.index)))
        {
            Some(partition) => Err(leaderless(CONSUMER_OFFSETS, partition.index)),
            None => Ok(groups),
        }
    })?;
    let wanted = Vec::from_iter(wanted.iter().copied().cloned());
    let mut incomplete = BTreeMap::new();
    let mut committed = match cluster.committed_in(&groups, &wanted) {
        Err(error) if error.is_any(&LEADER_ERRORS) => {
            note_outage(cluster, &error);
            without_leaders(cluster, &groups, &wanted, &mut incomplete)?
        }
        committed => committed?,
    };
    let mut by_topic = BTreeMap::<String, BTreeMap<String, SavedGroup>>::new();
    for group in groups {
        for ((topic, index), offset) in committed.remove(&group.name).unwrap_or_default() {
            let saved = by_topic
                .entry(topic)
                .or_default()
                .entry(group.name.clone())
                .or_default();
            saved.is_share = group.is_share();
            saved.offsets.insert(index, offset);
        }
    }
    Ok(GroupOffsets {
        by_topic,
        incomplete,
    })
}

/// The offsets that can be read although a partition has no leader. It adds the topics that lack some to `incomplete`.
fn without_leaders(
    cluster: &mut Cluster,
    groups: &[Group],
    wanted: &[Topic],
    incomplete: &mut BTreeMap<String, ClientError>,
) -> Result<Committed, ClientError> {
    let (shares, others): (Vec<_>, Vec<_>) = groups.iter().cloned().partition(Group::is_share);
    let mut committed = cluster.committed_in(&others, wanted)?;
    for group in shares {
        let known = cluster.known_offsets(&group)?;
        for (topic, index) in known.withheld {
            let why = leaderless(&topic, index);
            incomplete.insert(topic, why);
        }
        committed.insert(group.name, known.offsets);
    }
    Ok(committed)
}

/// Lists all groups while a broker is down, for a user who cannot see whether that broker was a coordinator.
fn list_with_probes(cluster: &mut Cluster) -> Result<Vec<Group>, ClientError> {
    let Some(coordinators) = cluster.group_coordinators()? else {
        let why = format!(
            "a broker is down, and checking for offline coordinators needs Describe permission on the topic {CONSUMER_OFFSETS}"
        );
        return Err(ClientError::not_yet("listing all groups", why));
    };
    // An earlier list may lack the groups of a coordinator that has just returned.
    let groups = cluster.list_groups()?;
    match coordinators.into_iter().find(|it| !cluster.is_up(*it)) {
        Some(node) => Err(ClientError::not_yet(
            "listing all groups",
            format!("node {node} is a coordinator and does not respond"),
        )),
        None => Ok(groups),
    }
}
