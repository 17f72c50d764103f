//! The back end on io_uring: glommio runs the tasks of a shard, and the shard sleeps in a ring of its own.

pub mod ring;
pub(super) mod tasks;
mod timer_fd;
