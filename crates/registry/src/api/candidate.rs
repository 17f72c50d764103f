//! The schema in the body of a request: whether a subject has it, and whether it may follow the subject's versions.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::Value;

use super::Call;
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

pub(super) struct Candidate {
    schema: SchemaInput,
    top_level_fields: Vec<String>,
    /// With the metadata and the rules as they were sent.
    pub sent: Content,
    /// The same after the subject's config and its latest version have added theirs.
    pub completed: Contract,
    /// The hash by which it finds a text that was printed differently, and whether that is the hash of the normalized text.
    hash: (Guid, bool),
}

impl<'a> Call<'a> {
    pub(super) fn candidate(&self, subject: &str, body: Body, origin: Origin) -> Result<Candidate> {
        check_metadata(&body.metadata)?;
        check_rules(&body.rule_set)?;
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
        let unknown = || {
            Error::Invalid(format!(
                "the type {} is none of AVRO, JSON and PROTOBUF",
                short(type_name)
            ))
        };
        let kind = SchemaType::by_name(type_name).ok_or_else(unknown)?;
        let is_normalized = self.request.flag("normalize")
            || self.state.config(subject, "normalize") == Some(&Value::Bool(true));
        let mut references = self.resolve(subject, references, origin)?;
        let schema = Imports::gather(self.state, names::split(subject).0, &references)?.input(
            kind,
            InputText::Sent(text.into()),
            origin,
        )?;
        if is_normalized {
            references.sort_by(|a, b| (&a.subject, a.version).cmp(&(&b.subject, b.version)));
        }
        let completed = contract.completed(latest.map(|it| &it.content.contract), &|name| {
            self.state.config(subject, name).cloned()
        });
        // Clients look a version up by the descriptor that they got for it, in which names and maps are spelled out.
        let is_descriptor = kind == SchemaType::Protobuf && !text.contains([';', '{']);
        let hashes_normalized = is_normalized || is_descriptor;
        let printed: PrintedSchema = self.request.jobs().require(Job::Print {
            schema: schema.clone(),
            is_normalized,
            hashes_normalized,
        })?;
        Ok(Candidate {
            sent: Content::new(type_name, printed.text, references, contract),
            schema,
            top_level_fields: printed.top_level_fields,
            completed,
            hash: (Guid(printed.hash), hashes_normalized),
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
                    "the reference {} names an alias: name the subject itself",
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
                    "the reference {name} leads to version {version} of {target}, which is deleted"
                ))
                .into());
            }
        }
        Ok(references)
    }

    /// The newest version of a subject that is this schema, with a contract that `fits`. It fails if there is no match and a
    /// child died on a version that could be one.
    pub(super) fn find_same(
        &self,
        subject: &str,
        candidate: &Candidate,
        fits: &dyn Fn(&Version) -> bool,
    ) -> Result<Option<&'a Version>> {
        let (versions, sent) = (self.state.versions(subject), &candidate.sent);
        if let Some(found) = versions
            .iter()
            .rfind(|it| it.content.text == sent.text && it.content.has_frame_of(sent) && fits(it))
        {
            return Ok(Some(found));
        }
        // Another registry, or another client's `normalize`, may have printed it differently.
        let ((hash, is_normalized), mut budget) = (candidate.hash, Budget::for_comparisons());
        let sorted = |it: &'_ Content| {
            BTreeSet::from_iter(
                it.references
                    .iter()
                    .map(|it| (it.name.clone(), it.subject.clone(), it.version)),
            )
        };
        let has_frame = |it: &Content| {
            it.has_frame_of(sent)
                || is_normalized && it.type_name == sent.type_name && sorted(it) == sorted(sent)
        };
        let mut failure = None;
        let found = versions.iter().rfind(|it| {
            let content = &it.content;
            let mut reprint = || {
                budget.spend(1).ok()?;
                let sources = Sources::gather(self.state, subject, content).ok()?;
                budget.spend(sources.cost()).ok()?;
                let hashes: Option<[[u8; 16]; 2]> = match sources.input() {
                    Ok(input) => {
                        let output = self.request.jobs().get(Job::Reprint(input))?;
                        output
                            .map_err(|why| failure = Some((it.number, why)))
                            .ok()?
                    }
                    Err(_) => None,
                };
                Some(
                    content
                        .reprints
                        .get_or_init(|| hashes.map(|it| Box::new(it.map(Guid)))),
                )
            };
            let mut reprints = || content.reprints.get().or_else(&mut reprint)?.as_deref();
            has_frame(content)
                && fits(it)
                && reprints().is_some_and(|it| it[usize::from(is_normalized)] == hash)
        });
        match (found, failure) {
            (None, Some((number, why))) => Err(why
                .within(format_args!("version {number} cannot be compared"))
                .into()),
            _ => Ok(found),
        }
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
        Ok(self.request.jobs().require(Job::Compare(Comparison {
            new: candidate.schema.clone(),
            versions,
            is_backward: level.is_backward,
            is_forward: level.is_forward,
            objections,
        }))?)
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
