//! Verifies `.txnindex` files by [their checksums](crate::log::abort_checksums), and derives them from their segments. All functions
//! here block.

use std::io;
use std::path::Path;

use super::open_files::segment_path;
use super::producers::{names, stored_producers};
use crate::base::Offset;
use crate::io::files::replace;
use crate::io::fs::WriteFile;
use crate::io::segment_file::SegmentFile;
use crate::limits::REPLAYED_PRODUCERS_MAX;
use crate::log::abort_checksums::{AbortChecksums, ENTRY_BYTES, IndexVerdict, SegmentId, pruned};
use crate::log::files::{ABORT_CHECKSUMS, FileKind};
use crate::log::locate::{BatchAt, Extent, ReadAt, Scan};
use crate::log::transactions::{AbortedTxn, encode_aborted};
use crate::log::{Producers, Segment};
use crate::protocol::records::BatchView;

/// The entries of deleted and compacted segments are removed whenever the file has a multiple of this size.
const PRUNE_BYTES: u64 = 200 * ENTRY_BYTES as u64;

/// The size of a batch with a transaction marker.
const MARKER_BYTES: usize = 78;

/// The contents of a segment's `.txnindex`. A segment without aborted transactions needs no such file.
pub(crate) fn stored(directory: &Path, base: Offset) -> io::Result<Vec<u8>> {
    match std::fs::read(segment_path(directory, base, FileKind::TxnIndex)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        read => read,
    }
}

/// The checksums of a partition. If they cannot be read, every index is unknown.
pub(crate) fn checksums(directory: &Path) -> AbortChecksums {
    AbortChecksums::new(&std::fs::read(directory.join(ABORT_CHECKSUMS)).unwrap_or_default())
}

/// True once a segment of the partition has got a checksum. From then on, each segment needs one.
pub(crate) fn has_checksums(directory: &Path) -> bool {
    directory.join(ABORT_CHECKSUMS).exists()
}

/// Stores the checksum of a segment's aborted transactions. `log` is the path of its file. After a failure, the next start reads
/// the segment instead.
pub(crate) fn store_checksum(log: &Path, segment: &Segment, aborted: &[AbortedTxn]) {
    let store = || {
        let id = SegmentId::read(&SegmentFile::open(log)?, segment)?;
        let path = log.with_file_name(ABORT_CHECKSUMS);
        append(&path, &id.entry(&encode_aborted(aborted)))
    };
    if let Err(error) = store() {
        tracing::debug!(segment = %log.display(), %error, "cannot store the checksum of a .txnindex");
    }
}

fn append(path: &Path, entry: &[u8]) -> io::Result<()> {
    let file = WriteFile::open(path)?;
    let len = file.len_bytes()?;
    let end = len - len % ENTRY_BYTES as u64;
    if end == 0 || !end.is_multiple_of(PRUNE_BYTES) {
        return file.write_all_at(entry, end);
    }
    let names = names(path.parent().unwrap_or(path))?.into_iter();
    let segments = names.filter(|it| it.kind == FileKind::Log);
    let segments = segments.map(|it| it.offset).collect();
    let kept = pruned(&std::fs::read(path)?, &segments);
    replace(path, &[&kept, entry].concat())
}

/// The aborted transactions of a segment according to its batches.
pub(crate) struct DerivedAborts {
    pub aborted: Vec<AbortedTxn>,
    /// The markers from this offset on are unknown, because the segment is damaged.
    pub damaged_from: Option<Offset>,
}

/// Replays a segment, starting with the producers at its base offset. This reads only batch headers and markers, so damaged records
/// do not matter.
pub(crate) fn derive(
    file: &SegmentFile,
    segment: &Segment,
    producers: &mut Producers,
) -> DerivedAborts {
    let (from, end) = (0, u64::from(segment.size_bytes));
    let mut scan = Scan::new(file, Extent { from, end });
    let (mut aborted, mut position, mut offset) = (Vec::new(), from, segment.base_offset);
    while let Ok(Some(batch)) = scan.next()
        && batch.header.base_offset >= offset
        && let Some(marker) = verified_marker(file, &batch)
    {
        producers.keep_at_most(REPLAYED_PRODUCERS_MAX);
        aborted.extend(producers.replay_batch(&batch.header, &marker));
        (position, offset) = (batch.end(), batch.header.next_offset());
    }
    DerivedAborts {
        aborted,
        damaged_from: (position < end).then_some(offset),
    }
}

/// The bytes of a batch if it can be a marker, otherwise none. `None` if they are damaged. A marker that has lost its control flag
/// still has its size.
fn verified_marker(file: &SegmentFile, batch: &BatchAt) -> Option<Vec<u8>> {
    let size = batch.header.size_bytes();
    if !batch.header.attributes.is_control() && size != MARKER_BYTES {
        return Some(Vec::new());
    }
    let mut bytes = vec![0; size.min(8 * MARKER_BYTES)];
    file.read_at(&mut bytes, batch.position).ok()?;
    BatchView::first(&bytes).ok()?.verify_checksum().ok()?;
    Some(bytes)
}

/// Checks the `.txnindex` of a sealed segment. Returns the entries that it should have, unless its checksum confirms it, or nothing
/// can tell. Without a checksum, the segment is read only if it `has_markers`.
pub(crate) fn audit(
    directory: &Path,
    segment: &Segment,
    has_markers: bool,
) -> io::Result<Option<Vec<AbortedTxn>>> {
    let base = segment.base_offset;
    if !has_markers && !has_checksums(directory) {
        return Ok(None);
    }
    let file = SegmentFile::open(&segment_path(directory, base, FileKind::Log))?;
    let id = SegmentId::read(&file, segment)?;
    let is_suspect = match checksums(directory).verdict(id, &stored(directory, base)?) {
        IndexVerdict::Intact => false,
        IndexVerdict::Damaged => true,
        IndexVerdict::Unknown => has_markers,
    };
    let producers = is_suspect.then(|| stored_producers(directory, base));
    let derived = (producers.flatten()).map(|mut it| derive(&file, segment, &mut it));
    Ok(derived.and_then(|it| it.damaged_from.is_none().then_some(it.aborted)))
}

/// Stores the result of an [`audit`]. Returns true if the file had other contents.
pub(crate) fn repair(
    directory: &Path,
    segment: &Segment,
    aborted: &[AbortedTxn],
) -> io::Result<bool> {
    let path = |kind| segment_path(directory, segment.base_offset, kind);
    let bytes = encode_aborted(aborted);
    let differs = stored(directory, segment.base_offset)? != bytes;
    if differs {
        replace(&path(FileKind::TxnIndex), &bytes)?;
    }
    store_checksum(&path(FileKind::Log), segment, aborted);
    Ok(differs)
}
