//! The first answer of SCRAM does not tell a stranger which users exist.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use super::revoked::{at_controller, cluster_with_own_users};
use super::{delete_password, log_in_with, set_password, with_scram};
use crate::common::broker::Kind;
use crate::common::cluster::CONTROLLER;
use crate::common::sasl::{Scram, log_in};
use crate::common::wire::Connection;
use crate::common::{Broker, deps, wait_until};
use crate::security::{LIMIT, start};

fn challenge(address: SocketAddr, user: &str) -> (Vec<u8>, u32) {
    let begun = Scram::begin(&mut Connection::open(address), user, false).expect("a challenge");
    (begun.salt, begun.iterations.get())
}

#[test]
fn a_decoy_outlasts_other_users_and_restarts() {
    let mut broker = start(with_scram());
    let mut admin = log_in(&broker, "admin");
    assert_eq!(set_password(&mut admin, "bob", "old", 4096), 0);
    let first = challenge(broker.address(), "nobody");
    for user in ["bob", "ann"] {
        assert_eq!(set_password(&mut admin, user, "new", 4096), 0);
    }
    assert_eq!(delete_password(&mut admin, "bob"), 0);
    assert_eq!(challenge(broker.address(), "nobody"), first);
    broker.kill_and_restart();
    assert_eq!(challenge(broker.address(), "nobody"), first);
}

#[test]
fn decoys_have_the_iterations_of_all_users() {
    let broker = start(with_scram());
    let mut admin = log_in(&broker, "admin");
    for (user, iterations) in [("ann", 4096), ("bob", 5000), ("bob", 8192)] {
        assert_eq!(set_password(&mut admin, user, "hush", iterations), 0);
    }
    let seen = (0..64).map(|it| challenge(broker.address(), &it.to_string()).1);
    assert_eq!(BTreeSet::from_iter(seen), BTreeSet::from([4096, 8192]));
}

#[test]
fn a_new_cluster_has_its_key_before_any_change() {
    let cluster = cluster_with_own_users();
    let address = cluster.address(CONTROLLER);
    let first = challenge(address, "nobody");
    assert_eq!(
        set_password(&mut at_controller(&cluster), "ann", "hush", 4096),
        0
    );
    wait_until("the user", LIMIT, || {
        log_in_with(address, "ann", "hush").is_ok()
    });
    assert_eq!(challenge(address, "nobody"), first);
}

#[test]
fn kafka_reads_a_log_with_the_key() {
    if deps::skips_without_kafka("security::users::decoys") {
        return;
    }
    let options = with_scram().set("sasl.mechanism.inter.broker.protocol", "PLAIN").set(
        "listener.name.plaintext.plain.sasl.jaas.config",
        "org.apache.kafka.common.security.plain.PlainLoginModule required username=admin password=secret user_admin=secret;",
    );
    let options = options.set(
        "listener.name.plaintext.scram-sha-256.sasl.jaas.config",
        "org.apache.kafka.common.security.scram.ScramLoginModule required;",
    );
    let mut broker = Broker::start_kind(Kind::Ringlog, options);
    assert_eq!(
        set_password(&mut log_in(&broker, "admin"), "ann", "hush", 4096),
        0
    );
    assert!(broker.terminate("TERM").success());
    broker.restart_as(Kind::Kafka);
    assert!(log_in_with(broker.address(), "ann", "hush").is_ok());
}
