//! A model of memory and disk as bytes. Operations complete later, or never.

use std::collections::BTreeMap;

use super::Stored;
use crate::base::Offset;
use crate::log::write_plan::{JournalOp, Journaled, ReserveOp, SealOp, SyncOp, WriteOp};

type Files = BTreeMap<Offset, Vec<u8>>;

/// The contents of the tail buffers, the written bytes, and the bytes that would survive a power cut.
#[derive(Default)]
pub(super) struct Disk {
    memory: Files,
    written: Files,
    durable: Files,
    write: Option<WriteOp>,
    /// A sync, and the bytes that it makes durable: those written when it began.
    sync: Option<(SyncOp, Vec<u8>)>,
    seal: Option<SealOp>,
    reserve: Option<ReserveOp>,
    /// A request for an entry, and its range once it has begun.
    entry: Option<Option<JournalOp>>,
    /// The entries of the journal, and how many of them are durable.
    entries: Vec<JournalOp>,
    durable_entries: usize,
    /// Earlier bytes have left the memory.
    in_memory: Option<(Offset, u32)>,
}

impl Disk {
    /// Fills in a batch. Each byte identifies its batch and is never zero.
    pub(super) fn fill(&mut self, segment: Offset, position: u32, size: u32, base_offset: Offset) {
        let file = self.memory.entry(segment).or_default();
        assert_eq!(
            file.len(),
            position as usize,
            "batches lie one behind the other"
        );
        file.resize((position + size) as usize, tag(base_offset));
    }

    pub(super) fn is_written(&self, batch: &Stored) -> bool {
        holds(&self.written, batch) || covers(&self.entries, batch)
    }

    pub(super) fn is_durable(&self, batch: &Stored) -> bool {
        holds(&self.durable, batch) || covers(&self.entries[..self.durable_entries], batch)
    }

    pub(super) fn is_idle(&self) -> bool {
        let has_none = self.write.is_none() && self.sync.is_none() && self.seal.is_none();
        has_none && self.reserve.is_none() && self.entry.is_none()
    }

    pub(super) fn evict(&mut self, segment: Offset, below: u32) {
        self.in_memory = self.in_memory.max(Some((segment, below)));
    }

    pub(super) fn request_entry(&mut self) {
        assert!(self.entry.replace(None).is_none(), "one entry at a time");
    }

    pub(super) fn has_request(&self) -> bool {
        self.entry == Some(None)
    }

    pub(super) fn begin_entry(&mut self, op: Option<JournalOp>) {
        assert!(op.is_none_or(|op| self.in_memory <= Some((op.segment, op.from))));
        self.entry = op.map(Some);
    }

    pub(super) fn finish_entry(&mut self) -> Option<Journaled> {
        let op = self.entry.take_if(|begun| begun.is_some())??;
        self.entries.push(op);
        if !op.wants_sync {
            return Some(Journaled::Written);
        }
        self.durable_entries = self.entries.len();
        Some(Journaled::Durable)
    }

    pub(super) fn lose_entry(&mut self) -> bool {
        self.entry.take().is_some()
    }

    /// A checkpoint. The segments must have all that the journal has.
    pub(super) fn forget_entries(&mut self) {
        for op in self.entries.drain(..) {
            let range = op.from as usize..op.to as usize;
            if let Some(memory) = self.memory.get(&op.segment).filter(|_| op.from < op.to) {
                assert_eq!(self.durable[&op.segment][range.clone()], memory[range]);
            }
        }
        self.durable_entries = 0;
    }

    fn replay(&mut self) {
        for op in self.entries.drain(..) {
            let range = op.from as usize..op.to as usize;
            if let Some(memory) = self.memory.get(&op.segment) {
                let file = self.written.entry(op.segment).or_default();
                file.resize(file.len().max(range.end), 0);
                file[range.clone()].copy_from_slice(&memory[range]);
            }
        }
        (self.entry, self.durable_entries) = (None, 0);
    }

    pub(super) fn start_write(&mut self, op: WriteOp) {
        assert!(self.write.replace(op).is_none(), "one write at a time");
    }

    pub(super) fn start_sync(&mut self, op: SyncOp) {
        let bytes = self.written.get(&op.segment).cloned().unwrap_or_default();
        assert!(
            self.sync.replace((op, bytes)).is_none(),
            "one sync at a time"
        );
    }

    /// Submits the sync. It also covers the bytes that were written since it was requested.
    pub(super) fn sync_begins(&mut self) {
        if let Some((op, bytes)) = &mut self.sync {
            *bytes = self.written.get(&op.segment).cloned().unwrap_or_default();
        }
    }

