//! Even a few connections use all cores, and every connection reaches every partition.

use kafka_protocol::messages::{ApiVersionsRequest, DescribeTransactionsRequest, TransactionalId};

use crate::common::groups::await_coordinator;
use crate::common::wire::{batch, text};
use crate::common::{Broker, Options, PATIENCE, announce, is_ringlog, wait_for};

const COUNTS: [usize; 4] = [2, 4, 6, 10];

#[test]
fn connections_made_one_after_the_other_are_spread_evenly() {
    if !is_ringlog() {
        return;
    }
    let broker = Broker::start(Options::default().two_shards());
    for count in COUNTS {
        let mut connections = Vec::new();
        for _ in 0..count {
            let mut connection = broker.connect();
            connection.call(3, &ApiVersionsRequest::default());
            connections.push(connection);
        }
        assert_even(&broker, count);
        drop(connections);
        settled(&broker, 0);
    }
}

/// The other shard owns half of the ids, which is more than the 32,767 wakers that glommio allows a task.
#[test]
fn one_request_can_wait_for_tens_of_thousands_of_calls_to_other_shards() {
    const IDS: usize = 80_000;
    let broker = Broker::start(Options::default().two_shards());
    let mut connection = broker.connect();
    await_coordinator(&mut connection, "any", 1);
    let ids = (0..IDS).map(|it| TransactionalId(text(&it.to_string())));
    let request = DescribeTransactionsRequest::default().with_transactional_ids(ids.collect());
    assert_eq!(connection.call(0, &request).transaction_states.len(), IDS);
}

/// A client opens all its connections at once, before it sends anything.
#[test]
fn connections_made_at_once_are_spread_evenly() {
    if !is_ringlog() {
        return;
    }
    let broker = Broker::start(Options::default().two_shards());
    for _ in 0..5 {
        for count in COUNTS {
            let mut connections: Vec<_> = (0..count).map(|_| broker.connect()).collect();
            assert_even(&broker, count);
            for connection in &mut connections {
                connection.call(3, &ApiVersionsRequest::default());
            }
            drop(connections);
            settled(&broker, 0);
        }
    }
}

#[test]
fn every_connection_reaches_every_partition() {
    const PARTITIONS: i32 = 12;
    const CONNECTIONS: i64 = 4;
    let broker = Broker::start(Options::default().two_shards());
    let mut connections: Vec<_> = (0..CONNECTIONS).map(|_| broker.connect()).collect();
    connections[0].create_topic("wide", PARTITIONS, &[]);
    for (at, connection) in (0..).zip(&mut connections) {
        for partition in 0..PARTITIONS {
            let value = format!("{at}/{partition}");
            let answer = connection.produce("wide", partition, batch(&[value.as_bytes()]));
            assert_eq!(answer, (0, at), "connection {at} to partition {partition}");
        }
    }
    for connection in &mut connections {
        for partition in 0..PARTITIONS {
            let (error, records) = connection.fetch("wide", partition, 0);
            assert_eq!((error, records.len()), (0, CONNECTIONS as usize));
            for (at, record) in records.iter().enumerate() {
                let expected = format!("{at}/{partition}");
                assert_eq!(record.value.as_deref(), Some(expected.as_bytes()));
            }
        }
    }
}

fn assert_even(broker: &Broker, count: usize) {
    let [first, second] = settled(broker, count as u64);
    announce(&format!("{count} connections: {first} and {second}"));
    assert!(
        first.abs_diff(second) <= 1,
        "{count} connections are spread as {first} and {second}"
    );
}

/// Waits for this number of connections, and returns the number on each shard.
fn settled(broker: &Broker, count: u64) -> [u64; 2] {
    wait_for("all connections to be counted", PATIENCE, || {
        let page = broker.metrics();
        let spread = [0, 1].map(|shard| page.of_shard(shard, "ringlog_connections"));
        (spread.iter().sum::<u64>() == count).then_some(spread)
    })
}
