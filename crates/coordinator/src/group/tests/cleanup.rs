use super::*;
use crate::limits;
use crate::metadata::testing;

const SOON_MS: u64 = limits::GROUP_CLEANUP_INTERVAL_MS as u64;
const CHECK_MS: u64 = 600_000;

fn id(n: u8) -> TopicId {
    TopicId([n; 16])
}

fn commit_to(desk: &mut Desk, topic: &'static str, topic_id: TopicId) {
    let mut request = commit("simple", "", -1, topic, 5);
    request.topics[0].topic_id = topic_id;
    desk.ask(request);
}

/// The committed offset of the topic with this id.
fn offset_of(desk: &mut Desk, topic: &str, topic_id: TopicId) -> i64 {
    let mut request = fetch("simple", topic);
    request.topics.as_mut().expect("one topic")[0].topic_id = topic_id;
    let token = desk.ask(request);
    desk.fetched(token)
}

fn tombstones(desk: &Desk) -> usize {
    desk.log
        .iter()
        .filter(|record| record.value.is_none())
        .count()
}

fn delete(desk: &mut Desk, topic: &'static str, topic_id: TopicId) {
    desk.topics.0.insert(topic, None);
    desk.apply(&[
        testing::topic(topic_id, topic),
        testing::remove_topic(topic_id),
    ]);
}

/// A coordinator with offsets of four topics. One topic was deleted, and another one was deleted and created again.
fn with_two_deleted() -> Desk {
    let mut desk = Desk::new();
    // The clean-up after the load.
    desk.wait(SOON_MS);
    for (topic, n) in [("gone", 1), ("anew", 2), ("kept", 3), ("other", 4)] {
        desk.topics.0.insert(topic, Some(id(n)));
        commit_to(&mut desk, topic, id(n));
    }
    delete(&mut desk, "gone", id(1));
    desk.topics.0.insert("anew", Some(id(9)));
    desk
}

fn check_two_gone(desk: &mut Desk) {
    let offsets = [
        ("gone", 1),
        ("anew", 2),
        ("anew", 9),
        ("kept", 3),
        ("other", 4),
    ]
    .map(|(topic, n)| offset_of(desk, topic, id(n)));
    assert_eq!(offsets, [-1, -1, -1, 5, 5]);
    assert_eq!(tombstones(desk), 2);
}

#[test]
fn the_offsets_of_deleted_topics_go_at_once() {
    let mut desk = with_two_deleted();
    assert_eq!(offset_of(&mut desk, "anew", id(9)), -1, "inherited");
    desk.run(|c, now, _| c.on_topics_deleted(now));
    desk.wait(0);
    check_two_gone(&mut desk);
}

/// The metadata may be older than the offsets.
#[test]
fn the_offsets_of_a_topic_that_is_only_missing_stay_until_they_expire() {
    let mut desk = Desk::new();
    desk.topics.0.insert("missing", Some(id(1)));
    commit_to(&mut desk, "missing", id(1));
    desk.topics.0.insert("missing", None);
    let mut desk = desk.restarted();
    desk.wait(CHECK_MS);
    assert_eq!(tombstones(&desk), 0);
    desk.now.wall.0 += GroupConfig::default().offsets_retention_ms;
    desk.wait(CHECK_MS);
    assert!(desk.coordinator.groups.is_empty());
}

/// Kafka may continue with the log, and would give these offsets to a new topic with the name.
#[test]
fn a_shutdown_does_not_leave_the_offsets_of_deleted_topics() {
    let mut desk = with_two_deleted();
    desk.run(|c, now, _| c.on_topics_deleted(now));
    desk.wait(0);
    assert_eq!(tombstones(&desk), 2);
    delete(&mut desk, "kept", id(3));
    desk.run(|c, now, _| c.on_topics_deleted(now));
    desk.wait(SOON_MS - 1);
    assert_eq!(
        tombstones(&desk),
        2,
        "another clean-up right after the first"
    );
    let topics = desk.topics.clone();
    desk.run(|c, now, out| c.on_shutdown(now, &|name| topics.id_of(name), out));
    assert_eq!(tombstones(&desk), 3);
}

#[test]
fn the_offsets_of_topics_that_went_during_a_load_go_after_it() {
    let mut desk = with_two_deleted().restarted();
    desk.wait(0);
    check_two_gone(&mut desk);
}

#[test]
fn what_a_full_disk_refuses_is_tried_again() {
    let mut desk = with_two_deleted();
    desk.is_prompt = false;
    desk.run(|c, now, _| c.on_topics_deleted(now));
    desk.wait(SOON_MS);
    desk.fail(ErrorCode::KafkaStorageError);
    assert_eq!(offset_of(&mut desk, "anew", id(9)), -1, "inherited");
    desk.is_prompt = true;
    desk.wait(CHECK_MS);
    check_two_gone(&mut desk);
}

