//! `ringlog cluster reindex` on one node.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::lost_logs::assert_offline;
use super::{INDEX, confirm, filled, let_rounds_pass};
use crate::common::broker::Kind;
use crate::common::codes::CORRUPT_MESSAGE;
use crate::common::tiered::{TOPIC, objects, time_of};
use crate::common::wire::{EARLIEST, LATEST, list_offsets_request};
use crate::common::{Broker, Options, PATIENCE, topics, wait_until};
use crate::released::ringlog;

const OWNER_FILE: &str = "remote-storage-owner.json";

/// The exit code, the plan of the first partition, and the messages.
fn reindex(broker: &Broker, store: &Path, words: &[&str]) -> (i32, Value, String) {
    let url = format!("file://{}", store.display());
    let mut command = broker.command(["cluster", "reindex", &url, "--json"]);
    let done = command.args(words).output().expect("the binary runs");
    let plan: Value = serde_json::from_slice(&done.stdout).unwrap_or_default();
    let said = String::from_utf8_lossy(&done.stderr).into_owned();
    (done.status.code().expect("an exit"), plan[0].clone(), said)
}

/// Deletes the index, and stops the broker, which still has it in memory.
fn lose_index(broker: &mut Broker) {
    broker
        .connect()
        .configure(4, "", "ringlog.internal.topics.delete.enable", Some("true"));
    assert_eq!(topics::delete(&mut broker.connect(), INDEX), 0);
    broker.terminate("TERM");
}

/// Also removes the files of the partition, and starts the broker again.
fn lose_index_and_log(broker: &mut Broker) {
    lose_index(broker);
    fs::remove_dir_all(broker.data_dir().join("t-0")).expect("writable");
    fs::write(broker.data_dir().join("t-0.gap"), "").expect("writable");
    broker.restart();
}

#[test]
fn a_lost_index_is_rebuilt_with_the_original_offsets() {
    let (mut broker, store) = filled(Options::default());
    let before = objects(&store);
    lose_index(&mut broker);
    // Earlier releases wrote no checksums.
    let manifest = before.iter().nth(2).expect("a manifest");
    let mut json: Value =
        serde_json::from_slice(&fs::read(manifest).expect("a file")).expect("JSON");
    let record = json["remoteLogSegmentMetadata"]
        .as_object_mut()
        .expect("a record");
    record.retain(|name, _| !name.ends_with("Crc32c"));
    fs::write(manifest, json.to_string()).expect("writable");
    broker.restart();
    let expected = |to_add: u32| {
        json!({
            "topic": "t", "partition": 0, "segments": 5, "to_add": to_add, "first_offset": 0, "last_offset": 49,
            "continues_at": null, "gaps": null, "overlaps": null, "left_out": null, "open_transactions": null,
        })
    };
    for (words, code, to_add) in [(&[][..], 2, 5), (&["--yes"], 0, 5), (&["t", "--yes"], 0, 0)] {
        let (exit, plan, said) = reindex(&broker, &store, words);
        assert_eq!((exit, plan), (code, expected(to_add)), "{said}");
    }
    for restart in [Broker::assert_alive, Broker::kill_and_restart] {
        restart(&mut broker);
        let mut connection = broker.connect();
        assert_eq!(connection.read_numbers(0, false), Vec::from_iter(0..55));
        assert_eq!(connection.tiered_offset(time_of(23)), 23);
    }
    assert_eq!(objects(&store), before);
    let (exit, _, said) = reindex(&broker, &broker.data_dir().join("t-0"), &["--yes"]);
    assert!(exit == 1 && said.contains("check the bucket"), "{said}");
}

