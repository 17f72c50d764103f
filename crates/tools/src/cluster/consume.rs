//! `ringlog consume`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, IsTerminal, Write};
use std::process::ExitCode;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use clap::Args;
use serde_json::{Value, json};

use super::groups::Group;
use super::nodes::{Cluster, EARLIEST, LATEST, Place, Topic};
use super::topic::positions;
use super::values::{self, Position};
use super::{CommandError, ServerArgs};
use crate::base::text::{escaped_json, escaped_lines};
use crate::io::terminal;
use crate::limits::STORED_INFLATED_BYTES_MAX;
use crate::net::client::{Answer, ClientError, check};
use crate::progress::Bar;
use crate::protocol::messages::fetch::{FetchPartition, FetchTopic};
use crate::protocol::messages::{FetchRequest, FetchResponse};
use crate::protocol::records::search::{Filter, next_match};
use crate::protocol::records::{BatchView, Batches, Record};
use crate::protocol::{ApiKey, Records};

/// The newest version that names topics, and does not need their ids.
const FETCH_BY_NAME: i16 = 12;

/// The maximum number of bytes in an answer.
const ANSWER_BYTES: i32 = 4 << 20;

/// How long a node waits for new records, divided between the nodes.
const WAIT_MS: i32 = 500;

#[derive(Clone, Debug, Args)]
pub struct ConsumeArgs {
    #[command(flatten)]
    server: ServerArgs,
    topic: String,
    /// Begin at earliest, latest, an offset, or a time such as 1h-ago.
    #[arg(long, value_parser = Position::parse, default_value = "earliest")]
    from: Position,
    /// Continue at the offsets of this group, and commit them after printing. It must have no members.
    #[arg(short, long, value_name = "NAME")]
    group: Option<String>,
    /// Read only this partition.
    #[arg(short, long)]
    partition: Option<i32>,
    /// Stop after this number of records.
    #[arg(short = 'n', long, value_name = "N")]
    count: Option<u64>,
    /// Wait for new records at the end.
    #[arg(short, long)]
    follow: bool,
    /// Show only records whose key or value has a text, as in key=4711 or value=error. text=4711 also searches
    /// the headers.
    #[arg(long = "where", value_name = "key=TEXT|value=TEXT|text=TEXT")]
    filter: Option<String>,
    /// Print the keys, followed by this text.
    #[arg(short = 'K', long, value_name = "TEXT")]
    key_separator: Option<String>,
}

/// The next offset and the end of each partition.
type Progress = BTreeMap<i32, (i64, i64)>;

/// Commits the offsets of a group. It is an argument, because `ringlog group` has it and uses this file.
type Commit = fn(&mut Cluster, &str, &BTreeMap<Place, i64>) -> Result<(), CommandError>;

pub fn run(args: &ConsumeArgs, commit: Commit) -> Result<ExitCode, CommandError> {
    let filter = parse_filter(args.filter.as_deref())?;
    let mut cluster = args.server.connect()?;
    let mut topic = cluster.topic(&args.topic)?;
    if let Some(only) = args.partition {
        topic.partitions.retain(|partition| partition.index == only);
    }
    let ends = cluster.offsets([&topic], LATEST)?;
    let mut from = positions(&mut cluster, &topic, args.from)?;
    if let Some(group) = &args.group {
        from.extend(resumed(&mut cluster, group, &topic, &ends)?);
    }
    let mut progress: Progress = from
        .into_iter()
        .map(|(place, offset)| (place.1, (offset, ends[&place])))
        .collect();
    if topic.partitions.is_empty() {
        let why = format!("{}: no such partition", args.topic);
        return Err(CommandError::Usage(why));
    }
    let offline = topic.partitions.iter().filter(|it| it.leader < 0);
    let offline: Vec<_> = offline.map(|it| it.index.to_string()).collect();
    if !offline.is_empty() {
        let (name, offline) = (&args.topic, offline.join(", "));
        let why = format!("{name}: cannot read partitions without a leader: {offline}");
        match progress.is_empty() {
            true => return Err(CommandError::Usage(why)),
            false => terminal::note(why),
        }
    }
    let mut left = args.count.unwrap_or(u64::MAX);
    let unread = |all: &Progress| -> u64 {
        all.values()
            .map(|(next, end)| (end - next).max(0) as u64)
            .sum()
    };
    // Records on a terminal, also through a pipe, would mix with the bar.
    let is_to_file = fs::metadata("/dev/stdout").is_ok_and(|it| it.is_file());
    let (all, mut committed) = (unread(&progress), Progress::new());
    let mut bar = Bar::new(if is_to_file && !args.follow { all } else { 0 });
    loop {
        // The first commit keeps the position of --from, even if there is nothing to read.
        if let Some(group) = args.group.as_ref().filter(|_| progress != committed) {
            let offsets = progress
                .iter()
                .map(|(index, (next, _))| ((topic.name.clone(), *index), *next));
            commit(&mut cluster, group, &offsets.collect())?;
            committed.clone_from(&progress);
        }
        bar.show(all - unread(&progress));
        let is_done = progress.values().all(|(next, end)| next >= end);
        if left == 0 || (is_done && !args.follow) {
            return Ok(ExitCode::SUCCESS);
        }
        let leaders: BTreeSet<i32> = topic.partitions.iter().map(|it| it.leader).collect();
        let wait_ms = WAIT_MS / leaders.len().max(1) as i32;
        for leader in leaders.into_iter().filter(|leader| *leader >= 0) {
            let answer = fetch(&mut cluster, &topic, leader, &progress, wait_ms)?;
            let bytes = read(args, &filter, &answer, &mut progress, &mut left)?;
            // A program gets the records as they are.
            let text = || String::from_utf8_lossy(&bytes);
            let bytes = match (args.server.json, io::stdout().is_terminal()) {
                (true, _) => escaped_json(&text()).into_owned().into(),
                (false, true) => escaped_lines(&text()).into_owned().into(),
                (false, false) => bytes,
            };
            match io::stdout().write_all(&bytes) {
                // A reader such as `head` has seen enough.
                Err(why) if why.kind() == io::ErrorKind::BrokenPipe => {
                    return Ok(ExitCode::SUCCESS);
                }
                written => written?,
            }
        }
    }
}

