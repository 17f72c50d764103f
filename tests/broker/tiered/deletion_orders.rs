//! Remote objects are deleted on an order, and never because some file is old, wrong or missing.

use std::fs;

use super::{TROUBLE, filled, let_rounds_pass};
use crate::command_line::deleting_settings::{QUESTION, in_terminal};
use crate::command_line::run;
use crate::common::broker::Kind;
use crate::common::codes::TOPIC_RESOURCE;
use crate::common::files::copy_dir;
use crate::common::tiered::{TOPIC, objects};
use crate::common::wire::{EARLIEST, LATEST, batch};
use crate::common::{Broker, Options, PATIENCE, topics, wait_until};

const LEDGER: &str = "__remote_log_metadata";
const UNKNOWN_TOPIC: &str = "segments of a topic that is not in the metadata";

/// Copies the metadata log, runs `change`, lets records move to remote storage, and restores the copy.
fn restored_after(prepare: impl Fn(&Broker), change: impl Fn(&Broker)) -> Broker {
    let mut broker = Broker::start_kind(Kind::Ringlog, Options::default().with_tier());
    let tiered = [("remote.storage.enable", "true")];
    broker.connect().create_topic("earlier", 1, &tiered);
    broker.await_log(&["created a topic", LEDGER]);
    prepare(&broker);
    broker.terminate("TERM");
    let log = broker.data_dir().join("__cluster_metadata-0");
    let copy = broker.data_dir().with_file_name("copy");
    copy_dir(&log, &copy);
    broker.restart();
    change(&broker);
    broker.connect().write_numbers(0..35);
    broker.connect().await_remote(30);
    broker.terminate("TERM");
    fs::remove_dir_all(&log).expect("writable");
    fs::rename(&copy, &log).expect("writable");
    fs::remove_file(log.with_file_name("ringlog-metadata-end")).expect("writable");
    broker.restart();
    broker
}

fn object_count(broker: &Broker) -> usize {
    objects(&broker.data_dir().with_file_name("data-remote")).len()
}

fn set(broker: &Broker, name: &str, value: &str) {
    let mut connection = broker.connect();
    connection.configure(TOPIC_RESOURCE, TOPIC, name, Some(value));
}

#[test]
fn a_restored_metadata_log_keeps_the_objects_of_later_topics() {
    let broker = restored_after(|_| {}, |it| it.connect().create_tiered(&[]));
    let_rounds_pass();
    assert_eq!(object_count(&broker), 3 * 3);
    broker.await_log(&[UNKNOWN_TOPIC, "topic=t", "segments=3"]);
}

#[test]
fn a_restored_metadata_log_keeps_the_objects_of_topics_that_were_tiered_later() {
    let untiered = [("remote.storage.enable", "false")];
    let broker = restored_after(
        |it| it.connect().create_tiered(&untiered),
        |it| set(it, "remote.storage.enable", "true"),
    );
    let_rounds_pass();
    assert_eq!(object_count(&broker), 3 * 3);
    broker.await_log(&[TROUBLE, "the topic is not tiered"]);
    set(&broker, "remote.storage.enable", "true");
    wait_until("the advice to work", PATIENCE, || {
        broker.log().contains("remote storage works again")
    });
    let numbers = broker.connect().read_numbers(0, false);
    assert_eq!(numbers, Vec::from_iter(0..35));
    assert_eq!(object_count(&broker), 3 * 3);
}

#[test]
fn a_terminal_is_asked_before_an_untiered_topic_loses_its_remote_segments() {
    let untiered = [("remote.storage.enable", "false")];
    let broker = &restored_after(
        |it| it.connect().create_tiered(&untiered),
        |it| set(it, "remote.storage.enable", "true"),
    );
    broker.connect().create_topic("local", 1, &[]);
    for (setting, effect) in [
        ("remote.log.delete.on.disable=true", "of t will be deleted"),
        ("remote.storage.enable=true", "of t may be deleted"),
    ] {
        let said = in_terminal(broker, &format!("topic set t {setting}"), "n\n");
        for part in ["3 remote segments", effect, QUESTION, "Nothing was changed"] {
            assert!(said.contains(part), "{part}: {said}");
        }
        let said = in_terminal(broker, &format!("topic set local {setting}"), "");
        assert!(!said.contains(QUESTION) && said.ends_with('0'), "{said}");
    }
    assert_eq!(object_count(broker), 3 * 3);
    let said = run(broker, "topic set t remote.log.delete.on.disable=true", "");
    assert!(!said.contains(QUESTION) && said.ends_with('0'), "{said}");
    wait_until("the deletion", PATIENCE, || object_count(broker) == 0);
}

