//! `/api/quota`.

use ringlog_client::Cluster;
use serde::Deserialize;

use super::plan::{Plan, Request, nothing_to_do, require_on_cluster};
use crate::access::Operation;
use crate::http::{Body, Failure};
use crate::protocol::ApiKey;
use crate::tools::commands::changes::{QuotaPlan, entity_of, parse_quota};
use crate::workers::{Brokers, Reply};

/// A lower rate in bytes per second is more likely a forgotten unit than a wish.
const PLAUSIBLE_BYTE_RATE_MIN: f64 = 1000.0;

/// The entity and the quota are written as in a row of `/api/quotas`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct QuotaChange {
    user: Option<String>,
    client: Option<String>,
    ip: Option<String>,
    quota: String,
    /// A value such as `10MB`. An empty text removes the quota.
    limit: String,
}

pub(super) async fn change(brokers: Brokers, Body(request): Body<Request<QuotaChange>>) -> Reply {
    require_on_cluster(&brokers, ApiKey::AlterClientQuotas, Operation::AlterConfigs)?;
    let Request { change, confirm } = request;
    let entity = entity_of([&change.user, &change.client, &change.ip].map(Option::as_deref));
    if entity.iter().all(Option::is_none) {
        return Err(Failure::wrong("Name a user, a client ID or an IP address."));
    }
    let (key, limit) = parse_quota(&format!("{}={}", change.quota, change.limit))
        .map_err(|why| Failure::wrong(format!("The quota is invalid: {why}.")))?;
    let mut warnings = Vec::new();
    if let Some(limit) = limit {
        if key.ends_with("_byte_rate") && limit < PLAUSIBLE_BYTE_RATE_MIN {
            warnings.push(format!(
                "The limit is only {limit} bytes per second, which practically stops the clients. For megabytes, write {limit}MB."
            ));
        }
        if entity.contains(&Some(None)) {
            let why = "A default quota applies to every matching client that has no quota of its own, including this console.";
            warnings.push(why.to_owned());
        }
    }
    let work = move |cluster: &mut Cluster| {
        let quota = QuotaPlan::new(cluster, entity.clone(), [(key, limit)].into())?;
        let (summary, unchanged) = match limit {
            Some(_) => (
                "This sets the quota on each broker.",
                "The quota already has this limit.",
            ),
            None => (
                "This removes the quota. A less specific quota or a default may then apply.",
                "This quota does not exist.",
            ),
        };
        if quota.changes_nothing() {
            return nothing_to_do(unchanged, confirm.as_deref());
        }
        let mut plan = Plan::new(summary, Some(quota.table()));
        plan.warnings.clone_from(&warnings);
        plan.show_or_apply(confirm.as_deref(), || Ok(quota.apply(cluster)?))
    };
    brokers.ask(work).await
}
