//! The shard's ring: it submits all kernel operations, and the shard sleeps in it.
//!
//! One io_uring handles readiness of sockets and doorbells, and writes and syncs of files. Operations are queued until
//! the next turn of the ring. A turn submits them, waits if the shard is idle, and delivers results, all with one
//! system call. Only the shard's own thread uses the ring. So the kernel posts results only during that call and never
//! interrupts the thread.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io;
use std::rc::Rc;
use std::time::{Duration, Instant};

use io_uring::types::{SubmitArgs, Timespec};
use io_uring::{IoUring, cqueue, squeue};

/// The size of the submission queue.
const SUBMISSIONS: u32 = 256;
/// The size of the completion queue. The kernel keeps further results in a slower list.
const COMPLETIONS: u32 = 4096;
/// Marks an operation whose result is ignored.
const UNWATCHED: u64 = u64::MAX;

/// A receiver for the results of operations.
pub(super) trait Sink {
    /// Receives a result of the operation that was submitted with `token`. `more` is true if other results follow. If
    /// not, the kernel no longer uses the memory of the operation.
    fn complete(self: Rc<Self>, token: usize, result: i32, more: bool);
}

/// Identifies an operation until its last result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct OpKey(u64);

/// The time that a turn waits if no result is available.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Wait {
    No,
    /// Until a result arrives.
    ForOne,
    /// Until a result arrives, at most until this time.
    Until(Instant),
}

/// See the [module](self).
pub(super) struct Ring(RefCell<State>);

struct State {
    uring: IoUring,
    sinks: Vec<Option<(Rc<dyn Sink>, usize)>>,
    free: Vec<usize>,
    /// Entries for which the submission queue had no room.
    backlog: VecDeque<squeue::Entry>,
}

thread_local! {
    static CURRENT: RefCell<Option<Rc<Ring>>> = const { RefCell::new(None) };
}

/// Creates the ring of this thread. Fails if the kernel forbids io_uring, or is older than Linux 6.1.
pub(super) fn install() -> io::Result<Rc<Ring>> {
    let ring = Rc::new(Ring::new()?);
    CURRENT.set(Some(ring.clone()));
    Ok(ring)
}

/// The ring of this thread.
///
/// # Panics
/// If this is not the thread of a shard.
pub(super) fn current() -> Rc<Ring> {
    let ring = CURRENT.with_borrow(Option::clone);
    ring.expect("sockets, files and doorbells are used on a shard's thread")
}

/// Checks that this process may use io_uring as shards do, by creating a small ring.
pub fn check() -> io::Result<()> {
    build(2, 4).map(drop)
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
    fn new() -> io::Result<Ring> {
        Ok(Ring(RefCell::new(State {
            uring: build(SUBMISSIONS, COMPLETIONS)?,
            sinks: Vec::new(),
            free: Vec::new(),
            backlog: VecDeque::new(),
        })))
    }

    /// Queues an operation for the next turn.
    ///
    /// # Safety
    ///
    /// All memory that the entry points to stays unchanged until the sink has received the operation's last result.
    pub(super) unsafe fn submit(
        &self,
        entry: squeue::Entry,
        sink: Rc<dyn Sink>,
        token: usize,
    ) -> OpKey {
        let mut state = self.0.borrow_mut();
        let slot = state.free.pop().unwrap_or_else(|| {
            state.sinks.push(None);
            state.sinks.len() - 1
        });
        state.sinks[slot] = Some((sink, token));
        let key = OpKey(slot as u64);
        state.queue(entry.user_data(key.0));
        key
    }

    /// Queues an operation that uses no memory and whose result does not matter.
    pub(super) fn submit_unwatched(&self, entry: squeue::Entry) {
        self.0.borrow_mut().queue(entry.user_data(UNWATCHED));
    }

    /// Submits all queued operations, waits as `wait` says, and delivers results.
    pub(super) fn turn(&self, wait: Wait) -> io::Result<()> {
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
            if let Some((sink, token)) = state.sink_of(entry.user_data(), more) {
                return Some((sink, token, entry.result(), more));
            }
        }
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
        let submitter = self.uring.submitter();
        match wait {
            Wait::ForOne if !has_results => submitter.submit_and_wait(1)?,
            Wait::Until(moment) if !has_results => {
                let span = timespec(moment.saturating_duration_since(Instant::now()));
                submitter.submit_with_args(1, &SubmitArgs::new().timespec(&span))?
            }
            _ => submitter.submit()?,
        };
        Ok(())
    }

    fn sink_of(&mut self, key: u64, more: bool) -> Option<(Rc<dyn Sink>, usize)> {
        let slot = usize::try_from(key).ok()?;
        let sink = self.sinks.get_mut(slot)?;
        if more {
            return sink.clone();
        }
        let taken = sink.take();
        if taken.is_some() {
            self.free.push(slot);
        }
        taken
    }
}

fn timespec(span: Duration) -> Timespec {
    Timespec::new()
        .sec(span.as_secs())
        .nsec(span.subsec_nanos())
}

impl OpKey {
    /// The number with which other operations of this ring refer to this one.
    pub(super) fn user_data(self) -> u64 {
        self.0
    }
}
