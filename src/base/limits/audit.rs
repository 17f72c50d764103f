//! The bounds of the audit log.

/// The bytes of one class of events that wait for the audit file or topic. That is enough for [`AUDIT_CHANGES_MAX`] events.
pub const AUDIT_BACKLOG_BYTES_MAX: usize = 4 << 20;
/// The bytes of events that are written together. A core may have to compress them.
pub const AUDIT_BATCH_BYTES_MAX: usize = 64 << 10;
/// The events of one request that changes something: as many as Kafka's controller changes at once.
pub const AUDIT_CHANGES_MAX: usize = 10_000;
/// The settings in one event: more than a topic has. And the characters of each text: more than a topic's name has.
pub const AUDIT_SETTINGS_MAX: usize = 64;
pub const AUDIT_TEXT_CHARS_MAX: usize = 256;
/// A connection that keeps reading or writing a topic gets an event this often. It remembers so many topics.
pub const AUDIT_REPEAT_MS: i64 = 60_000;
pub const AUDIT_RECENT_MAX: usize = 10_000;
/// How often the writers of the audit log look for events, and how often they try again after a failure.
pub const AUDIT_INTERVAL_MS: u64 = 100;
pub const AUDIT_RETRY_MS: u64 = 1000;
/// How long a batch for the audit topic waits for replicas, and how long a shutdown waits for the last events.
pub const AUDIT_PRODUCE_MS_MAX: u16 = 10_000;
pub const AUDIT_STOP_MS_MAX: u64 = 2000;
