//! The broker checks produced records against the subjects of their topic, if those ask for it.

use bytes::Bytes;
use kafka_protocol::messages::produce_response::PartitionProduceResponse;
use kafka_protocol::messages::{EndTxnRequest, ProduceRequest};
use ringlog::base::{ProducerEpoch, ProducerId, TimestampMs};
use ringlog::protocol::records::{BatchBuilder, Codec, Header};
use ringlog_schemas::wire::Guid;
use serde_json::{Value, json};

use super::topic::write;
use crate::common::broker::Kind;
use crate::common::history::now_ms;
use crate::common::transactions::{begin_transaction, new_producer};
use crate::common::wire::{Connection, LATEST, batch, produce_request, produce_to_all, text};
use crate::common::{Broker, Options, PATIENCE, topics, wait_until};
use crate::released::ringlog;

const REQUEST_TIMED_OUT: i16 = 7;
const INVALID_RECORD: i16 = 87;

/// A string of Avro with the id 1, the same cut short, and one with another id.
const GOOD: &[u8] = b"\0\0\0\0\x01\x04ok";
const CUT: &[u8] = b"\0\0\0\0\x01\x04o";
const OTHER: &[u8] = b"\0\0\0\0\x02\x04ok";

/// A broker with the topic `t`, whose values are strings.
fn start(validation: &str) -> (Broker, Connection) {
    let broker = Broker::start_kind(Kind::Ringlog, Options::default().with_registry());
    let mut connection = broker.connect();
    connection.create_topic("t", 100, &[]);
    assert_eq!(broker.registry().register("t-value", r#""string""#), 1);
    validate(&broker, "t-value", validation);
    (broker, connection)
}

pub(super) fn validate(broker: &Broker, subject: &str, validation: &str) {
    broker.registry().ok(
        &format!("PUT /config/{subject}"),
        json!({"validation": validation}),
    );
}

fn one(
    mut builder: BatchBuilder,
    key: Option<&[u8]>,
    value: Option<&[u8]>,
    headers: &[Header<'_>],
) -> Bytes {
    builder.push(TimestampMs(now_ms()), key, value, headers);
    builder.build().unwrap().into()
}

fn answer(connection: &mut Connection, request: &ProduceRequest) -> PartitionProduceResponse {
    connection
        .call(9, request)
        .responses
        .remove(0)
        .partition_responses
        .remove(0)
}

/// The reason why a topic refuses a batch, or nothing.
pub(super) fn reason(connection: &mut Connection, topic: &str, batch: Bytes) -> String {
    let answer = answer(connection, &produce_request(topic, 0, -1, batch));
    let reason = answer
        .error_message
        .as_deref()
        .unwrap_or_default()
        .to_owned();
    assert_eq!(
        answer.error_code,
        if reason.is_empty() { 0 } else { INVALID_RECORD },
        "{answer:?}"
    );
    reason
}

#[test]
fn an_id_must_be_a_live_version_of_the_topics_subject() {
    let (broker, mut connection) = start("ID");
    let registry = broker.registry();
    assert_eq!(registry.register("other-value", r#""bytes""#), 2);
    let request = produce_request("t", 0, -1, batch(&[GOOD, OTHER, CUT, b"text", b""]));
    let refused = answer(&mut connection, &request);
    assert_eq!(refused.error_code, INVALID_RECORD);
    assert_eq!(
        Vec::from_iter(refused.record_errors.iter().map(|it| it.batch_index)),
        [1, 3, 4]
    );
    assert!(
        refused
            .error_message
            .unwrap()
            .contains("schema 2, which is not registered under the subject t-value")
    );
    assert_eq!(broker.metric("ringlog_registry_invalid_batches_total"), 1);
    assert_eq!(connection.produce("t", 0, batch(&[GOOD, CUT])), (0, 0));

    assert_eq!(registry.register("t-value", r#""bytes""#), 2);
    assert_eq!(reason(&mut connection, "t", batch(&[OTHER])), "");
    registry.ok("DELETE /subjects/t-value/versions/2", Value::Null);
    assert!(reason(&mut connection, "t", batch(&[OTHER])).contains("not registered"));
    // To delete the subject or its config must not open the topic.
    registry.ok("DELETE /config/t-value", Value::Null);
    registry.ok("DELETE /subjects/t-value", Value::Null);
    registry.ok("DELETE /subjects/t-value?permanent=true", Value::Null);
    assert!(reason(&mut connection, "t", batch(&[GOOD])).contains("not registered"));
    validate(&broker, "t-value", "NONE");
    assert_eq!(reason(&mut connection, "t", batch(&[b"text"])), "");
    for (subject, validation) in [("t-value", "ALWAYS"), ("t", "ID"), (":.test:t-value", "ID")] {
        registry.refused(
            &format!("PUT /config/{subject}"),
            json!({"validation": validation}),
            42203,
        );
    }
}

#[test]
fn strict_keys_and_values_must_decode_in_each_format() {
    let (broker, mut connection) = start("NONE");
    let avro = r#"{"type":"record","name":"A","fields":[{"name":"a","type":"string"}]}"#;
    let protobuf = "syntax = \"proto3\"; message A { string a = 1; }";
    // Each has the indexes of its message, and a good and a bad payload.
    let formats: [(&str, &str, [&[u8]; 3]); 3] = [
        ("AVRO", avro, [b"", b"\x04ok", b"\x04o"]),
        ("PROTOBUF", protobuf, [b"\0", b"\x0a\x02ok", b"\x0a\x02o"]),
        (
            "JSON",
            r#"{"properties":{"a":{"type":"string"}}}"#,
            [b"", br#"{"a":"ok"}"#, br#"{"a":1}"#],
        ),
    ];
    for (kind, schema, [indexes, good, bad]) in formats {
        for part in ["key", "value"] {
            let topic = format!("{kind}.{part}");
            connection.create_topic(&topic, 1, &[]);
            let made = broker.registry().ok(
                &format!("POST /subjects/{topic}-{part}/versions"),
                json!({"schemaType": kind, "schema": schema}),
            );
            validate(&broker, &format!("{topic}-{part}"), "STRICT");
            let mut send = |data: Option<&[u8]>, headers: &[Header<'_>]| {
                let free = Some(&b"anything"[..]);
                let (key, value) = if part == "key" {
                    (data, free)
                } else {
                    (free, data)
                };
                reason(
                    &mut connection,
                    &topic,
                    one(BatchBuilder::new(), key, value, headers),
                )
            };
            let (id, guid) = (
                made["id"].as_u64().unwrap() as u8,
                Guid::parse(made["guid"].as_str().unwrap()).unwrap(),
            );
            let prefixed = |payload| [&[0, 0, 0, 0, id], indexes, payload].concat();
            let (name, misfit) = (
                format!("__{part}_schema_id"),
                format!("the {part} does not match schema"),
            );
            let [known, unknown] = [guid.0, [7; 16]].map(|it| [&[1], &it[..], indexes].concat());
            let header = |value| {
                [Header {
                    key: name.as_bytes(),
                    value: Some(value),
                }]
            };
            for (said, expected) in [
                (send(Some(&prefixed(good)), &[]), ""),
                (send(Some(good), &header(&known)), ""),
                (send(None, &[]), ""),
                (send(Some(&prefixed(bad)), &[]), &misfit),
                (send(Some(bad), &header(&known)), &misfit),
                (send(Some(good), &[]), "has no schema ID"),
                (
                    send(Some(&prefixed(good)), &header(&unknown)),
                    "not registered",
                ),
            ] {
                assert!(
                    said.contains(expected) && said.is_empty() == expected.is_empty(),
                    "{topic}: {said:?}, not {expected:?}"
                );
            }
        }
    }
}

#[test]
fn compression_hides_no_record() {
    let (broker, mut connection) = start("STRICT");
    connection.create_topic("u", 1, &[("compression.type", "gzip")]);
    validate(&broker, "u-value", "ID");
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        let ending_with = |last| {
            let mut builder = BatchBuilder::new().codec(codec, None);
            builder.push(TimestampMs(now_ms()), None, Some(GOOD), &[]);
            one(builder, None, Some(last), &[])
        };
        assert_eq!(reason(&mut connection, "t", ending_with(GOOD)), "");
        assert!(
            reason(&mut connection, "t", ending_with(CUT)).contains("Record 1"),
            "{codec:?}"
        );
        assert!(reason(&mut connection, "u", ending_with(GOOD)).contains("not registered"));
        // The header counts one record, but some consumers read to the end of the bytes.
        let mut miscounted = ending_with(CUT).to_vec();
        (miscounted[26], miscounted[60]) = (0, 1);
        let checksum = crc32c::crc32c(&miscounted[21..]);
        miscounted[17..21].copy_from_slice(&checksum.to_be_bytes());
        assert_eq!(
            connection.produce("t", 0, miscounted.into()).0,
            INVALID_RECORD,
            "{codec:?}"
        );
    }
    assert_eq!(connection.list_offset("t", 0, LATEST), 8);
    connection.configure(
        4,
        "",
        "ringlog.batch.decompressed.max.bytes",
        Some("1000000"),
    );
    let huge = one(
        BatchBuilder::new().codec(Codec::Zstd, None),
        None,
        Some(&vec![0; 2_000_000]),
        &[],
    );
    assert!(
        reason(&mut connection, "t", huge).contains("raise ringlog.batch.decompressed.max.bytes")
    );
}

#[test]
fn a_refused_batch_takes_no_sequence_number_and_leaves_its_transaction_open() {
    let (broker, mut connection) = start("NONE");
    let (idempotent, transactional) = (
        new_producer(&mut connection, None),
        begin_transaction(&broker, "t", "tx", true),
    );
    validate(&broker, "t-value", "STRICT");
    for (producer, id, sequence, offset) in [
        (&idempotent, None, 0, 1),
        (&transactional, Some("tx"), 1, 2),
    ] {
        let mut send = |value| {
            let builder = BatchBuilder::new().producer(
                ProducerId(producer.producer_id.0),
                ProducerEpoch(producer.producer_epoch),
                sequence,
            );
            let batch = one(
                if id.is_some() {
                    builder.transactional()
                } else {
                    builder
                },
                None,
                Some(value),
                &[],
            );
            let request = produce_request("t", 0, -1, batch)
                .with_transactional_id(id.map(|it| text(it).into()));
            let answer = answer(&mut connection, &request);
            (answer.error_code, answer.base_offset)
        };
        assert_eq!(
            [CUT, GOOD, GOOD].map(&mut send),
            [(INVALID_RECORD, -1), (0, offset), (0, offset)]
        );
    }
    let commit = EndTxnRequest::default()
        .with_transactional_id(text("tx").into())
        .with_producer_id(transactional.producer_id)
        .with_producer_epoch(transactional.producer_epoch)
        .with_committed(true);
    assert_eq!(connection.call(3, &commit).error_code, 0);
    wait_until("the marker", PATIENCE, || {
        connection.list_offset("t", 0, LATEST) == 4
    });
}

#[test]
fn pipelined_requests_keep_their_order() {
    let (_broker, mut connection) = start("STRICT");
    connection.create_topic("free", 1, &[]);
    // An unknown id waits for the end of the registry's topic. A request without the topic `t` waits for nothing.
    let values = [Some(OTHER), None, Some(GOOD), Some(CUT), None].repeat(20);
    for value in &values {
        let mut request = produce_request("free", 0, -1, batch(&[b"text"]));
        request.topic_data.extend(
            value
                .iter()
                .flat_map(|it| produce_request("t", 0, -1, batch(&[it])).topic_data),
        );
        connection.send(9, &request);
    }
    for (offset, value) in (0..).zip(values) {
        let topics = connection.answer::<ProduceRequest>(9, PATIENCE).responses;
        let results = topics
            .iter()
            .map(|it| &it.partition_responses[0])
            .map(|it| (it.error_code, it.base_offset));
        let validated = value.map(|it| {
            if it == GOOD {
                (0, offset / 5)
            } else {
                (INVALID_RECORD, -1)
            }
        });
        assert_eq!(
            Vec::from_iter(results),
            Vec::from_iter([(0, offset)].into_iter().chain(validated))
        );
    }
}

#[test]
fn each_partition_of_a_request_has_its_own_verdict() {
    let (_broker, mut connection) = start("STRICT");
    // So many batches take several turns.
    let mut request = produce_to_all("t", 100, -1, batch(&[GOOD]));
    for (at, value) in [(3, CUT), (50, OTHER), (99, OTHER)] {
        request.topic_data[0].partition_data[at].records = Some(batch(&[value]));
    }
    let answers = connection
        .call(9, &request)
        .responses
        .remove(0)
        .partition_responses;
    let refused = answers
        .iter()
        .filter(|it| it.base_offset != 0)
        .map(|it| (it.index, it.error_code));
    assert_eq!(
        Vec::from_iter(refused),
        [3, 50, 99].map(|it| (it, INVALID_RECORD))
    );
}

#[test]
fn another_registry_cannot_end_validation() {
    const KEY: &str = r#"{"keytype":"CONFIG","subject":"t-value","magic":0}"#;
    let (mut broker, _) = start("STRICT");
    for config in [Some(json!({"compatibilityLevel": "FULL"})), None] {
        write(&mut broker.connect(), KEY, config);
        broker.kill_and_restart();
        let produced = broker.connect().produce("t", 0, batch(&[CUT]));
        assert_eq!(produced.0, INVALID_RECORD);
        let config = broker.registry().get("/config/t-value");
        assert_eq!(config["validation"], "STRICT");
    }
    validate(&broker, "t-value", "NONE");
    assert_eq!(broker.connect().produce("t", 0, batch(&[CUT])), (0, 0));
}

#[test]
fn the_first_produce_after_a_restart_is_validated() {
    let (mut broker, mut connection) = start("STRICT");
    connection.create_topic("free", 1, &[]);
    for offset in 0..2 {
        broker.kill_and_restart();
        let mut connection = broker.connect();
        assert_eq!(connection.produce("t", 0, batch(&[CUT])).0, INVALID_RECORD);
        assert_eq!(connection.produce("t", 0, batch(&[GOOD])), (0, offset));
        assert_eq!(connection.produce("free", 0, batch(&[CUT])), (0, offset));
    }
}

/// Without its rule, `t` accepts nothing, and the topic `free` is not affected.
fn assert_only_validated_topic_is_closed(broker: &Broker) {
    let mut connection = broker.connect();
    for value in [CUT, GOOD] {
        let answer = answer(
            &mut connection,
            &produce_request("t", 0, -1, batch(&[value])),
        );
        assert_eq!(answer.error_code, REQUEST_TIMED_OUT);
    }
    assert_eq!(connection.produce("free", 0, batch(&[CUT])).0, 0);
}

#[test]
fn a_start_without_a_leader_for_the_rules_closes_only_validated_topics() {
    let (mut broker, mut connection) = start("STRICT");
    connection.create_topic("free", 1, &[]);
    broker.terminate("TERM");
    let segment = broker.data_dir().join(format!("_schemas-0/{:020}.log", 0));
    let away = broker.data_dir().with_file_name("segment");
    std::fs::rename(&segment, &away).unwrap();
    broker.restart();
    assert_only_validated_topic_is_closed(&broker);
    broker.terminate("TERM");
    std::fs::rename(&away, &segment).unwrap();
    broker.restart();
    assert_eq!(broker.connect().produce("t", 0, batch(&[GOOD])), (0, 0));
}

#[test]
fn deleting_the_rules_with_their_topic_closes_only_validated_topics() {
    let (mut broker, mut connection) = start("STRICT");
    connection.create_topic("free", 1, &[]);
    assert_eq!(topics::delete(&mut connection, "_schemas"), 0);
    broker.await_log(&["the registry's topic was deleted"]);
    assert_only_validated_topic_is_closed(&broker);
    broker.kill_and_restart();
    assert_only_validated_topic_is_closed(&broker);
}

#[test]
fn a_new_cluster_in_the_same_directory_inherits_nothing() {
    let (mut broker, _) = start("STRICT");
    broker.terminate("TERM");
    let mut remove = std::process::Command::new("sh");
    remove
        .args(["-c", "rm -r ./*"])
        .current_dir(broker.data_dir());
    assert!(remove.status().unwrap().success());
    broker.restart();
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[]);
    assert_eq!(connection.produce("t", 0, batch(&[CUT])), (0, 0));
    assert_eq!(broker.registry().register("a", r#""int""#), 1);
}

#[test]
fn a_verdict_does_not_depend_on_the_size_of_the_batch() {
    let (broker, mut connection) = start("STRICT");
    connection.create_topic("wide", 1, &[]);
    let fields = Vec::from_iter(
        (0..200).map(|at| json!({"name": format!("f{at}"), "type": ["null", "int"]})),
    );
    let schema = json!({"type": "record", "name": "Wide", "fields": fields});
    assert_eq!(
        broker
            .registry()
            .register("wide-value", &schema.to_string()),
        2
    );
    validate(&broker, "wide-value", "STRICT");
    let nulls = [&[0, 0, 0, 0, 2][..], &[0; 200]].concat();
    // So many records take several turns.
    let mut send = |last| {
        let mut builder = BatchBuilder::new().codec(Codec::Zstd, None);
        for _ in 0..15_000 {
            builder.push(TimestampMs(now_ms()), None, Some(&nulls), &[]);
        }
        reason(&mut connection, "wide", one(builder, None, Some(last), &[]))
    };
    assert_eq!(send(&nulls), "");
    assert!(send(&nulls[..100]).starts_with("Record 15000 failed"));
}

#[test]
fn a_restore_brings_back_records_that_are_older_than_the_validation() {
    let options = || {
        Options::default()
            .with_registry()
            .set("compression.type", "gzip")
    };
    let [old, new] = [(); 2].map(|()| Broker::start_kind(Kind::Ringlog, options()));
    let mut connection = old.connect();
    connection.create_topic("_schemas", 1, &[("retention.ms", "-1")]);
    connection.create_topic("t", 1, &[]);
    assert_eq!(connection.produce("t", 0, batch(&[b"text"])), (0, 0));
    old.registry().register("t-value", r#""string""#);
    validate(&old, "t-value", "ID");
    let home = tempfile::tempdir().unwrap();
    let directory = home.path().join("backup");
    ringlog(&old, &format!("backup {}", directory.display()), "");
    ringlog(&new, &format!("restore {} --yes", directory.display()), "");
    assert_eq!(new.connect().list_offset("t", 0, LATEST), 1);
    assert_eq!(new.registry().get("/config/t-value")["validation"], "ID");
}
