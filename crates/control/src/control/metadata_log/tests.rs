use std::sync::Arc;

use super::*;
use crate::base::{PartitionIndex, ProducerId, TopicId};
use crate::kraft::METADATA_VERSION;
use crate::metadata::config::BrokerConfig;
use crate::metadata::testing::{self, empty_image};
use crate::protocol::messages::metadata_records::{
    BeginTransactionRecord, ConfigRecord, FeatureLevelRecord, NoOpRecord, PartitionRecord,
    ProducerIdsRecord,
};

const NOW: TimestampMs = TimestampMs(1_700_000_000_000);

fn load(directory: &Path) -> Result<Loaded, MetadataLogError> {
    let previewed = MetadataLog::preview(directory, empty_image(2));
    let loaded = MetadataLog::load(directory, empty_image(2), NOW);
    // `ringlog check` must report the same as the start.
    let expected = loaded.as_ref().map(|loaded| names(loaded.image()));
    assert_eq!(
        previewed
            .map(|image| names(&image))
            .map_err(|why| why.to_string()),
        expected.map_err(|why| why.to_string())
    );
    loaded
}

fn open(directory: &Path) -> Result<(MetadataLog, ClusterImage), MetadataLogError> {
    load(directory)?.lead(NOW)
}

/// The log of a new cluster, in a directory of its own.
fn founded() -> (tempfile::TempDir, MetadataLog, ClusterImage) {
    let root = tempfile::tempdir().unwrap();
    let (log, image) = open(root.path()).unwrap();
    (root, log, image)
}

/// The directory of a new cluster that has stopped after these changes.
fn written(changes: &[Vec<Record>]) -> tempfile::TempDir {
    let (root, mut log, _) = founded();
    append(&mut log, changes);
    root
}

fn level(feature_level: i16) -> Vec<Record> {
    let name = METADATA_VERSION.to_owned();
    vec![Record::FeatureLevel(FeatureLevelRecord {
        name,
        feature_level,
    })]
}

fn topic(n: u8) -> Vec<Record> {
    let id = TopicId([n; 16]);
    let name = format!("topic-{n}");
    vec![testing::topic(id, &name), testing::partition(id, 0, -1)]
}

fn remove_topic(n: u8) -> Vec<Record> {
    vec![testing::remove_topic(TopicId([n; 16]))]
}

fn append(log: &mut MetadataLog, changes: &[Vec<Record>]) {
    log.append(changes, NOW).unwrap();
}

fn names(image: &ClusterImage) -> Vec<String> {
    image.topics().map(|topic| topic.name.to_string()).collect()
}

/// The log's files: segments and snapshots.
fn files(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap();
    let mut names: Vec<String> = entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .filter(|name| name.starts_with('0'))
        .collect();
    names.sort_unstable();
    names
}

/// A copy of a directory, as after a crash.
fn copy(directory: &Path) -> tempfile::TempDir {
    let root = tempfile::tempdir().unwrap();
    for entry in fs::read_dir(directory).unwrap() {
        let entry = entry.unwrap();
        fs::copy(entry.path(), root.path().join(entry.file_name())).unwrap();
    }
    root
}

const FIRST: &str = "00000000000000000000.log";
const FORMATTED: &str = "00000000000000000000-0000000000.checkpoint";

#[test]
fn what_was_appended_is_there_after_a_restart() {
    let root = tempfile::tempdir().unwrap();
    let directory = root.path().join("metadata");
    let (mut log, image) = open(&directory).unwrap();
    assert_eq!(names(&image), Vec::<String>::new());
    assert_eq!(files(&directory), [FORMATTED, FIRST]);
    let begin = log.next_offset;
    assert_eq!(image.version(), begin.get());
    append(&mut log, &[topic(1), topic(2), remove_topic(1)]);
    append(&mut log, &[]);
    drop(log);
    // Each start adds the record of its epoch.
    let (mut log, image) = open(&directory).unwrap();
    assert_eq!(names(&image), ["topic-2"]);
    assert_eq!(
        (log.next_offset, log.epoch),
        (begin.plus(6), LeaderEpoch(2))
    );
    append(&mut log, &[topic(3)]);
    drop(log);
    let (_, image) = open(&directory).unwrap();
    assert_eq!(names(&image), ["topic-2", "topic-3"]);
    assert_eq!(image.version(), begin.get() + 9);
    let epochs = fs::read_to_string(directory.join(LEADER_EPOCHS)).unwrap();
    assert_eq!(epochs, "0\n3\n1 0\n2 15\n3 18\n");
}

