//! The group coordinator: the members of classic groups, of groups with the consumer and the streams protocol and of share
//! groups, and committed offsets. It behaves as the coordinator of Kafka 4.4.
//!
//! One [`Coordinator`] serves one partition of `__consumer_offsets`, as a [`Machine`](crate::coordinator::Machine).
//! Each API has a file with its request, its response and its decision. The table at the end of this file lists them.
//! [`records`] has the records of the partition.

mod appends;
mod classic;
mod cleanup;
mod commit;
mod config;
mod consumer;
mod context;
mod coordinator;
mod delete_groups;
mod describe_groups;
mod groups;
mod list_groups;
mod maps;
mod memory;
mod modern;
mod offset_commit;
mod offset_delete;
mod offset_fetch;
mod offsets;
mod pending;
pub mod records;
mod repeat;
mod replay;
mod share;
mod sizes;
mod story;
mod streams;
mod subscriptions;
mod survey;
mod timers;
mod tombstones;
mod txn_offset_commit;
mod write;

#[cfg(test)]
mod tests;

pub use classic::requests::{
    Heartbeat, JoinGroup, JoinGroupResponse, JoinedMember, LeaveGroup, LeaveGroupResponse,
    LeavingMember, LeftMember, Protocol, SyncGroup, SyncGroupResponse,
};
#[doc(hidden)]
pub use commit::LinkCommit;
pub use commit::{CommitPartition, CommitTopic, IF_UNCHANGED, OffsetCommit};
pub use config::GroupConfig;
pub use consumer::requests::{
    ConsumerHeartbeat, ConsumerHeartbeatResponse, DescribeConsumerGroups, DescribedConsumer,
    DescribedConsumerGroup, Heard,
};
pub use coordinator::{Coordinator, partition_for};
pub use delete_groups::{DeleteGroups, HAS_SHARE_PARTITIONS};
pub use describe_groups::DescribeGroups;
#[doc(hidden)]
pub use describe_groups::Descriptions;
pub use groups::{DescribedGroup, DescribedMember, ListedGroup};
pub use list_groups::ListGroups;
pub use memory::Memory;
pub use modern::Refusal;
pub use offset_delete::{OffsetDelete, OffsetDeleteResponse, PartitionErrors};
pub use offset_fetch::{FetchTopic, FetchedOffset, FetchedTopic, OffsetFetch};
pub use records::ReplayError;
pub use share::changes::{ChangeShares, ListShares, ShareChange, ShareWorkDone};
pub use share::describe::DescribeShareGroups;
pub use share::heartbeat::{ShareHeartbeat, ShareHeartbeatResponse};
pub use share::partitions::ShareWork;
pub use streams::describe::{
    DescribeStreamsGroups, DescribedStreamsGroup, DescribedStreamsMember, StoreDescription,
};
pub use streams::requests::{
    Endpoint as StreamsEndpoint, StreamsHeard, StreamsHeartbeat, StreamsHeartbeatResponse,
};
#[doc(hidden)]
pub use streams::topology::TopologyError;
pub use streams::topology::{InternalTopic, Subtopology, Topology};
pub use txn_offset_commit::{EndOffsets, TxnOffsetCommit};

use crate::base::Now;
use crate::coordinator::{ReplyToken, requests};
use crate::protocol::ErrorCode;

pub type Effects = crate::coordinator::Effects<Response>;

requests! {
    GroupRequest;
    JoinGroup => join -> JoinGroupResponse;
    SyncGroup => sync -> SyncGroupResponse;
    Heartbeat => heartbeat -> ErrorCode;
    LeaveGroup => leave -> LeaveGroupResponse;
    OffsetCommit => commit_offsets -> Vec<ErrorCode>;
    TxnOffsetCommit => commit_in_transaction -> Vec<ErrorCode>;
    EndOffsets => end_offsets -> ();
    OffsetFetch => fetch_offsets -> Vec<FetchedTopic>;
    OffsetDelete => delete_offsets -> OffsetDeleteResponse;
    DeleteGroups => delete_groups -> Vec<(String, ErrorCode)>;
    DescribeGroups => describe_groups -> Vec<DescribedGroup>;
    ListGroups => list_groups -> Vec<ListedGroup>;
    ConsumerHeartbeat => consumer_heartbeat -> ConsumerHeartbeatResponse;
    StreamsHeartbeat => streams_heartbeat -> StreamsHeartbeatResponse;
    StoreDescription => store_description -> Result<(), Refusal>;
    DescribeStreamsGroups => describe_streams_groups -> Descriptions<DescribedStreamsGroup>;
    DescribeConsumerGroups => describe_consumer_groups -> Descriptions<DescribedConsumerGroup>;
    ShareHeartbeat => share_heartbeat -> ShareHeartbeatResponse;
    DescribeShareGroups => describe_share_groups -> Descriptions<DescribedConsumerGroup>;
    ChangeShares => change_shares -> Result<ShareWork, Refusal>;
    ShareWorkDone => share_work_done -> ();
    ListShares => list_shares -> consumer::member::Assignment;
    LinkCommit => commit_for_link -> Vec<ErrorCode>;
}
