//! Full disks, slow disks, and file systems in memory.

mod aborts;
mod failed_writes;
mod from_kafka;
mod full_clusters;
mod late_writes;
mod log_starts;
mod lost_files;
mod old_metadata;
mod replicas;
mod reservations;
mod spare_space;
mod stalled_replicas;

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use bytes::Bytes;
use kafka_protocol::messages::ProduceRequest;

use crate::common::codes::{
    KAFKA_STORAGE_ERROR, REQUEST_TIMED_OUT, TOPIC_RESOURCE, UNKNOWN_TOPIC_OR_PARTITION,
};
use crate::common::history::{Producer, judge};
use crate::common::metrics::get;
use crate::common::mount::{self, broker_on};
use crate::common::wire::{Connection, Heard, LATEST, batch, decode_answer, produce_request};
use crate::common::{Broker, Options, announce, is_ringlog, topics, wait_for, wait_until};

const TOPIC_ALREADY_EXISTS: i16 = 36;
const DISK_MIB: u32 = 64;
const LIMIT: Duration = Duration::from_secs(30);

#[test]
fn a_full_disk_refuses_produce_until_a_topic_is_deleted() {
    let test = "a_full_disk_refuses_produce_until_a_topic_is_deleted";
    let Some((mut broker, _mount)) = small_disk(test) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("kept", 1, &[]);
    connection.create_topic("filler", 2, &[]);
    let mut kept = Producer::new(&mut connection, "kept", 0);
    (0..20).for_each(|_| kept.produce_next(&mut connection));
    let stored: [i64; 2] = fill_until_refused(&mut connection, "filler");
    announce(&format!(
        "{DISK_MIB} MiB took {stored:?} batches of 512 KiB"
    ));
    broker.assert_alive();
    for (partition, stored) in (0..).zip(stored) {
        // A refused batch stays in memory, and is written if the other partition has given space back.
        let count = count_batches(&mut connection, "filler", partition);
        assert!((stored..=stored + 1).contains(&count), "{count} {stored}");
    }
    judge(&mut connection, std::slice::from_ref(&kept));

    assert_eq!(topics::delete(&mut connection, "filler"), 0);
    wait_until_accepted(&mut connection, "kept");
    broker.kill_and_restart();
    let mut connection = broker.connect();
    let end = connection.list_offset("kept", 0, LATEST);
    kept.repeat_last(&mut connection);
    assert_eq!(connection.list_offset("kept", 0, LATEST), end);
    assert_eq!(broker.metric("ringlog_partitions_offline"), 0);
}

#[test]
fn a_full_disk_takes_records_again_when_somebody_frees_space() {
    let test = "a_full_disk_takes_records_again_when_somebody_frees_space";
    let Some((mut broker, _mount)) = small_disk(test) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("kept", 1, &[("segment.bytes", "1048576")]);
    let mut kept = Producer::new(&mut connection, "kept", 0);
    kept.produce_next(&mut connection);
    for round in 0..3 {
        let ballast = mount::fill(&broker.data_dir());
        // The broker first uses the reserved space of the segment. It may also need space for a new segment.
        let refusal = first_refusal(&mut connection, "kept");
        assert_eq!(refusal, KAFKA_STORAGE_ERROR, "round {round}");
        let (error, records) = connection.fetch("kept", 0, 0);
        assert!(error == 0 && !records.is_empty(), "round {round}: {error}");
        std::fs::remove_file(ballast).expect("a file of ours");
        wait_until_accepted(&mut connection, "kept");
        kept.produce_next(&mut connection);
        kept.repeat_last(&mut connection);
    }
    assert_eq!(broker.metric("ringlog_partitions_offline"), 0);
    broker.kill_and_restart();
    let mut connection = broker.connect();
    kept.repeat_last(&mut connection);
    kept.produce_next(&mut connection);
}

