//! Tasks that wait for a worker. Lanes take turns, and each lane has at most one worker of a queue at a time.

use std::collections::HashSet;
use std::net::IpAddr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, Weak, mpsc};
use std::thread;

use nix::sched::{sched_getaffinity, sched_setaffinity};
use nix::unistd::Pid;
use ringlog_http::gate::Caller;
use tokio::sync::oneshot;

use super::worker::{Worker, unavailable};
use crate::base::lock;
use crate::fault::Result;
use crate::limits::{CHILD_IDLE_MAX, REGISTRATION_CHILDREN};
use crate::schemas::limits::STACK_BYTES;

type Task = Box<dyn FnOnce(&mut Worker) + Send>;

/// The caller holds it while it waits. A task whose ticket is dropped does not start.
type Ticket = Arc<()>;

/// On whose behalf a task runs.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) enum Client {
    User(String),
    Anonymous(IpAddr),
    /// Work that several clients may be waiting for.
    Broker,
}

impl Client {
    pub(crate) fn of(caller: &Caller) -> Client {
        match caller.has_login() {
            true => Client::User(caller.principal.name.clone()),
            false => Client::Anonymous(caller.host()),
        }
    }
}

/// Tasks that run one after the other. Many applications can share a user or an address, so each client has two lanes.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) enum Lane {
    General(Client),
    /// These lanes together occupy at most [`REGISTRATION_CHILDREN`] workers.
    Registrations(Client),
}

/// Its threads start on demand, and exit with their children when they are idle.
pub(crate) struct Queue {
    name: &'static str,
    threads_max: usize,
    state: Mutex<QueueState>,
    changed: Condvar,
}

struct QueueState {
    /// Each task with its lane. A task has a request or a thread that waits for it, and those are limited.
    waiting: Vec<(Lane, Task, Weak<()>)>,
    running_lanes: Vec<Lane>,
    threads: usize,
}

impl QueueState {
    fn drop_abandoned(&mut self) {
        self.waiting.retain(|it| it.2.strong_count() > 0);
    }

    fn next_task(&self) -> Option<usize> {
        let registers = |lane: &Lane| matches!(lane, Lane::Registrations(_));
        let registrations = self.running_lanes.iter().filter(|it| registers(it)).count();
        self.waiting.iter().position(|(lane, ..)| {
            !self.running_lanes.contains(lane)
                && (registrations < REGISTRATION_CHILDREN || !registers(lane))
        })
    }
}

impl Queue {
    pub(super) const fn new(name: &'static str, threads_max: usize) -> Queue {
        Queue {
            name,
            threads_max,
            state: Mutex::new(QueueState {
                waiting: Vec::new(),
                running_lanes: Vec::new(),
                threads: 0,
            }),
            changed: Condvar::new(),
        }
    }

    /// If the caller leaves before its turn, the work is dropped.
    pub(crate) async fn run<T: Send + 'static>(
        &'static self,
        lane: Lane,
        work: impl FnOnce(&mut Worker) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let (sender, receiver) = oneshot::channel();
        let _ticket = self.submit(lane, Box::new(move |it| drop(sender.send(work(it)))))?;
        receiver.await.map_err(unavailable)?
    }

    pub(crate) fn run_blocking<T: Send + 'static>(
        &'static self,
        lane: Lane,
        work: impl FnOnce(&mut Worker) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let (sender, receiver) = mpsc::channel();
        let _ticket = self.submit(lane, Box::new(move |it| drop(sender.send(work(it)))))?;
        receiver.recv().map_err(unavailable)?
    }

    fn submit(&'static self, lane: Lane, task: Task) -> Result<Ticket> {
        let (mut state, ticket) = (self.lock(), Ticket::default());
        state.drop_abandoned();
        let waiting = state.waiting.iter().map(|it| &it.0);
        let lanes = waiting.chain(&state.running_lanes).chain([&lane]);
        let lanes = lanes.collect::<HashSet<_>>().len();
        if state.threads < self.threads_max.min(lanes) {
            let thread = thread::Builder::new().name(self.name.to_owned());
            match thread.stack_size(STACK_BYTES).spawn(move || self.serve()) {
                Ok(_) => state.threads += 1,
                Err(why) if state.threads == 0 => return Err(unavailable(why)),
                Err(_) => {}
            }
        }
        state.waiting.push((lane, task, Arc::downgrade(&ticket)));
        self.changed.notify_one();
        Ok(ticket)
    }

    fn serve(&self) {
        // This thread may have inherited a shard's core, and its child would, too. The main thread is not pinned.
        _ = sched_getaffinity(Pid::this())
            .and_then(|all| sched_setaffinity(Pid::from_raw(0), &all));
        let mut worker = Worker::default();
        while let Some((lane, task)) = self.take() {
            // The broker aborts at a panic, but a program that embeds it may not.
            _ = catch_unwind(AssertUnwindSafe(|| task(&mut worker)));
            let mut state = self.lock();
            state.running_lanes.retain(|it| *it != lane);
            state.drop_abandoned();
            // This lane's other tasks move to the back.
            state.waiting.sort_by_key(|it| it.0 == lane);
        }
    }

    /// `None` if the thread was idle for so long that it must exit.
    fn take(&self) -> Option<(Lane, Task)> {
        let waited = self
            .changed
            .wait_timeout_while(self.lock(), CHILD_IDLE_MAX, |it| it.next_task().is_none());
        let (mut state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        let Some(at) = state.next_task() else {
            state.threads -= 1;
            return None;
        };
        let (lane, task, _) = state.waiting.remove(at);
        state.running_lanes.push(lane.clone());
        if state.next_task().is_some() {
            self.changed.notify_one();
        }
        Some((lane, task))
    }

    fn lock(&self) -> MutexGuard<'_, QueueState> {
        lock(&self.state)
    }
}

#[test]
fn users_take_turns() {
    static QUEUE: Queue = Queue::new("test", 1);
    let ((release, released), (sender, order)) = (mpsc::channel::<()>(), mpsc::channel());
    let lane = |user: &str| Lane::General(Client::User(user.to_owned()));
    let _first = QUEUE
        .submit(lane("a"), Box::new(move |_| released.recv().unwrap()))
        .unwrap();
    let submit = |user: &'static str| {
        let sender = sender.clone();
        QUEUE
            .submit(lane(user), Box::new(move |_| sender.send(user).unwrap()))
            .unwrap()
    };
    let _tickets = ["a", "a", "b", "b", "c"].map(submit);
    drop(submit("abandoned"));
    release.send(()).unwrap();
    assert_eq!(String::from_iter(order.iter().take(5)), "bcaba");
}

#[test]
fn registrations_leave_a_worker_for_lookups() {
    let client = |host: usize| Client::Anonymous([127, 0, 0, host as u8].into());
    let task = |lane| -> (Lane, Task, Weak<()>) { (lane, Box::new(|_| {}), Weak::new()) };
    let mut state = QueueState {
        waiting: vec![
            task(Lane::Registrations(client(9))),
            task(Lane::General(client(0))),
        ],
        running_lanes: (0..REGISTRATION_CHILDREN)
            .map(client)
            .map(Lane::Registrations)
            .collect(),
        threads: 0,
    };
    assert_eq!(state.next_task(), Some(1));
    state.running_lanes.pop();
    assert_eq!(state.next_task(), Some(0));
}
