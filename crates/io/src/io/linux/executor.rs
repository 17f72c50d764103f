//! Shard threads: one glommio executor on each core, which sleeps in the shard's own ring.
//!
//! glommio runs the tasks, but its own rings are not used. They need several system calls for each wake-up, and can put
//! an executor to sleep that has tasks to run. Instead, one task of each shard, the driver, is always ready. When all
//! other tasks wait, the driver enters the shard's [ring]. This submits queued operations and waits for the next event.
//!
//! The driver detects an idle shard when it runs twice with no other task in between. This works because tasks run in
//! the order in which they were woken. So every task must be [spawned](spawn) here, where its runs are counted.

use std::cell::{Cell, RefCell};
use std::future::{Future, poll_fn};
use std::io;
use std::os::fd::{FromRawFd, IntoRawFd};
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;

use core_affinity::CoreId;
use glommio::io::BufferedFile;
use glommio::{ExecutorJoinHandle, LocalExecutorBuilder, Placement};

use super::ring::{Ring, Wait};
use super::timer_fd::TimerFd;
use super::{alarm, blocking, ring};

/// Submission entries of each of glommio's rings. They stay unused, because the shard has its own ring.
const GLOMMIO_RING_ENTRIES: usize = 4;
/// Memory that glommio registers for its own reads.
const GLOMMIO_REGISTERED_BYTES: usize = 4096;
/// The interval at which glommio interrupts its tasks to check its own rings.
const GLOMMIO_TURN: Duration = Duration::from_secs(3600);
/// The longest sleep of an executor in glommio's own rings.
const GUARD_PERIOD: Duration = Duration::from_millis(100);
/// The number of rounds of busy tasks after which the driver enters the ring in any case.
const BUSY_ROUNDS_MAX: u32 = 8;

thread_local! {
    /// The number of task runs.
    static RUNS: Cell<u64> = const { Cell::new(0) };
    /// True if a task waits for the next turn of the ring.
    static TURN_WANTED: Cell<bool> = const { Cell::new(false) };
}

pub use glommio::Task;

/// The cores this process may run on, ascending.
pub fn allowed_cores() -> io::Result<Vec<usize>> {
    let cores = core_affinity::get_core_ids()
        .ok_or_else(|| io::Error::other("the kernel does not say which cores are allowed"))?;
    Ok(cores.iter().map(|core| core.id).collect())
}

/// A running shard thread.
#[derive(Debug)]
pub struct ShardThread<T: Send + 'static>(ExecutorJoinHandle<io::Result<T>>);

impl<T: Send + 'static> ShardThread<T> {
    /// Waits for the shard's future to end. Fails if the executor could not start or has panicked.
    pub fn join(self) -> io::Result<T> {
        self.0
            .join()
            .unwrap_or_else(|error| Err(io::Error::other(error.to_string())))
    }
}

/// Starts a thread that is pinned to `core`, and runs the future that `factory` creates there.
///
/// Fails if the process may not run on this core. If the ring cannot be created (locked memory, seccomp),
/// [`ShardThread::join`] returns the error.
pub fn spawn_shard<G, F, T>(core: usize, name: &str, factory: G) -> io::Result<ShardThread<T>>
where
    G: FnOnce() -> F + Send + 'static,
    F: Future<Output = T> + 'static,
    T: Send + 'static,
{
    if !allowed_cores()?.contains(&core) {
        return Err(io::Error::other(format!("core {core} is not allowed")));
    }
    let thread = name.to_owned();
    LocalExecutorBuilder::new(Placement::Unbound)
        .name(name)
        .io_memory(GLOMMIO_REGISTERED_BYTES)
        .ring_depth(GLOMMIO_RING_ENTRIES)
        .preempt_timer(GLOMMIO_TURN)
        .spawn(move || async move {
            let running = Running::start(&thread, core)?;
            let result = spawn(async move { factory().await }).await;
            drop(running);
            Ok(result)
        })
        .map(ShardThread)
        .map_err(|error| io::Error::other(error.to_string()))
}

/// A value that the current shard has of its own.
pub struct Own<T>(RefCell<Option<T>>);

impl<T: Clone> Own<T> {
    pub(crate) const fn new() -> Own<T> {
        Own(RefCell::new(None))
    }

    pub fn set(&self, value: T) {
        self.0.replace(Some(value));
    }

