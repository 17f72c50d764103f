//! The limits of the HTTP servers, each with its reason.

use std::time::Duration;

pub(crate) use ringlog_metadata::limits::*;

/// The first line and the headers of a request. Tokens with many groups have 16 KiB.
pub const HEAD_BYTES_MAX: usize = 64 << 10;

/// How long a connection may wait for its next request. Go's client keeps one for 90 seconds.
pub const IDLE_MAX: Duration = Duration::from_secs(120);

/// The time for a handshake, and for the body of a request.
pub const ARRIVAL_MAX: Duration = Duration::from_secs(30);

/// How long a client may take no byte of its answer.
pub const STALL_MAX: Duration = Duration::from_secs(60);

/// While others need its memory, a transfer may make no progress for this long, and a response may take this long in all.
pub(crate) const SHORTAGE_STALL_MAX: Duration = Duration::from_secs(5);
pub(crate) const SHORTAGE_RESPONSE_MAX: Duration = Duration::from_secs(30);

/// The same for a request body, or for one record of a stream. It ends well before others give up their wait for memory.
pub(crate) const SHORTAGE_ARRIVAL_MAX: Duration = Duration::from_secs(10);

/// The part of the broker's memory limit that is the budget of a server.
pub(crate) const SERVER_MEMORY_SHARE: u64 = 8;

/// How long a request body waits for memory, which outlasts stalled transfers, and how often it checks.
pub(crate) const MEMORY_WAIT_MAX: Duration = Duration::from_secs(20);
pub(crate) const MEMORY_RETRY_PAUSE: Duration = Duration::from_millis(20);

/// The most bytes of bodies that the registry holds, of requests and of unsent answers. Small ones are free, so look-ups never fail for large ones.
pub const HELD_BYTES_MAX: usize = 256 << 20;
pub const FREE_BODY_BYTES: usize = 32 << 10;

/// The pause between attempts to accept a connection while the process has no free file descriptor.
pub const EXHAUSTED_PAUSE: Duration = Duration::from_millis(100);
