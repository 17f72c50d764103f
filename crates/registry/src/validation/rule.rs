//! The rule for the keys or the values of a topic, and the schemas that it allows.

use std::sync::Arc;

use crate::content::Content;
use crate::names::{self, DEFAULT_CONTEXT};
use crate::schemas::wire::{KEY_HEADER, SchemaName, VALUE_HEADER};
use crate::state::State;
use crate::strategy::Strategy;

pub(super) struct Rule {
    pub part: &'static str,
    pub header: &'static [u8],
    /// `TOPIC-key` or `TOPIC-value`, whose config has the rule.
    pub subject: String,
    pub strategy: Strategy,
    pub is_strict: bool,
    /// What a record-name strategy puts before the record's name.
    prefix: String,
}

/// A version that is not deleted.
pub(super) struct Live {
    pub subject: String,
    pub id: i32,
    pub content: Arc<Content>,
}

impl Rule {
    pub(super) fn all_of(state: &State, topic: &str) -> Vec<Rule> {
        let rule = |(part, header)| {
            let subject = format!("{topic}-{part}");
            let is_strict = state.validation(&subject)? == "STRICT";
            let strategy = Strategy::of(state, &subject);
            Some(Rule {
                part,
                header,
                subject,
                strategy,
                is_strict,
                prefix: match strategy {
                    Strategy::TopicRecord => format!("{topic}-"),
                    Strategy::Topic | Strategy::Record => String::new(),
                },
            })
        };
        [("key", KEY_HEADER), ("value", VALUE_HEADER)]
            .into_iter()
            .filter_map(rule)
            .collect()
    }

    /// The schema that a record names. With a record-name strategy, only that schema tells the subject, so the caller must still check
    /// [`Rule::has_record_subject`].
    pub(super) fn find(&self, state: &State, name: SchemaName) -> Option<Live> {
        if self.strategy == Strategy::Topic {
            return live_under(state, &self.subject, name);
        }
        let mut all = live_in_default_context(state, name);
        all.next().map(|(subject, id, content)| Live {
            subject: subject.to_owned(),
            id,
            content: content.clone(),
        })
    }

    pub(super) fn record_subject(&self, record_name: &str) -> String {
        format!("{}{record_name}", self.prefix)
    }

    pub(super) fn has_record_subject(
        &self,
        state: &State,
        name: SchemaName,
        record_name: &str,
    ) -> bool {
        // In another context, the same ID is another schema.
        live_under(state, &self.record_subject(record_name), name)
            .is_some_and(|it| names::split(&it.subject).0 == DEFAULT_CONTEXT)
    }

    /// The same for a schema that cannot be parsed, so that its record may have any name.
    pub(super) fn may_have_record_subject(&self, state: &State, name: SchemaName) -> bool {
        live_in_default_context(state, name).any(|it| it.0.starts_with(&self.prefix))
    }
}

/// If the subject is an alias, its own versions count too: a running producer still uses the ID that it has looked up before.
fn live_under(state: &State, subject: &str, name: SchemaName) -> Option<Live> {
    let live = |subject: &str| {
        let with_id = |id| state.uses_in(subject, id).find(|it| !it.is_deleted);
        let version = match name {
            SchemaName::Id(id) => with_id(id),
            SchemaName::Guid(guid) => state
                .ids_of(names::split(subject).0, guid)
                .find_map(with_id),
        }?;
        Some(Live {
            subject: subject.to_owned(),
            id: version.id,
            content: version.content.clone(),
        })
    };
    live(&state.unaliased(subject)).or_else(|| live(subject))
}

fn live_in_default_context(
    state: &State,
    name: SchemaName,
) -> impl Iterator<Item = (&str, i32, &Arc<Content>)> {
    let ids = match name {
        SchemaName::Id(id) => vec![id],
        SchemaName::Guid(guid) => state.ids_of(DEFAULT_CONTEXT, guid).collect(),
    };
    let uses = ids
        .into_iter()
        .flat_map(|id| state.uses(DEFAULT_CONTEXT, id));
    uses.filter(|it| !it.1.is_deleted)
        .map(|(subject, version)| (&**subject, version.id, &version.content))
}
