mod aborts;
mod compaction;
mod crashes;
mod epochs;
mod kafka;
mod lost;
mod producers;
mod waypoints;

use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt;

use super::*;
use crate::base::{MonoMs, ProducerEpoch, ProducerId, TimestampMs, TopicId};
use crate::io::segment_file::assert_bypasses_cache;
use crate::log::Producers;
use crate::log::files::{
    FileKind, FileName, LEADER_EPOCHS, LOG_START_OFFSETS, PARTITION_METADATA, RECOVERY_POINT,
    RECOVERY_POINTS, format_recovery_point, is_cut_file,
};
use crate::metadata::testing;
use crate::protocol::records::BatchBuilder;

const TOPIC: TopicId = TopicId([7; 16]);
const NOW: Now = Now {
    wall: TimestampMs(1_700_000_000_000),
    mono: MonoMs(5),
};

/// A partition's directory under test.
struct Bench {
    root: tempfile::TempDir,
    config: LogConfig,
}

impl Bench {
    fn new() -> Bench {
        // Use a directory in memory, where syncs cost nothing.
        let root = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir());
        let root = root.unwrap();
        let config = LogConfig {
            index_interval_bytes: 256,
            ..LogConfig::default()
        };
        Bench { root, config }
    }

    fn path(&self, base: i64, kind: FileKind) -> PathBuf {
        self.root
            .path()
            .join(FileName::new(Offset(base), kind).to_string())
    }

    fn write(&self, base: i64, kind: FileKind, bytes: &[u8]) {
        fs::write(self.path(base, kind), bytes).unwrap();
    }

    fn len(&self, base: i64) -> u64 {
        fs::metadata(self.path(base, FileKind::Log)).unwrap().len()
    }

    fn patch(&self, base: i64, at: u64, bytes: &[u8]) {
        let path = self.path(base, FileKind::Log);
        let file = OpenOptions::new().write(true).open(path).unwrap();
        file.write_all_at(bytes, at).unwrap();
    }

    /// The files with bytes that recovery has cut off, oldest first.
    fn cut_files(&self) -> Vec<Vec<u8>> {
        let entries = fs::read_dir(self.root.path()).unwrap();
        let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name()).collect();
        names.retain(|name| is_cut_file(name.to_str().unwrap()));
        names.sort_unstable();
        let read = |name| fs::read(self.root.path().join(name)).unwrap();
        names.into_iter().map(read).collect()
    }

    fn job(&self, clean_end: Option<i64>) -> Job {
        Job {
            producer_room: ProducerRoom::default(),
            id: TopicPartition {
                topic: TOPIC,
                partition: PartitionIndex(0),
            },
            topic: "topic".into(),
            shard: ShardId(0),
            leader_epoch: LeaderEpoch(3),
            directory: self.root.path().to_owned(),
            config: self.config.clone(),
            tier: None,
            clean_end: clean_end.map(Offset),
            recovery_point: Offset::ZERO,
            is_checkpointed: false,
            log_start: Offset::ZERO,
            compacted: None,
            moves_to: None,
            has_others: false,
            follows: false,
            may_be_tiered: false,
        }
    }

    fn recover(&self, clean_end: Option<i64>) -> Result<(Log, partition::Tail), Refusal> {
        match partition::recover(&self.job(clean_end), NOW)? {
            Found::Partition(log, tail) => {
                log.invariants();
                Ok((*log, *tail))
            }
            _ => panic!("no log"),
        }
    }

    fn check_end(&self, clean_end: Option<i64>, end: i64) -> Log {
        let (log, tail) = self.recover(clean_end).unwrap();
        assert_eq!(log.log_end_offset(), Offset(end));
        let size = log.active().segment.size_bytes as usize;
        let base = log.active().segment.base_offset.get();
        let bytes = fs::read(self.path(base, FileKind::Log)).unwrap();
        assert_eq!(tail.reserved, bytes.len() as u64);
        assert_eq!(tail.page, bytes[size - size % 4096..size]);
        log
    }

    /// Stores a recovery point: all records below this offset are synced.
    fn sync_up_to(&self, offset: i64) {
        let text = format_recovery_point(Offset(offset));
        fs::write(self.root.path().join(RECOVERY_POINT), text).unwrap();
    }

    /// Seals a segment: cuts its log and writes its other files.
    fn seal(&self, base: i64, end: i64) {
        let job = self.job(None);
        let directory = directory::Directory::read(&job.directory).unwrap();
        let opened = segment::Opened::open(&directory, Offset(base)).unwrap();
        let mut producers = Producers::default();
        let found = opened.scan(opened.beginning(Offset(base)), &self.config, |_, batch| {
            let info = crate::log::BatchInfo::from(batch.header());
            producers.replay(&info, batch.header().base_offset);
        });
        segment::write_indexes(&directory, &found.unwrap().segment).unwrap();
        self.write(end, FileKind::Snapshot, &producers.encode_snapshot());
    }
}

