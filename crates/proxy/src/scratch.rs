//! Keeps large buffers off the proxy's long-lived threads.
//!
//! A thread retains megabytes of free allocator pages, and its zstd decoder. No budget sees them, and there can be a thousand threads.

use std::panic::resume_unwind;
use std::thread;

use crate::schemas::limits::STACK_BYTES;

/// Runs `work` on a temporary thread, whose exit releases that memory. Uses the current thread if none can start.
pub(crate) fn run<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    let mut work = Some(work);
    let mut once = || work.take().expect("the work runs once")();
    let builder = thread::Builder::new()
        .name("proxy-scratch".to_owned())
        .stack_size(STACK_BYTES);
    match thread::scope(|scope| builder.spawn_scoped(scope, &mut once).map(|it| it.join())) {
        Ok(result) => result.unwrap_or_else(|panic| resume_unwind(panic)),
        Err(_) => once(),
    }
}
