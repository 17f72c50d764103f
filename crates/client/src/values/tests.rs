use std::fmt::{Debug, Display};
use std::str::FromStr;

use super::*;
use crate::base::testing::Random;

/// 2026-12-24T18:00:00Z, a Thursday.
const EVENING: i64 = 1_798_135_200_000;
const HOUR: i64 = 3_600_000;

/// Each row has spellings, separated by `|`, and their value.
#[track_caller]
fn check<T: PartialEq + Debug, E: PartialEq + Debug>(
    parse: impl Fn(&str) -> Result<T, E>,
    rows: &[(&str, T)],
) {
    for (spellings, expected) in rows {
        for text in spellings.split('|') {
            assert_eq!(parse(text).as_ref(), Ok(expected), "{text:?}");
        }
    }
}

/// Each row has spellings, and the words that name the cause in their error.
#[track_caller]
fn check_errors<T: Debug, E: Display>(parse: impl Fn(&str) -> Result<T, E>, rows: &[(&str, &str)]) {
    for (spellings, cause) in rows {
        for text in spellings.split('|') {
            let result = parse(text).map_err(|it| it.to_string());
            assert!(
                result.as_ref().is_err_and(|it| it.contains(cause)),
                "{text:?}: {result:?}"
            );
        }
    }
}

fn span_ms(text: &str) -> Result<i64, DurationError> {
    span(text).map(|it| it.as_millis() as i64)
}

fn assignment(text: &str) -> Result<String, String> {
    let (name, value) = setting(text).map_err(|it| it.to_string())?;
    Ok(format!("{name}={value}"))
}

#[test]
fn sizes() {
    check(
        byte_count::<i64>,
        &[
            (
                "1G|1g|1GB|1gb|1Gb|1 GB|1\u{a0}GB|1\u{202f}GB| 1GB\n|1 gigabyte|+1G|1e9|1e+09|1.0E9|1,000MB|1.000GB",
                1_000_000_000,
            ),
            (
                "1GiB|1Gi|1gi|1 gibibyte|1024Mi|1,073,741,824|1073741824.0",
                1 << 30,
            ),
            ("1.5G|1500M|1_500 MB", 1_500_000_000),
            (
                "1000|1_000|1,000|1 000|1\u{202f}000|1'000|1k|1K|1kB|1000B|1000 bytes|.001MB",
                1000,
            ),
            ("1.001kB", 1001),
            ("1.1KiB", 1126),
            ("2PiB", 2 << 50),
            ("0|0B|0.0GB", 0),
        ],
    );
    check_errors(
        byte_count::<i64>,
        &[
            ("1,5G|1,50G|0,500G|1000,000|1,0000", "comma"),
            ("1.000|12.500", "thousands separator"),
            ("1.000.000|1.5.G", "one decimal point"),
            ("1.5", "fraction"),
            ("-1G|\u{2212}1G", "negative"),
            ("|GB|large", "number is missing"),
            ("1X|1GBB|1G 500M|1ib|10%|0x10|1h", "unknown unit"),
            ("10Mbit|10Mbps|1 gigabit", "bits"),
            ("10MB/s", "rate"),
            ("0.5B", "less than one byte"),
            ("9223372036854775808|10000PB|1e30", "too large"),
            ("1e999|1e-30", "exponent"),
        ],
    );
    check_errors(byte_count::<i32>, &[("2GiB|2147483648", "too large")]);
}

#[test]
fn rates() {
    check(
        bytes,
        &[(
            "10MB|10M|10MB/s|10 MB/sec|10M/S|10 MB per second|10000000/s|1.0E7",
            10_000_000,
        )],
    );
    check_errors(
        bytes,
        &[
            ("0|0MB|-5", "above 0"),
            ("1GB/h|1GB/min", "per second"),
            ("10Mbit/s", "bits"),
        ],
    );
    check(
        event_rate,
        &[
            ("10000|10,000|10_000/s|10k|0.01M|1e4", 10_000.0),
            ("0.5|0.5/s", 0.5),
        ],
    );
    check_errors(
        event_rate,
        &[("10MB|10m", "unknown unit"), ("60/min", "per second")],
    );
    check(
        |it| whole_event_rate(it).map(u32::from),
        &[("1500|1.5k|1,500/s", 1500)],
    );
    check_errors(
        whole_event_rate,
        &[
            ("0|0.5|1.5|-1|nan|5000M", "whole number"),
            ("1.000|10.000/s", "thousands separator"),
        ],
    );
}

