//! The part of the screen about the whole cluster. It needs only Kafka's protocol: rates come from two readings of offsets.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use ringlog_client::admin::groups::{Committed, Group, ahead_by_topic};
use ringlog_client::admin::health::added_replicas;
use ringlog_client::admin::roster::Control;
use ringlog_client::leaders::{Partition, Place, Topic};
use ringlog_client::values::some;
use ringlog_client::{ClientError, Cluster, values};

use super::broker::Figures;
use super::{Headline, count, name};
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
    groups: Vec<Group>,
    committed: Committed,
}

impl Snapshot {
    pub(crate) fn take(cluster: &mut Cluster) -> Result<Snapshot, ClientError> {
        let control = cluster.control_within(ELECTION)?;
        let lacks_controller = matches!(control, Control::Lost(_));
        let mut topics = cluster.topics()?;
        // A wait for coordinators would freeze the screen.
        let groups = cluster.list_groups()?;
        let committed = cluster.visible_committed(&groups)?;
        let ends = cluster.ends(&mut topics)?;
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
            at: Instant::now(),
            sizes: cluster.visible_sizes()?,
            cluster_id: cluster.id().to_owned(),
            nodes: cluster
                .nodes()
                .into_iter()
                .filter(|it| cluster.is_up(*it))
                .count(),
            topics,
            groups,
            committed,
        })
    }

    pub(crate) fn headline(&self, earlier: &Snapshot) -> Headline {
        let topics = || self.topics.iter().filter(|it| !it.is_internal);
        let all = || self.topics.iter().flat_map(|it| &it.partitions);
        let offline = all().filter(|it| it.leader < 0).count();
        let counts = [
            (offline, "offline"),
            (self.under_replicated, "under-replicated"),
        ];
        let counts = counts.into_iter().filter(|(count, _)| *count > 0);
        let written = self.rates(&self.ends, &earlier.ends, earlier);
        let rate: f64 = topics().filter_map(|it| written.get(&*it.name)).sum();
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
                    some(topics().count(), "topic"),
                    some(topics().map(|it| it.partitions.len()).sum(), "partition"),
                    some(self.groups.len(), "group"),
                    some(rate.ceil() as usize, "record") + "/s",
                ]
                .join(", "),
            ],
        }
    }

    /// The busiest come first. A broker knows the bytes of the whole cluster only if it is alone.
    pub(crate) fn topics(&self, earlier: &Snapshot, broker: Option<&Figures>) -> Table {
        let written = self.rates(&self.ends, &earlier.ends, earlier);
        let mut sizes = BTreeMap::<&str, u64>::new();
        for ((topic, _), bytes) in &self.sizes {
            *sizes.entry(topic).or_default() += bytes;
        }
        let traffic = broker.filter(|it| it.is_alone()).map(Figures::traffic);
        let rate = |topic: &Topic| written.get(&*topic.name).map_or(0, |it| it.ceil() as u64);
        let bytes = |topic: &Topic| traffic.as_ref()?.get(&*topic.name).copied();
        let mut topics = Vec::from_iter(self.topics.iter().filter(|it| !it.is_internal));
        topics.sort_by_cached_key(|it| {
            std::cmp::Reverse((rate(it), bytes(it), sizes.get(&*it.name).copied()))
        });
        let row = |topic: &Topic| {
            let size = sizes.get(&*topic.name);
            let mut row = vec![
                name(&topic.name),
                Cell::Count(topic.partitions.len() as i64),
                size.map_or(Cell::None, |bytes| Cell::Bytes(*bytes)),
                Cell::Count(rate(topic) as i64),
            ];
            if traffic.is_some() {
                row.extend(bytes(topic).unwrap_or_default().map(Cell::Bytes));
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
        let written = self.rates(&self.ends, &earlier.ends, earlier);
        let ages = broker.filter(|it| it.is_alone()).map(Figures::lag_seconds);
        // In a shorter time, a group that keeps up may have committed nothing.
        let has_rates = (self.at - earlier.at).as_secs_f64() >= 2.0 * COMMIT_INTERVAL_S;
        let (mut rows, none) = (Vec::new(), BTreeMap::new());
        for group in &self.groups {
            let offsets = self.committed.get(&group.name).unwrap_or(&none);
            let before = earlier.committed.get(&group.name).unwrap_or(&none);
            let read = self.rates(offsets, before, earlier);
            for (topic, lag) in ahead_by_topic(&self.ends, offsets) {
                let [read, written] = [&read, &written].map(|it| *it.get(topic).unwrap_or(&0.0));
                let mut row = vec![
                    name(&group.name),
                    name(topic),
                    name(&group.state.to_lowercase()),
                    if has_rates { count(read) } else { Cell::None },
                    Cell::Count(lag),
                ];
                row.extend(ages.as_ref().map(|ages| {
                    let age = ages.get(&[&*group.name, topic]);
                    age.map_or(Cell::None, |it| {
                        Cell::Duration((it.round() as i64).max(lag.min(1)) * 1000)
                    })
                }));
                let trend = has_rates.then(|| trend(lag as f64, read, written));
                row.push(Cell::Text(trend.unwrap_or_default()));
                rows.push((lag, row));
            }
        }
        rows.sort_by_key(|(lag, _)| std::cmp::Reverse(*lag));
        Table {
            columns: match ages {
                Some(_) => &["group", "topic", "state", "read/s", "lag", "age", "trend"],
                None => &["group", "topic", "state", "read/s", "lag", "trend"],
            },
            rows: rows.into_iter().map(|(_, row)| row).collect(),
        }
    }

    /// The growth of offsets in each second, by topic.
    fn rates<'a>(
        &self,
        now: &'a BTreeMap<Place, i64>,
        before: &BTreeMap<Place, i64>,
        earlier: &Snapshot,
    ) -> BTreeMap<&'a str, f64> {
        let seconds = (self.at - earlier.at).as_secs_f64().max(1e-3);
        let growth = ahead_by_topic(now, before).into_iter();
        growth.map(|(it, by)| (it, by as f64 / seconds)).collect()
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
        assert_eq!(ahead_by_topic(&now, &before), BTreeMap::from([("t", 5)]));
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
