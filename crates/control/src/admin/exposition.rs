//! The /metrics page in the formats that Prometheus reads, and the metrics that have a series for each shard.

use std::fmt;
use std::sync::Arc;

use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::encoding::text::encode;
use prometheus_client::registry::Registry;

use super::client_metrics::OfClients;
use super::families::{OfBroker, Page, process_times};
use super::jmx::OfKafka;
use super::links::OfLinks;
use super::membership::OfMember;
use super::surveyor::Findings;
use super::vitals::RaftFigures;
use crate::io::memory::{anonymous_bytes, resident_bytes};
use crate::node::metrics::{Cell, MemoryCells, ShardMetrics};
use crate::protocol::ApiKey;
use crate::quota::Quota;
use crate::telemetry::Telemetry;

/// The formats of the page.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Format {
    OpenMetrics,
    /// Prometheus's older text format, which all tools read.
    Text,
}

impl Format {
    /// The format for a request with these headers.
    pub(crate) fn accepted(headers: &HeaderMap) -> Format {
        let accept = headers.get(header::ACCEPT).and_then(|it| it.to_str().ok());
        match accept.is_some_and(|it| it.contains("application/openmetrics-text")) {
            true => Format::OpenMetrics,
            false => Format::Text,
        }
    }

    /// The response with a page in this format.
    pub(crate) fn response(self, page: Result<String, fmt::Error>) -> Response {
        match page {
            Ok(page) => ([(header::CONTENT_TYPE, self.content_type())], page).into_response(),
            Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
        }
    }

    fn content_type(self) -> &'static str {
        match self {
            Format::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
            Format::Text => "text/plain; version=0.0.4; charset=utf-8",
        }
    }
}

/// A metric: its name, its help text and its cell. The names of counters get the suffix `_total`.
type Row = (&'static str, &'static str, fn(&ShardMetrics) -> &Cell);

const GAUGES: &[Row] = &[
    ("ringlog_connections", "Open connections", |m| {
        &m.connections
    }),
    ("ringlog_partitions", "Replicas on this broker", |m| {
        &m.partitions
    }),
    (
        "ringlog_leader_partitions",
        "Partitions that this broker leads",
        |m| &m.leader_partitions,
    ),
    (
        "ringlog_under_replicated_partitions",
        "Leader partitions with an out-of-sync replica",
        |m| &m.under_replicated_partitions,
    ),
    (
        "ringlog_under_min_isr_partitions",
        "Leader partitions that reject acks=all, because too few replicas are in sync",
        |m| &m.under_min_isr_partitions,
    ),
    (
        "ringlog_partitions_offline",
        "Partitions that are offline, because a disk failed or their files are damaged",
        |m| &m.poisoned_partitions,
    ),
    (
        "ringlog_damaged_partitions",
        "Partitions with corrupt records on disk",
        |m| &m.damaged_partitions,
    ),
    (
        "ringlog_uncleanable_partitions",
        "Partitions that cannot be compacted, because a segment is damaged",
        |m| &m.uncleanable_partitions,
    ),
    (
        "ringlog_dirty_percent_max",
        "Largest percentage of a log that has not been compacted",
        |m| &m.dirty_percent_max,
    ),
    (
        "ringlog_unreadable_coordinators",
        "Partitions of group, transaction or share coordinators that cannot be read; the broker retries",
        |m| &m.unreadable_coordinators,
    ),
    (
        "ringlog_remote_bytes",
        "Bytes of records in remote storage, of the partitions that this broker leads",
        |m| &m.remote.bytes,
    ),
    (
        "ringlog_remote_copy_lag_bytes",
        "Bytes of closed segments that have not been copied to remote storage, in the partitions that this broker leads",
        |m| &m.remote.lag_bytes,
    ),
    (
        "ringlog_remote_failing_partitions",
        "Partitions whose last attempt to copy, verify or delete remote segments has failed",
        |m| &m.remote.troubled_partitions,
    ),
    (
        "ringlog_remote_cache_bytes",
        "Memory for records from remote storage",
        |m| &m.remote.cache_bytes,
    ),
    (
        "ringlog_audit_waiting_events",
        "Events waiting to be written to the audit file or topic",
        |m| &m.audit_waiting,
    ),
    (
        "ringlog_parked_fetches",
        "Fetches waiting for records",
        |m| &m.parked_fetches,
    ),
    (
        "ringlog_streamed_replicas",
        "Followers on this broker that receive a stream from a Ringlog leader instead of fetching",
        |m| &m.streamed_replicas,
    ),
    (
        "ringlog_partition_load_bytes_per_second",
        "Recent append rate of the core's partitions. Each batch counts as 4 KiB more than its size",
        |m| &m.partition_load,
    ),
    (
        "ringlog_shard_active",
        "1 if adaptive placement uses the core for busy partitions and connections, and 0 if the load does not need it",
        |m| &m.active,
    ),
    (
        "ringlog_stalled_share_partitions",
        "Share-partitions with records that wait because their dead-letter topic does not take them",
        |m| &m.stalled_dead_letters,
    ),
    ("ringlog_share_sessions", "Open share sessions", |m| {
        &m.share_sessions
    }),
    (
        "ringlog_record_cache_bytes",
        "Memory for the newest records of all partitions",
        |m| &m.tail_bytes,
    ),
];

