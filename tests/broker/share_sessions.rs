//! A share session skips its idle partitions, and still hears of all that happens to them.

use std::time::Duration;

use kafka_protocol::messages::read_share_group_state_summary_request as summary;
use kafka_protocol::messages::share_fetch_request::{
    AcknowledgementBatch, FetchPartition, FetchTopic,
};
use kafka_protocol::messages::{GroupId, ShareFetchRequest};

use crate::common::groups::{self, find_request, share_join};
use crate::common::history::read_all;
use crate::common::wire::{Connection, batch, produce_request, text};
use crate::common::{Broker, Options, alerts, is_ringlog, metrics, topics, wait_for, wait_until};
use crate::copies;

const LIMIT: Duration = Duration::from_secs(20);
const PARTITIONS: i32 = 4;
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;

/// A partition of an answer, its error, and the delivery count of its first acquired record.
type Answered = (i32, i16, Option<i16>);

struct Queue {
    broker: Broker,
    admin: Connection,
    topic: FetchTopic,
}

struct Member {
    connection: Connection,
    request: ShareFetchRequest,
}

impl Queue {
    fn start() -> Option<Queue> {
        Queue::start_with(Options::default())
    }

    fn start_with(options: Options) -> Option<Queue> {
        let options = options
            .set("share.coordinator.state.topic.num.partitions", 1)
            .set("offsets.topic.num.partitions", 1)
            .set("group.share.assignment.interval.ms", 0);
        let broker = is_ringlog().then(|| Broker::start(options))?;
        let mut admin = broker.connect();
        admin.create_topic("t", PARTITIONS, &[]);
        admin.configure(32, "g", "share.auto.offset.reset", Some("earliest"));
        let join = share_join("g", "a", "t");
        let assigned = wait_for("the assignment", LIMIT, || {
            admin.call(0, &find_request("g", 0));
            admin.call(1, &join).assignment?.topic_partitions.pop()
        });
        let topic = FetchTopic::default().with_topic_id(assigned.topic_id);
        Some(Queue {
            broker,
            admin,
            topic,
        })
    }

    /// A session that has looked at all partitions, and has found no records.
    fn idle_member(&self, id: &str) -> Member {
        let all = (0..PARTITIONS).map(|it| FetchPartition::default().with_partition_index(it));
        let request = ShareFetchRequest::default()
            .with_group_id(Some(GroupId(text("g"))))
            .with_member_id(Some(text(id)))
            .with_max_bytes(1 << 20)
            .with_max_records(100)
            .with_topics(vec![self.topic.clone().with_partitions(all.collect())]);
        let connection = self.broker.connect();
        let mut member = Member {
            connection,
            request,
        };
        assert_eq!(member.fetch(1, false).len(), PARTITIONS as usize);
        assert_eq!(member.fetch(1, false), []);
        member
    }

    fn produce(&mut self, partition: i32, acks: i16) {
        let request = produce_request("t", partition, acks, batch(&[&[b'x'; 530]]));
        let response = self.admin.call(7, &request);
        assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    }

    /// Lets a member wait for so many bytes.
    fn park(&self, member: &mut Member, min_bytes: i32) {
        member.send(min_bytes, true);
        wait_until("the fetch to wait", LIMIT, || {
            self.broker.metric("ringlog_parked_fetches") > 0
        });
    }
}

impl Member {
    /// A fetch that waits does so for longer than any test.
    fn send(&mut self, min_bytes: i32, waits: bool) {
        self.request.min_bytes = min_bytes;
        self.request.max_wait_ms = if waits { 600_000 } else { 0 };
        self.connection.send(1, &self.request);
        self.request.share_session_epoch += 1;
        self.request.topics.clear();
    }

    fn answer(&mut self) -> Vec<Answered> {
        let response = self.connection.answer::<ShareFetchRequest>(1, LIMIT);
        assert_eq!(response.error_code, 0);
        let partitions = response.responses.iter().flat_map(|it| &it.partitions);
        let partitions = partitions.map(|it| {
            assert_eq!(it.acknowledge_error_code, 0);
            let count = it.acquired_records.first().map(|it| it.delivery_count);
            (it.partition_index, it.error_code, count)
        });
        partitions.collect()
    }

