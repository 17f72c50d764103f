//! The part of the screen about the whole cluster. It needs only Kafka's protocol: rates come from two readings of offsets.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use ringlog_client::admin::groups::GroupList;
use ringlog_client::admin::health::added_replicas;
use ringlog_client::admin::lags::{self, GroupProgress, Progress};
use ringlog_client::admin::roster::Control;
use ringlog_client::admin::sizes::{SizeScope, total_size};
use ringlog_client::leaders::{Partition, Place, Topic};
use ringlog_client::offsets::{growth, places};
use ringlog_client::total::Total;
use ringlog_client::values::some;
use ringlog_client::{ClientError, Cluster, values};

use super::broker::Figures;
use super::{Headline, name};
use crate::commands::table::{Cell, Table};

/// A lag moves by about one commit of its group, even if the group keeps up. Clients commit every five seconds by default.
const COMMIT_INTERVAL_S: f64 = 5.0;

/// How long a reading waits for the active controller. The screen stands still meanwhile.
const ELECTION: Duration = Duration::from_secs(2);

/// One reading of a cluster.
pub(crate) struct Snapshot {
    pub at: Instant,
    pub cluster_id: String,
    nodes: usize,
    /// The brokers that have replicas, but are fenced or do not answer.
    down: usize,
    lacks_controller: bool,
    under_replicated: usize,
    topics: Vec<Topic>,
    ends: BTreeMap<Place, i64>,
    sizes: BTreeMap<Place, u64>,
    groups: GroupList,
    progress: GroupProgress,
}

impl Snapshot {
    pub(crate) fn take(cluster: &mut Cluster) -> Result<Snapshot, ClientError> {
        let control = cluster.control_within(ELECTION)?;
        let lacks_controller = matches!(control, Control::Lost(_));
        let mut topics = cluster.topics()?;
        let groups = cluster.survey_groups(&topics)?;
        let mut progress = cluster.progress(&groups.groups, &topics)?;
        let starts = cluster.starts_for(&progress, &topics)?;
        let (ends, at) = (cluster.ends(&mut topics)?, Instant::now());
        lags::measure(&mut progress, &starts, &ends);
        let replicas = topics
            .iter()
            .flat_map(|it| &it.partitions)
            .flat_map(|it| &it.replicas);
        let down = BTreeSet::from_iter(replicas.filter(|it| !cluster.is_up(**it))).len();
        Ok(Snapshot {
            ends,
            down,
            lacks_controller,
            under_replicated: under_replicated(cluster, &topics, &control),
            at,
            sizes: cluster.visible_in_sync_sizes(&topics, SizeScope::All)?,
            cluster_id: cluster.id().to_owned(),
            nodes: cluster
                .nodes()
                .into_iter()
                .filter(|it| cluster.is_up(*it))
                .count(),
            topics,
            groups,
            progress,
        })
    }

    pub(crate) fn headline(&self, earlier: &Snapshot) -> Headline {
        let listed = self.topics.iter().filter(|it| !it.is_internal);
        let all = || self.topics.iter().flat_map(|it| &it.partitions);
        let offline = all().filter(|it| it.leader < 0).count();
        let counts = [
            (offline, "offline"),
            (self.under_replicated, "under-replicated"),
        ];
        let counts = counts.into_iter().filter(|(count, _)| *count > 0);
        let written = self.written(listed.flat_map(places), earlier);
        let amount = |total: Total, noun: &str| total.text(|it| some(it as usize, noun));
        Headline {
            title: "cluster".to_owned(),
            troubles: counts
                .map(|(count, state)| format!("{} {state}", some(count, "partition")))
                .chain((self.down > 0).then(|| format!("{} down", some(self.down, "broker"))))
                .chain(
                    self.lacks_controller
                        .then(|| "no active controller".to_owned()),
                )
                .collect(),
            facts: vec![
                [
                    some(self.nodes, "node"),
                    some(self.topics.len(), "topic"),
                    some(all().count(), "partition"),
                    amount(self.groups.count(), "group").unwrap_or("groups unknown".to_owned()),
                    amount(written, "record")
                        .map_or("records/s unknown".to_owned(), |it| it + "/s"),
                ]
                .join(", "),
            ],
        }
    }

