//! Sizes, times and settings as people write and read them.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::ClientError;
use crate::base::text::count;
pub use crate::base::text::duration;

/// Units of sizes, with the number of bytes. As on disks, 1 GB is 1,000,000,000 bytes; 1 GiB is 1,073,741,824.
const SIZES: [(&str, u64); 9] = [
    ("b", 1),
    ("kb", 1_000),
    ("mb", 1_000_000),
    ("gb", 1_000_000_000),
    ("tb", 1_000_000_000_000),
    ("kib", 1 << 10),
    ("mib", 1 << 20),
    ("gib", 1 << 30),
    ("tib", 1 << 40),
];

/// Units of times, with the number of milliseconds.
const TIMES: [(&str, u64); 7] = [
    ("ms", 1),
    ("s", 1_000),
    ("m", 60_000),
    ("min", 60_000),
    ("h", 3_600_000),
    ("d", 86_400_000),
    ("w", 604_800_000),
];

/// Short names of the most common settings of topics.
const SHORT_NAMES: [(&str, &str); 6] = [
    ("retention", "retention.ms"),
    ("size", "retention.bytes"),
    ("cleanup", "cleanup.policy"),
    ("compression", "compression.type"),
    ("max-message", "max.message.bytes"),
    ("min-isr", "min.insync.replicas"),
];

/// Rejects a time such as `6M`. People mean months by it, and minutes would delete nearly all records.
fn check_time_unit(text: &str) -> Result<(), String> {
    let number = text.strip_suffix('M').map(str::trim);
    match number.filter(|it| it.parse::<f64>().is_ok()) {
        Some(number) => Err(format!(
            "the unit M is ambiguous: write {number}min for minutes, or give months in days, such as 180d"
        )),
        None => Ok(()),
    }
}

/// Reads a number with a unit, such as `1.5GB`.
fn with_unit(text: &str, units: &[(&str, u64)]) -> Option<i64> {
    let unit_at = text.find(|c: char| c.is_ascii_alphabetic())?;
    let (number, unit) = text.split_at(unit_at);
    let number: f64 = number.trim().parse().ok()?;
    let unit = unit.to_lowercase();
    let (_, factor) = units.iter().find(|(name, _)| *name == unit)?;
    let value = number * *factor as f64;
    (value.is_finite() && value >= 0.0 && value < i64::MAX as f64).then_some(value as i64)
}

/// Reads a size such as `50MB`, or a number of bytes.
pub fn bytes(text: &str) -> Result<i64, String> {
    let bytes = text
        .parse()
        .ok()
        .or_else(|| with_unit(text.trim_end_matches("/s"), &SIZES));
    bytes
        .filter(|it| *it > 0)
        .ok_or_else(|| "give a size such as 50MB".to_owned())
}

/// Reads a time such as `15min`.
pub fn span(text: &str) -> Result<Duration, String> {
    check_time_unit(text)?;
    let ms = with_unit(text, &TIMES).ok_or("give a time with its unit, such as 90s or 15min")?;
    Ok(Duration::from_millis(ms.unsigned_abs()))
}

/// A number with its noun, such as `1 topic` or `2,000 topics`.
pub fn some(number: usize, noun: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{} {noun}{plural}", count(number as u64))
}

/// A setting from `name=value`. Short names and units work for the settings that have a time or a size.
pub fn setting(text: &str) -> Result<(String, String), ClientError> {
    let (name, value) = text
        .split_once('=')
        .ok_or_else(|| ClientError::Invalid(format!("{text}: give settings as name=value")))?;
    let short = SHORT_NAMES.iter().find(|(short, _)| *short == name);
    let name = short.map_or(name, |(_, long)| long);
    let units: &[_] = match name {
        _ if name.ends_with(".ms") => &TIMES,
        _ if name.ends_with(".bytes") => &SIZES,
        _ => &[],
    };
    if name.ends_with(".ms") {
        check_time_unit(value).map_err(|why| ClientError::Invalid(format!("{text}: {why}")))?;
    }
    // As milliseconds or bytes, `retention=7` or `size=10` would delete all records. Brokers ignore spaces around a number.
    let is_bare = value.trim().parse::<u64>().is_ok_and(|number| number > 0);
    if is_bare && short.is_some() && name.starts_with("retention.") {
        let why = format!("{text}: add a unit, as in retention=7d or size=10GB");
        return Err(ClientError::Invalid(why));
    }
    let number = match value {
        "forever" if ["retention.ms", "log.retention.ms"].contains(&name) => Some(-1),
        _ => with_unit(value, units),
    };
    let number = number.map(|number| number.to_string());
    Ok((name.to_owned(), number.unwrap_or_else(|| value.to_owned())))
}

