//! The routes. [`Call::decide`] is pure: it gives the answer to a request, and the records that must be in the topic before it.

mod candidate;
mod delete;
mod lookup;
mod read;
mod register;
mod request;
pub(crate) mod settings;
#[cfg(test)]
mod tests;

use serde_json::json;

use crate::access::Operation;
use crate::fault::{self, Fault, Result};
use crate::job::{Job, JobKey};
use crate::names;
use crate::record::{Entry, Kind};
use crate::schemas::{SchemaType, short};
use crate::state::State;
pub use crate::visibility::Rights;
use crate::visibility::{Viewer, denial_of_hidden};
pub use request::Request;
pub use settings::Level;

pub struct Call<'a> {
    pub state: &'a State,
    pub rights: &'a Rights<'a>,
    pub request: &'a Request,
    /// The level of subjects for which no config has one.
    pub level: Level,
    pub cluster_id: &'a str,
    /// The topics that this process writes without schemas, beside Kafka's internal ones.
    pub own_topics: &'a [String],
}

#[derive(Debug)]
pub struct Outcome {
    pub body: String,
    pub(crate) records: Vec<Entry>,
}

impl Outcome {
    fn of(body: impl ToString) -> Outcome {
        Outcome {
            body: body.to_string(),
            records: Vec::new(),
        }
    }

    fn after(records: Vec<Entry>, body: impl ToString) -> Outcome {
        Outcome {
            body: body.to_string(),
            records,
        }
    }

    /// A record that the replay ignores would never confirm its change, and would still replace its key in a compaction.
    fn checked(self) -> Result<Outcome> {
        match self.records.iter().try_for_each(Entry::check_readable) {
            Ok(()) => Ok(self),
            Err(why) => Err(Fault::new(
                fault::INVALID_SCHEMA,
                format_args!(
                    "Invalid metadata or rules: their stored form could not be read again: {}",
                    short(&why.to_string())
                ),
            )),
        }
    }
}

pub(crate) enum Attempt {
    Decided(Result<Outcome>),
    /// Run these jobs, add their results to the request, and try again.
    Needs(Vec<(JobKey, Job)>),
}

