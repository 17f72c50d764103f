//! The members of groups of all protocols, with their partitions.

use std::collections::{BTreeMap, BTreeSet};

use crate::admin::groups::{GROUPS_PER_REQUEST, Group};
use crate::leaders::Place;
use crate::limits::{ASSIGNED_PARTITIONS_SHOWN_MAX, TOPIC_NAME_CHARS_MAX};
use crate::protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, ConsumerProtocolAssignment,
    DescribeGroupsRequest, DescribeGroupsResponse, ShareGroupDescribeRequest,
    ShareGroupDescribeResponse, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse,
};
use crate::protocol::{Message, Reader};
use crate::{Answer, Client, ClientError, Cluster, check_with};

pub struct Member {
    pub id: String,
    pub client_id: String,
    pub host: String,
    pub partitions: Vec<Place>,
}

/// The partitions of a member, by topic.
type Assigned<'a, 'i> = &'i mut dyn Iterator<Item = (&'a str, &'a Vec<i32>)>;

/// Receives the contents of a response that describes groups, whatever their protocol.
trait Collector {
    /// Begins a group. `subscribes` is true if its members are consumers that subscribe to topics, or the group's error.
    fn group(
        &mut self,
        name: &str,
        subscribes: Result<bool, ClientError>,
    ) -> Result<(), ClientError>;

    /// Adds a member of that group, with its id, its client id and its host.
    fn member(&mut self, names: [&str; 3], assigned: Assigned<'_, '_>);
}

/// Collects the members of a group.
struct Members {
    all: Vec<Member>,
    /// The number of partitions that they may still have.
    room: usize,
}

impl Members {
    fn new(room: usize) -> Members {
        let all = Vec::new();
        Members { all, room }
    }
}

impl Collector for Members {
    fn group(&mut self, _: &str, subscribes: Result<bool, ClientError>) -> Result<(), ClientError> {
        subscribes.map(drop)
    }

    fn member(&mut self, [id, client_id, host]: [&str; 3], assigned: Assigned<'_, '_>) {
        let mut partitions = Vec::new();
        // The leader of a classic group chooses these names, and each is copied for each partition.
        for (topic, indexes) in assigned.filter(|(topic, _)| topic.len() <= TOPIC_NAME_CHARS_MAX) {
            if partitions.len() == self.room {
                break;
            }
            let indexes = indexes.iter().take(self.room - partitions.len());
            partitions.extend(indexes.map(|index| (topic.to_owned(), *index)));
        }
        self.room -= partitions.len();
        self.all.push(Member {
            id: id.to_owned(),
            client_id: client_id.to_owned(),
            host: host.trim_start_matches('/').to_owned(),
            partitions,
        });
    }
}

/// The topics that are assigned to each group whose consumers subscribe. The other groups are missing.
type Subscriptions = BTreeMap<String, BTreeSet<String>>;

/// Corrects a guess of the subscriptions with the groups that a coordinator describes.
struct AssignedTopics<'a> {
    subscriptions: &'a mut Subscriptions,
    group: String,
}

impl Collector for AssignedTopics<'_> {
    fn group(
        &mut self,
        name: &str,
        subscribes: Result<bool, ClientError>,
    ) -> Result<(), ClientError> {
        name.clone_into(&mut self.group);
        match subscribes {
            Ok(true) => drop(self.subscriptions.entry(name.to_owned()).or_default()),
            Ok(false) => drop(self.subscriptions.remove(name)),
            Err(_) => {}
        }
        Ok(())
    }

    fn member(&mut self, _: [&str; 3], assigned: Assigned<'_, '_>) {
        if let Some(topics) = self.subscriptions.get_mut(&self.group) {
            let names = assigned
                .map(|it| it.0)
                .filter(|it| it.len() <= TOPIC_NAME_CHARS_MAX);
            topics.extend(names.map(str::to_owned));
        }
    }
}

/// The members of a group.
pub fn members(cluster: &mut Cluster, group: &Group) -> Result<Vec<Member>, ClientError> {
    cluster.at_group(group, |client| {
        let mut members = Members::new(ASSIGNED_PARTITIONS_SHOWN_MAX);
        describe(client, &group.kind, vec![&group.name], &mut members)?;
        Ok(members.all)
    })
}

/// Finds the groups that subscribe, with one request for many groups. A group that cannot be described counts as a subscriber if it
/// has members, because a lag that is marked as incomplete is better than a wrong one.
pub(super) fn subscriptions(
    cluster: &mut Cluster,
    groups: &[&Group],
) -> Result<Subscriptions, ClientError> {
    let (mut subscriptions, mut requests) = (Subscriptions::new(), BTreeMap::<_, Vec<&str>>::new());
    for group in groups {
        // The members of the newer protocols always subscribe.
        if group.has_members() || !group.is_classic() {
            subscriptions.insert(group.name.clone(), BTreeSet::new());
        }
        if group.has_members() || group.is_classic() {
            requests
                .entry((group.node, &group.kind))
                .or_default()
                .push(&group.name);
        }
    }
    let mut collector = AssignedTopics {
        subscriptions: &mut subscriptions,
        group: String::new(),
    };
    for ((node, kind), names) in requests {
        let described = names.chunks(GROUPS_PER_REQUEST).try_for_each(|names| {
            describe(
                cluster.owner(node, true)?,
                kind,
                names.to_vec(),
                &mut collector,
            )
        });
        match described {
            Err(error) if cluster.is_retriable(&error) => {}
            described => described?,
        }
    }
    Ok(subscriptions)
}

