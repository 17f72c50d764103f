//! The requests that a controller serves, and the right on the cluster that each needs.

use std::sync::LazyLock;

use bytes::Bytes;

use super::error::CloseReason;
use super::shared::{Asked, Caller, Frame};
use crate::access::Operation;
use crate::control::handlers::elect_leaders;
use crate::kraft::{KRAFT_VERSION, supported_features};
use crate::metadata::ClusterImage;
use crate::node::calls::admin::FORWARDED;
use crate::protocol::messages::api_versions::{
    ApiVersion, FinalizedFeatureKey, SupportedFeatureKey,
};
use crate::protocol::messages::*;
use crate::protocol::{ApiKey, ErrorCode, Message, Reader, RequestHeader};

/// The requests that the listener answers.
const OF_CONNECTIONS: [ApiKey; 5] = [
    ApiKey::ApiVersions,
    ApiKey::DescribeAcls,
    ApiKey::DescribeConfigs,
    ApiKey::SaslHandshake,
    ApiKey::SaslAuthenticate,
];

macro_rules! apis {
    ($($name:ident($Request:ident, $Response:ident): $operation:ident,)*) => {
        /// The other requests. Each has an error code for the whole of it.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub(super) enum Api {
            $($name,)*
        }

        impl Api {
            const ALL: &[Api] = &[$(Api::$name,)*];

            fn versions(self) -> ApiVersion {
                match self {
                    $(Api::$name => versions_of::<$Request>(),)*
                }
            }

            fn is_flexible(self, version: i16) -> bool {
                let first = match self {
                    $(Api::$name => $Request::FIRST_FLEXIBLE,)*
                };
                first.is_some_and(|first| version >= first)
            }

            /// Its name in Kafka.
            pub(super) fn name(self) -> &'static str {
                let request = match self {
                    $(Api::$name => $Request::NAME,)*
                };
                request.trim_end_matches("Request")
            }

            pub(super) fn needs(self) -> Operation {
                match self {
                    $(Api::$name => Operation::$operation,)*
                }
            }

            /// The response that has only an error code.
            #[expect(clippy::needless_update, reason = "some responses have no other field")]
            pub(super) fn bare(self, asked: &Asked, error: ErrorCode) -> Frame {
                let error_code = error.code();
                match self {
                    _ if self == Api::ElectLeaders => refuse_elections(asked, error),
                    $(Api::$name => asked.frame(&$Response { error_code, ..Default::default() }),)*
                }
            }
        }
    };
}

apis! {
    Fetch(FetchRequest, FetchResponse): ClusterAction,
    ElectLeaders(ElectLeadersRequest, ElectLeadersResponse): Alter,
    AlterReassignments(AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse): Alter,
    ListReassignments(ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse): Describe,
    Vote(VoteRequest, VoteResponse): ClusterAction,
    BeginEpoch(BeginQuorumEpochRequest, BeginQuorumEpochResponse): ClusterAction,
    EndEpoch(EndQuorumEpochRequest, EndQuorumEpochResponse): ClusterAction,
    DescribeQuorum(DescribeQuorumRequest, DescribeQuorumResponse): Describe,
    AlterPartition(AlterPartitionRequest, AlterPartitionResponse): ClusterAction,
    Envelope(EnvelopeRequest, EnvelopeResponse): ClusterAction,
    FetchSnapshot(FetchSnapshotRequest, FetchSnapshotResponse): ClusterAction,
    DescribeCluster(DescribeClusterRequest, DescribeClusterResponse): Alter,
    RegisterBroker(BrokerRegistrationRequest, BrokerRegistrationResponse): ClusterAction,
    Heartbeat(BrokerHeartbeatRequest, BrokerHeartbeatResponse): ClusterAction,
    UnregisterBroker(UnregisterBrokerRequest, UnregisterBrokerResponse): Alter,
    AllocateProducerIds(AllocateProducerIdsRequest, AllocateProducerIdsResponse): ClusterAction,
    RegisterController(ControllerRegistrationRequest, ControllerRegistrationResponse): ClusterAction,
    AssignDirectories(AssignReplicasToDirsRequest, AssignReplicasToDirsResponse): ClusterAction,
    AddVoter(AddRaftVoterRequest, AddRaftVoterResponse): Alter,
    RemoveVoter(RemoveRaftVoterRequest, RemoveRaftVoterResponse): Alter,
    UpdateVoter(UpdateRaftVoterRequest, UpdateRaftVoterResponse): ClusterAction,
    UnregisterController(UnregisterControllerRequest, UnregisterControllerResponse): Alter,
    Hello(RinglogHelloRequest, RinglogHelloResponse): ClusterAction,
    LogEnds(RinglogLogEndsRequest, RinglogLogEndsResponse): ClusterAction,
    Quorum(RinglogQuorumRequest, RinglogQuorumResponse): ClusterAction,
}

