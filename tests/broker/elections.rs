//! Who leads a partition after crashes, and after disks were missing, lost or rolled back.

use std::fs;
use std::thread::sleep;
use std::time::Duration;

use serde_json::Value;

use kafka_protocol::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};

use crate::common::broker::free_address;
use crate::common::cluster::{CONTROLLER, Cluster, LIMIT};
use crate::common::codes::{CORRUPT_MESSAGE, TOPIC_RESOURCE};
use crate::common::files::copy_dir;
use crate::common::metrics::Page;
use crate::common::topics::ask_to_move;
use crate::common::wait_until;
use crate::common::wire::{Connection, batch, list_offsets_request, produce_request};

const REPLICA_NOT_AVAILABLE: i16 = 9;
const ACCEPT_LOSS: &str = "ringlog cluster elect --unclean";

#[test]
fn a_partition_waits_for_the_disk_of_its_last_complete_replica() {
    let mut cluster = Cluster::with_controller(2);
    cluster.create("alone", [1], "1");
    cluster.create("last", [1, 2], "1");
    cluster.write(1, "last", 10);
    cluster.stop(2);
    cluster.write(1, "last", 10);
    cluster.write(1, "alone", 20);
    cluster.kill(&[1]);
    cluster.swap(1, "data", "disk");
    cluster.start(&[1, 2]);
    cluster.await_log(1, ACCEPT_LOSS);
    // At the second start, the mount point no longer looks new.
    cluster.stop(1);
    cluster.start(&[1]);
    cluster.assert_offline(1, "alone");
    cluster.assert_offline(1, "last");
    let (code, status) = cluster.run(1, "status");
    assert!(code == 1 && status.contains(ACCEPT_LOSS), "{status}");

    cluster.stop(1);
    cluster.swap(1, "data", "disk");
    cluster.start(&[1]);
    assert_eq!(cluster.state(1, "alone").0, 1);
    for topic in ["alone", "last"] {
        assert_eq!(cluster.write(1, topic, 1), 20, "{topic}");
        cluster.await_records(1, topic, 21);
    }
}

#[test]
fn records_on_the_mount_point_are_not_replaced_by_the_returning_disk() {
    let mut cluster = Cluster::with_controller(1);
    cluster.create("t", [1], "1");
    cluster.write(1, "t", 20);
    cluster.stop(1);
    cluster.swap(1, "data", "disk");
    cluster.start(&[1]);
    let (code, plan) = cluster.run(1, "cluster elect --unclean");
    assert!(
        code == 2 && plan.contains("unknown: any records from offset 0"),
        "{plan}"
    );
    cluster.assert_offline(1, "t");
    let (code, said) = cluster.run(1, "cluster elect --unclean --yes");
    assert_eq!(code, 0, "{said}");
    assert_eq!(cluster.write(1, "t", 5), 0);

    cluster.stop(1);
    cluster.swap(1, "data", "disk");
    cluster.start(&[1]);
    cluster.assert_offline(1, "t");
    cluster.stop(1);
    cluster.swap(1, "data", "disk");
    cluster.start(&[1]);
    cluster.await_records(1, "t", 5);

    // Files that were moved to another data directory by hand are still the newest.
    cluster.stop(1);
    cluster.swap(1, "data", "moved");
    cluster.swap(1, "data/t-0", "moved/t-0");
    let meta = fs::read_to_string(cluster.path(1, "moved/meta.properties")).expect("the file");
    let lines = meta.lines().filter(|it| !it.starts_with("directory.id"));
    let meta = Vec::from_iter(lines).join("\n");
    fs::write(cluster.path(1, "data/meta.properties"), meta).expect("writable");
    cluster.start(&[1]);
    cluster.await_records(1, "t", 5);
}

