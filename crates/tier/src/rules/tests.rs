use super::*;
use crate::log::{ActiveSegment, LogConfig, Producers, RecoveredLog, Tier};
use crate::testing::{copies, history, segment};

const COPYING: Tier = Tier {
    copies: true,
    local_retention_ms: None,
    local_retention_bytes: None,
    copy_lag_ms: Some(0),
    copy_lag_bytes: None,
};

/// A log up to offset 60 in epoch 1, with local segments from 30, 40 and 50. Each record has a byte, and its end as its time.
fn log(start: i64, config: LogConfig, tier: Option<Tier>) -> Log {
    let local = |base: i64| Segment {
        size_bytes: 10,
        max_timestamp: TimestampMs(base + 10),
        ..Segment::empty(Offset(base), TimestampMs(0))
    };
    let found = RecoveredLog {
        closed: vec![local(30), local(40)],
        active: ActiveSegment {
            segment: local(50),
            ..ActiveSegment::empty(Offset(50), TimestampMs(0))
        },
        log_start_offset: Offset(start),
        log_end_offset: Offset(60),
        epochs: history(&[(1, 0)]),
        producers: Producers::default(),
    };
    Log::recovered_in_tier(config, found, tier).unwrap()
}

/// The records below 40, with an overlap, and a segment of another history.
fn remote() -> RemoteLog {
    copies([
        segment(1, 0..10, &[(1, 0)]),
        segment(2, 5..30, &[(1, 5)]),
        segment(3, 10..25, &[(0, 10)]),
        segment(4, 30..40, &[(1, 30)]),
    ])
}

#[test]
fn a_segment_is_copied_once_it_is_stable_and_either_lag_has_passed() {
    for (lag_ms, lag_bytes, stable_end, now, is_copied) in [
        (Some(0), None, 40, 40, true),
        (Some(0), None, 39, 40, false),
        (Some(5), None, 50, 44, false),
        (Some(5), None, 50, 45, true),
        (Some(5), None, 50, 39, true),
        (Some(5), Some(20), 50, 41, true),
        (None, Some(21), 50, 99, false),
    ] {
        let tier = Tier {
            copy_lag_ms: lag_ms,
            copy_lag_bytes: lag_bytes,
            ..COPYING
        };
        let log = log(0, LogConfig::default(), Some(tier));
        let next = next_copy(&log, Offset(stable_end), TimestampMs(now));
        let expected = is_copied.then_some((30, 40));
        let found = next.map(|(it, end)| (it.base_offset.get(), end.get()));
        assert_eq!(found, expected, "{tier:?} at {now}");
    }
}

#[test]
fn retention_counts_each_record_once() {
    for (retention_ms, retention_bytes, start) in [
        (None, None, 0),
        (None, Some(51), 0),
        (None, Some(50), 10),
        (None, Some(31), 10),
        (None, Some(30), 30),
        (None, Some(0), 40),
        (Some(91), None, 0),
        (Some(75), None, 10),
        (Some(70), Some(20), 40),
    ] {
        let config = LogConfig {
            retention_ms,
            retention_bytes,
            ..LogConfig::default()
        };
        let found = retained_start(&remote(), &log(0, config, Some(COPYING)), TimestampMs(100));
        assert_eq!(found, Offset(start), "{retention_ms:?} {retention_bytes:?}");
    }
}

#[test]
fn only_segments_that_the_log_does_not_need_are_deleted() {
    let mut remote = remote();
    for (id, offsets, epoch) in [(5, 30..40, 1), (6, 30..50, 1), (7, 0..5, 2)] {
        remote.begin(segment(id, offsets.clone(), &[(epoch, offsets.start)]));
    }
    for (start, tier, discards_all, expected) in [
        (0, Some(COPYING), false, &[5][..]),
        (29, Some(COPYING), false, &[5, 1, 3]),
        (0, None, true, &[5, 6, 1, 3, 2, 4]),
        (0, None, false, &[]),
    ] {
        let log = log(start, LogConfig::default(), tier);
        let found = deletable(&remote, &log, LeaderEpoch(1), discards_all);
        assert_eq!(
            Vec::from_iter(found.iter().map(|it| it.0.id.0.0[0])),
            expected
        );
    }
}
