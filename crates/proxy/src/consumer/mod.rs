//! The consumers of v2. Each lives on one node, belongs to the user who has created it, and has a thread of its own. That thread
//! serves its requests one at a time, sends its heartbeats, and ends when no request has come for a while.

mod brokers;
mod commands;
mod instance;
mod member;
mod offsets;
mod poll;

use std::collections::BTreeMap;
use std::sync::mpsc::{self, RecvTimeoutError, SyncSender, TrySendError};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use ringlog_client::leaders::{EARLIEST, Isolation, LATEST};
use ringlog_http::client::percent_encoded;
use ringlog_http::gate::Denied;
use ringlog_http::rest::Answer;
use ringlog_http::route::ProxyRoute;
use serde_json::{Map, Value, json};
use tokio::sync::{oneshot, watch};
use tokio::time::timeout;

use crate::access::{Operation, Principal, ResourceType};
use crate::base::lock;
use crate::codes::{INVALID_CONSUMER_CONFIG, NAME_TAKEN, NO_CONSUMER, TOO_MANY, parsed};
use crate::fault::{self, Fault, Result};
use crate::formats::{Format, NEEDS_REGISTRY};
use crate::limits::{
    COMMANDS_MAX, CONSUMERS_MAX, HEARTBEAT_INTERVAL, LEAVING_MAX, NAME_BYTES_MAX, POLL_WAIT,
};
use crate::protocol::ApiKey;
use crate::routes::Request;
use crate::schemas::limits::STACK_BYTES;
use crate::schemas::short;
use crate::{Proxy, scratch};
use commands::Action;
use instance::{Instance, Settings};

/// The group, and the name in it.
type Key = (String, String);

/// The owner of a consumer, and the way to its thread.
type Handle = (Arc<Principal>, SyncSender<Command>);

pub(crate) struct Consumers {
    all: Mutex<BTreeMap<Key, Handle>>,
    max: usize,
    /// True once the node stops. Each consumer's thread holds a receiver until it ends.
    stopping: watch::Sender<bool>,
}

struct Command {
    action: Action,
    request: Request,
    /// A token may have been renewed since the last request.
    route: ProxyRoute,
    arrived: Instant,
    reply: oneshot::Sender<Result<Answer>>,
}

impl Consumers {
    pub(crate) fn new(max: usize) -> Consumers {
        Consumers {
            all: Mutex::default(),
            max: max.min(CONSUMERS_MAX),
            stopping: watch::Sender::new(false),
        }
    }

    pub(crate) fn count(&self) -> usize {
        lock(&self.all).len()
    }

    fn is_stopping(&self) -> bool {
        *self.stopping.borrow()
    }

    /// Ends all consumers. Their groups would otherwise wait for them until their sessions time out.
    pub(crate) async fn stop(&self) {
        self.stopping.send_replace(true);
        // This wakes the threads.
        lock(&self.all).clear();
        let _ = timeout(LEAVING_MAX, self.stopping.closed()).await;
    }
}

