//! The refusals of clients that a shard remembers for the console, also after the clients are gone.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use crate::base::MonoMs;
use crate::limits::REFUSALS_KEPT_MAX;
use crate::protocol::{ApiKey, ErrorCode};

/// A client, without the port: all its connections to a listener have the same identity.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Identity {
    pub address: String,
    pub listener: Option<Arc<str>>,
    /// `None` until the client has logged in.
    pub user: Option<String>,
    pub client_id: Option<String>,
    pub library: Option<String>,
    pub version: Option<String>,
}

/// The area in which a refusal has its cause.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum Cause {
    Login,
    Tls,
    /// The bytes are not Kafka's protocol.
    Protocol,
    /// The broker does not have the API, or this version of it.
    Version,
    Authorization,
    /// A limit on connections or memory.
    Limit,
    #[default]
    Request,
}

impl Cause {
    pub fn name(self) -> &'static str {
        match self {
            Cause::Login => "login",
            Cause::Tls => "tls",
            Cause::Protocol => "protocol",
            Cause::Version => "version",
            Cause::Authorization => "authorization",
            Cause::Limit => "limit",
            Cause::Request => "request",
        }
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Refusal {
    pub client: Identity,
    pub cause: Cause,
    /// The request and its error. `None` if the broker has closed the connection instead.
    pub response: Option<(ApiKey, ErrorCode)>,
    pub reason: String,
}

/// The repeats of a refusal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Repeats {
    pub count: u64,
    pub first: MonoMs,
    pub last: MonoMs,
}

impl Repeats {
    pub fn add(&mut self, other: Repeats) {
        self.count += other.count;
        self.first = self.first.min(other.first);
        self.last = self.last.max(other.last);
    }
}

/// The newest refusals. The address with the most of them loses its oldest one, so one host cannot hide the others.
#[derive(Debug, Default)]
pub struct Refusals {
    /// The oldest of each address come first. No list is empty.
    by_address: BTreeMap<String, VecDeque<(Refusal, Repeats)>>,
    len: usize,
}

impl Refusals {
    pub fn add(&mut self, refusal: Refusal, now: MonoMs) {
        let mut repeats = Repeats {
            count: 1,
            first: now,
            last: now,
        };
        let address = refusal.client.address.clone();
        let known = self.by_address.entry(address).or_default();
        let same = known.iter().rposition(|(it, _)| *it == refusal);
        match same.and_then(|at| known.remove(at)) {
            Some((_, earlier)) => repeats.add(earlier),
            None => self.len += 1,
        }
        known.push_back((refusal, repeats));
        if self.len > REFUSALS_KEPT_MAX {
            self.forget_one();
        }
    }

    pub fn all(&self) -> Vec<(Refusal, Repeats)> {
        self.by_address.values().flatten().cloned().collect()
    }

    fn forget_one(&mut self) {
        let lists = self.by_address.values_mut();
        let Some(longest) = lists.max_by_key(|it| (it.len(), Reverse(it[0].1.last))) else {
            return;
        };
        let forgotten = longest.pop_front().filter(|_| longest.is_empty());
        if let Some((last, _)) = forgotten {
            self.by_address.remove(&last.client.address);
        }
        self.len -= 1;
    }
}

/// False for the errors that are steps of the protocol, such as those of a rebalance. Clients overcome them by themselves.
/// Also false for failed logins, which end the connection with a better reason.
pub fn is_refusal(api: ApiKey, error: ErrorCode) -> bool {
    use ErrorCode::*;
    match error {
        // Clients find the version of this request by trial.
        UnsupportedVersion => api != ApiKey::ApiVersions,
        LeaderNotAvailable
        | NotLeaderOrFollower
        | FencedLeaderEpoch
        | UnknownLeaderEpoch
        | OffsetNotAvailable
        | NotController
        | CoordinatorLoadInProgress
        | CoordinatorNotAvailable
        | NotCoordinator
        | RebalanceInProgress
        | MemberIdRequired
        | StaleMemberEpoch
        | UnstableOffsetCommit
        | ConcurrentTransactions
        | FetchSessionIdNotFound
        | InvalidFetchSessionEpoch
        | FetchSessionTopicIdError
        | ShareSessionNotFound
        | InvalidShareSessionEpoch
        | UnknownSubscriptionId
        | OperationNotAttempted
        | ElectionNotNeeded
        | SaslAuthenticationFailed
        | UnsupportedSaslMechanism => false,
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(address: &str, reason: impl ToString) -> Refusal {
        Refusal {
            client: Identity {
                address: address.to_owned(),
                ..Identity::default()
            },
            cause: Cause::Login,
            response: None,
            reason: reason.to_string(),
        }
    }

    #[test]
    fn repeats_are_counted_in_one_row() {
        let mut refusals = Refusals::default();
        for (reason, ms) in [("a", 1), ("b", 2), ("a", 3)] {
            refusals.add(refusal("host", reason), MonoMs(ms));
        }
        let rows = refusals.all().into_iter();
        let rows = rows.map(|(it, times)| (it.reason, times.count, times.first.0, times.last.0));
        let expected = [("b".to_owned(), 1, 2, 2), ("a".to_owned(), 2, 1, 3)];
        assert_eq!(Vec::from_iter(rows), expected);
    }

    #[test]
    fn a_flood_from_one_address_hides_no_other() {
        let mut refusals = Refusals::default();
        refusals.add(refusal("honest", "old"), MonoMs(0));
        for n in 1..1000 {
            refusals.add(refusal("flood", n), MonoMs(n));
        }
        let all = refusals.all();
        assert_eq!(all.len(), REFUSALS_KEPT_MAX);
        for kept in [refusal("honest", "old"), refusal("flood", 999)] {
            assert!(all.iter().any(|(it, _)| *it == kept), "{kept:?}");
        }
    }

    #[test]
    fn of_many_addresses_the_newest_stay() {
        let mut refusals = Refusals::default();
        for n in 0..1000 {
            refusals.add(refusal(&n.to_string(), ""), MonoMs(n));
        }
        assert_eq!(refusals.by_address.len(), REFUSALS_KEPT_MAX);
        let oldest = refusals.all().iter().map(|(_, it)| it.last.0).min();
        assert_eq!(oldest, Some(1000 - REFUSALS_KEPT_MAX as u64));
    }
}
