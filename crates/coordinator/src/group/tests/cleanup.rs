use super::*;
use crate::limits;

const SOON_MS: u64 = limits::GROUP_CLEANUP_INTERVAL_MS as u64;
const CHECK_MS: u64 = 600_000;

fn id(n: u8) -> TopicId {
    TopicId([n; 16])
}

fn commit_to(desk: &mut Desk, topic: &'static str, topic_id: TopicId) {
    let mut request = commit("simple", "", -1, topic, 5);
    request.topics[0].topic_id = topic_id;
    desk.commit(request);
}

/// The committed offset of the topic with this id.
fn offset_of(desk: &mut Desk, topic: &str, topic_id: TopicId) -> i64 {
    let mut request = fetch("simple", topic);
    request.topics.as_mut().expect("one topic")[0].topic_id = topic_id;
    let token = desk.fetch(request);
    desk.fetched(token)
}

fn tombstones(desk: &Desk) -> usize {
    desk.log
        .iter()
        .filter(|record| record.value.is_none())
        .count()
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
    desk.topics.0.insert("gone", None);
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

/// Kafka may continue with the log, and would give these offsets to a new topic with the name.
#[test]
fn a_shutdown_does_not_leave_the_offsets_of_deleted_topics() {
    let mut desk = with_two_deleted();
    desk.run(|c, now, _| c.on_topics_deleted(now));
    desk.wait(0);
    assert_eq!(tombstones(&desk), 2);
    desk.topics.0.insert("kept", None);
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
    let mut request = commit("simple", "", -1, "t", 5);
    let first = request.topics[0].partitions[0].clone();
    request.topics[0].partitions = (0..=limits::GROUP_TOMBSTONES_PER_APPEND)
        .map(|index| CommitPartition {
            partition: PartitionIndex(index as i32),
            ..first.clone()
        })
        .collect();
    desk.commit(request);
    desk.is_prompt = false;
    desk.now.wall.0 += GroupConfig::default().offsets_retention_ms;
    desk.wait(CHECK_MS);
    assert_eq!(desk.in_flight.len(), 2);
    let (refused, _) = desk.in_flight.pop_first().expect("there are two");
    let full = Err(ErrorCode::KafkaStorageError);
    desk.run(|c, now, out| c.on_appended(now, refused, full, out));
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

/// A coordinator without the checks of [`Desk`] after each event, which would take too long here.
struct Bulk {
    coordinator: Coordinator,
    now: Now,
    tokens: u64,
}

impl Bulk {
    fn new() -> Bulk {
        let now = Now {
            wall: TimestampMs(0),
            mono: MonoMs(0),
        };
        let mut bulk = Bulk {
            coordinator: Coordinator::new(GroupConfig::default(), Memory::default()),
            now,
            tokens: 0,
        };
        bulk.run(|c, now, _, out| c.on_loaded(now, out));
        bulk
    }

    /// Runs an event, and completes its appends. Returns the number of records.
    fn run(
        &mut self,
        event: impl FnOnce(&mut Coordinator, Now, ReplyToken, &mut Effects),
    ) -> usize {
        self.tokens += 1;
        let mut out = Effects::new();
        event(
            &mut self.coordinator,
            self.now,
            ReplyToken(self.tokens),
            &mut out,
        );
        let mut records_written = 0;
        for effect in out {
            if let Effect::Append { append_id, records } = effect {
                records_written += records.len();
                let mut replies = Effects::new();
                self.coordinator
                    .on_appended(self.now, append_id, Ok(()), &mut replies);
            }
        }
        records_written
    }
}

/// If every group searched all changes in flight, this would need billions of steps.
#[test]
fn groups_that_expire_together_do_so_in_short_steps() {
    const GROUPS: usize = 50_000;
    let mut bulk = Bulk::new();
    for n in 0..GROUPS {
        let request = commit(&format!("group-{n}"), "", -1, "t", 5);
        bulk.run(|c, now, token, out| c.commit_offsets(now, request, token, out));
    }
    bulk.now.mono.0 += CHECK_MS;
    bulk.now.wall.0 += GroupConfig::default().offsets_retention_ms;
    let mut steps = Vec::new();
    while bulk.coordinator.next_deadline() <= Some(bulk.now.mono) {
        let topic_ids = |_: &str| Some(TopicId::ZERO);
        steps.push(bulk.run(|c, now, _, out| c.on_timer(now, &topic_ids, out)));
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
    const GROUPS: usize = 50_000;
    let mut bulk = Bulk::new();
    let ids: Vec<String> = (0..GROUPS).map(|n| format!("group-{n}")).collect();
    for id in &ids {
        let request = commit(id, "", -1, "t", 5);
        bulk.run(|c, now, token, out| c.commit_offsets(now, request, token, out));
    }
    let written = bulk.run(|c, now, token, out| {
        for id in ids {
            c.delete_groups(now, DeleteGroups(vec![id]), token, out);
        }
    });
    assert_eq!(written, 2 * GROUPS);
}

#[test]
fn an_offset_that_is_named_often_is_deleted_once() {
    let mut desk = Desk::new();
    desk.commit(commit("simple", "", -1, "t", 5));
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
    let mut request = commit(&"g".repeat(32_000), "", -1, "t", 5);
    let partition = request.topics[0].partitions[0].clone();
    request.topics[0].partitions = vec![partition; 100_000];
    let token = desk.commit(request);
    assert_eq!(desk.committed(token), ErrorCode::UnknownServerError);
    assert!(desk.log.is_empty());
}
