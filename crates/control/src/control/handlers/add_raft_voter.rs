//! AddRaftVoter (key 80), versions 0 and 1 (KIP-853).
//!
//! - The new voter must run Ringlog, and must have caught up with the leader.
//! - A single node gets no second voter: INVALID_REQUEST, or DUPLICATE_VOTER for its own id.

use super::{Context, Handled, error_fields};
use crate::access::Operation;
use crate::protocol::messages::{AddRaftVoterRequest, AddRaftVoterResponse};

pub(super) fn handle(cx: &mut Context<'_>, asked: AddRaftVoterRequest<'_>) -> Handled {
    let authorized = cx.authorize(Operation::Alter);
    let result = authorized.and_then(|()| cx.topology.add_voter(&asked));
    let (error_code, error_message) = error_fields(&result);
    let response = AddRaftVoterResponse {
        error_code,
        error_message,
        ..Default::default()
    };
    cx.conclude(&response, Vec::new())
}