/// The tombstones of a group with many offsets take several appends.
#[test]
fn a_group_stays_until_all_its_offsets_are_removed() {
    let mut desk = Desk::new();
    let last = limits::GROUP_TOMBSTONES_PER_APPEND as i32;
    desk.ask(commit_all("simple", 0..=last));
    desk.is_prompt = false;
    desk.now.wall.0 += GroupConfig::default().offsets_retention_ms;
    desk.wait(CHECK_MS);
    assert_eq!(desk.in_flight.len(), 2);
    desk.end_oldest(Err(ErrorCode::KafkaStorageError));
    desk.land();
    let mut restarted = desk.restarted();
    for desk in [&mut desk, &mut restarted] {
        assert_eq!(desk.offset("simple", "t"), 5);
        assert_eq!(desk.coordinator.groups.len(), 1);
        desk.is_prompt = true;
        desk.wait(2 * CHECK_MS);
        assert_eq!(desk.offset("simple", "t"), -1);
        assert!(desk.coordinator.groups.is_empty());
    }
}

/// The topic is deleted while the commit is in flight. The commit completes after the clean-up.
#[test]
fn a_commit_that_races_with_a_deletion_is_not_inherited() {
    let mut desk = with_two_deleted();
    desk.run(|c, now, _| c.on_topics_deleted(now));
    desk.wait(SOON_MS);
    commit_to(&mut desk, "anew", id(2));
    assert_eq!(offset_of(&mut desk, "anew", id(9)), -1, "inherited");
    desk.wait(CHECK_MS);
    assert_eq!(offset_of(&mut desk, "anew", id(2)), -1);
}

#[test]
fn an_offset_is_not_removed_while_a_new_one_is_being_written() {
    let mut desk = with_two_deleted();
    desk.is_prompt = false;
    commit_to(&mut desk, "anew", id(9));
    desk.run(|c, now, _| c.on_topics_deleted(now));
    desk.wait(SOON_MS);
    desk.land();
    let mut restarted = desk.restarted();
    for desk in [&mut desk, &mut restarted] {
        assert_eq!(offset_of(desk, "anew", id(9)), 5);
    }
}

/// Brokers before Kafka 4.1 wrote such commits.
#[test]
fn a_commit_without_a_topic_id_belongs_to_the_topic_of_the_name() {
    let mut desk = Desk::new();
    for topic in ["there", "gone"] {
        commit_to(&mut desk, topic, TopicId::ZERO);
    }
    desk.topics.0.insert("there", Some(id(1)));
    desk.topics.0.insert("gone", None);
    let mut desk = desk.restarted();
    assert_eq!(offset_of(&mut desk, "there", id(1)), 5);
    desk.wait(0);
    assert_eq!(offset_of(&mut desk, "there", id(1)), 5);
    assert_eq!(offset_of(&mut desk, "there", id(2)), -1, "inherited");
    assert_eq!(tombstones(&desk), 1);
}

const GROUPS: usize = 50_000;

/// A coordinator with so many groups, each with one offset.
fn with_many_groups() -> Desk {
    let mut desk = Desk::new();
    desk.is_checked = false;
    for n in 0..GROUPS {
        desk.ask(commit(&format!("group-{n}"), "", -1, "t", 5));
    }
    desk
}

/// If every group searched all changes in flight, this would need billions of steps.
#[test]
fn groups_that_expire_together_do_so_in_short_steps() {
    let mut desk = with_many_groups();
    desk.now.mono.0 += CHECK_MS;
    desk.now.wall.0 += GroupConfig::default().offsets_retention_ms;
    let mut steps = Vec::new();
    while desk.coordinator.next_deadline() <= Some(desk.now.mono) {
        let before = desk.log.len();
        desk.run_timers();
        steps.push(desk.log.len() - before);
    }
    assert_eq!(steps.iter().sum::<usize>(), 2 * GROUPS);
    let largest = steps.iter().max().copied();
    assert!(
        largest <= Some(limits::GROUP_CLEANUP_STEP + 2),
        "{largest:?}"
    );
}

/// The tombstones of all deletions are in flight at the same time.
#[test]
fn many_groups_are_deleted_at_once() {
    let mut desk = with_many_groups();
    let before = desk.log.len();
    desk.is_prompt = false;
    for n in 0..GROUPS {
        desk.ask(DeleteGroups(vec![format!("group-{n}")]));
    }
    desk.land();
    assert_eq!(desk.log.len() - before, 2 * GROUPS);
}

#[test]
fn an_offset_that_is_named_often_is_deleted_once() {
    let mut desk = Desk::new();
    desk.ask(commit("simple", "", -1, "t", 5));
    let request = OffsetDelete {
        group_id: "simple".into(),
        topics: vec![("t".into(), vec![PartitionIndex(0); 1_000])],
    };
    desk.ask(request);
    assert_eq!(tombstones(&desk), 1);
}

/// Each record contains the group id, so this request of some hundred KiB would need 3 GiB of records.
#[test]
fn a_commit_of_too_many_bytes_is_refused_before_they_are_written() {
    let mut desk = Desk::new();
    let request = commit_all(&"g".repeat(32_000), std::iter::repeat_n(0, 100_000));
    let token = desk.ask(request);
    assert_eq!(desk.committed(token), ErrorCode::UnknownServerError);
    assert!(desk.log.is_empty());
}
