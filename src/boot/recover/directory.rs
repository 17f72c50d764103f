//! The files in a partition's directory.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::{Job, compaction};
use crate::base::defects::{Defect, has};
use crate::base::{Offset, TopicId};
use crate::io::files::{self, replace};
use crate::io::fs::remove_file;
use crate::log::files::{
    ABORT_CHECKSUMS, FRESH_SUFFIX, FileKind, FileName, LEADER_EPOCHS, PARTITION_METADATA,
    REBUILD_SUFFIX, RECOVERY_POINT, WAYPOINTS, format_partition_metadata, format_recovery_point,
    parse_leader_epochs, parse_partition_metadata, parse_recovery_point,
};
use crate::log::transactions::{AbortedTxn, decode_aborted, encode_aborted};
use crate::log::{LeaderEpochs, Producers, Segment};
use crate::shard::storage::txn_indexes;

/// The extension of the file with which an operator accepts a loss. It has the name of the missing segment or directory.
pub(super) const ACCEPTED_GAP: &str = "gap";

/// The names of the files in a partition's directory.
#[derive(Debug)]
pub(super) struct Directory<'a> {
    pub path: &'a Path,
    /// Base offsets of segments.
    pub segments: BTreeSet<Offset>,
    /// Offsets of producer snapshots.
    pub snapshots: BTreeSet<Offset>,
    /// Base offsets of segments with an index of offsets or times.
    pub indexes: BTreeSet<Offset>,
    /// The segments that are part of the log although their file is [missing](super::lost).
    pub lost: BTreeMap<Offset, Segment>,
    /// The first offsets of the gaps that an operator has accepted.
    pub gaps: BTreeSet<Offset>,
    /// Base offsets of segments with a file of aborted transactions.
    pub txn_indexes: BTreeSet<Offset>,
    /// True if a file shows that the partition has had transactions.
    pub has_transactions: bool,
    pub is_half_compacted: bool,
    /// The files that a crash has kept from being removed.
    leftovers: Vec<PathBuf>,
}

/// The plausible entries of a `.txnindex` file.
pub(super) struct TxnIndex {
    pub entries: Vec<AbortedTxn>,
    /// True if they are sorted, and none was skipped.
    pub is_regular: bool,
}

impl TxnIndex {
    pub(super) fn decode(base: Offset, bytes: &[u8]) -> TxnIndex {
        let mut entries = Vec::from_iter(decode_aborted(bytes));
        let count = entries.len();
        // The zeros that a power cut can leave look like a transaction without records, or like one of an older segment.
        entries.retain(|it| it.first_offset < it.last_offset && base <= it.last_offset);
        let is_sorted = entries.is_sorted_by(|a, b| a.last_offset < b.last_offset);
        TxnIndex {
            is_regular: is_sorted && entries.len() == count,
            entries,
        }
    }
}