#[test]
fn a_partition_waits_for_one_of_several_disks_on_all_nodes() {
    let mut cluster = Cluster::combined("log.dirs=first,second");
    let is_on_second =
        |cluster: &Cluster, topic: &str| (cluster.path(1, &format!("second/{topic}-0"))).exists();
    let mut names = (0..).map(|number| format!("t{number}"));
    // A partition's directory follows from its random topic id, in the same way on each node.
    let topic = names.find(|topic| {
        cluster.create(topic, [1, 2, 3], "2");
        cluster.write(1, topic, 20);
        is_on_second(&cluster, topic)
    });
    let topic = topic.expect("a topic on the second disk");
    cluster.kill(&[1, 2, 3]);
    (1..=3).for_each(|id| cluster.swap(id, "second", "disk"));
    cluster.start(&[1, 2, 3]);
    for id in 1..=3 {
        let other_disk = cluster.path(id, "first");
        let error = ask_to_move(&mut cluster.connect(id), &topic, 0, &other_disk);
        assert_eq!(error, REPLICA_NOT_AVAILABLE);
    }
    cluster.assert_offline(1, &topic);
    cluster.kill(&[1, 2, 3]);
    (1..=3).for_each(|id| cluster.swap(id, "second", "disk"));
    cluster.start(&[1, 2, 3]);
    assert_eq!(cluster.write(1, &topic, 1), 20);
}

#[test]
fn after_a_crash_of_all_nodes_the_last_one_may_have_lost_its_disk() {
    let mut cluster = Cluster::combined("log.dirs=data\nmetadata.log.dir=metadata");
    // Any node may register last, so each one loses other topics.
    let topics = (1..=3).flat_map(|id| ["1", "2"].map(|min| (format!("t{id}-{min}"), id, min)));
    let topics = Vec::from_iter(topics);
    for (topic, _, min_in_sync) in &topics {
        cluster.create(topic, [1, 2, 3], min_in_sync);
        cluster.write(1, topic, 100);
    }
    for (topic, id, _) in &topics {
        let file = cluster.path(*id, "data/replication-offset-checkpoint");
        wait_until("a checkpoint", LIMIT, || {
            fs::read_to_string(&file).is_ok_and(|it| it.contains(&format!("{topic} 0 100")))
        });
    }
    cluster.kill(&[1, 2, 3]);
    // The data directories keep their ids, so that no node waits until its session has expired.
    for (topic, id, _) in &topics {
        fs::remove_dir_all(cluster.path(*id, &format!("data/{topic}-0"))).expect("our files");
    }
    cluster.start(&[1, 2, 3]);
    for (topic, ..) in &topics {
        cluster.await_isr(1, topic, 3);
        cluster.await_records(1, topic, 100);
    }
}

#[test]
fn a_crashed_replica_leads_although_the_last_leader_has_lost_its_disk() {
    let mut cluster = Cluster::with_controller(3);
    cluster.create("t", [3, 1, 2], "2");
    cluster.write(3, "t", 10);
    cluster.kill(&[1]);
    cluster.await_isr(3, "t", 2);
    cluster.write(3, "t", 90);
    cluster.kill(&[2]);
    cluster.await_isr(3, "t", 1);
    cluster.kill(&[3]);
    cluster.swap(3, "data", "lost");
    cluster.start(&[1, 2, 3]);
    cluster.await_isr(1, "t", 3);
    cluster.await_records(1, "t", 100);
}

#[test]
fn an_unclean_election_takes_the_most_complete_log() {
    let mut cluster = Cluster::with_controller(3);
    let topics = ["command", "setting"];
    for topic in topics {
        cluster.create(topic, [1, 2, 3], "1");
    }
    for (records, broker) in [(10, 1), (90, 2), (5, 3)] {
        for topic in topics {
            cluster.write(3, topic, records);
        }
        cluster.stop(broker);
    }
    cluster.start(&[1, 2]);
    let mut plan = Value::Null;
    wait_until("a plan with both brokers", LIMIT, || {
        let (_, said) = cluster.run(2, "cluster elect command --unclean --json");
        let mut values = serde_json::Deserializer::from_str(&said).into_iter::<Value>();
        plan = values.next().expect("a plan").expect("JSON")[0].take();
        !plan["candidates"].to_string().contains("1: down")
    });
    assert_eq!(
        (&plan["new_leader"], &plan["end_offset"]),
        (&2.into(), &100.into())
    );
    let candidates = plan["candidates"].as_str().expect("text");
    let parts = ["1: ends at 10 in", "2: ends at 100 in", "3: down"];
    assert!(parts.iter().all(|it| candidates.contains(it)), "{plan}");
    assert_eq!(
        plan["lost"],
        "unknown: any records from offset 100 on that broker 3 had"
    );
    let (code, said) = cluster.run(2, "cluster elect command --unclean --yes");
    assert_eq!(code, 0, "{said}");
    let name = "unclean.leader.election.enable";
    (cluster.connect(2)).configure(TOPIC_RESOURCE, "setting", name, Some("true"));
    for topic in topics {
        cluster.await_isr(2, topic, 2);
        cluster.await_records(2, topic, 100);
    }
}

