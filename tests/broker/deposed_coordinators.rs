//! A coordinator that has missed an election does not answer from its old state.

use kafka_protocol::messages::EndTxnRequest;

use crate::common::cluster::{CONTROLLER, Cluster, LIMIT};
use crate::common::codes::NOT_COORDINATOR;
use crate::common::groups::{await_commit, commit_request, offsets_request};
use crate::common::transactions::new_producer;
use crate::common::wire::text;
use crate::common::{wait_for, wait_until};

const OFFSETS: &str = "__consumer_offsets";
const TRANSACTIONS: &str = "__transaction_state";

/// Broker 1 runs both coordinators, and has the offset 50. Broker 2 follows it.
fn start() -> Cluster {
    let cluster = Cluster::with_controller(2);
    for topic in ["t", OFFSETS, TRANSACTIONS] {
        cluster.create(topic, [1, 2], "1");
    }
    commit(&cluster, 1, 50);
    cluster
}

fn commit(cluster: &Cluster, broker: i32, offset: i64) {
    let request = commit_request("g", "t", offset, "");
    await_commit(&mut cluster.connect(broker), 7, &request);
}

fn stable_offset(cluster: &Cluster, broker: i32) -> Result<i64, i16> {
    let request = offsets_request("g", "t", vec![0]).with_require_stable(true);
    let answer = cluster.connect(broker).call(7, &request);
    match answer.error_code {
        0 => Ok(answer.topics[0].partitions[0].committed_offset),
        error => Err(error),
    }
}

#[test]
fn a_deposed_coordinator_serves_no_old_offset_and_fences_no_producer() {
    let mut cluster = start();
    new_producer(&mut cluster.connect(1), Some("p"));
    cluster.signal(1, "STOP");
    wait_until("the elections", LIMIT, || {
        [OFFSETS, TRANSACTIONS].map(|it| cluster.state(2, it).0) == [2, 2]
    });
    commit(&cluster, 2, 100);
    let producer = new_producer(&mut cluster.connect(2), Some("p"));
    // Nobody tells broker 1 of the elections.
    cluster.kill(&[CONTROLLER]);
    cluster.signal(1, "CONT");
    assert_eq!(stable_offset(&cluster, 1), Err(NOT_COORDINATOR));
    assert_eq!(stable_offset(&cluster, 2), Ok(100));
    let abort = EndTxnRequest::default()
        .with_transactional_id(text("p").into())
        .with_producer_id(producer.producer_id)
        .with_producer_epoch(producer.producer_epoch);
    let answer = cluster.connect(1).call(3, &abort);
    assert_eq!(answer.error_code, NOT_COORDINATOR);
}

#[test]
fn a_coordinator_without_followers_notices_a_successor() {
    let mut cluster = Cluster::with_controller(2);
    for topic in ["t", OFFSETS] {
        cluster.create(topic, [1, 2], "2");
    }
    commit(&cluster, 1, 50);
    cluster.stop(2);
    cluster.await_isr(1, OFFSETS, 1);
    let offset = wait_for("the offset", LIMIT, || stable_offset(&cluster, 1).ok());
    assert_eq!(offset, 50);
    cluster.signal(1, "STOP");
    cluster.start(&[2]);
    wait_until("the election", LIMIT, || cluster.state(2, OFFSETS).0 == 2);
    cluster.kill(&[CONTROLLER]);
    cluster.signal(1, "CONT");
    assert_eq!(stable_offset(&cluster, 1), Err(NOT_COORDINATOR));
}

#[test]
fn stable_offsets_are_served_without_a_controller_or_without_a_follower() {
    let mut cluster = start();
    cluster.kill(&[CONTROLLER]);
    assert_eq!(stable_offset(&cluster, 1), Ok(50));
    cluster.start(&[CONTROLLER]);
    cluster.kill(&[2]);
    let offset = wait_for("the offset", LIMIT, || stable_offset(&cluster, 1).ok());
    assert_eq!(offset, 50);
}
