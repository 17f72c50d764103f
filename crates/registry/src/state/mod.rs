//! What the records of the topic add up to, and the questions that requests ask of it. [`replay`] changes it.

mod replay;
mod size;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Included, Unbounded};
use std::sync::Arc;

use serde_json::{Map, Value};

pub use crate::content::Version;
use crate::names::{self, ALL_CONTEXTS, DEFAULT_CONTEXT};
use crate::record::{Entry, Key, Kind};
use crate::schemas::wire::{Guid, SchemaName};
use crate::text::Packer;
pub use replay::Ignored;

#[derive(Default, Debug)]
pub struct State {
    /// The versions of each subject, in order. None is without any.
    subjects: BTreeMap<Arc<str>, Vec<Version>>,
    contexts: BTreeMap<Box<str>, Context>,
    /// The fields of each config and mode, also those that this registry does not know.
    settings: BTreeMap<Key, Fields>,
    /// Each version that another one refers to, with that one.
    references: BTreeSet<(Place, Place)>,
    /// The spellings of a key that have a record, unless that is only the usual one of a key with a value here. Compaction
    /// compares bytes, so a deletion needs a tombstone for each.
    spellings: BTreeMap<Key, Vec<Box<[u8]>>>,
    /// The records that are ignored because their id has another schema, each with that id.
    rivals: BTreeMap<Place, i32>,
    /// The same as they are in the topic.
    rival_records: BTreeMap<Place, Entry>,
    /// The highest offset that a key of Redpanda has named.
    last_claim: Option<i64>,
    packer: Packer,
    /// The estimated memory of all versions and settings.
    pub(crate) stored_bytes: usize,
    /// Counts the changes of configs.
    pub(crate) config_changes: u64,
}

pub type Fields = Map<String, Value>;

/// A subject and the number of a version.
pub type Place = (Arc<str>, i32);

#[derive(Default, Debug)]
struct Context {
    /// Each id with each version that has it.
    uses: BTreeSet<(i32, Place)>,
    guids: BTreeSet<(Guid, i32)>,
    highest_id: i32,
    /// The highest id that has a record of its own, and so survives the compaction of its schema.
    kept_id: i32,
    /// True if the context has a record of its own.
    is_declared: bool,
}

fn first_place() -> Place {
    (Arc::default(), i32::MIN)
}

