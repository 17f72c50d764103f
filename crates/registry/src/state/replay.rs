//! Applies one record. A topic gives the same state before and after its compaction.

use std::fmt;
use std::sync::Arc;

use super::{Context, Fields, Place, State, Version, size};
use crate::names;
use crate::protocol::records::Record;
use crate::record::{Entry, HIGHEST_ID, Key, Kind, SchemaValue, id_in};

/// The reason why a record has no effect.
#[derive(PartialEq, Eq, Debug)]
pub enum Ignored {
    Unreadable(String),
    /// An earlier record has given its id to another schema.
    Rival {
        place: Place,
        id: i32,
    },
    /// The registry that wrote it has lost a race, and does not count it either.
    Outrun,
}

impl fmt::Display for Ignored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Ignored::Unreadable(why) => write!(f, "it cannot be read: {why}"),
            Ignored::Outrun => {
                f.write_str("its writer lost a race with another write for the same offset")
            }
            Ignored::Rival {
                place: (subject, version),
                id,
            } => {
                write!(
                    f,
                    "version {version} of {subject} claims the id {id}, which an earlier record gave to another schema"
                )
            }
        }
    }
}

fn unreadable(why: impl ToString) -> Ignored {
    Ignored::Unreadable(why.to_string())
}

impl State {
    pub fn apply(
        &mut self,
        record: &Record<'_>,
        offset: i64,
        timestamp_ms: i64,
    ) -> Result<(), Ignored> {
        let spelling = record.key.ok_or_else(|| unreadable("it has no key"))?;
        let Some((key, claim)) = Key::with_claim(spelling).map_err(unreadable)? else {
            return Ok(());
        };
        let had_value = self.has(&key);
        let applied = match record.value {
            Some(_) if claim.is_some_and(|it| !self.has_won(it, offset)) => Err(Ignored::Outrun),
            Some(value) => self.put(&key, value, timestamp_ms),
            None => {
                self.remove(&key);
                Ok(())
            }
        };
        self.note_spelling(
            &key,
            spelling,
            had_value,
            record.value.is_some(),
            applied.is_ok(),
        );
        if let Some(id) = record.value.filter(|_| applied.is_err()).and_then(id_in) {
            // Another registry may have served it.
            let context = self.context_mut(&key.subject);
            context.highest_id = context.highest_id.max(id);
        }
        let kept = record.headers.iter().find(|it| it.key == HIGHEST_ID);
        if let Some(id) = kept.and_then(|it| str::from_utf8(it.value?).ok()?.parse().ok()) {
            let context = self.context_mut(&key.subject);
            (context.highest_id, context.kept_id) = (context.highest_id.max(id), id);
        }
        if let Err(Ignored::Rival { place, .. }) = &applied {
            let value = record
                .value
                .map(|it| String::from_utf8_lossy(it).into_owned());
            let entry = Entry {
                value,
                ..Entry::tombstone(spelling.to_vec())
            };
            // A repair has written it again, which is no lost write.
            if self.rival_records.insert(place.clone(), entry.clone()) == Some(entry) {
                return Ok(());
            }
        }
        applied
    }

    /// Redpanda counts a record only if it has got the offset that its key claims. A copy of the topic has other offsets, but
    /// there, too, the loser of a race follows a record with the same claim or a later one.
    fn has_won(&mut self, claim: i64, offset: i64) -> bool {
        let has_won = claim == offset || self.last_claim < Some(claim);
        if has_won {
            self.last_claim = Some(claim);
        }
        has_won
    }

    fn note_spelling(
        &mut self,
        key: &Key,
        spelling: &[u8],
        had_value: bool,
        has_value: bool,
        is_applied: bool,
    ) {
        let usual = key.spelling();
        let mut all = self
            .spellings
            .remove(key)
            .unwrap_or_else(|| Vec::from_iter(had_value.then(|| usual[..].into())));
        all.retain(|it| **it != *spelling);
        if has_value && all.is_empty() && spelling == usual && is_applied {
            return;
        }
        all.extend(has_value.then(|| spelling.into()));
        if !all.is_empty() {
            self.spellings.insert(key.clone(), all);
        }
    }

    fn put(&mut self, key: &Key, value: &[u8], timestamp_ms: i64) -> Result<(), Ignored> {
        if let Kind::Schema(number) = key.kind {
            return self.put_version(
                (key.subject.clone(), number),
                serde_json::from_slice(value).map_err(unreadable)?,
                timestamp_ms,
            );
        }
        let mut fields: Fields = serde_json::from_slice(value).map_err(unreadable)?;
        match key.kind {
            Kind::DeleteSubject => {
                let last = fields
                    .get("version")
                    .and_then(|it| it.as_i64())
                    .ok_or_else(|| unreadable("it has no version"))?;
                let versions = self.subjects.get_mut(&key.subject).into_iter().flatten();
                versions
                    .filter(|it| i64::from(it.number) <= last)
                    .for_each(|it| it.is_deleted = true);
            }
            Kind::ClearSubject => {
                let all = self
                    .subjects_in(&key.subject)
                    .flat_map(|(subject, versions)| {
                        versions.iter().rev().map(move |it| (subject, it))
                    });
                for place in Vec::from_iter(
                    all.filter(|it| it.1.is_deleted)
                        .map(|(subject, it)| (subject.clone(), it.number)),
                ) {
                    self.delete_version(&place);
                    // Its record is still in the topic.
                    let key = Key {
                        subject: place.0,
                        kind: Kind::Schema(place.1),
                    };
                    self.spellings
                        .entry(key.clone())
                        .or_insert_with(|| vec![key.spelling().into()]);
                }
            }
            Kind::Context => self.context_mut(&key.subject).is_declared = true,
            _ => {
                fields.remove("subject");
                self.remove_setting(key);
                self.stored_bytes += size::of_setting(&key.subject, &fields);
                self.settings.insert(key.clone(), fields);
                self.config_changes += 1;
            }
        }
        Ok(())
    }

