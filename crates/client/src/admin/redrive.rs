//! Writes the records of dead letters again. Nothing here prints.
//!
//! The work has steps: each one writes some records, and then stores the progress.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::ops::Range;
use std::thread;
use std::time::{Duration, Instant};

use thiserror::Error;

use crate::admin::letters::{Extent, Letter, Position, Selection, Stored, leader_of, read};
use crate::admin::originals::Originals;
use crate::admin::redriven::{Redriven, Scope};
use crate::base::TimestampMs;
use crate::leaders::{Place, Topic};
use crate::protocol::ErrorCode;
use crate::protocol::partitioner::partition_of;
use crate::protocol::records::{BatchBuilder, Codec, Header};
use crate::records::{BATCH_BYTES, queues};
use crate::values::now_ms;
use crate::writer::Writer;
use crate::{ClientError, Cluster, Entity};

/// The header that counts how often a record was written again.
const COUNT: &str = "__dlq.redrive.count";
/// The most letters of a step. A run that is interrupted may repeat as many.
const LETTERS_PER_STEP: u32 = 500;
/// The default of [`Order::max_redrives`].
pub const REDRIVES_MAX: u32 = 3;

/// The letters to redrive, and how.
#[derive(Clone, Debug)]
pub struct Order {
    /// The dead-letter topic.
    pub topic: String,
    pub selection: Selection,
    /// Redrive only the dead-letter record at this position, even if an earlier run has already processed it.
    pub letter: Option<Position>,
    /// Write to this topic instead of each record's original topic.
    pub to: Option<String>,
    /// Write at most this number of records per second.
    pub rate: Option<NonZeroU32>,
    /// Skip records that have already been redriven this many times.
    pub max_redrives: u32,
    /// Stop after reading this number of dead-letter records, including records that are not selected. The next run
    /// resumes from there.
    pub count: Option<u64>,
    /// If false, the run only counts.
    pub yes: bool,
}

/// A text that is not `PARTITION:OFFSET`.
#[derive(Debug, Error)]
#[error("{}", InvalidPosition::MESSAGE)]
pub struct InvalidPosition;

impl InvalidPosition {
    pub const MESSAGE: &str = "write a position as `ringlog dlq show` does, such as 0:17";
}

pub fn position(text: &str) -> Result<Position, InvalidPosition> {
    let parts = text.split_once(':');
    let position = parts.and_then(|it| it.0.parse().ok().zip(it.1.parse().ok()));
    position.ok_or(InvalidPosition)
}

/// The work of a run.
#[derive(Clone, Debug, Default)]
pub struct Report {
    pub redriven: u64,
    /// The letters at the limit of redrives. A run with a higher limit takes them.
    pub too_often: u64,
    /// The letters without a copy whose records are gone.
    pub gone: u64,
    /// The records that their destination does not take, because of their size or their form.
    pub refused: u64,
    /// The letters that the run has not reached, selected or not. Those of offline partitions are unknown.
    pub left: u64,
    /// The partitions of the dead-letter topic that cannot go on now, each with the reason.
    pub stuck: Vec<(i32, String)>,
}

