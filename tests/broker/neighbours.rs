//! One client must not disturb others, with any kind of request, and even if it waits or reads slowly.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use bytes::Bytes;
use kafka_protocol::messages::elect_leaders_request::TopicPartitions;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use kafka_protocol::messages::{
    CreateTopicsRequest, DescribeConfigsRequest, ElectLeadersRequest, FindCoordinatorRequest,
    GroupId, ListOffsetsRequest, OffsetFetchRequest, ProduceRequest, TopicName,
};
use kafka_protocol::protocol::Request;
use kafka_protocol::records::Compression;
use ringlog::base::limits::{
    CROWDED_WATCH_MS, DESCRIBED_SETTINGS_MAX, RECOMPRESSED_GROWTH_BYTES_MAX,
    RECORD_ERRORS_PER_REQUEST_MAX,
};

use crate::common::broker::Kind;
use crate::common::codes::{INVALID_REQUEST, REQUEST_TIMED_OUT, UNKNOWN_TOPIC_OR_PARTITION};
use crate::common::tls::{self, certificate};
use crate::common::wire::{
    Connection, Heard, LATEST, all_configs_of, batch, compressed_batch, decode_answer,
    fetch_request, list_offsets_request, metadata_request, produce_request, produce_to_all,
    read_frame, text,
};
use crate::common::{Broker, Options, announce, is_ringlog, proc, topics, wait_until};

/// The time limit for requests that need no wait.
const LIMIT: Duration = Duration::from_secs(20);
/// The wait time of a fetch that must not be answered during a test.
const LONG_MS: i32 = 600_000;

/// INVALID_TOPIC_EXCEPTION.
const INVALID_TOPIC_EXCEPTION: i16 = 17;

#[test]
fn a_slow_reader_gets_its_whole_answer() {
    const VALUE: usize = 900_000;
    const STEP: usize = 128 << 10;
    // The answer takes more than twice this time. No sync, and no pause between two full socket buffers, may take as long.
    const IDLE_MS: u64 = 5000;
    let options = Options::default().set("connections.max.idle.ms", IDLE_MS);
    let broker = Broker::start(options.one_shard());
    let mut connection = broker.connect();
    connection.create_topic("big", 1, &[]);
    for at in 0..20 {
        let answer = connection.produce("big", 0, batch(&[&[b'x'; VALUE]]));
        assert_eq!(answer, (0, at));
    }
    connection.send(11, &fetch_request("big", 0, 0, 52_428_800));
    let mut stream: &TcpStream = connection.stream();
    let mut length = [0; 4];
    stream.read_exact(&mut length).expect("an answer");
    let mut left = u32::from_be_bytes(length) as usize;
    assert!(left > 19 * VALUE, "{left} bytes");
    while left > 0 {
        let mut some = vec![0; STEP.min(left)];
        let read = stream.read_exact(&mut some);
        assert!(read.is_ok(), "closed with {left} bytes missing");
        left -= some.len();
        std::thread::sleep(Duration::from_millis(IDLE_MS / 50));
    }
}

/// If a topic has its own codec, a small compressed batch may become a large one.
#[test]
fn recompressed_batches_keep_their_order_and_the_core_free() {
    const VALUE: usize = 100 << 20;
    let broker = Broker::start(Options::default().one_shard());
    let mut connection = broker.connect();
    connection.create_topic("own", 1, &[("compression.type", "zstd")]);
    let large = compressed_batch(&[&vec![0; VALUE]], Compression::Gzip);
    let batches = [large, batch(&[b"2"]), batch(&[b"3"]), batch(&[b"4"])];
    let together = batches.map(|batch| connection.frame(7, &produce_request("own", 0, -1, batch)));
    let cpu_ms = || {
        [
            proc::thread_cpu_ms(broker.pid(), "shard-0"),
            proc::cpu_ms(broker.pid()),
        ]
    };
    let before = cpu_ms();
    connection.send_raw(&together.concat());
    let answers = [0; 4].map(|_| connection.answer::<ProduceRequest>(7, LIMIT));
    let after = cpu_ms();
    let (of_core, all) = (after[0] - before[0], after[1] - before[1]);
    assert!(
        2 * of_core < all,
        "the core has worked {of_core} of {all} ms"
    );
    for (offset, answer) in (0..).zip(answers) {
        let partition = &answer.responses[0].partition_responses[0];
        assert_eq!((partition.error_code, partition.base_offset), (0, offset));
    }
}