    fn fetch(&mut self, min_bytes: i32, waits: bool) -> Vec<Answered> {
        self.send(min_bytes, waits);
        self.answer()
    }
}

#[test]
fn each_idle_partition_delivers_its_next_record_at_once() {
    let Some(mut queue) = Queue::start() else {
        return;
    };
    let mut member = queue.idle_member("a");
    assert_eq!(member.fetch(0, true), [], "it needs no bytes");
    for partition in 0..PARTITIONS {
        queue.produce(partition, -1);
        assert_eq!(member.fetch(1, false), [(partition, 0, Some(1))]);
    }
}

#[test]
fn records_without_a_sync_add_up_across_cores() {
    let Some(mut queue) = Queue::start() else {
        return;
    };
    let mut member = queue.idle_member("a");
    queue.park(&mut member, 1500);
    for partition in [3, 0, 1] {
        queue.produce(partition, 1);
    }
    assert_eq!(member.answer(), [0, 1, 3].map(|it| (it, 0, Some(1))));
}

#[test]
fn a_record_that_another_member_gives_back_ends_the_wait() {
    let Some(mut queue) = Queue::start() else {
        return;
    };
    let (mut first, mut second) = (queue.idle_member("a"), queue.idle_member("b"));
    queue.produce(0, -1);
    assert_eq!(first.fetch(1, true), [(0, 0, Some(1))]);
    queue.park(&mut second, 1);
    let release = AcknowledgementBatch::default().with_acknowledge_types(vec![RELEASE]);
    let partition = FetchPartition::default().with_acknowledgement_batches(vec![release]);
    first.request.topics = vec![queue.topic.clone().with_partitions(vec![partition])];
    first.request.max_records = 0;
    assert_eq!(first.fetch(1, false), [(0, 0, None)]);
    assert_eq!(second.answer(), [(0, 0, Some(2))]);
    first.request.max_records = 1;
    queue.park(&mut first, 1);
    drop(second);
    assert_eq!(first.answer(), [(0, 0, Some(3))]);
}

#[test]
fn members_keep_their_locks_and_their_waits_when_a_partition_moves() {
    /// Both begin on the same core.
    const BUSY: [i32; 2] = [0, 2];
    let options = Options::default().set("ringlog.balance.bytes.per.second", 1);
    let Some(mut queue) = Queue::start_with(options) else {
        return;
    };
    (queue.admin).configure(32, "g", "share.record.lock.duration.ms", Some("60000"));
    let is_enabled = [("errors.deadletterqueue.group.enable", "true")];
    queue.admin.create_topic("dlq.t", 1, &is_enabled);
    (queue.admin).configure(32, "g", "errors.deadletterqueue.topic.name", Some("dlq.t"));
    let (mut holder, mut worker) = (queue.idle_member("a"), queue.idle_member("b"));
    for partition in BUSY {
        queue.produce(partition, -1);
        assert_eq!(holder.fetch(1, true), [(partition, 0, Some(1))]);
    }
    let (mut offset, mut rounds_after_move) = (0, 0);
    wait_until("a handover", Duration::from_secs(50), || {
        offset += 1;
        for partition in BUSY {
            worker.send(1, true);
            let request = produce_request("t", partition, -1, batch(&[&[b'x'; 50_000]]));
            queue.admin.call(7, &request);
            let mut answer = worker.answer();
            answer.retain(|it| (it.1, it.2) != (0, None));
            assert_eq!(answer, [(partition, 0, Some(1))]);
            let verdict = AcknowledgementBatch::default()
                .with_first_offset(offset)
                .with_last_offset(offset)
                .with_acknowledge_types(vec![if offset % 2 == 0 { REJECT } else { ACCEPT }]);
            let named = FetchPartition::default()
                .with_partition_index(partition)
                .with_acknowledgement_batches(vec![verdict]);
            worker.request.topics = vec![queue.topic.clone().with_partitions(vec![named])];
        }
        rounds_after_move += queue
            .broker
            .metric("ringlog_partition_handovers_total")
            .min(1);
        rounds_after_move == 3
    });
    // The end of a session releases its records on their new core.
    drop(holder);
    let mut released = Vec::new();
    while released.len() < BUSY.len() {
        released.extend(
            worker
                .fetch(1, true)
                .into_iter()
                .filter(|it| it.2.is_some()),
        );
    }
    released.sort_unstable();
    assert_eq!(released, BUSY.map(|it| (it, 0, Some(2))));
    let rejected = offset as usize / 2 * BUSY.len();
    wait_until("the dead letters", LIMIT, || {
        queue.broker.metric("ringlog_dead_letters_total") as usize >= rejected
    });
    assert_eq!(read_all(&mut queue.admin, "dlq.t", 0).len(), rejected);
}

