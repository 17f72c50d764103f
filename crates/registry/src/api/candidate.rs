//! The schema in the body of a request, and whether it may follow the subject's versions. [`lookup`](super::lookup) finds it among them.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::Deserialize;
use serde_json::Value;

use super::{Call, Nature};
use crate::access::Operation;
use crate::content::{Content, Reference};
use crate::contract::{Contract, check_metadata, check_rules};
use crate::fault::{self, Fault, Result};
use crate::job::{Comparison, InputText, Job, PrintedSchema, SchemaInput};
use crate::limits::REFERENCES_MAX;
use crate::names;
use crate::schemas::limits::FINDINGS_MAX;
use crate::schemas::wire::Guid;
use crate::schemas::{Budget, Error, Origin, SchemaType, short};
use crate::sources::{Imports, Sources};
use crate::state::Version;

/// The property that lists the names which no field may have.
const RESERVED: &str = "confluent:reserved";

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Body {
    #[serde(default)]
    pub schema: Value,
    schema_type: Option<String>,
    references: Option<Vec<Reference>>,
    #[serde(default)]
    metadata: Value,
    #[serde(default)]
    rule_set: Value,
    pub id: Option<i32>,
    pub version: Option<i32>,
}

/// The schema of a request, before it is parsed.
pub(super) struct Submission {
    /// With the text, the references, the metadata and the rules as they were sent.
    pub sent: Arc<Content>,
    /// The contract after the subject's config and its latest version have added theirs.
    pub completed: Contract,
    /// Invalid metadata or rules still find a version that another registry has stored with them.
    contract_error: Option<Fault>,
    pub is_normalized: bool,
    /// False for a lookup, which stores nothing.
    may_be_stored: bool,
}

impl Submission {
    pub(super) fn has_contract_of(&self, version: &Version) -> bool {
        let stored = &version.content.contract;
        self.sent.contract.finds(stored) || self.completed.finds(stored)
    }

    pub(super) fn kind(&self) -> Result<SchemaType> {
        self.sent.kind().ok_or_else(|| {
            let name = short(&self.sent.type_name);
            Error::Invalid(format!("the type {name} is not AVRO, JSON or PROTOBUF")).into()
        })
    }
}

/// The schema of a request, after it is parsed and printed.
pub(super) struct Candidate {
    pub schema: SchemaInput,
    top_level_fields: Vec<String>,
    /// With the metadata and the rules as they were sent.
    pub printed: Content,
    pub completed: Contract,
    /// The hash by which it finds a text that was printed differently, and whether that is the hash of the normalized text.
    pub hash: (Guid, bool),
    /// The reason why the printed text must not be stored.
    pub read_back_error: Option<Error>,
}

impl<'a> Call<'a> {
    pub(super) fn submission(&self, subject: &str, body: Body) -> Result<Submission> {
        let checked = check_metadata(&body.metadata).and_then(|()| check_rules(&body.rule_set));
        let (contract, latest) = (
            Contract::new(Some(body.metadata), Some(body.rule_set)),
            self.state.latest(subject),
        );
        let (type_name, text, references) = match (&body.schema, latest) {
            (Value::String(text), _) => (
                body.schema_type.as_deref().filter(|it| !it.is_empty()),
                &**text,
                body.references.unwrap_or_default(),
            ),
            // That is how clients change only the metadata or the rules.
            (Value::Null, Some(Version { content, .. })) if !contract.is_empty() => (
                Some(&*content.type_name),
                &*content.text,
                content.references.to_vec(),
            ),
            (Value::Null, _) => {
                return Err(Error::Invalid(
                    r#"the schema is empty: send its text as {"schema": TEXT}"#.to_owned(),
                )
                .into());
            }
            _ => {
                return Err(Fault::new(
                    fault::MALFORMED,
                    "\"schema\" must be a string that holds the schema's text",
                ));
            }
        };
        let type_name = type_name.unwrap_or(SchemaType::Avro.name());
        // This checks the caller's rights. The references stay as they were sent, because a stored one may have the version -1.
        self.resolve(subject, references.clone(), Origin::Stored)?;
        let completed = contract.completed(latest.map(|it| &it.content.contract), &|name| {
            self.state.config(subject, name).cloned()
        });
        Ok(Submission {
            sent: Arc::new(Content::new(
                type_name,
                text.to_owned(),
                references,
                contract,
            )),
            completed,
            contract_error: checked.err(),
            is_normalized: self.request.flag("normalize")
                || self.state.config(subject, "normalize") == Some(&Value::Bool(true)),
            may_be_stored: self.request.is_check || self.request.nature != Nature::Read,
        })
    }

