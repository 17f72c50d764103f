//! What the rounds of a shard share.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use thiserror::Error;
use tokio::sync::{Mutex, Semaphore, SemaphorePermit};

use crate::base::{LeaderEpoch, MonoMs, Offset, PartitionIndex, TopicPartition};
use crate::io::timer::TaskBell;
use crate::limits::{REMOTE_CHORES_MAX, REMOTE_COPIES_MAX};
use crate::shard::calls::links::Links;
use crate::shard::calls::oneshot::Sender;
use crate::shard::hosted::Hosted;
use crate::shard::hub::Hub;
use crate::shard::remote::Remote;
use crate::shard::tiered::ownership::NotOwner;
use crate::store::{Failure, explained};

/// The [number](Hub::number) with which a read began, and its result.
type LastRead = Mutex<(u64, Step)>;

pub(super) struct Tiering {
    pub hub: Rc<Hub>,
    pub remote: Rc<Remote>,
    pub shards: usize,
    pub links: Links,
    /// For each partition of `__remote_log_metadata`.
    pub reads: RefCell<BTreeMap<PartitionIndex, Rc<LastRead>>>,
    pub copies: Semaphore,
    pub chores: Semaphore,
    /// The leadership probes for the next request to the controller.
    pub probes: RefCell<BTreeMap<TopicPartition, (LeaderEpoch, Sender<bool>)>>,
    pub probe_bell: TaskBell,
    /// Why the store was last rejected, and until when that verdict counts.
    pub store_rejected: Mutex<Option<(MonoMs, Trouble)>>,
}

/// Why a step of a round has failed. The next round tries again.
#[derive(Clone, Debug, Error)]
pub(super) enum Trouble {
    #[error("cannot use the topic __remote_log_metadata: {0}")]
    Ledger(String),
    #[error("{}", explained(.0))]
    Store(#[from] Failure),
    #[error("{0}")]
    Local(String),
    #[error(transparent)]
    NotOwner(NotOwner),
    #[error(
        "{store} is not the remote storage that this broker used before, or it has lost the segments that were copied to it: mount \
         it, or correct its location. If the location is correct and those segments are lost for good, confirm that with \
         {confirmation}"
    )]
    WrongStore { store: String, confirmation: String },
    #[error(
        "the remote segments before offset {0} do not match the leader epochs of this replica, so they are kept but not served. If \
         the partition's file leader-epoch-checkpoint is damaged, stop the broker and move it away: the next start rebuilds it. If \
         the metadata log was restored from a copy, get the records back with `ringlog restore --as`. To discard them, run `ringlog \
         topic trim --before {0}`"
    )]
    OtherEpochs(Offset),
    #[error(
        "the cluster has {count} remote segments, and this broker's limit is {max}. Give the brokers more memory, raise \
         ringlog.remote.segments.max, or shorten the retention. Higher values of segment.bytes and segment.ms create fewer segments"
    )]
    TooManySegments { count: usize, max: usize },
}

impl Trouble {
    pub(super) fn lost_record() -> Trouble {
        Trouble::Ledger("a record that was written cannot be read back".to_owned())
    }
}

pub(super) type Step<T = ()> = Result<T, Trouble>;

impl Tiering {
    pub(super) fn new(hub: &Rc<Hub>, remote: &Rc<Remote>, shards: usize) -> Tiering {
        Tiering {
            hub: hub.clone(),
            remote: remote.clone(),
            shards,
            links: Links::new("remote"),
            reads: RefCell::default(),
            copies: Semaphore::new(REMOTE_COPIES_MAX),
            chores: Semaphore::new(REMOTE_CHORES_MAX),
            probes: RefCell::default(),
            probe_bell: TaskBell::default(),
            store_rejected: Mutex::default(),
        }
    }

    pub(super) fn interval_ms(&self) -> u64 {
        // A timer cannot count to every value of the setting.
        (self.remote.limits.get().interval_ms).min(u32::MAX.into())
    }

    /// The epoch in which the replica leads, while this shard has it and serves.
    pub(super) fn leads(&self, hosted: &Hosted) -> Option<LeaderEpoch> {
        let state = hosted.state.borrow();
        (state.refusal().is_none() && !self.hub.draining.get()).then(|| state.leader_epoch())
    }
}

pub(super) async fn turn(turns: &Semaphore) -> SemaphorePermit<'_> {
    turns.acquire().await.expect("nobody closes it")
}
