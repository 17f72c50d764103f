//! The operating system edge: executors, sockets, files, buffers and the clock. It knows nothing of Kafka.
//!
//! | to do this | look here |
//! | --- | --- |
//! | start a shard's thread, run tasks on it | [`executor`] |
//! | check the host, choose cores | [`checks`], [`topology`] |
//! | hand work to the kernel, and sleep | [`ring`], `readiness` |
//! | read the clock, wait for a time | [`clock`], [`timer`], [`backoff`], [`alarm`] |
//! | draw random numbers | [`random`] |
//! | read how much processor time a process has used | [`cpu_clock`] |
//! | wait for another thread | [`event`] |
//! | open, accept and use connections | [`connect`], [`dial`], [`listener`], [`socket`], [`recv_buffer`], [`send_queue`] |
//! | encrypt a connection | [`tls`], [`kernel_tls`] |
//! | verify and get tickets of Kerberos | [`gssapi`] |
//! | name the process that has a port | [`port_holder`] |
//! | ask a child process to end | [`interrupt`] |
//! | hold the tail of a segment in memory | [`chunk`], [`tail_buffer`] |
//! | write and sync a segment | [`disk`] |
//! | measure a file system | [`volume`] |
//! | read what the disk really has | [`direct_read`] |
//! | open, read, warm and remove files | [`segment_file`], [`residency`], [`files`], [`fs`] |
//! | run what blocks | [`blocking`] |
//! | tell systemd the state of the process | [`supervisor`] |
//! | choose what is logged | [`loggers`] |
//! | print names that others have chosen | [`terminal`] |
//! | give freed memory back to the system | [`memory`] |
//!
//! With the feature `sim`, the files in `sim/` replace those that talk to the system: see docs/internals/simulation.md.
//!
//! All `unsafe` code of the process is here, except for one place in the mesh. All zero-copy sends are in `sendfile`.

#[cfg_attr(feature = "sim", path = "sim/alarm.rs")]
pub mod alarm;
#[doc(hidden)]
pub mod backoff;
#[cfg_attr(feature = "sim", path = "sim/blocking.rs")]
pub mod blocking;
#[doc(hidden)]
pub mod checks;
pub mod chunk;
#[cfg_attr(feature = "sim", path = "sim/clock.rs")]
pub mod clock;
#[cfg_attr(feature = "sim", path = "sim/connect.rs")]
pub mod connect;
pub mod cpu_clock;
pub mod dial;
pub mod direct_read;
#[cfg_attr(feature = "sim", path = "sim/disk.rs")]
pub mod disk;
mod disk_op;
#[cfg_attr(feature = "sim", path = "sim/event.rs")]
pub mod event;
#[cfg_attr(feature = "sim", path = "sim/executor.rs")]
pub mod executor;
pub mod files;
#[cfg_attr(feature = "sim", path = "sim/fs.rs")]
pub mod fs;
pub mod gssapi;
pub mod interrupt;
pub mod kernel_tls;
#[cfg_attr(feature = "sim", path = "sim/listener.rs")]
pub mod listener;
pub mod loggers;
#[cfg(feature = "sim")]
#[path = "sim/medium.rs"]
mod medium;
pub mod memory;
pub mod port_holder;
#[cfg_attr(feature = "sim", path = "sim/random.rs")]
pub mod random;
#[cfg(not(feature = "sim"))]
mod readiness;
pub mod recv_buffer;
#[cfg_attr(feature = "sim", path = "sim/residency.rs")]
pub mod residency;
#[cfg_attr(feature = "sim", path = "sim/ring.rs")]
pub mod ring;
pub mod segment_file;
pub mod send_queue;
#[cfg(not(feature = "sim"))]
mod sendfile;
#[cfg_attr(feature = "sim", path = "sim/socket.rs")]
pub mod socket;
pub mod supervisor;
pub mod tail_buffer;
#[doc(hidden)]
pub mod terminal;
#[doc(hidden)]
pub mod timer;
#[cfg(not(feature = "sim"))]
mod timer_fd;
pub mod tls;
#[doc(hidden)]
pub mod topology;
mod traffic;
pub mod volume;
#[cfg(feature = "sim")]
#[path = "sim/wire.rs"]
pub mod wire;
