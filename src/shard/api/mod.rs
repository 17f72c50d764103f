//! One file for each API that a shard answers. Its header lists the versions and the behaviour. [`answer`] chooses the
//! handler.

pub(crate) mod add_offsets_to_txn;
pub(crate) mod add_partitions_to_txn;
pub(crate) mod alter_replica_log_dirs;
pub(crate) mod alter_share_group_offsets;
pub(crate) mod api_versions;
mod audited;
mod config_changes;
pub(crate) mod consumer_group_describe;
pub(crate) mod consumer_group_heartbeat;
pub(crate) mod create_acls;
pub(crate) mod create_delegation_token;
pub(crate) mod delete_acls;
pub(crate) mod delete_groups;
pub(crate) mod delete_records;
pub(crate) mod delete_share_group_offsets;
pub(crate) mod delete_share_group_state;
pub(crate) mod describe_acls;
pub(crate) mod describe_client_quotas;
pub(crate) mod describe_cluster;
pub(crate) mod describe_configs;
pub(crate) mod describe_delegation_token;
pub(crate) mod describe_groups;
mod describe_links;
pub(crate) mod describe_log_dirs;
pub(crate) mod describe_producers;
pub(crate) mod describe_share_group_offsets;
pub(crate) mod describe_topic_partitions;
pub(crate) mod describe_transactions;
pub(crate) mod describe_user_scram_credentials;
pub(crate) mod dispatch;
pub(crate) mod end_txn;
pub(crate) mod expire_delegation_token;
pub mod fetch;
pub mod fetch_part;
pub(crate) mod find_coordinator;
pub(crate) mod get_telemetry_subscriptions;
pub(crate) mod heartbeat;
pub(crate) mod init_producer_id;
pub(crate) mod initialize_share_group_state;
pub(crate) mod join_group;
pub(crate) mod leave_group;
pub(crate) mod list_config_resources;
pub(crate) mod list_groups;
pub(crate) mod list_offsets;
pub(crate) mod list_transactions;
mod lockouts;
pub(crate) mod loggers;
pub mod metadata;
pub mod offset_commit;
pub mod offset_delete;
pub mod offset_fetch;
pub mod offset_for_leader_epoch;
mod opening;
mod own_requests;
mod probe_link;
pub mod produce;
pub(crate) mod push_telemetry;
mod quotas;
pub(crate) mod read_share_group_state;
pub(crate) mod read_share_group_state_summary;
pub(crate) mod readable;
pub(crate) mod renew_delegation_token;
pub mod request;
pub mod response;
mod room;
pub(crate) mod sasl_authenticate;
pub(crate) mod sasl_handshake;
pub(crate) mod share_acknowledge;
pub(crate) mod share_fetch;
pub(crate) mod share_group_describe;
pub(crate) mod share_group_heartbeat;
pub(crate) mod share_request;
mod share_states;
mod sizes;
pub(crate) mod streams_group_describe;
pub(crate) mod streams_group_heartbeat;
pub(crate) mod streams_group_topology_description_update;
pub mod sync_group;
pub mod to_control;
pub(crate) mod txn_offset_commit;
/// Kept for programs that use this released path. Shards forward UnregisterBroker like every other administrative request.
pub mod unregister_broker {
    pub use super::to_control::handle;
}
pub(crate) mod validating;
mod working_memory;
mod write_share_group_state;
pub(crate) mod write_txn_markers;

use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;

use crate::base::free_lists;
use crate::base::recycle::{BoxedFuture, FutureSlot};
use crate::node::admin_apis;
use crate::protocol::ApiKey;
use crate::shard::Shard;
use request::Request;
use response::{Handled, Response};

free_lists! {
    static PRODUCES: FutureSlot<Response>;
    static FETCHES: FutureSlot<Response>;
}

/// The future response to a request.
pub type Answer = Pin<Box<dyn Future<Output = Response>>>;

/// A pattern for all rows of a table. Unlike `_`, it lets the compiler find an API without a handler.
macro_rules! any_api_key {
    ($($api:ident($Request:ident) => $handler:path,)*) => {
        $(ApiKey::$api)|*
    };
}

