//! Removes the end of a partition's log from its files and from memory.
//!
//! After a crash at any time, recovery must find a valid log: the old one, or a shorter one. So the recovery point is
//! lowered first, and newer files are removed before older ones.

mod kept;

use std::fs;
use std::io;
use std::path::Path;
use std::rc::Rc;

use crate::base::defects::{Defect, has};
use crate::base::{Offset, TimestampMs};
use crate::io::blocking;
use crate::io::clock;
use crate::io::files::{Draft, is_full, is_shortage, remove_file, replace, sync_parent};
use crate::io::segment_file::SegmentFile;
use crate::io::timer::sleep;
use crate::log::files::{
    FileKind, FileName, LEADER_EPOCHS, RECOVERY_POINT, WAYPOINTS, format_leader_epochs,
    format_recovery_point,
};
use crate::log::index;
use crate::log::locate::LocateError;
use crate::log::transactions::{decode_aborted, encode_aborted};
use crate::log::write_plan::IoFailed;
use crate::log::{
    ActiveSegment, Inheritance, Remains, Segment, SparseIndex, Truncation, remaining_part,
};
use crate::partition::{Effects, Truncate};
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::hosted::aborts::DamagedTxnIndex;
use crate::shard::storage::Storage;
use crate::shard::storage::active_index;
use crate::shard::storage::apply::SPACE_RETRY;
use crate::shard::storage::files::{create_segment, cut, tail_page};
use crate::shard::storage::open_files::segment_path;
use crate::shard::storage::producers::{names, producers_at};

/// Operators set levels by this released name.
const LOGGER: &str = "ringlog::shard::partitions::truncation";

/// A log after its truncation.
struct Truncated {
    remains: Remains,
    /// The bytes of the newest segment's last, partial page.
    tail_page: Vec<u8>,
}

/// Repeats a step for as long as it fails for lack of disk space or file descriptors.
async fn despite_shortage(
    hosted: &Hosted,
    step: impl AsyncFn() -> io::Result<()>,
) -> io::Result<()> {
    loop {
        match step().await {
            Err(error) if is_shortage(&error) && !hosted.is_closed() => sleep(SPACE_RETRY).await,
            done => return done,
        }
    }
}

impl Storage {
    pub(crate) fn truncate(self: &Rc<Self>, hosted: &Rc<Hosted>, truncate: Truncate) {
        let (storage, hosted) = (self.clone(), hosted.clone());
        spawn(async move {
            let keeps_records = truncate.op.segment.is_some();
            let reloads_producers = keeps_records && truncate.op.loses_producers;
            let mut was_damaged = false;
            let result = match storage.truncated(&hosted, truncate).await {
                Ok(truncated) => {
                    storage.files.forget_partition(hosted.id);
                    let active = &truncated.remains.active.segment;
                    hosted.restart_tail(active, &truncated.tail_page);
                    hosted.may_have_removed.set(true);
                    if reloads_producers {
                        hosted.remote.knows_aborts.set(false);
                    }
                    was_damaged = hosted.damages.forget_from(match keeps_records {
                        true => truncated.remains.end,
                        false => Offset::ZERO,
                    });
                    hosted.compact_again();
                    Ok(truncated.remains)
                }
                // It was deleted while it waited for space, so the disk has not failed.
                Err(error) if hosted.is_closed() => {
                    tracing::debug!(target: LOGGER, %error, "a closed partition was not truncated");
                    Err(IoFailed)
                }
                Err(error) => {
                    tracing::error!(
                        target: LOGGER, partition = %hosted.name(), %error,
                        "cannot truncate the log: the partition is offline until the broker restarts"
                    );
                    if !error.get_ref().is_some_and(|it| it.is::<DamagedTxnIndex>()) {
                        hosted.log_dir().note_failure();
                    }
                    Err(IoFailed)
                }
            };
            let mut effects = Effects::new();
            let now = clock::now();
            hosted
                .state
                .borrow_mut()
                .on_truncated(now, result, &mut effects);
            storage.count_unwritten(&hosted);
            storage.recovery_point_moved(&hosted);
            storage.apply(&hosted, &mut effects);
            if was_damaged {
                hosted.note_damages().await;
            }
        });
    }

