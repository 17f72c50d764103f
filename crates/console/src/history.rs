//! The figures and the changes of the last hour, for the overview. They are in memory only.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use serde_json::{Value, json};

use crate::control::story::differences;
use crate::limits::{CONSOLE_EVENTS_MAX, CONSOLE_HISTORY_MS_MAX};
use crate::metadata::{ClusterImage, Topic};
use crate::protocol::ApiKey;
use ringlog_node::metrics::{BUCKETS_US, Cell, ShardMetrics};

/// The time for which a disk must have been watched before its growth counts.
const TREND_MS_MIN: i64 = 600_000;

/// The counters of all shards at one time.
#[derive(Clone, Debug, Default)]
pub(super) struct Sample {
    pub time: i64,
    pub in_bytes: u64,
    pub out_bytes: u64,
    pub in_records: u64,
    /// The produce requests, by their duration.
    produces: [u64; BUCKETS_US.len() + 1],
}

impl Sample {
    pub(super) fn take(time: i64, shards: &[ShardMetrics]) -> Sample {
        let mut sample = Sample {
            time,
            ..Sample::default()
        };
        for shard in shards {
            sample.in_bytes += shard.record_bytes_in.get();
            sample.in_records += shard.records_in.get();
            let fetched = [
                &shard.fetch_tail_bytes,
                &shard.fetch_sendfile_bytes,
                &shard.fetch_copied_bytes,
            ];
            sample.out_bytes += fetched.map(Cell::get).iter().sum::<u64>();
            let produces = shard.apis.if_used(ApiKey::Produce);
            let counts = produces.iter().flat_map(|it| &it.time.counts);
            for (sum, count) in sample.produces.iter_mut().zip(counts) {
                *sum += count.get();
            }
        }
        sample
    }

    /// The 99th percentile of the produce requests since an earlier sample, interpolated as Prometheus does.
    fn produce_p99_ms(&self, earlier: &Sample) -> Option<f64> {
        let pairs = self.produces.iter().zip(earlier.produces);
        let counts = pairs.map(|(now, then)| now.saturating_sub(then) as f64);
        let mut rank = counts.clone().sum::<f64>() * 0.99;
        let mut lower = 0.0;
        for (bucket, count) in counts.enumerate() {
            let upper = BUCKETS_US.get(bucket).map_or(lower, |us| *us as f64);
            if count > 0.0 && count >= rank {
                return Some((lower + (upper - lower) * rank / count).round() / 1000.0);
            }
            (rank, lower) = (rank - count, upper);
        }
        None
    }

    fn point(&self, earlier: &Sample) -> Value {
        let seconds = (self.time - earlier.time).max(1) as f64 / 1000.0;
        let rate =
            |now: u64, then| (now.saturating_sub(then) as f64 / seconds * 10.0).round() / 10.0;
        json!({
            "time": self.time,
            "in_bytes": rate(self.in_bytes, earlier.in_bytes),
            "out_bytes": rate(self.out_bytes, earlier.out_bytes),
            "in_records": rate(self.in_records, earlier.in_records),
            "produce_p99_ms": self.produce_p99_ms(earlier),
        })
    }
}

#[derive(Debug)]
struct Event {
    time: i64,
    kind: &'static str,
    text: String,
    topic: Option<Arc<str>>,
}

/// All lists are oldest first.
#[derive(Debug, Default)]
pub(super) struct History {
    samples: VecDeque<Sample>,
    /// The times and the free bytes of each directory.
    disks: BTreeMap<String, VecDeque<(i64, u64)>>,
    events: VecDeque<Event>,
}

/// True for the last hour. A time in the future is from before the clock was set back.
pub(super) fn is_recent(time: i64, now: i64) -> bool {
    (now - CONSOLE_HISTORY_MS_MAX..=now).contains(&time)
}

impl History {
    pub(super) fn add_sample(&mut self, sample: Sample) {
        self.samples.retain(|it| is_recent(it.time, sample.time));
        self.samples.push_back(sample);
    }

    pub(super) fn add_disk(&mut self, now: i64, directory: String, free: u64) {
        let readings = self.disks.entry(directory).or_default();
        readings.retain(|it| is_recent(it.0, now));
        readings.push_back((now, free));
    }

    pub(super) fn add_event(
        &mut self,
        time: i64,
        kind: &'static str,
        text: String,
        topic: Option<&Topic>,
    ) {
        if self.events.len() == CONSOLE_EVENTS_MAX {
            self.events.pop_front();
        }
        self.events.push_back(Event {
            time,
            kind,
            text,
            topic: topic.map(|it| it.name.clone()),
        });
    }

    /// Adds the difference between two images as events.
    pub(super) fn add_changes(&mut self, now: i64, old: &ClusterImage, new: &ClusterImage) {
        for topic in old.topics().filter(|it| new.topic_by_id(it.id).is_none()) {
            let text = format!("Deleted the topic {}.", topic.name);
            self.add_event(now, "topic", text, None);
        }
        let mut moved = 0;
        for topic in new.topics() {
            match old.topic_by_id(topic.id) {
                Some(before) if Arc::ptr_eq(before, topic) => {}
                Some(before) => {
                    let pairs = before.partitions.iter().zip(&topic.partitions);
                    moved += pairs.filter(|(a, b)| a.leader != b.leader).count();
                    self.add_changes_of_topic(now, before, topic);
                }
                None => {
                    let size = counted(topic.partitions.len(), "partition");
                    let text = format!("Created the topic {} with {size}.", topic.name);
                    self.add_event(now, "topic", text, Some(topic));
                }
            }
        }
        if moved > 0 {
            let text = format!("The leader of {} changed.", counted(moved, "partition"));
            self.add_event(now, "leaders", text, None);
        }
        self.add_changes_of_brokers(now, old, new);
    }

