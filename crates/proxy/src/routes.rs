//! Finds the handler of a request, and the format that its headers name.

use std::sync::Arc;

use bytes::Bytes;
use percent_encoding::percent_decode_str;
use ringlog_http::gate::Caller;
use ringlog_http::rest::{Answer, Answering, Exchange, Handler, Payload};

use crate::Proxy;
use crate::codes::{self, NOT_ACCEPTABLE};
use crate::fault::{self, Fault, Result};
use crate::formats::Format;
use crate::limits::{BODY_BYTES_MAX, BODY_WEIGHT};
use crate::schemas::short;
use crate::topics::Part;

const CONTENT_TYPE: &str = "application/vnd.kafka.v2+json";

pub(crate) struct Request {
    pub caller: Caller,
    pub body: Bytes,
    pub query: Vec<(String, String)>,
    /// The format that the client asks for, if it names one.
    pub accepted: Option<Format>,
    /// The URL of this port, as the client knows it.
    pub origin: String,
}

impl Handler for Proxy {
    fn content_type(&self) -> &'static str {
        CONTENT_TYPE
    }

    fn body_weight(&self) -> usize {
        BODY_WEIGHT
    }

    fn handle(self: Arc<Self>, exchange: Exchange) -> Answering {
        Box::pin(async move { self.answer(exchange).await })
    }
}

impl Proxy {
    async fn answer(self: &Arc<Self>, mut exchange: Exchange) -> Result<Answer> {
        let steps = exchange
            .head
            .uri
            .path()
            .trim_matches('/')
            .split('/')
            .map(|it| percent_decode_str(it).decode_utf8().map(String::from));
        let steps = steps
            .collect::<Result<Vec<_>, _>>()
            .map_err(|_| Fault::new(fault::MALFORMED, "The path is not UTF-8"))?;
        let (method, path) = (
            exchange.head.method.clone(),
            Vec::from_iter(steps.iter().map(String::as_str)),
        );
        let (sent, accepted) = (
            format_of(&exchange.content_type()),
            accepted(exchange.header("accept").unwrap_or("*/*"))?,
        );
        let unsupported = || {
            Fault::new(
                fault::WRONG_CONTENT_TYPE,
                "Unsupported Media Type: send Content-Type: application/vnd.kafka.FORMAT.v2+json, or application/json",
            )
        };
        if let ["v3", rest @ ..] = &path[..] {
            sent.or(method.is_safe().then_some(None))
                .ok_or_else(unsupported)?;
            return Ok(Answer {
                content_type: Some("application/json"),
                ..self.v3(method.as_str(), rest, exchange).await?
            });
        }
        let body = exchange.body.whole(BODY_BYTES_MAX).await?;
        let sent = sent
            .or(body.is_empty().then_some(None))
            .ok_or_else(unsupported)?
            .unwrap_or(Format::Binary);
        let scheme = if exchange.caller.is_encrypted() {
            "https"
        } else {
            "http"
        };
        let request = Request {
            origin: format!(
                "{scheme}://{}",
                exchange.header("host").unwrap_or("localhost")
            ),
            query: serde_urlencoded::from_str(exchange.head.uri.query().unwrap_or_default())
                .unwrap_or_default(),
            caller: exchange.caller,
            body,
            accepted,
        };
        let index = |text: &str| {
            text.parse()
                .map_err(|_| codes::no_partition(path[1], short(text)))
        };
        let part = match (method.as_str(), &path[..]) {
            ("POST", ["topics", topic]) => {
                return self.produce(request, topic, None, sent).await.map(owed);
            }
            ("POST", ["topics", topic, "partitions", number]) => {
                return self
                    .produce(request, topic, Some(index(number)?), sent)
                    .await
                    .map(owed);
            }
            ("POST", ["consumers", group]) => {
                return self.create_consumer(&request, group).map(Answer::of);
            }
            (method, ["consumers", group, "instances", name, rest @ ..]) => {
                return self.command(method, (group, name), rest, request).await;
            }
            ("GET" | "POST", [""]) => return Ok(Answer::of("{}".to_owned())),
            ("GET", ["brokers"]) => return self.brokers(request.caller).await.map(Answer::of),
            ("GET", ["topics"]) => return self.topic_names(request.caller).await.map(Answer::of),
            ("GET", ["topics", _]) => Part::Whole,
            ("GET", ["topics", _, "partitions"]) => Part::Partitions,
            ("GET", ["topics", _, "partitions", number]) => Part::Partition(index(number)?),
            ("GET", ["topics", _, "partitions", number, "offsets"]) => {
                Part::Offsets(index(number)?)
            }
            (
                _,
                ["brokers"]
                | ["consumers", _]
                | ["topics"]
                | ["topics", _]
                | ["topics", _, "partitions", ..],
            ) if path.len() < 5 => return Err(wrong_method()),
            _ => return Err(no_route()),
        };
        self.topic(request.caller, path[1], part)
            .await
            .map(Answer::of)
    }

