//! Groups with the consumer protocol: members, epochs and partitions.

use std::fmt::Debug;

use super::*;
use crate::group::consumer::group::ConsumerGroup;
use crate::group::consumer::member::Assignment;
use crate::kraft::Record;
use crate::metadata::testing::{empty_image, member_image, partition, topic};
use crate::protocol::messages::metadata_records::RegisterBrokerRecord;

/// The interval between two assignments of a group.
const ASSIGNMENT_MS: u64 = 1_000;

pub(super) const ORDERS: TopicId = TopicId([7; 16]);
const PAYMENTS: TopicId = TopicId([8; 16]);

impl Desk {
    /// A coordinator in a cluster with the topic `orders`.
    pub(super) fn with_orders(partitions: i32) -> Desk {
        let mut desk = Desk::new();
        desk.create("orders", ORDERS, partitions);
        desk
    }

    pub(super) fn beat(&mut self, request: ConsumerHeartbeat) -> ConsumerHeartbeatResponse {
        self.answer(request)
    }

    pub(super) fn consumer_group(&self) -> &ConsumerGroup {
        match self.coordinator.groups.get("g") {
            Some(Group::Consumer(group)) => group,
            other => panic!("no consumer group: {other:?}"),
        }
    }

    /// The members, the targets and the epoch of the group, which a restart must keep.
    pub(super) fn durable_state(&self) -> impl PartialEq + Debug + use<> {
        let group = self.consumer_group();
        let members = group.members.values();
        let members = members.map(|it| (it.details.clone(), it.current.clone()));
        (
            members.collect::<Vec<_>>(),
            group.targets.clone(),
            group.epoch,
        )
    }

    /// Sends a heartbeat, and compares the response: the epoch, and the partitions if it has them.
    #[track_caller]
    pub(super) fn check(
        &mut self,
        request: ConsumerHeartbeat,
        epoch: i32,
        assignment: Option<&str>,
    ) {
        let heard = self.beat(request).expect("an accepted heartbeat");
        let text = heard.assignment.as_ref().map(text);
        assert_eq!((heard.member_epoch, text.as_deref()), (epoch, assignment));
    }

    #[track_caller]
    pub(super) fn refused(&mut self, request: ConsumerHeartbeat, expected: ErrorCode) {
        let refusal = self.beat(request).expect_err("a refused heartbeat");
        assert_eq!(refusal.error, expected, "{}", refusal.message);
    }
}

/// The partitions of `orders` as `0 1`, and those of `payments` as `p0 p1`.
fn text(assignment: &Assignment) -> String {
    let places = assignment.iter().flat_map(|(topic, partitions)| {
        let prefix = if *topic == PAYMENTS { "p" } else { "" };
        partitions.iter().map(move |it| format!("{prefix}{it}"))
    });
    places.collect::<Vec<_>>().join(" ")
}

/// The first heartbeat of a member.
pub(super) fn joining(member: &str, topics: &[&str]) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        group_id: "g".into(),
        member_id: member.into(),
        rebalance_timeout_ms: Some(REBALANCE_MS),
        topics: Some(topics.iter().map(|it| (*it).into()).collect()),
        owned: Some(Vec::new()),
        client_id: "client".into(),
        client_host: "/127.0.0.1".into(),
        ..ConsumerHeartbeat::default()
    }
}

/// A heartbeat without news.
pub(super) fn steady(member: &str, member_epoch: i32) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        member_epoch,
        rebalance_timeout_ms: None,
        topics: None,
        owned: None,
        ..joining(member, &[])
    }
}

/// The same from a member that has these partitions of `orders`.
fn with(member: &str, member_epoch: i32, partitions: &[i32]) -> ConsumerHeartbeat {
    let partitions = partitions.iter().copied().map(PartitionIndex).collect();
    ConsumerHeartbeat {
        owned: Some(vec![(ORDERS, partitions)]),
        ..steady(member, member_epoch)
    }
}

/// The same heartbeat from the static member `i`.
pub(super) fn fixed(request: ConsumerHeartbeat) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        instance_id: Some("i".into()),
        ..request
    }
}

