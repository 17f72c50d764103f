//! A node starts with metadata that is older than its partitions, and later with the right metadata.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::common::broker::{Kind, ringlog_binary};
use crate::common::cluster::Cluster;
use crate::common::codes::{KAFKA_STORAGE_ERROR, TOPIC_RESOURCE};
use crate::common::files::{copy_dir, with_extension};
use crate::common::transactions::new_producer;
use crate::common::wire::{EARLIEST, LATEST, batch};
use crate::common::{Broker, Options, groups, journal, refusal, topics};
use crate::released::ringlog;

const METADATA_LOG: &str = "__cluster_metadata-0";
const METADATA_END: &str = "ringlog-metadata-end";

/// A copy of the metadata log of a stopped broker.
struct MetadataCopy(tempfile::TempDir);

impl MetadataCopy {
    fn take(broker: &Broker) -> MetadataCopy {
        let copy = tempfile::tempdir().expect("a temporary directory");
        let log = broker.data_dir().join(METADATA_LOG);
        copy_dir(&log, &copy.path().join(METADATA_LOG));
        MetadataCopy(copy)
    }

    fn restore(&self, broker: &Broker) {
        let log = broker.data_dir().join(METADATA_LOG);
        fs::remove_dir_all(&log).expect("a writable directory");
        copy_dir(&self.0.path().join(METADATA_LOG), &log);
    }

    fn start(&self, broker: &mut Broker) {
        self.restore(broker);
        fs::remove_file(broker.data_dir().join(METADATA_END)).expect("a file");
        broker.restart();
    }
}

/// A running broker, and its metadata from before the topic `t`. That has the offsets topic.
fn start_with_copy() -> (Broker, MetadataCopy) {
    let options = Options::default().set("offsets.topic.num.partitions", 1);
    let mut broker = Broker::start_kind(Kind::Ringlog, options);
    let mut connection = broker.connect();
    connection.create_topic("early", 1, &[]);
    groups::await_coordinator(&mut connection, "g", 0);
    broker.terminate("TERM");
    let old = MetadataCopy::take(&broker);
    broker.restart();
    broker.connect().create_topic("t", 1, &[]);
    (broker, old)
}

fn produce(broker: &Broker, topic: &str, value: &str, count: usize) {
    let mut connection = broker.connect();
    for _ in 0..count {
        assert_eq!(
            connection.produce(topic, 0, batch(&[value.as_bytes()])).0,
            0
        );
    }
}

/// Checks that the partition has exactly these offsets, all with this value.
fn assert_records(broker: &Broker, topic: &str, offsets: std::ops::Range<i64>, value: &str) {
    let mut connection = broker.connect();
    let ends = [EARLIEST, LATEST].map(|end| connection.list_offset(topic, 0, end));
    assert_eq!(ends, [offsets.start, offsets.end]);
    let (error, records) = connection.fetch(topic, 0, offsets.start);
    let intact = records
        .iter()
        .filter(|it| it.value.as_deref() == Some(value.as_bytes()));
    let intact: Vec<i64> = intact.map(|it| it.offset).collect();
    assert_eq!((error, intact), (0, offsets.collect()));
}

pub(super) fn strays(data_dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(data_dir).expect("a directory");
    let paths = entries.map(|entry| entry.expect("an entry").path());
    paths
        .filter(|path| path.to_string_lossy().ends_with("-stray"))
        .collect()
}

#[test]
fn older_settings_are_not_applied_without_consent() {
    for signal in ["TERM", "KILL"] {
        let mut broker = Broker::start_kind(Kind::Ringlog, Options::default());
        let mut connection = broker.connect();
        connection.create_topic("t", 1, &[("retention.ms", "1")]);
        let old = MetadataCopy::take(&broker);
        connection.configure(TOPIC_RESOURCE, "t", "retention.ms", Some("-1"));
        produce(&broker, "t", "real", 3);
        broker.terminate(signal);
        let right = MetadataCopy::take(&broker);

        old.restore(&broker);
        // The records of a new user would hide that the log is too short.
        let mut add_user = Command::new(ringlog_binary());
        add_user.args(["user", "add", "bob", "--data-dir"]);
        for said in [
            refusal::finish(add_user.arg(broker.data_dir())),
            refusal::start(broker.data_dir().parent().expect("a home"), &[]),
        ] {
            let notes = String::from_utf8_lossy(&said.stderr);
            let is_refused = said.status.code() == Some(1) && notes.contains(METADATA_END);
            assert!(is_refused, "{notes}");
        }
        right.restore(&broker);
        broker.restart();
        assert_records(&broker, "t", 0..3, "real");
    }
}

