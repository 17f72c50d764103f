//! `/api/shards`: the work of each core.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::extract::State;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::Node;
use super::census::ask;
use crate::http::{Answer, Json};
use crate::io::clock;
use crate::limits::LOAD_WINDOW_MS;
use crate::metrics::{PartitionCensus, PartitionSize};
use crate::protocol::ApiKey;
use crate::visitor::Visitor;
use ringlog_node::mailbox::Question;
use ringlog_node::metrics::ShardMetrics;

/// The counters whose rates the map shows.
const RATES: [&str; 4] = [
    "requests_per_s",
    "forwarded_per_s",
    "in_bytes_per_s",
    "out_bytes_per_s",
];

/// The two readings from which rates come.
pub(super) struct Window {
    earlier: Arc<Reading>,
    later: Arc<Reading>,
}

struct Reading {
    at: Instant,
    took: Duration,
    /// By shard, in the order of [`RATES`].
    counters: Vec<[u64; RATES.len()]>,
    answers: Vec<Option<PartitionCensus>>,
}

pub(super) async fn map(State(node): State<Arc<Node>>, visitor: Visitor) -> Answer {
    visitor.may_describe_cluster()?;
    let metrics = node.pages.metrics.clone();
    let window = node.shards.get(|last| measure(metrics, last)).await?;
    let shards = node.pages.metrics.iter();
    let row = |(shard, metrics)| window.shard(shard, node.pages.launch.cores.get(shard), metrics);
    Ok(Json(json!({
        "now_ms": clock::now().wall.0,
        "window_ms": window.length().as_millis() as u64,
        "shards": Value::from_iter(shards.enumerate().map(row)),
    })))
}

async fn measure(shards: Arc<[ShardMetrics]>, last: Option<Arc<Window>>) -> (Window, Duration) {
    let [shortest, longest] = [LOAD_WINDOW_MS.start(), LOAD_WINDOW_MS.end()];
    let [shortest, longest] = [*shortest, *longest].map(Duration::from_millis);
    let earlier = match last.filter(|it| it.later.at.elapsed() <= longest) {
        Some(last) => last.later.clone(),
        None => read(&shards).await,
    };
    sleep(shortest.saturating_sub(earlier.at.elapsed())).await;
    let later = read(&shards).await;
    let took = later.took;
    (Window { earlier, later }, took)
}

async fn read(shards: &[ShardMetrics]) -> Arc<Reading> {
    let counters = |it: &ShardMetrics| {
        let requests = ApiKey::ALL.iter().map(|api| it.apis.requests(*api)).sum();
        let (bytes_in, bytes_out) = (it.bytes_in.get(), it.bytes_out.get());
        [requests, it.hops.get(), bytes_in, bytes_out]
    };
    let (at, counters) = (Instant::now(), shards.iter().map(counters).collect());
    let answers = ask(shards, Question::Partitions).await;
    Arc::new(Reading {
        at,
        took: at.elapsed(),
        counters,
        answers,
    })
}

impl Window {
    fn length(&self) -> Duration {
        self.later.at - self.earlier.at
    }

    fn shard(&self, shard: usize, core: Option<&usize>, metrics: &ShardMetrics) -> Value {
        let [before, now] = [&self.earlier, &self.later].map(|it| it.answers[shard].as_ref());
        let load = before.zip(now).map(|(before, now)| {
            let used_us = now.cpu_us.saturating_sub(before.cpu_us);
            (used_us as f64 / (now.at_us - before.at_us).max(1) as f64).min(1.0)
        });
        let led = metrics.leader_partitions.get();
        let followed = metrics.partitions.get().saturating_sub(led);
        let biggest = now.iter().flat_map(|it| &it.biggest).map(partition);
        let mut row = json!({
            "shard": shard,
            "core": core,
            "responsive": now.is_some(),
            "active": metrics.active.get() == 1,
            "load": load,
            "connections": metrics.connections.get(),
            "leaders": now.map_or(led, |it| it.leaders),
            "followers": now.map_or(followed, |it| it.followers),
            "offline": metrics.poisoned_partitions.get(),
            "size_bytes": now.map(|it| it.size_bytes),
            "memory_bytes": metrics.tail_bytes.get(),
            "biggest": Value::from_iter(biggest),
        });
        let [before, now] = [&self.earlier, &self.later].map(|it| it.counters[shard]);
        for (at, name) in RATES.into_iter().enumerate() {
            let grown = now[at].saturating_sub(before[at]);
            row[name] = json!(grown as f64 / self.length().as_secs_f64());
        }
        row
    }
}

fn partition(partition: &PartitionSize) -> Value {
    json!({
        "topic": &*partition.topic,
        "partition": partition.partition.get(),
        "size_bytes": partition.size_bytes,
        "leads": partition.leads,
    })
}
