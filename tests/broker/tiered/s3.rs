//! Tiered storage on an S3 server that is slow, fails and loses answers.

use std::process::Command;
use std::time::Duration;

use crate::common::alerts::assert_fire;
use crate::common::broker::{Kind, ringlog_binary};
use crate::common::codes::TOPIC_RESOURCE;
use crate::common::node::Visitor;
use crate::common::s3::{Fate, S3};
use crate::common::tiered::{EARLIEST_LOCAL, LATEST_TIERED, TOPIC};
use crate::common::wire::{EARLIEST, batch, decode_records, fetch_request};
use crate::common::{Broker, Options, PATIENCE, wait_until};
use crate::released::ringlog;

/// Such a segment is uploaded in two parts.
pub(super) const LARGE: [(&str, &str); 1] = [("segment.bytes", "9100000")];

/// The records of the topic `local` in the answer to a fetch that also asks for remote records.
fn local_beside_remote(broker: &Broker) -> usize {
    let mut request = fetch_request(TOPIC, 0, 0, 1 << 20).with_max_wait_ms(600_000);
    request
        .topics
        .extend(fetch_request("local", 0, 0, 1 << 20).topics);
    let mut response = broker.connect().call(11, &request);
    let data = response.responses.remove(1).partitions.remove(0);
    decode_records(data.records.unwrap_or_default()).len()
}

/// Kills the broker after its first request to the store, then after its second one, and so on, until the work is done.
fn kill_at_each_step(broker: &mut Broker, s3: &S3, is_done: impl Fn(&Broker) -> bool) -> usize {
    for step in 0.. {
        let mut requests = 0..;
        s3.follow(move |_| {
            if requests.next() < Some(step) {
                Fate::Pass
            } else {
                Fate::Hold
            }
        });
        broker.restart();
        wait_until("a step", PATIENCE, || s3.holds() || is_done(broker));
        if !s3.holds() {
            s3.follow(|_| Fate::Pass);
            return step;
        }
        broker.kill();
    }
    unreachable!()
}

#[test]
fn a_kill_at_any_step_loses_no_record_and_leaves_no_object() {
    let Some(s3) = S3::start("a_kill_at_any_step_loses_no_record_and_leaves_no_object") else {
        return;
    };
    s3.follow(|_| Fate::Refuse);
    let mut broker = Broker::start_kind(Kind::Ringlog, s3.options());
    broker.connect().create_tiered(&LARGE);
    broker.connect().write_numbers(0..91);
    broker.kill();
    let is_copied = |it: &Broker| it.connect().tiered_offset(EARLIEST_LOCAL) == 90;
    // The begin of the upload, two parts, its end, its size, the indexes and the manifest.
    assert!(kill_at_each_step(&mut broker, &s3, is_copied) >= 7);
    let mut connection = broker.connect();
    assert_eq!(connection.read_numbers(0, false), Vec::from_iter(0..91));
    wait_until("the failed copies to go", PATIENCE, || s3.keys().len() == 3);
    assert!(s3.keys().iter().all(|it| it.starts_with("cluster/t-")));
    s3.follow(|_| Fate::Refuse);
    connection.configure(TOPIC_RESOURCE, TOPIC, "retention.bytes", Some("1"));
    wait_until("a new start", PATIENCE, || {
        connection.tiered_offset(EARLIEST) == 90
    });
    broker.kill();
    assert!(kill_at_each_step(&mut broker, &s3, |_| s3.keys().is_empty()) >= 2);
    assert_eq!(broker.connect().read_numbers(90, false), [90]);
}

#[test]
fn a_store_that_is_away_holds_up_only_its_own_records() {
    let Some(s3) = S3::start("a_store_that_is_away_holds_up_only_its_own_records") else {
        return;
    };
    let broker = Broker::start_kind(Kind::Ringlog, s3.options());
    let mut connection = broker.connect();
    connection.create_tiered(&[]);
    connection.create_topic("local", 1, &[]);
    connection.produce("local", 0, batch(&[b"here"]));
    connection.write_numbers(0..25);
    connection.await_remote(20);
    wait_until("a good round", PATIENCE, || {
        broker.metric("ringlog_remote_failing_partitions") == 0
    });
    let mut pages = vec![broker.page()];

    s3.follow(|_| Fate::Refuse);
    connection.write_numbers(25..55);
    assert_eq!(local_beside_remote(&broker), 1);
    assert_eq!(connection.read_numbers(20, false), Vec::from_iter(20..55));
    // The alert needs failures that go on, so each page has more of them than the one before.
    let failed_loads = || broker.metric("ringlog_remote_failed_loads_total");
    for _ in 0..2 {
        let before = failed_loads();
        wait_until("failures", PATIENCE, || {
            let waited = connection.fetch_tiered(0, false);
            assert_eq!(
                (waited.error_code, waited.records.unwrap_or_default().len()),
                (0, 0)
            );
            failed_loads() > before && broker.metric("ringlog_remote_failing_partitions") == 1
        });
        pages.push(broker.page());
    }
    assert_fire(&pages, 1, &["RinglogCannotCopy", "RinglogCannotReadRemote"]);
    assert_eq!(connection.tiered_offset(EARLIEST_LOCAL), 20);
    assert!(broker.metric("ringlog_remote_copy_lag_bytes") > 3_000_000);
    broker.await_log(&["cannot keep the remote segments", "SlowDown"]);
    let status = ringlog(&broker, "status", "");
    assert!(
        status.contains("remote storage fails for 1 partition"),
        "{status}"
    );
    Visitor(&broker, None).until("overview", |it| {
        it["health"].to_string().contains("cannot use remote")
    });

    let slow = Fate::Delay(Duration::from_millis(700));
    let mut fates = [
        Fate::Cut,
        Fate::Pass,
        Fate::Refuse,
        slow,
        Fate::Pass,
        Fate::Pass,
        Fate::Pass,
    ]
    .into_iter()
    .cycle();
    s3.follow(move |_| fates.next().expect("a cycle"));
    connection.await_remote(50);
    assert_eq!(connection.read_numbers(0, false), Vec::from_iter(0..55));
    s3.follow(|_| Fate::Pass);
    wait_until("the end of the failures", PATIENCE, || {
        broker.metric("ringlog_remote_failing_partitions") == 0 && s3.keys().len() == 5 * 3
    });
}

