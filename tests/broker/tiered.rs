//! Tiered storage on one node, with a directory as its store.

mod aborts;
mod aws;
mod clones;
mod clouds;
mod damage;
mod deletion_orders;
mod follower_aborts;
mod index_growth;
mod lost_logs;
mod probes;
mod reindex;
mod restore;
mod s3;
mod store_faults;

use std::collections::BTreeSet;
use std::path::PathBuf;

use serde_json::Value;

use crate::common::codes::{BROKER_RESOURCE, OFFSET_OUT_OF_RANGE, TOPIC_RESOURCE};
use crate::common::files::segments;
use crate::common::node::Visitor;
use crate::common::tiered::{EARLIEST_LOCAL, LATEST_TIERED, SETTINGS, TOPIC, objects, time_of};
use crate::common::wire::{
    EARLIEST, LATEST, batch, config_change, decode_records, fetch_request, produce_to_all,
};
use crate::common::{Broker, Options, PATIENCE, broker::Kind, topics, wait_until};
use crate::released::ringlog;

const INVALID_CONFIG: i16 = 40;

const INDEX: &str = "__remote_log_metadata";

/// A node whose records 0 to 49 are only in its default store, and 50 to 54 only on its disk.
fn filled(options: Options) -> (Broker, PathBuf) {
    let broker = Broker::start_kind(Kind::Ringlog, options.with_tier());
    let mut connection = broker.connect();
    connection.create_tiered(&[]);
    connection.write_numbers(0..55);
    connection.await_remote(50);
    wait_until("the files to go", PATIENCE, || {
        segments(&broker.data_dir().join("t-0")).len() == 1
    });
    let store = broker.data_dir().with_file_name("data-remote");
    (broker, store)
}

/// The warning of a round that has failed.
const TROUBLE: &str = "cannot keep the remote segments";

/// Follows the advice in the log that has this kind of code.
fn confirm(broker: &Broker, kind: &str) {
    let marker = format!("ringlog.remote.confirm={kind}-");
    broker.await_log(&[&marker]);
    let log = broker.log();
    let mut quoted = log.split('`');
    let command = quoted.rfind(|it| it.contains(&marker)).expect("a command");
    ringlog(broker, command.trim_start_matches("ringlog "), "");
}

/// Gives a deletion that must not happen the time of many rounds.
fn let_rounds_pass() {
    std::thread::sleep(std::time::Duration::from_secs(2));
}

#[test]
fn the_largest_timestamp_is_found_in_both_tiers() {
    const MAX_TIMESTAMP: i64 = -3;
    let broker = Broker::start_kind(Kind::Ringlog, Options::default().with_tier());
    let mut connection = broker.connect();
    connection.create_tiered(&[]);
    for numbers in [0..13, 100..101, 13..25] {
        connection.write_numbers(numbers);
    }
    connection.await_remote(20);
    assert_eq!(connection.tiered_offset(MAX_TIMESTAMP), 13);
    connection.write_numbers(101..102);
    assert_eq!(connection.tiered_offset(MAX_TIMESTAMP), 26);
}

#[test]
fn old_records_leave_the_disk_and_stay_readable() {
    let (mut broker, store) = filled(Options::default());
    assert_eq!(objects(&store).len(), 5 * 3);
    for restart in [
        Broker::assert_alive,
        Broker::kill_and_restart,
        Broker::stop_and_restart,
    ] {
        restart(&mut broker);
        let mut connection = broker.connect();
        assert_eq!(connection.read_numbers(0, false), Vec::from_iter(0..55));
        assert_eq!(connection.read_numbers(37, true), Vec::from_iter(37..55));
        let times = [
            time_of(0),
            time_of(23) - 1,
            time_of(49),
            time_of(52),
            time_of(55),
        ];
        assert_eq!(
            times.map(|it| connection.tiered_offset(it)),
            [0, 23, 49, 52, -1]
        );
        let marks = [EARLIEST, EARLIEST_LOCAL, LATEST_TIERED, LATEST];
        assert_eq!(
            marks.map(|it| connection.tiered_offset(it)),
            [0, 50, 49, 55]
        );
    }
    assert_eq!(objects(&store).len(), 5 * 3, "nothing is copied twice");
    wait_until("the size of the copies", PATIENCE, || {
        broker.metric("ringlog_remote_bytes") > 5_000_000
    });
    assert_eq!(broker.metric("ringlog_remote_copy_lag_bytes"), 0);
}

