//! The latency of a shard's disks, and a signal around their completions. The shard times its intake of appends by both.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::task::{Poll, Waker};

use futures_lite::future::yield_now;

pub(crate) struct DiskQueue {
    /// A moving average for each data directory.
    latencies_us: Box<[Cell<u64>]>,
    listener: RefCell<Option<Waker>>,
}

struct Listening<'a>(&'a DiskQueue);

impl Drop for Listening<'_> {
    fn drop(&mut self) {
        self.0.listener.take();
    }
}

impl DiskQueue {
    pub(super) fn new(directories: usize) -> DiskQueue {
        DiskQueue {
            latencies_us: vec![Cell::new(0); directories].into(),
            listener: RefCell::default(),
        }
    }

    /// The time of a recent write or sync on the fastest disk, so that a slow one delays no other.
    pub(crate) fn latency_us(&self) -> u64 {
        self.latencies_us.iter().map(Cell::get).min().unwrap_or(0)
    }

    /// The same for the disk of one data directory.
    pub(super) fn latency_us_in(&self, directory: usize) -> u64 {
        self.latencies_us[directory].get()
    }

    /// One slow operation raises the average by at most an eighth, so only a lasting queue counts.
    pub(super) fn observe(&self, directory: usize, us: u64) {
        self.latencies_us[directory].update(|old| (7 * old + us.min(2 * old + 8)) / 8);
    }

    /// Waits for a condition. The task is polled before and after each set of completions. Only one task may wait.
    pub(crate) async fn until(&self, condition: impl Fn() -> bool) {
        let _listening = Listening(self);
        poll_fn(|cx| {
            self.listener
                .borrow_mut()
                .get_or_insert_with(|| cx.waker().clone());
            if condition() {
                Poll::Ready(())
            } else {
                Poll::Pending
            }
        })
        .await;
    }

    /// Lets the waiting task run first, so that its appends join the next writes. Handle the completions right after this.
    pub(super) async fn announce_completions(&self) {
        let wake = || self.listener.borrow().as_ref().map(Waker::wake_by_ref);
        if wake().is_some() {
            yield_now().await;
            wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_queue_at_each_disk_raises_the_latency() {
        let queue = DiskQueue::new(2);
        let after = |directory, count, us| {
            (0..count).for_each(|_| queue.observe(directory, us));
            queue.latency_us()
        };
        assert_eq!(after(1, 200, 50_000), 0);
        assert!((190..=200).contains(&after(0, 100, 200)));
        assert!(after(0, 1, 5_000_000) < 250);
        assert!(after(0, 60, 20_000) > 15_000);
        assert!(after(0, 30, 200) < 1_000);
    }
}
