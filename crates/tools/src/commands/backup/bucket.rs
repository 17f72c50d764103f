//! Finds the topics in the store of tiered storage, and describes them as a backup. It changes nothing there.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use ringlog_client::Cluster;
use ringlog_client::admin::tiers::ENABLE;
use ringlog_client::leaders::Topic;
use ringlog_client::values::some;

use super::download::{Download, Remains};
use super::gaps::Gaps;
use super::manifest::{Manifest, Part, SavedTopic};
use super::objects::{Objects, ask};
use super::replay::Stream;
use super::replay::view;
use super::scan::OnDamage;
use crate::base::{Offset, TopicId};
use crate::commands::defaults::{self, BrokerSettings};
use crate::commands::{CommandError, tiers};
use crate::io::terminal;
use crate::metadata::topic_name;
use crate::store::Failure;
use crate::tier::keys::{split_id, topic_folder};
use crate::tier::salvage::{self, Stretch, Uncommitted};
use crate::tier::segment::RemoteSegment;

/// The replicas of a restored topic, if the cluster has so many brokers. No object says how many it had.
const REPLICAS: i16 = 3;

/// The local retention of a restored topic, unless another is given.
const LOCAL_MS: i64 = 10 * 60 * 1000;

/// The highest partition that a key may name. All below it are created, too.
const PARTITION_MAX: i32 = 100_000;

/// The partitions whose offsets are named in the note about a topic.
const PARTITIONS_SHOWN_MAX: usize = 10;

pub(super) struct Bucket {
    objects: Objects,
    on_damage: OnDamage,
    topics: BTreeMap<String, Vec<Remains>>,
    /// For each topic that has manifests without records, the error that ends its restore.
    shortfalls: BTreeMap<String, String>,
}

/// The segments of a partition that have any object.
#[derive(Default)]
struct ListedSegments {
    whole: Vec<RemoteSegment>,
    /// The offsets of those whose manifest is there without the records. The manifest is written last and deleted first, so they are lost.
    lost: Vec<Range<Offset>>,
    /// The first offsets of those without a usable manifest.
    unfinished: Vec<Offset>,
}

impl Bucket {
    pub(super) fn new(objects: Objects, on_damage: OnDamage) -> Bucket {
        Bucket {
            objects,
            on_damage,
            topics: BTreeMap::new(),
            shortfalls: BTreeMap::new(),
        }
    }