#[test]
fn aborted_records_stay_hidden_wherever_their_marker_is() {
    let broker = Broker::start_kind(Kind::Ringlog, Options::default().with_tier());
    let mut connection = broker.connect();
    connection.create_tiered(&[]);
    for producer in 1..=3 {
        connection.write_transactional(producer, 0, 100 + producer as u32);
    }
    connection.end_transaction(1, false);
    connection.write_numbers(0..25);
    // Nothing is copied beyond the last stable offset.
    std::thread::sleep(std::time::Duration::from_millis(500));
    assert_eq!(connection.tiered_offset(LATEST_TIERED), -1);
    connection.end_transaction(2, false);
    connection.end_transaction(3, true);
    connection.write_transactional(4, 0, 104);
    connection.write_numbers(25..40);
    connection.end_transaction(4, false);
    connection.await_remote(40);
    let committed = Vec::from_iter([103].into_iter().chain(0..40));
    assert_eq!(connection.read_numbers(0, true), committed);
    assert_eq!(connection.read_numbers(0, false).len(), 44);
}

#[test]
fn segments_stay_local_while_the_list_of_copies_is_full() {
    const MAX: &str = "ringlog.remote.segments.max";
    let broker = Broker::start_kind(Kind::Ringlog, Options::default().with_tier().set(MAX, 2));
    let mut connection = broker.connect();
    connection.create_tiered(&[]);
    connection.write_numbers(0..75);
    broker.await_log(&["is reached", MAX]);
    // A partition may always have four copies, so that its retention continues.
    connection.await_remote(40);
    assert_eq!(connection.tiered_offset(LATEST_TIERED), 39);
    assert_eq!(connection.read_numbers(0, false), Vec::from_iter(0..75));
    // Each deletion makes room for a copy.
    assert_eq!(topics::delete_records(&mut connection, TOPIC, 10), (0, 10));
    connection.await_remote(50);
    assert_eq!(connection.tiered_offset(LATEST_TIERED), 49);
    connection.configure(BROKER_RESOURCE, "", MAX, Some("100"));
    connection.await_remote(70);
}

#[test]
fn retention_and_delete_records_remove_objects() {
    let (mut broker, store) = filled(Options::default());
    let mut connection = broker.connect();
    assert_eq!(topics::delete_records(&mut connection, TOPIC, 13), (0, 13));
    wait_until("one segment to go", PATIENCE, || {
        objects(&store).len() == 4 * 3
    });
    broker.kill_and_restart();
    let mut connection = broker.connect();
    assert_eq!(connection.read_numbers(13, false), Vec::from_iter(13..55));
    assert_eq!(
        connection.fetch_tiered(12, false).error_code,
        OFFSET_OUT_OF_RANGE
    );
    assert_eq!(connection.tiered_offset(time_of(0)), 13);
    connection.configure(TOPIC_RESOURCE, TOPIC, "retention.bytes", Some("2400000"));
    wait_until("two more to go", PATIENCE, || {
        objects(&store).len() == 2 * 3
    });
    assert_eq!(connection.tiered_offset(EARLIEST), 30);
    connection.configure(TOPIC_RESOURCE, TOPIC, "retention.ms", Some("1000"));
    wait_until("all to go", PATIENCE, || {
        connection.tiered_offset(EARLIEST) == 55 && objects(&store).is_empty()
    });
}

#[test]
fn a_deleted_topic_leaves_no_object_even_after_a_kill() {
    let (mut broker, store) = filled(Options::default());
    assert_eq!(topics::delete(&mut broker.connect(), TOPIC), 0);
    broker.kill_and_restart();
    let mut connection = broker.connect();
    connection.create_tiered(&[]);
    connection.write_numbers(100..115);
    connection.await_remote(10);
    wait_until("the old objects to go", PATIENCE, || {
        objects(&store).len() == 3
    });
    assert_eq!(connection.read_numbers(0, false), Vec::from_iter(100..115));
}

