//! A client for any schema registry with Confluent's API.

pub(super) mod access;

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use std::{env, fmt, panic, thread};

use clap::Args;
use ringlog_http::client::{
    Bytes, HttpError, Limits, Method, Request, Response, header, percent_encoded,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::context::Context;
use super::{CommandError, ServerArgs};
use crate::io::terminal;
use crate::schemas::limits::{STACK_BYTES, WITH_REFERENCES_BYTES_MAX};
use crate::schemas::wire::SchemaName;
use crate::schemas::{Import, Origin, Schema, SchemaType};
use access::Door;

/// A list has the text of each schema.
const ANSWER_BYTES_MAX: usize = 512 << 20;

/// The schemas that one refers to, also through others. Each takes a request.
const REFERENCES_MAX: usize = 1000;

/// The requests that run at the same time.
const PARALLEL: usize = 8;

/// The time between the tries while a registry elects its writer, or restarts.
const PAUSE: Duration = Duration::from_millis(200);

/// The error codes for a subject, a version or a setting that is deleted already.
const DELETED: [i64; 6] = [40401, 40402, 40404, 40406, 40408, 40409];

const CONTENT_TYPE: &str = "application/vnd.schemaregistry.v1+json";

#[derive(Clone, Debug, Args)]
pub(super) struct RegistryArgs {
    /// The URL of the schema registry, or several URLs separated by commas [env: RINGLOG_REGISTRY] [default:
    /// schema.registry.url in --command-config, or port 8081 on the host of --server].
    #[arg(long, value_name = "URL", global = true)]
    pub registry: Option<String>,
}

pub(super) struct Registry {
    doors: Vec<Door>,
    /// The door that has answered last.
    current: AtomicUsize,
    /// False until the addresses are known to be right.
    has_answered: AtomicBool,
    timeout: Duration,
    /// How long a request is repeated once a registry has answered.
    pub patience: Duration,
}

/// The reasons why a request has no result.
#[derive(Clone, Debug)]
pub(super) enum Failure {
    /// The registry has understood the request.
    Refused { status: u16, code: i64, why: String },
    /// Its answer has a schema that cannot be used.
    Unusable(String),
    /// No registry answers, or lets this user in.
    Away(String),
}

pub(super) type Answer<T = Value> = Result<T, Failure>;

/// A schema as a registry has it. Each route leaves out other fields.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Stored {
    pub subject: Option<String>,
    pub version: Option<i32>,
    pub id: Option<i32>,
    pub schema_type: Option<String>,
    pub schema: String,
    pub references: Option<Vec<Reference>>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) struct Reference {
    pub name: String,
    pub subject: String,
    pub version: i32,
}

impl RegistryArgs {
    pub(super) fn open(&self, server: &ServerArgs) -> Result<Registry, CommandError> {
        let context = Context::of(server)?;
        // With `--on`, the environment is for another cluster.
        let variable = env::var("RINGLOG_REGISTRY").ok();
        let variable = variable.filter(|it| !it.is_empty() && server.on.is_none());
        let urls = self.registry.as_deref().or(variable.as_deref());
        let doors = access::doors(urls, context.command_config.as_deref(), &context.server);
        Ok(Registry {
            doors: doors.map_err(CommandError::usage)?,
            current: AtomicUsize::new(0),
            has_answered: AtomicBool::new(false),
            timeout: server.timeout,
            patience: server.timeout,
        })
    }
}

impl Registry {
    pub(super) fn get(&self, path: &str) -> Answer {
        self.ask(Method::GET, path, None)
    }

