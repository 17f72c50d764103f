//! `/api/session` and `/api/overview`. They show this node's own state, so they work while the cluster does not.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use ringlog_client::values::{now_ms, size};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::time::sleep;

use super::Console;
use super::history::{Sample, counted};
use super::http::{Answer, Failure, Json, Query};
use super::login::{listener, route};
use super::visitor::Visitor;
use crate::admin::surveyor::Findings;
use crate::base::NodeId;
use crate::metadata::{Broker, ClusterImage};
use crate::tools::commands::status::is_nearly_full;
use ringlog_node::metrics::{Cell, ShardMetrics};

const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);
const SAMPLES_PER_DISK_READING: usize = 6;

/// The same as in the alert for a disk that hangs.
const DISK_WAIT_US_MAX: u64 = 10_000_000;

/// The least time between two comparisons of images. Each takes time for each topic.
const COMPARISON_INTERVAL: Duration = Duration::from_secs(1);

/// Takes samples until the process ends.
pub(super) async fn sample(console: Arc<Console>) {
    for round in (0..SAMPLES_PER_DISK_READING).rev().cycle() {
        let sample = Sample::take(now_ms(), &console.pages.metrics);
        console.history().add_sample(sample);
        console.workers.expire();
        console.replayed.expire();
        if round == 0 {
            for (directory, volume) in console.pages.surveyor.volumes().await {
                let mut history = console.history();
                history.add_disk(now_ms(), directory, volume.usable_bytes);
            }
        }
        sleep(SAMPLE_INTERVAL).await;
    }
}

/// Notes the changes of the cluster until the process ends.
pub(super) async fn follow(console: Arc<Console>, mut images: watch::Receiver<Arc<ClusterImage>>) {
    let mut old = images.borrow_and_update().clone();
    let text = format!("Broker {} started.", old.settings().node_id.get());
    console.history().add_event(now_ms(), "start", text, None);
    while images.changed().await.is_ok() {
        let new = images.borrow_and_update().clone();
        console.history().add_changes(now_ms(), &old, &new);
        old = new;
        sleep(COMPARISON_INTERVAL).await;
    }
}

pub(super) async fn session(State(console): State<Arc<Console>>, visitor: Visitor) -> Answer {
    let (caller, image) = (&visitor.caller, &visitor.caller.image);
    let why_not = |result: Result<(), Failure>| result.err().map(|failure| failure.why);
    let this = image.broker(image.settings().node_id);
    Ok(Json(json!({
        "version": env!("CARGO_PKG_VERSION"),
        "node": image.settings().node_id.get(),
        "cluster_id": image.cluster_id(),
        "kafka": this.and_then(|this| address(&console, image, this)),
        "user": caller.has_login().then_some(&caller.principal.name),
        "key_url": visitor.key_port.map(|port| format!("http://127.0.0.1:{port}/")),
        "may_write": visitor.is_trusted,
        "why_not_write": why_not(visitor.may_write()),
        "may_read_records": visitor.is_trusted,
        "why_not_read_records": why_not(visitor.may_read_records()),
        "why_no_cluster": why_not(route(&console, &visitor).map(drop)),
    })))
}

/// The address of a broker for the clients of the console's listener.
fn address(console: &Console, image: &ClusterImage, broker: &Broker) -> Option<String> {
    let (name, _) = listener(console, image.settings())?;
    let endpoint = broker.endpoints.iter().find(|it| it.listener == name)?;
    Some(match endpoint.host.contains(':') {
        true => format!("[{}]:{}", endpoint.host, endpoint.port),
        false => format!("{}:{}", endpoint.host, endpoint.port),
    })
}

#[derive(Deserialize)]
pub(super) struct Since {
    since: Option<i64>,
}