/// The core checks small batches, and a blocking thread the others.
#[test]
fn batches_keep_their_order_wherever_they_are_checked() {
    let broker = Broker::start(Options::default().one_shard());
    let mut connection = broker.connect();
    connection.create_topic("mixed", 1, &[]);
    let large = compressed_batch(&[&vec![0; 4 << 20]], Compression::Gzip);
    let small = compressed_batch(&[b"small"], Compression::Gzip);
    let batches = [
        large.clone(),
        small.clone(),
        batch(&[b"plain"]),
        large,
        small,
    ];
    let together =
        batches.map(|batch| connection.frame(7, &produce_request("mixed", 0, -1, batch)));
    connection.send_raw(&together.concat());
    for offset in 0..5 {
        let answer = connection.answer::<ProduceRequest>(7, LIMIT);
        let partition = &answer.responses[0].partition_responses[0];
        assert_eq!((partition.error_code, partition.base_offset), (0, offset));
    }
}

/// With acks=0, a client does not wait, not even until its batches are decompressed.
#[test]
fn what_a_client_sent_before_it_left_is_appended() {
    const CLIENTS: usize = 10;
    const EACH: usize = 5;
    let broker = Broker::start(Options::default().one_shard());
    let mut connection = broker.connect();
    connection.create_topic("own", 1, &[("compression.type", "zstd")]);
    for _ in 0..CLIENTS {
        let mut client = broker.connect();
        let compressed = compressed_batch(&[b"value"], Compression::Gzip);
        let frame = client.frame(7, &produce_request("own", 0, 0, compressed));
        client.send_raw(&frame.repeat(EACH));
    }
    wait_until("the records of all clients", LIMIT, || {
        let end = connection.list_offset("own", 0, LATEST);
        end == (CLIENTS * EACH) as i64
    });
}

/// The answers to its earlier requests find the connection closed.
#[test]
fn records_count_although_their_client_has_left_without_its_answers() {
    const CLIENTS: usize = 20;
    if !is_ringlog() {
        return;
    }
    let broker = Broker::start(Options::default().one_shard());
    let mut connection = broker.connect();
    connection.create_topic("own", 1, &[]);
    for _ in 0..CLIENTS {
        let mut client = broker.connect();
        let questions = client.frame(12, &metadata_request("own")).repeat(50);
        let record = client.frame(7, &produce_request("own", 0, 0, batch(&[b"value"])));
        client.send_raw(&[questions, record].concat());
    }
    wait_until("the records of all clients", LIMIT, || {
        connection.list_offset("own", 0, LATEST) == CLIENTS as i64
    });
}

/// The broker reads the record after a send has failed.
#[test]
fn records_count_although_their_tls_client_has_left_without_its_answers() {
    const CLIENTS: usize = 20;
    if !is_ringlog() {
        return;
    }
    let options = Options::default().one_shard().with_protocol("SSL");
    let broker = Broker::start(options.set("ssl.keystore.location", certificate("broker.pem")));
    let connect = || tls::connect(broker.address(), "authority.pem", None);
    let (framer, mut stream) = (broker.connect(), connect());
    let mut end_offset = || {
        let question = framer.frame(7, &list_offsets_request("own", 0, LATEST));
        let creation = metadata_request("own").with_allow_auto_topic_creation(true);
        let frames = [framer.frame(12, &creation), question].concat();
        stream.write_all(&frames).expect("it is open");
        let [_, answer] = [(); 2].map(|()| read_frame(&mut stream).expect("a response"));
        decode_answer::<ListOffsetsRequest>(7, &answer[4..]).topics[0].partitions[0].offset
    };
    wait_until("the topic", LIMIT, || end_offset() == 0);
    let questions = framer.frame(12, &metadata_request("own")).repeat(800);
    let record = framer.frame(7, &produce_request("own", 0, 0, batch(&[b"value"])));
    for _ in 0..CLIENTS {
        let mut client = connect();
        // A close discards what Nagle's algorithm holds back.
        client.sock.set_nodelay(true).expect("a socket");
        client.write_all(&questions).expect("it is open");
        read_frame(&mut client).expect("a response");
        client.write_all(&record).expect("it is open");
    }
    wait_until("the records of all clients", LIMIT, || {
        end_offset() == CLIENTS as i64
    });
}