    /// Tries each address. It tries them again while the registry says that it has no writer. Idempotent requests also wait for a
    /// registry that has answered before.
    pub(super) fn ask(&self, method: Method, path: &str, body: Option<&Value>) -> Answer {
        let start = Instant::now();
        let body = Bytes::from(body.map(Value::to_string).unwrap_or_default());
        let has_answered = self.has_answered.load(Ordering::Relaxed);
        let mut may_be_applied = false;
        let mut has_noted_wait = false;
        loop {
            let first = self.current.load(Ordering::Relaxed);
            let mut faults = Vec::new();
            let mut is_transient = has_answered && method.is_idempotent();
            for at in (first..self.doors.len()).chain(0..first) {
                let door = &self.doors[at];
                let response = match self.send(door, &method, path, &body) {
                    Ok(response) => response,
                    Err(why) => {
                        may_be_applied |= why.may_have_arrived();
                        faults.push(format!("{} ({why})", door.url));
                        continue;
                    }
                };
                let answer = match read(door, &response) {
                    Err(Failure::Refused { status, code, why })
                        if matches!(status, 502..=504) || matches!(code, 50002..=50004) =>
                    {
                        faults.push(format!("{} ({why})", door.url));
                        is_transient = true;
                        may_be_applied = true;
                        continue;
                    }
                    // Commands delete only what they have just seen, so the earlier attempt has succeeded.
                    Err(Failure::Refused { code, .. })
                        if may_be_applied
                            && method == Method::DELETE
                            && DELETED.contains(&code) =>
                    {
                        Ok(Value::Null)
                    }
                    answer => answer,
                };
                self.current.store(at, Ordering::Relaxed);
                self.has_answered.store(true, Ordering::Relaxed);
                return answer;
            }
            let away = format!("no schema registry answers at {}", faults.join(", "));
            let is_overdue = start.elapsed() > self.timeout;
            if !has_answered && (!is_transient || is_overdue) {
                return Err(Failure::Away(format!(
                    "{away}: turn it on (ringlog.registry.listeners), or name another one with --registry URL"
                )));
            }
            if !is_transient || start.elapsed() > self.patience.max(self.timeout) {
                return Err(Failure::Away(away));
            }
            if is_overdue && !std::mem::replace(&mut has_noted_wait, true) {
                terminal::note(format!("Waiting: {away}"));
            }
            thread::sleep(PAUSE);
        }
    }

    fn send(
        &self,
        door: &Door,
        method: &Method,
        path: &str,
        body: &Bytes,
    ) -> Result<Response<Bytes>, HttpError> {
        let request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", door.url))
            .header(header::ACCEPT, format!("{CONTENT_TYPE}, application/json"))
            .header(header::CONTENT_TYPE, CONTENT_TYPE);
        let limits = Limits {
            connect: self.timeout,
            answer: self.timeout,
            answer_bytes: ANSWER_BYTES_MAX,
        };
        let request = request.body(body.clone()).map_err(HttpError::invalid)?;
        (door.send)(request, limits)
    }

    /// A version of a subject, by default the latest one.
    pub(super) fn version(
        &self,
        subject: &str,
        version: Option<i32>,
        or_deleted: bool,
    ) -> Answer<Stored> {
        let version = version.map_or("latest".into(), |it| it.to_string());
        let path = format!("{}/{version}?deleted={or_deleted}", versions_of(subject));
        let stored = Stored::of(self.get(&path).map_err(|it| it.about(subject))?)?;
        // An alias may lead to another context, and the references are relative to that.
        let is_elsewhere =
            |it: &String| beside(it, "") != beside(subject, "") && !subject.starts_with(":.");
        Ok(Stored {
            subject: stored
                .subject
                .filter(is_elsewhere)
                .or_else(|| Some(subject.to_owned())),
            ..stored
        })
    }

    pub(super) fn versions(&self, subject: &str, or_deleted: bool) -> Answer<Vec<i32>> {
        let all = self.get(&format!("{}?deleted={or_deleted}", versions_of(subject)));
        let mut all: Vec<i32> =
            serde_json::from_value(all.map_err(|it| it.about(subject))?).map_err(unexpected)?;
        all.sort_unstable();
        Ok(all)
    }

    pub(super) fn soft_deleted_versions(&self, subject: &str) -> Answer<Vec<i32>> {
        // In this order, a version that is registered between the two requests does not count as deleted.
        let mut stored = optional(self.versions(subject, true))?.unwrap_or_default();
        let live = optional(self.versions(subject, false))?.unwrap_or_default();
        stored.retain(|it| !live.contains(it));
        Ok(stored)
    }

