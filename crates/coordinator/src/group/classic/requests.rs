//! The requests of a classic group's members, and their responses. They do not depend on the wire format. Some carry the
//! API version, where a rule depends on it.

use std::sync::Arc;

use bytes::Bytes;

use crate::base::GenerationId;
use crate::protocol::ErrorCode;

/// One protocol that a joining member supports, in its order of preference.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Protocol {
    /// The protocol's name, such as `range` for consumers or `default` for Connect.
    pub name: Arc<str>,
    /// The member's metadata for it, opaque except in groups of type "consumer".
    pub metadata: Bytes,
}

/// A JoinGroup request.
#[derive(Clone, Debug)]
pub struct JoinGroup {
    pub group_id: String,
    /// From version 4, a new member first receives its id and rejoins (KIP-394). From version 9, a rejoining static
    /// leader may skip the assignment (KIP-814).
    pub api_version: i16,
    /// The session timeout in milliseconds.
    pub session_timeout_ms: i32,
    /// The time for joining again in a rebalance, in milliseconds. Version 0 does not have it: use the session timeout.
    pub rebalance_timeout_ms: i32,
    /// The member's id, empty when it has none yet.
    pub member_id: String,
    /// The id of a static member (KIP-345).
    pub group_instance_id: Option<String>,
    /// The kind of group: "consumer", "connect", "sr", and so on.
    pub protocol_type: String,
    /// The supported protocols, preferred first.
    pub protocols: Vec<Protocol>,
    /// The client id of the request's header, empty when absent.
    pub client_id: String,
    /// The client's address as Kafka prints it, such as `/127.0.0.1`.
    pub client_host: String,
    /// Random bytes for the id of a new member.
    pub uuid: [u8; 16],
    /// Why the client joins (KIP-800), or empty.
    pub reason: String,
}

/// The reply to JoinGroup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinGroupResponse {
    pub error: ErrorCode,
    /// The generation, -1 with an error.
    pub generation_id: GenerationId,
    pub protocol_type: Option<Arc<str>>,
    /// The chosen protocol. Versions below 7 have an empty string instead of null.
    pub protocol_name: Option<Arc<str>>,
    /// The member id of the leader, empty with an error.
    pub leader: Arc<str>,
    /// True if the leader must not compute an assignment.
    pub skip_assignment: bool,
    pub member_id: Arc<str>,
    /// For the leader: all members.
    pub members: Vec<JoinedMember>,
}

/// A member, as the leader receives it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinedMember {
    pub member_id: Arc<str>,
    pub group_instance_id: Option<Arc<str>>,
    /// Its metadata for the chosen protocol.
    pub metadata: Bytes,
}

impl JoinGroupResponse {
    pub(crate) fn error(member_id: &str, error: ErrorCode) -> JoinGroupResponse {
        JoinGroupResponse {
            error,
            generation_id: GenerationId(-1),
            protocol_type: None,
            protocol_name: None,
            leader: Arc::from(""),
            skip_assignment: false,
            member_id: Arc::from(member_id),
            members: Vec::new(),
        }
    }
}

/// A SyncGroup request.
#[derive(Clone, Debug)]
pub struct SyncGroup {
    pub group_id: String,
    /// From version 5 the protocol's type and name are mandatory (KIP-559).
    pub api_version: i16,
    /// The generation that the member was given by JoinGroup.
    pub generation_id: GenerationId,
    pub member_id: String,
    pub group_instance_id: Option<String>,
    /// The protocol type that the member expects.
    pub protocol_type: Option<String>,
    /// The protocol that the member expects.
    pub protocol_name: Option<String>,
    /// From the leader: an assignment for each member id.
    pub assignments: Vec<(String, Bytes)>,
}

/// The reply to SyncGroup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncGroupResponse {
    pub error: ErrorCode,
    pub protocol_type: Option<Arc<str>>,
    pub protocol_name: Option<Arc<str>>,
    pub assignment: Bytes,
}

impl SyncGroupResponse {
    pub(crate) fn error(error: ErrorCode) -> SyncGroupResponse {
        SyncGroupResponse {
            error,
            protocol_type: None,
            protocol_name: None,
            assignment: Bytes::new(),
        }
    }
}

/// A Heartbeat request.
#[derive(Clone, Debug)]
pub struct Heartbeat {
    pub group_id: String,
    /// The generation of the member.
    pub generation_id: GenerationId,
    pub member_id: String,
    pub group_instance_id: Option<String>,
}

/// A LeaveGroup request. Versions below 3 name one member.
#[derive(Clone, Debug)]
pub struct LeaveGroup {
    pub group_id: String,
    pub members: Vec<LeavingMember>,
    /// Why the first member leaves (KIP-800), or empty.
    pub reason: String,
}

/// One member of a LeaveGroup request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeavingMember {
    /// The member's id; empty when an operator removes a static member by its instance id.
    pub member_id: String,
    pub group_instance_id: Option<String>,
}

/// The reply to LeaveGroup. Versions below 3 have only one error: that of the request, or else that of the first
/// member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaveGroupResponse {
    /// The error of the request as a whole.
    pub error: ErrorCode,
    /// The result for each member.
    pub members: Vec<LeftMember>,
}

/// One member of a LeaveGroup reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeftMember {
    pub member_id: String,
    pub group_instance_id: Option<String>,
    pub error: ErrorCode,
}
