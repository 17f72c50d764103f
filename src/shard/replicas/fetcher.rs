//! Copies partitions from their leaders. A shard has one fetcher for each broker that leads some of its partitions. It has
//! one request at a time, with all partitions that are ready.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io;
use std::ops::Bound;
use std::rc::Rc;
use std::time::Duration;

use crate::base::{LeaderEpoch, LogLimit, MonoMs, NodeId, Offset, TopicPartition};
use crate::io::clock;
use crate::io::executor::yield_to_io;
use crate::io::timer::in_time;
use crate::io::timer::{TaskBell, sleep};
use crate::kraft::follower_fetch_version;
use crate::limits::{
    ASIDE_CHECK_MS, FOLLOWER_RESTART_MS_MAX, FOLLOWER_RETRY_MS, FOLLOWER_SAFE_MS_MAX,
};
use crate::log::EpochEnd;
use crate::metadata::ClusterImage;
use crate::partition::Effects;
use crate::protocol::ErrorCode;
use crate::protocol::messages::fetch::{
    FetchPartition, FetchRequest, FetchResponse, PartitionData, ReplicaState,
};
use crate::quota::Copies;
use crate::replication::last_epoch;
use crate::shard::calls::link::{Link, within};
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::partitions::Partitions;
use crate::shard::replicas::Replication;
use crate::shard::replicas::copy::FetchedRecords;
use crate::shard::replicas::offsets::{EARLIEST, LATEST, leaders_offsets};
use crate::shard::replicas::session::Session;

pub(super) struct Leader {
    node: NodeId,
    followed: RefCell<BTreeMap<TopicPartition, Followed>>,
    /// The last partition with records in the last response. The next request begins after it.
    last_served: Cell<Option<TopicPartition>>,
    /// Rings when a partition is added.
    bell: TaskBell,
    /// True while the leader cannot be reached. Only the first failure is logged.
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
}

/// A partition in a request.
struct Asked {
    id: TopicPartition,
    hosted: Rc<Hosted>,
    epoch: LeaderEpoch,
    offset: Offset,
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
                last_served: Cell::default(),
                bell: TaskBell::default(),
                is_lost: Cell::new(false),
                stalled_due: Cell::default(),
            });
            spawn(leader.clone().run(self.partitions.clone()));
            leader
        });
        let followed = Followed {
            hosted: hosted.clone(),
            epoch,
            not_before: MonoMs(0),
            failure: None,
            warnings: LogLimit::default(),
        };
        leader.followed.borrow_mut().insert(hosted.id, followed);
        leader.bell.ring();
    }

    /// Ends the copying of a partition.
    pub(crate) fn stop_fetching(&self, id: TopicPartition) {
        for leader in self.leaders.borrow().values() {
            leader.followed.borrow_mut().remove(&id);
        }
    }
}

