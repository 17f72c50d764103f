//! The consumer groups of a cluster, with their committed offsets and their lag.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use crate::leaders::{Place, Topic};
use crate::limits::OFFSET_FETCH_NAMED_PARTITIONS_MAX;
use crate::metadata::topic_name::CONSUMER_OFFSETS;
use crate::protocol::ErrorCode;
use crate::protocol::messages::offset_commit::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use crate::protocol::messages::offset_fetch::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use crate::protocol::messages::{
    DeleteGroupsRequest, DeleteGroupsResponse, ListGroupsRequest, ListGroupsResponse,
    OffsetCommitRequest, OffsetCommitResponse, OffsetFetchRequest, OffsetFetchResponse,
};
use crate::retry::Backoff;
use crate::routes::CoordinatorKind;
use crate::total::Total;
use crate::{Client, ClientError, Cluster, Entity, check, check_with};

/// The newest versions that name topics, and do not need their ids.
const OFFSET_FETCH_BY_NAME: i16 = 9;
const OFFSET_COMMIT_BY_NAME: i16 = 9;

/// The number of groups in one request.
pub(super) const GROUPS_PER_REQUEST: usize = 100;

#[derive(Clone, Debug)]
pub struct Group {
    pub name: String,
    pub state: String,
    /// `Classic`, `Consumer`, `Share` or `Streams`.
    pub kind: String,
    /// The node that coordinates the group.
    pub node: i32,
}

impl Group {
    pub fn has_members(&self) -> bool {
        !["Empty", "Dead"].contains(&&*self.state)
    }
}

/// Committed offsets by group and partition.
pub type Committed = BTreeMap<String, BTreeMap<Place, i64>>;

/// The groups that the brokers list during an incident, too.
#[derive(Debug)]
pub struct GroupList {
    /// Sorted by name.
    pub groups: Vec<Group>,
    /// Why groups may be missing.
    pub gap: Option<GroupGap>,
}

impl GroupList {
    pub fn count(&self) -> Total {
        Total::new(self.groups.len() as u64, self.gap.is_none())
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum GroupGap {
    Loading,
    Offline,
    /// A broker is fenced, and the user may not see whether it was the only replica of a coordinator.
    Unverified,
}

impl GroupGap {
    pub fn sentence(self) -> &'static str {
        match self {
            GroupGap::Loading => "A coordinator is loading, so some groups may be missing.",
            GroupGap::Offline => "Some coordinators are offline, so their groups are missing.",
            GroupGap::Unverified => "A broker is down, so some groups may be missing.",
        }
    }
}

impl Cluster {
    /// The groups for an overview. It waits a part of the timeout for coordinators that load, and then does without them. `topics`
    /// are all that the user sees.
    pub fn survey_groups(&mut self, topics: &[Topic]) -> Result<GroupList, ClientError> {
        let mut list = self.survey_coordinators(topics)?;
        if list.gap.is_none() && self.may_hide_offline_coordinator(topics)? {
            list.gap = Some(GroupGap::Unverified);
        }
        Ok(list)
    }

    /// True if a broker is down, and the user may not describe the groups' topic. Metadata omits that topic and fenced brokers.
    pub fn may_hide_offline_coordinator(&mut self, topics: &[Topic]) -> Result<bool, ClientError> {
        if topics.iter().any(|it| it.name == CONSUMER_OFFSETS) {
            return Ok(false);
        }
        let has_fenced = match self.brokers(topics) {
            Err(ClientError::Unsupported { .. }) => false,
            brokers => brokers?.values().any(|it| it.is_fenced),
        };
        let has_down = has_fenced || !self.absences().is_empty();
        // The topic may also not exist yet. A denial is audited, so this is asked last.
        Ok(has_down && self.topic(CONSUMER_OFFSETS).is_err_and(|it| it.is_denied()))
    }

