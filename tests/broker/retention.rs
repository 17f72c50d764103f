//! Old segments are deleted by size and by age. Offsets do not change, and searches by time still find their records.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use kafka_protocol::messages::ProduceRequest;
use ringlog::base::TimestampMs;
use ringlog::protocol::records::{BatchBuilder, BatchHeader, Batches, Codec, HEADER_BYTES};

use crate::common::broker::Kind;
use crate::common::codes::{OFFSET_OUT_OF_RANGE, TOPIC_RESOURCE};
use crate::common::files::{log_bytes, segments, with_extension};
use crate::common::history::now_ms;
use crate::common::topics::{delete_records, delete_request};
use crate::common::wire::{Connection, EARLIEST, LATEST, produce_to_all};
use crate::common::{Broker, Options, deps, is_ringlog, wait_for, wait_until};

const LIMIT: Duration = Duration::from_secs(30);
const HOUR_MS: i64 = 3_600_000;

#[test]
fn by_size_the_oldest_segments_go() {
    let mut broker = Broker::start(eager());
    let mut connection = broker.connect();
    let config = [("segment.bytes", "1048576"), ("retention.bytes", "2097152")];
    connection.create_topic("small", 1, &config);
    fill(&mut connection, "small", 0..100, 0);
    // The log may exceed the limit by less than one segment.
    let start = wait_for("the oldest segments to go", LIMIT, || {
        let start = connection.list_offset("small", 0, EARLIEST);
        (start >= 100 - 48).then_some(start)
    });
    assert!(start <= 100 - 32, "{start}: two MiB of 64 KiB batches stay");
    assert_eq!(connection.list_offset("small", 0, LATEST), 100);
    assert_eq!(
        connection.fetch("small", 0, start - 1).0,
        OFFSET_OUT_OF_RANGE
    );
    let (error, records) = connection.fetch("small", 0, start);
    assert_eq!((error, records[0].offset), (0, start));
    // A segment whose file is still there at the kill is part of the log again.
    let partition = broker.data_dir().join("small-0");
    let first = partition.join(format!("{start:020}.log"));
    wait_until("their files to go", LIMIT, || {
        segments(&partition).first() == Some(&first) && log_bytes(&partition) <= 4 << 20
    });
    for _ in 0..2 {
        broker.kill_and_restart();
        let mut connection = broker.connect();
        assert_eq!(connection.list_offset("small", 0, EARLIEST), start);
        assert_eq!(connection.list_offset("small", 0, LATEST), 100);
    }
}

/// DeleteRecords moves the log start offset permanently, even within a segment, and the segments before it are deleted.
#[test]
fn deleted_records_stay_deleted() {
    for durability in ["fsync", "write"] {
        let mut broker = Broker::start(eager());
        let mut connection = broker.connect();
        let mut config = vec![("segment.bytes", "1048576")];
        if broker.kind() == Kind::Ringlog {
            config.push(("ringlog.durability", durability));
        }
        connection.create_topic("cut", 1, &config);
        fill(&mut connection, "cut", 0..60, 0);
        assert_eq!(
            delete_records(&mut connection, "cut", 61),
            (OFFSET_OUT_OF_RANGE, -1)
        );
        assert_eq!(delete_records(&mut connection, "cut", 40), (0, 40));
        broker.kill_and_restart();
        let mut connection = broker.connect();
        assert_eq!(connection.list_offset("cut", 0, EARLIEST), 40);
        assert_eq!(connection.fetch("cut", 0, 39).0, OFFSET_OUT_OF_RANGE);
        assert_eq!(connection.fetch("cut", 0, 40).1[0].offset, 40);
        wait_until("the segments before the start to go", LIMIT, || {
            log_bytes(&broker.data_dir().join("cut-0")) <= 3 << 20
        });
        assert_eq!(delete_records(&mut connection, "cut", -1), (0, 60));
        terminate(&mut broker);
        broker.restart();
        let mut connection = broker.connect();
        assert_eq!(connection.list_offset("cut", 0, EARLIEST), 60);
        let answer = connection.produce("cut", 0, batch(&[now_ms()], 100));
        assert_eq!(answer, (0, 60));
        broker.kill_and_restart();
        let mut connection = broker.connect();
        assert_eq!(connection.fetch("cut", 0, 60).1.len(), 1);
    }
}

