//! A broker with little memory slows clients down instead of growing.

use std::fs;
use std::time::Duration;

use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::{DescribeLogDirsRequest, FetchRequest, MetadataRequest};
use kafka_protocol::messages::{ListGroupsRequest, OffsetFetchRequest};
use kafka_protocol::records::Compression;
use serde_json::{Value, json};

use crate::common::broker::{Kind, send_signal};
use crate::common::groups::{await_commit, await_coordinator, commit_request, offsets_request};
use crate::common::metrics::{get, value};
use crate::common::mount::{self, in_control_group, may_mount};
use crate::common::proc::{anonymous_kib, peak_kib};
use crate::common::tiered::{EARLIEST_LOCAL, SETTINGS};
use crate::common::wire::{
    Connection, Heard, batch, decode_records, encode_records, fetch_request, list_offsets_request,
    metadata_request, produce_request, produce_to_all,
};
use crate::common::{Broker, Options, wait_for, wait_until};

const LIMIT: Duration = Duration::from_secs(120);
const MIB: u64 = 1 << 20;
const MEMORY: u64 = 128 * MIB;
const CLOSED: &str = "its unread responses held memory";

/// The kernel does not enforce this limit, so a failure shows as a figure.
fn start(test: &str, options: Options) -> Option<Broker> {
    let mut options = options.one_shard();
    options.starter = in_control_group("max", &MEMORY.to_string());
    may_mount(test).then(|| Broker::start_kind(Kind::Ringlog, options))
}

fn metric(broker: &Broker, series: &str) -> f64 {
    wait_for(series, LIMIT, || {
        value(&get(broker.admin(), "/metrics"), series)
    })
}

fn used(broker: &Broker, name: &str) -> u64 {
    metric(broker, &format!("ringlog_memory_bytes{{use=\"{name}\"}}")) as u64
}

pub fn set_limit(broker: &Broker, limit: u64) {
    for file in ["memory.max", "memory/memory.max"] {
        let path = format!("/proc/{}/root/sys/fs/cgroup/{file}", broker.pid());
        fs::write(path, limit.to_string()).expect("the stand-in for the control group");
    }
}

/// Changes the limit of the running broker, and waits until its budgets have this size.
fn resize(broker: &Broker, limit: u64, ratio: f64) {
    set_limit(broker, limit);
    wait_until("the new limit", LIMIT, || {
        metric(broker, "ringlog_limit_max{limit=\"memory\"}") as u64 == limit
            && (metric(broker, "ringlog_memory_budget_ratio") - ratio).abs() < 0.001
    });
}

fn fetch_all(partitions: i32, offset: i64) -> FetchRequest {
    let mut request = fetch_request("t", 0, offset, 1 << 20).with_max_bytes(50 << 20);
    let first = request.topics[0].partitions.remove(0);
    let all = (0..partitions).map(|it| first.clone().with_partition(it));
    request.topics[0].partitions = all.collect();
    request.with_max_wait_ms(60_000)
}

/// A connection that sends these requests, and reads nothing.
fn stalled(broker: &Broker, frames: &[u8]) -> Connection {
    let mut connection = broker.connect();
    connection.send_raw(frames);
    connection
}

/// Waits until the broker closes stalled connections. It must stay within its limit meanwhile.
fn await_closing(broker: &Broker) {
    wait_until("a closed connection", LIMIT, || {
        let bytes = anonymous_kib(broker.pid()) << 10;
        assert!(bytes < MEMORY, "the broker uses {} MiB", bytes / MIB);
        broker.log().contains(CLOSED)
    });
}