fn turn_off_eligible_leaders(cluster: &Cluster) {
    let downgrade = FeatureUpdateKey::default()
        .with_feature("eligible.leader.replicas.version".into())
        .with_upgrade_type(2);
    let request = UpdateFeaturesRequest::default().with_feature_updates(vec![downgrade]);
    assert_eq!(cluster.connect(1).call(2, &request).error_code, 0);
}

#[test]
fn a_disk_that_was_rolled_back_does_not_lead_as_the_last_member_of_the_isr() {
    let mut cluster = Cluster::with_controller(1);
    turn_off_eligible_leaders(&cluster);
    cluster.create("t", [1], "1");
    cluster.write(1, "t", 10);
    cluster.stop(1);
    copy_dir(&cluster.path(1, "data"), &cluster.path(1, "snapshot"));
    cluster.start(&[1]);
    cluster.write(1, "t", 10);
    cluster.stop(1);
    cluster.swap(1, "data", "snapshot");
    for _ in 0..2 {
        cluster.start(&[1]);
        cluster.assert_offline(1, "t");
        cluster.stop(1);
    }
    cluster.swap(1, "data", "snapshot");
    cluster.start(&[1]);
    cluster.await_records(1, "t", 20);
}

#[test]
fn a_disk_that_was_rolled_back_does_not_lead() {
    let mut cluster = Cluster::with_controller(2);
    cluster.create("alone", [1], "1");
    cluster.create("both", [1, 2], "2");
    let write = |cluster: &Cluster| ["alone", "both"].map(|it| cluster.write(1, it, 10));
    write(&cluster);
    cluster.stop(1);
    copy_dir(&cluster.path(1, "data"), &cluster.path(1, "snapshot"));
    cluster.start(&[1]);
    cluster.await_isr(1, "both", 2);
    assert_eq!(write(&cluster), [10, 10]);
    cluster.kill(&[2]);
    cluster.await_isr(1, "both", 1);
    cluster.kill(&[1]);
    cluster.swap(1, "data", "snapshot");
    cluster.start(&[1]);
    cluster.await_log(1, "older than this broker's last start");
    cluster.assert_offline(1, "alone");
    cluster.assert_offline(1, "both");
    cluster.start(&[2]);
    cluster.await_isr(1, "both", 2);
    cluster.await_records(1, "both", 20);

    cluster.stop(1);
    cluster.swap(1, "data", "snapshot");
    cluster.start(&[1]);
    cluster.await_records(1, "alone", 20);
}

/// Longer than an election waits for a broker if the topic allows unclean elections.
const LATE: Duration = Duration::from_secs(7);

/// Copies the directory `data` of a running node to `snapshot`, as it is at one moment.
pub fn take_snapshot(cluster: &Cluster, id: i32) {
    cluster.signal(id, "STOP");
    let is_frozen = |task: std::io::Result<fs::DirEntry>| {
        let status = task.and_then(|it| fs::read_to_string(it.path().join("status")));
        status.is_ok_and(|it| it.contains("(stopped)"))
    };
    wait_until("a frozen process", LIMIT, || {
        let tasks = fs::read_dir(format!("/proc/{}/task", cluster.pid(id)));
        tasks.expect("the node runs").all(is_frozen)
    });
    copy_dir(&cluster.path(id, "data"), &cluster.path(id, "snapshot"));
    cluster.signal(id, "CONT");
}

