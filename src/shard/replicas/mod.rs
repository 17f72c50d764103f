//! Replication between brokers, on the shard that owns a replica.
//!
//! | to see | look at |
//! | --- | --- |
//! | how a follower copies records from its leader | [`fetcher`], [`copy`] |
//! | what it does while its disk is slow | [`late`] |
//! | how it gets them from Ringlog while it is in sync | [`stream`] |
//! | how a leader changes the ISR | [`isr`] |
//! | where the logs of a leader begin and end | [`offsets`] |
//! | what a follower need not repeat in its fetches | [`session`] |
//! | what a replica does while its disk is full | [`aside`] |
//! | what it reports while its partition has no leader | [`leaderless`] |
//! | where it begins if its leader has old records only in remote storage | [`remote`] |
//! | how it replaces damaged or outdated records | [`repair`] |
//!
//! The rules are in [`replication`](crate::replication).

pub(super) mod aside;
pub(super) mod copy;
mod fetcher;
mod isr;
mod late;
mod leaderless;
mod offsets;
mod remote;
mod repair;
pub(crate) mod session;
pub(super) mod stream;
mod tiered;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use tokio::sync::Semaphore;

use crate::base::{NodeId, TopicPartition};
use crate::limits::REPAIRS_MAX;
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::hub::Hub;
use crate::shard::partitions::Partitions;

/// The tasks of a shard that keep replicas in sync.
pub(super) struct Replication {
    hub: Rc<Hub>,
    partitions: Rc<Partitions>,
    /// The brokers from which this shard copies partitions.
    leaders: RefCell<BTreeMap<NodeId, Rc<fetcher::Leader>>>,
    /// The replicas with a full disk or damaged records, until they are well again.
    watched: RefCell<BTreeMap<TopicPartition, Rc<Hosted>>>,
    /// Limits the repairs that read at once.
    repairs: Semaphore,
    late: Rc<late::Late>,
}

impl Replication {
    pub(super) fn new(hub: &Rc<Hub>) -> Rc<Replication> {
        Rc::new(Replication {
            hub: hub.clone(),
            partitions: hub.partitions.clone(),
            leaders: RefCell::default(),
            watched: RefCell::default(),
            repairs: Semaphore::new(REPAIRS_MAX),
            late: late::Late::new(hub.partitions.storage.buffers.copied_bytes),
        })
    }

    /// Starts the tasks that report to the controller. They run until the shard ends.
    pub(super) fn start(self: &Rc<Self>) {
        self.set_lacking_aside();
        spawn(self.clone().run_isr_changes());
        spawn(self.clone().run_asides());
    }
}
