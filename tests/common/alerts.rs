//! Ringlog's alert rules, judged by Prometheus's own engine on the pages of real nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::Command;

use serde_json::{Value, json};

use super::broker::ringlog_binary;
use super::deps;

/// The alerts that depend on the disk of this machine, and not on the test.
const OF_THE_HOST: &str = "RinglogDiskNearlyFull|RinglogDiskFillsUp";

const FIRST_MINUTES: usize = 5;
const LAST_MINUTES: usize = 20;

/// `None` if the test must do without it.
pub fn promtool() -> Option<PathBuf> {
    let installed = deps::installed("bin/promtool");
    let found = installed.or(deps::on_path("promtool").then(|| "promtool".into()));
    if found.is_none() {
        deps::skip("promtool", "Prometheus");
    }
    found
}

/// Exactly these alerts fire if each node shows its first page for five minutes, and then its second one for twenty.
/// An empty page stands for a scrape that fails.
pub fn assert_firing(nodes: &[[&str; 2]], expected: &[&str]) {
    let nodes = Vec::from_iter(nodes.iter().map(|it| &it[..]));
    let others = format!(r#"alertname!~"{OF_THE_HOST}""#);
    judge(
        &nodes,
        0,
        &[fired(&others, FIRST_MINUTES + LAST_MINUTES, expected)],
    );
}

/// These alerts, among others, fire in the course of a node's pages, but are not even pending on its first one. The pages between the
/// first and the last one stand for `minutes` each, so that a fault of seconds stands for a long one.
pub fn assert_fire(pages: &[String], minutes: usize, expected: &[&str]) {
    let named = format!(r#"alertname=~"{}""#, expected.join("|"));
    let early = format!("group by (alertname) (ALERTS{{{named}}})");
    let end = FIRST_MINUTES + (pages.len() - 2) * minutes + LAST_MINUTES;
    let questions = [
        question(&early, FIRST_MINUTES, &[]),
        fired(&named, end, expected),
    ];
    judge(
        &[&Vec::from_iter(pages.iter().map(String::as_str))],
        minutes,
        &questions,
    );
}

fn fired(selector: &str, minutes: usize, expected: &[&str]) -> Value {
    let firing = format!(r#"ALERTS{{alertstate="firing",{selector}}}"#);
    question(
        &format!("group by (alertname) (max_over_time({firing}[1d]))"),
        minutes,
        expected,
    )
}

fn question(query: &str, minutes: usize, alerts: &[&str]) -> Value {
    let sample = |name: &&str| json!({"labels": format!(r#"{{alertname="{name}"}}"#), "value": 1});
    let samples = Value::from_iter(alerts.iter().map(sample));
    json!({"expr": query, "eval_time": format!("{}m", minutes - 1), "exp_samples": samples})
}

/// The series of one node that the rules use, with a value for each minute.
fn input(node: usize, pages: &[&str], minutes: usize, rules: &str) -> Vec<Value> {
    let target = format!(r#"job="ringlog",instance="{node}""#);
    let samples = Vec::from_iter(pages.iter().map(|page| {
        let samples = page.lines().filter(|it| !it.starts_with('#'));
        let up = ("up", if page.is_empty() { "0" } else { "1" });
        BTreeMap::from_iter(samples.filter_map(|it| it.rsplit_once(' ')).chain([up]))
    }));
    let length = |at| match at {
        0 => FIRST_MINUTES,
        _ if at + 1 == pages.len() => LAST_MINUTES,
        _ => minutes,
    };
    let all = BTreeSet::from_iter(samples.iter().flat_map(|it| it.keys()));
    let used = all.into_iter().filter_map(|series| {
        let (name, labels) = series.split_once('{').unwrap_or((series, "}"));
        let values = samples.iter().enumerate();
        let values = values
            .map(|(at, it)| format!("{} ", it.get(series).unwrap_or(&"stale")).repeat(length(at)));
        let series = format!("{name}{{{target},{labels}");
        rules
            .contains(name)
            .then(|| json!({"series": series, "values": String::from_iter(values)}))
    });
    used.collect()
}

fn judge(nodes: &[&[&str]], minutes: usize, questions: &[Value]) {
    let Some(promtool) = promtool() else { return };
    let rules = Command::new(ringlog_binary())
        .args(["generate", "alerts"])
        .output();
    let rules = String::from_utf8(rules.expect("ringlog starts").stdout).expect("text");
    let nodes = nodes.iter().enumerate();
    let input = Vec::from_iter(nodes.flat_map(|(node, pages)| input(node, pages, minutes, &rules)));
    let test = json!({"rule_files": ["rules"], "tests": [{"interval": "1m", "input_series": input, "promql_expr_test": questions}]});
    let home = tempfile::tempdir().expect("a directory");
    for (name, text) in [("rules", rules), ("test", test.to_string())] {
        std::fs::write(home.path().join(name), text).expect("a file");
    }
    let done = Command::new(promtool)
        .args(["test", "rules", "test"])
        .current_dir(&home)
        .output();
    let done = done.expect("promtool starts");
    let said = [done.stdout, done.stderr].concat();
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&said));
}
