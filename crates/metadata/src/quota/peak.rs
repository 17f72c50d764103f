//! The use of a limit on the size of passing things, such as responses.

use super::budget::Payer;
use super::limit::Usage;

/// The largest recent size, and the refusals.
#[derive(Default, Debug)]
pub struct Peak {
    present: (usize, Payer),
    before: (usize, Payer),
    refusals: u64,
    refused: Payer,
}

impl Peak {
    pub fn note(&mut self, bytes: usize, is_allowed: bool, payer: &Payer) {
        if !is_allowed {
            (self.refusals, self.refused) = (self.refusals + 1, payer.clone());
        } else if bytes > self.present.0 {
            self.present = (bytes, payer.clone());
        }
    }

    /// Forgets the sizes from before the previous call.
    pub fn age(&mut self) {
        self.before = std::mem::take(&mut self.present);
    }

    pub fn usage(&self, max: usize) -> Usage {
        let (used, largest) = Ord::max(&self.present, &self.before);
        Usage {
            used: *used,
            max,
            largest: largest.to_string(),
            refusals: self.refusals,
            refused: self.refused.to_string(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peak_passes_and_its_refusals_stay() {
        let mut peak = Peak::default();
        peak.note(80, true, &Payer::user("a"));
        peak.note(101, false, &Payer::user("b"));
        for expected in [(80, "User:a"), (10, "User:c")] {
            peak.age();
            peak.note(10, true, &Payer::user("c"));
            let usage = peak.usage(100);
            assert_eq!((usage.used, &*usage.largest), expected);
            assert_eq!((usage.refusals, &*usage.refused), (1, "User:b"));
        }
    }
}
