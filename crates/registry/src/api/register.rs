//! The routes that take a schema: to register it, to look it up, or to check it.

use std::sync::Arc;

use serde_json::json;

use super::candidate::{Body, Candidate, Submission};
use super::request::Wanted;
use super::settings::Mode;
use super::{Call, Outcome};
use crate::access::Operation::{Describe, Write};
use crate::content::{Content, Reference};
use crate::fault::{self, Fault, Result, not_permitted};
use crate::names;
use crate::record::{Entry, Key, Kind};
use crate::schemas::{Error, Origin, short};
use crate::state::{Fields, Version};

impl<'a> Call<'a> {
    pub(super) fn look_up(&self) -> Result<Outcome> {
        let (subject, includes_deleted) = (self.subject(Describe)?, self.request.flag("deleted"));
        let body: Body = self.request.body()?;
        self.existing(&subject, includes_deleted)?;
        let not_found = || Fault::new(fault::NO_SCHEMA, "Schema not found");
        // An empty text is "not found" instead of invalid, unless a version has that text.
        let is_empty = body.schema == "";
        let submission = self.submission(&subject, body)?;
        let is_shown = |it: &Version| includes_deleted || !it.is_deleted;
        let with_contract = |it: &Version| is_shown(it) && submission.has_contract_of(it);
        if let Some(found) = self.find_without_parsing(&subject, &submission, &with_contract) {
            return self.describe(&subject, found, true).map(Outcome::of);
        }
        let candidate = self.candidate(&subject, &submission, Origin::Stored);
        let find = |fits: &dyn Fn(&Version) -> bool| {
            self.find_same(&subject, &submission, candidate.as_ref().ok(), fits)
                .unwrap_or_default()
        };
        // A serializer knows only the schema, and not the metadata that somebody has added to it.
        let found = find(&with_contract)
            .or_else(|| find(&|it| is_shown(it) && submission.sent.contract.is_empty()));
        let error = candidate
            .err()
            .filter(|it| !is_empty || it.code != fault::INVALID_SCHEMA);
        let found = found.ok_or_else(|| error.unwrap_or_else(not_found))?;
        self.describe(&subject, found, true).map(Outcome::of)
    }

    pub(super) fn check(&self) -> Result<Outcome> {
        let subject = self.subject(Describe)?;
        let only = match self.request.wanted()? {
            Wanted::Number(number) => Some(
                self.state
                    .version(&subject, number)
                    .filter(|it| !it.is_deleted)
                    .ok_or_else(|| fault::no_version(number))?,
            ),
            Wanted::Latest => self
                .state
                .latest(&subject)
                .filter(|_| self.request.version.is_some()),
        };
        let submission = self.submission(&subject, self.request.body()?)?;
        let candidate = self.candidate(&subject, &submission, Origin::New);
        let objections = candidate.and_then(|it| match &it.read_back_error {
            Some(why) => Err(why.clone().into()),
            None => self.objections(&subject, &it, only),
        });
        // A build that checks its unchanged schema must pass, even if that schema cannot be compared.
        let is_compared = |it: &Version| {
            !it.is_deleted
                && only.is_none_or(|only| only.number == it.number)
                && submission.has_contract_of(it)
        };
        let is_unchanged = || {
            let latest = self.state.latest(&subject);
            let lenient =
                latest.and_then(|_| self.candidate(&subject, &submission, Origin::Stored).ok());
            matches!(
                self.find_same(&subject, &submission, lenient.as_ref(), &is_compared),
                Ok(Some(_))
            )
        };
        let objections = match objections {
            Err(fault) if fault.code == fault::INVALID_SCHEMA && is_unchanged() => Vec::new(),
            objections => objections?,
        };
        let mut answer = json!({"is_compatible": objections.is_empty()});
        if self.request.flag("verbose") {
            answer["messages"] = objections.into();
        }
        Ok(Outcome::of(answer))
    }

