//! After a crash, all acknowledged records exist once and in order, and producers continue without a gap. The tests
//! kill the broker during produce and topic creation, and damage the ends of logs.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::Duration;

use kafka_protocol::records::Compression;
use ringlog::protocol::records::Batches;

use crate::common::broker::Kind;
use crate::common::codes::{CORRUPT_MESSAGE, KAFKA_STORAGE_ERROR, UNKNOWN_TOPIC_OR_PARTITION};
use crate::common::files::{overwrite, segments};
use crate::common::history::{Producer, judge};
use crate::common::mount::{self, broker_on};
use crate::common::wire::{
    Connection, EARLIEST, Heard, LATEST, batch, decode_records, encode_records, produce_to_all,
};
use crate::common::{
    Broker, Options, announce, client, deps, is_ringlog, topics, wait_for, wait_until,
};

const ROUNDS: u64 = 10;
const ANSWER_LIMIT: Duration = Duration::from_secs(20);

#[test]
fn a_duplicate_with_acks_all_starts_the_sync_that_its_original_did_not_need() {
    // A check of the retention would start the sync, too.
    let broker = Broker::start(Options::default().set("log.initial.task.delay.ms", 3_600_000));
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[]);
    let mut records = decode_records(batch(&[b"x"]));
    for sequence in 0..5 {
        let record = &mut records[0];
        (record.producer_id, record.producer_epoch, record.sequence) = (1, 0, sequence);
        let batch = encode_records(&records, Compression::None);
        for acks in [1, -1] {
            let response = connection.call(7, &produce_to_all("t", 1, acks, batch.clone()));
            let result = &response.responses[0].partition_responses[0];
            assert_eq!(
                (result.error_code, result.base_offset),
                (0, sequence.into())
            );
        }
    }
}

#[test]
fn kills_lose_nothing_and_duplicate_nothing() {
    let mut broker = Broker::start(Options::default());
    let mut connection = broker.connect();
    // Small segments, so that some kills happen when a segment is closed.
    connection.create_topic("kept", 2, &[("segment.bytes", "1048576")]);
    let mut producers: Vec<_> = [0, 1, 0, 1]
        .map(|partition| Producer::new(&mut connection, "kept", partition))
        .into();
    for round in 0..ROUNDS {
        produce_until_killed(&mut broker, &mut producers, pause_ms(round));
        broker.restart();
        let mut connection = broker.connect();
        for producer in &mut producers {
            producer.settle(&mut connection);
            producer.repeat_last(&mut connection);
            producer.produce_next(&mut connection);
        }
        judge(&mut connection, &producers);
    }
    let acknowledged: usize = producers.iter().map(Producer::acknowledged).sum();
    announce(&format!(
        "{ROUNDS} kills, {acknowledged} batches acknowledged"
    ));
}

#[test]
fn a_start_from_a_waypoint_knows_all_records_and_producers() {
    if !is_ringlog() {
        return;
    }
    let mut broker = Broker::start(Options::default().one_shard());
    let mut connection = broker.connect();
    // With so many partitions, the waypoints of each are close to each other.
    connection.create_topic("kept", 600, &[]);
    let mut producers = [Producer::new(&mut connection, "kept", 0)];
    let file = broker.data_dir().join("kept-0/waypoints");
    let size = || fs::metadata(&file).map_or(0, |it| it.len());
    for _ in 0..3 {
        let (mut connection, before) = (broker.connect(), size());
        wait_until("another waypoint", ANSWER_LIMIT, || {
            (0..20).for_each(|_| producers[0].produce_next(&mut connection));
            size() > before
        });
        broker.kill_and_restart();
        let mut connection = broker.connect();
        producers[0].repeat_last(&mut connection);
        judge(&mut connection, &producers);
    }
}

