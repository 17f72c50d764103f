//! The records of streams groups in `__consumer_offsets`, in Kafka's own format.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use super::group::{Edition, StreamsGroup};
use super::member::{Current, Details, Member, Owned, Target, Task};
use super::topology::{InternalTopic, Subtopology, Topology};
use crate::base::TimestampMs;
use crate::group::maps::map_of;
use crate::group::modern::{Key, MemberState, RecordTypes, Records, write};
use crate::group::records::{ReplayError, read};
use crate::metadata::ClusterImage;
use crate::protocol::EncodeError;
use crate::protocol::messages::streams_group_records as wire;

impl Records for StreamsGroup {
    const TYPES: RecordTypes = RecordTypes {
        group: 17,
        topics: 23,
        pattern: None,
        details: 19,
        targets: 20,
        target: 21,
        current: 22,
    };

    fn replay(&mut self, key: Key, value: Option<&[u8]>) -> Result<(), ReplayError> {
        match (key, value) {
            (Key::Group, Some(value)) => {
                let it: wire::StreamsGroupMetadataValue<'_> = read(value)?;
                self.set_epoch(it.epoch, it.metadata_hash);
                self.own.edition = edition(it);
            }
            (Key::Topics, None) => self.set_topology(None),
            (Key::Topics, Some(value)) => self.set_topology(Some(topology(&read(value)?))),
            (Key::Details(id), Some(value)) => self.set_details(&id, details(&read(value)?)),
            (Key::Targets, Some(value)) => {
                let it: wire::StreamsGroupTargetAssignmentMetadataValue = read(value)?;
                self.set_assigned(it.assignment_epoch, TimestampMs(it.assignment_timestamp));
            }
            (Key::Target(id), Some(value)) => {
                let it: wire::StreamsGroupTargetAssignmentMemberValue<'_> = read(value)?;
                let target = Target {
                    active: target_tasks(&it.active_tasks),
                    standby: target_tasks(&it.standby_tasks),
                };
                self.set_target(&id, Some(target));
            }
            (Key::Current(id), Some(value)) => self.set_current(&id, current(&read(value)?)),
            (key, None) => self.replay_tombstone(key),
            (Key::Pattern(_) | Key::Classic, Some(_)) => {}
        }
        Ok(())
    }

    fn value(&self, key: &Key, _image: &ClusterImage) -> Option<Result<Bytes, EncodeError>> {
        match key {
            Key::Classic | Key::Pattern(_) => None,
            Key::Group => Some(group_value(self)),
            Key::Topics => self.own.topology.as_ref().map(topology_value),
            Key::Targets => Some(write(&wire::StreamsGroupTargetAssignmentMetadataValue {
                assignment_epoch: self.assignment_epoch,
                assignment_timestamp: self.assigned_at.0,
            })),
            Key::Details(id) => self.members.get(id).map(details_value),
            Key::Target(id) => self.targets.get(id).map(target_value),
            Key::Current(id) => self.members.get(id).map(current_value),
        }
    }
}

fn edition(it: wire::StreamsGroupMetadataValue<'_>) -> Edition {
    let configs = it.last_assignment_configs.unwrap_or_default();
    let configs = configs
        .iter()
        .map(|it| (it.key.to_owned(), it.value.to_owned()));
    Edition {
        validated_topology: it.validated_topology_epoch,
        configs: map_of(configs),
        descriptions: [
            it.stored_description_topology_epoch,
            it.failed_description_topology_epoch,
        ],
    }
}

fn group_value(group: &StreamsGroup) -> Result<Bytes, EncodeError> {
    let it = &group.own.edition;
    let configs = it.configs.iter();
    let configs = configs.map(|(key, value)| wire::LastAssignmentConfig { key, value });
    let [stored, failed] = it.descriptions;
    write(&wire::StreamsGroupMetadataValue {
        epoch: group.epoch,
        metadata_hash: group.metadata_hash,
        validated_topology_epoch: it.validated_topology,
        last_assignment_configs: Some(configs.collect()),
        stored_description_topology_epoch: stored,
        failed_description_topology_epoch: failed,
    })
}

fn details(it: &wire::StreamsGroupMemberMetadataValue<'_>) -> Details {
    let owned = |text: Option<&str>| text.map(Arc::from);
    let endpoint = it.user_endpoint.as_ref();
    let tags = it.client_tags.iter();
    Details {
        instance_id: owned(it.instance_id),
        rack_id: owned(it.rack_id),
        client_id: Arc::from(it.client_id),
        client_host: Arc::from(it.client_host),
        rebalance_timeout_ms: it.rebalance_timeout_ms,
        topology_epoch: it.topology_epoch,
        process_id: Arc::from(it.process_id),
        endpoint: endpoint.map(|it| (Arc::from(it.host), it.port)),
        tags: map_of(tags.map(|it| (Arc::from(it.key), Arc::from(it.value)))),
    }
}

