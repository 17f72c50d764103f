//! Requests from shards to the control thread, and its responses.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;

use crate::access::{Access, Principal};
use crate::base::{LeaderEpoch, ShardId, TopicId, TopicPartition};
use crate::limits::REQUEST_DECODED_BYTES_SETTING_MAX;
use crate::metadata::controller::{Mutations, ProducerIdBlock};
use crate::protocol::messages::alter_partition::AlterPartitionResponse;
use crate::protocol::{ApiKey, DecodeError, Encoded, ErrorCode, LossyStrings, Message, Reader};
use crate::replication::Proposal;

/// A shard's request.
#[derive(Clone, Debug)]
pub struct ControlRequest {
    pub from: ShardId,
    /// The token that the reply repeats.
    pub token: u64,
    pub call: ControlCall,
}

/// The requests to the control thread.
#[derive(Clone, Debug)]
pub enum ControlCall {
    /// A client's request that changes the cluster's state.
    Forward(ForwardedRequest),
    AutoCreate(MissingTopics),
    EnsureTopic(CoordinatorTopic),
    /// Allocate producer ids for the shard.
    AllocateProducerIds(NextProducerIds),
    Moved(MovedReplicas),
    RemoveTokens(ExpiredTokens),
    /// Change the ISR of partitions that the shard leads.
    AlterIsr(Vec<IsrChange>),
}

/// The answer to a [`ControlCall`]. If it reports a change, every shard has applied that change.
#[derive(Clone, PartialEq, Debug)]
pub enum ControlReply {
    Forward(Result<ForwardedResponse, ForwardError>),
    /// The result for each name.
    AutoCreate(Vec<(String, ErrorCode)>),
    EnsureTopic(Result<(), ErrorCode>),
    AllocateProducerIds(Result<ProducerIdBlock, ErrorCode>),
    Moved(Result<(), ErrorCode>),
    /// True if more expired tokens may be left.
    RemoveTokens(bool),
    AlterIsr(IsrAltered),
}

questions! { ControlCall => ControlReply;
    ForwardedRequest: Forward -> Result<ForwardedResponse, ForwardError>;
    MissingTopics: AutoCreate -> Vec<(String, ErrorCode)>;
    CoordinatorTopic: EnsureTopic -> Result<(), ErrorCode>;
    NextProducerIds: AllocateProducerIds -> Result<ProducerIdBlock, ErrorCode>;
    MovedReplicas: Moved -> Result<(), ErrorCode>;
    ExpiredTokens: RemoveTokens -> bool;
    Vec<IsrChange>: AlterIsr -> IsrAltered;
}

/// Create these missing topics with the broker's defaults, for the broker itself. The names have no duplicates.
#[derive(Clone, Debug)]
pub struct MissingTopics(pub Vec<String>);

/// Create this topic of a coordinator. If it exists, the answer is TOPIC_ALREADY_EXISTS.
#[derive(Clone, Debug)]
pub struct CoordinatorTopic(pub &'static str);

#[derive(Clone, Debug)]
pub struct NextProducerIds;

/// Remove delegation tokens that have expired.
#[derive(Clone, Debug)]
pub struct ExpiredTokens;

/// This node's replicas of these partitions are in another data directory now.
#[derive(Clone, Debug)]
pub struct MovedReplicas {
    pub partitions: Vec<TopicPartition>,
    /// The id of the directory.
    pub directory: TopicId,
}

/// A new ISR for a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct IsrChange {
    pub partition: TopicPartition,
    pub leader_epoch: LeaderEpoch,
    pub proposal: Proposal,
}

#[doc(hidden)]
impl IsrChange {
    /// No partition has this epoch, so the controller never makes such a change.
    const PROBE_EPOCH: i32 = -1;

    /// Asks the controller whether this broker leads a partition in an epoch. If it does not, the change is
    /// [refused](IsrAltered::refused). Kafka's controller and Ringlog's check the leader before the partition epoch.
    ///
    /// A request with probes must contain only probes, and each partition only once: the answer to a duplicate looks like a confirmation.
    pub fn leadership_probe(partition: TopicPartition, leader_epoch: LeaderEpoch) -> IsrChange {
        IsrChange {
            partition,
            leader_epoch,
            proposal: Proposal {
                partition_epoch: IsrChange::PROBE_EPOCH,
                others: Vec::new(),
            },
        }
    }

    pub fn is_leadership_probe(&self) -> bool {
        self.proposal.partition_epoch == IsrChange::PROBE_EPOCH
    }
}

/// A client's request that changes the cluster's state, without its header.
#[derive(Clone, Debug)]
pub struct ForwardedRequest {
    pub api: ApiKey,
    /// The version, which is a supported one.
    pub version: i16,
    pub correlation_id: i32,
    /// The client's name. A cluster's controller finds the client's quota by it.
    #[doc(hidden)]
    pub client_id: Option<String>,
    /// The bytes after the header.
    pub body: Bytes,
    /// Who the client is.
    pub principal: Arc<Principal>,
    /// The address of the client.
    pub host: IpAddr,
    /// The client's permissions.
    pub access: Access,
    /// The client's remaining quota for creating and deleting partitions.
    pub mutations: Mutations,
}

impl ForwardedRequest {
    /// Reads the body. The shard has decoded it within `ringlog.request.decoded.max.bytes`, whatever that setting is now.
    #[doc(hidden)]
    pub fn reader<'a>(&'a self, lossy: &'a LossyStrings) -> Reader<'a> {
        Reader::of_request(&self.body, lossy).within(REQUEST_DECODED_BYTES_SETTING_MAX)
    }

    #[doc(hidden)]
    pub fn decode<'a, M: Message<'a>>(&'a self, lossy: &'a LossyStrings) -> Result<M, DecodeError> {
        M::decode(&mut self.reader(lossy), self.version)
    }
}

/// The whole response frame, and what counts for the client's quota.
#[derive(Clone, PartialEq, Debug)]
pub struct ForwardedResponse {
    pub frame: Encoded,
    pub mutations: Mutations,
}

/// The reasons why a client's request has no response.
#[derive(Clone, PartialEq, Debug)]
pub enum ForwardError {
    /// The request could not be read, so its connection has to go.
    Malformed(DecodeError),
    /// The controller has not answered, or an internal error occurred.
    Failed(ErrorCode),
    /// The broker has not forwarded the request, because its own metadata shows a lockout. This is the rejection.
    Lockout(ForwardedResponse),
}

/// The changes of the ISR that were not made. All others come with the metadata.
#[derive(Clone, PartialEq, Debug)]
pub struct IsrAltered {
    /// The controller will never make these changes.
    pub refused: Vec<TopicPartition>,
    /// The controller has not answered.
    pub unsent: Vec<IsrChange>,
}

#[doc(hidden)]
impl IsrAltered {
    /// The result of leadership probes. Only the current leader gets as far as the check of the partition epoch.
    pub fn of_probes(probes: &[IsrChange], response: &AlterPartitionResponse) -> IsrAltered {
        let mut confirmed = BTreeSet::new();
        for topic in &response.topics {
            for partition in &topic.partitions {
                if partition.error_code == ErrorCode::InvalidUpdateVersion.code() {
                    confirmed.insert((topic.topic_id, partition.partition_index));
                }
            }
        }
        let asked = probes.iter().map(|it| it.partition);
        let refused = asked.filter(|it| !confirmed.contains(&(it.topic, it.partition.get())));
        IsrAltered {
            refused: refused.collect(),
            unsent: Vec::new(),
        }
    }
}
