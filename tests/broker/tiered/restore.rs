//! `ringlog restore` from the bucket alone.

use std::process::Output;

use super::filled;
use crate::common::broker::Kind;
use crate::common::s3::{Fate, S3};
use crate::common::tiered::{TOPIC, objects};
use crate::common::wire::LATEST;
use crate::common::{Broker, Options};

/// Whether it has succeeded, and what it has said.
pub(super) fn restore(broker: &Broker, words: &str) -> (bool, String) {
    let mut command = broker.command(["restore"].into_iter().chain(words.split(' ')));
    let Output {
        status,
        stdout,
        stderr,
    } = command.output().expect("the binary runs");
    (
        status.success(),
        String::from_utf8_lossy(&[stdout, stderr].concat()).into_owned(),
    )
}

#[test]
fn an_empty_cluster_gets_the_committed_records_from_its_own_bucket() {
    let Some(s3) = S3::start("an_empty_cluster_gets_the_committed_records_from_its_own_bucket")
    else {
        return;
    };
    let old = Broker::start_kind(Kind::Ringlog, s3.options());
    let mut connection = old.connect();
    connection.create_tiered(&[]);
    (1..=3).for_each(|producer| connection.write_transactional(producer, 0, 100 + producer as u32));
    connection.write_numbers(0..12);
    connection.end_transaction(1, false);
    connection.end_transaction(2, true);
    connection.write_numbers(12..28);
    // No copied segment has this marker.
    connection.end_transaction(3, true);
    connection.await_remote(32);
    drop(old);

    let (new, keys) = (Broker::start_kind(Kind::Ringlog, s3.options()), s3.keys());
    let config = new.data_dir().with_file_name("server.properties");
    let words = format!("s3://old/cluster --config {}", config.display());
    let (is_done, said) = restore(&new, &words);
    assert!(!is_done && said.contains("Nothing was changed"), "{said}");
    // The first run ends at the second segment.
    s3.follow(|it| {
        if it.contains("00010-") && it.contains(".log") {
            Fate::Refuse
        } else {
            Fate::Pass
        }
    });
    let (is_done, said) = restore(&new, &format!("{words} --yes"));
    assert!(said.contains("local.retention.ms=600000"), "{said}");
    assert!(!is_done && said.contains("SlowDown"), "{said}");
    s3.follow(|_| Fate::Pass);
    for _ in 0..2 {
        let (is_done, said) = restore(
            &new,
            &format!("{words} --set local.retention.bytes=1 --set segment.bytes=1048576 --yes"),
        );
        assert!(is_done, "{said}");
        let mut connection = new.connect();
        assert_eq!(
            connection.read_numbers(0, false),
            Vec::from_iter([102].into_iter().chain(0..27))
        );
        connection.await_remote(1);
    }
    let own = s3
        .keys()
        .into_iter()
        .find(|it| !keys.contains(it))
        .expect("a copy");
    let (is_done, said) = restore(
        &new,
        &format!("{words} {}", own.split('/').nth(1).expect("a folder")),
    );
    assert!(
        !is_done && said.contains("would also delete its objects"),
        "{said}"
    );
    assert!(keys.iter().all(|it| s3.keys().contains(it)));
}

#[test]
fn a_restore_names_a_damaged_segment_and_can_do_without_it() {
    let (mut old, store) = filled(Options::default());
    old.kill();
    let new = Broker::start_kind(Kind::Ringlog, Options::default());
    let (all, url) = (
        Vec::from_iter(objects(&store)),
        format!("file://{}", store.display()),
    );
    std::fs::write(&all[7], "").expect("writable");
    new.connect().create_topic("local", 1, &[]);
    for (words, cause) in [
        (format!("{url} other"), "it has no topic other"),
        (format!("{url} local --as copy"), "it has no topic local"),
        (format!("{url}/nothing"), "No such file"),
        (format!("ftp://{TOPIC}"), "must be s3://BUCKET/PREFIX"),
        (format!("{url} --yes"), "00000000000000000020-"),
    ] {
        let (is_done, said) = restore(&new, &words);
        assert!(!is_done && said.contains(cause), "{said}");
    }
    std::fs::remove_file(&all[8]).expect("writable");
    let (is_done, said) = restore(&new, &format!("{url} --yes"));
    assert!(
        is_done && said.contains("t-0 is missing offsets 20 to 29"),
        "{said}"
    );
    assert_eq!(
        new.connect().read_numbers(0, false),
        Vec::from_iter((0..20).chain(30..50))
    );
    assert_eq!(new.connect().list_offset(TOPIC, 0, LATEST), 40);
}

#[test]
fn a_restore_names_the_first_and_last_segments_that_lack_their_records() {
    let (mut old, store) = filled(Options::default());
    old.kill();
    let new = Broker::start_kind(Kind::Ringlog, Options::default());
    let url = format!("file://{}", store.display());
    let mut logs = Vec::from_iter(objects(&store));
    logs.retain(|it| it.extension().is_some_and(|it| it == "log"));
    for lost in [0, 3, 4] {
        std::fs::remove_file(&logs[lost]).expect("writable");
    }
    for (words, succeeds) in [
        ("", false),
        (" --yes", false),
        (" --yes --skip-damage", true),
    ] {
        let (is_done, said) = restore(&new, &format!("{url}{words}"));
        assert_eq!(is_done, succeeds, "{said}");
        for gap in ["0 to 9", "30 to 49"] {
            assert!(
                said.contains(&format!("t-0 is missing offsets {gap}")),
                "{said}"
            );
        }
    }
    assert_eq!(new.connect().read_numbers(0, false), Vec::from_iter(10..30));

    std::fs::write(&logs[1], "").expect("writable");
    let (is_done, said) = restore(&new, &format!("{url} t --as rest --skip-damage --yes"));
    assert!(is_done && said.contains("00000000000000000010-"), "{said}");
    assert_eq!(new.connect().list_offset("rest", 0, LATEST), 10);

    for log in &logs[1..3] {
        std::fs::remove_file(log).expect("writable");
    }
    let (is_done, said) = restore(&new, &format!("{url} t --as none --yes"));
    assert!(
        !is_done && said.contains("has lost 50 offsets of t"),
        "{said}"
    );
}
