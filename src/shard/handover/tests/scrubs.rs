//! How a scrub continues across handovers, compactions and truncations.

use super::*;
use crate::log::files::{DAMAGED, FileKind};
use crate::shard::storage::open_files::segment_path;

#[test]
fn a_scrub_reaches_the_end_of_a_partition_that_moves_after_each_step() {
    on_two_shards(async |node| {
        let image = node.shards[0].image();
        for _ in 0..8 {
            node.produce_in(&image, FIRST, &[7; 500_000]).await;
        }
        let progress = |node: &TwoShards, id| node.hosted(id).scrub_progress();
        let created = progress(node, PARTITIONS[1]).last_pass;
        assert!(created.is_some(), "a new partition waits for its turn");
        let size = node.hosted(FIRST).state.borrow().log().size_bytes();
        let mut checked = 0;
        while checked == 0 || progress(node, FIRST).pass.is_some() {
            assert!(checked < size, "the pass began again");
            timer::sleep(Duration::from_millis(2)).await;
            checked += u64::from(node.owner(FIRST).maintenance.scrub_step(TOPIC).await);
            node.hand_over(FIRST).await;
        }
        assert_eq!(checked, size);

        // Then a partition that has waited longer gets its turn.
        if node.owner(FIRST).id == ShardId(0) {
            node.hand_over(FIRST).await;
        }
        node.shards[1].maintenance.scrub_step(TOPIC).await;
        assert!(progress(node, PARTITIONS[1]).last_pass > created);
    });
}

#[test]
fn a_scrub_reaches_the_end_of_a_partition_whose_segments_change_after_each_step() {
    on_two_shards(async |node| {
        let image = node.shards[0].image();
        for _ in 0..60 {
            node.produce_in(&image, FIRST, &[7; 64_000]).await;
        }
        let size = node.hosted(FIRST).state.borrow().log().size_bytes();
        let mut checked = 0;
        while checked == 0 || node.hosted(FIRST).scrub_progress().pass.is_some() {
            assert!(checked < 2 * size, "the pass began again");
            timer::sleep(Duration::from_millis(2)).await;
            checked += u64::from(node.owner(FIRST).maintenance.scrub_step(TOPIC).await);
            node.hosted(FIRST).end_swap();
            node.hand_over(FIRST).await;
        }
        assert!(checked >= size, "the pass skipped records");
    });
}

#[test]
fn a_handover_that_begins_during_a_scrub_step_makes_it_skip_nothing() {
    on_two_shards(async |node| {
        let (shard, hosted) = (node.owner(FIRST), node.hosted(FIRST));
        for _ in 0..60 {
            node.produce_in(&shard.image(), FIRST, &[7; 64_000]).await;
        }
        while hosted.scrub_progress().pass.is_none() {
            shard.maintenance.scrub_step(TOPIC).await;
        }
        hosted.end_swap();
        let mut step = pin!(shard.maintenance.scrub_step(TOPIC));
        assert!(poll_once(&mut step).await.is_none());
        shard.hold(&hosted);
        step.await;
        assert!(hosted.scrub_progress().pass.is_some());
    });
}

#[test]
fn a_scrub_skips_nothing_while_a_truncation_is_pending() {
    on_two_shards(async |node| {
        let (shard, hosted) = (node.owner(FIRST), node.hosted(FIRST));
        for _ in 0..60 {
            node.produce_in(&shard.image(), FIRST, &[7; 64_000]).await;
        }
        while hosted.scrub_progress().pass.is_none() {
            shard.maintenance.scrub_step(TOPIC).await;
        }
        node.follow(FIRST);
        // The truncation begins while this step searches for its place.
        hosted.end_swap();
        let mut step = pin!(shard.maintenance.scrub_step(TOPIC));
        assert!(poll_once(&mut step).await.is_none());
        let _delays_the_truncation = hosted.begin_job();
        let storage = &shard.partitions.storage;
        storage.change(&hosted, |state, effects| {
            state.truncate(Offset(60), effects)
        });
        assert!(hosted.state.borrow().is_truncating());
        step.await;
        for _ in 0..10 {
            shard.maintenance.scrub_step(TOPIC).await;
        }
        assert!(hosted.scrub_progress().pass.is_some());
    });
}

#[test]
fn known_damage_is_not_forgotten_while_its_segment_cannot_be_opened() {
    on_two_shards(async |node| {
        let (shard, hosted) = (node.owner(FIRST), node.hosted(FIRST));
        node.produce_in(&shard.image(), FIRST, &[7; 64_000]).await;
        let segment = segment_path(&hosted.directory(), Offset::ZERO, FileKind::Log);
        let (aside, damaged) = (
            segment.with_extension("aside"),
            hosted.directory().join(DAMAGED),
        );
        std::fs::write(&damaged, "0\n1\n0 0 0\n").unwrap();

        // Not even root can open a link to itself.
        std::fs::rename(&segment, &aside).unwrap();
        std::os::unix::fs::symlink(&segment, &segment).unwrap();
        shard.maintenance.look_again().await;
        assert!(damaged.exists());

        std::fs::rename(&aside, &segment).unwrap();
        shard.maintenance.look_again().await;
        assert!(!damaged.exists());
    });
}

#[test]
fn known_damage_is_not_forgotten_while_its_partition_is_offline() {
    on_two_shards(async |node| {
        let (shard, hosted) = (node.owner(FIRST), node.hosted(FIRST));
        node.produce_in(&shard.image(), FIRST, &[7; 64_000]).await;
        let damaged = hosted.directory().join(DAMAGED);
        std::fs::write(&damaged, "0\n1\n500 0 500\n").unwrap();
        (shard.partitions.storage).change(&hosted, crate::partition::Partition::poison);
        shard.maintenance.look_again().await;
        assert!(damaged.exists());
    });
}
