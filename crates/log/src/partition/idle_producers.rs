//! Finds the producers that have been idle by the broker's clock. Clients choose the timestamps of their records, so this uses offsets.

use super::Partition;
use crate::base::{MonoMs, Offset};
use crate::limits::PRODUCER_IDLE_MS;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct IdleMarks {
    /// A recent time, and the log end offset at that time.
    recent: Option<(MonoMs, Offset)>,
    /// Producers without a batch from this offset on are idle. `None` if there are none.
    idle_below: Option<Offset>,
}

#[doc(hidden)]
impl Partition {
    /// Call this every few seconds.
    pub fn age_producers(&mut self, now: MonoMs) {
        let marks = &mut self.idle_marks;
        let is_old = |(time, _): (MonoMs, Offset)| now >= time.plus_ms(PRODUCER_IDLE_MS);
        if marks.recent.is_none_or(is_old) {
            let previous = marks.recent.replace((now, self.log.log_end_offset()));
            marks.idle_below = previous.map(|(_, end)| end);
        }
    }

    /// Forgets the idle producers before `producer.id.expiration.ms` has passed.
    pub fn forget_idle_producers(&mut self) {
        if let Some(offset) = self.idle_marks.idle_below.take() {
            self.log.forget_producers_below(offset);
        }
    }
}