impl Api {
    pub(super) fn of(key: i16) -> Option<Api> {
        Api::ALL
            .iter()
            .copied()
            .find(|it| it.versions().api_key == key)
    }
}

fn refuse_elections(asked: &Asked, error: ErrorCode) -> Frame {
    let request = asked.decode().unwrap_or_default();
    asked.frame(&elect_leaders::rejection(
        &request,
        asked.version,
        error,
        None,
    ))
}

/// The API of an administrative request whose permissions only its handler checks. The others need one cluster permission, and are
/// in [`Api`].
pub(super) fn of_clients(key: i16) -> Option<ApiKey> {
    ApiKey::from_code(key).filter(|it| FORWARDED.contains(it) && Api::of(key).is_none())
}

fn versions_of<'a, M: Message<'a>>() -> ApiVersion {
    ApiVersion {
        api_key: M::API_KEY.expect("a request belongs to an API"),
        min_version: M::MIN_VERSION,
        max_version: M::MAX_VERSION,
    }
}

pub(super) fn served() -> impl Iterator<Item = ApiVersion> {
    // Each request is checked against this list.
    static SERVED: LazyLock<Vec<ApiVersion>> = LazyLock::new(|| list_served().collect());
    SERVED.iter().cloned()
}

fn list_served() -> impl Iterator<Item = ApiVersion> {
    let known = FORWARDED
        .iter()
        .filter(|api| Api::of(api.code()).is_none())
        .chain(&OF_CONNECTIONS)
        .map(|api| ApiVersion {
            api_key: api.code(),
            // After version 0 of the handshake, a login has no requests. No client of a controller is that old.
            min_version: api
                .spec()
                .min_version
                .max((*api == ApiKey::SaslHandshake).into()),
            max_version: api.spec().max_version,
        });
    known.chain(Api::ALL.iter().map(|it| it.versions()))
}

/// Reads the header of a request. Only ApiVersions may have a version that is not served.
pub(super) fn read(frame: &Bytes, caller: Caller) -> Result<Asked, CloseReason> {
    let malformed = CloseReason::MalformedRequest;
    let mut reader = Reader::new(frame);
    let header = RequestHeader::decode(&mut reader).map_err(malformed)?;
    let (key, version) = (header.api_key, header.api_version);
    let is_served =
        |it: ApiVersion| it.api_key == key && (it.min_version..=it.max_version).contains(&version);
    if key != ApiKey::ApiVersions.code() && !served().any(is_served) {
        return Err(CloseReason::UnsupportedApi { key, version });
    }
    // The header knows only the APIs of brokers.
    if ApiKey::from_code(key).is_none() && Api::of(key).is_some_and(|it| it.is_flexible(version)) {
        reader.skip_tagged_fields().map_err(malformed)?;
    }
    Ok(Asked {
        key,
        version,
        correlation_id: header.correlation_id,
        client_id: header.client_id.map(str::to_owned),
        body: frame.slice(reader.position()..),
        caller,
    })
}

pub(super) fn api_versions(asked: &Asked, image: &ClusterImage) -> Frame {
    if !ApiKey::ApiVersions.supports(asked.version) {
        let response = ApiVersionsResponse {
            error_code: ErrorCode::UnsupportedVersion.code(),
            api_keys: vec![versions_of::<ApiVersionsRequest<'_>>()],
            ..Default::default()
        };
        return Asked {
            version: 0,
            ..asked.clone()
        }
        .frame(&response);
    }
    // Old clients refuse a response with a lowest level of 0.
    let supported =
        supported_features().filter(|(_, levels)| asked.version >= 4 || *levels.start() > 0);
    let supported = supported.map(|(name, levels)| SupportedFeatureKey {
        name,
        min_version: *levels.start(),
        max_version: *levels.end(),
    });
    let levels = image
        .features()
        .iter()
        .map(|(name, level)| (name.as_str(), *level));
    let levels = levels
        .chain([(KRAFT_VERSION, image.kraft_version())])
        .filter(|it| it.1 > 0);
    let finalized = levels.map(|(name, level)| FinalizedFeatureKey {
        name,
        max_version_level: level,
        min_version_level: level,
    });
    asked.frame(&ApiVersionsResponse {
        api_keys: served().collect(),
        supported_features: supported.collect(),
        finalized_features_epoch: image.version(),
        finalized_features: finalized.collect(),
        ..Default::default()
    })
}