/// The committed offsets of a group in a topic, within the records that exist.
fn resumed(
    cluster: &mut Cluster,
    name: &str,
    topic: &Topic,
    ends: &BTreeMap<Place, i64>,
) -> Result<Vec<(Place, i64)>, CommandError> {
    let mut groups = cluster.groups()?;
    groups.retain(|group| group.name == name);
    if groups.iter().any(|it| it.is_share() || it.has_members()) {
        let why = format!("--group {name}: give a consumer group without members");
        return Err(CommandError::Usage(why));
    }
    let starts = cluster.offsets([topic], EARLIEST)?;
    // The list lacks a group whose coordinator is down, so it must not decide that the group has no offsets.
    let group = [Group {
        name: name.to_owned(),
        state: String::new(),
        kind: String::new(),
        node: cluster.coordinator(name)?,
    }];
    let committed = cluster.patiently(|it| it.committed(&group))?;
    let committed = committed.into_values().flatten();
    let within = |(place, offset): (Place, i64)| {
        let offset = offset.max(*starts.get(&place)?).min(*ends.get(&place)?);
        Some((place, offset))
    };
    Ok(committed.filter_map(within).collect())
}

pub fn fetch(
    cluster: &mut Cluster,
    topic: &Topic,
    leader: i32,
    progress: &Progress,
    wait_ms: i32,
) -> Result<Answer, ClientError> {
    fetch_up_to(cluster, topic, leader, progress, wait_ms, ANSWER_BYTES)
}

/// The same with a limit for each partition. The first batch of the answer may be larger.
pub fn fetch_up_to(
    cluster: &mut Cluster,
    topic: &Topic,
    leader: i32,
    progress: &Progress,
    wait_ms: i32,
    partition_max_bytes: i32,
) -> Result<Answer, ClientError> {
    let led = topic.partitions.iter().filter(|it| it.leader == leader);
    let partitions = led.filter_map(|partition| {
        let (next, _) = progress.get(&partition.index)?;
        Some(FetchPartition {
            partition: partition.index,
            fetch_offset: *next,
            partition_max_bytes,
            ..FetchPartition::default()
        })
    });
    let request = FetchRequest {
        max_wait_ms: wait_ms,
        min_bytes: 1,
        max_bytes: ANSWER_BYTES,
        topics: vec![FetchTopic {
            topic: &topic.name,
            partitions: partitions.collect(),
            ..FetchTopic::default()
        }],
        ..FetchRequest::default()
    };
    let client = cluster.node(leader)?;
    client.call_up_to(ApiKey::Fetch, FETCH_BY_NAME, &request)
}

