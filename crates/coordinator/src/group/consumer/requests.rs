//! The requests of a consumer group's members and administrators, and their responses.

use std::sync::Arc;

use super::member::{Assignment, Owned};
use crate::access::Access;
use crate::base::{PartitionIndex, TopicId};
use crate::protocol::ErrorCode;

/// A ConsumerGroupHeartbeat request. A field that is `None` has not changed since the last one.
#[derive(Clone, Debug, Default)]
pub struct ConsumerHeartbeat {
    pub group_id: String,
    /// The member's id. Only version 0 lets a member join without one.
    pub member_id: String,
    /// 0 to join, -1 to leave, and -2 if a static member leaves for a moment.
    pub member_epoch: i32,
    pub instance_id: Option<String>,
    pub rack_id: Option<String>,
    pub rebalance_timeout_ms: Option<i32>,
    pub topics: Option<Vec<String>>,
    /// The pattern of further topics; empty for none.
    pub pattern: Option<String>,
    pub assignor: Option<String>,
    /// The partitions that the member has.
    pub owned: Option<Vec<(TopicId, Vec<PartitionIndex>)>>,
    pub client_id: String,
    /// The client's address as Kafka prints it, such as `/127.0.0.1`.
    pub client_host: String,
    /// The id for a member that has none yet.
    pub new_member_id: String,
    /// The rights of the client, if an authorizer decides.
    pub access: Option<Access>,
}

/// The response to a heartbeat, or the error with its message.
pub type ConsumerHeartbeatResponse = Result<Heard, Refusal>;

/// The response to a heartbeat that was accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Heard {
    pub member_id: Arc<str>,
    pub member_epoch: i32,
    /// 0 for a member that leaves.
    pub heartbeat_interval_ms: i32,
    /// The member's partitions, if it must learn them.
    pub assignment: Option<Assignment>,
}

/// The error for a request, with a message for the client's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    pub error: ErrorCode,
    pub message: String,
}

impl Refusal {
    #[doc(hidden)]
    pub fn new(error: ErrorCode, message: impl Into<String>) -> Refusal {
        Refusal {
            error,
            message: message.into(),
        }
    }

    pub(crate) fn no_memory(error: ErrorCode) -> Refusal {
        let message = "This group, or the groups of this principal, use too much memory. The broker's limit is \
                       ringlog.group.members.max.bytes.";
        Refusal::new(error, message)
    }
}

/// The groups to describe that belong to one coordinator.
#[derive(Clone, Debug)]
pub struct DescribeConsumerGroups(pub Vec<String>);

/// A group in the response to ConsumerGroupDescribe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedConsumerGroup {
    pub state: &'static str,
    pub epoch: i32,
    pub assignment_epoch: i32,
    pub assignor: Arc<str>,
    pub members: Vec<DescribedConsumer>,
}

/// A member in the response to ConsumerGroupDescribe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedConsumer {
    pub member_id: Arc<str>,
    pub instance_id: Option<Arc<str>>,
    pub rack_id: Option<Arc<str>>,
    pub epoch: i32,
    pub client_id: Arc<str>,
    pub client_host: Arc<str>,
    pub topics: Vec<Arc<str>>,
    pub pattern: Option<Arc<str>>,
    /// The partitions that the member has, including those that it must revoke.
    pub assigned: Owned,
    pub target: Assignment,
    pub uses_classic_protocol: bool,
}

/// The refusal of a static member that the group does not know.
pub(crate) fn unknown_instance(instance_id: &str) -> Refusal {
    let message = format!("Instance id {instance_id} is unknown.");
    Refusal::new(ErrorCode::UnknownMemberId, message)
}

/// Checks that the sender is the member that has the instance id now.
pub(crate) fn check_instance(owner: &str, sender: &str, instance_id: &str) -> Result<(), Refusal> {
    if owner == sender {
        return Ok(());
    }
    let message = format!(
        "Static member {sender} with instance id {instance_id} was fenced by member {owner}."
    );
    Err(Refusal::new(ErrorCode::FencedInstanceId, message))
}