#[test]
fn a_partition_moves_after_its_owner_has_released_it() {
    let mut desk = Desk::with_orders(4);
    desk.check(joining("a", &["orders"]), 2, Some("0 1 2 3"));
    desk.check(with("a", 2, &[0, 1, 2, 3]), 2, None);
    // The second member waits for the next assignment, and then for the first member.
    desk.check(joining("b", &["orders"]), 2, Some(""));
    assert_eq!(desk.consumer_group().state().name(), "Assigning");
    desk.wait(ASSIGNMENT_MS);
    desk.check(steady("b", 2), 3, None);
    assert_eq!(desk.consumer_group().state().name(), "Reconciling");
    desk.check(steady("a", 2), 2, Some("0 1"));
    desk.check(steady("b", 3), 3, None);
    desk.check(with("a", 2, &[0, 1, 2]), 2, None);
    desk.check(with("a", 2, &[0, 1]), 3, None);
    desk.check(steady("b", 3), 3, Some("2 3"));
    assert_eq!(desk.consumer_group().state().name(), "Stable");
    // The same state is in the log.
    let restarted = desk.restarted();
    assert_eq!(restarted.durable_state(), desk.durable_state());
    let [loaded, group] = [&restarted, &desk].map(Desk::consumer_group);
    assert_eq!(loaded.metadata_hash, group.metadata_hash);
    assert_eq!(loaded.assigned_at, group.assigned_at);
}

#[test]
fn members_that_miss_a_response_get_their_partitions_again() {
    const REPEAT_MS: u64 = 10_000;
    let mut desk = Desk::with_orders(2);
    desk.check(joining("a", &["orders"]), 2, Some("0 1"));
    desk.wait(ASSIGNMENT_MS);
    desk.check(joining("b", &["orders"]), 3, Some(""));
    // The first member misses that it must release a partition, and the second one that it gets it.
    for (member, epoch, before, now) in [("a", 2, &[0, 1][..], 0), ("b", 3, &[], 1)] {
        let assignment = now.to_string();
        desk.check(steady(member, epoch), epoch, Some(&assignment));
        desk.check(with(member, epoch, before), epoch, None);
        desk.wait(REPEAT_MS);
        desk.check(steady(member, epoch), epoch, Some(&assignment));
        desk.check(with(member, epoch, &[now]), 3, None);
        desk.wait(REPEAT_MS);
        desk.check(steady(member, 3), 3, None);
    }
}

#[test]
fn a_member_keeps_the_partitions_in_its_rack() {
    for (rack, kept) in [("rack-1", "0"), ("rack-2", "1")] {
        let mut records = vec![topic(ORDERS, "orders")];
        for broker_id in [1, 2] {
            let rack = Some(format!("rack-{broker_id}"));
            records.push(Record::RegisterBroker(RegisterBrokerRecord {
                broker_id,
                rack,
                fenced: false,
                ..Default::default()
            }));
            records.push(partition(ORDERS, broker_id - 1, 0));
            if let Some(Record::Partition(it)) = records.last_mut() {
                (it.replicas, it.isr, it.leader) = (vec![broker_id], vec![broker_id], broker_id);
            }
        }
        let mut desk = Desk::new();
        desk.image = Arc::new(member_image(&[TopicId([1; 16])]).apply(&records).unwrap());
        let first = ConsumerHeartbeat {
            rack_id: Some(rack.into()),
            ..joining("a", &["orders"])
        };
        desk.check(first, 2, Some("0 1"));
        desk.wait(ASSIGNMENT_MS);
        desk.check(joining("b", &["orders"]), 3, Some(""));
        desk.check(steady("a", 2), 2, Some(kept));
    }
}

#[test]
fn members_with_other_epochs_are_fenced() {
    let mut desk = Desk::with_orders(2);
    desk.refused(steady("a", 5), ErrorCode::GroupIdNotFound);
    desk.check(joining("a", &["orders"]), 2, Some("0 1"));
    desk.refused(steady("b", 2), ErrorCode::UnknownMemberId);
    desk.refused(steady("a", 3), ErrorCode::FencedMemberEpoch);
    desk.refused(steady("a", 1), ErrorCode::FencedMemberEpoch);
    // Its response to the first heartbeat was lost.
    desk.check(joining("a", &["orders"]), 2, Some("0 1"));
    desk.create("payments", PAYMENTS, 1);
    let both = ConsumerHeartbeat {
        topics: Some(vec!["orders".into(), "payments".into()]),
        ..with("a", 2, &[0, 1])
    };
    desk.wait(ASSIGNMENT_MS);
    desk.check(both.clone(), 3, Some("0 1 p0"));
    // The same heartbeat again has the epoch before, and only partitions that the member still has.
    desk.check(both, 3, None);
    desk.refused(with("a", 2, &[0, 1, 5]), ErrorCode::FencedMemberEpoch);
}