#[test]
fn stalled_readers_of_remote_records_make_room_for_others() {
    let test = "stalled_readers_of_remote_records_make_room_for_others";
    let Some(broker) = start(test, Options::default().with_tier()) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("t", 4, &SETTINGS);
    let records = batch(&[&[7; 900_000]]);
    for partition in 0..4 {
        for offset in 0..2 {
            assert_eq!(
                connection.produce("t", partition, records.clone()),
                (0, offset)
            );
        }
        let request = list_offsets_request("t", partition, EARLIEST_LOCAL);
        wait_until("a remote segment", LIMIT, || {
            connection.call(9, &request).topics[0].partitions[0].offset > 0
        });
    }
    let frames = connection.frame(11, &fetch_all(4, 0)).repeat(4);
    let crowd = Vec::from_iter((0..200).map(|_| stalled(&broker, &frames)));
    await_closing(&broker);
    // Copies get a sixteenth of the memory, and one batch may exceed that.
    assert!(used(&broker, "responses") < MEMORY / 16 + 2 * MIB);
    assert_eq!(connection.fetch("t", 0, 1).1.len(), 1, "local records");
    connection.send(11, &fetch_all(1, 0));
    drop(crowd);
    let answer = connection.answer::<FetchRequest>(11, LIMIT);
    let read = answer.responses[0].partitions[0].records.as_ref();
    assert_eq!(read.map(|it| it.len()), Some(records.len()));
    wait_until("free memory", LIMIT, || used(&broker, "responses") == 0);
}

#[test]
fn unread_metadata_responses_delay_further_ones_but_no_produce() {
    let test = "unread_metadata_responses_delay_further_ones_but_no_produce";
    let Some(broker) = start(test, Options::default()) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("t", 1000, &[]);
    let frames = connection.frame(8, &metadata_request("t")).repeat(200);
    let crowd = Vec::from_iter((0..150).map(|_| stalled(&broker, &frames)));
    await_closing(&broker);
    assert!(used(&broker, "responses") < 2 * MEMORY / 8);
    assert_eq!(connection.produce("t", 0, batch(&[b"meanwhile"])), (0, 0));
    connection.send(8, &metadata_request("t"));
    drop(crowd);
    let answer = connection.answer::<MetadataRequest>(8, LIMIT);
    assert_eq!(answer.topics[0].partitions.len(), 1000);
}

#[test]
fn a_paused_consumer_stays_connected_and_holds_little_in_the_kernel() {
    let test = "a_paused_consumer_stays_connected_and_holds_little_in_the_kernel";
    let Some(broker) = start(test, Options::default()) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("t", 4, &[]);
    connection.call(7, &produce_to_all("t", 4, -1, batch(&[&[7; 900_000]])));
    let mut paused = stalled(&broker, &connection.frame(11, &fetch_all(4, 0)));
    paused.stream().peek(&mut [0]).expect("the response");
    // This is longer than a response may stall during a shortage.
    std::thread::sleep(Duration::from_secs(7));
    let sent = broker.metric("ringlog_sent_bytes_total");
    assert!(sent < MIB, "the kernel has taken {sent} bytes");
    assert!(matches!(paused.hear(LIMIT), Heard::Frame(it) if it.len() > 4 * 900_000));
}

#[test]
fn stalled_consumers_do_not_keep_all_recent_records_in_memory() {
    let test = "stalled_consumers_do_not_keep_all_recent_records_in_memory";
    let Some(broker) = start(test, Options::default()) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("t", 100, &[]);
    // Such small batches go to the journal, so at first only memory can serve them.
    let request = produce_to_all("t", 100, -1, batch(&[&[7; 12_000]]));
    let mut crowd = Vec::new();
    for offset in 0..70 {
        connection.call(7, &request);
        crowd.push(stalled(
            &broker,
            &connection.frame(11, &fetch_all(100, offset)),
        ));
        let bytes = used(&broker, "records");
        assert!(bytes < MEMORY / 2, "records use {} MiB", bytes / MIB);
    }
    await_closing(&broker);
}

