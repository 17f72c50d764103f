//! Simulated blocking jobs. Each runs at a later moment in one step, but the process may be killed at any change that it
//! makes to the disk.

use std::cell::RefCell;
use std::future::poll_fn;
use std::io;
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::Duration;

use super::{executor, fs};

struct Job<R> {
    result: RefCell<Option<io::Result<R>>>,
    waiting: RefCell<Option<Waker>>,
}

/// Runs `work` once, because the first call does all the work.
pub fn side_by_side(_threads: usize, work: impl Fn() + Sync) {
    work();
}

/// Runs a job that the log needs.
pub async fn run<F, R>(job: F) -> io::Result<R>
where
    F: FnOnce() -> io::Result<R> + Send + 'static,
    R: Send + 'static,
{
    let shared = Rc::new(Job {
        result: RefCell::new(None),
        waiting: RefCell::new(None),
    });
    let ended = shared.clone();
    executor::after(fs::delay_us(), move || {
        ended.result.replace(Some(job()));
        ended.waiting.take().into_iter().for_each(Waker::wake);
    });
    poll_fn(|cx| match shared.result.take() {
        Some(result) => Poll::Ready(result),
        None => {
            shared.waiting.replace(Some(cx.waker().clone()));
            Poll::Pending
        }
    })
    .await
}

/// Simulated jobs need no processor.
#[doc(hidden)]
pub fn decompression_time() -> Duration {
    Duration::ZERO
}

/// Simulated jobs need no threads.
#[doc(hidden)]
pub fn scale_reads(_shards: usize) {}

pub use run as read;
pub use run as trim;
pub use run as search;
pub use run as open;
pub use run as background;
pub use run as login;
pub use run as visit;
#[doc(hidden)]
pub use run as look_up;
pub use run as handshake;
