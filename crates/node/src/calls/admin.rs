//! The table of the administrative APIs. Shards forward them to the control thread, which decides them on a single node and passes
//! them to the active controller in a cluster.

use crate::protocol::ApiKey;

/// Calls a macro with one row for each API: its key, its request, and its handler in `crates/control/src/control/handlers`.
///
/// It is a macro because shards and handlers both generate code from it, and do not depend on each other.
#[doc(hidden)]
#[macro_export]
macro_rules! admin_apis {
    ($consumer:ident) => {
        $consumer! {
            AddRaftVoter(AddRaftVoterRequest) => add_raft_voter::handle,
            AlterClientQuotas(AlterClientQuotasRequest) => alter_client_quotas::handle,
            AlterConfigs(AlterConfigsRequest) => alter_configs::handle,
            AlterPartitionReassignments(AlterPartitionReassignmentsRequest) => alter_partition_reassignments::handle,
            AlterUserScramCredentials(AlterUserScramCredentialsRequest) => alter_user_scram_credentials::handle,
            CreateAcls(CreateAclsRequest) => create_acls::handle,
            CreateDelegationToken(CreateDelegationTokenRequest) => delegation_tokens::create,
            CreatePartitions(CreatePartitionsRequest) => create_partitions::handle,
            CreateTopics(CreateTopicsRequest) => create_topics::handle,
            DeleteAcls(DeleteAclsRequest) => delete_acls::handle,
            DeleteTopics(DeleteTopicsRequest) => delete_topics::handle,
            DescribeQuorum(DescribeQuorumRequest) => describe_quorum::handle,
            ElectLeaders(ElectLeadersRequest) => elect_leaders::handle,
            ExpireDelegationToken(ExpireDelegationTokenRequest) => delegation_tokens::expire,
            IncrementalAlterConfigs(IncrementalAlterConfigsRequest) => incremental_alter_configs::handle,
            ListPartitionReassignments(ListPartitionReassignmentsRequest) => list_partition_reassignments::handle,
            RemoveRaftVoter(RemoveRaftVoterRequest) => remove_raft_voter::handle,
            RenewDelegationToken(RenewDelegationTokenRequest) => delegation_tokens::renew,
            UnregisterBroker(UnregisterBrokerRequest) => unregister_broker::handle,
            UnregisterController(UnregisterControllerRequest) => unregister_controller::handle,
            UpdateFeatures(UpdateFeaturesRequest) => update_features::handle,
        }
    };
}

macro_rules! api_keys {
    ($($api:ident($Request:ident) => $handler:path,)*) => {
        &[$(ApiKey::$api),*]
    };
}

/// The APIs that the controller of a cluster answers.
pub const FORWARDED: &[ApiKey] = admin_apis!(api_keys);