#[test]
fn durations() {
    check(
        span_ms,
        &[
            (
                "1h30m|1h30min|1H30M|1h 30min|1h30m0s|90min|90m|90 Minutes|1.5h|1 hour and 30 minutes|PT1H30M|pt1,5h|5,400s",
                90 * 60_000,
            ),
            (
                "2d|2D|2 days|2\u{a0}days|48hrs|1 day, 24 hours|P2D|P1DT24H",
                48 * HOUR,
            ),
            ("1w|1 week|P7D|P1W|168h0m0s", 168 * HOUR),
            ("PT15M|15m|900 sec", 15 * 60_000),
            (
                "1.001s|1s1ms|1001MS|PT1.001S|1001000us|1001000\u{b5}s",
                1001,
            ),
            ("0|0s|PT0S", 0),
        ],
    );
    check_errors(
        span_ms,
        &[
            ("6M|1.5 M|1d6M|6M15d", "M is ambiguous"),
            ("1y|6mo|2 months|P1M|P1Y|P1MT1H", "no fixed length"),
            ("90|1h30|PT15", "unit is missing"),
            ("1:30|01:30:00", "colon"),
            ("30m1h|1h1h", "each unit once"),
            ("-1h|\u{2212}1h", "negative"),
            ("1,5h", "comma"),
            ("|h|P|soon", "number is missing"),
            ("5 fortnights|1GB", "unknown unit"),
            ("P1H|PT1D", "ISO 8601"),
            ("1h ago|1h-30m|1h,5m|1h!", "after the duration"),
            ("99999999999999w", "too large"),
        ],
    );
}

#[test]
fn a_number_has_the_unit_of_its_option() {
    check(
        |it| span_or_seconds(it).map(|it| it.as_millis()),
        &[("1.5|1500ms|1.5s", 1500)],
    );
    check(
        whole_seconds::<u32>,
        &[("120|2m|PT2M|120000ms|120.0", 120), ("0", 0)],
    );
    check_errors(
        whole_seconds::<u32>,
        &[
            ("1.5|1500ms|1ms", "whole number of seconds"),
            ("9999w", "too large"),
        ],
    );
    check_errors(positive_seconds, &[("0|0s", "at least one second")]);
    check(whole_millis::<i32>, &[("500|0.5s|500.9ms", 500)]);
    check(fractional_millis, &[("0.5|500us|0.5ms", 0.5)]);
    check(integer, &[("-1000|\u{2212}1,000|-1_000", -1000)]);
    check_errors(integer, &[("--yes|-p", "a number is missing")]);
}

