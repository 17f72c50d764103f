//! A consumer's connections. It asks one broker at a time, so a silent one must not hold it for long.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ringlog_client::{Answer, Client, ClientError, Cluster, LoginFailure};
use ringlog_http::route::ProxyRoute;

use crate::clients;
use crate::limits::{BROKER_ANSWER_MAX, PROMPT_ANSWER_MAX};
use crate::protocol::ErrorCode;

pub(super) type Outcome<T = ()> = Result<T, ClientError>;

pub(super) struct Brokers {
    route: ProxyRoute,
    cluster: Option<Cluster>,
    silences: RefCell<Silences>,
    /// True while a failed request is repeated only once.
    pub is_hasty: bool,
    /// True from a refused login until the next request. Each attempt would be a warning and an audit event.
    pub is_locked_out: bool,
}

/// The nodes that have not answered in time, each with its next time limit and the end of its pause. The limit grows, because
/// a node may only be slow.
#[derive(Default)]
struct Silences(BTreeMap<i32, (Duration, Instant)>);

impl Silences {
    /// `None` while the node is left alone.
    fn limit(&self, node: i32, now: Instant) -> Option<Duration> {
        match self.0.get(&node) {
            Some((limit, end)) => (now >= *end).then_some(*limit),
            None => Some(PROMPT_ANSWER_MAX),
        }
    }

    fn note(&mut self, node: i32, is_answered: bool, (began, now): (Instant, Instant)) {
        let is_quick = now - began < PROMPT_ANSWER_MAX / 2;
        if is_answered && is_quick {
            self.0.remove(&node);
        } else if !is_answered && !is_quick {
            let last = self.0.get(&node).map_or(PROMPT_ANSWER_MAX, |it| it.0);
            let limit = BROKER_ANSWER_MAX.min(2 * last);
            self.0.insert(node, (limit, now + limit));
        }
    }
}

impl Brokers {
    pub(super) fn new(route: ProxyRoute) -> Brokers {
        Brokers {
            route,
            cluster: None,
            silences: RefCell::default(),
            is_hasty: false,
            is_locked_out: false,
        }
    }

    /// Takes the login of a request, which the port has just accepted.
    pub(super) fn use_route(&mut self, route: ProxyRoute) {
        self.is_locked_out = false;
        if route != self.route {
            (self.route, self.cluster) = (route, None);
        }
    }

    pub(super) fn patience(&self) -> Duration {
        match self.is_hasty {
            true => Duration::ZERO,
            false => BROKER_ANSWER_MAX,
        }
    }

    /// Sends one request to a leader or a coordinator. It `is_prompt` unless it waits for other members.
    pub(super) fn call(
        &self,
        cluster: &mut Cluster,
        (node, is_prompt): (i32, bool),
        send: &dyn Fn(&mut Client) -> Outcome<Answer>,
    ) -> Outcome<Answer> {
        let began = Instant::now();
        let limit = self.silences.borrow().limit(node, began);
        let limit = limit.ok_or_else(|| {
            ClientError::not_yet(format!("asking node {node}"), "it has not answered in time")
        })?;
        // The consumer cannot do without its own node.
        if !is_prompt || self.route.route.nodes.contains(&node) {
            return send(cluster.owner(node, true)?);
        }
        let answer = cluster.owner(node, true).and_then(|client| {
            client.set_timeout(limit);
            let answer = send(client);
            client.set_timeout(BROKER_ANSWER_MAX);
            answer
        });
        let times = (began, Instant::now());
        self.silences.borrow_mut().note(node, answer.is_ok(), times);
        answer
    }

    /// The connections, and whether they are new. [`Brokers::keep`] takes them back.
    pub(super) fn lend(&mut self) -> Outcome<(Cluster, bool)> {
        let is_new = self.cluster.is_none();
        let cluster = self
            .cluster
            .take()
            .map_or_else(|| clients::connect(&self.route), Ok);
        let mut cluster = cluster.map_err(|error| self.heed(error))?;
        cluster.set_patience(self.patience());
        Ok((cluster, is_new))
    }

    pub(super) fn keep(&mut self, cluster: Cluster) {
        self.cluster = Some(cluster).filter(|it| !it.is_cut_off());
    }

    /// Notes a failed login. The consumer has logged in before, so a failure is treated as expired credentials.
    pub(super) fn heed(&mut self, mut error: ClientError) -> ClientError {
        if let ClientError::Authentication { why, failure, .. } = &mut error {
            self.is_locked_out = true;
            if *failure != LoginFailure::Credentials {
                *failure = LoginFailure::Credentials;
                let name = ErrorCode::SaslAuthenticationFailed.name();
                *why = format!("{name}: the token or the password is no longer valid");
            }
        }
        error
    }
}

#[test]
fn a_silent_node_gets_a_pause_and_then_more_time() {
    let (mut silences, start) = (Silences::default(), Instant::now());
    let at = |seconds| start + Duration::from_secs(seconds);
    let limit = |it: &Silences, node, now| it.limit(node, at(now)).map(|it| it.as_secs());
    // A closed port costs no time.
    silences.note(1, false, (at(0), at(0)));
    assert_eq!(limit(&silences, 1, 0), Some(2));
    silences.note(1, false, (at(0), at(2)));
    assert_eq!(
        [(1, 5), (2, 5), (1, 6)].map(|(node, now)| limit(&silences, node, now)),
        [None, Some(2), Some(4)]
    );
    silences.note(1, true, (at(6), at(9)));
    assert_eq!(limit(&silences, 1, 9), Some(4));
    silences.note(1, true, (at(9), at(9)));
    assert_eq!(limit(&silences, 1, 9), Some(2));
}