#[test]
fn a_change_is_there_as_a_whole_or_not_at_all() {
    let (root, mut log, _) = founded();
    append(&mut log, &[topic(1)]);
    let before = log.position;
    append(&mut log, &[topic(2)]);
    drop(log);
    let path = root.path().join(FIRST);
    let whole = fs::read(&path).unwrap();
    let point = root.path().join(RECOVERY_POINT);
    for end in before as usize..whole.len() {
        let crashed = copy(root.path());
        let (path, point) = (
            crashed.path().join(FIRST),
            crashed.path().join(RECOVERY_POINT),
        );
        fs::write(&path, &whole[..end]).unwrap();
        // Synced batches are never an incomplete write.
        let refused = open(crashed.path()).unwrap_err();
        assert!(matches!(refused, MetadataLogError::Missing { .. }));
        assert_eq!(fs::read(&path).unwrap(), whole[..end]);
        fs::remove_file(&point).unwrap();
        let (mut log, image) = open(crashed.path()).unwrap();
        assert_eq!(names(&image), ["topic-1"], "cut at {end}");
        append(&mut log, &[topic(3)]);
        drop(log);
        assert_eq!(
            names(&open(crashed.path()).unwrap().1),
            ["topic-1", "topic-3"]
        );
    }
    assert!(point.exists() && path.exists());
}

#[test]
fn damage_that_is_no_torn_end_stops_the_start() {
    let root = written(&[topic(1), topic(2), topic(3)]);
    let path = root.path().join(FIRST);
    let mut bytes = fs::read(&path).unwrap();
    bytes[80] ^= 1;
    fs::write(&path, &bytes).unwrap();
    let error = open(root.path()).unwrap_err().to_string();
    assert!(
        error.contains("is damaged at byte 0") && !error.contains('\n'),
        "{error}"
    );
    assert_eq!(fs::read(&path).unwrap(), bytes);
}

/// A power cut may keep later sectors of a write and lose earlier ones.
#[test]
fn a_lost_sector_of_changes_that_were_not_synced_stops_no_start() {
    let (root, mut log, _) = founded();
    append(&mut log, &[topic(1)]);
    let (before, synced) = (log.position as usize, log.next_offset);
    append(&mut log, &(2..40).map(topic).collect::<Vec<_>>());
    drop(log);
    let path = root.path().join(FIRST);
    let whole = fs::read(&path).unwrap();
    let point = root.path().join(RECOVERY_POINT);
    fs::write(&point, format_recovery_point(synced)).unwrap();
    let mut sectors = (0..whole.len()).step_by(512);
    let first = sectors.position(|sector| sector + 512 > before).unwrap();
    for sector in first..whole.len() / 512 {
        let crashed = copy(root.path());
        let mut torn = whole.clone();
        torn[before.max(sector * 512)..(sector + 1) * 512].fill(0);
        fs::write(crashed.path().join(FIRST), torn).unwrap();
        let (mut log, image) = open(crashed.path()).unwrap();
        assert_eq!(names(&image)[0], "topic-1");
        append(&mut log, &[topic(50)]);
        drop(log);
        let (_, image) = open(crashed.path()).unwrap();
        assert!(image.topic("topic-50").is_some());
    }
}

