//! `ringlog consume`.

mod decode;
mod last;
pub(super) mod shape;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, IsTerminal, Write};
use std::ops::Range;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Args;
use ringlog_client::Cluster;
use ringlog_client::admin::groups::Group;
use ringlog_client::leaders::{EARLIEST, Isolation, LATEST, Topic};
use ringlog_client::offsets::Offsets;
use ringlog_client::values::Position;

use super::reader::{ENDLESS, Piece, Reader};
use super::registry::{RegistryArgs, with_stack};
use super::{CommandError, ServerArgs};
use crate::base::text::{escaped_json, escaped_lines};
use crate::io::terminal;
use crate::progress::Bar;
use crate::protocol::records::Record;
use crate::protocol::records::search::Filter;
use decode::{Decoder, JSON_BYTES_MAX};
use shape::{Format, Placed, write_json};

/// The most records for `--last`. They are sorted in memory.
const LAST_MAX: u64 = 100_000;

/// How often `--follow` looks for partitions that are new, or have a leader again.
const SURVEY: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Args)]
pub struct ConsumeArgs {
    #[command(flatten)]
    server: ServerArgs,
    /// The topic to read.
    topic: String,
    /// Start at this position: earliest, latest, an offset, or a time such as 1h-ago.
    #[arg(long, value_parser = Position::parse, allow_hyphen_values = true, default_value = "earliest")]
    from: Position,
    /// Stop before this offset or time [default: the end of each partition when the command starts].
    #[arg(long, visible_alias = "to", value_parser = Position::parse, allow_hyphen_values = true, conflicts_with = "follow")]
    until: Option<Position>,
    /// Print only the newest N records across all partitions, oldest first.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=LAST_MAX), conflicts_with = "group")]
    last: Option<u64>,
    /// Start at this group's committed offsets, and commit after printing. The group must have no members.
    #[arg(short, long, value_name = "NAME")]
    group: Option<String>,
    /// Read only this partition.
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
        let decoder = Decoder::new(args.registry.open(&args.server)?, &args.topic);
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
    let matches = |record: &Record<'_>| match decoder.filter(|_| args.filter.is_some()) {
        None => fits(record),
        // After a failure, the record goes on to the printer, which ends the command.
        Some(decoder) => {
            (decoder.borrow_mut().decode(record, None)).map_or(true, |it| fits(&it.shown(record)))
        }
    };
    let mut cluster = args.server.connect()?;
    let mut topic = cluster.topic(&args.topic)?;
    let mut printer = Printer {
        args,
        decoder,
        format: args
            .format
            .clone()
            .unwrap_or_else(|| Format::plain(args.key_separator.as_deref())),
        partitions: topic.partitions.len(),
        left: args.count.unwrap_or(u64::MAX),
    };
    topic
        .partitions
        .retain(|it| args.partition.is_none_or(|only| it.index == only));
    if topic.partitions.is_empty() {
        return Err(CommandError::Usage(format!(
            "{}: no such partition",
            args.topic
        )));
    }
    cluster.persist();
    let unread = ranges(&mut cluster, args, &topic, args.from)?;
    check_leaders(&topic, &unread)?;
    let mut reader = Reader::new(topic, unread, args.isolation());
    if let Some(count) = args.last {
        let after = reader
            .unread
            .iter()
            .map(|(index, it)| (*index, it.end..it.end))
            .collect();
        printer.print_last(&mut cluster, &mut reader, count as usize, &matches)?;
        reader.unread = after;
    }
    if args.follow {
        cluster.set_patience(Duration::MAX);
        reader.unread.values_mut().for_each(|it| it.end = ENDLESS);
    }
    printer.print_all(&mut cluster, &mut reader, &matches)?;
    Ok(ExitCode::SUCCESS)
}

impl ConsumeArgs {
    fn isolation(&self) -> Isolation {
        match self.read_committed {
            true => Isolation::Committed,
            false => Isolation::Uncommitted,
        }
    }
}

/// The offsets to read in each partition that has a leader.
fn ranges(
    cluster: &mut Cluster,
    args: &ConsumeArgs,
    topic: &Topic,
    from: Position,
) -> Result<BTreeMap<i32, Range<i64>>, CommandError> {
    let mut starts = cluster.positions(topic, from)?;
    if let Some(group) = &args.group {
        starts.extend(resumed(cluster, group, topic)?);
    }
    let until = args
        .until
        .map(|it| cluster.positions(topic, it))
        .transpose()?;
    let range = |(place, end): (_, i64)| {
        // What an open transaction holds back is new to this reader.
        let start = match from {
            Position::Latest if args.group.is_none() => end.min(*starts.get(&place)?),
            _ => *starts.get(&place)?,
        };
        let end = until
            .as_ref()
            .map_or(Some(end), |it| Some(end.min(*it.get(&place)?)))?;
        Some((place.1, start..end.max(start)))
    };
    Ok(cluster
        .readable_ends(topic, args.isolation())?
        .into_iter()
        .filter_map(range)
        .collect())
}

/// Names the partitions that are left out. Fails if all are.
fn check_leaders(topic: &Topic, unread: &BTreeMap<i32, Range<i64>>) -> Result<(), CommandError> {
    let offline = topic
        .partitions
        .iter()
        .filter(|it| !unread.contains_key(&it.index));
    let offline = Vec::from_iter(offline.map(|it| it.index.to_string())).join(", ");
    let why = format!(
        "{}: cannot read partitions without a leader: {offline}",
        topic.name
    );
    match unread.is_empty() {
        true => return Err(CommandError::Usage(why)),
        false if !offline.is_empty() => terminal::note(why),
        false => {}
    }
    Ok(())
}

