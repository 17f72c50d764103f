//! One consumer of v2.

use std::io::{Read, Write};
use std::net::TcpStream;

use kafka_protocol::records::Compression;
use serde_json::json;

use super::{Consumer, NOTHING, column, in_format, offset, options, partitions, start, write};
use crate::common::broker::Kind;
use crate::common::tls::{self, certificate};
use crate::common::wire::compressed_batch;
use crate::common::{Broker, PATIENCE, groups, topics, wait_until};

#[test]
fn positions_and_offsets_follow_the_client() {
    let (broker, http) = start(options(), 2);
    write(&http, 0, &[0, 1, 2]);
    write(&http, 1, &[10]);
    let consumer = Consumer::new(&http, "g", json!({"auto.commit.enable": "false"}));
    consumer.ok("POST /assignments", partitions(&[0, 1]));
    assert_eq!(
        consumer.ok("GET /assignments", NOTHING),
        partitions(&[0, 1])
    );
    assert_eq!(consumer.values(4), [0, 1, 2, 10]);
    consumer.ok("POST /positions", offset(0, 2));
    assert_eq!(consumer.values(1), [2]);
    consumer.ok("POST /positions/beginning", partitions(&[1]));
    assert_eq!(consumer.values(1), [10]);
    write(&http, 0, &[3]);
    consumer.ok("POST /positions/end", partitions(&[0]));
    write(&http, 0, &[4]);
    assert_eq!(consumer.values(1), [4]);

    assert!(consumer.committed(&[0, 1]).is_empty());
    for _ in 0..2 {
        consumer.ok("POST /offsets", offset(0, 1));
        assert_eq!(groups::offset(&mut broker.connect(), "g", "t"), Ok(2));
        consumer.ok("POST /offsets", NOTHING);
        assert_eq!(consumer.committed(&[0, 1]), [5, 1]);
    }
}

#[test]
fn mistakes_have_their_codes() {
    let (_broker, http) = start(options(), 2);
    let consumer = Consumer::new(&http, "g", json!({"name": "a/b c"}));
    for (settings, code) in [
        (json!({"name": "a/b c"}), 40902),
        (json!({"name": "x".repeat(256)}), 42204),
        (json!({"name": "."}), 42204),
        (json!({"name": ".."}), 42204),
        (json!({"format": "xml"}), 42204),
        (json!({"auto.offset.reset": "middle"}), 42204),
        (json!({"auto.commit.enable": "perhaps"}), 42204),
        (json!({"fetch.min.bytes": "x"}), 42204),
    ] {
        http.refused("POST /consumers/g", settings, code);
    }
    consumer.refused("GET /records", NOTHING, 40903);
    consumer.ok("POST /assignments", partitions(&[0]));
    for (line, body, code) in [
        ("POST /subscription", json!({"topics": ["t"]}), 40903),
        ("POST /subscription", json!({}), 422),
        ("POST /subscription", json!({"topic_pattern": "("}), 422),
        ("POST /positions", offset(1, 0), 40903),
        ("POST /positions", offset(0, -2), 422),
        ("POST /offsets", offset(0, i64::MAX), 422),
        ("POST /offsets", offset(9, 0), 40402),
        ("GET /records?timeout=soon", NOTHING, 400),
        ("PUT /records", NOTHING, 405),
    ] {
        consumer.refused(line, body, code);
    }
    http.with("accept", "application/vnd.kafka.binary.v2+json")
        .refused(&consumer.line("GET /records"), NOTHING, 40601);
    assert_eq!(http.call(&consumer.line("DELETE "), NOTHING).0, 204);
    consumer.refused("GET /records", NOTHING, 40403);
}