/// A batch of ten records from one producer. The sequence numbers are the offsets.
fn batch(base: i64, payload: &[u8]) -> Vec<u8> {
    let mut builder = BatchBuilder::new()
        .base_offset(Offset(base))
        .leader_epoch(LeaderEpoch(base as i32 / 100))
        .producer(ProducerId(9), ProducerEpoch(0), base as i32);
    for i in 0..10 {
        builder.push(TimestampMs(1000 + base + i), None, Some(payload), &[]);
    }
    builder.build().unwrap()
}

/// Batches of ten records from one offset up to another.
fn batches(from: i64, to: i64) -> Vec<u8> {
    (from..to)
        .step_by(10)
        .flat_map(|base| batch(base, b"value"))
        .collect()
}

fn with_zeros(mut bytes: Vec<u8>, len: usize) -> Vec<u8> {
    bytes.resize(len, 0);
    bytes
}

#[test]
fn preallocated_zeros_are_not_a_loss() {
    let bench = Bench::new();
    bench.write(0, FileKind::Log, &with_zeros(batches(0, 200), 65536));
    let log = bench.check_end(None, 200);
    assert_eq!(bench.len(0), 65536);
    assert_eq!(
        log.active().segment.first_timestamp,
        Some(TimestampMs(1009))
    );
    assert!(!log.active().index.offset_entries().is_empty());
    assert_eq!(log.epochs().latest(), Some(LeaderEpoch(1)));
    let producer = log.producers().get(ProducerId(9)).unwrap();
    assert_eq!(producer.last_batch().unwrap().last_sequence, 199);
    assert_eq!(producer.batches().count(), 5);
}

/// After a failed write-back, the cache has pages that the disk lacks.
#[test]
fn a_scan_does_not_trust_the_page_cache_with_any_durability() {
    let bench = Bench {
        root: tempfile::tempdir().unwrap(),
        config: LogConfig::default(),
    };
    let path = bench.path(0, FileKind::Log);
    // The search for data behind the last batch drops the last 2 MiB anyway.
    let bytes = Vec::from_iter((0..80).flat_map(|it| batch(10 * it, &[7; 10_000])));
    assert_bypasses_cache(&path, &bytes, || {
        bench.recover(None).unwrap();
    });
}

#[test]
fn a_torn_end_is_cut_off() {
    let whole = batches(0, 200);
    for torn in [8, 11, 60, 61, 100] {
        for tail in [0, 5000] {
            let bench = Bench::new();
            let bytes = [&whole[..], &batch(200, b"value")[..torn], &vec![0; tail]].concat();
            bench.write(0, FileKind::Log, &bytes);
            bench.check_end(None, 200);
            assert_eq!(
                bench.len(0),
                whole.len() as u64,
                "{torn} bytes and {tail} zeros"
            );
            bench.check_end(None, 200);
        }
    }
}

#[test]
fn garbage_behind_the_end_is_cut_off() {
    let bench = Bench::new();
    let whole = batches(0, 50);
    bench.write(0, FileKind::Log, &[&whole[..], &[0xa5; 300]].concat());
    bench.check_end(None, 50);
    assert_eq!(bench.len(0), whole.len() as u64);
}

#[test]
fn a_write_that_the_disk_kept_in_parts_is_cut_off() {
    let bench = Bench::new();
    let whole = batches(0, 100);
    let large = batch(100, &[1; 3000]);
    let bytes = [&whole[..], &large[..], &batch(110, b"behind")[..]].concat();
    bench.write(0, FileKind::Log, &bytes);
    let lost_sector = (whole.len() as u64 + 4096).next_multiple_of(512);
    bench.patch(0, lost_sector, &[0; 512]);
    bench.check_end(None, 100);
    assert_eq!(bench.len(0), whole.len() as u64);
}

#[test]
fn damage_with_records_behind_it_takes_the_partition_out_of_service() {
    let bench = Bench::new();
    let bytes = batches(0, 200);
    bench.write(0, FileKind::Log, &bytes);
    bench.patch(0, bytes.len() as u64 / 2, b"x");
    let refusal = bench.recover(None).unwrap_err().to_string();
    assert!(
        refusal.contains("intact records follow") && !refusal.contains('\n'),
        "{refusal}"
    );
    assert_eq!(bench.len(0), bytes.len() as u64, "nothing was cut");
}

