//! The simulated executor. It runs the tasks of all shards, and of the clients around them, on one thread.
//!
//! A **lane** stands for a thread. Its tasks run in the order in which they were woken, as in glommio. The seed decides
//! which lane runs next. Lanes belong to a **process**, which may be killed at any step. Each process runs on a **host**,
//! which has its own disk and address. When no task is ready, time jumps to the next event.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::future::{Future, poll_fn};
use std::io;
use std::marker::PhantomData;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use rustc_hash::FxHashMap;

use super::{clock, random};
use crate::io::backend::Seat;

/// The longest time that one run of a task takes.
const RUN_US_MAX: u64 = 20;

/// A process, which can be killed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Process {
    /// The number of its host.
    pub host: u32,
    /// The number of the process on this host.
    pub life: u32,
}

/// The process of the network and the clients. It is never killed.
pub const OUTSIDE: Process = Process { host: 0, life: 0 };

type Run = Pin<Box<dyn Future<Output = ()>>>;
type Event = Box<dyn FnOnce()>;

#[derive(Default)]
struct State {
    tasks: FxHashMap<u64, Slot>,
    lanes: BTreeMap<u64, Lane>,
    /// The lanes with tasks that are ready, and maybe some that had such tasks.
    awake: Vec<u64>,
    /// Future events, by time and number.
    events: BTreeMap<(u64, u64), (Process, Event)>,
    last_id: u64,
    /// The lane that is running.
    current: Option<(Process, u64)>,
    /// A checksum of the order and the times of all task runs. Equal seeds have equal checksums.
    trace: u64,
}

struct Slot {
    lane: u64,
    /// `None` while the task runs.
    future: Option<Run>,
    is_ready: bool,
}

struct Lane {
    process: Process,
    ready: VecDeque<u64>,
    tasks: usize,
    paused_until_us: u64,
}

thread_local! {
    static STATE: RefCell<State> = RefCell::default();
}

fn with<T>(work: impl FnOnce(&mut State) -> T) -> T {
    STATE.with_borrow_mut(work)
}

impl State {
    fn id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    fn process(&self) -> Process {
        self.current.map_or(OUTSIDE, |(process, _)| process)
    }

    fn wake(&mut self, id: u64) {
        if let Some(slot) = self.tasks.get_mut(&id)
            && !std::mem::replace(&mut slot.is_ready, true)
            && let Some(lane) = self.lanes.get_mut(&slot.lane)
        {
            lane.ready.push_back(id);
            if !self.awake.contains(&slot.lane) {
                self.awake.push(slot.lane);
            }
        }
    }

    /// Adds a task to a lane. If its process was killed, this returns the future.
    fn add(&mut self, lane: u64, future: Run) -> Result<u64, Run> {
        let id = self.id();
        let Some(of_lane) = self.lanes.get_mut(&lane) else {
            return Err(future);
        };
        of_lane.tasks += 1;
        let slot = Slot {
            lane,
            future: Some(future),
            is_ready: false,
        };
        self.tasks.insert(id, slot);
        self.wake(id);
        Ok(id)
    }

    fn remove(&mut self, id: u64) -> Option<Run> {
        let slot = self.tasks.remove(&id)?;
        if let Some(lane) = self.lanes.get_mut(&slot.lane) {
            lane.tasks -= 1;
            if lane.tasks == 0 {
                self.lanes.remove(&slot.lane);
            }
        }
        slot.future
    }

    /// Takes a task from a lane that the seed chooses.
    fn next(&mut self) -> Option<(u64, Run)> {
        let now = clock::mono_us();
        let lanes = &self.lanes;
        self.awake
            .retain(|lane| lanes.get(lane).is_some_and(|it| !it.ready.is_empty()));
        let mut ready = self
            .awake
            .iter()
            .filter(|lane| lanes[*lane].paused_until_us <= now);
        let count = ready.clone().count();
        if count == 0 {
            return None;
        }
        let lane = *ready.nth(random::below(count as u64) as usize)?;
        let of_lane = self.lanes.get_mut(&lane)?;
        let (id, process) = (of_lane.ready.pop_front()?, of_lane.process);
        self.trace = (self.trace ^ id ^ (now << 32)).wrapping_mul(0x100_0000_01b3);
        let Some(slot) = self.tasks.get_mut(&id) else {
            return self.next(); // It was cancelled.
        };
        slot.is_ready = false;
        let future = slot.future.take()?;
        self.current = Some((process, lane));
        Some((id, future))
    }

    /// The time of the next event.
    fn next_us(&self) -> Option<u64> {
        let events = self.events.keys().next().map(|(due, _)| *due);
        let awake = self.awake.iter().filter_map(|lane| self.lanes.get(lane));
        let paused = awake.filter(|lane| !lane.ready.is_empty());
        paused.map(|lane| lane.paused_until_us).chain(events).min()
    }
}

