//! The bounds of the messages to systemd.

/// The longest wait for room in systemd's socket. It is full only while systemd itself hangs.
pub const NOTIFY_MS_MAX: u64 = 5_000;

/// The time that a starting broker asks systemd for, again and again. A process that is frozen for longer fails to start.
pub const START_EXTENSION_MS: u64 = 60_000;