    /// Like [`survey_groups`](Self::survey_groups), for a caller that finds out by itself about the coordinators of fenced brokers.
    pub fn survey_coordinators(&mut self, topics: &[Topic]) -> Result<GroupList, ClientError> {
        let (mut groups, mut backoff) = (Vec::new(), Backoff::default());
        let (mut listed, mut first_failure) = (BTreeSet::new(), None);
        let is_loading = loop {
            let mut is_loading = false;
            self.at_each_node(|node, client| {
                if listed.contains(&node) {
                    return Ok(());
                }
                match groups_of(node, client) {
                    Err(ClientError::NotYet { .. }) => is_loading = true,
                    found => {
                        groups.extend(found?);
                        listed.insert(node);
                    }
                }
                Ok(())
            })?;
            let waited = first_failure.get_or_insert_with(Instant::now).elapsed();
            if !is_loading || waited > self.overview_patience() {
                break is_loading;
            }
            backoff.sleep();
        };
        let gap = match is_loading {
            true => Some(GroupGap::Loading),
            false => self.lacks_coordinator(topics).then_some(GroupGap::Offline),
        };
        let groups = sorted(groups);
        Ok(GroupList { groups, gap })
    }

    /// True if a partition of the groups' topic has no leader that answers. If the user cannot see that topic, any broker that does not
    /// answer may be a coordinator.
    fn lacks_coordinator(&self, topics: &[Topic]) -> bool {
        match topics.iter().find(|it| it.name == CONSUMER_OFFSETS) {
            Some(topic) => topic.partitions.iter().any(|it| !self.is_up(it.leader)),
            None => !self.absences().is_empty(),
        }
    }

    /// The groups of all nodes that answer, by name. A node lists none while one of its coordinators loads, so this waits.
    pub fn groups(&mut self) -> Result<Vec<Group>, ClientError> {
        self.retry(Cluster::list_groups)
    }

    /// The same without the wait.
    pub fn list_groups(&mut self) -> Result<Vec<Group>, ClientError> {
        let mut groups = Vec::new();
        self.at_each_node(|node, client| {
            groups.extend(groups_of(node, client)?);
            Ok(())
        })?;
        Ok(sorted(groups))
    }

    pub fn group(&mut self, name: &str) -> Result<Group, ClientError> {
        self.find_group(name)?.ok_or_else(|| ClientError::Unknown {
            kind: Entity::Other("group"),
            name: name.to_owned(),
            hint: ": `ringlog group` lists all groups",
        })
    }

    /// The lists come first, because the question for a coordinator needs a right, and creates a topic.
    pub fn find_group(&mut self, name: &str) -> Result<Option<Group>, ClientError> {
        let find = |groups: Vec<Group>| groups.into_iter().find(|it| it.name == name);
        let list = self.survey_coordinators(&[])?;
        let found = find(list.groups);
        if found.is_some() || (list.gap.is_none() && self.has_all_groups_on_one_host()?) {
            return Ok(found);
        }
        let mut coordinator = None;
        let listed = self.retry(|cluster| {
            coordinator = None;
            let node = cluster.find_coordinator(CoordinatorKind::Group, name)?;
            coordinator = Some(node);
            // Short attempts at a node that has already failed leave time to find its successor.
            let has_failed = !cluster.is_up(node);
            groups_of(node, cluster.owner(node, has_failed)?)
        });
        match (listed, coordinator) {
            (Err(error), _) if error.is(ErrorCode::GroupAuthorizationFailed) => Ok(None),
            (Err(error), Some(node)) if error.is_absence() => {
                let cause = error.without_option_hint();
                let why = format!("its coordinator, node {node}, does not respond: {cause}");
                Err(ClientError::not_yet(
                    format!("finding the group {name}"),
                    why,
                ))
            }
            (listed, _) => Ok(find(listed?)),
        }
    }

    /// True if the only host that is up has all coordinators. Metadata omits fenced brokers, which may have some of them.
    fn has_all_groups_on_one_host(&mut self) -> Result<bool, ClientError> {
        if !self.is_one_host() {
            return Ok(false);
        }
        let topics = self.topics()?;
        Ok(!self.lacks_coordinator(&topics) && !self.may_hide_offline_coordinator(&topics)?)
    }

    /// The node that coordinates a group, even if the group does not exist yet.
    pub fn coordinator(&mut self, group: &str) -> Result<i32, ClientError> {
        self.retry(|cluster| cluster.find_coordinator(CoordinatorKind::Group, group))
    }

    /// Asks the coordinator of a group, also if that is no longer the node which has listed it.
    pub fn at_group<T>(
        &mut self,
        group: &Group,
        ask: impl FnMut(&mut Client) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let known = Some(group.node).filter(|it| self.is_up(*it));
        self.at_coordinator((CoordinatorKind::Group, &group.name), known, ask)
    }