    pub(super) fn download(&self, topic: &str, index: i32) -> Result<Download<'_>, CommandError> {
        let remains = &self.topics[topic][index as usize];
        Download::begin(&self.objects, remains, self.on_damage)
    }

    pub(super) fn shortfall(&self, topic: &str) -> Option<&str> {
        self.shortfalls.get(topic).map(String::as_str)
    }

    /// Finds these topics, or all. A name may have an id, as the folders do. Also returns the topics that cannot be restored.
    pub(super) fn survey(
        &mut self,
        cluster: &mut Cluster,
        wanted: &[String],
        rename: Option<&str>,
        changes: &[(String, String)],
    ) -> Result<(Manifest, Gaps), CommandError> {
        let (present, mut manifest) = (cluster.topics()?, Manifest::default());
        let folders = self
            .objects
            .answer(&ask(|reply| self.objects.store.topics(reply)))?;
        let mut found = BTreeMap::<&str, Vec<TopicId>>::new();
        for (name, id) in folders.iter().filter_map(|it| split_id(it)) {
            let is_wanted = wanted.is_empty() || wanted.iter().any(|it| is_named(it, name, id));
            // The cluster may use this bucket already, also for the topics of an interrupted restore.
            let is_own = rename.is_none_or(|it| it == name) && present.iter().any(|it| it.id == id);
            if is_wanted && !is_own && topic_name::validate(name).is_ok() {
                found.entry(name).or_default().push(id);
            }
        }
        let is_found = |name: &&String| {
            found
                .iter()
                .any(|(own, ids)| ids.iter().any(|id| is_named(name, own, *id)))
        };
        if let Some(name) = wanted.iter().find(|it| !is_found(it)) {
            let is_present = |id: TopicId| present.iter().any(|it| it.id == id);
            let mut stored = folders.iter().filter_map(|it| split_id(it));
            let why = if stored.any(|(own, id)| is_named(name, own, id) && is_present(id)) {
                format!(
                    "the only topic {name} in the bucket still exists in the cluster, and deleting that topic would also delete its objects: use --as NAME to restore a copy"
                )
            } else {
                format!("it has no topic {name}")
            };
            return Err(self.objects.failed(why));
        }
        let settings = new_settings(cluster, changes)?;
        let mut gaps = Gaps::default();
        for (name, ids) in found {
            let target = present.iter().find(|it| it.name == rename.unwrap_or(name));
            match self.survey_topic(name, &ids, target) {
                Ok(None) => {}
                Ok(Some(partitions)) => {
                    let saved = SavedTopic {
                        replicas: REPLICAS,
                        settings: settings.clone(),
                        partitions,
                        ..SavedTopic::default()
                    };
                    manifest.topics.insert(name.to_owned(), saved);
                }
                Err(why) => gaps.add(name, format!("{name} is not restored: {why}")),
            }
        }
        if !manifest.topics.is_empty() {
            return Ok((manifest, gaps));
        }
        Err(if gaps.0.is_empty() {
            let why = "the bucket contains no segments, except for topics that still exist in the cluster: check the prefix";
            self.objects.failed(why)
        } else {
            CommandError::Usage(gaps.summarize())
        })
    }

    /// `None` if no copy of the topic was finished. `target` is the cluster's topic with the name that it gets.
    fn survey_topic(
        &mut self,
        name: &str,
        ids: &[TopicId],
        target: Option<&Topic>,
    ) -> Result<Option<Vec<Part>>, CommandError> {
        let folders = Vec::from_iter(ids.iter().map(|it| topic_folder(name, *it)));
        let [folder] = &folders[..] else {
            let folders = folders.join(", ");
            return Err(self.objects.failed(format!(
                "the bucket contains several topics named {name}: specify one of {folders}"
            )));
        };
        let mut remains = Vec::new();
        let mut lost_offsets = 0;
        for (index, listed) in self.list(folder)? {
            let is_known = !listed.whole.is_empty() || !listed.lost.is_empty();
            let (found, lost) = self.remains(&format!("{name}-{index}"), listed)?;
            lost_offsets += lost;
            if is_known {
                remains.resize_with(index, Remains::default);
                remains.push(found);
            }
        }
        let shortfall = format!(
            "the bucket has lost {} of {name}",
            some(lost_offsets, "offset")
        );
        if remains.iter().all(|it| it.stretches.is_empty()) {
            return match lost_offsets {
                0 => Ok(None),
                _ => Err(CommandError::Usage(format!(
                    "{shortfall}, and contains no other records of this topic"
                ))),
            };
        }
        if lost_offsets > 0 && self.on_damage == OnDamage::Fail {
            let why = format!(
                "{shortfall}. Its other records are restored. Use --skip-damage to accept this loss"
            );
            self.shortfalls.insert(name.to_owned(), why);
        }
        note_offsets(name, &remains);
        let mut parts = Vec::from_iter(remains.iter().map(Remains::estimate));
        self.topics.insert(name.to_owned(), remains);
        if let Some(target) = target.filter(|it| it.partitions.len() == parts.len()) {
            terminal::note(format!(
                "{} exists, so all records of {name} are read to compare them.",
                target.name
            ));
            for (index, part) in (0..).zip(&mut parts) {
                part.records = self.count(name, index)?;
            }
        }
        Ok(Some(parts))
    }

    fn list(&self, folder: &str) -> Result<BTreeMap<usize, ListedSegments>, CommandError> {
        let mut listed = self.objects.answer(&ask(|reply| {
            self.objects.store.list(folder.to_owned(), reply)
        }))?;
        listed.retain(|it| it.segment.partition.partition.get() <= PARTITION_MAX);
        let describe = |it: Arc<RemoteSegment>| ask(|reply| self.objects.store.describe(it, reply));
        let jobs = Vec::from_iter(listed.iter().map(|it| describe(it.segment.clone())));
        let mut partitions = BTreeMap::<usize, ListedSegments>::new();
        for (listed, job) in listed.iter().zip(jobs) {
            let described = match self.objects.answer_or_damage(&job)? {
                Err(Failure::Missing(_)) if !listed.is_finished => None,
                answer => self.objects.unless_damaged(answer, self.on_damage)?,
            };
            let index = listed.segment.partition.partition.get() as usize;
            let segments = partitions.entry(index).or_default();
            match described {
                Some(segment) if listed.is_finished => segments.whole.push(segment),
                Some(segment) => segments.lost.push(segment.start..segment.end),
                None => segments.unfinished.push(listed.segment.start),
            }
        }
        Ok(partitions)
    }

    /// Finds the log of a partition, and warns of all that it lacks. Also returns the number of offsets that are known to be lost.
    fn remains(
        &self,
        partition: &str,
        mut listed: ListedSegments,
    ) -> Result<(Remains, usize), CommandError> {
        let mut remains = Remains::default();
        let mut log_start = Offset::ZERO;
        while let Some(newest) = salvage::newest(&listed.whole).cloned() {
            let (id, offsets) = (newest.id, newest.start..newest.end);
            let state = self.objects.answer_or_damage(&ask(|reply| {
                self.objects
                    .store
                    .inheritance(newest.into(), Offset::ZERO, reply)
            }))?;
            let Some(state) = self.objects.unless_damaged(state, self.on_damage)? else {
                listed.whole.retain(|it| it.id != id);
                listed.lost.push(offsets);
                continue;
            };
            let end = offsets.end;
            let is_other = |it: &&RemoteSegment| {
                it.end > end || state.epochs.epoch_for(it.end.plus(-1)) != it.last_epoch()
            };
            if let others @ 1.. = listed.whole.iter().filter(is_other).count() {
                terminal::note(format!(
                    "Warning: {others} segments of {partition} are skipped, because the newest segment shows different records, or no records, at their offsets. \
                     To restore them instead, copy the topic's folder without the later .rsm-manifest files, and restore that copy."
                ));
            }
            if let Some(first) = state.producers.first_open_transaction() {
                terminal::note(format!(
                    "Warning: {partition} has transactions, starting at offset {first}, whose commit or abort markers were never copied to the bucket. Their records are not restored."
                ));
            }
            log_start = state
                .epochs
                .entries()
                .first()
                .map_or(end, |it| it.start_offset);
            remains = Remains {
                stretches: salvage::stretches(
                    std::mem::take(&mut listed.whole),
                    &state.epochs,
                    end,
                ),
                open: Uncommitted::open_in(&state.producers),
            };
        }
        let lost = warn_of_gaps(partition, &remains.stretches, log_start, &listed);
        Ok((remains, lost))
    }

    /// Only the exact number tells if an earlier run has restored all records.
    fn count(&self, topic: &str, index: i32) -> Result<u64, CommandError> {
        let (mut download, mut records) = (self.download(topic, index)?, 0);
        while let Some(batch) = download.next()? {
            records += u64::from(view(&batch)?.header().record_count.unsigned_abs());
        }
        Ok(records)
    }
}