#[test]
fn gaps_overlaps_and_damaged_segments_are_reported() {
    let (mut broker, store) = filled(Options::default());
    lose_index(&mut broker);
    let all = Vec::from_iter(objects(&store));
    for object in &all[..3] {
        let twin = object.with_file_name(format!("{:020}-{}", 0, "A".repeat(22)));
        fs::copy(
            object,
            twin.with_extension(object.extension().expect("a suffix")),
        )
        .expect("writable");
    }
    let log = fs::read(&all[7]).expect("an object");
    fs::write(&all[7], &log[..1000]).expect("writable");
    broker.restart();
    let (exit, plan, said) = reindex(&broker, &store, &["--yes"]);
    let found = ["gaps", "overlaps", "left_out"].map(|it| plan[it].clone());
    assert_eq!(
        (exit, found),
        (1, [json!("20-29"), json!("0-9"), json!(1)]),
        "{said}"
    );
    assert!(said.contains("it has 1000 bytes"), "{said}");
    let mut connection = broker.connect();
    assert_eq!(
        connection.fetch_tiered(20, false).error_code,
        CORRUPT_MESSAGE
    );
    assert_eq!(connection.read_numbers(30, false), Vec::from_iter(30..55));
    assert_eq!(connection.tiered_offset(time_of(13)), 13);
    let in_gap = connection.call(9, &list_offsets_request(TOPIC, 0, time_of(23)));
    assert_eq!(in_gap.topics[0].partitions[0].error_code, CORRUPT_MESSAGE);
    fs::write(&all[7], log).expect("writable");
    let (exit, plan, said) = reindex(&broker, &store, &["--yes"]);
    assert_eq!((exit, &plan["to_add"]), (0, &json!(1)), "{said}");
    assert_eq!(connection.read_numbers(0, false), Vec::from_iter(0..55));
}

#[test]
fn a_partition_without_its_local_log_continues_after_the_bucket() {
    let mut broker = Broker::start_kind(Kind::Ringlog, Options::default().with_tier());
    let store = broker.data_dir().with_file_name("data-remote");
    let mut connection = broker.connect();
    connection.create_tiered(&[]);
    connection.write_numbers(0..12);
    connection.write_transactional(1, 0, 101);
    connection.write_numbers(12..22);
    connection.end_transaction(1, false);
    connection.write_transactional(2, 0, 102);
    connection.write_numbers(22..30);
    // Only the local log has this marker.
    connection.end_transaction(2, false);
    connection.await_remote(31);
    assert_eq!(topics::delete_records(&mut connection, TOPIC, 10), (0, 10));
    wait_until("a segment to go", PATIENCE, || {
        objects(&store).len() == 2 * 3
    });
    lose_index_and_log(&mut broker);

    let (exit, plan, said) = reindex(&broker, &store, &["--yes"]);
    let found = ["continues_at", "open_transactions"].map(|it| plan[it].clone());
    assert_eq!((exit, found), (0, [json!(31), json!(1)]), "{said}");
    let mut connection = broker.connect();
    wait_until("the log start", PATIENCE, || {
        connection.tiered_offset(EARLIEST) == 10
    });
    assert_eq!(connection.read_numbers(10, true), Vec::from_iter(10..22));
    let hanging = ringlog(&broker, "txn hanging --older-than 1s", "");
    assert!(hanging.contains("24"), "{hanging}");
    ringlog(
        &broker,
        "txn abort --topic t -p 0 --offset 24 --older-than 1s --yes",
        "",
    );
    connection.write_numbers(28..45);
    connection.await_remote(42);
    for restart in [Broker::assert_alive, Broker::kill_and_restart] {
        restart(&mut broker);
        assert_eq!(
            broker.connect().read_numbers(10, true),
            Vec::from_iter(10..45)
        );
    }
}

#[test]
fn a_partition_without_its_log_and_its_index_waits_for_the_command() {
    let (mut broker, store) = filled(Options::default());
    lose_index_and_log(&mut broker);
    assert_offline(&broker);
    broker.await_log(&["run `ringlog cluster reindex`"]);
    assert_offline(&broker);
    let status = ringlog(&broker, "status", "");
    assert!(status.contains("are offline"), "{status}");
    let (exit, plan, said) = reindex(&broker, &store, &["--yes"]);
    assert_eq!((exit, &plan["continues_at"]), (0, &json!(50)), "{said}");
    let mut connection = broker.connect();
    connection.write_numbers(50..52);
    assert_eq!(connection.read_numbers(0, false), Vec::from_iter(0..52));
}

#[test]
fn segments_are_left_out_once_producers_have_reused_their_offsets() {
    let (mut broker, store) = filled(Options::default());
    let before = objects(&store);
    lose_index_and_log(&mut broker);
    let folder = before.first().and_then(|it| it.parent()).expect("a folder");
    let aside = store.with_file_name("aside");
    fs::rename(folder, &aside).expect("writable");
    let mut connection = broker.connect();
    connection.write_numbers(100..103);
    fs::rename(&aside, folder).expect("writable");
    let (exit, plan, said) = reindex(&broker, &store, &["--yes"]);
    let found = ["to_add", "left_out"].map(|it| plan[it].clone());
    assert_eq!((exit, found), (1, [json!(0), json!(5)]), "{said}");
    assert_eq!(connection.tiered_offset(LATEST), 3);
    assert_eq!(objects(&store), before);
    assert!(said.contains("t --as NAME"), "{said}");
    ringlog(
        &broker,
        &format!("restore file://{} t --as old --yes", store.display()),
        "",
    );
    assert_eq!(connection.list_offset("old", 0, LATEST), 50);
}

