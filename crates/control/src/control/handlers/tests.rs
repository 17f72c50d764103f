use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use super::*;
use crate::access::Principal;
use crate::base::TopicId;
use crate::metadata::testing::{empty_image, free_access};
use crate::metadata::topic_name::CLUSTER_METADATA;
use crate::protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, ReassignableTopic,
};
use crate::protocol::messages::create_partitions::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreatePartitionsTopic,
};
use crate::protocol::messages::create_topics::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest, CreateTopicsResponse,
};
use crate::protocol::messages::delete_topics::{
    DeleteTopicState, DeleteTopicsRequest, DeleteTopicsResponse,
};
use crate::protocol::messages::describe_quorum::{
    AskedPartition, AskedTopic, DescribeQuorumRequest, DescribeQuorumResponse,
};
use crate::protocol::messages::elect_leaders::{
    ElectLeadersRequest, ElectLeadersResponse, TopicPartitions,
};
use crate::protocol::{Reader, decode_response_header};

fn draft() -> Draft {
    Draft::new(Arc::new(empty_image(2)))
}

pub(crate) fn forwarded(api: ApiKey, version: i16, body: Vec<u8>) -> ForwardedRequest {
    ForwardedRequest {
        principal: Arc::new(Principal::anonymous()),
        access: free_access(),
        host: IpAddr::V4(Ipv4Addr::LOCALHOST),
        api,
        version,
        correlation_id: 9,
        client_id: None,
        body: body.into(),
        mutations: Mutations::unlimited(),
    }
}

fn api_of<'a, M: Message<'a>>() -> ApiKey {
    M::API_KEY.and_then(ApiKey::from_code).expect("an API")
}

pub(crate) fn encoded<'a, M: Message<'a>>(version: i16, body: &M) -> ForwardedRequest {
    forwarded(api_of::<M>(), version, body.to_bytes(version).unwrap())
}

/// Handles a request and returns the frame of the response.
fn ask<'a>(draft: &mut Draft, version: i16, body: &impl Message<'a>) -> Vec<u8> {
    handle(draft, &encoded(version, body))
        .expect("a response")
        .frame
        .buf
}

/// Reads a complete frame: length, header and body, without further bytes.
pub(crate) fn read<'a, M: Message<'a>>(frame: &'a [u8], version: i16) -> M {
    let (length, rest) = frame.split_first_chunk::<4>().unwrap();
    assert_eq!(u32::from_be_bytes(*length) as usize, rest.len());
    let mut reader = Reader::new(rest);
    let header = decode_response_header(&mut reader, api_of::<M>(), version);
    assert_eq!(header, Ok(9));
    let message = M::decode(&mut reader, version).unwrap();
    assert!(reader.rest().is_empty());
    message
}

fn create<'a>(name: &'a str, configs: Vec<CreatableTopicConfig<'a>>) -> CreateTopicsRequest<'a> {
    CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name,
            num_partitions: 3,
            replication_factor: 1,
            configs,
            ..Default::default()
        }],
        ..Default::default()
    }
}

fn with_topics(names: &[&str]) -> Draft {
    let mut draft = draft();
    for name in names {
        let request = create(name, Vec::new());
        ask(&mut draft, 7, &request);
    }
    draft
}

fn versions(api: ApiKey) -> std::ops::RangeInclusive<i16> {
    api.spec().min_version..=api.spec().max_version
}

#[test]
fn topics_are_created_in_every_version() {
    for version in versions(ApiKey::CreateTopics) {
        let mut draft = draft();
        let frame = ask(&mut draft, version, &create("a", Vec::new()));
        let response: CreateTopicsResponse<'_> = read(&frame, version);
        let topic = &response.topics[0];
        assert_eq!(
            (topic.name, topic.error_code, topic.error_message),
            ("a", 0, None)
        );
        let made = draft.image().topic("a").unwrap();
        assert_eq!(made.partitions.len(), 3);
        if version >= 5 {
            assert_eq!((topic.num_partitions, topic.replication_factor), (3, 1));
            let configs = topic.configs.as_ref().unwrap();
            assert!(
                configs
                    .iter()
                    .any(|c| c.name == "retention.ms" && c.value == Some("604800000"))
            );
        }
        if version >= 7 {
            assert_eq!(topic.topic_id, made.id);
        }
    }
}

