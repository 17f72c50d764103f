//! Deletes the segments of deleted topics, and reports those of topics that the metadata merely lacks.
//!
//! That is the work of the broker that leads their part of `__remote_log_metadata`, so it also happens if no replica has seen the
//! deletion.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::state::{Step, Tiering, Trouble};
use crate::base::defects::{Defect, has};
use crate::base::{TopicId, TopicPartition};
use crate::limits::REMOTE_SWEEP_ROUNDS;
use crate::metadata::topic_name::REMOTE_LOG_METADATA;
use crate::tier::event::{State, ledger_partition};
use crate::tier::keys::topic_folder;
use crate::tier::remote_log::RemoteLog;
use crate::tier::rules;

/// For each unknown topic with segments, the number of rounds since it was found.
pub(super) type UnknownTopics = BTreeMap<TopicId, u64>;

impl Tiering {
    /// Records the order to delete the segments of deleted topics. This is urgent: a start from a snapshot of the metadata forgets
    /// which topics were deleted.
    pub(super) async fn condemn_deleted_topics(&self) -> Step {
        let condemns_all = has(Defect::UnknownTopicsAreDeleted);
        let has_work = condemns_all || self.hub.image().deleted_topics().next().is_some();
        if !has_work || !self.has_index() {
            return Ok(());
        }
        let mut outcome = self.catch_up_with_all().await;
        let mut partitions = self.without_topic();
        partitions.retain(|it| condemns_all || self.hub.image().was_deleted(it.topic));
        let mut is_store_away = false;
        for partition in partitions {
            outcome = outcome.and(self.condemn(partition, &mut is_store_away).await);
        }
        outcome
    }

    /// Carries out the recorded orders.
    pub(super) async fn clear_deleted_topics(&self, unknown: &mut UnknownTopics) -> Step {
        if !self.has_index() {
            return Ok(());
        }
        let mut outcome = self.catch_up_with_all().await;
        let partitions = self.without_topic();
        let condemned = |remote: &RemoteLog| {
            rules::some_of(remote.unfinished().filter(|it| it.1 == State::Deleting))
        };
        for partition in &partitions {
            outcome = outcome.and(self.delete_as_owner(*partition, condemned).await);
        }
        let others = partitions
            .iter()
            .filter(|it| !self.hub.image().was_deleted(it.topic));
        outcome.and(self.report_unknown(others, unknown).await)
    }

    /// The partitions with segments whose topic is not in the metadata, if this broker leads their records.
    fn without_topic(&self) -> Vec<TopicPartition> {
        let image = self.hub.image();
        let Some(ledger) = image.topic(REMOTE_LOG_METADATA) else {
            return Vec::new();
        };
        let is_led = |id: &TopicPartition| {
            let own = ledger_partition(*id, ledger.partitions.len());
            image.route(ledger, own).is_ok()
        };
        let catalog = self.remote.catalog();
        let all = catalog.partitions().map(|it| it.0);
        all.filter(|it| image.topic_by_id(it.topic).is_none() && is_led(it))
            .collect()
    }

    /// Records that all segments of a partition are to be deleted. Only a wrong store prevents that, not one that is away.
    async fn condemn(&self, partition: TopicPartition, is_store_away: &mut bool) -> Step {
        let copy = self.remote.catalog().of(partition).last_copy().cloned();
        if let Some(copy) = copy.filter(|_| !*is_store_away) {
            match self.check_store_has(&copy).await {
                Err(trouble @ Trouble::WrongStore { .. }) => return Err(trouble),
                checked => *is_store_away = checked.is_err(),
            }
        }
        let mut previous = None;
        loop {
            let segments = {
                let catalog = self.remote.catalog();
                let remote = catalog.of(partition);
                rules::some_of(remote.all().filter(|it| it.1 != State::Deleting))
            };
            let segments = Vec::from_iter(segments.into_iter().map(|it| it.0));
            let Some(first) = segments.first() else {
                return Ok(());
            };
            if previous.replace(first.id) == Some(first.id) {
                return Err(Trouble::lost_record());
            }
            self.record(&segments, State::Deleting).await?;
        }
    }

    /// Reports each topic in its second round, because a broker may learn of a new topic after its segments. Then once a day.
    async fn report_unknown(
        &self,
        partitions: impl Iterator<Item = &TopicPartition>,
        unknown: &mut UnknownTopics,
    ) -> Step {
        let name = |id: &TopicPartition| {
            let catalog = self.remote.catalog();
            let copy = catalog.of(*id).last_copy()?;
            Some((id.topic, copy.topic.clone()))
        };
        let topics: BTreeMap<TopicId, Arc<str>> = partitions.filter_map(name).collect();
        unknown.retain(|id, _| topics.contains_key(id));
        for (id, topic) in topics {
            let rounds = unknown.entry(id).or_default();
            if *rounds % REMOTE_SWEEP_ROUNDS == 1 {
                let folder = topic_folder(&topic, id);
                let list = |reply| self.remote.node.store.list(folder.clone(), reply);
                let segments = self.remote.errands.run(list).await?.len();
                if segments > 0 {
                    tracing::warn!(
                        target: "ringlog::remote", %topic, %folder, segments,
                        "remote storage has segments of a topic that is not in the metadata, and no record says that it was deleted, so \
                         they are kept. If the metadata log was restored from a copy, get the records back with `ringlog restore`. \
                         Delete the folder yourself only if no cluster needs it"
                    );
                }
            }
            *rounds += 1;
        }
        Ok(())
    }
}
