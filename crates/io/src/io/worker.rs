//! Ordinary threads that the simulation can run, too. Their code waits only with these functions, and on channels that are `async`.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

pub use super::system::worker::{block_on, knock, sleep, spawn, syncing};

/// The result of a future, unless it takes too long.
pub async fn within<F: Future>(span: Duration, future: F) -> Option<F::Output> {
    let (mut future, mut timeout) = (pin!(future), pin!(sleep(span)));
    poll_fn(|cx| match future.as_mut().poll(cx) {
        Poll::Ready(output) => Poll::Ready(Some(output)),
        Poll::Pending => timeout.as_mut().poll(cx).map(|()| None),
    })
    .await
}
