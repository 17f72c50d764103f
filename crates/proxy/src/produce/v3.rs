//! `POST /v3/clusters/C/topics/T/records`. The body is one record or a stream of them, and the answer has a line for each. The
//! records that have arrived are written together, and answered before the next ones are read.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use base64::Engine;
use ringlog_client::idle::PooledClient;
use ringlog_http::gate::Caller;
use ringlog_http::limits::{ARRIVAL_MAX, IDLE_MAX};
use ringlog_http::rest::{Answer, Arriving, Exchange, Payload, Purpose};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::v2::of_format;
use super::{Outgoing, Prepared, Written};
use crate::base::TimestampMs;
use crate::base::lock;
use crate::codes::{Number, parsed};
use crate::fault::{self, Fault, Result};
use crate::formats::{BASE64, Converter, Format, Scanner, Wanted};
use crate::limits::{BODY_BYTES_MAX, ITEMS_MAX};
use crate::registry::sandbox;
use crate::schemas::short;
use crate::schemas::wire::SchemaName;
use crate::{Proxy, topics};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Record<'a> {
    partition_id: Option<Number>,
    headers: Option<Vec<Header>>,
    #[serde(borrow)]
    key: Option<Data<'a>>,
    value: Option<Data<'a>>,
    timestamp: Option<String>,
}

#[derive(Deserialize)]
struct Header {
    name: String,
    value: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Data<'a> {
    #[serde(rename = "type")]
    format: Option<String>,
    subject: Option<String>,
    subject_name_strategy: Option<String>,
    schema_id: Option<Number>,
    schema_version: Option<Number>,
    schema: Option<String>,
    #[serde(borrow)]
    data: Option<&'a RawValue>,
}

/// Finds the ends of the records in a body, looking at each byte once.
#[derive(Default)]
struct Splitter {
    scanner: Scanner,
    depth: usize,
    seen: usize,
}

impl Splitter {
    /// Takes the whole records from the front of the bytes.
    fn take(&mut self, bytes: &mut Vec<u8>) -> Vec<Vec<u8>> {
        let (mut records, mut begin) = (Vec::new(), 0);
        while self.seen < bytes.len() && records.len() < ITEMS_MAX {
            let byte = bytes[self.seen];
            self.seen += 1;
            match (self.scanner.is_in_text(byte), byte) {
                (false, b'{' | b'[') => self.depth += 1,
                (false, b'}' | b']') => {
                    self.depth = self.depth.saturating_sub(1);
                    if self.depth == 0 {
                        records.push(
                            bytes[std::mem::replace(&mut begin, self.seen)..self.seen].to_vec(),
                        );
                    }
                }
                _ => {}
            }
        }
        bytes.drain(..begin);
        self.seen -= begin;
        records
    }

    /// The next records. None at the end of the body.
    async fn next(&mut self, body: &mut Arriving) -> Result<Vec<Vec<u8>>> {
        let silent = || {
            Fault::new(
                408,
                format_args!("No record has arrived for {} s", IDLE_MAX.as_secs()),
            )
        };
        let arrived = async {
            loop {
                let records = self.take(&mut body.bytes);
                if !records.is_empty() {
                    return Ok(records);
                }
                if !body.more(BODY_BYTES_MAX).await? {
                    self.seen = 0;
                    return Ok(Vec::from_iter(
                        Some(std::mem::take(&mut body.bytes))
                            .filter(|it| !it.trim_ascii().is_empty()),
                    ));
                }
            }
        };
        timeout(IDLE_MAX, arrived)
            .await
            .unwrap_or_else(|_| Err(silent()))
    }
}

