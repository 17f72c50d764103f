//! What a leader must know before it copies or deletes.

use std::fs;

use ringlog::base::TimestampMs;

use super::*;
use crate::common::broker::send_signal;
use crate::common::tiered::{VALUE_BYTES, time_of};

fn settings(store: &Path) -> String {
    let url = format!("ringlog.remote.url=file://{}\n", store.display());
    format!("{EAGER}{CALM}{url}")
}

/// The controller is Kafka's, whose answer to the leader's question Ringlog cannot choose.
#[test]
fn a_leader_without_its_controller_sweeps_nothing() {
    if skips_without_kcat("a_leader_without_its_controller_sweeps_nothing") {
        return;
    }
    let home = tempfile::tempdir().expect("a directory");
    let store = home.path().join("store");
    let away = home.path().join("away");
    let no_delay = "ringlog.remote.orphan.retention.ms=0\n";
    let cluster = Cluster::with_settings(&format!("{}{no_delay}", settings(&store)));
    let await_log = |parts: &[&str]| {
        wait_until(&format!("{parts:?}"), PATIENCE, || {
            let log = fs::read_to_string(cluster.data_dir(1).with_file_name("log"));
            let log = log.expect("a log");
            (log.lines()).any(|line| parts.iter().all(|it| line.contains(it)))
        });
    };
    // The first sweep is repeated until the store is back.
    fs::rename(&store, &away).expect("writable");
    fs::write(&store, "").expect("writable");
    cluster.create_tiered([1], &[]);
    cluster.connect(1).write_numbers(0..1);
    await_log(&["partition=t-0", "ot a directory"]);
    let ids = fs::read_to_string(cluster.data_dir(1).join("t-0/partition.metadata"));
    let ids = ids.expect("a file");
    let id = ids.split_whitespace().last().expect("an id");
    let folder = format!("t-{id}/0");
    let upload = format!("{folder}/{:020}-{}.indexes", 0, "A".repeat(22));
    fs::create_dir_all(away.join(folder)).expect("writable");
    fs::write(away.join(&upload), "indexes").expect("writable");

    let pid = fs::read_to_string(cluster.home.path().join("controller-1/pid"));
    let controller = pid.expect("a file").trim().parse().expect("a number");
    send_signal(controller, "STOP");
    fs::remove_file(&store).expect("writable");
    fs::rename(&away, &store).expect("writable");
    await_log(&["incomplete uploads"]);
    std::thread::sleep(Duration::from_secs(3));
    assert!(store.join(&upload).exists());
    send_signal(controller, "CONT");
    wait_until("the sweep", PATIENCE, || !store.join(&upload).exists());
}

#[test]
fn a_replica_that_has_copied_a_compacted_log_uploads_it() {
    if skips_without_kcat("a_replica_that_has_copied_a_compacted_log_uploads_it") {
        return;
    }
    let store = tempfile::tempdir().expect("a directory");
    let eager_cleaner = "log.cleaner.backoff.ms=100\nlog.cleaner.min.cleanable.ratio=0.01\n";
    let mut cluster = Cluster::stopped(&format!("{}{eager_cleaner}", settings(store.path())));
    let own_controller = ("CONTROLLER_MAKE", "ringlog".to_owned());
    cluster.environment.push(own_controller);
    cluster.script(&["up", "3"]);
    let compacted = topics::configs(&[SETTINGS[1], SETTINGS[2], ("cleanup.policy", "compact")]);
    let topic = topics::assigned(TOPIC, [[1]]).with_configs(compacted);
    let created = cluster.connect(1).call(7, &creation(vec![topic]));
    assert_eq!(created.topics[0].error_code, 0);
    let mut first = cluster.connect(1);
    for number in 0..35_u32 {
        let key = number.max(4).to_be_bytes();
        let value = number.to_be_bytes().repeat(VALUE_BYTES / 4);
        let mut batch = BatchBuilder::new();
        batch.push(TimestampMs(time_of(number)), Some(&key), Some(&value), &[]);
        let batch = batch.build().expect("a batch").into();
        assert_eq!(first.produce(TOPIC, 0, batch).0, 0);
    }
    wait_until("the compaction", PATIENCE, || {
        files::compacted(&cluster.data_dir(1), TOPIC) >= Some(10)
    });
    first.configure(TOPIC_RESOURCE, TOPIC, "cleanup.policy", Some("delete"));
    let mut second = cluster.hand_to(2);
    second.configure(TOPIC_RESOURCE, TOPIC, "remote.storage.enable", Some("true"));
    second.await_remote(20);
    assert_eq!(second.read_numbers(0, false), Vec::from_iter(4..35));
    let mut third = cluster.hand_to(3);
    assert_eq!(third.read_numbers(0, false), Vec::from_iter(4..35));
}