    /// The busiest come first. A broker knows the bytes of the whole cluster only if it is alone.
    pub(crate) fn topics(&self, earlier: &Snapshot, broker: Option<&Figures>) -> Table {
        let traffic = broker.filter(|it| it.is_alone()).map(Figures::traffic);
        let rate = |topic: &Topic| self.written(places(topic), earlier);
        let size = |topic: &Topic| total_size([topic], &self.sizes);
        let bytes = |topic: &Topic| traffic.as_ref()?.get(&*topic.name).copied();
        let mut topics = Vec::from_iter(self.topics.iter().filter(|it| !it.is_internal));
        topics.sort_by_cached_key(|it| Reverse((rate(it).rank(), bytes(it), size(it).rank())));
        let row = |topic: &Topic| {
            let mut row = vec![
                name(&topic.name),
                Cell::Count(topic.partitions.len() as i64),
                Cell::bytes(size(topic)),
                Cell::count(rate(topic)),
            ];
            if traffic.is_some() {
                // The metrics page omits the smallest topics of a large broker.
                row.extend(
                    bytes(topic).map_or([const { Cell::Unknown }; 2], |it| it.map(Cell::Bytes)),
                );
            }
            row
        };
        Table {
            columns: match traffic {
                Some(_) => &["topic", "partitions", "size", "records/s", "in/s", "out/s"],
                None => &["topic", "partitions", "size", "records/s"],
            },
            rows: topics.into_iter().map(row).collect(),
        }
    }

    /// The largest lags come first.
    pub(crate) fn groups(&self, earlier: &Snapshot, broker: Option<&Figures>) -> Table {
        let ages = broker.filter(|it| it.is_alone()).map(Figures::lag_seconds);
        // In a shorter time, a group that keeps up may have committed nothing.
        let has_rates = (self.at - earlier.at).as_secs_f64() >= 2.0 * COMMIT_INTERVAL_S;
        let mut rows = Vec::new();
        for group in &self.groups.groups {
            let topics = self.progress.get(&group.name).map(lags::by_topic);
            for (topic, partitions) in topics.into_iter().flatten() {
                let lag = lags::total(partitions.iter().map(|it| it.1));
                let read = self.read(&group.name, &partitions, earlier);
                let written = self.written(partitions.iter().map(|it| it.0.clone()), earlier);
                let mut row = vec![
                    name(&group.name),
                    name(topic),
                    name(&group.state.to_lowercase()),
                    if has_rates {
                        Cell::count(read)
                    } else {
                        Cell::None
                    },
                    Cell::count(lag),
                ];
                row.extend(
                    ages.as_ref()
                        .map(|ages| age(ages.get(&[&*group.name, topic]), lag)),
                );
                let has_commits = partitions.iter().any(|it| it.1.offset.is_some());
                row.push(Cell::Text(match [lag, read, written].map(Total::exact) {
                    [None, ..] if !has_commits => "no commits".to_owned(),
                    [Some(lag), Some(read), Some(written)] if has_rates => {
                        trend(lag as f64, read as f64, written as f64)
                    }
                    _ => String::new(),
                }));
                rows.push((lag, row));
            }
        }
        rows.sort_by_key(|(lag, _)| Reverse(lag.rank()));
        Table {
            columns: match ages {
                Some(_) => &["group", "topic", "state", "read/s", "lag", "age", "trend"],
                None => &["group", "topic", "state", "read/s", "lag", "trend"],
            },
            rows: rows.into_iter().map(|(_, row)| row).collect(),
        }
    }