/// Small compressed batches may become large ones, and a request may have thousands of them.
#[test]
fn what_the_batches_of_a_request_grow_to_is_bounded() {
    const PARTITIONS: i32 = 200;
    const VALUE: usize = 1_000_000;
    if !is_ringlog() {
        return;
    }
    let broker = Broker::start(Options::default().one_shard());
    let mut connection = broker.connect();
    connection.create_topic("own", PARTITIONS, &[("compression.type", "uncompressed")]);
    let small = compressed_batch(&[&vec![0; VALUE]], Compression::Gzip);
    let request = produce_to_all("own", PARTITIONS, 1, small);
    let answer = connection.call(7, &request);
    let partitions = &answer.responses[0].partition_responses;
    let taken = partitions.iter().take_while(|p| p.error_code == 0).count();
    assert_eq!(taken, RECOMPRESSED_GROWTH_BYTES_MAX / VALUE + 1);
    let refused = partitions.iter().skip(taken);
    assert!(
        refused
            .map(|p| p.error_code)
            .all(|code| code == REQUEST_TIMED_OUT)
    );
}

/// The error for a refused record needs more bytes than the record.
#[test]
fn refused_records_are_named_to_a_bound() {
    const PARTITIONS: i32 = 30;
    if !is_ringlog() {
        return;
    }
    let broker = Broker::start(Options::default().one_shard());
    let mut connection = broker.connect();
    connection.create_topic("keyed", PARTITIONS, &[("cleanup.policy", "compact")]);
    for compression in [Compression::None, Compression::Gzip] {
        let without_keys = compressed_batch(&[&b"value"[..]; 600], compression);
        let request = produce_to_all("keyed", PARTITIONS, -1, without_keys);
        let answer = connection.call(8, &request);
        let partitions = &answer.responses[0].partition_responses;
        assert!(partitions.iter().all(|partition| partition.error_code != 0));
        let named = partitions
            .iter()
            .map(|partition| partition.record_errors.len());
        assert_eq!(named.sum::<usize>(), RECORD_ERRORS_PER_REQUEST_MAX);
    }
}

/// A waiting request must free memory that it no longer needs.
#[test]
fn large_requests_that_wait_leave_room_for_others() {
    const IGNORED_BYTES: usize = 95 << 20;
    if !is_ringlog() {
        return;
    }
    let broker = Broker::start(Options::default().one_shard());
    broker.connect().create_topic("quiet", 1, &[]);
    let ignored = Bytes::from(vec![0; IGNORED_BYTES]);
    let mut fetch = fetch_request("quiet", 0, 0, 1 << 20).with_max_wait_ms(LONG_MS);
    fetch.unknown_tagged_fields.insert(99, ignored);
    let mut waiting = Vec::new();
    for number in 1..=3 {
        let mut connection = broker.connect();
        connection.send(12, &fetch);
        waiting.push(connection);
        wait_until("the fetch to wait", LIMIT, || {
            broker.metric("ringlog_parked_fetches") == number
        });
    }
    assert_serves(&broker, "quiet");
    for connection in &mut waiting {
        assert!(matches!(connection.hear(LIMIT), Heard::Frame(_)), "woken");
    }
}

/// The broker does not read further requests after one that waits.
#[test]
fn large_requests_behind_one_that_waits_leave_room_for_others() {
    const IGNORED_BYTES: usize = 95 << 20;
    if !is_ringlog() {
        return;
    }
    let broker = Broker::start(Options::default().one_shard());
    broker.connect().create_topic("quiet", 1, &[]);
    let fetch = fetch_request("quiet", 0, 0, 1 << 20).with_max_wait_ms(LONG_MS);
    let ignored = produce_request("quiet", 0, 1, Bytes::from(vec![0; IGNORED_BYTES]));
    let waiting: Vec<Connection> = (0..4)
        .map(|_| {
            let mut connection = broker.connect();
            connection.send(11, &fetch);
            let unread = Some(Duration::from_millis(500));
            connection.stream().set_write_timeout(unread).expect("TCP");
            connection.send(7, &ignored);
            connection
        })
        .collect();
    let mut connection = broker.connect();
    connection.create_topic("others", 1, &[]);
    let answer = connection.produce("others", 0, batch(&[&[b'x'; 900_000]]));
    assert_eq!(answer, (0, 0));
    drop(waiting);
}