#[test]
fn a_snapshot_takes_the_place_of_what_it_tells() {
    let (root, mut log, image) = founded();
    append(&mut log, &[topic(1), topic(2)]);
    let image = image.apply(&[topic(1), topic(2)].concat()).unwrap();
    log.snapshot(&image, NOW).unwrap();
    assert!(!log.wants_snapshot());
    append(&mut log, &[topic(3)]);
    drop(log);
    let expected = [
        "00000000000000000014-0000000001.checkpoint",
        "00000000000000000014.log",
    ];
    assert_eq!(files(root.path()), expected);
    let (log, image) = open(root.path()).unwrap();
    assert_eq!(names(&image), ["topic-1", "topic-2", "topic-3"]);
    assert_eq!(log.next_offset, Offset(17));
    assert_eq!(image.version(), 17);
}

/// Checks every state of the directory after a crash during a snapshot.
#[test]
fn a_crash_at_any_step_of_a_snapshot_costs_nothing() {
    let (root, mut log, image) = founded();
    append(&mut log, &[topic(1), topic(2)]);
    let image = image.apply(&[topic(1), topic(2)].concat()).unwrap();
    let before = copy(root.path());
    log.snapshot(&image, NOW).unwrap();
    drop(log);
    let snapshot = "00000000000000000014-0000000001.checkpoint";
    let bytes = fs::read(root.path().join(snapshot)).unwrap();
    let torn = format!("{snapshot}.0.tmp");
    let steps: [&[(&str, &[u8])]; 3] = [
        &[(&torn, &bytes[..20])],
        &[(snapshot, &bytes)],
        &[(snapshot, &bytes), ("00000000000000000014.log", &[])],
    ];
    for (step, contents) in steps.into_iter().enumerate() {
        let crashed = copy(before.path());
        for (name, bytes) in contents {
            fs::write(crashed.path().join(name), bytes).unwrap();
        }
        let (mut log, image) = open(crashed.path()).unwrap();
        assert_eq!(names(&image), ["topic-1", "topic-2"], "step {step}");
        assert_eq!(log.next_offset, Offset(15), "step {step}");
        append(&mut log, &[topic(3)]);
        drop(log);
        let (log, image) = open(crashed.path()).unwrap();
        assert_eq!(
            names(&image),
            ["topic-1", "topic-2", "topic-3"],
            "step {step}"
        );
        assert_eq!(log.next_offset, Offset(18));
        let is_torn = |name: &String| name.ends_with(".tmp");
        assert!(!files(crashed.path()).iter().any(is_torn), "step {step}");
    }
}

#[test]
fn changes_after_a_snapshot_whose_segment_has_failed_are_kept() {
    let (root, mut log, image) = founded();
    // This file can be opened, but not synced.
    std::os::unix::fs::symlink("/dev/null", log_path(root.path(), log.next_offset)).unwrap();
    log.snapshot(&image, NOW).unwrap_err();
    append(&mut log, &[topic(1)]);
    drop(log);
    let (_, image) = open(root.path()).unwrap();
    assert_eq!(names(&image), ["topic-1"]);
}

#[test]
fn a_missing_file_is_noticed() {
    let (root, mut log, image) = founded();
    log.snapshot(&image, NOW).unwrap();
    append(&mut log, &[topic(2)]);
    drop(log);
    fs::remove_file(
        root.path()
            .join("00000000000000000010-0000000001.checkpoint"),
    )
    .unwrap();
    assert!(matches!(
        open(root.path()),
        Err(MetadataLogError::Gap { .. })
    ));
}

#[test]
fn a_snapshot_without_its_end_is_refused() {
    let (root, mut log, image) = founded();
    log.snapshot(&image, NOW).unwrap();
    drop(log);
    let path = root
        .path()
        .join("00000000000000000010-0000000001.checkpoint");
    let bytes = fs::read(&path).unwrap();
    // The footer is a batch of 75 bytes.
    fs::write(&path, &bytes[..bytes.len() - 75]).unwrap();
    let error = open(root.path()).unwrap_err().to_string();
    assert!(error.contains("the end is missing"), "{error}");
}

