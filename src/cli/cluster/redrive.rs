//! `ringlog dlq redrive`.
//!
//! A dead letter lacks the headers of its record, and may lack the key and the value. So the record is read from its topic.
//! If it is no longer there, the letter's copy is used. The progress is kept as the offsets of a consumer group.

use std::collections::BTreeMap;
use std::ops::Range;
use std::process::ExitCode;
use std::thread;
use std::time::{Duration, Instant};

use clap::Args;

use super::group::commit;
use super::groups::Group;
use super::letters::{Letter, Selection, Stored, read};
use super::nodes::{Cluster, EARLIEST, LATEST, Place, Topic};
use super::produce::{BATCH_BYTES, send};
use super::table::{Cell, Table};
use super::values::now_ms;
use super::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::base::TimestampMs;
use crate::client::ClientError;
use crate::protocol::records::{BatchBuilder, Header};

/// The header that counts how often a record was written again.
const COUNT: &str = "__dlq.redrive.count";
/// The most letters between two commits of the progress. A run that is interrupted may repeat as many.
const LETTERS_PER_STEP: u32 = 500;

#[derive(Clone, Debug, Args)]
pub struct RedriveArgs {
    topic: String,
    #[command(flatten)]
    selection: Selection,
    /// Write to this topic instead of the one that each record has come from.
    #[arg(long, value_name = "TOPIC")]
    to: Option<String>,
    /// Write at most this number of records per second.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    rate: Option<u32>,
    /// Skip the records that were written again this often already.
    #[arg(long, value_name = "N", default_value_t = 3)]
    max_redrives: u32,
    /// Make the change. Without this, the command only shows its plan.
    #[arg(long)]
    yes: bool,
}

pub fn redrive(
    server: &ServerArgs,
    cluster: &mut Cluster,
    args: &RedriveArgs,
) -> Result<ExitCode, CommandError> {
    let topic = cluster.topic(&args.topic)?;
    let group = progress_group(args);
    let committed = committed(cluster, &group)?;
    let ends = cluster.offsets([&topic], LATEST)?;
    let starts = cluster.offsets([&topic], EARLIEST)?;
    let mut run = Run {
        to: args.to.as_deref().map(|it| cluster.topic(it)).transpose()?,
        cluster,
        args,
        origin: None,
        began: Instant::now(),
        counts: Counts::default(),
    };
    let step = args.rate.unwrap_or(u32::MAX).min(LETTERS_PER_STEP) as usize;
    // Letters that arrive meanwhile may be those of this run, so it ends where the topic has ended at its start.
    for (place, end) in ends {
        let known = committed.get(&place).max(starts.get(&place));
        let mut next = known.copied().unwrap_or(end);
        while next < end
            && let Some((mut records, after)) = read(run.cluster, &topic, place.1, next)?
        {
            records.retain(|record| record.offset < end);
            for records in records.chunks(step) {
                run.step(records)?;
                let done = records[records.len() - 1].offset + 1;
                if args.yes {
                    commit(run.cluster, &group, &[(place.clone(), done)].into())?;
                }
            }
            next = after;
        }
    }
    let counts = [run.counts.redriven, run.counts.too_often, run.counts.gone];
    let table = Table {
        columns: &["redriven", "too_often", "record_is_gone"],
        rows: vec![counts.map(|count| Cell::Count(count.into())).to_vec()],
    };
    Ok(match server.is_confirmed(args.yes, &table)? {
        true => ExitCode::SUCCESS,
        false => ExitCode::from(NOT_CONFIRMED),
    })
}

/// The consumer group with the progress. Each selection has its own, because it passes over the letters of others.
fn progress_group(args: &RedriveArgs) -> String {
    let mut name = format!("ringlog-redrive {}", args.topic);
    let Selection { group, origin } = &args.selection;
    for (option, value) in [("origin", origin), ("group", group)] {
        if let Some(value) = value {
            name += &format!(" {option}={value}");
        }
    }
    name
}

fn committed(cluster: &mut Cluster, name: &str) -> Result<BTreeMap<Place, i64>, ClientError> {
    let mut committed = cluster.patiently(|cluster| {
        let group = Group {
            name: name.to_owned(),
            state: String::new(),
            kind: String::new(),
            node: cluster.coordinator(name)?,
        };
        cluster.committed(&[group])
    })?;
    Ok(committed.remove(name).unwrap_or_default())
}

struct Run<'a> {
    cluster: &'a mut Cluster,
    args: &'a RedriveArgs,
    to: Option<Topic>,
    /// The partition of the last letter, unless its topic is gone.
    origin: Option<Origin>,
    began: Instant,
    counts: Counts,
}

#[derive(Default)]
struct Counts {
    redriven: u32,
    too_often: u32,
    gone: u32,
}

/// A partition that records have come from, and those that were read last.
struct Origin {
    topic: Topic,
    partition: i32,
    /// The offsets of its log. A letter is beyond them if the topic was created again.
    offsets: Range<i64>,
    records: Vec<Stored>,
}

