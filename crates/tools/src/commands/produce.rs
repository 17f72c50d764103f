//! `ringlog produce`.

pub(super) mod encode;
mod error;
#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;
mod json;
mod lines;

use std::collections::BTreeSet;
use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, ValueEnum};
use ringlog_client::admin::settings::{Resource, describe_visible};
use ringlog_client::leaders::Topic;
use ringlog_client::records::{BATCH_BYTES, Batches, Line, add, queues};
use ringlog_client::values::now_ms;
use ringlog_client::writer::Writer;
use ringlog_client::{ClientError, Cluster};

use super::registry::with_stack;
use super::{CommandError, ServerArgs};
use crate::base::text;
use crate::io::terminal;
use crate::limits::INPUT_NOTES_MAX;
use crate::progress::Bar;
use crate::protocol::ErrorCode;
use crate::protocol::partitioner::partition_of;
use crate::protocol::records::BatchBuilder;
use encode::{Encoders, SubjectArgs};
use error::{RecordError, UnnamedHeader};
use lines::{Encoding, Lines};

#[derive(Clone, Debug, Args)]
pub struct ProduceArgs {
    #[command(flatten)]
    server: ServerArgs,
    /// The topic to write to. It must exist.
    topic: String,
    /// Read this file instead of standard input.
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Split each line into a key and a value at this text.
    #[arg(short = 'K', long, value_name = "TEXT")]
    key_separator: Option<String>,
    /// Write to this partition. By default, the key determines the partition, as in Kafka's clients.
    #[arg(short, long)]
    partition: Option<i32>,
    /// Add this header to each record, as NAME=VALUE or NAME:VALUE. A NAME alone has a null value. Repeat the option for
    /// more headers.
    #[arg(short = 'H', long = "header", value_name = "NAME=VALUE", value_parser = parse_header)]
    headers: Vec<(String, Option<String>)>,
    /// The encoding of the input. Records are written as UTF-8 [default: UTF-8 or UTF-16].
    #[arg(long, value_name = "NAME", ignore_case = true)]
    encoding: Option<Encoding>,
    /// Skip empty lines. With --json or --key-separator, they are always skipped.
    #[arg(long)]
    skip_empty_lines: bool,
    /// With --json, keep these fields of each line. Otherwise, the key determines the partition, and the timestamp is
    /// the current time [default for the output of `consume --json`: time, and also partition if both topics have the
    /// same number of partitions].
    #[arg(long, value_name = "FIELDS", value_delimiter = ',')]
    keep: Vec<Kept>,
    #[command(flatten)]
    subjects: SubjectArgs,
}

/// The fields that suit only a topic like the one that a record comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Kept {
    Partition,
    Time,
    None,
}

/// kcat separates the value with `=`, and rpk with `:`. Values such as URLs and Base64 contain both, so the first one counts.
fn parse_header(text: &str) -> Result<(String, Option<String>), UnnamedHeader> {
    let (name, value) = text
        .split_once(['=', ':'])
        .map_or((text, None), |it| (it.0, Some(it.1)));
    match name {
        "" => Err(UnnamedHeader),
        _ => Ok((name.to_owned(), value.map(str::to_owned))),
    }
}

pub fn run(args: &ProduceArgs) -> Result<ExitCode, CommandError> {
    match args.subjects.is_used() {
        true => with_stack(|| produce(args)),
        false => produce(args),
    }
}

