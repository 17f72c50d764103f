//! Changes of settings, users and ACLs that would lock out nodes or administrators are rejected.

use std::fs;

use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafka_protocol::messages::{
    CreateAclsRequest, DeleteAclsRequest, EnvelopeRequest, IncrementalAlterConfigsRequest,
};

use super::revoked::{at_controller, cluster_with_own_users};
use super::{delete_password, log_in_with, set_password, with_scram};
use crate::common::broker::free_address;
use crate::common::cluster::{CONTROLLER, Cluster};
use crate::common::sasl::log_in;
use crate::common::wait_until;
use crate::common::wire::{acl, config_change, text};
use crate::security::{LIMIT, protected, start, users};

const POLICY_VIOLATION: i16 = 44;
const BROKER: i8 = 4;
const ADMIN: (&str, &str) = ("admin", "secret");

#[track_caller]
fn assert_rejected(cluster: &Cluster, line: &str, reason: &str) {
    let (code, said) = cluster.run(1, line);
    assert!(code != 0 && said.contains(reason), "{line}: {said}");
}

#[track_caller]
fn assert_done(cluster: &Cluster, line: &str) {
    let (code, said) = cluster.run(1, line);
    assert_eq!(code, 0, "{line}: {said}");
}

#[test]
fn a_change_at_run_time_takes_no_sasl_mechanism_away() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let broker = start(protected("SASL_SSL"));
    let run = |line: &str| users::run(home.path(), &broker.bootstrap(), ADMIN, line);
    for (setting, reason) in [
        (
            "sasl.enabled.mechanisms=SCRAM-SHA-256",
            "would lock out the users of PLAIN, SCRAM-SHA-512",
        ),
        (
            "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256",
            "could lock out",
        ),
        (
            "sasl.kerberos.principal.to.local.rules=RULE:[1:$1]",
            "could lock out",
        ),
    ] {
        let said = run(&format!("config set --node 1 {setting}"));
        assert!(said.contains(reason), "{said}");
    }
}

#[test]
fn a_restart_brings_back_the_mechanisms_that_a_stored_value_lacks() {
    let home = tempfile::tempdir().expect("a temporary directory");
    fs::write(home.path().join("password"), "hush").expect("writable");
    let mut broker = start(protected("SASL_SSL").set("sasl.enabled.mechanisms", "PLAIN"));
    for line in [
        "user add ann --password-file password --can-read orders",
        "topic create orders",
        "config set --node 1 sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256",
    ] {
        let said = users::run(home.path(), &broker.bootstrap(), ADMIN, line);
        assert!(!said.contains("ringlog: "), "{said}");
    }
    broker.configure("sasl.enabled.mechanisms", "SCRAM-SHA-512");
    broker.stop_and_restart();
    // Only the file has the mechanism of ann, and only the stored value has that of the administrator.
    for user in [("ann", "hush"), ADMIN] {
        let said = users::run(home.path(), &broker.bootstrap(), user, "topic list");
        assert!(said.contains("orders"), "{said}");
    }
    broker.await_log(&["the stored sasl.enabled.mechanisms does not replace"]);
}

/// Only the broker knows the SCRAM user `node`. Both nodes use the controller listener as `User:ANONYMOUS`.
fn cluster_with_scram_user() -> Cluster {
    let [controller, broker, internal] = [(); 3].map(|()| free_address());
    let both = format!(
        "controller.quorum.bootstrap.servers={controller}\nlog.dirs=data\nallow.everyone.if.no.acl.found=true\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
    );
    let of_controller =
        format!("{both}process.roles=controller\nlisteners=CONTROLLER://{controller}\n");
    let of_broker = format!(
        "{both}process.roles=broker\nlisteners=PLAINTEXT://{broker},INTERNAL://{internal}\ninter.broker.listener.name=INTERNAL\n\
         listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,INTERNAL:SASL_PLAINTEXT\n\
         sasl.enabled.mechanisms=SCRAM-SHA-256\nsasl.mechanism.inter.broker.protocol=SCRAM-SHA-256\n\
         listener.name.internal.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule \
         required username=node password=hush;\n"
    );
    let mut cluster = Cluster::empty();
    cluster.add(CONTROLLER, controller, &of_controller);
    cluster.add(1, broker, &of_broker);
    cluster.start(&[CONTROLLER, 1]);
    cluster
}

