//! The leader's view of a partition's followers.

use crate::base::defects::{Defect, has};
use crate::base::{MonoMs, NodeId, Offset};

/// A replica on another node, according to the cluster's metadata.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Replica {
    pub node: NodeId,
    /// The epoch of the node's registration. `None` while the node is fenced or shuts down, or the replica is offline. It
    /// then does not belong in the ISR.
    pub broker_epoch: Option<i64>,
    /// True if it is in the ISR.
    pub in_sync: bool,
}

/// The other replicas of a partition. A partition with one replica has none.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Replicas {
    /// The number of changes of the partition, as counted by the controller.
    pub partition_epoch: i32,
    /// True if this node's replica is in the ISR.
    pub is_in_sync: bool,
    pub others: Vec<Replica>,
}

/// The settings that the ISR follows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// `min.insync.replicas`, at most the number of replicas.
    pub min_insync_replicas: usize,
    /// `replica.lag.time.max.ms`.
    pub lag_ms_max: i64,
}

/// A follower's fetch. It says that the follower has everything below `log_end`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FollowerFetch {
    pub node: NodeId,
    /// The epoch of the node's registration, or -1 from a release that does not send it.
    pub broker_epoch: i64,
    /// The fetch offset.
    pub log_end: Offset,
    /// The offset up to which the follower's records are safe, if it gets more without waiting for that. Kafka's Fetch has no such
    /// field, so only a stream tells it.
    pub synced_end: Option<Offset>,
    /// The start of the follower's log.
    pub log_start: Offset,
}

/// An ISR for the controller to confirm. The leader itself belongs to it, too.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Proposal {
    /// The partition epoch on which the proposal is based.
    pub partition_epoch: i32,
    /// The followers in it, each with the broker epoch of its last fetch, or -1.
    pub others: Vec<(NodeId, i64)>,
}

/// The followers of a partition, as its leader sees them.
#[derive(Clone, Debug)]
pub struct Leader {
    epoch_start: Offset,
    limits: Limits,
    partition_epoch: i32,
    is_in_sync: bool,
    followers: Vec<Follower>,
    is_proposing: bool,
}

#[derive(Clone, Copy, Debug)]
struct Follower {
    replica: Replica,
    /// In the proposed ISR. Without a proposal, the same as in the ISR.
    is_proposed: bool,
    /// It may join the ISR soon, so the high watermark waits for it. Otherwise it could never reach a high watermark
    /// that moves on.
    is_joining: bool,
    /// The broker epoch of the last fetch.
    broker_epoch: i64,
    log_start: Offset,
    log_end: Offset,
    /// Everything below it is as safe as the topic requires.
    safe_end: Offset,
    /// The last time at which it had all records.
    caught_up: Option<MonoMs>,
    /// The last fetch, and the end of the leader's log then.
    last_fetch: Option<(MonoMs, Offset)>,
    /// It has fetched since the last change of the partition. Otherwise it may have left on purpose, and copies nothing.
    has_fetched: bool,
    /// The last fetch from outside the ISR, or the time when this leader found it there.
    last_copy: Option<MonoMs>,
}

impl Leader {
    /// The leader of an epoch that begins at `epoch_start`.
    pub fn new(now: MonoMs, epoch_start: Offset, replicas: &Replicas, limits: Limits) -> Leader {
        let mut leader = Leader {
            epoch_start,
            limits,
            partition_epoch: replicas.partition_epoch,
            is_in_sync: replicas.is_in_sync,
            followers: Vec::new(),
            is_proposing: false,
        };
        leader.take(now, &replicas.others);
        leader
    }

    /// Takes a new state of the metadata. A newer partition epoch ends the current proposal, with or without success.
    pub fn update(&mut self, now: MonoMs, replicas: &Replicas) {
        if replicas.partition_epoch < self.partition_epoch {
            return;
        }
        let is_changed = replicas.partition_epoch > self.partition_epoch;
        self.is_proposing &= !is_changed;
        self.partition_epoch = replicas.partition_epoch;
        self.is_in_sync = replicas.is_in_sync;
        self.take(now, &replicas.others);
        let outside = self.followers.iter_mut().filter(|f| !f.replica.in_sync);
        for follower in outside.filter(|_| is_changed) {
            (follower.is_joining, follower.has_fetched) = (false, false);
        }
    }

