//! Copies partitions from their leaders. A shard has one fetcher for each broker that leads some of its partitions. It has
//! one request at a time, with all partitions that are ready and have no seat in a [stream](super::stream).

mod asked;
mod ready;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use futures_lite::future::{or, poll_once};

use crate::base::{
    LeaderEpoch, LogLimit, MonoMs, NodeId, Offset, PartitionIndex, ShardId, TopicPartition,
};
use crate::io::clock;
use crate::io::executor::yield_to_io;
use crate::io::timer::{TaskBell, in_time, sleep};
use crate::kraft::follower_fetch_version;
use crate::limits::{
    ASIDE_CHECK_MS, COPIED_BYTES_PER_TURN, COPIED_PARTITIONS_PER_TURN, FOLLOWER_HURRY_MS,
    FOLLOWER_IDLE_MS_MAX, FOLLOWER_RETRY_MS, FOLLOWER_SAFE_MS_MAX, FOLLOWER_SURVEY_MS,
    SURVEYED_SEATS_MAX,
};
use crate::metadata::ClusterImage;
use crate::node::calls::shard::Follower;
use crate::protocol::ErrorCode;
use crate::protocol::messages::fetch::{FetchPartition, FetchRequest, FetchResponse, ReplicaState};
use crate::quota::Copies;
use crate::replication::last_epoch;
use crate::shard::calls::link::Link;
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::partitions::Partitions;
use crate::shard::replicas::Replication;
use crate::shard::replicas::late::Copied;
use crate::shard::replicas::offsets::{EARLIEST, high_watermarks, leaders_offsets};
use crate::shard::replicas::remote;
use crate::shard::replicas::session::Session;
use crate::shard::replicas::stream::seats::{Returned, Seat, Streams};
use asked::Asked;
use ready::Ready;

pub(super) struct Leader {
    node: NodeId,
    followed: RefCell<BTreeMap<TopicPartition, Followed>>,
    /// The partitions that need a look before the next request: they have come or gone, had an answer, were not ready, or have a quota.
    unsettled: RefCell<Vec<TopicPartition>>,
    /// The partitions that streams have given back. Its bell also rings when a partition is added.
    returned: Rc<Returned>,
    /// Rings when a busy partition arrives that the fetch in flight does not ask for.
    hurry: TaskBell,
    /// True if the last response had no records, so that the fetch in flight is probably waiting for some.
    is_quiet: Cell<bool>,
    /// The session of an abandoned fetch. Kafka keeps it until a request replaces it.
    abandoned: Cell<Session>,
    /// True while the leader cannot be reached. Only the first failure makes it a suspect.
    is_lost: Cell<bool>,
    /// The time of the next look at the partitions that cannot be copied for lack of space.
    stalled_due: Cell<MonoMs>,
}

/// A partition that is copied.
struct Followed {
    hosted: Rc<Hosted>,
    epoch: LeaderEpoch,
    /// It is not fetched before this time, because the leader has refused it.
    not_before: MonoMs,
    /// The last error that was logged. Its repetitions are not.
    failure: Option<(ErrorCode, Offset)>,
    warnings: LogLimit<1, 60_000>,
    /// The leader's core that owns it. Until the leader has said so, this is a guess.
    core: ShardId,
    seat: Option<Seat>,
}

/// Logs one failure for each outage of a leader.
#[derive(Default)]
struct OutageWarning {
    is_logged: bool,
}

impl OutageWarning {
    /// Returns true if a failure should be logged. A leader that shuts down first gives up its partitions, and then closes the
    /// fetch that still waits for them. That failure is harmless, and must not hide a later one.
    fn admit(&mut self, followed_partitions: usize) -> bool {
        followed_partitions > 0 && !std::mem::replace(&mut self.is_logged, true)
    }
}

