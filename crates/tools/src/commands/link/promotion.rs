//! The steps that make copies writable, in a promotion and in a failover. Each step can be repeated.
//!
//! The link's own state changes after the states of its topics. A promoted link stops copying group offsets, so an interrupted promotion
//! could otherwise never become ready again. The link may create another copy until then, so callers repeat the steps if it has copies.

use std::collections::BTreeSet;

use ringlog_client::admin::topic_changes::TopicChange;
use ringlog_client::{ClientError, Cluster};
use ringlog_metadata::links::status::{LinkStatus, TopicStatus};

use super::requests;
use super::watch::{self, Waited};
use super::{Target, abridged, copies, is_in_state, partitions, topics_where};
use crate::commands::CommandError;
use crate::metadata::config::link::{LinkState, TopicState, names};

/// Promotes all topics in `link`, and waits until they are writable. `gap` returns the offsets to skip after a copy.
pub(super) fn carry_out(
    cluster: &mut Cluster,
    target: &Target,
    link: &LinkStatus,
    gap: impl Fn(&TopicStatus) -> i64,
) -> Result<Waited, CommandError> {
    let changes = Vec::from_iter(copies(link).map(|topic| {
        let (state, gap) = (TopicState::Promoting.name(), gap(topic).to_string());
        TopicChange::of(
            topic,
            &[
                (names::STATE, Some(state)),
                (names::GAP, Some(gap.as_str())),
            ],
        )
    }));
    let steps = |cluster: &mut Cluster| {
        requests::alter_topics(cluster, &changes)?;
        if target.is_whole() {
            requests::set_state(cluster, &link.name, LinkState::Promoted)?;
        }
        finish(cluster, target, link)
    };
    steps(cluster).map_err(|error: ClientError| {
        CommandError::Usage(format!(
            "{error}. Some topics may be writable already: run the same command again to finish"
        ))
    })
}

/// Marks each topic as promoted once all its partitions are writable.
fn finish(
    cluster: &mut Cluster,
    target: &Target,
    link: &LinkStatus,
) -> Result<Waited, ClientError> {
    let selected = BTreeSet::from_iter(link.topics.iter().map(|it| it.name.as_str()));
    let values = [
        (names::STATE, Some(TopicState::Promoted.name())),
        (names::GAP, None),
        (names::TRUNCATE, None),
    ];
    let mut marked = BTreeSet::new();
    watch::until(
        cluster,
        &link.name,
        "the topics are writable",
        |cluster, now| {
            let (mut pending, mut changes) = (Vec::new(), Vec::new());
            for topic in &now.topics {
                if topic.state == TopicState::Promoted || !selected.contains(topic.name.as_str()) {
                    continue;
                }
                let read_only =
                    partitions(topic).filter(|it| !it.1.is_some_and(|it| it.is_writable));
                let read_only =
                    Vec::from_iter(read_only.map(|it| format!("{}-{}", topic.name, it.0)));
                if !read_only.is_empty() {
                    pending.extend(read_only);
                    continue;
                }
                if topic.state == TopicState::Promoting && marked.insert(topic.name.clone()) {
                    changes.push(TopicChange::of(topic, &values));
                }
                pending.push(topic.name.clone());
            }
            requests::alter_topics(cluster, &changes)?;
            // A broker that knows this state also knows the copies that the link has created before.
            if target.is_whole() && !is_in_state(now, LinkState::Promoted) {
                pending.push("the link's state".to_owned());
            }
            Ok(pending)
        },
    )
}

/// Fails unless all topics in `link` are promoted. `pending` is what the last wait has left.
pub(super) fn check_finished(link: &LinkStatus, pending: &[String]) -> Result<(), CommandError> {
    if !pending.is_empty() {
        return Err(CommandError::Usage(format!(
            "the promotion has not finished for {}. A partition becomes writable once it has a leader and enough in-sync replicas: \
             check `ringlog status`, and run the same command again",
            abridged(pending)
        )));
    }
    let late = topics_where(link, |it| it != TopicState::Promoted);
    match late.is_empty() {
        true => Ok(()),
        false => Err(CommandError::Usage(format!(
            "the link has created more copies in the meantime ({}): run the same command again to promote them",
            abridged(&late)
        ))),
    }
}
