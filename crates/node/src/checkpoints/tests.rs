use super::*;

fn partition(topic: &str, log_start: Option<i64>) -> PartitionCheckpoint {
    PartitionCheckpoint {
        topic: topic.into(),
        topic_id: TopicId([1; 16]),
        partition: PartitionIndex(0),
        log_dir: TopicId::ZERO,
        recovery_point: Offset(20),
        high_watermark: Offset(10),
        log_start: log_start.map(Offset),
    }
}

#[test]
fn a_partition_is_forgotten_before_its_name_is_free() {
    let directory = tempfile::tempdir().unwrap();
    let file = |name: &str| fs::read_to_string(directory.path().join(name)).unwrap();
    fs::write(
        directory.path().join(LOG_START_OFFSETS),
        "0\n2\na 0 5\nb 0 7\n",
    )
    .unwrap();
    fs::write(directory.path().join(CLEANER_OFFSETS), "").unwrap();
    let checkpoints = Checkpoints::read(directory.path(), false);
    let index = PartitionIndex(0);
    assert_eq!(checkpoints.log_start("a", index), Some(Offset(5)));
    checkpoints.forget("a", index).unwrap();
    assert_eq!(file(LOG_START_OFFSETS), "0\n1\nb 0 7\n");
    assert_eq!(checkpoints.log_start("a", index), None);
    checkpoints.retain(|topic, _| topic == "a").unwrap();
    assert_eq!(file(LOG_START_OFFSETS), "0\n0\n");
    assert_eq!(file(CLEANER_OFFSETS), "");
}

#[test]
fn nothing_that_was_not_closed_is_left_under_the_mark() {
    let directory = tempfile::tempdir().unwrap();
    let deleted = directory.path().join(format!("a-0.{:032x}-delete", 5));
    fs::create_dir(&deleted).unwrap();
    fs::write(deleted.join("00000000000000000000.log"), [0; 4096]).unwrap();
    let checkpoints = Checkpoints::read(directory.path(), false);
    let open = directory.path().join("b-0");
    fs::create_dir(&open).unwrap();
    assert!(!checkpoints.mark_clean(3).unwrap());
    assert!(!directory.path().join(CLEAN_SHUTDOWN).exists());
    checkpoints.report(ShardId(0), vec![partition("b", None)]);
    assert!(checkpoints.mark_clean(3).unwrap());
    fs::remove_dir(open).unwrap();
    let left: Vec<_> = fs::read_dir(directory.path()).unwrap().collect();
    assert_eq!(left.len(), 1);
    let mark = fs::read_to_string(directory.path().join(CLEAN_SHUTDOWN)).unwrap();
    assert!(mark.contains(r#""brokerEpoch":3"#), "{mark}");
}

#[test]
fn reports_in_between_write_only_what_has_changed() {
    let directory = tempfile::tempdir().unwrap();
    let checkpoints = Checkpoints::read(directory.path(), false);
    let at = |topic, high_watermark| PartitionCheckpoint {
        topic_id: TopicId([topic; 16]),
        high_watermark: Offset(high_watermark),
        ..partition("a", None)
    };
    for (partition, expected) in [
        (at(1, 10), [true, true, true]),
        (at(1, 10), [false, false, false]),
        (at(1, 11), [true, false, false]),
        // The topic was created again.
        (at(2, 11), [true, true, true]),
    ] {
        checkpoints.report_high_watermarks(ShardId(0), vec![partition]);
        assert_eq!(checkpoints.is_outdated(), expected[0]);
        checkpoints.write_reported().unwrap();
        let files = [HIGH_WATERMARKS, RECOVERY_POINTS, CHECKPOINTED_TOPICS];
        let written = files.map(|name| fs::remove_file(directory.path().join(name)).is_ok());
        assert_eq!(written, expected);
    }
    checkpoints.report_high_watermarks(ShardId(0), vec![at(2, 12)]);
    fs::remove_dir(directory.path()).unwrap();
    assert!(checkpoints.write_reported().is_err());
    fs::create_dir(directory.path()).unwrap();
    checkpoints.write_reported().unwrap();
    let text = fs::read_to_string(directory.path().join(HIGH_WATERMARKS)).unwrap();
    assert_eq!(text, "0\n1\na 0 12\n");
}

#[test]
fn log_starts_only_move_forward() {
    let directory = tempfile::tempdir().unwrap();
    let checkpoints = Checkpoints::read(directory.path(), false);
    let start = |offset| OffsetCheckpoint {
        topic: "a".to_owned(),
        partition: PartitionIndex(0),
        offset: Offset(offset),
    };
    for (offset, expected) in [(5, 5), (3, 5), (8, 8)] {
        checkpoints.advance_log_starts(vec![start(offset)]).unwrap();
        let restarted = Checkpoints::read(directory.path(), false);
        let known = restarted.log_start("a", PartitionIndex(0));
        assert_eq!(known, Some(Offset(expected)));
    }
}

#[test]
fn partitions_that_were_not_closed_keep_their_start() {
    let directory = tempfile::tempdir().unwrap();
    let file = |name: &str| fs::read_to_string(directory.path().join(name)).unwrap();
    fs::write(
        directory.path().join(LOG_START_OFFSETS),
        "0\n2\na 0 5\nb 0 7\n",
    )
    .unwrap();
    let checkpoints = Checkpoints::read(directory.path(), false);
    checkpoints.report(ShardId(0), vec![partition("b", None)]);
    checkpoints.report(ShardId(1), vec![partition("c", Some(9))]);
    checkpoints.close().unwrap();
    assert_eq!(file(LOG_START_OFFSETS), "0\n2\na 0 5\nc 0 9\n");
    assert_eq!(file(RECOVERY_POINTS), "0\n2\nb 0 20\nc 0 20\n");
    assert_eq!(file(HIGH_WATERMARKS), "0\n2\nb 0 10\nc 0 10\n");
}

#[test]
fn a_deleted_topic_does_not_share_the_files_with_its_successor() {
    let directory = tempfile::tempdir().unwrap();
    let checkpoints = Checkpoints::read(directory.path(), false);
    let successor = PartitionCheckpoint {
        topic_id: TopicId([2; 16]),
        partition: PartitionIndex(1),
        ..partition("a", None)
    };
    checkpoints.report(ShardId(0), vec![partition("a", None)]);
    checkpoints.report(ShardId(1), vec![successor]);
    checkpoints.write_reported().unwrap();
    let written = fs::read_to_string(directory.path().join(HIGH_WATERMARKS));
    assert_eq!(written.unwrap(), "0\n1\na 1 10\n");
}

#[test]
fn a_move_sets_both_offsets_unless_the_name_is_taken() {
    let (directory, index) = (tempfile::tempdir().unwrap(), PartitionIndex(0));
    let checkpoints = Checkpoints::read(directory.path(), false);
    let stored = || {
        let restarted = Checkpoints::read(directory.path(), false);
        (
            restarted.log_start("a", index),
            restarted.compacted("a", index),
        )
    };
    for (start, compacted) in [(Some(Offset(9)), Some(Offset(5))), (Some(Offset(3)), None)] {
        checkpoints.expect("a", index, start, compacted).unwrap();
        assert_eq!(stored(), (start, compacted));
    }
    fs::create_dir(directory.path().join("a-0")).unwrap();
    checkpoints.forget("a", index).unwrap();
    assert!(
        checkpoints
            .expect("a", index, Some(Offset(9)), None)
            .is_err()
    );
    assert_eq!(stored(), (None, None));
}
