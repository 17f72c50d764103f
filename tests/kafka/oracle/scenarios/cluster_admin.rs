//! Requests of administration tools: replicas, the quorum, features, quotas, users and transactions.

use ringlog::base::TopicId;
use ringlog::kraft::METADATA_VERSIONS;
use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::alter_partition_reassignments::{
    ReassignablePartition, ReassignableTopic,
};
use ringlog::protocol::messages::create_acls::AclCreation;
use ringlog::protocol::messages::delete_acls::DeleteAclsFilter;
use ringlog::protocol::messages::describe_client_quotas::ComponentData;
use ringlog::protocol::messages::describe_quorum::{AskedPartition, AskedTopic};
use ringlog::protocol::messages::describe_user_scram_credentials::UserName;
use ringlog::protocol::messages::elect_leaders::TopicPartitions;
use ringlog::protocol::messages::list_partition_reassignments::ListPartitionReassignmentsTopics;
use ringlog::protocol::messages::update_features::FeatureUpdateKey;
use ringlog::protocol::messages::{
    AddRaftVoterRequest, AlterPartitionReassignmentsRequest, CreateAclsRequest, DeleteAclsRequest,
    DescribeAclsRequest, DescribeClientQuotasRequest, DescribeQuorumRequest,
    DescribeTransactionsRequest, DescribeUserScramCredentialsRequest, ElectLeadersRequest,
    ListConfigResourcesRequest, ListPartitionReassignmentsRequest, ListTransactionsRequest,
    RemoveRaftVoterRequest, UnregisterBrokerRequest, UnregisterControllerRequest,
    UpdateFeaturesRequest, UpdateFeaturesResponse,
};

use crate::oracle::client::{Request, request};
use crate::oracle::pair::Pair;

const ANY: i8 = 1;

pub fn run(pair: &mut Pair) {
    pair.create_topic("ca", 2, &[]);
    elections(pair);
    reassignments(pair);
    quorum(pair);
    config_resources(pair);
    features(pair);
    quotas(pair);
    users(pair);
    access(pair);
    transactions(pair);
    for broker_id in [9, -1] {
        let asked = UnregisterBrokerRequest { broker_id };
        pair.ask("an unknown broker", |_| request(0, &asked));
    }
    voters(pair);
}

fn voters(pair: &mut Pair) {
    for controller_id in [1, 9] {
        let asked = UnregisterControllerRequest { controller_id };
        pair.ask("a controller that cannot leave", |_| request(0, &asked));
    }
    for (voter_id, voter_directory_id) in [(9, TopicId::ZERO), (-1, TopicId([7; 16]))] {
        let added = AddRaftVoterRequest {
            cluster_id: None,
            voter_id,
            voter_directory_id,
            ..Default::default()
        };
        let removed = RemoveRaftVoterRequest {
            cluster_id: None,
            voter_id,
            voter_directory_id,
        };
        pair.ask("no valid voter", |_| request(1, &added));
        pair.ask("no valid voter", |_| request(0, &removed));
    }
}

fn elections(pair: &mut Pair) {
    let topic = |topic, partitions: &[i32]| TopicPartitions {
        topic,
        partitions: partitions.to_vec(),
    };
    let named = vec![topic("ca", &[0, 0, 9]), topic("ca-x", &[0]), topic("", &[])];
    for version in pair.versions(ApiKey::ElectLeaders) {
        let types: &[i8] = if version >= 1 { &[0, 1, 7] } else { &[0] };
        for election_type in types {
            for topic_partitions in [Some(named.clone()), None] {
                let asked = ElectLeadersRequest {
                    election_type: *election_type,
                    topic_partitions,
                    ..Default::default()
                };
                pair.ask("elect", |_| request(version, &asked));
            }
        }
    }
}

