//! The shard's ring: it submits all kernel operations, and the shard sleeps in it.
//!
//! One io_uring handles readiness of sockets and doorbells, and writes and syncs of files. Operations are queued until
//! the next turn of the ring. A turn submits them, waits if the shard is idle, and delivers results, all with one
//! system call. Only the shard's own thread uses the ring. So the kernel posts results only during that call and never
//! interrupts the thread.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io;
use std::os::fd::RawFd;
use std::rc::Rc;
use std::time::{Duration, Instant};

use io_uring::types::{Fd, FsyncFlags, SubmitArgs, Timespec};
use io_uring::{EnterFlags, IoUring, Probe, cqueue, opcode, squeue};

use crate::io::linux::operation::{FileCall, FileCallKind, Sink, Wait, WatchKey};
use crate::io::linux::threads::warn_of_limit;

/// The size of the submission queue.
const SUBMISSIONS: u32 = 256;
/// The size of the completion queue. The kernel keeps further results in a slower list.
pub(in crate::io::linux) const COMPLETIONS: u32 = 4096;
/// Marks an operation whose result is ignored.
const UNWATCHED: u64 = u64::MAX;
/// The length of a [`Kind::Pause`].
static PAUSE: Timespec = Timespec::new().nsec(10_000_000);

/// See the [module](self).
pub(in crate::io::linux) struct Ring(RefCell<State>);

struct State {
    uring: IoUring,
    sinks: Vec<Option<Receiver>>,
    free: Vec<usize>,
    /// Entries for which the submission queue had no room.
    backlog: VecDeque<squeue::Entry>,
    /// The writes and syncs without a result.
    file_calls: usize,
}

#[derive(Clone)]
struct Receiver {
    sink: Rc<dyn Sink>,
    token: usize,
    kind: Kind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Watch,
    FileCall,
    /// The wait before a file call is made again.
    Pause,
}

/// Checks that this process may use io_uring as shards do, by creating a small ring.
pub fn check() -> io::Result<()> {
    probe().map(drop)
}

/// The same. Returns true if a thread can sleep in a ring without counting as iowait.
pub(crate) fn probe() -> io::Result<bool> {
    let uring = build(2, 4)?;
    // A seccomp profile may allow only some of the three calls.
    uring.submitter().register_probe(&mut Probe::new())?;
    uring.submit()?;
    Ok(uring.params().is_feature_no_iowait())
}

fn build(submissions: u32, completions: u32) -> io::Result<IoUring> {
    IoUring::builder()
        .setup_single_issuer()
        .setup_defer_taskrun()
        .setup_taskrun_flag()
        .setup_cqsize(completions)
        .build(submissions)
}

impl Ring {
    pub(in crate::io::linux) fn new() -> io::Result<Ring> {
        Ok(Ring(RefCell::new(State {
            uring: build(SUBMISSIONS, COMPLETIONS)?,
            sinks: Vec::new(),
            free: Vec::new(),
            backlog: VecDeque::new(),
            file_calls: 0,
        })))
    }

    /// The kernel releases registered files when it frees the ring, which waits for all requests.
    pub(in crate::io::linux) fn register_files(&self, descriptors: &[RawFd]) -> io::Result<()> {
        let state = self.0.borrow();
        state.uring.submitter().register_files(descriptors)
    }

    /// Sets the number of kernel threads that may run this thread's file operations, unless `count` is 0. Returns the previous limit.
    pub(in crate::io::linux) fn limit_workers(&self, count: u32) -> io::Result<u32> {
        // The second limit is that for sockets, which stays.
        let mut limits = [count, 0];
        let state = self.0.borrow();
        (state.uring.submitter()).register_iowq_max_workers(&mut limits)?;
        Ok(limits[0])
    }

    pub(in crate::io::linux) fn watch(
        &self,
        fd: RawFd,
        events: u32,
        sink: Rc<dyn Sink>,
    ) -> WatchKey {
        let entry = opcode::PollAdd::new(Fd(fd), events).multi(true).build();
        let receiver = Receiver {
            sink,
            token: 0,
            kind: Kind::Watch,
        };
        WatchKey(self.0.borrow_mut().queue_for(entry, receiver))
    }

    /// POLL_REMOVE would fail with EALREADY while an event is pending, and leave the poll and its socket in the kernel. ASYNC_CANCEL
    /// marks the poll in any state (`io_poll_cancel`), which then ends with ECANCELED. It fails only with ENOENT, if the poll has
    /// already ended. A later operation with the same key is safe, because it is submitted after the cancellation.
    pub(in crate::io::linux) fn unwatch(&self, key: WatchKey) {
        let removal = opcode::AsyncCancel::new(key.0).build();
        self.0.borrow_mut().queue(removal.user_data(UNWATCHED));
    }

    /// # Safety
    ///
    /// The descriptor stays open, and the vectors and their bytes stay in memory, until the sink has received the result.
    pub(in crate::io::linux) unsafe fn submit(
        &self,
        call: FileCall<'_>,
        sink: Rc<dyn Sink>,
        token: usize,
    ) {
        let mut state = self.0.borrow_mut();
        state.file_calls += 1;
        state.queue_for(
            entry_of(call),
            Receiver {
                sink,
                token,
                kind: Kind::FileCall,
            },
        );
    }