#[test]
fn dead_letters_that_wait_for_their_topic_move_with_their_partition() {
    const BUSY: [i32; 2] = [0, 2];
    let options = Options::default().set("ringlog.balance.bytes.per.second", 1);
    let Some(mut queue) = Queue::start_with(options) else {
        return;
    };
    let is_enabled = [("errors.deadletterqueue.group.enable", "true")];
    queue.admin.create_topic("dlq.t", 1, &is_enabled);
    (queue.admin).configure(32, "g", "errors.deadletterqueue.topic.name", Some("dlq.t"));
    // The partition cannot create its directory while a file has that name.
    let obstacle = queue.broker.data_dir().join("dlq.t-0");
    std::fs::write(&obstacle, "").unwrap();
    let mut member = queue.idle_member("a");
    let large = |partition| produce_request("t", partition, -1, batch(&[&[b'x'; 50_000]]));
    assert_ne!(queue.admin.produce("dlq.t", 0, batch(&[&[0; 50_000]])).0, 0);
    for partition in BUSY {
        queue.produce(partition, -1);
        assert_eq!(member.fetch(1, true), [(partition, 0, Some(1))]);
        let verdict = AcknowledgementBatch::default().with_acknowledge_types(vec![REJECT]);
        let named = FetchPartition::default()
            .with_partition_index(partition)
            .with_acknowledgement_batches(vec![verdict]);
        member.request.topics = vec![queue.topic.clone().with_partitions(vec![named])];
        member.fetch(1, false);
    }
    wait_until("a handover", Duration::from_secs(50), || {
        for partition in BUSY {
            queue.admin.call(7, &large(partition));
        }
        queue.broker.metric("ringlog_partition_handovers_total") > 0
    });
    let letters = || queue.broker.metric("ringlog_dead_letters_total");
    assert_eq!(letters(), 0);
    std::fs::remove_file(obstacle).unwrap();
    wait_until("the dead letters", LIMIT, || letters() == 2);
}

#[test]
fn dead_letters_wait_for_the_promotion_of_a_copy() {
    let Some(mut queue) = Queue::start() else {
        return;
    };
    let is_enabled = [("errors.deadletterqueue.group.enable", "true")];
    queue.admin.create_topic("dlq.t", 1, &is_enabled);
    (queue.admin).configure(32, "g", "errors.deadletterqueue.topic.name", Some("dlq.t"));
    copies::create_link(&queue.broker);
    copies::adopt(&queue.broker, "dlq.t");
    let mut member = queue.idle_member("a");
    queue.produce(0, -1);
    assert_eq!(member.fetch(1, true), [(0, 0, Some(1))]);
    let rejection = AcknowledgementBatch::default().with_acknowledge_types(vec![REJECT]);
    let partition = FetchPartition::default().with_acknowledgement_batches(vec![rejection]);
    member.request.topics = vec![queue.topic.clone().with_partitions(vec![partition])];
    member.fetch(1, false);
    copies::fail_over(&queue.broker, "dlq.t");
    wait_until("the dead letter", LIMIT, || {
        queue.broker.metric("ringlog_dead_letters_total") == 1
    });
}

#[test]
fn the_deletion_of_its_topic_ends_the_wait() {
    let Some(mut queue) = Queue::start() else {
        return;
    };
    let mut member = queue.idle_member("a");
    queue.park(&mut member, 1);
    assert_eq!(topics::delete(&mut queue.admin, "t"), 0);
    for answer in [member.answer(), member.fetch(1, true)] {
        let failed = answer.iter().filter(|(_, error, _)| *error != 0);
        assert_eq!(failed.count(), PARTITIONS as usize, "{answer:?}");
    }
}

