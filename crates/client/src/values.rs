//! Sizes, times and settings as people write and read them.
//!
//! Each kind of value has one parser, which all commands and the console share. A parser returns the exact value or an error that names
//! the cause, and never guesses. docs/reference/command-line.md lists the spellings.

mod calendar;
mod durations;
mod number;
mod position;
mod settings;
mod sizes;
#[cfg(test)]
mod tests;
mod times;

pub use calendar::{date, now_ms};
pub use durations::{
    DurationError, fractional_millis, positive_seconds, span, span_or_seconds, whole_millis,
    whole_seconds,
};
pub use number::{NumberError, integer};
pub(crate) use position::check_offset;
pub use position::{Position, PositionError};
pub use settings::{is_topic_setting, setting};
pub use sizes::{SizeError, byte_count, bytes, event_rate, whole_event_rate};
pub use times::{TimeError, timestamp};

use crate::base::text::count;
pub use crate::base::text::duration;

/// A number with its noun, such as `1 topic` or `2,000 topics`.
pub fn some(number: usize, noun: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{} {noun}{plural}", count(number as u64))
}

/// A size with at most three digits, such as `1.2 GB`.
pub fn size(bytes: u64) -> String {
    let units = ["B", "kB", "MB", "GB", "TB", "PB"];
    let (mut value, mut unit) = (bytes as f64, 0);
    while value >= 999.5 && unit + 1 < units.len() {
        value /= 1000.0;
        unit += 1;
    }
    let decimals = usize::from(unit > 0 && value < 9.95);
    format!("{value:.decimals$} {}", units[unit])
}

/// Like [`size`], but a whole number of a binary unit is shown as that, such as `10 MiB`.
pub fn size_limit(bytes: u64) -> String {
    let units = [
        ("TiB", 1 << 40),
        ("GiB", 1 << 30),
        ("MiB", 1 << 20),
        ("KiB", 1 << 10),
    ];
    let is_decimal = bytes.is_multiple_of(1_000_000);
    let binary = units
        .into_iter()
        .find(|(_, unit)| bytes.is_multiple_of(*unit) && (1..1024).contains(&(bytes / unit)));
    match binary {
        Some((name, unit)) if !is_decimal => format!("{} {name}", bytes / unit),
        _ => size(bytes),
    }
}
