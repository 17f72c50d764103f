//! The two sources of schemas: this node's registry, or else the topic of any registry, read as the visitor.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ringlog_client::admin::letters::Extent;
use ringlog_client::fetch::{each_batch, fetch_from};
use ringlog_client::leaders::Topic;
use ringlog_client::{ClientError, Cluster};
use ringlog_http::gate::Caller;
use ringlog_registry::api::{Level, Rights};
use ringlog_registry::names::{self, DEFAULT_CONTEXT};
use ringlog_registry::sources::{Parsed, Sources};
use ringlog_registry::state::{State, Version};
use ringlog_registry::{Registry, rights_of};
use ringlog_schemas::Schema;
use ringlog_schemas::wire::SchemaName;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;

use super::Console;
use super::part::Part;
use super::workers::{Brokers, Outcome};
use crate::access::Operation;
use crate::base::{TopicId, lock};
use crate::io::memory;
use crate::limits::{
    CONSOLE_REPLAY_BYTES_MAX, CONSOLE_REPLAY_KEPT_MS, CONSOLE_REPLAY_MEMORY_SHARE,
    CONSOLE_SCAN_BYTES_MAX, CONSOLE_SCAN_MS_MAX, CONSOLE_SCHEMAS_MAX,
};
use crate::metadata::config::BrokerConfig;
use crate::protocol::messages::FetchResponse;
use crate::protocol::records::BatchView;

/// A visitor who may need schemas.
pub(super) struct Seeker {
    console: Arc<Console>,
    caller: Caller,
}

/// The schemas that one visitor may see, for one request.
pub(super) struct Source {
    origin: Origin,
    /// True if the broker has an authorizer, so that the tenant of a context must not decide how other users' records are shown.
    has_acls: bool,
    /// The reason why schemas may be missing.
    pub gap: Option<String>,
}

enum Origin {
    Registry(Arc<Registry>, Box<Rights<'static>>),
    /// The brokers have let the visitor read the topic, which has every subject.
    Topic(Arc<Replay>),
    Nothing,
}

/// The state of a source, during one look at it.
pub(super) struct Catalog<'a> {
    pub state: &'a State,
    /// The level of subjects without a config. Another registry has it in its own settings.
    pub level: Option<Level>,
    origin: &'a Origin,
}

/// A version that has the schema of a record.
pub(super) struct Found {
    pub subject: Arc<str>,
    pub version: Version,
}

impl Seeker {
    pub(super) fn of(brokers: &Brokers) -> Seeker {
        Seeker {
            console: brokers.console.clone(),
            caller: brokers.visitor.caller.clone(),
        }
    }

    /// Brings the source up to date. It blocks, so it is for the thread of a worker.
    pub(super) fn open(&self, cluster: &mut Cluster) -> Outcome<Source> {
        let settings = self.caller.image.settings();
        let has_acls = settings.authorizer.is_some();
        let registry = self.console.pages.surveyor.service::<Registry>();
        if let Some(registry) = registry.filter(|_| admits_visitors(settings)) {
            let caught_up = Handle::current().block_on(registry.catch_up());
            return Ok(Source {
                origin: Origin::Registry(registry, Box::new(rights_of(&self.caller))),
                has_acls,
                gap: caught_up.err().map(|it| it.message + "."),
            });
        }
        let name = settings.registry().topic;
        let gap = match self.console.replayed.read(cluster, &name, has_acls) {
            Ok(source) => return Ok(source),
            Err(ClientError::Unknown { .. }) => None,
            Err(ClientError::Refused { why, .. } | ClientError::Invalid(why)) => {
                let why = why.trim_end_matches('.');
                Some(format!(
                    "The console cannot read the topic {name} with your credentials: {why}."
                ))
            }
            Err(other) => return Err(other.into()),
        };
        Ok(Source {
            origin: Origin::Nothing,
            has_acls,
            gap,
        })
    }
}

/// True if the registry's port would let in everybody whom the admin port lets in.
fn admits_visitors(settings: &BrokerConfig) -> bool {
    let Ok(Some(port)) = settings.service_port("registry") else {
        return false;
    };
    let security = settings.security(&port.listener);
    Some(port.listener.as_str()) == settings.admin_listener()
        || security.is_some_and(|it| !it.requires_authentication())
}

