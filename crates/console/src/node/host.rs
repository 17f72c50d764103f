//! `/api/host`: the findings of `ringlog check`. The checks of a start are left out, because the broker has passed them.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use axum::extract::State;
use serde_json::{Value, json};
use tokio::task::spawn_blocking;

use super::Node;
use crate::admin::web::Launch;
use crate::http::{Answer, Json};
use crate::tools::advice::Finding;
use crate::visitor::Visitor;

/// Checks the host of a broker that was launched like this, with these data directories.
pub type HostCheck = fn(&Launch, &[PathBuf]) -> Vec<Finding>;

pub(super) async fn findings(State(node): State<Arc<Node>>, visitor: Visitor) -> Answer {
    visitor.may_describe_cluster()?;
    let (launch, check) = (node.pages.launch.clone(), node.check);
    let make = |_| async move {
        let began = Instant::now();
        let checked = spawn_blocking(move || report(&launch, check)).await;
        (checked.unwrap_or_default(), began.elapsed())
    };
    let checked = node.host.get(make).await?;
    Ok(Json(Value::clone(&checked)))
}

fn report(launch: &Launch, check: HostCheck) -> Value {
    let resolved = |path: &PathBuf| path.canonicalize().unwrap_or_else(|_| path.clone());
    let data_dirs = Vec::from_iter(launch.data_dirs.iter().map(resolved));
    let findings = check(launch, &data_dirs);
    let kernel = |name| {
        let text = fs::read_to_string(format!("/proc/sys/kernel/{name}"));
        text.ok().map(|text| text.trim().to_owned())
    };
    let verdict = match findings.len() {
        0 => "All checked settings of the host are as recommended.".to_owned(),
        1 => "One setting of the host reduces the broker's performance.".to_owned(),
        count => format!("{count} settings of the host reduce the broker's performance."),
    };
    json!({
        "hostname": kernel("hostname"),
        "kernel": kernel("osrelease"),
        "cores": launch.cores_in_use(),
        "data_dirs": Value::from_iter(data_dirs.iter().map(|it| it.to_string_lossy())),
        "verdict": verdict,
        "findings": Value::from_iter(findings.iter().map(finding)),
        "differences": launch.warnings,
    })
}

fn finding(finding: &Finding) -> Value {
    json!({
        "cost": finding.cost.name(),
        "is": finding.is,
        "should_be": finding.should_be,
        "costs": finding.costs,
        "fixed_by": finding.fixed_by.map(|step| format!("ringlog tune {step}")),
    })
}