/// If all records are too old, the log is empty. It continues at the same offset, even after a kill.
#[test]
fn by_age_everything_goes_but_the_offsets_go_on() {
    for stop in [Broker::kill, terminate] {
        let mut broker = Broker::start(eager());
        let mut connection = broker.connect();
        let config = [("segment.bytes", "1048576"), ("retention.ms", "60000")];
        connection.create_topic("old", 1, &config);
        let times = [now_ms() - HOUR_MS];
        for at in 0..40 {
            let answer = connection.produce("old", 0, batch(&times, 64 << 10));
            assert_eq!(answer, (0, at));
        }
        wait_until("all segments to go", LIMIT, || {
            connection.list_offset("old", 0, EARLIEST) == 40
        });
        wait_until("their files to go", LIMIT, || {
            log_bytes(&broker.data_dir().join("old-0")) < 500 << 10
        });
        stop(&mut broker);
        broker.restart();
        let mut connection = broker.connect();
        assert_eq!(connection.list_offset("old", 0, LATEST), 40);
        // A kill may come between the decision and the deletion of the file. Then the broker deletes it after the
        // restart.
        wait_until("all segments to go again", LIMIT, || {
            connection.list_offset("old", 0, EARLIEST) == 40
        });
        let answer = connection.produce("old", 0, batch(&[now_ms()], 100));
        assert_eq!(answer, (0, 40));
    }
}

/// Kafka waits for its next regular check.
#[test]
fn new_limits_take_effect_at_once() {
    let broker = Broker::start(Options::default().set("log.initial.task.delay.ms", 600_000));
    if broker.kind() == Kind::Kafka {
        return;
    }
    let mut connection = broker.connect();
    for (topic, name, limit) in [
        ("many", "retention.bytes", "1"),
        ("old", "retention.ms", "1"),
    ] {
        connection.create_topic(topic, 1, &[("segment.bytes", "1048576")]);
        fill(&mut connection, topic, 0..40, 0);
        connection.configure(TOPIC_RESOURCE, topic, name, Some(limit));
        wait_until("the oldest segments to go", LIMIT, || {
            connection.list_offset(topic, 0, EARLIEST) > 0
        });
    }
}

/// Young records stay, even if older segments are deleted.
#[test]
fn by_age_only_the_old_go() {
    let broker = Broker::start(eager());
    let mut connection = broker.connect();
    let config = [("segment.bytes", "1048576"), ("retention.ms", "600000")];
    connection.create_topic("mixed", 1, &config);
    fill(&mut connection, "mixed", 0..30, HOUR_MS);
    fill(&mut connection, "mixed", 30..60, 0);
    // A check may have come between two old batches, and begun a new segment there. A segment has at most 15 batches, so
    // one that begins after offset 15 has a young one.
    let start = wait_for("the old segments to go", LIMIT, || {
        let start = connection.list_offset("mixed", 0, EARLIEST);
        (start > 15).then_some(start)
    });
    std::thread::sleep(Duration::from_secs(2));
    assert_eq!(connection.list_offset("mixed", 0, EARLIEST), start);
    assert!(start <= 30, "{start}");
}

/// sarama before 1.45.1 sends -1 as the maximum timestamp.
#[test]
fn times_come_from_the_records_and_not_from_the_header() {
    let broker = Broker::start(eager());
    let mut connection = broker.connect();
    let mut topics = vec![("default", None)];
    if broker.kind() == Kind::Ringlog {
        topics.push(("unchecked", Some(("ringlog.validate.compressed", "false"))));
    }
    let now = now_ms();
    for (topic, setting) in &topics {
        connection.create_topic(topic, 1, setting.as_slice());
        let old = connection.produce(topic, 0, batch(&[now - HOUR_MS], 100));
        assert_eq!(old, (0, 0));
        for (at, codec) in (0..).zip(Codec::ALL) {
            let times = [now + 2 * at, now + 2 * at + 1];
            let answer = connection.produce(topic, 0, claiming(-1, &times, codec));
            assert_eq!(answer, (0, 1 + 2 * at), "{codec:?}");
            assert_eq!(connection.list_offset(topic, 0, times[1]), 2 + 2 * at);
        }
        connection.configure(TOPIC_RESOURCE, topic, "retention.ms", Some("600000"));
    }
    connection.create_topic("old", 1, &[("retention.ms", "600000")]);
    let answer = connection.produce("old", 0, claiming(now, &[now - HOUR_MS; 2], Codec::Gzip));
    assert_eq!(answer, (0, 0));
    wait_until("the old records to go", LIMIT, || {
        connection.list_offset("old", 0, EARLIEST) == 2
    });
    for (topic, _) in topics {
        assert_eq!(connection.list_offset(topic, 0, EARLIEST), 0, "{topic}");
    }
}