/// Describes groups of one kind. Each protocol has an API of its own.
fn describe(
    client: &mut Client,
    kind: &str,
    group_ids: Vec<&str>,
    collector: &mut dyn Collector,
) -> Result<(), ClientError> {
    match kind.to_lowercase().as_str() {
        "consumer" => {
            let request = ConsumerGroupDescribeRequest {
                group_ids,
                ..Default::default()
            };
            of_consumer_group(&client.send(&request)?, collector)
        }
        "share" => {
            let request = ShareGroupDescribeRequest {
                group_ids,
                ..Default::default()
            };
            of_share_group(&client.send(&request)?, collector)
        }
        "streams" => {
            let request = StreamsGroupDescribeRequest {
                group_ids,
                ..Default::default()
            };
            of_streams_group(&client.send(&request)?, collector)
        }
        _ => {
            let request = DescribeGroupsRequest {
                groups: group_ids,
                ..Default::default()
            };
            of_classic_group(&client.send(&request)?, collector)
        }
    }
}

fn check(code: i16, message: Option<&str>, group: &str) -> Result<(), ClientError> {
    check_with(code, message, || format!("describing the group {group}"))
}

fn of_classic_group(answer: &Answer, collector: &mut dyn Collector) -> Result<(), ClientError> {
    for group in answer.read::<DescribeGroupsResponse<'_>>()?.groups {
        let checked = check(group.error_code, group.error_message, group.group_id);
        let subscribes = group.protocol_type == "consumer";
        collector.group(group.group_id, checked.map(|()| subscribes))?;
        for it in &group.members {
            let assignment = assignment(it.member_assignment);
            let assignment = assignment.filter(|_| subscribes);
            let topics = assignment.iter().flat_map(|it| &it.assigned_partitions);
            let mut assigned = topics.map(|it| (it.topic, &it.partitions));
            collector.member([it.member_id, it.client_id, it.client_host], &mut assigned);
        }
    }
    Ok(())
}

fn assignment(bytes: &[u8]) -> Option<ConsumerProtocolAssignment<'_>> {
    let mut reader = Reader::new(bytes);
    let version = reader.i16().ok()?;
    let version = version.min(ConsumerProtocolAssignment::MAX_VERSION);
    ConsumerProtocolAssignment::decode(&mut reader, version).ok()
}

fn of_consumer_group(answer: &Answer, collector: &mut dyn Collector) -> Result<(), ClientError> {
    for group in answer.read::<ConsumerGroupDescribeResponse<'_>>()?.groups {
        let checked = check(group.error_code, group.error_message, group.group_id);
        collector.group(group.group_id, checked.map(|()| true))?;
        for it in &group.members {
            let topics = it.assignment.topic_partitions.iter();
            let mut assigned = topics.map(|it| (it.topic_name, &it.partitions));
            collector.member([it.member_id, it.client_id, it.client_host], &mut assigned);
        }
    }
    Ok(())
}

fn of_share_group(answer: &Answer, collector: &mut dyn Collector) -> Result<(), ClientError> {
    for group in answer.read::<ShareGroupDescribeResponse<'_>>()?.groups {
        let checked = check(group.error_code, group.error_message, group.group_id);
        collector.group(group.group_id, checked.map(|()| true))?;
        for it in &group.members {
            let topics = it.assignment.topic_partitions.iter();
            let mut assigned = topics.map(|it| (it.topic_name, &it.partitions));
            collector.member([it.member_id, it.client_id, it.client_host], &mut assigned);
        }
    }
    Ok(())
}

/// A task reads the partition with its number in each source topic of its subtopology.
fn of_streams_group(answer: &Answer, collector: &mut dyn Collector) -> Result<(), ClientError> {
    for group in answer.read::<StreamsGroupDescribeResponse<'_>>()?.groups {
        let checked = check(group.error_code, group.error_message, group.group_id);
        collector.group(group.group_id, checked.map(|()| true))?;
        let mut sources: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for part in group
            .topology
            .iter()
            .flat_map(|it| it.subtopologies.iter().flatten())
        {
            let repartitioned = part.repartition_source_topics.iter().map(|it| it.name);
            let topics = part.source_topics.iter().copied().chain(repartitioned);
            sources.insert(part.subtopology_id, topics.collect());
        }
        for it in &group.members {
            let mut assigned = it.assignment.active_tasks.iter().flat_map(|tasks| {
                let topics = sources.get(tasks.subtopology_id).into_iter().flatten();
                topics.map(|topic| (*topic, &tasks.partitions))
            });
            collector.member([it.member_id, it.client_id, it.client_host], &mut assigned);
        }
    }
    Ok(())
}

#[test]
fn the_members_of_a_group_share_the_room_for_partitions() {
    let (indexes, mut members) = (vec![0, 1, 2], Members::new(10));
    for _ in 0..3 {
        members.member(
            ["", "", ""],
            &mut [("a", &indexes), ("b", &indexes)].into_iter(),
        );
    }
    let counts = Vec::from_iter(members.all.iter().map(|it| it.partitions.len()));
    assert_eq!(counts, [6, 4, 0]);
}
