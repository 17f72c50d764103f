//! The plan of a change, and its confirmation. The server keeps no state between the two requests.

use axum::http::StatusCode;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use twox_hash::XxHash3_64;

use crate::access::{CLUSTER, Operation, ResourceType};
use crate::http::Failure;
use crate::limits::CONSOLE_ROWS_MAX;
use crate::protocol::ApiKey;
use crate::tools::commands::views::Table;
use crate::workers::{Brokers, Outcome};

/// The body of every request for a change.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Request<T> {
    pub change: T,
    /// The field `confirm` of the plan that the user has seen. Without it, the request changes nothing.
    pub confirm: Option<String>,
}

/// What a change will do.
pub(super) struct Plan {
    pub summary: String,
    pub table: Option<Table>,
    /// The consequences that the user may not expect.
    pub warnings: Vec<String>,
    /// The difference between two schemas.
    pub diff: Option<Value>,
    /// Details of the change that the plan does not show. The confirmation covers them too.
    pub details: Value,
}

impl Plan {
    pub(super) fn new(summary: impl Into<String>, table: Option<Table>) -> Plan {
        Plan {
            summary: summary.into(),
            table,
            warnings: Vec::new(),
            diff: None,
            details: Value::Null,
        }
    }

    /// Returns the plan, or calls `apply` if the user has confirmed this very plan.
    pub(super) fn show_or_apply(
        self,
        confirm: Option<&str>,
        apply: impl FnOnce() -> Outcome<()>,
    ) -> Outcome {
        let rows = self.table.as_ref().map(Table::json);
        let whole = json!([self.summary, rows, self.warnings, self.diff, self.details]);
        let hash = fingerprint(&whole.to_string());
        match confirm {
            None => Ok(self.show(Some(hash))),
            Some(seen) if seen == hash => apply().map(|()| json!({})),
            Some(_) => Err(outdated()),
        }
    }

    /// Returns a plan that would be different a moment later, because it depends on offsets or sizes. Its confirmation contains
    /// the steps themselves, which [`confirmed_steps`] reads back.
    pub(super) fn show_with_steps(self, steps: &impl Serialize) -> Outcome {
        let steps = serde_json::to_string(steps).map_err(Failure::wrong)?;
        Ok(self.show(Some(steps)))
    }

    fn show(mut self, confirm: Option<String>) -> Value {
        let total = self.table.as_ref().map_or(0, |it| it.rows.len());
        if let Some(table) = &mut self.table {
            table.rows.truncate(CONSOLE_ROWS_MAX);
        }
        json!({
            "summary": self.summary,
            "rows": self.table.map_or(json!([]), |it| it.json()),
            "total": total,
            "warnings": self.warnings,
            "diff": self.diff,
            "confirm": confirm,
        })
    }
}

pub(crate) fn fingerprint(text: &str) -> String {
    format!("{:016x}", XxHash3_64::oneshot(text.as_bytes()))
}

/// The response if there is nothing to change. It cannot be confirmed.
pub(super) fn nothing_to_do(reason: impl Into<String>, confirm: Option<&str>) -> Outcome {
    match confirm {
        None => Ok(Plan::new(reason, None).show(None)),
        Some(_) => Err(outdated()),
    }
}

/// The steps come from the browser, so they are as untrusted as the rest of the request.
pub(crate) fn confirmed_steps<T: DeserializeOwned>(confirm: &str) -> Outcome<T> {
    serde_json::from_str(confirm).map_err(|_| outdated())
}

pub(super) fn outdated() -> Failure {
    Failure::new(
        StatusCode::CONFLICT,
        "The plan is out of date, so nothing was changed. Preview the change again.",
    )
}

/// Rejects a user who lacks a permission before the plan is shown, and records that in the audit log. The brokers still
/// authorize the change itself.
pub(super) fn require(
    brokers: &Brokers,
    api: ApiKey,
    operation: Operation,
    (resource, name): (ResourceType, &str),
) -> Outcome<()> {
    let caller = &brokers.visitor.caller;
    // The brokers may see another of this host's addresses than the admin port does.
    if caller.access(api).depends_on_host() {
        return Ok(());
    }
    Ok(caller.authorize(api, operation, resource, name)?)
}

pub(super) fn require_on_cluster(
    brokers: &Brokers,
    api: ApiKey,
    operation: Operation,
) -> Outcome<()> {
    require(brokers, api, operation, (ResourceType::Cluster, CLUSTER))
}
