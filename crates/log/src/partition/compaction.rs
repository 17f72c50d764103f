//! Gives a compaction its input from a partition, and applies its result.

use std::collections::BTreeMap;

use super::Partition;
use crate::base::{Now, Offset, ProducerId};
use crate::log::compaction::{Compacted, CompactionRules, Dirt, LastOfProducer};
use crate::log::transactions::AbortedTxn;

impl Partition {
    /// Finds what can be compacted: closed segments whose records are synced, committed and decided. `compacted` is the end of
    /// the last compaction.
    pub fn dirt(&self, now: Now, compacted: Option<Offset>, rules: &CompactionRules) -> Dirt {
        let unsealed = self.to_seal.front();
        let unsealed = unsealed.map_or(Offset(i64::MAX), |it| it.segment.base_offset);
        let end = self.last_stable_offset().min(unsealed);
        self.log.dirt(compacted, end, now.wall, rules)
    }

    /// The newest batch of each producer, which compaction keeps.
    pub fn last_of_producers(&self) -> BTreeMap<ProducerId, LastOfProducer> {
        let last = self.log.producers().iter().map(|(id, producer)| {
            let data = producer.last_batch().map(|batch| batch.last_offset);
            let epoch = producer.epoch;
            (id, LastOfProducer { data, epoch })
        });
        last.collect()
    }

    /// Takes a compacted segment. The driver then replaces the files, and meanwhile no other segment may be deleted. False if
    /// the log has changed, and the compacted segment is of no use.
    pub fn replace_segments(&mut self, new: &Compacted) -> bool {
        let is_busy = self.truncating.is_some() || self.replacing.is_some();
        if is_busy || self.unavailable().is_some() || !self.log.replace(new) {
            return false;
        }
        let replaced = new.segment.base_offset..new.end;
        let aborted = &mut self.transactions.aborted;
        let place = |offset| move |txn: &AbortedTxn| txn.last_offset < offset;
        let from = aborted.partition_point(place(replaced.start));
        let to = aborted.partition_point(place(replaced.end));
        aborted.splice(from..to, new.aborted.iter().copied());
        self.evicted_aborts.remove(replaced.clone());
        let place = self.high_watermark_place;
        self.high_watermark_place = place.filter(|(segment, _)| !replaced.contains(segment));
        self.replacing = Some((new.segment.base_offset, new.index.clone()));
        true
    }

    /// The files of the compacted segment have their names, or the partition has ended.
    pub fn segments_replaced(&mut self) {
        self.replacing = None;
    }
}
