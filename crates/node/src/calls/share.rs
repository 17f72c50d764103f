//! Calls of share consumers to the shard that owns a partition, and its answers.

use std::sync::Arc;

use crate::base::{MonoMs, Offset, ShardId, TopicPartition};
use crate::io::send_queue::Piece;
use crate::protocol::ErrorCode;
use crate::share_partition::{Acknowledgement, Acquired, Wish};

/// A member of a share group in one of its sessions.
#[derive(Debug)]
pub struct Member {
    pub group: Arc<str>,
    pub id: Arc<str>,
    pub session: SessionId,
}

/// The shard with a share session, and the session's number there.
pub type SessionId = (ShardId, u64);

/// Partitions whose records a member wants, in the order in which they are served. The call does not wait for records.
pub struct AcquireJob {
    pub member: Arc<Member>,
    pub partitions: Vec<TopicPartition>,
    pub budget: Budget,
    /// True if the bytes are only counted, and nothing is acquired.
    pub only_counts: bool,
}

/// The room that is left in a response.
#[derive(Clone, Copy)]
pub struct Budget {
    pub wish: Wish,
    pub bytes_max: usize,
    /// True while the response has no records. Its first batch may exceed `bytes_max` (KIP-74).
    pub is_untouched: bool,
}

impl Budget {
    pub fn spend(&mut self, part: &SharePart) {
        let counts = part.acquired.iter().map(|it| it.span.count());
        self.wish.records_max -= counts.sum::<i64>();
        self.bytes_max = self.bytes_max.saturating_sub(part.record_bytes);
        self.is_untouched &= part.record_bytes == 0;
    }

    pub fn is_spent(&self) -> bool {
        self.wish.records_max <= 0 || self.bytes_max == 0
    }
}

/// The result for one partition of an [`AcquireJob`].
pub type ShareResult = Result<SharePart, ErrorCode>;

/// The records that a member has acquired in one partition.
#[derive(Default)]
pub struct SharePart {
    pub acquired: Vec<Acquired>,
    /// Whole batches, in memory or in files. They may have further records, which the member ignores.
    pub pieces: Vec<Piece>,
    pub record_bytes: usize,
    pub seen: Seen,
}

/// The state in which a fetch has found a share-partition. By default, the fetch should look again at once.
#[derive(Clone, Copy, Default)]
pub struct Seen {
    /// A number that changes when other records can be acquired than before. It is never 0.
    pub edition: u64,
    /// The high watermark, if new records would help.
    pub high_watermark: Option<Offset>,
}

/// Share-partitions to watch until one of them is no longer as it was seen.
pub struct ShareWatchJob {
    pub member: Arc<Member>,
    pub seen: Vec<(TopicPartition, Seen)>,
    pub deadline: MonoMs,
}

/// A member's acknowledgements for one partition.
pub struct Acknowledge {
    pub member: Arc<Member>,
    pub partition: TopicPartition,
    pub acknowledgements: Vec<Acknowledgement>,
}

/// A session has ended that has fetched from this partition.
pub struct Leave {
    pub member: Arc<Member>,
    pub partition: TopicPartition,
}
