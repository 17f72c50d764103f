//! Reserves disk space ahead of the writes, and knows whether the disk is full.

use super::{Lane, ReserveError, ReserveOp, Space, WriteQueue, page_up};
use crate::base::Offset;
use crate::limits::{RESERVE_SHARE_MIN_BYTES, RESERVE_STEP_MAX_BYTES, RESERVE_STEP_MIN_BYTES};

impl WriteQueue {
    /// The next reservation: its steps double, and it comes early enough that writes rarely wait for it. `None` while
    /// one is in flight, or after the disk was found full until [`retry_reserve`](Self::retry_reserve).
    pub fn next_reserve(&mut self) -> Option<ReserveOp> {
        let waits = self.reserve.is_some() || self.seal.is_some() || self.is_write_stalled();
        if self.poisoned || self.space == Space::None || waits {
            return None;
        }
        // A segment that waits for its seal needs space, too. The seal itself shows whether the disk has some.
        let lane = self.lanes.front().filter(|lane| !lane.is_to_seal())?;
        let needed = page_up(u64::from(lane.appended));
        let growth = lane.reserved.saturating_sub(lane.growth_from.into());
        let step = match lane.reserved {
            // The journal may take the first records of a partition before they have this space.
            0 => RESERVE_STEP_MIN_BYTES,
            _ => growth.max(RESERVE_STEP_MIN_BYTES).min(self.step_share),
        };
        // After a start or a release, a file may end with its records. Leave it so until new ones arrive.
        let low = lane.appended != lane.growth_from && needed + step / 4 > lane.reserved;
        let limit = self.segment_bytes.max(needed);
        let to = if !low {
            lane.reserved
        } else if lane.complete {
            needed
        } else if self.reserve_whole {
            limit
        } else {
            let step = step.min(self.step_max);
            page_up(lane.reserved.max(needed).saturating_add(step)).min(limit)
        };
        if to <= lane.reserved {
            // No reservation is waiting, so none could report that space is free again.
            self.space = Space::Enough;
            return None;
        }
        self.reserve = Some(ReserveOp {
            segment: lane.segment,
            from: lane.reserved,
            to,
        });
        self.reserve
    }

    pub(crate) fn limit_steps(&mut self, bytes: u64) {
        self.step_share = bytes.clamp(RESERVE_SHARE_MIN_BYTES, RESERVE_STEP_MAX_BYTES);
    }

    /// The reserved pages of the active segment that no record has reached.
    #[doc(hidden)]
    pub fn unused_bytes(&self) -> u64 {
        let unused = |it: &Lane| it.reserved.saturating_sub(page_up(it.appended.into()));
        self.lanes.back().map_or(0, unused)
    }

    /// Gives up the unused space beyond `kept` bytes. From now on, no write and no journal entry counts on it.
    pub(crate) fn next_release(&mut self, kept: u64) -> Option<ReserveOp> {
        let is_busy = self.reserve.is_some() || self.lanes.len() > 1 || self.is_out_of_space();
        if self.poisoned || self.reserve_whole || is_busy {
            return None;
        }
        let lane = self.lanes.front_mut()?;
        let to = page_up(kept.saturating_add(lane.appended.into()));
        if to >= lane.reserved {
            return None;
        }
        lane.growth_from = lane.appended;
        self.reserve = Some(ReserveOp {
            segment: lane.segment,
            from: std::mem::replace(&mut lane.reserved, to),
            to,
        });
        self.reserve
    }

    /// The reservation completed. The disk counts as full once it has no room for the smallest step.
    pub fn on_reserved(&mut self, result: Result<(), ReserveError>) {
        // After a failed release, the file is only longer than it needs to be.
        let Some(op) = self.reserve.take().filter(|it| it.from < it.to) else {
            return;
        };
        self.journal.on_reserved(result.is_ok());
        match result {
            Ok(()) => {
                let lane = self.lanes.iter_mut().find(|l| l.segment == op.segment);
                if let Some(lane) = lane {
                    lane.reserved = op.to;
                }
                self.space = Space::Enough;
                self.step_max = (self.step_max * 2).min(RESERVE_STEP_MAX_BYTES);
            }
            // The next attempt reserves less.
            Err(ReserveError::NoSpace) if self.step_max > RESERVE_STEP_MIN_BYTES => {
                let half = self.step_max.min(op.to - op.from) / 2;
                self.step_max = half.max(RESERVE_STEP_MIN_BYTES);
            }
            Err(ReserveError::NoSpace) => self.space = Space::None,
            Err(ReserveError::Failed) => self.poison(),
        }
    }

    /// Space may be free again: the reservation, write or seal that found the disk full is repeated.
    pub fn retry_reserve(&mut self) {
        if let Some(stalled) = &mut self.stalled {
            stalled.may_retry = true;
        }
        if self.space == Space::None {
            self.space = Space::Sought;
        }
    }

    /// The disk was full at the last reservation, write or seal. Until one succeeds, at most what is reserved already can be used.
    pub fn is_out_of_space(&self) -> bool {
        self.space != Space::Enough || self.is_write_stalled()
    }

    /// True if `bytes` more can be written: the disk is not full, or the newest segment has reserved enough.
    pub fn has_place(&self, bytes: u32) -> bool {
        let fits =
            |lane: &Lane| page_up(u64::from(lane.appended) + u64::from(bytes)) <= lane.reserved;
        !self.is_out_of_space()
            || !self.is_write_stalled() && self.lanes.len() == 1 && self.lanes.iter().all(fits)
    }

    /// Everything below this offset is written, or has its place on the disk.
    pub fn reserved_offset(&self) -> Offset {
        if self.are_syncs_blocked() {
            return self.durable_offset();
        }
        if self.is_write_stalled() {
            return self.written_offset.max(self.durable_offset());
        }
        let has_place = |lane: &Lane, end: u32| u64::from(end) <= lane.reserved;
        let placed = self.lanes.front().and_then(|lane| {
            let ends = lane.ends.iter();
            ends.take_while(|(end, _)| has_place(lane, *end)).last()
        });
        placed.map_or(self.written_offset, |&(_, offset)| offset)
    }

    /// True if the disk is full, and no more records can be written.
    pub(super) fn is_stuck(&self) -> bool {
        self.is_write_stalled()
            || self.is_out_of_space() && self.reserved_offset() == self.written_offset
    }

    /// True if all remaining work waits for disk space.
    pub fn waits_for_space(&self) -> bool {
        let is_synced = self.synced_offset == self.written_offset;
        self.is_idle() && self.is_stuck() && (is_synced || self.are_syncs_blocked())
    }
}
