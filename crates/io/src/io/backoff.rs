//! The pauses of a shard's task between attempts.

use std::time::Duration;

use super::timer::sleep;

/// Pauses that double, up to a limit.
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    next: Duration,
    longest: Duration,
}

impl Backoff {
    pub const fn from_ms(first: u64, longest: u64) -> Backoff {
        Backoff {
            next: Duration::from_millis(first),
            longest: Duration::from_millis(longest),
        }
    }

    pub fn next_pause(&self) -> Duration {
        self.next
    }

    pub fn is_at_limit(&self) -> bool {
        self.next == self.longest
    }

    pub async fn pause(&mut self) {
        sleep(self.advance()).await;
    }

    /// Returns the next pause, for a thread that sleeps by itself.
    pub fn advance(&mut self) -> Duration {
        let doubled = (self.next * 2).min(self.longest);
        std::mem::replace(&mut self.next, doubled)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_limit() {
        let mut backoff = Backoff::from_ms(10, 50);
        let steps = [(); 5].map(|()| (backoff.is_at_limit(), backoff.advance().as_millis()));
        assert_eq!(
            steps,
            [
                (false, 10),
                (false, 20),
                (false, 40),
                (true, 50),
                (true, 50)
            ]
        );
    }
}
