//! Simulated threads that may block. Each is a lane of the process that starts it.

use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use super::alarm::Alarm;
pub use super::alarm::sleep;
use super::{connect, executor, fs};

/// Starts a thread. Its changes of the disk happen at once, and it pays their time before its next step.
pub fn spawn(_name: &str, work: impl AsyncFnOnce() + Send + 'static) -> io::Result<()> {
    executor::start(executor::process(), async move {
        let (mut work, disk, mut is_blocked) = (pin!(work()), Alarm::new(), false);
        poll_fn(|cx| {
            if is_blocked {
                ready!(disk.poll_rung(cx));
            }
            let before = fs::changes();
            let polled = work.as_mut().poll(cx);
            is_blocked = fs::changes() > before;
            if is_blocked {
                disk.set(Some(Duration::from_micros(fs::delay_us())));
                executor::give_way(cx);
            }
            polled
        })
        .await;
    });
    Ok(())
}

/// Runs code that syncs files, and then waits for as long as slow syncs would have taken.
pub async fn syncing<T>(work: impl FnOnce() -> T) -> T {
    let before = fs::syncs();
    let done = work();
    let slow_us = (fs::syncs() - before) * fs::sync_us();
    if slow_us > 0 {
        sleep(Duration::from_micros(slow_us)).await;
    }
    done
}

/// Runs code that does not wait.
///
/// # Panics
/// If it does, because all others would wait with it.
pub fn block_on<F: Future>(work: F) -> F::Output {
    match pin!(work).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(done) => done,
        Poll::Pending => panic!("a simulation cannot block"),
    }
}

/// Connects to `host:port`, and leaves at once.
pub async fn knock(address: &str, timeout: Duration) -> io::Result<()> {
    connect::to(address, timeout).await.map(drop)
}
