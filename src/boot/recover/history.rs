//! The state that spans the segments of a log: leader epochs, producers and aborted transactions.

use std::collections::BTreeMap;
use std::ops::Range;
use std::{io, mem};

use super::directory::{Directory, TxnIndex};
use super::producer_room::ProducerRoom;
use crate::base::Offset;
use crate::limits::REPLAYED_PRODUCERS_MAX;
use crate::log::abort_checksums::AbortChecksums;
use crate::log::evicted_aborts::EvictedAborts;
use crate::log::transactions::AbortedTxn;
use crate::log::waypoints::Waypoint;
use crate::log::{LeaderEpochs, Producers};
use crate::protocol::records::BatchHeader;
use crate::shard::hosted::aborts::should_evict;
use crate::shard::storage::txn_indexes;

pub(super) struct History {
    pub epochs: LeaderEpochs,
    epochs_known: bool,
    pub producers: Producers,
    pub room: ProducerRoom,
    /// The offset of the producer snapshot.
    pub snapshot: Offset,
    /// Aborted transactions by the offset of their marker.
    pub aborted: BTreeMap<Offset, AbortedTxn>,
    /// The aborted transactions that stay in their files instead.
    pub evicted: EvictedAborts,
    /// `None` if neither a file nor a producer shows a transaction. Such a log is not searched for aborts, because the first start
    /// after Kafka would have to read all its segments. The scrub checks it instead.
    pub checksums: Option<AbortChecksums>,
}

impl History {
    /// The state that the files of a directory have. The aborts of its segments follow one file at a time, to bound the memory.
    pub(super) fn stored(directory: &Directory<'_>, mut room: ProducerRoom) -> io::Result<History> {
        let epochs = directory.leader_epochs();
        let (snapshot, mut producers) = directory.producers();
        let has_transactions = directory.has_transactions || producers.has_markers();
        room.admit_stored(&mut producers);
        Ok(History {
            epochs_known: epochs.is_some(),
            epochs: epochs.unwrap_or_default(),
            producers,
            room,
            snapshot,
            aborted: directory.lost_aborts()?,
            evicted: EvictedAborts::default(),
            checksums: has_transactions.then(|| txn_indexes::checksums(directory.path)),
        })
    }

    pub(super) fn add_aborts(&mut self, aborted: impl IntoIterator<Item = AbortedTxn>) {
        (self.aborted).extend(aborted.into_iter().map(|txn| (txn.last_offset, txn)));
    }

    /// Leaves the aborts of a sealed segment in its `.txnindex`. Returns false if that is small or irregular.
    pub(super) fn evict_aborts(&mut self, index: &TxnIndex, segment: Range<Offset>) -> bool {
        let last = index.entries.last();
        let fits = index.is_regular && last.is_some_and(|it| it.last_offset < segment.end);
        if !fits || !should_evict(index.entries.len()) {
            return false;
        }
        self.evicted.insert(segment.start, &index.entries);
        if self.aborted.range(segment).next().is_some() {
            for txn in &index.entries {
                self.aborted.remove(&txn.last_offset);
            }
        }
        true
    }

    /// Adds all batches of a segment up to its waypoint. Returns the producers there, if the history has those of a later offset.
    pub(super) fn skip_to(&mut self, waypoint: &mut Waypoint) -> Option<Producers> {
        let base = waypoint.active.segment.base_offset;
        self.aborted.retain(|marker, _| *marker < base);
        let aborted = waypoint.aborted.iter().map(|txn| (txn.last_offset, *txn));
        self.aborted.extend(aborted);
        // The waypoint has no epochs before the log start, and the file may have later ones without batches.
        let (known, latest) = (self.epochs.entries().iter(), waypoint.epochs.latest());
        let first = waypoint.epochs.entries().first();
        let first = first.map_or(waypoint.end, |it| it.start_offset);
        let before = known.clone().filter(|it| it.start_offset < first);
        let after = known.filter(|it| it.start_offset >= waypoint.end && Some(it.epoch) > latest);
        let all = before.chain(waypoint.epochs.entries()).chain(after);
        self.epochs = LeaderEpochs::from_entries(all.copied());
        let producers = mem::take(&mut waypoint.producers);
        if waypoint.end < self.snapshot {
            return Some(producers);
        }
        (self.snapshot, self.producers) = (waypoint.end, producers);
        self.room.admit_stored(&mut self.producers);
        None
    }

    /// Adds a batch. For a control batch, `bytes` must have all of it.
    pub(super) fn note(&mut self, header: &BatchHeader, bytes: &[u8]) {
        let at = header.base_offset;
        // The file may have epochs whose batches were compacted away, so an older batch must not change it.
        let is_new = self.epochs.latest() < Some(header.leader_epoch);
        // A crash soon after a truncation leaves a file with epochs that were cut off, and without those that replaced them.
        let known = self.epochs.epoch_for(at);
        if is_new || known.is_some_and(|known| known != header.leader_epoch) {
            self.epochs.assign(header.leader_epoch, at);
        }
        if at >= self.snapshot {
            let aborted = self.producers.replay_batch(header, bytes);
            self.aborted.extend(aborted.map(|txn| (at, txn)));
            self.room.admit(&mut self.producers);
        }
    }

    /// True if batches below `end` have epochs or producers that no file contains.
    pub(super) fn lacks(&self, end: Offset) -> bool {
        !self.epochs_known || self.snapshot < end
    }
}

/// Replays a batch only to find aborted transactions. That needs no producers but those with an open transaction, which always stay.
pub(super) fn replay_for_aborts(
    producers: &mut Producers,
    header: &BatchHeader,
    bytes: &[u8],
) -> Option<AbortedTxn> {
    producers.keep_at_most(REPLAYED_PRODUCERS_MAX);
    producers.replay_batch(header, bytes)
}
