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
            while let Err(fault) = self.announce(None).await {
                tracing::warn!(
                    target: "ringlog::registry", why = fault.message,
                    "the registry cannot tell all brokers which topics are validated, or which schema IDs are lost"
                );
                sleep(ANNOUNCE_RETRY_PAUSE).await;
            }
        }
    }

    /// Succeeds once the cluster's settings tell whether this topic is validated. If a request has decided that, a lost rule ends too.
    pub(crate) async fn announce_topic(&self, topic: &str, is_decided: bool) -> Result<()> {
        if self.log.image().is_validated(topic) == self.topics().has(topic) {
            return Ok(());
        }
        let decided = is_decided.then_some(topic);
        self.announce(decided).await.map_err(|it| {
            let why = format_args!(
                "The config is stored, but not all brokers know of it yet: {}",
                it.message
            );
            Fault::new(it.code, why)
        })
    }

    async fn announce(&self, decided: Option<&str>) -> Result<()> {
        // A rule is in the topic before it is in the settings. In this order, a rule that only the settings have is one that has ended.
        let image = self.log.image();
        if self.differences(&image, decided).is_empty() {
            return Ok(());
        }
        self.log.catch_up(WRITE_MAX / 4).await?;
        match self.differences(&image, decided) {
            changes if changes.is_empty() => Ok(()),
            changes => self.log.configure(changes).await,
        }
    }

    fn differences(&self, image: &ClusterImage, decided: Option<&str>) -> Vec<NewValue> {
        let (progress, stored) = (self.log.progress.borrow().clone(), image.lost_schema_ids());
        let ids = progress
            .lost_ids
            .iter()
            .filter(|(context, id)| stored.get(*context) < Some(*id));
        let mut changes = Vec::from_iter(
            ids.map(|(context, id)| (format!("{LOST_ID}{context}"), Some(id.to_string()))),
        );
        // A rule ends only in the topic that has had it. A new topic may still be waiting for its restore.
        if let Some(registry) = progress.position.and(self.log.glance().topic())
            && let Validated::Only(topics) = self.topics()
        {
            let is_outside = |topic: &str| image.has_rule_outside(topic, registry);
            let added = topics
                .iter()
                .filter(|it| !image.is_validated(it) || is_outside(it));
            changes
                .extend(added.map(|it| (format!("{VALIDATED}{it}"), Some(registry.to_string()))));
            let ended = image.validated_topics().filter(|it| !topics.contains(*it));
            let ended = ended.filter(|it| !is_outside(it) || decided == Some(*it));
            changes.extend(ended.map(|it| (format!("{VALIDATED}{it}"), None)));
        }
        changes
    }
}
