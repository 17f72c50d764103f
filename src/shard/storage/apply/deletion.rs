//! Deletes the files of segments that have left the log: they are renamed first, and removed later.

use std::collections::VecDeque;
use std::io;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use futures_lite::future::or;

use super::{LOGGER, SPACE_RETRY};
use crate::base::Offset;
use crate::io::timer::sleep;
use crate::io::{blocking, files, fs};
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
            let mut bases = VecDeque::from(hosted.to_delete.take());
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

    /// Repeats failed renames before a truncation. That may reuse the names of these segments, or leave a gap after them.
    pub(crate) async fn complete_deletions(&self, hosted: &Rc<Hosted>) -> io::Result<()> {
        let _turn = hosted.deleting.lock().await;
        for base in hosted.to_delete.take() {
            loop {
                let directory = hosted.directory().to_owned();
                match blocking::run(move || rename_deleted(&directory, base)).await {
                    Err(error) if files::is_shortage(&error) && !hosted.is_closed() => {
                        sleep(SPACE_RETRY).await
                    }
                    renamed => break self.remove_later(hosted, renamed?),
                }
            }
        }
        Ok(())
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
                let failures = removed.filter_map(Result::err).filter(|it| !is_gone(it));
                failures.reduce(|first, _| first).map_or(Ok(()), Err)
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
