//! The audit topic and the rights of clients in a cluster.

use std::process::Command;

use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{IncrementalAlterConfigsRequest, MetadataRequest, TopicName};

use crate::cluster::{Cluster, LIMIT};
use crate::common::broker::ringlog_binary;
use crate::common::wire::{Heard, text};
use crate::common::{deps, quotas, topics, wait_for};

/// The topic has one partition, so two brokers must send their events to the third.
#[test]
fn every_broker_writes_the_audit_topic() {
    if deps::kafka_class_path().is_none() {
        return deps::skip(
            "every_broker_writes_the_audit_topic",
            "Java with Kafka's jars",
        );
    }
    let cluster = Cluster::with_settings(
        "ringlog.audit.topic=audit\nnum.partitions=1\nallow.everyone.if.no.acl.found=true\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n",
    );
    for broker in 1..=3 {
        topics::create(&mut cluster.connect(broker), &format!("by-{broker}"), 1);
    }
    wait_for("the events of all brokers", LIMIT, || {
        let events = events(&cluster);
        let has = |broker| {
            let parts = [format!("\"node\":{broker},"), format!("\"by-{broker}\"")];
            let mut lines = events.lines();
            lines.any(|line| parts.iter().all(|part| line.contains(part)))
        };
        (1..=3).all(has).then_some(())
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
    client.send_raw(&client.frame(4, &request));
    assert!(client.hear(LIMIT) == Heard::Closed);
    assert_eq!(topics::delete(&mut cluster.connect(1), "by-1"), 0);
}

fn first_uses_and_aborts_have_events(cluster: &Cluster) {
    let named = MetadataRequestTopic::default().with_name(Some(TopicName(text("named"))));
    let request = MetadataRequest::default().with_topics(Some(vec![named]));
    cluster.connect(1).call(8, &request);
    let brokers = ["broker-2-txn-marker-sender", "broker-3-txn"];
    let others = ["adminclient-1", "broker-2-repairs", "broker-9-txn"];
    for name in brokers.iter().chain(&others) {
        topics::abort(&mut cluster.connect(1).with_client_id(name), "by-2", 7);
    }
    let events = wait_for("the creation and the aborts", LIMIT, || {
        let created = r#""request":"Metadata","resource":"Topic","name":"named""#;
        let has_aborts = |events: &str| others.iter().all(|name| events.contains(name));
        Some(events(cluster)).filter(|it| it.contains(created) && has_aborts(it))
    });
    assert!(!brokers.iter().any(|it| events.contains(it)), "{events}");
    wait_for("the topic", LIMIT, || {
        (cluster.connect(1).metadata("named").topics[0].error_code == 0).then_some(())
    });
}

/// The controller counts the mutations, so it must learn the client's name.
fn the_quota_of_a_client_id_applies(cluster: &Cluster) {
    const THROTTLING_QUOTA_EXCEEDED: i16 = 89;
    let mut slow = cluster.connect(1).with_client_id("slow");
    let (entity, rate) = (&[("client-id", Some("slow"))], Some(0.00001));
    quotas::set(&mut slow, entity, "controller_mutation_rate", rate);
    let mut names = (0..).map(|n| format!("slow-{n}"));
    wait_for("a refusal", LIMIT, || {
        let request = topics::create_request(&names.next()?, 1);
        let error = slow.call(7, &request).topics[0].error_code;
        (error == THROTTLING_QUOTA_EXCEEDED).then_some(())
    });
    assert_eq!(topics::create(&mut cluster.connect(1), "fast", 1), 0);

    let named = MetadataRequestTopic::default().with_name(Some(TopicName(text("late"))));
    let request = MetadataRequest::default().with_topics(Some(vec![named]));
    slow.call(8, &request);
    let event = wait_for("the event of a first use", LIMIT, || {
        let events = events(cluster);
        let event = events.lines().find(|it| it.contains(r#""name":"late""#));
        event.map(str::to_owned)
    });
    assert!(event.contains("THROTTLING_QUOTA_EXCEEDED"), "{event}");
}

/// The broker refuses the second entry, and must not forward the first one alone.
fn a_repeated_resource_is_refused(cluster: &Cluster) {
    const INVALID_REQUEST: i16 = 42;
    let resources = ["86400000", "wrong"].map(|value| {
        let retention = AlterableConfig::default()
            .with_name(text("log.retention.ms"))
            .with_value(Some(text(value)));
        AlterConfigsResource::default()
            .with_resource_type(4)
            .with_configs(vec![retention])
    });
    let request = IncrementalAlterConfigsRequest::default().with_resources(resources.into());
    let responses = cluster.connect(1).call(1, &request).responses;
    let errors: Vec<i16> = responses.iter().map(|it| it.error_code).collect();
    assert_eq!(errors, [INVALID_REQUEST; 2]);
}

fn rights_are_checked_before_values(cluster: &Cluster) {
    const ALL: i8 = 2;
    const ALTER_CONFIGS: i8 = 11;
    const CLUSTER_AUTHORIZATION_FAILED: i16 = 31;
    let threads = AlterableConfig::default()
        .with_name(text("num.io.threads"))
        .with_value(Some(text("1000")));
    let broker = AlterConfigsResource::default()
        .with_resource_type(4)
        .with_resource_name(text("1"))
        .with_configs(vec![threads]);
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![broker]);
    let mut client = cluster.connect(1);
    assert_eq!(client.call(1, &request).responses[0].error_code, 42);
    client.add_cluster_rule("User:*", ALL, true);
    client.add_cluster_rule("User:*", ALTER_CONFIGS, false);
    wait_for("the refusal", LIMIT, || {
        let error = client.call(1, &request).responses[0].error_code;
        (error == CLUSTER_AUTHORIZATION_FAILED).then_some(())
    });
}
