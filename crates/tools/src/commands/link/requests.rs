//! The requests that read and change a link.

use std::collections::BTreeMap;

use ringlog_client::admin::cluster_links::{describe_links, probe_link};
use ringlog_client::admin::settings::{NewValue, Refusals, Resource, submit};
use ringlog_client::admin::topic_changes::{TopicChange, batches, submit_batch};
use ringlog_client::values::some;
use ringlog_client::{ClientError, Cluster, Entity};
use ringlog_metadata::links::status::{LinkStatus, Probe};

use crate::metadata::config::link::{LinkState, keys, setting_name};
use crate::protocol::ErrorCode;

/// A link's settings, by key.
pub(super) type Settings = BTreeMap<String, String>;

pub(super) fn find(cluster: &mut Cluster, name: &str) -> Result<Option<LinkStatus>, ClientError> {
    Ok(describe_links(cluster, &[name])?.pop())
}

pub(super) fn describe(cluster: &mut Cluster, name: &str) -> Result<LinkStatus, ClientError> {
    find(cluster, name)?.ok_or_else(|| unknown_link(name))
}

pub(super) fn unknown_link(name: &str) -> ClientError {
    ClientError::Unknown {
        kind: Entity::Other("link"),
        name: name.to_owned(),
        hint: ": `ringlog link list` lists the links of this cluster",
    }
}

/// Probes the source, as if the link were copying. Fails if another cluster than the link's source answers.
pub(super) fn probe(
    cluster: &mut Cluster,
    name: &str,
    settings: &Settings,
) -> Result<Probe, ClientError> {
    let mut settings = settings.clone();
    settings.remove(keys::STATE);
    let probe = probe_link(cluster, name, &settings)?;
    match settings.get(keys::CLUSTER_ID) {
        Some(id) if *id != probe.cluster_id => Err(ClientError::refused(
            "probing the source",
            format!(
                "its address leads to the cluster {:?}, but the link copies from the cluster {id:?}",
                probe.cluster_id
            ),
        )),
        _ => Ok(probe),
    }
}

/// Changes a link's settings, which are given by key, or only lets the cluster check the change.
pub(super) fn alter_link(
    cluster: &mut Cluster,
    name: &str,
    values: &[NewValue],
    validate_only: bool,
) -> Result<(), ClientError> {
    let names = Vec::from_iter(values.iter().map(|(key, _)| setting_name(name, key)));
    let changes = names.iter().zip(values);
    let changes = Vec::from_iter(changes.map(|(name, it)| (name.as_str(), it.1.as_deref())));
    cluster
        .retry(|cluster| submit(cluster, Resource::AllNodes, &changes, validate_only))
        .map_err(|error| error.during(format!("changing the link {name}")))
}

pub(super) fn set_state(
    cluster: &mut Cluster,
    name: &str,
    state: LinkState,
) -> Result<(), ClientError> {
    let value = (keys::STATE.to_owned(), Some(state.name().to_owned()));
    alter_link(cluster, name, &[value], false)
}

/// Changes many topics in few requests. A refusal for one topic does not stop the others, and a deleted topic is no error.
pub(super) fn alter_topics(
    cluster: &mut Cluster,
    changes: &[TopicChange],
) -> Result<(), ClientError> {
    let mut refusals = Refusals::new();
    for batch in batches(changes, TopicChange::record_count) {
        refusals.extend(cluster.retry(|cluster| send(cluster, batch))?);
    }
    let others = refusals.len().saturating_sub(1);
    match refusals.into_iter().next() {
        None => Ok(()),
        Some((_, error)) if others == 0 => Err(error),
        Some((topic, error)) => Err(error.during(format!(
            "changing the settings of {topic} and of {}",
            some(others, "other topic")
        ))),
    }
}

/// Returns the topics whose changes are refused for good.
fn send(cluster: &mut Cluster, batch: &[TopicChange]) -> Result<Refusals, ClientError> {
    let what = |topic: &str| format!("changing the settings of {topic}");
    let mut refusals = submit_batch(cluster.any()?, batch, what)?;
    if let Some(at) = refusals.iter().position(|(_, error)| error.is_transient()) {
        return Err(refusals.swap_remove(at).1);
    }
    refusals.retain(|(_, error)| !error.is(ErrorCode::UnknownTopicOrPartition));
    Ok(refusals)
}