impl Replication {
    /// Copies a partition from its leader from now on. A negative id means that the partition has no leader.
    pub(crate) fn fetch_from(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        leader: NodeId,
        epoch: LeaderEpoch,
    ) {
        self.stop_fetching(hosted.id);
        if leader.get() < 0 {
            return;
        }
        hosted.health.follow(leader);
        let mut leaders = self.leaders.borrow_mut();
        let leader = leaders.entry(leader).or_insert_with(|| {
            let leader = Rc::new(Leader {
                node: leader,
                followed: RefCell::default(),
                unsettled: RefCell::default(),
                returned: Returned::new(&self.late),
                hurry: TaskBell::default(),
                is_quiet: Cell::new(true),
                abandoned: Cell::default(),
                is_lost: Cell::new(false),
                stalled_due: Cell::default(),
            });
            spawn(leader.clone().run(self.clone()));
            leader
        });
        let followed = Followed {
            hosted: hosted.clone(),
            epoch,
            not_before: MonoMs(0),
            failure: None,
            warnings: LogLimit::default(),
            core: self.likely_core(hosted, leader.node),
            seat: None,
        };
        leader.followed.borrow_mut().insert(hosted.id, followed);
        leader.unsettled.borrow_mut().push(hosted.id);
        leader.returned.bell.ring();
    }

    /// Brokers with the same partitions spread them in the same way. But with adaptive placement, each one follows its own load.
    fn likely_core(&self, hosted: &Hosted, leader: NodeId) -> ShardId {
        let is_adaptive = self.partitions.config().has_adaptive_placement();
        match hosted.health.leader_core.get() {
            Some((node, core)) if node == leader && is_adaptive => core,
            _ => self.hub.id,
        }
    }

    /// Ends a long poll that keeps a partition from being fetched. Its producers would wait for up to `replica.fetch.wait.max.ms`.
    pub(crate) fn hurry(&self, id: TopicPartition) {
        for leader in self.leaders.borrow().values() {
            if leader.is_quiet.get() && leader.followed.borrow().contains_key(&id) {
                leader.hurry.ring();
            }
        }
    }

    /// Ends the copying of a partition.
    pub(crate) fn stop_fetching(&self, id: TopicPartition) {
        for leader in self.leaders.borrow().values() {
            let followed = leader.followed.borrow_mut().remove(&id);
            if let Some(it) = followed {
                (it.hosted.health.leader_core).set(Some((leader.node, it.core)));
                leader.unsettled.borrow_mut().push(id);
            }
        }
    }
}