#[test]
fn the_user_of_the_brokers_keeps_its_password() {
    let cluster = cluster_with_scram_user();
    for password in ["hush", "other"] {
        fs::write(cluster.path(1, password), password).expect("writable");
    }
    // A password that the brokers do not have may change.
    assert_done(&cluster, "user add node --password-file other");
    assert_done(&cluster, "user add node --password-file hush");
    assert_done(&cluster, "user add last --password-file hush");
    wait_until("the users", LIMIT, || {
        cluster.run(1, "user list").1.contains("last")
    });
    for line in [
        "user remove node --yes",
        "user add node --password-file other",
    ] {
        assert_rejected(
            &cluster,
            line,
            "authenticates to the other nodes as User:node",
        );
    }
    assert_done(&cluster, "user add node --password-file hush");
    assert_done(&cluster, "user remove last --yes");
}

#[test]
fn the_nodes_keep_their_permission_to_replicate() {
    const DESCRIBE: i8 = 8;
    let cluster = cluster_with_scram_user();
    // The first ACL of the cluster closes it to everyone else.
    let first = acl(4, "kafka-cluster", "User:ann")
        .with_operation(DESCRIBE)
        .with_permission_type(3);
    let request = CreateAclsRequest::default().with_creations(vec![first]);
    let response = cluster.connect(CONTROLLER).call(2, &request);
    assert_eq!(response.results[0].error_code, POLICY_VIOLATION);
    assert_rejected(
        &cluster,
        "acl add --user ANONYMOUS --allow all --cluster",
        "User:node, which would lose",
    );

    assert_done(&cluster, "acl add --user * --allow all --cluster");
    assert_done(&cluster, "acl add --user ann --allow describe --cluster");
    wait_until("the ACLs", LIMIT, || {
        cluster.run(1, "acl list").1.contains("User:ann")
    });
    for line in [
        "acl remove --user * --allow all --cluster --yes",
        "acl add --user node --deny all --cluster",
    ] {
        assert_rejected(&cluster, line, "would lose ClusterAction");
    }
}

#[test]
fn the_permission_of_the_nodes_can_be_limited_to_their_hosts() {
    let cluster = cluster_with_scram_user();
    for line in [
        "acl add --user * --allow all --cluster",
        "acl add --user ANONYMOUS --allow all --cluster",
        "acl add --user node --allow cluster-action --cluster --host 127.0.0.2",
        "acl remove --user * --allow all --cluster --yes",
        "acl add --user node --allow cluster-action --cluster --host 127.0.0.0/8",
        "acl remove --user node --cluster --host 127.0.0.2 --yes",
    ] {
        assert_done(&cluster, line);
    }
    let last = "acl remove --user node --cluster --yes";
    assert_rejected(&cluster, last, "would lose ClusterAction");
}

#[test]
fn an_acl_of_the_nodes_can_go_as_soon_as_another_replaces_it() {
    const ALL: i8 = 2;
    const CLUSTER_ACTION: i8 = 9;
    let cluster = cluster_with_scram_user();
    let mut client = cluster.connect(1);
    client.add_cluster_rule("User:*", ALL, true);
    client.add_cluster_rule("User:ANONYMOUS", ALL, true);
    let mut old = ("User:*", ALL);
    for operation in [CLUSTER_ACTION, ALL].repeat(3) {
        client.add_cluster_rule("User:node", operation, true);
        let filter = DeleteAclsFilter::default()
            .with_resource_type_filter(4)
            .with_resource_name_filter(None)
            .with_principal_filter(Some(text(old.0)))
            .with_host_filter(None)
            .with_operation(old.1)
            .with_permission_type(3);
        let response = client.call(2, &DeleteAclsRequest::default().with_filters(vec![filter]));
        let result = &response.filter_results[0];
        let codes = Vec::from_iter(result.matching_acls.iter().map(|it| it.error_code));
        assert_eq!((result.error_code, codes), (0, vec![0]), "{response:?}");
        old = ("User:node", operation);
    }
}

