//! Every figure of the commands, the console and the metrics is true, or marked as unknown.

mod incidents;
mod placement;
mod six_brokers;
mod uncommitted;

use std::fmt::Debug;
use std::net::SocketAddr;
use std::time::Instant;

use serde_json::{Value, json};

use crate::common::cluster::{Cluster, LIMIT};
use crate::common::http::Http;
use crate::common::metrics::{get, value};

/// The exit code of a command, and the JSON that it prints before its notes.
fn run_json(cluster: &Cluster, id: i32, line: &str) -> (i32, Value) {
    let (code, said) = cluster.run(id, &format!("{line} --json"));
    let json = said
        .lines()
        .next()
        .and_then(|it| serde_json::from_str(it).ok());
    (
        code,
        json.unwrap_or_else(|| panic!("{line} prints no JSON: {said}")),
    )
}

/// The warnings in the console's plan to empty a topic.
fn emptying_warnings(admin: SocketAddr, topic: &str) -> Value {
    let console = Http::console(admin);
    let plan = console.ok("POST /api/topic/empty", json!({"change": {"name": topic}}));
    plan["warnings"].clone()
}

/// The fields with these names, which are separated by spaces.
fn fields(object: &Value, names: &str) -> Value {
    let field = |name| {
        object
            .get(name)
            .unwrap_or_else(|| panic!("no {name} in {object}"))
    };
    names.split(' ').map(field).cloned().collect()
}

/// The same for each row of a table.
fn columns(rows: &Value, names: &str) -> Value {
    let rows = rows
        .as_array()
        .unwrap_or_else(|| panic!("no table: {rows}"));
    rows.iter().map(|row| fields(row, names)).collect()
}

/// True if a line has these words, whatever the widths of its columns.
fn has_words(text: &str, words: &str) -> bool {
    let mut lines = text.lines();
    lines.any(|line| {
        Vec::from_iter(line.split_whitespace())
            .join(" ")
            .contains(words)
    })
}

/// The lag in records and the number of unknown partitions, from each broker that reports the group's lag in the topic.
fn reported_lags(admins: &[SocketAddr], group: &str, topic: &str) -> Vec<(Option<f64>, f64)> {
    let report = |admin: &SocketAddr| {
        let page = get(*admin, "/metrics");
        let of = |name| value(&page, &lag_series(name, group, topic));
        Some((of("records"), of("unknown_partitions")?))
    };
    admins.iter().filter_map(report).collect()
}

fn lag_series(name: &str, group: &str, topic: &str) -> String {
    format!(r#"ringlog_group_lag_{name}{{group="{group}",topic="{topic}"}}"#)
}

/// Waits until a reading has the expected value. Replicas, metadata and cached scrapes all need a moment.
#[track_caller]
fn eventually<T: PartialEq + Debug>(expected: T, mut read: impl FnMut() -> T) {
    let began = Instant::now();
    loop {
        let actual = read();
        if actual == expected || began.elapsed() > LIMIT {
            return assert_eq!(actual, expected);
        }
        std::thread::sleep(std::time::Duration::from_millis(100));
    }
}
