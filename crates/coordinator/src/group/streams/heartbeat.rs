//! StreamsGroupHeartbeat (key 88): a member joins with its topology, reports its tasks, and learns which tasks it should have
//! (KIP-1071). The checks are in Kafka's order.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::group::StreamsGroup;
use super::member::{Details, Member, Owned, Task, TaskOffsets};
use super::records::topology_value;
use super::requests::{Endpoint, StreamsHeard, StreamsHeartbeat};
use super::topology::{SHUTDOWN_APPLICATION, STALE_TOPOLOGY, Status, Topology};
use crate::base::Now;
use crate::coordinator::ReplyToken;
use crate::group::context::Context;
use crate::group::coordinator::Coordinator;
use crate::group::maps::map_of;
use crate::group::modern::{Claim, EPOCH_LEFT_FOR_A_MOMENT, Refusal};
use crate::group::sizes::record_bytes_max;
use crate::group::story::Reason;
use crate::group::timers::Timer;
use crate::group::{Effects, Response};
use crate::metadata::ClusterImage;
use crate::protocol::ErrorCode;

impl Coordinator {
    /// Handles StreamsGroupHeartbeat. The reply waits until all changes of the group are durable.
    pub(crate) fn streams_heartbeat(
        &mut self,
        now: Now,
        request: StreamsHeartbeat,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let claim = claim(&request);
        let beat = |group: &mut StreamsGroup, cx: &mut Context<'_>| {
            if !claim.is_leaving() {
                return group.beat(&request, cx);
            }
            group.note_shutdown(&request, claim.member_id);
            let left = group.leave(claim, cx);
            group.end_shutdown();
            Ok(StreamsHeard {
                member_id: left?,
                member_epoch: claim.epoch,
                acceptable_recovery_lag: -1,
                ..StreamsHeard::default()
            })
        };
        self.modern_heartbeat(now, claim, beat, Response::StreamsHeartbeat, token, out);
    }
}

fn claim(request: &StreamsHeartbeat) -> Claim<'_> {
    Claim {
        group_id: &request.group_id,
        member_id: &request.member_id,
        instance_id: request.instance_id.as_deref(),
        epoch: request.member_epoch,
    }
}

impl StreamsGroup {
    fn beat(
        &mut self,
        request: &StreamsHeartbeat,
        cx: &mut Context<'_>,
    ) -> Result<StreamsHeard, Refusal> {
        self.follow(cx.image);
        let (settings, claim) = (self.settings(cx.image), claim(request));
        if claim.is_joining() {
            self.check_size(claim.member_id, claim.instance_id, settings.members_max)?;
        }
        let reported = request.owned.as_ref();
        let owns_nothing = reported.is_some_and(|it| it.iter().all(Vec::is_empty));
        let owns_only = |owned: &Owned| reported.is_some_and(|it| owned.includes(it));
        let sender = self.identify(claim, owns_nothing, owns_only)?;
        let known = self
            .members
            .get(sender.replaces.as_ref().unwrap_or(&sender.id));
        let is_behind = known.is_none_or(|member| member.current.epoch != request.member_epoch);
        let before = known.map(|member| member.details.clone());
        let details = updated(before.clone(), request);
        let new_topology = self.check_topology(request.topology.as_ref())?;
        self.check_tasks(request)?;
        let offsets = task_offsets(request)?;
        let topology = request.topology.as_ref().filter(|_| new_topology);
        self.check_memory(known, &details, topology, cx.image)?;
        if self.members.is_empty() {
            self.delay_first_assignment(cx);
        }
        if let Some(replaced) = &sender.replaces {
            self.replace(replaced, &sender.id, cx.timers);
        }
        let is_changed = before.as_ref() != Some(&details);
        let has_new_endpoint =
            before.as_ref().and_then(|it| it.endpoint.as_ref()) != details.endpoint.as_ref();
        let needs_epoch =
            is_changed && (details.instance_id.is_none() || is_relevant(before.as_ref(), &details));
        if is_changed {
            self.set_details(&sender.id, details);
        }
        if let Some(member) = self.members.get_mut(&sender.id) {
            member.note_offsets(offsets, &self.memory);
        }
        if new_topology {
            self.set_topology(request.topology.clone());
        }
        let has_news = self.own.configured.is_none();
        let configured = self.configure(cx.image);
        if needs_epoch || has_news {
            let reason = before.as_ref().map_or(Reason::Joined, |_| Reason::Changed);
            let cause = reason.by(&sender.id).of_client(&request.client_id);
            self.update_edition(needs_epoch.then_some(cause), cx);
        }
        let delayed = self.update_targets(cx);
        let has_changed = self.take_step(&sender.id, |it, member| it.next(member, reported), cx);
        cx.schedule(self.session_timer(&sender.id), settings.session_timeout_ms);
        self.note_shutdown(request, &sender.id);
        let member = self.members.get(&sender.id);
        let has_endpoint = member.is_some_and(|member| member.details.endpoint.is_some());
        self.own.endpoint_epoch += i32::from(has_new_endpoint || (has_changed && has_endpoint));
        let wants_tasks = self.members.get_mut(&sender.id).is_some_and(|member| {
            let assigned = &member.current.assigned;
            let is_reported = reported.map(|owned| {
                assigned.includes(owned) && owned[0].len() + owned[1].len() == assigned.len()
            });
            let has_missed = is_behind || is_reported == Some(false);
            let (now, interval_ms) = (cx.now.mono, settings.heartbeat_interval_ms);
            member
                .repeat
                .is_due(has_changed || has_missed, is_reported, now, interval_ms)
        });
        let member = self.member(&sender.id)?;
        let mut status: Vec<Status> = self.stale_topology(&member.details).into_iter().collect();
        let can_describe = request.can_describe && self.stale_topology(&member.details).is_none();
        status.extend(delayed);
        status.extend(configured.problem.clone());
        status.extend(self.shutdown());
        Ok(StreamsHeard {
            member_epoch: member.current.epoch,
            heartbeat_interval_ms: settings.heartbeat_interval_ms,
            task_offset_interval_ms: settings.task_offset_interval_ms,
            acceptable_recovery_lag: settings.acceptable_recovery_lag,
            status,
            tasks: wants_tasks.then(|| tasks(&member.current.assigned)),
            endpoint_epoch: self.own.endpoint_epoch,
            endpoints: (request.endpoint_epoch != self.own.endpoint_epoch)
                .then(|| self.endpoints(cx.image)),
            missing: configured.missing.clone(),
            wants_description: can_describe && self.own.description.ask(cx.now.mono),
            member_id: sender.id,
        })
    }