#[test]
fn a_pattern_finds_new_topics_and_a_new_topic_has_new_offsets() {
    let (broker, http) = start(options(), 1);
    let consumer = Consumer::new(&http, "g", json!({}));
    consumer.ok("POST /subscription", json!({"topic_pattern": "t.*"}));
    write(&http, 0, &[1, 2]);
    assert_eq!(consumer.values(2), [1, 2]);
    for (name, value) in [("other", 3), ("two", 4)] {
        broker.connect().create_topic(name, 1, &[]);
        http.ok(
            &format!("POST /topics/{name}"),
            json!({"records": [{"value": value}]}),
        );
    }
    assert_eq!(consumer.values(1), [4]);
    assert_eq!(
        consumer.ok("GET /subscription", NOTHING),
        json!({"topics": ["t", "two"]})
    );

    write(&http, 0, &[5]);
    assert_eq!(consumer.values(1), [5]);
    assert_eq!(topics::delete(&mut broker.connect(), "t"), 0);
    broker.connect().create_topic("t", 1, &[]);
    write(&http, 0, &[6, 7, 8, 9]);
    assert_eq!(consumer.values(4), [6, 7, 8, 9]);
    consumer.ok("DELETE /subscription", NOTHING);
    assert_eq!(
        consumer.ok("GET /subscription", NOTHING),
        json!({"topics": []})
    );
}

#[test]
fn small_answers_take_turns_among_the_partitions() {
    let (broker, http) = start(options(), 2);
    write(&http, 0, &[1, 2, 3]);
    broker.connect().produce(
        "t",
        1,
        compressed_batch(&[b"4", b"5", b"6"], Compression::Gzip),
    );
    let consumer = Consumer::new(&http, "g", json!({})).subscribed();
    let next = |_| {
        column(
            &consumer.ok("GET /records?max_bytes=1&timeout=50000", NOTHING),
            "value",
        )
    };
    assert_eq!(
        Vec::from_iter((0..6).map(next)),
        [[4], [1], [5], [2], [6], [3]]
    );
}

#[test]
fn an_unreadable_record_is_named_and_not_skipped() {
    let (_broker, http) = start(options(), 1);
    let records = json!({"records": [{"value": "MQ=="}, {"value": "/w=="}, {"value": "Mg=="}]});
    in_format(&http, "binary").ok("POST /topics/t", records);
    let consumer = Consumer::new(&http, "g", json!({})).subscribed();
    assert_eq!(consumer.values(1), [1]);
    for _ in 0..2 {
        assert!(consumer.failure(50002).contains("offset 1 of t-0"));
    }
    consumer.ok("POST /positions", offset(0, 2));
    assert_eq!(consumer.values(1), [2]);
}

#[test]
fn a_missing_offset_is_reset_as_the_client_has_chosen() {
    let (broker, http) = start(options(), 1);
    write(&http, 0, &[0, 1]);
    let [earliest, latest, none] = ["earliest", "latest", "none"]
        .map(|it| Consumer::new(&http, it, json!({"auto.offset.reset": it})).subscribed());
    none.failure(40903);
    wait_until("a position", PATIENCE, || {
        assert!(latest.poll().is_empty());
        latest.committed(&[0]) == [2]
    });
    earliest.ok("POST /positions", offset(0, 0));
    topics::delete_records(&mut broker.connect(), "t", 1);
    write(&http, 0, &[2]);
    assert_eq!(
        (earliest.values(2), latest.values(1)),
        (vec![1, 2], vec![2])
    );
}

#[test]
fn an_idle_consumer_expires_and_its_last_records_come_again() {
    let (broker, http) = start(options().set("ringlog.proxy.consumer.idle.ms", 3000), 1);
    write(&http, 0, &[1]);
    let first = Consumer::new(&http, "g", json!({"name": "a"})).subscribed();
    assert_eq!(first.values(1), [1]);
    assert_eq!(broker.metric("ringlog_proxy_consumers"), 1);
    wait_until("the expiry", PATIENCE, || {
        broker.metric("ringlog_proxy_consumers") == 0
    });
    first.refused("GET /records", NOTHING, 40403);
    assert_eq!(
        Consumer::new(&http, "g", json!({"name": "a"}))
            .subscribed()
            .values(1),
        [1]
    );
}

