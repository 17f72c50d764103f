//! A single node does not take missing files for the operator's consent to their loss.

use std::fs;
use std::path::{Path, PathBuf};

use ringlog::base::{ProducerEpoch, ProducerId, TimestampMs};
use ringlog::protocol::records::BatchBuilder;

use crate::command_line::run;
use crate::common::broker::{Kind, free_address, ringlog_command};
use crate::common::codes::{CORRUPT_MESSAGE, KAFKA_STORAGE_ERROR};
use crate::common::history::now_ms;
use crate::common::transactions::{marker, write_marker};
use crate::common::wire::{
    Connection, EARLIEST, batch, decode_records, fetch_request, produce_request, text,
};
use crate::common::{Broker, Options, mount, refusal};

fn start() -> (Broker, Connection) {
    start_with("delete")
}

fn start_with(policy: &str) -> (Broker, Connection) {
    let options = Options::default()
        .set("transaction.partition.verification.enable", false)
        .set("log.cleaner.enable", false)
        .set("log.cleanup.policy", policy);
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[("segment.bytes", "1048576")]);
    (broker, connection)
}

/// No two of these records fit into one segment.
fn write_large(connection: &mut Connection) -> i64 {
    let mut large = BatchBuilder::new();
    large.push(
        TimestampMs(now_ms()),
        Some(b"key"),
        Some(&[7; 600_000]),
        &[],
    );
    let (error, offset) = connection.produce("t", 0, large.build().expect("a batch").into());
    assert_eq!(error, 0);
    offset
}

fn write_in_transaction(connection: &mut Connection, producer: i64, sequence: i32) {
    let batch = BatchBuilder::new().producer(ProducerId(producer), ProducerEpoch(0), sequence);
    let mut batch = batch.transactional();
    batch.push(TimestampMs(now_ms()), Some(b"key"), None, &[]);
    let request = produce_request("t", 0, -1, batch.build().expect("a batch").into());
    let response = connection.call(7, &request.with_transactional_id(Some(text("id").into())));
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
}

fn file(broker: &Broker, base: i64, extension: &str) -> PathBuf {
    (broker.data_dir()).join(format!("t-0/{base:020}.{extension}"))
}

const ALL_FILES: &[&str] = &["log", "index", "timeindex", "txnindex", "snapshot"];

fn remove(broker: &Broker, base: i64, extensions: &[&str]) {
    assert!(file(broker, base, "log").exists());
    for extension in extensions {
        let _ = fs::remove_file(file(broker, base, extension));
    }
}

#[test]
fn a_lost_segment_is_an_error_until_it_is_accepted() {
    for (lost, extensions) in [(1, ALL_FILES), (0, ALL_FILES), (0, &["log"][..])] {
        let (mut broker, mut connection) = start();
        for offset in 0..3 {
            assert_eq!(write_large(&mut connection), offset);
        }
        broker.terminate("TERM");
        remove(&broker, lost, extensions);
        for _ in 0..2 {
            broker.restart();
            let errors = [lost, 2].map(|it| broker.connect().fetch("t", 0, it).0);
            assert_eq!(errors, [CORRUPT_MESSAGE, 0], "{lost} {extensions:?}");
            let said = run(&broker, "status", "");
            let names_it = said.contains("missing records, such as t-0");
            assert!(names_it && said.ends_with("\n1"), "{said}");
            broker.terminate("TERM");
        }
        fs::write(file(&broker, lost, "gap"), "").expect("writable");
        broker.restart();
        assert!(run(&broker, "status", "").ends_with("\n0"));
        let mut connection = broker.connect();
        let from = connection.list_offset("t", 0, EARLIEST).max(lost);
        assert_eq!(connection.fetch("t", 0, from).1[0].offset, lost + 1);
    }
}