    /// The committed offsets of groups. For a share group, they are its start offsets.
    pub fn committed(&mut self, groups: &[Group]) -> Result<Committed, ClientError> {
        self.committed_in(groups, &[])
    }

    /// The same for a caller that needs only the offsets in `topics`. The result may have others, too. No topics means all.
    pub fn committed_in(
        &mut self,
        groups: &[Group],
        topics: &[Topic],
    ) -> Result<Committed, ClientError> {
        let mut by_node: BTreeMap<i32, Vec<&Group>> = BTreeMap::new();
        let mut committed = Committed::new();
        for group in groups {
            if group.is_share() {
                let starts = self.shares_in(group, topics)?.into_iter();
                let starts = starts.map(|(place, share)| (place, share.start));
                committed.insert(group.name.clone(), starts.collect());
            } else {
                by_node.entry(group.node).or_default().push(group);
            }
        }
        for (node, groups) in by_node {
            for groups in groups.chunks(GROUPS_PER_REQUEST) {
                let together = self
                    .owner(node, false)
                    .and_then(|it| fetch_committed(it, groups, topics, &mut committed));
                match together {
                    Err(error) if self.is_retriable(&error) => {}
                    together => {
                        together?;
                        continue;
                    }
                }
                // They may have moved to different nodes.
                for group in groups {
                    self.at_coordinator((CoordinatorKind::Group, &group.name), None, |it| {
                        fetch_committed(it, &[group], topics, &mut committed)
                    })?;
                }
            }
        }
        Ok(committed)
    }

    /// The committed offsets of one group.
    pub fn committed_by(&mut self, group: &Group) -> Result<BTreeMap<Place, i64>, ClientError> {
        let committed = self.committed(std::slice::from_ref(group))?;
        Ok(committed.into_values().next().unwrap_or_default())
    }

    /// The same without the groups that the user may list, but not describe.
    pub fn visible_committed(&mut self, groups: &[Group]) -> Result<Committed, ClientError> {
        match self.committed(groups) {
            Err(ClientError::Refused { .. }) if groups.len() == 1 => Ok(Committed::new()),
            Err(ClientError::Refused { .. }) => {
                let mut committed = Committed::new();
                for group in groups.chunks(1) {
                    committed.extend(self.visible_committed(group)?);
                }
                Ok(committed)
            }
            result => result,
        }
    }

    /// Deletes a group with its offsets.
    pub fn delete_group(&mut self, group: &Group) -> Result<(), ClientError> {
        let request = DeleteGroupsRequest {
            groups_names: vec![&group.name],
        };
        let mut is_repeated = false;
        self.at_group(group, |client| {
            let may_be_done = std::mem::replace(&mut is_repeated, true);
            let answer = client.send(&request)?;
            let response: DeleteGroupsResponse<'_> = answer.read()?;
            let what = || format!("deleting the group {}", group.name);
            let mut results = response.results.iter();
            match results.try_for_each(|it| check_with(it.error_code, it.error_message, what)) {
                Err(error) if may_be_done && error.is(ErrorCode::GroupIdNotFound) => Ok(()),
                deleted => deleted,
            }
        })
    }

