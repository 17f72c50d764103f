//! The two passes of a compaction over the files of a partition. They run in steps, off the core.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

use crate::base::{Offset, ProducerId, TimestampMs};
use crate::io::files;
use crate::io::fs::{self, WriteFile};
use crate::io::segment_file::SegmentFile;
use crate::log::compaction::{
    CleanedTransactions, Compacted, KeyMap, LastOfProducer, Sieve, SiftError, Source, Survey,
    SwapStep,
};
use crate::log::files::{CLEANED_SUFFIX, FileKind, FileName};
use crate::log::index::index_files;
use crate::log::locate::{Extent, LocateError, Scan};
use crate::log::transactions::AbortedTxn;
use crate::log::{ActiveSegment, BatchInfo, LogConfig};
use crate::protocol::records::{BatchView, BuildError, NO_TIMESTAMP};
use crate::shard::storage::open_files::segment_path;
use crate::shard::storage::txn_indexes::{has_checksums, store_checksum};

/// The reasons why a log cannot be compacted.
#[derive(Debug, Error)]
pub(crate) enum PassError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("{}: {why}", path.display())]
    Damaged { path: PathBuf, why: String },
}

/// The input of a compaction.
pub(crate) struct Task {
    pub directory: PathBuf,
    pub config: LogConfig,
    /// The first offset that was never compacted.
    pub from: Offset,
    pub sources: Vec<Source>,
    /// The aborted transactions of the log.
    pub aborted: Vec<AbortedTxn>,
    pub producers: BTreeMap<ProducerId, LastOfProducer>,
    /// Memory for the keys.
    pub keys_bytes: usize,
    pub now: TimestampMs,
    pub delete_retention_ms: i64,
    /// The first offset that a follower is still to copy.
    pub uncopied: Option<Offset>,
}

/// A compaction between two steps.
pub(crate) struct Pass {
    task: Task,
    stage: Stage,
}

enum Stage {
    /// The first reading notes the latest offset of each key.
    Surveying(Box<Surveying>),
    /// The second one writes the new segments.
    Sifting(Box<Sifting>),
}

/// The result of a step.
pub(crate) enum Step {
    Part {
        read: u64,
        written: u64,
    },
    /// A new segment is complete and synced, under its names as a draft.
    Segment(Box<Compacted>, SegmentFile),
    /// Everything below this offset is compacted.
    End(Offset),
}

impl Pass {
    pub(crate) fn new(task: Task) -> Pass {
        let stage = Stage::Surveying(Box::new(Surveying::new(&task)));
        Pass { task, stage }
    }

    /// Reads about `bytes` more. An error or the end is the last step.
    pub(crate) fn step(&mut self, bytes: u64) -> Result<Step, PassError> {
        match &mut self.stage {
            Stage::Surveying(surveying) => {
                if let Some(read) = surveying.step(bytes)? {
                    return Ok(Step::Part { read, written: 0 });
                }
                let (keys, end) = surveying.take_keys();
                let sifting = Sifting::new(&self.task, keys, end);
                self.stage = Stage::Sifting(Box::new(sifting));
                self.step(bytes)
            }
            Stage::Sifting(sifting) => sifting.step(bytes, &self.task.config),
        }
    }
}

/// Reads the batches of some segments in order.
struct Reader {
    directory: PathBuf,
    sources: Vec<Source>,
    /// The next segment, and the position in it.
    next: (usize, u64),
    /// The offset after the last batch that was read.
    end: Offset,
}

/// The part of a segment that a step has read.
struct Part {
    bytes: u64,
    /// The segment, if it ends with this part.
    ended: Option<Source>,
}

impl Reader {
    fn new(directory: &Path, sources: Vec<Source>) -> Reader {
        Reader {
            directory: directory.to_owned(),
            sources,
            next: (0, 0),
            end: Offset::ZERO,
        }
    }

    /// The segment that is `ahead` segments after the one to read next.
    fn source(&self, ahead: usize) -> Option<&Source> {
        self.sources.get(self.next.0 + ahead)
    }

