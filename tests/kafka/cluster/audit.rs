//! The audit topic and the rights of clients in a cluster.

use std::process::Command;

use kafka_protocol::messages::TopicName;

use crate::cluster::{Cluster, LIMIT};
use crate::common::broker::ringlog_binary;
use crate::common::codes::{
    BROKER_RESOURCE, CLUSTER_AUTHORIZATION_FAILED, INVALID_REQUEST, THROTTLING_QUOTA_EXCEEDED,
};
use crate::common::transactions::{marker, write_marker};
use crate::common::wire::{Heard, config_change, metadata_request};
use crate::common::{quotas, topics, wait_for, wait_until};

/// The topic has one partition, so two brokers must send their events to the third.
#[test]
fn every_broker_writes_the_audit_topic() {
    let cluster = Cluster::with_settings(
        "ringlog.audit.topic=audit\nnum.partitions=1\nallow.everyone.if.no.acl.found=true\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n",
    );
    for broker in 1..=3 {
        topics::create(&mut cluster.connect(broker), &format!("by-{broker}"), 1);
    }
    wait_until("the events of all brokers", LIMIT, || {
        let events = events(&cluster);
        let has = |broker| {
            let parts = [format!("\"node\":{broker},"), format!("\"by-{broker}\"")];
            let mut lines = events.lines();
            lines.any(|line| parts.iter().all(|part| line.contains(part)))
        };
        (1..=3).all(has)
    });
    a_request_without_an_event_is_refused(&cluster);
    first_uses_and_aborts_have_events(&cluster);
    the_quota_of_a_client_id_applies(&cluster);
    a_repeated_resource_is_refused(&cluster);
    rights_are_checked_before_values(&cluster);
}

fn events(cluster: &Cluster) -> String {
    let mut consume = Command::new(ringlog_binary());
    consume.args(["consume", "audit", "--server", &cluster.bootstrap()]);
    String::from_utf8(consume.output().expect("it starts").stdout).expect("text")
}

/// The names exceed the broker's budget for decoding, but not that of the controller.
fn a_request_without_an_event_is_refused(cluster: &Cluster) {
    let mut request = topics::delete_request("by-1");
    request.topic_names.resize(530_000, TopicName::default());
    let mut client = cluster.connect(1);
    client.send(4, &request);
    assert!(client.hear(LIMIT) == Heard::Closed);
    assert_eq!(topics::delete(&mut cluster.connect(1), "by-1"), 0);
}

fn first_uses_and_aborts_have_events(cluster: &Cluster) {
    cluster.connect(1).call(8, &metadata_request("named"));
    let brokers = ["broker-2-txn-marker-sender", "broker-3-txn"];
    let others = ["adminclient-1", "broker-2-repairs", "broker-9-txn"];
    for name in brokers.iter().chain(&others) {
        let mut client = cluster.connect(1).with_client_id(name);
        write_marker(&mut client, marker("by-2", 7));
    }
    let events = wait_for("the creation and the aborts", LIMIT, || {
        let created = r#""request":"Metadata","resource":"Topic","name":"named""#;
        let has_aborts = |events: &str| others.iter().all(|name| events.contains(name));
        Some(events(cluster)).filter(|it| it.contains(created) && has_aborts(it))
    });
    assert!(!brokers.iter().any(|it| events.contains(it)), "{events}");
    wait_until("the topic", LIMIT, || {
        cluster.connect(1).metadata("named").topics[0].error_code == 0
    });
}

/// The controller counts the mutations, so it must learn the client's name.
fn the_quota_of_a_client_id_applies(cluster: &Cluster) {
    let mut slow = cluster.connect(1).with_client_id("slow");
    let (entity, rate) = (&[("client-id", Some("slow"))], Some(0.00001));
    quotas::set(&mut slow, entity, "controller_mutation_rate", rate);
    let mut names = (0..).map(|n| format!("slow-{n}"));
    wait_until("a refusal", LIMIT, || {
        let request = topics::create_request(&names.next().expect("a name"), 1);
        let error = slow.call(7, &request).topics[0].error_code;
        error == THROTTLING_QUOTA_EXCEEDED
    });
    assert_eq!(topics::create(&mut cluster.connect(1), "fast", 1), 0);

    slow.call(8, &metadata_request("late"));
    let event = wait_for("the event of a first use", LIMIT, || {
        let events = events(cluster);
        let event = events.lines().find(|it| it.contains(r#""name":"late""#));
        event.map(str::to_owned)
    });
    assert!(event.contains("THROTTLING_QUOTA_EXCEEDED"), "{event}");
}

/// The broker refuses the second entry, and must not forward the first one alone.
fn a_repeated_resource_is_refused(cluster: &Cluster) {
    let change = |value| config_change(BROKER_RESOURCE, "", "log.retention.ms", Some(value));
    let errors = cluster
        .connect(1)
        .alter_configs(&["86400000", "wrong"].map(change));
    assert_eq!(errors, [INVALID_REQUEST; 2]);
}

fn rights_are_checked_before_values(cluster: &Cluster) {
    const ALL: i8 = 2;
    const ALTER_CONFIGS: i8 = 11;
    let threads = config_change(BROKER_RESOURCE, "1", "num.io.threads", Some("1000"));
    let changes = [threads];
    let mut client = cluster.connect(1);
    assert_eq!(client.alter_configs(&changes), [INVALID_REQUEST]);
    client.add_cluster_rule("User:*", ALL, true);
    client.add_cluster_rule("User:*", ALTER_CONFIGS, false);
    wait_until("the refusal", LIMIT, || {
        client.alter_configs(&changes) == [CLUSTER_AUTHORIZATION_FAILED]
    });
}
