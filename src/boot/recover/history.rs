//! The state that spans the segments of a log: leader epochs, producers and aborted transactions.

use std::collections::BTreeMap;
use std::{io, mem};

use super::directory::Directory;
use crate::base::Offset;
use crate::log::transactions::AbortedTxn;
use crate::log::waypoints::Waypoint;
use crate::log::{LeaderEpochs, Producers};
use crate::protocol::records::BatchHeader;

pub(super) struct History {
    pub epochs: LeaderEpochs,
    epochs_known: bool,
    pub producers: Producers,
    /// The offset of the producer snapshot.
    pub snapshot: Offset,
    /// Aborted transactions by the offset of their marker.
    pub aborted: BTreeMap<Offset, AbortedTxn>,
}

impl History {
    /// The state that the files of a directory have.
    pub(super) fn stored(directory: &Directory<'_>) -> io::Result<History> {
        let epochs = directory.leader_epochs();
        let (snapshot, producers) = directory.producers();
        Ok(History {
            epochs_known: epochs.is_some(),
            epochs: epochs.unwrap_or_default(),
            producers,
            snapshot,
            aborted: directory.aborted()?,
        })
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
        }
    }

    /// True if batches below `end` have epochs or producers that no file contains.
    pub(super) fn lacks(&self, end: Offset) -> bool {
        !self.epochs_known || self.snapshot < end
    }
}