/// Kafka does not sync its snapshots, so one may be empty after a power cut.
#[test]
fn an_empty_snapshot_is_no_empty_cluster() {
    let (root, mut log, image) = founded();
    let formatted = fs::read(root.path().join(FORMATTED)).unwrap();
    append(&mut log, &[topic(1)]);
    log.snapshot(&image.apply(&topic(1)).unwrap(), NOW).unwrap();
    drop(log);
    fs::write(root.path().join(FORMATTED), formatted).unwrap();
    let snapshot = root
        .path()
        .join("00000000000000000012-0000000001.checkpoint");
    for empty in [0, 4096] {
        assert!(snapshot.exists());
        fs::write(&snapshot, vec![0; empty]).unwrap();
        let error = open(root.path()).unwrap_err().to_string();
        assert!(error.contains("the end is missing"), "{error}");
    }
}

#[test]
fn a_snapshot_is_due_when_the_log_has_grown() {
    let (root, mut log, mut image) = founded();
    let mut next_producer_id = 0;
    while !log.wants_snapshot() {
        let mut change = || {
            next_producer_id += 1;
            vec![Record::ProducerIds(ProducerIdsRecord {
                next_producer_id,
                ..ProducerIdsRecord::default()
            })]
        };
        let changes: Vec<Vec<Record>> = (0..10_000).map(|_| change()).collect();
        append(&mut log, &changes);
        image = image.apply(&changes.concat()).unwrap();
    }
    log.snapshot(&image, NOW).unwrap();
    assert!(!log.wants_snapshot());
    drop(log);
    let (_, image) = open(root.path()).unwrap();
    assert_eq!(image.next_producer_id(), ProducerId(next_producer_id));
}

/// A change of `metadata.version` decides how the changes after it are written, also those of the same write.
#[test]
fn records_follow_the_metadata_version() {
    let (root, mut log, _) = founded();
    append(&mut log, &[level(7), topic(1), level(33), topic(2)]);
    assert_eq!(log.metadata_version, 33);
    append(&mut log, &[level(20)]);
    assert_eq!(log.metadata_version, 20);
    drop(log);
    let (log, image) = open(root.path()).unwrap();
    assert_eq!((log.metadata_version, image.metadata_version()), (20, 20));
    assert_eq!(names(&image), ["topic-1", "topic-2"]);
}

#[test]
fn an_unfinished_transaction_is_aborted() {
    let (root, mut log, _) = founded();
    let begin = Record::BeginTransaction(BeginTransactionRecord::default());
    append(&mut log, &[[vec![begin], topic(1)].concat()]);
    drop(log);
    let (mut log, image) = open(root.path()).unwrap();
    assert_eq!(names(&image), Vec::<String>::new());
    append(&mut log, &[topic(2)]);
    drop(log);
    assert_eq!(names(&open(root.path()).unwrap().1), ["topic-2"]);
}

#[test]
fn another_writer_ends_all_changes() {
    let root = tempfile::tempdir().unwrap();
    for file in [FIRST, QUORUM_STATE] {
        let (mut log, _) = open(root.path()).unwrap();
        append(&mut log, &[vec![Record::NoOp(NoOpRecord {})]]);
        let path = root.path().join(file);
        let before = fs::read(&path).unwrap();
        fs::write(&path, [&before[..], b"x"].concat()).unwrap();
        let refused = log.append(&[topic(1)], NOW).unwrap_err();
        assert!(matches!(refused, MetadataLogError::Taken { .. }));
        fs::write(&path, before).unwrap();
        let refused = log.append(&[topic(1)], NOW).unwrap_err();
        assert!(matches!(refused, MetadataLogError::Poisoned));
    }
}

#[test]
fn a_state_that_cannot_be_read_for_a_moment_ends_no_changes() {
    let (root, mut log, _) = founded();
    let (path, aside) = (root.path().join(QUORUM_STATE), root.path().join("aside"));
    fs::rename(&path, &aside).unwrap();
    fs::create_dir(&path).unwrap();
    let refused = log.append(&[topic(1)], NOW).unwrap_err();
    assert!(matches!(refused, MetadataLogError::Io { .. }));
    fs::remove_dir(&path).unwrap();
    fs::rename(&aside, &path).unwrap();
    append(&mut log, &[topic(1)]);
}

