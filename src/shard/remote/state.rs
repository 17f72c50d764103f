//! The state of remote storage on one shard.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::io;
use std::rc::Rc;
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use tokio::sync::Semaphore;

use super::cache::Cache;
use super::errands::Errands;
use crate::base::lock;
use crate::base::{LogLimit, TopicPartition};
use crate::io::clock;
use crate::io::condition::Condition;
use crate::io::timer::{TaskBell, in_time, sleep};
use crate::limits::{REMOTE_CHORES_MAX, REMOTE_EVICTION_MS, RESPONSE_MEMORY_POLL_MS};
use crate::metadata::config::RemoteLimits;
use crate::protocol::ErrorCode;
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::memory::Memory;
use crate::shard::metrics::Metrics;
use crate::shard::storage::Storage;
use crate::shard::tiered::Tiered;
use crate::tier::catalog::Catalog;
use crate::tier::rules;
use crate::tier::segment::Lineage;

/// Why a read has no result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Miss {
    /// The partition's readers are woken when it is worth another try.
    Pending,
    Failed(ErrorCode),
}

pub(crate) struct Sizes {
    pub bytes: u64,
    /// The bytes of the closed segments that have no copy.
    pub lag_bytes: u64,
}

pub(crate) struct Remote {
    pub node: Arc<Tiered>,
    pub errands: Errands,
    pub limits: Cell<RemoteLimits>,
    /// The partitions that need a round before the next regular one.
    pub wanted: RefCell<BTreeSet<TopicPartition>>,
    pub round_bell: TaskBell,
    /// Rung when a topic has left the metadata.
    pub deletion_bell: TaskBell,
    /// Limits the followers that look for their start.
    pub joins: Semaphore,
    pub warnings: RefCell<LogLimit<10, 60_000>>,
    /// Failing rounds must not keep the name of a damaged object out of the log.
    pub(super) read_errors: RefCell<LogLimit<10, 60_000>>,
    pub(super) storage: Rc<Storage>,
    pub(super) metrics: Metrics,
    pub(super) memory: Arc<Memory>,
    /// The partitions whose readers wait for the memory to copy records.
    lacking_memory: RefCell<Vec<Rc<Hosted>>>,
    pub(super) cache: RefCell<Cache>,
    pub(super) cache_bell: TaskBell,
    /// Notified when memory may have become free.
    pub(super) room: Condition,
    pub(super) loads: Cell<usize>,
}

impl Remote {
    /// Its tasks run until the shard ends.
    pub(crate) fn start(
        node: Arc<Tiered>,
        limits: RemoteLimits,
        storage: Rc<Storage>,
        metrics: Metrics,
        memory: Arc<Memory>,
    ) -> io::Result<Rc<Remote>> {
        let (errands, bell) = Errands::new()?;
        let remote = Rc::new(Remote {
            cache: Cache::new(node.budget.clone(), limits.cache_bytes as usize).into(),
            node,
            errands,
            limits: Cell::new(limits),
            wanted: RefCell::default(),
            round_bell: TaskBell::default(),
            deletion_bell: TaskBell::default(),
            joins: Semaphore::new(REMOTE_CHORES_MAX),
            warnings: RefCell::default(),
            read_errors: RefCell::default(),
            storage,
            metrics,
            memory,
            lacking_memory: RefCell::default(),
            cache_bell: TaskBell::default(),
            room: Condition::default(),
            loads: Cell::new(0),
        });
        remote.set_limits(limits);
        let own = remote.clone();
        spawn(async move { own.errands.deliver(bell).await });
        spawn(remote.clone().run_sweeps());
        Ok(remote)
    }

    pub(crate) fn set_limits(&self, limits: RemoteLimits) {
        self.limits.set(limits);
        (self.node.store).set_rates(limits.fetch_bytes_per_second, limits.copy_bytes_per_second);
    }

    async fn run_sweeps(self: Rc<Self>) {
        loop {
            if self.cache.borrow().is_empty() {
                self.cache_bell.rung().await;
            }
            sleep(Duration::from_millis(REMOTE_EVICTION_MS)).await;
            let mut cache = self.cache.borrow_mut();
            cache.limit = self.memory.scaled(self.limits.get().cache_bytes as usize);
            cache.sweep(clock::now().mono);
            self.metrics.remote.cache_bytes.set(cache.bytes as u64);
            self.room.notify();
        }
    }

    /// Wakes the readers of a partition once records may be copied again.
    pub(super) fn await_copy_room(self: &Rc<Self>, hosted: &Rc<Hosted>) {
        if hosted.remote.lacks_memory.replace(true) {
            return;
        }
        self.lacking_memory.borrow_mut().push(hosted.clone());
        if self.lacking_memory.borrow().len() == 1 {
            spawn(self.clone().wake_with_copy_room());
        }
    }

    async fn wake_with_copy_room(self: Rc<Self>) {
        loop {
            sleep(Duration::from_millis(RESPONSE_MEMORY_POLL_MS)).await;
            if self.memory.copy_room() > 0 {
                break;
            }
        }
        for hosted in self.lacking_memory.take() {
            hosted.remote.lacks_memory.set(false);
            self.wake_readers(&hosted);
        }
    }

    /// Other shards wait for this lock. Do not keep it while you wait.
    pub(crate) fn catalog(&self) -> MutexGuard<'_, Catalog> {
        lock(&self.node.catalog)
    }

    /// `None` unless the catalog has all segments of the partition.
    pub(crate) fn sizes(&self, hosted: &Hosted) -> Option<Sizes> {
        let (state, catalog) = (hosted.state.borrow(), self.catalog());
        let (log, remote) = (state.log(), catalog.of(hosted.id));
        let copies = log.tier().is_some_and(|it| it.copies);
        let unverified = rules::uncopied(log).take_while(|_| copies);
        // After a start, no copy is verified yet.
        let uncopied = unverified.filter(|(it, end)| {
            let start = it.base_offset.max(log.log_start_offset());
            hosted.remote.has_lost_copy.get()
                || remote.covered_end(Lineage::of(log), start, *end) < *end
        });
        hosted.remote.has_sizes().then(|| Sizes {
            bytes: remote.bytes(),
            lag_bytes: uncopied.map(|it| u64::from(it.0.size_bytes)).sum(),
        })
    }

    pub(crate) fn ask_for_round(&self, partition: TopicPartition) {
        self.wanted.borrow_mut().insert(partition);
        self.round_bell.ring();
    }

    /// Has everybody who has got [`Miss::Pending`] try again.
    pub(crate) fn wake_readers(&self, hosted: &Hosted) {
        let watchers = &self.storage.watchers;
        for token in hosted.remote.watchers.take() {
            watchers.wake(token);
        }
        hosted.tell_all(|waiter| watchers.wake_soon(waiter));
        hosted.progress.notify();
    }

    /// Repeats an attempt until it has a result, for at most this time.
    pub(crate) async fn patiently<T>(
        &self,
        hosted: &Hosted,
        wait_ms: u64,
        mut attempt: impl FnMut() -> Result<T, Miss>,
    ) -> Result<T, ErrorCode> {
        let mut outcome = Err(ErrorCode::RequestTimedOut);
        let is_over = || {
            outcome = match attempt() {
                Ok(found) => Ok(found),
                Err(Miss::Failed(error)) => Err(error),
                Err(Miss::Pending) => return false,
            };
            true
        };
        in_time(wait_ms, hosted.progress.until(is_over)).await;
        outcome
    }
}