struct TaskWaker(u64);

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        // The thread is ending, so no task has to be woken.
        let _ = STATE.try_with(|state| state.borrow_mut().wake(self.0));
    }
}

/// Runs tasks and events until `is_over`.
///
/// # Panics
/// If no task and no event is left.
pub fn run(mut is_over: impl FnMut() -> bool) {
    while !is_over() {
        if !run_event() && !run_task() {
            let next = with(|state| state.next_us());
            clock::advance_to(next.expect("something is left to happen"));
        }
    }
}

/// Runs the next event that is due.
fn run_event() -> bool {
    let now = clock::mono_us();
    let event = with(|state| {
        let (due, _) = state.events.keys().next()?;
        if *due > now {
            return None;
        }
        let (_, (process, event)) = state.events.pop_first()?;
        state.current = Some((process, 0));
        Some(event)
    });
    let happened = event.map(|event| event()).is_some();
    with(|state| state.current = None);
    happened
}

fn run_task() -> bool {
    let Some((id, mut future)) = with(State::next) else {
        return false;
    };
    clock::advance_to(clock::mono_us() + random::between(1, RUN_US_MAX));
    let waker = Waker::from(Arc::new(TaskWaker(id)));
    let polled = future.as_mut().poll(&mut Context::from_waker(&waker));
    let ended = with(|state| match (polled, state.tasks.get_mut(&id)) {
        (Poll::Pending, Some(slot)) => {
            slot.future = Some(future);
            None
        }
        _ => {
            state.remove(id);
            Some(future)
        }
    });
    drop(ended);
    with(|state| state.current = None);
    true
}

/// Starts a task in a new lane of a process.
pub fn start(process: Process, future: impl Future<Output = ()> + 'static) {
    with(|state| {
        let lane = state.id();
        let new = Lane {
            process,
            ready: VecDeque::new(),
            tasks: 0,
            paused_until_us: 0,
        };
        state.lanes.insert(lane, new);
        drop(state.add(lane, Box::pin(future)));
    });
}

/// Kills a process. Its tasks and events never run again.
pub fn kill(process: Process) {
    let (tasks, events) = with(|state| {
        state.lanes.retain(|_, lane| lane.process != process);
        let lanes = &state.lanes;
        // The tasks are dropped in the order of their IDs, so that the course of a seed does not depend on a hash.
        let tasks: BTreeMap<u64, Slot> = state
            .tasks
            .extract_if(|_, slot| !lanes.contains_key(&slot.lane))
            .collect();
        let of_process = |_: &(u64, u64), event: &mut (Process, Event)| event.0 == process;
        let events: Vec<_> = state.events.extract_if(.., of_process).collect();
        (tasks, events)
    });
    within(process, || drop((tasks, events)));
    // Events that the tasks created while they were dropped.
    let left = with(|state| {
        let of_process = |_: &(u64, u64), event: &mut (Process, Event)| event.0 == process;
        state.events.extract_if(.., of_process).collect::<Vec<_>>()
    });
    drop(left);
}

/// A value of the current process. Its shards share it, but other processes on this thread have their own.
pub struct Own<T>(RefCell<BTreeMap<Process, T>>);

impl<T: Clone> Own<T> {
    pub(crate) const fn new() -> Own<T> {
        Own(RefCell::new(BTreeMap::new()))
    }

    pub fn set(&self, value: T) {
        let process = process();
        self.0.borrow_mut().insert(process, value);
    }

    pub fn get(&self) -> Option<T> {
        let process = process();
        self.0.borrow().get(&process).cloned()
    }
}

pub(super) fn process() -> Process {
    with(|state| state.process())
}

/// The host of the current process.
pub fn host() -> u32 {
    process().host
}

/// Runs `work` as a part of a process.
pub fn within<T>(process: Process, work: impl FnOnce() -> T) -> T {
    let before = with(|state| state.current.replace((process, 0)));
    let done = work();
    with(|state| state.current = before);
    done
}

/// Stops the current process before its next step, until it is killed.
pub fn freeze() {
    let process = process();
    if process != OUTSIDE {
        pause_until(process, u64::MAX);
    }
}

/// Pauses a process, as if its host had no CPU time for it.
pub fn pause(process: Process, span_us: u64) {
    pause_until(process, clock::mono_us() + span_us);
}

fn pause_until(process: Process, until: u64) {
    with(|state| {
        let lanes = state.lanes.values_mut();
        lanes
            .filter(|lane| lane.process == process)
            .for_each(|lane| lane.paused_until_us = until.max(lane.paused_until_us));
    });
}

/// Runs `event` later, unless the current process is killed before.
pub fn after(delay_us: u64, event: impl FnOnce() + 'static) {
    let process = process();
    after_in(process, delay_us, event);
}

