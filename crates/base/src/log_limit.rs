//! A limit for log lines whose number others decide.

use super::MonoMs;

/// Allows `LINES` lines in each window of time, and counts the others.
#[derive(Debug, Default)]
pub struct LogLimit<const LINES: u32, const WINDOW_MS: u64> {
    window: u64,
    lines: u32,
    suppressed: u64,
}

impl<const LINES: u32, const WINDOW_MS: u64> LogLimit<LINES, WINDOW_MS> {
    /// If a line may be written now, returns the number of lines that were suppressed before it.
    pub fn admit(&mut self, now: MonoMs) -> Option<u64> {
        if now.0 / WINDOW_MS != self.window {
            self.window = now.0 / WINDOW_MS;
            self.lines = 0;
        }
        if self.lines >= LINES {
            self.suppressed += 1;
            return None;
        }
        self.lines += 1;
        Some(std::mem::take(&mut self.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_written_at_a_bounded_rate() {
        let mut limit = LogLimit::<5, 1000>::default();
        let said = (0..1000).filter_map(|_| limit.admit(MonoMs(5_500)));
        assert_eq!(said.count(), 5);
        assert_eq!(limit.admit(MonoMs(6_000)), Some(995));
        assert_eq!(limit.admit(MonoMs(6_001)), Some(0));
    }
}
