//! Completes a replica's leader epochs down to its log start. Their file may be lost, or may be written after a trim that a crash has
//! taken back. Without its epoch, a record is neither copied nor found in remote storage.

use std::io;
use std::path::Path;
use std::rc::Rc;

use super::state::{Step, Tiering, Trouble};
use crate::io::blocking;
use crate::io::segment_file::SegmentFile;
use crate::log::files::FileKind;
use crate::log::locate::{Extent, Scan};
use crate::log::{EpochEntry, Log, Segment};
use crate::shard::hosted::Hosted;
use crate::shard::storage::open_files::segment_path;

fn first_epoch(log: &Log) -> Option<EpochEntry> {
    log.epochs().entries().first().copied()
}

/// The epochs of the batches before the first known one.
fn scan(directory: &Path, segments: &[Segment], first: EpochEntry) -> io::Result<Vec<EpochEntry>> {
    let mut earlier: Vec<EpochEntry> = Vec::new();
    let mut has_batches = false;
    for segment in segments {
        let file = SegmentFile::open(&segment_path(directory, segment.base_offset, FileKind::Log))?;
        let mut batches = Scan::new(
            &file,
            Extent {
                from: 0,
                end: segment.size_bytes.into(),
            },
        );
        while let Some(batch) = batches.next().map_err(io::Error::other)?
            && batch.header.base_offset < first.start_offset
        {
            has_batches = true;
            let (epoch, start_offset) = (batch.header.leader_epoch, batch.header.base_offset);
            let last = earlier.last().map_or(-1, |it| it.epoch.get());
            if (last + 1..=first.epoch.get()).contains(&epoch.get()) {
                // Compaction may have left a gap at the start.
                let start_offset = if last < 0 {
                    segment.base_offset
                } else {
                    start_offset
                };
                earlier.push(EpochEntry {
                    epoch,
                    start_offset,
                });
            }
        }
    }
    // A replica that has copied a compacted log knows no epoch for the offsets before its first batch. They have no records, so the
    // first epoch may as well begin with the log.
    if !has_batches && let Some(oldest) = segments.first() {
        earlier.push(EpochEntry {
            start_offset: oldest.base_offset,
            ..first
        });
    }
    Ok(earlier)
}

impl Tiering {
    pub(super) async fn complete_epochs(&self, hosted: &Rc<Hosted>) -> Step {
        self.add_local_epochs(hosted).await?;
        self.add_remote_epochs(hosted);
        Ok(())
    }

    fn prepend(&self, hosted: &Rc<Hosted>, earlier: &[EpochEntry]) {
        if !earlier.is_empty() {
            let storage = &self.hub.partitions.storage;
            storage.change(hosted, |state, effects| {
                state.prepend_epochs(earlier, effects)
            });
        }
    }

    async fn add_local_epochs(&self, hosted: &Rc<Hosted>) -> Step {
        let unknown = || {
            let state = hosted.state.borrow();
            let (log, first) = (state.log(), first_epoch(state.log())?);
            let end = first.start_offset.min(state.sealed_end());
            let is_lacking = log.tier().is_some()
                && log.local_start() < end
                && first.start_offset <= state.sealed_end();
            is_lacking.then(|| {
                (
                    Vec::from_iter(
                        log.segments()
                            .copied()
                            .take_while(|it| it.base_offset < end),
                    ),
                    first,
                )
            })
        };
        let Some((segments, first)) = unknown() else {
            return Ok(());
        };
        let (directory, changes) = (hosted.directory().to_owned(), hosted.changes());
        let earlier = blocking::background(move || scan(&directory, &segments, first)).await;
        if hosted.changes() == changes && unknown().is_some_and(|it| it.1 == first) {
            let unreadable = |why| {
                Trouble::Local(format!(
                    "cannot read the epochs of its first records: {why}"
                ))
            };
            self.prepend(hosted, &earlier.map_err(unreadable)?);
        }
        Ok(())
    }

    fn add_remote_epochs(&self, hosted: &Rc<Hosted>) {
        let earlier = {
            let state = hosted.state.borrow();
            let log = state.log();
            // Such a follower also lacks the producers, and begins anew.
            if log.tier().is_none() || log.is_rootless() && !state.leads() {
                return;
            }
            let first = first_epoch(log).unwrap_or(EpochEntry {
                epoch: state.leader_epoch(),
                start_offset: log.local_start(),
            });
            (self.remote.catalog().of(hosted.id)).earlier_epochs(log.log_start_offset(), first)
        };
        self.prepend(hosted, &earlier);
    }
}
