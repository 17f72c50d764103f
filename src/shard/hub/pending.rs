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

use crate::base::ShardId;
use crate::io::executor;
use crate::node::calls::control::ControlReply;
use crate::node::calls::shard::Reply;
use crate::node::calls::{Message, Question};
use crate::shard::calls::oneshot::{self, Receiver, Sender};
use crate::shard::hub::Hub;

/// The calls of a shard that wait for their answers.
#[derive(Default)]
pub struct Calls {
    next_token: Cell<u64>,
    to_shards: RefCell<FxHashMap<u64, Sender<Reply>>>,
    to_control: RefCell<FxHashMap<u64, Sender<ControlReply>>>,
    /// Calls of other shards that are being served.
    serving: RefCell<FxHashMap<(ShardId, u64), ServingTask>>,
}

/// `None` while the task is being spawned.
type ServingTask = Option<executor::Task<()>>;

impl Calls {
    /// Registers a call to another shard. Returns its token, and the receiver of the answer.
    pub fn open(&self) -> (u64, Receiver<Reply>) {
        let token = self.token();
        let (sender, receiver) = oneshot::oneshot();
        self.to_shards.borrow_mut().insert(token, sender);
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

    /// Runs the work for another shard's call as a task that can be cancelled. The work must call [`Self::served`] when it ends.
    pub fn serve(&self, from: ShardId, token: u64, work: impl Future<Output = ()> + 'static) {
        // glommio polls a new task at once, so the call may be served before `spawn` returns.
        self.serving.borrow_mut().insert((from, token), None);
        let task = executor::spawn(work);
        if let Some(slot) = self.serving.borrow_mut().get_mut(&(from, token)) {
            *slot = Some(task);
        }
    }

    /// A call was served. Returns its task. If that is the running task, it must not be dropped.
    pub fn served(&self, from: ShardId, token: u64) -> Option<executor::Task<()>> {
        self.serving.borrow_mut().remove(&(from, token)).flatten()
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
    Local(Pin<Box<dyn Future<Output = Reply>>>),
    /// Another shard does the work.
    Remote(Remote),
}

/// A call to another shard.
struct Remote {
    hub: Rc<Hub>,
    owner: ShardId,
    token: u64,
    receiver: Receiver<Reply>,
}

impl<Q> Pending<Q> {
    pub(super) fn is_local(&self) -> bool {
        matches!(self.work, Work::Local(_))
    }
}

impl<Q: Question<Reply = Reply>> Pending<Q> {
    pub fn local(work: Pin<Box<dyn Future<Output = Reply>>>) -> Pending<Q> {
        Pending {
            work: Work::Local(work),
            question: PhantomData,
        }
    }

    pub fn remote(
        hub: Rc<Hub>,
        owner: ShardId,
        token: u64,
        receiver: Receiver<Reply>,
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
            Work::Local(work) => work.as_mut().poll(cx).map(Some),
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::io::executor::testing::run_on_shard;
    use crate::io::executor::yield_to_io;

    #[test]
    fn a_served_call_leaves_no_entry_however_soon_it_ends() {
        run_on_shard(|| async {
            let (calls, from) = (Rc::new(Calls::default()), ShardId(1));
            for yields in 0..3 {
                let (server, (done, ended)) = (calls.clone(), oneshot::oneshot());
                calls.serve(from, yields, async move {
                    for _ in 0..yields {
                        yield_to_io().await;
                    }
                    if let Some(task) = server.served(from, yields) {
                        task.detach();
                    }
                    done.send(());
                });
                assert_eq!(ended.await, Some(()));
                assert!(calls.serving.borrow().is_empty(), "after {yields} yields");
            }
        });
    }
}
