//! A scan from a waypoint finds what a scan of the whole segment does.

use super::*;
use crate::base::testing::Random;
use crate::log::files::WAYPOINTS;

impl Bench {
    /// Recovers this log, which is synced, and stores a waypoint at its end.
    fn add_waypoint(&self, bytes: &[u8]) {
        self.write(0, FileKind::Log, bytes);
        let (log, tail) = self.recover(None).unwrap();
        self.sync_up_to(log.log_end_offset().get());
        let mut state = Partition::recovered(NOW, log, LeaderEpoch(9), tail.reserved);
        state.set_transactions(tail.transactions);
        let waypoint = state.next_waypoint(1).unwrap();
        let mut options = OpenOptions::new();
        let file = options.append(true).create(true).open(self.waypoints());
        let mut file = file.unwrap();
        assert_eq!(file.metadata().unwrap().len(), waypoint.position);
        io::Write::write_all(&mut file, &waypoint.bytes).unwrap();
    }

    fn waypoints(&self) -> PathBuf {
        self.root.path().join(WAYPOINTS)
    }

    /// All that a start knows of the log, except for the times of its file.
    fn knowledge(&self) -> String {
        let (log, tail) = self.recover(None).unwrap();
        let mut active = log.active().clone();
        active.segment.last_modified = NOW.wall;
        let (end, epochs, producers) = (log.log_end_offset(), log.epochs(), log.producers());
        format!("{:?}", (end, active, epochs, producers, tail.transactions))
    }
}

#[test]
fn batches_before_a_waypoint_are_not_read_and_nothing_of_them_is_forgotten() {
    for seed in 1..200 {
        let (mut random, mut epoch) = (Random(seed), 0i32);
        let letters = (0..40).map(|_| ['r', 'r', 'a', 'c'][random.below(4)]);
        let letters: Vec<char> = letters.collect();
        let batches = (0..).zip(letters).map(|(offset, letter)| {
            let mut batch = aborts::segment(offset, &letter.to_string());
            epoch += i32::from(random.below(6) == 0);
            batch[12..16].copy_from_slice(&epoch.to_be_bytes());
            batch
        });
        let batches: Vec<Vec<u8>> = batches.collect();
        let (whole, bench) = (Bench::new(), Bench::new());
        whole.write(0, FileKind::Log, &batches.concat());
        for end in [3 + random.below(10), 15 + random.below(26)] {
            bench.add_waypoint(&batches[..end].concat());
        }
        bench.write(0, FileKind::Log, &batches.concat());
        // As from an earlier shutdown, before or after the waypoint.
        let (earlier, end) = (Bench::new(), 1 + random.below(40));
        earlier.write(0, FileKind::Log, &batches[..end].concat());
        let snapshot = earlier
            .check_end(None, end as i64)
            .producers()
            .encode_snapshot();
        for bench in [&whole, &bench] {
            bench.write(end as i64, FileKind::Snapshot, &snapshot);
        }
        bench.write(0, FileKind::TxnIndex, &[]);
        bench.patch(0, batches[..2].concat().len() as u64 - 1, b"!");
        assert_eq!(bench.knowledge(), whole.knowledge(), "seed {seed}");
    }
}

#[test]
fn a_waypoint_hides_no_loss_at_the_end() {
    let bench = Bench::new();
    let bytes = batches(0, 200);
    bench.add_waypoint(&bytes);
    for left in [&bytes[..bytes.len() - 9], &batches(0, 190)] {
        for len in [left.len(), 65536] {
            bench.write(0, FileKind::Log, &with_zeros(left.to_vec(), len));
            assert!(matches!(bench.recover(None), Err(Refusal::Missing { .. })));
        }
    }
    // The remedy that the refusal names.
    fs::remove_file(bench.root.path().join(RECOVERY_POINT)).unwrap();
    bench.check_end(None, 190);
}

/// An operator removes the indexes to have the aborts rebuilt.
#[test]
fn a_whole_scan_after_a_clean_shutdown_ends_the_waypoints() {
    let bench = Bench::new();
    bench.add_waypoint(&batches(0, 200));
    let log = bench.check_end(Some(200), 200);
    assert!(!bench.waypoints().exists());
    assert_eq!(u64::from(log.bytes_since_waypoint()), bench.len(0));
}
