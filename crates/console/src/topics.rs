//! `/api/topics` and `/api/topic`.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::http::StatusCode;
use ringlog_client::admin::lags::{self, Readers};
use ringlog_client::admin::settings::{Resource, Setting, describe_each};
use ringlog_client::admin::sizes::{SizeScope, total_size};
use ringlog_client::admin::tiers::{self, RemoteSizes};
use ringlog_client::leaders::{Partition, Place, Topic};
use ringlog_client::offsets::{Offsets, places, total_records};
use ringlog_client::values::now_ms;
use ringlog_client::{Cluster, topics};
use serde::Deserialize;
use serde_json::{Value, json};

use super::gaps::{self, lag_fields};
use super::http::{Body, Failure, Paging, Query};
use super::settings::{Changes, assignments};
use super::workers::{Brokers, Outcome, Reply};
use crate::admin::surveyor::Findings;
use crate::base::CollectMap;
use crate::limits::{CONSOLE_GROUPS_MAX, CONSOLE_GROUPS_PER_STEP};
use crate::metadata::config::link;
use crate::metadata::{ClusterImage, topic_name};

/// The groups that the list of topics names for each, and that one topic names.
const GROUPS_IN_LIST: usize = 3;
const GROUPS_OF_ONE: usize = 100;

#[derive(Deserialize)]
pub(super) struct Listed {
    #[serde(default)]
    internal: bool,
}

#[derive(Deserialize)]
pub(super) struct Named {
    pub name: String,
}

pub(super) async fn list(
    brokers: Brokers,
    Query(paging): Query<Paging>,
    Query(asked): Query<Listed>,
) -> Reply {
    let extras = extras(&brokers).await;
    let work = move |cluster: &mut Cluster| {
        let mut topics = cluster.topics()?;
        topics.retain(|it| (asked.internal || !it.is_internal) && paging.finds(&it.name));
        let total = topics.len();
        sort(cluster, &mut topics, paging.column())?;
        let mut topics = paging.page(topics);
        let figures = Figures::read(cluster, &mut topics, extras.clone())?;
        let rows = topics.iter().map(|it| figures.row(it, GROUPS_IN_LIST));
        Ok(
            json!({"time": now_ms(), "total": total, "topics": rows.collect::<Value>(), "gaps": figures.gaps(cluster, &topics)}),
        )
    };
    brokers.ask(work).await
}

/// Only the column to sort by is read for all topics. The others are read for one page.
fn sort(cluster: &mut Cluster, topics: &mut [Topic], column: &str) -> Outcome<()> {
    match column {
        "" | "name" => {}
        "partitions" => topics.sort_by_key(|it| it.partitions.len()),
        "size" => {
            let sizes = cluster.visible_in_sync_sizes(topics, SizeScope::All)?;
            topics.sort_by_cached_key(|it| total_size([it], &sizes).rank());
        }
        "records" => {
            let [starts, ends] = cluster.extents(topics)?;
            topics.sort_by_cached_key(|it| total_records(it, &starts, &ends).rank());
        }
        _ => return Err(Failure::wrong("Sort by name, partitions, records or size.")),
    }
    Ok(())
}

pub(super) async fn one(
    brokers: Brokers,
    Query(paging): Query<Paging>,
    Query(asked): Query<Named>,
) -> Reply {
    let extras = extras(&brokers).await;
    let work = move |cluster: &mut Cluster| {
        let mut topic = cluster.topic(&asked.name)?;
        let figures = Figures::read(cluster, std::slice::from_mut(&mut topic), extras.clone())?;
        let row = |partition: &Partition| {
            let place = (topic.name.clone(), partition.index);
            let [remote_size, copy_lag] = figures.remote.of(&place);
            json!({
                "partition": partition.index,
                "leader": (partition.leader >= 0).then_some(partition.leader),
                "replicas": partition.replicas,
                "in_sync": partition.isr,
                "start": figures.starts.get(&place),
                "end": figures.ends.get(&place),
                "size": figures.sizes.get(&place),
                "remote_size": remote_size,
                "copy_lag": copy_lag,
            })
        };
        let rows = paging.page(topic.partitions.iter().collect());
        let mut answer = figures.row(&topic, GROUPS_OF_ONE);
        answer["id"] = topic.id.to_string().into();
        answer["time"] = now_ms().into();
        answer["gaps"] = figures.gaps(cluster, std::slice::from_ref(&topic)).into();
        answer["total"] = topic.partitions.len().into();
        answer["rows"] = rows.into_iter().map(row).collect();
        Ok(answer)
    };
    brokers.ask(work).await
}

/// What this broker knows besides the answers to the visitor.
#[derive(Clone)]
struct Extras {
    image: Arc<ClusterImage>,
    /// Its own counters, for a visitor who may describe the cluster.
    findings: Option<Arc<Findings>>,
}

