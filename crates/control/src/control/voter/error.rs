//! Why a controller closes a connection, cannot make a change, or does not found a cluster yet.

use std::io;
use std::sync::Arc;

use thiserror::Error;

use super::limits::{BATCH_BYTES_MAX, CONNECTIONS_MAX};
use crate::certificates::UnmappedCertificate;
use crate::kraft::{ChangeError, RecordError};
use crate::metadata::ApplyError;
use crate::metadata::controller::ApiError;
use crate::net::logins::SessionError;
use crate::node::answers::acls::UnknownAclType;
use crate::node::calls::control::ForwardError;
use crate::protocol::{ApiKey, DecodeError, EncodeError, ErrorCode};

/// Why the active controller cannot propose a change.
#[derive(Debug, Error)]
pub(super) enum ProposalError {
    #[error("internal error: {0}")]
    Apply(Box<ApplyError>),
    /// A registration that was valid is rejected once the broker's old process is fenced.
    #[error("internal error: {0:?}")]
    Registration(ApiError),
    #[error("a change cannot be written: {0}")]
    Encode(ChangeError),
    #[error("a change cannot be written: a record has more than {BATCH_BYTES_MAX} bytes")]
    RecordTooLarge,
    #[error("a change cannot be written: {0}")]
    Unreadable(RecordError),
    #[error("the voters cannot be written: {0}")]
    Voters(ChangeError),
    #[error("cannot start the thread that plans moves: {0}")]
    Planner(io::Error),
}

impl From<ProposalError> for ApiError {
    fn from(why: ProposalError) -> ApiError {
        ApiError::new(ErrorCode::InvalidRequest, why.to_string())
    }
}

/// Why the controller closes a connection.
#[derive(Debug, Error)]
pub(super) enum CloseReason {
    #[error("the controller has reached its limit of {CONNECTIONS_MAX} connections")]
    TooManyConnections,
    #[error(
        "the client does not use TLS, but the listener {0} requires it: if the client is a node, give {0} {SAME_PROTOCOL}. \
         This is harmless if it is `ringlog cluster`, which asks the controllers for their versions"
    )]
    MissingTls(Arc<str>),
    #[error("the client uses TLS, but the listener {0} does not: give {0} {SAME_PROTOCOL}")]
    UnexpectedTls(Arc<str>),
    #[error(transparent)]
    Handshake(io::Error),
    #[error(transparent)]
    UnmappedCertificate(UnmappedCertificate),
    #[error("it asked for a SASL mechanism that its listener does not offer")]
    UnsupportedMechanism,
    #[error("authentication failed: {why}")]
    Authentication { why: String },
    /// The state of the SASL session does not allow the request.
    #[error(transparent)]
    NotAdmitted(SessionError),
    #[error(transparent)]
    Unrecordable(ringlog_security::audit::Unrecordable),
    #[error("a request of {claimed} bytes: does the client use the listener's security protocol?")]
    RequestSize { claimed: i32 },
    #[error("a malformed request: {0}")]
    MalformedRequest(DecodeError),
    #[error("a malformed {message}: {why}")]
    MalformedMessage {
        message: &'static str,
        why: DecodeError,
    },
    #[error("a controller does not serve {} in version {version}: clients need a broker's listener", api_name(*.key))]
    UnsupportedApi { key: i16, version: i16 },
    #[error("the controller does not serve this request here")]
    Unserved,
    #[error("a request about the quorum without a partition")]
    MissingPartition,
    #[error(transparent)]
    AclFilter(#[from] UnknownAclType),
    #[error("{}", .0.name())]
    Failed(ErrorCode),
    #[error(transparent)]
    Proposal(#[from] ProposalError),
    #[error("the response cannot be encoded in the version of the request: {0}")]
    Response(EncodeError),
    #[error("{bytes} bytes of responses are queued for clients that do not read them")]
    UnreadResponses { bytes: usize },
}

const SAME_PROTOCOL: &str = "the same protocol in listener.security.protocol.map on all nodes";

fn api_name(key: i16) -> String {
    ApiKey::from_code(key).map_or_else(|| format!("API {key}"), |it| format!("{it:?}"))
}

impl From<ForwardError> for CloseReason {
    fn from(error: ForwardError) -> CloseReason {
        match error {
            ForwardError::Malformed(why) => CloseReason::MalformedRequest(why),
            ForwardError::Lockout(_) => unreachable!("only a broker holds a request back"),
            ForwardError::Failed(code) => CloseReason::Failed(code),
        }
    }
}

/// Why an empty controller neither founds nor joins a cluster yet.
#[derive(Debug, Error)]
pub(super) enum WaitReason {
    #[error("{address}: {why}")]
    Peer { address: String, why: PeerObstacle },
    #[error(
        "{address} belongs to cluster {cluster}, but {other_address} belongs to cluster {other_cluster}: list only the controllers of \
         one cluster"
    )]
    TwoClusters {
        address: String,
        cluster: String,
        other_address: String,
        other_cluster: String,
    },
    #[error(
        "{caller} has contacted this node and belongs to an existing cluster, so no new cluster is created. If the controllers have \
         no leader, start them on their own volumes, or run `ringlog quorum recover` on a controller that has kept its disk. If you \
         want a new cluster, stop all nodes of the old one and restart this node"
    )]
    Called { caller: String },
    #[error("it is waiting to see whether nodes of an existing cluster contact it")]
    Listening,
    #[error(
        "{address} may lead to several controllers: list each of them in controller.quorum.bootstrap.servers. If this node is the \
         only one, put {listener}://{address} into advertised.listeners"
    )]
    AmbiguousAddress { address: String, listener: String },
    #[error("two controllers have node.id={0}: give each controller a unique node.id")]
    DuplicateNodeId(i32),
    #[error(
        "node {lowest} must create the cluster, and controller.quorum.bootstrap.servers must list all initial voters on every node, \
         including the node itself"
    )]
    NotListed { lowest: i32 },
    #[error(
        "node {lowest} has the lowest id, so it must create the cluster, and no other node may have its node.id"
    )]
    NotLowest { lowest: i32 },
}

/// Why another controller keeps this one waiting.
#[derive(Debug, Error)]
pub(super) enum PeerObstacle {
    #[error("{0}")]
    Unreachable(Arc<io::Error>),
    #[error("it is still starting")]
    Starting,
    #[error("it is still starting, or a node of an existing cluster is contacting it")]
    StartingOrCalled,
    #[error(
        "it is still starting, or it knows the cluster, whose other voters must elect a leader"
    )]
    StartingOrMember,
    #[error("it belongs to another cluster")]
    OtherCluster,
    #[error("it was formatted as one of the initial voters")]
    FirstVoter,
}

impl PeerObstacle {
    pub(super) fn at(self, address: &str) -> WaitReason {
        WaitReason::Peer {
            address: address.to_owned(),
            why: self,
        }
    }
}
