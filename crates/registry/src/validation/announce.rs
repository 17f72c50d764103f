//! Copies the names of the validated topics, and the ids that the registry's topic has lost, into the settings of all brokers. From
//! there they reach the brokers that run no registry, and those that were down and cannot read the topic afterwards.

use std::sync::Arc;

use ringlog_client::admin::settings::NewValue;
use tokio::time::sleep;

use super::Validation;
use crate::fault::{Fault, Result};
use crate::limits::{ANNOUNCE_DELAY, ANNOUNCE_RETRY_PAUSE, WRITE_MAX};
use crate::metadata::ClusterImage;
use crate::metadata::registry::{LOST_ID, VALIDATED};
use crate::node::services::{Validated, Validator};

impl Validation {
    /// Follows the rules that arrive by other ways than a request, such as a restore, and repeats what has failed.
    pub(crate) async fn keep_announcing(self: Arc<Self>) {
        let (mut image, mut progress) = (self.log.image.clone(), self.log.progress.subscribe());
        loop {
            let changed = tokio::select! {
                changed = image.changed() => changed,
                changed = progress.changed() => changed,
            };
            if changed.is_err() {
                return;
            }
            sleep(ANNOUNCE_DELAY).await;
            while let Err(fault) = self.announce().await {
                tracing::warn!(
                    target: "ringlog::registry", why = fault.message,
                    "the registry cannot tell all brokers which topics are validated, or which schema IDs are lost"
                );
                sleep(ANNOUNCE_RETRY_PAUSE).await;
            }
        }
    }

    /// Succeeds once the cluster's settings tell whether this topic is validated.
    pub(crate) async fn announce_topic(&self, topic: &str) -> Result<()> {
        if self.log.image().is_validated(topic) == self.topics().has(topic) {
            return Ok(());
        }
        self.announce().await.map_err(|it| {
            let why = format_args!(
                "The config is stored, but not all brokers know of it yet: {}",
                it.message
            );
            Fault::new(it.code, why)
        })
    }

    async fn announce(&self) -> Result<()> {
        // A rule is in the topic before it is in the settings. In this order, a rule that only the settings have is one that has ended.
        let image = self.log.image();
        if self.differences(&image).is_empty() {
            return Ok(());
        }
        self.log.catch_up(WRITE_MAX / 4).await?;
        match self.differences(&image) {
            changes if changes.is_empty() => Ok(()),
            changes => self.log.configure(changes).await,
        }
    }

    fn differences(&self, image: &ClusterImage) -> Vec<NewValue> {
        let (progress, stored) = (self.log.progress.borrow().clone(), image.lost_schema_ids());
        let ids = progress
            .lost_ids
            .iter()
            .filter(|(context, id)| stored.get(*context) < Some(*id));
        let mut changes = Vec::from_iter(
            ids.map(|(context, id)| (format!("{LOST_ID}{context}"), Some(id.to_string()))),
        );
        // Without the topic, no rule ends.
        let has_topic = progress.position.is_some() && self.log.glance().topic().is_some();
        if has_topic && let Validated::Only(topics) = self.topics() {
            let added = topics.iter().filter(|it| !image.is_validated(it));
            changes.extend(added.map(|it| (format!("{VALIDATED}{it}"), Some("true".to_owned()))));
            let ended = image.validated_topics().filter(|it| !topics.contains(*it));
            changes.extend(ended.map(|it| (format!("{VALIDATED}{it}"), None)));
        }
        changes
    }
}
