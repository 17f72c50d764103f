//! Directories of Kafka, and of an early release of Ringlog that did not follow Kafka's rules.

use std::collections::BTreeSet;

use super::*;
use crate::group::partition_for;
use crate::group::records::{CommittedOffset, RecordKey, offset_record, offset_tombstone};
use crate::log::files::CLEANER_OFFSETS;
use crate::log::files::{CHECKPOINTED_TOPICS, format_topic_ids};
use crate::metadata::topic_name::CONSUMER_OFFSETS;
use crate::protocol::records::Batches;

impl Bench {
    fn names(&self) -> BTreeSet<String> {
        let entries = fs::read_dir(self.root.path()).unwrap();
        let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        names.filter(|name| name.starts_with("000")).collect()
    }

    /// Writes the files of a compacted segment. `suffix` is the step that Kafka has reached.
    fn compacted(&self, base: i64, log: &[u8], suffix: &str) {
        for (kind, bytes) in [(FileKind::Log, log), (FileKind::Index, b"")] {
            let name = format!("{}{suffix}", FileName::new(Offset(base), kind));
            fs::write(self.root.path().join(name), bytes).unwrap();
        }
    }
}

/// A log with the segments 0, 100 and 200. All except for the last one are sealed.
fn three_segments() -> Bench {
    let mut bench = Bench::new();
    bench.config.cleanup_compact = true;
    for base in [0, 100, 200] {
        bench.write(base, FileKind::Log, &batches(base, base + 100));
    }
    bench.seal(0, 100);
    bench.seal(100, 200);
    bench
}

/// The compacted records of the segments 0 and 100: 0 to 10 and 150 to 160.
fn left() -> Vec<u8> {
    [batch(0, b"value"), batch(150, b"value")].concat()
}

#[test]
fn a_compaction_that_was_complete_is_put_in_place() {
    // Kafka may already have deleted some of the old segments, and renamed the new log.
    for (deleted, in_place) in [(0, false), (1, false), (2, false), (2, true)] {
        let bench = three_segments();
        for base in [0, 100].into_iter().take(deleted) {
            for kind in [FileKind::Log, FileKind::Index, FileKind::TimeIndex] {
                fs::remove_file(bench.path(base, kind)).unwrap();
            }
        }
        bench.compacted(0, &left(), ".swap");
        if in_place {
            let swap = bench.root.path().join("00000000000000000000.log.swap");
            fs::rename(swap, bench.path(0, FileKind::Log)).unwrap();
        }
        let log = bench.check_end(None, 300);
        assert_eq!(log.segments().count(), 2, "{deleted} {in_place}");
        assert_eq!(fs::read(bench.path(0, FileKind::Log)).unwrap(), left());
        assert!(!bench.names().iter().any(|name| name.ends_with(".swap")));
        bench.check_end(None, 300);
    }
}

#[test]
fn a_compaction_that_was_not_complete_is_forgotten() {
    let bench = three_segments();
    let before = bench.names();
    bench.compacted(0, &left(), ".cleaned");
    bench.compacted(100, &left(), ".cleaned");
    bench.compacted(100, &left(), ".swap");
    let log = bench.check_end(None, 300);
    assert_eq!(log.segments().count(), 3);
    assert!(bench.names().is_superset(&before));
    assert_eq!(
        fs::read(bench.path(0, FileKind::Log)).unwrap(),
        batches(0, 100)
    );
    let is_left = |name: &String| name.ends_with(".cleaned") || name.ends_with(".swap");
    assert!(!bench.names().iter().any(is_left));
}

#[test]
fn a_split_that_was_not_complete_keeps_the_earlier_swap_files() {
    let bench = three_segments();
    bench.compacted(0, &batches(0, 50), ".swap");
    bench.compacted(50, &batches(50, 100), ".swap");
    bench.compacted(100, &left(), ".cleaned");
    let log = bench.check_end(None, 300);
    let bases: Vec<i64> = log.segments().map(|it| it.base_offset.get()).collect();
    assert_eq!(bases, [0, 50, 100, 200]);
}

