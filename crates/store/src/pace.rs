//! A node's quota of bytes for the store.

use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use crate::base::lock;

/// A waiting transfer notices a new rate within this time.
const GLANCE: Duration = Duration::from_millis(200);
/// The wait for one transfer, however low the rate is.
const SECONDS_MAX: f64 = 600.0;

pub(crate) struct Pace(Mutex<State>);

struct State {
    bytes_per_second: u64,
    /// The time from which the quota allows the next bytes.
    due: Instant,
}

impl Pace {
    pub(crate) fn unlimited() -> Pace {
        Pace(Mutex::new(State {
            bytes_per_second: u64::MAX,
            due: Instant::now(),
        }))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.0)
    }

    /// A new rate forgives the debt of the old one.
    pub(crate) fn set(&self, bytes_per_second: u64) {
        let mut state = self.state();
        if state.bytes_per_second != bytes_per_second {
            let due = Instant::now();
            *state = State {
                bytes_per_second,
                due,
            };
        }
    }

    /// Waits until the earlier bytes have had their time.
    pub(crate) async fn wait(&self, bytes: u64) {
        let (mut rate, mut begin) = self.reserve(bytes);
        while Instant::now() < begin {
            sleep_until(begin.min(Instant::now() + GLANCE)).await;
            if self.state().bytes_per_second != rate {
                (rate, begin) = self.reserve(bytes);
            }
        }
    }

    fn reserve(&self, bytes: u64) -> (u64, Instant) {
        let mut state = self.state();
        let begin = state.due.max(Instant::now());
        let seconds = bytes as f64 / state.bytes_per_second.max(1) as f64;
        state.due = begin + Duration::from_secs_f64(seconds.min(SECONDS_MAX));
        (state.bytes_per_second, begin)
    }
}
