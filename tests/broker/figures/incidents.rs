//! `ringlog status` and the lists during the incidents for which people run them.

use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::{AlterPartitionReassignmentsRequest, BrokerId, TopicName};
use serde_json::{Value, json};

use super::{columns, emptying_warnings, eventually, fields, has_words, reported_lags, run_json};
use crate::common::cluster::{CONTROLLER, Cluster, LIMIT};
use crate::common::groups::reset_share_group;
use crate::common::http::Http;
use crate::common::wire::{batch, produce_request, text};
use crate::common::{wait_for, wait_until};

/// The report of broker 1, which must have the fields of a healthy cluster's report and the exit code 1.
fn failing_status(cluster: &Cluster, healthy: &Value) -> Value {
    let (code, status) = run_json(cluster, 1, "status --timeout 3");
    let names = |it: &Value| Vec::from_iter(it.as_object().expect("an object").keys().cloned());
    assert_eq!((code, names(&status)), (1, names(healthy)), "{status}");
    status
}

#[test]
fn status_gives_its_full_report_in_every_incident() {
    let mut cluster = Cluster::with_controller(2);
    eventually(json!(2), || {
        run_json(&cluster, 1, "status").1["brokers"].clone()
    });
    cluster.create("orders", [1, 2], "2");
    cluster.create("away", [2], "1");
    cluster.write(1, "orders", 3);
    // With one replica each, half of the coordinators stop with broker 2.
    let offsets = "topic create __consumer_offsets -p 2 -r 1 cleanup.policy=compact";
    // The hashes of these names differ by one, so each broker coordinates one of the groups.
    let reset =
        |name| format!("group reset {name} --topic orders --to earliest --yes --timeout 60");
    for line in [offsets.to_owned(), reset("a"), reset("b")] {
        let (code, said) = cluster.run(1, &line);
        assert_eq!(code, 0, "{said}");
    }
    let reader = wait_for("a group on broker 1", LIMIT, || {
        let is_reported = |it: &&str| !reported_lags(&[cluster.admin(1)], it, "orders").is_empty();
        ["a", "b"].into_iter().find(is_reported)
    });
    let healthy = run_json(&cluster, 1, "status").1;
    assert_eq!(fields(&healthy, "groups offline_partitions"), json!([2, 0]));

    // Without a controller, a frozen broker stays the leader of its partitions.
    cluster.signal(CONTROLLER, "STOP");
    cluster.signal(2, "STOP");
    let other = if reader == "a" { "b" } else { "a" };
    let status = std::thread::scope(|scope| {
        scope.spawn(|| {
            eventually(true, || {
                let said = cluster.run(1, &format!("group {other} --timeout 1")).1;
                said.contains("its coordinator, node 2, does not respond")
            });
        });
        failing_status(&cluster, &healthy)
    });
    let names = "brokers_down unreachable_partitions partitions_that_refuse_writes active_controller groups size_without_replicas";
    assert_eq!(fields(&status, names), json!([[2], 2, 1, null, null, null]));
    cluster.kill(&[2]);
    cluster.signal(CONTROLLER, "CONT");

    lose_the_high_watermark(&mut cluster);
    let names = "brokers offline_partitions partitions_that_refuse_writes active_controller groups";
    eventually(json!([1, 2, 1, CONTROLLER, null]), || {
        fields(&failing_status(&cluster, &healthy), names)
    });
    let (code, topics) = run_json(&cluster, 1, "topic");
    let unknown = json!([["away", null], ["orders", null]]);
    assert_eq!((code, columns(&topics, "topic records")), (0, unknown));
    for (line, words) in [
        ("topic away", "unknown unknown unknown"),
        ("topic delete away", "away 1 unknown"),
    ] {
        let said = cluster.run(1, line).1;
        assert!(has_words(&said, words), "{said}");
    }
    eventually(vec![(None, 1.0)], || {
        reported_lags(&[cluster.admin(1)], reader, "orders")
    });
    let (code, said) = cluster.run(1, "group");
    assert!(
        code == 0 && said.contains("their groups are missing"),
        "{said}"
    );
    check_plans_without_coordinators(&cluster);
    check_group_without_coordinator(&cluster, other);

    cluster.kill(&[CONTROLLER]);
    let (code, said) = cluster.run(1, "status --timeout 3");
    for words in [
        "no active controller answers",
        "active controller unknown",
        "offline partitions 2",
    ] {
        assert!(code == 1 && has_words(&said, words), "{said}");
    }

    cluster.kill(&[1]);
    assert_eq!(failing_status(&cluster, &healthy)["brokers"], json!(null));
}