    fn take(&mut self, now: MonoMs, others: &[Replica]) {
        let known = std::mem::take(&mut self.followers);
        let follower = |replica: &Replica| {
            let before = known.iter().find(|f| f.replica.node == replica.node);
            let mut follower = before.copied().unwrap_or(Follower {
                replica: *replica,
                is_proposed: false,
                is_joining: false,
                broker_epoch: -1,
                log_start: Offset::ZERO,
                log_end: Offset::ZERO,
                safe_end: Offset::ZERO,
                caught_up: replica.in_sync.then_some(now),
                last_fetch: None,
                has_fetched: false,
                last_copy: (!replica.in_sync).then_some(now),
            });
            let was_in_sync = std::mem::replace(&mut follower.replica, *replica).in_sync;
            if replica.in_sync {
                follower.caught_up.get_or_insert(now);
            } else if was_in_sync || !follower.is_eligible() {
                follower.forget_nearness();
            }
            if !self.is_proposing {
                follower.is_proposed = replica.in_sync;
            }
            follower.is_joining &= follower.is_eligible();
            follower
        };
        self.followers = others.iter().map(follower).collect();
    }

    /// The in-sync followers that can serve reads at an offset, each with the end of its log. A follower may have deleted
    /// the record already. It would send the consumer back, again and again.
    pub fn readers(&self, from: Offset) -> impl Iterator<Item = (NodeId, Offset)> {
        let has_it =
            move |it: &&Follower| it.replica.in_sync && (it.log_start..=it.log_end).contains(&from);
        let readers = self.followers.iter().filter(has_it);
        readers.map(|it| (it.replica.node, it.log_end))
    }

    /// Forgets what the followers have, so nothing more is committed with them.
    pub fn forget_progress(&mut self) {
        for follower in &mut self.followers {
            follower.safe_end = Offset::ZERO;
        }
    }

    /// Takes new settings.
    pub fn set_limits(&mut self, limits: Limits) {
        self.limits = limits;
    }

    /// Notes a fetch whose history agrees with the leader's log, which ends at `log_end`. Returns false if the fetch
    /// does not count: the node has no replica, or has restarted since.
    pub fn fetched(&mut self, now: MonoMs, fetch: &FollowerFetch, log_end: Offset) -> bool {
        let lag_ms_max = self.limits.lag_ms_max;
        let mut followers = self.followers.iter_mut();
        let Some(follower) = followers.find(|f| f.replica.node == fetch.node) else {
            return false;
        };
        let broker_epoch = match has(Defect::OldBrokersCount) {
            true => -1,
            false => fetch.broker_epoch,
        };
        if follower.is_outdated(broker_epoch) {
            return false;
        }
        let synced = fetch.synced_end.filter(|_| !has(Defect::FetchBeforeSync));
        let last_epoch = std::mem::replace(&mut follower.broker_epoch, broker_epoch);
        if last_epoch != broker_epoch && !follower.replica.in_sync {
            follower.forget_nearness();
        }
        follower.log_start = fetch.log_start;
        follower.log_end = fetch.log_end;
        follower.safe_end = synced.unwrap_or(fetch.log_end).min(fetch.log_end);
        if fetch.log_end >= log_end {
            follower.caught_up = Some(now);
        } else if let Some((before, end_before)) = follower.last_fetch
            && fetch.log_end >= end_before
        {
            follower.caught_up = follower.caught_up.max(Some(before));
        }
        // Many records are on their way in a stream, so its follower reaches the end from one report only some reports later.
        let is_ahead = |(_, end_before): (MonoMs, Offset)| fetch.log_end < end_before;
        if fetch.synced_end.is_none() || !follower.last_fetch.is_some_and(is_ahead) {
            follower.last_fetch = Some((now, log_end));
        }
        follower.has_fetched = true;
        follower.last_copy = (!follower.replica.in_sync).then_some(now);
        follower.is_joining = follower.is_eligible() && follower.is_near(now, log_end, lag_ms_max);
        true
    }

