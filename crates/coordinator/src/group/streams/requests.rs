//! The heartbeat of a streams group's member, and its response.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::member::Task;
use super::topology::{InternalTopic, MISSING_INTERNAL_TOPICS, Status, Topology};
use crate::group::modern::Refusal;

/// A StreamsGroupHeartbeat request. A field that is `None` has not changed since the last one.
#[derive(Clone, Debug, Default)]
pub struct StreamsHeartbeat {
    pub group_id: String,
    pub member_id: String,
    /// 0 to join, -1 to leave, and -2 if a static member leaves for a moment.
    pub member_epoch: i32,
    /// The version of the endpoints that the member knows.
    pub endpoint_epoch: i32,
    pub instance_id: Option<String>,
    pub rack_id: Option<String>,
    pub rebalance_timeout_ms: Option<i32>,
    pub topology: Option<Topology>,
    /// The tasks that the member has: the active ones and the standby tasks.
    pub owned: Option<[Vec<Task>; 2]>,
    /// The offsets of its tasks, and their end offsets.
    pub offsets: [Option<Vec<(Task, i64)>>; 2],
    pub process_id: Option<String>,
    pub endpoint: Option<(String, u16)>,
    pub tags: Option<BTreeMap<String, String>>,
    /// True if the whole application must stop.
    pub shuts_down: bool,
    /// True if the response can ask for the description of the topology.
    pub can_describe: bool,
    pub client_id: String,
    /// The client's address as Kafka prints it, such as `/127.0.0.1`.
    pub client_host: String,
}

/// The response to a heartbeat, or the error with its message.
pub type StreamsHeartbeatResponse = Result<StreamsHeard, Refusal>;

/// The response to a heartbeat that was accepted.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct StreamsHeard {
    pub member_id: Arc<str>,
    pub member_epoch: i32,
    /// 0 for a member that leaves.
    pub heartbeat_interval_ms: i32,
    pub task_offset_interval_ms: i32,
    pub acceptable_recovery_lag: i64,
    pub status: Vec<Status>,
    /// The active tasks and the standby tasks, if the member must learn them.
    pub tasks: Option<[Vec<Task>; 2]>,
    pub endpoint_epoch: i32,
    /// The endpoints of all members with their partitions, if the member must learn them.
    pub endpoints: Option<Vec<Endpoint>>,
    /// Internal topics that must be created.
    pub missing: Vec<InternalTopic>,
    /// True if the member should send the description of the topology.
    pub wants_description: bool,
}

impl StreamsHeard {
    /// Adds to the status why an internal topic was not created. The application shows it in its log.
    pub fn explain_missing(&mut self, failure: &str) {
        let mut status = self.status.iter_mut();
        if let Some(status) = status.find(|it| it.code == MISSING_INTERNAL_TOPICS) {
            status.detail = format!("{}; Creation failed: {failure}.", status.detail);
        }
    }
}

/// The address of a member, with the partitions of its tasks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    pub address: (Arc<str>, u16),
    pub active: BTreeMap<Arc<str>, Vec<i32>>,
    pub standby: BTreeMap<Arc<str>, Vec<i32>>,
}