    /// Reads about `bytes` of a segment; none after the last segment. `take` gets each batch, and if it is the segment's last.
    fn read(
        &mut self,
        bytes: u64,
        mut take: impl FnMut(&BatchView<'_>, bool) -> Result<(), SiftError>,
    ) -> Result<Option<Part>, PassError> {
        let (index, from) = self.next;
        let Some(source) = self.sources.get(index).copied() else {
            return Ok(None);
        };
        let path = segment_path(&self.directory, source.segment.base_offset, FileKind::Log);
        let file = SegmentFile::open(&path)?;
        let damaged = |why| PassError::Damaged {
            path: path.clone(),
            why,
        };
        let end = u64::from(source.segment.size_bytes);
        let mut scan = Scan::new(&file, Extent { from, end });
        let mut position = from;
        let unreadable = |why| match why {
            LocateError::Io(why) => PassError::Io(why),
            why => damaged(why.to_string()),
        };
        while position - from < bytes
            && let Some(batch) = scan.next_whole().map_err(unreadable)?
        {
            // With a changed base offset, an old value could replace a later one.
            let (base, after) = (batch.header().base_offset, batch.header().next_offset());
            if base < self.end.max(source.segment.base_offset) || after > source.next_base {
                return Err(unreadable(LocateError::Order { position }));
            }
            self.end = after;
            let next = position + batch.bytes().len() as u64;
            take(&batch, next == end)
                .map_err(|why| damaged(format!("the batch at position {position}: {why}")))?;
            position = next;
        }
        let has_ended = position >= end;
        self.next = match has_ended {
            true => (index + 1, 0),
            false => (index, position),
        };
        Ok(Some(Part {
            bytes: position - from,
            ended: has_ended.then_some(source),
        }))
    }
}

struct Surveying {
    reader: Reader,
    survey: Survey,
    from: Offset,
    is_full: bool,
}

impl Surveying {
    /// Begins with the segment that has the first offset to read.
    fn new(task: &Task) -> Surveying {
        let from = task.from;
        let dirty = task.sources.iter().filter(|source| source.next_base > from);
        let unread = task.aborted.iter().filter(|txn| txn.last_offset >= from);
        let transactions = CleanedTransactions::new(unread.copied());
        Surveying {
            reader: Reader::new(&task.directory, dirty.copied().collect()),
            survey: Survey::new(KeyMap::new(task.keys_bytes), transactions, from),
            from,
            is_full: false,
        }
    }

    /// Reads on; the number of bytes, or none at the end.
    fn step(&mut self, bytes: u64) -> Result<Option<u64>, PassError> {
        if self.is_full {
            return Ok(None);
        }
        let part = self.reader.read(bytes, |batch, _| {
            if !self.is_full && batch.header().last_offset() >= self.from {
                self.is_full = !self.survey.note(batch)?;
            }
            Ok(())
        })?;
        if let Some(ended) = part.as_ref().and_then(|part| part.ended)
            && !self.is_full
        {
            self.survey.reach(ended.next_base);
        }
        Ok(part.map(|part| part.bytes))
    }

    /// The keys, and the offset below which they are complete.
    fn take_keys(&mut self) -> (KeyMap, Offset) {
        let nothing = Survey::new(KeyMap::new(0), CleanedTransactions::default(), self.from);
        std::mem::replace(&mut self.survey, nothing).finish()
    }
}

struct Sifting {
    reader: Reader,
    sieve: Sieve,
    draft: Option<Draft>,
}

impl Sifting {
    fn new(task: &Task, keys: KeyMap, end: Offset) -> Sifting {
        let sources = task.sources.iter().copied();
        let sources = sources.take_while(|source| source.segment.base_offset < end);
        Sifting {
            reader: Reader::new(&task.directory, sources.collect()),
            sieve: Sieve {
                keys,
                end,
                transactions: CleanedTransactions::new(task.aborted.iter().copied()),
                producers: task.producers.clone(),
                now: task.now,
                delete_retention_ms: task.delete_retention_ms,
                uncopied: task.uncopied,
            },
            draft: None,
        }
    }

