//! Reads points in time: RFC 3339 and its relatives, the output of `date` in English, and Unix times.
//!
//! These formats have the same fields in different orders. So the parser recognizes each field by its form, and requires that it
//! appears once. It rejects the formats in which the order matters, such as `01/02/2026`.

use thiserror::Error;

use super::calendar::{days_of_date, days_of_month};
use super::number::{normalize, split_digits, split_while};

const EXAMPLE: &str = "write a time such as 2026-12-24T18:00:00Z";

const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

/// From the weekday of 1970-01-01 on.
const WEEKDAYS: [&str; 7] = [
    "thursday",
    "friday",
    "saturday",
    "sunday",
    "monday",
    "tuesday",
    "wednesday",
];

/// Abbreviations that have one meaning in the time zone database, with their offset in hours. CST, CDT, IST and PST have several.
const ZONES: [(&str, i64); 24] = [
    ("Z", 0),
    ("UT", 0),
    ("UTC", 0),
    ("GMT", 0),
    ("WET", 0),
    ("WEST", 1),
    ("BST", 1),
    ("CET", 1),
    ("CEST", 2),
    ("EET", 2),
    ("EEST", 3),
    ("MSK", 3),
    ("HKT", 8),
    ("JST", 9),
    ("KST", 9),
    ("AEST", 10),
    ("AEDT", 11),
    ("NZST", 12),
    ("NZDT", 13),
    ("EDT", -4),
    ("EST", -5),
    ("MDT", -6),
    ("MST", -7),
    ("PDT", -7),
];

/// The reasons why a text is not a valid point in time.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum TimeError {
    #[error("unexpected {0:?}: {EXAMPLE}")]
    Unexpected(String),
    #[error("the {0} is missing: {EXAMPLE}")]
    MissingField(&'static str),
    #[error("the {0} is given twice: {EXAMPLE}")]
    RepeatedField(&'static str),
    #[error("the order of the day and the month is ambiguous: {EXAMPLE}")]
    AmbiguousOrder,
    #[error("the date {year:04}-{month:02}-{day:02} does not exist")]
    NoSuchDate { year: i64, month: i64, day: i64 },
    #[error("the weekday does not match the date")]
    WrongWeekday,
    #[error("the time is before 1970")]
    Before1970,
    #[error("the time of day must be between 00:00:00 and 23:59:59")]
    TimeOutOfRange,
    #[error("AM and PM need an hour from 1 to 12")]
    NotTwelveHourClock,
    #[error("a time zone offset needs a time of day before it: {EXAMPLE}")]
    OffsetWithoutTime,
    #[error("the time zone offset is out of range")]
    OffsetOutOfRange,
    #[error("the offset does not match the time zone {0}")]
    ZoneMismatch(String),
    #[error(
        "the time zone {0} is ambiguous or unknown: give an offset such as -08:00, as `date -Iseconds` does"
    )]
    UnknownZone(String),
    #[error("for a Unix time, write @{0}")]
    UnmarkedUnixTime(String),
    #[error(
        "the unit of this Unix time is unclear: give 10 digits for seconds, or 13 for milliseconds"
    )]
    UnclearUnixUnit,
}

/// Reads a point in time, and returns milliseconds since 1970. A time without a zone is in UTC, and a date without a time is midnight.
pub fn timestamp(text: &str) -> Result<i64, TimeError> {
    let text = normalize(text);
    // Kafka's log has its times in brackets.
    let unbracketed = text.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
    let mut rest = unbracketed.unwrap_or(&text);
    // `date` and rpk write `@`, and kcat `s@` or `e@`.
    if let Some(marked) = ["@", "s@", "e@"]
        .iter()
        .find_map(|it| rest.strip_prefix(it))
    {
        match unix_time(marked) {
            Some(ms) => return ms,
            None => rest = marked,
        }
    }
    let mut fields = Fields::default();
    while !rest.is_empty() {
        rest = fields.read(rest)?.trim_start_matches([' ', ',']);
    }
    fields.timestamp()
}

/// The number of digits tells the unit. Returns `None` if the text is not a number, or has the eight digits of a date.
fn unix_time(text: &str) -> Option<Result<i64, TimeError>> {
    let (digits, rest) = split_digits(text);
    let (fraction, rest) = rest.strip_prefix('.').map_or(("", rest), split_digits);
    let number: i128 = digits.parse().ok().filter(|_| rest.is_empty())?;
    Some(match digits.len() {
        _ if number == 0 => Ok(fraction_ms(fraction)),
        8 if fraction.is_empty() => return None,
        10 => Ok(number as i64 * 1000 + fraction_ms(fraction)),
        13 => Ok(number as i64),
        16 => Ok((number / 1_000) as i64),
        19 => Ok((number / 1_000_000) as i64),
        _ => Err(TimeError::UnclearUnixUnit),
    })
}

