//! `ringlog link pause` and `ringlog link resume`.

use std::process::ExitCode;

use ringlog_client::Cluster;
use ringlog_client::admin::topic_changes::TopicChange;
use ringlog_metadata::links::status::LinkStatus;

use super::requests;
use super::{Change, abridged, has_copies, is_in_state, topics_where, watch};
use crate::commands::table::{Cell, Table};
use crate::commands::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::io::terminal;
use crate::metadata::config::link::{LinkState, TopicState, names};

pub(super) fn pause(
    server: &ServerArgs,
    cluster: &mut Cluster,
    change: &Change,
) -> Result<ExitCode, CommandError> {
    let link = describe_unpromoted(cluster, change)?;
    terminal::note(
        "The source keeps deleting old records during a pause. Resume within its retention time, or the copies will lack records.",
    );
    let states = (LinkState::Paused, TopicState::Paused);
    switch(server, cluster, change, &link, states)
}

pub(super) fn resume(
    server: &ServerArgs,
    cluster: &mut Cluster,
    change: &Change,
) -> Result<ExitCode, CommandError> {
    let link = describe_unpromoted(cluster, change)?;
    let (name, paused) = (
        &link.name,
        topics_where(&link, |it| it == TopicState::Paused),
    );
    if change.target.is_whole() && !paused.is_empty() {
        terminal::note(format!(
            "These topics stay paused until you resume them with --topic: {}.",
            abridged(&paused)
        ));
    }
    if !change.target.is_whole() && is_in_state(&link, LinkState::Paused) {
        terminal::note(format!(
            "The whole link is paused, so nothing is copied until you run `ringlog link resume {name}`."
        ));
    }
    let states = (LinkState::Copying, TopicState::Copying);
    switch(server, cluster, change, &link, states)
}

fn describe_unpromoted(cluster: &mut Cluster, change: &Change) -> Result<LinkStatus, CommandError> {
    let (target, name) = (&change.target, &change.target.name);
    let link = target.narrow(requests::describe(cluster, name)?)?;
    let promoted = topics_where(&link, |it| !it.is_copy());
    let what = if !target.is_whole() && !promoted.is_empty() {
        abridged(&promoted)
    } else if is_in_state(&link, LinkState::Promoted) && !has_copies(&link) {
        format!("the link {name}")
    } else {
        return Ok(link);
    };
    Err(CommandError::Usage(format!(
        "cannot pause or resume {what} after a promotion: to make promoted topics read-only copies again, use `ringlog link alter {name} --adopt`"
    )))
}

/// Sets the state of the whole link, or of the selected topics.
fn switch(
    server: &ServerArgs,
    cluster: &mut Cluster,
    change: &Change,
    link: &LinkStatus,
    (link_state, topic_state): (LinkState, TopicState),
) -> Result<ExitCode, CommandError> {
    let (name, is_whole) = (link.name.as_str(), change.target.is_whole());
    let row = |topic: Cell, before: &str| {
        vec![
            Cell::text(name),
            topic,
            Cell::text(before),
            Cell::text(link_state.name()),
        ]
    };
    let topics = link.topics.iter();
    let plan = Table {
        columns: &["link", "topic", "before", "after"],
        rows: match is_whole {
            true => vec![row(Cell::None, link.state())],
            false => topics
                .clone()
                .map(|it| row(Cell::text(&it.name), it.state.name()))
                .collect(),
        },
    };
    if !server.is_confirmed(change.yes, &plan)? {
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    if is_whole {
        requests::set_state(cluster, name, link_state)?;
    } else {
        let values = [(names::STATE, Some(topic_state.name()))];
        let changes = Vec::from_iter(topics.map(|it| TopicChange::of(it, &values)));
        requests::alter_topics(cluster, &changes)?;
    }
    let waited = watch::until(cluster, name, "the brokers know the new state", |_, now| {
        let pending = match is_whole {
            true => Vec::from_iter((!is_in_state(now, link_state)).then_some(name)),
            false => topics_where(now, |it| it != topic_state),
        };
        let is_selected =
            |topic: &&str| is_whole || change.target.topics.iter().any(|it| it == topic);
        Ok(pending
            .into_iter()
            .filter(is_selected)
            .map(str::to_owned)
            .collect())
    })?;
    match waited.pending.is_empty() {
        true => Ok(ExitCode::SUCCESS),
        false => Err(CommandError::Usage(format!(
            "the change is stored, but the brokers still report another state for {}: see `ringlog link show {name}`",
            abridged(&waited.pending)
        ))),
    }
}
