//! No batch overtakes a rejected one, and no producer that may still retry is forgotten.

use std::sync::LazyLock;

use bytes::Bytes;
use ringlog::base::{ProducerEpoch, ProducerId, TimestampMs};
use ringlog::protocol::records::BatchBuilder;

use crate::common::broker::{Kind, free_address};
use crate::common::cluster::{CONTROLLER, Cluster, LIMIT};
use crate::common::codes::{
    BROKER_RESOURCE, MESSAGE_TOO_LARGE, TOPIC_RESOURCE, UNKNOWN_TOPIC_OR_PARTITION,
};
use crate::common::files::copy_dir;
use crate::common::history::now_ms;
use crate::common::metrics::{get, value};
use crate::common::sasl::log_in;
use crate::common::transactions::new_producer;
use crate::common::wire::{Connection, produce_request};
use crate::common::{Broker, Options, wait_until};
use crate::quotas::limits::{await_metric, logins, with_logins};

const NOT_LEADER_OR_FOLLOWER: i16 = 6;
/// NOT_ENOUGH_REPLICAS, without an offset.
const RETRY: (i16, i64) = (19, -1);
const PARTITION_LIMIT: &str = "ringlog.partition.producers.max";
const BUDGET: &str = "ringlog.producers.max.bytes";
const PRODUCER_BYTES: usize = 256;
const USED: &str = r#"ringlog_memory_bytes{use="producers"}"#;

fn batch_at(time_ms: i64, producer: i64, sequence: i32) -> Bytes {
    let mut batch = BatchBuilder::new().producer(ProducerId(producer), ProducerEpoch(0), sequence);
    batch.push(TimestampMs(time_ms), None, Some(b"x"), &[]);
    batch.build().unwrap().into()
}

/// A batch that is the same in each attempt.
fn batch(producer: i64, sequence: i32) -> Bytes {
    static TIME_MS: LazyLock<i64> = LazyLock::new(|| now_ms() - 60_000);
    batch_at(*TIME_MS, producer, sequence)
}

/// Sends a batch to `t` without a retry. Returns the error code.
fn attempt(connection: &mut Connection, batch: Bytes) -> i16 {
    let response = connection.call(7, &produce_request("t", 0, -1, batch));
    response.responses[0].partition_responses[0].error_code
}

/// Sends the first batches of new producers to a partition of `t`. Returns the number of stored ones.
fn flood(connection: &mut Connection, partition: i32, count: i64) -> usize {
    let answers = (100..100 + count).map(|id| connection.produce("t", partition, batch(id, 0)));
    let stored = answers.filter(|it| *it != RETRY);
    stored.inspect(|it| assert_eq!(it.0, 0)).count()
}

#[test]
fn no_batch_overtakes_one_that_came_before_the_topic() {
    let options = Options::default().set("auto.create.topics.enable", false);
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let mut client = broker.connect();
    let error = attempt(&mut client, batch(1, 0));
    assert_eq!(error, UNKNOWN_TOPIC_OR_PARTITION);
    client.create_topic("t", 1, &[]);
    let answers = [1, 0, 1].map(|sequence| client.produce("t", 0, batch(1, sequence)));
    assert_eq!(answers, [RETRY, (0, 0), (0, 1)]);
}

#[test]
fn no_batch_overtakes_one_that_came_before_the_election() {
    let (known, new, from_old_leader) = (1, 2, 3);
    let mut cluster = Cluster::with_controller(2);
    cluster.create("t", [1, 2], "1");
    assert_eq!(cluster.connect(1).produce("t", 0, batch(known, 0)), (0, 0));
    cluster.await_isr(2, "t", 2);
    let mut client = cluster.connect(2);
    for first in [batch(known, 1), batch(new, 0)] {
        assert_eq!(attempt(&mut client, first), NOT_LEADER_OR_FOLLOWER);
    }
    cluster.stop(1);
    let mut end = cluster.write(2, "t", 1) + 1;
    for (producer, first) in [(new, 0), (known, 1), (from_old_leader, 0)] {
        let answers = [1, 2, 0, 1].map(|it| client.produce("t", 0, batch(producer, first + it)));
        assert_eq!(answers, [RETRY, RETRY, (0, end), (0, end + 1)]);
        end += 2;
    }
}

