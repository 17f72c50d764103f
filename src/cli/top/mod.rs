//! `ringlog top`: the busiest requests and topics and the slowest groups of one broker, from its metrics page.

mod reading;

use std::collections::BTreeMap;
use std::io::{IsTerminal, stdout};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Args;

use super::admin::AdminArgs;
use super::cluster::table::{self, Cell, Table};
use super::cluster::{CommandError, values};
use reading::Reading;

/// Moves the cursor to the top, and clears the terminal.
const CLEAR: &str = "\x1b[H\x1b[J";

/// The metrics that should be 0, and their meanings.
const TROUBLES: [(&str, &str); 6] = [
    ("ringlog_partitions_offline", "offline"),
    ("ringlog_cluster_leaderless_partitions", "without a leader"),
    ("ringlog_partitions_out_of_space", "out of disk space"),
    ("ringlog_damaged_partitions", "damaged"),
    ("ringlog_under_min_isr_partitions", "below min ISR"),
    ("ringlog_under_replicated_partitions", "under-replicated"),
];

#[derive(Clone, Debug, Args)]
pub struct TopArgs {
    #[command(flatten)]
    admin: AdminArgs,
    /// The time between two screens.
    #[arg(long, value_name = "SECONDS", default_value_t = 2, value_parser = clap::value_parser!(u64).range(1..))]
    interval: u64,
    /// The rows of each table.
    #[arg(long, value_name = "N", default_value_t = 6)]
    rows: usize,
}

/// Shows screens until Ctrl-C, or one screen if the output is no terminal.
pub fn top(args: &TopArgs) -> Result<ExitCode, CommandError> {
    let read = || {
        args.admin
            .metrics()
            .map(|page| (Reading::parse(&page), Instant::now()))
    };
    let (mut earlier, mut then) = read()?;
    loop {
        std::thread::sleep(Duration::from_secs(args.interval));
        let (reading, now) = read()?;
        let rates = reading.rates_since(&earlier, (now - then).as_secs_f64());
        let text = screen(&reading, &rates, args.rows);
        if !stdout().is_terminal() {
            table::print(&text)?;
            return Ok(ExitCode::SUCCESS);
        }
        table::print(&format!("{CLEAR}{text}"))?;
        (earlier, then) = (reading, now);
    }
}

fn screen(now: &Reading, rates: &Reading, rows: usize) -> String {
    let mut text = head(now, rates);
    for mut table in [requests(rates), topics(now, rates), groups(now)] {
        table.rows.truncate(rows);
        if !table.rows.is_empty() {
            text += &format!("\n{}", table.text());
        }
    }
    text
}

fn head(now: &Reading, rates: &Reading) -> String {
    let counts = TROUBLES
        .iter()
        .map(|(name, meaning)| (now.sum(name), meaning));
    let counts = counts.filter(|(count, _)| *count > 0.0);
    let mut troubles: Vec<_> = counts
        .map(|(count, meaning)| format!("{count} partitions {meaning}"))
        .collect();
    let cores = now.by("ringlog_shard_responsive", ["shard"]);
    let hanging = cores.iter().filter(|(_, responds)| **responds == 0.0);
    troubles.extend(hanging.map(|([core], _)| format!("core {core} does not respond")));
    if troubles.is_empty() {
        troubles.push("healthy".to_owned());
    }
    let free = now.by("ringlog_disk_free_bytes", ["directory"]);
    let free = free.into_values().reduce(f64::min);
    let size = |bytes: f64| values::size(bytes as u64);
    format!(
        "{}\n{} connections, in {}/s, out {}/s, CPU {:.0}% of {} cores, memory {}\n{} stored, {} free on the fullest disk, fdatasync p99 {}\n",
        troubles.join(", "),
        now.sum("ringlog_connections"),
        size(rates.sum("ringlog_received_bytes_total")),
        size(rates.sum("ringlog_sent_bytes_total")),
        100.0 * rates.sum("process_cpu_seconds_total") / cores.len().max(1) as f64,
        cores.len(),
        size(now.sum("process_resident_memory_bytes")),
        size(now.sum("ringlog_stored_bytes")),
        free.map_or("-".to_owned(), size),
        below(rates.p99("ringlog_disk_sync_seconds", "").get("")),
    )
}

fn requests(rates: &Reading) -> Table {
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

fn topics(now: &Reading, rates: &Reading) -> Table {
    let [records, bytes_in, bytes_out] = ["in_records", "in_bytes", "out_bytes"]
        .map(|it| rates.by(&format!("ringlog_topic_{it}_total"), ["topic"]));
    let mut topics = largest_first(now.by("ringlog_topic_bytes", ["topic"]));
    let traffic = |topic| of(&bytes_in, topic) + of(&bytes_out, topic);
    topics.sort_by(|a, b| traffic(b.0).total_cmp(&traffic(a.0)));
    let row = |(topic, size)| {
        let sizes = [of(&bytes_in, topic), of(&bytes_out, topic), size];
        let mut row = vec![name(topic[0]), count(of(&records, topic))];
        row.extend(sizes.map(|bytes| Cell::Bytes(bytes as u64)));
        row
    };
    Table {
        columns: &["topic", "records/s", "in/s", "out/s", "size"],
        rows: topics.into_iter().map(row).collect(),
    }
}

fn groups(now: &Reading) -> Table {
    let members = now.by("ringlog_group_members", ["group"]);
    let records = now.by("ringlog_group_lag_records", ["group", "topic"]);
    let lags = largest_first(now.by("ringlog_group_lag_seconds", ["group", "topic"]));
    let row = |(key, seconds): ([&str; 2], f64)| {
        let (members, records) = (of(&members, [key[0]]), of(&records, key));
        let time = Cell::Duration(seconds.round() as i64 * 1000);
        vec![
            name(key[0]),
            name(key[1]),
            count(members),
            count(records),
            time,
        ]
    };
    Table {
        columns: &["group", "topic", "members", "lag", "behind_by"],
        rows: lags.into_iter().map(row).collect(),
    }
}

fn of<K: Ord>(sums: &BTreeMap<K, f64>, key: K) -> f64 {
    sums.get(&key).copied().unwrap_or(0.0)
}

fn largest_first<K>(sums: BTreeMap<K, f64>) -> Vec<(K, f64)> {
    let mut sums = Vec::from_iter(sums);
    sums.sort_by(|a, b| b.1.total_cmp(&a.1));
    sums
}

/// Clients choose the ids of groups, which must not control the terminal.
fn name(text: &str) -> Cell {
    Cell::Text(format!("{:.50}", text.replace(char::is_control, "?")))
}

fn count(value: f64) -> Cell {
    Cell::Count(value.ceil() as i64)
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
    fn a_screen_shows_rates_and_the_worst_first() {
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
        let text = screen(&now, &now.rates_since(&Reading::parse(earlier), 2.0), 1);
        let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
        let lines: Vec<String> = text.lines().map(words).collect();
        assert_eq!(lines[0], "2 partitions offline");
        assert_eq!(lines[5], "Produce 100 < 2.5 ms INVALID_RECORD (2/s)");
        assert_eq!(lines[8..], [r#"b\",topic=\"\\ t 0 0 1 min"#]);
    }
}
