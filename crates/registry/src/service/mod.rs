//! The way of a request. A look-up by id that succeeds is answered from memory, on the server's thread. Every other request first
//! waits for the end of the topic, and is then decided by a worker ([`decide`]). [`change`] writes the records of that decision.

mod change;
mod decide;
mod turns;

use std::io;
use std::sync::Arc;
use std::time::Instant;

use ringlog_http::gate::Caller;
use ringlog_http::rest::pool::Pool;
use ringlog_http::rest::{Answer, Answering, Exchange, Handler, Payload, Port, Server};
use serde_json::Value;
use tokio::sync::watch;

use crate::access::{Access, Operation};
use crate::api::{Attempt, Call, Level, Nature, Request, Rights};
use crate::audit::{self, Event};
use crate::content::Content;
use crate::fault::{self, Fault, Result};
use crate::limits::{BODY_BYTES_MAX, CATCH_UP_MAX, LOAD_WAIT_MAX, WORKERS};
use crate::log::foreign::FORWARDED;
use crate::log::{Log, Mirror};
use crate::metadata::ClusterImage;
use crate::metadata::config::AuditKind;
use crate::names;
use crate::node::services::{Door, Figure, Service, Validator};
use crate::notes::{NoteFiles, Notes};
use crate::protocol::ApiKey;
use crate::schemas::wire::SchemaName;
use crate::schemas::{self, Schema};
use crate::sources::{Parsed, Sources};
use crate::state::{State, Version};
use crate::strategy::STRATEGY;
use crate::validation::Validation;
use crate::visibility::{Viewer, allows};

const CONTENT_TYPE: &str = "application/vnd.schemaregistry.v1+json";

pub struct Registry {
    log: Arc<Log>,
    server: Arc<Server>,
    workers: Pool,
    validation: Arc<Validation>,
    parsed: Arc<Parsed>,
    level: Level,
    /// The group whose writer gets the changes, if the operator has named one.
    group: Option<String>,
    started: Instant,
    /// This node's changes take turns. It has the number of those that followed each other without a pause.
    writing: tokio::sync::Mutex<(usize, Instant)>,
    turns: turns::Turns,
}

/// What a caller may do with subjects. A subject such as `orders-value` also has the ACLs of its topic.
pub fn rights_of(caller: &Caller) -> impl Fn(Operation, &str) -> bool + use<> {
    let access: Access = caller.access(ApiKey::DescribeAcls);
    move |operation, subject| allows(&access, operation, subject)
}

fn has_acls(caller: &Caller) -> bool {
    caller.image.settings().authorizer.is_some()
}

impl Registry {
    /// Starts its threads. They wait for the broker's shards.
    pub fn start(
        port: Port,
        image: watch::Receiver<Arc<ClusterImage>>,
        door: Door,
        shards: usize,
    ) -> io::Result<Arc<Registry>> {
        let settings = image.borrow().settings().registry();
        let mut note_files = NoteFiles::new(&image.borrow().settings().log_dirs);
        let cluster_id = image.borrow().cluster_id().to_owned();
        let notes = note_files.read(&cluster_id, &settings.topic);
        let (log, server) = (
            Arc::new(Log::new(settings.topic, image, &door, notes.as_ref())?),
            Server::start("registry")?,
        );
        let parsed = Arc::<Parsed>::default();
        let validation = Arc::new(Validation::new(
            log.clone(),
            server.clone(),
            parsed.clone(),
            shards,
        )?);
        let (watching, name, mut seen) = (validation.clone(), log.name.clone(), None);
        let watcher = move |mirror: &Mirror| {
            if mirror.topic().is_none() {
                return watching.rely_on_settings();
            }
            let state = &mirror.state;
            if seen.replace(state.config_changes) != Some(state.config_changes) {
                watching.adopt(state);
            }
            note_files.store(Notes {
                cluster_id: cluster_id.clone(),
                topic: name.clone(),
                highest_ids: state.highest_ids(),
            });
        };
        log.follow(door, Box::new(watcher))?;
        server.spawn(Box::pin(validation.clone().keep_announcing()));
        let registry = Arc::new(Registry {
            log,
            server: server.clone(),
            workers: Pool::new("registry-work", WORKERS)?,
            validation,
            parsed,
            level: Level::parse(&settings.level).ok_or(io::ErrorKind::InvalidInput)?,
            group: settings.group,
            started: Instant::now(),
            writing: (0, Instant::now()).into(),
            turns: turns::Turns::default(),
        });
        server.open(port, registry.clone()).map(|()| registry)
    }