#[test]
fn an_accepted_gap_outlasts_a_scan_of_the_segment_before_it() {
    let (mut broker, mut connection) = start();
    for _ in 0..3 {
        write_large(&mut connection);
    }
    broker.terminate("TERM");
    remove(&broker, 1, ALL_FILES);
    fs::write(file(&broker, 1, "gap"), "").expect("writable");
    remove(&broker, 0, &["index", "timeindex"]);
    broker.restart();
    assert_eq!(broker.connect().fetch("t", 0, 1).1[0].offset, 2);
}

#[test]
fn a_lost_directory_keeps_its_partition_offline_until_it_is_accepted() {
    let (mut broker, mut connection) = start();
    write_large(&mut connection);
    broker.terminate("TERM");
    let usual = broker.data_dir().join("t-0");
    let away = broker.data_dir().with_file_name("away");
    let produce = |broker: &Broker| broker.connect().produce("t", 0, batch(&[b"new"]));
    fs::rename(&usual, &away).expect("a directory");
    for signal in ["KILL", "TERM", "TERM"] {
        broker.restart();
        assert_eq!(produce(&broker).0, KAFKA_STORAGE_ERROR);
        broker.terminate(signal);
    }
    fs::rename(&away, &usual).expect("a directory");
    broker.restart();
    assert_eq!(produce(&broker), (0, 1));
    broker.terminate("TERM");

    fs::remove_dir_all(&usual).expect("a directory");
    let acceptance = broker.data_dir().join("t-0.gap");
    fs::write(&acceptance, "").expect("writable");
    broker.restart();
    assert!(!acceptance.exists(), "it would accept the next loss too");
    broker.kill_and_restart();
    assert_eq!(produce(&broker), (0, 0));
}

#[test]
fn a_lost_abort_marker_commits_nothing() {
    lose_an_abort_marker("delete", &["log"]);
    lose_an_abort_marker("delete", ALL_FILES);
}

#[test]
fn a_lost_abort_marker_of_a_compacted_topic_commits_nothing() {
    lose_an_abort_marker("compact", ALL_FILES);
}

#[test]
fn a_compacted_topic_misses_its_abort_marker_whatever_else_is_lost() {
    // The segments between the record and its marker, and the files that the previous and the next segment lose too.
    let cases = [
        (2, &[][..], &[][..]),
        (0, &["index", "timeindex"], &[]),
        (0, &[], &["snapshot"]),
    ];
    for (between, of_previous, of_next) in cases {
        let (mut broker, mut connection) = start_with("compact");
        write_large(&mut connection);
        write_in_transaction(&mut connection, 7, 0);
        let lost = (0..=between).map(|_| write_large(&mut connection)).max();
        assert_eq!(write_marker(&mut connection, marker("t", 7)), 0);
        let [next, _] = [(); 2].map(|()| write_large(&mut connection));
        broker.terminate("TERM");
        remove(&broker, lost.expect("a segment"), ALL_FILES);
        remove(&broker, 0, of_previous);
        remove(&broker, next, of_next);
        broker.restart();
        let request = fetch_request("t", 0, 0, 1 << 20).with_isolation_level(1);
        let error = broker.connect().call(11, &request).responses[0].partitions[0].error_code;
        assert_eq!(
            error, CORRUPT_MESSAGE,
            "{between} {of_previous:?} {of_next:?}"
        );
    }
}

/// Kafka's cleaner may remove the first batch of a transaction, and the last batch of a segment.
#[test]
fn a_gap_that_compaction_has_left_inside_a_transaction_is_no_damage() {
    let (mut broker, mut connection) = start_with("compact");
    for sequence in 0..2 {
        write_in_transaction(&mut connection, 7, sequence);
    }
    for _ in 0..2 {
        write_large(&mut connection);
    }
    let commit = marker("t", 7).with_transaction_result(true);
    assert_eq!(write_marker(&mut connection, commit), 0);
    broker.terminate("TERM");
    let log = fs::read(file(&broker, 0, "log")).expect("a segment");
    let size = 12 + u32::from_be_bytes(log[8..12].try_into().expect("a length")) as usize;
    remove(&broker, 0, &["index", "timeindex"]);
    fs::write(file(&broker, 0, "log"), &log[size..2 * size]).expect("writable");
    broker.restart();
    let request = fetch_request("t", 0, 0, 1 << 20).with_isolation_level(1);
    let error = broker.connect().call(11, &request).responses[0].partitions[0].error_code;
    assert_eq!(error, 0);
}

