//! The leader epochs of a recovered log.

use super::*;

#[test]
fn epochs_come_from_their_file_or_else_from_the_batches() {
    let bench = Bench::new();
    bench.write(0, FileKind::Log, &batches(0, 300));
    bench.seal(0, 300);
    let expected = [(0, 0), (1, 100), (2, 200)];
    let found = |log: &Log| -> Vec<(i32, i64)> {
        let entries = log.epochs().entries().iter();
        entries
            .map(|e| (e.epoch.get(), e.start_offset.get()))
            .collect()
    };
    assert_eq!(found(&bench.check_end(Some(300), 300)), expected);
    let file = bench.root.path().join(LEADER_EPOCHS);
    fs::write(&file, "0\n2\n0 0\n5 50\n").unwrap();
    assert_eq!(found(&bench.check_end(Some(300), 300)), [(0, 0), (5, 50)]);
    fs::write(&file, "nonsense").unwrap();
    assert_eq!(found(&bench.check_end(Some(300), 300)), expected);
}

#[test]
fn epochs_stay_when_compaction_has_removed_their_batches() {
    let mut bench = Bench::new();
    bench.config.cleanup_compact = true;
    let left = [batch(0, b"value"), batch(300, b"value")].concat();
    bench.write(0, FileKind::Log, &left);
    let file = bench.root.path().join(LEADER_EPOCHS);
    fs::write(&file, "0\n3\n0 0\n1 100\n2 200\n").unwrap();
    let log = bench.check_end(None, 310);
    let starts = log.epochs().entries().iter().map(|it| it.start_offset.0);
    assert_eq!(starts.collect::<Vec<_>>(), [0, 100, 200, 300]);
}

#[test]
fn an_epoch_that_was_cut_off_does_not_return() {
    let bench = Bench::new();
    bench.write(0, FileKind::Log, &batches(0, 30));
    fs::write(bench.root.path().join(LEADER_EPOCHS), "0\n2\n0 0\n5 10\n").unwrap();
    let log = bench.check_end(None, 30);
    assert_eq!(log.epochs().entries().len(), 1);
    // The log was cut at 100, and has continued with an epoch that the file lacks.
    bench.write(0, FileKind::Log, &batches(0, 130));
    fs::write(bench.root.path().join(LEADER_EPOCHS), "0\n2\n0 0\n5 150\n").unwrap();
    let log = bench.check_end(None, 130);
    assert_eq!(log.epochs().epoch_for(Offset(100)), Some(LeaderEpoch(1)));
}