#[test]
fn copies_that_cannot_be_verified_after_a_start_are_no_lag() {
    let Some(s3) = S3::start("copies_that_cannot_be_verified_after_a_start_are_no_lag") else {
        return;
    };
    let mut broker = Broker::start_kind(Kind::Ringlog, s3.options());
    let mut connection = broker.connect();
    connection.create_tiered(&[("local.retention.bytes", "-2")]);
    connection.write_numbers(0..25);
    wait_until("the copies", PATIENCE, || {
        connection.tiered_offset(LATEST_TIERED) == 19
    });
    broker.terminate("TERM");
    s3.follow(|_| Fate::Refuse);
    broker.restart();
    let sizes = Visitor(&broker, None).until("topic?name=t", |it| it["copy_lag"].is_u64());
    assert_eq!(sizes["copy_lag"], 0);
}

#[test]
fn the_console_waits_for_a_slow_store() {
    let Some(s3) = S3::start("the_console_waits_for_a_slow_store") else {
        return;
    };
    let broker = Broker::start_kind(Kind::Ringlog, s3.options());
    let mut connection = broker.connect();
    connection.create_tiered(&[]);
    connection.write_numbers(0..11);
    connection.await_remote(10);
    s3.follow(|_| Fate::Delay(Duration::from_millis(400)));
    let (status, page) = Visitor(&broker, None).call("records?topic=t&from=earliest&limit=3", None);
    assert_eq!(
        (status, page["records"].as_array().map(Vec::len)),
        (200, Some(3))
    );
}

/// True if `ringlog check` passes, and its output.
pub(super) fn check(options: Options) -> (bool, String) {
    let home = tempfile::tempdir().expect("a directory");
    let lines = options
        .config
        .iter()
        .map(|(name, value)| format!("{name}={value}\n"));
    std::fs::write(home.path().join("settings"), String::from_iter(lines)).expect("writable");
    let mut command = Command::new(ringlog_binary());
    command.args(["check", "--config", "settings", "--listen", "127.0.0.1:0"]);
    let done = command
        .args(["--admin", "127.0.0.1:0"])
        .current_dir(&home)
        .output();
    let done = done.expect("the binary runs");
    (
        done.status.success(),
        String::from_utf8_lossy(&[done.stdout, done.stderr].concat()).into_owned(),
    )
}

#[test]
fn the_check_tries_the_store_and_explains_a_refusal() {
    let Some(s3) = S3::start("the_check_tries_the_store_and_explains_a_refusal") else {
        return;
    };
    let (has_passed, said) = check(s3.options());
    assert!(has_passed && s3.keys().is_empty(), "{said}");
    let secret = "rsm.config.storage.aws.secret.access.key";
    let closed = format!("http://{}", crate::common::broker::free_address());
    for (name, value, advice) in [
        ("ringlog.remote.url", "s3://other", "create the bucket"),
        (
            "rsm.config.storage.s3.endpoint.url",
            &closed,
            "that the store is running",
        ),
        (secret, "wrong-secret", secret),
    ] {
        let (has_passed, said) = check(s3.options().set(name, value));
        let is_explained = !has_passed && said.contains(advice) && !said.contains("wrong-secret");
        assert!(
            is_explained || name == secret && !s3.checks_signatures,
            "{said}"
        );
    }
}

#[test]
fn a_deletion_downloads_no_indexes() {
    let Some(s3) = S3::start("a_deletion_downloads_no_indexes") else {
        return;
    };
    let broker = Broker::start_kind(Kind::Ringlog, s3.options());
    let mut connection = broker.connect();
    connection.create_tiered(&[]);
    connection.write_numbers(0..15);
    connection.await_remote(10);
    s3.follow(|request| {
        if request.starts_with("GET") && request.contains(".indexes") {
            Fate::Refuse
        } else {
            Fate::Pass
        }
    });
    connection.configure(TOPIC_RESOURCE, TOPIC, "retention.bytes", Some("1"));
    wait_until("the deletion", PATIENCE, || s3.keys().is_empty());
}