#[test]
fn restored_replicas_wait_for_the_newest_one() {
    let mut cluster = Cluster::with_controller(3);
    let topics = [("lenient", "1"), ("strict", "2")];
    for (topic, min_in_sync) in topics {
        cluster.create(topic, [1, 2, 3], min_in_sync);
        cluster.write(1, topic, 5);
    }
    // The snapshots of all brokers are taken one after the other.
    for id in 1..=3 {
        for (topic, _) in topics {
            cluster.write(1, topic, 10);
            cluster.await_isr(1, topic, 3);
        }
        take_snapshot(&cluster, id);
    }
    cluster.kill(&[CONTROLLER, 1, 2, 3]);
    (1..=3).for_each(|id| cluster.swap(id, "data", "snapshot"));
    cluster.start(&[CONTROLLER, 1, 2]);
    sleep(LATE);
    for (topic, _) in topics {
        cluster.assert_offline(1, topic);
    }
    let (code, status) = cluster.run(1, "status");
    let parts = ["2 partitions wait for broker 3", ACCEPT_LOSS];
    assert!(
        code == 1 && parts.iter().all(|it| status.contains(it)),
        "{status}"
    );
    cluster.start(&[3]);
    for (topic, _) in topics {
        cluster.await_isr(1, topic, 3);
        cluster.await_records(1, topic, 35);
    }
}

#[test]
fn a_restored_replica_waits_although_it_was_the_last_in_sync() {
    restore_the_last_in_sync(Cluster::with_controller(2));
}

#[test]
fn a_restored_replica_waits_in_a_cluster_without_eligible_leaders() {
    let cluster = Cluster::with_controller(2);
    turn_off_eligible_leaders(&cluster);
    restore_the_last_in_sync(cluster);
}

fn restore_the_last_in_sync(mut cluster: Cluster) {
    let topics = ["awaited", "given-up"];
    for topic in topics {
        cluster.create(topic, [1, 2], "1");
        cluster.write(1, topic, 5);
    }
    take_snapshot(&cluster, 1);
    for topic in topics {
        cluster.write(1, topic, 50);
    }
    cluster.kill(&[2]);
    topics.iter().for_each(|it| cluster.await_isr(1, it, 1));
    cluster.kill(&[1]);
    cluster.swap(1, "data", "snapshot");
    cluster.start(&[1]);
    cluster.assert_offline(1, "awaited");
    let (code, said) = cluster.run(1, "cluster elect given-up --unclean --yes");
    assert_eq!(code, 0, "{said}");
    cluster.start(&[2]);
    for (topic, records) in topics.into_iter().zip([55, 5]) {
        cluster.await_isr(1, topic, 2);
        cluster.await_records(1, topic, records);
    }
}

#[test]
fn a_gap_is_copied_although_no_broker_led_at_the_start() {
    let mut cluster = Cluster::with_controller_and(2, "log.segment.bytes=1048576");
    let topics = ["copied", "lost"];
    for topic in topics {
        cluster.create(topic, [1, 2], "1");
        // Each record gets a segment.
        for offset in 0..4 {
            let written = (cluster.connect(1)).produce(topic, 0, batch(&[&[7; 600_000]]));
            assert_eq!(written, (0, offset));
        }
    }
    cluster.stop(2);
    cluster.stop(1);
    let file = |topic, extension| format!("data/{topic}-0/00000000000000000001.{extension}");
    for (id, topic) in [(1, "copied"), (1, "lost"), (2, "lost")] {
        for extension in ["log", "index", "timeindex"] {
            fs::remove_file(cluster.path(id, &file(topic, extension))).expect("our files");
        }
    }
    let first_offset = |cluster: &Cluster, topic| {
        let leader = cluster.await_leader(1, topic);
        let (error, records) = cluster.connect(leader).fetch(topic, 0, 1);
        records.first().map(|it| it.offset).ok_or(error)
    };
    cluster.start(&[1]);
    for topic in topics {
        wait_until("an error for the gap", LIMIT, || {
            let first = first_offset(&cluster, topic);
            assert!(first.is_err(), "{topic} skips to {first:?}");
            first == Err(CORRUPT_MESSAGE)
        });
    }

    cluster.await_log(1, &file("lost", "gap"));
    cluster.stop(1);
    for id in [1, 2] {
        fs::write(cluster.path(id, &file("lost", "gap")), "").expect("writable");
    }
    cluster.start(&[1, 2]);
    cluster.await_log(1, "may be elected again");
    topics.iter().for_each(|it| cluster.await_isr(1, it, 2));
    cluster.stop(2);
    wait_until(
        "the copied record, and the one after the gap",
        LIMIT,
        || topics.map(|it| first_offset(&cluster, it)) == [Ok(1), Ok(2)],
    );
}