async fn extras(brokers: &Brokers) -> Extras {
    let (visitor, pages) = (&brokers.visitor, &brokers.console.pages);
    let findings = match visitor.sees_figures() {
        true => Some(pages.surveyor.findings(pages.metrics.clone()).await),
        false => None,
    };
    let image = visitor.caller.image.clone();
    Extras { image, findings }
}

/// The figures of some topics. Those that the visitor may not see are missing.
struct Figures {
    starts: BTreeMap<Place, i64>,
    ends: BTreeMap<Place, i64>,
    sizes: BTreeMap<Place, u64>,
    remote: RemoteSizes,
    settings: BTreeMap<String, Vec<Setting>>,
    readers: Readers,
    /// Why the readers may be incomplete.
    group_gaps: Vec<String>,
    extras: Extras,
}

/// The groups that read these topics, and the sentences that say which groups may be missing.
fn read_groups(
    cluster: &mut Cluster,
    image: &ClusterImage,
    topics: &[Topic],
    [starts, ends]: [&Offsets; 2],
) -> Outcome<(Readers, Vec<String>)> {
    let (list, mut readers) = (cluster.survey_coordinators(&[])?, Readers::default());
    let (mut groups, mut gaps) = (list.groups, gaps::with_groups(cluster, image, list.gap));
    if groups.len() > CONSOLE_GROUPS_MAX {
        gaps.push(format!(
            "Only the first {CONSOLE_GROUPS_MAX} groups are considered."
        ));
        groups.truncate(CONSOLE_GROUPS_MAX);
    }
    // A step needs one request for each of its coordinators.
    groups.sort_by_key(|it| it.node);
    let mut unreadable = 0;
    for step in groups.chunks(CONSOLE_GROUPS_PER_STEP) {
        let (mut progress, failed) = cluster.survey_progress(step, topics)?;
        unreadable += failed;
        lags::measure(&mut progress, starts, ends);
        readers.add(&progress);
    }
    gaps.extend(lags::unreadable_groups(unreadable));
    Ok((readers, gaps))
}

impl Figures {
    fn read(cluster: &mut Cluster, topics: &mut [Topic], extras: Extras) -> Outcome<Figures> {
        let [starts, ends] = cluster.extents(topics)?;
        let resources: Vec<_> = topics.iter().map(|it| Resource::Topic(&it.name)).collect();
        let settings = describe_each(
            cluster,
            &resources,
            Some(&[
                "retention.ms",
                "cleanup.policy",
                tiers::ENABLE,
                link::names::LINK,
                link::names::STATE,
            ]),
        )?;
        let settings = topics.iter().zip(settings);
        let settings = settings.filter_map(|(topic, it)| Some((topic.name.clone(), it.ok()?)));
        let settings: BTreeMap<_, _> = settings.collect_map();
        let is_tiered = |topic: &&Topic| {
            settings
                .get(&topic.name)
                .is_some_and(|it| tiers::is_tiered(it))
        };
        let mut by_name = topics.to_vec();
        by_name.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        // A request that is certain to be refused would fill the audit log.
        let sizes = match extras.findings.is_some() {
            true => cluster.in_sync_sizes(&by_name, SizeScope::Given)?.0,
            false => BTreeMap::new(),
        };
        let remote = cluster.remote_sizes(topics.iter().filter(is_tiered))?;
        // The topics matter more than their readers. Those come last, because the connection is unusable after a timeout.
        let groups = read_groups(cluster, &extras.image, &by_name, [&starts, &ends]);
        let (readers, group_gaps) = groups.unwrap_or_else(|failure| {
            let gap = format!("The groups could not be read. {}", failure.why);
            (Readers::default(), vec![gap])
        });
        Ok(Figures {
            sizes,
            remote,
            settings,
            readers,
            group_gaps,
            starts,
            ends,
            extras,
        })
    }

    fn gaps(&self, cluster: &Cluster, topics: &[Topic]) -> Vec<String> {
        let mut gaps = gaps::with_ends(cluster, topics, &self.ends);
        let others = Vec::from_iter(
            self.group_gaps
                .iter()
                .filter(|it| !gaps.contains(it))
                .cloned(),
        );
        gaps.extend(others);
        gaps
    }

