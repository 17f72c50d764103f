//! The capacity of a simulated disk. Only the contents of files take space, and a file frees it with its last name.

use std::io;

use super::{Disk, Node, ROOT, failure, with};
use crate::io::chunk::PAGE;
use crate::io::volume::Volume;

/// The size that a disk without a capacity reports. It is small, so that reservations reach their budgets.
const NOMINAL_BYTES: u64 = 32 << 20;

/// Gives the disk a capacity, of which these bytes are still free.
pub fn limit_space(free_bytes: u64) {
    with(|disk| disk.capacity_bytes = Some(disk.used_bytes(ROOT) + free_bytes));
}

/// True if files can fill the disk.
pub fn has_capacity() -> bool {
    with(|disk| disk.capacity_bytes.is_some())
}

/// The size of the disk.
pub fn volume() -> Volume {
    with(|disk| Volume {
        total_bytes: disk.capacity_bytes.unwrap_or(NOMINAL_BYTES),
        usable_bytes: disk.free_bytes().unwrap_or(NOMINAL_BYTES),
    })
}

impl Disk {
    /// Gives a file the blocks for its first `len` bytes, or none of them.
    pub(super) fn claim(&mut self, id: u64, len: u64) -> io::Result<()> {
        let len = len.next_multiple_of(PAGE as u64);
        let allocated = self.file(id).map_or(len, |it| it.allocated_bytes);
        if len <= allocated {
            return Ok(());
        }
        if self.free_bytes().is_some_and(|it| it < len - allocated) {
            return Err(failure(libc::ENOSPC));
        }
        if let Some(contents) = self.file(id) {
            contents.allocated_bytes = len;
        }
        Ok(())
    }

    /// Frees the blocks of a file after its first `len` bytes.
    pub(super) fn release(&mut self, id: u64, len: u64) {
        if let Some(contents) = self.file(id) {
            let kept = len.next_multiple_of(PAGE as u64);
            contents.allocated_bytes = contents.allocated_bytes.min(kept);
        }
    }

    fn free_bytes(&self) -> Option<u64> {
        Some(self.capacity_bytes?.saturating_sub(self.used_bytes(ROOT)))
    }

    fn used_bytes(&self, id: u64) -> u64 {
        match &self.nodes[&id] {
            Node::File(contents) => contents.allocated_bytes,
            Node::Directory(it) => it.names.values().map(|id| self.used_bytes(*id)).sum(),
        }
    }
}
