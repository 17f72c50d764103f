//! The bounds of handshakes and logins.

/// The time in which a new client must log in. Clients with slow cores need a second for a SCRAM password. Without this
/// limit, strangers could hold connections until they count as idle.
pub const LOGIN_MS_MAX: u64 = 20_000;

/// The connections that a shard accepts before its other tasks get their turn. A flood would otherwise keep the core.
pub const ACCEPTS_PER_TURN: usize = 8;
