//! Runs the blocking client on a few threads, so that the admin server always answers probes.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use ringlog_client::idle::{IdleClients, PooledClient};
use ringlog_client::repeated::CONSOLE_ID;
use ringlog_client::{ClientError, Cluster, Entity, LoginFailure};
use ringlog_http::route::{ProxyRoute, Route};
use serde_json::Value;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::Console;
use super::http::{Failure, Json};
use super::login::route;
use super::visitor::Visitor;
use crate::limits::{CONSOLE_LOGIN_MS_MAX, CONSOLE_REQUEST_MS_MAX, CONSOLE_THREADS_MAX};
use crate::protocol::ErrorCode;
use crate::tools::commands::CommandError;

/// The time for a whole request, and for each answer of a broker.
const REQUEST_LIMIT: Duration = Duration::from_millis(CONSOLE_REQUEST_MS_MAX);
const ANSWER_LIMIT: Duration = Duration::from_millis(CONSOLE_REQUEST_MS_MAX / 2);

/// The same without an active controller. Nodes are probably silent then, and no new leader will come, so waiting only keeps a thread.
const HURRIED_LIMIT: Duration = Duration::from_secs(2);

/// The result of a handler that asks the cluster.
pub(super) type Reply = Result<Response, Failure>;

/// The result of its work on a thread.
pub(super) type Outcome<T = Value> = Result<T, Failure>;

pub(super) struct Workers {
    turns: Arc<Semaphore>,
    idle: IdleClients<CONSOLE_THREADS_MAX>,
}

impl Workers {
    pub(super) fn new() -> Workers {
        Workers {
            turns: Arc::new(Semaphore::new(CONSOLE_THREADS_MAX)),
            idle: IdleClients::default(),
        }
    }

    /// Closes the connections that are too old.
    pub(super) fn expire(&self) {
        let age_max = Duration::from_millis(CONSOLE_LOGIN_MS_MAX);
        self.idle.expire(age_max);
    }

    fn work(
        &self,
        mut client: PooledClient,
        (deadline, limit): (Instant, Duration),
        work: &dyn Fn(&mut Cluster) -> Outcome,
    ) -> Outcome {
        client.cluster.end_at(deadline);
        client.cluster.renew(limit)?;
        let outcome = work(&mut client.cluster);
        if !matches!(&outcome, Err(failure) if failure.status.is_server_error()) {
            self.idle.keep(client);
        }
        outcome
    }
}

/// The cluster, as the visitor of a request may use it.
pub(super) struct Brokers {
    pub console: Arc<Console>,
    pub visitor: Visitor,
    route: Route,
    is_write: bool,
}

impl FromRequestParts<Arc<Console>> for Brokers {
    type Rejection = Response;

    async fn from_request_parts(
        parts: &mut Parts,
        console: &Arc<Console>,
    ) -> Result<Brokers, Response> {
        let visitor = Visitor::from_request_parts(parts, console).await;
        let visitor = visitor.map_err(IntoResponse::into_response)?;
        Ok(Brokers {
            route: route(console, &visitor).map_err(IntoResponse::into_response)?,
            console: console.clone(),
            visitor,
            is_write: !parts.method.is_safe(),
        })
    }
}

impl Brokers {
    /// Answers with the result of `work`. A thread keeps its turn until it ends, even if the visitor has left.
    pub(super) async fn ask(
        self,
        work: impl Fn(&mut Cluster) -> Outcome + Send + 'static,
    ) -> Reply {
        let is_write = self.is_write;
        self.ask_boxed(Box::new(work)).await.map_err(|mut failure| {
            if is_write && failure.status == StatusCode::GATEWAY_TIMEOUT {
                failure.why += " A change may still take effect.";
            }
            failure
        })
    }

    async fn ask_boxed(self, work: Box<dyn Fn(&mut Cluster) -> Outcome + Send>) -> Reply {
        let unavailable = |why| Failure::new(StatusCode::SERVICE_UNAVAILABLE, why);
        if !self.console.pages.ready.load(Ordering::Relaxed) {
            return Err(unavailable("The broker is starting or stopping."));
        }
        let deadline = Instant::now() + REQUEST_LIMIT;
        let turn = self.console.workers.turns.clone().acquire_owned();
        let Ok(Ok(turn)) = timeout(ANSWER_LIMIT, turn).await else {
            return Err(unavailable("The console is busy: try again."));
        };
        let thread = spawn_blocking(move || {
            let _turn = turn;
            Ok(Json(self.run(deadline, &*work)?).into_response())
        });
        match timeout(deadline.saturating_duration_since(Instant::now()), thread).await {
            Ok(Ok(reply)) => reply,
            _ => Err(too_slow()),
        }
    }

