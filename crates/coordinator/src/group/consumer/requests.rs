//! The requests of a consumer group's members and administrators, and their responses.

use std::sync::Arc;

use super::member::{Assignment, Owned};
use crate::access::Access;
use crate::base::{PartitionIndex, TopicId};
use crate::group::modern::Refusal;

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

impl Heard {
    /// The response to a member that has left.
    pub(crate) fn left(member_id: Arc<str>, member_epoch: i32) -> Heard {
        Heard {
            member_id,
            member_epoch,
            heartbeat_interval_ms: 0,
            assignment: None,
        }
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