#[test]
fn points_in_time() {
    check(
        timestamp,
        &[
            (
                "2026-12-24T18:00|2026-12-24T18:00:00Z|2026-12-24t18:00:00z|2026-12-24 18:00|2026-12-24\u{a0}18:00:00 UTC",
                EVENING,
            ),
            (
                "2026-12-24T19:00:00+01:00|2026-12-24T23:30+0530|2026-12-24T10:00\u{2212}08:00|2026-12-24T19+01|2026-12-25T07:00+13:00",
                EVENING,
            ),
            (
                "20261224T180000Z|2026/12/24 18:00:00|2026\u{2011}12\u{2011}24T18:00|@2026-12-24T18:00:00Z",
                EVENING,
            ),
            // `date` in several locales and zones, and `date -R`.
            (
                "Thu Dec 24 18:00:00 UTC 2026|Thu Dec 24 07:00:00 PM CET 2026|Thu 24 Dec 2026 01:00:00 PM EST|Thu Dec 24 21:00:00 +03 2026",
                EVENING,
            ),
            (
                "Thu, 24 Dec 2026 10:00:00 -0800|Thu, 24 Dec 2026 18:00:00 GMT|December 24, 2026 6:00\u{202f}PM",
                EVENING,
            ),
            // Git, systemd, Go, Java and JavaScript.
            (
                "Thu Dec 24 19:00:00 2026 +0100|Thu 2026-12-24 18:00:00 UTC|2026-12-24 12:00:00 -0600 CST|2026-12-24 21:00:00 +0300 +03",
                EVENING,
            ),
            (
                "2026-12-24T19:00+01:00[Europe/Paris]|Thu Dec 24 2026 19:00:00 GMT+0100 (Central European Standard Time)",
                EVENING,
            ),
            // Kafka's --to-datetime and log, and `date -Ins`.
            (
                "2026-12-24T18:00:00.120|2026-12-24T19:00:00.12+01:00|[2026-12-24 18:00:00,120]|2026-12-24T18:00:00,120999999+00:00",
                EVENING + 120,
            ),
            (
                "@1798135200|@1798135200000|s@1798135200000|@1798135200000000|@1798135200000000000",
                EVENING,
            ),
            ("@1798135200.5", EVENING + 500),
            (
                "2026-12-24|20261224|@20261224|24 Dec 2026|Dec 24 2026 12:00 AM|2026-12-24T0:0",
                EVENING - 18 * HOUR,
            ),
            ("@0|1970-1-1", 0),
        ],
    );
    check_errors(
        timestamp,
        &[
            (
                "12/24/2026|01/02/2026|24.12.2026|24-12-2026",
                "order of the day and the month",
            ),
            (
                "Thu Dec 24 12:00:00 CST 2026|2026-12-24 23:30 IST|2026-12-24 10:00 PST",
                "ambiguous or unknown",
            ),
            (
                "2026-12-24 18:00 +0200 CET|2026-12-24T18:00Z+01:00",
                "does not match the time zone",
            ),
            ("Fri Dec 24 18:00:00 UTC 2026", "weekday"),
            (
                "2026-02-29|2026-13-01|2026-00-10|31 Apr 2026",
                "does not exist",
            ),
            (
                "2026-12-24T24:00|2026-12-24T18:60|2026-12-24T23:59:60Z",
                "between 00:00:00",
            ),
            ("2026-12-24 18:00 PM", "from 1 to 12"),
            ("2026-12-24T18:00+25:00", "out of range"),
            ("2026-12-24-10:00|2026-12-24 +01:00", "needs a time of day"),
            ("Dec 24 18:00:00", "year is missing"),
            ("18:00|", "date is missing"),
            ("2026-12", "day is missing"),
            ("1969-12-31|1970-01-01T00:00+01:00", "before 1970"),
            ("1798135200", "write @1798135200"),
            (
                "@17981352000|@5|@179813520|@179813520000|@202612241800",
                "unit of this Unix time",
            ),
            ("2026-12-24 18:00 19:00|2026-12-24 1800", "twice"),
            (
                "2026-12-24T18:00.5|2026-12-24 18|2026-12-24T|2026-12-24 18:00 Europe/Paris|2026-12-24T18:00[Europe/Paris]",
                "unexpected",
            ),
        ],
    );
}

#[test]
fn relative_times_and_offsets() {
    let parse = |text: &str| Position::parse_at(text, EVENING);
    check(
        parse,
        &[
            (
                "2h-ago|2h ago|2 hours ago|1h60m-ago|PT2H-ago|-2h|\u{2212}2h|now-2h|@-2h",
                Position::Time(EVENING - 2 * HOUR),
            ),
            ("now|@1798135200", Position::Time(EVENING)),
            ("1500|1,500| 1500 |+1500", Position::Offset(1500)),
            ("1798135200", Position::Offset(1_798_135_200)),
            ("LATEST|end", Position::Latest),
        ],
    );
    check_errors(
        parse,
        &[
            ("2h|2 days", "add -ago"),
            ("-1|\u{2212}100", "cannot be negative"),
            ("6M-ago|now-6M|-6M", "M is ambiguous"),
            ("2-ago", "unit is missing"),
            ("1798135200.5", "write @1798135200.5"),
            ("yesterday|", "give earliest"),
            ("--follow|-f|-n5", "the value is missing"),
        ],
    );
}