#[test]
fn a_disk_that_is_full_at_the_end_of_a_segment_refuses_produce() {
    let test = "a_disk_that_is_full_at_the_end_of_a_segment_refuses_produce";
    let Some((mut broker, _mount)) = small_disk(test) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("kept", 1, &[("segment.bytes", "1048576")]);
    let ballast = fill_disk_before_the_roll(&broker, &mut connection, "kept");
    assert_eq!(connection.fetch("kept", 0, 0).0, 0);
    std::fs::remove_file(ballast).expect("a file of ours");
    wait_until_accepted(&mut connection, "kept");
    let end = connection.list_offset("kept", 0, LATEST);
    assert_eq!(broker.metric("ringlog_partitions_offline"), 0);
    broker.kill_and_restart();
    let mut connection = broker.connect();
    assert_eq!(connection.list_offset("kept", 0, LATEST), end);
}

/// Only the broker itself frees space.
#[test]
fn records_that_expire_make_room_on_a_full_disk() {
    let test = "records_that_expire_make_room_on_a_full_disk";
    let options = Options::default()
        .set("log.segment.delete.delay.ms", 0)
        .set("log.initial.task.delay.ms", 100)
        .set("log.retention.check.interval.ms", 1000);
    let Some((mut broker, _mount)) = broker_on(test, mount::Kind::Ext4(DISK_MIB), options) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("short", 1, &[("segment.bytes", "1048576")]);
    fill_disk_before_the_roll(&broker, &mut connection, "short");
    // Records that expire earlier would make room before the refusal.
    connection.configure(TOPIC_RESOURCE, "short", "retention.ms", Some("3000"));
    wait_until_accepted(&mut connection, "short");
    assert_eq!(broker.metric("ringlog_partitions_offline"), 0);
    let end = connection.list_offset("short", 0, LATEST);
    broker.kill_and_restart();
    let mut connection = broker.connect();
    assert_eq!(connection.list_offset("short", 0, LATEST), end);
}

#[test]
fn a_broker_on_a_full_disk_stops_in_order() {
    let test = "a_broker_on_a_full_disk_stops_in_order";
    let Some((mut broker, _mount)) = small_disk(test) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("filler", 1, &[]);
    let [stored] = fill_until_refused(&mut connection, "filler");
    let ballast = mount::fill(&broker.data_dir());
    assert_stops_in_order(&mut broker);
    std::fs::remove_file(ballast).expect("a file of ours");
    broker.restart();
    let mut connection = broker.connect();
    assert!(count_batches(&mut connection, "filler", 0) >= stored);
    wait_until_accepted(&mut connection, "filler");
}

#[test]
fn a_broker_starts_on_a_full_xfs_after_a_crash() {
    let test = "a_broker_starts_on_a_full_xfs_after_a_crash";
    let Some((mut broker, _mount)) = broker_on(test, mount::Kind::Xfs(300), Options::default())
    else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("filler", 1, &[]);
    for offset in 0..8 {
        assert_eq!(connection.produce("filler", 0, large_batch()), (0, offset));
    }
    broker.kill();
    mount::fill(&broker.data_dir());
    mount::fill_inodes(&broker.data_dir());
    broker.restart();
    let mut connection = broker.connect();
    assert_eq!(count_batches(&mut connection, "filler", 0), 8);
    assert_eq!(topics::delete(&mut connection, "filler"), 0);
}

/// The batch stays in memory, after the written ones.
#[test]
fn a_batch_without_space_holds_up_neither_readers_nor_a_stop() {
    let test = "a_batch_without_space_holds_up_neither_readers_nor_a_stop";
    let Some((mut broker, _mount)) = small_disk(test) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("kept", 1, &[]);
    let before = produce_request("kept", 0, 1, batch(&[b"before"]));
    let answer = connection.call(7, &before);
    assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
    mount::fill(&broker.data_dir());
    let (error, _) = connection.produce("kept", 0, large_batch());
    assert_eq!(error, KAFKA_STORAGE_ERROR);
    assert_eq!(connection.list_offset("kept", 0, LATEST), 1);
    let (error, records) = connection.fetch("kept", 0, 0);
    assert_eq!((error, records.len()), (0, 1));
    assert_stops_in_order(&mut broker);
}

