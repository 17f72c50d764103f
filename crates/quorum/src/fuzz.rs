//! The fuzz entry of the messages between controllers.

use raft::eraftpb::MessageType;

use crate::base::fuzz::Parser;
use crate::base::{NodeId, TopicId};
use crate::message::{Kind, Message, Peer};
use crate::protocol::Message as _;
use crate::protocol::messages::RinglogQuorumRequest;

pub const MESSAGES: &[Parser] = &[Parser {
    entry: fuzz_request,
    seeds,
}];

/// A message that is taken is sent as it came, and Raft can tell its peers by their ids.
fn fuzz_request(bytes: &[u8]) -> bool {
    let Ok(request) = RinglogQuorumRequest::from_bytes(bytes, 0) else {
        return false;
    };
    let mut is_taken = false;
    for wire in &request.messages {
        let Some(message) = Message::from_wire(wire) else {
            continue;
        };
        assert_eq!(message.to_wire(), *wire);
        for peer in [message.from, message.to] {
            assert_ne!(peer.id(), raft::INVALID_ID);
            assert_eq!(Peer::of_id(peer.id(), peer.directory), peer);
        }
        is_taken = true;
    }
    is_taken
}

fn seeds() -> Vec<Vec<u8>> {
    let voter = Peer::voter(NodeId(0), TopicId([1; 16]));
    let guest = Peer {
        node: NodeId(i32::MAX),
        visit: u32::MAX,
        ..voter
    };
    let seed = |kind| {
        let message = Message {
            data: vec![7; 4].into(),
            ..Message::plain(kind, guest, voter)
        };
        let request = RinglogQuorumRequest {
            messages: vec![message.to_wire()],
            ..Default::default()
        };
        request.to_bytes(0).expect("it is small")
    };
    [Kind::Join, Kind::Raft(MessageType::MsgAppend)]
        .map(seed)
        .into()
}

#[test]
fn changed_messages_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(MESSAGES, 2000);
}