    fn add_changes_of_topic(&mut self, now: i64, old: &Topic, new: &Topic) {
        let (name, from, to) = (&new.name, old.partitions.len(), new.partitions.len());
        if from != to {
            let text = format!("The topic {name} grew from {from} to {to} partitions.");
            self.add_event(now, "topic", text, Some(new));
        }
        // The permission for the overview is not that for the values of settings.
        if let Some(names) = changed_names(&old.overrides, &new.overrides) {
            let text = format!("Changed {names} of the topic {name}.");
            self.add_event(now, "settings", text, Some(new));
        }
    }

    fn add_changes_of_brokers(&mut self, now: i64, old: &ClusterImage, new: &ClusterImage) {
        for (with, without, verb) in [(new, old, "joined"), (old, new, "left")] {
            for broker in with.brokers().filter(|it| without.broker(it.id).is_none()) {
                let text = format!("Broker {} {verb} the cluster.", broker.id.get());
                self.add_event(now, "node", text, None);
            }
        }
        let (none, this) = (BTreeMap::new(), new.settings().node_id);
        for (owner, node) in [("all brokers", None), ("this broker", Some(this))] {
            let [old, new] = [old, new].map(|image| image.broker_configs(node).unwrap_or(&none));
            if let Some(names) = changed_names(old, new) {
                let text = format!("Changed {names} of {owner}.");
                self.add_event(now, "settings", text, None);
            }
        }
    }

    /// The rates between the samples after a time.
    pub(super) fn points(&self, since: i64) -> Value {
        let pairs = self.samples.iter().skip(1).zip(&self.samples);
        let pairs = pairs.filter(|(sample, _)| sample.time > since);
        pairs.map(|(it, earlier)| it.point(earlier)).collect()
    }

    /// Of about the last minute.
    pub(super) fn produce_p99_ms(&self, now: &Sample) -> Option<f64> {
        let mut samples = self.samples.iter();
        now.produce_p99_ms(samples.find(|it| it.time >= now.time - 60_000)?)
    }

    /// The time at which a disk is full, if it goes on as in the last hour.
    pub(super) fn full_at(&self, now: i64, directory: &str, free: u64) -> Option<i64> {
        let (then, was_free) = *self.disks.get(directory)?.front()?;
        let used = was_free.checked_sub(free).filter(|used| *used > 0)?;
        let left_ms = free as f64 / used as f64 * (now - then) as f64;
        let is_in_sight = left_ms < 365.0 * 86_400_000.0;
        (now - then >= TREND_MS_MIN && is_in_sight).then(|| now + left_ms as i64)
    }

    /// Newest first.
    pub(super) fn events(&self, now: i64) -> Value {
        let events = self.events.iter().rev();
        let json = |it: &Event| json!({"time": it.time, "kind": it.kind, "text": it.text, "topic": it.topic.as_deref()});
        let events = events.filter(|it| is_recent(it.time, now));
        events.map(json).collect()
    }
}

fn changed_names(old: &BTreeMap<String, String>, new: &BTreeMap<String, String>) -> Option<String> {
    let names: Vec<_> = differences(old, new).map(|(name, _)| name).collect();
    (!names.is_empty()).then(|| format!("{:.200}", names.join(", ")))
}

/// A number with its noun, as in `2 partitions`.
pub(super) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_those_between_two_samples() {
        let shards = [ShardMetrics::default(), ShardMetrics::default()];
        let observe = |shard: usize, us| shards[shard].apis.of(ApiKey::Produce).time.observe(us);
        let mut history = History::default();
        observe(0, 20_000_000);
        history.add_sample(Sample::take(0, &shards));
        (0..100).for_each(|n| observe(n % 2, 700));
        shards[1].record_bytes_in.add(5_000);
        history.add_sample(Sample::take(10_000, &shards));
        history.add_sample(Sample::take(20_000, &shards));
        let points = history.points(0);
        assert_eq!(points[0]["in_bytes"], 500.0);
        assert_eq!(points[0]["produce_p99_ms"], 0.995);
        assert_eq!(points[1]["produce_p99_ms"], Value::Null);
        assert_eq!(history.points(10_000), json!([points[1]]));
        history.add_sample(Sample::take(CONSOLE_HISTORY_MS_MAX + 15_000, &shards));
        assert_eq!(history.samples.len(), 2);
    }

    #[test]
    fn only_a_disk_that_has_filled_for_a_while_has_a_forecast() {
        let mut history = History::default();
        history.add_disk(0, "d".to_owned(), 1_000);
        assert_eq!(
            history.full_at(TREND_MS_MIN, "d", 750),
            Some(4 * TREND_MS_MIN)
        );
        assert_eq!(history.full_at(TREND_MS_MIN - 1, "d", 750), None);
        assert_eq!(history.full_at(TREND_MS_MIN, "d", 1_000), None);
        assert_eq!(history.full_at(TREND_MS_MIN, "d", 2_000), None);
    }
}