#[test]
fn a_topic_stops_copying_or_gives_up_its_remote_records() {
    let (broker, store) = filled(Options::default());
    let mut connection = broker.connect();
    let change = |settings: &[(&str, &str)]| {
        let one = |it: &(&str, &str)| config_change(TOPIC_RESOURCE, TOPIC, it.0, Some(it.1));
        let all = settings.iter().flat_map(|it| one(it).configs).collect();
        broker
            .connect()
            .alter_configs(&[one(&settings[0]).with_configs(all)])[0]
    };
    let off = ("remote.storage.enable", "false");
    assert_eq!(change(&[off]), INVALID_CONFIG);
    assert_eq!(change(&[("cleanup.policy", "compact")]), INVALID_CONFIG);
    let read_only = [
        ("remote.log.copy.disable", "true"),
        ("local.retention.bytes", "-2"),
    ];
    assert_eq!(change(&read_only), 0);
    connection.write_numbers(55..80);
    assert_eq!(connection.read_numbers(0, false), Vec::from_iter(0..80));
    assert_eq!(objects(&store).len(), 5 * 3);
    assert_eq!(change(&[off, ("remote.log.delete.on.disable", "true")]), 0);
    wait_until("the objects to go", PATIENCE, || objects(&store).is_empty());
    assert_eq!(connection.tiered_offset(EARLIEST), 50);
    assert_eq!(connection.read_numbers(50, false), Vec::from_iter(50..80));
    // Once more, from where the log begins now.
    assert_eq!(
        change(&[
            SETTINGS[0],
            ("remote.log.copy.disable", "false"),
            SETTINGS[2]
        ]),
        0
    );
    connection.await_remote(70);
    assert_eq!(connection.read_numbers(50, false), Vec::from_iter(50..80));
}

#[test]
fn a_node_without_its_store_does_not_start() {
    let (mut broker, _store) = filled(Options::default());
    broker.terminate("TERM");
    let home = broker.data_dir();
    let said =
        crate::common::refusal::refused(home.parent().expect("a home"), &["--data-dir", "data"]);
    assert!(
        said.contains("this broker has no remote storage configured"),
        "{said}"
    );
    broker.restart();
    assert_eq!(
        broker.connect().read_numbers(0, false),
        Vec::from_iter(0..55)
    );
}

#[test]
fn large_and_compressed_segments_pass_through_a_small_cache() {
    for compresses in [false, true] {
        let options = Options::default()
            .with_tier()
            .set("ringlog.remote.cache.bytes", 16 << 20)
            .set("rsm.config.chunk.size", 1_000_000)
            .set("rsm.config.compression.enabled", compresses);
        let broker = Broker::start_kind(Kind::Ringlog, options);
        let mut connection = broker.connect();
        connection.create_tiered(&[("segment.bytes", "20100000")]);
        connection.write_numbers(0..401);
        connection.await_remote(400);
        std::thread::scope(|scope| {
            for first in [0, 77, 199, 333] {
                let mut own = broker.connect();
                let all = Vec::from_iter(first..401);
                scope.spawn(move || assert_eq!(own.read_numbers(first.into(), false), all));
            }
        });
        assert_eq!(connection.tiered_offset(time_of(171)), 171);
        assert!(broker.metric("ringlog_remote_cache_bytes") <= 16 << 20);
    }
}

#[test]
fn a_raised_rate_counts_for_a_copy_that_waits() {
    const RATE: &str = "remote.log.manager.copy.max.bytes.per.second";
    let options = Options::default().with_tier().set(RATE, 1);
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let mut connection = broker.connect();
    connection.create_tiered(&[]);
    connection.write_numbers(0..35);
    // The first bytes are free, and the next ones wait ten minutes for them.
    connection.await_remote(10);
    std::thread::sleep(std::time::Duration::from_millis(500));
    assert_eq!(connection.tiered_offset(LATEST_TIERED), 9);
    connection.configure(BROKER_RESOURCE, "", RATE, Some("1000000000"));
    connection.await_remote(30);
}