    fn step(&mut self, bytes: u64, config: &LogConfig) -> Result<Step, PassError> {
        let mut draft = match (self.draft.take(), self.reader.source(0)) {
            (Some(draft), _) => draft,
            (None, Some(first)) => Draft::create(&self.reader.directory, first)?,
            (None, None) => return Ok(Step::End(self.sieve.end)),
        };
        if draft.is_full {
            return draft.finish(self.sieve.take_aborted());
        }
        let part = draft.read_on(&mut self.reader, bytes, &mut self.sieve, config)?;
        self.draft = Some(draft);
        Ok(part)
    }
}

/// A new segment that is being written. Dropped before it is complete, its files are gone.
struct Draft {
    directory: PathBuf,
    log: WriteFile,
    written: ActiveSegment,
    /// The segments that were read for it.
    sources: Vec<Source>,
    /// The next segment does not fit, or no segment follows.
    is_full: bool,
    is_complete: bool,
}

impl Draft {
    fn create(directory: &Path, first: &Source) -> Result<Draft, PassError> {
        let first = first.segment;
        remove_drafts(directory, first.base_offset)?;
        let path = draft_path(directory, first.base_offset, FileKind::Log);
        Ok(Draft {
            directory: directory.to_owned(),
            log: WriteFile::open(&path)?,
            written: ActiveSegment::empty(first.base_offset, first.last_modified),
            sources: Vec::new(),
            is_full: false,
            is_complete: false,
        })
    }

    fn read_on(
        &mut self,
        reader: &mut Reader,
        bytes: u64,
        sieve: &mut Sieve,
        config: &LogConfig,
    ) -> Result<Step, PassError> {
        let next = reader.source(1).copied();
        let is_last = |written: &ActiveSegment| {
            let bytes = u64::from(written.segment.size_bytes);
            let base = written.segment.base_offset;
            !next.is_some_and(|next| next.fits_after(base, bytes, config))
        };
        let position = u64::from(self.written.segment.size_bytes);
        let mut kept = Vec::new();
        let part = reader.read(bytes, |batch, is_end| {
            // Only what stays counts: a full segment fits after an emptied one, but not after one more batch.
            if let Some(left) = sieve.sift(batch, is_end && is_last(&self.written))? {
                note(&mut self.written, &left, config)?;
                kept.extend_from_slice(&left);
            }
            Ok(())
        })?;
        let part = part.expect("a draft is full after the last segment");
        if let Some(ended) = part.ended {
            self.sources.push(ended);
            self.is_full = is_last(&self.written);
        }
        if !kept.is_empty() {
            self.log.write_all_at(&kept, position)?;
            // Pages that pile up in memory go to the disk in one burst, and the writes of producers wait behind them.
            self.log.write_back(position)?;
        }
        let (read, written) = (part.bytes, kept.len() as u64);
        Ok(Step::Part { read, written })
    }

    /// Completes the files. Their time is that of the last old segment. If no record with a time is left, it is the time of
    /// the records that were there: retention goes by it then.
    fn finish(mut self, aborted: Vec<AbortedTxn>) -> Result<Step, PassError> {
        let last = self.sources[self.sources.len() - 1];
        let mut segment = self.written.segment;
        segment.last_modified = last.segment.last_modified;
        if segment.max_timestamp == NO_TIMESTAMP {
            let times = self.sources.iter().map(|it| it.segment.largest_timestamp());
            segment.last_modified = times.max().unwrap_or(segment.last_modified);
        }
        self.log.set_modified(segment.last_modified)?;
        self.log.sync_all()?;
        let mut index = std::mem::take(&mut self.written.index);
        index.finish(segment.max_time_entry());
        for (kind, bytes) in index_files(&index, &aborted) {
            let path = draft_path(&self.directory, segment.base_offset, kind);
            fs::write(&path, bytes)?;
            fs::sync(&path)?;
        }
        let path = draft_path(&self.directory, segment.base_offset, FileKind::Log);
        let file = SegmentFile::open(&path)?;
        if !aborted.is_empty() || has_checksums(&self.directory) {
            store_checksum(&path, &segment, &aborted);
        }
        self.is_complete = true;
        let bases = self.sources.iter().map(|source| source.segment.base_offset);
        let compacted = Compacted {
            segment,
            index,
            aborted,
            replaces: bases.collect(),
            end: last.next_base,
        };
        Ok(Step::Segment(Box::new(compacted), file))
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        let base = self.written.segment.base_offset;
        if !self.is_complete
            && let Err(why) = remove_drafts(&self.directory, base)
        {
            tracing::debug!(
                target: "ringlog::shard::partitions::compaction::pass", %why,
                "cannot remove the files of a compaction: the next start does it"
            );
        }
    }
}

/// Notes a batch at the end of a new segment.
fn note(written: &mut ActiveSegment, batch: &[u8], config: &LogConfig) -> Result<(), SiftError> {
    let view = BatchView::first(batch).map_err(|_| BuildError::TooLarge)?;
    // Kafka reads positions as signed numbers.
    let end = u64::from(written.segment.size_bytes) + batch.len() as u64;
    i32::try_from(end).map_err(|_| BuildError::TooLarge)?;
    let (header, modified) = (view.header(), written.segment.last_modified);
    written.push(
        config,
        modified,
        &BatchInfo::from(&view),
        header.last_offset(),
    );
    Ok(())
}

fn draft_path(directory: &Path, base: Offset, kind: FileKind) -> PathBuf {
    directory.join(format!("{}{CLEANED_SUFFIX}", FileName::new(base, kind)))
}

/// Removes the files of a new segment that does not become part of the log.
pub(crate) fn remove_drafts(directory: &Path, base: Offset) -> io::Result<()> {
    let kinds = [
        FileKind::Log,
        FileKind::Index,
        FileKind::TimeIndex,
        FileKind::TxnIndex,
    ];
    kinds.into_iter().try_for_each(|kind| {
        match fs::remove_file(draft_path(directory, base, kind)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    })
}

/// Carries out the next steps that put a new segment in place. Returns how many are done, since a full disk may interrupt
/// them.
pub(crate) fn swap(directory: &Path, steps: &[SwapStep]) -> (usize, io::Result<()>) {
    for (done, step) in steps.iter().enumerate() {
        if let Err(error) = carry_out(directory, step) {
            return (done, Err(error));
        }
    }
    (steps.len(), Ok(()))
}

fn carry_out(directory: &Path, step: &SwapStep) -> io::Result<()> {
    match step {
        SwapStep::Rename { from, to } => fs::rename(directory.join(from), directory.join(to)),
        SwapStep::Retire(name) => {
            let from = directory.join(name.to_string());
            match fs::rename(&from, directory.join(name.deleted().to_string())) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
                // The longer name may need another block.
                Err(error) if files::is_full(&error) => fs::remove_file(&from),
                renamed => renamed,
            }
        }
        SwapStep::Sync => files::sync_directory(directory),
    }
}

#[cfg(all(test, not(feature = "sim")))]
mod tests {
    use super::*;
    use crate::log::Segment;
    use crate::protocol::records::BatchBuilder;

