//! `/api/groups` and `/api/group`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use axum::http::StatusCode;
use ringlog_client::admin::groups::{Group, read_topics};
use ringlog_client::admin::members::{Member, members};
use ringlog_client::fetch::time_of_record;
use ringlog_client::leaders::{Place, Topic};
use ringlog_client::offsets::unknown_ends;
use ringlog_client::values::now_ms;
use ringlog_client::{ClientError, Cluster};
use serde::Deserialize;
use serde_json::{Value, json};

use super::gaps;
use super::http::{Body, Failure, Paging, Query};
use super::records::position;
use super::topics::Named;
use super::workers::{Brokers, Outcome, Reply};
use crate::base::CollectMap;
use crate::limits::{
    CONSOLE_GROUPS_MAX, CONSOLE_GROUPS_PER_STEP, CONSOLE_ROWS_MAX, CONSOLE_SCAN_MS_MAX,
};
use crate::metadata::topic_name::CONSUMER_OFFSETS;

/// The progress of a group in a partition.
#[derive(Clone, Copy, Default)]
struct Progress {
    offset: Option<i64>,
    lag: Option<i64>,
}

impl Progress {
    fn lag_behind(self, end: Option<&i64>) -> Option<i64> {
        let behind = end.zip(self.offset);
        self.lag
            .or(behind.map(|(end, offset)| (end - offset).max(0)))
    }
}

type Partitions = BTreeMap<Place, Progress>;

/// Only share groups come with their lags.
fn read_progress(cluster: &mut Cluster, groups: &[Group]) -> Outcome<BTreeMap<String, Partitions>> {
    let (shares, others): (Vec<_>, Vec<_>) = groups.iter().cloned().partition(Group::is_share);
    let progress = |offset, lag| Progress {
        offset: Some(offset),
        lag,
    };
    let mut groups: BTreeMap<String, Partitions> = BTreeMap::new();
    for (name, offsets) in cluster.visible_committed(&others)? {
        let offsets = offsets
            .into_iter()
            .map(|(place, it)| (place, progress(it, None)));
        groups.insert(name, offsets.collect_map());
    }
    for group in shares {
        let shares = unless_refused(cluster.shares(&group))?
            .into_iter()
            .flatten();
        let shares = shares.map(|(place, it)| (place, progress(it.start, it.lag)));
        groups.insert(group.name, shares.collect_map());
    }
    Ok(groups)
}

/// The total lag of each group. It holds the offsets of only a few groups at a time, and asks for each topic's ends once.
fn read_totals(cluster: &mut Cluster, groups: &[Group]) -> Outcome<BTreeMap<String, Option<i64>>> {
    let (mut unread, mut ends, mut totals) = (cluster.topics()?, BTreeMap::new(), BTreeMap::new());
    for step in groups.chunks(CONSOLE_GROUPS_PER_STEP) {
        let progress = read_progress(cluster, step)?;
        let names: BTreeSet<_> = progress
            .values()
            .flatten()
            .map(|(place, _)| &place.0)
            .collect();
        let mut topics = Vec::from_iter(unread.extract_if(.., |it| names.contains(&it.name)));
        ends.extend(cluster.ends(&mut topics)?);
        for (name, partitions) in progress {
            let lags = partitions
                .iter()
                .filter_map(|(place, it)| it.lag_behind(ends.get(place)));
            totals.insert(name, lags.reduce(i64::saturating_add));
        }
    }
    Ok(totals)
}

/// The progress of some groups. A group that the visitor may not describe is missing.
struct Lags {
    groups: BTreeMap<String, Partitions>,
    /// The topics that they read, by name.
    topics: Vec<Topic>,
    ends: BTreeMap<Place, i64>,
    /// Each age costs a fetch. After this time, ages stay unknown.
    deadline: Instant,
}

impl Lags {
    fn read(cluster: &mut Cluster, groups: &[Group]) -> Outcome<Lags> {
        let mut groups = read_progress(cluster, groups)?;
        let mut topics = read_topics(cluster, groups.values().flat_map(BTreeMap::keys))?;
        let ends = cluster.ends(&mut topics)?;
        for (place, it) in groups.values_mut().flatten() {
            it.lag = it.lag_behind(ends.get(place));
        }
        Ok(Lags {
            groups,
            topics,
            ends,
            deadline: Instant::now() + Duration::from_millis(CONSOLE_SCAN_MS_MAX),
        })
    }

    fn of(&self, group: &Group) -> impl Iterator<Item = (&Place, &Progress)> {
        self.groups.get(&group.name).into_iter().flatten()
    }

    fn total(&self, group: &Group) -> Option<i64> {
        let known = self.of(group).filter_map(|(_, it)| it.lag);
        known.reduce(i64::saturating_add)
    }

    /// True for a partition whose leader has not answered.
    fn lacks_end(&self, place: &Place) -> bool {
        let is_listed = || {
            self.topics
                .binary_search_by(|it| it.name.cmp(&place.0))
                .is_ok()
        };
        !self.ends.contains_key(place) && is_listed()
    }

