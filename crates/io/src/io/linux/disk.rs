//! Writes and syncs of segment files, which the shard's reactor makes.
//!
//! Writes take slices of shared chunks, which readers may use at the same time. The reactor's next turn starts all
//! operations together, and [`DiskRing::completions`] returns the results. Operations on one file have no order. If
//! order matters, wait for the first completion before you submit the second operation.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use super::operation::{FileCall, FileCallKind, Sink, Wait};
use super::reactor::{self, Reactor};
use super::threads::PROCESS_LIMIT;
use crate::base::free_lists;
use crate::base::recycle::Lease;
use crate::io::chunk::{PAGE, WRITE_PIECES, WritePiece};
pub use crate::io::disk_op::{Completion, OpId};
use crate::io::segment_file::SegmentFile;

free_lists! {
    static VECTORS: Vec<libc::iovec>;
}

/// Short writes without progress after which a write fails. A full disk returns its error on the second attempt.
const STALLS_MAX: u32 = 3;

/// The io_uring workers that a shard may always have. They are part of the threads that the manual asks operators to allow.
const WORKERS_MIN: u32 = 8;

/// Keeps these files open, and so their OFD locks held, until all writes of the current shard have completed. That may be long after
/// the process was killed. Call it once, before the shard's first write.
#[doc(hidden)]
pub fn keep_open(files: &[Arc<File>]) -> io::Result<()> {
    let descriptors: Vec<_> = files.iter().map(|file| file.as_raw_fd()).collect();
    match &*reactor::current() {
        Reactor::Ring(ring) => ring.register_files(&descriptors),
        // A process cannot exit while one of its threads is in a write.
        Reactor::Epoll(_) => Ok(()),
    }
}

/// Limits the threads for the file operations of the current shard, which is one of `shards`. Returns how many of them, up to `spare`,
/// may be kept busy for long without delaying other operations.
#[doc(hidden)]
pub fn limit_workers(shards: usize, spare: u32) -> io::Result<u32> {
    let reactor = reactor::current();
    let Reactor::Ring(ring) = &*reactor else {
        // Each data directory has separate threads for writes and for syncs.
        return Ok(spare);
    };
    let workers = workers(ring.limit_workers(0)?, spare, shards, *PROCESS_LIMIT);
    ring.limit_workers(workers)?;
    Ok(spare.min(workers - WORKERS_MIN))
}

/// The kernel's `default` is four for each core of the host, whatever the process may use. Workers start on demand, and a slow disk
/// keeps all of them busy. So those beyond the minimum get at most an eighth of the process limit.
fn workers(default: u32, spare: u32, shards: usize, process_limit: u64) -> u32 {
    let allowed = u64::from(WORKERS_MIN) + process_limit / 8 / shards as u64;
    u64::from(default.max(WORKERS_MIN + spare)).min(allowed) as u32
}

/// The file operations of one shard. It stays on the shard's thread.
pub struct DiskRing {
    ops: Rc<Ops>,
}

impl DiskRing {
    /// Creates the disk ring of the current shard. At most `entries` operations are in the kernel, and others wait in a
    /// queue.
    pub fn new(entries: u32) -> DiskRing {
        DiskRing {
            ops: Rc::new(Ops {
                reactor: reactor::current(),
                state: RefCell::new(State::new(entries as usize)),
            }),
        }
    }

    /// Queues a write of all `pieces`, in order, at `position` of the file.
    ///
    /// The operation keeps the pieces and the file until it ends. It continues after a short write.
    pub fn submit_write(
        &self,
        file: &Arc<SegmentFile>,
        pieces: Vec<WritePiece>,
        position: u64,
    ) -> OpId {
        self.write(file, pieces, position, Mode::Direct)
    }

    /// The same for a write that is durable when it completes. It does nothing for earlier writes.
    #[doc(hidden)]
    pub fn submit_durable_write(
        &self,
        file: &Arc<SegmentFile>,
        pieces: Vec<WritePiece>,
        position: u64,
    ) -> OpId {
        self.write(file, pieces, position, Mode::Durable)
    }

