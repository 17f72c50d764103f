//! Topics: records, metadata, settings, creation and deletion.

use ringlog::base::TopicId;
use ringlog::protocol::messages::create_partitions::CreatePartitionsTopic;
use ringlog::protocol::messages::create_topics::CreatableTopic;
use ringlog::protocol::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsTopic};
use ringlog::protocol::messages::delete_topics::DeleteTopicState;
use ringlog::protocol::messages::describe_configs::DescribeConfigsResource;
use ringlog::protocol::messages::describe_producers::TopicRequest;
use ringlog::protocol::messages::fetch::{FetchPartition, FetchTopic};
use ringlog::protocol::messages::list_offsets::{ListOffsetsPartition, ListOffsetsTopic};
use ringlog::protocol::messages::metadata::MetadataRequestTopic;
use ringlog::protocol::messages::offset_for_leader_epoch::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use ringlog::protocol::messages::produce::{PartitionProduceData, TopicProduceData};
use ringlog::protocol::messages::{alter_configs, incremental_alter_configs};
use ringlog::protocol::{ApiKey, Records};

use super::*;
use crate::oracle::batches::plain;

/// A name as a request's version has it.
fn by_name(named: bool, name: &'static str) -> &'static str {
    if named { name } else { "" }
}

fn by_id(named: bool, side: &Side, name: &str) -> TopicId {
    if named {
        TopicId::ZERO
    } else {
        side.topic_id(name)
    }
}

pub fn run(pair: &mut Pair) {
    metadata(pair);
    records(pair);
    offsets(pair);
    configs(pair);
    changes(pair);
}

fn metadata(pair: &mut Pair) {
    each(pair, ApiKey::Metadata, "all topics", |version, _| {
        let asked = MetadataRequest {
            topics: (version > 0).then_some(Vec::new()).filter(|_| version == 0),
            include_topic_authorized_operations: version >= 8,
            include_cluster_authorized_operations: (8..=10).contains(&version),
            ..MetadataRequest::default()
        };
        request(version.max(1), &asked)
    });
    for create in [false, true] {
        each(pair, ApiKey::Metadata, "by name", |version, _| {
            let topic = |name: &&'static str| MetadataRequestTopic {
                name: Some(name),
                ..Default::default()
            };
            let asked = MetadataRequest {
                topics: Some(NAMES.iter().map(topic).collect()),
                allow_auto_topic_creation: version < 4 || create,
                include_topic_authorized_operations: version >= 8,
                ..MetadataRequest::default()
            };
            request(version, &asked)
        });
    }
    pair.ask("by id", |side| {
        let topic = |name: &&'static str| MetadataRequestTopic {
            topic_id: side.topic_id(name),
            name: None,
        };
        let asked = MetadataRequest {
            topics: Some(NAMES.iter().map(topic).collect()),
            include_topic_authorized_operations: true,
            ..MetadataRequest::default()
        };
        request(12, &asked)
    });
    for topics in [&NAMES[..], &[]] {
        pair.ask("partitions", |_| {
            let topic = |name: &&'static str| describe_topic_partitions::TopicRequest { name };
            let asked = DescribeTopicPartitionsRequest {
                topics: topics.iter().map(topic).collect(),
                response_partition_limit: 1000,
                ..Default::default()
            };
            request(0, &asked)
        });
    }
}

fn records(pair: &mut Pair) {
    let batch = plain(&["a"]);
    each(pair, ApiKey::Produce, "produce", |version, side| {
        let topic = |name: &&'static str| TopicProduceData {
            name: by_name(version < 13, name),
            topic_id: by_id(version < 13, side, name),
            partition_data: vec![PartitionProduceData {
                index: 0,
                records: Some(Records::Inline(&batch)),
            }],
        };
        let asked = ProduceRequest {
            acks: 1,
            timeout_ms: 10_000,
            topic_data: NAMES.iter().map(topic).collect(),
            ..ProduceRequest::default()
        };
        request(version, &asked)
    });
    for replica_id in [-1, 7] {
        each(pair, ApiKey::Fetch, "fetch", |version, side| {
            let topic = |name: &&'static str| FetchTopic {
                topic: by_name(version < 13, name),
                topic_id: by_id(version < 13, side, name),
                partitions: vec![FetchPartition {
                    partition: 1,
                    partition_max_bytes: 100,
                    ..FetchPartition::default()
                }],
            };
            let asked = FetchRequest {
                replica_id: if version < 15 { replica_id } else { -1 },
                max_bytes: 1000,
                session_epoch: -1,
                topics: NAMES.iter().map(topic).collect(),
                ..FetchRequest::default()
            };
            request(version, &asked)
        });
    }
}