fn reassignments(pair: &mut Pair) {
    let partition = |(index, replicas): &(i32, Option<&[i32]>)| ReassignablePartition {
        partition_index: *index,
        replicas: replicas.map(<[i32]>::to_vec),
    };
    let cases: &[(i32, Option<&[i32]>)] = &[
        (0, Some(&[1])),
        (1, Some(&[9])),
        (0, Some(&[])),
        (0, Some(&[1, 1])),
        (0, Some(&[1, 9])),
        (0, None),
        (9, Some(&[1])),
        (9, None),
    ];
    for version in pair.versions(ApiKey::AlterPartitionReassignments) {
        for name in ["ca", "ca-x"] {
            let asked = AlterPartitionReassignmentsRequest {
                topics: vec![ReassignableTopic {
                    name,
                    partitions: cases.iter().map(partition).collect(),
                }],
                ..Default::default()
            };
            pair.ask("reassign", |_| request(version, &asked));
        }
    }
    let named = ListPartitionReassignmentsTopics {
        name: "ca",
        partition_indexes: vec![0, 9],
    };
    for topics in [None, Some(vec![named])] {
        let asked = ListPartitionReassignmentsRequest {
            topics,
            ..Default::default()
        };
        pair.ask("reassignments", |_| request(0, &asked));
    }
}

fn quorum(pair: &mut Pair) {
    let topic = |topic_name, indexes: &[i32]| AskedTopic {
        topic_name,
        partitions: indexes
            .iter()
            .map(|index| AskedPartition {
                partition_index: *index,
            })
            .collect(),
    };
    let metadata = "__cluster_metadata";
    let cases = [
        vec![topic(metadata, &[0])],
        vec![topic(metadata, &[1])],
        vec![topic(metadata, &[0, 1])],
        vec![topic(metadata, &[0]), topic("ca", &[0])],
        vec![topic("ca", &[0])],
    ];
    for version in pair.versions(ApiKey::DescribeQuorum) {
        for topics in &cases {
            let topics = topics.clone();
            let asked = DescribeQuorumRequest { topics };
            pair.ask("quorum", |_| request(version, &asked));
        }
    }
}

fn config_resources(pair: &mut Pair) {
    pair.ask("client metrics", |_| {
        request(0, &ListConfigResourcesRequest::default())
    });
    let cases: &[&[i8]] = &[&[], &[2], &[4], &[8], &[16], &[32], &[2, 2], &[2, 1], &[0]];
    for types in cases {
        let asked = ListConfigResourcesRequest {
            resource_types: types.to_vec(),
        };
        pair.ask("resources", |_| request(1, &asked));
    }
}

fn features(pair: &mut Pair) {
    let newest = *METADATA_VERSIONS.end();
    let cases = [
        ("the current level", "metadata.version", newest, 1),
        ("the current level, down", "metadata.version", newest, 2),
        ("an early level, down", "metadata.version", 25, 2),
        ("an early level, unsafely down", "metadata.version", 25, 3),
        ("another level", "metadata.version", 99, 1),
        ("no level", "metadata.version", 0, 1),
        ("a negative level", "metadata.version", -1, 1),
        ("an unknown type", "metadata.version", newest, 4),
        ("the quorum's level", "kraft.version", 1, 1),
        ("the quorum's level, down", "kraft.version", 0, 2),
        ("no level of the quorum", "kraft.version", 2, 1),
        ("an unknown feature", "ca", 1, 1),
        ("an unknown feature at zero", "ca", 0, 1),
    ];
    for version in pair.versions(ApiKey::UpdateFeatures) {
        for (what, feature, level, upgrade_type) in cases {
            pair.ask(what, |_| update(version, feature, level, upgrade_type));
            // Kafka begins with level 0, and answers before its quorum has written the upgrade.
            if (feature, level) == ("kraft.version", 1) {
                pair.until(
                    "a downgrade is refused",
                    |_| update(1, feature, 0, 2),
                    |answer| answer.decode::<UpdateFeaturesResponse<'_>>().error_code != 0,
                );
            }
        }
    }
}

