//! Tasks that wait for a worker. Users take turns, and each user has at most one worker of a queue at a time.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, Weak, mpsc};
use std::thread;

use nix::sched::{sched_getaffinity, sched_setaffinity};
use nix::unistd::Pid;
use tokio::sync::oneshot;

use super::worker::{Worker, unavailable};
use crate::fault::Result;
use crate::limits::CHILD_IDLE_MAX;
use crate::schemas::limits::STACK_BYTES;

type Task = Box<dyn FnOnce(&mut Worker) + Send>;

/// The caller holds it while it waits. A task whose ticket is dropped does not start.
type Ticket = Arc<()>;

/// Its threads start on demand, and exit with their children when they are idle.
pub(crate) struct Queue {
    name: &'static str,
    threads_max: usize,
    state: Mutex<QueueState>,
    changed: Condvar,
}

struct QueueState {
    /// Each task with its user. A task has a request or a thread that waits for it, and those are limited.
    waiting: Vec<(String, Task, Weak<()>)>,
    running_users: Vec<String>,
    threads: usize,
}

impl QueueState {
    fn drop_abandoned(&mut self) {
        self.waiting.retain(|it| it.2.strong_count() > 0);
    }

    fn next_task(&self) -> Option<usize> {
        self.waiting
            .iter()
            .position(|it| !self.running_users.contains(&it.0))
    }
}

impl Queue {
    pub(super) const fn new(name: &'static str, threads_max: usize) -> Queue {
        Queue {
            name,
            threads_max,
            state: Mutex::new(QueueState {
                waiting: Vec::new(),
                running_users: Vec::new(),
                threads: 0,
            }),
            changed: Condvar::new(),
        }
    }

    /// If the caller leaves before its turn, the work is dropped.
    pub(crate) async fn run<T: Send + 'static>(
        &'static self,
        user: &str,
        work: impl FnOnce(&mut Worker) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let (sender, receiver) = oneshot::channel();
        let _ticket = self.submit(user, Box::new(move |it| drop(sender.send(work(it)))))?;
        receiver.await.map_err(unavailable)?
    }

    pub(crate) fn run_blocking<T: Send + 'static>(
        &'static self,
        user: &str,
        work: impl FnOnce(&mut Worker) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let (sender, receiver) = mpsc::channel();
        let _ticket = self.submit(user, Box::new(move |it| drop(sender.send(work(it)))))?;
        receiver.recv().map_err(unavailable)?
    }

    fn submit(&'static self, user: &str, task: Task) -> Result<Ticket> {
        let (mut state, ticket) = (self.lock(), Ticket::default());
        state.drop_abandoned();
        let mut users = state
            .waiting
            .iter()
            .map(|it| &it.0)
            .chain(&state.running_users);
        if state.threads == 0 || state.threads < self.threads_max && users.any(|it| it != user) {
            let thread = thread::Builder::new().name(self.name.to_owned());
            match thread.stack_size(STACK_BYTES).spawn(move || self.serve()) {
                Ok(_) => state.threads += 1,
                Err(why) if state.threads == 0 => return Err(unavailable(why)),
                Err(_) => {}
            }
        }
        state
            .waiting
            .push((user.to_owned(), task, Arc::downgrade(&ticket)));
        self.changed.notify_one();
        Ok(ticket)
    }

    fn serve(&self) {
        // This thread may have inherited a shard's core, and its child would, too. The main thread is not pinned.
        _ = sched_getaffinity(Pid::this())
            .and_then(|all| sched_setaffinity(Pid::from_raw(0), &all));
        let mut worker = Worker::default();
        while let Some((user, task)) = self.take() {
            // The broker aborts at a panic, but a program that embeds it may not.
            _ = catch_unwind(AssertUnwindSafe(|| task(&mut worker)));
            let mut state = self.lock();
            state.running_users.retain(|it| *it != user);
            state.drop_abandoned();
            // This user's other tasks move to the back.
            state.waiting.sort_by_key(|it| it.0 == user);
        }
    }

    /// `None` if the thread was idle for so long that it must exit.
    fn take(&self) -> Option<(String, Task)> {
        let waited = self
            .changed
            .wait_timeout_while(self.lock(), CHILD_IDLE_MAX, |it| it.next_task().is_none());
        let (mut state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        let Some(at) = state.next_task() else {
            state.threads -= 1;
            return None;
        };
        let (user, task, _) = state.waiting.remove(at);
        state.running_users.push(user.clone());
        Some((user, task))
    }

    fn lock(&self) -> MutexGuard<'_, QueueState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[test]
fn users_take_turns() {
    static QUEUE: Queue = Queue::new("test", 1);
    let ((release, released), (sender, order)) = (mpsc::channel::<()>(), mpsc::channel());
    let _first = QUEUE
        .submit("a", Box::new(move |_| released.recv().unwrap()))
        .unwrap();
    let submit = |user: &'static str| {
        let sender = sender.clone();
        QUEUE
            .submit(user, Box::new(move |_| sender.send(user).unwrap()))
            .unwrap()
    };
    let _tickets = ["a", "a", "b", "b", "c"].map(submit);
    drop(submit("abandoned"));
    release.send(()).unwrap();
    assert_eq!(String::from_iter(order.iter().take(5)), "bcaba");
}
