//! A broker of a cluster has old, incomplete or stray replicas on its disks.

use std::fs;
use std::process::Command;

use crate::common::cluster::{CONTROLLER, Cluster, LIMIT};
use crate::common::files::{copy_dir, with_extension};
use crate::common::{journal, topics, wait_until};

/// Writes ten records to `t`, and then kills its follower 2 and its leader 1. Both stay eligible.
fn crash_both_replicas(cluster: &mut Cluster) {
    cluster.await_isr(1, "t", 2);
    cluster.write(1, "t", 10);
    cluster.kill(&[2]);
    cluster.await_isr(1, "t", 1);
    cluster.kill(&[1]);
}

/// Checks that this broker does not lead `t`, and that it copies the records from the other broker.
fn assert_waits_for_other(cluster: &mut Cluster, id: i32, records: usize) {
    cluster.start(&[id]);
    cluster.await_log(id, "the files of some replicas are missing or old");
    cluster.assert_offline(id, "t");
    cluster.start(&[3 - id]);
    cluster.await_isr(id, "t", 2);
    cluster.await_records(id, "t", records);
}

#[test]
fn a_replica_does_not_lead_after_its_journal_was_skipped() {
    let mut cluster = Cluster::with_controller(2);
    cluster.create("t", [1, 2], "2");
    cluster.create("alone", [1], "1");
    crash_both_replicas(&mut cluster);
    let folder = cluster.path(1, "data").join(journal::FOLDER);
    fs::create_dir_all(&folder).expect("writable");
    fs::write(folder.join("0-0.journal"), [0xff; 8192]).expect("writable");
    let (code, said) = cluster.run(1, "log replay --data-dir data --skip-damage");
    assert!(code == 0 && said.contains("were left out"), "{said}");
    assert_waits_for_other(&mut cluster, 1, 10);
    assert_eq!(cluster.write(1, "alone", 1), 0);

    // The replica is trusted again once it has copied the records.
    cluster.await_log(1, "may be elected again");
    cluster.stop(2);
    cluster.stop(1);
    cluster.start(&[1]);
    assert_eq!(cluster.await_leader(1, "t"), 1);
}

#[test]
fn a_replica_does_not_lead_after_it_was_moved_without_its_journal() {
    let mut cluster = Cluster::with_controller(2);
    cluster.create("t", [1, 2], "2");
    cluster.write(1, "t", 10);
    cluster.stop(1);
    cluster.configure(1, "log.dirs=data,other");
    cluster.start(&[1]);
    cluster.await_isr(1, "t", 2);
    cluster.stop(2);
    cluster.start(&[2]);
    crash_both_replicas(&mut cluster);
    cluster.swap(1, "data/t-0", "other/t-0");
    cluster.configure(1, "log.dirs=other");
    cluster.start(&[1]);
    cluster.assert_offline(1, "t");
    cluster.stop(1);
    assert_waits_for_other(&mut cluster, 1, 20);
}

#[test]
fn a_replica_does_not_lead_after_it_was_moved_to_a_new_directory_without_its_journal() {
    let mut cluster = Cluster::with_controller(2);
    cluster.create("t", [1, 2], "2");
    crash_both_replicas(&mut cluster);
    let meta = fs::read_to_string(cluster.path(1, "data/meta.properties")).expect("readable");
    let owner = meta.lines().find(|it| it.starts_with("cluster.id="));
    let meta = format!(
        "version=1\nnode.id=1\ndirectory.id=NewDirectoryOfBroker1w\n{}\n",
        owner.expect("a cluster id")
    );
    fs::create_dir(cluster.path(1, "new")).expect("writable");
    fs::write(cluster.path(1, "new/meta.properties"), meta).expect("writable");
    cluster.swap(1, "data/t-0", "new/t-0");
    cluster.configure(1, "log.dirs=new");
    assert_waits_for_other(&mut cluster, 1, 10);
}