    /// The same for a write that completes once the page cache has it.
    #[doc(hidden)]
    pub fn submit_buffered_write(
        &self,
        file: &Arc<SegmentFile>,
        pieces: Vec<WritePiece>,
        position: u64,
    ) -> OpId {
        self.write(file, pieces, position, Mode::Buffered)
    }

    fn write(
        &self,
        file: &Arc<SegmentFile>,
        pieces: Vec<WritePiece>,
        position: u64,
        mode: Mode,
    ) -> OpId {
        let total = pieces.iter().map(WritePiece::len_bytes).sum();
        self.enqueue(
            file,
            Work::Write(Write {
                vectors: VECTORS.lease(pieces.len()),
                pieces: Lease::new(&WRITE_PIECES, pieces),
                position,
                mode,
                total,
                written: 0,
                stalled: 0,
            }),
        )
    }

    /// Queues a sync of the file's data and of the metadata that is needed to read it.
    pub fn submit_fdatasync(&self, file: &Arc<SegmentFile>) -> OpId {
        self.enqueue(file, Work::Sync)
    }

    fn enqueue(&self, file: &Arc<SegmentFile>, work: Work) -> OpId {
        let id = self.ops.state.borrow_mut().enqueue(file, work);
        self.ops.start_waiting();
        id
    }

    /// The number of operations whose result was not delivered yet.
    pub fn in_flight(&self) -> usize {
        self.ops.state.borrow().unfinished()
    }

    /// Ready when `out` has received at least one completion.
    pub fn poll_completions(&self, cx: &mut Context<'_>, out: &mut Vec<Completion>) -> Poll<()> {
        let mut state = self.ops.state.borrow_mut();
        if state.ended.is_empty() {
            state.collector = Some(cx.waker().clone());
            return Poll::Pending;
        }
        out.append(&mut state.ended);
        Poll::Ready(())
    }
}

impl std::fmt::Debug for DiskRing {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "DiskRing({} in flight)", self.in_flight())
    }
}

impl Drop for DiskRing {
    /// The kernel may still read the chunks, so they are freed only after it has finished.
    fn drop(&mut self) {
        while self.ops.state.borrow().in_kernel() > 0 {
            if self.ops.reactor.turn(Wait::ForOne).is_err() {
                std::mem::forget(self.ops.clone());
                return;
            }
        }
    }
}

/// An operation in flight. It owns all memory that the kernel may still use.
struct Op {
    id: OpId,
    file: Arc<SegmentFile>,
    work: Work,
}

enum Work {
    Write(Write),
    Sync,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Direct,
    Durable,
    Buffered,
}

struct Write {
    pieces: Lease<Vec<WritePiece>>,
    position: u64,
    mode: Mode,
    total: usize,
    written: usize,
    /// The number of consecutive short writes that did not complete a page.
    stalled: u32,
    /// The kernel reads this when the call starts, which may be much later.
    vectors: Lease<Vec<libc::iovec>>,
}

impl Op {
    fn call(&mut self) -> io::Result<FileCall<'_>> {
        Ok(FileCall {
            fd: match &self.work {
                Work::Write(write) if write.mode == Mode::Buffered => self.file.cached_fd(),
                _ => self.file.writer()?.fd(),
            },
            path: self.file.path(),
            kind: match &mut self.work {
                Work::Write(write) => write.rest(),
                Work::Sync => FileCallKind::Sync,
            },
        })
    }

    /// Takes the kernel's result. `None` means that the operation has to continue.
    fn finish(&mut self, result: i32) -> Option<io::Result<usize>> {
        match usize::try_from(result) {
            Ok(done) => match &mut self.work {
                Work::Write(write) => write.advance(done),
                Work::Sync => Some(Ok(0)),
            },
            Err(_) if [-libc::EINTR, -libc::EAGAIN].contains(&result) => None,
            Err(_) => Some(Err(io::Error::from_raw_os_error(-result))),
        }
    }
}

