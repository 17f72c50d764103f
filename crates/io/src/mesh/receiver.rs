//! The receiving side of the mesh.

use std::fmt;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use rtrb::Consumer;

use super::bell::{Bell, SENDER_BITS, Waiter};
use super::sender::Sender;

/// The most that one batch takes from one sender, so that none of them waits long.
const BATCH_PER_SENDER: usize = 256;

/// Receives from every other end. It also sends this end's parked messages, so poll it for as long as the end is in
/// use.
pub struct Receiver<M> {
    place: usize,
    bells: Arc<[Bell]>,
    rings: Vec<Option<Consumer<M>>>,
    waiter: Waiter,
    sender: Sender<M>,
}

impl<M> fmt::Debug for Receiver<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Receiver(of place {})", self.place)
    }
}

impl<M: Send> Receiver<M> {
    pub(super) fn new(
        place: usize,
        bells: Arc<[Bell]>,
        rings: Vec<Option<Consumer<M>>>,
        waiter: Waiter,
        sender: Sender<M>,
    ) -> Receiver<M> {
        Receiver {
            place,
            bells,
            rings,
            waiter,
            sender,
        }
    }

    /// Waits for messages and adds a batch of them to `out`, in order for each sender.
    ///
    /// Dropping the future loses no message.
    pub async fn recv_batch(&mut self, out: &mut Vec<M>) {
        std::future::poll_fn(|cx| self.poll_recv_batch(cx, out)).await;
    }

    /// The same, but it also returns once `limit` ends. Meanwhile, [deferred](super::Wake::UnlessPolling) messages do not wake the
    /// task, which finds them whenever it is polled. The future must not be dropped early.
    #[doc(hidden)]
    pub async fn recv_batch_until(&mut self, out: &mut Vec<M>, limit: impl Future<Output = ()>) {
        let mut limit = pin!(limit);
        self.bell().set_polling(true);
        std::future::poll_fn(|cx| {
            // The limit comes first, so that an alarm is consumed even if there are messages.
            let ended = limit.as_mut().poll(cx);
            match self.poll_recv_batch(cx, out) {
                Poll::Pending => ended,
                received => received,
            }
        })
        .await;
        self.bell().set_polling(false);
    }

    /// Ready when `out` has received at least one message.
    pub fn poll_recv_batch(&mut self, cx: &mut Context<'_>, out: &mut Vec<M>) -> Poll<()> {
        loop {
            self.sender.refill_all();
            if self.drain(out) {
                self.bell().wake_up();
                return Poll::Ready(());
            }
            self.bell().fall_asleep();
            self.sender.refill_all();
            if self.bell().has_senders() {
                self.bell().wake_up();
                continue;
            }
            if self.waiter.poll_rung(cx).is_pending() {
                return Poll::Pending;
            }
            self.bell().wake_up();
        }
    }

    fn bell(&self) -> &Bell {
        &self.bells[self.place]
    }

    fn drain(&mut self, out: &mut Vec<M>) -> bool {
        if !self.bell().has_senders() {
            return false;
        }
        let mut senders = self.bell().take_senders();
        let before = out.len();
        while senders != 0 {
            let mut from = senders.trailing_zeros() as usize;
            senders &= senders - 1;
            while from < self.rings.len() {
                self.drain_ring(from, out);
                from += SENDER_BITS;
            }
        }
        out.len() > before
    }

    fn drain_ring(&mut self, from: usize, out: &mut Vec<M>) {
        let Some(ring) = &mut self.rings[from] else {
            return;
        };
        let count = ring.slots().min(BATCH_PER_SENDER);
        if count == 0 {
            return;
        }
        if count == BATCH_PER_SENDER {
            self.bells[self.place].add_sender(from);
        }
        if let Ok(chunk) = ring.read_chunk(count) {
            out.extend(chunk);
            self.bells[from].feed_if_starved(self.place);
        }
    }
}
