//! The older index entries of an active segment are in its files, not in memory.

use std::fs;
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use kafka_protocol::messages::ProduceRequest;
use ringlog::base::TimestampMs;
use ringlog::protocol::records::BatchBuilder;

use crate::common::broker::Kind;
use crate::common::codes::TOPIC_RESOURCE;
use crate::common::files::{overwrite, segments};
use crate::common::proc::read_bytes;
use crate::common::wire::produce_request;
use crate::common::{Broker, Options, wait_until};

const LIMIT: Duration = Duration::from_secs(60);
const FIRST_TIME: i64 = 1_700_000_000_000;

/// Each batch but the first gets an entry in both indexes.
const VALUE_BYTES: usize = 4100;
const BATCHES: i64 = 1600;

/// An idle partition keeps the entries of up to 1 MiB after its last waypoint in memory, and up to 256 older ones.
const IN_MEMORY_MAX: i64 = (1 << 20) / VALUE_BYTES as i64 + 256;

/// With so many partitions, waypoints have their least distance.
fn start() -> Broker {
    let broker = Broker::start_kind(Kind::Ringlog, Options::default().one_shard());
    let config = [("retention.ms", "-1")];
    broker.connect().create_topic("t", 600, &config);
    fill(&broker, 0..BATCHES);
    await_index_file(&broker, BATCHES);
    broker
}

fn await_index_file(broker: &Broker, end: i64) {
    // After a minute, the checkpoint of the journal would sync the segment anyway.
    wait_until("entries in the index file", LIMIT / 4 * 3, || {
        index_bytes(broker) >= (end - 1 - IN_MEMORY_MAX) as u64 * 8
    });
}

fn fill(broker: &Broker, offsets: Range<i64>) {
    let mut connection = broker.connect();
    for window in Vec::from_iter(offsets).chunks(50) {
        for offset in window {
            let mut builder = BatchBuilder::new();
            let time = TimestampMs(FIRST_TIME + 10 * offset);
            builder.push(time, None, Some(&[7; VALUE_BYTES]), &[]);
            let batch = builder.build().expect("a small batch");
            connection.send(9, &produce_request("t", 0, -1, batch.into()));
        }
        for offset in window {
            let answer = connection.answer::<ProduceRequest>(9, LIMIT);
            assert_eq!(
                answer.responses[0].partition_responses[0].base_offset,
                *offset
            );
        }
    }
}

fn file(broker: &Broker, extension: &str) -> PathBuf {
    broker.data_dir().join(format!("t-0/{:020}.{extension}", 0))
}

fn index_bytes(broker: &Broker) -> u64 {
    fs::metadata(file(broker, "index")).map_or(0, |it| it.len())
}

/// Searches records by offset and by time. Returns the most bytes that a search by time has read.
fn search(broker: &Broker, end: i64) -> u64 {
    let mut connection = broker.connect();
    let costs = (0..end).step_by(271).chain([end - 1]).map(|offset| {
        assert_eq!(connection.fetch("t", 0, offset).1[0].offset, offset);
        // The count includes the reads of other threads.
        let attempts = (0..3).map(|_| {
            let before = read_bytes(broker.pid());
            let time = FIRST_TIME + 10 * offset - 5;
            assert_eq!(connection.list_offset("t", 0, time), offset);
            read_bytes(broker.pid()) - before
        });
        attempts.min()
    });
    costs.flatten().max().expect("some searches")
}

fn assert_is_indexed(broker: &Broker, end: i64) {
    let bytes = search(broker, end);
    assert!(bytes < 300_000, "a search has read {bytes} bytes");
}

/// Seals the segment, and checks that its index has an entry for each batch.
fn assert_seals_whole_index(broker: &Broker, end: i64) {
    (broker.connect()).configure(TOPIC_RESOURCE, "t", "segment.bytes", Some("1048576"));
    fill(broker, end..end + 1);
    wait_until("the next segment", LIMIT, || {
        segments(&broker.data_dir().join("t-0")).len() == 2
    });
    let index = fs::read(file(broker, "index")).expect("readable");
    let entries = index.as_chunks().0.iter();
    assert!(entries.map(|it| i64::from_be_bytes(*it) >> 32).eq(1..end));
    assert_is_indexed(broker, end);
}

#[test]
fn the_index_continues_over_shutdowns_and_kills() {
    let (mut broker, mut end) = (start(), BATCHES);
    for is_killed in [true, false, true, true, false, false] {
        assert_is_indexed(&broker, end);
        if is_killed {
            broker.kill_and_restart();
        } else {
            broker.stop_and_restart();
        }
        assert_is_indexed(&broker, end);
        fill(&broker, end..end + 400);
        end += 400;
    }
    assert_seals_whole_index(&broker, end);
}

#[test]
fn entries_that_a_power_cut_has_zeroed_are_restored() {
    let mut broker = start();
    broker.kill();
    overwrite(&file(&broker, "index"), 4096, &[0; 4096]);
    fs::write(file(&broker, "timeindex"), [0; 100]).expect("writable");
    broker.restart();
    assert_is_indexed(&broker, BATCHES);
    assert_seals_whole_index(&broker, BATCHES);
    assert!(!broker.log().contains("rebuilding them"));
}

#[test]
fn index_files_that_are_removed_are_rebuilt() {
    let (mut broker, mut end) = (start(), BATCHES);
    let restarts = [Broker::stop_and_restart, Broker::kill_and_restart];
    for restart in restarts {
        fs::remove_file(file(&broker, "index")).expect("it exists");
        fill(&broker, end..end + 400);
        end += 400;
        search(&broker, end);
        restart(&mut broker);
        assert_is_indexed(&broker, end);
    }
    overwrite(&file(&broker, "index"), 4096, &[0xff; 64]);
    search(&broker, end);
    assert_seals_whole_index(&broker, end);
}

#[test]
fn a_damaged_time_entry_skips_no_records() {
    let mut broker = start();
    broker.stop_and_restart();
    overwrite(&file(&broker, "timeindex"), 100 * 12 + 10, &[2]);
    let time = FIRST_TIME + 10 * 101;
    assert_eq!(broker.connect().list_offset("t", 0, time), 101);
}

/// A burst can have several syncs while a waypoint waits for its round, and end with a few records that nothing syncs.
#[test]
fn the_entries_of_a_burst_leave_memory() {
    let broker = Broker::start_kind(Kind::Ringlog, Options::default().one_shard());
    (broker.connect()).create_topic("t", 600, &[("retention.ms", "-1")]);
    fill(&broker, 0..1);
    // This delays the first waypoint, as a slow round would.
    let obstacle = broker.data_dir().join("t-0/waypoints");
    wait_until("the partition's files", LIMIT, || {
        file(&broker, "log").exists()
    });
    fs::create_dir(&obstacle).expect("no waypoint yet");
    fill(&broker, 1..BATCHES);
    fs::remove_dir(&obstacle).expect("it is empty");
    fill(&broker, BATCHES..BATCHES + 1);
    await_index_file(&broker, BATCHES + 1);
}