/// Kafka takes a snapshot and begins the next segment before it syncs.
#[test]
fn a_segment_of_kafka_is_read_after_a_crash_unless_it_was_synced() {
    let bench = three_segments();
    bench.patch(100, 500, b"damage");
    assert!(matches!(bench.recover(None), Err(Refusal::Missing { .. })));
    let mut job = bench.job(None);
    job.recovery_point = Offset(200);
    let found = partition::recover(&job, NOW);
    assert!(matches!(found, Ok(Found::Partition(..))));
    bench.recover(Some(300)).unwrap();
}

#[test]
fn indexes_that_kafka_has_not_cut_are_not_used() {
    for kind in [FileKind::Index, FileKind::TimeIndex] {
        let bench = three_segments();
        let mut entries = fs::read(bench.path(200, FileKind::Log)).unwrap();
        bench.seal(200, 300);
        entries.clear();
        entries.extend(fs::read(bench.path(200, kind)).unwrap());
        entries.extend([0; 2400]);
        bench.write(200, kind, &entries);
        let log = bench.check_end(Some(300), 300);
        assert_eq!(log.active().segment.max_timestamp, TimestampMs(1299));
    }
}

#[test]
fn a_partition_that_was_closed_must_be_whole() {
    let root = tempfile::tempdir().unwrap();
    let data_dir = root.path();
    make_partition(data_dir, "topic-0", TOPIC, &batches(0, 20));
    fs::write(data_dir.join(RECOVERY_POINTS), "0\n1\ntopic 0 90\n").unwrap();
    // The checkpoint may be older than the topic.
    let unclean = recover_all(data_dir, &image(1), false);
    assert_eq!(unclean[0][0].state.log().log_end_offset(), Offset(20));
    // The refusal keeps the next shutdown from being clean.
    for was_clean in [true, false] {
        let found = recover_all(data_dir, &image(1), was_clean);
        assert!(found[0][0].state.unavailable().is_some(), "{was_clean}");
    }
}

/// As a disk that is not mounted leaves it.
#[test]
fn an_emptied_directory_is_refused_after_a_crash_too() {
    let root = tempfile::tempdir().unwrap();
    let data_dir = root.path();
    fs::create_dir(data_dir.join("topic-0")).unwrap();
    fs::write(data_dir.join(RECOVERY_POINTS), "0\n1\ntopic 0 90\n").unwrap();
    for (id, offline) in [(TopicId([77; 16]), 0), (TOPIC, 1)] {
        let text = format_topic_ids(&[("topic".to_owned(), id)]);
        fs::write(data_dir.join(CHECKPOINTED_TOPICS), text).unwrap();
        let found = recover_all(data_dir, &image(1), false).remove(0);
        let found = found.iter().filter_map(|it| it.state.unavailable());
        assert_eq!(found.count(), offline);
    }
}

/// Kafka leaves no other record of its syncs than the checkpoint of the data directory.
#[test]
fn an_offline_partition_keeps_its_recovery_point() {
    let root = tempfile::tempdir().unwrap();
    make_partition(root.path(), "topic-0", TOPIC, &batches(0, 20));
    let (file, text) = (root.path().join(RECOVERY_POINTS), "0\n1\ntopic 0 90\n");
    fs::write(&file, text).unwrap();
    let recovery = Recovery {
        log_dirs: &LogDirs::one(root.path(), true),
        image: &image(1),
        shards: 2,
        now: NOW,
    };
    let recovered = recovery.run(&[]).unwrap();
    assert!(recovered[0][0].state.unavailable().is_some());
    let checkpoints = &recovery.log_dirs.get(TopicId::ZERO).checkpoints;
    checkpoints.close().unwrap();
    assert_eq!(fs::read_to_string(&file).unwrap(), text);
    assert!(!checkpoints.mark_clean(1).unwrap());
    checkpoints.forget("topic", PartitionIndex(0)).unwrap();
    checkpoints.close().unwrap();
    assert_eq!(fs::read_to_string(&file).unwrap(), "0\n0\n");
}

