//! The budget for disk space that is reserved ahead of the records. The partitions that get records share it, and idle ones give
//! their space back.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::path::Path;

use crate::base::{MonoMs, TopicId};
use crate::io::volume::{Volume, volume_of};
use crate::limits::{
    IDLE_RESERVED_BYTES, INTERNAL_SHARE_MIN_BYTES, RELEASES_PER_UPKEEP, RESERVATION_IDLE_MS,
    RESERVE_STEP_MIN_BYTES, RESERVED_DISK_DIVISOR, RESERVED_FREE_DIVISOR,
};
use crate::metadata::topic_name::REMOTE_LOG_METADATA;
use crate::partition::Effects;
use crate::shard::hosted::Hosted;

/// A shard's part of the budget.
pub(crate) struct Reservations {
    shards: u64,
    /// By the id of the data directory.
    budgets: RefCell<BTreeMap<TopicId, Budget>>,
    releases_left: Cell<usize>,
}

#[derive(Default)]
struct Budget {
    /// `None` until the first reservation has measured the disk.
    bytes: Option<u64>,
    /// The partitions that were not idle in the last pass, and so far in this one.
    users: Users,
    counted: Users,
}

#[derive(Default)]
struct Users {
    count: u64,
    /// Their bytes per second.
    load: u64,
}

impl Budget {
    /// One half is divided equally and the other by load, so that a busy partition among many quiet ones keeps large steps.
    fn share(&self, load: u64) -> u64 {
        let half = self.bytes.unwrap_or(u64::MAX) / 2;
        let by_load =
            u128::from(half) * u128::from(load) / u128::from(self.users.load.max(load).max(1));
        half / self.users.count.max(1) + by_load as u64
    }
}

impl Reservations {
    pub(super) fn new(shards: usize) -> Reservations {
        Reservations {
            shards: shards as u64,
            budgets: RefCell::default(),
            releases_left: Cell::new(0),
        }
    }

    pub(super) fn note_volume(&self, log_dir: TopicId, volume: Volume) {
        let of_disk = volume.total_bytes / RESERVED_DISK_DIVISOR;
        let bytes = of_disk.min(volume.usable_bytes / RESERVED_FREE_DIVISOR) / self.shards;
        self.budgets.borrow_mut().entry(log_dir).or_default().bytes = Some(bytes);
    }

    /// Begins a pass that [adjusts](Self::adjust) all partitions.
    pub(crate) fn begin_pass(&self) {
        self.releases_left.set(RELEASES_PER_UPKEEP);
        for budget in self.budgets.borrow_mut().values_mut() {
            budget.users = std::mem::take(&mut budget.counted);
        }
    }

    /// Limits the next reservations of a partition to its share. Takes space back if it is idle, or has twice its share.
    pub(crate) fn adjust(&self, hosted: &Hosted, now: MonoMs, effects: &mut Effects) {
        let is_idle = now >= hosted.last_append.get().plus_ms(RESERVATION_IDLE_MS);
        let mut budgets = self.budgets.borrow_mut();
        let budget = budgets.entry(hosted.log_dir().id).or_default();
        budget.counted.count += u64::from(!is_idle);
        budget.counted.load += hosted.load.get();
        let topic = hosted.topic.borrow();
        let is_internal = topic.internal || *topic.name == *REMOTE_LOG_METADATA;
        let least = if is_internal {
            INTERNAL_SHARE_MIN_BYTES
        } else {
            IDLE_RESERVED_BYTES
        };
        let share = budget.share(hosted.load.get()).max(least);
        let kept = if is_idle {
            least
        } else {
            share.max(RESERVE_STEP_MIN_BYTES)
        };
        let mut state = hosted.state.borrow_mut();
        state.limit_reservations(share);
        let has_excess = state.writes().unused_bytes() > kept.saturating_mul(2);
        if has_excess && self.releases_left.get() > 0 && state.release_space(kept, effects) {
            self.releases_left.update(|it| it - 1);
        }
    }
}

/// Measures the disk of a file. This blocks. Some file systems report no size.
pub(super) fn measure(path: &Path) -> Option<Volume> {
    volume_of(path).ok().filter(|it| it.total_bytes > 0)
}
