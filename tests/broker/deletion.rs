//! Topics are deleted and created again with the same name, while clients and disks are busy.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use kafka_protocol::messages::ProduceRequest;

use crate::common::broker::Kind;
use crate::common::cluster::Cluster;
use crate::common::codes::{BROKER_RESOURCE, POLICY_VIOLATION, UNKNOWN_TOPIC_OR_PARTITION};
use crate::common::groups::await_coordinator;
use crate::common::wire::{
    Connection, EARLIEST, Heard, LATEST, batch, produce_request, produce_to_all,
};
use crate::common::{Broker, Options, announce, is_ringlog, mount, topics, wait_until};

const DISK_MIB: u32 = 64;
const LIMIT: Duration = Duration::from_secs(30);

#[test]
fn a_deleted_topic_leaves_nothing_and_its_successor_is_empty() {
    let mut broker = Broker::start(Options::default().set("log.segment.delete.delay.ms", 100));
    let mut connection = broker.connect();
    for round in 0..3 {
        connection.create_topic("again", 2, &[]);
        for partition in 0..2 {
            assert_eq!(connection.list_offset("again", partition, EARLIEST), 0);
            assert_eq!(connection.list_offset("again", partition, LATEST), 0);
            let value = format!("{round}/{partition}");
            let answer = connection.produce("again", partition, batch(&[value.as_bytes()]));
            assert_eq!(answer, (0, 0), "round {round}");
            let (error, records) = connection.fetch("again", partition, 0);
            assert_eq!((error, records.len()), (0, 1), "round {round}");
            assert_eq!(records[0].value.as_deref(), Some(value.as_bytes()));
        }
        assert_eq!(directories(&broker, "again").len(), 2);
        assert_eq!(topics::delete(&mut connection, "again"), 0);
        wait_until("the directories to go", LIMIT, || {
            directories(&broker, "again").is_empty()
        });
    }
    connection.create_topic("again", 2, &[]);
    broker.kill_and_restart();
    let mut connection = broker.connect();
    assert_eq!(connection.list_offset("again", 1, LATEST), 0);
    assert_eq!(topics::delete(&mut connection, "again"), 0);
    broker.kill_and_restart();
    let left = directories(&broker, "again");
    assert!(left.is_empty(), "after a restart: {left:?}");
    let unknown = broker.connect().metadata("again");
    assert_eq!(unknown.topics[0].error_code, UNKNOWN_TOPIC_OR_PARTITION);
}

/// Each partition has a line in the checkpoint of log start offsets, so a write for each would take quadratic time.
#[test]
fn a_deletion_writes_the_checkpoints_once() {
    const PARTITIONS: i32 = 300;
    if !is_ringlog() {
        return;
    }
    let (broker, name) = (Broker::start(Options::default()), "n".repeat(200));
    let mut connection = broker.connect();
    connection.create_topic(&name, PARTITIONS, &[]);
    connection.call(7, &produce_to_all(&name, PARTITIONS, -1, batch(&[b"one"])));
    let mut request = topics::delete_records_request(&name, 1);
    let first = request.topics[0].partitions[0].clone();
    let all = (0..PARTITIONS).map(|index| first.clone().with_partition_index(index));
    request.topics[0].partitions = all.collect();
    connection.call(2, &request);
    let checkpoint = broker.data_dir().join("log-start-offset-checkpoint");
    let lines = || {
        std::fs::read_to_string(&checkpoint)
            .expect("a checkpoint")
            .matches(&name)
            .count()
    };
    assert_eq!(lines(), PARTITIONS as usize);
    let written = || {
        let counters = std::fs::read_to_string(format!("/proc/{}/io", broker.pid()));
        let counters = counters.expect("the counters");
        let own = counters.lines().find_map(|it| it.strip_prefix("wchar: "));
        own.and_then(|it| it.parse::<usize>().ok())
            .expect("a number")
    };
    let before = written();
    assert_eq!(topics::delete(&mut connection, &name), 0);
    wait_until("the checkpoint", LIMIT, || lines() == 0);
    let (bytes, once) = (written() - before, PARTITIONS as usize * name.len());
    assert!(bytes < 20 * once, "{bytes}");
}

