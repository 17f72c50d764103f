//! The cluster as a whole. The last ACLs take away the right to change ACLs, so this comes last.

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::add_partitions_to_txn::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use ringlog::protocol::messages::alter_partition_reassignments::{
    ReassignablePartition, ReassignableTopic,
};
use ringlog::protocol::messages::describe_user_scram_credentials::UserName;
use ringlog::protocol::messages::elect_leaders::TopicPartitions;
use ringlog::protocol::messages::list_partition_reassignments::ListPartitionReassignmentsTopics;
use ringlog::protocol::messages::write_txn_markers::{WritableTxnMarker, WritableTxnMarkerTopic};

use super::*;
use crate::oracle::scenarios::alter_configs::{SET, incremental};
use crate::oracle::scenarios::cluster_admin::{delete_acls, describe_acls, update};
use crate::oracle::scenarios::log_admin::move_to_nowhere;
use crate::oracle::scenarios::{configs, quotas};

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
        let keys = Some(&["num.partitions"][..]);
        let resources = [(4, "1", keys), (4, "", keys), (16, "m", keys)];
        configs::ask(version, &resources, false, false)
    });
    pair.ask("alter settings", |_| {
        let of_brokers = [("message.max.bytes", SET, Some("2000000"))];
        let of_metrics = [("interval.ms", SET, Some("1000"))];
        incremental(1, &[(4, "", &of_brokers), (16, "m", &of_metrics)], true)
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
        let entry = quotas::entry(&[("user", Some("a"))], &[("producer_byte_rate", Some(1e9))]);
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
    pair.ask("features", |_| update(1, "no.such.feature", 1, 1));
    replicas(pair);
    pair.ask("unregister", |_| {
        request(0, &UnregisterBrokerRequest { broker_id: 9 })
    });
    pair.ask("unregister a controller", |_| {
        request(0, &UnregisterControllerRequest { controller_id: 9 })
    });
    let added = AddRaftVoterRequest {
        cluster_id: None,
        ..Default::default()
    };
    pair.ask("add a voter", |_| request(1, &added));
    let removed = RemoveRaftVoterRequest {
        cluster_id: None,
        ..Default::default()
    };
    pair.ask("remove a voter", |_| request(0, &removed));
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
    pair.ask("move", |_| move_to_nowhere(2, "free"));
}

/// ACLs, after the right to see and to change them is gone.
fn access(pair: &mut Pair) {
    each(pair, ApiKey::DescribeAcls, "acls", |version, _| {
        describe_acls(version)
    });
    let creations = vec![acl(TOPIC, "t", ME, READ, ALLOW); 2];
    let asked = CreateAclsRequest { creations };
    pair.ask("allow", |_| request(2, &asked));
    pair.ask("disallow", |_| delete_acls(2));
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
