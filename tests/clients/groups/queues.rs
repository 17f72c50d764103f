//! Dead letters across kills, delayed delivery, and resets. The members of share groups here send no heartbeats.

use std::collections::BTreeMap;

use bytes::Bytes;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::{
    DeleteGroupsRequest, LeaveGroupRequest, MetadataRequest, ReadShareGroupStateSummaryRequest,
    ShareFetchRequest, read_share_group_state_summary_request as summary,
    share_fetch_request as share,
};
use kafka_protocol::records::{Compression, Record};

use super::*;
use crate::common::groups::{await_commit, commit_request, reset_share_group};
use crate::common::history::now_ms;
use crate::common::wire::{LATEST, batch, decode_records, encode_records};

const GROUP: &str = "workers";
const JOBS: &str = "jobs";
const LETTERS: &str = "dlq.jobs";
const AFTER_MS: &str = "ringlog.deadletterqueue.after.ms";
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const HOUR_MS: i64 = 3_600_000;
/// With this size, each letter is a batch of its own.
const SMALL_BATCHES: (&str, &str) = ("max.message.bytes", "400");

/// A broker with both topics, and a connection to it.
struct Queue {
    broker: Broker,
    admin: Connection,
}

/// A share session.
struct Member {
    connection: Connection,
    request: ShareFetchRequest,
}

impl Queue {
    fn start(of_letters: (&str, &str)) -> Queue {
        Queue::start_with(Options::quick_groups(), of_letters)
    }

    fn start_with(options: Options, of_letters: (&str, &str)) -> Queue {
        let options = options
            .set("log.cleaner.backoff.ms", 100)
            .set("offsets.topic.num.partitions", 2)
            .set("share.coordinator.state.topic.num.partitions", 1);
        let broker = Broker::start_kind(Kind::Ringlog, options);
        let mut admin = broker.connect();
        admin.create_topic(JOBS, 1, &[]);
        let takes_letters = ("errors.deadletterqueue.group.enable", "true");
        admin.create_topic(LETTERS, 1, &[takes_letters, of_letters]);
        find_coordinator(&mut admin);
        let mut queue = Queue { broker, admin };
        queue.set("errors.deadletterqueue.topic.name", LETTERS);
        queue
    }

    fn set(&mut self, name: &str, value: &str) {
        self.admin.configure(32, GROUP, name, Some(value));
    }

    fn kill_and_restart(&mut self) {
        self.broker.kill_and_restart();
        self.admin = self.broker.connect();
    }

    /// Creates the share-partition, or replaces its state.
    fn reset(&mut self, offset: i64) {
        reset_share_group(&mut self.admin, GROUP, JOBS, offset);
    }

    fn jobs(&mut self) -> share::FetchTopic {
        let request = MetadataRequest::default().with_topics(None);
        let mut topics = self.admin.call(12, &request).topics.into_iter();
        let topic = topics.find(|it| it.name == Some(TopicName(text(JOBS))));
        share::FetchTopic::default()
            .with_topic_id(topic.expect("the topic").topic_id)
            .with_partitions(vec![share::FetchPartition::default()])
    }

    fn member(&mut self, id: &str) -> Member {
        let request = ShareFetchRequest::default()
            .with_group_id(Some(group_id(GROUP)))
            .with_member_id(Some(text(id)))
            .with_min_bytes(1)
            .with_max_bytes(1 << 20)
            .with_batch_size(500)
            .with_topics(vec![self.jobs()]);
        let connection = self.broker.connect();
        Member {
            connection,
            request,
        }
    }

    /// The stored start offset of the share-partition.
    fn start_offset(&mut self) -> i64 {
        let topic = summary::ReadStateSummaryData::default()
            .with_topic_id(self.jobs().topic_id)
            .with_partitions(vec![summary::PartitionData::default()]);
        let request = ReadShareGroupStateSummaryRequest::default()
            .with_group_id(text(GROUP))
            .with_topics(vec![topic]);
        wait_for("the share coordinator", LIMIT, || {
            let answer = self.admin.call(0, &request);
            let state = &answer.results[0].partitions[0];
            (state.error_code == 0).then_some(state.start_offset)
        })
    }

    fn await_start(&mut self, offset: i64) {
        wait_until("the start offset", LIMIT, || self.start_offset() == offset);
    }

    fn commit(&mut self, offset: i64) {
        await_commit(&mut self.admin, 7, &commit_request(GROUP, JOBS, offset, ""));
    }

