//! Cuts the power while the journal has records of many partitions.

use std::collections::HashSet;
use std::process::Command;
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use kafka_protocol::messages::{FetchRequest, FetchResponse, ProduceRequest};

use crate::common::broker::{Kind, ringlog_binary};
use crate::common::journal::{files, warm_up};
use crate::common::mount::{self, broker_on};
use crate::common::wire::{
    Connection, Heard, batch, decode_answer, decode_records, fetch_request, produce_to_all,
};
use crate::common::{Broker, Options, announce, deps};

const LIMIT: Duration = Duration::from_secs(60);

/// A record that must not be lost: its partition, its offset and its value.
type Known = (i32, i64, Bytes);

#[test]
fn power_cuts_under_a_thousand_partitions_lose_nothing_on_ext4() {
    let test = "power_cuts_under_a_thousand_partitions_lose_nothing_on_ext4";
    cut_power(test, mount::Kind::Ext4);
}

#[test]
fn power_cuts_under_a_thousand_partitions_lose_nothing_on_xfs() {
    let test = "power_cuts_under_a_thousand_partitions_lose_nothing_on_xfs";
    cut_power(test, mount::Kind::Xfs);
}

/// A power cut could bring back an earlier `meta.properties`, and a start would then miss the files that it names.
#[test]
fn no_file_is_removed_while_the_list_of_files_is_not_durable() {
    let home = tempfile::tempdir().unwrap();
    let library = deps::preload_library("tests/broker/journal/failing_syncs.c", home.path());
    let options = Options::default().one_shard();
    let options = options.started_by(&["env", &format!("LD_PRELOAD={library}")]);
    let mut broker = Broker::start_kind(Kind::Ringlog, options);
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[]);
    super::produce(&mut connection, 1, -1, 0..100);
    broker.await_log(&["cannot create a file for the journal"]);
    broker.kill();
    assert_eq!(files(&broker.data_dir()).len(), 1);
}

/// After a failed sync of an earlier process, only the page cache may say that the files are no longer needed.
#[test]
fn a_replay_writes_the_release_of_a_file_again_before_it_removes_the_file() {
    let Some((mut broker, _)) = super::start(Options::default().one_shard(), 1) else {
        return;
    };
    broker.kill();
    let (home, data_dir) = (tempfile::tempdir().unwrap(), broker.data_dir());
    let (meta, before) = (data_dir.join("meta.properties"), files(&data_dir));
    let text = std::fs::read_to_string(&meta).unwrap();
    std::fs::write(&meta, text.replace("# Needed", "# Former")).unwrap();
    let library = deps::preload_library("tests/broker/journal/failing_writes.c", home.path());
    let mut replay = Command::new(ringlog_binary());
    replay.args(["log", "replay", "--data-dir"]).arg(&data_dir);
    replay.env("LD_PRELOAD", library).output().unwrap();
    assert_eq!(files(&data_dir), before);
}

