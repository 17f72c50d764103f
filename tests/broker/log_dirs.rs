//! A broker with several data directories.

mod cancelled_moves;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use kafka_protocol::messages::DescribeLogDirsRequest;
use kafka_protocol::messages::describe_log_dirs_response::DescribeLogDirsResult;

use crate::common::broker::{Kind, ringlog_binary};
use crate::common::codes::{
    BROKER_RESOURCE, KAFKA_STORAGE_ERROR, OFFSET_OUT_OF_RANGE, UNKNOWN_TOPIC_OR_PARTITION,
};
use crate::common::files::copy_dir;
use crate::common::topics::{self, ask_to_move, delete_records};
use crate::common::wire::{Connection, EARLIEST, LATEST, batch};
use crate::common::{Broker, Options, deps, kafka, refusal, wait_for, wait_until};

const ANSWER_LIMIT: Duration = Duration::from_secs(20);

const PARTITIONS: i32 = 6;

const RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

/// Three directories that do not exist yet.
struct Disks(tempfile::TempDir);

impl Disks {
    fn new() -> Disks {
        Disks(tempfile::tempdir().expect("a temporary directory"))
    }

    fn paths(&self) -> [PathBuf; 3] {
        ["a", "b", "c"].map(|name| self.0.path().join(name))
    }

    /// The value of `log.dirs`.
    fn setting(&self) -> String {
        self.paths()
            .map(|path| path.display().to_string())
            .join(",")
    }

    /// Starts Ringlog on them.
    fn start(&self) -> Broker {
        let options = Options::default().set("log.dirs", self.setting());
        Broker::start_kind(Kind::Ringlog, options)
    }

    /// The number of partitions in each directory.
    fn partitions(&self) -> [usize; 3] {
        self.paths().map(|path| partitions_in(&path).len())
    }
}

fn partitions_in(path: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(path).expect("a directory");
    let paths = entries.map(|entry| entry.expect("an entry").path());
    let is_partition = |path: &PathBuf| {
        let name = path.file_name().expect("a name").to_string_lossy();
        path.is_dir() && !name.starts_with("__")
    };
    let mut found: Vec<_> = paths.filter(is_partition).collect();
    found.sort();
    found
}

fn move_to(partition: &Path, log_dir: &Path) {
    let name = partition.file_name().expect("a name");
    fs::rename(partition, log_dir.join(name)).expect("writable directories");
}

/// Checks that each partition has this number of records, and adds one.
fn continue_all(broker: &Broker, topic: &str, records: usize) {
    let mut connection = broker.connect();
    for partition in 0..PARTITIONS {
        // After a crash, Kafka's high watermark reaches the end of the log only soon after the start.
        wait_until("all records", ANSWER_LIMIT, || {
            let (error, found) = connection.fetch(topic, partition, 0);
            error == 0 && found.len() == records
        });
        let answer = connection.produce(topic, partition, batch(&[b"more"]));
        assert_eq!(answer, (0, records as i64), "{topic}-{partition}");
    }
}

#[test]
fn partitions_are_served_from_wherever_they_are() {
    let disks = Disks::new();
    let mut broker = disks.start();
    let topic = |broker: &Broker, name: &str| {
        broker.connect().create_topic(name, PARTITIONS, &[]);
        continue_all(broker, name, 0);
    };
    topic(&broker, "t");
    assert_eq!(disks.partitions(), [2, 2, 2]);
    broker.terminate("TERM");
    let [a, b, c] = disks.paths();
    let marks = [&a, &b, &c].map(|path| fs::read(path.join(".kafka_cleanshutdown")).ok());
    assert!(marks[0].is_some() && marks[0] == marks[1] && marks[1] == marks[2]);
    broker.restart();
    continue_all(&broker, "t", 1);
    broker.terminate("TERM");

    // Move a partition by hand, after a clean shutdown and after a crash.
    partitions_in(&b).iter().for_each(|it| move_to(it, &a));
    broker.restart();
    continue_all(&broker, "t", 2);
    broker.kill();
    move_to(&partitions_in(&c)[0], &a);
    broker.restart();
    continue_all(&broker, "t", 3);
    assert_eq!(disks.partitions(), [5, 0, 1]);
    topic(&broker, "new");
    assert_eq!(disks.partitions(), [5, 4, 3]);
    broker.kill();

    let copy = b.join(partitions_in(&a)[0].file_name().expect("a name"));
    fs::create_dir(&copy).expect("a writable directory");
    fs::write(copy.join("00000000000000000000.log"), "records").expect("writable");
    let output = refusal::start(disks.0.path(), &["--data-dir", &disks.setting()]);
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{said}");
    assert!(said.contains("the same partition is in"), "{said}");
    fs::remove_dir_all(&copy).expect("a writable directory");
    broker.restart();
    continue_all(&broker, "t", 4);
    continue_all(&broker, "new", 1);
}

