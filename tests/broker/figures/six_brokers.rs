//! A cluster with more brokers than replicas, before and after one broker stops.

use serde_json::{Value, json};

use super::{columns, eventually, fields, has_words, lag_series, reported_lags, run_json};
use crate::common::cluster::{Cluster, LIMIT};
use crate::common::groups::commit;
use crate::common::http::Http;
use crate::common::metrics::{get, value};
use crate::common::topics::{assigned, creation};
use crate::common::wire::{batch, produce_request};
use crate::common::{wait_for, wait_until};

/// The records in each partition of `orders`, which has three replicas, and of `single`, which has one on broker 1 and one on broker 6.
const ORDERS: [usize; 6] = [10, 20, 30, 40, 50, 60];
const SINGLE: [usize; 2] = [5, 7];

fn records(count: usize) -> bytes::Bytes {
    batch(&vec![&b"record"[..]; count])
}

fn size(counts: &[usize]) -> usize {
    counts.iter().map(|it| records(*it).len()).sum()
}

/// Every broker has a replica of only half of `orders`, so every coordinator needs other brokers for the lag.
fn filled_cluster() -> Cluster {
    let cluster = Cluster::with_controller(6);
    eventually(json!(6), || {
        run_json(&cluster, 1, "status").1["brokers"].clone()
    });
    let ring = (0..6).map(|first| [0, 1, 2].map(|it| (first + it) % 6 + 1));
    let topics = vec![assigned("orders", ring), assigned("single", [[1], [6]])];
    let created = cluster.connect(1).call(5, &creation(topics));
    assert!(
        created.topics.iter().all(|it| it.error_code == 0),
        "{created:?}"
    );
    let orders = (0..6).map(|index| ("orders", index, index + 1, ORDERS[index as usize]));
    let single = [("single", 0, 1, SINGLE[0]), ("single", 1, 6, SINGLE[1])];
    for (topic, index, leader, count) in orders.chain(single) {
        let request = produce_request(topic, index, -1, records(count)).with_timeout_ms(60_000);
        wait_until("a write", LIMIT, || {
            let answer = cluster.connect(leader).call(7, &request);
            answer.responses[0].partition_responses[0].error_code == 0
        });
    }
    for (group, topic, offset) in [
        ("all", "orders", 0),
        ("most", "orders", 10),
        ("two", "single", 0),
    ] {
        let line = format!("group reset {group} --topic {topic} --to {offset} --yes --timeout 60");
        let (code, said) = cluster.run(1, &line);
        assert_eq!(code, 0, "{said}");
    }
    cluster
}

#[test]
fn the_figures_of_six_brokers_are_true_with_one_broker_down() {
    let mut cluster = filled_cluster();
    check_metrics(&cluster, 6);
    check_complete_figures(&cluster);
    check_clients(&cluster);
    cluster.stop(6);
    check_metrics(&cluster, 5);
    check_partial_commands(&cluster);
    check_partial_console(&Http::at(cluster.admin(1)));
    super::placement::check_with_last_broker_down(&cluster);
    check_many_groups(&cluster);
}

/// Each group is on exactly one page. A scrape sends one request to each leader, however many groups need it.
fn check_many_groups(cluster: &Cluster) {
    const GROUPS: usize = 300;
    const BROKERS: usize = 5;
    let mut connections = Vec::from_iter((1..=BROKERS).map(|id| cluster.connect(id as i32)));
    for number in 0..GROUPS {
        let group = format!("many-{number}");
        wait_until("a commit", LIMIT, || {
            let mut brokers = connections.iter_mut();
            brokers.any(|it| commit(it, &group, "orders", 4, "") == 0)
        });
    }
    let scrape = || {
        let pages = (1..=BROKERS).map(|id| get(cluster.admin(id as i32), "/metrics"));
        pages.collect::<String>()
    };
    let lags = |pages: &str| {
        let series = r#"ringlog_group_lag_records{group="many-"#;
        let lags = pages.lines().filter(|it| it.starts_with(series));
        lags.filter(|it| it.ends_with(" 6")).count()
    };
    let requests = |pages: &str| -> f64 {
        let series = r#"ringlog_requests_total{shard="0",api="ListOffsets"}"#;
        pages.lines().filter_map(|it| value(it, series)).sum()
    };
    eventually(GROUPS, || lags(&scrape()));
    let (before, mut rounds) = (requests(&scrape()), 1);
    let sent = wait_for("a new scrape", LIMIT, || {
        rounds += 1;
        Some(requests(&scrape()) - before).filter(|it| *it > 0.0)
    });
    // The console's history adds at most one round.
    let allowed = (rounds + 1) * BROKERS * (BROKERS - 1);
    assert!(sent <= allowed as f64, "{sent} requests in {rounds} rounds");
}

