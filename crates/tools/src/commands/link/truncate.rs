//! `ringlog link truncate`.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;
use std::time::Instant;

use clap::Args;
use ringlog_client::admin::topic_changes::TopicChange;
use ringlog_client::leaders::LATEST_TIERED;
use ringlog_client::retry::Backoff;
use ringlog_client::values::some;
use ringlog_client::{ClientError, Cluster};
use ringlog_metadata::links::status::{Cut, LinkStatus, PartitionStatus, TopicStatus};

use super::limits::{COMPARISON_WAIT_MAX, CUT_LIFETIME, CUTS_PER_TOPIC_MAX};
use super::requests;
use super::{Change, Target, abridged, copies, is_in_state, show, watch};
use crate::base::{NodeId, PartitionIndex};
use crate::commands::table::{Cell, Table};
use crate::commands::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::io::terminal;
use crate::metadata::config::link::{LinkState, TopicLink, TopicState, names};

#[derive(Clone, Debug, Args)]
pub(super) struct TruncateArgs {
    #[command(flatten)]
    change: Change,
    /// Truncate although replicas are not in sync. Delete their partition directories before their brokers return.
    #[arg(long)]
    ignore_lagging_replicas: bool,
    /// Truncate although tiered storage has some of the records, and keeps them. Do not use this if the source was
    /// restored from an older disk, or has lost records in a crash.
    #[arg(long)]
    ignore_remote_segments: bool,
}

/// A partition whose fault ends if records are removed.
#[derive(Clone, Copy)]
pub(super) struct Planned<'a> {
    index: PartitionIndex,
    status: &'a PartitionStatus,
    fault: &'a str,
    cut: Cut,
}

/// The partitions of one topic that are truncated.
type TopicCuts<'a> = (&'a TopicStatus, Vec<Planned<'a>>);