#[test]
fn a_directory_that_was_left_out_comes_back_with_its_records() {
    let disks = Disks::new();
    let mut broker = disks.start();
    broker.connect().create_topic("t", PARTITIONS, &[]);
    continue_all(&broker, "t", 0);
    broker.terminate("TERM");
    let [a, b, c] = disks.paths();
    let without_c = [&a, &b].map(|path| path.display().to_string()).join(",");
    let checked = Command::new(ringlog_binary())
        .args(["check", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"])
        .args(["--data-dir", &without_c])
        .output()
        .expect("the binary runs");
    let checked = String::from_utf8_lossy(&checked.stdout);
    let part = "the data directory of 2 partitions, such as t-";
    assert!(checked.contains(part), "{checked}");
    broker.configure("log.dirs", &without_c);
    for _ in 0..2 {
        broker.restart();
        let mut connection = broker.connect();
        for path in partitions_in(&c) {
            let name = path.to_string_lossy();
            let index = name.rsplit('-').next().and_then(|index| index.parse().ok());
            let index = index.expect("a partition");
            let (error, _) = connection.produce("t", index, batch(&[b"lost"]));
            assert_eq!(error, KAFKA_STORAGE_ERROR);
        }
        broker.terminate("TERM");
        assert!(a.join(".kafka_cleanshutdown").exists());
    }
    broker.configure("log.dirs", &disks.setting());
    broker.restart();
    continue_all(&broker, "t", 1);
    assert_eq!(disks.partitions(), [2, 2, 2]);
    broker.terminate("TERM");

    // An empty mount point.
    fs::rename(&a, disks.0.path().join("not-mounted")).expect("writable");
    let output = refusal::start(disks.0.path(), &["--data-dir", &disks.setting()]);
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(
        said.contains(&format!("mount the disk of {}.", a.display())),
        "{said}"
    );
    assert!(!a.exists());
}

#[test]
fn kafka_uses_the_same_directories() {
    if deps::skips_without_kafka("log_dirs") {
        return;
    }
    let mut broker = Broker::start_kind(Kind::Kafka, Options::default());
    broker.connect().create_topic("t", PARTITIONS, &[]);
    continue_all(&broker, "t", 0);
    broker.terminate("TERM");

    // Add two new directories, as the documentation describes.
    let disks = Disks::new();
    let [_, b, c] = disks.paths();
    let a = broker.data_dir();
    let meta = fs::read_to_string(a.join("meta.properties")).expect("the owner");
    let lines = meta
        .lines()
        .filter(|line| !line.starts_with("directory.id"));
    let meta = lines.collect::<Vec<_>>().join("\n");
    for path in [&b, &c] {
        fs::create_dir(path).expect("a writable directory");
        fs::write(path.join("meta.properties"), &meta).expect("a writable directory");
    }
    let all = [&a, &b, &c].map(|path| path.display().to_string());
    broker.configure("log.dirs", &all.join(","));
    move_to(&partitions_in(&a)[0], &b);
    broker.restart_as(Kind::Ringlog);
    continue_all(&broker, "t", 1);
    broker.connect().create_topic("ringlogs", PARTITIONS, &[]);
    continue_all(&broker, "ringlogs", 0);
    broker.terminate("TERM");

    move_to(&partitions_in(&b)[0], &c);
    let output = broker.restart_as(Kind::Kafka);
    for line in output.lines().filter(|line| !kafka::is_by_chance(line)) {
        for unwanted in [" ERROR ", " FATAL ", "unclean", "stray"] {
            assert!(!line.contains(unwanted), "{output}");
        }
    }
    continue_all(&broker, "t", 2);
    continue_all(&broker, "ringlogs", 1);
    broker.kill();
    broker.restart_as(Kind::Ringlog);
    continue_all(&broker, "t", 3);
    continue_all(&broker, "ringlogs", 2);
}

/// The directories as DescribeLogDirs shows them, each with the bytes of its partitions.
fn described(broker: &Broker) -> Vec<(PathBuf, Vec<i64>)> {
    let all = DescribeLogDirsRequest::default().with_topics(None);
    let answer = broker.connect().call(4, &all);
    let directory = |it: &DescribeLogDirsResult| {
        assert_eq!(it.error_code, 0);
        assert!(it.usable_bytes > 0 && it.total_bytes >= it.usable_bytes);
        let partitions = it.topics.iter().flat_map(|topic| &topic.partitions);
        let sizes = partitions.map(|partition| partition.partition_size);
        (PathBuf::from(it.log_dir.as_str()), sizes.collect())
    };
    answer.results.iter().map(directory).collect()
}

#[test]
fn each_directory_is_described_with_its_partitions() {
    let disks = Disks::new();
    let broker = disks.start();
    broker.connect().create_topic("t", PARTITIONS, &[]);
    continue_all(&broker, "t", 0);
    let bytes = batch(&[b"more"]).len() as i64;
    let expected = disks.paths().map(|path| (path, vec![bytes; 2]));
    assert_eq!(described(&broker), expected);
}

/// The start of the log is on the disk before the answer, where both brokers look for it.
#[test]
fn records_that_ringlog_has_deleted_stay_deleted_in_kafka() {
    if deps::skips_without_kafka("log_dirs") {
        return;
    }
    let mut broker = Broker::start_kind(Kind::Kafka, Options::default());
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[]);
    for _ in 0..3 {
        connection.produce("t", 0, batch(&[b"a", b"b"]));
    }
    broker.terminate("TERM");
    broker.restart_as(Kind::Ringlog);
    let mut connection = broker.connect();
    assert_eq!(delete_records(&mut connection, "t", 3), (0, 3));
    for kind in [Kind::Kafka, Kind::Ringlog] {
        broker.kill();
        broker.restart_as(kind);
        let mut connection = broker.connect();
        assert_eq!(connection.list_offset("t", 0, EARLIEST), 3);
        assert_eq!(connection.fetch("t", 0, 2).0, OFFSET_OUT_OF_RANGE);
        assert_eq!(connection.fetch("t", 0, 3).0, 0);
    }
}

/// Appends records of this size to a partition of `t`.
fn fill(connection: &mut Connection, partition: i32, records: i64, bytes: usize) {
    let value = vec![b'x'; bytes];
    for _ in 0..records {
        assert_eq!(connection.produce("t", partition, batch(&[&value])).0, 0);
    }
}

/// Starts a broker with three directories and a topic with one partition.
fn start_with_one_partition() -> (Disks, Broker, PathBuf) {
    let disks = Disks::new();
    let broker = disks.start();
    let settings = [("segment.bytes", "1048576"), ("file.delete.delay.ms", "0")];
    broker.connect().create_topic("t", 1, &settings);
    let paths = disks.paths();
    let place = paths.iter().find(|path| path.join("t-0").exists());
    let place = place.unwrap_or(&paths[0]).clone();
    (disks, broker, place)
}

#[test]
fn a_partition_moves_while_clients_use_it() {
    let (disks, mut broker, from) = start_with_one_partition();
    let [a, b, _] = disks.paths();
    let mut connection = broker.connect();
    let value = vec![b'x'; 100_000];
    let mut next = 0;
    let mut produce = |connection: &mut Connection| {
        let answer = connection.produce("t", 0, batch(&[value.as_slice()]));
        assert_eq!(answer, (0, next));
        next += 1;
        next as usize
    };
    for _ in 0..50 {
        produce(&mut connection);
    }
    let there = |path: &Path| {
        let moved = path.join("t-0").exists();
        moved.then_some(())
    };
    let mut from = there(&from).map_or_else(|| a.clone(), |()| from);
    for to in [&b, &a, &b] {
        if *to == from {
            continue;
        }
        assert_eq!(ask_to_move(&mut connection, "t", 0, to), 0);
        wait_for("the move", ANSWER_LIMIT, || {
            produce(&mut connection);
            let old_is_gone = !from.join("t-0").exists();
            there(to).filter(|()| old_is_gone)
        });
        from = to.clone();
        // The last record before the move and the first one after it. An answer ends at the end of a segment.
        let written = produce(&mut connection) as i64;
        for offset in [written - 2, written - 1] {
            let (error, found) = connection.fetch("t", 0, offset);
            let first = found.first().map(|record| record.offset);
            assert_eq!((error, first), (0, Some(offset)));
        }
    }
    let written = produce(&mut connection);
    for is_kill in [true, false] {
        match is_kill {
            true => broker.kill(),
            false => drop(broker.terminate("TERM")),
        }
        broker.restart();
        let mut connection = broker.connect();
        assert_eq!(connection.list_offset("t", 0, LATEST), written as i64);
        for offset in 0..written as i64 {
            let (error, found) = connection.fetch("t", 0, offset);
            assert!(error == 0 && !found.is_empty(), "{offset}");
        }
        assert!(there(&b).is_some());
    }
}

#[test]
fn the_last_of_many_requests_decides_and_no_record_is_lost() {
    const RECORDS: i64 = 15;
    let (disks, broker, _) = start_with_one_partition();
    let paths = disks.paths();
    let mut connection = broker.connect();
    fill(&mut connection, 0, RECORDS, 100_000);
    for round in 0..60 {
        // The requests meet the moves in all their stages.
        let mut to = &paths[0];
        for step in 0..5 {
            to = &paths[((round + step) % 2) as usize];
            assert_eq!(ask_to_move(&mut connection, "t", 0, to), 0);
            std::thread::sleep(Duration::from_micros(round * step * 200));
        }
        wait_until("the last move", ANSWER_LIMIT, || {
            let places = described(&broker).into_iter();
            let used = places.filter(|(_, sizes)| !sizes.is_empty());
            used.map(|(path, _)| path).eq([to.clone()])
        });
        for offset in [0, RECORDS - 1] {
            let (error, found) = connection.fetch("t", 0, offset);
            let first = found.first().map(|record| record.offset);
            assert_eq!((error, first), (0, Some(offset)), "round {round}");
        }
    }
    assert!(!broker.log().contains("cannot move"), "{}", broker.log());
}

#[test]
fn a_move_is_no_faster_than_its_quota() {
    let (disks, broker, _) = start_with_one_partition();
    let mut connection = broker.connect();
    // More than one step of a move.
    fill(&mut connection, 0, 60, 100_000);
    connection.configure(BROKER_RESOURCE, "", RATE, Some("1000"));
    let mut others = disks.paths().into_iter();
    let to = others.find(|path| !path.join("t-0").exists());
    let to = to.expect("another directory");
    assert_eq!(ask_to_move(&mut connection, "t", 0, &to), 0);
    std::thread::sleep(Duration::from_secs(1));
    assert!(!to.join("t-0").exists());
    connection.configure(BROKER_RESOURCE, "", RATE, None);
    wait_until("the move", ANSWER_LIMIT, || to.join("t-0").exists());
}

#[test]
fn an_impossible_move_is_refused() {
    const LOG_DIR_NOT_FOUND: i16 = 57;
    let (disks, broker, _) = start_with_one_partition();
    let mut connection = broker.connect();
    let elsewhere = disks.0.path().join("elsewhere");
    let mut ask = |partition, to| ask_to_move(&mut connection, "t", partition, to);
    assert_eq!(ask(0, &elsewhere), LOG_DIR_NOT_FOUND);
    assert_eq!(ask(7, &disks.paths()[0]), UNKNOWN_TOPIC_OR_PARTITION);
}

#[test]
fn a_move_survives_the_end_of_the_process() {
    let (disks, mut broker, _) = start_with_one_partition();
    let [a, b, _] = disks.paths();
    let mut connection = broker.connect();
    connection.produce("t", 0, batch(&[b"one"]));
    let from = disks.paths().into_iter().find(|it| it.join("t-0").exists());
    let from = from.expect("the partition has files");
    let to = if from == a { &b } else { &a };
    let is_served = |broker: &Broker| {
        let mut connection = broker.connect();
        assert_eq!(connection.fetch("t", 0, 0).1.len(), 1);
    };

    // Killed while it copies.
    broker.kill();
    let copy = to.join(format!("t-0.{:032x}-future", 5));
    fs::create_dir(&copy).expect("a writable directory");
    fs::write(copy.join("00000000000000000000.log"), "a part").expect("writable");
    broker.restart();
    is_served(&broker);
    wait_until("the rest of the move", ANSWER_LIMIT, || {
        to.join("t-0").exists() && !from.join("t-0").exists()
    });
    assert!(!copy.exists());
    is_served(&broker);

    // Killed after the copy got its name.
    broker.kill();
    copy_dir(&to.join("t-0"), &from.join("t-0"));
    fs::write(to.join("t-0").join("moved.tmp"), "").expect("writable");
    broker.restart();
    is_served(&broker);
    assert!(from.join("t-0").exists() && !to.join("t-0").exists());
}

/// Ringlog creates the files of a partition with its first record, so a start would find nothing of a move that waits.
#[test]
fn a_partition_without_files_moves_before_others() {
    let (disks, broker, _) = start_with_one_partition();
    let mut connection = broker.connect();
    connection.create_topic("empty", 1, &[]);
    fill(&mut connection, 0, 60, 100_000);
    connection.configure(BROKER_RESOURCE, "", RATE, Some("1000"));
    let is_elsewhere = |path: &PathBuf| !path.join("t-0").exists();
    let to = disks.paths().into_iter().find(is_elsewhere);
    let to = to.expect("another directory");
    for topic in ["t", "empty"] {
        assert_eq!(ask_to_move(&mut connection, topic, 0, &to), 0);
    }
    wait_until("the partition without files", ANSWER_LIMIT, || {
        let is_copy = |it: &PathBuf| it.to_string_lossy().contains("empty-0.");
        !partitions_in(&to).iter().any(is_copy)
    });
    assert!(is_elsewhere(&to), "the other one is slow");
    assert_eq!(connection.produce("empty", 0, batch(&[b"one"])), (0, 0));
    assert!(to.join("empty-0").exists());
}

/// A broker moves few partitions at a time. The others wait, and must not be forgotten.
#[test]
fn waiting_moves_survive_the_end_of_the_process() {
    let disks = Disks::new();
    let mut broker = disks.start();
    let [a, b, c] = disks.paths();
    let mut connection = broker.connect();
    connection.create_topic("t", 4 * PARTITIONS, &[("file.delete.delay.ms", "0")]);
    for partition in 0..4 * PARTITIONS {
        fill(&mut connection, partition, 3, 900_000);
    }
    let all = (0..4 * PARTITIONS).map(|partition| format!("t-{partition}"));
    let all: Vec<_> = all.collect();
    // No move may end before the kill, however fast the disk is.
    connection.configure(BROKER_RESOURCE, "", RATE, Some("1000"));
    for partition in 0..4 * PARTITIONS {
        assert_eq!(ask_to_move(&mut connection, "t", partition, &a), 0);
    }
    // Withdraw the move of one partition that is elsewhere.
    let (index, place) = (0..4 * PARTITIONS)
        .rev()
        .find_map(|index| {
            let place = [&b, &c]
                .into_iter()
                .find(|it| it.join(&all[index as usize]).exists());
            Some((index, place?))
        })
        .expect("the last partitions still wait");
    assert_eq!(ask_to_move(&mut connection, "t", index, place), 0);
    broker.kill_and_restart();
    broker.connect().configure(BROKER_RESOURCE, "", RATE, None);
    let stays = &all[index as usize];
    wait_until("all moves", ANSWER_LIMIT, || {
        let moved = all.iter().filter(|name| a.join(name).exists()).count();
        moved == all.len() - 1
    });
    assert!(place.join(stays).exists() && !a.join(stays).exists());
    wait_until("no copies to be left", ANSWER_LIMIT, || {
        let is_copy = |it: &PathBuf| it.to_string_lossy().ends_with("-future");
        !partitions_in(&a).iter().any(is_copy)
    });
}

#[test]
fn a_deleted_topic_leaves_no_move_to_its_successor() {
    let disks = Disks::new();
    let broker = disks.start();
    let mut connection = broker.connect();
    connection.create_topic("t", 4 * PARTITIONS, &[]);
    for partition in 0..4 * PARTITIONS {
        fill(&mut connection, partition, 1, 900_000);
    }
    let [a, ..] = disks.paths();
    for partition in 0..4 * PARTITIONS {
        assert_eq!(ask_to_move(&mut connection, "t", partition, &a), 0);
    }
    assert_eq!(topics::delete(&mut connection, "t"), 0);
    wait_until("no copies to be left", ANSWER_LIMIT, || {
        let is_copy = |it: &PathBuf| it.to_string_lossy().ends_with("-future");
        !partitions_in(&a).iter().any(is_copy)
    });
    assert!(!broker.log().contains("cannot move"), "{}", broker.log());
}