    fn remove(&mut self, key: &Key) {
        match key.kind {
            Kind::Schema(number) => self.delete_version(&(key.subject.clone(), number)),
            Kind::Context => self.context_mut(&key.subject).is_declared = false,
            _ => self.config_changes += u64::from(self.remove_setting(key)),
        }
    }

    /// Returns true if it existed.
    fn remove_setting(&mut self, key: &Key) -> bool {
        let Some(fields) = self.settings.remove(key) else {
            return false;
        };
        let bytes = size::of_setting(&key.subject, &fields);
        self.stored_bytes = self.stored_bytes.saturating_sub(bytes);
        true
    }

    fn put_version(
        &mut self,
        place: Place,
        mut value: SchemaValue,
        timestamp_ms: i64,
    ) -> Result<(), Ignored> {
        let (id, mut content) = value
            .id
            .zip(value.take_content())
            .ok_or_else(|| unreadable("it lacks the id or the schema"))?;
        let known = self
            .uses(names::split(&place.0).0, id)
            .next()
            .map(|it| it.1.content.clone());
        let content = match known {
            Some(known) if known.is_same(&content) => known,
            Some(known) if !known.is_alike(&content) => {
                self.rivals.insert(place.clone(), id);
                return Err(Ignored::Rival { place, id });
            }
            _ => {
                self.packer.pack(&mut content.text);
                Arc::new(content)
            }
        };
        self.remove_version(&place);
        // All versions of a subject share its name.
        let subject = self
            .subjects
            .get_key_value(&place.0)
            .map_or(place.0, |it| it.0.clone());
        let (place, unknown_fields) = ((subject.clone(), place.1), value.unknown_fields.into());
        let version = Version {
            number: place.1,
            id,
            content,
            is_deleted: value.is_deleted,
            timestamp_ms,
            unknown_fields,
        };
        self.references
            .extend(targets(&subject, &version).map(|target| (target, place.clone())));
        let context = self.context_mut(&subject);
        let is_new = context.guids.insert((version.content.guid, id));
        context.uses.insert((id, place));
        context.highest_id = context.highest_id.max(id);
        self.stored_bytes += size::of_version(&subject, &version);
        if is_new {
            self.stored_bytes += size::of_content(&version.content);
        }
        let versions = self
            .subjects
            .entry(subject)
            .or_insert_with(|| Vec::with_capacity(1));
        versions.insert(
            versions.partition_point(|it| it.number < version.number),
            version,
        );
        Ok(())
    }

    fn delete_version(&mut self, place: &Place) {
        if let Some(version) = self.remove_version(place) {
            self.packer.count_deleted(&version.content.text);
        }
    }

    /// Returns the version if it was the last one with its schema.
    fn remove_version(&mut self, place: &Place) -> Option<Version> {
        self.rivals.remove(place);
        self.rival_records.remove(place);
        let versions = self.subjects.get_mut(&place.0)?;
        let at = versions.binary_search_by_key(&place.1, |it| it.number);
        let version = versions.remove(at.ok()?);
        if versions.is_empty() {
            self.subjects.remove(&place.0);
        }
        let bytes = size::of_version(&place.0, &version);
        self.stored_bytes = self.stored_bytes.saturating_sub(bytes);
        for target in targets(&place.0, &version) {
            self.references.remove(&(target, place.clone()));
        }
        self.context_mut(&place.0)
            .uses
            .remove(&(version.id, place.clone()));
        if !self
            .uses(names::split(&place.0).0, version.id)
            .any(|it| it.1.content.guid == version.content.guid)
        {
            self.context_mut(&place.0)
                .guids
                .remove(&(version.content.guid, version.id));
            // Contents with one GUID can differ slightly.
            let bytes = size::of_content(&version.content);
            self.stored_bytes = self.stored_bytes.saturating_sub(bytes);
            return Some(version);
        }
        None
    }

    fn context_mut(&mut self, subject: &str) -> &mut Context {
        self.contexts
            .entry(names::split(subject).0.into())
            .or_default()
    }
}

fn targets<'a>(subject: &'a str, version: &'a Version) -> impl Iterator<Item = Place> + 'a {
    version.content.references.iter().map(|it| {
        (
            names::within(names::split(subject).0, &it.subject).into(),
            it.version,
        )
    })
}
