//! Recognizes calls that prove that a cluster exists. An empty controller that gets one founds no cluster.
//!
//! The listener does this, because a node without a cluster id has no machine yet.

use super::apis::Api;
use super::shared::{Asked, LivingCaller, Shared, Status, endpoint};
use crate::access::Operation;
use crate::protocol::messages::{FetchRequest, RinglogQuorumRequest};
use crate::quorum::message::Message;

/// Any authenticated caller can prevent the founding, because an empty node lacks the ACLs that may authorize it. But only an
/// authorized caller can name an address, to which this node will send its credentials.
pub(super) fn note(shared: &Shared, asked: &Asked) {
    if *shared.status.borrow() != Status::Seeking {
        return;
    }
    let mut controller = None;
    let shows_history = match Api::of(asked.key) {
        Some(Api::Fetch) => asked.decode().is_ok_and(|request: FetchRequest<'_>| {
            let mut partitions = request.topics.iter().flat_map(|it| &it.partitions);
            partitions.any(|it| it.fetch_offset > 0 || it.current_leader_epoch > 0)
        }),
        Some(Api::Quorum) => asked
            .decode()
            .is_ok_and(|request: RinglogQuorumRequest<'_>| {
                let listener = request.listeners.first();
                controller = listener.map(|it| endpoint(it.name, it.host, it.port).address());
                let mut messages = request.messages.iter().filter_map(Message::from_wire);
                messages.any(|it| it.shows_history())
            }),
        Some(Api::Vote | Api::BeginEpoch | Api::EndEpoch | Api::Heartbeat) => true,
        _ => false,
    };
    if !shows_history {
        return;
    }
    let is_authorized = asked
        .caller
        .may(&shared.image.borrow(), Operation::ClusterAction);
    let client_id = asked.client_id.as_deref().unwrap_or("a node");
    shared.living_caller.send_modify(|latest| {
        // The first caller stays in the warning, which would otherwise be repeated for each other caller in turn.
        let caller = latest.get_or_insert_with(|| LivingCaller {
            description: format!("{client_id:.64} at {}", asked.caller.host),
            controller: None,
        });
        caller.controller = controller
            .filter(|_| is_authorized)
            .or(caller.controller.take());
    });
}
