//! The metrics that clients have pushed, until the metrics page shows them.
//!
//! Clients decide on the names and the number of their metrics. So everything has a bound here, and names are changed until
//! Prometheus accepts them.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;

use super::otlp::{self, Item, Kind, Label, Point};
use super::{Client, InstanceId, Telemetry};
use crate::base::MonoMs;
use crate::limits::{
    CLIENT_INSTANCE_IDLE_MS, CLIENT_LABELS_BYTES_MAX, CLIENT_LABELS_MAX, CLIENT_PUSHES_BYTES_MAX,
    CLIENT_SERIES_MAX, CLIENT_TEXT_BYTES_MAX, CLIENTS_SERIES_MAX,
};
use crate::protocol::records::{Codec, inflate};

/// The names of all metrics of Kafka's clients begin with this. With other names, a client could replace metrics of the
/// broker.
const PREFIX: &str = "org.apache.kafka.";

/// Names and values of labels.
pub(crate) type Labels = BTreeMap<String, String>;

/// An accepted push.
#[derive(Clone, Debug)]
pub struct Pushed {
    pub client: Client,
    pub codec: Codec,
    pub metrics: Bytes,
    /// The setting `telemetry.max.bytes`. It also counts for the decompressed metrics.
    pub max_bytes: usize,
    pub interval_ms: i32,
}

/// The metrics of all clients.
#[derive(Default, Debug)]
pub struct ClientMetrics {
    pushers: BTreeMap<InstanceId, Pusher>,
    /// The number of series, and of clients.
    len: usize,
}

/// A client with its metrics.
#[derive(Debug)]
struct Pusher {
    /// The labels that describe the client.
    about: Labels,
    id: String,
    series: BTreeMap<(String, Labels), Value>,
    /// Counts the pushes.
    pushes: u64,
    /// When the client and its metrics are forgotten.
    ends: MonoMs,
}

#[derive(Debug)]
struct Value {
    is_counter: bool,
    value: f64,
    /// The push that the value is from.
    push: u64,
}

/// All series of a metric.
#[derive(Debug)]
pub struct Family<'a> {
    pub is_counter: bool,
    pub series: Vec<Series<'a>>,
}

/// A value of one client.
#[derive(Debug)]
pub struct Series<'a> {
    pub labels: Vec<(&'a str, Cow<'a, str>)>,
    pub value: f64,
}

impl Telemetry {
    /// Takes a push, for which [`Telemetry::keep`] must follow. Returns false if too many wait for that, or if the push has
    /// nothing to read.
    pub fn admit(&self, pushed: &Pushed) -> bool {
        let len = pushed.metrics.len();
        let unread = self.unread_bytes.fetch_add(len, Relaxed);
        let has_room = unread == 0 || unread + len <= CLIENT_PUSHES_BYTES_MAX;
        if !has_room {
            self.unread_bytes.fetch_sub(len, Relaxed);
            self.count_dropped(1);
        }
        has_room && len > 0
    }

    /// Keeps the metrics of a push, all or none. This can take some milliseconds.
    pub fn keep(&self, pushed: &Pushed, now: MonoMs) {
        let payload = inflate(pushed.codec, &pushed.metrics, pushed.max_bytes).ok();
        let is_valid = |payload: &Cow<'_, [u8]>| otlp::read(payload, &mut |_| ()).is_ok();
        let dropped = match payload.filter(is_valid) {
            Some(payload) => self.metrics().keep(pushed, &payload, now),
            None => 1,
        };
        self.count_dropped(dropped);
        self.unread_bytes.fetch_sub(pushed.metrics.len(), Relaxed);
    }
}

