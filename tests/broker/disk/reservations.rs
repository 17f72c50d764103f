//! Disk space that is reserved ahead of the records follows their growth, and comes back.

use std::time::Duration;

use ringlog::log::files::JOURNAL_FOLDER;

use super::{DISK_MIB, LIMIT, fill_until_refused, small_disk};
use crate::common::broker::Kind;
use crate::common::files::log_bytes;
use crate::common::groups::{await_commit, await_coordinator, commit_request};
use crate::common::wire::{LATEST, batch, produce_to_all};
use crate::common::{Broker, Options, mount, wait_until};

/// Appends batches to a partition of `t`, and returns their size.
fn append(broker: &Broker, partition: i32, batches: u64) -> u64 {
    let (mut connection, batch) = (broker.connect(), batch(&[&vec![7; 100_000]]));
    for _ in 0..batches {
        assert_eq!(connection.produce("t", partition, batch.clone()).0, 0);
    }
    batches * batch.len() as u64
}

fn file_bytes(broker: &Broker, partition: i32) -> u64 {
    log_bytes(&broker.data_dir().join(format!("t-{partition}")))
}

#[test]
fn a_large_segment_reserves_little_after_a_start_and_less_while_idle() {
    let mut broker = Broker::start_kind(Kind::Ringlog, Options::default());
    broker.connect().create_topic("t", 1, &[]);
    let mut stored = append(&broker, 0, 100);
    broker.stop_and_restart();
    stored += append(&broker, 0, 1);
    assert!(file_bytes(&broker, 0) < stored + (1 << 20));
    wait_until("the unused pages to go", Duration::from_secs(180), || {
        file_bytes(&broker, 0) == stored.next_multiple_of(4096) + (16 << 10)
    });
    append(&broker, 0, 1);
    broker.kill_and_restart();
    assert_eq!(broker.connect().list_offset("t", 0, LATEST), 102);
}

#[test]
fn reserved_space_stays_a_small_part_of_the_disk() {
    let Some((broker, _mount)) = small_disk("reserved_space_stays_a_small_part_of_the_disk") else {
        return;
    };
    broker.connect().create_topic("t", 8, &[]);
    let stored: u64 = (0..8).map(|it| append(&broker, it, 24)).sum();
    wait_until("a sixteenth of the disk to be reserved", LIMIT, || {
        (0..8).map(|it| file_bytes(&broker, it)).sum::<u64>() <= stored + (4 << 20)
    });
}

#[test]
fn a_partition_of_committed_offsets_keeps_its_space_on_a_full_disk() {
    let test = "a_partition_of_committed_offsets_keeps_its_space_on_a_full_disk";
    let options = Options::default()
        .one_shard()
        .set("offsets.topic.num.partitions", 1);
    let Some((broker, _mount)) = mount::broker_on(test, mount::Kind::Ext4(DISK_MIB), options)
    else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[]);
    await_coordinator(&mut connection, "g", 0);
    let request = commit_request("g", "t", 0, &"m".repeat(4000));
    let offsets = broker.data_dir().join("__consumer_offsets-0");
    while !offsets.exists() || log_bytes(&offsets) < 1 << 20 {
        await_commit(&mut connection, 7, &request);
    }
    let reserved = log_bytes(&offsets);
    let _: [i64; 1] = fill_until_refused(&mut connection, "t");
    // The budget is applied once a second.
    std::thread::sleep(Duration::from_secs(3));
    assert!(log_bytes(&offsets) >= reserved);
    await_commit(&mut connection, 7, &request);
}

#[test]
fn large_journals_return_their_space_on_a_nearly_full_disk() {
    const PARTITIONS: i32 = 200;
    let test = "large_journals_return_their_space_on_a_nearly_full_disk";
    let options = Options::default()
        .one_shard()
        .set("ringlog.journal.bytes", 128 << 20);
    let Some((mut broker, _mount)) = mount::broker_on(test, mount::Kind::Ext4(1024), options)
    else {
        return;
    };
    let (mut connection, data_dir) = (broker.connect(), broker.data_dir());
    connection.create_topic("t", 1, &[]);
    connection.create_topic("small", PARTITIONS, &[]);
    let files = || std::fs::read_dir(data_dir.join(JOURNAL_FOLDER)).map_or(0, Iterator::count);
    let mut rounds = 0;
    let mut produce = |bytes| {
        connection.call(
            7,
            &produce_to_all("small", PARTITIONS, -1, batch(&[&vec![7; bytes]])),
        );
        rounds += 1;
    };
    // The sixth file may be incomplete.
    wait_until("five journal files", Duration::from_secs(180), || {
        produce(20_000);
        files() > 5
    });
    mount::leave_free(&data_dir, 100 << 20);
    append(&broker, 0, 1);
    wait_until("their removal", LIMIT, || files() == 0);
    wait_until("a refused new file", LIMIT, || {
        produce(10);
        broker
            .log()
            .contains("cannot create a file for the journal")
    });
    assert_eq!(files(), 0);
    std::fs::remove_file(data_dir.join("ballast")).expect("a file of ours");
    wait_until("a new journal", LIMIT, || {
        produce(10);
        files() > 0
    });
    broker.kill_and_restart();
    let mut connection = broker.connect();
    assert!((0..PARTITIONS).all(|it| connection.list_offset("small", it, LATEST) == rounds));
}

#[test]
fn preallocate_does_not_exceed_the_budget() {
    let Some((broker, _mount)) = small_disk("preallocate_does_not_exceed_the_budget") else {
        return;
    };
    broker
        .connect()
        .create_topic("t", 1, &[("preallocate", "true")]);
    assert!(append(&broker, 0, 1) + (1 << 20) > file_bytes(&broker, 0));
}