impl<'a> Directory<'a> {
    /// Reads the names. Before that, completes or removes deletions, replacements and compactions that a crash has
    /// interrupted.
    pub(super) fn read(path: &'a Path) -> io::Result<Directory<'a>> {
        let tidied = || {
            let directory = Self::list(path)?;
            directory
                .leftovers
                .iter()
                .for_each(|it| remove_leftover(it));
            Ok::<_, io::Error>(directory)
        };
        let directory = tidied()?;
        if !directory.is_half_compacted {
            return Ok(directory);
        }
        compaction::complete(path)?;
        tidied()
    }

    /// Reads the names, and changes nothing.
    pub(super) fn list(path: &'a Path) -> io::Result<Directory<'a>> {
        let mut directory = Directory {
            path,
            segments: BTreeSet::new(),
            snapshots: BTreeSet::new(),
            indexes: BTreeSet::new(),
            lost: BTreeMap::new(),
            gaps: BTreeSet::new(),
            txn_indexes: BTreeSet::new(),
            has_transactions: false,
            is_half_compacted: false,
            leftovers: Vec::new(),
        };
        let mut deleted = Vec::new();
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            let Ok(name) = entry.file_name().into_string() else {
                continue;
            };
            match FileName::parse(&name) {
                Some(file) if file.deleted => deleted.push(file),
                Some(file) => directory.note(file),
                None if name.ends_with(FRESH_SUFFIX) => directory.leftovers.push(entry.path()),
                None if name.ends_with(REBUILD_SUFFIX) => {
                    directory.has_transactions = true;
                    directory.leftovers.push(entry.path());
                }
                None if name.ends_with(ACCEPTED_GAP) => {
                    let offset = name.split_once('.').and_then(|it| it.0.parse().ok());
                    let offset = offset.map(Offset);
                    let offset = offset.filter(|it| directory.acceptance(*it) == entry.path());
                    directory.gaps.extend(offset);
                }
                None if name == ABORT_CHECKSUMS => directory.has_transactions = true,
                None => directory.is_half_compacted |= compaction::is_interrupted(&name),
            }
        }
        // A compaction leaves all old files of a segment beside the new ones. They do not explain why the new `.log` is missing.
        let replaced = deleted.iter().filter(|it| it.kind == FileKind::TimeIndex);
        let replaced: BTreeSet<Offset> = replaced.map(|it| it.offset).collect();
        for file in deleted {
            // Kafka and earlier releases rename the `.log` first. Without that file, the indexes would be those of a lost segment.
            let is_interrupted = file.kind == FileKind::Log && !replaced.contains(&file.offset);
            if is_interrupted && directory.is_orphan(&file.offset) {
                let indexes = directory.index_files(file.offset);
                directory.leftovers.extend(indexes);
                directory.indexes.remove(&file.offset);
                directory.txn_indexes.remove(&file.offset);
            }
            directory.leftovers.push(path.join(file.to_string()));
        }
        directory.has_transactions |= !directory.txn_indexes.is_empty();
        Ok(directory)
    }

    fn note(&mut self, file: FileName) {
        let offsets = match file.kind {
            FileKind::Log => &mut self.segments,
            FileKind::Snapshot => &mut self.snapshots,
            FileKind::TxnIndex => &mut self.txn_indexes,
            FileKind::Index | FileKind::TimeIndex => &mut self.indexes,
        };
        offsets.insert(file.offset);
    }

    /// The path of a file of the partition.
    pub(super) fn file(&self, offset: Offset, kind: FileKind) -> PathBuf {
        self.path.join(FileName::new(offset, kind).to_string())
    }

    /// The path of the file that accepts the gap which begins at this offset.
    pub(super) fn acceptance(&self, offset: Offset) -> PathBuf {
        self.file(offset, FileKind::Log)
            .with_extension(ACCEPTED_GAP)
    }

    /// The topic that the directory belongs to. `None` if the broker stopped right after creating the directory.
    pub(super) fn topic(&self) -> io::Result<Option<TopicId>> {
        match fs::read_to_string(self.path.join(PARTITION_METADATA)) {
            Ok(text) => parse_partition_metadata(&text).map(Some).map_err(|why| {
                let why = format!("{PARTITION_METADATA}: {why}");
                io::Error::new(io::ErrorKind::InvalidData, why)
            }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Writes the topic's id to the directory.
    pub(super) fn set_topic(&self, topic: TopicId) -> io::Result<()> {
        let text = format_partition_metadata(topic);
        replace(&self.path.join(PARTITION_METADATA), text.as_bytes())
    }

    /// The last stored recovery point. The log was synced at least up to it.
    pub(super) fn recovery_point(&self) -> Option<Offset> {
        recovery_point(self.path)
    }

    /// The contents of the file with the waypoints.
    pub(super) fn waypoints(&self) -> Option<Vec<u8>> {
        fs::read(self.path.join(WAYPOINTS)).ok()
    }

    pub(super) fn remove_waypoints(&self) -> io::Result<()> {
        files::remove_file(&self.path.join(WAYPOINTS))
    }

    /// The offset up to which the log was synced, at least. A new segment and a snapshot are created only after a sync, and
    /// the broker stores its recovery point.
    pub(super) fn synced_end(&self, clean_end: Option<Offset>) -> Offset {
        let noted = clean_end.or_else(|| self.recovery_point());
        let names = [self.segments.last(), self.snapshots.last()];
        let names = names.into_iter().flatten().copied();
        names.chain(noted).max().unwrap_or(Offset::ZERO)
    }

    /// The leader epochs from their file. If it is missing, empty or damaged, they come from the batches.
    pub(super) fn leader_epochs(&self) -> Option<LeaderEpochs> {
        let text = fs::read_to_string(self.path.join(LEADER_EPOCHS)).ok()?;
        let entries = parse_leader_epochs(&text).ok()?;
        (!entries.is_empty()).then(|| LeaderEpochs::from_entries(entries))
    }

    /// The snapshots that the log continues. An earlier one lacks the markers in between, so its transactions would never end.
    fn usable_snapshots(&self) -> impl DoubleEndedIterator<Item = &Offset> {
        let first = self.segments.first().copied().unwrap_or(Offset::ZERO);
        self.snapshots.range(first..)
    }

    /// The newest intact producer snapshot with its offset. Without one, the state is empty, at offset 0.
    pub(super) fn producers(&self) -> (Offset, Producers) {
        let mut sound = self.usable_snapshots().rev().filter_map(|offset| {
            let path = self.file(*offset, FileKind::Snapshot);
            match Producers::decode_snapshot(&fs::read(&path).ok()?) {
                Ok(producers) => Some((*offset, producers)),
                Err(why) => {
                    tracing::warn!(
                        file = %path.display(), %why,
                        "ignored an unreadable producer snapshot: recovery reads more of the log instead"
                    );
                    None
                }
            }
        });
        let nothing = || (Offset::ZERO, Producers::default());
        sound.next().unwrap_or_else(nothing)
    }

    /// The aborted transactions of lost segments, by the offset of their marker.
    pub(super) fn lost_aborts(&self) -> io::Result<BTreeMap<Offset, AbortedTxn>> {
        let mut all = BTreeMap::new();
        for base in &self.txn_indexes {
            if !self.segments.contains(base) && !self.is_orphan(base) {
                let entries = self.txn_index(*base)?.entries.into_iter();
                all.extend(entries.map(|txn| (txn.last_offset, txn)));
            }
        }
        Ok(all)
    }

    pub(super) fn txn_index(&self, base: Offset) -> io::Result<TxnIndex> {
        txn_indexes::stored(self.path, base).map(|bytes| TxnIndex::decode(base, &bytes))
    }

    /// Writes the aborted transactions of a segment, unless its file has them.
    pub(super) fn write_aborted<'t>(
        &self,
        base: Offset,
        aborted: impl Iterator<Item = &'t AbortedTxn>,
    ) -> io::Result<()> {
        let path = self.file(base, FileKind::TxnIndex);
        let bytes = encode_aborted(aborted);
        match txn_indexes::stored(self.path, base)? == bytes {
            true => Ok(()),
            false => replace(&path, &bytes),
        }
    }

    /// True if indexes with this base offset have no segment.
    fn is_orphan(&self, base: &Offset) -> bool {
        let has_segment = self.segments.contains(base) || self.lost.contains_key(base);
        !has_segment && !has(Defect::OrphansCount)
    }

    /// Removes indexes without a segment, which a later segment with that name would take for its own. Also removes
    /// snapshots inside segments, which earlier shutdowns have written. Keeps the newest one, and those at the ends of
    /// segments.
    pub(super) fn remove_unused(&self) {
        let newest = self.usable_snapshots().next_back();
        let is_used = |offset: &Offset| Some(offset) == newest || self.segments.contains(offset);
        for offset in self.snapshots.iter().filter(|offset| !is_used(offset)) {
            remove_leftover(&self.file(*offset, FileKind::Snapshot));
        }
        let indexed = self.indexes.union(&self.txn_indexes);
        for base in indexed.filter(|base| self.is_orphan(base)) {
            self.remove_indexes(*base);
        }
    }

    /// Removes an outdated `.txnindex`. A sealed segment loses its other indexes too, so that the next start scans it. The newest one
    /// still needs them, and is scanned anyway unless a shutdown or a seal writes the file.
    pub(super) fn discard_aborted(&self, base: Offset) {
        if self.segments.last() != Some(&base) {
            self.remove_indexes(base);
        } else if self.txn_indexes.contains(&base) {
            remove_leftover(&self.file(base, FileKind::TxnIndex));
        }
    }

    pub(super) fn remove_indexes(&self, base: Offset) {
        self.index_files(base)
            .for_each(|path| remove_leftover(&path));
    }

    fn index_files(&self, base: Offset) -> impl Iterator<Item = PathBuf> + use<> {
        let kinds = [FileKind::Index, FileKind::TimeIndex, FileKind::TxnIndex];
        let paths = kinds.map(|kind| self.file(base, kind));
        paths.into_iter().filter(|path| path.exists())
    }
}

fn recovery_point(directory: &Path) -> Option<Offset> {
    parse_recovery_point(&fs::read_to_string(directory.join(RECOVERY_POINT)).ok()?)
}

/// Stores where the log of a refused partition ended. Such a partition keeps the next shutdown from being clean, and the
/// start after that would take the loss for that of a crash.
pub(super) fn keep_clean_end(job: &Job) {
    let stored = recovery_point(&job.directory).unwrap_or(Offset::ZERO);
    if let Some(end) = job.clean_end.filter(|end| *end > stored) {
        // The refusal names the fault of a directory that cannot be written.
        let path = job.directory.join(RECOVERY_POINT);
        let _ = replace(&path, format_recovery_point(end).as_bytes());
    }
}

fn remove_leftover(path: &Path) {
    if let Err(why) = remove_file(path) {
        tracing::warn!(
            file = %path.display(), %why,
            "cannot remove a file that is no longer needed: remove it by hand"
        );
    }
}
