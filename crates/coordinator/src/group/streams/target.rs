//! Computes the tasks that each member should have.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::assignor::{Subject, Tasks, assign};
use super::group::{Edition, NO_TOPOLOGY, StreamsGroup, TARGET_TASK_BYTES};
use super::topology::{ASSIGNMENT_DELAYED, Configured, Status};
use crate::group::consumer::hash::hash_topics;
use crate::group::context::Context;
use crate::group::story::{Cause, Reason};
use crate::group::timers::Timer;
use crate::limits::GROUP_MEMBER_ORDINARY_BYTES;
use crate::metadata::{ClusterImage, StreamsGroupSettings};

impl StreamsGroup {
    /// The group's settings. `follow` must have read them.
    pub(super) fn settings(&self, image: &ClusterImage) -> StreamsGroupSettings {
        match &self.own.settings {
            Some((_, settings)) => settings.clone(),
            None => image.streams_group(&self.id),
        }
    }

    /// Reads the group's settings again, and compares its topology with the topics, if the cluster's metadata has changed.
    pub(super) fn follow(&mut self, image: &ClusterImage) {
        let version = image.version();
        if self
            .own
            .settings
            .as_ref()
            .is_none_or(|(known, _)| *known != version)
        {
            self.own.settings = Some((version, image.streams_group(&self.id)));
            self.own.configured = None;
        }
    }

    /// Compares the topology with the topics, if that is necessary.
    pub(super) fn configure(&mut self, image: &ClusterImage) -> Arc<Configured> {
        let topology = self.own.topology.as_ref();
        let configured = self.own.configured.get_or_insert_with(|| {
            let configured = topology.map(|it| it.configure(image)).unwrap_or_default();
            // Members learn of too many tasks from the status, and operators from the metrics of this check.
            (self.memory.check_record(configured.record_bytes, image)).ok();
            Arc::new(configured)
        });
        Arc::clone(configured)
    }

    /// The settings of the assignment, as Kafka stores them with the epoch.
    fn assignment_configs(&self, image: &ClusterImage) -> BTreeMap<String, String> {
        let replicas = self.settings(image).standby_replicas;
        BTreeMap::from([("num.standby.replicas".to_owned(), replicas.to_string())])
    }

    /// Begins a new epoch if topics or settings have changed, or if it has another cause.
    pub(super) fn update_edition(&mut self, cause: Option<Cause<'_>>, cx: &mut Context<'_>) {
        let topology = self.own.topology.as_ref();
        let topics = topology
            .map(|topology| topology.topics())
            .unwrap_or_default();
        let hash = hash_topics(cx.image, topics.into_iter());
        let new = Edition {
            validated_topology: match topology {
                Some(topology) if self.ready().is_some() => topology.epoch,
                _ => NO_TOPOLOGY,
            },
            configs: self.assignment_configs(cx.image),
            descriptions: self.own.edition.descriptions,
        };
        if cause.is_some() || hash != self.metadata_hash || new != self.own.edition {
            let cause = cause.unwrap_or(Reason::Topics.into());
            cx.log_rebalance(&self.id, self.members.len(), cause);
            self.own.edition = new;
            self.begin_epoch(hash);
        }
    }

    /// Computes new targets if they are older than the group, but not more often than the settings allow.
    pub(super) fn update_targets(&mut self, cx: &Context<'_>) -> Option<Status> {
        let delayed = |why: &str| {
            let detail = format!("Assignment delayed due to the configured {why}.");
            let code = ASSIGNMENT_DELAYED;
            Some(Status { code, detail })
        };
        if cx.timers.is_set(&Timer::Join(Arc::clone(&self.id))) {
            return delayed("initial rebalance delay");
        }
        if self.assignment_epoch >= self.epoch {
            return None;
        }
        let settings = self.settings(cx.image);
        if self.is_too_early(settings.assignment_interval_ms, cx.now.wall) {
            return delayed("assignment interval");
        }
        let configured = self.ready();
        let subtopologies = self.own.topology.iter().flat_map(|it| &it.subtopologies);
        let tasks: Vec<Tasks<'_>> = subtopologies
            .filter_map(|(id, subtopology)| {
                Some(Tasks {
                    subtopology: id,
                    count: *configured?.tasks.get(id)?,
                    has_state: !subtopology.changelogs.is_empty(),
                })
            })
            .collect();
        if !self.has_room_for(&tasks, settings.standby_replicas) {
            return delayed("ringlog.group.members.max.bytes");
        }
        let members = self.members.values().map(|member| Subject {
            process_id: &member.details.process_id,
            owned: &member.current.assigned,
        });
        let members: Vec<Subject<'_>> = members.collect();
        let targets = assign(&members, &tasks, settings.standby_replicas);
        self.set_targets(targets, cx.now.wall);
        None
    }

    /// True if the memory has room for the tasks that the targets lack. A small topology can have a hundred thousand. Those of
    /// an ordinary member need no room, so that they still move when the memory is full.
    fn has_room_for(&self, tasks: &[Tasks<'_>], replicas: usize) -> bool {
        let replicas = replicas.min(self.members.len().saturating_sub(1));
        let copies = |it: &Tasks<'_>| 1 + usize::from(it.has_state) * replicas;
        let all: usize = tasks
            .iter()
            .map(|it| it.count.max(0) as usize * copies(it))
            .sum();
        let more = (all * TARGET_TASK_BYTES).saturating_sub(self.own.target_bytes.bytes());
        more <= GROUP_MEMBER_ORDINARY_BYTES || self.memory.has_spare(more)
    }
}
