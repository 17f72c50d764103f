//! The damaged parts of a partition's log, as far as they are known, and the parts that are suspected.

use std::cell::{Cell, RefCell};
use std::ops::Range;

use crate::base::defects::{Defect, has};
use crate::base::{MonoMs, NodeId, Offset};
use crate::limits::FOLLOWER_STUCK_MS;
use crate::log::scrub::Damage;

/// The damaged parts of one log. A file has their places for the next start, which checks them again.
#[derive(Default)]
pub struct Damages {
    parts: RefCell<Vec<Damage>>,
    /// The lost segments in which earlier transactions may have ended.
    pub(crate) lost_markers: RefCell<Vec<Offset>>,
}

impl Damages {
    pub fn get(&self) -> Vec<Damage> {
        self.parts.borrow().clone()
    }

    /// The offset of the first damaged record.
    pub fn first(&self) -> Option<Offset> {
        let all = self.parts.borrow();
        all.iter().map(|damage| damage.from.offset).min()
    }

    /// True if only a lost segment knew which of the records from this offset on are committed.
    pub(crate) fn is_undecided(&self, from: Offset) -> bool {
        self.lost_markers.borrow().iter().any(|base| from < *base)
            && !has(Defect::LostMarkersCommit)
    }

    /// Adds a part. False if it is known.
    pub fn add(&self, damage: Damage) -> bool {
        let mut all = self.parts.borrow_mut();
        let is_new = !all.contains(&damage);
        all.retain(|it| (it.segment, it.from) != (damage.segment, damage.from));
        all.push(damage);
        is_new
    }

    /// Forgets damage that begins in a part of a segment which is sound now. True if it forgot any.
    pub fn forget_in(&self, segment: Offset, sound: &Range<u32>) -> bool {
        self.forget(|it| it.segment == segment && sound.contains(&it.from.position))
    }

    /// Forgets the damage of segments that a compacted one has replaced: its records are in other places.
    pub fn forget_segments(&self, replaced: &[Offset]) {
        self.forget(|it| replaced.contains(&it.segment));
    }

    /// Forgets damage below an offset. True if it forgot any.
    pub fn forget_below(&self, start: Offset) -> bool {
        self.forget(|it| it.to.offset <= start)
    }

    /// Forgets damage in records that are removed from an offset on. True if it forgot any.
    pub fn forget_from(&self, end: Offset) -> bool {
        self.forget(|it| it.from.offset >= end)
    }

    fn forget(&self, is_gone: impl Fn(&Damage) -> bool) -> bool {
        let mut all = self.parts.borrow_mut();
        let before = all.len();
        all.retain(|it| !is_gone(it));
        let is_lost = |base: &Offset| all.iter().any(|it| it.segment == *base);
        self.lost_markers.borrow_mut().retain(is_lost);
        all.len() < before
    }
}

/// The checks that failures have asked for in one log.
#[derive(Default)]
pub(crate) struct Suspects {
    /// The next check: an offset, and a number of bytes.
    pub next: Cell<Option<(Offset, u64)>>,
    pub is_checking: Cell<bool>,
    /// The last segment in which a check has seen a transaction marker, until that check reaches its end.
    pub segment_with_markers: Cell<Option<Offset>>,
    sent: RefCell<Vec<Sent>>,
}

/// The last records that a follower has got.
struct Sent {
    node: NodeId,
    offset: Offset,
    /// The time at which it got them for the second time.
    repeated: Option<MonoMs>,
}

impl Suspects {
    /// Notes that a follower gets the records from an offset on. True if it has been getting the same ones for a while.
    pub(crate) fn is_stuck(
        &self,
        node: NodeId,
        offset: Offset,
        now: impl FnOnce() -> MonoMs,
    ) -> bool {
        let mut all = self.sent.borrow_mut();
        let new = Sent {
            node,
            offset,
            repeated: None,
        };
        match all.iter_mut().find(|sent| sent.node == node) {
            Some(sent) if sent.offset == offset => {
                let now = now();
                return now >= sent.repeated.get_or_insert(now).plus_ms(FOLLOWER_STUCK_MS);
            }
            Some(sent) => *sent = new,
            None => all.push(new),
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_is_stuck_if_it_gets_the_same_records_for_a_while() {
        let suspects = Suspects::default();
        for (node, offset, ms, expected) in [
            (1, 5, 0, false),
            (1, 5, 9_000, false),
            (2, 5, 9_500, false),
            (1, 5, 9_500, false),
            (2, 6, 10_000, false),
            (1, 5, 10_000, true),
            (1, 6, 20_000, false),
        ] {
            let is_stuck = suspects.is_stuck(NodeId(node), Offset(offset), || MonoMs(ms));
            assert_eq!(is_stuck, expected, "{node} at {ms}");
        }
    }
}
