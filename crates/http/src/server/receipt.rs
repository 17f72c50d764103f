//! Finds out whether a response has reached its client. HTTP has no acknowledgement, so this module checks the TCP connection.

use std::os::fd::RawFd;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use crate::base::lock;
use crate::io::delivery::{Delivery, delivery_on, shut_down};
use crate::limits::RECEIPT_PAUSE;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fate {
    /// The client's host has acknowledged the whole response, and has not reset the connection.
    Arrived,
    /// The whole response was sent, and then the connection was reset.
    Reset,
    Lost,
}

#[derive(Clone, Copy, Default)]
enum Stage {
    #[default]
    Writing,
    /// The connection has taken the last byte, but TLS may still hold it.
    Written,
    /// The socket has it. [`Outbox`] ends this stage before the socket is closed.
    Sent(RawFd),
    /// The same after the shutdown of the socket.
    ShutDown(RawFd),
    Ended(Fate),
}

/// The progress of one response. Its handler keeps a clone.
#[derive(Clone, Default)]
pub struct Receipt(Arc<Mutex<Stage>>);

impl Receipt {
    /// Blocks until the fate is known. `None` if the response is still on its way after `limit`.
    pub fn wait(&self, limit: Duration) -> Option<Fate> {
        let begun = Instant::now();
        loop {
            let is_dropped = self.is_only_clone();
            let fate = self.fate().or(is_dropped.then_some(Fate::Lost));
            if fate.is_some() || begun.elapsed() >= limit {
                return fate;
            }
            std::thread::sleep(RECEIPT_PAUSE);
        }
    }

    pub(crate) fn note_written(&self) {
        let mut stage = lock(&self.0);
        if matches!(*stage, Stage::Writing) {
            *stage = Stage::Written;
        }
    }

    #[cfg(test)]
    pub(crate) fn is_written(&self) -> bool {
        matches!(*lock(&self.0), Stage::Written)
    }

    fn is_only_clone(&self) -> bool {
        Arc::strong_count(&self.0) == 1
    }

    /// The first result stays: a later reset says nothing about this response.
    fn fate(&self) -> Option<Fate> {
        let mut stage = lock(&self.0);
        let fate = match *stage {
            Stage::Writing | Stage::Written => return None,
            Stage::Sent(socket) => fate_of(delivery_on(socket, false))?,
            Stage::ShutDown(socket) => fate_of(delivery_on(socket, true))?,
            Stage::Ended(fate) => fate,
        };
        *stage = Stage::Ended(fate);
        Some(fate)
    }
}

fn fate_of(delivery: Delivery) -> Option<Fate> {
    match delivery {
        Delivery::InTransit => None,
        Delivery::Acknowledged | Delivery::Closed => Some(Fate::Arrived),
        Delivery::Reset => Some(Fate::Reset),
    }
}

/// The receipt of a connection's last response, while its fate is open.
#[derive(Clone)]
pub(crate) struct Outbox {
    socket: RawFd,
    last: Arc<Mutex<Option<Receipt>>>,
}

impl Outbox {
    pub(super) fn of(socket: RawFd) -> Outbox {
        Outbox {
            socket,
            last: Arc::default(),
        }
    }

    pub(crate) fn track(&self, receipt: Receipt) {
        self.close();
        *lock(&self.last) = Some(receipt);
    }

    pub(super) fn note_flushed(&self) {
        if let Some(receipt) = &*lock(&self.last) {
            let mut stage = lock(&receipt.0);
            if matches!(*stage, Stage::Written) {
                *stage = Stage::Sent(self.socket);
            }
        }
    }

    /// Shuts the socket down if it has a response whose fate is open.
    pub(super) fn shut_down(&self) {
        if let Some(receipt) = &*lock(&self.last) {
            let mut stage = lock(&receipt.0);
            if let Stage::Sent(socket) = *stage {
                *stage = match delivery_on(socket, false) {
                    Delivery::Reset => Stage::Ended(Fate::Reset),
                    _ => Stage::ShutDown(socket),
                };
                shut_down(socket);
            }
        }
    }

    /// True if a handler waits for the fate of a response that the socket has, and the client can still reset the connection.
    pub(super) fn is_waiting(&self) -> bool {
        let is_open = |it: &Receipt| match *lock(&it.0) {
            Stage::Sent(_) => true,
            Stage::ShutDown(socket) => !matches!(
                delivery_on(socket, true),
                Delivery::Closed | Delivery::Reset
            ),
            _ => false,
        };
        let last = lock(&self.last);
        last.as_ref()
            .is_some_and(|it| !it.is_only_clone() && is_open(it))
    }

    /// Fixes the fate if it is known. Call this when the client sends its next request or closes its side.
    pub(super) fn review(&self) {
        lock(&self.last).take_if(|it| it.fate().is_some());
    }

    /// A response whose fate is still open counts as lost.
    pub(super) fn close(&self) {
        self.review();
        if let Some(receipt) = lock(&self.last).take() {
            *lock(&receipt.0) = Stage::Ended(Fate::Lost);
        }
    }
}
