//! Runs blocking work off the shard's core.
//!
//! Each shard starts a few threads for this when it needs them, which may run on any core. A finished job joins a list and
//! rings the shard's doorbell. Client requests and the log's own work use separate threads. So the log always gets disk
//! space in time, however many clients read.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::future::{Future, poll_fn};
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};
use std::time::{Duration, Instant};

use super::event::{EventFd, EventWaiter};
use super::threads::{Employer, Threads};
use crate::base::lock;
use crate::io::condition::Condition;
use crate::limits::{BLOCKING_JOBS_MAX, STRANGERS_MAX};

/// The threads that read for the partitions of one shard.
const READ_THREADS: usize = 2;

thread_local! {
    static POOLS: RefCell<Option<Rc<Pools>>> = const { RefCell::new(None) };
}

struct Pools {
    upkeep: Rc<Pool>,
    reads: Rc<Pool>,
    trims: Rc<Pool>,
    searches: Rc<Pool>,
    batches: Rc<Pool>,
    handshakes: Rc<Pool>,
    background: Rc<Pool>,
    logins: Rc<Pool>,
    visits: Rc<Pool>,
    names: Rc<Pool>,
}

/// A caller's job without its types, so that the code which runs it is compiled once.
type Erased = Box<dyn FnOnce() -> io::Result<Output> + Send>;
type Output = Box<dyn Any + Send>;

/// Runs a task on the shard.
type Spawn = fn(Pin<Box<dyn Future<Output = ()>>>);

/// The shard's side of some threads.
struct Pool {
    threads: Threads,
    ended: Arc<Ended>,
    next: Cell<u64>,
    /// Jobs that have not ended, including those whose caller was dropped.
    open: Cell<usize>,
    /// The start of the current period with open jobs, and the length of all earlier ones.
    busy_since: Cell<Option<Instant>>,
    busy_before: Cell<Duration>,
    waiting: RefCell<HashMap<u64, Waker>>,
    turns: Condition,
}

/// The finished jobs, which the threads share with the shard.
struct Ended {
    jobs: Mutex<Vec<u64>>,
    doorbell: EventFd,
}

/// Prepares the pools of the current shard.
pub(super) fn start(employer: &Employer, spawn: Spawn) -> io::Result<()> {
    let pool = |kind, threads, nice| start_pool(employer.threads(kind, threads, nice), spawn);
    let pools = Pools {
        upkeep: pool("io", 2, 0)?,
        reads: pool("read", READ_THREADS, 0)?,
        trims: pool("trim", 1, 0)?,
        searches: pool("find", 1, 0)?,
        batches: pool("open", 1, 0)?,
        // About a tenth of a core that another thread needs. So busy cores still accept clients.
        handshakes: pool("tls", 1, 10)?,
        // Only while no other thread needs the core.
        background: pool("back", 1, 19)?,
        logins: pool("auth", 1, 0)?,
        visits: pool("peer", 1, 0)?,
        names: pool("dns", 2, 0)?,
    };
    POOLS.set(Some(Rc::new(pools)));
    Ok(())
}

fn start_pool(threads: Threads, spawn: Spawn) -> io::Result<Rc<Pool>> {
    let pool = Rc::new(Pool {
        threads,
        ended: Arc::new(Ended {
            jobs: Mutex::default(),
            doorbell: EventFd::new()?,
        }),
        next: Cell::new(0),
        open: Cell::new(0),
        busy_since: Cell::default(),
        busy_before: Cell::default(),
        waiting: RefCell::default(),
        turns: Condition::default(),
    });
    let waiter = EventWaiter::new(&pool.ended.doorbell)?;
    spawn(Box::pin(collect(pool.clone(), waiter)));
    Ok(pool)
}

/// Ends the threads after their current jobs.
pub(super) fn stop() {
    POOLS.set(None);
}