#[test]
fn the_command_and_the_console_show_both_tiers() {
    let (broker, _store) = filled(Options::default());
    broker.connect().create_topic("local", 1, &[]);
    let shown = |line| serde_json::from_str::<Value>(&ringlog(&broker, line, "")).expect("JSON");
    let listed = shown("topic --json");
    let visitor = Visitor(&broker, None);
    for sizes in [
        &listed[1],
        &shown("topic t --json")[0],
        &visitor.until("topic?name=t", |_| true),
    ] {
        let [local, remote, lag] = ["size", "remote_size", "copy_lag"].map(|it| sizes[it].as_u64());
        assert_eq!((local.map(|it| it * 10), lag), (remote, Some(0)), "{sizes}");
    }
    assert_eq!(listed[0]["remote_size"], Value::Null);
    assert!(ringlog(&broker, "topic", "").contains("REMOTE SIZE  COPY LAG"));
    assert!(!ringlog(&broker, "topic local", "").contains("REMOTE"));
}

#[test]
fn objects_without_a_record_go_unless_they_may_be_the_last_copy() {
    let options = Options::default().set("ringlog.remote.orphan.retention.ms", 1000);
    let (mut broker, store) = filled(options);
    let all = Vec::from_iter(objects(&store));
    let twin = |path: &PathBuf| {
        let stem = path.file_stem().and_then(|it| it.to_str()).expect("a name");
        let twin = path.with_file_name(format!("{}-{}", &stem[..20], "A".repeat(22)));
        (
            twin.with_extension(path.extension().expect("a suffix")),
            std::fs::read(path).expect("an object"),
        )
    };
    // A whole segment stays, and so do records without a manifest, which may differ from the log's records at these offsets.
    // A manifest without records goes, and so do records below the log start.
    let mut twins = Vec::from_iter([0, 1, 2, 7, 5].map(|at| twin(&all[at])));
    let expired = all[0].with_file_name(format!("{:020}-{}.log", 1, "Q".repeat(22)));
    twins.push((expired, b"records".to_vec()));
    assert_eq!(
        topics::delete_records(&mut broker.connect(), TOPIC, 10),
        (0, 10)
    );
    broker.terminate("TERM");
    let stranger = all[0].with_file_name("notes.txt");
    for (path, bytes) in twins.iter().chain([&(stranger.clone(), Vec::new())]) {
        std::fs::write(path, bytes).expect("writable");
    }
    broker.restart();
    let kept = twins[..4]
        .iter()
        .map(|it| &it.0)
        .chain(&all[3..])
        .chain([&stranger]);
    let kept = BTreeSet::from_iter(kept.cloned());
    wait_until("the sweep", PATIENCE, || objects(&store) == kept);
}

#[test]
fn more_partitions_than_the_cache_holds_are_read_to_their_ends() {
    let options = Options::default()
        .one_shard()
        .with_tier()
        .set("ringlog.remote.cache.bytes", 16 << 20);
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let mut connection = broker.connect();
    let settings = [SETTINGS[0], SETTINGS[2], ("segment.bytes", "6000000")];
    connection.create_topic(TOPIC, 6, &settings);
    // An index names the last record of a batch, so a reader at its first one looks into the window before it.
    let request = produce_to_all(TOPIC, 6, -1, batch(&[&[7; 250_000], &[8; 250_000]]));
    (0..12).for_each(|_| drop(connection.call(7, &request)));
    wait_until("the copies", PATIENCE, || {
        (0..6).all(|it| segments(&broker.data_dir().join(format!("t-{it}"))).len() == 1)
    });
    let mut request = fetch_request(TOPIC, 0, 0, 1 << 20).with_max_bytes(50 << 20);
    let first = request.topics[0].partitions.remove(0);
    request.topics[0]
        .partitions
        .extend((0..6).map(|it| first.clone().with_partition(it)));
    wait_until("all records", PATIENCE, || {
        let answers = connection.call(11, &request).responses.remove(0).partitions;
        let asked = &mut request.topics[0].partitions;
        for (own, data) in asked.iter_mut().zip(answers) {
            own.fetch_offset += decode_records(data.records.unwrap_or_default()).len() as i64;
        }
        asked.iter().all(|it| it.fetch_offset == 24)
    });
    assert!(broker.metric("ringlog_remote_loaded_bytes_total") < 2 * 6 * 5_500_000);
}
