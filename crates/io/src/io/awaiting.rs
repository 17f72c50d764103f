//! The `async` forms of the `poll_` methods that every system has.

use std::future::poll_fn;
use std::io;

use super::alarm::Alarm;
use super::disk::{Completion, DiskRing};
use super::event::EventWaiter;
use super::recv_buffer::RecvBuffer;
use super::send_queue::SendQueue;
use super::socket::Socket;
use crate::base::free_lists;

free_lists! {
    static COMPLETIONS: Vec<Completion>;
}

impl Socket {
    /// Receives once; see [`Self::poll_recv`].
    pub async fn recv(&mut self, buffer: &mut RecvBuffer) -> io::Result<usize> {
        poll_fn(|cx| self.poll_recv(cx, buffer)).await
    }

    /// Sends until the queue is empty; see [`Self::poll_send`].
    pub async fn send(&mut self, queue: &mut SendQueue) -> io::Result<()> {
        poll_fn(|cx| self.poll_send(cx, queue)).await
    }
}

impl DiskRing {
    /// Waits until at least one operation has completed, and adds all completions to `out`.
    pub async fn completions(&self, out: &mut Vec<Completion>) {
        poll_fn(|cx| self.poll_completions(cx, out)).await;
    }

    /// Waits for the only operation in flight.
    #[doc(hidden)]
    pub async fn completion(&self) -> io::Result<()> {
        let mut ended = COMPLETIONS.lease(1);
        self.completions(&mut ended).await;
        ended.drain(..).try_for_each(|it| it.result.map(drop))
    }
}

impl Alarm {
    /// Waits until the alarm goes off; see [`Self::poll_rung`].
    pub async fn rung(&self) {
        poll_fn(|cx| self.poll_rung(cx)).await;
    }
}

impl EventWaiter {
    /// Waits until the doorbell is rung.
    pub async fn rung(&self) {
        poll_fn(|cx| self.poll_rung(cx)).await;
    }
}
