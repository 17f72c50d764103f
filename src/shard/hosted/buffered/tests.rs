//! The count of buffered bytes across a handover.

use super::*;
use crate::log::{Durability, LogConfig};
use crate::node::calls::handover::IfBusy;
use crate::protocol::records::BatchBuilder;
use crate::shard::handover::tests::{PARTITIONS, on_two_shards};

#[test]
fn a_replica_that_has_been_handed_over_no_longer_counts() {
    on_two_shards(async |node| {
        let old = node.hosted(PARTITIONS[0]);
        let (ask, task) = node.offer(old.id, IfBusy::Refuse).await;
        let (log_dir, bytes) = (old.log_dir(), WRITE_BACK_BYTES_MIN);
        log_dir.buffered_bytes.fetch_add(bytes.into(), Relaxed);
        old.buffered
            .replace(Some(BufferedCharge { log_dir, bytes }));
        node.allow(ask).await;
        task.await;
        assert_eq!(old.buffered_in_directory(), 0);
    });
}

#[test]
fn the_next_owner_counts_the_bytes_before_its_first_write() {
    on_two_shards(async |node| {
        let (old, shard) = (node.hosted(PARTITIONS[0]), node.owner(PARTITIONS[0]));
        let (storage, mut batch) = (&shard.partitions.storage, BatchBuilder::new());
        storage.leave_journal(&old).await;
        let config = LogConfig {
            durability: Durability::Write,
            ..LogConfig::default()
        };
        storage.change(&old, |state, out| state.set_config(config, out));
        batch.push(shard.now().wall, None, Some(&[7; 40_000]), &[]);
        let batch = batch.build().unwrap();
        for _ in 0..4 {
            let ack = old.append_own(&shard.partitions, &batch).unwrap();
            assert_eq!(ack.await, Some(Ok(())));
        }
        let bytes = old.buffered_in_directory();
        assert!(bytes > 0);
        node.hand_over(old.id).await;
        assert_eq!(node.hosted(old.id).buffered_in_directory(), bytes);
    });
}