#[test]
fn refusals_carry_code_and_message_and_change_nothing() {
    let mut draft = draft();
    let wrong = CreatableTopicConfig {
        name: "retention.ms",
        value: Some("never"),
    };
    for (request, code) in [
        (create("a", vec![wrong]), ErrorCode::InvalidConfig),
        (create("a/b", Vec::new()), ErrorCode::InvalidTopicException),
    ] {
        let frame = ask(&mut draft, 7, &request);
        let response: CreateTopicsResponse<'_> = read(&frame, 7);
        let topic = &response.topics[0];
        assert_eq!(topic.error_code, code.code());
        assert!(topic.error_message.is_some() && topic.topic_id == TopicId::ZERO);
        assert_eq!((topic.num_partitions, topic.replication_factor), (-1, -1));
    }
    assert!(draft.into_changes().is_empty());
}

#[test]
fn a_change_that_cannot_be_written_is_refused_topic_by_topic() {
    let there = draft();
    let refusal = ApiError::new(ErrorCode::KafkaStorageError, "why");
    let mut draft = Draft::refusing(there.image().clone(), refusal);
    let mut request = create("a", Vec::new());
    request
        .topics
        .push(create("a/b", Vec::new()).topics.remove(0));
    for version in versions(ApiKey::CreateTopics) {
        let frame = ask(&mut draft, version, &request);
        let response: CreateTopicsResponse<'_> = read(&frame, version);
        let told = |name| {
            let mut topics = response.topics.iter();
            let topic = topics.find(|topic| topic.name == name).unwrap();
            (topic.error_code, topic.error_message)
        };
        assert_eq!(
            told("a"),
            (ErrorCode::KafkaStorageError.code(), Some("why"))
        );
        assert_eq!(told("a/b").0, ErrorCode::InvalidTopicException.code());
    }
    assert!(draft.into_changes().is_empty());
}

#[test]
fn validate_only_answers_and_changes_nothing() {
    let mut draft = draft();
    let request = CreateTopicsRequest {
        validate_only: true,
        ..create("a", Vec::new())
    };
    let frame = ask(&mut draft, 7, &request);
    let response: CreateTopicsResponse<'_> = read(&frame, 7);
    assert_eq!(response.topics[0].error_code, 0);
    assert!(draft.image().topic("a").is_none());
}

#[test]
fn topics_are_deleted_by_name_and_by_id_in_every_version() {
    for version in versions(ApiKey::DeleteTopics) {
        let mut draft = with_topics(&["a", "b"]);
        let id = draft.image().topic("b").unwrap().id;
        let request = match version {
            ..6 => DeleteTopicsRequest {
                topic_names: vec!["a", "b"],
                ..Default::default()
            },
            6.. => DeleteTopicsRequest {
                topics: vec![
                    DeleteTopicState {
                        name: Some("a"),
                        topic_id: TopicId::ZERO,
                    },
                    DeleteTopicState {
                        name: None,
                        topic_id: id,
                    },
                ],
                ..Default::default()
            },
        };
        let frame = ask(&mut draft, version, &request);
        let response: DeleteTopicsResponse<'_> = read(&frame, version);
        let mut names: Vec<_> = response
            .responses
            .iter()
            .map(|r| (r.name, r.error_code))
            .collect();
        names.sort_unstable();
        assert_eq!(names, [(Some("a"), 0), (Some("b"), 0)], "version {version}");
        assert_eq!(draft.image().topics().len(), 0);
    }
}

#[test]
fn partitions_are_added_in_every_version() {
    for version in versions(ApiKey::CreatePartitions) {
        let mut draft = with_topics(&["a"]);
        for (count, code) in [(5, ErrorCode::None), (4, ErrorCode::InvalidPartitions)] {
            let topic = CreatePartitionsTopic {
                name: "a",
                count,
                assignments: None,
            };
            let request = CreatePartitionsRequest {
                topics: vec![topic],
                ..Default::default()
            };
            let frame = ask(&mut draft, version, &request);
            let response: CreatePartitionsResponse<'_> = read(&frame, version);
            let result = &response.results[0];
            assert_eq!((result.name, result.error_code), ("a", code.code()));
            assert_eq!(result.error_message.is_some(), code != ErrorCode::None);
        }
        assert_eq!(draft.image().topic("a").unwrap().partitions.len(), 5);
    }
}