#[test]
fn new_partitions_are_found_although_a_stranger_asks_first() {
    let mut desk = Desk::with_orders(1);
    desk.check(joining("a", &["orders"]), 2, Some("0"));
    desk.wait(ASSIGNMENT_MS);
    desk.apply(&[partition(ORDERS, 1, 0)]);
    desk.refused(steady("b", 2), ErrorCode::UnknownMemberId);
    desk.check(steady("a", 2), 3, Some("0 1"));
}

#[test]
fn silent_members_lose_their_partitions() {
    let mut desk = Desk::with_orders(2);
    desk.check(joining("a", &["orders"]), 2, Some("0 1"));
    desk.wait(30_000);
    desk.check(joining("b", &["orders"]), 3, Some(""));
    desk.wait(20_000);
    // The session of the first member has ended.
    desk.check(steady("b", 3), 4, Some("0 1"));
    desk.refused(steady("a", 2), ErrorCode::UnknownMemberId);
    // The second member reports in time, but does not release a partition.
    desk.check(joining("a", &["orders"]), 4, Some(""));
    desk.wait(ASSIGNMENT_MS);
    desk.check(steady("a", 4), 5, None);
    desk.check(steady("b", 4), 4, Some("0"));
    for _ in 0..3 {
        desk.wait(REBALANCE_MS as u64 / 3);
        let _ = desk.beat(steady("b", 4));
        let _ = desk.beat(steady("a", 5));
    }
    desk.refused(steady("b", 4), ErrorCode::UnknownMemberId);
    desk.wait(ASSIGNMENT_MS);
    desk.check(steady("a", 6), 6, None);
    assert_eq!(desk.consumer_group().members.len(), 1);
}

#[test]
fn members_leave_and_the_group_can_be_deleted() {
    let mut desk = Desk::with_orders(2);
    desk.check(joining("a", &["orders"]), 2, Some("0 1"));
    desk.refused(steady("b", -1), ErrorCode::UnknownMemberId);
    desk.check(steady("a", -1), -1, None);
    assert_eq!(desk.consumer_group().state().name(), "Empty");
    let deleted = desk.answer(DeleteGroups(vec!["g".into()]));
    assert_eq!(deleted, [("g".into(), ErrorCode::None)]);
    assert!(desk.restarted().coordinator.groups.is_empty());
}

#[test]
fn members_get_partitions_although_the_clock_was_set_back() {
    let mut desk = Desk::with_orders(2);
    desk.check(joining("a", &["orders"]), 2, Some("0 1"));
    desk.now.wall.0 -= 900_000;
    desk.check(joining("b", &["orders"]), 3, Some(""));
    desk.check(steady("a", 2), 2, Some("0"));
}

#[test]
fn static_members_keep_their_partitions_while_they_are_away() {
    let mut desk = Desk::with_orders(2);
    desk.check(fixed(joining("a", &["orders"])), 2, Some("0 1"));
    desk.refused(
        fixed(joining("b", &["orders"])),
        ErrorCode::UnreleasedInstanceId,
    );
    desk.refused(fixed(steady("b", 2)), ErrorCode::FencedInstanceId);
    desk.check(fixed(steady("a", -2)), -2, None);
    desk.check(joining("c", &["orders"]), 2, Some(""));
    // Its successor gets the same partitions, without a new epoch.
    let group_epoch = desk.consumer_group().epoch;
    desk.check(fixed(joining("b", &["orders"])), 2, Some("0 1"));
    assert_eq!(desk.consumer_group().epoch, group_epoch);
    desk.refused(fixed(steady("a", 2)), ErrorCode::FencedInstanceId);
    assert_eq!(desk.restarted().consumer_group().members.len(), 2);
}

#[test]
fn a_static_member_that_leaves_in_a_rebalance_has_its_whole_session() {
    let mut desk = Desk::with_orders(2);
    desk.check(fixed(joining("a", &["orders"])), 2, Some("0 1"));
    desk.wait(ASSIGNMENT_MS);
    desk.check(joining("b", &["orders"]), 3, Some(""));
    desk.check(fixed(steady("a", 2)), 2, Some("0"));
    desk.check(fixed(steady("a", -2)), -2, None);
    desk.wait(REBALANCE_MS as u64 + 1);
    desk.check(steady("b", 3), 3, Some("1"));
}

