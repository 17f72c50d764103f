//! The routes that read schemas. A list has only what the caller may see.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt::Write;
use std::sync::Arc;

use serde_json::{Value, json};

use super::request::Wanted;
use super::{Call, Outcome, denial_of_hidden};
use crate::access::Operation::Describe;
use crate::fault::{self, Fault, Result};
use crate::job::Job;
use crate::limits::{SCHEMAS_LISTED, list_bytes_max};
use crate::names::{self, ANY_CONTEXT};
use crate::schemas::json::write_string;
use crate::schemas::wire::Guid;
use crate::schemas::{Error, SchemaType, short};
use crate::sources::Sources;
use crate::state::Version;

type Use<'a> = (&'a Arc<str>, &'a Version);

impl<'a> Call<'a> {
    pub(super) fn by_id(&self) -> Result<Outcome> {
        let (subject, version) = self.use_of_id()?;
        let mut body = self.describe(subject, version, false)?;
        if self.request.flag("fetchMaxId") {
            body.insert_str(
                1,
                &format!(
                    "\"maxId\":{},",
                    self.state.highest_id(names::split(subject).0)
                ),
            );
        }
        Ok(Outcome {
            body,
            records: Vec::new(),
        })
    }

    pub(super) fn text_by_id(&self) -> Result<Outcome> {
        let (subject, version) = self.use_of_id()?;
        self.text(subject, version).map(Outcome::of)
    }

    pub(super) fn subjects_of_id(&self) -> Result<Outcome> {
        self.list(BTreeSet::from_iter(self.uses_of_id()?.map(|it| &**it.0)).into_iter())
    }

    pub(super) fn versions_of_id(&self) -> Result<Outcome> {
        self.list(
            self.uses_of_id()?
                .map(|(subject, it)| json!({"subject": &**subject, "version": it.number})),
        )
    }

