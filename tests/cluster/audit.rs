//! The audit topic in a cluster.

use std::process::Command;

use crate::common::broker::ringlog_binary;
use crate::common::{deps, topics, wait_for};
use crate::{Cluster, LIMIT};

/// The topic has one partition, so two brokers must send their events to the third.
#[test]
fn every_broker_writes_the_audit_topic() {
    if deps::kafka_class_path().is_none() {
        return deps::skip(
            "every_broker_writes_the_audit_topic",
            "Java with Kafka's jars",
        );
    }
    let cluster = Cluster::with_settings("ringlog.audit.topic=audit\nnum.partitions=1\n");
    for broker in 1..=3 {
        topics::create(&mut cluster.connect(broker), &format!("by-{broker}"), 1);
    }
    wait_for("the events of all brokers", LIMIT, || {
        let mut consume = Command::new(ringlog_binary());
        consume.args(["consume", "audit", "--server", &cluster.bootstrap()]);
        let events = String::from_utf8(consume.output().expect("it starts").stdout).ok()?;
        let has = |broker| {
            let parts = [format!("\"node\":{broker},"), format!("\"by-{broker}\"")];
            let mut lines = events.lines();
            lines.any(|line| parts.iter().all(|part| line.contains(part)))
        };
        (1..=3).all(has).then_some(())
    });
}
