//! Carries out reassignments, a few at a time, and shows those that are under way.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;
use std::thread;
use std::time::{Duration, Instant};

use clap::Args;
use ringlog_client::admin::reassignments::{Moving, under_way};
use ringlog_client::admin::settings::{Resource, store};
use ringlog_client::leaders::{Place, Topic};
use ringlog_client::values::{self, some};
use ringlog_client::{ClientError, Cluster, check_with};

use super::layout::{Goal, Layout, Targets};
use super::leadership::{self, PARTITIONS_PER_REQUEST};
use super::progress;
use super::throttles;
use crate::commands::replication::configured_factor;
use crate::commands::table::{Cell, Table};
use crate::commands::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::io::terminal;
use crate::metadata::balance::pauses_writes;
use crate::metadata::controller::is_cordon_rejection;
use crate::progress::Bar;
use crate::protocol::ErrorCode;
use crate::protocol::messages::alter_partition_reassignments::{
    ReassignablePartition, ReassignableTopic,
};
use crate::protocol::messages::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse,
};

/// The first and the longest pause between two looks at the moves.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The controllers hear of a lifted cordon only with the broker's next heartbeat, by default within two seconds.
const CORDON_LAG: Duration = Duration::from_secs(3);

/// How moves are carried out.
#[derive(Clone, Debug, Args)]
pub(super) struct Pace {
    /// The number of partitions that are copied at a time.
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..))]
    parallel: u32,
    /// The maximum number of bytes per second that each broker sends, and receives, for these reassignments, such as
    /// 50MB [default: no limit].
    #[arg(long, value_name = "SIZE", value_parser = values::bytes)]
    throttle: Option<i64>,
    /// Start all reassignments at once, and exit without waiting for them.
    #[arg(long, conflicts_with_all = ["parallel", "throttle"])]
    no_wait: bool,
    /// Apply the change. Without --yes, the command only prints its plan.
    #[arg(long)]
    yes: bool,
}

#[derive(Clone, Debug, Args)]
pub(super) struct MovesArgs {
    /// Wait until all reassignments have finished.
    #[arg(long, conflicts_with_all = ["cancel", "unthrottle"])]
    wait: bool,
    /// Cancel the reassignments, and return the partitions to their old replicas.
    #[arg(long, conflicts_with = "unthrottle")]
    cancel: bool,
    /// Remove all replication throttles, for example after an interrupted command.
    #[arg(long)]
    unthrottle: bool,
    /// Apply the change. Without --yes, the command only prints its plan.
    #[arg(long)]
    yes: bool,
}

pub(super) fn run(
    server: &ServerArgs,
    cluster: &mut Cluster,
    asked: &MovesArgs,
) -> Result<ExitCode, CommandError> {
    if asked.unthrottle {
        return throttles::remove_all(server, cluster, asked.yes);
    }
    let moves = under_way(cluster)?;
    let table = progress::of(cluster, &moves)?;
    if asked.cancel && !moves.is_empty() {
        if !server.is_confirmed(asked.yes, &table)? {
            return Ok(ExitCode::from(NOT_CONFIRMED));
        }
        reassign(cluster, &Vec::from_iter(moves.keys().map(|it| (it, None))))?;
        terminal::note(
            "If the reassignments were throttled, run `ringlog cluster moves --unthrottle` to remove the throttles.",
        );
        return Ok(ExitCode::SUCCESS);
    }
    server.show(&server.sparse(table, &["waits_for"]))?;
    cluster.persist();
    let mut stalled = BTreeSet::new();
    tell_stalled(cluster, &moves, &mut stalled)?;
    // Each move has a hundred steps.
    let (all, mut left) = (moves.len(), moves.len());
    let mut bar = Bar::new(100 * all as u64);
    while asked.wait && left > 0 {
        thread::sleep(PAUSE_MAX);
        let moves = under_way(cluster)?;
        tell_stalled(cluster, &moves, &mut stalled)?;
        left = moves.len();
        let shares = progress::shares(cluster, &moves).unwrap_or_default();
        bar.show((100.0 * (all.saturating_sub(left) as f64 + shares.values().sum::<f64>())) as u64);
    }
    Ok(ExitCode::SUCCESS)
}