impl ClientMetrics {
    /// Returns the number of values that are not kept.
    fn keep(&mut self, pushed: &Pushed, payload: &[u8], now: MonoMs) -> u64 {
        let client = &pushed.client;
        self.forget_gone(now);
        let known = self.pushers.remove(&client.instance);
        self.len -= known.as_ref().map_or(0, Pusher::len);
        let mut pusher = known.unwrap_or_else(|| Pusher::new(client));
        let room = CLIENTS_SERIES_MAX.saturating_sub(self.len + 1);
        let series_max = room.min(CLIENT_SERIES_MAX);
        pusher.pushes += 1;
        let mut dropped = 0;
        let result = otlp::read(payload, &mut |item| match item {
            Item::About(label) => pusher.tell(&label),
            Item::Point(point) if pusher.put(&point, series_max) => {}
            Item::Point(_) => dropped += 1,
        });
        debug_assert!(result.is_ok(), "the payload was checked before");
        // A client always pushes all its gauges. Those that are missing no longer exist.
        // Missing counters keep their sums, unless they would crowd out new series.
        let (push, has_room) = (pusher.pushes, pusher.series.len() < series_max);
        pusher
            .series
            .retain(|_, value| value.push == push || value.is_counter && has_room);
        let idle_ms = i64::from(pushed.interval_ms) * 3;
        pusher.ends = now.plus_ms(idle_ms.max(CLIENT_INSTANCE_IDLE_MS));
        if room > 0 {
            self.len += pusher.len();
            self.pushers.insert(client.instance, pusher);
        }
        dropped
    }

    /// Forgets clients that no longer push. The metrics of a client that has ended stay for a while, so that Prometheus
    /// sees the last ones.
    pub fn forget_gone(&mut self, now: MonoMs) {
        let len = &mut self.len;
        self.pushers.retain(|_, pusher| {
            let stays = pusher.ends > now;
            *len -= if stays { 0 } else { pusher.len() };
            stays
        });
    }

    /// The labels that describe each client.
    pub fn clients(&self) -> impl Iterator<Item = Vec<(&str, Cow<'_, str>)>> {
        self.pushers
            .iter()
            .map(|(id, pusher)| pusher.labels(*id, &pusher.about))
    }

    /// All metrics by name. If clients disagree on the type of a metric, the first one counts.
    pub fn families(&self) -> BTreeMap<&str, Family<'_>> {
        let mut families: BTreeMap<&str, Family<'_>> = BTreeMap::new();
        for (id, pusher) in &self.pushers {
            for ((name, labels), value) in &pusher.series {
                let family = families.entry(name).or_insert_with(|| Family {
                    is_counter: value.is_counter,
                    series: Vec::new(),
                });
                if family.is_counter == value.is_counter {
                    family.series.push(Series {
                        labels: pusher.labels(*id, labels),
                        value: value.value,
                    });
                }
            }
        }
        families
    }
}

impl Pusher {
    fn new(client: &Client) -> Pusher {
        let about = [
            ("client_software_name", &client.software_name),
            ("client_software_version", &client.software_version),
            ("client_source_address", &client.address),
        ];
        Pusher {
            about: about
                .map(|(name, value)| (name.to_owned(), short(value)))
                .into(),
            id: short(client.id.as_deref().unwrap_or_default()),
            series: BTreeMap::new(),
            pushes: 0,
            ends: MonoMs::default(),
        }
    }

    fn len(&self) -> usize {
        1 + self.series.len()
    }

    fn labels<'a>(&'a self, id: InstanceId, own: &'a Labels) -> Vec<(&'a str, Cow<'a, str>)> {
        let client = [
            ("client_id", Cow::from(&*self.id)),
            ("client_instance_id", id.to_string().into()),
        ];
        let own = own.iter().map(|(name, value)| (&**name, (&**value).into()));
        client.into_iter().chain(own).collect()
    }

    /// Remembers what the client says about itself.
    fn tell(&mut self, label: &Label<'_>) {
        if let Some((name, value)) = shown(label)
            && (self.about.len() < CLIENT_LABELS_MAX || self.about.contains_key(&name))
            && len_bytes(&self.about) + name.len() + value.len() <= CLIENT_LABELS_BYTES_MAX
        {
            self.about.insert(name, value);
        }
    }

    /// Keeps a value. Returns false if that is not possible.
    fn put(&mut self, point: &Point<'_>, series_max: usize) -> bool {
        let Some(name) = metric_name(point.metric) else {
            return false;
        };
        let labels: Labels = point.labels.iter().filter_map(shown).collect();
        if labels.len() > CLIENT_LABELS_MAX || len_bytes(&labels) > CLIENT_LABELS_BYTES_MAX {
            return false;
        }
        let is_counter = point.kind != Kind::Gauge;
        // Java's clients push averages of nothing, which are no numbers. Counters never fall.
        if !point.value.is_finite() || is_counter && point.value < 0.0 {
            return true;
        }
        let is_full = self.series.len() >= series_max;
        let known = match self.series.entry((name, labels)) {
            Entry::Vacant(_) if is_full => return false,
            Entry::Vacant(place) => place.insert(Value {
                is_counter,
                value: 0.0,
                push: 0,
            }),
            Entry::Occupied(known) => known.into_mut(),
        };
        let before = match point.kind {
            Kind::Increase => known.value,
            Kind::Gauge | Kind::Total => 0.0,
        };
        *known = Value {
            is_counter,
            value: before + point.value,
            push: self.pushes,
        };
        true
    }
}

