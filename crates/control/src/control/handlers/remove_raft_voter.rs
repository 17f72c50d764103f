//! RemoveRaftVoter (key 81), version 0 (KIP-853).
//!
//! The last voter cannot be removed, so a single node returns VOTER_NOT_FOUND.

use super::{Context, Handled, error_fields};
use crate::access::Operation;
use crate::protocol::messages::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};

pub(super) fn handle(cx: &mut Context<'_>, asked: RemoveRaftVoterRequest<'_>) -> Handled {
    let authorized = cx.authorize(Operation::Alter);
    let result = authorized.and_then(|()| cx.topology.remove_voter(&asked));
    let (error_code, error_message) = error_fields(&result);
    let response = RemoveRaftVoterResponse {
        error_code,
        error_message,
        ..Default::default()
    };
    cx.conclude(&response, Vec::new())
}