    /// Compacts full segments of two batches, which have one record each. Returns the number of batches in each new segment.
    fn compact(keys: &[[u8; 2]]) -> Vec<u32> {
        let directory = tempfile::tempdir().unwrap();
        let batch = |offset, key| {
            let mut batch = BatchBuilder::new().base_offset(Offset(offset));
            batch.push(TimestampMs(1), Some(&[key]), Some(&[0; 99]), &[]);
            batch.build().unwrap()
        };
        let batch_bytes = batch(0, 0).len() as u32;
        let source = |([first, second], base): (&[u8; 2], i64)| {
            let path = segment_path(directory.path(), Offset(base), FileKind::Log);
            std::fs::write(
                path,
                [batch(base, *first), batch(base + 1, *second)].concat(),
            )
            .unwrap();
            Source {
                segment: Segment {
                    size_bytes: 2 * batch_bytes,
                    ..Segment::empty(Offset(base), TimestampMs(1))
                },
                next_base: Offset(base + 2),
            }
        };
        let mut pass = Pass::new(Task {
            directory: directory.path().to_owned(),
            config: LogConfig {
                segment_bytes: 2 * batch_bytes,
                ..LogConfig::default()
            },
            from: Offset::ZERO,
            sources: keys.iter().zip((0..).step_by(2)).map(source).collect(),
            aborted: Vec::new(),
            producers: BTreeMap::new(),
            keys_bytes: 1 << 16,
            now: TimestampMs(2),
            delete_retention_ms: 0,
            uncopied: None,
        });
        let mut counts = Vec::new();
        loop {
            match pass.step(1).unwrap() {
                Step::Part { .. } => {}
                Step::Segment(new, _) => counts.push(new.segment.size_bytes.div_ceil(batch_bytes)),
                Step::End(_) => return counts,
            }
        }
    }

    #[test]
    fn emptied_segments_join_the_next_one_even_if_that_is_full() {
        assert_eq!(compact(&[[1, 2], [1, 2], [1, 2]]), [2]);
        assert_eq!(compact(&[[1, 2], [1, 3], [4, 5]]), [1, 2, 2]);
        assert_eq!(
            compact(&[[3, 1], [1, 2], [1, 2]]),
            [2, 2],
            "it ends with an empty batch"
        );
    }
}
