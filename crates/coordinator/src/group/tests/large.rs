//! Groups with thousands of topics or tasks. Kafka serves all of them.

use super::consumer::{fixed, joining, matching, steady};
use super::streams::reading_lines;
use super::*;
use crate::limits;
use crate::metadata::testing::{partition, topic};
use crate::metadata::topic_name::CONSUMER_OFFSETS;

/// Names of 40 characters.
fn names(count: usize) -> Vec<String> {
    (0..count).map(|it| format!("{it:0>40}")).collect()
}

impl Desk {
    fn create_all(&mut self, names: &[String]) {
        let records = names.iter().zip(1_000u128..).flat_map(|(name, id)| {
            let id = TopicId(id.to_be_bytes());
            [topic(id, name), partition(id, 0, 0)]
        });
        self.apply(&records.collect::<Vec<_>>());
    }

    fn largest_record(&self) -> usize {
        let values = self.log.iter().filter_map(|it| it.value.as_ref());
        values.map(Bytes::len).max().unwrap()
    }

    /// Sends the heartbeat of a share consumer, and does its work. Returns its epoch, and its topics if it gets any.
    fn share(
        &mut self,
        member: &str,
        member_epoch: i32,
        topics: &[String],
    ) -> (i32, Option<usize>) {
        let request = ShareHeartbeat {
            topics: (member_epoch == 0).then(|| topics.to_vec()),
            ..share::beat(member, member_epoch)
        };
        let (heard, work) = self.answer(request).unwrap();
        if !work.is_empty() {
            let succeeded = vec![true; work.len()];
            self.report(work, &succeeded);
        }
        (heard.member_epoch, heard.assignment.map(|it| it.len()))
    }
}

fn naming(member: &str, topics: &[String]) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        topics: Some(topics.to_vec()),
        ..joining(member, &[])
    }
}

#[test]
fn members_share_the_names_of_their_topics() {
    let names = names(3_000);
    for is_share in [false, true] {
        let mut desk = Desk::new();
        for member in 0..128 {
            // Some of them have not seen the latest topics yet.
            let (id, topics) = (member.to_string(), &names[..3_000 - member % 2]);
            match is_share {
                true => assert_eq!(desk.share(&id, 0, topics).1, Some(0)),
                false => drop(desk.beat(naming(&id, topics)).unwrap()),
            }
        }
        let usage = desk.coordinator.memory.group_usage(0);
        assert!((6_000_000..7_000_000).contains(&usage.used), "{usage:?}");
        desk.wait(600_000);
        let usage = desk.coordinator.memory.group_usage(0);
        assert_eq!(usage.used, 0, "the members have expired");
    }
}

#[test]
fn one_member_gets_twelve_thousand_topics() {
    let names = names(12_000);
    let mut desk = Desk::new();
    desk.create_all(&names);
    let mut shares = desk.restarted();

    let heard = desk.beat(naming("a", &names)).unwrap();
    assert_eq!(heard.assignment.unwrap().len(), names.len());
    assert!(desk.largest_record() <= limits::GROUP_MEMBER_RECORD_BYTES_MAX);
    desk.restarted().check(steady("a", 2), 2, None);

    assert_eq!(shares.share("a", 0, &names), (2, Some(0)));
    shares.wait(1_000);
    assert_eq!(shares.share("a", 2, &[]), (3, Some(names.len())));
    assert!(shares.largest_record() <= limits::GROUP_MEMBER_RECORD_BYTES_MAX);
}

#[test]
fn a_large_static_member_gets_its_partitions_whichever_appends_of_its_return_are_lost() {
    let mut topics = names(13_000);
    topics.push("orders".into());
    let mut desk = Desk::with_orders(4);
    desk.check(fixed(naming("a", &topics)), 2, Some("0 1 2 3"));
    desk.beat(fixed(steady("a", -2))).unwrap();
    desk.wait(1_000);
    desk.is_prompt = false;
    let request = fixed(naming("b", &topics));
    desk.ask(request.clone());
    assert!(desk.in_flight.len() > 1);
    while let Some((_, records)) = desk.in_flight.pop_first() {
        desk.log.extend(records);
        let heard = desk.restarted().beat(request.clone());
        let assignment = heard.unwrap().assignment.unwrap();
        assert_eq!(assignment.values().map(BTreeSet::len).sum::<usize>(), 4);
    }
}

/// The share coordinators of other brokers do not learn the principal.
#[test]
fn share_partitions_count_where_their_group_is() {
    let (mut desk, [members, _]) = Desk::within(1_000_000);
    desk.create("jobs", TopicId([7; 16]), 1_000);
    desk.share("a", 0, &["jobs".into()]);
    assert!(members.usage().used > 1_000 * crate::share_state::stored_bytes("g"));
}

