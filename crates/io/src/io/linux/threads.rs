//! Threads for work that blocks. They start when all others are busy, so a shard at rest has almost none.

use std::collections::VecDeque;
use std::io;
use std::mem::size_of;
use std::os::unix::thread::JoinHandleExt;
use std::path::Path;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, Once};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use rlimit::Resource;

use crate::base::lock;
use crate::io::{cgroup, memory};

/// A thread without work ends after this time, unless it is the last one.
const IDLE_MAX: Duration = Duration::from_secs(if cfg!(test) { 1 } else { 60 });

/// A thread without work releases its free memory after this time, by which the results of its jobs have usually been freed.
const RELEASE_AFTER: Duration = Duration::from_secs(1);

/// The threads that the process was allowed to start when it began.
pub(super) static PROCESS_LIMIT: LazyLock<u64> = LazyLock::new(|| {
    let of_user = Resource::NPROC.get().map_or(u64::MAX, |(soft, _)| soft);
    let of_group = cgroup::threads_left(Path::new("/")).unwrap_or(u64::MAX);
    of_user.min(of_group)
});

/// The threads that the process may still start beside the first one of each kind. They only make work faster, so they get a
/// quarter of its limit, and leave the rest for those that it cannot do without.
static EXTRAS_LEFT: LazyLock<AtomicU64> = LazyLock::new(|| AtomicU64::new(*PROCESS_LIMIT / 4));

pub(super) type Job = Box<dyn FnOnce() + Send>;

/// The shard for which threads work.
#[derive(Clone)]
pub(super) struct Employer {
    name: Arc<str>,
    /// The cores that the shard could use before it was pinned.
    cores: libc::cpu_set_t,
}

impl Employer {
    /// Call this before the current thread is pinned.
    pub(super) fn new(name: &str) -> io::Result<Employer> {
        // This reads files, which a running shard must not do.
        LazyLock::force(&EXTRAS_LEFT);
        // SAFETY: all zeros are an empty set, into which the kernel writes at most its size.
        unsafe {
            let mut cores: libc::cpu_set_t = std::mem::zeroed();
            if libc::sched_getaffinity(0, size_of::<libc::cpu_set_t>(), &raw mut cores) != 0 {
                return Err(io::Error::last_os_error());
            }
            let name = name.into();
            Ok(Employer { name, cores })
        }
    }

    /// At most `max` threads for one kind of work, with this value of nice(1).
    pub(super) fn threads(&self, kind: &str, max: usize, nice: i32) -> Threads {
        Threads(Arc::new(Shared {
            name: format!("{}-{kind}", self.name),
            cores: self.cores,
            max: max.into(),
            nice,
            queue: Mutex::default(),
        }))
    }
}

/// Runs jobs in the order of their arrival. Dropping it ends the threads after the last job.
pub(super) struct Threads(Arc<Shared>);

struct Shared {
    name: String,
    cores: libc::cpu_set_t,
    max: AtomicUsize,
    nice: i32,
    queue: Mutex<Queue>,
}

#[derive(Default)]
struct Queue {
    jobs: VecDeque<Job>,
    threads: usize,
    /// The last one gets the next job: its caches are warm, and the others can end.
    idle: Vec<Thread>,
    is_closed: bool,
}

impl Queue {
    fn lose_thread(&mut self) {
        self.threads -= 1;
        if self.threads > 0 {
            EXTRAS_LEFT.fetch_add(1, Relaxed);
        }
    }
}

impl Threads {
    /// Threads beyond a lower limit end once they have been idle for long enough.
    pub(super) fn set_max(&self, max: usize) {
        self.0.max.store(max, Relaxed);
    }

    pub(super) fn run(&self, job: Job) {
        let mut queue = self.0.queue();
        if let Some(idle) = queue.idle.pop() {
            queue.jobs.push_back(job);
            drop(queue);
            return idle.unpark();
        }
        let take_extra = || {
            EXTRAS_LEFT
                .fetch_update(Relaxed, Relaxed, |it| it.checked_sub(1))
                .is_ok()
        };
        if queue.threads == 0 || queue.threads < self.0.max.load(Relaxed) && take_extra() {
            queue.threads += 1;
            if let Err(error) = self.start() {
                queue.lose_thread();
                warn_of_limit(&self.0.name, &error);
            }
        }
        if queue.threads == 0 {
            // An error would take a partition offline until the next start.
            drop(queue);
            return job();
        }
        queue.jobs.push_back(job);
    }

