//! A broker of a cluster has old, incomplete or stray replicas on its disks.

use std::fs;

use crate::common::cluster::Cluster;
use crate::common::files::copy_dir;
use crate::common::journal;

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
    cluster.stop(2);
    cluster.stop(1);
    cluster.configure(1, "log.dirs=data,other");
    cluster.start(&[1]);
    cluster.await_leader(1, "t");
    cluster.start(&[2]);
    crash_both_replicas(&mut cluster);
    cluster.swap(1, "data/t-0", "other/t-0");
    cluster.configure(1, "log.dirs=other");
    assert_waits_for_other(&mut cluster, 1, 20);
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
