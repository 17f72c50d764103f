//! Produce requests that wait until their records are written or synced.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use rustc_hash::FxHashMap;

use crate::io::timer::TaskBell;
use crate::node::calls::shard::ProduceResult;
use crate::protocol::ErrorCode;
use crate::shard::calls::oneshot::Sender;

/// The receiver of an acknowledgement.
pub enum AckSink {
    /// An item of a produce job.
    Produce(Rc<Gather>, usize),
    /// A batch of the broker itself.
    Own(Sender<Result<(), ErrorCode>>),
}

/// Collects the results of one job.
#[derive(Default)]
pub struct Gather {
    pub results: RefCell<Vec<ProduceResult>>,
    pub open: Cell<usize>,
    pub done: TaskBell,
}

impl Gather {
    /// Waits until all items are closed.
    pub async fn finished(&self) -> Vec<ProduceResult> {
        self.done.rung().await;
        self.results.take()
    }

    /// An item was acknowledged, or has failed.
    fn acknowledge(&self, item: usize, result: Result<(), ErrorCode>) {
        if let Err(error) = result {
            self.results.borrow_mut()[item] = ProduceResult::failed(error);
        }
        self.close_one();
    }

    pub fn close_one(&self) {
        self.open.set(self.open.get() - 1);
        if self.open.get() == 0 {
            self.done.ring();
        }
    }
}

/// The produce requests of a shard that wait for an acknowledgement.
#[derive(Default)]
pub struct WaitingProduces {
    next: Cell<u64>,
    open: RefCell<FxHashMap<u64, AckSink>>,
}

impl WaitingProduces {
    /// The token of the next waiting request.
    pub fn next_token(&self) -> u64 {
        self.next.get()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.open.borrow().is_empty()
    }

    /// Registers a waiting request.
    pub fn open(&self, sink: AckSink) -> u64 {
        let token = self.next.get();
        self.next.set(token + 1);
        self.open.borrow_mut().insert(token, sink);
        token
    }

    /// Removes a request that was answered in another way.
    pub fn forget(&self, token: u64) {
        self.open.borrow_mut().remove(&token);
    }

    /// Answers a request, if it still waits.
    pub fn answer(&self, token: u64, result: Result<(), ErrorCode>) {
        let sink = self.open.borrow_mut().remove(&token);
        match sink {
            Some(AckSink::Produce(gather, item)) => gather.acknowledge(item, result),
            Some(AckSink::Own(sender)) => sender.send(result),
            None => {}
        }
    }
}