/// Nobody waits for a sync of these records, and the kernel would keep the waypoints in its cache.
#[test]
fn a_power_cut_leaves_waypoints_even_with_acks_1() {
    let test = "a_power_cut_leaves_waypoints_even_with_acks_1";
    if !deps::on_path("python3") {
        return deps::skip(test, "Python");
    }
    let options = Options::default().one_shard();
    let Some((mut broker, mount)) = broker_on(test, mount::Kind::Ext4(1024), options) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("kept", 600, &[]);
    let directory = broker.data_dir().join("kept-0");
    let size = |name| fs::metadata(directory.join(name)).map_or(0, |it| it.len());
    let request = produce_to_all("kept", 1, 1, batch(&[&[7; 600_000]]));
    for _ in 0..6 {
        let before = size("waypoints");
        wait_until("another waypoint", ANSWER_LIMIT, || {
            connection.call(7, &request);
            size("waypoints") > before
        });
    }
    mount.cut_power();
    broker.kill();
    mount.remount();
    assert!(size("waypoints") > 0 && size("recovery-point") > 0);
    broker.restart();
}

/// A clean shutdown must not lose anything, either.
#[test]
fn stops_lose_nothing_and_duplicate_nothing() {
    let mut broker = Broker::start(Options::default());
    let mut connection = broker.connect();
    connection.create_topic("kept", 1, &[("segment.bytes", "1048576")]);
    let mut producers = [(); 2].map(|()| Producer::new(&mut connection, "kept", 0));
    for round in 0..3 {
        let mut connection = broker.connect();
        for _ in 0..7 {
            for producer in &mut producers {
                producer.produce_next(&mut connection);
            }
        }
        broker.terminate(if round % 2 == 0 { "TERM" } else { "INT" });
        broker.restart();
        let mut connection = broker.connect();
        for producer in &mut producers {
            match broker.kind() {
                Kind::Ringlog => producer.repeat_last(&mut connection),
                // Its snapshot file has only the last batch of each producer.
                Kind::Kafka => producer.repeat_last_one(&mut connection),
            }
            producer.produce_next(&mut connection);
        }
        judge(&mut connection, &producers);
    }
}

#[test]
fn kills_while_topics_come_and_go_keep_what_was_answered() {
    let mut broker = Broker::start(Options::default());
    let mut answered: BTreeMap<String, i32> = BTreeMap::new();
    for round in 0..5 {
        let storms: Vec<_> = (0..3)
            .map(|storm| {
                let connection = broker.connect();
                thread::spawn(move || create_and_delete(connection, round, storm))
            })
            .collect();
        thread::sleep(Duration::from_millis(pause_ms(round)));
        broker.kill();
        for storm in storms {
            answered.extend(storm.join().expect("the storm's thread"));
        }
        broker.restart();
        let mut connection = broker.connect();
        for (topic, partitions) in &answered {
            assert_exists(&mut connection, topic, *partitions);
        }
    }
    let kept = answered.values().filter(|partitions| **partitions > 0);
    announce(&format!(
        "{} of {} topics kept",
        kept.count(),
        answered.len()
    ));
}

#[test]
fn a_torn_end_is_cut_off_with_a_warning() {
    if !is_ringlog() {
        return;
    }
    type Tear = fn(&mut Vec<u8>, &[usize]);
    let table: [(&str, usize, Tear); 7] = [
        ("the last batch lost its end", 4, |log, ends| {
            log.truncate(ends[4] - 10)
        }),
        ("only a header's part is left", 4, |log, ends| {
            log.truncate(ends[3] + 20)
        }),
        ("zeros at the end of the last batch", 4, |log, ends| {
            log[ends[4] - 600..].fill(0)
        }),
        ("a byte of the last batch", 4, |log, ends| {
            log[ends[4] - 1] ^= 1
        }),
        ("noise behind the last batch", 5, |log, ends| {
            log.resize(ends[4], 0);
            log.extend((0..3000u32).map(|n| (n.wrapping_mul(2_654_435_761) >> 24) as u8));
        }),
        ("a single byte behind the last batch", 5, |log, ends| {
            log.truncate(ends[4]);
            log.push(9);
        }),
        ("nothing: zeros behind the last batch", 5, |log, ends| {
            log.resize(ends[4], 0);
            log.resize(ends[4] + 10_000, 0);
        }),
    ];
    for (what, left, tear) in table {
        let mut broker = Broker::start(Options::default());
        five_batches(&mut broker.connect(), "torn");
        broker.kill();
        let path = segment(&broker.data_dir().join("torn-0"));
        let mut log = fs::read(&path).expect("a segment");
        let ends = ends_of(&log);
        assert_eq!(ends.len(), 5, "{what}");
        tear(&mut log, &ends);
        fs::write(&path, log).expect("a file of ours");
        // A crash removes only bytes that were not synced.
        let point = broker.data_dir().join("torn-0/recovery-point");
        fs::write(point, "").expect("a file of ours");
        broker.restart();

        let warned = || {
            let log = broker.log();
            let mut lines = log.lines();
            lines.any(|l| l.contains("WARN") && l.contains("torn-0") && l.contains("cut off"))
        };
        if what.starts_with("nothing") {
            assert!(!warned(), "{what}: {}", broker.log());
        } else {
            // The log line may arrive later, because it uses another pipe than the ready line.
            wait_until("a warning", ANSWER_LIMIT, warned);
        }
        let mut connection = broker.connect();
        assert_values(&mut connection, "torn", left, what);
        let (error, offset) = connection.produce("torn", 0, batch(&[b"next"]));
        assert_eq!((error, offset), (0, left as i64), "{what}");
        broker.kill_and_restart();
        let mut connection = broker.connect();
        assert_eq!(
            connection.list_offset("torn", 0, LATEST),
            left as i64 + 1,
            "{what}"
        );
    }
}

