//! The simulated clock. Time passes only when the simulation says so.

use std::cell::Cell;

use crate::base::{MonoMs, Now, TimestampMs};

/// The wall clock at the beginning of every simulation.
const EPOCH_MS: i64 = 1_800_000_000_000;

thread_local! {
    static NOW_US: Cell<u64> = const { Cell::new(0) };
}

/// Reads both clocks.
pub fn now() -> Now {
    let ms = mono_us() / 1000;
    Now {
        wall: TimestampMs(EPOCH_MS + ms as i64),
        mono: MonoMs(ms),
    }
}

/// The same, because this clock never jumps.
pub fn for_expiry(_keep_ms: i64) -> Now {
    now()
}

/// Reads only the monotonic clock.
#[doc(hidden)]
pub fn mono() -> MonoMs {
    now().mono
}

/// The microseconds since the beginning of the simulation.
pub fn mono_us() -> u64 {
    NOW_US.get()
}

/// Advances the clock to this microsecond. It never goes back.
pub fn advance_to(us: u64) {
    NOW_US.set(us.max(NOW_US.get()));
}