/// With a session, a short request can fetch many partitions. If there is no memory for its wait, the client waits before
/// its next request instead.
#[test]
fn fetches_of_many_partitions_hold_a_bounded_amount() {
    const PARTITIONS: i32 = 50_000;
    const WAITING: i32 = 30;
    // From version 11 on, each request of a session ends the wait of the one before, so they do not pile up.
    const VERSION: i16 = 10;
    if !is_ringlog() {
        return;
    }
    let broker = Broker::start(Options::default().one_shard());
    let mut connection = broker.connect();
    connection.create_topic("quiet", 1, &[]);
    let partitions = (0..PARTITIONS).map(|index| {
        FetchPartition::default()
            .with_partition(index)
            .with_partition_max_bytes(1 << 20)
    });
    let topic = FetchTopic::default()
        .with_topic(TopicName(text("quiet")))
        .with_partitions(partitions.collect());
    let first = fetch_request("quiet", 0, 0, 1 << 20)
        .with_topics(vec![topic])
        .with_session_epoch(0)
        .with_max_wait_ms(0);
    let answer = connection.call(VERSION, &first);
    assert_ne!(answer.session_id, 0);
    let before = broker.rss_kib();
    let mut last_sent = Instant::now();
    let mut waiting: Vec<Connection> = (1..=WAITING)
        .map(|epoch| {
            let mut waiting = broker.connect();
            last_sent = Instant::now();
            let next = first
                .clone()
                .with_topics(Vec::new())
                .with_session_id(answer.session_id)
                .with_session_epoch(epoch)
                .with_max_wait_ms(LONG_MS);
            waiting.send(VERSION, &next);
            connection.metadata("quiet");
            waiting
        })
        .collect();
    assert_serves(&broker, "others");
    let grown = broker.rss_kib().saturating_sub(before);
    announce(&format!(
        "{WAITING} fetches of {PARTITIONS} partitions: {} MiB more resident",
        grown >> 10
    ));
    assert!(grown < 200 << 10, "{grown} KiB");
    let hurried = waiting.last_mut().expect("some wait");
    assert!(matches!(hurried.hear(LIMIT), Heard::Frame(_)));
    hurried.metadata("quiet");
    assert!(last_sent.elapsed() >= Duration::from_millis(CROWDED_WATCH_MS));
}

#[test]
fn settings_of_invented_resources_are_bounded() {
    if !is_ringlog() {
        return;
    }
    let broker = Broker::start(Options::default().one_shard());
    let mut connection = broker.connect();
    // Any name is valid for a group, and the broker's id may have leading zeros.
    type NameAt = fn(usize) -> String;
    let names: [(i8, usize, NameAt); 2] = [
        (32, 10_000, |at| format!("group-{at}")),
        (4, 500, |at| format!("{}1", "0".repeat(at))),
    ];
    for (kind, count, name) in names {
        let resource = |at: usize| all_configs_of(kind, &name(at % count));
        let resources = (0..2 * count).map(resource).collect();
        let asked = DescribeConfigsRequest::default().with_resources(resources);
        let results = connection.call(1, &asked).results;
        assert_eq!(results.len(), count, "each once");
        let settings: usize = results.iter().map(|result| result.configs.len()).sum();
        assert!(
            settings < DESCRIBED_SETTINGS_MAX + 1000,
            "{settings} settings"
        );
        assert_eq!(results[0].error_code, 0);
        assert_eq!(results[count - 1].error_code, INVALID_REQUEST);
    }
}

/// Java reads any bytes as a string, with replacement characters.
#[test]
fn a_topic_name_that_is_not_utf8_is_answered() {
    let broker = Broker::start(Options::default().one_shard());
    let mut connection = broker.connect();
    let metadata = metadata_request("caf~").with_allow_auto_topic_creation(false);
    let answer = call_in_latin1(&mut connection, 8, &metadata);
    let topic = &answer.topics[0];
    assert_eq!(topic.error_code, INVALID_TOPIC_EXCEPTION);
    let name = topic.name.as_ref().map(|name| name.as_str());
    assert_eq!(name, Some("caf\u{fffd}"));
    let produce = produce_request("caf~", 0, 1, batch(&[b"value"]));
    let answer: <ProduceRequest as Request>::Response =
        call_in_latin1(&mut connection, 7, &produce);
    let partition = &answer.responses[0].partition_responses[0];
    assert_eq!(partition.error_code, UNKNOWN_TOPIC_OR_PARTITION);
    let fetch = fetch_request("caf~", 0, 0, 1000);
    let answer = call_in_latin1(&mut connection, 11, &fetch);
    let partition = &answer.responses[0].partitions[0];
    assert_eq!(partition.error_code, UNKNOWN_TOPIC_OR_PARTITION);
}

