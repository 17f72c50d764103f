//! The fuzz entry of the metrics that clients push.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::{Client, Pushed, Telemetry};
use crate::base::fuzz::Parser;
use crate::base::{MonoMs, TopicId};
use crate::limits::{CLIENT_SERIES_MAX, CLIENT_TEXT_BYTES_MAX};
use crate::protocol::records::Codec;

pub const PUSHES: &[Parser] = &[Parser {
    entry: fuzz_push,
    seeds: pushes,
}];

/// All that is kept of a push is bounded, and has names that Prometheus accepts and that the broker does not use.
fn fuzz_push(bytes: &[u8]) -> bool {
    let pushed = Pushed {
        client: Client {
            instance: TopicId([1; 16]),
            id: None,
            software_name: String::new(),
            software_version: String::new(),
            address: String::new(),
            port: 1,
        },
        codec: Codec::None,
        metrics: Bytes::copy_from_slice(bytes),
        max_bytes: bytes.len(),
        interval_ms: 1000,
    };
    let telemetry = Telemetry::default();
    // The second push finds the series of the first.
    for _ in 0..2 {
        if telemetry.admit(&pushed) {
            telemetry.keep(&pushed, MonoMs(0));
        }
    }
    let is_plain = |name: &str| {
        name.starts_with(|it: char| it.is_ascii_alphabetic())
            && name
                .chars()
                .all(|it| it.is_ascii_alphanumeric() || it == '_')
    };
    let metrics = telemetry.metrics();
    let mut labels: Vec<_> = metrics.clients().collect();
    for (name, family) in metrics.families() {
        assert!(
            is_plain(name) && name.starts_with("org_apache_kafka"),
            "{name}"
        );
        labels.extend(family.series.into_iter().map(|it| it.labels));
    }
    assert!(labels.len() <= 1 + CLIENT_SERIES_MAX);
    for labels in &labels {
        let mut names = BTreeSet::new();
        for (name, value) in labels {
            assert!(is_plain(name) && names.insert(name), "{name}");
            assert!(value.len() <= CLIENT_TEXT_BYTES_MAX);
        }
    }
    labels.len() > 1
}

fn pushes() -> Vec<Vec<u8>> {
    // Each length here fits one byte.
    let field = |number: u8, parts: &[&[u8]]| {
        let content = parts.concat();
        [vec![number << 3 | 2, content.len() as u8], content].concat()
    };
    let label = |number, value: &[u8]| field(number, &[&field(1, &[b"a.b"]), &field(2, &[value])]);
    let push = |kind, more: &[u8]| {
        let point = field(
            1,
            &[
                &label(7, &[3 << 3, 9]),
                &[4 << 3 | 1],
                &1.5_f64.to_le_bytes(),
            ],
        );
        let name = field(1, &[b"org.apache.kafka.sent.total"]);
        let metric = field(2, &[&name, &field(kind, &[&point, more])]);
        let about = field(1, &[&label(1, &field(1, &[b"text"]))]);
        field(1, &[&about, &field(2, &[&metric])])
    };
    vec![push(5, &[]), push(7, &[2 << 3, 1, 3 << 3, 1])]
}

#[test]
fn changed_pushes_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(PUSHES, 3000);
}