    /// Each context has its own ids. The subject tells the registry in which one to look first.
    pub(super) fn named(&self, name: SchemaName, subject: Option<&str>) -> Answer<Stored> {
        let hint = subject
            .map(|it| format!("?subject={}", percent_encoded(it)))
            .unwrap_or_default();
        let id = match name {
            SchemaName::Guid(guid) => {
                return Stored::of(self.get(&format!("/schemas/guids/{guid}{hint}"))?);
            }
            SchemaName::Id(id) => id,
        };
        let mut stored = match self.get(&format!("/schemas/ids/{id}{hint}")) {
            Err(Failure::Refused {
                status: 403..=405 | 501,
                ..
            }) if subject.is_some() => return self.named(name, None),
            answer => Stored::of(answer?)?,
        };
        // The references are relative to the context, which only a subject with this id tells.
        if subject.is_some() && stored.subject.is_none() && !stored.references().is_empty() {
            let uses = optional(self.get(&format!(
                "/schemas/ids/{id}/subjects{hint}&deleted=true&limit=1"
            )))?;
            stored.subject = uses.and_then(|it| Some(it[0].as_str()?.to_owned()));
        }
        Ok(stored)
    }

    /// Fetches all that a schema refers to, and parses it. Also returns the bytes of all these texts.
    pub(super) fn parse(&self, stored: &Stored) -> Answer<(Schema, usize)> {
        let mut texts = Vec::new();
        self.add_imports(stored, &mut BTreeSet::new(), &mut texts)?;
        let imports = Vec::from_iter(texts.iter().map(|(name, text)| Import { name, text }));
        let schema = Schema::parse(stored.kind()?, &stored.schema, &imports, Origin::Stored);
        let schema =
            schema.map_err(|why| Failure::Unusable(format!("cannot read the schema: {why}")))?;
        Ok((schema, stored.schema.len() + bytes_of(&texts)))
    }

    /// Each import comes before those that need it.
    fn add_imports(
        &self,
        of: &Stored,
        seen: &mut BTreeSet<String>,
        texts: &mut Vec<(String, String)>,
    ) -> Answer<()> {
        for reference in of.references() {
            if !seen.insert(reference.name.clone()) {
                continue;
            }
            if seen.len() > REFERENCES_MAX || bytes_of(texts) > WITH_REFERENCES_BYTES_MAX {
                return Err(Failure::Unusable(format!(
                    "the schema refers to more than {REFERENCES_MAX} others, or to more than {WITH_REFERENCES_BYTES_MAX} bytes"
                )));
            }
            let subject = beside(
                of.subject.as_deref().unwrap_or_default(),
                &reference.subject,
            );
            let stored = self.version(&subject, Some(reference.version), true)?;
            self.add_imports(&stored, seen, texts)?;
            texts.push((reference.name.clone(), stored.schema));
        }
        Ok(())
    }
}

fn bytes_of(texts: &[(String, String)]) -> usize {
    texts.iter().map(|it| it.1.len()).sum()
}

fn read(door: &Door, response: &Response<Bytes>) -> Answer {
    let (status, url) = (response.status(), &door.url);
    let body = serde_json::from_slice::<Value>(response.body());
    let field = |name| body.as_ref().ok().and_then(|it| it.get(name));
    let code = field("error_code").and_then(Value::as_i64).unwrap_or(0);
    let message = field("message")
        .and_then(Value::as_str)
        .filter(|_| code != 404);
    let why = message.map_or_else(
        || format!("{url} returned {status}: check that this is the address of a schema registry"),
        |it| format!("{it:.4000}"),
    );
    match status.as_u16() {
        204 => Ok(Value::Null),
        200..300 => body.map_err(|_| {
            Failure::Away(format!(
                "{url} did not return JSON: specify a schema registry with --registry URL"
            ))
        }),
        401 if door.has_login => Err(Failure::Away(format!(
            "the registry at {url} rejects the credentials: check the user and the password, or the token"
        ))),
        401 => Err(Failure::Away(format!(
            "the registry at {url} requires authentication: add basic.auth.user.info=USER:PASSWORD to the file of --command-config, or \
             basic.auth.credentials.source=SASL_INHERIT to send the credentials for the brokers"
        ))),
        status => Err(Failure::Refused { status, code, why }),
    }
}

