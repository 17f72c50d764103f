//! Simulates power cuts: the file system is shut down without writing its journal. Afterwards, all records must exist
//! that were acknowledged with acks=all, or read by a consumer.
//!
//! `RINGLOG_POWER_CUTS=15` cuts the power as often on each file system; the default is a short form.

use std::collections::BTreeMap;
use std::fs;
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use kafka_protocol::messages::{FetchRequest, ProduceRequest};
use ringlog::base::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};
use ringlog::protocol::records::{BatchBuilder, Batches};

use crate::common::files::overwrite;
use crate::common::history::{Producer, judge, now_ms, read_all};
use crate::common::mount::{self, Mount, broker_on};
use crate::common::wire::{
    Connection, Heard, batch, decode_answer, decode_records, fetch_request, produce_request,
};
use crate::common::{Broker, Options, announce, deps, is_ringlog, topics};

const ROUNDS: u64 = 6;

#[test]
fn a_power_cut_loses_nothing_acknowledged() {
    acknowledged_survive_power_cuts("a_power_cut_loses_nothing_acknowledged", Options::default());
}

#[test]
fn a_power_cut_loses_nothing_acknowledged_on_epoll() {
    acknowledged_survive_power_cuts(
        "a_power_cut_loses_nothing_acknowledged_on_epoll",
        on_epoll(),
    );
}

fn on_epoll() -> Options {
    Options::default().set("ringlog.io", "epoll")
}

fn acknowledged_survive_power_cuts(test: &str, options: Options) {
    let Some((mut broker, mount)) = start_with(test, mount::Kind::Ext4(512), options) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("kept", 2, &[("segment.bytes", "1048576")]);
    let mut producers: Vec<_> = [0, 1, 0, 1]
        .map(|partition| Producer::new(&mut connection, "kept", partition))
        .into();
    for round in 0..ROUNDS {
        // The creation of a topic is acknowledged, too, and so is the first record in its new files.
        let fresh = format!("fresh-{round}");
        let address = broker.address();
        thread::scope(|scope| {
            for producer in &mut producers {
                let mut connection = Connection::open(address);
                scope.spawn(move || producer.run(&mut connection));
            }
            thread::sleep(Duration::from_millis(40 + round * 70));
            assert_eq!(topics::create(&mut connection, &fresh, 1), 0);
            assert_eq!(connection.produce(&fresh, 0, batch(&[b"first"])), (0, 0));
            mount.cut_power();
            // Longer than any answer takes that was on its way.
            thread::sleep(Duration::from_millis(100));
            broker.kill();
        });
        mount.remount();
        broker.restart();
        connection = broker.connect();
        for producer in &mut producers {
            producer.settle(&mut connection);
            producer.repeat_last(&mut connection);
            producer.produce_next(&mut connection);
        }
        judge(&mut connection, &producers);
        for earlier in 0..=round {
            let (error, records) = connection.fetch(&format!("fresh-{earlier}"), 0, 0);
            assert_eq!((error, records.len()), (0, 1), "fresh-{earlier}");
        }
    }
    let acknowledged: usize = producers.iter().map(Producer::acknowledged).sum();
    announce(&format!(
        "{ROUNDS} power cuts, {acknowledged} batches acknowledged"
    ));
}

/// A copy leaves the older records in the page cache. Without them, the partition would be offline.
#[test]
fn a_power_cut_loses_nothing_of_a_directory_that_was_just_restored() {
    let test = "a_power_cut_loses_nothing_of_a_directory_that_was_just_restored";
    let Some((mut broker, mount)) = start(test, mount::Kind::Ext4(512)) else {
        return;
    };
    let produce = |broker: &Broker| broker.connect().produce("t", 0, batch(&[&[1; 60_000]]));
    broker.connect().create_topic("t", 1, &[]);
    assert_eq!(produce(&broker), (0, 0));
    assert!(broker.terminate("TERM").success());
    let segment = broker.data_dir().join("t-0/00000000000000000000.log");
    let bytes = fs::read(&segment).expect("it exists");
    fs::remove_file(&segment).expect("it exists");
    fs::write(&segment, bytes).expect("there is room");
    broker.restart();
    assert_eq!(produce(&broker), (0, 1));
    mount.cut_power();
    broker.kill();
    mount.remount();
    broker.restart();
    assert_eq!(read_all(&mut broker.connect(), "t", 0).len(), 2);
}