#[test]
fn a_start_completes_the_removal_of_deleted_partitions() {
    if !is_ringlog() {
        return;
    }
    let mut broker = Broker::start(Options::default());
    let mut connection = broker.connect();
    connection.create_topic("gone", 8, &[]);
    connection.call(7, &produce_to_all("gone", 8, -1, batch(&[b"one"])));
    broker.stop_and_restart();
    assert_eq!(topics::delete(&mut broker.connect(), "gone"), 0);
    wait_until("the new names", LIMIT, || {
        let all = directories(&broker, "gone");
        all.iter().filter(|it| it.ends_with("-delete")).count() == 8
    });
    broker.kill_and_restart();
    wait_until("the directories to go", LIMIT, || {
        directories(&broker, "gone").is_empty()
    });
}

#[test]
fn a_start_removes_a_deleted_topic_even_if_its_name_is_in_use_again() {
    let mut cluster = Cluster::with_controller(2);
    for topic in ["gone", "again", "here"] {
        cluster.create(topic, [1, 2], "2");
        cluster.write(1, topic, 3);
    }
    cluster.stop(2);
    for topic in ["gone", "again", "here"] {
        assert_eq!(topics::delete(&mut cluster.connect(1), topic), 0);
    }
    assert_eq!(topics::create_on(&mut cluster.connect(1), "again", &[1]), 0);
    let request = topics::creation(vec![topics::assigned("here", [[1, 2]])]);
    assert_eq!(cluster.connect(1).call(5, &request).topics[0].error_code, 0);
    let [usual, backup] = ["data/again-0", "backup"].map(|it| cluster.path(2, it));
    crate::common::files::copy_dir(&usual, &backup);
    cluster.start(&[2]);
    let data = cluster.path(2, "data");
    let has = |start: &str, end: &str| {
        let entries = std::fs::read_dir(&data).expect("a directory");
        let mut names = entries.filter_map(|it| it.ok()?.file_name().into_string().ok());
        names.any(|it| it.starts_with(start) && it.ends_with(end))
    };
    assert!(!has("", "-stray"));
    wait_until("the directories to go", LIMIT, || {
        !has("gone-", "") && !has("again-", "") && !has("here-", "-delete")
    });

    // An operator wants the deleted records back.
    cluster.await_isr(1, "here", 2);
    cluster.stop(2);
    std::fs::rename(backup, usual).expect("a directory");
    cluster.start(&[2]);
    assert!(has("again-", "-stray"));
}

#[test]
fn a_shutdown_during_creations_is_clean() {
    let mut cluster = Cluster::with_controller(2);
    let (mut connection, mut count) = (cluster.connect(1), 0);
    for _ in 0..3 {
        let is_stopped = AtomicBool::new(false);
        let mut create = || {
            count += 1;
            let request = topics::creation(vec![topics::assigned(&format!("t{count}"), [[1, 2]])]);
            assert_eq!(connection.call(5, &request).topics[0].error_code, 0);
        };
        (0..10).for_each(|_| create());
        std::thread::scope(|scope| {
            scope.spawn(|| {
                (0..60)
                    .take_while(|_| !is_stopped.load(Relaxed))
                    .for_each(|_| create())
            });
            cluster.stop(2);
            is_stopped.store(true, Relaxed);
        });
        assert!(cluster.path(2, "data/.kafka_cleanshutdown").exists());
        cluster.start(&[2]);
    }
    for number in 1..=count {
        cluster.await_isr(1, &format!("t{number}"), 2);
    }
}

#[test]
fn a_shutdown_during_a_deletion_is_clean() {
    const PARTITIONS: i32 = 24;
    let mut broker = Broker::start_kind(Kind::Ringlog, Options::default().one_shard());
    let mut connection = broker.connect();
    connection.create_topic("gone", PARTITIONS, &[]);
    connection.call(7, &produce_to_all("gone", PARTITIONS, -1, batch(&[b"one"])));
    broker.stop_and_restart();
    let mut connection = broker.connect();
    connection.send(4, &topics::delete_request("gone"));
    let asked = Instant::now();
    // A pause between these checks would miss the deletion.
    while !directories(&broker, "gone")
        .iter()
        .any(|it| it.ends_with("-delete"))
    {
        assert!(asked.elapsed() < LIMIT, "{}", broker.log());
    }
    drop(connection);
    broker.terminate("TERM");
    // A shutdown gives up on a disk that is this slow.
    let is_disk_stalled = asked.elapsed() >= Duration::from_secs(5);
    assert!(
        broker.data_dir().join(".kafka_cleanshutdown").exists() || is_disk_stalled,
        "{}",
        broker.log()
    );
}

