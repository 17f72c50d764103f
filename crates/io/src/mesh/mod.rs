//! The mesh: bounded queues between all shards, and between each shard and the control thread.
//!
//! Each pair of threads has a single-producer ring in each direction. An idle receiver sleeps on a doorbell, which a
//! sender rings only then. So a burst costs one wake-up. If a ring is full, the sender parks the message, up to a
//! bound, and sends it once the receiver has made room. Beyond the bound, the sender gets [`Full`] and must wait.
//!
//! The mesh cannot deadlock. Receivers always read their messages. A [reply](Sender::reply) is never refused, because
//! the number of replies is bounded by the requests that its receiver was allowed to send.

mod bell;
mod receiver;
mod sender;
mod shared_wake;
#[cfg(all(test, not(feature = "sim")))]
mod tests;

use std::io;
use std::sync::Arc;

use rtrb::{Consumer, Producer, RingBuffer};

use crate::base::ShardId;
use bell::Bell;

pub use receiver::Receiver;
pub use sender::{Full, Sender};
#[doc(hidden)]
pub use {sender::Wake, shared_wake::SharedWake};

/// An end of the mesh.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Address {
    Shard(ShardId),
    /// The control thread.
    Control,
}

/// The capacity of the mesh.
#[derive(Clone, Copy, Debug)]
pub struct MeshBounds {
    /// Messages in the ring of each ordered pair.
    pub ring_messages: usize,
    /// Requests that a sender may park for each full ring.
    pub parked_messages: usize,
}

impl MeshBounds {
    /// Bounds for a number of shards: with more pairs, the rings are smaller, so that all rings together need only a
    /// few megabytes.
    pub fn for_shards(shards: usize) -> MeshBounds {
        let ends = shards + 1;
        MeshBounds {
            ring_messages: (64 * 1024 / (ends * ends)).clamp(16, 1024),
            parked_messages: 1024,
        }
    }
}

/// An end that its thread has not opened yet.
#[derive(Debug)]
pub struct Endpoint<M> {
    address: Address,
    place: usize,
    bells: Arc<[Bell]>,
    /// By index of the other end. The entry for the end itself is `None`.
    to: Vec<Option<Producer<M>>>,
    from: Vec<Option<Consumer<M>>>,
    parked_max: usize,
}

/// The ends of a new mesh.
#[derive(Debug)]
pub struct Ends<M> {
    /// One for each shard, by index.
    pub shards: Vec<Endpoint<M>>,
    pub control: Endpoint<M>,
}

/// Builds a mesh between `shards` shards and the control thread.
pub fn connect<M: Send>(shards: usize, bounds: MeshBounds) -> io::Result<Ends<M>> {
    let count = shards + 1;
    let bells = (0..count)
        .map(|_| Bell::new(count))
        .collect::<io::Result<Arc<[Bell]>>>()?;
    let end = |place: usize| Endpoint {
        address: address_of(place, shards),
        place,
        bells: bells.clone(),
        to: Vec::with_capacity(count),
        from: Vec::with_capacity(count),
        parked_max: bounds.parked_messages,
    };
    let mut ends: Vec<Endpoint<M>> = (0..count).map(end).collect();
    for from in 0..count {
        for to in 0..count {
            let (producer, consumer) = match from == to {
                true => (None, None),
                false => {
                    let (producer, consumer) = RingBuffer::new(bounds.ring_messages);
                    (Some(producer), Some(consumer))
                }
            };
            ends[from].to.push(producer);
            ends[to].from.push(consumer);
        }
    }
    let control = ends.pop().ok_or(io::ErrorKind::InvalidInput)?;
    Ok(Ends {
        shards: ends,
        control,
    })
}

fn address_of(place: usize, shards: usize) -> Address {
    match u16::try_from(place) {
        Ok(index) if place < shards => Address::Shard(ShardId(index)),
        _ => Address::Control,
    }
}

impl<M: Send> Endpoint<M> {
    pub fn address(&self) -> Address {
        self.address
    }

    /// Opens a shard's end on its executor.
    pub fn open_on_shard(self) -> io::Result<(Sender<M>, Receiver<M>)> {
        let waiter = self.bells[self.place].wait_on_executor()?;
        Ok(self.open(waiter))
    }

    /// Opens the control thread's end on the current tokio runtime.
    pub fn open_on_tokio(self) -> io::Result<(Sender<M>, Receiver<M>)> {
        let waiter = bell::Waiter::on_tokio(self.bells.clone(), self.place)?;
        Ok(self.open(waiter))
    }

    fn open(self, waiter: bell::Waiter) -> (Sender<M>, Receiver<M>) {
        let sender = Sender::new(self.place, self.bells.clone(), self.to, self.parked_max);
        let receiver = Receiver::new(self.place, self.bells, self.from, waiter, sender.clone());
        (sender, receiver)
    }
}