    fn await_commit(&mut self, group: &str, expected: i64) {
        wait_until("the committed offset", LIMIT, || {
            offset(&mut self.admin, group, JOBS) == Ok(expected)
        });
    }

    fn produce(&mut self, count: i64) {
        let jobs = batch(&vec![&b"job"[..]; count as usize]);
        assert_eq!(self.admin.produce(JOBS, 0, jobs).0, 0);
    }

    /// Writes records, each with its timestamp and maybe the time in its header.
    fn produce_at(&mut self, times: &[(i64, Option<i64>)]) {
        let mut records = decode_records(batch(&vec![&b"job"[..]; times.len()]));
        for (record, (timestamp, not_before)) in records.iter_mut().zip(times) {
            record.timestamp = *timestamp;
            let header = |time: i64| (text("ringlog.not.before.ms"), Some(time.to_string().into()));
            record.headers.extend(not_before.map(header));
        }
        assert_eq!(self.admin.produce(JOBS, 0, encode(&records)).0, 0);
    }

    fn letter_count(&mut self) -> i64 {
        self.admin.list_offset(LETTERS, 0, LATEST)
    }

    /// Waits until the dead-letter topic has a record at this offset, and a little longer in some rounds.
    fn await_letter(&mut self, offset: i64, round: u64) {
        wait_for("a letter", LIMIT, || {
            self.admin.fetch(LETTERS, 0, offset).1.pop()
        });
        std::thread::sleep(Duration::from_micros(round * 700 % 5000));
    }

    /// The offsets that the letters name.
    fn letters(&mut self) -> Vec<i64> {
        let (mut named, end) = (Vec::new(), self.letter_count());
        while (named.len() as i64) < end {
            for letter in self.admin.fetch(LETTERS, 0, named.len() as i64).1 {
                let value = letter.headers[&text("__dlq.errors.offset")].clone();
                let value = String::from_utf8(value.expect("a value").into()).expect("text");
                named.push(value.parse().expect("a number"));
            }
        }
        named
    }
}

impl Member {
    fn send(&mut self, records_max: i32) -> Vec<(i64, i16)> {
        // Longer than the wait for the answer, so that only a wake-up ends it.
        self.request.max_wait_ms = 600_000;
        self.request.max_records = records_max;
        let answer = self.connection.call(1, &self.request);
        self.request.share_session_epoch += 1;
        let mut acquired = Vec::new();
        assert_eq!(answer.error_code, 0);
        for it in answer.responses.iter().flat_map(|it| &it.partitions) {
            assert_eq!((it.error_code, it.acknowledge_error_code), (0, 0));
            for run in &it.acquired_records {
                let offsets = run.first_offset..=run.last_offset;
                acquired.extend(offsets.map(|offset| (offset, run.delivery_count)));
            }
        }
        acquired
    }

    /// Waits for records. Returns their offsets, after it has checked that these are their first deliveries.
    fn fetch(&mut self) -> Vec<i64> {
        let acquired = self.send(500);
        assert!(
            acquired.iter().all(|(_, count)| *count == 1),
            "{acquired:?}"
        );
        acquired.into_iter().map(|(offset, _)| offset).collect()
    }

    fn acknowledge(&mut self, offsets: &[i64], kind: i8) {
        let batches = offsets.iter().map(|offset| {
            share::AcknowledgementBatch::default()
                .with_first_offset(*offset)
                .with_last_offset(*offset)
                .with_acknowledge_types(vec![kind])
        });
        self.request.topics[0].partitions[0].acknowledgement_batches = batches.collect();
        self.send(0);
        self.request.topics[0].partitions[0]
            .acknowledgement_batches
            .clear();
    }
}

fn encode(records: &[Record]) -> Bytes {
    encode_records(records, Compression::Gzip)
}

