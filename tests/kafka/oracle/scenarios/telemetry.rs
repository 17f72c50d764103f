//! GetTelemetrySubscriptions and PushTelemetry.

use ringlog::base::TopicId;
use ringlog::protocol::messages::{
    GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse, PushTelemetryRequest,
};

use super::alter_configs::subscribe;
use crate::oracle::client::{Answer, Request, request};
use crate::oracle::pair::{Pair, Side};

/// Metrics without any metric, in the format of OpenTelemetry.
const NOTHING: &[u8] = &[0x0a, 0];

/// The setting `telemetry.max.bytes`.
const BYTES_MAX: usize = 1 << 20;

/// Requests to push metrics, each from a client of its own that has asked for its subscription before.
type Push = (&'static str, fn(&mut PushTelemetryRequest<'static>));

const PUSHES: &[Push] = &[
    ("no metrics", |_| ()),
    ("some metrics", |push| push.metrics = NOTHING),
    ("an unknown subscription", |push| push.subscription_id += 1),
    ("an unknown codec", |push| push.compression_type = 9),
    ("too much", |push| push.metrics = &[0; BYTES_MAX + 1]),
    ("the last push", |push| push.terminating = true),
    ("everything wrong", |push| {
        push.subscription_id += 1;
        push.compression_type = -1;
        push.metrics = &[0; BYTES_MAX + 1];
    }),
];

pub fn run(pair: &mut Pair) {
    subscribe(pair, "tm", "*");
    pair.until(
        "see the subscription",
        |_| get(0),
        |answer| metrics(answer) == ["*"],
    );
    for (client, (what, change)) in (10..).zip(PUSHES) {
        let answers = pair.ask(what, |_| get(client));
        pair.remember("subscription", &answers, |answer| {
            let answer: GetTelemetrySubscriptionsResponse<'_> = answer.decode();
            answer.subscription_id.to_string()
        });
        let changed = |side: &Side| push(side, client, *change);
        pair.ask(what, changed);
        pair.ask(&format!("{what}, again"), changed);
        pair.ask(&format!("{what}, and ask again"), |_| get(client));
        pair.ask(&format!("{what}, after all"), |side| {
            push(side, client, |_| ())
        });
    }
    for reserved in [0, 1] {
        pair.ask("a reserved client", |side| push(side, reserved, |_| ()));
    }
    pair.ask("a client that never asked", |side| push(side, 2, |_| ()));
}

fn get(client: u128) -> Request {
    let asked = GetTelemetrySubscriptionsRequest {
        client_instance_id: TopicId(client.to_be_bytes()),
    };
    request(0, &asked)
}

fn push(side: &Side, client: u128, change: fn(&mut PushTelemetryRequest<'static>)) -> Request {
    let mut push = PushTelemetryRequest {
        client_instance_id: TopicId(client.to_be_bytes()),
        subscription_id: side.number("subscription"),
        ..PushTelemetryRequest::default()
    };
    change(&mut push);
    request(0, &push)
}

fn metrics(answer: &Answer) -> Vec<String> {
    let answer: GetTelemetrySubscriptionsResponse<'_> = answer.decode();
    answer
        .requested_metrics
        .into_iter()
        .map(str::to_owned)
        .collect()
}
