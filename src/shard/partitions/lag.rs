//! The lag of a group in one partition, and the form in which one broker asks another for it.
//!
//! The query is a ListOffsets request whose timestamp contains the committed offset. The response has the age in its timestamp
//! field, and -2 minus the number of records in its offset field. Kafka 3 treats the query as a search by time, and its result, which
//! is never below -1, cannot be mistaken for a lag.

use crate::base::{Offset, TimestampMs};
use crate::metrics::Lag;
use crate::node::calls::shard::OffsetAnswer;
use crate::protocol::ErrorCode;
use crate::shard::hosted::Hosted;

/// The timestamp of a query for offset 0. No other meaning of a timestamp is anywhere near it.
const FIRST_QUERY: i64 = -(1 << 62);

/// A group can commit any number, but no log grows beyond this offset.
const OFFSET_MAX: i64 = 1 << 61;

/// The lag of a group that has committed this offset. A negative offset means that it has committed none. Its consumers may then be
/// anywhere, so the lag is known only if the partition is empty.
pub(crate) fn at(hosted: &Hosted, now: TimestampMs, committed: Offset) -> Option<Lag> {
    let state = hosted.state.borrow();
    // The high watermark of a new leader may be below the one that consumers have seen.
    if state.leads() && state.check_offsets_available().is_err() {
        return None;
    }
    let (log, end) = (state.log(), state.high_watermark());
    if committed.get() < 0 {
        return (log.log_start_offset() >= end).then(Lag::default);
    }
    let oldest = committed.max(log.log_start_offset());
    Some(Lag {
        records: u64::try_from(end.get() - committed.get()).unwrap_or(0),
        ms: match oldest < end {
            true => hosted.meter.timeline.borrow().age_ms(now, log, oldest),
            false => 0,
        },
    })
}

/// The timestamp that asks for the lag at an offset.
pub(crate) fn timestamp_of(committed: Offset) -> i64 {
    FIRST_QUERY + committed.get().clamp(-1, OFFSET_MAX)
}

/// The committed offset in a timestamp, if that is a lag query.
pub(crate) fn queried_offset(timestamp: i64) -> Option<Offset> {
    let offset = timestamp.checked_sub(FIRST_QUERY)?;
    (-1..=OFFSET_MAX)
        .contains(&offset)
        .then_some(Offset(offset))
}

pub(super) fn encode(lag: Option<Lag>) -> OffsetAnswer {
    let unknown = OffsetAnswer::none(ErrorCode::None);
    lag.map_or(unknown, |lag| OffsetAnswer {
        offset: (-2_i64).saturating_sub_unsigned(lag.records),
        timestamp: i64::try_from(lag.ms).unwrap_or(i64::MAX),
        ..unknown
    })
}

/// The lag in the fields of a response.
pub(crate) fn decode(offset: i64, timestamp: i64) -> Option<Lag> {
    Some(Lag {
        records: ringlog_client::admin::tiers::figure(offset)?,
        ms: u64::try_from(timestamp).ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_keeps_its_offset_and_is_no_other_timestamp() {
        for (committed, expected) in [(-1, -1), (0, 0), (77, 77), (i64::MAX, OFFSET_MAX)] {
            let timestamp = timestamp_of(Offset(committed));
            assert_eq!(queried_offset(timestamp), Some(Offset(expected)));
        }
        for timestamp in [i64::MIN, -1003, -7, -1, 0, i64::MAX] {
            assert_eq!(queried_offset(timestamp), None, "{timestamp}");
        }
    }

    #[test]
    fn only_a_lag_is_decoded_as_a_lag() {
        for lag in [None, Some(Lag::default()), Some(Lag { ms: 9, records: 4 })] {
            let answer = encode(lag);
            assert_eq!(decode(answer.offset, answer.timestamp), lag);
        }
        assert_eq!(decode(0, 1_700_000_000_000), None, "the answer of Kafka 3");
    }
}