#[test]
fn waiting_fetches_have_a_budget() {
    let Some(broker) = start("waiting_fetches_have_a_budget", Options::default()) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("t", 1000, &[]);
    let frame = connection.frame(11, &fetch_all(1000, 0).with_max_wait_ms(600_000));
    let crowd = Vec::from_iter((0..50).map(|_| stalled(&broker, &frame)));
    let is_answered = |it: &&Connection| {
        it.stream().set_nonblocking(true).expect("a socket");
        it.stream().peek(&mut [0]).is_ok_and(|len| len == 1)
    };
    wait_until("answers to those that may not wait", LIMIT, || {
        crowd.iter().filter(is_answered).count() >= 25 && used(&broker, "fetches") > 0
    });
    // Those that wait must not keep other consumers out of a smaller budget.
    resize(&broker, MIB, 0.12);
    assert_eq!(connection.fetch("t", 0, 0).0, 0);
}

/// With 33 partitions, lists that double have the most unused room.
#[test]
fn waiting_fetches_use_about_the_memory_that_is_counted() {
    const FETCHES: u64 = 500;
    let broker = Broker::start_kind(Kind::Ringlog, Options::default().one_shard());
    let mut connection = broker.connect();
    connection.create_topic("t", 33, &[]);
    let frame = connection.frame(11, &fetch_all(33, 0).with_max_wait_ms(600_000));
    let mut crowd = Vec::from_iter((0..FETCHES).map(|_| broker.connect()));
    crowd.iter_mut().for_each(|it| drop(it.metadata("t")));
    let before = anonymous_kib(broker.pid()) << 10;
    crowd.iter_mut().for_each(|it| it.send_raw(&frame));
    wait_until("the fetches to wait", LIMIT, || {
        broker.metric("ringlog_parked_fetches") == FETCHES
    });
    let grown = (anonymous_kib(broker.pid()) << 10).saturating_sub(before);
    wait_until("the fetches to be counted", LIMIT, || {
        used(&broker, "fetches") >= grown * 2 / 3
    });
}

#[test]
fn partial_requests_of_many_connections_stay_in_their_sockets() {
    let test = "partial_requests_of_many_connections_stay_in_their_sockets";
    let Some(broker) = start(test, Options::default()) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[]);
    let frame = connection.frame(7, &produce_request("t", 0, 1, batch(&[&[7; 60_000]])));
    let _crowd = Vec::from_iter((0..600).map(|_| stalled(&broker, &frame[..60_000])));
    wait_until("a closed connection", LIMIT, || {
        broker
            .log()
            .contains("a half-received request made no progress")
    });
    assert_eq!(connection.produce("t", 0, batch(&[b"meanwhile"])), (0, 0));
}

#[test]
fn budgets_follow_a_resized_container() {
    let Some(broker) = start("budgets_follow_a_resized_container", Options::default()) else {
        return;
    };
    resize(&broker, MIB, 0.12);
    resize(&broker, 8 * MEMORY, 1.0);
}

#[test]
fn only_a_high_throughput_allows_huge_pages() {
    let allows = |pid: u32| {
        let status = fs::read_to_string(format!("/proc/{pid}/status")).expect("a process");
        status.contains("THP_enabled:\t1")
    };
    let broker = Broker::start_kind(Kind::Ringlog, Options::default().one_shard());
    let mut connection = broker.connect();
    connection.create_topic("t", 10, &[]);
    let mut produce = |partitions| {
        let records = batch(&[&vec![1; 900_000]]);
        connection.call(7, &produce_to_all("t", partitions, -1, records));
    };
    produce(4);
    assert!(!allows(broker.pid()));
    wait_until("the host's setting", LIMIT, || {
        produce(10);
        allows(broker.pid()) == allows(std::process::id())
    });
}

