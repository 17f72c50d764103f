//! Groups that change between the classic and the consumer protocol.

use super::consumer::{ORDERS, fixed, joining, matching, steady};
use super::*;
use crate::metadata::ClusterImage;
use crate::metadata::config::BrokerConfig;
use crate::metadata::testing::{broker, partition};

impl Desk {
    /// A coordinator on a broker with these settings.
    pub(super) fn configured(settings: &[(&str, &str)]) -> Desk {
        let (config, _) = BrokerConfig::parse(settings).unwrap();
        let mut desk = Desk::new();
        let empty = ClusterImage::empty(Arc::new(config));
        desk.image = Arc::new(empty.on_node("cluster", broker("localhost"), TopicId([1; 16]), 1));
        desk
    }

    /// A classic member of a consumer group joins without partitions. Returns its generation and its assignment.
    fn rejoin(&mut self, member: &str) -> (i32, Vec<u8>) {
        let token = self.join(join(member, &[("range", &subscription("orders", &[]))]));
        let generation = self.joined(token).generation_id.get();
        let synced = self.answer(sync(member, generation));
        (generation, synced.assignment.to_vec())
    }
}

#[test]
fn an_empty_group_changes_its_protocol() {
    let mut desk = Desk::with_orders(1);
    let ids = desk.stable(1, &[("range", b"")]);
    desk.refused(joining("a", &["orders"]), ErrorCode::GroupIdNotFound);
    desk.leave(&[(&ids[0], None)]);
    desk.check(joining("a", &["orders"]), 2, Some("0"));
    assert_eq!(desk.restarted().consumer_group().members.len(), 1);
    desk.check(steady("a", -1), -1, None);
    desk.stable(1, &[("range", b"")]);
    assert_eq!(desk.restarted().state(), "Stable");
}

/// The metadata of a consumer with the classic protocol, version 1, that has these partitions.
pub(super) fn subscription(topic: &str, owned: &[i32]) -> Vec<u8> {
    let mut bytes = vec![0, 1, 0, 0, 0, 1, 0, topic.len() as u8];
    bytes.extend(topic.as_bytes());
    bytes.extend((-1i32).to_be_bytes());
    bytes.extend((i32::from(!owned.is_empty())).to_be_bytes());
    if !owned.is_empty() {
        bytes.extend([0, topic.len() as u8]);
        bytes.extend(topic.as_bytes());
        bytes.extend((owned.len() as i32).to_be_bytes());
        bytes.extend(owned.iter().flat_map(|it| it.to_be_bytes()));
    }
    bytes
}

/// The assignment of a consumer with the classic protocol, version 1.
pub(super) fn assignment(topic: &str, partitions: &[i32]) -> Vec<u8> {
    let mut bytes = vec![0, 1, 0, 0, 0, 1, 0, topic.len() as u8];
    bytes.extend(topic.as_bytes());
    bytes.extend((partitions.len() as i32).to_be_bytes());
    bytes.extend(partitions.iter().flat_map(|it| it.to_be_bytes()));
    bytes.extend((-1i32).to_be_bytes());
    bytes
}

#[test]
fn a_group_with_members_changes_its_protocol_and_back() {
    let mut desk = Desk::with_orders(4);
    let nothing = subscription("orders", &[]);
    let (old, token) = desk.enter(&[("range", &nothing)]);
    desk.wait(JOINING_MS);
    assert_eq!(desk.joined(token).generation_id, GenerationId(1));
    let token = desk.ask(sync_alone(&old, 1, assignment("orders", &[0, 1, 2, 3])));
    assert_eq!(desk.synced(token).error, ErrorCode::None);

    // The first member with the new protocol gets partitions when the old one has joined again.
    desk.check(joining("new", &["orders"]), 2, Some(""));
    assert_eq!(desk.heartbeat(&old, 1), ErrorCode::RebalanceInProgress);
    let all = subscription("orders", &[0, 1, 2, 3]);
    let token = desk.join(join(&old, &[("range", &all)]));
    assert_eq!(desk.joined(token).generation_id, GenerationId(1));
    let token = desk.ask(sync(&old, 1));
    assert_eq!(desk.synced(token).assignment, assignment("orders", &[0, 1]));
    assert_eq!(desk.heartbeat(&old, 1), ErrorCode::RebalanceInProgress);
    let half = subscription("orders", &[0, 1]);
    let token = desk.join(join(&old, &[("range", &half)]));
    assert_eq!(desk.joined(token).generation_id, GenerationId(2));
    let token = desk.ask(sync(&old, 2));
    assert_eq!(desk.synced(token).assignment, assignment("orders", &[0, 1]));
    assert_eq!(desk.heartbeat(&old, 2), ErrorCode::None);
    desk.check(steady("new", 2), 2, Some("2 3"));
    assert_eq!(desk.restarted().consumer_group().members.len(), 2);

    // When the new member has left, the group is a classic one again, and rebalances.
    desk.check(steady("new", -1), -1, None);
    assert_eq!(desk.state(), "PreparingRebalance");
    // Nothing is left of it in the log. Otherwise Kafka cannot load the partition.
    let left: BTreeMap<_, _> = desk.log.iter().map(|it| (&it.key, &it.value)).collect();
    let is_of_new = |key: &[u8]| key.windows(3).any(|bytes| bytes == b"new");
    let mut of_new = left.iter().filter(|(key, _)| is_of_new(key));
    assert!(of_new.all(|(_, value)| value.is_none()));
    assert_eq!(desk.heartbeat(&old, 3), ErrorCode::IllegalGeneration);
    assert_eq!(desk.heartbeat(&old, 2), ErrorCode::RebalanceInProgress);
    let token = desk.join(join(&old, &[("range", &half)]));
    assert_eq!(desk.joined(token).generation_id, GenerationId(3));
    assert_eq!(desk.restarted().state(), "Stable");
}

