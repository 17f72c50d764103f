//! The routes that take a schema: to register it, to look it up, or to check it.

use std::sync::Arc;

use serde_json::json;

use super::candidate::{Body, Candidate};
use super::request::Wanted;
use super::settings::Mode;
use super::{Call, Outcome};
use crate::access::Operation::{Describe, Write};
use crate::content::Content;
use crate::fault::{self, Fault, Result, not_permitted};
use crate::names;
use crate::record::{Entry, Key, Kind};
use crate::schemas::{Origin, short};
use crate::state::{Fields, Version};

impl<'a> Call<'a> {
    pub(super) fn look_up(&self) -> Result<Outcome> {
        let (subject, includes_deleted) = (self.subject(Describe)?, self.request.flag("deleted"));
        let body: Body = self.request.body()?;
        self.existing(&subject, includes_deleted)?;
        if body.schema == "" {
            return Err(Fault::new(fault::NO_SCHEMA, "Schema not found"));
        }
        let candidate = self.candidate(&subject, body, Origin::Stored)?;
        let find = |fits: &dyn Fn(&Version) -> bool| {
            self.find_same(&subject, &candidate, &|it| {
                (includes_deleted || !it.is_deleted) && fits(it)
            })
            .unwrap_or_default()
        };
        // A serializer knows only the schema, and not the metadata that somebody has added to it.
        let found = find(&|it| has_contract(&candidate, it))
            .or_else(|| find(&|_| candidate.sent.contract.is_empty()));
        self.describe(
            &subject,
            found.ok_or_else(|| Fault::new(fault::NO_SCHEMA, "Schema not found"))?,
            true,
        )
        .map(Outcome::of)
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
        let objections = self.objections(
            &subject,
            &self.candidate(&subject, self.request.body()?, Origin::New)?,
            only,
        )?;
        let mut answer = json!({"is_compatible": objections.is_empty()});
        if self.request.flag("verbose") {
            answer["messages"] = objections.into();
        }
        Ok(Outcome::of(answer))
    }

    pub(super) fn register(&self) -> Result<Outcome> {
        let subject = self.subject(Write)?;
        let body = || self.request.body::<Body>();
        let (first, mode) = (body()?, self.mode_of(&subject));
        let (id, number) = (
            first.id.filter(|it| *it > 0),
            first.version.filter(|it| *it > 0),
        );
        let is_import = mode == Mode::Import;
        // Producers register their schemas at each start. That must work in every mode, and for schemas that are invalid today.
        let (candidate, objection) = match self.candidate(
            &subject,
            first,
            if is_import {
                Origin::Stored
            } else {
                Origin::New
            },
        ) {
            Ok(candidate) => (candidate, None),
            Err(fault) if self.state.latest(&subject).is_none() => return Err(fault),
            Err(fault) => (
                self.candidate(&subject, body()?, Origin::Stored)?,
                Some(fault),
            ),
        };
        let is_wanted = |it: &Version| {
            id.is_none_or(|id| id == it.id) && number.is_none_or(|number| number == it.number)
        };
        if let Some(found) = self.find_same(&subject, &candidate, &|it| {
            !it.is_deleted && is_wanted(it) && has_contract(&candidate, it)
        })? {
            return self.registered(&subject, found).map(Outcome::of);
        }
        objection.map_or(Ok(()), Err)?;
        // An import may be invalid, but its stored text must be readable.
        if candidate.sent.text.trim().is_empty() {
            return Err(Fault::new(
                fault::INVALID_SCHEMA,
                "Invalid schema: the schema is empty",
            ));
        }
        if self.state.versions(&subject).is_empty() {
            names::check(&subject, false)?;
        }
        self.demand_writable(&subject)?;
        let version = match id {
            Some(id) if is_import => self.imported(&subject, candidate, id, number)?,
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
        } = candidate.sent;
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
            .ok_or_else(|| not_permitted("All ids of this context are used"))?;
        Ok(new_version(number, id, Arc::new(content)))
    }

    fn imported(
        &self,
        subject: &str,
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
        }
        let content = match self.state.uses(names::split(subject).0, id).next() {
            Some((other, known)) => {
                let is_same = |it: &Version| {
                    it.id == id && it.content.contract.is_same(&candidate.sent.contract)
                };
                let why = || {
                    not_permitted(format!(
                        "Overwrite new schema with id {id} is not permitted: another schema has that id"
                    ))
                };
                self.find_same(other, &candidate, &is_same)?
                    .map(|_| known.content.clone())
                    .ok_or_else(why)?
            }
            None => Arc::new(candidate.sent),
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
            .ok_or_else(|| not_permitted("All versions of this subject are used"))
    }
}

fn has_contract(candidate: &Candidate, version: &Version) -> bool {
    let stored = &version.content.contract;
    candidate.sent.contract.finds(stored) || candidate.completed.finds(stored)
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
