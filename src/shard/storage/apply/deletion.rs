//! Deletes the files of segments that have left the log: they are renamed first, and removed later.

use std::collections::VecDeque;
use std::io;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use futures_lite::future::or;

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
            let Some(_job) = job.await else {
                return; // The files are deleted with their directory, or by the next owner.
            };
            // The oldest segments go first. Otherwise a crash would leave older records without the tombstones and the aborts
            // that belong to them.
            let _turn = hosted.deleting.lock().await;
            let mut bases = take_deleted(&hosted);
            while !bases.is_empty() && !storage.is_deleted_whole(&hosted) {
                let mut paths = Vec::new();
                let renamed = storage.rename_some(&hosted, &mut bases, &mut paths).await;
                storage.remove_later(&hosted, paths);
                if let Err(error) = renamed {
                    hosted.to_delete.borrow_mut().splice(..0, bases);
                    return tracing::warn!(
                        target: LOGGER, partition = %hosted.name(), %error,
                        "cannot rename a deleted segment: the log frees no space until a later retention check succeeds"
                    );
                }
            }
        });
    }

    /// True if the whole directory is about to be deleted. A new topic may be waiting for its name.
    fn is_deleted_whole(&self, hosted: &Hosted) -> bool {
        hosted.is_closed() && self.leaving.contains(hosted.id) && !hosted.is_stray.get()
    }

    /// Renames the first of `bases`, and adds the new names to `paths`. Each rename syncs the directory, and appends need the same
    /// threads. So only a few segments are queued there, however many expire.
    async fn rename_some(
        &self,
        hosted: &Hosted,
        bases: &mut VecDeque<Offset>,
        paths: &mut Vec<PathBuf>,
    ) -> io::Result<()> {
        let turn = async { self.leaving.segment_renames.acquire().await.ok() };
        let deletion = async {
            hosted
                .progress
                .until(|| self.is_deleted_whole(hosted))
                .await;
            None
        };
        let _turn = or(turn, deletion).await;
        for _ in 0..SEGMENT_RENAMES_PER_TURN {
            let Some(&base) = bases.front().filter(|_| !self.is_deleted_whole(hosted)) else {
                break;
            };
            let directory = hosted.directory().to_owned();
            paths.extend(blocking::run(move || rename_deleted(&directory, base)).await?);
            bases.pop_front();
        }
        Ok(())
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

/// The segments to rename. After a failed attempt, a truncation may have given one of their names to a new segment.
fn take_deleted(hosted: &Hosted) -> VecDeque<Offset> {
    let state = hosted.state.borrow();
    let is_in_log = |base: &Offset| {
        let mut bases = state.log().segments().map(|it| it.base_offset);
        bases.find(|it| it >= base) == Some(*base)
    };
    let bases = hosted.to_delete.take().into_iter();
    bases.filter(|it| !is_in_log(it)).collect()
}
