//! Compares the segments in the bucket with `__remote_log_metadata` and with each leader's log.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use ringlog_client::Cluster;
use ringlog_client::leaders::{EARLIEST, Isolation, LATEST, Topic};
use ringlog_client::offsets::{Offsets, places};

use crate::base::{LeaderEpoch, Offset, PartitionIndex, TopicPartition};
use crate::commands::CommandError;
use crate::commands::backup::epochs;
use crate::commands::backup::objects::{Objects, ask};
use crate::commands::reader::Reader;
use crate::store::Failure;
use crate::tier::catalog::Catalog;
use crate::tier::event::{Page, State};
use crate::tier::keys::{Listed, topic_folder};
use crate::tier::reindex::{Coverage, EpochEnds, shared_offsets};
use crate::tier::remote_log::RemoteLog;
use crate::tier::salvage;
use crate::tier::segment::RemoteSegment;

/// The timestamp with which ListOffsets returns the first offset on the leader's disk.
const EARLIEST_LOCAL: i64 = -4;

pub(super) struct PartitionPlan<'a> {
    pub topic: &'a Topic,
    pub index: i32,
    /// The log's offsets in each usable segment, whether the index has that segment or not.
    pub ranges: Vec<Range<Offset>>,
    pub coverage: Coverage,
    /// The usable segments that the index lacks. The newest comes first, because a leader without a log continues after the newest
    /// one that it finds.
    pub missing: Vec<RemoteSegment>,
    /// The start of each finished segment that cannot be used, and the reason.
    pub left_out: Vec<(Offset, String)>,
    /// The new end of a log that has lost its local records, and the transactions that are open there.
    pub continues_at: Option<Offset>,
    pub open_transactions: usize,
    log_start: Offset,
}

impl PartitionPlan<'_> {
    /// The offsets that the leader serves only after it has applied the whole plan.
    pub(super) fn probes(&self) -> impl Iterator<Item = Offset> {
        let oldest = self
            .missing
            .last()
            .map(|it| it.first_kept().max(self.log_start));
        let newest = self.continues_at.map(|it| it.plus(-1));
        oldest.into_iter().chain(newest)
    }
}

/// The offsets of a leader's log.
#[derive(Clone, Copy)]
struct LogBounds {
    start: Offset,
    local_start: Offset,
    end: Offset,
}

/// The brokers go on copying and deleting, so the order of the readings matters. A segment below the local start was in the bucket
/// before the listing. A listed segment had its first record in the index before that is read, and ends within the log.
pub(super) fn survey<'a>(
    cluster: &mut Cluster,
    objects: &Objects,
    index: &Topic,
    topics: &'a [Topic],
) -> Result<Vec<PartitionPlan<'a>>, CommandError> {
    let mut listings = Vec::new();
    for topic in topics {
        let local_starts = offsets(cluster, topic, EARLIEST_LOCAL)?;
        let list = ask(|reply| {
            objects
                .store
                .list(topic_folder(&topic.name, topic.id), reply)
        });
        let mut listed = BTreeMap::<i32, Vec<Listed>>::new();
        for it in objects.answer(&list)? {
            listed
                .entry(it.segment.partition.partition.get())
                .or_default()
                .push(it);
        }
        listings.push((topic, local_starts, listed));
    }
    let catalog = read_index(cluster, index)?;
    let mut plans = Vec::new();
    for (topic, local_starts, mut listed) in listings {
        let starts = offsets(cluster, topic, EARLIEST)?;
        let ends = local_ends(cluster, topic)?;
        for (index, local_start) in local_starts {
            let log = LogBounds {
                start: starts[&index],
                local_start,
                end: ends[&index],
            };
            let indexed = catalog.of(TopicPartition {
                topic: topic.id,
                partition: PartitionIndex(index),
            });
            let mut plan = PartitionPlan {
                topic,
                index,
                ranges: Vec::new(),
                coverage: Coverage::default(),
                missing: Vec::new(),
                left_out: Vec::new(),
                continues_at: None,
                open_transactions: 0,
                log_start: log.start,
            };
            let segments =
                plan.load(objects, indexed, listed.remove(&index).unwrap_or_default())?;
            let ends = plan.epoch_ends(cluster, objects, &segments, log)?;
            plan.choose(indexed, segments, &ends, log);
            plans.push(plan);
        }
    }
    Ok(plans)
}

