//! Recognizes producers whose small batches linger in the client. Their records would wait for the journal's next block anyway, so
//! their requests need not wake the shard one by one.

use super::Connection;
use crate::limits::{
    COALESCED_AGE_MS_MAX, COALESCED_DELAY_US_MAX, COALESCED_REQUEST_BYTES_MAX,
    COALESCED_REQUESTS_MIN, JOURNAL_LINGERED_MS_MIN,
};

/// What the latest requests of a connection say about its client.
#[derive(Default)]
pub(super) struct Lingering {
    /// The requests in a row that have lingered.
    lingered: u8,
    /// The requests in a row that came quickly, each after the previous response. A delay would limit the rate of such a client.
    in_lockstep: u8,
    last_us: u64,
}

#[derive(Clone, Copy)]
struct Observed {
    bytes: usize,
    /// The age of its oldest batch.
    age_ms: Option<i64>,
    at_us: u64,
    is_pipelined: bool,
}

impl Lingering {
    /// Returns true if the next request may be delayed.
    fn count(&mut self, request: Observed) -> bool {
        let in_a_row = |count: u8, holds| if holds { count.saturating_add(1) } else { 0 };
        let has_lingered = request.bytes <= COALESCED_REQUEST_BYTES_MAX
            && matches!(
                request.age_ms,
                Some(JOURNAL_LINGERED_MS_MIN..=COALESCED_AGE_MS_MAX)
            );
        let is_prompt = request.at_us < self.last_us + 1000 * JOURNAL_LINGERED_MS_MIN as u64;
        *self = Lingering {
            lingered: in_a_row(self.lingered, has_lingered),
            in_lockstep: in_a_row(self.in_lockstep, is_prompt && !request.is_pipelined),
            last_us: request.at_us,
        };
        self.lingered >= COALESCED_REQUESTS_MIN && self.in_lockstep < COALESCED_REQUESTS_MIN
    }
}

impl Connection {
    /// Decides from a request that has just started whether the next one may wait for a shared wake-up.
    pub(super) fn note_lingering(&mut self, bytes: usize, at_us: u64) {
        let may_wait = self.lingering.count(Observed {
            bytes,
            age_ms: self.peer.batch_age_ms.take(),
            at_us,
            is_pipelined: self.in_flight.len() > 1,
        });
        self.socket.allow_delay(match may_wait {
            true => COALESCED_DELAY_US_MAX.min(self.shard.partitions.storage.journal_interval_us()),
            false => 0,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINGERED: Observed = Observed {
        bytes: 600,
        age_ms: Some(5),
        at_us: 0,
        is_pipelined: true,
    };

    #[test]
    fn one_request_that_is_fresh_old_large_or_no_produce_ends_the_delays() {
        let mut lingering = Lingering::default();
        for (bytes, age_ms) in [
            (600, Some(0)),
            (600, Some(60_000)),
            (16_000, Some(5)),
            (50, None),
        ] {
            assert!(!lingering.count(LINGERED));
            assert!((0..1_000).filter(|_| lingering.count(LINGERED)).count() > 900);
            assert!(!lingering.count(Observed {
                bytes,
                age_ms,
                ..LINGERED
            }));
        }
    }

    #[test]
    fn a_client_with_a_late_clock_that_waits_for_each_response_is_not_delayed() {
        for (gap_us, is_delayed) in [(200, false), (2_000, false), (5_000, true)] {
            let mut lingering = Lingering::default();
            let mut requests = (0..100).map(|it| Observed {
                at_us: it * gap_us,
                is_pipelined: false,
                ..LINGERED
            });
            assert_eq!(requests.any(|it| lingering.count(it)), is_delayed);
        }
    }
}