    fn row(&self, topic: &Topic, groups_max: usize) -> Value {
        let setting = |name: &str| {
            let mut settings = self.settings.get(&topic.name)?.iter();
            settings.find(|it| it.name == name)?.value.as_deref()
        };
        let mut counters = self
            .extras
            .findings
            .iter()
            .flat_map(|it| &it.summary.topics);
        let counters = counters.find(|it| *it.0 == *topic.name).map(|it| it.1);
        let readers = self.readers.of(&topic.name);
        let groups = readers.iter().map(|(lag, name)| {
            let mut group = lag_fields(*lag);
            group["name"] = json!(name);
            group
        });
        // Only the image tells a replica that is being added from one that lags.
        let image = &self.extras.image;
        let known = || {
            image
                .topic_by_id(topic.id)
                .into_iter()
                .flat_map(|it| &it.partitions)
        };
        let [remote_size, copy_lag] = self.remote.of_topic(topic);
        let mut row = json!({
            "name": topic.name,
            "internal": topic.is_internal,
            "partitions": topic.partitions.len(),
            "replicas": known().next().map(|it| it.settled_replicas()).or(topic.partitions.first().map(|it| it.replicas.len())),
            "offline": topic.partitions.iter().filter(|it| it.leader < 0).count(),
            "under_replicated": known().filter(|it| it.leader.get() >= 0 && it.lacks_replica()).count(),
            "written": places(topic).try_fold(0_i64, |sum, it| sum.checked_add(*self.ends.get(&it)?)),
            "retention_ms": setting("retention.ms").and_then(|it| it.parse::<i64>().ok()),
            "cleanup": setting("cleanup.policy"),
            "link_name": setting(link::names::LINK),
            "link_state": setting(link::names::STATE),
            "has_all_traffic": counters.is_some() && image.registrations().nth(1).is_none(),
            "in_bytes": counters.map(|it| it.in_bytes),
            "out_bytes": counters.map(|it| it.out_bytes),
            "in_records": counters.map(|it| it.in_records),
            "groups": groups.take(groups_max).collect::<Value>(),
            "group_count": readers.len(),
            "has_all_groups": self.group_gaps.is_empty(),
        });
        for (name, total) in [
            ("records", total_records(topic, &self.starts, &self.ends)),
            ("size", total_size([topic], &self.sizes)),
            ("remote_size", remote_size),
            ("copy_lag", copy_lag),
        ] {
            gaps::set_total(&mut row, name, total);
        }
        row
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Creation {
    name: String,
    partitions: Option<i32>,
    replicas: Option<i16>,
    #[serde(default)]
    settings: Changes,
}

pub(super) async fn create(brokers: Brokers, Body(new): Body<Creation>) -> Reply {
    let (partitions, replicas) = (new.partitions.unwrap_or(-1), new.replicas.unwrap_or(-1));
    let mut settings = assignments(&new.settings);
    settings.retain(|it| !it.ends_with('='));
    let work = move |cluster: &mut Cluster| {
        topics::create(cluster, &new.name, partitions, replicas, &settings)?;
        Ok(json!({}))
    };
    brokers.ask(work).await
}

#[derive(Deserialize)]
pub(super) struct Growth {
    name: String,
    partitions: i32,
}

pub(super) async fn grow(brokers: Brokers, Body(asked): Body<Growth>) -> Reply {
    let work = move |cluster: &mut Cluster| {
        topics::grow(cluster, &asked.name, asked.partitions)?;
        Ok(json!({}))
    };
    brokers.ask(work).await
}

#[derive(Deserialize)]
pub(super) struct Deletion {
    name: String,
    /// The id of the topic that the user has seen. A newer topic with the same name is not deleted.
    id: Option<String>,
}

/// Rejects an action that would destroy the records of a topic that the cluster itself depends on.
pub(crate) fn protect_own_topic(
    brokers: &Brokers,
    name: &str,
    action: &str,
) -> Result<(), Failure> {
    let settings = brokers.visitor.caller.image.settings();
    let audit = settings.audit_settings().ok().flatten();
    if topic_name::is_internal(name)
        || name == topic_name::REMOTE_LOG_METADATA
        || name == settings.registry().topic
        || audit.and_then(|it| it.topic).as_deref() == Some(name)
    {
        return Err(Failure::wrong(format!(
            "The console does not {action} {name}, because the cluster stores its state, its schemas or its audit log there."
        )));
    }
    Ok(())
}

pub(super) async fn delete(brokers: Brokers, Body(asked): Body<Deletion>) -> Reply {
    protect_own_topic(&brokers, &asked.name, "delete")?;
    let work = move |cluster: &mut Cluster| {
        let Some(id) = &asked.id else {
            topics::remove(cluster, &asked.name)?;
            return Ok(json!({}));
        };
        let topic = cluster.topic(&asked.name)?;
        if *id != topic.id.to_string() {
            let why = format!(
                "The topic {} was deleted and created again, so nothing was changed. Close this dialog and check the new topic.",
                asked.name
            );
            return Err(Failure::new(StatusCode::CONFLICT, why));
        }
        topics::remove_described(cluster, &topic)?;
        Ok(json!({}))
    };
    brokers.ask(work).await
}
