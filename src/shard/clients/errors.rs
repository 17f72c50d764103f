//! Counts the errors in responses, and logs those that somebody has to fix.

use crate::protocol::{ApiKey, ErrorCode, ErrorCodes};
use crate::shard::Shard;
use crate::shard::peers::peer::Peer;

impl Shard {
    /// A client gets a response with these errors, which are usually none.
    pub(super) fn note_errors(&self, peer: &Peer, api: Option<ApiKey>, errors: ErrorCodes) {
        if let Some(api) = api.filter(|_| !errors.is_empty()) {
            self.count_and_log(peer, api, errors);
        }
    }

    #[cold]
    fn count_and_log(&self, peer: &Peer, api: ApiKey, errors: ErrorCodes) {
        for code in errors.iter() {
            self.metrics.apis.of(api).count_error(code);
        }
        for error in errors.iter().filter_map(ErrorCode::from_code) {
            self.note_refusal(peer, api, error);
        }
        let mut known = errors.iter().filter_map(ErrorCode::from_code);
        let Some((error, advice)) = known.find_map(|error| Some((error, advice(error)?))) else {
            return;
        };
        let admitted = self.clients.refusals.borrow_mut().admit(self.now().mono);
        if let Some(suppressed) = admitted {
            let (client, suppressed) = (peer.to_string(), (suppressed > 0).then_some(suppressed));
            tracing::info!(client, request = ?api, %error, suppressed, "rejected a request: {advice}");
        }
    }
}

/// The cause of an error that clients do not overcome by themselves. Logins and ACLs have log lines of their own.
pub(super) fn advice(error: ErrorCode) -> Option<&'static str> {
    Some(match error {
        ErrorCode::MessageTooLarge => "a batch is larger than max.message.bytes of its topic",
        ErrorCode::RecordListTooLarge => "a batch is larger than segment.bytes of its topic",
        ErrorCode::CorruptMessage => "a batch is damaged",
        ErrorCode::InvalidRecord => {
            "a record is invalid, for instance without a key in a compacted topic, or without its schema"
        }
        ErrorCode::InvalidTimestamp => "a timestamp is too far from the broker's clock",
        ErrorCode::UnsupportedCompressionType => "the client is too old for the compression",
        ErrorCode::NotEnoughReplicas => {
            "fewer replicas are in sync than min.insync.replicas, or the transaction coordinator is unavailable, or the producer must wait for an earlier batch or a limit"
        }
        ErrorCode::OffsetOutOfRange => "the offset is not in the log, perhaps because of retention",
        ErrorCode::InconsistentGroupProtocol => {
            "the members of a group have no protocol or assignor in common"
        }
        ErrorCode::InvalidSessionTimeout => "session.timeout.ms is outside the broker's limits",
        ErrorCode::GroupMaxSizeReached => "the group is full",
        ErrorCode::FencedInstanceId | ErrorCode::UnreleasedInstanceId => {
            "another consumer has the same group.instance.id"
        }
        ErrorCode::ProducerFenced => {
            "another producer has the same transactional.id, or a transaction has timed out"
        }
        ErrorCode::InvalidTransactionTimeout => {
            "transaction.timeout.ms is above transaction.max.timeout.ms"
        }
        _ => return None,
    })
}