#[test]
fn an_unreadable_segment_is_refused_with_a_remedy_that_works() {
    let mut bench = three_segments();
    bench.config.cleanup_compact = false;
    bench.sync_up_to(300);
    fs::remove_file(bench.path(200, FileKind::Snapshot)).unwrap();
    bench.patch(100, batch(100, b"value").len() as u64 + 16, &[9]); // The magic byte.
    let refusal = bench.recover(None).unwrap_err().to_string();
    assert!(
        refusal.contains("move all files with its number"),
        "{refusal}"
    );
    for kind in [
        FileKind::Log,
        FileKind::Index,
        FileKind::TimeIndex,
        FileKind::Snapshot,
    ] {
        fs::remove_file(bench.path(100, kind)).unwrap();
    }
    fs::write(bench.path(100, FileKind::Log).with_extension("gap"), "").unwrap();
    assert_eq!(bench.check_end(None, 300).segments().count(), 2);
}

#[test]
fn an_unreadable_newest_segment_is_refused_with_its_position() {
    let bench = three_segments();
    bench.seal(200, 300);
    fs::remove_file(bench.path(300, FileKind::Snapshot)).unwrap();
    let position = batch(200, b"value").len() as u64;
    bench.patch(200, position + 16, &[9]); // The magic byte.
    let refusal = bench.recover(Some(300)).unwrap_err().to_string();
    let remedy = format!("truncate -s {position}");
    assert!(refusal.contains(&remedy), "{refusal}");
}

#[test]
fn gaps_of_a_compaction_are_no_damage_when_the_topic_is_no_longer_compacted() {
    let root = tempfile::tempdir().unwrap();
    let data_dir = root.path();
    make_partition(data_dir, "topic-0", TOPIC, &batches(0, 20));
    let newest = data_dir.join("topic-0/00000000000000000050.log");
    fs::write(newest, batches(50, 60)).unwrap();
    for (compacted, is_online) in [(40, false), (50, true)] {
        let checkpoint = format!("0\n1\ntopic 0 {compacted}\n");
        fs::write(data_dir.join(CLEANER_OFFSETS), checkpoint).unwrap();
        let recovered = recover_all(data_dir, &image(1), false);
        assert_eq!(recovered[0][0].state.unavailable().is_none(), is_online);
    }
}

#[test]
fn deleted_records_stay_deleted_until_their_partition_is_gone() {
    let root = tempfile::tempdir().unwrap();
    let data_dir = root.path();
    make_partition(data_dir, "topic-0", TOPIC, &batches(0, 20));
    make_partition(data_dir, "topic-1", TopicId([8; 16]), &batches(0, 20));
    let file = data_dir.join(LOG_START_OFFSETS);
    fs::write(&file, "0\n3\ngone 0 10\ntopic 0 10\ntopic 1 10\n").unwrap();
    for clean in [true, false, false] {
        let recovered = recover_all(data_dir, &image(2), clean);
        assert_eq!(recovered[0][0].state.log().log_start_offset(), Offset(10));
        assert_eq!(fs::read_to_string(&file).unwrap(), "0\n1\ntopic 0 10\n");
    }
}

/// A power cut can remove the records up to the log start offset that Kafka has stored.
#[test]
fn new_records_are_not_taken_for_deleted_ones() {
    let root = tempfile::tempdir().unwrap();
    let data_dir = root.path();
    make_partition(data_dir, "topic-0", TOPIC, &batches(0, 20));
    fs::write(data_dir.join(LOG_START_OFFSETS), "0\n1\ntopic 0 50\n").unwrap();
    let log = data_dir.join("topic-0/00000000000000000000.log");
    for end in [20, 40, 60] {
        fs::write(&log, batches(0, end)).unwrap();
        let recovered = recover_all(data_dir, &image(1), false);
        let log = recovered[0][0].state.log();
        assert_eq!(log.log_end_offset(), Offset(end));
        assert_eq!(log.log_start_offset(), Offset(0));
    }
}

