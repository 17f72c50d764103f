//! Placement on real shards, with the test as the control thread.

use std::sync::{Barrier, mpsc};

use futures_util::future::{join, join_all};

use super::*;
use crate::base::{LeaderEpoch, Offset};
use crate::io::timer::in_time;
use crate::node::calls::handover::Step;
use crate::protocol::records::BatchBuilder;
use crate::shard::handover::tests::{PARTITIONS, on_two_shards, on_two_shards_and_disks};

fn placement_of(shard: &Rc<Shard>) -> Rc<Placement> {
    Placement::new(shard, ActiveSet::of(&shard.image()).unwrap())
}

/// Makes this shard the only active one, and has it watch its load.
async fn gather_on(shard: &Rc<Shard>) -> Arc<ActiveSet> {
    let placement = placement_of(shard);
    placement.set.resize(2, 1, "test");
    shard.spawn(placement.clone().watch_saturation());
    executor::yield_to_io().await;
    placement.set.clone()
}

async fn await_growth(set: &ActiveSet) {
    let has_grown = in_time(30_000, async {
        while !set.is_full() {
            sleep(Duration::from_millis(SATURATION_WINDOW_MS)).await;
        }
    });
    assert!(has_grown.await.is_some());
}

#[test]
fn the_set_grows_while_batches_wait_for_their_decompression() {
    on_two_shards(async |node| {
        let set = gather_on(&node.shards[0]).await;
        let (end, ended) = mpsc::channel();
        let job = blocking::open(move || Ok(ended.recv().is_ok()));
        let growth = async {
            await_growth(&set).await;
            end.send(()).unwrap();
        };
        assert!(join(job, growth).await.0.unwrap());
        let total = blocking::decompression_time();
        sleep(Duration::from_millis(1)).await;
        assert_eq!(blocking::decompression_time(), total);
    });
}

#[test]
fn the_set_grows_while_waiting_fetches_fill_their_budget() {
    on_two_shards(async |node| {
        let set = gather_on(&node.shards[0]).await;
        let (responses, mut charges) = (&node.shards[0].clients.responses, Vec::new());
        while responses.may_fetches_wait() {
            charges.push(responses.charge_fetch(1 << 20));
        }
        await_growth(&set).await;
    });
}

#[test]
fn a_gathered_load_keeps_the_reading_threads_of_all_shards() {
    on_two_shards(async |node| {
        gather_on(&node.shards[0]).await;
        let barrier = Arc::new(Barrier::new(4));
        let reads = [(); 4].map(|()| {
            let barrier = barrier.clone();
            blocking::read(move || Ok(barrier.wait()))
        });
        assert!(in_time(30_000, join_all(reads)).await.is_some());
    });
}

#[test]
fn a_refused_move_is_retried_after_growing_pauses() {
    on_two_shards(async |node| {
        let (shard, hosted) = (node.owner(PARTITIONS[0]), node.hosted(PARTITIONS[0]));
        hosted.load.home.set(Some(ShardId(1)));
        hosted.load.measure(1 << 20);
        let placement = placement_of(&shard);
        shard.spawn(placement.clone().run_moves());
        let ticked = placement.clone();
        shard.spawn(async move {
            loop {
                ticked.move_bell.ring();
                sleep(Duration::from_millis(10)).await;
            }
        });
        let mut ask = node.step(|it| matches!(it, Step::Ask(_))).await;
        for pause_ms in [PLACEMENT_RETRY_MS, 2 * PLACEMENT_RETRY_MS] {
            let earliest = shard.now().mono.plus_ms(pause_ms);
            shard.take_step(Step::Answer);
            ask = node.step(|it| matches!(it, Step::Ask(_))).await;
            assert!(shard.now().mono >= earliest);
            assert!(placement.is_spreading());
        }
        node.allow(ask).await;
        assert_eq!(node.owner(hosted.id).id, ShardId(1));
    });
}

#[test]
fn partitions_on_different_disks_move_in_separate_handovers() {
    on_two_shards_and_disks("adaptive", 2, async |node| {
        node.hand_over(PARTITIONS[1]).await;
        let all = PARTITIONS.map(|id| node.hosted(id));
        assert_ne!(all[0].log_dir().path, all[1].log_dir().path);
        for hosted in &all {
            hosted.load.home.set(Some(ShardId(1)));
        }
        let moves = placement_of(&node.shards[0]).plan_moves(2);
        assert_eq!(Vec::from_iter(moves.values().map(Vec::len)), [1, 1]);
    });
}

#[test]
fn gathered_partitions_leave_files_for_the_journal() {
    on_two_shards(async |node| {
        // The journal has two of the eight.
        assert_eq!(placement_of(&node.shards[0]).partitions_max, 6);
    });
}

#[test]
fn the_bytes_of_followers_count_as_load() {
    on_two_shards(async |node| {
        node.follow(PARTITIONS[0]);
        let (shard, hosted) = (node.owner(PARTITIONS[0]), node.hosted(PARTITIONS[0]));
        let mut batch = BatchBuilder::new()
            .base_offset(Offset(1))
            .leader_epoch(LeaderEpoch(1));
        batch.push(shard.now().wall, None, Some(b"value"), &[]);
        let (batch, before) = (batch.build().unwrap(), Usage::of(&shard).appended_bytes);
        let fetched = hosted
            .check_fetched(&batch, Offset(1), Offset::ZERO)
            .unwrap();
        assert!(hosted.copy_from_leader(&shard.partitions, &fetched).is_ok());
        assert_eq!(
            Usage::of(&shard).appended_bytes - before,
            batch.len() as u64
        );
    });
}

#[test]
fn bytes_that_bypass_the_journal_count_less() {
    let usage = |now_us, appended_bytes, journal_bytes| Usage {
        now_us,
        cpu: Duration::ZERO,
        idle: Duration::ZERO,
        decompression: Duration::ZERO,
        appended_bytes,
        journal_bytes,
        journal_writes: Duration::ZERO,
        fetch_budget_used: 0,
    };
    let second =
        |journaled| usage(1_000_000, 64 << 20, journaled).utilization_since(&usage(0, 0, 0));
    assert_eq!([0, 64 << 20].map(second), [250, 1000]);
}

#[test]
fn a_journal_that_writes_full_blocks_to_a_slow_disk_is_saturated() {
    let usage = |ms| Usage {
        now_us: ms * 1000,
        cpu: Duration::ZERO,
        idle: Duration::from_millis(ms),
        decompression: Duration::ZERO,
        appended_bytes: 0,
        journal_bytes: 0,
        journal_writes: Duration::from_millis(ms),
        fetch_budget_used: 0,
    };
    assert!(usage(25).is_saturated_since(&usage(0)));
}

#[test]
fn a_shard_reports_that_its_journal_has_failed() {
    on_two_shards(async |node| {
        let (shard, placement) = (&node.shards[1], placement_of(&node.shards[1]));
        let healthy = &node.shards[0].partitions.storage;
        healthy.close_journals().await;
        assert!(!healthy.has_failed_journal());
        shard.partitions.storage.fail_first_journal();
        shard.spawn(placement.clone().run_reports());
        placement.move_bell.rung().await;
        let demands = placement.set.demands();
        assert!(!demands[0].has_failed_journal && demands[1].has_failed_journal);
    });
}