    pub fn validator(&self) -> Arc<dyn Validator> {
        self.validation.clone()
    }

    /// Answers a request with the caller's rights. `authorization` is for another registry that writes the topic.
    async fn call(
        self: &Arc<Self>,
        caller: &Caller,
        mut request: Request,
        authorization: Option<String>,
    ) -> Result<Answer> {
        request.has_acls = has_acls(caller);
        let request = Arc::new(request);
        let answered = self.answer(caller, &request, authorization).await;
        let answer = answered.inspect_err(|fault| record_denial(caller, request.nature, fault))?;
        let subject = request.scope();
        if request.method == "PUT" && names::topic_of(&subject).is_some() {
            let is_decided = request.names_validation();
            (self.validation.announce_subject(&subject, is_decided)).await?;
        }
        Ok(answer)
    }

    /// The same for another service of this process. The answer is JSON.
    pub async fn ask(self: &Arc<Self>, caller: &Caller, request: Request) -> Result<Value> {
        let answer = self.call(caller, request, None).await?;
        let (Payload::Whole(body) | Payload::Owed(body)) = answer.payload else {
            return Ok(Value::Null);
        };
        let body: Value = serde_json::from_slice(&body).unwrap_or_default();
        // A registry of another make has answered.
        let refusal = || {
            Fault::new(
                u32::from(answer.status) * 100 + 1,
                body["message"]
                    .as_str()
                    .unwrap_or("The registry that writes the topic rejected the request"),
            )
        };
        if answer.status < 300 {
            Ok(body)
        } else {
            Err(refusal())
        }
    }

    /// The answer that [`Registry::ask`] would give to a change, without making it. `None` if it would change nothing.
    #[doc(hidden)]
    pub async fn dry_run(
        self: &Arc<Self>,
        caller: &Caller,
        mut request: Request,
    ) -> Result<Option<Value>> {
        self.catch_up().await?;
        request.has_acls = has_acls(caller);
        let request = Arc::new(request);
        let decided = self.decide(caller, &request, None).await;
        let (outcome, _) = decided.inspect_err(|it| record_denial(caller, request.nature, it))?;
        if !outcome.records.is_empty() {
            self.log.check_unlinked()?;
        }
        let answer = || serde_json::from_str(&outcome.body).unwrap_or_default();
        Ok((!outcome.records.is_empty()).then(answer))
    }

    async fn answer(
        self: &Arc<Self>,
        caller: &Caller,
        request: &Arc<Request>,
        authorization: Option<String>,
    ) -> Result<Answer> {
        let at_once = |call: &Call<'_>| call.is_plain_look_up().then(|| call.attempt());
        if request.nature == Nature::Lasting
            && let Some(Attempt::Decided(Ok(outcome))) =
                self.with_call(caller, request, &self.log.glance(), at_once)
        {
            return Ok(Answer::of(outcome.body));
        }
        let caught_up = self.catch_up().await;
        let is_change = matches!(request.nature, Nature::Change(_));
        if let Err(fault) = &caught_up
            && !is_change
            && !self.log.has_read_topic()
        {
            return Err(fault.clone());
        }
        let mut subject_turn = None;
        let turn = (is_change && caught_up.is_ok()).then_some(&mut subject_turn);
        let mut decided = self.decide(caller, request, turn).await;
        let is_absent = decided.as_ref().is_err_and(|it| it.status() == 404);
        if is_absent && caught_up.is_ok() && !caller.image.is_alone() {
            self.log.catch_up_for_certain().await?;
            let turn = is_change.then_some(&mut subject_turn);
            decided = self.decide(caller, request, turn).await;
        }
        match decided {
            // Without the end of the topic, a request that seems to change nothing may well do so. An id stays right, though.
            Ok((outcome, _))
                if outcome.records.is_empty()
                    && (caught_up.is_ok() || !is_change || request.method == "POST") =>
            {
                Ok(Answer::of(outcome.body))
            }
            Err(fault) if caught_up.is_ok() && is_change && fault.denied.is_none() => {
                self.record_change(caller, request, Err(fault.code));
                Err(fault)
            }
            Err(fault)
                if caught_up.is_ok()
                    || fault.denied.is_some()
                    || fault.code == fault::MALFORMED =>
            {
                Err(fault)
            }
            decided if is_change => {
                self.change(
                    caller.clone(),
                    request.clone(),
                    decided.ok(),
                    subject_turn,
                    authorization,
                )
                .await
            }
            decided => caught_up.and(decided.map(|it| Answer::of(it.0.body))),
        }
    }

