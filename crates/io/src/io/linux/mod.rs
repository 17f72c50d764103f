//! The real system. Sockets, files, timers and threads are the same on both [back ends](crate::io::backend), which
//! differ in three things:
//!
//! | | [`uring`] | [`epoll`] |
//! | --- | --- | --- |
//! | runs the tasks | glommio | async-executor |
//! | reports readiness | multishot polls | edge-triggered epoll |
//! | writes and syncs | the same ring | threads of each data directory |
//!
//! [`executor`] hides the first difference, and [`reactor`] the other two.

pub mod alarm;
pub mod blocking;
pub mod clock;
mod coalescing;
pub mod connect;
pub mod disk;
mod epoll;
pub mod event;
mod event_fd;
pub mod executor;
pub mod fs;
pub mod listener;
mod operation;
pub mod random;
mod reactor;
mod readiness;
pub mod residency;
mod sendfile;
pub mod socket;
mod threads;
mod uring;
pub(super) mod worker;

pub use uring::ring;
