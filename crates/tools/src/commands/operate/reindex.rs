//! `ringlog cluster reindex`: writes the records that `__remote_log_metadata` has lost, from the manifests in the bucket.
//!
//! The command only appends to that topic. But brokers delete an indexed segment that their log does not need, so [`survey()`] accepts
//! only segments that belong to the log as it is now.

mod survey;

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Args;
use ringlog_client::admin::settings::{Resource, describe};
use ringlog_client::admin::tiers::{ENABLE, is_tiered};
use ringlog_client::fetch::{each_batch, fetch_from};
use ringlog_client::leaders::{EARLIEST, Topic};
use ringlog_client::values::{self, some};
use ringlog_client::writer::{Batch, Queues, Writer};
use ringlog_client::{ClientError, Cluster};

use crate::base::Offset;
use crate::commands::backup::objects::{Objects, ask};
use crate::commands::table::{Cell, Table};
use crate::commands::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::io::{clock, terminal};
use crate::metadata::topic_name::REMOTE_LOG_METADATA;
use crate::protocol::records::BatchBuilder;
use crate::tier::event::{State, encode, ledger_partition};
use crate::tier::keys::{split_id, topic_folder};
use crate::tier::segment::RemoteSegment;

pub(in crate::commands) use survey::read_index;
use survey::{PartitionPlan, survey};

/// The segments whose records are one batch. It stays far below the usual limit of 1 MB.
const SEGMENTS_PER_BATCH: usize = 100;

/// The pause between two checks of something that the brokers do in their next round.
const POLL_PAUSE: Duration = Duration::from_millis(200);

#[derive(Clone, Debug, Args)]
pub(super) struct ReindexArgs {
    /// The brokers' tiered storage location: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or
    /// file://DIRECTORY.
    url: String,
    /// The topics to reindex [default: all tiered topics].
    topics: Vec<String>,
    /// A broker's server.properties, for the endpoint and credentials of the bucket. The broker's environment variables
    /// also apply [env: RINGLOG_CONFIG].
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Fail if the brokers do not serve the segments within this time.
    #[arg(long, value_name = "TIME", value_parser = values::span, default_value = "5min")]
    within: Duration,
    /// Apply the change. Without --yes, the command only prints its plan.
    #[arg(long)]
    yes: bool,
}