/// A log that this node may not continue stays unchanged.
#[test]
fn logs_of_others_are_refused_and_left_alone() {
    let elsewhere = Record::Partition(PartitionRecord {
        partition_id: 0,
        topic_id: TopicId([1; 16]),
        replicas: vec![1, 2],
        ..PartitionRecord::default()
    });
    let formatted = encode_snapshot(&Quorum::default(), level(34), 33, LeaderEpoch(0), NOW);
    let root = tempfile::tempdir().unwrap();
    fs::write(root.path().join(FORMATTED), formatted.unwrap()).unwrap();
    let error = load(root.path()).unwrap_err();
    assert!(matches!(error, MetadataLogError::MetadataVersion(34)));

    let cluster = vec![topic(1).remove(0), elsewhere];
    let mut tiered = topic(1);
    tiered.push(Record::Config(ConfigRecord {
        resource_type: 2,
        resource_name: "topic-1".to_owned(),
        name: "remote.storage.enable".to_owned(),
        value: Some("true".to_owned()),
    }));
    for (change, why) in [
        (
            cluster,
            "partition 0 of topic topic-1 has replicas on the nodes 1, 2",
        ),
        (level(34), "the cluster has metadata.version 34"),
        (tiered, "topic topic-1 has tiered storage"),
    ] {
        let root = written(&[change]);
        let contents = |name: &String| fs::read(root.path().join(name)).unwrap();
        let before: Vec<_> = files(root.path()).iter().map(contents).collect();
        let error = load(root.path()).unwrap_err().to_string();
        assert!(error.starts_with(why) && !error.contains('\n'), "{error}");
        let after: Vec<_> = files(root.path()).iter().map(contents).collect();
        assert!(before == after);
    }
    let root = written(&[]);
    let moved = empty_image(1).on_node("c", testing::broker("h"), TopicId([9; 16]), 1);
    let error = MetadataLog::load(root.path(), moved, NOW).unwrap_err();
    assert!(
        error.to_string().contains("restore the line directory.id="),
        "{error}"
    );
}

/// A metadata log of Ringlog 0.1. It has created `orders` with 3 partitions and a setting, deleted another topic,
/// allocated producer ids and started twice.
const EARLIER: &[u8] = include_bytes!("tests/earlier.log");

#[test]
fn the_log_of_an_earlier_release_is_taken_over_once() {
    let root = tempfile::tempdir().unwrap();
    fs::write(root.path().join(FIRST), EARLIER).unwrap();
    let interrupted = copy(root.path());
    drop(load(root.path()).unwrap());
    // The state after a crash before the earlier files were removed.
    let converted = files(root.path());
    assert_eq!(converted.len(), 1);
    for name in &converted {
        fs::copy(root.path().join(name), interrupted.path().join(name)).unwrap();
    }
    for directory in [root.path(), interrupted.path()] {
        let (mut log, image) = open(directory).unwrap();
        check_earlier(&image);
        append(&mut log, &[topic(1)]);
        drop(log);
        let (_, image) = open(directory).unwrap();
        assert!(image.topic("topic-1").is_some());
        check_earlier(&image);
    }
}

#[test]
fn an_earlier_log_that_lacks_changes_is_left_alone() {
    let root = tempfile::tempdir().unwrap();
    fs::write(root.path().join(FIRST), EARLIER).unwrap();
    let synced = format_recovery_point(Offset(1000));
    fs::write(root.path().join(RECOVERY_POINT), synced).unwrap();
    let error = load(root.path()).unwrap_err();
    assert!(matches!(error, MetadataLogError::Missing { .. }));
    assert_eq!(files(root.path()), [FIRST]);
}

