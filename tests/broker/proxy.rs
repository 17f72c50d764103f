//! The HTTP proxy.

mod browsers;
mod certificates;
mod consumers;
mod groups;
mod isolation;
mod logins;
mod memory;
mod records;
mod rights;
mod v3;

use serde_json::{Value, json};

use crate::common::broker::Kind;
use crate::common::http::Http;
use crate::common::{Broker, Options, PATIENCE, wait_for, wait_until};

const NOTHING: Value = Value::Null;

fn options() -> Options {
    Options::quick_groups()
        .with_proxy()
        .set("offsets.topic.num.partitions", 2)
        .set("auto.create.topics.enable", false)
}

/// A broker with the topic `t`, and a client that writes JSON.
fn start(options: Options, partitions: i32) -> (Broker, Http) {
    let broker = Broker::start_kind(Kind::Ringlog, options);
    broker.connect().create_topic("t", partitions, &[]);
    let http = in_format(&broker.proxy(), "json");
    (broker, http)
}

fn in_format(http: &Http, format: &str) -> Http {
    http.with(
        "content-type",
        &format!("application/vnd.kafka.{format}.v2+json"),
    )
}

/// Writes numbers to a partition of `t`.
#[track_caller]
fn write(http: &Http, partition: i32, values: &[i64]) {
    let records = Value::from_iter(values.iter().map(|it| json!({"value": it})));
    let answer = http.ok(
        &format!("POST /topics/t/partitions/{partition}"),
        json!({"records": records}),
    );
    assert!(
        column(&answer["offsets"], "error")
            .iter()
            .all(Value::is_null),
        "{answer}"
    );
}

fn column(list: &Value, field: &str) -> Vec<Value> {
    list.as_array()
        .unwrap()
        .iter()
        .map(|it| it[field].clone())
        .collect()
}

fn partitions(indexes: &[i32]) -> Value {
    json!({"partitions": Value::from_iter(indexes.iter().map(|it| json!({"topic": "t", "partition": it})))})
}

fn offset(partition: i32, offset: i64) -> Value {
    json!({"offsets": [{"topic": "t", "partition": partition, "offset": offset}]})
}

struct Consumer {
    http: Http,
    path: String,
}

impl Consumer {
    /// It reads JSON from the start, unless `settings` differ.
    #[track_caller]
    fn new(http: &Http, group: &str, mut settings: Value) -> Consumer {
        for (name, usual) in [("format", "json"), ("auto.offset.reset", "earliest")] {
            settings
                .as_object_mut()
                .unwrap()
                .entry(name)
                .or_insert(usual.into());
        }
        let created = http.ok(&format!("POST /consumers/{group}"), settings);
        let path = created["base_uri"]
            .as_str()
            .unwrap()
            .strip_prefix(&http.url())
            .unwrap();
        Consumer {
            http: http.clone(),
            path: path.to_owned(),
        }
    }

    #[track_caller]
    fn subscribed(self) -> Consumer {
        self.ok("POST /subscription", json!({"topics": ["t"]}));
        self
    }

    fn line(&self, line: &str) -> String {
        line.replacen(' ', &format!(" {}", self.path), 1)
    }

    #[track_caller]
    fn ok(&self, line: &str, body: Value) -> Value {
        self.http.ok(&self.line(line), body)
    }

    #[track_caller]
    fn refused(&self, line: &str, body: Value, code: u32) -> String {
        self.http.refused(&self.line(line), body, code)
    }

    fn poll(&self) -> Vec<Value> {
        self.ok("GET /records?timeout=50", NOTHING)
            .as_array()
            .unwrap()
            .clone()
    }

    /// Polls until it has at least so many records.
    fn records(&self, count: usize) -> Value {
        let mut all = Vec::new();
        wait_until("records", PATIENCE, || {
            all.extend(self.poll());
            all.len() >= count
        });
        all.into()
    }

    /// The same as sorted numbers.
    fn values(&self, count: usize) -> Vec<i64> {
        let mut values = Vec::from_iter(
            column(&self.records(count), "value")
                .iter()
                .map(|it| it.as_i64().unwrap()),
        );
        values.sort_unstable();
        values
    }

    /// The message of the next poll that is not empty, which must fail with this code.
    #[track_caller]
    fn failure(&self, code: u32) -> String {
        let answer = wait_for("a failure", PATIENCE, || {
            Some(
                self.http
                    .call(&self.line("GET /records?timeout=50"), NOTHING)
                    .1,
            )
            .filter(|it| *it != json!([]))
        });
        assert_eq!(answer["error_code"], code, "{answer}");
        answer["message"].to_string()
    }

    /// Waits until it has so many partitions.
    fn assigned(&self, count: usize) -> Vec<i32> {
        wait_for("an assignment", PATIENCE, || {
            let all = column(
                &self.ok("GET /assignments", NOTHING)["partitions"],
                "partition",
            );
            (all.len() == count).then(|| all.iter().map(|it| it.as_i64().unwrap() as i32).collect())
        })
    }

    fn committed(&self, indexes: &[i32]) -> Vec<Value> {
        column(
            &self.ok("GET /offsets", partitions(indexes))["offsets"],
            "offset",
        )
    }
}