#[test]
fn stray_partitions_have_no_reserved_space() {
    let root = tempfile::tempdir().unwrap();
    let whole = batches(0, 20);
    make_partition(
        root.path(),
        "gone-0",
        TOPIC,
        &with_zeros(whole.clone(), 65536),
    );
    let damaged = [&whole[..], &[0; 100], b"damaged"].concat();
    make_partition(root.path(), "gone-1", TOPIC, &damaged);
    recover_all(root.path(), &image(1), false);
    let names = fs::read_dir(root.path()).unwrap();
    let mut kept: Vec<PathBuf> = names.map(|entry| entry.unwrap().path()).collect();
    kept.sort_unstable();
    assert_eq!(kept.len(), 2);
    for (directory, expected) in kept.iter().zip([whole, damaged]) {
        let log = fs::read(directory.join("00000000000000000000.log")).unwrap();
        assert_eq!(log, expected, "{}", directory.display());
    }
}

#[test]
fn the_copy_of_a_move_is_removed_only_if_the_partition_has_its_directory() {
    let root = tempfile::tempdir().unwrap();
    make_partition(root.path(), "topic-0", TOPIC, &batches(0, 30));
    for partition in [0, 1] {
        let name = format!("topic-{partition}.{:032x}-future", 7);
        make_partition(root.path(), &name, TOPIC, &batches(0, 20));
    }
    recover_all(root.path(), &image(2), false);
    let names = fs::read_dir(root.path()).unwrap();
    let mut kept: Vec<PathBuf> = names.map(|entry| entry.unwrap().path()).collect();
    kept.sort_unstable();
    let [own, copy] = &kept[..] else {
        panic!("{kept:?}")
    };
    assert!(own.ends_with("topic-0") && copy.to_string_lossy().ends_with("-stray"));
    let log = fs::read(copy.join("00000000000000000000.log")).unwrap();
    assert_eq!(log, batches(0, 20));
}

fn offsets_image(partitions: i32) -> ClusterImage {
    let image = image(0);
    let id = TopicId([9; 16]);
    let mut records = vec![testing::topic(id, CONSUMER_OFFSETS)];
    records.extend((0..partitions).map(|index| testing::partition(id, index, 0)));
    image.apply(&records).unwrap()
}

fn committed(offset: i64) -> CommittedOffset {
    CommittedOffset {
        offset: Offset(offset),
        leader_epoch: LeaderEpoch(0),
        metadata: "".into(),
        commit_timestamp: TimestampMs(0),
        expire_timestamp: None,
        topic_id: TOPIC,
    }
}

/// The groups of a partition with the offsets that they have committed.
fn offsets_in(data_dir: &Path, partition: i32) -> Vec<(String, i64)> {
    let log = data_dir.join(format!("{CONSUMER_OFFSETS}-{partition}/{:020}.log", 0));
    let bytes = fs::read(log).unwrap_or_default();
    let mut groups = std::collections::BTreeMap::new();
    for batch in Batches::new(&bytes).map_while(Result::ok) {
        for record in batch.records(batch.payload()).flatten() {
            let Ok(RecordKey::OffsetCommit { group, .. }) = RecordKey::decode(record.key.unwrap())
            else {
                panic!("only offsets were written")
            };
            let value = record
                .value
                .map(|value| CommittedOffset::decode(value).unwrap());
            groups.insert(group.to_owned(), value.map(|value| value.offset.get()));
        }
    }
    let live = groups.into_iter();
    live.filter_map(|(group, offset)| Some((group, offset?)))
        .collect()
}

const PARTITIONS: i32 = 5;

/// Writes the offsets of some groups as an early release did. Returns the groups. Each one has committed its index in the
/// list.
fn write_early_groups(data_dir: &Path) -> Vec<String> {
    // An early release used the lower 31 bits of the hash.
    let early = |hash: i32| (hash & i32::MAX) % PARTITIONS;
    let hash = |id: &str| {
        id.bytes().fold(0i32, |hash, unit| {
            hash.wrapping_mul(31).wrapping_add(i32::from(unit))
        })
    };
    let all: Vec<String> = (0..40)
        .map(|n| format!("consumers-of-{}", n * 7919))
        .collect();
    let mut logs = vec![(BatchBuilder::new(), 0); PARTITIONS as usize];
    for (n, group) in all.iter().enumerate() {
        let (log, count) = &mut logs[early(hash(group)) as usize];
        let offset = committed(n as i64);
        for record in [
            offset_record(group, "topic", PartitionIndex(0), &committed(0)),
            offset_record(group, "topic", PartitionIndex(0), &offset),
            offset_record("gone", "topic", PartitionIndex(0), &offset),
            offset_tombstone("gone", "topic", PartitionIndex(0)),
        ] {
            log.push(NOW.wall, Some(&record.key), record.value.as_deref(), &[]);
            *count += 1;
        }
    }
    for (partition, (log, _)) in logs.iter().enumerate().filter(|(_, (_, count))| *count > 0) {
        let name = format!("{CONSUMER_OFFSETS}-{partition}");
        let log = with_zeros(log.build().unwrap(), 65536);
        make_partition(data_dir, &name, TopicId([9; 16]), &log);
    }
    all
}

