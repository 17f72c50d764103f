//! The coordinator of one partition of `__consumer_offsets`: its parts, its timers, and the steps after a completed
//! append. Each request has a file of its own.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::appends::{Appends, OffsetChange, Released, Then, client_error};
use super::config::GroupConfig;
use super::context::Context;
use super::groups::Group;
use super::memory::Memory;
use super::offset_fetch::OffsetFetch;
use super::offsets::Offsets;
use super::pending::Pending;
use super::records::ReplayError;
use super::story::{Reason, Story};
use super::timers::{Timer, Timers};
use super::{Effects, Request, Response};
use crate::base::{MonoMs, Now, PartitionIndex, ProducerId};
use crate::coordinator::{AppendId, Effect, Machine, ReplyToken, TopicIds};
use crate::limits;
use crate::metadata::ClusterImage;
use crate::protocol::ErrorCode;
use crate::quota::budget::Payer;

/// The partition of `__consumer_offsets` that a group belongs to: the absolute value of Java's `String.hashCode` of the id,
/// modulo the number of partitions. The smallest integer has no absolute value, and counts as 0 (Kafka's `Utils.abs`).
pub fn partition_for(group_id: &str, partitions: i32) -> PartitionIndex {
    let hash = group_id.encode_utf16().fold(0i32, |hash, unit| {
        hash.wrapping_mul(31).wrapping_add(i32::from(unit))
    });
    PartitionIndex(hash.checked_abs().unwrap_or(0) % partitions.max(1))
}

/// The progress of the [clean-up](super::cleanup).
#[derive(Debug, Default)]
pub(super) struct Cleanup {
    /// The last visited group. `None` between two passes.
    pub(super) after: Option<Arc<str>>,
    /// The time when the last pass began.
    pub(super) begun: Option<MonoMs>,
    /// True if this pass is a retention check.
    pub(super) is_retention_check: bool,
    pub(super) next_retention_check: MonoMs,
    /// Topics were deleted during this pass, so another one must follow soon.
    pub(super) is_wanted_again: bool,
    /// The time by which offsets expire, if the driver has told it.
    pub(super) clock: Option<Now>,
}

/// The groups and offsets of one partition of `__consumer_offsets`.
///
/// Membership changes in memory at once. Replies wait for the log in the same cases as in Kafka. Committed offsets
/// become visible when their records are durable.
#[derive(Debug)]
pub struct Coordinator {
    config: GroupConfig,
    /// The topics, and the settings of groups.
    pub(super) image: Arc<ClusterImage>,
    pub(super) groups: BTreeMap<Arc<str>, Group>,
    pub(super) offsets: Offsets,
    pub(super) pending: Pending,
    pub(super) timers: Timers,
    pub(super) appends: Appends,
    pub(super) cleanup: Cleanup,
    story: Story,
    pub(super) memory: Memory,
}

impl Machine for Coordinator {
    type Request = Request;
    type Response = Response;
    type ReplayError = ReplayError;

    const SERVES: &'static str = "consumer groups";

    fn on_image(&mut self, image: &Arc<ClusterImage>) {
        if !Arc::ptr_eq(&self.image, image) {
            self.image = Arc::clone(image);
        }
    }

    fn on_clock(&mut self, clock: fn(i64) -> Now) {
        self.cleanup.clock = Some(clock(self.config().offsets_retention_ms));
    }

    fn on_payer(&mut self, payer: Payer) {
        self.memory.set_client(payer);
    }

    fn replay(
        &mut self,
        key: &[u8],
        value: Option<&[u8]>,
        topic_ids: TopicIds<'_>,
    ) -> Result<(), ReplayError> {
        self.replay_record(key, value, topic_ids)
    }

    fn replay_open(
        &mut self,
        producer: ProducerId,
        key: &[u8],
        value: Option<&[u8]>,
        topic_ids: TopicIds<'_>,
    ) -> Result<(), ReplayError> {
        self.replay_pending(producer, key, value, topic_ids)
    }

    fn replay_end(&mut self, producer: ProducerId, committed: bool) {
        self.on_marker(producer, committed);
    }

    fn on_loaded(&mut self, now: Now, out: &mut Effects) {
        self.begin(now, out);
    }

    fn on_request(&mut self, now: Now, request: Request, token: ReplyToken, out: &mut Effects) {
        self.handle(now, request, token, out);
    }