    fn start(&self) -> io::Result<()> {
        let shared = self.0.clone();
        let builder = thread::Builder::new().name(shared.name.clone());
        let thread = builder.spawn(move || shared.work())?;
        // It has inherited the shard's core. If it had to leave that by itself, it would first wait for the shard.
        // SAFETY: the handle keeps the thread's id valid, and the kernel reads the set. A refusal only costs time.
        unsafe {
            let size = size_of::<libc::cpu_set_t>();
            libc::pthread_setaffinity_np(thread.as_pthread_t() as _, size, &raw const self.0.cores)
        };
        Ok(())
    }
}

/// Logs only the first thread that cannot start.
pub(super) fn warn_of_limit(thread: &str, error: &io::Error) {
    static WARNED: Once = Once::new();
    WARNED.call_once(|| {
        tracing::warn!(
            target: "ringlog::io::executor", %error, thread,
            "cannot start a thread, so requests may wait longer: raise the limit of processes (ulimit -u, TasksMax= in \
             systemd, --pids-limit in docker)"
        );
    });
}

impl Drop for Threads {
    fn drop(&mut self) {
        let mut queue = self.0.queue();
        queue.is_closed = true;
        queue.idle.drain(..).for_each(|it| it.unpark());
    }
}

impl Shared {
    fn queue(&self) -> MutexGuard<'_, Queue> {
        lock(&self.queue)
    }

    fn work(&self) {
        if self.nice != 0 {
            crate::io::priority::set_nice(self.nice);
        }
        let me = thread::current();
        while let Some(job) = self.next_job(&me) {
            job();
        }
    }

    /// Waits for a job. `None` if the thread is to end.
    fn next_job(&self, me: &Thread) -> Option<Job> {
        let (mut queue, mut idle_since) = (self.queue(), None);
        loop {
            if let Some(job) = queue.jobs.pop_front() {
                return Some(job);
            }
            let is_last = queue.threads == 1;
            let idle = idle_since.get_or_insert_with(Instant::now).elapsed();
            if queue.is_closed || idle >= IDLE_MAX && !is_last {
                queue.lose_thread();
                return None;
            }
            queue.idle.push(me.clone());
            drop(queue);
            park(idle, is_last);
            queue = self.queue();
            queue.idle.retain(|it| it.id() != me.id());
        }
    }
}

/// Sleeps until a job arrives, or until the next deadline of a thread that has been idle for this long.
fn park(idle: Duration, is_last: bool) {
    if idle < RELEASE_AFTER {
        return thread::park_timeout(RELEASE_AFTER.saturating_sub(idle));
    }
    memory::give_back();
    if is_last {
        thread::park();
    } else {
        thread::park_timeout(IDLE_MAX.saturating_sub(idle));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;
    use std::sync::mpsc::channel;

    use super::*;
    use crate::io::memory::tests::{Block, assert_released};

    #[test]
    fn an_idle_thread_releases_its_free_memory() {
        let threads = Employer::new("test").unwrap().threads("x", 1, 0);
        let (done, result) = channel();
        let job = move || {
            let block = Block::new(48 << 10);
            let freed_elsewhere = thread::spawn(|| block.free()).join().unwrap();
            done.send(freed_elsewhere).unwrap();
        };
        threads.run(Box::new(job));
        assert_released(&[result.recv().unwrap()]);
    }

    #[test]
    fn threads_start_with_the_work_up_to_their_limit_and_end_without_it() {
        let threads = Employer::new("test").unwrap().threads("x", 3, 0);
        let count = || threads.0.queue().threads;
        assert_eq!(count(), 0);
        // Jobs pass only in threes.
        let (barrier, (done, ended)) = (Arc::new(Barrier::new(3)), channel());
        for _ in 0..2 {
            for _ in 0..9 {
                let (barrier, done) = (barrier.clone(), done.clone());
                threads.run(Box::new(move || done.send(barrier.wait()).unwrap()));
            }
            assert!(count() <= 3);
            assert_eq!(ended.iter().take(9).filter(|it| it.is_leader()).count(), 3);
            while count() > 1 {
                thread::sleep(Duration::from_millis(20));
            }
            assert_eq!(count(), 1);
        }
    }
}