/// Names each broker once that is down, and that a move needs.
fn tell_stalled(
    cluster: &mut Cluster,
    moves: &BTreeMap<Place, Moving>,
    told: &mut BTreeSet<i32>,
) -> Result<(), ClientError> {
    cluster.retry(|it| it.describe(Some(&[])))?;
    cluster.forget_absences();
    let down = moves.values().flat_map(|it| it.waits_for(cluster));
    for id in down.filter(|id| told.insert(*id)) {
        terminal::note(format!(
            "Broker {id} is down, so the reassignments that need it are waiting. To cancel them, run `ringlog cluster moves --cancel`."
        ));
    }
    Ok(())
}

const COLUMNS: &[&str] = &["topic", "partition", "replicas", "new_replicas", "to_copy"];

fn row(place: &Place, old: Vec<i32>, new: Vec<i32>, bytes: Option<u64>) -> Vec<Cell> {
    let copied = match added(&old, &new) {
        0 => Some(0),
        replicas => bytes.map(|it| it.saturating_mul(replicas as u64)),
    };
    vec![
        Cell::text(&place.0),
        Cell::Count(place.1.into()),
        Cell::Nodes(old),
        Cell::Nodes(new),
        copied.map_or(Cell::Unknown, Cell::Bytes),
    ]
}

fn added(old: &[i32], new: &[i32]) -> usize {
    new.iter().filter(|it| !old.contains(it)).count()
}

