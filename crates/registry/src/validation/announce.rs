//! Copies the names of the validated subjects, and the ids that the registry's topic has lost, into the settings of all brokers. From
//! there they reach the brokers that run no registry, and those that were down and cannot read the topic afterwards.

use std::sync::Arc;

use ringlog_client::admin::settings::NewValue;
use tokio::time::sleep;

use super::Validation;
use crate::base::lock;
use crate::fault::{Fault, Result};
use crate::limits::{ANNOUNCE_DELAY, ANNOUNCE_RETRY_PAUSE, WRITE_MAX};
use crate::metadata::ClusterImage;
use crate::metadata::registry::{LOST_ID, VALIDATED};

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

    /// Succeeds once the cluster's settings tell whether this subject is validated. If a request has decided that, a lost rule ends too.
    pub(crate) async fn announce_subject(&self, subject: &str, is_decided: bool) -> Result<()> {
        let has_rule = (lock(&self.subjects).as_ref()).is_some_and(|it| it.contains(subject));
        if self.log.image().rule_holder(subject).is_some() == has_rule {
            return Ok(());
        }
        let decided = is_decided.then_some(subject);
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
            && let Some(subjects) = lock(&self.subjects).clone()
        {
            // Two registries with the same rule must not take turns as its holder.
            let is_held = |it: &str| {
                let holder = image.rule_holder(it);
                holder.is_some_and(|id| id == registry || image.topic_by_id(id).is_some())
            };
            let added = subjects.iter().filter(|it| !is_held(it));
            changes
                .extend(added.map(|it| (format!("{VALIDATED}{it}"), Some(registry.to_string()))));
            let listed = image
                .validated_topics()
                .flat_map(|it| image.validated_subjects(it));
            let ended = listed.filter(|(subject, holder)| {
                !subjects.contains(subject)
                    && (*holder == registry || decided == Some(subject.as_str()))
            });
            changes.extend(ended.map(|it| (format!("{VALIDATED}{}", it.0), None)));
        }
        changes
    }
}