pub(super) fn unexpected(why: impl fmt::Display) -> Failure {
    Failure::Away(format!(
        "the response is not from a schema registry ({why}): check --registry"
    ))
}

/// `None` for what does not exist, or what this user may not see.
pub(super) fn optional<T>(answer: Answer<T>) -> Answer<Option<T>> {
    match answer {
        Err(Failure::Refused {
            status: 403..=405 | 501,
            ..
        }) => Ok(None),
        answer => answer.map(Some),
    }
}

impl Failure {
    /// Names the subject, which not every registry does.
    pub(super) fn about(self, subject: &str) -> Failure {
        let Failure::Refused { status, code, why } = self else {
            return self;
        };
        let why = match code {
            40401 => {
                format!("the subject {subject} does not exist: `ringlog schema` lists all subjects")
            }
            40402 => format!(
                "{subject} has no such version: `ringlog schema show {subject}` lists its versions"
            ),
            _ => format!("{subject}: {why}"),
        };
        Failure::Refused { status, code, why }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Failure::Refused { why, .. } | Failure::Unusable(why) | Failure::Away(why)) = self;
        f.write_str(why)
    }
}

impl From<Failure> for CommandError {
    fn from(failure: Failure) -> CommandError {
        CommandError::Usage(failure.to_string())
    }
}

impl Stored {
    pub(super) fn of(answer: Value) -> Answer<Stored> {
        serde_json::from_value(answer).map_err(unexpected)
    }

    pub(super) fn type_name(&self) -> &str {
        self.schema_type
            .as_deref()
            .unwrap_or(SchemaType::Avro.name())
    }

    pub(super) fn kind(&self) -> Answer<SchemaType> {
        let name = self.type_name();
        SchemaType::by_name(name)
            .ok_or_else(|| Failure::Unusable(format!("the schema has the unknown type {name}")))
    }

    pub(super) fn references(&self) -> &[Reference] {
        self.references.as_deref().unwrap_or_default()
    }
}

/// A reference without a context is in that of the subject that has it.
pub(super) fn beside(subject: &str, reference: &str) -> String {
    match subject.strip_prefix(":.").and_then(|it| it.split_once(':')) {
        Some((context, _)) if !reference.starts_with(":.") => format!(":.{context}:{reference}"),
        _ => reference.to_owned(),
    }
}

pub(super) fn versions_of(subject: &str) -> String {
    format!("/subjects/{}/versions", percent_encoded(subject))
}

/// The answers for all items in their order, from several requests at a time.
pub(super) fn for_each<T: Sync, A: Send>(
    items: &[T],
    ask: impl Fn(&T) -> Answer<A> + Sync,
) -> Answer<Vec<A>> {
    thread::scope(|scope| {
        let parts = items.chunks(items.len().div_ceil(PARALLEL).max(1));
        let threads = Vec::from_iter(
            parts.map(|part| scope.spawn(|| part.iter().map(&ask).collect::<Answer<Vec<A>>>())),
        );
        let mut all = Vec::new();
        for thread in threads {
            all.extend(
                thread
                    .join()
                    .unwrap_or_else(|it| panic::resume_unwind(it))?,
            );
        }
        Ok(all)
    })
}

/// Runs work with schemas, for which the stack of the main thread may be too small.
pub(super) fn with_stack<T: Send>(
    work: impl FnOnce() -> Result<T, CommandError> + Send,
) -> Result<T, CommandError> {
    thread::scope(|scope| {
        let thread = thread::Builder::new()
            .stack_size(STACK_BYTES)
            .spawn_scoped(scope, work)?;
        thread.join().unwrap_or_else(|it| panic::resume_unwind(it))
    })
}
