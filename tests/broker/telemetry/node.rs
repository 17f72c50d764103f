//! The console's answers about clients, shards, the host and benchmarks.

use kafka_protocol::messages::MetadataRequest;
use serde_json::{Value, json};

use crate::common::node::Visitor;
use crate::common::wait_until;
use crate::common::wire::{Heard, batch, introduction};
use crate::telemetry::{LIMIT, broker_with_lag, ringlog};

const BENCH_TOPIC: &str = "__ringlog_bench_";

#[test]
fn clients_are_listed_with_their_refusals_also_when_they_are_gone() {
    let (broker, _) = broker_with_lag();
    let visitor = Visitor(&broker, None);
    let mut shop = broker.connect().with_client_id("till");
    shop.call(3, &introduction("abacus", "1.2"));
    for _ in 0..2 {
        assert_eq!(shop.produce("orders", 0, batch(&[&[0; 2000]])).0, 10);
    }
    let is_refused = |it: &Value| it["clients"][0]["refusals"][0]["count"] == 2;
    let found = visitor.until("clients?q=ABACUS", is_refused);
    let client = &found["clients"][0];
    let port = shop.stream().local_addr().expect("a socket").port();
    assert_eq!(
        (&found["total"], &client["port"]),
        (&json!(1), &json!(port))
    );
    let names = ["client_id", "version", "user"].map(|name| &client[name]);
    assert_eq!(names, ["till", "1.2", "User:ANONYMOUS"]);
    assert_eq!(client["refusals"][0]["error"], "MESSAGE_TOO_LARGE");
    drop(shop);
    let is_gone = |it: &Value| it["refusals"][0]["connected"] == false;
    visitor.until("clients/refusals?q=max.message.bytes", is_gone);

    let produce_99 = [0, 0, 0, 11, 0, 0, 0, 99, 0, 0, 0, 1, 0xff, 0xff, 0];
    for (bytes, search, kind) in [
        (&b"GET / HTTP/1.1\r\n"[..], "speaks+HTTP", "protocol"),
        (&produce_99, "Produce+version+99", "version"),
    ] {
        let mut stranger = broker.connect();
        stranger.send_raw(bytes);
        assert_eq!(stranger.hear(LIMIT), Heard::Closed);
        assert_eq!(visitor.refusal(search)["kind"], kind);
    }
}

#[test]
fn shards_show_their_partitions_and_the_host_its_findings() {
    let (broker, mut connection) = broker_with_lag();
    connection.create_topic("large", 1, &[]);
    assert_eq!(connection.produce("large", 0, batch(&[&[0; 9000]])).0, 0);
    let visitor = Visitor(&broker, None);
    let map = visitor.until("shards", |_| true);
    let shards = map["shards"].as_array().expect("shards");
    let is_first = |shard: &&Value| shard["biggest"][0]["topic"] == "large";
    let shard = shards.iter().find(is_first).expect("a shard has it");
    assert!(shard["biggest"][0]["size_bytes"].as_u64() > Some(9000));
    assert!(shard["leaders"].as_u64() > Some(1) && shard["followers"] == 0);
    assert_eq!(shard["active"], true);
    assert!(shard["load"].is_f64() && shards.len() == 2, "{map}");

    let host = visitor.until("host", |_| true);
    assert_eq!(host["cores"], json!([shards[0]["core"], shards[1]["core"]]));
    let check = "check --cores 2 --listen 127.0.0.1:0 --admin 127.0.0.1:0 --data-dir";
    let checked = ringlog(&broker, &format!("{check} {}", broker.data_dir().display()));
    let findings = host["findings"].as_array().expect("findings");
    assert_eq!(findings.len(), checked.matches(", should be ").count());
    for text in findings
        .iter()
        .flat_map(|it| [&it["costs"], &it["fixed_by"]])
    {
        let text = text.as_str().unwrap_or_default();
        assert!(checked.contains(text), "{text}: {checked}");
    }
}

#[test]
fn a_benchmark_leaves_no_topic_however_it_ends() {
    let (mut broker, _) = broker_with_lag();
    let visitor = Visitor(&broker, None);
    let start = |options: Value| visitor.call("bench", Some(options)).0;
    assert_eq!(start(json!({"seconds": 61})), 400);
    assert_eq!(
        start(json!({"mode": "e2e", "seconds": 1, "rate": 100})),
        200
    );
    let run = visitor.ended_run();
    assert_eq!(
        (&run["state"], &run["note"]),
        (&json!("done"), &Value::Null)
    );
    assert!(run["totals"]["end_to_end"]["p99_ms"].is_f64(), "{run}");
    assert!(!ringlog(&broker, "topic").contains(BENCH_TOPIC));

    let long = || json!({"seconds": 60, "rate": 10});
    let has_sample = |it: &Value| it["runs"][0]["samples"][0].is_object();
    assert_eq!((start(long()), start(long())), (200, 409));
    visitor.until("bench", has_sample);
    assert_eq!(visitor.call("bench/stop", Some(json!({}))).0, 200);
    assert_eq!(visitor.ended_run()["state"], "stopped");
    assert!(!ringlog(&broker, "topic").contains(BENCH_TOPIC));

    assert_eq!(start(long()), 200);
    visitor.until("bench", has_sample);
    assert!(ringlog(&broker, "topic").contains(BENCH_TOPIC));
    broker.kill_and_restart();
    let mut connection = broker.connect();
    wait_until("the topic to go", LIMIT, || {
        let all = MetadataRequest::default().with_topics(None);
        let topics = connection.call(9, &all).topics;
        let mut names = topics.iter().flat_map(|it| &it.name);
        !names.any(|it| it.starts_with(BENCH_TOPIC))
    });
}