#[test]
fn a_power_cut_takes_back_nothing_that_was_read_on_ext4() {
    let test = "a_power_cut_takes_back_nothing_that_was_read_on_ext4";
    reads_survive_power_cuts(test, mount::Kind::Ext4(512), Options::default());
}

#[test]
fn a_power_cut_takes_back_nothing_that_was_read_on_xfs() {
    let test = "a_power_cut_takes_back_nothing_that_was_read_on_xfs";
    reads_survive_power_cuts(test, mount::Kind::Xfs(512), Options::default());
}

#[test]
fn a_power_cut_takes_back_nothing_that_was_read_on_epoll() {
    let test = "a_power_cut_takes_back_nothing_that_was_read_on_epoll";
    reads_survive_power_cuts(test, mount::Kind::Xfs(512), on_epoll());
}

/// Cuts the power while producers with every kind of acks write and consumers read. Records that were read, or
/// acknowledged with acks=all, must exist afterwards. An offset must not have two different records in one leader
/// epoch.
fn reads_survive_power_cuts(test: &str, disk: mount::Kind, options: Options) {
    let Some((mut broker, mount)) = start_with(test, disk, options) else {
        return;
    };
    let cuts = std::env::var("RINGLOG_POWER_CUTS").map_or(3, |n| n.parse().expect("a number"));
    let mut connection = broker.connect();
    connection.create_topic("read", PARTITIONS, &[("segment.bytes", "4194304")]);
    let mut seen = BTreeMap::new();
    let mut lost = 0;
    for round in 0..cuts {
        let address = broker.address();
        let metadata = connection.metadata("read");
        let epochs: BTreeMap<i32, i32> = metadata.topics[0]
            .partitions
            .iter()
            .map(|partition| (partition.partition_index, partition.leader_epoch))
            .collect();
        let heard: Vec<Record> = thread::scope(|scope| {
            let works = (0..PARTITIONS).flat_map(|partition| {
                let epoch = epochs[&partition];
                let produce = [0, 1, -1].map(|acks| {
                    let name = format!("{round}/{partition}/{acks}");
                    let connection = Connection::open(address);
                    scope
                        .spawn(move || produce_until_cut(connection, partition, epoch, acks, &name))
                });
                let connection = Connection::open(address);
                let read = scope.spawn(move || read_until_cut(connection, partition));
                produce.into_iter().chain([read])
            });
            let works: Vec<_> = works.collect();
            thread::sleep(Duration::from_millis(150 + round * 97 % 500));
            mount.cut_power();
            // Longer than any answer takes that was on its way.
            thread::sleep(Duration::from_millis(100));
            broker.kill();
            let heard = works.into_iter().map(|work| work.join().expect("a client"));
            heard.flatten().collect()
        });
        mount.remount();
        broker.restart();
        connection = broker.connect();
        lost += judge_round(&mut connection, &heard, &mut seen);
    }
    let promised = seen.values().filter(|(_, promised)| *promised).count();
    assert!(promised > 0);
    announce(&format!(
        "{cuts} power cuts on {disk:?}: {promised} records promised, {lost} others lost"
    ));
}

const PARTITIONS: i32 = 2;

/// The place of a record: partition, leader epoch and offset.
type Place = (i32, i32, i64);

/// A record that a client knows. The flag is true if it must not be lost.
type Record = (Place, Bytes, bool);

/// Compares the records that clients know with the log. Returns the number of lost records that were allowed to be
/// lost.
fn judge_round(
    connection: &mut Connection,
    heard: &[Record],
    seen: &mut BTreeMap<Place, (Bytes, bool)>,
) -> usize {
    let mut note = |place: Place, value: &Bytes, promised: bool| {
        let known = seen.entry(place).or_insert((value.clone(), promised));
        assert_eq!(known.0, value, "two records at {place:?}");
        known.1 |= promised;
    };
    for (place, value, promised) in heard {
        note(*place, value, *promised);
    }
    let mut there = BTreeMap::new();
    for partition in 0..PARTITIONS {
        for (offset, record) in read_all(connection, "read", partition) {
            let value = record.value.expect("every record has one");
            note(
                (partition, record.partition_leader_epoch, offset),
                &value,
                true,
            );
            there.insert((partition, offset), value);
        }
    }
    let is_there =
        |(partition, _, offset): &Place, value| there.get(&(*partition, *offset)) == Some(value);
    let missing = seen
        .iter()
        .filter(|(place, (value, _))| !is_there(place, value));
    missing
        .inspect(|(place, (value, promised))| assert!(!promised, "{place:?} is gone: {value:?}"))
        .count()
}