/// Runs `event` later in another process.
pub fn after_in(process: Process, delay_us: u64, event: impl FnOnce() + 'static) {
    with(|state| {
        let key = (clock::mono_us() + delay_us, state.id());
        state.events.insert(key, (process, Box::new(event)));
    });
}

/// Leaks all tasks and events at the end of a simulation, so that their destructors do not run.
pub fn forget() {
    std::mem::forget(STATE.take());
}

/// A checksum of the order and the times of all task runs.
pub fn trace() -> u64 {
    with(|state| state.trace)
}

/// A running task. Dropping it cancels the task.
#[derive(Debug)]
pub struct Task<T> {
    id: Option<u64>,
    outcome: Rc<Outcome<T>>,
}

#[derive(Debug)]
struct Outcome<T> {
    value: RefCell<Option<T>>,
    waiting: RefCell<Option<Waker>>,
}

/// Runs a future as a task of the current lane.
pub fn spawn<T: 'static>(future: impl Future<Output = T> + 'static) -> Task<T> {
    let outcome = Rc::new(Outcome {
        value: RefCell::new(None),
        waiting: RefCell::new(None),
    });
    let result = outcome.clone();
    let run = Box::pin(async move {
        let value = future.await;
        result.value.replace(Some(value));
        result.waiting.take().into_iter().for_each(Waker::wake);
    });
    let added = with(|state| {
        let lane = state.current.map_or(0, |(_, lane)| lane);
        state.add(lane, run)
    });
    Task {
        id: added.ok(),
        outcome,
    }
}

impl<T> Task<T> {
    /// Lets the task run to its end without this handle.
    pub fn detach(mut self) {
        self.id = None;
    }

    /// Cancels the task. Returns its result if it has already ended.
    pub async fn cancel(self) -> Option<T> {
        self.outcome.value.take()
    }
}

impl<T> Future for Task<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T> {
        if let Some(value) = self.outcome.value.take() {
            return Poll::Ready(value);
        }
        self.outcome.waiting.replace(Some(cx.waker().clone()));
        Poll::Pending
    }
}

impl<T> Drop for Task<T> {
    fn drop(&mut self) {
        if let Some(id) = self.id {
            let cancelled = STATE.try_with(|state| state.borrow_mut().remove(id));
            drop(cancelled); // This may wake and cancel other tasks.
        }
    }
}

/// Lets all other tasks of the lane run before the current one continues.
pub async fn yield_to_io() {
    let yielded = Cell::new(false);
    poll_fn(|cx| {
        if yielded.replace(true) {
            return Poll::Ready(());
        }
        give_way(cx);
        Poll::Pending
    })
    .await;
}

/// Like [`yield_to_io`], for a poll function, which then returns [`Poll::Pending`].
pub fn give_way(cx: &Context<'_>) {
    cx.waker().wake_by_ref();
}

/// Simulated tasks take no time.
#[doc(hidden)]
pub fn idle_time() -> std::time::Duration {
    std::time::Duration::from_micros(super::clock::mono_us())
}

/// The cores of the simulated host.
pub fn allowed_cores() -> io::Result<Vec<usize>> {
    Ok(vec![0, 1])
}

/// The handle of a shard thread. A simulation has only one thread, so this is never created.
#[derive(Debug)]
pub struct ShardThread<T>(PhantomData<T>);

impl<T> ShardThread<T> {
    pub fn join(self) -> io::Result<T> {
        Err(no_threads())
    }
}

/// Fails: the simulation starts shards with [`start`].
pub fn spawn_shard<G, F, T>(_core: usize, _name: &str, _factory: G) -> io::Result<ShardThread<T>>
where
    G: FnOnce() -> F + Send + 'static,
    F: Future<Output = T> + 'static,
    T: Send + 'static,
{
    Err(no_threads())
}

/// Fails, too.
#[doc(hidden)]
pub fn spawn_shard_at<G, F, T>(_seat: Seat, _name: &str, _factory: G) -> io::Result<ShardThread<T>>
where
    G: FnOnce() -> F + Send + 'static,
    F: Future<Output = T> + 'static,
    T: Send + 'static,
{
    Err(no_threads())
}

fn no_threads() -> io::Error {
    io::Error::other("this program only simulates: build it without --features sim")
}

#[cfg(test)]
pub(crate) mod testing {
    use super::*;

    /// Runs a future in a new lane, and returns its result.
    pub(crate) fn run_on_shard<F: Future + 'static>(factory: impl FnOnce() -> F) -> F::Output {
        let (future, result) = (factory(), Rc::new(RefCell::new(None)));
        let ended = result.clone();
        start(
            OUTSIDE,
            async move { drop(ended.replace(Some(future.await))) },
        );
        run(|| result.borrow().is_some());
        forget();
        result.take().expect("the future has ended")
    }
}