#[test]
fn a_rejected_record_waits_while_its_group_names_a_dead_letter_topic() {
    const LAG: &str = r#"ringlog_share_lag_records{group="g",topic="t"}"#;
    const DROPPED: &str = "ringlog_dropped_dead_letters_total";
    const STALLED: &str = "ringlog_stalled_share_partitions";
    let Some(mut queue) = Queue::start() else {
        return;
    };
    let admin = queue.broker.admin();
    let page_with_lag = |lag: f64| {
        wait_for("the lag", LIMIT, || {
            Some(metrics::get(admin, "/metrics")).filter(|it| metrics::value(it, LAG) == Some(lag))
        })
    };
    let setting = "errors.deadletterqueue.topic.name";
    queue.admin.configure(32, "g", setting, Some("dlq.late"));
    let mut member = queue.idle_member("a");
    let before = metrics::get(admin, "/metrics");
    let mut reject = |queue: &mut Queue, offset: i64| {
        queue.produce(0, -1);
        assert_eq!(member.fetch(1, true), [(0, 0, Some(1))]);
        let rejection = AcknowledgementBatch::default()
            .with_first_offset(offset)
            .with_last_offset(offset)
            .with_acknowledge_types(vec![REJECT]);
        let partition = FetchPartition::default().with_acknowledgement_batches(vec![rejection]);
        member.request.topics = vec![queue.topic.clone().with_partitions(vec![partition])];
        member.fetch(1, false);
        wait_until("the stall", LIMIT, || {
            assert_eq!(queue.broker.metric(DROPPED), 0);
            queue.broker.metric(STALLED) == 1
        });
    };
    reject(&mut queue, 0);
    let stalled = page_with_lag(1.0);
    let enabled = [("errors.deadletterqueue.group.enable", "true")];
    queue.admin.create_topic("dlq.late", 1, &enabled);
    page_with_lag(0.0);
    assert_eq!(queue.admin.fetch("dlq.late", 0, 0).1.len(), 1);

    assert_eq!(topics::delete(&mut queue.admin, "dlq.late"), 0);
    reject(&mut queue, 1);
    queue.admin.configure(32, "g", setting, None);
    wait_until("the drop", LIMIT, || {
        [DROPPED, STALLED].map(|it| queue.broker.metric(it)) == [1, 0]
    });
    let dropped = metrics::get(admin, "/metrics");
    alerts::assert_firing(&[[&before, &stalled]], &["RinglogDeadLettersStalled"]);
    alerts::assert_firing(&[[&before, &dropped]], &["RinglogDeadLettersDropped"]);
}

#[test]
fn the_skip_of_overdue_records_overwrites_no_other_commit() {
    let Some(mut queue) = Queue::start() else {
        return;
    };
    (0..3).for_each(|_| queue.produce(0, -1));
    let admin = &mut queue.admin;
    groups::await_commit(admin, 7, &groups::commit_request("c", "t", 1, ""));
    // The commit of a leader that has read the offset 0 before.
    let late = groups::commit_request("c", "t", 2, "");
    groups::await_commit(
        admin,
        7,
        &late.with_member_id(text("ringlog-if-unchanged 0")),
    );
    assert_eq!(groups::offset(admin, "c", "t"), Ok(1));

    admin.create_topic(
        "dlq.c",
        1,
        &[("errors.deadletterqueue.group.enable", "true")],
    );
    admin.configure(32, "c", "errors.deadletterqueue.topic.name", Some("dlq.c"));
    admin.configure(32, "c", "ringlog.deadletterqueue.skip.enable", Some("true"));
    admin.configure(32, "c", "ringlog.deadletterqueue.after.ms", Some("1000"));
    wait_until("the skip", LIMIT, || {
        groups::offset(admin, "c", "t") == Ok(3)
    });
}

#[test]
fn each_reset_has_a_higher_state_epoch() {
    let Some(mut queue) = Queue::start() else {
        return;
    };
    let topic = summary::ReadStateSummaryData::default()
        .with_topic_id(queue.topic.topic_id)
        .with_partitions(vec![summary::PartitionData::default()]);
    let request = summary::ReadShareGroupStateSummaryRequest::default()
        .with_group_id(text("idle"))
        .with_topics(vec![topic]);
    let [first, second] = [(); 2].map(|()| {
        groups::reset_share_group(&mut queue.admin, "idle", "t", 0);
        queue.admin.call(0, &request).results[0].partitions[0].state_epoch
    });
    assert!(first < second, "{first} {second}");
}
