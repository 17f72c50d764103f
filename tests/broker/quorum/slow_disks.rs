//! The controllers elect a leader although their disks are slow.

use std::fs;
use std::time::{Duration, Instant};

use super::{await_active, bootstrap_servers, others, start_voters};
use crate::common::broker::free_address;
use crate::common::cluster::{Cluster, LIMIT};
use crate::common::wire::fetch_request;
use crate::common::{deps, wait_until};

/// Three nodes that are only controllers.
fn controllers(settings: &str) -> Cluster {
    let addresses = [(); 3].map(|()| free_address());
    let quorum = bootstrap_servers(&addresses);
    let mut cluster = Cluster::empty();
    for (id, address) in (1..).zip(addresses) {
        let own =
            format!("process.roles=controller\nlisteners=CONTROLLER://{address}\nlog.dirs=data");
        cluster.add(id, address, &format!("{own}\n{quorum}\n{settings}\n"));
    }
    cluster
}

#[test]
fn controllers_whose_syncs_take_700_ms_elect_a_leader() {
    let mut cluster = controllers("");
    let library = deps::preload_library("tests/broker/quorum/slow_syncs.c", &cluster.path(1, ""));
    for id in 1..=3 {
        cluster.set_variable(id, "LD_PRELOAD", &library);
    }
    start_voters(&mut cluster, &[1, 2, 3]);
    let first = await_active(&cluster, &[1, 2, 3]);
    for id in 1..=3 {
        fs::write(cluster.path(id, "slow"), "").expect("writable");
    }
    cluster.kill(&[first]);
    await_active(&cluster, &others(first));
    // New processes have not measured their disks yet.
    cluster.kill(&others(first));
    cluster.start(&[1, 2, 3]);
    await_active(&cluster, &[1, 2, 3]);
}

#[test]
fn a_silent_leader_keeps_its_role_for_the_fetch_timeout() {
    let mut cluster = controllers("controller.quorum.fetch.timeout.ms=4000");
    start_voters(&mut cluster, &[1, 2, 3]);
    let first = await_active(&cluster, &[1, 2, 3]);
    let frozen = Instant::now();
    cluster.signal(first, "STOP");
    await_active(&cluster, &others(first));
    // A slow machine only makes this longer. Without the setting, it takes about a second.
    assert!(frozen.elapsed() > Duration::from_secs(3));
}

#[test]
fn a_leader_without_a_majority_does_not_contradict_a_broker_that_is_ahead() {
    let mut cluster = controllers("controller.quorum.fetch.timeout.ms=600000");
    start_voters(&mut cluster, &[1, 2, 3]);
    let leader = await_active(&cluster, &[1, 2, 3]);
    let mut request = fetch_request("__cluster_metadata", 0, 0, 1);
    request.topics[0].partitions[0].current_leader_epoch = 1_000;
    let mut connection = cluster.connect(leader);
    let mut await_claim = |expected| {
        wait_until(&format!("the leader {expected}"), LIMIT, || {
            let response = connection.call(12, &request);
            response.responses[0].partitions[0]
                .current_leader
                .leader_id
                .0
                == expected
        });
    };
    await_claim(leader);
    cluster.kill(&others(leader));
    await_claim(-1);
}