#[test]
fn patterns_find_topics_that_exist_and_those_that_come() {
    let mut desk = Desk::with_orders(2);
    let pattern = |text: &str| ConsumerHeartbeat {
        topics: None,
        pattern: Some(text.into()),
        ..joining("a", &[])
    };
    desk.refused(pattern("("), ErrorCode::InvalidRegularExpression);
    assert!(desk.coordinator.groups.is_empty());
    desk.check(pattern("(ord|pay).*s"), 1, Some(""));
    desk.wait(1);
    desk.check(steady("a", 1), 2, Some("0 1"));
    desk.create("payments", PAYMENTS, 1);
    desk.wait(15_000);
    // This heartbeat begins the search, and the next one has its result.
    desk.check(with("a", 2, &[0, 1]), 2, None);
    desk.wait(1);
    desk.check(steady("a", 2), 3, Some("0 1 p0"));
    let restarted = desk.restarted();
    assert_eq!(
        restarted.consumer_group().own.resolved,
        desk.consumer_group().own.resolved
    );
    // Without the pattern, its record goes, too.
    desk.wait(ASSIGNMENT_MS);
    let by_name = ConsumerHeartbeat {
        topics: Some(vec!["orders".into()]),
        pattern: Some(String::new()),
        ..with("a", 3, &[0, 1])
    };
    desk.check(by_name, 4, Some("0 1"));
    assert!(desk.restarted().consumer_group().own.resolved.is_empty());
}

/// The first heartbeat of a member with a pattern.
pub(super) fn matching(member: &str, pattern: &str) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        pattern: Some(pattern.into()),
        ..joining(member, &[])
    }
}

#[test]
fn others_get_the_partitions_of_a_member_whose_new_pattern_matches_nothing() {
    let mut desk = Desk::with_orders(2);
    desk.check(matching("a", "ord.*"), 1, Some(""));
    desk.wait(1);
    desk.check(steady("a", 1), 2, Some("0 1"));
    desk.wait(ASSIGNMENT_MS);
    desk.check(joining("b", &["orders"]), 3, Some(""));
    desk.check(with("a", 2, &[0]), 3, Some("0"));
    desk.wait(ASSIGNMENT_MS);
    let nothing = ConsumerHeartbeat {
        pattern: Some("none".into()),
        ..with("a", 3, &[])
    };
    desk.check(nothing, 4, Some(""));
    desk.check(steady("b", 3), 4, Some("0 1"));
}

#[test]
fn a_static_member_that_alone_has_a_pattern_returns_to_its_partitions() {
    let mut desk = Desk::with_orders(2);
    desk.check(fixed(matching("a", "ord.*")), 1, Some(""));
    desk.wait(1);
    desk.check(fixed(steady("a", 1)), 2, Some("0 1"));
    for (old, new) in [("a", "b"), ("b", "b")] {
        desk.check(fixed(steady(old, -2)), -2, None);
        desk.check(fixed(matching(new, "ord.*")), 2, Some("0 1"));
        desk.wait(15_000);
        desk = desk.restarted();
        let group = desk.consumer_group();
        assert_eq!((group.epoch, group.members.len()), (2, 1));
    }
}

#[test]
fn patterns_find_a_topic_that_a_snapshot_brings() {
    let mut desk = Desk::new();
    desk.image = Arc::new(empty_image(1).at_version(100));
    desk.check(matching("a", ".*"), 1, Some(""));
    desk.wait(15_000);
    let snapshot = [topic(ORDERS, "orders"), partition(ORDERS, 0, 0)];
    desk.image = Arc::new(empty_image(1).apply_until(&snapshot, Offset(102)).unwrap());
    desk.check(steady("a", 1), 1, None);
    desk.wait(1);
    desk.check(steady("a", 1), 2, Some("0"));
}

#[test]
fn patterns_are_refreshed_after_the_clock_was_set_back() {
    let mut desk = Desk::with_orders(1);
    desk.check(matching("a", ".*"), 1, Some(""));
    desk.wait(1);
    desk.now.wall.0 -= 500_000;
    desk.check(steady("a", 1), 2, Some("0"));
    assert!(desk.consumer_group().own.search.is_some());
}

#[test]
fn topics_of_patterns_count_as_memory() {
    let mut desk = Desk::with_orders(1);
    desk.check(matching("a", ".*"), 1, Some(""));
    let memory = desk.consumer_group().memory.clone();
    let mut sizes = (0..crate::limits::GROUP_MEMBERS_BYTES_MAX).rev();
    let spare = sizes.find(|bytes| memory.has_spare(*bytes)).unwrap();
    desk.wait(1);
    assert!(!memory.has_spare(spare));
    desk.check(steady("a", 1), 2, Some("0"));
    // A full group keeps its topics, and gets no more.
    let _others = memory.hold(spare);
    desk.create("payments", PAYMENTS, 1);
    for _ in 0..2 {
        desk.wait(15_000);
        desk.check(with("a", 2, &[0]), 2, None);
    }
}