/// The manual says about 300 bytes. A restart leaves only the producers in memory.
#[test]
fn a_producer_takes_less_than_400_bytes_in_each_partition() {
    const PARTITIONS: i32 = 100;
    const PRODUCERS: i64 = 1000;
    let mut broker = Broker::start_kind(Kind::Ringlog, Options::default().one_shard());
    broker.connect().create_topic("t", PARTITIONS, &[]);
    let mut records = decode_records(batch(&[b"x"]));
    let [before, after] = [0..1, 1..PRODUCERS + 1].map(|producers| {
        let mut connection = broker.connect();
        for id in producers {
            let record = &mut records[0];
            (record.producer_id, record.producer_epoch, record.sequence) = (id, 0, 0);
            let batch = encode_records(&records, Compression::None);
            let response = connection.call(7, &produce_to_all("t", PARTITIONS, 1, batch));
            let mut results = response.responses[0].partition_responses.iter();
            assert!(results.all(|it| it.error_code == 0));
        }
        broker.terminate("TERM");
        broker.restart();
        anonymous_kib(broker.pid()) << 10
    });
    let each = after.saturating_sub(before) / (PRODUCERS as u64 * PARTITIONS as u64);
    assert!((100..400).contains(&each), "{each} bytes");
}

#[test]
fn the_console_replays_schemas_into_an_eighth_of_the_memory() {
    let test = "the_console_replays_schemas_into_an_eighth_of_the_memory";
    let Some(broker) = start(test, Options::default()) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("_schemas", 1, &[]);
    let records = batch(&[&[b' '; 900_000]]);
    for _ in 0..22 {
        assert_eq!(connection.produce("_schemas", 0, records.clone()).0, 0);
    }
    let page = wait_for("the end of the replay", LIMIT, || {
        Some(get(broker.admin(), "/api/schemas")).filter(|it| !it.contains("is still reading"))
    });
    assert!(
        page.contains(&format!("only the first {} bytes", MEMORY / 8)),
        "{page}"
    );
}

/// It holds the offsets of 50 groups at a time.
#[test]
fn the_console_ranks_groups_that_it_reads_in_steps() {
    const GROUPS: i64 = 120;
    let options = Options::default().set("offsets.topic.num.partitions", 1);
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let mut connection = broker.connect();
    for topic in ["a", "b"] {
        connection.create_topic(topic, 1, &[]);
        let records = batch(&[&b"x"[..]; GROUPS as usize]);
        assert_eq!(connection.produce(topic, 0, records).0, 0);
    }
    await_coordinator(&mut connection, "g", 0);
    for number in 0..GROUPS {
        // Each offset occurs once, and only the last step has the second topic.
        let (topic, offset) = (if number < 110 { "a" } else { "b" }, number * 7 % GROUPS);
        let request = commit_request(&format!("g{number:03}"), topic, offset, "");
        await_commit(&mut connection, 7, &request);
    }
    let lags = |path, pointer| {
        let page: Value = serde_json::from_str(&get(broker.admin(), path)).expect("JSON");
        let groups = page.pointer(pointer).and_then(Value::as_array).expect(path);
        Vec::from_iter(groups.iter().filter_map(|it| it["lag"].as_i64()))
    };
    assert_eq!(
        lags("/api/groups?sort=lag&limit=200", "/groups"),
        Vec::from_iter(1..=GROUPS)
    );
    assert_eq!(lags("/api/topics", "/topics/0/groups"), [120, 119, 118]);
}

#[test]
fn an_idle_broker_returns_the_memory_of_a_burst() {
    const PARTITIONS: i32 = 200;
    let broker = Broker::start_kind(Kind::Ringlog, Options::default().one_shard());
    let mut connection = broker.connect();
    connection.create_topic("t", PARTITIONS, &[]);
    // The requests are small, because the end of a large one releases memory in any case.
    let request = produce_to_all("t", PARTITIONS, -1, batch(&[&[7; 2000]]));
    let mut peak = 0;
    for _ in 0..150 {
        connection.call(7, &request);
        peak = peak.max(anonymous_kib(broker.pid()) << 10);
    }
    // The burst has filled the record cache of 32 MiB.
    wait_until("the release of the record cache", LIMIT, || {
        anonymous_kib(broker.pid()) << 10 < peak - 21 * MIB
    });
}

