//! Completes the leader epochs of a log that begins before their file.
//!
//! The file forgets the epochs of deleted records at once, but the log start is stored later. After a crash in between, the
//! records are back without their epochs. As a leader, such a log would tell a follower that all of them are from the follower's
//! last epoch, and the follower would keep records that have diverged.

use super::Job;
use super::directory::Directory;
use super::segment::Opened;
use crate::base::Offset;
use crate::log::locate::{Extent, Scan};
use crate::log::{LeaderEpochs, Segment};

/// The stored start of a log. In a tiered log, it is the order to delete all earlier remote segments, and its file has no checksum. A
/// clean shutdown leaves the same offset in the file of the epochs, so the lower one counts if the two differ.
pub(super) fn agreed_start(job: &Job, directory: &Directory<'_>) -> Offset {
    if job.tier.is_none() || job.clean_end.is_none() || job.log_start == Offset::ZERO {
        return job.log_start;
    }
    let epochs = directory.leader_epochs().unwrap_or_default();
    let first = epochs.entries().first().map(|it| it.start_offset);
    let Some(lower) = first.filter(|it| *it < job.log_start) else {
        return job.log_start;
    };
    tracing::warn!(
        directory = %job.directory.display(), stored = %job.log_start, offset = %lower,
        "log-start-offset-checkpoint and leader-epoch-checkpoint disagree, so the log begins at the lower offset: if you had deleted \
         the records in between, delete them again"
    );
    lower
}

/// The same epochs, and those of the batches between `log_start` and the first one. An unreadable segment has none.
pub(super) fn completed<'a>(
    known: LeaderEpochs,
    directory: &Directory<'_>,
    segments: impl Iterator<Item = &'a Segment>,
    log_start: Offset,
) -> LeaderEpochs {
    let Some(first) = known
        .entries()
        .first()
        .filter(|it| it.start_offset > log_start)
    else {
        return known;
    };
    let mut epochs = LeaderEpochs::default();
    for segment in segments.take_while(|it| it.base_offset < first.start_offset) {
        let Ok(opened) = Opened::open(directory, segment.base_offset) else {
            continue;
        };
        let (from, end) = (0, u64::from(segment.size_bytes));
        let mut scan = Scan::new(&opened.file, Extent { from, end });
        while let Ok(Some(batch)) = scan.next()
            && batch.header.base_offset < first.start_offset
        {
            if batch.header.leader_epoch <= first.epoch {
                epochs.assign(batch.header.leader_epoch, batch.header.base_offset);
            }
        }
    }
    LeaderEpochs::from_entries([epochs.entries(), known.entries()].concat())
}
