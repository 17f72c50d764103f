//! The back end for hosts without io_uring: the shard sleeps in epoll, and threads write and sync for it.

pub(super) mod instance;
pub(super) mod poller;
pub(super) mod tasks;
mod writers;
