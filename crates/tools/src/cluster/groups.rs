//! The consumer groups of a cluster, with their committed offsets and their lag.

use std::collections::BTreeMap;

use super::nodes::{Cluster, Place};
use crate::net::client::{ClientError, check, check_with};
use crate::protocol::ApiKey;
use crate::protocol::messages::offset_fetch::OffsetFetchRequestGroup;
use crate::protocol::messages::{
    DeleteGroupsRequest, DeleteGroupsResponse, FindCoordinatorRequest, FindCoordinatorResponse,
    ListGroupsRequest, ListGroupsResponse, OffsetFetchRequest, OffsetFetchResponse,
};

/// The newest version that asks for one group.
const ONE_COORDINATOR: i16 = 3;

/// The newest version that names topics, and does not need their ids.
const OFFSET_FETCH_BY_NAME: i16 = 9;

/// The number of groups in one request.
const GROUPS_PER_REQUEST: usize = 100;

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

impl Cluster {
    /// All groups, by name. A node lists none while one of its coordinators loads, so this waits.
    pub fn groups(&mut self) -> Result<Vec<Group>, ClientError> {
        self.patiently(Cluster::list_groups)
    }

    /// The same without the wait.
    pub fn list_groups(&mut self) -> Result<Vec<Group>, ClientError> {
        let mut groups = Vec::new();
        for node in self.nodes() {
            let request = ListGroupsRequest::default();
            let answer = self.node(node)?.call(ApiKey::ListGroups, &request)?;
            let response: ListGroupsResponse<'_> = answer.read()?;
            check(response.error_code, || {
                format!("listing the groups of node {node}")
            })?;
            groups.extend(response.groups.iter().map(|group| Group {
                name: group.group_id.to_owned(),
                state: group.group_state.to_owned(),
                kind: group.group_type.to_owned(),
                node,
            }));
        }
        groups.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        Ok(groups)
    }

    pub fn group(&mut self, name: &str) -> Result<Group, ClientError> {
        let groups = self.groups()?;
        let found = groups.into_iter().find(|group| group.name == name);
        found.ok_or_else(|| ClientError::Unknown {
            kind: "group",
            name: name.to_owned(),
            hint: ": `ringlog group` lists all groups",
        })
    }

    /// The node that coordinates a group, even if the group does not exist yet.
    pub fn coordinator(&mut self, group: &str) -> Result<i32, ClientError> {
        let request = FindCoordinatorRequest {
            key: group,
            ..FindCoordinatorRequest::default()
        };
        self.patiently(|cluster| {
            let client = cluster.any();
            let answer = client.call_up_to(ApiKey::FindCoordinator, ONE_COORDINATOR, &request)?;
            let response: FindCoordinatorResponse<'_> = answer.read()?;
            let what = || format!("finding the coordinator of {group}");
            check_with(response.error_code, response.error_message, what)?;
            Ok(response.node_id)
        })
    }

    /// The committed offsets of groups. For a share group, they are its start offsets.
    pub fn committed(&mut self, groups: &[Group]) -> Result<Committed, ClientError> {
        let mut by_node: BTreeMap<i32, Vec<&str>> = BTreeMap::new();
        let mut committed = Committed::new();
        for group in groups {
            if group.is_share() {
                let starts = self.shares(group)?.into_iter();
                let starts = starts.map(|(place, share)| (place, share.start));
                committed.insert(group.name.clone(), starts.collect());
            } else {
                by_node.entry(group.node).or_default().push(&group.name);
            }
        }
        for (node, names) in by_node {
            for names in names.chunks(GROUPS_PER_REQUEST) {
                self.fetch_committed(node, names, &mut committed)?;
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
        let client = self.node(group.node)?;
        let answer = client.call(ApiKey::DeleteGroups, &request)?;
        let response: DeleteGroupsResponse<'_> = answer.read()?;
        let what = || format!("deleting the group {}", group.name);
        let mut results = response.results.iter();
        results.try_for_each(|it| check_with(it.error_code, it.error_message, what))
    }

    fn fetch_committed(
        &mut self,
        node: i32,
        names: &[&str],
        committed: &mut Committed,
    ) -> Result<(), ClientError> {
        let group = |name| OffsetFetchRequestGroup {
            group_id: name,
            member_id: None,
            member_epoch: -1,
            topics: None,
        };
        let request = OffsetFetchRequest {
            groups: names.iter().copied().map(group).collect(),
            ..OffsetFetchRequest::default()
        };
        let client = self.node(node)?;
        let answer = client.call_up_to(ApiKey::OffsetFetch, OFFSET_FETCH_BY_NAME, &request)?;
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
}

/// The number of records that a group has not read yet, in the partitions that still exist.
pub fn lag(committed: &BTreeMap<Place, i64>, ends: &BTreeMap<Place, i64>) -> i64 {
    ahead_by_topic(ends, committed).values().sum()
}

/// How far the offsets of each topic are ahead of others. A partition that one side lacks does not count.
pub(crate) fn ahead_by_topic<'a>(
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
