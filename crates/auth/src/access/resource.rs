//! Resources, and the operations on them, with Kafka's numbers.

use crate::protocol::ErrorCode;

/// The name of the only resource of the type [`ResourceType::Cluster`].
pub const CLUSTER: &str = "kafka-cluster";

/// The value of a response without authorized operations.
pub const OPERATIONS_NOT_ASKED: i32 = i32::MIN;

/// The kinds of resources that ACLs protect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ResourceType {
    Topic = 2,
    Group = 3,
    Cluster = 4,
    TransactionalId = 5,
    /// A delegation token, by its id.
    DelegationToken = 6,
    /// The owner of delegation tokens, such as `User:alice`.
    User = 7,
}

/// The operations of clients on a resource.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Operation {
    Read = 3,
    Write = 4,
    Create = 5,
    Delete = 6,
    Alter = 7,
    Describe = 8,
    ClusterAction = 9,
    DescribeConfigs = 10,
    AlterConfigs = 11,
    IdempotentWrite = 12,
    CreateTokens = 13,
    DescribeTokens = 14,
    TwoPhaseCommit = 15,
}

/// A set of operations, as in KIP-430: the bit of an operation has its number.
pub type Operations = u32;

impl Operation {
    pub const fn bit(self) -> Operations {
        1 << self as u32
    }
}

impl ResourceType {
    /// The operations that exist for resources of this type.
    pub const fn operations(self) -> Operations {
        use Operation as O;
        let configs = O::DescribeConfigs.bit() | O::AlterConfigs.bit();
        match self {
            ResourceType::Topic => {
                let records = O::Read.bit() | O::Write.bit();
                let topic = O::Create.bit() | O::Delete.bit() | O::Alter.bit() | O::Describe.bit();
                records | topic | configs
            }
            ResourceType::Group => O::Read.bit() | O::Delete.bit() | O::Describe.bit() | configs,
            ResourceType::Cluster => {
                let brokers = O::ClusterAction.bit() | O::IdempotentWrite.bit();
                O::Create.bit() | O::Alter.bit() | O::Describe.bit() | brokers | configs
            }
            ResourceType::TransactionalId => {
                O::Describe.bit() | O::Write.bit() | O::TwoPhaseCommit.bit()
            }
            ResourceType::DelegationToken => O::Describe.bit(),
            ResourceType::User => O::CreateTokens.bit() | O::DescribeTokens.bit(),
        }
    }

    /// The resource whose ACLs protect the settings of a resource of this type, in DescribeConfigs and AlterConfigs. Those of
    /// brokers and client metrics belong to the cluster.
    pub const fn with_configs(config_type: i8) -> ResourceType {
        match config_type {
            2 => ResourceType::Topic,
            32 => ResourceType::Group,
            _ => ResourceType::Cluster,
        }
    }

    /// The name of a resource in ACLs.
    pub const fn name(self, name: &str) -> &str {
        match self {
            ResourceType::Cluster => CLUSTER,
            _ => name,
        }
    }

    /// The error for a client that may not do what it asks for.
    pub fn refusal(self) -> ErrorCode {
        match self {
            ResourceType::Topic => ErrorCode::TopicAuthorizationFailed,
            ResourceType::Group => ErrorCode::GroupAuthorizationFailed,
            ResourceType::Cluster => ErrorCode::ClusterAuthorizationFailed,
            ResourceType::TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
            ResourceType::DelegationToken | ResourceType::User => {
                ErrorCode::DelegationTokenAuthorizationFailed
            }
        }
    }

    /// Kafka's message for that error.
    pub const fn refusal_text(self) -> &'static str {
        match self {
            ResourceType::Topic => "Topic authorization failed.",
            ResourceType::Group => "Group authorization failed.",
            ResourceType::Cluster => "Cluster authorization failed.",
            ResourceType::TransactionalId => "Transactional Id authorization failed.",
            ResourceType::DelegationToken | ResourceType::User => {
                "Delegation Token authorization failed."
            }
        }
    }
}
