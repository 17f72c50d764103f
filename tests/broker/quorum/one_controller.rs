//! A node with the settings of Kafka's only controller runs alone until another node calls it.

use std::fs;
use std::net::{SocketAddr, TcpStream};

use kafka_protocol::messages::{BrokerHeartbeatRequest, DescribeQuorumRequest};

use super::{await_stored_position, await_voters, cluster_id, health};
use crate::common::broker::free_address;
use crate::common::cluster::{Cluster, LIMIT};
use crate::common::codes::CLUSTER_AUTHORIZATION_FAILED;
use crate::common::sasl::authenticate;
use crate::common::wire::Connection;
use crate::common::{wait_for, wait_until};

/// Adds a node with both roles. Returns the address of its controller listener.
fn add_controller(cluster: &mut Cluster, id: i32) -> SocketAddr {
    let (address, controller) = (free_address(), free_address());
    let settings = format!(
        "node.id={id}\nprocess.roles=broker,controller\nlisteners=PLAINTEXT://{address},CONTROLLER://{controller}\n\
         controller.listener.names=CONTROLLER\nlog.dirs=data\n"
    );
    cluster.add_as_written(id, address, &settings);
    controller
}

#[test]
fn brokers_join_the_only_voter() {
    let mut cluster = Cluster::empty();
    let voters = format!(
        "controller.quorum.voters=1@{}",
        add_controller(&mut cluster, 1)
    );
    cluster.configure(1, &voters);
    let address = free_address();
    let broker =
        format!("process.roles=broker\nlisteners=PLAINTEXT://{address}\nlog.dirs=data\n{voters}\n");
    cluster.add(2, address, &broker);
    cluster.start(&[1]);
    cluster.create("before", [1], "1");
    cluster.write(1, "before", 5);

    cluster.start(&[2]);
    wait_until("both nodes to be ready", LIMIT, || {
        cluster.log(1).matches("ringlog ready").count() == 2
    });
    assert_eq!(health(&cluster, 1).0, 200, "the admin address stays");
    cluster.await_records(2, "before", 5);
    cluster.create("t", [2, 1], "1");
    cluster.write(2, "t", 20);
    await_stored_position(&cluster, 2);

    // The metadata log now shows the second broker, so the node needs no second start.
    cluster.stop(1);
    cluster.start(&[1]);
    assert!(
        cluster.log(1).contains(" controller="),
        "{}",
        cluster.log(1)
    );

    cluster.kill(&[1]);
    cluster.swap(1, "data", "volume");
    cluster.launch(1);
    cluster.await_log(1, "so no new cluster is created");
    cluster.kill(&[1]);
    cluster.swap(1, "data", "volume");
    cluster.start(&[1]);
    cluster.await_records(1, "t", 20);
}

/// Starts a node whose only bootstrap address does not lead to a cluster that it can join, and checks that it founds none.
fn launch_waiting(cluster: &mut Cluster, id: i32, why: &str) {
    cluster.launch(id);
    let is_ready = || cluster.log(id).contains("ringlog ready");
    wait_until("a start or a wait", LIMIT, || {
        is_ready() || cluster.log(id).contains(why)
    });
    assert!(!is_ready());
}

#[test]
fn a_controller_waits_for_the_node_at_its_only_bootstrap_address() {
    for replicas in [1, 2] {
        let mut cluster = Cluster::empty();
        let first = add_controller(&mut cluster, 1);
        add_controller(&mut cluster, 2);
        for id in [1, 2] {
            cluster.configure(id, &format!("controller.quorum.bootstrap.servers={first}"));
            cluster.configure(id, &format!("default.replication.factor={replicas}"));
        }
        launch_waiting(&mut cluster, 2, "this controller has no metadata yet");
        cluster.start(&[1]);
        cluster.await_log(2, "ringlog ready");
        assert_eq!(cluster_id(&cluster, 2), cluster_id(&cluster, 1));
        await_voters(&cluster, 2, &[1, 2]);
    }
}