/// Shows the plan for a goal, and carries it out if it is confirmed.
pub(super) fn carry_out(
    server: &ServerArgs,
    cluster: &mut Cluster,
    layout: &Layout,
    goal: Goal<'_>,
    pace: &Pace,
) -> Result<ExitCode, CommandError> {
    if let Some((name, index)) = blocking_move(cluster, goal)? {
        let why = format!(
            "{name}-{index} is being reassigned: first run `ringlog cluster moves` with --wait or --cancel"
        );
        return Err(CommandError::Usage(why));
    }
    let targets = layout.targets(goal)?;
    check_stays_reduced(cluster, layout, &targets)?;
    let cordoned = broker_to_cordon(layout, goal);
    server.show(&move_table(layout, &targets))?;
    if targets.is_empty() && cordoned.is_none() {
        terminal::note("Nothing needs to move.");
        return Ok(ExitCode::SUCCESS);
    }
    terminal::note(move_summary(layout, &targets));
    let warnings = move_warnings(layout, &targets);
    warnings.into_iter().for_each(terminal::note);
    if let Some(id) = cordoned {
        terminal::note(format!(
            "Broker {id} gets no new replicas until you run `ringlog config set --node {id} cordoned.log.dirs=`."
        ));
    }
    if let Some(rate) = pace.throttle {
        let rate = values::size(rate.unsigned_abs());
        terminal::note(format!("Each broker copies at most {rate} per second."));
    }
    if !server.confirms(pace.yes) {
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    cluster.persist();
    if let Some(id) = cordoned
        && let Err(why) = cordon(cluster, id)
    {
        terminal::note(format!(
            "Broker {id} is not cordoned, so new topics may use it: {why}"
        ));
    }
    if pace.no_wait {
        reassign(
            cluster,
            &Vec::from_iter(targets.iter().map(|it| (it.0, Some(it.1)))),
        )?;
        return Ok(ExitCode::SUCCESS);
    }
    if pace.throttle.is_some() {
        terminal::note(
            "If this command is interrupted, `ringlog cluster moves --unthrottle` removes its throttles.",
        );
    }
    let undo = pace
        .throttle
        .map(|rate| throttles::set(cluster, layout, &targets, rate))
        .transpose()?;
    let moved = follow(cluster, layout, &targets, pace.parallel as usize);
    let undone = undo.map_or(Ok(()), |it| it.undo_or_warn(cluster));
    moved.and(undone)?;
    Ok(ExitCode::SUCCESS)
}

/// Fails if the controllers would give an internal topic its replicas back.
pub fn check_stays_reduced(
    cluster: &mut Cluster,
    layout: &Layout,
    targets: &Targets,
) -> Result<(), CommandError> {
    let open = layout.brokers.iter();
    let open = open.filter(|it| it.is_running && !it.is_cordoned).count();
    let reduced = targets.iter().filter(|(place, replicas)| {
        let present = layout.partition(place).replicas.len();
        replicas.len() < open.min(present)
    });
    let counts = BTreeMap::from_iter(reduced.map(|(place, replicas)| (&place.0, replicas.len())));
    let undone = |(topic, count): (&String, usize)| {
        configured_factor(cluster, topic).filter(|it| count < it.1)
    };
    match counts.into_iter().find_map(undone) {
        None => Ok(()),
        Some((name, factor)) => Err(CommandError::Usage(format!(
            "{name} is {factor}, so the controllers would add the replicas again: lower that setting. To remove a broker, first \
             cordon it with `ringlog config set --node ID cordoned.log.dirs='*'`"
        ))),
    }
}

/// A partition that is moving, and so prevents a plan for this goal. Its replicas are the old and the new ones together.
pub fn blocking_move(cluster: &mut Cluster, goal: Goal<'_>) -> Result<Option<Place>, ClientError> {
    let is_meant = |place: &Place| match goal {
        Goal::Place { topic, .. } | Goal::Replicas { topic, .. } => place.0 == topic,
        Goal::Balance | Goal::Drain(_) => true,
    };
    Ok(under_way(cluster)?.into_keys().find(is_meant))
}

/// The broker that is to be drained, if it could still get new replicas.
pub fn broker_to_cordon(layout: &Layout, goal: Goal<'_>) -> Option<i32> {
    let Goal::Drain(id) = goal else { return None };
    let broker = layout.broker(id).ok()?;
    (broker.is_running && !broker.is_cordoned).then_some(id)
}

pub fn cordon(cluster: &mut Cluster, broker: i32) -> Result<(), ClientError> {
    let setting = ("cordoned.log.dirs".to_owned(), "*".to_owned());
    store(cluster, Resource::Node(broker), &[setting])
}

pub fn move_table(layout: &Layout, targets: &Targets) -> Table {
    let rows = targets.iter().map(|(place, new)| {
        row(
            place,
            layout.partition(place).replicas.clone(),
            new.clone(),
            layout.sizes.get(place).copied(),
        )
    });
    Table {
        columns: COLUMNS,
        rows: rows.collect(),
    }
}

/// Says how much is copied.
pub fn move_summary(layout: &Layout, targets: &Targets) -> String {
    let (mut bytes, mut unknown) = (0_u64, 0);
    for (place, new) in targets {
        let added = added(&layout.partition(place).replicas, new);
        match layout.sizes.get(place) {
            Some(size) => bytes = bytes.saturating_add(size.saturating_mul(added as u64)),
            None => unknown += usize::from(added > 0),
        }
    }
    let (moved, size) = (some(targets.len(), "partition"), values::size(bytes));
    let unknown_sizes = format!("The size of {} is unknown.", some(unknown, "partition"));
    match (unknown, bytes) {
        (0, _) => format!("This moves {moved}, and copies {size}."),
        (_, 0) => format!("This moves {moved}. {unknown_sizes}"),
        _ => format!("This moves {moved}, and copies at least {size}. {unknown_sizes}"),
    }
}

/// Says where writes suffer.
pub fn move_warnings(layout: &Layout, targets: &Targets) -> Vec<String> {
    let (mut pausing, mut weaker) = (0, 0);
    for (place, new) in targets {
        let (old, min) = (
            layout.partition(place),
            layout.min_in_sync.get(&place.0).copied().unwrap_or(1),
        );
        let added = added(&old.replicas, new);
        pausing += usize::from(pauses_writes(min, old.isr.len(), old.replicas.len(), added));
        weaker += usize::from(new.len() < old.replicas.len() && new.len() <= min);
    }
    let mut warnings = Vec::new();
    if pausing > 0 {
        warnings.push(format!(
            "acks=all is rejected in {} until a new replica is in sync. Lower min.insync.replicas first to avoid that.",
            some(pausing, "partition")
        ));
    }
    if weaker > 0 {
        warnings.push(format!(
            "acks=all will need every replica in {}, so restarting any one replica blocks those writes.",
            some(weaker, "partition")
        ));
    }
    warnings
}

/// Begins the next move whenever one has ended.
fn follow(
    cluster: &mut Cluster,
    layout: &Layout,
    targets: &Targets,
    parallel: usize,
) -> Result<(), CommandError> {
    let copies =
        |(place, new): &(&Place, &Vec<i32>)| added(&layout.partition(place).replicas, new) > 0;
    let weight = |place: &Place| layout.sizes.get(place).map_or(1, |it| it.saturating_add(1));
    let (mut waiting, mut running): (Vec<_>, Vec<_>) = targets.iter().rev().partition(copies);
    let (mut bar, mut done) = (Bar::new(targets.keys().map(weight).sum()), 0);
    let (mut begun, mut pause, mut stalled) = (0, PAUSE_MIN, BTreeSet::new());
    let (mut changed, mut shares) = (0, BTreeMap::new());
    while !running.is_empty() || !waiting.is_empty() {
        let room = parallel.saturating_sub(running.iter().filter(|it| copies(it)).count());
        running.extend(waiting.drain(waiting.len().saturating_sub(room)..));
        let next = as_planned(cluster, layout, running.split_off(begun), &mut changed)?;
        reassign(
            cluster,
            &Vec::from_iter(next.iter().map(|it| (it.0, Some(it.1)))),
        )?;
        running.extend(next);
        pause = if begun < running.len() {
            PAUSE_MIN
        } else {
            (2 * pause).min(PAUSE_MAX)
        };
        thread::sleep(pause);
        let moving = under_way(cluster)?;
        if pause == PAUSE_MAX {
            tell_stalled(cluster, &moving, &mut stalled)?;
        }
        let ended = Vec::from_iter(running.extract_if(.., |it| !moving.contains_key(it.0)));
        // The user may have cancelled the moves, and would not expect the next ones.
        check_result(cluster, layout, &ended)?;
        done += ended.iter().map(|it| weight(it.0)).sum::<u64>();
        if pause == PAUSE_MAX {
            // The bar is no reason to give up the moves.
            shares = progress::shares(cluster, &moving).unwrap_or_default();
        }
        let part = |it: &Move<'_>| (weight(it.0) as f64 * shares.get(it.0).unwrap_or(&0.0)) as u64;
        bar.show(done + running.iter().map(part).sum::<u64>());
        begun = running.len();
    }
    match changed {
        0 => Ok(()),
        _ => Err(CommandError::Usage(format!(
            "someone else reassigned {} in the meantime: run this command again",
            some(changed, "partition")
        ))),
    }
}

/// A partition with its new replicas.
type Move<'a> = (&'a Place, &'a Vec<i32>);

/// The topics of these moves, without those that were deleted since the plan. Another one may have such a name now.
fn remaining(
    cluster: &mut Cluster,
    layout: &Layout,
    moves: &[Move<'_>],
) -> Result<BTreeMap<String, Topic>, ClientError> {
    let names = BTreeSet::from_iter(moves.iter().map(|it| it.0.0.as_str()));
    let mut topics = cluster.existing(&names)?;
    topics.retain(|now| layout.topic(&now.name).is_ok_and(|it| it.id == now.id));
    Ok(topics.into_iter().map(|it| (it.name.clone(), it)).collect())
}

/// Leaves out the partitions that have changed since the plan, which may be hours old. Counts those that still exist in `changed`.
fn as_planned<'a>(
    cluster: &mut Cluster,
    layout: &Layout,
    mut moves: Vec<Move<'a>>,
    changed: &mut usize,
) -> Result<Vec<Move<'a>>, ClientError> {
    if moves.is_empty() {
        return Ok(moves);
    }
    let topics = remaining(cluster, layout, &moves)?;
    moves.retain(|(place @ (name, index), _)| {
        let now = topics.get(name).and_then(|it| it.partition(*index));
        let is_same = now.is_some_and(|it| it.replicas == layout.partition(place).replicas);
        if !is_same {
            *changed += usize::from(now.is_some());
            terminal::note(format!(
                "{name}-{index} is skipped: it was deleted or reassigned after the plan was made."
            ));
        }
        is_same
    });
    Ok(moves)
}

