//! Passes a replica on to another driver, with the produce requests that wait for it.

use std::mem::take;

use super::{Effects, Partition};
use crate::protocol::ErrorCode;

#[doc(hidden)]
impl Partition {
    /// Closes this replica, and returns its successor. Waiting fetches stay here and are woken. The replica must be
    /// [held](Self::hold) and [still](Self::is_still), and so is the successor.
    pub fn hand_over(&mut self, out: &mut Effects) -> Partition {
        assert!(self.is_held && self.is_still());
        // A copy of many producers would block the core, and would live as long as the driver keeps this replica.
        let producers = take(self.log.producers_mut());
        let mut successor = Partition {
            wait_written: take(&mut self.wait_written),
            wait_committed: take(&mut self.wait_committed),
            wait_safe: Default::default(),
            watchers: Default::default(),
            waiting_followers: Default::default(),
            is_awaited: false,
            ..self.clone()
        };
        *successor.log.producers_mut() = producers;
        successor.log.abandon_dating();
        self.close(ErrorCode::NotLeaderOrFollower, out);
        successor
    }

    /// The tokens of the waiting produce requests, for the next driver to replace with its own.
    pub fn produce_tokens(&mut self) -> impl Iterator<Item = &mut u64> {
        (self.wait_written.tokens()).chain(self.wait_committed.tokens())
    }
}