/// Sends a request with the name `caf~`, and replaces the tilde by an é in Latin-1, which has one byte.
fn call_in_latin1<R: Request>(
    connection: &mut Connection,
    version: i16,
    request: &R,
) -> R::Response {
    let mut frame = connection.frame(version, request);
    let tilde = 3 + frame
        .windows(4)
        .position(|bytes| bytes == b"caf~")
        .expect("the name");
    frame[tilde] = 0xe9;
    connection.send_raw(&frame);
    connection.answer::<R>(version, LIMIT)
}

fn assert_serves(broker: &Broker, topic: &str) {
    let mut connection = broker.connect();
    if topic != "quiet" {
        connection.create_topic(topic, 1, &[]);
    }
    assert_eq!(connection.produce(topic, 0, batch(&[b"hello"])), (0, 0));
    let (error, records) = connection.fetch(topic, 0, 0);
    assert_eq!((error, records.len()), (0, 1));
}

/// Without a limit, the broker would repeat the name for each partition: three gigabytes, or seconds of hashing.
#[test]
fn a_long_name_with_many_partitions_is_refused() {
    const PARTITIONS: i32 = 100_000;
    if !is_ringlog() {
        return;
    }
    let broker = Broker::start(Options::default().one_shard());
    let name = TopicName(text(&"n".repeat(30_000)));
    let partitions = TopicPartitions::default()
        .with_topic(name.clone())
        .with_partitions((0..PARTITIONS).collect());
    let elect = ElectLeadersRequest::default().with_topic_partitions(Some(vec![partitions]));
    let partition = |index| ListOffsetsPartition::default().with_partition_index(index);
    let topic = ListOffsetsTopic::default()
        .with_name(name.clone())
        .with_partitions((0..PARTITIONS).map(partition).collect());
    let offsets = ListOffsetsRequest::default().with_topics(vec![topic]);
    let partition = |index| FetchPartition::default().with_partition(index);
    let topic = FetchTopic::default()
        .with_topic(name)
        .with_partitions((0..PARTITIONS).map(partition).collect());
    let fetch = fetch_request("any", 0, 0, 1).with_topics(vec![topic]);
    let client = broker.connect();
    let frames = [
        client.frame(0, &elect),
        client.frame(4, &offsets),
        client.frame(11, &fetch),
    ];
    for (place, frame) in frames.iter().enumerate() {
        let mut client = broker.connect();
        client.send_raw(frame);
        assert_eq!(client.hear(LIMIT), Heard::Closed, "request {place}");
    }
    assert!(broker.rss_kib() < 500 << 10);
    assert_serves(&broker, "others");
}

#[test]
fn a_long_group_id_with_many_topics_is_read_once() {
    const TOPICS: usize = 20_000;
    let broker = Broker::start(Options::default().one_shard());
    let mut connection = broker.connect();
    let group = GroupId(text(&"g".repeat(30_000)));
    let find = FindCoordinatorRequest::default().with_key(group.0.clone());
    assert_eq!(connection.call(3, &find).error_code, 0);
    let topic = |at: usize| {
        OffsetFetchRequestTopic::default()
            .with_name(TopicName(text(&at.to_string())))
            .with_partition_indexes(vec![0])
    };
    let fetch = OffsetFetchRequest::default()
        .with_group_id(group)
        .with_topics(Some((0..TOPICS).map(topic).collect()));
    assert_eq!(connection.call(5, &fetch).topics.len(), TOPICS);
}

/// Requests that change nothing keep the control thread busy all the time.
#[test]
fn changes_and_signals_get_their_turn_among_many_requests() {
    const CLIENTS: usize = 12;
    const TOPICS: usize = 300;
    let mut broker = Broker::start(Options::default().one_shard());
    let topic = |number| topics::creatable(&format!("checked-{number}"), 1, 1);
    let check = CreateTopicsRequest::default()
        .with_topics((0..TOPICS).map(topic).collect())
        .with_validate_only(true);
    let address = broker.address();
    let frame = Connection::open(address).frame(5, &check);
    let clients: Vec<_> = (0..CLIENTS)
        .map(|_| {
            let (mut connection, frame) = (Connection::open(address), frame.clone());
            std::thread::spawn(move || {
                connection.send_raw(&frame);
                while let Heard::Frame(_) = connection.hear(LIMIT) {
                    connection.send_raw(&frame);
                }
            })
        })
        .collect();
    let mut connection = Connection::open(address);
    for name in ["one", "two", "three"] {
        assert_eq!(topics::create(&mut connection, name, 1), 0);
    }
    let status = broker.terminate("TERM");
    assert!(broker.kind() == Kind::Kafka || status.success());
    for client in clients {
        client.join().expect("a client without errors");
    }
}
