//! Forgets producers once they have been idle by the broker's clock. Clients choose the timestamps of their records, so this uses offsets.

use super::Partition;
use crate::base::{MonoMs, Now, Offset};
use crate::limits::PRODUCER_IDLE_MS;

#[derive(Clone, Copy, Debug)]
pub(super) struct IdleMarks {
    /// A recent time, and the log end offset at that time.
    recent: Option<(MonoMs, Offset)>,
    /// Producers without a batch from this offset on are idle.
    idle_below: Offset,
    /// True if producers may have become idle since they were last searched.
    is_search_due: bool,
}

impl Default for IdleMarks {
    fn default() -> IdleMarks {
        IdleMarks {
            recent: None,
            idle_below: Offset::ZERO,
            is_search_due: false,
        }
    }
}

impl IdleMarks {
    /// New batches will get the offsets from `end` on.
    pub(super) fn truncated(&mut self, end: Offset) {
        self.recent = self.recent.map(|(time, offset)| (time, offset.min(end)));
        self.idle_below = self.idle_below.min(end);
    }
}

impl Partition {
    /// Call this every few seconds.
    pub fn age_producers(&mut self, now: MonoMs) {
        let idle_ms = PRODUCER_IDLE_MS.min(self.log.config().producer_id_expiration_ms);
        let marks = &mut self.idle_marks;
        if (marks.recent).is_some_and(|(time, _)| now < time.plus_ms(idle_ms)) {
            return;
        }
        if let Some((_, end)) = marks.recent.replace((now, self.log.log_end_offset())) {
            (marks.idle_below, marks.is_search_due) = (end, true);
            self.log.producers_mut().expire_evicted(end);
            self.postponed.expire(now);
        }
    }

    /// Forgets the idle producers whose latest records are older than `producer.id.expiration.ms`. Kafka looks only at the timestamps,
    /// and so forgets a running producer of old records.
    pub fn expire_producers(&mut self, now: Now) {
        self.age_producers(now.mono);
        self.log.expire_producers(now, self.idle_marks.idle_below);
    }

    /// Forgets the idle producers before `producer.id.expiration.ms` has passed.
    pub fn forget_idle_producers(&mut self) {
        if std::mem::take(&mut self.idle_marks.is_search_due) {
            self.log.forget_producers_below(self.idle_marks.idle_below);
        }
    }

    /// Frees the memory of producers that nobody could reject. A leader got those from markers, and they have no batch to repeat.
    /// A follower or a link's copy got them from its leader, and [evicts](crate::log::Producers::keep_at_most) those beyond `max`.
    pub fn shed_producers(&mut self, max: usize) {
        match self.leads() && !self.is_copy() {
            true => self.log.forget_producers_below(self.idle_marks.idle_below),
            false => self.log.limit_producers(max),
        }
    }
}
