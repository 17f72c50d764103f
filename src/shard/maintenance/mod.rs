//! Long work on the files of a shard's partitions, off the core and in steps: compactions, scrubs, and moves between data
//! directories.

pub(crate) mod compaction;
pub(crate) mod moves;
mod scrubs;

use std::cell::Cell;
use std::rc::Rc;

use crate::io::condition::Condition;
use crate::shard::calls::spawn;
use crate::shard::hub::Hub;
use crate::shard::storage::Storage;

pub(crate) struct Maintenance {
    hub: Rc<Hub>,
    storage: Rc<Storage>,
    compactions: compaction::Compactions,
    moves: moves::Moves,
    /// The damage that was known before the start is checked again. Until then, only files know of it.
    pub(crate) knows_damages: Cell<bool>,
    /// The shard stops.
    ends: Cell<bool>,
    /// Notified when a compaction or a move has ended.
    progress: Condition,
}

impl Maintenance {
    pub(crate) fn new(hub: &Rc<Hub>) -> Rc<Maintenance> {
        Rc::new(Maintenance {
            hub: hub.clone(),
            storage: hub.partitions.storage.clone(),
            compactions: Default::default(),
            moves: Default::default(),
            knows_damages: Cell::default(),
            ends: Cell::default(),
            progress: Condition::default(),
        })
    }

    /// Starts its tasks. They run until the shard ends.
    pub(crate) fn start(self: &Rc<Self>) {
        spawn(self.clone().run_compactions());
        spawn(self.clone().run_scrubs());
        spawn(self.clone().run_moves());
    }

    /// Interrupts the compaction and the moves that are under way, and waits for their end.
    pub(crate) async fn end(&self) {
        self.ends.set(true);
        for hosted in self.hub.partitions.all() {
            hosted.progress.notify();
        }
        let is_idle = || !self.compactions.runs.get() && self.moves.running.borrow().is_empty();
        self.progress.until(is_idle).await;
    }
}