    /// The broker may have closed an idle connection. A read is then repeated on a new one. A write must not be
    /// repeated, so it always gets a new one.
    fn run(&self, deadline: Instant, work: &dyn Fn(&mut Cluster) -> Outcome) -> Outcome {
        let workers = &self.console.workers;
        let route = ProxyRoute {
            route: self.route.clone(),
            impersonated: None,
        };
        let is_hurried = !self.is_write && self.silence().is_some();
        let limits = (
            deadline,
            if is_hurried {
                HURRIED_LIMIT
            } else {
                ANSWER_LIMIT
            },
        );
        if !self.is_write
            && let Some(client) = workers.idle.take(&route)
        {
            match workers.work(client, limits, work) {
                Err(failure) if failure.status == StatusCode::BAD_GATEWAY => {}
                outcome => return outcome,
            }
        }
        let client = PooledClient::open(route, CONSOLE_ID, ANSWER_LIMIT)?;
        workers.work(client, limits, work)
    }

    /// Says since when this broker has heard no active controller, if that is long.
    pub(super) fn silence(&self) -> Option<String> {
        self.console.pages.surveyor.vitals().read().silence()
    }
}

fn too_slow() -> Failure {
    let why = "The cluster has not answered in time.";
    Failure::new(StatusCode::GATEWAY_TIMEOUT, why)
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Failure {
        let status = match &error {
            ClientError::Slow { .. } => return too_slow(),
            ClientError::Invalid(why) => return Failure::wrong(why),
            ClientError::Unknown { kind, name, .. } => {
                let or_down = if *kind == Entity::Node {
                    ", or it is down"
                } else {
                    ""
                };
                let why = format!("The {} {name} does not exist{or_down}.", kind.noun());
                return Failure::new(StatusCode::NOT_FOUND, why);
            }
            ClientError::Authentication { failure, .. } => match failure {
                LoginFailure::Credentials | LoginFailure::Token => StatusCode::FORBIDDEN,
                LoginFailure::Negotiation => StatusCode::BAD_REQUEST,
            },
            ClientError::Refused { .. } if error.is_denied() => StatusCode::FORBIDDEN,
            ClientError::Refused { code, .. } => match code {
                Some(ErrorCode::TopicAlreadyExists | ErrorCode::NonEmptyGroup) => {
                    StatusCode::CONFLICT
                }
                Some(ErrorCode::UnknownTopicOrPartition | ErrorCode::GroupIdNotFound) => {
                    StatusCode::NOT_FOUND
                }
                _ => StatusCode::BAD_REQUEST,
            },
            ClientError::NotYet { .. } => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::BAD_GATEWAY,
        };
        let mut why = error.to_string();
        // An error that begins with an address has no letter to change.
        if !matches!(error, ClientError::Unsupported { .. })
            && let Some(first) = why.get_mut(..1)
        {
            first.make_ascii_uppercase();
        }
        Failure::new(status, format!("{}.", why.trim_end_matches('.')))
    }
}

impl From<CommandError> for Failure {
    fn from(error: CommandError) -> Failure {
        match error {
            CommandError::Client(error) => error.into(),
            other => Failure::wrong(other),
        }
    }
}

#[test]
fn the_wording_of_an_error_does_not_change_the_status() {
    for text in ["reworded", "TOPIC_ALREADY_EXISTS: x"] {
        for (code, status) in [
            (Some(ErrorCode::NonEmptyGroup), StatusCode::CONFLICT),
            (Some(ErrorCode::GroupIdNotFound), StatusCode::NOT_FOUND),
            (
                Some(ErrorCode::TopicAuthorizationFailed),
                StatusCode::FORBIDDEN,
            ),
            (None, StatusCode::BAD_REQUEST),
        ] {
            let error = ClientError::Refused {
                what: text.to_owned(),
                why: text.to_owned(),
                code,
            };
            assert_eq!(Failure::from(error).status, status);
        }
    }
}
