//! Sees every turn of every controller, and notices a second history of the metadata log.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use crate::base::{LeaderEpoch, Offset};
use crate::control::voter::simulated::Sight;
use crate::io::{clock, executor};
use crate::metadata::ClusterImage;
use crate::sim::world::SECOND_US;

/// A controller has a turn with every tick, unless it waits for its disk.
const CURRENT_US: u64 = 3 * SECOND_US;

/// A controller at its last turn.
struct LastTurn {
    at_us: u64,
    epoch: LeaderEpoch,
    /// The last epoch and the end of its log.
    log_end: (LeaderEpoch, Offset),
    is_active: bool,
    is_voter: bool,
    image: Arc<ClusterImage>,
    /// True if its log contradicts what was committed before the mistake.
    is_foreign: bool,
}

#[derive(Default)]
pub(super) struct QuorumWatch {
    turns: BTreeMap<u32, LastTurn>,
    /// The batches that were committed before the mistake, by their offsets.
    original: BTreeMap<Offset, Bytes>,
    is_sealed: bool,
    /// True once any controller has committed a batch in place of an original one.
    pub has_forked: bool,
    /// The number of times that a controller has become active since the mistake.
    pub elections: usize,
}

impl QuorumWatch {
    pub(super) fn see(&mut self, sight: Sight<'_>) {
        let (host, replica) = (executor::host(), sight.replica);
        let committed = Offset(sight.image.version());
        let last = self.turns.get(&host);
        let mut is_foreign = last.is_some_and(|it| it.is_foreign);
        let from = last.map_or(Offset::ZERO, |it| Offset(it.image.version()));
        for batch in replica.log().read(from, committed, usize::MAX) {
            match self.original.get(&batch.base) {
                Some(original) => is_foreign |= *original != batch.bytes,
                None if !self.is_sealed => {
                    drop(self.original.insert(batch.base, batch.bytes.clone()))
                }
                None => {}
            }
        }
        let was_active = last.is_some_and(|it| it.is_active);
        self.elections += usize::from(self.is_sealed && !was_active && replica.is_in_office());
        self.has_forked |= is_foreign;
        let turn = LastTurn {
            at_us: clock::mono_us(),
            epoch: replica.epoch(),
            log_end: (replica.log().last_epoch(), replica.log().end()),
            is_active: replica.is_in_office(),
            is_voter: replica.is_voter(),
            image: sight.image.clone(),
            is_foreign,
        };
        self.turns.insert(host, turn);
    }

    /// Ends the original history.
    pub(super) fn seal(&mut self) {
        self.is_sealed = true;
    }

    /// Notes that a host has another volume.
    pub(super) fn forget(&mut self, host: u32) {
        self.turns.remove(&host);
    }

    fn running(&self) -> impl Iterator<Item = (u32, &LastTurn)> {
        let turns = self.turns.iter().map(|(host, turn)| (*host, turn));
        turns.filter(|it| clock::mono_us() < it.1.at_us + CURRENT_US)
    }

    /// The controllers that are active now.
    pub(super) fn active_hosts(&self) -> Vec<u32> {
        self.running()
            .filter(|it| it.1.is_active)
            .map(|it| it.0)
            .collect()
    }

    /// The active controller with the highest epoch, and its committed state.
    pub(super) fn active(&self) -> Option<(u32, Arc<ClusterImage>)> {
        let active = self.running().filter(|it| it.1.is_active);
        let (host, turn) = active.max_by_key(|it| it.1.epoch)?;
        Some((host, turn.image.clone()))
    }

    pub(super) fn log_end(&self, host: u32) -> Option<(LeaderEpoch, Offset)> {
        self.turns.get(&host).map(|it| it.log_end)
    }

    pub(super) fn is_foreign(&self, host: u32) -> bool {
        self.turns.get(&host).is_some_and(|it| it.is_foreign)
    }

    /// True if these controllers vote, and have all decisions of the active one.
    pub(super) fn are_level(&self, hosts: &[u32]) -> bool {
        let end = self.active().map(|it| it.1.version());
        let level = self
            .running()
            .filter(|it| it.1.is_voter && Some(it.1.image.version()) == end);
        level.filter(|it| hosts.contains(&it.0)).count() == hosts.len()
    }
}
