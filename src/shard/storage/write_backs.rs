//! Bounds the unsynced pages in the page cache, and paces the syncs of segments that have many of them.
//!
//! Such a write-back takes long, so it stays out of the [rounds](super::syncs). Partitions whose sync nobody waits for take turns.
//! They request the sync only when their turn comes, so a seal, a checkpoint or a handover never waits in that queue.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::base::{MonoMs, TopicId};
use crate::io::timer::in_time;
use crate::io::{clock, disk};
use crate::limits::{
    BUFFERED_RETRY_MS, BUFFERED_WAIT_MS_MAX, DIRECTORY_BUFFERED_BYTES_MAX, SHARED_WRITE_BACKS,
    SHARED_WRITE_BACKS_PAUSE_MS, WRITE_BACK_BYTES_MIN, WRITE_BACKS_AT_ONCE,
};
use crate::log::Durability;
use crate::node::log_dirs::LogDir;
use crate::partition::Partition;
use crate::shard::calls::spawn;
use crate::shard::hosted::{Hosted, Tenure};
use crate::shard::storage::Storage;

/// The turns of one shard.
pub(super) struct WriteBacks {
    /// Its own turns in each data directory, by the directory's id.
    own: RefCell<BTreeMap<TopicId, Arc<Semaphore>>>,
    /// Each shared turn needs one of these, so that writes do not have to wait for a worker.
    spare_workers: Arc<Semaphore>,
}

/// A write-back may run for as long as this exists.
struct Turn {
    _permit: OwnedSemaphorePermit,
    _worker: Option<OwnedSemaphorePermit>,
}

impl WriteBacks {
    /// The turns of the current shard, which is one of `shards`.
    pub(super) fn of_this_shard(shards: usize) -> WriteBacks {
        // If the kernel's limit is unknown, no worker counts as spare.
        let spare = disk::limit_workers(shards, SHARED_WRITE_BACKS as u32).unwrap_or(0);
        WriteBacks::new(spare as usize)
    }

    fn new(spare_workers: usize) -> WriteBacks {
        WriteBacks {
            own: RefCell::default(),
            spare_workers: Arc::new(Semaphore::new(spare_workers)),
        }
    }

    /// Waits for one of the shard's turns. If the disk has fallen behind, that turn is exchanged for a shared one, which lets the next
    /// partition start immediately.
    async fn take_turn(&self, log_dir: &LogDir) -> Turn {
        let new = || Arc::new(Semaphore::new(WRITE_BACKS_AT_ONCE));
        let turns = (self.own.borrow_mut().entry(log_dir.id).or_insert_with(new)).clone();
        let own = Turn {
            _permit: turns.acquire_owned().await.expect("it is never closed"),
            _worker: None,
        };
        self.take_shared_turn(log_dir).unwrap_or(own)
    }

    fn take_shared_turn(&self, log_dir: &LogDir) -> Option<Turn> {
        let pause_end = MonoMs(log_dir.shared_write_backs_pause_end_ms.load(Relaxed));
        if !is_filling(log_dir) || clock::mono() < pause_end {
            return None;
        }
        let take = |permits: &Arc<Semaphore>| permits.clone().try_acquire_owned().ok();
        Some(Turn {
            _worker: Some(take(&self.spare_workers)?),
            _permit: take(&log_dir.shared_write_backs)?,
        })
    }
}

/// True if the page cache receives records faster than the disk writes them.
fn is_filling(log_dir: &LogDir) -> bool {
    log_dir.buffered_bytes.load(Relaxed) >= DIRECTORY_BUFFERED_BYTES_MAX / 2
}

/// Shared turns lengthen the disk's queue, which delays producers that wait for syncs. So they pause while a partition
/// with `ringlog.durability=fsync` gets records. Call this about once a second.
pub(crate) fn protect_durable_appends(hosted: &Hosted, now: MonoMs) {
    if !hosted.is_quiet(now) && hosted.topic.borrow().config.durability == Durability::Fsync {
        let end = hosted
            .last_append
            .get()
            .plus_ms(SHARED_WRITE_BACKS_PAUSE_MS);
        (hosted.borrow_log_dir().shared_write_backs_pause_end_ms).fetch_max(end.0, Relaxed);
    }
}

pub(super) fn needs_write_back(hosted: &Hosted) -> bool {
    hosted.state.borrow().writes().buffered_bytes() >= WRITE_BACK_BYTES_MIN
}

/// True if the partition's next write may use the page cache now. It always may if more than its producers wait for it.
pub(super) fn has_buffer_room(hosted: &Hosted) -> bool {
    let state = hosted.state.borrow();
    hosted.buffered_in_directory() < DIRECTORY_BUFFERED_BYTES_MAX
        || state.writes().is_write_urgent()
        || state.is_truncating()
        || hosted.tenure.get() != Tenure::Own
}

impl Storage {
    /// Slows a partition's producers down to the speed of the disk. Direct writes would do that too, but use up its operations. Returns
    /// false if the wait times out.
    pub(super) async fn await_buffer_room(self: &Rc<Self>, hosted: &Rc<Hosted>) -> bool {
        self.queue_write_back(hosted);
        for _ in 0..BUFFERED_WAIT_MS_MAX / BUFFERED_RETRY_MS {
            let room = hosted
                .progress
                .until(|| has_buffer_room(hosted) || hosted.is_closed());
            if in_time(BUFFERED_RETRY_MS, room).await.is_some() {
                return true;
            }
        }
        false
    }

    /// Syncs a partition if its waypoints need that, or if the page cache is filling up.
    pub(super) fn write_back_if_due(self: &Rc<Self>, hosted: &Rc<Hosted>) {
        let is_filling = is_filling(&hosted.borrow_log_dir());
        if is_filling || self.recovery_points.lacks_sync(&hosted.state.borrow()) {
            self.queue_write_back(hosted);
        }
    }

    /// Syncs a partition once it has its turn.
    pub(super) fn queue_write_back(self: &Rc<Self>, hosted: &Rc<Hosted>) {
        if needs_write_back(hosted) && !hosted.awaits_write_back.replace(true) {
            spawn(self.clone().write_back(hosted.clone()));
        }
    }

    async fn write_back(self: Rc<Self>, hosted: Rc<Hosted>) {
        let _turn = self.write_backs.take_turn(&hosted.log_dir()).await;
        if hosted.tenure.get() == Tenure::Own && needs_write_back(&hosted) {
            self.change(&hosted, Partition::sync_for_waypoint);
            // Under load, the next sync may be wanted as soon as this one ends.
            let (_, end) = hosted.end();
            let is_over = || {
                let state = hosted.state.borrow();
                let writes = state.writes();
                writes.synced_offset() >= end
                    || !writes.is_segment_sync_wanted()
                    || writes.is_out_of_space()
                    || hosted.is_closed()
            };
            hosted.progress.until(is_over).await;
        }
        hosted.count_buffered();
        hosted.awaits_write_back.set(false);
    }
}

#[cfg(all(test, not(feature = "sim")))]
mod tests;