    pub fn get(&self) -> Option<T> {
        self.0.borrow().clone()
    }
}

/// Runs a future as a task of the current shard. Dropping the handle cancels it.
pub fn spawn<T: 'static>(future: impl Future<Output = T> + 'static) -> Task<T> {
    spawn_boxed(Box::pin(future))
}

/// With a box, glommio's code for a task is compiled once for each `T`, not for each future.
fn spawn_boxed<T: 'static>(future: Pin<Box<dyn Future<Output = T>>>) -> Task<T> {
    glommio::spawn_local(Counted(future))
}

/// A task whose runs are counted.
struct Counted<T>(Pin<Box<dyn Future<Output = T>>>);

impl<T> Future for Counted<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T> {
        RUNS.set(RUNS.get() + 1);
        self.0.as_mut().poll(cx)
    }
}

/// The last run of a cancelled task only drops it. That may wake other tasks, too.
impl<T> Drop for Counted<T> {
    fn drop(&mut self) {
        RUNS.set(RUNS.get() + 1);
    }
}

/// Lets all other tasks run, and I/O complete, before the current task continues.
pub async fn yield_to_io() {
    let mut yielded = false;
    poll_fn(|cx| {
        if yielded {
            return Poll::Ready(());
        }
        yielded = true;
        give_way(cx);
        Poll::Pending
    })
    .await;
}

/// Like [`yield_to_io`], for a poll function, which then returns [`Poll::Pending`]. Its task is polled again after all
/// other tasks and a turn of the ring.
pub fn give_way(cx: &Context<'_>) {
    TURN_WANTED.set(true);
    cx.waker().wake_by_ref();
}

/// Keeps a shard going until it is dropped.
struct Running {
    ended: Rc<Cell<bool>>,
    _guard: Task<()>,
}

impl Running {
    fn start(name: &str, core: usize) -> io::Result<Running> {
        let ring = ring::install()?;
        let ended = Rc::new(Cell::new(false));
        let guard = glommio::spawn_local(guard(TimerFd::every(GUARD_PERIOD)?));
        glommio::spawn_local(drive(ring, ended.clone())).detach();
        // Threads inherit the allowed cores of the thread that starts them. Blocking threads may run on any core.
        blocking::start(name, |task| {
            spawn(task).detach();
        })?;
        if !core_affinity::set_for_current(CoreId { id: core }) {
            return Err(io::Error::other(format!(
                "cannot pin a thread to core {core}"
            )));
        }
        Ok(Running {
            ended,
            _guard: guard,
        })
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        blocking::stop();
        self.ended.set(true);
    }
}

/// The driver of a shard: see the [module](self).
async fn drive(ring: Rc<Ring>, ended: Rc<Cell<bool>>) {
    let mut runs = None;
    let mut busy_rounds = 0;
    poll_fn(|cx| {
        if ended.get() {
            return Poll::Ready(());
        }
        let is_idle = runs.replace(RUNS.get()) == Some(RUNS.get());
        busy_rounds += 1;
        if is_idle || TURN_WANTED.take() || busy_rounds > BUSY_ROUNDS_MAX {
            busy_rounds = 0;
            enter(&ring, is_idle);
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

fn enter(ring: &Ring, is_idle: bool) {
    let wait = match alarm::next_due() {
        _ if !is_idle => Wait::No,
        Some(due) => Wait::Until(due),
        None => Wait::ForOne,
    };
    if let Err(error) = ring.turn(wait) {
        tracing::error!(target: "ringlog::io::executor", %error, "io_uring_enter failed: the core retries every millisecond");
        // Retries at a low rate after an error.
        std::thread::sleep(Duration::from_millis(1));
    }
    alarm::ring_due();
}

/// Wakes an executor that sleeps in glommio's own rings although it has tasks to run. That can happen only after an
/// event in those rings, and they should have none. Otherwise the timer costs nothing, because its first event stays in
/// the ring unread.
async fn guard(timer: TimerFd) {
    // SAFETY: the descriptor is open and its ownership moves into glommio's file.
    let file = unsafe { BufferedFile::from_raw_fd(timer.into_fd().into_raw_fd()) };
    while file.read_at(0, 8).await.is_ok() {}
}

#[cfg(any(test, feature = "testing"))]
#[doc(hidden)]
pub mod testing;
#[cfg(test)]
mod tests;
