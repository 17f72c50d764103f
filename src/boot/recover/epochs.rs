//! Finds the start of a log, and completes its leader epochs if it begins before their file.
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
use crate::node::log_start;

/// The stored start of a log, which is the order to delete all earlier records. Three files have it: the partition's own, Kafka's
/// checkpoint, and the leader epochs, which begin with the log. The middle value counts. So one file that is damaged, lost or behind
/// changes nothing, and Kafka, which writes only two of them, can move the start in both directions.
pub(super) fn agreed_start(job: &Job, directory: &Directory<'_>) -> Offset {
    let own = log_start::read(directory.path);
    if own.unwrap_or(Offset::ZERO) == job.log_start {
        return job.log_start;
    }
    let epochs = directory.leader_epochs().unwrap_or_default();
    let Some(first) = epochs.entries().first().map(|it| it.start_offset) else {
        return own.unwrap_or(job.log_start);
    };
    let mut all = [own.unwrap_or(Offset::ZERO), job.log_start, first];
    all.sort_unstable();
    if all[1] < job.log_start {
        tracing::warn!(
            directory = %job.directory.display(), stored = %job.log_start, offset = %all[1],
            "ignored an entry of log-start-offset-checkpoint that the partition's files contradict: check the disk"
        );
    }
    all[1]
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
