//! The messages with which partitions move to another shard while the broker runs.

use std::any::Any;
use std::sync::Arc;

use ringlog_metadata::metrics::Timeline;

use crate::base::{NodeId, Offset, ShardId, TopicPartition};
use crate::calls::Message;
use crate::io::chunk::ChunkSlice;
use crate::log::scrub;
use crate::log::verified::Verified;
use crate::log_dirs::LogDir;
use crate::metadata::ImageUpdate;
use crate::partition::Partition;
use crate::protocol::ErrorCode;

#[derive(Clone, Copy, Debug)]
pub struct Handover {
    pub from: ShardId,
    pub to: ShardId,
}

/// Partitions whose owner holds their I/O.
pub struct Offer {
    pub handover: Handover,
    pub partitions: Vec<TopicPartition>,
    /// The version of the image from which on they were held.
    pub version: i64,
    pub if_busy: IfBusy,
}

/// What happens to an offer while another handover is under way.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IfBusy {
    Wait,
    /// Its destination was chosen by loads that the other handover changes.
    Refuse,
}

/// The steps, in their order.
pub enum Step {
    /// To the control thread.
    Ask(Offer),
    /// To the control thread: the offer of this shard has waited too long. It is refused unless its handover has begun.
    Withdraw(ShardId),
    /// To all shards: the image with the new owner.
    Begin(Handover, ImageUpdate),
    /// From each shard to both owners: its earlier calls follow the old image, and its later ones the new one.
    Fence(Handover),
    /// To the new owner, once the old one has all fences.
    Arrive(Handover, Vec<Parcel>),
    /// To the control thread: the next handover may begin.
    End,
    /// To the shard that has asked: the handover has ended, or is refused.
    Answer,
    /// To the old owner: the result of a produce or a share acknowledgement that waited in the parcel.
    Acknowledge {
        token: u64,
        result: Result<(), ErrorCode>,
    },
}

impl From<Step> for Message {
    fn from(step: Step) -> Message {
        Message::Handover(Box::new(step))
    }
}

/// All that the new owner needs of a replica.
pub struct Parcel {
    pub partition: TopicPartition,
    pub state: Partition,
    pub log_dir: Arc<LogDir>,
    /// The bytes that are not in the files yet, oldest first.
    pub unwritten: Vec<Unwritten>,
    /// The deleted segments whose files still have their names.
    pub to_delete: Vec<Offset>,
    pub has_unwritten_epochs: bool,
    pub may_have_removed: bool,
    pub compacted: Option<Offset>,
    pub scrub: scrub::Progress,
    pub verified: Verified,
    pub timeline: Timeline,
    pub load: u64,
    /// The shard that the partition returns to when all shards are active. `None` if that is the new owner.
    pub home: Option<ShardId>,
    /// The last leader that it has followed, and that leader's core for the partition.
    pub leader_core: Option<(NodeId, ShardId)>,
    /// The status of tiered storage that the new owner reports until its first round.
    pub has_remote_sizes: bool,
    pub has_remote_trouble: bool,
    /// Its share-partitions. Only the shards know their type.
    pub shares: Vec<Box<dyn Any + Send>>,
    /// Set for a partition of an internal topic. Only the shards know its type.
    pub coordinator: Option<Box<dyn Any + Send>>,
}

/// The end of a segment.
pub struct Unwritten {
    pub segment: Offset,
    /// The position of the first byte, at the start of a page.
    pub position: u64,
    pub bytes: Vec<ChunkSlice>,
}