const COUNTERS: &[Row] = &[
    (
        "ringlog_connections_accepted",
        "Connections accepted",
        |m| &m.connections_total,
    ),
    (
        "ringlog_remote_copied_bytes",
        "Bytes of records that were copied to remote storage",
        |m| &m.remote.copied_bytes,
    ),
    (
        "ringlog_remote_loaded_bytes",
        "Bytes of records that were loaded from remote storage",
        |m| &m.remote.loaded_bytes,
    ),
    (
        "ringlog_remote_failed_loads",
        "Reads from remote storage that failed or returned corrupt data",
        |m| &m.remote.failed_loads,
    ),
    (
        "ringlog_audit_dropped_events",
        "Events that could not be written to the audit file or topic",
        |m| &m.audit_dropped,
    ),
    (
        "ringlog_requests_refused",
        "Invalid requests, after which the broker closed the connection",
        |m| &m.refused_requests,
    ),
    (
        "ringlog_received_bytes",
        "Bytes received from clients",
        |m| &m.bytes_in,
    ),
    ("ringlog_sent_bytes", "Bytes sent to clients", |m| {
        &m.bytes_out
    }),
    (
        "ringlog_fetch_memory_bytes",
        "Record bytes sent from memory",
        |m| &m.fetch_tail_bytes,
    ),
    (
        "ringlog_fetch_sendfile_bytes",
        "Record bytes sent from files by sendfile",
        |m| &m.fetch_sendfile_bytes,
    ),
    (
        "ringlog_fetch_copied_bytes",
        "Record bytes of files copied through user space",
        |m| &m.fetch_copied_bytes,
    ),
    (
        "ringlog_fetch_cold_reads",
        "Fetches that read a file",
        |m| &m.cold_reads,
    ),
    (
        "ringlog_disk_read_bytes",
        "Bytes of files read ahead for fetches",
        |m| &m.disk_read_bytes,
    ),
    (
        "ringlog_scrubbed_bytes",
        "Bytes of segments checked for damage",
        |m| &m.scrubbed_bytes,
    ),
    ("ringlog_appended_records", "Records appended", |m| {
        &m.records_in
    }),
    ("ringlog_appended_batches", "Batches appended", |m| {
        &m.batches_in
    }),
    ("ringlog_appended_bytes", "Bytes of batches appended", |m| {
        &m.record_bytes_in
    }),
    (
        "ringlog_duplicate_batches",
        "Duplicate batches of idempotent producers",
        |m| &m.duplicate_batches,
    ),
    (
        "ringlog_dead_letters",
        "Records written to dead-letter topics",
        |m| &m.dead_letters,
    ),
    (
        "ringlog_dropped_dead_letters",
        "Records that could not be written to their dead-letter topic",
        |m| &m.dropped_dead_letters,
    ),
    (
        "ringlog_disk_writes",
        "Writes to segments and journals, including writes to the page cache",
        |m| &m.disk_writes,
    ),
    (
        "ringlog_disk_written_bytes",
        "Bytes written to segments and journals, including padding and writes to the page cache",
        |m| &m.disk_write_bytes,
    ),
    (
        "ringlog_disk_syncs",
        "Syncs of segments and journals",
        |m| &m.disk_syncs,
    ),
    (
        "ringlog_journal_written_bytes",
        "Bytes written to journals, padding included",
        |m| &m.journal_bytes,
    ),
    (
        "ringlog_partition_handovers",
        "Partitions moved to another core",
        |m| &m.handovers,
    ),
    (
        "ringlog_connection_handovers",
        "Connections moved to another core",
        |m| &m.connection_handovers,
    ),
    (
        "ringlog_journal_misses",
        "Small appends for which no journal had room",
        |m| &m.journal_misses,
    ),
    (
        "ringlog_isr_shrinks",
        "ISR shrinks of the partitions that this broker leads",
        |m| &m.isr_shrinks,
    ),
    (
        "ringlog_isr_expands",
        "ISR expansions of the partitions that this broker leads",
        |m| &m.isr_expands,
    ),
    ("ringlog_compactions", "Logs compacted", |m| &m.compactions),
    (
        "ringlog_compaction_read_bytes",
        "Bytes that compactions have read",
        |m| &m.compaction_read_bytes,
    ),
    (
        "ringlog_compaction_written_bytes",
        "Bytes that compactions have written",
        |m| &m.compaction_written_bytes,
    ),
    (
        "ringlog_requests_forwarded",
        "Calls to other cores for their partitions or groups",
        |m| &m.hops,
    ),
    ("ringlog_thread_messages", "Messages between threads", |m| {
        &m.mesh_messages
    }),
];