/// A group whose coordinator is offline may read any topic.
fn check_plans_without_coordinators(cluster: &Cluster) {
    cluster.create("near", [1], "1");
    cluster.write(1, "near", 1);
    let plan = run_json(cluster, 1, "topic delete near").1;
    let names = "deleted_records read_by_groups";
    assert_eq!(columns(&plan, names), json!([[1, null]]));
    let expected = json!(["Some groups could not be checked for unread records."]);
    assert_eq!(emptying_warnings(cluster.admin(1), "near"), expected);
}

/// The group exists, but its coordinator is on the fenced one of two brokers.
fn check_group_without_coordinator(cluster: &Cluster, name: &str) {
    for line in [
        format!("group {name} --timeout 1"),
        format!("group reset {name} --topic near --to latest --timeout 1"),
    ] {
        eventually((1, true), || {
            let (code, said) = cluster.run(1, &line);
            (code, said.contains("COORDINATOR_NOT_AVAILABLE"))
        });
    }
}

/// Restarts the only replica of `orders` with records beyond its high watermark. It then answers OFFSET_NOT_AVAILABLE until the other
/// replica returns.
fn lose_the_high_watermark(cluster: &mut Cluster) {
    eventually((1, 1), || cluster.state(1, "orders"));
    let request = produce_request("orders", 0, 1, batch(&[b"uncommitted"]));
    wait_until("a write", LIMIT, || {
        let answer = cluster.connect(1).call(7, &request);
        answer.responses[0].partition_responses[0].error_code == 0
    });
    cluster.stop(1);
    cluster.start(&[1]);
    cluster.await_leader(1, "orders");
}

#[test]
fn a_group_whose_offsets_cannot_be_read_is_not_omitted_silently() {
    let mut cluster = Cluster::with_controller(2);
    await_brokers(&cluster, 2);
    cluster.create("orders", [1], "1");
    cluster.create("__consumer_offsets", [1], "1");
    cluster.create("__share_group_state", [2], "1");
    cluster.write(1, "orders", 3);
    reset_share_group(&mut cluster.connect(1), "workers", "orders", 0);
    succeed(
        &cluster,
        "group reset shop --topic orders --to earliest --yes --timeout 60",
    );
    cluster.stop(2);
    await_brokers(&cluster, 1);

    // Broker 1 waits 10 s for the share coordinator, and then responds without a start offset.
    std::thread::scope(|scope| {
        for (line, words) in [
            ("topic --timeout 3", "offsets of 1 group could not be read"),
            // The wait does not affect the other groups of the same coordinator.
            ("topic --timeout 3", "shop (3)"),
            ("topic --timeout 60", "workers (unknown)"),
            ("group --timeout 60", "workers empty share unknown unknown"),
            ("group workers --timeout 60", "share coordinator is offline"),
            ("group workers --timeout 1", "share coordinator is offline"),
            ("backup saved --timeout 3", "share coordinator is offline"),
            (
                "group delete workers --timeout 60",
                "share coordinator is offline",
            ),
        ] {
            let cluster = &cluster;
            scope.spawn(move || eventually(true, || has_words(&cluster.run(1, line).1, words)));
        }
    });
    let console = Http::at(cluster.admin(1));
    eventually((200, true), || {
        let (status, topic) = console.call("GET /api/topic?name=orders", Value::Null);
        let is_marked = topic["has_all_groups"] == false || topic["group_count"] == 2;
        (status, is_marked)
    });
    eventually(200, || console.call("GET /api/groups", Value::Null).0);
}

fn await_brokers(cluster: &Cluster, count: i32) {
    eventually(json!(count), || {
        run_json(cluster, 1, "status").1["brokers"].clone()
    });
}