#[test]
fn records_and_offsets_outlive_a_crash_and_consumers_do_not() {
    let (mut broker, http) = start(options().with_registry(), 1);
    let http = in_format(&http, "avro");
    let consumer = Consumer::new(&http, "g", json!({"format": "avro"}));
    consumer.ok("POST /assignments", partitions(&[0]));
    http.ok(
        "POST /topics/t",
        json!({"value_schema": "\"int\"", "records": [{"value": 1}, {"value": 2}]}),
    );
    consumer.ok("POST /offsets", offset(0, 0));
    broker.kill_and_restart();

    let http = in_format(&broker.proxy(), "avro");
    http.refused(&consumer.line("GET /records"), NOTHING, 40403);
    http.ok(
        "POST /topics/t",
        json!({"value_schema_id": 1, "records": [{"value": 3}]}),
    );
    assert_eq!(
        Consumer::new(&http, "g", json!({"format": "avro"}))
            .subscribed()
            .values(2),
        [2, 3]
    );
}

/// Sends a request, and leaves its answer to the caller.
fn begin(consumer: &Consumer, line: &str) -> TcpStream {
    let mut socket = TcpStream::connect(consumer.http.address).unwrap();
    let head = format!("{} HTTP/1.1\r\nhost: x\r\n\r\n", consumer.line(line));
    socket.write_all(head.as_bytes()).unwrap();
    socket
}

#[test]
fn an_answer_that_is_not_sent_to_its_end_moves_nothing() {
    let (broker, http) = start(options().with_registry(), 1);
    // As JSON, the records have more bytes than the buffers of two sockets.
    let symbol = "s".repeat(1000);
    let schema = json!({"type": "enum", "name": "E", "symbols": [symbol]}).to_string();
    let id = broker.registry().register("t-value", &schema);
    let value = [&[0], &(id as i32).to_be_bytes()[..], &[0]].concat();
    let batch = compressed_batch(&vec![&value[..]; 16_000], Compression::None);
    broker.connect().produce("t", 0, batch);
    let consumer = Consumer::new(&http, "g", json!({"format": "avro"})).subscribed();
    consumer.ok("POST /positions", offset(0, 0));
    // The first is stuck when the second begins, and the second breaks off.
    let sockets = [(); 2].map(|()| {
        let (mut socket, mut start) = (begin(&consumer, "GET /records?timeout=50000"), [0; 1000]);
        socket.read_exact(&mut start).unwrap();
        assert!(start.ends_with(b"sss"));
        socket
    });
    drop(sockets);
    let again = consumer.ok("GET /records?timeout=50000&max_bytes=1", NOTHING);
    assert_eq!(column(&again, "offset"), [0]);
    assert_eq!(consumer.committed(&[0]), [0]);
}

/// Polls, and closes the connection without reading the answer, which resets it.
fn abandon_poll(consumer: &Consumer) {
    let (socket, mut answer) = (begin(consumer, "GET /records?timeout=50000"), [0; 1000]);
    wait_until("the answer", PATIENCE, || {
        let len = socket.peek(&mut answer).unwrap();
        answer[..len].ends_with(b"}]")
    });
}

#[test]
fn an_answer_that_the_client_has_not_read_comes_again() {
    let (_broker, http) = start(options(), 1);
    let consumer = Consumer::new(&http, "g", json!({})).subscribed();
    for value in 0..5 {
        write(&http, 0, &[value]);
        abandon_poll(&consumer);
        let again = consumer.ok("GET /records?timeout=5000", NOTHING);
        assert_eq!(column(&again, "value"), [value]);
        assert_eq!(consumer.committed(&[0]), [value]);
    }
}

#[test]
fn an_unread_answer_comes_again_although_the_proxy_has_closed_first() {
    let (_broker, http) = start(options(), 1);
    write(&http, 0, &[7]);
    let consumer = Consumer::new(&http, "g", json!({})).subscribed();
    let mut socket = TcpStream::connect(http.address).unwrap();
    let line = consumer.line("GET /records?timeout=50000");
    write!(
        socket,
        "{line} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n"
    )
    .unwrap();
    await_end_of_proxy_side(&socket);
    drop(socket);
    let again = consumer.ok("GET /records?timeout=5000", NOTHING);
    assert_eq!(column(&again, "value"), [7]);
}

