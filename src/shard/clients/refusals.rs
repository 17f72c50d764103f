//! Says in words why a client was refused, and remembers it for the console. Requests that succeed never come here.

use std::io;

use rustls::InvalidMessage::InvalidContentType;

use crate::io::tls::faults::Fault;
use crate::metrics::{Cause, Identity, Refusal, is_refusal};
use crate::protocol::{ApiKey, ErrorCode};
use crate::shard::Shard;
use crate::shard::clients::errors::advice;
use crate::shard::peers::peer::Peer;

impl Shard {
    /// The broker has closed a connection because of its client.
    pub(super) fn note_fault(&self, peer: &Peer, cause: Cause, reason: &str) {
        self.metrics.refused_requests.increment();
        let (connections, now) = (&self.clients.connections, self.now().mono);
        connections.log_fault(&peer.to_string(), reason, now);
        connections.note_closed(peer.identity(), cause, reason, now);
    }

    /// A client gets a response with this error.
    pub(super) fn note_refusal(&self, peer: &Peer, api: ApiKey, error: ErrorCode) {
        if !is_refusal(api, error) || peer.is_follower.get() && is_metadata_race(error) {
            return;
        }
        let rights = peer.rights.borrow();
        let (cause, reason) = match rights.as_ref().and_then(|it| it.last_denial(error)) {
            Some(denial) => (Cause::Authorization, denial),
            None => explain(error),
        };
        let refusal = Refusal {
            client: peer.identity(),
            cause,
            response: Some((api, error)),
            reason,
        };
        self.clients.connections.note(refusal, self.now().mono);
    }
}

impl Peer {
    pub fn identity(&self) -> Identity {
        let client = self.client.get();
        // Brokers never send ApiVersions to each other, so only their other requests name them.
        let introduced = client.map(|it| it.client_id.clone());
        let client_id = introduced.or_else(|| self.last_client_id());
        let named = |text: Option<&String>| text.filter(|it| !it.is_empty()).cloned();
        Identity {
            address: self.host.clone(),
            listener: Some(self.listener.clone()),
            user: (!self.session.is_stranger()).then(|| self.principal().to_string()),
            client_id: named(client_id.as_ref()),
            library: named(client.map(|it| &it.software_name)),
            version: named(client.map(|it| &it.software_version)),
        }
    }
}

/// True for the errors that a follower gets while it and its leader learn of a new or deleted topic at different times.
fn is_metadata_race(error: ErrorCode) -> bool {
    use ErrorCode::*;
    matches!(
        error,
        UnknownTopicOrPartition | UnknownTopicId | InconsistentTopicId
    )
}

/// The reason for an error of TLS.
pub(super) fn tls_fault(error: &io::Error) -> String {
    match error.get_ref().and_then(|it| it.downcast_ref()) {
        Some(Fault(rustls::Error::InvalidMessage(InvalidContentType))) => format!(
            "TLS: {error}; if the client does not use TLS, set its security.protocol to SSL or SASL_SSL"
        ),
        _ => format!("TLS: {error}"),
    }
}

fn explain(error: ErrorCode) -> (Cause, String) {
    use ErrorCode::*;
    let cause = match error {
        TopicAuthorizationFailed
        | GroupAuthorizationFailed
        | ClusterAuthorizationFailed
        | TransactionalIdAuthorizationFailed
        | DelegationTokenAuthorizationFailed => Cause::Authorization,
        IllegalSaslState => Cause::Login,
        UnsupportedVersion => Cause::Version,
        ThrottlingQuotaExceeded | ShareSessionLimitReached => Cause::Limit,
        _ => Cause::Request,
    };
    let words = match error {
        _ if cause == Cause::Authorization => "no ACL allows the request",
        IllegalSaslState => {
            "it began SASL authentication, but its listener does not use SASL, or it has already authenticated"
        }
        UnsupportedVersion => "the request needs a feature that the cluster has not enabled",
        UnknownTopicOrPartition | UnknownTopicId => "the topic or the partition does not exist",
        InvalidTopicException => "the name of a topic is invalid, or the topic is internal",
        KafkaStorageError => "the partition's disk is full or has failed: see the broker's log",
        UnknownMemberId | IllegalGeneration | FencedMemberEpoch => {
            "the group has rebalanced without this member, perhaps after max.poll.interval.ms or session.timeout.ms"
        }
        OutOfOrderSequenceNumber => "an earlier batch of this producer is missing",
        RebootstrapRequired => "it expects another cluster or node at this address",
        _ => match advice(error) {
            Some(advice) => advice,
            Option::None => return (cause, error.name().to_lowercase().replace('_', " ")),
        },
    };
    (cause, words.to_owned())
}
