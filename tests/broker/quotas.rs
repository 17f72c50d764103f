//! Client quotas: who is throttled, how, and for how long.

pub mod limits;
mod share_fetches;
mod sizes;

use std::time::{Duration, Instant};

use kafka_protocol::messages::MetadataRequest;
use kafka_protocol::protocol::Request;

use crate::command_line::run;
use crate::common::codes::{BROKER_RESOURCE, THROTTLING_QUOTA_EXCEEDED};
use crate::common::metrics;
use crate::common::quotas::{self, Entity};
use crate::common::wire::{Connection, Heard, batch, fetch_request, produce_request};
use crate::common::{Broker, Options, topics, wait_for, wait_until};

/// How long the broker may take to do what it does at once.
const LIMIT: Duration = Duration::from_secs(20);

fn set_quota(broker: &Broker, entity: Entity<'_>, quota: &str, value: Option<f64>) {
    quotas::set(&mut open(broker, "admin"), entity, quota, value);
}

/// Produces a batch of about so many bytes; returns the throttle time.
fn produce(connection: &mut Connection, bytes: usize) -> i32 {
    let request = produce_request("t", 0, -1, batch(&[&vec![b'x'; bytes]]));
    let response = connection.call(7, &request);
    let partition = &response.responses[0].partition_responses[0];
    assert_eq!(partition.error_code, 0, "{response:?}");
    response.throttle_time_ms
}

fn open(broker: &Broker, client_id: &'static str) -> Connection {
    broker.connect().with_client_id(client_id)
}

fn with_topic(options: Options) -> Broker {
    let broker = Broker::start(options);
    open(&broker, "admin").create_topic("t", 1, &[]);
    broker
}

#[test]
fn a_producer_over_its_quota_is_answered_at_once_and_then_muted() {
    let mut broker = with_topic(Options::default());
    set_quota(
        &broker,
        &[("client-id", Some("busy"))],
        "producer_byte_rate",
        Some(100_000.0),
    );
    broker.stop_and_restart();
    // Connections are spread over the cores, and share the quota.
    let mut busy: Vec<_> = (0..4).map(|_| open(&broker, "busy")).collect();
    let start = Instant::now();
    let throttled_ms = produce(&mut busy[0], 250_000);
    let answered = start.elapsed();
    // The bucket has filled while the broker worked on the request.
    let least_ms = 1499 - answered.as_millis() as i32;
    assert!(
        (least_ms..=1600).contains(&throttled_ms),
        "{throttled_ms} ms"
    );
    busy[0].call(8, &MetadataRequest::default());
    assert!(
        start.elapsed() >= Duration::from_millis(1400),
        "the connection was not muted"
    );
    let paid_off = Instant::now() + Duration::from_secs(9);
    produce(&mut busy[0], 1_000_000);
    // With a bucket of its own, none of these would exceed the quota.
    for other in &mut busy[1..] {
        assert!(produce(other, 90_000) > 0 || Instant::now() > paid_off);
    }
    assert_eq!(produce(&mut open(&broker, "other"), 500_000), 0);
    assert!(broker.metric("ringlog_throttled_total") >= 2);
}

#[test]
fn a_muted_connection_goes_on_when_its_quota_is_removed() {
    let broker = with_topic(Options::default());
    let default: Entity<'_> = &[("user", None)];
    set_quota(&broker, default, "producer_byte_rate", Some(10.0));
    let mut muted = open(&broker, "busy");
    assert!(produce(&mut muted, 100_000) > 1_000_000);
    muted.send(8, &MetadataRequest::default());
    assert_eq!(muted.hear(Duration::from_millis(200)), Heard::Silence);
    set_quota(&broker, default, "producer_byte_rate", None);
    assert!(matches!(muted.hear(LIMIT), Heard::Frame(_)));
    assert_eq!(produce(&mut muted, 100_000), 0);
}

