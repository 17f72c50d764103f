//! A copy of a data directory deletes none of the original's objects, until the operator lets it take over.

use std::fs;
use std::path::Path;

use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::{AlterPartitionReassignmentsRequest, BrokerId, TopicName};

use super::{TROUBLE, confirm, filled, let_rounds_pass};
use crate::common::broker::{Kind, free_address};
use crate::common::cluster::{CONTROLLER, Cluster};
use crate::common::codes::TOPIC_RESOURCE;
use crate::common::files::copy_dir;
use crate::common::tiered::{EAGER, SETTINGS, TOPIC, objects};
use crate::common::wire::{EARLIEST, text};
use crate::common::{Broker, Options, PATIENCE, mount, topics, wait_until};

const CLONED: &str = "this data directory was copied or moved";

fn start_on(data_dir: &Path, options: Options) -> Broker {
    let options = options.with_tier().set("log.dirs", data_dir.display());
    Broker::start_kind(Kind::Ringlog, options)
}

fn with_store(store: &Path) -> Options {
    Options::default().set("ringlog.remote.url", format!("file://{}", store.display()))
}

fn trim(broker: &Broker, offset: i64) {
    let trimmed = topics::delete_records(&mut broker.connect(), TOPIC, offset);
    assert_eq!(trimmed, (0, offset));
}

#[test]
fn a_clone_deletes_nothing_by_retention_sweep_or_topic_deletion() {
    let (mut original, store) = filled(Options::default());
    original.terminate("TERM");
    let data_dir = store.with_file_name("clone");
    copy_dir(&original.data_dir(), &data_dir);
    original.restart();
    let first = objects(&store).pop_first().expect("an object");
    let upload = first.with_file_name(format!("{:020}-{}.indexes", 50, "A".repeat(22)));
    fs::write(upload, "indexes").expect("writable");
    let before = objects(&store);
    let options = with_store(&store).set("ringlog.remote.orphan.retention.ms", 0);
    let mut clone = start_on(&data_dir, options);
    let mut connection = clone.connect();
    assert_eq!(connection.read_numbers(0, false), Vec::from_iter(0..55));
    connection.configure(TOPIC_RESOURCE, TOPIC, "retention.bytes", Some("2400000"));
    wait_until("retention", PATIENCE, || {
        connection.tiered_offset(EARLIEST) > 0
    });
    let_rounds_pass();
    assert_eq!(objects(&store), before);
    clone.await_log(&[TROUBLE, CLONED]);
    clone.await_log(&["incomplete uploads"]);
    let_rounds_pass();
    assert_eq!(topics::delete(&mut connection, TOPIC), 0);
    clone.stop_and_restart();
    let_rounds_pass();
    assert_eq!(objects(&store), before);
    let numbers = original.connect().read_numbers(0, false);
    assert_eq!(numbers, Vec::from_iter(0..55));
    trim(&original, 10);
    wait_until("the original's deletion", PATIENCE, || !first.exists());
}

#[test]
fn a_restored_data_directory_takes_over_for_good() {
    let (mut original, store) = filled(Options::default());
    original.terminate("TERM");
    let data_dir = store.with_file_name("restored");
    copy_dir(&original.data_dir(), &data_dir);
    let mut restored = start_on(&data_dir, with_store(&store));
    trim(&restored, 10);
    confirm(&restored, "owner");
    wait_until("one segment to go", PATIENCE, || {
        objects(&store).len() == 4 * 3
    });
    let owner_file = data_dir.join("remote-storage-owner.json");
    wait_until("the new owner", PATIENCE, || {
        fs::read_to_string(&owner_file).is_ok_and(|it| it.contains("restored"))
    });
    // A rename needs no confirmation, although the code in the settings no longer fits.
    restored.terminate("TERM");
    let renamed = store.with_file_name("renamed");
    fs::rename(&data_dir, &renamed).expect("writable");
    let renamed = start_on(&renamed, with_store(&store));
    trim(&renamed, 20);
    wait_until("the next segment to go", PATIENCE, || {
        objects(&store).len() == 3 * 3
    });
}