impl Leader {
    async fn run(self: Rc<Self>, partitions: Rc<Partitions>) {
        let mut link = None;
        loop {
            if self.followed.borrow().is_empty() {
                link = None;
                self.bell.rung().await;
            }
            let (asked, stalled) = (self.ready(&partitions), self.stalled());
            if asked.is_empty() && stalled.is_empty() {
                // All are refused, held up by a quota, or wait for their disk.
                self.bell
                    .rung_within(Some(Duration::from_millis(FOLLOWER_RETRY_MS)))
                    .await;
                continue;
            }
            match self.ask(&partitions, &mut link, &asked, &stalled).await {
                Ok(()) => self.is_lost.set(false),
                Err(error) => {
                    link = None;
                    if !self.is_lost.replace(true) {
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

    /// The partitions that can be fetched now. The size of a response is limited, so those that had nothing in the last one
    /// come first.
    fn ready(&self, partitions: &Partitions) -> Vec<Asked> {
        let (now, me) = (clock::now().mono, partitions.config().node_id);
        let followed = self.followed.borrow();
        // They are about to go offline. A fetch until then could bring them back into the ISR.
        let failed = partitions.abandoned_directories();
        let ready = in_turn(&followed, self.last_served.get()).filter(|(_, it)| {
            let state = it.hosted.state.borrow();
            let is_ready = it.not_before <= now
                && state.may_fetch()
                && state.leader_epoch() == it.epoch
                && !it.hosted.health.is_resting.get()
                && (failed.is_empty() || !failed.contains(&it.hosted.log_dir().id));
            drop(state);
            if is_ready && partitions.is_held_up(&it.hosted, Copies::FromLeaders, me) {
                it.hosted.continue_whole_copy();
                return false;
            }
            is_ready
        });
        ready.map(|(_, it)| it.asked()).collect()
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
        let stalled = followed.values().filter(|it| {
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
        asked: &[Asked],
        stalled: &[Asked],
    ) -> io::Result<()> {
        let (link, session) = match link {
            Some(link) => link,
            None => {
                let opened = Link::to_broker(&partitions.image(), self.node, "fetcher").await?;
                link.insert((opened, Session::default()))
            }
        };
        if !asked.is_empty() {
            self.fetch(partitions, link, session, asked).await?;
        }
        if !stalled.is_empty() {
            let ids: Vec<_> = stalled.iter().map(|it| (it.id, it.epoch)).collect();
            let starts = leaders_offsets(&partitions.image(), link, &ids, EARLIEST).await?;
            for asked in stalled {
                if let Some(start) = starts.get(&asked.id) {
                    asked.delete_below(partitions, *start);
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
        asked: &[Asked],
    ) -> io::Result<()> {
        let version = follower_fetch_version(partitions.image().metadata_version());
        let mut request = request(partitions, version, session, asked);
        // Some may wait for their disk, and should be fetched as soon as it has answered.
        if asked.len() < self.followed.borrow().len() {
            request.max_wait_ms = request.max_wait_ms.min(FOLLOWER_RETRY_MS as i32);
        }
        let answer = link.call(version, &request).await?;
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
            return Err(io::Error::other(format!("the leader answers {error:?}")));
        }
        let mut results = BTreeMap::new();
        for topic in &response.responses {
            for data in &topic.partitions {
                results.insert((topic.topic_id, data.partition_index), data);
            }
        }
        let (mut unsafe_yet, mut out_of_range) = (Vec::new(), Vec::new());
        for asked in asked {
            let key = (asked.id.topic, asked.id.partition.get());
            let Some(data) = results.get(&key) else {
                asked.hosted.continue_whole_copy();
                continue;
            };
            if !asked.is_current() {
                session.restart(); // The leader would not repeat the high watermark.
                continue;
            }
            if data.records.is_some_and(|it| !it.inline().is_empty()) {
                self.last_served.set(Some(asked.id));
            }
            match asked.take_in(partitions, data).await {
                Ok(receiver) => unsafe_yet.extend(receiver),
                Err((ErrorCode::OffsetOutOfRange, _)) => out_of_range.push(asked),
                Err((error, why)) => self.pause(asked, error, why),
            }
            yield_to_io().await;
        }
        // A slow disk delays only its own partitions: others are fetched again.
        let all_safe = async {
            for receiver in unsafe_yet {
                receiver.await;
            }
            Ok(())
        };
        let _ = within(FOLLOWER_SAFE_MS_MAX, all_safe).await;
        for asked in out_of_range {
            if !asked.find_place(partitions, link).await? {
                self.pause(asked, ErrorCode::OffsetOutOfRange, None);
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
        let is_election = matches!(
            error,
            ErrorCode::NotLeaderOrFollower
                | ErrorCode::UnknownLeaderEpoch
                | ErrorCode::FencedLeaderEpoch
                | ErrorCode::UnknownTopicId
                | ErrorCode::UnknownTopicOrPartition
        );
        let failure = Some((error, asked.offset));
        let is_new = !is_election && followed.failure != failure;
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

/// All entries, beginning after `last`.
fn in_turn<K: Ord + Copy, V>(
    all: &BTreeMap<K, V>,
    last: Option<K>,
) -> impl Iterator<Item = (&K, &V)> {
    let after = last.map_or(Bound::Unbounded, Bound::Excluded);
    let others = last.map(|last| all.range(..=last));
    let after = all.range((after, Bound::Unbounded));
    after.chain(others.into_iter().flatten())
}

/// The request for these partitions.
fn request(
    partitions: &Partitions,
    version: i16,
    session: &mut Session,
    asked: &[Asked],
) -> FetchRequest<'static> {
    let image = partitions.image();
    let wanted = asked.iter().map(|asked| {
        let partition = wanted_from(&image, &asked.hosted, asked.epoch, asked.offset);
        (asked.id.topic, partition)
    });
    follower_request(&image, version, session.request(wanted.collect()))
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

type Safe = crate::shard::calls::oneshot::Receiver<Result<(), ErrorCode>>;

impl Asked {
    /// False if the partition has another role or another end by now.
    fn is_current(&self) -> bool {
        let end = self.hosted.state.borrow().log().log_end_offset();
        end == self.offset && self.is_followed()
    }

    fn is_followed(&self) -> bool {
        let state = self.hosted.state.borrow();
        state.may_fetch() && state.leader_epoch() == self.epoch
    }

    /// DeleteRecords may have moved the start of the leader's log into a batch. A new replica begins at that offset, but it
    /// stores only whole batches. So its empty log moves back to the start of the batch.
    async fn begin_with_batch(&self, partitions: &Rc<Partitions>, fetched: &FetchedRecords<'_>) {
        let Some(first) = fetched.first() else {
            return;
        };
        let (begin, end) = (first.header().base_offset, first.header().next_offset());
        let is_empty = self.hosted.log_start() == self.offset.get();
        if is_empty && (begin < self.offset && self.offset < end) {
            self.hosted.continue_at(partitions, begin);
            let has_moved = || !self.hosted.state.borrow().is_truncating();
            in_time(
                FOLLOWER_RESTART_MS_MAX,
                self.hosted.progress.until(has_moved),
            )
            .await;
        }
    }

    /// Takes the leader's answer. The receiver hears when new records are safe. Refused records come with the reason.
    async fn take_in(
        &self,
        partitions: &Rc<Partitions>,
        data: &PartitionData<'_>,
    ) -> Result<Option<Safe>, (ErrorCode, Option<String>)> {
        match ErrorCode::from_code(data.error_code) {
            Some(ErrorCode::None) => {}
            error => return Err((error.unwrap_or(ErrorCode::UnknownServerError), None)),
        }
        if data.diverging_epoch.epoch >= 0 {
            let end = EpochEnd {
                epoch: LeaderEpoch(data.diverging_epoch.epoch),
                end_offset: Offset(data.diverging_epoch.end_offset),
            };
            self.hosted
                .cut_to_leader(partitions, end, Offset(data.log_start_offset));
            return Ok(None);
        }
        let records = data.records.map_or(&[][..], |records| records.inline());
        partitions.count_copied(&self.hosted, Copies::FromLeaders, records.len() as u64);
        let (committed, start) = (Offset(data.high_watermark), Offset(data.log_start_offset));
        let fetched = self.hosted.check_fetched(records, committed, start);
        let fetched = fetched.map_err(|why| (ErrorCode::CorruptMessage, Some(why.to_string())))?;
        self.begin_with_batch(partitions, &fetched).await;
        if !self.is_followed() {
            return Ok(None);
        }
        if self.hosted.cut_unconfirmed(partitions, &fetched) {
            return Ok(None);
        }
        let copied = self.hosted.copy_from_leader(partitions, &fetched);
        copied.map(Some).map_err(|error| (error.code(), None))
    }

    /// The leader does not have the offset after this log. Continues at the closest one that it has. False if there is
    /// no other one, for instance because the leader does not know the epoch of the last batch.
    async fn find_place(&self, partitions: &Rc<Partitions>, link: &mut Link) -> io::Result<bool> {
        let (image, asked) = (partitions.image(), [(self.id, self.epoch)]);
        let firsts = leaders_offsets(&image, link, &asked, EARLIEST).await?;
        let ends = leaders_offsets(&image, link, &asked, LATEST).await?;
        if let (Some(&first), Some(&end)) = (firsts.get(&self.id), ends.get(&self.id))
            && self.is_current()
        {
            let place = self.offset.clamp(first.min(end), end);
            if place == self.offset {
                return Ok(false);
            }
            self.hosted.continue_at(partitions, place);
        }
        Ok(true)
    }

    /// Takes over the start of the leader's log without a fetch. The next retention pass deletes the segments below it.
    fn delete_below(&self, partitions: &Rc<Partitions>, start: Offset) {
        let (mut state, mut effects) = (self.hosted.state.borrow_mut(), Effects::new());
        if state.leads() || state.leader_epoch() != self.epoch || state.is_truncating() {
            return;
        }
        state.take_over_start(start, &mut effects);
        // Retention leaves the last segment. A truncation removes that one, but needs some space, so it comes second.
        let log = state.log();
        let is_obsolete = log.log_end_offset() < start && log.segments().count() == 1;
        let is_at_rest = state.writes().is_at_rest() || state.has_deferred() && state.is_still();
        let begins_anew = is_obsolete && log.size_bytes() > 0 && is_at_rest;
        drop(state);
        partitions.storage.apply(&self.hosted, &mut effects);
        if begins_anew {
            self.hosted.continue_at(partitions, start);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_partition_has_its_turn() {
        let all: BTreeMap<i32, ()> = (1..=4).map(|id| (id, ())).collect();
        for (last, expected) in [
            (None, [1, 2, 3, 4]),
            (Some(2), [3, 4, 1, 2]),
            (Some(4), [1, 2, 3, 4]),
            (Some(0), [1, 2, 3, 4]),
        ] {
            let order: Vec<i32> = in_turn(&all, last).map(|(id, _)| *id).collect();
            assert_eq!(order, expected, "after {last:?}");
        }
    }
}