    /// The age of the oldest unread record of a partition.
    fn age(&self, cluster: &mut Cluster, place: &Place, it: &Progress) -> Outcome<Option<i64>> {
        let topic = self.topics.binary_search_by(|it| it.name.cmp(&place.0));
        match (it.lag, it.offset, topic) {
            (Some(0), ..) => Ok(Some(0)),
            (Some(_), Some(offset), Ok(topic)) if Instant::now() < self.deadline => {
                let time = time_of_record(cluster, &self.topics[topic], place.1, offset)?;
                let time = time.filter(|time| *time >= 0);
                Ok(time.map(|time| (now_ms() - time).max(0)))
            }
            _ => Ok(None),
        }
    }

    /// The fields that the list and a single group have in common. The age is that of the partition that lags most.
    fn row(&self, cluster: &mut Cluster, group: &Group) -> Outcome {
        let topics: BTreeSet<_> = self.of(group).map(|(place, _)| &place.0).collect();
        let worst = self.of(group).max_by_key(|(_, it)| it.lag);
        let age = worst.map(|(place, it)| self.age(cluster, place, it));
        Ok(json!({
            "name": group.name,
            "state": group.state.to_lowercase(),
            "kind": group.kind.to_lowercase(),
            "topics": topics.into_iter().take(CONSOLE_ROWS_MAX).collect::<Vec<_>>(),
            "lag": self.total(group),
            "is_partial": self.of(group).any(|(place, it)| it.lag.is_none() && self.lacks_end(place)),
            "lag_ms": age.transpose()?.flatten(),
        }))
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
        let mut groups = cluster.groups()?;
        groups.retain(|group| paging.finds(&group.name));
        let (total, mut lags) = (groups.len(), None);
        match paging.column() {
            "" | "name" => {}
            "state" => groups.sort_by(|a, b| a.state.cmp(&b.state)),
            // With a single reading, the order matches the figures exactly.
            "lag" if total <= CONSOLE_GROUPS_PER_STEP => {
                let lags = lags.insert(Lags::read(cluster, &groups)?);
                groups.sort_by_cached_key(|group| lags.total(group));
            }
            "lag" if total <= CONSOLE_GROUPS_MAX => {
                let totals = read_totals(cluster, &groups)?;
                groups.sort_by_cached_key(|group| totals.get(&group.name).copied().flatten());
            }
            _ => {
                let why =
                    format!("Sort by name or state, or up to {CONSOLE_GROUPS_MAX} groups by lag.");
                return Err(Failure::wrong(why));
            }
        }
        let groups = paging.page(groups);
        let lags = lags.map_or_else(|| Lags::read(cluster, &groups), Ok)?;
        let mut rows = Vec::new();
        for group in &groups {
            let mut row = lags.row(cluster, group)?;
            row["members"] = match group.has_members() {
                true => json!(unless_refused(members(cluster, group))?.map(|it| it.len())),
                false => json!(0),
            };
            rows.push(row);
        }
        let gaps = gaps::with_coordinators(cluster, &image, CONSUMER_OFFSETS);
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
    let lags = Lags::read(cluster, std::slice::from_ref(&group))?;
    let mut answer = lags.row(cluster, &group)?;
    let mut partitions: BTreeMap<&Place, (Progress, Option<&str>)> = BTreeMap::new();
    partitions.extend(lags.of(&group).map(|(place, it)| (place, (*it, None))));
    for member in &members {
        for place in &member.partitions {
            partitions.entry(place).or_default().1 = Some(&member.id);
        }
    }
    let member = |it: &Member| {
        let lags = it
            .partitions
            .iter()
            .filter_map(|it| partitions.get(it)?.0.lag);
        let lag = lags.fold(0, i64::saturating_add);
        json!({"id": it.id, "client_id": it.client_id, "host": it.host, "partitions": it.partitions.len(), "lag": lag})
    };
    answer["members"] = members.iter().take(CONSOLE_ROWS_MAX).map(member).collect();
    answer["total"] = partitions.len().into();
    let mut partitions = Vec::from_iter(partitions);
    if paging.column() == "lag" {
        partitions.sort_by_key(|(_, (it, _))| it.lag);
    }
    let (mut rows, mut oldest) = (Vec::new(), answer["lag_ms"].as_i64());
    for (place, (it, member)) in paging.page(partitions) {
        let age = lags.age(cluster, place, &it)?;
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
}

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
        let to = to.ok_or_else(|| Failure::wrong("Give the new position as to or as time."))?;
        let group = cluster.group(&self.name)?;
        let before = cluster.committed_by(&group)?;
        let topics = match &self.topic {
            Some(topic) => vec![cluster.topic(topic)?],
            None => read_topics(cluster, before.keys())?,
        };
        let mut after = BTreeMap::new();
        for topic in &topics {
            after.extend(cluster.positions(topic, to)?);
        }
        let why_not = match group.has_members() {
            true => Some("The group has members: stop them first."),
            false if unknown_ends(&topics, &after).is_some() => {
                Some("A partition has no leader: wait for one.")
            }
            false if after.is_empty() => Some("The group has no offsets: name a topic."),
            false => None,
        };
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
            "why_not": why_not,
            "total": after.len(),
            "rows": rows.collect::<Value>(),
        }))
    }
}

pub(super) async fn delete(brokers: Brokers, Body(asked): Body<Named>) -> Reply {
    let work = move |cluster: &mut Cluster| {
        let group = cluster.group(&asked.name)?;
        cluster.delete_group(&group)?;
        Ok(json!({}))
    };
    brokers.ask(work).await
}
