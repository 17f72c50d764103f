//! The damaged parts of a partition's log, as far as they are known.

use std::cell::RefCell;
use std::ops::Range;

use crate::base::Offset;
use crate::log::scrub::Damage;

/// The damaged parts of one log. A file has their places for the next start, which checks them again.
#[derive(Default)]
pub struct Damages(RefCell<Vec<Damage>>);

impl Damages {
    pub fn get(&self) -> Vec<Damage> {
        self.0.borrow().clone()
    }

    /// The offset of the first damaged record.
    pub fn first(&self) -> Option<Offset> {
        let all = self.0.borrow();
        all.iter().map(|damage| damage.from.offset).min()
    }

    /// Adds a part. False if it is known.
    pub fn add(&self, damage: Damage) -> bool {
        let mut all = self.0.borrow_mut();
        let is_new = !all.contains(&damage);
        all.retain(|it| (it.segment, it.from) != (damage.segment, damage.from));
        all.push(damage);
        is_new
    }

    /// Forgets damage that begins in a part of a segment which is sound now. True if it forgot any.
    pub fn forget_in(&self, segment: Offset, sound: &Range<u32>) -> bool {
        let mut all = self.0.borrow_mut();
        let before = all.len();
        all.retain(|it| it.segment != segment || !sound.contains(&it.from.position));
        all.len() < before
    }

    /// Forgets the damage of segments that a compacted one has replaced: its records are in other places.
    pub fn forget_segments(&self, replaced: &[Offset]) {
        let mut all = self.0.borrow_mut();
        all.retain(|it| !replaced.contains(&it.segment));
    }

    /// Forgets damage below the log's start.
    pub fn forget_below(&self, start: Offset) {
        self.0.borrow_mut().retain(|it| it.to.offset > start);
    }

    /// The damaged records are being removed.
    pub fn clear(&self) {
        self.0.take();
    }
}
