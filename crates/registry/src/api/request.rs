//! A request with its route: the names in its path, its parameters, and its body.

use std::sync::{Mutex, MutexGuard};

use bytes::Bytes;
use percent_encoding::percent_decode_str;
use serde::de::DeserializeOwned;

use super::settings::VALIDATION;
use super::{Handler, Nature, ROUTES};
use crate::base::lock;
use crate::base::text::MARK;
use crate::fault::{self, Fault, Result};
use crate::job::JobResults;
use crate::names::{self, DEFAULT_CONTEXT};
use crate::schemas::short;
use crate::strategy::STRATEGY;

pub struct Request {
    pub(crate) method: &'static str,
    /// The path and the query, as they were sent.
    pub(crate) target: String,
    pub(crate) body: Bytes,
    pub(crate) nature: Nature,
    pub(super) handler: Handler,
    /// The context before the path, as in `/contexts/.test/subjects`.
    pub(super) context: Option<String>,
    /// The subject or the id in the path. It is empty if the route has none.
    pub(super) name: String,
    pub(super) version: Option<String>,
    query: Vec<(String, String)>,
    /// True for the routes under `/compatibility`.
    pub(crate) is_check: bool,
    /// True if the broker has an authorizer.
    pub(crate) has_acls: bool,
    jobs: Mutex<JobResults>,
}

/// The version that a request names.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Wanted {
    Latest,
    Number(i32),
}

impl Request {
    pub fn new(method: &str, target: &str, body: Bytes) -> Result<Request> {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let steps = Vec::from_iter(path.trim_matches('/').split('/'));
        let (context, steps) = match &steps[..] {
            ["contexts", context, rest @ ..] if !rest.is_empty() => {
                (Some(context_of(&decoded(context)?)), rest)
            }
            steps => (None, steps),
        };
        let fits = |pattern: &str| {
            let mut parts = pattern.split('/');
            steps.iter().all(|step| {
                parts
                    .next()
                    .is_some_and(|it| it == *step || matches!(it, "*" | "#") && !step.is_empty())
            }) && parts.next().is_none()
        };
        let method = if method == "HEAD" { "GET" } else { method };
        let Some(&(method, pattern, nature, handler)) =
            ROUTES.iter().find(|it| it.0 == method && fits(it.1))
        else {
            let allowed = Vec::from_iter(ROUTES.iter().filter(|it| fits(it.1)).map(|it| it.0));
            return Err(match allowed[..] {
                [] => Fault::new(fault::NO_ROUTE, "HTTP 404 Not Found"),
                _ => Fault::new(
                    fault::WRONG_METHOD,
                    format_args!("HTTP 405 Method Not Allowed: use {}", allowed.join(" or ")),
                ),
            });
        };
        let step = |mark: &str| {
            pattern
                .split('/')
                .position(|it| it == mark)
                .map(|at| decoded(steps[at]))
                .transpose()
        };
        let query =
            serde_urlencoded::from_str(query).map_err(|why| Fault::new(fault::MALFORMED, why))?;
        Ok(Request {
            method,
            target: target.to_owned(),
            body,
            nature,
            handler,
            context,
            name: step("*")?.unwrap_or_default(),
            version: step("#")?,
            query,
            is_check: pattern.starts_with("compatibility/"),
            has_acls: false,
            jobs: Mutex::default(),
        })
    }

    pub(crate) fn jobs(&self) -> MutexGuard<'_, JobResults> {
        lock(&self.jobs)
    }

    /// The full name of the subject in the path, or else the scope of the request's context.
    pub(crate) fn scope(&self) -> String {
        self.qualified(&self.name)
    }

    pub(super) fn qualified(&self, subject: &str) -> String {
        names::within(self.context.as_deref().unwrap_or(DEFAULT_CONTEXT), subject)
    }

    pub(crate) fn parameter(&self, name: &str) -> Option<&str> {
        self.parameters(name).next()
    }

    pub(super) fn parameters<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a str> {
        self.query
            .iter()
            .filter(move |it| it.0 == name)
            .map(|it| it.1.as_str())
    }

    /// True if the body gives any mode of validation, even `NONE`.
    pub(crate) fn names_validation(&self) -> bool {
        let body = self.body::<serde_json::Value>();
        body.is_ok_and(|it| it.get(VALIDATION).is_some())
    }

    pub(crate) fn sets_validation(&self) -> bool {
        let has_it = |it: serde_json::Value| {
            let mut fields = it.as_object().into_iter().flatten();
            fields.any(|(name, value)| match value.as_str() {
                Some(mode) if name == VALIDATION => !mode.eq_ignore_ascii_case("NONE"),
                text => text.is_some() && name.ends_with(STRATEGY),
            })
        };
        self.method == "PUT" && self.body().is_ok_and(has_it)
    }

    /// Python writes `True`.
    pub(crate) fn flag(&self, name: &str) -> bool {
        self.parameter(name)
            .is_some_and(|it| it.eq_ignore_ascii_case("true"))
    }

    /// The part of a list that `offset` and `limit` ask for.
    pub(super) fn page<T>(
        &self,
        all: impl Iterator<Item = T>,
        usual_limit: usize,
    ) -> Result<impl Iterator<Item = T>> {
        let number = |name: &str| {
            let wrong = |text| {
                Fault::new(
                    fault::MALFORMED,
                    format_args!("{name} must be a whole number, not {:?}", short(text)),
                )
            };
            let given = self
                .parameter(name)
                .map(|text| text.parse::<i64>().map_err(|_| wrong(text)))
                .transpose()?;
            Ok::<_, Fault>(given.and_then(|it| usize::try_from(it).ok()))
        };
        Ok(all
            .skip(number("offset")?.unwrap_or(0))
            .take(number("limit")?.filter(|it| *it > 0).unwrap_or(usual_limit)))
    }

    pub(super) fn wanted(&self) -> Result<Wanted> {
        match self.version.as_deref().unwrap_or("latest").trim() {
            text if text.eq_ignore_ascii_case("latest") || text == "-1" => Ok(Wanted::Latest),
            text => text.parse().ok().filter(|it| *it > 0).map(Wanted::Number).ok_or_else(|| {
                let why = format_args!("The specified version '{}' is not a valid version id: use a number that is 1 or greater, or \"latest\"", short(text));
                Fault::new(fault::INVALID_VERSION, why)
            }),
        }
    }

    pub(super) fn body<T: DeserializeOwned>(&self) -> Result<T> {
        let text = self
            .body
            .strip_prefix(MARK.encode_utf8(&mut [0; 4]).as_bytes())
            .unwrap_or(&self.body);
        if text.trim_ascii().is_empty() {
            return Err(Fault::new(422, "The request has no body"));
        }
        serde_json::from_slice(text).map_err(|why| {
            Fault::new(
                fault::MALFORMED,
                format_args!("The body cannot be read: {}", short(&why.to_string())),
            )
        })
    }
}

fn decoded(step: &str) -> Result<String> {
    let text = percent_decode_str(step).decode_utf8();
    Ok(text
        .map_err(|_| Fault::new(fault::MALFORMED, "The path is not UTF-8"))?
        .into_owned())
}

/// A path may name a context as `test`, `.test` or `:.test:`.
pub(super) fn context_of(step: &str) -> String {
    let name = step.trim_matches(':');
    format!(".{}", name.strip_prefix('.').unwrap_or(name))
}