#[test]
fn a_time_is_not_mistaken_for_an_offset() {
    for offset in [EVENING, EVENING / 1000, EVENING * 1000, 20_261_224] {
        let why = check_offset(offset, 500, EVENING).unwrap_err().to_string();
        assert!(why.contains(&format!("write @{offset}")), "{why}");
        assert_eq!(check_offset(offset, offset - 10, EVENING), Ok(()));
    }
    for (offset, spelling) in [
        (2_026_122_418, "20261224T1800"),
        (202_612_241_800, "20261224T1800"),
        (20_261_224_180_000, "20261224T180000"),
        (20_261_224_180_000_000, "20261224T180000.000"),
    ] {
        let why = check_offset(offset, 500, EVENING).unwrap_err().to_string();
        assert!(why.contains(&format!("write {spelling} ")), "{why}");
        assert_eq!(Position::from_str(spelling), Ok(Position::Time(EVENING)));
    }
    for offset in [
        0,
        9000,
        999_999_999_999,
        99_999_999,
        1_000_000_000,
        i32::MAX.into(),
        9_999_999_999_999,
        i64::MAX,
    ] {
        assert_eq!(check_offset(offset, 500, EVENING), Ok(()));
    }
}

#[test]
fn a_setting_has_the_unit_in_its_name() {
    for (texts, expected) in [
        (
            "size=1G|size=1 GB|retention.bytes=1e+09|retention.bytes=1,000,000,000",
            "retention.bytes=1000000000",
        ),
        (
            "size=-1|size=\u{2212}1|size=unlimited",
            "retention.bytes=-1",
        ),
        (
            "retention=P7D|retention=1 week|retention.ms=604800000\u{a0}",
            "retention.ms=604800000",
        ),
        ("retention=", "retention.ms="),
        ("retention.ms= 7", "retention.ms= 7"),
        (
            "log.retention.hours=7d|log.retention.hours=168",
            "log.retention.hours=168",
        ),
        (
            "offsets.retention.minutes=1d",
            "offsets.retention.minutes=1440",
        ),
        (
            "leader.replication.throttled.rate=10MB/s",
            "leader.replication.throttled.rate=10000000",
        ),
        (
            "ringlog.balance.bytes.per.second=0MB",
            "ringlog.balance.bytes.per.second=0",
        ),
        (
            "log.cleaner.dedupe.buffer.size=128Mi",
            "log.cleaner.dedupe.buffer.size=134217728",
        ),
        (
            "log.cleaner.io.max.bytes.per.second=1.7E308",
            "log.cleaner.io.max.bytes.per.second=1.7E308",
        ),
        ("cleanup=1G", "cleanup.policy=1G"),
    ] {
        check(assignment, &[(texts, expected.to_owned())]);
    }
    check_errors(
        assignment,
        &[
            (
                "retention=1,000|retention=1e3|size=1_000|size=10\u{a0}|retention=1.5",
                "add a unit",
            ),
            ("retention.ms=1.000", "thousands separator"),
            (
                "retention=0.5ms|retention=500us",
                "whole number of milliseconds",
            ),
            ("log.roll.hours=90min", "whole number of hours"),
            ("size=7d|retention=1GB", "unknown unit"),
            ("segment.ms=forever", "number is missing"),
        ],
    );
}

fn pick<T: Copy>(random: &mut Random, choices: &[T]) -> T {
    choices[random.below(choices.len())]
}

#[test]
fn random_sizes_and_durations_are_exact() {
    let mut random = Random(1);
    for _ in 0..2000 {
        let (whole, thousandths) = (random.below(2_000_000) as u64, random.below(1000) as u64);
        let separator = pick(&mut random, &["", ",", "_", " ", "\u{202f}"]);
        let space = pick(&mut random, &["", " ", "\u{a0}"]);
        let number = format!(
            "{}.{thousandths:03}{space}",
            count(whole).replace(',', separator)
        );
        let times = |factor: u64| (whole * factor + thousandths * factor / 1000) as i64;
        let (unit, factor) = pick(
            &mut random,
            &[
                ("k", 1000),
                ("MB", 1_000_000),
                ("Gi", 1 << 30),
                ("TiB", 1 << 40),
            ],
        );
        assert_eq!(byte_count(&format!("{number}{unit}")), Ok(times(factor)));
        let (unit, factor) = pick(
            &mut random,
            &[("s", 1000), ("min", 60_000), ("days", 86_400_000)],
        );
        assert_eq!(span_ms(&format!("{number}{unit}")), Ok(times(factor)));

        let [d, h, m, s] = [400, 24, 60, 60].map(|it| random.below(it) as i64);
        let ms = (((d * 24 + h) * 60 + m) * 60 + s) * 1000;
        let spellings =
            format!("{d}d{h}h{m}m{s}s|P{d}DT{h}H{m}M{s}S|{d} days, {h} hours {m} min and {s} sec");
        check(span_ms, &[(&spellings, ms)]);
    }
}