/// A disk changes a byte of an old segment.
#[test]
fn damaged_records_are_not_sent_and_all_others_are() {
    if !is_ringlog() {
        return;
    }
    let options = Options::default()
        .set("ringlog.scrub.interval.ms", 1)
        .set("ringlog.scrub.max.bytes.per.second", 1 << 30);
    let mut broker = Broker::start(options);
    let mut connection = broker.connect();
    connection.create_topic("old", 1, &[("segment.bytes", "1048576")]);
    let large = batch(&[&[7; 300 << 10]]);
    for offset in 0..8 {
        assert_eq!(connection.produce("old", 0, large.clone()), (0, offset));
    }
    wait_until("a search for damage", ANSWER_LIMIT, || {
        broker.metric("ringlog_scrubbed_bytes_total") > 0
    });
    assert_eq!(broker.metric("ringlog_damaged_partitions"), 0);

    let path = broker.data_dir().join("old-0/00000000000000000000.log");
    let position = (large.len() + large.len() / 2) as u64;
    overwrite(&path, position, &[8]);
    let is_found = |broker: &Broker| broker.metric("ringlog_damaged_partitions") == 1;
    let marked = broker.data_dir().join("old-0/damaged");
    wait_until("damage", ANSWER_LIMIT, || {
        is_found(&broker) && marked.exists()
    });
    // The next start knows the place, also without a search.
    broker.kill();
    broker.configure("ringlog.scrub.interval.ms", "0");
    broker.restart();
    wait_until("known damage", ANSWER_LIMIT, || is_found(&broker));
    let mut connection = broker.connect();
    let mut offsets = |from| {
        let (error, records) = connection.fetch("old", 0, from);
        let offsets = records.iter().map(|record| record.offset);
        (error, offsets.collect::<Vec<_>>())
    };
    assert_eq!(offsets(0), (0, vec![0]));
    assert_eq!(offsets(1), (CORRUPT_MESSAGE, vec![]));
    for from in 2..8 {
        let (error, found) = offsets(from);
        assert_eq!((error, found.first()), (0, Some(&from)));
    }

    // Somebody has restored the segment.
    broker.kill();
    overwrite(&path, position, &[7]);
    broker.restart();
    wait_until("the end of the damage", ANSWER_LIMIT, || !marked.exists());
    let mut connection = broker.connect();
    let (error, found) = connection.fetch("old", 0, 1);
    assert_eq!((error, found[0].offset), (0, 1));
}