/// The committed offsets of a group in a topic, within the records that exist.
fn resumed(cluster: &mut Cluster, name: &str, topic: &Topic) -> Result<Offsets, CommandError> {
    if cluster
        .find_group(name)?
        .is_some_and(|it| it.is_share() || it.has_members())
    {
        let why = format!("--group {name}: give a consumer group without members");
        return Err(CommandError::Usage(why));
    }
    // The list lacks a group whose coordinator is down, so it must not decide that the group has no offsets.
    let group = Group {
        name: name.to_owned(),
        state: String::new(),
        kind: String::new(),
        node: cluster.coordinator(name)?,
    };
    let committed = cluster.committed_by(&group)?;
    let (starts, ends) = (
        cluster.offsets([topic], EARLIEST)?,
        cluster.offsets([topic], LATEST)?,
    );
    let within = |(place, offset): (_, i64)| {
        let offset = offset.max(*starts.get(&place)?).min(*ends.get(&place)?);
        Some((place, offset))
    };
    Ok(committed.into_iter().filter_map(within).collect())
}

struct Printer<'a> {
    args: &'a ConsumeArgs,
    decoder: Option<&'a RefCell<Decoder>>,
    format: Format,
    /// The number of the topic's partitions.
    partitions: usize,
    /// The number of records that are still wanted.
    left: u64,
}

impl Printer<'_> {
    fn print_all(
        &mut self,
        cluster: &mut Cluster,
        reader: &mut Reader,
        matches: &dyn Fn(&Record<'_>) -> bool,
    ) -> Result<(), CommandError> {
        // Records on a terminal, also through a pipe, would mix with the bar.
        let is_to_file = fs::metadata("/dev/stdout").is_ok_and(|it| it.is_file());
        let all = reader.left();
        let mut bar = Bar::new(if is_to_file && !self.args.follow {
            all
        } else {
            0
        });
        let (mut committed, mut surveyed) = (Offsets::new(), Instant::now());
        let first_count = self.partitions;
        loop {
            // The first commit keeps the position of --from, even if there is nothing to read.
            if let Some(group) = &self.args.group {
                let next = |(index, it): (&i32, &Range<i64>)| {
                    ((self.args.topic.clone(), *index), it.start)
                };
                let offsets = reader.unread.iter().map(next).collect();
                if offsets != committed {
                    // A commit names its topic, and another one may have that name by now.
                    cluster.refresh(&[&reader.topic])?;
                    cluster.commit(group, &offsets)?;
                    committed = offsets;
                }
            }
            bar.show(all.saturating_sub(reader.left()));
            if self.left == 0 || reader.is_done() {
                return Ok(());
            }
            if self.args.follow && surveyed.elapsed() > SURVEY {
                self.add_partitions(cluster, reader, first_count)?;
                surveyed = Instant::now();
            }
            let mut lines = Vec::new();
            let read = reader.round(cluster, &mut |piece| {
                let mut written = Ok(());
                let next = piece.each_record(matches, |record| {
                    written = self.write(&piece, record, &mut lines);
                    self.left -= 1;
                    let is_full = self.decoder.is_some() && lines.len() > JSON_BYTES_MAX;
                    self.left > 0 && written.is_ok() && !is_full
                });
                written.and(next)
            });
            if !self.print(&lines)? {
                return Ok(());
            }
            read?;
        }
    }

    /// Adds the partitions that had no leader, and those from `first_count` on, which the topic has gained.
    fn add_partitions(
        &mut self,
        cluster: &mut Cluster,
        reader: &mut Reader,
        first_count: usize,
    ) -> Result<(), CommandError> {
        cluster.refresh(&[&reader.topic])?;
        let now = cluster
            .refreshed(&reader.topic.name)
            .unwrap_or(&reader.topic)
            .clone();
        for (is_new, from) in [(false, self.args.from), (true, Position::Earliest)] {
            let mut added = now.clone();
            added.partitions.retain(|it| {
                let is_wanted = self.args.partition.is_none_or(|only| it.index == only);
                let is_missing = it.leader >= 0 && !reader.unread.contains_key(&it.index);
                is_wanted && is_missing && (it.index as usize >= first_count) == is_new
            });
            if !added.partitions.is_empty() {
                let ranges = ranges(cluster, self.args, &added, from)?.into_iter();
                reader
                    .unread
                    .extend(ranges.map(|(index, it)| (index, it.start..ENDLESS)));
            }
        }
        (self.partitions, reader.topic) = (now.partitions.len(), now);
        Ok(())
    }

    fn print_last(
        &mut self,
        cluster: &mut Cluster,
        reader: &mut Reader,
        count: usize,
        matches: &dyn Fn(&Record<'_>) -> bool,
    ) -> Result<(), CommandError> {
        let chosen = last::find(cluster, reader, count, matches)?;
        let mut lines = BTreeMap::<_, Vec<u8>>::new();
        while !reader.is_done() {
            reader.round(cluster, &mut |piece| {
                let mut written = Ok(());
                let next = piece.each_record(matches, |record| {
                    let place = (piece.partition, piece.batch.offset_of(record).get());
                    written = self.write(&piece, record, lines.entry(place).or_default());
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
        Ok(())
    }

    fn write(
        &self,
        piece: &Piece<'_>,
        record: &Record<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), CommandError> {
        let place = || Some((piece.partition, piece.batch.offset_of(record).get()));
        let decoded = self
            .decoder
            .map(|it| it.borrow_mut().decode(record, place()));
        let decoded = decoded.transpose()?;
        let record = &decoded.as_ref().map_or(*record, |it| it.shown(record));
        let placed = Placed {
            topic: &self.args.topic,
            partitions: self.partitions,
            partition: piece.partition,
            batch: piece.batch,
            record,
        };
        match self.args.server.json {
            true => write_json(&placed, decoded.as_ref(), out),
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
