//! The partitions that a shard owns, and the requests to them: appends, reads and lookups.

mod aborts;
pub(crate) mod append;
mod changes;
mod closest;
pub(crate) mod delete_records;
pub(crate) mod followers;
pub(crate) mod lag;
pub(crate) mod link_status;
pub(crate) mod lookups;
pub(crate) mod pieces;
mod producer_room;
pub(crate) mod read;
pub(crate) mod remote;
pub(crate) mod settings;
mod throttle;
mod verify;
pub(crate) mod watch;

use std::cell::{Cell, OnceCell, Ref, RefCell};
use std::rc::Rc;
use std::sync::Arc;

use rustc_hash::FxHashMap;

use crate::base::{PartitionIndex, ShardId, TopicPartition};
use crate::metadata::config::BrokerConfig;
use crate::metadata::{ClusterImage, Route};
use crate::node::links::LinkBoard;
use crate::node::log_dirs::LogDirs;
use crate::protocol::ErrorCode;
use crate::quota::Buckets;
use crate::shard::hosted::Hosted;
use crate::shard::memory::Memory;
use crate::shard::metrics::Metrics;
use crate::shard::remote::Remote;
use crate::shard::start::ShardStart;
use crate::shard::storage::Storage;

/// The partitions of a shard.
pub struct Partitions {
    /// The data directories.
    pub log_dirs: Arc<LogDirs>,
    pub metrics: Metrics,
    pub storage: Rc<Storage>,
    pub(crate) memory: Arc<Memory>,
    pub(crate) producer_room: producer_room::ProducerRoom,
    /// Set if the broker has remote storage.
    pub(crate) remote: OnceCell<Rc<Remote>>,
    /// The cluster's state. It changes in one step with the hosted partitions, so a request that it routes to this shard
    /// finds its partition.
    image: RefCell<Arc<ClusterImage>>,
    hosted: RefCell<FxHashMap<TopicPartition, Rc<Hosted>>>,
    pub isr_changes: followers::IsrChanges,
    /// The usage of all quotas, on all shards.
    pub quota_buckets: Arc<Buckets>,
    /// What the threads of cluster links share with all shards.
    pub(crate) link_board: Arc<LinkBoard>,
    /// The bytes that followers have copied from their leaders.
    pub(crate) copied_bytes: Cell<u64>,
}

impl Partitions {
    pub fn new(start: &ShardStart, metrics: Metrics) -> Rc<Partitions> {
        Rc::new(Partitions {
            log_dirs: start.log_dirs.clone(),
            storage: Storage::new(start, metrics.clone()),
            metrics,
            memory: start.memory.clone(),
            producer_room: Default::default(),
            remote: OnceCell::new(),
            image: RefCell::new(start.image.clone()),
            hosted: RefCell::default(),
            isr_changes: Default::default(),
            quota_buckets: start.quota_buckets.clone(),
            link_board: start.link_board.clone(),
            copied_bytes: Cell::new(0),
        })
    }

    /// The cluster's state, as this shard knows it.
    pub fn image(&self) -> Arc<ClusterImage> {
        self.image.borrow().clone()
    }

    /// The same without touching a reference count that all cores share. Do not keep this while you wait.
    pub(crate) fn borrow_image(&self) -> Ref<'_, Arc<ClusterImage>> {
        self.image.borrow()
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

    /// The shard that owns a partition now. Ask again after a wait, because it may have been handed over.
    pub(crate) fn owner(&self, id: TopicPartition) -> Option<ShardId> {
        let image = self.image.borrow();
        image.partition(id.topic, id.partition).map(|it| it.shard)
    }

    /// The image's count of handovers, without a clone of the image.
    pub(crate) fn handover_count(&self) -> u64 {
        self.image.borrow().handover_count()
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

    /// The same without a copy. Do not keep this while you wait.
    pub fn by_id(&self) -> Ref<'_, FxHashMap<TopicPartition, Rc<Hosted>>> {
        self.hosted.borrow()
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

    pub fn waits_are_over(&self) -> bool {
        self.storage.watchers.are_over()
    }
}
