//! Reads a position in a partition: an offset or a time.

use std::str::FromStr;

use thiserror::Error;

use super::calendar::{date, now_ms};
use super::durations::{DurationError, span};
use super::number::{Decimal, NumberError, integer, normalize};
use super::times::{TimeError, timestamp};

const FORMS: &str =
    "give earliest, latest, an offset, or a time such as 2h-ago or 2026-12-24T18:00";

/// An offset can be a mistaken time only if that time is between Kafka's first release and a year from now. So round numbers that
/// stand for "everything", such as 1000000000 or 9999999999, remain offsets.
const KAFKA_FIRST_RELEASE_MS: i64 = 1_293_840_000_000;
const YEAR_MS: i64 = 365 * 86_400_000;

/// A position in a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Position {
    Earliest,
    Latest,
    Offset(i64),
    /// The first record of this time or later, in milliseconds since 1970.
    Time(i64),
}

/// The reasons why a text is not a valid position.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum PositionError {
    #[error(transparent)]
    Duration(#[from] DurationError),
    #[error(transparent)]
    Time(#[from] TimeError),
    #[error("this is not an offset: {why}. For a Unix time, write @{text}")]
    InvalidOffset { text: String, why: NumberError },
    #[error("an offset cannot be negative: {FORMS}")]
    NegativeOffset,
    #[error("{FORMS}")]
    UnknownWord,
    #[error("the value is missing before this option: {FORMS}")]
    MissingValue,
    #[error("this is a duration: for a time in the past, add -ago, as in 2h-ago")]
    DurationWithoutAgo,
}

/// An offset that was probably meant as a time.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error(
    "the offset {offset} is far beyond the last offset, and looks like the time {}: write {spelling} for that time, or latest for the end",
    date(*ms)
)]
pub(crate) struct TimeAsOffset {
    offset: i64,
    spelling: String,
    ms: i64,
}

#[doc(hidden)]
impl FromStr for Position {
    type Err = PositionError;

    /// Reads `earliest`, `latest`, an offset, or a time such as `2h-ago` or `2026-12-24T18:00`.
    fn from_str(text: &str) -> Result<Position, PositionError> {
        Position::parse_at(text, now_ms())
    }
}

impl Position {
    pub(super) fn parse_at(text: &str, now_ms: i64) -> Result<Position, PositionError> {
        let text = normalize(text);
        if let Some(ago) = duration_before_now(&text) {
            let ago = span(ago).map_err(|why| match is_option(&text) {
                true => PositionError::MissingValue,
                false => PositionError::Duration(why),
            })?;
            let ago_ms = i64::try_from(ago.as_millis()).unwrap_or(i64::MAX);
            return Ok(Position::Time(now_ms.saturating_sub(ago_ms)));
        }
        let is_number = Decimal::read(&text).is_ok_and(|(_, rest)| rest.is_empty());
        match &*text.to_ascii_lowercase() {
            "earliest" | "beginning" | "start" => Ok(Position::Earliest),
            "latest" | "end" => Ok(Position::Latest),
            "now" => Ok(Position::Time(now_ms)),
            _ if is_number => {
                integer(&text)
                    .map(Position::Offset)
                    .map_err(|why| PositionError::InvalidOffset {
                        text: text.clone(),
                        why,
                    })
            }
            _ if integer(&text) == Ok(0) => Ok(Position::Offset(0)),
            _ if integer(&text).is_ok() => Err(PositionError::NegativeOffset),
            _ if !text.contains(|it: char| it.is_ascii_digit()) => Err(PositionError::UnknownWord),
            _ if span(&text).is_ok() => Err(PositionError::DurationWithoutAgo),
            _ => Ok(Position::Time(timestamp(&text)?)),
        }
    }
}

/// True for `--follow` and `-f`. An option that accepts `-2h` takes the next option for its value if its own is missing.
fn is_option(text: &str) -> bool {
    let name = text.trim_start_matches('-');
    name.len() < text.len() && name.starts_with(|it: char| it.is_ascii_alphabetic())
}

/// The duration in `2h-ago` or `2 hours ago`, in Grafana's `now-2h`, and in rpk's `@-2h` or just `-2h`.
fn duration_before_now(text: &str) -> Option<&str> {
    let lowercase = text.to_ascii_lowercase();
    if let Some(duration) = ["-ago", " ago"]
        .iter()
        .find_map(|it| lowercase.strip_suffix(it))
    {
        return Some(&text[..duration.len()]);
    }
    let mut prefixes = ["now-", "now - ", "@-", "-"].iter();
    let duration = prefixes.find_map(|it| lowercase.strip_prefix(it))?;
    let is_negative_offset = integer(text).is_ok();
    (!is_negative_offset).then(|| &text[text.len() - duration.len()..])
}

/// Rejects an offset that is far beyond the `end` of a topic, and is also a recent Unix time or a date such as 20261224 or
/// 20261224180000. It would mean the end, so `topic trim` would delete all records, and a group would skip them.
pub(crate) fn check_offset(offset: i64, end: i64, now_ms: i64) -> Result<(), TimeAsOffset> {
    let recent = KAFKA_FIRST_RELEASE_MS..=now_ms + YEAR_MS;
    let digits = offset.to_string();
    let (day, clock) = digits.split_at(digits.len().min(8));
    let with_clock = match clock.len() {
        2 => Some(format!("{day}T{clock}00")),
        4 | 6 => Some(format!("{day}T{clock}")),
        9 => Some(format!("{day}T{}.{}", &clock[..6], &clock[6..])),
        _ => None,
    };
    let mut spellings = std::iter::once(format!("@{digits}")).chain(with_clock);
    let as_time = spellings.find_map(|spelling| {
        let ms = timestamp(&spelling).ok().filter(|ms| recent.contains(ms))?;
        Some((spelling, ms))
    });
    match as_time.filter(|_| end < offset / 2) {
        None => Ok(()),
        Some((spelling, ms)) => Err(TimeAsOffset {
            offset,
            spelling,
            ms,
        }),
    }
}