#[test]
fn groups_of_early_releases_move_to_where_kafka_looks_for_them() {
    let root = tempfile::tempdir().unwrap();
    let data_dir = root.path();
    let all = write_early_groups(data_dir);
    let log_dirs = LogDirs::one(data_dir, true);
    let image = offsets_image(PARTITIONS);
    let recovery = Recovery {
        log_dirs: &log_dirs,
        image: &image,
        shards: 1,
        now: NOW,
    };
    let check = || {
        let mut found = 0;
        for partition in 0..PARTITIONS {
            for (group, offset) in offsets_in(data_dir, partition) {
                assert_eq!(
                    partition_for(&group, PARTITIONS).get(),
                    partition,
                    "{group}"
                );
                assert_eq!(all[offset as usize], group);
                found += 1;
            }
        }
        assert_eq!(found, all.len());
    };
    assert_eq!(groups::place(&recovery).unwrap(), []);
    check();
    let size = |partition: i32| {
        let log = data_dir.join(format!("{CONSUMER_OFFSETS}-{partition}/{:020}.log", 0));
        fs::metadata(log).map_or(0, |log| log.len())
    };
    let sizes: Vec<_> = (0..PARTITIONS).map(size).collect();
    // Without the mark, the next start finds nothing to move.
    fs::remove_file(data_dir.join(crate::log::files::GROUPS_PLACED)).unwrap();
    groups::place(&recovery).unwrap();
    assert_eq!(sizes, (0..PARTITIONS).map(size).collect::<Vec<_>>());
    let recovered = recovery.run(&[]).unwrap();
    assert!(
        recovered[0]
            .iter()
            .all(|it| it.state.unavailable().is_none())
    );
    check();
}

#[test]
fn groups_of_a_damaged_partition_move_once_it_is_repaired() {
    let root = tempfile::tempdir().unwrap();
    let data_dir = root.path();
    let all = write_early_groups(data_dir);
    let damaged = data_dir.join(format!("{CONSUMER_OFFSETS}-1"));
    let (log, point) = (
        damaged.join("00000000000000000000.log"),
        damaged.join(RECOVERY_POINT),
    );
    let records = fs::read(&log).unwrap();
    fs::remove_file(&log).unwrap();
    fs::write(&point, format_recovery_point(Offset(5))).unwrap();
    let log_dirs = LogDirs::one(data_dir, true);
    let recovery = Recovery {
        log_dirs: &log_dirs,
        image: &offsets_image(PARTITIONS),
        shards: 1,
        now: NOW,
    };
    for _ in 0..2 {
        let waiting = groups::place(&recovery).unwrap();
        let [waiting] = waiting[..] else {
            panic!("one partition waits for the damaged one, not {waiting:?}");
        };
        let recovered = recovery.run(&[waiting]).unwrap().remove(0);
        let is_offline = |it: &&RecoveredPartition| it.state.unavailable().is_some();
        let offline = recovered.iter().filter(is_offline);
        let offline: BTreeSet<_> = offline.map(|it| it.id.partition.get()).collect();
        assert_eq!(offline, BTreeSet::from([1, waiting.get()]));
        // No group is found in a wrong partition that serves.
        for partition in (0..PARTITIONS).filter(|it| !offline.contains(it)) {
            for (group, offset) in offsets_in(data_dir, partition) {
                let home = partition_for(&group, PARTITIONS).get();
                assert!(home == partition || home == 1, "{group}");
                assert_eq!(all[offset as usize], group);
            }
        }
    }
    fs::write(&log, records).unwrap();
    fs::remove_file(&point).unwrap();
    assert_eq!(groups::place(&recovery).unwrap(), []);
    let placed = (0..PARTITIONS).flat_map(|partition| offsets_in(data_dir, partition));
    let placed: BTreeSet<_> = placed.map(|(group, _)| group).collect();
    assert_eq!(placed, all.into_iter().collect());
    assert_eq!(groups::place(&recovery).unwrap(), []);
}

