//! Deletes the files of segments that have left the log: they are renamed first, and removed later.

use std::io;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use super::LOGGER;
use crate::base::Offset;
use crate::io::timer::sleep;
use crate::io::{blocking, fs};
use crate::limits::SEGMENT_RENAMES_PER_TURN;
use crate::log::SegmentToDelete;
use crate::shard::calls::spawn;
use crate::shard::hosted::{Hosted, Tenure};
use crate::shard::storage::Storage;
use crate::shard::storage::files::rename_deleted;

impl Storage {
    pub(super) fn delete(self: &Rc<Self>, hosted: &Rc<Hosted>, segment: SegmentToDelete) {
        tracing::info!(
            target: LOGGER, partition = %hosted.name(), segment = %segment.segment,
            "deleted a segment: {:?}", segment.reason
        );
        if hosted.state.borrow().log().tier().is_some() {
            hosted.note_moved_to_remote();
        }
        self.files.forget((hosted.id, segment.segment));
        hosted.to_delete.borrow_mut().push(segment.segment);
        self.delete_files(hosted);
    }

    /// Renames the files of the deleted segments.
    pub(crate) fn delete_files(self: &Rc<Self>, hosted: &Rc<Hosted>) {
        let (storage, hosted, job) = (self.clone(), hosted.clone(), hosted.job());
        spawn(async move {
            let Some(job) = job.await else {
                return; // The files are deleted with their directory, or by the next owner.
            };
            // The oldest segments go first. Otherwise a crash would leave older records without the tombstones and the aborts
            // that belong to them.
            let _turn = hosted.deleting.lock().await;
            let bases = hosted.to_delete.take();
            if bases.is_empty() {
                return;
            }
            let renamed = storage.rename_segments(&hosted, bases).await;
            drop(job);
            match renamed {
                Ok(paths) => storage.remove_later(&hosted, paths),
                // A restart takes the segment for part of the log again.
                Err(error) => tracing::warn!(
                    target: LOGGER, %error,
                    "cannot rename a deleted segment: its records return at the next start"
                ),
            }
        });
    }

    /// Each rename syncs the directory, and appends need the same threads. So only a few segments are queued there, however many expire.
    async fn rename_segments(
        &self,
        hosted: &Hosted,
        bases: Vec<Offset>,
    ) -> io::Result<Vec<PathBuf>> {
        let mut paths = Vec::new();
        for step in bases.chunks(SEGMENT_RENAMES_PER_TURN) {
            let _turn = self.leaving.segment_renames.acquire().await;
            for &base in step {
                // The whole directory is about to be deleted, and a new topic may be waiting for its name.
                let is_leaving = hosted.is_closed() && self.leaving.contains(hosted.id);
                if is_leaving && !hosted.is_stray.get() {
                    return Ok(paths);
                }
                let directory = hosted.directory().to_owned();
                paths.extend(blocking::run(move || rename_deleted(&directory, base)).await?);
            }
        }
        Ok(paths)
    }

    /// Removes renamed files after `file.delete.delay.ms`. Those that a crash leaves are removed by the next start.
    pub(crate) fn remove_later(&self, hosted: &Rc<Hosted>, paths: Vec<PathBuf>) {
        let hosted = hosted.clone();
        let delay_ms = hosted.topic.borrow().config.file_delete_delay_ms;
        let delay = Duration::from_millis(u64::try_from(delay_ms).unwrap_or(0));
        spawn(async move {
            sleep(delay).await;
            let job = hosted.job().await;
            // The next owner does not know of these files.
            if job.is_none() && hosted.tenure.get() != Tenure::HandedOver {
                return;
            }
            let remove = move || {
                let removed = paths.iter().map(fs::remove_file);
                let is_gone = |error: &io::Error| error.kind() == io::ErrorKind::NotFound;
                let mut failures = removed.filter_map(Result::err).filter(|it| !is_gone(it));
                failures.next().map_or(Ok(()), Err)
            };
            if let Err(error) = blocking::background(remove).await {
                tracing::warn!(
                    target: LOGGER, %error,
                    "cannot remove the files of a deleted segment: the next start tries again"
                );
            }
        });
    }
}