#[test]
fn a_consumer_over_its_quota_gets_no_records_until_it_may() {
    let broker = with_topic(Options::default());
    let mut producer = open(&broker, "producer");
    for _ in 0..5 {
        assert_eq!(produce(&mut producer, 100_000), 0);
    }
    let quota: Entity<'_> = &[("user", Some("ANONYMOUS")), ("client-id", None)];
    set_quota(&broker, quota, "consumer_byte_rate", Some(200_000.0));
    let mut consumer = open(&broker, "consumer");
    let mut fetch = |offset| {
        let response = consumer.call(11, &fetch_request("t", 0, offset, 1 << 20));
        let partitions = response
            .responses
            .iter()
            .flat_map(|topic| &topic.partitions);
        let bytes: usize = partitions
            .map(|partition| partition.records.as_ref().map_or(0, |it| it.len()))
            .sum();
        (response.throttle_time_ms, bytes)
    };
    let start = Instant::now();
    let (throttled_ms, bytes) = fetch(0);
    assert_eq!(throttled_ms, 0);
    assert!(bytes >= 500_000, "{bytes} bytes");
    let (mut throttled_ms, mut bytes) = fetch(0);
    // A slow machine may have paid off the debt, or a part of it.
    if throttled_ms > 0 {
        assert!(
            throttled_ms <= 1600 && bytes == 0,
            "{throttled_ms} ms, {bytes} bytes"
        );
        (throttled_ms, bytes) = fetch(0);
    }
    assert!(
        throttled_ms == 0 && bytes >= 500_000,
        "{throttled_ms} ms, {bytes} bytes"
    );
    assert!(start.elapsed() >= Duration::from_millis(1400));
}

/// Otherwise, a client with a small quota would never pay off its debt.
#[test]
fn answers_without_records_do_not_use_up_a_quota() {
    let broker = with_topic(Options::default());
    assert_eq!(produce(&mut open(&broker, "producer"), 3000), 0);
    let slow: Entity<'_> = &[("client-id", Some("slow"))];
    set_quota(&broker, slow, "consumer_byte_rate", Some(1000.0));
    let mut consumer = open(&broker, "slow");
    let mut throttled_ms = || {
        let response = consumer.call(11, &fetch_request("t", 0, 0, 1 << 20));
        response.throttle_time_ms
    };
    assert_eq!(throttled_ms(), 0);
    let empty = (0..10).take_while(|_| throttled_ms() > 0).count();
    assert!(empty <= 3, "{empty} answers without records");
}

#[test]
fn creating_topics_is_refused_or_throttled_once_the_quota_is_used_up() {
    let broker = Broker::start(Options::default());
    let commands: Entity<'_> = &[("client-id", Some("ringlog-cli"))];
    set_quota(&broker, commands, "controller_mutation_rate", Some(0.05));
    set_quota(
        &broker,
        &[("client-id", None)],
        "controller_mutation_rate",
        Some(0.1),
    );
    let mut client = open(&broker, "creator");
    let mut create = |version, name: &str, partitions| {
        let response = client.call(version, &topics::create_request(name, partitions));
        (response.topics[0].error_code, response.throttle_time_ms)
    };
    // 11 windows of a second have 1.1 tokens, and the last request may take more.
    assert_eq!(create(7, "a", 2), (0, 0));
    let (error, throttled_ms) = create(7, "b", 1);
    assert_eq!(error, THROTTLING_QUOTA_EXCEEDED);
    assert!((1..=9000).contains(&throttled_ms), "{throttled_ms} ms");
    set_quota(
        &broker,
        &[("client-id", None)],
        "controller_mutation_rate",
        Some(0.2),
    );
    // Older clients do not know the error.
    let (error, throttled_ms) = create(5, "c", 4);
    assert_eq!(error, 0);
    assert!((1..=9000).contains(&throttled_ms), "{throttled_ms} ms");

    // The command has less than one token, so its check of the name must not take any.
    let said = run(&broker, "topic create d -p 1", "");
    assert!(said.ends_with("\n0"), "{said}");
}