/// The milliseconds in the digits after the decimal point of a second.
fn fraction_ms(digits: &str) -> i64 {
    value(&format!("{digits:0<3.3}"))
}

/// The value of a few digits.
fn value(digits: &str) -> i64 {
    digits.parse().unwrap_or(0)
}

#[derive(Default)]
struct Fields<'a> {
    year: Option<i64>,
    month: Option<i64>,
    day: Option<i64>,
    weekday: Option<usize>,
    /// The hour, the minute, the second and the millisecond.
    clock: Option<[i64; 4]>,
    is_pm: Option<bool>,
    offset_minutes: Option<i64>,
    zone: Option<&'a str>,
}

impl<'a> Fields<'a> {
    /// Reads the field at the start of the text, and returns the rest.
    fn read(&mut self, text: &'a str) -> Result<&'a str, TimeError> {
        match text.as_bytes()[0] {
            b'0'..=b'9' => self.read_number(text),
            b'A'..=b'Z' | b'a'..=b'z' => self.read_word(text),
            b'+' | b'-' => self.read_offset(text),
            // Java and JavaScript add the name of the zone to the offset.
            b'[' | b'(' if self.has_zone() && text.find([']', ')']) == Some(text.len() - 1) => {
                Ok("")
            }
            _ => Err(unexpected(text)),
        }
    }

    fn has_zone(&self) -> bool {
        self.offset_minutes.is_some() || self.zone.is_some()
    }

    fn read_number(&mut self, text: &'a str) -> Result<&'a str, TimeError> {
        let (digits, rest) = split_digits(text);
        match (digits.len(), rest.chars().next()) {
            (1 | 2, Some(':')) => return self.read_clock(text),
            (4, Some(separator @ ('-' | '/'))) => {
                let (month, rest) =
                    short_number_after(separator, rest).ok_or_else(|| unexpected(rest))?;
                let (day, rest) =
                    short_number_after(separator, rest).ok_or(TimeError::MissingField("day"))?;
                self.set_date([value(digits), month, day])?;
                return Ok(rest);
            }
            (1 | 2, Some('-' | '/' | '.')) if self.day.is_none() => {
                return Err(TimeError::AmbiguousOrder);
            }
            (8, _) => self.set_date([&digits[..4], &digits[4..6], &digits[6..]].map(value))?,
            (4, _) => set(&mut self.year, value(digits), "year")?,
            (1 | 2, _) if self.day.is_none() => self.day = Some(value(digits)),
            (9.., _) => return Err(TimeError::UnmarkedUnixTime(digits.to_owned())),
            _ => return Err(unexpected(text)),
        }
        Ok(rest)
    }

    fn set_date(&mut self, [year, month, day]: [i64; 3]) -> Result<(), TimeError> {
        set(&mut self.year, year, "year")?;
        set(&mut self.month, month, "month")?;
        set(&mut self.day, day, "day")
    }

    /// Reads `18:00:05.123` or `180005.123`. The parts from the minute on are optional.
    fn read_clock(&mut self, text: &'a str) -> Result<&'a str, TimeError> {
        let (digits, mut rest) = split_digits(text);
        let mut parts = match digits.len() {
            1 | 2 => vec![value(digits)],
            4 | 6 => Vec::from_iter(
                (0..digits.len())
                    .step_by(2)
                    .map(|at| value(&digits[at..at + 2])),
            ),
            _ => return Err(unexpected(text)),
        };
        while parts.len() < 3
            && let Some((part, after)) = short_number_after(':', rest)
        {
            parts.push(part);
            rest = after;
        }
        if parts.len() == 3
            && let Some((fraction, after)) = rest.strip_prefix(['.', ',']).map(split_digits)
        {
            parts.push(fraction_ms(fraction));
            rest = after;
        }
        let clock = std::array::from_fn(|at| parts.get(at).copied().unwrap_or(0));
        set(&mut self.clock, clock, "time of day")?;
        Ok(rest)
    }

    /// Reads `+01:00`, `+0100` or `+01`.
    fn read_offset(&mut self, text: &'a str) -> Result<&'a str, TimeError> {
        let sign = if text.starts_with('-') { -1 } else { 1 };
        let (digits, rest) = split_digits(&text[1..]);
        let (hours, (minutes, rest)) = match digits.len() {
            1 | 2 => (
                value(digits),
                short_number_after(':', rest).unwrap_or((0, rest)),
            ),
            4 => (value(&digits[..2]), (value(&digits[2..]), rest)),
            _ => return Err(unexpected(text)),
        };
        // In `2026-12-24-10:00`, the last part is more likely a time of day than an offset.
        if self.clock.is_none() {
            return Err(TimeError::OffsetWithoutTime);
        }
        if hours > 14 || minutes > 59 {
            return Err(TimeError::OffsetOutOfRange);
        }
        // Go prints the offset twice for a zone that has no abbreviation.
        let offset = sign * (hours * 60 + minutes);
        if self.offset_minutes != Some(offset) {
            set(&mut self.offset_minutes, offset, "time zone offset")?;
        }
        Ok(rest)
    }

    fn read_word(&mut self, text: &'a str) -> Result<&'a str, TimeError> {
        let (word, rest) = split_while(text, |it| it.is_ascii_alphabetic());
        let lowercase = word.to_ascii_lowercase();
        let is_name = |name: &&str| lowercase.len() >= 3 && name.starts_with(&lowercase);
        let is_abbreviation =
            (3..=5).contains(&word.len()) && word.bytes().all(|it| it.is_ascii_uppercase());
        if let Some(month) = MONTHS.iter().position(is_name) {
            set(&mut self.month, month as i64 + 1, "month")?;
        } else if let Some(weekday) = WEEKDAYS.iter().position(is_name) {
            set(&mut self.weekday, weekday, "weekday")?;
        } else {
            match &*lowercase {
                "t" if !rest.is_empty() => return self.read_clock(rest),
                "am" | "pm" => set(&mut self.is_pm, lowercase == "pm", "AM or PM")?,
                "utc" | "gmt" if rest.starts_with(['+', '-']) => return self.read_offset(rest),
                _ if is_abbreviation || zone_minutes(word).is_some() => {
                    set(&mut self.zone, word, "time zone")?
                }
                _ => return Err(unexpected(word)),
            }
        }
        Ok(rest)
    }

    fn timestamp(&self) -> Result<i64, TimeError> {
        let ms = self.days()? * 86_400_000 + self.time_of_day_ms()?
            - self.zone_offset_minutes()? * 60_000;
        match ms {
            0.. => Ok(ms),
            _ => Err(TimeError::Before1970),
        }
    }

    fn days(&self) -> Result<i64, TimeError> {
        let month = self.month.ok_or(TimeError::MissingField("date"))?;
        let day = self.day.ok_or(TimeError::MissingField("day"))?;
        let year = self.year.ok_or(TimeError::MissingField("year"))?;
        if !(1..=12).contains(&month) || !(1..=days_of_month(year, month)).contains(&day) {
            return Err(TimeError::NoSuchDate { year, month, day });
        }
        let days = days_of_date(year, month, day);
        match self
            .weekday
            .is_none_or(|it| it as i64 == days.rem_euclid(7))
        {
            true => Ok(days),
            false => Err(TimeError::WrongWeekday),
        }
    }

    fn time_of_day_ms(&self) -> Result<i64, TimeError> {
        let [hour, minute, second, ms] = self.clock.unwrap_or_default();
        let hour = match self.is_pm {
            None => hour,
            Some(is_pm) if (1..=12).contains(&hour) => hour % 12 + if is_pm { 12 } else { 0 },
            Some(_) => return Err(TimeError::NotTwelveHourClock),
        };
        match hour < 24 && minute < 60 && second < 60 {
            true => Ok(((hour * 60 + minute) * 60 + second) * 1000 + ms),
            false => Err(TimeError::TimeOutOfRange),
        }
    }

    fn zone_offset_minutes(&self) -> Result<i64, TimeError> {
        let Some(zone) = self.zone else {
            return Ok(self.offset_minutes.unwrap_or(0));
        };
        match (self.offset_minutes, zone_minutes(zone)) {
            (Some(offset), Some(named)) if offset != named => {
                Err(TimeError::ZoneMismatch(zone.to_owned()))
            }
            (Some(minutes), _) | (None, Some(minutes)) => Ok(minutes),
            (None, None) => Err(TimeError::UnknownZone(zone.to_owned())),
        }
    }
}

fn zone_minutes(name: &str) -> Option<i64> {
    let zone = ZONES.iter().find(|it| it.0.eq_ignore_ascii_case(name));
    zone.map(|(_, hours)| hours * 60)
}

/// The one or two digits after a separator, and the rest.
fn short_number_after(separator: char, text: &str) -> Option<(i64, &str)> {
    let (digits, rest) = split_digits(text.strip_prefix(separator)?);
    (1..=2)
        .contains(&digits.len())
        .then(|| (value(digits), rest))
}

fn set<T>(field: &mut Option<T>, value: T, name: &'static str) -> Result<(), TimeError> {
    match field.replace(value) {
        None => Ok(()),
        Some(_) => Err(TimeError::RepeatedField(name)),
    }
}

fn unexpected(text: &str) -> TimeError {
    TimeError::Unexpected(text.to_owned())
}