/// The kills go on until each step was hit. The state after the restart shows which one it was.
#[test]
fn a_kill_at_any_step_repeats_no_dead_letter() {
    let mut queue = Queue::start(SMALL_BATCHES);
    queue.reset(0);
    let (mut produced, mut letters, mut kills) = (0, 0, BTreeMap::new());
    for round in 0.. {
        assert!(round < 200, "the kills miss a step: {kills:?}");
        let more = (letters + 300 - produced).max(1);
        queue.produce(more);
        produced += more;
        let mut member = queue.member("a");
        let offsets = member.fetch();
        member.acknowledge(&offsets, REJECT);
        queue.await_letter(letters, round);
        queue.kill_and_restart();
        letters = queue.letter_count();
        let step = match letters - queue.start_offset() {
            0 if letters == produced => continue,
            0 => "before the letter",
            1 => "between the letter and its state",
            _ => panic!("repeated letters: {:?}", queue.letters()),
        };
        *kills.entry(step).or_insert(0) += 1;
        if kills.len() == 2 && kills.values().all(|count| *count >= 2) {
            break;
        }
    }
    queue.admin.configure(2, LETTERS, SMALL_BATCHES.0, None);
    queue.produce(1);
    let mut member = queue.member("a");
    assert_eq!(member.fetch(), [produced]);
    queue.await_start(produced);
    assert_eq!(queue.letters(), Vec::from_iter(0..produced));
}

/// The test plays the former leader. Its batch takes the next sequence number, so the broker's own one counts as a duplicate.
#[test]
fn a_late_write_of_a_former_leader_repeats_and_hides_no_dead_letter() {
    for timestamps in ["CreateTime", "LogAppendTime"] {
        let mut queue = Queue::start(("message.timestamp.type", timestamps));
        queue.reset(0);
        queue.produce(5);
        let mut member = queue.member("a");
        assert_eq!(member.fetch(), [0, 1, 2, 3, 4]);
        member.acknowledge(&[0], REJECT);
        queue.await_start(1);
        let first = queue.admin.fetch(LETTERS, 0, 0).1.remove(0);
        let write_late = |queue: &mut Queue, sequence: i32, offset: i64| {
            let mut late = Record {
                sequence,
                ..first.clone()
            };
            late.headers[&text("__dlq.errors.offset")] = Some(offset.to_string().into());
            queue.admin.produce(LETTERS, 0, encode(&[late])).0
        };
        assert_eq!(write_late(&mut queue, 1, 1), 0);
        member.acknowledge(&[1, 2], REJECT);
        queue.await_start(3);
        assert_eq!(write_late(&mut queue, 3, 99), 0);
        member.acknowledge(&[3], REJECT);
        queue.await_start(4);
        write_late(&mut queue, 4, 3);
        assert_eq!(queue.letters(), [0, 1, 2, 99, 3], "{timestamps}");
    }
}

#[test]
fn a_reset_counts_although_an_old_session_is_open() {
    let mut queue = Queue::start(SMALL_BATCHES);
    queue.produce(3);
    let mut old = Vec::new();
    for (id, start) in [("a", 0), ("b", 1), ("c", 0)] {
        queue.reset(start);
        let mut member = queue.member(id);
        let offsets = member.fetch();
        assert_eq!(offsets, Vec::from_iter(start..3));
        member.acknowledge(&offsets, ACCEPT);
        old.push(member);
    }
}

#[test]
fn a_group_that_has_seen_no_record_keeps_its_start_across_a_kill() {
    for reset in ["latest", "by_duration:PT1S"] {
        let mut queue = Queue::start(SMALL_BATCHES);
        queue.set("share.auto.offset.reset", reset);
        queue.produce_at(&[(now_ms() - HOUR_MS, None); 2]);
        queue.reset(-1);
        let mut member = queue.member("a");
        member.request.min_bytes = 0;
        assert_eq!(member.send(500), []);
        // The response waits for the write, but only for a second.
        queue.await_start(2);
        queue.kill_and_restart();
        assert_eq!(queue.start_offset(), 2, "{reset}");
        queue.produce_at(&[(now_ms() - HOUR_MS, None); 3]);
        assert_eq!(queue.member("a").fetch(), [2, 3, 4], "{reset}");
    }
}

/// Such a fetch may also have partitions whose coordinators are available.
#[test]
fn an_unavailable_share_coordinator_does_not_delay_each_fetch() {
    // One shard takes the requests of two connections in the order of their arrival.
    let options = Options::quick_groups().one_shard();
    let mut queue = Queue::start_with(options, SMALL_BATCHES);
    queue.reset(0);
    queue.broker.terminate("TERM");
    let segment = format!("__share_group_state-0/{:020}.log", 0);
    assert!(flip_a_bit(&queue.broker.data_dir().join(segment)));
    queue.broker.restart();
    queue.admin = queue.broker.connect();
    await_unreadable(&queue.broker, 1);
    let mut member = queue.member("a");
    member.request.max_records = 500;
    // A response has the lock duration from the time at which its fetch ends. A fetch that waits for the load therefore
    // sees a change that is made after it was sent. The first fetch of each load may wait.
    let mut lock_ms = 20_000;
    let mut ends_before_a_later_change = || {
        let connection = &mut member.connection;
        connection.send(1, &member.request);
        member.request.share_session_epoch += 1;
        lock_ms += 1;
        queue.set("share.record.lock.duration.ms", &lock_ms.to_string());
        let answer = connection.answer::<ShareFetchRequest>(1, LIMIT);
        assert_eq!(answer.error_code, 0);
        answer.acquisition_lock_timeout_ms != lock_ms
    };
    wait_until("fetches that do not wait for the load", LIMIT, || {
        (0..3).all(|_| ends_before_a_later_change())
    });
}

