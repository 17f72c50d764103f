//! The operating system edge: executors, sockets, files, buffers and the clock. It knows nothing of Kafka.
//!
//! | to do this | look here |
//! | --- | --- |
//! | start a shard's thread, run tasks on it | [`executor`] |
//! | check the host, choose cores | [`checks`], [`topology`], [`backend`] |
//! | try io_uring | [`ring`] |
//! | read the clock, wait for a time | [`clock`], [`timer`], [`backoff`], [`alarm`] |
//! | draw random numbers | [`random`] |
//! | read how much processor time a process has used | [`cpu_clock`] |
//! | wait for another task, or another thread | [`condition`], [`event`] |
//! | open, accept and use connections | [`connect`], [`dial`], [`listener`], [`socket`], [`recv_buffer`], [`send_queue`], [`shared_buffer`] |
//! | learn whether the peer has received what was written | [`delivery`] |
//! | resolve a host name | [`resolver`] |
//! | encrypt a connection | [`tls`], [`kernel_tls`] |
//! | verify and get tickets of Kerberos | [`gssapi`] |
//! | name the process that has a port | [`port_holder`] |
//! | ask a child process to end | [`interrupt`] |
//! | hold the tail of a segment in memory | [`chunk`], [`tail_buffer`], [`checked_copy`] |
//! | write and sync a segment | [`disk`] |
//! | measure a file system | [`volume`] |
//! | write on a full file system | [`spare_space`] |
//! | read what the disk really has | [`direct_read`] |
//! | open, read, warm and remove files | [`segment_file`], [`residency`], [`files`], [`fs`] |
//! | run what blocks | [`blocking`], [`worker`], [`priority`] |
//! | tell systemd the state of the process | [`supervisor`] |
//! | choose what is logged | [`loggers`] |
//! | print names that others have chosen | [`terminal`] |
//! | give freed memory back to the system | [`memory`] |
//!
//! A **system** is a folder with the modules that are re-exported from `system` below: `linux/`, and `sim/` for the feature `sim`
//! (docs/internals/simulation.md). All other files are shared, and reach the system by those names.
//!
//! All `unsafe` code of the process is here, except for one place in the mesh. All zero-copy sends are in `linux/sendfile.rs`.

mod awaiting;
#[doc(hidden)]
pub mod backend;
#[doc(hidden)]
pub mod backoff;
mod cgroup;
mod checked_copy;
#[doc(hidden)]
pub mod checks;
pub mod chunk;
#[doc(hidden)]
pub mod condition;
pub mod cpu_clock;
pub mod delivery;
pub mod dial;
pub mod direct_read;
mod disk_op;
pub mod files;
pub mod gssapi;
pub mod interrupt;
pub mod kernel_tls;
pub mod loggers;
pub mod memory;
pub mod port_holder;
#[doc(hidden)]
pub mod priority;
pub mod recv_buffer;
#[doc(hidden)]
pub mod resolver;
pub mod segment_file;
pub mod send_queue;
#[doc(hidden)]
pub mod shared_buffer;
#[doc(hidden)]
pub mod spare_space;
pub mod supervisor;
pub mod tail_buffer;
#[doc(hidden)]
pub mod terminal;
#[doc(hidden)]
pub mod timer;
pub mod tls;
#[doc(hidden)]
pub mod topology;
mod traffic;
pub mod volume;
#[doc(hidden)]
pub mod worker;

#[cfg(not(feature = "sim"))]
mod linux;
#[cfg(feature = "sim")]
mod sim;

#[cfg(not(feature = "sim"))]
use linux as system;
#[cfg(feature = "sim")]
use sim as system;

#[cfg(feature = "sim")]
pub use sim::wire;
pub use system::{
    alarm, blocking, clock, connect, disk, event, executor, fs, listener, random, residency, ring,
    socket,
};

#[cfg(test)]
mod tests;
