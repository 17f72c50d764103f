//! Lets fetches wait until one of their partitions has new records.

use std::rc::Rc;
use std::time::Duration;

use crate::base::recycle::Lease;
use crate::base::{MonoMs, Offset, ShardId, TopicPartition, free_lists};
use crate::fetch_session::news::{News, Waiter};
use crate::io::clock;
use crate::io::timer::TaskBell;
use crate::limits::{CROWDED_WATCH_MS, READABLE_WAIT_MS_MAX, REMOTE_RECHECK_MS};
use crate::node::calls::shard::Follower;
use crate::quota::Copies;
use crate::shard::hosted::Hosted;
use crate::shard::partitions::Partitions;

free_lists! {
    static WATCHED: Vec<TopicPartition>;
}

/// Watches partitions until it is dropped.
pub(crate) struct Watch {
    partitions: Rc<Partitions>,
    token: u64,
    bell: Lease<Rc<TaskBell>>,
    watched: Lease<Vec<TopicPartition>>,
    /// The broker that watches as a follower. For it, records count that are not committed yet.
    follower: Option<Follower>,
    /// Lower if a partition will give no signal, for example because it has too many watchers.
    wait_ms_max: u64,
}

impl Watch {
    /// Watches partitions for committed records at or after an offset. If one already has such records, or is closed, the
    /// watch fires at once. If one has too many watchers, it fires after a while.
    pub(crate) fn register(
        partitions: &Rc<Partitions>,
        seen: impl Iterator<Item = (TopicPartition, Offset)>,
    ) -> Watch {
        Watch::of_fetch(partitions, seen, None)
    }

    /// The same for the fetch of a consumer or a follower. A follower also reads records that are not committed yet. It does not
    /// hear of partitions that it may not copy now.
    pub(crate) fn of_fetch(
        partitions: &Rc<Partitions>,
        seen: impl Iterator<Item = (TopicPartition, Offset)>,
        follower: Option<Follower>,
    ) -> Watch {
        let (token, bell) = partitions.storage.watchers.open();
        let mut watch = Watch {
            partitions: partitions.clone(),
            token,
            bell,
            watched: WATCHED.lease(seen.size_hint().0),
            follower,
            wait_ms_max: u64::MAX,
        };
        for (id, offset) in seen {
            watch.add(id, offset);
        }
        partitions.metrics.parked_fetches.increment();
        watch
    }

    /// Watches the partitions of a session, on the session's shard. Their owners tell it of changes.
    pub(crate) fn of_session(partitions: &Rc<Partitions>, shard: ShardId, news: &News) -> Watch {
        let watch = Watch::register(partitions, std::iter::empty());
        let token = watch.token;
        // The last waiter of a session that has moved here was on another shard.
        if let Some(waiter) = news.wait(Waiter { shard, token })
            && waiter.shard == shard
        {
            partitions.storage.watchers.wake(waiter.token);
        }
        watch
    }

    fn add(&mut self, id: TopicPartition, offset: Offset) {
        let Some(hosted) = self.partitions.get(id) else {
            return self.bell.ring();
        };
        let is_held_up = |follower: Follower| {
            let partitions = &self.partitions;
            partitions.is_held_up(&hosted, Copies::ToFollowers, follower.node)
        };
        if self.follower.is_some_and(is_held_up) {
            return;
        }
        let mut state = hosted.state.borrow_mut();
        let (is_watched, end, refusal) = match self.follower {
            Some(_) => (
                state.watch_end(self.token, offset),
                state.log().log_end_offset(),
                state.refusal(),
            ),
            // Followers serve consumers, too.
            None => (
                state.watch(self.token, offset),
                state.high_watermark(),
                state.unavailable(),
            ),
        };
        if is_watched {
            self.watched.push(id);
        } else if refusal.is_none() && self.follower.is_none() && state.log().is_remote(offset) {
            self.await_load(&hosted);
        } else if refusal.is_some() || end > offset {
            self.bell.ring();
        } else {
            self.wait_ms_max = self.wait_ms_max.min(CROWDED_WATCH_MS);
        }
        if self.follower.is_none() && state.has_unreadable() {
            drop(state);
            self.partitions.storage.mark_dirty(&hosted);
        }
    }

    #[cold]
    fn await_load(&mut self, hosted: &Hosted) {
        let mut watchers = hosted.remote.watchers.borrow_mut();
        if watchers.len() == watchers.capacity() {
            watchers.retain(|token| self.partitions.storage.watchers.has(*token));
        }
        if hosted.remote.is_loading() {
            watchers.push(self.token);
        } else {
            self.wait_ms_max = REMOTE_RECHECK_MS;
        }
    }

    /// Waits for new records, or for the deadline.
    pub(crate) async fn fired(&self, deadline: MonoMs) {
        let left = (deadline.0.saturating_sub(clock::mono().0)).min(self.wait_ms_max);
        self.bell
            .rung_within(Some(Duration::from_millis(left)))
            .await;
    }
}

/// Has new records synced, because a consumer will wait for them.
pub(crate) fn await_records(partitions: &Partitions, hosted: &Rc<Hosted>) {
    let mut state = hosted.state.borrow_mut();
    state.set_awaited(true);
    if state.has_unreadable() {
        partitions.storage.mark_dirty(hosted);
    }
}

/// Waits for the records of these partitions that only lack a sync here to be readable. Records with `acks=1` are acknowledged
/// before they are synced, and in Kafka they would be readable already. It never waits for other replicas.
pub(crate) async fn until_readable(
    partitions: &Rc<Partitions>,
    ids: impl Iterator<Item = TopicPartition>,
) {
    let deadline = clock::mono().plus_ms(READABLE_WAIT_MS_MAX);
    let waits: Vec<Watch> = ids
        .filter_map(|id| {
            let end = partitions.get(id)?.state.borrow().readable_soon()?;
            let last = (id, end.plus(-1));
            Some(Watch::register(partitions, std::iter::once(last)))
        })
        .collect();
    // The waits run at the same time, so the partitions share syncs.
    for wait in &waits {
        wait.fired(deadline).await;
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.partitions.storage.watchers.forget(self.token);
        for id in self.watched.iter() {
            if let Some(hosted) = self.partitions.get(*id) {
                hosted.state.borrow_mut().unwatch(self.token);
            }
        }
        self.partitions.metrics.parked_fetches.decrement();
    }
}