#[test]
fn delayed_records_hold_others_back_until_their_limit_is_raised() {
    let mut queue = Queue::start(SMALL_BATCHES);
    queue.set("ringlog.delivery.delay.max.ms", "86400000");
    queue.reset(0);
    let now = now_ms();
    queue.produce(1);
    queue.produce_at(&vec![(now, Some(now + HOUR_MS)); 10_001]);
    let mut member = queue.member("a");
    assert_eq!(member.fetch(), [0]);
    queue
        .broker
        .await_log(&["workers in jobs-0", "a limit is reached, so later records"]);
    member.acknowledge(&[0], ACCEPT);
    queue.produce(1);
    let (state, setting) = ("__share_group_state", "max.message.bytes");
    queue.admin.configure(2, state, setting, Some("2097152"));
    assert_eq!(member.fetch(), [10_002]);
}

#[test]
fn delayed_records_wait_and_others_overtake_them() {
    let mut queue = Queue::start(SMALL_BATCHES);
    queue.set("ringlog.delivery.delay.max.ms", "86400000");
    queue.set("share.partition.max.record.locks", "100");
    queue.reset(0);
    let now = now_ms();
    queue.produce_at(&[(now, Some(now + HOUR_MS)), (now, Some(now))]);
    (0..5).for_each(|_| queue.produce(100));
    let (mut member, mut delivered) = (queue.member("a"), Vec::new());
    while delivered.len() < 501 {
        let offsets = member.fetch();
        member.acknowledge(&offsets, ACCEPT);
        delivered.extend(offsets);
    }
    assert_eq!(delivered, Vec::from_iter(1..502));

    queue.kill_and_restart();
    let due = now_ms() + 500;
    queue.produce_at(&[(now, Some(due))]);
    let mut member = queue.member("a");
    assert_eq!(member.fetch(), [502]);
    assert!(now_ms() >= due);
}

/// All records have old timestamps. One still waits, and one has not been available for long.
#[test]
fn the_age_of_a_delayed_record_counts_from_the_end_of_its_delay() {
    let mut queue = Queue::start(SMALL_BATCHES);
    queue.set("ringlog.delivery.delay.max.ms", "86400000");
    queue.reset(0);
    let now = now_ms();
    let old = now - 2 * HOUR_MS;
    queue.produce_at(&[Some(now + HOUR_MS), Some(now), Some(old), None].map(|it| (old, it)));
    queue.set(AFTER_MS, &HOUR_MS.to_string());
    queue.await_letter(0, 0);
    queue.await_letter(1, 0);
    assert_eq!(queue.member("a").fetch(), [1]);
    assert_eq!(queue.letters(), [2, 3]);
}

#[test]
fn overdue_records_of_a_consumer_group_get_one_letter_each() {
    let mut queue = Queue::start(SMALL_BATCHES);
    let now = now_ms();
    queue.produce_at(&[(now - HOUR_MS, None); 500]);
    queue.produce_at(&[(now + HOUR_MS / 2, None)]);
    queue.commit(10);
    let given = format!("{GROUP}:{AFTER_MS}:1000");
    queue
        .admin
        .configure(4, "", "ringlog.group.overrides", Some(&given));
    for round in 0..4 {
        let letters = queue.letter_count().min(489);
        queue.await_letter(letters, round);
        queue.kill_and_restart();
    }
    queue.admin.configure(2, LETTERS, SMALL_BATCHES.0, None);
    queue.await_commit("ringlog-dead-letters workers", 500);
    assert_eq!(queue.letters(), Vec::from_iter(10..500));
    queue.await_commit(GROUP, 10);
}