/// Calls `on_batch` for each batch of an answer, with its partition.
pub fn each_batch(
    answer: &Answer,
    mut on_batch: impl FnMut(i32, &BatchView<'_>) -> Result<(), CommandError>,
) -> Result<(), CommandError> {
    let response: FetchResponse<'_> = answer.read()?;
    check(response.error_code, || "reading records".to_owned())?;
    for part in response
        .responses
        .iter()
        .flat_map(|topic| &topic.partitions)
    {
        let index = part.partition_index;
        check(part.error_code, || format!("reading partition {index}"))?;
        let Some(Records::Inline(bytes)) = part.records else {
            continue;
        };
        // The last batch may be incomplete.
        for (at, batch) in Batches::new(bytes).map_while(Result::ok).enumerate() {
            // A broker sends old records without reading them. A copy of damaged ones would get a valid checksum.
            match batch.verify_checksum() {
                Ok(()) => {}
                // The records before it count. Whoever wants more asks again from here.
                Err(_) if at > 0 => break,
                Err(why) => {
                    let at = batch.header().base_offset;
                    let message = format!("the batch {index}/{at} is damaged: {why}");
                    return Err(CommandError::Usage(message));
                }
            }
            on_batch(index, &batch)?;
        }
    }
    Ok(())
}

fn read(
    args: &ConsumeArgs,
    filter: &Filter,
    answer: &Answer,
    progress: &mut Progress,
    left: &mut u64,
) -> Result<Vec<u8>, CommandError> {
    let mut lines = Vec::new();
    each_batch(answer, |partition, batch| {
        let Some((next, _)) = progress.get_mut(&partition).filter(|_| *left > 0) else {
            return Ok(());
        };
        if !batch.header().attributes.is_control() {
            let unreadable = |why: &dyn ToString| {
                let at = batch.header().base_offset;
                let why = why.to_string();
                CommandError::Usage(format!("cannot read the batch {partition}/{at}: {why}"))
            };
            let inflated = batch.inflate(STORED_INFLATED_BYTES_MAX);
            let inflated = inflated.map_err(|why| unreadable(&why))?;
            let (mut records, wanted) = (batch.records(&inflated), *next..i64::MAX);
            let matches = |record: &Record<'_>| filter.matches(record);
            while let Some(record) = next_match(batch, &mut records, &wanted, &matches, &mut 0)
                .map_err(|why| unreadable(&why))?
            {
                lines.extend(shown(args, partition, batch, &record));
                *left -= 1;
                if *left == 0 {
                    *next = batch.offset_of(&record).0 + 1;
                    return Ok(());
                }
            }
        }
        *next = batch.header().next_offset().0.max(*next);
        Ok(())
    })?;
    Ok(lines)
}

fn shown(
    args: &ConsumeArgs,
    partition: i32,
    batch: &BatchView<'_>,
    record: &Record<'_>,
) -> Vec<u8> {
    if !args.server.json {
        let [key, value] = [record.key, record.value].map(Option::unwrap_or_default);
        return match &args.key_separator {
            Some(separator) => [key, separator.as_bytes(), value, b"\n"].concat(),
            None => [value, b"\n"].concat(),
        };
    }
    let exact = |bytes: &[u8]| match str::from_utf8(bytes) {
        Ok(text) => json!(text),
        Err(_) => json!({ "base64": BASE64_STANDARD.encode(bytes) }),
    };
    let headers = record.headers.iter();
    let headers = headers.map(|header| json!([exact(header.key), header.value.map(exact)]));
    let object = json!({
        "partition": partition,
        "offset": batch.offset_of(record).0,
        "time": values::date(batch.timestamp_of(record).0),
        "key": record.key.map(exact),
        "value": record.value.map(exact),
        "headers": headers.collect::<Value>(),
    });
    format!("{object}\n").into()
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

/// The timestamp of the first record at an offset or after it.
pub fn time_of_record(
    cluster: &mut Cluster,
    topic: &Topic,
    partition: i32,
    offset: i64,
) -> Result<Option<i64>, CommandError> {
    let partition = topic.partition(partition);
    let Some(partition) = partition.filter(|it| it.leader >= 0) else {
        return Ok(None);
    };
    let progress = BTreeMap::from([(partition.index, (offset, offset))]);
    let answer = fetch_up_to(cluster, topic, partition.leader, &progress, 0, 1)?;
    let mut time = None;
    // The oldest records may be deleted, so an error is no reason to fail.
    let _ = each_batch(&answer, |_, batch| {
        time.get_or_insert_with(|| {
            time_in(batch, offset).unwrap_or(batch.header().max_timestamp.0)
        });
        Ok(())
    });
    Ok(time)
}

/// The timestamp of the first record of a batch at an offset or after it, unless the batch is very large.
fn time_in(batch: &BatchView<'_>, offset: i64) -> Option<i64> {
    let inflated = batch.inflate(ANSWER_BYTES as usize).ok()?;
    let (mut records, wanted) = (batch.records(&inflated), offset..i64::MAX);
    let record = next_match(batch, &mut records, &wanted, &|_| true, &mut 0).ok()??;
    Some(batch.timestamp_of(&record).0)
}
