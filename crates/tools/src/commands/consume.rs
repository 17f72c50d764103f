//! `ringlog consume`.

mod decode;
mod last;
pub(super) mod shape;
mod sources;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, IsTerminal, Write};
use std::process::ExitCode;
use std::thread;
use std::time::{Duration, Instant};

use clap::Args;
use ringlog_client::Cluster;
use ringlog_client::leaders::{Isolation, Topic};
use ringlog_client::values::Position;

use super::reader::{ENDLESS, Piece, Reader, read_round};
use super::registry::{RegistryArgs, with_stack};
use super::{CommandError, ServerArgs};
use crate::base::text::{escaped_json, escaped_lines};
use crate::progress::Bar;
use crate::protocol::records::Record;
use crate::protocol::records::search::Filter;
use decode::{Decoder, JSON_BYTES_MAX};
use shape::{Format, Placed, write_json};
use sources::Sources;

/// The most records for `--last`. They are sorted in memory.
const LAST_MAX: u64 = 100_000;

/// How often `--follow` looks for new topics, and for partitions that are new or have a leader again.
const SURVEY: Duration = Duration::from_secs(5);

/// True if `--where` selects this record of this topic.
type Matches<'a> = dyn Fn(&str, &Record<'_>) -> bool + 'a;

#[derive(Clone, Debug, Args)]
pub struct ConsumeArgs {
    #[command(flatten)]
    server: ServerArgs,
    /// The topics to read.
    #[arg(value_name = "TOPIC", required = true)]
    topics: Vec<String>,
    /// Treat each topic as a regular expression that must match a whole topic name. Internal topics, and topics that
    /// begin with _, are never selected. With --follow, new topics that match are read, too.
    #[arg(short, long)]
    regex: bool,
    /// Start at this position: earliest, latest, an offset, or a time such as 1h-ago.
    #[arg(long, allow_hyphen_values = true, default_value = "earliest")]
    from: Position,
    /// Stop before this offset or time [default: the end of each partition when the command starts].
    #[arg(
        long,
        visible_alias = "to",
        allow_hyphen_values = true,
        conflicts_with = "follow"
    )]
    until: Option<Position>,
    /// Print only the newest N records across all topics and partitions, oldest first.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=LAST_MAX), conflicts_with = "group")]
    last: Option<u64>,
    /// Start at this group's committed offsets, and commit after printing. The group must have no members.
    #[arg(short, long, value_name = "NAME")]
    group: Option<String>,
    /// Read only this partition of each topic.
    #[arg(short, long)]
    partition: Option<i32>,
    /// Stop after this number of records.
    #[arg(short = 'n', long, value_name = "N")]
    count: Option<u64>,
    /// Keep waiting for new records.
    #[arg(short, long)]
    follow: bool,
    /// Omit the records of aborted transactions, and stop at the oldest open transaction.
    #[arg(long)]
    read_committed: bool,
    /// Print only the records whose key or value contains the text, as in key=4711 or value=error. text=4711 searches
    /// keys, values and headers.
    #[arg(long = "where", value_name = "key=TEXT|value=TEXT|text=TEXT")]
    filter: Option<String>,
    /// Require --where to match the whole key, value or header.
    #[arg(long, requires = "filter")]
    exact: bool,
    /// Print the key and this text before each value.
    #[arg(short = 'K', long, value_name = "TEXT")]
    key_separator: Option<String>,
    /// Print each record with a template such as '%p@%o %k %v\n': %t topic, %p partition, %o offset, %k key, %v value,
    /// %h headers, %d date, %T timestamp in milliseconds, %K key length, %V value length.
    #[arg(long, value_name = "TEXT", value_parser = Format::parse, conflicts_with = "key_separator")]
    format: Option<Format>,
    /// Decode keys and values that have a registered schema, and print them as JSON. --registry implies this option.
    #[arg(long)]
    decode: bool,
    #[command(flatten)]
    registry: RegistryArgs,
}

pub fn run(args: &ConsumeArgs) -> Result<ExitCode, CommandError> {
    if !args.decode && args.registry.registry.is_none() {
        return consume(args, None);
    }
    with_stack(|| {
        let decoder = Decoder::new(args.registry.open(&args.server)?);
        consume(args, Some(&RefCell::new(decoder)))
    })
}

