//! The bounds of handshakes and logins.

/// The connections that a shard accepts before its other tasks get their turn. A flood would otherwise keep the core.
pub const ACCEPTS_PER_TURN: usize = 8;
