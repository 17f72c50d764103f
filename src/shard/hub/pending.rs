//! Calls from one shard to the shard that owns the data: one message to the owner, and one back.
//!
//! A call to the shard itself works in the same way, without messages.

use std::cell::{Cell, RefCell};
use std::future::Future;
use std::marker::PhantomData;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};

use rustc_hash::FxHashMap;

use crate::base::recycle::{BoxedFuture, Lease};
use crate::base::{ShardId, free_lists};
use crate::node::calls::control::ControlReply;
use crate::node::calls::shard::Reply;
use crate::node::calls::{Message, Question};
use crate::shard::calls::oneshot::{self, Receiver, Sender};
use crate::shard::hub::Hub;

free_lists! {
    static REPLIES: Receiver<Reply>;
}

/// The calls of a shard that wait for their answers.
#[derive(Default)]
pub struct Calls {
    next_token: Cell<u64>,
    to_shards: RefCell<FxHashMap<u64, Sender<Reply>>>,
    to_control: RefCell<FxHashMap<u64, Sender<ControlReply>>>,
}

impl Calls {
    /// Registers a call to another shard. Returns its token, and the receiver of the answer.
    pub fn open(&self) -> (u64, Lease<Receiver<Reply>>) {
        let (token, receiver) = (self.token(), REPLIES.lease(1));
        self.to_shards.borrow_mut().insert(token, receiver.sender());
        (token, receiver)
    }

    /// Registers a request to the control thread.
    pub fn open_control(&self) -> (u64, Receiver<ControlReply>) {
        let token = self.token();
        let (sender, receiver) = oneshot::oneshot();
        self.to_control.borrow_mut().insert(token, sender);
        (token, receiver)
    }

    /// Passes an answer to its call. Answers to cancelled calls are dropped.
    pub fn answer(&self, token: u64, reply: Reply) {
        let sender = self.to_shards.borrow_mut().remove(&token);
        if let Some(sender) = sender {
            sender.send(reply);
        }
    }

    /// Passes an answer of the control thread to its request.
    pub fn answer_control(&self, token: u64, reply: ControlReply) {
        let sender = self.to_control.borrow_mut().remove(&token);
        if let Some(sender) = sender {
            sender.send(reply);
        }
    }

    fn forget(&self, token: u64) -> bool {
        self.to_shards.borrow_mut().remove(&token).is_some()
    }

    fn token(&self) -> u64 {
        let token = self.next_token.get();
        self.next_token.set(token + 1);
        token
    }
}

/// A future answer. Dropping it before the answer arrives cancels the work.
pub struct Pending<Q> {
    work: Work,
    question: PhantomData<fn(Q)>,
}

enum Work {
    /// This shard does the work itself.
    Local(BoxedFuture<Reply>),
    /// Another shard does the work.
    Remote(Remote),
}

/// A call to another shard.
struct Remote {
    hub: Rc<Hub>,
    owner: ShardId,
    token: u64,
    receiver: Lease<Receiver<Reply>>,
}

impl<Q> Pending<Q> {
    pub(super) fn is_local(&self) -> bool {
        matches!(self.work, Work::Local(_))
    }
}

impl<Q: Question<Reply = Reply>> Pending<Q> {
    pub fn local(work: BoxedFuture<Reply>) -> Pending<Q> {
        Pending {
            work: Work::Local(work),
            question: PhantomData,
        }
    }

    pub fn remote(
        hub: Rc<Hub>,
        owner: ShardId,
        token: u64,
        receiver: Lease<Receiver<Reply>>,
    ) -> Pending<Q> {
        Pending {
            work: Work::Remote(Remote {
                hub,
                owner,
                token,
                receiver,
            }),
            question: PhantomData,
        }
    }
}

impl<Q: Question<Reply = Reply>> Future for Pending<Q> {
    /// `None` if the owner is shutting down.
    type Output = Option<Q::Answer>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Q::Answer>> {
        let reply = match &mut self.work {
            Work::Local(work) => Pin::new(work).poll(cx).map(Some),
            Work::Remote(remote) => Pin::new(&mut remote.receiver).poll(cx),
        };
        reply.map(|reply| Q::answer(reply?))
    }
}

impl Drop for Remote {
    fn drop(&mut self) {
        if self.hub.calls.forget(self.token) {
            let cancel = Message::Cancel {
                from: self.hub.id,
                token: self.token,
            };
            self.hub.send(self.owner, cancel);
        }
    }
}