impl Proxy {
    pub(crate) async fn produce_stream(
        self: &Arc<Self>,
        exchange: Exchange,
        topic: &str,
    ) -> Result<Answer> {
        let (
            Exchange {
                mut body,
                mut caller,
                ..
            },
            mut splitter,
        ) = (exchange, Splitter::default());
        self.route(&caller)?;
        let mut records = splitter.next(&mut body).await?;
        if records.is_empty() {
            return Err(Fault::new(fault::MALFORMED, "The request has no record"));
        }
        let ((sender, receiver), proxy, topic) =
            (mpsc::channel(4), self.clone(), Arc::<str>::from(topic));
        self.server.spawn(Box::pin(async move {
            let send = async |lines: String| {
                let lines = proxy.budget.charge(Purpose::Response).cover(lines.into());
                timeout(ARRIVAL_MAX, sender.send(lines))
                    .await
                    .is_ok_and(|it| it.is_ok())
            };
            while !records.is_empty() {
                let (count, name) = (records.len(), topic.clone());
                let bytes = records.iter().map(Vec::len).sum();
                let queue = Arc::new(Mutex::new(VecDeque::from(records)));
                let shared = queue.clone();
                // A stream can outlast a change of the ACLs.
                caller.image = proxy.image();
                let lines = proxy
                    .deliver(
                        caller.clone(),
                        bytes,
                        Box::new(move |proxy, caller, client| {
                            proxy.prepare_each(caller, client, &name, &mut lock(&shared))
                        }),
                    )
                    .await;
                records = std::mem::take(&mut *lock(&queue)).into();
                // A failure before the first record is the answer to all.
                if records.len() == count {
                    records.clear();
                }
                if !send(
                    lines.unwrap_or_else(|fault| refusal(&fault).repeat(count - records.len())),
                )
                .await
                {
                    return;
                }
                if !records.is_empty() {
                    continue;
                }
                records = match splitter.next(&mut body).await {
                    Ok(next) => next,
                    Err(fault) => {
                        send(refusal(&fault)).await;
                        return;
                    }
                };
            }
        }));
        Ok(Answer {
            status: 200,
            content_type: None,
            payload: Payload::Pieces(receiver),
        })
    }

    /// Takes as many records as one request may convert. The others are for the next turn.
    fn prepare_each(
        &self,
        caller: &Caller,
        client: &mut PooledClient,
        name: &str,
        records: &mut VecDeque<Vec<u8>>,
    ) -> Result<Prepared> {
        let topic = topics::find_or_create(&mut client.cluster, caller, name)?;
        let mut converter = Converter::new(self, caller);
        let (mut outgoing, mut answers) = (Vec::new(), Vec::new());
        while converter.check_work().is_ok()
            && let Some(record) = records.pop_front()
        {
            let mut answer = json!({"error_code": 200, "cluster_id": caller.image.cluster_id(), "topic_name": name});
            let as_malformed = |fault: Fault| {
                if matches!(fault.status(), 408 | 422) {
                    Fault::new(fault::MALFORMED, fault.message)
                } else {
                    fault
                }
            };
            outgoing
                .push(convert(&mut converter, name, &record, &mut answer).map_err(as_malformed));
            answers.push(answer);
        }
        let line = |(written, mut answer): (Written, Value)| match written {
            Ok((partition, offset)) => {
                (answer["partition_id"], answer["offset"]) = (partition.into(), offset.into());
                format!("{answer}\r\n")
            }
            Err(fault) => refusal(&fault),
        };
        let render =
            move |results: Vec<Written>| results.into_iter().zip(answers).map(line).collect();
        Ok(Prepared {
            topic,
            records: outgoing,
            render: Box::new(render),
        })
    }
}

fn refusal(fault: &Fault) -> String {
    let code = if fault.status() == 404 {
        404
    } else {
        fault.code
    };
    Fault::new(code, &fault.message).body() + "\r\n"
}

fn malformed(why: impl std::fmt::Display) -> Fault {
    Fault::new(fault::MALFORMED, why)
}

/// Adds what the client learns about the record to `answer`.
fn convert(
    converter: &mut Converter<'_>,
    topic: &str,
    bytes: &[u8],
    answer: &mut Value,
) -> Result<Outgoing> {
    let record: Record<'_> = parsed(bytes)?;
    let time = match &record.timestamp {
        Some(text) => OffsetDateTime::parse(text, &Rfc3339)
            .ok()
            .filter(|it| it.unix_timestamp() >= 0),
        None => Some(OffsetDateTime::now_utc()),
    };
    let time = time.ok_or_else(|| {
        malformed("\"timestamp\" must be a time since 1970, such as 2001-02-03T04:05:06Z")
    })?;
    let timestamp = TimestampMs((time.unix_timestamp_nanos() / 1_000_000) as i64);
    answer["timestamp"] = ringlog_client::values::date(timestamp.0).into();
    let header = |Header { name, value }| {
        Ok((
            name,
            value
                .map(|it| BASE64.decode(it))
                .transpose()
                .map_err(|_| malformed("The value of a header must be base64"))?,
        ))
    };
    let headers = record
        .headers
        .into_iter()
        .flatten()
        .map(header)
        .collect::<Result<_>>()?;
    let mut encode = |part: &str, data: Option<Data<'_>>| {
        let encoded = data
            .map(|it| encode(converter, topic, part, it, answer))
            .transpose();
        encoded.map(Option::flatten).map_err(|fault| Fault {
            message: format!("The {part}: {}", fault.message),
            ..fault
        })
    };
    Ok(Outgoing {
        partition: record.partition_id.map(|it| it.0),
        timestamp,
        key: encode("key", record.key)?,
        value: encode("value", record.value)?,
        headers,
    })
}