/// The news of a run while it lasts.
#[derive(Clone, Copy, Debug)]
pub enum Progress<'a> {
    /// A step has ended.
    Step(&'a Report),
    /// The letter at this position is skipped for this reason.
    Skipped(Position, &'a str),
}

/// Without [`Order::yes`], it only counts. Two runs at the same time may both write a record.
pub fn redrive(
    cluster: &mut Cluster,
    order: &Order,
    on_progress: &mut dyn FnMut(Progress<'_>),
) -> Result<Report, ClientError> {
    let topic = cluster.topic(&order.topic)?;
    if let Some(name) = &order.to {
        cluster.topic(name)?;
    }
    // Letters that arrive meanwhile may be those of this run, so it ends where the topic has ended at its start.
    let mut extent = Extent::read(cluster, &topic)?;
    let redriven = narrow(cluster, order, &mut extent)?;
    let offline = |partition: &i32| (*partition, "it has no leader".to_owned());
    let mut run = Run {
        report: Report {
            left: extent.count().unsigned_abs(),
            stuck: extent.offline.iter().map(offline).collect(),
            ..Report::default()
        },
        cluster,
        order,
        on_progress,
        redriven,
        originals: Originals::default(),
        step: Step::default(),
        writer: Writer::of_whole_batches(),
        allowed: order.count.unwrap_or(u64::MAX),
        due: Instant::now(),
    };
    for (partition, offsets) in extent.offsets {
        match run.partition(&topic, partition, offsets) {
            Err(why @ (ClientError::NotYet { .. } | ClientError::Unknown { .. })) => {
                run.report.stuck.push((partition, why.to_string()))
            }
            done => done?,
        }
    }
    if run.report.left > 0 {
        // The next run may follow at once.
        run.pause();
    }
    Ok(run.report)
}

/// Leaves only the offsets that a run must read. A run for one letter has no progress.
fn narrow(
    cluster: &mut Cluster,
    order: &Order,
    extent: &mut Extent,
) -> Result<Option<Redriven>, ClientError> {
    if let Some((partition, offset)) = order.letter {
        extent.offline.retain(|it| *it == partition);
        let offsets = &mut extent.offsets;
        offsets.retain(|index, all| *index == partition && all.contains(&offset));
        offsets.values_mut().for_each(|it| *it = offset..offset + 1);
        if offsets.is_empty() && extent.offline.is_empty() {
            let why = format!(
                "{} has no dead-letter record {partition}:{offset}",
                order.topic
            );
            return Err(ClientError::Invalid(why));
        }
        return Ok(None);
    }
    let scope = Scope {
        selection: order.selection.clone(),
        redrives_max: order.max_redrives,
    };
    let redriven = Redriven::load(cluster, &order.topic, scope)?;
    for (partition, offsets) in &mut extent.offsets {
        let next = redriven.next(*partition).unwrap_or(0);
        offsets.start = next.max(offsets.start).min(offsets.end);
    }
    Ok(Some(redriven))
}

struct Run<'a> {
    cluster: &'a mut Cluster,
    order: &'a Order,
    on_progress: &'a mut dyn FnMut(Progress<'_>),
    redriven: Option<Redriven>,
    originals: Originals,
    step: Step,
    writer: Writer,
    report: Report,
    /// The number of letters that the run may still read.
    allowed: u64,
    /// The time from which the rate allows the next step.
    due: Instant,
}

/// The records of a step by their destination, each with the position of its letter.
#[derive(Default)]
struct Step {
    records: BTreeMap<Place, Vec<(Position, Stored)>>,
    count: u32,
    bytes: usize,
}