    async fn v3(
        self: &Arc<Self>,
        method: &str,
        path: &[&str],
        exchange: Exchange,
    ) -> Result<Answer> {
        let image = self.image();
        let id = image.cluster_id();
        let cluster = || serde_json::json!({"kind": "KafkaCluster", "metadata": {"self": format!("/v3/clusters/{id}"), "resource_name": format!("crn:///kafka={id}")}, "cluster_id": id});
        match (method, path) {
            (_, ["clusters", other, ..]) if *other != id => Err(Fault::new(fault::NO_ROUTE, format_args!("Cluster {} cannot be found: this is {id}", short(other)))),
            ("GET", ["clusters"]) => Ok(Answer::of(serde_json::json!({"kind": "KafkaClusterList", "metadata": {"self": "/v3/clusters", "next": null}, "data": [cluster()]}).to_string())),
            ("GET", ["clusters", _]) => Ok(Answer::of(cluster().to_string())),
            ("POST", ["clusters", _, "topics", topic, "records"]) => self.produce_stream(exchange, topic).await,
            _ => Err(Fault::new(fault::NO_ROUTE, "HTTP 404 Not Found: of the v3 API, this proxy supports only listing and describing clusters and producing records")),
        }
    }
}

fn owed(body: String) -> Answer {
    Answer {
        status: 200,
        content_type: None,
        payload: Payload::Owed(body.into()),
    }
}

pub(crate) fn no_route() -> Fault {
    Fault::new(fault::NO_ROUTE, "HTTP 404 Not Found")
}

pub(crate) fn wrong_method() -> Fault {
    Fault::new(fault::WRONG_METHOD, "HTTP 405 Method Not Allowed")
}

/// `None` for a foreign type, and `Some(None)` for one without a format.
fn format_of(content_type: &str) -> Option<Option<Format>> {
    if ["application/json", "application/octet-stream"].contains(&content_type) {
        return Some(None);
    }
    let middle = content_type
        .strip_prefix("application/vnd.kafka")?
        .strip_suffix("+json")?;
    match middle
        .strip_suffix(".v2")
        .or_else(|| middle.strip_suffix(".v1"))
        .unwrap_or(middle)
    {
        "" => Some(None),
        name => Format::by_name(name.strip_prefix('.')?).map(Some),
    }
}

fn accepted(header: &str) -> Result<Option<Format>> {
    let types = header.split(',').map(|it| {
        it.split(';')
            .next()
            .unwrap_or_default()
            .trim()
            .to_ascii_lowercase()
    });
    let formats = types.filter_map(|it| match &*it {
        "*/*" | "application/*" | "*/json" | "" => Some(None),
        "application/octet-stream" => None,
        other => format_of(other),
    });
    formats.reduce(Option::or).ok_or_else(|| {
        Fault::new(
            NOT_ACCEPTABLE,
            format_args!("Not Acceptable: responses have the content type {CONTENT_TYPE}"),
        )
    })
}

#[test]
fn headers_name_formats() {
    assert_eq!(
        format_of("application/vnd.kafka.jsonschema.v2+json"),
        Some(Some(Format::JsonSchema))
    );
    assert_eq!(
        ["application/vnd.kafka.v2+json", "application/json"].map(format_of),
        [Some(None); 2]
    );
    assert_eq!(
        [
            "application/vnd.kafka.v3+json",
            "text/plain",
            "application/vnd.kafkajson+json",
            ""
        ]
        .map(format_of),
        [None; 4]
    );
    assert_eq!(
        accepted("*/*, application/vnd.kafka.Avro.v2+json; q=0.9"),
        Ok(Some(Format::Avro))
    );
    assert_eq!(
        accepted("text/html").map_err(|it| it.code),
        Err(NOT_ACCEPTABLE)
    );
}