#[test]
fn the_listener_stays_closed_on_request_or_if_it_would_bypass_authentication() {
    let sasl = "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT\n\
                sasl.enabled.mechanisms=SCRAM-SHA-256\nsasl.mechanism.inter.broker.protocol=SCRAM-SHA-256\n\
                listener.name.plaintext.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule \
                required username=\"node\" password=\"secret\";";
    for (settings, is_open) in [
        ("", true),
        ("ringlog.quorum.enable=false", false),
        (sasl, false),
    ] {
        let mut cluster = Cluster::empty();
        let controller = add_controller(&mut cluster, 1);
        cluster.configure(1, settings);
        cluster.start(&[1]);
        assert_eq!(
            TcpStream::connect(controller).is_ok(),
            is_open,
            "{settings}"
        );
        if settings == sasl {
            cluster.await_log(1, "would accept unauthenticated connections");
        }
    }
}

#[test]
fn a_node_from_a_copied_file_neither_joins_nor_founds_a_cluster() {
    let mut cluster = Cluster::empty();
    let first = add_controller(&mut cluster, 1);
    add_controller(&mut cluster, 2);
    cluster.configure(2, "node.id=1");
    for id in [1, 2] {
        cluster.configure(id, &format!("controller.quorum.bootstrap.servers={first}"));
    }
    cluster.start(&[1]);
    launch_waiting(&mut cluster, 2, "two controllers have node.id=1");
    cluster.kill(&[2]);
    cluster.configure(2, "ringlog.quorum.enable=false");
    cluster.start(&[2]);
    assert_ne!(cluster_id(&cluster, 2), cluster_id(&cluster, 1));

    cluster.stop(2);
    let settings = cluster.path(2, "server.properties");
    let unchosen = fs::read_to_string(&settings).expect("readable");
    let unchosen = unchosen.replace("ringlog.quorum.enable=false", "");
    fs::write(settings, unchosen).expect("writable");
    cluster.start(&[2]);
    cluster.await_log(2, "lead to different clusters");
    assert!(!cluster.log(1).contains("wants to join"));

    // The copy keeps asking that address, which is no veto. A controller listens long enough to hear it.
    cluster.kill(&[1]);
    cluster.swap(1, "data", "old");
    cluster.configure(1, "ringlog.quorum.enable=true");
    cluster.start(&[1]);
}

#[test]
fn only_the_denial_of_a_node_comes_with_the_advice_to_make_it_a_super_user() {
    let mut cluster = Cluster::empty();
    let controller = add_controller(&mut cluster, 1);
    let plain = "org.apache.kafka.common.security.plain.PlainLoginModule required";
    let users = format!("{plain} username=node password=hush user_node=hush user_tenant=hush;");
    let secured = format!(
        "ringlog.quorum.enable=true\nsuper.users=User:node\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
         listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT\nsasl.enabled.mechanisms=PLAIN\n\
         sasl.mechanism.controller.protocol=PLAIN\nsasl.mechanism.inter.broker.protocol=PLAIN\n\
         listener.name.controller.plain.sasl.jaas.config={users}\nlistener.name.plaintext.plain.sasl.jaas.config={users}"
    );
    cluster.configure(1, &secured);
    cluster.start(&[1]);
    let log_in = |address| {
        let mut connection = Connection::open(address);
        authenticate(&mut connection, "tenant", "hush");
        connection
    };
    // `ringlog cluster` sends this request, and the broker forwards it.
    let described = log_in(cluster.address(1)).call(0, &DescribeQuorumRequest::default());
    assert_eq!(described.error_code, CLUSTER_AUTHORIZATION_FAILED);

    let mut node = log_in(controller);
    let advice = |it: &&str| it.contains("add it to super.users");
    let first = wait_for("the advice", LIMIT, || {
        node.call(0, &BrokerHeartbeatRequest::default());
        cluster.log(1).lines().find(advice).map(str::to_owned)
    });
    assert!(first.contains("Heartbeat"), "{first}");
}
