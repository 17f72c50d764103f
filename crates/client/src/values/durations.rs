//! Reads durations.

use std::str::FromStr;
use std::time::Duration;

use thiserror::Error;

use super::number::{Decimal, NumberError, narrow, normalize, split_while};

/// A unit of time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Unit {
    nanos: u64,
    /// The first name is for messages.
    names: &'static [&'static str],
}

const fn unit(nanos: u64, names: &'static [&'static str]) -> Unit {
    Unit { nanos, names }
}

const NANOSECOND: Unit = unit(1, &["nanoseconds", "nanosecond", "ns"]);
pub(super) const MICROSECOND: Unit = unit(
    1_000,
    &[
        "microseconds",
        "microsecond",
        "us",
        "usec",
        "\u{b5}s",
        "\u{3bc}s",
    ],
);
pub(super) const MILLISECOND: Unit = unit(
    1_000_000,
    &[
        "milliseconds",
        "millisecond",
        "millis",
        "msec",
        "msecs",
        "ms",
    ],
);
pub(super) const SECOND: Unit = unit(1_000_000_000, &["seconds", "second", "secs", "sec", "s"]);
pub(super) const MINUTE: Unit = unit(
    60 * SECOND.nanos,
    &["minutes", "minute", "mins", "min", "m"],
);
pub(super) const HOUR: Unit = unit(60 * MINUTE.nanos, &["hours", "hour", "hrs", "hr", "h"]);
const DAY: Unit = unit(24 * HOUR.nanos, &["days", "day", "d"]);
const WEEK: Unit = unit(7 * DAY.nanos, &["weeks", "week", "wks", "wk", "w"]);

const UNITS: [Unit; 8] = [
    WEEK,
    DAY,
    HOUR,
    MINUTE,
    SECOND,
    MILLISECOND,
    MICROSECOND,
    NANOSECOND,
];

const CALENDAR_UNITS: [&str; 9] = [
    "mo", "mon", "month", "months", "y", "yr", "yrs", "year", "years",
];

