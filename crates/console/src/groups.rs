//! `/api/groups` and `/api/group`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use axum::http::StatusCode;
use ringlog_client::admin::groups::{Group, GroupList, read_topics};
use ringlog_client::admin::lags::{self, Lags, Progress};
use ringlog_client::admin::members::{Member, members};
use ringlog_client::fetch::time_of_record;
use ringlog_client::leaders::{EARLIEST, LATEST, Place, Topic};
use ringlog_client::offsets::{Offsets, growth, places, unknown_ends};
use ringlog_client::total::Total;
use ringlog_client::values::now_ms;
use ringlog_client::{ClientError, Cluster};
use serde::Deserialize;
use serde_json::{Value, json};

use super::changes::plan::{confirmed_steps, fingerprint};
use super::gaps::{self, lag_fields};
use super::http::{Body, Failure, Paging, Query};
use super::records::position;
use super::topics::Named;
use super::workers::{Brokers, Outcome, Reply};
use crate::limits::{
    CONSOLE_GROUPS_MAX, CONSOLE_GROUPS_PER_STEP, CONSOLE_ROWS_MAX, CONSOLE_SCAN_MS_MAX,
};

/// The total lag of each group. It holds the offsets of only a few groups at a time, and asks for each topic's ends once.
fn read_totals(cluster: &mut Cluster, groups: &[Group]) -> Outcome<BTreeMap<String, Total>> {
    let topics = cluster.topics()?;
    let (mut unread, mut totals) = (topics.clone(), BTreeMap::new());
    let (mut starts, mut ends) = (Offsets::new(), Offsets::new());
    for step in groups.chunks(CONSOLE_GROUPS_PER_STEP) {
        let mut progress = cluster.progress(step, &topics)?;
        let names = BTreeSet::from_iter(progress.values().flatten().map(|(place, _)| &place.0));
        let mut new = Vec::from_iter(unread.extract_if(.., |it| names.contains(&it.name)));
        let [new_starts, new_ends] = cluster.extents(&mut new)?;
        starts.extend(new_starts);
        ends.extend(new_ends);
        lags::measure(&mut progress, &starts, &ends);
        totals.extend(
            progress
                .into_iter()
                .map(|(name, it)| (name, lags::total(it.values()))),
        );
    }
    Ok(totals)
}

/// The lags of some groups, for the rows of a page.
struct Rows {
    lags: Lags,
    /// Each age costs a fetch. After this time, ages stay unknown.
    deadline: Instant,
}

impl Rows {
    fn new(lags: Lags) -> Rows {
        let deadline = Instant::now() + Duration::from_millis(CONSOLE_SCAN_MS_MAX);
        Rows { lags, deadline }
    }

    /// The age of the oldest unread record of a partition.
    fn age(&self, cluster: &mut Cluster, place: &Place, it: &Progress) -> Outcome<Option<i64>> {
        match (it.lag, it.offset, self.lags.topic(&place.0)) {
            (Some(0), ..) => Ok(Some(0)),
            (Some(_), Some(offset), Some(topic)) if Instant::now() < self.deadline => {
                let time = time_of_record(cluster, topic, place.1, offset)?;
                let time = time.filter(|time| *time >= 0);
                Ok(time.map(|time| (now_ms() - time).max(0)))
            }
            _ => Ok(None),
        }
    }

    /// The fields that the list and a single group have in common. The age is that of the partition that lags most.
    fn row(&self, cluster: &mut Cluster, group: &Group) -> Outcome {
        let (lags, total) = (&self.lags, self.lags.total(group));
        let topics: BTreeSet<_> = lags.of(group).map(|(place, _)| &place.0).collect();
        let worst = lags.of(group).max_by_key(|(_, it)| it.lag);
        let worst = worst.filter(|_| total != Total::Unknown);
        let age = worst.map(|(place, it)| self.age(cluster, place, it));
        let mut row = lag_fields(total);
        row["name"] = json!(group.name);
        row["state"] = json!(group.state.to_lowercase());
        row["kind"] = json!(group.kind.to_lowercase());
        row["topics"] = json!(Vec::from_iter(topics.into_iter().take(CONSOLE_ROWS_MAX)));
        row["lag_ms"] = json!(age.transpose()?.flatten());
        Ok(row)
    }
}