    async fn truncated(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        truncate: Truncate,
    ) -> io::Result<Truncated> {
        if !has(Defect::TruncationKeepsEntries) {
            despite_shortage(hosted, async || self.forget_entries(hosted.id).await).await?;
        }
        // A job that began earlier may still write an old recovery point.
        hosted.progress.until(|| !hosted.has_jobs()).await;
        let _job = hosted.begin_job();
        hosted.check_directory()?;
        self.complete_deletions(hosted).await?;
        let op = &truncate.op;
        let now = clock::now().wall;
        if !hosted.has_directory.get() {
            self.found_at(hosted, op.target).await?;
            self.store_inheritance(hosted, op.target).await?;
            return Ok(Truncated {
                remains: Remains::nothing(op.target, now),
                tail_page: Vec::new(),
            });
        }
        tracing::info!(
            target: LOGGER, partition = %hosted.name(), offset = %op.target,
            "removing the end of the log"
        );
        // Records that come after a truncation were never compacted. After a gap, they begin before its target.
        let kept = op.segment.map_or(op.target, |it| it.base_offset);
        if hosted.compacted.get() > Some(kept) {
            despite_shortage(hosted, async || hosted.note_compacted(kept).await).await?;
        }
        if kept < op.target && !has(Defect::TruncationLosesEvictedAborts) {
            despite_shortage(hosted, async || hosted.restore_aborts(kept).await).await?;
        }
        let recovery_point = hosted.state.borrow().recovery_point();
        loop {
            let (directory, truncate) = (hosted.directory().to_owned(), truncate.clone());
            let (log_dir, topic) = (hosted.log_dir(), hosted.topic.borrow().name.clone());
            let partition = hosted.id.partition;
            let inherits = hosted.state.borrow().inheritance().is_some();
            let work = move || {
                if inherits {
                    // With the old epochs, a crash would leave a log that seems to know its past.
                    replace(
                        &directory.join(LEADER_EPOCHS),
                        format_leader_epochs(&[]).as_bytes(),
                    )?;
                }
                let truncated = truncate_files(&directory, &truncate, recovery_point, now)?;
                let end = truncated.remains.end;
                log_dir
                    .checkpoints
                    .lower_log_start(&topic, partition, end)?;
                Ok(truncated)
            };
            match blocking::run(work).await {
                Err(error) if is_shortage(&error) && !hosted.is_closed() => {
                    sleep(SPACE_RETRY).await;
                }
                done => {
                    let truncated = done?;
                    self.store_inheritance(hosted, op.target).await?;
                    return Ok(truncated);
                }
            }
        }
    }

    /// Completes the files of a log that begins after a remote segment. The epochs come last: without them, it begins again.
    async fn store_inheritance(&self, hosted: &Hosted, end: Offset) -> io::Result<()> {
        let inheritance = || hosted.state.borrow().inheritance().cloned();
        while let Some(Inheritance {
            log_start,
            epochs,
            producers,
        }) = inheritance()
        {
            let (directory, log_dir) = (hosted.directory().to_owned(), hosted.log_dir());
            let (topic, partition) = (hosted.topic.borrow().name.clone(), hosted.id.partition);
            let store = move || {
                (log_dir.checkpoints).lower_log_start(&topic, partition, log_start)?;
                replace(
                    &segment_path(&directory, end, FileKind::Snapshot),
                    &producers.encode_snapshot(),
                )?;
                replace(
                    &directory.join(LEADER_EPOCHS),
                    format_leader_epochs(epochs.entries()).as_bytes(),
                )
            };
            match blocking::run(store).await {
                Err(error) if is_shortage(&error) && !hosted.is_closed() => {
                    sleep(SPACE_RETRY).await
                }
                done => return done,
            }
        }
        Ok(())
    }

    /// Creates the files of an empty log that begins at `start`. Without them, a restart would begin at offset 0.
    async fn found_at(self: &Rc<Self>, hosted: &Rc<Hosted>, start: Offset) -> io::Result<()> {
        loop {
            match self.founded(hosted, start).await {
                Err(error) if is_shortage(&error) && !hosted.is_closed() => {
                    sleep(SPACE_RETRY).await;
                }
                done => return done.map(drop),
            }
        }
    }
}

