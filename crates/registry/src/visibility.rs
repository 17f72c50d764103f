//! What one caller may learn about schemas. A schema is reached not only by its subject, but also by its ID or GUID, through a
//! context, and through the references of another schema. None of these ways may lead past an ACL.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::access::{Access, CLUSTER, Operation, ResourceType};
use crate::content::Reference;
use crate::fault::{self, Fault, Result};
use crate::limits::REFERENCES_MAX;
use crate::names::{self, DEFAULT_CONTEXT};
use crate::schemas::short;
use crate::schemas::wire::{Guid, SchemaName};
use crate::state::{State, Version};

/// A subject's ACLs are stored for a topic whose name is this prefix plus the subject. No real topic has a slash, and Kafka's controllers
/// would refuse a new type of resource.
const SUBJECTS: &str = "/subjects/";

/// Says whether the caller may do this with a subject, or with the scope of a context.
pub type Rights<'a> = dyn Fn(Operation, &str) -> bool + 'a;

/// True if the ACLs allow an operation on a subject. A subject such as `orders-value` also has the ACLs of its topic.
pub(crate) fn allows(access: &Access, operation: Operation, subject: &str) -> bool {
    match names::topic_of(subject) {
        _ if !access.is_controlled() => true,
        Some((topic, _)) => access.shows_as_any(
            operation,
            ResourceType::Topic,
            &[&format!("{SUBJECTS}{subject}"), topic],
        ),
        None if names::split(subject).1.is_empty() => {
            access.shows(operation, ResourceType::Cluster, CLUSTER)
        }
        None => access.shows(
            operation,
            ResourceType::Topic,
            &format!("{SUBJECTS}{subject}"),
        ),
    }
}

/// A denial that does not name the subject, because the caller may not see it. Only the audit log has the name.
pub(crate) fn denial_of_hidden(operation: Operation, subject: &str, what: &str) -> Fault {
    Fault {
        denied: Some((operation, subject.to_owned())),
        ..Fault::new(
            fault::FORBIDDEN,
            format_args!("You lack the permission {operation:?} on {what}"),
        )
    }
}

/// The registry's state as one caller sees it.
#[derive(Clone, Copy)]
pub(crate) struct Viewer<'a> {
    pub state: &'a State,
    pub rights: &'a Rights<'a>,
    /// False if the broker has no authorizer, so that every caller may write to every context.
    pub has_acls: bool,
}

impl<'a> Viewer<'a> {
    pub(crate) fn may_see(self, subject: &str) -> bool {
        (self.rights)(Operation::Describe, subject)
    }

    pub(crate) fn may_see_context(self, context: &str) -> bool {
        let scope = names::within(context, "");
        context == DEFAULT_CONTEXT
            || self.may_see(&scope)
            || self.state.subjects_in(&scope).any(|it| self.may_see(it.0))
    }

    /// The context of the ID that a record of this subject has.
    ///
    /// Without ACLs, another context that has this subject and this ID takes precedence over the default context, as in Confluent's
    /// registry. With ACLs, that would let the tenant of any context replace the schemas of other users' records.
    pub(crate) fn context_of_id(self, subject: &'a str, id: i32) -> Result<&'a str> {
        let (state, own) = (self.state, names::split(subject).0);
        let found = state.context_of_id(subject, id);
        if found == own || !self.has_acls {
            return Ok(found);
        }
        if state.uses(own, id).any(|it| self.may_see(it.0)) {
            return Ok(own);
        }
        let mut others = state.contexts().filter(|context| {
            let subject = names::within(context, subject);
            state.uses_in(&subject, id).next().is_some() && self.may_see(&subject)
        });
        match (others.next(), others.next()) {
            (Some(first), Some(second)) => Err(Fault::new(
                fault::NO_SCHEMA,
                format_args!(
                    "Schema {id} not found in the default context. The contexts {} and {} both have it under the subject {}: \
                     name the context, or make the subject an alias",
                    short(first),
                    short(second),
                    short(subject)
                ),
            )),
            (only, _) => Ok(only.unwrap_or(own)),
        }
    }

    /// The versions that have a GUID, those that a record of this subject most likely means first. Equal texts have the same GUID in
    /// every context, but their references lead to different schemas.
    pub(crate) fn uses_of_guid(
        self,
        subject: &str,
        guid: Guid,
    ) -> impl Iterator<Item = (&'a Arc<str>, &'a Version)> + use<'a> {
        let (state, own) = (self.state, names::split(subject).0);
        let mut ids = state.ids_of_guid(subject, guid);
        if self.has_acls {
            ids.sort_by_key(|(context, _)| *context != own);
        }
        ids.into_iter()
            .flat_map(move |(context, id)| state.uses(context, id))
    }

    /// A visible version with the schema that a record of this subject names.
    pub(crate) fn named(
        self,
        subject: &str,
        name: SchemaName,
    ) -> Result<Option<(Arc<str>, Version)>> {
        let is_visible = |it: &(&Arc<str>, &Version)| self.may_see(it.0);
        let found = match name {
            SchemaName::Id(id) => {
                let holder = self.state.holder(subject, id);
                let context = self.context_of_id(&holder, id)?;
                self.state.uses(context, id).find(is_visible)
            }
            SchemaName::Guid(guid) => self
                .uses_of_guid(&self.state.unaliased(subject), guid)
                .find(is_visible),
        };
        Ok(found.map(|(subject, version)| (subject.clone(), version.clone())))
    }

    /// A subject that the caller may not see, and to which these references of a subject lead, directly or through other schemas.
    pub(crate) fn hidden_reference<'r>(
        self,
        subject: &str,
        references: impl IntoIterator<Item = &'r Reference>,
    ) -> Option<String> {
        if !self.has_acls {
            return None;
        }
        let target = |referrer: &str, it: &Reference| {
            (
                names::within(names::split(referrer).0, &it.subject),
                it.version,
            )
        };
        let mut seen = BTreeSet::from_iter(references.into_iter().map(|it| target(subject, it)));
        let mut open = Vec::from_iter(seen.iter().cloned());
        while let Some((subject, number)) = open.pop() {
            if !self.may_see(&subject) {
                return Some(subject);
            }
            // Such a schema cannot be parsed, so no response reveals its references.
            if seen.len() > REFERENCES_MAX {
                continue;
            }
            let version = self.state.referenced(&subject, number);
            let further = version
                .into_iter()
                .flat_map(|it| &it.content.references[..]);
            let further = further.map(|it| target(&subject, it));
            open.extend(further.filter(|it| seen.insert(it.clone())));
        }
        None
    }

    /// Parser errors, converted records and resolved texts all reveal the schemas that a schema references.
    pub(crate) fn demand_references(self, subject: &str, references: &[Reference]) -> Result<()> {
        let what = "a subject that the schema refers to";
        match self.hidden_reference(subject, references) {
            Some(hidden) => Err(denial_of_hidden(Operation::Describe, &hidden, what)),
            None => Ok(()),
        }
    }
}