    /// Compares the topology of a member that joins with that of the group. Returns true if the group has none yet.
    fn check_topology(&self, theirs: Option<&Topology>) -> Result<bool, Refusal> {
        match (&self.own.topology, theirs) {
            (Some(ours), Some(theirs)) if theirs.epoch >= ours.epoch && theirs != ours => {
                let message = "Topology updates are not supported yet.";
                Err(Refusal::new(ErrorCode::InvalidRequest, message))
            }
            (None, Some(_)) => Ok(true),
            _ => Ok(false),
        }
    }

    /// Checks the memory for a member's details, and for the topology if the group has none yet.
    fn check_memory(
        &self,
        known: Option<&Member>,
        details: &Details,
        topology: Option<&Topology>,
        image: &ClusterImage,
    ) -> Result<(), Refusal> {
        if let Some(topology) = topology {
            let bytes = topology_value(topology).map_or(usize::MAX, |value| value.len());
            if self.memory.check_record(bytes, image).is_err() {
                let message = format!(
                    "The topology needs a record of {bytes} bytes, but max.message.bytes of __consumer_offsets allows {}.",
                    record_bytes_max(image)
                );
                return Err(Refusal::new(ErrorCode::StreamsInvalidTopology, message));
            }
        } else if known.is_some_and(|member| member.details == *details) {
            return Ok(());
        }
        let (before, after) = (known.map_or(0, |it| it.details.bytes()), details.bytes());
        let shared = topology.map_or(0, Topology::bytes);
        // The record of the details is smaller than their memory.
        let checked = self.memory.check_record(after, image);
        let checked = checked.and_then(|()| self.memory.check_beside(before, after, shared));
        checked.map_err(Refusal::no_memory)
    }

    /// Checks that the reported tasks exist.
    fn check_tasks(&self, request: &StreamsHeartbeat) -> Result<(), Refusal> {
        let Some(configured) = self.ready() else {
            return Ok(());
        };
        for (id, partition) in request.owned.iter().flatten().flatten() {
            let message = match configured.tasks.get(id) {
                None => format!("Subtopology {id} does not exist in the topology."),
                Some(count) if !(0..*count).contains(partition) => format!(
                    "Task {partition} for subtopology {id} is invalid. Number of tasks for this subtopology: {count}"
                ),
                Some(_) => continue,
            };
            return Err(Refusal::new(ErrorCode::InvalidRequest, message));
        }
        Ok(())
    }

    /// The first member of a group waits for more, so that tasks do not move at once.
    fn delay_first_assignment(&self, cx: &mut Context<'_>) {
        let timer = Timer::Join(Arc::clone(&self.id));
        let delay_ms = self.settings(cx.image).initial_rebalance_delay_ms;
        if delay_ms > 0 && !cx.timers.is_set(&timer) {
            cx.schedule(timer, delay_ms);
        }
    }

    /// The first assignment of the group no longer waits.
    pub(crate) fn on_join_timer(&mut self, cx: &Context<'_>) {
        if !self.members.is_empty() {
            self.follow(cx.image);
            self.configure(cx.image);
            self.update_targets(cx);
        }
    }

    fn stale_topology(&self, details: &Details) -> Option<Status> {
        let (theirs, ours) = (details.topology_epoch, self.own.topology.as_ref()?.epoch);
        (theirs < ours).then(|| Status {
            code: STALE_TOPOLOGY,
            detail: format!(
                "The member's topology epoch {theirs} is behind the group's topology epoch {ours}."
            ),
        })
    }