/// An offset of each partition. Fails if one has no leader.
fn offsets(
    cluster: &mut Cluster,
    topic: &Topic,
    timestamp: i64,
) -> Result<BTreeMap<i32, Offset>, CommandError> {
    of_each_partition(topic, &cluster.offsets([topic], timestamp)?)
}

/// The end of each leader's local log. A leader that waits for this command reports only the start of its empty log.
fn local_ends(cluster: &mut Cluster, topic: &Topic) -> Result<BTreeMap<i32, Offset>, CommandError> {
    let mut waiting = BTreeSet::new();
    let mut ends = cluster.survey_offsets(std::slice::from_ref(topic), LATEST, &mut waiting)?;
    let starts = cluster.offsets([topic], EARLIEST_LOCAL)?.into_iter();
    ends.extend(starts.filter(|it| waiting.contains(&it.0)));
    of_each_partition(topic, &ends)
}

fn of_each_partition(
    topic: &Topic,
    found: &Offsets,
) -> Result<BTreeMap<i32, Offset>, CommandError> {
    let offset = |place| match found.get(&place) {
        Some(offset) => Ok((place.1, Offset(*offset))),
        None => Err(CommandError::Usage(format!(
            "{}-{} has no leader: start its brokers. If all its replicas are lost, follow docs/operate/rebuild-tiered-index.md",
            place.0, place.1
        ))),
    };
    places(topic).map(offset).collect()
}

/// Reads all of `__remote_log_metadata`.
pub(in crate::commands) fn read_index(
    cluster: &mut Cluster,
    index: &Topic,
) -> Result<Catalog, CommandError> {
    let starts = offsets(cluster, index, EARLIEST)?;
    let ends = offsets(cluster, index, LATEST)?;
    let unread = starts
        .iter()
        .map(|(at, start)| (*at, start.get()..ends[at].get()));
    let mut reader = Reader::new(index.clone(), unread.collect(), Isolation::Uncommitted);
    let mut catalog = Catalog::default();
    while !reader.is_done() {
        reader.round(cluster, &mut |piece| {
            let ledger = TopicPartition {
                topic: index.id,
                partition: PartitionIndex(piece.partition),
            };
            let from = piece.batch.header().base_offset;
            let page = Page::decode(from, piece.batch.bytes()).map_err(CommandError::usage)?;
            catalog.continue_at(ledger, from);
            // The brokers skip an unreadable record, too. Its segment is then among the missing ones.
            catalog.apply(ledger, page);
            Ok(None)
        })?;
    }
    Ok(catalog)
}

