//! `ringlog cluster wait`.

use std::process::ExitCode;
use std::thread;
use std::time::{Duration, Instant};

use ringlog_client::Cluster;
use ringlog_client::admin::health::{Health, State, are_down, hides_topics, min_in_sync};
use ringlog_client::admin::roster::{Control, Follower, VOTERS_WITH_SPARE};
use ringlog_client::leaders::{Partition, Topic};
use ringlog_client::values::some;
use serde_json::json;

use crate::commands::{CommandError, ServerArgs};
use crate::io::terminal;

/// The pause between two looks. It is longer than a fetch of an idle voter.
const PAUSE: Duration = Duration::from_millis(600);

/// A node that has just gone may still look well. So one look is not enough, and voters count only if they call after the first.
pub(super) fn wait(server: &ServerArgs, within: Duration) -> Result<ExitCode, CommandError> {
    let (began, mut connection) = (Instant::now(), None);
    let (mut was_well, mut since_ms, mut told) = (false, None, Vec::new());
    let reasons = loop {
        let looked = connection
            .take()
            .map_or_else(|| server.connect(), Ok)
            .and_then(|mut cluster| {
                cluster.forget_absences();
                let reasons = reasons_to_wait(&mut cluster, &mut since_ms)?;
                connection = Some(cluster);
                Ok(reasons)
            });
        let reasons = match looked {
            Err(CommandError::NoServer(error)) => vec![error.to_string()],
            Err(CommandError::Client(error)) if error.is_transient() => {
                vec![error.to_string()]
            }
            reasons => reasons?,
        };
        let is_well = reasons.is_empty();
        if std::mem::replace(&mut was_well, is_well) && is_well
            || !is_well && began.elapsed() >= within
        {
            break reasons;
        }
        if !is_well && reasons != told {
            terminal::note(format!("Waiting: {}.", reasons.join("; ")));
            told = reasons;
        }
        thread::sleep(PAUSE);
    };
    let is_ready = reasons.is_empty();
    let without_spare = match connection.filter(|it| is_ready && !it.is_one_host()) {
        Some(mut cluster) => {
            let (topics, sizes) = (cluster.topics()?, cluster.visible_sizes()?);
            if hides_topics(&mut cluster, &topics, &sizes) {
                let why =
                    "this user may not describe all topics, so their replicas may be out of sync";
                return Err(CommandError::Usage(why.to_owned()));
            }
            let control = cluster.control()?;
            if control
                .quorum()
                .is_some_and(|it| it.voters.len() < VOTERS_WITH_SPARE)
            {
                terminal::note(
                    "Warning: the quorum cannot tolerate the loss of a voter. While a controller restarts, no partition leader can be elected.",
                );
            }
            without_spare(&mut cluster)?
        }
        None => Vec::new(),
    };
    if let Some(first) = without_spare.first() {
        terminal::note(format!(
            "Warning: acks=all needs every replica in {}, such as {first}. Restarting a broker blocks those writes.",
            some(without_spare.len(), "topic")
        ));
    }
    match (server.json, is_ready) {
        (true, _) => terminal::print_json(
            json!({ "ready": is_ready, "reasons": reasons, "topics_without_spare": without_spare }),
        ),
        (false, true) => terminal::print_line("The next node may be restarted."),
        (false, false) => terminal::print_line(format!("Restart no node: {}.", reasons.join("; "))),
    }?;
    Ok(ExitCode::from(u8::from(!is_ready)))
}

/// The topics whose writes need every replica of a partition. No waiting changes that.
fn without_spare(cluster: &mut Cluster) -> Result<Vec<String>, CommandError> {
    let topics = cluster.topics()?;
    let needed = min_in_sync(cluster, &Vec::from_iter(&topics))?;
    let needs_all = |topic: &Topic| {
        let needed = needed.get(&topic.name).copied().unwrap_or(1);
        topic
            .partitions
            .iter()
            .any(|it| it.replicas.len() <= needed)
    };
    Ok(topics
        .into_iter()
        .filter(needs_all)
        .map(|it| it.name)
        .collect())
}

/// `since_ms` is the time of the active controller at the first look.
fn reasons_to_wait(
    cluster: &mut Cluster,
    since_ms: &mut Option<i64>,
) -> Result<Vec<String>, CommandError> {
    let health = Health::survey(cluster)?;
    let mut reasons = health.failures();
    // A broker that is gone for good, and has no replicas, holds up nothing.
    let is_needed = |id: &i32| {
        !health.brokers[id].is_fenced || health.partitions().any(|it| it.1.replicas.contains(id))
    };
    reasons.extend(are_down(
        "broker",
        &Vec::from_iter(health.down.iter().copied().filter(is_needed)),
    ));
    if let Control::Led(quorum) = &health.control {
        let first_ms = since_ms.replace(since_ms.unwrap_or(i64::MAX).min(quorum.now_ms()));
        let is_late = |it: &&Follower| {
            quorum.is_silent(it) || first_ms.is_some_and(|first| it.caught_up_ms < first)
        };
        reasons.extend(
            quorum
                .voters
                .iter()
                .filter(is_late)
                .map(|it| format!("controller {} has not caught up", it.id)),
        );
        if health.count(State::LacksReplica) > 0 {
            // The copy of a new replica may take days. It counts only if writes would depend on it.
            let lacks = |(topic, it): &(&Topic, &Partition)| {
                health.lacks_old_replica(topic, it)
                    || health.in_sync(it) <= health.needed(topic, it)
            };
            let short = health
                .partitions()
                .filter(|it| health.state(it.0, it.1) == State::LacksReplica);
            let mut short = short.filter(lacks).peekable();
            if let Some(first) = short
                .peek()
                .map(|(topic, it)| format!("{}-{}", topic.name, it.index))
            {
                reasons.push(format!(
                    "not all replicas are in sync in {}, such as {first}",
                    some(short.count(), "partition")
                ));
            }
        }
    }
    // Without a look at the quorum, the answer would be a guess.
    if let Control::Unknown(error) = health.control {
        return Err(CommandError::Usage(error.to_string()));
    }
    Ok(reasons)
}