fn details_value(member: &Member) -> Result<Bytes, EncodeError> {
    let it = &member.details;
    let endpoint = it.endpoint.as_ref();
    let tags = it.tags.iter();
    write(&wire::StreamsGroupMemberMetadataValue {
        instance_id: it.instance_id.as_deref(),
        rack_id: it.rack_id.as_deref(),
        client_id: &it.client_id,
        client_host: &it.client_host,
        rebalance_timeout_ms: it.rebalance_timeout_ms,
        topology_epoch: it.topology_epoch,
        process_id: &it.process_id,
        user_endpoint: endpoint.map(|(host, port)| wire::Endpoint { host, port: *port }),
        client_tags: tags
            .map(|(key, value)| wire::KeyValue { key, value })
            .collect(),
    })
}

fn target_tasks(tasks: &[wire::TargetTaskIds<'_>]) -> BTreeSet<Task> {
    let of = |it: &wire::TargetTaskIds<'_>| -> Vec<Task> {
        let id: Arc<str> = Arc::from(it.subtopology_id);
        it.partitions
            .iter()
            .map(|index| (Arc::clone(&id), *index))
            .collect()
    };
    tasks.iter().flat_map(of).collect()
}

fn target_value(target: &Target) -> Result<Bytes, EncodeError> {
    fn tasks(tasks: &BTreeSet<Task>) -> Vec<wire::TargetTaskIds<'_>> {
        let ids = |(subtopology_id, partitions)| wire::TargetTaskIds {
            subtopology_id,
            partitions,
        };
        by_subtopology(tasks.iter()).map(ids).collect()
    }
    write(&wire::StreamsGroupTargetAssignmentMemberValue {
        active_tasks: tasks(&target.active),
        standby_tasks: tasks(&target.standby),
        warmup_tasks: Vec::new(),
    })
}

/// The partitions of each subtopology. The tasks are sorted.
fn by_subtopology<'a>(
    tasks: impl Iterator<Item = &'a Task>,
) -> impl Iterator<Item = (&'a str, Vec<i32>)> {
    let mut all: Vec<(&str, Vec<i32>)> = Vec::new();
    for (subtopology, index) in tasks {
        match all.last_mut() {
            Some((last, partitions)) if *last == &**subtopology => partitions.push(*index),
            _ => all.push((subtopology, vec![*index])),
        }
    }
    all.into_iter()
}

fn current(it: &wire::StreamsGroupCurrentMemberAssignmentValue<'_>) -> Current {
    let active = |tasks: &[wire::TaskIds<'_>]| -> BTreeMap<Task, i32> {
        let of = |ids: &wire::TaskIds<'_>| -> Vec<(Task, i32)> {
            let id: Arc<str> = Arc::from(ids.subtopology_id);
            let epochs = ids.assignment_epochs.as_ref();
            let epochs = epochs.filter(|epochs| epochs.len() == ids.partitions.len());
            let epoch = |place: usize| epochs.map_or(it.member_epoch.max(0), |it| it[place]);
            let tasks = ids.partitions.iter().enumerate();
            tasks
                .map(|(place, index)| ((Arc::clone(&id), *index), epoch(place)))
                .collect()
        };
        map_of(tasks.iter().flat_map(of))
    };
    let owned = |of_active: &[wire::TaskIds<'_>], of_standby: &[wire::TaskIds<'_>]| Owned {
        active: active(of_active),
        standby: active(of_standby).into_keys().collect(),
    };
    Current {
        epoch: it.member_epoch,
        previous_epoch: it.previous_member_epoch,
        state: state_of(it.state),
        assigned: owned(&it.active_tasks, &it.standby_tasks),
        revoking: owned(
            &it.active_tasks_pending_revocation,
            &it.standby_tasks_pending_revocation,
        ),
    }
}

