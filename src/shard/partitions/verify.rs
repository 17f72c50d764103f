//! Verifies the batches in a file before a consumer gets them, because many clients do not check checksums.

use std::io;
use std::sync::Arc;

use crate::base::{Offset, TimestampMs};
use crate::io::blocking;
use crate::io::segment_file::SegmentFile;
use crate::log::Segment;
use crate::log::locate::Extent;
use crate::log::scrub::Closed;
use crate::shard::hosted::Hosted;
use crate::shard::storage::journaled_tail::{JournaledTail, SegmentView};

/// The part of a segment that a read has found.
pub(super) struct Stored {
    pub file: Arc<SegmentFile>,
    pub segment: Offset,
    /// It begins with a batch, and may end within one.
    pub range: Extent,
    /// The end of the segment's readable batches.
    pub end_position: u32,
    pub tail: Option<JournaledTail>,
}

/// Why a range cannot be sent.
pub(super) enum Unsent {
    Io(io::Error),
    /// Only its first bytes are intact. The damaged batch is not below the offset.
    Damaged {
        intact_bytes: u32,
        offset: Offset,
    },
}

impl From<io::Error> for Unsent {
    fn from(error: io::Error) -> Unsent {
        Unsent::Io(error)
    }
}

impl Stored {
    /// Checks the batches that no earlier read has checked, on a blocking thread. The result means nothing if the log has had
    /// [changes](Hosted::changes) since it was found.
    pub(super) async fn verify(self, hosted: &Hosted, changes: u32) -> Result<(), Unsent> {
        let (base, start, end) = (self.segment, self.range.from as u32, self.range.end as u32);
        let unverified =
            || Some(hosted.verified().skip(base, start)).filter(|it| it.position < end);
        if unverified().is_none() {
            return Ok(());
        }
        let _turn = hosted.verifying.lock().await;
        let Some(from) = unverified() else {
            return Ok(());
        };
        let next_base = hosted.state.borrow().log().next_segment(base);
        let next_base = next_base.unwrap_or_else(|| hosted.end().1);
        let to = blocking::read(move || {
            let closed = Closed {
                file: &SegmentView(&self.file, self.tail.as_ref()),
                segment: Segment {
                    size_bytes: self.end_position,
                    ..Segment::empty(base, TimestampMs(0))
                },
                next_base,
            };
            let to = closed.intact_from(from, end - from.position);
            if to.position < end {
                // If only this reading of the disk was wrong, the page cache must not repeat it.
                self.file.drop_clean_pages(to.position.into());
            }
            Ok(to)
        })
        .await?;
        if hosted.changes() == changes && to != from {
            let first_segment = hosted.state.borrow().log().first_base();
            hosted.verified().add(base, start, to, first_segment);
        }
        if to.position < end {
            return Err(Unsent::Damaged {
                intact_bytes: to.position - start,
                offset: to.offset,
            });
        }
        Ok(())
    }
}