/// Only version 0 changes a feature. The later ones validate the change.
pub fn update(version: i16, feature: &str, level: i16, upgrade_type: i8) -> Request {
    let update = FeatureUpdateKey {
        feature,
        max_version_level: level,
        upgrade_type: if version == 0 { 1 } else { upgrade_type },
        ..Default::default()
    };
    let asked = UpdateFeaturesRequest {
        feature_updates: vec![update],
        validate_only: version > 0,
        ..Default::default()
    };
    request(version, &asked)
}

/// An entity type, a match type and a name.
type Component = (&'static str, i8, Option<&'static str>);

fn quotas(pair: &mut Pair) {
    let cases: &[&[Component]] = &[
        &[],
        &[("user", 0, Some("a"))],
        &[("user", 0, None)],
        &[("user", 1, None), ("client-id", 2, None)],
        &[("user", 1, Some("a"))],
        &[("user", 2, Some("a"))],
        &[("user", 3, None)],
        &[("", 0, Some("a"))],
        &[("ca", 0, Some("a"))],
        &[("ip", 2, None)],
        &[("ip", 2, None), ("user", 2, None)],
        &[("user", 2, None), ("user", 2, None)],
    ];
    for version in pair.versions(ApiKey::DescribeClientQuotas) {
        for components in cases {
            let component = |(entity_type, match_type, name): &Component| ComponentData {
                entity_type,
                match_type: *match_type,
                _match: *name,
            };
            let asked = DescribeClientQuotasRequest {
                components: components.iter().map(component).collect(),
                strict: false,
            };
            pair.ask("quotas", |_| request(version, &asked));
        }
    }
}

fn users(pair: &mut Pair) {
    let cases: [Option<&[&str]>; 4] = [None, Some(&[]), Some(&["a"]), Some(&["a", "a", "b"])];
    for names in cases {
        let user = |name: &&'static str| UserName { name };
        let asked = DescribeUserScramCredentialsRequest {
            users: names.map(|names| names.iter().map(user).collect()),
        };
        pair.ask("users", |_| request(0, &asked));
    }
}

/// Neither broker has an authorizer.
fn access(pair: &mut Pair) {
    for version in pair.versions(ApiKey::DescribeAcls) {
        pair.ask("all access", |_| describe_acls(version));
        let creation = AclCreation {
            resource_type: 2,
            resource_name: "ca",
            principal: "User:a",
            host: "*",
            operation: 3,
            permission_type: 3,
            ..Default::default()
        };
        let asked = CreateAclsRequest {
            creations: vec![creation; 2],
        };
        pair.ask("allow", |_| request(version, &asked));
        pair.ask("allow nothing", |_| delete_acls(version));
    }
}

pub fn describe_acls(version: i16) -> Request {
    let asked = DescribeAclsRequest {
        resource_type_filter: ANY,
        operation: ANY,
        permission_type: ANY,
        ..Default::default()
    };
    request(version, &asked)
}

pub fn delete_acls(version: i16) -> Request {
    let filters = vec![DeleteAclsFilter {
        resource_type_filter: ANY,
        operation: ANY,
        permission_type: ANY,
        ..Default::default()
    }];
    request(version, &DeleteAclsRequest { filters })
}

fn transactions(pair: &mut Pair) {
    for version in pair.versions(ApiKey::ListTransactions) {
        for state_filters in [vec![], vec!["Ongoing", "ongoing", "ongoing", "Dead"]] {
            let asked = ListTransactionsRequest {
                state_filters,
                ..Default::default()
            };
            pair.ask("transactions", |_| request(version, &asked));
        }
    }
    for (what, ids) in [
        ("unknown transactions", ["ca", ""]),
        ("one twice", ["ca", "ca"]),
    ] {
        let transactional_ids = ids.to_vec();
        let asked = DescribeTransactionsRequest { transactional_ids };
        pair.ask(what, |_| request(0, &asked));
    }
}
