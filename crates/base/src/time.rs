//! Clock readings. The code in `io` reads the clocks, and state machines get the time as an argument.

use crate::limits::{CLOCK_JUMP_MS_MIN, CLOCK_JUMPS_MAX};

/// Wall-clock milliseconds since the Unix epoch, as in records and files.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct TimestampMs(pub i64);

/// Monotonic milliseconds since the start of the process, for timeouts and deadlines.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct MonoMs(pub u64);

impl MonoMs {
    /// The time `ms` later. Saturates if `ms` is negative or too large.
    pub fn plus_ms(self, ms: i64) -> MonoMs {
        MonoMs(self.0.saturating_add_signed(ms))
    }

    /// The milliseconds since an earlier time. 0 if that time is later.
    #[doc(hidden)]
    pub fn ms_since(self, earlier: MonoMs) -> i64 {
        i64::try_from(self.0.saturating_sub(earlier.0)).unwrap_or(i64::MAX)
    }
}

/// One reading of both clocks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Now {
    pub wall: TimestampMs,
    pub mono: MonoMs,
}

impl Now {
    /// The same reading with a wall clock that is `ms` earlier.
    pub fn set_back(self, ms: i64) -> Now {
        let wall = TimestampMs(self.wall.0.saturating_sub(ms));
        Now { wall, ..self }
    }
}

/// The forward jumps of the wall clock. Nothing tells a wrong jump from a correction or the end of a suspension. So a jump counts for
/// a retention time only once it has lasted that long: all that was written before it has then expired by either clock.
#[derive(Default, Debug)]
pub struct Jumps {
    /// The wall clock minus the monotonic one.
    lead_ms: Option<i64>,
    /// The earlier leads that were smaller, each with its end. Both ascend.
    smaller: Vec<(i64, MonoMs)>,
}

impl Jumps {
    /// Takes the next reading. Returns the length of a forward jump since the last one.
    pub fn note(&mut self, now: Now) -> Option<i64> {
        let lead_ms = now.wall.0.saturating_sub_unsigned(now.mono.0);
        let before = *self.lead_ms.get_or_insert(lead_ms);
        let jump_ms = lead_ms.saturating_sub(before);
        if jump_ms.saturating_abs() < CLOCK_JUMP_MS_MIN {
            return None;
        }
        self.lead_ms = Some(lead_ms);
        self.smaller.push((before, now.mono));
        let is_smaller = |it: &(i64, MonoMs)| lead_ms.saturating_sub(it.0) >= CLOCK_JUMP_MS_MIN;
        self.smaller.retain(is_smaller);
        if self.smaller.len() > CLOCK_JUMPS_MAX {
            self.smaller.remove(0);
        }
        (jump_ms > 0).then_some(jump_ms)
    }

    /// The milliseconds that the wall clock has gained by jumps within the last `keep_ms`, as far as it has kept them.
    pub fn gain_ms(&self, now: MonoMs, keep_ms: i64) -> i64 {
        let least = self.smaller.iter().find(|it| now.ms_since(it.1) < keep_ms);
        let leads = self.lead_ms.zip(least);
        leads.map_or(0, |(lead_ms, least)| lead_ms.saturating_sub(least.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_jump_counts_once_it_has_lasted_for_the_retention_time() {
        let mut jumps = Jumps::default();
        // In seconds: the time, the lead of the wall clock, and its gain for a retention of 100.
        for (time, lead, expected) in [
            (0, 500, 0),
            (10, 900, 400),
            (20, 500, 0),
            (30, 600, 100),
            (80, 800, 300),
            (129, 700, 200),
            (130, 700, 100),
            (180, 700, 0),
            (190, 100, 0),
            (200, 700, 600),
            (300, 700, 0),
        ] {
            let mono = MonoMs(time * 1000);
            let wall = TimestampMs((lead + time.cast_signed()) * 1000);
            jumps.note(Now { wall, mono });
            assert_eq!(jumps.gain_ms(mono, 100_000), expected * 1000, "at {time}");
        }
    }
}