#[test]
fn a_subscription_may_be_as_large_as_a_batch() {
    let mut desk = Desk::new();
    desk.limit_batches(CONSUMER_OFFSETS, 10_000);
    desk.refused(naming("a", &names(300)), ErrorCode::GroupMaxSizeReached);
    assert_eq!(
        desk.coordinator.memory.record_usage(&desk.image).refusals,
        1
    );
    desk.limit_batches(CONSUMER_OFFSETS, 2_000_000);
    desk.beat(naming("a", &names(30_000))).unwrap();
}

/// If the log refused the record, the group could never write again, and would fail all heartbeats.
#[test]
fn a_pattern_may_match_more_names_than_fit_into_a_batch() {
    let mut desk = Desk::new();
    desk.create_all(&names(260));
    desk.limit_batches(CONSUMER_OFFSETS, 10_000);
    desk.beat(matching("a", "[0-9]+")).unwrap();
    for _ in 0..2 {
        desk.wait(1_000);
        let heard = desk.beat(matching("a", "[0-9]+")).unwrap();
        assert_eq!(heard.assignment.unwrap().len(), 260);
        assert!(desk.largest_record() < 10_000);
        desk = desk.restarted();
        desk.beat(matching("a", "[0-9]+")).unwrap();
    }
}

#[test]
fn the_targets_of_many_members_are_written_in_batches_that_the_log_takes() {
    let mut desk = Desk::with_orders(300);
    desk.limit_batches(CONSUMER_OFFSETS, 10_000);
    for member in names(200) {
        desk.beat(joining(&member, &["orders"])).unwrap();
    }
    desk.wait(1_000);
    desk.is_prompt = false;
    desk.ask(joining("last", &["orders"]));
    let size = |it: &CoordinatorRecord| it.key.len() + it.value.as_ref().map_or(0, Bytes::len);
    let appends = desk.in_flight.values();
    let sizes: Vec<usize> = appends.map(|it| it.iter().map(size).sum()).collect();
    assert!(sizes.iter().sum::<usize>() > 10_000, "{sizes:?}");
    assert!(sizes.iter().all(|it| *it <= 5_000), "{sizes:?}");
}

#[test]
fn a_share_group_gets_its_other_topics_when_batches_may_be_larger() {
    let names = names(200);
    let mut desk = Desk::new();
    desk.create_all(&names);
    desk.limit_batches(CONSUMER_OFFSETS, 10_000);
    desk.share("a", 0, &names);
    desk.wait(1_000);
    assert_eq!(desk.share("a", 2, &[]), (3, Some(142)));
    assert!(desk.largest_record() < 10_000);
    assert!(desk.coordinator.memory.record_usage(&desk.image).refusals > 0);
    desk.limit_batches(CONSUMER_OFFSETS, 20_000);
    desk.share("a", 3, &[]);
    desk.wait(1_000);
    assert_eq!(desk.share("a", 3, &[]), (4, Some(200)));
}

#[test]
fn an_application_may_have_as_many_tasks_as_fit_into_a_record() {
    let mut desk = Desk::new();
    desk.create("lines", TopicId([7; 16]), 1_000);
    let request = reading_lines(25);
    desk.limit_batches(CONSUMER_OFFSETS, 200_000);
    let status = desk.streams_beat(request.clone()).unwrap().status;
    assert!(
        status.iter().any(|it| it.detail.contains("25000 tasks")),
        "{status:?}"
    );
    assert!(desk.coordinator.memory.record_usage(&desk.image).refusals > 0);
    desk.limit_batches(CONSUMER_OFFSETS, 220_000);
    desk.wait(DELAY_MS + 1_000);
    desk.streams_beat(request.clone()).unwrap();
    desk.wait(1_000);
    assert_eq!(
        desk.streams_beat(request).unwrap().tasks.unwrap()[0].len(),
        25_000
    );
    assert!(desk.largest_record() < 220_000);
}

#[test]
fn commits_may_be_larger_if_they_are_compressed() {
    let group = "g".repeat(30_000);
    for (codec, expected) in [("0", ErrorCode::UnknownServerError), ("4", ErrorCode::None)] {
        let mut desk = Desk::configured(&[("offsets.topic.compression.codec", codec)]);
        desk.limit_batches(CONSUMER_OFFSETS, 1 << 20);
        assert_eq!(desk.answer(commit_all(&group, 0..300))[0], expected);
        let deleted = desk.answer(DeleteGroups(vec![group.clone()]))[0].1;
        assert_eq!(deleted.is_none(), expected.is_none());
    }
}