/// One group that the visitor may not describe, or that has just been deleted, does not spoil a list.
fn unless_refused<T>(result: Result<T, ClientError>) -> Outcome<Option<T>> {
    match result {
        Err(ClientError::Refused { .. }) => Ok(None),
        result => Ok(Some(result?)),
    }
}

pub(super) async fn list(brokers: Brokers, Query(paging): Query<Paging>) -> Reply {
    let image = brokers.visitor.caller.image.clone();
    let work = move |cluster: &mut Cluster| {
        let GroupList { mut groups, gap } = cluster.survey_coordinators(&[])?;
        groups.retain(|group| paging.finds(&group.name));
        let (total, mut lags) = (groups.len(), None);
        match paging.column() {
            "" | "name" => {}
            "state" => groups.sort_by(|a, b| a.state.cmp(&b.state)),
            // With a single reading, the order matches the figures exactly.
            "lag" if total <= CONSOLE_GROUPS_PER_STEP => {
                let lags = lags.insert(Lags::read(cluster, &groups)?);
                groups.sort_by_cached_key(|group| lags.total(group).rank());
            }
            "lag" if total <= CONSOLE_GROUPS_MAX => {
                let totals = read_totals(cluster, &groups)?;
                groups.sort_by_cached_key(|group| {
                    totals.get(&group.name).unwrap_or(&Total::Unknown).rank()
                });
            }
            _ => {
                let why =
                    format!("Sort by name or state, or up to {CONSOLE_GROUPS_MAX} groups by lag.");
                return Err(Failure::wrong(why));
            }
        }
        let groups = paging.page(groups);
        let page = Rows::new(lags.map_or_else(|| Lags::read(cluster, &groups), Ok)?);
        let mut rows = Vec::new();
        for group in &groups {
            let mut row = page.row(cluster, group)?;
            row["members"] = match group.has_members() {
                true => json!(unless_refused(members(cluster, group))?.map(|it| it.len())),
                false => json!(0),
            };
            rows.push(row);
        }
        let gaps = gaps::with_groups(cluster, &image, gap);
        Ok(json!({"time": now_ms(), "total": total, "groups": rows, "gaps": gaps}))
    };
    brokers.ask(work).await
}

pub(super) async fn one(
    brokers: Brokers,
    Query(paging): Query<Paging>,
    Query(asked): Query<Named>,
) -> Reply {
    let history = match brokers.visitor.sees_figures() {
        true => brokers.console.lags().of(&asked.name),
        false => json!([]),
    };
    let work = move |cluster: &mut Cluster| {
        let mut answer = describe(cluster, &asked.name, &paging)?;
        answer["history"] = history.clone();
        Ok(answer)
    };
    brokers.ask(work).await
}

