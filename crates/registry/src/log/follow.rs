//! The thread that reads the topic into the mirror.

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;
use std::sync::{Arc, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use ringlog_client::fetch::{Fetch, FetchPosition};
use ringlog_client::leaders::{EARLIEST, LATEST};
use ringlog_client::{ClientError, check};

use super::brokers::{Brokers, not_yet};
use super::write::check_retention;
use super::{Log, Mirror, PRODUCER, WRITE_HEADER};
use crate::base::{LeaderEpoch, LogLimit, NodeId, PartitionIndex};
use crate::io::clock;
use crate::limits::{
    CATCH_UP_MAX, FETCH_BYTES, FETCH_WAIT, INFLATED_BYTES_MAX, RECEIPTS_MAX, RETRY_PAUSE,
};
use crate::metadata::Topic;
use crate::node::services::Door;
use crate::protocol::ErrorCode;
use crate::protocol::messages::FetchResponse;
use crate::protocol::messages::fetch::PartitionData;
use crate::protocol::records::{BatchView, Batches};
use crate::state::Ignored;

type Outcome<T = ()> = Result<T, ClientError>;

/// Sees the mirror after each change, before any request does.
pub(crate) type Watcher = Box<dyn FnMut(&Mirror) + Send>;

/// A reading of the whole topic. Its result lacks a deletion if compaction removes the tombstone after the value was read.
struct Reading {
    mirror: Mirror,
    /// Replicas compact at different times, so no other one can continue it.
    leader: Option<NodeId>,
    begun: Instant,
    is_second: bool,
}

impl Reading {
    fn new(topic: &Topic, start: i64) -> Reading {
        let mut mirror = Mirror::default();
        (mirror.position.topic, mirror.position.offset) = (Some(topic.id), start);
        Reading {
            mirror,
            leader: leader_of(topic),
            begun: Instant::now(),
            is_second: false,
        }
    }

    fn can_continue(&self, topic: &Topic, offsets: RangeInclusive<i64>) -> bool {
        let position = &self.mirror.position;
        (position.topic, self.leader) == (Some(topic.id), leader_of(topic))
            && offsets.contains(&position.offset)
    }

    /// A second one counts however long it takes, or a topic that keeps no tombstones would never be read.
    fn has_outlasted_tombstones(&self, topic: &Topic) -> bool {
        let kept = Duration::from_millis(topic.config.delete_retention_ms.unsigned_abs());
        topic.config.cleanup_compact && !self.is_second && self.begun.elapsed() > kept / 2
    }
}

fn leader_of(topic: &Topic) -> Option<NodeId> {
    topic.partition(PartitionIndex(0)).map(|it| it.leader)
}

/// The leader epoch of a link's copy, and whether its truncation is pending. `None` for other topics.
type CopyVersion = Option<(LeaderEpoch, bool)>;

/// A truncated copy may continue with other records of the same epoch, so a fetch does not reveal the truncation. But this value
/// changes when the truncation is ordered, and again after the leader has carried it out.
fn copy_version(topic: &Topic) -> CopyVersion {
    let link = topic.config.link.as_ref().filter(|it| it.state.is_copy())?;
    let epoch = topic.partition(PartitionIndex(0))?.leader_epoch;
    Some((epoch, !link.cuts.is_empty()))
}

struct Follower {
    log: Arc<Log>,
    brokers: Brokers,
    watcher: Watcher,
    /// False if the mirror must be read again from the start of the topic.
    is_current: bool,
    unfinished: Option<Reading>,
    copy_version: CopyVersion,
    /// The leader epoch of the last batch, by which a leader tells that an unclean election has replaced it.
    epoch: i32,
    /// The first offset of the topic, and whether its settings let retention raise that.
    start: i64,
    is_deleting: bool,
    has_warned: bool,
    ignored: LogLimit<20, 60_000>,
}

impl Log {
    pub(crate) fn follow(self: &Arc<Self>, door: Door, watcher: Watcher) -> io::Result<()> {
        let brokers = Brokers::new(door, self.image.clone());
        let follower = Follower {
            log: self.clone(),
            brokers,
            watcher,
            is_current: false,
            unfinished: None,
            copy_version: None,
            epoch: -1,
            start: 0,
            is_deleting: false,
            has_warned: false,
            ignored: LogLimit::default(),
        };
        thread::Builder::new()
            .name("registry-read".to_owned())
            .spawn(|| follower.run())
            .map(drop)
    }
}

impl Follower {
    fn run(mut self) {
        let mut image = self.log.image.clone();
        let waiting = tokio::runtime::Builder::new_current_thread().build();
        loop {
            let current = image.borrow_and_update().clone();
            let topic = current.topic(&self.log.name).cloned();
            self.keep_ids(&current.lost_schema_ids());
            drop(current);
            let version = topic.as_deref().and_then(copy_version);
            if std::mem::replace(&mut self.copy_version, version) != version {
                (self.is_current, self.unfinished) = (false, None);
            }
            let is_same = self.is_current
                && self.log.glance().position.topic == topic.as_ref().map(|it| it.id);
            let stepped = match &topic {
                Some(topic) if is_same => self.step(topic),
                None if is_same => {
                    // The broker has ended if nobody sends images any more.
                    if waiting
                        .as_ref()
                        .is_ok_and(|it| it.block_on(image.changed()).is_err())
                    {
                        return;
                    }
                    Ok(())
                }
                topic => self.load(topic.as_deref()),
            };
            self.report(stepped);
        }
    }

    /// Takes over the ids that other nodes have reported as lost.
    fn keep_ids(&self, ids: &BTreeMap<String, i32>) {
        let log = &self.log;
        if ids
            .iter()
            .any(|(context, id)| log.glance().state.highest_id(context) < *id)
        {
            let _steady = log.steady.write().unwrap_or_else(PoisonError::into_inner);
            let mut mirror = log.mirror.write().unwrap_or_else(PoisonError::into_inner);
            mirror.state.keep_ids(ids);
        }
    }

    fn report(&mut self, stepped: Outcome) {
        let (topic, progress) = (&self.log.name, &self.log.progress);
        let Err(why) = stepped else {
            progress.send_if_modified(|it| it.trouble.take().is_some());
            if std::mem::take(&mut self.has_warned) {
                tracing::info!(target: "ringlog::registry", topic, "the registry can read its topic again");
            }
            return;
        };
        let since = progress
            .borrow()
            .trouble
            .as_ref()
            .map_or_else(Instant::now, |it| it.0);
        let why = match why.is(ErrorCode::TopicAuthorizationFailed) {
            true => format!("{why}: allow the brokers' user to read and write the topic {topic}"),
            false => why.to_string(),
        };
        progress.send_modify(|it| it.trouble = Some((since, why.clone())));
        let is_long = since.elapsed() > CATCH_UP_MAX;
        if is_long && !std::mem::replace(&mut self.has_warned, true) {
            tracing::warn!(
                target: "ringlog::registry", topic, %why,
                "the registry cannot read its topic: it serves schemas and validates records using only the schemas that it has \
                 already read, and rejects changes. If it has read nothing, it rejects the records of all topics that may be validated"
            );
        }
        thread::sleep(RETRY_PAUSE * if is_long { 5 } else { 1 });
    }

    /// After a failure, it goes on where it was, or a quota could keep it from ever reaching the end.
    fn read_whole(&mut self, topic: &Topic) -> Outcome<Mirror> {
        let begun = Instant::now();
        self.check_other_partitions(topic)?;
        let mut offset_at = |time| self.brokers.offset(topic, 0, time);
        let (start, end) = (offset_at(EARLIEST)?, offset_at(LATEST)?);
        self.start = start;
        let unfinished = self.unfinished.take();
        let unfinished = unfinished.filter(|it| it.can_continue(topic, start..=end));
        let mut reading = unfinished.unwrap_or_else(|| {
            self.epoch = -1;
            Reading::new(topic, start)
        });
        while reading.mirror.position.offset < end {
            let from = reading.mirror.position.offset;
            let fetched = self.fetch(topic, from, -1, &mut |follower, part| {
                follower.apply(&mut reading.mirror, part)
            });
            if fetched.is_err() || reading.mirror.position.offset == from {
                self.unfinished = Some(reading);
                fetched?;
                return Err(not_yet(format!(
                    "its leader returns no records from offset {from} on, possibly because of a quota"
                )));
            }
        }
        if reading.has_outlasted_tombstones(topic) {
            self.unfinished = Some(Reading {
                is_second: true,
                ..Reading::new(topic, start)
            });
            return Err(not_yet(
                "reading it took longer than half of its delete.retention.ms".to_owned(),
            ));
        }
        let (subjects, versions) = reading.mirror.state.counts();
        let ms = begun.elapsed().as_millis() as u64;
        tracing::info!(target: "ringlog::registry", topic = %topic.name, subjects, versions, ms, "the registry has read its topic");
        Ok(reading.mirror)
    }

    /// Replaces the mirror by a new one. Requests use the old one meanwhile.
    fn load(&mut self, topic: Option<&Topic>) -> Outcome {
        let read = topic.map(|it| self.read_whole(it)).transpose()?;
        let mut mirror = read.unwrap_or_default();
        let former = self.change(|follower, old| {
            if topic.is_none() && old.state.counts().1 > 0 {
                follower
                    .log
                    .progress
                    .send_modify(|it| it.has_lost_topic = true);
            }
            let mut lost_ids = old.state.highest_ids();
            lost_ids.retain(|context, id| mirror.state.highest_id(context) < *id);
            mirror.state.keep_ids(&lost_ids);
            follower
                .log
                .progress
                .send_modify(|it| it.lost_ids = lost_ids);
            mirror.state.config_changes += old.state.config_changes + 1;
            std::mem::replace(old, mirror)
        });
        if former
            .position
            .topic
            .is_some_and(|it| Some(it) != topic.map(|it| it.id))
        {
            let versions = former.state.counts().1;
            tracing::error!(
                target: "ringlog::registry", topic = self.log.name, versions,
                "the registry's topic was deleted, together with its schemas and validation rules: restore it from a backup. Until \
                 then, validated topics reject all records"
            );
        }
        self.is_current = true;
        Ok(())
    }

    /// Several partitions have no common order. But a topic cannot shrink, so those that were added by mistake may stay.
    fn check_other_partitions(&mut self, topic: &Topic) -> Outcome {
        for partition in 1..topic.partitions.len() as i32 {
            if self.brokers.offset(topic, partition, LATEST)?
                > self.brokers.offset(topic, partition, EARLIEST)?
            {
                return Err(ClientError::refused(
                    format!("using {}", topic.name),
                    format!(
                        "its partition {partition} has records, but a registry writes only to partition 0: check ringlog.registry.topic"
                    ),
                ));
            }
        }
        Ok(())
    }

    /// Schemas whose records are deleted stay in memory, so nothing else would show the loss before the next start.
    fn watch_retention(&mut self, topic: &Topic, start: i64) {
        let fault = check_retention(topic).err();
        if let Some(fault) = fault.as_ref().filter(|_| !self.is_deleting) {
            tracing::error!(target: "ringlog::registry", "{}", fault.message);
        }
        self.is_deleting = fault.is_some();
        if start > self.start && topic.config.cleanup_delete {
            tracing::error!(
                target: "ringlog::registry", topic = %topic.name, start,
                "the oldest records of the registry's topic were deleted: their schemas are served only until the next start, so save \
                 the output of `GET /schemas` now, and import the schemas again"
            );
        }
        self.start = self.start.max(start);
    }

    /// Waits for new records, and applies them.
    fn step(&mut self, topic: &Topic) -> Outcome {
        let from = self.log.glance().position.offset;
        let stepped = self.fetch(topic, from, self.epoch, &mut |follower, part| {
            follower.watch_retention(topic, part.log_start_offset);
            let mut next = from;
            // Where compaction has overtaken this node, tombstones may be gone.
            let has_gap = batches(part).any(|batch| {
                let header = batch.header();
                let is_thinned = i64::from(header.record_count)
                    < header.next_offset().get() - header.base_offset.get();
                is_thinned
                    || header.base_offset.get()
                        > std::mem::replace(&mut next, header.next_offset().get())
            });
            follower.is_current = !has_gap && part.diverging_epoch.end_offset < 0;
            if !follower.is_current || next == from {
                return Ok(());
            }
            follower.change(|follower, mirror| follower.apply(mirror, part))
        });
        self.is_current &= !stepped
            .as_ref()
            .is_err_and(|it| it.is(ErrorCode::OffsetOutOfRange));
        if !self.is_current {
            thread::sleep(RETRY_PAUSE);
        }
        stepped
    }

    fn change<T>(&mut self, change: impl FnOnce(&mut Follower, &mut Mirror) -> T) -> T {
        let log = self.log.clone();
        let steady = log.steady.write().unwrap_or_else(PoisonError::into_inner);
        let result = change(
            self,
            &mut log.mirror.write().unwrap_or_else(PoisonError::into_inner),
        );
        drop(steady);
        let mirror = log.glance();
        (self.watcher)(&mirror);
        log.progress
            .send_modify(|it| it.position = Some(mirror.position));
        result
    }

    fn fetch(
        &mut self,
        topic: &Topic,
        offset: i64,
        last_epoch: i32,
        take: &mut dyn FnMut(&mut Follower, &PartitionData<'_>) -> Outcome,
    ) -> Outcome {
        let fetch = Fetch {
            wait_ms: FETCH_WAIT.as_millis() as i32,
            bytes_max: FETCH_BYTES,
            partition_bytes_max: FETCH_BYTES,
            ..Fetch::AT_ONCE
        };
        let position = FetchPosition {
            last_epoch,
            ..FetchPosition::new(&topic.name, topic.id, 0, offset)
        };
        let answer = self
            .brokers
            .leader(topic)?
            .fetch(&fetch.request([position]))?;
        let (response, what): (FetchResponse<'_>, _) =
            (answer.read()?, || format!("reading {}", topic.name));
        check(response.error_code, what)?;
        response
            .responses
            .iter()
            .flat_map(|it| &it.partitions)
            .try_for_each(|part| check(part.error_code, what).and_then(|()| take(self, part)))
    }

    /// A damaged batch stops the reading. To pass over it could give its ids to other schemas.
    fn apply(&mut self, mirror: &mut Mirror, part: &PartitionData<'_>) -> Outcome {
        for batch in batches(part) {
            let header = batch.header();
            let damaged = |why: &dyn ToString| {
                ClientError::refused(
                    format!("reading the batch at offset {}", header.base_offset),
                    why.to_string(),
                )
            };
            batch.verify_checksum().map_err(|why| damaged(&why))?;
            let inflated = batch
                .inflate(INFLATED_BYTES_MAX)
                .map_err(|why| damaged(&why))?;
            let (mut write, mut is_whole) = (None, true);
            for record in batch
                .records(&inflated)
                .take_while(|_| !header.attributes.is_control())
            {
                let record = record.map_err(|why| damaged(&why))?;
                let offset = batch.offset_of(&record).get();
                if offset < mirror.position.offset {
                    continue;
                }
                write = write.or_else(|| {
                    record
                        .headers
                        .iter()
                        .find(|it| it.key == WRITE_HEADER)?
                        .value?
                        .try_into()
                        .ok()
                });
                if let Err(why) = mirror
                    .state
                    .apply(&record, offset, batch.timestamp_of(&record).0)
                {
                    is_whole = false;
                    self.note(offset, &why);
                }
            }
            if header.producer_id == PRODUCER {
                mirror.position.last_write = Some((header.producer_epoch, header.last_sequence()));
                mirror.receipts.extend(write.map(|it| (it, is_whole)));
                mirror
                    .receipts
                    .drain(..mirror.receipts.len().saturating_sub(RECEIPTS_MAX));
            }
            mirror.position.offset = mirror.position.offset.max(header.next_offset().get());
            // If a leader disagrees with the epochs of old batches, that must not cause one load after another.
            if self.is_current || self.log.progress.borrow().position.is_none() {
                self.epoch = header.leader_epoch.get();
            }
        }
        Ok(())
    }

    fn note(&mut self, offset: i64, why: &Ignored) {
        if self.ignored.admit(clock::now().mono).is_some() {
            tracing::warn!(target: "ringlog::registry", topic = self.log.name, offset, "the registry ignores a record: {why}");
        }
    }
}

fn batches<'a>(part: &PartitionData<'a>) -> impl Iterator<Item = BatchView<'a>> {
    Batches::new(part.records.map_or(&[], |it| it.inline())).map_while(Result::ok)
}
