//! Environments that were written for Bitnami's image.

use std::fs;

use super::{PLAIN_MODULE, SCRAM_MODULE, protocols, two_voters};
use crate::common::broker::free_address;
use crate::common::cluster::Cluster;

/// True if a user can list the topics of a broker.
fn authenticates(cluster: &Cluster, id: i32, mechanism: &str, user: &str, password: &str) -> bool {
    let module = if mechanism == "PLAIN" {
        PLAIN_MODULE
    } else {
        SCRAM_MODULE
    };
    let settings = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\n\
         sasl.jaas.config={module} username={user:?} password={password:?};"
    );
    fs::write(cluster.path(id, "client.properties"), settings).expect("writable");
    cluster
        .run(id, "topic --command-config client.properties")
        .0
        == 0
}

fn set_variables(cluster: &mut Cluster, id: i32, variables: &str) {
    for (name, value) in variables.lines().filter_map(|it| it.trim().split_once('=')) {
        cluster.set_variable(id, name, value);
    }
}

#[test]
fn a_separate_controller_creates_the_scram_users_of_the_brokers() {
    let [controller, client, internal] = [(); 3].map(|()| free_address());
    let mut cluster = Cluster::empty();
    for (id, role, address, listeners) in [
        (
            1,
            "controller",
            controller,
            format!("CONTROLLER://{controller}"),
        ),
        (
            2,
            "broker",
            client,
            format!("CLIENT://{client},INTERNAL://{internal}"),
        ),
    ] {
        let settings = format!(
            "node.id={id}\nlisteners={listeners}\nlog.dirs=data\n\
             listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT,INTERNAL:PLAINTEXT\n\
             inter.broker.listener.name=INTERNAL\ncontroller.listener.names=CONTROLLER\n\
             controller.quorum.bootstrap.servers={controller}\nsasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512\n\
             sasl.mechanism.controller.protocol=PLAIN"
        );
        cluster.add_as_written(id, address, &settings);
        let variables = format!(
            "KAFKA_CFG_PROCESS_ROLES={role}
             KAFKA_KRAFT_BOOTSTRAP_SCRAM_USERS=true
             KAFKA_KRAFT_CLUSTER_ID=ShopClusterOfThree000w
             KAFKA_CLIENT_USERS=shop
             KAFKA_CLIENT_PASSWORDS=example
             KAFKA_CONTROLLER_USER=nodes
             KAFKA_CONTROLLER_PASSWORD=between"
        );
        set_variables(&mut cluster, id, &variables);
    }
    cluster.start(&[1, 2]);
    assert!(authenticates(
        &cluster,
        2,
        "SCRAM-SHA-256",
        "shop",
        "example"
    ));
    assert!(!authenticates(
        &cluster,
        2,
        "SCRAM-SHA-256",
        "nodes",
        "between"
    ));
}

#[test]
fn a_jaas_file_that_kafka_would_not_open_does_not_matter() {
    let [inside, login, controller] = [(); 3].map(|()| free_address());
    let mut cluster = Cluster::empty();
    cluster.add_as_written(1, login, "log.dirs=data");
    let file = cluster.path(1, "absent/kafka_jaas.conf");
    let variables = format!(
        "KAFKA_CFG_NODE_ID=1
         KAFKA_CFG_PROCESS_ROLES=controller,broker
         KAFKA_CFG_LISTENERS=INSIDE://{inside},LOGIN://{login},CONTROLLER://{controller}
         KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=INSIDE:PLAINTEXT,LOGIN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
         KAFKA_CFG_INTER_BROKER_LISTENER_NAME=INSIDE
         KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
         KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@{controller}
         KAFKA_CFG_SASL_ENABLED_MECHANISMS=PLAIN,SCRAM-SHA-512
         KAFKA_CLIENT_USERS=shop
         KAFKA_CLIENT_PASSWORDS=example
         KAFKA_OPTS=-Djava.security.auth.login.config={}",
        file.display()
    );
    set_variables(&mut cluster, 1, &variables);
    cluster.start(&[1]);
    cluster.await_log(1, "not from the JAAS file");
    for mechanism in ["PLAIN", "SCRAM-SHA-512"] {
        assert!(authenticates(&cluster, 1, mechanism, "shop", "example"));
    }
}

#[test]
fn controllers_that_use_scram_found_a_cluster_and_accept_a_new_disk() {
    let (mut cluster, _) = two_voters();
    let variables = "KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=SCRAM-SHA-512
                     KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-256
                     KAFKA_CONTROLLER_PASSWORD=between
                     KAFKA_INTER_BROKER_PASSWORD=copies";
    for id in [1, 2] {
        cluster.configure(id, &protocols("SASL_PLAINTEXT", "SASL_PLAINTEXT"));
        set_variables(&mut cluster, id, variables);
    }
    // The second node does not vote, so the first one keeps its majority.
    cluster.configure(2, "controller.quorum.auto.join.enable=false");
    cluster.start(&[1, 2]);
    cluster.create("t", [1, 2], "2");
    cluster.write(1, "t", 3);
    assert!(
        !cluster.log(1).contains("cannot connect"),
        "{}",
        cluster.log(1)
    );

    cluster.stop(2);
    cluster.swap(2, "data", "lost");
    cluster.start(&[2]);
    cluster.await_isr(1, "t", 2);
}