fn describe(cluster: &mut Cluster, name: &str, paging: &Paging) -> Outcome {
    let group = cluster.group(name)?;
    let members = members(cluster, &group)?;
    let page = Rows::new(Lags::read_one(cluster, &group)?);
    let (lags, mut answer) = (&page.lags, page.row(cluster, &group)?);
    let mut partitions: BTreeMap<&Place, (Progress, Option<&str>)> = BTreeMap::new();
    partitions.extend(lags.of(&group).map(|(place, it)| (place, (*it, None))));
    for member in &members {
        for place in &member.partitions {
            partitions.entry(place).or_default().1 = Some(&member.id);
        }
    }
    let member = |it: &Member| {
        let lags = it.partitions.iter().map(|it| partitions.get(it)?.0.lag);
        let mut row = lag_fields(Total::of(lags));
        row["id"] = json!(it.id);
        row["client_id"] = json!(it.client_id);
        row["host"] = json!(it.host);
        row["partitions"] = json!(it.partitions.len());
        row
    };
    answer["members"] = members.iter().take(CONSOLE_ROWS_MAX).map(member).collect();
    answer["total"] = partitions.len().into();
    let committed = lags.of(&group).filter(|it| it.1.offset.is_some());
    answer["committed"] = committed.count().into();
    let mut partitions = Vec::from_iter(partitions);
    if paging.column() == "lag" {
        partitions.sort_by_key(|(_, (it, _))| Total::of([it.lag]).rank());
    }
    let (mut rows, mut oldest) = (Vec::new(), answer["lag_ms"].as_i64());
    for (place, (it, member)) in paging.page(partitions) {
        let age = page.age(cluster, place, &it)?;
        oldest = oldest.max(age.filter(|age| *age > 0));
        rows.push(json!({
            "topic": place.0,
            "partition": place.1,
            "offset": it.offset,
            "end": lags.ends.get(place),
            "lag": it.lag,
            "lag_ms": age,
            "member": member,
        }));
    }
    answer["time"] = now_ms().into();
    answer["coordinator"] = group.node.into();
    answer["lag_ms"] = oldest.into();
    answer["rows"] = rows.into();
    Ok(answer)
}

/// A misspelt `topic` must not reset all topics.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Reset {
    name: String,
    topic: Option<String>,
    to: Option<String>,
    time: Option<i64>,
    /// The field `confirm` of the preview that the user has seen. Without it, the reset uses the offsets of this moment.
    confirm: Option<String>,
}

/// The content of `confirm`: the [scope](Reset::scope) of a preview, and its new offsets in the order of their partitions.
type Previewed = (String, Vec<i64>);

pub(super) async fn preview(brokers: Brokers, Query(asked): Query<Reset>) -> Reply {
    let work = move |cluster: &mut Cluster| asked.run(cluster, false);
    brokers.ask(work).await
}

pub(super) async fn reset(brokers: Brokers, Body(asked): Body<Reset>) -> Reply {
    let work = move |cluster: &mut Cluster| asked.run(cluster, true);
    brokers.ask(work).await
}

impl Reset {
    fn run(&self, cluster: &mut Cluster, is_confirmed: bool) -> Outcome {
        let to = position(self.to.as_deref(), self.time)?;
        let to = to.ok_or_else(|| {
            Failure::wrong("Specify the new position in the field 'to' or 'time'.")
        })?;
        let group = cluster.group(&self.name)?;
        let known = cluster.known_offsets(&group)?;
        let before = &known.offsets;
        let topics = match &self.topic {
            Some(topic) => vec![cluster.topic(topic)?],
            None => read_topics(cluster, known.places())?,
        };
        let mut after = BTreeMap::new();
        for topic in &topics {
            after.extend(cluster.positions(topic, to)?);
        }
        let is_partial = unknown_ends(&topics, &after).is_some()
            || has_uncommitted_records(cluster, &topics, before)?;
        let why_not = match group.has_members() {
            true => Some("The group has members: stop them first."),
            false if unknown_ends(&topics, &after).is_some() => {
                Some("A partition has no leader: wait for one.")
            }
            false if after.is_empty() => Some("The group has no offsets: name a topic."),
            false => None,
        };
        if why_not.is_none() {
            known.require(&topics)?;
        }
        let scope = self.scope(&topics, &after);
        if is_confirmed
            && why_not.is_none()
            && let Some(confirm) = &self.confirm
        {
            let (previewed_scope, offsets): Previewed = confirmed_steps(confirm)?;
            if previewed_scope != scope {
                return Err(outdated_preview());
            }
            let starts = cluster.offsets(&topics, EARLIEST)?;
            let ends = cluster.offsets(&topics, LATEST)?;
            after = within_logs(&after, &offsets, &starts, &ends).ok_or_else(outdated_preview)?;
        }
        let confirm = (!is_confirmed && why_not.is_none())
            .then(|| json!([scope, Vec::from_iter(after.values())]).to_string());
        match why_not {
            Some(why) if is_confirmed => return Err(Failure::new(StatusCode::CONFLICT, why)),
            None if is_confirmed && group.is_share() => cluster.move_shares(&group, &after)?,
            None if is_confirmed => cluster.commit(&self.name, &after)?,
            _ => {}
        }
        let moved = |sign: i64| {
            let moves = after
                .iter()
                .filter_map(|(place, new)| Some(new - before.get(place)?));
            moves
                .map(|it| (it * sign).max(0))
                .fold(0, i64::saturating_add)
        };
        let rows = after.iter().take(CONSOLE_ROWS_MAX).map(|(place, new)| {
            json!({"topic": place.0, "partition": place.1, "offset": before.get(place), "new_offset": new})
        });
        Ok(json!({
            "read_again": moved(-1),
            "skipped": moved(1),
            "is_partial": is_partial,
            "why_not": why_not,
            "total": after.len(),
            "rows": rows.collect::<Value>(),
            "confirm": confirm,
        }))
    }