/// `RINGLOG_POWER_CUTS` sets the number of cuts.
fn cut_power(test: &str, disk_of: fn(u32) -> mount::Kind) {
    const PARTITIONS: i32 = 1000;
    if !deps::on_path("python3") {
        return deps::skip(test, "Python");
    }
    let cuts: u64 = std::env::var("RINGLOG_POWER_CUTS").map_or(2, |n| n.parse().expect("a number"));
    // All records stay. The file of the disk takes only the space that is used.
    let disk = disk_of(2048 + 256 * cuts as u32);
    // Small journals, so that many cuts meet a checkpoint.
    let options = Options::default().set("ringlog.journal.bytes", 16 << 20);
    let Some((mut broker, mount)) = broker_on(test, disk, options) else {
        return;
    };
    broker.connect().create_topic("t", PARTITIONS, &[]);
    super::produce(&mut broker.connect(), PARTITIONS, -1, 0..1);
    let (mut ends, mut checked) = (vec![1; PARTITIONS as usize], 0);
    for round in 0..cuts {
        warm_up(&broker);
        let connections = [(); 3].map(|()| broker.connect());
        let known: Vec<Known> = thread::scope(|scope| {
            let [all, one, reader] = connections;
            let ends = &ends;
            let clients = [
                scope.spawn(move || produce_until_cut(all, PARTITIONS, -1, round)),
                scope.spawn(move || produce_until_cut(one, PARTITIONS, 1, round)),
                scope.spawn(move || read_until_cut(reader, ends.clone())),
            ];
            thread::sleep(Duration::from_millis(700 + round * 137 % 900));
            mount.cut_power();
            // Longer than any answer takes that was on its way.
            thread::sleep(Duration::from_millis(100));
            broker.kill();
            let known = clients.map(|client| client.join().expect("a client"));
            known.into_iter().flatten().collect()
        });
        mount.remount();
        broker.restart();
        let found = read_to_end(&mut broker.connect(), &mut ends);
        let lost = known.iter().find(|it| !found.contains(it));
        assert_eq!(lost, None, "round {round}");
        checked += known.len();
    }
    assert!(checked > 0);
    announce(&format!(
        "{cuts} power cuts on {disk:?}: {checked} records acknowledged or read"
    ));
}

fn produce_until_cut(
    mut connection: Connection,
    partitions: i32,
    acks: i16,
    round: u64,
) -> Vec<Known> {
    let mut acknowledged = Vec::new();
    for n in 0.. {
        let value = Bytes::from(format!("{round}/{acks}/{n}/{:.>1$}", "", n * 137 % 1500));
        connection.send(7, &produce_to_all("t", partitions, acks, batch(&[&value])));
        let Heard::Frame(frame) = connection.hear(LIMIT) else {
            break;
        };
        let answer = decode_answer::<ProduceRequest>(7, &frame);
        let answers = answer.responses[0].partition_responses.iter();
        let promised = answers.filter(|it| it.error_code == 0 && acks == -1);
        acknowledged.extend(promised.map(|it| (it.index, it.base_offset, value.clone())));
    }
    acknowledged
}

fn fetch_from(ends: &[i64]) -> FetchRequest {
    let mut request = fetch_request("t", 0, 0, 16 << 20).with_max_wait_ms(50);
    let partitions = &mut request.topics[0].partitions;
    let all = (0..).zip(ends);
    let all = all.map(|(index, end)| {
        partitions[0]
            .clone()
            .with_partition(index)
            .with_fetch_offset(*end)
    });
    *partitions = all.collect();
    request
}

/// The new records of a response. Moves the ends behind them.
fn take(answer: &FetchResponse, ends: &mut [i64]) -> Vec<Known> {
    let mut new = Vec::new();
    for partition in &answer.responses[0].partitions {
        let index = partition.partition_index;
        for record in decode_records(partition.records.clone().unwrap_or_default()) {
            assert_eq!(record.offset, ends[index as usize], "t-{index}");
            ends[index as usize] += 1;
            new.push((index, record.offset, record.value.expect("a value")));
        }
    }
    new
}

fn read_until_cut(mut connection: Connection, mut ends: Vec<i64>) -> Vec<Known> {
    let mut read = Vec::new();
    loop {
        connection.send(11, &fetch_from(&ends));
        let Heard::Frame(frame) = connection.hear(LIMIT) else {
            return read;
        };
        read.extend(take(&decode_answer::<FetchRequest>(11, &frame), &mut ends));
    }
}

/// All partitions must be online, and have all earlier records.
fn read_to_end(connection: &mut Connection, ends: &mut [i64]) -> HashSet<Known> {
    let mut found = HashSet::new();
    loop {
        let answer = connection.call(11, &fetch_from(ends));
        found.extend(take(&answer, ends));
        let partitions = &answer.responses[0].partitions;
        assert_eq!(partitions.iter().find(|it| it.error_code != 0), None);
        if partitions
            .iter()
            .map(|it| it.high_watermark)
            .eq(ends.iter().copied())
        {
            return found;
        }
    }
}
