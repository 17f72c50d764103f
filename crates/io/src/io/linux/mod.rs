//! The back end for Linux: glommio runs the tasks of a shard, and the shard sleeps in an io_uring.
//!
//! `clock`, `fs`, `random`, `residency` and `sendfile` use neither, so another back end for Linux can share them.

pub mod alarm;
pub mod blocking;
pub mod clock;
pub mod connect;
pub mod disk;
pub mod event;
pub mod executor;
pub mod fs;
pub mod listener;
pub mod random;
mod readiness;
pub mod residency;
pub mod ring;
mod sendfile;
pub mod socket;
mod timer_fd;