/// Waits until a broker shows these replicas, and gives the partitions their preferred leaders.
fn check_result(
    cluster: &mut Cluster,
    layout: &Layout,
    ended: &[Move<'_>],
) -> Result<(), CommandError> {
    if ended.is_empty() {
        return Ok(());
    }
    let patience = cluster.patience();
    cluster.set_patience(cluster.timeout());
    let misled = cluster.retry(|cluster| {
        let topics = remaining(cluster, layout, ended)?;
        let mut misled = Vec::new();
        for (place @ (name, index), wanted) in ended {
            match topics.get(name).and_then(|it| it.partition(*index)) {
                None => {}
                Some(now) if now.replicas == **wanted => {
                    misled.extend(leadership::has_other_leader(now).then(|| (*place).clone()))
                }
                _ => {
                    return Err(ClientError::not_yet(
                        format!("completing the reassignment of {name}-{index}"),
                        "its replicas differ from the plan. Someone may have cancelled the reassignment",
                    ));
                }
            }
        }
        Ok(misled)
    });
    cluster.set_patience(patience);
    // The controllers do that later if it fails now.
    let _ = leadership::elect(cluster, &misled?, false);
    Ok(())
}

/// Begins moves, or cancels those without replicas.
pub fn reassign(
    cluster: &mut Cluster,
    moves: &[(&Place, Option<&Vec<i32>>)],
) -> Result<(), ClientError> {
    let began = Instant::now();
    for moves in moves.chunks(PARTITIONS_PER_REQUEST) {
        let mut topics = BTreeMap::<&str, Vec<_>>::new();
        for ((name, partition_index), replicas) in moves {
            let partition = ReassignablePartition {
                partition_index: *partition_index,
                replicas: replicas.cloned(),
            };
            topics.entry(name).or_default().push(partition);
        }
        let request = AlterPartitionReassignmentsRequest {
            timeout_ms: cluster.timeout_ms(),
            topics: topics
                .into_iter()
                .map(|(name, partitions)| ReassignableTopic { name, partitions })
                .collect(),
            ..AlterPartitionReassignmentsRequest::default()
        };
        cluster.retry(|cluster| {
            let answer = cluster.any()?.send(&request)?;
            let response: AlterPartitionReassignmentsResponse<'_> = answer.read()?;
            check_with(response.error_code, response.error_message, || {
                "moving partitions".to_owned()
            })?;
            for topic in &response.responses {
                let needless = [
                    ErrorCode::NoReassignmentInProgress,
                    ErrorCode::UnknownTopicOrPartition,
                ];
                let is_needless = |code| needless.iter().any(|it| it.code() == code);
                for it in topic
                    .partitions
                    .iter()
                    .filter(|it| !is_needless(it.error_code))
                {
                    let what = || format!("moving {}-{}", topic.name, it.partition_index);
                    if let Some(why) = it
                        .error_message
                        .filter(|it| is_cordon_rejection(it) && began.elapsed() < CORDON_LAG)
                    {
                        return Err(ClientError::not_yet(what(), why.to_owned()));
                    }
                    check_with(it.error_code, it.error_message, what)?;
                }
            }
            Ok(())
        })?;
    }
    Ok(())
}

#[test]
fn an_unknown_size_does_not_count_as_zero() {
    let partition = |index| ringlog_client::leaders::Partition {
        index,
        leader: 1,
        replicas: vec![1],
        isr: vec![1],
    };
    let place = |index| ("t".to_owned(), index);
    let mut layout = Layout::default();
    layout.topics.push(ringlog_client::leaders::Topic {
        name: "t".to_owned(),
        id: crate::base::TopicId::ZERO,
        is_internal: false,
        partitions: vec![partition(0), partition(1)],
    });
    layout.sizes.insert(place(0), 100);
    for (moved, expected) in [
        (&[0][..], "1 partition, and copies 200 B."),
        (&[1], "1 partition. The size of 1 partition is unknown."),
        (
            &[0, 1],
            "at least 200 B. The size of 1 partition is unknown.",
        ),
    ] {
        let targets = Targets::from_iter(moved.iter().map(|it| (place(*it), vec![2, 3])));
        let summary = move_summary(&layout, &targets);
        assert!(summary.ends_with(expected), "{summary}");
    }
}

#[test]
fn a_plan_without_a_size_is_unknown_unless_it_adds_no_replica() {
    let to_copy = |new| row(&("t".to_owned(), 0), vec![1, 2], new, None).pop();
    assert!(matches!(to_copy(vec![1, 3]), Some(Cell::Unknown)));
    assert!(matches!(to_copy(vec![1]), Some(Cell::Bytes(0))));
}
