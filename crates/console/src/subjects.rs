//! `/api/schemas` and `/api/schema`: the subjects of the registry, their versions, and the difference between two.

use axum::http::StatusCode;
use ringlog_client::Cluster;
use ringlog_registry::api::Level;
use ringlog_registry::limits::SUBJECT_BYTES_MAX;
use ringlog_registry::names;
use ringlog_registry::state::Version;
use ringlog_schemas::{SchemaType, short};
use serde::Deserialize;
use serde_json::{Value, json};

use super::http::{Failure, Paging, Query};
use super::schemas::{Catalog, Seeker};
use super::workers::{Brokers, Outcome, Reply};
use crate::limits::{
    CONSOLE_DIFF_LINES_MAX, CONSOLE_ROWS_MAX, CONSOLE_SCHEMA_BYTES_MAX, CONSOLE_SHOWN_BYTES_MAX,
};
use crate::tools::diff::{self, Kind};

/// The unchanged lines before and after a change.
const LINES_AROUND: usize = 5;

pub(super) async fn list(brokers: Brokers, Query(paging): Query<Paging>) -> Reply {
    brokers.visitor.may("see schemas")?;
    let (seeker, is_on) = (Seeker::of(&brokers), !port(&brokers).is_null());
    let topic = brokers.visitor.caller.image.settings().registry().topic;
    let work = move |cluster: &mut Cluster| {
        let source = seeker.open(cluster)?;
        let (total, rows) = source.study(|catalog| {
            let all = catalog.state.subjects("");
            let found = Vec::from_iter(all.filter(|it| paging.finds(it.0) && catalog.shows(it.0)));
            let (total, page) = (found.len(), paging.page(found));
            (
                total,
                Value::from_iter(page.iter().map(|it| summary(&catalog, it.0, it.1))),
            )
        });
        Ok(json!({
            "total": total,
            "rows": rows,
            "gaps": source.gap.as_slice(),
            "source": source.name(),
            "topic": topic,
            "is_on": is_on,
        }))
    };
    brokers.ask(work).await
}

/// The first port of this node's registry, for commands.
fn port(brokers: &Brokers) -> Value {
    let port = brokers
        .visitor
        .caller
        .image
        .settings()
        .service_port("registry");
    let first = port
        .ok()
        .flatten()
        .and_then(|it| it.addresses.into_iter().next());
    first.map_or(
        Value::Null,
        |it| json!({"scheme": it.name.to_ascii_lowercase(), "port": it.port}),
    )
}

/// The last version that is not deleted, or else the last one.
fn latest(versions: &[Version]) -> Option<&Version> {
    versions
        .iter()
        .rfind(|it| !it.is_deleted)
        .or(versions.last())
}

fn summary(catalog: &Catalog<'_>, subject: &str, versions: &[Version]) -> Value {
    json!({
        "subject": bounded(subject),
        "latest": latest(versions).map(row),
        "versions": versions.iter().filter(|it| !it.is_deleted).count(),
        "compatibility": catalog.state.level(subject).or(catalog.level).map(Level::name),
        "validation": catalog.state.validation(subject),
    })
}

/// A registry refuses longer names, but a client can write them into its topic.
fn bounded(subject: &str) -> &str {
    &subject[..subject.floor_char_boundary(SUBJECT_BYTES_MAX)]
}

fn row(version: &Version) -> Value {
    json!({
        "version": version.number,
        "id": version.id,
        "type": short(&version.content.type_name),
        "time": version.timestamp_ms,
        "deleted": version.is_deleted,
    })
}

#[derive(Deserialize)]
pub(super) struct Asked {
    subject: String,
    version: Option<i32>,
    /// Asks for the difference from the version `from`, or else from the one before.
    #[serde(default)]
    diff: bool,
    from: Option<i32>,
}

pub(super) async fn one(
    brokers: Brokers,
    Query(paging): Query<Paging>,
    Query(asked): Query<Asked>,
) -> Reply {
    brokers.visitor.may("see schemas")?;
    let (seeker, port) = (Seeker::of(&brokers), port(&brokers));
    let work = move |cluster: &mut Cluster| {
        let source = seeker.open(cluster)?;
        let found = source.study(|catalog| asked.describe(&catalog, &paging));
        let (mut answer, shown, base) = found.map_err(|mut failure| {
            failure
                .why
                .extend(source.gap.iter().flat_map(|it| [" ", it]));
            failure
        })?;
        let (text, is_cut) = readable(&shown);
        if let Some(base) = base {
            let (old, is_old_cut) = readable(&base);
            answer["diff"] = difference(&old, &text, is_cut || is_old_cut);
            answer["diff"]["from"] = base.number.into();
            answer["diff"]["other_references"] =
                (base.content.references != shown.content.references).into();
        }
        (answer["text"], answer["cut"]) = (text.into(), is_cut.into());
        (answer["gaps"], answer["registry"]) = (source.gap.as_slice().into(), port.clone());
        answer["source"] = source.name().into();
        Ok(answer)
    };
    brokers.ask(work).await
}