impl Run<'_> {
    /// Writes the records of some letters.
    fn step(&mut self, records: &[Stored]) -> Result<(), CommandError> {
        let letters = records.iter().filter_map(Letter::of);
        let mut letters: Vec<_> = letters.filter(|it| self.args.selection.has(it)).collect();
        if let Some(rate) = self.args.rate.filter(|_| self.args.yes) {
            let due = Duration::from_secs(self.counts.redriven.into()) / rate;
            thread::sleep(due.saturating_sub(self.began.elapsed()));
        }
        letters.sort_by_key(|it| (it.topic, it.partition, it.offset));
        for letters in letters.chunk_by(|a, b| (a.topic, a.partition) == (b.topic, b.partition)) {
            self.visit(&letters[0])?;
            let mut batch = BatchBuilder::new();
            for letter in letters {
                let Some(record) = self.record_of(letter)? else {
                    self.counts.gone += 1;
                    continue;
                };
                let count = record.header(COUNT).and_then(|it| it.parse().ok());
                let count = count.unwrap_or(0);
                if count >= self.args.max_redrives {
                    self.counts.too_often += 1;
                    continue;
                }
                if batch.len_bytes() + record.value.as_ref().map_or(0, Vec::len) > BATCH_BYTES {
                    self.write(letter, std::mem::take(&mut batch))?;
                }
                add(&mut batch, &record, count + 1);
                self.counts.redriven += 1;
            }
            self.write(&letters[0], batch)?;
        }
        Ok(())
    }

    /// Turns to the partition of a letter's record.
    fn visit(&mut self, letter: &Letter<'_>) -> Result<(), CommandError> {
        let is_it = |it: &Origin| it.topic.name == letter.topic && it.partition == letter.partition;
        if self.origin.as_ref().is_some_and(is_it) {
            return Ok(());
        }
        self.origin = None;
        let topic = match self.cluster.topic(letter.topic) {
            Err(ClientError::Unknown { .. }) if self.to.is_some() => return Ok(()),
            found => found?,
        };
        let place = (topic.name.clone(), letter.partition);
        let start = self.cluster.offsets([&topic], EARLIEST)?.remove(&place);
        let end = self.cluster.offsets([&topic], LATEST)?.remove(&place);
        self.origin = Some(Origin {
            // Without a leader, the read must fail. The record is not gone.
            offsets: start.unwrap_or(0)..end.unwrap_or(i64::MAX),
            topic,
            partition: letter.partition,
            records: Vec::new(),
        });
        Ok(())
    }

    fn record_of(&mut self, letter: &Letter<'_>) -> Result<Option<Stored>, CommandError> {
        let copy = Stored {
            key: letter.record.key.clone(),
            value: letter.record.value.clone(),
            ..Stored::default()
        };
        let copy = Some(copy).filter(|it| it.key.is_some() || it.value.is_some());
        let Some(origin) = self
            .origin
            .as_mut()
            .filter(|it| it.offsets.contains(&letter.offset))
        else {
            return Ok(copy);
        };
        let find = |all: &[Stored]| {
            all.binary_search_by_key(&letter.offset, |it| it.offset)
                .ok()
        };
        if find(&origin.records).is_none() {
            let found = read(self.cluster, &origin.topic, origin.partition, letter.offset)?;
            origin.records = found.unwrap_or_default().0;
        }
        // A topic with the same name may have replaced the original one.
        let is_same = |it: &&Stored| {
            let mut copy = copy.iter();
            copy.all(|copy| (&copy.key, &copy.value) == (&it.key, &it.value))
        };
        let original = find(&origin.records).map(|at| &origin.records[at]);
        Ok(original.filter(is_same).cloned().or(copy))
    }

    fn write(&mut self, letter: &Letter<'_>, batch: BatchBuilder) -> Result<(), CommandError> {
        let origin = self.origin.as_ref().map(|origin| &origin.topic);
        if let Some(topic) = self.to.as_ref().or(origin)
            && self.args.yes
            && !batch.is_empty()
        {
            let partition = letter.partition % (topic.partitions.len() as i32).max(1);
            send(self.cluster, topic, [(partition, batch)].into())?;
        }
        Ok(())
    }
}

fn add(batch: &mut BatchBuilder, record: &Stored, count: u32) {
    let count = count.to_string();
    let own = record.headers.iter().filter(|it| it.0 != COUNT.as_bytes());
    let own = own.map(|(key, value)| (&key[..], value.as_deref()));
    let headers = own.chain([(COUNT.as_bytes(), Some(count.as_bytes()))]);
    let headers: Vec<_> = headers.map(|(key, value)| Header { key, value }).collect();
    let (key, value) = (record.key.as_deref(), record.value.as_deref());
    batch.push(TimestampMs(now_ms()), key, value, &headers);
}