#[test]
fn a_log_that_is_shorter_than_what_was_synced_is_not_served() {
    let bench = Bench::new();
    bench.write(0, FileKind::Log, &batches(0, 100));
    bench.write(
        120,
        FileKind::Snapshot,
        &Producers::default().encode_snapshot(),
    );
    for clean_end in [None, Some(120)] {
        let refusal = bench.recover(clean_end).unwrap_err().to_string();
        assert!(refusal.contains("up to 120 were synced"), "{refusal}");
    }
}

#[test]
fn sealed_segments_are_trusted_and_the_others_scanned() {
    let bench = Bench::new();
    bench.write(0, FileKind::Log, &batches(0, 300));
    bench.seal(0, 300);
    bench.write(300, FileKind::Log, &with_zeros(batches(300, 400), 9000));
    bench.sync_up_to(300);
    // The damage in the sealed segment has no effect, so the segment is not read.
    bench.patch(0, 500, b"damage");
    let log = bench.check_end(None, 400);
    assert_eq!(log.segments().count(), 2);
    let first = log.segments().next().unwrap();
    assert_eq!(first.max_timestamp, TimestampMs(1299));
    assert_eq!(first.max_timestamp_offset, Offset(299));
    let producer = log.producers().get(ProducerId(9)).unwrap();
    assert_eq!(producer.last_batch().unwrap().last_sequence, 399);
}

#[test]
fn a_segment_whose_seal_was_not_finished_is_sealed_now() {
    for half_done in ["nothing", "indexes", "garbage", "partial"] {
        let bench = Bench::new();
        bench.write(0, FileKind::Log, &with_zeros(batches(0, 300), 40_000));
        bench.write(300, FileKind::Log, &batches(300, 310));
        match half_done {
            "indexes" => {
                bench.seal(0, 300);
                fs::remove_file(bench.path(300, FileKind::Snapshot)).unwrap();
            }
            "garbage" => {
                bench.seal(0, 300);
                bench.write(0, FileKind::Index, &[0xff; 801]);
            }
            "partial" => bench.write(0, FileKind::TimeIndex, &[1; 12]),
            _ => {}
        }
        let log = bench.check_end(None, 310);
        assert_eq!(log.segments().count(), 2, "{half_done}");
        assert_eq!(bench.len(0), batches(0, 300).len() as u64);
        let times = fs::read(bench.path(0, FileKind::TimeIndex)).unwrap();
        assert_eq!(
            times[times.len() - 12..],
            [&1299i64.to_be_bytes()[..], &299u32.to_be_bytes()].concat()
        );
    }
}

#[test]
fn a_torn_segment_with_a_successor_is_not_cut() {
    // A segment is synced before the next one is created.
    for successor in [vec![], vec![0; 4096], batches(110, 120)] {
        let bench = Bench::new();
        let torn = [&batches(0, 100)[..], &batch(100, b"value")[..70]].concat();
        bench.write(0, FileKind::Log, &torn);
        bench.write(110, FileKind::Log, &successor);
        assert!(matches!(bench.recover(None), Err(Refusal::Missing { .. })));
        assert_eq!(fs::read(bench.path(0, FileKind::Log)).unwrap(), torn);
        assert!(bench.path(110, FileKind::Log).exists());
    }
}

#[test]
fn a_log_without_segments_begins_anew_only_if_it_never_had_records() {
    let bench = Bench::new();
    let found = partition::recover(&bench.job(None), NOW);
    assert!(matches!(found, Ok(Found::Nothing)));
    bench.sync_up_to(7);
    let found = partition::recover(&bench.job(None), NOW);
    assert!(matches!(found, Err(Refusal::Emptied { .. })));
}

#[test]
fn few_of_the_cut_ends_are_kept() {
    let bench = Bench::new();
    for round in 0..7 {
        let torn = vec![0xa0 + round; 100];
        let bytes = [&batches(0, 20 + 10 * i64::from(round))[..], &torn].concat();
        bench.write(0, FileKind::Log, &bytes);
        bench.recover(None).unwrap();
    }
    let kept: Vec<u8> = bench.cut_files().iter().map(|bytes| bytes[0]).collect();
    assert_eq!(kept, [0xa3, 0xa4, 0xa5, 0xa6]);
}