    /// Waits for the end of the topic, but not for long. If it has never been read, this is the only way to fail.
    pub async fn catch_up(&self) -> Result<()> {
        self.log
            .catch_up(
                LOAD_WAIT_MAX
                    .saturating_sub(self.started.elapsed())
                    .max(CATCH_UP_MAX),
            )
            .await
    }

    fn with_call<T>(
        &self,
        caller: &Caller,
        request: &Request,
        mirror: &Mirror,
        work: impl FnOnce(&Call<'_>) -> T,
    ) -> T {
        work(&Call {
            state: &mirror.state,
            rights: &rights_of(caller),
            request,
            level: self.level,
            cluster_id: caller.image.cluster_id(),
            own_topics: &self.log.own_topics,
        })
    }

    /// Reads the state as this node has it. It may wait for a change, so it is not for the thread of a server.
    pub fn study<T>(&self, work: impl FnOnce(&State, Level) -> T) -> T {
        self.log.study(|mirror| work(&mirror.state, self.level))
    }

    /// The id and the schema that a record of this subject means by a name. It checks no rights.
    pub fn named(&self, subject: &str, name: SchemaName) -> schemas::Result<(i32, Arc<Schema>)> {
        let found = (self.log.glance().state.named(subject, name))
            .map(|(subject, it)| (subject.clone(), it.clone()));
        let (subject, version) = found.ok_or_else(|| not_found(name))?;
        Ok((version.id, self.parsed(&subject, &version.content)?))
    }

    /// Like [`Registry::named`], but the caller must be allowed to see the schema and all that it references. The outer error
    /// is a denial, or a temporary failure.
    #[doc(hidden)]
    pub fn named_for(
        &self,
        caller: &Caller,
        subject: &str,
        name: SchemaName,
    ) -> Result<schemas::Result<(i32, Arc<Schema>)>> {
        let found = self.study(|state, _| {
            let viewer = Viewer {
                state,
                rights: &rights_of(caller),
                has_acls: has_acls(caller),
            };
            let found = viewer.named(subject, name)?;
            if let Some((subject, version)) = &found {
                viewer.demand_references(subject, &version.content.references)?;
            }
            Ok(found)
        });
        let found = found.inspect_err(|fault| record_denial(caller, Nature::Read, fault))?;
        let Some((subject, Version { id, content, .. })) = found else {
            return Ok(Err(not_found(name)));
        };
        let gather = || Sources::gather(&self.log.glance().state, &subject, &content);
        Ok(self.parsed.try_get(&content, gather)?.map(|it| (id, it)))
    }

    /// True if a caller with these rights may see all that a schema references. A decoded record shows the fields of all of them.
    #[doc(hidden)]
    pub fn shows_references(&self, rights: &Rights<'_>, subject: &str, content: &Content) -> bool {
        self.study(|state, _| {
            let viewer = Viewer {
                state,
                rights,
                has_acls: true,
            };
            viewer
                .hidden_reference(subject, &content.references[..])
                .is_none()
        })
    }

    /// A schema of this subject, ready for records. It is not for the thread of a server either, nor for [`Registry::study`].
    pub fn parsed(&self, subject: &str, content: &Arc<Content>) -> schemas::Result<Arc<Schema>> {
        self.parsed.get(content, || {
            Sources::gather(&self.log.glance().state, subject, content)
        })
    }
}

fn not_found(name: SchemaName) -> schemas::Error {
    schemas::Error::Invalid(format!("Schema {name} not found"))
}

impl Handler for Registry {
    fn content_type(&self) -> &'static str {
        CONTENT_TYPE
    }