/// The parts of `offsets` that none of these stretches has. They are in the order of their offsets.
fn uncovered(stretches: &[Stretch], offsets: Range<Offset>) -> Vec<Range<Offset>> {
    let first = stretches.partition_point(|it| it.offsets.end <= offsets.start);
    let overlapping = stretches[first..]
        .iter()
        .take_while(|it| it.offsets.start < offsets.end);
    let mut gaps = Vec::new();
    let mut next = offsets.start;
    for stretch in overlapping {
        gaps.push(next..stretch.offsets.start);
        next = stretch.offsets.end;
    }
    gaps.push(next..offsets.end);
    gaps.retain(|it| !it.is_empty());
    gaps
}

/// Names the offsets that a partition has had, and that the bucket lacks. Returns the number of those that are certainly lost.
fn warn_of_gaps(
    partition: &str,
    stretches: &[Stretch],
    log_start: Offset,
    listed: &ListedSegments,
) -> usize {
    let copied_end = stretches.last().map_or(log_start, |it| it.offsets.end);
    let end = listed
        .lost
        .iter()
        .map(|it| it.end)
        .fold(copied_end, Offset::max);
    for gap in uncovered(stretches, log_start..end) {
        let is_lost = || {
            listed
                .lost
                .iter()
                .any(|it| it.start < gap.end && gap.start < it.end)
        };
        let consequence = if gap.end == end {
            "Their objects are missing or damaged"
        } else if gap.start > log_start {
            "A transaction that was aborted in this range is restored as committed"
        } else if is_lost() {
            "Their objects are missing or damaged"
        } else {
            "Retention has deleted them since the last copy, or their objects are lost"
        };
        terminal::note(format!(
            "Warning: {partition} is missing offsets {} to {}. {consequence}.",
            gap.start,
            gap.end.plus(-1)
        ));
    }
    if let Some(start) = listed.unfinished.iter().filter(|it| **it >= end).min() {
        terminal::note(format!(
            "Warning: {partition} is missing offsets {start} and later. Their segment has no usable manifest: either the upload did not finish, or the manifest was lost."
        ));
    }
    // Two leaders may have copied the same offsets.
    let mut lost = Vec::from_iter(
        listed
            .lost
            .iter()
            .flat_map(|it| uncovered(stretches, it.clone())),
    );
    lost.sort_by_key(|it| it.start);
    let mut counted_end = log_start;
    let mut count = 0;
    for range in lost {
        count += (range.end.get() - range.start.max(counted_end).get()).max(0) as usize;
        counted_end = counted_end.max(range.end);
    }
    count
}

