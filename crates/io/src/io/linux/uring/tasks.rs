//! glommio runs the tasks of a shard, but its own rings are not used. They need several system calls for each wake-up, and can
//! put an executor to sleep that has tasks to run.

use std::io;
use std::os::fd::{FromRawFd, IntoRawFd};
use std::time::Duration;

use glommio::io::BufferedFile;
use glommio::{LocalExecutor, LocalExecutorBuilder, Placement};

use super::timer_fd::TimerFd;

/// Submission entries of each of glommio's rings. They stay unused, because the shard has its own ring.
const GLOMMIO_RING_ENTRIES: usize = 4;
/// Memory that glommio registers for its own reads.
const GLOMMIO_REGISTERED_BYTES: usize = 4096;
/// The interval at which glommio interrupts its tasks to check its own rings.
const GLOMMIO_TURN: Duration = Duration::from_secs(3600);
/// The longest sleep of an executor in glommio's own rings.
const GUARD_PERIOD: Duration = Duration::from_millis(100);

pub(in crate::io::linux) struct Tasks {
    executor: LocalExecutor,
    timer: TimerFd,
}

impl Tasks {
    pub(in crate::io::linux) fn new() -> io::Result<Tasks> {
        let executor = LocalExecutorBuilder::new(Placement::Unbound)
            .io_memory(GLOMMIO_REGISTERED_BYTES)
            .ring_depth(GLOMMIO_RING_ENTRIES)
            .preempt_timer(GLOMMIO_TURN)
            .make()?;
        let timer = TimerFd::every(GUARD_PERIOD)?;
        Ok(Tasks { executor, timer })
    }

    /// Runs tasks until `main` has ended.
    pub(in crate::io::linux) fn run<T>(self, main: impl Future<Output = T>) -> T {
        self.executor.run(async {
            let _guard = glommio::spawn_local(guard(self.timer));
            main.await
        })
    }
}

/// Wakes an executor that sleeps in glommio's own rings although it has tasks to run. That can happen only after an
/// event in those rings, and they should have none. Otherwise the timer costs nothing, because its first event stays in
/// the ring unread.
async fn guard(timer: TimerFd) {
    // SAFETY: the descriptor is open and its ownership moves into glommio's file.
    let file = unsafe { BufferedFile::from_raw_fd(timer.into_fd().into_raw_fd()) };
    while file.read_at(0, 8).await.is_ok() {}
}