/// The lost sector looks like one after a crash. But a crash cannot remove synced records.
#[test]
fn a_lost_sector_of_synced_records_takes_one_partition_out_of_service() {
    if !is_ringlog() {
        return;
    }
    let mut broker = Broker::start(Options::default());
    five_batches(&mut broker.connect(), "lost");
    let point = broker.data_dir().join("lost-0/recovery-point");
    wait_for("a recovery point", ANSWER_LIMIT, || {
        let point = fs::read_to_string(&point).ok()?;
        (point.trim().parse() == Ok(5)).then_some(())
    });
    broker.kill();
    let path = segment(&broker.data_dir().join("lost-0"));
    let sound = fs::read(&path).expect("a segment");
    let mut log = sound.clone();
    log[512..1024].fill(0);
    fs::write(&path, &log).expect("a file of ours");
    broker.restart();
    let mut connection = broker.connect();
    let (error, _) = connection.produce("lost", 0, batch(&[b"more"]));
    assert_eq!(error, KAFKA_STORAGE_ERROR);
    assert_eq!(
        fs::read(&path).expect("a segment"),
        log,
        "nothing is touched"
    );
    broker.kill();
    fs::write(&path, &sound).expect("a file of ours");
    broker.restart();
    assert_values(&mut broker.connect(), "lost", 5, "mended");
}

/// A crash does not explain intact batches after damaged ones. If the broker cut the log there, it would lose them.
#[test]
fn damage_in_the_middle_takes_one_partition_out_of_service() {
    if !is_ringlog() {
        return;
    }
    let mut broker = Broker::start(Options::default());
    let mut connection = broker.connect();
    five_batches(&mut connection, "damaged");
    five_batches(&mut connection, "sound");
    broker.kill();
    let path = segment(&broker.data_dir().join("damaged-0"));
    let mut log = fs::read(&path).expect("a segment");
    let ends = ends_of(&log);
    log[ends[2] - 1] ^= 1;
    fs::write(&path, &log).expect("a file of ours");
    broker.restart();
    let mut connection = broker.connect();
    let (error, records) = connection.fetch("damaged", 0, 0);
    assert_eq!((error, records.len()), (KAFKA_STORAGE_ERROR, 0));
    let (error, _) = connection.produce("damaged", 0, batch(&[b"more"]));
    assert_eq!(error, KAFKA_STORAGE_ERROR);
    assert_eq!(
        fs::read(&path).expect("a segment"),
        log,
        "nothing is touched"
    );
    assert_values(&mut connection, "sound", 5, "another partition");

    log[ends[2] - 1] ^= 1;
    broker.kill();
    fs::write(&path, &log).expect("a file of ours");
    broker.restart();
    assert_values(&mut broker.connect(), "damaged", 5, "mended");
}

/// After a crash each partition has a new leader epoch with its first record. The files of those cost syncs.
#[test]
fn first_records_after_a_crash_do_not_wait_for_epochs() {
    const PARTITIONS: i32 = 600;
    if !is_ringlog() {
        return;
    }
    let mut broker = Broker::start(Options::default().one_shard());
    broker.connect().create_topic("many", PARTITIONS, &[]);
    let request = produce_to_all("many", PARTITIONS, 1, batch(&[b"record"]));
    let produce = |broker: &Broker| {
        let answer = broker.connect().call(7, &request);
        let mut answers = answer.responses[0].partition_responses.iter();
        assert!(answers.all(|partition| partition.error_code == 0));
    };
    produce(&broker);
    broker.kill_and_restart();
    let data_dir = broker.data_dir();
    let with_epoch = |epoch: i32| {
        let files = (0..PARTITIONS).map(|index| format!("many-{index}/leader-epoch-checkpoint"));
        let texts = files.map(|file| fs::read_to_string(data_dir.join(file)).expect("epochs"));
        let line = format!("\n{epoch} {epoch}\n");
        texts.filter(|text| text.contains(&line)).count()
    };
    // The write of the first file hangs, because its draft is a pipe without a reader. A process numbers its drafts.
    let drafts = (0..4 * PARTITIONS).map(|n| format!("many-0/leader-epoch-checkpoint.{n}.tmp"));
    let mut pipes = Command::new("mkfifo");
    pipes.current_dir(&data_dir).args(drafts.clone());
    client::tool(pipes, "");
    produce(&broker);
    assert_eq!(with_epoch(1), 0);

    broker.kill();
    drafts.for_each(|draft| fs::remove_file(data_dir.join(draft)).expect("a pipe of ours"));
    broker.restart();
    produce(&broker);
    wait_until("the epochs", ANSWER_LIMIT, || {
        with_epoch(2) == PARTITIONS as usize
    });
}