fn offsets(pair: &mut Pair) {
    each(pair, ApiKey::ListOffsets, "offsets", |version, _| {
        let topic = |name: &&'static str| ListOffsetsTopic {
            name,
            partitions: vec![ListOffsetsPartition {
                partition_index: 1,
                current_leader_epoch: -1,
                timestamp: -1,
            }],
        };
        let asked = ListOffsetsRequest {
            replica_id: -1,
            topics: NAMES.iter().map(topic).collect(),
            ..ListOffsetsRequest::default()
        };
        request(version, &asked)
    });
    each(
        pair,
        ApiKey::OffsetForLeaderEpoch,
        "epochs",
        |version, _| {
            let topic = |name: &&'static str| OffsetForLeaderTopic {
                topic: name,
                partitions: vec![OffsetForLeaderPartition {
                    partition: 1,
                    current_leader_epoch: -1,
                    leader_epoch: 0,
                }],
            };
            let asked = OffsetForLeaderEpochRequest {
                replica_id: if version >= 3 { -1 } else { -2 },
                topics: NAMES.iter().map(topic).collect(),
            };
            request(version, &asked)
        },
    );
    each(
        pair,
        ApiKey::DeleteRecords,
        "delete records",
        |version, _| {
            let topic = |name: &&'static str| DeleteRecordsTopic {
                name,
                partitions: vec![DeleteRecordsPartition {
                    partition_index: 1,
                    offset: 0,
                }],
            };
            let asked = DeleteRecordsRequest {
                topics: NAMES.iter().map(topic).collect(),
                timeout_ms: 10_000,
            };
            request(version, &asked)
        },
    );
    pair.ask("producers", |_| {
        let topic = |name: &&'static str| TopicRequest {
            name,
            partition_indexes: vec![1],
        };
        let topics = NAMES.iter().map(topic).collect();
        request(0, &DescribeProducersRequest { topics })
    });
}

fn configs(pair: &mut Pair) {
    const NAME: &str = "retention.ms";
    let resources = || NAMES.iter().flat_map(|name| [(2, *name), (32, *name)]);
    each(pair, ApiKey::DescribeConfigs, "describe", |version, _| {
        let resource = |(resource_type, resource_name)| DescribeConfigsResource {
            resource_type,
            resource_name,
            configuration_keys: Some(vec![NAME]),
        };
        let asked = DescribeConfigsRequest {
            resources: resources().map(resource).collect(),
            ..Default::default()
        };
        request(version, &asked)
    });
    pair.ask("alter", |_| {
        let resource = |name: &&'static str| alter_configs::AlterConfigsResource {
            resource_type: 2,
            resource_name: name,
            configs: vec![alter_configs::AlterableConfig {
                name: NAME,
                value: Some("100000000"),
            }],
        };
        let asked = AlterConfigsRequest {
            resources: NAMES.iter().map(resource).collect(),
            validate_only: false,
        };
        request(2, &asked)
    });
    pair.ask("alter one", |_| {
        let resource = |(resource_type, resource_name)| {
            let name = match resource_type {
                2 => NAME,
                _ => "consumer.session.timeout.ms",
            };
            incremental_alter_configs::AlterConfigsResource {
                resource_type,
                resource_name,
                configs: vec![incremental_alter_configs::AlterableConfig {
                    name,
                    config_operation: 0,
                    value: Some("50000"),
                }],
            }
        };
        let asked = IncrementalAlterConfigsRequest {
            resources: resources().map(resource).collect(),
            validate_only: true,
        };
        request(1, &asked)
    });
}

fn changes(pair: &mut Pair) {
    each(
        pair,
        ApiKey::CreatePartitions,
        "more partitions",
        |version, _| {
            let topic = |name: &&'static str| CreatePartitionsTopic {
                name,
                count: 3,
                assignments: None,
            };
            let asked = CreatePartitionsRequest {
                topics: NAMES.iter().map(topic).collect(),
                timeout_ms: 10_000,
                validate_only: true,
            };
            request(version, &asked)
        },
    );
    // From now on, the cluster has ACLs, so nobody may do anything else with it. Kafka's broker is the same user.
    change(
        pair,
        vec![
            acl(CLUSTER, "kafka-cluster", ME, CLUSTER_ACTION, ALLOW),
            acl(CLUSTER, "kafka-cluster", ME, ALTER, ALLOW),
            acl(TOPIC, "new-*", ME, CREATE, ALLOW),
            acl(TOPIC, "new-b", ME, DESCRIBE_CONFIGS, ALLOW),
        ],
    );
    pair.ask("create", |_| {
        let topic = |name| CreatableTopic {
            name,
            num_partitions: 1,
            replication_factor: 1,
            ..Default::default()
        };
        let names = [
            "free", "free2", "reads", "hidden", "hidden2", "new-a", "new-b",
        ];
        let asked = CreateTopicsRequest {
            topics: names.into_iter().map(topic).collect(),
            timeout_ms: 10_000,
            validate_only: false,
        };
        request(7, &asked)
    });
    pair.ask("create by asking", |_| {
        let topic = |name| MetadataRequestTopic {
            name: Some(name),
            ..Default::default()
        };
        let asked = MetadataRequest {
            topics: Some(
                ["hidden3", "new-c", "__transaction_state"]
                    .map(topic)
                    .into(),
            ),
            allow_auto_topic_creation: true,
            ..MetadataRequest::default()
        };
        request(9, &asked)
    });
    pair.ask("delete by id", |side| {
        let topic = |name: &&'static str| DeleteTopicState {
            name: None,
            topic_id: side.topic_id(name),
        };
        let asked = DeleteTopicsRequest {
            topics: ["reads", "hidden", "writes", "missing"]
                .iter()
                .map(topic)
                .collect(),
            timeout_ms: 10_000,
            ..Default::default()
        };
        request(6, &asked)
    });
    pair.ask("delete by name", |_| {
        let asked = DeleteTopicsRequest {
            topic_names: ["reads", "hidden", "hidden-missing", "deletes", "denied"].into(),
            timeout_ms: 10_000,
            ..Default::default()
        };
        request(5, &asked)
    });
    for name in ["deletes", "denied"] {
        pair.await_gone(name);
    }
}
