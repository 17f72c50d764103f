//! `POST /topics/T`, and the same for a partition. If one record cannot be converted, none is written.

use std::sync::Arc;

use ringlog_client::idle::PooledClient;
use ringlog_http::gate::Caller;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::{Outgoing, Prepared, Written};
use crate::codes::{
    INVALID_SCHEMA, KAFKA_PASSING, NO_KEY_SCHEMA, NO_VALUE_SCHEMA, Number, UNPROCESSABLE,
    no_partition, parsed,
};
use crate::fault::{Fault, Result};
use crate::formats::{Converter, Format, Found, Wanted};
use crate::limits::ITEMS_MAX;
use crate::routes::Request;
use crate::schemas::wire::SchemaName;
use crate::{Proxy, topics};

#[derive(Deserialize)]
struct Body<'a> {
    key_schema: Option<String>,
    key_schema_id: Option<Number>,
    value_schema: Option<String>,
    value_schema_id: Option<Number>,
    #[serde(borrow)]
    records: Vec<&'a RawValue>,
}

/// An unknown field is most likely a misspelled value, and the record would be a tombstone.
#[derive(Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a record with \"value\", and perhaps \"key\" and \"partition\""
)]
struct Record<'a> {
    #[serde(borrow)]
    key: Option<&'a RawValue>,
    value: Option<&'a RawValue>,
    partition: Option<Number>,
}

impl Proxy {
    pub(crate) async fn produce(
        self: &Arc<Self>,
        request: Request,
        topic: &str,
        partition: Option<i32>,
        format: Format,
    ) -> Result<String> {
        let (topic, Request { caller, body, .. }) = (topic.to_owned(), request);
        self.deliver(
            caller,
            body.len(),
            Box::new(move |proxy, caller, client| {
                proxy.prepare(caller, client, (&topic, partition), format, &body)
            }),
        )
        .await
    }

    fn prepare(
        &self,
        caller: &Caller,
        client: &mut PooledClient,
        (name, partition): (&str, Option<i32>),
        format: Format,
        bytes: &[u8],
    ) -> Result<Prepared> {
        let body: Body<'_> = parsed(bytes)?;
        if !(1..=ITEMS_MAX).contains(&body.records.len()) {
            return Err(Fault::new(
                UNPROCESSABLE,
                format_args!("\"records\" must have from 1 to {ITEMS_MAX} records"),
            ));
        }
        let within = |at: usize, part: &str, fault: Fault| Fault {
            message: format!("Record {at}{part}: {}", fault.message),
            ..fault
        };
        let records = body
            .records
            .iter()
            .enumerate()
            .map(|(at, it)| parsed(it.get().as_bytes()).map_err(|fault| within(at, "", fault)));
        let records: Vec<Record<'_>> = records.collect::<Result<_>>()?;
        let topic = match partition {
            Some(_) => topics::find(&mut client.cluster, name)?,
            None => topics::find_or_create(&mut client.cluster, caller, name)?,
        };
        let mut named = partition.into_iter().chain(
            records
                .iter()
                .filter_map(|it| Some(it.partition?.0))
                .filter(|_| partition.is_none()),
        );
        named.try_for_each(|index| {
            topic
                .partition(index)
                .map(drop)
                .ok_or_else(|| no_partition(name, index))
        })?;
        let wanted = [
            wanted(
                format,
                ("key", NO_KEY_SCHEMA),
                body.key_schema_id,
                body.key_schema,
                records.iter().any(|it| it.key.is_some()),
            )?,
            wanted(
                format,
                ("value", NO_VALUE_SCHEMA),
                body.value_schema_id,
                body.value_schema,
                records.iter().any(|it| it.value.is_some()),
            )?,
        ];
        let (mut converter, [of_key, of_value]) = (Converter::new(self, caller), wanted);
        let mut find = |part: &str, wanted: Option<Wanted>| {
            wanted
                .map(|it| of_format(converter.schema(&format!("{name}-{part}"), it)?, format))
                .transpose()
        };
        let (of_key, of_value, timestamp) = (
            find("key", of_key)?,
            find("value", of_value)?,
            ringlog_io::io::clock::now().wall,
        );
        let mut outgoing = Vec::with_capacity(records.len());
        for (at, record) in records.iter().enumerate() {
            converter.check_work()?;
            let mut encode = |part, schema: &Option<Found>, json: Option<&RawValue>| {
                json.map(|it| {
                    converter
                        .encode(format, schema.as_ref(), it)
                        .map_err(|fault| within(at, part, fault))
                })
                .transpose()
            };
            let (key, value) = (
                encode(", key", &of_key, record.key)?,
                encode(", value", &of_value, record.value)?,
            );
            outgoing.push(Ok(Outgoing {
                partition: partition.or(record.partition.map(|it| it.0)),
                timestamp,
                key,
                value,
                headers: Vec::new(),
            }));
        }
        let [of_key, of_value] = [of_key, of_value].map(|it| Value::from(it.map(|it| it.id)));
        let render = move |results: Vec<Written>| {
            let offsets = Vec::from_iter(results.iter().map(result)).join(",");
            format!(
                r#"{{"offsets":[{offsets}],"key_schema_id":{of_key},"value_schema_id":{of_value}}}"#
            )
        };
        Ok(Prepared {
            topic,
            records: outgoing,
            render: Box::new(render),
        })
    }
}

fn wanted(
    format: Format,
    (part, missing): (&str, u32),
    id: Option<Number>,
    text: Option<String>,
    is_needed: bool,
) -> Result<Option<Wanted>> {
    let Some(kind) = format.schema_type() else {
        return Ok(None);
    };
    match (id, text) {
        (Some(Number(id)), _) => Ok(Some(Wanted::Named(SchemaName::Id(id)))),
        (None, Some(text)) => Ok(Some(Wanted::Text(kind, text))),
        (None, None) if is_needed => Err(Fault::new(
            missing,
            format_args!("The request has {part}s, but neither {part}_schema nor {part}_schema_id"),
        )),
        (None, None) => Ok(None),
    }
}

pub(super) fn of_format(found: Found, format: Format) -> Result<Found> {
    let (id, own) = (found.id, Format::of_schema(found.schema.kind()));
    if own == format {
        Ok(found)
    } else {
        Err(Fault::new(
            INVALID_SCHEMA,
            format_args!(
                "Schema {id} is for {}, not for {}",
                own.name(),
                format.name()
            ),
        ))
    }
}

/// The code of an error is 2 if the same record may succeed later, and 1 otherwise.
fn result(written: &Written) -> String {
    match written {
        Ok((partition, offset)) => format!(r#"{{"partition":{partition},"offset":{offset},"error_code":null,"error":null}}"#),
        Err(fault) => json!({"partition": null, "offset": null, "error_code": 1 + u8::from(fault.code == KAFKA_PASSING), "error": fault.message}).to_string(),
    }
}