#[test]
fn a_mirror_of_the_list_deletes_nothing() {
    let (original, store) = filled(Options::default());
    let url = format!("file://{}", store.display());
    let options = Options::default().with_tier();
    let mirror = Broker::start_kind(Kind::Ringlog, options.set("ringlog.remote.url", url));
    mirror.connect().create_tiered(&[]);
    mirror.await_log(&["created a topic", LEDGER]);
    for partition in 0..3 {
        for record in original.connect().fetch(LEDGER, partition, 0).1 {
            let batch = batch(&[&record.value.expect("a value")]);
            assert_eq!(mirror.connect().produce(LEDGER, partition, batch).0, 0);
        }
    }
    let_rounds_pass();
    assert_eq!(objects(&store).len(), 5 * 3);
    mirror.await_log(&[UNKNOWN_TOPIC]);
}

#[test]
fn a_wrong_leader_epoch_deletes_nothing() {
    let (mut broker, store) = filled(Options::default());
    let before = objects(&store);
    broker.terminate("TERM");
    let file = broker.data_dir().join("t-0/leader-epoch-checkpoint");
    assert_eq!(fs::read_to_string(&file).expect("a file"), "0\n1\n0 0\n");
    fs::write(&file, "0\n1\n1 0\n").expect("writable");
    broker.restart();
    let_rounds_pass();
    assert_eq!(objects(&store), before);
    broker.await_log(&[TROUBLE, "leader-epoch-checkpoint"]);
    assert_eq!(broker.connect().tiered_offset(EARLIEST), 0);
    broker.terminate("TERM");
    fs::remove_file(&file).expect("writable");
    broker.restart();
    let numbers = broker.connect().read_numbers(0, false);
    assert_eq!(numbers, Vec::from_iter(0..55));
}

#[test]
fn a_wrong_log_start_offset_deletes_nothing() {
    let (mut broker, store) = filled(Options::default());
    let before = objects(&store);
    broker.terminate("TERM");
    let file = broker.data_dir().join("log-start-offset-checkpoint");
    let text = fs::read_to_string(&file).expect("a file");
    assert!(text.contains("t 0 0\n"), "{text}");
    fs::write(&file, text.replace("t 0 0\n", "t 0 40\n")).expect("writable");
    for restart in [Broker::restart, Broker::kill_and_restart] {
        restart(&mut broker);
        let numbers = broker.connect().read_numbers(0, false);
        assert_eq!(numbers, Vec::from_iter(0..55));
    }
    assert_eq!(objects(&store), before);
}

#[test]
fn an_incomplete_upload_without_a_record_is_reported_and_kept_for_a_day() {
    let (mut broker, store) = filled(Options::default());
    broker.terminate("TERM");
    let first = objects(&store).pop_first().expect("an object");
    let upload = first.with_file_name(format!("{:020}-{}.indexes", 50, "A".repeat(22)));
    fs::write(&upload, "indexes").expect("writable");
    broker.restart();
    let_rounds_pass();
    assert!(upload.exists());
    broker.await_log(&["incomplete uploads", "kept_ms=86400000"]);
    let_rounds_pass();
    assert!(upload.exists());
}

#[test]
fn the_deletion_of_a_topic_is_recorded_before_the_next_round() {
    let (mut broker, _store) = filled(Options::default());
    broker.configure("remote.log.manager.task.interval.ms", "3600000");
    broker.stop_and_restart();
    let mut connection = broker.connect();
    assert_eq!(connection.read_numbers(0, false).len(), 55);
    let mut records = || -> i64 {
        (0..3)
            .map(|it| connection.list_offset(LEDGER, it, LATEST))
            .sum()
    };
    let before = records();
    assert_eq!(topics::delete(&mut broker.connect(), TOPIC), 0);
    wait_until("an order for each segment", PATIENCE, || {
        records() >= before + 5
    });
}