#[test]
fn settings_that_name_only_this_controller_start_a_new_cluster_and_keep_it() {
    for earlier in [false, true] {
        let root = tempfile::tempdir().unwrap();
        if earlier {
            fs::write(root.path().join(FIRST), EARLIER).unwrap();
        }
        for _ in 0..2 {
            let loaded = MetadataLog::load(root.path(), only_voter(), NOW).unwrap();
            assert_eq!(loaded.image().topic("orders").is_some(), earlier);
            drop(loaded.lead(NOW).unwrap());
        }
    }
}

#[test]
fn a_voter_of_a_larger_quorum_is_refused_whatever_its_settings_say() {
    for has_led in [false, true] {
        let root = tempfile::tempdir().unwrap();
        let load = || MetadataLog::load(root.path(), only_voter(), NOW);
        if has_led {
            drop(load().unwrap().lead(NOW).unwrap());
        }
        let state = r#"{"leaderEpoch":1,"currentVoters":[{"voterId":1},{"voterId":2}]}"#;
        fs::write(root.path().join("quorum-state"), state).unwrap();
        let error = load().map(drop).unwrap_err().to_string();
        assert!(error.contains("several controllers"), "{error}");
    }
}

#[test]
fn a_node_that_was_formatted_to_join_a_quorum_founds_no_cluster() {
    let by_address = || node_with("controller.quorum.bootstrap.servers", "a:9093");
    // A start that ends before its first batch leaves what `kafka-storage format` writes.
    let formatted = |image| {
        let root = tempfile::tempdir().unwrap();
        let loaded = MetadataLog::load(root.path(), image, NOW).unwrap();
        drop(loaded.lead(NOW).unwrap());
        assert!(MetadataLog::load(root.path(), by_address(), NOW).is_ok());
        for name in [FIRST, QUORUM_STATE, RECOVERY_POINT] {
            let _ = fs::remove_file(root.path().join(name));
        }
        root
    };
    let (standalone, without_voters) = (formatted(by_address()), formatted(only_voter()));
    assert!(MetadataLog::load(standalone.path(), by_address(), NOW).is_ok());
    assert!(MetadataLog::load(without_voters.path(), only_voter(), NOW).is_ok());
    let refused = MetadataLog::load(without_voters.path(), by_address(), NOW);
    let error = refused.map(drop).unwrap_err().to_string();
    assert!(error.contains("without initial controllers"), "{error}");
}

/// The empty image of a node whose settings name it as the only controller.
fn only_voter() -> ClusterImage {
    node_with("controller.quorum.voters", "1@a:9093")
}

fn node_with(setting: &str, value: &str) -> ClusterImage {
    let settings = BrokerConfig::parse(&[(setting, value)]).unwrap().0;
    let empty = ClusterImage::empty(Arc::new(settings));
    empty.on_node("c", testing::broker("h"), TopicId([0xd1; 16]), 1)
}

fn check_earlier(image: &ClusterImage) {
    let orders = image.topic("orders").expect("the topic is kept");
    assert_eq!(orders.partitions.len(), 3);
    assert_eq!(orders.overrides["retention.ms"], "86400000");
    assert!(image.topic("gone").is_none());
    assert_eq!(image.next_producer_id(), ProducerId(1000));
    let first = image.partition(orders.id, PartitionIndex(0)).unwrap();
    assert_eq!(first.leader_epoch, LeaderEpoch(1));
}

#[test]
fn a_start_does_not_trust_the_page_cache() {
    let directory = tempfile::tempdir().unwrap();
    let path = load::log_path(directory.path(), Offset::ZERO);
    let mut batch = crate::protocol::records::BatchBuilder::new();
    batch.push(NOW, None, Some(&[7; 100_000]), &[]);
    crate::io::segment_file::assert_bypasses_cache(&path, &batch.build().unwrap(), || {
        let skip = |_: &crate::protocol::records::BatchView<'_>| Ok::<(), load::ReadError>(());
        load::read_batches(&path, Offset::ZERO, skip).unwrap();
    });
}
