//! The console of a node, while the others restart and die.

use std::thread;

use serde_json::{Value, json};

use super::{Cluster, LIMIT, skips_without_kcat};
use crate::common::groups::await_coordinator;
use crate::common::metrics::{answer, get};
use crate::common::{browser, client, wait_until};

const SETTINGS: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:ANONYMOUS\n";

/// The address behind each page, with a part of its answer.
const PAGES: [(&str, &str); 18] = [
    ("overview", "is_down"),
    ("cluster", "Ringlog"),
    ("cluster/totals", "written"),
    ("cluster/moves", "rows"),
    ("topics", r#""name":"t""#),
    ("topic?name=t", "in_sync"),
    ("records?topic=t", "records"),
    ("settings?topic=t", "retention.ms"),
    ("settings?node=1", "log.dirs"),
    ("groups", "total"),
    ("group?name=shop", "history"),
    ("transactions", "rows"),
    ("letters", "topics"),
    ("users", "shop"),
    ("acls", "invoices"),
    ("quotas", "produce"),
    ("clients", "total"),
    ("shards", "load"),
];

#[test]
fn every_page_outlasts_restarts_and_a_dead_node() {
    const TEST: &str = "every_page_outlasts_restarts_and_a_dead_node";
    if skips_without_kcat(TEST) {
        return;
    }
    let cluster = Cluster::combined(SETTINGS);
    cluster.script(&["up", "3"]);
    for line in [
        "topic create t -p 3 -r 3",
        "topic create elsewhere -p 1 -r 1 min-isr=1",
        "topic create moving -p 1 -r 1 min-isr=1",
        "cluster move elsewhere -p 0 --to 2 --yes",
        "cluster move moving -p 0 --to 1 --yes",
        "group reset shop --topic t --to earliest --yes",
        "user add shop --can-write t --can-read invoices*",
        "acl add --user intern --deny delete --topic * --host 10.0.0.7",
        "quota set --user shop produce=10MB --yes",
        "quota set --default-user --client batch requests=50 --yes",
    ] {
        cluster.run(line);
    }
    assert_eq!(cluster.try_run("produce moving", "kept\n").0, 0);
    await_coordinator(&mut cluster.connect(1), "any", 1);
    cluster.run("cluster wait");
    let admin = cluster.admin(1);
    thread::scope(|scope| {
        let restarts = scope.spawn(|| {
            for (how, node) in [("kill", "2"), ("stop", "3"), ("kill", "3")] {
                cluster.script(&[how, node]);
                cluster.script(&["start", node]);
                cluster.run("cluster wait");
            }
        });
        while !restarts.is_finished() {
            for (page, part) in PAGES {
                let answer = get(admin, &format!("/api/{page}"));
                assert!(answer.contains(part), "{page}: {answer}");
            }
        }
    });
    // No kept connection may still miss a broker that has returned.
    assert_eq!(
        get(admin, "/api/cluster/totals")
            .matches("does not answer")
            .count(),
        0
    );
    assert!(get(admin, "/api/settings?node=3").contains("log.dirs"));

    // The throttle keeps the move under way until the node is dead.
    let filler = format!("{}\n", "x".repeat(500_000)).repeat(8);
    assert_eq!(cluster.try_run("produce moving", &filler).0, 0);
    cluster.run("topic set moving follower.replication.throttled.replicas=*");
    cluster.run("config set --node 3 follower.replication.throttled.rate=1000");
    cluster.run("cluster move moving -p 0 --to 3 --no-wait --yes");
    cluster.script(&["kill", "3"]);
    wait_until("the fence", LIMIT, || {
        cluster.column("cluster moves", "waits_for") == json!([[3]])
    });
    if let Some(mut command) = browser::walk(TEST, "three-nodes.js") {
        command.env("ADMIN", admin.to_string());
        let bootstrap = format!("127.0.0.1:{}", cluster.port);
        client::run_with(&bootstrap, command, browser::LIMIT, || {});
    }

    wait_until("a sample of the lag", LIMIT, || {
        let pages = [1, 2].map(|it| get(cluster.admin(it), "/api/group?name=shop"));
        pages.concat().contains(r#""history":[["#)
    });

    cluster.script(&["kill", "2"]);
    assert!(get(admin, "/api/cluster").contains("down"));
    wait_until("the silence", LIMIT, || {
        answer(admin, "/health/cluster").0 == 503
    });
    let lost: Value = serde_json::from_str(&get(admin, "/api/cluster")).expect("JSON");
    assert!(
        lost["failures"]
            .to_string()
            .contains("no active controller"),
        "{lost}"
    );
    let states = Value::from_iter([0, 1, 2].map(|at| lost["nodes"][at]["state"].clone()));
    assert_eq!(states, json!(["up", "down", "down"]));
    let (status, why) = answer(admin, "/api/cluster/moves");
    assert!(
        status == 503 && why.contains("no active controller"),
        "{why}"
    );
    let screen = cluster.run("top --interval 1 --admin 127.0.0.1:1");
    assert!(screen.contains("no active controller"), "{screen}");
}