#[test]
fn the_survivor_of_a_quorum_keeps_its_replicas_on_a_new_address() {
    let mut cluster = Cluster::combined("log.dirs=data");
    cluster.create("t", [1, 2, 3], "1");
    cluster.write(3, "t", 20);
    await_level_metadata(&cluster, 3);
    cluster.kill(&[1, 2]);
    cluster.await_log(3, "the controllers have no leader");
    cluster.stop(3);
    let (address, controller) = (free_address(), free_address());
    cluster.configure(
        3,
        &format!("listeners=PLAINTEXT://{address},CONTROLLER://{controller}"),
    );
    cluster.configure(
        3,
        &format!("controller.quorum.bootstrap.servers={controller}"),
    );
    let (code, said) = cluster.run(3, "quorum recover --config server.properties --yes");
    assert!(code == 0 && said.contains("that answers: 0"), "{said}");
    assert!(!said.contains("wait for absent brokers"), "{said}");
    cluster.start(&[3]);
    wait_until("the survivor to lead", LIMIT, || {
        Connection::open(address).metadata("t").topics[0].partitions[0]
            .leader_id
            .0
            == 3
    });
}

#[test]
fn the_plan_for_a_crashed_survivor_counts_the_partitions_that_wait() {
    let mut cluster = Cluster::combined("log.dirs=data");
    cluster.create("replicated", [1, 2, 3], "1");
    cluster.create("single", [3], "1");
    await_level_metadata(&cluster, 3);
    cluster.kill(&[3, 1, 2]);
    let said = cluster
        .run(3, "quorum recover --config server.properties")
        .1;
    assert!(said.contains("has not stopped cleanly: 1\n"), "{said}");
}

/// Waits until a node's controller has all that the others have committed.
pub fn await_level_metadata(cluster: &Cluster, id: i32) {
    let committed = |id| Page::read(cluster.admin(id)).total("ringlog_quorum_committed_offset");
    wait_until("a controller to have all metadata", LIMIT, || {
        (1..=3).all(|other| committed(other) <= committed(id))
    });
}

#[test]
fn a_new_leader_does_not_deny_a_time_that_may_be_committed() {
    const OFFSET_NOT_AVAILABLE: i16 = 78;
    let mut cluster = Cluster::with_controller(2);
    cluster.create("t", [1, 2], "2");
    cluster.stop(2);
    cluster.await_isr(1, "t", 1);
    let written = (cluster.connect(1)).call(7, &produce_request("t", 0, 1, batch(&[b"a"])));
    assert_eq!(written.responses[0].partition_responses[0].error_code, 0);
    cluster.stop(1);
    cluster.start(&[1]);
    let found = |cluster: &Cluster, time| {
        let mut leader = cluster.connect(cluster.await_leader(1, "t"));
        let response = leader.call(7, &list_offsets_request("t", 0, time));
        let found = &response.topics[0].partitions[0];
        (found.error_code, found.offset)
    };
    wait_until("a leader that doubts its end", LIMIT, || {
        found(&cluster, -1).0 == OFFSET_NOT_AVAILABLE
    });
    for time in [0, -3] {
        assert_eq!(found(&cluster, time).0, OFFSET_NOT_AVAILABLE, "{time}");
    }
    cluster.start(&[2]);
    wait_until("the record", LIMIT, || found(&cluster, 0) == (0, 0));
}
