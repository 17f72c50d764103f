//! The first records of a partition are acknowledged before it has files.

use std::fs;
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use ringlog::log::files::JOURNAL_FOLDER;

use super::{LIMIT, check, produce, start};
use crate::common::files::log_bytes;
use crate::common::journal::replay;
use crate::common::wire::Connection;
use crate::common::{Broker, Options, topics, wait_until};

/// A broker whose journal has three records of `t-0`. That has no files, because the returned directory belongs to a deleted topic.
fn without_files() -> Option<(Broker, Connection, PathBuf)> {
    let (broker, mut connection) = start(Options::default(), 1)?;
    let taken = broker.data_dir().join("t-0");
    fs::create_dir(&taken).expect("a directory");
    let metadata = "version: 0\ntopic_id: BwcHBwcHBwcHBwcHBwcHBw";
    fs::write(taken.join("partition.metadata"), metadata).expect("a file");
    produce(&mut connection, 1, -1, 0..3);
    check(&broker, 1, 0..3);
    assert_eq!(log_bytes(&taken), 0);
    Some((broker, connection, taken))
}

/// The number of directories of `t`, also of those that are set aside.
fn directories(broker: &Broker) -> usize {
    let all = fs::read_dir(broker.data_dir()).expect("a directory");
    let names = all.map(|it| it.expect("an entry").file_name());
    names
        .filter(|it| it.to_string_lossy().starts_with("t-"))
        .count()
}

#[test]
fn a_replay_creates_the_files() {
    for is_by_command in [false, true] {
        let Some((mut broker, _, taken)) = without_files() else {
            return;
        };
        broker.kill();
        fs::remove_dir_all(&taken).expect("a directory");
        if is_by_command {
            assert!(replay(&broker.data_dir(), &[]).status.success());
            assert!(log_bytes(&taken) > 0);
        }
        broker.restart();
        produce(&mut broker.connect(), 1, -1, 3..5);
        broker.kill_and_restart();
        check(&broker, 1, 0..5);
    }
}

#[test]
fn a_start_takes_the_name_from_a_deleted_topic() {
    let Some((mut broker, _, taken)) = without_files() else {
        return;
    };
    broker.kill();
    let folder = broker.data_dir().join(JOURNAL_FOLDER);
    for _ in 0..2 {
        let said = replay(&broker.data_dir(), &[]);
        let notes = String::from_utf8_lossy(&said.stderr);
        assert!(!said.status.success() && notes.contains("another topic has its name"));
        assert!(folder.exists(), "Kafka has to refuse the directory");
    }
    assert_eq!(log_bytes(&taken), 0);
    broker.restart();
    assert!(!folder.exists());
    check(&broker, 1, 0..3);
}

#[test]
fn a_deleted_topic_does_not_come_back() {
    let Some((mut broker, mut connection, taken)) = without_files() else {
        return;
    };
    assert_eq!(topics::delete(&mut connection, "t"), 0);
    broker.kill();
    fs::remove_dir_all(taken).expect("a directory");
    broker.restart();
    assert_eq!(directories(&broker), 0);
}

#[test]
fn a_partition_that_is_removed_by_hand_does_not_come_back() {
    let Some((mut broker, mut connection, taken)) = without_files() else {
        return;
    };
    fs::rename(&taken, taken.with_file_name("gone")).expect("a directory");
    // A search by time waits for the segment.
    assert_eq!(connection.list_offset("t", 0, 1), 0);
    wait_until("the segment", LIMIT, || log_bytes(&taken) > 0);
    produce(&mut connection, 1, -1, 3..4);
    broker.kill();
    fs::remove_dir_all(taken).expect("a directory");
    broker.restart();
    assert_eq!(directories(&broker), 0);
}

#[test]
fn deleted_records_do_not_come_back() {
    let Some((mut broker, mut connection, taken)) = without_files() else {
        return;
    };
    thread::scope(|scope| {
        scope.spawn(|| {
            thread::sleep(Duration::from_millis(200));
            fs::rename(&taken, taken.with_file_name("gone")).expect("a directory");
        });
        assert_eq!(topics::delete_records(&mut connection, "t", 2), (0, 2));
    });
    broker.kill_and_restart();
    assert_eq!(broker.connect().list_offset("t", 0, -2), 2);
}