impl Asked {
    /// The answer without its texts, the version to show, and the one to compare it with.
    fn describe(
        &self,
        catalog: &Catalog<'_>,
        paging: &Paging,
    ) -> Outcome<(Value, Version, Option<Version>)> {
        let (subject, versions) = (&*self.subject, catalog.versions(&self.subject));
        let missing = |why| Failure::new(StatusCode::NOT_FOUND, why);
        let last = latest(versions).ok_or_else(|| {
            missing(format!(
                "The subject {subject} does not exist, or you may not see it."
            ))
        })?;
        let numbered = |number: Option<i32>| {
            let Some(number) = number else {
                return Ok(None);
            };
            let found = catalog.state.version(subject, number).map(Some);
            found.ok_or_else(|| missing(format!("The subject {subject} has no version {number}.")))
        };
        let shown = numbered(self.version)?.unwrap_or(last);
        let earlier = &versions[..versions.partition_point(|it| it.number < shown.number)];
        let base = numbered(self.from)?
            .or(latest(earlier))
            .filter(|_| self.diff);
        let references = shown
            .content
            .references
            .iter()
            .take(CONSOLE_ROWS_MAX)
            .map(|it| {
                let subject = names::within(names::split(subject).0, &it.subject);
                json!({"name": it.name, "subject": subject, "version": it.version})
            });
        let referrers = catalog.state.referrers(subject, shown.number);
        let mut referrers = referrers.filter(|it| !it.1.is_deleted && catalog.shows(it.0));
        let first = referrers.by_ref().take(CONSOLE_ROWS_MAX);
        let first = Value::from_iter(
            first.map(|it| json!({"subject": bounded(it.0), "version": it.1.number})),
        );
        let page = paging.page(versions.iter().rev().collect());
        let answer = json!({
            "summary": summary(catalog, subject, versions),
            "topic": names::topic_of(names::split(subject).1).map(|it| it.0),
            "total": versions.len(),
            "rows": Value::from_iter(page.into_iter().map(row)),
            "shown": row(shown),
            "guid": shown.content.guid.to_string(),
            "references": Value::from_iter(references),
            "more_references": shown.content.references.len().saturating_sub(CONSOLE_ROWS_MAX),
            "referrers": first,
            "more_referrers": referrers.count(),
        });
        Ok((answer, shown.clone(), base.cloned()))
    }
}

/// The text with one item on each line, and whether that is only its beginning.
pub(super) fn readable(version: &Version) -> (String, bool) {
    readable_text(
        version.content.kind().unwrap_or_default(),
        &version.content.text,
    )
}

pub(super) fn readable_text(kind: SchemaType, whole: &str) -> (String, bool) {
    let part = &whole[..whole.floor_char_boundary(CONSOLE_SCHEMA_BYTES_MAX)];
    let mut text = kind.in_lines(part);
    let is_cut = part.len() < whole.len() || text.len() > CONSOLE_SHOWN_BYTES_MAX;
    text.truncate(text.floor_char_boundary(CONSOLE_SHOWN_BYTES_MAX));
    (text, is_cut)
}

/// The changed lines and their neighbors.
pub(super) fn difference(old: &str, new: &str, is_cut: bool) -> Value {
    let all = diff::lines(old, new);
    let mut near = all.iter().enumerate().filter(|(at, _)| {
        let around = &all[at.saturating_sub(LINES_AROUND)..all.len().min(at + LINES_AROUND + 1)];
        around.iter().any(|it| it.kind != Kind::Same)
    });
    let lines = near.by_ref().take(CONSOLE_DIFF_LINES_MAX).map(|(at, it)| {
        json!({"at": at, "kind": it.kind.name(), "old": it.old, "new": it.new, "text": it.text})
    });
    let lines = Value::from_iter(lines);
    let count = |kind| all.iter().filter(|it| it.kind == kind).count();
    json!({
        "lines": lines,
        "added": count(Kind::Added),
        "removed": count(Kind::Removed),
        "cut": is_cut || near.next().is_some(),
    })
}

#[test]
fn a_difference_has_only_the_lines_near_changes_and_a_bound() {
    let old = String::from_iter((1..=20).map(|it| format!("{it}\n")));
    let small = difference(&old, &old.replace("20", "new"), false);
    let expected = json!({"at": 14, "kind": "same", "old": 15, "new": 15, "text": "15"});
    assert_eq!(
        (&small["lines"][0], &small["cut"]),
        (&expected, &json!(false))
    );
    let large = difference("", &"a\n".repeat(CONSOLE_DIFF_LINES_MAX + 1), false);
    assert_eq!(
        large["lines"].as_array().map(Vec::len),
        Some(CONSOLE_DIFF_LINES_MAX)
    );
    assert_eq!(
        (&large["added"], &large["cut"]),
        (&json!(CONSOLE_DIFF_LINES_MAX + 1), &json!(true))
    );
}