/// The checkpoints may fail on a full disk, but the broker must not give up on its shards.
fn assert_stops_in_order(broker: &mut Broker) {
    broker.terminate("TERM");
    assert!(!broker.log().contains("did not stop"), "{}", broker.log());
}

#[test]
fn on_a_full_disk_topics_can_be_deleted_and_not_made() {
    let test = "on_a_full_disk_topics_can_be_deleted_and_not_made";
    let Some((mut broker, _mount)) = small_disk(test) else {
        return;
    };
    let mut connection = broker.connect();
    for name in ["kept", "filler"] {
        connection.create_topic(name, 1, &[]);
        for _ in 0..8 {
            assert_eq!(connection.produce(name, 0, large_batch()).0, 0);
        }
    }
    for round in 0..2 {
        let ballast = mount::fill(&broker.data_dir());
        let made = (0..1000).take_while(|n| {
            // The broker gives reserved space back.
            mount::fill(&broker.data_dir());
            let name = format!("more-{round}-{n}");
            let error = topics::create(&mut connection, &name, 20);
            assert!(matches!(error, 0 | KAFKA_STORAGE_ERROR), "{name}: {error}");
            error == 0
        });
        let made = made.count();
        assert!(made < 1000, "a full disk takes a thousand topics");
        // The same connection continues. No client is disconnected.
        assert_eq!(
            topics::create(&mut connection, "kept", 1),
            TOPIC_ALREADY_EXISTS
        );
        for n in 0..made {
            assert_eq!(
                topics::delete(&mut connection, &format!("more-{round}-{n}")),
                0
            );
        }
        match round {
            0 => assert_eq!(topics::delete(&mut connection, "filler"), 0),
            _ => std::fs::remove_file(&ballast).expect("a file of ours"),
        }
        wait_until("topics to be made again", LIMIT, || {
            let error = topics::create(&mut connection, &format!("after-{round}"), 1);
            assert!(matches!(error, 0 | KAFKA_STORAGE_ERROR), "{error}");
            error == 0
        });
        let _ = std::fs::remove_file(ballast);
    }
    broker.kill_and_restart();
    let mut connection = broker.connect();
    for (name, expected) in [
        ("kept", 0),
        ("after-0", 0),
        ("after-1", 0),
        ("filler", UNKNOWN_TOPIC_OR_PARTITION),
        ("more-0-0", UNKNOWN_TOPIC_OR_PARTITION),
    ] {
        let error = connection.metadata(name).topics[0].error_code;
        assert_eq!(error, expected, "{name}");
    }
}

/// The broker has noted the start of its log, and must forget that before another topic may have the name.
#[test]
fn a_topic_with_deleted_records_frees_a_full_disk() {
    let test = "a_topic_with_deleted_records_frees_a_full_disk";
    let Some((broker, _mount)) = small_disk(test) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("kept", 1, &[]);
    connection.create_topic("filler", 1, &[]);
    for _ in 0..8 {
        assert_eq!(connection.produce("filler", 0, large_batch()).0, 0);
    }
    assert_eq!(topics::delete_records(&mut connection, "filler", 1), (0, 1));
    let ballast = mount::fill(&broker.data_dir());
    assert_eq!(topics::delete(&mut connection, "filler"), 0);
    wait_until_accepted(&mut connection, "kept");
    wait_until("the partition's directory to go", LIMIT, || {
        !broker.data_dir().join("filler-0").exists()
    });
    std::fs::remove_file(ballast).expect("a file of ours");
}

