//! Requests of administrators and their tools.

use kafka_protocol::messages::describe_topic_partitions_request::TopicRequest;
use kafka_protocol::messages::{DescribeClusterRequest, DescribeTopicPartitionsRequest};

use super::*;
use crate::common::codes::{BROKER_RESOURCE, KAFKA_STORAGE_ERROR, TOPIC_RESOURCE};
use crate::common::wire::{batch, config_change, produce_request};

#[test]
fn tools_see_and_change_the_cluster() {
    if deps::skips_without_kafka("tools_see_and_change_the_cluster") {
        return;
    }
    let cluster = Cluster::under_kafka("min.insync.replicas=3\n");
    cluster.create_topic();
    wrong_settings_are_refused(&cluster);
    cluster.check_refused_voters();
    for (cordoned, has_room) in [(Some("*"), false), (None, true)] {
        cluster
            .connect(3)
            .configure(BROKER_RESOURCE, "3", "cordoned.log.dirs", cordoned);
        wait_until("the heartbeat", LIMIT, || {
            could_create(&cluster, 3) == has_room
        });
    }
    cluster.script(&["stop", "3"]);
    cluster.wait_for_isr(2);
    a_stopped_broker_is_shown(&cluster);
    cluster.script(&["start", "3"]);
    cluster.script(&["add"]);
    assert!(could_create(&cluster, 4));
}

fn wrong_settings_are_refused(cluster: &Cluster) {
    let resources = [
        (BROKER_RESOURCE, "", "message.max.bytes", "10MB"),
        (TOPIC_RESOURCE, "t", "retention.ms", "-1"),
        (TOPIC_RESOURCE, "none", "retention.ms", "-1"),
    ];
    let changes = resources
        .map(|(kind, resource, name, value)| config_change(kind, resource, name, Some(value)));
    assert_eq!(cluster.connect(1).alter_configs(&changes), [42, 0, 3]);
}

fn could_create(cluster: &Cluster, replicas: i16) -> bool {
    let topic = topics::creatable("new", 1, replicas);
    let request = creation(vec![topic]).with_validate_only(true);
    cluster.connect(1).call(7, &request).topics[0].error_code == 0
}

fn a_stopped_broker_is_shown(cluster: &Cluster) {
    let request = DescribeClusterRequest::default().with_include_fenced_brokers(true);
    wait_until("the fenced broker", LIMIT, || {
        let brokers = cluster.connect(1).call(2, &request).brokers;
        let fenced = brokers.iter().map(|it| it.is_fenced);
        fenced.eq([false, false, true])
    });
    let topic = TopicRequest::default().with_name(name());
    let request = DescribeTopicPartitionsRequest::default().with_topics(vec![topic]);
    let response = cluster.connect(1).call(0, &request);
    let partition = &response.topics[0].partitions[0];
    assert_eq!(partition.eligible_leader_replicas, Some(vec![BrokerId(3)]));
    assert_eq!(partition.offline_replicas, [BrokerId(3)]);
}

/// Only the controller has tiered storage, as while a cluster changes to it.
#[test]
fn replicas_of_a_tiered_topic_stay_offline() {
    if deps::skips_without_kafka("replicas_of_a_tiered_topic_stay_offline") {
        return;
    }
    let cluster = Cluster::stopped_under_kafka("remote.log.storage.system.enable=true\n");
    cluster.script(&["up", "0"]);
    std::fs::write(cluster.home.path().join("settings"), "").expect("writable");
    cluster.script(&["up", "2"]);
    let both =
        [("t", 2), ("alone", 1)].map(|(name, replicas)| topics::creatable(name, 1, replicas));
    let request = creation(both.into());
    let created = cluster.connect(1).call(7, &request).topics;
    assert!(created.iter().all(|it| it.error_code == 0));
    let set = |topic, name, value| {
        cluster
            .connect(1)
            .configure(TOPIC_RESOURCE, topic, name, Some(value))
    };
    cluster.wait_for_isr(2);
    set("t", "remote.storage.enable", "true");
    wait_until("a smaller ISR", LIMIT, || cluster.partition(1).1 < 2);

    let owner = wait_for("a leader", LIMIT, || {
        let topic = cluster.connect(1).metadata("alone").topics.remove(0);
        u16::try_from(topic.partitions.first()?.leader_id.0).ok()
    });
    let write_until = |error: i16| {
        let request = produce_request("alone", 0, -1, batch(&[b"value"]));
        wait_until("the answer of the replica", LIMIT, || {
            let topic = cluster.connect(owner).call(9, &request).responses.remove(0);
            topic.partition_responses[0].error_code == error
        });
    };
    let restart = || {
        for step in ["stop", "start"] {
            cluster.script(&[step, &owner.to_string()]);
        }
    };
    write_until(0);
    set("alone", "remote.storage.enable", "true");
    write_until(KAFKA_STORAGE_ERROR);
    restart();
    write_until(KAFKA_STORAGE_ERROR);
    let log = cluster.home.path().join(format!("broker-{owner}/log"));
    wait_until("the reason", LIMIT, || {
        let log = std::fs::read_to_string(&log).expect("a log");
        log.contains("tiered storage")
    });
    set("alone", "remote.log.delete.on.disable", "true");
    set("alone", "remote.storage.enable", "false");
    restart();
    write_until(0);
    assert!(cluster.connect(owner).fetch("alone", 0, 0).1.len() > 1);
}