#[test]
fn no_limit_closes_a_broker_to_its_administrator() {
    let mut cluster = Cluster::with_controller(1);
    for settings in [
        "max.connections.per.ip.overrides=127.0.0.1:0",
        "max.connections.per.ip.overrides=localhost:0",
        "max.connections.per.ip=0 max.connections.per.ip.overrides=127.0.0.2:9",
    ] {
        assert_rejected(
            &cluster,
            &format!("config set {settings}"),
            "127.0.0.1, which could no longer connect",
        );
    }
    // The controller stores any value that a broker passes on, and Kafka's brokers check less.
    let mut controller = cluster.connect(CONTROLLER);
    for (name, value) in [
        ("max.connections", "0"),
        ("max.connections.per.ip.overrides", "127.0.0.2:9"),
        ("max.connections.per.ip", "0"),
    ] {
        let change = vec![config_change(BROKER, "1", name, Some(value))];
        assert_eq!(controller.alter_configs(&change), [POLICY_VIOLATION]);
        let request = IncrementalAlterConfigsRequest::default().with_resources(change);
        let envelope = EnvelopeRequest::default()
            .with_request_data(controller.frame(1, &request).split_off(4).into())
            .with_request_principal(Some(b"\0\0\x05User\x0aANONYMOUS\0\0".to_vec().into()))
            .with_client_host_address(vec![127, 0, 0, 1].into());
        assert_eq!(controller.call(0, &envelope).error_code, 0);
    }
    cluster.stop(1);
    cluster.configure(1, "max.connections.per.ip.overrides=127.0.0.1:9");
    cluster.start(&[1]);
    assert_done(
        &cluster,
        "config set --node 1 max.connections= max.connections.per.ip=",
    );
}

#[test]
fn no_limit_of_the_cluster_blocks_the_broker_that_checks_it() {
    const INVALID_REQUEST: i16 = 42;
    let (mut cluster, mut address) = (Cluster::with_controller(0), free_address());
    address.set_ip([127, 0, 0, 2].into());
    let settings = format!(
        "process.roles=broker\nlog.dirs=data\nlisteners=PLAINTEXT://{address}\ncontroller.quorum.bootstrap.servers={}",
        cluster.address(CONTROLLER)
    );
    cluster.add(1, address, &settings);
    cluster.start(&[1]);
    let change = config_change(
        BROKER,
        "",
        "max.connections.per.ip.overrides",
        Some("127.0.0.2:0"),
    );
    assert_eq!(
        cluster.connect(1).alter_configs(&[change]),
        [INVALID_REQUEST]
    );
}

#[test]
fn the_users_of_other_nodes_keep_their_passwords() {
    let cluster = cluster_with_own_users();
    let (mut first, mut controller) = (cluster.connect(1), at_controller(&cluster));
    assert_eq!(
        set_password(&mut first, "two", "other", 4096),
        POLICY_VIOLATION
    );
    assert_eq!(delete_password(&mut first, "two"), POLICY_VIOLATION);
    assert_eq!(delete_password(&mut controller, "inner"), POLICY_VIOLATION);
    assert_eq!(
        set_password(&mut cluster.connect(2), "two", "hush", 4096),
        0
    );
}

#[test]
fn a_controller_takes_no_permission_that_a_broker_may_need() {
    const CLUSTER_ACTION: i8 = 9;
    let cluster = cluster_with_scram_user();
    let mut controller = cluster.connect(CONTROLLER);
    controller.add_cluster_rule("User:*", 2, true);
    let denial = acl(4, "kafka-cluster", "User:node").with_operation(CLUSTER_ACTION);
    let request = CreateAclsRequest::default().with_creations(vec![denial.with_permission_type(2)]);
    assert_eq!(
        controller.call(2, &request).results[0].error_code,
        POLICY_VIOLATION
    );
}

#[test]
fn the_last_user_who_can_authenticate_stays() {
    let mut broker = start(with_scram());
    for user in ["ann", "bob"] {
        assert_eq!(
            set_password(&mut log_in(&broker, "admin"), user, "hush", 4096),
            0
        );
    }
    broker.configure("sasl.enabled.mechanisms", "SCRAM-SHA-256");
    broker.stop_and_restart();
    let mut ann = log_in_with(broker.address(), "ann", "hush").expect("a login");
    assert_eq!(delete_password(&mut ann, "bob"), 0);
    assert_eq!(delete_password(&mut ann, "ann"), POLICY_VIOLATION);
}