fn produce(args: &ProduceArgs) -> Result<ExitCode, CommandError> {
    let has_keys = args.key_separator.is_some() || args.server.json;
    let encoders = args.subjects.encoders(&args.server, has_keys)?;
    if args.key_separator.is_some() && args.server.json {
        terminal::note("--key-separator has no effect with --json: the field \"key\" has the key.");
    }
    if !args.keep.is_empty() && !args.server.json {
        terminal::note("--keep has no effect without --json.");
    }
    let keeps_time = args.server.json && (args.keep.is_empty() || args.keep.contains(&Kept::Time));
    let with_cure = |mut error: ClientError| {
        if keeps_time
            && let ClientError::Refused {
                why,
                code: Some(ErrorCode::InvalidTimestamp),
                ..
            } = &mut error
        {
            *why = format!(
                "{}. Give --keep partition or --keep none, or raise the topic's message.timestamp.before.max.ms or message.timestamp.after.max.ms",
                why.trim_end_matches('.')
            );
        }
        error
    };
    let mut cluster = args.server.connect()?;
    let topic = cluster.topic(&args.topic)?;
    if topic.partitions.is_empty()
        || args
            .partition
            .is_some_and(|it| it as usize >= topic.partitions.len())
    {
        return Err(CommandError::Usage(format!(
            "{}: no such partition",
            args.topic
        )));
    }
    let mut input = Lines::new(open(args.file.as_deref())?, args.encoding);
    // Pipes and terminals have the length 0.
    let source = fs::metadata(args.file.as_deref().unwrap_or(Path::new("/dev/stdin")));
    let mut reading = Reading {
        args,
        encoders,
        partitions: topic.partitions.len() as u32,
        ages: keeps_time
            .then(|| Ages::of(&mut cluster, &topic))
            .flatten()
            .unwrap_or_default(),
        bar: Bar::new(source.map_or(0, |it| it.len())),
        number: 0,
        noted: BTreeSet::new(),
    };
    cluster.persist();
    let (mut batches, mut writer) = (Batches::new(), Writer::default());
    let mut send = |writer: &mut Writer, batches: Batches| {
        let sent = queues(&batches).and_then(|it| writer.write_all(&mut cluster, &topic, it));
        sent.map_err(with_cure).inspect_err(|_| {
            if writer.written > 0 {
                terminal::note(written_so_far(writer.written));
            }
        })
    };
    loop {
        let written = writer.written;
        reading.number += 1;
        let number = reading.number;
        let failed = |why: &dyn Display| {
            CommandError::Usage(format!("line {number}: {why}. {}", written_so_far(written)))
        };
        let Some(text) = input.next().map_err(|why| failed(&why))? else {
            break;
        };
        reading.bar.show(input.read_bytes);
        if let Some(guess) = input.take_guess().filter(|_| !args.server.json) {
            reading.note(format!(
                "{guess}. --encoding bytes keeps the bytes as they are"
            ));
        }
        if let Some(mut line) = reading.parse(text).map_err(|why| failed(&why))? {
            let headers = args.headers.iter().cloned();
            line.headers
                .extend(headers.map(|(name, value)| (name.into(), value.map(Vec::from))));
            add(&mut batches, reading.partition(&line, written), &line);
        }
        // Lines from a person are sent at once, those of a file together.
        let bytes: usize = batches.values().map(BatchBuilder::len_bytes).sum();
        if !input.has_more() || bytes > BATCH_BYTES {
            send(&mut writer, std::mem::take(&mut batches))?;
        }
    }
    send(&mut writer, batches)?;
    if writer.written == 0 {
        terminal::note("The input has no records.");
    }
    Ok(ExitCode::SUCCESS)
}

fn written_so_far(records: u64) -> String {
    match records {
        1 => "1 record was written.".to_owned(),
        _ => format!("{records} records were written."),
    }
}

/// Makes records of lines, and says once what a person may not expect.
struct Reading<'a> {
    args: &'a ProduceArgs,
    encoders: Encoders,
    partitions: u32,
    ages: Ages,
    bar: Bar,
    /// The number of the current line.
    number: u64,
    noted: BTreeSet<String>,
}

