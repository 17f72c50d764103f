//! Reads sizes and rates.

use std::num::NonZeroU32;
use std::str::FromStr;

use thiserror::Error;

use super::number::{Decimal, NumberError, narrow, normalize};

/// The prefixes of units, from the smallest: the letter, the decimal name and the binary name.
const PREFIXES: [[&str; 3]; 5] = [
    ["k", "kilo", "kibi"],
    ["m", "mega", "mebi"],
    ["g", "giga", "gibi"],
    ["t", "tera", "tebi"],
    ["p", "peta", "pebi"],
];

const PER_SECOND: [&str; 4] = ["/s", "/sec", "/second", "per second"];

/// The reasons why a text is not a valid size or rate.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum SizeError {
    #[error(transparent)]
    Number(#[from] NumberError),
    #[error("{0}: give a size such as 50MB")]
    NoDigits(NumberError),
    #[error("unknown unit {0:?}: use B, kB, MB, GB or TB, or KiB, MiB, GiB or TiB")]
    UnknownUnit(String),
    #[error("the unit {0:?} can mean bits: give bytes, as in 10MB")]
    BitUnit(String),
    #[error("{0:?} is the unit of a rate: give a size, as in 10MB")]
    RateAsSize(String),
    #[error("the size is less than one byte")]
    BelowOneByte,
    #[error("unknown unit {0:?}: give a number per second, such as 500 or 10k")]
    UnknownRateUnit(String),
    #[error("give the rate per second")]
    NotPerSecond,
    #[error("give a rate above 0, such as 50MB")]
    RateNotPositive,
    #[error("give a whole number from 1 to {}", u32::MAX)]
    RateNotWhole,
}

/// Reads a size such as `50MB`, `1Gi` or `1,024`. As on disks and in Kubernetes, `1G` is 10⁹ bytes and `1Gi` is 2³⁰ bytes.
pub fn byte_count<T: FromStr + TryFrom<i64>>(text: &str) -> Result<T, SizeError> {
    let text = normalize(text);
    text.parse().or_else(|_| Ok(narrow(read_size(&text)?)?))
}

/// Reads bytes per second, with or without `/s`. The rate can be 0.
pub(super) fn byte_rate(text: &str) -> Result<i64, SizeError> {
    byte_count(without_per_second(&normalize(text))?)
}

/// Reads a limit in bytes per second, such as `50MB` or `50MB/s`.
pub fn bytes(text: &str) -> Result<i64, SizeError> {
    match byte_rate(text)? {
        ..=0 => Err(SizeError::RateNotPositive),
        rate => Ok(rate),
    }
}

/// Reads records or requests per second, such as `0.5`, `10,000/s` or `10k`.
pub fn event_rate(text: &str) -> Result<f64, SizeError> {
    const MILLIONTHS: u64 = 1_000_000;
    let text = normalize(text);
    let text = without_per_second(&text)?;
    if let Ok(plain) = text.parse() {
        return Ok(plain);
    }
    let (number, unit) = Decimal::read(text)?;
    let factor = match unit {
        "" => 1,
        "k" | "K" => 1_000,
        "M" => 1_000_000,
        _ => return Err(SizeError::UnknownRateUnit(unit.to_owned())),
    };
    Ok(number.times(factor * MILLIONTHS) as f64 / MILLIONTHS as f64)
}

/// Like [`event_rate`], for an option that takes only whole numbers above 0.
pub fn whole_event_rate(text: &str) -> Result<NonZeroU32, SizeError> {
    let text = normalize(text);
    if let Ok((number, "")) = Decimal::read(without_per_second(&text)?) {
        number.unambiguous()?;
    }
    let rate = event_rate(&text)?;
    let whole = NonZeroU32::new(rate as u32).filter(|it| f64::from(it.get()) == rate);
    whole.ok_or(SizeError::RateNotWhole)
}

fn without_per_second(text: &str) -> Result<&str, SizeError> {
    let lowercase = text.to_ascii_lowercase();
    match PER_SECOND.iter().find(|it| lowercase.ends_with(**it)) {
        Some(suffix) => Ok(text[..text.len() - suffix.len()].trim_end()),
        None if text.contains('/') => Err(SizeError::NotPerSecond),
        None => Ok(text),
    }
}

fn read_size(text: &str) -> Result<u128, SizeError> {
    let (number, unit) =
        Decimal::read(text).map_err(|why| match text.contains(char::is_numeric) {
            true => SizeError::Number(why),
            false => SizeError::NoDigits(why),
        })?;
    if unit.is_empty() {
        return Ok(number.integer()?.into());
    }
    let factor = bytes_in(&unit.to_ascii_lowercase()).ok_or_else(|| unknown_unit(unit))?;
    match number.times(factor) {
        0 if !number.is_zero() => Err(SizeError::BelowOneByte),
        bytes => Ok(bytes),
    }
}

fn bytes_in(unit: &str) -> Option<u64> {
    let mut suffixes = ["bytes", "byte", "b"].into_iter();
    let prefix = suffixes
        .find_map(|it| unit.strip_suffix(it))
        .unwrap_or(unit);
    if prefix.is_empty() {
        return Some(1);
    }
    (1..)
        .zip(PREFIXES)
        .find_map(|(power, [letter, decimal, binary])| {
            let is_decimal = prefix == letter || prefix == decimal;
            let is_binary = prefix.strip_suffix('i') == Some(letter) || prefix == binary;
            (is_decimal.then(|| 1000_u64.pow(power))).or(is_binary.then(|| 1024_u64.pow(power)))
        })
}

fn unknown_unit(unit: &str) -> SizeError {
    let lowercase = unit.to_ascii_lowercase();
    if lowercase.contains("bit") || lowercase.ends_with("bps") {
        SizeError::BitUnit(unit.to_owned())
    } else if unit.contains('/') {
        SizeError::RateAsSize(unit.to_owned())
    } else {
        SizeError::UnknownUnit(unit.to_owned())
    }
}