impl Leader {
    async fn run(self: Rc<Self>, replication: Rc<Replication>) {
        let (mut link, mut ready) = (None::<(Link, Session)>, Ready::default());
        let mut streams = Streams::new(&replication.partitions, self.node, &self.returned);
        let (bell, mut link_end) = (&self.returned.bell, MonoMs(0));
        let mut warning = OutageWarning::default();
        loop {
            if self.returned.is_cut.take() {
                replication.hub.suspect(self.node);
            }
            if self.followed.borrow().is_empty() {
                (link, ready) = (None, Ready::default());
                streams.end();
                bell.rung().await;
            }
            poll_once(self.hurry.rung()).await; // The next request has all partitions that have arrived.
            self.refresh(&replication, &mut ready, &mut streams);
            let stalled = self.stalled();
            if ready.all.is_empty() && stalled.is_empty() {
                // All are streamed, refused, held up by a quota, or wait for their disk.
                let ms = match self.unsettled.borrow().is_empty() {
                    true => FOLLOWER_SURVEY_MS as u64,
                    false => FOLLOWER_RETRY_MS,
                };
                bell.rung_within(Some(Duration::from_millis(ms))).await;
                if let Some((idle, _)) = &mut link
                    && (link_end < clock::now().mono || idle.has_ended().await)
                {
                    link = None;
                }
                continue;
            }
            match self
                .ask(&replication.partitions, &mut link, &mut ready, &stalled)
                .await
            {
                Ok(()) => {
                    self.is_lost.set(false);
                    warning = OutageWarning::default();
                    link_end = clock::now().mono.plus_ms(FOLLOWER_IDLE_MS_MAX);
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => link = None,
                Err(error) => {
                    link = None;
                    if !self.is_lost.replace(true) {
                        replication.hub.suspect(self.node);
                    }
                    if warning.admit(self.followed.borrow().len()) {
                        tracing::warn!(
                            leader = self.node.get(), %error,
                            "cannot copy partitions from their leader: trying again until it answers"
                        );
                    }
                    sleep(Duration::from_millis(FOLLOWER_RETRY_MS)).await;
                }
            }
        }
    }

    /// Brings the list of partitions that can be fetched up to date. Mostly it looks only at those that may have changed.
    fn refresh(&self, replication: &Replication, ready: &mut Ready, streams: &mut Streams) {
        let partitions = &replication.partitions;
        let (now, me) = (clock::now().mono, partitions.config().node_id);
        // Abandoned ones are about to go offline. A fetch until then could bring their partitions back into the ISR.
        let mut closed = partitions.abandoned_directories();
        closed.extend(self.returned.late.full_directories());
        let is_ready = |it: &Followed| {
            let state = it.hosted.state.borrow();
            let is_ready = it.not_before <= now
                && (state.may_fetch() || it.seat.is_some() && state.may_copy())
                && state.leader_epoch() == it.epoch
                && !it.hosted.health.is_resting.get()
                && (closed.is_empty() || !closed.contains(&it.hosted.log_dir().id));
            drop(state);
            if is_ready && partitions.is_held_up(&it.hosted, Copies::FromLeaders, me) {
                it.hosted.continue_whole_copy();
                return false;
            }
            is_ready
        };
        let image = partitions.image();
        let me = as_follower(&image);
        // A partition that a stream has given back gets no new seat before the next survey, so it is fetched in between.
        let is_survey_due = ready.is_survey_due(now);
        let may_seat = is_survey_due && image.serves_streams(self.node);
        if is_survey_due {
            streams.review(now, me);
        }
        let (mut followed, mut ids) = (self.followed.borrow_mut(), self.unsettled.take());
        for (id, core) in self.returned.take() {
            if let Some(it) = followed.get_mut(&id) {
                it.core = core.unwrap_or(it.core);
                ids.push(id);
            }
        }
        if !closed.is_empty() || is_survey_due {
            let (survey, turns) = (
                ready.begin_survey(now),
                followed.len().div_ceil(SURVEYED_SEATS_MAX),
            );
            let is_due = |place: usize| !closed.is_empty() || place % turns == survey % turns;
            let all = followed.iter().enumerate();
            let due = all.filter(|(place, (_, it))| it.seat.is_none() || is_due(*place));
            ids.extend(due.map(|(_, (id, _))| *id));
        }
        // Only these rest, or lose records, without an answer of the leader.
        ids.extend(replication.watched.borrow().keys());
        ids.extend(partitions.storage.unfit.borrow().keys());
        ids.sort_unstable();
        ids.dedup();
        for id in ids {
            let Some(it) = followed.get_mut(&id) else {
                ready.set(id, None);
                continue;
            };
            let had_seat = it.seat.take_if(|seat| !seat.is_held()).is_some();
            let is_ready = is_ready(it);
            if !is_ready {
                it.seat = None;
            } else if may_seat
                && !had_seat
                && it.seat.is_none()
                && it.hosted.state.borrow().may_stream()
            {
                it.seat = streams.seat(&it.hosted, it.core, me);
            }
            let is_fetched = is_ready && it.seat.is_none();
            // The records of other partitions use up its quota, too.
            if !is_ready || is_fetched && partitions.is_limited(&it.hosted, Copies::FromLeaders) {
                self.unsettled.borrow_mut().push(id);
            }
            ready.set(id, is_fetched.then(|| it.asked()));
        }
    }

    /// From time to time, the partitions that do not fetch because their disk is full or damaged. They must still hear which
    /// records the leader has deleted, because that frees their disk.
    fn stalled(&self) -> Vec<Asked> {
        let now = clock::now().mono;
        if now < self.stalled_due.get() {
            return Vec::new();
        }
        self.stalled_due.set(now.plus_ms(ASIDE_CHECK_MS as i64));
        let followed = self.followed.borrow();
        let unseated = followed.values().filter(|it| it.seat.is_none());
        let stalled = unseated.filter(|it| {
            let state = it.hosted.state.borrow();
            let is_stalled = it.hosted.health.is_resting.get() || state.writes().is_out_of_space();
            is_stalled && state.unavailable().is_none()
        });
        stalled.map(Followed::asked).collect()
    }

    async fn ask(
        &self,
        partitions: &Rc<Partitions>,
        link: &mut Option<(Link, Session)>,
        ready: &mut Ready,
        stalled: &[Asked],
    ) -> io::Result<()> {
        let (link, session) = match link {
            Some(link) => link,
            None => {
                let opened = Link::to_broker(&partitions.image(), self.node, "fetcher").await?;
                link.insert((opened, self.abandoned.take()))
            }
        };
        if !ready.all.is_empty() {
            self.fetch(partitions, link, session, ready).await?;
        }
        if !stalled.is_empty() {
            let ids: Vec<_> = stalled.iter().map(|it| (it.id, it.epoch)).collect();
            let image = partitions.image();
            let starts = leaders_offsets(&image, link, &ids, EARLIEST).await?;
            let may_drop = |it: &&Asked| {
                let state = it.hosted.state.borrow();
                // Any other replica may be joining the ISR, with the records that it has reported.
                let info = image.partition(it.id.topic, it.id.partition);
                info.is_some_and(|info| info.is_aside(image.settings().node_id))
                    && (starts.get(&it.id)).is_some_and(|start| state.may_drop_deleted(*start))
            };
            let ids = Vec::from_iter(stalled.iter().filter(may_drop).map(|it| (it.id, it.epoch)));
            let committed = high_watermarks(&image, link, &ids).await?;
            for asked in stalled {
                if let Some(start) = starts.get(&asked.id) {
                    asked.delete_below(partitions, *start, committed.get(&asked.id).copied());
                }
            }
        }
        Ok(())
    }

    async fn fetch(
        &self,
        partitions: &Rc<Partitions>,
        link: &mut Link,
        session: &mut Session,
        ready: &mut Ready,
    ) -> io::Result<()> {
        let image = partitions.image();
        let version = follower_fetch_version(image.metadata_version());
        let wanted = |it: &Asked| wanted_from(&image, &it.hosted, it.epoch, it.offset);
        let (request, is_whole) = ready.request(session, wanted);
        let mut request = follower_request(&image, version, request);
        drop(image);
        // Some may wait for their disk or lose their seat, and should then be fetched soon.
        if ready.all.len() < self.followed.borrow().len() {
            request.max_wait_ms = request.max_wait_ms.min(FOLLOWER_RETRY_MS as i32);
        }
        // The only way to cancel a fetch is to close its connection.
        let abandon = async {
            self.hurry.rung().await;
            sleep(Duration::from_millis(FOLLOWER_HURRY_MS)).await;
            session.restart();
            self.abandoned.set(std::mem::take(session));
            Err(io::ErrorKind::Interrupted.into())
        };
        let answer = or(link.call(version, &request), abandon).await?;
        drop(request);
        let response: FetchResponse<'_> = answer.read()?;
        let error = ErrorCode::from_code(response.error_code);
        if !session.answered(
            error.unwrap_or(ErrorCode::UnknownServerError),
            response.session_id,
        ) {
            return Ok(());
        }
        if response.error_code != 0 {
            return Err(io::Error::other(format!(
                "the leader responded with {error:?}"
            )));
        }
        let mut results = Vec::new();
        for topic in &response.responses {
            results.extend(topic.partitions.iter().map(|data| {
                let (topic, partition) = (topic.topic_id, PartitionIndex(data.partition_index));
                (TopicPartition { topic, partition }, data)
            }));
        }
        self.unsettled
            .borrow_mut()
            .extend(results.iter().map(|it| it.0));
        let (mut unsafe_yet, mut out_of_range) = (Vec::new(), Vec::new());
        let (mut count, mut bytes) = (0, 0);
        self.is_quiet.set(true);
        for &(id, data) in &results {
            let Some(asked) = ready.all.get(&id) else {
                continue;
            };
            if !asked.is_current() {
                session.restart(); // The leader would not repeat the high watermark.
                continue;
            }
            let len = data.records.map_or(0, |it| it.inline().len());
            if len > 0 {
                ready.last_served = Some(id);
                self.is_quiet.set(false);
            }
            match asked.take_in(partitions, data).await {
                Ok(receiver) => unsafe_yet.extend(receiver.map(|safe| Copied {
                    safe,
                    hosted: asked.hosted.clone(),
                    bytes: len,
                })),
                Err((ErrorCode::OffsetOutOfRange, _)) => out_of_range.push(asked),
                Err((error @ ErrorCode::OffsetMovedToTieredStorage, _)) => {
                    remote::join(partitions, &asked.hosted, self.node, asked.epoch);
                    self.pause(asked, error, None);
                }
                Err((error, why)) => self.pause(asked, error, why),
            }
            // The partitions of one turn share a block of the journal.
            (count, bytes) = (count + 1, bytes + len);
            if count == COPIED_PARTITIONS_PER_TURN || bytes >= COPIED_BYTES_PER_TURN {
                (count, bytes) = (0, 0);
                yield_to_io().await;
            }
        }
        if is_whole {
            results.sort_unstable_by_key(|it| it.0);
            let is_quiet = |it: &&Asked| results.binary_search_by_key(&it.id, |it| it.0).is_err();
            for asked in ready.all.values().filter(is_quiet) {
                asked.hosted.continue_whole_copy();
            }
        }
        // A slow disk delays only its own partitions: others are fetched again.
        let all_safe = async {
            while let Some(records) = unsafe_yet.last_mut() {
                (&mut records.safe).await;
                unsafe_yet.pop();
            }
        };
        in_time(FOLLOWER_SAFE_MS_MAX, all_safe).await;
        for records in &unsafe_yet {
            self.returned.late.add(records);
        }
        for asked in out_of_range {
            match asked.find_place(partitions, link).await {
                Ok(true) => {}
                Ok(false) => self.pause(asked, ErrorCode::OffsetOutOfRange, None),
                Err(why) if why.kind() == io::ErrorKind::PermissionDenied => {
                    self.pause(
                        asked,
                        ErrorCode::TopicAuthorizationFailed,
                        Some(why.to_string()),
                    );
                }
                Err(why) => return Err(why),
            }
        }
        Ok(())
    }

    /// Lets a partition rest that cannot be copied now. Just after an election, it is normal that a broker refuses to be the
    /// leader.
    fn pause(&self, asked: &Asked, error: ErrorCode, why: Option<String>) {
        let mut followed = self.followed.borrow_mut();
        let Some(followed) = followed.get_mut(&asked.id) else {
            return;
        };
        followed.not_before = clock::now().mono.plus_ms(FOLLOWER_RETRY_MS as i64);
        let is_usual = matches!(
            error,
            ErrorCode::NotLeaderOrFollower
                | ErrorCode::UnknownLeaderEpoch
                | ErrorCode::FencedLeaderEpoch
                | ErrorCode::UnknownTopicId
                | ErrorCode::UnknownTopicOrPartition
                | ErrorCode::OffsetMovedToTieredStorage
        );
        let failure = Some((error, asked.offset));
        let is_new = !is_usual && followed.failure != failure;
        if is_new && followed.warnings.admit(clock::now().mono).is_some() {
            followed.failure = failure;
            tracing::warn!(
                partition = %asked.hosted.name(), leader = self.node.get(), %error, why,
                "cannot copy the partition from its leader: trying again"
            );
        }
    }
}

impl Followed {
    fn asked(&self) -> Asked {
        Asked {
            id: self.hosted.id,
            hosted: self.hosted.clone(),
            epoch: self.epoch,
            offset: self.hosted.state.borrow().log().log_end_offset(),
        }
    }
}

/// A partition in a request, for the records from an offset on.
pub(super) fn wanted_from(
    image: &ClusterImage,
    hosted: &Hosted,
    epoch: LeaderEpoch,
    offset: Offset,
) -> FetchPartition {
    let state = hosted.state.borrow();
    let last_epoch = last_epoch(state.log().epochs(), offset);
    FetchPartition {
        partition: hosted.id.partition.get(),
        current_leader_epoch: epoch.get(),
        fetch_offset: offset.get(),
        last_fetched_epoch: last_epoch.map_or(-1, |epoch| epoch.get()),
        log_start_offset: state.log().log_start_offset().get(),
        partition_max_bytes: image.settings().follower_limits().partition_bytes_max,
        ..FetchPartition::default()
    }
}

/// This broker as its leaders know it.
fn as_follower(image: &ClusterImage) -> Follower {
    Follower {
        node: image.settings().node_id,
        broker_epoch: image.broker_epoch(),
    }
}

/// Adds this broker's id and limits to a request.
pub(super) fn follower_request(
    image: &ClusterImage,
    version: i16,
    request: FetchRequest<'static>,
) -> FetchRequest<'static> {
    let me = image.settings().node_id.get();
    let limits = image.settings().follower_limits();
    let (replica_id, replica_state) = match version >= 15 {
        true => {
            let state = ReplicaState {
                replica_id: me,
                replica_epoch: image.broker_epoch(),
            };
            (-1, state)
        }
        false => (me, ReplicaState::default()),
    };
    FetchRequest {
        replica_id,
        replica_state,
        min_bytes: 1,
        max_bytes: limits.bytes_max,
        max_wait_ms: limits.wait_ms_max,
        ..request
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_failure_that_affects_partitions_is_logged() {
        let mut warning = OutageWarning::default();
        let logged = [0, 2, 2, 0, 1].map(|partitions| warning.admit(partitions));
        assert_eq!(logged, [false, true, false, false, false]);
    }
}
