//! An operator can tell which build a node runs, for example during a rolling upgrade.

use std::process::Command;

use serde_json::{Value, json};

use super::ringlog;
use crate::common::broker::{Kind, ringlog_binary};
use crate::common::{Broker, Options, deps, metrics};

const VERSION: &str = env!("CARGO_PKG_VERSION");
const COMMIT: &str = env!("BUILD_COMMIT");

#[test]
fn the_binary_the_metrics_and_the_cluster_show_the_version_and_the_commit() {
    let output = Command::new(ringlog_binary()).arg("--version").output();
    let printed = String::from_utf8(output.expect("the binary runs").stdout).expect("text");
    assert_eq!(printed, format!("ringlog {VERSION} ({COMMIT})\n"));

    let broker = Broker::start_kind(Kind::Ringlog, Options::default());
    let series = format!(r#"ringlog_build_info{{version="{VERSION}",commit="{COMMIT}"}}"#);
    assert_eq!(metrics::value(&broker.page(), &series), Some(1.0));
    let nodes: Value = serde_json::from_str(&ringlog(&broker, "cluster --json", "")).expect("JSON");
    let shown = json!([nodes[0]["version"], nodes[0]["commit"]]);
    assert_eq!(shown, json!([VERSION, COMMIT]));
}

#[test]
fn the_commit_is_a_commit_of_this_repository() {
    let exists = |revision: &str| {
        let mut git = Command::new("git");
        let output = git.args(["rev-parse", "--verify", revision]).output();
        output.is_ok_and(|it| it.status.success())
    };
    if deps::root().join(".git").exists() && exists("HEAD") {
        assert!(exists(COMMIT.trim_end_matches("-modified")), "{COMMIT}");
    } else {
        assert_eq!(COMMIT, "unknown");
    }
}
