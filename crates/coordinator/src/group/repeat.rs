//! Repeats an assignment until the member reports it. A response can be lost, and not every client asks again: librdkafka
//! drops a response that comes late, and a Streams client cannot ask at all.

use crate::base::MonoMs;
use crate::limits::ASSIGNMENT_REPEAT_HEARTBEATS;

/// The time when a member gets its assignment again. `None` if it has reported it.
#[derive(Default, Debug)]
pub(crate) struct Repeat(Option<MonoMs>);

impl Repeat {
    /// True if the response to a heartbeat must have the assignment. `is_reported` compares the assignment with the one in
    /// the heartbeat, if that has any.
    pub(crate) fn is_due(
        &mut self,
        has_changed: bool,
        is_reported: Option<bool>,
        now: MonoMs,
        heartbeat_interval_ms: i32,
    ) -> bool {
        if is_reported == Some(true) {
            self.0 = None;
            return has_changed;
        }
        let is_due = has_changed || self.0.is_some_and(|at| at <= now);
        if is_due || (is_reported.is_some() && self.0.is_none()) {
            let wait_ms = ASSIGNMENT_REPEAT_HEARTBEATS * i64::from(heartbeat_interval_ms);
            self.0 = Some(now.plus_ms(wait_ms));
        }
        is_due
    }
}
