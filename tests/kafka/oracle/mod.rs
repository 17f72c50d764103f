//! Sends the same requests to Ringlog and to Apache Kafka 4.4, and compares the answers field by field.
//! `differences.rs` lists all intended differences with their reasons.
//!
//! With `RINGLOG_TEST_BROKER=kafka`, the test compares two Kafka brokers, which checks the comparison itself.
//! `ORACLE_ONLY=fetch` runs only the scenarios with `fetch` in their names.

mod batches;
mod client;
mod differences;
mod normalise;
mod pair;
mod report;
mod scenarios;

use std::time::Instant;

use pair::{NEVER_MS, Pair};

use crate::common::broker::Kind;
use crate::common::{Broker, Options, announce, deps};

/// With this plugin, Kafka keeps the descriptions of topologies. Ringlog ignores the setting.
const DESCRIPTIONS: &str = "org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin";

#[test]
fn ringlog_answers_as_apache_kafka_does() {
    if deps::skips_without_kafka("oracle") {
        return;
    }
    let subject = Kind::under_test();
    let only = std::env::var("ORACLE_ONLY").unwrap_or_default();
    let options = without_timers(Options::quick_groups())
        .set("node.id", 1)
        .set("num.partitions", 3)
        .set(
            "group.streams.topology.description.plugin.class",
            DESCRIPTIONS,
        )
        .set("share.coordinator.state.topic.num.partitions", 2)
        .set("offsets.topic.num.partitions", 4)
        .set("offsets.topic.replication.factor", 1);
    let with_acls = options
        .clone()
        .set("unstable.api.versions.enable", true)
        .set("transaction.two.phase.commit.enable", true)
        .with_acls()
        .set("allow.everyone.if.no.acl.found", true);
    let open = compare(subject, options, scenarios::ALL, &only);
    let controlled = compare(subject, with_acls, scenarios::CONTROLLED, &only);
    let with_logins = scenarios::with_logins().with_acls();
    let logged_in = compare(subject, with_logins, scenarios::WITH_LOGINS, &only);
    let all = [open, controlled, logged_in].concat();
    report::judge(&all, subject, only.is_empty());
}

/// No member, lock or empty group expires, and no assignment waits. A timer fires at different steps of a scenario in the two brokers.
fn without_timers(mut options: Options) -> Options {
    for protocol in ["consumer", "share", "streams"] {
        options = options
            .set(&format!("group.{protocol}.session.timeout.ms"), NEVER_MS)
            .set(
                &format!("group.{protocol}.max.session.timeout.ms"),
                NEVER_MS,
            )
            .set(&format!("group.{protocol}.assignment.interval.ms"), 0);
    }
    options
        .set("offsets.retention.check.interval.ms", NEVER_MS)
        .set("group.consumer.max.assignment.interval.ms", NEVER_MS)
        .set("group.share.record.lock.duration.ms", NEVER_MS)
        .set("group.share.max.record.lock.duration.ms", NEVER_MS)
}

/// Runs scenarios on two new brokers.
fn compare(
    subject: Kind,
    options: Options,
    scenarios: &[scenarios::Scenario],
    only: &str,
) -> Vec<pair::Difference> {
    let meant = scenarios.iter().filter(|(name, _)| name.contains(only));
    let meant: Vec<_> = meant.collect();
    if meant.is_empty() {
        return Vec::new();
    }
    let mut pair = Pair::new(start_both(subject, options));
    for (name, run) in meant {
        let (before, started) = (pair.compared.0, Instant::now());
        pair.begin(name);
        run(&mut pair);
        let (answers, time) = (pair.compared.0 - before, started.elapsed());
        announce(&format!("oracle: {name}: {answers} answers in {time:.1?}"));
    }
    let (answers, fields) = pair.compared;
    announce(&format!(
        "oracle: {answers} answers, {fields} fields compared"
    ));
    pair.differences
}

/// Starts both at the same time, because Java is slow.
fn start_both(subject: Kind, options: Options) -> [Broker; 2] {
    // Otherwise Kafka's controller fences its own broker after a stall of some seconds.
    let for_oracle = options.clone().set("broker.session.timeout.ms", NEVER_MS);
    let oracle = std::thread::spawn(|| Broker::start_kind(Kind::Kafka, for_oracle));
    let subject = Broker::start_kind(subject, options);
    [subject, oracle.join().expect("Kafka starts")]
}