pub(super) async fn overview(
    State(console): State<Arc<Console>>,
    visitor: Visitor,
    Query(asked): Query<Since>,
) -> Answer {
    visitor.may_describe_cluster()?;
    let (image, shards) = (&visitor.caller.image, &console.pages.metrics);
    let findings = console.pages.surveyor.findings(shards.clone()).await;
    let now = Sample::take(now_ms(), shards);
    let mut census = Census::of(image);
    // A broker without a cluster stays the leader of a partition whose disk has failed.
    let failed = total(shards, |it| &it.poisoned_partitions);
    census.offline = census
        .offline
        .max(if image.is_alone() { failed } else { 0 });
    let fenced = image.fenced_brokers();
    let (level, text) = match console.pages.surveyor.vitals().read().trouble() {
        Some(why) => ("critical", format!("This page may be outdated: {why}.")),
        None => health(&census, failed, shards, &findings),
    };
    let mut brokers = Vec::from_iter(image.brokers().chain(&fenced));
    brokers.sort_by_key(|it| it.id);
    let node = |broker: &Broker| {
        let (leaders, replicas) = census.nodes.get(&broker.id).copied().unwrap_or_default();
        json!({
            "id": broker.id.get(),
            "address": address(&console, image, broker),
            "rack": broker.rack,
            "is_this": broker.id == image.settings().node_id,
            "is_down": fenced.iter().any(|it| it.id == broker.id),
            "leaders": leaders,
            "replicas": replicas,
        })
    };
    let history = console.history();
    let disks = findings.volumes.iter().map(|(directory, volume)| {
        let (total, free) = (volume.total_bytes, volume.usable_bytes);
        let full_at = history.full_at(now.time, directory, free);
        json!({"directory": directory, "total": total, "free": free, "full_at": full_at})
    });
    Ok(Json(json!({
        "time": now.time,
        "started": findings.node.started_ms,
        "health": {"level": level, "text": text},
        "topics": image.topics().len(),
        "partitions": census.partitions,
        "offline_partitions": census.offline,
        "under_replicated_partitions": census.under_replicated,
        "nodes": brokers.into_iter().map(node).collect::<Value>(),
        "connections": total(shards, |it| &it.connections),
        "size": findings.summary.size_bytes,
        "counters": {"in_bytes": now.in_bytes, "out_bytes": now.out_bytes, "in_records": now.in_records},
        "produce_p99_ms": history.produce_p99_ms(&now),
        "disks": disks.collect::<Value>(),
        "history": history.points(asked.since.unwrap_or(0)),
        "events": history.events(now.time),
    })))
}

fn total(shards: &[ShardMetrics], cell: fn(&ShardMetrics) -> &Cell) -> usize {
    shards.iter().map(|it| cell(it).get() as usize).sum()
}

/// The partitions of the cluster.
#[derive(Default)]
struct Census {
    partitions: usize,
    offline: usize,
    under_replicated: usize,
    /// The leaders and the replicas on each broker.
    nodes: BTreeMap<NodeId, (usize, usize)>,
}

impl Census {
    fn of(image: &ClusterImage) -> Census {
        let mut census = Census::default();
        for partition in image.topics().flat_map(|topic| &topic.partitions) {
            census.partitions += 1;
            // As in the commands and the metrics, an offline partition is not also under-replicated.
            let is_offline = partition.leader.get() < 0;
            census.offline += usize::from(is_offline);
            census.under_replicated += usize::from(!is_offline && partition.lacks_replica());
            for node in &partition.replicas {
                let (leaders, replicas) = census.nodes.entry(*node).or_default();
                *leaders += usize::from(*node == partition.leader);
                *replicas += 1;
            }
        }
        census
    }
}

/// The level and the sentence of the worst problem.
fn health(
    census: &Census,
    failed: usize,
    shards: &[ShardMetrics],
    findings: &Findings,
) -> (&'static str, String) {
    let hanging = findings.responsive.iter().filter(|it| !**it).count();
    let (full, cluster) = (
        findings.summary.out_of_space as usize,
        &findings.summary.cluster,
    );
    let silent = findings.contact.voter.map_or(0, |it| it.silent_voters);
    for (level, count, noun, one, many) in [
        (
            "critical",
            census.offline,
            "partition",
            "is offline",
            "are offline",
        ),
        (
            "critical",
            cluster.under_min_isr,
            "partition",
            "refuses acks=all for lack of replicas",
            "refuse acks=all for lack of replicas",
        ),
        (
            "critical",
            full,
            "partition",
            "has no disk space",
            "have no disk space",
        ),
        (
            "critical",
            failed,
            "replica",
            "has had a disk error",
            "have had a disk error",
        ),
        (
            "critical",
            usize::from(findings.summary.disk_wait_us > DISK_WAIT_US_MAX),
            "disk",
            "of this broker hangs",
            "",
        ),
        (
            "warning",
            hanging,
            "core",
            "does not answer",
            "do not answer",
        ),
        (
            "warning",
            cluster.fenced_brokers,
            "broker",
            "is down",
            "are down",
        ),
        ("warning", silent, "controller", "is down", "are down"),
        (
            "warning",
            census.under_replicated,
            "partition",
            "lacks a replica",
            "lack a replica",
        ),
        (
            "warning",
            total(shards, |it| &it.remote.troubled_partitions),
            "replica",
            "of this broker cannot use remote storage",
            "of this broker cannot use remote storage",
        ),
    ] {
        if count > 0 {
            let verb = if count == 1 { one } else { many };
            return (level, format!("{} {verb}.", counted(count, noun)));
        }
    }
    let mut volumes = findings.volumes.iter();
    match volumes.find(|(_, it)| is_nearly_full(it.usable_bytes, it.total_bytes)) {
        Some((directory, volume)) => {
            let free = size(volume.usable_bytes);
            let text = format!("The disk of {directory} has only {free} free.");
            ("warning", text)
        }
        None if census.partitions == 0 => {
            ("ok", "The cluster is ready for its first topic.".into())
        }
        None => ("ok", "All partitions are online and in sync.".into()),
    }
}
