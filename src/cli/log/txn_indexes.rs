//! The part of `ringlog log verify` that compares each `.txnindex` with its checksum, or else with the markers in its segment.

use std::io;
use std::path::{Path, PathBuf};

use crate::base::Offset;
use crate::io::segment_file::SegmentFile;
use crate::log::abort_checksums::{IndexVerdict, SegmentId};
use crate::log::files::{FileKind, FileName};
use crate::log::recovery::Recovered;
use crate::log::transactions::decode_aborted;
use crate::protocol::records::BatchView;
use crate::shard::storage::txn_indexes::{checksums, stored};
use crate::tier::markers::{OpenTransactions, SeenAbort};

/// Follows the transactions through consecutive segments.
#[derive(Default)]
pub(super) struct TxnIndexCheck {
    open: OpenTransactions,
    /// The aborts of the current segment.
    seen: Vec<SeenAbort>,
    /// The segment that continues the previous one.
    next: PathBuf,
}

impl TxnIndexCheck {
    pub(super) fn begin(&mut self, segment: &Path) {
        if self.next != segment {
            self.open = OpenTransactions::default();
        }
        self.seen.clear();
    }

    pub(super) fn note(&mut self, batch: &BatchView<'_>) {
        self.seen.extend(self.open.note(batch));
    }

    /// Ends a segment. Returns what is wrong with its index.
    pub(super) fn end(&mut self, path: &Path, read: &Recovered) -> io::Result<Option<String>> {
        let file =
            |offset: Offset, kind| path.with_file_name(FileName::new(offset, kind).to_string());
        let segment = &read.segment.segment;
        self.next = file(read.next_offset, FileKind::Log);
        if read.cut.is_some() || file(segment.base_offset, FileKind::Log) != path {
            return Ok(None);
        }
        let directory = path.parent().unwrap_or(path);
        let index = stored(directory, segment.base_offset)?;
        let id = SegmentId::read(&SegmentFile::open(path)?, segment)?;
        // A broker writes the index of the active segment only when it stops, together with a snapshot.
        let is_closed = self.next.exists() || file(read.next_offset, FileKind::Snapshot).exists();
        Ok(match checksums(directory).verdict(id, &index) {
            IndexVerdict::Damaged => {
                Some("it is missing or does not match its checksum".to_owned())
            }
            IndexVerdict::Unknown if is_closed => {
                let entries = Vec::from_iter(decode_aborted(&index));
                let lacking = self.seen.iter().find(|it| !it.is_in(&entries));
                lacking
                    .map(|it| format!("it lacks the transaction aborted at offset {}", it.marker))
            }
            IndexVerdict::Intact | IndexVerdict::Unknown => None,
        })
    }
}
