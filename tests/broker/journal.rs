//! Small appends are durable in the journal first, and reach their segments later. Nothing may show that, except the speed.

mod bulk;
mod by_hand;
mod first_records;
mod page_cache;
mod power_cuts;

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use bytes::Bytes;
use ringlog::base::TimestampMs;
use ringlog::protocol::records::BatchBuilder;

use crate::common::broker::ringlog_binary;
use crate::common::codes::KAFKA_STORAGE_ERROR;
use crate::common::files::{log_bytes, overwrite, segments};
use crate::common::history::{now_ms, read_all};
use crate::common::journal::{FOLDER, files, replay, warm_up};
use crate::common::refusal::{one_line_and_exit_one, refused};
use crate::common::wire::{Connection, batch, fetch_request, produce_to_all};
use crate::common::{Broker, Options, is_ringlog, topics, wait_until};

const LIMIT: Duration = Duration::from_secs(60);

/// A broker whose journals run, with the topic `t`. `None` if Kafka is under test.
fn start(options: Options, partitions: i32) -> Option<(Broker, Connection)> {
    let broker = is_ringlog().then(|| Broker::start(options))?;
    warm_up(&broker);
    let mut connection = broker.connect();
    connection.create_topic("t", partitions, &[]);
    Some((broker, connection))
}

fn value(number: usize) -> Bytes {
    format!("record {number:<500}").into()
}

/// Appends the records with these numbers to each partition of `t`.
fn produce(connection: &mut Connection, partitions: i32, acks: i16, numbers: Range<usize>) {
    for number in numbers {
        let request = produce_to_all("t", partitions, acks, batch(&[&value(number)]));
        let answers = &connection.call(7, &request).responses[0].partition_responses;
        assert!(answers.iter().all(|it| it.error_code == 0), "{answers:?}");
    }
}

fn values(connection: &mut Connection, partition: i32) -> Vec<Bytes> {
    let records = read_all(connection, "t", partition).into_values();
    records.map(|it| it.value.expect("a value")).collect()
}

fn check(broker: &Broker, partitions: i32, numbers: Range<usize>) {
    let (mut connection, expected) = (broker.connect(), numbers.map(value).collect::<Vec<_>>());
    for partition in 0..partitions {
        assert!(
            values(&mut connection, partition) == expected,
            "t-{partition}"
        );
    }
}

#[test]
fn the_records_of_a_deleted_topic_leave_the_journal() {
    let options = Options::default().set("log.segment.delete.delay.ms", 0);
    let Some((mut broker, mut connection)) = start(options.one_shard(), 1) else {
        return;
    };
    produce(&mut connection, 1, -1, 0..100);
    let data_dir = broker.data_dir();
    let has_records = || {
        let contents = files(&data_dir).into_iter().map(|it| fs::read(it).unwrap());
        contents
            .into_iter()
            .any(|it| String::from_utf8_lossy(&it).contains("record "))
    };
    assert!(has_records());
    assert_eq!(topics::delete(&mut connection, "t"), 0);
    wait_until("the erasure", LIMIT, || {
        std::thread::sleep(Duration::from_millis(500));
        !has_records()
    });
    connection.create_topic("t", 1, &[]);
    produce(&mut connection, 1, -1, 0..100);
    broker.kill_and_restart();
    check(&broker, 1, 0..100);
}

#[test]
fn partitions_share_their_writes_and_lose_nothing_in_a_kill() {
    let Some((mut broker, mut connection)) = start(Options::default(), 100) else {
        return;
    };
    produce(&mut connection, 100, -1, 0..1);
    let counts =
        || ["writes", "syncs"].map(|it| broker.metric(&format!("ringlog_disk_{it}_total")));
    let before = counts();
    produce(&mut connection, 100, -1, 1..21);
    produce(&mut connection, 100, 1, 21..41);
    for (before, after) in before.into_iter().zip(counts()) {
        assert!(
            after - before < 1000,
            "{} for 4,000 appends",
            after - before
        );
    }
    check(&broker, 100, 0..41);
    broker.kill_and_restart();
    broker.await_log(&["replayed the journal"]);
    check(&broker, 100, 0..41);
}

#[test]
fn a_clean_stop_leaves_no_trace_of_the_journal() {
    let Some((mut broker, mut connection)) = start(Options::default(), 3) else {
        return;
    };
    let meta = broker.data_dir().join("meta.properties");
    let versions = || {
        fs::read_to_string(&meta)
            .expect("a file")
            .matches("version=1")
            .count()
    };
    produce(&mut connection, 3, -1, 0..10);
    assert_eq!(versions(), 2, "releases without a journal refuse that");
    broker.terminate("TERM");
    assert_eq!(versions(), 1);
    assert!(!broker.data_dir().join(FOLDER).exists());
    assert!(broker.data_dir().join(".kafka_cleanshutdown").exists());
    broker.configure("ringlog.journal.bytes", "0");
    broker.restart();
    produce(&mut broker.connect(), 3, -1, 10..100);
    assert_eq!(broker.metric("ringlog_journal_misses_total"), 0);
    assert!(!broker.data_dir().join(FOLDER).exists());
    check(&broker, 3, 0..100);
}

