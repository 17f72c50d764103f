//! The shared state of all clients of a simulation.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::path::PathBuf;

use crate::base::TopicId;
use crate::io::executor::Process;
use crate::io::{clock, fs, random};
use crate::protocol::ErrorCode;
use crate::sim::client::{Client, leader_of, pause};
use crate::sim::cluster::port_of;
use crate::sim::history::{Fact, History, Place, Record};
use crate::sim::transactions::ledger::Ledger;

/// A second of the simulated clock.
pub const SECOND_US: u64 = 1_000_000;

pub struct World {
    pub history: RefCell<History>,
    pub ledger: RefCell<Ledger>,
    /// The leader epochs of a cluster, as the controller knows them.
    pub leader_epochs: RefCell<BTreeMap<Place, i32>>,
    /// True if a client has learned of a record since the last check of the replicas.
    pub has_learned: Cell<bool>,
    pub is_ending: Cell<bool>,
    pub producers: Cell<usize>,
    /// The number of clients that have not ended.
    pub clients: Cell<usize>,
    /// The second of each minute in which all clients are busy.
    pub busy_second: u64,
    /// The longest pause at other times.
    pub calm_ms: u64,
    /// The number of brokers in the cluster, or 0 for a single node.
    pub brokers: u32,
    /// The number of the broker's process. It changes only after a crash, because a clean shutdown loses nothing.
    pub process: Cell<u32>,
    /// The number of times that a replica was read to its end and compared with its model.
    pub audits: Cell<u64>,
    /// The topics whose deletion is complete, so that no start may find a directory of them.
    pub(crate) deleted: RefCell<BTreeSet<TopicId>>,
    /// True while a client may choose the moment of the broker's crash.
    pub(crate) may_crash: Cell<bool>,
    /// True if the disk of a single node is full or broken at some time in its current process.
    pub(crate) has_disk_errors: Cell<bool>,
    /// The process of a single node, unless it has disk errors or is stopping.
    pub(super) healthy_process: Cell<Option<Process>>,
    /// The data directories of a single node.
    pub(crate) data_dirs: Vec<PathBuf>,
}

impl World {
    /// The world at the start. `calm_ms` is 2 to one of the powers `calm_powers`.
    pub(super) fn draw(brokers: u32, calm_powers: RangeInclusive<u64>) -> World {
        World {
            brokers,
            history: RefCell::default(),
            ledger: RefCell::default(),
            leader_epochs: RefCell::default(),
            has_learned: Cell::new(false),
            is_ending: Cell::new(false),
            producers: Cell::new(0),
            clients: Cell::new(1),
            busy_second: random::below(60),
            calm_ms: 1 << random::between(*calm_powers.start(), *calm_powers.end()),
            process: Cell::new(1),
            audits: Cell::new(0),
            deleted: RefCell::default(),
            may_crash: Cell::new(false),
            has_disk_errors: Cell::new(false),
            healthy_process: Cell::new(None),
            data_dirs: Vec::new(),
        }
    }

    /// The longest pause of a client between two requests.
    pub fn think_ms(&self) -> u64 {
        let is_busy = clock::mono_us() / SECOND_US % 60 == self.busy_second;
        if is_busy { 50 } else { self.calm_ms }
    }

    /// Ends the broker within a few changes of its disk, if a client may still choose that moment.
    pub(crate) fn crash_soon(&self) -> bool {
        let may_crash = self.may_crash.replace(false);
        if may_crash {
            fs::end_after(Some(random::below(1 << random::below(5))));
        }
        may_crash
    }

    /// Checks that a client has not noticed a handover. `asked` is the [healthy process](Self::healthy_process) at the time of
    /// the request.
    pub(super) fn check_not_redirected(&self, asked: Option<Process>, code: i16) {
        let was_healthy = asked.is_some() && asked == self.healthy_process.get();
        for error in [ErrorCode::NotLeaderOrFollower, ErrorCode::NotCoordinator] {
            assert!(
                !(was_healthy && code == error.code()),
                "a healthy single node answers {error}"
            );
        }
    }

    /// True once clients should finish.
    pub fn is_ending(&self) -> bool {
        self.is_ending.get()
    }

    /// True once no producer will send anything.
    pub fn are_producers_done(&self) -> bool {
        self.is_ending() && self.producers.get() == 0
    }

    /// A consumer has ended.
    pub fn leave(&self) {
        self.clients.set(self.clients.get() - 1);
    }

    /// A producer has ended.
    pub fn leave_as_producer(&self) {
        self.producers.set(self.producers.get() - 1);
        self.leave();
    }

    /// Connects to a leader of this epoch or a later one, and returns its epoch. A single node has -1.
    pub async fn connect_since(&self, place: Place, epoch: i32) -> (Client, i32) {
        if self.brokers == 0 {
            return (Client::connect().await, -1);
        }
        loop {
            if let Some(found) = self.find_leader(place).await.filter(|it| it.1 >= epoch) {
                return found;
            }
            pause(500).await;
        }
    }

    /// Asks any broker for the leader, and connects to it.
    async fn find_leader(&self, (topic, partition): Place) -> Option<(Client, i32)> {
        let any = random::between(1, self.brokers.into()) as u32;
        let mut client = Client::connect_to(port_of(any)).await?;
        let (leader, epoch) = leader_of(&mut client, topic, partition).await.ok()??;
        Some((Client::connect_to(port_of(leader)).await?, epoch))
    }

    /// The offset after the last record that cannot be lost.
    pub fn safe_end(&self, place: Place) -> i64 {
        self.history.borrow().safe_end(place)
    }

    /// The number of the broker's process.
    pub fn process(&self) -> u32 {
        self.process.get()
    }

    /// The number of power cuts so far.
    pub fn power_cuts(&self) -> u32 {
        self.history.borrow().power_cuts()
    }

    /// The controller's leader epoch of a partition. A single node has -1.
    pub fn leader_epoch(&self, place: Place) -> i32 {
        *self.leader_epochs.borrow().get(&place).unwrap_or(&-1)
    }

    /// A client has learned that a record of a transaction is at an offset.
    pub fn learn_transactional(&self, place: Place, offset: i64, record: Record) {
        self.learn(place, offset, Fact::safe(record, None));
        self.ledger.borrow_mut().place(place, offset, record);
    }

    /// A client has learned that a record is at an offset.
    pub fn learn(&self, place: Place, offset: i64, fact: Fact) {
        self.has_learned.set(true);
        let learned = self.history.borrow_mut().learn(place, offset, fact);
        if let Err(fault) = learned {
            panic!("{fault}");
        }
    }
}
