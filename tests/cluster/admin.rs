//! Requests of administrators and their tools.

use kafka_protocol::messages::describe_topic_partitions_request::TopicRequest;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::{
    DescribeClusterRequest, DescribeTopicPartitionsRequest, IncrementalAlterConfigsRequest,
};

use super::*;

const TOPIC: i8 = 2;
const BROKER: i8 = 4;

#[test]
fn tools_see_and_change_the_cluster() {
    if deps::kafka_class_path().is_none() {
        return deps::skip("tools_see_and_change_the_cluster", "Java with Kafka's jars");
    }
    let cluster = Cluster::with_settings("min.insync.replicas=3\n");
    cluster.create_topic();
    wrong_settings_are_refused(&cluster);
    for (cordoned, has_room) in [(Some("*"), false), (None, true)] {
        cluster
            .connect(3)
            .configure(BROKER, "3", "cordoned.log.dirs", cordoned);
        wait_for("the heartbeat", LIMIT, || {
            (could_create(&cluster, 3) == has_room).then_some(())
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
        (BROKER, "", "message.max.bytes", "10MB"),
        (TOPIC, "t", "retention.ms", "-1"),
        (TOPIC, "none", "retention.ms", "-1"),
    ];
    let resources = resources.map(|(kind, resource, name, value)| {
        let config = AlterableConfig::default()
            .with_name(text(name))
            .with_value(Some(text(value)));
        AlterConfigsResource::default()
            .with_resource_type(kind)
            .with_resource_name(text(resource))
            .with_configs(vec![config])
    });
    let request = IncrementalAlterConfigsRequest::default().with_resources(resources.into());
    let responses = cluster.connect(1).call(1, &request).responses;
    let errors: Vec<i16> = responses.iter().map(|it| it.error_code).collect();
    assert_eq!(errors, [42, 0, 3]);
}

fn could_create(cluster: &Cluster, replicas: i16) -> bool {
    let topic = CreatableTopic::default()
        .with_name(TopicName(text("new")))
        .with_num_partitions(1)
        .with_replication_factor(replicas);
    let request = CreateTopicsRequest::default()
        .with_topics(vec![topic])
        .with_validate_only(true);
    cluster.connect(1).call(7, &request).topics[0].error_code == 0
}

fn a_stopped_broker_is_shown(cluster: &Cluster) {
    let request = DescribeClusterRequest::default().with_include_fenced_brokers(true);
    wait_for("the fenced broker", LIMIT, || {
        let brokers = cluster.connect(1).call(2, &request).brokers;
        let fenced = brokers.iter().map(|it| it.is_fenced);
        fenced.eq([false, false, true]).then_some(())
    });
    let topic = TopicRequest::default().with_name(name());
    let request = DescribeTopicPartitionsRequest::default().with_topics(vec![topic]);
    let response = cluster.connect(1).call(0, &request);
    let partition = &response.topics[0].partitions[0];
    assert_eq!(partition.eligible_leader_replicas, Some(vec![BrokerId(3)]));
    assert_eq!(partition.offline_replicas, [BrokerId(3)]);
}
