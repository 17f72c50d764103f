//! The members of groups of all protocols, with their partitions.

use std::collections::BTreeMap;

use crate::admin::groups::Group;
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

    fn add<'a>(
        &mut self,
        [id, client_id, host]: [&str; 3],
        assigned: impl Iterator<Item = (&'a str, &'a Vec<i32>)>,
    ) {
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

/// The members of a group. Each protocol has an API of its own.
pub fn members(cluster: &mut Cluster, group: &Group) -> Result<Vec<Member>, ClientError> {
    cluster.at_group(group, |client| describe(client, group))
}

fn describe(client: &mut Client, group: &Group) -> Result<Vec<Member>, ClientError> {
    let group_ids = vec![group.name.as_str()];
    match group.kind.to_lowercase().as_str() {
        "consumer" => {
            let request = ConsumerGroupDescribeRequest {
                group_ids,
                ..Default::default()
            };
            of_consumer_group(&client.send(&request)?)
        }
        "share" => {
            let request = ShareGroupDescribeRequest {
                group_ids,
                ..Default::default()
            };
            of_share_group(&client.send(&request)?)
        }
        "streams" => {
            let request = StreamsGroupDescribeRequest {
                group_ids,
                ..Default::default()
            };
            of_streams_group(&client.send(&request)?)
        }
        _ => {
            let request = DescribeGroupsRequest {
                groups: group_ids,
                ..Default::default()
            };
            of_classic_group(&client.send(&request)?)
        }
    }
}

fn check(code: i16, message: Option<&str>, group: &str) -> Result<(), ClientError> {
    check_with(code, message, || format!("describing the group {group}"))
}

fn of_classic_group(answer: &Answer) -> Result<Vec<Member>, ClientError> {
    let mut members = Members::new(ASSIGNED_PARTITIONS_SHOWN_MAX);
    for group in answer.read::<DescribeGroupsResponse<'_>>()?.groups {
        check(group.error_code, group.error_message, group.group_id)?;
        for it in &group.members {
            let assignment = assignment(it.member_assignment);
            let assignment = assignment.filter(|_| group.protocol_type == "consumer");
            let topics = assignment.iter().flat_map(|it| &it.assigned_partitions);
            let assigned = topics.map(|it| (it.topic, &it.partitions));
            members.add([it.member_id, it.client_id, it.client_host], assigned);
        }
    }
    Ok(members.all)
}

fn assignment(bytes: &[u8]) -> Option<ConsumerProtocolAssignment<'_>> {
    let mut reader = Reader::new(bytes);
    let version = reader.i16().ok()?;
    let version = version.min(ConsumerProtocolAssignment::MAX_VERSION);
    ConsumerProtocolAssignment::decode(&mut reader, version).ok()
}

fn of_consumer_group(answer: &Answer) -> Result<Vec<Member>, ClientError> {
    let mut members = Members::new(ASSIGNED_PARTITIONS_SHOWN_MAX);
    for group in answer.read::<ConsumerGroupDescribeResponse<'_>>()?.groups {
        check(group.error_code, group.error_message, group.group_id)?;
        for it in &group.members {
            let topics = it.assignment.topic_partitions.iter();
            let assigned = topics.map(|it| (it.topic_name, &it.partitions));
            members.add([it.member_id, it.client_id, it.client_host], assigned);
        }
    }
    Ok(members.all)
}

fn of_share_group(answer: &Answer) -> Result<Vec<Member>, ClientError> {
    let mut members = Members::new(ASSIGNED_PARTITIONS_SHOWN_MAX);
    for group in answer.read::<ShareGroupDescribeResponse<'_>>()?.groups {
        check(group.error_code, group.error_message, group.group_id)?;
        for it in &group.members {
            let topics = it.assignment.topic_partitions.iter();
            let assigned = topics.map(|it| (it.topic_name, &it.partitions));
            members.add([it.member_id, it.client_id, it.client_host], assigned);
        }
    }
    Ok(members.all)
}

/// A task reads the partition with its number in each source topic of its subtopology.
fn of_streams_group(answer: &Answer) -> Result<Vec<Member>, ClientError> {
    let mut members = Members::new(ASSIGNED_PARTITIONS_SHOWN_MAX);
    for group in answer.read::<StreamsGroupDescribeResponse<'_>>()?.groups {
        check(group.error_code, group.error_message, group.group_id)?;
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
            let assigned = it.assignment.active_tasks.iter().flat_map(|tasks| {
                let topics = sources.get(tasks.subtopology_id).into_iter().flatten();
                topics.map(|topic| (*topic, &tasks.partitions))
            });
            members.add([it.member_id, it.client_id, it.client_host], assigned);
        }
    }
    Ok(members.all)
}

#[test]
fn the_members_of_a_group_share_the_room_for_partitions() {
    let (indexes, mut members) = (vec![0, 1, 2], Members::new(10));
    for _ in 0..3 {
        members.add(["", "", ""], [("a", &indexes), ("b", &indexes)].into_iter());
    }
    let counts = Vec::from_iter(members.all.iter().map(|it| it.partitions.len()));
    assert_eq!(counts, [6, 4, 0]);
}
