//! The sending side of the mesh.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use rtrb::{Producer, PushError};

use super::Address;
use super::bell::Bell;
use super::shared_wake::{SharedWake, SharedWakes};

/// Returns a message that was not sent: the ring is full, and the limit of parked messages is reached.
#[derive(PartialEq, Eq, Debug)]
pub struct Full<M>(pub M);

/// Whether a message wakes a sleeping receiver. Messages keep their order either way.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Wake {
    Now,
    /// Not if the receiver will [soon look](super::Receiver::recv_batch_until) by itself.
    UnlessPolling,
    /// The sender holds a [`SharedWake`] of the receiver.
    Never,
}

/// Sends to every other end. Cheap to clone, and stays on its thread.
pub struct Sender<M> {
    shared: Rc<Shared<M>>,
}

struct Shared<M> {
    place: usize,
    bells: Arc<[Bell]>,
    lanes: RefCell<Vec<Option<Lane<M>>>>,
    parked_max: usize,
    /// False if no lane has parked messages.
    may_have_parked: Cell<bool>,
    wakes: SharedWakes,
}

struct Lane<M> {
    ring: Producer<M>,
    parked: VecDeque<M>,
    waiting: Vec<Waker>,
}

impl<M> Clone for Sender<M> {
    fn clone(&self) -> Self {
        Sender {
            shared: self.shared.clone(),
        }
    }
}

impl<M> fmt::Debug for Sender<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Sender(of place {})", self.shared.place)
    }
}

impl<M: Send> Sender<M> {
    pub(super) fn new(
        place: usize,
        bells: Arc<[Bell]>,
        rings: Vec<Option<Producer<M>>>,
        parked_max: usize,
    ) -> Sender<M> {
        let lane = |ring: Option<Producer<M>>| {
            ring.map(|ring| Lane {
                ring,
                parked: VecDeque::new(),
                waiting: Vec::new(),
            })
        };
        Sender {
            shared: Rc::new(Shared {
                place,
                bells,
                lanes: RefCell::new(rings.into_iter().map(lane).collect()),
                parked_max,
                may_have_parked: Cell::new(false),
                wakes: SharedWakes::default(),
            }),
        }
    }

    /// Sends a request, or returns it if the receiver is too far behind. In that case, stop reading from the client
    /// that causes the load until [`Self::poll_room`] is ready.
    ///
    /// # Panics
    ///
    /// If the address is the sender's own or not in the mesh.
    pub fn try_send(&self, to: Address, message: M) -> Result<(), Full<M>> {
        self.try_send_with(to, message, Wake::Now)
    }

    #[doc(hidden)]
    pub fn try_send_with(&self, to: Address, message: M, wake: Wake) -> Result<(), Full<M>> {
        let place = self.place_of(to);
        let mut lanes = self.shared.lanes.borrow_mut();
        let lane = lane_to(&mut lanes, place);
        if lane.parked.len() >= self.shared.parked_max {
            return Err(Full(message));
        }
        self.put(lane, place, message, wake);
        Ok(())
    }

    /// Sends the answer to a request of `to`. It is never refused, because the number of requests is bounded.
    ///
    /// # Panics
    /// As [`Self::try_send`].
    pub fn reply(&self, to: Address, message: M) {
        self.reply_with(to, message, Wake::Now);
    }

    #[doc(hidden)]
    pub fn reply_with(&self, to: Address, message: M, wake: Wake) {
        let place = self.place_of(to);
        let mut lanes = self.shared.lanes.borrow_mut();
        self.put(lane_to(&mut lanes, place), place, message, wake);
    }

    /// A wake-up for this end.
    #[doc(hidden)]
    pub fn shared_wake(&self) -> SharedWake {
        let shared = &self.shared;
        shared.wakes.take(&shared.bells, shared.place)
    }