#[test]
fn starts_on_an_empty_directory_do_not_hide_a_rollback() {
    let mut cluster = Cluster::with_controller(2);
    cluster.create("t", [1, 2], "2");
    cluster.write(1, "t", 10);
    cluster.stop(2);
    copy_dir(&cluster.path(2, "data"), &cluster.path(2, "snapshot"));
    cluster.start(&[2]);
    crash_both_replicas(&mut cluster);
    cluster.swap(2, "data", "lost");
    for _ in 0..2 {
        cluster.start(&[2]);
        cluster.stop(2);
    }
    cluster.swap(2, "data", "snapshot");
    assert_waits_for_other(&mut cluster, 2, 20);
}

#[test]
fn slow_scans_of_stray_directories_do_not_block_other_topics() {
    let mut cluster = Cluster::with_controller(2);
    cluster.stop(CONTROLLER);
    cluster.configure(
        CONTROLLER,
        "metadata.log.max.record.bytes.between.snapshots=2000",
    );
    cluster.start(&[CONTROLLER]);
    cluster.create("other", [1, 2], "2");
    let (strays, data) = (["a", "b"], cluster.path(2, "data"));
    let pipe = |topic: &str| data.join(format!("{topic}-0/pipe.log"));
    for topic in strays {
        cluster.create(topic, [2, 1], "2");
        cluster.write(2, topic, 2);
        assert_eq!(
            topics::delete_records(&mut cluster.connect(2), topic, 1).0,
            0
        );
        // The scan blocks when it opens a named pipe.
        let made = Command::new("mkfifo").arg(pipe(topic)).status();
        assert!(made.expect("mkfifo").success());
        fs::hard_link(pipe(topic), cluster.path(2, topic)).expect("writable");
    }

    // Broker 2 learns of the deletions only from a metadata snapshot.
    cluster.signal(2, "STOP");
    cluster.await_isr(1, "other", 1);
    for topic in strays {
        assert_eq!(topics::delete(&mut cluster.connect(1), topic), 0);
    }
    cluster.replace_metadata_log();
    cluster.signal(2, "CONT");
    wait_until("a scan", LIMIT, || {
        strays.iter().any(|it| !pipe(it).exists())
    });
    cluster.await_isr(1, "other", 2);
    cluster.write(1, "other", 1);

    let open = |it| {
        fs::File::options()
            .read(true)
            .write(true)
            .open(cluster.path(2, it))
    };
    let _writers = strays.map(|it| open(it).expect("a pipe"));
    cluster.await_log(2, "has no record of its deletion");
    wait_until("a checkpoint without the strays", LIMIT, || {
        fs::read_to_string(data.join("log-start-offset-checkpoint")).is_ok_and(|it| it == "0\n0\n")
    });
}

#[test]
fn a_start_finds_a_deletion_before_the_newest_snapshot() {
    let mut cluster = Cluster::with_controller(2);
    cluster.stop(CONTROLLER);
    cluster.configure(
        CONTROLLER,
        "metadata.log.max.record.bytes.between.snapshots=100000",
    );
    cluster.start(&[CONTROLLER]);
    cluster.create("t", [2], "1");
    cluster.write(2, "t", 1);
    let data = cluster.path(2, "data");
    wait_until("a stored position", LIMIT, || {
        data.join("ringlog-metadata-position").exists()
    });
    cluster.stop(2);

    assert_eq!(topics::delete(&mut cluster.connect(1), "t"), 0);
    let log = cluster.path(CONTROLLER, "data/__cluster_metadata-0");
    let (before, mut connection) = (with_extension(&log, "checkpoint"), cluster.connect(1));
    // This exceeds the distance between snapshots in one step, so there is exactly one.
    connection.create_topic("filler", 2000, &[]);
    wait_until("a snapshot", LIMIT, || {
        with_extension(&log, "checkpoint") != before
    });
    cluster.start(&[2]);
    assert!(!data.join("t-0").exists());
    assert!(super::old_metadata::strays(&data).is_empty());
}
