//! A token bucket that all cores share.

use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

use super::Rate;

const NS_PER_SECOND: f64 = 1e9;
const NS_PER_MS: i64 = 1_000_000;

/// A token bucket. Taking more tokens than it has is possible, and leaves a debt that new tokens must pay off first.
///
/// Its state is the time at which it was or will be empty: one word, so that all cores can use it without a lock.
///
/// The debt never exceeds what was taken lately, as in Kafka, which forgets old use. Clients that connect, send and leave
/// do not wait for their debt. It would grow for as long as they come, and then stop all others that share the bucket.
#[derive(Debug)]
pub struct Bucket {
    rate: Rate,
    empty_at_ns: AtomicI64,
    recent: Recent,
}

/// The price of the tokens that were taken in this period and in the one before. A period lasts as long as the burst.
#[derive(Default, Debug)]
struct Recent {
    period: AtomicI64,
    price_ns: AtomicI64,
    price_before_ns: AtomicI64,
}

impl Recent {
    /// Adds a price. Returns the price of everything that was taken lately.
    fn add(&self, price_ns: i64, period: i64) -> i64 {
        let last = self.period.fetch_max(period, Relaxed);
        if last < period {
            let ended_ns = self.price_ns.swap(0, Relaxed);
            let before_ns = if last + 1 == period { ended_ns } else { 0 };
            self.price_before_ns.store(before_ns, Relaxed);
        }
        let add = |ns: i64| Some(ns.saturating_add(price_ns));
        let (Ok(before_ns) | Err(before_ns)) = self.price_ns.fetch_update(Relaxed, Relaxed, add);
        let present_ns = before_ns.saturating_add(price_ns);
        present_ns.saturating_add(self.price_before_ns.load(Relaxed))
    }
}

impl Bucket {
    /// A new bucket. All times are microseconds of the monotonic clock.
    pub fn new(rate: Rate, now_us: u64) -> Bucket {
        let empty_at_ns = ns(now_us).saturating_sub(seconds_to_ns(rate.initial_seconds));
        Bucket {
            rate,
            empty_at_ns: AtomicI64::new(empty_at_ns),
            recent: Recent::default(),
        }
    }

    /// The bucket's rate.
    pub fn rate(&self) -> Rate {
        self.rate
    }

    /// Takes tokens, also if the bucket has too few.
    pub fn take(&self, tokens: f64, now_us: u64) {
        let period_ns = seconds_to_ns(self.rate.burst_seconds).max(1);
        let recent_ns = self
            .recent
            .add(self.price_ns(tokens), ns(now_us) / period_ns);
        let latest_ns = ns(now_us).saturating_add(recent_ns);
        let take = |empty_at_ns: i64| {
            let after_ns = self.after_taking(tokens, empty_at_ns, now_us);
            Some(after_ns.min(latest_ns.max(empty_at_ns)))
        };
        let _ = self.empty_at_ns.fetch_update(Relaxed, Relaxed, take);
    }

    /// Takes tokens if the bucket has enough.
    ///
    /// # Errors
    /// The milliseconds until it has enough. Nothing is taken then.
    pub fn take_if_left(&self, tokens: f64, now_us: u64) -> Result<(), i32> {
        let take = |empty_at_ns| {
            let after = self.after_taking(tokens, empty_at_ns, now_us);
            (after <= ns(now_us)).then_some(after)
        };
        let taken = self.empty_at_ns.fetch_update(Relaxed, Relaxed, take);
        taken.map(drop).map_err(|empty_at_ns| {
            let after = self.after_taking(tokens, empty_at_ns, now_us);
            whole_ms(after.saturating_sub(ns(now_us))).max(1)
        })
    }

    /// The milliseconds until a debt is paid off; 0 without one.
    pub fn wait_ms(&self, now_us: u64) -> i32 {
        whole_ms(self.empty_at_ns.load(Relaxed).saturating_sub(ns(now_us)))
    }

    /// The number of tokens; negative for a debt.
    pub fn tokens(&self, now_us: u64) -> f64 {
        let left_ns = ns(now_us).saturating_sub(self.after_taking(
            0.0,
            self.empty_at_ns.load(Relaxed),
            now_us,
        ));
        left_ns as f64 / NS_PER_SECOND * self.rate.per_second
    }

    /// True if a new bucket would not hold more, and nobody has used this one for `idle_us`. Nobody can escape a debt then.
    pub fn is_idle(&self, now_us: u64, idle_us: u64) -> bool {
        let idle_ns = ns(idle_us).max(seconds_to_ns(self.rate.initial_seconds));
        self.empty_at_ns.load(Relaxed) <= ns(now_us).saturating_sub(idle_ns)
    }

    fn after_taking(&self, tokens: f64, empty_at_ns: i64, now_us: u64) -> i64 {
        let full = ns(now_us).saturating_sub(seconds_to_ns(self.rate.burst_seconds));
        empty_at_ns.max(full).saturating_add(self.price_ns(tokens))
    }

    /// The time in which the bucket gets so many tokens.
    fn price_ns(&self, tokens: f64) -> i64 {
        seconds_to_ns(tokens / self.rate.per_second)
    }
}

fn ns(us: u64) -> i64 {
    i64::try_from(us.saturating_mul(1000)).unwrap_or(i64::MAX)
}

