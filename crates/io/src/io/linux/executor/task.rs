//! The handle of a task, on either executor.

use std::cell::RefCell;
use std::pin::Pin;
use std::task::{Context, Poll};

use super::glommio_task::GlommioTask;
use crate::io::linux::epoll;

/// A running task. Dropping it cancels the task.
#[must_use = "dropping a task cancels it: detach it to let it run"]
#[derive(Debug)]
pub struct Task<T>(Handle<T>);

#[derive(Debug)]
enum Handle<T> {
    Glommio(GlommioTask<T>),
    Epoll(async_executor::Task<T>),
}

impl<T: 'static> Task<T> {
    /// Starts a task on the executor of this thread. glommio polls it at once, and the other one in its turn.
    pub(super) fn start(future: impl Future<Output = T> + Unpin + 'static) -> Task<T> {
        Task(match epoll::tasks::current() {
            None => Handle::Glommio(GlommioTask::start(future)),
            Some(executor) => Handle::Epoll(executor.spawn(future)),
        })
    }
}

impl<T> Task<T> {
    /// Lets the task run to its end, even if the returned handle is dropped.
    pub fn detach(self) -> Detached<T> {
        Detached(RefCell::new(Some(self)))
    }

    /// Cancels the task, and waits until it has stopped. Returns its result if it had already ended.
    pub async fn cancel(self) -> Option<T> {
        match self.0 {
            Handle::Glommio(task) => task.cancel().await,
            Handle::Epoll(task) => task.cancel().await,
        }
    }
}

impl<T> Future for Task<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T> {
        match &mut self.0 {
            Handle::Glommio(task) => Pin::new(task).poll(cx),
            Handle::Epoll(task) => Pin::new(task).poll(cx),
        }
    }
}

/// A task that goes on without its handle. Its output is `None` after [`cancel`](Self::cancel).
#[derive(Debug)]
pub struct Detached<T>(RefCell<Option<Task<T>>>);

impl<T> Detached<T> {
    pub fn cancel(&self) {
        drop(self.0.take());
    }
}

impl<T> Future for Detached<T> {
    type Output = Option<T>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<T>> {
        match self.0.get_mut() {
            Some(task) => Pin::new(task).poll(cx).map(Some),
            None => Poll::Ready(None),
        }
    }
}

impl<T> Drop for Detached<T> {
    fn drop(&mut self) {
        match self.0.take() {
            Some(Task(Handle::Glommio(task))) => task.detach(),
            Some(Task(Handle::Epoll(task))) => task.detach(),
            None => {}
        }
    }
}
