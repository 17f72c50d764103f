//! The Gregorian calendar in UTC.

use std::time::{SystemTime, UNIX_EPOCH};

/// Milliseconds since 1970.
pub fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| since.as_millis() as i64)
}

/// Days from 1970 to a date. A year begins in March here, so that the leap day is its last.
pub(super) fn days_of_date(year: i64, month: i64, day: i64) -> i64 {
    let year = if month > 2 { year } else { year - 1 };
    let months_since_march = (month + 9) % 12;
    let day_of_year = (153 * months_since_march + 2) / 5 + day - 1;
    let leap_days = year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
    year * 365 + leap_days + day_of_year - 719_468
}

pub(super) fn days_of_month(year: i64, month: i64) -> i64 {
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
