//! Threads for work that blocks or takes long, so that the thread of a server always answers.

use std::io;

use tokio::runtime::{Builder, Handle};
use tokio::task::AbortHandle;

use crate::fault::{self, Fault, Result};
use crate::server::runtime;

/// Its threads start when they are needed, and stay. Jobs beyond their number wait in order.
#[derive(Clone)]
pub struct Pool(Handle);

impl Pool {
    pub fn new(name: &str, threads: usize) -> io::Result<Pool> {
        let mut builder = Builder::new_current_thread();
        let runtime = runtime(builder.thread_name(name).max_blocking_threads(threads))?;
        Ok(Pool(Box::leak(Box::new(runtime)).handle().clone()))
    }

    pub fn spawn(&self, job: Box<dyn FnOnce() + Send>) {
        drop(self.0.spawn_blocking(job));
    }

    /// A job whose caller has left does not begin.
    pub async fn run<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Result<T> {
        // With one type of job, tokio's code is compiled once.
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let job: Box<dyn FnOnce() + Send> = Box::new(move || drop(sender.send(job())));
        let _abort = AbortOnDrop(self.0.spawn_blocking(job).abort_handle());
        receiver.await.unwrap_or_else(|_| {
            Err(Fault::new(
                fault::STORE,
                "Processing of the request was aborted",
            ))
        })
    }
}

struct AbortOnDrop(AbortHandle);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}