#[test]
fn stored_schemas_stay_within_a_quarter_of_the_memory() {
    const BYTES: u64 = 900_000;
    let test = "stored_schemas_stay_within_a_quarter_of_the_memory";
    let Some(broker) = start(test, Options::default().with_registry()) else {
        return;
    };
    let registry = broker.registry();
    let route = |number: u64| format!("POST /subjects/s{number}/versions");
    let schema = |number: u64| {
        let text = json!({"title": number.to_string(), "description": "x".repeat(BYTES as usize)});
        json!({"schemaType": "JSON", "schema": text.to_string()})
    };
    let fitting = (MEMORY / 4).div_ceil(BYTES);
    for number in 0..fitting {
        registry.ok(&route(number), schema(number));
    }
    let why = registry.refused(&route(fitting), schema(fitting), 42209);
    assert!(why.contains("The registry is full"), "{why}");
    assert_eq!(registry.ok(&route(0), schema(0))["id"], 1);
    let why = registry.refused("GET /schemas?limit=20", Value::Null, 42209);
    assert!(why.contains("offset and limit"), "{why}");
    registry.ok("GET /schemas?limit=5", Value::Null);
    registry.ok("PUT /mode/s0", json!({"mode": "READWRITE"}));
    registry.ok("DELETE /subjects/s0", Value::Null);
    registry.ok("DELETE /subjects/s0?permanent=true", Value::Null);
    registry.ok(&route(fitting), schema(fitting));
}

/// Lets many copies of a small request with a large response arrive at once.
fn assert_answered_in_turns(broker: &Broker, frame: &[u8], count: u64) {
    let mut crowd = Vec::from_iter((0..count).map(|_| broker.connect()));
    wait_until("all connections", LIMIT, || {
        broker.metric("ringlog_connections") > count
    });
    let before = peak_kib(broker.pid());
    send_signal(broker.pid(), "STOP");
    for connection in &mut crowd {
        connection.send_raw(frame);
    }
    send_signal(broker.pid(), "CONT");
    for connection in &mut crowd {
        assert!(matches!(connection.hear(LIMIT), Heard::Frame(it) if it.len() > 40_000));
    }
    // This is less than the encoded responses together.
    let grown = peak_kib(broker.pid()).saturating_sub(before) >> 10;
    assert!(grown < 24, "{grown} MiB");
}

#[test]
fn many_small_requests_do_not_build_their_large_responses_at_once() {
    let broker = Broker::start_kind(Kind::Ringlog, Options::default().one_shard());
    let (mut connection, request) = (
        broker.connect(),
        DescribeLogDirsRequest::default().with_topics(None),
    );
    connection.create_topic("t", 2000, &[]);
    connection.call(1, &request);
    assert_answered_in_turns(&broker, &connection.frame(1, &request), 600);
}

#[test]
fn many_fetches_of_all_offsets_do_not_build_their_responses_at_once() {
    let broker = Broker::start_kind(Kind::Ringlog, Options::default().one_shard());
    let mut connection = broker.connect();
    connection.create_topic("t", 2000, &[]);
    await_coordinator(&mut connection, "g", 0);
    let mut commit = commit_request("g", "t", 0, "");
    let partitions = &mut commit.topics[0].partitions;
    *partitions =
        Vec::from_iter((0..2000).map(|it| partitions[0].clone().with_partition_index(it)));
    await_commit(&mut connection, 7, &commit);
    let request = offsets_request("g", "t", Vec::new()).with_topics(None);
    connection.call(5, &request);
    assert_answered_in_turns(&broker, &connection.frame(5, &request), 600);
}

