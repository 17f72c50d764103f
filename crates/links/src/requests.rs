//! The requests by which a link changes the topics of this cluster, and reads their state. Each can be repeated.

use std::collections::BTreeSet;

use ringlog_client::admin::cluster_links::describe_links_on;
use ringlog_client::admin::settings::{Refusals, Resource, submit_each};
use ringlog_client::admin::topic_changes::{TopicChange, batches, submit_batch};
use ringlog_client::{ClientError, check_with};
use ringlog_metadata::links::status::LinkStatus;

use crate::limits::TARGET_TIMEOUT;
use crate::metadata::config::link::{keys, setting_name};
use crate::metadata::controller::CreateTopic;
use crate::metadata::{ClusterImage, Topic};
use crate::protocol::ErrorCode;
use crate::protocol::messages::{CreateTopicsRequest, CreateTopicsResponse};
use crate::target::Target;

/// Creates copies. A topic that exists already is no error: this broker's image may lack the result of the last round.
pub(crate) fn create_topics(
    target: &mut Target,
    topics: &[CreateTopic],
) -> Result<Refusals, ClientError> {
    let mut refusals = Refusals::new();
    for batch in batches(topics, |it| {
        1 + it.configs.len() + it.num_partitions as usize
    }) {
        let request = CreateTopicsRequest {
            topics: batch.iter().map(CreateTopic::creatable).collect(),
            timeout_ms: TARGET_TIMEOUT.as_millis() as i32,
            validate_only: false,
        };
        let answer = again_if_lost(|| target.own()?.send(&request))?;
        let response: CreateTopicsResponse<'_> = answer.read()?;
        for it in &response.topics {
            let checked = check_with(it.error_code, it.error_message, || {
                "creating the copy".to_owned()
            });
            let refusal = checked
                .err()
                .filter(|why| !why.is(ErrorCode::TopicAlreadyExists));
            refusals.extend(refusal.map(|why| (it.name.to_owned(), why)));
        }
    }
    Ok(refusals)
}

pub(crate) fn alter_topics(
    target: &mut Target,
    changes: &[TopicChange],
) -> Result<Refusals, ClientError> {
    let mut refusals = Refusals::new();
    let what = |_: &str| "changing the settings of the copy".to_owned();
    for batch in batches(changes, TopicChange::record_count) {
        refusals.extend(again_if_lost(|| submit_batch(target.own()?, batch, what))?);
    }
    Ok(refusals)
}

/// Stores the id of a link's source. The request repeats the address in `image`, so the controller refuses it if that has changed.
pub(crate) fn pin_source(
    target: &mut Target,
    image: &ClusterImage,
    link: &str,
    cluster_id: &str,
) -> Result<(), ClientError> {
    let changes = [
        (
            setting_name(link, keys::SOURCE),
            image.link_texts(link).remove(keys::SOURCE),
        ),
        (
            setting_name(link, keys::CLUSTER_ID),
            Some(cluster_id.to_owned()),
        ),
    ];
    let changes = [(Resource::AllNodes, changes.as_slice())];
    let what = |_: &str| "storing the source's cluster ID".to_owned();
    let mut refusals = again_if_lost(|| submit_each(target.own()?, &changes, false, what))?;
    refusals.pop().map_or(Ok(()), |(_, why)| Err(why))
}

/// The link's status according to the leaders of these topics, and the errors of the brokers that have not answered.
pub(crate) fn describe_link(
    target: &mut Target,
    link: &str,
    topics: &[&Topic],
) -> (Option<LinkStatus>, Vec<ClientError>) {
    let partitions = topics.iter().flat_map(|it| &it.partitions);
    let leaders = BTreeSet::from_iter(partitions.map(|it| it.leader).filter(|it| it.get() >= 0));
    let (mut merged, mut errors) = (None::<LinkStatus>, Vec::new());
    for leader in leaders {
        let described = again_if_lost(|| describe_links_on(target.node(leader)?, &[link]));
        match described.map(|mut all| all.pop()) {
            Ok(Some(status)) => match &mut merged {
                Some(merged) => merged.merge(status),
                None => merged = Some(status),
            },
            Ok(None) => {}
            Err(why) => errors.push(why),
        }
    }
    (merged, errors)
}

/// A broker closes idle connections.
fn again_if_lost<T>(mut request: impl FnMut() -> Result<T, ClientError>) -> Result<T, ClientError> {
    match request() {
        Err(ClientError::Lost { .. }) => request(),
        result => result,
    }
}