type Handler = fn(&Call<'_>) -> Result<Outcome>;

/// What a request needs from the service around it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Nature {
    /// Its answer never changes once it is a success, so it needs no look at the end of the topic.
    Lasting,
    Read,
    /// With its name in the audit log.
    Change(&'static str),
}

/// In a path, `*` stands for a subject or an id, and `#` for a version.
const ROUTES: &[(&str, &str, Nature, Handler)] = {
    use Nature::{Change, Lasting, Read};
    &[
        ("GET", "schemas/ids/*", Lasting, |it| it.by_id()),
        (
            "POST",
            "subjects/*/versions",
            Change("RegisterSchema"),
            |it| it.register(),
        ),
        ("POST", "subjects/*", Read, |it| it.look_up()),
        ("GET", "subjects/*/versions/#", Read, |it| it.version()),
        ("GET", "schemas/guids/*", Lasting, |it| it.by_guid()),
        ("GET", "schemas/guids/*/ids", Read, |it| it.ids_of_guid()),
        ("GET", "schemas/ids/*/schema", Lasting, |it| it.text_by_id()),
        ("GET", "schemas/ids/*/subjects", Read, |it| {
            it.subjects_of_id()
        }),
        ("GET", "schemas/ids/*/versions", Read, |it| {
            it.versions_of_id()
        }),
        ("GET", "schemas", Read, |it| it.schemas()),
        ("GET", "schemas/types", Lasting, |_| {
            Ok(Outcome::of(json!(SchemaType::ALL.map(SchemaType::name))))
        }),
        ("GET", "subjects", Read, |it| it.subjects()),
        ("DELETE", "subjects/*", Change("DeleteSubject"), |it| {
            it.delete_subject()
        }),
        ("GET", "subjects/*/metadata", Read, |it| it.by_metadata()),
        ("GET", "subjects/*/versions", Read, |it| it.versions()),
        (
            "DELETE",
            "subjects/*/versions/#",
            Change("DeleteSchemaVersion"),
            |it| it.delete_version(),
        ),
        ("GET", "subjects/*/versions/#/schema", Read, |it| {
            it.text_of_version()
        }),
        ("GET", "subjects/*/versions/#/referencedby", Read, |it| {
            it.referrers()
        }),
        ("POST", "compatibility/subjects/*/versions", Read, |it| {
            it.check()
        }),
        ("POST", "compatibility/subjects/*/versions/#", Read, |it| {
            it.check()
        }),
        ("GET", "config", Read, |it| it.config()),
        ("GET", "config/*", Read, |it| it.config()),
        ("PUT", "config", Change("AlterSchemaConfig"), |it| {
            it.set_config()
        }),
        ("PUT", "config/*", Change("AlterSchemaConfig"), |it| {
            it.set_config()
        }),
        ("DELETE", "config", Change("DeleteSchemaConfig"), |it| {
            it.unset(Kind::Config)
        }),
        ("DELETE", "config/*", Change("DeleteSchemaConfig"), |it| {
            it.unset(Kind::Config)
        }),
        ("GET", "mode", Read, |it| it.mode()),
        ("GET", "mode/*", Read, |it| it.mode()),
        ("PUT", "mode", Change("AlterSchemaMode"), |it| it.set_mode()),
        ("PUT", "mode/*", Change("AlterSchemaMode"), |it| {
            it.set_mode()
        }),
        ("DELETE", "mode", Change("DeleteSchemaMode"), |it| {
            it.unset(Kind::Mode)
        }),
        ("DELETE", "mode/*", Change("DeleteSchemaMode"), |it| {
            it.unset(Kind::Mode)
        }),
        ("GET", "contexts", Read, |it| it.contexts()),
        (
            "DELETE",
            "contexts/*",
            Change("DeleteSchemaContext"),
            |it| it.delete_context(),
        ),
        ("GET", "", Lasting, |_| Ok(Outcome::of("{}"))),
        ("POST", "", Lasting, |_| Ok(Outcome::of("{}"))),
        ("GET", "v1/metadata/id", Lasting, |it| {
            let clusters = json!({"kafka-cluster": it.cluster_id, "schema-registry-cluster": "schema-registry"});
            Ok(Outcome::of(
                json!({"id": it.cluster_id, "scope": {"path": [], "clusters": clusters}}),
            ))
        }),
        ("GET", "v1/metadata/version", Lasting, |_| {
            Ok(Outcome::of(
                json!({"version": env!("CARGO_PKG_VERSION"), "commitId": "ringlog"}),
            ))
        }),
    ]
};

impl Call<'_> {
    /// Parses schemas in this process, without limits on memory. The service uses [`Call::attempt`] instead.
    pub fn decide(&self) -> Result<Outcome> {
        loop {
            match self.attempt() {
                Attempt::Decided(outcome) => return outcome,
                Attempt::Needs(jobs) => {
                    for (key, job) in jobs {
                        self.request.jobs().insert(key, &job, job.run());
                    }
                }
            }
        }
    }

    pub(crate) fn attempt(&self) -> Attempt {
        let outcome = (self.request.handler)(self);
        let jobs = self.request.jobs().take_missing();
        if jobs.is_empty() {
            Attempt::Decided(outcome.and_then(Outcome::checked))
        } else {
            Attempt::Needs(jobs)
        }
    }

    /// The subject in the path, or the one that it is an alias of. The caller must have this permission on it.
    fn subject(&self, operation: Operation) -> Result<String> {
        let named = self.request.scope();
        let subject = self.state.unaliased(&named);
        if subject != named && !(self.rights)(operation, &subject) {
            // Only a caller who may see the alias learns that it is one.
            if !self.may_see(&named) {
                self.demand(operation, &named)?;
            }
            let what = format!("the subject for which {} is an alias", short(&named));
            return Err(denial_of_hidden(operation, &subject, &what));
        }
        self.demand(operation, &subject).map(|()| subject)
    }

    fn demand(&self, operation: Operation, scope: &str) -> Result<()> {
        if (self.rights)(operation, scope) {
            return Ok(());
        }
        let (name, topic) = (short(scope), names::topic_of(scope));
        let message = match (names::split(scope).1, topic) {
            ("", _) => format!("You lack the permission {operation:?} on the cluster"),
            (_, Some((topic, _))) => format!(
                "You lack the permission {operation:?} on the subject {name}, or on the topic {topic}"
            ),
            _ => format!("You lack the permission {operation:?} on the subject {name}"),
        };
        Err(Fault {
            denied: Some((operation, scope.to_owned())),
            ..Fault::new(fault::FORBIDDEN, message)
        })
    }

    fn may_see(&self, subject: &str) -> bool {
        self.viewer().may_see(subject)
    }
}

impl<'a> Call<'a> {
    fn viewer(&self) -> Viewer<'a> {
        Viewer {
            state: self.state,
            rights: self.rights,
            has_acls: self.request.has_acls,
        }
    }

    /// Replaces the messages of a comparison with these versions if they could describe a schema that the caller may not see.
    fn redacted(
        &self,
        subject: &str,
        compared: &[i32],
        objections: Result<Vec<String>>,
    ) -> Result<Vec<String>> {
        const HIDDEN: &str = "to see the reasons, you need the permission Describe on all subjects that the earlier versions reference";
        let has_hidden = |number: &i32| {
            let version = self.state.version(subject, *number);
            let references = version
                .into_iter()
                .flat_map(|it| &it.content.references[..]);
            self.viewer()
                .hidden_reference(subject, references)
                .is_some()
        };
        if objections.as_ref().is_ok_and(Vec::is_empty) || !compared.iter().any(has_hidden) {
            return objections;
        }
        match objections {
            Ok(_) => Ok(vec![HIDDEN.to_owned()]),
            Err(fault) => Err(Fault::new(
                fault.code,
                format_args!("The schema cannot be compared: {HIDDEN}"),
            )),
        }
    }
}
