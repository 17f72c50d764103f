//! How slow, hanging and failed disks affect handovers.

use std::time::Duration;

use futures_util::future::join;

use super::*;
use crate::io::clock::mono_us;
use crate::io::timer::sleep;
use crate::log::files::META_PROPERTIES;
use crate::node::calls::handover::{IfBusy, Step};
use crate::shard::handover::tests::{
    PARTITIONS, TwoShards, on_two_shards, on_two_shards_and_disks,
};

impl Storage {
    pub(crate) fn fail_first_journal(&self) {
        self.journals[0].fail(&io::Error::other("an injected disk error"));
    }
}

async fn write_to_journal(node: &TwoShards, id: TopicPartition) -> Rc<Hosted> {
    let (shard, hosted) = (node.owner(id), node.hosted(id));
    // The journal marks this file before it takes entries.
    std::fs::write(hosted.log_dir().path.join(META_PROPERTIES), "version=1\n").unwrap();
    while !shard.partitions.storage.has_entries(&hosted) {
        node.produce(id).await;
    }
    hosted
}

#[test]
fn a_hanging_disk_does_not_block_the_preparation_of_handovers() {
    on_two_shards(async |node| {
        let hosted = write_to_journal(node, PARTITIONS[0]).await;
        let shard = node.owner(hosted.id);
        assert!(shard.may_hand_over(&hosted));
        // Its checkpoint cannot end while it is held.
        hosted.state.borrow_mut().hold();
        let journal = &shard.partitions.storage.journals[0];
        journal.busy_since_us.set(Some(mono_us()));
        shard.prepare_handovers([&hosted]).await;
        assert!(shard.partitions.storage.has_entries(&hosted));
        assert!(!shard.may_hand_over(&hosted));
    });
}

#[test]
fn a_partition_that_a_failed_neighbor_keeps_in_place_is_reported() {
    on_two_shards(async |node| {
        node.hand_over(PARTITIONS[1]).await;
        let healthy = write_to_journal(node, PARTITIONS[0]).await;
        let failed = write_to_journal(node, PARTITIONS[1]).await;
        let shard = node.owner(healthy.id);
        shard.partitions.storage.change(&failed, Partition::poison);
        let next_warning = &shard.transit.next_kept_entries_warning;
        // The warning is logged the first time, and again once its interval has passed.
        for due in [None, Some(shard.now().mono)] {
            next_warning.set(due);
            shard.prepare_handovers([&healthy]).await;
            assert!(next_warning.get() > Some(shard.now().mono));
        }
        let not_due = Some(shard.now().mono.plus_ms(100_000));
        next_warning.set(not_due);
        shard.prepare_handovers([&healthy]).await;
        assert_eq!(next_warning.get(), not_due);
    });
}

#[test]
fn a_handover_waits_longer_for_a_partition_on_a_slow_disk() {
    on_two_shards_and_disks("adaptive", 2, async |node| {
        let (shard, all) = (node.owner(PARTITIONS[0]), [node.hosted(PARTITIONS[0])]);
        shard.prepare_handovers(&all).await;
        let storage = &shard.partitions.storage;
        for _ in 0..200 {
            (storage.queue).observe(storage.directory_of(&all[0]), 10_000_000);
        }
        let job = all[0].begin_job().unwrap();
        let control = async {
            sleep(Duration::from_millis(200)).await;
            drop(job);
            let ask = node.step(|it| matches!(it, Step::Ask(_))).await;
            node.allow(ask).await;
        };
        let handover = shard.hand_over(&all, ShardId(1), IfBusy::Refuse);
        assert!(join(handover, control).await.0.is_empty());
    });
}

#[test]
fn journal_writes_count_as_utilization() {
    on_two_shards(async |node| {
        let storage = node.owner(PARTITIONS[0]).partitions.storage.clone();
        write_to_journal(node, PARTITIONS[0]).await;
        while storage.journal_write_time().is_zero() {
            node.produce_in(&node.shards[0].image(), PARTITIONS[0], &[7; 20_000])
                .await;
        }
        let idle = storage.journal_write_time();
        sleep(Duration::from_millis(20)).await;
        assert_eq!(storage.journal_write_time(), idle);
    });
}
