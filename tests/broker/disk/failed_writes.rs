//! Writes that find the disk full within the length of their file: on btrfs, on XFS after a reflink copy, and after a sparse copy.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use super::{DISK_MIB, LIMIT, assert_stops_in_order, large_batch};
use crate::common::codes::KAFKA_STORAGE_ERROR;
use crate::common::files::segments;
use crate::common::history::read_all;
use crate::common::journal::warm_up;
use crate::common::mount::{self, Kind, Mount};
use crate::common::wire::batch;
use crate::common::{Broker, Options, topics, wait_until};

/// A journal needs 128 MiB of free space.
const BTRFS: Kind = Kind::Btrfs(400);
const XFS: Kind = Kind::Xfs(300);

/// A broker with the topic `t`, and the records that it has acknowledged.
struct Fixture {
    broker: Broker,
    _mount: Mount,
    acknowledged: Vec<(i64, Vec<u8>)>,
    copies: usize,
}

impl Fixture {
    fn start(test: &str, kind: Kind) -> Option<Fixture> {
        let options = Options::default()
            .one_shard()
            .set("log.segment.delete.delay.ms", 0);
        let (broker, _mount) = mount::broker_on(test, kind, options)?;
        broker.connect().create_topic("t", 1, &[]);
        let mut fixture = Fixture {
            broker,
            _mount,
            acknowledged: Vec::new(),
            copies: 0,
        };
        assert!(fixture.produce());
        Some(fixture)
    }

    fn produce(&mut self) -> bool {
        self.produce_bytes(3000)
    }

    /// Returns false if the record is refused.
    fn produce_bytes(&mut self, bytes: usize) -> bool {
        let value = format!("{:<bytes$}", self.acknowledged.len()).into_bytes();
        let (error, offset) = self.broker.connect().produce("t", 0, batch(&[&value]));
        assert!(matches!(error, 0 | KAFKA_STORAGE_ERROR), "{error}");
        self.acknowledged
            .extend((error == 0).then_some((offset, value)));
        error == 0
    }

    /// Reads all acknowledged records, and finds the last one by its timestamp.
    fn assert_readable(&self) {
        let offline = self.broker.metric("ringlog_partitions_offline");
        assert_eq!(offline, 0, "{}", self.broker.log());
        let mut connection = self.broker.connect();
        let records = read_all(&mut connection, "t", 0);
        for (offset, value) in &self.acknowledged {
            assert!(records[offset].value.as_deref() == Some(value), "{offset}");
        }
        let time = records.values().last().expect("a record").timestamp;
        let first = records.values().find(|it| it.timestamp >= time);
        assert_eq!(
            Some(connection.list_offset("t", 0, time)),
            first.map(|it| it.offset)
        );
    }

    fn fill(&self) {
        mount::leave_free(&self.broker.data_dir(), 4 << 20);
        mount::fill(&self.broker.data_dir());
    }

    /// The broker and the file system may free some space at any time, so the disk is filled before each record.
    fn produce_until_refused(&mut self) {
        wait_until("a refusal", LIMIT, || {
            self.fill();
            let is_accepted = self.produce();
            self.assert_readable();
            !is_accepted
        });
    }

    fn assert_resumes(&mut self) {
        wait_until("produce to be accepted again", LIMIT, || self.produce());
        self.assert_readable();
    }

    fn free_space(&self) {
        fs::remove_file(self.broker.data_dir().join("ballast")).expect("a file of ours");
    }

    /// Makes a file share its blocks with a copy.
    fn reflink(&mut self, file: &Path) {
        self.copies += 1;
        let to = self.broker.data_dir().join(format!("copy{}", self.copies));
        copy("--reflink=always", file, &to);
    }

    fn segment(&self, partition: &str) -> std::path::PathBuf {
        segments(&self.broker.data_dir().join(partition)).remove(0)
    }

    fn add_filler(&self) {
        let mut connection = self.broker.connect();
        connection.create_topic("filler", 1, &[]);
        for _ in 0..8 {
            assert_eq!(connection.produce("filler", 0, large_batch()).0, 0);
        }
    }

    fn delete_filler(&self) {
        self.fill();
        assert_eq!(topics::delete(&mut self.broker.connect(), "filler"), 0);
    }
}

pub(super) fn copy(flag: &str, from: &Path, to: &Path) {
    let status = Command::new("cp").arg(flag).args([from, to]).status();
    assert!(status.expect("cp is installed").success());
}

#[test]
fn a_full_btrfs_serves_reads_and_resumes_writes_and_the_journal() {
    let test = "a_full_btrfs_serves_reads_and_resumes_writes_and_the_journal";
    let Some(mut fixture) = Fixture::start(test, BTRFS) else {
        return;
    };
    warm_up(&fixture.broker);
    assert!((0..5).all(|_| fixture.produce()));
    fixture.produce_until_refused();
    fixture.free_space();
    fixture.assert_resumes();
    warm_up(&fixture.broker);
    assert!(fixture.produce());
    fixture.broker.kill_and_restart();
    fixture.assert_readable();
}

