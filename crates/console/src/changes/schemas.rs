//! `/api/schema/register`, `/api/schema/settings` and `/api/schema/delete`. This node's registry decides the plan in a dry run,
//! and then authorizes, writes and audits the change as it does for its own port.

use std::sync::Arc;

use axum::http::StatusCode;
use ringlog_client::Cluster;
use ringlog_client::values::some;
use ringlog_http::client::percent_encoded;
use ringlog_http::fault::Fault;
use ringlog_http::gate::Caller;
use ringlog_registry::Registry;
use ringlog_registry::api::{self, Level};
use ringlog_registry::content::Reference;
use ringlog_registry::names::{self, DEFAULT_CONTEXT};
use ringlog_registry::state::Version;
use ringlog_schemas::SchemaType;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::runtime::Handle;

use super::plan::{Plan, Request, nothing_to_do};
use crate::http::{Body, Failure};
use crate::schemas::Seeker;
use crate::subjects::{difference, readable, readable_text};
use crate::tools::commands::views::{Cell, Table};
use crate::workers::{Brokers, Outcome, Reply};

/// A change of one subject.
trait SubjectChange: DeserializeOwned + Send + 'static {
    /// The reason if the registry would change nothing.
    const UNCHANGED: &str;
    /// True if the change applies to the subject that an alias stands for, and not to the alias itself.
    const FOLLOWS_ALIAS: bool;

    fn subject(&self) -> &str;

    /// The method, the path and the body of the request to the registry. `subject` is encoded for a path.
    fn request(&self, subject: &str) -> (&'static str, String, Value);

    /// `answer` is what the registry would respond.
    fn plan(&self, subject: &Subject, answer: &Value) -> Plan;
}

/// A subject before the change.
struct Subject {
    name: String,
    versions: Vec<Version>,
    level: String,
    validation: String,
}

impl Subject {
    fn active(&self) -> impl DoubleEndedIterator<Item = &Version> {
        self.versions.iter().filter(|it| !it.is_deleted)
    }
}

async fn handle<C: SubjectChange>(brokers: Brokers, request: Request<C>) -> Reply {
    // The registry would apply the request to a whole context.
    if names::split(request.change.subject()).1.is_empty() {
        return Err(Failure::wrong("The name of the subject is empty."));
    }
    let (seeker, caller) = (Seeker::of(&brokers), brokers.visitor.caller.clone());
    let work = move |cluster: &mut Cluster| {
        let source = seeker.open(cluster)?;
        let registry = source.registry().ok_or_else(|| {
            Failure::wrong(
                "The console can change schemas only in this broker's own registry, and only if that registry uses the admin port's \
                 listener or requires no authentication. Use `ringlog schema` instead.",
            )
        })?;
        let subject = || {
            source.study(|catalog| {
                let name = names::within(DEFAULT_CONTEXT, request.change.subject());
                let name = if C::FOLLOWS_ALIAS {
                    catalog.state.unaliased(&name)
                } else {
                    name
                };
                Subject {
                    versions: catalog.versions(&name).to_vec(),
                    level: catalog
                        .state
                        .level(&name)
                        .or(catalog.level)
                        .map(Level::name)
                        .unwrap_or_default(),
                    validation: catalog.state.validation(&name).unwrap_or("NONE").to_owned(),
                    name,
                }
            })
        };
        run(registry, &caller, &request, subject)
    };
    brokers.ask(work).await
}

fn run<C: SubjectChange>(
    registry: &Arc<Registry>,
    caller: &Caller,
    Request { change, confirm }: &Request<C>,
    subject: impl FnOnce() -> Subject,
) -> Outcome {
    let (method, path, body) = change.request(&percent_encoded(change.subject()));
    let request = || api::Request::new(method, &path, body.to_string().into());
    let runtime = Handle::current();
    let Some(answer) = runtime.block_on(registry.dry_run(caller, request()?))? else {
        return nothing_to_do(C::UNCHANGED, confirm.as_deref());
    };
    change
        .plan(&subject(), &answer)
        .show_or_apply(confirm.as_deref(), || {
            Ok(runtime
                .block_on(registry.ask(caller, request()?))
                .map(drop)?)
        })
}

