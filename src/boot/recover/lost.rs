//! Finds the segments whose `.log` file is missing.
//!
//! A gap between two segments proves nothing: compaction leaves gaps, and Kafka's followers keep them. But an index without its
//! segment does, unless a deletion was interrupted. Such a segment stays part of the log, without bytes and damaged as a whole. So
//! readers get an error instead of the records after it, the log start does not move, and a replica copies it again.

use std::collections::BTreeMap;
use std::io;

use super::directory::Directory;
use super::segment::{Opened, modified};
use crate::base::Offset;
use crate::log::Segment;
use crate::log::files::FileKind;

/// The lost segments before the newest one, by base offset. `has_others` is true if the partition has other replicas.
pub fn find(directory: &Directory<'_>, has_others: bool) -> io::Result<BTreeMap<Offset, Segment>> {
    let mut lost = BTreeMap::new();
    for base in directory.indexes.difference(&directory.segments) {
        if directory.segments.last() < Some(base) {
            break; // The recovery point shows if records are missing at the end.
        }
        let file = directory.file(*base, FileKind::Log);
        match directory.segments.range(..base).next_back() {
            // A compaction has joined it to that segment.
            Some(before) if Opened::open(directory, *before)?.end() > Some(*base) => continue,
            // Operators free space in this way, and nobody could copy the records.
            None if !has_others => {
                tracing::warn!(
                    file = %file.display(),
                    "one of the oldest segments is missing: its records count as deleted, and the log begins after them"
                );
                continue;
            }
            _ => {}
        }
        tracing::error!(
            file = %file.display(),
            "a segment is missing: requests for its records get CORRUPT_MESSAGE. If no other broker has them, restore the file \
             with the broker stopped, or remove the indexes with that name to accept the loss"
        );
        // Retention goes by the time at which it was closed.
        let index = |kind| std::fs::metadata(directory.file(*base, kind));
        let index = index(FileKind::Index).or_else(|_| index(FileKind::TimeIndex))?;
        lost.insert(*base, Segment::empty(*base, modified(&index)?));
    }
    Ok(lost)
}