    /// Handles the passing of time: the high watermark no longer waits for followers that lag behind. Returns true if
    /// it stopped waiting for any.
    pub fn tick(&mut self, now: MonoMs, log_end: Offset) -> bool {
        let mut any = false;
        for follower in self.followers.iter_mut().filter(|f| f.is_joining) {
            follower.is_joining = follower.is_near(now, log_end, self.limits.lag_ms_max);
            any |= !follower.is_joining;
        }
        any
    }

    /// The offset below which all records are committed, if the leader's own are safe up to `own_end`. `None` while the
    /// ISR is too small: the high watermark must then not move (KIP-966).
    pub fn committed(&self, own_end: Offset) -> Option<Offset> {
        if self.followers.is_empty() || has(Defect::LeaderCommitsAlone) {
            return Some(own_end);
        }
        // At its start, a replica is not in the ISR yet.
        if !self.is_in_sync || (!self.accepts_all() && !has(Defect::WatermarkMovesAlone)) {
            return None;
        }
        let counted = self.followers.iter().filter(|f| f.counts() || f.is_joining);
        let ends = counted.map(|follower| follower.safe_end);
        Some(ends.fold(own_end, Offset::min))
    }

    /// The followers that are in the ISR, or proposed for it.
    pub fn electable(&self) -> impl Iterator<Item = NodeId> {
        let counted = self.followers.iter().filter(|f| f.counts());
        counted.map(|it| it.replica.node)
    }

    /// True if no follower that could be elected has records that this leader lacks.
    pub(crate) fn are_all_compared(&self) -> bool {
        let mut counted = self.followers.iter().filter(|f| f.counts());
        counted.all(|it| it.last_fetch.is_some())
    }

    /// The followers that are outside the ISR, or have not fetched in this epoch.
    pub(crate) fn lagging_replicas(&self) -> Vec<NodeId> {
        let followers = self.followers.iter();
        let lagging = followers.filter(|it| !it.replica.in_sync || it.last_fetch.is_none());
        lagging.map(|it| it.replica.node).collect()
    }

    /// True if every follower that could be elected has fetched from this offset in this epoch.
    pub(crate) fn have_all_fetched(&self, end: Offset) -> bool {
        let mut counted = self.followers.iter().filter(|f| f.counts());
        counted.all(|it| it.last_fetch.is_some() && it.safe_end == end)
    }

    /// The offset below which no replica that could be elected has records, if the leader's log begins at `own_start`.
    pub fn low_watermark(&self, own_start: Offset) -> Offset {
        let counted = self.followers.iter().filter(|f| f.counts());
        let starts = counted.map(|follower| follower.log_start);
        starts.fold(own_start, Offset::min)
    }

    /// The first offset that a follower outside the ISR lacks, if it may still be copying: its node is up, or it has fetched within
    /// `pause_ms`.
    pub fn first_uncopied(&self, now: MonoMs, pause_ms: i64) -> Option<Offset> {
        let may_copy = |it: &&Follower| {
            let is_recent = it
                .last_copy
                .is_some_and(|last| now <= last.plus_ms(pause_ms));
            !it.replica.in_sync && (it.replica.broker_epoch.is_some() || is_recent)
        };
        let copying = self.followers.iter().filter(may_copy);
        copying.map(|it| it.safe_end).min()
    }

    /// True if this node's replica is in the ISR.
    #[doc(hidden)]
    pub fn has_in_sync(&self, node: NodeId) -> bool {
        let mut replicas = self.followers.iter().map(|it| it.replica);
        replicas.any(|it| it.node == node && it.in_sync)
    }

    pub fn are_all_in_sync(&self) -> bool {
        self.followers.iter().all(|it| it.replica.in_sync)
    }

    /// True if the ISR is large enough for `acks=all`. Else the batch is refused with NOT_ENOUGH_REPLICAS.
    pub fn accepts_all(&self) -> bool {
        self.are_enough(|follower| follower.replica.in_sync)
    }

    /// True if enough replicas have a committed batch. Else the answer is NOT_ENOUGH_REPLICAS_AFTER_APPEND.
    pub fn has_enough(&self) -> bool {
        self.are_enough(Follower::counts)
    }

    /// True if the leader and these followers are as many as `min.insync.replicas` asks for, or all replicas.
    fn are_enough(&self, is_counted: impl Fn(&Follower) -> bool) -> bool {
        let replicas = self.followers.len() + 1;
        let required = self.limits.min_insync_replicas.min(replicas);
        required <= 1
            || has(Defect::MinInsyncIsIgnored)
            || self.followers.iter().filter(|f| is_counted(f)).count() + 1 >= required
    }

