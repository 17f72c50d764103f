//! Topics: records, metadata, settings, creation and deletion.

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::describe_producers::TopicRequest;
use ringlog::protocol::messages::metadata::MetadataRequestTopic;
use ringlog::protocol::messages::offset_for_leader_epoch::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};

use super::*;
use crate::oracle::batches::plain;
use crate::oracle::scenarios::alter_configs::{SET, incremental, replacing};
use crate::oracle::scenarios::cluster::ask_page;
use crate::oracle::scenarios::fetch::{Fetch, fetch_request};
use crate::oracle::scenarios::produce::produce;
use crate::oracle::scenarios::{configs, log_admin, metadata, offsets, partitions, topics};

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
            let asked = MetadataRequest {
                topics: Some(NAMES.map(metadata::named).into()),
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
        pair.ask("partitions", |_| ask_page(0, &(topics, 1000, None)));
    }
}

fn records(pair: &mut Pair) {
    let batch = plain(&["a"]);
    let parts = NAMES.map(|name| (name, 0, Some(&batch[..])));
    each(pair, ApiKey::Produce, "produce", |version, side| {
        produce(side, version, 1, &parts)
    });
    for replica_id in [-1, 7] {
        each(pair, ApiKey::Fetch, "fetch", |version, side| {
            let fetch = Fetch {
                replica: if version < 15 { replica_id } else { -1 },
                max_bytes: 1000,
                ..Fetch::parts(&NAMES.map(|name| (name, 1, 0, 100)))
            };
            fetch_request(side, version, fetch)
        });
    }
}

fn offsets(pair: &mut Pair) {
    each(pair, ApiKey::ListOffsets, "offsets", |version, _| {
        offsets::list(version, &NAMES.map(|name| (name, 1, -1, -1)), 0, -1)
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
        |version, _| log_admin::delete(version, &NAMES.map(|name| (name, &[(1, 0)][..])), 0),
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
    let keys = Some(&[NAME][..]);
    let resources = NAMES.map(|name| [(2, name, keys), (32, name, keys)]);
    each(pair, ApiKey::DescribeConfigs, "describe", |version, _| {
        configs::ask(version, resources.as_flattened(), false, false)
    });
    pair.ask("alter", |_| {
        replacing(2, 2, &NAMES, &[(NAME, Some("100000000"))])
    });
    pair.ask("alter one", |_| {
        let of_topic = &[(NAME, SET, Some("50000"))][..];
        let of_group = &[("consumer.session.timeout.ms", SET, Some("50000"))][..];
        let resources = NAMES.map(|name| [(2, name, of_topic), (32, name, of_group)]);
        incremental(1, resources.as_flattened(), true)
    });
}

fn changes(pair: &mut Pair) {
    each(
        pair,
        ApiKey::CreatePartitions,
        "more partitions",
        |version, _| partitions::ask(version, &NAMES.map(|name| (name, 3, None)), true),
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
        let names = [
            "free", "free2", "reads", "hidden", "hidden2", "new-a", "new-b",
        ];
        topics::create_request(7, &names.map(topics::named), false)
    });
    pair.ask("create by asking", |_| {
        metadata::ask(9, Some(&["hidden3", "new-c", "__transaction_state"]), true)
    });
    pair.ask("delete by id", |side| {
        let names = ["reads", "hidden", "writes", "missing"];
        topics::by_id(6, &names.map(|name| (None, side.topic_id(name))))
    });
    pair.ask("delete by name", |_| {
        let names = ["reads", "hidden", "hidden-missing", "deletes", "denied"];
        topics::delete_request(5, &names)
    });
    for name in ["deletes", "denied"] {
        pair.await_gone(name);
    }
}
