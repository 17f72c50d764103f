//! Counts what the limits of a shard have refused.

use std::cell::RefCell;

use crate::quota::limit::{Limit, Usage};
use crate::quota::peak::Peak;

/// The refusals of the limits that have no budget to count them.
#[derive(Default)]
pub(crate) struct Refusals {
    counts: RefCell<[(u64, String); Limit::ALL.len()]>,
    pub(crate) requests: RefCell<Peak>,
    pub(crate) batches: RefCell<Peak>,
    pub(crate) responses: RefCell<Peak>,
}

impl Refusals {
    pub(crate) fn count(&self, limit: Limit, refused: String) {
        let known = &mut self.counts.borrow_mut()[limit as usize];
        *known = (known.0 + 1, refused);
    }

    pub(crate) fn usage(&self, limit: Limit, used: usize, max: usize, largest: String) -> Usage {
        let (refusals, refused) = self.counts.borrow()[limit as usize].clone();
        Usage {
            used,
            max,
            largest,
            refusals,
            refused,
        }
    }
}
