//! The part of the screen about one Ringlog broker, from two readings of its metrics page.

use std::collections::BTreeMap;

use ringlog_client::values;
use ringlog_client::values::some;

use super::reading::Reading;
use super::{Headline, count, name};
use crate::commands::table::{Cell, Table};

/// The metrics that should be 0, and their meanings.
const TROUBLES: [(&str, &str); 6] = [
    ("ringlog_partitions_offline", "offline"),
    ("ringlog_cluster_leaderless_partitions", "without a leader"),
    ("ringlog_partitions_out_of_space", "out of disk space"),
    ("ringlog_damaged_partitions", "damaged"),
    ("ringlog_under_min_isr_partitions", "below min ISR"),
    ("ringlog_under_replicated_partitions", "under-replicated"),
];

pub(crate) struct Figures<'a> {
    pub now: &'a Reading,
    pub rates: Reading,
}

impl Figures<'_> {
    pub(crate) fn cluster_id(&self) -> &str {
        self.id("cluster_id")
    }

    /// True if the cluster has no other broker.
    pub(crate) fn is_alone(&self) -> bool {
        self.now.sum("ringlog_cluster_brokers") == 1.0
    }

    pub(crate) fn headline(&self) -> Headline {
        let (now, rates) = (self.now, &self.rates);
        let counts = TROUBLES.map(|(name, meaning)| (now.sum(name) as usize, meaning));
        let counts = counts.into_iter().filter(|(count, _)| *count > 0);
        let mut troubles: Vec<_> = counts
            .map(|(count, meaning)| format!("{} {meaning}", some(count, "partition")))
            .collect();
        let cores = now.by("ringlog_shard_responsive", ["shard"]);
        let hanging = cores.iter().filter(|(_, responds)| **responds == 0.0);
        troubles.extend(hanging.map(|([core], _)| format!("core {core} does not respond")));
        let free = now.by("ringlog_disk_free_bytes", ["directory"]);
        let free = free.into_values().reduce(f64::min);
        let size = |bytes: f64| values::size(bytes as u64);
        let network = format!(
            "{}, in {}/s, out {}/s, memory {}",
            some(now.sum("ringlog_connections") as usize, "connection"),
            size(rates.sum("ringlog_received_bytes_total")),
            size(rates.sum("ringlog_sent_bytes_total")),
            size(now.sum("process_resident_memory_bytes")),
        );
        let host = format!(
            "CPU {:.0}% of {}, {} free, fdatasync p99 {}",
            100.0 * rates.sum("process_cpu_seconds_total") / cores.len().max(1) as f64,
            some(cores.len(), "core"),
            free.map_or("-".to_owned(), size),
            below(rates.p99("ringlog_disk_sync_seconds", "").get("")),
        );
        Headline {
            title: format!("node {}", self.id("node_id")),
            troubles,
            facts: vec![network, host],
        }
    }

    /// The most frequent come first.
    pub(crate) fn requests(&self) -> Table {
        let rates = &self.rates;
        let mut counts = rates.by("ringlog_requests_total", ["api"]);
        counts.retain(|_, rate| *rate > 0.0);
        let times = rates.p99("ringlog_request_seconds", "api");
        let errors = largest_first(rates.by("ringlog_request_errors_total", ["api", "error"]));
        let row = |([api], rate): ([&str; 1], f64)| {
            let error = errors
                .iter()
                .find(|([of, _], rate)| *of == api && *rate > 0.0);
            let error = error.map(|([_, error], rate)| format!("{error} ({}/s)", rate.ceil()));
            vec![
                name(api),
                count(rate),
                Cell::Text(below(times.get(api))),
                Cell::Text(error.unwrap_or_default()),
            ]
        };
        Table {
            columns: &["request", "per_second", "p99", "top_error"],
            rows: largest_first(counts).into_iter().map(row).collect(),
        }
    }

    /// The bytes that each topic takes and gives in a second.
    pub(crate) fn traffic(&self) -> BTreeMap<&str, [u64; 2]> {
        let mut traffic = BTreeMap::<&str, [u64; 2]>::new();
        for (at, way) in ["in", "out"].into_iter().enumerate() {
            let metric = format!("ringlog_topic_{way}_bytes_total");
            for ([topic], bytes) in self.rates.by(&metric, ["topic"]) {
                traffic.entry(topic).or_default()[at] = bytes as u64;
            }
        }
        traffic
    }

    /// The age of the oldest unread record, by group and topic.
    pub(crate) fn lag_seconds(&self) -> BTreeMap<[&str; 2], f64> {
        self.now.by("ringlog_group_lag_seconds", ["group", "topic"])
    }

    fn id(&self, label: &str) -> &str {
        let ids = self.now.by("ringlog_node_info", [label]);
        ids.into_keys().next().map_or("", |[id]| id)
    }
}

fn largest_first<K>(sums: BTreeMap<K, f64>) -> Vec<(K, f64)> {
    let mut sums = Vec::from_iter(sums);
    sums.sort_by(|a, b| b.1.total_cmp(&a.1));
    sums
}

/// The upper bound of a bucket.
fn below(seconds: Option<&f64>) -> String {
    match seconds {
        None => "-".to_owned(),
        Some(seconds) if seconds.is_infinite() => "very long".to_owned(),
        Some(seconds) => format!("< {} ms", (seconds * 1e6).round() / 1e3),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_shows_rates_and_the_worst_first() {
        let earlier = r#"ringlog_requests_total{shard="0",api="Produce"} 100
ringlog_request_seconds_bucket{le="+Inf",api="Produce"} 100"#;
        let now = r#"ringlog_requests_total{shard="0",api="Produce"} 200
ringlog_requests_total{shard="1",api="Produce"} 100
ringlog_request_seconds_bucket{le="0.001",api="Produce"} 150
ringlog_request_seconds_bucket{le="0.0025",api="Produce"} 199
ringlog_request_seconds_bucket{le="+Inf",api="Produce"} 300
ringlog_request_errors_total{api="Produce",error="INVALID_RECORD"} 4
ringlog_partitions_offline{shard="1"} 2
ringlog_group_lag_seconds{group="a",topic="t"} 1.0
ringlog_group_lag_seconds{group="b\",topic=\"\\",topic="t"} 60.0"#;
        let now = Reading::parse(now);
        let rates = now.rates_since(&Reading::parse(earlier), 2.0);
        let figures = Figures { now: &now, rates };
        assert_eq!(figures.headline().troubles, ["2 partitions offline"]);
        let text = figures.requests().text();
        let row = Vec::from_iter(text.lines().nth(1).unwrap().split_whitespace());
        assert_eq!(row.join(" "), "Produce 100 < 2.5 ms INVALID_RECORD (2/s)");
        assert_eq!(figures.lag_seconds()[&[r#"b\",topic=\"\\"#, "t"]], 60.0);
    }
}