pub(super) fn run(
    server: &ServerArgs,
    cluster: &mut Cluster,
    args: &TruncateArgs,
) -> Result<ExitCode, CommandError> {
    let change = &args.change;
    let name = &change.target.name;
    let link = describe_compared(cluster, &change.target)?;
    let mut topics = Vec::from_iter(copies(&link).map(|it| (it, planned(it))));
    topics.retain(|it| !it.1.is_empty());
    let plan = table(&topics);
    server.show(&plan)?;
    if topics.is_empty() {
        show::warnings(&link).into_iter().for_each(terminal::note);
        terminal::note("Nothing to do: no partition reports a fault that a truncation would end.");
        let paused_topic = copies(&link).find(|it| it.state == TopicState::Paused);
        if is_in_state(&link, LinkState::Paused) || paused_topic.is_some() {
            let option = paused_topic.map_or(String::new(), |it| format!(" --topic {}", it.name));
            terminal::note(format!(
                "Paused copies are not compared with the source. To check them, resume them first, as in `ringlog link resume {name}{option}`."
            ));
        }
        return Ok(ExitCode::SUCCESS);
    }
    check_replicas(&topics, args.ignore_lagging_replicas)?;
    match args.ignore_remote_segments {
        true => terminal::note(
            "Warning: tiered storage keeps the removed records until retention deletes them. `ringlog restore` from the bucket may choose \
             them, and consumers receive them again if the source repeats their leader epochs.",
        ),
        false => check_remote_segments(cluster, &topics)?,
    }
    terminal::note(
        "This removes these offsets from this cluster. It may have the only copy of their records, so read them first if you need them.",
    );
    terminal::note(
        "Each replica keeps its local segments with these records as *.removed files in the partition's directory, for the topic's \
         retention.ms after the truncation. If the topic has no retention time or is only compacted, the files stay until you delete them.",
    );
    if !server.confirms(change.yes) {
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    while !topics.is_empty() {
        let round = Vec::from_iter(topics.iter_mut().map(|(topic, cuts)| {
            let count = cuts.len().min(CUTS_PER_TOPIC_MAX);
            (*topic, Vec::from_iter(cuts.drain(..count)))
        }));
        topics.retain(|it| !it.1.is_empty());
        let pending = truncate(cluster, name, &round)?;
        if !pending.is_empty() {
            return Err(CommandError::Usage(format!(
                "the truncation of {} is not confirmed: check `ringlog link show {name}`, and run this command again. If a partition no \
                 longer has its fault, its other replicas may still have the removed records: stop the brokers that have not confirmed \
                 it, and delete the partition's directory there",
                pending.join(", ")
            )));
        }
    }
    terminal::note(format!(
        "Truncated {}. The link now compares the copies with the source again: see `ringlog link show {name}`.",
        some(plan.rows.len(), "partition")
    ));
    Ok(ExitCode::SUCCESS)
}

/// Describes the link once its copies are compared with the source. Right after an adoption, they do not report their faults yet.
fn describe_compared(cluster: &mut Cluster, target: &Target) -> Result<LinkStatus, CommandError> {
    let (began, mut backoff) = (Instant::now(), Backoff::default());
    loop {
        let link = target.narrow(requests::describe(cluster, &target.name)?)?;
        let is_undecided = |it: &PartitionStatus| it.fault.is_none() && !it.is_lag_current();
        let is_comparing = |it: &TopicStatus| {
            it.state == TopicState::Copying && it.partitions.values().any(is_undecided)
        };
        let is_paused = is_in_state(&link, LinkState::Paused);
        if is_paused
            || !link.topics.iter().any(is_comparing)
            || began.elapsed() >= COMPARISON_WAIT_MAX
        {
            return Ok(link);
        }
        backoff.sleep();
    }
}

/// A replica that misses the cut keeps its records. If the source repeats their leader epoch, no comparison reveals that later.
fn check_replicas(topics: &[TopicCuts<'_>], is_ignored: bool) -> Result<(), CommandError> {
    let mut lagging = Vec::new();
    for (topic, cuts) in topics {
        for planned in cuts {
            let nodes = planned.status.lagging_replicas.iter();
            lagging.extend(nodes.map(|node| replica_name(topic, planned.index, *node)));
        }
    }
    if lagging.is_empty() {
        return Ok(());
    }
    if !is_ignored {
        return Err(CommandError::Usage(format!(
            "these replicas are not in sync, and could keep the removed records: {}. Start their brokers and wait until they are in \
             sync, or move the replicas to other brokers. To truncate without them, add --ignore-lagging-replicas",
            abridged(&lagging)
        )));
    }
    terminal::note(format!(
        "Warning: these replicas may miss the truncation, and later serve the removed records: {}. Delete each partition's directory on \
         that broker before the broker returns. If the broker is running, stop it first.",
        lagging.join(", ")
    ));
    Ok(())
}

/// A cut deletes no remote segment, and only its leader epochs tell an abandoned segment from a segment of the log.
fn check_remote_segments(
    cluster: &mut Cluster,
    topics: &[TopicCuts<'_>],
) -> Result<(), CommandError> {
    let names = BTreeSet::from_iter(topics.iter().map(|it| it.0.name.as_str()));
    let described = cluster.existing(&names)?;
    let last_offsets = cluster.survey_offsets(&described, LATEST_TIERED, &mut BTreeSet::new())?;
    let mut uploaded = Vec::new();
    for (topic, cuts) in topics {
        for planned in cuts {
            let partition = format!("{}-{}", topic.name, planned.index);
            let Some(last) = last_offsets.get(&(topic.name.clone(), planned.index.get())) else {
                return Err(CommandError::Usage(format!(
                    "the leader of {partition} does not answer: run this command again"
                )));
            };
            if *last >= planned.cut.offset.get() {
                uploaded.push(partition);
            }
        }
    }
    if uploaded.is_empty() {
        return Ok(());
    }
    Err(CommandError::Usage(format!(
        "tiered storage has some of these records of {}, and a truncation does not delete them there. Back up what you need, and delete \
         the topic in this cluster, so that the link copies it again. After a drill, a failback or an unclean election at the source, \
         you can add --ignore-remote-segments instead",
        abridged(&uploaded)
    )))
}

fn replica_name(topic: &TopicStatus, index: PartitionIndex, node: NodeId) -> String {
    format!("{}-{index} on broker {node}", topic.name)
}

pub(super) fn planned(topic: &TopicStatus) -> Vec<Planned<'_>> {
    let planned = topic.partitions.iter().filter_map(|(index, status)| {
        let fault = status.fault.as_ref()?;
        Some(Planned {
            index: *index,
            status,
            fault: &fault.name,
            cut: fault.cut?,
        })
    });
    planned.collect()
}

fn table(topics: &[TopicCuts<'_>]) -> Table {
    let mut rows = Vec::new();
    for (topic, cuts) in topics {
        rows.extend(cuts.iter().map(|it| {
            let (new_end, end) = (it.cut.offset.get(), it.status.log_end.get());
            vec![
                Cell::text(&topic.name),
                Cell::Id(it.index.get().into()),
                Cell::Id(new_end),
                Cell::Id(end),
                Cell::Count(end.saturating_sub(new_end)),
                Cell::text(it.fault),
            ]
        }));
    }
    Table {
        columns: &[
            "topic",
            "partition",
            "cut_offset",
            "end",
            "removed_offsets",
            "fault",
        ],
        rows,
    }
}

/// Allows the truncations, waits for them, and withdraws the permission. Returns what has not confirmed them.
fn truncate(
    cluster: &mut Cluster,
    name: &str,
    topics: &[TopicCuts<'_>],
) -> Result<Vec<String>, ClientError> {
    let (mut allow, mut withdraw) = (Vec::new(), Vec::new());
    for (topic, cuts) in topics {
        let items = cuts
            .iter()
            .map(|it| TopicLink::format_cut(it.index, it.cut));
        let list = Vec::from_iter(items).join(",");
        allow.push(TopicChange::of(
            topic,
            &[(names::TRUNCATE, Some(list.as_str()))],
        ));
        withdraw.push(TopicChange::of(topic, &[(names::TRUNCATE, None)]));
    }
    // Only a new value begins the leader epoch in which replicas truncate, and an interrupted command may have left the same value.
    requests::alter_topics(cluster, &withdraw)?;
    let (began, mut pending) = (Instant::now(), unconfirmed(topics, &[]));
    let waited = requests::alter_topics(cluster, &allow).and_then(|()| {
        let goal = "the partitions are truncated";
        watch::until(cluster, name, goal, |_, link| {
            if began.elapsed() >= CUT_LIFETIME {
                return Ok(Vec::new());
            }
            pending = unconfirmed(topics, &link.topics);
            Ok(pending.clone())
        })
    });
    let withdrawn = requests::alter_topics(cluster, &withdraw);
    waited.and(withdrawn).map(|()| pending)
}

/// A leader has truncated once it reports a later epoch without the same fault, and a follower once it has fetched in that epoch.
/// The followers that the plan has named as lagging are not awaited.
pub(super) fn unconfirmed(topics: &[TopicCuts<'_>], current: &[TopicStatus]) -> Vec<String> {
    let current = BTreeMap::from_iter(current.iter().map(|it| (it.name.as_str(), it)));
    let mut pending = Vec::new();
    for (topic, cuts) in topics {
        let now = current.get(topic.name.as_str());
        for planned in cuts {
            let status = now.and_then(|it| it.partitions.get(&planned.index));
            let truncated = status.filter(|it| {
                it.leader_epoch > planned.status.leader_epoch
                    && it.fault.as_ref().and_then(|it| it.cut) != Some(planned.cut)
            });
            let Some(status) = truncated else {
                pending.push(format!("{}-{}", topic.name, planned.index));
                continue;
            };
            let lagging = status.lagging_replicas.iter();
            let awaited = lagging.filter(|it| !planned.status.lagging_replicas.contains(it));
            pending.extend(awaited.map(|node| replica_name(topic, planned.index, *node)));
        }
    }
    pending
}
