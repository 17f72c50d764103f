//! A glommio task that is always freed.
//!
//! glommio 0.9 counts one reference too many when its `JoinHandle` schedules a task in order to drop it, and then never frees the
//! task. That happens when a sleeping task is cancelled, and when a task without wakers is detached. So this handle keeps a waker,
//! and schedules the task itself.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

thread_local! {
    /// Passes a waker out of a task's first poll, which glommio runs inside `spawn_local`.
    static FIRST_WAKER: Cell<Option<Waker>> = const { Cell::new(None) };
}

#[derive(Debug)]
pub(super) struct GlommioTask<T> {
    /// This field must be dropped first.
    waker: WakeOnDrop,
    task: glommio::Task<T>,
}

#[derive(Debug)]
struct WakeOnDrop(Option<Waker>);

impl Drop for WakeOnDrop {
    fn drop(&mut self) {
        if let Some(waker) = self.0.take() {
            waker.wake();
        }
    }
}

impl<T: 'static> GlommioTask<T> {
    pub(super) fn start(mut future: impl Future<Output = T> + Unpin + 'static) -> GlommioTask<T> {
        let mut is_first = true;
        let task = glommio::spawn_local(poll_fn(move |cx| {
            // Poll first, because the future may spawn tasks of its own.
            let poll = Pin::new(&mut future).poll(cx);
            if std::mem::take(&mut is_first) && poll.is_pending() {
                FIRST_WAKER.set(Some(cx.waker().clone()));
            }
            poll
        }));
        let waker = WakeOnDrop(FIRST_WAKER.take());
        GlommioTask { waker, task }
    }
}

impl<T> GlommioTask<T> {
    pub(super) fn detach(mut self) {
        drop(self.task.detach());
        self.waker.0 = None;
    }

    pub(super) async fn cancel(self) -> Option<T> {
        drop(self.waker);
        self.task.cancel().await
    }
}

impl<T> Future for GlommioTask<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T> {
        Pin::new(&mut self.task).poll(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::alloc::{GlobalAlloc, Layout, System};
    use std::cell::Cell;
    use std::future::pending;

    use crate::io::executor::testing::run_on_shard;
    use crate::io::executor::{spawn, yield_to_io};

    thread_local! {
        static LIVE_BLOCKS: Cell<isize> = const { Cell::new(0) };
    }

    struct Counting;

    #[global_allocator]
    static ALLOCATOR: Counting = Counting;

    // SAFETY: the system's allocator does the work, and the counter does not allocate.
    unsafe impl GlobalAlloc for Counting {
        unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
            LIVE_BLOCKS.set(LIVE_BLOCKS.get() + 1);
            // SAFETY: the caller has the same obligations.
            unsafe { System.alloc(layout) }
        }

        unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
            LIVE_BLOCKS.set(LIVE_BLOCKS.get() - 1);
            // SAFETY: the caller has the same obligations.
            unsafe { System.dealloc(block, layout) }
        }
    }

    #[test]
    fn a_sleeping_task_is_freed_however_it_is_cancelled() {
        const ROUNDS: isize = 1000;
        let grown = run_on_shard(|| async {
            let before = LIVE_BLOCKS.get();
            for _ in 0..ROUNDS {
                let nested = || spawn(async { spawn(pending::<()>()).await });
                let (dropped, awaited, detached) = (nested(), nested(), nested().detach());
                yield_to_io().await;
                drop(dropped);
                detached.cancel();
                assert_eq!(awaited.cancel().await, None);
                yield_to_io().await;
            }
            LIVE_BLOCKS.get() - before
        });
        assert!(grown < ROUNDS / 10, "{grown} blocks were not freed");
    }
}