    fn on_appended(
        &mut self,
        now: Now,
        append_id: AppendId,
        result: Result<(), ErrorCode>,
        out: &mut Effects,
    ) {
        self.appends.report(append_id, result);
        while let Some((append_id, in_flight, result)) = self.appends.pop_reported() {
            if result.is_ok() {
                for change in in_flight.offsets {
                    let partition = (Arc::clone(&change.topic), change.partition);
                    self.pending.supersede(&change.group, &partition, append_id);
                    self.apply(change);
                }
            } else if let Some(producer) = in_flight.producer {
                self.pending.forget(producer, append_id);
            }
            if let (Err(error), Some((group, keys))) = (result, in_flight.of_group) {
                self.appends.fail_behind(&group, client_error(error), out);
                if let Some(group) = self.groups.get_mut(&group) {
                    group.write_again(keys);
                }
            }
            if let (Err(_), Some(group)) = (result, in_flight.downgraded) {
                self.undo_downgrade(now, *group, out);
            }
            self.follow_up(now, append_id, in_flight.then, result, out);
            for group in in_flight.removed {
                // Earlier tombstones of its offsets may have failed. The next clean-up then finds the offsets by their
                // group.
                if result.is_err() || self.offsets.has_group(group.id()) {
                    self.restore(group);
                }
            }
        }
        while let Some((token, released)) = self.appends.next_released() {
            match released {
                Released::Fetch(fetch) => self.answer_fetch(fetch, token, out),
                Released::Reply(_, response) => out.push(Effect::reply(token, response)),
            }
        }
    }

    fn next_deadline(&self) -> Option<MonoMs> {
        self.timers.next_deadline()
    }

    fn on_timer(&mut self, now: Now, topic_ids: TopicIds<'_>, out: &mut Effects) {
        for timer in self.timers.due(now.mono, limits::GROUP_TIMERS_PER_STEP) {
            if self.timers.take_due(&timer, now.mono) {
                // One step of a search takes as long as all other timers together.
                let is_search = matches!(timer, Timer::Patterns(_));
                self.on_due(now, timer, topic_ids, out);
                if is_search {
                    break;
                }
            }
        }
    }

    fn on_topics_deleted(&mut self, now: Now) {
        self.schedule_cleanup_soon(now);
    }

    fn on_shutdown(&mut self, now: Now, topic_ids: TopicIds<'_>, out: &mut Effects) {
        self.finish_cleanup(now, topic_ids, out);
    }

    fn on_unloaded(&mut self, out: &mut Effects) {
        for group in std::mem::take(&mut self.groups).values_mut() {
            group.fail_parked(ErrorCode::NotCoordinator, out);
        }
        self.appends.fail_all(ErrorCode::NotCoordinator, out);
        self.offsets = Offsets::new(&self.memory);
        self.pending = Pending::new(&self.memory);
        self.timers.clear();
    }
}

impl Coordinator {
    /// An empty coordinator. All coordinators of a shard get clones of one `memory`, so they share its limits.
    pub fn new(config: GroupConfig, memory: Memory) -> Coordinator {
        Coordinator {
            config,
            image: Arc::new(ClusterImage::empty(Arc::default())),
            groups: BTreeMap::new(),
            offsets: Offsets::new(&memory),
            pending: Pending::new(&memory),
            timers: Timers::default(),
            appends: Appends::default(),
            cleanup: Cleanup::default(),
            story: Story::default(),
            memory,
        }
    }

    pub(super) fn config(&self) -> &GroupConfig {
        &self.config
    }

