//! `/api/produce`.

use axum::http::StatusCode;
use ringlog_client::Cluster;
use ringlog_client::records::{Line, write_one};
use ringlog_registry::names::{self, DEFAULT_CONTEXT};
use ringlog_schemas::SchemaType;
use serde::Deserialize;
use serde_json::json;

use super::http::{Body, Failure};
use super::part::Part;
use super::schemas::{Found, Seeker, Source};
use super::workers::{Brokers, Outcome, Reply};
use crate::tools::commands::changes::Encoder;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NewRecord {
    topic: String,
    partition: Option<i32>,
    key: Option<String>,
    /// A record without a value deletes its key from a compacted topic, so the request must ask for that.
    #[serde(deserialize_with = "Option::deserialize")]
    value: Option<String>,
    #[serde(default)]
    headers: Vec<NewHeader>,
    /// With a schema, the key or the value is JSON, which is encoded in Confluent's wire format.
    key_schema: Option<SchemaChoice>,
    value_schema: Option<SchemaChoice>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewHeader {
    name: String,
    value: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SchemaChoice {
    subject: String,
    /// The default is the latest version.
    version: Option<i32>,
    /// The Protobuf message type. The default is the first one in the schema.
    message: Option<String>,
}

pub(super) async fn produce(brokers: Brokers, Body(new): Body<NewRecord>) -> Reply {
    let seeker = Seeker::of(&brokers);
    let work = move |cluster: &mut Cluster| {
        let headers = new.headers.iter();
        let headers = headers.map(|it| (it.name.clone().into(), it.value.clone().map(Vec::from)));
        let line = Line {
            key: new.bytes(cluster, &seeker, Part::Key)?,
            value: new.bytes(cluster, &seeker, Part::Value)?,
            headers: headers.collect(),
            partition: new.partition,
            time_ms: None,
        };
        let (partition, offset) = write_one(cluster, &new.topic, &line)?;
        Ok(json!({"partition": partition, "offset": offset}))
    };
    brokers.ask(work).await
}

impl NewRecord {
    fn bytes(
        &self,
        cluster: &mut Cluster,
        seeker: &Seeker,
        part: Part,
    ) -> Outcome<Option<Vec<u8>>> {
        let (text, choice) = match part {
            Part::Key => (&self.key, &self.key_schema),
            Part::Value => (&self.value, &self.value_schema),
        };
        let (Some(json), Some(choice)) = (text, choice) else {
            return Ok(text.clone().map(Vec::from));
        };
        if let Some(header) = self
            .headers
            .iter()
            .find(|it| it.name.as_bytes() == part.header())
        {
            return Err(Failure::wrong(format!(
                "Remove the header {}. Consumers would use it instead of the schema that you chose.",
                header.name
            )));
        }
        let encoder = choice.encoder(&seeker.open(cluster)?, part)?;
        encoder.encode(json).map(Some).map_err(Failure::wrong)
    }
}

impl SchemaChoice {
    fn encoder(&self, source: &Source, part: Part) -> Outcome<Encoder> {
        // The version that seems to be the latest may be an old one.
        if let Some(gap) = source.gap.as_ref().filter(|_| self.version.is_none()) {
            return Err(Failure::wrong(format!(
                "The latest version of {} is unknown. {gap}",
                self.subject
            )));
        }
        let found = self.find(source)?;
        let name = format!("{} version {}", self.subject, found.version.number);
        let schema = source.parsed_for_encoding(&found);
        let schema = schema.ok_or_else(|| {
            Failure::wrong(format!("The console cannot parse the schema of {name}, or you lack the permission Describe on a subject that it references."))
        })?;
        if self.message.is_some() && schema.kind() != SchemaType::Protobuf {
            return Err(Failure::wrong(format!(
                "{name} is not a Protobuf schema, so it has no message types."
            )));
        }
        let is_key = matches!(part, Part::Key);
        Ok(Encoder::new(
            is_key,
            name,
            (found.version.id, schema),
            self.message.clone(),
        ))
    }

    fn find(&self, source: &Source) -> Outcome<Found> {
        let found = source.study(|catalog| {
            let subject = catalog
                .state
                .unaliased(&names::within(DEFAULT_CONTEXT, &self.subject));
            let mut active = catalog
                .versions(&subject)
                .iter()
                .filter(|it| !it.is_deleted);
            let version = active
                .rfind(|it| self.version.is_none_or(|number| number == it.number))?
                .clone();
            Some(Found {
                subject: subject.into(),
                version,
            })
        });
        found.ok_or_else(|| {
            let version = self
                .version
                .map_or("The subject".to_owned(), |it| format!("Version {it} of"));
            let why = format!(
                "{version} {} does not exist, or you may not see it.",
                self.subject
            );
            Failure::new(StatusCode::NOT_FOUND, why)
        })
    }
}