impl Proxy {
    pub(crate) fn create_consumer(
        self: &Arc<Self>,
        request: &Request,
        group: &str,
    ) -> Result<String> {
        let (caller, route) = (&request.caller, self.route(&request.caller)?);
        let (name, settings) = settings(
            &request.body,
            caller.image.settings().proxy_reads_committed(),
        )?;
        if settings.format.schema_type().is_some() && self.registry.is_none() {
            return Err(Fault::new(INVALID_CONSUMER_CONFIG, NEEDS_REGISTRY));
        }
        let name = name.unwrap_or_else(|| {
            format!(
                "ringlog-{}",
                crate::schemas::hex(&ringlog_io::io::random::bytes::<12>())
            )
        });
        if let Some(wrong) = [group, &name]
            .into_iter()
            .find(|it| matches!(*it, "" | "." | "..") || it.len() > NAME_BYTES_MAX)
        {
            return Err(Fault::new(
                INVALID_CONSUMER_CONFIG,
                format_args!(
                    "The name {:?} must have from 1 to {NAME_BYTES_MAX} bytes, and cannot be . or .., which clients remove from a URL",
                    short(wrong)
                ),
            ));
        }
        // The brokers check this, too, but only once the consumer has taken its place here.
        if let Err(Denied::Forbidden(why)) = caller.authorize(
            ApiKey::JoinGroup,
            Operation::Read,
            ResourceType::Group,
            group,
        ) {
            return Err(Fault::new(fault::FORBIDDEN, why));
        }
        let (key, mut all) = ((group.to_owned(), name.clone()), lock(&self.consumers.all));
        if self.consumers.is_stopping() {
            return Err(Fault::new(
                fault::BUSY,
                "This node is stopping: use another one",
            ));
        }
        if all.contains_key(&key) {
            return Err(Fault::new(
                NAME_TAKEN,
                "Consumer with specified consumer ID already exists in the specified consumer group.",
            ));
        }
        // One user must leave room for the others.
        let (max, own) = (
            self.consumers.max,
            all.values()
                .filter(|it| it.0.name == caller.principal.name)
                .count(),
        );
        if all.len() >= max || caller.has_login() && own >= max * 3 / 4 {
            return Err(Fault::new(
                TOO_MANY,
                format_args!(
                    "This node has {} of {max} consumers, and {own} are yours: delete those that you no longer use",
                    all.len()
                ),
            ));
        }
        let ((sender, receiver), proxy, own_key) =
            (mpsc::sync_channel(COMMANDS_MAX), self.clone(), key.clone());
        let running = self.consumers.stopping.subscribe();
        let serve = move || {
            proxy.serve_consumer(
                Instance::new(&proxy, own_key.0.clone(), settings, route),
                &own_key,
                &receiver,
            );
            drop(running);
        };
        let thread = thread::Builder::new()
            .name("proxy-consumer".to_owned())
            .stack_size(STACK_BYTES);
        thread.spawn(serve).map_err(|why| {
            Fault::new(
                fault::BUSY,
                format_args!("Cannot start a thread for the consumer: {why}"),
            )
        })?;
        all.insert(key, (caller.principal.clone(), sender));
        let origin = caller
            .image
            .settings()
            .proxy_advertised_url()
            .unwrap_or(&request.origin);
        Ok(json!({"instance_id": name, "base_uri": format!("{origin}/consumers/{}/instances/{}", percent_encoded(group), percent_encoded(&name))}).to_string())
    }

    /// Passes a request on to its consumer.
    pub(crate) async fn command(
        &self,
        method: &str,
        (group, name): (&str, &str),
        path: &[&str],
        request: Request,
    ) -> Result<Answer> {
        let unknown = || {
            Fault::new(
                NO_CONSUMER,
                "Consumer instance not found: it has expired, or it is on another node (see its base_uri).",
            )
        };
        let found = lock(&self.consumers.all)
            .get(&(group.to_owned(), name.to_owned()))
            .cloned();
        let (_, commands) = found
            .filter(|it| it.0.name == request.caller.principal.name)
            .ok_or_else(unknown)?;
        let (action, route, (reply, answer)) = (
            Action::of(method, path)?,
            self.route(&request.caller)?,
            oneshot::channel(),
        );
        commands
            .try_send(Command {
                action,
                request,
                route,
                arrived: Instant::now(),
                reply,
            })
            .map_err(|why| match why {
                TrySendError::Full(_) => Fault::new(
                    TOO_MANY,
                    format_args!("{COMMANDS_MAX} requests are already waiting for this consumer"),
                ),
                TrySendError::Disconnected(_) => unknown(),
            })?;
        answer.await.unwrap_or_else(|_| Err(unknown()))
    }