pub(super) fn run(
    server: &ServerArgs,
    cluster: &mut Cluster,
    args: &ReindexArgs,
) -> Result<ExitCode, CommandError> {
    let objects = Objects::open(&args.url, args.config.as_deref())?;
    let topics = tiered_topics(cluster, &args.topics)?;
    check_folders(&objects, &topics, args.topics.is_empty())?;
    let index = await_index(cluster, args.within)?;
    let plans = survey(cluster, &objects, &index, &topics)?;
    let optional = [
        "continues_at",
        "gaps",
        "overlaps",
        "left_out",
        "open_transactions",
    ];
    server.show(&server.sparse(table(&plans), &optional))?;
    plans.iter().for_each(|it| warn(it, &args.url));
    let added: usize = plans.iter().map(|it| it.missing.len()).sum();
    if added == 0 {
        terminal::note("There is no segment to add.");
    } else if server.confirms(args.yes) {
        write(cluster, &index, &plans)?;
        terminal::note(format!(
            "Added {}. Waiting for the brokers to serve them.",
            some(added, "segment")
        ));
    } else {
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    let began = Instant::now();
    for plan in &plans {
        await_served(cluster, plan, args.within.saturating_sub(began.elapsed()))?;
    }
    let is_complete =
        |it: &PartitionPlan<'_>| it.coverage.gaps.is_empty() && it.left_out.is_empty();
    Ok(ExitCode::from(u8::from(!plans.iter().all(is_complete))))
}

/// The topics with these names, or all that are tiered. The leader of any other topic would delete its indexed segments.
fn tiered_topics(cluster: &mut Cluster, names: &[String]) -> Result<Vec<Topic>, CommandError> {
    let mut topics = cluster.topics()?;
    topics.retain(|it| !it.is_internal && (names.is_empty() || names.contains(&it.name)));
    let resources = Vec::from_iter(topics.iter().map(|it| Resource::Topic(&it.name)));
    let mut settings = describe(cluster, &resources, Some(&[ENABLE]))?.into_iter();
    topics.retain(|_| settings.next().is_some_and(|it| is_tiered(&it)));
    let absent = names
        .iter()
        .find(|name| topics.iter().all(|it| it.name != **name));
    if absent.is_none() && !topics.is_empty() {
        return Ok(topics);
    }
    Err(CommandError::Usage(format!(
        "the cluster has no tiered topic{}: `ringlog restore` copies the records of other topics from the bucket",
        absent.map_or(String::new(), |it| format!(" {it}"))
    )))
}

/// Fails for a store that has none of these topics, because all their segments would appear lost.
fn check_folders(objects: &Objects, topics: &[Topic], is_all: bool) -> Result<(), CommandError> {
    let mut folders = objects.answer(&ask(|reply| objects.store.topics(reply)))?;
    folders.retain(|it| split_id(it).is_some());
    let own = BTreeSet::from_iter(topics.iter().map(|it| topic_folder(&it.name, it.id)));
    for folder in folders.iter().filter(|it| is_all && !own.contains(*it)) {
        terminal::note(format!(
            "The folder {folder} is skipped, because no tiered topic has its id. `ringlog restore` can copy its records."
        ));
    }
    if folders.iter().any(|it| own.contains(it)) {
        return Ok(());
    }
    Err(objects
        .failed("the bucket contains no segments of these topics: check the bucket and the prefix"))
}

/// The topic `__remote_log_metadata`. If it was deleted, the brokers create it in their next round.
fn await_index(cluster: &mut Cluster, within: Duration) -> Result<Topic, CommandError> {
    let began = Instant::now();
    loop {
        match cluster.topic(REMOTE_LOG_METADATA) {
            Err(ClientError::Unknown { .. }) if began.elapsed() < within => {
                std::thread::sleep(POLL_PAUSE);
            }
            Err(ClientError::Unknown { .. }) => {
                return Err(CommandError::Usage(format!(
                    "the brokers have not created {REMOTE_LOG_METADATA}: their logs say why"
                )));
            }
            found => return Ok(found?),
        }
    }
}

/// The first and the last offset of each range, as in `10-19,40-49`.
fn ranges_text(ranges: &[Range<Offset>]) -> Option<String> {
    let texts = ranges
        .iter()
        .map(|it| format!("{}-{}", it.start, it.end.plus(-1)));
    Some(Vec::from_iter(texts).join(",")).filter(|it| !it.is_empty())
}

fn table(plans: &[PartitionPlan<'_>]) -> Table {
    let offset = |offset: Option<Offset>| offset.map_or(Cell::None, |it| Cell::Id(it.get()));
    let ranges = |ranges: &[Range<Offset>]| ranges_text(ranges).map_or(Cell::None, Cell::Text);
    let unless_zero = |count: usize| match count {
        0 => Cell::None,
        _ => Cell::Count(count as i64),
    };
    let row = |plan: &PartitionPlan<'_>| {
        vec![
            Cell::text(&plan.topic.name),
            Cell::Id(plan.index.into()),
            Cell::Count(plan.ranges.len() as i64),
            Cell::Count(plan.missing.len() as i64),
            offset(plan.ranges.iter().map(|it| it.start).min()),
            offset(plan.ranges.iter().map(|it| it.end.plus(-1)).max()),
            offset(plan.continues_at),
            ranges(&plan.coverage.gaps),
            ranges(&plan.coverage.overlaps),
            unless_zero(plan.left_out.len()),
            unless_zero(plan.open_transactions),
        ]
    };
    Table {
        columns: &[
            "topic",
            "partition",
            "segments",
            "to_add",
            "first_offset",
            "last_offset",
            "continues_at",
            "gaps",
            "overlaps",
            "left_out",
            "open_transactions",
        ],
        rows: plans.iter().map(row).collect(),
    }
}

fn warn(plan: &PartitionPlan<'_>, url: &str) {
    let topic = &plan.topic.name;
    let name = format!("{topic}-{}", plan.index);
    if let Some(end) = plan.continues_at {
        terminal::note(format!(
            "Warning: {name} has lost its local log, and continues at offset {end}. Records at that offset and later had no copy in remote storage, and are lost."
        ));
    }
    if plan.open_transactions > 0 {
        terminal::note(format!(
            "Warning: {name} has lost the markers of {}. Abort them before producers start: see `ringlog txn hanging`.",
            some(plan.open_transactions, "transaction")
        ));
    }
    if let Some(gaps) = ranges_text(&plan.coverage.gaps) {
        terminal::note(format!(
            "Warning: no usable segment has the offsets {gaps} of {name}, and consumers stop there. If you can, put their objects back \
             and run this command again."
        ));
    }
    for (start, why) in &plan.left_out {
        terminal::note(format!(
            "Warning: the segment of {name} at offset {start} is left out: {why}."
        ));
    }
    if !plan.left_out.is_empty() {
        terminal::note(format!(
            "Segments that are left out stay in the bucket. `ringlog restore {url} {topic} --as NAME` copies records to a new topic."
        ));
    }
}

fn write(
    cluster: &mut Cluster,
    index: &Topic,
    plans: &[PartitionPlan<'_>],
) -> Result<(), CommandError> {
    let mut writer = Writer::of_whole_batches();
    for segments in plans
        .iter()
        .flat_map(|it| it.missing.chunks(SEGMENTS_PER_BATCH))
    {
        let partition = ledger_partition(segments[0].partition, index.partitions.len()).get();
        let queues = Queues::from([(partition, [batch_of(segments)?].into())]);
        writer.write_all(cluster, index, queues)?;
    }
    Ok(())
}

/// The records that the leader wrote for these copies. Kafka and Ringlog both ignore one that comes twice.
fn batch_of(segments: &[RemoteSegment]) -> Result<Batch, CommandError> {
    let now = clock::now().wall;
    let mut batch = BatchBuilder::new();
    for segment in segments {
        for state in [State::Copying, State::Copied] {
            let value = encode(segment, state, (segment.broker, now));
            let value = value.map_err(|why| CommandError::Usage(why.to_string()))?;
            batch.push(now, None, Some(&value), &[]);
        }
    }
    Ok(Batch::from_builder(&batch)?)
}

/// Reads a record of the change from the leader. That also shows that the brokers use this store.
fn await_served(
    cluster: &mut Cluster,
    plan: &PartitionPlan<'_>,
    within: Duration,
) -> Result<(), CommandError> {
    let began = Instant::now();
    for offset in plan.probes() {
        while let Err(why) = read_at(cluster, plan, offset) {
            let starts = cluster.offsets([plan.topic], EARLIEST)?;
            // Retention applies again.
            if starts.get(&(plan.topic.name.clone(), plan.index)) > Some(&offset.get()) {
                break;
            }
            if began.elapsed() >= within {
                return Err(CommandError::Usage(format!(
                    "the index has the segments of {}-{}, but its leader does not serve offset {offset}: {why}. Check that the brokers use \
                     this store, and read their logs. A restart makes the leader read the whole index again",
                    plan.topic.name, plan.index
                )));
            }
            std::thread::sleep(POLL_PAUSE);
        }
    }
    Ok(())
}

fn read_at(
    cluster: &mut Cluster,
    plan: &PartitionPlan<'_>,
    offset: Offset,
) -> Result<(), CommandError> {
    let answer = fetch_from(cluster, plan.topic, plan.index, offset.get())?;
    let mut outcome = Err(CommandError::Usage(
        "the fetch returned no records".to_owned(),
    ));
    each_batch::<CommandError>(&answer, |_, _| {
        outcome = Ok(());
        Ok(())
    })?;
    outcome
}