impl PartitionPlan<'_> {
    /// The finished segments whose objects are there. Those that are being deleted do not count.
    fn load(
        &mut self,
        objects: &Objects,
        indexed: &RemoteLog,
        mut listed: Vec<Listed>,
    ) -> Result<Vec<RemoteSegment>, CommandError> {
        listed.retain(|it| it.is_finished);
        let ids = BTreeSet::from_iter(listed.iter().map(|it| it.segment.id));
        let copied = indexed
            .reaching(self.log_start)
            .map(|it| RemoteSegment::clone(it));
        // The record of an unlisted segment may name another prefix.
        let (mut segments, mut unchecked): (Vec<_>, Vec<_>) =
            copied.partition(|it| ids.contains(&it.id));
        listed.retain(|it| matches!(indexed.state(it.segment.id), None | Some(State::Copying)));
        let describe = |it: &Listed| ask(|reply| objects.store.describe(it.segment.clone(), reply));
        for (it, job) in listed
            .iter()
            .zip(Vec::from_iter(listed.iter().map(describe)))
        {
            let described = objects.answer_or_damage(&job)?;
            unchecked.extend(self.unless_damaged(&it.segment, described));
        }
        let verify =
            |it: &RemoteSegment| ask(|reply| objects.store.verify(Arc::new(it.clone()), reply));
        let jobs = Vec::from_iter(unchecked.iter().map(verify));
        for (segment, job) in unchecked.into_iter().zip(jobs) {
            let verified = objects.answer_or_damage(&job)?;
            if self.unless_damaged(&segment, verified).is_some() {
                segments.push(segment);
            }
        }
        Ok(segments)
    }

    /// Leaves out a segment whose objects are missing or damaged.
    fn unless_damaged<T>(
        &mut self,
        segment: &RemoteSegment,
        outcome: Result<T, Failure>,
    ) -> Option<T> {
        let leave_out = |why: Failure| self.left_out.push((segment.start, why.to_string()));
        outcome.map_err(leave_out).ok()
    }

    /// The ends of the segments' epochs in the log. A leader without local records takes over the history of the newest segment, if
    /// that continues its own.
    fn epoch_ends(
        &mut self,
        cluster: &mut Cluster,
        objects: &Objects,
        segments: &[RemoteSegment],
        log: LogBounds,
    ) -> Result<EpochEnds, CommandError> {
        let entries = segments.iter().flat_map(|it| it.epochs.entries());
        let epochs = BTreeSet::from_iter(entries.map(|it| it.epoch));
        let newest = salvage::newest(segments).filter(|it| it.end > log.end);
        if let Some(newest) = newest.filter(|_| log.local_start == log.end) {
            let load = ask(|reply| {
                objects
                    .store
                    .inheritance(Arc::new(newest.clone()), log.start, reply)
            });
            let state = objects.answer(&load)?;
            let is_continued = match state.epochs.epoch_for(log.end.plus(-1)) {
                Some(last) => self.ask_leader(cluster, last)? == Some(log.end),
                None => log.end == Offset::ZERO,
            };
            if is_continued {
                let open = state
                    .producers
                    .iter()
                    .filter_map(|it| it.1.txn_first_offset);
                self.open_transactions = open.count();
                self.continues_at = Some(newest.end);
                let end_of = |epoch: LeaderEpoch| {
                    let end = state.epochs.end_offset_for(epoch, newest.end)?;
                    (end.epoch == epoch).then_some((epoch, end.end_offset))
                };
                return Ok(epochs.into_iter().filter_map(end_of).collect());
            }
        }
        let mut ends = EpochEnds::new();
        for epoch in epochs {
            ends.extend(self.ask_leader(cluster, epoch)?.map(|end| (epoch, end)));
        }
        Ok(ends)
    }

    /// The end of an epoch in the leader's log, if the log had that epoch.
    fn ask_leader(
        &self,
        cluster: &mut Cluster,
        epoch: LeaderEpoch,
    ) -> Result<Option<Offset>, CommandError> {
        let ends = epochs::ends(cluster, self.topic, &[(self.index, epoch.get())].into())?;
        let own = ends.get(&self.index).filter(|it| it.0 == epoch.get());
        Ok(own.map(|it| Offset(it.1)))
    }

    fn choose(
        &mut self,
        indexed: &RemoteLog,
        segments: Vec<RemoteSegment>,
        ends: &EpochEnds,
        log: LogBounds,
    ) {
        for segment in segments {
            let shared = shared_offsets(&segment, log.start, ends);
            match indexed.state(segment.id) {
                None if segment.end <= log.start => {
                    let why = format!(
                        "the log starts at offset {}, so the leader would delete it",
                        log.start
                    );
                    self.left_out.push((segment.start, why));
                }
                None if shared.is_empty() => {
                    let why = "the partition's log has different records at the segment's offsets, or ends before them";
                    self.left_out.push((segment.start, why.to_owned()));
                }
                _ if shared.is_empty() => {}
                // The leader still has these records, and may be about to finish this copy.
                Some(State::Copying)
                    if segment.start >= log.local_start && self.continues_at.is_none() => {}
                state => {
                    self.ranges.push(shared);
                    if state != Some(State::Copied) {
                        self.missing.push(segment);
                    }
                }
            }
        }
        self.missing
            .sort_by_key(|it| Reverse((it.last_epoch(), it.end, it.begun)));
        self.left_out.sort();
        // A lost log has also lost its start. Retention may have deleted everything before the first segment.
        let first = self.ranges.iter().map(|it| it.start).min();
        let start = first
            .filter(|_| log.end == Offset::ZERO)
            .unwrap_or(log.start);
        let end = self.continues_at.unwrap_or(log.local_start);
        self.coverage = Coverage::of(self.ranges.clone(), start..end);
    }
}