#[test]
fn a_random_time_has_one_value_in_all_formats_and_zones() {
    let months = [
        "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
    ];
    let mut random = Random(2);
    for _ in 0..2000 {
        let seconds = 1_000_000_000 + random.below(3_000_000_000) as i64;
        let offset = (random.below(105) as i64 - 48) * 15;
        let local = date((seconds + offset * 60) * 1000);
        let (year, day, clock) = (&local[..4], &local[8..10], &local[11..19]);
        let month = months[local[5..7].parse::<usize>().unwrap() - 1];
        let days = (seconds + offset * 60) / 86_400;
        let weekday = ["Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"][days as usize % 7];
        let sign = if offset < 0 { '-' } else { '+' };
        let zone = format!("{sign}{:02}:{:02}", offset.abs() / 60, offset.abs() % 60);
        let short_zone = zone.replace(':', "");
        let spellings = [
            format!("{}{zone}", &local[..19]),
            format!("{} {clock},000 {short_zone}", &local[..10]),
            format!("{weekday}, {day} {month} {year} {clock} {short_zone}"),
            format!("{weekday} {month} {day} {clock} {short_zone} {year}"),
            format!("@{seconds}|@{seconds}000"),
        ];
        check(timestamp, &[(&spellings.join("|"), seconds * 1000)]);
    }
}

/// No text causes a panic, and no parser ignores a part of its text.
#[test]
fn a_stray_character_is_never_ignored() {
    let pieces = Vec::from_iter("1|0|30|000|2026-12-24|18:00|99999999999999999999|.|,|_| |-|+|:|/|@|e|T|Z|P|h|m|M|s|G|iB|/s|Dec|PM|-ago|now|\u{a0}|\u{2212}|\u{b5}|\u{130}".split('|'));
    let accepts = |text: &str| {
        let parsed = [
            bytes(text).is_ok(),
            event_rate(text).is_ok(),
            span_or_seconds(text).is_ok(),
            Position::from_str(text).is_ok(),
        ];
        parsed.contains(&true)
    };
    let (mut random, mut accepted) = (Random(3), 0);
    for _ in 0..30_000 {
        let mut text = Vec::from_iter((0..=random.below(5)).map(|_| pick(&mut random, &pieces)));
        if accepts(&text.concat()) {
            accepted += 1;
            text.insert(
                random.below(text.len() + 1),
                pick(&mut random, &["?", "q", "é"]),
            );
            assert!(!accepts(&text.concat()), "{text:?}");
        }
    }
    assert!(accepted > 1000, "{accepted}");
}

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
        assert_eq!(Position::from_str(text), Ok(expected));
    }
    let hour = now_ms() - 3_600_000;
    assert!(
        matches!(Position::from_str("1h-ago"), Ok(Position::Time(at)) if (hour..hour + 60_000).contains(&at))
    );
    for wrong in [
        "-1",
        "2h",
        "6M-ago",
        "2024-13-01",
        "tomorrow",
        "9223372036854775807-03-01",
    ] {
        assert!(Position::from_str(wrong).is_err(), "{wrong}");
    }
}

#[test]
fn dates_are_read_as_they_are_written() {
    for ms in (0..4_000_000_000_000).step_by(12_345_678_901) {
        let text = date(ms);
        assert_eq!(timestamp(&text[..19]), Ok(ms - ms % 1000), "{text}");
    }
}

#[test]
fn only_dates_that_exist_are_read_or_written() {
    assert_eq!(date(-1), "1969-12-31T23:59:59.999Z");
    assert_eq!(date(i64::MAX), "292278994-08-17T07:12:55.807Z");
    assert_eq!(timestamp("2024-02-29"), Ok(1_709_164_800_000));
    for wrong in ["2026-02-29", "2026-04-31", "2026-12-24T18:00:00:00"] {
        assert!(timestamp(wrong).is_err(), "{wrong}");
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