/// The number of partitions has changed, so earlier commits are in another partition.
#[test]
fn an_earlier_offset_does_not_replace_the_latest_when_groups_move() {
    let root = tempfile::tempdir().unwrap();
    let data_dir = root.path();
    let groups = ["b", "a"];
    for partition in 0..2 {
        assert_eq!(partition_for(groups[partition], 2).get(), partition as i32);
        let mut log = BatchBuilder::new();
        for (group, offset) in [(groups[partition], 9), (groups[1 - partition], 5)] {
            let record = offset_record(group, "topic", PartitionIndex(0), &committed(offset));
            let written = TimestampMs(NOW.wall.0 - 100 + offset);
            log.push(written, Some(&record.key), record.value.as_deref(), &[]);
        }
        let name = format!("{CONSUMER_OFFSETS}-{partition}");
        make_partition(data_dir, &name, TopicId([9; 16]), &log.build().unwrap());
    }
    let recovery = Recovery {
        log_dirs: &LogDirs::one(data_dir, true),
        image: &offsets_image(2),
        shards: 1,
        now: NOW,
    };
    groups::place(&recovery).unwrap();
    for (partition, group) in (0..).zip(groups) {
        assert_eq!(offsets_in(data_dir, partition), [(group.to_owned(), 9)]);
    }
}

/// A message in format 0 or 1, without a key.
fn message(offset: i64, magic: u8) -> Vec<u8> {
    let timestamp = vec![0; 8 * usize::from(magic)];
    let body = [
        &[magic, 0][..],
        &timestamp,
        &[0xff; 4],
        &[0, 0, 0, 3],
        b"old",
    ]
    .concat();
    let mut checksum = flate2::Crc::new();
    checksum.update(&body);
    let numbers = [body.len() as u32 + 4, checksum.sum()].map(u32::to_be_bytes);
    [&offset.to_be_bytes()[..], numbers.as_flattened(), &body].concat()
}

#[test]
fn old_messages_are_found_in_every_segment() {
    let (new, long) = (batches(0, 10), batches(0, 2000));
    for magic in [0, 1] {
        let old = message(2000, magic);
        let mut damaged = batches(2000, 2010);
        damaged[16] = magic;
        for (first, second, is_old) in [
            (&[][..], old.clone(), true),
            (&new, old.clone(), true),
            (&new, [batches(2000, 2010), old.clone()].concat(), true),
            (&new, damaged, false),
            (&new, vec![0; 4096], false),
        ] {
            let bench = Bench::new();
            bench.write(0, FileKind::Log, first);
            bench.write(2000, FileKind::Log, &second);
            assert_eq!(old_format::is_in(bench.root.path()).unwrap(), is_old);
        }
        let bench = Bench::new();
        bench.write(0, FileKind::Log, &long);
        bench.seal(0, 2000);
        bench.patch(0, long.len() as u64, &old);
        assert!(old_format::is_in(bench.root.path()).unwrap());
    }
}

#[test]
fn recovery_neither_cuts_old_messages_nor_advises_that() {
    let log = [batches(0, 2000), message(2000, 1)].concat();
    for synced in [0, 2001] {
        let bench = Bench::new();
        bench.write(0, FileKind::Log, &log);
        bench.sync_up_to(synced);
        let refusal = bench.recover(None).map(drop).unwrap_err().to_string();
        assert!(refusal.ends_with(old_format::ADVICE), "{refusal}");
        assert_eq!(bench.len(0), log.len() as u64);
    }
}
