//! The partitions of a shard: appends, reads, lookups and their I/O.

pub(crate) mod append;
mod changes;
mod closest;
pub mod delete_records;
pub mod lookups;
pub mod read;
pub mod settings;
mod throttle;
pub(crate) mod watch;

use std::cell::{Ref, RefCell};
use std::collections::HashMap;
use std::future::Future;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::{Now, PartitionIndex, TopicPartition};
use crate::io::chunk::ChunkPool;
use crate::io::disk::DiskRing;
use crate::io::timer::TaskBell;
use crate::io::{clock, executor};
use crate::limits::TAIL_POOL_BYTES_MAX;
use crate::metadata::config::BrokerConfig;
use crate::metadata::{ClusterImage, Route};
use crate::node::log_dirs::LogDirs;
use crate::protocol::ErrorCode;
use crate::quota::Buckets;
use crate::shard::hosted::Hosted;
use crate::shard::maintenance::{compaction, moves};
use crate::shard::metrics::Metrics;
use crate::shard::replicas::{aside, fetcher, isr};
use crate::shard::start::ShardStart;
use crate::shard::storage::{
    acks, apply, epochs, founding, open_files, recovery_points, removal, syncs, unwritten,
};

/// The partitions of a shard, and the shared parts of their I/O.
pub struct Partitions {
    /// The data directories.
    pub log_dirs: Arc<LogDirs>,
    pub metrics: Metrics,
    /// The cluster's state. It changes in one step with the hosted partitions, so a request that it routes to this shard
    /// finds its partition.
    pub(crate) image: RefCell<Arc<ClusterImage>>,
    pub(crate) hosted: RefCell<HashMap<TopicPartition, Rc<Hosted>>>,
    /// The partitions with I/O to start.
    pub(crate) dirty: RefCell<Vec<Rc<Hosted>>>,
    pub(crate) dirty_bell: TaskBell,
    pub(crate) files: open_files::OpenFiles,
    /// The memory of tails.
    pub(crate) pool: Arc<ChunkPool>,
    pub(crate) disk: DiskRing,
    pub(crate) disk_ops: apply::DiskOps,
    pub(crate) syncs: syncs::SyncRounds,
    /// One for each data directory, so that none has to wait for another disk.
    pub(crate) founding: Vec<Rc<founding::Founding>>,
    pub(crate) leaving: removal::Leaving,
    pub(crate) epoch_files: epochs::EpochFiles,
    pub(crate) recovery_points: recovery_points::RecoveryPoints,
    pub(crate) unwritten: unwritten::Unwritten,
    pub acks: acks::WaitingProduces,
    pub(crate) watchers: watch::Watchers,
    /// The brokers that lead partitions of this shard.
    pub leaders: fetcher::Leaders,
    /// Changes of the ISR of partitions that this shard leads.
    pub isr_changes: isr::IsrChanges,
    /// Replicas whose disk is full.
    pub asides: aside::Asides,
    pub(crate) compactions: compaction::Compactions,
    pub(crate) moves: moves::Moves,
    /// The usage of all quotas, on all shards.
    pub quota_buckets: Arc<Buckets>,
}

impl Partitions {
    pub fn new(start: &ShardStart, metrics: Metrics) -> Rc<Partitions> {
        Rc::new(Partitions {
            log_dirs: start.log_dirs.clone(),
            metrics,
            image: RefCell::new(start.image.clone()),
            hosted: RefCell::default(),
            dirty: RefCell::default(),
            dirty_bell: TaskBell::default(),
            files: open_files::OpenFiles::new(start.descriptors.segment_files),
            pool: ChunkPool::new(TAIL_POOL_BYTES_MAX),
            disk: apply::disk_ring(),
            disk_ops: Default::default(),
            syncs: Default::default(),
            founding: start.log_dirs.iter().map(founding::Founding::of).collect(),
            leaving: Default::default(),
            epoch_files: Default::default(),
            recovery_points: Default::default(),
            unwritten: Default::default(),
            acks: Default::default(),
            watchers: Default::default(),
            leaders: Default::default(),
            isr_changes: Default::default(),
            asides: Default::default(),
            compactions: compaction::Compactions::new(start.id),
            moves: Default::default(),
            quota_buckets: start.quota_buckets.clone(),
        })
    }

    /// Starts the tasks for the partitions' I/O. They run until the shard ends.
    pub fn start(self: &Rc<Self>) {
        self.spawn(self.clone().pump_when_dirty());
        self.spawn(self.clone().run_sync_rounds());
        self.spawn(self.clone().run_epoch_writes());
        self.spawn(self.clone().run_recovery_point_rounds());
        for founding in &self.founding {
            self.spawn(founding.clone().run_rounds());
        }
        self.spawn(self.clone().complete_disk_ops());
        self.spawn(self.clone().run_compactions());
        self.spawn(self.clone().run_scrubs());
    }

    /// The cluster's state, as this shard knows it.
    pub fn image(&self) -> Arc<ClusterImage> {
        self.image.borrow().clone()
    }

    /// The broker's settings, which are part of the image.
    pub fn config(&self) -> Ref<'_, BrokerConfig> {
        Ref::map(self.image.borrow(), |image| &**image.settings())
    }

    /// The location of a partition, by the name of its topic.
    pub fn route(&self, topic: &str, partition: PartitionIndex) -> Result<Route, ErrorCode> {
        let image = self.image.borrow();
        let topic = image.topic(topic);
        let topic = topic.ok_or(ErrorCode::UnknownTopicOrPartition)?;
        Ok(image.route(topic, partition)?)
    }

    /// A partition that this shard owns.
    pub fn get(&self, id: TopicPartition) -> Option<Rc<Hosted>> {
        self.hosted.borrow().get(&id).cloned()
    }

    /// The number of partitions that this shard owns.
    pub fn len(&self) -> usize {
        self.hosted.borrow().len()
    }

    /// All partitions that this shard owns.
    pub fn all(&self) -> Vec<Rc<Hosted>> {
        self.hosted.borrow().values().cloned().collect()
    }

    /// The error for a partition that this shard does not own.
    pub fn not_hosted(&self, id: TopicPartition) -> ErrorCode {
        match self.image.borrow().partition(id.topic, id.partition) {
            Some(_) => ErrorCode::NotLeaderOrFollower,
            None => ErrorCode::UnknownTopicOrPartition,
        }
    }

    /// Takes a new image, and returns the one before.
    pub fn replace_image(&self, image: Arc<ClusterImage>) -> Arc<ClusterImage> {
        self.image.replace(image)
    }

    /// Marks a partition with I/O to start. The I/O of all marked partitions starts together, after the tasks that are
    /// ready now.
    pub fn mark_dirty(&self, hosted: &Rc<Hosted>) {
        if !hosted.dirty.replace(true) {
            self.dirty.borrow_mut().push(hosted.clone());
            self.dirty_bell.ring();
        }
    }

    pub fn now(&self) -> Now {
        clock::now()
    }

    pub fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        executor::spawn(task).detach();
    }
}
