//! The wall clock of a broker's process jumps both ways. Timeouts keep their length, and nothing expires early.

use std::fs;

use bytes::Bytes;
use kafka_protocol::messages::{DescribeGroupsRequest, FetchRequest, HeartbeatRequest};
use ringlog::base::{ProducerEpoch, ProducerId, TimestampMs};
use ringlog::protocol::records::BatchBuilder;

use crate::common::broker::{Kind, free_address};
use crate::common::cluster::Cluster;
use crate::common::codes::TOPIC_RESOURCE;
use crate::common::files::{compacted, overwrite};
use crate::common::groups::{await_coordinator, await_offset, classic_join, commit};
use crate::common::history::now_ms;
use crate::common::tiered::TOPIC;
use crate::common::transactions::{add_partition, begin_transaction, end_request, init_request};
use crate::common::wire::{
    Connection, EARLIEST, LATEST, batch, fetch_request, produce_request, text,
};
use crate::common::{Broker, Options, PATIENCE, deps, quotas, wait_until};

const DAY_MS: i64 = 86_400_000;
/// Producers keep the real time, which must not get their records rejected.
const AFTER_MAX: &str = "log.message.timestamp.after.max.ms";

/// The wall clock of the processes that have its variables.
struct Clock(tempfile::TempDir);

impl Clock {
    fn new() -> Clock {
        let home = tempfile::tempdir().unwrap();
        deps::preload_library("tests/broker/clock_jumps.c", home.path());
        fs::write(home.path().join("days"), [0]).unwrap();
        Clock(home)
    }