impl Source {
    pub(super) fn name(&self) -> Option<&'static str> {
        match self.origin {
            Origin::Registry(..) => Some("registry"),
            Origin::Topic(_) => Some("topic"),
            Origin::Nothing => None,
        }
    }

    /// The registry, if it is the source. Only then can the console change schemas.
    pub(super) fn registry(&self) -> Option<&Arc<Registry>> {
        match &self.origin {
            Origin::Registry(registry, _) => Some(registry),
            Origin::Topic(_) | Origin::Nothing => None,
        }
    }

    /// Changes wait meanwhile, so `work` must not parse or compare schemas.
    pub(super) fn study<T>(&self, work: impl FnOnce(Catalog<'_>) -> T) -> T {
        let origin = &self.origin;
        let look = |state: &State, level| {
            work(Catalog {
                state,
                level,
                origin,
            })
        };
        match origin {
            Origin::Registry(registry, _) => {
                registry.study(|state, level| look(state, Some(level)))
            }
            Origin::Topic(replay) => look(&lock(&replay.progress).state, None),
            Origin::Nothing => look(&State::default(), None),
        }
    }

    /// The versions that the keys and values of a topic name. Each context has its own ids, so the same id can mean one schema in
    /// a key and another in a value. The part's own subjects come first. With ACLs, the whole default context comes before its
    /// subjects in other contexts.
    pub(super) fn find(
        &self,
        topic: &str,
        wanted: &BTreeSet<(SchemaName, Part)>,
    ) -> Vec<((SchemaName, Part), Found)> {
        self.study(|catalog| {
            let mut all = Vec::new();
            // If there are too many schemas, the values matter more.
            for part in [Part::Value, Part::Key] {
                let subject = part.subject(topic);
                let own = catalog.in_each_context(&subject);
                let is_trusted =
                    |it: &String| !self.has_acls || names::split(it).0 == DEFAULT_CONTEXT;
                let (trusted, others) = own.split_at(own.partition_point(is_trusted));
                // An alias may lead into another context, where the same id means another schema.
                let mut nearest = vec![catalog.state.unaliased(&subject), subject];
                nearest.retain(|it| catalog.shows(it));
                for &(name, _) in wanted.iter().filter(|it| it.1 == part) {
                    if all.len() < CONSOLE_SCHEMAS_MAX {
                        let found = nearest
                            .iter()
                            .find_map(|it| catalog.find_in(it, name))
                            .or_else(|| catalog.find(trusted, name))
                            .or_else(|| catalog.find_in_one_context(others, name));
                        all.extend(found.map(|found| ((name, part), found)));
                    }
                }
            }
            all
        })
    }

    /// The errors of an encoder describe the referenced schemas, so the caller must be allowed to see all of them.
    pub(super) fn parsed_for_encoding(&self, found: &Found) -> Option<Arc<Schema>> {
        if let Origin::Registry(registry, rights) = &self.origin
            && !registry.shows_references(rights, &found.subject, &found.version.content)
        {
            return None;
        }
        self.parsed(found)
    }

    pub(super) fn parsed(&self, found: &Found) -> Option<Arc<Schema>> {
        let (subject, content) = (&found.subject, &found.version.content);
        match &self.origin {
            Origin::Registry(registry, _) => registry.parsed(subject, content).ok(),
            Origin::Topic(replay) => {
                let gather = || Sources::gather(&lock(&replay.progress).state, subject, content);
                replay.parsed.get(content, gather).ok()
            }
            Origin::Nothing => None,
        }
    }
}

impl Catalog<'_> {
    pub(super) fn shows(&self, subject: &str) -> bool {
        match self.origin {
            Origin::Registry(_, rights) => rights(Operation::Describe, subject),
            Origin::Topic(_) | Origin::Nothing => true,
        }
    }

    /// A subject that the visitor may not see has none.
    pub(super) fn versions(&self, subject: &str) -> &[Version] {
        if self.shows(subject) {
            self.state.versions(subject)
        } else {
            &[]
        }
    }

    /// The visible subjects that have this name in their context, beginning with the default context.
    fn in_each_context(&self, name: &str) -> Vec<String> {
        let mut subjects = Vec::new();
        for context in self.state.contexts() {
            let subject = names::within(context, name);
            if subjects.len() < CONSOLE_SCHEMAS_MAX && !self.versions(&subject).is_empty() {
                subjects.push(subject);
            }
        }
        subjects
    }

    /// Looks in the subjects `own`, and then in all of the default context.
    fn find(&self, own: &[String], name: SchemaName) -> Option<Found> {
        let in_own = own.iter().find_map(|subject| self.find_in(subject, name));
        in_own.or_else(|| {
            let id = self.id_in(DEFAULT_CONTEXT, name)?;
            let mut uses = self.state.uses(DEFAULT_CONTEXT, id);
            let (subject, version) = uses.find(|it| self.shows(it.0))?;
            Some(Found {
                subject: subject.clone(),
                version: version.clone(),
            })
        })
    }

    /// `None` if several contexts have the id in these subjects. The tenant of one must not replace the schema of another.
    fn find_in_one_context(&self, subjects: &[String], name: SchemaName) -> Option<Found> {
        let mut all = subjects.iter().filter_map(|it| self.find_in(it, name));
        let first = all.next()?;
        let is_ambiguous = matches!(name, SchemaName::Id(_))
            && all.any(|it| names::split(&it.subject).0 != names::split(&first.subject).0);
        (!is_ambiguous).then_some(first)
    }

    fn find_in(&self, subject: &str, name: SchemaName) -> Option<Found> {
        let id = self.id_in(names::split(subject).0, name)?;
        let version = self.state.uses_in(subject, id).next()?;
        Some(Found {
            subject: subject.into(),
            version: version.clone(),
        })
    }

    fn id_in(&self, context: &str, name: SchemaName) -> Option<i32> {
        match name {
            SchemaName::Id(id) => Some(id),
            SchemaName::Guid(guid) => self.state.ids_of(context, guid).next(),
        }
    }
}

