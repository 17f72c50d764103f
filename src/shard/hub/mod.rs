//! What all parts of a shard share: its partitions, the cluster's state, and the ways to other threads and brokers.

pub(super) mod buckets;
pub(super) mod creation;
pub(super) mod pending;
pub(super) mod pressure;
pub(super) mod produce;
pub(super) mod refusals;
pub(super) mod scatter;
pub(super) mod serving;
pub(super) mod suspects;

use std::cell::{Cell, Ref};
use std::rc::{Rc, Weak};
use std::sync::Arc;

use ringlog_security::audit::Audit;

use crate::base::recycle::BoxedFuture;
use crate::base::{MonoMs, Now, ShardId};
use crate::io::{clock, timer};
use crate::limits::{CONTROLLER_WAIT_MS_MAX, WIDE_REQUEST_OWNERS_MIN};
use crate::mesh::{Address, Sender, SharedWake, Wake};
use crate::metadata::config::BrokerConfig;
use crate::metadata::{ClusterImage, Route};
use crate::node::calls::control::{ControlCall, ControlReply, ControlRequest};
use crate::node::calls::shard::{Call, Reply};
use crate::node::calls::{Message, Question};
use crate::quota::ConnectionCounts;
use crate::shard::calls::links::Links;
use crate::shard::calls::spawn;
use crate::shard::metrics::Metrics;
use crate::shard::partitions::Partitions;
use pending::{Calls, Pending};

/// Serves the calls to a shard. The parts call each other through it, as they call other shards, so none needs to know those
/// above it.
pub(crate) trait Owner {
    /// Everything whose order matters is complete when this returns.
    fn serve(&self, call: Call) -> BoxedFuture<Reply>;
}

/// The calls of a request that needs the answers of many owners. [Close](Self::close) it before waiting for them.
pub(crate) struct FanOut {
    owners: Wake,
    caller: SharedWake,
}

impl FanOut {
    /// Puts this shard's own call first. It progresses only while it is awaited, so it would otherwise begin after all others.
    pub(crate) fn close<Q>(self, calls: &mut [Pending<Q>]) {
        if let Some(own) = calls.iter().position(Pending::is_local) {
            calls.swap(0, own);
        }
    }
}

pub struct Hub {
    pub id: ShardId,
    pub metrics: Metrics,
    pub partitions: Rc<Partitions>,
    /// The calls between this shard and others.
    pub calls: Calls,
    pub(super) servers: serving::Servers,
    /// Connections to other brokers.
    pub links: Links,
    pub(super) mesh: Sender<Message>,
    pub(super) owner: Weak<dyn Owner>,
    pub(super) pressure: Rc<pressure::Pressure>,
    pub(super) refusals: refusals::Refusals,
    pub(super) suspects: suspects::Suspects,
    pub(super) audit: Option<Arc<Audit>>,
    /// The connections and share sessions of all shards.
    pub(super) counts: Arc<ConnectionCounts>,
    pub(super) draining: Cell<bool>,
    pub(super) last_number: Cell<u64>,
}

impl Hub {
    /// A number above 0 that this shard has not used before.
    pub(super) fn number(&self) -> u64 {
        self.last_number.update(|last| last + 1);
        self.last_number.get()
    }

    /// The cluster's state, as this shard knows it.
    pub fn image(&self) -> Arc<ClusterImage> {
        self.partitions.image()
    }

    /// The broker's settings. Some can change with each image, so do not store this.
    pub fn config(&self) -> Ref<'_, BrokerConfig> {
        self.partitions.config()
    }

    pub fn now(&self) -> Now {
        clock::now()
    }

    /// The monotonic time, which costs half as much as both clocks.
    pub(crate) fn mono(&self) -> MonoMs {
        clock::mono()
    }

    /// Runs a task of this shard's until it ends.
    pub fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        spawn(task);
    }

    /// The shard that owns a partition now. A route is outdated if it, or its topic, was looked up before a wait.
    pub(crate) fn present_owner(&self, route: Route) -> ShardId {
        self.partitions
            .owner(route.partition)
            .unwrap_or(route.owner)
    }

    /// Asks the owner of partitions. If that is this shard, changes are complete when this returns.
    pub fn ask<Q>(self: &Rc<Self>, owner: ShardId, question: Q) -> Pending<Q>
    where
        Q: Question<Call = Call, Reply = Reply>,
    {
        self.ask_in(None, owner, question)
    }

    /// `None` for so few owners that it would not pay.
    pub(crate) fn fan_out(&self, owners: usize, wake: Wake) -> Option<FanOut> {
        (owners >= WIDE_REQUEST_OWNERS_MIN).then(|| FanOut {
            owners: wake,
            caller: self.mesh.shared_wake(),
        })
    }

    /// Like [`ask`](Self::ask), but the answer may wait for all others of the fan-out.
    pub(crate) fn ask_in<Q>(
        self: &Rc<Self>,
        fan_out: Option<&FanOut>,
        owner: ShardId,
        question: Q,
    ) -> Pending<Q>
    where
        Q: Question<Call = Call, Reply = Reply>,
    {
        let call = question.into_call();
        if owner == self.id {
            let owner = self
                .owner
                .upgrade()
                .expect("a shard outlives the tasks that run on it");
            return Pending::local(owner.serve(call));
        }
        self.metrics.hops.increment();
        let (token, receiver) = self.calls.open();
        let from = self.id;
        match fan_out {
            Some(FanOut { owners, caller }) => {
                let (wake, caller) = (*owners, caller.clone());
                let part = Message::Part {
                    from,
                    token,
                    call,
                    wake,
                    caller,
                };
                self.send_with(owner, part, wake);
            }
            None => self.send(owner, Message::Call { from, token, call }),
        }
        Pending::remote(self.clone(), owner, token, receiver)
    }

    /// Asks the control thread. `None` if the broker is shutting down.
    pub async fn ask_control<Q>(&self, question: Q) -> Option<Q::Answer>
    where
        Q: Question<Call = ControlCall, Reply = ControlReply>,
    {
        let (token, receiver) = self.calls.open_control();
        let request = ControlRequest {
            from: self.id,
            token,
            call: question.into_call(),
        };
        self.mesh
            .send(Address::Control, Message::ToControl(Box::new(request)))
            .await;
        self.metrics.mesh_messages.increment();
        Q::answer(receiver.await?)
    }

    /// Waits for a decision of the controller, but not for long if that is on another node.
    pub async fn briefly<T>(&self, decision: impl Future<Output = Option<T>>) -> Option<T> {
        match self.image().is_alone() {
            true => decision.await,
            false => timer::in_time(CONTROLLER_WAIT_MS_MAX, decision).await?,
        }
    }

    /// Sends a message to another shard, in order. If the lane is full, the message is queued, and connections are not
    /// read until it is sent.
    pub fn send(self: &Rc<Self>, to: ShardId, message: Message) {
        self.send_with(to, message, Wake::Now);
    }

    fn send_with(self: &Rc<Self>, to: ShardId, message: Message, wake: Wake) {
        self.metrics.mesh_messages.increment();
        let message = match self.pressure.has_deferred(to) {
            true => message,
            false => match self.mesh.try_send_with(Address::Shard(to), message, wake) {
                Ok(()) => return,
                Err(full) => full.0,
            },
        };
        if self.pressure.defer(to, message) {
            let hub = self.clone();
            self.spawn(async move {
                while let Some(message) = hub.pressure.next_deferred(to) {
                    hub.mesh.send(Address::Shard(to), message).await;
                    hub.pressure.sent();
                }
            });
        }
    }
}