    /// Sends a request as soon as its lane has room for it.
    pub async fn send(&self, to: Address, message: M) {
        let mut message = Some(message);
        std::future::poll_fn(|cx| {
            while let Some(taken) = message.take() {
                match self.try_send(to, taken) {
                    Ok(()) => return Poll::Ready(()),
                    Err(Full(back)) => message = Some(back),
                }
                if self.poll_room(cx, to).is_pending() {
                    return Poll::Pending;
                }
            }
            Poll::Ready(())
        })
        .await;
    }

    /// Ready when a request to `to` would be taken.
    pub fn poll_room(&self, cx: &mut Context<'_>, to: Address) -> Poll<()> {
        let place = self.place_of(to);
        let mut lanes = self.shared.lanes.borrow_mut();
        let lane = lane_to(&mut lanes, place);
        if lane.parked.len() < self.shared.parked_max {
            return Poll::Ready(());
        }
        if !lane.waiting.iter().any(|waker| waker.will_wake(cx.waker())) {
            lane.waiting.push(cx.waker().clone());
        }
        Poll::Pending
    }

    /// Messages that wait for room in rings.
    pub fn parked(&self) -> usize {
        let lanes = self.shared.lanes.borrow();
        lanes.iter().flatten().map(|lane| lane.parked.len()).sum()
    }

    fn place_of(&self, address: Address) -> usize {
        let control = self.shared.bells.len() - 1;
        match address {
            Address::Shard(shard) if shard.index() < control => shard.index(),
            Address::Control => control,
            Address::Shard(shard) => panic!("shard {shard} is not in the mesh"),
        }
    }

    fn put(&self, lane: &mut Lane<M>, to: usize, message: M, wake: Wake) {
        if !lane.parked.is_empty() {
            lane.parked.push_back(message);
            return;
        }
        match lane.ring.push(message) {
            Ok(()) => self.publish(to, wake),
            Err(PushError::Full(message)) => {
                // The ring may be full of messages that did not wake the receiver.
                self.publish(to, Wake::Now);
                lane.parked.push_back(message);
                self.refill(lane, to);
            }
        }
    }

    fn publish(&self, to: usize, wake: Wake) {
        let bell = &self.shared.bells[to];
        bell.add_sender(self.shared.place);
        match wake {
            Wake::Now => bell.ring_if_asleep(),
            Wake::UnlessPolling => bell.ring_unless_polling(),
            Wake::Never => {}
        }
    }

    /// Sends parked messages whose lanes have room. This end's receiver calls it on every poll, and always before it
    /// sleeps.
    pub(super) fn refill_all(&self) {
        if !self.shared.may_have_parked.take() {
            return;
        }
        let mut lanes = self.shared.lanes.borrow_mut();
        for (place, lane) in lanes.iter_mut().enumerate() {
            if let Some(lane) = lane
                && !lane.parked.is_empty()
            {
                self.refill(lane, place);
            }
        }
    }

    fn refill(&self, lane: &mut Lane<M>, to: usize) {
        if lane.push_parked() {
            self.publish(to, Wake::Now);
        }
        if !lane.parked.is_empty() {
            self.shared.may_have_parked.set(true);
            self.shared.bells[self.shared.place].starve(to);
            if lane.push_parked() {
                self.publish(to, Wake::Now);
            }
        }
        if lane.parked.len() < self.shared.parked_max {
            lane.waiting.drain(..).for_each(Waker::wake);
        }
    }
}

impl<M> Lane<M> {
    /// Moves as many parked messages as fit to the ring. Returns true if any moved.
    fn push_parked(&mut self) -> bool {
        let mut moved = false;
        while let Some(message) = self.parked.pop_front() {
            if let Err(PushError::Full(message)) = self.ring.push(message) {
                self.parked.push_front(message);
                break;
            }
            moved = true;
        }
        moved
    }
}

fn lane_to<M>(lanes: &mut [Option<Lane<M>>], place: usize) -> &mut Lane<M> {
    match &mut lanes[place] {
        Some(lane) => lane,
        None => panic!("an end does not send to itself"),
    }
}