/// A position in a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Position {
    Earliest,
    Latest,
    Offset(i64),
    /// The first record of this time or later, in milliseconds since 1970.
    Time(i64),
}

impl Position {
    /// Reads `earliest`, `latest`, an offset, or a time such as `2h-ago` or `2026-12-24T18:00`.
    pub fn parse(text: &str) -> Result<Position, String> {
        let ago = text.strip_suffix("-ago");
        ago.map_or(Ok(()), check_time_unit)?;
        if let Some(ms) = ago.and_then(|ago| with_unit(ago, &TIMES)) {
            return Ok(Position::Time(now_ms().saturating_sub(ms)));
        }
        match text {
            "earliest" | "beginning" | "start" => Ok(Position::Earliest),
            "latest" | "end" => Ok(Position::Latest),
            _ => text
                .parse()
                .ok()
                .filter(|offset| *offset >= 0)
                .map(Position::Offset)
                .or_else(|| date_ms(text).map(Position::Time))
                .ok_or_else(|| {
                    "give earliest, latest, an offset, 2h-ago, or a time in UTC like 2026-12-24T18:00"
                        .to_owned()
                }),
        }
    }
}

/// Milliseconds since 1970.
pub fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| since.as_millis() as i64)
}

/// Reads `2026-12-24`, with or without a time in UTC.
pub fn date_ms(text: &str) -> Option<i64> {
    let (date, time) = text.split_once(['T', ' ']).unwrap_or((text, "00:00"));
    let date: Vec<i64> = numbers(date, '-')?;
    let time = time.trim_end_matches('Z');
    let (time, fraction) = time.split_once('.').unwrap_or((time, "0"));
    let is_fraction = fraction.bytes().all(|it| it.is_ascii_digit());
    let ms: i64 = is_fraction.then(|| format!("{fraction:0<3.3}").parse().ok())??;
    let time: Vec<i64> = numbers(time, ':')?;
    let (&[year, month, day], &[hour, minute, ref second @ ..]) = (&date[..], &time[..]) else {
        return None;
    };
    let second = second.first().copied().unwrap_or(0);
    let is_valid = (1970..10_000).contains(&year)
        && (1..=12).contains(&month)
        && (1..=days_of_month(year, month)).contains(&day)
        && time.len() <= 3
        && (0..24).contains(&hour)
        && (0..60).contains(&minute)
        && (0..60).contains(&second);
    let days = is_valid.then(|| days_of_date(year, month, day))?;
    Some(((days * 24 + hour) * 60 + minute) * 60_000 + second * 1000 + ms)
}

fn numbers(text: &str, separator: char) -> Option<Vec<i64>> {
    text.split(separator)
        .map(|part| part.parse().ok())
        .collect()
}

/// Days from 1970 to a date. A year begins in March here, so that the leap day is its last.
fn days_of_date(year: i64, month: i64, day: i64) -> i64 {
    let year = if month > 2 { year } else { year - 1 };
    let months_since_march = (month + 9) % 12;
    let day_of_year = (153 * months_since_march + 2) / 5 + day - 1;
    let leap_days = year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
    year * 365 + leap_days + day_of_year - 719_468
}

fn days_of_month(year: i64, month: i64) -> i64 {
    days_of_date(year + month / 12, month % 12 + 1, 1) - days_of_date(year, month, 1)
}