impl Reading<'_> {
    /// The record of a line. An empty line may have none.
    fn parse(&mut self, text: Vec<u8>) -> Result<Option<Line>, RecordError> {
        let is_blank = text.trim_ascii().is_empty();
        if self.args.server.json {
            return (!is_blank).then(|| self.parse_json(&text)).transpose();
        }
        if self.args.encoding.is_none()
            && text.contains(&0)
            && matches!(text::utf16_order(&text), Ok(Some(_)))
        {
            self.note("this line looks like UTF-16, but is produced without conversion. To convert it, give --encoding utf-16le or utf-16be".into());
        }
        let key_end = self.encoders[0]
            .as_ref()
            .map_or(0, |_| encode::end_of_json(&text));
        let (key, value) = match &self.args.key_separator {
            Some(separator) => match split(&text, separator.as_bytes(), key_end) {
                Some((key, value)) => (Some(key.to_vec()), value.to_vec()),
                None if is_blank => return Ok(None),
                None => return Err(RecordError::NoSeparator(separator.clone())),
            },
            None if is_blank && self.args.skip_empty_lines => return Ok(None),
            None => (None, text),
        };
        if key.is_none() && is_blank {
            self.note(
                "empty lines are produced as records. Use --skip-empty-lines to skip them".into(),
            );
        }
        let encoded = |side: usize, text: Option<Vec<u8>>| match (&self.encoders[side], text) {
            (Some(encoder), Some(text)) => encoder.text(&text),
            (_, text) => Ok(text),
        };
        Ok(Some(Line {
            key: encoded(0, key)?,
            value: encoded(1, Some(value))?,
            ..Line::default()
        }))
    }

    fn parse_json(&mut self, text: &[u8]) -> Result<Line, RecordError> {
        let json::Parsed {
            mut line,
            left_out,
            unused,
        } = json::parse(text, &self.args.keep, self.partitions, &self.encoders)?;
        let age_ms = line.time_ms.map(|it| now_ms().saturating_sub(it));
        if self.args.keep.is_empty() && age_ms.is_some_and(|it| !self.ages.accepts(it)) {
            self.note(
                "the topic would reject the timestamp of this record, so the current time is used instead".into(),
            );
            line.time_ms = None;
        }
        if !unused.is_empty() {
            self.note(format!(
                "ignored fields: {}. Each record gets a new offset. Use --keep partition,time to keep its partition and timestamp",
                unused.join(", ")
            ));
        }
        for (name, why) in left_out {
            self.note(format!("the field {name:?} is ignored: {why}"));
        }
        if let Some((time_ms, kept_ms)) = line.time_ms.zip(self.ages.kept_ms)
            && now_ms().saturating_sub(time_ms) > kept_ms
        {
            self.note(format!(
                "the record is older than the topic's retention of {}, and may be deleted soon. With --keep partition or --keep none, records get the current time",
                text::duration(kept_ms)
            ));
        }
        Ok(line)
    }

    fn partition(&mut self, line: &Line, written: u64) -> i32 {
        let own = line.partition.filter(|it| (*it as u32) < self.partitions);
        if self.args.partition.is_none() && own != line.partition {
            self.note("the partition in this line does not exist in the topic, so the record is partitioned as if it named no partition. To do that for all records, omit --keep partition".into());
        }
        let chosen = self.args.partition.or(own);
        chosen.unwrap_or_else(|| match &line.key {
            Some(key) => partition_of(key, self.partitions),
            None => (written / 1000 % u64::from(self.partitions)) as i32,
        })
    }

    fn note(&mut self, what: String) {
        if self.noted.len() < INPUT_NOTES_MAX && !self.noted.contains(&what) {
            self.bar.erase();
            terminal::note(format!("line {}: {what}.", self.number));
            self.noted.insert(what);
        }
    }
}

fn split<'t>(text: &'t [u8], separator: &[u8], from: usize) -> Option<(&'t [u8], &'t [u8])> {
    let at = (from..=text.len()).find(|at| text[*at..].starts_with(separator))?;
    Some((&text[..at], &text[at + separator.len()..]))
}

/// The ages of records that matter to a topic, if their own times count there.
#[derive(Default)]
struct Ages {
    /// After this time, it deletes them.
    kept_ms: Option<i64>,
    /// It refuses records from further in the past, or in the future.
    before_max_ms: Option<i64>,
    after_max_ms: Option<i64>,
}

impl Ages {
    /// A user who may write may lack the right to see them.
    fn of(cluster: &mut Cluster, topic: &Topic) -> Option<Ages> {
        let names = [
            "retention.ms",
            "cleanup.policy",
            "message.timestamp.type",
            "message.timestamp.before.max.ms",
            "message.timestamp.after.max.ms",
        ];
        let described = describe_visible(cluster, &[Resource::Topic(&topic.name)], Some(&names));
        let settings = described.ok()?.pop()??;
        let [kept, policy, times, before, after] = names.map(|name| {
            let setting = settings.iter().find(|it| it.name == name);
            setting.and_then(|it| it.value.as_deref())
        });
        let number = |text: Option<&str>| text?.parse().ok().filter(|ms| *ms >= 0);
        (times? == "CreateTime").then(|| Ages {
            kept_ms: number(kept).filter(|_| policy.is_some_and(|it| it.contains("delete"))),
            before_max_ms: number(before),
            after_max_ms: number(after),
        })
    }

    fn accepts(&self, age_ms: i64) -> bool {
        self.before_max_ms.is_none_or(|it| age_ms <= it)
            && self.after_max_ms.is_none_or(|it| age_ms >= -it)
    }
}

/// The file, or the standard input.
fn open(file: Option<&Path>) -> Result<Box<dyn Read>, CommandError> {
    let Some(path) = file else {
        return Ok(Box::new(io::stdin()));
    };
    match File::open(path) {
        Ok(file) => Ok(Box::new(file)),
        Err(why) => Err(CommandError::Usage(format!(
            "cannot read {}: {why}",
            path.display()
        ))),
    }
}
