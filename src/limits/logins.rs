//! The bounds of handshakes and logins, also at the admin port, and of requests to the provider of tokens.

use super::LOGIN_REQUEST_BYTES_MAX;

/// The time in which a new client must log in. Clients with slow cores need a second for a SCRAM password. Without this
/// limit, strangers could hold connections until they count as idle.
pub const LOGIN_MS_MAX: u64 = 20_000;

/// The time between two checks whether the files of certificates have changed. Tools that renew certificates do so days
/// before the old ones expire.
pub const CERTIFICATE_CHECK_MS: u64 = 10_000;

/// The connections that a shard accepts before its other tasks get their turn. A flood would otherwise keep the core.
pub const ACCEPTS_PER_TURN: usize = 8;

/// The most bytes of an admin request's head: an ordinary token, and as much again. Proxies allow less.
pub const ADMIN_HEAD_BYTES_MAX: usize = 2 * LOGIN_REQUEST_BYTES_MAX;

/// The longest time for which an admin connection waits for a renewed certificate. Health probes give up after a second.
pub const ADMIN_RELOAD_MS_MAX: u64 = 200;

/// The shortest time between two lines in the log about failed logins at the admin port.
pub const ADMIN_REFUSAL_LOG_MS_MIN: u64 = 1000;
