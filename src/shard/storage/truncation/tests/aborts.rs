//! A truncation into a sealed segment whose aborted transactions are only in its file.

use super::*;
use crate::log::transactions::AbortedTxn;

/// Cuts the first segment after offset 9. Its file lists a transaction for each of the offsets 1 to 19.
async fn truncate_first_segment(bench: &mut Bench, is_damaged: bool) {
    for _ in 0..20 {
        let ack = bench.hosted.append_own(&bench.partitions, &bench.batch());
        assert_eq!(ack.unwrap().await, Some(Ok(())));
    }
    let txn = |marker| AbortedTxn {
        producer_id: ProducerId(marker),
        first_offset: Offset::ZERO,
        last_offset: Offset(marker),
        last_stable_offset: Offset::ZERO,
    };
    bench.change(|state, _| state.correct_aborts((1..20).map(txn).collect()));
    assert!(bench.change(|state, out| state.roll_for_aborts(clock::now(), out)));
    while !bench
        .hosted
        .state
        .borrow()
        .transactions()
        .aborted
        .is_empty()
    {
        sleep(Duration::from_millis(1)).await;
    }
    if is_damaged {
        let path = segment_path(&bench.hosted.directory(), Offset::ZERO, FileKind::TxnIndex);
        fs::remove_file(path).unwrap();
    }
    bench.follow();
    bench.change(|state, out| state.truncate(Offset(10), out));
    while bench.hosted.state.borrow().is_truncating() {
        sleep(Duration::from_millis(1)).await;
    }
}

#[test]
fn the_remaining_aborts_return_to_memory() {
    on_bench(1, |mut bench| async move {
        truncate_first_segment(&mut bench, false).await;
        let lookup = bench.hosted.state.borrow().look_up_aborts_in(Offset::ZERO);
        assert_eq!((lookup.found.len(), lookup.blocks.len()), (9, 0));
    });
}

#[test]
fn a_lost_file_takes_only_its_partition_offline() {
    on_bench(1, |mut bench| async move {
        truncate_first_segment(&mut bench, true).await;
        assert!(bench.hosted.is_closed());
        assert!(!bench.hosted.log_dir().has_failed());
        assert_eq!(bench.recovered_end().await, 20);
    });
}