#[test]
fn the_first_records_of_a_partition_wait_for_space() {
    let test = "the_first_records_of_a_partition_wait_for_space";
    let Some((mut broker, _mount)) = small_disk(test) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("new", 2, &[]);
    let ballast = mount::fill(&broker.data_dir());
    for partition in 0..2 {
        let (error, _) = connection.produce("new", partition, batch(&[b"no room"]));
        assert_eq!(error, KAFKA_STORAGE_ERROR, "partition {partition}");
    }
    // An incomplete partition does not prevent a start.
    broker.kill_and_restart();
    let mut connection = broker.connect();
    let (error, _) = connection.produce("new", 0, batch(&[b"no room"]));
    assert_eq!(error, KAFKA_STORAGE_ERROR);
    std::fs::remove_file(ballast).expect("a file of ours");
    wait_until_accepted(&mut connection, "new");
    assert_eq!(broker.metric("ringlog_partitions_offline"), 0);
    broker.kill_and_restart();
    let mut connection = broker.connect();
    assert!(connection.list_offset("new", 0, LATEST) > 0);
}

#[test]
fn a_start_finds_the_disk_full() {
    let test = "a_start_finds_the_disk_full";
    let Some((mut broker, _mount)) = small_disk(test) else {
        return;
    };
    let mut connection = broker.connect();
    connection.create_topic("kept", 1, &[("segment.bytes", "1048576")]);
    connection.create_topic("empty", 1, &[]);
    for _ in 0..8 {
        assert_eq!(connection.produce("kept", 0, large_batch()).0, 0);
    }
    let ballast = mount::fill(&broker.data_dir());
    let _ = first_refusal(&mut connection, "kept");
    let end = connection.list_offset("kept", 0, LATEST);
    broker.kill();
    let more = broker.data_dir().join("more-ballast");
    std::fs::rename(mount::fill(&broker.data_dir().join("kept-0")), &more).expect("files of ours");
    broker.restart();
    let mut connection = broker.connect();
    assert_eq!(count_batches(&mut connection, "kept", 0), end);
    assert_eq!(broker.metric("ringlog_partitions_offline"), 0);
    for ballast in [ballast, more] {
        std::fs::remove_file(ballast).expect("a file of ours");
    }
    wait_until_accepted(&mut connection, "kept");
    wait_until_accepted(&mut connection, "empty");
}

/// After some topics were deleted, a start distributes the remaining partitions again, and must store that.
#[test]
fn a_start_on_a_full_disk_spreads_partitions() {
    let test = "a_start_on_a_full_disk_spreads_partitions";
    let Some((mut broker, _mount)) = small_disk(test) else {
        return;
    };
    let mut connection = broker.connect();
    for topic in ["a", "b", "c", "d"] {
        connection.create_topic(topic, 1, &[]);
        assert_eq!(connection.produce(topic, 0, batch(&[b"kept"])).0, 0);
    }
    // All of them were on one core.
    for topic in ["b", "d"] {
        assert_eq!(topics::delete(&mut connection, topic), 0);
    }
    let _ballast = mount::fill(&broker.data_dir());
    broker.kill_and_restart();
    let mut connection = broker.connect();
    for topic in ["a", "c"] {
        assert_eq!(connection.list_offset(topic, 0, LATEST), 1, "{topic}");
    }
}

