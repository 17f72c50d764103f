//! Lost disks and unclean elections, with a controller of Kafka.

use std::fs;

use serde_json::json;

use super::{Cluster, LIMIT, skips_without_kcat};
use crate::common::wait_until;

#[test]
fn kafkas_controller_waits_for_a_disk_and_is_led_to_the_most_complete_log() {
    if skips_without_kcat("kafkas_controller_waits_for_a_disk_and_is_led_to_the_most_complete_log")
    {
        return;
    }
    let cluster = Cluster::under_kafka("min.insync.replicas=1\n");
    for (topic, brokers) in [("t", "1,2,3"), ("kept", "3"), ("lost", "3")] {
        cluster.run(&format!("topic create {topic} -p 1 -r 1 min-isr=1"));
        cluster.run(&format!("cluster move {topic} -p 0 --to {brokers} --yes"));
    }
    for topic in ["kept", "lost"] {
        assert_eq!(cluster.try_run(&format!("produce {topic}"), "old\n").0, 0);
    }
    for (numbers, broker) in [(0..10, "1"), (10..100, "2"), (100..105, "3")] {
        cluster.write(numbers);
        cluster.script(&["stop", broker]);
    }
    let (data, disk) = (cluster.data_dir(3), cluster.home.path().join("disk"));
    fs::rename(&data, &disk).expect("our files");
    for broker in ["3", "1", "2"] {
        cluster.script(&["start", broker]);
    }
    wait_until("a plan with all brokers", LIMIT, || {
        let (_, plan, _) = cluster.try_run("cluster elect t --unclean", "");
        plan.contains("2: ends at 100") && !plan.contains("down")
    });
    for topic in ["t", "kept", "lost"] {
        let leader = cluster.column(&format!("topic {topic}"), "leader");
        assert_eq!(leader, json!(["none: offline"]), "{topic}");
    }
    cluster.run("cluster elect t --unclean --yes");
    cluster.wait_for_isr(3);
    assert_eq!(cluster.read(), (0..100).collect::<Vec<_>>());
    wait_until("the former order of the replicas", LIMIT, || {
        let response = cluster.connect(1).metadata("t");
        let replicas = &response.topics[0].partitions[0].replica_nodes;
        replicas.iter().map(|it| it.0).eq([1, 2, 3])
    });
    cluster.run("cluster elect lost --unclean --yes");
    assert_eq!(cluster.try_run("produce lost", "new\n").0, 0);
    assert_eq!(cluster.run("consume lost --from earliest"), "new\n");

    cluster.script(&["stop", "3"]);
    fs::remove_dir_all(&data).expect("our files");
    fs::rename(&disk, &data).expect("our files");
    cluster.script(&["start", "3"]);
    wait_until("the records on the disk", LIMIT, || {
        cluster.try_run("consume kept --from earliest", "").1 == "old\n"
    });
}