#[test]
fn records_and_offsets_return_with_the_right_metadata() {
    for signal in ["TERM", "KILL"] {
        let (mut broker, old) = start_with_copy();
        produce(&broker, "t", "real", 20);
        let mut connection = broker.connect();
        assert_eq!(topics::delete_records(&mut connection, "t", 5), (0, 5));
        groups::await_commit(
            &mut connection,
            7,
            &groups::commit_request("g", "t", 12, ""),
        );
        broker.terminate(signal);
        let right = MetadataCopy::take(&broker);

        old.start(&mut broker);
        let mut connection = broker.connect();
        assert_eq!(groups::await_offset(&mut connection, "g", "t"), -1);
        assert_eq!(strays(&broker.data_dir()).len(), 1);
        broker.terminate(signal);

        right.start(&mut broker);
        assert_records(&broker, "t", 5..20, "real");
        assert_eq!(groups::await_offset(&mut broker.connect(), "g", "t"), 12);
        produce(&broker, "t", "real", 1);
        broker.kill_and_restart();
        assert_records(&broker, "t", 5..21, "real");
        assert!(strays(&broker.data_dir()).is_empty());
    }
}

/// Clients create the missing topic again, and the checkpoint files know only its name.
#[test]
fn two_topics_with_one_name_keep_their_own_records() {
    for signal in ["TERM", "KILL"] {
        let (mut broker, old) = start_with_copy();
        produce(&broker, "t", "real", 20);
        broker.terminate(signal);
        let right = MetadataCopy::take(&broker);

        old.start(&mut broker);
        broker.connect().create_topic("t", 1, &[]);
        produce(&broker, "t", "other", 30);
        let deleted = topics::delete_records(&mut broker.connect(), "t", 10);
        assert_eq!(deleted, (0, 10));
        broker.terminate(signal);
        let other = MetadataCopy::take(&broker);

        right.start(&mut broker);
        assert_records(&broker, "t", 0..20, "real");
        broker.terminate(signal);
        other.start(&mut broker);
        assert_records(&broker, "t", 10..30, "other");
    }
}

#[test]
fn a_stray_directory_does_not_replace_a_later_log() {
    let (mut broker, _) = start_with_copy();
    produce(&broker, "t", "real", 5);
    broker.terminate("TERM");
    let directory = broker.data_dir().join("t-0");
    let name = format!("t-0.{:032x}-stray", u128::MAX);
    let stray = broker.data_dir().join(name);
    copy_dir(&directory, &stray);
    broker.restart();
    produce(&broker, "t", "real", 5);
    broker.stop_and_restart();
    assert_records(&broker, "t", 0..10, "real");
    broker.terminate("TERM");
    fs::remove_dir_all(&directory).expect("a writable directory");
    fs::write(directory.with_extension("gap"), "").expect("a writable directory");
    broker.restart();
    broker.await_log(&["a stray directory is not served"]);
    // The checkpoints no longer show the later log.
    broker.stop_and_restart();
    assert_records(&broker, "t", 0..0, "real");
    assert!(stray.exists());
}

#[test]
fn a_stray_directory_does_not_bring_trimmed_records_back() {
    let (mut broker, old) = start_with_copy();
    produce(&broker, "t", "real", 5);
    broker.terminate("TERM");
    let right = MetadataCopy::take(&broker);
    old.start(&mut broker);
    broker.terminate("TERM");
    // A careful operator copies the directory back, instead of renaming it.
    let directory = broker.data_dir().join("t-0");
    copy_dir(&strays(&broker.data_dir())[0], &directory);
    right.start(&mut broker);
    assert_eq!(
        topics::delete_records(&mut broker.connect(), "t", 3),
        (0, 3)
    );
    broker.terminate("TERM");
    fs::remove_dir_all(&directory).expect("a writable directory");
    fs::write(directory.with_extension("gap"), "").expect("a writable directory");
    for restart in [Broker::restart, Broker::stop_and_restart] {
        restart(&mut broker);
        assert_records(&broker, "t", 0..0, "real");
        assert_eq!(strays(&broker.data_dir()).len(), 1);
    }
}

#[test]
fn the_stray_directory_of_a_reassigned_replica_is_not_served_after_its_loss() {
    let mut cluster = Cluster::with_controller(2);
    let succeed = |cluster: &Cluster, line: &str| {
        let (code, said) = cluster.run(2, line);
        assert_eq!(code, 0, "{line}: {said}");
    };
    cluster.create("t", [1, 2], "1");
    cluster.write(1, "t", 10);
    cluster.stop(1);
    succeed(&cluster, "cluster move t -p 0 --to 2 --yes");
    succeed(&cluster, "cluster moves --wait");
    cluster.start(&[1]);
    let data_dir = cluster.path(1, "data");
    let restorable = strays(&data_dir).pop().expect("a stray directory");
    succeed(&cluster, "topic trim t --by 5 --yes");
    succeed(&cluster, "cluster move t -p 0 --to 1 --yes");
    succeed(&cluster, "cluster moves --wait");
    cluster.stop(1);
    fs::remove_dir_all(data_dir.join("t-0")).expect("a writable directory");
    cluster.start(&[1]);
    cluster.assert_offline(1, "t");
    succeed(&cluster, "cluster elect --unclean --yes");
    assert_eq!(cluster.write(1, "t", 1), 0);
    assert!(!restorable.exists() && strays(&data_dir).len() == 1);
}