    fn serve_consumer(
        &self,
        mut instance: Instance<'_>,
        key: &Key,
        commands: &mpsc::Receiver<Command>,
    ) {
        let (idle_max, mut last_request) = (
            Duration::from_millis(self.image().settings().proxy_consumer_idle_ms()),
            Instant::now(),
        );
        let forget = || drop(lock(&self.consumers.all).remove(key));
        loop {
            let next = commands.recv_timeout(
                HEARTBEAT_INTERVAL.min(idle_max.saturating_sub(last_request.elapsed())),
            );
            if self.consumers.is_stopping() {
                return instance.leave();
            }
            if next.is_ok() {
                instance.settle();
            }
            match next {
                // Even if its caller has given up: nobody else would free its partitions.
                Ok(Command {
                    action: Action::Close,
                    route,
                    arrived,
                    reply,
                    ..
                }) => {
                    instance.brokers.use_route(route);
                    // The client is not done with records that it has got after this request.
                    if instance.delivered > Some(arrived) {
                        instance.uncommitted.clear();
                    }
                    let closed = instance.unsubscribe();
                    forget();
                    return drop(reply.send(closed.map(|()| Answer::of(String::new()))));
                }
                // Its caller has given up, and may have sent it again.
                Ok(Command { reply, .. }) if reply.is_closed() => {}
                Ok(Command {
                    action,
                    request,
                    route,
                    reply,
                    ..
                }) => {
                    instance.brokers.use_route(route);
                    scratch::run(|| instance.perform(action, &request, reply));
                    last_request = Instant::now();
                }
                Err(RecvTimeoutError::Timeout) if last_request.elapsed() < idle_max => {}
                Err(_) => {
                    tracing::info!(target: "ringlog::proxy", group = key.0, name = key.1, "closed an idle consumer");
                    forget();
                    // Its client may have died before it was done with its last records, so those are not committed.
                    return instance.leave();
                }
            }
            // A lasting fault reaches the client with its next request for records.
            if !self.consumers.is_stopping() {
                let _ = instance.keep_up_alone();
            }
        }
    }
}

/// The name of a new consumer, if it has one, and its settings. Their values may be in quotes or not.
fn settings(body: &[u8], reads_committed: bool) -> Result<(Option<String>, Settings)> {
    let fields: Map<String, Value> = parsed(body)?;
    let text = |name: &str| {
        fields
            .get(name)
            .filter(|it| !it.is_null())
            .map(|it| it.as_str().map_or_else(|| it.to_string(), str::to_owned))
    };
    let wrong = |name: &str, allowed: &str| {
        Fault::new(
            INVALID_CONSUMER_CONFIG,
            format_args!("Invalid consumer configuration: {name} must be {allowed}"),
        )
    };
    let word = |name: &str| text(name).map(|it| it.to_ascii_lowercase());
    let number = |name: &str| {
        text(name)
            .map(|it| {
                it.parse::<i64>()
                    .ok()
                    .filter(|it| *it >= -1)
                    .ok_or_else(|| wrong(name, "a number that is -1 or greater"))
            })
            .transpose()
    };
    number("fetch.min.bytes")?;
    let settings = Settings {
        format: Format::by_name(word("format").as_deref().unwrap_or("binary"))
            .ok_or_else(|| wrong("format", "binary, json, avro, protobuf or jsonschema"))?,
        reset: match word("auto.offset.reset").as_deref() {
            Some("earliest" | "smallest") => Some(EARLIEST),
            Some("latest" | "largest") | None => Some(LATEST),
            Some("none") => None,
            Some(_) => return Err(wrong("auto.offset.reset", "earliest, latest or none")),
        },
        commits_itself: word("auto.commit.enable")
            .or_else(|| word("enable.auto.commit"))
            .map_or(Ok(true), |it| it.parse())
            .map_err(|_| wrong("auto.commit.enable", "true or false"))?,
        isolation: match word("isolation.level").as_deref() {
            Some("read_committed") => Isolation::Committed,
            None if reads_committed => Isolation::Committed,
            Some("read_uncommitted") | None => Isolation::Uncommitted,
            Some(_) => {
                return Err(wrong(
                    "isolation.level",
                    "read_committed or read_uncommitted",
                ));
            }
        },
        wait: number("consumer.request.timeout.ms")?
            .and_then(|it| u64::try_from(it).ok())
            .map_or(POLL_WAIT, Duration::from_millis),
    };
    Ok((text("name").or_else(|| text("id")), settings))
}
