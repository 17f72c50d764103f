//! Creates the metrics topic, and keeps it as the reporter's settings describe it.

use std::time::{Duration, Instant};

use ringlog_client::admin::settings::{self, Resource};
use ringlog_client::leaders::Topic;
use ringlog_client::retry::Backoff;
use ringlog_client::{ClientError, Cluster, topics};

use super::error::ReportError;
use crate::limits::REPORTER_NEW_TOPIC_MS_MAX;
use crate::metadata::config::cruise_control::TopicLayout;
use crate::protocol::ErrorCode;

/// Describes the topic. If it is missing, it is created with `layout`, or else as for any producer.
pub(super) fn find_or_create(
    cluster: &mut Cluster,
    name: &str,
    layout: Option<TopicLayout>,
) -> Result<Topic, ReportError> {
    if let Some(topic) = find(cluster, name)? {
        return Ok(topic);
    }
    match layout {
        Some(layout) => create(cluster, name, layout)?,
        None => topics::ask_for_creation(cluster, name).map(drop)?,
    }
    let deadline = Instant::now() + Duration::from_millis(REPORTER_NEW_TOPIC_MS_MAX);
    let mut backoff = Backoff::default();
    loop {
        match find(cluster, name)? {
            Some(topic) => return Ok(topic),
            None if Instant::now() < deadline => backoff.sleep(),
            None => return Err(ReportError::NoTopic),
        }
    }
}

/// Restores the retention and the cleanup policy, and adds missing partitions. As with Cruise Control's own reporter, the replication
/// factor and `min.insync.replicas` of an existing topic stay.
pub(super) fn update(
    cluster: &mut Cluster,
    topic: &Topic,
    layout: TopicLayout,
) -> Result<(), ClientError> {
    let resource = Resource::Topic(&topic.name);
    let current = settings::describe(cluster, &[resource], None)?.remove(0);
    let mut changes = maintained_settings(layout);
    changes.retain(|(name, value)| {
        let setting = current.iter().find(|it| it.name == *name);
        setting.is_none_or(|it| it.value.as_ref() != Some(value))
    });
    if !changes.is_empty() {
        settings::store(cluster, resource, &changes)?;
    }
    if topic.partitions.len() >= usize::try_from(layout.partitions).unwrap_or(0) {
        return Ok(());
    }
    match topics::grow(cluster, &topic.name, layout.partitions) {
        // The reporter of another broker was faster.
        Err(error) if error.is(ErrorCode::InvalidPartitions) => Ok(()),
        grown => grown,
    }
}

fn find(cluster: &mut Cluster, name: &str) -> Result<Option<Topic>, ClientError> {
    match cluster.topic(name) {
        Err(ClientError::Unknown { .. }) => Ok(None),
        found => found.map(Some),
    }
}

fn create(cluster: &mut Cluster, name: &str, layout: TopicLayout) -> Result<(), ClientError> {
    let mut settings = maintained_settings(layout);
    if let Some(min) = layout.min_insync_replicas {
        settings.push(("min.insync.replicas".to_owned(), min.to_string()));
    }
    let size = (layout.partitions, layout.replication_factor);
    match topics::submit_creation(cluster, name, size, &settings, false) {
        // The reporter of another broker was faster.
        Err(error) if error.is(ErrorCode::TopicAlreadyExists) => Ok(()),
        created => created,
    }
}

fn maintained_settings(layout: TopicLayout) -> Vec<(String, String)> {
    vec![
        ("cleanup.policy".to_owned(), "delete".to_owned()),
        ("retention.ms".to_owned(), layout.retention_ms.to_string()),
    ]
}
