//! The segments that a truncation keeps under other names, because no other replica may have their committed records.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use crate::base::{Offset, TimestampMs};
use crate::io::blocking;
use crate::io::files::{link_or_copy, remove_file};
use crate::io::segment_file::SegmentFile;
use crate::log::files::{FileKind, REMOVED_SUFFIX};
use crate::log::locate::{Extent, ReadAt, Scan};
use crate::log::{LeaderEpochs, Truncation};
use crate::protocol::records::BatchHeader;
use crate::shard::hosted::Hosted;
use crate::shard::storage::open_files::segment_path;

/// The history of a log that was copied again.
struct Copied {
    epochs: LeaderEpochs,
    end: Offset,
    is_compacted: bool,
    /// It says nothing of later truncations.
    time: TimestampMs,
}

impl Copied {
    /// True if the copy continues the history that led to this batch. After an unclean election, it ends before the batch, or has
    /// another epoch in its place.
    fn continues(&self, batch: &BatchHeader) -> bool {
        let (then, now) = (
            Some(batch.leader_epoch),
            self.epochs.epoch_for(batch.last_offset()),
        );
        // The copy of a compacted log knows an epoch only from its first batch that is left.
        batch.last_offset() < self.end && (now == then || self.is_compacted && now < then)
    }

    /// The kept segments whose records are copied, and the number of the others.
    fn divide(&self, directory: &Path) -> io::Result<(Vec<PathBuf>, usize)> {
        let is_copied = |path: &PathBuf| last_batch(path).is_some_and(|it| self.continues(&it));
        let (mut needless, mut left) = (Vec::new(), 0);
        for (_, segments) in kept(directory)?.range_mut(..=self.time) {
            // The segments of one truncation are one log, so all before a copied one are copied, too.
            let count = segments.iter().rposition(is_copied).map_or(0, |at| at + 1);
            needless.extend(segments.drain(..count));
            left += segments.len();
        }
        Ok((needless, left))
    }
}

impl Hosted {
    /// Deletes the kept segments, once the retention time of their topic has passed since their truncation.
    pub async fn expire_removed(self: &Rc<Self>, now: TimestampMs) {
        let state = || self.state.borrow();
        let deletes = state().log().config().cleanup_delete && self.may_have_removed.get();
        let keep_ms = state().log().config().retention_ms.filter(|_| deletes);
        let Some((keep_ms, _job)) = keep_ms.zip(self.begin_job()) else {
            return;
        };
        let directory = self.directory().to_owned();
        let before = TimestampMs(now.0.saturating_sub(keep_ms));
        let are_left = blocking::run(move || delete_removed(&directory, before)).await;
        self.may_have_removed.set(are_left.unwrap_or(true));
    }

    /// Deletes the kept segments whose records this replica has copied again.
    pub(crate) async fn delete_copied(self: Rc<Self>, now: TimestampMs) {
        if let Err(error) = self.try_to_delete_copied(now).await {
            tracing::debug!(
                target: "ringlog::shard::replicas::aside", %error,
                "cannot delete the segments from before the repair"
            );
        }
    }

    async fn try_to_delete_copied(self: &Rc<Self>, now: TimestampMs) -> io::Result<()> {
        let copied = {
            let state = self.state.borrow();
            Copied {
                epochs: state.log().epochs().clone(),
                end: state.log().log_end_offset(),
                is_compacted: self.may_have_gaps(),
                time: now,
            }
        };
        // This reads segments, so it is no job: a truncation would wait for it.
        let directory = self.directory().to_owned();
        let (needless, left) = blocking::background(move || copied.divide(&directory)).await?;
        if left > 0 {
            tracing::warn!(
                target: "ringlog::shard::partitions::truncation",
                directory = %self.directory().display(), files = left,
                "some *{REMOVED_SUFFIX} files are kept, because they may be the only copy of their records: copy them if you need them"
            );
        }
        let Some(_job) = self.begin_job().filter(|_| !needless.is_empty()) else {
            return Ok(());
        };
        blocking::run(move || needless.iter().try_for_each(|it| remove_file(it))).await
    }
}

/// Gives the segments that a truncation removes or cuts a second name.
pub(crate) fn keep(directory: &Path, op: &Truncation, now: TimestampMs) {
    let cut = op.segment.iter().map(|segment| &segment.base_offset);
    let kept = op.deleted.iter().chain(cut).filter(|base| {
        let path = segment_path(directory, **base, FileKind::Log);
        let name = format!("{:020}-{}{REMOVED_SUFFIX}", base.0, now.0);
        let has_bytes = fs::metadata(&path).is_ok_and(|file| file.len() > 0);
        has_bytes && link_or_copy(&path, &directory.join(name)).is_ok()
    });
    if let files @ 1.. = kept.count() {
        tracing::warn!(
            target: "ringlog::shard::partitions::truncation",
            directory = %directory.display(), offset = %op.target, files,
            "removing possibly committed records: their segments stay as *{REMOVED_SUFFIX} for the topic's retention time, so copy them if you need them"
        );
    }
}