    fn variables(&self) -> [(&'static str, String); 2] {
        [("LD_PRELOAD", "preloaded.so"), ("CLOCK_SHIFT_FILE", "days")]
            .map(|(name, file)| (name, self.0.path().join(file).display().to_string()))
    }

    /// Sets the difference from the real time.
    fn set_days(&self, days: i8) {
        overwrite(&self.0.path().join("days"), 0, &days.to_ne_bytes());
    }
}

/// A broker with the topic `t`.
fn start(options: Options) -> (Clock, Broker) {
    let clock = Clock::new();
    let [library, file] = clock
        .variables()
        .map(|(name, value)| format!("{name}={value}"));
    let options = options
        .set(AFTER_MAX, i64::MAX)
        .set("offsets.topic.num.partitions", 1)
        .set("transaction.state.log.num.partitions", 1)
        .started_by(&["env", &library, &file]);
    let broker = Broker::start_kind(Kind::Ringlog, options);
    broker.connect().create_topic("t", 1, &[]);
    (clock, broker)
}

fn transactions_keep_their_timeouts(days: i8) {
    let interval = "transaction.abort.timed.out.transaction.cleanup.interval.ms";
    let (clock, broker) = start(Options::default().set(interval, 50));
    let long = begin_transaction(&broker, "t", "long", true);
    let mut connection = broker.connect();
    let short = connection.call(
        4,
        &init_request(Some("short")).with_transaction_timeout_ms(500),
    );
    add_partition(&mut connection, "t", "short", &short);
    clock.set_days(days);
    wait_until("an abort marker", PATIENCE, || {
        connection.list_offset("t", 0, LATEST) > 1
    });
    assert_eq!(
        connection
            .call(3, &end_request("long", &long, true))
            .error_code,
        0
    );
}

#[test]
fn a_jump_forward_aborts_no_transaction() {
    transactions_keep_their_timeouts(1);
}

#[test]
fn a_jump_back_delays_no_transaction_timeout() {
    transactions_keep_their_timeouts(-1);
}

#[test]
fn group_sessions_and_waiting_fetches_keep_their_timeouts() {
    let (clock, broker) = start(Options::quick_groups().set("group.min.session.timeout.ms", 100));
    let [mut connection, mut short_fetch, mut long_fetch] = [(); 3].map(|()| broker.connect());
    await_coordinator(&mut connection, "long", 0);
    await_offset(&mut connection, "long", "t");
    let joined = connection.call(3, &classic_join("long", 600_000));
    let heartbeat = HeartbeatRequest::default()
        .with_group_id(text("long").into())
        .with_member_id(joined.member_id)
        .with_generation_id(joined.generation_id);
    let describe = DescribeGroupsRequest::default().with_groups(vec![text("short").into()]);
    let fetch = fetch_request("t", 0, 0, 1 << 20);
    long_fetch.send(11, &fetch.clone().with_max_wait_ms(600_000));
    for days in [1, -1] {
        assert_eq!(
            connection.call(3, &classic_join("short", 500)).error_code,
            0
        );
        short_fetch.send(11, &fetch);
        clock.set_days(days);
        short_fetch.answer::<FetchRequest>(11, PATIENCE);
        wait_until("the end of the short session", PATIENCE, || {
            connection.call(3, &describe).groups[0].members.is_empty()
        });
        assert_eq!(connection.call(3, &heartbeat).error_code, 0);
    }
    assert_eq!(connection.produce("t", 0, batch(&[b"a"])), (0, 0));
    let fetched = long_fetch.answer::<FetchRequest>(11, PATIENCE);
    assert_eq!(fetched.responses[0].partitions[0].high_watermark, 1);
}

#[test]
fn a_jump_neither_forgives_nor_increases_a_quota_violation() {
    // At 100 bytes per second, this takes 1,000 s to pay off.
    const BYTES: usize = 100_000;
    let (clock, broker) = start(Options::default());
    quotas::set(
        &mut broker.connect(),
        &[("client-id", None)],
        "producer_byte_rate",
        Some(100.0),
    );
    let throttle_ms = |value: &[u8]| {
        let request = produce_request("t", 0, 1, batch(&[value]));
        broker.connect().call(7, &request).throttle_time_ms
    };
    let first = throttle_ms(&vec![0; BYTES]);
    for days in [1, -1] {
        clock.set_days(days);
        let later = throttle_ms(b"a");
        assert!(
            (1..2 * first).contains(&later),
            "{first} ms, then {later} ms"
        );
    }
}

#[test]
fn append_times_follow_the_clock_and_a_restart_accepts_it() {
    let options = Options::default()
        .set("log.message.timestamp.type", "LogAppendTime")
        .set("log.initial.task.delay.ms", 0)
        .set("log.retention.check.interval.ms", 100);
    let (clock, mut broker) = start(options);
    for days in [0, -30, 2] {
        clock.set_days(days);
        let before = now_ms();
        let response = broker
            .connect()
            .call(7, &produce_request("t", 0, -1, batch(&[b"a"])));
        let appended = response.responses[0].partition_responses[0].log_append_time_ms;
        assert!((before..=now_ms()).contains(&(appended - i64::from(days) * DAY_MS)));
    }
    clock.set_days(-30);
    broker.kill_and_restart();
    let mut connection = broker.connect();
    assert_eq!(connection.fetch("t", 0, 0).1.len(), 3);
    assert_eq!(connection.list_offset("t", 0, now_ms() + DAY_MS), 2);
    clock.set_days(30);
    broker.kill_and_restart();
    let mut connection = broker.connect();
    wait_until("retention", PATIENCE, || {
        connection.list_offset("t", 0, EARLIEST) == 3
    });
    clock.set_days(0);
    assert_eq!(connection.produce("t", 0, batch(&[b"a"])), (0, 3));
}

/// Waits for passes of retention: a topic with a short retention must lose new records, whatever the clock has done before.
fn await_retention(broker: &Broker) {
    let mut connection = broker.connect();
    connection.create_topic("short", 1, &[("retention.ms", "500")]);
    for offset in 0..3 {
        assert_eq!(connection.produce("short", 0, batch(&[b"a"])), (0, offset));
        wait_until("retention", PATIENCE, || {
            connection.list_offset("short", 0, EARLIEST) > offset
        });
    }
}

#[test]
fn a_jump_forward_deletes_no_records() {
    let (clock, broker) = start(Options::default().with_tier());
    let mut connection = broker.connect();
    connection.create_topic("local", 1, &[]);
    assert_eq!(connection.produce("local", 0, batch(&[b"a"])), (0, 0));
    for (name, value) in crate::common::tiered::SETTINGS {
        connection.configure(TOPIC_RESOURCE, TOPIC, name, Some(value));
    }
    connection.write_numbers(0..15);
    connection.await_remote(10);
    clock.set_days(8);
    await_retention(&broker);
    let starts = ["local", TOPIC].map(|it| connection.list_offset(it, 0, EARLIEST));
    assert_eq!(starts, [0, 0]);
    broker.await_log(&["the system clock has jumped forward"]);
}

#[test]
fn a_jump_forward_deletes_no_offsets() {
    let options = Options::quick_groups()
        .set("offsets.retention.check.interval.ms", 100)
        .set("log.initial.task.delay.ms", 0)
        .set("log.retention.check.interval.ms", 100);
    let (clock, broker) = start(options);
    let mut connection = broker.connect();
    await_coordinator(&mut connection, "g", 0);
    await_offset(&mut connection, "g", "t");
    assert_eq!(commit(&mut connection, "g", "t", 5, ""), 0);
    clock.set_days(8);
    await_retention(&broker);
    assert_eq!(await_offset(&mut connection, "g", "t"), 5);
}

#[test]
fn a_jump_forward_removes_no_tombstone_and_no_producer() {
    let options = Options::default()
        .set("log.cleaner.backoff.ms", 100)
        .set("log.cleaner.min.cleanable.ratio", 0.01)
        .set("log.initial.task.delay.ms", 0)
        .set("log.retention.check.interval.ms", 100)
        .set("producer.id.expiration.check.interval.ms", 100);
    let (clock, broker) = start(options);
    let mut connection = broker.connect();
    let settings = [("cleanup.policy", "compact"), ("segment.bytes", "1048576")];
    connection.create_topic("table", 1, &settings);
    let record = |mut batch: BatchBuilder, key: &[u8], value: Option<&[u8]>| {
        batch.push(TimestampMs(now_ms()), Some(key), value, &[]);
        Bytes::from(batch.build().unwrap())
    };
    let compact = |connection: &mut Connection| {
        let filler = record(BatchBuilder::new(), b"filler", Some(&[7; 600_000]));
        let [_, (_, end)] = [(); 2].map(|()| connection.produce("table", 0, filler.clone()));
        wait_until("a compaction", PATIENCE, || {
            compacted(&broker.data_dir(), "table") == Some(end)
        });
    };
    let producer = BatchBuilder::new().producer(ProducerId(7), ProducerEpoch(0), 0);
    let idempotent = record(producer, b"once", None);
    assert_eq!(connection.produce("t", 0, idempotent.clone()), (0, 0));
    connection.produce("table", 0, record(BatchBuilder::new(), b"gone", None));
    // The first compaction only sets the time at which the tombstone may go.
    compact(&mut connection);

    clock.set_days(2);
    await_retention(&broker);
    compact(&mut connection);
    assert_eq!(connection.fetch("table", 0, 0).1[0].offset, 0);
    assert_eq!(connection.produce("t", 0, idempotent), (0, 0));
}

/// Three nodes with both roles and one clock, and the topic `t` on all of them.
fn start_cluster() -> (Clock, Cluster) {
    let (clock, mut cluster) = (Clock::new(), Cluster::empty());
    let voters = [(); 3].map(|()| free_address().to_string());
    for (id, voter) in (1..).zip(&voters) {
        let (address, quorum) = (free_address(), voters.join(","));
        let settings = format!(
            "process.roles=broker,controller\nlisteners=PLAINTEXT://{address},CONTROLLER://{voter}\nlog.dirs=data\n\
             controller.quorum.bootstrap.servers={quorum}\n{AFTER_MAX}={}\n",
            i64::MAX
        );
        cluster.add(id, address, &settings);
        for (name, value) in clock.variables() {
            cluster.set_variable(id, name, &value);
        }
    }
    cluster.start(&[1, 2, 3]);
    for id in 1..=3 {
        cluster.await_log(id, "this controller is a voter");
    }
    cluster.create("t", [1, 2, 3], "2");
    (clock, cluster)
}

#[test]
fn a_cluster_replicates_and_fails_over_across_jumps() {
    let (clock, mut cluster) = start_cluster();
    clock.set_days(1);
    cluster.write(1, "t", 1);
    cluster.await_isr(1, "t", 3);
    let active = crate::quorum::await_active(&cluster, &[1, 2, 3]);
    // Its connections stay open, so only timeouts can reveal the failure.
    cluster.signal(active, "STOP");
    clock.set_days(-1);
    let survivor = active % 3 + 1;
    wait_until("a smaller ISR", PATIENCE, || {
        cluster.state(survivor, "t").1 < 3
    });
    cluster.kill(&[active]);
    assert!(cluster.write(survivor, "t", 1) > 0);
}