    /// The first member that asks is the one whose log has the cause.
    fn note_shutdown(&mut self, request: &StreamsHeartbeat, member_id: &str) {
        if request.shuts_down {
            let by = &mut self.own.shut_down_by;
            by.get_or_insert_with(|| member_id.into());
        }
    }

    /// The next run of the application must not get the request. Static members stay in the group between two runs.
    pub(super) fn end_shutdown(&mut self) {
        let mut epochs = self.members.values().map(|member| member.current.epoch);
        if self.own.shut_down_by.is_some() && epochs.all(|it| it == EPOCH_LEFT_FOR_A_MOMENT) {
            self.own.shut_down_by = None;
        }
    }

    fn shutdown(&self) -> Option<Status> {
        let member = self.own.shut_down_by.as_ref()?;
        Some(Status {
            code: SHUTDOWN_APPLICATION,
            detail: format!(
                "Streams group member {member} encountered a fatal error and requested a shutdown for the entire \
                 application."
            ),
        })
    }

    /// The addresses of all members, with the partitions that their tasks read.
    fn endpoints(&self, image: &ClusterImage) -> Vec<Endpoint> {
        let members = self.members.values().filter_map(|member| {
            let active: BTreeSet<&Task> = member.current.assigned.active.keys().collect();
            let standby = member.current.assigned.standby.iter().collect();
            Some(Endpoint {
                address: member.details.endpoint.clone()?,
                active: self.partitions(&active, image),
                standby: self.partitions(&standby, image),
            })
        });
        members.collect()
    }

    fn partitions(
        &self,
        tasks: &BTreeSet<&Task>,
        image: &ClusterImage,
    ) -> BTreeMap<Arc<str>, Vec<i32>> {
        let mut partitions: BTreeMap<Arc<str>, Vec<i32>> = BTreeMap::new();
        for (subtopology, index) in tasks {
            let subtopologies = self.own.topology.as_ref().map(|it| &it.subtopologies);
            let subtopology = subtopologies.and_then(|it| it.get(subtopology));
            for topic in subtopology.into_iter().flat_map(|it| it.inputs()) {
                let count = image.topic(topic).map_or(0, |topic| topic.partitions.len());
                if usize::try_from(*index).is_ok_and(|index| index < count) {
                    partitions
                        .entry(Arc::clone(topic))
                        .or_default()
                        .push(*index);
                }
            }
        }
        partitions
    }
}

fn tasks(owned: &Owned) -> [Vec<Task>; 2] {
    let active = owned.active.keys().cloned();
    [active.collect(), owned.standby.iter().cloned().collect()]
}

/// The offsets and the end offsets in a heartbeat.
fn task_offsets(request: &StreamsHeartbeat) -> Result<[Option<TaskOffsets>; 2], Refusal> {
    let by_task = |reported: &Vec<(Task, i64)>| {
        let mut offsets = TaskOffsets::new();
        for (task @ (id, partition), offset) in reported {
            if offsets.insert(task.clone(), *offset).is_some() {
                let message = format!(
                    "Task offsets contain a duplicate entry for subtopology {id} and partition {partition}."
                );
                return Err(Refusal::new(ErrorCode::InvalidRequest, message));
            }
        }
        Ok(offsets)
    };
    let [offsets, ends] = request
        .offsets
        .each_ref()
        .map(|it| it.as_ref().map(by_task));
    Ok([offsets.transpose()?, ends.transpose()?])
}

/// True if a change of a static member needs a new assignment.
fn is_relevant(before: Option<&Details>, after: &Details) -> bool {
    before.is_none_or(|before| {
        before.topology_epoch != after.topology_epoch
            || before.rack_id != after.rack_id
            || before.tags != after.tags
            || before.process_id != after.process_id
    })
}

fn updated(known: Option<Details>, request: &StreamsHeartbeat) -> Details {
    let before = known.unwrap_or_default();
    let text = |new: &Option<String>| new.as_deref().map(Arc::from);
    let endpoint = request.endpoint.as_ref();
    let endpoint = endpoint.map(|(host, port)| (Arc::from(host.as_str()), *port));
    let tags = request.tags.as_ref().map(|tags| {
        let tags = tags.iter();
        map_of(tags.map(|(key, value)| (Arc::from(key.as_str()), Arc::from(value.as_str()))))
    });
    Details {
        instance_id: text(&request.instance_id).or(before.instance_id),
        rack_id: text(&request.rack_id).or(before.rack_id),
        client_id: Arc::from(request.client_id.as_str()),
        client_host: Arc::from(request.client_host.as_str()),
        rebalance_timeout_ms: request
            .rebalance_timeout_ms
            .unwrap_or(before.rebalance_timeout_ms),
        topology_epoch: request
            .topology
            .as_ref()
            .map_or(before.topology_epoch, |topology| topology.epoch),
        process_id: text(&request.process_id).unwrap_or(before.process_id),
        endpoint: match request.member_epoch {
            0 => endpoint,
            _ => endpoint.or(before.endpoint),
        },
        tags: tags.unwrap_or(before.tags),
    }
}
