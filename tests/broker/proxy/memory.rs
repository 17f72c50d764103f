//! A proxy with little memory slows its clients down, and loses no record.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::thread;
use std::time::Duration;

use kafka_protocol::records::Compression;
use serde_json::{Value, json};

use super::{Consumer, NOTHING, column, options, partitions, start};
use crate::common::http::Http;
use crate::common::mount::{in_control_group, may_mount};
use crate::common::proc::anonymous_kib;
use crate::common::wire::{batch, compressed_batch};
use crate::common::{Broker, PATIENCE, quotas, wait_for, wait_until};

const MEMORY: usize = 128 << 20;
const BUDGET: usize = MEMORY / 8;
const RECORD_BYTES: usize = 900_000;
const RECORDS: usize = 4;

fn value() -> Value {
    "x".repeat(RECORD_BYTES).into()
}

/// The kernel does not enforce the limit, so a failure shows as a figure.
fn start_limited(test: &str) -> Option<(Broker, Http)> {
    let mut options = options().one_shard();
    options.starter = in_control_group("max", &MEMORY.to_string());
    may_mount(test).then(|| start(options, 1))
}

fn assigned(http: &Http) -> Consumer {
    let consumer = Consumer::new(http, "g", json!({"auto.commit.enable": false}));
    consumer.ok("POST /assignments", partitions(&[0]));
    consumer
}

#[track_caller]
fn assert_reads(consumer: &Consumer, count: usize) {
    let mut offsets = Vec::new();
    wait_until("all records", PATIENCE, || {
        offsets.extend(column(&consumer.ok("GET /records", NOTHING), "offset"));
        offsets.len() >= count
    });
    assert_eq!(offsets, Vec::from_iter(0..count));
}

/// Polls, and reads only the head of the response. Returns the connection and the length of the body.
fn stall(consumer: &Consumer) -> (BufReader<TcpStream>, usize) {
    wait_for("a response with records", PATIENCE, || {
        let mut stream = TcpStream::connect(consumer.http.address).unwrap();
        let line = consumer.line("GET /records");
        let request = format!("{line} HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).unwrap();
        let mut reader = BufReader::new(stream);
        let lines = (&mut reader).lines().map(Result::unwrap);
        let head = Vec::from_iter(lines.take_while(|it| !it.is_empty()));
        let len = head
            .iter()
            .find_map(|it| it.strip_prefix("content-length: "));
        let len: usize = len.unwrap().parse().unwrap();
        (len > RECORD_BYTES).then_some((reader, len))
    })
}

#[test]
fn stalled_responses_make_room_and_their_records_are_sent_again() {
    let test = "stalled_responses_make_room_and_their_records_are_sent_again";
    let Some((broker, http)) = start_limited(test) else {
        return;
    };
    let records = batch(&[value().to_string().as_bytes()]);
    for _ in 0..RECORDS {
        assert_eq!(broker.connect().produce("t", 0, records.clone()).0, 0);
    }
    // One response may exceed the budget. The next has to wait until a connection is closed.
    let consumers = Vec::from_iter((0..BUDGET / RECORD_BYTES + 2).map(|_| assigned(&http)));
    let mut stalled = Vec::from_iter(consumers.iter().map(stall));
    let truncated = stalled.iter_mut().position(|(reader, len)| {
        !(reader.read_to_end(&mut Vec::new())).is_ok_and(|read| read == *len)
    });
    drop(stalled);
    assert_reads(&consumers[truncated.expect("a closed connection")], RECORDS);
    wait_until("idle consumers to free their memory", PATIENCE, || {
        anonymous_kib(broker.pid()) << 10 < MEMORY as u64
    });
}

#[test]
fn requests_and_batches_that_exceed_the_budget_take_turns() {
    let test = "requests_and_batches_that_exceed_the_budget_take_turns";
    let Some((broker, http)) = start_limited(test) else {
        return;
    };
    let text = value().to_string();
    let records = compressed_batch(&[text.as_bytes(); RECORDS], Compression::Zstd);
    assert_eq!(broker.connect().produce("t", 0, records), (0, 0));
    // A body counts four times its size.
    let body = r#"{"records":[{"value":1}]}"#.to_owned() + &" ".repeat(BUDGET / 4);
    thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| {
                // On a slow machine, the wait for a turn can time out before anything is written.
                wait_until("a turn", PATIENCE, || {
                    http.try_text("POST /topics/t", &body)
                        .is_ok_and(|it| it.0 == 200)
                });
                assert_reads(&assigned(&http), RECORDS + 3);
            });
        }
    });
}

#[test]
fn a_trickling_upload_gives_way_to_others() {
    let Some((_broker, http)) = start_limited("a_trickling_upload_gives_way_to_others") else {
        return;
    };
    let mut slow = TcpStream::connect(http.address).unwrap();
    let head =
        "POST /topics/t HTTP/1.1\r\nhost: a\r\ncontent-type: application/vnd.kafka.json.v2+json";
    let padding = " ".repeat(BUDGET / 4 + 1);
    write!(slow, "{head}\r\ncontent-length: 8000000\r\n\r\n{padding}").unwrap();
    let trickle = thread::spawn(move || {
        while slow.write_all(b" ").is_ok() {
            thread::sleep(Duration::from_millis(200));
        }
    });
    wait_until("the end of the upload", PATIENCE, || {
        http.ok(
            "POST /topics/t",
            json!({"records": [{"value": "x".repeat(50_000)}]}),
        );
        trickle.is_finished()
    });
}

#[test]
fn a_request_with_more_records_than_may_wait_together_waits_alone() {
    let test = "a_request_with_more_records_than_may_wait_together_waits_alone";
    let Some((broker, http)) = start_limited(test) else {
        return;
    };
    quotas::set(
        &mut broker.connect(),
        &[("client-id", None)],
        "producer_byte_rate",
        Some(200_000.0),
    );
    let records = vec![json!({"value": "x".repeat(200)}); 16_000];
    let answer = http.ok("POST /topics/t", json!({"records": records}));
    assert_eq!(answer["offsets"][15_999]["offset"], 15_999);
}