/// Produces single records until the connection ends. Returns the acknowledged ones.
fn produce_until_cut(
    mut connection: Connection,
    partition: i32,
    epoch: i32,
    acks: i16,
    name: &str,
) -> Vec<Record> {
    let mut acknowledged = Vec::new();
    for n in 0.. {
        let value = Bytes::from(format!("{name}/{n}/{:.>1$}", "", n * 37 % 900));
        let request = produce_request("read", partition, acks, batch(&[&value]));
        connection.send(7, &request);
        if acks == 0 {
            // There are no responses, so pause, or the disk would fill up.
            thread::sleep(Duration::from_micros(500));
            let is_over = connection.hear(Duration::from_micros(1)) == Heard::Closed;
            if is_over { break } else { continue }
        }
        let Heard::Frame(frame) = connection.hear(Duration::from_secs(20)) else {
            break;
        };
        let answer = decode_answer::<ProduceRequest>(7, &frame);
        let answer = &answer.responses[0].partition_responses[0];
        if answer.error_code != 0 {
            break;
        }
        acknowledged.push(((partition, epoch, answer.base_offset), value, acks == -1));
    }
    acknowledged
}

/// Reads a partition from its start until the connection ends. Returns the records.
fn read_until_cut(mut connection: Connection, partition: i32) -> Vec<Record> {
    let mut read = Vec::new();
    let mut next = 0;
    loop {
        let request = fetch_request("read", partition, next, 1 << 20);
        connection.send(11, &request);
        let Heard::Frame(frame) = connection.hear(Duration::from_secs(20)) else {
            return read;
        };
        let answer = decode_answer::<FetchRequest>(11, &frame);
        let answer = &answer.responses[0].partitions[0];
        if answer.error_code != 0 {
            return read;
        }
        let records = decode_records(answer.records.clone().unwrap_or_default());
        for record in records {
            if record.offset < next {
                continue; // The broker sends whole batches.
            }
            next = record.offset + 1;
            let place = (partition, record.partition_leader_epoch, record.offset);
            read.push((place, record.value.expect("every record has one"), true));
        }
    }
}

/// The answer to a retry must also wait until the records are durable. After a kill, they may be only in the page
/// cache, if the file system does not support direct writes.
#[test]
fn a_retry_after_a_kill_is_durable_once_answered() {
    let test = "a_retry_after_a_kill_is_durable_once_answered";
    let disk = mount::Kind::Ext4(512);
    let Some((mut broker, mount)) = start(test, disk) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("kept", 1, &[]);
    assert_eq!(connection.produce("kept", 0, batch(&[b"first"])), (0, 0));
    broker.kill();

    let segment = broker.data_dir().join("kept-0/00000000000000000000.log");
    let log = fs::read(&segment).expect("a segment");
    let first = Batches::new(&log).next().expect("a batch").expect("sound");
    let second = |base_offset| {
        let mut batch = BatchBuilder::new()
            .base_offset(Offset(base_offset))
            .leader_epoch(LeaderEpoch(0))
            .producer(ProducerId(7), ProducerEpoch(0), 0);
        batch.push(TimestampMs(now_ms()), None, Some(&[7; 50_000]), &[]);
        Bytes::from(batch.build().expect("a batch"))
    };
    overwrite(&segment, first.bytes().len() as u64, &second(1));

    broker.restart();
    let mut connection = broker.connect();
    assert_eq!(connection.produce("kept", 0, second(0)), (0, 1));
    mount.cut_power();
    broker.kill();
    mount.remount();
    broker.restart();
    let mut connection = broker.connect();
    let (error, records) = connection.fetch("kept", 0, 0);
    assert_eq!((error, records.len()), (0, 2));
}

/// `None` if `test` must be skipped. A Python program cuts the power.
fn start(test: &str, disk: mount::Kind) -> Option<(Broker, Mount)> {
    start_with(test, disk, Options::default())
}

fn start_with(test: &str, disk: mount::Kind, options: Options) -> Option<(Broker, Mount)> {
    if !is_ringlog() {
        return None;
    }
    if !deps::on_path("python3") {
        deps::skip(test, "Python");
        return None;
    }
    broker_on(test, disk, options)
}
