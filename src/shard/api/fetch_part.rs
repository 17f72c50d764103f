//! Encodes the part of a Fetch response that belongs to one partition.

use crate::base::{NodeId, Offset, ProducerId};
use crate::node::calls::shard::FetchPart;
use crate::protocol::messages::fetch::{
    AbortedTransaction, EpochEndOffset, LeaderIdAndEpoch, PartitionData,
};
use crate::protocol::{ErrorCode, Records};

/// A partition's part of the response. Its records are not copied.
pub fn partition_data(
    version: i16,
    index: i32,
    part: &FetchPart,
    read_committed: bool,
) -> PartitionData<'static> {
    let error = match part.error {
        // Clients of version 5 and older would not retry a storage error.
        ErrorCode::KafkaStorageError if version <= 5 => ErrorCode::NotLeaderOrFollower,
        other => other,
    };
    PartitionData {
        partition_index: index,
        error_code: error.code(),
        high_watermark: part.high_watermark,
        last_stable_offset: part.last_stable_offset,
        log_start_offset: part.log_start_offset,
        diverging_epoch: part
            .diverging
            .map_or_else(EpochEndOffset::default, |(epoch, end)| EpochEndOffset {
                epoch: epoch.get(),
                end_offset: end.get(),
            }),
        current_leader: current_leader(version, part),
        preferred_read_replica: part.closest.map_or(-1, NodeId::get),
        aborted_transactions: (part.unread || (read_committed && part.error.is_none()))
            .then(|| part.aborted.iter().map(aborted_transaction).collect()),
        records: Some(Records::External {
            len: part.record_bytes,
        }),
        ..Default::default()
    }
}

fn aborted_transaction((producer, first_offset): &(ProducerId, Offset)) -> AbortedTransaction {
    AbortedTransaction {
        producer_id: producer.0,
        first_offset: first_offset.get(),
    }
}

/// From version 16 on, the response names the right leader after a request to the wrong one (KIP-951).
fn current_leader(version: i16, part: &FetchPart) -> LeaderIdAndEpoch {
    match part.leader {
        Some((leader, epoch)) if version >= 16 => LeaderIdAndEpoch {
            leader_id: leader.get(),
            leader_epoch: epoch.get(),
        },
        _ => LeaderIdAndEpoch::default(),
    }
}