/// A partition has its own disk, which hangs while the partition is deleted.
#[test]
fn a_deletion_does_not_wait_for_a_disk_that_hangs() {
    let test = "a_deletion_does_not_wait_for_a_disk_that_hangs";
    if !is_ringlog() {
        return;
    }
    let place = tempfile::tempdir().expect("a temporary directory");
    let Some(mount) = mount::Mount::new(test, mount::Kind::Ext4(DISK_MIB), place.path()) else {
        return;
    };
    let broker = Broker::start(Options::default());
    let own = broker.data_dir().join("hung-0");
    std::os::unix::fs::symlink(place.path(), &own).expect("a directory of ours");
    let mut connection = broker.connect();
    connection.create_topic("hung", 1, &[]);
    connection.create_topic("well", 2, &[]);
    assert_eq!(connection.produce("hung", 0, batch(&[b"before"])), (0, 0));
    let writes = || broker.metric("ringlog_disk_writes_total");
    let before = writes();
    let frozen = mount.freeze();
    let mut stuck = broker.connect();
    let request = produce_request("hung", 0, -1, batch(&[b"stuck"]));
    stuck.send(7, &request);
    wait_until("the write to begin", LIMIT, || writes() > before);

    let asked = Instant::now();
    assert_eq!(topics::delete(&mut connection, "hung"), 0);
    announce(&format!("deleted after {:.1?}", asked.elapsed()));
    assert_eq!(topics::create(&mut connection, "other", 2), 0);
    for (topic, partition) in [("well", 0), ("well", 1), ("other", 0), ("other", 1)] {
        let answer = connection.produce(topic, partition, batch(&[b"meanwhile"]));
        assert_eq!(answer, (0, 0), "{topic}-{partition}");
    }
    assert!(own.exists(), "the disk has let go");
    drop(frozen);
    wait_until("the directory to go", LIMIT, || {
        own.symlink_metadata().is_err()
    });
}

/// The deletion of an old topic is slow. A new topic already has the directory with the same name.
#[test]
fn a_late_deletion_leaves_the_successor_alone() {
    let test = "a_late_deletion_leaves_the_successor_alone";
    if !is_ringlog() {
        return;
    }
    let place = tempfile::tempdir().expect("a temporary directory");
    let Some(mount) = mount::Mount::new(test, mount::Kind::Ext4(DISK_MIB), place.path()) else {
        return;
    };
    let mut broker = Broker::start(Options::default().per_core());
    let mut connection = broker.connect();
    let [busy, free] = [1, 10_001]; // The node ids of the two cores.
    for partition in 0..2 {
        let slow = place.path().join(partition.to_string());
        std::fs::create_dir(&slow).expect("a directory of ours");
        let own = broker.data_dir().join(format!("slow-{partition}"));
        std::os::unix::fs::symlink(slow, own).expect("a directory of ours");
    }
    assert_eq!(topics::create_on(&mut connection, "slow", &[busy; 2]), 0);
    for partition in 0..2 {
        let answer = connection.produce("slow", partition, batch(&[b"before"]));
        assert_eq!(answer, (0, 0));
    }
    // Both partitions request more space, which blocks both file threads of the core.
    let frozen = mount.freeze();
    let mut stuck = [0, 1].map(|partition| {
        let mut stuck = broker.connect();
        let request = produce_request("slow", partition, 1, batch(&[&[7; 100_000]]));
        stuck.send(7, &request);
        stuck
    });
    assert_eq!(topics::create_on(&mut connection, "again", &[busy]), 0);
    assert_eq!(topics::delete(&mut connection, "again"), 0);
    assert_eq!(topics::create_on(&mut connection, "again", &[free]), 0);
    assert_eq!(connection.produce("again", 0, batch(&[b"kept"])), (0, 0));
    drop(frozen);
    for stuck in &mut stuck {
        assert!(matches!(stuck.hear(LIMIT), Heard::Frame(_)));
    }
    assert_eq!(topics::create_on(&mut connection, "after", &[busy]), 0);
    assert_eq!(connection.produce("after", 0, batch(&[b"next"])), (0, 0));
    assert_eq!(directories(&broker, "again"), ["again-0"]);
    broker.kill_and_restart();
    let mut connection = broker.connect();
    assert_eq!(connection.fetch("again", 0, 0).1.len(), 1);
}