    /// Commits offsets for a group that has no members.
    pub fn commit(
        &mut self,
        group: &str,
        offsets: &BTreeMap<Place, i64>,
    ) -> Result<(), ClientError> {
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
        self.at_coordinator((CoordinatorKind::Group, group), None, |client| {
            let answer = client.send_up_to(OFFSET_COMMIT_BY_NAME, &request)?;
            let response: OffsetCommitResponse<'_> = answer.read()?;
            for topic in &response.topics {
                for partition in &topic.partitions {
                    let index = partition.partition_index;
                    let what = || format!("committing the offset of {}-{index}", topic.name);
                    check(partition.error_code, what)?;
                }
            }
            Ok(())
        })
    }
}

fn sorted(mut groups: Vec<Group>) -> Vec<Group> {
    groups.sort_by(|a, b| a.name.cmp(&b.name));
    // Both coordinators may list a group that is moving.
    groups.dedup_by(|a, b| a.name == b.name);
    groups
}

fn groups_of(node: i32, client: &mut Client) -> Result<Vec<Group>, ClientError> {
    let answer = client.send(&ListGroupsRequest::default())?;
    let response: ListGroupsResponse<'_> = answer.read()?;
    check(response.error_code, || {
        format!("listing the groups of node {node}")
    })?;
    let groups = response.groups.iter().map(|group| Group {
        name: group.group_id.to_owned(),
        state: group.group_state.to_owned(),
        kind: group.group_type.to_owned(),
        node,
    });
    Ok(groups.collect())
}

/// The partitions to name in an OffsetFetch request, or `None` if it is better to ask for all offsets of each group.
fn named_partitions(topics: &[Topic]) -> Option<Vec<OffsetFetchRequestTopics<'_>>> {
    let count: usize = topics.iter().map(|it| it.partitions.len()).sum();
    let named = topics.iter().map(|topic| OffsetFetchRequestTopics {
        name: &topic.name,
        partition_indexes: topic.partitions.iter().map(|it| it.index).collect(),
        ..OffsetFetchRequestTopics::default()
    });
    (1..=OFFSET_FETCH_NAMED_PARTITIONS_MAX)
        .contains(&count)
        .then(|| named.collect())
}

fn fetch_committed(
    client: &mut Client,
    groups: &[&Group],
    topics: &[Topic],
    committed: &mut Committed,
) -> Result<(), ClientError> {
    let named = named_partitions(topics);
    let group = |name| OffsetFetchRequestGroup {
        group_id: name,
        member_id: None,
        member_epoch: -1,
        topics: named.clone(),
    };
    let request = OffsetFetchRequest {
        groups: groups.iter().map(|it| group(&it.name)).collect(),
        ..OffsetFetchRequest::default()
    };
    let answer = client.send_up_to(OFFSET_FETCH_BY_NAME, &request)?;
    let response: OffsetFetchResponse<'_> = answer.read()?;
    for group in &response.groups {
        let what = || format!("reading the offsets of the group {}", group.group_id);
        check(group.error_code, what)?;
        let offsets = committed.entry(group.group_id.to_owned()).or_default();
        for topic in &group.topics {
            for partition in topic
                .partitions
                .iter()
                .filter(|it| it.committed_offset >= 0)
            {
                let place = (topic.name.to_owned(), partition.partition_index);
                offsets.insert(place, partition.committed_offset);
            }
        }
    }
    Ok(())
}

/// The number of records that a group has not read yet, in the partitions that still exist.
pub fn lag(committed: &BTreeMap<Place, i64>, ends: &BTreeMap<Place, i64>) -> i64 {
    ahead_by_topic(ends, committed).values().sum()
}

/// How far the offsets of each topic are ahead of others. A partition that one side lacks does not count.
pub fn ahead_by_topic<'a>(
    ahead: &'a BTreeMap<Place, i64>,
    behind: &BTreeMap<Place, i64>,
) -> BTreeMap<&'a str, i64> {
    let mut sums = BTreeMap::new();
    for (place, offset) in behind {
        if let Some(((topic, _), end)) = ahead.get_key_value(place) {
            *sums.entry(&**topic).or_default() += (end - offset).max(0);
        }
    }
    sums
}

/// The groups that read each topic, with their lag. Those that are furthest behind come first.
pub fn lags_by_topic(
    committed: &Committed,
    ends: &BTreeMap<Place, i64>,
) -> BTreeMap<String, Vec<(i64, String)>> {
    let mut by_topic: BTreeMap<String, Vec<(i64, String)>> = BTreeMap::new();
    for (group, offsets) in committed {
        for (topic, lag) in ahead_by_topic(ends, offsets) {
            let lags = by_topic.entry(topic.to_owned()).or_default();
            lags.push((lag, group.clone()));
        }
    }
    for lags in by_topic.values_mut() {
        lags.sort_unstable_by(|a, b| b.cmp(a));
    }
    by_topic
}

/// The topics of these partitions that still exist.
pub fn read_topics<'a>(
    cluster: &mut Cluster,
    places: impl Iterator<Item = &'a Place>,
) -> Result<Vec<Topic>, ClientError> {
    let mut topics = cluster.topics()?;
    let read: BTreeSet<&str> = places.map(|(name, _)| name.as_str()).collect();
    topics.retain(|topic| read.contains(&*topic.name));
    Ok(topics)
}
