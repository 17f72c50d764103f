//! What the pages of a node say while others die, and the alerts that fire on those pages.

use std::net::SocketAddr;
use std::process::Command;

use super::{Cluster, LIMIT, skips_without_kcat};
use crate::common::alerts::assert_firing;
use crate::common::broker::ringlog_binary;
use crate::common::metrics::{Page, answer, get, value};
use crate::common::{wait_for, wait_until};

impl Cluster {
    pub(super) fn admin(&self, broker: i32) -> SocketAddr {
        let log = self.output(broker);
        let (_, rest) = log.rsplit_once(" admin=").expect("a ready line");
        let address = rest
            .split_whitespace()
            .next()
            .and_then(|it| it.parse().ok());
        address.expect("an address")
    }

    /// The pages of these nodes, once the sum of each series has its value.
    fn pages_with<const N: usize>(&self, nodes: [i32; N], sums: &[(&str, f64)]) -> [String; N] {
        wait_for(&format!("{sums:?}"), LIMIT, || {
            let pages = nodes.map(|it| get(self.admin(it), "/metrics"));
            let sum = |series| {
                pages
                    .iter()
                    .map(|it| value(it, series))
                    .sum::<Option<f64>>()
            };
            let fits = sums.iter().all(|it| sum(it.0) == Some(it.1));
            fits.then_some(pages)
        })
    }
}

#[test]
fn health_and_alerts_follow_the_loss_of_a_node_and_of_the_quorum() {
    const ACTIVE: &str = "kafka_controller_kafkacontroller_activecontrollercount";
    const UNDER_REPLICATED: &str = "kafka_server_replicamanager_underreplicatedpartitions";
    if skips_without_kcat("health_and_alerts_follow_the_loss_of_a_node_and_of_the_quorum") {
        return;
    }
    let cluster = Cluster::combined("min.insync.replicas=2\nringlog.metrics.names=strimzi\n");
    cluster.script(&["up", "3"]);
    cluster.run("topic create t -p 3 -r 3");
    cluster.run("topic create strict -p 1 -r 3 min-isr=3");
    cluster.run("topic create single -p 3 -r 1 min-isr=1");
    cluster.run("cluster wait");
    let whole = [
        (ACTIVE, 1.0),
        (UNDER_REPLICATED, 0.0),
        ("ringlog_quorum_has_vote", 3.0),
        ("ringlog_quorum_silent_voters", 0.0),
        ("kafka_server_replicamanager_leadercount", 7.0),
    ];
    let [one, two, three] = &cluster.pages_with([1, 2, 3], &whole);
    assert_firing(&[[one, one], [two, two], [three, three]], &[]);
    assert_firing(&[[one, one], ["", ""]], &["RinglogNeverUp"]);
    wait_until("the contact", LIMIT, || {
        answer(cluster.admin(1), "/health/cluster").0 == 200
    });

    cluster.script(&["kill", "3"]);
    let short = [
        (ACTIVE, 1.0),
        (UNDER_REPLICATED, 4.0),
        ("ringlog_quorum_silent_voters", 1.0),
        ("ringlog_cluster_fenced_brokers", 2.0),
        ("ringlog_at_min_isr_partitions", 5.0),
    ];
    let after = cluster.pages_with([1, 2], &short);
    let alerts = [
        "RinglogDown",
        "RinglogControllerDown",
        "RinglogBrokerFenced",
        "RinglogPartitionsWithoutLeader",
        "RinglogTooFewReplicas",
        "RinglogUnderReplicated",
    ];
    assert_firing(&[[one, &after[0]], [two, &after[1]], [three, ""]], &alerts);
    let shrinks = [1, 2].map(|it| Page::read(cluster.admin(it)).total("ringlog_isr_shrinks_total"));
    assert!(shrinks[0] + shrinks[1] >= 4, "{shrinks:?}");
    let overview = get(cluster.admin(1), "/api/overview");
    assert!(overview.contains(r#""is_down":true"#), "{overview}");

    cluster.script(&["kill", "2"]);
    let admin = cluster.admin(1);
    let lost = wait_for("old metadata", LIMIT, || {
        Some(get(admin, "/metrics"))
            .filter(|it| value(it, "ringlog_metadata_age_seconds") > Some(10.0))
    });
    assert_eq!(value(&lost, ACTIVE), Some(0.0));
    // The other figures of this node depend on the partitions that it leads.
    let age = lost
        .lines()
        .find(|it| it.starts_with("ringlog_metadata_age_seconds"));
    assert_firing(
        &[[one, &format!("{one}{}", age.expect("a sample"))]],
        &["RinglogNoController"],
    );
    let (status, why) = answer(admin, "/health/cluster");
    assert!(
        status == 503 && why.contains("no active controller"),
        "{why}"
    );
    assert_eq!(answer(admin, "/health/ready").0, 200);
    assert!(get(admin, "/api/overview").contains("no active controller"));

    cluster.script(&["start", "2"]);
    // A broker that fetches the metadata does not stand for the voter with its id.
    cluster.add_setting(3, "process.roles=broker\nlisteners=PLAINTEXT://127.0.0.1:0");
    cluster.script(&["start", "3"]);
    cluster.pages_with(
        [1, 2],
        &[
            ("ringlog_cluster_fenced_brokers", 0.0),
            ("ringlog_quorum_silent_voters", 1.0),
        ],
    );
    wait_until("the contact", LIMIT, || {
        answer(admin, "/health/cluster").0 == 200
    });
}

#[test]
fn a_broker_that_is_fenced_is_not_ready() {
    if skips_without_kcat("a_broker_that_is_fenced_is_not_ready") {
        return;
    }
    let cluster = Cluster::combined("");
    cluster.script(&["up", "3"]);
    // Its session ends long before its next heartbeat.
    let settings = cluster.home.path().join("settings");
    std::fs::write(settings, "broker.heartbeat.interval.ms=15000\n").expect("writable");
    cluster.script(&["add"]);
    let admin = cluster.admin(4);
    wait_until("the fence", LIMIT, || {
        let mut probe = Command::new(ringlog_binary());
        let done = probe
            .args(["health", "--admin", &admin.to_string()])
            .output();
        let done = done.expect("ringlog starts");
        !done.status.success() && String::from_utf8_lossy(&done.stdout).contains("have fenced")
    });
    assert_eq!(answer(admin, "/health/live").0, 200);
    wait_until("the return", LIMIT, || {
        answer(admin, "/health/ready").0 == 200
    });
}
