//! The responses of the admin port's health pages that programs recognize.

/// The body of `/health/ready` while the controllers have fenced the broker. `ringlog health` compares it, also with brokers of
/// other releases, so it must not change.
pub const FENCED_BODY: &str = "not ready: the controllers have fenced this broker\n";