/// Lets producers work, each on its own connection, until the broker is killed.
fn produce_until_killed(broker: &mut Broker, producers: &mut [Producer], after_ms: u64) {
    let address = broker.address();
    thread::scope(|scope| {
        for producer in producers {
            let mut connection = Connection::open(address);
            scope.spawn(move || producer.run(&mut connection));
        }
        thread::sleep(Duration::from_millis(after_ms));
        broker.kill();
    });
}

/// Creates topics, and deletes every third one again, until the connection breaks. Returns the topics with a known
/// state: the number of partitions, or `None` if the topic was deleted.
fn create_and_delete(mut connection: Connection, round: u64, storm: u64) -> BTreeMap<String, i32> {
    let mut answered = BTreeMap::new();
    for at in 0.. {
        let name = format!("storm-{round}-{storm}-{at}");
        let partitions = 1 + at % 8;
        connection.send(5, &topics::create_request(&name, partitions));
        match connection.hear(ANSWER_LIMIT) {
            Heard::Frame(frame) => assert_eq!(topics::created(&frame), 0, "{name}"),
            Heard::Closed => break,
            Heard::Silence => panic!("no answer to the creation of {name}"),
        }
        if at % 3 != 0 {
            answered.insert(name, partitions);
            continue;
        }
        connection.send(4, &topics::delete_request(&name));
        match connection.hear(ANSWER_LIMIT) {
            Heard::Frame(frame) => assert_eq!(topics::deleted(&frame), 0, "{name}"),
            Heard::Closed => break,
            Heard::Silence => panic!("no answer to the deletion of {name}"),
        }
        answered.insert(name, 0);
    }
    answered
}

/// Checks that the topic has this number of partitions, and that the last one accepts records. With `None`, checks that
/// the topic does not exist.
fn assert_exists(connection: &mut Connection, topic: &str, partitions: i32) {
    let found = connection.metadata(topic);
    let found = &found.topics[0];
    if partitions == 0 {
        assert_eq!(found.error_code, UNKNOWN_TOPIC_OR_PARTITION, "{topic}");
        return;
    }
    let there = (found.error_code, found.partitions.len() as i32);
    assert_eq!(there, (0, partitions), "{topic}");
    let (error, _) = connection.produce(topic, partitions - 1, batch(&[b"alive"]));
    assert_eq!(error, 0, "{topic}");
}

fn five_batches(connection: &mut Connection, topic: &str) {
    connection.create_topic(topic, 1, &[]);
    for at in 0..5 {
        let value = value(at);
        assert_eq!(
            connection.produce(topic, 0, batch(&[&value])),
            (0, at as i64)
        );
    }
}

fn assert_values(connection: &mut Connection, topic: &str, count: usize, what: &str) {
    assert_eq!(connection.list_offset(topic, 0, EARLIEST), 0, "{what}");
    assert_eq!(
        connection.list_offset(topic, 0, LATEST),
        count as i64,
        "{what}"
    );
    let (error, records) = connection.fetch(topic, 0, 0);
    assert_eq!((error, records.len()), (0, count), "{what}");
    for (at, record) in records.iter().enumerate() {
        assert_eq!(
            record.value.as_deref(),
            Some(&value(at)[..]),
            "{what}: record {at}"
        );
    }
}

/// A unique value of about 2 KB.
fn value(at: usize) -> Vec<u8> {
    (0..2000 + at)
        .map(|n| (n * 31 + at * 7 + 1) as u8 | 1)
        .collect()
}

/// The only segment of a partition.
fn segment(directory: &Path) -> PathBuf {
    let mut all = segments(directory);
    assert_eq!(all.len(), 1, "{all:?}");
    all.remove(0)
}

/// The ends of the batches in a segment.
fn ends_of(log: &[u8]) -> Vec<usize> {
    let mut end = 0;
    Batches::new(log)
        .map_while(Result::ok)
        .map(|batch| {
            end += batch.bytes().len();
            end
        })
        .collect()
}

/// The time before the kill in this round, short or long. It is the same in every run.
fn pause_ms(round: u64) -> u64 {
    50 + (round * 2_654_435_761) % 450
}