/// A power cut has removed two of the largest writes, but not a later one.
#[test]
fn nothing_is_left_behind_a_long_hole() {
    let bench = Bench::new();
    let mut bytes = with_zeros(batches(0, 50), 9 << 20);
    bytes.extend(batch(900, b"left"));
    bench.write(0, FileKind::Log, &with_zeros(bytes, 10 << 20));
    bench.check_end(None, 50);
    assert_eq!(bench.len(0), batches(0, 50).len() as u64);
    assert_eq!(bench.cut_files().len(), 1);
}

#[test]
fn an_orderly_stop_is_taken_at_its_word_if_its_files_agree() {
    let bench = Bench::new();
    let bytes = batches(0, 300);
    bench.write(0, FileKind::Log, &bytes);
    bench.seal(0, 300);
    // The damage before the last index entry has no effect, so the batches are not read.
    bench.patch(0, 500, b"damage");
    let log = bench.check_end(Some(300), 300);
    assert_eq!(log.active().segment.max_timestamp, TimestampMs(1299));
    assert_eq!(
        log.active().segment.first_timestamp,
        Some(TimestampMs(1009))
    );
    bench.patch(0, 500, &bytes[500..506]);

    for file in [FileKind::Index, FileKind::TimeIndex] {
        bench.write(0, file, b"garbage of no length");
        bench.check_end(Some(300), 300);
        fs::remove_file(bench.path(0, file)).unwrap();
        bench.check_end(Some(300), 300);
        bench.seal(0, 300);
    }
    bench.write(300, FileKind::Snapshot, b"garbage");
    let log = bench.check_end(Some(300), 300);
    let producer = log.producers().get(ProducerId(9)).unwrap();
    assert_eq!(producer.last_batch().unwrap().last_sequence, 299);
}

#[test]
fn what_a_crash_left_lying_is_swept_up() {
    let bench = Bench::new();
    bench.write(0, FileKind::Log, &batches(0, 10));
    let leftovers = [
        "00000000000000000000.index.tmp",
        "00000000000000000005.log.deleted",
    ];
    for name in leftovers {
        fs::write(bench.root.path().join(name), "x").unwrap();
    }
    fs::write(bench.root.path().join("notes.txt"), "mine").unwrap();
    bench.check_end(None, 10);
    for name in leftovers {
        assert!(!bench.root.path().join(name).exists());
    }
    assert!(bench.root.path().join("notes.txt").exists());
    assert!(bench.root.path().join(PARTITION_METADATA).exists());
}

#[test]
fn any_single_change_of_a_byte_is_found_or_harmless() {
    let bytes = batches(0, 60);
    for at in (0..bytes.len()).step_by(7) {
        let bench = Bench::new();
        bench.write(0, FileKind::Log, &bytes);
        bench.patch(0, at as u64, &[bytes[at] ^ 0x40]);
        if let Ok((log, _)) = bench.recover(None) {
            assert!(
                log.log_end_offset() >= Offset(50),
                "byte {at}: sound records were cut off"
            );
            let end = log.active().segment.size_bytes as usize;
            let kept = fs::read(bench.path(0, FileKind::Log)).unwrap();
            let same = kept[..end] == bytes[..end];
            // The checksum covers neither the offset of the last batch nor its epoch.
            let (batch, within) = (at / (bytes.len() / 6), at % (bytes.len() / 6));
            let unchecked = (12..16).contains(&within) || (batch == 5 && within < 8);
            assert!(same || unchecked, "byte {at}");
        }
    }
}

fn image(partitions: i32) -> ClusterImage {
    let mut records = vec![testing::topic(TOPIC, "topic")];
    let partitions = 0..partitions;
    records.extend(partitions.map(|index| testing::partition(TOPIC, index, index % 2)));
    testing::empty_image(2).apply(&records).unwrap()
}

fn recover_all(data_dir: &Path, image: &ClusterImage, clean: bool) -> Vec<Vec<RecoveredPartition>> {
    let recovery = Recovery {
        log_dirs: &LogDirs::one(data_dir, clean),
        image,
        shards: 2,
        now: NOW,
    };
    recovery.run(&[]).unwrap()
}

fn make_partition(data_dir: &Path, name: &str, topic: TopicId, log: &[u8]) {
    let directory = data_dir.join(name);
    fs::create_dir(&directory).unwrap();
    let metadata = crate::log::files::format_partition_metadata(topic);
    fs::write(directory.join(PARTITION_METADATA), metadata).unwrap();
    fs::write(directory.join("00000000000000000000.log"), log).unwrap();
}