impl State {
    /// The subjects whose full names begin like this, with their versions.
    pub fn subjects<'a>(
        &'a self,
        prefix: &'a str,
    ) -> impl Iterator<Item = (&'a Arc<str>, &'a [Version])> {
        let from = self.subjects.range::<str, _>((Included(prefix), Unbounded));
        from.take_while(move |it| it.0.starts_with(prefix))
            .map(|(name, versions)| (name, &versions[..]))
    }

    /// The subjects that the settings of this scope are for.
    pub(crate) fn subjects_in<'a>(
        &'a self,
        scope: &'a str,
    ) -> impl Iterator<Item = (&'a Arc<str>, &'a [Version])> {
        let (context, name) = names::split(scope);
        let is_all = scope == ALL_CONTEXTS;
        let all = self
            .subjects(if is_all { "" } else { scope })
            .take(if name.is_empty() { usize::MAX } else { 1 });
        all.filter(move |it| {
            is_all || **it.0 == *scope || name.is_empty() && names::split(it.0).0 == context
        })
    }

    pub fn versions(&self, subject: &str) -> &[Version] {
        self.subjects.get(subject).map_or(&[], |it| it)
    }

    pub fn version(&self, subject: &str, number: i32) -> Option<&Version> {
        let versions = self.versions(subject);
        versions.get(
            versions
                .binary_search_by_key(&number, |it| it.number)
                .ok()?,
        )
    }

    pub fn latest(&self, subject: &str) -> Option<&Version> {
        self.versions(subject).iter().rfind(|it| !it.is_deleted)
    }

    /// The version that a reference leads to. Other registries have stored -1, which means the latest version.
    pub(crate) fn referenced(&self, subject: &str, number: i32) -> Option<&Version> {
        let latest = || self.latest(subject).filter(|_| number == -1);
        self.version(subject, number).or_else(latest)
    }

    /// The versions that have an id.
    pub fn uses(
        &self,
        context: &str,
        id: i32,
    ) -> impl Iterator<Item = (&Arc<str>, &Version)> + use<'_> {
        self.uses_from(context, id, first_place())
    }

    /// Those in one subject.
    pub fn uses_in<'a>(&'a self, subject: &'a str, id: i32) -> impl Iterator<Item = &'a Version> {
        let uses = self.uses_from(names::split(subject).0, id, (subject.into(), i32::MIN));
        uses.take_while(move |it| **it.0 == *subject).map(|it| it.1)
    }

    fn uses_from(
        &self,
        context: &str,
        id: i32,
        first: Place,
    ) -> impl Iterator<Item = (&Arc<str>, &Version)> + use<'_> {
        let uses = self
            .contexts
            .get(context)
            .map(|it| it.uses.range((id, first)..));
        let uses = uses.into_iter().flatten().take_while(move |it| it.0 == id);
        uses.filter_map(|(_, (subject, number))| Some((subject, self.version(subject, *number)?)))
    }

    /// The context whose ids a record of this subject has: the subject's own, unless it names none and only another one has the
    /// subject with this id.
    pub(crate) fn context_of_id<'a>(&'a self, subject: &'a str, id: i32) -> &'a str {
        let has_it = |context: &&str| {
            self.uses_in(&names::within(context, subject), id)
                .next()
                .is_some()
        };
        let is_open = !subject.is_empty() && !subject.starts_with(":.");
        is_open
            .then(|| self.contexts().find(has_it))
            .flatten()
            .unwrap_or(names::split(subject).0)
    }

    /// The contexts and ids that have a GUID. Their references may lead to different schemas, so those of this subject come first.
    pub(crate) fn ids_of_guid(&self, subject: &str, guid: Guid) -> Vec<(&str, i32)> {
        let mut all = Vec::from_iter(
            self.contexts()
                .flat_map(|context| self.ids_of(context, guid).map(move |id| (context, id))),
        );
        all.sort_by_key(|(context, id)| {
            let name = names::within(context, subject);
            (
                names::split(&name).0 != *context,
                self.uses_in(&name, *id).next().is_none(),
            )
        });
        all
    }

    /// A version with the schema that a record of this subject names.
    pub fn named(&self, subject: &str, name: SchemaName) -> Option<(&Arc<str>, &Version)> {
        let subject = match name {
            SchemaName::Id(id) => self.holder(subject, id),
            SchemaName::Guid(_) => self.unaliased(subject),
        };
        let (context, id) = match name {
            SchemaName::Id(id) => (self.context_of_id(&subject, id), id),
            SchemaName::Guid(guid) => *self.ids_of_guid(&subject, guid).first()?,
        };
        self.uses(context, id).next()
    }

    pub fn ids_of(&self, context: &str, guid: Guid) -> impl Iterator<Item = i32> + use<'_> {
        let ids = self
            .contexts
            .get(context)
            .map(|it| it.guids.range((guid, i32::MIN)..=(guid, i32::MAX)));
        ids.into_iter().flatten().map(|it| it.1)
    }

    /// The default context, and those that were used.
    pub fn contexts(&self) -> impl Iterator<Item = &str> {
        let others = self.contexts.iter().filter(|(name, it)| {
            ***name != *DEFAULT_CONTEXT && (it.is_declared || !it.uses.is_empty())
        });
        [DEFAULT_CONTEXT]
            .into_iter()
            .chain(others.map(|it| &**it.0))
    }

    pub(crate) fn is_declared(&self, context: &str) -> bool {
        context == DEFAULT_CONTEXT || self.contexts.get(context).is_some_and(|it| it.is_declared)
    }

    pub(crate) fn highest_id(&self, context: &str) -> i32 {
        self.contexts.get(context).map_or(0, |it| it.highest_id)
    }

    /// The versions that refer to this one.
    pub fn referrers(
        &self,
        subject: &str,
        number: i32,
    ) -> impl Iterator<Item = (&Arc<str>, &Version)> + use<'_> {
        let target: Place = (subject.into(), number);
        let all = self
            .references
            .range((target.clone(), first_place())..)
            .take_while(move |it| it.0 == target);
        all.filter_map(|(_, (subject, number))| Some((subject, self.version(subject, *number)?)))
    }

    /// The number of subjects, and of versions.
    pub(crate) fn counts(&self) -> (usize, usize) {
        (
            self.subjects.len(),
            self.contexts.values().map(|it| it.uses.len()).sum(),
        )
    }

    pub(crate) fn own_settings(&self, scope: &str, kind: Kind) -> Option<&Fields> {
        self.settings.get(&Key::new(scope, kind))
    }

    /// The settings that count for a scope, the nearest first.
    pub(crate) fn inherited_settings(
        &self,
        scope: &str,
        kind: Kind,
    ) -> impl Iterator<Item = &Fields> {
        [scope, &names::scope_of_context(scope), ALL_CONTEXTS]
            .map(|it| self.own_settings(it, kind))
            .into_iter()
            .flatten()
    }

    pub(crate) fn config(&self, scope: &str, field: &str) -> Option<&Value> {
        self.inherited_settings(scope, Kind::Config)
            .find_map(|it| it.get(field).filter(|it| !it.is_null()))
    }

    pub(crate) fn configs(&self) -> impl Iterator<Item = (&str, &Fields)> {
        self.settings
            .iter()
            .filter(|it| it.0.kind == Kind::Config)
            .map(|(key, fields)| (&*key.subject, fields))
    }

    /// The subject that another name stands for. The alias of an alias does not count.
    pub fn unaliased(&self, subject: &str) -> String {
        let alias = self
            .own_settings(subject, Kind::Config)
            .and_then(|it| it.get("alias")?.as_str());
        names::within(
            names::split(subject).0,
            alias.filter(|it| !it.is_empty()).unwrap_or(subject),
        )
    }

    /// The same for a record with this id, which may be older than the alias.
    pub(crate) fn holder(&self, subject: &str, id: i32) -> String {
        let (target, has_id) = (self.unaliased(subject), |it| {
            self.uses_in(it, id).next().is_some()
        });
        let is_older = target != subject && has_id(subject) && !has_id(&target);
        if is_older {
            subject.to_owned()
        } else {
            target.clone()
        }
    }

    /// The records that remove a key for good.
    pub(crate) fn tombstones(&self, key: &Key) -> Vec<Entry> {
        let usual = key.spelling();
        let others = self
            .spellings
            .get(key)
            .into_iter()
            .flatten()
            .filter(|it| ***it != *usual);
        Vec::from_iter(
            others
                .map(|it| it.to_vec())
                .chain([usual.clone()])
                .map(Entry::tombstone),
        )
    }

    /// The records that remove these versions for good, and all that would bring them or their ids back after a compaction.
    pub(crate) fn removal(&self, subject: &str, removed: &[&Version]) -> Vec<Entry> {
        let (context, is_all) = (
            names::split(subject).0,
            removed.len() == self.versions(subject).len(),
        );
        let numbers = BTreeSet::from_iter(removed.iter().map(|it| it.number));
        let is_gone = |id: i32| {
            self.uses(context, id)
                .all(|(name, it)| **name == *subject && numbers.contains(&it.number))
        };
        let rivals = self.rivals.iter().filter(|(place, id)| {
            names::split(&place.0).0 == context
                && removed.iter().any(|it| it.id == **id)
                && is_gone(**id)
        });
        let left_over = self.left_over(subject).filter(|_| is_all).cloned();
        let mut keys = BTreeSet::from_iter(
            rivals
                .map(|((name, number), _)| Key::new(name, Kind::Schema(*number)))
                .chain(left_over),
        );
        keys.retain(|key| !self.has(key));
        // The highest version goes first, because the others would have to move up.
        let kinds = numbers.iter().rev().map(|it| Kind::Schema(*it));
        let kinds = kinds.chain(is_all.then_some(Kind::DeleteSubject));
        let keys = keys
            .into_iter()
            .chain(kinds.map(|it| Key::new(subject, it)));
        keys.flat_map(|it| self.tombstones(&it)).collect()
    }

    /// The keys of a subject's versions that are gone, but whose records are still in the topic.
    pub(crate) fn left_over(&self, subject: &str) -> impl Iterator<Item = &Key> + use<'_> {
        let of_subject =
            Key::new(subject, Kind::Schema(i32::MIN))..=Key::new(subject, Kind::Schema(i32::MAX));
        self.spellings
            .range(of_subject)
            .map(|it| it.0)
            .filter(|it| !self.has(it))
    }

    /// The record that keeps the highest id of a context, unless the topic has it.
    pub(crate) fn id_keeper(&self, context: &str) -> Option<Entry> {
        let highest_id = self
            .contexts
            .get(context)
            .filter(|it| it.kept_id < it.highest_id)?
            .highest_id;
        let fields = Fields::from_iter([("compatibilityLevel".to_owned(), "NONE".into())]);
        let key = Key::new(&names::within(context, names::ID_KEEPER), Kind::Config);
        Some(Entry {
            highest_id: Some(highest_id),
            ..key.with(&fields)
        })
    }

    /// The records of a change, with those that keep each first claim to an id ahead of its rivals after a compaction. A version
    /// whose key a rival has taken is written again before them, and a rival whose version they move is written again after them.
    pub(crate) fn with_repairs(&self, records: Vec<Entry>) -> Vec<Entry> {
        if self.rivals.is_empty() {
            return records;
        }
        let covered = self.rivals.keys().filter_map(|(subject, number)| {
            Some(Entry::of_version(subject, self.version(subject, *number)?))
        });
        let mut all = Vec::from_iter(covered.chain(records));
        let written = BTreeSet::from_iter(all.iter().filter_map(|it| match Key::parse(&it.key) {
            Ok(Some(Key {
                subject,
                kind: Kind::Schema(number),
            })) => Some((subject, number)),
            _ => None,
        }));
        let moved = BTreeSet::from_iter(written.iter().filter_map(|(subject, number)| {
            Some((names::split(subject).0, self.version(subject, *number)?.id))
        }));
        let behind = self.rivals.iter().filter(|(place, id)| {
            !written.contains(*place) && moved.contains(&(names::split(&place.0).0, **id))
        });
        all.extend(behind.filter_map(|it| self.rival_records.get(it.0).cloned()));
        all
    }

    /// An id that a former copy of the topic had is not given again, even if its record is lost.
    pub(crate) fn keep_ids(&mut self, highest_ids: &BTreeMap<String, i32>) {
        for (context, id) in highest_ids {
            let highest_id = &mut self
                .contexts
                .entry(context.as_str().into())
                .or_default()
                .highest_id;
            *highest_id = (*id).max(*highest_id);
        }
    }

    /// The highest id of each context that has had one.
    pub(crate) fn highest_ids(&self) -> BTreeMap<String, i32> {
        let used = self.contexts.iter().filter(|it| it.1.highest_id > 0);
        used.map(|(name, it)| (name.to_string(), it.highest_id))
            .collect()
    }

    /// True if the record with this key is ignored, and covers no version.
    pub(crate) fn is_only_rival(&self, key: &Key) -> bool {
        matches!(key.kind, Kind::Schema(number) if self.rivals.contains_key(&(key.subject.clone(), number)))
            && !self.has(key)
    }

    fn has(&self, key: &Key) -> bool {
        match key.kind {
            Kind::Schema(number) => self.version(&key.subject, number).is_some(),
            _ => self.settings.contains_key(key),
        }
    }
}