#[test]
fn a_consumer_group_skips_overdue_records_only_without_members() {
    let mut queue = Queue::start(SMALL_BATCHES);
    queue.produce(3);
    queue.commit(1);
    let member_id = enter(&mut queue.admin, GROUP, Duration::from_secs(600)).member_id;
    queue.set("ringlog.deadletterqueue.skip.enable", "true");
    queue.set(AFTER_MS, "1000");
    queue.await_commit("ringlog-dead-letters workers", 3);
    // The next letter follows an attempt to skip the earlier records.
    queue.produce(1);
    queue.await_letter(2, 0);
    assert_eq!(offset(&mut queue.admin, GROUP, JOBS), Ok(1));
    let leave = LeaveGroupRequest::default()
        .with_group_id(group_id(GROUP))
        .with_members(vec![MemberIdentity::default().with_member_id(member_id)]);
    assert_eq!(queue.admin.call(3, &leave).error_code, 0);
    queue.await_commit(GROUP, 4);
    assert_eq!(queue.letters(), [1, 2, 3]);
}

/// The last record of each of three keys stays, and a batch keeps its first offset. The last batch only closes the segment.
#[test]
fn offsets_that_compaction_has_emptied_get_no_letters() {
    for is_by_age in [true, false] {
        let mut queue = Queue::start(SMALL_BATCHES);
        queue.admin.configure(2, JOBS, "segment.ms", Some("1"));
        queue
            .admin
            .configure(2, JOBS, "cleanup.policy", Some("compact"));
        for (count, timestamp) in [(100, now_ms() - HOUR_MS), (1, now_ms() - HOUR_MS / 2)] {
            let mut records = decode_records(batch(&vec![&b"job"[..]; count]));
            for (at, record) in records.iter_mut().enumerate() {
                let key = if count == 1 { 2 } else { at.min(1) };
                (record.key, record.timestamp) = (Some(key.to_string().into()), timestamp);
            }
            std::thread::sleep(Duration::from_millis(5));
            assert_eq!(queue.admin.produce(JOBS, 0, encode(&records)).0, 0);
        }
        wait_until("the compaction", LIMIT, || {
            queue.admin.fetch(JOBS, 0, 0).1.len() <= 3
        });
        queue.reset(0);
        if is_by_age {
            queue.set(AFTER_MS, "1000");
        } else {
            queue.set("share.delivery.count.limit", "2");
            let mut member = queue.member("a");
            let mut left = 2 * 101;
            while left > 0 {
                let offsets = Vec::from_iter(member.send(500).into_iter().map(|it| it.0));
                member.acknowledge(&offsets, RELEASE);
                left -= offsets.len();
            }
        }
        queue.await_start(101);
        assert_eq!(queue.letters(), [0, 99, 100]);
    }
}

/// A compacted topic refuses letters without a key.
#[test]
fn old_records_wait_for_a_topic_that_refuses_their_letters() {
    let mut queue = Queue::start(("cleanup.policy", "compact"));
    queue.reset(0);
    queue.produce_at(&[(now_ms() - HOUR_MS, None); 3]);
    queue.set(AFTER_MS, "1000");
    queue
        .broker
        .await_log(&["dead-letter records wait for their topic"]);
    assert_eq!(queue.start_offset(), 0);
    queue.admin.configure(2, LETTERS, "cleanup.policy", None);
    queue.await_start(3);
    assert_eq!(queue.letters(), [0, 1, 2]);
}

/// The dead-letter partition still knows the last batch, but that says nothing about the records before it.
#[test]
fn a_consumer_group_without_its_progress_skips_no_record_without_a_letter() {
    let ledger = "ringlog-dead-letters workers";
    let mut queue = Queue::start(SMALL_BATCHES);
    queue.produce_at(&[(now_ms() - HOUR_MS, None); 5]);
    queue.commit(4);
    queue.set("ringlog.deadletterqueue.skip.enable", "true");
    queue.set(AFTER_MS, "1000");
    queue.await_commit(GROUP, 5);
    queue.admin.configure(32, GROUP, AFTER_MS, None);
    queue.kill_and_restart();
    let delete = DeleteGroupsRequest::default().with_groups_names(vec![group_id(ledger)]);
    wait_until("the deletion", LIMIT, || {
        queue.admin.call(2, &delete).results[0].error_code == 0
    });
    queue.commit(0);
    queue.set(AFTER_MS, "1000");
    queue.await_commit(ledger, 5);
    // The next letter follows the decision about the earlier records.
    queue.produce(1);
    queue.await_letter(1, 0);
    assert_eq!(offset(&mut queue.admin, GROUP, JOBS), Ok(0));
    assert_eq!(queue.letters(), [4, 5]);
}