fn consume(
    args: &ConsumeArgs,
    decoder: Option<&RefCell<Decoder>>,
) -> Result<ExitCode, CommandError> {
    if args.format.is_some() && args.server.json {
        return Err(CommandError::Usage(
            "give either --format or --json".to_owned(),
        ));
    }
    let (filter, is_exact) = (parse_filter(args.filter.as_deref())?, args.exact);
    let fits = move |record: &Record<'_>| match is_exact {
        true => filter.matches_whole(record),
        false => filter.matches(record),
    };
    let matches = |topic: &str, record: &Record<'_>| match decoder.filter(|_| args.filter.is_some())
    {
        None => fits(record),
        // After a failure, the record goes on to the printer, which ends the command.
        Some(decoder) => (decoder.borrow_mut().decode(topic, record, None))
            .map_or(true, |it| fits(&it.shown(record))),
    };
    let mut cluster = args.server.connect()?;
    let mut sources = Sources::open(&mut cluster, args)?;
    let mut printer = Printer {
        args,
        decoder,
        format: args
            .format
            .clone()
            .unwrap_or_else(|| Format::plain(args.key_separator.as_deref())),
        left: args.count.unwrap_or(u64::MAX),
    };
    match decoder {
        // This can take long, so it must come after the start offsets are known. Otherwise, `--from latest` would skip records.
        Some(decoder) if args.follow => decoder.borrow_mut().prepare_to_follow(),
        Some(decoder) => decoder.borrow_mut().set_patience(cluster.patience()),
        None => {}
    }
    if let Some(count) = args.last {
        printer.print_last(&mut cluster, &mut sources.readers, count as usize, &matches)?;
    }
    if args.follow {
        cluster.set_patience(Duration::MAX);
        let ranges = sources
            .readers
            .iter_mut()
            .flat_map(|it| it.unread.values_mut());
        ranges.for_each(|it| it.end = ENDLESS);
    }
    printer.print_all(&mut cluster, &mut sources, &matches)?;
    Ok(ExitCode::SUCCESS)
}

impl ConsumeArgs {
    /// True if the records can come from different topics, so that the output must name the topic.
    fn has_several_topics(&self) -> bool {
        self.regex || self.topics.len() > 1
    }

    fn reads_partition(&self, index: i32) -> bool {
        self.partition.is_none_or(|only| index == only)
    }

    fn isolation(&self) -> Isolation {
        match self.read_committed {
            true => Isolation::Committed,
            false => Isolation::Uncommitted,
        }
    }
}

struct Printer<'a> {
    args: &'a ConsumeArgs,
    decoder: Option<&'a RefCell<Decoder>>,
    format: Format,
    /// The number of records that are still wanted.
    left: u64,
}