#[test]
fn an_address_with_too_many_new_connections_is_refused_for_a_while() {
    let broker = Broker::start(Options::default());
    let here: Entity<'_> = &[("ip", Some("127.0.0.1"))];
    set_quota(&broker, here, "connection_creation_rate", Some(1.0));
    let ask = || {
        let mut connection = open(&broker, "many");
        connection.send(8, &MetadataRequest::default());
        connection
    };
    let mut all: Vec<_> = (0..60).map(|_| ask()).collect();
    let answers = all.iter_mut().map(|connection| connection.hear(LIMIT));
    let served = answers
        .filter(|answer| matches!(answer, Heard::Frame(_)))
        .count();
    // Ten windows of a second, and what came in while the connections were opened.
    assert!((10..60).contains(&served), "{served} of 60 connections");
    wait_until("a connection that is served", LIMIT, || {
        matches!(ask().hear(LIMIT), Heard::Frame(_))
    });
}

/// A new connection, unless the broker closes it.
fn served(broker: &Broker) -> Option<Connection> {
    let mut connection = open(broker, "many");
    is_answered(&mut connection, 8, &MetadataRequest::default()).then_some(connection)
}

/// False if the broker closes the connection instead.
fn is_answered<R: Request>(client: &mut Connection, version: i16, request: &R) -> bool {
    client.send(version, request);
    match client.hear(LIMIT) {
        Heard::Silence => panic!("neither an answer nor a refusal"),
        heard => heard != Heard::Closed,
    }
}

#[test]
fn connections_beyond_a_limit_are_closed_on_all_cores() {
    for (name, value) in [
        ("max.connections", "3"),
        ("listener.name.plaintext.max.connections", "3"),
        ("max.connections.per.ip", "3"),
        ("max.connections.per.ip.overrides", "10.0.0.1:1,127.0.0.1:3"),
        ("max.connections.per.ip.overrides", "localhost:3"),
    ] {
        let mut broker = Broker::start(Options::default());
        open(&broker, "admin").configure(BROKER_RESOURCE, "", name, Some(value));
        broker.stop_and_restart();
        let next = || wait_for("a connection that is served", LIMIT, || served(&broker));
        let [mut admin, _second, third] = [next(), next(), next()];
        assert!(served(&broker).is_none(), "{name}={value}");
        drop(third);
        let _third = next();
        assert!(served(&broker).is_none(), "{name}={value}");
        admin.configure(BROKER_RESOURCE, "", name, None);
        assert!(served(&broker).is_some(), "{name}={value}");
    }
}

#[test]
fn connections_beyond_the_rate_wait() {
    for name in [
        "max.connection.creation.rate",
        "listener.name.plaintext.max.connection.creation.rate",
    ] {
        let broker = Broker::start(Options::default().set("quota.window.num", 2));
        open(&broker, "admin").configure(BROKER_RESOURCE, "", name, Some("10"));
        let start = Instant::now();
        assert!((0..20).all(|_| served(&broker).is_some()), "{name}");
        // Ten were saved up, and ten need a second.
        assert!(start.elapsed() >= Duration::from_millis(900), "{name}");
    }
}

#[test]
fn requests_take_no_more_time_than_they_may() {
    let broker = with_topic(Options::default());
    // A millisecond in ten seconds.
    set_quota(&broker, &[("user", None)], "request_percentage", Some(0.01));
    let mut client = open(&broker, "busy");
    let throttled_ms = wait_for("a throttled request", LIMIT, || {
        let response = client.call(8, &MetadataRequest::default());
        Some(response.throttle_time_ms).filter(|ms| *ms > 0)
    });
    assert!(
        throttled_ms <= 1000,
        "{throttled_ms} ms are more than a window"
    );
}

#[test]
fn producers_that_want_no_answer_are_muted_too() {
    let broker = with_topic(Options::default());
    set_quota(&broker, &[("user", None)], "request_percentage", Some(0.01));
    let admin = broker.admin();
    let mut client = open(&broker, "busy");
    let request = produce_request("t", 0, 0, batch(&[b"x"]));
    wait_until("a muted producer", LIMIT, || {
        client.send(7, &request);
        let page = metrics::get(admin, "/metrics");
        page.contains("ringlog_throttled_total{")
    });
}