#[test]
fn a_static_member_that_returns_with_the_classic_protocol_changes_the_group() {
    for (is_assigned, state) in [(true, "Stable"), (false, "PreparingRebalance")] {
        let mut desk = Desk::with_orders(2);
        desk.check(fixed(joining("a", &["orders"])), 2, Some("0 1"));
        desk.check(fixed(steady("a", -2)), -2, None);
        if !is_assigned {
            desk.check(joining("b", &["orders"]), 2, Some(""));
            desk.check(steady("b", -1), -1, None);
        }
        let nothing = subscription("orders", &[]);
        let token = desk.join(join_static("", "i", &[("range", &nothing)]));
        let id = desk.joined(token).member_id.to_string();
        assert_eq!(desk.joined(token).generation_id, GenerationId(2));
        assert_eq!(desk.state(), state);
        assert_eq!(desk.restarted().state(), "Stable");
        if is_assigned {
            let token = desk.ask(sync(&id, 2));
            assert_eq!(desk.synced(token).assignment, assignment("orders", &[0, 1]));
            assert_eq!(desk.heartbeat(&id, 2), ErrorCode::None);
            assert!(!desk.coordinator.groups["g"].is_subscribed_to("payments"));
        }
    }
}

#[test]
fn a_group_stays_a_consumer_group_if_its_change_cannot_be_written() {
    let mut desk = Desk::with_orders(2);
    desk.check(joining("new", &["orders"]), 2, Some("0 1"));
    let nothing = subscription("orders", &[]);
    let token = desk.join(join("old", &[("range", &nothing)]));
    assert_eq!(desk.joined(token).generation_id, GenerationId(2));
    desk.ask_in_vain(steady("new", -1));
    desk.wait(1_000);
    assert_eq!(desk.heartbeat("old", 2), ErrorCode::RebalanceInProgress);
    let token = desk.join(join("old", &[("range", &nothing)]));
    assert_eq!(desk.joined(token).generation_id, GenerationId(4));
    let mut desk = desk.restarted();
    assert_eq!(desk.consumer_group().members.len(), 1);
    let token = desk.ask(sync("old", 4));
    assert_eq!(desk.synced(token).assignment, assignment("orders", &[0, 1]));
}

#[test]
fn classic_members_get_all_partitions_of_a_group_that_may_not_change_back() {
    let mut desk = Desk::configured(&[("group.consumer.migration.policy", "upgrade")]);
    desk.create("orders", ORDERS, 2);
    desk.check(joining("new", &["orders"]), 2, Some("0 1"));
    assert_eq!(desk.rejoin("old").0, 2);
    desk.check(steady("new", -1), -1, None);
    desk.wait(1_000);
    assert_eq!(desk.heartbeat("old", 2), ErrorCode::RebalanceInProgress);
    assert_eq!(desk.rejoin("old"), (4, assignment("orders", &[0, 1])));
    assert_eq!(desk.heartbeat("old", 4), ErrorCode::None);

    desk.apply(&[partition(ORDERS, 2, 0)]);
    desk.wait(1_000);
    assert_eq!(desk.heartbeat("old", 4), ErrorCode::RebalanceInProgress);
    let mut desk = desk.restarted();
    assert_eq!(desk.consumer_group().assignment_epoch, 5);
    assert_eq!(desk.rejoin("old"), (5, assignment("orders", &[0, 1, 2])));
}

#[test]
fn a_new_consumer_joins_a_classic_group_in_its_initial_delay() {
    for (request, theirs, ours) in [
        (joining("new", &["orders"]), "1", &[0][..]),
        (matching("new", "none"), "", &[0, 1]),
    ] {
        let mut desk = Desk::with_orders(2);
        let (old, token) = desk.enter(&[("range", &subscription("orders", &[]))]);
        desk.check(request, 2, Some(theirs));
        assert_eq!(desk.joined(token).error, ErrorCode::RebalanceInProgress);
        assert_eq!(desk.rejoin(&old), (2, assignment("orders", ours)));
    }
}

/// A classic leader notices new partitions only with its next request for metadata.
#[test]
fn a_static_member_that_returns_with_the_new_protocol_gets_partitions_that_nobody_has() {
    for (partitions, epoch, expected) in [(2, 1, "0 1"), (3, 2, "0 1 2")] {
        let mut desk = Desk::with_orders(partitions);
        let nothing = subscription("orders", &[]);
        let token = desk.join(join_static("", "i", &[("range", &nothing)]));
        desk.wait(JOINING_MS);
        let old = desk.joined(token).member_id.to_string();
        desk.ask(sync_alone(&old, 1, assignment("orders", &[0, 1])));
        assert_eq!(desk.state(), "Stable");
        desk.check(fixed(joining("new", &["orders"])), epoch, Some(expected));
    }
}