impl Printer<'_> {
    fn print_all(
        &mut self,
        cluster: &mut Cluster,
        sources: &mut Sources<'_>,
        matches: &Matches<'_>,
    ) -> Result<(), CommandError> {
        // Records on a terminal, also through a pipe, would mix with the bar.
        let is_to_file = fs::metadata("/dev/stdout").is_ok_and(|it| it.is_file());
        let all = sources.left();
        let mut bar = Bar::new(if is_to_file && !self.args.follow {
            all
        } else {
            0
        });
        let mut surveyed = Instant::now();
        loop {
            // The first commit keeps the position of --from, even if there is nothing to read.
            if let Err(error) = sources.commit(cluster) {
                sources.recover(error)?;
                continue;
            }
            bar.show(all.saturating_sub(sources.left()));
            let is_done = sources.readers.iter().all(Reader::is_done);
            if self.left == 0 || is_done && !self.args.follow {
                return Ok(());
            }
            if is_done {
                // No topic matches yet.
                thread::sleep(SURVEY.saturating_sub(surveyed.elapsed()));
            }
            if self.args.follow && surveyed.elapsed() >= SURVEY {
                sources.add_new(cluster).or_else(|it| sources.recover(it))?;
                surveyed = Instant::now();
            }
            let mut lines = Vec::new();
            let read = read_round(&mut sources.readers, cluster, &mut |topic, piece| {
                let mut written = Ok(());
                let next = piece.each_record(&|it| matches(&topic.name, it), |record| {
                    written = self.write(topic, &piece, record, &mut lines);
                    self.left -= 1;
                    let is_full = self.decoder.is_some() && lines.len() > JSON_BYTES_MAX;
                    self.left > 0 && written.is_ok() && !is_full
                });
                written.and(next)
            });
            if !self.print(&lines)? {
                return Ok(());
            }
            read.or_else(|it| sources.recover(it))?;
        }
    }

    /// Leaves the readers at the ends of their ranges.
    fn print_last(
        &mut self,
        cluster: &mut Cluster,
        readers: &mut [Reader],
        count: usize,
        matches: &Matches<'_>,
    ) -> Result<(), CommandError> {
        let mut ends = Vec::from_iter(readers.iter().map(|it| it.unread.clone()));
        (ends.iter_mut().flat_map(BTreeMap::values_mut)).for_each(|it| it.start = it.end);
        let chosen = last::find(cluster, readers, count, matches)?;
        let mut lines = BTreeMap::<_, Vec<u8>>::new();
        while !readers.iter().all(Reader::is_done) {
            read_round(readers, cluster, &mut |topic, piece| {
                let mut written = Ok(());
                let next = piece.each_record(&|it| matches(&topic.name, it), |record| {
                    let place = (
                        topic.name.clone(),
                        piece.partition,
                        piece.batch.offset_of(record).get(),
                    );
                    written = self.write(topic, &piece, record, lines.entry(place).or_default());
                    written.is_ok()
                });
                written.and(next)
            })?;
        }
        for line in chosen.iter().filter_map(|it| lines.get(it)) {
            if self.left > 0 {
                self.left = if self.print(line)? { self.left - 1 } else { 0 };
            }
        }
        for (reader, unread) in readers.iter_mut().zip(ends) {
            reader.unread = unread;
        }
        Ok(())
    }

    fn write(
        &self,
        topic: &Topic,
        piece: &Piece<'_>,
        record: &Record<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), CommandError> {
        let with_topic = self.args.has_several_topics();
        let place = || {
            let place = format!(
                "{}@{}",
                piece.partition,
                piece.batch.offset_of(record).get()
            );
            match with_topic {
                true => format!("{}-{place}", topic.name),
                false => place,
            }
        };
        let decoded = self
            .decoder
            .map(|it| it.borrow_mut().decode(&topic.name, record, Some(&place)));
        let decoded = decoded.transpose()?;
        let record = &decoded.as_ref().map_or(*record, |it| it.shown(record));
        let placed = Placed {
            topic: &topic.name,
            partitions: topic.partitions.len(),
            partition: piece.partition,
            batch: piece.batch,
            record,
        };
        match self.args.server.json {
            true => write_json(&placed, decoded.as_ref(), with_topic, out),
            false => self.format.write(&placed, out),
        }
        Ok(())
    }

    /// False if a reader such as `head` has seen enough.
    fn print(&self, bytes: &[u8]) -> io::Result<bool> {
        let (mut out, text) = (io::stdout().lock(), || String::from_utf8_lossy(bytes));
        // A program gets the records as they are.
        let written = match (self.args.server.json, out.is_terminal()) {
            (true, _) => out.write_all(escaped_json(&text()).as_bytes()),
            (false, true) => out.write_all(escaped_lines(&text()).as_bytes()),
            (false, false) => out.write_all(bytes),
        };
        match written.and_then(|()| out.flush()) {
            Err(why) if why.kind() == io::ErrorKind::BrokenPipe => Ok(false),
            written => written.map(|()| true),
        }
    }
}

fn parse_filter(text: Option<&str>) -> Result<Filter, CommandError> {
    let mut filter = Filter::default();
    match text.map(|text| text.split_once('=')) {
        None => {}
        Some(Some(("key", part))) => filter.key = Some(part.to_owned()),
        Some(Some(("value", part))) => filter.value = Some(part.to_owned()),
        Some(Some(("text", part))) => filter.text = Some(part.to_owned()),
        Some(_) => {
            let why = "--where: give key=TEXT, value=TEXT or text=TEXT".to_owned();
            return Err(CommandError::Usage(why));
        }
    }
    Ok(filter)
}
