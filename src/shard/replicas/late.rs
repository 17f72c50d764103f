//! Counts the copied records that a slow disk has not taken in time. Fetchers and streams go on with other partitions meanwhile, so
//! without a limit they would hold one answer of each partition in memory.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};

use super::copy::Safe;
use crate::base::{Offset, TopicId, TopicPartition};
use crate::shard::hosted::Hosted;

/// Copied records on their way to the disk.
pub(super) struct Copied {
    pub safe: Safe,
    pub hosted: Rc<Hosted>,
    pub bytes: usize,
}

/// The late records of a shard.
pub(super) struct Late {
    partitions: RefCell<BTreeMap<TopicPartition, Records>>,
    /// For each data directory, so that one disk holds up no other.
    bytes_max: usize,
}

struct Records {
    hosted: Weak<Hosted>,
    end: Offset,
    bytes: usize,
}

impl Late {
    pub(super) fn new(bytes_max: usize) -> Rc<Late> {
        let partitions = RefCell::default();
        Rc::new(Late {
            partitions,
            bytes_max,
        })
    }

    /// Counts records for which nobody waits any longer.
    pub(super) fn add(&self, Copied { hosted, bytes, .. }: &Copied) {
        let mut all = self.partitions.borrow_mut();
        let earlier = all.get(&hosted.id).filter(|it| it.directory().is_some());
        let records = Records {
            hosted: Rc::downgrade(hosted),
            end: hosted.state.borrow().log().log_end_offset(),
            bytes: bytes + earlier.map_or(0, |it| it.bytes),
        };
        all.insert(hosted.id, records);
    }

    /// The directories for which nothing may be copied.
    pub(super) fn full_directories(&self) -> Vec<TopicId> {
        let mut sums = BTreeMap::<TopicId, usize>::new();
        self.partitions.borrow_mut().retain(|_, records| {
            let directory = records.directory();
            directory
                .inspect(|it| *sums.entry(*it).or_default() += records.bytes)
                .is_some()
        });
        sums.retain(|_, bytes| *bytes >= self.bytes_max);
        sums.into_keys().collect()
    }
}

impl Records {
    /// The directory for which they still wait. Records without space do not count: the other partitions of a full disk must go on
    /// in their reserved space, and hear of the deletions that free it.
    fn directory(&self) -> Option<TopicId> {
        let hosted = self.hosted.upgrade()?;
        let state = hosted.state.borrow();
        let is_unsafe = state.reported_end() < self.end.min(state.log().log_end_offset());
        let is_late = is_unsafe && state.may_copy() && !state.writes().is_out_of_space();
        is_late.then(|| hosted.log_dir().id)
    }
}
