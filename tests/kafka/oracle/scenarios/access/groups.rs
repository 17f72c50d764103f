//! Consumer groups and their offsets.

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::join_group::JoinGroupRequestProtocol;
use ringlog::protocol::messages::offset_commit::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use ringlog::protocol::messages::offset_delete::{
    OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use ringlog::protocol::messages::offset_fetch::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};

use super::super::find_coordinator::settle_coordinators;
use super::*;

pub fn run(pair: &mut Pair) {
    settle_coordinators(pair);
    coordinators(pair);
    members(pair);
    commits(pair);
    administration(pair);
    patterns(pair);
}

/// A pattern finds only the topics that the member may describe.
fn patterns(pair: &mut Pair) {
    let join = ConsumerGroupHeartbeatRequest {
        group_id: "by-pattern",
        member_id: "m",
        rebalance_timeout_ms: 60_000,
        subscribed_topic_regex: Some("describes|hidden"),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    pair.until(
        "find the topics of a pattern",
        |_| request(1, &join),
        |answer| {
            let answer: ConsumerGroupHeartbeatResponse<'_> = answer.decode();
            answer
                .assignment
                .is_some_and(|it| !it.topic_partitions.is_empty())
        },
    );
    pair.ask("a pattern with a hidden topic", |_| request(1, &join));
}

fn coordinators(pair: &mut Pair) {
    for key_type in [0, 1] {
        each(
            pair,
            ApiKey::FindCoordinator,
            "coordinators",
            |version, _| {
                let asked = FindCoordinatorRequest {
                    key: if version < 4 { "hidden" } else { "" },
                    key_type: if version < 1 { 0 } else { key_type },
                    coordinator_keys: if version < 4 {
                        Vec::new()
                    } else {
                        NAMES.into()
                    },
                };
                request(version, &asked)
            },
        );
    }
}

fn members(pair: &mut Pair) {
    for group_id in ["reads", "describes", "hidden"] {
        pair.ask(&format!("join {group_id}"), |_| {
            let asked = JoinGroupRequest {
                group_id,
                session_timeout_ms: crate::oracle::pair::NEVER_MS,
                rebalance_timeout_ms: 10_000,
                protocol_type: "consumer",
                protocols: vec![JoinGroupRequestProtocol {
                    name: "range",
                    metadata: b"",
                }],
                ..Default::default()
            };
            request(5, &asked)
        });
        each(
            pair,
            ApiKey::Heartbeat,
            &format!("beat {group_id}"),
            |version, _| {
                let asked = HeartbeatRequest {
                    group_id,
                    generation_id: 1,
                    member_id: "m",
                    ..Default::default()
                };
                request(version, &asked)
            },
        );
        each(
            pair,
            ApiKey::SyncGroup,
            &format!("sync {group_id}"),
            |version, _| {
                let asked = SyncGroupRequest {
                    group_id,
                    generation_id: 1,
                    member_id: "m",
                    ..Default::default()
                };
                request(version, &asked)
            },
        );
        pair.ask(&format!("leave {group_id}"), |_| {
            let asked = LeaveGroupRequest {
                group_id,
                member_id: "m",
                ..Default::default()
            };
            request(2, &asked)
        });
    }
}

fn commits(pair: &mut Pair) {
    for group_id in ["reads", "writes"] {
        each(
            pair,
            ApiKey::OffsetCommit,
            &format!("commit {group_id}"),
            |version, side| {
                let topic = |name: &&'static str| OffsetCommitRequestTopic {
                    name: if version < 10 { name } else { "" },
                    topic_id: if version < 10 {
                        Default::default()
                    } else {
                        side.topic_id(name)
                    },
                    partitions: vec![OffsetCommitRequestPartition {
                        partition_index: 0,
                        committed_offset: 5,
                        committed_leader_epoch: -1,
                        committed_metadata: None,
                    }],
                };
                let asked = OffsetCommitRequest {
                    group_id,
                    topics: NAMES.iter().map(topic).collect(),
                    ..Default::default()
                };
                request(version, &asked)
            },
        );
    }
    for topics in [Some(&NAMES[..]), None] {
        for group_id in ["reads", "hidden"] {
            each(
                pair,
                ApiKey::OffsetFetch,
                &format!("offsets of {group_id}"),
                |version, side| {
                    if version < 8 {
                        let topic = |name: &&'static str| OffsetFetchRequestTopic {
                            name,
                            partition_indexes: vec![0],
                        };
                        let topics = topics.map(|names| names.iter().map(topic).collect());
                        let asked = OffsetFetchRequest {
                            group_id,
                            topics: topics.or((version < 2).then(Vec::new)),
                            ..Default::default()
                        };
                        return request(version, &asked);
                    }
                    let topic = |name: &&'static str| OffsetFetchRequestTopics {
                        name: if version < 10 { name } else { "" },
                        topic_id: if version < 10 {
                            Default::default()
                        } else {
                            side.topic_id(name)
                        },
                        partition_indexes: vec![0],
                    };
                    let group = |group_id| OffsetFetchRequestGroup {
                        group_id,
                        topics: topics.map(|names| names.iter().map(topic).collect()),
                        ..Default::default()
                    };
                    let asked = OffsetFetchRequest {
                        groups: vec![group(group_id)],
                        ..Default::default()
                    };
                    request(version, &asked)
                },
            );
        }
    }
}

fn administration(pair: &mut Pair) {
    each(pair, ApiKey::DescribeGroups, "describe", |version, _| {
        let asked = DescribeGroupsRequest {
            groups: NAMES.into(),
            include_authorized_operations: version >= 3,
        };
        request(version, &asked)
    });
    each(pair, ApiKey::ListGroups, "list", |version, _| {
        request(version, &ListGroupsRequest::default())
    });
    for group_id in ["deletes", "reads", "free"] {
        pair.ask(&format!("delete offsets of {group_id}"), |_| {
            let topic = |name: &&'static str| OffsetDeleteRequestTopic {
                name,
                partitions: vec![OffsetDeleteRequestPartition { partition_index: 0 }],
            };
            let topics = NAMES.iter().map(topic).collect();
            request(0, &OffsetDeleteRequest { group_id, topics })
        });
    }
    each(pair, ApiKey::DeleteGroups, "delete", |version, _| {
        let groups_names = NAMES.into();
        request(version, &DeleteGroupsRequest { groups_names })
    });
}
