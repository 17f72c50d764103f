//! Decodes and encodes random bytes of every message in every version, with our codec and with the kafka-protocol
//! crate, if it supports the version. Both must return the same bytes and fields.

use std::collections::BTreeSet;
use std::fmt::Debug;

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages;
use kafka_protocol::protocol::{self, Decodable, Encodable};
use ringlog_protocol::Reader;
use ringlog_protocol::catalog::{CATALOG, Entry, Transcoded};

use crate::random;
use crate::schema::{self, Message};
use crate::value::Value;

const SAMPLES: u64 = 24;

/// Calls `check` with each message, each of its versions and some seeds.
pub(crate) fn each_sample(mut check: impl FnMut(&Message, &Entry, i16, u64)) {
    for message in schema::load().iter().flat_map(|file| &file.messages) {
        let entry = CATALOG
            .iter()
            .find(|entry| entry.name == message.root.name)
            .expect("every message is in the catalog");
        for version in message.root.versions.all() {
            for seed in 0..SAMPLES {
                check(message, entry, version, seed);
            }
        }
    }
}

fn transcode(entry: &Entry, version: i16, bytes: &[u8]) -> Transcoded {
    let mut r = Reader::new(bytes);
    let read = (entry.transcode)(&mut r, version)
        .unwrap_or_else(|error| panic!("{} v{version}: {error}: {bytes:?}", entry.name));
    assert!(
        r.rest().is_empty(),
        "{} v{version} leaves bytes",
        entry.name
    );
    read
}

#[test]
fn what_is_read_is_written_again() {
    each_sample(|message, entry, version, seed| {
        let bytes = random::message(message, version, seed, false);
        let read = transcode(entry, version, &bytes);
        assert_eq!(
            read.bytes.as_deref(),
            Ok(&*bytes),
            "{} v{version}",
            entry.name
        );
    });
}

#[test]
fn unknown_tagged_fields_are_skipped() {
    each_sample(|message, entry, version, seed| {
        let plain = random::message(message, version, seed, false);
        let tagged = random::message(message, version, seed, true);
        assert_eq!(plain == tagged, !message.is_flexible(version));
        let read = transcode(entry, version, &tagged);
        assert_eq!(
            read.bytes.as_deref(),
            Ok(&*plain),
            "{} v{version}",
            entry.name
        );
    });
}

#[test]
fn the_kafka_protocol_crate_agrees() {
    let mut extra = BTreeSet::new();
    let mut compared = 0;
    each_sample(|message, entry, version, seed| {
        let bytes = random::message(message, version, seed, false);
        let Some((debug, written)) = theirs(entry.name, version, &bytes) else {
            return;
        };
        let place = format!("{} v{version}", entry.name);
        assert_eq!(written, bytes, "{place}: they write what they read");
        let ours = transcode(entry, version, &written);
        let mut more = Vec::new();
        Value::parse(&ours.debug).compare(&Value::parse(&debug), entry.name, &mut more);
        extra.extend(more);
        compared += 1;
    });
    assert!(compared > 200 * SAMPLES, "only {compared} samples compared");
    assert_eq!(Vec::from_iter(&extra), NEWER_FIELDS);
}

/// Fields of Kafka that the crate does not know yet.
const NEWER_FIELDS: [&str; 16] = [
    "AddRaftVoterRequest.ack_when_committed",
    "ApiVersionsRequest.cluster_id",
    "ApiVersionsRequest.node_id",
    "BrokerHeartbeatRequest.cordoned_log_dirs",
    "DeleteGroupsResponse.results.error_message",
    "DescribeLogDirsResponse.results.is_cordoned",
    "DescribeShareGroupOffsetsResponse.groups.topics.partitions.lag",
    "ReadShareGroupStateSummaryResponse.results.partitions.delivery_complete_count",
    "ShareAcknowledgeRequest.is_renew_ack",
    "ShareAcknowledgeResponse.acquisition_lock_timeout_ms",
    "ShareFetchRequest.is_renew_ack",
    "ShareFetchRequest.share_acquire_mode",
    "TxnOffsetCommitRequest.topics.topic_id",
    "TxnOffsetCommitResponse.topics.topic_id",
    "WriteShareGroupStateRequest.topics.partitions.delivery_complete_count",
    "WriteTxnMarkersRequest.markers.transaction_version",
];