    pub(super) fn register(&self) -> Result<Outcome> {
        let subject = self.subject(Write)?;
        let body: Body = self.request.body()?;
        let [id, number] = [body.id, body.version].map(|it| it.filter(|it| *it > 0));
        let submission = self.submission(&subject, body)?;
        let is_import = self.mode_of(&subject) == Mode::Import;
        let is_wanted = |it: &Version| {
            !it.is_deleted
                && id.is_none_or(|id| id == it.id)
                && number.is_none_or(|number| number == it.number)
                && submission.has_contract_of(it)
        };
        // Producers register their schemas at each start. That must work in every mode, and for schemas that are invalid today.
        if let Some(found) = self.find_without_parsing(&subject, &submission, &is_wanted) {
            return self.registered(&subject, found).map(Outcome::of);
        }
        let origin = if is_import {
            Origin::Stored
        } else {
            Origin::New
        };
        let candidate = self.candidate(&subject, &submission, origin);
        let may_be_inherited = candidate.is_err() && self.state.latest(&subject).is_some();
        let lenient =
            may_be_inherited.then(|| self.candidate(&subject, &submission, Origin::Stored));
        let parsed = lenient.as_ref().unwrap_or(&candidate).as_ref().ok();
        let found = self.find_same(&subject, &submission, parsed, &is_wanted);
        if let Ok(Some(found)) = found {
            return self.registered(&subject, found).map(Outcome::of);
        }
        let candidate = candidate?;
        // The schema may be a duplicate of a version that could not be compared.
        found?;
        if let Some(why) = candidate.read_back_error {
            return Err(why.into());
        }
        if self.state.versions(&subject).is_empty() {
            names::check(&subject, false)?;
        }
        self.demand_writable(&subject)?;
        let version = match id {
            Some(id) if is_import => self.imported(&subject, &submission, candidate, id, number)?,
            None if !is_import => self.next_version(&subject, candidate, number)?,
            Some(_) => {
                return Err(not_permitted(format!(
                    "Subject {} is not in import mode, so the registry chooses the id",
                    short(&subject)
                )));
            }
            None => {
                return Err(not_permitted(format!(
                    "Subject {} is in import mode, so the request needs an id",
                    short(&subject)
                )));
            }
        };
        let context = names::split(&subject).0;
        let declaration = (!self.state.is_declared(context))
            .then(|| Key::new(&names::within(context, ""), Kind::Context).with(&Fields::new()));
        // A version that is replaced may have been the last one with the highest id.
        let keeper = self
            .state
            .version(&subject, version.number)
            .and_then(|_| self.state.id_keeper(context));
        let records = declaration
            .into_iter()
            .chain(keeper)
            .chain([Entry::of_version(&subject, &version)]);
        Ok(Outcome::after(
            records.collect(),
            self.registered(&subject, &version)?,
        ))
    }

    fn registered(&self, subject: &str, version: &Version) -> Result<String> {
        let mut answer = self.describe(subject, version, false)?;
        answer.insert_str(
            1,
            &format!("\"id\":{},\"version\":{},", version.id, version.number),
        );
        Ok(answer)
    }

    fn next_version(
        &self,
        subject: &str,
        candidate: Candidate,
        wanted: Option<i32>,
    ) -> Result<Version> {
        let number = self.next_number(subject)?;
        if let Some(wanted) = wanted.filter(|it| *it != number) {
            return Err(Fault::new(
                fault::INVALID_SCHEMA,
                format_args!("Invalid schema: the next version is {number}, not {wanted}"),
            ));
        }
        let objections = self.objections(subject, &candidate, None)?;
        if !objections.is_empty() {
            let (subject, level, details) = (
                short(subject),
                self.level_of(subject).name(),
                objections.join("; "),
            );
            let why = format_args!(
                "Schema being registered is incompatible with an earlier schema for subject \"{subject}\" ({level}), details: {details}"
            );
            return Err(Fault::new(fault::INCOMPATIBLE, why));
        }
        let Content {
            type_name,
            text,
            references,
            ..
        } = candidate.printed;
        let content = Content::new(
            &type_name,
            text.to_string(),
            references.into(),
            candidate.completed.with_version(Some(number)),
        );
        let context = names::split(subject).0;
        let mut known = self
            .state
            .ids_of(context, content.guid)
            .filter_map(|id| self.state.uses(context, id).next());
        if let Some((_, same)) = known.find(|it| it.1.content.is_same(&content)) {
            return Ok(new_version(number, same.id, same.content.clone()));
        }
        let id = self
            .state
            .highest_id(context)
            .checked_add(1)
            .ok_or_else(|| not_permitted("All ids of this context are already in use"))?;
        Ok(new_version(number, id, Arc::new(content)))
    }

    fn imported(
        &self,
        subject: &str,
        submission: &Submission,
        candidate: Candidate,
        id: i32,
        number: Option<i32>,
    ) -> Result<Version> {
        let number = number.map_or_else(|| self.next_number(subject), Ok)?;
        if self
            .state
            .version(subject, number)
            .is_some_and(|it| it.id != id)
        {
            self.demand_unreferenced(subject, number, &|_, _| true)?;
            let is_replaced = |it: &Reference| {
                it.version == number
                    && names::within(names::split(subject).0, &it.subject) == subject
            };
            if candidate.printed.references.iter().any(is_replaced) {
                let why = format!("it refers to version {number}, which it would replace");
                return Err(Error::Invalid(why).into());
            }
        }
        let content = match self.state.uses(names::split(subject).0, id).next() {
            Some((other, known)) => {
                let is_same = |it: &Version| {
                    it.id == id && it.content.contract.is_same(&candidate.printed.contract)
                };
                let why = || {
                    not_permitted(format!(
                        "Overwrite new schema with id {id} is not permitted: another schema has that id"
                    ))
                };
                self.find_same(other, submission, Some(&candidate), &is_same)?
                    .map(|_| known.content.clone())
                    .ok_or_else(why)?
            }
            None => Arc::new(candidate.printed),
        };
        Ok(new_version(number, id, content))
    }

    fn next_number(&self, subject: &str) -> Result<i32> {
        let last = self
            .state
            .versions(subject)
            .last()
            .map_or(0, |it| it.number);
        last.max(0)
            .checked_add(1)
            .ok_or_else(|| not_permitted("All version numbers of this subject are already in use"))
    }
}

fn new_version(number: i32, id: i32, content: Arc<Content>) -> Version {
    Version {
        number,
        id,
        content,
        is_deleted: false,
        timestamp_ms: 0,
        unknown_fields: Box::default(),
    }
}