#[test]
fn a_producer_of_old_records_expires_only_when_it_is_idle_and_then_continues() {
    let options = Options::default().set("producer.id.expiration.check.interval.ms", 100);
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let mut client = broker.connect();
    client.create_topic("t", 1, &[("retention.ms", "-1")]);
    let old = |sequence| batch_at(1000, 1, sequence);
    assert_eq!(client.produce("t", 0, old(0)), (0, 0));
    // Nothing shows that a check has passed.
    std::thread::sleep(std::time::Duration::from_millis(1500));
    assert_eq!(client.produce("t", 0, old(0)), (0, 0), "a duplicate");
    let is_known = || value(&broker.page(), USED) > Some(0.0);
    wait_until("the producer to count", LIMIT, is_known);
    client.configure(BROKER_RESOURCE, "", "producer.id.expiration.ms", Some("1"));
    wait_until("the producer to expire", LIMIT, || !is_known());
    let answers = [(); 2].map(|()| client.produce("t", 0, old(1)));
    assert_eq!(answers, [RETRY, (0, 1)]);
}

#[test]
fn a_stored_batch_is_acknowledged_although_it_has_become_invalid() {
    let broker = Broker::start_kind(Kind::Ringlog, Options::default());
    let mut client = broker.connect();
    client.create_topic("t", 1, &[]);
    assert_eq!(client.produce("t", 0, batch(1, 0)), (0, 0));
    client.configure(TOPIC_RESOURCE, "t", "max.message.bytes", Some("20"));
    assert_eq!(client.produce("t", 0, batch(1, 1)).0, MESSAGE_TOO_LARGE);
    assert_eq!(client.produce("t", 0, batch(1, 0)), (0, 0));
}

#[test]
fn a_flood_of_producers_in_a_partition_is_rejected_and_evicts_nobody() {
    let broker = with_logins(PARTITION_LIMIT, 21);
    let (mut ann, mut admin) = (log_in(&broker, "ann"), log_in(&broker, "admin"));
    ann.create_topic("t", 2, &[]);
    assert_eq!(admin.produce("t", 0, batch(1, 0)), (0, 0));
    assert_eq!(flood(&mut ann, 0, 30), 18);
    let refusals = r#"ringlog_limit_refusals_total{limit="producers"} 12"#;
    await_metric(&broker, refusals);
    broker.await_log(&["is reached", PARTITION_LIMIT, "User:ann"]);
    assert_eq!(admin.produce("t", 0, batch(1, 0)), (0, 0), "a duplicate");
    assert_eq!(admin.produce("t", 0, batch(2, 0)), (0, 19));
    assert_eq!(ann.produce("t", 0, batch(100, 0)), (0, 1), "a duplicate");
    assert_eq!(ann.produce("t", 0, batch(100, 1)), (0, 20));
    assert_eq!(flood(&mut ann, 1, 1), 1);
}

#[test]
fn a_flood_of_producers_on_a_broker_is_rejected_and_evicts_nobody_even_in_a_crash() {
    let options = logins().two_shards().set("ringlog.placement", "even");
    let mut broker = Broker::start_kind(Kind::Ringlog, options.set(BUDGET, 200 * PRODUCER_BYTES));
    let (mut ann, mut admin) = (log_in(&broker, "ann"), log_in(&broker, "admin"));
    ann.create_topic("t", 2, &[]);
    assert_eq!(admin.produce("t", 0, batch(1, 0)), (0, 0));
    // A check that runs during the flood counts some producers twice.
    wait_until("the flood to get its share", LIMIT, || {
        let stored = flood(&mut ann, 0, 200);
        assert!(stored <= 179, "{stored}");
        stored == 179
    });
    assert_eq!(flood(&mut ann, 1, 1), 0);
    broker.await_log(&["is reached", BUDGET, "User:ann"]);
    for producer in [2, 3] {
        let mut admin = log_in(&broker, "admin");
        assert_eq!(admin.produce("t", 0, batch(1, 0)), (0, 0), "a duplicate");
        wait_until("room for another user", LIMIT, || {
            admin.produce("t", 0, batch(producer, 0)).0 == 0
        });
        broker.kill_and_restart();
    }
}