#[test]
fn the_files_are_used_again_and_segments_get_the_last_records() {
    let options = Options::default()
        .one_shard()
        .set("ringlog.journal.bytes", 16 << 20);
    let Some((mut broker, mut connection)) = start(options, 200) else {
        return;
    };
    let mut rounds = 0;
    while broker.metric("ringlog_journal_written_bytes_total") < 40 << 20 {
        produce(&mut connection, 200, -1, rounds..rounds + 20);
        rounds += 20;
    }
    assert_eq!(files(&broker.data_dir()).len(), 2);
    let (segment, last) = (
        &segments(&broker.data_dir().join("t-199"))[0],
        value(rounds - 1),
    );
    wait_until("the last record in its segment", LIMIT, || {
        let bytes = fs::read(segment).expect("a segment");
        bytes.windows(last.len()).any(|it| it == last)
    });
    broker.kill_and_restart();
    check(&broker, 5, 0..rounds);
}

#[test]
fn the_last_of_many_shards_leaves_its_file_early_and_loses_nothing() {
    let options = Options {
        shards: 4,
        ..Options::default()
    };
    let Some((mut broker, mut connection)) = start(options.set("ringlog.placement", "even"), 200)
    else {
        return;
    };
    let folder = broker.data_dir().join(FOLDER);
    let has_block_at = |name: &str, position: usize| {
        fs::read(folder.join(name)).is_ok_and(|it| it[position..][..4096] != [0; 4096])
    };
    let mut rounds = 0;
    while !has_block_at("3-1.journal", 4096) {
        assert!(rounds < 2_000, "the second file is not used");
        produce(&mut connection, 200, -1, rounds..rounds + 20);
        rounds += 20;
    }
    assert!(has_block_at("3-0.journal", 4096));
    assert!(!has_block_at("3-0.journal", 7 << 20));
    broker.kill_and_restart();
    check(&broker, 200, 0..rounds);
}

/// A partition knows the places of its last 2,048 batches. Earlier ones, and times, are searched in the file.
#[test]
fn searches_find_records_that_only_the_journal_has() {
    let Some((_broker, mut connection)) = start(Options::default(), 1) else {
        return;
    };
    let first = now_ms() - 10_000;
    let mut produce_at = |number| {
        let mut batch = BatchBuilder::new();
        batch.push(TimestampMs(first + number), None, Some(b"x"), &[]);
        let batch = batch.build().expect("a batch").into();
        assert_eq!(connection.produce("t", 0, batch), (0, number));
        if number > 2100 {
            assert_eq!(connection.list_offset("t", 0, first + number), number);
        }
        if number == 2100 {
            assert_eq!(connection.fetch("t", 0, 1).1.len(), 2100);
        }
    };
    (0..2110).for_each(&mut produce_at);
}

#[test]
fn a_topic_gets_no_records_of_an_earlier_one_with_its_name() {
    let Some((mut broker, mut connection)) = start(Options::default(), 4) else {
        return;
    };
    produce(&mut connection, 4, -1, 0..10);
    assert_eq!(topics::delete(&mut connection, "t"), 0);
    connection.create_topic("t", 4, &[]);
    produce(&mut connection, 4, -1, 10..12);
    broker.kill_and_restart();
    check(&broker, 4, 10..12);
}

#[test]
fn a_partition_takes_its_journaled_records_to_another_data_directory() {
    let disks = tempfile::tempdir().expect("a directory");
    let paths = ["a", "b"].map(|name| disks.path().join(name));
    let both = format!("{},{}", paths[0].display(), paths[1].display());
    let Some((mut broker, mut connection)) = start(Options::default().set("log.dirs", both), 1)
    else {
        return;
    };
    let has_it = |path: &&PathBuf| path.join("t-0").exists();
    produce(&mut connection, 1, -1, 0..5);
    for round in 1..4 {
        produce(&mut connection, 1, -1, 5 * round..5 * round + 5);
        let to = paths.iter().find(|it| !has_it(it)).expect("the other one");
        assert_eq!(topics::ask_to_move(&mut connection, "t", 0, to), 0);
        wait_until("the move", LIMIT, || paths.iter().filter(has_it).eq([to]));
    }
    broker.kill_and_restart();
    check(&broker, 1, 0..20);
}

