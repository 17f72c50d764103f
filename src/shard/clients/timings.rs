//! Measures the stages of a connection's requests.
//!
//! Each stage ends with a reading of the clock, and the next one begins with the same reading. The connection reads
//! the clock anyway when it wakes up and when it has sent, so a request costs one further reading.

use std::collections::VecDeque;

use crate::io::clock::mono_us;
use crate::node::metrics::{ApiMetrics, ShardMetrics, Stage};
use crate::protocol::ApiKey;

/// The times of a request that has begun.
#[derive(Clone, Copy)]
pub(super) struct Timing {
    /// `None` for a frame that is no request of a known API.
    pub api: Option<ApiKey>,
    is_of_follower: bool,
    began_us: u64,
    pub handled_us: u64,
}

/// A response that the kernel does not have completely yet.
struct Unsent {
    timing: Timing,
    answered_us: u64,
    left_bytes: u64,
}

/// The clock of a connection, and its unsent responses in their order.
#[derive(Default)]
pub(super) struct Timings {
    now_us: u64,
    unsent: VecDeque<Unsent>,
}

impl Timings {
    /// Reads the clock.
    pub(super) fn lap(&mut self) -> u64 {
        self.now_us = mono_us();
        self.now_us
    }

    /// A handler has returned for the first time, with its response or to wait.
    pub(super) fn handled(&mut self, api: Option<ApiKey>, is_of_follower: bool) -> Timing {
        Timing {
            api,
            is_of_follower,
            began_us: self.now_us,
            handled_us: self.lap(),
        }
    }

    /// A request has a response of this size in the send queue. With `acks=0` it has none.
    pub(super) fn answered(&mut self, metrics: &ShardMetrics, timing: Timing, bytes: u64) {
        let response = Unsent {
            timing,
            answered_us: self.now_us,
            left_bytes: bytes,
        };
        match bytes {
            0 => response.count(metrics, self.now_us),
            _ => self.unsent.push_back(response),
        }
    }

    /// These bytes have left the send queue. Returns the time.
    pub(super) fn sent(&mut self, metrics: &ShardMetrics, mut bytes: u64) -> u64 {
        let now_us = self.lap();
        while let Some(response) = self.unsent.pop_front_if(|it| it.left_bytes <= bytes) {
            bytes -= response.left_bytes;
            response.count(metrics, now_us);
        }
        if let Some(response) = self.unsent.front_mut() {
            response.left_bytes -= bytes;
        }
        now_us
    }
}

impl Unsent {
    fn count(&self, metrics: &ShardMetrics, now_us: u64) {
        let Some(api) = self.timing.api else { return };
        self.observe(metrics.apis.of(api), now_us);
        if api == ApiKey::Fetch {
            self.observe(metrics.fetches.of(self.timing.is_of_follower), now_us);
        }
    }

    fn observe(&self, of_api: &ApiMetrics, now_us: u64) {
        let timing = self.timing;
        of_api.time.observe(now_us - timing.began_us);
        let observe =
            |stage, from_us: u64, to_us: u64| of_api.stage(stage).observe(to_us - from_us);
        observe(Stage::Handle, timing.began_us, timing.handled_us);
        observe(Stage::Wait, timing.handled_us, self.answered_us);
        observe(Stage::Send, self.answered_us, now_us);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_counts_when_its_last_byte_is_sent() {
        let (metrics, mut timings) = (ShardMetrics::default(), Timings::default());
        for bytes in [10, 0, 20, 30] {
            let timing = timings.handled(Some(ApiKey::Produce), false);
            timings.answered(&metrics, timing, bytes);
        }
        let counts = &metrics.apis.of(ApiKey::Produce).time.counts;
        for (sent, counted) in [(9, 1), (20, 2), (1, 3), (30, 4)] {
            timings.sent(&metrics, sent);
            assert_eq!(counts.iter().map(|it| it.get()).sum::<u64>(), counted);
        }
    }
}