    pub(super) fn candidate(
        &self,
        subject: &str,
        submission: &Submission,
        origin: Origin,
    ) -> Result<Candidate> {
        if let Some(why) = &submission.contract_error {
            return Err(why.clone());
        }
        let (sent, kind, is_normalized) = (
            &submission.sent,
            submission.kind()?,
            submission.is_normalized,
        );
        let mut references = self.resolve(subject, sent.references.to_vec(), origin)?;
        // The order decides between references that define the same name, so the parser gets the order that is stored.
        if is_normalized {
            references.sort_by(|a, b| (&a.subject, a.version).cmp(&(&b.subject, b.version)));
        }
        let imports = Imports::gather(self.state, names::split(subject).0, &references)?;
        let schema = imports.input(kind, InputText::Stored(sent.clone()), origin)?;
        // Clients look a version up by the descriptor that they got for it, in which names and maps are spelled out.
        let is_descriptor = kind == SchemaType::Protobuf && !sent.text.contains([';', '{']);
        let hashes_normalized = is_normalized || is_descriptor;
        let printed: PrintedSchema = self.request.jobs().require(Job::Print {
            schema: schema.clone(),
            is_normalized,
            hashes_normalized,
            may_be_stored: submission.may_be_stored,
        })?;
        Ok(Candidate {
            printed: Content::new(kind.name(), printed.text, references, sent.contract.clone()),
            schema,
            top_level_fields: printed.top_level_fields,
            completed: submission.completed.clone(),
            hash: (Guid(printed.hash), hashes_normalized),
            read_back_error: printed.read_back_error,
        })
    }

    /// Checks the caller's rights on each reference, and replaces the version -1 by the latest.
    fn resolve(
        &self,
        subject: &str,
        mut references: Vec<Reference>,
        origin: Origin,
    ) -> Result<Vec<Reference>> {
        if references.len() > REFERENCES_MAX {
            return Err(
                Error::TooLarge(format!("it has more than {REFERENCES_MAX} references")).into(),
            );
        }
        for reference in &mut references {
            let target = names::within(names::split(subject).0, &reference.subject);
            self.demand(Operation::Describe, &target)?;
            if origin == Origin::New && self.state.unaliased(&target) != target {
                let why = format!(
                    "the reference {} points to an alias: use the subject itself",
                    short(&reference.name)
                );
                return Err(Error::Invalid(why).into());
            }
            if reference.version == -1 {
                reference.version = self.state.latest(&target).map_or(-1, |it| it.number);
            }
            if origin == Origin::New
                && self
                    .state
                    .version(&target, reference.version)
                    .is_some_and(|it| it.is_deleted)
            {
                let (name, target, version) =
                    (short(&reference.name), short(&target), reference.version);
                return Err(Error::Invalid(format!(
                    "the reference {name} points to version {version} of {target}, which is deleted"
                ))
                .into());
            }
        }
        self.viewer().demand_references(subject, &references)?;
        Ok(references)
    }

    /// The reasons why a schema may not follow a subject's versions, or just this one.
    pub(super) fn objections(
        &self,
        subject: &str,
        candidate: &Candidate,
        only: Option<&'a Version>,
    ) -> Result<Vec<String>> {
        let level = self.level_of(subject);
        let group = self
            .state
            .config(subject, "compatibilityGroup")
            .and_then(Value::as_str);
        let is_in_group = |it: &&Version| {
            group.is_none_or(|name| {
                it.content.contract.property(name) == candidate.completed.property(name)
            })
        };
        let earlier = only
            .map_or(self.state.versions(subject), std::slice::from_ref)
            .iter()
            .rev();
        let earlier = earlier
            .filter(|it| only.is_some() || !it.is_deleted)
            .filter(is_in_group);
        // The budget leaves out the versions that the job could not reach.
        let (mut versions, mut budget) = (Vec::new(), Budget::for_comparisons());
        for version in earlier.take(level.versions()) {
            let old = Sources::gather(self.state, subject, &version.content).and_then(|it| {
                budget.spend(it.cost())?;
                Ok((it.input()?, it.cost()))
            });
            let is_last = old.is_err();
            versions.push((version.number, old));
            if is_last {
                break;
            }
        }
        let objections = self.reserved_names(subject, candidate);
        if versions.is_empty() {
            return Ok(objections);
        }
        let compared = Vec::from_iter(versions.iter().map(|it| it.0));
        let found = self.request.jobs().require(Job::Compare(Comparison {
            new: candidate.schema.clone(),
            versions,
            is_backward: level.is_backward,
            is_forward: level.is_forward,
            objections,
        }));
        self.redacted(subject, &compared, found.map_err(Fault::from))
    }

    fn reserved_names(&self, subject: &str, candidate: &Candidate) -> Vec<String> {
        if self.state.config(subject, "validateFields") != Some(&Value::Bool(true)) {
            return Vec::new();
        }
        let names = |it: &Contract| {
            BTreeSet::from_iter(
                it.property(RESERVED)
                    .unwrap_or_default()
                    .split(',')
                    .map(|it| it.trim().to_owned())
                    .filter(|it| !it.is_empty()),
            )
        };
        let (reserved, before) = (
            names(&candidate.completed),
            self.state
                .latest(subject)
                .map(|it| names(&it.content.contract))
                .unwrap_or_default(),
        );
        let removed = before.difference(&reserved).map(|it| format!("RESERVED_FIELD_REMOVED: the new schema has the reserved field {} removed from its metadata", short(it)));
        let used = candidate
            .top_level_fields
            .iter()
            .filter(|it| reserved.contains(*it));
        let used = used.map(|it| format!("RESERVED_FIELD_USED: a field of the new schema conflicts with the reserved field {}", short(it)));
        removed.chain(used).take(FINDINGS_MAX).collect()
    }
}