/// The indexes of these segments say that all their records are old.
#[test]
fn stored_batches_that_were_not_checked_expire_by_their_records() {
    if !is_ringlog() {
        return;
    }
    let mut broker = Broker::start(eager().set("ringlog.validate.compressed", false));
    let mut connection = broker.connect();
    connection.create_topic("stored", 1, &[("segment.bytes", "1048576")]);
    let (now, old) = (now_ms(), now_ms() - HOUR_MS);
    // Two segments of old records. The third has a young one among them.
    for at in 0..4 {
        let answer = connection.produce("stored", 0, batch(&[old], 600 << 10));
        assert_eq!(answer.0, 0);
        if at == 2 {
            let young = claiming(old, &[old, now], Codec::Gzip);
            assert_eq!(connection.produce("stored", 0, young), (0, 3));
        }
    }
    terminate(&mut broker);
    broker.restart();
    let mut connection = broker.connect();
    connection.configure(TOPIC_RESOURCE, "stored", "retention.ms", Some("600000"));
    wait_until("the old segments to go", LIMIT, || {
        connection.list_offset("stored", 0, EARLIEST) >= 2
    });
    std::thread::sleep(Duration::from_secs(2));
    assert_eq!(connection.list_offset("stored", 0, EARLIEST), 2);
}

/// Earlier releases stored sarama's batches as they were, and made the time index from their headers.
#[test]
fn stored_batches_without_a_maximum_are_found_by_time_and_compacted_late() {
    if !is_ringlog() {
        return;
    }
    let options = eager().set("log.cleaner.backoff.ms", 100);
    let mut broker = Broker::start(options.set("ringlog.validate.compressed", false));
    let mut connection = broker.connect();
    connection.create_topic("stored", 1, &[("segment.bytes", "1048576")]);
    let (now, old) = (now_ms(), now_ms() - HOUR_MS);
    let large = |key| keyed(&[(old, key)], 600 << 10, Codec::None);
    let late = |time, key| keyed(&[(old, key), (time, "late")], 1, Codec::Gzip);
    // Three segments. The second and the active one end with a batch that hides a young record.
    for batch in [
        keyed(&[(old, "a"), (old, "b")], 1, Codec::None),
        large("a"),
        large("c"),
        with_maximum(old, late(now, "b")),
        large("d"),
        with_maximum(old, late(now + 1, "e")),
    ] {
        assert_eq!(connection.produce("stored", 0, batch).0, 0);
    }
    terminate(&mut broker);
    for path in segments(&broker.data_dir().join("stored-0")) {
        let stored = fs::read(&path).expect("a segment");
        let batches = Batches::new(&stored).flatten().map(|batch| {
            let bytes = Bytes::copy_from_slice(batch.bytes());
            match batch.header().attributes.codec() {
                Some(Codec::None) => bytes,
                _ => with_maximum(-1, bytes),
            }
        });
        fs::write(&path, batches.collect::<Vec<_>>().concat()).expect("a segment");
    }
    broker.restart();
    let mut connection = broker.connect();
    let by_time = |connection: &mut Connection| {
        [now, now + 1, now + 2].map(|time| connection.list_offset("stored", 0, time))
    };
    assert_eq!(by_time(&mut connection), [5, 8, -1]);
    // The first record that stays is "b" while its successor is young, and then the second "a".
    for (name, value, first) in [
        ("min.cleanable.dirty.ratio", "0", 0),
        ("min.compaction.lag.ms", "1800000", 0),
        ("cleanup.policy", "compact", 1),
        ("min.compaction.lag.ms", "0", 2),
    ] {
        connection.configure(TOPIC_RESOURCE, "stored", name, Some(value));
        let found = wait_for("a compaction", LIMIT, || {
            let found = connection.fetch("stored", 0, 0).1.first()?.offset;
            (found >= first).then_some(found)
        });
        assert_eq!(found, first, "{name}={value}");
    }
    assert_eq!(by_time(&mut connection), [5, 8, -1]);
}

#[test]
fn times_find_their_records_in_every_segment_and_after_every_end() {
    let mut broker = Broker::start(Options::default());
    let mut connection = broker.connect();
    let config = [("segment.bytes", "1048576"), ("retention.ms", "-1")];
    connection.create_topic("timed", 1, &config);
    let base = now_ms() - 100 * HOUR_MS;
    // Each batch has two records with one second in between. The batches are ten seconds apart.
    for at in 0..60 {
        let times = [base + at * 10_000, base + at * 10_000 + 1_000];
        let answer = connection.produce("timed", 0, batch(&times, 32 << 10));
        assert_eq!(answer, (0, at * 2));
    }
    assert_times(&mut connection, base);
    for stop in [Broker::kill, terminate] {
        stop(&mut broker);
        broker.restart();
        assert_times(&mut broker.connect(), base);
    }
    for index in with_extension(&broker.data_dir().join("timed-0"), "timeindex") {
        fs::remove_file(index).expect("a file of the broker's");
    }
    broker.kill_and_restart();
    assert_times(&mut broker.connect(), base);
}