macro_rules! theirs {
    ($($name:ident)*) => {
        /// The message as text and as bytes, from the other codec. `None` if it lacks the version.
        fn theirs(name: &str, version: i16, bytes: &[u8]) -> Option<(String, Vec<u8>)> {
            match name {
                $(stringify!($name) => their_transcode::<messages::$name>(version, bytes),)*
                // The crate does not know these yet.
                name if name.starts_with("StreamsGroup") || name.starts_with("UnregisterController") => None,
                name if name.starts_with("Ringlog") => None,
                name if name.ends_with("Request") || name.ends_with("Response") => {
                    panic!("add {name} to the list of `theirs!`")
                }
                // The crate does not have the records of logs.
                _ => None,
            }
        }
    };
}

theirs! {
    AddOffsetsToTxnRequest
    AddOffsetsToTxnResponse
    AddPartitionsToTxnRequest
    AddPartitionsToTxnResponse
    AddRaftVoterRequest
    AddRaftVoterResponse
    AllocateProducerIdsRequest
    AllocateProducerIdsResponse
    AlterClientQuotasRequest
    AlterClientQuotasResponse
    AlterConfigsRequest
    AlterConfigsResponse
    AlterPartitionReassignmentsRequest
    AlterPartitionReassignmentsResponse
    AlterPartitionRequest
    AlterPartitionResponse
    AlterReplicaLogDirsRequest
    AlterReplicaLogDirsResponse
    AlterShareGroupOffsetsRequest
    AlterShareGroupOffsetsResponse
    AlterUserScramCredentialsRequest
    AlterUserScramCredentialsResponse
    ApiVersionsRequest
    ApiVersionsResponse
    AssignReplicasToDirsRequest
    AssignReplicasToDirsResponse
    BeginQuorumEpochRequest
    BeginQuorumEpochResponse
    BrokerHeartbeatRequest
    BrokerHeartbeatResponse
    BrokerRegistrationRequest
    BrokerRegistrationResponse
    ConsumerGroupDescribeRequest
    ConsumerGroupDescribeResponse
    ConsumerGroupHeartbeatRequest
    ConsumerGroupHeartbeatResponse
    ConsumerProtocolAssignment
    ConsumerProtocolSubscription
    ControllerRegistrationRequest
    ControllerRegistrationResponse
    CreateAclsRequest
    CreateAclsResponse
    CreateDelegationTokenRequest
    CreateDelegationTokenResponse
    CreatePartitionsRequest
    CreatePartitionsResponse
    CreateTopicsRequest
    CreateTopicsResponse
    DeleteAclsRequest
    DeleteAclsResponse
    DeleteGroupsRequest
    DeleteGroupsResponse
    DeleteRecordsRequest
    DeleteRecordsResponse
    DeleteShareGroupOffsetsRequest
    DeleteShareGroupOffsetsResponse
    DeleteShareGroupStateRequest
    DeleteShareGroupStateResponse
    DeleteTopicsRequest
    DeleteTopicsResponse
    DescribeAclsRequest
    DescribeAclsResponse
    DescribeClientQuotasRequest
    DescribeClientQuotasResponse
    DescribeClusterRequest
    DescribeClusterResponse
    DescribeConfigsRequest
    DescribeConfigsResponse
    DescribeDelegationTokenRequest
    DescribeDelegationTokenResponse
    DescribeGroupsRequest
    DescribeGroupsResponse
    DescribeLogDirsRequest
    DescribeLogDirsResponse
    DescribeProducersRequest
    DescribeProducersResponse
    DescribeQuorumRequest
    DescribeQuorumResponse
    DescribeShareGroupOffsetsRequest
    DescribeShareGroupOffsetsResponse
    DescribeTopicPartitionsRequest
    DescribeTopicPartitionsResponse
    DescribeTransactionsRequest
    DescribeTransactionsResponse
    DescribeUserScramCredentialsRequest
    DescribeUserScramCredentialsResponse
    ElectLeadersRequest
    ElectLeadersResponse
    EndQuorumEpochRequest
    EndQuorumEpochResponse
    EndTxnRequest
    EndTxnResponse
    EnvelopeRequest
    EnvelopeResponse
    ExpireDelegationTokenRequest
    ExpireDelegationTokenResponse
    FetchRequest
    FetchResponse
    FetchSnapshotRequest
    FetchSnapshotResponse
    FindCoordinatorRequest
    FindCoordinatorResponse
    GetTelemetrySubscriptionsRequest
    GetTelemetrySubscriptionsResponse
    HeartbeatRequest
    HeartbeatResponse
    IncrementalAlterConfigsRequest
    IncrementalAlterConfigsResponse
    InitProducerIdRequest
    InitProducerIdResponse
    InitializeShareGroupStateRequest
    InitializeShareGroupStateResponse
    JoinGroupRequest
    JoinGroupResponse
    LeaveGroupRequest
    LeaveGroupResponse
    ListConfigResourcesRequest
    ListConfigResourcesResponse
    ListGroupsRequest
    ListGroupsResponse
    ListOffsetsRequest
    ListOffsetsResponse
    ListPartitionReassignmentsRequest
    ListPartitionReassignmentsResponse
    ListTransactionsRequest
    ListTransactionsResponse
    MetadataRequest
    MetadataResponse
    OffsetCommitRequest
    OffsetCommitResponse
    OffsetDeleteRequest
    OffsetDeleteResponse
    OffsetFetchRequest
    OffsetFetchResponse
    OffsetForLeaderEpochRequest
    OffsetForLeaderEpochResponse
    ProduceRequest
    ProduceResponse
    PushTelemetryRequest
    PushTelemetryResponse
    ReadShareGroupStateRequest
    ReadShareGroupStateResponse
    ReadShareGroupStateSummaryRequest
    ReadShareGroupStateSummaryResponse
    RemoveRaftVoterRequest
    RemoveRaftVoterResponse
    RenewDelegationTokenRequest
    RenewDelegationTokenResponse
    SaslAuthenticateRequest
    SaslAuthenticateResponse
    SaslHandshakeRequest
    SaslHandshakeResponse
    ShareAcknowledgeRequest
    ShareAcknowledgeResponse
    ShareFetchRequest
    ShareFetchResponse
    ShareGroupDescribeRequest
    ShareGroupDescribeResponse
    ShareGroupHeartbeatRequest
    ShareGroupHeartbeatResponse
    SyncGroupRequest
    SyncGroupResponse
    TxnOffsetCommitRequest
    TxnOffsetCommitResponse
    UnregisterBrokerRequest
    UnregisterBrokerResponse
    UpdateFeaturesRequest
    UpdateFeaturesResponse
    UpdateRaftVoterRequest
    UpdateRaftVoterResponse
    VoteRequest
    VoteResponse
    WriteShareGroupStateRequest
    WriteShareGroupStateResponse
    WriteTxnMarkersRequest
    WriteTxnMarkersResponse
}

fn their_transcode<M: protocol::Message + Decodable + Encodable + Debug>(
    version: i16,
    bytes: &[u8],
) -> Option<(String, Vec<u8>)> {
    if !(M::VERSIONS.min..=M::VERSIONS.max).contains(&version) {
        return None;
    }
    let mut input = Bytes::copy_from_slice(bytes);
    let mut output = BytesMut::new();
    let read = M::decode(&mut input, version).expect("they read it");
    assert!(input.is_empty(), "they leave bytes");
    read.encode(&mut output, version).expect("they write it");
    Some((format!("{read:?}"), output.to_vec()))
}
