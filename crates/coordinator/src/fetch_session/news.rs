//! How the owners of partitions tell a fetch session what has changed.
//!
//! The list is shared between cores instead of sent. A message could still be on its way when a client fetches what it has
//! just produced.

use std::sync::{Mutex, MutexGuard};

use crate::base::{ShardId, lock};

/// The number of a partition in its session.
pub type Slot = u32;

/// A fetch that waits for news.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Waiter {
    pub shard: ShardId,
    pub token: u64,
}

/// The partitions of a session that have changed since it has read them. A read subscribes to one change, so the list is
/// no longer than the partitions that were read.
#[derive(Default, Debug)]
pub struct News(Mutex<Unread>);

#[derive(Default, Debug)]
struct Unread {
    slots: Vec<Slot>,
    waiter: Option<Waiter>,
}

impl News {
    /// A partition has changed. Returns the fetch to wake.
    pub fn tell(&self, slot: Slot) -> Option<Waiter> {
        let mut unread = self.lock();
        unread.slots.push(slot);
        unread.waiter.take()
    }

    /// Lets a fetch wait for the next news. Returns the fetch to wake: this one if there is news already, or else an earlier
    /// one, whose place it takes.
    pub fn wait(&self, waiter: Waiter) -> Option<Waiter> {
        let mut unread = self.lock();
        if unread.slots.is_empty() {
            unread.waiter.replace(waiter)
        } else {
            Some(waiter)
        }
    }

    /// Adds the partitions since the last call to `out`.
    #[doc(hidden)]
    pub fn take(&self, out: &mut Vec<Slot>) {
        out.append(&mut self.lock().slots);
    }

    fn lock(&self) -> MutexGuard<'_, Unread> {
        lock(&self.0)
    }
}