/// Runs `work` on up to this number of threads, including the current one, and waits for all of them.
pub fn side_by_side(threads: usize, work: impl Fn() + Sync) {
    std::thread::scope(|scope| {
        for _ in 1..threads {
            // Under a limit of processes, the others do its share.
            let _ = std::thread::Builder::new().spawn_scoped(scope, &work);
        }
        work();
    });
}

async fn collect(pool: Rc<Pool>, waiter: EventWaiter) {
    loop {
        waiter.rung().await;
        let jobs = std::mem::take(&mut *lock(&pool.ended.jobs));
        pool.end_jobs(jobs.len());
        for id in jobs {
            let waiting = pool.waiting.borrow_mut().remove(&id);
            waiting.into_iter().for_each(Waker::wake);
        }
        pool.turns.notify();
    }
}

impl Pool {
    /// Waits until another job may start.
    async fn turn(&self) {
        let has_room = || self.open.get() < BLOCKING_JOBS_MAX;
        self.turns.until(has_room).await;
        self.begin_job();
    }

    fn begin_job(&self) {
        if self.open.replace(self.open.get() + 1) == 0 {
            self.busy_since.set(Some(Instant::now()));
        }
    }

    fn end_jobs(&self, count: usize) {
        self.open.update(|open| open - count);
        if self.open.get() == 0 {
            self.busy_before.set(self.busy_time());
            self.busy_since.set(None);
        }
    }

    fn busy_time(&self) -> Duration {
        let current = self.busy_since.get().map(|it| it.elapsed());
        self.busy_before.get() + current.unwrap_or_default()
    }
}

/// The total time for which the current shard has had jobs of [`open`], which share one thread.
#[doc(hidden)]
pub fn decompression_time() -> Duration {
    pool(|pools| &pools.batches).map_or(Duration::ZERO, |it| it.busy_time())
}

/// Allows the current shard as many threads for [`read`] as this number of shards would have.
#[doc(hidden)]
pub fn scale_reads(shards: usize) {
    if let Ok(pool) = pool(|pools| &pools.reads) {
        pool.threads.set_max(READ_THREADS * shards);
    }
}

/// Runs `job`, which the log needs, on one of the shard's blocking threads, and returns its result. It must wait for
/// nothing but the disk.
///
/// At most [`BLOCKING_JOBS_MAX`] jobs of a kind run at a time; others wait. A job still runs if its caller is dropped.
/// If a job panics, only its caller gets an error.
pub async fn run<F, R>(job: F) -> io::Result<R>
where
    F: FnOnce() -> io::Result<R> + Send + 'static,
    R: Send + 'static,
{
    run_on(|pools| &pools.upkeep, job).await
}

/// Like [`run`], for a job that serves only one request of a client, such as a read of old records.
pub async fn read<F, R>(job: F) -> io::Result<R>
where
    F: FnOnce() -> io::Result<R> + Send + 'static,
    R: Send + 'static,
{
    run_on(|pools| &pools.reads, job).await
}

/// Like [`run`], for a job that stores log start offsets. Clients can cause its syncs, so neither the log nor a read waits for them.
pub async fn trim<F, R>(job: F) -> io::Result<R>
where
    F: FnOnce() -> io::Result<R> + Send + 'static,
    R: Send + 'static,
{
    run_on(|pools| &pools.trims, job).await
}

/// Like [`run`], for a job that decompresses batches to search for a record. Only one runs at a time, because it uses a
/// whole core.
pub async fn search<F, R>(job: F) -> io::Result<R>
where
    F: FnOnce() -> io::Result<R> + Send + 'static,
    R: Send + 'static,
{
    run_on(|pools| &pools.searches, job).await
}

/// Like [`run`], for a job that decompresses or compresses new batches.
pub async fn open<F, R>(job: F) -> io::Result<R>
where
    F: FnOnce() -> io::Result<R> + Send + 'static,
    R: Send + 'static,
{
    run_on(|pools| &pools.batches, job).await
}

