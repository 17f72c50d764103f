//! Sums of figures that may be unknown in part.

/// A sum of figures that are never negative, such as sizes or lags.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Total {
    Exact(u64),
    /// The sum of the known parts. It is never 0, which would say nothing.
    AtLeast(u64),
    Unknown,
}

impl Total {
    /// The total, given the sum of the known parts.
    pub fn new(known: u64, is_complete: bool) -> Total {
        match known {
            _ if is_complete => Total::Exact(known),
            0 => Total::Unknown,
            _ => Total::AtLeast(known),
        }
    }

    /// The sum of some parts, of which `None` is unknown.
    pub fn of(parts: impl IntoIterator<Item = Option<u64>>) -> Total {
        let (mut known, mut is_complete) = (0_u64, true);
        for part in parts {
            known = known.saturating_add(part.unwrap_or(0));
            is_complete &= part.is_some();
        }
        Total::new(known, is_complete)
    }

    pub fn exact(self) -> Option<u64> {
        match self {
            Total::Exact(sum) => Some(sum),
            Total::AtLeast(_) | Total::Unknown => None,
        }
    }

    /// The sum of the known parts, unless that says nothing.
    pub fn lower_bound(self) -> Option<u64> {
        match self {
            Total::Exact(sum) | Total::AtLeast(sum) => Some(sum),
            Total::Unknown => None,
        }
    }

    /// A key for sorting. An unknown total may be large, so it ranks above an exact 0.
    pub fn rank(self) -> (u64, bool) {
        (self.lower_bound().unwrap_or(0), self.exact().is_none())
    }

    /// The total in words, such as "at least 3 records". `None` if it is unknown.
    pub fn text(self, format: impl Fn(u64) -> String) -> Option<String> {
        match self {
            Total::Exact(sum) => Some(format(sum)),
            Total::AtLeast(sum) => Some(format!("at least {}", format(sum))),
            Total::Unknown => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_part_is_not_zero() {
        for (parts, expected) in [
            (&[][..], Total::Exact(0)),
            (&[Some(0), Some(0)], Total::Exact(0)),
            (&[Some(2), Some(3)], Total::Exact(5)),
            (&[Some(2), None], Total::AtLeast(2)),
            (&[Some(0), None], Total::Unknown),
            (&[None], Total::Unknown),
            (&[Some(u64::MAX), Some(1)], Total::Exact(u64::MAX)),
        ] {
            assert_eq!(Total::of(parts.iter().copied()), expected, "{parts:?}");
        }
    }
}