fn assert_times(connection: &mut Connection, base: i64) {
    for at in 0..60 {
        let first = base + at * 10_000;
        for (time, offset) in [
            (first - 1, at * 2),
            (first, at * 2),
            (first + 1, at * 2 + 1),
            (first + 1_000, at * 2 + 1),
        ] {
            let found = connection.list_offset("timed", 0, time);
            assert_eq!(found, offset, "the first record at {time} or later");
        }
    }
    assert_eq!(connection.list_offset("timed", 0, 0), 0);
    assert_eq!(connection.list_offset("timed", 0, now_ms()), -1);
}

/// Checks for old segments all the time, and deletes their files at once.
fn eager() -> Options {
    Options::default()
        .set("log.initial.task.delay.ms", 100)
        .set("log.retention.check.interval.ms", 200)
        .set("log.segment.delete.delay.ms", 0)
}

fn terminate(broker: &mut Broker) {
    broker.terminate("TERM");
}

/// Appends a record of 64 KiB with this age at each of these offsets.
fn fill(connection: &mut Connection, topic: &str, offsets: Range<i64>, age_ms: i64) {
    for at in offsets {
        let answer = connection.produce(topic, 0, batch(&[now_ms() - age_ms], 64 << 10));
        assert_eq!(answer, (0, at));
    }
}

/// A batch of about this size, with a record for each of these times.
fn batch(times: &[i64], bytes: usize) -> Bytes {
    let value = vec![b'v'; bytes / times.len()];
    let mut builder = BatchBuilder::new();
    for time in times {
        builder.push(TimestampMs(*time), None, Some(&value), &[]);
    }
    builder.build().expect("a batch").into()
}

/// A batch with a record for each of these times, whose header claims another maximum.
fn claiming(max: i64, times: &[i64], codec: Codec) -> Bytes {
    let mut builder = BatchBuilder::new().codec(codec, None);
    for time in times {
        builder.push(TimestampMs(*time), None, Some(b"value"), &[]);
    }
    with_maximum(max, builder.build().expect("a batch").into())
}

/// A batch with these times and keys, and with values of this size.
fn keyed(records: &[(i64, &str)], bytes: usize, codec: Codec) -> Bytes {
    let value = vec![b'v'; bytes];
    let mut builder = BatchBuilder::new().codec(codec, None);
    for (time, key) in records {
        builder.push(TimestampMs(*time), Some(key.as_bytes()), Some(&value), &[]);
    }
    builder.build().expect("a batch").into()
}

/// The batch with another maximum timestamp in its header.
fn with_maximum(max: i64, batch: Bytes) -> Bytes {
    let mut batch = Vec::from(batch);
    let mut header = BatchHeader::parse(&batch).expect("a header");
    header.max_timestamp = TimestampMs(max);
    header.crc = header.checksum(&batch[HEADER_BYTES..]);
    batch[..HEADER_BYTES].copy_from_slice(&header.encode());
    batch.into()
}

/// With slow syncs, the renames of these segments take minutes. The append needs the same threads to reserve space.
#[test]
fn appends_and_topic_deletions_do_not_wait_for_all_expired_segments() {
    const SEGMENTS: usize = 80;
    let home = tempfile::tempdir().expect("a temporary directory");
    let mut options = eager().one_shard();
    let library = deps::preload_library("tests/broker/quorum/slow_syncs.c", home.path());
    options.starter = vec!["env".to_owned(), format!("LD_PRELOAD={library}")];
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let mut connection = broker.connect();
    connection.create_topic("old", 2, &[("segment.ms", "1")]);
    create_segments(&broker, "queued", 3);
    connection.create_topic("busy", 1, &[]);
    assert_eq!(
        connection.produce("busy", 0, batch(&[now_ms()], 40_000)).0,
        0
    );
    let counts = || ["old-0", "old-1"].map(|it| segments(&broker.data_dir().join(it)).len());
    wait_until("many segments", 4 * LIMIT, || {
        connection.call(7, &produce_to_all("old", 2, -1, batch(&[now_ms()], 40_000)));
        counts().iter().all(|it| *it > SEGMENTS)
    });
    fs::write(format!("/proc/{}/cwd/slow", broker.pid()), "").expect("writable");
    connection.configure(TOPIC_RESOURCE, "old", "retention.bytes", Some("1"));
    wait_until("the first renames", 2 * LIMIT, || {
        counts().iter().all(|it| *it < SEGMENTS - 1)
    });
    connection.send(
        7,
        &produce_to_all("busy", 1, 1, batch(&[now_ms()], 500_000)),
    );
    let answer = connection.answer::<ProduceRequest>(7, 3 * LIMIT);
    assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
    assert!(counts().iter().all(|it| *it > 1));
    connection.configure(TOPIC_RESOURCE, "queued", "retention.bytes", Some("1"));
    broker.await_log(&["deleted a segment", "queued-0"]);
    for topic in ["queued", "old"] {
        connection.send(4, &delete_request(topic));
        wait_until("the deletion of the directory", 2 * LIMIT, || {
            !broker.data_dir().join(format!("{topic}-0")).exists()
        });
    }
}

