//! Finds the segments whose `.log` file is missing.
//!
//! A gap between two segments proves nothing: compaction leaves gaps, and Kafka's followers keep them. But an index without its
//! segment does, unless a deletion was interrupted. Such a segment stays part of the log, without bytes and damaged as a whole. So
//! readers get an error instead of the records after it, the log start does not move, and a replica copies it again.
//!
//! A segment that has vanished with its indexes leaves only hints. They count too. A wrong suspicion costs a copy from another replica.
//! If no replica has the records, the operator accepts the gap with a file.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use super::Job;
use super::directory::Directory;
use super::gaps::lacks_markers;
use super::segment::{Opened, modified};
use crate::base::defects::{Defect, has};
use crate::base::{Now, Offset};
use crate::log::Segment;
use crate::log::files::FileKind;

/// The lost segments before the newest one, by base offset.
pub(super) fn find(directory: &Directory<'_>) -> io::Result<BTreeMap<Offset, Segment>> {
    let mut lost = BTreeMap::new();
    for base in indexed_only(directory)? {
        tracing::error!(
            file = %directory.file(base, FileKind::Log).display(),
            "a segment is missing: requests for its records get CORRUPT_MESSAGE. If no other broker has them, restore the file \
             with the broker stopped. To accept the loss, create the empty file {} and restart the broker",
            directory.acceptance(base).display()
        );
        // Retention goes by the time at which it was closed.
        let index = |kind| std::fs::metadata(directory.file(base, kind));
        let index = index(FileKind::Index).or_else(|_| index(FileKind::TimeIndex))?;
        lost.insert(base, Segment::empty(base, modified(&index)?));
    }
    Ok(lost)
}

/// Records that a partition's directory shows to be missing.
pub(crate) struct Missing {
    /// The file of a segment that begins with them.
    pub file: PathBuf,
    pub from: Offset,
    pub why: String,
    /// True if a later segment exists.
    pub has_later: bool,
}

/// The records that a start would miss in a directory, as far as that needs no settings. It changes no file.
pub(crate) fn missing(path: &Path) -> io::Result<Vec<Missing>> {
    let directory = Directory::list(path)?;
    if directory.is_half_compacted {
        return Ok(Vec::new()); // The segments have other names for now.
    }
    let (synced, newest) = (directory.synced_end(None), directory.segments.last());
    let end = match newest {
        Some(base) => Opened::open(&directory, *base)?.reached().unwrap_or(*base),
        None => Offset::ZERO,
    };
    let indexed = indexed_only(&directory)?.into_iter();
    let indexed =
        indexed.map(|base| (base, "only the indexes of this segment are left".to_owned()));
    let unreached = (end < synced).then(|| {
        (
            end,
            format!("the log ends here, but records up to {synced} were synced"),
        )
    });
    let missing = |(from, why)| Missing {
        file: directory.file(from, FileKind::Log),
        from,
        why,
        has_later: newest > Some(&from),
    };
    Ok(indexed.chain(unreached).map(missing).collect())
}

/// The segments of which only indexes are left, although nothing has removed their records. The recovery point shows if records
/// are missing at the end.
fn indexed_only(directory: &Directory<'_>) -> io::Result<Vec<Offset>> {
    let mut bases = Vec::new();
    let indexed = directory.indexes.difference(&directory.segments);
    for base in indexed.take_while(|base| directory.segments.last() > Some(base)) {
        let is_explained = match directory.segments.range(..base).next_back() {
            // A compaction has joined it to that segment.
            Some(before) => Opened::open(directory, *before)?.end() > Some(*base),
            None => was_deleted(directory, *base),
        };
        bases.extend((!is_explained && !directory.gaps.contains(base)).then_some(*base));
    }
    Ok(bases)
}

/// True if the leader epochs, which begin with the log, begin after this segment. Earlier releases never removed the indexes that
/// a crash during retention had left.
fn was_deleted(directory: &Directory<'_>, base: Offset) -> bool {
    let mut bases = directory.segments.union(&directory.indexes);
    let next_base = bases.find(|it| **it > base);
    let epochs = directory.leader_epochs().unwrap_or_default();
    let first = epochs.entries().first().zip(next_base);
    first.is_some_and(|(first, next_base)| *next_base <= first.start_offset)
}

/// The oldest segments, if they have vanished: the leader epochs begin with the log, and here they begin before its first segment.
/// A crash may have kept retention from updating their file.
pub(super) fn before_first(job: &Job, directory: &Directory<'_>, now: Now) -> Option<Segment> {
    let bases = directory.segments.iter().chain(directory.lost.keys());
    let first = *bases.min()?;
    // The epochs of a tiered log always begin before its first segment.
    if job.clean_end.is_none() || first <= job.log_start || job.may_be_tiered {
        return None;
    }
    let epochs = directory.leader_epochs()?;
    let start = epochs.entries().first()?.start_offset.max(job.log_start);
    (start < first).then(|| vanished(job, directory, start..first, now))?
}

/// The segments between a sealed one and the next, if they have vanished: a log that was never compacted has no gaps, and
/// compaction removes no marker before its records.
pub(super) fn after(
    job: &Job,
    directory: &Directory<'_>,
    (opened, sealed): (&Opened, &Segment),
    next_base: Offset,
    now: Now,
) -> Option<Segment> {
    let may_have_gaps = job.config.cleanup_compact || job.compacted.is_some();
    if may_have_gaps && !may_need_markers(job, directory, next_base)
        || sealed.max_timestamp_offset.next() == next_base
    {
        return None;
    }
    let gap = opened.indexed_end(directory, sealed.base_offset)?..next_base;
    match may_have_gaps {
        true => with_markers(job, directory, gap, now),
        false => (!gap.is_empty()).then(|| vanished(job, directory, gap, now))?,
    }
}

/// The segments in a gap of a compacted log, if earlier records need a marker from them.
pub(super) fn with_markers(
    job: &Job,
    directory: &Directory<'_>,
    gap: Range<Offset>,
    now: Now,
) -> Option<Segment> {
    let is_suspect = !gap.is_empty() && may_need_markers(job, directory, gap.end);
    (is_suspect && lacks_markers(directory, &gap)).then(|| vanished(job, directory, gap, now))?
}

fn may_need_markers(job: &Job, directory: &Directory<'_>, end: Offset) -> bool {
    directory.has_transactions && job.compacted < Some(end)
}

/// The lost segment for these offsets, unless the loss is accepted. Their age is unknown, so retention counts from now.
fn vanished(job: &Job, directory: &Directory<'_>, gap: Range<Offset>, now: Now) -> Option<Segment> {
    if directory.gaps.contains(&gap.start) || has(Defect::GapsNeedALeader) && !job.follows {
        return None;
    }
    tracing::error!(
        directory = %job.directory.display(), from_offset = %gap.start, to_offset = %gap.end,
        "no segment has these offsets: requests for them get CORRUPT_MESSAGE. If no other broker has them, restore the files with the \
         broker stopped. To accept the loss, create the empty file {} and restart the broker",
        directory.acceptance(gap.start).display()
    );
    Some(Segment::empty(gap.start, now.wall))
}
