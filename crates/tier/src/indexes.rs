//! The object `.indexes`: the five files that Kafka keeps for a segment, joined.

use std::ops::Range;

use crate::base::Offset;
use crate::base::defects::{Defect, has};
use crate::error::{Result, SegmentError};
use crate::log::files::parse_leader_epochs;
use crate::log::{Inheritance, LeaderEpochs, Producers};
use crate::manifest::Manifest;
use crate::protocol::crc::crc32c;
use crate::segment::RemoteSegment;

#[derive(Clone, Copy)]
pub struct Indexes<'a> {
    pub offsets: &'a [u8],
    pub times: &'a [u8],
    /// The producers at the segment's end.
    pub producers: &'a [u8],
    /// The whole history up to that end, as in its checkpoint file.
    pub epochs: &'a [u8],
    pub aborted: &'a [u8],
}

impl<'a> Indexes<'a> {
    /// Fails if the object is not the one that the manifest describes.
    #[doc(hidden)]
    pub fn from_object(manifest: &Manifest, joined: &'a [u8]) -> Result<Indexes<'a>> {
        // Without a checksum, only the size shows that a manifest has lost its entry for the aborted transactions.
        let (size, expected) = (joined.len() as u64, manifest.indexes_bytes());
        if size != expected {
            return Err(SegmentError::Size { size, expected });
        }
        if (manifest.indexes_checksum).is_some_and(|it| it != crc32c(joined)) {
            return Err(SegmentError::Checksum);
        }
        let part = |at: usize| {
            let Range { start, end } = manifest.indexes[at];
            let part = joined.get(start as usize..end as usize);
            part.ok_or(SegmentError::ShortIndexes)
        };
        Ok(Indexes {
            offsets: part(0)?,
            times: part(1)?,
            producers: part(2)?,
            epochs: part(3)?,
            aborted: part(4)?,
        })
    }

    /// The object, and the place of each index for the manifest.
    pub fn join(self) -> (Vec<u8>, [Range<u32>; 5]) {
        let mut joined = Vec::new();
        let parts = [
            self.offsets,
            self.times,
            self.producers,
            self.epochs,
            self.aborted,
        ];
        let places = parts.map(|part| {
            joined.extend_from_slice(part);
            (joined.len() - part.len()) as u32..joined.len() as u32
        });
        (joined, places)
    }

    /// The state with which a follower continues after the segment.
    #[doc(hidden)]
    pub fn read_inheritance(
        &self,
        segment: &RemoteSegment,
        log_start: Offset,
    ) -> Result<Inheritance> {
        let producers = Producers::decode_snapshot(self.producers);
        let producers = producers.map_err(SegmentError::Producers)?;
        let producers = if has(Defect::HeirsLackProducers) {
            Producers::default()
        } else {
            producers
        };
        let history = parse_leader_epochs(&String::from_utf8_lossy(self.epochs));
        let mut history = history.map_err(SegmentError::Epochs)?;
        // The record of the segment has a checksum, and the object may have none.
        history.retain(|it| it.start_offset <= segment.start);
        history.extend(segment.epochs.entries());
        let mut epochs = LeaderEpochs::from_entries(history);
        epochs.truncate_from_end(segment.end);
        epochs.truncate_from_start(log_start);
        Ok(Inheritance {
            log_start,
            epochs,
            producers,
        })
    }
}