/// Clients use a topic while it is deleted and created again, and other topics get their first records.
#[test]
fn a_deletion_in_use_takes_no_partition_out_of_service() {
    const ROUNDS: usize = 15;
    let broker = Broker::start(Options::default().set("log.segment.delete.delay.ms", 0));
    let done = &AtomicBool::new(false);
    let until_done = |mut work: Box<dyn FnMut(&mut Connection) + Send>| {
        let mut connection = broker.connect();
        move || {
            while !done.load(Relaxed) {
                work(&mut connection);
            }
        }
    };
    std::thread::scope(|scope| {
        scope.spawn(until_done(Box::new(|connection| {
            topics::create(connection, "again", 4);
        })));
        for partition in 0..4 {
            scope.spawn(until_done(Box::new(move |connection| {
                let request = produce_request("again", partition, -1, batch(&[b"in use"]));
                connection.call(7, &request);
            })));
        }
        scope.spawn(until_done(Box::new(|connection| {
            topics::delete(connection, "again");
        })));
        let _done = Done(done); // Also stop if this thread panics.
        let mut connection = broker.connect();
        for round in 0..ROUNDS {
            let other = format!("other-{round}");
            assert_eq!(topics::create(&mut connection, &other, 8), 0);
            for partition in 0..8 {
                let request = produce_request(&other, partition, -1, batch(&[b"first"]));
                connection.send(7, &request);
            }
            for partition in 0..8 {
                let answer = connection.answer::<ProduceRequest>(7, LIMIT);
                let error = answer.responses[0].partition_responses[0].error_code;
                assert_eq!(error, 0, "{other}-{partition}");
            }
        }
    });
    let mut connection = broker.connect();
    topics::create(&mut connection, "again", 4);
    for partition in 0..4 {
        let (error, _) = connection.produce("again", partition, batch(&[b"last"]));
        assert_eq!(error, 0, "partition {partition}");
    }
    if is_ringlog() {
        assert_eq!(broker.metric("ringlog_partitions_offline"), 0);
    }
}

/// Tells the other threads to stop when it is dropped.
struct Done<'a>(&'a AtomicBool);

impl Drop for Done<'_> {
    fn drop(&mut self) {
        self.0.store(true, Relaxed);
    }
}

/// The directories of a topic's partitions, including deleted ones.
fn directories(broker: &Broker, topic: &str) -> Vec<String> {
    let names = std::fs::read_dir(broker.data_dir()).expect("a directory");
    names
        .filter_map(|entry| entry.ok()?.file_name().into_string().ok())
        .filter(|name| name.starts_with(&format!("{topic}-")))
        .collect()
}

#[test]
fn the_topics_that_others_depend_on_are_deleted_only_with_a_setting() {
    const INVALID_TOPIC: i16 = 17;
    let options = Options::default()
        .set("offsets.topic.num.partitions", 1)
        .set("transaction.state.log.num.partitions", 1);
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let (mut connection, index) = (broker.connect(), "__remote_log_metadata");
    await_coordinator(&mut connection, "g", 0);
    await_coordinator(&mut connection, "t", 1);
    connection.create_topic(index, 1, &[]);
    let names = ["__consumer_offsets", "__transaction_state", index];
    for name in names {
        assert_eq!(
            topics::delete_records(&mut connection, name, -1).0,
            INVALID_TOPIC
        );
        assert_eq!(topics::delete(&mut connection, name), POLICY_VIOLATION);
    }
    let setting = "ringlog.internal.topics.delete.enable";
    connection.configure(BROKER_RESOURCE, "", setting, Some("true"));
    assert_eq!(names.map(|it| topics::delete(&mut connection, it)), [0; 3]);
}
