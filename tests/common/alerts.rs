//! Ringlog's alert rules, judged by Prometheus's own engine on the pages of real nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::Command;

use serde_json::{Value, json};

use super::broker::ringlog_binary;
use super::deps;

/// The alerts that depend on the disk of this machine, and not on the test.
const OF_THE_HOST: &str = "RinglogDiskNearlyFull|RinglogDiskFillsUp";

/// `None` if the test must do without it.
pub fn promtool() -> Option<PathBuf> {
    let installed = Some(deps::dir().join("bin/promtool")).filter(|it| it.exists());
    let found = installed.or(deps::on_path("promtool").then(|| "promtool".into()));
    if found.is_none() {
        deps::skip("promtool", "Prometheus");
    }
    found
}

/// Exactly these alerts fire if each node shows its first page for five minutes, and then its second one for twenty.
/// An empty page stands for a scrape that fails.
pub fn assert_firing(nodes: &[[&str; 2]], expected: &[&str]) {
    let Some(promtool) = promtool() else { return };
    let rules = Command::new(ringlog_binary())
        .args(["generate", "alerts"])
        .output();
    let rules = String::from_utf8(rules.expect("ringlog starts").stdout).expect("text");
    let mut input = Vec::new();
    for (node, pages) in nodes.iter().enumerate() {
        let target = format!(r#"job="ringlog",instance="{node}""#);
        let [before, after] = pages.map(|it| u8::from(!it.is_empty()));
        input.push(json!({"series": format!("up{{{target}}}"), "values": format!("{before}x4 {after}x19")}));
        let samples = pages.map(|page| {
            let samples = page.lines().filter(|it| !it.starts_with('#'));
            BTreeMap::from_iter(samples.filter_map(|it| it.rsplit_once(' ')))
        });
        let all = BTreeSet::from_iter(samples.iter().flat_map(|it| it.keys()));
        for series in all {
            let (name, labels) = series.split_once('{').unwrap_or((series, "}"));
            let before = samples[0]
                .get(series)
                .map_or("_x5".to_owned(), |it| format!("{it}x4"));
            let after = samples[1]
                .get(series)
                .map_or("stale".to_owned(), |it| format!("{it}x19"));
            if rules.contains(name) {
                input.push(json!({"series": format!("{name}{{{target},{labels}"), "values": format!("{before} {after}")}));
            }
        }
    }
    let fired = format!(
        r#"group by (alertname) (max_over_time(ALERTS{{alertstate="firing",alertname!~"{OF_THE_HOST}"}}[1h]))"#
    );
    let sample = |name: &&str| json!({"labels": format!(r#"{{alertname="{name}"}}"#), "value": 1});
    let question = json!({"expr": fired, "eval_time": "24m", "exp_samples": Value::from_iter(expected.iter().map(sample))});
    let test = json!({"rule_files": ["rules"], "tests": [{"interval": "1m", "input_series": input, "promql_expr_test": [question]}]});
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