#[test]
fn a_stray_directory_on_a_replaced_disk_is_not_served() {
    let disks = tempfile::tempdir().expect("a temporary directory");
    let path = |name: &str| disks.path().join(name).display().to_string();
    let mut broker = Broker::start_kind(
        Kind::Ringlog,
        Options::default()
            .set("log.dirs", path("old"))
            .set("metadata.log.dir", path("metadata")),
    );
    let swap = |from: &str, to: &str| fs::rename(path(from), path(to)).expect("a directory");
    broker.terminate("TERM");
    let meta = fs::read_to_string(path("old/meta.properties")).expect("a file");
    let meta = Vec::from_iter(meta.lines().filter(|it| !it.starts_with("directory.id")));
    fs::create_dir(path("new")).expect("a writable directory");
    fs::write(path("new/meta.properties"), meta.join("\n")).expect("a writable directory");
    copy_dir(path("metadata").as_ref(), path("early").as_ref());
    broker.restart();
    broker.connect().create_topic("t", 1, &[]);
    produce(&broker, "t", "real", 5);
    for (away, back) in [("right", "early"), ("early", "right")] {
        broker.terminate("TERM");
        swap("metadata", away);
        swap(back, "metadata");
        fs::remove_file(path("old/ringlog-metadata-end")).expect("a file");
        broker.restart();
        // The start with the right metadata gets a new disk, so the partition begins empty.
        broker.configure("log.dirs", &path("new"));
    }
    broker.configure("log.dirs", &[path("new"), path("old")].join(","));
    broker.stop_and_restart();
    broker.await_log(&["it has only a stray directory"]);
    assert_eq!(broker.connect().fetch("t", 0, 0).0, KAFKA_STORAGE_ERROR);

    broker.terminate("TERM");
    let stray = strays(path("old").as_ref()).remove(0);
    fs::rename(stray, path("old/t-0")).expect("a directory");
    broker.restart();
    assert_records(&broker, "t", 0..5, "real");
}

/// A move was interrupted just before its copy got the partition's name, and the source is gone.
#[test]
fn the_complete_copy_of_an_unknown_partition_is_kept() {
    let (mut broker, old) = start_with_copy();
    produce(&broker, "t", "real", 5);
    broker.terminate("TERM");
    let data_dir = broker.data_dir();
    let copy = data_dir.join(format!("t-0.{:032x}-future", 5));
    fs::rename(data_dir.join("t-0"), copy).expect("a writable directory");
    old.start(&mut broker);
    assert_eq!(strays(&data_dir).len(), 1);
}

#[test]
fn the_journaled_records_of_an_unknown_partition_are_kept() {
    let (mut broker, old) = start_with_copy();
    // This record bypasses the journal, and waits for the partition's files.
    produce(&broker, "t", &"x".repeat(50_000), 1);
    broker.stop_and_restart();
    journal::warm_up(&broker);
    produce(&broker, "t", "journaled", 3);
    broker.kill();
    let right = MetadataCopy::take(&broker);
    let data_dir = broker.data_dir();
    let (directory, away) = (data_dir.join("t-0"), data_dir.with_file_name("away"));
    fs::rename(&directory, &away).expect("a writable directory");
    old.start(&mut broker);
    broker.terminate("TERM");

    // Follow the advice in the log.
    let kept = with_extension(&data_dir, "journal");
    assert_eq!(kept.len(), 1, "{}", broker.log());
    let folder = data_dir.join(journal::FOLDER);
    fs::create_dir(&folder).expect("a writable directory");
    let name = kept[0].file_name().expect("a name");
    fs::rename(&kept[0], folder.join(name)).expect("a writable directory");
    fs::rename(&away, &directory).expect("a writable directory");
    right.start(&mut broker);
    assert_eq!(broker.connect().list_offset("t", 0, LATEST), 4);
}

/// Each crash raises the leader epoch, so the old metadata has a lower epoch than the log.
#[test]
fn a_known_partition_continues_with_old_metadata() {
    let (mut broker, old) = start_with_copy();
    for _ in 0..3 {
        broker.kill_and_restart();
        produce(&broker, "early", "real", 2);
    }
    broker.terminate("TERM");
    old.start(&mut broker);
    produce(&broker, "early", "real", 2);
    broker.kill_and_restart();
    assert_records(&broker, "early", 0..8, "real");
}

#[test]
fn the_id_of_a_producer_that_has_not_written_is_not_reused() {
    let (mut broker, old) = start_with_copy();
    let mut last = new_producer(&mut broker.connect(), None).producer_id.0;
    for _ in 0..2 {
        broker.terminate("KILL");
        old.start(&mut broker);
        let next = new_producer(&mut broker.connect(), None).producer_id.0;
        assert!(next > last, "{next} after {last}");
        last = next;
    }
}

#[test]
fn new_producers_are_not_taken_for_earlier_ones() {
    let (mut broker, old) = start_with_copy();
    ringlog(&broker, "produce early", "real\n");
    broker.terminate("TERM");
    old.start(&mut broker);
    ringlog(&broker, "produce early", "real\n");
    assert_records(&broker, "early", 0..2, "real");
}
