//! Logs that lack the file of a segment.

use super::*;

/// The segments 0, 100, 200 and 300, without one `.log`.
fn without(base: i64) -> Bench {
    let bench = Bench::new();
    for base in [0, 100, 200, 300] {
        bench.write(base, FileKind::Log, &batches(base, base + 100));
    }
    for base in [0, 100, 200] {
        bench.seal(base, base + 100);
    }
    bench.sync_up_to(400);
    fs::remove_file(bench.path(base, FileKind::Log)).unwrap();
    bench
}

/// The log start offset, and the ranges of damaged offsets.
fn found(job: &Job) -> (i64, Vec<(i64, i64)>) {
    let Ok(Found::Partition(log, tail)) = partition::recover(job, NOW) else {
        panic!("no log")
    };
    log.invariants();
    let damages = tail.damages.iter();
    let damages = damages.map(|it| (it.from.offset.0, it.to.offset.0));
    (log.log_start_offset().0, damages.collect())
}

#[test]
fn a_missing_segment_is_damage_at_every_start() {
    for (base, has_others, is_compacted, expected) in [
        (100, false, false, (0, vec![(100, 200)])),
        (100, true, true, (0, vec![(100, 200)])),
        (200, true, false, (0, vec![(200, 300)])),
        (0, true, false, (0, vec![(0, 100)])),
        (0, false, false, (0, vec![(0, 100)])),
    ] {
        let mut bench = without(base);
        bench.config.cleanup_compact = is_compacted;
        let job = Job {
            has_others,
            ..bench.job(None)
        };
        for _ in 0..2 {
            assert_eq!(found(&job), expected, "{base} {has_others}");
        }
    }
}

#[test]
fn a_segment_without_any_file_is_damage() {
    type Change = fn(&mut Job);
    fn accept(job: &mut Job) {
        fs::write(job.directory.join("00000000000000000100.gap"), "").unwrap();
    }
    fn trim(job: &mut Job) {
        job.log_start = Offset(150);
        fs::write(job.directory.join(LEADER_EPOCHS), "0\n1\n1 150\n").unwrap();
    }
    let cases: [(i64, Change, _); 11] = [
        (100, accept, (0, vec![])),
        (200, accept, (0, vec![(200, 300)])),
        (100, |_| {}, (0, vec![(100, 200)])),
        (200, |job| job.clean_end = None, (0, vec![(200, 300)])),
        (100, |job| job.has_others = false, (0, vec![(100, 200)])),
        (100, |job| job.config.cleanup_compact = true, (0, vec![])),
        (100, |job| job.compacted = Some(Offset(300)), (0, vec![])),
        (0, |_| {}, (0, vec![(0, 100)])),
        (0, trim, (150, vec![])),
        (0, |job| job.may_be_tiered = true, (100, vec![])),
        (0, |job| job.clean_end = None, (100, vec![])),
    ];
    for (case, (base, change, expected)) in cases.into_iter().enumerate() {
        let bench = without(base);
        for kind in [FileKind::Index, FileKind::TimeIndex, FileKind::Snapshot] {
            bench.write(base, kind, &[]);
            fs::remove_file(bench.path(base, kind)).unwrap();
        }
        fs::write(bench.root.path().join(LEADER_EPOCHS), "0\n1\n0 0\n").unwrap();
        let mut job = Job {
            has_others: true,
            ..bench.job(Some(400))
        };
        change(&mut job);
        for _ in 0..2 {
            assert_eq!(found(&job), expected, "case {case}");
        }
    }
}

#[test]
fn the_old_files_of_a_compaction_do_not_hide_a_loss() {
    let bench = without(100);
    for extension in ["log.deleted", "index.deleted", "timeindex.deleted"] {
        let old = bench.path(100, FileKind::Log).with_extension(extension);
        fs::write(old, "").unwrap();
    }
    assert_eq!(found(&bench.job(None)), (0, vec![(100, 200)]));
}

#[test]
fn a_segment_that_was_deleted_on_purpose_is_no_loss() {
    let among_others = |bench: &Bench| Job {
        has_others: true,
        ..bench.job(None)
    };
    // A crash has interrupted retention.
    let bench = without(0);
    let renamed = bench.path(0, FileKind::Log).with_extension("log.deleted");
    fs::write(renamed, "").unwrap();
    for _ in 0..2 {
        assert_eq!(found(&among_others(&bench)), (100, vec![]));
    }
    // An earlier release has started since, and has removed only that file.
    for (start, expected) in [(100, (100, vec![])), (99, (0, vec![(0, 100)]))] {
        let bench = without(0);
        let epochs = format!("0\n1\n0 {start}\n");
        fs::write(bench.root.path().join(LEADER_EPOCHS), epochs).unwrap();
        assert_eq!(found(&among_others(&bench)), expected);
    }
    // DeleteRecords has removed its records.
    let bench = without(0);
    let job = Job {
        log_start: Offset(150),
        ..among_others(&bench)
    };
    assert_eq!(found(&job), (150, vec![]));
    // A compaction has joined it to the segment before it.
    let bench = without(100);
    bench.write(0, FileKind::Log, &batches(0, 200));
    assert_eq!(found(&among_others(&bench)), (0, vec![]));
    assert!(!bench.path(100, FileKind::Index).exists());
    // The operator has accepted the loss.
    let bench = without(100);
    fs::write(bench.path(100, FileKind::Log).with_extension("gap"), "").unwrap();
    assert_eq!(found(&among_others(&bench)), (0, vec![]));
}

/// The file of epochs is written before the log start.
#[test]
fn records_that_are_back_after_a_crash_have_their_epochs() {
    let bench = Bench::new();
    for (base, end) in [(0, 150), (150, 300)] {
        bench.write(base, FileKind::Log, &batches(base, end));
    }
    bench.seal(0, 150);
    fs::write(bench.root.path().join(LEADER_EPOCHS), "0\n1\n2 250\n").unwrap();
    let log = bench.check_end(None, 300);
    let entries = log.epochs().entries().iter();
    let entries: Vec<_> = entries
        .map(|it| (it.epoch.get(), it.start_offset.get()))
        .collect();
    assert_eq!(entries, [(0, 0), (1, 100), (2, 200)]);
}

#[test]
fn a_check_of_the_files_misses_the_same_segments_and_changes_nothing() {
    let check = |bench: &Bench, expected: &[i64]| {
        let count = || fs::read_dir(bench.root.path()).unwrap().count();
        let before = count();
        let missing = super::super::lost::missing(bench.root.path()).unwrap();
        let found: Vec<i64> = missing.iter().map(|it| it.from.0).collect();
        assert_eq!((found.as_slice(), count()), (expected, before));
    };
    for base in [0, 100, 300] {
        let bench = without(base);
        check(&bench, &[base]);
        bench.write(
            base,
            FileKind::Log,
            &with_zeros(batches(base, base + 100), 65536),
        );
        check(&bench, &[]);
    }
    let interrupted = without(0);
    fs::write(
        interrupted
            .path(0, FileKind::Log)
            .with_extension("log.deleted"),
        "",
    )
    .unwrap();
    check(&interrupted, &[]);
}