    /// The groups, and the context for their changes.
    pub(super) fn split<'a>(
        &'a mut self,
        now: Now,
        out: &'a mut Effects,
    ) -> (&'a mut BTreeMap<Arc<str>, Group>, Context<'a>) {
        let cx = Context {
            now,
            config: &self.config,
            image: &self.image,
            timers: &mut self.timers,
            appends: &mut self.appends,
            story: &mut self.story,
            out,
        };
        (&mut self.groups, cx)
    }

    /// Handles OffsetFetch for one group. If it requests stable offsets, it waits for unfinished appends. Kafka accepts
    /// the empty group id here.
    pub(super) fn fetch_offsets(
        &mut self,
        _now: Now,
        request: OffsetFetch,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        if let Some(group) = self.groups.get(request.group_id.as_str())
            && let Err(error) =
                group.check_fetch(request.member_id.as_deref(), request.member_epoch)
        {
            out.push(Effect::refuse(token, error));
            return;
        }
        let request = match request.require_stable {
            true => self.appends.park_fetch(token, request),
            false => Some(request),
        };
        if let Some(request) = request {
            self.answer_fetch(request, token, out);
        }
    }

    fn answer_fetch(&self, request: OffsetFetch, token: ReplyToken, out: &mut Effects) {
        let group_id = request.group_id.clone();
        let is_unstable = request.require_stable && self.pending.has_group(&group_id);
        let mut fetched = self.offsets.fetch(request);
        if is_unstable {
            self.pending.refuse_unstable(&group_id, &mut fetched);
        }
        out.push(Effect::reply(token, Response::OffsetFetch(fetched)));
    }

    fn on_due(&mut self, now: Now, timer: Timer, topic_ids: TopicIds<'_>, out: &mut Effects) {
        let (groups, mut cx) = self.split(now, out);
        let reason = match timer {
            Timer::Rebalance { .. } => Reason::DidNotRevoke,
            _ => Reason::SessionEnded,
        };
        match timer {
            Timer::Session { group, member } | Timer::Rebalance { group, member } => {
                match groups.get_mut(&group) {
                    Some(Group::Classic(group)) => return group.on_session_timer(&member, &mut cx),
                    Some(Group::Consumer(group)) => group.expel(&member, reason, &mut cx),
                    Some(Group::Streams(group)) => group.expel(&member, reason, &mut cx),
                    Some(Group::Share(group)) => group.expel(&member, reason, &mut cx),
                    None => return,
                }
                self.write_or_downgrade(now, &group, None, out);
            }
            Timer::Patterns(group) => {
                if let Some(Group::Consumer(group)) = groups.get_mut(&group) {
                    group.on_search_timer(&mut cx);
                }
                self.write_group(&group, None, out);
            }
            Timer::Join(group) => match groups.get_mut(&group) {
                Some(Group::Classic(group)) => group.on_join_timer(&mut cx),
                Some(Group::Streams(streams)) => {
                    streams.on_join_timer(&cx);
                    self.write_group(&group, None, out);
                }
                Some(Group::Consumer(_) | Group::Share(_)) | None => {}
            },
            Timer::Sync(group) => {
                if let Some(Group::Classic(group)) = groups.get_mut(&group) {
                    group.on_sync_timer(&mut cx);
                }
            }
            Timer::Cleanup => self.clean_up(now, topic_ids, out),
        }
    }

    pub(super) fn schedule_cleanup(&mut self, at: MonoMs) {
        self.timers.schedule(Timer::Cleanup, at);
    }

    pub(super) fn cleanup_deadline(&self) -> Option<MonoMs> {
        self.timers.deadline(&Timer::Cleanup)
    }

    fn follow_up(
        &mut self,
        now: Now,
        append_id: AppendId,
        then: Then,
        result: Result<(), ErrorCode>,
        out: &mut Effects,
    ) {
        match then {
            Then::Nothing => {}
            Then::Reply(token, response) => {
                let response = result.map(|()| response).map_err(client_error);
                out.push(Effect::Reply { token, response });
            }
            Then::CreateGroup { group } => {
                self.on_group_created(append_id, &group, result, out);
            }
            Then::StoreAssignment { group, assignments } => {
                let stored = (group, assignments);
                self.on_assignment_stored(now, append_id, stored, result, out);
            }
            Then::ReplaceStaticMember(replacement) => {
                self.on_static_member_replaced(now, *replacement, result, out);
            }
        }
    }

    /// Applies a durable offset. A commit to an unknown group creates a group without members, unless the group was
    /// removed after the commit.
    pub(super) fn apply(&mut self, change: OffsetChange) {
        let OffsetChange {
            group,
            topic,
            partition,
            value,
            payer,
        } = change;
        let Some(value) = value else {
            self.offsets.remove(&group, &topic, partition);
            return;
        };
        if !self.groups.contains_key(&group) && !self.appends.is_removing(&group) {
            let simple = Group::empty(&group, Some(value.commit_timestamp), &self.memory);
            self.groups.insert(Arc::clone(&group), simple);
        }
        self.offsets.insert(group, topic, partition, value, &payer);
    }

    /// A removal could not be written, so the group returns, unless a new one has its id.
    fn restore(&mut self, group: Group) {
        self.groups.entry(Arc::clone(group.id())).or_insert(group);
    }

    /// Panics unless the state is consistent.
    pub fn invariants(&self) {
        self.timers.invariants();
        self.offsets.invariants();
        self.pending.invariants();
        for (id, group) in &self.groups {
            assert_eq!(id, group.id());
            group.invariants();
        }
    }

    /// Panics unless every waiting request has a timer that ends its wait. This holds once the partition is loaded.
    pub fn liveness_invariants(&self) {
        for group in self.groups.values() {
            group.liveness_invariants(&self.timers);
        }
    }
}
