//! Simulated writes and syncs of segment files. Parts of a write reach the file one after the other, in any order, and the
//! process may be killed between them.

use std::cell::RefCell;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use super::{executor, fs, random};
use crate::io::chunk::{PAGE, WritePiece};
use crate::io::segment_file::SegmentFile;

pub use crate::io::disk_op::{Completion, OpId};

/// No simulated write outlives its process.
#[doc(hidden)]
pub fn keep_open(_files: &[Arc<std::fs::File>]) -> io::Result<()> {
    Ok(())
}

/// Simulated operations need no threads.
#[doc(hidden)]
pub fn limit_workers(_shards: usize, spare: u32) -> io::Result<u32> {
    Ok(spare)
}

/// The file operations of one shard.
#[derive(Default, Debug)]
pub struct DiskRing {
    state: Rc<RefCell<State>>,
}

#[derive(Default, Debug)]
struct State {
    last_id: u64,
    open: usize,
    ended: Vec<Completion>,
    collector: Option<Waker>,
}

impl State {
    fn end(&mut self, op: OpId, result: io::Result<usize>) {
        self.open -= 1;
        self.ended.push(Completion { op, result });
        self.collector.take().into_iter().for_each(Waker::wake);
    }
}

/// A piece of a write, with its place in the file.
type Part = (u64, WritePiece);

impl DiskRing {
    /// Creates the disk ring of the current shard.
    pub fn new(_entries: u32) -> DiskRing {
        DiskRing::default()
    }

    /// Queues a write of all `pieces`, in order, at `position` of the file.
    pub fn submit_write(
        &self,
        file: &Arc<SegmentFile>,
        pieces: Vec<WritePiece>,
        position: u64,
    ) -> OpId {
        self.write(file, pieces, position, false)
    }

    /// The same for a write that is durable when it completes. It does nothing for earlier writes.
    pub fn submit_durable_write(
        &self,
        file: &Arc<SegmentFile>,
        pieces: Vec<WritePiece>,
        position: u64,
    ) -> OpId {
        self.write(file, pieces, position, true)
    }

    /// A power cut may lose any part of it, as of any write that is not synced. Failed write-backs are not simulated.
    #[doc(hidden)]
    pub fn submit_buffered_write(
        &self,
        file: &Arc<SegmentFile>,
        pieces: Vec<WritePiece>,
        position: u64,
    ) -> OpId {
        self.write(file, pieces, position, false)
    }

    fn write(
        &self,
        file: &Arc<SegmentFile>,
        pieces: Vec<WritePiece>,
        position: u64,
        is_durable: bool,
    ) -> OpId {
        let total = pieces.iter().map(WritePiece::len_bytes).sum();
        let mut at = position;
        let mut parts: Vec<Part> = Vec::with_capacity(pieces.len());
        for piece in pieces {
            parts.push((at, piece.clone()));
            at += piece.len_bytes() as u64;
        }
        let sync_us = if is_durable { fs::sync_us() } else { 0 };
        self.begin(fs::delay_us() + sync_us, file, move |file, is_last| {
            let is_done = write_some(file, &mut parts, is_last)?;
            if is_done && is_durable {
                file.writer()?.sync_range(position..at)?;
            }
            Ok(is_done.then_some(total))
        })
    }

    /// Queues a sync of the file's data and of the metadata that is needed to read it.
    pub fn submit_fdatasync(&self, file: &Arc<SegmentFile>) -> OpId {
        let until = fs::changes();
        // An operation with one step ends after half of its delay.
        self.begin(fs::delay_us() + 2 * fs::sync_us(), file, move |file, _| {
            file.writer()?.sync_until(until).map(|()| Some(0))
        })
    }

    /// Starts an operation with one or two steps. `step` gets true for the last one.
    fn begin(
        &self,
        delay_us: u64,
        file: &Arc<SegmentFile>,
        mut step: impl FnMut(&SegmentFile, bool) -> io::Result<Option<usize>> + 'static,
    ) -> OpId {
        let id = {
            let mut state = self.state.borrow_mut();
            state.last_id += 1;
            state.open += 1;
            OpId(state.last_id)
        };
        let (state, file) = (self.state.clone(), file.clone());
        executor::after(delay_us / 2, move || match step(&file, false) {
            Ok(None) => executor::after(delay_us / 2, move || {
                let ended = step(&file, true).map(Option::unwrap_or_default);
                state.borrow_mut().end(id, ended);
            }),
            Ok(Some(done)) => state.borrow_mut().end(id, Ok(done)),
            Err(error) => state.borrow_mut().end(id, Err(error)),
        });
        id
    }

    /// The number of operations whose result was not delivered yet.
    pub fn in_flight(&self) -> usize {
        let state = self.state.borrow();
        state.open + state.ended.len()
    }

    /// Ready when `out` has received at least one completion.
    pub fn poll_completions(&self, cx: &mut Context<'_>, out: &mut Vec<Completion>) -> Poll<()> {
        let mut state = self.state.borrow_mut();
        if state.ended.is_empty() {
            state.collector = Some(cx.waker().clone());
            return Poll::Pending;
        }
        out.append(&mut state.ended);
        Poll::Ready(())
    }
}

/// Writes some pages of each part, or all remaining ones. Returns true once everything is written.
fn write_some(file: &SegmentFile, parts: &mut Vec<Part>, is_last: bool) -> io::Result<bool> {
    let writes_all = is_last || random::one_in(4);
    for (at, piece) in parts.iter() {
        // SAFETY: the piece keeps its memory, and nothing else runs during the copy.
        let bytes = unsafe { std::slice::from_raw_parts(piece.start(), piece.len_bytes()) };
        for (page, bytes) in bytes.chunks(PAGE).enumerate() {
            if writes_all || random::one_in(2) {
                let at = at + (page * PAGE) as u64;
                file.writer()?.write_all_at(bytes, at)?;
            }
        }
    }
    if writes_all {
        parts.clear();
    }
    Ok(writes_all)
}
