//! A tiered partition that has lost its directory never gives out the offsets of its remote records again.

use std::fs;

use super::{TROUBLE, filled};
use crate::common::broker::Kind;
use crate::common::cluster::Cluster;
use crate::common::codes::{KAFKA_STORAGE_ERROR, NOT_LEADER_OR_FOLLOWER};
use crate::common::tiered::{EAGER, TOPIC};
use crate::common::wire::{LATEST, batch, list_offsets_request, produce_request};
use crate::common::{Broker, Options};

/// Producers and consumers get errors that they retry, and no consumer learns a wrong end.
pub(super) fn assert_offline(broker: &Broker) {
    let mut connection = broker.connect();
    let response = connection.call(7, &produce_request(TOPIC, 0, -1, batch(&[b"early"])));
    let write = response.responses[0].partition_responses[0].error_code;
    let read = connection.fetch_tiered(40, false).error_code;
    assert_eq!([write, read], [NOT_LEADER_OR_FOLLOWER; 2]);
    let response = connection.call(7, &list_offsets_request(TOPIC, 0, LATEST));
    let end = response.topics[0].partitions[0].error_code;
    assert!([NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR].contains(&end));
}

#[test]
fn no_producer_is_faster_than_remote_storage() {
    let (mut broker, store) = filled(Options::default());
    broker.terminate("TERM");
    fs::remove_dir_all(broker.data_dir().join("t-0")).expect("writable");
    fs::write(broker.data_dir().join("t-0.gap"), "").expect("writable");
    let away = store.with_file_name("away");
    fs::rename(&store, &away).expect("writable");
    broker.restart();
    broker.await_log(&[TROUBLE]);
    assert_offline(&broker);
    broker.terminate("TERM");
    fs::rename(&away, &store).expect("an empty directory");
    broker.restart();
    let mut connection = broker.connect();
    connection.write_numbers(50..52);
    assert_eq!(connection.read_numbers(0, false), Vec::from_iter(0..52));
}

#[test]
fn a_partition_that_never_had_records_begins_at_zero() {
    let mut broker = Broker::start_kind(Kind::Ringlog, Options::default().with_tier());
    broker.connect().create_tiered(&[]);
    broker.stop_and_restart();
    let written = broker.connect().produce(TOPIC, 0, batch(&[b"first"]));
    assert_eq!(written, (0, 0));
}

#[test]
fn too_few_brokers_for_the_index_keep_no_producer_out() {
    let store = tempfile::tempdir().expect("a directory");
    let settings = format!(
        "{EAGER}ringlog.remote.url=file://{}",
        store.path().display()
    );
    let mut cluster = Cluster::with_controller_and(1, &settings);
    cluster.connect(1).create_tiered(&[]);
    cluster.stop(1);
    cluster.start(&[1]);
    assert_eq!(cluster.write(1, TOPIC, 1), 0);
}