    fn uses_of_id(&self) -> Result<impl Iterator<Item = Use<'a>>> {
        let (subject, version) = self.use_of_id()?;
        Ok(self
            .state
            .uses(names::split(subject).0, version.id)
            .filter(|it| self.shows(it.1) && self.may_see(it.0)))
    }

    /// The subject that a look-up by id or by GUID names.
    fn hinted(&self) -> String {
        let hint = self.request.parameter("subject").unwrap_or_default();
        let subject = self.request.qualified(hint);
        match self.request.name.parse() {
            _ if hint.is_empty() => subject,
            Ok(id) => self.state.holder(&subject, id),
            Err(_) => self.state.unaliased(&subject),
        }
    }

    /// True if a look-up takes microseconds, and if no registration in another context could change its answer.
    pub(crate) fn is_plain_look_up(&self) -> bool {
        let has_id = |id| self.state.uses_in(&self.hinted(), id).next().is_some();
        self.request.parameter("format").is_none()
            && (self.request.parameter("subject").is_none_or(str::is_empty)
                || self.request.name.parse().is_ok_and(has_id))
    }

    /// The parameter `subject` chooses the context. Without a context in it, the one that has this subject will do.
    fn use_of_id(&self) -> Result<Use<'a>> {
        let (state, name) = (self.state, &self.request.name);
        let id = name.parse().map_err(|_| {
            Fault::new(
                fault::NO_ROUTE,
                format_args!("An id must be a number, not {:?}", short(name)),
            )
        })?;
        let (hint, subject) = (
            self.request.parameter("subject").unwrap_or_default(),
            self.hinted(),
        );
        let is_plain = self.request.context.is_none() && !hint.starts_with(":.");
        let context = if is_plain {
            self.viewer().context_of_id(&subject, id)?
        } else {
            names::split(&subject).0
        };
        // Thousands of subjects can have one id, so the named one is tried first.
        let is_named = names::split(&subject).0 == context
            && state.uses_in(&subject, id).next().is_some()
            && self.may_see(&subject);
        let found = if is_named {
            state.uses(context, id).next()
        } else {
            self.first_visible(state.uses(context, id))?
        };
        found.ok_or_else(|| fault::no_schema(id))
    }

    fn first_visible(&self, uses: impl Iterator<Item = Use<'a>>) -> Result<Option<Use<'a>>> {
        let mut hidden = None;
        for found in uses {
            if self.may_see(found.0) {
                return Ok(Some(found));
            }
            hidden = hidden.or(Some(found.0));
        }
        let refusal =
            |it: &Arc<str>| denial_of_hidden(Describe, it, "every subject that has this schema");
        hidden.map(refusal).map_or(Ok(None), Err)
    }

    pub(super) fn by_guid(&self) -> Result<Outcome> {
        let (subject, version) = self.use_of_guid()?;
        // The client does not know the context, which the references are relative to.
        let mut answer: Value =
            serde_json::from_str(&self.describe(subject, version, false)?).unwrap_or_default();
        for reference in answer
            .get_mut("references")
            .and_then(Value::as_array_mut)
            .into_iter()
            .flatten()
        {
            reference["subject"] = names::within(
                names::split(subject).0,
                reference["subject"].as_str().unwrap_or_default(),
            )
            .into();
        }
        Ok(Outcome::of(answer))
    }

    pub(super) fn ids_of_guid(&self) -> Result<Outcome> {
        let ids = self
            .state
            .ids_of_guid("", self.use_of_guid()?.1.content.guid);
        let visible = ids
            .into_iter()
            .filter(|(context, id)| self.state.uses(context, *id).any(|it| self.may_see(it.0)));
        self.list(visible.map(|(context, id)| json!({"context": context, "id": id})))
    }

    fn use_of_guid(&self) -> Result<Use<'a>> {
        let uses = Guid::parse(&self.request.name)
            .into_iter()
            .flat_map(|it| self.viewer().uses_of_guid(&self.hinted(), it));
        let found = self.first_visible(uses)?;
        found.ok_or_else(|| fault::no_schema(short(&self.request.name)))
    }

    pub(super) fn subjects(&self) -> Result<Outcome> {
        let is_shown = |versions: &[Version]| match self.request.flag("deletedOnly") {
            true => versions.iter().all(|it| it.is_deleted),
            false => versions.iter().rev().any(|it| self.shows(it)),
        };
        let mut names = Vec::new();
        self.each_subject(&mut |subject, versions| {
            names.extend(is_shown(versions).then(|| subject.to_string()))
        });
        self.list(names.into_iter())
    }

    pub(super) fn schemas(&self) -> Result<Outcome> {
        let (mut all, count) = (
            Vec::new(),
            if self.request.flag("latestOnly") {
                1
            } else {
                usize::MAX
            },
        );
        self.each_subject(&mut |subject, versions| {
            let first = all.len();
            all.extend(
                versions
                    .iter()
                    .rev()
                    .filter(|it| self.shows(it))
                    .take(count)
                    .map(|it| (subject.clone(), it.number)),
            );
            all[first..].reverse();
        });
        let (mut body, bytes_max) = (String::from("["), list_bytes_max());
        for (subject, number) in self.request.page(all.into_iter(), SCHEMAS_LISTED)? {
            body.push_str(if body.len() > 1 { "," } else { "" });
            body.push_str(&self.describe(
                &subject,
                self.find(&subject, Wanted::Number(number), true)?,
                true,
            )?);
            if body.len() > bytes_max {
                let why = format_args!(
                    "The list has more than {bytes_max} bytes: ask for a part with offset and limit"
                );
                return Err(Fault::new(fault::TOO_LARGE, why));
            }
        }
        Ok(Outcome {
            body: body + "]",
            records: Vec::new(),
        })
    }

    /// The subjects with the request's prefix. Without one, and without a context in the path, those of all contexts count.
    fn each_subject(&self, visit: &mut dyn FnMut(&Arc<str>, &[Version])) {
        let usual = if self.request.context.is_some() {
            ""
        } else {
            ANY_CONTEXT
        };
        let prefix = self.request.parameter("subjectPrefix").unwrap_or(usual);
        let prefixes = match prefix.strip_prefix(ANY_CONTEXT) {
            Some(rest) if self.request.context.is_none() => self
                .state
                .contexts()
                .map(|it| names::within(it, rest))
                .collect(),
            rest => vec![self.request.qualified(rest.unwrap_or(prefix))],
        };
        for prefix in &prefixes {
            let found = self
                .state
                .subjects(prefix)
                .filter(|it| names::split(it.0).0 == names::split(prefix).0);
            found
                .filter(|it| self.may_see(it.0))
                .for_each(|(subject, versions)| visit(subject, versions));
        }
    }

    pub(super) fn contexts(&self) -> Result<Outcome> {
        let prefix = self.request.parameter("contextPrefix").unwrap_or_default();
        let named = self.state.contexts().filter(|it| it.starts_with(prefix));
        self.list(named.filter(|it| self.viewer().may_see_context(it)))
    }

    pub(super) fn versions(&self) -> Result<Outcome> {
        let (subject, is_deleted_only) =
            (self.subject(Describe)?, self.request.flag("deletedOnly"));
        let versions = self
            .existing(&subject, is_deleted_only || self.request.flag("deleted"))?
            .iter();
        self.list(
            versions
                .filter(|it| {
                    if is_deleted_only {
                        it.is_deleted
                    } else {
                        self.shows(it)
                    }
                })
                .map(|it| it.number),
        )
    }

    pub(super) fn version(&self) -> Result<Outcome> {
        let (subject, version) = self.named_version()?;
        self.describe(&subject, version, true).map(Outcome::of)
    }

    pub(super) fn text_of_version(&self) -> Result<Outcome> {
        let (subject, version) = self.named_version()?;
        self.text(&subject, version).map(Outcome::of)
    }

    pub(super) fn referrers(&self) -> Result<Outcome> {
        let subject = self.subject(Describe)?;
        let referrers = self.state.referrers(
            &subject,
            self.find(&subject, self.request.wanted()?, true)?.number,
        );
        let visible = referrers.filter(|it| !it.1.is_deleted && self.may_see(it.0));
        self.list(BTreeSet::from_iter(visible.map(|it| it.1.id)).into_iter())
    }

    pub(super) fn by_metadata(&self) -> Result<Outcome> {
        let subject = self.subject(Describe)?;
        let pairs = Vec::from_iter(
            self.request
                .parameters("key")
                .zip(self.request.parameters("value")),
        );
        let fits = |it: &&Version| {
            self.shows(it)
                && pairs
                    .iter()
                    .all(|(key, value)| it.content.contract.property(key) == Some(value))
        };
        let found = self
            .existing(&subject, self.request.flag("deleted"))?
            .iter()
            .rfind(fits);
        self.describe(
            &subject,
            found.ok_or_else(|| fault::no_schema("with this metadata"))?,
            true,
        )
        .map(Outcome::of)
    }

    fn named_version(&self) -> Result<(String, &'a Version)> {
        let (wanted, subject) = (self.request.wanted()?, self.subject(Describe)?);
        self.find(&subject, wanted, self.request.flag("deleted"))
            .map(|version| (subject, version))
    }

    pub(super) fn find(
        &self,
        subject: &str,
        wanted: Wanted,
        includes_deleted: bool,
    ) -> Result<&'a Version> {
        let versions = self.existing(subject, includes_deleted)?;
        match wanted {
            Wanted::Latest => self
                .state
                .latest(subject)
                .or(versions.last())
                .ok_or_else(|| fault::no_subject(subject)),
            Wanted::Number(number) => {
                let found = self
                    .state
                    .version(subject, number)
                    .filter(|it| includes_deleted || !it.is_deleted);
                found.ok_or_else(|| fault::no_version(number))
            }
        }
    }

    /// All versions of a subject that exists.
    pub(super) fn existing(&self, subject: &str, includes_deleted: bool) -> Result<&'a [Version]> {
        let versions = self.state.versions(subject);
        let exists = versions
            .iter()
            .rev()
            .any(|it| includes_deleted || !it.is_deleted);
        if exists {
            Ok(versions)
        } else {
            Err(fault::no_subject(subject))
        }
    }

    fn shows(&self, version: &Version) -> bool {
        !version.is_deleted || self.request.flag("deleted")
    }

    fn list<T: Into<Value>>(&self, all: impl Iterator<Item = T>) -> Result<Outcome> {
        Ok(Outcome::of(Value::from_iter(
            self.request.page(all, usize::MAX)?,
        )))
    }

    /// A schema as JSON. An id alone does not tell the subject and the version.
    pub(super) fn describe(
        &self,
        subject: &str,
        version: &Version,
        has_place: bool,
    ) -> Result<String> {
        let (content, text) = (&version.content, self.text(subject, version)?);
        let mut out = String::with_capacity(text.len() * 5 / 4 + 256);
        out.push('{');
        if has_place {
            out.push_str("\"subject\":");
            write_string(subject, &mut out);
            _ = write!(
                out,
                ",\"version\":{},\"id\":{},",
                version.number, version.id
            );
            if self.request.flag("deleted") {
                _ = write!(
                    out,
                    "\"ts\":{},\"deleted\":{},",
                    version.timestamp_ms, version.is_deleted
                );
            }
        }
        _ = write!(out, "\"guid\":\"{}\",\"schemaType\":", content.guid);
        write_string(&content.type_name, &mut out);
        content.write_members(&text, &mut out);
        Ok(out + "}")
    }

    fn text<'v>(&self, subject: &str, version: &'v Version) -> Result<Cow<'v, str>> {
        let content = &version.content;
        let Some(format) = self
            .request
            .parameter("format")
            .filter(|format| match content.kind() {
                Some(SchemaType::Avro) => *format == "resolved" && !content.references.is_empty(),
                kind => kind == Some(SchemaType::Protobuf) && *format == "serialized",
            })
        else {
            return Ok(Cow::Borrowed(&content.text));
        };
        self.viewer()
            .demand_references(subject, &content.references)?;
        // A descriptor does not contain its imports, so it can do without a reference whose target is gone.
        let sources = match Sources::gather(self.state, subject, content) {
            Err(Error::Invalid(_)) if format == "serialized" => Sources::without_imports(content),
            gathered => gathered?,
        };
        let job = Job::Convert(sources.input()?, format.to_owned());
        let converted: Option<String> = self.request.jobs().get(job).unwrap_or(Ok(None))?;
        Ok(converted.map_or(Cow::Borrowed(&content.text), Cow::Owned))
    }
}
