//! Starts Ringlog on data directories with missing, stale or damaged files.
//!
//! Apache Kafka writes one small directory. Each case damages a copy of it. Ringlog must then serve everything, or log
//! what it does not serve, or refuse to start before it changes a file.
//!
//! `DAMAGED_ONLY=snapshot` runs the cases whose name contains that.

mod cases;
mod data;
mod metadata;
mod picture;
mod start;
mod transaction;
mod unused;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicUsize, Ordering};

use cases::{ALL, Case, Expected};
use data::{Original, check_unchanged, files};
use picture::LIMIT;
use start::{Serving, Start, check, serve};

use crate::common::files::copy_dir;
use crate::common::{deps, wait_for};

/// The number of brokers that run at the same time.
const AT_ONCE: usize = 3;

#[test]
fn no_damage_is_served_in_silence() {
    if deps::skips_without_kafka("damaged") {
        return;
    }
    let mut original = Original::write();
    let only = std::env::var("DAMAGED_ONLY").unwrap_or_default();
    let cases: Vec<&Case> = ALL.iter().filter(|it| it.name.contains(&only)).collect();
    let (next, failed) = (AtomicUsize::new(0), AtomicUsize::new(0));
    std::thread::scope(|scope| {
        for _ in 0..AT_ONCE {
            scope.spawn(|| {
                while let Some(case) = cases.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let judged = AssertUnwindSafe(|| judge(&original, case));
                    if catch_unwind(judged).is_err() {
                        crate::common::announce(&format!("FAILED: {}", case.name));
                        failed.fetch_add(1, Ordering::Relaxed);
                    }
                }
            });
        }
    });
    assert_eq!(failed.into_inner(), 0, "of {} cases", cases.len());
    original.check_snapshots();
}

fn judge(original: &Original, case: &Case) {
    let home = tempfile::tempdir().expect("a temporary directory");
    let data = home.path().join("data");
    copy_dir(&original.data(), &data);
    (case.damage)(&data);
    let before = files(&data);
    let (is_fine, checked) = check(home.path(), case.settings);
    check_unchanged(&before, &data, &format!("{}: the check", case.name));
    let name = case.name;
    match (serve(home.path(), case.settings), &case.expected) {
        (Start::Refused(said), Expected::Refused(part)) => {
            assert!(said.contains(part), "{name}: {said}");
            check_unchanged(&before, &data, &format!("{name}: the refusal"));
            assert!(
                !is_fine && checked.contains(&format!("cannot run: {said}\n")),
                "{name}: {said}\n{checked}"
            );
        }
        (Start::Refused(said), _) => panic!("{name}: refused: {said}"),
        (Start::Serving(broker), expected) => {
            assert!(is_fine, "{name}: it starts, but the check says {checked}");
            let (others, part) = match expected {
                Expected::Same => (&[][..], ""),
                Expected::Except(topics, part) => (*topics, *part),
                Expected::Refused(part) => panic!("{name}: it starts. Expected: {part}"),
            };
            check_served(original, name, broker, others, part);
            // The broker must not treat lost records as if they had never existed.
            let Start::Serving(again) = serve(home.path(), case.settings) else {
                panic!("{name}: the second start is refused");
            };
            check_served(original, name, again, others, "");
        }
    }
}

/// Compares what a broker serves with the original, then stops it. Only these topics may differ, and the log must have
/// this text.
fn check_served(original: &Original, name: &str, mut broker: Serving, others: &[&str], part: &str) {
    let differences = original.picture().differences(&broker.picture());
    let log = broker.log();
    assert_eq!(differences, others, "{name}\n{log}");
    // The log uses another pipe than the ready line.
    let what = format!("{name}: {part}\n{log}");
    wait_for(&what, LIMIT, || broker.log().find(part));
    if !others.contains(&"idem") {
        original.repeat_last_batch(&mut broker.connect());
    }
    broker.stop();
}