#[test]
fn a_partition_that_cannot_take_its_records_waits_alone_for_its_repair() {
    let Some((mut broker, mut connection)) = start(Options::default(), 2) else {
        return;
    };
    produce(&mut connection, 2, -1, 0..10);
    broker.kill();
    let metadata = broker.data_dir().join("t-1/partition.metadata");
    let intact = fs::read(&metadata).expect("a file");
    fs::write(&metadata, "junk").expect("a file");
    let said = replay(&broker.data_dir(), &[]);
    assert!(!said.status.success() && String::from_utf8_lossy(&said.stderr).contains("t-1"));
    broker.restart();
    check(&broker, 1, 0..10);
    assert_eq!(broker.connect().fetch("t", 1, 0).0, KAFKA_STORAGE_ERROR);
    broker.terminate("TERM");
    assert!(broker.data_dir().join(FOLDER).exists());
    fs::write(&metadata, intact).expect("a file");
    broker.restart();
    check(&broker, 2, 0..10);
}

#[test]
fn a_reader_far_behind_causes_no_writes() {
    let Some((mut broker, mut connection)) = start(Options::default(), 1) else {
        return;
    };
    produce(&mut connection, 1, -1, 0..100);
    broker.stop_and_restart();
    warm_up(&broker);
    let mut connection = broker.connect();
    let before = broker.metric("ringlog_disk_writes_total");
    for number in 100..200 {
        produce(&mut connection, 1, -1, number..number + 1);
        connection.call(11, &fetch_request("t", 0, 0, 1000));
        assert_eq!(connection.list_offset("t", 0, 1), 0);
    }
    let writes = broker.metric("ringlog_disk_writes_total") - before;
    assert!(writes < 150, "{writes} for 100 appends");
}

#[test]
fn a_command_replays_the_journal_without_a_start() {
    let Some((mut broker, mut connection)) = start(Options::default(), 2) else {
        return;
    };
    let data = broker.data_dir();
    produce(&mut connection, 2, -1, 0..10);
    assert!(one_line_and_exit_one(&replay(&data, &[])).contains("in use by another broker"));
    let said = one_line_and_exit_one(&replay(&data.join("t-0"), &[]));
    assert!(said.contains("is not a data directory"), "{said}");
    broker.kill();
    let dump = || {
        let mut command = Command::new(ringlog_binary());
        let output = command
            .args(["log", "dump", "--json"])
            .arg(data.join("t-1"))
            .output();
        let output = output.expect("the binary starts");
        [output.stdout, output.stderr].map(|it| String::from_utf8(it).expect("text"))
    };
    assert!(dump()[1].contains("ringlog log replay"));
    let told: serde_json::Value =
        serde_json::from_slice(&replay(&data, &["--json"]).stdout).expect("JSON");
    assert!(
        told["had_journal"] == true && told["partitions"].as_u64() >= Some(2),
        "{told}"
    );
    let [batches, notes] = dump();
    assert_eq!((batches.matches("base_offset").count(), &*notes), (10, ""));
    assert!(replay(&data, &[]).stdout.ends_with(b": no journal\n"));
    broker.restart();
    check(&broker, 2, 0..10);
}

fn refusal(data_dir: &Path) -> String {
    refused(data_dir, &["--data-dir", &data_dir.display().to_string()])
}

#[test]
fn no_start_gives_up_records_of_the_journal_by_itself() {
    let Some((mut broker, mut connection)) = start(Options::default().one_shard(), 2) else {
        return;
    };
    let data = broker.data_dir();
    produce(&mut connection, 1, -1, 0..10);
    assert_eq!(connection.produce("t", 1, batch(&[b"intact"])), (0, 0));
    broker.kill();

    let (folder, aside) = (data.join(FOLDER), data.with_file_name("aside"));
    fs::rename(&folder, &aside).expect("a folder");
    assert!(refusal(&data).contains("is missing in"));
    fs::rename(&aside, &folder).expect("a folder");

    let journal = &files(&data)[0];
    let bytes = fs::read(journal).expect("a journal");
    fs::remove_file(journal).expect("a file");
    assert!(refusal(&data).contains(&format!("{} is missing", journal.display())));
    assert!(one_line_and_exit_one(&replay(&data, &[])).contains("--skip-damage"));
    fs::write(journal, &bytes[..bytes.len() / 2]).expect("a file");
    assert!(refusal(&data).contains("is damaged at position"));
    fs::write(journal, &bytes).expect("a file");
    let at = bytes.windows(9).position(|it| it == b"record 5 ");
    overwrite(journal, at.expect("the record") as u64, b"R");
    assert!(refusal(&data).contains("is damaged at position"));
    assert!(one_line_and_exit_one(&replay(&data, &[])).contains("--skip-damage"));
    assert!(replay(&data, &["--skip-damage"]).status.success());

    // As if the segment had got none of the records yet.
    let segment = &segments(&data.join("t-0"))[0];
    let size = batch(&[&value(0)]).len();
    overwrite(segment, 5 * size as u64, &vec![0; size]);
    let before = log_bytes(&data.join("t-0"));
    broker.restart();
    broker.await_log(&["recovery failed", "t-0"]);
    assert_eq!(log_bytes(&data.join("t-0")), before);
    assert_eq!(values(&mut broker.connect(), 1), ["intact"]);
}