#[test]
fn only_an_unread_answer_comes_again_over_tls() {
    let options = options()
        .with_protocol("SSL")
        .set("auto.create.topics.enable", true)
        .set("ringlog.proxy.listeners", "https://127.0.0.1:0")
        .set("ssl.keystore.location", certificate("broker.pem"));
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let http = in_format(&broker.proxy().encrypted(None), "json");
    http.ok("POST /topics/t", json!({"records": [{"value": 1}]}));
    let consumer = Consumer::new(&http, "g", json!({})).subscribed();
    let poll = || {
        let mut stream = tls::connect(http.address, "authority.pem", None);
        let line = consumer.line("GET /records?timeout=50000");
        let request = format!("{line} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).unwrap();
        stream
    };
    let mut answer = Vec::new();
    // The proxy sends no closure alert, because a client that left it unread would reset the connection.
    poll().read_to_end(&mut answer).ok();
    assert!(answer.ends_with(b"}]"));
    write(&http, 0, &[2]);
    let unread = poll();
    await_end_of_proxy_side(&unread.sock);
    drop(unread);
    let again = consumer.ok("GET /records?timeout=5000", NOTHING);
    assert_eq!(column(&again, "value"), [2]);
}

fn await_end_of_proxy_side(socket: &TcpStream) {
    const CLOSE_WAIT: &str = " 08 ";
    let ends = [socket.local_addr(), socket.peer_addr()];
    let ports = ends.map(|it| format!(":{:04X} ", it.unwrap().port()));
    wait_until("the end of the proxy's side", PATIENCE, || {
        let sockets = std::fs::read_to_string("/proc/net/tcp").unwrap();
        let mut own = sockets
            .lines()
            .filter(|it| ports.iter().all(|port| it.contains(port)));
        own.any(|it| it.contains(CLOSE_WAIT))
    });
}

#[test]
fn a_consumer_advances_however_its_connections_end() {
    let (_broker, http) = start(options(), 1);
    write(&http, 0, &[0, 1, 2, 3]);
    let consumer = Consumer::new(&http, "g", json!({})).subscribed();
    let line = consumer.line("GET /records?timeout=50000&max_bytes=1");
    let mut open = Vec::new();
    for (value, header) in ["keep-alive", "close", "keep-alive"].iter().enumerate() {
        let (mut socket, mut answer) = (TcpStream::connect(http.address).unwrap(), String::new());
        write!(
            socket,
            "{line} HTTP/1.1\r\nhost: x\r\nconnection: {header}\r\n\r\n"
        )
        .unwrap();
        while !answer.ends_with("}]") {
            (&socket).take(1).read_to_string(&mut answer).unwrap();
        }
        assert!(answer.contains(&format!("\"value\":{value}")), "{answer}");
        open.push(socket);
    }
    // As behind a load balancer that resets every connection.
    (0..4).for_each(|_| abandon_poll(&consumer));
    assert!(consumer.poll().is_empty());
    assert_eq!(consumer.committed(&[0]), [4]);
}

#[test]
fn a_late_commit_does_not_reach_a_new_topic_of_the_same_name() {
    let (broker, http) = start(options(), 1);
    write(&http, 0, &[0, 1]);
    let consumer = Consumer::new(&http, "g", json!({"auto.commit.enable": false})).subscribed();
    assert_eq!(consumer.values(2), [0, 1]);
    assert_eq!(topics::delete(&mut broker.connect(), "t"), 0);
    broker.connect().create_topic("t", 1, &[]);
    write(&http, 0, &[2, 3, 4]);
    consumer.refused("POST /offsets", offset(0, 1), 40903);
    assert_eq!(consumer.values(3), [2, 3, 4]);
    consumer.ok("POST /offsets", offset(0, 1));
}
