//! The cluster as a whole. The last ACLs take away the right to change ACLs, so this comes last.

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::add_partitions_to_txn::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use ringlog::protocol::messages::alter_client_quotas::{EntityData, EntryData, OpData};
use ringlog::protocol::messages::alter_partition_reassignments::{
    ReassignablePartition, ReassignableTopic,
};
use ringlog::protocol::messages::alter_replica_log_dirs::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic,
};
use ringlog::protocol::messages::describe_configs::DescribeConfigsResource;
use ringlog::protocol::messages::describe_user_scram_credentials::UserName;
use ringlog::protocol::messages::elect_leaders::TopicPartitions;
use ringlog::protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig,
};
use ringlog::protocol::messages::list_partition_reassignments::ListPartitionReassignmentsTopics;
use ringlog::protocol::messages::update_features::FeatureUpdateKey;
use ringlog::protocol::messages::write_txn_markers::{WritableTxnMarker, WritableTxnMarkerTopic};

use super::*;

const NAME: &str = "kafka-cluster";

pub fn run(pair: &mut Pair) {
    // The client may alter the cluster, and act as a broker.
    administration(pair);
    change(
        pair,
        vec![
            acl(CLUSTER, NAME, ME, DESCRIBE, DENY),
            acl(CLUSTER, NAME, ME, ALTER, DENY),
        ],
    );
    administration(pair);
    access(pair);
    brokers(pair);
}

fn administration(pair: &mut Pair) {
    each(pair, ApiKey::DescribeCluster, "cluster", |version, _| {
        let asked = DescribeClusterRequest {
            include_cluster_authorized_operations: true,
            ..Default::default()
        };
        request(version, &asked)
    });
    each(pair, ApiKey::DescribeConfigs, "settings", |version, _| {
        let resource = |resource_type, resource_name| DescribeConfigsResource {
            resource_type,
            resource_name,
            configuration_keys: Some(vec!["num.partitions"]),
        };
        let resources = vec![resource(4, "1"), resource(4, ""), resource(16, "m")];
        let asked = DescribeConfigsRequest {
            resources,
            ..Default::default()
        };
        request(version, &asked)
    });
    pair.ask("alter settings", |_| {
        let resource = |resource_type, resource_name, name, value| AlterConfigsResource {
            resource_type,
            resource_name,
            configs: vec![AlterableConfig {
                name,
                config_operation: 0,
                value: Some(value),
            }],
        };
        let asked = IncrementalAlterConfigsRequest {
            resources: vec![
                resource(4, "", "message.max.bytes", "2000000"),
                resource(16, "m", "interval.ms", "1000"),
            ],
            validate_only: true,
        };
        request(1, &asked)
    });
    each(
        pair,
        ApiKey::ListConfigResources,
        "resources",
        |version, _| request(version, &ListConfigResourcesRequest::default()),
    );
    pair.ask("quotas", |_| {
        request(1, &DescribeClientQuotasRequest::default())
    });
    pair.ask("alter quotas", |_| {
        let entry = EntryData {
            entity: vec![EntityData {
                entity_type: "user",
                entity_name: Some("a"),
            }],
            ops: vec![OpData {
                key: "producer_byte_rate",
                value: 1e9,
                remove: false,
            }],
        };
        let asked = AlterClientQuotasRequest {
            entries: vec![entry],
            validate_only: true,
        };
        request(1, &asked)
    });
    pair.ask("users", |_| {
        let users = Some(vec![UserName { name: "a" }]);
        request(0, &DescribeUserScramCredentialsRequest { users })
    });
    pair.ask("features", |_| {
        let update = FeatureUpdateKey {
            feature: "no.such.feature",
            max_version_level: 1,
            upgrade_type: 1,
            ..Default::default()
        };
        let asked = UpdateFeaturesRequest {
            feature_updates: vec![update],
            validate_only: true,
            ..Default::default()
        };
        request(1, &asked)
    });
    replicas(pair);
    pair.ask("unregister", |_| {
        request(0, &UnregisterBrokerRequest { broker_id: 9 })
    });
}

fn replicas(pair: &mut Pair) {
    pair.ask("elect", |_| {
        let topic = TopicPartitions {
            topic: "free",
            partitions: vec![0],
        };
        let asked = ElectLeadersRequest {
            topic_partitions: Some(vec![topic]),
            ..Default::default()
        };
        request(2, &asked)
    });
    pair.ask("reassign", |_| {
        let partition = ReassignablePartition {
            partition_index: 0,
            replicas: Some(vec![1]),
        };
        let topic = ReassignableTopic {
            name: "free",
            partitions: vec![partition],
        };
        let asked = AlterPartitionReassignmentsRequest {
            topics: vec![topic],
            ..Default::default()
        };
        request(0, &asked)
    });
    pair.ask("reassignments", |_| {
        let topics = Some(vec![ListPartitionReassignmentsTopics {
            name: "free",
            partition_indexes: vec![0],
        }]);
        let asked = ListPartitionReassignmentsRequest {
            topics,
            ..Default::default()
        };
        request(0, &asked)
    });
    pair.ask("directories", |_| {
        let asked = DescribeLogDirsRequest {
            topics: Some(Vec::new()),
        };
        request(4, &asked)
    });
    pair.ask("move", |_| {
        let topic = AlterReplicaLogDirTopic {
            name: "free",
            partitions: vec![0],
        };
        let asked = AlterReplicaLogDirsRequest {
            dirs: vec![AlterReplicaLogDir {
                path: "/no/such/directory",
                topics: vec![topic],
            }],
        };
        request(2, &asked)
    });
}

/// ACLs, after the right to see and to change them is gone.
fn access(pair: &mut Pair) {
    each(pair, ApiKey::DescribeAcls, "acls", |version, _| {
        let asked = DescribeAclsRequest {
            resource_type_filter: ANY,
            operation: ANY,
            permission_type: ANY,
            ..Default::default()
        };
        request(version, &asked)
    });
    let creations = vec![acl(TOPIC, "t", ME, READ, ALLOW); 2];
    pair.ask("allow", |_| {
        request(
            2,
            &CreateAclsRequest {
                creations: creations.clone(),
            },
        )
    });
    pair.ask("disallow", |_| {
        let filter = DeleteAclsFilter {
            resource_type_filter: ANY,
            operation: ANY,
            permission_type: ANY,
            ..Default::default()
        };
        request(
            2,
            &DeleteAclsRequest {
                filters: vec![filter],
            },
        )
    });
}

/// Requests that brokers send to each other.
fn brokers(pair: &mut Pair) {
    pair.ask("markers", |_| {
        let marker = WritableTxnMarker {
            producer_id: 7,
            topics: vec![WritableTxnMarkerTopic {
                name: "no-such-topic",
                partition_indexes: vec![0],
            }],
            ..Default::default()
        };
        let markers = vec![marker];
        request(1, &WriteTxnMarkersRequest { markers })
    });
    pair.ask("partitions of clients", |_| {
        let transaction = AddPartitionsToTxnTransaction {
            transactional_id: "t",
            producer_id: 7,
            topics: vec![AddPartitionsToTxnTopic {
                name: "no-such-topic",
                partitions: vec![0],
            }],
            ..Default::default()
        };
        let asked = AddPartitionsToTxnRequest {
            transactions: vec![transaction],
            ..Default::default()
        };
        request(4, &asked)
    });
}