/// Clients repeatedly send records to a partition whose disk hangs, time out and reconnect.
#[test]
fn records_that_no_disk_takes_are_bounded() {
    const BYTES: usize = 7_000_000;
    let test = "records_that_no_disk_takes_are_bounded";
    if !is_ringlog() {
        return;
    }
    let place = tempfile::tempdir().expect("a temporary directory");
    let Some(mount) = mount::Mount::new(test, mount::Kind::Ext4(DISK_MIB), place.path()) else {
        return;
    };
    let options = Options::default().one_shard();
    let broker = Broker::start(options);
    let own = broker.data_dir().join("hung-0");
    std::os::unix::fs::symlink(place.path(), own).expect("a directory of ours");
    let mut connection = broker.connect();
    connection.create_topic("hung", 1, &[("max.message.bytes", "8000000")]);
    connection.create_topic("well", 1, &[]);
    assert_eq!(connection.produce("hung", 0, batch(&[b"before"])), (0, 0));
    let before = broker.rss_kib();
    let frozen = mount.freeze();
    let frame = connection.frame(7, &produce_request("hung", 0, 1, batch(&[&[7; BYTES]])));
    let appended = || broker.metric("ringlog_appended_bytes_total") as usize;
    let refused = wait_for("a refusal", LIMIT, || {
        let mut leaving = broker.connect();
        let enough = appended() + BYTES;
        leaving.send_raw(&frame);
        // The client disconnects once its records are in the broker's memory.
        wait_for(
            "the records to be taken or refused",
            LIMIT,
            || match leaving.hear(Duration::from_millis(10)) {
                Heard::Frame(answer) => Some(Some(answer)),
                _ => (appended() >= enough).then_some(None),
            },
        )
    });
    let answer = decode_answer::<ProduceRequest>(7, &refused);
    let error = answer.responses[0].partition_responses[0].error_code;
    assert_eq!(error, REQUEST_TIMED_OUT);
    let grown_mib = (broker.rss_kib() - before) >> 10;
    assert!(grown_mib < 700, "{grown_mib} MiB");
    assert_eq!(
        connection.produce("well", 0, batch(&[b"meanwhile"])),
        (0, 0)
    );
    drop(frozen);
}

/// The control thread waits for its disk. Health probes must still succeed, or the process would be killed.
#[test]
fn a_broker_whose_disk_hangs_is_alive() {
    let test = "a_broker_whose_disk_hangs_is_alive";
    let kind = mount::Kind::Ext4(DISK_MIB);
    let Some((broker, mount)) = broker_on(test, kind, Options::default()) else {
        return;
    };
    let admin = broker.admin();
    let frozen = mount.freeze();
    let mut asking = broker.connect();
    let request = topics::create_request("new", 1);
    asking.send(5, &request);
    assert_eq!(asking.hear(Duration::from_millis(300)), Heard::Silence);
    assert_eq!(get(admin, "/health/live"), "live\n");
    drop(frozen);
    let Heard::Frame(answer) = asking.hear(LIMIT) else {
        panic!("the disk works again");
    };
    assert_eq!(topics::created(&answer), 0);
}

/// tmpfs supports direct writes only on new kernels, and ramfs never does. The broker must work on both.
#[test]
fn memory_serves_as_a_disk() {
    let test = "memory_serves_as_a_disk";
    for kind in [mount::Kind::Tmpfs(256), mount::Kind::Ramfs] {
        let Some((mut broker, _mount)) = broker_on(test, kind, Options::default()) else {
            return;
        };
        let direct = takes_direct_writes(&broker.data_dir().join("probe"));
        let warned = || {
            broker.log().lines().any(|line| {
                line.contains("WARN") && line.to_lowercase().replace('-', " ").contains("direct")
            })
        };
        if direct {
            assert!(!warned(), "{kind:?}: {}", broker.log());
        } else {
            // The log uses another pipe than the ready line.
            wait_until("the warning", LIMIT, warned);
        }

        let mut connection = broker.connect();
        connection.create_topic("volatile", 2, &[("segment.bytes", "1048576")]);
        let mut producers =
            [0, 1].map(|partition| Producer::new(&mut connection, "volatile", partition));
        for _ in 0..3 {
            for producer in &mut producers {
                (0..300).for_each(|_| producer.produce_next(&mut connection));
            }
            judge(&mut connection, &producers);
            broker.kill_and_restart();
            connection = broker.connect();
            judge(&mut connection, &producers);
        }
    }
}

fn small_disk(test: &str) -> Option<(Broker, mount::Mount)> {
    // Delete files at once, because the test waits for the space.
    let options = Options::default().set("log.segment.delete.delay.ms", 0);
    broker_on(test, mount::Kind::Ext4(DISK_MIB), options)
}

