//! Disks that fail, fill up, or lose records.

use crate::cluster::{CALM, Cluster, LIMIT, skips_without_kcat};
use crate::common::files::overwrite;
use crate::common::mount::{self, Mount};
use crate::common::wire::batch;
use crate::common::{journal, wait_until};

#[test]
fn others_take_over_from_a_broker_whose_disk_fails() {
    if skips_without_kcat("others_take_over_from_a_broker_whose_disk_fails") {
        return;
    }
    let cluster = Cluster::start();
    cluster.create_topic();
    cluster.write(0..1000);
    let (leader, _) = cluster.partition(1);
    let home = cluster.home.path().join(format!("broker-{leader}"));
    // The next segment cannot be created.
    std::fs::rename(home.join("data/t-0"), home.join("lost")).expect("the partition's directory");
    let written = 400_000;
    cluster.write(1000..written);
    cluster.wait_for_successor(leader);
    assert_eq!(cluster.read(), (0..written).collect::<Vec<_>>());
    let log = || std::fs::read_to_string(home.join("log")).expect("a log");
    wait_until("the end of the broker", LIMIT, || {
        log().contains("all data directories have failed")
    });
}

/// The old leader then copies what it has missed.
#[test]
fn others_take_over_from_a_broker_whose_disk_is_full() {
    let test = "others_take_over_from_a_broker_whose_disk_is_full";
    if skips_without_kcat(test) {
        return;
    }
    let cluster = Cluster::stopped(CALM);
    let mut disks = Vec::new();
    for broker in 1..=3 {
        let data_dir = cluster.data_dir(broker);
        std::fs::create_dir_all(&data_dir).expect("writable");
        let Some(disk) = Mount::new(test, mount::Kind::Ext4(64), &data_dir) else {
            return;
        };
        disks.push(disk);
    }
    cluster.script(&["up", "3"]);
    cluster.create_topic();
    cluster.write(0..1000);
    let (leader, _) = cluster.partition(1);
    let ballast = mount::fill(&cluster.data_dir(leader));
    let written = 200_000;
    cluster.write(1000..written);
    cluster.wait_for_successor(leader);
    std::fs::remove_file(ballast).expect("a file of ours");
    cluster.wait_for_isr(3);
    assert_eq!(cluster.read(), (0..written).collect::<Vec<_>>());
    cluster.script(&["down"]);
}

/// The disks of the leader and of a follower change a byte of an old segment.
#[test]
fn damaged_records_are_copied_from_another_broker() {
    if skips_without_kcat("damaged_records_are_copied_from_another_broker") {
        return;
    }
    let often = "ringlog.scrub.interval.ms=1\nringlog.scrub.max.bytes.per.second=100000000\n";
    let cluster = Cluster::with_settings(&format!("{often}min.insync.replicas=3\n"));
    cluster.create_topic();
    cluster.write(0..400_000);
    let (leader, _) = cluster.partition(1);
    let follower = if leader == 1 { 2 } else { 1 };
    for broker in [follower, leader] {
        let path = cluster.data_dir(broker);
        let path = path.join("t-0/00000000000000000000.log");
        let read = || std::fs::read(&path).ok()?.get(500_000).copied();
        let intact = read().expect("a segment");
        overwrite(&path, 500_000, &[!intact]);
        wait_until("the intact record", LIMIT, || read() == Some(intact));
        cluster.wait_for_isr(3);
    }
    assert_eq!(cluster.read(), (0..400_000).collect::<Vec<_>>());
}

/// Both replicas stop cleanly, so the controller trusts them. The one that has lost records comes back first.
#[test]
fn a_replica_that_has_lost_records_never_leads() {
    if skips_without_kcat("a_replica_that_has_lost_records_never_leads") {
        return;
    }
    let cluster = Cluster::with_settings("min.insync.replicas=2\n");
    cluster.create_topic();
    cluster.reassign(&[1, 2]);
    cluster.wait_for_isr(2);
    cluster.write(0..1000);
    let disk = cluster.data_dir(1);
    for loss in ["records", "partition", "disk"] {
        cluster.script(&["stop", "1"]);
        cluster.script(&["stop", "2"]);
        let lost = match loss {
            "records" => std::fs::write(disk.join("t-0/00000000000000000000.log"), []),
            "partition" => std::fs::remove_dir_all(disk.join("t-0")),
            _ => std::fs::remove_dir_all(&disk),
        };
        lost.expect("our files");
        cluster.script(&["start", "1"]);
        assert_eq!(cluster.partition(1).0, -1, "{loss}");
        cluster.script(&["start", "2"]);
        if loss == "records" {
            cluster.script(&["stop", "1"]);
            cluster.script(&["start", "1"]);
        }
        wait_until("the copy", LIMIT, || {
            let response = cluster.connect(1).metadata("t");
            let partition = &response.topics[0].partitions[0];
            partition.isr_nodes.len() == 2 && partition.offline_replicas.is_empty()
        });
        assert_eq!(cluster.read(), (0..1000).collect::<Vec<_>>(), "{loss}");
    }
}

/// The other replica is down, so only the journal of the first one has the last records.
#[test]
fn the_last_leader_returns_with_a_directory_that_was_out_of_sight() {
    if skips_without_kcat("the_last_leader_returns_with_a_directory_that_was_out_of_sight") {
        return;
    }
    let cluster = Cluster::with_settings("min.insync.replicas=1\nbroker.session.timeout.ms=4000\n");
    cluster.create_topic();
    // The directory of its earlier replica is still there, and must not pass for that of a deleted partition.
    for (number, brokers) in (0..).zip([&[1][..], &[2], &[1, 2]]) {
        cluster.reassign(brokers);
        wait_until("the reassignment", LIMIT, || {
            let response = cluster.connect(1).metadata("t");
            let partition = &response.topics[0].partitions[0];
            let replicas = partition.replica_nodes.iter().map(|it| it.0);
            replicas.eq(brokers.iter().copied()) && partition.isr_nodes.len() == brokers.len()
        });
        cluster.write(number * 10..number * 10 + 10);
    }
    cluster.script(&["stop", "2"]);
    let (mut leader, mut numbers) = (cluster.connect(1), 30..);
    let mut append = || {
        let number = numbers.next().expect("a number").to_string();
        assert_eq!(leader.produce("t", 0, batch(&[number.as_bytes()])).0, 0);
    };
    wait_until("a journal", LIMIT, || {
        (0..20).for_each(|_| append());
        let data = cluster.data_dir(1);
        data.join(journal::FOLDER).exists() && !journal::files(&data).is_empty()
    });
    (0..50).for_each(|_| append());
    cluster.script(&["kill", "1"]);
    let (usual, away) = (
        cluster.data_dir(1).join("t-0"),
        cluster.data_dir(1).join("away"),
    );
    std::fs::rename(&usual, &away).expect("our files");
    cluster.script(&["start", "1"]);
    cluster.script(&["start", "2"]);
    // Nothing shows that the replica has had its chance to begin empty.
    std::thread::sleep(std::time::Duration::from_secs(3));
    assert_eq!(cluster.partition(1).0, -1);
    cluster.script(&["stop", "1"]);
    std::fs::rename(&away, &usual).expect("no other directory has its name");
    cluster.script(&["start", "1"]);
    cluster.wait_for_isr(2);
    assert_eq!(cluster.read(), (0..numbers.start).collect::<Vec<_>>());
}