#[test]
fn partitions_go_to_their_shards_and_the_rest_is_sorted_out() {
    let root = tempfile::tempdir().unwrap();
    let data_dir = root.path();
    make_partition(data_dir, "topic-0", TOPIC, &batches(0, 20));
    make_partition(data_dir, "topic-1", TOPIC, &batches(0, 30));
    make_partition(
        data_dir,
        "topic-2",
        TOPIC,
        &[b"damaged", &batches(0, 30)[7..], &batches(30, 60)].concat(),
    );
    make_partition(data_dir, "topic-3", TopicId([8; 16]), &batches(0, 30));
    make_partition(data_dir, "topic-9", TOPIC, &batches(0, 30));
    make_partition(data_dir, "other-0", TopicId([8; 16]), &batches(0, 30));
    make_partition(data_dir, &format!("gone-0.{:032x}-delete", 5), TOPIC, b"");
    fs::create_dir(data_dir.join(METADATA_DIRECTORY)).unwrap();
    fs::write(data_dir.join(RECOVERY_POINTS), "nonsense").unwrap();

    let shards = recover_all(data_dir, &image(5), false);
    let ends = |shard: usize| -> Vec<(i32, i64, bool)> {
        let mut ends: Vec<_> = shards[shard]
            .iter()
            .map(|p| {
                let end = p.state.log().log_end_offset().get();
                (p.id.partition.get(), end, p.state.unavailable().is_some())
            })
            .collect();
        ends.sort_unstable();
        ends
    };
    assert_eq!(ends(0), [(0, 20, false), (2, 0, true)]);
    assert_eq!(ends(1), [(1, 30, false)]);
    let mut names: Vec<String> = fs::read_dir(data_dir)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort_unstable();
    let names: Vec<&str> = names
        .iter()
        .map(|name| name.split('.').next().unwrap())
        .collect();
    assert_eq!(
        names,
        [
            METADATA_DIRECTORY,
            "other-0",
            RECOVERY_POINTS,
            "topic-0",
            "topic-1",
            "topic-2",
            "topic-3",
            "topic-9"
        ]
    );
    assert!(!data_dir.join("topic-3").exists() && data_dir.join("topic-2").exists());
}

#[test]
fn no_entry_of_the_data_directory_keeps_the_others_from_being_served() {
    let root = tempfile::tempdir().unwrap();
    let data_dir = root.path();
    make_partition(data_dir, "topic-0", TOPIC, &batches(0, 20));
    // The longest possible name, so a suffix does not fit.
    let long = format!("{}-12345", "t".repeat(249));
    make_partition(data_dir, &long, TOPIC, &batches(0, 20));
    // Entries that are not what their names suggest, or cannot be read.
    fs::write(data_dir.join(format!("gone-0.{:032x}-delete", 5)), "").unwrap();
    for name in [RECOVERY_POINTS, LOG_START_OFFSETS, "topic-0/1.tmp"] {
        fs::create_dir(data_dir.join(name)).unwrap();
    }
    fs::write(data_dir.join("topic-1"), "").unwrap();
    // Another spelling of a partition's name is not that partition.
    make_partition(data_dir, "topic-00", TOPIC, &batches(0, 50));

    let shards = recover_all(data_dir, &image(2), true);
    assert_eq!(shards[0].len(), 1);
    assert_eq!(shards[0][0].state.log().log_end_offset(), Offset(20));
    assert!(shards[1][0].state.unavailable().is_some());
    assert!(!data_dir.join(&long).exists());
    assert!(data_dir.join("topic-00").exists());
}

#[test]
fn snapshots_of_earlier_stops_do_not_pile_up() {
    let bench = Bench::new();
    bench.write(0, FileKind::Log, &batches(0, 100));
    bench.seal(0, 100);
    bench.write(100, FileKind::Log, &batches(100, 200));
    let stops = [50, 100, 120, 150];
    let snapshot = Producers::default().encode_snapshot();
    for stop in stops {
        bench.write(stop, FileKind::Snapshot, &snapshot);
    }
    bench.check_end(None, 200);
    let left = stops.map(|stop| bench.path(stop, FileKind::Snapshot).exists());
    assert_eq!(left, [false, true, false, true]);
}

#[test]
fn a_partition_behind_a_link_is_served_or_refused_but_never_begun_anew() {
    let (root, disk) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    make_partition(disk.path(), "moved", TOPIC, &batches(0, 20));
    for (name, target) in [("topic-0", "moved"), ("topic-1", "not-mounted")] {
        let link = root.path().join(name);
        std::os::unix::fs::symlink(disk.path().join(target), link).unwrap();
    }
    let shards = recover_all(root.path(), &image(2), false);
    assert_eq!(shards[0][0].state.log().log_end_offset(), Offset(20));
    assert!(shards[1][0].state.unavailable().is_some());
}