    /// The records per second that were written to these partitions since an earlier reading.
    fn written(&self, places: impl Iterator<Item = Place>, earlier: &Snapshot) -> Total {
        let records = Total::of(places.map(|it| growth(&earlier.ends, &self.ends, &it)));
        per_second(records, self.at - earlier.at)
    }

    /// The records per second that a group has committed in these partitions since an earlier reading.
    fn read(&self, group: &str, partitions: &[(&Place, &Progress)], earlier: &Snapshot) -> Total {
        let records = partitions.iter().map(|(place, now)| {
            let before = earlier.progress.get(group)?.get(place)?;
            match now.offset.zip(before.offset) {
                Some((now, before)) => Some(now.saturating_sub(before).max(0).unsigned_abs()),
                // Nobody can have read from a partition that is still empty.
                None => now.lag.filter(|_| now.offset.is_none()),
            }
        });
        per_second(Total::of(records), self.at - earlier.at)
    }
}

/// Rounds up, so that little traffic differs from none.
fn per_second(records: Total, time: Duration) -> Total {
    let rate = records.lower_bound().unwrap_or(0) as f64 / time.as_secs_f64().max(1e-3);
    Total::new(rate.ceil() as u64, records.exact().is_some())
}

/// The age of the oldest unread record. A partition whose lag is unknown may have an older one.
fn age(seconds: Option<&f64>, lag: Total) -> Cell {
    let Some((seconds, records)) = seconds.zip(lag.lower_bound()) else {
        return Cell::None;
    };
    let age = Cell::Duration((seconds.round() as i64).max(i64::from(records > 0)) * 1000);
    match lag.exact() {
        Some(_) => age,
        None => Cell::AtLeast(Box::new(age)),
    }
}

fn under_replicated(cluster: &mut Cluster, topics: &[Topic], control: &Control) -> usize {
    let all = topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)));
    let short =
        Vec::from_iter(all.filter(|(_, it)| it.leader >= 0 && it.isr.len() < it.replicas.len()));
    let adding = added_replicas(cluster, control, !short.is_empty());
    let lacks_old = |(topic, it): &&(&Topic, &Partition)| {
        let added = adding
            .get(&(topic.name.clone(), it.index))
            .map_or(0, Vec::len);
        it.isr.len() + added < it.replicas.len()
    };
    short.iter().filter(lacks_old).count()
}

fn trend(lag: f64, read: f64, written: f64) -> String {
    match lag {
        0.0 => String::new(),
        _ if read == 0.0 => "no commits".to_owned(),
        _ if lag <= 2.0 * COMMIT_INTERVAL_S * written => "keeps up".to_owned(),
        _ if read <= written => "falls behind".to_owned(),
        _ => {
            let seconds = (lag / (read - written)).ceil().min(1e9);
            format!("done in {}", values::duration(seconds as i64 * 1000))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_that_comes_back_is_no_traffic() {
        let offsets = |all: &[(i32, i64)]| -> BTreeMap<Place, i64> {
            let placed = all.iter().map(|(at, it)| (("t".to_owned(), *at), *it));
            placed.collect()
        };
        let now = offsets(&[(0, 15), (1, 9_000), (2, 0)]);
        let before = offsets(&[(0, 10), (2, 700), (3, 1)]);
        let records = Total::of(now.keys().map(|it| growth(&before, &now, it)));
        assert_eq!(
            per_second(records, Duration::from_secs(1)),
            Total::AtLeast(5)
        );
    }

    #[test]
    fn a_trend_says_where_a_lag_goes() {
        for (lag, read, written, expected) in [
            (0.0, 0.0, 0.0, ""),
            (8.0, 0.0, 5.0, "no commits"),
            (400.0, 80.0, 100.0, "keeps up"),
            (9_000.0, 80.0, 100.0, "falls behind"),
            (9_000.0, 150.0, 100.0, "done in 3 min"),
        ] {
            assert_eq!(trend(lag, read, written), expected);
        }
    }
}