#[test]
fn a_mistyped_store_does_not_end_the_segments_of_a_lost_index() {
    let (mut broker, store) = filled(Options::default());
    lose_index(&mut broker);
    let url = |path: &Path| format!("file://{}", path.display());
    broker.configure("ringlog.remote.url", &url(&store.with_file_name("typo")));
    broker.restart();
    broker.await_log(&["is not the remote storage that this broker used before"]);
    broker.stop_and_restart();
    let_rounds_pass();
    broker.terminate("TERM");
    broker.configure("ringlog.remote.url", &url(&store));
    broker.restart();
    let (exit, _, said) = reindex(&broker, &store, &["--yes"]);
    assert_eq!(exit, 0, "{said}");
    let numbers = broker.connect().read_numbers(0, false);
    assert_eq!(numbers, Vec::from_iter(0..55));
}

/// The brokers of a cluster get the wrong address one by one. The old owner file stands for the second broker.
#[test]
fn an_upload_by_another_broker_does_not_prove_a_mistyped_store() {
    let (mut broker, store) = filled(Options::default());
    lose_index(&mut broker);
    let owner_file = broker.data_dir().join(OWNER_FILE);
    let of_second = fs::read(&owner_file).expect("readable");
    let url = format!("file://{}-typo", store.display());
    broker.configure("ringlog.remote.url", &url);
    broker.restart();
    broker.connect().write_numbers(55..65);
    broker.connect().await_remote(60);
    broker.terminate("TERM");
    fs::write(owner_file, of_second).expect("writable");
    broker.restart();
    let_rounds_pass();
    assert_eq!(broker.connect().tiered_offset(EARLIEST), 0);
}

#[test]
fn a_store_that_has_moved_with_its_objects_needs_no_confirmation() {
    let (mut broker, store) = filled(Options::default());
    broker.terminate("TERM");
    let moved = store.with_file_name("moved");
    fs::rename(&store, &moved).expect("writable");
    broker.configure("ringlog.remote.url", &format!("file://{}", moved.display()));
    broker.restart();
    let owner_file = broker.data_dir().join(OWNER_FILE);
    wait_until("the new store", PATIENCE, || {
        fs::read_to_string(&owner_file).is_ok_and(|it| it.contains("moved"))
    });
    await_proven_store(&broker);
}

#[test]
fn an_empty_directory_does_not_end_the_segments_of_a_lost_index() {
    for has_owner_file in [true, false] {
        let (mut broker, store) = filled(Options::default());
        lose_index(&mut broker);
        if !has_owner_file {
            fs::remove_file(broker.data_dir().join(OWNER_FILE)).expect("writable");
        }
        let away = store.with_file_name("away");
        fs::rename(&store, &away).expect("writable");
        broker.restart();
        broker.await_log(&["is not the remote storage that this broker used before"]);
        broker.terminate("TERM");
        fs::rename(&away, &store).expect("an empty directory");
        broker.restart();
        broker.await_log(&["but the store has them"]);
        if has_owner_file {
            await_proven_store(&broker);
        } else {
            // The store may be an old copy, which lacks the segments of other topics.
            let_rounds_pass();
            assert!(!is_store_proven(&broker));
        }
        let (exit, _, said) = reindex(&broker, &store, &["--yes"]);
        assert_eq!(exit, 0, "{said}");
        let numbers = broker.connect().read_numbers(0, false);
        assert_eq!(numbers, Vec::from_iter(0..55));
    }
}

#[test]
fn the_confirmation_of_an_empty_store_is_recorded() {
    let (mut broker, store) = filled(Options::default());
    lose_index(&mut broker);
    broker.configure(
        "ringlog.remote.url",
        &format!("file://{}-new", store.display()),
    );
    broker.restart();
    confirm(&broker, "store");
    wait_until("the log start", PATIENCE, || {
        broker.connect().tiered_offset(EARLIEST) == 50
    });
    await_proven_store(&broker);
}

fn await_proven_store(broker: &Broker) {
    wait_until("the proof to be recorded", PATIENCE, || {
        is_store_proven(broker)
    });
}

fn is_store_proven(broker: &Broker) -> bool {
    let text = fs::read_to_string(broker.data_dir().join(OWNER_FILE));
    text.is_ok_and(|it| it.contains(r#""former_store": null"#))
}