/// Deletes the segments that truncations have kept before a time. Returns true if others are left.
fn delete_removed(directory: &Path, before: TimestampMs) -> io::Result<bool> {
    let mut old = kept(directory)?;
    let newer = old.split_off(&before);
    old.values().flatten().try_for_each(|it| remove_file(it))?;
    Ok(!newer.is_empty())
}

/// The kept segments by the time of their truncation, in the order of their offsets.
pub(crate) fn kept(directory: &Path) -> io::Result<BTreeMap<TimestampMs, Vec<PathBuf>>> {
    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if let Some(time) = removed_at(&path) {
            all.entry(time).or_default().push(path);
        }
    }
    all.values_mut().for_each(|segments| segments.sort());
    Ok(all)
}

fn removed_at(path: &Path) -> Option<TimestampMs> {
    let name = path.file_name()?.to_str()?.strip_suffix(REMOVED_SUFFIX)?;
    name.split_once('-')?.1.parse().ok().map(TimestampMs)
}

/// The last batch of a segment. Reserved space may follow it. `None` if damage hides the end.
fn last_batch(path: &Path) -> Option<BatchHeader> {
    let file = SegmentFile::open(path).ok()?;
    let end = file.len_bytes().ok()?;
    let mut scan = Scan::new(&file, Extent { from: 0, end });
    let batches = std::iter::from_fn(|| scan.next().ok().flatten());
    let last = batches.last()?;
    let (mut position, mut rest) = (last.end(), vec![0; 64 << 10]);
    while let Some(data) = file.next_data(position).ok()?
        && let read @ 1.. = file.read_at(&mut rest, data).ok()?
    {
        if rest.iter().take(read).any(|byte| *byte != 0) {
            return None;
        }
        position = data + read as u64;
    }
    Some(last.header)
}

#[cfg(all(test, not(feature = "sim")))]
mod tests {
    use super::*;
    use crate::base::LeaderEpoch;
    use crate::log::EpochEntry;
    use crate::protocol::records::BatchBuilder;

    #[test]
    fn a_damaged_header_is_not_the_end_of_a_segment() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut batch = BatchBuilder::new();
        batch.push(TimestampMs(0), None, Some(b"value"), &[]);
        let batch = batch.build().unwrap();
        let zeroed = [&[0; 70_000][..], &batch].concat();
        for (rest, is_found) in [
            (&[][..], true),
            (&[0; 99], true),
            (&[0xff; 99], false),
            (&zeroed, false),
        ] {
            fs::write(&file, [&batch, rest].concat()).unwrap();
            assert_eq!(
                last_batch(file.path()).is_some(),
                is_found,
                "{}",
                rest.len()
            );
        }
    }

    #[test]
    fn only_the_segments_of_a_history_that_goes_on_are_deleted() {
        // The epochs of the copy with their starts, its end, whether it is compacted, and the segments that are left.
        for (epochs, end, is_compacted, left) in [
            (&[(1, 0), (2, 2)][..], 9, false, &[][..]),
            (&[(1, 0), (2, 2), (3, 3)], 3, false, &[]),
            (&[(1, 0)], 2, false, &[2]),
            (&[(1, 0), (3, 1)], 9, false, &[1, 2]),
            (&[(1, 0)], 9, false, &[2]),
            (&[(3, 0)], 9, true, &[0, 1, 2]),
            (&[(3, 5)], 9, true, &[]),
        ] {
            let directory = tempfile::tempdir().unwrap();
            let path = |base: i64| directory.path().join(format!("{base:020}-7.removed"));
            for (base, epoch) in [(0, 1), (1, 1), (2, 2)] {
                let batch = BatchBuilder::new().base_offset(Offset(base));
                let mut batch = batch.leader_epoch(LeaderEpoch(epoch));
                batch.push(TimestampMs(0), None, Some(b"value"), &[]);
                let reserved = vec![0; 4096];
                fs::write(path(base), [batch.build().unwrap(), reserved].concat()).unwrap();
            }
            let entries = epochs.iter().map(|&(epoch, start)| EpochEntry {
                epoch: LeaderEpoch(epoch),
                start_offset: Offset(start),
            });
            let copied = Copied {
                epochs: LeaderEpochs::from_entries(entries),
                end: Offset(end),
                is_compacted,
                time: TimestampMs(7),
            };
            let (needless, count) = copied.divide(directory.path()).unwrap();
            let found: Vec<i64> = (0..3).filter(|it| !needless.contains(&path(*it))).collect();
            assert_eq!((count, &found[..]), (left.len(), left), "{epochs:?} {end}");
        }
    }
}
