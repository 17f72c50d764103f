//! Aborted records stay hidden when an index or a snapshot is damaged or missing.

use std::fs;
use std::path::PathBuf;

use crate::common::broker::Kind;
use crate::common::codes::{BROKER_RESOURCE, CORRUPT_MESSAGE, TOPIC_RESOURCE};
use crate::common::files::{overwrite, segments, with_extension};
use crate::common::tiered::{LATEST_TIERED, TOPIC, objects};
use crate::common::{Broker, Options, PATIENCE, wait_until};

const RATE: &str = "remote.log.manager.copy.max.bytes.per.second";

/// An entry of the transaction index, which is the last part of `.indexes`. Its producer id ends with its tenth byte.
const ENTRY_BYTES: u64 = 34;

/// A node with the numbers 0 to 44, and an aborted transaction that has records in the first and in the fourth segment.
fn with_long_abort(options: Options, settings: &[(&str, &str)]) -> Broker {
    let broker = Broker::start_kind(Kind::Ringlog, options.with_tier());
    let mut connection = broker.connect();
    connection.create_tiered(settings);
    connection.write_transactional(1, 0, 100);
    connection.write_numbers(0..33);
    connection.write_transactional(1, 1, 101);
    connection.end_transaction(1, false);
    connection.write_numbers(33..45);
    broker
}

/// Makes the abort in the fourth segment's `.indexes` that of another producer. Returns that object.
fn flip_producer(broker: &Broker) -> PathBuf {
    let store = broker.data_dir().with_file_name("data-remote");
    let indexes = objects(&store).into_iter().nth(9).expect("an object");
    let size = fs::metadata(&indexes).expect("a file").len();
    overwrite(&indexes, size - ENTRY_BYTES + 9, &[3]);
    indexes
}

fn remove_all(broker: &Broker, extension: &str) {
    for file in with_extension(&broker.data_dir().join("t-0"), extension) {
        fs::remove_file(file).expect("writable");
    }
}

fn assert_committed(broker: &Broker) {
    assert_eq!(
        broker.connect().read_numbers(0, true),
        Vec::from_iter(0..45)
    );
}

#[test]
fn a_flipped_bit_in_the_indexes_is_an_error() {
    let broker = with_long_abort(Options::default(), &[]);
    let mut connection = broker.connect();
    connection.await_remote(41);
    let indexes = flip_producer(&broker);
    wait_until("an error", PATIENCE, || {
        let data = connection.fetch_tiered(0, true);
        assert!(data.records.unwrap_or_default().is_empty());
        data.error_code == CORRUPT_MESSAGE
    });
    let name = indexes
        .file_name()
        .and_then(|it| it.to_str())
        .expect("a name");
    broker.await_log(&[name, "checksum"]);
}

#[test]
fn indexes_without_a_checksum_are_checked_against_the_markers() {
    let broker = with_long_abort(Options::default(), &[]);
    let mut connection = broker.connect();
    connection.await_remote(41);
    let manifest = flip_producer(&broker).with_extension("rsm-manifest");
    let text = fs::read_to_string(&manifest).expect("an object");
    fs::write(manifest, text.replace("Crc32c", "")).expect("writable");
    assert_eq!(connection.read_numbers(30, false).len(), 17);
    assert_eq!(
        connection.fetch_tiered(34, true).error_code,
        CORRUPT_MESSAGE
    );
}

#[test]
fn a_copy_with_damaged_indexes_is_replaced_while_the_segment_is_local() {
    let mut broker = with_long_abort(Options::default(), &[("local.retention.bytes", "-2")]);
    let mut connection = broker.connect();
    wait_until("the copies", PATIENCE, || {
        connection.tiered_offset(LATEST_TIERED) == 40
    });
    broker.terminate("TERM");
    flip_producer(&broker);
    broker.restart();
    let mut connection = broker.connect();
    connection.configure(TOPIC_RESOURCE, TOPIC, "local.retention.bytes", Some("1"));
    connection.await_remote(41);
    assert_committed(&broker);
}

#[test]
fn snapshots_that_are_removed_before_the_copy_hide_no_abort() {
    for is_stopped in [false, true] {
        // The first copy is free, and the second one waits for a higher rate.
        let mut broker = with_long_abort(Options::default().set(RATE, 1), &[]);
        wait_until("the first segment to go", PATIENCE, || {
            segments(&broker.data_dir().join("t-0")).len() == 4
        });
        if is_stopped {
            broker.terminate("TERM");
            remove_all(&broker, "snapshot");
            broker.restart();
            assert_committed(&broker);
        } else {
            remove_all(&broker, "snapshot");
        }
        let mut connection = broker.connect();
        connection.configure(BROKER_RESOURCE, "", RATE, Some("1000000000"));
        connection.await_remote(41);
        assert_committed(&broker);
    }
}

#[test]
fn a_segment_whose_transaction_index_is_lost_is_copied_with_a_rebuilt_one() {
    let mut broker = with_long_abort(Options::default(), &[("remote.storage.enable", "false")]);
    broker.terminate("TERM");
    remove_all(&broker, "txnindex");
    broker.restart();
    let mut connection = broker.connect();
    connection.configure(TOPIC_RESOURCE, TOPIC, "remote.storage.enable", Some("true"));
    connection.await_remote(41);
    assert_committed(&broker);
}
