//! `/api/cluster`: the nodes, the quorum, the moves of partitions, and the figures of all brokers together.

use ringlog_client::admin::health::Health;
use ringlog_client::admin::roster::{Control, Follower, Quorum};
use ringlog_client::admin::sizes::{SizeScope, total_size};
use ringlog_client::offsets::unknown_ends;
use ringlog_client::total::Total;
use ringlog_client::values::now_ms;
use ringlog_client::{ClientError, Cluster};
use serde_json::{Value, json};

use super::gaps;
use super::http::{Failure, Paging, Query};
use super::listing::{answer, listed};
use super::visitor::Visitor;
use super::workers::{Brokers, Reply};
use crate::access::Operation;
use crate::tools::commands::views::{self, Versions};

/// Set if this broker has not heard a controller for a while. A request to one would then only keep a thread for seconds.
fn silence(brokers: &Brokers) -> Option<impl Fn() -> ClientError + use<>> {
    let why = brokers.silence()?;
    Some(move || ClientError::not_yet("asking the active controller", why.clone()))
}

pub(super) async fn nodes(brokers: Brokers) -> Reply {
    brokers.visitor.may_describe_cluster()?;
    let asked = versions(&brokers.visitor);
    let silence = silence(&brokers);
    let work = move |cluster: &mut Cluster| {
        let health = match &silence {
            Some(error) => Health::beside(cluster, Control::Lost(error().into()))?,
            None => Health::survey(cluster)?,
        };
        Ok(json!({
            "nodes": views::nodes(cluster, &health, asked)?.json(),
            "voters": health.control.quorum().map(voters),
            "failures": health.failures(),
            "warnings": health.warnings(),
        }))
    };
    brokers.ask(work).await
}

/// A request that is refused would fill the audit log or that of a controller, once for each refresh.
fn versions(visitor: &Visitor) -> Versions {
    let controllers = &visitor.caller.image.settings().peers().controllers;
    let are_open = controllers.tls.is_none() && controllers.account.is_none();
    match visitor.has_on_cluster(Operation::DescribeConfigs) {
        false => Versions::OfNone,
        true if are_open && !visitor.caller.has_login() => Versions::OfAll,
        true => Versions::OfBrokers,
    }
}

fn voters(quorum: &Quorum) -> Value {
    let age = |ms: i64| (ms >= 0).then(|| quorum.now_ms().saturating_sub(ms).max(0));
    let voter = |it: &Follower| {
        json!({
            "node": it.id,
            "address": quorum.listeners.get(&it.id).map(|it| &it.1),
            "is_active": it.id == quorum.leader,
            "is_silent": quorum.is_silent(it),
            "lag": it.lag,
            "heard_ms": age(it.heard_ms),
            "caught_up_ms": age(it.caught_up_ms),
        })
    };
    quorum.voters.iter().map(voter).collect()
}

pub(super) async fn moves(brokers: Brokers, Query(paging): Query<Paging>) -> Reply {
    if let Some(error) = silence(&brokers) {
        return Err(Failure::from(error()));
    }
    let work = move |cluster: &mut Cluster| {
        let moves = views::reassignments(cluster)?;
        Ok(answer(listed(moves, &paging), gaps::of(cluster)))
    };
    brokers.ask(work).await
}

/// The page takes the rate of records from two answers in which the same number of partitions is counted.
pub(super) async fn totals(brokers: Brokers) -> Reply {
    brokers.visitor.may_describe_cluster()?;
    let has_fenced_brokers = !brokers.visitor.caller.image.fenced_brokers().is_empty();
    let work = move |cluster: &mut Cluster| {
        let all = cluster.topics()?;
        let mut topics = Vec::from_iter(all.iter().filter(|it| !it.is_internal).cloned());
        let (ends, time) = (cluster.ends(&mut topics)?, now_ms());
        let (sizes, disks) = cluster.in_sync_sizes(&all, SizeScope::All)?;
        let mut answer = json!({
            "time": time,
            "written": ends.values().copied().fold(0, i64::saturating_add),
            "counted": ends.len(),
            "is_partial": unknown_ends(&topics, &ends).is_some(),
            "size": disks.iter().map(|it| it.replica_bytes).fold(0, u64::saturating_add),
            "least_free": disks.iter().filter_map(|it| it.usable_bytes).min(),
            "has_all_disks": cluster.absences().is_empty() && !has_fenced_brokers && !disks.iter().any(|it| it.has_failed),
            "gaps": gaps::with_ends(cluster, &topics, &ends),
        });
        // The sum includes the topics that the visitor may not describe.
        let size = sizes.values().copied().fold(0, u64::saturating_add);
        let size = Total::new(size, total_size(&all, &sizes).exact().is_some());
        gaps::set_total(&mut answer, "size_without_replicas", size);
        Ok(answer)
    };
    brokers.ask(work).await
}
