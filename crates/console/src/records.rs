//! `/api/records`.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use ringlog_client::Cluster;
use ringlog_client::admin::letters::{Extent, Stored};
use ringlog_client::leaders::Topic;
use ringlog_client::values::Position;
use serde::Deserialize;
use serde_json::{Value, json};

use super::data::{Format, View};
use super::http::{Failure, Paging, Query};
use super::matcher::Matcher;
use super::part::Part;
use super::scan::{Direction, Ranges, Scan};
use super::schemas::Seeker;
use super::workers::{Brokers, Outcome, Reply};
use crate::base::CollectMap;
use crate::limits::CONSOLE_PARTITIONS_MAX;

#[derive(Deserialize)]
pub(super) struct Search {
    topic: String,
    partition: Option<i32>,
    key: Option<String>,
    text: Option<String>,
    field: Option<String>,
    #[serde(default)]
    format: Format,
    from: Option<String>,
    time: Option<i64>,
    after: Option<String>,
    before: Option<String>,
    tail: Option<String>,
}

/// An offset for each partition, written as in `0:17,1:4`.
type Cursor = BTreeMap<i32, i64>;

fn parse_cursor(text: &str) -> Outcome<Cursor> {
    let pair = |pair: &str| {
        let (partition, offset) = pair.split_once(':')?;
        Some((partition.parse().ok()?, offset.parse().ok()?))
    };
    let pairs: Option<Vec<_>> = text.split_terminator(',').map(pair).collect();
    let cursor = pairs.map(|it| it.into_iter().collect_map());
    cursor.ok_or_else(|| Failure::wrong("The cursor is invalid. For 'after', 'before' and 'tail', use a value from an earlier response."))
}

fn cursor_text(cursor: &Cursor) -> String {
    let pairs = cursor
        .iter()
        .map(|(index, offset)| format!("{index}:{offset}"));
    pairs.collect::<Vec<_>>().join(",")
}

/// A position as on the command line, or a time in milliseconds.
pub(super) fn position(text: Option<&str>, time: Option<i64>) -> Outcome<Option<Position>> {
    let position = match (text, time) {
        (None, None) => return Ok(None),
        (Some(text), None) => text
            .parse::<Position>()
            .map_err(|why| Failure::wrong(format!("{text}: {why}.")))?,
        (None, Some(time)) => Position::Time(time),
        (Some(_), Some(_)) => return Err(Failure::wrong("Give a position or a time, not both.")),
    };
    // Negative times have other meanings for brokers.
    Ok(Some(match position {
        Position::Time(..0) => Position::Earliest,
        position => position,
    }))
}

pub(super) async fn search(
    brokers: Brokers,
    Query(paging): Query<Paging>,
    Query(search): Query<Search>,
) -> Reply {
    brokers.visitor.may_read_records()?;
    let seeker = Seeker::of(&brokers);
    let work = move |cluster: &mut Cluster| search.run(cluster, &seeker, paging.limit());
    brokers.ask(work).await
}

impl Search {
    fn run(&self, cluster: &mut Cluster, seeker: &Seeker, limit: usize) -> Outcome {
        let mut topic = cluster.topic(&self.topic)?;
        let partitions = &mut topic.partitions;
        partitions.retain(|it| self.partition.is_none_or(|only| only == it.index));
        let asked = partitions.len();
        if asked == 0 {
            let why = format!("The topic {} has no such partition.", self.topic);
            return Err(Failure::new(StatusCode::NOT_FOUND, why));
        }
        partitions.truncate(CONSOLE_PARTITIONS_MAX);
        let logs = Extent::read(cluster, &topic)?.offsets;
        let (direction, whole) = self.ranges(cluster, &topic, &logs)?;
        let conditions = [&self.key, &self.text, &self.field].map(Option::as_deref);
        let matcher = Matcher::new(seeker, &self.topic, conditions);
        let (mut scan, mut rest) = (Scan::new(&topic, direction, limit, matcher), whole.clone());
        let records = scan.run(cluster, &mut rest)?;
        let undecoded = scan.matcher.into_inner().undecoded()?;
        let starts = |ranges: &Ranges| {
            ranges
                .iter()
                .map(|(index, it)| (*index, it.start))
                .collect_map()
        };
        let ends = |ranges: &Ranges| {
            ranges
                .iter()
                .map(|(index, it)| (*index, it.end))
                .collect_map()
        };
        let (older, newer): (Cursor, Cursor) = match direction {
            Direction::Forwards => (starts(&whole), starts(&rest)),
            Direction::Backwards => (ends(&rest), ends(&whole)),
        };
        let skipped = rest.values().map(|it| it.end - it.start);
        let skipped = skipped.fold(0, i64::saturating_add);
        let mut view = View::new(self.format, limit);
        view.find_schemas(cluster, seeker, &self.topic, &mut records.iter())?;
        Ok(json!({
            "records": records.iter().map(|it| row(&view, it)).collect::<Value>(),
            "older": (older != starts(&logs)).then(|| cursor_text(&older)),
            "newer": cursor_text(&newer),
            "at_end": newer == ends(&logs),
            "skipped": if self.tail.is_some() { skipped } else { 0 },
            "scanned": scan.scanned,
            "undecoded": undecoded,
            "stopped": scan.is_stopped && records.len() < limit && skipped > 0,
            "unread_partitions": asked - logs.len(),
        }))
    }

    /// The direction of the search, and the part of each log that it covers.
    fn ranges(
        &self,
        cluster: &mut Cluster,
        topic: &Topic,
        logs: &Ranges,
    ) -> Outcome<(Direction, Ranges)> {
        let from = position(self.from.as_deref(), self.time)?;
        let (direction, cursor) = match (from, &self.after, &self.before, &self.tail) {
            (None, None, None, None) => (Direction::Backwards, Cursor::new()),
            (Some(from), None, None, None) => {
                let offsets = cluster.positions(topic, from)?.into_iter();
                let cursor = offsets.map(|(place, offset)| (place.1, offset));
                (Direction::Forwards, cursor.collect_map())
            }
            (None, Some(after), None, None) => (Direction::Forwards, parse_cursor(after)?),
            (None, None, Some(cursor), None) | (None, None, None, Some(cursor)) => {
                (Direction::Backwards, parse_cursor(cursor)?)
            }
            _ => {
                return Err(Failure::wrong(
                    "Give only one of from, time, after, before and tail.",
                ));
            }
        };
        let mut ranges = logs.clone();
        for (index, range) in &mut ranges {
            range.start = range.start.min(range.end);
            let offset = cursor.get(index).copied().unwrap_or(range.start);
            let offset = offset.clamp(range.start, range.end);
            match self.before {
                Some(_) => range.end = offset,
                None => range.start = offset,
            }
        }
        Ok((direction, ranges))
    }
}

fn row(view: &View, record: &Stored) -> Value {
    json!({
        "partition": record.partition,
        "offset": record.offset,
        "time": record.time,
        "key": view.data(record, Part::Key),
        "value": view.data(record, Part::Value),
        "headers": view.headers(record),
    })
}