#[test]
fn settings_are_altered_in_every_version() {
    let retention = |draft: &Draft| draft.image().topic("a").unwrap().config.retention_ms;
    for version in versions(ApiKey::IncrementalAlterConfigs) {
        use crate::protocol::messages::incremental_alter_configs::*;
        let mut draft = with_topics(&["a"]);
        let resource = |name| AlterConfigsResource {
            resource_type: 2,
            resource_name: name,
            configs: vec![AlterableConfig {
                name: "retention.ms",
                config_operation: 0,
                value: Some("5"),
            }],
        };
        let request = IncrementalAlterConfigsRequest {
            resources: vec![resource("a"), resource("b")],
            validate_only: false,
        };
        let frame = ask(&mut draft, version, &request);
        let response: IncrementalAlterConfigsResponse<'_> = read(&frame, version);
        let codes = response
            .responses
            .iter()
            .map(|r| (r.resource_name, r.error_code));
        let unknown = ErrorCode::UnknownTopicOrPartition.code();
        assert_eq!(codes.collect::<Vec<_>>(), [("a", 0), ("b", unknown)]);
        assert_eq!(retention(&draft), Some(5));
    }
    for version in versions(ApiKey::AlterConfigs) {
        use crate::protocol::messages::alter_configs::*;
        let mut draft = with_topics(&["a"]);
        for (configs, expected) in [
            (vec![("retention.ms", Some("6"))], Some(6)),
            (Vec::new(), Some(604_800_000)),
        ] {
            let configs = configs.into_iter();
            let resource = AlterConfigsResource {
                resource_type: 2,
                resource_name: "a",
                configs: configs
                    .map(|(name, value)| AlterableConfig { name, value })
                    .collect(),
            };
            let request = AlterConfigsRequest {
                resources: vec![resource],
                validate_only: false,
            };
            let frame = ask(&mut draft, version, &request);
            let response: AlterConfigsResponse<'_> = read(&frame, version);
            assert_eq!(response.responses[0].error_code, 0);
            assert_eq!(retention(&draft), expected);
        }
    }
}

#[test]
fn each_partition_repeats_the_error_of_an_unknown_election_type() {
    let request = ElectLeadersRequest {
        election_type: 2,
        topic_partitions: Some(vec![TopicPartitions {
            topic: "a",
            partitions: vec![0, 2],
        }]),
        ..Default::default()
    };
    let frame = ask(&mut with_topics(&["a"]), 2, &request);
    let response: ElectLeadersResponse<'_> = read(&frame, 2);
    let invalid = ErrorCode::InvalidRequest.code();
    assert_eq!(response.error_code, invalid);
    let partitions = response.replica_election_results[0].partition_result.iter();
    let errors = Vec::from_iter(partitions.map(|it| (it.partition_id, it.error_code)));
    assert_eq!(errors, [(0, invalid), (2, invalid)]);
}

#[test]
fn each_partition_is_unknown_if_describe_quorum_names_another_one() {
    let unknown = ErrorCode::UnknownTopicOrPartition.code();
    for named in [
        vec![("a", 0)],
        vec![(CLUSTER_METADATA, 1)],
        vec![(CLUSTER_METADATA, 0), ("a", 1)],
    ] {
        let topics = named
            .iter()
            .map(|&(topic_name, partition_index)| AskedTopic {
                topic_name,
                partitions: vec![AskedPartition { partition_index }],
            });
        let request = DescribeQuorumRequest {
            topics: topics.collect(),
        };
        let frame = ask(&mut draft(), 2, &request);
        let response: DescribeQuorumResponse<'_> = read(&frame, 2);
        let mut answered = Vec::new();
        for topic in &response.topics {
            for partition in &topic.partitions {
                assert_eq!(partition.error_code, unknown, "{named:?}");
                answered.push((topic.topic_name, partition.partition_index));
            }
        }
        assert_eq!(answered, named);
    }
}

#[test]
fn only_a_reassignment_without_topics_has_an_empty_message() {
    let topic = ReassignableTopic {
        name: "a",
        partitions: Vec::new(),
    };
    for (topics, message) in [(Vec::new(), Some("")), (vec![topic], None)] {
        let request = AlterPartitionReassignmentsRequest {
            topics,
            ..Default::default()
        };
        let frame = ask(&mut with_topics(&["a"]), 1, &request);
        let response: AlterPartitionReassignmentsResponse<'_> = read(&frame, 1);
        assert_eq!((response.error_code, response.error_message), (0, message));
    }
}

#[test]
fn an_api_of_the_shards_is_our_fault_here() {
    let request = forwarded(ApiKey::Fetch, 4, Vec::new());
    let reply = handle(&mut draft(), &request);
    assert_eq!(
        reply,
        Err(ForwardError::Failed(ErrorCode::UnknownServerError))
    );
}
