//! Evicts the aborted transactions of sealed segments from memory, and reads them from their files.

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use thiserror::Error;

use super::Hosted;
use crate::base::Offset;
use crate::io::blocking;
use crate::io::segment_file::SegmentFile;
use crate::limits::SEALED_ABORTS_IN_MEMORY_MAX;
use crate::log::evicted_aborts::AbortLookup;
use crate::log::files::{FileKind, FileName};
use crate::log::transactions::{AbortedTxn, Fate};
use crate::protocol::records::BatchHeader;

/// Simulated segments have few aborts, so a simulation evicts either all or none of them.
pub(crate) static SIMULATION_EVICTS: AtomicBool = AtomicBool::new(false);

/// True if a sealed segment with this many aborted transactions keeps them only in its file.
pub(crate) fn should_evict(count: usize) -> bool {
    if cfg!(feature = "sim") {
        return count > 0 && SIMULATION_EVICTS.load(Relaxed);
    }
    count > SEALED_ABORTS_IN_MEMORY_MAX
}

/// A fault of one file, and not of its disk.
#[derive(Debug, Error)]
#[error("{}: {cause}. To rebuild the file, restart the broker", path.display())]
pub(crate) struct DamagedTxnIndex {
    path: PathBuf,
    cause: io::Error,
}

/// Aborted transactions that were loaded from local files or from remote storage, sorted by producer and marker.
#[derive(Default)]
pub(crate) struct LoadedAborts(Vec<AbortedTxn>);

impl LoadedAborts {
    pub(crate) fn new(mut aborted: Vec<AbortedTxn>) -> LoadedAborts {
        aborted.sort_unstable_by_key(|it| (it.producer_id, it.last_offset));
        LoadedAborts(aborted)
    }

    fn contains(&self, batch: &BatchHeader) -> bool {
        let (producer, offset) = (batch.producer_id, batch.base_offset);
        let is_before = |it: &AbortedTxn| (it.producer_id, it.last_offset) < (producer, offset);
        let next = self.0.get(self.0.partition_point(is_before));
        batch.attributes.is_transactional()
            && next.is_some_and(|it| it.producer_id == producer && it.first_offset <= offset)
    }
}

impl Hosted {
    /// Call this once the `.txnindex` of a sealed segment has these entries.
    pub(crate) fn on_aborts_stored(&self, segment: Offset, stored: &[AbortedTxn]) {
        if should_evict(stored.len()) {
            self.state.borrow_mut().evict_aborts(segment, stored);
        }
    }

    /// Completes a lookup that has just begun. The result describes the log at that time. Returns `None` if the files were replaced,
    /// moved or deleted before they could be read.
    pub(crate) async fn complete_lookup(
        &self,
        lookup: AbortLookup,
    ) -> io::Result<Option<Vec<AbortedTxn>>> {
        let Some(oldest) = lookup.blocks.first().map(|it| it.segment) else {
            return Ok(Some(lookup.found));
        };
        let (changes, directory) = (self.changes(), self.directory().to_owned());
        let read = move || Ok(lookup.complete(|it| SegmentFile::open(&txn_index(&directory, it))));
        let found = Box::pin(blocking::read(read)).await?;
        self.check_directory()?;
        let has_changed =
            self.changes() != changes || oldest < self.state.borrow().log().first_base();
        match found {
            Ok(found) => Ok(Some(found)),
            Err(_) if has_changed => Ok(None),
            Err((segment, error)) => Err(self.txn_index_failed(segment, error)),
        }
    }

    fn txn_index_failed(&self, segment: Offset, cause: io::Error) -> io::Error {
        if !matches!(cause.kind(), ErrorKind::InvalidData | ErrorKind::NotFound) {
            return cause;
        }
        let path = txn_index(&self.directory(), segment);
        io::Error::other(DamagedTxnIndex { path, cause })
    }

    /// Loads what [`fate`](Self::fate) needs for the local batches at these offsets.
    pub(crate) async fn load_aborts(&self, offsets: Range<Offset>) -> io::Result<LoadedAborts> {
        let needed = || {
            let state = self.state.borrow();
            Vec::from_iter(state.evicted_aborts().overlapping(offsets.clone()).copied())
        };
        loop {
            let blocks = needed();
            if blocks.is_empty() {
                return Ok(LoadedAborts::default());
            }
            let lookup = self.state.borrow().look_up_aborts(offsets.clone());
            // A transaction that was still open may have been aborted and evicted during the read.
            if let Some(found) = self.complete_lookup(lookup).await?
                && blocks == needed()
            {
                return Ok(LoadedAborts::new(found));
            }
        }
    }

    /// The outcome of a batch's transaction. Do not wait between the load and this call, because more may be evicted meanwhile.
    pub(crate) fn fate(&self, batch: &BatchHeader, loaded: &LoadedAborts) -> Fate {
        if loaded.contains(batch) {
            return Fate::Aborted;
        }
        let state = self.state.borrow();
        state.transactions().fate(batch, state.log())
    }

    /// Takes the aborted transactions of a sealed segment back into memory.
    pub(crate) async fn restore_aborts(&self, segment: Offset) -> io::Result<()> {
        loop {
            let lookup = self.state.borrow().look_up_aborts_in(segment);
            if lookup.blocks.is_empty() {
                return Ok(());
            }
            if let Some(stored) = self.complete_lookup(lookup).await? {
                self.state.borrow_mut().restore_aborts(segment, stored);
            }
        }
    }
}

fn txn_index(directory: &Path, segment: Offset) -> PathBuf {
    directory.join(FileName::new(segment, FileKind::TxnIndex).to_string())
}