/// Only the operator can tell if later segments have vanished with all their objects.
fn note_offsets(topic: &str, partitions: &[Remains]) {
    let shown = partitions.iter().enumerate().take(PARTITIONS_SHOWN_MAX);
    let shown = shown.map(
        |(index, it)| match it.stretches.first().zip(it.stretches.last()) {
            Some((first, last)) => {
                format!(
                    "{} to {} of {topic}-{index}",
                    first.offsets.start,
                    last.offsets.end.plus(-1)
                )
            }
            None => format!("none of {topic}-{index}"),
        },
    );
    let more = if partitions.len() > PARTITIONS_SHOWN_MAX {
        ", and more partitions"
    } else {
        ""
    };
    terminal::note(format!(
        "The bucket has the offsets {}{more}. Later records cannot be restored from it.",
        Vec::from_iter(shown).join(", ")
    ));
}

impl Remains {
    /// Markers and aborted records count, too.
    fn estimate(&self) -> Part {
        let offsets = self
            .stretches
            .iter()
            .map(|it| it.offsets.end.get().abs_diff(it.offsets.start.get()));
        Part {
            records: offsets.sum(),
            bytes: self
                .stretches
                .iter()
                .map(|it| u64::from(it.segment.size_bytes))
                .sum(),
            oldest_ms: self
                .stretches
                .iter()
                .map(|it| it.segment.max_timestamp.0)
                .min(),
            ..Part::default()
        }
    }
}

fn is_named(wanted: &str, name: &str, id: TopicId) -> bool {
    wanted == name || wanted == topic_folder(name, id)
}

/// No object has the settings of its topic. It is tiered again if the cluster can do that, because its disks may be too small.
fn new_settings(
    cluster: &mut Cluster,
    changes: &[(String, String)],
) -> Result<BTreeMap<String, String>, CommandError> {
    let forbids_tiers = |(name, value): &(String, String)| {
        name == ENABLE && value != "true" || name == "cleanup.policy" && value.contains("compact")
    };
    if changes.iter().any(forbids_tiers) || !tiers::has_store(cluster)? {
        return Ok(BTreeMap::new());
    }
    let mut settings = vec![(ENABLE, "true")];
    let has_own = changes
        .iter()
        .any(|it| it.0.starts_with("local.retention."));
    let defaults = BrokerSettings::of_any_node(cluster)?.topic_defaults();
    let kept_ms = match changes.iter().rfind(|it| it.0 == "retention.ms") {
        Some(own) => own.1.parse().ok(),
        None => defaults.number(defaults::RETENTION_MS),
    };
    let local_ms = kept_ms
        .filter(|it| *it >= 0)
        .map_or(LOCAL_MS, |it| LOCAL_MS.min(it))
        .to_string();
    let is_unset = |name| defaults.number(name).is_none_or(|it| it == -2);
    if !has_own && is_unset(defaults::LOCAL_MS) && is_unset(defaults::LOCAL_BYTES) {
        settings.push(("local.retention.ms", &local_ms));
    }
    let shown = Vec::from_iter(
        settings
            .iter()
            .map(|(name, value)| format!("{name}={value}")),
    );
    terminal::note(format!(
        "The topics get {}, unless --set says otherwise.",
        shown.join(" ")
    ));
    Ok(settings
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect())
}