/// Saturates, also for the endless time that a rate of 0 needs.
fn seconds_to_ns(seconds: f64) -> i64 {
    (seconds * NS_PER_SECOND) as i64
}

/// Rounds as Kafka does, so a debt of microseconds does not throttle.
fn whole_ms(ns: i64) -> i32 {
    let ms = ns.saturating_add(NS_PER_MS / 2).max(0) / NS_PER_MS;
    i32::try_from(ms).unwrap_or(i32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000;
    const START: u64 = 50 * SECOND;
    const RATE: Rate = Rate {
        per_second: 1000.0,
        burst_seconds: 10.0,
        initial_seconds: 1.0,
    };

    #[test]
    fn a_debt_is_paid_off_at_the_rate() {
        let bucket = Bucket::new(RATE, START);
        // (seconds after the start, tokens taken, milliseconds to wait afterwards)
        let steps = [
            (0.0, 1000.0, 0),
            (0.0, 500.0, 500),
            (0.25, 0.0, 250),
            (0.5, 0.0, 0),
            (0.5, 0.4, 0),
            (0.5, 0.2, 1),
            (1.5, 3000.0, 2001),
            (3.5, 0.0, 1),
        ];
        for (after, tokens, wait_ms) in steps {
            let now = START + (after * SECOND as f64) as u64;
            bucket.take(tokens, now);
            assert_eq!(bucket.wait_ms(now), wait_ms, "{tokens} tokens at {after} s");
        }
    }

    #[test]
    fn unused_tokens_are_kept_up_to_the_burst() {
        // (idle seconds, tokens then)
        for (idle, tokens) in [(0, 1000.0), (3, 4000.0), (9, 10_000.0), (600, 10_000.0)] {
            let bucket = Bucket::new(RATE, START);
            assert_eq!(bucket.tokens(START + idle * SECOND), tokens);
        }
        let bucket = Bucket::new(RATE, START);
        bucket.take(2500.0, START);
        assert_eq!(bucket.tokens(START), -1500.0);
    }

    #[test]
    fn nothing_is_taken_if_there_is_not_enough() {
        let bucket = Bucket::new(RATE, START);
        assert_eq!(bucket.take_if_left(900.0, START), Ok(()));
        assert_eq!(bucket.take_if_left(200.0, START), Err(100));
        assert_eq!(bucket.take_if_left(100.0, START), Ok(()));
        assert_eq!(bucket.take_if_left(0.1, START), Err(1));
    }

    #[test]
    fn a_bucket_is_idle_once_a_new_one_is_no_better() {
        let bucket = Bucket::new(RATE, START);
        assert!(bucket.is_idle(START, 0));
        bucket.take(500.0, START);
        assert!(!bucket.is_idle(START, 0));
        assert!(bucket.is_idle(START + SECOND / 2, 0));
        assert!(!bucket.is_idle(START + SECOND / 2, 60 * SECOND));
        assert!(bucket.is_idle(START + 60 * SECOND, 60 * SECOND));
    }

    #[test]
    fn the_average_is_exact_whatever_the_requests() {
        // Three clients send requests of different sizes as soon as they may.
        let bucket = Bucket::new(RATE, START);
        let sizes = [7.0, 130.0, 999.0];
        let mut ready = [START; 3];
        let mut taken = 0.0;
        let end = START + 30 * SECOND;
        while let Some((client, now)) = (0..3).map(|i| (i, ready[i])).min_by_key(|it| it.1) {
            if now >= end {
                break;
            }
            bucket.take(sizes[client], now);
            taken += sizes[client];
            ready[client] = now + 300 + u64::from(bucket.wait_ms(now).unsigned_abs()) * 1000;
        }
        let expected = 31_000.0;
        assert!((taken - expected).abs() < 1200.0, "{taken} tokens in 30 s");
    }

    #[test]
    fn clients_that_do_not_wait_leave_a_bounded_debt() {
        let bucket = Bucket::new(RATE, START);
        let hour = START + 3600 * SECOND;
        // Each second, a new connection takes twice as much as it may.
        for now in (START..hour).step_by(SECOND as usize) {
            bucket.take(2000.0, now);
        }
        let wait_ms = bucket.wait_ms(hour);
        assert!((10_000..=40_000).contains(&wait_ms), "{wait_ms} ms");
    }

    #[test]
    fn a_large_debt_is_paid_off_whoever_comes_meanwhile() {
        let bucket = Bucket::new(RATE, START);
        bucket.take(301_000.0, START);
        for seconds in [50, 100, 200] {
            let now = START + seconds * SECOND;
            bucket.take(0.0, now);
            assert_eq!(bucket.wait_ms(now), 300_000 - seconds as i32 * 1000);
        }
    }

    #[test]
    fn strange_rates_do_no_harm() {
        for per_second in [0.0, f64::MIN_POSITIVE, f64::MAX, f64::INFINITY, f64::NAN] {
            let bucket = Bucket::new(Rate { per_second, ..RATE }, START);
            for _ in 0..3 {
                bucket.take(1e12, START);
                assert!(bucket.wait_ms(START) >= 0, "{per_second}");
            }
            let _ = bucket.tokens(u64::MAX);
        }
    }
}