impl From<Fault> for Failure {
    fn from(fault: Fault) -> Failure {
        let status = StatusCode::from_u16(fault.status()).unwrap_or(StatusCode::BAD_GATEWAY);
        Failure::new(status, fault.message)
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Registration {
    subject: String,
    #[serde(rename = "type")]
    type_name: String,
    schema: String,
    #[serde(default)]
    references: Vec<Reference>,
}

pub(super) async fn register(
    brokers: Brokers,
    Body(request): Body<Request<Registration>>,
) -> Reply {
    handle(brokers, request).await
}

impl SubjectChange for Registration {
    const UNCHANGED: &str = "The subject already has this schema.";
    const FOLLOWS_ALIAS: bool = true;

    fn subject(&self) -> &str {
        &self.subject
    }

    fn request(&self, subject: &str) -> (&'static str, String, Value) {
        let body = json!({"schemaType": self.type_name, "schema": self.schema, "references": self.references});
        ("POST", format!("/subjects/{subject}/versions"), body)
    }

    fn plan(&self, subject: &Subject, answer: &Value) -> Plan {
        let (name, level, number) = (&subject.name, &subject.level, &answer["version"]);
        let mut plan = Plan::new(format!("This registers version {number} of {name}."), None);
        let latest = subject.active().next_back();
        if latest.is_some() && level == "NONE" {
            let why = "The compatibility level is NONE, so nothing was checked. Consumers may be unable to read old or new records.";
            plan.warnings.push(why.to_owned());
        } else if latest.is_some() {
            plan.summary += &format!(" It passes the {level} compatibility check.");
        }
        if latest.is_some_and(|it| *it.content.references != *self.references) {
            plan.summary += " It has different references than the latest version.";
        }
        // The registry stores the text in its own format, and only that is comparable with the earlier version.
        let kind = SchemaType::by_name(&self.type_name).unwrap_or_default();
        let (new, is_cut) = readable_text(kind, answer["schema"].as_str().unwrap_or(&self.schema));
        let (old, is_old_cut) = latest.map(readable).unwrap_or_default();
        plan.diff = Some(difference(&old, &new, is_cut || is_old_cut));
        // The difference has neither the type nor the references, and may be truncated. The answer has resolved the version -1.
        plan.details = json!([
            self.type_name,
            self.schema,
            self.references,
            answer["references"]
        ]);
        plan
    }
}

/// An omitted setting keeps its value.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Settings {
    subject: String,
    compatibility: Option<String>,
    validation: Option<String>,
}

pub(super) async fn configure(brokers: Brokers, Body(request): Body<Request<Settings>>) -> Reply {
    handle(brokers, request).await
}

impl SubjectChange for Settings {
    const UNCHANGED: &str = "The subject already has these settings.";
    const FOLLOWS_ALIAS: bool = false;

    fn subject(&self) -> &str {
        &self.subject
    }

    fn request(&self, subject: &str) -> (&'static str, String, Value) {
        let settings = [
            ("compatibility", &self.compatibility),
            ("validation", &self.validation),
        ];
        let given = settings
            .into_iter()
            .filter_map(|(name, value)| Some((name, value.clone()?)));
        ("PUT", format!("/config/{subject}"), given.collect())
    }

    fn plan(&self, subject: &Subject, _: &Value) -> Plan {
        let (mut rows, mut warnings) = (Vec::new(), Vec::new());
        for (setting, before, after) in [
            ("compatibility", &subject.level, &self.compatibility),
            ("validation", &subject.validation, &self.validation),
        ] {
            let Some(after) = after.as_deref().map(str::to_ascii_uppercase) else {
                continue;
            };
            warnings.extend(match (setting, &*after) {
                _ if after == *before => None,
                ("compatibility", "NONE") => Some("The registry will accept any new version, even if consumers cannot read its records."),
                ("validation", "NONE") => Some("The brokers will accept records that do not use this subject's schemas."),
                ("validation", _) => Some("The brokers will reject records that fail validation. Check first that all producers use this subject's schemas."),
                _ => None,
            });
            rows.push(Vec::from([setting, before, &after].map(Cell::text)));
        }
        let columns = &["setting", "before", "after"];
        let summary = format!("This changes the settings of {}.", subject.name);
        let mut plan = Plan::new(summary, Some(Table { columns, rows }));
        plan.warnings
            .extend(warnings.into_iter().map(str::to_owned));
        plan
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Deletion {
    subject: String,
    /// Without a version, the whole subject is deleted.
    version: Option<u32>,
    #[serde(default)]
    permanent: bool,
}

pub(super) async fn delete(brokers: Brokers, Body(request): Body<Request<Deletion>>) -> Reply {
    handle(brokers, request).await
}

impl SubjectChange for Deletion {
    const UNCHANGED: &str = "There is nothing to delete.";
    const FOLLOWS_ALIAS: bool = true;

    fn subject(&self) -> &str {
        &self.subject
    }

    fn request(&self, subject: &str) -> (&'static str, String, Value) {
        let version = self
            .version
            .map_or(String::new(), |it| format!("/versions/{it}"));
        let path = format!("/subjects/{subject}{version}?permanent={}", self.permanent);
        ("DELETE", path, Value::Null)
    }

    fn plan(&self, subject: &Subject, answer: &Value) -> Plan {
        // The registry answers with the deleted version, or with a list of them in ascending order.
        let numbers = answer
            .as_array()
            .map_or(std::slice::from_ref(answer), Vec::as_slice);
        let numbers = Vec::from_iter(numbers.iter().filter_map(Value::as_i64));
        let is_deleted = |it: &&Version| numbers.binary_search(&it.number.into()).is_ok();
        let row = |it: &Version| vec![Cell::Id(it.number.into()), Cell::Id(it.id.into())];
        let table = Table {
            columns: &["version", "id"],
            rows: subject
                .versions
                .iter()
                .filter(is_deleted)
                .map(row)
                .collect(),
        };
        let (name, versions) = (&subject.name, some(numbers.len(), "version"));
        if self.permanent {
            let mut plan = Plan::new(
                format!("This permanently deletes {versions} of {name}."),
                Some(table),
            );
            let why = "Consumers can no longer decode records that use these schemas, unless another subject has the same schema ID. This cannot be undone.";
            plan.warnings.push(why.to_owned());
            return plan;
        }
        let summary = format!(
            "This soft-deletes {versions} of {name}. Consumers can still decode existing records."
        );
        let mut plan = Plan::new(summary, Some(table));
        let why = "Producers that use a deleted version fail after their next restart, unless they register schemas automatically.";
        plan.warnings.push(why.to_owned());
        plan
    }
}