/// Appends to every partition in turn until all refuse. Returns the number of batches in each.
fn fill_until_refused<const PARTITIONS: usize>(
    connection: &mut Connection,
    topic: &str,
) -> [i64; PARTITIONS] {
    let mut stored = [0; PARTITIONS];
    let mut open = [true; PARTITIONS];
    while open.contains(&true) {
        for at in (0..PARTITIONS).filter(|at| open[*at]).collect::<Vec<_>>() {
            let (error, offset) = connection.produce(topic, at as i32, large_batch());
            match error {
                0 => {
                    assert_eq!(offset, stored[at]);
                    stored[at] += 1;
                }
                KAFKA_STORAGE_ERROR => open[at] = false,
                other => panic!("{topic}-{at} refuses with {other}"),
            }
            let most = i64::from(DISK_MIB) * 2;
            assert!(
                stored[at] < most,
                "{topic}-{at} took more than the disk has"
            );
        }
    }
    stored
}

/// Fills the disk after the topic's first segment of 1 MiB has reserved all its space. Then appends until produce is
/// refused, because there is no space to complete the segment.
fn fill_disk_before_the_roll(broker: &Broker, connection: &mut Connection, topic: &str) -> PathBuf {
    for bytes in [512 << 10, 300 << 10] {
        let answer = connection.produce(topic, 0, batch(&[&vec![7; bytes]]));
        assert_eq!(answer.0, 0);
    }
    let ballast = mount::fill(&broker.data_dir());
    // Small batches leave no free page at the end of the segment.
    let mut answers = (0..200).map(|_| connection.produce(topic, 0, batch(&[&[7; 1400]])).0);
    let refusal = answers.find(|error| *error != 0);
    assert_eq!(refusal, Some(KAFKA_STORAGE_ERROR));
    ballast
}

/// Appends to partition 0 until it refuses a batch, and returns the error.
fn first_refusal(connection: &mut Connection, topic: &str) -> i16 {
    for _ in 0..200 {
        let (error, _) = connection.produce(topic, 0, large_batch());
        if error != 0 {
            return error;
        }
    }
    panic!("{topic} takes 100 MiB on a full disk");
}

/// Waits until partition 0 accepts a batch again, without a restart.
fn wait_until_accepted(connection: &mut Connection, topic: &str) {
    let since = Instant::now();
    wait_until("produce to be accepted again", LIMIT, || {
        let (error, _) = connection.produce(topic, 0, batch(&[b"space"]));
        assert!(matches!(error, 0 | KAFKA_STORAGE_ERROR), "{topic}: {error}");
        error == 0
    });
    announce(&format!(
        "{topic} takes records again after {:.1?}",
        since.elapsed()
    ));
}

/// A record of half a MiB.
fn large_batch() -> Bytes {
    batch(&[&vec![7; 512 << 10]])
}

/// Reads a partition to its end, and returns the number of [`large_batch`]es.
fn count_batches(connection: &mut Connection, topic: &str, partition: i32) -> i64 {
    let end = connection.list_offset(topic, partition, LATEST);
    let mut next = 0;
    while next < end {
        let (error, records) = connection.fetch(topic, partition, next);
        assert_eq!(error, 0, "{topic}-{partition} at {next}");
        for record in records {
            assert_eq!(record.offset, next);
            assert_eq!(record.value.map_or(0, |value| value.len()), 512 << 10);
            next += 1;
        }
    }
    end
}

fn takes_direct_writes(probe: &Path) -> bool {
    use std::os::unix::fs::OpenOptionsExt;
    let mut options = File::options();
    options.write(true).create(true).truncate(true);
    let opened = options.custom_flags(libc::O_DIRECT).open(probe).is_ok();
    let _ = std::fs::remove_file(probe);
    opened
}
