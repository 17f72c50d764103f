//! Damage in either tier is never passed on.

use std::fs;

use super::filled;
use crate::common::broker::Kind;
use crate::common::codes::{CORRUPT_MESSAGE, OFFSET_OUT_OF_RANGE, TOPIC_RESOURCE};
use crate::common::files::{log_bytes, overwrite, segments};
use crate::common::tiered::{EARLIEST_LOCAL, LATEST_TIERED, TOPIC, objects};
use crate::common::topics::delete_records;
use crate::common::wire::{EARLIEST, LATEST};
use crate::common::{Broker, Options, PATIENCE, wait_until};

#[test]
fn a_damaged_object_is_not_served_until_it_is_restored() {
    let (broker, store) = filled(Options::default());
    let all = Vec::from_iter(objects(&store));
    // Each segment has its indexes, its log and its manifest, in this order.
    let harmed = [&all[1], &all[4], &all[6], &all[11]];
    let before = harmed.map(|it| fs::read(it).expect("an object"));
    overwrite(harmed[0], 50_000, b"x");
    fs::write(harmed[1], &before[1][..300_000]).expect("writable");
    fs::remove_file(harmed[2]).expect("writable");
    fs::write(harmed[3], "{}").expect("writable");
    let mut connection = broker.connect();
    for offset in [0, 15, 20, 30] {
        wait_until("a refusal", PATIENCE, || {
            let data = connection.fetch_tiered(offset, false);
            assert!(data.records.unwrap_or_default().is_empty(), "{offset}");
            data.error_code == CORRUPT_MESSAGE
        });
    }
    broker.await_log(&["cannot read records from remote storage", "partition=t-0"]);
    assert_eq!(connection.read_numbers(40, false), Vec::from_iter(40..55));
    for (path, bytes) in harmed.into_iter().zip(before) {
        fs::write(path, bytes).expect("writable");
    }
    wait_until("the restored objects", PATIENCE, || {
        [0, 15, 20, 30]
            .iter()
            .all(|it| connection.fetch_tiered(*it, false).error_code == 0)
    });
    assert_eq!(connection.read_numbers(0, false), Vec::from_iter(0..55));
}

#[test]
fn a_damaged_segment_is_not_copied_and_stays() {
    let broker = Broker::start_kind(Kind::Ringlog, Options::default().with_tier());
    let mut connection = broker.connect();
    connection.create_tiered(&[("remote.storage.enable", "false")]);
    connection.write_numbers(0..35);
    overwrite(&segments(&broker.data_dir().join("t-0"))[1], 50_000, b"x");
    connection.configure(TOPIC_RESOURCE, TOPIC, "remote.storage.enable", Some("true"));
    broker.await_log(&["cannot keep the remote segments", "damaged"]);
    connection.await_remote(10);
    assert_eq!(
        [EARLIEST_LOCAL, LATEST_TIERED].map(|it| connection.tiered_offset(it)),
        [10, 9]
    );
}

#[test]
fn a_log_without_its_epochs_keeps_both_tiers() {
    let (mut broker, _store) = filled(Options::default());
    broker.kill_and_restart();
    broker.connect().write_numbers(55..58);
    // The second file begins within the local records, as after a trim that a crash has taken back.
    for (is_lost, end) in [(true, 75), (false, 95)] {
        broker.terminate("TERM");
        let file = broker.data_dir().join("t-0/leader-epoch-checkpoint");
        let text = fs::read_to_string(&file).expect("a file");
        let epoch = text
            .lines()
            .last()
            .and_then(|it| it.split(' ').next())
            .expect("an epoch");
        fs::remove_file(&file).expect("writable");
        if !is_lost {
            fs::write(file, format!("0\n1\n{epoch} 73\n")).expect("writable");
        }
        broker.restart();
        let mut connection = broker.connect();
        let first = connection.tiered_offset(LATEST) as u32;
        connection.write_numbers(first..end);
        connection.await_remote((end - 5).into());
        assert_eq!(connection.read_numbers(0, false), Vec::from_iter(0..end));
    }
}

#[test]
fn a_segment_whose_copy_is_lost_is_copied_again_before_it_goes() {
    let mut broker = Broker::start_kind(Kind::Ringlog, Options::default().with_tier());
    let (mut connection, store) = (
        broker.connect(),
        broker.data_dir().with_file_name("data-remote"),
    );
    connection.create_tiered(&[("local.retention.bytes", "-2")]);
    connection.write_numbers(0..25);
    wait_until("the copies", PATIENCE, || {
        connection.tiered_offset(LATEST_TIERED) == 19
    });
    broker.terminate("TERM");
    fs::remove_file(objects(&store).iter().nth(1).expect("a log")).expect("writable");
    broker.restart();
    let mut connection = broker.connect();
    connection.configure(TOPIC_RESOURCE, TOPIC, "local.retention.bytes", Some("1"));
    connection.await_remote(20);
    assert_eq!(connection.read_numbers(0, false), Vec::from_iter(0..25));
}

#[test]
fn a_lost_list_or_an_empty_mount_point_costs_no_record() {
    let (mut broker, store) = filled(Options::default());
    let (away, mut end) = (store.with_file_name("away"), 55);
    let lists = Vec::from_iter((0..3).map(|it| {
        broker
            .data_dir()
            .join(format!("__remote_log_metadata-{it}"))
    }));
    let list = lists
        .into_iter()
        .max_by_key(|it| if it.exists() { log_bytes(it) } else { 0 })
        .expect("three");
    for (lost, cause) in [
        (&store, "mount it"),
        (&list, "has lost the segments before offset"),
    ] {
        broker.terminate("TERM");
        fs::rename(lost, &away).expect("writable");
        if lost == &list {
            fs::write(list.with_extension("gap"), "").expect("writable");
        }
        broker.restart();
        let mut connection = broker.connect();
        if lost == &store {
            connection.write_numbers(end..end + 10);
            end += 10;
        }
        broker.await_log(&["cannot keep the remote segments", cause]);
        assert_eq!(connection.tiered_offset(EARLIEST), 0);
        assert_ne!(
            connection.fetch_tiered(0, false).error_code,
            OFFSET_OUT_OF_RANGE
        );
        broker.terminate("TERM");
        let _ = fs::remove_dir_all(lost);
        fs::rename(&away, lost).expect("writable");
        broker.restart();
        broker.connect().await_remote((end - 5).into());
        assert_eq!(
            broker.connect().read_numbers(0, false),
            Vec::from_iter(0..end)
        );
    }
}

#[test]
fn a_segment_that_neither_tier_has_is_an_error_until_a_trim() {
    let (mut broker, _store) = filled(Options::default());
    let change = |name, value| {
        broker
            .connect()
            .configure(TOPIC_RESOURCE, TOPIC, name, Some(value))
    };
    change("local.retention.bytes", "-2");
    change("remote.log.copy.disable", "true");
    broker.connect().write_numbers(55..65);
    broker.terminate("TERM");
    fs::remove_file(&segments(&broker.data_dir().join("t-0"))[0]).expect("writable");
    broker.restart();
    let mut connection = broker.connect();
    wait_until("an error", PATIENCE, || {
        connection.fetch_tiered(50, false).error_code == CORRUPT_MESSAGE
    });
    assert_eq!(delete_records(&mut connection, TOPIC, 60), (0, 60));
    assert_eq!(connection.read_numbers(60, false), Vec::from_iter(60..65));
}
