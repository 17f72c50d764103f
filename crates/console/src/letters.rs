//! `/api/letters`: dead letters.

use std::num::NonZeroU32;

use axum::http::StatusCode;
use ringlog_client::Cluster;
use ringlog_client::admin::letters::{self, Extent, Letter, Position, Selection};
use ringlog_client::admin::redrive::{self, Order, REDRIVES_MAX};
use ringlog_client::total::Total;
use serde::Deserialize;
use serde_json::{Value, json};

use super::data::{Format, View};
use super::http::{Body, Failure, Paging, Query};
use super::part::Part;
use super::schemas::Seeker;
use super::workers::{Brokers, Reply};
use crate::limits::{CONSOLE_REDRIVE_SECONDS_MAX, CONSOLE_REDRIVES_MAX, CONSOLE_ROWS_MAX};

pub(super) async fn list(brokers: Brokers) -> Reply {
    let work = |cluster: &mut Cluster| {
        let queues = letters::list(cluster)?;
        let rows = queues.iter().take(CONSOLE_ROWS_MAX).map(|queue| {
            let letters = queue.letters.as_ref().map_or(Total::Unknown, Extent::total);
            let mut row = json!({"name": queue.topic, "groups": queue.groups});
            super::gaps::set_total(&mut row, "letters", letters);
            row
        });
        Ok(json!({"topics": rows.collect::<Value>()}))
    };
    brokers.ask(work).await
}

/// Reads a position such as `0:17`.
fn position(text: Option<&str>) -> Result<Option<Position>, Failure> {
    let position = text.map(redrive::position).transpose();
    position.map_err(|_| {
        Failure::wrong("The position of the dead-letter record is invalid. Use a position from an earlier response.")
    })
}

fn position_text((partition, offset): Position) -> String {
    format!("{partition}:{offset}")
}

#[derive(Deserialize)]
pub(super) struct Shown {
    topic: String,
    group: Option<String>,
    origin: Option<String>,
    from: Option<String>,
}

pub(super) async fn show(
    brokers: Brokers,
    Query(paging): Query<Paging>,
    Query(asked): Query<Shown>,
) -> Reply {
    brokers.visitor.may_read_records()?;
    let from = position(asked.from.as_deref())?.unwrap_or_default();
    let selection = Selection {
        group: asked.group,
        origin: asked.origin,
    };
    let seeker = Seeker::of(&brokers);
    let work = move |cluster: &mut Cluster| {
        let page = letters::show(cluster, &asked.topic, &selection, from, paging.limit())?;
        let mut records = page.letters.iter().map(|letter| &letter.record);
        let mut view = View::new(Format::Auto, paging.limit());
        view.find_schemas(cluster, &seeker, &asked.topic, &mut records)?;
        Ok(json!({
            "letters": page.letters.iter().map(|it| row(&view, it)).collect::<Value>(),
            "next": page.next.map(position_text),
            "unread_partitions": page.offline.len(),
        }))
    };
    brokers.ask(work).await
}

fn row(view: &View, letter: &Letter) -> Value {
    let record = &letter.record;
    json!({
        "letter": position_text((record.partition, record.offset)),
        "time": record.time,
        "group": view.text(&letter.group),
        "topic": view.text(&letter.topic),
        "partition": letter.partition,
        "offset": letter.offset,
        "deliveries": letter.deliveries,
        "cause": letter.cause.as_deref().map(|it| view.text(it)),
        "key": view.data(record, Part::Key),
        "value": view.data(record, Part::Value),
    })
}

/// A misspelt field must not widen the selection.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Redrive {
    topic: String,
    group: Option<String>,
    origin: Option<String>,
    letter: Option<String>,
    to: Option<String>,
    /// Records per second.
    rate: Option<NonZeroU32>,
    preview: bool,
}

pub(super) async fn redrive(brokers: Brokers, Body(asked): Body<Redrive>) -> Reply {
    let rate = asked.rate.filter(|_| !asked.preview);
    let paced = rate.map_or(u64::MAX, |it| {
        u64::from(it.get()) * CONSOLE_REDRIVE_SECONDS_MAX
    });
    let order = Order {
        topic: asked.topic,
        selection: Selection {
            group: asked.group,
            origin: asked.origin,
        },
        letter: position(asked.letter.as_deref())?,
        to: asked.to,
        rate,
        max_redrives: REDRIVES_MAX,
        count: Some(paced.min(CONSOLE_REDRIVES_MAX)),
        yes: !asked.preview,
    };
    let console = brokers.console.clone();
    let work = move |cluster: &mut Cluster| {
        let turn = order.yes.then(|| console.redriving.try_lock()).transpose();
        let busy = |_| Failure::new(StatusCode::CONFLICT, "Another redrive is running.");
        let _turn = turn.map_err(busy)?;
        let report = redrive::redrive(cluster, &order, &mut |_| {})?;
        let stuck = report.stuck.iter().take(CONSOLE_ROWS_MAX);
        let stuck = stuck.map(|(partition, why)| format!("Partition {partition}: {why}."));
        Ok(json!({
            "redriven": report.redriven,
            "too_often": report.too_often,
            "gone": report.gone,
            "refused": report.refused,
            "left": report.left,
            "stuck": stuck.collect::<Value>(),
            // A preview stores no progress, so it cannot be continued.
            "done": report.left == 0 || !report.stuck.is_empty() || !order.yes,
        }))
    };
    brokers.ask(work).await
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Purge {
    topic: String,
}

pub(super) async fn purge(brokers: Brokers, Body(asked): Body<Purge>) -> Reply {
    let work = move |cluster: &mut Cluster| {
        let plan = letters::plan_purge(cluster, &asked.topic)?;
        letters::purge(cluster, &asked.topic, &plan)?;
        Ok(json!({"deleted": plan.count(), "unread_partitions": plan.offline.len()}))
    };
    brokers.ask(work).await
}
