//! Sets a partition aside while the broker runs, once its segments have all the records that the journal has.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::PartitionIndex;
use crate::io::blocking;
use crate::io::timer::sleep;
use crate::log::files::{parse_future_directory, partition_directory};
use crate::node::checkpoints::strays::SavedOffsets;
use crate::node::log_dirs::LogDir;
use crate::partition::Partition;
use crate::shard::hosted::Hosted;
use crate::shard::storage::Storage;
use crate::shard::storage::apply::SPACE_RETRY;
use crate::shard::storage::files::owner;
use crate::shard::storage::stray::{StrayReason, rename_to_stray, save_offsets};

impl Storage {
    pub(super) async fn remove_stray(self: &Rc<Self>, hosted: &Rc<Hosted>) {
        self.finish_stray_writes(hosted).await;
        if hosted.needs_journal() {
            return self.keep_for_replay(hosted);
        }
        hosted.leave_directory().await;
        self.release_files(hosted);
        let _turn = self.leaving.stray_scans.acquire().await;
        if set_aside(hosted).await {
            self.log_dirs.incomplete_strays().remove(&hosted.id);
        } else {
            // After a clean shutdown, a new topic with this name would get the checkpoint.
            hosted.log_dir().leave_open();
            keep_checkpoint(hosted);
        }
    }

    /// Repeats a write that found the disk full, or the creation of the first files, until the segment has all journaled records
    /// or the disk has failed.
    async fn finish_stray_writes(self: &Rc<Self>, hosted: &Rc<Hosted>) {
        for attempt in 0_u64.. {
            hosted.progress.until(|| hosted.is_directory_idle()).await;
            if !hosted.is_stalled_stray() {
                return;
            }
            if attempt == 0 {
                keep_checkpoint(hosted);
                tracing::warn!(
                    target: "ringlog::shard::partitions::removal",
                    partition = %hosted.name(),
                    "cannot write the newest records of a stray partition yet, so the journal keeps them: free disk space, or restart \
                     the broker if another topic has taken the name of the directory"
                );
            }
            sleep(SPACE_RETRY).await;
            self.change(hosted, Partition::retry_reserve);
        }
    }

    /// Leaves a stray partition to the next start. Its directory keeps its name, because a replay does not write to stray directories.
    fn keep_for_replay(self: &Rc<Self>, hosted: &Rc<Hosted>) {
        self.change(hosted, Partition::poison);
        hosted.log_dir().leave_open();
        keep_checkpoint(hosted);
        hosted.free_if_ended();
        self.release_files(hosted);
        self.leaving.incomplete.borrow_mut().push(hosted.clone());
        tracing::error!(
            target: "ringlog::shard::partitions::removal",
            partition = %hosted.name(),
            "cannot write the newest records of a stray partition, so the journal keeps them, and its directory keeps its name: \
             repair the disk, and restart the broker"
        );
    }
}

/// The next start needs the high watermark to tell whether the log is complete.
fn keep_checkpoint(hosted: &Hosted) {
    if hosted.has_directory.get() {
        let checkpoint = hosted.checkpoint(&hosted.state.borrow());
        hosted.log_dir().checkpoints.keep_offline(checkpoint);
    }
}

/// Keeps the files of a partition that the metadata lacks. Returns false if that fails. The next start then does it.
async fn set_aside(hosted: &Hosted) -> bool {
    let checkpoint = hosted.checkpoint(&hosted.state.borrow());
    let offsets = SavedOffsets {
        log_start: checkpoint.log_start,
        compacted: hosted.compacted.get(),
        high_watermark: Some(checkpoint.high_watermark),
    };
    let directory = hosted.directory().to_owned();
    let (topic, id) = (checkpoint.topic, hosted.id);
    let work = move || {
        if owner(&directory)? != Some(id.topic) {
            return Ok(None);
        }
        save_offsets(&directory, id.partition, offsets);
        rename_to_stray(&directory, &topic, id.partition, StrayReason::Unknown).map(Some)
    };
    let result = blocking::run(work).await;
    match &result {
        Ok(None) => {}
        Ok(Some(aside)) => tracing::warn!(
            target: "ringlog::shard::partitions::removal",
            partition = %hosted.name(), kept_as = %aside.display(),
            "the metadata no longer has a partition, but has no record of its deletion: if the metadata is outdated, restart with \
             the right metadata, which restores the partition. Delete the directory only if you do not need its data"
        ),
        Err(error) => tracing::error!(
            target: "ringlog::shard::partitions::removal",
            partition = %hosted.name(), %error,
            "cannot set aside the directory of a partition that the metadata no longer has: check the disk, and restart the broker"
        ),
    }
    result.is_ok()
}

/// Forgets the checkpoints of stray partitions with one write, after their directories have got a copy and a new name. Entries
/// that stay are dropped by the next start, or by the next partition with that name.
pub(super) async fn forget_strays(
    log_dir: Arc<LogDir>,
    strays: BTreeSet<(Arc<str>, PartitionIndex)>,
) {
    if strays.is_empty() {
        return;
    }
    let forget = move || {
        // A newer topic that moves here sets its offsets before it takes the name. So this check needs the checkpoints' lock.
        let has_moves = LazyCell::new(|| has_future_directory(&log_dir.path).unwrap_or(true));
        log_dir.checkpoints.retain(|topic, index| {
            !strays.contains(&(topic.into(), index))
                || *has_moves
                || std::fs::exists(log_dir.path.join(partition_directory(topic, index)))
                    .unwrap_or(true)
        })
    };
    let _ = blocking::run(forget).await;
}

fn has_future_directory(data_dir: &Path) -> io::Result<bool> {
    for entry in std::fs::read_dir(data_dir)? {
        if parse_future_directory(&entry?.file_name().to_string_lossy()).is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}