/// The reasons why a text is not a valid duration.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum DurationError {
    #[error(transparent)]
    Number(#[from] NumberError),
    #[error("a number is missing: give a duration such as 90s or 15min")]
    NoNumber,
    #[error("a unit is missing: write each number with its unit, as in 90s or 1h30min")]
    NoUnit,
    #[error("unknown unit {0:?}: use ms, s, min, h, d or w")]
    UnknownUnit(String),
    #[error("the unit M is ambiguous: write min for minutes, or give months in days, such as 180d")]
    AmbiguousM,
    #[error("months and years have no fixed length: give them in days, such as 180d")]
    NoFixedLength,
    #[error("give each unit once, from the largest to the smallest")]
    UnitOrder,
    #[error("unexpected {0:?}: an ISO 8601 duration has the form P1DT2H30M15S")]
    MisplacedIsoUnit(String),
    #[error("a duration with a colon is ambiguous: write units, as in 1h30min")]
    Colon,
    #[error("unexpected {0:?} after a number")]
    TextAfterNumber(String),
    #[error("unexpected {0:?} after the duration")]
    TrailingText(String),
    #[error("give a whole number of {unit}")]
    Fraction { unit: &'static str },
    #[error("give at least one second")]
    BelowOneSecond,
}

/// Reads a duration such as `15min`, `1h30m`, `2 days` or `PT15M`. Only `0` needs no unit.
pub fn span(text: &str) -> Result<Duration, DurationError> {
    read(&normalize(text), None)
}

/// The same for an option in which a number without a unit means seconds.
pub fn span_or_seconds(text: &str) -> Result<Duration, DurationError> {
    read(&normalize(text), Some(SECOND))
}

/// Reads a duration for an option that counts whole seconds.
pub fn whole_seconds<T: FromStr + TryFrom<i64>>(text: &str) -> Result<T, DurationError> {
    count_of(SECOND, text)
}

/// Like [`whole_seconds`], but rejects 0.
pub fn positive_seconds(text: &str) -> Result<u64, DurationError> {
    match whole_seconds(text)? {
        0 => Err(DurationError::BelowOneSecond),
        seconds => Ok(seconds),
    }
}

/// Reads a duration for an option that counts whole milliseconds.
pub fn whole_millis<T: FromStr + TryFrom<i64>>(text: &str) -> Result<T, DurationError> {
    count_of(MILLISECOND, text)
}

/// Reads a duration for an option in milliseconds that can have a fraction.
pub fn fractional_millis(text: &str) -> Result<f64, DurationError> {
    let text = normalize(text);
    let in_millis = |it: Duration| it.as_nanos() as f64 / MILLISECOND.nanos as f64;
    (text.parse()).or_else(|_| read(&text, Some(MILLISECOND)).map(in_millis))
}

/// The number of these units in a duration. A number without a unit is that number already.
pub(super) fn count_of<T: FromStr + TryFrom<i64>>(
    unit: Unit,
    text: &str,
) -> Result<T, DurationError> {
    let text = normalize(text);
    if let Ok(plain) = text.parse() {
        return Ok(plain);
    }
    let (nanos, step) = (read(&text, Some(unit))?.as_nanos(), u128::from(unit.nanos));
    // Kafka cannot measure the fraction of a millisecond. But 0 has a meaning of its own in many settings.
    let is_negligible = unit == MILLISECOND && nanos > step;
    match nanos % step == 0 || is_negligible {
        true => Ok(narrow(nanos / step)?),
        false => Err(DurationError::Fraction {
            unit: unit.names[0],
        }),
    }
}

fn read(text: &str, default_unit: Option<Unit>) -> Result<Duration, DurationError> {
    if !text.contains(|it: char| it.is_ascii_digit()) {
        return Err(DurationError::NoNumber);
    }
    let nanos = match (
        text.strip_prefix(['P', 'p']),
        Decimal::read(text),
        default_unit,
    ) {
        (Some(period), ..) => read_iso(period)?,
        (None, Ok((number, "")), _) if number.is_zero() => 0,
        (None, Ok((number, "")), Some(unit)) => number.unambiguous()?.times(unit.nanos),
        _ => read_parts(text, named_unit)?,
    };
    match nanos / u128::from(MILLISECOND.nanos) <= i64::MAX as u128 {
        true => Ok(Duration::from_nanos_u128(nanos)),
        false => Err(NumberError::TooLarge.into()),
    }
}

/// Adds up numbers with units, as in `1h 30min`. `unit_of` gets each unit's name, and the previous unit.
fn read_parts(
    mut text: &str,
    unit_of: fn(&str, Option<Unit>) -> Result<Unit, DurationError>,
) -> Result<u128, DurationError> {
    let (mut nanos, mut previous) = (0, None::<Unit>);
    loop {
        let (number, rest) = Decimal::read(text)?;
        let (name, rest) = split_while(rest, char::is_alphabetic);
        let unit = match name {
            "" if rest.starts_with(':') => Err(DurationError::Colon),
            "" if !rest.is_empty() => Err(DurationError::TextAfterNumber(rest.to_owned())),
            "" => Err(DurationError::NoUnit),
            _ => unit_of(name, previous),
        }?;
        if previous.is_some_and(|it| it.nanos <= unit.nanos) {
            return Err(DurationError::UnitOrder);
        }
        (nanos, previous) = (nanos + number.times(unit.nanos), Some(unit));
        if rest.is_empty() {
            return Ok(nanos);
        }
        text = rest.strip_prefix(", ").unwrap_or(rest).trim_start();
        text = text.strip_prefix("and ").unwrap_or(text);
        if !text.starts_with(|it: char| it.is_ascii_digit()) {
            return Err(DurationError::TrailingText(rest.trim_start().to_owned()));
        }
    }
}

fn named_unit(name: &str, previous: Option<Unit>) -> Result<Unit, DurationError> {
    // People mean months by `6M`, and minutes would delete nearly all records.
    if name == "M" && previous != Some(HOUR) {
        return Err(DurationError::AmbiguousM);
    }
    let lowercase = name.to_lowercase();
    match UNITS.into_iter().find(|it| it.names.contains(&&*lowercase)) {
        Some(unit) => Ok(unit),
        None if CALENDAR_UNITS.contains(&&*lowercase) => Err(DurationError::NoFixedLength),
        None => Err(DurationError::UnknownUnit(name.to_owned())),
    }
}

/// Reads the part of an ISO 8601 duration after its `P`. There, `M` means months before the `T`, and minutes after it.
fn read_iso(period: &str) -> Result<u128, DurationError> {
    // The standard allows a decimal comma, and has no thousands separators.
    let period = period.to_ascii_uppercase().replace(',', ".");
    let (days, time) = period.split_once('T').unwrap_or((&period, ""));
    let of_days = |name: &str, _| match name {
        "W" => Ok(WEEK),
        "D" => Ok(DAY),
        "Y" | "M" => Err(DurationError::NoFixedLength),
        _ => Err(DurationError::MisplacedIsoUnit(name.to_owned())),
    };
    let of_time = |name: &str, _| match name {
        "H" => Ok(HOUR),
        "M" => Ok(MINUTE),
        "S" => Ok(SECOND),
        _ => Err(DurationError::MisplacedIsoUnit(name.to_owned())),
    };
    match (days, time) {
        (_, "") => read_parts(days, of_days),
        ("", _) => read_parts(time, of_time),
        _ => Ok(read_parts(days, of_days)? + read_parts(time, of_time)?),
    }
}
