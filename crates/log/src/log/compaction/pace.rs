//! The pace of a compaction. It leaves the disk to producers, but keeps up with them.

use std::time::Duration;

use crate::limits::{COMPACTION_LEAD, COMPACTION_REST_MS_MAX, COMPACTION_REST_TIMES};

/// The bytes that were appended in the last second.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Inflow {
    /// To topics that are compacted.
    pub compacted: u64,
    pub others: u64,
}

impl Inflow {
    /// The pause after a step that has read and written these bytes. A busy disk makes steps long, and so the pauses.
    pub fn rest_after(self, bytes: u64, took: Duration) -> Duration {
        if self == Inflow::default() {
            return Duration::ZERO;
        }
        let needed_per_second = self.compacted.saturating_mul(COMPACTION_LEAD).max(1);
        let allowed = Duration::from_secs_f64(bytes as f64 / needed_per_second as f64);
        (took * COMPACTION_REST_TIMES)
            .min(allowed.saturating_sub(took))
            .min(Duration::from_millis(COMPACTION_REST_MS_MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_compaction_rests_for_producers_unless_it_falls_behind() {
        for (compacted, others, took_ms, rest_ms) in [
            (0, 0, 2, 0),
            (0, 1_000, 2, 38),
            (1_000, 0, 2, 38),
            (0, 1_000, 1_000, 100),
            (12_500_000, 0, 2, 8),
            (100_000_000, 0, 2, 0),
        ] {
            let inflow = Inflow { compacted, others };
            let rest = inflow.rest_after(1_000_000, Duration::from_millis(took_ms));
            assert_eq!(rest, Duration::from_millis(rest_ms), "{inflow:?}");
        }
    }
}