fn check_metrics(cluster: &Cluster, brokers: i32) {
    let admins = Vec::from_iter((1..=brokers).map(|id| cluster.admin(id)));
    let two = match brokers {
        6 => (Some(12.0), 0.0),
        _ => (Some(5.0), 1.0),
    };
    for (group, topic, expected) in [
        ("all", "orders", (Some(210.0), 0.0)),
        ("most", "orders", (Some(150.0), 0.0)),
        ("two", "single", two),
    ] {
        eventually(vec![expected], || reported_lags(&admins, group, topic));
    }
    let sum = |series: &str| -> f64 {
        let values = admins.iter().map(|it| value(&get(*it, "/metrics"), series));
        values.flatten().sum()
    };
    eventually(true, || sum(&lag_series("seconds", "two", "single")) > 0.0);
    let replicas = f64::from(3 * brokers);
    eventually(replicas, || {
        sum(r#"ringlog_topic_partitions{topic="orders"}"#)
    });
}

fn check_complete_figures(cluster: &Cluster) {
    let topics = json!([
        ["orders", 210, size(&ORDERS)],
        ["single", 12, size(&SINGLE)]
    ]);
    eventually(topics.clone(), || {
        columns(&run_json(cluster, 2, "topic").1, "topic records size")
    });
    let console = Http::at(cluster.admin(2));
    eventually(topics, || {
        columns(&console.get("/api/topics")["topics"], "name records size")
    });
    let reset = console.get("/api/group/reset?name=most&to=latest");
    assert_eq!(fields(&reset, "skipped is_partial"), json!([150, false]));
    let lags = json!([["all", 210], ["most", 150], ["two", 12]]);
    eventually(lags, || {
        columns(&run_json(cluster, 2, "group").1, "group lag")
    });
}

/// The connections of other brokers have names, and no rejected requests.
fn check_clients(cluster: &Cluster) {
    let clients = || Http::at(cluster.admin(1)).get("/api/clients")["clients"].clone();
    let is_of_broker = |it: &Value| {
        it["client_id"]
            .as_str()
            .is_some_and(|id| id.starts_with("broker-2-"))
    };
    eventually((true, Vec::new()), || {
        let clients = clients().as_array().expect("a list").clone();
        let is_wrong = |it: &&Value| it["client_id"].is_null() || it["refusals"] != json!([]);
        let wrong = Vec::from_iter(clients.iter().filter(is_wrong).cloned());
        (clients.iter().any(is_of_broker), wrong)
    });
}

fn check_partial_commands(cluster: &Cluster) {
    let json = |line: &str| run_json(cluster, 1, line).1;
    let topics = json!([
        ["orders", 210, size(&ORDERS), "all (210), most (150)"],
        ["single", null, null, "two (at least 5)"]
    ]);
    eventually(topics, || {
        columns(&json("topic"), "topic records size group_lags")
    });
    let lags = json!([["all", 210], ["most", 150], ["two", null]]);
    eventually(lags, || columns(&json("group"), "group lag"));
    let names = "brokers brokers_down offline_partitions groups size_without_replicas";
    eventually(json!([5, [6], 1, 3, null]), || {
        fields(&json("status"), names)
    });
    let rows = json!([[0, 5, size(&SINGLE[..1]), []], [null, null, null, [6]]]);
    assert_eq!(columns(&json("topic single"), "start end size down"), rows);
    let rows = json!([[0, 5, 5], [0, null, null]]);
    assert_eq!(columns(&json("group two"), "offset end lag"), rows);
    let nodes = json("cluster");
    assert_eq!(
        fields(&nodes[5], "node state leaders size free"),
        json!([6, "down", 0, null, null])
    );
    let top = format!("top --interval 1 --admin {}", cluster.admin(1));
    let rates = json!([["single", null, null], ["orders", size(&ORDERS), 0]]);
    eventually(rates, || {
        columns(&json(&top)["topics"], "topic size records/s")
    });
    for (line, words) in [
        (
            "topic",
            format!("single 2 at least 5 at least {} B", size(&SINGLE[..1])),
        ),
        (
            "group two",
            "0 members, at least 5 records behind".to_owned(),
        ),
        ("status", "size without replicas at least".to_owned()),
        ("status", "among the brokers that are up".to_owned()),
        (&top, "3 groups, records/s unknown".to_owned()),
    ] {
        let said = cluster.run(1, line).1;
        assert!(has_words(&said, &words), "{line} lacks {words:?}:\n{said}");
    }
}

fn check_partial_console(console: &Http) {
    let lags = json!([["all", 210, false], ["most", 150, false], ["two", 5, true]]);
    eventually(lags, || {
        columns(&console.get("/api/groups")["groups"], "name lag is_partial")
    });
    let single = console.get("/api/topic?name=single");
    let names = "records records_at_least size size_at_least written offline under_replicated";
    assert_eq!(
        fields(&single, names),
        json!([null, 5, null, size(&SINGLE[..1]), null, 1, 0])
    );
    assert_eq!(
        columns(&single["groups"], "lag is_partial"),
        json!([[5, true]])
    );
    let totals = console.get("/api/cluster/totals");
    let names = "size_without_replicas is_partial has_all_disks";
    assert_eq!(fields(&totals, names), json!([null, true, false]));
}