#[test]
fn a_copy_with_its_own_default_store_needs_no_confirmation() {
    let (mut original, store) = filled(Options::default());
    original.terminate("TERM");
    let data_dir = store.with_file_name("copy");
    let own_store = store.with_file_name("copy-remote");
    copy_dir(&original.data_dir(), &data_dir);
    copy_dir(&store, &own_store);
    let copy = start_on(&data_dir, Options::default());
    assert_eq!(topics::delete(&mut copy.connect(), TOPIC), 0);
    wait_until("its objects to go", PATIENCE, || {
        objects(&own_store).is_empty()
    });
    assert_eq!(objects(&store).len(), 5 * 3);
}

#[test]
fn an_empty_broker_deletes_objects_only_if_its_cluster_may() {
    for is_clone in [true, false] {
        let store = tempfile::tempdir().expect("a directory");
        let index = "rlmm.config.remote.log.metadata.topic";
        let settings = format!(
            "{EAGER}ringlog.remote.url=file://{}\n{index}.replication.factor=1\n{index}.min.isr=1",
            store.path().display()
        );
        let mut cluster = Cluster::with_controller_and(1, &settings);
        let mut first = cluster.connect(1);
        let topic = topics::assigned(TOPIC, [[1]]).with_configs(topics::configs(&SETTINGS));
        let created = first.call(7, &topics::creation(vec![topic]));
        assert_eq!(created.topics[0].error_code, 0);
        first.write_numbers(0..15);
        first.await_remote(10);
        if is_clone {
            cluster.stop(1);
            copy_dir(&cluster.path(1, "data"), &cluster.path(1, "copy"));
            cluster.swap(1, "data", "copy");
            cluster.start(&[1]);
        }
        let (address, controller) = (free_address(), cluster.address(CONTROLLER));
        let own = format!(
            "{settings}\ncontroller.quorum.bootstrap.servers={controller}\nprocess.roles=broker\n\
             listeners=PLAINTEXT://{address}\nlog.dirs=data\n"
        );
        cluster.add(2, address, &own);
        cluster.start(&[2]);
        let partition = ReassignablePartition::default().with_replicas(Some(vec![BrokerId(2)]));
        let topic = ReassignableTopic::default().with_name(TopicName(text(TOPIC)));
        let request = AlterPartitionReassignmentsRequest::default()
            .with_topics(vec![topic.with_partitions(vec![partition])]);
        assert_eq!(cluster.connect(1).call(0, &request).error_code, 0);
        wait_until("the new leader", PATIENCE, || {
            topics::delete_records(&mut cluster.connect(2), TOPIC, 10) == (0, 10)
        });
        if !is_clone {
            wait_until("the deletion", PATIENCE, || {
                objects(store.path()).is_empty()
            });
            continue;
        }
        let_rounds_pass();
        assert_eq!(objects(store.path()).len(), 3);
        cluster.await_log(2, "has joined a cluster that was copied or moved");
    }
}

/// A snapshot of a volume has the same inodes, times and path.
#[test]
fn a_snapshot_on_another_host_deletes_nothing() {
    if !mount::may_mount("a_snapshot_on_another_host_deletes_nothing") {
        return;
    }
    let (mut original, store) = filled(Options::default());
    original.terminate("TERM");
    let rename = r#"hostname elsewhere && exec "$@""#;
    let options = with_store(&store).started_by(&["unshare", "--uts", "sh", "-c", rename, "sh"]);
    let snapshot = start_on(&original.data_dir(), options);
    assert_eq!(topics::delete(&mut snapshot.connect(), TOPIC), 0);
    let_rounds_pass();
    assert_eq!(objects(&store).len(), 5 * 3);
    snapshot.await_log(&[TROUBLE, CLONED]);
}
