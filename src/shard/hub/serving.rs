//! Serves the calls of other shards. A call that has to wait stays with a task, and that task is reused for later calls.

use std::cell::{Cell, OnceCell, RefCell};
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::{Rc, Weak};
use std::task::{Context, Poll, Waker};

use rustc_hash::FxHashMap;

use crate::base::ShardId;
use crate::base::recycle::BoxedFuture;
use crate::limits::IDLE_SERVERS_MAX;
use crate::mesh::{Address, SharedWake, Wake};
use crate::node::calls::Message;
use crate::node::calls::shard::Reply;
use crate::shard::calls::oneshot::shared_waker;
use crate::shard::hub::Hub;

#[derive(Default)]
pub(in crate::shard) struct Servers {
    /// By the caller and its token.
    busy: RefCell<FxHashMap<(ShardId, u64), Rc<Server>>>,
    idle: RefCell<Vec<Rc<Server>>>,
}

/// The state of one task.
#[derive(Default)]
struct Server {
    call: RefCell<Option<OpenCall>>,
    /// Set when the task first runs. Earlier calls may have left any number of its clones behind.
    waker: OnceCell<Waker>,
    is_dismissed: Cell<bool>,
}

struct OpenCall {
    from: ShardId,
    token: u64,
    work: BoxedFuture<Reply>,
    /// Set if only the last reply to the caller's request wakes it.
    caller: Option<SharedWake>,
}

impl Servers {
    /// Drops the work for a call, unless it has ended.
    pub(in crate::shard) fn cancel(&self, from: ShardId, token: u64) {
        let server = self.busy.borrow_mut().remove(&(from, token));
        if let Some(server) = server {
            drop(server.call.take());
            self.release(server);
        }
    }

    fn release(&self, server: Rc<Server>) {
        let mut idle = self.idle.borrow_mut();
        if idle.len() < IDLE_SERVERS_MAX {
            return idle.push(server);
        }
        server.is_dismissed.set(true);
        server.waker().wake_by_ref();
    }
}

impl Server {
    /// A task that has not run yet needs no wake-up.
    fn waker(&self) -> &Waker {
        self.waker.get().unwrap_or(Waker::noop())
    }

    fn poll(&self, hub: &Weak<Hub>, cx: &mut Context<'_>) -> Poll<()> {
        self.waker.get_or_init(|| shared_waker(cx.waker()));
        let Some(hub) = hub.upgrade() else {
            return Poll::Ready(());
        };
        if let Some(key) = self.advance(&hub) {
            let server = hub.servers.busy.borrow_mut().remove(&key);
            hub.servers
                .release(server.expect("a server with a call is busy"));
        }
        match self.is_dismissed.get() {
            true => Poll::Ready(()),
            false => Poll::Pending,
        }
    }

    /// Continues the call, and replies if it ends. Returns its caller and token in that case.
    fn advance(&self, hub: &Hub) -> Option<(ShardId, u64)> {
        let mut call = self.call.borrow_mut();
        let work = Pin::new(&mut call.as_mut()?.work);
        let Poll::Ready(reply) = work.poll(&mut Context::from_waker(self.waker())) else {
            return None;
        };
        let OpenCall {
            from,
            token,
            caller,
            ..
        } = call.take()?;
        hub.metrics.mesh_messages.increment();
        let wake = if caller.is_some() {
            Wake::Never
        } else {
            Wake::Now
        };
        (hub.mesh).reply_with(Address::Shard(from), Message::Reply { token, reply }, wake);
        drop(caller);
        Some((from, token))
    }
}

impl Hub {
    /// Replies at once if the work is complete after its first poll.
    pub(in crate::shard) fn serve_remote(
        self: &Rc<Self>,
        from: ShardId,
        token: u64,
        work: BoxedFuture<Reply>,
        caller: Option<SharedWake>,
    ) {
        let idle = self.servers.idle.borrow_mut().pop();
        let server = idle.unwrap_or_else(|| self.start_server());
        server.call.replace(Some(OpenCall {
            from,
            token,
            work,
            caller,
        }));
        match server.advance(self) {
            Some(_) => self.servers.release(server),
            None => drop(self.servers.busy.borrow_mut().insert((from, token), server)),
        }
    }

    fn start_server(self: &Rc<Self>) -> Rc<Server> {
        let (server, hub) = (Rc::<Server>::default(), Rc::downgrade(self));
        let own = server.clone();
        self.spawn(poll_fn(move |cx| own.poll(&hub, cx)));
        server
    }
}

#[cfg(test)]
mod tests;