    pub(super) fn start_seal(&mut self, op: SealOp) {
        assert!(self.is_idle(), "a segment is sealed at rest");
        self.seal = Some(op);
    }

    pub(super) fn start_reserve(&mut self, op: ReserveOp) {
        assert!(op.from < op.to);
        assert!(
            self.reserve.replace(op).is_none(),
            "one reservation at a time"
        );
    }

    pub(super) fn finish_write(&mut self, is_durable: bool) -> bool {
        let Some(op) = self.write.take() else {
            return false;
        };
        let memory = &self.memory[&op.segment];
        let file = self.written.entry(op.segment).or_default();
        let (from, data, to) = (
            op.file_from as usize,
            op.data_end as usize,
            op.file_to as usize,
        );
        assert!(from <= file.len(), "a write leaves no hole");
        file.resize(file.len().max(to), 0);
        file[from..data].copy_from_slice(&memory[from..data]);
        file[data..to].fill(0);
        if is_durable {
            let syncing = self.sync.as_mut().map(|(_, bytes)| bytes);
            let durable = self.durable.entry(op.segment).or_default();
            // A sync in flight does not bring back the older pages.
            for bytes in syncing.into_iter().chain([durable]) {
                bytes.resize(bytes.len().max(to), 0);
                bytes[from..to].copy_from_slice(&file[from..to]);
            }
        }
        true
    }

    pub(super) fn finish_sync(&mut self) -> bool {
        let Some((op, bytes)) = self.sync.take() else {
            return false;
        };
        self.durable.insert(op.segment, bytes);
        true
    }

    pub(super) fn finish_seal(&mut self) -> bool {
        let Some(op) = self.seal.take() else {
            return false;
        };
        let file = self.written.entry(op.segment).or_default();
        assert!(file.len() >= op.size_bytes as usize);
        file.truncate(op.size_bytes as usize);
        self.durable.insert(op.segment, file.clone());
        true
    }

    pub(super) fn finish_reserve(&mut self) -> bool {
        self.reserve.take().is_some()
    }

    pub(super) fn lose_write(&mut self) -> bool {
        self.write.take().is_some()
    }

    pub(super) fn lose_sync(&mut self) -> bool {
        self.sync.take().is_some()
    }

    pub(super) fn lose_seal(&mut self) -> bool {
        self.seal.take().is_some()
    }

    pub(super) fn lose_reserve(&mut self) -> bool {
        self.reserve.take().is_some()
    }

    pub(super) fn delete(&mut self, segment: Offset) {
        assert!(self.write.is_none_or(|op| op.segment != segment));
        assert!(self.seal.is_none_or(|op| op.segment != segment));
        for files in [&mut self.memory, &mut self.written, &mut self.durable] {
            files.remove(&segment);
        }
    }

    /// Cuts a segment's file and syncs it.
    pub(super) fn truncate(&mut self, segment: Offset, size_bytes: u32) {
        let file = self.written.entry(segment).or_default();
        file.truncate(size_bytes as usize);
        self.memory.insert(segment, file.clone());
        self.durable.insert(segment, file.clone());
        self.in_memory = None;
    }

    /// Drops all operations in flight. A power cut also drops all bytes that were not synced.
    pub(super) fn crash(&mut self, power: bool) {
        (self.write, self.sync, self.seal, self.reserve) = (None, None, None, None);
        if power {
            self.written = self.durable.clone();
            self.entries.truncate(self.durable_entries);
        }
        self.replay();
        self.in_memory = None;
    }

    /// Recovery has found that the log ends at `size_bytes` of `active`, and has synced it. Returns the allocated
    /// bytes.
    pub(super) fn recovered(&mut self, active: Offset, size_bytes: u32) -> u64 {
        self.written.retain(|&segment, _| segment <= active);
        let file = self.written.entry(active).or_default();
        file.truncate(size_bytes as usize);
        self.memory = self.written.clone();
        self.durable = self.written.clone();
        0
    }
}

fn tag(base_offset: Offset) -> u8 {
    (base_offset.0 % 255) as u8 + 1
}

fn holds(files: &Files, batch: &Stored) -> bool {
    let (from, len) = (batch.position as usize, batch.info.size_bytes as usize);
    let bytes = files
        .get(&batch.segment)
        .and_then(|f| f.get(from..from + len));
    bytes.is_some_and(|bytes| bytes.iter().all(|&b| b == tag(batch.base_offset)))
}

fn covers(entries: &[JournalOp], batch: &Stored) -> bool {
    let mut entries = entries.iter();
    entries.any(|op| op.segment == batch.segment && (op.from..op.to).contains(&batch.position))
}