/// The same for a long job that nobody waits for. It gets the time that other threads leave.
pub async fn background<F, R>(job: F) -> io::Result<R>
where
    F: FnOnce() -> io::Result<R> + Send + 'static,
    R: Send + 'static,
{
    run_on(|pools| &pools.background, job).await
}

/// Like [`run`], for a job that checks a login. Strangers can cause these jobs, so no other work waits for them.
pub async fn login<F, R>(job: F) -> io::Result<R>
where
    F: FnOnce() -> io::Result<R> + Send + 'static,
    R: Send + 'static,
{
    run_on(|pools| &pools.logins, job).await
}

/// Like [`run`], for the node's own credentials: a step of a login at another node, or loading a keystore. It may wait for
/// a third server or derive keys for seconds, which must not hold up other work.
pub async fn visit<F, R>(job: F) -> io::Result<R>
where
    F: FnOnce() -> io::Result<R> + Send + 'static,
    R: Send + 'static,
{
    run_on(|pools| &pools.visits, job).await
}

/// Like [`run`], for a job that looks up host names. A name server may be silent for many seconds.
#[doc(hidden)]
pub async fn look_up<F, R>(job: F) -> io::Result<R>
where
    F: FnOnce() -> io::Result<R> + Send + 'static,
    R: Send + 'static,
{
    run_on(|pools| &pools.names, job).await
}

/// Like [`run`], for a step of a TLS handshake. It fails if too many are queued. A thousand strangers that wait for a turn
/// would all be woken after each job.
pub async fn handshake<F, R>(job: F) -> io::Result<R>
where
    F: FnOnce() -> io::Result<R> + Send + 'static,
    R: Send + 'static,
{
    let pool = pool(|pools| &pools.handshakes)?;
    // Jobs of closed connections stay in the queue until their turn.
    if pool.open.get() >= 4 * STRANGERS_MAX {
        return Err(io::Error::other("too many handshakes are queued"));
    }
    pool.begin_job();
    submit(pool, erase(job)).await.map(restore)
}

fn pool(choose: fn(&Pools) -> &Rc<Pool>) -> io::Result<Rc<Pool>> {
    let pool = POOLS.with_borrow(|pools| pools.as_deref().map(choose).cloned());
    pool.ok_or_else(|| io::Error::other("the shard has stopped"))
}

async fn run_on<F, R>(choose: fn(&Pools) -> &Rc<Pool>, job: F) -> io::Result<R>
where
    F: FnOnce() -> io::Result<R> + Send + 'static,
    R: Send + 'static,
{
    queue(choose, erase(job)).await.map(restore)
}

fn erase<R: Send + 'static>(job: impl FnOnce() -> io::Result<R> + Send + 'static) -> Erased {
    Box::new(|| Ok(Box::new(job()?) as Output))
}

fn restore<R: 'static>(output: Output) -> R {
    *output.downcast().expect("the job returns this type")
}

async fn queue(choose: fn(&Pools) -> &Rc<Pool>, job: Erased) -> io::Result<Output> {
    let pool = pool(choose)?;
    pool.turn().await;
    submit(pool, job).await
}

/// Runs a job that counts as open already.
async fn submit(pool: Rc<Pool>, job: Erased) -> io::Result<Output> {
    let slot = Arc::new(Mutex::new(None));
    let result = slot.clone();
    let (id, ended) = (pool.next.replace(pool.next.get() + 1), pool.ended.clone());
    pool.threads.run(Box::new(move || {
        let returned = catch_unwind(AssertUnwindSafe(job))
            .unwrap_or_else(|_| Err(io::Error::other("a blocking job panicked")));
        *lock(&result) = Some(returned);
        // If the caller is gone, this frees the output here, and not on the core.
        drop(result);
        lock(&ended.jobs).push(id);
        ended.doorbell.ring();
    }));
    let result = poll_fn(|cx| {
        let returned = lock(&slot).take();
        if let Some(returned) = returned {
            return Poll::Ready(returned);
        }
        pool.waiting.borrow_mut().insert(id, cx.waker().clone());
        Poll::Pending
    });
    result.await
}
