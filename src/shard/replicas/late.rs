//! Counts the copied records that a slow disk has not taken in time. A fetcher goes on with other partitions meanwhile, so without
//! a limit it would hold one answer of each partition in memory.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use super::copy::Safe;
use crate::base::TopicId;
use crate::shard::calls::spawn;

/// The records of one partition, on their way to its data directory.
pub(super) struct Unwritten {
    pub safe: Safe,
    pub directory: TopicId,
    pub bytes: usize,
}

/// The late bytes of a shard, by data directory. So one disk holds up no other.
pub(super) struct Late {
    bytes: RefCell<BTreeMap<TopicId, usize>>,
    bytes_max: usize,
}

impl Late {
    pub(super) fn new(bytes_max: usize) -> Rc<Late> {
        let bytes = RefCell::default();
        Rc::new(Late { bytes, bytes_max })
    }

    /// Counts the records until they are safe, or lost.
    pub(super) fn add(self: &Rc<Self>, records: Unwritten) {
        let (late, directory) = (self.clone(), records.directory);
        *late.bytes.borrow_mut().entry(directory).or_default() += records.bytes;
        spawn(async move {
            records.safe.await;
            *late.bytes.borrow_mut().entry(directory).or_default() -= records.bytes;
        });
    }

    /// The directories for which nothing may be fetched.
    pub(super) fn full_directories(&self) -> Vec<TopicId> {
        let all = self.bytes.borrow();
        let full = all.iter().filter(|(_, bytes)| **bytes >= self.bytes_max);
        full.map(|(directory, _)| *directory).collect()
    }
}