#[test]
fn requests_for_many_groups_take_turns_across_cores() {
    let options = Options::default()
        .two_shards()
        .set("offsets.topic.num.partitions", 2);
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let mut connection = broker.connect();
    connection.create_topic("t", 500, &[]);
    await_coordinator(&mut connection, "g", 0);
    let mut request = OffsetFetchRequest::default();
    for group in 0..60 {
        let mut commit = commit_request(&format!("g{group}"), "t", 0, "");
        let partitions = &mut commit.topics[0].partitions;
        *partitions =
            Vec::from_iter((0..500).map(|it| partitions[0].clone().with_partition_index(it)));
        await_commit(&mut connection, 7, &commit);
        let all = OffsetFetchRequestGroup::default().with_topics(None);
        request.groups.push(all.with_group_id(commit.group_id));
    }
    for mut connection in [broker.connect(), broker.connect()] {
        assert_eq!(
            connection.call(8, &request).groups[59].topics[0]
                .partitions
                .len(),
            500
        );
    }
    assert_answered_in_turns(&broker, &connection.frame(8, &request), 32);
}

#[test]
fn a_waiting_commit_of_many_partitions_counts_its_decoded_size() {
    let test = "a_waiting_commit_of_many_partitions_counts_its_decoded_size";
    let options = Options::default().set("offsets.topic.num.partitions", 1);
    let Some((broker, mount)) = mount::broker_on(test, mount::Kind::Ext4(64), options) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("t", 500, &[]);
    await_coordinator(&mut connection, "g", 0);
    let mut request = commit_request("g", "t", 0, "");
    await_commit(&mut connection, 7, &request);
    let partitions = &mut request.topics[0].partitions;
    *partitions = Vec::from_iter((0..500).map(|it| partitions[0].clone().with_partition_index(it)));
    let _frozen = mount.freeze();
    connection.send(7, &request);
    wait_until("200 bytes for each partition", LIMIT, || {
        used(&broker, "requests") > 500 * 200
    });
}

#[test]
fn a_client_that_leaves_after_an_invalid_frame_ends_its_waiting_fetch() {
    let broker = Broker::start_kind(Kind::Ringlog, Options::default());
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[]);
    let fetch = connection.frame(11, &fetch_all(1, 0).with_max_wait_ms(600_000));
    connection.send_raw(&[&fetch[..], &[0xff; 4]].concat());
    drop(connection);
    wait_until("no connections", LIMIT, || {
        broker.metric("ringlog_connections") == 0
    });
}

#[test]
fn list_groups_does_not_wait_for_offset_fetches_on_a_hanging_disk() {
    let test = "list_groups_does_not_wait_for_offset_fetches_on_a_hanging_disk";
    let options = Options::default().one_shard();
    let options = options.set("offsets.topic.num.partitions", 1);
    let Some((broker, mount)) = mount::broker_on(test, mount::Kind::Ext4(64), options) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[]);
    await_coordinator(&mut connection, "g0", 0);
    let mut request = OffsetFetchRequest::default().with_require_stable(true);
    for group in 0..5 {
        let commit = commit_request(&format!("g{group}"), "t", 0, "");
        await_commit(&mut connection, 7, &commit);
        let all = OffsetFetchRequestGroup::default().with_topics(None);
        request.groups.push(all.with_group_id(commit.group_id));
    }
    let [mut monitor, fetchers @ ..] = [(); 7].map(|()| broker.connect());
    let _frozen = mount.freeze();
    connection.send(7, &commit_request("g0", "t", 1, ""));
    // Each of these six fetches holds its turn for five seconds.
    let _waiting = fetchers.map(|mut fetcher| {
        wait_until("a fetch that waits for the commit", LIMIT, || {
            fetcher.send(8, &request);
            fetcher.hear(Duration::from_millis(300)) == Heard::Silence
        });
        fetcher
    });
    monitor.send(4, &ListGroupsRequest::default());
    let listed = monitor.answer::<ListGroupsRequest>(4, Duration::from_secs(10));
    assert_eq!((listed.error_code, listed.groups.len()), (0, 5));
}