    /// The new ISR that the controller should confirm, if it has to change. It stays the current proposal until
    /// [`update`](Self::update) or [`refused`](Self::refused).
    pub fn propose(
        &mut self,
        now: MonoMs,
        high_watermark: Offset,
        log_end: Offset,
    ) -> Option<Proposal> {
        if self.is_proposing {
            return None;
        }
        let (epoch_start, lag_ms_max) = (self.epoch_start, self.limits.lag_ms_max);
        for follower in &mut self.followers {
            follower.is_proposed = match follower.replica.in_sync {
                true => follower.may_stay(now, log_end, lag_ms_max),
                false => follower.may_join(epoch_start, high_watermark),
            };
        }
        let changed = |f: &Follower| f.is_proposed != f.replica.in_sync;
        if !self.followers.iter().any(changed) {
            return None;
        }
        self.is_proposing = true;
        let proposed = self.followers.iter().filter(|f| f.is_proposed);
        Some(Proposal {
            partition_epoch: self.partition_epoch,
            others: proposed.map(|f| (f.replica.node, f.broker_epoch)).collect(),
        })
    }

    /// True if the controller has not decided the proposal for this partition epoch.
    pub fn is_proposing(&self, partition_epoch: i32) -> bool {
        self.is_proposing && partition_epoch == self.partition_epoch
    }

    /// The controller has refused the proposal for this partition epoch and will never apply it. If the answer was lost, send
    /// the same proposal again instead.
    pub fn refused(&mut self, partition_epoch: i32) {
        if !self.is_proposing(partition_epoch) {
            return; // A newer proposal may be accepted, so its replicas still count.
        }
        self.is_proposing = false;
        for follower in &mut self.followers {
            follower.is_proposed = follower.replica.in_sync;
        }
    }
}

impl Follower {
    /// One that has left or restarted may return far behind, and producers would wait for its whole copy.
    fn forget_nearness(&mut self) {
        (self.caught_up, self.last_fetch) = (None, None);
    }

    /// True if the controller could elect it: it is in the ISR, or in the proposed one.
    fn counts(&self) -> bool {
        let is_leaving = self.replica.in_sync && !self.is_proposed;
        let is_entering = !self.replica.in_sync && self.is_proposed;
        match (is_leaving, is_entering) {
            (true, _) => !has(Defect::LeavingDoNotCount),
            (_, true) => !has(Defect::ProposedDoNotCount),
            _ => self.replica.in_sync,
        }
    }

    /// True if its node has registered again since it sent a fetch with this broker epoch. The epochs of other fetches prove
    /// nothing: a single wrong one would keep the follower out for good.
    fn is_outdated(&self, broker_epoch: i64) -> bool {
        broker_epoch != -1 && Some(broker_epoch) < self.replica.broker_epoch
    }

    /// True if its node is up, and is still the process that fetched last.
    fn is_eligible(&self) -> bool {
        let is_same = |registered| [-1, registered].contains(&self.broker_epoch);
        self.replica.broker_epoch.is_some_and(is_same)
    }

    /// True if it has all records, or had them a short time ago.
    fn is_near(&self, now: MonoMs, log_end: Offset, lag_ms_max: i64) -> bool {
        let is_recent = |caught_up: MonoMs| now <= caught_up.plus_ms(lag_ms_max);
        self.log_end == log_end || self.caught_up.is_some_and(is_recent)
    }

    /// A proposal from before its directory failed can bring an offline replica into the ISR. In a quiet partition, it would
    /// never lag behind.
    fn may_stay(&self, now: MonoMs, log_end: Offset, lag_ms_max: i64) -> bool {
        self.replica.broker_epoch.is_some() && self.is_near(now, log_end, lag_ms_max)
    }

    fn may_join(&self, epoch_start: Offset, high_watermark: Offset) -> bool {
        self.is_eligible()
            && self.has_fetched
            && (self.safe_end >= epoch_start || has(Defect::JoinBeforeEpochStart))
            && (self.safe_end >= high_watermark || has(Defect::JoinBeforeWatermark))
    }
}