/// The names under which an earlier release served a metric. Dashboards use them, so both names are on the page.
const FORMER_NAMES: &[(&str, &str)] = &[
    ("ringlog_partitions_offline", "ringlog_poisoned_partitions"),
    ("ringlog_record_cache_bytes", "ringlog_tail_bytes"),
    ("ringlog_fetch_memory_bytes", "ringlog_fetch_tail_bytes"),
    ("ringlog_requests_forwarded", "ringlog_hops"),
    ("ringlog_thread_messages", "ringlog_mesh_messages"),
];

pub(super) fn page(
    shards: &Arc<[ShardMetrics]>,
    findings: Arc<Findings>,
    raft: Option<RaftFigures>,
    telemetry: &Arc<Telemetry>,
    format: Format,
) -> Result<String, fmt::Error> {
    let mut registry = Registry::default();
    registry.register_collector(Box::new(Cells(shards.clone())));
    let of_broker = OfBroker {
        shards: shards.clone(),
        findings,
    };
    registry.register_collector(Box::new(of_broker.clone()));
    registry.register_collector(Box::new(OfMember(of_broker.clone())));
    registry.register_collector(Box::new(OfLinks(of_broker.findings.clone())));
    if let Some(of_kafka) = OfKafka::of_admin_port(of_broker, raft) {
        registry.register_collector(Box::new(of_kafka));
    }
    registry.register_collector(Box::new(OfClients(telemetry.clone())));
    render(&registry, format)
}

pub(super) fn render(registry: &Registry, format: Format) -> Result<String, fmt::Error> {
    let mut text = String::new();
    encode(&mut text, registry)?;
    Ok(match format {
        Format::OpenMetrics => text,
        Format::Text => older_format(&text),
    })
}

/// Converts a page from OpenMetrics. The samples are the same, but a family has the name of its samples.
fn older_format(page: &str) -> String {
    let mut text = String::with_capacity(page.len());
    let mut help = "";
    for line in page.split_inclusive('\n') {
        if let Some(rest) = line.strip_prefix("# HELP ") {
            help = rest.split_once(' ').map_or("\n", |(_, help)| help);
        } else if let Some(rest) = line.strip_prefix("# TYPE ") {
            let (name, kind) = rest.trim_end().split_once(' ').unwrap_or_default();
            let (suffix, kind) = match kind {
                "counter" => ("_total", kind),
                "info" => ("_info", "gauge"),
                "unknown" => ("", "untyped"),
                _ => ("", kind),
            };
            text += &format!("# HELP {name}{suffix} {help}# TYPE {name}{suffix} {kind}\n");
        } else if !line.starts_with('#') {
            text += line;
        }
    }
    text
}