    /// A hash of the request and of the partitions that it covers.
    fn scope(&self, topics: &[Topic], offsets: &Offsets) -> String {
        let ids = Vec::from_iter(topics.iter().map(|it| it.id.to_string()));
        let partitions = Vec::from_iter(offsets.keys());
        fingerprint(&json!([self.name, self.to, self.time, ids, partitions]).to_string())
    }
}

/// The dialog has no button for a preview: it loads the next one by itself.
fn outdated_preview() -> Failure {
    Failure::new(
        StatusCode::CONFLICT,
        "The preview was out of date, so nothing was changed. Check the new offsets, and confirm again.",
    )
}

/// Assigns the offsets of a preview to the partitions. `None` if they do not fit, for example after a truncation.
///
/// An offset that retention has passed becomes the log start offset. Otherwise, `auto.offset.reset` could skip the whole partition.
fn within_logs(
    partitions: &Offsets,
    previewed: &[i64],
    starts: &Offsets,
    ends: &Offsets,
) -> Option<Offsets> {
    if previewed.len() != partitions.len() {
        return None;
    }
    let assigned = partitions.keys().zip(previewed).map(|(place, offset)| {
        let (start, end) = (starts.get(place)?, ends.get(place)?);
        (offset <= end).then(|| (place.clone(), *offset.max(start)))
    });
    assigned.collect()
}

/// True if a partition without a committed offset is not known to be empty. A reset may then reread or skip any of its records.
fn has_uncommitted_records(
    cluster: &mut Cluster,
    topics: &[Topic],
    committed: &Offsets,
) -> Result<bool, ClientError> {
    let mut topics = topics.to_vec();
    topics.retain(|topic| places(topic).any(|it| !committed.contains_key(&it)));
    let [starts, ends] = cluster.extents(&mut topics)?;
    let mut all = topics.iter().flat_map(places);
    Ok(all.any(|it| !committed.contains_key(&it) && growth(&starts, &ends, &it) != Some(0)))
}

pub(super) async fn delete(brokers: Brokers, Body(asked): Body<Named>) -> Reply {
    let work = move |cluster: &mut Cluster| {
        let group = cluster.group(&asked.name)?;
        cluster.delete_group(&group)?;
        Ok(json!({}))
    };
    brokers.ask(work).await
}

#[test]
fn a_previewed_offset_stays_within_its_log() {
    let at = |offset: i64| Offsets::from([(("orders".to_owned(), 0), offset)]);
    let check = |previewed: &[i64]| within_logs(&at(20), previewed, &at(10), &at(20));
    assert_eq!(check(&[15]), Some(at(15)));
    assert_eq!(check(&[20]), Some(at(20)));
    assert_eq!(check(&[5]), Some(at(10)));
    assert_eq!(check(&[21]), None);
    assert_eq!(check(&[]), None);
}
