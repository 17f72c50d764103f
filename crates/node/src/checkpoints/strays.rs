//! The offsets of a partition whose directory is set aside as a stray one, and restored later.

use std::io;

use super::{Checkpoints, Offsets, PartitionCheckpoint};
use crate::base::lock;
use crate::base::{Offset, PartitionIndex, TopicId, TopicPartition};
use crate::log::files::{CLEANER_OFFSETS, HIGH_WATERMARKS, LOG_START_OFFSETS, RECOVERY_POINTS};

/// The state of a partition that only the checkpoint files have.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct SavedOffsets {
    pub log_start: Option<Offset>,
    /// The end of the last compaction.
    pub compacted: Option<Offset>,
    pub high_watermark: Option<Offset>,
}

/// A partition that is about to get its directory back.
#[derive(Clone, Copy, Debug)]
pub struct RestoredOffsets<'a> {
    pub topic: &'a str,
    pub partition: PartitionIndex,
    pub offsets: SavedOffsets,
}

impl Checkpoints {
    /// The offsets at the start for the partition that has the directory with this name. The metadata need not know it.
    #[doc(hidden)]
    pub fn saved_offsets(&self, topic: &str, id: TopicPartition) -> SavedOffsets {
        let key = (topic.to_owned(), id.partition);
        let high_watermark = lock(&self.high_watermarks).get(&key).copied();
        SavedOffsets {
            log_start: self.log_start(topic, id.partition),
            compacted: self.compacted(topic, id.partition),
            high_watermark: high_watermark.filter(|_| self.may_be_about(topic, id.topic)),
        }
    }

    /// Keeps the offsets of a stray partition whose directory keeps its name, although no shard reports it any more.
    #[doc(hidden)]
    pub fn keep_offline(&self, checkpoint: PartitionCheckpoint) {
        lock(&self.offline).push(checkpoint);
        self.outdate(super::Outdated::All);
    }

    /// Replaces all offsets under the names of these partitions, durably. The present ones may belong to another topic with
    /// the same name. Recovery then scans the logs, because they have no recovery point. For the start only.
    #[doc(hidden)]
    pub fn restore(&self, partitions: &[RestoredOffsets<'_>]) -> io::Result<()> {
        let update = |file, offsets: &mut Offsets, value: fn(SavedOffsets) -> Option<Offset>| {
            let mut changed = offsets.clone();
            for it in partitions {
                let key = (it.topic.to_owned(), it.partition);
                match value(it.offsets) {
                    Some(offset) => changed.insert(key, offset),
                    None => changed.remove(&key),
                };
            }
            if changed != *offsets {
                self.write(file, &changed)?;
                *offsets = changed;
            }
            Ok::<(), io::Error>(())
        };
        update(RECOVERY_POINTS, &mut lock(&self.recovery_points), |_| None)?;
        let mut high_watermarks = lock(&self.high_watermarks);
        update(HIGH_WATERMARKS, &mut high_watermarks, |it| {
            it.high_watermark
        })?;
        let mut kept = lock(&self.kept);
        update(LOG_START_OFFSETS, &mut kept.log_starts, |it| it.log_start)?;
        update(CLEANER_OFFSETS, &mut kept.cleaner, |it| it.compacted)
    }

    /// False if the recovery points and high watermarks under this name are known to belong to another topic.
    pub(super) fn may_be_about(&self, name: &str, topic: TopicId) -> bool {
        self.was_clean || self.last_topic(name).is_none_or(|known| known == topic)
    }
}
