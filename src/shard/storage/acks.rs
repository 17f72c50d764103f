//! Produce requests that wait until their records are written or synced.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::ops::Range;

use crate::protocol::ErrorCode;
use crate::shard::partitions::append::AckSink;

/// The produce requests of a shard that wait for an acknowledgement.
#[derive(Default)]
pub struct WaitingProduces {
    next: Cell<u64>,
    open: RefCell<HashMap<u64, AckSink>>,
    ready: RefCell<Vec<(u64, Result<(), ErrorCode>)>>,
}

impl WaitingProduces {
    /// The token of the next waiting request.
    pub fn next_token(&self) -> u64 {
        self.next.get()
    }

    /// Answers the requests with these tokens that still wait with REQUEST_TIMED_OUT. Their records stay in the log.
    pub fn expire(&self, tokens: Range<u64>) {
        for token in tokens {
            self.ready(token, Err(ErrorCode::RequestTimedOut));
        }
        self.deliver();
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

    /// An acknowledgement is ready. [`deliver`](Self::deliver) passes it on later, when no partition is borrowed.
    pub fn ready(&self, token: u64, result: Result<(), ErrorCode>) {
        self.ready.borrow_mut().push((token, result));
    }

    /// Delivers all acknowledgements that are ready.
    pub fn deliver(&self) {
        let ready = self.ready.take();
        for (token, result) in ready {
            let sink = self.open.borrow_mut().remove(&token);
            match sink {
                Some(AckSink::Produce(gather, item)) => gather.acknowledge(item, result),
                Some(AckSink::Own(sender)) => sender.send(result),
                None => {}
            }
        }
    }
}
