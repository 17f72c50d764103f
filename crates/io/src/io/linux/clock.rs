//! The clocks of all code that the simulation runs. Other code, such as the console and the tools, may read the system's.

use std::sync::{LazyLock, Mutex};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use crate::base::{Jumps, MonoMs, Now, TimestampMs, lock};

static START: LazyLock<Instant> = LazyLock::new(Instant::now);
static JUMPS: LazyLock<Mutex<Jumps>> = LazyLock::new(Mutex::default);

/// Reads both clocks. The monotonic one counts from the first reading of the process.
pub fn now() -> Now {
    Now {
        mono: mono(),
        wall: TimestampMs(wall_ms()),
    }
}

/// Reads both clocks to judge what is older than `keep_ms`. The wall clock lacks the forward [jumps](Jumps) within that time, but none
/// from before the first call. This takes a lock that all threads share.
pub fn for_expiry(keep_ms: i64) -> Now {
    let mut jumps = lock(&JUMPS);
    let now = now();
    if let Some(jump_ms) = jumps.note(now) {
        tracing::warn!(
            target: "ringlog::io::clock", jump_ms,
            "the system clock has jumped forward: each retention time ignores the jump until it has lasted that long. Correct the \
             clock if it is wrong. If it is right, a restart applies it at once"
        );
    }
    now.set_back(jumps.gain_ms(now.mono, keep_ms))
}

/// Reads only the monotonic clock.
#[doc(hidden)]
pub fn mono() -> MonoMs {
    MonoMs(u64::try_from(START.elapsed().as_millis()).unwrap_or(u64::MAX))
}

/// The monotonic clock to the microsecond, since the first reading of the process. For measuring latencies.
pub fn mono_us() -> u64 {
    u64::try_from(START.elapsed().as_micros()).unwrap_or(u64::MAX)
}

/// Milliseconds since the Unix epoch. Negative if the clock is set to an earlier time.
fn wall_ms() -> i64 {
    let whole = |ms: u128| i64::try_from(ms).unwrap_or(i64::MAX);
    match SystemTime::now().duration_since(UNIX_EPOCH) {
        Ok(since) => whole(since.as_millis()),
        Err(before) => -whole(before.duration().as_millis()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn monotonic_time_does_not_go_back_and_wall_time_is_of_this_century() {
        let first = now();
        let second = now();
        assert!(second.mono >= first.mono);
        assert!(first.wall.0 > 946_684_800_000, "{first:?}");
    }
}