#[test]
fn a_broker_on_a_full_btrfs_replays_stops_starts_and_deletes_topics() {
    let test = "a_broker_on_a_full_btrfs_replays_stops_starts_and_deletes_topics";
    let Some(mut fixture) = Fixture::start(test, BTRFS) else {
        return;
    };
    fixture.add_filler();
    warm_up(&fixture.broker);
    // The journal gets more records than the 4 MiB of spare space could take again.
    assert!((0..200).all(|_| fixture.produce_bytes(30_000)));
    fixture.broker.kill();
    fixture.fill();
    fixture.broker.restart();
    fixture.produce_until_refused();
    assert_stops_in_order(&mut fixture.broker);
    fixture.fill();
    fixture.broker.restart();
    fixture.assert_readable();
    fixture.delete_filler();
    fixture.assert_resumes();
}

#[test]
fn a_full_xfs_serves_reads_and_deletes_topics_after_a_reflink_copy() {
    let test = "a_full_xfs_serves_reads_and_deletes_topics_after_a_reflink_copy";
    let Some(mut fixture) = Fixture::start(test, XFS) else {
        return;
    };
    fixture.add_filler();
    for partition in ["t-0", "__cluster_metadata-0"] {
        fixture.reflink(&fixture.segment(partition));
    }
    fixture.produce_until_refused();
    fixture.delete_filler();
    fixture.assert_resumes();
    fixture.broker.kill_and_restart();
    fixture.assert_readable();
}

#[test]
fn journaled_records_without_space_in_their_segment_are_readable_and_survive_a_shutdown() {
    let test =
        "journaled_records_without_space_in_their_segment_are_readable_and_survive_a_shutdown";
    let Some(mut fixture) = Fixture::start(test, XFS) else {
        return;
    };
    // After a start, a read from offset 0 searches the file.
    fixture.broker.kill_and_restart();
    warm_up(&fixture.broker);
    assert!(fixture.produce());
    // Only the segment is shared, so the journal still accepts records on the full disk.
    fixture.reflink(&fixture.segment("t-0"));
    fixture.produce_until_refused();
    assert_stops_in_order(&mut fixture.broker);
    fixture.fill();
    fixture.broker.restart();
    fixture.assert_readable();
    fixture.free_space();
    fixture.assert_resumes();
}

/// With `ringlog.durability=write`, the records below the new start may need a sync that the stalled write prevents.
#[test]
fn delete_records_does_not_wait_for_a_stalled_write() {
    let test = "delete_records_does_not_wait_for_a_stalled_write";
    let Some(mut fixture) = Fixture::start(test, XFS) else {
        return;
    };
    warm_up(&fixture.broker);
    let mut connection = fixture.broker.connect();
    connection.create_topic("lazy", 1, &[("ringlog.durability", "write")]);
    // The first request waits for the partition's files, and syncs the segment.
    assert_eq!(connection.produce("lazy", 0, large_batch()), (0, 0));
    assert_eq!(topics::delete_records(&mut connection, "lazy", 1), (0, 1));
    assert_eq!(connection.produce("lazy", 0, batch(&[b"small"])), (0, 1));
    fixture.reflink(&fixture.segment("lazy-0"));
    fixture.fill();
    assert_eq!(
        super::first_refusal(&mut connection, "lazy"),
        KAFKA_STORAGE_ERROR
    );
    let (error, _) = topics::delete_records(&mut connection, "lazy", 2);
    assert!(matches!(error, 0 | KAFKA_STORAGE_ERROR), "{error}");
    fixture.free_space();
    super::wait_until_accepted(&mut connection, "lazy");
    assert_eq!(topics::delete_records(&mut connection, "lazy", 2), (0, 2));
}

#[test]
fn a_segment_with_shared_blocks_is_sealed_on_a_full_disk() {
    let test = "a_segment_with_shared_blocks_is_sealed_on_a_full_disk";
    let Some(mut fixture) = Fixture::start(test, XFS) else {
        return;
    };
    let mut connection = fixture.broker.connect();
    connection.create_topic("rolls", 1, &[("segment.bytes", "1048576")]);
    assert_eq!(connection.produce("rolls", 0, large_batch()).0, 0);
    fixture.reflink(&fixture.segment("rolls-0"));
    fixture.fill();
    assert_eq!(
        super::first_refusal(&mut connection, "rolls"),
        KAFKA_STORAGE_ERROR
    );
    assert_eq!(connection.fetch("rolls", 0, 0).0, 0);
    fixture.free_space();
    super::wait_until_accepted(&mut connection, "rolls");
}

#[test]
fn the_holes_of_a_sparse_copy_do_not_count_as_reserved_space() {
    let test = "the_holes_of_a_sparse_copy_do_not_count_as_reserved_space";
    let Some(mut fixture) = Fixture::start(test, Kind::Ext4(DISK_MIB)) else {
        return;
    };
    fixture.broker.kill();
    let (segment, sparse) = (
        fixture.segment("t-0"),
        fixture.broker.data_dir().join("copy"),
    );
    copy("--sparse=always", &segment, &sparse);
    fs::rename(sparse, &segment).expect("a file of ours");
    let is_sparse = || {
        let file = segment.metadata().expect("a segment");
        file.blocks() * 512 < file.len()
    };
    assert!(is_sparse());
    fixture.broker.restart();
    fixture.produce_until_refused();
    fixture.free_space();
    fixture.assert_resumes();
    assert!(!is_sparse());
    fixture.broker.kill_and_restart();
    fixture.assert_readable();
}
