//! The least and the greatest number that a schema allows. Floats alone cannot tell large integers apart, such as 2^63 and 2^63-1.

use std::fmt;

use crate::json::{Decimal, Json};

pub(super) fn decimal(value: &Json) -> Option<Decimal> {
    match value {
        Json::Number(text) => Decimal::parse(text).map(Decimal::reduced),
        _ => None,
    }
}

/// Infinite if the schema has none.
#[derive(Clone, Copy)]
pub(super) struct Bound {
    pub value: Number,
    pub is_exclusive: bool,
    /// See [`Number::is_exact`].
    pub is_exact: bool,
}

/// Integers of up to 30 digits compare exactly.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub(super) struct Number {
    nearest: f64,
    /// The whole number that `nearest` lacks.
    rest: i64,
}

impl Number {
    pub(super) const LOWEST: Number = Number {
        nearest: f64::NEG_INFINITY,
        rest: 0,
    };
    pub(super) const HIGHEST: Number = Number {
        nearest: f64::INFINITY,
        rest: 0,
    };

    pub(super) fn of(value: &Json) -> Option<Number> {
        let Json::Number(text) = value else {
            return None;
        };
        let mut number = Number {
            nearest: text.parse().ok()?,
            rest: 0,
        };
        if number.is_coarse() {
            let Decimal {
                digits, exponent, ..
            } = Decimal::parse(text)?;
            let len = usize::try_from(digits.len() as i64 + exponent).ok()?;
            let whole: i128 = format!("{digits:0<len$.len$}").parse().ok()?;
            number.rest = (whole * number.nearest.signum() as i128 - number.nearest as i128) as i64;
        }
        Some(number)
    }

    /// True if this value equals every other exact value that has the same [`Number`]. A float distinguishes 15 digits, so it takes
    /// 0.99999999999999999999 for 1, and it takes 1e-400 for 0.
    pub(super) fn is_exact(value: &Json) -> bool {
        let both = Number::of(value).zip(decimal(value));
        both.is_some_and(|(number, decimal)| {
            decimal.digits.is_empty()
                || decimal.digits.len() <= f64::DIGITS as usize && number.nearest.is_normal()
                || decimal.exponent >= 0 && number.nearest.abs() <= 1e30
        })
    }

    pub(super) fn is_finite(self) -> bool {
        self.nearest.is_finite()
    }

    /// From 2^53 on, several integers share a float.
    fn is_coarse(self) -> bool {
        (9e15..=1e30).contains(&self.nearest.abs())
    }
}

impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_coarse() {
            write!(f, "{}", self.nearest as i128 + i128::from(self.rest))
        } else {
            write!(f, "{}", self.nearest)
        }
    }
}

impl fmt::Display for Bound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.is_exclusive {
            _ if !self.value.is_finite() => f.write_str("missing"),
            true => write!(f, "{} (exclusive)", self.value),
            false => write!(f, "{}", self.value),
        }
    }
}