type Labels<const N: usize> = [(&'static str, String); N];

/// All cells of all shards, read when the page is made.
#[derive(Debug)]
struct Cells(Arc<[ShardMetrics]>);

impl Collector for Cells {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let page = &mut Page(encoder);
        for (name, help, cell) in GAUGES {
            names(name).try_for_each(|name| page.gauges(name, help, self.by_shard(*cell)))?;
        }
        for (name, help, cell) in COUNTERS {
            names(name).try_for_each(|name| page.counters(name, help, self.by_shard(*cell)))?;
        }
        let of_apis = |shard: &ShardMetrics| {
            let of = |api: &ApiKey| (api.spec().name, shard.apis.requests(*api));
            ApiKey::ALL.iter().map(of).collect()
        };
        page.counters(
            "ringlog_requests",
            "Requests",
            self.labelled("api", of_apis),
        )?;
        let throttled = |shard: &ShardMetrics| {
            let of = |quota: Quota| (quota.name(), shard.throttled.of(quota).get());
            Quota::ALL.map(of).to_vec()
        };
        let help = "Requests and connections that exceeded a quota";
        page.counters("ringlog_throttled", help, self.labelled("quota", throttled))?;
        let seconds = |shard: &ShardMetrics| {
            let of = |quota: Quota| {
                (
                    quota.name(),
                    shard.throttled_ms.of(quota).get() as f64 / 1e3,
                )
            };
            Quota::ALL.map(of).to_vec()
        };
        let (name, help) = (
            "ringlog_throttle_seconds",
            "Total throttle time of the requests and connections that exceeded a quota",
        );
        page.counters(name, help, self.labelled("quota", seconds))?;
        process(page)?;
        super::certificates::encode(page)?;
        self.memory(page)
    }
}

impl Cells {
    fn memory(&self, page: &mut Page<'_>) -> fmt::Result {
        let sum = |cell: fn(&MemoryCells) -> &Cell| -> u64 {
            self.0.iter().map(|it| cell(&it.memory).get()).sum()
        };
        let percent = sum(|it| &it.budget_percent);
        if percent == 0 {
            return Ok(());
        }
        let counted = [
            ("requests", sum(|it| &it.requests)),
            ("fetches", sum(|it| &it.fetches)),
            ("responses", sum(|it| &it.responses)),
            ("records", sum(|it| &it.records)),
            ("remote_cache", sum(|it| &it.remote_cache)),
            ("client_state", sum(|it| &it.client_state)),
            ("producers", sum(|it| &it.producers)),
            ("aborted_transactions", sum(|it| &it.active_aborts)),
            ("remote_segments", sum(|it| &it.remote_segments)),
        ];
        let total: u64 = counted.iter().map(|it| it.1).sum();
        let other = anonymous_bytes().map(|it| ("other", it.saturating_sub(total)));
        let uses = counted.into_iter().chain(other);
        let series = uses.map(|(name, bytes)| ([("use", name.to_owned())], bytes));
        page.gauges("ringlog_memory_bytes", "Memory usage by purpose", series)?;
        let help = "Size of the memory budgets relative to their full size. A value below 1 means that the budgets were reduced because memory is needed elsewhere";
        page.gauge("ringlog_memory_budget_ratio", help, percent as f64 / 100.0)
    }

    fn by_shard(&self, cell: fn(&ShardMetrics) -> &Cell) -> impl Iterator<Item = (Labels<1>, u64)> {
        let shards = self.0.iter().enumerate();
        shards.map(move |(index, shard)| ([("shard", index.to_string())], cell(shard).get()))
    }

    /// The series of a counter by shard and another label, without the values that were never counted.
    fn labelled<N: Default + PartialOrd>(
        &self,
        label: &'static str,
        counts: impl Fn(&ShardMetrics) -> Vec<(&'static str, N)>,
    ) -> Vec<(Labels<2>, N)> {
        let mut series = Vec::new();
        for (index, shard) in self.0.iter().enumerate() {
            for (value, count) in counts(shard).into_iter().filter(|it| it.1 > N::default()) {
                let labels = [("shard", index.to_string()), (label, value.to_owned())];
                series.push((labels, count));
            }
        }
        series
    }
}

/// The former names of a metric, and then its own.
fn names(name: &str) -> impl Iterator<Item = &str> {
    let former = FORMER_NAMES.iter().filter(move |(today, _)| *today == name);
    former.map(|(_, former)| *former).chain([name])
}

/// All metrics of the process, for a page without Ringlog's own metrics.
#[derive(Clone, Copy, Debug)]
pub(super) struct OfProcess {
    pub started_ms: i64,
}

impl Collector for OfProcess {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let page = &mut Page(encoder);
        process(page)?;
        process_times(page, self.started_ms)
    }
}

/// The kernel's figures for the process. Those that cannot be read are missing.
fn process(page: &mut Page<'_>) -> fmt::Result {
    if let Some(bytes) = resident_bytes() {
        page.gauge(
            "process_resident_memory_bytes",
            "Resident memory of the process",
            bytes,
        )?;
    }
    if let Ok(entries) = std::fs::read_dir("/proc/self/fd") {
        let open = entries.count() as u64;
        page.gauge("process_open_fds", "Open file descriptors", open)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_cell_is_on_the_page() {
        let shards: Arc<[ShardMetrics]> =
            Arc::from([ShardMetrics::default(), ShardMetrics::default()]);
        shards[1].connections.set(7);
        shards[0].fetch_sendfile_bytes.add(100);
        shards[1].hops.add(3);
        shards[0].count_request(ApiKey::Produce, 3);
        shards[0].count_request(ApiKey::Produce, 13);
        for (shard, us) in [(0, 1000), (1, 1001), (1, 99_000_000)] {
            let produce = shards[shard].apis.of(ApiKey::Produce);
            produce.time.observe(us);
            produce.count_error(-1);
        }
        shards[1].throttled(Quota::Fetch, 250);
        let page = |format| page(&shards, Arc::default(), None, &Arc::default(), format).unwrap();
        let (older, page) = (page(Format::Text), page(Format::OpenMetrics));
        assert!(older.contains("\n# TYPE ringlog_disk_syncs_total counter\n"));
        for line in [
            "ringlog_connections{shard=\"1\"} 7",
            "ringlog_connections{shard=\"0\"} 0",
            "ringlog_fetch_sendfile_bytes_total{shard=\"0\"} 100",
            "ringlog_requests_forwarded_total{shard=\"1\"} 3",
            "ringlog_hops_total{shard=\"1\"} 3",
            "ringlog_requests_total{shard=\"0\",api=\"Produce\"} 2",
            "ringlog_throttled_total{shard=\"1\",quota=\"consumer_byte_rate\"} 1",
            "ringlog_throttle_seconds_total{shard=\"1\",quota=\"consumer_byte_rate\"} 0.25",
            "ringlog_requests_by_version_total{api=\"Produce\",version=\"3\"} 1",
            "ringlog_request_errors_total{api=\"Produce\",error=\"UNKNOWN_SERVER_ERROR\"} 3",
            "ringlog_request_seconds_bucket{le=\"0.001\",api=\"Produce\"} 1",
            "ringlog_request_seconds_bucket{le=\"30.0\",api=\"Produce\"} 2",
            "ringlog_request_seconds_count{api=\"Produce\"} 3",
            "# TYPE ringlog_disk_syncs counter",
            "# EOF",
        ] {
            assert!(
                page.lines().any(|found| found == line),
                "{line} is not in\n{page}"
            );
        }
        assert!(page.contains("process_resident_memory_bytes "));
        assert!(!page.contains("api=\"Fetch\""));
    }
}