    pub(in crate::io::linux) fn turn(&self, wait: Wait) -> io::Result<()> {
        let entered = self.0.borrow_mut().enter(wait);
        // Deliver results even if the call was interrupted.
        while let Some((sink, token, result, more)) = self.next_result() {
            sink.complete(token, result, more);
        }
        match entered {
            Err(error) if !is_passing(&error) => Err(error),
            _ => Ok(()),
        }
    }

    fn next_result(&self) -> Option<(Rc<dyn Sink>, usize, i32, bool)> {
        let mut state = self.0.borrow_mut();
        loop {
            let entry = state.uring.completion().next()?;
            let more = cqueue::more(entry.flags());
            let Some(receiver) = state.sink_of(entry.user_data(), more) else {
                continue;
            };
            let result = match (receiver.kind, entry.result()) {
                // The kernel could not start a worker for it. An error would take a partition offline until the next start.
                (Kind::FileCall, result) if result == -libc::ECANCELED => {
                    warn_of_limit("io_uring", &io::Error::from_raw_os_error(libc::EAGAIN));
                    let kind = Kind::Pause;
                    state.queue_for(
                        opcode::Timeout::new(&raw const PAUSE).build(),
                        Receiver { kind, ..receiver },
                    );
                    continue;
                }
                (Kind::Pause, _) => -libc::EAGAIN,
                (_, result) => result,
            };
            return Some((receiver.sink, receiver.token, result, more));
        }
    }
}

fn entry_of(call: FileCall<'_>) -> squeue::Entry {
    let fd = Fd(call.fd);
    match call.kind {
        FileCallKind::Sync => opcode::Fsync::new(fd).flags(FsyncFlags::DATASYNC).build(),
        FileCallKind::Write {
            vectors: [one],
            position,
            flags,
        } if u32::try_from(one.iov_len).is_ok() => {
            opcode::Write::new(fd, one.iov_base.cast(), one.iov_len as u32)
                .offset(position)
                .rw_flags(flags)
                .build()
        }
        FileCallKind::Write {
            vectors,
            position,
            flags,
        } => opcode::Writev::new(fd, vectors.as_ptr(), vectors.len() as u32)
            .offset(position)
            .rw_flags(flags)
            .build(),
    }
}

/// True if the wait timed out, a signal arrived, or the kernel has no room for further results.
fn is_passing(error: &io::Error) -> bool {
    let passing = [libc::ETIME, libc::EINTR, libc::EAGAIN, libc::EBUSY];
    error
        .raw_os_error()
        .is_some_and(|code| passing.contains(&code))
}

impl State {
    /// Returns the number with which other operations refer to this one.
    fn queue_for(&mut self, entry: squeue::Entry, receiver: Receiver) -> u64 {
        let slot = self.free.pop().unwrap_or_else(|| {
            self.sinks.push(None);
            self.sinks.len() - 1
        });
        self.sinks[slot] = Some(receiver);
        self.queue(entry.user_data(slot as u64));
        slot as u64
    }

    fn queue(&mut self, entry: squeue::Entry) {
        self.backlog.push_back(entry);
        if self.backlog.len() > 1 {
            return;
        }
        self.fill();
        if !self.backlog.is_empty() {
            // The next turn reports such an error.
            let _ = self.uring.submit();
            self.fill();
        }
    }

    /// Moves operations from the backlog to the submission queue, as many as fit.
    fn fill(&mut self) {
        let mut submission = self.uring.submission();
        while let Some(entry) = self.backlog.front() {
            // SAFETY: the caller that queued the entry has promised to keep the memory that it points to.
            if unsafe { submission.push(entry) }.is_err() {
                return;
            }
            self.backlog.pop_front();
        }
    }

    fn enter(&mut self, wait: Wait) -> io::Result<()> {
        self.fill();
        while !self.backlog.is_empty() {
            self.uring.submit()?;
            self.fill();
        }
        let has_results = !self.uring.completion().is_empty();
        match wait {
            Wait::ForOne if !has_results => self.sleep(&SubmitArgs::new())?,
            Wait::Until(moment) if !has_results => {
                let span = timespec(moment.saturating_duration_since(Instant::now()));
                self.sleep(&SubmitArgs::new().timespec(&span))?
            }
            _ => self.uring.submit()?,
        };
        Ok(())
    }

    /// Submits, and waits for a result.
    fn sleep(&mut self, args: &SubmitArgs<'_, '_>) -> io::Result<usize> {
        let mut flags = EnterFlags::GETEVENTS | EnterFlags::EXT_ARG;
        // The kernel takes any pending operation for a wait for the disk, and a shard always has its polls.
        if self.file_calls == 0 && self.uring.params().is_feature_no_iowait() {
            flags |= EnterFlags::NO_IOWAIT;
        }
        let queued = self.uring.submission().len() as u32;
        // SAFETY: with EXT_ARG, the kernel reads the argument as an `io_uring_getevents_arg`, which `SubmitArgs` is.
        unsafe {
            self.uring
                .submitter()
                .enter(queued, 1, flags.bits(), Some(args))
        }
    }

    fn sink_of(&mut self, key: u64, more: bool) -> Option<Receiver> {
        let slot = usize::try_from(key).ok()?;
        let sink = self.sinks.get_mut(slot)?;
        if more {
            return sink.clone();
        }
        let taken = sink.take()?;
        self.free.push(slot);
        self.file_calls -= usize::from(taken.kind == Kind::FileCall);
        Some(taken)
    }
}

fn timespec(span: Duration) -> Timespec {
    Timespec::new()
        .sec(span.as_secs())
        .nsec(span.subsec_nanos())
}
