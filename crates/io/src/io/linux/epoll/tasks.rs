//! async-executor runs the tasks of a shard, in the order in which they were woken.

use std::cell::RefCell;
use std::rc::Rc;

use async_executor::LocalExecutor;
use futures_lite::future::block_on;

thread_local! {
    static CURRENT: RefCell<Option<Rc<LocalExecutor<'static>>>> = const { RefCell::new(None) };
}

/// The executor of this thread, if it has one of this kind.
pub(in crate::io::linux) fn current() -> Option<Rc<LocalExecutor<'static>>> {
    CURRENT.with_borrow(Option::clone)
}

/// Runs tasks until `main` has ended, and then drops the others. One of them must always be ready.
pub(in crate::io::linux) fn run<T: 'static>(main: impl Future<Output = T> + 'static) -> T {
    let mut executor = Rc::new(LocalExecutor::new());
    CURRENT.set(Some(executor.clone()));
    let main = executor.spawn(main);
    while !main.is_finished() {
        assert!(executor.try_tick(), "the driver is always ready");
    }
    // A task that is dropped may spawn another one.
    while !executor.is_empty() {
        let next = Rc::new(LocalExecutor::new());
        CURRENT.set(Some(next.clone()));
        executor = next;
    }
    CURRENT.set(None);
    block_on(main)
}