fn lose_an_abort_marker(policy: &str, extensions: &[&str]) {
    let (mut broker, mut connection) = start_with(policy);
    write_large(&mut connection);
    // The first transaction ends in the lost segment, and the second one after it.
    for producer in [7, 8] {
        write_in_transaction(&mut connection, producer, 0);
    }
    let lost = write_large(&mut connection);
    assert_eq!(write_marker(&mut connection, marker("t", 7)), 0);
    write_large(&mut connection);
    let commit = marker("t", 8).with_transaction_result(true);
    assert_eq!(write_marker(&mut connection, commit), 0);
    broker.terminate("TERM");
    remove(&broker, lost, extensions);

    let fetch = |broker: &Broker, offset| {
        let request = fetch_request("t", 0, offset, 1 << 20).with_isolation_level(1);
        let mut response = broker.connect().call(11, &request);
        response.responses.remove(0).partitions.remove(0)
    };
    broker.restart();
    let errors = [0, lost + 2].map(|offset| fetch(&broker, offset).error_code);
    assert_eq!(errors, [CORRUPT_MESSAGE, 0], "{extensions:?}");
    assert_eq!(broker.connect().fetch("t", 0, 0).0, 0, "read_uncommitted");
    broker.terminate("TERM");
    fs::write(file(&broker, lost, "gap"), "").expect("writable");
    for signal in ["KILL", "TERM", "TERM"] {
        broker.restart();
        let part = fetch(&broker, 0);
        let aborted = part.aborted_transactions.iter().flatten();
        let aborted = Vec::from_iter(aborted.map(|it| (it.producer_id.0, it.first_offset)));
        let found = (part.error_code, part.last_stable_offset, aborted);
        assert_eq!(found, (0, 7, vec![(7, 1)]));
        let records = decode_records(fetch(&broker, lost).records.unwrap_or_default());
        assert!(records[0].control && records[0].producer_id == 7);
        broker.terminate(signal);
    }
}

#[test]
fn an_unmounted_disk_gets_no_new_cluster() {
    if !mount::may_mount("an_unmounted_disk_gets_no_new_cluster")
        || !Path::new("/etc/fstab").exists()
    {
        return;
    }
    let home = tempfile::tempdir().expect("a temporary directory");
    let (disk, table) = (home.path().join("disk"), home.path().join("fstab"));
    fs::create_dir(&disk).expect("writable");
    let line = format!("LABEL=data {} ext4 nofail 0 2\n", disk.display());
    fs::write(&table, line).expect("writable");
    // The table and the disk exist only in the broker's mount namespace.
    let options = |mounts: &str| {
        let script = format!(
            "mount --bind {} /etc/fstab && {mounts} exec \"$@\"",
            table.display()
        );
        let options = Options::default().set("log.dirs", disk.join("data").display());
        options.started_by(&["unshare", "--mount", "sh", "-c", &script, "sh"])
    };
    let mut command = ringlog_command(home.path(), free_address(), &options(""));
    let said = refusal::finish(&mut command);
    let notes = String::from_utf8_lossy(&said.stderr);
    assert!(notes.contains("from /etc/fstab is not mounted"), "{notes}");
    assert!(!disk.join("data").exists());

    let mounts = format!("mount --bind {0} {0} &&", disk.display());
    Broker::start_kind(Kind::Ringlog, options(&mounts)).terminate("TERM");
}