fn truncate_files(
    directory: &Path,
    truncate: &Truncate,
    recovery_point: Offset,
    now: TimestampMs,
) -> io::Result<Truncated> {
    let op = &truncate.op;
    let names = names(directory)?;
    let remains = match &op.segment {
        Some(segment) => remaining(directory, &names, op, segment).map_err(io::Error::other)?,
        None => Remains::nothing(op.target, now),
    };
    if truncate.is_committed {
        kept::keep(directory, op, now);
    }
    let point = format_recovery_point(recovery_point);
    let point_file = directory.join(RECOVERY_POINT);
    match replace(&point_file, point.as_bytes()) {
        // Without the file, the recovery point is 0 too. This truncation may be the only way to free the disk.
        Err(error) if is_full(&error) && recovery_point == Offset::ZERO => {
            remove_file(&point_file)?
        }
        written => written?,
    }
    remove_file(&directory.join(WAYPOINTS))?;
    // For recovery, a snapshot proves that the log was synced up to its offset.
    let is_void = |name: &&FileName| name.offset > remains.end || op.segment.is_none();
    let snapshots = names.iter().filter(|name| name.kind == FileKind::Snapshot);
    for snapshot in snapshots.filter(is_void) {
        remove_file(&directory.join(snapshot.to_string()))?;
    }
    for base in &op.deleted {
        for kind in [
            FileKind::Index,
            FileKind::TimeIndex,
            FileKind::TxnIndex,
            FileKind::Log,
        ] {
            remove_file(&segment_path(directory, *base, kind))?;
        }
    }
    let newest = &remains.active.segment;
    let size_bytes = u64::from(newest.size_bytes);
    let path = segment_path(directory, newest.base_offset, FileKind::Log);
    if op.segment.is_none() {
        sync_parent(&path)?; // After a power cut, old segments would be the front of the new log.
    }
    forget_aborted(directory, newest.base_offset, remains.end)?;
    if truncate.is_committed && op.segment.is_some() {
        create_segment(directory, newest.base_offset)?; // It may be a lost one.
        let copy = Draft::copy(&path, size_bytes)?;
        copy.sync()?;
        copy.put_in_place()?;
    }
    let file = create_segment(directory, newest.base_offset)?;
    cut(&file, size_bytes)?;
    sync_parent(&path)?;
    Ok(Truncated {
        tail_page: tail_page(&file, size_bytes)?,
        remains,
    })
}

/// Removes the transactions whose markers are truncated from a segment's `.txnindex` file, because later records get
/// their offsets.
fn forget_aborted(directory: &Path, base: Offset, end: Offset) -> io::Result<()> {
    let path = segment_path(directory, base, FileKind::TxnIndex);
    let all = match fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        read => read?,
    };
    let all: Vec<_> = decode_aborted(&all).collect();
    let left = all.iter().filter(|txn| txn.last_offset < end);
    replace(&path, &encode_aborted(left))
}

fn remaining(
    directory: &Path,
    names: &[FileName],
    op: &Truncation,
    segment: &Segment,
) -> Result<Remains, LocateError> {
    let base = segment.base_offset;
    // A lost segment has no file.
    let (active, end) = if op.target == base || segment.size_bytes == 0 {
        (ActiveSegment::empty(base, segment.last_modified), base)
    } else {
        let file = SegmentFile::open(&segment_path(directory, base, FileKind::Log))?;
        let index = match &op.index {
            Some(newest) => active_index::reload(directory, segment, newest),
            None => stored_index(directory, segment),
        };
        let index = index.unwrap_or_default();
        remaining_part(&file, segment, &index, op.target, &op.config)?
    };
    let producers = match op.loses_producers {
        true => Some(producers_at(
            directory,
            names,
            &active.segment,
            end,
            op.producer_count,
        )?),
        false => None,
    };
    Ok(Remains {
        active,
        end,
        producers,
    })
}

/// The indexes of a sealed segment. If they are missing or damaged, the segment is read from its start.
fn stored_index(directory: &Path, segment: &Segment) -> Option<SparseIndex> {
    let base = segment.base_offset;
    let read = |kind| fs::read(segment_path(directory, base, kind)).ok();
    let (offsets, times) = (read(FileKind::Index)?, read(FileKind::TimeIndex)?);
    let end = Offset(i64::MAX);
    index::load(&offsets, &times, base, segment.size_bytes, end).ok()
}

#[cfg(all(test, not(feature = "sim")))]
mod tests;