#[test]
fn members_commit_with_their_epoch() {
    let mut desk = Desk::with_orders(2);
    desk.check(joining("a", &["orders"]), 2, Some("0 1"));
    let commit = |member: &str, epoch: i32, partition: i32| {
        let mut request = commit("g", member, epoch, "orders", 5);
        request.topics[0].topic_id = ORDERS;
        request.topics[0].partitions[0].partition = PartitionIndex(partition);
        request
    };
    let check = |desk: &mut Desk, commit: OffsetCommit, expected| {
        let token = desk.ask(commit);
        assert_eq!(desk.committed(token), expected);
    };
    check(&mut desk, commit("a", 2, 0), ErrorCode::None);
    check(&mut desk, commit("a", 3, 0), ErrorCode::StaleMemberEpoch);
    check(&mut desk, commit("b", 2, 0), ErrorCode::UnknownMemberId);
    check(&mut desk, commit("", -1, 0), ErrorCode::UnknownMemberId);
    let old = OffsetCommit {
        api_version: 8,
        ..commit("a", 2, 0)
    };
    check(&mut desk, old, ErrorCode::UnsupportedVersion);
    // In the next epoch, it may still commit with the old one what it has had since then.
    desk.check(joining("b", &["orders"]), 2, Some(""));
    desk.wait(ASSIGNMENT_MS);
    desk.check(steady("a", 2), 2, Some("0"));
    desk.check(with("a", 2, &[0]), 3, None);
    check(&mut desk, commit("a", 2, 0), ErrorCode::None);
    check(&mut desk, commit("a", 1, 0), ErrorCode::StaleMemberEpoch);
    check(&mut desk, commit("a", 2, 1), ErrorCode::StaleMemberEpoch);
    let mut fetch = fetch("g", "orders");
    (fetch.member_id, fetch.member_epoch) = (Some("a".into()), 2);
    let token = desk.ask(fetch);
    assert_eq!(*desk.reply(token), Err(ErrorCode::StaleMemberEpoch));
}

#[test]
fn a_change_that_could_not_be_written_is_written_later() {
    let mut desk = Desk::with_orders(2);
    desk.ask_in_vain(joining("a", &["orders"]));
    assert!(desk.log.is_empty());
    desk.check(joining("a", &["orders"]), 2, Some("0 1"));
    let restarted = desk.restarted();
    assert_eq!(restarted.consumer_group().members.len(), 1);
    assert_eq!(restarted.consumer_group().epoch, 2);
}

#[test]
fn replies_behind_a_failed_append_fail_too() {
    let mut desk = Desk::with_orders(2);
    desk.is_prompt = false;
    let stranger = ConsumerHeartbeat {
        group_id: "other".into(),
        ..joining("c", &["orders"])
    };
    // The second request changes nothing, and the third one has an append of its own.
    let requests = [
        joining("a", &["orders"]),
        steady("a", 2),
        joining("b", &["orders"]),
        stranger,
    ];
    let tokens = requests.map(|it| desk.ask(it));
    desk.end_oldest(Err(ErrorCode::NotEnoughReplicas));
    desk.land();
    let errors = tokens.map(|token| desk.reply(token).clone().err());
    let failed = Some(ErrorCode::CoordinatorNotAvailable);
    assert_eq!(errors, [failed, failed, failed, None]);
}

#[test]
fn a_member_that_no_batch_could_hold_is_refused() {
    let mut desk = Desk::with_orders(1);
    let names: Vec<String> = (0..5_000).map(|it| format!("{it:0>240}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    desk.refused(joining("a", &names), ErrorCode::GroupMaxSizeReached);
    desk.check(joining("a", &["orders"]), 2, Some("0"));
}

#[test]
fn many_changes_need_several_appends() {
    let mut desk = Desk::with_orders(1);
    let names: Vec<String> = (0..1_000).map(|it| format!("{it:0>240}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    desk.is_prompt = false;
    for member in ["a", "b", "c", "d", "e"] {
        desk.ask(joining(member, &names));
        desk.fail(ErrorCode::NotEnoughReplicas);
    }
    desk.ask(joining("a", &names));
    let bytes = |records: &Vec<CoordinatorRecord>| -> usize {
        let values = records.iter().filter_map(|it| it.value.as_ref());
        values.map(Bytes::len).sum()
    };
    assert!(desk.in_flight.len() > 1);
    assert!(desk.in_flight.values().all(|it| bytes(it) < 1 << 20));
    desk.land();
    let restarted = desk.restarted();
    assert_eq!(restarted.consumer_group().members.len(), 5);
}