impl Write {
    /// Writes the remaining pieces.
    fn rest(&mut self) -> FileCallKind<'_> {
        self.vectors.clear();
        let mut skip = self.written;
        for piece in self.pieces.iter() {
            let len = piece.len_bytes();
            if skip >= len {
                skip -= len;
                continue;
            }
            self.vectors.push(libc::iovec {
                iov_base: piece.start().wrapping_add(skip).cast_mut().cast(),
                iov_len: len - skip,
            });
            skip = 0;
        }
        FileCallKind::Write {
            vectors: &self.vectors,
            position: self.position + self.written as u64,
            flags: match self.mode {
                Mode::Durable => libc::RWF_DSYNC,
                Mode::Direct | Mode::Buffered => 0,
            },
        }
    }

    fn advance(&mut self, done: usize) -> Option<io::Result<usize>> {
        if self.written + done >= self.total {
            return Some(Ok(self.total));
        }
        // Direct writes must begin at a page, so part of a page may be written twice, with the same bytes.
        let written = (self.written + done) / PAGE * PAGE;
        self.stalled = if written == self.written {
            self.stalled + 1
        } else {
            0
        };
        if done == 0 || self.stalled > STALLS_MAX {
            return Some(Err(io::ErrorKind::WriteZero.into()));
        }
        self.written = written;
        None
    }
}

/// The state that the shard shares with the reactor.
struct Ops {
    reactor: Rc<Reactor>,
    state: RefCell<State>,
}

struct State {
    /// Operations in the kernel, by the token of their results. The heap memory that they own never moves.
    slots: Vec<Option<Op>>,
    free: Vec<usize>,
    waiting: VecDeque<Op>,
    ended: Vec<Completion>,
    collector: Option<Waker>,
    last_id: u64,
}

impl State {
    fn new(entries: usize) -> State {
        State {
            slots: (0..entries).map(|_| None).collect(),
            free: (0..entries).rev().collect(),
            waiting: VecDeque::new(),
            ended: Vec::new(),
            collector: None,
            last_id: 0,
        }
    }

    fn in_kernel(&self) -> usize {
        self.slots.len() - self.free.len()
    }

    fn unfinished(&self) -> usize {
        self.in_kernel() + self.waiting.len() + self.ended.len()
    }

    fn enqueue(&mut self, file: &Arc<SegmentFile>, work: Work) -> OpId {
        self.last_id += 1;
        let id = OpId(self.last_id);
        self.waiting.push_back(Op {
            id,
            file: file.clone(),
            work,
        });
        id
    }

    /// Takes the first waiting operation, if the kernel may get another one.
    fn next(&mut self) -> Option<usize> {
        let slot = *self.free.last()?;
        self.slots[slot] = Some(self.waiting.pop_front()?);
        self.free.pop();
        Some(slot)
    }

    fn end(&mut self, slot: usize, result: io::Result<usize>) {
        if let Some(op) = self.slots[slot].take() {
            self.free.push(slot);
            self.ended.push(Completion { op: op.id, result });
            self.collector.take().into_iter().for_each(Waker::wake);
        }
    }
}

impl Ops {
    fn start_waiting(self: &Rc<Self>) {
        loop {
            let slot = self.state.borrow_mut().next();
            let Some(slot) = slot else { return };
            self.start(slot);
        }
    }

    /// Submits the rest of an operation. If that fails, the operation ends with an error.
    fn start(self: &Rc<Self>, slot: usize) {
        let mut state = self.state.borrow_mut();
        let Some(op) = state.slots[slot].as_mut() else {
            return;
        };
        match op.call() {
            // SAFETY: the call points into memory that the slot's operation owns (chunks, and vectors on the
            // heap), which is kept until its result has come.
            Ok(call) => unsafe { self.reactor.submit(call, self.clone(), slot) },
            Err(error) => state.end(slot, Err(error)),
        }
    }
}

impl Sink for Ops {
    fn complete(self: Rc<Self>, slot: usize, result: i32, _more: bool) {
        let ended = {
            let mut state = self.state.borrow_mut();
            let ended = state.slots[slot].as_mut().and_then(|op| op.finish(result));
            ended.map(|result| state.end(slot, result))
        };
        match ended {
            Some(()) => self.start_waiting(),
            None => self.start(slot),
        }
    }
}

#[cfg(test)]
mod tests;
