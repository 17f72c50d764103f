//! Long commands, while the cluster changes under them.

use std::io::Read;
use std::process::Command;

use kafka_protocol::messages::CreateAclsRequest;
use serde_json::json;

use super::{CALM, Cluster, LIMIT, skips_without_kcat};
use crate::common::broker::ringlog_binary;
use crate::common::client::Program;
use crate::common::codes::TOPIC_RESOURCE;
use crate::common::wait_until;
use crate::common::wire::acl;

impl Cluster {
    fn create_on(&self, topic: &str, brokers: &str, lines: &str) {
        self.run(&format!("topic create {topic} -p 1 -r 1 min-isr=1"));
        self.run(&format!("cluster move {topic} -p 0 --to {brokers} --yes"));
        assert_eq!(self.try_run(&format!("produce {topic}"), lines).0, 0);
    }
}

/// A throttle of 1 kB/s holds up the copy of these for hours.
fn large_lines() -> String {
    format!("{}\n", "x".repeat(500_000)).repeat(16)
}

#[test]
fn a_drain_spares_a_new_topic_with_the_name_of_a_planned_one() {
    if skips_without_kcat("a_drain_spares_a_new_topic_with_the_name_of_a_planned_one") {
        return;
    }
    let cluster = Cluster::combined(CALM);
    cluster.script(&["up", "3"]);
    cluster.create_on("a", "2", &large_lines());
    for name in ["b", "c", "d"] {
        cluster.create_on(name, "2", "one\n");
    }
    let mut drain = cluster.command("cluster drain 2 --parallel 1 --throttle 1KB --yes");
    let mut drain = Program::start(&mut drain, "");
    wait_until("the first move", LIMIT, || {
        cluster.column("cluster moves", "topic") == json!(["a"])
    });
    assert_eq!(cluster.troubles(), [""; 0]);
    let screen = cluster.run(&format!("top --interval 1 --admin {}", cluster.admin(2)));
    assert!(!screen.contains("under-replicated"), "{screen}");
    for line in [
        "topic delete b --yes",
        "topic delete c --yes",
        "topic create b -p 1 -r 2",
    ] {
        cluster.run(line);
    }
    for node in 1..=3 {
        cluster.run(&format!("config set --node {node} leader.replication.throttled.rate= follower.replication.throttled.rate="));
    }
    let mut notes = String::new();
    let read = drain
        .0
        .stderr
        .take()
        .expect("a pipe")
        .read_to_string(&mut notes);
    assert!(
        read.is_ok() && drain.0.wait().expect("an end").success(),
        "{notes}"
    );
    assert_eq!(notes.matches("is skipped").count(), 2, "{notes}");
    let replicas = |topic| {
        cluster
            .column(&format!("topic {topic}"), "replicas")
            .to_string()
    };
    assert!(replicas("b").contains(','), "{}", replicas("b"));
    // This may be another broker than the one that the drain has asked.
    wait_until("the move of d", LIMIT, || !replicas("d").contains('2'));
}

#[test]
fn lost_partitions_are_named_by_moves_groups_and_backups() {
    if skips_without_kcat("lost_partitions_are_named_by_moves_groups_and_backups") {
        return;
    }
    let cluster = Cluster::combined("");
    cluster.script(&["up", "3"]);
    cluster.create_on("alone", "3", &large_lines());
    cluster.create_on("forked", "3,2", "shared\n");
    cluster.create_on("well", "1", "one\n");
    cluster.run("group reset shop --topic alone --to earliest --yes");
    cluster.run("cluster wait");
    let directory = cluster.home.path().join("backup");
    let directory = directory.display();
    cluster.run("topic set alone follower.replication.throttled.replicas=*");
    cluster.run("config set --node 1 follower.replication.throttled.rate=1000");
    cluster.run("cluster move alone -p 0 --to 1 --no-wait --yes");

    cluster.script(&["stop", "2"]);
    assert_eq!(cluster.try_run("produce forked", "lost\n").0, 0);
    cluster.run(&format!("backup {directory} forked"));
    let table = cluster.home.path().join("table");
    let copy_anew = format!("backup {} forked", table.display());
    cluster.run(&copy_anew);
    cluster.script(&["kill", "3"]);
    cluster.script(&["start", "2"]);
    wait_until("the fence", LIMIT, || {
        cluster.column("cluster moves", "waits_for") == json!([[3]])
    });
    assert_eq!(cluster.column("cluster moves", "copied"), json!([null]));
    wait_until("the note", LIMIT, || {
        cluster
            .try_run("group", "")
            .2
            .contains("leave out 1 partition")
    });
    wait_until("the election", LIMIT, || {
        cluster.try_run("cluster elect forked --unclean --yes", "");
        cluster.column("topic forked", "leader") == json!([2])
    });
    assert_eq!(cluster.try_run("produce forked", "new\nnewer\n").0, 0);
    let told = cluster.refusal(&format!("backup {directory}"));
    assert!(told.contains("forked-0 has lost records"), "{told}");
    cluster.run("topic set forked cleanup.policy=compact delete.retention.ms=0");
    assert!(
        cluster
            .refusal(&copy_anew)
            .contains("forked-0 has lost records")
    );

    // It waits six times as long for a partition that is offline.
    let line = format!(
        "backup {directory} alone well --timeout 2 -s {}",
        cluster.bootstrap()
    );
    wait_until("the other topic", LIMIT, || {
        let done = Command::new(ringlog_binary())
            .args(line.split(' '))
            .output();
        let done = done.expect("ringlog starts");
        assert!(!done.status.success());
        String::from_utf8_lossy(&done.stdout).contains("well")
    });
    let (code, _, notes) = cluster.try_run(&format!("backup {directory} --verify"), "");
    assert!(code == 1 && notes.contains("lacks alone"), "{notes}");
}

#[test]
fn a_follower_that_may_not_describe_its_topic_says_so() {
    const DESCRIBE: i8 = 8;
    const DENY: i8 = 2;
    if skips_without_kcat("a_follower_that_may_not_describe_its_topic_says_so") {
        return;
    }
    let mut cluster = Cluster::stopped(&format!(
        "{CALM}allow.everyone.if.no.acl.found=true\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
    ));
    (cluster.environment).push(("CONTROLLER_MAKE", "ringlog".to_owned()));
    cluster.script(&["up", "3"]);
    cluster.create_on("t", "1", "one\ntwo\n");
    cluster.run("topic trim t --by 1 --yes");
    let rule = acl(TOPIC_RESOURCE, "t", "User:*").with_operation(DESCRIBE);
    let rules = CreateAclsRequest::default().with_creations(vec![rule.with_permission_type(DENY)]);
    assert_eq!(cluster.connect(1).call(2, &rules).results[0].error_code, 0);
    cluster.reassign(&[1, 2]);
    wait_until("a warning", LIMIT, || {
        cluster.output(2).contains("to describe the topic")
    });
}