    fn handle(self: Arc<Self>, mut exchange: Exchange) -> Answering {
        Box::pin(async move {
            let body =
                exchange
                    .body
                    .whole(BODY_BYTES_MAX)
                    .await
                    .map_err(|fault| match fault.code {
                        fault::BODY_TOO_LARGE => Fault::new(
                            fault::TOO_LARGE,
                            format_args!("Schema too large: {}", fault.message),
                        ),
                        _ => fault,
                    })?;
            let is_json = |name: String| {
                name.is_empty() || name.ends_with("json") || name == "application/octet-stream"
            };
            if !body.is_empty() && !is_json(exchange.content_type()) {
                return Err(Fault::new(
                    fault::WRONG_CONTENT_TYPE,
                    format_args!(
                        "Unsupported Media Type: send the header Content-Type: {CONTENT_TYPE}"
                    ),
                ));
            }
            let request = Request::new(
                exchange.head.method.as_str(),
                exchange
                    .head
                    .uri
                    .path_and_query()
                    .map_or("/", |it| it.as_str()),
                body,
            )?;
            // The group may name this node, if it has taken the address of the writer. It would then wait for itself.
            if exchange.header(FORWARDED) == Some("true")
                && matches!(request.nature, Nature::Change(_))
                && self
                    .log
                    .foreign_writer(self.group.as_deref())
                    .await?
                    .is_some()
            {
                return Err(Fault::new(
                    fault::NO_LEADER,
                    "Another registry writes to the topic, and this node is not the leader",
                ));
            }
            // Whoever may join the group of registries chooses the writer's address, and must not get a password of the brokers.
            let authorization = exchange
                .header("authorization")
                .filter(|_| exchange.caller.account.is_none())
                .map(str::to_owned);
            let mut answer = self.call(&exchange.caller, request, authorization).await?;
            let accepted = exchange.header("accept").unwrap_or_default();
            answer.content_type = (accepted.contains("application/json")
                && !accepted.contains("schemaregistry"))
            .then_some("application/json");
            Ok(answer)
        })
    }
}

impl Service for Registry {
    fn figures(&self) -> Vec<Figure> {
        let ((subjects, versions), progress) = (
            self.log.glance().state.counts(),
            self.log.progress.borrow().clone(),
        );
        let is_current = progress.position.is_some()
            && progress
                .trouble
                .is_none_or(|it| it.0.elapsed() < CATCH_UP_MAX);
        let own = [
            Figure::gauge(
                "ringlog_registry_current".to_owned(),
                "1 while the registry can read its topic",
                is_current.into(),
            ),
            Figure::gauge(
                "ringlog_registry_subjects".to_owned(),
                "Subjects, including soft-deleted subjects",
                subjects,
            ),
            Figure::gauge(
                "ringlog_registry_versions".to_owned(),
                "Versions of all subjects, including soft-deleted versions",
                versions,
            ),
        ];
        own.into_iter()
            .chain(self.validation.figures())
            .chain(self.server.figures())
            .collect()
    }
}

fn record_denial(caller: &Caller, nature: Nature, fault: &Fault) {
    if let Some((operation, scope)) = &fault.denied {
        let mut event = event(AuditKind::Denial, "AUTHORIZATION_FAILED", nature, scope);
        let operation = crate::access::names::operation(*operation as i8);
        event.fields.insert(1, ("operation", operation.into()));
        caller.record(&event);
    }
}

fn event(kind: AuditKind, result: &'static str, nature: Nature, scope: &str) -> Event {
    let name = if let Nature::Change(name) = nature {
        name
    } else {
        "DescribeSchema"
    };
    Event {
        kind,
        result,
        fields: vec![
            ("request", name.into()),
            ("resource", "Subject".into()),
            ("name", audit::text(scope)),
        ],
    }
}

impl Registry {
    /// `result` has the answer, or the code of the error.
    fn record_change(&self, caller: &Caller, request: &Request, result: Result<&str, u32>) {
        let word = match result {
            Ok(_) => audit::OK,
            Err(fault::TIMEOUT) => "REQUEST_TIMED_OUT",
            Err(_) => "REFUSED",
        };
        let mut details = result
            .ok()
            .and_then(|it| serde_json::from_str(it).ok())
            .unwrap_or(Value::Null);
        // Schemas are long, and rules can have secrets.
        const SHOWN: [&str; 8] = [
            "id",
            "version",
            "compatibility",
            "compatibilityLevel",
            "mode",
            "validation",
            STRATEGY,
            "alias",
        ];
        match &mut details {
            Value::Object(fields) => fields.retain(|name, it| {
                SHOWN.contains(&name.as_str()) && it.as_str().is_none_or(|it| it.len() < 256)
            }),
            Value::Array(versions) => details = serde_json::json!({"versions": versions.len()}),
            Value::Number(version) => details = serde_json::json!({"version": version}),
            _ => details = serde_json::json!({}),
        }
        if let Err(code) = result {
            details["error_code"] = code.into();
        }
        if request.flag("permanent") {
            details["permanent"] = true.into();
        }
        // Settings belong to an alias itself, but versions to the subject that it stands for.
        let scope = match request.nature {
            Nature::Change("RegisterSchema" | "DeleteSubject" | "DeleteSchemaVersion") => {
                self.log.glance().state.unaliased(&request.scope())
            }
            _ => request.scope(),
        };
        let mut event = event(AuditKind::Change, word, request.nature, &scope);
        event.fields.push(("details", details));
        caller.record(&event);
    }
}
