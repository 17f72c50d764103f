//! The segments that a compaction reads, and how many of them become one.

use crate::base::Offset;
use crate::log::{LogConfig, Segment, TIME_ENTRY_BYTES};
use crate::protocol::records::HEADER_BYTES;

/// A segment that a compaction reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Source {
    pub segment: Segment,
    /// The base offset of the segment after it.
    pub next_base: Offset,
}

impl Source {
    /// True if this segment fits after the first `bytes` of a new segment, even if all its records stay.
    ///
    /// Kafka's `groupSegmentsBySize` counts what was in the segments before. That leaves many segments with nothing but an
    /// empty batch, and librdkafka takes a response with nothing else for an error after ten of them.
    pub fn fits_after(&self, base: Offset, bytes: u64, config: &LogConfig) -> bool {
        // The limits may be lower than when it was written. It grows no larger after nothing than it would alone.
        let is_first = bytes == 0;
        let bytes = bytes + u64::from(self.segment.size_bytes);
        let interval = u64::from(config.index_interval_bytes).max(HEADER_BYTES as u64);
        let index_bytes = (bytes / interval + 1) * u64::from(TIME_ENTRY_BYTES);
        let has_room = bytes <= u64::from(config.segment_bytes)
            && index_bytes <= u64::from(config.segment_index_bytes);
        (is_first || has_room) && self.next_base.0 - base.0 <= i64::from(i32::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::TimestampMs;

    #[test]
    fn a_segment_is_joined_if_everything_fits() {
        let config = LogConfig {
            segment_bytes: 10_000,
            segment_index_bytes: 60,
            index_interval_bytes: 2_000,
            ..LogConfig::default()
        };
        let far = i64::from(i32::MAX);
        for (bytes, size_bytes, next_base, fits) in [
            (0, 0, 10, true),
            (0, 20_000, 10, true),
            (7_000, 999, 10, true),
            // An index of five entries has 60 bytes.
            (7_000, 1_000, 10, true),
            (7_000, 3_000, 10, false),
            (0, 100, 5 + far, true),
            (0, 100, 6 + far, false),
        ] {
            let segment = Segment {
                size_bytes,
                ..Segment::empty(Offset(9), TimestampMs(0))
            };
            let source = Source {
                segment,
                next_base: Offset(next_base),
            };
            assert_eq!(
                source.fits_after(Offset(5), bytes, &config),
                fits,
                "{source:?}"
            );
        }
        let config = LogConfig {
            segment_index_bytes: 1_000,
            ..config
        };
        let source = |size_bytes| Source {
            segment: Segment {
                size_bytes,
                ..Segment::empty(Offset(9), TimestampMs(0))
            },
            next_base: Offset(10),
        };
        assert!(source(3_000).fits_after(Offset(5), 7_000, &config));
        assert!(!source(3_001).fits_after(Offset(5), 7_000, &config));
    }
}