/// The replay of the topic, with the time of its last use. All visitors share it, so a request costs only the new records.
#[derive(Default)]
pub(super) struct Kept(Mutex<Option<(Arc<Replay>, Instant)>>);

#[derive(Default)]
struct Replay {
    progress: Mutex<Progress>,
    parsed: Parsed,
}

#[derive(Default)]
struct Progress {
    state: State,
    topic: Option<TopicId>,
    offset: i64,
    bytes: usize,
}

impl Kept {
    pub(super) fn expire(&self) {
        let limit = Duration::from_millis(CONSOLE_REPLAY_KEPT_MS);
        if let Some(old) = lock(&self.0).take_if(|it| it.1.elapsed() > limit) {
            // Freeing many schemas would delay the probes of the admin thread.
            spawn_blocking(move || drop(old));
        }
    }

    fn read(
        &self,
        cluster: &mut Cluster,
        name: &str,
        has_acls: bool,
    ) -> Result<Source, ClientError> {
        let topic = cluster.topic(name)?;
        let replay = {
            let mut kept = lock(&self.0);
            let replay = kept.take().map(|it| it.0).unwrap_or_default();
            kept.insert((replay, Instant::now())).0.clone()
        };
        let gap = lock(&replay.progress).advance(cluster, &topic)?;
        Ok(Source {
            origin: Origin::Topic(replay),
            has_acls,
            gap,
        })
    }
}

impl Progress {
    /// Reads the new records of the first partition, which is the only one that registries use. It fetches even if there are none,
    /// because only that makes the brokers check the visitor's right. Returns the reason if it stops before the end.
    fn advance(
        &mut self,
        cluster: &mut Cluster,
        topic: &Topic,
    ) -> Result<Option<String>, ClientError> {
        let unavailable = |why: &str| ClientError::Invalid(why.to_owned());
        let deadline = Instant::now() + Duration::from_millis(CONSOLE_SCAN_MS_MAX);
        let log = Extent::read(cluster, topic)?.offsets.remove(&0);
        let log = log.ok_or_else(|| unavailable("it has no leader"))?;
        if self.topic != Some(topic.id) || !(log.start..=log.end).contains(&self.offset) {
            *self = Progress {
                topic: Some(topic.id),
                offset: log.start,
                ..Progress::default()
            };
        }
        let bytes_max = memory::cache_bytes(CONSOLE_REPLAY_MEMORY_SHARE, CONSOLE_REPLAY_BYTES_MAX);
        loop {
            let (from, is_full) = (self.offset, self.bytes >= bytes_max);
            let answer = fetch_from(cluster, topic, 0, if is_full { log.end } else { from })?;
            // An answer without the partition has no refusal, but is no permission either.
            let response: FetchResponse<'_> = answer.read()?;
            if response.responses.iter().all(|it| it.partitions.is_empty()) {
                return Err(unavailable("you have exceeded a quota"));
            }
            each_batch::<ClientError>(&answer, |_, batch| {
                let is_open = self.offset == from || Instant::now() < deadline;
                match is_open && self.bytes < bytes_max {
                    true => self.apply(batch),
                    false => Ok(()),
                }
            })?;
            let (name, offset, end) = (&topic.name, self.offset, log.end);
            if offset >= end {
                return Ok(None);
            } else if is_full {
                return Ok(Some(format!(
                    "Newer schemas are missing: the console reads only the first {bytes_max} bytes of the topic {name}."
                )));
            } else if offset == from || Instant::now() >= deadline {
                return Ok(Some(format!(
                    "Newer schemas are missing: the console has read the topic {name} up to offset {offset} of {end}, and is still reading."
                )));
            }
        }
    }

