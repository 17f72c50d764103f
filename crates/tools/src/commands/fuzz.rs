//! Fuzz entries of the texts that the commands and the console get from a cluster or a visitor.

use ringlog_client::admin::letters::{Letter, Stored};
use ringlog_client::admin::redriven::Scope;
use ringlog_client::values::{Position, date, timestamp};

use super::backup::manifest::fuzz_manifest;
use super::consume::shape::fuzz_format;
use super::registry::access::fuzz_urls;
use crate::base::fuzz::{Parser, lines, texts};
use crate::protocol::dead_letter::{DELIVERY_COUNT, GROUP, OFFSET, PARTITION, TOPIC};

pub const TEXTS: &[Parser] = &[
    Parser {
        entry: |bytes| lines(bytes).and_then(fuzz_letter).is_some(),
        seeds: || texts(&["workers\njobs\n3\n17\n5"]),
    },
    Parser {
        entry: |bytes| lines(bytes).and_then(fuzz_scope).is_some(),
        seeds: || texts(&["ringlog-redrive dlq max=3 origin=jobs group=the workers"]),
    },
    Parser {
        entry: |bytes| lines(bytes).is_some_and(fuzz_manifest),
        seeds: || {
            texts(&[
                r#"{"cluster":"c","has_all_topics":true,"topics":{"orders.of.the.shop":{"id":"rXb0v5tUQ0KpzmZ8Yw3hDg","replicas":3,"since_ms":9,"settings":{"cleanup.policy":"compact,delete"},"partitions":[{"generation":0,"next":5,"records":4,"bytes":99,"checksum":7}],"groups":{"the group of the shop":{"is_share":false,"offsets":{"0":3}}}}},"drafts":{}}"#,
            ])
        },
    },
    Parser {
        entry: |bytes| lines(bytes).is_some_and(fuzz_format),
        seeds: || texts(&[r"%t/%p@%o\t%k: %v 100%%\n"]),
    },
    Parser {
        entry: |bytes| lines(bytes).is_some_and(fuzz_urls),
        seeds: || texts(&["https://ann:a,long%20password@registry.example.org:8081/a/path/,b:1"]),
    },
    Parser {
        entry: |bytes| lines(bytes).is_some_and(fuzz_position),
        seeds: || {
            texts(&[
                "2026-02-28T18:00:05.123Z",
                "2028-02-29",
                "1.5h-ago",
                "17",
                "Thu, 24 Dec 2026 19:00:00 +0100",
                "@1798135200",
                "P1DT2H ago",
            ])
        },
    },
    Parser {
        entry: |bytes| {
            bytes
                .try_into()
                .map(i64::from_be_bytes)
                .map(fuzz_time)
                .is_ok()
        },
        seeds: || {
            [-1, 0, 1 << 41, i64::MIN, i64::MAX]
                .map(|it| it.to_be_bytes().into())
                .into()
        },
    },
];

/// The last header with a name counts.
fn fuzz_letter(values: [&str; 5]) -> Option<()> {
    let names = [GROUP, TOPIC, PARTITION, OFFSET, DELIVERY_COUNT];
    let headers = names
        .into_iter()
        .zip(["0"; 5])
        .chain(names.into_iter().zip(values));
    let letter = Letter::of(Stored {
        headers: headers
            .map(|(name, value)| (name.into(), Some(value.into())))
            .collect(),
        ..Stored::default()
    })?;
    assert_eq!([&letter.group, &letter.topic], values[..2]);
    assert_eq!(Ok(letter.offset), values[3].parse());
    Some(())
}

/// The group with the progress of a scope has a name that means this scope.
fn fuzz_scope([name]: [&str; 1]) -> Option<()> {
    let scope = Scope::parse(name, "dlq")?;
    assert_eq!(Scope::parse(&scope.name("dlq"), "dlq"), Some(scope));
    Some(())
}

/// A date in UTC means the day that it names.
fn fuzz_position([text]: [&str; 1]) -> bool {
    let is_utc = |time: &str| time.bytes().all(|it| b"0123456789:.Z".contains(&it));
    let (day, time) = text.split_once('T').unwrap_or((text, ""));
    let is_iso = day
        .split('-')
        .map(|it| it.parse::<u16>().is_ok())
        .eq([true; 3]);
    if let Ok(ms) = timestamp(text)
        && is_iso
        && is_utc(time)
    {
        assert_eq!(day_of(&date(ms)), day_of(text));
    }
    text.parse::<Position>().is_ok()
}

/// Producers choose the times of records. Each has a date that exists, and those that can be typed mean the same time.
fn fuzz_time(ms: i64) {
    let text = date(ms);
    assert!(
        day_of(&text).is_some_and(|day| (1..=31).contains(&day)),
        "{text}"
    );
    assert!(
        timestamp(&text).ok().is_none_or(|read| read == ms),
        "{text}"
    );
}

fn day_of(date: &str) -> Option<i64> {
    let date = date.split(['T', ' ']).next()?;
    date.trim_start_matches('-')
        .splitn(3, '-')
        .last()?
        .parse()
        .ok()
}

#[test]
fn changed_texts_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(TEXTS, 2000);
}