impl Run<'_> {
    fn partition(
        &mut self,
        topic: &Topic,
        partition: i32,
        mut offsets: Range<i64>,
    ) -> Result<(), ClientError> {
        let rate = self.order.rate.map_or(u32::MAX, NonZeroU32::get);
        while self.allowed > 0
            && !offsets.is_empty()
            && let Some((records, after)) = read(self.cluster, topic, partition, offsets.start)?
        {
            let end = after
                .min(offsets.end)
                .min(offsets.start.saturating_add_unsigned(self.allowed));
            let records = records.into_iter().take_while(|it| it.offset < end);
            for letter in records.filter_map(Letter::of) {
                let offset = letter.record.offset;
                if let Err(error) = self.take(&letter) {
                    self.end_step(partition, &mut offsets, offset)?;
                    return Err(error);
                }
                if self.step.count >= rate.min(LETTERS_PER_STEP) || self.step.bytes >= BATCH_BYTES {
                    self.end_step(partition, &mut offsets, offset + 1)?;
                }
            }
            self.end_step(partition, &mut offsets, end)?;
        }
        Ok(())
    }

    /// Adds the record of a letter to the step, unless there is a reason against it.
    fn take(&mut self, letter: &Letter) -> Result<(), ClientError> {
        let passed = self.redriven.as_ref().map(|it| it.limit_passed(letter));
        let limit = self.order.max_redrives;
        if !self.order.selection.has(letter) || passed >= Some(limit.max(1)) {
            return Ok(());
        }
        let position = (letter.record.partition, letter.record.offset);
        let Some(mut record) = self.originals.record_of(self.cluster, letter)? else {
            self.report.gone += 1;
            let why = "the original record no longer exists, and the dead-letter record contains no copy of it";
            (self.on_progress)(Progress::Skipped(position, why));
            return Ok(());
        };
        let count = record.header(COUNT).and_then(|it| it.parse().ok());
        let count: u32 = count.unwrap_or(0);
        if Some(count) < passed {
            return Ok(());
        }
        if count >= limit {
            self.report.too_often += 1;
            let why = format!("its record was redriven {count} times");
            (self.on_progress)(Progress::Skipped(position, &why));
            return Ok(());
        }
        let count = (count + 1).to_string().into_bytes();
        record.headers.retain(|it| it.0 != COUNT.as_bytes());
        record.headers.push((COUNT.into(), Some(count)));
        let place = self.destination(letter, &record)?;
        let headers = record.headers.iter();
        let parts = headers.flat_map(|(key, value)| value.iter().chain([key]));
        let parts = parts.chain(&record.key).chain(&record.value);
        self.step.bytes += parts.map(Vec::len).sum::<usize>();
        self.step.count += 1;
        let records = self.step.records.entry(place).or_default();
        records.push((position, record));
        Ok(())
    }

    /// The partition that a record has come from. In another topic, its key decides. Fails if it has no leader.
    fn destination(&mut self, letter: &Letter, record: &Stored) -> Result<Place, ClientError> {
        let name = self.order.to.as_ref().unwrap_or(&letter.topic);
        let topic = self.originals.topic(self.cluster, name)?;
        let topic = topic.ok_or_else(|| missing(name))?;
        let count = (topic.partitions.len() as i32).max(1);
        let is_origin = *name == letter.topic && letter.partition < count;
        let partition = match &record.key {
            Some(key) if !is_origin => partition_of(key, count.unsigned_abs()),
            _ => letter.partition.rem_euclid(count),
        };
        leader_of(topic, partition)?;
        Ok((name.clone(), partition))
    }

    /// Writes the records of the step, and moves the start of the offsets to `next`.
    fn end_step(
        &mut self,
        partition: i32,
        offsets: &mut Range<i64>,
        next: i64,
    ) -> Result<(), ClientError> {
        if next == offsets.start {
            return Ok(());
        }
        let step = std::mem::take(&mut self.step);
        if !self.order.yes {
            self.report.redriven += u64::from(step.count);
        } else {
            if let Some(rate) = self.order.rate.filter(|_| step.count > 0) {
                self.pause();
                self.due = Instant::now() + Duration::from_secs(step.count.into()) / rate.get();
            }
            for ((name, partition), records) in &step.records {
                let topic = self.originals.topic(self.cluster, name)?.cloned();
                self.write(&topic.ok_or_else(|| missing(name))?, *partition, records)?;
            }
            if let Some(redriven) = &self.redriven {
                redriven.store(self.cluster, (partition, next))?;
            }
        }
        let count = next.abs_diff(offsets.start);
        self.allowed -= count;
        self.report.left -= count;
        offsets.start = next;
        (self.on_progress)(Progress::Step(&self.report));
        Ok(())
    }

    fn pause(&self) {
        thread::sleep(self.due.saturating_duration_since(Instant::now()));
    }

    /// Writes records as one batch. If the topic refuses it, its halves are tried, down to the record that is the cause.
    fn write(
        &mut self,
        topic: &Topic,
        partition: i32,
        records: &[(Position, Stored)],
    ) -> Result<(), ClientError> {
        let mut attempt = |codec| {
            let batches = [(partition, batch_of(records, codec))].into();
            match self
                .writer
                .write_all(self.cluster, topic, queues(&batches)?)
            {
                Err(error) if is_caused_by_records(&error) => Ok(Some(error)),
                sent => sent.map(|()| None),
            }
        };
        let mut refusal = attempt(Codec::None)?;
        if refusal.is_some() && records.len() == 1 {
            // The record has grown by a header, and its producer may have compressed it.
            refusal = attempt(Codec::Gzip)?;
        }
        match (refusal, records) {
            (None, _) => self.report.redriven += records.len() as u64,
            (Some(why), [(position, _)]) => {
                self.report.refused += 1;
                (self.on_progress)(Progress::Skipped(*position, &why.to_string()));
            }
            (Some(_), _) => {
                let (first, second) = records.split_at(records.len() / 2);
                self.write(topic, partition, first)?;
                self.write(topic, partition, second)?;
            }
        }
        Ok(())
    }
}

fn missing(topic: &str) -> ClientError {
    ClientError::Unknown {
        kind: Entity::Topic,
        name: topic.to_owned(),
        hint: ": create it, or redrive to another topic",
    }
}

fn is_caused_by_records(error: &ClientError) -> bool {
    let codes = [
        ErrorCode::MessageTooLarge,
        ErrorCode::RecordListTooLarge,
        ErrorCode::InvalidRecord,
    ];
    codes.into_iter().any(|code| error.is(code))
}

fn batch_of(records: &[(Position, Stored)], codec: Codec) -> BatchBuilder {
    let (mut batch, now) = (BatchBuilder::new().codec(codec, None), now_ms());
    for (_, record) in records {
        let headers = record.headers.iter().map(|(key, value)| Header {
            key,
            value: value.as_deref(),
        });
        let (key, value) = (record.key.as_deref(), record.value.as_deref());
        batch.push(TimestampMs(now), key, value, &headers.collect::<Vec<_>>());
    }
    batch
}