fn current_value(member: &Member) -> Result<Bytes, EncodeError> {
    fn active(owned: &Owned) -> Vec<wire::TaskIds<'_>> {
        let mut epochs = owned.active.values().copied();
        let ids =
            by_subtopology(owned.active.keys()).map(|(subtopology_id, partitions)| wire::TaskIds {
                subtopology_id,
                assignment_epochs: Some(epochs.by_ref().take(partitions.len()).collect()),
                partitions,
            });
        ids.collect()
    }
    fn standby(owned: &Owned) -> Vec<wire::TaskIds<'_>> {
        let ids = |(subtopology_id, partitions)| wire::TaskIds {
            subtopology_id,
            partitions,
            assignment_epochs: None,
        };
        by_subtopology(owned.standby.iter()).map(ids).collect()
    }
    let it = &member.current;
    write(&wire::StreamsGroupCurrentMemberAssignmentValue {
        member_epoch: it.epoch,
        previous_member_epoch: it.previous_epoch,
        state: state_code(it.state),
        active_tasks: active(&it.assigned),
        standby_tasks: standby(&it.assigned),
        warmup_tasks: Vec::new(),
        active_tasks_pending_revocation: active(&it.revoking),
        standby_tasks_pending_revocation: standby(&it.revoking),
        warmup_tasks_pending_revocation: Vec::new(),
    })
}

fn texts(names: &[&str]) -> Vec<Arc<str>> {
    names.iter().map(|name| Arc::from(*name)).collect()
}

fn topology(it: &wire::StreamsGroupTopologyValue<'_>) -> Topology {
    let internal = |topics: &[wire::TopicInfo<'_>]| -> Vec<InternalTopic> {
        let topics = topics.iter().map(|it| InternalTopic {
            name: Arc::from(it.name),
            partitions: it.partitions,
            replication_factor: it.replication_factor,
            configs: it
                .topic_configs
                .iter()
                .map(|it| (Arc::from(it.key), Arc::from(it.value)))
                .collect(),
        });
        topics.collect()
    };
    let subtopologies = it.subtopologies.iter().map(|it| {
        let groups = it.copartition_groups.iter().map(|it| {
            [
                it.source_topics.clone(),
                it.source_topic_regex.clone(),
                it.repartition_source_topics.clone(),
            ]
        });
        let subtopology = Subtopology {
            sources: texts(&it.source_topics),
            source_patterns: texts(&it.source_topic_regex),
            changelogs: internal(&it.state_changelog_topics),
            sinks: texts(&it.repartition_sink_topics),
            repartition_sources: internal(&it.repartition_source_topics),
            copartition_groups: groups.collect(),
        };
        (Arc::from(it.subtopology_id), subtopology)
    });
    Topology {
        epoch: it.epoch,
        subtopologies: map_of(subtopologies),
    }
}

pub(super) fn topology_value(it: &Topology) -> Result<Bytes, EncodeError> {
    fn names(texts: &[Arc<str>]) -> Vec<&str> {
        texts.iter().map(|text| &**text).collect()
    }
    fn internal(topics: &[InternalTopic]) -> Vec<wire::TopicInfo<'_>> {
        let topics = topics.iter().map(|it| wire::TopicInfo {
            name: &it.name,
            partitions: it.partitions,
            replication_factor: it.replication_factor,
            topic_configs: it
                .configs
                .iter()
                .map(|(key, value)| wire::TopicConfig { key, value })
                .collect(),
        });
        topics.collect()
    }
    let subtopologies = it.subtopologies.iter().map(|(id, it)| wire::Subtopology {
        subtopology_id: id,
        source_topics: names(&it.sources),
        source_topic_regex: names(&it.source_patterns),
        state_changelog_topics: internal(&it.changelogs),
        repartition_sink_topics: names(&it.sinks),
        repartition_source_topics: internal(&it.repartition_sources),
        copartition_groups: it
            .copartition_groups
            .iter()
            .map(|[sources, patterns, repartition]| wire::CopartitionGroup {
                source_topics: sources.clone(),
                source_topic_regex: patterns.clone(),
                repartition_source_topics: repartition.clone(),
            })
            .collect(),
    });
    write(&wire::StreamsGroupTopologyValue {
        epoch: it.epoch,
        subtopologies: subtopologies.collect(),
    })
}

/// Kafka counts the states of these members from 1, and those of consumers from 0.
fn state_code(state: MemberState) -> i8 {
    state.code().saturating_add(1)
}

/// Earlier releases of Ringlog wrote 0 for a stable member.
fn state_of(code: i8) -> MemberState {
    MemberState::from_code(code.max(1) - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn states_have_kafkas_numbers() {
        use MemberState as M;
        for (state, code) in [
            (M::Stable, 1),
            (M::UnrevokedPartitions, 2),
            (M::UnreleasedPartitions, 3),
            (M::Unknown, 127),
        ] {
            assert_eq!((state_code(state), state_of(code)), (code, state));
        }
    }
}
