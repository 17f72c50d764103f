//! The count of buffered bytes across a handover.

use super::*;
use crate::node::calls::handover::IfBusy;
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