#[test]
fn a_start_without_memory_for_all_producers_never_stores_a_retry() {
    let mut broker = Broker::start_kind(Kind::Ringlog, Options::default());
    broker.connect().create_topic("t", 1, &[]);
    assert_eq!(flood(&mut broker.connect(), 0, 200), 200);
    broker.configure(BUDGET, &(100 * PRODUCER_BYTES).to_string());
    broker.kill_and_restart();
    assert_eq!(broker.connect().produce("t", 0, batch(100, 0)), RETRY);
    // The snapshot of a shutdown lacks the evicted producers.
    broker.terminate("TERM");
    broker.restart();
    let mut client = broker.connect();
    assert_eq!(client.produce("t", 0, batch(100, 0)), RETRY);
    assert_eq!(client.produce("t", 0, batch(299, 0)), (0, 199));
    assert_eq!(client.produce("t", 0, batch_at(now_ms(), 101, 0)), (0, 200));
}

#[test]
fn a_follower_with_a_lower_limit_remembers_the_producers_of_its_leader() {
    let mut cluster = Cluster::with_controller(2);
    cluster.stop(2);
    cluster.configure(2, &format!("{PARTITION_LIMIT}=10"));
    cluster.start(&[2]);
    cluster.create("t", [1, 2], "1");
    assert_eq!(flood(&mut cluster.connect(1), 0, 20), 20);
    wait_until("the follower's check", LIMIT, || {
        let page = get(cluster.admin(2), "/metrics");
        value(&page, r#"ringlog_limit_used{limit="producers"}"#) > Some(10.0)
    });
    cluster.stop(1);
    cluster.write(2, "t", 1);
    assert_eq!(cluster.connect(2).produce("t", 0, batch(100, 0)), (0, 0));
}

/// Restores all disks of these nodes. Broker 1 then stores the first batches of earlier producers and of a new one.
fn assert_restores_repeat_no_producer_id(mut cluster: Cluster, nodes: &[i32]) {
    cluster.create("t", [1], "1");
    let new_id = |cluster: &Cluster| new_producer(&mut cluster.connect(1), None).producer_id.0;
    let mut ids = vec![new_id(&cluster)];
    assert_eq!(ids, [0]);
    for id in nodes {
        cluster.stop(*id);
        copy_dir(&cluster.path(*id, "data"), &cluster.path(*id, "copy"));
    }
    cluster.start(nodes);
    ids.push(new_id(&cluster));
    for id in nodes {
        cluster.stop(*id);
        cluster.swap(*id, "data", "copy");
    }
    cluster.start(nodes);
    ids.push(new_id(&cluster));
    for (offset, id) in (0..).zip(ids) {
        let answer = cluster.connect(1).produce("t", 0, batch(id, 0));
        assert_eq!(answer, (0, offset), "producer {id}");
    }
}

#[test]
fn a_restored_node_repeats_no_producer_id() {
    let (mut cluster, address) = (Cluster::empty(), free_address());
    let settings = format!("listeners=PLAINTEXT://{address}\nlog.dirs=data");
    cluster.add_as_written(1, address, &settings);
    cluster.start(&[1]);
    assert_restores_repeat_no_producer_id(cluster, &[1]);
}

#[test]
fn a_restored_cluster_repeats_no_producer_id() {
    assert_restores_repeat_no_producer_id(Cluster::with_controller(1), &[1, CONTROLLER]);
}
