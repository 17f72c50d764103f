//! Shard threads: one executor on each core, which sleeps in the shard's [reactor].
//!
//! One task of each shard, the driver, is always ready, so the executor never sleeps by itself. When all other tasks wait, the
//! driver gives the reactor a turn. This starts queued operations and waits for the next event.
//!
//! The driver detects an idle shard when it runs twice with no other task in between. This works because tasks run in
//! the order in which they were woken. So every task must be [spawned](spawn) here, where its runs are counted.

mod glommio_task;
mod task;

use std::cell::{Cell, RefCell};
use std::future::{Future, poll_fn};
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use core_affinity::CoreId;

use super::epoll::{self, poller::Poller};
use super::operation::Wait;
use super::reactor::{self, Reactor};
use super::threads::Employer;
use super::uring::{self, ring::Ring};
use super::{alarm, blocking};
use crate::io::backend::{self, Backend, Seat};
use crate::io::checks;

/// The number of rounds of busy tasks after which the reactor gets a turn in any case.
const BUSY_ROUNDS_MAX: u32 = 8;

thread_local! {
    /// The number of task runs.
    static RUNS: Cell<u64> = const { Cell::new(0) };
    /// True if a task waits for the next turn of the reactor.
    static TURN_WANTED: Cell<bool> = const { Cell::new(false) };
    /// The time without a ready task. It is measured only once somebody has asked for it.
    static IDLE: Cell<Option<Duration>> = const { Cell::new(None) };
}

#[doc(hidden)]
pub use task::Detached;
pub use task::Task;

/// The cores this process may run on, ascending.
pub fn allowed_cores() -> io::Result<Vec<usize>> {
    let cores = core_affinity::get_core_ids()
        .ok_or_else(|| io::Error::other("the kernel does not say which cores are allowed"))?;
    Ok(cores.iter().map(|core| core.id).collect())
}

/// A running shard thread.
#[derive(Debug)]
pub struct ShardThread<T: Send + 'static>(JoinHandle<io::Result<T>>);

impl<T: Send + 'static> ShardThread<T> {
    /// Waits for the shard's future to end. Fails if the executor could not start or has panicked.
    pub fn join(self) -> io::Result<T> {
        let panicked = |_| Err(io::Error::other("the shard has panicked"));
        self.0.join().unwrap_or_else(panicked)
    }
}

/// Starts a thread that is pinned to `core`, and runs the future that `factory` creates there.
///
/// Fails if the process may not run on this core. If the executor cannot be created, [`ShardThread::join`] returns the error.
pub fn spawn_shard<G, F, T>(core: usize, name: &str, factory: G) -> io::Result<ShardThread<T>>
where
    G: FnOnce() -> F + Send + 'static,
    F: Future<Output = T> + 'static,
    T: Send + 'static,
{
    let (core, backend) = (Some(core), None);
    spawn_shard_at(Seat { core, backend }, name, factory)
}

/// The same for any seat.
#[doc(hidden)]
pub fn spawn_shard_at<G, F, T>(seat: Seat, name: &str, factory: G) -> io::Result<ShardThread<T>>
where
    G: FnOnce() -> F + Send + 'static,
    F: Future<Output = T> + 'static,
    T: Send + 'static,
{
    if let Some(core) = seat.core
        && !allowed_cores()?.contains(&core)
    {
        return Err(io::Error::other(format!("core {core} is not allowed")));
    }
    let employer = Employer::new(name)?;
    let run = move || {
        let glommio = install(seat.backend, &employer)?;
        let main = async move {
            let _running = Running::start(&employer, seat.core)?;
            Ok(spawn(async move { factory().await }).await)
        };
        match glommio {
            Some(tasks) => tasks.run(main),
            None => epoll::tasks::run(main),
        }
    };
    let thread = thread::Builder::new().name(name.to_owned());
    // A caller that never joins learns only that its future was dropped.
    let log = |error: &io::Error| tracing::error!(target: "ringlog::io::executor", %error, "cannot start a shard");
    thread
        .spawn(move || run().inspect_err(log))
        .map(ShardThread)
}