/// The name of a metric for Prometheus, without the ending that only counters have there.
fn metric_name(name: &str) -> Option<String> {
    let is_shown = name.starts_with(PREFIX) && name.len() <= CLIENT_TEXT_BYTES_MAX;
    let name = is_shown.then(|| plain(name))?;
    Some(name.trim_end_matches("_total").to_owned())
}

/// A label in the form in which it is shown. `None` for a name that Prometheus or this broker uses.
fn shown((name, value): &Label<'_>) -> Option<(String, String)> {
    let name = plain(&short(name));
    let is_free = !["client_id", "client_instance_id"].contains(&&*name)
        && name.starts_with(|first: char| first.is_ascii_alphabetic());
    is_free.then(|| (name, short(value)))
}

/// The name with underscores for all characters that Prometheus does not accept.
fn plain(name: &str) -> String {
    name.replace(|c: char| !c.is_ascii_alphanumeric(), "_")
}

/// The length of all names and values.
fn len_bytes(labels: &Labels) -> usize {
    let lens = labels.iter().map(|(name, value)| name.len() + value.len());
    lens.sum()
}

fn short(text: &str) -> String {
    text[..text.floor_char_boundary(CLIENT_TEXT_BYTES_MAX)].to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::TopicId;
    use crate::protocol::records::deflate;
    use crate::telemetry::otlp::tests::{metric, payload};
    use crate::telemetry::subscriptions::tests::client;

    fn pushed(instance: u8, metrics: &[Vec<u8>]) -> Pushed {
        let payload = payload(&[("group_id", "g"), ("client_id", "x")], metrics);
        Pushed {
            client: Client {
                instance: TopicId([instance; 16]),
                ..client(&format!("c{instance}"))
            },
            codec: Codec::Zstd,
            metrics: Bytes::from(deflate(Codec::Zstd, &payload, None).unwrap().into_owned()),
            max_bytes: payload.len(),
            interval_ms: 1000,
        }
    }

    /// The page's lines, in short.
    fn lines(telemetry: &Telemetry) -> Vec<String> {
        let metrics = telemetry.metrics();
        let lines = metrics.families().into_iter().flat_map(|(name, family)| {
            let line = move |it: Series<'_>| {
                let labels = it
                    .labels
                    .iter()
                    .filter(|(name, _)| *name != "client_instance_id");
                let labels: Vec<&str> = labels.map(|(_, value)| &**value).collect();
                format!("{name} {} {}", labels.join(" "), it.value)
            };
            family.series.into_iter().map(line).collect::<Vec<_>>()
        });
        lines.collect()
    }

    #[test]
    fn counters_add_up_and_gauges_are_replaced() {
        let telemetry = Telemetry::default();
        let (sent, lag) = ("org.apache.kafka.sent.total", "org.apache.kafka.lag-max");
        let first = [
            metric(sent, Kind::Increase, 2.0, &[("topic", "t")]),
            metric(lag, Kind::Gauge, 7.0, &[("bad name", "\""), ("__x", "y")]),
            metric(lag, Kind::Gauge, f64::NAN, &[]),
            metric("ringlog_requests", Kind::Gauge, 1.0, &[]),
        ];
        telemetry.keep(&pushed(1, &first), MonoMs(0));
        let expected = [
            "org_apache_kafka_lag_max c1 \" 7",
            "org_apache_kafka_sent c1 t 2",
        ];
        assert_eq!(lines(&telemetry), expected);
        assert_eq!(telemetry.dropped(), 1);
        let second = [metric(sent, Kind::Increase, 3.0, &[("topic", "t")])];
        telemetry.keep(&pushed(1, &second), MonoMs(0));
        // Another client with another opinion of the type.
        let other = [metric(sent, Kind::Gauge, 9.0, &[])];
        telemetry.keep(&pushed(2, &other), MonoMs(5));
        assert_eq!(lines(&telemetry), ["org_apache_kafka_sent c1 t 5"]);
        assert_eq!(telemetry.metrics().clients().count(), 2);
        telemetry.metrics().forget_gone(MonoMs(60_000));
        assert_eq!(lines(&telemetry), ["org_apache_kafka_sent c2 9"]);
        telemetry.metrics().forget_gone(MonoMs(60_005));
        assert_eq!(telemetry.metrics().len, 0);
    }

    #[test]
    fn no_gauge_has_the_name_of_a_counters_line() {
        let name = metric_name("org.apache.kafka.x.total.total");
        assert_eq!(name.as_deref(), Some("org_apache_kafka_x"));
    }

    #[test]
    fn clients_cannot_use_up_the_memory() {
        let telemetry = Telemetry::default();
        let name = |n: usize| format!("org.apache.kafka.{n}");
        let gauge = |n| metric(&name(n), Kind::Gauge, 1.0, &[]);
        let many: Vec<Vec<u8>> = (0..CLIENT_SERIES_MAX + 5).map(gauge).collect();
        let mut push = pushed(0, &many);
        for instance in 0..40 {
            push.client.instance = TopicId([instance; 16]);
            telemetry.keep(&push, MonoMs(0));
        }
        let metrics = telemetry.metrics();
        assert_eq!(metrics.len, CLIENTS_SERIES_MAX);
        let len: usize = metrics.pushers.values().map(Pusher::len).sum();
        assert_eq!(len, metrics.len);
        assert!(telemetry.dropped() > 40 * 5);
    }

    #[test]
    fn counters_that_a_client_no_longer_pushes_make_room_for_new_ones() {
        let telemetry = Telemetry::default();
        let counter = |n| metric(&format!("org.apache.kafka.{n}"), Kind::Total, 1.0, &[]);
        let old = Vec::from_iter((1..=CLIENT_SERIES_MAX).map(counter));
        for metrics in [old, vec![counter(0)], vec![counter(0)]] {
            telemetry.keep(&pushed(1, &metrics), MonoMs(0));
        }
        assert_eq!(lines(&telemetry), ["org_apache_kafka_0 c1 1"]);
    }

    #[test]
    fn metrics_with_long_labels_are_not_kept() {
        let telemetry = Telemetry::default();
        let long = "\u{1f600}".repeat(200);
        let labels = ["a", "b", "c", "d"].map(|name| (name, &*long));
        let name = "org.apache.kafka.m";
        let metrics = [
            metric(name, Kind::Gauge, 1.0, &labels[..2]),
            metric(name, Kind::Gauge, 1.0, &labels),
        ];
        telemetry.keep(&pushed(1, &metrics), MonoMs(0));
        assert_eq!((telemetry.dropped(), lines(&telemetry).len()), (1, 1));
    }

    #[test]
    fn a_push_that_cannot_be_read_is_dropped() {
        let telemetry = Telemetry::default();
        let fine = pushed(1, &[]);
        let too_large = Pushed {
            max_bytes: fine.max_bytes - 1,
            ..fine.clone()
        };
        let malformed = Pushed {
            metrics: Bytes::from_static(&[0xff]),
            codec: Codec::None,
            ..fine
        };
        for push in [&too_large, &malformed] {
            assert!(telemetry.admit(push));
            telemetry.keep(push, MonoMs(0));
        }
        assert_eq!(telemetry.dropped(), 2);
        assert_eq!(telemetry.metrics().clients().count(), 0);
    }

    #[test]
    fn few_pushes_wait_at_a_time() {
        let telemetry = Telemetry::default();
        let large = Pushed {
            metrics: vec![0u8; CLIENT_PUSHES_BYTES_MAX / 2].into(),
            ..pushed(1, &[])
        };
        let admitted = [&large; 3].map(|push| telemetry.admit(push));
        assert_eq!(admitted, [true, true, false]);
        telemetry.keep(&large, MonoMs(0));
        assert!(telemetry.admit(&large));
    }
}