fn encode(
    converter: &mut Converter<'_>,
    topic: &str,
    part: &str,
    data: Data<'_>,
    answer: &mut Value,
) -> Result<Option<Vec<u8>>> {
    let Some(json) = data.data else {
        return Ok(None);
    };
    let unknown = |name: &String| {
        malformed(format_args!(
            "\"type\" is {}, but must be BINARY, JSON, STRING, AVRO, PROTOBUF or JSONSCHEMA",
            short(name)
        ))
    };
    let format = data
        .format
        .as_ref()
        .map(|it| Format::of_v3(it).ok_or_else(|| unknown(it)))
        .transpose()?;
    let wanted = match (
        format.map(Format::schema_type),
        data.schema_id,
        data.schema_version,
        &data.schema,
    ) {
        (Some(None), None, None, None) => None,
        (Some(None), ..) => return Err(malformed("this type does not take a schema")),
        (_, Some(Number(id)), None, None) => Some(Wanted::OfSubject(id)),
        (_, None, version, None) => Some(Wanted::Version(version.map_or(-1, |it| it.0))),
        (Some(Some(kind)), None, None, Some(text)) => Some(Wanted::Text(kind, text.clone())),
        _ => {
            return Err(malformed(
                "give only one of \"schema_id\", \"schema_version\" and \"schema\", and give \"type\" together with \"schema\"",
            ));
        }
    };
    let mut found = None;
    if let Some(wanted) = wanted {
        let subject = subject(converter, topic, part, &data, &wanted)?;
        let schema = converter.schema(&subject, wanted)?;
        answer[part] =
            json!({"subject": subject, "schema_id": schema.id, "schema_version": schema.version});
        found = Some(match format {
            Some(format) => of_format(schema, format)?,
            None => schema,
        });
    }
    let format = format
        .or(found.as_ref().map(|it| Format::of_schema(it.schema.kind())))
        .unwrap_or(Format::Json);
    let bytes = converter.encode(format, found.as_ref(), json)?;
    (answer[part]["type"], answer[part]["size"]) = (format.name().into(), bytes.len().into());
    Ok(Some(bytes))
}

fn subject(
    converter: &mut Converter<'_>,
    topic: &str,
    part: &str,
    data: &Data<'_>,
    wanted: &Wanted,
) -> Result<String> {
    let prefix = match (&data.subject, data.subject_name_strategy.as_deref()) {
        (Some(subject), _) => return Ok(subject.clone()),
        (None, None | Some("TOPIC_NAME")) => return Ok(format!("{topic}-{part}")),
        (None, Some("RECORD_NAME")) => String::new(),
        (None, Some("TOPIC_RECORD_NAME")) => format!("{topic}-"),
        _ => {
            return Err(malformed(
                "\"subject_name_strategy\" must be TOPIC_NAME, RECORD_NAME or TOPIC_RECORD_NAME",
            ));
        }
    };
    let name = match wanted {
        Wanted::Text(kind, text) => {
            sandbox::name_of(converter.caller, *kind, text)?.map_err(malformed)?
        }
        Wanted::OfSubject(id) => converter
            .schema("", Wanted::Named(SchemaName::Id(*id)))?
            .schema
            .name(),
        Wanted::Named(_) | Wanted::Version(_) => None,
    };
    Ok(prefix
        + &name.ok_or_else(|| {
            malformed("this strategy needs \"schema\" or \"schema_id\", and a schema with a name")
        })?)
}

#[test]
fn records_end_wherever_their_pieces_do() {
    let body = br#" {"a":"}\"{"}{"b":[{}]} ] {"c""#;
    for piece in 1..body.len() {
        let (mut splitter, mut bytes, mut records) = (Splitter::default(), Vec::new(), Vec::new());
        for arrived in body.chunks(piece) {
            bytes.extend(arrived);
            records.extend(splitter.take(&mut bytes));
        }
        assert_eq!(
            (records, bytes),
            (
                vec![
                    br#" {"a":"}\"{"}"#.to_vec(),
                    br#"{"b":[{}]}"#.to_vec(),
                    b" ]".to_vec()
                ],
                br#" {"c""#.to_vec()
            )
        );
    }
}
