//! Consumer groups and their offsets.

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::join_group::JoinGroupRequestProtocol;

use super::super::find_coordinator::settle_coordinators;
use super::super::group_admin::delete_request;
use super::super::group_membership::{heartbeat, leave};
use super::super::group_offsets::{commit, delete, fetch};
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
            |version, _| heartbeat(version, group_id, 1, "m", None),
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
            leave(2, group_id, &[("m", None)])
        });
    }
}

fn commits(pair: &mut Pair) {
    let commits = NAMES.map(|name| (name, 0, 5, -1, None));
    for group_id in ["reads", "writes"] {
        let what = format!("commit {group_id}");
        each(pair, ApiKey::OffsetCommit, &what, |version, side| {
            commit(side, version, (group_id, -1, ""), &commits)
        });
    }
    for topics in [Some(&first_partitions()[..]), None] {
        for group_id in ["reads", "hidden"] {
            let what = format!("offsets of {group_id}");
            each(pair, ApiKey::OffsetFetch, &what, |version, side| {
                let topics = topics.or((version < 2).then_some(&[]));
                fetch(side, version, group_id, topics)
            });
        }
    }
}

fn first_partitions() -> [(&'static str, &'static [i32]); NAMES.len()] {
    NAMES.map(|name| (name, &[0][..]))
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
            delete(0, group_id, &first_partitions())
        });
    }
    each(pair, ApiKey::DeleteGroups, "delete", |version, _| {
        delete_request(version, &NAMES)
    });
}