/// A broker that has deleted `count` segments of the topic `old`. The rename of the last one waits while the returned file exists.
fn with_held_deletion(home: &Path, count: usize) -> (Broker, PathBuf) {
    let library = deps::preload_library("tests/broker/held_renames.c", home);
    let options = eager().one_shard().set("log.cleaner.backoff.ms", 50);
    let options = options.started_by(&["env", &format!("LD_PRELOAD={library}")]);
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let all = create_segments(&broker, "old", count + 3);
    let hold = all[count - 1].with_extension("log.hold");
    fs::write(&hold, "").expect("writable");
    delete_before(&broker, &all[count]);
    wait_until("the other renames", 2 * LIMIT, || !all[count - 2].exists());
    (broker, hold)
}

fn create_segments(broker: &Broker, topic: &str, count: usize) -> Vec<PathBuf> {
    let mut connection = broker.connect();
    connection.create_topic(topic, 1, &[("segment.ms", "1")]);
    let directory = broker.data_dir().join(format!("{topic}-0"));
    wait_for("enough segments", 4 * LIMIT, || {
        connection.produce(topic, 0, batch(&[now_ms()], 40_000));
        Some(segments(&directory)).filter(|it| it.len() >= count)
    })
}

#[test]
fn a_long_backlog_of_deleted_segments_frees_space_before_its_end() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let (broker, hold) = with_held_deletion(home.path(), 66);
    wait_until("most segments to go", LIMIT, || {
        let files = fs::read_dir(broker.data_dir().join("old-0")).expect("readable");
        let names = files.flatten().map(|it| it.file_name());
        names
            .filter(|it| it.to_string_lossy().ends_with(".log.deleted"))
            .count()
            < 10
    });
    fs::remove_file(hold).expect("removable");
}

/// After a crash, the deleted segment would return without the tombstones that the compaction has removed.
#[test]
fn compaction_waits_until_deleted_segments_cannot_return() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let (broker, hold) = with_held_deletion(home.path(), 2);
    let compact = |topic| {
        let mut connection = broker.connect();
        connection.configure(TOPIC_RESOURCE, topic, "cleanup.policy", Some("compact"));
    };
    compact("old");
    for other in ["first", "second"] {
        create_segments(&broker, other, 3);
        compact(other);
        broker.await_log(&["compacted a log", other]);
    }
    let is_compacted = |line: &str| line.contains("compacted a log") && line.contains("old-0");
    assert!(!broker.log().lines().any(is_compacted));
    fs::remove_file(hold).expect("removable");
    wait_until("its compaction", LIMIT, || {
        broker.log().lines().any(is_compacted)
    });
}

fn delete_before(broker: &Broker, segment: &Path) {
    let start = segment.file_stem().and_then(|it| it.to_str()?.parse().ok());
    let deleted = delete_records(&mut broker.connect(), "old", start.expect("an offset"));
    assert_eq!(deleted.0, 0);
}

#[test]
fn a_failed_rename_is_repeated_before_newer_segments_go() {
    let broker = Broker::start_kind(Kind::Ringlog, eager());
    let all = create_segments(&broker, "old", 4);
    let obstacle = all[0].with_extension("log.deleted");
    fs::create_dir(&obstacle).expect("writable");
    let failures = || broker.log().matches("cannot rename a deleted").count();
    for segment in &all[1..3] {
        delete_before(&broker, segment);
        let before = failures();
        wait_until("two more attempts", LIMIT, || failures() >= before + 2);
    }
    assert!(all[1].exists());
    fs::remove_dir(obstacle).expect("removable");
    wait_until("both to go", LIMIT, || {
        !all[0].exists() && !all[1].exists() && !all[0].with_extension("index.deleted").exists()
    });
}
