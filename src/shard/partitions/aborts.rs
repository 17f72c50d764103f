//! Finds the aborted transactions among batches that were just read: in memory, in local files and in remote storage.

use std::io;
use std::ops::Range;
use std::rc::Rc;

use crate::base::{Offset, ProducerId};
use crate::protocol::ErrorCode;
use crate::protocol::records::BatchHeader;
use crate::shard::hosted::Hosted;
use crate::shard::hosted::aborts::LoadedAborts;
use crate::shard::partitions::Partitions;
use crate::shard::partitions::pieces::Found;

/// The producer and the first offset of each aborted transaction in a read. `None` if the log has changed, so that the read must be
/// repeated.
pub(super) async fn aborts_of_read(
    hosted: &Hosted,
    from: Offset,
    found: &mut Found,
) -> Result<Option<Vec<(ProducerId, Offset)>>, ErrorCode> {
    let lookup = match found.remote_aborts.take() {
        Some(lookup) => *lookup,
        // The records were deleted while the read waited for the disk, and their transactions may be forgotten.
        None if from.get() < hosted.log_start() => return Err(ErrorCode::OffsetOutOfRange),
        None if found.pieces.is_empty() => return Ok(Some(Vec::new())),
        None => hosted.state.borrow().look_up_aborts(from..found.end),
    };
    let changes = hosted.changes();
    let aborted = hosted.complete_lookup(lookup).await;
    let aborted = aborted.map_err(|error| hosted.read_failed(&error))?;
    let Some(aborted) = aborted.filter(|_| hosted.changes() == changes) else {
        return Ok(None);
    };
    Ok(Some(
        aborted
            .iter()
            .map(|it| (it.producer_id, it.first_offset))
            .collect(),
    ))
}

impl Partitions {
    /// Loads what [`Hosted::fate`] needs for these batches.
    pub(crate) async fn load_aborts(
        &self,
        hosted: &Rc<Hosted>,
        batches: impl Iterator<Item = BatchHeader>,
    ) -> io::Result<LoadedAborts> {
        let span = |all: Option<Range<Offset>>, it: BatchHeader| {
            Some(all.map_or(it.base_offset, |all| all.start)..it.next_offset())
        };
        let transactional = batches.filter(|it| it.attributes.is_transactional());
        let Some(mut offsets) = transactional.fold(None, span) else {
            return Ok(LoadedAborts::default());
        };
        loop {
            // DeleteRecords may have moved the start into the first batch.
            offsets.start = offsets.start.max(Offset(hosted.log_start()));
            let Some(remote) = self.remote_at(hosted, offsets.start) else {
                return hosted.load_aborts(offsets).await;
            };
            let wait_ms = remote.limits.get().search_wait_ms;
            let lookup =
                remote.patiently(hosted, wait_ms, || remote.aborted(hosted, offsets.clone()));
            let lookup = lookup
                .await
                .map_err(|error| io::Error::other(error.name()))?;
            if let Some(aborted) = hosted.complete_lookup(lookup).await? {
                return Ok(LoadedAborts::new(aborted));
            }
        }
    }
}