/// A time in UTC, as in `2026-12-24T18:00:00.123Z`.
pub fn date(ms: i64) -> String {
    let days = ms.div_euclid(86_400_000);
    // 400 years have 146,097 days. The estimate is never too late.
    let (mut year, mut month) = (1969 + (days * 400).div_euclid(146_097), 1);
    while days_of_date(year + 1, 1, 1) <= days {
        year += 1;
    }
    while month < 12 && days_of_date(year, month + 1, 1) <= days {
        month += 1;
    }
    let day = days - days_of_date(year, month, 1) + 1;
    let of_day = ms.rem_euclid(86_400_000);
    let (hour, minute) = (of_day / 3_600_000, of_day / 60_000 % 60);
    let (second, ms) = (of_day / 1000 % 60, of_day % 1000);
    format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{ms:03}Z")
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_have_short_names_and_units() {
        for (text, name, value) in [
            ("retention=3d", "retention.ms", "259200000"),
            ("retention=6m", "retention.ms", "360000"),
            ("retention=6MIN", "retention.ms", "360000"),
            ("retention.ms=-1", "retention.ms", "-1"),
            ("retention.ms=7", "retention.ms", "7"),
            ("retention=forever", "retention.ms", "-1"),
            ("size=1.5GB", "retention.bytes", "1500000000"),
            ("segment.bytes=1GiB", "segment.bytes", "1073741824"),
            ("cleanup=compact", "cleanup.policy", "compact"),
            ("min-isr=2", "min.insync.replicas", "2"),
        ] {
            let found = setting(text).unwrap();
            assert_eq!(found, (name.to_owned(), value.to_owned()));
        }
        for wrong in [
            "retention",
            "retention=7",
            "retention=7 ",
            "size=10",
            "retention=6M",
            "segment.ms=1.5 M",
        ] {
            assert!(setting(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn positions_are_offsets_or_times() {
        for (text, expected) in [
            ("earliest", Position::Earliest),
            ("17", Position::Offset(17)),
            ("2024-02-29T12:00", Position::Time(1_709_208_000_000)),
            ("2000-03-01", Position::Time(951_868_800_000)),
        ] {
            assert_eq!(Position::parse(text), Ok(expected));
        }
        let hour = now_ms() - 3_600_000;
        assert!(
            matches!(Position::parse("1h-ago"), Ok(Position::Time(at)) if (hour..hour + 60_000).contains(&at))
        );
        for wrong in [
            "-1",
            "2h",
            "6M-ago",
            "2024-13-01",
            "tomorrow",
            "9223372036854775807-03-01",
        ] {
            assert!(Position::parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn dates_are_read_as_they_are_written() {
        for ms in (0..4_000_000_000_000).step_by(12_345_678_901) {
            let text = date(ms);
            assert_eq!(date_ms(&text[..19]), Some(ms - ms % 1000), "{text}");
        }
    }

    #[test]
    fn only_dates_that_exist_are_read_or_written() {
        assert_eq!(date(-1), "1969-12-31T23:59:59.999Z");
        assert_eq!(date(i64::MAX), "292278994-08-17T07:12:55.807Z");
        assert_eq!(date_ms("2024-02-29"), Some(1_709_164_800_000));
        for wrong in ["2026-02-29", "2026-04-31", "2026-12-24T18:00:00:00"] {
            assert_eq!(date_ms(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn figures_are_short() {
        assert_eq!(size(999), "999 B");
        let limits = [10 << 20, 500 << 20, 16_000_000, 1_000_000_000, 0].map(size_limit);
        assert_eq!(limits, ["10 MiB", "500 MiB", "16 MB", "1.0 GB", "0 B"]);
        assert_eq!(size(1_234_567), "1.2 MB");
        assert_eq!(size(640_000_000_000), "640 GB");
        assert_eq!(duration(604_800_000), "7 d");
        assert_eq!(duration(129_600_000), "36 h");
        assert_eq!(duration(5_400_000), "90 min");
        assert_eq!(duration(200_000), "3 min");
    }
}
