//! The edge to the operating system. It knows nothing of Kafka, and has all `unsafe` code.
//!
//! | content | module |
//! | --- | --- |
//! | executors, sockets, files, memory, zero-copy sends | [`io`] |
//! | queues between threads | [`mesh`] |

pub mod io;
pub mod mesh;

use ringlog_base as base;
use ringlog_base::limits;