    fn apply(&mut self, batch: &BatchView<'_>) -> Result<(), ClientError> {
        let header = batch.header();
        let inflated = batch.inflate(CONSOLE_SCAN_BYTES_MAX);
        let inflated = inflated.map_err(|why| {
            ClientError::Invalid(format!("at offset {}, {why}", header.base_offset))
        })?;
        self.bytes += inflated.len();
        for record in batch.records(&inflated).map_while(Result::ok) {
            if !header.attributes.is_control() && batch.offset_of(&record).get() >= self.offset {
                // A registry also ignores the records that it cannot read.
                _ = self.state.apply(
                    &record,
                    batch.offset_of(&record).get(),
                    batch.timestamp_of(&record).0,
                );
            }
        }
        self.offset = self.offset.max(header.next_offset().get());
        Ok(())
    }
}

#[test]
fn a_weaker_admin_port_does_not_open_the_registry() {
    for (admin, registry, expected) in [
        ("", "", true),
        ("PLAINTEXT", "", false),
        ("", "PLAINTEXT", true),
        ("", "SSL", false),
        ("PLAINTEXT", "SASL_PLAINTEXT", false),
        ("SASL_SSL", "SASL_PLAINTEXT", false),
        ("SASL_SSL", "", true),
        ("SASL_SSL", "PLAINTEXT", true),
    ] {
        let scheme = if registry == "SSL" {
            "https://:5"
        } else {
            "http://:5"
        };
        let settings = BrokerConfig::parse(&[
            (
                "listeners",
                "PLAINTEXT://:1,SSL://:2,SASL_PLAINTEXT://:3,SASL_SSL://:4",
            ),
            ("sasl.enabled.mechanisms", "SCRAM-SHA-256"),
            ("ssl.keystore.location", "k"),
            ("ssl.truststore.location", "t"),
            (
                "listener.name.ssl.ssl.client.auth",
                if registry == "SSL" {
                    "required"
                } else {
                    "none"
                },
            ),
            ("ringlog.admin.listener.name", admin),
            ("ringlog.registry.listeners", scheme),
            ("ringlog.registry.listener.name", registry),
        ]);
        assert_eq!(
            admits_visitors(&settings.unwrap().0),
            expected,
            "{admin} {registry}"
        );
    }
}

#[test]
fn with_acls_a_tenant_does_not_replace_a_schema_of_the_default_context() {
    use crate::base::TimestampMs;
    use crate::protocol::records::BatchBuilder;
    use serde_json::json;
    let mut batch = BatchBuilder::new();
    for (subject, version, id) in [
        ("Payment", 1, 1),
        (":.a:t-value", 1, 1),
        (":.a:t-value", 2, 2),
        (":.a:t-value", 3, 3),
        (":.b:t-value", 1, 3),
        ("keyed-value", 1, 4),
        (":.a:t-value", 4, 4),
        (":.b:t-key", 1, 2),
    ] {
        let key = json!({"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1});
        let schema = json!({"type": "fixed", "name": "F", "size": id}).to_string();
        let value = json!({"subject": subject, "version": version, "id": id, "schema": schema, "deleted": false});
        let [key, value] = [key, value].map(|it| it.to_string().into_bytes());
        batch.push(TimestampMs(0), Some(&key), Some(&value), &[]);
    }
    for subject in ["aliased-value", "keyed-key"] {
        let key = json!({"keytype": "CONFIG", "subject": subject, "magic": 0});
        let value = json!({"alias": ":.a:t-value"});
        let [key, value] = [key, value].map(|it| it.to_string().into_bytes());
        batch.push(TimestampMs(0), Some(&key), Some(&value), &[]);
    }
    let (replay, bytes) = (Arc::<Replay>::default(), batch.build().unwrap());
    lock(&replay.progress)
        .apply(&BatchView::first(&bytes).unwrap())
        .unwrap();
    for (has_acls, first) in [(true, "Payment"), (false, ":.a:t-value")] {
        let source = Source {
            origin: Origin::Topic(replay.clone()),
            has_acls,
            gap: None,
        };
        let subjects = |topic: &str, ids: &[(i32, Part)]| {
            let wanted = ids.iter().map(|&(id, part)| (SchemaName::Id(id), part));
            let found = source.find(topic, &wanted.collect());
            Vec::from_iter(found.iter().map(|it| it.1.subject.to_string()))
        };
        let (key, value) = (Part::Key, Part::Value);
        assert_eq!(
            subjects("t", &[(1, value), (2, value), (2, key)]),
            [first, ":.a:t-value", ":.b:t-key"]
        );
        assert_eq!(subjects("t", &[(3, value)]).is_empty(), has_acls);
        assert_eq!(subjects("aliased", &[(1, value)]), [":.a:t-value"]);
        assert_eq!(
            subjects("keyed", &[(4, value), (4, key)]),
            ["keyed-value", ":.a:t-value"]
        );
    }
}
