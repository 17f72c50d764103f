//! The means by which the tasks of a shard wait for each other, and for other brokers.

pub(crate) mod duplex;
pub(crate) mod link;
pub(crate) mod links;
pub(crate) mod oneshot;

/// Runs a task on this shard until it ends. It may begin before this returns.
pub(crate) fn spawn(task: impl Future<Output = ()> + 'static) {
    crate::io::executor::spawn(task).detach();
}
