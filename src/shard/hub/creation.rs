//! Creates topics without a client's CreateTopics: on first use, for Kafka Streams, for dead letters and for coordinators.
//!
//! Each creation is an event of the audit log. It runs as a task of its own, so the event and the count for the quota do not
//! depend on a client that waits for the result.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr};
use std::rc::Rc;
use std::sync::Arc;

use serde_json::Value;

use crate::access::{Access, Principal};
use crate::audit::Actor;
use crate::audit::changes::Changes;
use crate::io::clock::mono_us;
use crate::metadata::controller::{ApiError, CreateTopic, Mutations};
use crate::node::calls::control::{CoordinatorTopic, ForwardError, ForwardedRequest};
use crate::protocol::frame::LENGTH_BYTES;
use crate::protocol::messages::{CreateTopicsRequest, CreateTopicsResponse};
use crate::protocol::{ApiKey, Encoded, ErrorCode, Message, Reader, decode_header_for};
use crate::quota::Quota;
use crate::shard::calls::oneshot::oneshot;
use crate::shard::hub::Hub;

/// The version of CreateTopics. It is one in which the quota refuses topics (KIP-599).
const VERSION: i16 = 7;
/// The time that the controller has for a creation.
const TIMEOUT_MS: i32 = 30_000;

/// The topics that were not created, each with the reason.
pub(crate) type Refusals = Vec<(String, ApiError)>;

/// The one whose rights and quota count for a creation, and whom its events name.
pub(crate) struct Creator {
    /// The request that needs the topics.
    pub api: ApiKey,
    pub actor: Actor,
    pub address: IpAddr,
    pub access: Access,
}

impl Creator {
    /// The broker itself, in one of its roles. It has no login, so the quotas of the anonymous user apply.
    pub(crate) fn broker(hub: &Hub, role: &str) -> Creator {
        let (api, address) = (ApiKey::CreateTopics, IpAddr::from(Ipv4Addr::LOCALHOST));
        Creator {
            api,
            actor: Actor {
                principal: None,
                host: address.to_string(),
                port: 0,
                listener: "".into(),
                client_id: Some(format!("broker-{}-{role}", hub.config().node_id)),
            },
            address,
            access: Access::new(None, api),
        }
    }

    /// Creates topics as the creator's own CreateTopics would. `None` if the controller has not decided yet.
    pub(crate) async fn create(self, hub: &Rc<Hub>, topics: Vec<CreateTopic>) -> Option<Refusals> {
        let (sender, decided) = oneshot();
        let own = hub.clone();
        hub.spawn(async move {
            let response = self.forward(&own, &topics).await;
            sender.send(self.conclude(&own, &topics, response.as_ref()));
        });
        hub.briefly(decided).await?
    }

    /// Creates the topic of a coordinator. Every client needs it, so neither rights nor quotas count, as in Kafka. True if
    /// it exists now.
    pub(crate) async fn ensure(self, hub: &Rc<Hub>, name: &'static str) -> bool {
        let (sender, decided) = oneshot();
        let own = hub.clone();
        hub.spawn(async move {
            let result = own.ask_control(CoordinatorTopic(name)).await;
            if result == Some(Ok(())) {
                self.record_created(&own, name);
            }
            sender.send(result);
        });
        let result = hub.briefly(decided).await.flatten();
        matches!(result, Some(Ok(()) | Err(ErrorCode::TopicAlreadyExists)))
    }

    /// Records that the broker has created one of its own topics.
    pub(crate) fn record_created(&self, hub: &Hub, name: &str) {
        let mut changes = Changes::new(self.api);
        changes.add(("Topic", name), Some(0), || Value::Null);
        self.record(hub, &changes);
    }

    /// Returns the controller's response.
    async fn forward(&self, hub: &Hub, topics: &[CreateTopic]) -> Option<Encoded> {
        let request = CreateTopicsRequest {
            topics: topics.iter().map(CreateTopic::creatable).collect(),
            timeout_ms: TIMEOUT_MS,
            validate_only: false,
        };
        let principal = self.actor.principal.clone();
        let principal = principal.unwrap_or_else(|| Arc::new(Principal::anonymous()));
        let client_id = self.actor.client_id.as_deref().unwrap_or_default();
        let bucket = hub.bucket(Quota::Mutations, &principal.name, client_id);
        let tokens = bucket.as_ref().map(|it| it.tokens(mono_us()));
        let forwarded = ForwardedRequest {
            api: ApiKey::CreateTopics,
            version: VERSION,
            correlation_id: 0,
            client_id: self.actor.client_id.clone(),
            body: request.to_bytes(VERSION).ok()?.into(),
            principal,
            host: self.address,
            access: self.access.clone(),
            mutations: tokens.map_or_else(Mutations::unlimited, |it| Mutations::of(it, true)),
        };
        match hub.ask_control(forwarded).await? {
            Ok(answer) => {
                // As in Kafka, the connection is not muted: the client has not asked for these topics.
                if let Some(bucket) = bucket {
                    bucket.take(answer.mutations.taken() as f64, mono_us());
                }
                Some(answer.frame)
            }
            Err(ForwardError::Failed(error)) => {
                tracing::debug!(%error, "no controller has decided the creation of topics");
                None
            }
            Err(ForwardError::Malformed(_) | ForwardError::Lockout(_)) => None,
        }
    }

    /// Records the events, and finds the refusals. It is none if someone else was faster.
    fn conclude(
        &self,
        hub: &Hub,
        topics: &[CreateTopic],
        response: Option<&Encoded>,
    ) -> Option<Refusals> {
        let response = response.and_then(read);
        let results = response.iter().flat_map(|it| &it.topics);
        let codes: HashMap<_, _> = results.map(|it| (it.name, it.error_code)).collect();
        let mut changes = Changes::new(self.api);
        for topic in topics {
            let code = codes.get(&*topic.name).copied();
            if code != Some(ErrorCode::TopicAlreadyExists.code()) {
                changes.add_topic(&topic.creatable(), code);
            }
        }
        self.record(hub, &changes);
        let refusals = response?.topics.into_iter().filter_map(|it| {
            let code = ErrorCode::from_code(it.error_code).unwrap_or(ErrorCode::UnknownServerError);
            let message = it.error_message.map(str::to_owned);
            let is_there = matches!(code, ErrorCode::None | ErrorCode::TopicAlreadyExists);
            (!is_there).then(|| (it.name.to_owned(), ApiError { code, message }))
        });
        Some(refusals.collect())
    }

    fn record(&self, hub: &Hub, changes: &Changes) {
        if let Some(audit) = &hub.audit {
            audit.record_changes(&self.actor, changes);
        }
    }
}

fn read(response: &Encoded) -> Option<CreateTopicsResponse<'_>> {
    let mut reader = Reader::new(response.buf.get(LENGTH_BYTES..)?);
    decode_header_for::<CreateTopicsResponse<'_>>(&mut reader, VERSION).ok()?;
    CreateTopicsResponse::decode(&mut reader, VERSION).ok()
}