/// Calls the handler of the request's API.
fn answer(shard: Rc<Shard>, request: Request) -> BoxedFuture<Response> {
    let answer: Answer = match request.header.api {
        ApiKey::Produce => return PRODUCES.boxed(produce::handle(shard, request)),
        ApiKey::Fetch => return FETCHES.boxed(fetch::handle(shard, request)),
        ApiKey::ShareFetch => Box::pin(share_fetch::handle(shard, request)),
        ApiKey::ShareAcknowledge => Box::pin(share_acknowledge::handle(shard, request)),
        ApiKey::ListOffsets => boxed(list_offsets::handle(shard, request)),
        ApiKey::Metadata => Box::pin(metadata::handle(shard, request)),
        ApiKey::OffsetCommit => Box::pin(offset_commit::handle(shard, request)),
        ApiKey::OffsetFetch => Box::pin(offset_fetch::handle(shard, request)),
        ApiKey::FindCoordinator => boxed(find_coordinator::handle(shard, request)),
        ApiKey::JoinGroup => boxed(join_group::handle(shard, request)),
        ApiKey::Heartbeat => boxed(heartbeat::handle(shard, request)),
        ApiKey::LeaveGroup => boxed(leave_group::handle(shard, request)),
        ApiKey::SyncGroup => Box::pin(sync_group::handle(shard, request)),
        ApiKey::DescribeGroups => boxed(describe_groups::handle(shard, request)),
        ApiKey::ListGroups => boxed(list_groups::handle(shard, request)),
        ApiKey::SaslHandshake => boxed(sasl_handshake::handle(shard, request)),
        ApiKey::SaslAuthenticate => boxed(sasl_authenticate::handle(shard, request)),
        ApiKey::ApiVersions => boxed(api_versions::handle(shard, request)),
        ApiKey::InitProducerId => boxed(init_producer_id::handle(shard, request)),
        ApiKey::OffsetForLeaderEpoch => Box::pin(offset_for_leader_epoch::handle(shard, request)),
        ApiKey::DescribeAcls => boxed(describe_acls::handle(shard, request)),
        ApiKey::CreateAcls => boxed(create_acls::handle(shard, request)),
        ApiKey::DeleteAcls => boxed(delete_acls::handle(shard, request)),
        ApiKey::CreateDelegationToken => boxed(create_delegation_token::handle(shard, request)),
        ApiKey::RenewDelegationToken => boxed(renew_delegation_token::handle(shard, request)),
        ApiKey::ExpireDelegationToken => boxed(expire_delegation_token::handle(shard, request)),
        ApiKey::DescribeDelegationToken => boxed(describe_delegation_token::handle(shard, request)),
        ApiKey::DescribeConfigs => boxed(describe_configs::handle(shard, request)),
        ApiKey::DeleteGroups => boxed(delete_groups::handle(shard, request)),
        ApiKey::OffsetDelete => Box::pin(offset_delete::handle(shard, request)),
        ApiKey::DescribeCluster => boxed(describe_cluster::handle(shard, request)),
        ApiKey::ConsumerGroupHeartbeat => boxed(consumer_group_heartbeat::handle(shard, request)),
        ApiKey::ConsumerGroupDescribe => boxed(consumer_group_describe::handle(shard, request)),
        ApiKey::ShareGroupHeartbeat => boxed(share_group_heartbeat::handle(shard, request)),
        ApiKey::ShareGroupDescribe => boxed(share_group_describe::handle(shard, request)),
        ApiKey::InitializeShareGroupState => {
            boxed(initialize_share_group_state::handle(shard, request))
        }
        ApiKey::ReadShareGroupState => boxed(read_share_group_state::handle(shard, request)),
        ApiKey::WriteShareGroupState => boxed(write_share_group_state::handle(shard, request)),
        ApiKey::DeleteShareGroupState => boxed(delete_share_group_state::handle(shard, request)),
        ApiKey::ReadShareGroupStateSummary => {
            boxed(read_share_group_state_summary::handle(shard, request))
        }
        ApiKey::DescribeShareGroupOffsets => {
            boxed(describe_share_group_offsets::handle(shard, request))
        }
        ApiKey::AlterShareGroupOffsets => boxed(alter_share_group_offsets::handle(shard, request)),
        ApiKey::DeleteShareGroupOffsets => {
            boxed(delete_share_group_offsets::handle(shard, request))
        }
        ApiKey::StreamsGroupHeartbeat => boxed(streams_group_heartbeat::handle(shard, request)),
        ApiKey::StreamsGroupDescribe => boxed(streams_group_describe::handle(shard, request)),
        ApiKey::StreamsGroupTopologyDescriptionUpdate => boxed(
            streams_group_topology_description_update::handle(shard, request),
        ),
        ApiKey::DescribeTopicPartitions => boxed(describe_topic_partitions::handle(shard, request)),
        ApiKey::DeleteRecords => boxed(delete_records::handle(shard, request)),
        ApiKey::AlterReplicaLogDirs => boxed(alter_replica_log_dirs::handle(shard, request)),
        ApiKey::DescribeLogDirs => boxed(describe_log_dirs::handle(shard, request)),
        ApiKey::DescribeClientQuotas => boxed(describe_client_quotas::handle(shard, request)),
        ApiKey::DescribeUserScramCredentials => {
            boxed(describe_user_scram_credentials::handle(shard, request))
        }
        ApiKey::DescribeProducers => boxed(describe_producers::handle(shard, request)),
        ApiKey::DescribeTransactions => boxed(describe_transactions::handle(shard, request)),
        ApiKey::ListTransactions => boxed(list_transactions::handle(shard, request)),
        ApiKey::GetTelemetrySubscriptions => {
            boxed(get_telemetry_subscriptions::handle(shard, request))
        }
        ApiKey::PushTelemetry => boxed(push_telemetry::handle(shard, request)),
        ApiKey::AlterConfigs => Box::pin(config_changes::replace(shard, request)),
        ApiKey::IncrementalAlterConfigs => Box::pin(loggers::handle(shard, request)),
        ApiKey::ListConfigResources => boxed(list_config_resources::handle(shard, request)),
        ApiKey::AddPartitionsToTxn => boxed(add_partitions_to_txn::handle(shard, request)),
        ApiKey::AddOffsetsToTxn => boxed(add_offsets_to_txn::handle(shard, request)),
        ApiKey::EndTxn => boxed(end_txn::handle(shard, request)),
        ApiKey::TxnOffsetCommit => boxed(txn_offset_commit::handle(shard, request)),
        ApiKey::WriteTxnMarkers => boxed(write_txn_markers::handle(shard, request)),
        #[allow(
            unreachable_patterns,
            reason = "shards check some administrative requests above, before they forward them"
        )]
        admin_apis!(any_api_key) => Box::pin(to_control::handle(shard, request)),
    };
    answer.into()
}

/// Boxes a handler that can leave with `?`.
fn boxed(handling: impl Future<Output = Handled> + 'static) -> Answer {
    Box::pin(async move { handling.await.unwrap_or_else(|close| close) })
}