/// Gives the current thread its reactor. Returns the executor if that is a ring.
fn install(
    wanted: Option<Backend>,
    employer: &Employer,
) -> io::Result<Option<uring::tasks::Tasks>> {
    let mut refusal = None;
    if backend::choose(wanted).map_err(io::Error::other)?.backend == Backend::IoUring {
        match Ring::new().and_then(|ring| Ok((ring, uring::tasks::Tasks::new()?))) {
            Ok((ring, tasks)) => {
                Reactor::Ring(ring).install();
                Backend::IoUring.note_use();
                return Ok(Some(tasks));
            }
            // The rings of all processes of a user share one limit of locked memory, so a host may allow only some.
            Err(error) => refusal = Some(checks::explain(&error)),
        }
    }
    if let Some(why) = refusal.as_ref().filter(|_| wanted.is_some()) {
        return Err(io::Error::other(format!("cannot use io_uring: {why}")));
    }
    Reactor::Epoll(Poller::new(employer.clone())?).install();
    if let (true, Some(why)) = (Backend::Epoll.note_use(), refusal) {
        tracing::warn!(target: "ringlog::io::executor", why, "cannot create an io_uring instance for every core, so some cores use epoll");
    }
    Ok(None)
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

/// With a box, the executors' code for a task is compiled once for each `T`, not for each future.
fn spawn_boxed<T: 'static>(future: Pin<Box<dyn Future<Output = T>>>) -> Task<T> {
    Task::start(Counted(future))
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
/// other tasks and a turn of the reactor.
pub fn give_way(cx: &Context<'_>) {
    TURN_WANTED.set(true);
    cx.waker().wake_by_ref();
}

/// The time for which the current shard has had no task to run, since the first call.
#[doc(hidden)]
pub fn idle_time() -> Duration {
    let idle = IDLE.get().unwrap_or_default();
    IDLE.set(Some(idle));
    idle
}

/// Keeps a shard going until it is dropped.
struct Running {
    ended: Rc<Cell<bool>>,
}

impl Running {
    fn start(employer: &Employer, core: Option<usize>) -> io::Result<Running> {
        let running = Running {
            ended: Rc::default(),
        };
        Task::start(Box::pin(drive(reactor::current(), running.ended.clone()))).detach();
        blocking::start(employer, |task| {
            spawn(task).detach();
        })?;
        if let Some(id) = core
            && !core_affinity::set_for_current(CoreId { id })
        {
            return Err(io::Error::other(format!(
                "cannot pin a thread to core {id}"
            )));
        }
        Ok(running)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        blocking::stop();
        self.ended.set(true);
    }
}

/// The driver of a shard: see the [module](self).
async fn drive(reactor: Rc<Reactor>, ended: Rc<Cell<bool>>) {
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
            enter(&reactor, is_idle);
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

fn enter(reactor: &Reactor, is_idle: bool) {
    let wait = match alarm::next_due() {
        _ if !is_idle => Wait::No,
        Some(due) => Wait::Until(due),
        None => Wait::ForOne,
    };
    let idle = IDLE
        .get()
        .filter(|_| is_idle)
        .map(|it| (it, Instant::now()));
    if let Err(error) = reactor.turn(wait) {
        tracing::error!(target: "ringlog::io::executor", %error, "cannot wait for the kernel: the core retries every millisecond");
        // Retries at a low rate after an error.
        thread::sleep(Duration::from_millis(1));
    }
    if let Some((before, since)) = idle {
        IDLE.set(Some(before + since.elapsed()));
    }
    alarm::ring_due();
}

#[cfg(any(test, feature = "testing"))]
#[doc(hidden)]
pub mod testing;
#[cfg(test)]
mod tests;
