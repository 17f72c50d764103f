//! The memory of requests in flight, which causes back-pressure.

use std::rc::Rc;

use crate::shard::hub::Hub;
pub use crate::shard::hub::pressure::{Pressure, RoomWait, Waiters};
use crate::shard::peers::peer::Peer;

/// The memory of a request. It counts against the limits of its shard and its connection until this is dropped.
pub struct Held {
    hub: Rc<Hub>,
    peer: Rc<Peer>,
    bytes: usize,
}

impl Held {
    /// Counts a received request of this size.
    pub fn new(hub: &Rc<Hub>, peer: &Rc<Peer>, bytes: usize) -> Held {
        let mut held = Held {
            hub: hub.clone(),
            peer: peer.clone(),
            bytes: 0,
        };
        held.change(bytes);
        held
    }

    pub(crate) fn hub(&self) -> &Hub {
        &self.hub
    }

    /// True if the connection has other requests in flight.
    pub(crate) fn is_pipelined(&self) -> bool {
        self.peer.in_flight_bytes.get() > self.bytes
    }

    /// Changes the counted memory of the request.
    pub fn change(&mut self, bytes: usize) {
        let of_peer = &self.peer.in_flight_bytes;
        of_peer.set(of_peer.get() + bytes - self.bytes);
        self.hub.pressure.take(bytes);
        self.hub.pressure.give_back(self.bytes);
        let of_shard = self.hub.pressure.in_flight_bytes();
        self.hub.metrics.in_flight_bytes.set(of_shard as u64);
        self.bytes = bytes;
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.change(0);
    }
}