#[test]
fn plans_and_moves_show_the_figures_of_a_leaderless_partition_as_unknown() {
    let mut cluster = Cluster::with_controller(2);
    await_brokers(&cluster, 2);
    cluster.create("away", [2], "1");
    for topic in ["near", "__consumer_offsets", "__share_group_state"] {
        cluster.create(topic, [1], "1");
    }
    for topic in ["away", "near"] {
        reset_share_group(&mut cluster.connect(1), "workers", topic, 0);
    }
    cluster.stop(2);
    await_brokers(&cluster, 1);
    eventually((1, true), || {
        let (code, said) = cluster.run(1, "backup saved --timeout 1");
        (code, has_words(&said, "near 1 0 0 B 1"))
    });
    for (line, code, words) in [
        ("reset workers --to latest", 1, "away-0 has no leader"),
        ("reset workers --topic near --to latest", 2, "near 0 0 0"),
        ("delete workers --topic away", 2, "away 0 unknown"),
        ("delete workers --yes", 0, "workers empty at least 1"),
    ] {
        let (exit, said) = cluster.run(1, &format!("group {line} --timeout 60"));
        assert!(exit == code && has_words(&said, words), "{line}: {said}");
    }
    // The commands do not start a move that has no leader to copy from.
    let partition = ReassignablePartition::default().with_replicas(Some(vec![BrokerId(1)]));
    let topic = ReassignableTopic::default()
        .with_name(TopicName(text("away")))
        .with_partitions(vec![partition]);
    let request = AlterPartitionReassignmentsRequest::default().with_topics(vec![topic]);
    assert_eq!(cluster.connect(1).call(0, &request).error_code, 0);
    eventually(true, || {
        let said = cluster.run(1, "cluster moves").1;
        has_words(&said, "away 0 2 1 unknown unknown")
    });
}

/// Clients may do what no ACL denies. The controllers accept only super users. The topic `orders` is on broker 1.
fn cluster_with_acls() -> Cluster {
    let cluster = Cluster::combined(
        "log.dirs=data\noffsets.topic.replication.factor=1\nallow.everyone.if.no.acl.found=true\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
         listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT\n\
         sasl.mechanism.controller.protocol=PLAIN\nsasl.enabled.mechanisms=PLAIN\nsuper.users=User:node\n\
         listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule \
         required username=node password=hush user_node=hush;",
    );
    await_brokers(&cluster, 3);
    cluster.create("orders", [1], "1");
    cluster
}

#[track_caller]
fn succeed(cluster: &Cluster, line: &str) {
    let (code, said) = cluster.run(1, line);
    assert_eq!(code, 0, "{line}: {said}");
}

#[test]
fn a_hidden_topic_of_offline_coordinators_makes_the_group_count_unknown() {
    let mut cluster = cluster_with_acls();
    cluster.create("__consumer_offsets", [3], "1");
    let reset = "group reset a --topic orders --to earliest --yes --timeout 60";
    succeed(&cluster, reset);
    let deny = "acl add --user * --deny all --topic __consumer_offsets";
    succeed(&cluster, deny);
    eventually(true, || {
        let said = cluster.run(1, "topic __consumer_offsets").1;
        said.contains("TOPIC_AUTHORIZATION_FAILED")
    });
    eventually(json!(1), || {
        run_json(&cluster, 1, "status").1["groups"].clone()
    });
    cluster.stop(3);
    eventually(json!([2, null]), || {
        fields(&run_json(&cluster, 1, "status").1, "brokers groups")
    });
    let said = cluster.run(1, "group").1;
    assert!(said.contains("some groups may be missing"), "{said}");
    check_backup(&cluster, 1, "COORDINATOR_NOT_AVAILABLE");

    // Broker 2 has no coordinator, but only a user who may describe all groups can find that out.
    cluster.start(&[3]);
    await_brokers(&cluster, 3);
    cluster.stop(2);
    await_brokers(&cluster, 2);
    check_backup(&cluster, 0, "orders");
    let deny = "acl add --user * --deny all --group ringlog-* --timeout 60";
    succeed(&cluster, deny);
    check_backup(&cluster, 1, "needs Describe permission");
}

#[track_caller]
fn check_backup(cluster: &Cluster, expected_code: i32, part: &str) {
    eventually((expected_code, true), || {
        let (code, said) = cluster.run(1, "backup saved --timeout 1");
        (code, said.contains(part))
    });
}

#[test]
fn a_drain_that_fails_in_the_console_says_that_the_broker_stays_cordoned() {
    let cluster = cluster_with_acls();
    for rule in ["--allow all", "--deny alter-configs"] {
        succeed(&cluster, &format!("acl add --user * {rule} --topic orders"));
    }
    eventually(true, || {
        let said = cluster.run(1, "topic set orders segment.ms=86400000").1;
        said.contains("TOPIC_AUTHORIZATION_FAILED")
    });
    let console = Http::console(cluster.admin(1));
    let route = "POST /api/cluster/reassign";
    let change = json!({"goal": {"drain": 1}, "throttle": "1MB"});
    let plan = console.ok(route, json!({"change": change}));
    let confirmed = json!({"change": change, "confirm": plan["confirm"]});
    let (status, answer) = console.call(route, confirmed);
    let error = answer["error"].as_str().unwrap_or_default();
    assert!(
        status == 403 && error.contains("Broker 1 stays cordoned"),
        "{status} {answer}"
    );
}
